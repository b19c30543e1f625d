"""The settings, rights and counters of a copy change while it serves."""

import pytest

from harness.clients.wire import decode
from harness.env import patience, wait_for
from harness.pools.promotions import OK, Fleet, info, keys, label

slow = pytest.mark.slow


def problem_of(fleet, redis, words):
    fleet.wait_report(lambda r: any(c["address"] == redis.text and words in (c["problem"] or "")
                                    for c in r["copies"]))


def setting(redis, name):
    return decode(redis.call("CONFIG", "GET", name))[1]


@pytest.mark.parametrize("right", ["eval", *[pytest.param(name, marks=slow) for name in
                                             ("set", "wait", "publish", "replicaof")]])
def test_a_replica_that_loses_a_right_protects_nothing(world, plane, right):
    fleet = Fleet(world, plane).start().write()
    [replica] = fleet.replicas()
    replica.call("ACL", "SETUSER", "default", f"-{right}")
    problem_of(fleet, replica, f"forbids {right.upper()}")
    fleet.wait_report(lambda report: not report["protected"])
    replica.call("ACL", "SETUSER", "default", f"+{right}")
    fleet.wait_whole()
    fleet.check()


@pytest.mark.short_timeouts
def test_a_replica_that_hides_its_keys_without_a_link_takes_over(world, plane):
    fleet = Fleet(world, plane).start().write()
    primary, [replica] = fleet.primary(), fleet.replicas()
    replica.call("CONFIG", "SET", "replica-read-only", "no")
    wait_for(lambda: setting(replica, "replica-read-only") == b"yes", 20, "the coordinator")
    fleet.agents[0].kill()
    replica.call("CONFIG", "SET", "replica-serve-stale-data", "no")
    primary.kill()
    fleet.agents[0].launch()
    fleet.wait_promoted(primary)
    fleet.wait_writes()
    fleet.check()


def test_with_two_copies_required_a_replica_that_was_unfit_still_has_every_write(world, plane):
    fleet = Fleet(world, plane, write_copies_min=2).start().write()
    primary, [replica] = fleet.primary(), fleet.replicas()
    replica.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", "1gb")
    problem_of(fleet, replica, "maxmemory-policy")
    wait_for(lambda: info(replica)["master_port"] == "0", 20, "the replica to be cut off")
    primary.kill()
    fleet.wait_report(lambda report: report["needs_operator"])
    replica.call("CONFIG", "SET", "maxmemory-policy", "noeviction")
    fleet.wait_promoted(primary)
    primary.restart()
    fleet.wait_whole()
    fleet.check()


def test_keys_that_a_copy_evicted_as_a_master_do_not_make_it_unfit(world, plane):
    fleet = Fleet(world, plane, write_copies_min=2)
    for copy in fleet.copies["s0"]:
        copy.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", "3mb")
        for i in range(50):
            copy.call("SET", i, "x" * 100_000)
        copy.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 0)
        copy.flush()
        assert int(info(copy, "stats")["evicted_keys"]) > 0
    fleet.start().write()
    assert fleet.promote()["outcome"] == "done"
    fleet.wait_whole()
    fleet.agents[0].stop()
    fleet.agents[0].launch()
    assert fleet.promote()["outcome"] == "done"
    fleet.wait_whole()
    fleet.check()


@pytest.mark.short_timeouts
def test_resetstat_brings_new_passwords(world, plane):
    """It hides a CONFIG REWRITE, whose file has the old ones."""
    fleet = Fleet(world, plane).start().write()
    [replica] = fleet.replicas()
    old = setting(replica, "masterauth")
    fleet.agents[0].pause()
    fleet.primary().call("CONFIG", "RESETSTAT")
    fleet.agents[0].resume()
    wait_for(lambda: setting(replica, "masterauth") != old, 4, "a new password")
    fleet.wait_whole()
    fleet.check()


@pytest.mark.short_timeouts
def test_no_proxy_takes_a_removed_primary_for_the_primary(world, plane):
    fleet = Fleet(world, plane).start()
    old, [new] = fleet.primary(), fleet.replicas()
    stale_agent = plane.agent()
    stale = plane.proxy(stale_agent)
    with stale.raw() as c:
        assert c.resp("SET", "k", "old") == OK
    stale_agent.stop()
    new.call("CONFIG", "SET", "save", "3600 1")  # the old primary will be unfit
    assert fleet.promote()["outcome"] == "done"
    problem_of(fleet, old, "writes nothing to disk")
    fleet.copies["s0"] = [new]
    fleet.write_spec()
    wait_for(lambda: info(old)["role"] == "master", 20, "it to be let go")
    assert label(old)["process"] == info(new, "server")["run_id"]
    with fleet.proxy.raw() as c:
        assert c.resp("SET", "k", "new") == OK
    new.kill()
    stale.stop()
    stale.launch()
    with stale.raw(timeout=patience(20)) as c:
        assert c.resp("GET", "k").startswith(b"-TRYAGAIN")


@pytest.mark.parametrize("place", [0, 1], ids=["primary", "replica"])
def test_a_failed_snapshot_that_stops_no_write_changes_nothing(world, plane, place):
    fleet = Fleet(world, plane)
    for copy in fleet.copies["s0"]:
        assert copy.call("CONFIG", "SET", "save", "3600 1") == OK
        assert copy.call("CONFIG", "SET", "stop-writes-on-bgsave-error", "no") == OK
    fleet.start()
    primary, sick, term = fleet.primary(), fleet.copies["s0"][place], fleet.record()["term"]
    (world.dir / f"{sick.name}.rdb").unlink(missing_ok=True)
    (world.dir / f"{sick.name}.rdb").mkdir()
    sick.call("BGSAVE")
    wait_for(lambda: info(sick, "persistence")["rdb_last_bgsave_status"] == "err", patience(20),
             "the failed snapshot")

    def probes():
        return int(info(sick, "commandstats")["cmdstat_acl|users"].split(",")[0][len("calls="):])
    seen = probes()
    wait_for(lambda: probes() > seen + 5, patience(20), "the coordinator to look")
    assert fleet.record()["term"] == term and fleet.report()["protected"]
    fleet.put(0, 100)
    primary.kill()
    fleet.wait_promoted(primary)
    assert keys(fleet.primary()) == 100
    sick.kill()  # it cannot save, so it would refuse to stop
