"""Both rings have all keys on one server, but half of the slices have changed hands already."""

import os

import pytest

from harness.checkers.oracle import owners
from harness.clients.wire import command
from harness.pools.walk import Walk
from harness.processes.proxy import pool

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


def test_a_split_transaction_runs_no_command_without_its_second_key(world):
    servers = world.redis(4)
    old, new = (pool("redis", half, timeout_ms=20000, hash_tag="{}", transactions="per_server")
                for half in (servers[:2], servers[2:]))
    proxy = world.proxy({"p": old}, threads=1)
    client = world.add(proxy.raw(timeout=30))
    assert client.resp("SET", "{t}b", "old") == b"+OK\r\n"
    walk = Walk([proxy], old, new, servers, [], storage=True, hold_park_ms=20000).to("prepare")
    walk.slices = ["hold"] + ["prepare"] * 15
    walk.to("hold")
    for words in [("MULTI",), *(("INCR", i) for i in range(100)), ("MSETNX", "{t}a", 1, "{t}b", 2)]:
        client.resp(*words)
    client.send(command("EXEC"))
    with proxy.raw() as other:
        assert other.resp("GET", "{t}b") == b"$3\r\nold\r\n"
    walk.slices = None
    walk.to("dual")
    assert client.resp_raw() == b"*101\r\n" + b":1\r\n" * 100 + b":0\r\n"
    assert client.resp("MGET", "{t}a", "{t}b") == b"*2\r\n$-1\r\n$3\r\nold\r\n"


def test_a_waiting_transaction_outlasts_the_hand_over_of_the_keys_of_its_del(world):
    servers = world.redis(4)
    old, new = (pool("redis", half, timeout_ms=20000, hash_tag="{}", transactions="per_server")
                for half in (servers[:2], servers[2:]))
    proxy = world.proxy({"p": old}, threads=1)
    client = world.add(proxy.raw(timeout=30))
    assert client.resp("MSET", "{t}a", 1, "{t}b", 2) == b"+OK\r\n"
    walk = Walk([proxy], old, new, servers, [], storage=True, hold_park_ms=20000).to("prepare")
    walk.slices = ["hold"] + ["prepare"] * 15
    walk.to("hold")
    for words in [("MULTI",), *(("INCR", i) for i in range(100)), ("DEL", "{t}a", "{t}b")]:
        client.resp(*words)
    client.send(command("EXEC"))
    with proxy.raw() as other:
        assert other.resp("EXISTS", "{t}a", "{t}b") == b":2\r\n"
    walk.slices = None
    walk.to("dual")
    assert client.resp_raw() == b"*101\r\n" + b":1\r\n" * 100 + b":2\r\n"


def test_a_write_that_has_run_in_part_does_not_say_try_again(world):
    servers = world.redis(2)
    old, new = (pool("redis", [s.text], timeout_ms=20000) for s in servers)
    proxy = world.proxy({"p": old}, threads=1)
    client = world.add(proxy.raw(timeout=30))
    assert servers[0].call("SET", "large", os.urandom(3_000_000)) == b"+OK\r\n"
    assert servers[1].call("CONFIG", "SET", "proto-max-bulk-len", "1mb") == b"+OK\r\n"
    Walk([proxy], old, new, servers, [], storage=True).to("prepare").to("hold").to("dual")
    assert client.resp("SET", "large", "new").startswith(b"-TRYAGAIN")
    assert client.resp("MSET", "small", "new", "large", "new").startswith(b"-UNCONFIRMED")
    assert client.resp("GET", "small") == b"$3\r\nnew\r\n"


@pytest.mark.parametrize("back", [False, True])
def test_a_transaction_whose_parts_meet_at_one_server_gets_all_its_keys(world, back):
    """The other ring has the tags at two servers."""
    servers = world.redis(3)
    two, one = (pool("redis", some, timeout_ms=20000, hash_tag="{}", transactions="per_server")
                for some in (servers[:2], servers[2:]))
    old, new = (one, two) if back else (two, one)
    proxy = world.proxy({"p": old}, threads=1)
    client = world.add(proxy.raw(timeout=30))
    walk = Walk([proxy], old, new, servers, [], storage=True)
    if back:
        walk.to("prepare").to("hold").to("dual")
    assert client.resp_all([("RPUSH", "{t}from", "a"), ("RPUSH", "{t}to", "b")]) == [b":1\r\n"] * 2
    for phase in ("hold", "hold-r", "dual-r") if back else ("prepare", "hold", "dual"):
        walk.to(phase)
    *_, reply = client.resp_all([*TRANSACTION[:-1], ("RPOPLPUSH", "{t}from", "{t}to"), ("EXEC",)])
    assert reply.endswith(b"$1\r\na\r\n")
    assert client.resp("LRANGE", "{t}to", 0, -1) == b"*2\r\n$1\r\na\r\n$1\r\nb\r\n"


def test_nor_does_such_a_write_in_a_transaction_that_runs_per_server(world):
    stays, leaves, comes = servers = world.redis(3)
    old, new = (pool("redis", [stays.text, s.text], timeout_ms=20000, transactions="per_server")
                for s in (leaves, comes))
    proxy = world.proxy({"p": old}, threads=1)
    client = world.add(proxy.raw(timeout=30))
    key_at = {server: key for key, server in owners(old, [key.encode() for key in KEYS]).items()}
    small, large = key_at[stays.text], key_at[leaves.text]
    assert leaves.call("SET", large, os.urandom(3_000_000)) == b"+OK\r\n"
    assert comes.call("CONFIG", "SET", "proto-max-bulk-len", "1mb") == b"+OK\r\n"
    Walk([proxy], old, new, servers, [], storage=True).to("prepare").to("hold").to("dual")
    for words in [("MULTI",), ("MSET", small, "new", large, "new"), ("MSET", large, 1, large, 2),
                  ("MGET", small, large), ("APPEND", small, "!")]:
        client.resp(*words)
    _, in_part, not_run, read, appended = client.resp("EXEC").splitlines()
    assert in_part.startswith(b"-UNCONFIRMED")
    assert not_run.startswith(b"-TRYAGAIN") and read.startswith(b"-TRYAGAIN")
    assert appended == b":4" and client.resp("GET", small) == b"$4\r\nnew!\r\n"
