"""A small cluster that runs with the programs of any release, and can be saved and restored.

Its tree is a directory. Its servers listen on Unix sockets below /proc/self/cwd, and every program
runs in the cluster's folder. So the addresses in a saved tree are valid in any other folder.
"""

import json
import os
import subprocess
from pathlib import Path

import pytest
import redis
import yaml

from .. import env
from ..processes.agent import Agent, FollowingProxy
from ..processes.proxy import Proxy
from ..processes.servers import Memcached, Redis

RELEASES = env.ROOT / "tests/data/releases"
KEYS = [f"key{i}" for i in range(90)]
# Pools and their servers. `pages`, `sessions` and `limits` are imported from a nutcracker.yml.
POOLS = {"pages": ["m0", "m1"], "sessions": ["r0", "r1"], "orders": ["s0", "s1"], "limits": ["c0"]}
JOINING = {"pages": "m2", "sessions": "r2", "orders": "s2"}
# The files and folders that the programs write.
WRITTEN = ["tree", "host1.state", "host1.run/proxy1.sock.topology*", "deletes", "backup"]


def address(server):
    return f"/proc/self/cwd/{server}.sock"


def value_of(pool, key):
    return f"{pool} has {key}".encode()


class UnixMemcached(Memcached):
    @property
    def addr(self):
        return str(self.workdir / f"{self.name}.sock")

    def arguments(self):
        user = ["-u", "root"] if os.geteuid() == 0 else []
        return [env.program("memcached"), "-s", self.addr, "-t", 1, "-m", 16, *user]

    def dump(self):
        with self.raw() as c:
            found = {key: c.mc_get(key.encode()) for key in KEYS}
        return {key: value.decode() for key, value in found.items() if value is not None}

    def count(self):
        return len(self.dump())

    def load(self, data):
        with self.raw() as c:
            for key, value in data.items():
                assert c.mc_set(key.encode(), value.encode()) == b"STORED\r\n"


class UnixRedis(Redis):
    """In a dump, RUN_ID stands for the process: an upgrade does not restart the servers."""

    @property
    def addr(self):
        return str(self.workdir / f"{self.name}.sock")

    def arguments(self):
        return [env.program("redis-server"), "--port", 0, "--unixsocket", self.addr, "--save", ""]

    def connect(self):
        return redis.Redis(unix_socket_path=self.addr, decode_responses=True)

    def dump(self):
        with self.connect() as r:
            read = {"string": r.get, "hash": r.hgetall, "set": lambda k: sorted(r.smembers(k))}
            types = {key: r.type(key) for key in r.keys()}  # "none": deleted meanwhile
            data = {key: read[kind](key) for key, kind in types.items() if kind != "none"}
            return json.loads(json.dumps(data).replace(r.info()["run_id"], "RUN_ID"))

    def count(self):
        return int(self.call("EXISTS", *KEYS)[1:])

    def load(self, data):
        with self.connect() as r:
            data = json.loads(json.dumps(data).replace("RUN_ID", r.info()["run_id"]))
            for key, value in data.items():
                if isinstance(value, str):
                    r.set(key, value)
                elif isinstance(value, dict):
                    r.hset(key, mapping=value)
                else:
                    r.sadd(key, *value)


