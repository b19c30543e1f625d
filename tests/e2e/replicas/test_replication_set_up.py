"""The coordinator sets up replication, and refuses copies whose keys it would destroy."""

import pytest

from harness.clients.tls import Certificates, tls_redis
from harness.env import wait_for
from harness.pools.promotions import OK, CountingWriter, Fleet, info, label, users
from harness.processes.agent import spec
from harness.processes.ctl import ctl

slow = pytest.mark.slow


def refusal(fleet, **options):
    fleet.write_spec(**options)
    return fleet.plane.wait_status("rejected", seconds=20)["rejected"]["why"]


def test_two_masters_with_keys_are_refused_unless_the_loss_is_confirmed(world, plane):
    fleet = Fleet(world, plane)
    host, other = fleet.copies["s0"]
    assert host.call("SET", "a", 1) == other.call("SET", "b", 2) == OK
    plane.agent()
    assert "both masters with keys" in refusal(fleet)
    assert host.call("DBSIZE") == other.call("DBSIZE") == b":1\r\n"
    fleet.write_spec(confirm_loss=1)
    fleet.wait_whole()
    assert fleet.primary() is host and other.call("EXISTS", "a", "b") == b":1\r\n"


@slow
@pytest.mark.parametrize("linked", [False, True])
def test_the_only_master_with_keys_is_the_first_primary(world, plane, linked):
    fleet = Fleet(world, plane)
    host, other = fleet.copies["s0"]
    assert other.call("SET", "a", 1) == OK
    if linked:
        assert host.call("REPLICAOF", *other.addr) == OK
        wait_for(lambda: host.call("EXISTS", "a") == b":1\r\n", 20, "the copy")
    fleet.start()
    assert fleet.primary() is other and host.call("EXISTS", "a") == b":1\r\n"


@slow
@pytest.mark.parametrize("command", ["replicaof", "config", "acl"])
def test_a_server_that_forbids_a_command_is_refused(world, plane, command):
    fleet = Fleet(world, plane)
    host, other = fleet.copies["s0"]
    assert other.call("ACL", "SETUSER", "default", f"-{command}") == OK
    plane.agent()
    assert f"{other.text} forbids {command.upper()}" in refusal(fleet)
    assert host.call("DBSIZE") == b":0\r\n"


@slow
def test_a_replica_with_foreign_keys_is_refused_and_keeps_them(world, plane):
    fleet = Fleet(world, plane).start().write()
    foreign = fleet.unstarted_redis().launch()
    with foreign.client() as c:
        assert c.resp_all([("SELECT", 3), ("SET", "theirs", 1)]) == [OK, OK]
    fleet.copies["s0"].append(foreign)
    assert "has keys and is not an instance of s0" in refusal(fleet)
    assert info(foreign)["role"] == "master" and "db3" in info(foreign, "keyspace")
    foreign.flush()
    fleet.wait_whole()
    fleet.check()


@slow
def test_a_replica_that_comes_up_with_foreign_keys_does_not_join(world, plane):
    fleet = Fleet(world, plane).start().write()
    late = fleet.unstarted_redis().launch()
    assert late.call("SET", "theirs", 1) == late.call("SAVE") == OK
    late.kill()
    fleet.copies["s0"].append(late)
    fleet.write_spec()
    plane.wait_status("ok", seconds=20)
    late.restart()
    fleet.wait_report(lambda r: "not an instance of s0" in (r["copies"][-1]["problem"] or ""))
    assert late.call("KEYS", "*") == b"*1\r\n$6\r\ntheirs\r\n"


@slow
def test_the_first_replica_comes_and_the_last_one_goes_under_load(world, plane):
    fleet = Fleet(world, plane, copies=1).start().write()
    (host,), replica = fleet.copies["s0"], fleet.unstarted_redis().launch()
    terms = []
    for _ in range(2):
        fleet.copies["s0"] = [host, replica]
        fleet.write_spec()
        terms.append(fleet.wait_whole()["term"])
        fleet.copies["s0"] = [host]
        fleet.write_spec()
        wait_for(lambda: not fleet.record(), 30, "the record to go")
        assert not users(host) and host.call("EXISTS", "twinring:copies") == b":0\r\n"
        assert info(replica)["role"] == "master" and label(replica)["server"] == "s0"
        fleet.wait_writes()
    assert terms[1] > terms[0] and not fleet.report()
    fleet.check()


