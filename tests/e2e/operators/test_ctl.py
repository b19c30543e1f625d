"""twinringctl: every command, on a directory of files and on a real ZooKeeper."""

import fcntl
import getpass
import json
import os
import re
import socket
import subprocess

import pytest
from kazoo.exceptions import NoNodeError

from harness import env
from harness.env import scaled, wait_for
from harness.pools.operated import CTL
from harness.processes.agent import Agent
from harness.processes.ctl_tree import (AWAY, CONFLICT, FAILED, OK, REFUSED, SPEC, USAGE, FileTree,
                                        Following, Tree)
from harness.processes.proxy import pool
from harness.processes.zookeeper import Ensemble


class ZooKeeperTree(Tree):
    count = 0

    def __init__(self, world, ensemble, client):
        ZooKeeperTree.count += 1
        self.client, self.chroot = client, f"/ctl-{os.getpid()}-{ZooKeeperTree.count}"
        super().__init__(world, ensemble.source(self.chroot))

    def write(self, path, text):
        path = f"{self.chroot}/{path}"
        try:
            self.client.set(path, text.encode())
        except NoNodeError:
            self.client.create(path, text.encode(), makepath=True)

    def read(self, path):
        return self.client.get(f"{self.chroot}/{path}")[0].decode()

    def exists(self, path):
        return self.client.exists(f"{self.chroot}/{path}") is not None


@pytest.fixture(scope="module")
def zookeeper(zookeeper):
    with zookeeper.client() as client:
        yield zookeeper, client


@pytest.fixture(params=["file", "zookeeper"])
def tree(request, world):
    if request.param == "file":
        return FileTree(world)
    return ZooKeeperTree(world, *request.getfixturevalue("zookeeper"))


@pytest.fixture
def files(world):
    return FileTree(world)


# --- the command line --------------------------------------------------------------------------

# --help lists them by task, each behind two blanks.
HELP = subprocess.run([CTL, "--help"], capture_output=True, text=True).stdout if CTL.exists() else ""
COMMANDS = [line[2:].split("  ")[0].strip()
            for line in HELP.split("Options of all commands:")[0].splitlines() if line[:2] == "  "]


def words_of(command):
    return [w for w in command.split() if w.islower() and not set(w) & set("[:") and w[0] != "-"]


@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_has_help(files, command):
    out = files.out(*words_of(command), "--help")
    assert out.startswith(f"usage: twinringctl {' '.join(words_of(command))}")
    assert "--source" in out


@pytest.mark.parametrize("args", [
    [], ["nonsense"], ["pool"], ["pool", "nonsense"], ["pool", "add"], ["--nonsense"],
    ["pool", "list", "extra"], ["pool", "list", "--dry-run"], ["status", "--timeout", "soon"],
    ["status", "--json=yes"], ["reweight", "p", "s", "0"], ["log", "-n", "-3"],
    ["pool", "set", "p", "auth.password=x"], ["pool", "set", "p"], ["export", "--format", "x"]])
def test_wrong_usage_exits_with_2(files, args):
    files.alpha()
    args = ["alpha" if a == "p" else "s1" if a == "s" else a for a in args]
    assert "twinringctl: " in files.err(*args, expect=USAGE)


@pytest.mark.parametrize("typed,meant", [
    (["statsu"], "status"), (["pool", "lsit"], "pool list"), (["expnad", "p"], "expand")])
def test_a_mistyped_command_is_recognized(files, typed, meant):
    assert f"did you mean '{meant}'?" in files.err(*typed, expect=USAGE)


def test_a_tree_that_does_not_exist_is_said_to_be_missing(tree):
    for args in (["status"], ["pool", "list"], ["log"], ["expand", "p", "127.0.0.4:1", "s4"]):
        assert "there is no tree of Twinring" in tree.err(*args, expect=REFUSED)
    tree("init")
    assert tree.out("pool", "list") == "no pools\n"


def test_the_source_comes_from_the_environment_too(world):
    plain = [str(CTL), "pool", "list"]
    environment = {k: v for k, v in os.environ.items() if k != "TWINRING_SOURCE"}
    done = subprocess.run(plain, env=environment, capture_output=True, text=True)
    assert done.returncode == USAGE and "--source" in done.stderr
    environment["TWINRING_SOURCE"] = f"file:{world.dir}/tree"
    (world.dir / "tree" / "pools").mkdir(parents=True)
    done = subprocess.run(plain, env=environment, capture_output=True, text=True)
    assert done.returncode == OK and done.stdout == "no pools\n"


def test_a_source_that_is_away_exits_with_5(world, files):
    files.source = "zk:127.0.0.1:1"
    assert "proxies keep serving" in files.err("status", "--timeout", "1", expect=AWAY)
    for source, code in (("zk:127.0.0.1:1", AWAY), ("http:x", USAGE), ("zk:nonsense", USAGE)):
        done = subprocess.run([CTL, "--source", source, "--timeout", "1", "pool", "list"],
                              capture_output=True, text=True, timeout=scaled(30))
        assert done.returncode == code, done


def test_a_digest_file_that_others_may_read_is_refused(files):
    files("init")
    path = files.file("digest", "ops:secret\n")
    for mode, code in ((0o644, USAGE), (0o640, USAGE), (0o600, OK), (0o400, OK)):
        path.chmod(mode)
        files("--digest-file", path, "pool", "list", expect=code)
    path.chmod(0o600)
    path.write_text("nonsense")
    files("--digest-file", path, "pool", "list", expect=USAGE)
    files("--digest-file", path.parent / "none", "pool", "list", expect=USAGE)


