"""A spec means the same however it arrives, because its defaults are built in."""

import json

import pytest

from harness.clients.wire import command, decode
from harness.env import patience, wait_for
from harness.pools.operated import OperatedPool
from harness.processes.agent import FollowingProxy
from harness.processes.ctl import ctl, ctl_json
from harness.processes.ctl_tree import FileTree
from harness.processes.last_release import released_programs
from harness.processes.proxy import servers_of

OK = b"+OK\r\n"
KEYS = [b"key%d" % i for i in range(200)]
CACHE = {"protocol": "redis", "mode": "cache"}
STORAGE = {"protocol": "redis", "mode": "storage"}
BOTH = ["PoolRoute|a", "PoolRoute|b"]
QUICK = {"interval_ms": 100, "timeout_ms": 100}
slow = pytest.mark.slow


def values(pool):
    return (pool["timeout_ms"], pool.get("gutter_ms", 0), pool.get("gutter_on_hangup", False),
            pool["on_error"])


def wait_values(proxy, name, *expected):
    def are_in_force():
        assert values(proxy.shown()["pools"][name]) == expected
        return True
    wait_for(are_in_force, 60, f"the values of {name}")


def shown(source, name):
    return ctl_json("-s", source, "pool", "show", name)["spec"]


@pytest.mark.parametrize("options, expected", [
    ({}, (5000, 30000, False, "miss")), (CACHE, (5000, 30000, False, "error")),
    (STORAGE, (20000, 0, False, "error"))], ids=["memcached", "redis", "storage"])
def test_each_way_gives_the_same_pool_and_leaves_the_text_alone(world, plane, options, expected):
    ways = ["hand", "add", "apply", "set"]
    servers = world.servers(options.get("protocol", "memcached"), len(ways))
    for way, server in zip(ways, servers):
        path = world.dir / "spec.json"
        path.write_text(json.dumps({**options, "servers": servers_of([server])}))
        if way == "hand":
            plane.set_spec(path.read_bytes(), way)
        elif way == "set":
            ctl("-s", plane.source, "pool", "add", way, "--from", path, "timeout_ms=7")
        if way != "hand":
            ctl("-s", plane.source, "pool", way, way, "--from", path)
        assert plane.raw(f"pools/{way}/spec") == path.read_bytes()
    proxy = plane.proxy(plane.agent(), ways)
    for way in ways:
        wait_values(proxy, way, *expected)
        assert values(shown(plane.source, way)) == expected
        assert shown(plane.source, way)["moving"]["hold_park_ms"] == expected[0]


def two_caches(world, plane):
    servers = world.redis(4)
    for name, own in ("a", servers[:2]), ("b", servers[2:]):
        plane.set_spec({**CACHE, "servers": servers_of(own)}, name)
    return plane.agent()


def test_they_follow_the_routes_of_the_tree(world, plane):
    proxy = plane.proxy(two_caches(world, plane), ["a", "b"])
    ring_epoch = plane.state("a")["ring_epoch"]
    for route, expected in (("FailoverRoute", (1000, 30000)), ("AllSyncRoute", (5000, 0)),
                            ("HashRoute", (5000, 30000))):
        plane.put("routes", {"main": {"type": route, "children": BOTH}})
        wait_values(proxy, "a", *expected, False, "error")
        assert values(shown(plane.source, "a"))[:2] == expected
        assert "no difference" in ctl("-s", plane.source, "diff", "a").stdout
    assert plane.state("a")["ring_epoch"] == ring_epoch


class RoutingProxy(FollowingProxy):
    """Its own file has the route `main`, which writes to both pools."""

    def native(self):
        return {**super().native(),
                "routes": {"main": {"type": "AllSyncRoute", "children": BOTH}}}


def test_a_proxy_bypasses_the_default_gutter_below_its_own_replicating_route(world, plane):
    servers = world.redis(4)
    for name, own in ("a", servers[:2]), ("b", servers[2:]):
        plane.set_spec({**CACHE, "hash": "md5", "servers": servers_of(own)}, name)
    agent = plane.agent()
    plain = plane.proxy(agent, ["a"])
    routing = world.add(RoutingProxy(world.dir, "routing", agent.run_dir, ["main"], "route"))
    routing.launch()
    wait_for(lambda: routing.shown()["pools"]["a"].get("default_gutter"), 30, "the default")
    servers[0].kill()
    with routing.raw("main") as client:
        replies = {client.resp("SET", key, "v")[:1] for key in KEYS[:40]}
    assert replies == {b"+", b"-"} and servers[1].call("KEYS", "twinring:gutter:*") == b"*0\r\n"
    with plain.raw("a") as client:
        wait_for(lambda: {client.resp("SET", key, "v") for key in KEYS[:40]} == {OK}, 30,
                 "the gutter of the other proxy")


