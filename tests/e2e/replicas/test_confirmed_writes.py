"""With `write_copies: 2` a write is acknowledged only when a replica has it, and an error says
whether the request has run. The tests set up replication themselves (`promoted_by: other`).

SERVERS='PATH PATH' runs the tests that depend on the version with these Redis programs.
"""

import pytest
import yaml

from harness.clients.wire import bulk, command, decode
from harness.env import patience, scaled, wait_for
from harness.processes.pairs import PROGRAMS, pairs
from harness.processes.proxy import pool

OK = b"+OK\r\n"
UNCONFIRMED = b"-UNCONFIRMED written to 1 of 2 copies\r\n"
TIMEOUT_MS = int(scaled(1000))
SET_SCRIPT = "return redis.call('SET', KEYS[1], 'x')"

each_program = pytest.mark.parametrize("path", PROGRAMS)


def start(world, servers, **options):
    spec = {**pool("redis", [], promoted_by="other", write_copies=2, timeout_ms=TIMEOUT_MS,
                   server_failure_limit=1000), **options,
            "servers": [pair.entry(f"s{i}") for i, pair in enumerate(servers)]}
    proxy = world.proxy({"p": spec}, threads=1)
    with proxy.raw() as c:
        wait_for(lambda: c.resp("DBSIZE").startswith(b":"), patience(10), "the primaries")
    return proxy


def key_on(proxy, server):
    places = proxy.where("p", [b"key%d" % i for i in range(40)])
    return next(key for key, at in places.items() if at == server)


def version_of(pair):
    return decode(pair.primary.call("HELLO"))[3]


def transaction(c, *commands):
    return c.resp_all([("MULTI",), *commands, ("EXEC",)])[-1]


def refuse_writes(pair):
    """The primary answers NOREPLICAS, though its replica is in step."""
    assert pair.primary.call("CONFIG", "SET", "min-replicas-to-write", 2) == OK


@each_program
def test_no_write_is_acknowledged_while_the_replica_stands_still(world, path):
    [pair] = pairs(world, 1, path)
    proxy = start(world, [pair], write_copies_min=2)
    with proxy.raw() as c:
        for i in range(50):
            assert c.resp("SET", "k", i) == OK
            assert pair.replica.call("GET", "k") == bulk(b"%d" % i)
        pair.replica.pause()
        # The second round changes nothing, and still depends on the first.
        for _ in range(2):
            said = c.resp_all([("SADD", "set", i) for i in range(500)])
            assert [reply for reply in said if not reply.startswith(b"-UNCONFIRMED ")] == []
        with proxy.raw() as other:  # RESP3 has other connections, which have changed nothing
            assert other.resp("HELLO", 3).startswith(b"%")
            assert other.resp("SADD", "set", 1) == UNCONFIRMED
        pair.replica.resume()
        wait_for(lambda: c.resp("SADD", "set", 1) == b":0\r\n", patience(10), "a confirmed write")
        assert pair.replica.call("SCARD", "set") == b":500\r\n"
    stats = proxy.stats()["p"]["s0"]
    assert stats["unconfirmed"] >= 1001 and stats["copy_messages"] > 0 < stats["copy_waits"]


@each_program
def test_every_kind_of_write_waits(world, path):
    [pair] = pairs(world, 1, path)
    proxy = start(world, [pair], allow_flush=True)
    has_functions = pair.primary.call("FUNCTION", "FLUSH") == OK
    library = "#!lua name=lib\nredis.register_function('f', function(k) " \
        "return redis.call('INCR', k[1]) end)"
    writes = [("SET", "a", 1), ("GETEX", "a", "EX", 100), ("GETDEL", "a"), ("DEL", "none"),
              ("MSET", "a", 1, "b", 2), ("RPUSH", "l", 1, 2), ("SORT", "l", "STORE", "m"),
              ("LPOP", "none"), ("EVAL", SET_SCRIPT, 1, "a"),
              ("EVAL", "redis.call('SET', KEYS[1], 'x') error('late')", 1, "a"),
              ("XGROUP", "CREATE", "x", "g", "$", "MKSTREAM"), ("XADD", "x", "*", "f", 1),
              ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">"),
              *([("FUNCTION", "LOAD", library), ("FCALL", "f", 1, "n")] if has_functions else []),
              ("FLUSHALL",)]
    with proxy.raw() as c, proxy.raw() as watcher:
        if decode(pair.primary.call("COMMAND", "INFO", "VADD")) != [None]:  # the proxy learns it
            writes.insert(0, ("VADD", "v", "VALUES", 1, 1, "e"))
        assert watcher.resp("WATCH", "w") == OK
        pair.replica.pause()
        for words, reply in zip(writes, c.resp_all(writes)):
            assert reply.startswith(b"-UNCONFIRMED "), (words, reply)
        assert transaction(watcher, ("SET", "w", 1)) == UNCONFIRMED
        assert transaction(c, ("GET", "w"), ("INCR", "w")) == UNCONFIRMED
        # What has changed nothing for certain needs no replica.
        assert c.resp("GET", "w") == bulk(b"2")
        assert c.resp("LPUSH", "w", 1).startswith(b"-WRONGTYPE ")
        assert transaction(c, ("GET", "w")) == b"*1\r\n" + bulk(b"2")
        assert c.resp("BLPOP", "none", "0.02") == b"*-1\r\n"


