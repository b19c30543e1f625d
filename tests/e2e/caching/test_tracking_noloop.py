"""NOLOOP for writes whose result depends on the old value. It hides no change of another client."""

import pytest

from harness.clients.tracking import (ALL, PATIENT, ReportRelay, Tracked, hears_only, undisturbed,
                                      unless_disturbed)
from harness.clients.wire import command
from harness.env import wait_for
from harness.processes.proxy import pool

MODES = pytest.mark.parametrize("options", [(), ("BCAST",)], ids=["keys", "bcast"])


@pytest.fixture(scope="module")
def server(module_world):
    return module_world.redis(1)[0]


@pytest.fixture(scope="module")
def relay(module_world, server):
    return module_world.add(ReportRelay(server.addr))


@pytest.fixture(scope="module")
def proxy(module_world, relay):
    return module_world.proxy({"p": pool("redis", [relay.text], databases={1: {"prefix": "one:"}},
                                         **PATIENT)})


def words(text):
    return [line.split() for line in text.split("; ") if line]


def heard_so_far(c, server, prefix=""):
    """Reports come in order. The second round is behind the checks that the first has caused."""
    heard = []
    for _ in range(2):
        c("GET", "last")
        server.call("INCR", prefix + "last")
        heard += c.hears("last")
    return [key for key in heard if key != "last"]


def caching(raw, server, before, options, database=0):
    """A client that has read the key k, after the commands `before` have made it."""
    server.call("DEL", "k", "one:k")
    c = Tracked(raw)
    c.many([("SELECT", database), *words(before), ("CLIENT", "TRACKING", "ON", "NOLOOP", *options)])
    heard_so_far(c, server, "one:" * database)  # with BCAST, also the reports of the writes above
    c.holds("last")
    c.many([("EXISTS", "k"), ("PING",)])
    assert not c.heard
    return c


@MODES
@pytest.mark.parametrize("before, writes", [
    ("", "INCR k; INCRBY k 41; DECR k; DECRBY k 50; APPEND k 7"),
    ("SET k 5 EX 1000", "INCR k"),
    ("", "HSET k a 1 b 2; HSET k a 3; HMSET k c 4; HINCRBY k a -5; HDEL k a x; HDEL k b c"),
    ("", "LPUSH k a b; RPUSH k c d; LPOP k; RPOP k; LPOP k; RPOP k"),
    ("", "SADD k 1 2 2; SADD k a 1; SREM k 1 x; SREM k 2 a"),
    ("", "ZADD k 0.1 a 2 b; ZADD k -inf a 1e3 c; ZREM k a x"),
])
@pytest.mark.parametrize("database", [0, 1])
def test_own_writes_are_hidden_and_the_key_stays_tracked(proxy, server, options, before, writes,
                                                         database):
    prefix = "one:" * database

    def check():
        with proxy.raw() as raw:
            c = wait_for(lambda: caching(raw, server, before, options, database), 30,
                         "a cached key")
            for write in words(writes):
                assert not isinstance(c(*write), Exception)
                unless_disturbed(heard_so_far(c, server, prefix) == [], write)
            server.call("SET", prefix + "k", "theirs")
            hears_only(c, "k")
    undisturbed(check)


def writes_between(c, server, relay, write, ahead, behind):
    """Another client writes just before and just after the server runs `write`. The reports wait
    until all have run."""
    def hold(data):
        if data == command(*write):
            relay.up.mutate = None
            relay.reports.clear()
            for each in words(ahead):
                server.call(*each)
        return data
    relay.up.mutate = hold
    reply = c(*write)
    assert relay.up.mutate is None
    for each in words(behind):
        server.call(*each)
    relay.reports.set()
    return reply


