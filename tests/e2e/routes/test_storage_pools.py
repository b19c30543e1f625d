"""No route invents a miss or a success for a storage pool. A cache keeps mcrouter's answers."""

import pytest
import yaml

from harness.processes.proxy import pool

STORE, OTHER = "PoolRoute|store", "PoolRoute|other"
NO_RATE = {f"{kind}_{what}": amount for kind in ("gets", "sets", "deletes")
           for what, amount in (("rate", 0.001), ("burst", 1))}
READS = [("GET", "k"), ("EXISTS", "k"), ("MGET", "k", "k"), ("TTL", "k"), ("HGETALL", "h")]


def routed(world, route, **options):
    """Returns a client of the route, and the server of the pool `store`, which has the key k."""
    store, other = world.redis(2)
    store.call("SET", "k", "v")
    pools = {"store": pool("redis", [store], timeout_ms=20000, **options),
             "other": pool("redis", [other], timeout_ms=20000, auto_eject_hosts=True)}
    path = world.dir / "routes.yml"
    path.write_text(yaml.safe_dump({
        "proxy": {"threads": 1, "stats": "127.0.0.1:0", "metrics": "127.0.0.1:0"},
        "listeners": [{"listen": "127.0.0.1:0", "route": "r"}],
        "routes": {"r": route}, "pools": pools}, sort_keys=False))
    return world.add(world.proxy(pools, config_path=path).raw()), store


def limited(target):
    return {"type": "RateLimitRoute", "target": target, "rates": NO_RATE}


def use_up_the_rate(client):
    client.resp_all([("GET", "x"), ("SET", "x", 1), ("DEL", "x")])


@pytest.mark.parametrize("route", [
    limited(STORE),
    limited({"type": "PrefixSelectorRoute", "policies": {"c": OTHER}, "wildcard": STORE}),
    {"type": "OperationSelectorRoute", "default_policy": "NullRoute",
     "operation_policies": {"set": STORE}},
], ids=["limit", "limit above a choice", "null"])
def test_a_request_that_is_not_sent_gets_an_error(world, route):
    client, _ = routed(world, route)
    use_up_the_rate(client)
    for request in [*READS, ("DEL", "k")]:
        assert client.resp(*request).startswith(b"-UNAVAILABLE not done"), request


def test_a_cache_at_its_limit_misses(world):
    client, _ = routed(world, limited(STORE), auto_eject_hosts=True)
    use_up_the_rate(client)
    assert client.resp("GET", "k") == b"$-1\r\n"


def test_keys_of_no_pool_miss(world):
    client, _ = routed(world, {"type": "PrefixSelectorRoute", "policies": {"k": STORE},
                               "wildcard": "NullRoute"})
    assert client.resp_all([("GET", "k"), ("GET", "x")]) == [b"$1\r\nv\r\n", b"$-1\r\n"]


@pytest.mark.parametrize("route", [
    {"type": "FailoverRoute", "children": [STORE, "NullRoute"]},
    {"type": "MissFailoverRoute", "children": [STORE, OTHER]},
    {"type": "MissFailoverRoute", "children": [OTHER, STORE], "return_best_on_error": True},
    {"type": "WarmUpRoute", "cold": STORE, "warm": OTHER},
], ids=["null", "miss failover", "best", "warm up"])
def test_a_failure_does_not_become_a_miss(world, route):
    client, store = routed(world, route)
    assert client.resp("GET", "k") == b"$1\r\nv\r\n"
    assert client.resp("GET", "absent") == b"$-1\r\n"
    store.kill()
    assert client.resp("GET", "k").startswith(b"-")
    assert client.resp("DEL", "k").startswith(b"-")
