"""`distribution: single`: clients must not be able to tell the pool from its one Redis, whichever
databases they select. Each test runs on all programs in SERVERS."""

import random
import re
import time

import pytest

from harness.checkers.diff import Target, same
from harness.clients.tracking import reload
from harness.clients.wire import bulk, command, decode
from harness.env import patience, wait_for
from harness.faults.relay import ChaosRelay
from harness.processes.pairs import PROGRAMS, AnyRedis
from harness.processes.proxy import pool
from harness.processes.successor import reaper, take_over  # noqa: F401
from redis_requests import ALL, GOOD, IN_TRANSACTIONS, cmds, no_key_text
from redis_words import as_redis_7_0

OK, NIL, OUT_OF_RANGE = b"+OK\r\n", bulk(None), b"-ERR DB index is out of range\r\n"
each_dialect = pytest.mark.parametrize("resp", "23")

ACROSS_DATABASES = cmds("""
    SET k zero
    SELECT 1
    GET k
    SET k one
    MOVE k 2
    MOVE k 2
    MOVE k 1
    MOVE k 99
    MOVE k x
    SELECT 2
    GET k
    COPY k k DB 3
    COPY k k DB 0
    COPY k k DB 0 REPLACE
    COPY k k DB 99
    SELECT 16
    SELECT 70000
    SELECT -1
    GET k
    DBSIZE
    KEYS *
    RANDOMKEY
    EVAL redis.call('select',4)return(redis.call('incr','n')) 0
    GET n
    MULTI
    SET a 2
    SELECT 4
    INCR n
    SELECT 99
    SELECT 70000
    SELECT x
    INCR n
    EXEC
    GET n
    MULTI
    SELECT 5
    DISCARD
    GET n
    MULTI
    SELECT 5
    NOSUCHCOMMAND
    EXEC
    GET n
    WATCH n
    SELECT 2
    WATCH a
    MULTI
    INCR a
    SELECT 0
    GET k
    EXEC
    GET a
    SELECT 2
    WATCH a
    SELECT 4
    SET a other
    MULTI
    INCR n
    EXEC
    SELECT 2
    WATCH a
    SELECT 4
    MOVE n 2
    EVAL redis.call('select',2)return(redis.call('incr','a')) 0
    MULTI
    INCR n
    EXEC
    FLUSHDB
    SELECT 2
    MGET a n k
    RESET
    GET k
    SELECT 3
    FLUSHALL
    GET k
    SELECT 0
    DBSIZE
    """)


def single(server, **options):
    return pool("redis", [server], **{"distribution": "single", "allow_flush": True, **options})


class Site:
    """A pool before one server, and a plain server to compare it with."""

    def __init__(self, world, program):
        self.world = world
        self.real, self.server = (
            world.add(AnyRedis(world.dir, world.name("redis"), program)).launch() for _ in range(2))
        self.proxy = world.proxy({"p": single(self.server)}, threads=1)
        self.targets = [Target("redis", self.real.addr, "redis"),
                        Target("proxy", self.proxy.addr(), "redis")]

    def client(self, database, resp=2):
        c = self.world.add(self.proxy.raw())
        assert c.resp("HELLO", resp)[:1] in b"*%"
        assert c.resp("SELECT", database) == OK
        return c

    def reload(self, spec):
        reload(self.proxy, {"p": spec})


@pytest.fixture(params=PROGRAMS)
def site(world, request):
    return Site(world, request.param)


def normal(reply):
    """The proxy's own errors have the words of Redis 7.0, and its HELLO has its own numbers."""
    reply = re.sub(rb"(?s)\A(\+OK\r\n)?[*%]\d+\r\n\$6\r\nserver\r\n.*?modules\r\n\*\d+\r\n",
                   b"", reply)
    return as_redis_7_0(no_key_text(reply))


def contents(server):
    """Of all databases."""
    found = {}
    with server.raw() as c:
        for number in range(16):
            c.resp("SELECT", number)
            found |= {(number, key): c.resp("TYPE", key) for key in decode(c.resp("KEYS", "*"))}
    return found