@MODES
@pytest.mark.parametrize("before, write, ahead, behind", [
    ("SET k 5", "INCR k", "INCR k", ""),
    ("SET k 5", "INCR k", "", "INCR k"),
    ("SET k 5", "INCR k", "INCR k", "DECR k"),  # only the reply shows it
    ("SET k 5", "INCR k", "", "EXPIRE k 1000"),
    ("SET k 5", "INCR k", "", "DEL k; RPUSH k 6"),
    ("HSET k a 1 b 1", "HSET k a 2", "HSET k b 2", ""),
    ("HSET k a 1 b 1", "HSET k a 2", "", "HSET k b 2"),
    ("RPUSH k a b", "LPUSH k c", "", "LMOVE k k LEFT RIGHT"),
    ("SADD k a", "SADD k b", "SADD k b", ""),
    ("ZADD k 1 a", "ZADD k 2 b", "", "ZINCRBY k 0.000000000000001 a"),
])
def test_a_change_beside_the_own_write_is_not_hidden(proxy, server, relay, options, before, write,
                                                     ahead, behind):
    with proxy.raw() as raw:
        c = wait_for(lambda: caching(raw, server, before, options), 30, "a cached key")
        writes_between(c, server, relay, write.split(), ahead, behind)
        assert {"k", ALL} & set(heard_so_far(c, server))


@MODES
def test_a_new_lifetime_of_a_field_is_not_hidden(proxy, server, relay, options):
    if b"unknown command" in server.call("HPTTL", "k", "FIELDS", 1, "a"):
        pytest.skip("fields have lifetimes from Redis 7.4 on")
    with proxy.raw() as raw:
        c = wait_for(lambda: caching(raw, server, "HSET k a 1", options), 30, "a cached key")
        writes_between(c, server, relay, ["HSET", "k", "b", 2], "", "HEXPIRE k 1000 FIELDS 1 a")
        assert {"k", ALL} & set(heard_so_far(c, server))


@MODES
def test_a_new_lifetime_of_a_member_is_not_hidden(proxy, server, relay, options):
    if b"unknown command" in server.call("SPTTL", "k", "MEMBERS", 1, "a"):
        pytest.skip("members have lifetimes from Redis 8.12 on")
    with proxy.raw() as raw:
        c = wait_for(lambda: caching(raw, server, "SADD k a", options), 30, "a cached key")
        writes_between(c, server, relay, ["SADD", "k", "b"], "", "SEXPIRE k 1000 MEMBERS 1 a")
        assert {"k", ALL} & set(heard_so_far(c, server))


@MODES
def test_a_change_whose_report_is_late_is_not_hidden(proxy, server, relay, options):
    with proxy.raw() as raw:
        c = wait_for(lambda: caching(raw, server, "SET k 5", options), 30, "a cached key")
        relay.reports.clear()
        server.call("SET", "k", 10)

        def release(data):
            if b"INCR" in data.upper():
                relay.up.mutate = None
                relay.reports.set()
            return data
        relay.up.mutate = release
        assert c("INCR", "k") == 11
        assert {"k", ALL} & set(heard_so_far(c, server))


@MODES
@pytest.mark.parametrize("before, write", [
    ("SET k text", "INCR k"),
    ("SET k 1", "HSET k a 1"),
    ("", "ZADD k NX 1 a"),
    ("", "HSET k a 1 b"),
    ("RPUSH k a b", "LPOP k 2"),
    pytest.param("RPUSH k" + " a" * 129, "RPUSH k b", id="many elements"),
    ("SETRANGE k 40000 a", "APPEND k b"),
    ("", "MULTI; INCR k; EXEC"),
    ("", "EVAL return(redis.call('INCR',KEYS[1])) 1 k"),
])
def test_a_write_that_cannot_be_foreseen_invalidates(proxy, server, options, before, write):
    with proxy.raw() as raw:
        c = wait_for(lambda: caching(raw, server, before, options), 30, "a cached key")
        c.many(words(write + "; PING"))
        assert {"k", ALL} & set(c.heard)


def test_a_server_that_refuses_the_script_still_takes_the_write(world):
    [server] = world.redis(1)
    server.call("ACL", "SETUSER", "default", "-eval_ro")
    raw = world.add(world.proxy({"p": pool("redis", [server], **PATIENT)}).raw())
    c = wait_for(lambda: caching(raw, server, "SET k 5", ()), 30, "a cached key")
    assert c.many(words("INCR k; PING")) == [6, b"PONG"]
    assert {"k", ALL} & set(c.heard)