@each_program
def test_try_again_only_if_no_part_has_run(world, path):
    good, bad = pairs(world, 2, path)
    proxy = start(world, [good, bad], transactions="per_server", allow_flush=True)
    here, there = key_on(proxy, b"s0"), key_on(proxy, b"s1")
    refuse_writes(bad)
    with proxy.raw() as c:
        assert c.resp("SET", there, 1).startswith(b"-TRYAGAIN no replica is in sync")
        assert transaction(c, ("SET", there, 1), ("INCR", there)).startswith(b"-TRYAGAIN ")
        for words in [("MSET", here, 1, there, 1), ("MSET", there, 1, here, 1),
                      ("DEL", there, here), ("FLUSHALL",)]:
            assert c.resp(*words).startswith(b"-UNCONFIRMED "), words
        if not version_of(bad).startswith(b"6."):  # Redis 6 lets scripts write all the same
            assert c.resp("EVAL", SET_SCRIPT, 1, there).startswith(b"-TRYAGAIN ")
        for watched in (None, here):
            assert not watched or c.resp("WATCH", watched) == OK
            ran, refused = decode(transaction(c, ("SET", here, 1), ("SET", there, 1)))
            assert ran == b"OK" and refused.args[0].startswith(b"UNCONFIRMED ")
        refuse_writes(good)
        assert c.resp("MSET", here, 2, there, 2).startswith(b"-TRYAGAIN ")
        assert transaction(c, ("SET", here, 2), ("SET", there, 2)).startswith(b"-TRYAGAIN ")
        assert c.resp("MGET", here, there) == b"*2\r\n" + bulk(b"1") + bulk(None)


def test_a_popped_element_that_is_not_confirmed_goes_back(world):
    [pair] = pairs(world, 1)
    proxy = start(world, [pair])
    with proxy.raw() as c:
        assert c.resp("RPUSH", "jobs", "a", "b") == b":2\r\n"
        pair.replica.pause()
        assert c.resp("BLPOP", "jobs", 0) == UNCONFIRMED
        wait_for(lambda: proxy.stats()["p"]["put_back"] == 1, patience(10), "the put-back")
        pair.replica.resume()
        pair.wait_in_step()
        assert decode(pair.replica.call("LRANGE", "jobs", 0, -1)) == [b"a", b"b"]
        # While the primary refuses pops, the client goes on waiting.
        refuse_writes(pair)
        assert c.resp("BLPOP", "jobs", "0.05").startswith(b"-TRYAGAIN no replica is in sync")
        c.send(command("BLPOP", "jobs", 0))
        assert c.silent(0.1)
        assert pair.primary.call("CONFIG", "SET", "min-replicas-to-write", 0) == OK
        assert decode(c.resp_raw()) == [b"jobs", b"a"]
    assert proxy.stats()["p"]["pops_lost"] == 0


def test_confirmed_reads_return_nothing_that_may_be_lost(world):
    [pair] = pairs(world, 1)
    proxy = start(world, [pair], reads="confirmed", on_error="miss")
    with proxy.raw() as c:
        assert c.resp("SET", "k", 1) == OK and c.resp("GET", "k") == bulk(b"1")
        pair.replica.pause()
        assert pair.primary.call("SET", "k", 2) == OK
        for reply in c.resp_all([("GET", "k"), ("MGET", "k", "j")]):
            assert reply.startswith(b"-UNCONFIRMED read from 1 of 2 copies")
        pair.replica.resume()
        wait_for(lambda: c.resp("GET", "k") == bulk(b"2"), patience(10), "a confirmed read")