# --- init --------------------------------------------------------------------------------------

def test_init_makes_the_tree_once(tree):
    assert tree.json("init", "--dry-run")["new"] is True
    assert not tree.exists("cluster")
    first = tree.json("init")
    assert first["new"] is True and first["nodes_made"] > 0
    body = json.loads(tree.read("cluster"))
    assert body == {"format": 1, "lineage": first["lineage"]}
    again = tree.json("init")
    assert again == {"lineage": first["lineage"], "new": False, "nodes_made": 0}
    tree.write("cluster", '{"format": 2, "lineage": "x"}')
    tree("init", expect=REFUSED)


def test_with_a_digest_nobody_else_may_read_or_write(world, zookeeper):
    ensemble, client = zookeeper
    tree = ZooKeeperTree(world, ensemble, client)
    digest = tree.file("digest", "ops:secret\n")
    digest.chmod(0o600)
    tree("--digest-file", digest, "init")
    tree("--digest-file", digest, "pool", "add", "alpha", "--from", tree.file("a.yml", SPEC))
    assert "s1" in tree.out("--digest-file", digest, "pool", "show", "alpha")
    tree("pool", "show", "alpha", expect=FAILED)
    tree("pool", "remove", "alpha", "--yes", expect=FAILED)
    with ensemble.client() as own:
        own.add_auth("digest", "ops:secret")
        for path in ("cluster", "pools", "live", "pools/alpha", "pools/alpha/spec"):
            acls = own.get_acls(f"{tree.chroot}/{path}")[0]
            assert [a.id.scheme for a in acls] == ["digest"]


# --- pools -------------------------------------------------------------------------------------

def test_a_pool_is_added_shown_listed_and_removed(tree):
    tree.alpha()
    assert tree.out("pool", "show", "alpha") == SPEC == tree.read("pools/alpha/spec")
    shown = tree.json("pool", "show", "alpha")
    assert shown["version"] == 0 and shown["spec"]["timeout_ms"] == 200 and shown["issues"] == []
    effective = json.loads(tree.out("pool", "show", "alpha", "--effective"))
    assert shown["spec"]["health"]["fall"] == 11 and "fall" not in effective["health"]
    assert effective["health"]["rise"] == 5 and len(effective["servers"]) == 3
    tree("pool", "add", "alpha", "--from", tree.file("a.yml", SPEC), expect=REFUSED)
    tree("pool", "add", "beta", "--from", "-", "protocol=redis", "mode=cache", stdin=SPEC)
    assert [(p["pool"], p["protocol"], p["servers"]) for p in tree.json("pool", "list")] == [
        ("alpha", "memcached", 3), ("beta", "redis", 3)]
    assert tree.out("pool", "list").splitlines()[1].split() == [
        "alpha", "memcached", "cache", "3", "0", "new"]

    tree.apply("alpha")
    tree("pool", "remove", "alpha", expect=REFUSED)
    tree("pool", "remove", "alpha", "--yes", "--dry-run")
    assert tree.exists("pools/alpha/spec") and not tree.exists("removed/alpha")
    tree("pool", "remove", "alpha", "--yes")
    assert not tree.exists("pools/alpha") and tree.exists("removed/alpha")
    tree("pool", "remove", "alpha", "--yes", expect=REFUSED)
    tree("pool", "show", "alpha", expect=REFUSED)
    tree.alpha()
    assert tree.exists("pools/alpha/spec") and not tree.exists("removed/alpha")


@pytest.mark.parametrize("name", ["", "a/b", ".a", "#a", "a~", "a\nb", "x" * 256])
def test_names_that_no_pool_can_have(files, name):
    files("pool", "add", name, "--from", files.file("a.yml", SPEC), expect=REFUSED)


def test_nothing_invalid_is_written(tree):
    tree.alpha()
    cases = [
        (["pool", "set", "alpha", "timeout_ms=soon"], "pools/alpha/spec:8:"),
        (["pool", "set", "alpha", "tiemout_ms=1"], "did you mean 'timeout_ms'"),
        (["pool", "set", "alpha", "failover=pool:none"], "'none'"),
        (["pool", "set", "alpha", 'servers=["127.0.0.9:1:1 s1"]'], "confirm_shrink_to: 1"),
        (["pool", "set", "alpha", "transition=three_ring"], "three_ring"),
        (["expand", "alpha", "nonsense", "s4"], "nonsense"),
        (["expand", "alpha", "127.0.0.1:11211", "s9"], "is in the pool twice, under two names"),
        (["shrink", "alpha", "s9"], "no server 's9'"),
        (["server", "eject", "alpha", "s9"], "no server 's9'"),
    ]
    for args, why in cases:
        assert why in tree.err(*args, expect=REFUSED)
    bad = tree.file("bad.yml", "servers:\n  - h:1\n  - [\nx: 1\n")
    assert "bad.yml:" in tree.err("pool", "set", "alpha", "--from", bad, expect=REFUSED)
    assert "bad.yml:" in tree.err("pool", "add", "beta", "--from", bad, expect=REFUSED)
    assert tree.read("pools/alpha/spec") == SPEC
    assert not tree.exists("pools/beta")


@pytest.mark.parametrize("address", ["127.0.0.300:11215", "1.2.3.4.5:1", "[::zz]:1"])
def test_impossible_addresses_are_refused(files, address):
    files.alpha()
    for args in (["expand", "alpha", address, "s4"], ["replace", "alpha", "s1", address]):
        assert "is not an IP address" in files.err(*args, expect=REFUSED)
    assert files.read("pools/alpha/spec") == SPEC
    files.write("pools/alpha/spec", SPEC.replace("127.0.0.1", "127.0.0.300"))
    files("pool", "set", "alpha", "timeout_ms=1")  # what is there already prevents nothing else


