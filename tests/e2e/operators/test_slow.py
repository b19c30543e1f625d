"""Why is it slow? What `slow`, `top`, `servers` and `status` say, on one host and in a fleet."""

import json
import os
import re
import signal
import time

import pytest
from kazoo.exceptions import NoAuthError

from harness.clients.wire import Raw
from harness.env import wait_for
from harness.pools.incidents import PATIENT, Hosts, ctl
from harness.pools.operated import OperatedPool
from harness.processes.agent import spec
from harness.processes.ctl import RunningCtl
from harness.processes.proxy import pool
from slow_pool import (HOT_KEY, LARGE_BYTES, LARGE_KEY, SCRIPT, ClosedHosts, Culprits, Repeater,
                       hot, request, spread)

PATIENT_MS = PATIENT["timeout_ms"]


def usage(proxy):
    with proxy.control() as c:
        return c.call("usage")


def lone(proxy, *words):
    return ctl(*words, f"--socket={proxy.control_path}", expect=0).stdout


def wait_lines(read, patterns, seconds=60):
    """The text of read(), once it has a line for each pattern."""

    def there():
        text = read()
        missing = [p for p in patterns if not re.search(f"^{p}$", text, re.M)]
        assert not missing, f"{missing}\n{text}"
        return text

    return wait_for(there, seconds, "the lines", every=0.5)


# --- one proxy -----------------------------------------------------------------------------------


def test_the_tables_of_top(world):
    proxy = world.proxy(
        {"p": pool("redis", world.redis(1), timeout_ms=PATIENT_MS)}, proxy_options={"slow_ms": 90}
    )
    assert "nothing unusual" in lone(proxy, "slow", "p")
    assert (
        "no proxy here has a pool 'q'"
        in ctl("slow", "q", f"--socket={proxy.control_path}", expect=3).stderr
    )
    c = world.add(proxy.raw())
    c.resp("CLIENT", "SETNAME", "exporter")
    c.resp("SET", LARGE_KEY, "x" * LARGE_BYTES)
    c.resp("GET", LARGE_KEY)
    digest = c.resp("SCRIPT", "LOAD", SCRIPT).split()[1].decode()
    c.resp("EVALSHA", digest, 1, "k")
    c.resp_all([("MULTI",), ("INCR", "n"), ("EXEC",)])
    Repeater(world, proxy, "p", hot, 0.1, "frontend")
    client = r"127\.0\.0\.1:\d+ \(exporter\)"
    text = wait_lines(
        lambda: lone(proxy, "top", "--once"),
        [
            r"[\d.]+ k?B/s in, [\d.]+ k?B/s out; in the last minute P50 [\d.]+ ms, P99 [\d.]+ ms",
            rf"p s0 +(9\d|100)\.\d  {HOT_KEY}",
            rf"p s0 +900 kB  {client}: set {LARGE_KEY}",
            rf"p s0 +900 kB  {client}: get {LARGE_KEY}",
            r"p +(9\d|100)\.\d +[\d.]+  127\.0\.0\.1 \(frontend\)",
            r"p +[\d.]+ +\d{3,}\.\d\d +[\d.]+  evalsha",
        ],
        30,
    )
    assert "1 proxy on this host" in text and max(map(len, text.splitlines())) <= 80
    commands = {c["command"]: c for c in usage(proxy)["commands"]}
    assert commands["exec"]["mean_us"] > 0 and "transaction" not in commands
    assert "mean_us" not in commands["multi"]  # the proxy answers it
    text = lone(proxy, "slow")
    assert re.search(
        rf"^  script   evalsha takes \d+ ms .*, script {digest[:15]}, key k, server s0, "
        rf"client {client}$",
        text,
        re.M,
    ), text


def test_memcached_behind_a_route(world):
    """Only the answer tells the server. A client on a Unix socket is known by its process."""
    proxy = world.proxy({"p": pool("memcached", world.memcached(1), timeout_ms=PATIENT_MS)})
    config = proxy.native()
    path = world.dir / "routed.sock"
    config["routes"] = {"r": {"type": "FailoverRoute", "children": ["PoolRoute|p", "PoolRoute|p"]}}
    config["listeners"].append({"listen": str(path), "route": "r"})
    proxy.config_path.write_text(json.dumps(config))
    proxy.signal(signal.SIGHUP)
    c = world.add(wait_for(lambda: Raw(str(path)), 10, "the new listener"))
    c.mc_set(b"big", b"x" * 200_000)
    c.mc_get(b"big")

    def named():
        c.mc_get(b"hot")
        return [(h["key"], h["server"]) for h in usage(proxy)["hot"]] == [("hot", "s0")]

    wait_for(named, 20, "the hot key and its server")
    assert {
        (v["command"], v["is_reply"], v["key"], v["server"], v["client"])
        for v in usage(proxy)["large"]
    } == {
        (command, command == "get", "big", "s0", f"pid {os.getpid()}") for command in ("set", "get")
    }


