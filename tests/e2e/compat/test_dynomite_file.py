"""Dynomite's command line and dyn_o_mite.yml: what is taken, warned of and refused."""

import json
import os
import re
import signal
import subprocess

import pytest
from harness import env
from harness.clients.wire import Raw
from harness.processes.dynomite_nodes import Node, run_dynomite

GOOD = """\
dyn_o_mite:
  datacenter: dc1
  rack: r1
  listen: 127.0.0.1:8102
  dyn_listen: 127.0.0.1:8101
  tokens: '100'
  servers:
  - 127.0.0.1:6379:1
  dyn_seeds:
  - 127.0.0.2:8101:r1:dc1:4294967295
  - 127.0.0.3:8101:r2:dc1:100
  - 127.0.0.4:8101:r1:dc2:100
"""
ADDED = 13  # the line of a key that is added to it


def check(world, text, *options):
    (world.dir / "d.yml").write_bytes(text.encode())
    return run_dynomite(world, "-c", "d.yml", *(options or ["-t"]))


def dump(world, text, *options):
    r = check(world, text, "--dump-config", *options)
    assert r.returncode == 0, r.stderr
    return json.loads(r.stdout)


def added(line):
    return f"{GOOD}  {line}\n"


def seed(text):
    return added(f"- {text}")


BROKEN = [
    (added("read_consistancy: DC_ONE"), ADDED, "did you mean 'read_consistency'"),
    (added("rack: r2"), ADDED, "duplicate key 'rack'"),
    (added("read_consistency: QUORUM"), ADDED, "must be DC_ONE, DC_QUORUM"),
    (added("write_consistency:"), ADDED, "has no value"),
    (added("data_store: 2"), ADDED, "0 (Redis) or 1 (memcached)"),
    (added("hash: sha1"), ADDED, "must be murmur"),
    (added("hash: murmur3"), ADDED, "all keys on one node"),
    (added("hash_tag: '{'"), ADDED, "two bytes"),
    (added("hash_tag: {}"), ADDED, "put it in quotes"),
    (added("timeout: 5s"), ADDED, "whole number"),
    (added("timeout: -1"), ADDED, "whole number"),
    (added("mbuf_size: 100"), ADDED, "from 512 to 512000"),
    (added("datastore_connections: 300"), ADDED, "from 1 to 255"),
    (added("preconnect: maybe"), ADDED, "true or false"),
    (added("enable_gossip: true"), ADDED, "not supported"),
    (added("read_repairs_enabled: true"), ADDED, "copies repair"),
    (added("dyn_seed_provider: other"), ADDED, "must be simple_provider"),
    (added("secure_server_option: yes"), ADDED, "none, rack, datacenter or all"),
    (added("secure_server_option: all"), ADDED, "'conf/dynomite.pem': No such file"),
    (added("secure_server_option: all\n  pem_key_file: d.yml"), ADDED + 1, "no private key"),
    (added("stats_listen: 0.0.0.0:8102"), 4, "the same address"),
    (seed("127.0.0.5:8101:dc1:5"), ADDED, "is not host:port:rack:datacenter:token"),
    (seed("127.0.0.5:99999:r3:dc1:5"), ADDED, "from 1 to 65535"),
    (seed("127.0.0.5:8101::dc1:5"), ADDED, "rack is empty"),
    (seed("127.0.0.5:8101:r3:dc1:5,6"), ADDED, "one token"),
    (seed("127.0.0.5:8101:r2:dc1:100"), ADDED, "twice, first at line 11"),
    (seed("127.0.0.5:8101:r1:dc1:100"), ADDED, "twice, first at line 6"),
    (seed("127.0.0.3:8101:r3:dc1:5"), ADDED, "an earlier seed"),
    (seed("127.0.0.1:8101:r3:dc1:5"), ADDED, "this node's dyn_listen"),
    (seed("127.0.0.1:8102:r3:dc1:5"), ADDED, "address of 'listen'"),
    (seed("a:1:r3:dc1:5|b:1:r4:dc1:5"), ADDED, "is no host"),
    (GOOD.replace("'100'", "abc"), 6, "from 0 to 4294967295"),
    (GOOD.replace("'100'", "99999999999"), 6, "from 0 to 4294967295"),
    (GOOD.replace("  tokens: '100'\n", ""), 1, "'tokens' is missing"),
    (GOOD.replace("  dyn_listen: 127.0.0.1:8101\n", ""), 1, "'dyn_listen' is missing"),
    (GOOD.replace(":8102", ""), 4, "must be host:port"),
    (GOOD.replace(":6379:1", ":6379"), 8, "host:port:weight"),
    (GOOD.replace(":6379:1", ":8102:1"), 8, "this node's Redis or memcached"),
    (GOOD.replace(":6379:1", ":6379:1\n  - 127.0.0.1:6380:1"), 9, "each node has one data store"),
    (GOOD.replace("  rack", "\track"), 3, ""),
    (GOOD + "timeout: 1\n", ADDED, "must be indented"),
    (GOOD + "other:\n  listen: 127.0.0.1:1\n", ADDED, "one pool"),
    ("dyn_o_mite:\n", 1, "no settings"),
    ("- a\n", 1, "must have one key"),
]


