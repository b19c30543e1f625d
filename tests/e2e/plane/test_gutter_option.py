"""`gutter_ms`: which pools take it, and when the default gives way."""

import json

import pytest

from harness.pools.operated import OperatedPool
from harness.processes.ctl_tree import REFUSED, FileTree

SERVERS = ["127.0.0.1:1:1 s1", "127.0.0.2:1:1 s2"]
REDIS = {"protocol": "redis", "mode": "cache"}
RACKS = {"main": {"type": "RacksRoute", "children": ["PoolRoute|a", "PoolRoute|b"]}}
NUTCRACKER = """\
%s:
  listen: 127.0.0.1:%d
  servers: [10.0.0.%d:1:1, 10.0.0.%d:2:1]
  %s
"""
OBSTACLES = {
    "mode 'storage'": {"protocol": "redis", "mode": "storage"},
    "redis_cluster": {**REDIS, "distribution": "redis_cluster", "servers": ["127.0.0.1:1"]},
    "replicas": {**REDIS, "promoted_by": "other"},
    "'rack'": {"rack": "a"},
    "auto_eject_hosts": {"auto_eject_hosts": True},
    "random": {"distribution": "random"},
    "write_extra_ms": {"write_extra_ms": 100},
    "tko_upper": {"tko_upper": 2},
    "'tko'": {"tko": "mcrouter"},
}


@pytest.fixture
def tree(world):
    tree = FileTree(world)
    tree("init")
    return tree


def spec_file(tree, **options):
    return tree.file("spec.json", json.dumps({"servers": SERVERS, **options}, indent=1))


def gutter_of(tree, name="p"):
    return tree.json("pool", "show", name)["spec"].get("gutter_ms", 0)


def served_gutter(proxy):
    return proxy.shown()["pools"]["p"].get("gutter_ms", 0)


@pytest.mark.parametrize("cause", OBSTACLES)
def test_a_pool_that_cannot_have_it_is_refused_with_it_and_added_without(tree, cause):
    path = spec_file(tree, **OBSTACLES[cause])
    said = tree.err("pool", "add", "p", "--from", path, "gutter_ms=60000", expect=REFUSED)
    assert cause in said and "set 'gutter_ms: 0'" in said
    tree("pool", "add", "p", "--from", path)
    assert gutter_of(tree) == 0


@pytest.mark.parametrize("value, is_good", [(0, True), (9999, False), (10000, True),
                                            (3600000, True), (3600001, False)])
def test_its_limits_hold_in_each_kind_of_file(tree, value, is_good):
    pool = {"servers": SERVERS, "gutter_ms": value}
    native = {"pools": {"p": pool}, "listeners": [{"listen": "127.0.0.1:1", "pool": "p"}]}
    for text in (json.dumps(pool), json.dumps(native),
                 NUTCRACKER % ("p", 1, 1, 1, f"gutter_ms: {value}")):
        said = tree.err("validate", tree.file("p.yml", text), expect=0 if is_good else REFUSED)
        assert is_good or "gutter_ms" in said


def test_import_gives_it_in_place_of_auto_eject_hosts(tree):
    pools = {"ejects": "auto_eject_hosts: true", "plain": "auto_eject_hosts: false",
             "declines": "auto_eject_hosts: true\n  gutter_ms: 0",
             "own": "redis: true\n  gutter_ms: 20000"}
    path = tree.file("n.yml", "".join(NUTCRACKER % (name, i, i, i, options)
                                      for i, (name, options) in enumerate(pools.items(), 1)))
    tree("import", path, "--mode=cache")
    assert [gutter_of(tree, name) for name in pools] == [30000, 0, 0, 20000]
    assert tree.out("import", path).count("with the same spec") == len(pools)


@pytest.mark.parametrize("edit", ["mode=storage", "rack=a", "tko_upper=2", "write_extra_ms=100"])
def test_the_default_gives_way_to_an_edit(tree, edit):
    tree("pool", "add", "p", "--from", spec_file(tree, **REDIS))
    tree("pool", "set", "p", edit, "timeout_ms=never", expect=REFUSED)
    tree("pool", "set", "p", "timeout_ms=500")
    assert gutter_of(tree) == 30000
    assert "switches the gutter off" in tree.err("pool", "set", "p", edit)
    assert gutter_of(tree) == 0


def test_the_default_gives_way_to_a_route_with_copies(tree):
    routes = tree.file("routes.json", json.dumps(RACKS))
    for name in "abc":
        tree("pool", "add", name, "--from", spec_file(tree, **REDIS, servers=[f"{name}:1"]))
    tree("route", "set", routes, "--dry-run")
    assert gutter_of(tree, "a") == 30000
    tree("route", "set", routes)
    assert [gutter_of(tree, name) for name in "abc"] == [0, 0, 30000]


def test_an_edit_that_does_not_fit_says_what_to_set(tree):
    tree("pool", "add", "p", "--from", spec_file(tree, **REDIS, gutter_ms=20000))
    for edit in ("mode=storage", "rack=a"):
        assert "set 'gutter_ms: 0'" in tree.err("pool", "set", "p", edit, expect=REFUSED)
    store = spec_file(tree, protocol="redis", mode="storage")
    assert "switches the gutter off" in tree.err("pool", "set", "p", "--from", store)


def test_a_rack_that_only_a_route_names_cannot_have_it(tree):
    routes = tree.file("routes.json", json.dumps(RACKS))
    tree("pool", "add", "a", "--from", spec_file(tree, **REDIS, gutter_ms=20000))
    tree("pool", "add", "b", "--from", spec_file(tree, **REDIS, servers=["b:1"], gutter_ms=0))
    assert "'gutter_ms: 0'" in tree.err("route", "set", routes, expect=REFUSED)
    tree("pool", "set", "a", "gutter_ms=0")
    tree("route", "set", routes)
    assert "RacksRoute" in tree.err("pool", "set", "a", "gutter_ms=60000", expect=REFUSED)


def test_it_changes_live_and_no_key_moves(world):
    pool = OperatedPool(world, "redis", world.redis(2), mode="cache")
    client = world.add(pool.proxies[0].raw())
    assert client.resp("SET", "k", "v") == b"+OK\r\n"
    ring_epoch = pool.proxies[0].shown()["pools"]["p"]["ring_epoch"]
    for value in (60000, 10000, 0):
        pool.ctl("pool", "set", "p", f"gutter_ms={value}", "--wait")
        pool.wait(lambda v=value: served_gutter(pool.proxies[0]) == v, "the new value")
        assert client.resp("GET", "k") == b"$1\r\nv\r\n"
    assert pool.proxies[0].shown()["pools"]["p"]["ring_epoch"] == ring_epoch
