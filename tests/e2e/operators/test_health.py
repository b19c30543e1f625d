"""In an incident, status, servers and top say what clients get, and raise no false alarm.

test_health_page.py has the same for the web page, and alerts.py for Prometheus."""

import json
import os
import pty
import re
import select
import subprocess
import termios
import time

import pytest

from harness.env import scaled, wait_for
from harness.pools.incidents import CTL, PATIENT, REFUSALS, Hosts, RefusingRedis, Writer, ctl
from harness.processes.proxy import pool

STORE = {"mode": "storage", "transition": "two_ring"}
PROXY_OPTIONS = {k: v for k, v in PATIENT.items() if k != "health"}
TIME = r"[-\d ]*\d\d:\d\d:\d\d"


def agent_metric(agent, name):
    return int(re.search(rf"^{name}(?:{{.*}})? (\d+)$", agent.http("/metrics"), re.M)[1])


# --- a proxy without an agent --------------------------------------------------------------------

def test_each_refusal_degrades_its_pool_until_it_ends(world):
    servers = {error: RefusingRedis(world) for error in REFUSALS}
    proxy = world.proxy({error.lower(): pool("redis", [server], **PROXY_OPTIONS)
                         for error, server in servers.items()}, threads=1)
    socket = f"--socket={proxy.control_path}"
    ctl("status", "--check", socket, expect=0)
    began_ms = time.time() * 1000
    for error, server in servers.items():
        server.begin(error)
    Writer(world, proxy, [error.lower() for error in REFUSALS])

    def pools():
        return {p["pool"]: p for p in json.loads(ctl("status", "--json", socket).stdout)["pools"]}
    wait_for(lambda: all([f["error"] for f in p["faults"]] == [name.upper()]
                         for name, p in pools().items()), 30, "all refusals", every=0.3)
    text = ctl("status", "--check", socket, expect=1).stdout
    shown = ctl("top", "--once", socket, expect=0).stdout
    for name, p in pools().items():
        error, health = name.upper(), p["health"]
        assert (p["state"], health["word"]) == ("ok", "DEGRADED")
        assert began_ms <= health["since"] <= time.time() * 1000 and error in health["why"]
        assert re.search(rf"^{name} +DEGRADED  s0 .*-{error}.*, since {TIME}$", text, re.M), text
        assert health["help"] in text and "twinringctl" not in health["help"]  # it has no tree
        assert re.search(rf"^DEGRADED  s0 .*-{error}", shown, re.M), shown
        assert proxy.metric("twinring_server_fault", pool=name, server="s0", error=error) == 1
        assert proxy.metric("twinring_server_failed_requests_total", pool=name, server="s0") > 0
        assert proxy.metric("twinring_pool_failed_requests_total", pool=name) > 0
    assert f"redis-cli -h 127.0.0.1 -p {servers['OOM'].port} config set maxmemory" in text
    assert "its replicas first" in " ".join(text.split())
    assert len(re.findall(r"^s0 .* failing$", shown, re.M)) == 5 and " ERR/S " in shown
    assert json.loads(proxy.http("/status.json")[1])["words"]["word"] == "DEGRADED"
    run_dir = world.dir / "run"  # without a source, they ask the proxies there
    run_dir.mkdir()
    (run_dir / "proxy.sock").symlink_to(proxy.control_path)
    assert ctl("status", "oom", "-c", "--run-dir", run_dir, expect=1).stdout.startswith("oom  DEG")
    listed = ctl("servers", "oom", "--run-dir", run_dir, expect=0).stdout
    assert " ERR/S " in listed and " failing since " in listed and "\noom: DEGRADED: s0 " in listed

    def has_error_rates():
        [p] = json.loads(ctl("top", "oom", "--once", "--json", socket).stdout)["pools"]
        return p["errors_per_s"] > 0 and p["servers"][0]["traffic"]["errors_per_s"] > 0
    wait_for(has_error_rates, 20, "error rates in top")
    history = json.loads(proxy.http("/history.json")[1])["pools"]["oom"]["s0"]
    assert len(history["errors"]) == len(history["requests"]) > 0

    for server in servers.values():
        server.end()
    wait_for(lambda: ctl("status", "--check", socket).returncode == 0, 40, "the end", every=0.5)
    assert proxy.metric("twinring_server_fault") == 0


