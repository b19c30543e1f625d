"""A store whose servers are nearly full frees kept copies and records while its keys move."""

import itertools
import json
import os
import re
import signal
import threading
from pathlib import Path

import pytest

from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.faults.relay import ChaosRelay
from harness.pools.operated import OperatedPool

OK = b"+OK\r\n"
STILL_MOVING = b"-TRYAGAIN the key is large, and is still being moved\r\n"
# Redis 8 counts the heap of its scripts, which would take much of a smaller server's room.
KEYS = 60000
VALUE = b"v" * 100
NAME = b"user:%07d"
NAMES = pytest.mark.parametrize("name, options", [(NAME, {}), (b"{%05d}", {"hash_tag": "{}"})],
                                ids=["plain", "tags"])


def info(server, name):
    return int(re.search(rf"\n{name}:(\d+)".encode(), server.call("INFO", "all"))[1])


def setting(server, name, value):
    assert server.call("CONFIG", "SET", name, value) == OK


def twins(world):
    return [world.redis(1, options=["--dbfilename", world.name("dump")])[0] for _ in range(2)]


def own_keys(server, pattern):
    names = decode(server.call("KEYS", "twinring:*"))
    return [name for name in names if re.fullmatch(pattern, name)]


def record_count(server):
    return sum(decode(server.call("HLEN", name))
               for name in own_keys(server, rb"twinring:moved:\d+(-r)?"))


def full_pool(world, name=NAME, keys_per_s=10000, **options):
    """One server that is 90 % full, and its empty twin."""
    old, new = twins(world)
    for server in old, new:
        server.call("CONFIG", "SET", "latency-tracking", "no")  # 24 kB for each command
    pool = OperatedPool(world, "redis", [old], mode="storage", moving={"keys_per_s": keys_per_s},
                        **options)
    script = f"for i = 0, {KEYS - 1} do redis.call('SET', ARGV[1]:format(i), ARGV[2]) end"
    assert old.call("EVAL", script, 0, name, VALUE) == b"$-1\r\n"
    limit = info(old, "used_memory") * 100 // 90
    for server in old, new:
        setting(server, "maxmemory", limit)
    return pool, old, new


def set_pace(pool, keys_per_s):
    path, draft = pool.tree / "pools/p/spec", pool.tree.with_suffix(".draft")
    spec = json.loads(path.read_text())
    spec["moving"]["keys_per_s"] = keys_per_s
    draft.write_text(json.dumps(spec))
    draft.replace(path)


def values(client, name=NAME):
    names = [name % i for i in range(KEYS)]
    return [value for first in range(0, KEYS, 500)
            for value in decode(client.resp("MGET", *names[first:first + 500]))]


def write_keys(client, first, count):
    writes = [("SET", NAME % i, VALUE) for i in range(first, first + count)]
    assert set(client.resp_all(writes)) == {OK}


class Writer(threading.Thread):
    """Overwrites keys, and takes and frees locks. The data does not grow."""

    def __init__(self, client, name=NAME):
        super().__init__(daemon=True)
        self.client, self.name_format = client, name
        self.replies, self.stopped = set(), threading.Event()
        self.start()

    def run(self):
        for i in itertools.count():
            locks = [b"lock:%032d" % (i * 10 + k) for k in range(10)]
            self.replies.update(self.client.resp_all(
                [("SET", self.name_format % (i * 7919 % KEYS), VALUE),
                 *(("SET", lock, 1, "NX") for lock in locks), *(("DEL", lock) for lock in locks)]))
            if self.stopped.wait(0.01):
                return

    def check(self):
        assert self.is_alive()
        self.stopped.set()
        self.join()
        assert self.replies == {OK, b":1\r\n"}


@NAMES
def test_a_full_store_is_replaced_by_its_twin(world, name, options):
    pool, old, new = full_pool(world, name, **options)
    client = world.add(pool.proxies[0].raw(timeout=60))
    assert "maxmemory" not in pool.warnings("replace", "p", "s0", new.text, "--dry-run")
    pool.begin("replace", "p", "s0", new.text)
    writer = Writer(client, name)
    pool.wait_at_rest()
    writer.check()
    assert values(client, name) == [VALUE] * KEYS


def test_clients_do_not_fill_the_new_server_during_a_pause(world):
    pool, old, new = full_pool(world, keys_per_s=1)
    client = world.add(pool.proxies[0].raw(timeout=60))
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    pool.ctl("transition", "pause", "p")
    pool.wait(lambda: pool.transition().get("paused"), "the pause")
    limit = info(new, "maxmemory")
    for first in range(0, KEYS, 500):
        write_keys(client, first, 500)
        pool.wait(lambda: info(new, "used_memory") < 0.96 * limit, "a checkpoint")
    pool.ctl("transition", "resume", "p")
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest()
    assert values(client) == [VALUE] * KEYS


