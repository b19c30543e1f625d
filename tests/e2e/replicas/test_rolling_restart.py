"""What probes and scripts ask while copies restart in turn, and what operators read meanwhile."""

import json
import re

import pytest

from harness.env import patience, wait_for
from harness.pools.promotions import Fleet, fleet_of
from harness.processes.ctl import ctl
from harness.processes.pairs import Pair

slow = pytest.mark.slow
NO, AWAY = 1, 5


def ready(fleet, copy, *options, expect=0):
    return fleet.operate("replica", "ready", *options, "p", copy.text, expect=expect).stdout


def test_a_primary_is_always_ready_and_a_replica_when_it_is_in_step(world, plane):
    fleet = fleet_of(world, plane)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    assert "in sync" in ready(fleet, replica)
    assert "is protected" in fleet.operate("replica", "protected", "p").stdout
    fleet.agents[0].pause()  # so that its report stays as it is
    replica.kill()
    assert "does not answer" in ready(fleet, replica, expect=NO)
    replica.restart()
    assert json.loads(ready(fleet, replica, "--json", expect=NO))["ready"] is False
    fleet.operate("replica", "protected", "p", "s0", expect=NO)
    assert "is the primary" in ready(fleet, primary)
    fleet.agents[0].resume()
    ready(fleet, replica, "--wait")
    fleet.operate("replica", "protected", "--wait", "p", "s0")
    assert "no server" in fleet.operate("replica", "protected", "p", "s9", expect=NO).stdout
    fleet.operate("replica", "ready", "p", "127.0.0.1:1", expect=NO)


@slow
def test_a_primary_is_ready_without_a_coordinator_and_without_the_tree(world, plane):
    fleet = fleet_of(world, plane)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    fleet.agents[0].stop()
    ready(fleet, primary)
    fleet.operate("replica", "protected", "p", expect=NO)
    nobody = fleet.unstarted_redis().launch()
    nobody.kill()
    for copy, status in ((primary, 0), (replica, AWAY)):
        ctl("--source", f"zk:{nobody.text}", "--timeout", 1,
            "replica", "ready", "p", copy.text, expect=status)


@slow
def test_copies_are_ready_where_others_promote(world, plane):
    pair = Pair(world).wait_in_step()
    fleet = Fleet(world, plane, servers=0, promoted_by="other")
    fleet.copies["s0"] = [pair.primary, pair.replica]
    fleet.write_spec()
    plane.agent()
    for copy in (pair.primary, pair.replica):
        ready(fleet, copy, "--wait")
    fleet.operate("replica", "protected", "p")
    pair.replica.kill()
    ready(fleet, pair.primary)
    fleet.operate("replica", "protected", "p", expect=NO)


@slow
@pytest.mark.parametrize("copies", [2, 3])
def test_a_rolling_restart_that_waits_loses_nothing(world, plane, copies):
    """Each copy comes back empty, as in a pod without a volume."""
    fleet = fleet_of(world, plane, copies=copies).write()
    for copy in fleet.copies["s0"] * 3:
        copy.kill()
        (world.dir / f"{copy.name}.rdb").unlink(missing_ok=True)
        copy.restart()
        ready(fleet, copy, "--wait")
    fleet.check()


@slow
def test_the_log_names_the_successor(world, plane):
    fleet = fleet_of(world, plane, copies=3).write()
    for new in (fleet.copies["s0"] * 3)[1:]:
        seen = len(fleet.agents[0].log())
        assert fleet.promote(new)["outcome"] == "done"
        fleet.wait_whole()
        named = re.findall(r"(\S+) is being made the primary", fleet.agents[0].log()[seen:])
        assert set(named) <= {new.text}


def test_a_proxy_warns_of_a_rack_in_another_case(world, plane):
    proxy = Fleet(world, plane).start(proxy_options={"rack": "B"}).proxy
    wait_for(lambda: "'B' and the servers' rack 'b' differ only in case" in proxy.log(),
             patience(20), "the warning")
