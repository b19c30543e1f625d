"""While the primary goes on alone, a replica keeps its connection unless that would do harm."""

import os
import threading

import pytest

from harness.clients.wire import decode
from harness.env import patience, wait_for
from harness.pools.promotions import (OK, OLD_REDIS, AnyRedis, Fleet, fleet_of, full_copies, info,
                                      keys, users)
from harness.processes.servers import Redis
from failure_table.copies import Network

slow = pytest.mark.slow


def wait_copies(primary, count):
    wait_for(lambda: decode(primary.call("GET", "twinring:copies")) == b"%d" % count, patience(20),
             f"writes to need {count} copies")


def silence(fleet, replica):
    replica.pause()
    wait_for(lambda: replica.text in fleet.record().get("disconnected", []), patience(20),
             "the coordinator to give the replica up")


@pytest.mark.short_timeouts
def test_a_silent_replica_needs_no_full_copy(world, plane):
    fleet = fleet_of(world, plane).write()
    primary, (replica,) = fleet.primary(), fleet.replicas()
    silence(fleet, replica)
    with fleet.proxy.raw() as c:  # five times the backlog
        assert c.resp_all([("SET", "large", "x" * 100_000)] * 50) == [OK] * 50
    replica.resume()
    fleet.wait_whole()
    assert full_copies(primary) == 1
    primary.kill()
    fleet.wait_promoted(primary)
    fleet.check()


@slow
@pytest.mark.short_timeouts
def test_a_silent_replica_does_not_hold_up_a_restart_of_the_primary(world, plane):
    fleet = fleet_of(world, plane)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    silence(fleet, replica)
    fleet.put(0, 100)
    assert primary.call("SAVE") == OK
    fleet.cut_power(primary)
    fleet.put(100, 110)
    assert keys(primary) == 110


@pytest.mark.parametrize("setting, words", [
    (["maxmemory", 100000], "maxmemory of"),
    pytest.param(["maxmemory-policy", "allkeys-lru"], "maxmemory-policy", marks=slow)])
def test_a_replica_with_worse_settings_gets_the_writes(world, plane, setting, words):
    fleet = fleet_of(world, plane)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    assert replica.call("CONFIG", "SET", *setting) == OK
    assert not fleet.wait_problem(replica, words)["protected"]
    wait_copies(primary, 1)
    fleet.put(0, 100)
    wait_for(lambda: keys(replica) == 100, patience(20), "the writes")
    assert full_copies(primary) == 1 and fleet.record()["alone"]


@slow
def test_such_a_replica_also_follows_after_its_restart(world, plane):
    fleet = fleet_of(world, plane)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    replica.kill()
    assert primary.call("CONFIG", "SET", "save", "3600 1") == OK
    fleet.put(0, 100)
    replica.restart()
    wait_for(lambda: keys(replica) == 100, patience(20), "the writes")
    assert not fleet.wait_problem(replica, "writes nothing to disk")["protected"]


@slow
@pytest.mark.skipif(not os.environ.get("REDIS_NEW"), reason="REDIS_NEW names no server")
def test_an_old_primary_follows_its_upgraded_successor(world, plane):
    fleet = Fleet(world, plane, program=OLD_REDIS)
    old = fleet.copies["s0"][0]
    fleet.copies["s0"][1] = world.add(AnyRedis(world.dir, "new", os.environ["REDIS_NEW"])).launch()
    fleet.start()
    assert fleet.promote()["outcome"] == "done"
    assert not fleet.wait_problem(old, "upgrade it")["protected"]
    fleet.put(0, 100)
    wait_for(lambda: keys(old) == 100, patience(20), "the writes")


