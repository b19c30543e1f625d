"""A Redis Cluster as a pool of the tree: the agent passes its seeds on, and leaves it alone."""

import json
import socket

import pytest
import yaml

from harness.env import wait_for
from harness.processes.agent import HEALTH, spec
from harness.processes.ctl_tree import REFUSED
from harness.processes.proxy import pool
from harness.processes.redis_cluster import RedisCluster
from cluster_site import ClusterSite

CLUSTER = {"protocol": "redis", "distribution": "redis_cluster"}


@pytest.fixture(scope="module")
def shared_cluster(module_world):
    return RedisCluster(module_world)


@pytest.fixture
def cluster(shared_cluster):
    for node in shared_cluster.primaries():
        node.ask("FLUSHALL")
    return shared_cluster


class Seed:
    """An address at which nothing answers, and which notices every connection."""

    def __init__(self, world):
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.socket.setblocking(False)
        self.text = "127.0.0.1:%d" % self.socket.getsockname()[1]
        world.add(self)

    def was_called(self):
        try:
            self.socket.accept()[0].close()
        except BlockingIOError:
            return False
        return True

    def stop(self):
        self.socket.close()

    def describe(self):
        return f"a silent seed at {self.text}"


def seeded(mode, *seeds):
    return {**CLUSTER, "mode": mode, "servers": [f"{seed.text}:1" for seed in seeds]}


def commands_run(cluster):
    """The commands that any node has run or refused since CONFIG RESETSTAT."""
    return {name.removeprefix("cmdstat_") for node in cluster.nodes
            for name in node.info("INFO", "commandstats")}


def test_proxies_serve_it_and_nothing_of_ours_is_written(world, cluster):
    """An ordinary store beside it shows that the agent has had the time to label and to probe."""
    [plain] = world.redis(1)
    for node in cluster.nodes:
        node.ask("CONFIG", "RESETSTAT")
    site = ClusterSite(world)
    site.add("p", cluster.pool(mode="storage"))
    site.add("cache", cluster.pool(mode="cache"))
    site.add("ring", {**pool("redis", [plain]), "mode": "storage", "health": HEALTH})
    proxy = site.start().proxy("p")
    assert "warning" not in site.wait_text("p      OK        Redis Cluster: 3 shards, 3 replicas")
    keys = [f"key{i}" for i in range(30)]
    with proxy.raw() as c:
        for key in keys:
            assert c.resp("SET", key, "v") == b"+OK\r\n"

        # Other seeds, and fewer: no transition and no confirmation.
        for nodes in (cluster.nodes[1:], cluster.nodes[:1]):
            done = site.replace("p", cluster.pool(nodes, mode="storage"), "--wait")
            assert "keeps none of its seeds" in done.stderr
            assert site.pool("p")["cluster"]["seeds"] == [node.text for node in nodes]
            assert all(c.resp("GET", key) == b"$1\r\nv\r\n" for key in keys)
    assert "transition begun" not in site.out("log")
    wait_for(lambda: json.loads(site.read("pools/ring/state")).get("labelled"), 30, "the label")
    assert not json.loads(site.read("pools/p/state")).get("labelled")
    site("pool", "remove", "p", "--yes")
    wait_for(lambda: "p" not in proxy.shown()["pools"], 30, "the proxy to drop the pool")

    asks_only = {"cluster|nodes", "cluster|myid", "cluster|slots", "cluster|info",
                 "info", "ping", "hello", "role",
                 "client|setname", "client|id", "command", "command|info", "config|get", "replconf"}
    assert commands_run(cluster) - asks_only == {"config|resetstat", "set", "get"}
    sets = [node.info("INFO", "commandstats").get("cmdstat_set", "calls=0,").split(",")[0]
            for node in cluster.primaries()]
    assert sum(int(calls.removeprefix("calls=")) for calls in sets) == len(keys)
    assert sum(node.ask("DBSIZE") for node in cluster.primaries()) == len(keys)


