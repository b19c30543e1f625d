"""How one Redis of a server with replicas gets into a state, and out of it again.

Each function is an action, and the caller has reserved the server."""

import contextlib
import json
import os
import shutil
import time

import redis

TRIES = 100
BACKLOG_BYTES = 1 << 20  # Redis's default
SLOW_SCRIPT = """local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
local began = now()
while now() < began + ARGV[1] do end"""


def command(copy, *words):
    """The reply. Tries again while the Redis starts, or the coordinator closes connections."""
    for _ in range(TRIES):
        with contextlib.suppress(redis.RedisError):
            return copy.redis().execute_command(*words)
        yield 0.2
    raise OSError(f"{copy.address} does not take {words[:3]}")


def configure(copy, *settings):
    yield from command(copy, "CONFIG", "SET", *settings)


def has_whole_aof(copy):
    """False also for a while after a full copy, until Redis has written its AOF anew."""
    try:
        info = copy.redis().info("persistence")
    except redis.RedisError:
        return False
    return info["aof_enabled"] and not any(
        info[name] for name in ("loading", "aof_rewrite_in_progress", "aof_rewrite_scheduled"))


def label_if_equal(replicas):
    """Their label, if all are connected to their primary and have the same data; else None."""
    with contextlib.suppress(redis.RedisError):
        infos = [copy.redis().info("replication") for copy in replicas]
        if all(info.get("master_link_status") == "up" for info in infos) and len(
                {(info["master_replid"], info["master_repl_offset"]) for info in infos}) == 1:
            return json.loads(replicas[0].redis().get("twinring:label") or "null")
    return None


def first_master(replicas, seconds):
    """Returns the first of them to become a master; None when the time is over."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for copy in replicas:
            with contextlib.suppress(redis.RedisError):
                if copy.redis().info("replication")["role"] == "master":
                    return copy
        yield 0.1
    return None


def take_snapshot(copy):
    """Returns its bytes."""
    yield from command(copy, "SAVE")
    with open(f"{copy.folder}/dump.rdb", "rb") as f:
        return f.read()


def restart_from_snapshot(copy, snapshot, seconds):
    """Redis reads a snapshot only while its AOF is off."""
    program, usual = copy.program, copy.program.argv
    program.kill()
    copy.empty_disk()
    with open(f"{copy.folder}/dump.rdb", "wb") as f:
        f.write(snapshot)
    yield seconds
    program.argv = [*usual, "--appendonly", "no"]
    program.start()
    program.argv = usual
    yield from command(copy, "DBSIZE")  # it has loaded the snapshot
    yield from configure(copy, "appendonly", "yes")


def run_slowly(copy, seconds):
    """It answers later than a write waits for a replica, and too soon to count as dead."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        copy.program.pause()
        yield 0.7
        copy.program.resume()
        yield 0.03


def keep_busy(copies, seconds):
    """Each runs a script. It is silent for 5 s, and then answers -BUSY."""
    with contextlib.ExitStack() as stack:
        for copy in copies:
            connection = redis.Connection(*copy.addr, socket_timeout=3)
            stack.callback(connection.disconnect)
            with contextlib.suppress(redis.RedisError):
                connection.send_command("EVAL", SLOW_SCRIPT, 0, seconds)
        yield seconds


def load_slowly(copy, primary, seconds):
    """The replica loses its link, misses more than the backlog holds, and needs a full copy."""
    user = (yield from command(copy, "CONFIG GET", "masteruser"))["masteruser"]
    yield from configure(copy, "key-load-delay", 5000,
                         "loading-process-events-interval-bytes", 1024)
    copy.program.pause()
    with contextlib.suppress(redis.RedisError):  # the primary may have changed
        server = primary.redis()
        server.execute_command("CLIENT", "KILL", "USER", user)
        for _ in range(96):
            server.publish("filler", bytes(BACKLOG_BYTES // 64))
    copy.program.resume()
    yield seconds
    yield from configure(copy, "key-load-delay", 0)


def fail_snapshots(copy, seconds):
    """A folder stands where the snapshot belongs, so Redis refuses writes with -MISCONF."""
    path = f"{copy.folder}/dump.rdb"
    # Without the second setting, a replica of Redis 7 ends at the next write.
    yield from configure(copy, "save", "3600 1", "replica-ignore-disk-write-errors", "yes")
    with contextlib.suppress(FileNotFoundError):
        os.remove(path)
    os.mkdir(path)
    yield from command(copy, "BGSAVE", "SCHEDULE")
    yield seconds
    shutil.rmtree(path)
    yield from command(copy, "SAVE")
    yield from configure(copy, "save", "")


def allow_eviction(copy, seconds):
    """The limit is never reached: a promotion may come before anybody can have seen the setting."""
    yield from configure(copy, "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru")
    yield seconds
    yield from configure(copy, "maxmemory", 0, "maxmemory-policy", "noeviction")


OWN_KEYS = ("twinring:label", "twinring:copies", "twinring:progress")
BALLAST_DATABASE, BALLAST_KEYS, BALLAST_KEY_BYTES = 15, 8000, 1000
# Makes the keys look unused for ARGV[1] seconds.
AGE = """local function age(key)
    local dump = redis.call('DUMP', key)
    if dump then redis.call('RESTORE', key, 0, dump, 'REPLACE', 'IDLETIME', ARGV[1]) end
end
"""
AGE_KEYS = AGE + "for _, key in ipairs(KEYS) do age(key) end"
ADD_BALLAST = AGE + f"""redis.call('SELECT', {BALLAST_DATABASE})
for key = 1, {BALLAST_KEYS} do
    redis.call('SET', key, string.rep('.', {BALLAST_KEY_BYTES}))
    age(key)
end"""


def delete_own_keys(copy):
    """As a script's FLUSHDB does, but the clients' keys stay."""
    copy.redis().eval("return redis.call('DEL', unpack(KEYS))", len(OWN_KEYS), *OWN_KEYS)


def evict_own_keys(copy):
    """Redis evicts our keys and a part of some ballast, since no key of a client is as old."""
    server = copy.redis()
    copy.has_evicted = True
    server.eval(ADD_BALLAST, 0, 100_000)
    limit = server.info("memory")["used_memory"] - BALLAST_KEYS * BALLAST_KEY_BYTES // 2
    limit -= server.info("memory")["mem_not_counted_for_evict"]
    batch = server.pipeline(transaction=False)
    # Without a limit, keys with the same small integer share one object, and with it their age.
    batch.execute_command("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", "100gb",
                          "maxmemory-samples", 64, "maxmemory-eviction-tenacity", 100)
    batch.eval(AGE_KEYS, len(OWN_KEYS), *OWN_KEYS, 1_000_000)
    batch.execute_command("CONFIG", "SET", "maxmemory", limit)
    batch.execute_command("CONFIG", "SET", "maxmemory", 0, "maxmemory-policy", "noeviction")
    batch.eval(f"redis.call('SELECT', {BALLAST_DATABASE}) redis.call('FLUSHDB')", 0)
    batch.execute()


def has_label(copy):
    return copy.redis().exists(OWN_KEYS[0])
