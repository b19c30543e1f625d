"""A cache with a gutter whose servers the test can cut off. They keep their keys meanwhile."""

from ..clients.wire import command, decode
from ..env import wait_for
from ..processes.proxy import pool

COPY = b"twinring:gutter:"


def key_at(proxy, server):
    """A key that this server owns in the pool p. The proxy may have its pools from an agent."""
    with proxy.control() as control:
        return next(key.encode() for key in map("key{}".format, range(200))
                    if control.call("route.trace", pool="p", key=key)["server"] == server)


class Client:
    """get, set and delete in either protocol. Any error is an AssertionError."""

    def __init__(self, raw, protocol):
        self.raw, self.is_redis = raw, protocol == "redis"

    def close(self):
        self.raw.close()

    def setting(self, key, value):
        if self.is_redis:
            return command("SET", key, value)
        return b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value)

    def set_all(self, keys, value):
        self.raw.send(b"".join(self.setting(key, value) for key in keys))
        assert {self.raw.line() for _ in keys} <= {b"+OK\r\n", b"STORED\r\n"}

    def delete_all(self, keys):
        self.raw.send(b"".join(command("DEL", key) if self.is_redis else b"delete %s\r\n" % key
                               for key in keys))
        assert {self.raw.line() for _ in keys} <= {b":0\r\n", b":1\r\n", b"DELETED\r\n",
                                                   b"NOT_FOUND\r\n"}

    def get(self, key):
        if not self.is_redis:
            return self.raw.mc_get(key)
        value = decode(self.raw.resp("GET", key))
        assert not isinstance(value, Exception), value
        return value

    def values(self, keys):
        """The values that these keys have, as a set."""
        return {self.get(key) for key in keys}

    def flush(self):
        if self.is_redis:
            return self.raw.resp("FLUSHDB") == b"+OK\r\n"
        return self.raw.mc(b"flush_all\r\n") == b"OK\r\n"


class GutterSite:
    """Each proxy has its own relay to each server, so that hosts can disagree."""

    def __init__(self, world, protocol, servers=3, server_options=(), **options):
        self.world, self.protocol = world, protocol
        self.servers = world.servers(protocol, servers, options=server_options)
        self.options = {"gutter_ms": 60000, "allow_flush": True, **options}
        self.relays = {}
        self.proxy = None

    def start(self, threads=2, has_relays=True, **kw):
        """One more proxy. The first is `self.proxy`."""
        relays = [self.world.relay(s.addr) for s in self.servers if has_relays]
        spec = pool(self.protocol, relays or self.servers, **self.options)
        proxy = self.world.proxy({"p": spec}, threads=threads, **kw)
        self.relays[proxy] = relays
        self.proxy = self.proxy or proxy
        return proxy

    def client(self, proxy=None):
        return self.world.add(Client((proxy or self.proxy).raw(), self.protocol))

    def direct(self, server):
        return self.world.add(Client(self.servers[server].raw(), self.protocol))

    def keys(self, server, count=20, prefix=b"key"):
        """So many keys that this server owns."""
        names = [b"%s%d" % (prefix, i) for i in range(count * len(self.servers) * 4 + 50)]
        where = self.proxy.where("p", names)
        found = [name for name in names if where[name] == b"s%d" % server][:count]
        assert len(found) == count
        return found

    def relays_of(self, server, proxy):
        return [r[server] for p, r in self.relays.items() if proxy in (None, p)]

    def cut(self, server, proxy=None):
        for relay in self.relays_of(server, proxy):
            relay.refuse()
            relay.drop_all("reset")

    def mend(self, server, proxy=None):
        for relay in self.relays_of(server, proxy):
            relay.listen()

    def wait_calm(self):
        """No server is away, and all deletes are done. The gauges follow within a second."""
        def is_calm():
            return not any(p.metric("twinring_server_" + name) for p in self.relays if p.ready
                           for name in ("tko_workers", "away", "waiting_deletes",
                                        "waiting_copy_deletes"))
        wait_for(is_calm, 30, "all deletes")

    def copies(self, server):
        """The names of the copies at this server."""
        with self.servers[server].raw() as c:
            if self.protocol == "redis":
                return decode(c.resp("KEYS", COPY + b"*"))
            lines = c.send(b"lru_crawler metadump hash\r\n").until(b"END\r\n").split(b"\n")
        return [line.split()[0][4:] for line in lines if line.startswith(b"key=twinring%3Agutter")]

    def all_copies(self):
        return [name for i in range(len(self.servers)) for name in self.copies(i)]