@pytest.mark.parametrize("lines, mode, expected", [
    ("", [], (0, 0, False, "error")),
    ("auto_eject_hosts: true\n  timeout: 5000", [], (5000, 30000, False, "error")),
    ("redis: true", [], (0, 0, False, "error")),
    ("redis: true\n  timeout: 400", ["--mode=cache"], (400, 0, False, "error")),
    ("redis: true\n  auto_eject_hosts: true", ["--mode=cache"], (0, 30000, False, "error")),
], ids=["memcached", "memcached that ejects", "storage", "cache", "cache that ejects"])
def test_import_keeps_the_defaults_of_twemproxy(world, lines, mode, expected):
    tree = FileTree(world)
    tree("init")
    path = tree.file("n.yml", f"p:\n  listen: 127.0.0.1:1\n  servers: [127.0.0.1:2:1]\n  {lines}\n")
    tree("import", path, *mode)
    assert values(shown(tree.source, "p")) == expected
    tree.apply("p")
    assert "no difference" in tree.out("diff", "p", path)


def test_an_export_means_the_same_in_a_proxys_own_file(world):
    tree = FileTree(world)
    tree("init")
    tree("pool", "add", "p", "protocol=redis", "mode=storage", "timeout_ms=1000",
         'servers=["127.0.0.1:1:1 a"]')
    tree.apply("p")
    tree("import", tree.file("proxy.yml", tree.out("export", "--format", "native")), "-p", "x")
    assert shown(tree.source, "xp")["timeout_ms"] == 1000


@pytest.mark.parametrize("mode", ["storage", "cache"])
def test_a_pool_that_gets_a_replica_outlasts_a_failover(world, plane, mode):
    primary, replica = world.redis(2)
    promotion = {"promoted_by": "other"} if mode == "cache" else {}
    plane.set_spec({"protocol": "redis", "mode": mode, "servers": servers_of([primary]),
                    **promotion})
    proxy = plane.proxy(plane.agent())
    ctl("-s", plane.source, "replica", "add", "p", "s0", replica.text)
    wait_for(lambda: proxy.shown()["pools"]["p"]["servers"][0].get("replicas"), 30, "the replica")
    wait_values(proxy, "p", 20000, 0, False, "error")
    assert b"timeout_ms" not in plane.raw("pools/p/spec")


@pytest.mark.parametrize("source", ["spec", "file"])
def test_a_slow_storage_server_loses_no_popped_job(world, plane, source):
    """The stall outlasts the three failed probes after which a nanny votes."""
    servers = world.redis(3)
    pool = {"protocol": "redis", "servers": servers_of(servers)}
    if source == "spec":
        plane.set_spec(pool)
    proxy = plane.proxy(plane.agent(nanny=True)) if source == "spec" else world.proxy({"p": pool})
    pops = [("LPOP", "jobs"), ("BLPOP", "jobs", 1), ("BRPOP", "jobs", 0), ("RPOP", "jobs")]
    workers = [world.add(proxy.raw(timeout=patience(60))) for _ in pops]
    assert workers[0].resp("RPUSH", "jobs", *KEYS[:4]) == b":4\r\n"
    owner = next(server for server in servers if decode(server.call("EXISTS", "jobs")))
    owner.pause()
    for worker, pop in zip(workers, pops):
        worker.send(command(*pop))
    assert workers[0].silent(6)
    owner.resume()
    jobs = [decode(worker.resp_raw()) for worker in workers]
    assert sorted(job[1] if isinstance(job, list) else job for job in jobs) == KEYS[:4]


@pytest.mark.parametrize("health, is_ejected", [({}, False), ({"fall": 3}, True)],
                         ids=["default", "fall"])
def test_a_silent_storage_server_keeps_its_waiting_requests(world, plane, health, is_ejected):
    silent, dead, _ = servers = world.redis(3)
    plane.set_spec({**STORAGE, "hash": "md5", "timeout_ms": 600000, "servers": servers_of(servers),
                    "health": {**QUICK, **health},
                    "ejection": {"cap_percent": 70, "min_interval_ms": 0}})
    client = world.add(plane.proxy(plane.agent(nanny=True)).raw(timeout=patience(60)))
    assert set(client.resp_all([("SET", key, key) for key in KEYS])) == {OK}
    key = decode(silent.call("KEYS", "key*"))[0]
    silent.pause()
    client.send(b"GET %s\r\n" % key)
    wait_for(lambda: plane.names("pools/p/votes/s0"), 30, "the vote")
    if is_ejected:
        wait_for(lambda: "s0" in plane.ejected(), 30, "the ejection")
        return
    dead.kill()  # by its ejection, the coordinator has judged the earlier vote
    wait_for(lambda: "s1" in plane.ejected(), 60, "the ejection of the dead server")
    assert plane.ejected() == {"s1"}
    silent.resume()
    assert decode(client.resp_raw()) == key