def test_edits_keep_comments(tree):
    tree.alpha()
    tree("pool", "set", "alpha", "timeout_ms=300", "health.fall=5", "hash_tag={}")
    tree("expand", "alpha", "127.0.0.4:11211:2", "s4")
    tree("reweight", "alpha", "s1", "3")
    tree("replace", "alpha", "s2", "[::1]:11212")
    tree("server", "eject", "alpha", "s3")
    tree("server", "pin", "alpha", "s1")
    assert tree.out("pool", "show", "alpha") == """\
# alpha: sessions
protocol: memcached   # text
servers:
  - 127.0.0.1:11211:3 s1   # rack a
  - "[::1]:11212:1 s2"
  # the new box
  - 127.0.0.3:11211:1 s3
  - 127.0.0.4:11211:2 s4
timeout_ms: 300
on_error: error
health:
  fall: 5
hash_tag: "{}"
pins:
  s3: out
  s1: in
"""
    tree("server", "restore", "alpha", "s3")
    assert "twinringctl server restore alpha s1" in tree.err("shrink", "alpha", "s1", expect=REFUSED)
    tree("server", "restore", "alpha", "s1")
    tree("shrink", "alpha", "s1")
    tree("pool", "set", "alpha", "health.fall=", "hash_tag=", "timeout_ms=")
    text = tree.out("pool", "show", "alpha")
    assert "pins" not in text and "timeout_ms" not in text and "# the new box" in text
    spec = tree.json("pool", "show", "alpha")["spec"]
    assert [s["name"] for s in spec["servers"]] == ["s2", "s3", "s4"]
    assert spec["health"]["fall"] == 11 and spec["pins"] == {}


def test_a_text_that_must_be_written_anew_is_announced(files):
    files("pool", "add", "alpha", "--from", "-",
          stdin="# note\nservers: [a:1, b:1]\nhealth:\ntimeout_ms: 5\n", expect=REFUSED)
    files("pool", "add", "alpha", "--from", "-", stdin="# note\nservers: [a:1, {host: b, port: 1}]\n")
    assert "nothing to change" in files.out("pool", "set", "alpha", "servers=" + json.dumps(
        ["a:1", {"host": "b", "port": 1}]))
    err = files.err("pool", "add", "beta", "--from", "-", "health.fall=2",
                    stdin="# note\nhealth:\nservers: [a:1]\n")
    assert "rewritten" in err
    assert files.json("pool", "show", "beta")["spec"]["health"]["fall"] == 2


def test_a_server_keeps_its_keys_when_its_derived_name_would_change(files):
    files("init")
    files("pool", "add", "p", "--from", "-", stdin="servers: ['127.0.0.1:11211', '127.0.0.2:7']\n")
    files("replace", "p", "127.0.0.1", "127.9.9.9:1")
    files("replace", "p", "127.0.0.2:7", "/tmp/x.sock")
    servers = files.json("pool", "show", "p")["spec"]["servers"]
    assert [(s["name"], s["host"]) for s in servers] == [
        ("127.0.0.1", "127.9.9.9"), ("127.0.0.2:7", "/tmp/x.sock")]


def test_dry_runs_write_nothing(tree):
    tree.alpha()
    for args in (["pool", "set", "alpha", "timeout_ms=1"], ["server", "eject", "alpha", "s1"],
                 ["expand", "alpha", "h:1", "s9"], ["shrink", "alpha", "s1"]):
        out = tree.json(*args, "--dry-run")
        assert out["path"] == "pools/alpha/spec" and out["written"] is False
        assert out["text"] != SPEC
    assert tree.read("pools/alpha/spec") == SPEC
    assert "would write pools/beta/spec" in tree.err(
        "pool", "add", "beta", "--dry-run", "--from", tree.file("b.yml", SPEC))
    assert not tree.exists("pools/beta")


def test_a_command_waits_while_others_hold_the_directory(world):
    tree = FileTree(world)
    tree.alpha()
    with open(tree.root / ".twinring/lock") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        p = subprocess.Popen([str(a) for a in tree.command("expand", "alpha", "127.0.0.1:1", "x")])
        with pytest.raises(subprocess.TimeoutExpired):
            p.wait(1.5)
    assert p.wait(scaled(60)) == OK


def test_edits_of_two_operators_both_count(tree):
    """Compare-and-set with a new reading: 12 edits at once, each in the end, or told of a conflict."""
    tree.alpha()
    running = [subprocess.Popen([str(a) for a in tree.command(
        "expand", "alpha", f"127.0.1.{i}:11211", f"x{i}")], stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, text=True) for i in range(12)]
    added = set()
    for i, p in enumerate(running):
        text = p.communicate(timeout=scaled(60))[0]
        assert p.returncode in (OK, CONFLICT), text
        if p.returncode == OK:
            added.add(f"x{i}")
    names = {s["name"] for s in tree.json("pool", "show", "alpha")["spec"]["servers"]}
    assert names == {"s1", "s2", "s3"} | added and added