@slow
def test_replication_with_a_password(world, plane):
    fleet = Fleet(world, plane)
    entry = {**fleet.entry("s0"), "auth": {"password": "secret"}}
    fleet.entry = lambda name: entry
    for copy in fleet.copies["s0"]:
        assert copy.call("CONFIG", "SET", "requirepass", "secret") == OK
        copy.password = "secret"
        copy.argv = copy.arguments()
    fleet.start().write()
    old = fleet.primary()
    old.kill()
    fleet.wait_promoted(old)
    old.restart()
    fleet.wait_whole()
    fleet.check()


@slow
def test_replication_over_tls(world, plane):
    certificates = Certificates(world.dir / "tls")
    servers, addresses = tls_redis(world, certificates.make("server"), certificates, 2)
    host, replica = (address.rsplit(":", 1)[0] for address in addresses)
    fleet = Fleet(world, plane, servers=0, tls={"ca": certificates.ca})
    entry = {"name": "s0", "host": "localhost", "port": int(host.split(":")[1]),
             "replicas": [replica]}
    plane.set_spec({**spec("redis", []), **fleet.options, "servers": [entry]})
    proxy = plane.proxy(plane.agent())
    fleet.wait_report(lambda r: r["protected"])
    writer = world.add(CountingWriter(proxy, "list"))
    writer.start()
    writer.wait_writes()
    servers[0].kill()
    fleet.wait_report(lambda r: r["primary"] == replica)
    writer.check()


@pytest.mark.parametrize("ends_by", ["start", pytest.param("remove", marks=pytest.mark.slow)])
def test_an_empty_host_waits_for_a_copy_that_may_have_the_keys(world, plane, ends_by):
    """As after `pool remove` and `pool add`, the tree knows nothing of this server."""
    fleet = Fleet(world, plane)
    host, other = fleet.copies["s0"]
    other.call("SET", "k", "v")
    other.call("SAVE")
    other.kill()
    fleet.write_spec()
    plane.agent()
    why = fleet.wait_report(lambda r: "may have the keys" in (r["why"] or ""))["why"]
    assert not fleet.record()
    if ends_by == "start":
        other.restart()
        fleet.wait_whole()
        assert fleet.primary() is other and host.call("GET", "k") == b"$1\r\nv\r\n"
    else:
        ctl("--source", plane.source, *why.partition("twinringctl ")[2].split(), "--wait")
        plane.wait_status("ok", seconds=20)


@slow
def test_the_term_of_a_restored_server_is_higher_than_any_before(world, plane):
    """A proxy that has missed the restore never goes back to a lower term."""
    fleet = Fleet(world, plane).start()
    primary, replica = fleet.copies["s0"]
    primary.call("SAVE")
    backup = (world.dir / f"{primary.name}.rdb").read_bytes()
    for _ in range(2):
        assert fleet.promote()["outcome"] == "done"
        fleet.wait_whole()
    term = fleet.record()["term"]
    fleet.copies["s0"] = [primary]
    fleet.write_spec()
    wait_for(lambda: not fleet.record(), 30, "the record to go")
    fleet.agents[0].stop()
    for copy in (primary, replica):
        copy.kill()
        (world.dir / f"{copy.name}.rdb").unlink(missing_ok=True)
    (world.dir / f"{primary.name}.rdb").write_bytes(backup)
    fleet.copies["s0"] = [copy.restart() or copy for copy in (primary, replica)]
    fleet.write_spec()
    fleet.agents[0].launch()
    wait_for(fleet.record, 30, "a new record")
    fleet.wait_whole()
    assert label(primary)["term"] > term