@slow
def test_a_silent_storage_server_is_ejected_after_the_timeout(world, plane):
    servers = world.redis(3)
    plane.set_spec({**STORAGE, "timeout_ms": 1000, "servers": servers_of(servers), "health": QUICK})
    plane.agent(nanny=True)
    plane.wait_status("ok")
    servers[0].pause()
    wait_for(lambda: "s0" in plane.ejected(), 30, "the ejection")


def of_last_release(world, servers, **options):
    """A cache whose spec was written by hand, and applied by the last release."""
    pool = OperatedPool(world, "memcached", servers, programs=released_programs())
    path = world.dir / "by-hand"
    path.write_text(json.dumps({"hash": "md5", "servers": servers_of(servers),
                                "health": {"probe": "none"}, **options}))
    path.rename(pool.tree / "pools/p/spec")
    wait_values(pool.proxies[0], "p", 5000, 30000, True, "miss")
    with pool.proxies[0].raw() as client:
        pool.wait(lambda: {client.mc_set(k, k) for k in KEYS} == {b"STORED\r\n"}, "the keys")
    return pool


def check_keys(pool):
    with pool.proxies[0].raw() as client:
        pool.wait(lambda: [client.mc_get(key) for key in KEYS] == KEYS, "all keys")


@slow
def test_a_stored_pool_gets_them_from_an_upgraded_coordinator(world):
    pool = of_last_release(world, world.memcached(2))
    text, before = (pool.tree / "pools/p/spec").read_text(), pool.proxies[0].shown()["pools"]["p"]
    pool.use_new_ctl()
    assert values(shown(f"file:{pool.tree}", "p")) == (5000, 30000, True, "miss")
    pool.upgrade(pool.agent)
    wait_values(pool.proxies[0], "p", 5000, 30000, False, "miss")
    assert pool.proxies[0].shown()["pools"]["p"]["ring_epoch"] == before["ring_epoch"]
    assert (pool.tree / "pools/p/spec").read_text() == text
    check_keys(pool)


@slow
def test_they_do_not_begin_an_aborted_change_again(world):
    servers = world.memcached(3)
    pool = of_last_release(world, servers[:2], moving={"keys_per_s": 1})
    pool.begin("expand", "p", servers[2].text, "s2")
    pool.wait_phase("dual")
    pool.abort()
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest("undone")
    pool.upgrade_all()
    wait_values(pool.proxies[0], "p", 5000, 30000, False, "miss")
    pool.wait_at_rest("undone")
    assert pool.proxies[0].ring() == {"s0", "s1"}
    check_keys(pool)


@pytest.mark.parametrize("options, replicas", [
    ({}, 0), (CACHE, 0), (STORAGE, 0), (STORAGE, 1), ({**STORAGE, "distribution": "single"}, 0),
    ({"gutter_ms": 0, "health": {"fall": 2}, "ejection": {"cap_percent": 50}}, 0)],
    ids=["memcached", "redis", "storage", "replicas", "single", "stated"])
def test_storing_the_effective_spec_changes_nothing(world, plane, options, replicas):
    """Proxies act on the ring, nannies on the node `health`, and the coordinator on the policy."""
    first, *others = world.servers(options.get("protocol", "memcached"), 1 + replicas)
    plane.set_spec({**options, "servers": [{
        "name": "s0", "host": first.host, "port": first.port,
        **({"replicas": [other.text for other in others]} if others else {})}]})
    plane.agent()
    plane.wait_status("ok", seconds=60)

    def active():
        state = plane.state()
        return state["ring"], state["policy"], state["epoch"], plane.raw("pools/p/health")
    before, version = active(), plane.state()["spec_version"]
    path = world.dir / "effective.json"
    path.write_text(ctl("-s", plane.source, "pool", "show", "--effective", "p").stdout)
    assert "timeout_ms" in json.loads(path.read_text())
    ctl("-s", plane.source, "pool", "set", "p", "--from", path)
    wait_for(lambda: plane.state()["spec_version"] != version, 60, "the new spec")
    assert active() == before
