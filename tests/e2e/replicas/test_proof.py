"""No copy is promoted or overwritten without proof from its data, and only fit replicas protect."""

import json
import os
import shutil

import pytest

from harness.clients.wire import decode
from harness.env import patience, wait_for
from harness.pools.promotions import OK, OLD_REDIS, FiledRedis, fleet_of, info, keys, users
from harness.processes.pairs import PROGRAMS, AnyRedis
from harness.processes.servers import Redis

slow = pytest.mark.slow
NEWER = [pytest.param(os.environ.get(name), id=name, marks=pytest.mark.skipif(
    not os.environ.get(name), reason=f"{name} names no server"))
    for name in ("REDIS_NEW", "VALKEY")]
FAILED = 1
REFUSED = 3


@pytest.mark.short_timeouts
def test_lose_writes_says_what_each_copy_has_and_takes_the_most(world, plane):
    fleet = fleet_of(world, plane, promoted_by="operator")
    old, (replica,) = fleet.primary(), fleet.replicas()
    fleet.put(0, 10)
    assert old.call("SAVE") == OK
    fleet.put(10, 100)
    assert replica.call("SAVE") == OK
    fleet.cut_power(old, replica)
    fleet.wait_report(lambda r: r["needs_operator"] and f"{replica.text} has restarted" in r["why"])
    said = fleet.operate("--dry-run", "promote", "--lose-writes", "p", "s0").stdout
    assert f"{old.text}: 10 keys" in said and "batches of writes behind" in said
    assert f"{replica.text}: 100 keys" in said and f"{replica.text} becomes the primary" in said
    assert fleet.report()["primary"] is None and (keys(old), keys(replica)) == (10, 100)
    assert fleet.operate("promote", "--lose-writes", "--wait", "p", "s0").stdout.startswith(said)
    fleet.wait_whole()
    assert fleet.primary() is replica and keys(old) == 100


@slow
def test_writes_that_nobody_has_counted_are_not_overwritten(world, plane):
    """As a proxy of release 0.2.0 writes. The keys stay the same, and only a value changes.
    The offsets in the snapshots tell which is newer."""
    fleet = fleet_of(world, plane)
    old, (replica,) = fleet.primary(), fleet.replicas()
    wait_for(lambda: old.call("SET", "k", "old") == OK and "counted" not in fleet.record(),
             patience(20), "the writer to be noticed")
    fleet.agents[0].kill()
    assert old.call("SAVE") == OK
    with old.client() as c:
        assert c.resp_all([("SET", "k", "new"), ("WAIT", 1, 0)]) == [OK, b":1\r\n"]
    assert replica.call("SAVE") == OK
    fleet.cut_power(old, replica)
    fleet.wait_whole()
    assert fleet.primary() is replica and decode(old.call("GET", "k")) == b"new"


@slow
def test_files_that_turn_up_after_the_primary_went_on_are_not_overwritten(world, plane):
    fleet = fleet_of(world, plane)
    old, (replica,) = fleet.primary(), fleet.replicas()
    fleet.put(0, 100)
    assert old.call("SAVE") == OK
    snapshot, hidden = world.dir / f"{old.name}.rdb", world.dir / "hidden"
    shutil.move(snapshot, hidden)
    (world.dir / f"{replica.name}.rdb").unlink(missing_ok=True)
    fleet.cut_power(old, replica)
    fleet.wait_whole()
    old.kill()
    shutil.move(hidden, snapshot)
    old.restart()
    fleet.wait_problem(old, "may hold acknowledged writes that the primary is missing")
    assert fleet.primary() is replica and keys(old) == 100


@pytest.mark.short_timeouts
@pytest.mark.parametrize("command", ["CONFIG REWRITE", pytest.param("ACL SAVE", marks=slow)])
def test_saved_logins_do_not_let_an_empty_primary_empty_its_replica(world, plane, command):
    fleet = fleet_of(world, plane, type("Filed", (FiledRedis,), {"acl": command == "ACL SAVE"}))
    old, (replica,) = fleet.primary(), fleet.replicas()
    fleet.put(0, 100)
    assert old.call(*command.split()) == OK
    wait_for(lambda: b"twinring-saved-" in old.call("ACL", "USERS"), patience(20), "a new save")
    fleet.put(100, 110)
    fleet.agents[0].kill()
    old.kill()
    old.restart()
    assert users(old)
    wait_for(lambda: b"twinring-replica-" in old.call("ACL", "LOG"), patience(20), "its attempt")
    assert keys(replica) == 110


