"""From three Sentinels to the coordinator and back, with the commands of the manual."""

import json
import os
import re

import pytest

from harness.checkers.advice import enters
from harness.clients.wire import Raw, decode
from harness.env import wait_for
from harness.pools.replicated_store import stays
from harness.pools.sentinel_hosts import MASTER, fields, soon, text
from harness.processes.sentinels import entry, info
from sentinel_site import SentinelSite, Tls

FAILED, REFUSED = 1, 3
OK = b"+OK\r\n"


def is_closed(connection):
    try:
        connection.resp("PING")
    except (EOFError, ConnectionError):
        return True
    return False


def replace_primary(site):
    """Kill the primary, and start it again from its file once it has a successor."""
    old = site.primary()
    old.kill()
    new = site.primary()
    site.wait_in_sync()
    old.restart()
    wait_for(lambda: info(old).get("master_port") == str(new.port), 90, "the old primary to follow")
    site.wait_in_sync()
    return new


@pytest.mark.slow
@pytest.mark.parametrize("password, has_tls", [(None, False), ("secret", False), ("secret", True)])
def test_there_and_back_after_a_promotion(world, password, has_tls):
    site = SentinelSite(world, password=password, tls=Tls(world) if has_tls else None).start_fleet()
    first = site.primary()
    direct = world.add(first.client())
    assert direct.resp("SET", "before", 1) == OK

    printed = site.hand_over()
    assert f"{MASTER} at {first.text} has the pool shop" in printed
    assert "closed 1 foreign connection," in printed and is_closed(direct)
    assert site.primary() is first
    second = replace_primary(site)
    site.wait_well()
    with (site.tls.connect if has_tls else Raw)(site.hosts[0].listeners.writable, timeout=60) as c:
        assert not password or c.resp("AUTH", password) == OK
        assert c.resp("SET", "after", 2) == OK

    path = site.hosts[0].sentinel.path
    assert f"monitor {MASTER} {first.host} {first.port} 2" in path.read_text()
    assert re.search(rf"names {MASTER} at \S+:{second.port}\n", site.way_back())
    assert site.primary() is second
    # After a failover by Sentinel, the replicas' login must work at the next primary too.
    third = replace_primary(site)
    assert third.ask("MGET", "before", "after") == [b"1", b"2"]
    assert third.call("SET", "last", 3) == OK
    assert not any(b"twinring-replica-" in i.call("ACL", "USERS") for i in site.instances)


@pytest.mark.slow
def test_a_sentinel_with_a_forgotten_file_learns_the_primary(world):
    site = SentinelSite(world).start_fleet()
    site.hand_over()
    site.ctl("promote", "shop", MASTER, "--wait")
    primary = site.primary()
    wait_for(lambda: site.ctl("sentinel", "release", "shop"), 60, "all replicas", every=0.3)
    for host in site.hosts:
        host.has_listener = False
        host.listeners.reload()
    for host in site.hosts[1:]:
        site.ctl("sentinel", "refresh", host.sentinel.path, "shop")
    for host in reversed(site.hosts):
        host.sentinel.restart()
    site.wait_sentinels()
    # Sentinel converts a master after four of its hello periods, which are 2 s each.
    stays(lambda: info(primary)["role"] == "master", 12)


def test_check_wants_a_pool_for_each_master(world):
    site = SentinelSite(world, password="secret").start_fleet()
    words = ["sentinel", "check", "shop", *site.addresses]
    assert "NOAUTH" in site.ctl(*words, expect=FAILED)
    words += ["--password-file", site.password_file]
    site.ctl(*words)

    other, stranger = site.new_instance(), site.new_instance()
    sentinel = site.hosts[2].sentinel
    assert sentinel.call("SENTINEL", "MONITOR", "jobs", *other.addr, 2) == OK
    assert sentinel.call("SENTINEL", "SET", "jobs", "auth-pass", "secret") == OK
    wait_for(lambda: fields(sentinel.ask("SENTINEL", "master", "jobs"))["runid"], 60, "its run_id")
    spec = {"protocol": "redis", "mode": "storage", "auth": {"password": "secret"}}
    for pool, instance, code in (("same-name", stranger, FAILED), ("jobs", other, 0)):
        assert f"jobs at {other.text} has no pool" in site.ctl(*words, expect=FAILED)
        site.add_pool(pool, {**spec, "servers": [entry("jobs", [instance])]})
        site.wait_well()
        site.ctl(*words, expect=code)
    assert [m["pool"] for m in json.loads(site.ctl(*words, "--json"))["masters"]] == \
        ["shop", "jobs"]
    sentinel.stop()
    assert f"{sentinel.text} does not answer" in site.ctl(*words, expect=FAILED)


