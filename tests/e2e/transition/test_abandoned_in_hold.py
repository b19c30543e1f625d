"""A client leaves while its writes wait for the end of the phase hold, or for their key."""

import time

import pytest

from harness.clients.wire import command
from harness.env import wait_for
from harness.pools.gutter import Client
from harness.pools.proxy_walk import Walk
from harness.pools.redis_walk import RedisWalk


def test_a_set_is_dropped_but_a_delete_and_a_write_without_reply_run(world):
    walk = Walk(world, "memcached")
    walk.push("prepare")
    dropped, deleted, unanswered = keys = walk.keys(True, 3)
    c = world.add(walk.proxy.raw())
    assert [c.mc_set(key, b"old") for key in keys] == [b"STORED\r\n"] * 3
    walk.push("hold", hold_park_ms=60000)
    with walk.proxy.raw() as gone:
        gone.send(b"set %s 0 0 3\r\nnew\r\ndelete %s\r\nset %s 0 0 3 noreply\r\nnew\r\n"
                  % (dropped, deleted, unanswered))
        wait_for(lambda: walk.proxy.stats()["p"]["parked"] >= 2, 20, "the writes to wait")
        assert gone.silent(0.4)
        gone.half_close()
        assert gone.line().startswith(b"SERVER_ERROR ")
    walk.push("dual")
    wait_for(lambda: [c.mc_get(key) for key in keys] == [b"old", None, b"new"], 20, "the values")


@pytest.mark.parametrize("phase", ["dual", "prepare"], ids=["goes-on", "aborted"])
@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_the_writes_of_a_client_that_sends_and_closes_run(world, protocol, phase):
    if protocol == "redis":
        walk = RedisWalk(world)
        proxy, keys = walk.sides[0].proxy, walk.keys(40)
    else:
        walk = Walk(world, protocol)
        walk.push("prepare")
        proxy, keys = walk.proxy, walk.keys(True, 40)
    c = world.add(Client(proxy.raw(), protocol))
    c.set_all(keys, b"old")
    walk.push("hold", hold_park_ms=60000)
    proxy.pause()  # so the proxy finds the writes and the end together
    proxy.raw().send(b"".join(c.setting(key, b"new") for key in keys)).close()
    proxy.resume()
    wait_for(lambda: proxy.stats()["p"]["parked"], 20, "the writes to wait")
    time.sleep(1.2)  # longer than a client counts as half-closed
    walk.push(phase)
    wait_for(lambda: c.values(keys) == {b"new"}, 20, "the values")


def test_a_write_is_dropped_if_its_client_gives_up_while_its_key_moves(world):
    walk = RedisWalk(world)
    key, = walk.keys(1)
    proxy, source = walk.sides[0].proxy, walk.servers[walk.owners(key)[0]]
    assert walk.client.resp("SET", key, "old") == b"+OK\r\n"
    walk.push("hold")
    walk.push("dual")
    source.pause()
    with proxy.raw() as gone:
        assert gone.send(command("APPEND", key, "!")).silent(0.4)
        gone.half_close()
        wait_for(lambda: proxy.stats()["p"]["client_eof"] == 1, 20, "the end of its stream")
        source.resume()
        assert gone.resp_raw().startswith(b"-TRYAGAIN ")
    assert walk.client.resp("GET", key) == b"$3\r\nold\r\n"
