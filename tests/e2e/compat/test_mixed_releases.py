"""The programs of the last release begin a ring change, and move keys together with today's."""

import pytest

from harness.checkers.sample_memcached import MemcachedSample
from harness.checkers.sample_redis import RedisSample
from harness.clients.wire import decode
from harness.pools.operated import OperatedPool
from harness.processes.last_release import released_programs

pytestmark = pytest.mark.slow
PATIENCE_S = 60


@pytest.fixture(scope="module")
def released():
    return released_programs()


def begin(pool, new):
    """The old programs begin to replace s0, and one proxy is upgraded."""
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    pool.upgrade(pool.proxies[1])


@pytest.mark.parametrize("end", ["ok", "undone"])
@pytest.mark.parametrize("coordinator", ["old", "new"])
@pytest.mark.parametrize("mode", ["storage", "cache"])
def test_redis_keys_of_every_type_move(world, released, mode, coordinator, end):
    old, new, reference = world.redis(3)
    pool = OperatedPool(world, "redis", [old], mode=mode, programs=released,
                        moving={"value_max": 20000, "keys_per_s": 1})
    sample = RedisSample(world, pool.proxies, reference, [old, new])
    begin(pool, new)
    sample.conns[1] = world.add(pool.proxies[1].raw(timeout=60))
    sample.write(every=3, patience_s=PATIENCE_S)
    if coordinator == "new":
        pool.upgrade(pool.agent)
    if end == "undone":
        pool.abort()
        pool.wait_phase("dual-r")
    sample.write(every=2, patience_s=PATIENCE_S)
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest(end)
    sample.check()
    assert sample.count_at(new if end == "ok" else old) == len(sample.keys)


@pytest.mark.parametrize("coordinator", ["old", "new"])
def test_memcached_keys_move(world, released, coordinator):
    old, new = world.memcached(2)
    pool = OperatedPool(world, "memcached", [old], programs=released, moving={"keys_per_s": 1})
    sample = MemcachedSample(world, pool.proxies, True)
    begin(pool, new)
    sample.conns[1] = world.add(pool.proxies[1].raw(timeout=60))
    if coordinator == "new":
        pool.upgrade(pool.agent)
    for conn in sample.conns:
        pool.wait(lambda c=conn: c.mc_set(b"probe", b"v") == b"STORED\r\n", "the proxy's lease")
    sample.write(every=3, patience_s=PATIENCE_S)
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest()
    sample.check()


@pytest.mark.parametrize("mover", ["old", "new"])
def test_a_proxy_finishes_the_half_copies_of_the_other_release(world, released, mover):
    old, new = world.redis(2)
    pool = OperatedPool(world, "redis", [old], mode="storage", programs=released,
                        moving={"value_max": 2000, "bytes_per_s": 4000})
    elements = [b"%05d" % i * 20 for i in range(3000)]
    with pool.proxies[0].raw(timeout=60) as c:
        assert c.resp("RPUSH", "list", *elements) == b":3000\r\n"
        assert c.resp("EXPIRE", "list", 10**6) == b":1\r\n"
        for i, element in enumerate(elements):
            assert c.resp("XADD", "stream", f"{i + 1}-0", "f", element)[:1] == b"$"
    entries = old.call("XRANGE", "stream", "-", "+")
    if mover == "new":
        pool.upgrade(pool.agent)
    begin(pool, new)
    pool.wait(lambda: len(decode(new.call("KEYS", "twinring:part:*"))) == 2, "two half copies")
    with pool.proxies[mover == "old"].raw(timeout=60) as c:
        pool.wait(lambda: c.resp("RPUSH", "list", "last") == b":3001\r\n", "the list")
        pool.wait(lambda: c.resp("XDEL", "stream", "9999-0") == b":0\r\n", "the stream")
    pool.ctl("pool", "set", "p", "moving.bytes_per_s=0")
    pool.wait_at_rest()
    assert decode(new.call("LRANGE", "list", 0, -1)) == [*elements, b"last"]
    assert 10**5 < decode(new.call("TTL", "list")) <= 10**6 + 60
    assert new.call("XRANGE", "stream", "-", "+") == entries


def test_a_cas_token_of_the_other_release_is_never_taken_wrongly(world, released):
    pool = OperatedPool(world, "memcached", world.memcached(24), programs=released)
    pool.upgrade(pool.proxies[1])
    old, new = (world.add(proxy.raw()) for proxy in pool.proxies)

    def token(c, key):
        return int(c.mc(b"gets %s\r\n" % key).split()[4])

    def stores(c, key, number):
        reply = c.mc(b"cas %s 0 0 1 %d\r\nx\r\n" % (key, number))
        assert reply in (b"STORED\r\n", b"EXISTS\r\n")
        return reply == b"STORED\r\n"

    for key in (b"k%d" % i for i in range(300)):
        for reader, writer in (old, new), (new, old):
            assert writer.mc_set(key, b"1") == b"STORED\r\n"
            outdated = token(reader, key)
            assert writer.mc_set(key, b"2") == b"STORED\r\n"
            assert not stores(writer, key, outdated)
            assert stores(writer, key, token(reader, key)) == (token(old, key) < 1 << 63)
            assert stores(writer, key, token(writer, key))
