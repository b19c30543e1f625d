"""mcrouter's routes: a listener that leads to several pools, by its rules."""

import os
import signal
import subprocess
import time

import pytest
import yaml

from harness import env
from harness.checkers import page
from harness.clients.wire import Raw, decode
from harness.env import scaled, wait_for
from harness.pools.routed import A, B, C, Routed
from harness.processes import agent as agents
from harness.processes.proxy import pool

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")
NO_SERVER = [b"SERVER_ERROR Connection refused", b"SERVER_ERROR server is marked down"]


# --- one of them -----------------------------------------------------------------------------------

def test_by_operation(world):
    r = Routed(world, {"type": "OperationSelectorRoute", "default_policy": A,
                       "operation_policies": {"set": B, "delete": "nowhere"}}, {"nowhere": "NullRoute"})
    r.put("a", b"old")
    assert r.set(b"k", b"new") == b"STORED\r\n" and r.on("b") == b"new" and r.get(b"k") == b"old"
    assert r.mc(b"ms k 3\r\nms!\r\n") == b"HD\r\n" and r.on("b") == b"ms!"  # as `set`
    assert r.mc(b"delete k\r\n") == b"NOT_FOUND\r\n" and r.on("a") and r.on("b")
    assert r.mc(b"add k 0 0 1\r\nx\r\n") == b"NOT_STORED\r\n"  # by default_policy
    assert r.mc(b"ms k 1 ME\r\nx\r\n") == b"NS\r\n" and r.mc(b"md k O7 k\r\n") == b"NF O7 kk\r\n"


def test_by_group(world):
    r = Routed(world, {"type": "RoutingGroupRoute", "default_policy": A,
                       "routing_group_policies": {"get_like": B, "arithmetic_like": {"type": "ErrorRoute",
                                                                                     "response": "not here"}}})
    r.put("b", b"v")
    assert r.get(b"k") == b"v" and r.mc(b"gets k\r\n").startswith(b"VALUE k 0 1 ")
    assert r.mc(b"incr k 1\r\n") == b"SERVER_ERROR not here\r\n"
    assert r.set(b"k", b"1") == b"STORED\r\n" and r.on("a") == b"1"


def test_by_prefix(world):
    r = Routed(world, {"type": "PrefixSelectorRoute", "policies": {"u:": A, "u:x:": B}})
    for key, name in ((b"u:1", "a"), (b"u:x:1", "b")):
        assert r.set(key, b"v") == b"STORED\r\n" and r.on(name, key) == b"v"
    assert r.mc(b"get other\r\n") == b"SERVER_ERROR no route for this command and key\r\n"
    # One request for both, split by where each key goes.
    assert r.mc(b"get u:x:1 u:1\r\n") == b"VALUE u:x:1 0 1\r\nv\r\nVALUE u:1 0 1\r\nv\r\nEND\r\n"


def test_by_region(world):
    r = Routed(world, {"type": "PrefixRoute", "default": "/here/main/", "routes": {
        "/there/main/": B, "/here/main/": A, "/here/other/": C}})
    assert r.set(b"k", b"1") == b"STORED\r\n" and r.on("a") == b"1"
    assert r.set(b"/there/main/k", b"22") == b"STORED\r\n" and r.on("b") == b"22"
    assert r.mc(b"get k /there/main/k /here/main/k /here/other/k\r\n") == \
        b"VALUE k 0 1\r\n1\r\nVALUE /there/main/k 0 2\r\n22\r\nVALUE /here/main/k 0 1\r\n1\r\nEND\r\n"
    assert r.mc(b"mg /there/main/k k v\r\n").startswith(b"VA 2 k/there/main/k\r\n")
    r.client.until(b"22\r\n")
    assert r.set(b"/there/main/", b"v") == b"STORED\r\n" and r.on("a", b"/there/main/") == b"v"  # no key
    assert r.mc(b"ms L3RoZXJlL21haW4vaw== 1 b\r\nx\r\n") == b"HD\r\n" and r.on("b") == b"22"  # not read
    assert r.mc(b"get /no/where/k\r\n") == b"SERVER_ERROR no route for this prefix\r\n"
    assert r.set(b"/a/path", b"v") == b"STORED\r\n" and r.on("a", b"/a/path") == b"v"  # two slashes
    # To several; the default region's answer counts, here that it has the key.
    r.put("a", b"x", b"purged")
    assert r.mc(b"delete /*/main/purged\r\n") == b"DELETED\r\n"
    assert r.set(b"/*/*/all", b"v") == b"STORED\r\n"
    wait_for(lambda: all(r.on(name, b"all") for name in "abc"), 5, "the value to be everywhere")


def test_unknown_regions_can_be_the_default(world):
    r = Routed(world, {"type": "PrefixRoute", "default": "/a/b/", "unknown": "default", "routes": {"/a/b/": A}})
    assert r.set(b"/x/y/k", b"v") == b"STORED\r\n" and r.on("a") == b"v"


def test_by_hash_and_by_chance(world):
    r = Routed(world, {"type": "PrefixSelectorRoute", "policies": {
        "h": {"type": "HashRoute", "children": [A, B]}, "r": {"type": "RandomRoute", "children": [A, B]},
        "i": {"type": "HostIdRoute", "children": [A, B]}}})
    for i in range(40):
        for kind in b"hri":
            assert r.set(b"%c%d" % (kind, i), b"v") == b"STORED\r\n"
    used = {kind: {name: sum(r.on(name, b"%c%d" % (kind, i)) is not None for i in range(40)) for name in "ab"}
            for kind in b"hri"}
    assert all(sum(u.values()) == 40 for u in used.values()), used
    assert min(used[ord("h")].values()) > 5 and min(used[ord("r")].values()) > 5
    assert min(used[ord("i")].values()) == 0
    assert all(r.get(b"h%d" % i) == b"v" for i in range(40))


# --- one after the other ---------------------------------------------------------------------------

def test_gutter(world):
    """FailoverWithExptimeRoute, as Wikimedia has it: while a server is down, others have its keys, but
    not for long."""
    r = Routed(world, {"type": "FailoverWithExptimeRoute", "normal": A, "failover": B,
                       "failover_exptime": 600, "failover_errors": ["tko"]})
    assert r.set(b"k", b"v") == b"STORED\r\n" and r.on("a") == b"v"
    r.servers["a"].kill()
    wait_for(lambda: r.set(b"k", b"gutter") == b"STORED\r\n", 10, "the server to be marked down")
    assert r.on("b") == b"gutter" and 590 < r.ttl("b") <= 600
    assert r.get(b"k") == b"gutter" and r.mc(b"get k none\r\n") == b"VALUE k 0 6\r\ngutter\r\nEND\r\n"
    r.mc(b"set short 0 7 1\r\nx\r\n")
    assert r.ttl("b", b"short") <= 7
    assert r.mc(b"ms m 1 T0\r\nx\r\n") == b"HD\r\n" and 590 < r.ttl("b", b"m") <= 600
    r.servers["a"].restart()
    wait_for(lambda: r.get(b"k") is None, scaled(10), "the server to be asked again")


