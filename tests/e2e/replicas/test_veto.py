"""Real nannies, and their veto against a promotion.

With SLOW_TO_FALL a nanny needs minutes for its `fall` probes. So a vote in time has come at once.
"""

import statistics
import time

import pytest

from harness.env import scaled, wait_for
from harness.pools.promotions import OK, QUICK, Fleet, info

SLOW_TO_FALL = {**QUICK, "fall": 1000}


def start(world, plane, **options):
    """Three nannies. Only the first one can coordinate."""
    fleet = Fleet(world, plane, **options).start(nanny=True).write()
    fleet.agents += plane.agents(2, nanny=True, coordinator=False)
    wait_for(lambda: len(plane.names("lock/nanny")) == 3, 20, "three nannies")
    wait_pings(fleet.primary(), 6)
    return fleet


def wait_pings(server, count):
    def pings():
        return int(info(server, "commandstats").get("cmdstat_ping", "calls=0,")[6:].split(",")[0])
    goal = pings() + count
    wait_for(lambda: pings() >= goal, 20, f"{count} probes")


def wait_votes(plane, count):
    wait_for(lambda: len(plane.names("pools/p/votes/s0")) == count, 20, f"{count} votes")


def test_nannies_vote_at_once_when_the_primary_refuses_connections(world, plane):
    fleet = start(world, plane, health=SLOW_TO_FALL, promoted_by="operator")
    fleet.writers["s0"].stop()
    old = fleet.primary()
    assert old.call("CLIENT", "KILL", "TYPE", "normal").startswith(b":")
    wait_pings(old, 6)
    assert not any("is bad" in agent.log() for agent in fleet.agents), "it has only closed them"
    old.kill()
    wait_votes(plane, 3)
    vote = plane.read(f"pools/p/votes/s0/{fleet.agents[1].id}")
    assert (vote["why"], vote["address"]) == ("the primary refuses connections", old.text)


@pytest.mark.short_timeouts
def test_an_old_primary_that_answers_ping_gets_no_good_vote(world, plane):
    """So it is when a planned promotion has cut the old primary, and the new one dies."""
    fleet = start(world, plane, health=SLOW_TO_FALL)
    fleet.agents[0].stop()
    old = fleet.primary()
    assert old.call("REPLICAOF", "127.0.0.1", 0) == OK
    wait_votes(plane, 2)
    wait_pings(old, 4 * QUICK["rise"])
    assert not any("is healthy" in agent.log() for agent in fleet.agents[1:])


@pytest.mark.short_timeouts
def test_good_votes_for_the_old_primary_do_not_protect_its_dead_successor(world, plane):
    fleet = start(world, plane, copies=3)
    agent, old = fleet.agents[0], fleet.primary()
    agent.stop()
    agent.env["TWINRING_FAILPOINT"] = "primary recorded"
    agent.launch()
    old.pause()
    wait_for(lambda: not agent.alive(), 30, "the failpoint")
    dead = fleet.primary()
    assert dead is not old
    dead.kill()
    old.resume()
    wait_votes(plane, 0)
    plane.zk.delete("pools/p/copies")
    del agent.env["TWINRING_FAILPOINT"]
    agent.launch()
    fleet.wait_report(lambda r: r["needs_operator"] or r["primary"] not in (None, dead.text))


def test_nannies_that_abstain_outvote_the_nanny_of_a_dead_host(world, plane):
    """They abstain for some seconds after ZooKeeper has elected a new leader."""
    fleet = Fleet(world, plane).start().write()
    old = fleet.primary()
    plane.put("lock/nanny/dead", {"abstains": None})
    for name in ("second", "third"):
        plane.put(f"lock/nanny/{name}", {"abstains": "the tree's back end is unreachable"})
        plane.put(f"pools/p/votes/s0/{name}", {"why": "no answer", "address": old.text})
    old.kill()
    fleet.wait_promoted(old)
    fleet.check()


def test_no_veto_keeps_a_primary_whose_disk_is_broken(world, plane):
    fleet = start(world, plane, health=SLOW_TO_FALL)
    fleet.writers["s0"].stop()
    old = fleet.primary()
    for copy in (*fleet.replicas(), old):
        assert copy.call("CONFIG", "SET", "save", "3600 1") == OK
    (world.dir / f"{old.name}.rdb").unlink(missing_ok=True)
    (world.dir / f"{old.name}.rdb").mkdir()
    old.call("BGSAVE")
    wait_for(lambda: old.call("PING").startswith(b"-MISCONF"), 20, "the failed snapshot")
    fleet.wait_promoted(old)
    old.kill()  # it cannot save, so it would refuse to stop


@pytest.mark.slow
@pytest.mark.alone
def test_three_nannies_do_not_lengthen_the_pause_after_a_kill(world, plane):
    """At default settings. Every second kill comes right after a planned promotion."""
    fleet = start(world, plane, copies=3, health={})
    writer, pauses = fleet.writers["s0"], []
    for turn in range(6):
        if turn % 2:
            assert fleet.promote()["outcome"] == "done"
            wait_for(lambda: not fleet.record()["alone"], 20, "a follower")
        old, since = fleet.primary(), time.monotonic()
        old.kill()
        fleet.wait_promoted(old)
        writer.wait_writes()
        pauses.append(writer.longest_pause(since))
        old.restart()
        fleet.wait_whole()
    print("pauses in seconds:", *(f"{pause:.2f}" for pause in pauses))
    fleet.check()
    assert max(statistics.median(pauses[0::2]), statistics.median(pauses[1::2])) <= scaled(1)
