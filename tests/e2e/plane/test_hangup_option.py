"""`gutter_on_hangup` and its timeout: which pools get them, and hosts of the release before."""

import json

import pytest
import yaml

from harness.processes.agent import spec
from harness.processes.ctl_tree import FileTree

REDIS = {"protocol": "redis", "mode": "cache", "servers": ["127.0.0.1:1:1 a", "127.0.0.2:1:1 b"]}
ADDED = {"gutter_on_hangup": True, "timeout_ms": 5000}


@pytest.fixture
def tree(world):
    tree = FileTree(world)
    tree("init")
    return tree


def spec_file(tree, **options):
    return tree.file("spec.json", json.dumps({**REDIS, **options}, indent=1))


def stored(tree):
    doc = yaml.safe_load(tree.read("pools/p/spec"))
    return {key: doc[key] for key in ADDED if key in doc}


@pytest.mark.parametrize("options, expected", [
    ({}, ADDED), ({"gutter_ms": 20000}, ADDED), ({"gutter_on_hangup": True}, ADDED),
    ({"timeout_ms": 1000}, {"timeout_ms": 1000}), ({"gutter_ms": 0}, {}), ({"mode": "storage"}, {}),
    ({"gutter_on_hangup": False}, {"gutter_on_hangup": False}), ({"protocol": "memcached"}, {})])
def test_pool_add_writes_them_into_a_redis_cache_without_a_timeout(tree, options, expected):
    tree("pool", "add", "p", "--from", spec_file(tree, **options))
    assert stored(tree) == expected


@pytest.mark.parametrize("options, is_told", [
    ({"protocol": "memcached"}, True), ({"protocol": "memcached", "timeout_ms": 300}, False),
    ({}, False)])
def test_pool_add_says_what_sessions_in_memcached_need(tree, options, is_told):
    said = tree.err("pool", "add", "p", "--from", spec_file(tree, **options))
    assert len([line for line in said.splitlines() if "sessions and locks" in line]) == is_told


def test_a_file_that_states_a_timeout_removes_the_option(tree):
    tree("pool", "apply", "p", "--from", spec_file(tree))
    tree("pool", "apply", "p", "--from", spec_file(tree, timeout_ms=9000))
    assert stored(tree) == {"timeout_ms": 9000}


@pytest.mark.parametrize("gutter_ms, expected", [(60000, 1000), (0, 5000)])
def test_writes_wait_no_longer_for_a_moving_key(world, plane, gutter_ms, expected):
    plane.set_spec(spec("redis", world.redis(2), gutter_ms=gutter_ms, **ADDED))
    plane.agent()
    plane.wait_status("ok")
    policy = plane.read(f"pools/p/policies/{plane.state()['policy']}")
    assert policy["moving"]["hold_park_ms"] == expected
