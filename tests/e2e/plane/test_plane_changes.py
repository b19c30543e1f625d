"""A step of one pool sends, rebuilds and saves only that pool."""

import re
import time

import pytest

from harness import env
from harness.clients.wire import Raw
from harness.env import scaled, wait_for
from harness.processes.agent import spec
from harness.processes.proxy import ControlError, pool

CHANGE = b"twinring-saved 2 "


def large_pool(server, count=400):
    """Its saved text is longer than 16 KiB. All names lead to one server."""
    return {"protocol": "memcached", "distribution": "modula", "timeout_ms": 20000,
            "servers": [f"{server.text}:1 s{i}" for i in range(count)]}


def round_trip(proxy, name):
    with proxy.raw(name) as c:
        return c.mc_set(b"k", name.encode()) == b"STORED\r\n" and c.mc_get(b"k") == name.encode()


def timeout_of(proxy, name="small"):
    return proxy.shown()["pools"][name]["timeout_ms"]


def saved_path(proxy):
    return proxy.control_path.with_name(proxy.control_path.name + ".topology")


def test_a_change_replaces_only_the_pools_that_it_names(world):
    a, b, c = world.memcached(3)
    pools = {"one": pool("memcached", [a]), "two": pool("memcached", [b]),
             "three": pool("memcached", [c], failover="pool:one")}
    proxy = world.proxy(pools)
    with proxy.control() as control:
        def change(version, **members):
            return control.call("topology.change", lineage="t", version=version,
                                base_version=version - 1, **members)

        def refused(why, version, **members):
            before = control.call("topology.show")
            with pytest.raises(ControlError, match=why):
                change(version, **members)
            assert control.call("topology.show") == before

        refused("whole one", 2)
        control.call("topology.apply", lineage="t", version=1, pools=pools,
                     routes={"r": "PoolRoute|two"})
        assert all(round_trip(proxy, name) for name in pools)
        connects = proxy.metric("twinring_server_connects_total", pool="two")

        # The first pool grows and shrinks, so the others lie behind a gap of numbers.
        for version, servers in enumerate(([a, b, c], [c], [b, a]), 2):
            assert change(version, pools={"one": pool("memcached", servers)})["version"] == version
            assert all(round_trip(proxy, name) for name in pools)
        assert proxy.metric("twinring_server_connects_total", pool="two") <= 2 * connects
        assert control.call("topology.show")["routes"] == {"r": "PoolRoute|two"}

        # A pool that stays follows the new ring of its failover pool.
        out = [{"host": c.addr[0], "port": c.addr[1], "name": "x", "ejected": True}]
        change(5, pools={"three": {**pools["three"], "servers": out}})
        change(6, pools={"one": pool("memcached", [b], names=["only"])})
        assert control.call("route.trace", pool="three", key="k")["server"] == "only"
        assert round_trip(proxy, "three")

        refused("not for the topology in force", 9)
        refused("'one' is not defined", 7, removed=["one"], routes={})
        refused("'routes' is missing", 7, removed=["two"])
        refused("both changed and removed", 7, removed=["two"], pools={"two": pools["two"]})
        refused("no 'servers'", 7, pools={"four": {}})
        change(7, removed=["two"], routes={"r": "PoolRoute|two"}, pools={"four": pools["two"]})
        shown = control.call("topology.show")
        assert set(shown["pools"]) == {"one", "three", "four"} and not shown.get("routes")
        wait_for(lambda: control.call("hello")["topology"]["drained"], scaled(10), "the drain")

        # Another topology under the number in force is no base for changes.
        assert control.call("topology.apply", lineage="t", version=7, pools=pools)["differs"]
        assert "differs" not in control.call("topology.apply", **shown_for_apply(shown))


def shown_for_apply(shown):
    for one in shown["pools"].values():
        del one["meta_commands"]
    return shown


