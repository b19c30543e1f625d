"""The half copy of a large Redis key goes with its key. A change that is stuck names the server and
the key, and does not advise to give up a server that answers."""

import os

import pytest

from harness.clients.wire import decode
from harness.pools.operated import OperatedPool


def half_copies(server):
    return decode(server.call("KEYS", "twinring:part:*"))


def stuck(world, *more):
    """The new server has no room for the list `big`. `more`: a command that runs before."""
    old, new = world.redis(2)
    pool = OperatedPool(world, "redis", [old], mode="storage", moving={"accept_worse": True})
    client = world.add(pool.proxies[0].raw(timeout=60))
    for i in range(100):
        assert client.resp("SET", f"k{i}", i) == b"+OK\r\n"
    for _ in range(60):
        assert client.resp("RPUSH", "big", os.urandom(100_000))[:1] == b":"
    if more:
        assert client.resp(*more) == b":1\r\n"
    assert new.call("CONFIG", "SET", "maxmemory", "4mb") == b"+OK\r\n"
    pool.begin("replace", "p", "s0", new.text)
    pool.wait(lambda: "OOM" in pool.ctl("status"), "the copy to stop")
    assert len(half_copies(new)) == 1
    return pool, client, old, new


@pytest.mark.short_timeouts
def test_the_error_names_server_and_key_and_del_takes_the_half_copy(world):
    pool, client, _, new = stuck(world)
    said = pool.ctl("transition", "status", "p")
    assert f's0: key "big" at {new.text}: copy: -OOM' in said and "transition lose" not in said
    refusal = client.resp("RPUSH", "big", "x")
    assert b"server s0 said -OOM" in refusal and refusal.endswith(b"(key big)\r\n")
    pool.agent.pause()  # the proxy does it alone
    try:
        assert client.resp("DEL", "big") == b":1\r\n"
        assert decode(new.call("KEYS", "twinring:part*")) == []
    finally:
        pool.agent.resume()
    pool.wait_at_rest()


def test_a_half_copy_has_the_lifetime_of_its_key(world):
    _, _, _, new = stuck(world, "PEXPIRE", "big", 10**7)
    assert 9 * 10**6 < decode(new.call("PTTL", half_copies(new)[0])) < 11 * 10**6


@pytest.mark.short_timeouts
def test_a_half_copy_goes_when_its_source_has_lost_the_key(world):
    """Another key needs the room. The agent that began the copy is gone."""
    pool, _, old, new = stuck(world)
    pool.agent.kill()
    assert old.call("DEL", "big") == b":1\r\n"
    assert old.call("SETRANGE", "next", 700_000, "x") == b":700001\r\n"
    pool.agent.launch()
    pool.wait_at_rest(seconds=30)
    assert new.call("STRLEN", "next") == b":700001\r\n"


def test_an_abort_deletes_the_half_copies_before_it_ends(world):
    pool, _, old, new = stuck(world)
    pool.ctl("pool", "set", "p", "moving.keys_per_s=1")
    pool.abort()
    pool.wait(lambda: not half_copies(new), "the half copy to go", 20)
    assert pool.transition()["goal"] == "back"
    assert old.call("LLEN", "big") == b":60\r\n"


@pytest.mark.parametrize("phase", [pytest.param("prepare", marks=pytest.mark.slow), "dual"])
def test_a_server_that_refuses_the_login_is_not_to_be_given_up(world, phase):
    servers = world.redis(2)
    pool = OperatedPool(world, "redis", servers, mode="storage", moving={"keys_per_s": 1},
                        redis_db=1)
    with pool.proxies[0].raw() as c:
        for i in range(200):
            assert c.resp("SET", f"k{i}", i) == b"+OK\r\n"
    if phase == "dual":
        pool.begin("shrink", "p", "s1")
        pool.wait_phase("dual")
    with servers[1].raw() as c:
        assert c.resp("CONFIG", "SET", "requirepass", "secret") == b"+OK\r\n"
        assert c.resp("CLIENT", "KILL", "TYPE", "normal")[:1] == b":"
    if phase == "prepare":
        pool.begin("shrink", "p", "s1")

    def told(text):
        said = str(pool.transition())
        return text in said and said
    assert "transition lose" not in pool.wait(lambda: told("NOAUTH"), "the error")
    servers[1].kill()
    pool.wait(lambda: told("transition lose p s1"), "the advice for a dead server")