@pytest.mark.parametrize("settings, words", [
    (["maxmemory-policy", "volatile-lru"], "maxmemory-policy"),
    pytest.param(["maxmemory", 100000], "maxmemory of 100000 bytes", marks=slow),
    pytest.param(["save", ""], "writes nothing to disk", marks=slow)])
def test_a_worse_replica_is_refused_or_protects_nothing(world, plane, settings, words):
    fleet = fleet_of(world, plane)
    primary, (replica,), new = fleet.primary(), fleet.replicas(), fleet.unstarted_redis().launch()
    for redis in (new, replica, primary):
        assert redis.call("CONFIG", "SET", "save", "3600 1") == OK
    for redis in (new, replica):
        assert redis.call("CONFIG", "SET", *settings) == OK
    assert not fleet.wait_problem(replica, words)["protected"]
    wait_for(lambda: decode(primary.call("GET", "twinring:copies")) == b"1", patience(20),
             "the primary to go on alone")
    assert words in fleet.promote(replica)["why"]
    assert words in fleet.operate("replica", "add", "--wait", "p", "s0", new.text,
                                  expect=FAILED).stderr
    fleet.write_spec(moving={"accept_worse": True})
    fleet.wait_whole()


@slow
def test_a_replica_that_has_skipped_a_write_gets_a_full_copy(world, plane):
    fleet = fleet_of(world, plane)
    (replica,) = fleet.replicas()
    with replica.client() as c:
        assert c.resp_all([("CONFIG", "SET", "replica-read-only", "no"),
                           ("SET", "list", "text")]) == [OK, OK]
    fleet.put(0, 1)
    with fleet.proxy.raw() as c:
        assert c.resp("RPUSH", "list", "job") == b":1\r\n"
    assert not fleet.wait_problem(replica, "unexpected_error_replies")["protected"]
    wait_for(lambda: not fleet.record()["followers"], patience(20), "it to leave")
    assert replica.call("CONFIG", "RESETSTAT") == OK
    fleet.wait_whole()
    assert decode(replica.call("LRANGE", "list", 0, -1)) == [b"job"]


@slow
def test_a_slow_replica_is_named_and_comes_back(world, plane):
    fleet = fleet_of(world, plane, copies=3, timeout_ms=1000)
    late, quick = fleet.replicas()
    assert late.call("CLIENT", "PAUSE", 50000, "WRITE") == OK
    report = fleet.wait_problem(late, "confirms too slowly")
    assert [c["problem"] for c in report["copies"] if c["address"] == quick.text] == [None]
    assert "confirms too slowly" in fleet.operate("status").stdout
    assert late.call("CLIENT", "UNPAUSE") == OK
    fleet.wait_whole()


@pytest.mark.parametrize("program", [pytest.param(PROGRAMS[0], id="default"), *NEWER])
@slow
def test_a_replica_that_ends_its_load_confirms_nothing_until_it_is_let_go(world, plane, program):
    fleet = fleet_of(world, plane, program=program)
    primary, (replica,), new = fleet.primary(), fleet.replicas(), fleet.unstarted_redis().launch()
    fleet.put(0, 100)
    assert primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 1000) == OK
    fleet.copies["s0"].append(new)
    fleet.write_spec()
    wait_for(lambda: info(primary)["connected_slaves"] == "2", patience(20), "it to connect")
    assert fleet.record()["joining"] == [new.text]
    fleet.agents[0].kill()
    assert primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 0) == OK
    wait_for(lambda: info(new)["master_link_status"] == "up", patience(20), "its copy")
    wait_for(lambda: info(primary)["min_slaves_good_slaves"] == "2", patience(20), "its report")
    assert replica.call("REPLICAOF", "127.0.0.1", 0) == OK
    with primary.client() as c:
        assert c.resp_all([("SET", "k100", 1), ("WAIT", 1, 2500)]) == [OK, b":0\r\n"]
    fleet.agents[0].launch()
    fleet.wait_whole()
    assert keys(new) == 101


