"""One test for each row of the table "Dyno's features" in deploy/doc/reference/dynomite.md."""

import json

import pytest
from harness import env
from harness.clients.wire import bulk, decode
from harness.processes.dynomite_nodes import run_dynomite, start_nodes

# By the murmur hash, LOW is below 2^31 and HIGH above it.
LOW, HIGH = "user1", "foo"
PLACES = [("dc1", "r1", 2**31), ("dc1", "r1", 2**32 - 1), ("dc1", "r2", 0), ("dc2", "r1", 0)]


def start(world, **keys):
    """Each store has its own name as the value of both keys, so an answer says who gave it."""
    nodes = start_nodes(world, PLACES, **keys)
    for node in nodes:
        node.store.call("MSET", LOW, node.name, HIGH, node.name)
    return nodes


@pytest.fixture(scope="module")
def nodes(module_world):
    return start(module_world)


def reader_of(node, key):
    with node.raw() as c:
        return decode(c.resp("GET", key)).decode()


def with_route(world, node, wrap):
    """A proxy with the node's configuration in our own form, and another route around its own."""
    config = json.loads(run_dynomite(world, "-c", node.config_path, "--dump-config").stdout)
    config["listeners"] = config["listeners"][:1]
    config["routes"]["clients"] = wrap(config["routes"]["clients"])
    config["proxy"]["threads"] = 1
    path = world.dir / "own.yml"
    path.write_text(json.dumps(config))
    return world.proxy(config_path=path)


def test_token_awareness(world):
    a, b, *_ = start(world, argv=["--no-heal"])  # its polls are requests to peers too
    hops = a.counter("peer_requests")
    assert (reader_of(a, LOW), a.counter("peer_requests")) == (a.name, hops)
    assert (reader_of(a, HIGH), a.counter("peer_requests")) == (b.name, hops + 1)


def test_rack_affinity(nodes):
    a, _, other_rack, other_site = nodes
    assert [reader_of(n, LOW) for n in nodes] == [a.name, a.name, other_rack.name, other_site.name]


def test_failover(world):
    a, b, other_rack, other_site = start(world)
    b.store.kill()
    assert reader_of(a, HIGH) == other_rack.name
    other_rack.kill()
    assert reader_of(a, HIGH) == other_site.name


def test_retries(world):
    """A read that was under way when its node died is asked again. A write is not."""
    a, b, other_rack, _ = start(world)
    with a.raw() as c:
        assert c.resp("GET", HIGH) == bulk(b.name.encode())
        sent = a.counter("peer_requests")
        b.pause()
        c.send(b"GET foo\r\nAPPEND foo +\r\n")
        env.wait_for(lambda: a.counter("peer_requests") >= sent + 4)
        b.kill()
        assert c.resp_raw().split(b"\r\n")[1].rstrip(b"+") == other_rack.name.encode()
        c.resp_raw()
    env.wait_for(lambda: reader_of(other_rack, HIGH) == other_rack.name + "+")
    assert b.store.call("GET", HIGH) == bulk(b.name.encode())


def test_batches(world):
    a, b, other_rack, _ = start(world)
    with a.raw() as c:
        assert decode(c.resp("MGET", LOW, HIGH)) == [a.name.encode(), b.name.encode()]
        b.kill()
        assert decode(c.resp("MGET", LOW, HIGH)) == [a.name.encode(), other_rack.name.encode()]


def test_load_shedding(world, nodes):
    proxy = with_route(world, nodes[2], lambda route: {
        "type": "RateLimitRoute", "target": route, "rates": {"gets_rate": 1, "gets_burst": 3}})
    with proxy.raw() as c:
        got = c.resp_all(200 * [("GET", LOW)])
    assert got[:3] == 3 * [bulk(nodes[2].name.encode())]
    assert bulk(None) not in got and any(reply.startswith(b"-UNAVAILABLE ") for reply in got)


def test_slow_log(nodes):
    node = nodes[3]
    with node.raw() as c:
        for _ in range(100):  # a busy proxy may read the command only after the pause
            node.store.call("CLIENT", "PAUSE", 600000, "WRITE")
            assert c.send(b"DEL slow\r\n").silent(0.1)
            node.store.call("CLIENT", "UNPAUSE")
            assert c.resp_raw() == b":0\r\n"
            logged = [entry[3] for entry in decode(c.resp("SLOWLOG", "GET"))]
            if [b"del", b"slow"] in logged:
                break
        assert [b"del", b"slow"] in logged


def test_fault_injection(world, nodes):
    proxy = with_route(world, nodes[2], lambda route: {
        "type": "PrefixSelectorRoute", "wildcard": route, "policies": {
            "broken:": {"type": "ErrorRoute", "response": "on purpose"},
            HIGH: {"type": "LatencyInjectionRoute", "child": route, "total_latency_ms": 100}}})
    value = bulk(nodes[2].name.encode())
    with proxy.raw() as c:
        assert c.resp_all([("GET", "broken:1"), ("GET", LOW), ("GET", HIGH)]) == [
            b"-ERR on purpose\r\n", value, value]
    env.wait_for(lambda: proxy.metric("twinring_pool_slow_requests_total") >= 1)
