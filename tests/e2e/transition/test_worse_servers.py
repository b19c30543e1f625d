"""A new server on which keys may not fit, or take more memory, is named before keys move."""

import json

import pytest

from harness.clients.wire import decode
from harness.pools.operated import OperatedPool

WORSE = "may refuse keys of the pool, or hold fewer of them: its "
WAITS = "No key moves there before that is fixed"


def warning(p, server):
    return p.warnings("expand", "p", server.text, "new", "--dry-run")


def test_a_memcached_with_smaller_items_is_named(world):
    (larger,), (large,) = (world.memcached(options=["-I", size]) for size in ("3m", "2m"))
    new, = world.memcached()
    p = OperatedPool(world, "memcached", [larger, large], {"keys_per_s": 1})
    with p.proxies[0].raw() as c:
        for i in range(300):
            c.mc_set(b"k%d" % i, b"v")
    named = f"{WORSE}item_size_max (-I) is 1048576 instead of 3145728"
    assert f"warning: new (127.0.0.1, port {new.port}) {named}\n" in warning(p, new)
    p.begin("expand", "p", new.text, "new")
    p.wait_phase("dual")
    assert f"new {named}" in p.agent.log()
    assert f"note: new {named}" in p.ctl("transition", "status", "p")


def test_each_setting_of_memcached(world):
    p = OperatedPool(world, "memcached", world.memcached(2, options=["-m", "100"]))
    for options, named in [
            (["-m", "50"], "maxbytes (-m) is 52428800 instead of 104857600"),
            (["-M"], "evictions (-M) is off instead of on"),
            (["-f", "2"], "growth_factor (-f) is 2.00 instead of 1.25"),
            (["-n", "200"], "chunk_size (-n) is 200 instead of 48"),
            (["-o", "slab_chunk_max=16384"], "slab_chunk_max is 16384 instead of 524288"),
            (["-o", "slab_automove=0"], "slab_automove is 0 instead of 1"),
            (["-o", "no_slab_reassign"], "slab_reassign is no instead of yes"),
            (["-m", "200", "-I", "2m", "-c", "500", "-t", "2"], None)]:
        said = warning(p, world.memcached(options=["-m", "100", *options])[0])
        assert WORSE + named in said if named else "warning" not in said


def test_each_setting_of_redis(world):
    old, new = world.redis(2)
    p = OperatedPool(world, "redis", [old], mode="cache")
    for name, worse, usual, better in [
            ("proto-max-bulk-len", 2000000, 3000000, 4000000),
            ("client-query-buffer-limit", 2000000, 3000000, 4000000),
            ("client-output-buffer-limit", "normal 2000000 0 0", "normal 3000000 0 0",
             "normal 0 0 0"),
            ("maxmemory-clients", 200000000, 300000000, 0),
            ("hash-max-listpack-entries", 0, 500, 501),
            ("hash-max-listpack-value", 63, 64, 1000),
            ("zset-max-listpack-entries", 99, 128, 1000),
            ("zset-max-listpack-value", 8, 64, 100),
            ("set-max-intset-entries", 511, 512, 513),
            ("list-max-listpack-size", -1, -2, -3),
            ("list-max-listpack-size", 100, -2, -5),
            ("list-max-listpack-size", 10, 100, -2),
            ("list-compress-depth", 0, 2, 1),
            ("stream-node-max-bytes", 100, 4096, 0),
            ("stream-node-max-entries", 10, 100, 0),
            ("hll-sparse-max-bytes", 100, 3000, 4000)]:
        assert old.call("CONFIG", "SET", name, usual) == b"+OK\r\n"
        assert new.call("CONFIG", "SET", name, worse) == b"+OK\r\n"
        value, wanted = (str(v).removeprefix("normal ").split()[0] for v in (worse, usual))
        assert f"{WORSE}{name} is {value} instead of {wanted}\n" in warning(p, new)
        assert new.call("CONFIG", "SET", name, better) == b"+OK\r\n"
        assert WORSE not in warning(p, new)


def redis_pool(world, mode):
    old, (new,) = world.redis(2), world.redis(options=["--proto-max-bulk-len", "1mb"])
    p = OperatedPool(world, "redis", old, mode=mode)
    c = world.add(p.proxies[0].raw())
    c.resp_all([("SET", f"k{i}", "v") for i in range(50)])
    return p, new


NAMED = f"new {WORSE}proto-max-bulk-len is 1048576 instead of 536870912"


def test_a_cache_warns_and_goes_on(world):
    p, new = redis_pool(world, "cache")
    assert WAITS not in warning(p, new)
    p.begin("expand", "p", new.text, "new")
    p.wait_at_rest()
    assert NAMED in p.agent.log()


@pytest.mark.parametrize("way_out", ["mend", "accept_worse"])
def test_a_store_waits(world, way_out):
    p, new = redis_pool(world, "storage")
    assert WAITS in warning(p, new)
    p.begin("expand", "p", new.text, "new")
    p.wait(lambda: f"{NAMED}; if that is meant" in json.dumps(p.transition()), "the reason")
    assert p.transition()["phase"] == "prepare" and not decode(new.call("KEYS", "k*"))
    assert NAMED in p.try_ctl("status").stdout
    if way_out == "mend":
        assert new.call("CONFIG", "SET", "proto-max-bulk-len", "512mb") == b"+OK\r\n"
    else:
        p.ctl("pool", "set", "p", "moving.accept_worse=true")
    p.wait_at_rest()
    assert decode(new.call("KEYS", "k*"))
