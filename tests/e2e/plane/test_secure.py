"""twinringctl secure closes a tree that began open, and all who lack the digest are told so."""

import contextlib
import json
import os
import subprocess
import threading
import time
from pathlib import Path

import pytest
from kazoo.exceptions import NoAuthError, NoNodeError
from kazoo.security import make_acl, make_digest_acl

from harness import env
from harness.env import wait_for
from harness.pools.operated import PATIENT, PATIENT_MOVING
from harness.processes.agent import Agent, Plane
from harness.processes.ctl import CTL, ctl, ctl_json
from harness.processes.last_release import released_programs
from harness.processes.proxy import servers_of
from harness.processes.servers import Redis, start_all
from harness.processes.zookeeper import Ensemble

FAILED, USAGE, REFUSED = 1, 2, 3
SPEC = {"protocol": "redis", "mode": "cache", "servers": ["127.0.0.1:1:1 a"]}
WITH_PASSWORD = {**SPEC, "auth": {"password": "s3cret"}}
OPEN = [make_acl("world", "anyone", all=True)]
LONG_SESSION = {"session_timeout_ms": 60000}
WARNING = "the tree is open to everybody"


def secret_file(world, name="digest", text="ops:secret\n"):
    path = world.dir / name
    path.write_text(text)
    path.chmod(0o400)
    return path


def add_pool(world, plane, spec, *options, name="p"):
    path = world.dir / "spec.json"
    path.write_text(json.dumps(spec))
    return ctl("-s", plane.source, *options, "pool", "add", name, "--from", path)


@pytest.fixture
def tree(world, zookeeper):
    """Made without a digest. The test's own session has it."""
    plane = Plane(world, zookeeper, init=False)
    plane.zk.add_auth("digest", "ops:secret")
    ctl("-s", plane.source, "init")
    return plane


def paths_of(zk, path="/"):
    with contextlib.suppress(NoNodeError):
        children = zk.get_children(path)
        yield path
        for name in children:
            yield from paths_of(zk, f"{path.rstrip('/')}/{name}")


def assert_closed(plane):
    """Returns the number of nodes."""
    paths = list(paths_of(plane.zk))
    with plane.ensemble.client(plane.chroot) as stranger:
        for path in paths:
            for attempt in (stranger.get, stranger.get_children, lambda p: stranger.set(p, b"x"),
                            lambda p: stranger.create(f"{p.rstrip('/')}/new"),
                            lambda p: stranger.set_acls(p, OPEN)):
                with pytest.raises((NoAuthError, NoNodeError)):
                    attempt(path)
                    pytest.fail(f"{path} is open")
    return len(paths)


def test_every_node_is_closed_whatever_its_name(world, tree):
    digest = secret_file(world)
    assert WARNING in add_pool(world, tree, WITH_PASSWORD).stderr
    for path in ("later/release/node", ".hidden/#odd~", "pools/p/caf\u00e9 x", "cluster/child"):
        tree.put(path, b"")
    tree.zk.create("shared", acl=[make_digest_acl("ops", "secret", all=True),
                                  make_digest_acl("guest", "x", all=True)])
    tree.zk.create("closed", acl=[make_digest_acl("ops", "secret", all=True)])
    tree.put("closed/open", b"")
    words = ("-s", tree.source, "-d", digest)
    assert "twinringctl secure" in ctl(*words, "init").stderr
    assert "needs the digest" in ctl("-s", tree.source, "secure", expect=USAGE).stderr

    count = len(list(paths_of(tree.zk)))
    assert ctl_json(*words, "secure", "--dry-run") == {
        "nodes": count, "closed": count - 1, "left": {}, "written": False}
    [warning] = [line for line in ctl(*words, "status").stdout.splitlines() if WARNING in line]
    assert "pools/p/spec" in warning and "s3cret" not in warning
    advice = warning.partition(": twinringctl ")[2].split()
    assert f"{count - 1} nodes closed" in ctl(*words, *advice).stdout
    assert assert_closed(tree) == count
    assert [a.id.id.split(":")[0] for a in tree.zk.get_acls("shared")[0]] == ["ops"]
    assert "open_tree" not in ctl_json(*words, "status") and not ctl(*words, "init").stderr
    assert ctl_json(*words, "secure")["closed"] == 0

    for command in (["status"], ["servers"], ["log"], ["pool", "show", "p"], ["pool", "list"],
                    ["pool", "set", "p", "timeout_ms=1"], ["validate", "p"], ["init"]):
        said = ctl("-s", tree.source, *command, expect=FAILED)
        assert "is closed: give its digest" in said.stderr and "BROKEN" not in said.stdout
    other = secret_file(world, "other", "ops:wrong\n")
    for command in ("status", "secure"):
        said = ctl("-s", tree.source, "-d", other, command, expect=FAILED)
        assert "is not the one" in said.stderr


