"""Healing takes no key from a copy that only seems to be right."""

import os
import re
import shutil
import signal
import time

import pytest

from harness.checkers.healing import (OK, allow_mends, calls, count_keys, each, empty, known_keys,
                                      mark_of, notes, pass_time, put_note, refuse_mends,
                                      saving_stores, wait_equal, wait_healed, wait_polled,
                                      wait_reported, wait_whole)
from harness.clients.wire import bulk, decode
from harness.env import wait_for
from harness.pools.dynomite import ONE, SAFE, started, wait_linked
from harness.processes.ctl import ctl


def snapshot_with_notes(world, level, away):
    """The first store has saved "old" with its notes. Then all racks got "new"."""
    cluster = started(world, [1, 1, 1], level=level, stores=saving_stores(world, 3))
    first = cluster.nodes[0]
    c = world.add(first.raw())
    for node in cluster.nodes[-away:]:
        node.proxy.kill()
    assert c.resp("MSET", "k", "old", "gone", "old") == OK
    wait_for(lambda: all(notes(first, n) == 2 for n in cluster.nodes[-away:]), 60, "the notes")
    assert first.store.call("SAVE") == OK
    for node in cluster.nodes[-away:]:
        node.start()
    wait_whole(cluster)
    wait_linked(cluster)
    assert c.resp_all([("SET", "k", "new"), ("DEL", "gone")]) == [OK, b":1\r\n"]
    wait_healed(cluster, ("MGET", "k", "gone"), [b"new", None])
    wait_polled(first)
    return cluster


@pytest.mark.parametrize("level, away", [(SAFE, 1), (ONE, 2)])
def test_notes_in_an_old_snapshot_undo_nothing(world, level, away):
    cluster = snapshot_with_notes(world, level, away)
    empty(cluster.nodes[0])
    wait_reported(cluster, ["k", "gone"])
    assert each(cluster, "MGET", "k", "gone") == [[b"old", b"old"], [b"new", None], [b"new", None]]
    for node in cluster.nodes[1:]:
        assert world.add(node.raw()).resp("GET", "k") == bulk(b"new")


def test_notes_without_proof_mend_nothing_but_their_rack_yields(world):
    cluster = started(world, [1, 1])
    first, second = cluster.nodes
    first.store.call("MSET", "k", "new", "same", 1)
    second.store.call("MSET", "k", "old", "same", 1)
    note = "3400000000001:1700000000000:ab1"
    first.store.call("HSET", f"twinring:lacks/{second.pool}", "k", note, "same", note)
    wait_reported(cluster, ["k"])
    assert cluster.stored(b"k") == [b"new", b"old"]
    assert world.add(second.raw()).resp("GET", "k") == bulk(b"new")


def test_repair_does_not_trust_notes_against_a_quorum(world):
    cluster = snapshot_with_notes(world, SAFE, 1)
    first = cluster.nodes[0]
    cluster.argv = ["--no-heal"]
    cluster.restart(SAFE)
    empty(first)
    wait_linked(cluster)
    told = ctl("copies", "repair", first.proxy.config_path, "--settle-ms", 100, expect=1).stdout
    assert cluster.stored(b"k") == [b"old", b"new", b"new"]
    assert "most racks have a different one" in told


@pytest.mark.parametrize("remembers", [True, False])
def test_proxies_restart_while_a_store_is_down(world, remembers):
    cluster = started(world, [1, 1], stores=saving_stores(world, 2))
    first, second = cluster.nodes
    world.add(first.raw()).resp_all([("SET", f"k{i}", i) for i in range(100)])
    wait_equal(cluster)
    second.store.kill()
    for node in cluster.nodes:
        node.proxy.stop()
    files = list(world.dir.rglob("stores-1-*"))
    assert files
    for file in [] if remembers else files:
        file.unlink()
    for node in cluster.nodes:
        node.start()
    wait_polled(first)
    second.store.restart()
    wait_for(lambda: count_keys(second) == 100, 60, "the keys")
    wait_whole(cluster)


def test_all_proxies_restart_and_a_store_loads_an_old_snapshot(world):
    cluster = started(world, [1, 1, 1], stores=saving_stores(world, 3))
    first = cluster.nodes[0]
    c = world.add(first.raw())
    c.resp("SET", "k", "old")
    wait_healed(cluster, ("GET", "k"), b"old")
    assert first.store.call("SAVE") == OK
    c.resp("SET", "k", "new")
    wait_healed(cluster, ("GET", "k"), b"new")
    wait_polled(first)
    for node in cluster.nodes:
        node.proxy.kill()
    empty(first)
    for node in cluster.nodes:
        node.start()
    wait_reported(cluster, ["k"])
    assert cluster.stored(b"k") == [b"old", b"new", b"new"]


def test_a_restarted_store_is_mended_by_notes_and_its_losses_are_only_reported(world):
    cluster = started(world, [1, 1], stores=saving_stores(world, 2))
    first, second = cluster.nodes
    c = world.add(first.raw())
    c.resp_all([("MSET", "lost", "old", "noted", "old", "gone", "old"), ("HSET", "h", "a", 1)])
    wait_equal(cluster)
    assert second.store.call("SAVE") == OK
    c.resp_all([("SET", "lost", "new"), ("DEL", "gone"), ("HSET", "h", "b", 1)])
    wait_equal(cluster)
    second.store.kill()
    c.resp("SET", "noted", "new")
    wait_for(lambda: notes(first, second) == 1, 60, "the note")
    second.store.restart()
    wait_reported(cluster, ["lost", "gone", "h"])
    assert decode(second.store.call("MGET", "lost", "noted", "gone")) == [b"old", b"new", b"old"]
    # It holds a part of the hash, so a note of one field does not make it a source.
    first.proxy.kill()
    world.add(second.raw()).resp_all([("HSET", "h", "c", 1), ("SET", "lost", "newest")])
    wait_for(lambda: notes(second, first) == 2, 60, "the notes")
    first.start()
    wait_reported(cluster, ["gone", "h"])
    assert cluster.stored(b"lost") == [b"newest"] * 2
    assert decode(first.store.call("HKEYS", "h")) == [b"a", b"b"]


