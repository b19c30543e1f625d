"""What operators see of a Redis Cluster: twinringctl, the web page and the metrics."""

import json
import re
import subprocess

import pytest

from harness import env
from harness.clients.web_page import show, wait_summary
from harness.env import wait_for
from harness.processes.ctl import ctl, ctl_json
from harness.processes.ctl_tree import FAILED
from harness.processes.redis_cluster import RedisCluster, key_in
from cluster_site import ClusterSite

RANGES = [[0, 5460], [5461, 10921], [10922, 16383]]
SUM = "Redis Cluster: 3 shards, 3 replicas"


@pytest.fixture(scope="module")
def cluster(module_world):
    return RedisCluster(module_world)


@pytest.fixture
def moving_slot(cluster):
    """Call it to let slot 7 begin to move. Returns the sentence about it."""
    source, target = cluster.nodes[:2]

    def begin():
        cluster.begin_move(7, target)
        return f"1 slot is moving: 7 from {source.text} to {target.text}"
    yield begin
    for node in (source, target):
        node.ask("CLUSTER", "SETSLOT", 7, "STABLE")


def check_shards(cluster, listed):
    """`listed`: the servers of `servers --json`."""
    primaries = cluster.nodes[:3]
    assert [s["server"] for s in listed] == [node.text for node in primaries]
    assert [s["slot_ranges"] for s in listed] == [[r] for r in RANGES]
    assert [s["slots"] for s in listed] == [5461, 5461, 5462]
    assert sum(s["share_percent"] for s in listed) == pytest.approx(100)
    for shard, primary in zip(listed, primaries):
        [replica] = cluster.replicas(primary)
        assert (shard["state"], shard["protected"]) == ("up", True)
        assert [(c["address"], c["id"], c["role"]) for c in shard["copies"]] == [
            (primary.text, primary.id, "primary"), (replica.text, replica.id, "replica")]


def words_of(proxy):
    """(word, lines) of the first pool on a proxy's page."""
    pool = json.loads(proxy.http("/status.json")[1])["words"]["pools"][0]
    return pool["word"], pool["lines"]


def wait_words(proxy, word, text):
    def there():
        now = words_of(proxy)
        assert now[0] == word and any(text in line for line in now[1]), now
        return True
    wait_for(there, 30, f"the page to say {word}", every=0.1)


def wait_metric(proxy, name, value):
    wait_for(lambda: proxy.metrics()[f'twinring_cluster_{name}{{pool="p"}}'] == value, 30, name,
             every=0.1)


def test_a_lone_proxy_shows_shards_and_moving_slots(world, cluster, moving_slot):
    proxy = world.proxy({"p": cluster.pool()})
    first, second, third = cluster.nodes[:3]
    socket = ["--socket", proxy.control_path]
    assert f"p  OK        {SUM}" in ctl("status", "--check", *socket).stdout
    assert words_of(proxy) == ("OK", [SUM])
    check_shards(cluster, json.loads(proxy.http("/status.json")[1])["servers"][0]["servers"])
    assert proxy.metric("twinring_cluster_shards", pool="p") == 3
    assert proxy.metric("twinring_cluster_slots", server=third.text) == 5462
    assert proxy.metric("twinring_cluster_node", role="replica") == 3
    for name in ("slots_without_owner", "slots_moving", "down", "map_trouble"):
        wait_metric(proxy, name, 0)

    keys = {key_in(0): first, key_in(5461): second, key_in(16383): third}
    assert proxy.where("p", list(keys)) == {key: node.text.encode() for key, node in keys.items()}
    with proxy.control() as control:
        traced = control.call("route.trace", pool="p", key=key_in(5461).decode())
        assert (traced["server"], traced["slot"]) == (second.text, 5461)
        assert control.call("pool.show", pool="p")["cluster"]["shard_count"] == 3
        assert len(control.call("topology.show")["pools"]["p"]["servers"]) == 1

    sentence = moving_slot()
    wait_words(proxy, "MOVING", sentence)
    wait_metric(proxy, "slots_moving", 1)
    top = ctl("top", "--once", *socket).stdout
    assert SUM in top and sentence in top and re.search(rf"{third.text} +5462 .* 33\.3 ", top), top
    [pool] = ctl_json("status", *socket)["pools"]
    assert pool["health"]["word"] == "MOVING" and pool["servers"] == 3
    assert pool["cluster"]["moves"] == [{"slot": 7, "from": first.text, "to": second.text}]


def test_the_tree_shows_what_the_proxies_report(world, cluster):
    site = ClusterSite(world)
    site.add("p", cluster.pool(mode="storage"))
    site.start().wait_text("no proxy has reported its shards yet")
    site.proxy("p")
    site.wait_text(f"p  OK        {SUM}")
    [listed] = site.json("servers")
    check_shards(cluster, listed["servers"])
    assert all(shard["traffic"]["errors_per_s"] == 0 for shard in listed["servers"])

    # From a host without proxies.
    site.run_dir = world.dir / "nothing"
    third = cluster.nodes[2]
    text = site.out("servers")
    assert re.search(rf"p +{third.text} +5462 +10922-16383\n", text), text
    assert re.search(rf"p +{third.text} +{cluster.replicas(third)[0].text} +- +replica ", text)
    traced = site.json("trace", "p", key_in(16000).decode())["current"]
    assert (traced["slot"], traced["server"]) == (16000, third.text)

    def page():
        document = json.loads(site.agent.http("/status.json"))
        assert document.get("servers"), document  # the agent's first look takes a moment
        check_shards(cluster, document["servers"][0]["servers"])
        return document["words"]["pools"][0]["lines"]
    assert wait_for(page, 30, "the agent's page", every=0.1) == [SUM]


