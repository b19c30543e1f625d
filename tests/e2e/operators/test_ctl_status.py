"""twinringctl in an operator's words: a stranger can say from `status` alone what is going on."""

import json
import os
import pty
import re
import subprocess
import threading
import time

import pytest

from harness.env import scaled, wait_for
from harness.processes.agent import Agent, FollowingProxy, spec
from harness.processes.ctl_tree import FAILED, REFUSED, SPEC, FileTree, Following
from harness.processes.proxy import pool

KEYS = 600


@pytest.fixture
def files(world):
    return FileTree(world)


def ejected_until(files, **record):
    """The coordinator's record of s2, which is out."""
    files.write("pools/alpha/verdict", json.dumps({"ejected": [{"server": "s2", **record}]}))
    return files.out("status")


def test_a_quiet_pool_has_one_line(files):
    files.alpha()
    assert re.search("^alpha  NEW ", files.out("status"))
    files.apply("alpha")
    proxies = [{"name": "p1", "version": files.json("status")["version"], "state": "drained"}]
    for host in ("web1", "web2"):
        files.write(f"agents/{host}", json.dumps({"host": host, "proxies": proxies}))
        files.write(f"live/{host}", "{}")
    files.write("lock/coordinator/n-0000000001", '{"id": "web1"}')
    files.write("lock/nanny/web1", '{"abstains": null}')
    assert files.out("status") == ("alpha  OK        3 servers\n"
                                   "coordinator: web1\n"
                                   "1 pool, 2 proxies on 2 hosts, all up to date\n")
    (files.root / "live/web2").unlink()
    text = files.out("status")
    assert "host web2 is silent" in text and "twinringctl agent deregister web2\n" in text
    assert text.endswith("1 pool, 2 proxies on 2 hosts, 1 host is silent\n")


def test_a_server_that_is_out_has_a_reason_and_a_time(files):
    files.alpha()
    files.apply("alpha", ejected=["s2"])
    soon = int(time.time() + 3600) * 1000
    text = ejected_until(files, until=soon)
    at = time.strftime("%H:%M:%S", time.localtime(soon / 1000))
    assert re.search(r"^alpha  DEGRADED  s2 is out since [-0-9]+ [:0-9]+ \(dead\), back at .*"
                     + at + " at the earliest$", text, re.M), text
    assert re.search("^ +until s2 is back, other servers take its keys$", text, re.M), text
    assert "back when it answers again" in ejected_until(files, until=1)
    assert "twinringctl server pin alpha s2\n" in ejected_until(files, until=soon, quarantined=True)
    files("server", "eject", "alpha", "s2")
    assert "to use it again: twinringctl server restore alpha s2\n" in files.out("status")


def test_a_change_that_is_taken_back(files):
    files.alpha()
    files.apply("alpha")
    more = SPEC.replace("timeout_ms", "  - 127.0.0.4:11211:1 s4\ntimeout_ms")
    ring = files.json("ring", "alpha", files.file("next.yml", more))
    files.write(f"pools/alpha/rings/{ring['ring']}", ring["body"])
    state = json.loads(files.read("pools/alpha/state"))
    state["transition"] = {"phase": "dual-r", "next": ring["ring"], "dirty": True, "back": True}
    files.write("pools/alpha/state", json.dumps(state))
    assert files.out("status").startswith("alpha  MOVING    undoing: + s4   keys are moving\n")
    assert "back already" in files.err("transition", "abort", "alpha")
    assert not files.exists("pools/alpha/wish")


def test_colours_are_for_terminals(files):
    files.alpha()

    def shown(**more):
        """What a terminal gets."""
        pid, fd = pty.fork()
        if pid == 0:
            environment = {k: v for k, v in os.environ.items() if k != "NO_COLOR"}
            os.execve(files.command()[0], [str(a) for a in files.command("status")],
                      {**environment, "TERM": "xterm", **more})
        out = b""
        try:
            while data := os.read(fd, 4096):
                out += data
        except OSError:  # the terminal is closed
            pass
        os.close(fd)
        assert os.waitpid(pid, 0)[1] == 0
        return out
    assert b"\x1b[33mNEW " in shown()
    assert b"NEW " in shown(NO_COLOR="1") and b"\x1b" not in shown(NO_COLOR="1")
    assert "\x1b" not in files.out("status")


