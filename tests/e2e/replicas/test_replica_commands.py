"""twinringctl adds, removes and promotes replicas, refuses what would lose keys, and shows each
server's copies."""

import json
import re
import subprocess

import pytest

from harness import env
from harness.env import patience, scaled, wait_for
from harness.pools.operated import CTL
from harness.processes.agent import Agent
from harness.processes.pairs import PROGRAMS, AnyRedis, Pair
from harness.processes.sentinels import Sentinel
from harness.processes.servers import start_all

FAILED, USAGE, REFUSED = 1, 2, 3
HEALTH = {"interval_ms": int(scaled(400)), "timeout_ms": int(scaled(400)), "fall": 3}


def some_redis(world, count):
    return start_all([world.add(AnyRedis(world.dir, world.name("redis"), PROGRAMS[0]))
                      for _ in range(count)])


def entry(name, host, *replicas):
    return {"name": name, "host": host.host, "port": host.port, "rack": "a",
            "replicas": [f"{r.text} b" for r in replicas]}


class Tree:
    """A directory with the storage pool p."""

    def __init__(self, world, servers, **options):
        self.world, self.path = world, world.dir / "tree"
        spec = {"protocol": "redis", "mode": "storage", "servers": servers, "health": HEALTH}
        (world.dir / "p.json").write_text(json.dumps({**spec, **options}))
        self.ctl("init")
        self.ctl("pool", "add", "p", "--from", world.dir / "p.json")

    def start(self):
        self.agent = self.world.add(
            Agent(self.world.dir, self.world.name("agent"), f"file:{self.path}")).launch()
        self.wait_good()
        return self

    def run(self, *words):
        argv = [CTL, "--source", f"file:{self.path}", "--run-dir", self.world.dir / "none", *words]
        return subprocess.run([str(a) for a in argv], capture_output=True, text=True, check=False,
                              errors="replace", timeout=scaled(90))

    def ctl(self, *words):
        done = self.run(*words)
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return done.stdout

    def refuses(self, *words, status=REFUSED):
        """Returns the message. The spec stays as it is."""
        before = self.spec_text()
        done = self.run(*words)
        assert done.returncode == status, (words, done.stdout, done.stderr)
        assert self.spec_text() == before
        return done.stderr

    def spec_text(self):
        return (self.path / "pools/p/spec").read_text()

    def server(self, name="s0"):
        [pool] = json.loads(self.ctl("--json", "servers", "p"))
        return next(s for s in pool["servers"] if s["server"] == name)

    def roles(self, name="s0"):
        return {c["address"]: c["role"] for c in self.server(name)["copies"]}

    def metric(self, name, **labels):
        """The values of the agent's series that have these labels."""
        found = re.findall(rf"^twinring_agent_{name}(?:{{(.*)}})? (\d+)$",
                           self.agent.http("/metrics"), re.M)
        return [int(value) for has, value in found
                if all(f'{k}="{v}"' in has for k, v in labels.items())]

    def wait_good(self):
        wait_for(lambda: self.run("status", "--check").returncode == 0, patience(30),
                 "status --check", every=0.1)

    def wait_status(self, text):
        def says():
            shown = self.ctl("status")
            return text in shown and shown
        return wait_for(says, patience(30), f"status to say {text!r}", every=0.1)


