"""What status, top, the web page and the metrics say about the gutter."""

import json
import re
import time

import pytest

from harness.checkers.advice import Client
from harness.clients.web_page import servers, show, wait_summary
from harness.clients.wire import command
from harness.env import wait_for
from harness.pools.gutter import GutterSite, key_at
from harness.pools.incidents import Hosts, ctl
from harness.processes.ctl_tree import FAILED, FileTree
from harness.processes.proxy import pool

GUTTER = {"gutter_ms": 600000, "timeout_ms": 1000, "hash": "md5"}
KEYS = [f"k{i}" for i in range(60)]
STATE = 2  # column of a pool's table
SINCE = r", since \d\d:\d\d:\d\d"


def keys_of(proxy, server, count):
    """So many keys whose home is `server`, after all KEYS were written."""
    with proxy.raw() as through, server.raw() as direct:
        for key in KEYS:
            through.mc_set(key.encode(), b"v")
        return [key.encode() for key in KEYS if direct.mc_get(key.encode())][:count]


def delete(proxy, keys):
    with proxy.raw() as client:
        for key in keys:
            client.mc(b"delete %s\r\n" % key)


def wait_text(read, pattern):
    def there():
        text = read()
        assert re.search(pattern, text), text
        return text
    return wait_for(there, 40, pattern, every=0.2)


def test_status_tells_what_the_hosts_report(world):
    """The test writes the hosts' reports: a break, its end, and a loss."""
    files = FileTree(world)
    files.alpha()
    files.apply("alpha")
    for host in ("web1", "web2", "web3"):
        files.write(f"agents/{host}", json.dumps({"host": host, "proxies": [
            {"name": "p1", "version": files.json("status")["version"], "state": "drained",
             "listens": ["alpha"]}]}))
        files.write(f"live/{host}", "{}")

    def status(**reports):
        for host, report in reports.items():
            files.write(f"pools/alpha/gutter/s2/{host}", json.dumps(
                {"since": 1700000000000, "away": False, "notes": 0, "lost": False, **report}))
        return " ".join(files.out("status", "--check", expect=FAILED).split())
    assert re.match(r"alpha DEGRADED the keys of s2 are at the gutter on 2 of 3 hosts, since "
                    r"2023-[-\d :]+; 7 deletes wait web1 and web3 cannot reach s2; ",
                    status(web1={"away": True, "notes": 7}, web3={"away": True}))
    [told] = files.json("status")["pools"]
    assert told["health"]["since"] == 1700000000000
    assert told["gutter"] == {"s2": {
        "is_away": True, "since": 1700000000000, "hosts": ["web1", "web3"], "host_count": 3,
        "waiting_deletes": 7, "has_lost_deletes": False, "lost_hosts": []}}
    assert status(web1={"notes": 1}, web3={}).startswith("alpha AT RISK 1 delete waits for s2; ")
    assert status(web1={"lost": True}).startswith(
        "alpha AT RISK deletes for s2 are lost or refused on web1; ")
    (files.root / "live/web3").unlink()
    assert status(web1={}, web3={"away": True}).startswith("alpha OK ")


@pytest.mark.parametrize("proxies, users", [
    ([{"listens": ["alpha"]}, {"listens": ["alpha", "beta"]}, {"listens": ["beta"]}], 2),
    ([{"listens": ["alpha"]}, {"routed": ["alpha"]}, {"routed": ["beta"]}], 2),
    ([{"listens": ["beta"], "routed": ["alpha"]}] * 3, 3),
])
def test_status_counts_the_hosts_that_may_use_the_pool(world, proxies, users):
    files = FileTree(world)
    files.alpha()
    files.apply("alpha")
    version = files.json("status")["version"]
    for host, pools in zip(("web1", "web2", "web3"), proxies, strict=True):
        files.write(f"agents/{host}", json.dumps({"host": host, "proxies": [
            {"name": "p1", "version": version, "state": "drained", **pools}]}))
        files.write(f"live/{host}", "{}")
    files.write("pools/alpha/gutter/s2/web1",
                json.dumps({"since": 1700000000000, "away": True, "notes": 0, "lost": False}))
    text = " ".join(files.out("status", "--check", expect=FAILED).split())
    assert f"at the gutter on 1 of {users} hosts" in text
    assert "web1 cannot reach s2; other hosts may read stale values" in text


@pytest.mark.parametrize("way", ["route", "failover"])
def test_a_host_counts_if_it_reaches_the_pool_without_a_listener(world, plane, way):
    """web1 has a listener for `p`. web2 has one for `q`, and another way to `p`."""
    caches = world.memcached(3)
    options = {"failover": "pool:p"} if way == "failover" else {}
    hosts = Hosts(world, plane, {"p": ("memcached", caches, GUTTER),
                                 "q": ("memcached", world.memcached(1), options)}, count=1)
    routes = world.dir / "routes.json"
    routes.write_text(json.dumps({"r": {"type": "FailoverRoute", "children": ["PoolRoute|p"]}}))
    hosts.ctl("route", "set", routes, expect=0)
    routed = plane.proxy_unstarted(plane.agent(id="web2", coordinator=False), ["q"])
    config = routed.native()
    if way == "route":
        config["listeners"].append({"listen": str(world.dir / "r"), "route": "r",
                                    "protocol": "memcached"})
    routed.native = lambda: config
    routed.launch()
    hosts.wait_status("2 proxies on 2 hosts, all up to date", expect=0)
    keys = keys_of(hosts.proxies[0], caches[1], 1)
    caches[1].pause()
    delete(hosts.proxies[0], keys)
    hosts.wait_status("the keys of s1 are at the gutter on 1 of 2 hosts", expect=1)


