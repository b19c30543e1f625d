"""Routes in the tree: twinringctl writes them, agents push them, and a listener only names one."""

import json
import time

import pytest
import yaml

from harness import env
from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.pools.wikimedia import WIKIMEDIA, Imported
from harness.processes.agent import EJECTION, HEALTH
from harness.processes.ctl_tree import FAILED, REFUSED, USAGE, FileTree, Tree
from harness.processes.mcrouter import Mcrouter, on, values

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="needs our agent")

SMALL = """// a comment
{"pools": {"a": {"servers": ["127.0.0.1:11211", "127.0.0.2:11211"]}, "b": {"servers": ["127.0.0.3:11211"]}},
 "named_handles": {"spare": "AllSyncRoute|PoolRoute|b"},
 "route": {"type": "FailoverWithExptimeRoute", "normal": {"type": "PoolRoute", "pool": "a"},
           "failover": ["spare"], "failover_exptime": TTL}}"""


# --- twinringctl alone -----------------------------------------------------------------------------

@pytest.fixture
def ctl(world):
    tree = FileTree(world)
    tree("init")
    tree.file("m.json", SMALL.replace("TTL", "600"))
    tree.file("new.json", SMALL.replace("TTL", "300").replace(".2:", ".9:"))
    return tree


def test_import_and_again(ctl):
    said = ctl.out("import", "m.json", "--dry-run")
    assert "route mcrouter: would be added" in said and "failover_exptime: 600" in said
    assert not ctl.exists("routes") and ctl.json("pool", "list") == []
    ctl("import", "m.json", "--server-timeout=250")
    assert ctl.json("route", "list") == [{"route": "spare", "pools": ["b"]}, {"route": "mcrouter", "pools": ["a", "b"]}]
    wanted = ctl.json("pool", "show", "a")["spec"]
    assert (wanted["timeout_ms"], wanted["failover"]) == (250, "error")
    first = ctl.read("routes")
    assert not any(one["written"] for one in ctl.json("import", "m.json", "--server-timeout=250"))
    # Another file changes nothing unless it is told to, and never the servers of a pool.
    assert "another spec" in ctl.err("import", "new.json", "--server-timeout=250", expect=REFUSED)
    assert "--update replaces it" in ctl.err("import", "m.json", "--server-timeout=250", "-R", "a/b", expect=REFUSED)
    assert "failover_exptime: 600 -> 300" in ctl.out("import", "new.json", "--update", "--dry-run")
    assert "failover_exptime: 600 -> 300" in ctl.out("diff", "mcrouter", "new.json")
    assert not ctl.json("diff", "mcrouter", "m.json")["differs"] and ctl.read("routes") == first
    ctl.apply("a")
    assert not ctl.json("diff", "a", "m.json", "--server-timeout=250")["differs"]
    assert "127.0.0.9" in ctl.out("diff", "a", "new.json")
    assert "a: stays as it is" in ctl.out("import", "new.json", "--update")
    assert "failover_exptime: 300" in ctl.out("route", "show", "mcrouter")
    assert "127.0.0.2" in ctl.out("pool", "show", "a") and "route written" in ctl.out("log")


def test_options_of_mcrouter(ctl):
    """Two sites share the pools; each has a route of its own."""
    ctl.file("sites.json", json.dumps({"pools": {"a": {"servers": ["%host%:11211"]}},
                                       "routes": {"/x/c/": "PoolRoute|a", "/y/c/": "NullRoute"}}))
    params = "--config-params=host:127.1.1.1"
    assert "--route-prefix" in ctl.err("import", "sites.json", params, expect=REFUSED)
    ctl("import", "sites.json", params, "-R", "x/c", "--name", "x")
    ctl("import", "sites.json", params, "-R", "y/c", "--name", "y", "--send-invalid-route-to-default",
        "--asynclog-disable")
    routes = {"/x/c/": "PoolRoute|a", "/y/c/": "NullRoute"}
    assert ctl.json("route", "show") == {
        "x": {"type": "PrefixRoute", "default": "/x/c/", "routes": {**routes, "/x/c/": "SpoolRoute|PoolRoute|a"}},
        "y": {"type": "PrefixRoute", "default": "/y/c/", "routes": routes, "unknown": "default"}}
    assert "127.1.1.1" in ctl.out("pool", "show", "a")
    ctl("import", "m.json", "--server-timeout=soon", expect=USAGE)
    ctl("import", "m.json", "--name", "spare", expect=USAGE)
    ctl.file("n.yml", "p:\n  listen: 127.0.0.1:1\n  servers:\n  - 127.0.0.1:1:1\n")
    assert "only for mcrouter" in ctl.err("import", "n.yml", "-R", "x/c", expect=USAGE)