def test_failover_at_once(world):
    """Without `failover_errors` not even the first request fails."""
    r = Routed(world, {"type": "FailoverRoute", "children": [A, B, C]})
    r.servers["a"].kill()
    r.servers["b"].kill()
    for i in range(50):
        assert r.set(b"k%d" % i, b"v") == b"STORED\r\n"
        assert r.on("c", b"k%d" % i) == b"v"
    keys = b" ".join(b"k%d" % i for i in range(50))
    assert r.mc(b"get %s\r\n" % keys).count(b"VALUE") == 50
    r.servers["c"].kill()
    wait_for(lambda: r.mc(b"get k\r\n").startswith(b"SERVER_ERROR"), 10, "an error when nobody is left")


def sent(proxy):
    """Requests to all servers so far."""
    return sum(server["requests"] for name, p in proxy.stats().items() if name in ("a", "b", "c")
               for server in p.values() if isinstance(server, dict) and "requests" in server)


@pytest.mark.parametrize("prefix", [b"", b"/x/y/"], ids=["plain", "prefix"])
def test_many_keys_travel_together(world, prefix):
    """One request for each server, also through handles that see every request."""
    r = Routed(world, {"type": "PrefixRoute", "default": "/x/y/", "routes": {
        "/x/y/": {"type": "FailoverRoute", "children": [A, B, C]}}}, count=3)
    keys = [prefix + b"k%d" % i for i in range(100)]
    for key in keys:
        assert r.set(key, b"v" + key) == b"STORED\r\n"
    values = b"".join(b"VALUE %s 0 %d\r\nv%s\r\n" % (k, len(k) + 1, k) for k in keys) + b"END\r\n"
    before = sent(r.proxy)
    assert r.mc(b"get %s\r\n" % b" ".join(keys)) == values
    assert sent(r.proxy) - before == 3
    assert r.mc(b"gat 100 %s nothing\r\n" % b" ".join(keys)) == values
    # While it is not known yet that a server is dead, too: its keys go to the next pool together.
    for key in keys:
        with r.servers["b"].raw() as c:
            c.mc_set(key.replace(prefix, b""), b"v" + key)
    r.all_of_a[1].kill()
    for _ in range(20):
        before = sent(r.proxy)
        assert r.mc(b"get %s\r\n" % b" ".join(keys)) == values
        assert sent(r.proxy) - before <= 5


def test_failover_after_a_timeout(world):
    r = Routed(world, {"type": "FailoverRoute", "children": [A, B]}, timeout_ms=200)
    r.put("b", b"v")
    r.servers["a"].pause()
    assert r.get(b"k") == b"v"
    r.servers["a"].resume()


def test_only_some_errors(world):
    r = Routed(world, {"type": "FailoverRoute", "children": [A, B], "failover_errors": ["timeout"]})
    r.put("b", b"v")
    r.servers["a"].kill()
    for _ in range(20):  # refused, then marked down
        assert r.mc(b"get k\r\n").startswith(b"SERVER_ERROR"), r.get(b"k")


def test_misses(world):
    r = Routed(world, {"type": "MissFailoverRoute", "children": [A, B]})
    r.put("b", b"v")
    assert r.get(b"k") == b"v" and r.get(b"none") is None
    assert r.mc(b"get k none\r\n") == b"VALUE k 0 1\r\nv\r\nEND\r\n"
    assert r.set(b"s", b"v") == b"STORED\r\n" and r.on("a", b"s") and not r.on("b", b"s")
    assert r.mc(b"delete k\r\n") == b"DELETED\r\n" and r.on("b") is None


def test_warm_up(world):
    r = Routed(world, {"type": "WarmUpRoute", "cold": A, "warm": B, "exptime": 100})
    r.put("b", b"warm")
    assert r.get(b"k") == b"warm"
    wait_for(lambda: r.on("a") == b"warm", 5, "the value to be added")
    assert 90 < r.ttl("a") <= 100
    r.put("b", b"x" * 100000, b"large")
    token = r.mc(b"gets large\r\n").split()[4]  # of the cold server, or `cas` would fail
    assert r.mc(b"cas large 0 0 1 %s\r\ny\r\n" % token) == b"STORED\r\n" and r.on("a", b"large") == b"y"
    assert r.get(b"none") is None and r.mc(b"gets none\r\n") == b"END\r\n"


def test_latest_uses_so_many(world):
    r = Routed(world, {"type": "LatestRoute", "children": [A, B, C], "failover_count": 2})
    assert r.set(b"k", b"v") == b"STORED\r\n"
    first = next(name for name in "abc" if r.on(name))
    r.servers[first].kill()
    wait_for(lambda: r.set(b"k", b"w") == b"STORED\r\n", 5, "another server")
    second = next(name for name in "abc" if name != first and r.on(name))
    r.servers[second].kill()
    assert r.set(b"k", b"w").startswith(b"SERVER_ERROR")


# --- all of them -----------------------------------------------------------------------------------

def test_all_sync(world):
    """The worst answer counts."""
    r = Routed(world, {"type": "AllSyncRoute", "children": [A, B, C]})
    assert r.set(b"k", b"v" * 100000) == b"STORED\r\n"
    assert all(r.on(name) == b"v" * 100000 for name in "abc")
    with r.servers["b"].raw() as c:
        c.mc(b"delete k\r\n")
    assert r.mc(b"delete k\r\n") == b"NOT_FOUND\r\n" and not any(map(r.on, "abc"))
    r.servers["b"].kill()
    assert r.set(b"k", b"v").startswith(b"SERVER_ERROR") and r.on("a") and r.on("c")


def test_all_async(world):
    """Nobody waits for them, not even for one that hangs."""
    r = Routed(world, {"type": "AllAsyncRoute", "children": [A, B]})
    r.servers["b"].pause()
    began = time.monotonic()
    assert r.set(b"k", b"v") == b"NOT_STORED\r\n"
    r.client.send(b"set n 0 0 1 noreply\r\nx\r\n")
    assert r.mc(b"delete none\r\n") == b"NOT_FOUND\r\n"
    assert time.monotonic() - began < scaled(1)
    wait_for(lambda: r.on("a") and r.on("a", b"n"), 5, "the values to arrive")
    r.servers["b"].resume()


def test_all_initial_fastest_majority(world):
    r = Routed(world, {"type": "PrefixSelectorRoute", "policies": {
        "i": {"type": "AllInitialRoute", "children": [A, B, C]},
        "f": {"type": "AllFastestRoute", "children": [A, B, C]},
        "m": {"type": "AllMajorityRoute", "children": [A, B, C]}}}, timeout_ms=int(scaled(1500)))
    r.put("b", b"b", b"m1")
    assert r.mc(b"delete m1\r\n") == b"NOT_FOUND\r\n"  # two of three
    r.put("b", b"b", b"m1")
    r.put("c", b"c", b"m1")
    assert r.mc(b"delete m1\r\n") == b"DELETED\r\n"
    r.put("a", b"a", b"i1")
    assert r.mc(b"delete i1\r\n") == b"DELETED\r\n"
    r.servers["a"].pause()
    began = time.monotonic()
    assert r.set(b"f1", b"v") == b"STORED\r\n" and r.set(b"m1", b"v") == b"STORED\r\n"
    assert time.monotonic() - began < scaled(1)
    assert r.mc(b"delete i1\r\n").startswith(b"SERVER_ERROR")
    r.servers["a"].resume()