class Site:
    """The servers run from the start. The caller launches `agent` and `proxy`."""

    listeners = list(POOLS)

    def __init__(self, world, programs=env.PROXY.parent):
        self.world, self.dir, self.programs = world, world.dir, Path(programs)
        self.servers = {name: world.add(server) for name, server in self.make_servers().items()}
        for server in self.servers.values():
            server.argv = server.arguments()
            server.start()
        for server in self.servers.values():
            server.wait_up()
        self.source = f"file:{self.dir}/tree"
        self.agent = world.add(Agent(self.dir, "host1", self.source, nanny=True))
        self.agent.argv[0] = self.programs / "twinring-agent"
        self.agent.write_config()
        self.proxy = world.add(FollowingProxy(self.dir, "proxy1", self.agent.run_dir,
                                              self.listeners, threads=1))
        self.proxy.argv[0] = self.programs / "twinring-proxy"

    def make_servers(self):
        names = [name for pool in POOLS.values() for name in pool] + list(JOINING.values())
        return {name: (UnixMemcached if name[0] == "m" else UnixRedis)(self.dir, name)
                for name in names}

    def run(self, program, *words):
        return subprocess.run([self.programs / program, *map(str, words)], cwd=self.dir, text=True,
                              capture_output=True, timeout=env.patience(30))

    def try_ctl(self, *words):
        return self.run("twinringctl", "-s", self.source, "--run-dir", self.agent.run_dir, *words)

    def ctl(self, *words):
        done = self.try_ctl(*words)
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return done.stdout

    def status(self):
        return {p["pool"]: p for p in json.loads(self.ctl("status", "--json"))["pools"]}

    def found(self):
        """Makes the pools as an operator of the first release did, and fills them."""
        nutcracker = {pool: {"listen": f"127.0.0.1:{22121 + i}", "hash": "md5", "timeout": 5000,
                             "redis": pool != "pages", "auto_eject_hosts": pool == "limits",
                             "servers": [f"{address(s)}:1 {s}" for s in POOLS[pool]]}
                      for i, pool in enumerate(["pages", "sessions", "limits"])}
        (self.dir / "nutcracker.yml").write_text(yaml.safe_dump(nutcracker))
        self.ctl("init")
        self.ctl("import", "nutcracker.yml", "--mode=cache")  # for `limits` alone
        servers = json.dumps([f"{address(s)}:1 {s}" for s in POOLS["orders"]])
        self.ctl("pool", "add", "orders", "protocol=redis", "mode=storage", "hash=md5",
                 "timeout_ms=5000", f"servers={servers}")
        for pool in JOINING:  # slow enough to be caught in the middle
            self.ctl("pool", "set", pool, "moving.keys_per_s=8", "lease_ms=2000")
        self.agent.launch()
        self.proxy.launch()
        self.wait_at_rest()
        for pool in POOLS:
            with self.proxy.raw(pool) as c:
                for key in KEYS:
                    if pool == "pages":
                        assert c.mc_set(key.encode(), value_of(pool, key)) == b"STORED\r\n"
                    else:
                        assert c.resp("SET", key, value_of(pool, key)) == b"+OK\r\n"

    def wait_at_rest(self):
        def rests():
            pools = self.status()
            assert {p["state"] for p in pools.values()} == {"ok"}, pools
            return self.proxy.ready and set(self.proxy.shown()["pools"]) == set(POOLS)
        env.wait_for(rests, 30, "all pools to be ok", every=0.1)

    def expand(self):
        for pool, server in JOINING.items():
            self.ctl("expand", pool, f"{address(server)}:1", server)

    def state(self, pool):
        return json.loads((self.dir / f"tree/pools/{pool}/state").read_text())

    def keys_at_new_servers(self):
        return [self.servers[name].count() for name in JOINING.values()]

    def unreadable(self):
        """The keys that the proxy does not answer with their values. A wrong answer of Redis that
        is no error fails the test at once, also inside wait_for()."""
        wrong = []
        for pool in self.listeners:
            with self.proxy.raw(pool) as c:
                for key in KEYS:
                    value = value_of(pool, key)
                    if pool == "pages":
                        good = c.mc_get(key.encode()) == value
                    else:
                        reply = c.resp("GET", key)
                        good = reply == b"$%d\r\n%s\r\n" % (len(value), value)
                        if not good and not reply.startswith(b"-"):
                            pytest.fail(f"{pool}: {key} is {reply!r}")
                    wrong += [] if good else [(pool, key)]
        return wrong

    def spooling_proxy(self):
        """A proxy on its own that keeps the deletes for m0 on disk while that server is down."""
        proxy = self.world.add(Proxy(self.dir, "spooler", config_path=self.dir / "spooler.yml"))
        proxy.argv[0] = self.programs / "twinring-proxy"
        proxy.config_path.write_text(yaml.safe_dump({
            "proxy": {"threads": 1, "spool": str(self.dir / "deletes")},
            "listeners": [{"listen": "127.0.0.1:0", "route": "r"}],
            "routes": {"r": "SpoolRoute|PoolRoute|p"},
            "pools": {"p": {"servers": [f"{address('m0')}:1"]}}}))
        return proxy.launch()

    def save(self):
        """Kills the agent and the proxy. Returns their files and the data of the servers."""
        for program in (self.agent, self.proxy):
            if program.alive():
                program.kill()
        tops = [top for pattern in WRITTEN for top in self.dir.glob(pattern)]
        paths = [p for top in tops for p in (top, *top.rglob("*"))]
        return {
            "folders": sorted(str(p.relative_to(self.dir)) for p in paths if p.is_dir()),
            "files": {str(p.relative_to(self.dir)): {
                "text": p.read_bytes().decode("latin-1"), "mode": oct(p.stat().st_mode & 0o777),
                "mtime_ns": p.stat().st_mtime_ns} for p in paths if p.is_file()},
            "servers": {name: server.dump() for name, server in self.servers.items()}}

    def restore(self, saved):
        for folder in saved["folders"]:
            (self.dir / folder).mkdir(mode=0o750, exist_ok=True)
        for name, file in saved["files"].items():
            path = self.dir / name
            path.write_bytes(file["text"].encode("latin-1"))
            path.chmod(int(file["mode"], 8))
            # In the tree another time means an edit. Elsewhere an old time means outdated.
            if name.startswith("tree/"):
                os.utime(path, ns=(file["mtime_ns"], file["mtime_ns"]))
        for name, data in saved["servers"].items():
            self.servers[name].load(data)
