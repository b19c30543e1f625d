"""Healing when a second fault comes before the first one is over."""

import signal
import threading
import time

import pytest
import yaml

from harness.checkers.healing import (OK, awaits_nothing, calls, count_keys, each, empty, mark_of,
                                      notes, own_keys, pass_time, saving_stores, wait_equal,
                                      wait_healed, wait_polled, wait_reported, wait_whole)
from harness.clients.wire import bulk, decode
from harness.env import wait_for
from harness.pools.dynomite import SAFE, Cluster, started, wait_linked


@pytest.mark.parametrize("other_site_is_away", [False, True])
def test_a_node_crashes_with_a_write_under_way_and_loads_a_snapshot(world, other_site_is_away):
    cluster = started(world, {"east": [1, 1, 1], "west": [1]}, cuttable="all", timeout_ms=20000,
                      stores=saving_stores(world, 4))
    first, *others = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "n", 1)
    wait_healed(cluster, ("GET", "n"), b"1")
    assert first.store.call("SAVE") == OK
    c.resp("INCRBY", "n", 4)
    wait_healed(cluster, ("GET", "n"), b"5")
    wait_polled(first)
    for node in others:
        node.relay.down.stall()
    assert c.resp("INCR", "n") == b":6\r\n"
    wait_for(lambda: each(cluster, "GET", "n") == [b"6"] * 4, 60, "the write")
    first.proxy.kill()
    empty(first)
    for node in others:
        node.relay.down.flow()
    if other_site_is_away:
        others[2].proxy.kill()
    first.start()
    if other_site_is_away:
        wait_for(lambda: notes(first, others[0]) == 1, 60, "the note")
        wait_polled(first)
        wait_for(lambda: world.add(others[0].raw()).resp("GET", "n") == bulk(b"6"), 60, "a read")
        others[2].start()
    wait_reported(cluster, ["n"])
    assert each(cluster, "GET", "n") == [b"1", b"6", b"6", b"6"]
    assert world.add(others[0].raw()).resp("GET", "n") == bulk(b"6")


def test_a_store_restarts_while_its_write_waits_for_the_other_site(world):
    cluster = started(world, {"east": [1], "west": [1]}, cuttable=True, timeout_ms=20000)
    east, west = cluster.nodes
    c = world.add(east.raw())
    c.resp("SET", "k", "old")
    wait_healed(cluster, ("GET", "k"), b"old")
    wait_polled(east)
    west.relay.down.stall()
    assert c.resp("SET", "k", "new") == OK
    wait_for(lambda: each(cluster, "GET", "k") == [b"new"] * 2, 60, "the write")
    empty(east)
    west.relay.drop_all("reset")
    west.relay.down.flow()
    wait_healed(cluster, ("GET", "k"), b"new")


def test_stores_restart_one_by_one_while_a_rack_is_away(world):
    cluster = started(world, [1, 1, 1])
    first, second, away = cluster.nodes
    c = world.add(first.raw())
    c.resp_all([*[("SET", f"k{i}", i) for i in range(100)], ("SET", "gone", 1)])
    wait_equal(cluster)
    away.proxy.kill()
    assert c.resp("DEL", "gone") == b":1\r\n"
    wait_for(lambda: notes(first, away) == notes(second, away) == 1, 60, "the notes")
    for node in (first, second):
        empty(node)
        wait_for(lambda n=node: mark_of(n)[-1:].isdigit() and notes(n, away) > 0, 60, "keys")
        assert count_keys(node) == 100
    away.start()
    wait_healed(cluster, ("MGET", "k7", "gone"), [b"7", None])


def test_filling_ends_when_its_source_has_been_filled_meanwhile(world):
    """Another proxy seems to be filling the source. It finishes after our walk has begun."""
    cluster = started(world, [1, 1, 1])
    source, target, away = cluster.nodes
    world.add(source.raw()).resp_all([("SET", f"k{i}", i) for i in range(100)])
    wait_equal(cluster)
    away.proxy.kill()
    now_ms = int(time.time() * 1000)
    run_id = source.store.call("INFO", "server").split(b"run_id:")[1].split()[0]
    mark = f"{run_id.decode()} {now_ms}"
    source.store.call("HSET", "twinring:heal", "restart", f"{mark} empty",
                      "lease/", f"other {now_ms + 10**7}")
    wait_for(lambda: "has no keys" in target.proxy.log(), 60, "the news")
    empty(target)
    wait_for(lambda: count_keys(target) == 100, 60, "the keys")
    assert mark_of(target).endswith(b" empty")
    source.store.call("HSET", "twinring:heal", "restart", mark)
    wait_for(lambda: mark_of(target)[-1:].isdigit(), 60, "the end of the filling")


