"""Missed writes reach their copies by themselves: deploy/doc/concepts/healing.md."""

import threading
import time

import pytest

from harness.dynomite import ONE, QUORUM, SAFE, Cluster, started, wait_linked
from harness.env import wait_for
from harness.healing import (OK, allow_mends, contents, empty, notes, own_keys, refuse_mends,
                             wait_equal, wait_whole)
from harness.wire import bulk, decode

LONG = ["--write-extra-ms", "600000"]


@pytest.mark.parametrize("level, own_format", [(ONE, False), (SAFE, False), (ONE, True)])
def test_a_node_gets_what_it_has_missed(world, level, own_format):
    cluster = started(world, [1, 2, 1], level=level, own_format=own_format)
    first, away, _, third = cluster.nodes
    c, numbers = world.add(first.raw()), range(20)
    c.resp_all([("SET", f"{kind}{i}", 1) for kind in ("gone", "count", "ttl") for i in numbers])
    wait_equal(cluster)
    away.proxy.kill()
    c.resp_all([words for i in numbers for words in [
        ("DEL", f"gone{i}"), ("INCR", f"count{i}"), ("EXPIRE", f"ttl{i}", 5000),
        ("RPUSH", f"list{i}", "a", "b"), ("MSET", f"a{i}", 1, f"\0\xff{i}" * 80, 2),
        ("SET", f"large{i}", bytes(range(256)) * 1200), ("MULTI",), ("HSET", f"h{i}", "f", 1),
        ("HINCRBY", f"h{i}", "f", 1), ("EXEC",)]])
    wait_for(lambda: third.proxy.metric("twinring_pool_lacking_keys", pool=away.pool) > 20, 20,
             "the gauge")
    wait_for(lambda: first.store.call("HGET", "h19", "f") == bulk(b"2"), 20, "the last write")
    right = {key: value for key, value in contents([first]).items() if b"twinring:" not in key}
    away.start()
    wait_whole(cluster)
    assert [contents(rack) for rack in cluster.racks()] == [right] * 3
    assert sum(n.count("healed_keys", pool=away.pool) for n in cluster.nodes) > 20
    wait_for(lambda: third.proxy.metric("twinring_pool_lacking_keys") == 0, 20, "the gauge")


def test_notes_outlive_all_proxies_and_clients_do_not_see_them(world):
    cluster = started(world, [1, 1, 1])
    first, away, third = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "k", "old")
    wait_equal(cluster)
    away.proxy.kill()
    c.resp("SET", "k", "new")
    wait_for(lambda: notes(first, away) == notes(third, away) == 1, 20, "the notes")
    wait_for(lambda: "lacks writes of 1 key;" in first.proxy.http("/status.json")[1], 20,
             "the page")
    assert decode(c.resp("KEYS", "*")) == decode(c.resp("SCAN", 0, "COUNT", 100))[1] == [b"k"]
    assert c.resp("DBSIZE") == b":1\r\n"
    assert {c.resp("RANDOMKEY") for _ in range(20)} == {bulk(b"k")}
    cluster.restart(ONE)
    wait_whole(cluster)
    assert cluster.stored(b"k") == [b"new"] * 3


def test_healing_can_be_switched_off(world):
    cluster = started(world, [1, 1], argv=["--no-heal"])
    first, away = cluster.nodes
    away.proxy.kill()
    world.add(first.raw()).resp("SET", "k", "v")
    wait_for(lambda: first.count("missed_writes") == 1, 20, "the missed write")
    first.proxy.stop()
    assert own_keys(first) == [] and b"cmdstat_eval" not in first.store.call("INFO", "commandstats")


@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_a_copy_does_not_answer_for_keys_that_it_lacks(world, level):
    cluster = started(world, [1, 1, 1], level=level)
    away, second, _ = cluster.nodes
    c = world.add(second.raw())
    c.resp("MSET", "ids", 1, "same", "v")
    wait_equal(cluster)
    away.proxy.kill()
    refuse_mends(away)
    c.resp_all([("SET", "lock", "first", "NX"), ("SET", "ids", 500)])
    wait_for(lambda: notes(second, away) == 2, 20, "the notes")
    away.start()
    wait_for(lambda: away.proxy.metric("twinring_pool_lacking_keys") == 2, 20, "the poll")
    c = world.add(away.raw())
    assert c.resp("GET", "lock") == bulk(b"first")
    assert decode(c.resp("MGET", "same", "ids", "lock")) == [b"v", b"500", b"first"]
    assert c.resp("SET", "lock", "second", "NX") == b"$-1\r\n"
    assert c.resp("INCR", "ids") == b":501\r\n"
    allow_mends(away)
    wait_whole(cluster)
    assert cluster.stored(b"lock") + cluster.stored(b"ids") == [b"first"] * 3 + [b"501"] * 3