def test_only_the_servers_faults_count(world):
    """A client's mistakes do not, even if it quotes a refusal. Refusals count once, also in a
    script, a transaction, or a part of a request."""
    servers = [RefusingRedis(world), RefusingRedis(world)]
    proxy = world.proxy({"p": pool("redis", servers, hash="md5", **PROXY_OPTIONS)}, threads=1)
    client = world.add(proxy.raw())
    keys = [f"key-{i}" for i in range(20)]
    client.resp("SET", "k", "text")
    for words in (["LPUSH", "k", "x"], ["INCR", "k"], ["SET", "k", "v", "EX", "never"], ["GET"],
                  ["NOSUCH", "k", ": OOM command"], ["EVAL", "nonsense(", "1", "k"],
                  ["EVALSHA", "0" * 40, "1", "k"], ["SINTERSTORE", *keys],
                  ["EVAL", "return redis.call('LPUSH', KEYS[1], 'x')", "1", "k"]):
        assert client.resp(*words).startswith(b"-"), words
    assert proxy.metric("twinring_pool_failed_requests_total") == 0
    assert proxy.metric("twinring_server_failed_requests_total") == 0

    for server in servers:
        server.begin("OOM")
    client.resp("EVAL", "return redis.call('SET', KEYS[1], 'x')", "1", "k")
    client.resp("MSET", *[word for key in keys for word in (key, "v")])
    for words in (["MULTI"], ["SET", "k", "v"]):
        client.resp(*words)
    assert client.resp("EXEC").startswith(b"-EXECABORT")
    assert proxy.metric("twinring_pool_failed_requests_total") == 3


def test_q_ends_top(world):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))}, threads=1)
    person, terminal = pty.openpty()
    before = termios.tcgetattr(terminal)
    with subprocess.Popen([CTL, "top", f"--socket={proxy.control_path}"], stdin=terminal,
                          stdout=terminal, env={**os.environ, "TERM": "xterm"}) as top:
        try:
            seen = b""
            while b"REQ/S" not in seen:
                assert select.select([person], [], [], scaled(60))[0], seen
                seen += os.read(person, 65536)
            os.write(person, b"xq")
            assert top.wait(scaled(60)) == 0
        finally:
            top.kill()
    assert termios.tcgetattr(terminal) == before
    os.close(person)
    os.close(terminal)


# --- several hosts, seen from one without a proxy ------------------------------------------------

def test_a_failing_store_comes_before_a_harmless_cache(world, plane):
    caches, refusing = world.memcached(2), RefusingRedis(world)
    hosts = Hosts(world, plane, {"cache": ("memcached", caches, {}),
                                 "store": ("redis", [world.redis(1)[0], refusing], STORE)})
    hosts.ctl("server", "eject", "cache", "s1", expect=0)
    refusing.begin("OOM")
    Writer(world, hosts.proxies[1], ["store"])
    text = hosts.wait_status("-OOM", "% of requests fail on web2\n", "\ncache  DEGRADED  s1 is out",
                             expect=1)
    assert re.match(rf"store  DEGRADED  s1 is out of memory .*, since {TIME}\n", text), text
    assert "twinringctl expand store " in text
    store = hosts.pool("store")
    assert store["health"]["word"] == "DEGRADED" and store["failing_hosts"] == ["web2"]
    assert [(f["server"], f["error"]) for f in store["faults"]] == [("s1", "OOM")]
    listed = hosts.ctl("servers", "store", expect=0).stdout
    assert re.search(r"^store +s0 .* up$", listed, re.M), listed
    assert re.search(rf"^store +s1 .* failing since {TIME}: is out of memory", listed, re.M), listed
    assert "\nstore: DEGRADED: s1 " in listed
    refusing.end()
    hosts.ctl("server", "restore", "cache", "s1", expect=0)
    hosts.wait_well()
    assert "faults" not in plane.read("agents/web2")