def test_emptied_stores_form_a_quorum_while_nobody_can_fill_them(world):
    cluster = started(world, [1, 1, 1], level=SAFE)
    *emptied, dead = cluster.nodes
    c = world.add(emptied[0].raw())
    c.resp("MSET", "k", "old", "other", "old")
    wait_equal(cluster)
    dead.proxy.kill()
    for node in emptied:
        empty(node)
    wait_for(lambda: emptied[0].proxy.metric("twinring_pool_uncompared_servers") == 2, 60, "marks")
    wait_for(lambda: c.resp("SET", "k", "new") == OK, 60, "a quorum")
    assert c.resp("GET", "k") == bulk(b"new")
    dead.start()
    wait_healed(cluster, ("MGET", "k", "other"), [b"new", b"old"])


@pytest.mark.parametrize("scans", [1, 2])  # the source is polled with every second scan
def test_a_source_that_restarts_unnoticed_has_not_filled_a_store(world, scans):
    cluster = started(world, [1, 1, 1])
    target, source, dead = cluster.nodes
    with target.raw() as c:
        c.resp("SET", "k", "old")
    wait_equal(cluster)
    dead.proxy.kill()
    assert source.store.call("ACL", "SETUSER", "default", "-scan") == OK
    empty(target)
    wait_for(lambda: sum(entry[1] for entry in decode(source.store.call("ACL", "LOG"))) >= scans,
             60, "refused scans", every=0.01)
    target.proxy.pause()
    empty(source)
    wait_for(lambda: mark_of(source), 60, "the source's mark")
    target.proxy.resume()
    pass_time(dead.store, 3000)
    assert mark_of(target).endswith(b"empty")
    dead.start()
    wait_healed(cluster, ("GET", "k"), b"old")


def test_a_new_store_that_starts_after_its_node_is_filled_although_it_has_keys(world):
    cluster = Cluster(world, [1, 1], start=False)
    old, new = cluster.nodes
    old.store.call("MSET", "k", 1, "other", 1)
    new.store.kill()
    for node in cluster.nodes:
        node.start()
    wait_for(lambda: "marked down" in new.proxy.log(), 60, "a failed poll")
    for node in cluster.nodes:
        node.proxy.pause()
    new.store.restart()
    new.store.call("SET", "k", 1)
    for node in cluster.nodes:
        node.proxy.resume()
    wait_healed(cluster, ("GET", "other"), b"1")


@pytest.mark.parametrize("count, evicts", [(2, False), (3, True)])
def test_a_key_that_is_deleted_while_it_is_copied_does_not_come_back(world, count, evicts):
    cluster = started(world, [1] * count, cuttable="all")
    first, emptied = cluster.nodes[0], cluster.nodes[-1]
    c = world.add(first.raw())
    for node in cluster.nodes[:-1] if evicts else []:
        node.store.call("SET", "victim", 1)
        node.store.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", 1)
        wait_for(lambda n=node: count_keys(n) == 0, 60, "an eviction")
        node.store.call("CONFIG", "SET", "maxmemory", "100mb")
    c.resp("MSET", "gone", "its value", "kept", 1)
    wait_equal(cluster)
    first.relay.down.stall_at(b"its value")
    empty(emptied)
    wait_for(lambda: not first.relay.down.flowing.is_set(), 60, "the copy")
    wait_for(lambda: c.resp("DEL", "gone") and calls(emptied.store, "del") > 0, 60, "the delete")
    first.relay.down.flow()
    wait_healed(cluster, ("MGET", "gone", "kept"), [None, b"1"])


def test_healing_is_switched_on_node_by_node(world):
    """The first node has missed a field, of which nobody has made a note."""
    cluster = started(world, [1, 1], argv=["--no-heal"])
    world.add(cluster.nodes[0].raw()).resp("HSET", "h", "both", 1)
    wait_equal(cluster)
    for node, other in zip(cluster.nodes, reversed(cluster.nodes)):
        node.proxy.stop()
        assert world.add(other.raw()).resp("HSET", "h", other.rack, 1) == b":1\r\n"
        node.proxy.argv.remove("--no-heal")
        node.start()
        wait_reported(cluster, ["h"])
    assert each(cluster, "HKEYS", "h") == [[b"both", b"rack1"], [b"both", b"rack2"]]


