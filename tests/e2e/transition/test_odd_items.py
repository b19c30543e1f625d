"""memcached items that are no plain values, or that end at the last date, while their keys move."""

import re
import time

from harness.clock import Clock
from harness.operated import OperatedPool

LAST_DATE = 2**31 - 1


def in_dual(pool, client, new):
    """The mover is too slow to take more than a few keys."""
    for i in range(500):
        client.mc_set(b"filler%d" % i, b"v")
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")


def test_an_abort_brings_no_stale_value_and_no_placeholder_back(world):
    old, new = world.memcached(2)
    pool = OperatedPool(world, "memcached", [old], {"keys_per_s": 1})
    c = world.add(pool.proxies[0].raw(timeout=60))
    writes = {b"add": b"add %s 0 0 1\r\n7\r\n", b"ms": b"ms %s 1 ME\r\n7\r\n",
              b"ma": b"ma %s N0 J7\r\n"}
    for name in writes:
        c.mc_set(b"stale-" + name, b"100")
        assert c.mc(b"md stale-%s I\r\n" % name) == b"HD\r\n"
        assert c.mc(b"mg placeholder-%s N600\r\n" % name) == b"HD W\r\n"
    in_dual(pool, c, new)
    keys = {kind + name: write for name, write in writes.items()
            for kind in (b"stale-", b"placeholder-")}
    for key, write in keys.items():
        # The mover's lease may refuse a write for a moment.
        pool.wait(lambda: c.mc(write % key) in (b"STORED\r\n", b"HD\r\n"), "the write")
    pool.abort()
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait(lambda: pool.transition().get("phase") in (None, "drain-r"), "the keys to move back")
    assert {key: c.mc(b"get %s\r\n" % key) for key in keys} == \
        {key: b"VALUE %s 0 1\r\n7\r\nEND\r\n" % key for key in keys}


def test_keys_and_a_flush_with_the_last_date_move(world):
    """The servers' clock is behind, so our time and the seconds left add up to more than it."""
    servers = old, new = world.memcached(2)
    clock = Clock(world.dir)
    clock.shift(-100)
    for server in servers:
        server.env.update(clock.environ)
        server.stop()
        server.restart()
    pool = OperatedPool(world, "memcached", [old], {"keys_per_s": 1}, allow_flush=True)
    c = world.add(pool.proxies[0].raw(timeout=60))
    keys = [b"key%d" % i for i in range(20)]
    for key in keys:
        assert c.mc(b"set %s 0 %d 1\r\n5\r\n" % (key, LAST_DATE)) == b"STORED\r\n"
    assert c.mc(b"flush_all %d\r\n" % LAST_DATE) == b"OK\r\n"
    in_dual(pool, c, new)
    assert {c.mc(b"incr %s 0\r\n" % key) for key in keys[:10]} == {b"5\r\n"}
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait(lambda: pool.transition().get("phase") in (None, "drain"), "the keys to move")
    with new.raw() as direct:
        assert [key for key in keys if direct.mc_get(key) is None] == []
        flush_s = re.search(rb"STAT oldest (\d+)", direct.mc(b"stats settings\r\n"))[1]
    assert abs(int(flush_s) - (LAST_DATE - time.time())) < 3600
