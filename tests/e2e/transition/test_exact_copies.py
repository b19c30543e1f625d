"""Lua has only doubles, and commands cannot build all that a stream holds. A key moves with the
numbers and features that it has, or it stays and is named."""

import os
import re

import pytest

from harness.checkers.sample_redis import as_dict
from harness.clients.wire import command, decode
from harness.pools.operated import OperatedPool
from harness.processes import programs

MOST = 2**63 - 1
NO_RESTORE = ["--rename-command", "RESTORE", ""]
SLACK_MS = 60_000  # a key lives longer by its time on the way


def redis_8(world, count):
    if not os.environ.get("REDIS_NEW"):
        pytest.skip("REDIS_NEW names no server")
    servers = programs.start(world, programs.identify(os.environ["REDIS_NEW"]), count)
    if not decode(servers[0].call("COMMAND", "INFO", "XNACK"))[0]:
        pytest.skip("REDIS_NEW is older than Redis 8.8")
    return servers


def store(world, server, **options):
    """Values of more than 1000 bytes go in pieces."""
    return OperatedPool(world, "redis", [server], mode="storage", moving={"value_max": 1000},
                        **options)


def run(server, *commands):
    with server.raw() as c:
        c.send(b"".join(command(*words) for words in commands))
        for words in commands:
            reply = c.resp_raw()
            assert not reply.startswith(b"-"), (words, reply)


def stream(server, key, *then, entries=100):
    """Makes a stream of several pieces with five pending entries, and runs more commands."""
    run(server, *[("XADD", key, f"{i + 1}-0", "job", "x" * 50) for i in range(entries)],
        ("XGROUP", "CREATE", key, "g", 0),
        ("XREADGROUP", "GROUP", "g", "ann", "COUNT", 5, "STREAMS", key, ">"), *then)


def contents(server, key):
    """All that a server tells of a stream, but times and the layout in memory."""
    info = as_dict(decode(server.call("XINFO", "STREAM", key)))
    pending = decode(server.call("XPENDING", key, "g", "-", "+", 100))
    return ({name: value for name, value in info.items() if not name.startswith(b"radix")},
            decode(server.call("XINFO", "GROUPS", key)),
            [(entry, consumer, count) for entry, consumer, _, count in pending],
            decode(server.call("XRANGE", key, "-", "+")))


def replace(pool, new):
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_at_rest(seconds=30)


def check_streams_move(pool, old, new, keys):
    before = {key: contents(old, key) for key in keys}
    replace(pool, new)
    assert {key: contents(new, key) for key in keys} == before


def check_named(pool, new, key, feature):
    pool.begin("replace", "p", "s0", new.text)
    named = f'like the key "{key}" at s0: s0 at {new.text} said .*{feature}'
    pool.wait(lambda: re.search(named, pool.ctl("status")), "status to name the key", 30)
    assert "transition lose" not in pool.ctl("transition", "status", "p")
    with pool.proxies[0].raw() as c:
        assert c.resp("XLEN", key) == b":100\r\n"


@pytest.mark.parametrize("by", ["mover", "proxy", "script"])
def test_the_longest_lifetimes_move(world, by):
    old, new = world.redis(2)
    pool = store(world, old, hash_tag="{}")
    dates = {f"{{t}}{size}:{date}": (size, date) for size in (5, 5000)
             for date in (10**14 + 1, 2**53 + 1, 2**62 + 1, MOST - 10**6, MOST - 807, MOST)}
    run(old, *[("SET", key, "v" * size, "PXAT", date) for key, (size, date) in dates.items()])
    if by == "mover":
        replace(pool, new)
    else:
        pool.ctl("pool", "set", "p", "moving.keys_per_s=1")
        pool.begin("replace", "p", "s0", new.text)
        pool.wait_phase("dual")
        if by == "proxy":
            run(pool.proxies[0], *[("APPEND", key, "") for key in dates])
        else:
            run(pool.proxies[0], ("EVAL", "return 1", 1, "{t}"))
    for key, (_, date) in dates.items():
        moved = decode(new.call("PEXPIRETIME", key))
        assert moved == date if date == MOST else abs(moved - date) < SLACK_MS, key


def large_counters(server):
    """Returns the keys of streams that each have a counter which a double cannot hold."""
    keys = []
    for number in (2**53 + 1, MOST - 1, MOST):
        added, read, delivered = (f"{name}:{number}" for name in ("added", "read", "delivered"))
        stream(server, added, ("XSETID", added, "200-0", "ENTRIESADDED", number))
        stream(server, read, ("XGROUP", "SETID", read, "g", "5-0", "ENTRIESREAD", number))
        stream(server, delivered, ("XCLAIM", delivered, "g", "bob", 0, "2-0", "RETRYCOUNT", number))
        keys += [added, read, delivered]
    return keys


