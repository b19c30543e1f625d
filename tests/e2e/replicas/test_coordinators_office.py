"""A coordinator loses its office sooner than its host's session ends, and that does no harm."""

import re
import time

import pytest

from harness.env import patience, wait_for
from harness.faults import netns
from harness.pools.promotions import OLD_REDIS, Fleet
from harness.processes.agent import Plane
from harness.processes.zookeeper import Ensemble

slow = pytest.mark.slow
DEFAULTS = {"session_timeout_ms": None, "nanny": None}
SLOW_SCRIPT = """local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
local began = now()
while now() < began + ARGV[1] do end
return redis.call('INCR', KEYS[1])"""


def coordinator_of(plane):
    names = sorted(plane.names("lock/coordinator"), key=lambda name: name[-10:])
    return names and (plane.read(f"lock/coordinator/{names[0]}") or {}).get("id")


def coordinates(agent):
    return bool(re.search(r"^twinring_agent_coordinator\S* 1$", agent.http("/metrics"), re.M))


def wait_successor(plane, old):
    wait_for(lambda: coordinator_of(plane) not in ([], None, old.id), 30, "a successor")


def wait_nannies(fleet):
    wait_for(lambda: len(fleet.plane.names("lock/nanny")) == 3, 30, "three nannies")


def start(world, plane, **options):
    fleet = Fleet(world, plane, health=None, timeout_ms=20000, **options)
    wait_nannies(fleet.start(agents=3, **DEFAULTS).write())
    return fleet


def cache_beside(world, plane):
    """A pool whose servers could be ejected."""
    plane.set_spec({"servers": [f"{server.text}:1" for server in world.memcached(3)]}, "cache")
    plane.wait_status("ok", "cache", seconds=30)


def check_unharmed(fleet):
    fleet.check()
    assert [writer.errors for writer in fleet.writers.values()] == [set()] * len(fleet.writers)
    assert {fleet.record(name)["term"] for name in fleet.copies} == {1}
    assert not fleet.plane.decided("ejected") and not fleet.plane.ejected("cache")


@pytest.mark.parametrize("stated_ms, count", [(None, 2), (10000, 1)])
def test_the_office_has_its_own_session_unless_the_file_states_one(plane, stated_ms, count):
    agent = plane.agent(session_timeout_ms=stated_ms)
    [name] = wait_for(lambda: plane.names("lock/coordinator"), 20, "the election")
    paths = f"lock/coordinator/{name}", f"live/{agent.id}"
    assert len({plane.zk.exists(path).ephemeralOwner for path in paths}) == count
    agent.stop()
    assert not any(map(plane.zk.exists, paths))


@slow
def test_a_silent_coordinator_is_replaced_while_its_host_still_counts(world, plane):
    fleet = start(world, plane)
    old = fleet.agents[0]
    old.pause()
    wait_successor(plane, old)
    assert plane.zk.exists(f"live/{old.id}")
    old.resume()


@slow
@pytest.mark.parametrize("moves_keys", [False, True], ids=["at rest", "while keys move"])
@pytest.mark.parametrize("seconds", [3, 5, 8])
def test_a_coordinator_that_stalls_does_no_harm(world, plane, seconds, moves_keys):
    fleet = start(world, plane, moving={"keys_per_s": 20})
    cache_beside(world, plane)
    if moves_keys:
        grow(fleet)
    fleet.agents[0].pause()
    time.sleep(seconds)
    fleet.agents[0].resume()
    plane.wait_status("ok", seconds=120)
    wait_for(lambda: sum(map(coordinates, fleet.agents)) == 1, 20, "one coordinator")
    check_unharmed(fleet)


def grow(fleet):
    fleet.put(100, 700)
    fleet.copies["s1"] = [fleet.unstarted_redis().launch() for _ in range(2)]
    fleet.write_spec()
    wait_for(lambda: (fleet.plane.state().get("transition") or {}).get("phase") == "dual", 60,
             "keys to move")


@slow
@pytest.mark.parametrize("moves_keys", [False, True], ids=["at rest", "while keys move"])
def test_an_election_among_the_zookeepers_does_no_harm(world, moves_keys):
    ensemble = world.add(Ensemble(world.dir, "zk", 3)).launch()
    plane = Plane(world, ensemble)
    fleet = start(world, plane, moving={"keys_per_s": 20})
    cache_beside(world, plane)
    if moves_keys:
        grow(fleet)
    for _ in range(2):
        ensemble.wait_leader().kill()
        ensemble.wait_leader()
        ensemble.restart()
        wait_for(plane.answers, 30, "the tree")
        fleet.wait_writes()
    plane.wait_status("ok", seconds=120)
    check_unharmed(fleet)


@slow
def test_a_slow_command_during_an_election_has_its_effect(world, plane):
    """The nannies have voted against the primary when the successor first asks it."""
    fleet = start(world, plane, program=OLD_REDIS)
    old = fleet.agents[0]
    assert fleet.primary().call("CONFIG", "SET", "lua-time-limit", 60000) == b"+OK\r\n"
    old.pause()
    with fleet.proxy.raw(timeout=patience(60)) as c:
        assert c.resp("EVAL", SLOW_SCRIPT, 1, "runs", 12) == b":1\r\n"
        assert coordinator_of(plane) != old.id
        fleet.wait_whole()
        assert c.resp("INCR", "runs") == b":2\r\n"
    old.resume()
    assert fleet.record()["term"] == 1
    fleet.check()


@slow
def test_a_coordinator_that_wakes_does_not_undo_its_successors_promotion(own_network, world):
    plane = Plane(world, world.add(Ensemble(world.dir, "zk")).launch())
    fleet = start(world, plane)
    old, primary = fleet.agents[0], fleet.primary()
    old.pause()
    netns.drop_packets([primary.port])
    fleet.wait_promoted(primary)
    record, elections = fleet.record(), old.log().count(": elected")
    old.resume()
    wait_for(lambda: "no longer elected" in old.log(), 20, "the old coordinator to learn it")
    fleet.check()
    assert (fleet.record()["term"], fleet.record()["primary"]) == (2, record["primary"])
    assert old.log().count(": elected") == elections