# --- with an agent and a proxy -----------------------------------------------------------------

class Site:
    """A cache of three servers with keys, an agent, a proxy, and two more servers."""

    def __init__(self, world, files, protocol="memcached", **options):
        self.files, self.servers = files, world.servers(protocol, 5)
        files("init")
        body = {**spec(protocol, self.servers[:3]), "mode": "cache", "transition": "two_ring",
                "moving": {"keys_per_s": 10}, **options}
        files("pool", "add", "cache", "--from", "-", stdin=json.dumps(body))
        self.agent = world.add(Agent(world.dir, "web1", files.source)).launch()
        proxy = world.add(FollowingProxy(world.dir, "p1", self.agent.run_dir, ["cache"]))
        proxy.begin()
        wait_for(lambda: proxy.ready, 15, "the proxy to serve")
        with proxy.raw("cache") as c:
            for i in range(KEYS):
                if protocol == "redis":
                    assert c.resp("SET", f"key-{i}", "hi") == b"+OK\r\n"
                else:
                    assert c.mc_set(b"key-%d" % i, b"hi") == b"STORED\r\n"
        self.proxy = proxy
        self.until("OK")

    def status(self):
        return self.files.out("status")

    def until(self, text, seconds=30):
        def seen():
            shown = self.status()
            return shown if re.search(text, shown) else None
        return wait_for(seen, scaled(seconds), f"status to say {text!r}", every=0.05)


def test_status_tells_how_servers_come(world, files):
    site = Site(world, files)
    watch = Following(files, "watch")
    files("expand", "cache", site.servers[3].text, "mc4", site.servers[4].text, "mc5")
    text = site.until(r"cache  MOVING    \+ mc4, mc5   \d+ % of [\d,]+ keys moved, about \d+ s left\n")
    assert "then" not in text
    files("shrink", "cache", "s0")
    site.until(r"MOVING    \+ mc4, mc5   .*\n +then: - s0\n")
    watch.until("MOVING    + mc4, mc5   ")
    assert watch.stop() == 0 and "\x1b" not in watch.text()
    got = files.json("status", "cache")["pools"][0]["transition"]
    assert [s["server"] for s in got["change"]["added"]] == ["mc4", "mc5"]
    assert [s["server"] for s in got["then"]["removed"]] == ["s0"]
    files("status", "--check", expect=FAILED)


# --- servers -----------------------------------------------------------------------------------

def test_servers_lists_them_with_shares_and_state(files):
    files.alpha()
    assert files.out("servers") == ("no servers are in force\n"
                                    "alpha: NEW: not in force yet: no agent has picked it up\n")
    files("reweight", "alpha", "s3", "2")
    files.apply("alpha", ejected=["s2"])
    servers = {s["server"]: s for s in files.json("servers", "alpha")[0]["servers"]}
    assert [s["state"] for s in servers.values()] == ["up", "out", "up"]
    assert servers["s2"]["share_percent"] == 0 and servers["s2"]["why"] == "dead"
    assert 28 < servers["s1"]["share_percent"] < 39 and servers["s3"]["weight"] == 2
    lines = files.out("servers").splitlines()
    assert lines[0].split() == ["POOL", "SERVER", "ADDRESS", "WEIGHT", "SHARE", "STATE"]
    assert lines[2].startswith("alpha  s2      127.0.0.2:11211  1       0.0 %")
    assert "out since 20" in lines[2] and lines[2].endswith(": dead")


