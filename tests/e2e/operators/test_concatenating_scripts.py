"""A storage pool moves no keys unasked while its clients' scripts may build key names."""

import pytest

from harness.clients.wire import decode
from harness.pools.operated import OperatedPool

BUILDS = "return redis.call('SET', KEYS[1] .. ':data', 1)"
DECLARES = "return redis.call('SET', KEYS[1], 1)"
WAYS = {
    "eval": [("EVAL", BUILDS, 1, "{k}")],
    "load": [("SCRIPT", "LOAD", BUILDS)],
    "transaction": [("MULTI",), ("EVAL", BUILDS, 1, "{k}"), ("EXEC",)],
    "function": [("FUNCTION", "LOAD",
                  f"#!lua name=f\nredis.register_function('f', function(KEYS) {BUILDS} end)")],
}


def pool_that_has_seen(world, commands, **options):
    old, new = world.redis(2)
    pool = OperatedPool(world, "redis", [old], **options)
    client = world.add(pool.proxies[0].raw())
    assert not any(client.resp(*words).startswith(b"-") for words in commands)
    return pool, client, ("replace", "p", "s0", new.text)


def wait_for_report(pool):
    registration = pool.tree / "agents" / pool.agent.name
    pool.wait(lambda: "concatenating_scripts" in registration.read_text(),
              "the host's report")


@pytest.mark.parametrize("way", WAYS)
def test_the_change_needs_consent(world, way):
    pool, client, change = pool_that_has_seen(world, WAYS[way], mode="storage")
    client.resp("SET", "k", "v")
    wait_for_report(pool)
    done = pool.try_ctl(*change)
    assert done.returncode != 0 and "concatenate strings" in done.stderr and pool.is_at_rest()
    pool.begin(*change, "--lose-keys")
    pool.ctl("pool", "set", "p", "moving.keys_per_s=100000")
    pool.wait_at_rest()
    assert decode(client.resp("GET", "k")) == b"v"


@pytest.mark.parametrize("options", [{"mode": "cache"}, {"mode": "storage", "hash_tag": "{}"}])
def test_a_cache_or_a_tag_needs_none(world, options):
    pool, client, change = pool_that_has_seen(world, WAYS["eval"], **options)
    wait_for_report(pool)
    pool.begin(*change)
    pool.wait_at_rest()
    assert decode(client.resp("GET", "{k}:data")) == b"1"


def test_a_script_that_concatenates_nothing_is_not_counted(world):
    pool, _, change = pool_that_has_seen(world, [("EVAL", DECLARES, 1, "k")], mode="storage")
    pool.begin(*change)
    pool.wait_at_rest()
    assert pool.proxies[0].stats()["p"]["concatenating_scripts"] == 0
