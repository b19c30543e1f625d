"""`local_cache` for Redis, and what is the same for both protocols."""

import random
import re
import time

import pytest

from harness.clients.tracking import (PATIENT, ReportRelay, cache_count, reload, undisturbed,
                                      unless_disturbed, warm)
from harness.clients.wire import bulk, command, decode
from harness.env import free_port, wait_for
from harness.processes.pairs import PROGRAMS, AnyRedis
from harness.processes.proxy import pool
from harness.processes.sentinels import copies, entry, wait_primary

LASTING = {"max_age_ms": 3_600_000}
NIL = b"$-1\r\n"


def described(servers, cache=None, **options):
    return {"p": pool("redis", servers, local_cache={**LASTING, **(cache or {})},
                      **{"allow_flush": True, **PATIENT, **options})}


def behind_relay(world, threads=2, **options):
    [server] = world.redis(1)
    relay = world.add(ReportRelay(server.addr))
    return server, relay, world.proxy(described([relay.text], **options), threads=threads)


def calls(server, name=b"get"):
    found = re.search(rb"cmdstat_%s:calls=(\d+)" % name, server.call("INFO", "commandstats"))
    return int(found[1]) if found else 0


READS = ["GET %k", "GET %k", "MGET %k %k %k %k", "MGET %k", "HGET %k f1", "HGET %k f2",
         "HGETALL %k", "STRLEN %k", "EXISTS %k", "EXISTS %k %k", "TYPE %k", "LRANGE %k 0 -1",
         "ZSCORE %k m"]
WRITES = ["SET %k %v", "DEL %k %k", "HSET %k f1 %v", "MSET %k %v %k %v", "RPUSH %k %v",
          "ZADD %k %v m", "GETDEL %k", "PEXPIRE %k 0", "EVAL redis.call('SET',KEYS[1],%v) 1 %k"]


def test_random_pipelines_get_the_replies_of_one_redis(world, seed):
    judge, *servers = world.redis(4)
    proxy, dice = world.proxy(described(servers)), random.Random(seed)
    pairs = [(world.add(proxy.raw()), world.add(judge.raw())) for _ in range(4)]
    for c in pairs[0] + pairs[1]:
        c.resp("HELLO", 3)

    def one():
        text = dice.choice(WRITES if dice.random() < 0.02 else READS)
        text = re.sub("%k", lambda _: str(dice.randrange(6)), text)
        return text.replace("%v", str(dice.randrange(99))).split()
    for _ in range(600):
        ours, theirs = dice.choice(pairs)
        commands = [one() for _ in range(dice.randint(1, 40))]
        assert ours.resp_all(commands) == theirs.resp_all(commands), commands
    assert cache_count(proxy, "hits_total") > 300


@pytest.mark.parametrize("write", [
    "SET k new", "SET x new; RENAME x k", "MULTI; SET k new; EXEC", "FLUSHALL", "GETEX k PXAT 1",
    "WATCH x; MULTI; SET k new; EXEC", "EVAL redis.call('SET','k','new') 1 other",
    "MULTI; EVAL redis.call('DEL','k') 0; EXEC"])
def test_a_write_is_seen_on_every_thread_before_its_report(world, write):
    server, relay, proxy = behind_relay(world)
    clients = [world.add(proxy.raw()) for _ in range(4)]
    server.call("SET", "k", "old")
    for c in clients:
        assert warm(proxy, lambda: c.resp("GET", "k")) == bulk(b"old")
    relay.reports.clear()
    clients[0].resp_all([line.split() for line in write.split("; ")])
    assert {c.resp("GET", "k") for c in clients} == {server.call("GET", "k")} != {bulk(b"old")}


@pytest.mark.parametrize("read", ["WATCH x; GET k", "MULTI; GET k; EXEC",
                                  "EVAL_RO return(redis.call('GET','k')) 1 k"])
def test_what_never_uses_the_cache(world, read):
    server, relay, proxy = behind_relay(world)
    c = world.add(proxy.raw())
    warm(proxy, lambda: c.resp("GET", "k"))
    relay.reports.clear()
    server.call("SET", "k", "new")
    assert b"new" in c.resp_all([line.split() for line in read.split("; ")])[-1]


def test_changes_of_others_with_and_without_reports(world):
    server, relay, proxy = behind_relay(world)
    c = world.add(proxy.raw())
    assert warm(proxy, lambda: c.resp("GET", "k")) == NIL
    server.call("SET", "k", 1)
    wait_for(lambda: c.resp("GET", "k") == bulk(b"1"), 30, "the report")
    warm(proxy, lambda: c.resp("GET", "k"))
    relay.reports.clear()
    server.call("SET", "k", 2)
    time.sleep(0.8)
    assert c.resp("GET", "k") == bulk(b"2")
    relay.reports.set()
    assert warm(proxy, lambda: c.resp("GET", "k")) == bulk(b"2")


