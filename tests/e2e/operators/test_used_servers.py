"""A Redis that holds somebody's keys joins a pool only with the operator's consent."""

import pytest

from harness.clients.wire import decode
from harness.pools.operated import OperatedPool


@pytest.mark.parametrize("mode", ["cache", "storage"])
def test_a_redis_with_keys_is_refused_and_keeps_them(world, mode):
    old, used = world.servers("redis", 2)
    pool = OperatedPool(world, "redis", [old], mode=mode)
    ours, theirs = world.add(pool.proxies[0].raw()), world.add(used.raw())
    ours.resp("SET", "name", "ours")
    theirs.resp("SET", "name", "theirs")

    done = pool.try_ctl("expand", "p", used.text, "s1")
    assert done.returncode != 0
    assert "the new server s1" in done.stderr and "--lose-keys" in done.stderr
    assert pool.is_at_rest() and decode(theirs.resp("GET", "name")) == b"theirs"

    pool.begin("expand", "p", used.text, "s1", "--lose-keys")
    pool.wait_at_rest()
    assert decode(ours.resp("GET", "name")) == b"ours"


@pytest.mark.parametrize("mode", ["cache", "storage"])
def test_a_server_that_has_left_the_pool_may_come_back(world, mode):
    servers = world.servers("redis", 2)
    pool = OperatedPool(world, "redis", servers, mode=mode)
    client = world.add(pool.proxies[0].raw())
    for i in range(50):
        client.resp("SET", f"k{i}", i)
    neighbour = world.add(servers[1].raw())
    assert neighbour.resp("SELECT", 3) == neighbour.resp("SET", "k", 1) == b"+OK\r\n"
    for words in (["shrink", "p", "s1"], ["expand", "p", servers[1].text, "s1"]):
        pool.begin(*words)
        pool.wait_at_rest()
    assert all(decode(client.resp("GET", f"k{i}")) == b"%d" % i for i in range(50))
    neighbour = world.add(servers[1].raw())
    assert neighbour.resp("SELECT", 3) == b"+OK\r\n" and decode(neighbour.resp("GET", "k")) == b"1"