def test_a_whole_new_spec_may_name_the_version_it_replaces(tree):
    tree.alpha()
    new = tree.file("new.yml", SPEC.replace("200", "250"))
    tree("pool", "set", "alpha", "timeout_ms=222")
    tree("pool", "set", "alpha", "--from", new, "--if-version", "0", expect=CONFLICT)
    assert "222" in tree.read("pools/alpha/spec")
    tree("pool", "set", "alpha", "--from", new, "--if-version", "1")
    assert "250" in tree.read("pools/alpha/spec")
    shown = tree.json("status", "alpha")["pools"][0]["spec_version"]
    tree("pool", "set", "alpha", "timeout_ms=251", "--if-version", shown)
    tree("pool", "set", "alpha", "timeout_ms=252", "--if-version", shown, expect=CONFLICT)


def test_failover_among_pools(tree):
    tree.alpha()
    tree("pool", "add", "gutter", 'servers=["127.0.0.9:1:1 g1"]')
    tree("pool", "set", "alpha", "failover=pool:gutter")
    assert "fails over" in tree.err("pool", "remove", "gutter", "--yes", expect=REFUSED)
    tree("pool", "set", "gutter", "failover=pool:alpha", expect=REFUSED)
    tree("pool", "set", "gutter", "protocol=redis", expect=REFUSED)
    tree("pool", "set", "alpha", "failover=")
    tree("pool", "remove", "gutter", "--yes")


def test_a_shrink_that_is_meant(tree):
    tree.alpha()
    tree.apply("alpha")
    tree("shrink", "alpha", "s1")
    # against what is in force, not against what was written last
    assert "take --yes" in tree.err("shrink", "alpha", "s2", expect=REFUSED)
    tree("shrink", "alpha", "s2", "--yes")
    tree("pool", "set", "alpha", "--from", tree.file("a.yml", SPEC))
    tree("pool", "set", "alpha", "confirm_shrink_to=1", 'servers=["127.0.0.3:11211:1 s3"]')


def test_an_invalid_spec_can_be_replaced(tree):
    tree("init")
    tree.write("pools/alpha/spec", "servers: [\n")
    assert tree.json("pool", "list")[0]["state"] == "invalid"
    tree("server", "eject", "alpha", "s1", expect=REFUSED)
    tree("pool", "show", "alpha", "--effective", expect=REFUSED)
    assert "pools/alpha/spec:" in tree.err("validate", "alpha", expect=REFUSED)
    tree("pool", "set", "alpha", "--from", tree.file("a.yml", SPEC))
    tree("validate", "alpha")


# --- reading -----------------------------------------------------------------------------------

def test_validate_reports_every_problem_with_its_place(files):
    bad = files.file("bad.yml", "servers: [h:0, h:1]\ntimeout_ms: x\nhealth: {fall: 0}\nfoo: 1\n")
    got = files.json("validate", bad, expect=REFUSED)
    places = [i["where"].rsplit("/", 1)[1] for i in got["issues"]]
    assert got["valid"] is False and places == [
        "bad.yml:1:11", "bad.yml:2:13", "bad.yml:3:16", "bad.yml:4:1"]
    good = files.file("good.yml", SPEC)
    assert files.json("validate", good) == {"valid": True, "issues": []}
    files.alpha()
    files.file("shrunk.yml", "servers: ['127.0.0.1:11211:1 s1']\n")
    files("validate", "shrunk.yml", expect=OK)
    files("validate", "shrunk.yml", "--pool", "alpha", expect=REFUSED)
    files("validate", "-", stdin=SPEC)
    files("validate", "none.yml", expect=REFUSED)
    files("validate", "./none.yml", expect=FAILED)
    config = files.file("nutcracker.yml", "a:\n  listen: 127.0.0.1:1\n  servers:\n   - h:1:1 x\n")
    files("validate", config)
    config.write_text("a:\n  listen: 127.0.0.1:1\n  severs:\n   - h:1:1 x\n")
    assert "nutcracker.yml:3:3" in files.err("validate", config, expect=REFUSED)


def test_diff_says_what_would_change(tree):
    tree.alpha()
    first = tree.json("diff", "alpha")
    assert [s["server"] for s in first["added"]] == ["s1", "s2", "s3"] and first["keys"] is None
    tree.apply("alpha")
    assert tree.json("diff", "alpha")["differs"] is False
    assert "no difference" in tree.out("diff", "alpha")
    tree("expand", "alpha", "127.0.0.4:11211", "s4")
    tree("replace", "alpha", "s1", "127.9.9.9:1")
    tree("pool", "set", "alpha", "timeout_ms=7")
    got = tree.json("diff", "alpha")
    assert [s["server"] for s in got["added"]] == ["s4"] and got["removed"] == []
    assert got["moved"] == [{"server": "s1", "from": "127.0.0.1:11211", "to": "127.9.9.9:1"}]
    assert got["options"] == {"timeout_ms": {"from": 200, "to": 7}}
    # the fourth of four servers takes about a quarter
    assert 15 < got["keys"]["percent"] < 35 and got["keys"]["sampled"] == 100000
    text = tree.out("diff", "alpha")
    assert "+ s4 127.0.0.4:11211 weight 1" in text and "change their server" in text
    other = tree.file("other.yml", SPEC.replace(":1 s1", ":5 s1"))
    got = tree.json("diff", "alpha", other)
    assert got["reweighted"] == [{"server": "s1", "from": 1, "to": 5}] and got["added"] == []


def test_diff_and_show_hide_no_more_and_no_less_than_passwords(files):
    files("init")
    spec = "protocol: redis\nmode: cache\nauth: {password: hunter2}\nservers: [h:1]\n"
    files("pool", "add", "r", "--from", "-", stdin=spec)
    files.apply("r")
    other = files.file("o.yml", spec.replace("hunter2", "hunter3"))
    out = files.out("diff", "r", other)
    assert "hunter" not in out and "another" in out


