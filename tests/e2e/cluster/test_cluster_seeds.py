"""How a proxy finds a Cluster and stays with it: seeds, logins, lost nodes, reloads, upgrades."""

import re
import time

import pytest

from harness import env
from harness.clients.tls import Certificates
from harness.clients.tracking import reload
from harness.clients.wire import Raw, command, decode
from harness.env import free_port, wait_for
from harness.faults.dns import Dns
from harness.processes.proxy import pool
from harness.processes.redis_cluster import Node, RedisCluster, key_in
from harness.processes.servers import nutcracker_yaml
from harness.processes.successor import reaper, take_over  # noqa: F401

KEYS = [key_in(slot) for slot in (0, 6000, 16383)]  # one in each shard
OK = b"+OK\r\n"


@pytest.fixture(scope="module")
def cluster(module_world):
    return RedisCluster(module_world)


def check_serves(c, cluster, value):
    assert c.resp("MSET", *(word for key in KEYS for word in (key, value))) == OK
    assert [cluster.owner(key).ask("GET", key) for key in KEYS] == [value] * 3


def calls(cluster, name, nodes=None):
    """How often all nodes together have run this command."""
    lines = (node.info("INFO", "commandstats").get(f"cmdstat_{name}", "0")
             for node in nodes or cluster.running())
    return sum(int(re.search(r"\d+", line)[0]) for line in lines)


def test_a_replica_is_seed_enough_beside_a_dead_seed_and_a_plain_redis(world, cluster):
    [plain] = world.redis(1)
    spec = cluster.pool(seeds=cluster.replicas()[:1])
    spec["servers"][:0] = [f"127.0.0.1:{free_port()}:1", f"{plain.text}:1"]
    check_serves(world.add(world.proxy({"p": spec}).raw()), cluster, b"seeds")
    assert plain.call("DBSIZE") == b":0\r\n"


def test_nutcracker_yml_takes_the_distribution(world, cluster):
    addr, path = ("127.0.0.1", free_port()), world.dir / "nutcracker.yml"
    path.write_text(nutcracker_yaml({"p": {
        "listen": "%s:%d" % addr, "redis": True, "distribution": "redis_cluster", "hash_tag": "{}",
        "preconnect": True, "servers": cluster.seeds()}}))
    world.proxy(config_path=path, ready_at=[addr],
                argv=[env.PROXY, "-c", path, "-s", str(free_port()), "-a", "127.0.0.1"])
    check_serves(world.add(Raw(addr)), cluster, b"nutcracker")


def test_redirections_cause_few_questions(world, cluster):
    """A question is CLUSTER NODES. The proxy asks three nodes a second, and in doubt 20 more."""
    proxy = world.proxy({"p": cluster.pool()}, threads=4)
    clients = [world.add(proxy.raw()) for _ in range(8)]
    target = cluster.owner(16383)
    cluster.begin_move(300, target)
    before, began = calls(cluster, "cluster|nodes"), time.monotonic()
    for turn in range(100):
        for c in clients:
            assert c.resp("GET", key_in(300, str(turn))) == b"$-1\r\n"
    asked = calls(cluster, "cluster|nodes") - before
    assert asked <= 25 * (time.monotonic() - began + 1)
    assert proxy.metric("twinring_pool_cluster_asked_total") == 800
    cluster.finish_move(300, target)


def test_a_reload_goes_from_a_ring_to_a_cluster_and_back(world, cluster):
    [plain] = world.redis(1)
    ring = {"p": pool("redis", [plain])}
    proxy = world.proxy(ring)
    c = world.add(proxy.raw())
    assert c.resp("SET", KEYS[0], "ring") == OK
    reload(proxy, {"p": cluster.pool()})
    check_serves(c, cluster, b"first")
    reload(proxy, {"p": cluster.pool(seeds=cluster.nodes[1:3])})
    check_serves(c, cluster, b"second")
    reload(proxy, ring)
    assert decode(c.resp("MGET", *KEYS)) == [b"ring", None, None]