def test_racks_that_lack_a_key_form_no_quorum(world):
    cluster = started(world, {"east": [1, 1, 1], "west": [1, 1, 1]}, level=SAFE, cuttable=True)
    east, west = (world.add(cluster.nodes[i].raw()) for i in (0, 3))
    east.resp("SET", "ids", 1)
    wait_equal(cluster)
    cluster.cut_sites()
    for node in cluster.nodes[3:]:
        refuse_mends(node)
    east.resp("SET", "ids", 500)
    west.resp("SET", "other", "w")
    cluster.join_sites()
    wait_for(lambda: west.resp("GET", "ids") == bulk(b"500"), 60, "the other site's value")
    wait_linked(cluster)
    assert [west.resp("INCR", "ids") for _ in range(2)] == [b":501\r\n", b":502\r\n"]
    for node in cluster.nodes[3:]:
        allow_mends(node)
    wait_whole(cluster)
    assert cluster.stored(b"ids") + cluster.stored(b"other") == [b"502"] * 6 + [b"w"] * 6


def test_of_two_missed_writes_the_newer_one_stays(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True)
    east, west = cluster.nodes
    with east.raw() as e, west.raw() as w:
        e.resp("MSET", "a", 0, "b", 0)
        wait_equal(cluster)
        cluster.cut_sites()
        e.resp("SET", "a", "older and longer")
        w.resp("SET", "b", "older")
        wait_for(lambda: notes(east, west) == notes(west, east) == 1, 20, "the notes")
        w.resp("SET", "a", "newer")
        e.resp("DEL", "b")
    wait_for(lambda: notes(east, west) == notes(west, east) == 2, 20, "the notes")
    cluster.join_sites()
    wait_whole(cluster)
    assert cluster.stored(b"a") + cluster.stored(b"b") == [b"newer"] * 2 + [None] * 2


@pytest.mark.parametrize("layout", [[1, 1, 1], {"east": [1], "west": [1, 1]}], ids=["one", "two"])
def test_a_key_that_never_rests_is_mended_and_counts_once(world, layout):
    cluster = started(world, layout)
    first, away = cluster.nodes[0], cluster.nodes[-1]
    c, done, rounds = world.add(first.raw()), threading.Event(), []

    def write():
        while not done.is_set():
            rounds.append(c.resp_all([("INCR", "n"), ("RPUSH", "l", len(rounds) % 10),
                                      ("LTRIM", "l", -50, -1)] * 3))
            done.wait(0.001)
    c.resp("SET", "n", 0)
    wait_equal(cluster)
    away.proxy.kill()
    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_for(lambda: notes(cluster.nodes[1], away) == 2, 20, "the notes")
        away.start()
        wait_whole(cluster)
    finally:
        done.set()
        writer.join()
    wait_equal(cluster)
    assert cluster.stored(b"n") == [b"%d" % (3 * len(rounds))] * 3


def test_a_mend_does_not_overtake_a_queued_write(world):
    cluster = started(world, {"east": [1], "north": [1], "west": [1]}, cuttable=True, argv=LONG)
    east, north, west = cluster.nodes
    c = world.add(east.raw())
    c.resp("SET", "n", 0)
    wait_equal(cluster)
    west.relay.up.stall()
    assert c.resp("INCR", "n") == b":1\r\n"
    north.store.call("HSET", f"twinring:lacks/{west.pool}", "n", "5:x")
    wait_for(lambda: east.proxy.metric("twinring_pool_lacking_keys") == 1, 20, "the poll")
    west.relay.up.flow()
    wait_whole(cluster)
    wait_equal(cluster)
    assert cluster.stored(b"n") == [b"1"] * 3


@pytest.mark.parametrize("all_restart", [False, True])
def test_a_store_that_has_restarted_empty_is_filled(world, all_restart):
    cluster = started(world, [1, 2, 1])
    first, emptied = cluster.nodes[:2]
    world.add(first.raw()).resp_all([("SET", f"k{i}", i) for i in range(1500)])
    wait_equal(cluster)
    right = contents([first])
    wait_for(lambda: b"cmdstat_eval" in emptied.store.call("INFO", "commandstats"), 20, "a poll")
    for node in cluster.nodes if all_restart else []:
        node.proxy.kill()
    empty(emptied)
    if all_restart:
        cluster.restart(ONE)
    wait_for(lambda: contents(cluster.rack(2)) == right, 60, "the keys")
    wait_whole(cluster)
    assert [contents(rack) for rack in cluster.racks()] == [right] * 3


def test_a_restarted_store_keeps_its_mark_while_a_rack_is_away(world):
    cluster = started(world, [1, 1, 1], own_format=True)
    emptied, _, away = cluster.nodes
    c = world.add(emptied.raw())
    c.resp("SET", "k", "v")
    wait_equal(cluster)
    away.proxy.kill()
    empty(emptied)
    wait_for(lambda: emptied.proxy.metric("twinring_pool_uncompared_servers") == 1, 20, "the mark")
    assert c.resp("GET", "k") == bulk(b"v")
    wait_for(lambda: cluster.stored(b"k") == [b"v"] * 3, 60, "the key")
    c.resp("SET", "missed", "v")
    wait_for(lambda: emptied.proxy.stats()[away.pool]["lacking_keys"] == 1, 20, "the note")
    assert emptied.proxy.stats()[emptied.pool]["uncompared_servers"] == 1
    away.start()
    wait_whole(cluster)