def test_trace_follows_rings_verdicts_and_failover(tree):
    tree.alpha()
    assert tree.json("trace", "alpha", "k")["current"] is None
    tree.apply("alpha")
    home = {f"k{i}": tree.json("trace", "alpha", f"k{i}")["current"]["server"] for i in range(6)}
    key = "k0"
    got = tree.json("trace", "alpha", key)
    assert got["spec"] is None and got["current"]["rule"] == "ring"
    tree.apply("alpha", epoch=2, ejected=[home[key]])
    got = tree.json("trace", "alpha", key)["current"]
    assert got["home"] == home[key] and got["server"] != home[key] and "failover: ring" in got["rule"]
    assert f"home: {home[key]}" in tree.out("trace", "alpha", key)

    tree("pool", "add", "gutter", 'servers=["127.0.0.9:1:1 g1"]')
    tree.apply("gutter")
    for failover, server in (("error", None), ("pool:gutter", "g1")):
        tree("pool", "set", "alpha", f"failover={failover}")
        tree.apply("alpha", epoch=3, ejected=[home[key]])
        got = tree.json("trace", "alpha", key)["current"]
        assert got["server"] == server and got["rule"] == f"ejected, failover: {failover}"
    tree("shrink", "alpha", home[key])
    got = tree.json("trace", "alpha", key)
    assert got["spec"]["server"] not in (None, home[key])
    tree("trace", "none", key, expect=REFUSED)


def test_trace_asks_the_proxies_of_this_host(world, files):
    mc = world.memcached(2)
    files("init")
    files("pool", "add", "p", "--from", "-", stdin=json.dumps(pool("memcached", mc)))
    files.apply("p")
    proxy = world.proxy({"p": pool("memcached", mc)})
    os.symlink(proxy.control_path, files.run_dir / "one.sock")
    (files.run_dir / "dead.sock").touch()
    got = files.json("trace", "p", "some-key")
    one = [p for p in got["proxies"] if p["proxy"] == "one"][0]
    dead = [p for p in got["proxies"] if p["proxy"] == "dead"][0]
    assert one["server"] == got["current"]["server"] and one["error"] is None
    assert dead["error"]
    assert "proxy one" in files.out("trace", "p", "some-key")
    (files.run_dir / "dead.sock").unlink()
    files.out("trace", "--log=1", "p", "some-key")
    with proxy.raw() as c:
        c.send(b"get some-key\r\n")
        assert c.line() == b"END\r\n"
    wait_for(lambda: "first key 'some-key'" in proxy.log(), 5, "the way of the request")


def test_status_shows_it_all(tree):
    tree.alpha()
    assert tree.json("status")["pools"][0]["state"] == "new"
    tree.apply("alpha", ejected=["s2"])
    tree.write("pools/alpha/votes/s2/n1", '{"why": "timeout", "since": 1}')
    tree.write("pools/alpha/suspects/s2/a1", '{"since": 1}')
    tree.write("lock/coordinator/n-0000000001", '{"id": "a1"}')
    tree.write("lock/nanny/n1", '{"abstains": null}')
    tree.write("lock/nanny/n2", '{"abstains": "sees nobody"}')
    tree.write("live/a1", '{"pid": 1}')
    version = tree.json("status")["version"]
    assert version > 0
    proxies = [{"name": "p1", "pid": 5, "version": version, "state": "drained", "error": None},
               {"name": "p2", "pid": 6, "version": version - 1, "state": "refused",
                "error": "bad\u001b[31m news"}]
    tree.write("agents/a1", json.dumps({"host": "h1", "rack": "r", "version": "1",
                                        "boot": "b", "proxies": proxies}))
    tree.write("agents/a2", json.dumps({"host": "h2", "proxies": []}))
    got = tree.json("status")
    alpha = got["pools"][0]
    assert alpha["state"] == "ok" and alpha["epoch"] == 1 and alpha["servers"] == 3
    assert [e["server"] for e in alpha["ejected"]] == ["s2"]
    assert [(v["server"], v["agent"], v["why"]) for v in alpha["votes"]] == [("s2", "n1", "timeout")]
    assert [(v["server"], v["agent"]) for v in alpha["suspects"]] == [("s2", "a1")]
    assert got["coordinator"] == "a1"
    assert got["nannies"] == [{"agent": "n1", "abstains": None},
                              {"agent": "n2", "abstains": "sees nobody"}]
    agents = {a["agent"]: a for a in got["agents"]}
    assert agents["a1"]["live"] and not agents["a2"]["live"]
    assert [p["lag"] for p in agents["a1"]["proxies"]] == [0, 1]
    text = tree.out("status")
    assert "\x1b" not in text and "bad?[31m news" in text and "votes" not in text
    # In ZooKeeper it may be 202 or 2023, as in a date.
    assert f"{version}" not in re.sub(r"since \S+ \S+", "", text) and alpha["ring"][:12] not in text
    text = tree.out("status", "--verbose")
    assert "s2 ejected since" in text and "votes against s2: timeout" in text
    assert f"{version}" in text and "n2, abstains: sees nobody" in text
    tree("status", "--check", expect=FAILED)
    assert tree.json("proxy", "list") == got["agents"]
    assert tree.json("status", "alpha")["pools"] == [alpha]
    tree("status", "none", expect=REFUSED)


