"""A proxy whose `single` pool `p` loses database 3 to the pool `new`. The test sends the
topologies, as an agent would."""

from harness.clients.wire import command, decode
from harness.env import patience, scaled, wait_for
from harness.processes.agent import FollowingProxy
from harness.processes.proxy import Control

OK, QUEUED, NIL = b"+OK\r\n", b"+QUEUED\r\n", b"$-1\r\n"
N = 3
PAUSE_S = 0.15  # long enough for a request that is not held to be answered


def ask(server, database, *words):
    with server.client() as c:
        return decode(c.resp_all([("SELECT", database), words])[1])


def entries(servers):
    return [s if isinstance(s, dict) else {"name": f"s{i}", "host": s.host, "port": s.port}
            for i, s in enumerate(servers)]


class SplitRig:
    """`old` and `new` are the servers. The options are those of `p`."""

    def __init__(self, world, relayed=False, password=None, **options):
        self.world = world
        self.old, self.new = world.redis(2, password=password)
        self.relay = world.relay(self.old.addr) if relayed else None
        self.common = {"protocol": "redis", "failover": "error", "allow_flush": True,
                       "timeout_ms": int(scaled(20000)), "gutter_ms": 0}
        if password:
            (world.dir / "password").write_text(password)
            self.common["auth"] = {"password_file": str(world.dir / "password")}
        self.old_pool = {**self.common, "distribution": "single", **options,
                         "servers": entries([self.relay or self.old])}
        self.new_pool = {**self.common, "redis_db": N, "split_from": "p", "hash_tag": "{}",
                         "on_error": "close", "servers": entries([self.new])}
        self.version = 0
        run_dir = world.dir / "run"
        run_dir.mkdir()
        self.proxy = world.add(FollowingProxy(world.dir, "fp", run_dir, ["p"], threads=1)).begin()
        wait_for(self.proxy.hello, scaled(10), "the control socket")
        self.control = world.add(Control(self.proxy.control_path))
        self.push()
        wait_for(lambda: self.proxy.ready, scaled(10), "the proxy")

    def push(self, fenced=False, mapped=False, has_new=None, **more):
        self.version += 1
        pools = {"p": dict(self.old_pool)}
        if fenced:
            pools["p"]["fenced_database"] = N
        if mapped:
            pools["p"]["databases"] = {str(N): "new"}
        if mapped if has_new is None else has_new:
            pools["new"] = self.new_pool
        self.control.call("topology.apply", lineage="l", version=self.version, pools=pools, **more)

    def is_drained(self):
        return self.proxy.hello()["topology"]["drained"]

    def wait_drained(self):
        wait_for(self.is_drained, patience(20), "the acknowledgement")

    def client(self, database=0, *login):
        c = self.world.add(self.proxy.raw("p"))
        if login:
            assert c.resp("AUTH", *login) == OK
        assert c.resp("SELECT", database) == OK
        return c

    def blocked(self, database, *words):
        before = self.blocked_count()
        c = self.client(database).send(command(*words))
        wait_for(lambda: self.blocked_count() > before, patience(10), "the client to block")
        return c

    def blocked_count(self):
        return self.proxy.metric("twinring_pool_blocked_clients")

    def watch_old(self):
        """Returns a function that lists what the old server has run in database N since."""
        monitor = self.world.add(self.old.client())
        assert monitor.resp("MONITOR") == OK

        def seen():
            self.old.call("ECHO", "the end")
            lines = monitor.until(b'"the end"\r\n').splitlines()
            return [line for line in lines if b"[%d " % N in line]
        return seen