# --- with the rest of the proxy --------------------------------------------------------------------

def test_the_example_of_the_manual(world):
    block = next(b for b in page.blocks(env.ROOT / "deploy/doc/reference/mcrouter.md") if b.kind == "yaml")
    path = world.dir / "example.yml"
    path.write_text(block.text)
    checked = subprocess.run([env.PROXY, "-t", "-c", path], capture_output=True, text=True, timeout=30)
    assert checked.returncode == 0, checked


def test_key_prefix(world):
    """Servers have it, clients do not."""
    r = Routed(world, {"type": "ModifyKeyRoute", "target": A, "ensure_key_prefix": "app:"})
    for key in b"k", b"l", b"app:m":
        assert r.set(key, b"v") == b"STORED\r\n"
    assert r.on("a", b"app:k") == b"v" and r.on("a", b"k") is None and r.on("a", b"app:m") == b"v"
    assert r.get(b"k") == b"v" and r.mc(b"get l none k\r\n") == b"VALUE l 0 1\r\nv\r\nVALUE k 0 1\r\nv\r\nEND\r\n"
    assert r.mc(b"mg k k v\r\n") == b"VA 1 kk\r\n" and r.client.line() == b"v\r\n"
    assert r.mc(b"delete k\r\n") == b"DELETED\r\n" and r.on("a", b"app:k") is None
    assert r.set(b"x" * 248, b"v") == b"SERVER_ERROR ModifyKeyRoute: invalid key\r\n"


def test_shadow(world):
    """The same requests go to other servers, whose failures nobody sees."""
    r = Routed(world, {"type": "PrefixSelectorRoute", "wildcard": {"type": "ShadowRoute", "target": A, "shadow": B},
                       "policies": {"part": {"type": "ShadowRoute", "target": A, "shadow": B,
                                             "key_fraction_range": [0, 0.25]}}})
    assert r.set(b"k", b"v") == b"STORED\r\n" and r.on("a") == b"v"
    wait_for(lambda: r.on("b") == b"v", 10, "the shadow")
    r.put("b", b"other")
    assert r.get(b"k") == b"v" and r.mc(b"get k none\r\n") == b"VALUE k 0 1\r\nv\r\nEND\r\n"
    for i in range(400):
        assert r.set(b"part%d" % i, b"v") == b"STORED\r\n"
    time.sleep(0.2)
    assert 60 < sum(r.on("b", b"part%d" % i) is not None for i in range(400)) < 140
    r.servers["b"].pause()
    for i in range(300):
        assert r.set(b"k%d" % i, b"w") == b"STORED\r\n" and r.get(b"k%d" % i) == b"w"
    r.servers["b"].resume()


def test_shadow_of_some(world):
    """Only what the second server gets; only some requests."""
    r = Routed(world, {"type": "PrefixSelectorRoute", "policies": {
        "s": {"type": "ShadowRoute", "target": A, "shadow": B, "index_range": [1, 2]},
        "f": {"type": "ShadowRoute", "target": A, "shadow": B, "requests_fraction": 0.5},
        "n": {"type": "ShadowRoute", "target": A, "shadow": B, "key_fraction_range": [0, 0]}}}, count=2)
    for i in range(100):
        assert all(r.set(b"%c%d" % (kind, i), b"v") == b"STORED\r\n" for kind in b"sfn")
    with r.all_of_a[1].raw() as second, r.servers["b"].raw() as shadow:
        seconds = {b"s%d" % i for i in range(100) if second.mc_get(b"s%d" % i)}
        assert 10 < len(seconds) < 90
        wait_for(lambda: all(shadow.mc_get(k) for k in seconds), 5, "the shadow to have them")
        assert all(not shadow.mc_get(b"s%d" % i) for i in range(100) if b"s%d" % i not in seconds)
        assert 20 < sum(shadow.mc_get(b"f%d" % i) is not None for i in range(100)) < 80
        assert not any(shadow.mc_get(b"n%d" % i) for i in range(100))


def test_replaced_key_prefix(world):
    r = Routed(world, {"type": "ModifyKeyRoute", "target": A, "ensure_key_prefix": "new.",
                       "replace_key_prefix": "old."})
    for key, there in ((b"old.k", b"new.k"), (b"new.l", b"new.l"), (b"m", b"new.m")):
        assert r.set(key, b"v") == b"STORED\r\n" and r.on("a", there) == b"v" and r.get(key) == b"v"
    assert r.mc(b"get old.k m\r\n") == b"VALUE old.k 0 1\r\nv\r\nVALUE m 0 1\r\nv\r\nEND\r\n"


def test_copies_of_a_key(world):
    r = Routed(world, {"type": "PrefixSelectorRoute", "policies": {
        "k": {"type": "KeySplitRoute", "destination": A, "replicas": 3},
        "s": {"type": "KeySplitRoute", "destination": A, "replicas": 12, "all_sync": True, "first_hit": True}}})

    def copies(key, count):
        return [i for i in range(count) if r.on("a", key + (b"::%d" % i if i else b""))]
    assert r.set(b"k", b"v") == b"STORED\r\n" and len(copies(b"k", 3)) == 1 and r.get(b"k") == b"v"
    for i in range(3):
        r.put("a", b"v", b"k::%d" % i if i else b"k")
    assert r.mc(b"mg k k v\r\n") == b"VA 1 kk\r\n" and r.client.until(b"\r\n") == b"v\r\n"
    assert r.mc(b"delete k\r\n") == b"DELETED\r\n" and not copies(b"k", 3)
    assert r.mc(b"delete k\r\n") == b"NOT_FOUND\r\n"
    assert r.set(b"s", b"v") == b"STORED\r\n" and len(copies(b"s", 12)) == 12
    for i in range(11):
        with r.servers["a"].raw() as c:
            assert c.mc(b"delete s%s\r\n" % (b"::%d" % i if i else b"")) == b"DELETED\r\n"
        assert r.get(b"s") == b"v"  # from any copy that is left
    assert b"base64" in r.mc(b"md c3M= b\r\n")
    long = b"s" * 250
    assert r.set(long, b"v") == b"STORED\r\n" and r.on("a", long) == b"v"


