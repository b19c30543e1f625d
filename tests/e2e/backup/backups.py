"""Pools with keys of all types, and what a server or a snapshot holds."""

import json

from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.processes import programs
from harness.processes.ctl import RunningCtl

OK = b"+OK\r\n"
FAILED, USAGE, REFUSED = 1, 2, 3
REDIS = programs.identify("redis-server")
LIBRARY = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)"
NO_DELAY = ["--repl-diskless-sync-delay", "0"]
FAR_MS = 4_000_000_000_000
READS = {b"string": ("GET",), b"list": ("LRANGE", 0, -1), b"set": ("SMEMBERS",),
         b"hash": ("HGETALL",), b"zset": ("ZRANGE", 0, -1, "WITHSCORES")}


class Store(OperatedPool):
    """A storage pool whose servers each have `instances` processes."""

    def __init__(self, world, count, instances=1, program=REDIS, server_options=(), **options):
        made = programs.start(world, program, count * instances, [*NO_DELAY, *server_options])
        self.shards = [made[i * instances:(i + 1) * instances] for i in range(count)]
        entries = [{"name": f"s{i}", "host": first.host, "port": first.port,
                    **({"replicas": [r.text for r in rest]} if rest else {})}
                   for i, (first, *rest) in enumerate(self.shards)]
        super().__init__(world, "redis", entries, **{"mode": "storage", **options})
        if instances > 1:
            self.wait_protected()

    def wait_protected(self):
        self.wait(lambda: self.try_ctl("status", "--check").returncode == 0, "protected servers")

    def ask(self, *commands):
        with self.proxies[0].raw(timeout=60) as c:
            return c.resp_all(commands)

    def fill(self, count=40, database=0):
        commands = [("SELECT", database), ("SET", b"binary \0\r\n\xff", b"\0\xff"), ("SET", "", "")]
        for i in range(count):
            commands += [
                ("SET", f"string:{i}", i), ("SET", f"timed:{i}", i, "PXAT", FAR_MS + i),
                ("RPUSH", f"list:{i}", *range(200)), ("SADD", f"set:{i}", "a", i),
                ("HSET", f"hash:{i}", "a", i), ("ZADD", f"zset:{i}", "1.5", "a", i, "b"),
                ("PFADD", f"hll:{i}", "a", i), ("XADD", f"stream:{i}", "1-1", "f", i),
                ("XADD", f"stream:{i}", "2-1", "f", i), ("XGROUP", "CREATE", f"stream:{i}", "g", 0),
                ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", f"stream:{i}", ">")]
        errors = [reply for reply in self.ask(*commands) if reply.startswith(b"-")]
        assert not errors, errors[:3]

    def primaries(self):
        return [next((i for i in shard if i.text == self.record(f"s{n}").get("primary")), shard[0])
                for n, shard in enumerate(self.shards)]

    def contents(self):
        return contents_of(self.primaries())

    def save(self):
        folder = self.world.dir / self.world.name("backup")
        self.ctl("backup", "p", folder)
        return folder

    def fails(self, code, *words):
        """What the command says, which must end with this exit status."""
        done = self.try_ctl(*words)
        assert done.returncode == code, (done.stdout, done.stderr)
        return done.stderr

    def begin_ctl(self, *words):
        return RunningCtl(self.world, "--source", f"file:{self.tree}", *words)


def value_of(c, key):
    kind = c.resp("TYPE", key)[1:-2]
    if kind == b"stream":
        return kind, c.resp("XINFO", "STREAM", key, "FULL")
    name, *more = READS[kind]
    value = decode(c.resp(name, key, *more))
    return kind, sorted(value) if kind in (b"set", b"hash") else value


def contents_of(servers):
    """{(database, key): (type, value, deadline)}, without Twinring's own keys."""
    found = {}
    for server in servers:
        with server.raw(timeout=60) as c:
            for database in range(16):
                c.resp("SELECT", database)
                for key in decode(c.resp("KEYS", "*")):
                    if not key.startswith(b"twinring:"):
                        assert (database, key) not in found
                        found[database, key] = *value_of(c, key), c.resp("PEXPIRETIME", key)
    return found


def manifest_of(folder):
    return json.loads((folder / "manifest.json").read_text())


def snapshot_contents(world, folder, program=REDIS):
    servers = [programs.start(world, program, 1, ["--dir", folder, "--dbfilename", s["file"]])[0]
               for s in manifest_of(folder)["shards"]]
    return contents_of(servers)


class HeldRestore:
    """A restore that waits before its second snapshot, until go_on()."""

    def __init__(self, target, folder, *options):
        base = target.world.dir / target.world.name("reader")
        self.waits, self.may_go_on = base.with_suffix(".waits"), base.with_suffix(".go")
        base.write_text(f"""#!/bin/sh
            if [ -e {base}.first ]; then
                touch {self.waits}
                for i in $(seq 3000); do [ -e {self.may_go_on} ] || sleep 0.1; done
            fi
            touch {base}.first
            exec redis-server "$@"
            """)
        base.chmod(0o755)
        self.ctl = target.begin_ctl("restore", folder, "p", "--server", base, *options)
        wait_for(self.waits.exists, 60, "the second snapshot")

    def go_on(self):
        self.may_go_on.touch()
        return self.ctl.exit_code()
