"""Healing takes no key from a copy that only seems to be right."""

import os
import signal

import pytest

from harness.ctl import ctl
from harness.dynomite import ONE, SAFE, started, wait_linked
from harness.env import wait_for
from harness.healing import (OK, allow_mends, each, empty, notes, refuse_mends, saving_stores,
                             wait_equal, wait_healed, wait_polled, wait_whole)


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
    wait_healed(cluster, ("MGET", "k", "gone"), [b"new", None])


def test_repair_does_not_trust_notes_against_a_quorum(world):
    cluster = snapshot_with_notes(world, SAFE, 1)
    first = cluster.nodes[0]
    cluster.argv = ["--no-heal"]
    cluster.restart(SAFE)
    empty(first)
    wait_linked(cluster)
    told = ctl("copies", "repair", first.proxy.config_path, "--settle-ms", 100, expect=1).stdout
    assert cluster.stored(b"k") == [b"old", b"new", b"new"]
    assert "most racks have something else" in told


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
    wait_healed(cluster, ("DBSIZE",), 100)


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
    wait_healed(cluster, ("GET", "k"), b"new")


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
    west.resp_all([("SET", "k", "x", "NX"), ("SETNX", "gone", "x"), ("EVAL", release, 1, "lock"),
                   ("LPOP", "jobs")])
    wait_for(lambda: notes(*reversed(cluster.nodes)) == 4, 60, "the notes")
    cluster.join_sites()
    wait_healed(cluster, ("MGET", "k", "gone", "lock"), [b"new", None, b"new"])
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
    wait_for(lambda: notes(west, east) == 5, 60, "the notes")
    cluster.join_sites()
    wait_healed(cluster, ("MGET", "session", "ids", "fresh", "k"), [b"ann", b"100", b"1", b"new"])
    assert each(cluster, "LLEN", "jobs") == [2, 2]


def test_a_write_to_a_restarted_store_counts_although_polls_have_failed(world):
    stores = world.redis(2, options=["--user", "default", "on", "nopass", "~*", "+@all", "-eval"])
    for store in stores:
        assert store.call("ACL", "SETUSER", "default", "+eval") == OK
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
    assert west.store.call("ACL", "SETUSER", "default", "+eval") == OK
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
    wait_for(lambda: away.proxy.metric("twinring_pool_lacking_keys") == 3, 60, "the gauge")
    world.add(away.raw()).resp_all([("RENAME", "a", "a2"), ("RPOPLPUSH", "queue", "working"),
                                    ("MULTI",), ("COPY", "b", "b2"), ("EXEC",)])
    allow_mends(away)
    wait_healed(cluster, ("MGET", "a2", "b2"), [b"new", b"new"])
    assert each(cluster, "LLEN", "working") == [1, 1, 1]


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


def test_a_large_key_is_mended_alone(world):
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
    assert each(cluster, "DBSIZE") == [51, 51]
    empty(away)
    wait_healed(cluster, ("LLEN", "big"), 11)


def test_a_proxy_that_stops_leaves_notes_of_the_writes_that_wait(world):
    cluster = started(world, [1, 1, 1], cuttable="all", timeout_ms=5000)
    first, _, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "n", 0)
    wait_equal(cluster)
    away.relay.up.stall()
    c.resp_all([("INCR", "n")] * 100)
    first.proxy.signal(signal.SIGTERM)
    assert first.proxy.wait(90) == 0
    away.relay.drop_all("reset")
    away.relay.up.flow()
    wait_for(lambda: cluster.stored(b"n") == [b"100"] * 3, 60, "the mend")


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


def test_emptied_stores_that_have_run_a_write_do_not_outvote_a_whole_one(world):
    cluster = started(world, [1, 1, 1], stores=saving_stores(world, 3))
    world.add(cluster.nodes[0].raw()).resp("RPUSH", "jobs", *range(100))
    wait_healed(cluster, ("LLEN", "jobs"), 100)
    assert cluster.nodes[2].store.call("SAVE") == OK
    restart_all(cluster)
    assert each(cluster, "RPUSH", "jobs", "x") == [1, 1, 101]
    for node in cluster.nodes:
        node.start()
    wait_healed(cluster, ("LLEN", "jobs"), 101)


def test_equal_sets_and_hashes_form_a_majority_in_any_order(world):
    cluster = started(world, [1, 1, 1], stores=saving_stores(world, 3))
    c, names = world.add(cluster.nodes[0].raw()), [f"u{i}" for i in range(600)]
    c.resp_all([("SADD", "set", *names), ("HSET", "hash", *names, *reversed(names))])
    wait_healed(cluster, ("HLEN", "hash"), 600)
    assert cluster.nodes[2].store.call("SAVE") == OK
    c.resp_all([("SREM", "set", *names[:9]), ("HDEL", "hash", *names[:9])])
    wait_healed(cluster, ("HLEN", "hash"), 591)
    assert [node.store.call("SAVE") for node in cluster.nodes[:2]] == [OK, OK]
    restart_all(cluster)
    for node in cluster.nodes:
        node.start()
    wait_healed(cluster, ("HLEN", "hash"), 591)
    assert each(cluster, "SCARD", "set") == [591] * 3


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
    wait_for(lambda: notes(*reversed(cluster.nodes)) == len(cases) + 4, 60, "the notes")
    cluster.join_sites()
    wait_healed(cluster, ("EXISTS", "views", "copy", "union", "sorted"), 4)
    assert {key: cluster.nodes[1].store.call("DUMP", key) for key in cases} == right


def test_scripts_that_keep_changing_a_key_beat_an_older_write(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True)
    east, west = (world.add(node.raw()) for node in cluster.nodes)
    cluster.cut_sites()
    east.resp("SET", "n", 1000)
    wait_for(lambda: notes(*cluster.nodes) == 1, 60, "the note")
    for _ in range(2):
        west.resp("EVAL", "redis.call('INCR', KEYS[1])", 1, "n")
        wait_for(lambda: notes(*reversed(cluster.nodes)) == 1, 60, "the note")
    wait_polled(cluster.nodes[1])
    cluster.join_sites()
    wait_healed(cluster, ("GET", "n"), b"2")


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
    wait_healed(cluster, ("LLEN", "jobs"), 2)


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
    wait_healed(cluster, ("MGET", "session", "kept", "plain"), [b"ann", b"bob", b"2"])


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


def test_the_mend_of_a_busy_key_loses_no_write_of_another_node(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True, timeout_ms=20000)
    east, west = cluster.nodes
    c = world.add(east.raw())
    c.resp("SET", "n", 0)
    wait_equal(cluster)
    west.proxy.kill()
    count = int(c.resp("INCR", "n")[1:])
    west.relay.up.stall_at(b"RESTORE")
    west.start()

    def mend_is_under_way():
        nonlocal count
        count = int(c.resp("INCR", "n")[1:])
        return not west.relay.up.flowing.is_set()

    wait_for(mend_is_under_way, 60, "the mend")
    assert world.add(west.raw()).resp("INCR", "n").startswith(b":")
    west.relay.up.flow()
    wait_healed(cluster, ("GET", "n"), b"%d" % (count + 1))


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
