"""Advice on a hot key names `local_cache`, if that would help."""

import json

from harness.checkers.advice import POOL, Client, Operator, Site, enters
from harness.env import wait_for
from harness.processes.proxy import pool


def read_redis(c):
    c.resp_all([("GET", "key-1")] * 100)


def read_memcached(c):
    c.send(b"get key-1\r\n" * 100 + b"mn\r\n").until(b"MN\r\n")


def follow(site, name, read, **values):
    def slow():
        return site.ctl("slow")
    site.fill().repeat(read)
    site.follow(name, slow, **values)
    assert "local_cache" not in site.wait_text("is hot", "with local cache", read=slow)
    wait_for(lambda: site.proxy.stats()[POOL]["local_cache_hits"] > 0, 60, "hits")
    site.check()


@enters("CACHE_HOT_KEYS")
def test_a_hot_key_of_redis(world):
    follow(Site(world, world.redis(1)), "CACHE_HOT_KEYS", read_redis)


@enters("CACHE_STALE_VALUES")
def test_a_hot_key_of_memcached(world):
    site = Site(world, world.memcached(1), "memcached")
    follow(site, "CACHE_STALE_VALUES", read_memcached, PREFIX="key-")


def finding_of(world, options, step):
    """What `slow` says about the hot key of a proxy without an agent."""
    proxy, operator = world.proxy({"p": options}, threads=1), Operator(world, "")
    world.add(Client(proxy, step)).start()

    def keys():
        doc = json.loads(operator.ctl("slow", "--json", f"--socket={proxy.control_path}"))
        return [finding for finding in doc["findings"] if finding["kind"] == "key"]
    return wait_for(keys, 60, "a hot key", every=0.3)[0]


def test_a_proxy_with_its_own_file(world):
    advice = finding_of(world, pool("memcached", world.memcached(1)), read_memcached)["help"]
    assert "`local_cache: {}` in the proxy's file" in advice and "as old as" in advice


def test_a_cache_for_other_keys(world):
    options = pool("redis", world.redis(1), local_cache={"prefixes": ["user:"]})
    advice = finding_of(world, options, read_redis)["help"]
    assert advice.endswith("add it to `prefixes` of the pool's `local_cache`")


def test_a_key_that_is_written_gets_no_advice(world):
    options = pool("redis", world.redis(1))
    assert "help" not in finding_of(world, options, lambda c: c.resp_all([("INCR", "n")] * 100))
