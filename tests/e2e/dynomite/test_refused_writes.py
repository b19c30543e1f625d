"""At DC_ONE, no rack acknowledges a write in the place of a server that refuses it, but still
answers reads or pops. The client would not find its write there, and a pop would lose it."""

import pytest

from harness.checkers.healing import OK, known_keys, notes, refuse_mends, wait_polled, wait_whole
from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.pools.dynomite import started

FULL = ("maxmemory", 1)


def three_racks(world):
    cluster = started(world, [1, 1, 1])
    wait_whole(cluster)
    for node in cluster.nodes:
        wait_polled(node)
    return cluster.nodes, world.add(cluster.nodes[0].raw())


def configure(node, setting):
    assert node.store.call("CONFIG", "SET", *setting) == OK


@pytest.mark.parametrize("setting, word", [(FULL, b"OOM"),
                                           (("min-replicas-to-write", 1), b"NOREPLICAS")])
def test_the_own_server_refuses(world, setting, word):
    (own, *_), c = three_racks(world)
    configure(own, setting)
    reply = c.resp("RPUSH", "jobs", "a")
    assert reply.startswith(b"-UNCONFIRMED written to 2 of 3 copies") and word in reply


@pytest.mark.slow
def test_the_own_server_has_lost_a_script(world):
    """The proxy lacks the script's text, and remembers that all racks had the script. The client
    must not get NOSCRIPT either: it would send EVAL, and two racks would push twice."""
    nodes, c = three_racks(world)
    script = "return redis.call('RPUSH', KEYS[1], 'a')"
    [digest] = {decode(node.store.call("SCRIPT", "LOAD", script)) for node in nodes}
    assert c.resp("EVALSHA", digest, 1, "jobs") == b":1\r\n"
    assert nodes[0].store.call("SCRIPT", "FLUSH") == OK
    assert c.resp("EVALSHA", digest, 1, "jobs").startswith(b"-UNCONFIRMED written to 2 of 3 copies")


def test_the_server_that_answers_for_a_dead_one_is_full(world):
    (own, second, _), c = three_racks(world)
    own.store.kill()
    wait_for(lambda: c.resp("SET", "k", "v") == OK, 20, "another rack to acknowledge")
    configure(second, FULL)
    assert c.resp("RPUSH", "jobs", "a").startswith(b"-UNCONFIRMED written to 1 of 3 copies")


def test_the_server_that_answers_for_a_stale_key_is_full(world):
    (own, second, _), c = three_racks(world)
    refuse_mends(own)
    own.proxy.kill()
    assert world.add(second.raw()).resp("RPUSH", "jobs", "a") == b":1\r\n"
    wait_for(lambda: notes(second, own) == 1, 20, "the hint")
    own.start()
    wait_for(lambda: known_keys(own) == 1, 20, "the poll")
    c = world.add(own.raw())
    wait_for(lambda: c.resp("LLEN", "jobs") == b":1\r\n", 20, "the other rack's answer")
    configure(second, FULL)
    assert c.resp("RPUSH", "jobs", "b").startswith(b"-UNCONFIRMED written to 2 of 3 copies")


def test_another_rack_acknowledges_for_a_server_that_answers_nothing(world):
    (own, *_), c = three_racks(world)
    configure(own, ("lua-time-limit", 10))
    world.add(own.store.raw()).send(command("EVAL", "while true do end", 0))
    wait_for(lambda: own.store.call("PING").startswith(b"-BUSY"), 20, "the script")
    try:
        assert c.resp("RPUSH", "jobs", "a") == b":1\r\n"
    finally:
        own.store.call("SCRIPT", "KILL")