def test_counters_ids_and_wide_entries_of_streams_move(world):
    old, new = world.redis(2)
    pool = store(world, old)
    last = f"{2**64 - 1}-{2**64 - 2}"
    stream(old, "ids", ("XADD", "ids", f"{MOST}-{2**53 + 1}", "a", 1),
           ("XADD", "ids", last, "a", 2),
           ("XCLAIM", "ids", "g", "bob", 0, last, "FORCE", "RETRYCOUNT", 2**53 - 1))
    stream(old, "wide", ("XADD", "wide", "200-0", *range(10000)))
    check_streams_move(pool, old, new, ["ids", "wide", *large_counters(old)])


def test_a_counter_that_needs_a_dump_is_named_if_the_target_takes_none(world):
    [old], [new] = world.redis(), world.redis(options=NO_RESTORE)
    pool = store(world, old)
    stream(old, "jobs", ("XCLAIM", "jobs", "g", "bob", 0, "2-0", "RETRYCOUNT", 2**53 + 1))
    check_named(pool, new, "jobs", "delivery count")


def test_writes_do_not_repeat_a_large_dump_that_the_target_has_refused(world):
    [old], [new] = world.redis(), world.redis(options=NO_RESTORE)
    pool = store(world, old)
    stream(old, "jobs", ("XCLAIM", "jobs", "g", "bob", 0, "2-0", "RETRYCOUNT", MOST),
           ("XADD", "jobs", "200-0", "job", os.urandom(2_000_000)), entries=99)
    check_named(pool, new, "jobs", "delivery count")
    with pool.proxies[0].raw() as c:
        for _ in range(50):
            assert b"delivery count" in c.resp("XACK", "jobs", "g", "1-0")
        dumps = re.search(rb"cmdstat_dump:calls=(\d+)", old.call("INFO", "commandstats"))
        assert int(dumps[1]) < 25
        assert c.resp("DEL", "jobs") == b":1\r\n"
    pool.wait_at_rest()


def test_idempotent_producers_and_released_entries_move(world):
    old, new = redis_8(world, 2)
    pool = store(world, old)
    add = ("IDMP", "producer", "order-17", "*", "job", "pay")
    stream(old, "settings", ("XCFGSET", "settings", "IDMP-DURATION", 3600, "IDMP-MAXSIZE", 7))
    stream(old, "ids", ("XADD", "ids", *add))
    stream(old, "statistics", ("XADD", "statistics", *add),
           ("XCFGSET", "statistics", "IDMP-DURATION", 50))  # forgets the ids
    stream(old, "fatal", ("XNACK", "fatal", "g", "FATAL", "IDS", 1, "2-0"))
    stream(old, "order", *[("XNACK", "order", "g", "FAIL", "IDS", 1, f"{i}-0") for i in (4, 1, 3)])
    check_streams_move(pool, old, new, ["settings", "ids", "statistics", "fatal", "order"])
    run(new, ("XADD", "ids", *add))
    assert new.call("XLEN", "ids") == b":101\r\n"
    [[_, claimed]] = decode(new.call("XREADGROUP", "GROUP", "g", "bob", "COUNT", 3, "CLAIM", 10**9,
                                     "STREAMS", "order", ">"))
    assert [entry[0] for entry in claimed] == [b"4-0", b"1-0", b"3-0"]


def test_the_latest_lifetime_of_a_field_moves(world):
    old, new = redis_8(world, 2)
    pool = store(world, old)
    latest = 2**46 - 1
    run(old, ("HSET", "hash", *range(2000)), ("HPEXPIREAT", "hash", latest, "FIELDS", 1, 0))
    replace(pool, new)
    [moved] = decode(new.call("HPEXPIRETIME", "hash", "FIELDS", 1, 0))
    assert latest - SLACK_MS < moved <= latest


def test_an_older_server_gets_the_streams_that_it_can_hold_and_the_other_is_named(world):
    [old], [new] = redis_8(world, 1), world.redis()
    if decode(new.call("COMMAND", "INFO", "XCFGSET"))[0]:
        pytest.skip("redis-server is not older than REDIS_NEW")
    pool = store(world, old)
    stream(old, "plain")
    stream(old, "statistics", ("XADD", "statistics", "IDMP", "p", "i", "*", "a", 1),
           ("XCFGSET", "statistics", "IDMP-DURATION", 50),
           ("XCFGSET", "statistics", "IDMP-DURATION", 100))
    stream(old, "ids", ("XADD", "ids", "IDMP", "p", "i", "*", "a", 1), entries=99)
    entries = {key: contents(old, key)[2:] for key in ("plain", "statistics")}
    check_named(pool, new, "ids", "pids-tracked")
    assert {key: contents(new, key)[2:] for key in entries} == entries


@pytest.mark.slow
def test_a_stream_goes_to_an_older_server_when_its_ids_have_expired(world):
    [old], [new] = redis_8(world, 1), world.redis()
    pool = store(world, old)
    stream(old, "ids", ("XADD", "ids", "IDMP", "p", "i", "*", "a", 1))
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_at_rest(seconds=240)
    assert new.call("XLEN", "ids") == b":101\r\n"
