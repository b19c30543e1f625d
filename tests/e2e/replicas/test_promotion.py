"""The coordinator promotes a replica when a primary fails, and loses no acknowledged write."""

import time

import pytest

from harness.env import wait_for
from harness.promotions import OK, Fleet, info, label, users

slow = pytest.mark.slow


def restart(redis):
    """With what it has saved; so without data, unless the test has called SAVE."""
    redis.kill()
    redis.restart()


@pytest.mark.parametrize("copies", [2, pytest.param(3, marks=slow)])
def test_a_killed_primary_is_replaced_and_comes_back_as_a_replica(world, plane, copies):
    fleet = Fleet(world, plane, copies=copies).start().write()
    old, term = fleet.primary(), fleet.record()["term"]
    assert old is fleet.copies["s0"][0]
    assert len(users(old)) == copies - 1
    assert old.call("GET", "twinring:copies") == b"$1\r\n2\r\n"
    assert b"\r\n1\r\n" in old.call("CONFIG", "GET", "min-replicas-to-write")
    assert old.call("PSYNC", "?", -1).startswith(b"-NOPERM")
    old.kill()
    fleet.wait_promoted(old)
    fleet.wait_writes()
    new = fleet.primary()
    assert label(new)["term"] == term + 1
    assert label(new)["process"] == info(new, "server")["run_id"]
    old.restart()
    fleet.wait_whole()
    assert info(old)["master_port"] == str(new.port)
    fleet.check()
    events = [e["what"] for e in plane.log() if e.get("server") == "s0"]
    assert events.count("promoted") == 1 and "unprotected" in events and events[-1] == "protected"


@slow
@pytest.mark.parametrize("copies", [2, 3])
def test_a_stopped_primary_is_replaced(world, plane, copies):
    fleet = Fleet(world, plane, copies=copies).start().write()
    old = fleet.primary()
    old.pause()
    fleet.wait_promoted(old)
    fleet.wait_writes()
    old.resume()
    fleet.wait_whole()
    fleet.check()


@pytest.mark.parametrize("saved", [False, pytest.param(True, marks=slow)])
def test_a_primary_that_restarts_never_empties_its_replica(world, plane, saved):
    """Also while no coordinator runs: the replica's user is gone with the old process."""
    fleet = Fleet(world, plane).start().write()
    old, (replica,) = fleet.primary(), fleet.replicas()
    if saved:
        assert old.call("SAVE") == OK
        fleet.wait_writes()
    fleet.agents[0].kill()
    restart(old)
    wait_for(lambda: b"twinring-replica-" in old.call("ACL", "LOG"), 20, "the replica's attempt")
    assert info(replica)["master_link_status"] == "down"
    fleet.agents[0].launch()
    fleet.wait_promoted(old)
    fleet.wait_whole()
    fleet.check()