def test_no_value_outlives_its_lifetime(world):
    [server] = world.redis(1, options=["--enable-debug-command", "yes"])
    server.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    proxy = world.proxy(described([server]))
    c = world.add(proxy.raw())

    def cached():
        began = time.monotonic()
        c.resp("SET", "k", "v", "PX", 2500)
        reply = warm(proxy, lambda: c.resp("GET", "k"))
        unless_disturbed(time.monotonic() < began + 2.49, "the key may have expired")
        assert reply == bulk(b"v")
    undisturbed(cached)
    time.sleep(2.51)
    assert c.resp("GET", "k") == NIL


@pytest.mark.parametrize("program", PROGRAMS)
@pytest.mark.parametrize("read", ["HGET h brief", "HMGET h kept brief", "HGETALL h", "HVALS h",
                                  "SISMEMBER h value", "SMISMEMBER h kept value", "SMEMBERS h"])
def test_no_field_outlives_its_lifetime(world, program, read):
    server = world.add(AnyRedis(world.dir, world.name("redis"), program)).launch()
    writes = {"H": [("HSET", "h", "kept", 1, "brief", "value"),
                    ("HPEXPIRE", "h", 2000, "FIELDS", 1, "brief")],
              "S": [("SADD", "h", "kept", "value"),
                    ("SPEXPIRE", "h", 2000, "MEMBERS", 1, "value")]}[read[0]]
    if b"unknown command" in server.call(writes[1][0]):
        pytest.skip("fields have lifetimes from Redis 7.4 on, and members from 8.12 on")
    server.call("CONFIG", "SET", "hz", 1)
    proxy = world.proxy(described([server]))
    c = world.add(proxy.raw())

    def cached():
        began = time.monotonic()
        c.resp_all(writes)

        def read_in_time():
            reply = c.resp(*read.split())
            unless_disturbed(time.monotonic() < began + 1.99, "the field may have expired")
            return reply
        reply = warm(proxy, read_in_time)
        assert b"value" in reply or reply.endswith(b":1\r\n")
        return began
    began = undisturbed(cached)
    end = time.monotonic() + 2.01
    time.sleep(max(0, began + 1.7 - time.monotonic()))
    while time.monotonic() < end:  # so that a fetch meets the last millisecond
        c.resp(*read.split())
    assert c.resp(*read.split()) == server.call(*read.split())


def test_equal_reads_wait_for_one_reply(world):
    [server] = world.redis(1)
    proxy = world.proxy(described([server]))
    c = world.add(proxy.raw())

    def check():
        warm(proxy, lambda: c.resp("GET", "k"))
        c.resp("SET", "k", "v")
        before = calls(server)
        assert c.resp_all([("GET", "k")] * 15) == [bulk(b"v")] * 15
        unless_disturbed(calls(server) == before + 1)
    undisturbed(check)
    assert cache_count(proxy, "joined_total") >= 14


@pytest.mark.parametrize("event", ["client", "reload", "server", "stop"])
def test_reads_that_wait_are_not_stranded(world, event):
    server, relay, proxy = behind_relay(world, threads=1)
    first, second = world.add(proxy.raw()), world.add(proxy.raw())
    warm(proxy, lambda: first.resp("GET", "k"))
    first.resp("SET", "k", "value")
    relay.down.stall_at(b"value")
    before = proxy.metric("twinring_pool_reads_total")
    for c in first, second:
        c.send(command("GET", "k"))
    wait_for(lambda: proxy.metric("twinring_pool_reads_total") == before + 2, 30, "both reads")
    {"client": first.reset, "server": relay.drop_all, "stop": lambda: proxy.signal(15),
     "reload": lambda: reload(proxy, {"p": pool("redis", [server], **PATIENT)})}[event]()
    relay.down.mutate = None
    relay.down.flow()
    reply = second.resp_raw()
    assert reply == bulk(b"value") or (event == "server" and reply[:1] == b"-")


def test_memory_holds_and_a_scan_brings_nothing_in(world):
    proxy = world.proxy(described(world.redis(1), {"memory": "256k"}))
    clients = [world.add(proxy.raw()) for _ in range(2)]
    keys = [f"k{i}" for i in range(1000)]
    clients[0].resp_all([("SET", key, "v" * 500) for key in keys])
    warm(proxy, lambda: clients[0].resp("GET", "hot"))
    clients[0].resp_all([("GET", key) for key in keys])
    assert cache_count(proxy, "keys") <= 1

    def fill():
        for c in clients:
            c.resp_all([("GET", key) for key in keys for _ in range(3)])
        return cache_count(proxy, "evictions_total") and cache_count(proxy, "bytes") > 200_000
    wait_for(fill, 30, "a full cache")
    assert cache_count(proxy, "bytes") <= 256 << 10