def test_a_flushed_store_is_not_filled_and_is_no_source(world):
    cluster = started(world, [1, 1])
    flushed, other = cluster.nodes
    world.add(flushed.raw()).resp_all([("HSET", "h", "a", 1), ("SET", "k", "v")])
    wait_equal(cluster)
    flushed.store.call("FLUSHALL")
    wait_reported(cluster, ["h", "k"])
    assert count_keys(flushed) == 0
    other.proxy.kill()
    world.add(flushed.raw()).resp_all([("HSET", "h", "b", 1), ("SET", "k", "new")])
    wait_for(lambda: notes(flushed, other) == 2, 60, "the notes")
    other.start()
    wait_reported(cluster, ["h"])
    assert decode(other.store.call("HKEYS", "h")) == [b"a"]
    assert cluster.stored(b"k") == [b"new"] * 2


def test_stores_that_are_flushed_one_after_the_other_stay_empty(world):
    cluster = started(world, [1, 1, 1])
    world.add(cluster.nodes[0].raw()).resp("SET", "k", "v")
    wait_equal(cluster)
    for node in cluster.nodes:
        node.store.call("FLUSHDB")
        wait_polled(node)
    wait_whole(cluster)
    assert cluster.stored(b"k") == [None] * 3


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_a_store_that_has_loaded_its_aof_is_not_taken_for_empty(world, preamble):
    stores = world.redis(2, options=["--appendonly", "yes", "--aof-use-rdb-preamble", preamble])
    cluster = started(world, [1, 1], stores=stores)
    other, restored = cluster.nodes
    keys = [f"k{i}" for i in range(100)]
    world.add(other.raw()).resp_all([("SET", key, "v" * 10000) for key in keys])
    wait_equal(cluster)
    restored.store.stop()
    other.store.call("DEL", *keys[1:])
    restored.store.restart()
    wait_reported(cluster, keys[1:])
    assert count_keys(restored) == len(keys)


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_a_store_with_a_new_aof_is_filled_although_it_has_got_a_write(world, preamble):
    stores = world.redis(2, options=["--appendonly", "yes", "--aof-use-rdb-preamble", preamble])
    cluster = started(world, [1, 1], stores=stores)
    other, new = cluster.nodes
    world.add(other.raw()).resp("MSET", "k", 1, "other", 1)
    wait_equal(cluster)
    for node in cluster.nodes:
        node.proxy.pause()
    new.store.kill()
    shutil.rmtree(world.dir / f"{new.store.name}.aof")
    new.store.restart()
    new.store.call("SET", "k", 1)
    for node in cluster.nodes:
        node.proxy.resume()
    wait_healed(cluster, ("GET", "other"), b"1")


@pytest.mark.parametrize("forgets", [False, True])
def test_a_store_that_evicts_is_a_source_only_for_whole_keys(world, forgets):
    cluster = started(world, [1, 1])
    first, away = cluster.nodes
    c = world.add(first.raw())
    c.resp_all([("MSET", "set", "old", "deleted", "old", "evicted", "old"), ("HSET", "h", "a", 1)])
    wait_equal(cluster)
    away.proxy.kill()
    first.store.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", 1)
    wait_for(lambda: count_keys(first) == 0, 60, "the evictions")
    first.store.call("CONFIG", "SET", "maxmemory", "100mb")
    if forgets:  # as in a restart
        wait_polled(first)
        assert first.store.call("CONFIG", "RESETSTAT") == OK
    c.resp_all([("MSET", "set", "new", "evicted", "new"), ("DEL", "deleted"), ("HSET", "h", "b", 1),
                ("HSET", "fresh", "a", 1)])
    wait_for(lambda: notes(first, away) == 5, 60, "the notes")
    first.store.call("DEL", "evicted")
    away.start()
    wait_reported(cluster, ["h", "evicted"])
    assert decode(away.store.call("MGET", "set", "deleted", "evicted")) == [b"new", None, b"old"]
    assert [decode(away.store.call("HKEYS", key)) for key in ("h", "fresh")] == [[b"a"]] * 2
    assert decode(world.add(away.raw()).resp("HKEYS", "h")) == [b"a"], "the fragment has answered"


@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lru"])
def test_a_comparison_keeps_the_order_of_a_full_cache_and_finds_lost_writes(world, policy):
    cluster = started(world, [1, 1], stores=saving_stores(world, 2))
    healthy, restarted = cluster.nodes
    for node in cluster.nodes:
        with node.store.raw() as c:
            c.resp("SET", "k", "v" * 4000)
            dump = decode(c.resp("DUMP", "k"))
            c.resp_all([("RESTORE", f"k{i}", 10**8, dump, "IDLETIME", 1000 * i)
                        for i in range(1, 999)])
        used = int(node.store.call("INFO", "memory").partition(b"used_memory:")[2].split()[0])
        node.store.call("CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", used + (1 << 20))
    assert restarted.store.call("SAVE") == OK
    world.add(healthy.raw()).resp("SET", "k998", "new")
    wait_for(lambda: cluster.stored(b"k998") == [b"new"] * 2, 60, "the write")
    empty(restarted)
    wait_reported(cluster, ["k998"])
    idle = world.add(healthy.store.raw()).resp_all([("OBJECT", "IDLETIME", f"k{i}")
                                                    for i in range(800, 998)])
    assert min(map(decode, idle)) > 700_000


