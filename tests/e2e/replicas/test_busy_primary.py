"""A primary that runs a slow command is not replaced. One whose host is dead is replaced soon."""

import time

import pytest

from harness.env import patience, scaled
from harness.faults import netns
from harness.pools.promotions import OK, OLD_REDIS, Fleet, full_copies
from harness.processes.agent import Plane
from harness.processes.zookeeper import Ensemble

slow = pytest.mark.slow
SLOW_SCRIPT = """local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
local began = now()
while now() < began + ARGV[1] do end
return redis.call('INCR', KEYS[1])"""
OFTEN = {"interval_ms": 200, "timeout_ms": 200}  # `fall` is not stated


def seconds_until_promoted(fleet, old):
    began = time.monotonic()
    fleet.wait_promoted(old, seconds=40)
    return time.monotonic() - began


@pytest.mark.short_timeouts
@pytest.mark.parametrize("seconds, busy_after_ms, copies", [
    (1.5, 5000, 2), pytest.param(2, 300, 2, marks=slow), pytest.param(12, 60000, 3, marks=slow)])
def test_a_slow_script_has_its_effect(world, plane, seconds, busy_after_ms, copies):
    fleet = Fleet(world, plane, copies=copies, program=OLD_REDIS, health=OFTEN,
                  timeout_ms=30000).start()
    primary, term = fleet.primary(), fleet.record()["term"]
    assert primary.call("CONFIG", "SET", "lua-time-limit", busy_after_ms) == OK
    with fleet.proxy.raw(timeout=patience(60)) as c:
        assert c.resp("EVAL", SLOW_SCRIPT, 1, "runs", str(seconds)) == b":1\r\n"
        fleet.wait_whole()
        assert c.resp("INCR", "runs") == b":2\r\n"
    assert fleet.record()["term"] == term and full_copies(primary) == copies - 1


@slow
def test_the_replica_is_as_slow_afterwards(world, plane):
    """As with FLUSHDB of millions of keys. The nannies still vote against the primary."""
    fleet = Fleet(world, plane, health=None, timeout_ms=20000).start().write()
    primary, (replica,), term = fleet.primary(), fleet.replicas(), fleet.record()["term"]
    for copy in (primary, replica):
        copy.pause()
        time.sleep(7)
        copy.resume()
    fleet.wait_writes()
    fleet.wait_whole()
    assert fleet.record()["term"] == term and full_copies(primary) == 1
    fleet.check()


@slow
@pytest.mark.parametrize("health, least, most", [(None, 15, 19), ({"fall": 3}, 2, 6)])
def test_a_hung_primary_is_replaced(world, plane, health, least, most):
    fleet = Fleet(world, plane, health=health).start().write()
    old = fleet.primary()
    old.pause()
    assert least <= seconds_until_promoted(fleet, old) <= scaled(most)
    fleet.check()


@slow
def test_an_operator_need_not_wait_for_a_hung_primary(world, plane):
    fleet = Fleet(world, plane, health=None).start().write()
    old = fleet.primary()
    old.pause()
    time.sleep(2)
    fleet.wish()
    assert seconds_until_promoted(fleet, old) <= scaled(5)
    fleet.check()


@slow
@pytest.mark.parametrize("busy_s", [0, 4])
def test_a_dead_host_is_not_waited_for(own_network, world, busy_s):
    plane = Plane(world, world.add(Ensemble(world.dir, "zk")).launch())
    fleet = Fleet(world, plane, health=None).start(agents=3).write()
    assert plane.read("pools/p/health")["fall"] == 3, "else the nannies hold the promotion up"
    old = fleet.primary()
    if busy_s:
        old.pause()
        time.sleep(busy_s)
    netns.drop_packets([old.port])
    seconds = seconds_until_promoted(fleet, old)
    print(f"promoted after {seconds:.1f} s")
    assert seconds <= scaled(5)
    fleet.check()


@slow
@pytest.mark.alone
def test_a_killed_primary_is_replaced_within_a_second(world, plane):
    fleet = Fleet(world, plane, health=None).start(agents=3).write()
    pauses = []
    for _ in range(5):
        old, began = fleet.primary(), time.monotonic()
        old.kill()
        fleet.wait_promoted(old)
        fleet.wait_writes()
        pauses.append(fleet.writers["s0"].longest_pause(began))
        old.restart()
        fleet.wait_whole()
    print(f"pauses of writes: {[round(p, 2) for p in sorted(pauses)]}")
    assert max(pauses) <= scaled(1)
    fleet.check()