def test_servers_shows_what_the_local_proxies_measure(world, files):
    mc = world.memcached(2)
    files("init")
    files("pool", "add", "p", "--from", "-", stdin=json.dumps(pool("memcached", mc)))
    files.apply("p")
    proxies = [world.proxy({"p": pool("memcached", mc)}) for _ in range(2)]
    for i, proxy in enumerate(proxies):
        os.symlink(proxy.control_path, files.run_dir / f"{i}.sock")
    (files.run_dir / "dead.sock").touch()
    halt = threading.Event()

    def read(proxy):
        """Half of the keys are there."""
        with proxy.raw() as c:
            c.mc_set(b"k0", b"v")
            while not halt.is_set():
                c.send(b"get k0\r\nget k1\r\n" * 20)  # a slow round trip still makes many requests
                for _ in range(40):
                    c.mc()
    clients = [threading.Thread(target=read, args=(p,)) for p in proxies]
    for t in clients:
        t.start()
    try:
        wait_for(lambda: all(p.stats()["p"]["reads"] > 100 for p in proxies), 10, "traffic")
        [got] = files.json("servers", "p")
        text = files.out("servers", "p")
    finally:
        halt.set()
        for t in clients:
            t.join()
    owner = files.json("trace", "p", "k0")["current"]["server"]
    busy = [s for s in got["servers"] if s["server"] == owner][0]["traffic"]
    assert 49 <= got["hit_percent"] <= 51
    assert busy["requests_per_s"] > 100 and busy["connections"] >= 2 and busy["latency_p99_us"] > 0
    assert not busy["marked_down"]
    assert "REQ/S" in text and re.search(r"^p: (49|50|51) % of reads were hits$", text, re.M)


# --- changes -----------------------------------------------------------------------------------

def test_a_change_is_shown_followed_and_taken_back(world, files):
    site = Site(world, files, "redis")
    new = (site.servers[3].text, "mc4")
    before = files.out("pool", "show", "cache")
    shown = files.out("expand", "cache", *new, "--dry-run")
    assert shown.startswith(f"+ mc4 {new[0]} weight 1\n") and re.search(r"^mc4 +0.00 % +2\d", shown, re.M)
    assert files.out("pool", "show", "cache") == before
    assert files.json("expand", "cache", *new, "--dry-run")["diff"]["keys"]["moved"] > 0

    files("expand", "cache", *new)
    site.until(r"\d % of ")
    files("transition", "pause", "cache")
    site.until(r"PAUSED    \+ mc4   stopped half-way\n +to continue: twinringctl transition resume cache\n")
    files("reweight", "cache", "s0", "2")
    _, terminal = pty.openpty()
    person = subprocess.run(files.command("transition", "abort", "cache"), stdin=terminal,
                            capture_output=True, text=True, timeout=scaled(20))
    told = person.stderr
    assert person.returncode == REFUSED and "--yes" in told
    assert re.search(r"this undoes: \+ mc4 \(stopped half-way\)", told)
    assert "begins afterwards: + mc4; s0 weight 1 -> 2" in told
    assert not files.exists("pools/cache/wish")
    files("reweight", "cache", "s0", "1")
    files("transition", "abort", "cache", "--yes")
    site.until(r"cache  ABORTED .* twinringctl transition retry cache\n")

    files("pool", "set", "cache", "moving.keys_per_s=2000")
    told = files("replace", "cache", "s1", site.servers[4].text, "--wait")
    lines = told.stdout.splitlines()
    change = rf"^cache  MOVING  \+ mc4; s1 [\d.:]+ -> {site.servers[4].text}   "
    assert re.search(change, told.stdout, re.M), lines
    assert lines[-1] == "cache: done"
    site.until("^cache  OK        4 servers\n", 5)


def test_a_server_that_does_not_answer_is_named_until_the_change_is_aborted(world, files):
    site = Site(world, files)
    site.servers[4].kill()
    f = Following(files, "expand", "cache", site.servers[4].text, "mc5", "--wait")
    f.until("warning: mc5 (127.0.0.1, port")
    f.until("cache  MOVING")
    site.until(r"MOVING    \+ mc5 .*\n +waits: .*refused")
    files("transition", "abort", "cache", "--yes")
    assert f.popen.wait(scaled(30)) == FAILED
    assert "the change was aborted; to restart it" in f.text()