def test_prefixes_rights_and_a_reload(world):
    servers = world.redis(1)
    users = {"default": "on nopass ~* +@all", "few": "on nopass ~mine +@all"}
    proxy = world.proxy({"p": pool("redis", servers, redis_users=users, **PATIENT)})
    c = world.add(proxy.raw())
    c.resp("SET", "hot:1", 1)
    reload(proxy, described(servers, {"prefixes": ["hot:"]}, redis_users=users))
    warm(proxy, lambda: c.resp("GET", "hot:1"))
    assert c.resp_all([("INCR", "hot:1"), ("GET", "hot:1")])[1] == bulk(b"2")
    warm(proxy, lambda: c.resp("GET", "hot:1"))
    before = calls(servers[0])
    for _ in range(10):
        c.resp("GET", "cold")
    assert calls(servers[0]) == before + 10
    assert c.resp_all([("AUTH", "few", "x"), ("GET", "hot:1")])[1].startswith(b"-NOPERM")
    reload(proxy, {"p": pool("redis", servers, **PATIENT)})
    wait_for(lambda: cache_count(proxy, "bytes") == 0, 30, "no cache")


def test_misses_of_cached_keys_go_to_the_primary_too(world):
    primary, replica = copies(world, 2)
    replica.call("CONFIG", "SET", "replica-read-only", "no")
    replica.call("MSET", "hot", "old", "cold", "old")
    pools = described([], {"prefixes": ["hot"]}, reads="replicas", promoted_by="other")
    pools["p"]["servers"] = [entry("s0", [primary, replica])]
    proxy = world.proxy(pools)
    wait_primary(proxy, primary)
    c = world.add(proxy.raw())
    wait_for(lambda: c.resp("GET", "cold") == bulk(b"old"), 30, "a read of the replica")
    for _ in range(3):
        assert c.resp_all([("GET", "hot"), ("MGET", "hot")]) == [NIL, b"*1\r\n" + NIL]
    assert c.resp("MGET", "cold", "hot") == b"*2\r\n" + NIL * 2
    assert c.resp("MGET", "cold", "cold") == b"*2\r\n" + bulk(b"old") * 2
    primary.kill()
    assert c.resp("GET", "hot") == bulk(b"old")


@pytest.mark.parametrize("keys", [["hot"], ["hot", "hotter"]], ids=["one", "two"])
def test_a_replica_answers_misses_whose_primary_fails_under_them(world, keys):
    """The link for reports stays open, so the cache does not know of the failure."""
    primary, replica = copies(world, 2)
    pools = described([], {"prefixes": ["hot"]}, reads="replicas", promoted_by="other")
    pools["p"]["servers"] = [entry("s0", [primary, replica])]
    proxy = world.proxy(pools)
    wait_primary(proxy, primary)
    c, admin = world.add(proxy.raw()), world.add(primary.raw())
    reads = [("GET", key) for key in keys]
    warm(proxy, lambda: c.resp_all(reads), len(keys))
    admin.resp_all([("SET", key, "new") for key in keys])
    wait_for(lambda: replica.call("EXISTS", keys[-1]) == b":1\r\n"
             and cache_count(proxy, "invalidations_total") >= len(keys), 30, "the writes")
    assert admin.resp("CONFIG", "SET", "port", free_port()) == b"+OK\r\n"
    [reader] = re.findall(rb"^id=(\d+) .* cmd=get ", decode(admin.resp("CLIENT", "LIST")), re.M)
    proxy.pause()
    c.send(b"".join(command(*read) for read in reads))
    assert admin.resp("CLIENT", "KILL", "ID", reader) == b":1\r\n"
    proxy.resume()
    assert [c.resp_raw() for _ in keys] == [bulk(b"new")] * len(keys)


def test_a_pipeline_of_large_hits_is_not_copied_at_once(world):
    proxy = world.proxy(described(world.redis(1)))
    c, value = world.add(proxy.raw()), b"v" * 500_000
    c.resp("SET", "large", value)
    warm(proxy, lambda: c.resp("GET", "large"))
    c.resp_all([("GET", "small")] * 3000)
    before = cache_count(proxy, "saved_bytes_total")
    assert c.resp_all([("GET", "large")] * 40) == [bulk(value)] * 40
    assert cache_count(proxy, "saved_bytes_total") - before < 10 * len(value)


def test_a_reply_that_is_too_large_is_not_fetched_again_and_again(world):
    [server] = world.redis(1)
    proxy = world.proxy(described([server], {"memory": "64k"}))
    c = world.add(proxy.raw())
    c.resp("SET", "large", "v" * 20000)
    warm(proxy, lambda: c.resp("GET", "small"))
    server.call("CONFIG", "RESETSTAT")
    for _ in range(90):
        c.resp("GET", "large")
    assert calls(server, b"pttl") < 10