def test_healing_is_switched_on_at_all_nodes_at_once(world):
    """The second rack has lost a hash before that, so its fragment must not become a source."""
    cluster = started(world, [1, 1], argv=["--no-heal"])
    whole, emptied = cluster.nodes
    world.add(whole.raw()).resp_all([("HSET", "h", "a", 1, "b", 2), ("SET", "k", 1)])
    wait_equal(cluster)
    emptied.store.call("DEL", "h")
    for node in cluster.nodes:
        node.proxy.stop()
        node.proxy.argv.remove("--no-heal")
    for node in cluster.nodes:
        node.start()
    wait_reported(cluster, ["h"])
    wait_linked(cluster)
    assert whole.store.call("CONFIG", "SET", "min-replicas-to-write", 1) == OK
    assert world.add(whole.raw()).resp("HSET", "h", "c", 3).startswith(b"-UNCONFIRMED")
    assert whole.store.call("CONFIG", "SET", "min-replicas-to-write", 0) == OK
    wait_for(lambda: notes(emptied, whole) == 1, 20, "the note")
    wait_reported(cluster, ["h"])
    assert each(cluster, "HKEYS", "h") == [[b"a", b"b"], [b"c"]]


@pytest.mark.parametrize("also", [[], ["twinring:heal"]], ids=["notes", "all"])
def test_evicted_notes_leave_a_flag(world, also):
    cluster = started(world, [1, 1], own_format=True)
    first, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "k", "old")
    wait_equal(cluster)
    first.store.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", 1)
    wait_for(lambda: count_keys(first) == 0, 60, "an eviction")
    first.store.call("CONFIG", "SET", "maxmemory", "100mb")
    away.proxy.kill()
    c.resp("MSET", "k", "new", "other", "new")
    wait_for(lambda: notes(first, away) == 2, 60, "the notes")
    wait_polled(first)
    first.store.call("DEL", f"twinring:lacks/{away.pool}", *also)
    c.resp("SET", "third", "new")
    wait_for(lambda: first.proxy.metric("twinring_pool_flagged_servers") == 1, 60, "the flag")
    assert first.proxy.stats()[away.pool]["flagged_servers"] == 1


def test_a_dead_node_holds_up_only_its_own_keys(world):
    cluster = started(world, [2, 1])
    alive, dead, other = cluster.nodes
    world.add(other.raw()).resp_all([("SET", f"k{i}", i) for i in range(100)])
    wait_equal(cluster)
    dead.proxy.kill()
    empty(other)
    wait_for(lambda: count_keys(other) == count_keys(alive) > 0, 60, "the keys")
    dead.start()
    wait_whole(cluster)
    assert count_keys(other) == 100


def test_a_rack_is_filled_before_the_other_nodes_know_it(world):
    cluster = Cluster(world, [1, 1, 1], start=False)
    *old, new = cluster.nodes

    def write_seeds(node, without):
        file = cluster.file_of(node)
        file["dyn_seeds"] = [seed for seed in file["dyn_seeds"] if f":{without}:" not in seed]
        node.proxy.config_path.write_text(yaml.safe_dump({"dyn_o_mite": file}, sort_keys=False))

    for node in old:
        write_seeds(node, new.rack)
        node.start()
    c = world.add(old[0].raw())
    c.resp("MSET", "k", "old, and longer", "gone", "old")
    wait_for(lambda: old[1].store.call("EXISTS", "k") == b":1\r\n", 60, "the copy")
    new.start()
    wait_for(lambda: count_keys(new) == 2 and not own_keys(new), 60, "the new rack")
    c.resp_all([("SET", "k", "new"), ("DEL", "gone")])
    for node in old:
        write_seeds(node, None)
        node.proxy.signal(signal.SIGHUP)
    wait_reported(cluster, ["k", "gone"])
    assert each(cluster, "MGET", "k", "gone")[1:] == [[b"new", None], [b"old, and longer", b"old"]]


def test_a_key_that_two_nodes_keep_writing_reaches_an_emptied_store(world):
    cluster = started(world, [1, 1, 1], level=SAFE)
    world.add(cluster.nodes[0].raw()).resp("SET", "ids", 1_000_000)
    wait_equal(cluster)
    stop = threading.Event()

    def count(node):
        with node.raw() as c:
            while not stop.wait(0.02):
                c.resp("INCR", "ids")

    writers = [threading.Thread(target=count, args=(node,)) for node in cluster.nodes[:2]]
    for writer in writers:
        writer.start()
    try:
        empty(cluster.nodes[2])
        wait_for(lambda: int(cluster.stored(b"ids")[2] or 0) > 1_000_000, 60, "the counter")
    finally:
        stop.set()
        for writer in writers:
            writer.join()
    wait_whole(cluster)
    assert len(set(cluster.stored(b"ids"))) == 1


