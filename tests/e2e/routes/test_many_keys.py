"""A read of many keys below routes: the keys of a server travel together, and each key gets the
answer that it would get alone."""

import json
import re

import pytest

from harness.clients.wire import Raw, decode
from harness.env import wait_for
from harness.processes.proxy import pool

A, B = "PoolRoute|a", "PoolRoute|b"
FAILOVER = {"type": "FailoverRoute", "children": [A, B]}
ROUTES = {
    "tree": {"type": "PrefixSelectorRoute", "wildcard": B, "policies": {
        "tree:1": B, "tree:": {"type": "OperationSelectorRoute", "default_policy": FAILOVER}}},
    "random": {"type": "FailoverRoute", "children": [
        {"type": "RandomRoute", "children": [A, B]}, "ErrorRoute"]},
    "miss": {"type": "MissFailoverRoute", "children": [A, B]},
    "warm": {"type": "WarmUpRoute", "cold": FAILOVER, "warm": B},
    "dead": {"type": "MissFailoverRoute", "children": ["PoolRoute|dead", A]},
    "fastest": {"type": "AllFastestRoute", "children": ["PoolRoute|dead", A]},
    "initial": {"type": "AllInitialRoute", "children": [A, B]},
    "slow": {"type": "LatencyInjectionRoute", "child": A, "total_latency_ms": 1},
    "a": A, "b": B,
}
MEMCACHED_ROUTES = {
    "big": {"type": "BigValueRoute", "target": A, "split_threshold": 100},
    "renamed": {"type": "ModifyKeyRoute", "target": A, "ensure_key_prefix": "renamed:1"},
    "sync": {"type": "AllSyncRoute", "children": [A, B]},
    "sync-half": {"type": "AllSyncRoute", "children": [A, "PoolRoute|half"]},
    "sync-miss": {"type": "AllSyncRoute", "children": ["PoolRoute|half", A]},
    "sync-failover": {"type": "FailoverRoute", "children": [
        {"type": "AllSyncRoute", "children": [A, "PoolRoute|half"]}, B]},
    "half": "PoolRoute|half",
    "turns": {"type": "OutstandingLimitRoute", "target": A, "max_outstanding": 40},
    "few-turns": {"type": "OutstandingLimitRoute", "target": A, "max_outstanding": 3},
    "rate": {"type": "RateLimitRoute", "target": A, "rates": {"gets_rate": 1e-4, "gets_burst": 50}},
}


class Site:
    """Pools of two servers, and a listener for each route. One server of `half` is down."""

    def __init__(self, world, protocol):
        self.dir, self.is_redis = world.dir / protocol, protocol == "redis"
        self.dir.mkdir()
        servers = world.servers(protocol, 5)
        pools = {"a": pool(protocol, servers[:2], timeout_ms=60_000),
                 "b": pool(protocol, servers[2:4], hash="murmur", timeout_ms=60_000),
                 "dead": {"protocol": protocol, "servers": [str(self.dir / "nobody")]},
                 "half": {"protocol": protocol, "hash": "md5", "timeout_ms": 60_000,
                          "on_error": "miss", "servers": [f"{servers[4].text}:1 up",
                                                          f"{self.dir / 'nobody'}:1 down"]}}
        routes = {**ROUTES, **({} if self.is_redis else MEMCACHED_ROUTES)}
        (self.dir / "routes.yml").write_text(json.dumps({
            "proxy": {"threads": 1, "metrics": "127.0.0.1:0"}, "pools": pools, "routes": routes,
            "listeners": [{"listen": str(self.dir / name), "route": name} for name in routes]}))
        self.proxy = world.proxy(pools, config_path=self.dir / "routes.yml")

    def put(self, route, values):
        with Raw(str(self.dir / route)) as c:
            for key, value in values.items():
                reply = c.resp("SET", key, value) if self.is_redis else c.mc_set(key, value)
                assert reply in (b"+OK\r\n", b"STORED\r\n")

    def get(self, route, keys):
        with Raw(str(self.dir / route)) as c:
            if self.is_redis:
                return decode(c.resp("MGET", *keys))
            reply = c.mc(b"get %s\r\n" % b" ".join(keys))
        found = re.findall(rb"VALUE (\S+) \d+ \d+\r\n(.*?)\r\n", reply)
        assert reply.endswith(b"END\r\n") and [k for k, _ in found] == [
            k for k in keys if k in dict(found)], reply
        return [dict(found).get(key) for key in keys]

    def requests(self, pool_name="a"):
        return self.proxy.metric("twinring_server_requests_total", pool=pool_name)


@pytest.fixture(scope="module")
def sites(module_world):
    return {protocol: Site(module_world, protocol) for protocol in ("memcached", "redis")}


@pytest.fixture(params=["memcached", "redis"])
def site(request, sites):
    return sites[request.param]


def keys_of(name):
    return [b"%s:%d" % (name.encode(), i) for i in range(40)]