def test_prefix_and_export(ctl, world):
    ctl("import", "m.json", "--prefix", "eu-")
    assert ctl.json("route", "list") == [{"route": "eu-spare", "pools": ["eu-b"]},
                                         {"route": "eu-mcrouter", "pools": ["eu-a", "eu-b"]}]
    for name in ("eu-a", "eu-b"):
        ctl.apply(name)
    text = ctl.out("export")
    doc = yaml.safe_load(text)
    assert doc["routes"] == ctl.json("route", "show") and "routes" not in ctl.json("export", "eu-a")
    assert [one["route"] for one in doc["listeners"] if "route" in one] == ["eu-mcrouter"]
    other = Tree(world, f"file:{world.dir}/other")
    other("init")
    other("import", ctl.file("exported.yml", text))
    assert other.json("route", "show") == doc["routes"]


def test_set_and_remove(ctl):
    assert "there are none" in ctl.err("route", "set", "-", stdin="r: PoolRoute|a", expect=REFUSED)
    ctl("import", "m.json")
    before = ctl.read("routes")
    for wrong in ("r: PoolRoute|c", "spare: mcrouter", "r: {type: HashRoute, child: spare}", "[]", "{r: a, r: b}"):
        ctl("route", "set", "-", stdin=wrong, expect=REFUSED)
    ctl("route", "set", "-", stdin=ctl.out("route", "show"))
    assert "route 'spare' uses pool 'b'" in ctl.err("pool", "remove", "b", "--yes", expect=REFUSED)
    assert "route 'mcrouter' uses 'spare'" in ctl.err("route", "remove", "spare", "--yes", expect=REFUSED)
    ctl("route", "remove", "mcrouter", expect=REFUSED)
    ctl("route", "remove", "mcrouter", "--dry-run")
    ctl("route", "show", "other", expect=REFUSED)
    assert "only a proxy can trace" in ctl.err("trace", "mcrouter", "k", expect=FAILED)
    assert ctl.read("routes") == before
    ctl("route", "set", "-", stdin="spare: NullRoute")
    ctl("pool", "remove", "b", "--yes")
    for name in ("mcrouter", "spare"):
        ctl("route", "remove", name, "--yes")
    assert json.loads(ctl.read("routes")) == {}


# --- with ZooKeeper, an agent and a proxy ----------------------------------------------------------


def test_the_same_file_routes_alike(world, plane):
    """Each of 10,000 keys lands on the same servers as with the program called mcrouter."""
    site = Imported(world, plane, sizes=(4, 1, 3, 2))
    alone = Mcrouter(world, site.config, *WIKIMEDIA)
    prefixes = [b"", b"/eqiad/mw/", b"/codfw/mw/", b"/*/mw-wan/", b"/codfw/mw-wan/", b"/eqiad/wf-wan/",
                b"/nowhere/mw/", b"/*/*/"]
    keys = [b"WANCache:%d-%d%s" % (i, world.random.randrange(10**9), b"|#|v" * (i % 3 == 0)) for i in range(10000)]
    sent = [prefixes[i % len(prefixes)] + key for i, key in enumerate(keys)]
    copies = sum({b"/*/mw-wan/": 2, b"/*/*/": 3}.get(s[:-len(k)], 1) for s, k in zip(sent, keys))

    def places(client, value):
        for i in range(0, len(sent), 100):
            client.send(b"".join(b"set %s 0 0 1\r\n%s\r\n" % (key, value) for key in sent[i:i + 100]))
            assert {client.line() for _ in range(100)} == {b"STORED\r\n"}

        def all_there():
            found = {(k, s.text) for s in site.servers for k, v in values(s, keys).items() if v == value}
            return len(found) >= copies and found
        return wait_for(all_there, 20, "the copies that nobody waits for")
    expected = places(alone.client, b"a")
    assert places(site.client, b"b") == expected and len(expected) == copies
    assert {text for _, text in expected} == {s.text for s in site.servers if s not in site.gutter}
    print(f"{len(keys)} keys, {copies} copies, 0 placed otherwise")
    # The trace names the same servers, the own site first, each with the gutter behind it.
    for key, name in zip(sent[:len(prefixes)], keys):
        rows = site.trace(key.decode(), "set")
        assert {(name, r["address"]) for r in rows if r["pool"] != "gutter"} == {p for p in expected if p[0] == name}
        assert {r["key"] for r in rows} == {name.decode()}
    assert [(r["pool"], r["why"].split("; ")[0], r["why"].split("; ")[-1]) for r in site.trace("/*/mw-wan/k", "set")] == [
        ("eqiad-servers", "prefix /eqiad/mw-wan/", "asked first"),
        ("gutter", "prefix /eqiad/mw-wan/", "failover, with a short TTL"),
        ("codfw-servers", "prefix /codfw/mw-wan/", "asked first"),
        ("gutter", "prefix /codfw/mw-wan/", "failover, with a short TTL")]
    assert "unknown prefix, so /eqiad/mw/; asked first" in site.ctl.out("trace", "mcrouter", "/a/b/k")
    assert "no command 'fetch'" in site.ctl.err("trace", "mcrouter", "k", "-c", "fetch", expect=FAILED)