def test_a_dead_proxy_is_named_and_a_silent_host_changes_no_pool(world, plane):
    hosts = Hosts(world, plane, {name: ("memcached", world.memcached(1), {}) for name in "pq"})
    agent, proxy = hosts.agents[1], hosts.proxies[1]
    proxy.kill()
    text = hosts.wait_status(f"host web2: proxy {proxy.name} is dead since ", expect=1)
    assert text.endswith("2 proxies on 2 hosts, 1 proxy is dead\n") and "systemctl restart" in text
    assert agent_metric(agent, "twinring_agent_proxies_dead") == 1
    assert re.search(rf"^web2 .* {proxy.name} .* dead ", hosts.ctl("proxy", "list").stdout, re.M)
    proxy.launch()
    hosts.wait_well()

    agent.stop()
    wait_for(lambda: agent_metric(hosts.agents[0], "twinring_agent_pool_agents_silent") == 1, 30,
             "the coordinator to miss the host", every=0.2)
    hosts.ctl("pool", "set", "q", "timeout_ms=19000", expect=0)
    text = hosts.wait_status("q  WAITING   a change waits for host web2\n", "host web2 is silent",
                             expect=1)
    assert "\np  OK " in text and hosts.pool("p")["state"] == "ok"
    assert 'twinring_agent_pool_agents_behind{pool="p"} 0\n' in hosts.agents[0].http("/metrics")


def test_a_new_address_that_is_down_leaves_the_old_server_alone(world, plane):
    old, other, new = world.redis(3)
    hosts = Hosts(world, plane, {"p": ("redis", [old, other], {**STORE, "preconnect": True})}, 1)
    proxy = hosts.proxies[0]
    Writer(world, proxy, ["p"])
    new.kill()
    hosts.ctl("replace", "p", "s0", new.text, expect=0)
    joining = {"pool": "p", "server": f"s0@{new.text}"}
    wait_for(lambda: proxy.metric("twinring_server_joining", **joining) == 1
             and proxy.metric("twinring_server_tko_workers", **joining) == 1, 30,
             "the proxy to find the new address down", every=0.2)
    assert proxy.metric("twinring_server_up", pool="p", server="s0") == 1
    text = hosts.wait_status("p  MOVING ", "waits: ", expect=1)
    assert "DEGRADED" not in text and "lost" not in text
    local = ctl("top", "--once", "--json", f"--socket={proxy.control_path}", expect=0).stdout
    assert [s["state"] for s in json.loads(local)["pools"][0]["servers"]] == ["up", "up"]
    new.restart()
    hosts.wait_well()
    wait_for(lambda: proxy.metric("twinring_server_joining") == 0, 10, "the next look")
    assert proxy.metric("twinring_server_up", pool="p", server="s0") == 1


@pytest.mark.slow
def test_a_stopped_proxy_counts_only_while_its_host_has_no_other(world, plane):
    hosts = Hosts(world, plane, {"p": ("memcached", world.memcached(1), {})}, 1)
    hosts.proxies[0].stop()
    hosts.wait_status("(it was stopped)", "1 proxy is dead", expect=1)
    other = plane.proxy(hosts.agents[0])
    hosts.wait_well()
    other.kill()
    lock = re.search(r": rm (\S+)\n", hosts.wait_status("1 proxy is dead", ": rm ", expect=1))[1]
    os.unlink(lock)
    hosts.wait_well()


@pytest.mark.slow
@pytest.mark.parametrize("error", REFUSALS)
def test_a_lasting_refusal_costs_the_tree_few_writes(world, plane, error):
    """With nannies, which may eject the server: their PING gets three of these errors, too."""
    refusing = RefusingRedis(world)
    hosts = Hosts(world, plane, {"p": ("redis", [world.redis(1)[0], refusing], STORE)}, nanny=True)
    before = plane.zk.exists("agents/web2").version
    refusing.begin(error)
    Writer(world, hosts.proxies[1], ["p"])
    hosts.wait_status("p  DEGRADED  s1 ", f"-{error}", "% of requests fail on web2", expect=1)
    for _ in range(10):
        time.sleep(1)
        health = hosts.pool("p")["health"]
        assert health["word"] == "DEGRADED" and error in health["why"]
        assert health["since"] and ("redis-cli -h " in health["help"] or "auth" in health["help"])
    writes = plane.zk.exists("agents/web2").version - before
    print(f"{error}: {writes} writes")
    assert writes <= 12  # an ejection has some, too
    refusing.end()
    hosts.wait_well()


