"""What Redis 8.12 and Valkey 9.2 have added to keys moves with them, whoever moves the key."""

import re

import pytest

from harness.clients.wire import decode
from harness.pools.operated import OperatedPool
from harness.processes import programs

FAR_MS = 4_000_000_000_000
SLACK_MS = 60_000  # a member lives longer by its time on the way
MEMBERS = [b"member %d" % i for i in range(600)]
VALUES = {"text": ("SET", "v"), "long text": ("SET", "v" * 5000), "list": ("RPUSH", "a"),
          "long set": ("SADD", *MEMBERS), "bitmap": ("SETBIT", 2**30, 1)}
MOVERS = ["mover", "proxy", "pipeline", "script"]


def redis_8_12(world, count):
    program = programs.at_least("redis", (8, 12))
    return programs.start(world, program, count, ["--bitmap-default-roaring", "yes"])


def pool_of(world, server, mode="storage"):
    """Values of more than 1000 bytes go in pieces."""
    return OperatedPool(world, "redis", [server], mode=mode, hash_tag="{}",
                        moving={"value_max": 1000})


def run(server, commands):
    with server.raw() as c:
        assert [reply for reply in c.resp_all(commands) if reply.startswith(b"-")] == []


def move(pool, new, keys, by):
    """All keys have the hash tag {t}."""
    if by != "mover":
        pool.ctl("pool", "set", "p", "moving.keys_per_s=1")
    pool.begin("replace", "p", "s0", new.text)
    if by == "mover":
        pool.wait_at_rest(seconds=30)
        return
    pool.wait_phase("dual")
    writes = [("PERSIST", key) for key in keys]
    batches = {"proxy": [[write] for write in writes], "pipeline": [writes[:1], writes[1:]],
               "script": [[("EVAL", "return 1", 1, "{t}")]]}[by]
    for batch in batches:
        run(pool.proxies[0], batch)


def fill(server, copies=6):
    """Returns {key: its flags}. Every second key is blessed."""
    flags = {}
    for name, (verb, *words) in VALUES.items():
        for i in range(copies):
            key = f"{{t}}{name} {i}"
            flags[key] = [b"NO-EVICT"] * (i % 2)
            run(server, [(verb, key, *words), *[("BLESS", "SET", key, "NO-EVICT")] * (i % 2)])
    return flags


def flags_at(server, keys):
    return {key: decode(server.call("BLESS", "GET", key)) for key in keys}


@pytest.mark.parametrize("mode", ["storage", "cache"])
@pytest.mark.parametrize("by", MOVERS)
def test_keys_keep_their_flags(world, by, mode):
    old, new = redis_8_12(world, 2)
    pool, flags = pool_of(world, old, mode), fill(old)
    move(pool, new, flags, by)
    assert flags_at(new, flags) == flags
    assert new.call("TYPE", "{t}bitmap 1") == b"+bitmap\r\n"


def test_an_abort_brings_back_the_flags_that_clients_have_changed(world):
    old, new = redis_8_12(world, 2)
    pool, flags = pool_of(world, old), fill(old, copies=2)
    move(pool, new, flags, "proxy")
    run(pool.proxies[0], [("BLESS", "CLEAR" if flag else "SET", key, "NO-EVICT")
                          for key, flag in flags.items()])
    pool.ctl("transition", "abort", "p")
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait(lambda: not pool.transition(), "the old ring", 30)
    assert flags_at(old, flags) == {key: [b"NO-EVICT"] * (not flag) for key, flag in flags.items()}


@pytest.mark.parametrize("by", MOVERS)
def test_members_keep_their_ttls(world, by):
    old, new = redis_8_12(world, 2)
    pool, sets = pool_of(world, old), {"{t}small": MEMBERS[:4], "{t}large": MEMBERS}
    for key, members in sets.items():
        timed = members[::2]
        run(old, [("SADD", key, *members),
                  ("SPEXPIREAT", key, FAR_MS, "MEMBERS", len(timed), *timed)])
    move(pool, new, sets, by)
    for key, members in sets.items():
        dates = decode(new.call("SPEXPIRETIME", key, "MEMBERS", len(members), *members))
        assert set(dates[1::2]) == {-1}
        assert all(abs(date - FAR_MS) < SLACK_MS for date in dates[::2])


@pytest.mark.parametrize("target, write, lacking", [
    ("older", ("BLESS", "SET", "k", "NO-EVICT"), "BLESS"),
    ("older", ("SPEXPIREAT", "k", FAR_MS, "MEMBERS", 1, "a"), "SPEXPIREAT"),
    ("forbids", ("BLESS", "SET", "k", "NO-EVICT"), "BLESS")])
def test_a_key_stays_if_the_new_server_cannot_keep_its_attribute(world, target, write, lacking):
    old, new = redis_8_12(world, 2)
    if target == "older":
        [new] = world.redis(1)
        if decode(new.call("COMMAND", "INFO", "BLESS"))[0]:
            pytest.skip("the redis-server in PATH has BLESS")
    else:
        run(new, [("ACL", "SETUSER", "default", "-bless|set")])
    pool = pool_of(world, old)
    run(old, [("SADD", "k", "a"), write])
    pool.begin("replace", "p", "s0", new.text)
    pool.wait(lambda: re.search(f'like the key "k" .*{lacking}', pool.ctl("status")),
              "status to name the key", 30)
    assert new.call("EXISTS", "k") == b":0\r\n"
    with pool.proxies[0].raw() as c:
        assert decode(c.resp("SMEMBERS", "k")) == [b"a"]


def test_path_hashes_move(world):
    old, new = programs.start(world, programs.at_least("valkey", (9, 2)), 2)
    pool, counts = pool_of(world, old), {"{t}small": 1, "{t}large": 500}
    run(old, [("PHSET", key, f"/{i}", "FIELDS", 1, "f", i)
              for key, count in counts.items() for i in range(count)])
    move(pool, new, counts, "mover")
    assert {key: decode(new.call("PHPATHCOUNT", key)) for key in counts} == counts


@pytest.mark.parametrize("field, version, name", [
    (b"redis_version", b"8.14.0", "Redis"), (b"redis_version", b"10.0.0", "Redis"),
    (b"valkey_version", b"9.3.0", "Valkey"), (b"redis_version", b"8.12.9", None),
    (b"valkey_version", b"9.2.9", None), (b"valkey_version", b"8.14.0", None)])
def test_a_change_warns_of_a_server_that_is_newer_than_the_table(world, field, version, name):
    def in_info(found):
        first_line = b"%s:%s\r\n" % (field, version)
        return b"$%d\r\n# Server\r\n%s" % (int(found[1]) + len(first_line), first_line)

    old, new = world.redis(2)
    if field == b"redis_version" and b"valkey_version" in old.call("INFO"):
        pytest.skip("the redis-server in PATH is a Valkey")
    relay = world.relay(old.addr)
    relay.down.mutate = lambda data: re.sub(rb"\$(\d+)\r\n# Server\r\n", in_info, data)
    pool = pool_of(world, relay)
    run(old, [("SET", f"k{i}", i) for i in range(100)])
    move(pool, new, [], "proxy")
    said = pool.ctl("transition", "status", "p")
    assert ("large keys may lose attributes" in said) == bool(name), said
    assert not name or f"s0 runs {name} {version.decode()}," in said