@pytest.mark.parametrize("protocol", ["redis", "memcached"])
def test_writes_of_two_nodes_wait_for_a_third_and_swap_places(world, protocol):
    cluster = started(world, [1, 1, 1], protocol, timeout_ms=20000)
    clock = started(world, [1]).nodes[0]
    one, two = (world.add(node.raw()) for node in cluster.nodes[:2])

    def put(c, key, value):
        return c.resp("SET", key, value) if protocol == "redis" else c.mc_set(key, value)

    for c in (one, two):
        put(c, b"linked", b"1")
    wait_linked(cluster)
    cluster.nodes[2].proxy.pause()
    for value, clients in (b"old", (one, two)), (b"new", (two, one)):
        for c, key in zip(clients, (b"k1", b"k2")):
            put(c, key, value)
            wait_for(lambda k=key, v=value: cluster.stored(k)[:2] == [v, v], 60, "two copies")
    pass_time(clock.store, 2200)
    cluster.nodes[2].proxy.resume()
    if protocol == "memcached":
        wait_for(lambda: {cluster.stored(key)[2] for key in (b"k1", b"k2")} - {None} == {b"new"},
                 60, "the order")
        return
    wait_for(lambda: all(cluster.stored(key)[2] for key in (b"k1", b"k2")), 60, "the writes")
    for node in cluster.nodes[:2]:
        wait_for(lambda n=node: awaits_nothing(n), 60, "the replies")
    wait_reported(cluster, [k for k in ("k1", "k2") if cluster.stored(k.encode())[2] == b"old"])
    assert cluster.stored(b"k1")[:2] + cluster.stored(b"k2")[:2] == [b"new"] * 4


def test_a_key_with_the_last_possible_deadline_is_filled(world):
    cluster = started(world, [1, 1])
    world.add(cluster.nodes[0].raw()).resp_all([("SET", "k", 1), ("PEXPIREAT", "k", 2**63 - 1)])
    wait_equal(cluster)
    empty(cluster.nodes[1])
    wait_healed(cluster, ("GET", "k"), b"1")


def test_a_rack_with_a_backup_starts_after_the_empty_ones_have_got_writes(world):
    cluster = Cluster(world, [1, 1, 1], stores=saving_stores(world, 3), start=False)
    late, *early = cluster.nodes
    late.store.call("HSET", "written", "old", 1)
    late.store.call("HSET", "other", "old", 1)
    assert late.store.call("SAVE") == OK
    late.store.kill()
    for node in early:
        node.start()
    for node in early:  # each must have seen both stores empty
        wait_for(lambda n=node: n.proxy.http("/readyz")[0] == 200, 60, "the first polls")
    for node in early:
        wait_polled(node)
    c = world.add(early[0].raw())
    wait_for(lambda: c.resp("HSET", "written", "new", 1).startswith(b":"), 60, "a write")
    wait_for(lambda: all(notes(node, late) == 1 for node in early), 60, "the notes")
    pass_time(early[0].store, 3000)  # uptimes are in whole seconds
    late.store.restart()
    late.start()
    wait_for(lambda: each(cluster, "HGET", "other", "old") == [b"1"] * 3, 60, "the filling")
    wait_reported(cluster, ["written"])
    assert decode(late.store.call("HGET", "written", "old")) == b"1"


@pytest.mark.slow
def test_healing_asks_a_slow_store_for_fewer_keys_at_a_time(world):
    cluster = started(world, [1, 1], cuttable="all")
    first, away = cluster.nodes
    away.proxy.kill()
    world.add(first.raw()).resp_all([("SET", f"key:{i}", i) for i in range(400)])
    wait_for(lambda: notes(first, away) == 400, 60, "the notes")
    carried = []
    first.relay.up.mutate = lambda data: carried.append(data) or data
    first.relay.up.delay = 0.3
    away.start()
    wait_for(lambda: count_keys(away) == 400, 120, "the keys")
    wait_whole(cluster)
    sizes = {request.count(b"key:") for request in b"".join(carried).split(b"\r\nEVAL")}
    assert 400 in sizes and any(0 < size < 300 for size in sizes)