@pytest.mark.slow
def test_status_says_why_a_second_dead_server_stays_in_the_ring(world, plane):
    caches = world.memcached(5)
    options = {"ejection": {"cap_percent": 20, "min_interval_ms": 100}}
    hosts = Hosts(world, plane, {"p": ("memcached", caches, options)}, 1, nanny=True)
    caches[0].kill()
    hosts.wait_status("s0 is out", expect=1)
    caches[1].kill()
    text = hosts.wait_status("exceed the cap of 20 %", expect=1)
    assert re.match(rf"p  DEGRADED  s1 does not answer .*, since {TIME}, and is still in the ring",
                    text), text
    assert "twinringctl server eject p s1\n" in text and "twinringctl replace p s1 " in text
    assert re.search(r"^p +s1 .* failing since", hosts.ctl("servers").stdout, re.M)


@pytest.mark.slow
def test_a_server_whose_new_address_has_its_data_is_not_lost(world, plane):
    old, other, copy = world.redis(3, options=["--repl-diskless-sync-delay", "0"])
    hosts = Hosts(world, plane, {"p": ("redis", [old, other], STORE)}, 1)
    Writer(world, hosts.proxies[0], ["p"])
    copy.call("REPLICAOF", *old.addr)
    wait_for(lambda: b"master_link_status:up" in copy.call("INFO", "replication"), 20, "the copy")
    old.kill()
    hosts.wait_status("s0 does not answer", expect=1)
    copy.call("REPLICAOF", "NO", "ONE")
    hosts.proxies[0].pause()  # the change waits for it
    hosts.ctl("replace", "p", "s0", copy.text, "--has-data", expect=0)
    text = hosts.wait_status("s0 has its keys at the new address already", expect=1)
    assert "lost" not in text + hosts.ctl("transition", "status", "p").stdout
    transition = hosts.pool("p")["transition"]
    assert (transition["lost"], transition["has_data"]) == ([], ["s0"])
    hosts.proxies[0].resume()
    hosts.wait_well()


@pytest.mark.slow
@pytest.mark.parametrize("protocol, mode, transition, nanny", [
    ("memcached", "cache", "instant", False), ("memcached", "cache", "instant", True),
    ("memcached", "cache", "two_ring", True), ("redis", "storage", "two_ring", False),
    ("redis", "storage", "two_ring", True)])
def test_status_is_ok_when_the_replace_of_a_dead_server_returns(world, plane, protocol, mode,
                                                                transition, nanny):
    dead, other, new = world.servers(protocol, 3)
    options = {"mode": mode, "transition": transition}
    hosts = Hosts(world, plane, {"p": (protocol, [dead, other], options)}, nanny=nanny)
    for proxy in hosts.proxies:
        Writer(world, proxy, ["p"], protocol=protocol)
    if mode == "storage":
        dead.call("CONFIG", "SET", "repl-diskless-sync-delay", "0")
        new.call("REPLICAOF", *dead.addr)
        wait_for(lambda: b"master_link_status:up" in new.call("INFO", "replication"), 20, "a copy")
    dead.kill()
    hosts.wait_status("s0 is out" if nanny else "is still in the ring", expect=1)
    if mode == "storage":
        new.call("REPLICAOF", "NO", "ONE")
    hosts.ctl("replace", "p", "s0", new.text, "--wait", *["--has-data"] * (mode == "storage"),
              expect=0)
    until = time.monotonic() + 4
    while time.monotonic() < until:
        text = hosts.ctl("status", expect=0).stdout
        assert "DEGRADED" not in text, text
        time.sleep(0.2)
