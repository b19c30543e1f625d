"""A replica's message confirms a write. Without one, WAIT does, and `status` says why."""

import re
import subprocess

import pytest

from harness.clients.wire import decode
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet, info
from harness.processes.agent import Plane
from harness.processes.pairs import PROGRAMS, pairs
from harness.processes.proxy import pool
from harness.processes.zookeeper import Ensemble

ONE_THREAD = {"threads": 1}


def counted(proxy, name, server="s0"):
    return proxy.stats()["p"][server][name]


def write_by_message(proxy, c):
    def is_by_message():
        before = counted(proxy, "copy_messages")
        return c.resp("SET", "k", 1) == OK and counted(proxy, "copy_messages") > before
    wait_for(is_by_message, patience(30), "a write that a message confirms")


def monitored(primary, c, action):
    """The names of the commands that the action causes on its own connection to the primary."""
    with primary.raw() as monitor:
        assert monitor.resp("MONITOR") == OK
        action()
        assert c.resp("EXISTS", "the end") == b":0\r\n"
        lines = [monitor.line()]
        while b'"the end"' not in lines[-1]:
            lines.append(monitor.line())
    found = [re.search(rb'\[\d+ (\S+)\] "(\w+)"', line).groups() for line in lines]
    own = next(client for (client, _), line in zip(found, lines) if b'"k"' in line)
    names, is_own = [], False
    for client, name in found[:-1]:
        is_own = is_own if client == b"lua" else client == own
        names += [name.decode().upper()] * is_own
    return names


@pytest.mark.parametrize("database", [0, 2])
def test_the_commands_of_a_write_and_of_a_watch(world, plane, database):
    fleet = Fleet(world, plane, distribution="single", health=None).start(proxy_options=ONE_THREAD)
    c = world.add(fleet.proxy.raw())
    assert c.resp("SELECT", database) == OK
    write_by_message(fleet.proxy, c)
    check = ["EVAL", "SELECT", "INCRBY", "SPUBLISH"] if database else ["INCR", "SPUBLISH"]

    def watch():
        replies = c.resp_all([("WATCH", "k"), ("MULTI",), ("SET", "k", 2), ("EXEC",)])
        assert replies[-1] == b"*1\r\n" + OK
    # On a busy machine a message may be late, which adds a recheck.
    for action, own in ((lambda: c.resp("SET", "k", 1), ["SET"]),
                        (watch, ["WATCH", "MULTI", "SET", "EXEC"])):
        wait_for(lambda action=action, own=own:
                 monitored(fleet.primary(), c, action) == own + check,
                 patience(10), f"{own} and {check} alone")


def test_watches_of_two_databases_share_a_lane(world, plane):
    fleet = Fleet(world, plane, distribution="single").start(proxy_options=ONE_THREAD)
    c = world.add(fleet.proxy.raw())
    for watched, written in (0, 0), (2, 2), (2, 2), (2, 0), (0, 2), (0, 0), (3, 3):
        said = c.resp_all([("SELECT", watched), ("WATCH", "n"), ("SELECT", written), ("MULTI",),
                           ("INCR", "n"), ("EXEC",)])
        assert said[-1].startswith(b"*1\r\n:")
    with fleet.primary().raw() as direct:
        assert [decode(direct.resp_all([("SELECT", n), ("GET", "n")])[1]) for n in (0, 2, 3)] == \
            [b"3", b"3", b"1"]
        assert decode(direct.resp("EXISTS", "twinring:progress")) == 0


def wait_for_warning(fleet, words):
    wait_for(lambda: words in fleet.operate("status", "--check").stdout, patience(40), words)


def test_a_user_without_the_channel_takes_the_slow_path(world, plane):
    fleet = Fleet(world, plane)
    for instance in fleet.copies["s0"]:
        assert instance.call("ACL", "SETUSER", "default", "resetchannels", "&twinring:copies") == OK
    fleet.start().write()
    wait_for_warning(fleet, "confirmed slowly, by WAIT, because the pool's Redis user lacks")
    assert counted(fleet.proxy, "copy_messages") == 0
    old = fleet.primary()
    old.kill()
    fleet.wait_promoted(old)
    fleet.check()