def test_a_broken_file_is_refused_with_line_and_reason(world):
    for text, line, reason in BROKEN:
        r = check(world, text)
        errors = re.findall(r"^d\.yml:(\d+):\d+: error: (.*)$", r.stderr, re.M)
        assert any(int(at) == line and reason in why for at, why in errors), (text, r.stderr)
        assert r.returncode == 1
        assert r.stderr.endswith("dynomite: configuration file 'd.yml' syntax is invalid\n")


def test_a_key_without_effect_draws_a_warning(world):
    idle = {"env": "network", "gos_interval": 10000, "stats_interval": 1, "mbuf_size": 16384,
            "max_msgs": 300000, "conn_msg_rate": 1, "auto_eject_hosts": "true",
            "distribution": "vnode", "server_connections": 1, "client_connections": 1,
            "dyn_read_timeout": 1, "dyn_write_timeout": 1, "dyn_connections": 1, "dyn_port": 8101,
            "recon_key_file": "a", "recon_iv_file": "b", "pem_key_file": "c"}
    text = GOOD + "".join(f"  {key}: {value}\n" for key, value in idle.items())
    r = check(world, text)
    assert r.returncode == 0 and r.stderr.endswith("'d.yml' syntax is valid\n"), r.stderr
    warned = re.findall(r"^d\.yml:(\d+):\d+: warning: '(\w+)' has no effect: ", r.stderr, re.M)
    assert warned == [(str(ADDED + i), key) for i, key in enumerate(idle)]
    assert "replicas in these 3 racks can differ" in r.stderr
    assert dump(world, text) == dump(world, GOOD)


def test_the_other_keys_have_their_effect(world):
    got = dump(world, GOOD + """\
  data_store: 1
  hash: md5
  hash_tag: "{}"
  timeout: 700
  backlog: 77
  preconnect: false
  server_retry_timeout: 300
  server_failure_limit: 9
  datastore_connections: 2
  local_peer_connections: 3
  remote_peer_connections: 4
  stats_listen: 127.0.0.1:2000
""", "--spool", "kept")
    pools = got["pools"]
    assert {name: (p["timeout_ms"], p["server_connections"]) for name, p in pools.items()} == {
        "store": (700, 2), "dc1/r1": (900, 3), "dc1/r2": (900, 3), "dc2/r1": (5700, 4)}
    wanted = {"protocol": "memcached", "hash": "md5", "hash_tag": "{}", "preconnect": False,
              "probe_max_ms": 300, "server_failure_limit": 9, "distribution": "dynomite"}
    assert wanted.items() <= pools["dc2/r1"].items()
    assert [(s["host"], s["port"], s["token"]) for s in pools["dc1/r1"]["servers"]] == [
        ("127.0.0.1", 6379, 100), ("127.0.0.2", 8101, 4294967295)]
    assert [listener["backlog"] for listener in got["listeners"]] == [77, 77]
    assert (got["proxy"]["metrics"], got["proxy"]["spool"]) == ("127.0.0.1:2000", "kept")


