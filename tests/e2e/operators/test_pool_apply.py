"""twinringctl pool apply: the spec follows a file, and keeps the pins."""

import json

import pytest
import yaml

from harness.processes.ctl_tree import REFUSED, USAGE, FileTree

SERVERS = [f"127.0.0.{i}:1:1 s{i}" for i in (1, 2, 3)]
STORE = {"protocol": "redis", "mode": "storage", "servers": [
    {"name": "a", "host": "127.0.0.1", "port": 1, "replicas": ["127.0.0.2:1"]}]}


@pytest.fixture
def tree(world):
    tree = FileTree(world)
    tree("init")
    return tree


def apply(tree, spec, **how):
    return tree("pool", "apply", "p", "--from", "-", stdin=json.dumps(spec), **how)


def stored(tree, name="p"):
    return yaml.safe_load(tree.read(f"pools/{name}/spec"))


@pytest.mark.parametrize("spec", [{"servers": SERVERS}, STORE], ids=["cache", "store"])
def test_it_writes_what_pool_add_writes_and_only_once(tree, spec):
    tree("pool", "add", "p", "--from", "-", stdin=json.dumps(spec))
    added = stored(tree)
    assert added == spec and "nothing to change" in apply(tree, spec).stdout
    tree("pool", "remove", "--yes", "p")
    assert "added" in apply(tree, spec).stdout and stored(tree) == added


def test_pins_stay_and_other_edits_go(tree):
    apply(tree, {"servers": SERVERS, "timeout_ms": 300, "gutter_ms": 0})
    tree("pool", "set", "p", "pins.s1=out", "pins.s2=in", "pins.s3=in", "server_connections=2")
    apply(tree, {"servers": SERVERS})
    assert stored(tree) == {"servers": SERVERS, "pins": {"s1": "out", "s2": "in", "s3": "in"}}
    assert "nothing to change" in apply(tree, {"servers": SERVERS}).stdout
    apply(tree, {"servers": SERVERS[:2], "pins": {"s1": "in"}, "on_error": "error"})
    assert stored(tree) == {"servers": SERVERS[:2], "on_error": "error",
                            "pins": {"s1": "in", "s2": "in"}}


def test_a_server_from_dns_keeps_its_pin(tree):
    spec = {"dns": {"host": "cache.test", "port": 11211}}
    apply(tree, {**spec, "pins": {"10.0.0.1:11211": "out"}})
    apply(tree, spec)
    assert stored(tree)["pins"] == {"10.0.0.1:11211": "out"}


def test_a_bad_file_changes_nothing(tree):
    apply(tree, {"servers": SERVERS})
    before = stored(tree)
    assert "timout" in apply(tree, {"servers": SERVERS, "timout": 1}, expect=REFUSED).stderr
    tree("pool", "apply", "p", "--from", "-", stdin="", expect=REFUSED)
    assert "--from FILE" in tree.err("pool", "apply", "p", expect=USAGE)
    assert stored(tree) == before
