"""The coordinator promotes a replica when a primary fails, and loses no acknowledged write."""

import time

import pytest

from harness.env import LONG, patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet, info, keys, label, users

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


@pytest.mark.parametrize("copies", [2, pytest.param(3, marks=slow)])
def test_a_stopped_primary_is_replaced(world, plane, copies):
    fleet = Fleet(world, plane, copies=copies).start().write()
    old = fleet.primary()
    old.pause()
    fleet.wait_promoted(old)
    fleet.wait_writes()
    old.resume()
    fleet.wait_whole()
    fleet.check()


@pytest.mark.short_timeouts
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


@pytest.mark.short_timeouts
def test_the_furthest_follower_wins(world, plane):
    fleet = Fleet(world, plane, copies=3, primary_racks=["b"], promoted_by="operator")
    fleet.start().write()
    old, (behind, ahead) = fleet.primary(), fleet.replicas()
    fleet.agents[0].kill()
    assert behind.call("REPLICAOF", "127.0.0.1", 0) == OK
    fleet.wait_writes()
    old.kill()
    fleet.agents[0].launch()
    assert "may be missing acknowledged writes" in fleet.promote(behind)["why"]
    assert fleet.promote()["to"] == ahead.text
    fleet.check()


@slow
@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_a_follower_that_fails_leaves_and_the_other_one_protects(world, plane, fault):
    fleet = Fleet(world, plane, copies=3).start().write()
    old, (dead, other) = fleet.primary(), fleet.replicas()
    getattr(dead, fault)()
    wait_for(lambda: list(fleet.record()["followers"]) == [other.text], 20, "it to leave")
    assert len(users(old)) == 1 and not fleet.record()["alone"]
    assert "unknown replica" not in fleet.agents[0].log()
    old.kill()
    assert fleet.wait_promoted(old)["primary"] == other.text
    fleet.check()


@slow
def test_without_its_only_replica_a_primary_goes_on_alone_and_is_not_replaced(world, plane):
    fleet = Fleet(world, plane).start().write()
    old, (replica,) = fleet.primary(), fleet.replicas()
    replica.pause()
    fleet.wait_report(lambda r: not r["protected"] and replica.text in r["why"])
    fleet.wait_writes()
    assert fleet.record()["alone"] and old.call("GET", "twinring:copies") == b"$1\r\n1\r\n"
    wait_for(lambda: fleet.record().get("disconnected"), 20, "the replica to be given up")
    old.kill()
    replica.resume()
    report = fleet.wait_report(lambda r: r["needs_operator"])
    assert report["primary"] is None
    assert report["why"].endswith("twinringctl promote p s0 --lose-writes")
    assert fleet.promote()["outcome"] == "refused"
    old.restart()  # empty
    fleet.wait_report(lambda r: r["needs_operator"] and "has restarted" in r["why"])
    assert fleet.promote(lose_writes=True)["to"] == replica.text
    assert label(replica)["intact_since"] == label(replica)["term"]
    fleet.wait_whole()
    fleet.wait_writes()


@slow
def test_with_two_copies_required_a_primary_never_goes_on_alone(world, plane):
    fleet = Fleet(world, plane, write_copies_min=2).start().write()
    (replica,), writer = fleet.replicas(), fleet.writers["s0"]
    replica.kill()
    wait_for(lambda: fleet.record().get("disconnected"), 20, "the replica to be disconnected")
    assert not fleet.record()["alone"]
    count, refused = len(writer.acknowledged), len(writer.not_run)
    wait_for(lambda: len(writer.not_run) > refused + 3, 40, "writes to be refused")
    assert len(writer.acknowledged) == count
    replica.restart()
    fleet.wait_whole()
    fleet.check()


@pytest.mark.short_timeouts
def test_nobody_is_promoted_while_a_follower_is_silent(world, plane):
    fleet = Fleet(world, plane, copies=3).start().write()
    old, (silent, _) = fleet.primary(), fleet.replicas()
    fleet.agents[0].kill()
    silent.pause()
    old.kill()
    fleet.agents[0].launch()
    fleet.wait_report(lambda r: r["needs_operator"] and f"{silent.text} does not" in r["why"])
    silent.resume()
    fleet.wait_promoted(old)
    fleet.check()


@slow
def test_after_a_restart_of_all_copies_the_primary_goes_on_with_its_data(world, plane):
    fleet = Fleet(world, plane).start().write()
    old, (replica,) = fleet.primary(), fleet.replicas()
    fleet.writers["s0"].stop()
    size = old.call("DBSIZE")
    assert old.call("SAVE") == OK
    fleet.agents[0].kill()
    restart(old)
    restart(replica)
    fleet.agents[0].launch()
    fleet.wait_whole()
    assert fleet.primary() is old and replica.call("DBSIZE") == size
    assert label(old)["intact_since"] == label(old)["term"] > 1