def test_an_empty_store_gets_the_value_of_the_majority_and_disputes_are_reported(world):
    cluster = started(world, [1, 1, 1, 1])
    *sources, emptied = cluster.nodes
    for node, most, tied in zip(sources, "xyy", "abc"):
        node.store.call("MSET", "most", most, "tied", tied, "same", 1)
    sources[0].store.call("SET", "deleted", 1)
    empty(emptied)
    wait_reported(cluster, ["most", "tied", "deleted"])
    most, tied, same, deleted = each(cluster, "MGET", "most", "tied", "same", "deleted")[3]
    assert (most, same, deleted) == (b"y", b"1", None) and tied in (b"a", b"b", b"c")
    assert each(cluster, "GET", "most")[:3] == [b"x", b"y", b"y"]


def test_an_empty_store_does_not_get_a_key_that_only_a_doubted_rack_has(world):
    cluster = started(world, [1, 1, 1])
    doubted, emptied, _ = cluster.nodes
    world.add(doubted.raw()).resp("SET", "k", "v")
    wait_equal(cluster)
    run = re.search(rb"run_id:(\w{8})", doubted.store.call("INFO", "server"))[1].decode()
    script = "for i=1,2000 do redis.call('SET', i, 1) redis.call('HSET', KEYS[1], i, ARGV[1]) end"
    doubted.store.call("EVAL", script, 1, f"twinring:differs/{doubted.pool}", f"1:c-{run}-1")
    wait_for(lambda: known_keys(doubted), 60, "the poll")
    empty(emptied)
    wait_for(lambda: count_keys(emptied) and not mark_of(emptied), 60, "the filling")
    assert count_keys(emptied) == 1 and emptied.store.call("GET", "k") == bulk(b"v")
    assert calls(emptied.store, "restore") == 1


def test_filling_goes_on_after_a_restart_from_a_snapshot(world):
    cluster = started(world, [1, 1], cuttable="all", stores=saving_stores(world, 2))
    first, emptied = cluster.nodes
    world.add(first.raw()).resp_all([("SET", f"k{i}", i) for i in range(100)])
    wait_equal(cluster)
    first.relay.refuse()
    first.relay.drop_all("reset")
    empty(emptied)
    wait_for(lambda: mark_of(emptied).endswith(b" empty"), 60, "the mark")
    world.add(first.raw()).resp("SET", "k0", "new")
    wait_for(lambda: emptied.store.call("SAVE") == OK, 60, "the snapshot")
    emptied.proxy.kill()
    empty(emptied)
    first.relay.listen()
    emptied.start()
    wait_for(lambda: count_keys(emptied) == 100, 60, "the keys")
    wait_whole(cluster)


def test_a_write_that_changes_nothing_undoes_nothing(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True)
    east, west = (world.add(node.raw()) for node in cluster.nodes)
    east.resp("MSET", "k", "old", "gone", "old", "lock", "old")
    wait_equal(cluster)
    cluster.cut_sites()
    east.resp_all([("SET", "k", "new"), ("DEL", "gone"), ("SET", "lock", "new"),
                   ("RPUSH", "jobs", 1, 2)])
    wait_for(lambda: notes(*cluster.nodes) == 4, 60, "the notes")
    release = "if redis.call('GET', KEYS[1]) == 'x' then redis.call('DEL', KEYS[1]) end return 0"
    west.resp_all([("SET", "k", "x", "NX"), ("SETNX", "gone", "x"), ("LPOP", "jobs"),
                   ("EVAL", release, 1, "lock")])
    wait_for(lambda: notes(*reversed(cluster.nodes)) == 1, 60, "the note of the script")
    cluster.join_sites()
    wait_reported(cluster, ["lock"])
    assert each(cluster, "MGET", "k", "gone") == [[b"new", None]] * 2
    assert cluster.stored(b"lock") == [b"new", b"old"]
    assert each(cluster, "LLEN", "jobs") == [2, 2]


def test_an_emptied_store_that_is_cut_off_replaces_no_whole_key(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True)
    east, west = cluster.nodes
    c = world.add(west.raw())
    c.resp_all([("MSET", "session", "ann", "ids", 100, "k", "older"), ("RPUSH", "jobs", 1, 2)])
    wait_healed(cluster, ("LLEN", "jobs"), 2)
    wait_polled(west)
    cluster.cut_sites()
    empty(west)
    wait_for(lambda: c.resp("GET", "k") == b"$-1\r\n", 60, "the store")
    c.resp_all([("EXPIRE", "session", 3600), ("LPOP", "jobs"), ("INCR", "ids"), ("INCR", "fresh"),
                ("SET", "k", "new")])
    wait_for(lambda: notes(west, east) == 3, 60, "the notes")
    cluster.join_sites()
    wait_reported(cluster, ["ids"])
    assert each(cluster, "MGET", "session", "fresh", "k") == [[b"ann", b"1", b"new"]] * 2
    assert cluster.stored(b"ids") == [b"100", b"1"]
    assert each(cluster, "LLEN", "jobs") == [2, 2]