def test_emptied_stores_do_not_outvote_the_last_copy(world):
    cluster = started(world, [1, 1, 1], level=SAFE)
    world.add(cluster.nodes[0].raw()).resp("SET", "k", "v")
    wait_equal(cluster)
    for node in cluster.nodes:
        node.proxy.kill()
    for node in cluster.nodes[:2]:
        empty(node)
    cluster.restart(SAFE)
    wait_for(lambda: cluster.stored(b"k") == [b"v"] * 3, 60, "the key")
    wait_whole(cluster)


def test_a_cluster_that_is_empty_everywhere_serves(world):
    cluster = started(world, [1, 1, 1], level=SAFE)
    for node in cluster.nodes:
        empty(node)
    c = world.add(cluster.nodes[0].raw())
    wait_for(lambda: c.resp("SET", "k", "v") == OK, 20, "a write")
    wait_for(lambda: cluster.stored(b"k") == [b"v"] * 3, 60, "the key")
    wait_whole(cluster)
    assert c.resp("GET", "k") == bulk(b"v")


def test_a_quorum_read_has_an_outvoted_copy_mended(world):
    cluster = started(world, [1, 1, 1], level=SAFE)
    for node, value in zip(cluster.nodes, "xyy"):
        node.store.call("MSET", "k", value, "unread", value)
    cluster.nodes[0].store.call("SET", "deleted", "x")
    c = world.add(cluster.nodes[0].raw())

    def read():
        assert (c.resp("GET", "k"), c.resp("GET", "deleted")) == (bulk(b"y"), b"$-1\r\n")
        return cluster.stored(b"k") + cluster.stored(b"deleted") == [b"y"] * 3 + [None] * 3
    wait_for(read, 60, "the mend")
    assert cluster.stored(b"unread") == [b"x", b"y", b"y"]


def crash_with_a_write_under_way(world, cluster):
    first, other = cluster.nodes
    c = world.add(first.raw())
    c.resp("RPUSH", "l", "a")
    wait_equal(cluster)
    other.relay.up.stall()
    assert c.resp("RPUSH", "l", "b") == b":2\r\n"
    first.proxy.kill()
    other.relay.drop_all("reset")
    other.relay.up.flow()


def test_a_write_that_a_crash_has_cut_short_reaches_all_copies(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True, argv=LONG)
    crash_with_a_write_under_way(world, cluster)
    cluster.nodes[0].start()
    wait_for(lambda: "when a proxy ended; they are compared" in cluster.nodes[0].proxy.log(), 20)
    wait_equal(cluster)
    assert decode(cluster.nodes[1].store.call("LRANGE", "l", 0, -1)) == [b"a", b"b"]


def test_a_crash_undoes_no_write_of_a_node_that_does_not_heal(world):
    cluster = Cluster(world, {"east": [1], "west": [1]}, cuttable=True, argv=LONG, start=False)
    first, other = cluster.nodes
    other.proxy.argv.append("--no-heal")
    for node in cluster.nodes:
        node.start()
    wait_linked(cluster)
    crash_with_a_write_under_way(world, cluster)
    assert world.add(other.raw()).resp("SET", "l", "newer") == OK
    first.start()
    wait_for(lambda: "another node does not heal" in first.proxy.log(), 20, "the warning")
    assert own_keys(first) == [] and other.store.call("GET", "l") == bulk(b"newer")


@pytest.mark.slow
def test_a_rack_that_has_missed_a_million_writes(world):
    """Prints how long the rack needs, and the memory of the node that has taken the writes."""
    cluster = started(world, [1, 1, 1])
    first, away, _ = cluster.nodes
    c, most = world.add(first.raw()), 0
    c.resp("SET", "key:0", "old")
    wait_equal(cluster)
    away.proxy.kill()
    for at in range(0, 1_000_000, 1000):
        c.resp_all([("SET", f"key:{i % 200_000}", f"{i:0100}") for i in range(at, at + 1000)])
        most = max(most, first.proxy.rss())
    away.start()
    began = time.monotonic()
    ours = ("EXISTS", f"twinring:lacks/{away.pool}", "twinring:heal")
    wait_for(lambda: all(n.store.call(*ours) == b":0\r\n" for n in cluster.nodes), 600,
             "the last note to go")
    print({"seconds": time.monotonic() - began, "rss": most, "rss_after": first.proxy.rss()})
    assert away.store.call("DBSIZE") == b":200000\r\n"
    with away.store.raw() as s:
        assert s.resp_all([("GET", f"key:{i}") for i in range(200_000)]) == [
            bulk(b"%0100d" % (800_000 + i)) for i in range(200_000)]