@slow
@pytest.mark.parametrize("fault", ["silent", "unfit"])
def test_it_is_disconnected_before_writes_wait_again(world, plane, fault):
    fleet = fleet_of(world, plane, copies=3).write()
    primary, (useless, other) = fleet.primary(), fleet.replicas()
    other.kill()
    wait_for(lambda: len(users(primary)) == 1, patience(20), "the other replica to leave")
    if fault == "silent":
        silence(fleet, useless)
    else:
        assert useless.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") == OK
    wait_copies(primary, 1)
    other.restart()

    def waits_again():
        with primary.client() as c:
            copies, listed = decode(c.resp_all([
                ("MULTI",), ("GET", "twinring:copies"), ("INFO", "replication"), ("EXEC",)])[-1])
        return copies == b"2" and [listed]
    listed, = wait_for(waits_again, patience(20), "two copies", every=0.001)
    assert b"port=%d," % useless.port not in listed
    fleet.wait_report(lambda r: r["protected"])
    fleet.check()


@slow
def test_the_mover_does_not_count_it(world, plane):
    fleet = fleet_of(world, plane)
    fleet.put(0, 1000)
    fleet.copies["s1"] = [fleet.unstarted_redis().launch() for _ in range(2)]
    (source, _), (target, replica) = fleet.copies.values()
    fleet.write_spec(moving={"keys_per_s": 50})
    wait_for(lambda: keys(target) > 0, patience(40), "keys to move")
    assert replica.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") == OK
    wait_copies(target, 1)
    fleet.write_spec()
    wait_for(lambda: "no replica" in fleet.operate("transition", "status", "p").stdout,
             patience(20), "the change to wait")
    left = keys(source)
    threading.Event().wait(2)
    assert keys(source) == left > 700 and info(replica)["master_link_status"] == "up"


def test_copies_that_start_as_replicas_of_nobody_restart_without_a_full_copy(world, plane):
    class StartsCut(AnyRedis):
        def arguments(self):
            return [*super().arguments(), "--replicaof", "127.0.0.1", 0]
    fleet = fleet_of(world, plane, StartsCut)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    assert primary is fleet.copies["s0"][0]
    fleet.put(0, 100)
    assert replica.call("SAVE") == OK
    replica.kill()
    fleet.put(100, 200)
    replica.restart()
    fleet.wait_whole()
    assert keys(replica) == 200 and full_copies(primary) == 1
    for copy in primary, replica:
        assert copy.call("SAVE") == OK
    fleet.cut_power(primary, replica)
    fleet.put(200, 300)
    assert keys(fleet.primary()) == 300


# --- a replica that has followed the primary before the coordinator came --------------------------

@slow
def test_a_large_replica_that_follows_needs_no_full_copy(world, plane):
    class Filled(Fleet):
        def unstarted_redis(self):
            name = world.name("redis")
            options = ["--enable-debug-command", "yes", "--repl-diskless-sync-delay", 0]
            return world.add(Redis(world.dir, name, [*options, "--dbfilename", name]))
    fleet, ending = Filled(world, plane, health=None), threading.Event()
    primary, replica = fleet.copies["s0"]
    with primary.client(timeout=patience(60)) as c:
        assert c.resp("DEBUG", "POPULATE", 1_000_000) == OK
    assert replica.call("REPLICAOF", *primary.addr) == OK
    wait_for(lambda: info(replica)["master_link_status"] == "up", patience(60), "its copy")

    def write_a_megabyte_a_second():
        while not ending.wait(0.01):
            primary.call("SET", "busy", "x" * 10_000)
    writer = threading.Thread(target=write_a_megabyte_a_second)
    writer.start()
    try:
        fleet.start()
    finally:
        ending.set()
        writer.join()
    assert full_copies(primary) == 1


@slow
def test_a_replica_in_the_middle_of_its_handshake_joins(world, plane):
    """Redis 7.0 would wait its `repl-timeout` for the reply to an AUTH that it has never sent."""
    fleet = Fleet(world, plane)
    primary, replica = fleet.copies["s0"]
    network = fleet.copies["s0"][0] = world.add(Network(primary.addr))
    network.call = primary.call
    network.delay_replicas(6)
    assert replica.call("CONFIG", "SET", "repl-timeout", 3600) == OK
    assert replica.call("REPLICAOF", *network.addr) == OK
    wait_for(lambda: network.to_replicas, patience(20), "the handshake")
    network.replica_delay = 0
    fleet.start()