def test_status_says_why_a_spec_is_rejected_or_a_state_broken(tree):
    tree.alpha()
    tree.apply("alpha")
    tree("status", "--check")
    tree("pool", "set", "alpha", "timeout_ms=1")
    assert tree.json("status")["pools"][0]["state"] == "pending"
    tree.write("pools/alpha/spec", "nonsense: 1\n")
    got = tree.json("status")["pools"][0]
    assert got["state"] == "rejected" and got["rejected"]["where"] == "pools/alpha/spec:1:1"
    version = got["spec_version"]
    tree.write("pools/alpha/status", json.dumps({
        "spec_version": version, "state": "rejected", "blocked_on": ["a9"],
        "rejected": {"where": "7:7", "why": "told so"}}))
    got = tree.json("status")["pools"][0]
    assert got["rejected"] == {"where": "7:7", "why": "told so"} and got["blocked_on"] == ["a9"]
    assert "waits for host a9" in tree.out("status")
    tree.write("pools/alpha/spec", SPEC)
    tree.write("pools/alpha/state", "{")
    got = tree.json("status")["pools"][0]
    assert got["state"] == "broken" and got["problem"]["where"] == "state"
    tree.write("pools/alpha/state", "")
    assert tree.json("status")["pools"][0]["state"] == "broken"


def test_earlier_specs_are_kept_and_come_back(tree):
    tree.alpha()
    assert tree.out("pool", "history", "alpha") == "no earlier specs\n"
    tree("pool", "rollback", "alpha", expect=REFUSED)
    tree("pool", "set", "alpha", "timeout_ms=300")
    tree("expand", "alpha", "127.0.0.4:11211", "s4")
    tree.write("pools/alpha/spec", SPEC.replace("200", "444"))  # with another program
    tree("shrink", "alpha", "s3", "--yes")
    lines = tree.out("pool", "history", "alpha").splitlines()
    assert [re.split("  +", x)[0] for x in lines] == ["BACK", "1", "2", "3", "4"]
    assert "not written by twinringctl" in lines[1]
    assert re.search(r"@\S+ +1 server added: \+ s4$", lines[2]) and "timeout_ms=300" in lines[3]
    tree("pool", "rollback", "alpha", "3")
    assert tree.read("pools/alpha/spec") == SPEC.replace("200", "300")
    tree("pool", "rollback", "alpha")
    assert "s3" not in tree.read("pools/alpha/spec") and "444" in tree.read("pools/alpha/spec")
    for i in range(8):
        tree("pool", "set", "alpha", f"timeout_ms={i + 1}")
    assert len(tree.json("pool", "history", "alpha")) == 9
    tree("pool", "rollback", "alpha", "10", expect=REFUSED)


def test_a_deleted_spec_comes_back(files):
    files.alpha()
    files.apply("alpha")
    files("pool", "set", "alpha", "timeout_ms=300")
    (files.root / "pools/alpha/spec").unlink()
    assert "twinringctl pool rollback alpha\n" in files.out("status")
    files("pool", "rollback", "alpha")
    assert files.read("pools/alpha/spec") == SPEC.replace("200", "300")


def test_words_for_one_change_do_not_come_back(files):
    files.alpha()
    files("pool", "set", "alpha", "confirm_shrink_to=2", "has_data.s1=127.0.0.1:11211")
    files("pool", "set", "alpha", "timeout_ms=300")
    files("pool", "rollback", "alpha")
    assert files.read("pools/alpha/spec") == SPEC


def test_the_log_says_who_did_what(tree):
    tree.alpha()
    tree("replace", "alpha", "s1", "127.0.0.9:11211")
    tree("server", "eject", "alpha", "s2")
    who = f"{os.environ.get('SUDO_USER') or getpass.getuser()}@{socket.gethostname()}"
    lines = [x.split("  ", 1)[1] for x in tree.out("log").splitlines()]
    assert lines == [
        f"{who}  alpha: pool added",
        f"{who}  alpha: 1 server replaced: s1 127.0.0.1:11211 -> 127.0.0.9:11211",
        f"{who}  alpha: s2 pinned out: ejected by hand"]


def test_only_a_silent_host_is_deregistered(tree):
    tree("init")
    tree.write("agents/a1", '{"host": "h"}')
    tree.write("live/a1", "{}")
    tree("agent", "deregister", "a1", expect=REFUSED)
    if isinstance(tree, FileTree):
        (tree.root / "live/a1").unlink()
    else:
        tree.client.delete(f"{tree.chroot}/live/a1")
    tree("agent", "deregister", "a1", "--dry-run")
    assert tree.exists("agents/a1")
    tree("agent", "deregister", "a1")
    assert not tree.exists("agents/a1")
    tree("agent", "deregister", "a1", expect=REFUSED)
    assert tree.out("proxy", "list") == "no agents\n"
    assert re.search(r"@\S+  a1 deregistered\n$", tree.out("log"))


def test_log_prints_the_latest(tree):
    tree("init")
    for i in range(30):
        tree.write(f"log/n-{i:010}", json.dumps({"time": 1700000000000 + i, "agent": "a",
                                                 "pool": "p", "what": f"what{i}", "why": "so"}))
    lines = tree.out("log").splitlines()
    assert len(lines) == 20 and lines[-1].endswith("  a  p: what29: so")
    assert [json.loads(x)["what"] for x in tree.out("log", "-n", "2", "--json").splitlines()] == [
        "what28", "what29"]


# --- following ---------------------------------------------------------------------------------