def test_bad_edits_are_refused_and_delete_nothing(world):
    primary, replica, foreign = some_redis(world, 3)
    tree = Tree(world, [entry("s0", primary, replica)])
    with foreign.client() as c:
        c.resp_all([("SELECT", 5), ("SET", "theirs", 1)])
    add = ("replica", "add", "p", "s0")
    assert "has 1 key and is not an instance of s0" in tree.refuses(*add, foreign.text)
    assert "is not an instance of s1" in tree.refuses("expand", "p", "127.0.0.1:1", "s1",
                                                      "--replicas", foreign.text)
    assert b"db5:keys=1" in foreign.call("INFO", "keyspace")
    foreign.call("FLUSHALL")
    for command in ("REPLICAOF", "CONFIG", "ACL"):
        foreign.call("ACL", "SETUSER", "default", "+@all", f"-{command}")
        assert f"refuses the command {command}" in tree.refuses(*add, foreign.text)
    assert "an address of s0 already" in tree.refuses(*add, replica.text)
    assert "same Redis" in tree.refuses(*add, f"localhost:{primary.port}")
    assert "no server 's9'" in tree.refuses("replica", "add", "p", "s9", foreign.text)
    assert "not HOST:PORT" in tree.refuses(*add, "nothing", status=USAGE)
    assert "--rack" in tree.refuses(*add, "127.0.0.1:1", "--rack", "a b", status=USAGE)
    assert "not HOST:PORT" in tree.refuses("expand", "p", "127.0.0.1:1", "s1", "--replicas",
                                           "127.0.0.1:2,", status=USAGE)
    assert "not an address of s0" in tree.refuses("replica", "remove", "p", "s0", foreign.text)
    assert "cannot be replaced" in tree.refuses("replace", "p", "s0", foreign.text)
    assert "no server 's0' in force" in tree.refuses("promote", "p", "s0")


def test_other_edits_keep_racks_and_replicas(world):
    primary, replica, new, newer = some_redis(world, 4)
    tree = Tree(world, [entry("s0", primary, replica)])
    tree.ctl("reweight", "p", "s0", 2)
    tree.ctl("pool", "set", "p", "primary_racks=[a, b]", "write_copies=2", "promoted_by=operator")
    tree.ctl("expand", "p", f"{new.text}:3", "s1", "--replicas", f"{newer.text} c")
    for shown in (tree.spec_text(), tree.ctl("pool", "show", "p", "--effective")):
        assert f"{replica.text} b" in shown and f"{newer.text} c" in shown
    assert f"~ s0 copies {primary.text} a, {replica.text} b -> {replica.text} b" in tree.ctl(
        "replica", "remove", "p", "s0", primary.text, "--dry-run")
    assert "1 server added: + s1" in tree.ctl("log")


def test_a_password_for_the_sentinels_is_not_shown(world):
    tree = Tree(world, ["127.0.0.1:1:1 s0"], sentinels=["127.0.0.1:2"],
                sentinel_auth={"password": "first-secret"})
    (world.dir / "next.json").write_text(tree.spec_text().replace("first-", "second-"))
    shown = tree.ctl("--json", "pool", "set", "p", "--from", world.dir / "next.json", "--dry-run")
    assert "hidden, another" in shown and "-secret" not in shown
    assert "-secret" not in tree.ctl("pool", "show", "p", "--effective")


@pytest.mark.parametrize("listed", [True, False])
def test_the_servers_are_asked_where_others_promote(world, listed):
    pair = Pair(world).wait_in_step()
    primary, replica = pair.primary, pair.replica
    # `host` is the replica, so the order of the addresses cannot give the right answer.
    servers = [entry("s0", replica, primary) if listed else entry("s0", primary)]
    tree = Tree(world, servers, promoted_by="other").start()
    server = tree.server()
    assert (server["primary"], server["protected"]) == (primary.text, True)
    assert tree.roles() == {primary.text: "primary", replica.text: "replica"}
    assert all(isinstance(c["lag_bytes"], int) for c in server["copies"])
    assert "promoted_by: other" in tree.refuses("promote", "p", "s0")
    assert "is the primary of s0" in tree.refuses("replica", "remove", "p", "s0", primary.text)
    replica.kill()
    wait_for(lambda: not tree.server()["protected"], patience(10), "the replica to be missed")
    assert tree.run("status", "--check").returncode == (FAILED if listed else 0)
    primary.kill()
    assert "DOWN" in tree.wait_status("s0 has no primary")
    assert tree.server()["primary"] is None


@pytest.mark.slow
def test_servers_follows_a_failover_of_sentinel(world):
    pair = Pair(world).wait_in_step()
    sentinel = world.add(Sentinel(world, pair.primary)).launch()
    tree = Tree(world, [f"{pair.primary.text}:1 s0"], sentinels=[sentinel.text]).start()
    assert tree.roles() == {pair.primary.text: "primary", pair.replica.text: "replica"}
    assert "SENTINEL FAILOVER s0" in tree.refuses("promote", "p", "s0")
    wait_for(lambda: sentinel.good_replicas() == 1, patience(30), "Sentinel to know the replica")
    pair.primary.kill()
    wait_for(lambda: tree.server()["primary"] == pair.replica.text, patience(30), "the failover")
    assert tree.roles() == {pair.primary.text: "away", pair.replica.text: "primary"}
    assert tree.server()["term"] > 0 and not tree.server()["protected"]
    assert tree.run("status", "--check").returncode == FAILED


