"""Missed writes reach their copies by themselves: deploy/doc/reference/healing.md."""

import re
import threading
import time

import pytest

from harness.checkers.healing import (OK, allow_mends, awaits_nothing, calls, contents, count_keys,
                                      each, empty, known_keys, mark_of, notes, own_keys, pass_time,
                                      refuse_mends, saving_stores, wait_equal, wait_polled,
                                      wait_reported, wait_whole)
from harness.clients.wire import bulk, decode
from harness.env import wait_for
from harness.faults.reports import DOUBT, MISSED, flag, note_value
from harness.pools.dynomite import ONE, QUORUM, SAFE, Cluster, started, wait_linked
from harness.processes.ctl import ctl
from harness.processes.modules import module_options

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
    right = contents([first])
    away.start()
    wait_whole(cluster)
    assert [contents(rack) for rack in cluster.racks()] == [right] * 3
    assert sum(n.count("healed_keys", pool=away.pool) for n in cluster.nodes) > 20
    wait_for(lambda: third.proxy.metric("twinring_pool_lacking_keys") == 0, 20, "the gauge")


def test_stores_whose_cursors_have_64_bits_are_healed_and_filled(world):
    options = module_options(world.dir, "large_cursors", 2 ** 64 - 2 ** 32)
    cluster = started(world, [1, 1, 1], stores=world.redis(3, options=options))
    first, away, _ = cluster.nodes
    away.proxy.kill()
    world.add(first.raw()).resp_all([("SET", f"k{i}", i) for i in range(1500)])
    wait_for(lambda: notes(first, away) == 1500, 60, "the notes")
    right = contents([first])
    away.start()
    wait_whole(cluster)
    assert contents([away]) == right
    empty(away)
    wait_for(lambda: contents([away]) == right and not mark_of(away), 60, "the filling")