def test_pools_change_below_the_handles(world, plane):
    """A server joins, and keys move; then one is voted out, the gutter takes over, and it returns empty."""
    site = Imported(world, plane, nanny=True)
    plane.agents(2, nanny=True)
    c, keys = site.client, [b"key%d" % i for i in range(300)]
    site.ctl("pool", "set", "eqiad-servers", "probe_initial_ms=100", *(f"health.{k}={v}" for k, v in HEALTH.items()),
             *(f"ejection.{k}={v}" for k, v in EJECTION.items()))
    for key in keys:
        assert c.mc_set(b"/*/mw-wan/" + key, key) == b"STORED\r\n"
    new, = world.memcached(1)
    site.ctl("expand", "eqiad-servers", new.text, "new")
    wait_for(lambda: values(new, keys), 20, "keys to move")
    moving = next(iter(values(new, keys)))
    assert c.mc(b"delete /*/mw-wan/%s\r\n" % moving) == b"DELETED\r\n" and c.mc_get(moving) is None
    keys.remove(moving)

    def all_found_and_stable():
        if [c.mc_get(key) for key in keys] != keys:
            pytest.fail("a key is missing while the ring changes")
        return not plane.state("eqiad-servers").get("transition")
    wait_for(all_found_and_stable, 40, "the new ring", every=0.2)
    key = next(iter(values(new, keys)))
    assert [r["address"] for r in site.trace(key.decode())][0] == new.text

    new.pause()  # it keeps its values
    wait_for(lambda: "(ejected now)" in site.trace(key.decode())[0]["why"], 20, "the ejection")
    assert c.mc_set(key, b"meanwhile") == b"STORED\r\n" and c.mc_get(key) == b"meanwhile"
    assert [s for s in site.here + site.gutter if on(s, key) == b"meanwhile"] in [[s] for s in site.gutter]
    new.resume()
    wait_for(lambda: "now)" not in site.trace(key.decode())[0]["why"], 30, "the return")
    assert c.mc_get(key) is None
    assert c.mc_set(key, b"back") == b"STORED\r\n" and on(new, key) == b"back"