def test_with_promoted_by_operator_only_a_wish_promotes(world, plane):
    fleet = Fleet(world, plane, promoted_by="operator").start().write()
    old = fleet.primary()
    old.kill()
    report = fleet.wait_report(lambda r: r["needs_operator"])
    assert report["why"].endswith("twinringctl promote p s0") and report["term"] == 1
    assert fleet.promote()["outcome"] == "done"
    assert "intact_since" not in label(fleet.primary())
    fleet.check()


def test_the_primary_returns_to_a_preferred_rack(world, plane):
    fleet = Fleet(world, plane, primary_racks=["a"]).start().write()
    old = fleet.primary()
    restart(old)
    wait_for(lambda: len(plane.decided("promoted")) == 2, 30, "two promotions")
    fleet.wait_whole()
    assert fleet.primary() is old
    fleet.check()


@slow
def test_an_unknown_replica_is_disconnected(world, plane):
    fleet = Fleet(world, plane).start().write()
    primary, stranger = fleet.primary(), fleet.unstarted_redis().launch()
    assert primary.call("ACL", "SETUSER", "default", "+psync", "+sync") == OK
    assert stranger.call("REPLICAOF", *primary.addr) == OK
    wait_for(lambda: b"psync" in primary.call("ACL", "LOG"), 20, "its PSYNC to be refused")
    assert info(primary)["connected_slaves"] == "1"
    fleet.wait_whole()
    fleet.check()


def test_most_nannies_can_prevent_a_promotion(world, plane):
    fleet = Fleet(world, plane).start().write()
    for nanny in ("x", "y"):
        plane.put(f"lock/nanny/{nanny}", {"abstains": None})
    old = fleet.primary()
    old.kill()
    fleet.wait_report(lambda r: "most nannies" in (r["why"] or ""))
    assert fleet.record()["term"] == 1
    plane.put("pools/p/votes/s0/x", {"why": "refused", "address": old.text})
    fleet.wait_promoted(old)
    fleet.check()


# --- coordinators ---------------------------------------------------------------------------------

@pytest.mark.short_timeouts
@pytest.mark.parametrize("planned, failpoint", [
    (False, "copy cut"),
    *[pytest.param(False, f, marks=slow)
      for f in ("term raised", "primary recorded", "primary made")],
    *[pytest.param(True, f, marks=slow)
      for f in ("primary paused", "copy cut", "primary recorded")]])
def test_a_successor_finishes_a_promotion(world, plane, planned, failpoint):
    fleet = Fleet(world, plane, copies=3).start().write()
    agent, old = fleet.agents[0], fleet.primary()
    agent.stop()
    agent.env = {**(agent.env or {}), "TWINRING_FAILPOINT": failpoint}
    agent.launch()
    if planned:
        fleet.wish()
    else:
        old.kill()
    wait_for(lambda: not agent.alive(), 30, "the failpoint")
    del agent.env["TWINRING_FAILPOINT"]
    agent.launch()
    fleet.wait_promoted(old)
    if planned:
        assert fleet.outcome()["outcome"] == "done"
    fleet.check()


@slow
def test_a_successor_closes_the_connections_of_a_stopped_coordinator(world, plane):
    fleet = Fleet(world, plane).start(agents=2).write()
    old, (replica,) = fleet.primary(), fleet.replicas()
    token = plane.read("pools/p/primaries")["coordinator"].encode()
    assert token in replica.call("CLIENT", "LIST")
    fleet.agents[0].pause()
    old.pause()
    fleet.wait_promoted(old)
    assert token not in replica.call("CLIENT", "LIST")
    fleet.agents[0].resume()
    old.resume()
    fleet.wait_whole()
    assert fleet.primary() is replica and len(plane.decided("promoted")) == 1
    fleet.check()


@slow
@pytest.mark.parametrize("backup", ["old", "none"])
def test_the_labels_beat_a_tree_from_a_backup(world, plane, backup):
    fleet = Fleet(world, plane).start().write()
    saved = plane.raw("pools/p/primaries")
    assert fleet.promote()["outcome"] == "done"
    fleet.wait_whole()
    new = fleet.primary()
    if backup == "old":
        plane.put("pools/p/primaries", saved)
    else:
        plane.zk.delete("pools/p/primaries")
    wait_for(lambda: fleet.record().get("primary") == new.text, 20, "the record to be mended")
    fleet.wait_whole()
    fleet.check()


