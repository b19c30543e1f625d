"""Redis keys that cannot go as one dump: large ones, those whose dump the other server does not
take, and those that it cannot hold or has no room for. And keys that are at both servers."""

import json
import re
import threading

import pytest

from harness.checkers.sample_redis import RedisSample
from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.pools.redis_walk import RedisWalk, moved

PIECE = {"move_max_bytes": 1000}


def store(world, server, **moving):
    pool = OperatedPool(world, "redis", [server], mode="storage", moving=moving)
    return pool, world.add(pool.proxies[0].raw(timeout=60))


def set_pace(pool, keys_per_s):
    pool.ctl("pool", "set", "p", f"moving.keys_per_s={keys_per_s}")


def pipeline(client, commands):
    client.send(b"".join(command(*words) for words in commands))
    return [decode(client.resp_raw()) for _ in commands]


def own_keys(server):
    return sorted(decode(server.call("KEYS", "twinring:*")))


def in_dual(world, *make, **rules):
    """A walk in DUAL, and a key that moves, made by the commands (verb, arguments...)."""
    walk = RedisWalk(world, timeout_ms=20000)
    [key] = walk.keys(1)
    for verb, *rest in make:
        assert not walk.client.resp(verb, key, *rest).startswith(b"-")
    walk.push("hold", **rules)
    walk.push("dual", **rules)
    return walk, key


@pytest.mark.parametrize("options", [[], ["--rename-command", "RESTORE", ""]],
                         ids=["large", "no_restore"])
@pytest.mark.quick_cases("large")
def test_every_type_goes_by_its_contents_and_back(world, options):
    """Proxies copy a third of the keys, the mover the others."""
    [old], [new], [reference] = world.redis(options=options), world.redis(options=options), \
        world.redis()
    pool, _ = store(world, old, value_max=20000, keys_per_s=1)
    sample = RedisSample(world, pool.proxies, reference, [old, new])
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    sample.write(patience_s=60)
    pool.abort()
    pool.wait_phase("dual-r")
    sample.write(every=3, patience_s=60)
    set_pace(pool, 0)
    pool.wait_at_rest("undone")
    sample.check()
    assert sample.count_at(old) == len(sample.keys) and sample.count_at(new) == 0
    pool.wait(lambda: own_keys(old) == [b"twinring:label"], "the clean-up")


def test_a_large_key_is_read_at_the_source_and_moves_with_a_write(world):
    walk, key = in_dual(world, ("SETRANGE", 50000, "x"), ("PEXPIRE", 10**7), **PIECE)
    assert walk.client.resp("STRLEN", key) == b":50001\r\n"
    assert walk.where(key) == [walk.owners(key)[0]]
    assert walk.client.resp("APPEND", key, "y") == b":50002\r\n"
    moved(walk, key)
    assert decode(walk.client.resp("GET", key)) == bytes(50000) + b"xy"
    assert 10**6 < decode(walk.client.resp("PTTL", key)) <= 10**7


@pytest.mark.parametrize("count, size, is_dumped", [(30000, 1, True), (40000, 1, False),
                                                    (10000, 100, False)])
def test_many_small_elements_go_as_one_dump(world, count, size, is_dumped):
    members = [b"%0*d" % (size, i) for i in range(count)]
    walk, key = in_dual(world, *(("ZADD", *(word for m in members[first:first + 1000]
                                            for word in (1, m)))
                                 for first in range(0, count, 1000)))
    wait_for(lambda: walk.client.resp("PERSIST", key) == b":0\r\n", 60, "the move")
    moved(walk, key)
    assert decode(walk.client.resp("ZRANGE", key, 0, -1)) == sorted(members)
    assert is_dumped == (b"cmdstat_zadd" not in walk.direct[3].resp("INFO", "commandstats"))


def test_a_large_key_is_deleted_without_being_moved(world):
    walk, key = in_dual(world, ("SETRANGE", 50000, "x"), **PIECE)
    assert walk.client.resp("DEL", key) == b":1\r\n"
    assert walk.client.resp("DEL", key) == b":0\r\n"
    assert walk.where(key) == []
    assert b"cmdstat_setrange" not in walk.direct[3].resp("INFO", "commandstats")