def test_log_follows(tree):
    tree("init")
    f = Following(tree, "log", "-f", "-n", "1")
    try:
        for i in range(3):
            tree.write(f"log/n-{i:010}", json.dumps({"time": 1, "agent": "a", "what": f"w{i}."}))
            f.until(f"w{i}.")
    finally:
        assert f.stop() == OK
    assert [f.text().count(f"w{i}.") for i in range(3)] == [1, 1, 1]


def test_following_outlives_a_zookeeper_that_is_away(world):
    ensemble = world.add(Ensemble(world.dir, "zk")).launch()
    with ensemble.client() as client:
        tree = ZooKeeperTree(world, ensemble, client)
        tree.alpha()
        f = Following(tree, "watch", "--json")
        try:
            f.until('"spec","old":null,"new":{"version":0}')
            ensemble.kill()
            f.until("no connection")
            ensemble.restart()
            wait_for(lambda: client.connected, 20, "kazoo's session")
            tree("pool", "set", "alpha", "timeout_ms=9")
            f.until('"new":{"version":1}', seconds=30)
        finally:
            assert f.stop() == OK


def test_an_interrupted_removal_is_finished(tree):
    tree.alpha()
    tree.write("pools/alpha/rings/x", "left")
    if isinstance(tree, FileTree):
        (tree.root / "pools/alpha/spec").unlink()
    else:
        tree.client.delete(f"{tree.chroot}/pools/alpha/spec")
    tree("pool", "remove", "alpha", "--yes")
    assert not tree.exists("pools/alpha") and tree.exists("removed/alpha")


def test_watch_json_prints_changes_as_they_happen(tree):
    tree.alpha()
    f = Following(tree, "watch", "--json")
    try:
        f.until('"spec"')
        tree.apply("alpha")
        f.until('"what":"state"')
        tree.apply("alpha", epoch=2)
        f.until('"epoch":2')
        tree("server", "eject", "alpha", "s1")
        f.until('"spec"', 2)
        tree("pool", "remove", "alpha", "--yes")
        f.until('"what":"pool"')
    finally:
        assert f.stop() == OK
    for line in f.text().splitlines():
        assert {"time", "pool", "what", "old", "new"} <= set(json.loads(line))


# --- import and export -------------------------------------------------------------------------

NUTCRACKER = """\
alpha:
  listen: 127.0.0.1:22121
  hash: fnv1a_64
  distribution: ketama
  auto_eject_hosts: true
  redis: true
  redis_auth: secret
  server_retry_timeout: 2000
  servers:
   - 127.0.0.1:6379:1 a
   - 127.0.0.2:6379:2
beta:
  listen: 127.0.0.1:22122
  hash: fnv1a_64
  hash_tag: "{}"
  distribution: modula
  timeout: 400
  servers:
   - 127.0.1.1:11211:1
   - /tmp/sock:1 local
"""


def test_import_keeps_names_and_meaning(tree):
    tree("init")
    path = tree.file("nutcracker.yml", NUTCRACKER)
    assert [p["pool"] for p in tree.json("import", path, "--mode=cache", "--dry-run")] == ["alpha", "beta"]
    assert not tree.exists("pools/alpha")
    done = tree("import", path, "--prefix", "x-", "--mode=cache")
    assert "listening at 127.0.0.1:22121" in done.stderr
    alpha = tree.json("pool", "show", "x-alpha", "--secrets")["spec"]
    assert alpha["protocol"] == "redis" and alpha["timeout_ms"] == 0
    assert alpha["auth"]["password"] == "secret" and alpha["auto_eject_hosts"] is False
    assert alpha["mode"] == "cache"
    tree("import", path, "--prefix", "x-")  # once more: there already
    changed = tree.file("n2.yml", NUTCRACKER.replace("400", "500") + NUTCRACKER.split("beta")[0]
                        .replace("alpha", "aaa").replace("22121", "22129"))
    assert "another spec" in tree.err("import", changed, "--prefix", "x-", "--mode=cache", expect=REFUSED)
    assert not tree.exists("pools/x-aaa")
    tree.apply("x-alpha")
    tree.apply("x-beta")
    exported = tree.out("export", "--format", "nutcracker", "--secrets")
    again = tree.file("again.yml", exported)
    tree("import", again, "--prefix", "y-")
    for name in ("alpha", "beta"):
        one = tree.json("pool", "show", f"x-{name}")["spec"]
        two = tree.json("pool", "show", f"y-x-{name}")["spec"]
        if name == "alpha":  # without --mode it is a storage pool
            assert two.pop("mode") == "storage" and one.pop("mode") == "cache"
            assert two.pop("failover") == "error" and one.pop("failover") == "ring"
            assert two.pop("on_rejoin") == "keep" and one.pop("on_rejoin") == "flush"
            assert one.pop("gutter_ms") == 30000 and one.pop("default_gutter") is True
            assert one.pop("transactions") == "atomic" and "transactions" not in two
            for group, key, cache, store in (("health", "fall", 11, 3), ("health", "rise", 5, 1),
                                             ("ejection", "cap_percent", 34, 20),
                                             ("ejection", "min_interval_ms", 0, 10000)):
                assert (one[group].pop(key), two[group].pop(key)) == (cache, store)
        assert one == two


def test_an_import_of_nonsense_changes_nothing(files):
    files("init")
    path = files.file("n.yml", NUTCRACKER.replace("modula", "modulo"))
    assert "n.yml:16:17" in files.err("import", path, expect=REFUSED)
    files("import", "none.yml", expect=FAILED)
    assert files.json("pool", "list") == []