def test_held_keys_stay_at_the_gutter(world):
    files = FileTree(world)
    files("init")
    files("pool", "add", "alpha", "servers=[127.0.0.1:11211:1 s1, 127.0.0.2:11211:1 s2]")
    files.apply("alpha")
    state = json.loads(files.read("pools/alpha/state"))
    files.write("pools/alpha/state",
                json.dumps({**state, "ejected": [{"server": "s2", "held": True}]}))
    [held] = files.json("status")["pools"][0]["ejected"]
    assert not held["keys_fail"] and "its keys stay at the gutter" in files.out("status")


def test_a_fleet_names_hosts_and_waiting_deletes(world, plane):
    """First only web2 uses the silent server, then both hosts do."""
    caches = world.memcached(3)
    hosts = Hosts(world, plane, {"p": ("memcached", caches, GUTTER)})
    keys = keys_of(hosts.proxies[0], caches[1], 5)
    caches[1].pause()
    delete(hosts.proxies[1], keys[:3])
    hosts.wait_status("p  DEGRADED", "the keys of s1 are at the gutter on 1 of 2 hosts, since ",
                      "; 3 deletes wait", "web2 cannot reach s1; ", expect=1)
    delete(hosts.proxies[0], keys[3:])
    text = hosts.wait_status("at the gutter on all 2 hosts", "; 5 deletes wait", expect=1)
    assert "cannot reach" not in text and "requests fail" not in text
    assert "clients are being served" in text
    assert "no agent is a nanny, so nobody votes" in text and "will be ejected" not in text
    told = hosts.pool("p")["gutter"]["s1"]
    assert told.pop("since") > 0
    assert told == {"is_away": True, "hosts": ["web1", "web2"], "host_count": 2,
                    "waiting_deletes": 5, "has_lost_deletes": False, "lost_hosts": []}
    [listed] = json.loads(hosts.ctl("servers", "--json", expect=0).stdout)
    assert [s["state"] for s in listed["servers"]] == ["up", "failing", "up"]
    for name, value in (("gutter_servers", 1), ("gutter_hosts", 2), ("waiting_deletes", 5)):
        wait_text(lambda: hosts.agents[0].http("/metrics"),
                  rf'twinring_agent_pool_{name}{{pool="p"}} {value}\n')
    caches[1].resume()
    hosts.wait_well()
    assert "gutter" not in hosts.pool("p")
    wait_text(lambda: hosts.agents[0].http("/metrics"), r'_gutter_servers{pool="p"} 0\n')


@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_status_says_when_a_silent_server_will_be_ejected(world, plane, protocol):
    """No client asks for anything."""
    caches = world.servers(protocol, 3)
    health = {"interval_ms": 200, "timeout_ms": 200}
    hosts = Hosts(world, plane, {"p": (protocol, caches, {**GUTTER, "health": health})}, nanny=True)
    paused = time.time()
    caches[1].pause()
    hosts.wait_status("clients are being served", "s1 will be ejected by about ", expect=1)
    at_s = hosts.pool("p")["next_ejections"]["s1"]["at"] / 1000 - GUTTER["gutter_ms"] / 1000
    assert paused - 3 < at_s < time.time()


@pytest.mark.parametrize("options, has_nanny, why", [
    ({}, True, "it answers the nannies"),
    ({"health": {"probe": "none"}}, True, "the pool has no probes"),
    ({}, False, "no agent is a nanny, so nobody votes on servers"),
], ids=["answers", "no probes", "no nanny"])
def test_status_says_why_a_server_will_not_be_ejected(world, plane, options, has_nanny, why):
    """The test writes the report of a host that has not reached s1 for a long time."""
    hosts = Hosts(world, plane, {"p": ("memcached", world.memcached(3), {**GUTTER, **options})},
                  count=1, nanny=has_nanny)
    for node in ("live/web2", "agents/web2"):
        plane.put(node, {"host": "web2"})
    plane.put("pools/p/gutter/s1/web2",
              {"since": 1700000000000, "away": True, "notes": 0, "lost": False})
    text = hosts.wait_status(f"s1 will not be ejected: {why}", expect=1)
    assert "will be ejected" not in text and "about to be ejected" not in text
    assert hosts.pool("p")["next_ejections"] == {"s1": {"at": None, "stays_because": why}}