def lines_of(names):
    """Neither TTLs nor ages, which are other numbers on a slow machine."""
    return [command(*line.split()) for name in names for line in GOOD[name].strip().splitlines()
            if line.split()[0] not in ("TTL", "PTTL") and "IDLETIME" not in line
            and line.split() != "MSET a 1 b".split()]


def any_change_of_database(rng):
    number, key = rng.choice((0, 1, 1, 2, 15, 16)), rng.choice(("a1", "a2", "a3", "a4"))
    return command(*rng.choices([("SELECT", number), ("MOVE", key, number),
                                 ("COPY", key, "a2", "DB", number, "REPLACE"), ("DBSIZE",)],
                                [6, 2, 2, 1])[0])


@pytest.mark.parametrize("name", ALL)
def test_same_reply_in_database_1(site, name):
    same(site.targets, ALL[name], normal=normal, hello=command("SELECT", 1))
    assert contents(site.server) == contents(site.real)


@each_dialect
def test_same_reply_across_databases(site, resp):
    request = ACROSS_DATABASES.replace(command("RESET"), command("RESET") * (resp == "2"))
    for chunks in (None, [1] * len(request)):
        got = same(site.targets, request, normal=normal, chunks=chunks,
                   hello=command("HELLO", resp))
        assert OUT_OF_RANGE in got and bulk(b"one") in got


@each_dialect
def test_random_pipelines_and_transactions(site, seed, resp):
    rng = random.Random(seed)
    lines = lines_of(IN_TRANSACTIONS)
    for _ in range(5):
        sent = []
        for _ in range(40):
            part = [any_change_of_database(rng) if rng.random() < 0.3 else rng.choice(lines)
                    for _ in range(rng.randrange(12))]
            watch = [command("WATCH", rng.choice(("a1", "a2")))] * (rng.random() < 0.2)
            end = command("EXEC" if rng.random() < 0.9 else "DISCARD")
            sent += watch + ([command("MULTI"), *part, end] if rng.random() < 0.5 else part)
        same(site.targets, b"".join(sent), normal=normal, hello=command("HELLO", resp))
        assert contents(site.server) == contents(site.real)
    assert len({number for number, _ in contents(site.server)}) > 2


def test_a_transaction_leaves_the_shared_connection_in_its_database(site):
    a, b = site.client(1), site.client(1)
    assert a.resp_all([("MULTI",), ("SELECT", 2), ("SET", "k", 2), ("EXEC",)])[-1] == \
        b"*2\r\n" + OK * 2
    assert b.resp("SET", "k", 1) == OK and a.resp("GET", "k") == bulk(b"2")
    assert set(contents(site.server)) == {(1, b"k"), (2, b"k")}


@pytest.mark.parametrize("database", [0, 1])
def test_select_in_a_watched_transaction_does_not_move_the_next_client(site, database):
    a, b = site.client(database), site.client(database)
    for c, commands in (a, [("SELECT", 2), ("SET", "a", 1)]), (b, [("SET", "b", 1)]):
        for command_ in [("WATCH", "k"), ("MULTI",), *commands]:
            c.resp(*command_)
        assert c.resp("EXEC") == b"*%d\r\n" % len(commands) + OK * len(commands)
    assert set(contents(site.server)) == {(2, b"a"), (database, b"b")}


def test_a_database_that_the_server_refuses_harms_nobody(site):
    c, other = site.client(1), site.client(2)
    assert c.resp_all([("SELECT", n) for n in range(16, 216)]) == [OUT_OF_RANGE] * 200
    assert site.server.call("ACL", "SETUSER", "default", "-select") == OK
    assert b"does not let the pool's user select" in c.resp("SELECT", 3)
    assert c.resp("SET", "k", 1) == OK and other.resp("SET", "k", 2) == OK
    # Its connection for WATCH has stayed in database 0.
    replies = c.resp_all([("WATCH", "k"), ("MULTI",), ("SET", "wrong", 1), ("EXEC",)])
    assert replies[-1] == b"*-1\r\n"
    assert site.server.call("ACL", "SETUSER", "default", "+select") == OK
    assert set(contents(site.server)) == {(1, b"k"), (2, b"k")}
    assert "marked down" not in site.proxy.log()