@pytest.mark.parametrize("change", ["reload", "upgrade"])
def test_requests_that_wait_for_a_slot_outlast_a_change_of_the_proxy(world, cluster, change):
    slot, target = {"reload": 301, "upgrade": 302}[change], cluster.owner(16383)
    a, b = key_in(slot, "a"), key_in(slot, "b")
    proxy = world.proxy({"p": cluster.pool(timeout_ms=60000)})
    c = world.add(proxy.raw())
    c.resp("MSET", a, 0, b, 0)
    cluster.begin_move(slot, target)
    cluster.move_keys([a], target)
    c.send(command("MSET", a, 1, b, 1) + command("INCR", b))
    wait_for(lambda: proxy.metric("twinring_pool_cluster_waits_total"), 30, "TRYAGAIN")
    if change == "reload":
        reload(proxy, {"p": cluster.pool(timeout_ms=50000, server_connections=2)})
        cluster.finish_move(slot, target)
    else:
        take_over(world, proxy, meanwhile=lambda: cluster.finish_move(slot, target))
    assert [c.resp_raw(), c.resp_raw(), c.resp("INCR", b)] == [OK, b":2\r\n", b":3\r\n"]


def test_tls_host_names_and_a_password(world):
    """The certificate has only the name, so the proxy must not use the nodes' addresses."""
    certificates = Certificates(world.dir / "tls")
    pair = certificates.make("node", hosts="DNS:localhost")
    cluster = RedisCluster(world, password="secret", tls=(certificates, pair), hostname="localhost")
    spec = cluster.pool(auth={"password": "secret"}, tls={"ca": certificates.ca})
    c = world.add(world.proxy({"p": spec}).raw())
    assert c.resp("AUTH", "secret") == OK
    check_serves(c, cluster, b"first")
    cluster.begin_move(0, cluster.owner(6000))
    assert c.resp("INCR", key_in(0, "new")) == b":1\r\n"
    cluster.finish_move(0, cluster.owner(6000))
    cluster.failover(cluster.owner(6000))
    check_serves(c, cluster, b"second")

    wrong = world.proxy({"p": {**spec, "auth": {"password": "wrong"}, "timeout_ms": 200}})
    c = world.add(wrong.raw())
    assert c.resp("AUTH", "wrong") == OK
    assert b"no seed has told the Cluster's slots" in c.resp("GET", "k")
    wait_for(lambda: "WRONGPASS" in wrong.log(), 30, "the reason in the log")


def test_slots_without_an_owner_harm_no_others_and_work_once_they_have_one(world):
    cluster = RedisCluster(world, replicas=0, unassigned=[50])
    c = world.add(world.proxy({"p": cluster.pool(timeout_ms=500)}).raw())
    refusal = c.resp("SET", key_in(50), 1)
    assert refusal.startswith(b"-TRYAGAIN ") and b"no node of the Cluster serves" in refusal
    wait_for(lambda: check_serves(c, cluster, b"others") is None, 30, "the other slots")
    cluster.owner(16383).ask("CLUSTER", "ADDSLOTS", 50)
    wait_for(lambda: c.resp("SET", key_in(50), 2) == OK, 30, "the new slot")
    assert cluster.owner(16383).ask("GET", key_in(50)) == b"2"


def test_a_node_that_has_not_heard_of_an_owner_takes_no_slot_away(world):
    """The news of CLUSTER ADDSLOTS spreads without a new epoch."""
    cluster = RedisCluster(world, replicas=0)
    owner = cluster.owner(0)
    slot, others = max(owner.slots()), [node for node in cluster.running() if node is not owner]
    proxy = world.proxy({"p": cluster.pool()})
    s = world.add(proxy.raw())
    assert decode(s.resp("SSUBSCRIBE", key_in(slot)))[-1] == 1
    before = calls(cluster, "cluster|nodes", others)

    def were_asked_twice():
        for node in others:  # gossip tells them again and again
            with node.client() as c:
                c.resp("CLUSTER", "DELSLOTS", slot)
        return calls(cluster, "cluster|nodes", others) >= before + 2 * len(others)

    wait_for(were_asked_twice, 60, "the proxy's questions")
    assert owner.ask("SPUBLISH", key_in(slot), "x") == 1
    assert decode(s.resp_raw())[-1] == b"x"


def test_a_proxy_may_start_before_its_cluster_and_outlives_it(world):
    cluster = RedisCluster(world, replicas=0)
    cluster.stop()
    proxy = world.proxy({"p": cluster.pool(timeout_ms=60000)})
    c = world.add(proxy.raw(timeout=env.patience(60)))
    for _ in range(2):
        before = proxy.metric("twinring_pool_cluster_waits_total")
        c.send(command("INCR", KEYS[1]) * 3)
        wait_for(lambda n=before: proxy.metric("twinring_pool_cluster_waits_total") > n, 30,
                 "a wait")
        for node in cluster.nodes:
            node.restart()
        assert [c.resp_raw() for _ in range(3)] == [b":1\r\n", b":2\r\n", b":3\r\n"]
        cluster.stop()
        wait_for(lambda: not proxy.metric("twinring_server_connections"), 30, "closed connections")