def test_a_client_that_connects_for_each_request(world):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1), timeout_ms=PATIENT_MS)})

    def named():
        with proxy.raw() as c:
            c.mc_get(b"k")
        return [c["client"] for c in usage(proxy)["clients"]] == ["127.0.0.1 (many connections)"]

    wait_for(named, 20, "the client's address")


def test_percentiles_are_those_of_now(world):
    """Ten thousand quick replies do not hide the few slow ones after them."""
    way = world.relay(world.redis(1)[0].addr)
    proxy = world.proxy({"p": pool("redis", [way], timeout_ms=PATIENT_MS)})
    c = world.add(proxy.raw())
    for _ in range(10):
        c.resp_all([("GET", "k")] * 1000)
    wait_for(lambda: proxy.stats()["p"]["s0"]["recent_p99_us"] > 0, 10, "the first step")
    way.down.delay = 1.5
    wait_for(
        lambda: c.resp("GET", "k") and proxy.stats()["p"]["s0"]["recent_p99_us"] >= 1_500_000,
        20,
        "the slow reply",
    )
    row = (
        ctl("servers", "--run-dir", proxy.control_path.parent, expect=0)
        .stdout.splitlines()[1]
        .split()
    )
    assert float(row[8]) >= 1500, row
    with proxy.control() as control:
        assert control.call("history")["pools"]["p"]["s0"]["p99_us"][-1] >= 1_500_000


# --- a fleet -------------------------------------------------------------------------------------


def test_four_culprits_are_named_on_a_host_that_is_not_involved(world, plane):
    culprits = Culprits(world, plane)
    hosts = culprits.hosts
    on_web3 = ("--run-dir", hosts.agents[2].run_dir)
    culprits.begin()
    began = time.monotonic()
    text = wait_lines(
        lambda: hosts.ctl("slow", *on_web3, expect=0).stdout,
        ["the last minute, on 3 hosts", *(f"  {k} +{p}" for k, p in culprits.wanted().items())],
    )
    print(f"after {time.monotonic() - began:.0f} s:\n{text}")

    # What programs have relied on stays as it was.
    hosts.wait_status("cache  SLOW      s1 is slow: ", ", on web1 and web2", expect=0)
    status = hosts.pool("cache")
    assert status["health"]["word"] == "OK" and status["slow_servers"]["s1"]["hosts"] == [
        "web1",
        "web2",
    ]
    assert (
        'twinring_server_slow{pool="cache",server="s1"} 1'
        in hosts.proxies[0].http("/metrics/brief")[1]
    )
    assert "s1 is slow" in lone(hosts.proxies[0], "status")

    text = wait_lines(
        lambda: hosts.ctl("top", "--fleet", *on_web3, expect=0).stdout,
        [
            r".* 3 proxies on 3 hosts",
            r"SLOW      s1 is slow: .*",
            rf"cache s\d +[\d.]+  web1: {HOT_KEY}",
            r"cache: [1-9]\d* requests/s, .*",
            r"store s0 +900 kB  web2: .*",
        ],
    )
    print(text)

    def only_web2():
        only = json.loads(hosts.ctl("slow", "store", "--host=web2", "--json", expect=0).stdout)
        return only["hosts"]["answered"], {f["pool"] for f in only["findings"]}

    wait_for(lambda: only_web2() == (["web2"], {"store"}), 30, "one pool of one host")

    culprits.way.down.delay = 0
    wait_for(
        lambda: "slow_servers" not in hosts.pool("cache"), 40, "the server to be well", every=0.5
    )


def one_pool(world):
    return {"p": ("redis", world.redis(1), {})}


def write_secret(world, proxy, key):
    """It becomes a hot key, a large value and a slow request."""
    c = world.add(proxy.raw())
    c.resp("SET", key, "x" * LARGE_BYTES)
    c.resp("EVAL", SCRIPT, 1, key)
    Repeater(world, proxy, "p", lambda _: [request("EXISTS", key)] * 10, 0.1)
    wait_for(lambda: usage(proxy)["hot"], 10, "the hot key")


def wait_told(plane, *hosts):
    wait_for(lambda: plane.names("usage/told") == list(hosts), 30, f"the answers of {hosts}")


def test_no_key_goes_into_an_open_tree_and_nobody_writes_unasked(world, plane):
    hosts = Hosts(world, plane, one_pool(world), proxy_options={"page_keys": True})
    write_secret(world, hosts.proxies[0], "secret")
    assert plane.zk.exists("usage") is None
    text = wait_lines(
        lambda: hosts.ctl("slow", expect=0).stdout, [r"  value .*key \(hidden\), server s0, .*"]
    )
    assert "to see a hidden key's name" in text and "secret" not in text
    wait_lines(
        lambda: hosts.ctl("slow", "--run-dir", hosts.agents[0].run_dir, expect=0).stdout,
        [r"  value    set sent 900 kB, key secret, .*, on web1"],
    )

    source = ("--source", plane.source, "--run-dir", hosts.elsewhere)
    looker = RunningCtl(world, *source, "top", "--fleet", "--json")
    wait_for(lambda: looker.said().count('"answered"') >= 3, 30, "three pictures")
    wait_told(plane, "web1", "web2")
    told = wait_for(lambda: plane.raw("usage/told/web1"), 10, "an answer")
    assert b"(hidden)" in told and b"secret" not in told
    hosts.agents[0].stop()
    wait_told(plane, "web2")
    hosts.agents[0].launch()
    wait_told(plane, "web1", "web2")
    looker.stop()
    wait_told(plane)
    assert plane.names("usage/asked") == []