def start_route(world, kind, pair, spare):
    """A route of this kind above a pool with a replica, and one without."""
    first = {**pool("redis", [], promoted_by="other", write_copies=2, timeout_ms=TIMEOUT_MS),
             "servers": [pair.entry("s0")]}
    route = {"type": kind, "children": ["PoolRoute|first", "PoolRoute|spare"]}
    path = world.dir / "routes.yml"
    path.write_text(yaml.safe_dump({
        "proxy": {"threads": 1}, "listeners": [{"listen": "127.0.0.1:0", "route": "r"}],
        "routes": {"r": route}, "pools": {"first": first, "spare": pool("redis", [spare])}}))
    c = world.add(world.proxy(config_path=path).raw())
    wait_for(lambda: c.resp("SET", "n", 0) == OK and pair.primary.call("EXISTS", "n") == b":1\r\n",
             patience(10), "the primary")
    spare.flush()
    return c


def test_routes_neither_repeat_a_write_nor_deny_it(world):
    [pair], [spare] = pairs(world, 1), world.redis(1)
    failover = start_route(world, "FailoverRoute", pair, spare)
    to_all = start_route(world, "AllSyncRoute", pair, spare)
    pair.replica.pause()
    assert failover.resp("INCR", "n") == UNCONFIRMED
    refuse_writes(pair)
    assert to_all.resp("INCR", "n").startswith(b"-UNCONFIRMED the request may have run in part")
    pair.primary.pause()
    assert failover.resp("INCR", "n").startswith(b"-UNCONFIRMED the request timed out")
    assert spare.call("GET", "n") == bulk(b"1")


@each_program
def test_a_user_that_may_not_publish_gets_no_acknowledgement(world, path):
    [pair] = pairs(world, 1, path)
    proxy = start(world, [pair])
    assert pair.primary.call("ACL", "SETUSER", "default", "-@pubsub") == OK
    with proxy.raw() as c:
        assert c.resp("SET", "k", 1).startswith(b"-UNCONFIRMED the request has run")
    assert b"answers PUBLISH twinring:copies with -NOPERM" in proxy.log_path.read_bytes()


def test_subscribers_do_not_see_the_channel(world):
    [pair] = pairs(world, 1)
    proxy = start(world, [pair])
    with proxy.raw() as c, proxy.raw() as listener, pair.primary.raw() as direct:
        assert decode(listener.resp("SUBSCRIBE", "twinring:copies"))[2] == 1
        assert decode(listener.resp("PSUBSCRIBE", "*"))[2] == 2
        assert decode(direct.resp("SUBSCRIBE", "twinring:copies"))[2] == 1
        assert c.resp("SET", "k", 1) == OK and c.resp("WAIT", 1, 0) == b":1\r\n"
        pair.primary.call("PUBLISH", "twinring:copies", "")  # as the proxy does on the slow path
        assert decode(direct.resp_raw()) == [b"message", b"twinring:copies", b""]
        lookalike = b"\r\n$15\r\ntwinring:copies\r\n$0\r\n"
        assert c.resp("PUBLISH", "news", lookalike) == b":1\r\n"
        assert decode(listener.resp_raw()) == [b"pmessage", b"*", b"news", lookalike]
        assert c.resp("PUBSUB", "CHANNELS") == b"*0\r\n"
        assert decode(c.resp("PUBSUB", "NUMSUB", "twinring:copies")) == [b"twinring:copies", 0]


@each_program
@pytest.mark.parametrize("rules", [
    ["~app:*", "resetchannels", "+@all", "-@dangerous", "-publish"],
    ["~*", "allchannels", "+@all", "-@scripting"],
    ["~*", "resetchannels", "+set", "+wait", "+ping"],
], ids=["no-channels", "no-functions", "neither"])
def test_a_clients_own_wait_covers_its_writes(world, path, rules):
    """The pool has no `replicas`: WAIT is all that the client has."""
    [pair] = pairs(world, 1, path)
    assert pair.primary.call("ACL", "SETUSER", "app", "on", ">secret", *rules) == OK
    is_old = version_of(pair).startswith((b"6.", b"7.0."))
    auth = {"user": "app", "password": "secret"}
    proxy = world.proxy({"p": pool("redis", [pair.primary], auth=auth)})
    with proxy.raw() as c:
        assert c.resp("AUTH", "app", "secret") == OK
        assert c.resp("SET", "app:k", 1) == OK
        if "+@all" not in rules and not is_old:
            assert c.resp("WAIT", 1, 0).startswith(b"-ERR cannot wait for earlier writes")
            return
        assert c.resp("WAIT", 1, 0) == b":1\r\n"
        pair.replica.pause()
        assert c.resp("SET", "app:k", 2) == OK
        assert c.resp("WAIT", 1, 120) == b":0\r\n"
        c.send(command("WAIT", 1, 0))
        pair.replica.resume()
        assert c.resp_raw() == b":1\r\n"
        assert pair.replica.call("GET", "app:k") == bulk(b"2")
