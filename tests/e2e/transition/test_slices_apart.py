"""Both rings have all keys on one server, but half of the slices have changed hands already."""

import pytest

from harness.proxy import pool
from harness.walk import Walk
from harness.wire import command

KEYS = [f"key{i}" for i in range(32)]  # of both halves
TRANSACTION = [("MULTI",), *(("INCR", key) for key in KEYS), ("EXEC",)]


def half_way(world, **options):
    servers = world.redis(2)
    old, new = (pool("redis", [s.text], timeout_ms=20000, **options) for s in servers)
    proxy = world.proxy({"p": old}, threads=1)
    walk = Walk([proxy], old, new, servers, [], storage=True, hold_park_ms=20000)
    walk.to("prepare").to("hold")
    walk.slices = ["dual"] * 8 + ["prepare"] * 8
    walk.to("dual")
    return walk, proxy, world.add(proxy.raw(timeout=30))


@pytest.mark.parametrize("transactions, commands, reply", [
    ("per_server", [("MSETNX", *(word for key in KEYS for word in (key, 1)))], b":1\r\n"),
    ("per_server", TRANSACTION, b"*32\r\n" + b":1\r\n" * 32),
    ("atomic", TRANSACTION, b"*32\r\n" + b":1\r\n" * 32)], ids=["command", "per_server", "atomic"])
def test_keys_that_must_be_together_wait_for_the_last_slice(world, transactions, commands, reply):
    walk, proxy, client = half_way(world, transactions=transactions)
    client.send(b"".join(command(*words) for words in commands))
    with proxy.raw() as other:
        assert other.resp("EXISTS", *KEYS) == b":0\r\n"
    walk.slices = None
    walk.to("dual")
    assert [client.resp_raw() for _ in commands][-1] == reply


def test_a_watched_transaction_is_to_be_repeated(world):
    _, _, client = half_way(world)
    assert client.resp("WATCH", *KEYS) == b"+OK\r\n"
    assert [client.resp(*words) for words in TRANSACTION][-1] == b"*-1\r\n"