def test_a_write_to_a_restarted_store_counts_although_polls_have_failed(world):
    rights = ["on", "nopass", "~*", "+@all", "-eval", "-evalsha"]
    stores = world.redis(2, options=["--user", "default", *rights])
    for store in stores:
        assert store.call("ACL", "SETUSER", "default", "+@all") == OK
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True, stores=stores)
    east, west = cluster.nodes
    c = world.add(west.raw())
    c.resp("SET", "k", "older")
    wait_healed(cluster, ("GET", "k"), b"older")
    wait_polled(west)
    cluster.cut_sites()
    empty(west)
    wait_for(lambda: b"NOPERM" in west.store.call("INFO", "errorstats"), 60, "a refused poll")
    assert c.resp("SET", "k", "new") == OK
    assert west.store.call("ACL", "SETUSER", "default", "+@all") == OK
    wait_for(lambda: notes(west, east) == 1, 60, "the note")
    cluster.join_sites()
    wait_healed(cluster, ("GET", "k"), b"new")


@pytest.mark.parametrize("level", [ONE, SAFE])
def test_a_key_that_a_rack_lacks_spoils_no_other(world, level):
    cluster = started(world, [1, 1, 1], level=level)
    first, _, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("MSET", "a", "old", "b", "old")
    wait_equal(cluster)
    away.proxy.kill()
    c.resp_all([("MSET", "a", "new", "b", "new"), ("RPUSH", "queue", "job")])
    wait_for(lambda: notes(first, away) == 3, 60, "the notes")
    refuse_mends(away)
    away.start()
    wait_for(lambda: known_keys(away) == 3, 60, "the gauge")
    world.add(away.raw()).resp_all([("RENAME", "a", "a2"), ("RPOPLPUSH", "queue", "working"),
                                    ("MULTI",), ("COPY", "b", "b2"), ("EXEC",)])
    allow_mends(away)
    wait_healed(cluster, ("MGET", "a2", "b2"), [b"new", b"new"])
    assert each(cluster, "LLEN", "working") == [1, 1, 1]


def test_sources_that_differ_stay_no_sources_when_one_of_them_is_away(world):
    cluster = started(world, [1, 1, 1])
    first, second, away = cluster.nodes
    c = world.add(first.raw())
    c.resp_all([("HSET", "h", "a", 1), ("RPUSH", "l", 1, 2)])
    wait_equal(cluster)
    first.store.call("HDEL", "h", "a")
    first.store.call("LMOVE", "l", "l", "LEFT", "RIGHT")
    away.proxy.kill()
    c.resp_all([("HSET", "h", "b", 1), ("RPUSH", "l", 3)])
    wait_for(lambda: notes(second, away) == 2, 60, "the notes")
    away.start()
    wait_reported(cluster, ["h"])
    assert each(cluster, "LLEN", "l") == [3] * 3
    wait_for(lambda: b"o" in first.store.call("HGET", f"twinring:differs/{away.pool}", "h"), 60)
    second.proxy.kill()
    looks = calls(away.store, "dump")
    wait_for(lambda: calls(away.store, "dump") >= looks + 3, 60, "another try")
    assert decode(away.store.call("HKEYS", "h")) == [b"a"]


def test_a_report_follows_its_value_into_another_key(world):
    cluster = started(world, [1, 1], stores=saving_stores(world, 2), own_format=True)
    first, second = cluster.nodes
    for node, value in zip(cluster.nodes, "xy"):
        node.store.call("SET", "a", value)
    assert second.store.call("SAVE") == OK
    empty(second)
    wait_reported(cluster, ["a"])
    wait_for(lambda: first.proxy.metric("twinring_pool_differing_keys") == 1, 60, "the gauge")
    assert first.proxy.stats()[second.pool]["differing_keys"] == 1
    assert world.add(first.raw()).resp("RENAME", "a", "b") == OK
    wait_reported(cluster, ["b"])


def test_a_script_that_writes_and_then_fails_is_healed(world):
    cluster = started(world, [1, 1, 1])
    first, _, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "n", 1)
    wait_equal(cluster)
    away.proxy.kill()
    script = "redis.call('INCR', KEYS[1]) return redis.error_reply('LIMIT over')"
    assert c.resp("EVAL", script, 1, "n").startswith(b"-LIMIT")
    wait_for(lambda: notes(first, away) == 1, 60, "the note")
    away.start()
    wait_healed(cluster, ("GET", "n"), b"2")


def test_a_large_key_is_mended(world):
    cluster = started(world, [1, 1], timeout_ms=20000)
    first, away = cluster.nodes
    c = world.add(first.raw())
    for _ in range(10):
        c.resp("RPUSH", "big", os.urandom(1 << 20))
    wait_healed(cluster, ("LLEN", "big"), 10)
    away.proxy.kill()
    c.resp_all([("RPUSH", "big", "x"), *[("SET", f"k{i}", i) for i in range(50)]])
    wait_for(lambda: notes(first, away) == 51, 60, "the notes")
    away.start()
    wait_healed(cluster, ("LLEN", "big"), 11)
    assert [count_keys(node) for node in cluster.nodes] == [51, 51]
    empty(away)
    wait_healed(cluster, ("LLEN", "big"), 11)


def test_a_key_that_would_stall_its_stores_is_dumped_only_to_fill_one(world):
    cluster = started(world, [1, 1], timeout_ms=20000)
    first, away = cluster.nodes
    c = world.add(first.raw())
    c.resp_all([("RPUSH", "big", *range(at, at + 10000)) for at in range(0, 120_000, 10000)])
    wait_healed(cluster, ("LLEN", "big"), 120_000)
    away.proxy.kill()
    c.resp("LSET", "big", 0, "x")
    wait_for(lambda: notes(first, away) == 1, 60, "the note")
    away.start()
    wait_reported(cluster, ["big"])
    assert [calls(node.store, "dump") for node in cluster.nodes] == [0, 0]
    empty(away)
    wait_for(lambda: each(cluster, "LINDEX", "big", 0) == [b"x"] * 2, 60, "the key")
    wait_whole(cluster)
    assert calls(first.store, "dump") == 1