def test_a_server_moves_to_another_redis_by_way_of_a_replica(world):
    old, new = some_redis(world, 2)
    tree = Tree(world, [f"{old.text}:1 s0"]).start()
    old.call("SET", "k", "v")
    assert (tree.server()["protected"], tree.roles()) == (False, {old.text: "primary"})
    assert "has no replicas" in tree.refuses("promote", "p", "s0")
    added = tree.run("replica", "add", "p", "s0", new.text, "--rack", "b", "--wait")
    assert added.returncode == 0 and "change their server" not in added.stderr, added.stderr
    server = tree.server()
    assert (server["primary"], server["protected"]) == (old.text, True)
    assert [(c["address"], c["rack"], c["role"]) for c in server["copies"]] == [
        (old.text, None, "primary"), (new.text, "b", "replica")]
    assert re.search(rf"{new.text} +b +replica +\d+ +\d+ +yes", tree.ctl("servers"))
    assert "1 server, 1 protected by replicas" in tree.ctl("status")
    assert tree.metric("server_protected", pool="p", server="s0") == [1]
    assert tree.metric("copy", address=new.text, rack="b", role="replica") == [1]
    assert len(tree.metric("copy_lag_bytes", address=new.text)) == 1

    assert "is the primary" in tree.refuses("replica", "remove", "p", "s0", old.text)
    assert "keeps its name" in tree.refuses("server", "rename", "p", "s0", "s9")
    assert "is not an instance of s0" in tree.refuses("promote", "p", "s0", "127.0.0.1:1")
    assert "already" in tree.ctl("promote", "p", "s0", old.text)
    tree.ctl("promote", "p", "s0", "--dry-run")
    assert "is not an instance of s0" in tree.refuses("promote", "p", "s0", "--if-primary",
                                                      "127.0.0.1:1")
    assert f"{old.text} is the primary" in tree.ctl("promote", "p", "s0", "--if-primary", new.text)
    assert not (tree.path / "pools/p/promote").exists()
    assert f"{new.text} is the primary of s0" in tree.ctl("promote", "p", "s0", "--wait")
    assert tree.server()["primary"] == new.text and tree.server()["term"] > server["term"]
    assert tree.metric("promotions_total") == [1]
    assert f" {new.text}" in tree.ctl("trace", "p", "k")
    tree.ctl("replica", "remove", "p", "s0", old.text, "--wait")
    assert tree.roles() == {new.text: "primary"}
    assert new.call("GET", "k") == b"$1\r\nv\r\n"
    tree.wait_good()


def test_a_copy_that_stops_gives_up_its_role_once(world):
    old, new = some_redis(world, 2)
    tree = Tree(world, [entry("s0", old, new)]).start()
    for _ in range(2):
        said = tree.ctl("promote", "p", "s0", "--wait", "--if-primary", old.text)
        assert f"{new.text} is the primary of s0" in said
    assert tree.metric("promotions_total") == [1]


def test_status_gives_the_command_when_nobody_can_be_promoted(world):
    primary, replica = some_redis(world, 2)
    tree = Tree(world, [entry("s0", primary, replica)]).start()
    replica.kill()
    shown = tree.wait_status(f"s0 is not protected: no replica is in sync: {replica.text}")
    assert "AT RISK" in shown
    assert tree.run("status", "--check").returncode == FAILED
    assert tree.metric("server_protected") == [0] and tree.metric("server_has_primary") == [1]
    wait_for(lambda: primary.call("GET", "twinring:copies") == b"$1\r\n1\r\n", patience(20),
             "the primary to go on alone")
    primary.kill()
    replica.restart()
    shown = tree.wait_status("twinringctl promote p s0 --lose-writes")
    assert "DOWN" in shown and tree.server()["primary"] is None
    assert tree.metric("server_needs_operator") == [1] and tree.metric("server_has_primary") == [0]
    assert "--lose-writes" in tree.refuses("promote", "p", "s0", "--wait")
    tree.ctl("promote", "p", "s0", "--lose-writes", "--wait")
    assert tree.server()["primary"] == replica.text