def two_racks_with_a_list(world, timeout_ms=1000):
    cluster = started(world, [1, 1], cuttable="all", timeout_ms=timeout_ms,
                      argv=["--write-extra-ms", "4000"])
    c = world.add(cluster.nodes[0].raw())
    c.resp("RPUSH", "l", "a")
    wait_equal(cluster)
    return cluster, c


def end_with_waiting_notes(cluster, end):
    first, other = cluster.nodes
    first.store.pause()
    wait_for(lambda: "a replica has missed a write" in first.proxy.log(), 60, "the write to fail")
    other.relay.drop_all("reset")
    pass_time(other.store, 3000)
    first.proxy.signal(end)
    first.proxy.wait(90)
    first.store.resume()


@pytest.mark.parametrize("end", [signal.SIGTERM, signal.SIGKILL], ids=["stop", "crash"])
def test_a_node_ends_while_its_note_waits_for_a_silent_store(world, end):
    cluster, c = two_racks_with_a_list(world)
    first, other = cluster.nodes
    other.relay.up.stall()
    assert c.resp_all([("RPUSH", "l", "b"), ("SET", "lock", "mine", "NX")]) == [b":2\r\n", OK]
    end_with_waiting_notes(cluster, end)
    other.relay.up.flow()
    first.start()
    wait_healed(cluster, ("LRANGE", "l", 0, -1), [b"a", b"b"])
    wait_healed(cluster, ("GET", "lock"), b"mine")


@pytest.mark.parametrize("is_open", [True, False], ids=["open-write", "waiting-note"])
def test_a_crash_takes_no_lock_from_its_holder_in_another_rack(world, is_open):
    cluster, c = two_racks_with_a_list(world, 20000 if is_open else 1000)
    first, other = cluster.nodes
    wait_whole(cluster)
    other.relay.up.stall()
    assert other.store.call("MSET", "a", "theirs", "b", "theirs", "c", "theirs", "nx", "old") == OK
    assert c.resp_all([("SET", "a", "mine", "nx", "EX", 900), ("SETNX", "b", "mine"),
                       ("SET", "free", "mine", "NX"), ("SET", "nx", "nx", "EX", 900)]) == [
        OK, b":1\r\n", OK, OK]
    assert c.resp_all([("MULTI",), ("SET", "c", "mine", "NX"), ("EXEC",)])[-1] == b"*1\r\n" + OK
    if is_open:
        first.proxy.kill()
        other.relay.drop_all("reset")
    else:
        end_with_waiting_notes(cluster, signal.SIGKILL)
    other.relay.up.flow()
    first.start()
    wait_for(lambda: each(cluster, "GET", "free") == [b"mine"] * 2, 60, "the lock without a rival")
    wait_reported(cluster, ["a", "b", "c"])
    assert each(cluster, "MGET", "a", "b", "c") == [[b"mine"] * 3, [b"theirs"] * 3]
    assert each(cluster, "GET", "nx") == [b"nx"] * 2


@pytest.mark.parametrize("before", [[], [("SET", f"k{i}", 1) for i in range(70)],
                                    [("SET", "k0", 1)] * 70], ids=["alone", "keys", "commands"])
@pytest.mark.parametrize("take", [("SETNX", "lock", "mine"), ("SET", "lock", "mine", "NX")],
                         ids=["setnx", "set"])
def test_a_missed_transaction_takes_no_lock_from_its_holder(world, take, before):
    cluster = started(world, [1, 1])
    first, away = cluster.nodes
    wait_whole(cluster)
    away.proxy.kill()
    assert away.store.call("MSET", "lock", "theirs", "plain", "old") == OK
    commands = [*before, take, ("EXPIRE", "lock", 900), ("SETNX", "free", "mine"),
                ("EXPIRE", "free", 900), ("SET", "plain", "new")]
    c = world.add(first.raw())
    results = c.resp_all([("MULTI",), *commands, ("EXEC",)])[-1]
    assert results.startswith(b"*%d\r\n" % len(commands))
    refused = c.resp_all([("MULTI",), take, ("EXPIRE", "lock", 900), ("EXEC",)])[-1]
    assert decode(refused) in ([0, 1], [None, 1])
    wait_for(lambda: notes(first, away) >= 3, 60, "the notes")
    away.start()
    wait_reported(cluster, ["lock"])
    assert each(cluster, "MGET", "lock", "free", "plain") == [[b"mine", b"mine", b"new"],
                                                              [b"theirs", b"mine", b"new"]]