def test_status_warns_while_any_node_holds_a_password(world, tree):
    def found():
        return ctl_json("-s", tree.source, "-d", digest, "status").get("open_tree")

    digest = secret_file(world)
    add_pool(world, tree, {**SPEC, "auth": {"password_file": "/etc/p.password"}}, name="filed")
    assert not found()
    add_pool(world, tree, WITH_PASSWORD)
    assert found()["password_in"] == "pools/p/spec"
    ctl("-s", tree.source, "pool", "set", "p", "auth.password=", "auth.password_file=/p.password")
    assert found()["password_in"].startswith("pools/p/history/")
    ctl("-s", tree.source, "-d", digest, "secure")
    assert not found()
    tree.zk.set_acls("/", OPEN)  # as after an interrupted run
    assert found()["open_node"] == "/"


def test_a_node_that_cannot_be_closed_is_named(world, tree):
    tree.zk.create("foreign", acl=[make_acl("world", "anyone", read=True)])
    done = ctl("-s", tree.source, "-d", secret_file(world), "secure", expect=FAILED)
    assert "foreign is left as it is" in done.stderr and "1 left" in done.stdout


def test_a_reader_of_a_partly_closed_tree_is_told_so(world, tree):
    add_pool(world, tree, SPEC)
    tree.agent(**LONG_SESSION)
    tree.wait_status("ok", seconds=30)
    for path in (f"pools/p/rings/{tree.state()['ring']}",
                 f"lock/coordinator/{tree.names('lock/coordinator')[0]}"):
        tree.zk.set_acls(path, [make_digest_acl("ops", "secret", all=True)])
        done = ctl("-s", tree.source, "status", expect=FAILED)
        assert "is closed: give its digest" in done.stderr and not done.stdout
        tree.zk.set_acls(path, OPEN)


def test_agents_that_would_be_locked_out_are_named(world, tree):
    digest = secret_file(world)
    add_pool(world, tree, SPEC)
    wrong = secret_file(world, "other", "ops:wrong\n")
    good, other = (tree.agent(digest_file=str(file), **LONG_SESSION) for file in (digest, wrong))
    plain = tree.agent(reread_ms=1000, **LONG_SESSION)
    wait_for(lambda: len(tree.names("live")) == len(tree.names("agents")) == 3, 30, "the agents")
    words = ("-s", tree.source, "-d", digest, "secure")
    said = ctl(*words, expect=REFUSED).stderr
    assert f"{plain.id} runs without a digest" in said and good.id not in said
    assert f"{other.id} runs with another digest" in said
    assert tree.zk.get_acls("cluster")[0][0].id.scheme == "world"
    other.stop()
    wait_for(lambda: other.id not in tree.names("live"), 90, "its session to end")
    assert f"{other.id} is not running" in ctl(*words, "--force").stderr
    assert_closed(tree)
    wait_for(lambda: "this agent has no digest: set `digest_file`" in plain.log(), 30, "the log")
    wait_for(lambda: "does not have its digest" in plain.http("/status.json"), 30, "the page")


def test_source_and_digest_come_from_the_agents_file(world, tree):
    digest = secret_file(world)
    if os.geteuid() == 0:
        os.chown(digest, 12345, -1)  # as the package's user owns it
    agent = Agent(world.dir, "host", tree.source, digest_file=str(digest), newer_option=1)
    agent.write_config()
    config = ("--agent-config", agent.config_path)
    add_pool(world, tree, SPEC, *config)
    # Agents without the digest still work in this tree.
    assert tree.zk.get_acls("pools/p/spec")[0][0].id.scheme == "world"
    ctl(*config, "secure")
    add_pool(world, tree, SPEC, *config, name="q")
    assert_closed(tree)
    assert [p["pool"] for p in ctl_json(*config, "status")["pools"]] == ["p", "q"]
    ctl(*config, "-d", digest, "pool", "list")
    # Only the agent's own source gets its digest.
    assert "give its digest" in ctl(*config, "-s", f"{tree.source}/", "log", expect=FAILED).stderr
    digest.unlink()
    assert f"cannot read its digest in {digest}" in ctl(*config, "log", expect=FAILED).stderr
    agent.config_path.write_text("source: [\n")
    assert f"{agent.config_path}:2:1" in ctl(*config, "log", expect=USAGE).stderr