@slow
@pytest.mark.parametrize("program", NEWER)
@pytest.mark.parametrize("spares", [1, 2])
def test_an_upgrade_loses_nothing(world, plane, program, spares):
    """With two new copies the server needs no moment without a replica."""
    fleet = fleet_of(world, plane, program=OLD_REDIS, write_copies_min=spares).write()
    olds = list(fleet.copies["s0"])
    news = [world.add(AnyRedis(world.dir, world.name("redis"), program)).launch()
            for _ in range(spares)]
    for new in news:
        fleet.operate("replica", "add", "--wait", "p", "s0", new.text)
    warned = fleet.operate("promote", "--wait", "p", "s0", news[0].text).stderr
    assert ("not protected" in warned and "upgrade it" in warned) == (spares == 1)
    for old in olds:
        fleet.wait_problem(old, "upgrade it")
    fleet.wait_writes()
    # The old copies go on following only while no WAIT could count them.
    assert fleet.record()["alone"] == (spares == 1)
    wait_for(lambda: info(news[0])["connected_slaves"] == ("2" if spares == 1 else "1"),
             patience(20), "the followers")
    for old in olds:
        fleet.operate("replica", "remove", "--wait", "p", "s0", old.text)
        wait_for(lambda old=old: info(old)["role"] == "master", patience(20), "it to be let go")
    if spares == 2:
        fleet.wait_report(lambda r: r["protected"])
        news[0].kill()
        fleet.wait_promoted(news[0])
        fleet.writers["s0"].stop()
        stored = decode(news[1].call("LRANGE", fleet.writers["s0"].key, 0, -1))
        assert set(fleet.writers["s0"].acknowledged) <= {int(n) for n in stored}
    else:
        fleet.check()


@slow
def test_a_primary_that_an_operator_pauses_is_not_replaced(world, plane):
    """The coordinator counts behind the last write, and that count waits in the pause."""
    fleet = fleet_of(world, plane)
    primary, term = fleet.primary(), fleet.record()["term"]
    pause_ms = 10 * fleet.options["health"]["interval_ms"]
    with primary.client(timeout=patience(60)) as c:
        before = int(decode(c.resp("GET", "twinring:progress")))
        assert c.resp_all([("SET", "k", 1), ("CLIENT", "PAUSE", pause_ms, "WRITE")]) == [OK, OK]
        wait_for(lambda: int(decode(c.resp("GET", "twinring:progress"))) > before, patience(30),
                 "the count")
    fleet.wait_whole()
    assert fleet.record()["term"] == term


@slow
def test_a_replica_with_only_an_aof_stays_fit_while_it_loads(world, plane):
    def with_aof(workdir, name, _):
        return Redis(workdir, name, [
            "--appendonly", "yes", "--dbfilename", name, "--repl-diskless-sync-delay", 0,
            "--loading-process-events-interval-bytes", 1024, "--rdbcompression", "no"])
    fleet = fleet_of(world, plane, with_aof)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    fleet.put(0, 3000)
    assert replica.call("CONFIG", "SET", "key-load-delay", 1000) == OK
    assert replica.call("REPLICAOF", "NO", "ONE") == OK  # so that it needs a full copy
    wait_for(lambda: info(primary, "stats")["sync_full"] != "1", patience(20), "a full copy")
    wait_for(lambda: info(replica)["master_link_status"] == "up", patience(60), "its end")
    fleet.wait_whole()
    assert "is unfit" not in fleet.agents[0].log()