@slow
def test_a_tree_from_a_backup_promotes_no_follower_that_was_dropped(world, plane):
    fleet = Fleet(world, plane).start().write()
    old, (replica,) = fleet.primary(), fleet.replicas()
    saved = plane.raw("pools/p/primaries")
    replica.pause()
    old.call("CLIENT", "KILL", "TYPE", "replica")
    wait_for(lambda: not fleet.record()["followers"], 20, "the replica to leave")
    fleet.wait_writes()
    fleet.agents[0].stop()
    plane.put("pools/p/primaries", saved)
    old.pause()
    replica.resume()
    fleet.agents[0].launch()
    fleet.wait_report(lambda r: r["needs_operator"] and "backup" in r["why"])
    old.resume()
    fleet.wait_whole()
    assert fleet.primary() is old
    fleet.check()


# --- with the default settings --------------------------------------------------------------------

@pytest.mark.long
def test_planned_promotions_under_load(world, plane):
    fleet = Fleet(world, plane, health=None).start().write()
    pauses = []
    for _ in range(20 if LONG else 2):
        old, began = fleet.primary(), time.monotonic()
        assert fleet.promote()["outcome"] == "done"
        assert fleet.primary() is not old
        fleet.wait_whole()
        fleet.wait_writes()
        pauses.append(fleet.writers["s0"].longest_pause(began))
    fleet.check()
    print(f"pauses of writes: {[round(p, 2) for p in sorted(pauses)]}")
    assert max(pauses) <= patience(2)


@pytest.mark.long
@slow
def test_five_of_ten_primaries_die_at_once(world, plane):
    fleet = Fleet(world, plane, servers=10, health=None).start(agents=3).write()
    dead = {name: fleet.primary(name) for name in list(fleet.copies)[::2]}
    began = time.monotonic()
    for primary in dead.values():
        primary.kill()
    for name, primary in dead.items():
        fleet.wait_promoted(primary, name)
    seconds = time.monotonic() - began
    fleet.check()
    print(f"all promoted after {seconds:.1f} s")
    assert seconds <= scaled(15)


@pytest.mark.long
@slow
def test_the_coordinators_host_dies_with_the_primary(world, plane):
    fleet = Fleet(world, plane, health=None).start(agents=3, session_timeout_ms=10000).write()
    old, began = fleet.primary(), time.monotonic()
    fleet.agents[0].kill()
    old.kill()
    fleet.wait_promoted(old, seconds=40)
    fleet.check()
    print(f"writes paused for {fleet.writers['s0'].longest_pause(began):.1f} s")


@pytest.mark.short_timeouts
@pytest.mark.parametrize("event", ["none", "ring change", "new coordinator"])
def test_an_operator_may_choose_the_primary_that_nannies_have_voted_against(world, plane, event):
    """The nannies vote against a primary that has become a replica. When `--lose-writes` chooses
    that instance, their votes still stand, and must not make the coordinator promote it again."""
    fleet = Fleet(world, plane).start(nanny=True)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    fleet.put(0, 100)
    if event == "ring change":
        fleet.copies["s1"] = [fleet.unstarted_redis().launch() for _ in range(2)]
        fleet.options["moving"] = {"keys_per_s": 1}
        fleet.write_spec()
        wait_for(lambda: (plane.state().get("transition") or {}).get("phase") == "dual",
                 patience(30), "keys to move")
    replica.kill()
    wait_for(lambda: fleet.record()["alone"], 30, "the primary to go on alone")
    assert primary.call("REPLICAOF", "127.0.0.1", 1) == OK
    wait_for(lambda: plane.read(f"pools/p/votes/s0/{fleet.agents[0].id}"), 30, "a vote")
    time.sleep(scaled(4))  # votes do not count against a primary that is new
    agent, said = fleet.agents[0], "an operator accepts that writes may be lost"
    fleet.wish(lose_writes=True)
    if event == "new coordinator":  # it may repeat the promotion once
        wait_for(lambda: said in agent.log(), 30, "the promotion", every=0)
        agent.kill()
        agent.launch()
    answer = fleet.outcome()
    # A successor that finds the primary well takes the request for a planned promotion.
    assert answer["outcome"] == "done" or (
        event == "new coordinator" and "no replica is in sync" in answer["why"])
    fleet.put(100, 200)
    with fleet.proxy.raw() as c:
        assert c.resp("EXISTS", *(f"k{i}" for i in range(200))) == b":200\r\n"
    assert event == "ring change" or keys(primary) == 200
    assert fleet.primary() is primary
    assert agent.log().count(said) in ((1, 2) if event == "new coordinator" else (1,))
