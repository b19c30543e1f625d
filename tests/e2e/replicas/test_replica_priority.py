"""`replica-priority` chooses among the replicas that have every acknowledged write."""

import pytest

from harness.env import patience, wait_for
from harness.pools.promotions import OK, Fleet, info, keys

slow = pytest.mark.slow


def start(world, plane, *priorities, **options):
    """The primary is in rack a, and its two replicas in b and c."""
    fleet = Fleet(world, plane, copies=3, **options)
    for replica, priority in zip(fleet.copies["s0"][1:], priorities):
        assert replica.call("CONFIG", "SET", "replica-priority", priority) == OK
        replica.argv += ["--replica-priority", priority]
    fleet.start().put(0, 100)
    return fleet, *fleet.copies["s0"]


def kill_when_replicas_are_equal(fleet, primary):
    """Leaves the coordinator stopped."""
    fleet.agents[0].kill()
    assert primary.call("CLIENT", "PAUSE", 600_000, "WRITE") == OK  # also stops its pings
    wait_for(lambda: len({info(copy)["master_repl_offset"] for copy in fleet.copies["s0"]}) == 1,
             patience(20), "equal offsets")
    primary.kill()


@pytest.mark.parametrize("priorities, racks, winner", [
    ((0, 100), None, 1),
    ((100, 10), None, 1),
    pytest.param((0, 100), ["b"], 1, marks=slow),
    pytest.param((10, 100), ["a", "c", "b"], 1, marks=slow),
    pytest.param((0, 0), ["a", "c"], 1, marks=slow),
    pytest.param((100, 0), None, 0, marks=slow),
])
def test_a_failover_follows_the_priorities(world, plane, priorities, racks, winner):
    fleet, old, *replicas = start(world, plane, *priorities, primary_racks=racks)
    kill_when_replicas_are_equal(fleet, old)
    fleet.agents[0].launch()
    fleet.wait_promoted(old)
    assert fleet.primary() is replicas[winner] and keys(replicas[winner]) == 100


def test_priority_0_is_promoted_if_no_other_replica_has_every_write(world, plane):
    fleet, old, last, behind = start(world, plane, 0, 1)
    fleet.agents[0].kill()
    assert behind.call("REPLICAOF", "127.0.0.1", 0) == OK
    fleet.put(100, 200)
    old.kill()
    fleet.agents[0].launch()
    fleet.wait_promoted(old)
    assert fleet.primary() is last and keys(last) == 200


def test_a_planned_promotion_takes_priority_0_only_by_name(world, plane):
    fleet, _, last, _ = start(world, plane, 0, 100)
    for _ in range(3):
        assert fleet.promote()["outcome"] == "done"
        assert fleet.primary() is not last
    assert fleet.promote(last)["outcome"] == "done"
    assert fleet.primary() is last and keys(last) == 100


@slow
def test_the_primary_returns_to_its_rack_only_if_the_priority_there_is_not_0(world, plane):
    fleet, first, last, _ = start(world, plane, 0, 100, primary_racks=["b"])

    def polls():
        return int(info(last, "commandstats")["cmdstat_acl|users"].split(",")[0].split("=")[1])
    before = polls()
    wait_for(lambda: polls() > before + 20, patience(30), "more polls than a return takes")
    assert fleet.primary() is first
    assert last.call("CONFIG", "SET", "replica-priority", 200) == OK
    fleet.wait_promoted(first)
    assert fleet.primary() is last


@slow
@pytest.mark.parametrize("has_more", [False, True], ids=["equal data", "priority 0 has more"])
@pytest.mark.parametrize("is_forced", [False, True], ids=["power cut", "lose-writes"])
def test_restarted_replicas_rank_by_their_data_first(world, plane, is_forced, has_more):
    """They restart as masters, whose INFO has no priority."""
    fleet, old, last, other = start(world, plane, 0, 100)
    assert old.call("SAVE") == OK
    fleet.put(100, 200)
    fleet.agents[0].kill()
    if has_more:
        wait_for(lambda: keys(other) == 200, patience(20), "the keys")
        assert other.call("REPLICAOF", "127.0.0.1", 0) == OK
        fleet.put(200, 300)
    else:
        kill_when_replicas_are_equal(fleet, old)
    old.kill()
    for replica in (last, other):
        assert replica.call("SAVE") == OK
    fleet.cut_power(last, other, *[old] * (not is_forced))
    if is_forced:
        fleet.wait_report(lambda report: report["needs_operator"])
        assert fleet.promote(lose_writes=True)["outcome"] == "done"
    fleet.wait_promoted(old)
    assert fleet.primary() is (last if has_more else other)
    assert keys(fleet.primary()) == (300 if has_more else 200)
