"""What an operator meets in an incident: a Redis that refuses requests, clients that go on asking,
and a few hosts that are looked at from one without a proxy."""

import json
import os
import subprocess
import threading

from .. import env
from ..env import scaled, wait_for
from ..processes.agent import spec
from ..processes.servers import Redis

CTL = env.ROOT / "build" / env.BUILD / "twinringctl"
REFUSALS = ["READONLY", "OOM", "MISCONF", "NOAUTH", "LOADING"]
# A busy machine must not make a request time out.
PATIENT = {"timeout_ms": 20000, "probe_initial_ms": 100, "probe_max_ms": 200,
           "health": {"interval_ms": 1000, "timeout_ms": 1000, "fall": 3, "rise": 1}}


def ctl(*words, expect=None):
    """Run twinringctl without a source from the environment."""
    environment = {k: v for k, v in os.environ.items() if k != "TWINRING_SOURCE"}
    done = subprocess.run([CTL, *map(str, words)], capture_output=True, text=True, check=False,
                          timeout=scaled(60), env=environment, stdin=subprocess.DEVNULL)
    assert expect in (None, done.returncode), (words, done.returncode, done.stdout, done.stderr)
    return done


class RefusingRedis(Redis):
    """A real Redis, which begin() brings into the state in which it answers with one error."""

    def __init__(self, world):
        name = world.name("redis")
        super().__init__(world.dir, name, ["--dbfilename", f"{name}.rdb", "--rdbcompression", "no",
                                           "--enable-debug-command", "yes",
                                           "--loading-process-events-interval-bytes", "1024"])
        self.world, self.error, self.admin = world, None, None
        world.add(self).launch()

    def begin(self, error):
        self.error, self.admin = error, self.world.add(self.raw())
        if error == "READONLY":
            self.admin.resp("REPLICAOF", *self.world.redis(1)[0].addr)
        elif error == "OOM":
            self.set("maxmemory", 1)
        elif error == "MISCONF":
            (self.workdir / f"{self.name}.rdb").unlink(missing_ok=True)
            (self.workdir / f"{self.name}.rdb").mkdir()  # no file can take this place
            self.set("save", "1000 1")
            self.admin.resp("BGSAVE")
        elif error == "NOAUTH":
            self.set("requirepass", "secret")
            self.admin.resp("CLIENT", "KILL", "TYPE", "normal")
        else:
            self.admin.resp("DEBUG", "POPULATE", "5000", "filler", "1100")
            self.set("key-load-delay", 50000)
            self.world.add(self.raw()).send(b"DEBUG RELOAD\r\n")

    def end(self):
        if self.error == "READONLY":
            self.admin.resp("REPLICAOF", "NO", "ONE")
        elif self.error == "MISCONF":
            self.set("save", "")
            (self.workdir / f"{self.name}.rdb").rmdir()
        else:
            self.set(*{"OOM": ("maxmemory", 0), "NOAUTH": ("requirepass", ""),
                       "LOADING": ("key-load-delay", 0)}[self.error])

    def set(self, option, value):
        assert self.admin.resp("CONFIG", "SET", option, str(value)) == b"+OK\r\n"


class Writer(threading.Thread):
    """An application that writes 20 keys to each pool, again and again, whatever the answers."""

    def __init__(self, world, proxy, pools, every=0.2, protocol="redis"):
        super().__init__(daemon=True)
        self.connections = [world.add(proxy.raw(p, timeout=scaled(30))) for p in pools]
        self.halt, self.every = threading.Event(), every
        self.request = (b"*3\r\n$3\r\nSET\r\n$6\r\nkey-%02d\r\n$1\r\nv\r\n" if protocol == "redis"
                        else b"set key-%02d 0 0 1\r\nv\r\n")
        world.add(self).start()

    def run(self):
        batch = b"".join(self.request % i for i in range(20))
        try:
            while not self.halt.wait(self.every):
                for connection in self.connections:
                    connection.send(batch)
                    for _ in range(20):
                        connection.line()
        except (OSError, EOFError, AssertionError):  # the test has ended the proxy
            pass

    def stop(self):
        self.halt.set()
        self.join(scaled(40))


class Hosts:
    """Hosts web1, web2 and so on, each with an agent and a proxy. pools: {name: (protocol, servers,
    options)}. Only web1 coordinates, so that a test may end the others."""

    def __init__(self, world, plane, pools, count=2, proxy_options=None, **agent_options):
        self.plane, self.elsewhere = plane, world.dir / "no-proxies"
        for name, (protocol, servers, options) in pools.items():
            plane.set_spec(spec(protocol, servers, **{**PATIENT, "hash": "md5", **options}), name)
        self.agents = [plane.agent(id=f"web{i + 1}", coordinator=i == 0,
                                   **{"session_timeout_ms": 10000, **agent_options})
                       for i in range(count)]
        self.proxies = [plane.proxy(a, list(pools), threads=1,
                                    proxy_options=dict(proxy_options or {})) for a in self.agents]
        if count > 0:
            self.wait_well()

    def ctl(self, *words, expect=None):
        return ctl("--source", self.plane.source, "--run-dir", self.elsewhere, *words,
                   expect=expect)

    def pool(self, name):
        """As `status --json` has it."""
        return json.loads(self.ctl("status", name, "--json", expect=0).stdout)["pools"][0]

    def wait_status(self, *texts, expect):
        """What `status --check` prints, once it has these texts and this exit code."""
        def there():
            printed = self.ctl("status", "--check", expect=expect).stdout
            assert all(text in printed for text in texts), printed
            return printed
        return wait_for(there, 40, f"status to say {texts}", every=0.3)

    def wait_well(self):
        return self.wait_status("all up to date", expect=0)