def test_notes_outlive_all_proxies_and_clients_do_not_see_them(world):
    cluster = started(world, [1, 1, 1])
    first, away, third = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "k", "old")
    wait_equal(cluster)
    away.proxy.kill()
    c.resp("SET", "k", "new")
    wait_for(lambda: notes(first, away) == notes(third, away) == 1, 20, "the notes")
    wait_for(lambda: "has missed writes of 1 key;" in first.proxy.http("/status.json")[1], 20,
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
    wait_for(lambda: known_keys(away) == 2, 20, "the poll")
    c = world.add(away.raw())
    assert c.resp("GET", "lock") == bulk(b"first")
    assert decode(c.resp("MGET", "same", "ids", "lock")) == [b"v", b"500", b"first"]
    assert c.resp("SET", "lock", "second", "NX") == b"$-1\r\n"
    assert c.resp("INCR", "ids") == b":501\r\n"
    allow_mends(away)
    wait_whole(cluster)
    assert cluster.stored(b"lock") + cluster.stored(b"ids") == [b"first"] * 3 + [b"501"] * 3


def answers_itself(node, key):
    before = calls(node.store, "strlen")
    with node.raw() as c:
        c.resp("STRLEN", key)
    return calls(node.store, "strlen") > before


@pytest.mark.parametrize("layout", [[1, 1], {"east": [1], "west": [1]}], ids=["one", "two"])
def test_a_copy_answers_again_after_a_write_of_the_whole_key(world, layout):
    cluster = started(world, layout)
    away, other = cluster.nodes
    c = world.add(other.raw())
    c.resp("SET", "set", "old")
    wait_equal(cluster)
    away.proxy.kill()
    away.store.call("ACL", "SETUSER", "default", "-dump")  # so no look ends the notes
    c.resp("MSET", "set", "missed", "appended", "missed")
    wait_for(lambda: notes(other, away) == 2, 20, "the notes")
    away.start()
    wait_for(lambda: known_keys(away) == 2, 20, "the poll")
    numbers = iter(range(10**6))

    def write():
        c.resp_all([("APPEND", "appended", "x"), ("SET", "set", next(numbers), "EX", 500)])
        return answers_itself(away, "set")
    wait_for(write, 20, "its own answer")
    assert not answers_itself(away, "appended")
    # It misses a later write.
    away.proxy.kill()
    c.resp("SET", "set", "missed again")
    wait_for(lambda: b"s-" not in other.store.call("HGET", f"twinring:lacks/{away.pool}", "set"),
             20, "the note")
    away.start()
    assert world.add(away.raw()).resp("GET", "set") == bulk(b"missed again")


@pytest.mark.parametrize("layout, run, yields", [
    ([1, 1], None, True), ([1, 1], "0" * 8, False), ({"east": [1], "west": [1]}, None, False),
], ids=["own-site", "flag-from-a-snapshot", "other-site"])
def test_a_flagged_rack_yields_only_to_its_own_site(world, layout, run, yields):
    cluster = started(world, layout)
    flagged, holder = cluster.nodes
    flag(holder.store, flagged.pool, run)
    wait_for(lambda: flagged.proxy.metric("twinring_pool_flagged_servers") == 1, 60, "the flag")
    wait_polled(flagged)
    assert answers_itself(flagged, "k") != yields


def report_many(store, pool, kinds, place="differs"):
    """More than a poll lists."""
    value = note_value(store, kinds)
    store.call("HSET", f"twinring:{place}/{pool}", *(w for i in range(5000) for w in (i, value)))


def hold_healing(cluster):
    """Another proxy seems to work for each store, so all notes stay."""
    for node in cluster.nodes:
        node.store.call("HSET", "twinring:heal", "lease/", f"other {2**50}")


@pytest.mark.parametrize("giver", ["whole", "doubted", "lacks-in-a-cache"])
def test_a_rack_with_too_many_reports_to_list_answers_for_no_other(world, giver):
    cluster = started(world, [1, 1])
    asked, other = cluster.nodes
    hold_healing(cluster)
    if giver == "doubted":
        report_many(other.store, other.pool, DOUBT)
    elif giver == "lacks-in-a-cache":
        asked.store.call("HSET", "twinring:heal", "evicted", 1)
        report_many(asked.store, other.pool, MISSED)
    report_many(other.store, asked.pool, MISSED)
    wait_for(lambda: known_keys(asked) == (5000 if giver == "whole" else 10000), 60, "the poll")
    wait_polled(asked)
    assert answers_itself(asked, "k") == (giver != "whole")


def test_too_many_notes_send_no_other_key_to_another_site(world):
    cluster = started(world, {"east": [1], "west": [1]})
    asked, other = cluster.nodes
    hold_healing(cluster)
    report_many(other.store, asked.pool, MISSED, "lacks")
    wait_for(lambda: known_keys(asked) == 5000, 60, "the poll")
    wait_polled(asked)
    assert answers_itself(asked, "k")


def test_a_quorum_counts_the_own_answers_of_copies_with_notes(world):
    """Only the second rack has the lock. It must not answer for the third."""
    cluster = started(world, [1, 1, 1], level=SAFE)
    first, second, away = cluster.nodes
    c = world.add(first.raw())
    away.proxy.kill()
    refuse_mends(away)
    assert c.resp("SET", "lock", "old") == OK
    wait_for(lambda: notes(second, away) == 1, 20, "the note")
    first.store.call("DEL", "lock")
    away.store.call("SET", "lock", "other")
    away.start()
    wait_linked(cluster)
    wait_for(lambda: known_keys(first) == 1, 20, "the poll")
    assert c.resp("SET", "lock", "mine", "NX") == b"$-1\r\n"


def nodes_with_endless_filling(world, level):
    """The third store lacks the key k."""
    cluster = started(world, [1, 1, 1], level=level)
    first, _, emptied = cluster.nodes
    world.add(first.raw()).resp("SET", "k", "v")
    wait_equal(cluster)
    refuse_mends(emptied)
    emptied.store.call("FLUSHALL")
    emptied.store.call("HSET", "twinring:heal", "restart", "0 0 empty", "lease/", f"other {2**50}")
    wait_for(lambda: "has no keys" in first.proxy.log(), 60, "the first node to know")
    return cluster.nodes


def test_a_store_that_is_being_filled_breaks_the_tie_of_a_read_but_not_by_a_miss(world):
    first, second, emptied = nodes_with_endless_filling(world, SAFE)
    first.store.call("MSET", "raced", "old", "only-here", "v")
    for node in second, emptied:
        node.store.call("SET", "raced", "new")
    c = world.add(first.raw())
    assert c.resp("GET", "raced") == bulk(b"new")
    assert b"no quorum" in c.resp("GET", "only-here")
    assert b"no quorum" in c.resp("MGET", "only-here", "raced")


@pytest.mark.parametrize("level", [QUORUM, SAFE])
def test_a_store_that_is_being_filled_completes_the_quorum_for_a_dead_rack(world, level):
    first, dead, _ = nodes_with_endless_filling(world, level)
    dead.proxy.kill()
    c = world.add(first.raw())
    for value in b"first", b"second":
        assert c.resp_all([("SET", "new", value), ("GET", "new")]) == [OK, bulk(value)]
        wait_for(lambda: notes(first, dead) == 1, 60, "the note")
    reply = c.resp("GET", "k")
    assert reply == bulk(b"v") if level == QUORUM else b"no quorum" in reply


@pytest.mark.parametrize("level", [QUORUM, SAFE])
def test_a_store_that_is_being_filled_breaks_the_tie_of_two_racing_writes(world, level):
    first, second, emptied = nodes_with_endless_filling(world, level)
    # The write of another client has reached two stores first.
    for node in second, emptied:
        node.store.call("SET", "lost", "other")
    second.store.call("SET", "won", "other")
    c = world.add(first.raw())
    assert c.resp_all([("SET", key, "mine", "NX") for key in ("lost", "won")]) == [b"$-1\r\n", OK]


def test_filling_leaves_a_lock_whose_quorum_the_store_has_completed(world):
    first, second, emptied = nodes_with_endless_filling(world, SAFE)
    second.store.call("SET", "lock", "loser")
    assert world.add(first.raw()).resp("SET", "lock", "winner", "NX") == OK
    wait_polled(emptied)
    first.store.call("DEL", "lock")  # as if it had crashed
    allow_mends(emptied)
    emptied.store.call("HDEL", "twinring:heal", "lease/")
    wait_for(lambda: not mark_of(emptied), 60, "the end of the filling")
    assert decode(emptied.store.call("MGET", "k", "lock")) == [b"v", b"winner"]


def test_filling_leaves_a_lock_that_was_granted_while_all_stores_were_being_filled(world):
    """The store with the loser's value is filled first, and is then the source of the others."""
    cluster = started(world, [1, 1, 1], level=SAFE)
    first, second, third = cluster.nodes
    mark = f"0 {time.time_ns() // 10**6} empty"  # with an old mark, filling replaces fewer values
    for node in cluster.nodes:
        node.store.call("HSET", "twinring:heal", "lease/", f"other {2**50}", "restart", mark)
    wait_for(lambda: first.proxy.log().count("has no keys") == 3, 60, "the first node to know")
    third.store.call("SET", "lock", "loser")
    assert world.add(first.raw()).resp("SET", "lock", "winner", "NX") == OK
    wait_for(lambda: notes(first, first) and notes(second, second), 60, "the doubts")
    for node in third, second, first:
        node.store.call("HDEL", "twinring:heal", "lease/")
        wait_for(lambda n=node: not mark_of(n), 60, "the end of the filling")
    assert each(cluster, "GET", "lock") == [b"winner", b"winner", b"loser"]
    wait_reported(cluster, ["lock"])


def test_of_two_missed_writes_none_replaces_the_other(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True)
    east, west = cluster.nodes
    with east.raw() as e, west.raw() as w:
        e.resp_all([("MSET", "a", 0, "b", 0, "same", 0), ("SADD", "set", "x")])
        wait_equal(cluster)
        cluster.cut_sites()
        e.resp_all([("MSET", "a", "older and longer", "same", 1), ("SREM", "set", "x")])
        w.resp("MSET", "b", "older", "same", 1)
        assert w.resp_all([("SET", "a", "newer"), ("SADD", "set", "x")]) == [OK, b":0\r\n"]
        e.resp("DEL", "b")
        wait_for(lambda: notes(east, west) == notes(west, east) == 4, 20, "the notes")
        cluster.join_sites()
        wait_reported(cluster, ["a", "b", "set"])
        right = [[b"older and longer", None], [b"newer", b"older"]]
        assert each(cluster, "MGET", "a", "b") == right
        assert [decode(c.resp("MGET", "a", "b")) for c in (e, w)] == right
        assert each(cluster, "SCARD", "set") == [0, 1]
        assert "differs from other racks in the key" in east.proxy.log()
        wait_linked(cluster)
        e.resp("DEL", "a", "b", "set")
    wait_whole(cluster)


@pytest.mark.parametrize("layout", [[1, 1, 1], {"east": [1], "west": [1, 1]}], ids=["one", "two"])
def test_a_key_that_never_rests_is_reported_and_mended_in_a_pause(world, layout):
    cluster = started(world, layout)
    first, away = cluster.nodes[0], cluster.nodes[-1]
    c, done, rounds = world.add(first.raw()), threading.Event(), []

    def write():
        while not done.is_set():
            rounds.append(c.resp_all([("INCR", "n"), ("RPUSH", "l", len(rounds) % 10),
                                      ("SET", "same", len(rounds) // 10**6)] * 3))
            done.wait(0.001)
    c.resp("SET", "n", 0)
    wait_equal(cluster)
    away.proxy.kill()
    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_for(lambda: notes(cluster.nodes[1], away) == 3, 20, "the notes")
        away.start()
        wait_reported(cluster, ["n", "l"])
        acknowledged = 3 * len(rounds)
        assert int(decode(world.add(away.raw()).resp("GET", "n"))) >= acknowledged - 300
    finally:
        done.set()
        writer.join()
    wait_whole(cluster)
    wait_equal(cluster)
    assert cluster.stored(b"n") == [b"%d" % (3 * len(rounds))] * 3


@pytest.mark.parametrize("end", ["arrives", "fails"])
def test_a_mend_does_not_undo_a_write_that_waits_for_its_source(world, end):
    """The east lacks an element, and has a newer one that is on its way to the west."""
    cluster = Cluster(world, {"east": [2], "west": [1]}, cuttable=True, argv=LONG, start=False)
    own = cluster.owners(b"l")[0]
    other, west = next(n for n in cluster.rack(1) if n is not own), cluster.nodes[2]
    link = world.relay(("127.0.0.1", west.peer_port))
    text = other.proxy.config_path.read_text()
    other.proxy.config_path.write_text(text.replace(f":{west.relay.port}:", f":{link.port}:"))
    for node in cluster.nodes:
        node.start()
    wait_linked(cluster)
    refuse_mends(own)
    assert own.store.call("ACL", "SETUSER", "default", "-lpush") == OK
    assert world.add(west.raw()).resp("LPUSH", "l", "missed") == b":1\r\n"
    wait_for(lambda: notes(west, own) == 1, 20, "the note")
    link.up.stall()
    assert world.add(other.raw()).resp("RPUSH", "l", "waits").startswith(b":")
    wait_for(lambda: own.store.call("EXISTS", "twinring:open") == b":1\r\n", 20, "the open write")
    assert own.store.call("ACL", "SETUSER", "default", "+@all") == OK
    looks = calls(own.store, "dump")
    wait_for(lambda: calls(own.store, "dump") >= looks + 1, 60, "a look")
    pass_time(own.store, 3000)
    assert decode(own.store.call("LRANGE", "l", 0, -1)) == [b"waits"]
    if end == "fails":
        link.drop_all()
    link.up.flow()
    wait_for(lambda: notes(own, west) == 1, 20, "the note of a missed or late write")
    wait_reported(cluster, ["l"])
    right = [[b"waits"], [b"missed"] if end == "fails" else [b"missed", b"waits"]]
    assert [decode(n.store.call("LRANGE", "l", 0, -1)) for n in (own, west)] == right


@pytest.mark.parametrize("all_restart", [False, True])
def test_a_store_that_has_restarted_empty_is_filled(world, all_restart):
    cluster = started(world, [1, 2, 1])
    first, emptied = cluster.nodes[:2]
    world.add(first.raw()).resp_all([("SET", f"k{i}", i) for i in range(1500)])
    wait_equal(cluster)
    right = contents([first])
    wait_polled(emptied)
    for node in cluster.nodes if all_restart else []:
        node.proxy.kill()
    empty(emptied)
    if all_restart:
        cluster.restart(ONE)
    wait_for(lambda: contents(cluster.rack(2)) == right, 60, "the keys")
    wait_whole(cluster)
    assert [contents(rack) for rack in cluster.racks()] == [right] * 3


def test_filling_leaves_no_key_that_only_the_filled_store_has(world):
    """A counter began anew in the empty store, so it got no lifetime there."""
    cluster = started(world, [1, 1, 1])
    emptied = cluster.nodes[0]
    c = world.add(emptied.raw())
    c.resp_all([("SET", "kept", 1), ("SET", "rate", 5, "EX", 5000)])
    wait_equal(cluster)
    for node in cluster.nodes[1:]:
        node.store.call("ACL", "SETUSER", "default", "-scan")
    empty(emptied)
    wait_for(lambda: mark_of(emptied).endswith(b"empty"), 60, "the mark")
    wait_polled(emptied)
    assert wait_for(lambda: c.resp("GET", "rate") == bulk(b"5"), 20, "the new connection")
    assert c.resp("INCR", "rate") == b":6\r\n"
    wait_for(lambda: cluster.stored(b"rate") == [b"1", b"6", b"6"], 20, "the write")
    for node in cluster.nodes[1:]:
        node.store.call("PEXPIRE", "rate", 1)
    for node in cluster.nodes[1:]:
        node.store.call("ACL", "SETUSER", "default", "+scan")
    wait_whole(cluster)
    assert cluster.stored(b"rate") + cluster.stored(b"kept") == [None] * 3 + [b"1"] * 3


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


def test_a_quorum_read_has_an_outvoted_copy_reported(world):
    cluster = started(world, [1, 1, 1], level=SAFE)
    for node, value in zip(cluster.nodes, "xyy"):
        node.store.call("MSET", "k", value, "unread", value)
    cluster.nodes[0].store.call("SET", "deleted", "x")
    c = world.add(cluster.nodes[0].raw())
    assert (c.resp("GET", "k"), c.resp("GET", "deleted")) == (bulk(b"y"), b"$-1\r\n")
    wait_reported(cluster, ["k", "deleted"])
    assert each(cluster, "MGET", "k", "deleted") == [[b"x", b"x"], [b"y", None], [b"y", None]]


def started_with_a_lone_rack(world, size=1, others=(1, 1), **options):
    """The first rack is its site's quorum, so no other one acknowledges a write in its place."""
    return started(world, {"east": [size], "west": list(others)}, level=QUORUM, **options)


def test_a_failed_pop_or_lock_does_not_spread(world):
    cluster = started_with_a_lone_rack(world)
    own = cluster.nodes[0]
    c = world.add(own.raw())
    c.resp_all([("RPUSH", "jobs", 1, 2, 3), ("RPUSH", "batch", 1, 2), ("ZADD", "due", 1, "a"),
                ("SADD", "todo", "a"), ("RPUSH", "buffer", 1)])
    wait_equal(cluster)
    assert own.store.call("CONFIG", "SET", "min-replicas-to-write", 1) == OK
    replies = c.resp_all([("RPUSH", "jobs", 4), ("LPOP", "jobs"), ("SET", "lock", "a", "NX"),
                          ("SET", "plain", 1), ("ZREM", "due", "a"), ("SREM", "todo", "a"),
                          ("RENAME", "buffer", "work")])
    batch = [("MULTI",), ("LRANGE", "batch", 0, 0), ("LTRIM", "batch", 1, -1), ("EXEC",)]
    assert c.resp_all(batch)[-1].startswith(b"-")
    assert all(reply.startswith(b"-UNCONFIRMED") for reply in replies)
    assert own.store.call("CONFIG", "SET", "min-replicas-to-write", 0) == OK
    wait_reported(cluster, ["jobs", "lock", "batch", "due", "todo", "buffer", "work"])
    assert own.store.call("EXISTS", "todo", "buffer") == b":2\r\n"
    assert cluster.stored(b"plain") == [b"1"] * 3
    ctl("copies", "repair", own.proxy.config_path, "--reported", "--settle-ms", 100, expect=1)
    assert c.resp_all([("LPOP", "jobs"), ("SET", "lock", "a", "NX")]) == [bulk(b"1"), OK]


def test_the_retries_of_a_failed_trim_take_no_job_from_the_own_rack(world):
    cluster = started_with_a_lone_rack(world)
    own = cluster.nodes[0]
    c = world.add(own.raw())
    c.resp_all([("RPUSH", "jobs", 1, 2, 3, 4), ("ZADD", "due", 1, "a", 2, "b", 3, "c")])
    wait_equal(cluster)
    trims = [("LTRIM", "jobs", 1, -1), ("ZREMRANGEBYRANK", "due", 0, 0)]
    assert own.store.call("CONFIG", "SET", "min-replicas-to-write", 1) == OK
    assert all(reply.startswith(b"-UNCONFIRMED") for reply in c.resp_all(trims * 2))
    assert own.store.call("CONFIG", "SET", "min-replicas-to-write", 0) == OK
    wait_reported(cluster, ["jobs", "due"])
    assert c.resp_all(trims) == [OK, b":1\r\n"]
    assert decode(c.resp("LRANGE", "jobs", 0, -1)) == [b"2", b"3", b"4"]
    assert decode(c.resp("ZRANGE", "due", 0, -1)) == [b"b", b"c"]


@pytest.mark.parametrize("size", [1, 2], ids=["own store", "store of another node"])
def test_a_pipeline_whose_store_is_down_runs_whole_in_the_other_racks(world, size):
    cluster = started_with_a_lone_rack(world, size, stores=saving_stores(world, size + 2))
    owners = cluster.owners(b"k")
    down = owners[0].store
    c = world.add(next((n for n in cluster.rack(1) if n is not owners[0]), owners[0]).raw())
    assert c.resp("RPUSH", "k", "a") == b":1\r\n"
    wait_equal(cluster)
    assert down.call("SAVE") == OK
    down.kill()
    wait_for(lambda: c.resp("LREM", "k", 1, "x").startswith(b"-UNCONFIRMED"), 20, "the news")
    pass_time(owners[1].store, 1500)
    replies = c.resp_all([("DEL", "k"), ("RPUSH", "k", "b"), ("RPUSH", "k", "c")])
    assert all(r.startswith(b"-UNCONFIRMED written to 2 of 3") for r in replies)
    down.restart()
    wait_for(lambda: [decode(n.store.call("LRANGE", "k", 0, -1)) for n in owners]
             == [[b"b", b"c"]] * 3, 60, "the mend")


def test_a_store_that_is_back_answers_no_read_before_its_notes_are_known(world):
    cluster = started(world, [1, 1, 1], stores=saving_stores(world, 3))
    own, other, _ = cluster.nodes
    reader, writer = world.add(own.raw()), world.add(other.raw())
    writer.resp("SET", "k", "old")
    wait_equal(cluster)
    for _ in range(2):  # the other nodes have started later, and count as just back
        wait_polled(own)
    assert own.store.call("SAVE") == OK
    own.store.kill()
    writer.resp("SET", "k", "new")
    wait_for(lambda: notes(other, own) == 1, 20, "the note")
    own.store.restart()
    deadline, seen = time.monotonic() + 60, set()
    while own.store.call("GET", "k") != bulk(b"new") and time.monotonic() < deadline:
        seen.add(reader.resp("GET", "k"))
    assert seen == {bulk(b"new")} and cluster.stored(b"k") == [b"new"] * 3


@pytest.mark.parametrize("layout, status", [([1, 1, 1], 503), ({"dc1": [1], "dc2": [1, 1]}, 200)])
def test_a_restarted_node_waits_for_its_comparison_if_its_site_has_another_rack(world, layout,
                                                                                status):
    cluster = started(world, layout, stores=saving_stores(world, 3))
    node = cluster.nodes[0]
    world.add(node.raw()).resp_all([("SET", f"k{i}", i) for i in range(20)])
    wait_equal(cluster)
    # With this lease of another worker, the store keeps its mark.
    node.store.call("HSET", "twinring:heal", "lease/", f"other {2**50}")
    assert node.store.call("SAVE") == OK
    node.proxy.stop()
    empty(node)
    node.start()
    wait_for(lambda: mark_of(node), 60, "the mark")
    wait_polled(node)
    assert node.proxy.http("/readyz")[0] == status
    node.store.call("HDEL", "twinring:heal", "lease/")
    wait_for(lambda: node.proxy.http("/readyz")[0] == 200, 60, "the node to be ready")
    assert status == 200 or mark_of(node) == b""


def test_a_copy_that_lacks_only_failed_writes_answers_itself(world):
    cluster = started_with_a_lone_rack(world, others=[1])
    own, other = cluster.nodes
    c = world.add(own.raw())
    assert c.resp("INCR", "ids") == b":1\r\n"
    wait_equal(cluster)
    refuse_mends(own)
    assert own.store.call("CONFIG", "SET", "min-replicas-to-write", 1) == OK
    assert c.resp("INCR", "ids").startswith(b"-UNCONFIRMED")
    assert own.store.call("CONFIG", "SET", "min-replicas-to-write", 0) == OK
    wait_for(lambda: notes(other, own) == known_keys(own) == 1, 20, "the note")
    assert c.resp("INCR", "ids") == b":2\r\n"


def test_a_site_whose_racks_are_all_behind_is_ready(world):
    cluster = started(world, {"east": [1, 1], "west": [1]})
    *east, west = cluster.nodes
    c = world.add(west.raw())
    c.resp("SET", "k", "old")
    wait_equal(cluster)
    for node in east:
        node.proxy.kill()
        # With this lease of another worker, nobody mends the store.
        node.store.call("HSET", "twinring:heal", "lease/", f"other {2**50}")
    c.resp("SET", "k", "new")
    wait_for(lambda: all(notes(west, node) == 1 for node in east), 60, "the notes")
    for node in east:
        node.start()
    for node in east:
        wait_for(lambda n=node: known_keys(n) > 0, 20, "the first polls")
        wait_polled(node)
        assert node.proxy.http("/readyz")[0] == 200


def test_a_comparison_leaves_a_healthy_store_most_of_its_time(world):
    cluster = started(world, [1, 1], stores=saving_stores(world, 2))
    healthy, restarted = cluster.nodes
    fill = "for i = 1, 1000 do redis.call('HSET', KEYS[1], 'field:' .. i, i) end"
    world.add(healthy.raw(timeout=60)).resp_all([("EVAL", fill, 1, f"h{i}") for i in range(200)])
    wait_for(lambda: restarted.store.call("EXISTS", "h199") == b":1\r\n", 60, "the last write")
    assert restarted.store.call("SAVE") == OK
    empty(restarted)
    wait_for(lambda: mark_of(restarted), 60, "the mark")
    with healthy.store.raw() as c:
        def scripts_us():
            return int(re.search(rb"evalsha:calls=\d+,usec=(\d+)", c.resp("INFO", "all"))[1])

        def cpu_s():  # `usec` also counts the time in which a busy machine lets the store wait
            times = re.findall(rb"used_cpu_(?:sys|user):([\d.]+)", c.resp("INFO", "cpu"))
            return sum(map(float, times))
        before = scripts_us()
        wait_for(lambda: scripts_us() > before + 20000, 60, "the comparison")
        began, before = time.monotonic(), cpu_s()
        wait_for(lambda: not mark_of(restarted), 240, "its end")
        share = (cpu_s() - before) / (time.monotonic() - began)
    assert 0 < share < 0.33


def test_a_busy_key_is_not_read_from_another_site_for_good(world):
    cluster = started(world, {"east": [1], "west": [1]})
    away, other = cluster.nodes
    c = world.add(other.raw())
    c.resp("SET", "n", 0)
    wait_equal(cluster)
    away.proxy.kill()
    c.resp("APPEND", "n", "missed")
    wait_for(lambda: notes(other, away) == 1, 20, "the note")
    away.start()
    wait_for(lambda: c.resp("APPEND", "n", "x") and
             other.store.call("HEXISTS", f"twinring:differs/{away.pool}", "n") == b":1\r\n",
             60, "the report", every=0.01)
    wait_for(lambda: c.resp("APPEND", "n", "x") and answers_itself(away, "n"), 20, "its answer",
             every=0.01)
    assert b"missed" not in away.store.call("GET", "n")
    wait_whole(cluster)
    wait_equal(cluster)


def test_a_copy_that_yields_always_gives_the_answers_of_the_same_rack(world):
    cluster = started(world, [1, 1, 1], cuttable="all")
    away, second, third = cluster.nodes
    away.proxy.kill()
    refuse_mends(away)
    world.add(second.raw()).resp("RPUSH", "jobs", "a", "b")
    wait_for(lambda: notes(second, away) == notes(third, away) == 1, 20, "the notes")
    third.store.call("LSET", "jobs", 0, "b")
    away.start()
    wait_linked(cluster)
    wait_for(lambda: known_keys(away) == 1, 20, "the poll")
    c = world.add(away.raw())
    second.relay.down.stall_at(b"$1\r\na")
    c.send(b"LPOP jobs\r\n")
    wait_for(lambda: each(cluster, "LLEN", "jobs") == [0, 1, 1], 20, "the pop")
    wait_for(lambda: not second.relay.down.flowing.is_set(), 20, "its reply at the relay")
    second.relay.down.flow()
    assert c.line() + c.line() == bulk(b"a")
    second.relay.down.stall()
    assert c.resp("LPOP", "jobs") == b"$-1\r\n", "it does not wait for a silent rack"
    second.relay.down.flow()


def test_a_write_runs_once_where_a_rack_of_another_site_answers_for_it(world):
    cluster = started(world, {"east": [1], "west": [1, 1]})
    away, west, _ = cluster.nodes
    away.proxy.kill()
    away.store.call("ACL", "SETUSER", "default", "-eval", "-evalsha")  # so the note is not reported
    world.add(west.raw()).resp("SET", "n", 100)
    wait_for(lambda: notes(west, away) == 1, 20, "the note")
    away.start()
    wait_linked(cluster)
    wait_for(lambda: known_keys(away) == 1, 20, "the poll")
    c = world.add(away.raw())
    wait_for(lambda: c.resp("SET", "k", 1) and "go through its node" in away.proxy.log(), 20,
             "a link")
    assert c.resp_all([("INCR", "n")] * 3) == [b":101\r\n", b":102\r\n", b":103\r\n"]
    wait_for(lambda: awaits_nothing(away), 20, "all replies")
    assert cluster.stored(b"n")[1:] == [b"103"] * 2


def test_notes_are_bounded_and_a_flag_takes_their_place(world):
    stores = world.redis(3, options=["--maxmemory", "8mb"])
    cluster = started(world, [1, 1, 1], stores=stores)
    first, second, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", f"key:{4999:036}", "old")
    wait_equal(cluster)
    away.proxy.kill()
    c.resp_all([("SET", f"key:{i:036}", "new") for i in range(5000)])
    wait_for(lambda: second.proxy.metric("twinring_pool_flagged_servers") == 2, 60, "the flags")
    assert decode(first.store.call("MEMORY", "USAGE", f"twinring:lacks/{away.pool}")) < 200_000
    cluster.restart(ONE)
    wait_for(lambda: notes(first, away) == 0, 60, "the noted keys")
    assert 500 < count_keys(away) < 5000
    assert world.add(away.raw()).resp("GET", f"key:{4999:036}") == bulk(b"new")
    # It is no source, although it has the only note of this key.
    for node in (first, second):
        node.proxy.kill()
    assert world.add(away.raw()).resp("SET", "its", 1) == OK
    wait_for(lambda: notes(away, first) == notes(away, second) == 1, 60, "the notes")
    for node in (first, second):
        node.start()
    wait_reported(cluster, ["its"])
    empty(away)
    wait_whole(cluster)
    assert count_keys(away) == 5000


def test_filling_reads_each_key_once_in_each_store_and_keeps_the_node_unready(world):
    cluster = started(world, [1, 1, 1], cuttable="all")
    first, second, emptied = cluster.nodes
    world.add(first.raw()).resp_all([("SET", f"k{i}", i) for i in range(2000)])
    wait_equal(cluster)
    before = sum(calls(node.store, "dump") for node in (first, second))
    emptied.proxy.stop()
    empty(emptied)
    emptied.start()
    wait_for(lambda: emptied.proxy.http("/readyz")[0] == 200, 60, "the node to be ready")
    assert count_keys(emptied) == 2000 and mark_of(emptied) == b""
    assert sum(calls(node.store, "dump") for node in cluster.nodes) - before <= 3 * 2000 * 1.1


def test_a_healthy_node_polls_only_its_own_store_from_one_thread(world):
    cluster = started(world, [2, 2], argv=["--threads", "4"])
    node = cluster.nodes[0]
    world.add(node.raw()).resp_all([("SET", f"k{i}", i) for i in range(20)])
    wait_equal(cluster)

    def is_quiet():
        polls, texts = calls(node.store, "evalsha"), calls(node.store, "eval")
        began = time.monotonic()
        pass_time(node.store, 2000)
        assert calls(node.store, "eval") == texts
        return calls(node.store, "evalsha") - polls <= time.monotonic() - began + 1
    wait_for(is_quiet, 20, "one poll a second")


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
    wait_for(lambda: "when a proxy exited; they are compared" in cluster.nodes[0].proxy.log(), 20)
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
    wait_for(lambda: notes(first, other) == 1, 20, "the note")
    pass_time(first.store, 2500)
    assert other.store.call("GET", "l") == bulk(b"newer")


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
    ours = ("EXISTS", f"twinring:lacks/{away.pool}", "twinring:heal", "twinring:open")
    wait_for(lambda: all(n.store.call(*ours) == b":0\r\n" for n in cluster.nodes), 600,
             "the last note to go")
    print({"seconds": time.monotonic() - began, "rss": most, "rss_after": first.proxy.rss()})
    assert away.store.call("DBSIZE") == b":200000\r\n"
    with away.store.raw() as s:
        assert s.resp_all([("GET", f"key:{i}") for i in range(200_000)]) == [
            bulk(b"%0100d" % (800_000 + i)) for i in range(200_000)]
