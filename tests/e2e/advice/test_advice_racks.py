"""Advice for racks that healing cannot make equal."""

import json

from harness.checkers.advice import OK, Operator, enters
from harness.env import scaled, wait_for
from harness.faults.reports import flag, report
from harness.pools.dynomite import Cluster
from harness.pools.racks import Fleet, Racks
from harness.processes.proxy import Proxy

# A repair waits so long before it copies a key.
TIMEOUT_MS = int(scaled(1000))
GAUGES = ("twinring_pool_differing_keys", "twinring_pool_flagged_servers")


def wait_settled(proxy):
    wait_for(lambda: not any(map(proxy.metric, GAUGES)), 60, "the gauges")
    wait_for(lambda: "no longer needs a repair" in proxy.log(), 60, "the log")


def without_tree(world):
    operator = Operator(world, "")
    del operator.environment["TWINRING_SOURCE"]
    return operator


def three_racks(world):
    """Rack c has an old value."""
    racks = Racks(world, {("east", rack): 1 for rack in "abc"}, timeout_ms=TIMEOUT_MS)
    for (store,), value in zip(racks.stores.values(), ("new", "new", "old")):
        store.call("MSET", "k", value, "unnoted", value)
    return racks


@enters("REPAIR_TREE")
def test_status_names_a_rack_that_needs_a_repair(world, plane):
    racks = three_racks(world)
    fleet = Fleet(world, plane, racks, "DC_ONE", [("east", "a")])
    operator, (holder,) = Operator(world, plane.source), racks.stores["east-a"]
    report(holder, "east-c", "k")
    flag(holder, "east-c")
    operator.wait_text("AT RISK", "1 key differs in this rack",
                       "1 server could not store more hints")
    assert fleet.rack_line("east-c") == "1 of 1 in use; 1 key differs; needs a repair"
    pool = json.loads(operator.ctl("status", "east-c", "--json"))["pools"][0]
    assert (pool["differing_keys"], pool["flagged_servers"]) == (1, 1)
    assert pool["health"]["help"].endswith("twinringctl copies repair east-c --reported")
    assert [fleet.proxies[0].metric(name, pool="east-c") for name in GAUGES] == [1, 1]

    assert "rack c: the repair replaces 2 keys" in operator.follow("REPAIR_TREE")
    assert racks.stored(b"k") == racks.stored(b"unnoted") == [b"new"] * 3
    wait_settled(fleet.proxies[0])
    operator.wait_well()


@enters("REPAIR_FILE")
def test_a_lone_proxy_names_its_file(world):
    racks, path = three_racks(world), world.dir / "my shop's.yml"
    path.write_text(json.dumps({
        "proxy": {"threads": 1, "stats": "127.0.0.1:0", "metrics": "127.0.0.1:0", "rack": "a",
                  "control": str(world.dir / "proxy.sock")},
        "listeners": [{"listen": "127.0.0.1:0", "route": "main"}],
        "pools": racks.pools(), "routes": {"main": racks.route()}}))
    proxy = world.add(Proxy(world.dir, "proxy", {"main": None}, config_path=path)).launch()
    report(racks.stores["east-a"][0], "east-c", "k")
    operator = without_tree(world)
    command = operator.find("REPAIR_FILE", proxy.log)
    assert command in operator.ctl("--run-dir", world.dir, "status")
    assert "1 key differs in this rack" in str(proxy.http("/status.json"))
    operator.follow("REPAIR_FILE", proxy.log)
    assert racks.stored(b"k") == [b"new"] * 3
    assert racks.stored(b"unnoted") == [b"new", b"new", b"old"]
    wait_settled(proxy)
    assert proxy.log().count("copies repair") == 1


@enters("REPAIR_DYNOMITE", "CHOOSE_RACK")
def test_dynomite_logs_the_command_and_the_operator_chooses_a_rack(world):
    cluster = Cluster(world, [1, 1], timeout_ms=TIMEOUT_MS, start=False)
    first, second = cluster.nodes
    operator = without_tree(world)
    for node, value in zip(cluster.nodes, ("new", "old")):
        node.store.call("SET", "unnoted", value)
    for node in cluster.nodes:
        node.start()
    wait_for(lambda: first.proxy.metric("twinring_server_tko_workers") == 0, 60, "the link")
    flag(first.store, second.pool)
    operator.follow("REPAIR_DYNOMITE", first.proxy.log)
    assert cluster.stored(b"unnoted") == [b"new"] * 2
    wait_settled(first.proxy)

    # Each store refuses one write of the key.
    for node, verb in (second, "append"), (first, "set"):
        assert node.store.call("ACL", "SETUSER", "default", f"-{verb}", "-restore") == OK
    for node, verb in (first, "APPEND"), (second, "SET"):
        with node.raw() as c:
            assert not c.resp(verb, "k", node.rack).startswith(b"-")
    wait_for(lambda: first.proxy.metric(GAUGES[0]) == 2, 60, "the reports")
    for node in cluster.nodes:
        assert node.store.call("ACL", "SETUSER", "default", "+@all") == OK
    left = operator.shell(operator.find("REPAIR_DYNOMITE", first.proxy.log))
    assert left.returncode == 1 and cluster.stored(b"k") == [b"rack1", b"rack2"], left.stdout
    assert "loses its value of k" in operator.follow("CHOOSE_RACK", left.stdout, RACK="rack2")
    assert cluster.stored(b"k") == [b"rack2"] * 2
    wait_settled(first.proxy)