def test_select_succeeds_while_the_server_is_down(site):
    """Libraries that get an error would go on in database 0."""
    site.server.kill()
    c, wrong = site.client(1), site.client(99)
    site.server.restart()
    wait_for(lambda: c.resp("SET", "k", 1) == OK, patience(20), "the server's return")
    assert b"DB index is out of range" in wrong.resp("SET", "wrong", 1)
    assert wrong.resp_all([("WATCH", "k"), ("MULTI",), ("SET", "wrong", 1), ("EXEC",)])[-1] == \
        b"*-1\r\n"
    assert set(contents(site.server)) == {(1, b"k")}


@pytest.mark.parametrize("wait, push", [
    (("BLPOP", "q", 0), ("RPUSH", "q")), (("BZPOPMIN", "q", 0), ("ZADD", "q", 1)),
    (("XREAD", "BLOCK", 0, "STREAMS", "q", 0), ("XADD", "q", "1-1", "f"))], ids=lambda w: w[0])
def test_waiting_clients_get_the_elements_of_their_database(site, wait, push):
    waiters = [site.client(number) for number in range(3)]
    for c in waiters:
        c.send(command(*wait))
    wait_for(lambda: site.proxy.stats()["p"]["blocked_clients"] == 3, 10, "all to wait")
    for number in (2, 0, 1):
        assert not site.client(number).resp(*push, f"for {number}").startswith(b"-")
        assert bulk(b"for %d" % number) in waiters[number].resp_raw()


def test_a_waiting_client_is_woken_by_a_key_that_moves_to_it(site):
    waiter, other = site.client(2), site.client(1)
    assert other.resp("RPUSH", "q", "job") == b":1\r\n"
    waiter.send(command("BLPOP", "q", 0))
    wait_for(lambda: site.proxy.stats()["p"]["blocked_clients"] == 1, 10, "the client to wait")
    assert other.resp("MOVE", "q", 2) == b":1\r\n"
    assert decode(waiter.resp_raw()) == [b"q", b"job"]


def test_an_element_for_a_client_that_has_left_returns_to_its_database(site):
    waiter = site.client(3)
    assert site.client(3).resp("RPUSH", "q", "job") == b":1\r\n"
    site.server.pause()
    waiter.send(command("BLPOP", "q", 0))
    wait_for(lambda: site.proxy.stats()["p"]["reads"] + site.proxy.stats()["p"]["writes"] == 2, 10,
             "the pop")
    waiter.reset()
    wait_for(lambda: site.proxy.stats()["p"]["client_connections"] == 1, 10, "the client's end")
    site.server.resume()
    wait_for(lambda: site.proxy.stats()["p"]["put_back"] == 1, 10, "the element's return")
    assert set(contents(site.server)) == {(3, b"q")}


INVALIDATION = b">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"


@pytest.mark.parametrize("mode", [(), ("BCAST",)], ids=["keys", "bcast"])
def test_a_tracking_client_hears_of_changes_in_its_database(site, mode):
    c, other = site.client(1, 3), site.client(1)
    assert c.resp("CLIENT", "TRACKING", "ON", "NOLOOP", *mode) == OK
    assert c.resp("GET", "k") == b"_\r\n"
    assert c.resp("SET", "k", "own") == OK and c.silent(0.3)
    assert c.resp("GET", "k") == bulk(b"own")
    assert other.resp("SET", "k", "other") == OK
    assert c.resp_raw() == INVALIDATION


def test_noloop_does_not_hide_a_change_of_the_same_name_in_another_database(site):
    c = site.client(1, 3)
    assert c.resp_all([("CLIENT", "TRACKING", "ON", "NOLOOP"), ("GET", "k"), ("SELECT", 2),
                       ("GET", "k")]) == [OK, b"_\r\n"] * 2
    c.send(command("SET", "k", "own"))
    assert INVALIDATION in (c.resp_raw(), c.resp_raw())