def test_watch_and_commands_for_all_shards_wait_for_the_first_slots(world):
    cluster = RedisCluster(world, replicas=0)
    cluster.stop()
    proxy = world.proxy({"p": cluster.pool(timeout_ms=60000)})
    asked = [(("WATCH", "k"), b"OK"), (("DBSIZE",), 0), (("KEYS", "*"), []),
             (("SCRIPT", "EXISTS", "0" * 40), [0])]
    clients = [world.add(proxy.raw(timeout=env.patience(60))) for _ in asked]
    scanner, gone = (world.add(proxy.raw(timeout=env.patience(60))) for _ in range(2))
    for c, (words, _) in zip(clients, asked):
        c.send(command(*words) + command("PING"))
    scanner.send(command("SCAN", 0))
    gone.send(command("DBSIZE"))
    wait_for(lambda: proxy.metric("twinring_pool_cluster_waits_total") == 6, 30, "all to wait")
    gone.reset()

    hasty = world.add(world.proxy({"p": cluster.pool(timeout_ms=50)}).raw())
    for words, _ in asked:
        assert b"no seed has told the Cluster's slots" in hasty.resp(*words)

    for node in cluster.nodes:
        node.restart()
    for c, (_, result) in zip(clients, asked):
        assert [decode(c.resp_raw()), decode(c.resp_raw())] == [result, b"PONG"]
    assert decode(scanner.resp_raw())[1] == []


def test_a_write_without_an_answer_is_never_repeated(world, cluster):
    key, node = key_in(303), cluster.owner(303)
    c = world.add(world.proxy({"p": cluster.pool(timeout_ms=500)}).raw())
    wait_for(lambda: c.resp("SET", key, 0) == OK, 30, "the first write")
    node.pause()
    try:
        assert c.resp("INCR", key).startswith(b"-UNCONFIRMED ")
    finally:
        node.resume()
    wait_for(lambda: c.resp("INCR", key_in(303, "later"))[:1] == b":", 30, "the node")
    assert node.ask("GET", key) == b"1"


@pytest.mark.parametrize("stranger", ["a plain Redis", "a foreign node", "one that loads"])
def test_a_stranger_at_the_address_of_a_node_gets_no_write(world, stranger):
    """As when another pod gets the address of a pod that has ended."""
    cluster = RedisCluster(world, replicas=0)
    c = world.add(world.proxy({"p": cluster.pool(timeout_ms=500)}).raw())
    wait_for(lambda: check_serves(c, cluster, b"before") is None, 30, "the first writes")
    node = cluster.nodes[1]
    if stranger == "one that loads":
        node.ask("FLUSHALL")
        cluster.fill([6001], 300)
        node.ask("SAVE")
    node.kill()
    node.config_path.write_text(f"{'f' * 40} :0@0 myself,master - 0 0 1 connected 0-16383\n")
    node.bus_port = free_port()
    cluster.options = ["--cluster-enabled", "no" if stranger == "a plain Redis" else "yes",
                       "--key-load-delay", 5000, "--loading-process-events-interval-bytes", 1024]
    node.argv = node.arguments()
    node.start()

    def serves():
        c.resp("GET", KEYS[1])  # the proxy connects as early as it can
        return node.call("GET", KEYS[1]) == b"$-1\r\n"
    wait_for(serves, 30, "the stranger to serve")
    assert c.resp("SET", KEYS[1], "lost").startswith(b"-TRYAGAIN ")
    assert node.ask("GET", KEYS[1]) is None


def test_a_node_that_restarts_at_another_address_stays_there(world):
    """As a pod does. Its own line in CLUSTER NODES keeps the old address."""
    cluster = RedisCluster(world, replicas=0)
    proxy = world.proxy({"p": cluster.pool()})
    node = cluster.nodes[1]
    node.kill()
    node.host = "127.0.0.9"
    cluster.options = ["--bind-source-addr", node.host]
    node.argv = node.arguments()
    node.restart()
    wait_for(lambda: proxy.metric("twinring_cluster_slots", server=node.text), 30, "its address")
    c = world.add(proxy.raw())
    wait_for(lambda: c.resp("SET", KEYS[1], 1) == OK, 30, "a write")
    asked = calls(cluster, "cluster|nodes")
    wait_for(lambda: calls(cluster, "cluster|nodes") > asked + 9, 30, "more answers", every=0.1)
    assert f"{node.text} is no longer a primary" not in proxy.log()


