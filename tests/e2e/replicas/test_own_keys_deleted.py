"""A script or an eviction deletes Twinring's own keys. Writes go on, and so does failover."""

import pytest

from harness.clients.wire import decode
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet, info, keys, label

SCRIPTS = {
    "FLUSHDB": "redis.call('FLUSHDB') return 1",
    "KEYS": "for _, key in ipairs(redis.call('KEYS', '*')) do redis.call('DEL', key) end return 1",
}


def start(world, plane, had_power_cut=False, **options):
    """The only agent is stopped, so nobody restores the keys."""
    fleet = Fleet(world, plane, timeout_ms=int(scaled(20000)), **options).start()
    fleet.put(0, 10)
    if had_power_cut:
        assert fleet.primary().call("SAVE") == OK
        fleet.cut_power(*fleet.copies["s0"])
        fleet.wait_whole()
        assert fleet.record()["gaps"]
    wait_for(lambda: fleet.record().get("replid") == info(fleet.primary())["master_replid"],
             patience(20), "the replication id")
    fleet.agents[0].kill()
    return fleet, world.add(fleet.proxy.raw(timeout=scaled(60)))


def wipe(fleet, c, script="FLUSHDB"):
    assert c.resp("EVAL", SCRIPTS[script], 1, "k0") == b":1\r\n"
    assert not label(fleet.primary())
    assert c.resp("SET", "after", 1) == OK


def check_successor(fleet, c, old, intact_since=0):
    fleet.agents[0].launch()
    fleet.wait_promoted(old)
    assert decode(c.resp("MGET", "k1", "after")) == [None, b"1"]
    assert c.resp("INCR", "after") == b":2\r\n"
    assert fleet.record()["intact_since"] == intact_since


@pytest.mark.parametrize("script", SCRIPTS)
@pytest.mark.parametrize("distribution", ["single", "ketama"])
def test_writes_go_on_and_a_replica_takes_over(world, plane, distribution, script):
    fleet, c = start(world, plane, distribution=distribution)
    old = fleet.primary()
    wipe(fleet, c, script)
    with old.raw() as direct:
        def polls():
            return int(info(old, "commandstats")["cmdstat_get"].split(",")[0][6:])
        before = polls()
        assert direct.resp("CLIENT", "KILL", "TYPE", "normal").startswith(b":")
        wait_for(lambda: polls() >= before + 3, patience(10), "polls that find no label")
    assert c.resp("SET", "after", 1) == OK, "a new connection"
    assert "has no primary" not in fleet.proxy.log()
    old.kill()
    check_successor(fleet, c, old)


@pytest.mark.short_timeouts
def test_a_write_still_needs_a_replica(world, plane):
    fleet, c = start(world, plane, distribution="single")
    wipe(fleet, c)
    fleet.replicas()[0].pause()
    c.send(b"SET k 1\r\n")
    assert c.silent(1)


@pytest.mark.parametrize("lagging", [0, 1])
def test_a_replica_that_lags_does_not_win_by_its_label(world, plane, lagging):
    fleet, c = start(world, plane, copies=3)
    old, replicas = fleet.primary(), fleet.replicas()
    behind = replicas.pop(lagging)
    assert behind.call("REPLICAOF", "127.0.0.1", 0) == OK
    wipe(fleet, c)
    assert label(behind)
    old.kill()
    check_successor(fleet, c, old)
    assert fleet.primary() is replicas[0]


def test_a_primary_that_restarts_from_an_old_snapshot_does_not_win(world, plane):
    fleet, c = start(world, plane)
    old = fleet.primary()
    assert old.call("SAVE") == OK
    wipe(fleet, c)
    old.kill()
    old.restart()
    assert label(old)
    check_successor(fleet, c, old)
    fleet.wait_whole()


@pytest.mark.parametrize("had_power_cut", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_a_former_primary_without_a_label_becomes_a_replica(world, plane, had_power_cut):
    fleet, c = start(world, plane, had_power_cut)
    old = fleet.primary()
    intact_since = fleet.record()["intact_since"] if had_power_cut else 0
    wipe(fleet, c)
    old.pause()
    check_successor(fleet, c, old, intact_since)
    old.resume()
    fleet.wait_whole()


@pytest.mark.slow
@pytest.mark.parametrize("is_replaced", [False, True])
def test_late_files_without_a_label_are_not_overwritten(world, plane, is_replaced):
    """After a power cut the pool goes on from an older snapshot. `is_replaced`: the primary of
    that time has a successor when the files turn up."""
    fleet, c = start(world, plane, copies=3)
    old, replicas = fleet.primary(), fleet.replicas()
    for replica in replicas:
        wait_for(lambda r=replica: keys(r) == 10, patience(20), "the keys")
        assert replica.call("SAVE") == OK
    wipe(fleet, c)
    assert old.call("SAVE") == OK
    snapshot, hidden = world.dir / f"{old.name}.rdb", world.dir / "hidden"
    snapshot.rename(hidden)
    fleet.cut_power(old, *replicas)
    fleet.wait_whole()
    if is_replaced:
        first = fleet.primary()
        assert fleet.promote(next(r for r in replicas if r is not first))["outcome"] == "done"
    old.kill()
    hidden.rename(snapshot)
    old.argv += ["--replicaof", "127.0.0.1", 0]  # so it keeps the snapshot's replication id
    old.restart()
    assert is_replaced or info(old)["master_replid"] == info(fleet.primary())["master_replid2"]
    fleet.wait_problem(old, "may hold acknowledged writes that the primary is missing")
    assert decode(old.call("GET", "after")) == b"1"


def test_a_planned_promotion_and_a_ring_change_follow(world, plane):
    fleet, c = start(world, plane)
    wipe(fleet, c)
    fleet.agents[0].launch()
    fleet.wait_whole()
    assert fleet.promote()["outcome"] == "done"
    fleet.put(0, 100)
    fleet.copies["s1"] = [fleet.unstarted_redis().launch() for _ in range(2)]
    fleet.write_spec()
    wait_for(lambda: fleet.proxy.ring() == {"s0", "s1"} and not plane.state().get("transition"),
             patience(60), "the new ring")
    assert decode(c.resp("MGET", *(f"k{i}" for i in range(100)))) == [b"%d" % i for i in range(100)]