def test_a_store_of_redis_changes_below_the_handles(world, plane):
    """While keys move, each write gets its new name and its lifetime, and none is lost: when the ring
    grows, when that is aborted, and when a server is renamed."""
    agent, (*old, new) = plane.agent(), world.redis(3)
    ctl = Tree(world, plane.source)
    ctl.run_dir = agent.run_dir
    ctl("pool", "add", "p", "protocol=redis", "mode=storage", "hash=md5",  # fnv1a spreads these keys badly
        "moving.keys_per_s=10", "timeout_ms=20000",
        "servers=" + json.dumps([s.text for s in old]))
    ctl("route", "set", "-", stdin=json.dumps({"r": {
        "type": "ModifyKeyRoute", "ensure_key_prefix": "app:",
        "target": {"type": "ModifyExptimeRoute", "target": "PoolRoute|p", "exptime": 600, "action": "min"}}}))
    proxy = plane.proxy(agent, ["r"], leads_to="route")
    wait_for(lambda: "r" in proxy.shown().get("routes", {}), 10, "the route")
    c, counts = world.add(proxy.raw()), {f"k{i}": 0 for i in range(200)}
    wait_for(lambda: c.resp("SET", "first", "v") == b"+OK\r\n", 10, "the store")
    # The writes below move their keys at once. These keys keep the mover busy until the abort.
    assert set(c.resp_all([("SET", f"idle{i}", "v") for i in range(1200)])) == {b"+OK\r\n"}

    def is_done(answer, expected):
        """A write may be refused while the ring changes. Then it must have had no effect."""
        assert answer == expected or answer.startswith(b"-TRYAGAIN the transition has gone on")
        return answer == expected

    def write_all():
        """SET takes the lifetime away again. All requests leave together."""
        failed_before = proxy.metric("twinring_pool_lifetimes_failed_total")
        c.send(b"".join(command("SET", "s" + k, "v") + command("INCR", k) for k in counts))
        written = []
        for k in counts:
            if is_done(c.line(), b"+OK\r\n"):
                written.append("s" + k)
            counts[k] += is_done(c.line(), b":%d\r\n" % (counts[k] + 1))
        lifetimes = [decode(reply) for reply in c.resp_all([("TTL", k) for k in written])]
        assert [left for left in lifetimes if left != -1 and not 500 < left <= 600] == []
        assert lifetimes.count(-1) <= proxy.metric("twinring_pool_lifetimes_failed_total") - failed_before

    def keys_on(server):
        return decode(server.call("KEYS", "app:[^i]*"))  # without the idle keys

    def write_until(condition, what):
        """Not wait_for(): that would try again after a wrong answer."""
        end = time.monotonic() + env.patience(60)
        while True:
            write_all()
            if condition():
                return
            assert time.monotonic() < end, what

    def write_until_stable(condition, what):
        write_until(lambda: condition() and not plane.state("p").get("transition"), what)
        stored = [k for s in (*old, new) for k in keys_on(s)]
        assert len(stored) == len(set(stored)) == 2 * len(counts) + 1

    write_all()
    ctl("expand", "p", new.text, "new")
    write_until(lambda: keys_on(new), "keys to move")
    ctl("transition", "abort", "p", "--yes")
    write_until_stable(lambda: not keys_on(new), "the old ring")
    ctl("transition", "retry", "p")
    ctl("pool", "set", "p", "moving.keys_per_s=5000")
    write_until_stable(lambda: len(keys_on(new)) > 50, "the new ring")
    before = set(keys_on(new))
    ctl("server", "rename", "p", "new", "other")
    write_until_stable(lambda: set(keys_on(new)) != before, "the new name")


@pytest.mark.short_timeouts
def test_last_good_routes_stay(world, plane):
    """Neither a route whose pool is not there yet nor a damaged tree takes the route from clients."""
    site = Imported(world, plane, sizes=(1, 1, 1, 1))
    c, (late,) = site.client, world.memcached(1)

    def serves_despite(problem):
        wait_for(lambda: problem in (plane.read(f"agents/{site.agent.id}")["problem"] or ""), 10, problem)
        assert c.mc_set(b"k", problem.encode()) == b"STORED\r\n" and on(site.here[0], b"k") == problem.encode()
    plane.put("routes", b"mcrouter: ]")
    serves_despite("routes:1:")
    plane.zk.delete("routes")
    serves_despite("the node is missing")
    plane.put("routes", b"mcrouter: PoolRoute|late")
    serves_despite("'late'")
    site.ctl("pool", "add", "late", f'servers=["{late.text}"]')
    wait_for(lambda: c.mc_set(b"k", b"v") == b"STORED\r\n" and on(late, b"k"), 10, "the new route")
    # An agent that has lost its disk goes on from the version that the routes gave the proxy.
    for route in ("PoolRoute|wf", "PoolRoute|gutter", "PoolRoute|eqiad-servers"):
        site.ctl("route", "set", "-", stdin=f"mcrouter: {route}")
        wait_for(lambda r=route: site.proxy.shown()["routes"] == {"mcrouter": r}, 10, "the route")
    site.agent.kill()
    for path in site.agent.state_dir.iterdir():
        path.unlink()
    site.ctl("route", "remove", "mcrouter", "--yes")
    site.agent.launch()
    wait_for(lambda: c.mc_set(b"k", b"v") == b"SERVER_ERROR there is no route 'mcrouter'\r\n", 20, "the removal")


def test_routes_of_the_file_stay(world, plane):
    """The tree's routes do not hide those of a proxy's own file. A missing spool is reported."""
    site = Imported(world, plane, sizes=(1, 1, 1, 1))
    own = plane.proxy_unstarted(site.agent, ["own", "mcrouter"], leads_to="route")
    doc = {**own.native(), "routes": {"own": "AllSyncRoute|PoolRoute|gutter"}}
    own.native = lambda: doc
    with own.launch().raw("own") as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n" and on(site.gutter[0], b"k") == b"v"
    wait_for(lambda: "cannot keep failed deletes" in site.ctl.out("status"), 10, "the warning")