def test_a_host_with_a_digest_makes_no_open_tree(world, zookeeper, monkeypatch):
    monkeypatch.delenv("TWINRING_OPEN_TREE")
    plane = Plane(world, zookeeper, init=False)
    plane.zk.add_auth("digest", "ops:secret")
    digest, path = secret_file(world), world.dir / "agent.yml"
    config = ("--agent-config", path)
    for source, file in [(None, digest), ("zk:127.0.0.1:1/other", digest),
                         (plane.source, world.dir / "unreadable")]:
        path.write_text(json.dumps({"digest_file": str(file), "source": source}))
        for words in (["init"], ["pool", "add", "p", "servers=[127.0.0.1:1:1]"]):
            said = ctl(*config, "-s", plane.source, *words, expect=REFUSED).stderr
            assert "would be open to everybody" in said
    assert list(paths_of(plane.zk)) in ([], ["/"])
    path.write_text(json.dumps({"digest_file": str(digest)}))
    monkeypatch.setenv("TWINRING_SOURCE", plane.source)
    subprocess.run([CTL, *config, "init"], check=True, timeout=60)
    assert plane.zk.get_acls("cluster")[0][0].id.scheme == "digest"


def test_a_directory_is_refused(world):
    ctl("-s", f"file:{world.dir}/tree", "init")
    said = ctl("-s", f"file:{world.dir}/tree", "secure", expect=REFUSED)
    assert "is for ZooKeeper" in said.stderr


@pytest.mark.slow
def test_without_a_chroot_the_nodes_of_other_programs_stay_open(world):
    ensemble = world.add(Ensemble(world.dir, "zk")).launch()
    words = ("-s", ensemble.source(), "-d", secret_file(world), "secure")
    ctl("-s", ensemble.source(), "init")
    with ensemble.client() as zk:
        zk.create("/kafka/brokers", makepath=True)
        zk.create("/usage/told", makepath=True)  # ours, as after `twinringctl slow`
        assert list(ctl_json(*words, expect=FAILED)["left"]) == ["kafka"]
        zk.get("/kafka/brokers")
        zk.create("/more")
        with pytest.raises(NoAuthError):
            zk.get("/pools")
        ctl(*words, "--all")
        zk.get("/zookeeper")
        for path in ("/", "/kafka/brokers"):
            with pytest.raises(NoAuthError):
                zk.get(path)


class Load:
    """Writes a key at one proxy and reads it at the next, until it is stopped."""

    KEYS = 300

    def __init__(self, proxies):
        self.clients = [proxy.raw(timeout=env.scaled(60)) for proxy in proxies]
        self.rounds, self.wrong, self.ends = 0, [], threading.Event()
        for client in self.clients:
            assert client.resp("AUTH", "s3cret") == b"+OK\r\n"
        for _ in range(self.KEYS):
            self.step()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def step(self):
        n, key = self.rounds, f"key{self.rounds % self.KEYS}"
        replies = (self.clients[n % 2].resp("SET", key, f"{n:09}"),
                   self.clients[1 - n % 2].resp("GET", key))
        if replies != (b"+OK\r\n", b"$9\r\n%09d\r\n" % n):
            self.wrong.append(replies)
        self.rounds += 1

    def run(self):
        try:
            while not self.ends.wait(0.005):
                self.step()
        except Exception as e:
            self.wrong.append(e)

    def go_on(self):
        goal = self.rounds + 50
        wait_for(lambda: self.rounds >= goal or self.wrong, 60, "more requests")
        assert not self.wrong

    def stop(self):
        self.ends.set()
        self.thread.join()
        for client in self.clients:
            client.close()


