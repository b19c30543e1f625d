"""Three hosts under load, and four reasons why a pool is slow: a slow server, a hot key, a client
with large values, and a slow script. The host web3 has no part in any of them."""

import threading

from harness.env import scaled, wait_for
from harness.faults.relay import ChaosRelay
from harness.pools.incidents import Hosts

HOT_KEY, LARGE_KEY, SCRIPT_KEY = "banner:home", "report:2024", "ranking"
LARGE_BYTES = 900_000
# It takes 100 ms by the server's clock.
SCRIPT = """local function now() local t = redis.call('TIME') return t[1] * 1e6 + t[2] end
local stop = now() + 1e5
while now() < stop do end
return 1"""


def request(*words):
    encoded = [w if isinstance(w, bytes) else str(w).encode() for w in words]
    return b"*%d\r\n" % len(encoded) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in encoded)


class Repeater(threading.Thread):
    """Sends batch(round) again and again: a list of requests whose replies have one line."""

    def __init__(self, world, proxy, pool, batch, every, name=None):
        super().__init__(daemon=True)
        self.connection = world.add(proxy.raw(pool, timeout=scaled(30)))
        self.batch, self.every, self.halt = batch, every, threading.Event()
        if name:
            self.connection.resp("CLIENT", "SETNAME", name)
        world.add(self).start()

    def run(self):
        try:
            for number in range(10**6):
                requests = self.batch(number)
                self.connection.send(b"".join(requests))
                for _ in requests:
                    self.connection.line()
                if self.halt.wait(self.every):
                    return
        except (OSError, EOFError, AssertionError):  # the test has ended the proxy
            pass

    def stop(self):
        self.halt.set()
        self.join(scaled(40))


def spread(number):
    """Reads of keys that no other request has."""
    return [request("GET", f"user:{number}:{i}") for i in range(20)]


def hot(_number):
    return [request("GET", HOT_KEY)] * 100


class ClosedHosts(Hosts):
    """The agents and twinringctl have a digest. The tree began open. The proxies show keys."""

    def __init__(self, world, plane, pools, count):
        self.digest = world.dir / "digest"
        self.digest.write_text("ops:secret\n")
        self.digest.chmod(0o600)
        super().__init__(world, plane, pools, count, {"page_keys": True},
                         digest_file=str(self.digest))

    def ctl(self, *words, expect=None):
        return super().ctl("--digest-file", self.digest, *words, expect=expect)


class Culprits:
    """The pool cache gets the slow server s1 and the hot key, and the pool store the other two."""

    def __init__(self, world, plane):
        # All have a relay, so that a busy machine slows them down alike.
        caches = [world.add(ChaosRelay(server.addr)) for server in world.redis(3)]
        self.world, self.way = world, caches[1]
        self.hosts = ClosedHosts(
            world,
            plane,
            {"cache": ("redis", caches, {}), "store": ("redis", world.redis(1), {})},
            3,
        )
        for proxy in self.hosts.proxies[:2]:
            Repeater(world, proxy, "cache", spread, 0.1)
        Repeater(world, self.hosts.proxies[2], "store", spread, 0.2)
        wait_for(
            lambda: all(
                p.stats()["cache"]["reads"] + p.stats()["store"]["reads"] > 0
                for p in self.hosts.proxies
            ),
            20,
            "load",
        )

    def begin(self):
        web1, web2, _ = self.hosts.proxies
        self.way.down.delay = 0.3
        Repeater(self.world, web1, "cache", hot, 0.1, "frontend")
        Repeater(
            self.world,
            web2,
            "store",
            lambda _: [request("SET", LARGE_KEY, b"x" * LARGE_BYTES)],
            1,
            "exporter",
        )
        Repeater(
            self.world, web1, "store", lambda _: [request("EVAL", SCRIPT, 1, SCRIPT_KEY)], 2, "cron"
        )

    def wanted(self):
        """{kind: a pattern for its sentence}"""
        with self.hosts.proxies[0].control() as c:
            server = c.call("route.trace", pool="cache", key=HOT_KEY)["server"]
        return {
            "server": r"s1 is slow: \d+ ms for a request, other servers [\d.]+ ms, "
            r"on web1 and web2",
            "key": rf"{HOT_KEY} is hot: \d+ % of all keys, [\d.]+ requests/s, "
            rf"server {server}, on web1",
            "value": rf"set sent 900 kB, key {LARGE_KEY}, server s0, "
            r"client 127\.0\.0\.1:\d+ \(exporter\), on web2",
            "script": r"eval takes \d+ ms on average, [\d.]+ calls/s; the slowest took \d+ ms, "
            rf"key {SCRIPT_KEY}, server s0, client 127\.0\.0\.1:\d+ \(cron\), on web1",
        }