def test_a_large_key_from_an_old_snapshot_is_not_read(world):
    walk, key = in_dual(world, ("SETRANGE", 50000, "x"), **PIECE)
    assert walk.client.resp("SET", key, "new") == b"+OK\r\n"
    walk.direct[walk.owners(key)[0]].resp("SETRANGE", key, 50000, "x")
    walk.push("hold", **PIECE)
    walk.epoch("1.9")
    walk.version += 1
    walk.sides[0].push(walk.version, {"phase": "dual", "mode": "storage", "mark": "1.9", **PIECE})
    assert walk.client.resp("GET", key) == b"$3\r\nnew\r\n"


def test_an_element_over_the_limit_of_arguments_arrives_whole(world):
    element = bytes(range(256)) * 10000
    walk, key = in_dual(world, ("RPUSH", "a", element, "b"))
    assert walk.direct[3].resp("CONFIG", "SET", "proto-max-bulk-len", "1mb") == b"+OK\r\n"
    assert walk.client.resp("RPUSH", key, "c") == b":4\r\n"
    moved(walk, key)
    assert decode(walk.client.resp("LRANGE", key, 0, -1)) == [b"a", element, b"b", b"c"]


@pytest.mark.short_timeouts
def test_a_copy_that_the_target_loses_is_begun_again(world):
    """The mover copies slowly; the half-made copy is deleted, as by an eviction, and the agent is
    restarted."""
    old, new = world.redis(2)
    pool, client = store(world, old, value_max=2000, bytes_per_s=20000)
    elements = [b"%05d" % i * 10 for i in range(20000)]
    assert client.resp("RPUSH", "list", *elements) == b":20000\r\n"
    pool.begin("replace", "p", "s0", new.text)

    def part():
        return next(iter(decode(new.call("KEYS", "twinring:part:*"))), None)
    assert new.call("DEL", pool.wait(part, "a part of the list")) == b":1\r\n"
    pool.wait(part, "the copy to begin again")
    pool.agent.kill()
    pool.agent.launch()
    pool.ctl("pool", "set", "p", "moving.bytes_per_s=0")
    pool.wait_at_rest()
    assert decode(new.call("LRANGE", "list", 0, -1)) == elements


def test_the_page_does_not_name_a_key_that_cannot_move(world, search_module):
    [old], [new] = world.redis(options=search_module), world.redis()
    pool, _ = store(world, old, accept_worse=True)
    assert old.call("FT.SUGADD", 's3cret". s3cret; s3cret', "hello", 1) == b":1\r\n"
    pool.begin("replace", "p", "s0", new.text)
    pool.wait(lambda: "s3cret" in pool.ctl("status") and "s3cret" in pool.ctl("log"), "the name")

    def hides_it():
        page = pool.agent.http("/status.json") + pool.agent.http("/metrics")
        if "s3cret" in page:
            pytest.fail(page)
        return "like the key (hidden) at s0" in page and "cannot hold it: key (hidden)" in page
    pool.wait(hides_it, "the page's status and log")


def test_a_key_that_the_target_cannot_hold_stays_readable_and_is_named(world, search_module):
    [old], [new] = world.redis(options=search_module), world.redis()
    pool, client = store(world, old, accept_worse=True)  # this version cannot list its indexes
    assert old.call("FT.SUGADD", "words", "hello", 1) == b":1\r\n"
    assert client.resp("SET", "plain", "v") == b"+OK\r\n"
    pool.begin("replace", "p", "s0", new.text)
    pool.wait(lambda: 'cannot hold it, like the key "words" at s0' in pool.ctl("status"),
              "status to name the key")
    assert client.resp("TYPE", "words") == b"+trietype0\r\n"
    assert client.resp("PEXPIRE", "words", 10**7).startswith(b"-TRYAGAIN the key cannot be moved")
    assert new.call("GET", "plain") == b"$1\r\nv\r\n"
    assert client.resp("DEL", "words") == b":1\r\n"
    pool.wait_at_rest()


def test_keys_are_read_at_a_full_source_while_the_target_is_full(world):
    walk, key = in_dual(world, ("SET", "v"))
    for server in walk.direct:
        assert server.resp("CONFIG", "SET", "maxmemory", 1) == b"+OK\r\n"
    assert walk.client.resp("GET", key) == b"$1\r\nv\r\n"
    assert b"OOM" in walk.client.resp("APPEND", key, "x")
    assert walk.where(key) == [walk.owners(key)[0]]
    assert walk.client.resp("DEL", key) == b":1\r\n"
    assert walk.client.resp("GET", key) == b"$-1\r\n"


def fill_up(server):
    assert server.call("CONFIG", "SET", "maxmemory", 1) == b"+OK\r\n"