def test_a_full_store_dumps_no_large_key(world):
    cluster = started(world, [1, 1], timeout_ms=20000)
    first, emptied = cluster.nodes
    c = world.add(first.raw())
    c.resp_all([("SETRANGE", "big", 20_000_000, "x"), ("SET", "small", 1)])
    wait_healed(cluster, ("STRLEN", "big"), 20_000_001)
    used = int(re.search(rb"used_memory:(\d+)", first.store.call("INFO", "memory"))[1])
    assert first.store.call("CONFIG", "SET", "maxmemory", used + 10_000_000) == OK
    empty(emptied)
    wait_reported(cluster, ["big"])
    assert count_keys(emptied) == 1
    assert world.add(emptied.raw()).resp("STRLEN", "big") == b":20000001\r\n"


def test_a_proxy_that_stops_leaves_notes_of_the_writes_that_wait(world):
    cluster = started(world, [1, 1, 1], cuttable="all", timeout_ms=5000)
    first, second, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "n", 0)
    wait_equal(cluster)
    time.sleep(3)  # a calm node polls no other node, so no poll finds the silence by chance
    away.relay.up.stall()
    c.resp_all([("INCR", "n")] * 100)
    first.proxy.signal(signal.SIGTERM)
    assert first.proxy.wait(90) == 0
    away.relay.drop_all("reset")
    away.relay.up.flow()
    assert notes(second, away) == 1
    first.start()
    wait_for(lambda: cluster.stored(b"n") == [b"100"] * 3, 60, "the mend")


def test_a_comparison_waits_for_a_store_that_is_being_filled(world):
    cluster = started(world, [1, 1], stores=saving_stores(world, 2))
    restarted, filling = cluster.nodes
    restarted.store.call("SET", "k", "v")
    assert restarted.store.call("SAVE") == OK
    # With this lease of another worker, the store keeps its mark.
    filling.store.call("HSET", "twinring:heal", "restart", "0 1 empty", "lease/", f"other {2**50}")
    wait_for(lambda: restarted.proxy.metric("twinring_pool_uncompared_servers") == 1, 60, "a poll")
    empty(restarted)
    wait_for(lambda: mark_of(restarted), 60, "the mark")
    for _ in range(5):
        wait_polled(restarted)
    assert mark_of(restarted)
    filling.store.call("HDEL", "twinring:heal", "lease/")
    wait_healed(cluster, ["GET", "k"], b"v")


def test_a_note_of_a_failed_write_does_not_hide_what_a_store_has_lost(world):
    cluster = started(world, [1, 1], stores=saving_stores(world, 2))
    whole, restarted = cluster.nodes
    world.add(whole.raw()).resp("SADD", "k", "first")
    wait_equal(cluster)
    assert restarted.store.call("SAVE") == OK
    whole.store.call("SADD", "k", "lost")
    for node in cluster.nodes:
        node.proxy.stop()
    empty(restarted)
    missed = [(whole, restarted, "failed", "f"), (restarted, whole, "new", "m")]
    for holder, named, item, kind in missed:
        run = re.search(rb"run_id:(\w{8})", holder.store.call("INFO", "server"))[1].decode()
        holder.store.call("SADD", "k", item)
        holder.store.call("HSET", f"twinring:lacks/{named.pool}", "k", f"1:{kind}-{run}-1")
    for node in cluster.nodes:
        node.start()
    wait_reported(cluster, ["k"])
    before = calls(whole.store, "dump")
    wait_for(lambda: calls(whole.store, "dump") >= before + 8, 120, "more tries")
    assert whole.store.call("SISMEMBER", "k", "lost") == b":1\r\n"


def test_filling_makes_no_source_out_of_a_restarted_stores_fragment(world):
    cluster = started(world, [1, 1, 1])
    restarted, emptied, whole = cluster.nodes
    restarted.store.call("SADD", "k", "failed")
    whole.store.call("SADD", "k", "lost")
    run = re.search(rb"run_id:(\w{8})", restarted.store.call("INFO", "server"))[1].decode()
    # With this lease of another worker, the store keeps its mark.
    restarted.store.call("HSET", "twinring:heal", "restart", "0 1", "lease/", f"other {2**50}")
    restarted.store.call("HSET", f"twinring:lacks/{whole.pool}", "k", f"1:f-{run}-1")
    emptied.proxy.stop()
    empty(emptied)
    emptied.store.call("SADD", "k", "failed")
    emptied.start()
    wait_for(lambda: mark_of(emptied), 60, "the mark")
    wait_for(lambda: not mark_of(emptied), 60, "the filling")
    assert notes(emptied, emptied) == 1
    assert decode(whole.store.call("SMEMBERS", "k")) == [b"lost"]


