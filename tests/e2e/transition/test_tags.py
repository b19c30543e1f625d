"""Scripts that make up key names under the hash tag of their KEYS, while the ring changes."""

import threading
import time

import pytest

from harness.clients.tagged import Queues, fill_half, members
from harness.clients.wire import decode
from harness.faults.relay import ChaosRelay
from harness.pools.operated import OperatedPool
from harness.pools.redis_walk import RedisWalk

NO_TRACKING = ["--rename-command", "HELLO", ""]


def tagged_pool(world, servers, mode="storage", **moving):
    """The mover is so slow that the scripts have to bring their keys."""
    pool = OperatedPool(world, "redis", servers, mode=mode, hash_tag="{}",
                        moving={"keys_per_s": 1, **moving})
    return pool, world.add(pool.proxies[0].raw(timeout=60))


def finish(pool, servers, state="ok"):
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest(state)
    for server in servers:
        pool.wait(lambda s=server: set(decode(s.call("KEYS", "twinring:*"))) <= {b"twinring:label"},
                  "the clean-up, and no key with two values")


def scans_of_proxies(server):
    return [entry for entry in decode(server.call("SLOWLOG", "GET", -1))
            if entry[3][0] in (b"SCAN", b"HSCAN") and entry[3][-1] == b"2000"]


@pytest.mark.parametrize("mode, options, slices, is_full", [
    ("storage", [], 1, False), ("storage", [], 16, False), ("storage", NO_TRACKING, 1, False),
    ("cache", [], 1, False), ("storage", [], 1, True), ("cache", [], 16, True)],
    ids=["store", "slices", "no_tracking", "cache", "packed", "packed_slices"])
@pytest.mark.quick_cases("store", "cache", "packed")
def test_jobs_keep_their_data_forward_and_back(world, mode, options, slices, is_full):
    """A client adds and takes jobs through all steps of the change and of its abort."""
    servers = world.redis(4, options=options)
    for server in servers * is_full:
        fill_half(server)
    pool, client = tagged_pool(world, servers[:2], mode, slices=slices, value_max=2000)
    queues = Queues(client, 12, 150, patient=slices > 1)
    queues.add(1, size=1000)
    stop, failures = threading.Event(), []

    def work():
        try:
            while not stop.is_set():
                queues.add(1)
                queues.take(1)
                queues.take_in_transactions()
                queues.add(1)
        except AssertionError as e:
            failures.append(e)
    worker = threading.Thread(target=work)
    worker.start()
    try:
        pool.begin("expand", "p", servers[2].text, "s2", servers[3].text, "s3")
        pool.wait(lambda: failures or (pool.transition().get("phase") == "dual"
                                       and "slices" not in pool.transition()), "DUAL")
        assert is_full == any(members(server, b"p") or members(server, b"S") for server in servers)
        added = queues.added
        pool.wait(lambda: failures or queues.added > added + 50, "work at the new servers")
        pool.abort()
        pool.wait(lambda: failures or (pool.transition().get("phase") == "dual-r"
                                       and "slices" not in pool.transition()), "DUAL-R")
    finally:
        stop.set()
        worker.join()
    assert not failures
    queues.take_all()
    finish(pool, servers[:2], "undone")


@pytest.mark.parametrize("mode", ["storage", "cache"])
def test_the_list_shrinks_as_the_mover_brings_keys(world, mode):
    old, new = world.redis(2)
    pool, client = tagged_pool(world, [old], mode, keys_per_s=100)
    client.resp_all([("SET", "{%d}k" % i, 1) for i in range(5000)])

    def shrinks(server, since):
        def listed():
            return sum(decode(server.call("ZCARD", name))
                       for name in decode(server.call("KEYS", "twinring:tags:*")))
        pool.wait_phase(since)
        before = pool.wait(listed, "the list")
        pool.wait(lambda: 0 < listed() < before - 50, "a shorter list")
    pool.begin("replace", "p", "s0", new.text)
    shrinks(new, "dual")
    pool.wait(lambda: decode(new.call("DBSIZE")) > 300, "more keys")
    pool.abort()
    shrinks(old, "dual-r")