def test_a_checkpoint_begins_while_there_is_room_for_the_writes_of_its_time(world):
    pool, old, new = full_pool(world, keys_per_s=1)
    client = world.add(pool.proxies[0].raw(timeout=60))
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    limit, moved = info(new, "maxmemory"), 0
    while info(new, "used_memory") < 0.88 * limit and record_count(new) >= moved:
        write_keys(client, moved, 200)
        moved += 200
    pool.wait(lambda: record_count(new) < moved // 2, "a checkpoint")


@NAMES
def test_an_abort_at_a_full_store_refuses_no_write(world, name, options):
    pool, old, new = full_pool(world, name, keys_per_s=4000, **options)
    client = world.add(pool.proxies[0].raw(timeout=60))
    pool.begin("expand", "p", new.text, "s1")
    writer = Writer(client, name)
    pool.wait(lambda: decode(new.call("DBSIZE")) > KEYS * 0.35, "most keys to move")
    set_pace(pool, 1)  # else the move may end before twinringctl has started
    pool.abort()
    pool.wait_phase("dual-r")
    set_pace(pool, 4000)
    other = world.add(pool.proxies[1].raw(timeout=60))
    for i in range(10):
        assert decode(other.resp("EVAL", "return redis.call('GET', KEYS[1])", 1, name % i)) == VALUE
    pool.wait_at_rest("undone")
    writer.check()
    assert values(client, name) == [VALUE] * KEYS
    assert not own_keys(old, rb"twinring:conflict.*")
    assert "too little memory for the list" not in pool.agent.log()


def test_kept_copies_leave_room_for_the_list_of_an_abort(world):
    name = b"{%05d}:the-profile-of-this-very-customer"
    pool, old, new = full_pool(world, name, keys_per_s=1, hash_tag="{}")
    client = world.add(pool.proxies[0].raw(timeout=60))
    setting(new, "maxmemory", "100mb")
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    # The copies of these keys add 2 % to the old server, and their entries would add 7 %.
    assert set(client.resp_all([("SET", name % i, VALUE) for i in range(18000)])) == {OK}
    pool.wait(lambda: info(old, "used_memory") < 0.88 * info(old, "maxmemory"), "a checkpoint")
    pool.abort()
    pool.wait_phase("dual-r")
    assert "too little memory for the list" not in pool.agent.log()


@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
def test_keys_that_the_source_never_had_get_no_records(world, policy):
    """Unless the source may have evicted them."""
    old, new = twins(world)
    for server in old, new:
        setting(server, "maxmemory", "100mb")
        setting(server, "maxmemory-policy", policy)
    pool = OperatedPool(world, "redis", [old], mode="storage", moving={"keys_per_s": 1})
    client = world.add(pool.proxies[0].raw(timeout=60))
    client.resp_all([("SET", NAME % i, 1) for i in range(1000)])
    pool.begin("replace", "p", "s0", new.text)
    for phase, target in ("dual", new), ("dual-r", old):
        pool.wait_phase(phase)
        pool.wait(lambda: record_count(target) > 1, "the mover")
        before = record_count(target)
        locks = [b"%s:%d" % (phase.encode(), i) for i in range(600)]
        assert set(client.resp_all([("SET", lock, 1, "NX") for lock in locks[:500]])) == {OK}
        assert {client.resp("SET", lock, 1, "NX") for lock in locks[500:]} == {OK}
        assert client.resp("DEL", *locks[1:]) == b":599\r\n"
        assert (record_count(target) < before + 100) == (policy == "noeviction")
        if phase == "dual":
            client.resp_all([("INCR", NAME % i) for i in range(500)])
            pool.abort()
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest("undone")
    assert sorted(decode(old.call("KEYS", "dual*"))) == [b"dual-r:0", b"dual:0"]


def test_reads_in_an_abort_evict_no_key_of_a_full_store(world):
    pool, old, new = full_pool(world, keys_per_s=1)
    setting(old, "maxmemory", "1gb")
    script = f"for i = 0, {KEYS - 1} do redis.call('EXPIRE', ARGV[1]:format(i), 86400) end"
    assert old.call("EVAL", script, 0, NAME) == b"$-1\r\n"
    limit = info(old, "used_memory") * 100 // 90
    for server in old, new:
        setting(server, "maxmemory", 2 * limit)
        setting(server, "maxmemory-policy", "volatile-lru")
    client = world.add(pool.proxies[0].raw(timeout=60))
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    client.resp_all([("SET", NAME % i, VALUE, "KEEPTTL") for i in range(200)])
    pool.abort()
    pool.wait_phase("dual-r")
    setting(old, "maxmemory", limit)
    assert values(client) == [VALUE] * KEYS
    assert record_count(old) < 1000 and info(old, "evicted_keys") == 0
    # A key that was only read gets its record before a write.
    before = record_count(old)
    assert client.resp("DEL", *(NAME % i for i in range(KEYS - 100, KEYS))) == b":100\r\n"
    assert record_count(old) >= before + 100
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest("undone")
    assert values(client) == [VALUE] * (KEYS - 100) + [None] * 100


def slow_change(world, back=False, target=None):
    """Returns when the mover has begun on the way that is asked for, at one key a second."""
    old, new = twins(world)
    for server in old, new:
        setting(server, "maxmemory", "100mb")
    pool = OperatedPool(world, "redis", [old], mode="storage", moving={"keys_per_s": 1})
    client = world.add(pool.proxies[0].raw(timeout=60))
    keys = [NAME % i for i in range(3000)]
    assert set(client.resp_all([("SET", key, "old") for key in keys])) == {OK}
    pool.begin("replace", "p", "s0", target(new) if target else new.text)
    pool.wait_phase("dual")
    if back:
        assert set(client.resp_all([("SET", key, "old") for key in keys])) == {OK}
        pool.abort()
        pool.wait_phase("dual-r")
    source, target = (new, old) if back else (old, new)
    pool.wait(lambda: own_keys(source, rb"twinring:saved:\d+" + b"-r" * back), "the first save")
    return pool, client, keys, source, target


def keep_full_until(pool, server, condition, what):
    """Set maxmemory on each poll. Redis shrinks its client buffers, and on a server this small
    that can free 5 % of the memory."""
    def has_happened():
        setting(server, "maxmemory", info(server, "used_memory") * 100 // 98)
        return condition()
    pool.wait(has_happened, what)
    setting(server, "maxmemory", "100mb")


def checkpoint(pool, target):
    keep_full_until(pool, target, lambda: record_count(target) < 100, "the checkpoint")


def finish(pool, back=False):
    def has_ended():
        if pool.transition().get("paused"):
            pool.try_ctl("transition", "resume", "p")
        return pool.is_at_rest("undone" if back else "ok")
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait(has_ended, "the end of the change")


@pytest.mark.parametrize("back", [False, True], ids=["forward", "back"])
@pytest.mark.parametrize("crashed, saves", [("source", "3600 1"), ("source", ""),
                                            ("target", "3600 1")])
def test_a_crash_after_a_checkpoint_loses_no_key_and_undoes_no_delete(world, back, crashed, saves):
    pool, client, keys, source, target = slow_change(world, back)
    for server in source, target:
        setting(server, "save", saves)
        pool.wait(lambda s=server: s.call("SAVE") == OK, "a snapshot")
    assert set(client.resp_all([("SET", key, "new") for key in keys[:1500]])) == {OK}
    assert client.resp("DEL", *keys[:500]) == b":500\r\n"
    checkpoint(pool, target)
    assert len(own_keys(source, rb"twinring:kept:.*:.*")) < 100
    server = source if crashed == "source" else target
    server.kill()
    server.restart()
    finish(pool, back)
    assert decode(target.call("MGET", *keys)) == [None] * 500 + [b"new"] * 1000 + [b"old"] * 1500
    assert not own_keys(target, rb"twinring:conflict.*")


def test_a_dump_from_before_a_checkpoint_undoes_no_delete(world):
    held, opened = threading.Event(), threading.Event()

    def hold_the_value(data):
        if b"late value" in data and not held.is_set():
            held.set()
            opened.wait(60)
        return data

    def through_relay(server):
        relay = world.add(ChaosRelay(server.addr))
        relay.up.mutate = hold_the_value
        return relay.text
    pool, client, keys, source, target = slow_change(world, target=through_relay)
    slow = world.add(pool.proxies[1].raw(timeout=60))
    assert slow.resp("PERSIST", keys[0]) == b":0\r\n"
    assert source.call("SET", "late", "late value") == OK  # the mover has listed the keys
    slow.send(command("PERSIST", "late"))
    wait_for(held.is_set, 20, "the value on its way")
    assert client.resp("DEL", "late", *keys[:1500]) == b":1501\r\n"
    checkpoint(pool, target)
    opened.set()
    # The proxy gives either reply only after the target has answered the dump. The second one comes
    # if the checkpoint has taken 4 s: tests/sim/test_dual_redis.c has that limit.
    assert slow.resp_raw() in (b":0\r\n", STILL_MOVING)
    assert target.call("EXISTS", "late") == b":0\r\n"
    assert client.resp("GET", "late") == b"$-1\r\n"


def test_a_source_that_cannot_save_keeps_the_records_and_stops_no_key(world):
    pool, client, keys, source, target = slow_change(world)
    assert set(client.resp_all([("SET", key, "new") for key in keys[:1500]])) == {OK}
    setting(source, "stop-writes-on-bgsave-error", "no")
    setting(source, "save", "3600 1")
    setting(source, "rdb-key-save-delay", 100000)
    keep_full_until(pool, target, lambda: info(source, "rdb_bgsave_in_progress"), "the snapshot")
    child, = Path(f"/proc/{source.pid}/task/{source.pid}/children").read_text().split()
    os.kill(int(child), signal.SIGKILL)
    pool.wait(lambda: "could not be written" in json.dumps(pool.transition()), "the failure")
    assert record_count(target) >= 1500
    finish(pool)