def test_slots_without_an_owner_and_failed_nodes_are_shown(world):
    """Of the failed nodes, the tree lists none."""
    cluster = RedisCluster(world, unassigned=[*range(100, 200), 9000], node_timeout_ms=1000)
    site = ClusterSite(world)
    site.add("p", cluster.pool(mode="cache"))
    proxy = site.start().proxy("p")
    unowned = "101 slots have no owner (100-199, 9000)"
    site.wait_text(f"DEGRADED  {unowned}")
    site("status", "--check", expect=FAILED)
    assert site.pool("p")["cluster"]["ranges_without_owner"] == [[100, 199], [9000, 9000]]
    wait_words(proxy, "DEGRADED", unowned)
    wait_metric(proxy, "slots_without_owner", 101)
    assert world.proxy({"p": cluster.pool()}).where("p", [key_in(150)]) == {key_in(150): b"-"}

    primary = cluster.nodes[1]
    [replica] = cluster.replicas(primary)
    key = cluster.key_on(primary)
    primary.ask("CONFIG", "SET", "maxmemory", 1)
    with proxy.raw() as c:
        wait_for(lambda: c.resp("SET", key, "v").startswith(b"-OOM") and site.pool("p")["faults"],
                 30, "the fault", every=0.1)
    [fault] = site.pool("p")["faults"]
    assert (fault["server"], fault["error"]) == (primary.text, "OOM")
    assert "expand" not in fault["help"]

    for node in cluster.nodes:
        node.ask("CONFIG", "SET", "cluster-require-full-coverage", "yes")
    replica.kill()
    primary.kill()
    text = site.wait_text("DOWN      the Cluster is down", f"the primary {primary.text} has failed",
                          f"the node {replica.text} has failed")
    assert "in the ring" not in text and " replace " not in text
    wait_words(proxy, "DOWN", "cluster_state:fail")
    wait_metric(proxy, "down", 1)

    cluster.stop()
    site.wait_text("the map of the Cluster's slots may be stale")
    wait_metric(proxy, "map_trouble", 1)


def test_the_reason_for_a_missing_map_is_shown(world):
    """The seed is a Redis, but no node of a Cluster."""
    [plain] = world.redis(1)
    wanted = {"protocol": "redis", "distribution": "redis_cluster", "servers": [f"{plain.text}:1"]}
    site = ClusterSite(world)
    site.add("p", {**wanted, "mode": "cache"})
    proxy = site.start().proxy("p")
    site.wait_text("DOWN      there is no map of the Cluster's slots", plain.text)
    report = site.pool("p")["cluster"]
    assert not report["has_map"] and "cluster" in report["trouble"].lower()
    assert [host["agent"] for host in report["troubled_hosts"]] == [site.agent.id]
    wait_words(proxy, "DOWN", report["trouble"])
    wait_metric(proxy, "slots_without_owner", 16384)

    path = site.file("proxy.json", json.dumps(
        {"listeners": [{"listen": "127.0.0.1:0", "pool": "p"}], "pools": {"p": wanted}}))
    done = subprocess.run([env.PROXY, "-c", path, "--where", "p", "k"], capture_output=True,
                          text=True, timeout=env.scaled(60), check=False)
    assert (done.returncode, done.stdout) == (1, "") and report["trouble"] in done.stderr


def test_a_host_without_a_map_is_named(world, cluster):
    site = ClusterSite(world)
    site.add("p", cluster.pool(mode="cache"))
    site.start().proxy("p")
    site.wait_text(SUM)
    report = {"has_map": False, "trouble": "no route to host"}
    site.write("agents/web7", json.dumps({"clusters": {"p": report}}))
    assert site.pool("p")["health"]["word"] != "DEGRADED"  # the host is silent
    site.write("live/web7", "")
    site.wait_text("DEGRADED  host web7 has no map of the Cluster's slots: no route to host")
    assert site.pool("p")["cluster"]["shard_count"] == 3


def test_the_pages_in_a_browser(world, cluster, moving_slot, page):
    site = ClusterSite(world)
    site.add("p", cluster.pool(mode="cache"))
    proxy = site.start().proxy("p")
    names = [node.text for node in cluster.nodes[:3]]
    sentence = moving_slot()
    for program in (proxy, site.agent):
        show(page, program)
        assert wait_summary(page, "yellow", "MOVING") == f"p: {sentence}"
        assert [row[1:3] for row in page.rows('[data-pool="p"] .servers')] == [
            ["33.3", "up\nprotected"]] * 3
        assert page.rows('[data-pool="p"] .slots') == [
            [name, f"{last - first + 1:,}", f"{first}-{last}"]
            for name, (first, last) in zip(names, RANGES)]
        assert [row[3] for row in page.rows('[data-pool="p"] .copies')] == [
            "primary", "replica"] * 3
        page.look(360, 700)
        assert page.run("return document.documentElement.scrollWidth") <= 360
        page.look()
    page.open("about:blank")