@pytest.mark.parametrize("route", ["miss", "warm", "dead", "fastest", "initial", "slow"])
def test_hits_take_few_requests(site, route):
    keys = keys_of(f"hits-{route}")
    site.put("a", {key: key for key in keys})
    before = site.requests()
    assert site.get(route, keys) == keys
    # Keys go on by themselves after an error. Groups of AllInitialRoute share servers in two pools.
    assert site.requests() - before <= {"dead": len(keys), "initial": 4}.get(route, 2)


def test_keys_part_where_their_prefixes_do(site):
    keys = [*keys_of("tree"), b"other", b"t"]
    site.put("a", dict.fromkeys(keys, b"a"))
    site.put("b", dict.fromkeys(keys, b"b"))
    before = site.requests("a") + site.requests("b")
    assert site.get("tree", keys) == [b"a" if re.match(rb"tree:(?!1)", k) else b"b" for k in keys]
    assert site.requests("a") + site.requests("b") - before == 4


def test_each_key_keeps_the_server_of_its_own_lot(site):
    keys = keys_of("random")
    for route in "ab":
        site.put(route, {key: key for key in keys})
    for _ in range(10):
        assert site.get("random", keys) == keys


@pytest.mark.parametrize("route", ["miss", "warm"])
def test_only_the_misses_go_on(site, route):
    keys = keys_of(route)
    site.put("a", dict.fromkeys(keys[0::3], b"a"))
    site.put("b", dict.fromkeys(keys[0::3] + keys[1::3], b"b"))
    asked = [*keys, keys[0], keys[1]]
    expected = [[b"a", b"b", None][keys.index(key) % 3] for key in asked]
    before = site.requests("b")
    assert site.get(route, asked) == expected
    assert site.requests("b") - before == len(asked) - expected.count(b"a")
    if route == "warm":
        wait_for(lambda: site.get("a", asked) == expected, 10, "the copies in the cold pool")


def test_large_values_among_small_ones(sites):
    site, keys = sites["memcached"], keys_of("big")
    values = {key: key * (50 if i % 7 == 0 else 1) for i, key in enumerate(keys) if i % 5}
    site.put("big", values)
    assert site.get("big", keys) == [values.get(key) for key in keys]
    small = [key for key in keys if len(values.get(key, b"")) < 100]
    before = site.requests()
    assert site.get("big", small) == [values.get(key) for key in small]
    assert site.requests() - before == 2


def test_keys_that_get_a_prefix(sites):
    """Those that begin with "renamed:1" have it already."""
    site, keys = sites["memcached"], keys_of("renamed")
    values = {key: key for key in keys[::2]}
    site.put("renamed", values)
    before = site.requests()
    assert site.get("renamed", keys) == [values.get(key) for key in keys]
    assert site.requests() - before <= 4


def test_all_sync_finds_the_keys_that_every_child_has(sites):
    site, keys = sites["memcached"], keys_of("sync")
    site.put("a", {key: key for i, key in enumerate(keys) if i % 2})
    site.put("b", {key: key for i, key in enumerate(keys) if i % 3})
    asked = [*keys, keys[1], keys[2]]
    before = site.requests("a") + site.requests("b")
    found = site.get("sync", asked)
    assert site.requests("a") + site.requests("b") - before == 4
    assert found == [key if keys.index(key) % 6 in (1, 5) else None for key in asked]
    assert found == [site.get("sync", [key])[0] for key in asked]
    assert site.get("sync", keys[0::6]) == [None] * len(keys[0::6])


def test_all_sync_fails_only_the_keys_of_a_dead_server(sites):
    """A route's first pool says whether an error is a miss."""
    site, keys = sites["memcached"], keys_of("sync-half")
    site.put("a", dict.fromkeys(keys, b"both"))
    site.put("b", dict.fromkeys(keys, b"spare"))
    with Raw(str(site.dir / "half")) as c:
        up = [key for key in keys if c.mc_set(key, b"both") == b"STORED\r\n"]
    assert 0 < len(up) < len(keys)
    with Raw(str(site.dir / "sync-half")) as c:
        assert c.mc(b"get %s\r\n" % b" ".join(keys)).startswith(b"SERVER_ERROR")
    assert site.get("sync-half", up) == [b"both"] * len(up)
    assert site.get("sync-miss", keys) == [b"both" if key in up else None for key in keys]
    assert site.get("sync-failover", keys) == [b"both" if k in up else b"spare" for k in keys]


@pytest.mark.parametrize("route, requests", [("turns", 2), ("few-turns", 40)])
def test_keys_travel_together_if_the_limit_has_room_for_all(sites, route, requests):
    site, keys = sites["memcached"], keys_of(route)
    site.put("a", {key: key for key in keys[::2]})
    for _ in range(3):  # the turns are given back
        before = site.requests()
        assert site.get(route, keys) == [None if i % 2 else key for i, key in enumerate(keys)]
        assert site.requests() - before == requests


def test_each_key_counts_for_a_rate(sites):
    site, keys = sites["memcached"], keys_of("rate")
    site.put("a", {key: key for key in keys})
    before = site.requests()
    assert site.get("rate", keys) == keys
    assert site.requests() - before == 2
    assert [sum(value is not None for value in site.get("rate", keys)) for _ in range(2)] == [10, 0]
