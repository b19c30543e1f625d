"""The coordinator refuses a spec that would cut off a replica, such as one for backups."""

import pytest

from harness.env import wait_for
from harness.pools.promotions import OK, Fleet, info

slow = pytest.mark.slow


def attach(fleet, source):
    """A new replica of `source`, which the spec does not list."""
    replica = fleet.unstarted_redis().launch()
    follow(replica, source)
    return replica


def follow(replica, source):
    assert replica.call("REPLICAOF", *source.addr) == OK
    wait_for(lambda: info(replica)["master_link_status"] == "up", 30, "replication")


def check_refused(fleet, backup, primary, **options):
    fleet.write_spec(**options)
    why = fleet.plane.wait_status("rejected", seconds=30)["rejected"]["why"]
    assert f"does not list the replica {backup.text}" in why
    check_gets_writes(backup, primary)


def check_gets_writes(backup, primary):
    count = primary.call("INCR", "written")[1:-2]
    wait_for(lambda: backup.call("GET", "written").split()[-1] == count, 30, "the backup's copy")


@pytest.mark.parametrize("source", ["primary", pytest.param("replica", marks=slow)])
def test_a_new_pool_waits_until_its_spec_lists_the_replica(world, plane, source):
    fleet = Fleet(world, plane)
    primary, listed = fleet.copies["s0"]
    follow(listed, primary)
    backup = attach(fleet, primary if source == "primary" else listed)
    agent = plane.agent()
    check_refused(fleet, backup, primary)
    agent.stop()
    agent.launch()
    check_refused(fleet, backup, primary, timeout_ms=9000)
    assert plane.state() is None

    fleet.copies["s0"].append(backup)
    fleet.write_spec()
    fleet.wait_whole()
    assert fleet.promote(to=listed)["outcome"] == "done"
    fleet.wait_whole()
    check_gets_writes(backup, listed)


@slow
def test_the_first_listed_replica_of_a_server_is_refused_until_the_other_one_stops(world, plane):
    fleet = Fleet(world, plane, copies=1).start().write()
    [primary] = fleet.copies["s0"]
    backup = attach(fleet, primary)
    fleet.copies["s0"].append(fleet.unstarted_redis().launch())
    check_refused(fleet, backup, primary)
    assert backup.call("REPLICAOF", "NO", "ONE") == OK
    fleet.wait_whole()
    fleet.check()


@slow
def test_no_ring_change_begins_with_a_server_whose_replica_is_omitted(world, plane):
    fleet = Fleet(world, plane).start().write()
    primary, listed = fleet.copies["s1"] = [fleet.unstarted_redis().launch() for _ in range(2)]
    follow(listed, primary)
    backup = attach(fleet, primary)
    check_refused(fleet, backup, primary)
    assert not plane.decided("transition begun")
    assert primary.call("DEL", "written") == b":1\r\n"
    fleet.copies["s1"].append(backup)
    fleet.write_spec()
    plane.wait_status("ok", seconds=90)
    fleet.wait_whole("s1")
    check_gets_writes(backup, primary)
    fleet.check()


@slow
def test_the_coordinator_does_not_take_over_a_primary_with_an_unlisted_replica(world, plane):
    fleet = Fleet(world, plane)
    primary, listed = fleet.copies["s0"]
    follow(listed, primary)
    backup = attach(fleet, primary)
    fleet.write_spec(promoted_by="other")
    plane.agent()
    plane.wait_status("ok", seconds=30)
    check_refused(fleet, backup, primary, promoted_by="agent")


@slow
def test_a_listed_replica_can_still_be_removed(world, plane):
    fleet = Fleet(world, plane, copies=3).start().write()
    removed = fleet.copies["s0"].pop()
    fleet.operate("replica", "remove", "p", "s0", removed.text)
    fleet.wait_whole()
    plane.wait_status("ok", seconds=30)
    fleet.check()