class Fleet:
    """Two hosts and a store with a password, made by the programs in this folder."""

    def __init__(self, world, zookeeper, programs):
        self.plane = Plane(world, zookeeper, init=False)
        self.plane.zk.add_auth("digest", "ops:secret")
        self.digest = secret_file(world)
        self.servers = [world.add(Redis(world.dir, f"r{i}", password="s3cret")) for i in range(4)]
        start_all(self.servers)
        spec = world.dir / "spec.json"
        spec.write_text(json.dumps({
            "protocol": "redis", "mode": "storage", "auth": {"password": "s3cret"}, **PATIENT,
            "servers": servers_of(self.servers[:2]), "moving": PATIENT_MOVING}))
        for words in (["init"], ["pool", "add", "p", "--from", spec]):
            subprocess.run([programs / CTL.name, "-s", self.plane.source, *words], check=True,
                           capture_output=True, timeout=env.scaled(60))
        self.agents = [self.plane.agent_unstarted(**LONG_SESSION) for _ in range(2)]
        self.proxies = [self.plane.proxy_unstarted(agent, threads=1) for agent in self.agents]
        for process in self.agents + self.proxies:
            process.argv[0] = programs / Path(process.argv[0]).name
            process.launch()
        self.plane.wait_status("ok", seconds=60)
        self.load = world.add(Load(self.proxies))

    def ctl(self, *words):
        return ctl("--agent-config", self.agents[0].config_path, *words).stdout

    def give_digest(self, agent, programs):
        agent.stop()
        agent.options["digest_file"] = str(self.digest)
        agent.argv[0] = programs / Path(agent.argv[0]).name
        agent.launch()
        wait_for(lambda: (self.plane.read(f"live/{agent.id}") or {}).get("pid") == agent.popen.pid,
                 60, "its session")

    def close_while_keys_move(self, meanwhile):
        self.ctl("pool", "set", "p", "moving.keys_per_s=1")
        self.ctl("expand", "p", self.servers[3].text, "s3")
        wait_for(lambda: (self.plane.status().get("transition") or {}).get("phase") == "dual",
                 60, "keys to move")
        self.ctl("transition", "pause", "p")  # so that the change outlasts a slow machine
        wait_for(lambda: self.plane.status()["transition"]["paused"], 60, "the pause")
        meanwhile()
        self.load.go_on()
        assert WARNING in self.ctl("status") and self.plane.state()["transition"]
        self.ctl("transition", "resume", "p")
        assert "only the digest" in self.ctl("secure")
        self.ctl("pool", "set", "p", "moving.keys_per_s=0")
        self.plane.wait_status("ok", seconds=120)
        self.load.go_on()
        self.load.stop()
        assert not self.load.wrong and self.servers[3].call("KEYS", "key*") != b"*0\r\n"
        assert assert_closed(self.plane) > 20 and WARNING not in self.ctl("status")


def test_rings_change_while_only_some_agents_have_the_digest(world, zookeeper):
    fleet = Fleet(world, zookeeper, CTL.parent)
    fleet.give_digest(fleet.agents[0], CTL.parent)
    fleet.agents[1].stop()  # so that the agent with the digest coordinates
    fleet.agents[1].launch()
    wait_for(lambda: f"coordinator: {fleet.agents[0].id}" in fleet.ctl("status"), 60, "its turn")
    fleet.ctl("expand", "--wait", "p", fleet.servers[2].text, "s2")
    fleet.close_while_keys_move(lambda: fleet.give_digest(fleet.agents[1], CTL.parent))


@pytest.mark.slow
@pytest.mark.parametrize("agents", ["old", "new"])
def test_an_older_tree_is_closed_under_load_while_keys_move(world, zookeeper, agents):
    released = released_programs()
    fleet = Fleet(world, zookeeper, released)

    def give_digests():
        for agent in fleet.agents:
            fleet.give_digest(agent, released if agents == "old" else CTL.parent)
            fleet.load.go_on()
    fleet.close_while_keys_move(give_digests)


SLOW_START = """
/* LD_PRELOAD: the thread that has just opened ZooKeeper's handle stalls. */
#include <unistd.h>
int zoo_set_servers_resolution_delay(void *handle, int ms) { return usleep(100000); }
"""


def test_the_digest_counts_if_zookeeper_has_refused_the_first_connection(world, tree):
    digest = secret_file(world)
    ctl("-s", tree.source, "-d", digest, "secure")
    library = world.dir / "slow_start.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-xc", "-"], input=SLOW_START,
                   text=True, check=True)
    relay = world.relay(tree.ensemble.servers[0].addr)
    relay.refuse()
    run = ["env", f"LD_PRELOAD={library}", "ASAN_OPTIONS=verify_asan_link_order=0"]
    agent = world.add(Agent(world.dir, "late", f"zk:{relay.text}{tree.chroot}", run=run,
                            digest_file=str(digest))).launch()
    wait_for(lambda: "refused" in agent.log(), 20, "the refusal")
    time.sleep(0.2)  # the stall
    relay.listen()
    wait_for(lambda: "late" in tree.zk.get_children("/live"), 30, "the agent")