def test_the_server_counts_each_subscriber(site):
    c, listeners = site.client(0), [site.client(number) for number in range(3)]
    for listener in listeners:
        assert decode(listener.resp("SUBSCRIBE", "news"))[2] == 1
    assert decode(c.resp("PUBSUB", "NUMSUB", "news")) == [b"news", 3]
    assert c.resp("PUBLISH", "news", "hello") == b":3\r\n"
    assert [decode(listener.resp_raw())[2] for listener in listeners] == [b"hello"] * 3
    listeners[0].resp("UNSUBSCRIBE")
    listeners[1].close()
    wait_for(lambda: c.resp("PUBLISH", "news", "again") == b":1\r\n", 10, "one subscriber")
    assert decode(listeners[0].resp("SUBSCRIBE", "news"))[2] == 1
    assert c.resp("PUBLISH", "news", "last") == b":2\r\n"
    assert decode(listeners[0].resp_raw())[2] == b"last"


@pytest.mark.parametrize("before, after, count", [("single", "ketama", 1), ("ketama", "single", 2)])
def test_subscribers_are_closed_when_the_option_changes(site, before, after, count):
    """Subscribers share a server connection in other pools, but not with `single`."""
    site.reload(single(site.server, distribution=before))
    old = site.client(0)
    assert decode(old.resp("SUBSCRIBE", "old"))[2] == 1
    site.reload(single(site.server, distribution=before, allow_flush=False))
    assert decode(old.resp("PING")) == [b"pong", b""]
    site.reload(single(site.server, distribution=after))
    assert old.closed()
    listeners = [site.client(0) for _ in range(2)]
    for listener in listeners:
        assert decode(listener.resp("SUBSCRIBE", "news"))[2] == 1
    assert site.server.call("PUBLISH", "news", "hello") == b":%d\r\n" % count
    assert [decode(listener.resp_raw())[2] for listener in listeners] == [b"hello"] * 2


def test_keyspace_events_name_the_real_databases(site):
    assert site.server.call("CONFIG", "SET", "notify-keyspace-events", "KA") == OK
    listener = site.client(0)
    listener.resp("PSUBSCRIBE", "__keyspace@*")
    assert site.client(5).resp_all([("SET", "k", 1), ("MOVE", "k", 6)]) == [OK, b":1\r\n"]
    assert [decode(listener.resp_raw())[2:] for _ in range(3)] == [
        [b"__keyspace@5__:k", b"set"], [b"__keyspace@5__:k", b"move_from"],
        [b"__keyspace@6__:k", b"move_to"]]


def test_the_proxy_describes_all_databases(site):
    c = site.client(2)
    assert c.resp("MSET", "a", 1, "b", 2) == OK and site.client(0).resp("SET", "a", 1) == OK
    for info in (c.resp("INFO", "keyspace"), c.resp_all([("MULTI",), ("INFO",), ("EXEC",)])[-1]):
        assert re.findall(rb"db\d+:keys=\d+", info) == [b"db0:keys=1", b"db2:keys=2"]
    assert decode(c.resp("CONFIG", "GET", "databases")) == [b"databases", b"16"]
    assert b" db=2 " in c.resp("CLIENT", "INFO")
    assert sorted(decode(c.resp("SCAN", 0))[1]) == [b"a", b"b"]
    assert c.resp("SWAPDB", 0, 2).startswith(b"-ERR 'swapdb' is not supported")


def test_info_keyspace_has_the_servers_fields(site):
    request = cmds("MSET a 1 b 2\nSELECT 2\nSET a 1\nINFO keyspace")
    assert b"db0:keys=2" in same(site.targets, request)


def test_timeouts_have_the_servers_range(site):
    """Redis 7.0 lets a timeout overflow, and then calls it negative."""
    timeouts = ["-1", "-0.0001", "1e15", "9e15", "1e5000", "-inf", "0x10", "1e-9999", "1e-7"]
    milliseconds = [-1, 3000000000, 9000000000000000000, "1.5"]
    about = site.real.call("INFO", "server")
    if b"redis_version:7.0." not in about:
        timeouts += ["1e16", "1e300", "inf"]
        milliseconds.append(2**63 - 1)
        # This one overflows when the date is added. Redis 8.12 adds its monotonic clock instead.
        timeouts += ["9.223372036e15"] * (b"redis_version:8.12." not in about)
    request = command("XADD", "s", "1-1", "f", "v")
    for timeout in timeouts:
        request += command("RPUSH", "q", "job") + command("BLPOP", "q", timeout)
    for ms in milliseconds:
        request += command("XREAD", "BLOCK", ms, "STREAMS", "s", 0) + command("WAIT", 0, ms)
    same(site.targets, request)