def test_big_values(world):
    r = Routed(world, {"type": "BigValueRoute", "target": A, "split_threshold": 5000, "batch_size": 2}, count=3)
    for size in (5000, 5001, 12345, 21_000_015):
        value = (b"%d-" % size * (size // 4))[:size]
        assert r.set(b"k%d" % size, value) == b"STORED\r\n"
        assert r.get(b"k%d" % size) == value
    tokens = r.mc(b"gets k12345\r\n").split()
    assert tokens[:4] == [b"VALUE", b"k12345", b"0", b"12345"]
    assert r.mc(b"cas k12345 7 0 6000 %s\r\n%s\r\n" % (tokens[4], b"x" * 6000)) == b"STORED\r\n"
    assert r.mc(b"cas k12345 7 0 6000 %s\r\n%s\r\n" % (tokens[4], b"y" * 6000)) == b"EXISTS\r\n"
    assert r.mc(b"gat 100 k12345\r\n") == b"VALUE k12345 7 6000\r\n%s\r\nEND\r\n" % (b"x" * 6000)
    assert r.mc(b"mg k12345 v\r\n") == b"SERVER_ERROR no route for this command and key\r\n"
    # What a client sends later waits until all pieces are there.
    r.client.send(b"set o 0 0 6000 noreply\r\n%s\r\ndelete o\r\n" % (b"x" * 6000))
    assert r.client.until(b"\r\n") == b"DELETED\r\n" and r.get(b"o") is None
    assert r.mc(b"append k5001 0 0 1\r\nx\r\n") == b"CLIENT_ERROR the value is stored in pieces\r\n"
    assert r.mc(b"append k5000 0 0 1\r\nx\r\n") == b"STORED\r\n" and len(r.get(b"k5000")) == 5001
    assert r.mc(b"ms k5001 1 MA\r\nx\r\n").startswith(b"CLIENT_ERROR") and len(r.get(b"k5001")) == 5001
    assert r.mc(b"touch k5001 100\r\n") == r.mc(b"touch k5000 100\r\n") == b"TOUCHED\r\n"
    assert r.mc(b"touch none 100\r\n") == b"NOT_FOUND\r\n"
    assert r.mc(b"add k5001 0 1 5001\r\n%s\r\n" % (b"y" * 5001)) == b"NOT_STORED\r\n" and r.get(b"k5001")[:5] == b"5001-"
    assert r.mc(b"set own 32768 0 2\r\n1-\r\n") == b"STORED\r\n" and r.get(b"own") == b"1-"
    # What mcrouter has stored is read; a piece that is gone takes the value along.
    owner = {}
    for key in (b"m", b"m:0:1234", b"m:1:1234"):
        assert r.set(key, b"?") == b"STORED\r\n"
        owner[key], = [s for s in r.all_of_a if s.raw().mc_get(key)]
    with owner[b"m"].raw() as c:
        assert c.mc(b"set m 32768 0 8\r\n1-2-1234\r\n") == b"STORED\r\n"
    assert r.get(b"m") == b"??"
    with owner[b"m:1:1234"].raw() as c:
        assert c.mc(b"delete m:1:1234\r\n") == b"DELETED\r\n"
    assert r.get(b"m") is None and r.mc(b"get m k5001\r\n").startswith(b"VALUE k5001 0 5001\r\n")


def test_big_values_that_nobody_waits_for(world):
    """The client's next value must not be followed by the names of the pieces of this one."""
    def big():
        return {"type": "BigValueRoute", "target": B, "split_threshold": 1000}
    r = Routed(world, {"type": "PrefixSelectorRoute", "policies": {
        "s": {"type": "ShadowRoute", "target": A, "shadow": big()},
        "i": {"type": "AllInitialRoute", "children": [A, big()]}}})
    for i in range(20):
        for k in (b"s%d" % i, b"i%d" % i):
            assert r.set(k, b"x" * 200_000) == b"STORED\r\n" and r.set(k, b"small") == b"STORED\r\n"
    keys = [b"%c%d" % (k, i) for k in b"si" for i in range(20)]
    wait_for(lambda: all(r.on("b", k) == b"small" for k in keys), 5, "the last values")


def test_by_size(world):
    """L1L2SizeSplitRoute: large values are elsewhere, and clients do not notice."""
    r = Routed(world, {"type": "L1L2SizeSplitRoute", "l1": A, "l2": B, "threshold": 100, "ttl_threshold": 10})
    large, other = b"v" * 200, b"w" * 5000
    assert r.set(b"k", b"small") == b"STORED\r\n" and r.on("a") == b"small" and r.get(b"k") == b"small"
    assert r.mc(b"set k 33 0 200\r\n%s\r\n" % large) == b"STORED\r\n"
    assert r.mc(b"get k\r\n") == b"VALUE k 33 200\r\n%s\r\nEND\r\n" % large and len(r.on("a")) == 17
    token = r.mc(b"gets k\r\n").split()[4]
    assert r.mc(b"cas k 1 0 5000 %s\r\n%s\r\n" % (token, other)) == b"STORED\r\n"
    assert r.mc(b"cas k 1 0 5000 %s\r\n%s\r\n" % (token, large * 25)) == b"EXISTS\r\n" and r.get(b"k") == other
    assert r.mc(b"add k 0 0 200\r\n%s\r\n" % large) == b"NOT_STORED\r\n" and r.get(b"k") == other
    assert r.mc(b"append k 0 0 1\r\nx\r\n") == b"CLIENT_ERROR the value is stored in pieces\r\n"
    assert r.mc(b"incr k 1\r\n").startswith(b"CLIENT_ERROR")
    # Both parts live as long as the client has said.
    piece = b"k|==|" + r.on("a")
    assert r.mc(b"touch k 100\r\n") == b"TOUCHED\r\n" and 90 < r.ttl("a") <= 100 and 90 < r.ttl("b", piece) <= 100
    assert r.mc(b"gat 500 k\r\n").startswith(b"VALUE k 1 5000\r\n") and r.ttl("b", piece) > 400
    assert r.mc(b"delete k\r\n") == b"DELETED\r\n" and r.mc(b"get k\r\n") == b"END\r\n"
    r.client.send(b"set k 0 0 200 noreply\r\n%s\r\nset k 0 0 1\r\nx\r\n" % large)
    assert r.client.until(b"\r\n") == b"STORED\r\n" and r.get(b"k") == b"x"
    assert r.mc(b"set short 0 5 200\r\n%s\r\n" % large) == b"STORED\r\n" and r.on("a", b"short") == large
    assert r.mc(b"set own 32 0 3\r\n123\r\n") == b"STORED\r\n" and r.get(b"own") == b"123"
    # The large part is gone, or cannot be stored.
    assert r.set(b"k", large) == b"STORED\r\n"
    with r.servers["b"].raw() as c:
        assert c.mc(b"flush_all\r\n") == b"OK\r\n"
    assert r.get(b"k") is None
    r.servers["b"].kill()
    assert r.set(b"k", large) == b"STORED\r\n" and r.get(b"k") == large and 0 < r.ttl("a") <= 60


def test_by_size_with_both(world):
    r = Routed(world, {"type": "L1L2SizeSplitRoute", "l1": A, "l2": B, "threshold": 100, "both_full_set": True})
    assert r.set(b"k", b"v" * 200) == b"STORED\r\n" and r.get(b"k") == r.on("a") == b"v" * 200
    wait_for(lambda: r.on("b") == b"v" * 200, 5, "the value to be in both")


def test_two_levels(world):
    """L1L2CacheRoute: also that the second level has nothing is remembered."""
    r = Routed(world, {"type": "L1L2CacheRoute", "l1": A, "l2": B, "upgradingL1Exptime": 50,
                       "ncacheExptime": 100, "ncacheUpdatePeriod": 3})
    r.put("b", b"v")
    assert r.get(b"k") == b"v"
    wait_for(lambda: r.on("a") == b"v", 5, "the value to be in the first level")
    assert 40 < r.ttl("a") <= 50
    assert r.get(b"n") is None
    wait_for(lambda: r.on("a", b"n") == b"ncache", 5, "the first level to know that there is none")
    r.put("b", b"new", b"n")
    assert [r.get(b"n") for _ in range(3)] == [None, None, b"new"]  # every third looks again
    wait_for(lambda: r.on("a", b"n") == b"new", 5, "the value to be in the first level")
    assert r.mc(b"gets n2\r\n") == b"END\r\n"
    wait_for(lambda: r.on("a", b"n2") == b"ncache", 5, "the first level to know that there is none")
    assert r.mc(b"gets n2\r\n") == b"END\r\n" and r.set(b"n2", b"x") == b"STORED\r\n" and r.get(b"n2") == b"x"


def test_migrate(world):
    def at(seconds):
        return {"type": "MigrateRoute", "from": A, "to": B, "start_time": int(time.time() + seconds),
                "interval": 1000}
    r = Routed(world, {"type": "PrefixSelectorRoute", "policies": {
        "1": at(1000), "2": at(-500), "3": at(-1500), "4": at(-2500)}})

    def both(phase):
        return [sum(r.on(name, b"%d%d" % (phase, i)) is not None for i in range(50)) for name in "ab"]
    for phase in (1, 2, 3, 4):
        for i in range(50):
            assert r.set(b"%d%d" % (phase, i), b"v") == b"STORED\r\n"
    assert [both(phase) for phase in (1, 2, 4)] == [[50, 0], [50, 0], [0, 50]]
    assert sum(both(3)) == 50 and min(both(3)) > 5
    for phase, left in ((1, [50, 50]), (2, [0, 0]), (3, [0, 0]), (4, [50, 50])):
        for i in range(50):
            r.put("a", b"v", b"%d%d" % (phase, i))
            r.put("b", b"v", b"%d%d" % (phase, i))
            assert r.mc(b"delete %d%d\r\n" % (phase, i)) == b"DELETED\r\n"
        assert sum(both(phase)) == sum(left) / 2


def test_rates(world):
    """For all threads together; what is too much is answered as if there were nothing."""
    r = Routed(world, {"type": "RateLimitRoute", "target": A, "rates": {
        "sets_rate": 0.01, "sets_burst": 10, "deletes_rate": 0.01}})
    assert [r.set(b"k%d" % i, b"v") for i in range(15)] == [b"STORED\r\n"] * 10 + [b"NOT_STORED\r\n"] * 5
    assert [r.mc(b"delete k%d\r\n" % i) for i in range(2)] == [b"DELETED\r\n", b"NOT_FOUND\r\n"]
    assert all(r.get(b"k%d" % i) == b"v" for i in range(1, 10)) and r.mc(b"incr k1 1\r\n").startswith(b"CLIENT_ERROR")


def test_listeners_share_the_limits_of_their_route(world):
    pools = {"p": pool("memcached", world.memcached(1))}
    path, sockets = world.dir / "limits.yml", [str(world.dir / name) for name in "ab"]
    path.write_text(yaml.safe_dump({
        "listeners": [{"listen": s, "route": "r"} for s in sockets], "pools": pools,
        "routes": {"r": {"type": "RateLimitRoute", "target": "PoolRoute|p", "rates": {"sets_rate": 0.001}}}}))
    world.proxy(pools, config_path=path)
    assert [world.add(Raw(s)).mc_set(b"k", b"v") for s in sockets] == [b"STORED\r\n", b"NOT_STORED\r\n"]


def test_turns(world):
    """One request at a time; clients take turns; nobody waits longer than for an answer."""
    seen = []

    def slow(conn):
        line = conn.line()
        while line:
            if line.startswith(b"get"):
                seen.append(line.split()[1])
                time.sleep(0.05)
                conn.send(b"END\r\n")
            else:
                conn.send(b"VERSION 1.6.18\r\n" if line.startswith(b"version") else b"ERROR\r\n")
            line = conn.line()
    server = world.fake(slow)
    path = world.dir / "turns.yml"
    pools = {"p": pool("memcached", [server], timeout_ms=int(scaled(2000)))}
    path.write_text(yaml.safe_dump({
        "proxy": {"threads": 1}, "listeners": [{"listen": "127.0.0.1:0", "route": "r"}], "pools": pools,
        "routes": {"r": {"type": "OutstandingLimitRoute", "target": "PoolRoute|p", "max_outstanding": 1}}}))
    proxy = world.proxy(pools, config_path=path)
    with proxy.raw() as greedy, proxy.raw() as modest:
        greedy.send(b"".join(b"get g%d\r\n" % i for i in range(10)))
        wait_for(lambda: seen, 5, "the first request")
        modest.send(b"get m\r\n")
        assert modest.until(b"END\r\n") == b"END\r\n" and seen.index(b"m") <= 3
        assert greedy.until(b"END\r\n" * 10) == b"END\r\n" * 10 and len(seen) == 11


def test_slow_start(world):
    """Clients read little from a server that has lost its keys, until it has them again."""
    r = Routed(world, {"type": "SlowWarmUpRoute", "target": A, "failoverTarget": B,
                       "settings": {"min_requests": 50, "start": 0.2}})
    keys = [b"k%d" % i for i in range(50)]

    def values(rounds):
        return [r.get(key) for _ in range(rounds) for key in keys]
    for key in keys:
        r.put("b", b"from b", key)
        assert r.set(key, b"from a") == b"STORED\r\n"
    assert set(values(4)) == {b"from a"}
    with r.servers["a"].raw() as c:
        assert c.mc(b"flush_all\r\n") == b"OK\r\n"
    values(6)
    got = values(10)
    assert got.count(b"from b") > 250 and got.count(None) > 10
    for key in keys:
        assert r.set(key, b"new") == b"STORED\r\n"  # writes are not held back
    wait_for(lambda: set(values(1)) == {b"new"}, 20, "all reads to go to a again")


def test_a_server_that_had_nothing_is_noticed_when_it_is_warm(world):
    """`start` is 0, and as many of the reads as have found something: none."""
    r = Routed(world, {"type": "SlowWarmUpRoute", "target": A, "failoverTarget": B,
                       "settings": {"min_requests": 50, "start": 0}})
    r.put("b", b"from b", b"k")
    wait_for(lambda: [r.get(b"k") for _ in range(200)].count(b"from b") > 150, 10, "it to be spared")
    assert r.set(b"k", b"new") == b"STORED\r\n"
    wait_for(lambda: {r.get(b"k") for _ in range(200)} == {b"new"}, 20, "all reads to go there again")


def test_latency(world):
    r = Routed(world, {"type": "PrefixSelectorRoute", "wildcard": A, "policies": {
        kind: {"type": "LatencyInjectionRoute", "child": A, f"{kind}_latency_ms": 200}
        for kind in ("before", "after", "total")}})

    def took(data, end):
        began = time.monotonic()
        assert r.client.send(data).until(end).endswith(end)
        return time.monotonic() - began
    for kind in (b"before", b"after", b"total"):
        assert took(b"set %s 0 0 1\r\nx\r\n" % kind, b"STORED\r\n") >= 0.2
        assert 0.2 <= took(b"get %s\r\n" % kind * 10, b"VALUE %s 0 1\r\nx\r\nEND\r\n" % kind * 10) < scaled(1)
    # Nobody waits when the client has gone, or when the proxy ends at once.
    with r.proxy.raw() as gone:
        gone.send(b"get before\r\nset before 0 0 1\r\nz\r\n")
    wait_for(lambda: r.on("a", b"before") == b"z", 5, "the write")
    r.client.send(b"get before\r\nget after\r\n")
    time.sleep(0.05)
    os.kill(r.proxy.pid, signal.SIGQUIT)
    wait_for(lambda: not r.proxy.is_running(), 5, "the proxy to end")
    r.proxy.stop()


def test_logging(world):
    r = Routed(world, {"type": "LoggingRoute", "target": A})
    assert r.set(b"k", b"v") == b"STORED\r\n" and r.get(b"none") is None
    wait_for(lambda: "get none: not found or not done, 5 bytes" in r.proxy.log(), 5, "the line")
    assert "set k: found or done, 8 bytes" in r.proxy.log()


def test_failover_below_several(world):
    """Only dead servers lead to the next child, and those are below a route that asks several."""
    r = Routed(world, {"type": "FailoverRoute", "failover_errors": ["tko"],
                       "children": [{"type": "AllInitialRoute", "children": [A, B]}, C]},
               server_failure_limit=1, server_retry_timeout_ms=60000)
    assert r.set(b"k", b"v") == b"STORED\r\n"
    r.servers["a"].kill()
    wait_for(lambda: r.set(b"k", b"c") == b"STORED\r\n", 10, "the server to be marked down")
    assert r.on("c") == b"c" and r.get(b"k") == b"c"


def test_failover_behind_other_keys(world):
    r = Routed(world, {"type": "FailoverRoute", "failover_errors": ["tko"], "children": [
        {"type": "ModifyKeyRoute", "target": A, "ensure_key_prefix": "p:"},
        {"type": "ModifyExptimeRoute", "target": B, "exptime": 50}]}, server_failure_limit=1)
    r.servers["a"].kill()
    wait_for(lambda: r.set(b"k", b"v") == b"STORED\r\n", 10, "the server to be marked down")
    assert r.on("b") == b"v" and r.get(b"k") == b"v"


def test_errors_by_kind(world):
    r = Routed(world, {"type": "FailoverRoute", "children": [A, B],
                       "failover_errors": {"gets": [], "updates": ["tko", "connect_error"]}})
    r.servers["a"].kill()
    assert r.mc(b"get k\r\n").startswith(b"SERVER_ERROR") and r.set(b"k", b"v") == b"STORED\r\n"
    assert r.on("b") == b"v" and r.mc(b"delete k\r\n") == b"DELETED\r\n"


def test_lifetimes(world):
    r = Routed(world, {"type": "ModifyExptimeRoute", "target": A, "exptime": 50, "action": "min"})
    assert r.set(b"k", b"v") == b"STORED\r\n" and 40 < r.ttl("a") <= 50
    assert r.mc(b"touch k 5\r\n") == b"TOUCHED\r\n" and r.ttl("a") <= 5
    assert r.mc(b"gat 0 k\r\n") == b"VALUE k 0 1\r\nv\r\nEND\r\n" and 40 < r.ttl("a") <= 50
    # The value goes with the line, and may look like anything.
    for value in (b"", b" ", b"\n" * 16, b"\r\nget x\r\n", b"a b  \r\n"):
        assert r.set(b"odd", value) == b"STORED\r\n" and r.get(b"odd") == value


def test_for_all_servers(world):
    """What asks every server asks those of all pools, each once."""
    r = Routed(world, {"type": "FailoverRoute", "children": [A, {"type": "AllSyncRoute", "children": [B, A]}]},
               allow_flush=True)
    for name in "abc":
        r.put(name, b"v", b"on-%s" % name.encode())
    r.client.send(b"lru_crawler metadump all\r\n")
    listed = r.client.until(b"END\r\n")
    assert (listed.count(b"key=on-a"), listed.count(b"key=on-b"), listed.count(b"key=on-c")) == (1, 1, 0)
    assert r.mc(b"flush_all\r\n") == b"OK\r\n"
    assert (r.on("a", b"on-a"), r.on("b", b"on-b"), r.on("c", b"on-c")) == (None, None, b"v")


class RoutedFollower(agents.FollowingProxy):
    """Its pools come from the agent, the route from its own file."""

    def native(self):
        doc = super().native()
        listener = doc["listeners"][0]
        doc["listeners"] = [{"listen": listener["listen"], "route": "r"}]
        doc["routes"] = {"r": {"type": "FailoverRoute", "children": [{"type": "AllSyncRoute", "children": [
            "PoolRoute|p", "PoolRoute|copy"]}, "PoolRoute|gone"]}}
        return doc


def test_pools_of_an_agent(world, plane):
    """Under a route, too, a cache grows without a miss, and a pool that nobody has named is passed over."""
    servers = world.memcached(4)
    plane.set_spec(agents.spec("memcached", servers[:2], transition="two_ring"))
    plane.put("pools/copy/spec", agents.spec("memcached", servers[3:]))
    agent = plane.agent()
    proxy = world.add(RoutedFollower(world.dir, "routed", agent.run_dir, ("p",))).launch()
    plane.wait_status("ok")
    wait_for(lambda: "copy" in proxy.shown()["pools"], 10, "both pools")
    with proxy.raw() as c, servers[3].raw() as copy:
        for i in range(300):
            assert c.mc_set(b"k%d" % i, b"v%d" % i) == b"STORED\r\n"
        assert copy.mc_get(b"k7") == b"v7"
        plane.set_spec(agents.spec("memcached", servers[:3], transition="two_ring",
                                   moving={"keys_per_s": 50}))
        wait_for(lambda: (plane.state().get("transition") or {}).get("phase") == "dual", 10, "dual")
        assert c.mc(b"lru_crawler metadump all\r\n").startswith(b"SERVER_ERROR the pool's ring is changing")
        until = time.monotonic() + scaled(30)
        while plane.state().get("transition"):
            assert time.monotonic() < until
            for i in range(0, 300, 7):
                assert c.mc_get(b"k%d" % i) == b"v%d" % i
        assert all(c.mc_get(b"k%d" % i) == b"v%d" % i for i in range(300))
        assert c.mc(b"set new 0 0 1\r\nx\r\n") == b"STORED\r\n" and copy.mc_get(b"new") == b"x"


def test_bad_routes_of_the_tree(world, plane):
    """One that is wrong, or names a pool that was removed, must not keep the pools from all proxies."""
    servers = world.memcached(1)
    plane.set_spec(agents.spec("memcached", servers))
    plane.put("routes", {"r": "PoolRoute|p", "bad": {"type": "NoSuchRoute"},
                         "gone": {"type": "FailoverRoute", "children": ["PoolRoute|p", "PoolRoute|other"]}})
    proxy = world.add(RoutedFollower(world.dir, "routed", plane.agent().run_dir, ("p",))).launch()
    plane.wait_status("ok")
    wait_for(lambda: "the route 'gone' is left out: pool 'other' is not defined" in proxy.log(), 10, "the topology")
    with proxy.raw() as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"


def test_a_reload_while_servers_hang(world):
    """The answer that counts may name a server of a topology that has gone."""
    r = Routed(world, {"type": "AllSyncRoute", "children": [A, B]}, timeout_ms=int(scaled(700)))
    for name in "ab":
        r.servers[name].pause()
    with r.proxy.raw() as c:
        c.send(b"set k 0 0 1\r\nv\r\n")
        for _ in range(4):
            time.sleep(scaled(0.2))
            r.proxy.signal(signal.SIGHUP)
        assert c.line() == b"SERVER_ERROR Connection timed out (server s0)\r\n"
    for name in "ab":
        r.servers[name].resume()


def test_a_client_that_leaves(world):
    """What it has sent is carried out, and nothing is kept for it."""
    r = Routed(world, {"type": "AllSyncRoute", "children": [A, B]})
    r.servers["b"].pause()
    for i in range(20):
        with r.proxy.raw() as c:
            c.send(b"set left%d 0 0 5\r\nvalue\r\nget left%d\r\n" % (i, i))
            time.sleep(0.01)
    r.servers["b"].resume()
    wait_for(lambda: all(r.on(name, b"left%d" % i) for name in "ab" for i in range(20)), 5, "all values")
    assert r.set(b"k", b"v") == b"STORED\r\n"


# --- Redis -----------------------------------------------------------------------------------------

def said(reply):
    """As text; errors are raised."""
    if isinstance(reply, Exception):
        raise reply
    if isinstance(reply, list):
        return [said(r) for r in reply]
    return reply.decode() if isinstance(reply, bytes) else reply


class RedisRouted:
    """Pools `a` (with two servers), `b` and `c` of Redis, and a proxy whose listener has this route."""

    def __init__(self, world, route, **options):
        *self.all_of_a, b, c = world.redis(4)
        self.servers = {"a": self.all_of_a, "b": [b], "c": [c]}
        pools = {name: pool("redis", servers, **options) for name, servers in self.servers.items()}
        path = world.dir / "routes.yml"
        path.write_text(yaml.safe_dump({
            "proxy": {"threads": 1, "stats": "127.0.0.1:0", "metrics": "127.0.0.1:0"},
            "pools": pools, "routes": {"r": route},
            "listeners": [{"listen": "127.0.0.1:0", "route": "r"}]}, sort_keys=False))
        self.proxy = world.proxy(pools, config_path=path)
        self.client = world.add(self.proxy.raw())

    def call(self, *command):
        return said(decode(self.client.resp(*command)))

    def on(self, name, *command):
        """What this pool's servers say."""
        return [said(decode(s.call(*command))) for s in self.servers[name]]


def test_redis_by_key_and_command(world):
    r = RedisRouted(world, {"type": "OperationSelectorRoute", "operation_policies": {"publish": "NullRoute", "hget": C},
                            "default_policy": {"type": "PrefixSelectorRoute", "policies": {"b:": B}, "wildcard": A}})
    keys = [f"{p}{i}" for i in range(20) for p in ("b:", "a:")]
    assert r.call("MSET", *[x for k in keys for x in (k, "v" + k)]) == "OK"
    assert r.call("MGET", *keys, "none") == [*("v" + k for k in keys), None]
    assert r.on("b", "DBSIZE") == [20] and sum(r.on("a", "DBSIZE")) == 20 and min(r.on("a", "DBSIZE")) > 0
    assert r.call("DEL", *keys[:10], "none") == 10
    assert r.call("HSET", "h", "f", "1") == 1 and r.call("HGET", "h", "f") is None  # another pool
    assert r.call("SADD", "{x}1", "m") == r.call("SADD", "{x}2", "m") == 1
    with pytest.raises(Exception, match="CROSSSLOT"):
        r.call("SINTER", "a:1", "b:1")
    assert r.call("MULTI") == "OK" and r.call("SET", "b:t", "1") == "QUEUED" and r.call("INCR", "b:t") == "QUEUED"
    assert r.call("EXEC") == ["OK", 2] and r.on("b", "GET", "b:t") == ["2"]
    for refused in (["SCAN", "0"], ["KEYS", "*"], ["BLPOP", "l", "1"], ["WATCH", "k"], ["WAIT", "0", "1"],
                    ["DBSIZE"]):
        with pytest.raises(Exception, match="not supported behind a route"):
            r.call(*refused)


def test_redis_failover(world):
    r = RedisRouted(world, {"type": "FailoverRoute", "children": [A, B]})
    keys = [f"k{i}" for i in range(20)]
    assert r.call("MSET", *[x for k in keys for x in (k, "a")]) == "OK" and r.on("b", "DBSIZE") == [0]
    with pytest.raises(Exception, match="WRONGTYPE"):
        r.call("LPUSH", "k1", "x")  # not the server's fault
    assert r.on("b", "DBSIZE") == [0]
    for s in r.all_of_a:
        s.kill()
    assert r.call("MGET", *keys) == [None] * 20
    assert r.call("MSET", *[x for k in keys for x in (k, "b")]) == "OK"
    assert r.call("MGET", *keys) == ["b"] * 20 and r.on("b", "DBSIZE") == [20]
    assert r.call("MULTI") == "OK" and r.call("SET", "t", "1") == "QUEUED" and r.call("MGET", "t", "k1") == "QUEUED"
    assert r.call("EXEC") == ["OK", ["1", "b"]]
    for s in r.all_of_a:
        s.restart()
    wait_for(lambda: [r.call("SET", k, "a") for k in keys] and min(r.on("a", "DBSIZE")) > 0, 10, "the first pool")
    # The request is at fault, and no server: it must not be done elsewhere.
    with pytest.raises(Exception, match="CROSSSLOT"):
        r.call("MSETNX", *[x for k in keys for x in (f"new{k}", "x")])
    assert r.on("b", "GET", "newk1") == [None]


def test_redis_to_all(world):
    r = RedisRouted(world, {"type": "RoutingGroupRoute", "default_policy": {"type": "AllSyncRoute", "children": [B, C]},
                            "routing_group_policies": {"get_like": {"type": "MissFailoverRoute", "children": [B, C]}}})
    assert r.call("SET", "k", "v") == "OK" and r.on("b", "GET", "k") == r.on("c", "GET", "k") == ["v"]
    assert r.call("DEL", "k", "l") == 1 and r.on("c", "DBSIZE") == [0]
    r.on("c", "SET", "only", "c")
    r.on("b", "SET", "there", "b")
    assert r.call("MGET", "only", "there", "none") == ["c", "b", None] and r.call("GET", "only") == "c"
    large = "x" * 3_000_000
    assert r.call("SET", "large", large) == "OK" and r.call("GET", "large") == large and r.on("c", "GET", "large") == [large]


def test_redis_nowhere(world):
    r = RedisRouted(world, {"type": "PrefixSelectorRoute", "policies": {
        "n": "NullRoute", "e": "ErrorRoute|closed", "r": {"type": "RateLimitRoute", "target": A, "rates": {
            "sets_rate": 0.01}}}, "wildcard": A})
    assert r.call("GET", "n") is None and r.call("HGETALL", "n") == [] and r.call("DEL", "n") == 0
    assert r.call("MGET", "n1", "x", "n2") == [None] * 3
    for command, why in ((["SET", "n", "1"], "leads nowhere"), (["GET", "e"], "closed")):
        with pytest.raises(Exception, match=why):
            r.call(*command)
    assert r.call("SET", "r", "1") == "OK"
    with pytest.raises(Exception, match="at its limit"):
        r.call("SET", "r", "2")
    assert r.call("GET", "r") == "1"


def test_redis_gutter(world):
    """Whatever a command writes to the gutter expires there."""
    r = RedisRouted(world, {"type": "FailoverWithExptimeRoute", "normal": B, "failover": A,
                            "failover_exptime": 600})

    def ttl(key):
        return max(r.on("a", "TTL", key))

    assert r.call("SET", "k", "v") == "OK" and r.on("b", "TTL", "k") == [-1]
    r.servers["b"][0].kill()
    keys = [f"k{i}" for i in range(10)]
    assert r.call("MSET", *[x for k in keys for x in (k, "v")]) == "OK" and r.call("HSET", "h", "f", "1") == 1
    assert r.call("MULTI") == "OK" and r.call("INCR", "n") == "QUEUED" and r.call("EXEC") == [1]
    assert r.call("SET", "short", "v", "EX", "7") == r.call("SET", "long", "v", "EX", "9999") == "OK"
    assert r.call("PERSIST", "k1") == 1 and r.call("MGET", *keys) == ["v"] * 10
    assert all(590 < ttl(key) <= 600 for key in [*keys, "h", "n", "long"]) and 0 < ttl("short") <= 7


@pytest.mark.parametrize("exptime,left", [(100, range(90, 101)), (0, [-1])])
def test_redis_lifetimes(world, exptime, left):
    r = RedisRouted(world, {"type": "ModifyExptimeRoute", "target": B, "exptime": exptime})
    assert r.call("SET", "k", "v", "EX", "7") == "OK" and r.call("TTL", "k") in left


def test_redis_waiting_for_a_lock_does_not_renew_it(world):
    r = RedisRouted(world, {"type": "ModifyExptimeRoute", "target": B, "exptime": 100})
    assert r.call("SETNX", "lock", "mine") == 1 and 90 < r.call("TTL", "lock") <= 100
    r.on("b", "EXPIRE", "lock", "7")
    assert r.call("SET", "lock", "yours", "nx") is None and r.call("SETNX", "lock", "yours") == 0
    assert 0 < r.call("TTL", "lock") <= 7
    for condition in (("IFEQ", "yours"), ("IFNE", "mine")):  # older servers refuse these
        r.client.resp("SET", "lock", "yours", *condition)
        assert 0 < r.call("TTL", "lock") <= 7
    assert r.call("MULTI") == "OK" and r.call("SET", "lock", "yours", "NX") == "QUEUED"
    assert r.call("EXEC") == [None] and 0 < r.call("TTL", "lock") <= 7
    assert r.call("HSETNX", "locks", "a", "mine") == 1 and 90 < r.call("TTL", "locks") <= 100
    r.on("b", "EXPIRE", "locks", "7")
    assert r.call("HSETNX", "locks", "a", "yours") == 0 and 0 < r.call("TTL", "locks") <= 7


def test_redis_transaction_gives_no_lifetime_to_a_key_that_it_only_reads(world):
    r = RedisRouted(world, {"type": "ModifyExptimeRoute", "target": B, "exptime": 100})
    r.on("b", "SET", "read", "v")
    assert r.call("MULTI") == "OK" and r.call("GET", "read") == r.call("INCR", "written") == "QUEUED"
    assert r.call("EXEC") == ["v", 1]
    assert r.call("TTL", "read") == -1 and 90 < r.call("TTL", "written") <= 100


def test_redis_lifetime_that_is_refused(world):
    r = RedisRouted(world, {"type": "ModifyExptimeRoute", "target": B, "exptime": 100, "action": "min"})
    assert r.call("SET", "k", "v") == "OK" and r.call("TTL", "k") > 0
    r.on("b", "ACL", "SETUSER", "default", "-eval")
    assert r.call("SET", "k", "v") == "OK" and r.call("TTL", "k") == -1
    assert r.proxy.metric("twinring_pool_lifetimes_failed_total") == 1
    wait_for(lambda: "refused the route's TTL: NOPERM" in r.proxy.log(), 5, "the warning")


def test_redis_key_prefix(world):
    r = RedisRouted(world, {"type": "ModifyKeyRoute", "target": A, "ensure_key_prefix": "app:"})
    keys = ["app:0", *(f"k{i}" for i in range(10))]
    assert r.call("MSET", *[x for k in keys for x in (k, "v" + k)]) == "OK"
    assert r.call("MGET", *keys) == ["v" + k for k in keys] and r.call("GET", "k1") == "vk1"
    assert sorted(sum(r.on("a", "KEYS", "*"), [])) == ["app:0", *("app:" + k for k in keys[1:])]
    assert r.call("MULTI") == "OK" and r.call("DEL", "k1") == r.call("RPUSH", "k1", "x") == "QUEUED"
    assert r.call("EXEC") == [1, 1] and ["x"] in r.on("a", "LRANGE", "app:k1", "0", "-1")
    assert r.call("EVAL", "return KEYS[1]", "1", "s") == "app:s"
    with pytest.raises(Exception, match="whose reply names keys"):
        r.call("LMPOP", "1", "k1", "LEFT")


def test_redis_warm_up(world):
    r = RedisRouted(world, {"type": "WarmUpRoute", "cold": C, "warm": B, "exptime": 100})
    r.on("b", "MSET", "k", "warm", "l", "", "m", "warm", "list", "text")
    assert r.call("SET", "m", "cold") == "OK" and r.call("GET", "k") == "warm"
    assert r.call("MGET", "l", "m", "none") == ["", "cold", None]
    assert r.call("EXISTS", "k", "l", "none") == 2 and 90 < r.call("TTL", "k") <= 100
    assert r.call("RPUSH", "list", "x") == 1
    with pytest.raises(Exception, match="WRONGTYPE"):
        r.call("GET", "list")


def test_redis_keys_cannot_become_ours(world):
    r = RedisRouted(world, {"type": "ModifyKeyRoute", "target": B, "ensure_key_prefix": "twinring:"})
    with pytest.raises(Exception, match="invalid key"):
        r.call("SET", "label", "v")
