"""After restarts the copy with the most goes on, and its files may be at a new address."""

import shutil

import pytest

from harness.env import patience, wait_for
from harness.pools.promotions import OK, fleet_of, keys, label

slow = pytest.mark.slow
pytestmark = pytest.mark.short_timeouts


def snapshot(redis):
    return redis.workdir / f"{redis.name}.rdb"


def wait_alone(fleet):
    wait_for(lambda: fleet.record()["alone"], patience(20), "the primary to go on alone")


@pytest.mark.parametrize("saves, leader", [
    ((10, 100), 1), pytest.param((100, 100), 0, marks=slow),
    pytest.param((10, 50, 100), 2, marks=slow), pytest.param((0, 100), 1, marks=slow)])
def test_the_copy_that_saved_the_most_leads(world, plane, saves, leader):
    fleet = fleet_of(world, plane, copies=len(saves))
    copies = fleet.copies["s0"]
    for count in sorted(set(saves) - {0}):
        fleet.put(0, count)
        for copy in (c for c, saved in zip(copies, saves) if saved == count):
            wait_for(lambda c=copy, count=count: keys(c) == count, patience(20), "the keys")
            assert copy.call("SAVE") == OK
    fleet.cut_power(*copies)
    fleet.wait_whole()
    assert fleet.primary() is copies[leader] and {keys(copy) for copy in copies} == {100}
    # A ring change pauses when this term rises.
    assert label(copies[leader])["intact_since"] == fleet.record()["term"]
    assert fleet.record()["gaps"]


@slow
def test_the_tree_comes_back_from_a_backup_too(world, plane):
    fleet = fleet_of(world, plane)
    primary, (replica,), saved = fleet.primary(), fleet.replicas(), plane.raw("pools/p/primaries")
    replica.kill()
    replica.restart()
    fleet.wait_whole()
    for copy, count in ((primary, 10), (replica, 100)):
        fleet.put(0, count)
        assert copy.call("SAVE") == OK
    fleet.agents[0].stop()
    plane.put("pools/p/primaries", saved)
    fleet.cut_power(primary, replica)
    fleet.wait_whole()
    assert "no replica is promoted until all instances" in fleet.agents[0].log()
    assert fleet.primary() is replica and keys(primary) == 100


@slow
def test_nobody_leads_until_the_last_copy_is_back(world, plane):
    fleet = fleet_of(world, plane, copies=3)
    primary, (early, late) = fleet.primary(), fleet.replicas()
    for copy, count in ((primary, 10), (early, 50), (late, 100)):
        fleet.put(0, count)
        wait_for(lambda c=copy, count=count: keys(c) == count, patience(20), "the keys")
        assert copy.call("SAVE") == OK
    fleet.agents[0].kill()
    late.kill()
    fleet.cut_power(primary, early)
    fleet.wait_report(lambda r: r["needs_operator"] and f"replica {late.text} does not" in r["why"])
    late.restart()
    fleet.wait_whole()
    assert fleet.primary() is late and keys(primary) == 100


@slow
def test_a_primary_that_was_alone_and_is_back_empty_waits_for_its_files(world, plane):
    fleet = fleet_of(world, plane)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    fleet.put(0, 10)
    assert replica.call("SAVE") == OK
    replica.kill()
    wait_alone(fleet)
    fleet.put(10, 100)
    assert primary.call("SAVE") == OK
    shutil.move(snapshot(primary), world.dir / "hidden")
    fleet.cut_power(primary, replica)
    fleet.wait_report(lambda r: r["needs_operator"] and "all instances answer" in r["why"])
    shutil.move(world.dir / "hidden", snapshot(primary))
    primary.kill()
    primary.restart()
    fleet.wait_whole()
    assert fleet.primary() is primary and keys(replica) == 100


@pytest.mark.parametrize("old_is_back", [False, pytest.param(True, marks=slow)])
def test_the_primarys_files_at_a_new_address(world, plane, old_is_back):
    fleet = fleet_of(world, plane)
    old, (replica,), new = fleet.primary(), fleet.replicas(), fleet.unstarted_redis()
    replica.kill()
    wait_alone(fleet)
    fleet.put(0, 10)
    fleet.agents[0].pause()  # its last view of the primary lacks the next writes
    fleet.put(10, 100)
    assert old.call("SAVE") == OK
    old.kill()
    fleet.agents[0].resume()
    shutil.move(snapshot(old), snapshot(new))
    new.launch()
    if old_is_back:
        old.restart()
    fleet.wait_report(lambda r: r["needs_operator"])
    said = fleet.operate("replica", "add", "--wait", "p", "s0", new.text).stderr
    assert f"{new.text} is the most up to date" in said and "promote p s0 --lose-writes" in said
    fleet.operate("promote", "--lose-writes", "--wait", "p", "s0")
    assert fleet.record()["primary"] == new.text and keys(new) == 100
    fleet.put(100, 110)


@slow
def test_files_that_turn_up_late_can_still_lead(world, plane):
    """The server has gone on empty. The operator does what the refusal says."""
    fleet = fleet_of(world, plane)
    copies, new = fleet.copies["s0"], fleet.unstarted_redis()
    fleet.put(0, 100)
    assert copies[0].call("SAVE") == OK
    shutil.move(snapshot(copies[0]), snapshot(new))
    snapshot(copies[1]).unlink(missing_ok=True)
    fleet.cut_power(*copies)
    fleet.wait_whole()
    said = fleet.operate("replica", "add", "--wait", "p", "s0", new.launch().text, expect=1).stderr
    assert "stop the other instances and promote it" in said and "empty" not in said
    for copy in reversed(copies):
        copy.kill()
    fleet.wait_problem(copies[0], "")
    wait_for(lambda: len(fleet.report()["copies"]) == 3, patience(30), "the copy to be listed")
    fleet.operate("promote", "--lose-writes", "--wait", "p", "s0", new.text)
    fleet.put(100, 110)
    assert keys(new) == 110


def test_the_operator_goes_on_with_a_backup_that_has_no_label(world, plane):
    fleet = fleet_of(world, plane)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    backup = fleet.unstarted_redis().launch()
    backup.call("MSET", *(word for i in range(100) for word in (f"k{i}", i)))
    assert backup.call("SAVE") == OK
    shutil.copy(snapshot(backup), snapshot(primary))
    snapshot(replica).unlink(missing_ok=True)
    fleet.cut_power(primary, replica)
    fleet.wait_report(lambda r: r["needs_operator"])
    fleet.operate("promote", "--lose-writes", "--wait", "p", "s0")
    fleet.wait_whole()
    assert fleet.primary() is primary and keys(replica) == 100