@pytest.mark.parametrize("target_restarts", ["never", "at once", "later", "while it is filled"])
def test_filling_takes_no_write_that_its_source_has_lost_since(world, target_restarts):
    cluster = started(world, [1, 1], stores=saving_stores(world, 2))
    source, emptied = cluster.nodes
    c = world.add(source.raw())
    c.resp("RPUSH", "l", "old")
    wait_healed(cluster, ("LLEN", "l"), 1)
    wait_polled(emptied)
    assert source.store.call("SAVE") == OK
    source.store.call("ACL", "SETUSER", "default", "-scan")  # until it restarts
    empty(emptied)
    wait_for(lambda: mark_of(emptied).endswith(b"empty"), 60, "the mark")
    wait_for(lambda: c.resp("SET", "up", 1) and emptied.store.call("EXISTS", "up") == b":1\r\n",
             20, "a write")
    c.resp("RPUSH", "l", "new")
    wait_for(lambda: each(cluster, "LINDEX", "l", -1) == [b"new"] * 2, 20, "the write")
    emptied.store.call("HSET", "twinring:heal", "lease/", f"other {2**50}")  # nobody fills it
    empty(source)
    wait_for(lambda: mark_of(source), 60, "the source's mark")
    # It restarts after the source, but from a snapshot with its older mark.
    if target_restarts in ("at once", "later"):
        pass_time(emptied.store, 2500 if target_restarts == "later" else 1)
        assert emptied.store.call("SAVE") == OK
        empty(emptied)
        wait_polled(emptied)
    elif target_restarts == "while it is filled":
        wait_polled(emptied)  # an earlier walk ends
    scans = calls(source.store, "scan")
    emptied.store.call("HDEL", "twinring:heal", "lease/")
    if target_restarts == "while it is filled":
        wait_for(lambda: calls(source.store, "scan") > scans, 60, "the filling", every=0.01)
        emptied.proxy.pause()  # it looks at the key again after a second
        assert emptied.store.call("SAVE") == OK
        empty(emptied)
        emptied.proxy.resume()
    wait_for(lambda: not mark_of(emptied), 60, "the end of the filling")
    assert each(cluster, "LRANGE", "l", 0, -1) == [[b"old"], [b"new"]]


def test_filling_copies_no_key_again_from_a_source_that_has_just_restarted(world):
    cluster = started(world, [1, 1], stores=saving_stores(world, 2))
    source, emptied = cluster.nodes
    world.add(source.raw()).resp("RPUSH", "l", "old")
    wait_healed(cluster, ("LLEN", "l"), 1)
    wait_polled(emptied)
    assert source.store.call("SAVE") == OK
    empty(emptied)
    wait_for(lambda: calls(emptied.store, "restore"), 60, "the copy", every=0.01)
    emptied.proxy.pause()  # it looks at the key again after a second
    assert each(cluster, "RPUSH", "l", "new") == [2, 2]
    empty(source)
    wait_for(lambda: mark_of(source), 60, "the source's mark")
    emptied.proxy.resume()
    wait_reported(cluster, ["l"])
    assert each(cluster, "LRANGE", "l", 0, -1) == [[b"old"], [b"old", b"new"]]


def test_filling_takes_no_write_for_the_fragment_of_a_store_that_was_filled_first(world):
    """Both stores start empty. The younger one ends its filling with a part of the list."""
    cluster = started(world, [1, 1])
    older, younger = cluster.nodes
    c = world.add(older.raw())
    c.resp("SET", "up", 0)
    wait_healed(cluster, ("GET", "up"), b"0")
    for item, node, other in [(b"1", older, younger), (b"2", younger, older)]:
        wait_polled(node)
        other.store.call("ACL", "SETUSER", "default", "-scan")  # nothing can be filled yet
        empty(node)
        wait_for(lambda n=node: mark_of(n).endswith(b"empty"), 60, "the mark")
        older.store.call("HSET", "twinring:heal", "lease/", f"other {2**50}")
        wait_for(lambda i=item: c.resp("SET", "up", i) and each(cluster, "GET", "up") == [i, i],
                 20, "a write")
        c.resp("RPUSH", "l", item)
        wait_for(lambda i=item: each(cluster, "LINDEX", "l", -1) == [i, i], 20, "the push")
    older.store.call("ACL", "SETUSER", "default", "+scan")
    wait_for(lambda: not mark_of(younger), 60, "the end of the first filling")
    assert mark_of(older).endswith(b"empty")
    older.store.call("HDEL", "twinring:heal", "lease/")
    wait_for(lambda: not mark_of(older), 60, "the end of the second filling")
    assert each(cluster, "LRANGE", "l", 0, -1) == [[b"1", b"2"], [b"2"]]


def test_a_mend_waits_for_the_rack_that_alone_knows_what_the_source_lacks(world):
    cluster = started(world, [1, 1, 1])
    knowing, target, source = cluster.nodes
    knowing.proxy.kill()
    for node, fields in ((knowing, "ab"), (target, "a"), (source, "b")):
        node.store.call("SADD", "k", *fields)
    for holder, named in ((knowing, source), (source, target)):
        run = re.search(rb"run_id:(\w{8})", holder.store.call("INFO", "server"))[1].decode()
        holder.store.call("HSET", f"twinring:lacks/{named.pool}", "k", f"1:m-{run}-1")
    wait_for(lambda: calls(target.store, "dump") >= 3, 60, "three looks")
    assert decode(target.store.call("SMEMBERS", "k")) == [b"a"]
    knowing.start()
    wait_for(lambda: each(cluster, "SCARD", "k") == [2] * 3, 60, "the mend")


def test_a_memcached_copy_that_misses_a_new_lifetime_loses_the_key(world):
    cluster = started(world, [1, 1, 1], "memcached")
    first, _, away = cluster.nodes
    c, keys = world.add(first.raw()), (b"a", b"b", b"c", b"d")
    for key in keys:
        c.mc_set(key, b"1")
    wait_for(lambda: all(cluster.stored(key) == [b"1"] * 3 for key in keys), 60, "the copies")
    away.proxy.kill()
    assert c.mc(b"gat 900 a\r\n").count(b"VALUE") == 1
    assert c.mc(b"gats 900 b c\r\n").count(b"VALUE") == 2
    assert c.mc(b"touch d 900\r\n") == b"TOUCHED\r\n"
    wait_for(lambda: first.proxy.metric("twinring_pool_kept_deletes_total") >= 4, 60, "deletes")
    away.start()
    wait_for(lambda: all(cluster.stored(key) == [b"1", b"1", None] for key in keys), 60, "deletes")