@slow
@pytest.mark.parametrize("change", ["promoted_by", "removed"])
def test_a_replica_that_is_given_up_while_it_loads_does_not_stay_paused(world, plane, change):
    fleet = fleet_of(world, plane)
    primary, new = fleet.primary(), fleet.unstarted_redis()
    new.options += ["--key-load-delay", 2000, "--loading-process-events-interval-bytes", 1024]
    fleet.put(0, 3000)
    fleet.copies["s0"].append(new.launch())
    fleet.write_spec()
    wait_for(lambda: info(new, "persistence")["loading"] == "1", patience(20), "it to load")
    if change == "removed":
        fleet.copies["s0"].pop()
        fleet.write_spec()
        wait_for(lambda: info(new)["role"] == "master", patience(60), "it to be let go")
        assert new.call("SET", "own", 1) == OK
    else:
        fleet.write_spec(promoted_by="other")
        assert primary.call("SET", "later", 1) == OK
        wait_for(lambda: new.call("EXISTS", "later") == b":1\r\n", patience(60), "the later write")


@slow
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("promotes", [False, True])
def test_no_saved_file_keeps_replicaof_after_a_removal(world, plane, restarts, promotes):
    fleet = fleet_of(world, plane, FiledRedis)
    old, (new,) = fleet.primary(), fleet.replicas()

    def saved():
        return old.file.read_text() + new.file.read_text()
    assert old.call("CONFIG", "REWRITE") == new.call("CONFIG", "REWRITE") == OK
    assert "replicaof" in saved()
    wait_for(lambda: "twinring-rewritten" in saved(), patience(20), "the second save")
    if restarts:  # the new process has counted no CONFIG REWRITE
        new.keeps_file = True
        new.kill()
        new.restart()
        wait_for(lambda: info(new).get("master_link_status") == "up", patience(20), "its copy")
        fleet.wait_whole()
    if promotes:
        fleet.operate("promote", "--wait", "p", "s0")
    fleet.operate("replica", "remove", "--wait", "p", "s0", (old if promotes else new).text)
    wait_for(lambda: "replicaof" not in saved(), patience(20), "both files")
    assert "min-replicas-to-write 1" not in saved()


@slow
def test_a_former_primary_is_not_taken_for_the_server_with_the_data(world, plane):
    fleet = fleet_of(world, plane)
    old, (new,) = fleet.primary(), fleet.replicas()
    fleet.put(0, 10)
    fleet.operate("promote", "--wait", "p", "s0")
    fleet.wait_whole()
    label = old.call("GET", "twinring:label")
    fleet.operate("replica", "remove", "--wait", "p", "s0", old.text)
    fleet.put(10, 20)
    # As after a start from a snapshot that it has made before the promotion.
    earlier = {**json.loads(decode(label)), "term": 1}
    wait_for(lambda: old.call("SET", "twinring:label", json.dumps(earlier)) == OK, patience(20),
             "the removed copy")
    said = fleet.operate("replace", "p", "s0", old.text, "--has-data", expect=REFUSED).stderr
    assert f"{old.text} is missing the writes since the last promotion" in said
    new.kill()
    fleet.operate("replace", "p", "s0", old.text, "--has-data")


def test_config_set_reaches_every_copy(world, plane):
    fleet = fleet_of(world, plane, copies=3, allow_config=True)
    primary, (replica, other) = fleet.primary(), fleet.replicas()

    def setting(redis):
        return decode(redis.call("CONFIG", "GET", "maxmemory-samples"))[1]
    with fleet.proxy.raw() as c:
        assert c.resp_all([("CONFIG", "SET", "maxmemory-samples", n) for n in (6, 7)]) == [OK] * 2
        assert [setting(copy) for copy in (primary, replica, other)] == [b"7"] * 3
        assert c.resp("CONFIG", "SET", "maxmemory-samples", "many").startswith(b"-ERR CONFIG SET")
        other.kill()
        assert c.resp("CONFIG", "SET", "maxmemory-samples", 8) == OK
        assert setting(replica) == b"8"
        assert f"{other.text} of server s0 has missed" in fleet.proxy.log()
        assert replica.call("ACL", "SETUSER", "default", "-config|set") == OK
        assert f"{replica.text}, a replica of s0, refused it: NOPERM".encode() in c.resp(
            "CONFIG", "SET", "maxmemory-samples", 9)