def test_other_spellings_mean_the_same(world):
    wanted = dump(world, GOOD)
    for text in (
            "\ufeff---\n" + GOOD.replace("\n", "  \r\n"),
            GOOD.replace("dyn_o_mite", "cache").replace("'100'", "100 # the first"),
            GOOD.replace(":r2:dc1:100", ":r2:dc1:100 node3").replace("6379:1", "6379:5"),
            added("read_consistency : dc_one\n  data_store: '0'\n  timeout: 0"),
            added("redis: true\n  enable_gossip: false\n  read_repairs_enabled: False"),
            added("dyn_seed_provider: simple_provider\n  secure_server_option: none"),
            seed("127.0.0.1:8101:r1:dc1:100\n  - node1:8101:r1:dc1:100"),  # this node
            seed("127.0.0.3:8101:r2:dc1:100")):
        assert dump(world, text) == wanted, text


def test_a_seed_that_makes_a_rack_by_mistake_draws_a_warning(world):
    assert "differ only in case" in check(world, seed("127.0.0.5:8101:R2:dc1:5")).stderr
    assert "name of this node's datacenter" in check(world, seed("h:8101:dc1:r3:5")).stderr


def test_the_command_line(world):
    assert run_dynomite(world, "-V").stderr.startswith("This is dynomite-")
    assert "--max-msgs" in run_dynomite(world, "--help").stderr
    assert "client_read_requests" in run_dynomite(world, "-D").stderr
    r = run_dynomite(world, "--test-conf")
    assert r.returncode == 1 and "conf/dynomite.yml" in r.stderr
    r = check(world, GOOD, "-t", "-v", 99, "-m", 16384, "--max-msgs=200000", "-x", 0, "-i", 1000)
    assert r.returncode == 0 and "no effect here: --mbuf-size --max-msgs" in r.stderr
    for options in (["-g"], ["-x1"], ["--state", "asleep"], ["-m", "1"], ["-M"], ["-z"]):
        r = check(world, GOOD, "-t", *options)
        assert r.returncode == 1 and r.stderr.startswith("dynomite: "), options
    assert dump(world, GOOD)["proxy"]["metrics"] == "0.0.0.0:22222"
    assert dump(world, GOOD, "-s", 22223)["proxy"]["metrics"] == "0.0.0.0:22223"
    assert dump(world, GOOD, "--stats-addr=::1")["proxy"]["metrics"] == "[::1]:22222"
    # The murmur hash of "foo" is 3303027599.
    assert check(world, GOOD, "--where", "dc1/r1", "foo").stdout == "foo\t127.0.0.2:8101\n"


def test_a_daemon_logs_that_copies_can_differ(world):
    [store] = world.redis()
    port = env.free_port()
    node = Node(world, store, listen=f"127.0.0.1:{port}",
                dyn_seeds=[f"127.0.0.1:{env.free_port()}:r2:dc1:0"])
    node.write()
    r = run_dynomite(world, "--daemonize", f"--conf-file={node.config_path}", "--output=d.log",
                     "--pid-file=d.pid", "--verbosity=5")
    assert r.returncode == 0, r.stderr
    try:
        with Raw(("127.0.0.1", port)) as c:
            assert c.resp("SET", "k", "v") == b"+OK\r\n"
    finally:
        os.kill(int((world.dir / "d.pid").read_text()), signal.SIGKILL)
    assert "replicas in these 2 racks can differ" in (world.dir / "d.log").read_text()


@pytest.mark.slow
def test_install_under_the_names_dynomite_and_mcrouter(world):
    to = world.dir / "package"
    original = to / "usr/sbin/dynomite"
    original.parent.mkdir(parents=True)
    original.write_text("the old program")
    mcrouter = to / "usr/bin/mcrouter"
    mcrouter.parent.mkdir()
    mcrouter.write_text("the old mcrouter")

    def make(*words):
        subprocess.run(["make", "-o", "all", *words, f"MODE={env.BUILD}", f"DESTDIR={to}",
                        "PREFIX=/usr"], cwd=env.ROOT, check=True, capture_output=True, timeout=120)
    for _ in range(2):
        make("install", "DYNOMITE=1", "MCROUTER=1")
    for path in ("usr/bin/dynomite", "usr/sbin/dynomite", "usr/bin/mcrouter"):
        assert (to / path).samefile(to / "usr/bin/twinring-proxy")
    make("uninstall")
    assert original.read_text() == "the old program"
    assert mcrouter.read_text() == "the old mcrouter"
    assert list((to / "usr/bin").iterdir()) == [mcrouter]