def test_status_says_that_a_silent_redis_fails_requests(world, plane):
    caches = world.redis(3)
    hosts = Hosts(world, plane, {"p": ("redis", caches, {**GUTTER, "pins": {"s1": "in"}})})
    key = key_at(hosts.proxies[0], "s1")
    caches[1].pause()
    assert world.add(hosts.proxies[0].raw()).resp("HGETALL", key).startswith(b"-")
    wait_for(lambda: hosts.pool("p").get("gutter", {}).get("s1", {}).get("requests_fail"), 20,
             "the report")
    text = hosts.ctl("status", expect=0).stdout
    assert re.search("requests (have )?fail", text) and "clients are being served" not in text


@pytest.mark.parametrize("rule, is_named", [("", True), ("%R~twinring:*", True),
                                            ("~twinring:gutter:*", False)])
def test_a_redis_user_without_the_gutters_keys_is_named(world, rule, is_named):
    server, = world.redis(1)
    server.call("ACL", "SETUSER", "app", "on", ">word", "~app:*", "+@all", *rule.split())
    files = FileTree(world)
    files("init")
    path = files.file("p.json", json.dumps(
        pool("redis", [server], mode="cache", auth={"user": "app", "password": "word"})))
    assert ("~twinring:gutter:*" in files.err("pool", "add", "p", "--from", path)) == is_named
    files("pool", "set", "p", "gutter_ms=0")
    files.apply("p")
    assert ("~twinring:gutter:*" in files.err("pool", "set", "p", "gutter_ms=60000")) == is_named
    assert server.call("DBSIZE") == b":0\r\n"


def test_top_and_the_page_of_an_agent(world, plane, page):
    caches = world.memcached(3)
    hosts = Hosts(world, plane, {"p": ("memcached", caches, GUTTER)})
    keys = keys_of(hosts.proxies[0], caches[1], 2)
    caches[1].pause()
    delete(hosts.proxies[1], keys)
    sentence = f"the keys of s1 are at the gutter on 1 of 2 hosts{SINCE}; 2 deletes wait"
    wait_text(lambda: " ".join(hosts.ctl("top", "--fleet", "--once", expect=0).stdout.split()),
              sentence)
    show(page, hosts.agents[0])
    wait_summary(page, "red", "DEGRADED", 40)
    wait_text(lambda: page.text('[data-pool="p"] .lines'), sentence + r"\s+web2 cannot reach s1")
    assert servers(page, "p")["s1"][STATE].startswith("failing")
    caches[1].resume()
    wait_summary(page, "green", "OK", 40)


def test_a_lone_proxy_shows_the_gutter_and_the_failures_that_it_hides(world, page):
    caches = world.memcached(3)
    proxy = world.proxy({"p": pool("memcached", caches, **GUTTER)})
    socket = f"--socket={proxy.control_path}"
    keys = keys_of(proxy, caches[1], 4)
    caches[1].pause()
    delete(proxy, keys)
    world.add(Client(proxy, lambda c: c.mc(b"get %s\r\n" % keys[0]))).start()
    sentence = "the keys of s1 are at the gutter; 4 deletes wait"
    assert "p  DEGRADED" in wait_text(lambda: ctl("status", "--check", socket, expect=1).stdout,
                                      sentence)
    assert sentence in ctl("top", "--once", socket, expect=0).stdout

    def has_hidden_failures():
        [told] = json.loads(ctl("top", "--once", "--json", socket, expect=0).stdout)["pools"]
        away = told["servers"][1]
        assert told["errors_per_s"] == 0 and away["state"] == "failing", told
        assert away["traffic"]["errors_per_s"] > 0, away
        return True
    wait_for(has_hidden_failures, 20, "the server's errors")
    brief = proxy.http("/metrics/brief")[1]
    assert 'twinring_server_away{pool="p",server="s1"} 1\n' in brief
    assert 'twinring_server_waiting_deletes{pool="p",server="s1"} 4\n' in brief

    show(page, proxy)
    wait_summary(page, "red", "DEGRADED")
    assert " fail" not in wait_text(lambda: page.text('[data-pool="p"] .lines'), sentence)
    assert servers(page, "p")["s1"][STATE].startswith("failing")
    caches[1].resume()
    wait_summary(page, "green", "OK", 40)


def test_a_lone_proxy_shows_its_lost_deletes(world):
    site = GutterSite(world, "redis", hash_tag="{}")
    proxy = site.start()
    socket = f"--socket={proxy.control_path}"
    screens = [lambda: ctl("status", socket, expect=0).stdout,
               lambda: ctl("top", "--once", socket, expect=0).stdout,
               lambda: proxy.http("/status.json")[1]]
    [tag] = site.keys(0, 1)
    site.cut(0)
    client = site.client()
    for i in range(70):  # more than the notes have room for
        client.raw.send(command("DEL", b"{%s}%d" % (tag, i) + b"k" * 2**20)).line()
    for screen in screens:
        wait_text(screen, "deletes for s0 are lost or refused; ")
        wait_text(screen, r"warning: the proxy has lost \d+ deletes since its start")
