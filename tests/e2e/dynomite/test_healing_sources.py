"""Healing takes no key from a copy that only seems to be right."""

import os
import signal

import pytest

from harness.ctl import ctl
from harness.dynomite import ONE, SAFE, started, wait_linked
from harness.env import wait_for
from harness.healing import OK, allow_mends, empty, notes, refuse_mends, wait_equal, wait_whole
from harness.wire import decode


def each(cluster, *words):
    return [decode(node.store.call(*words)) for node in cluster.nodes]


def saving_stores(world, count):
    return [world.redis(1, options=["--dbfilename", f"s{i}.rdb"])[0] for i in range(count)]


def wait_polled(node):
    """Each proxy has one poll under way, so some have certainly seen the store as it is now."""
    def scripts():
        stats = node.store.call("INFO", "commandstats")
        return int(stats.partition(b"cmdstat_eval:calls=")[2].partition(b",")[0] or 0)
    before = scripts()
    wait_for(lambda: scripts() >= before + 12, 60, "polls")


def wait_healed(cluster, words, right):
    wait_for(lambda: each(cluster, *words) == [right] * len(cluster.nodes), 60, "the right value")
    wait_whole(cluster)
    assert each(cluster, *words) == [right] * len(cluster.nodes)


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
    c.resp_all([("MSET", "session", "ann", "ids", 1000, "k", "older"), ("RPUSH", "jobs", 1, 2)])
    wait_healed(cluster, ("LLEN", "jobs"), 2)
    wait_polled(west)
    cluster.cut_sites()
    empty(west)
    wait_for(lambda: west.proxy.metric("twinring_pool_uncompared_servers") == 1, 60, "the mark")
    wait_polled(west)
    c.resp_all([("EXPIRE", "session", 3600), ("LPOP", "jobs"), ("INCR", "ids"), ("INCR", "fresh"),
                ("SET", "k", "new")])
    wait_for(lambda: notes(west, east) == 5, 60, "the notes")
    cluster.join_sites()
    wait_healed(cluster, ("MGET", "session", "ids", "fresh", "k"), [b"ann", b"1000", b"1", b"new"])
    assert each(cluster, "LLEN", "jobs") == [2, 2]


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