def restart_all(cluster):
    for node in cluster.nodes:
        node.proxy.stop()
    for node in cluster.nodes:
        empty(node)


@pytest.mark.parametrize("is_late", [False, True])
def test_emptied_stores_that_have_run_a_write_do_not_outvote_a_whole_one(world, is_late):
    cluster = started(world, [1, 1, 1], stores=saving_stores(world, 3))
    world.add(cluster.nodes[0].raw()).resp("RPUSH", "jobs", *range(100))
    wait_healed(cluster, ("LLEN", "jobs"), 100)
    assert cluster.nodes[2].store.call("SAVE") == OK
    restart_all(cluster)
    assert each(cluster, "RPUSH", "jobs", "x") == [1, 1, 101]
    for node in cluster.nodes:
        if is_late and node is cluster.nodes[2]:
            wait_for(lambda: all(calls(n.store, "dump") for n in cluster.nodes[:2]), 60, "looks")
            pass_time(node.store, 1500)
        node.start()
    wait_for(lambda: each(cluster, "LLEN", "jobs") == [101] * 3, 60, "the elements")
    wait_whole(cluster)


def test_a_key_from_another_emptied_store_does_not_give_way_to_an_old_snapshot(world):
    cluster = started(world, [1, 1, 1], stores=saving_stores(world, 3))
    target, source, late = cluster.nodes
    world.add(target.raw()).resp("HSET", "h", "old", 1)
    wait_equal(cluster)
    assert late.store.call("SAVE") == OK
    restart_all(cluster)
    source.store.call("HSET", "h", "new", 1)
    for node in target, source:
        node.start()
    wait_for(lambda: notes(target, target) == 1, 60, "the copy and its doubt")
    late.start()
    wait_reported(cluster, ["h"])
    assert decode(target.store.call("HKEYS", "h")) == [b"new"]


def test_equal_sets_and_hashes_are_equal_in_any_order(world):
    cluster = started(world, [1, 1, 1], stores=saving_stores(world, 3))
    c, names = world.add(cluster.nodes[0].raw()), [f"u{i}" for i in range(600)]
    c.resp_all([(verb, key, *words) for verb, key, words in [
        ("SADD", "set", names), ("HSET", "hash", names + names), ("SADD", "other", names)]])
    wait_healed(cluster, ("SCARD", "other"), 600)
    for node, fields in zip(cluster.nodes, ("ab", "ba", "ab")):
        node.store.call("HSET", "small", fields[0], 1, fields[1], 1)
    cluster.nodes[2].store.call("SREM", "other", "u1")
    cluster.nodes[2].store.call("SADD", "other", "x1")
    assert each(cluster, "SAVE") == [b"OK"] * 3
    restart_all(cluster)
    for node in cluster.nodes:
        node.start()
    wait_reported(cluster, ["other"])


def test_commands_that_only_read_a_key_undo_nothing(world):
    def text(key):
        return ("SET", key, "old"), ("SET", key, "new")

    def members(key):
        return ("SADD", key, 1), ("SADD", key, 2)

    def job(key):
        return ("DEL", key), ("RPUSH", key, "job")

    cases = {
        "a": (*text("a"), ("MULTI",), ("GET", "a"), ("INCR", "views"), ("EXEC",)),
        "b": (*job("b"), ("MULTI",), ("LPOP", "b"), ("EXEC",)),
        "c": (*text("c"), ("COPY", "c", "copy")),
        "d": (*members("d"), ("SUNIONSTORE", "union", "d")),
        "e": (*members("e"), ("SORT", "e"), ("SORT", "e", "STORE", "sorted")),
        "f": (*text("f"), ("GETEX", "f"), ("EXPIRE", "f", 900)),
        "g": (*text("g"), ("BITFIELD", "g", "GET", "u8", 0)),
        "h": (("ZADD", "h", 1, "a"), ("ZADD", "h", 2, "b"), ("ZADD", "h", "NX", 1, "a")),
        "i": (*job("i"), ("LTRIM", "i", 0, 99)),
        "j": (*text("j"), ("SET", "j", "x", "NX", "GET")),
        "k": (*text("k"), *[("EVAL", "return redis.call('GET', KEYS[1])", 1, "k")] * 3),
    }
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True)
    east, west = (world.add(node.raw()) for node in cluster.nodes)
    east.resp_all([case[0] for case in cases.values()])
    wait_equal(cluster)
    cluster.cut_sites()
    east.resp_all([case[1] for case in cases.values()])
    right = {key: cluster.nodes[0].store.call("DUMP", key) for key in cases}
    for case in cases.values():
        assert not any(west.resp(*words).startswith(b"-") for words in case[2:])
    may_write = "fghijk"
    wait_for(lambda: notes(*reversed(cluster.nodes)) == len(may_write) + 4, 60, "the notes")
    cluster.join_sites()
    wait_reported(cluster, may_write)
    assert each(cluster, "EXISTS", "views", "copy", "union", "sorted") == [4, 4]
    dumps = [{key: node.store.call("DUMP", key) for key in cases} for node in cluster.nodes]
    assert dumps[0] == right and all(dumps[1][key] == right[key] for key in "abcde")