def test_import_of_mcrouter(files):
    """Its pools; keys stay where they are."""
    path = files.file("mcrouter.json", json.dumps({
        "pools": {"a": {"servers": ["127.0.0.1:11211", "127.0.0.2:11211:ascii:plain"]}}, "route": "PoolRoute|a"}))
    files("init")
    files("import", path)
    wanted = files.json("pool", "show", "a")["spec"]
    assert wanted["distribution"] == "ch3" and wanted["hash_stop"] == "|#|"
    assert [server["host"] for server in wanted["servers"]] == ["127.0.0.1", "127.0.0.2"]


def test_export_warns_of_replicas_that_only_agents_promote(tree):
    tree.alpha()
    tree("pool", "add", "r", "--from", "-", stdin="protocol: redis\nmode: storage\nservers:\n"
         "- {name: a, host: 127.0.0.1, port: 6379, replicas: ['127.0.0.2:6379']}\n")
    tree.apply("r")
    assert "pool r: warning: without agents nobody promotes" in tree.err("export", "r")


def test_export_native_and_ketama(tree):
    tree.alpha()
    tree("export", expect=REFUSED)
    tree("pool", "add", "k", "--from", "-",
         stdin="distribution: ketama_rj\nservers: ['127.0.0.1:11211:600', '127.0.0.2:11211:300']\n")
    tree.apply("alpha", ejected=["s2"])
    tree.apply("k")
    native = tree.file("native.yml", tree.out("export"))
    tree("validate", native)
    exported = tree.json("export", "alpha")["pools"]["alpha"]
    assert [s for s in exported["servers"] if isinstance(s, dict)][0]["ejected"] is True
    done = tree("export", "k", "--format", "ketama")
    assert done.stdout == "127.0.0.1:11211\t600\n127.0.0.2:11211\t300\n" and done.stderr == ""
    assert "warning" in tree.err("export", "alpha", "--format", "ketama")
    tree("export", "--format", "ketama", expect=USAGE)
    nutcracker = tree.out("export", "alpha", "--format", "nutcracker")
    assert "s2" not in nutcracker and "s3" in nutcracker


# --- completion --------------------------------------------------------------------------------

def complete(line, source):
    script = f"""
        source {env.ROOT}/deploy/completion/twinringctl.bash
        PATH={CTL.parent}:$PATH
        COMP_WORDS=({line}"${{2-}}"); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
        _twinringctl; printf '%s\\n' "${{COMPREPLY[@]}}"
    """
    words = line.rpartition(" ")
    script = script.replace('({line}', f"({line}")
    done = subprocess.run(["bash", "-c", script, "x", "x", words[2]], capture_output=True,
                          text=True, env={**os.environ, "TWINRING_SOURCE": source})
    assert done.stderr == ""
    return set(done.stdout.split())


def test_the_completion_is_the_one_that_the_program_prints(files):
    for shell in ("bash", "zsh"):
        committed = (env.ROOT / f"deploy/completion/twinringctl.{shell}").read_text()
        assert files.out("completion", shell) == committed


def test_completion_knows_commands_pools_and_options(files):
    files.alpha()
    assert {"pool", "server", "status", "--json"} <= complete("twinringctl ", files.source)
    assert {"add", "remove", "list"} <= complete("twinringctl pool ", files.source)
    assert "alpha" in complete("twinringctl trace ", files.source)
    assert "alpha" in complete(f"twinringctl --source {files.source} pool show ", "file:/none")
    assert "--if-version" in complete("twinringctl pool set alpha ", files.source)
    assert "alpha" not in complete("twinringctl trace alpha ", files.source)


def test_recover_removes_a_state_that_the_coordinator_writes_meanwhile(world):
    """The test plays a coordinator that has not seen the new `cluster` yet."""
    tree = FileTree(world)
    tree.alpha()
    tree.apply("alpha")
    late, path = tree.read("pools/alpha/state"), "pools/alpha/state"
    tree.write("agents/web1", json.dumps({"lineage": "before", "epoch": 7, "proxies": []}))
    tree.write("lock/coordinator/n-0000000001", json.dumps({"id": "web1"}))
    with subprocess.Popen(tree.command("recover", "--json"), stdout=subprocess.PIPE) as recover:
        wait_for(lambda: not tree.exists(path), 10, "the first state to go")
        tree.write(path, late)
        wait_for(lambda: not tree.exists(path), 10, "the late state to go")
        tree.write(path, json.dumps({**json.loads(late), "lineage": "before", "epoch": 8}))
        assert json.loads(recover.communicate(timeout=scaled(30))[0])["states_removed"] == ["alpha"]
    assert recover.returncode == OK and tree.exists(path)


def test_recover_after_the_pools_were_deleted_under_a_running_agent(world):
    """The agent's acknowledgement is deleted too, and the state that is put back waits for it."""
    tree = FileTree(world)
    server, = world.redis(1)

    def add_pool():
        tree("init")
        tree("pool", "add", "p", "protocol=redis", "mode=storage",
             f'servers=["127.0.0.1:{server.port}:1 a"]')

    def is_ok():
        return tree.json("status")["pools"][0]["state"] == "ok"

    add_pool()
    agent = world.add(Agent(world.dir, "web1", tree.source))
    agent.write_config()
    agent.launch()
    wait_for(is_ok, 20, "the pool")
    wait_for(lambda: any(a.get("lineage") for a in tree.json("proxy", "list")), 20, "its topology")
    (tree.root / "cluster").unlink()
    (tree.root / "pools").rename(world.dir / "deleted")
    add_pool()
    tree("recover")
    wait_for(is_ok, 20, "the pool to be back")