def test_close_waits_for_all_listeners(world):
    site = SentinelSite(world, listener={"down_after_ms": soon()}).start_fleet()
    writer, idle, subscriber = (world.add(i.client()) for i in site.instances)
    writer.resp("SET", "k", 1)
    subscriber.resp("SUBSCRIBE", "news")
    words = ["sentinel", "close", "shop", *site.addresses]
    site.ctl("pool", "set", "shop", "sentinels=", "promoted_by=other", "--wait")
    last = site.hosts[2]
    for host in site.hosts:
        assert f"{host.sentinel.text} is still a Sentinel" in site.ctl(*words, expect=REFUSED)
        host.sentinel.stop()
        assert f"{host.sentinel.text} does not answer" in site.ctl(*words, expect=REFUSED)
        host.has_listener = True
        host.listeners.reload()

    master = last.listeners.options["masters"][0]
    announce, master["announce"] = master["announce"], [text((last.sentinel.host, 1))]
    last.listeners.reload()
    site.wait_text("which does not answer", read=lambda: site.ctl(*words, "--dry-run", expect=None))
    master["announce"] = announce
    last.listeners.reload()
    listed = json.loads(wait_for(lambda: site.ctl(*words, "--dry-run", "--json"), 60, "a proxy"))
    assert [(h["instance"], h["count"]) for h in listed["hosts"]] == \
        [(site.instances[0].text, 1), (site.instances[2].text, 1)]
    assert writer.resp("INCR", "k") == b":2\r\n"

    through_proxy = world.add(Raw(last.listeners.writable, timeout=60))
    assert through_proxy.resp("WATCH", "k") == OK
    syncs = info(site.primary(), "stats")["sync_partial_ok"]
    assert "closed 2 foreign connections" in site.ctl(*words)
    assert all(map(is_closed, (writer, idle, subscriber)))
    assert decode(through_proxy.resp_all([("MULTI",), ("INCR", "k"), ("EXEC",)])[2]) == [3]
    assert info(site.primary(), "stats")["sync_partial_ok"] == syncs


@pytest.mark.slow
@enters("RELEASE_FIRST")
def test_refresh_needs_a_released_pool_and_keeps_the_settings(world):
    site = SentinelSite(world, password="secret").start_fleet()
    site.hand_over()
    path = site.hosts[0].sentinel.path
    path.chmod(0o640)
    if os.geteuid() == 0:
        os.chown(path, 1234, 1234)
    old, before = path.read_text(), path.stat()
    words = ["sentinel", "refresh", path, "shop"]
    site.follow("RELEASE_FIRST", site.ctl(*words, expect=REFUSED))
    path.write_text(old + "sentinel monitor jobs 127.0.0.1 1 2\n")
    assert "monitors jobs, which is no server" in site.ctl(*words, expect=REFUSED)
    path.write_text(old)
    site.ctl(*words, "--dry-run")
    assert path.read_text() == old

    site.ctl(*words)
    after, lines = path.stat(), path.read_text().splitlines()
    assert (after.st_mode, after.st_uid, after.st_gid) == \
        (before.st_mode, before.st_uid, before.st_gid)
    learnt = re.compile(r"sentinel (\w+-epoch|known-replica) ")
    assert [line for line in lines if not learnt.match(line)] == \
        [line for line in old.splitlines() if not learnt.match(line)]
    assert [line.split()[1] for line in lines if learnt.match(line)] == ["config-epoch"]


@pytest.mark.slow
def test_release_changes_nothing_unless_replication_will_work(world):
    login = {"user": "twinring", "password": "secret"}
    site = SentinelSite(world, password="secret", auth=login)
    for instance in site.instances:
        instance.call("ACL", "SETUSER", "twinring", "on", ">secret", "~*", "&*", "+@all",
                      "-replconf")
        instance.call("ACL", "SETUSER", "copy", "on", ">secret", "+psync", "+replconf", "+ping")
        instance.call("CONFIG", "REWRITE")
    site.start_fleet().hand_over()
    words = ["sentinel", "release", "shop"]
    assert "NOPERM" in site.ctl(*words, expect=REFUSED)
    words += ["--user", "copy", "--password-file", site.password_file]
    replica = site.instances[2]
    replica.kill()
    site.wait_text(f"{replica.text} is away")
    assert f"{replica.text} is away" in site.ctl(*words, expect=REFUSED)
    replica.restart()
    wait_for(lambda: site.ctl(*words, "--dry-run"), 60, "the replica", every=0.3)
    assert json.loads(site.ctl("status", "--json"))["pools"][0]["promoted_by"] == "agent"

    for _ in range(2):
        site.ctl(*words)
        assert site.primary().call("CLIENT", "LIST", "TYPE", "replica").count(b" user=copy ") == 2


def test_nothing_is_closed_for_a_pool_that_lacks_a_database_or_a_user(world):
    site = SentinelSite(world, listener={"down_after_ms": soon()}, distribution="ketama")
    site.start_fleet()
    primary, billing = site.primary(), world.add(site.primary().client())
    site.instances[2].call("CONFIG", "SET", "replica-priority", 0)
    primary.call("ACL", "SETUSER", "billing", "on", ">pw", "~*", "+@all")
    assert billing.resp_all([("AUTH", "billing", "pw"), ("SELECT", 2), ("SET", "k", 1)]) == [OK] * 3
    said = site.ctl("sentinel", "check", "shop", *site.addresses, expect=FAILED)
    assert said.count("database 2 is in use") == said.count("logs in as 'billing'") == 1
    assert f"{site.instances[2].text} has replica-priority 0" in said

    site.ctl("pool", "set", "shop", "sentinels=", "promoted_by=other", "--wait")
    for host in site.hosts:
        host.sentinel.stop()
        host.has_listener = True
        host.listeners.reload()
    words = ["sentinel", "close", "shop", *site.addresses]
    site.wait_text("database 2 is in use", read=lambda: site.ctl(*words, expect=REFUSED))
    site.ctl("pool", "set", "shop", "distribution=single", "--wait")
    assert "logs in as 'billing'" in site.ctl(*words, expect=REFUSED)
    assert billing.resp("GET", "k") == b"$1\r\n1\r\n"
    users = json.dumps({"billing": "on nopass ~* +@all", "default": "on nopass ~* &* +@all"})
    site.ctl("pool", "set", "shop", f"redis_users={users}", "--wait")
    assert "closed 1 foreign connection," in site.ctl(*words) and is_closed(billing)