def test_an_abort_ends_while_all_servers_are_full(world):
    old, new = world.redis(2)
    pool, client = store(world, old, keys_per_s=1)
    pipeline(client, [("SET", f"k{i}", i) for i in range(300)])
    fill_up(old)
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    assert pipeline(client, [("INCR", f"k{i}") for i in range(100)]) == list(range(1, 101))
    fill_up(new)
    pool.abort()
    set_pace(pool, 0)
    pool.wait_at_rest("undone")
    assert pipeline(client, [("GET", f"k{i}") for i in range(300)]) == \
        [b"%d" % (i + (i < 100)) for i in range(300)]


def test_full_servers_exchange_keys(world):
    """With modula most keys go from one old server to another."""
    servers = world.redis(3)
    pool = OperatedPool(world, "redis", servers[:2], mode="storage", distribution="modula")
    client = world.add(pool.proxies[0].raw(timeout=60))
    pipeline(client, [("SET", f"k{i}", i) for i in range(1000)])
    fill_up(servers[0])
    fill_up(servers[1])
    pool.begin("expand", "p", servers[2].text, "s2")
    pool.wait_at_rest()
    assert pipeline(client, [("GET", f"k{i}") for i in range(1000)]) == \
        [b"%d" % i for i in range(1000)]


@pytest.mark.short_timeouts
def test_a_key_at_both_servers_keeps_both_values_and_is_named(world):
    old, new = world.redis(2)
    pool, client = store(world, old, keys_per_s=1, value_max=1000)
    values = {f"k{i}": b"v" * (5000 if i % 2 else 5) for i in range(200)}
    pipeline(client, [("SET", key, value) for key, value in values.items()])
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    pool.ctl("transition", "pause", "p")
    pool.wait(lambda: pool.transition()["paused"], "the pause")
    both = [next(key for key, value in values.items()
                 if len(value) == size and new.call("SET", key, "stub", "NX") == b"+OK\r\n")
            for size in (5, 5000)]
    pool.ctl("transition", "resume", "p")
    set_pace(pool, 0)
    pool.wait_at_rest()
    pool.wait(lambda: not decode(new.call("KEYS", "twinring:*:*")), "the clean-up")
    pool.agent.kill()
    pool.agent.launch()

    def named():
        warnings = json.loads(pool.ctl("status", "--json"))["pools"][0]["warnings"]
        return dict(re.findall(r'"(k\d+)" as (twinring:conflict-\w+)', " ".join(warnings)))
    kept = pool.wait(lambda: len(named()) == 2 and named(), "status to name both keys")
    for key in both:
        assert decode(client.resp("GET", key)) == b"stub"
        assert decode(new.call("GET", kept[key])) == values[key]
        assert new.call("DEL", kept[key]) == b":1\r\n"
    pool.wait(lambda: not named(), "status to forget them")


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.alone
def test_a_million_fields_and_100_mb_move_and_no_other_request_fails(world):
    """The pool has the default timeout of 1 s and the default limits."""
    old, new = world.redis(2)
    pool = OperatedPool(world, "redis", [old], mode="storage", timeout_ms=1000,
                        moving={"latency_max_ms": 50})
    block = bytes(range(250)) * 4000
    with old.raw(timeout=60) as direct:
        for i in range(0, 10**6, 10000):
            direct.resp("HSET", "hash", *[x for j in range(i, i + 10000) for x in (f"f{j}", j)])
        for _ in range(100):
            direct.resp("APPEND", "string", block)
    replies, stop = [], threading.Event()

    def others():
        with pool.proxies[0].raw(timeout=60) as c:
            while not stop.wait(0.002):
                replies.append(c.resp("INCR", f"other{len(replies) % 50}"))
    thread = threading.Thread(target=others)
    thread.start()
    try:
        pool.begin("replace", "p", "s0", new.text)
        pool.wait_at_rest(seconds=600)
    finally:
        stop.set()
        thread.join()
    print(f"{len(replies)} requests for other keys; slowest commands:",
          [[entry[2] for entry in decode(s.call("SLOWLOG", "GET"))] for s in (old, new)], "us")
    assert replies == [b":%d\r\n" % (i // 50 + 1) for i in range(len(replies))]
    with new.raw(timeout=60) as direct:
        assert direct.resp("HLEN", "hash") == b":1000000\r\n"
        for i in range(0, 10**6, 10000):
            numbers = range(i, i + 10000)
            assert decode(direct.resp("HMGET", "hash", *[f"f{j}" for j in numbers])) == \
                [b"%d" % j for j in numbers]
        assert decode(direct.resp("GET", "string")) == block * 100