def test_a_packed_list_is_small_and_has_each_key_of_each_tag(world):
    """One tag has a third of the keys, and the others have one or two."""
    old, new = world.redis(2)
    fill_half(new)
    pool, client = tagged_pool(world, [old], "cache")
    keys = [b"{large}%d" % i for i in range(3000)]
    keys += [b"{%d}\0\xff%d" % (i * 2 // 3, i) for i in range(6000)]
    client.resp_all([("SET", key, 1) for key in keys])
    pool.begin("replace", "p", "s0", new.text)
    pool.wait(lambda: members(new, b"S"), "the seal")
    [name] = decode(new.call("KEYS", "twinring:tags:*"))
    assert decode(new.call("MEMORY", "USAGE", name, "SAMPLES", 0)) < 30 * len(keys)
    assert old.call("CONFIG", "SET", "slowlog-log-slower-than", 0,
                    "slowlog-max-len", 10**6) == b"+OK\r\n"
    count = "return redis.call('EXISTS', unpack(ARGV))"
    assert client.resp("EVAL", count, 1, "{large}", *keys[:3000]) == b":3000\r\n"
    some = keys[3000:4500]
    replies = client.resp_all([("EVAL", count, 1, key[:key.index(b"}") + 1], key) for key in some])
    assert set(replies) == {b":1\r\n"}
    assert decode(new.call("EXISTS", *keys[4500:])) < 100 and not scans_of_proxies(old)
    before = len(members(new, b"p"))
    pool.ctl("pool", "set", "p", "moving.keys_per_s=3000")
    pool.wait(lambda: sum(map(len, members(new, b"p"))) < 20 * before, "the mover to empty it")


def test_entries_do_not_pile_up_at_a_slow_server(world):
    """Its clients would wait behind all of them."""
    old, new = world.redis(2)
    fill_half(new)
    way = world.add(ChaosRelay(new.addr))
    pool, _ = tagged_pool(world, [old])
    fill = "for i = 1, 20000 do redis.call('SET', '{' .. i .. '}job', 1) end"
    assert old.call("EVAL", fill, 0) == b"$-1\r\n"
    assert old.call("CONFIG", "SET", "slowlog-log-slower-than", 0,
                    "slowlog-max-len", 10**6) == b"+OK\r\n"
    way.up.stall_at(b"}job")
    pool.begin("replace", "p", "s0", way.text)
    pool.wait(lambda: not way.up.flowing.is_set(), "the first entries")
    time.sleep(0.5)
    scans = [entry for entry in decode(old.call("SLOWLOG", "GET", -1)) if entry[3][0] == b"SCAN"]
    assert len(scans) < 10
    way.up.flow()
    pool.wait(lambda: members(new, b"S"), "the seal")


def test_a_script_waits_for_no_scan(world):
    """Jobs that are added after the scan of PREPARE are known by the server's reports alone."""
    old, new = world.redis(2)
    pool, client = tagged_pool(world, [old], scrub_keys_per_s=1)
    queues = Queues(client, 12, 20)
    for i in range(1000):  # slow work for the scrub, which keeps the change in PREPARE
        client.resp("SET", f"k{i}", 1)
        new.call("SET", f"k{i}", 1)
    pool.begin("expand", "p", new.text, "s1", "--lose-keys")

    def listed():
        return sum(decode(new.call("ZCARD", name))
                   for name in decode(new.call("KEYS", "twinring:tags:*")))
    pool.wait(lambda: listed() > 22 and pool.transition().get("job", {}).get("deleted"), "the list")
    pool.wait(lambda: listed() % 22 == 1, "the scan to end")  # 22 keys of each queue that moves
    assert old.call("CONFIG", "SET", "slowlog-log-slower-than", 0,
                    "slowlog-max-len", 10**6) == b"+OK\r\n"
    queues.add(20)
    assert pool.transition()["phase"] == "prepare"
    pool.ctl("pool", "set", "p", "moving.scrub_keys_per_s=0")
    pool.wait_phase("dual")
    queues.take_all()
    assert decode(new.call("KEYS", "bull:*"))
    log = decode(old.call("SLOWLOG", "GET", -1))
    assert [b"PING"] in [entry[3] for entry in log]
    scans = [entry[3] for entry in log if entry[3][0] == b"SCAN"]
    # The coordinator may begin the list anew in PREPARE, which then waits for it. A mark ends HOLD.
    mark = min(entry[0] for entry in log if entry[3][:2] == [b"SET", b"twinring:epoch"])
    assert not [entry for entry in log if entry[0] > mark and entry[3][0] == b"SCAN"
                and entry[5].startswith(b"twinring-tags-")], "the list's"
    # A proxy looks for a tag, with a pattern that escapes each of its bytes.
    assert not [words for words in scans
                if words[-1] == b"2000" or any(w.startswith(b"*\\") for w in words)], "a proxy's"


@pytest.mark.short_timeouts
def test_a_new_coordinator_and_a_lost_list(world):
    old, new = world.redis(2)
    pool, client = tagged_pool(world, [old])
    queues = Queues(client, 4, 200)
    names = list(queues.waiting)
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    queues.take(5, names[:1])
    pool.agent.kill()
    queues.take(5, names[1:2])
    [name] = decode(new.call("KEYS", "twinring:tags:*"))
    assert new.call("DEL", name) == b":1\r\n"
    queues.take(5, names[2:3])  # by the proxy's own scan
    pool.agent.launch()
    pool.wait(lambda: new.call("EXISTS", name) == b":1\r\n", "a new list")
    queues.take_all()
    finish(pool, [new])


def test_after_the_new_server_is_lost_scripts_find_the_kept_copies(world):
    old, new = world.redis(2)
    pool, client = tagged_pool(world, [old])
    queues = Queues(client, 2, 100)
    for i in range(500):
        client.resp("SET", f"k{i}", 1)
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    for name in queues.waiting:
        assert client.resp("EVAL", "return 1", 1, name) == b":1\r\n"
    assert len(decode(old.call("KEYS", "twinring:kept:*bull*"))) == 2 * 102
    new.kill()
    pool.abort()
    pool.ctl("transition", "lose", "p", "s0", "--yes")
    pool.wait(lambda: pool.transition().get("phase") in ("dual-r", "drain-r", None), "the way back")
    queues.take_all()


def test_the_key_that_is_named_as_the_tag_belongs_to_it(world):
    """Without an agent: the proxy scans. A script that only reads waits in HOLD."""
    walk = RedisWalk(world, hash_tag="{}")
    a, b = walk.keys(2)
    read = "return redis.call('GET',ARGV[1])"
    for name in (a, b"{%s}[*x" % b):
        assert walk.client.resp("SET", name, "v") == b"+OK\r\n"
    walk.push("hold")
    assert walk.client.resp("EVAL_RO", read, 1, b"{%s}x" % a, a).startswith(b"-TRYAGAIN")
    walk.push("dual")
    assert walk.client.resp("EVAL_RO", read, 1, b"{%s}x" % a, a) == b"$1\r\nv\r\n"
    assert walk.client.resp("EVAL", read, 1, b, b"{%s}[*x" % b) == b"$1\r\nv\r\n"


@pytest.mark.short_timeouts
@pytest.mark.parametrize("mode, has_list", [
    ("storage", True), ("storage", False), pytest.param("cache", True, marks=pytest.mark.slow)])
def test_on_the_way_back_a_script_may_write_a_key_that_was_deleted(world, mode, has_list):
    """DEL of an absent key leaves only a record, also after the records were listed."""
    old, new = world.redis(2)
    pool, client = tagged_pool(world, [old], mode)
    for i in range(500):
        client.resp("SET", f"k{i}", 1)
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    stop, tags = threading.Event(), []

    def release_locks():
        while len(tags) < 20000 and not stop.wait(0.001):
            tags.append(f"{{t{len(tags)}}}")
            client.resp("DEL", tags[-1] + "lock")
    worker = threading.Thread(target=release_locks)
    worker.start()
    try:
        pool.wait(lambda: len(tags) > 5, "some records")
        pool.abort()
        pool.wait_phase("dual-r")
    finally:
        stop.set()
        worker.join()
    if not has_list:
        pool.agent.kill()
        assert old.call("DEL", *decode(old.call("KEYS", "twinring:tags:*"))) != b":0\r\n"
        del tags[5:]
    for tag in tags:
        assert client.resp("EVAL", "return redis.call('SET',KEYS[1]..'lock',1)", 1,
                           tag) == b"+OK\r\n"
    assert [tag for tag in tags if client.resp("GET", tag + "lock") != b"$1\r\n1\r\n"] == []