@pytest.mark.parametrize("mode", ["cache", "storage"])
def test_neither_agent_nor_tool_connects_to_a_seed(world, mode):
    """The seeds do not answer. A ring of such a server is voted on, which shows that time has
    passed."""
    first, second, dead = Seed(world), Seed(world), Seed(world)
    site = ClusterSite(world)
    site.add("p", seeded(mode, first))
    site.start().wait_state("p")
    site.replace("p", seeded(mode, first, second), "--wait")
    site.add("ring", {"protocol": "redis", "mode": "cache", "servers": [f"{dead.text}:1"],
                      "health": {**HEALTH, "fall": 1}})
    wait_for(lambda: site.pool("ring")["votes"], 30, "a vote")
    for words in (["status"], ["servers"], ["export"], ["trace", "p", "k"], ["pool", "show", "p"],
                  ["diff", "p", site.file("new.json", json.dumps(seeded(mode, second)))]):
        site(*words)
    assert site.pool("p")["votes"] == site.pool("p")["ejected"] == []
    site("pool", "set", "p", "distribution=ketama", "--dry-run", "--lose-keys")
    assert "flushed" not in site.err("pool", "set", "p", "mode=cache", "--dry-run")
    site("pool", "remove", "p", "--yes")
    assert dead.was_called() and not first.was_called() and not second.was_called()


def test_commands_for_servers_name_the_clusters_own_tools(world):
    seed = Seed(world)
    site = ClusterSite(world)
    site.add("p", seeded("storage", seed))
    site.apply("p")
    before = site.read("pools/p/spec")
    for words, tool in [
            (["expand", "p", "127.0.0.1:1", "new"], "add-node"),
            (["shrink", "p", seed.text], "del-node"),
            (["replace", "p", seed.text, "127.0.0.1:1"], "CLUSTER FAILOVER"),
            (["reweight", "p", seed.text, "2"], "--cluster-weight"),
            (["server", "rename", "p", seed.text, "new"], "announces"),
            (["server", "eject", "p", seed.text], "finds failed nodes"),
            (["server", "pin", "p", seed.text], "finds failed nodes"),
            (["server", "restore", "p", seed.text], "finds failed nodes"),
            (["replica", "add", "p", seed.text, "127.0.0.1:1"], "--cluster-slave"),
            (["replica", "remove", "p", seed.text, "127.0.0.1:1"], "del-node"),
            (["promote", "p", "any"], "CLUSTER FAILOVER"),
            (["copies", "compare", "p"], "--cluster check"),
            (["copies", "repair", "p"], "--cluster check")]:
        said = site.err(*words, expect=REFUSED)
        assert "p is a Redis Cluster" in said and "own tools" in said and tool in said, words
    assert "remove 'pins'" in site.err("pool", "set", "p", "pins={x: out}", expect=REFUSED)
    assert site.read("pools/p/spec") == before and not seed.was_called()


def test_a_store_does_not_lose_its_keys_to_another_distribution(world):
    """Neither by the tool nor by hand, in neither direction, and not by a removal."""
    site = ClusterSite(world)
    ring = {**pool("redis", world.redis(1)), "mode": "storage"}
    seeds = seeded("storage", Seed(world))
    site.add("p", ring)
    site.start().wait_state("p")
    for was, wanted in ((ring, seeds), (seeds, ring)):
        said = site.replace("p", wanted, expect=REFUSED).stderr
        assert "100.00 %" in said and "into or out of a Redis Cluster" in said
        assert "--lose-keys" in said
        site.write("pools/p/spec", json.dumps(wanted))
        why = site.wait_state("p", "rejected")["rejected"]["why"]
        assert "100 % of the keys would be unreachable" in why
        site.replace("p", was, "--wait")

        site("pool", "remove", "p", "--yes")
        assert "would not be found" in site.add("p", wanted, expect=REFUSED).stderr
        site.add("p", was)
        site.wait_state("p")

        site.replace("p", wanted, "--lose-keys", "--wait")
        assert ("cluster" in site.wait_state("p")) == (wanted is seeds)
    assert "transition begun" not in site.out("log")