def test_the_pool_follows_its_seeds_to_another_cluster(world, cluster):
    other = RedisCluster(world, replicas=0)
    proxy = world.proxy({"p": cluster.pool()})
    c = world.add(proxy.raw())
    reload(proxy, {"p": cluster.pool(seeds=[cluster.nodes[0], other.nodes[0]])})
    check_serves(c, cluster, b"old")
    reload(proxy, {"p": other.pool()})
    check_serves(c, other, b"new")


@pytest.mark.parametrize("unfit", ["has no slots", "stalls"])
def test_an_unfit_node_behind_the_seeds_name_is_passed_over(world, cluster, unfit):
    dns, node = world.add(Dns(world)), world.add(Node(cluster))
    node.host, node.port = "127.0.0.2", cluster.nodes[0].port
    node.argv = node.arguments()
    node.restart()
    if unfit == "stalls":
        node.pause()
    dns.names["seeds.test"] = ["127.0.0.2"]
    seeds = [f"seeds.test:{node.port}:1"]
    proxy = world.proxy_unstarted({"p": {**cluster.pool(), "servers": seeds}})
    proxy.argv = [*dns.run, *proxy.argv]
    c = world.add(proxy.launch().raw())
    dns.names["seeds.test"] = ["127.0.0.2", "127.0.0.1"]
    wait_for(lambda: c.resp("SET", "k", 1) == OK, 10, "the second address")


def test_one_foreign_seed_does_not_lead_away_while_the_cluster_is_silent(world):
    ours = RedisCluster(world, replicas=0, primaries=1)
    [stranger] = RedisCluster(world, replicas=0, primaries=1).nodes
    proxy = world.proxy({"p": ours.pool()})
    reload(proxy, {"p": ours.pool(seeds=[ours.nodes[0], stranger])})
    stranger.ask("CONFIG", "RESETSTAT")
    ours.nodes[0].pause()
    wait_for(lambda: proxy.metric("twinring_cluster_map_trouble"), 30, "the loss", every=0.1)
    assert "cmdstat_cluster|nodes" in stranger.info("INFO", "commandstats")
    ours.nodes[0].resume()
    c = world.add(proxy.raw())
    assert c.resp("SET", "k", 1) == OK
    assert (ours.nodes[0].ask("GET", "k"), stranger.ask("GET", "k")) == (b"1", None)


def test_a_cluster_that_is_made_anew_at_its_seeds_is_followed(world):
    cluster = RedisCluster(world, replicas=0, primaries=1)
    c = world.add(world.proxy({"p": cluster.pool(timeout_ms=500)}).raw())
    [node] = cluster.nodes
    node.kill()
    node.config_path.unlink()
    node.restart()
    node.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    wait_for(lambda: c.resp("SET", "k", 1) == OK, 20, "the new Cluster")


@pytest.mark.slow
def test_a_new_cluster_behind_the_name_is_found_while_the_old_nodes_are_silent(world):
    old, dns = RedisCluster(world, replicas=0, primaries=1), world.add(Dns(world))
    new = world.add(Node(old))
    new.host, new.port = "127.0.0.2", old.nodes[0].port
    new.argv = [*new.arguments(), "--cluster-announce-ip", new.host]
    new.restart()
    new.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    dns.names["seeds.test"] = ["127.0.0.1"]
    seeds = [f"seeds.test:{new.port}:1"]
    proxy = world.proxy_unstarted({"p": {**old.pool(timeout_ms=1000), "servers": seeds}})
    proxy.argv = [*dns.run, *proxy.argv]
    c = world.add(proxy.launch().raw())
    wait_for(lambda: c.resp("SET", "k", 1) == OK, 10, "the old Cluster")
    old.nodes[0].pause()
    dns.names["seeds.test"] = [new.host]
    wait_for(lambda: c.resp("SET", "k", 2) == OK, 20, "the new Cluster")
    assert new.ask("GET", "k") == b"2"


def test_an_upgrade_keeps_the_cluster_whose_seed_has_left(world):
    cluster = RedisCluster(world, primaries=1)
    primary, seed = cluster.nodes
    proxy = world.proxy({"p": cluster.pool(seeds=[seed])})
    c = world.add(proxy.raw())
    assert c.resp("SET", "k", 1) == OK
    seed.stop()
    primary.ask("CLUSTER", "FORGET", seed.id)
    wait_for(lambda: "no seed is a node of the Cluster" in proxy.log(), 30, "the warning")
    for count in (b":2\r\n", b":3\r\n"):
        take_over(world, proxy)
        assert c.resp("INCR", "k") == count