def test_the_journal_of_a_crash_undoes_no_later_write(world):
    cluster = started(world, [1, 1, 1], cuttable="all", timeout_ms=20000)
    first, second, third = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "x", 0)
    wait_healed(cluster, ("GET", "x"), b"0")
    for node in (second, third):
        node.relay.down.stall()
    assert c.resp("RPUSH", "jobs", 0) == b":1\r\n"
    wait_for(lambda: each(cluster, "LLEN", "jobs") == [1] * 3, 60, "the write")
    first.proxy.kill()
    for node in (second, third):
        node.relay.down.flow()
    world.add(second.raw()).resp("EVAL", "redis.call('RPUSH', KEYS[1], 1)", 1, "jobs")
    wait_for(lambda: notes(second, first) == 1, 60, "the note")
    first.start()
    wait_reported(cluster, ["jobs"])
    assert each(cluster, "LLEN", "jobs") == [1, 2, 2]


def test_a_key_expires_in_a_copy_while_its_writes_wait(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True, timeout_ms=20000)
    east, west = cluster.nodes
    c = world.add(east.raw())
    c.resp("MSET", "session", "ann", "kept", "bob", "plain", 1)
    wait_healed(cluster, ("GET", "kept"), b"bob")
    west.relay.up.stall()
    c.resp_all([("EXPIRE", "session", 3600), ("PERSIST", "kept"), ("INCR", "plain")])
    for key in ("session", "kept"):
        west.store.call("PEXPIRE", key, 2500)
    east.store.call("EXPIRE", "kept", 900)
    c.resp("PERSIST", "kept")
    wait_for(lambda: west.store.call("EXISTS", "session", "kept") == b":0\r\n", 60, "the end")
    west.store.call("SET", "clock", 1, "PX", 2100)
    wait_for(lambda: west.store.call("EXISTS", "clock") == b":0\r\n", 60, "two seconds")
    west.relay.up.flow()
    wait_reported(cluster, ["session", "kept"])
    assert each(cluster, "MGET", "session", "kept", "plain") == [[b"ann", b"bob", b"2"],
                                                                 [None, None, b"2"]]


def test_a_full_store_takes_the_note_of_a_delete(world):
    cluster = started(world, [1, 1])
    first, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("MSET", "k", 1, "other", 1)
    wait_equal(cluster)
    away.proxy.kill()
    first.store.call("CONFIG", "SET", "maxmemory", 1)
    assert c.resp("DEL", "k") == b":1\r\n"
    wait_for(lambda: notes(first, away) == 1, 60, "the note")
    away.start()
    wait_healed(cluster, ("EXISTS", "k"), 0)


def test_a_mend_loses_no_write_that_comes_while_it_is_under_way(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True, timeout_ms=20000)
    east, west = cluster.nodes
    c = world.add(east.raw())
    west.proxy.kill()
    c.resp_all([("SET", "n", 41), ("SET", "gone", "its value")])
    wait_for(lambda: notes(east, west) == 2, 60, "the notes")
    east.relay.down.stall_at(b"its value")
    west.start()
    wait_for(lambda: not east.relay.down.flowing.is_set(), 60, "the mend")
    wait_for(lambda: east.proxy.metric("twinring_server_tko_workers") == 0, 60, "the link")
    assert c.resp_all([("INCR", "n"), ("DEL", "gone")]) == [b":42\r\n", b":1\r\n"]
    wait_for(lambda: cluster.stored(b"n") == [b"42", b"1"], 60, "the write")
    east.relay.down.flow()
    wait_healed(cluster, ("MGET", "n", "gone"), [b"42", None])


def test_a_memcached_copy_keeps_no_value_of_a_refused_add(world):
    cluster = started(world, [1, 1, 1], "memcached")
    c = world.add(cluster.nodes[0].raw())
    c.mc_set(b"k", b"new")
    wait_for(lambda: cluster.stored(b"k") == [b"new"] * 3, 60, "the copies")
    with cluster.nodes[2].store.raw() as store:
        assert store.mc(b"delete k\r\n") == b"DELETED\r\n"
        assert c.mc(b"add k 0 0 3\r\nold\r\n") == b"NOT_STORED\r\n"
        wait_for(lambda: b"delete_hits 2" in store.mc(b"stats\r\n"), 60, "the delete")
    assert cluster.stored(b"k") == [b"new", b"new", None]


def test_repair_does_not_take_a_quorum_that_has_deleted_most_keys_for_emptied(world):
    cluster = started(world, [1, 1, 1], level=SAFE, argv=["--no-heal"])
    first, _, away = cluster.nodes
    c = world.add(first.raw())
    c.resp_all([("SET", f"k{i}", "old") for i in range(100)])
    wait_equal(cluster)
    away.proxy.kill()
    c.resp_all([*[("DEL", f"k{i}") for i in range(1, 100)], ("MSET", "k0", "new", "fresh", "new")])
    away.start()
    wait_linked(cluster)
    ctl("copies", "repair", first.proxy.config_path, "--settle-ms", 100, expect=1)
    assert each(cluster, "MGET", "k0", "fresh", "k1")[:2] == [[b"new", b"new", None]] * 2


def test_a_mend_does_not_turn_a_doubted_value_into_a_source(world):
    """The third store has restarted before it got the notes of its last write: they are doubts."""
    cluster = started(world, [1, 1, 1])
    first, second, third = cluster.nodes
    for node, value in zip(cluster.nodes, ("old", "oldest", "new")):
        node.store.call("SET", "k", value)
    for holder, named, kinds in ((third, first, "c"), (third, second, "c"), (first, third, "mw"),
                                 (first, second, "mw")):
        put_note(holder.store, named.pool, "k", kinds)
    wait_for(lambda: notes(first, second) == 0, 60, "the mend")
    wait_reported(cluster, ["k"])
    assert cluster.stored(b"k") == [b"old", b"old", b"new"]
    assert notes(third, second) == 1