def test_a_cache_of_cluster_nodes_is_told_the_option_and_takes_it(world, cluster):
    """A server that was ejected from the ring is a seed like the others afterwards."""
    site = ClusterSite(world)
    nodes = cluster.primaries()
    ring = spec("redis", nodes, pins={"s0": "out"})
    site.add("p", ring)
    proxy = site.start().proxy("p")
    wait_for(lambda: site.pool("p")["ejected"], 30, "the ejection")
    key = cluster.key_on(nodes[0])
    with proxy.raw() as c:
        wait_for(lambda: b"`distribution: redis_cluster`" in c.resp("GET", key), 30, "the error")
    site.wait_text("is a node of a Redis Cluster", "`distribution: redis_cluster`")
    said = site.replace("p", {**cluster.pool(mode="cache"), "servers": ring["servers"]}, "--wait")
    assert "become misses" in said.stderr
    site.wait_text("OK        Redis Cluster: 3 shards")
    with proxy.raw() as c:
        assert c.resp("SET", key, "v") == b"+OK\r\n"
    assert site.pool("p")["ejected"] == []


def test_it_is_no_copy_and_no_failover_pool(world):
    site = ClusterSite(world)
    ring = {"protocol": "redis", "mode": "cache", "health": {"probe": "none"}}
    for name in "ab":
        site.add(name, {**ring, "servers": [f"{Seed(world).text}:1"]})
    seeds = seeded("cache", Seed(world))
    site.add("c", seeds)

    def set_racks(*names, **kw):
        route = {"type": "RacksRoute",
                 "children": [{"type": "PoolRoute", "pool": name} for name in names]}
        return site.err("route", "set", site.file("routes.json", json.dumps({"r": route})), **kw)
    assert "'c' is a Redis Cluster, and cannot be a replica" in set_racks("a", "c", expect=REFUSED)
    assert "is a Redis Cluster" in site.err("pool", "set", "a", "failover=pool:c", expect=REFUSED)
    set_racks("a", "b")
    assert "route r" in site.replace("b", seeds, expect=REFUSED).stderr
    site.start().wait_state("b")
    site.write("pools/b/spec", json.dumps(seeds))
    why = site.wait_state("b", "rejected")["rejected"]["why"]
    assert "cannot be a replica below RacksRoute" in why


def test_it_is_imported_and_never_exported_as_a_ring(world):
    seed = Seed(world)
    ketama, nutcracker = world.dir / "{pool}.servers", world.dir / "out.yml"
    site = ClusterSite(world, outputs=[{"pool": "*", "ketama": str(ketama),
                                        "nutcracker": str(nutcracker),
                                        "listen": "/run/{pool}.sock"}])
    pools = {"p": {"listen": "127.0.0.1:22121", "redis": True, "distribution": "redis_cluster",
                   "servers": [f"{seed.text}:1"]},
             "ring": {"listen": "127.0.0.1:22122", "servers": [f"{Seed(world).text}:1"]}}
    site("import", site.file("nutcracker.yml", yaml.safe_dump(pools)))
    site.start().wait_state("p")
    wait_for(lambda: "nutcracker cannot find the keys of a Redis Cluster" in site.agent.log()
             and nutcracker.exists() and (world.dir / "ring.servers").exists(), 30, "the files")
    assert list(yaml.safe_load(nutcracker.read_text())) == ["ring"]
    assert not (world.dir / "p.servers").exists()
    for form in ("nutcracker", "ketama"):
        assert "Redis Cluster" in site.err("export", "p", "--format", form, expect=REFUSED)
    native = yaml.safe_load(site.out("export", "p"))["pools"]["p"]
    assert (native["distribution"], native["servers"]) == ("redis_cluster", [f"{seed.text}:1"])