@pytest.mark.slow
def test_a_host_that_reaches_no_replica_takes_the_slow_path(own_network, world):
    plane = Plane(world, world.add(Ensemble(world.dir, "zk")).launch())
    fleet = Fleet(world, plane).start().write()
    [replica] = fleet.replicas()
    rule = ["INPUT", "-p", "tcp", "--dport", str(replica.port), "-m", "string", "--algo", "bm",
            "--string", "HELLO", "-j", "REJECT", "--reject-with", "tcp-reset"]
    subprocess.run(["iptables", "-w", "-A", *rule], check=True)
    replica.call("CLIENT", "KILL", "TYPE", "pubsub")
    wait_for_warning(fleet, "because the proxy cannot connect to a replica")
    subprocess.run(["iptables", "-w", "-D", *rule], check=True)
    wait_for(lambda: "confirmed slowly" not in fleet.operate("status").stdout, patience(30),
             "the warning to end")
    fleet.check()
    assert fleet.writers["s0"].errors == set()


@pytest.mark.parametrize("path", PROGRAMS)
def test_a_second_address_of_the_primary_confirms_nothing(world, path):
    [pair] = pairs(world, 1, path)
    assert pair.primary.call("CONFIG", "SET", "protected-mode", "no") == OK
    entry = pair.entry("s0")
    entry["replicas"].append(f"[::ffff:{pair.primary.host}]:{pair.primary.port}")
    spec = pool("redis", [], promoted_by="other", write_copies=2, timeout_ms=int(scaled(1000)))
    proxy = world.proxy({"p": {**spec, "servers": [entry]}}, threads=1)
    c = world.add(proxy.raw())
    write_by_message(proxy, c)
    wait_for(lambda: info(pair.primary, "stats")["pubsubshard_channels"] == "1", 10, "the alias")
    pair.replica.pause()
    assert c.resp("SET", "k", 2).startswith(b"-UNCONFIRMED")


def test_the_slow_path_works_without_a_further_connection(world):
    [pair] = pairs(world, 1)
    entry = {key: value for key, value in pair.entry("s0").items() if key != "replicas"}
    spec = pool("redis", [], promoted_by="other", write_copies=2, timeout_ms=int(scaled(2000)))
    proxy = world.proxy({"p": {**spec, "servers": [entry]}}, threads=1)
    c, direct = world.add(proxy.raw()), world.add(pair.primary.raw())
    wait_for(lambda: c.resp("EXISTS", "k") == b":0\r\n", patience(10), "the primary")
    assert direct.resp("CONFIG", "SET", "maxclients", 1) == OK
    for number in range(50):
        assert c.resp("SET", "k", number) == OK
        assert decode(pair.replica.call("GET", "k")) == b"%d" % number
    pair.replica.pause()
    assert c.resp("SET", "k", 0).startswith(b"-UNCONFIRMED")


def test_a_removed_replica_loses_its_subscribers(world, plane):
    fleet = Fleet(world, plane, copies=3).start(proxy_options=ONE_THREAD)
    write_by_message(fleet.proxy, world.add(fleet.proxy.raw()))
    removed = fleet.copies["s0"].pop()
    wait_for(lambda: info(removed, "stats")["pubsubshard_channels"] == "1", 10, "a subscriber")
    fleet.write_spec()
    wait_for(lambda: info(removed, "stats")["pubsubshard_channels"] == "0", patience(20), "its end")


def test_messages_come_again_after_each_change(world, plane):
    fleet = Fleet(world, plane, copies=3).start(proxy_options=ONE_THREAD).write()
    c = world.add(fleet.proxy.raw(timeout=scaled(60)))
    for replica in fleet.replicas():
        replica.kill()
        replica.restart()
        fleet.wait_whole()
    write_by_message(fleet.proxy, c)
    assert fleet.promote()["outcome"] == "done"
    fleet.wait_whole()
    write_by_message(fleet.proxy, c)
    old = fleet.primary()
    old.kill()
    fleet.wait_promoted(old)
    write_by_message(fleet.proxy, c)
    fleet.check()