@pytest.mark.slow
def test_an_operator_promotes_and_a_new_server_comes_with_replicas(world):
    primary, replica, new, newer = some_redis(world, 4)
    tree = Tree(world, [entry("s0", primary, replica)], promoted_by="operator").start()
    tree.ctl("expand", "p", new.text, "s1", "--replicas", newer.text, "--wait")
    assert tree.roles("s1") == {new.text: "primary", newer.text: "replica"}
    primary.kill()
    tree.wait_status("run: twinringctl promote p s0\n")
    tree.ctl("promote", "p", "s0", replica.text, "--wait")
    assert tree.server()["primary"] == replica.text
    tree.agent.stop()
    assert tree.server("s1")["primary"] == new.text
    assert "no agent coordinates" in tree.server("s1")["why_unprotected"]


@pytest.mark.slow
def test_the_wait_for_a_replica_that_is_down_ends(world):
    primary, replica = some_redis(world, 2)
    tree = Tree(world, [f"{primary.text}:1 s0"]).start()
    replica.kill()
    done = tree.run("replica", "add", "p", "s0", replica.text, "--wait")
    assert done.returncode == FAILED
    assert f"no longer waiting: {replica.text} is away" in done.stderr


@pytest.mark.slow
def test_the_coordinator_takes_over_from_sentinel(world):
    """In one step, and while `host` is not the primary."""
    pair = Pair(world).wait_in_step()
    sentinel = world.add(Sentinel(world, pair.primary)).launch()
    pair.primary.call("SET", "k", "v")
    tree = Tree(world, [entry("s0", pair.replica, pair.primary)], sentinels=[sentinel.text]).start()
    sentinel.call("SENTINEL", "REMOVE", "s0")
    tree.ctl("pool", "set", "p", "sentinels=", "sentinel_auth=", "promoted_by=agent")
    tree.wait_good()
    assert tree.roles() == {pair.primary.text: "primary", pair.replica.text: "replica"}
    pair.primary.kill()
    wait_for(lambda: tree.server()["primary"] == pair.replica.text, patience(30), "a promotion")
    assert pair.replica.call("GET", "k") == b"$1\r\nv\r\n"


@pytest.mark.slow
def test_the_manual_names_all_rights_that_replicas_need(world):
    manual = (env.ROOT / "deploy/doc/reference/servers.md").read_text()
    rules = re.search(r"^ACL SETUSER twinring on >PASSWORD (.*)$", manual, re.M)[1].split()
    rules += re.search(r"As rules of an ACL: `(.*?)`", manual)[1].split()
    first, second = some_redis(world, 2)
    for copy in (first, second):
        assert copy.call("ACL", "SETUSER", "twinring", "on", ">pw", *rules) == b"+OK\r\n"
    tree = Tree(world, [entry("s0", first, second)], auth={"user": "twinring", "password": "pw"})
    tree.start().ctl("promote", "p", "s0", "--wait")
    tree.wait_good()
    second.kill()
    wait_for(lambda: tree.server()["primary"] == first.text, patience(30), "a promotion")


@pytest.mark.slow
def test_a_backup_is_restored_as_the_manual_says(world):
    primary, replica = some_redis(world, 2)
    tree = Tree(world, [entry("s0", primary, replica)]).start()
    primary.call("SET", "k", "saved")
    primary.call("SAVE")
    primary.call("SET", "k", "spoilt")
    tree.ctl("replica", "remove", "p", "s0", replica.text, "--wait")
    primary.kill()
    primary.restart()
    replica.kill()
    (world.dir / f"{replica.name}.rdb").unlink(missing_ok=True)
    replica.restart()
    tree.ctl("replica", "add", "p", "s0", replica.text, "--wait")
    assert primary.call("GET", "k") == replica.call("GET", "k") == b"$5\r\nsaved\r\n"