@pytest.mark.short_timeouts
def test_a_large_topology_is_saved_by_its_changes(world, plane):
    [server] = world.memcached(1)
    plane.set_spec({**large_pool(server), "mode": "cache", "health": {"probe": "none"}}, "large")

    def edit(n):
        plane.set_spec(spec("memcached", [server], timeout_ms=20000 + n), "small")
        plane.wait_status("ok", "small", scaled(20))

    agent = plane.agent()
    plane.wait_status("ok", "large", scaled(20))
    edit(0)
    proxy = plane.proxy(agent, ("small", "large"))
    files = [saved_path(proxy), agent.state_dir / "tree.json"]
    edit(1)
    sizes = [f.stat().st_size for f in files]
    edit(2)
    edit(3)
    for file, size in zip(files, sizes):
        assert CHANGE in file.read_bytes() and 0 < file.stat().st_size - size < size / 2
        assert not file.with_name(file.name + ".old").exists()  # an older release would use it

    # Both die. Each comes back with what was acknowledged, without the other and without the tree.
    agent.kill()
    proxy.kill()
    torn = files[0].read_bytes()[:-5]
    proxy.launch()
    assert timeout_of(proxy) == 20003 and round_trip(proxy, "small") and round_trip(proxy, "large")

    # A process that ends in order leaves the file as old as it was.
    written = files[0].stat().st_mtime_ns
    proxy.stop()
    assert files[0].stat().st_mtime_ns == written

    # A damaged change does not pass for the newest state.
    files[0].write_bytes(torn)
    files[0].with_name(files[0].name + ".old").unlink(missing_ok=True)
    proxy.launch()
    assert timeout_of(proxy) == 20002 and proxy.hello()["topology"]["fenced"]
    assert time.time() - files[0].stat().st_mtime > 86400

    source = agent.options["source"]
    agent.options["source"] = f"zk:127.0.0.1:{env.free_port()}/t"
    agent.launch()
    wait_for(lambda: timeout_of(proxy) == 20003, scaled(20), "the topology from the agent's file")

    # Somebody else gives the proxy another topology: the agent sends a whole one again.
    agent.options["source"] = source
    agent.launch()
    edit(4)
    shown = shown_for_apply(proxy.shown())
    shown["pools"]["large"]["timeout_ms"] = 1234
    with proxy.control() as control:
        control.call("topology.apply", **{**shown, "version": shown["version"] + 1})
    edit(5)
    assert (timeout_of(proxy), timeout_of(proxy, "large")) == (20005, 20000)


def test_the_brief_metrics_have_one_series_for_a_server(world):
    [server] = world.memcached(1)
    proxy = world.proxy({"p": large_pool(server, 20)})
    assert round_trip(proxy, "p")

    def series(path):
        status, text = proxy.http(path)
        assert status == 200
        return {line.rpartition(" ")[0] for line in text.splitlines() if line[0] != "#"}

    brief, whole = series("/metrics/brief"), series("/metrics")
    assert {s for s in whole if 'server="' not in s or "server_up{" in s} == brief
    assert sum('server="' in s for s in brief) == 20

    def families(path):
        return set(re.findall(r"# TYPE (\w+)", proxy.http(path)[1]))

    alerts = (env.ROOT / "deploy/monitoring/prometheus/alerts.yml").read_text()
    left_out = families("/metrics") - families("/metrics/brief")
    assert left_out
    assert not [name for name in left_out if re.search(rf"\b{name}(_bucket)?\b", alerts)]


def test_many_specs_at_once_and_a_pool_at_rest_hears_of_its_neighbour(world, plane):
    [server] = world.redis(1)

    def store(database):
        return spec("redis", [server], mode="storage", redis_db=database, health={"probe": "none"})

    names = [f"p{i}" for i in range(12)]
    for i, name in enumerate(names):
        plane.set_spec(store(i), name)
    plane.agent()
    for name in names:
        assert plane.wait_status("ok", name, scaled(20))["warnings"] == []
    wait_for(lambda: plane.state("p3").get("labelled"), scaled(20), "the label")

    plane.set_spec({**store(3), "mode": "cache"}, "late")
    wait_for(lambda: "pool late" in str(plane.status("p3")["warnings"]), scaled(20), "a warning")
    plane.set_spec({**store(13), "mode": "cache"}, "late")
    wait_for(lambda: not plane.status("p3")["warnings"], scaled(20), "the warning to end")


def test_a_nanny_keeps_connections_within_half_of_its_descriptors(world, plane):
    [server] = world.memcached(1)
    health = {"interval_ms": 500, "timeout_ms": 500, "fall": 100}
    plane.set_spec({**large_pool(server, 100), "mode": "cache", "health": health})
    agent = plane.agent(nanny=True, run=("prlimit", "--nofile=120"))

    def kept():
        with Raw(server.addr) as c:
            c.send(b"stats\r\n")
            lines = list(iter(c.line, b"END\r\n"))
        return int(next(s.split()[2] for s in lines if b" curr_connections " in s)) - 1

    wait_for(lambda: kept() >= 60, scaled(30), "the connections")
    for _ in range(3):
        wait_for(lambda: kept() == 60, scaled(30), "the probes beyond the limit to close theirs")
    assert not plane.names("pools/p/votes") and agent.alive()
