"""Small things that a newcomer meets: the sample file, a first replica, a rack."""

import json
import re
import subprocess

import yaml

from harness import env
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.processes.ctl import ctl, ctl_json
from harness.processes.proxy import Proxy

USAGE, REFUSED = 2, 3


def test_listeners_beside_the_control_socket_are_not_asked(world, monkeypatch):
    monkeypatch.delenv("TWINRING_SOURCE", raising=False)
    [server] = world.redis(1)
    run = world.dir / "run"
    run.mkdir()
    proxy = world.add(Proxy(world.dir, "proxy", config_path=world.dir / "proxy.yml"))
    proxy.config_path.write_text(json.dumps({
        "proxy": {"threads": 1, "control": f"{run}/proxy.sock"},
        "listeners": [{"listen": f"{run}/{name}.sock 0660", "pool": "p"} for name in ("a", "z")],
        "pools": {"p": {"protocol": "redis", "servers": [f"{server.text}:1 s0"]}}}))
    proxy.launch()
    words = ("--agent-config", "", "--run-dir", run)
    assert [p["pool"] for p in ctl_json(*words, "status", "--check")["pools"]] == ["p"]
    assert "s0" in ctl(*words, "servers").stdout


def test_each_default_of_the_sample_can_be_written_out(world):
    lines = (env.ROOT / "deploy/samples/twinring.yml").read_text().splitlines()
    path, tried = world.dir / "sample.yml", 0
    for i, line in enumerate(lines):
        option = re.match(r"( *)# (\w+): ([^#\s].*?)( +# .*)?$", line)
        if not option or option[3] == "..." or not option[1]:
            continue
        assert option[2] in yaml.safe_load(f"{option[2]}: {option[3]}")
        path.write_text("\n".join([*lines[:i], line.replace("# ", "", 1), *lines[i + 1:], ""]))
        done = subprocess.run([env.PROXY, "-t", "-c", path], capture_output=True, text=True,
                              check=False, timeout=env.scaled(30))
        # An option may not fit the others there, but its value must be one.
        wrong = rf"'{option[2]}' must be|unknown {option[2]}|unknown key"
        assert not re.search(wrong, done.stderr), (line, done.stderr)
        tried += 1
    assert tried > 50


def test_a_replica_that_is_not_listed_is_named_before_it_is_cut_off(world):
    primary, listed, unlisted = world.redis(3, options=["--repl-diskless-sync-delay", "0"])
    for replica in (listed, unlisted):
        replica.call("REPLICAOF", *primary.addr)
        wait_for(lambda: b"link_status:up" in replica.call("INFO"), 30, "replication")
    pool = OperatedPool(world, "redis", [primary], mode="storage")

    def try_add(*replicas, expect, **options):
        server = {"name": "a", "host": primary.host, "port": primary.port, "replicas": replicas}
        spec = world.dir / "q.json"
        spec.write_text(json.dumps({"protocol": "redis", "mode": "storage", "servers": [server],
                                    **options}))
        source = f"file:{world.dir}/other"
        ctl("-s", source, "init")
        return ctl("-s", source, "pool", "add", "q", "--from", spec, "--dry-run",
                   expect=expect).stderr

    def try_replica_add():
        done = pool.try_ctl("replica", "add", "p", "s0", listed.text, "--dry-run")
        return done.returncode == REFUSED and reason in done.stderr

    # twinringctl waits only briefly for a server, so a busy machine may need another try.
    reason = f"the spec does not list the replica {unlisted.text}."
    wait_for(lambda: reason in try_add(listed.text, expect=REFUSED), 30, "pool add to refuse")
    wait_for(try_replica_add, 30, "replica add to refuse")
    try_add(listed.text, f"localhost:{unlisted.port}", expect=0)
    try_add(listed.text, promoted_by="other", expect=0)
    try_add(expect=0)  # without replicas in the spec, the coordinator leaves replication alone


def test_expand_takes_a_rack(world):
    first, second, replica, third = world.redis(4, options=["--repl-diskless-sync-delay", "0"])
    pool = OperatedPool(world, "redis", [first], mode="storage")
    source = ("-s", f"file:{pool.tree}")
    assert "--rack 'a b'" in ctl(*source, "expand", "p", third.text, "x", "--rack", "a b",
                                 expect=USAGE).stderr
    pool.ctl("expand", "p", second.text, "s1", "--rack", "b", "--replicas", f"{replica.text} c")
    pool.ctl("expand", "--wait", "p", third.text, "s2", "--rack", "d")
    servers = json.loads(pool.ctl("pool", "show", "p", "--json"))["spec"]["servers"]
    assert [(s["name"], s["rack"]) for s in servers[1:]] == [("s1", "b"), ("s2", "d")]
    pool.wait(lambda: re.search(rf"{second.text} +b +primary", pool.ctl("servers", "p")), "a rack")
    ctl(*source, "pool", "add", "mc", 'servers=["127.0.0.1:1:1 a"]')
    assert "rack" in ctl(*source, "expand", "mc", "127.0.0.1:2", "b", "--rack", "b",
                         expect=REFUSED).stderr
