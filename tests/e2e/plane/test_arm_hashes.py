"""Hashes that place keys as twemproxy does on ARM."""

from harness.clients.wire import decode
from harness.pools.operated import OperatedPool

KEYS = [f"{i * 7919}:café".encode() for i in range(400)]


def test_a_store_keeps_its_keys_when_it_gets_the_hash_of_arm(world):
    servers = world.redis(4)
    pool = OperatedPool(world, "redis", servers, mode="storage")
    c = world.add(pool.proxies[0].raw())
    c.resp_all([("SET", key, key) for key in KEYS])
    before = set(decode(servers[0].call("KEYS", "*caf*")))
    pool.begin("pool", "set", "p", "hash=fnv1a_64_arm")
    pool.wait_at_rest()
    assert decode(c.resp("MGET", *KEYS)) == KEYS
    assert set(decode(servers[0].call("KEYS", "*caf*"))) != before