def test_without_page_keys_the_keys_stay_on_their_host(world, plane):
    plane.zk.ensure_path("usage/told")  # open, as after a look without the digest
    hosts = ClosedHosts(world, plane, one_pool(world), 2)
    shy = hosts.proxies[1]
    shy.stop()
    del shy.proxy_options["page_keys"]
    shy.launch()
    write_secret(world, hosts.proxies[0], "public")
    write_secret(world, shy, "secret")
    wait_lines(
        lambda: hosts.ctl("slow", expect=0).stdout,
        [
            r"  value    set sent 900 kB, key public, .*, on web1",
            r"  value    set sent 900 kB, key \(hidden\), .*, on web2",
        ],
    )
    text = hosts.ctl("top", "--fleet", "--once", expect=0).stdout
    assert "set (hidden)" in text and "secret" not in text
    assert text.endswith("to see a hidden key's name, run `twinringctl top` on its host\n")
    text = lone(shy, "top", "--once")
    assert "set secret" in text and "hidden" not in text

    def page(agent, path):
        text = agent.http(path)
        return json.loads(text).get("usage", {}).get("large") and text

    assert "secret" not in wait_for(lambda: page(hosts.agents[1], "/status.json"), 20, "the page")
    for agent in hosts.agents:
        wait_for(
            lambda agent=agent: "(hidden)" in (text := agent.http("/fleet.json"))
            and "public" in text,
            30,
            "the fleet's keys",
            every=0.3,
        )
        assert "secret" not in agent.http("/fleet.json")
    # This tree began open, and still is. Only the digest may read a node with keys.
    with pytest.raises(NoAuthError):
        plane.raw("usage/told/web1")


@pytest.mark.slow
def test_in_a_directory_and_through_a_change_of_the_ring(world):
    """A slow server that is ejected, or has left the pool, is not named any more."""
    servers = world.redis(3)
    way = world.relay(servers[2].addr)
    operated = OperatedPool(world, "redis", [*servers[:2], way], mode="cache")
    way.down.delay = 0.3
    Repeater(world, operated.proxies[0], "p", spread, 0.1)
    wait_lines(lambda: operated.ctl("slow"), [r"  server   s2 is slow: .*"])
    wait_for(lambda: "s2 is slow" in operated.ctl("status"), 20, "the status", every=0.5)
    operated.ctl("server", "eject", "p", "s2")
    text = wait_for(
        lambda: "s2 is out" in (text := operated.ctl("status")) and text,
        20,
        "the ejection",
        every=0.2,
    )
    assert "is slow" not in text
    way.down.delay = 0.05
    operated.ctl("server", "restore", "p", "s2")
    wait_for(lambda: "is out" not in operated.ctl("status"), 60, "the server's return", every=0.5)
    operated.ctl("shrink", "--wait", "p", "s2")
    wait_for(
        lambda: "is slow" not in operated.ctl("status") + operated.ctl("slow"),
        60,
        "no slow server",
        every=0.5,
    )


def test_a_host_that_does_not_answer_is_named(world, plane):
    """As with an older agent. Whatever stands in the tree, twinringctl does not trip over it."""
    plane.set_spec(spec("redis", world.redis(1)))
    for host in ("old", "odd"):
        plane.put(f"live/{host}", {})
    plane.put("usage/told/old", {"usage": {"proxies": ["from before the question"]}})
    looker = RunningCtl(
        world, "--source", plane.source, "--run-dir", world.dir, "top", "--fleet", "--json"
    )
    wait_for(lambda: plane.names("usage/asked"), 20, "the question")
    plane.put(
        "usage/told/odd",
        {
            "traffic": {"p": {"servers": 3, "requests_per_s": 1e300}},
            "usage": {"hot": [7, {"pool": "p", "key": [], "per_s": -1}], "pools": []},
        },
    )
    wait_for(
        lambda: '"hosts":{"live":2,"answered":["odd"],"silent":["old"]}' in looker.said(),
        20,
        "one answer",
    )
    looker.stop()
    source = ("--source", plane.source, "--run-dir", world.dir)
    assert ctl(*source, "slow", expect=0).stdout == (
        "the last minute, on 0 of 2 hosts (no answer from odd, old)\nno proxy has reported\n"
    )
    assert "no agent 'web9' is running" in ctl(*source, "slow", "--host=web9", expect=3).stderr
    assert "other" in ctl(*source, "slow", "other", expect=3).stderr
    assert "there is no proxy" in ctl(*source, "slow", "--local", expect=5).stderr
    assert "give only one" in ctl(*source, "top", "--fleet", "--socket=x", expect=2).stderr
