"""Only an operator makes a Redis pool a cache, and a pool in force keeps its mode."""

import json

import pytest

from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.processes.agent import EJECTION, HEALTH, spec
from harness.processes.ctl import ctl, ctl_json
from harness.processes.ctl_tree import REFUSED, USAGE, FileTree
from harness.processes.last_release import released_programs

QUESTION = "Can all its data be reloaded from elsewhere?"
KEYS = [b"key%d" % i for i in range(200)]
CACHE_OPTIONS = [{"auto_eject_hosts": True}, {"gutter_ms": 20000}, {"distribution": "random"},
                 {"failover": "ring"}, {"on_rejoin": "flush"},
                 {"servers": ["127.0.0.1:1:1 a", "127.0.0.1:1:1 b"]}]


def nutcracker_pool(name, port, servers, ejects):
    lines = "".join(f"   - {server}:1 s{i}\n" for i, server in enumerate(servers))
    return (f"{name}:\n  listen: 127.0.0.1:{port}\n  redis: true\n  hash: murmur\n"
            f"  auto_eject_hosts: {json.dumps(ejects)}\n  servers:\n{lines}")


def without_mode(servers, **options):
    doc = spec("redis", servers, timeout_ms=20000, **options)
    del doc["mode"]
    return doc


def mode_in_force(plane):
    return plane.read(f"pools/p/policies/{plane.state()['policy']}")["mode"]


@pytest.fixture
def tree(world):
    tree = FileTree(world)
    tree("init")
    return tree


@pytest.mark.parametrize("option", CACHE_OPTIONS, ids=lambda option: next(iter(option)))
def test_each_command_asks_before_a_new_pool_becomes_a_cache(tree, option):
    doc = {"protocol": "redis", "servers": ["127.0.0.1:1:1 a", "127.0.0.1:2:1 b"], **option}
    path = tree.file("p.json", json.dumps(doc))
    for words in (("pool", "add", "p", "--from", path), ("pool", "apply", "p", "--from", path),
                  ("validate", path)):
        said = tree.err(*words, expect=REFUSED)
        assert QUESTION in said and f"'{next(iter(option))}'" in said
    assert tree.json("pool", "list") == []
    tree("pool", "add", "p", "--from", path, "mode=cache")


def test_import_asks_and_the_answer_counts_only_for_pools_like_caches(tree):
    path = tree.file("n.yml", nutcracker_pool("ejects", 1, ["127.0.0.1:1"], True)
                     + nutcracker_pool("plain", 2, ["127.0.0.1:2"], False))
    for words in ((), ("--dry-run",)):
        said = tree.err("import", path, *words, expect=REFUSED)
        assert QUESTION in said and "'ejects'" in said and "--mode" in said
    tree("import", path, "--mode", "store", expect=USAGE)
    assert tree.json("pool", "list") == []
    tree("import", path, "--mode", "cache")
    assert {p["pool"]: p["mode"] for p in tree.json("pool", "list")} == {
        "ejects": "cache", "plain": "storage"}
    assert tree.out("import", path).count("with the same spec") == 2
    assert "another spec" in tree.err("import", path, "--mode", "storage", expect=REFUSED)


def test_an_imported_storage_pool_keeps_its_keys_through_a_restart(world, plane):
    servers = [world.redis(1, options=["--dbfilename", f"{i}.rdb"])[0] for i in range(3)]
    path = world.dir / "n.yml"
    path.write_text(nutcracker_pool("p", 1, [server.text for server in servers], True))
    ctl("-s", plane.source, "import", path, "--mode", "storage")
    ctl("-s", plane.source, "pool", "set", "p", f"health={json.dumps(HEALTH)}",
        f"ejection={json.dumps(EJECTION)}")
    client = world.add(plane.proxy(plane.agent(nanny=True)).raw())
    assert set(client.resp_all([("SET", key, key) for key in KEYS])) == {b"+OK\r\n"}
    assert servers[0].call("SAVE") == b"+OK\r\n"
    servers[0].kill()
    wait_for(lambda: plane.ejected() == {"s0"}, 30, "the ejection")
    servers[0].restart()
    wait_for(lambda: not plane.ejected(), 30, "the return")
    wait_for(lambda: decode(client.resp("MGET", *KEYS)) == KEYS, 30, "every key")


def test_a_hand_edit_does_not_make_a_cache_without_saying_so(world, plane):
    servers = world.redis(2)
    plane.agent()
    plane.set_spec(without_mode(servers, auto_eject_hosts=True))
    assert QUESTION in plane.wait_status("rejected")["rejected"]["why"]
    assert plane.state() is None
    plane.set_spec(without_mode(servers))
    plane.wait_status("ok")
    plane.set_spec(without_mode(servers, on_rejoin="flush"))
    assert QUESTION in plane.wait_status("rejected")["rejected"]["why"]
    assert mode_in_force(plane) == "storage"


def test_a_cache_stays_one_when_an_edit_drops_its_mode(world, plane):
    servers = world.redis(3)
    agent = plane.agent()
    plane.set_spec(spec("redis", servers[:2]))
    plane.wait_status("ok")
    plane.set_spec(without_mode(servers[:2]))
    plane.wait_status("ok")
    assert mode_in_force(plane) == "cache"
    agent.stop()
    plane.set_spec(without_mode(servers[:2], failover="ring"))
    agent.launch()
    plane.wait_status("ok", seconds=30)
    ctl("-s", plane.source, "expand", "p", servers[2].text, "s2", "--wait")
    assert mode_in_force(plane) == "cache"
    assert ctl_json("-s", plane.source, "pool", "show", "p")["spec"]["mode"] == "cache"


@pytest.mark.slow
def test_a_cache_of_the_last_release_stays_one_without_its_mode(world):
    servers = world.redis(4)
    pool = OperatedPool(world, "redis", servers[:2], programs=released_programs(),
                        mode="cache", failover="ring", moving={"keys_per_s": 1})
    pool.ctl("pool", "set", "p", "mode=", "--wait")
    assert "mode" not in (pool.tree / "pools/p/spec").read_text()
    with pool.proxies[0].raw() as client:
        client.resp_all([("SET", key, key) for key in KEYS])
    pool.upgrade_all()

    def check_mode():
        [shown] = json.loads(pool.ctl("pool", "list", "--json"))
        assert shown["mode"] == "cache"
        assert pool.proxies[0].shown()["pools"]["p"]["failover"] == "ring"

    pool.wait_at_rest()
    check_mode()
    pool.ctl("pool", "set", "p", "failover=", "--wait")
    check_mode()
    pool.begin("expand", "p", servers[2].text, "s2")
    assert pool.transition()["mode"] == "cache"
    pool.wait_phase("dual")
    pool.abort()
    pool.upgrade(pool.agent)
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest("undone")
    check_mode()
    with pool.proxies[1].raw() as client:
        assert decode(client.resp("MGET", *KEYS)) == KEYS