@pytest.mark.parametrize("requests", [
    [("PUBLISH", "news", "mine")], [("MULTI",), ("PUBLISH", "news", "mine"), ("EXEC",)],
    [("EVAL", "return redis.call('PUBLISH', 'news', 'mine')", 0)]], ids=lambda r: r[-1][0])
def test_a_client_gets_its_own_message_after_the_reply(site, requests):
    """The relay delays the replies, as a replica's confirmation does, but not the messages."""
    relay = site.world.add(ChaosRelay(site.server.addr))
    relay.down.mutate = lambda data: time.sleep(0.2 * (b":1\r\n" in data[-4:])) or data
    site.reload(single(relay))
    c = site.client(0, resp=3)
    assert b"subscribe" in c.resp("SUBSCRIBE", "news")
    assert c.resp_all(requests)[-1].endswith(b":1\r\n")
    assert c.resp_raw() == b">" + command("message", "news", "mine")[1:]


def test_modules_commands_pass(world, search_module):
    [server] = world.redis(1, options=search_module)
    with world.proxy({"p": single(server)}).raw() as c:
        assert c.resp("FT.CREATE", "songs", "SCHEMA", "title", "TEXT") == OK
        assert c.resp("FT.ADD", "songs", "song:1", 1, "FIELDS", "title", "two rings") == OK
        assert decode(c.resp("FT.SEARCH", "songs", "rings"))[:2] == [1, b"song:1"]


def test_clients_keep_their_database_in_an_upgrade(site):
    c, waiter, listener = site.client(1), site.client(2), site.client(3)
    waiter.send(command("BLPOP", "q", 0))
    listener.resp("SUBSCRIBE", "news")
    take_over(site.world, site.proxy)
    assert c.resp("RPUSH", "q", "one") == b":1\r\n"
    assert site.client(2).resp("RPUSH", "q", "two") == b":1\r\n"
    assert decode(waiter.resp_raw()) == [b"q", b"two"]
    assert c.resp("PUBLISH", "news", "hello").startswith(b":")
    assert decode(listener.resp_raw())[2] == b"hello"
    assert set(contents(site.server)) == {(1, b"q")}


def test_on_error_close_without_replicas(site):
    site.reload(single(site.server, on_error="close"))
    c = site.client(1)
    site.server.kill()
    # Not PING, which fails once the server is marked down.
    assert c.send(command("ECHO", "e") + command("GET", "k")).to_eof() == b"$1\r\ne\r\n"


def test_a_pool_that_gives_the_option_up_has_only_database_0(site):
    c, other, queued = site.client(0), site.client(1), site.client(0)
    guarded = [("WATCH", "k"), ("MULTI",), ("SET", "k", 1), ("EXEC",)]
    assert other.resp_all(guarded)[-1] == b"*1\r\n" + OK
    assert queued.resp_all([("MULTI",), ("SELECT", 1), ("SET", "wrong", 1)])[-1] == b"+QUEUED\r\n"
    site.reload(single(site.server, distribution="ketama"))
    assert other.closed()
    assert queued.resp("EXEC").startswith(b"-EXECABORT")
    assert c.resp_all(guarded)[-1] == b"*1\r\n" + OK
    assert b"'distribution: single'" in site.client(0).resp("SELECT", 1)
    assert c.resp("MOVE", "k", 2).startswith(b"-ERR 'move' is not supported")
    assert c.resp("FLUSHALL") == OK and c.resp("GET", "k") == NIL
    assert set(contents(site.server)) == {(1, b"k")}
    site.reload(single(site.server))
    assert c.resp_all([("SELECT", 1), ("GET", "k")]) == [OK, bulk(b"1")]
