"""A Redis storage pool with agents and proxies, and one more server that will join it."""

from ..env import scaled, wait_for
from ..processes.agent import spec

KEYS = 300


class Growth:
    """Redis servers as a store, one of which is to join; agents with a proxy each."""

    def __init__(self, world, plane, n_agents=3, servers=4, agent_options=None, **options):
        self.world, self.plane = world, plane
        self.servers = world.redis(servers)
        self.options = {"mode": "storage", "transition": "two_ring", **options}
        self.old, self.new = self.servers[:-1], self.servers
        self.set(self.old)
        self.agents = plane.agents(n_agents, **(agent_options or {}))
        self.proxies = [plane.proxy_unstarted(a).begin() for a in self.agents]
        for p in self.proxies:
            wait_for(lambda p=p: p.ready, 10, "a proxy to be ready")
        plane.wait_status("ok")
        self.fill()

    def set(self, servers, **options):
        self.plane.set_spec(spec("redis", servers, **{**self.options, **options}))

    def fill(self):
        with self.proxies[0].raw() as c:
            assert c.resp_all([("SET", f"k{i}", f"v{i}") for i in range(KEYS)]) == [b"+OK\r\n"] * KEYS

    def check(self):
        """Every key is there, by every living proxy, and at exactly one server."""
        for p in self.proxies:
            if not p.alive():
                continue
            with p.raw() as c:
                for i, got in enumerate(c.resp_all([("GET", f"k{i}") for i in range(KEYS)])):
                    assert got == b"$%d\r\nv%d\r\n" % (len(f"v{i}"), i), (i, got)
        there = [int(s.call("EXISTS", *(f"k{i}" for i in range(KEYS))).strip(b":\r\n")) for s in self.servers]
        assert sum(there) == KEYS, f"{sum(there)} copies of {KEYS} keys"
        return there[-1]

    def phase(self):
        t = (self.plane.state() or {}).get("transition")
        return t["phase"] if t and "phase" in t else None

    def stable(self):
        s = self.plane.state()
        return s and not s.get("transition") and s

    def wait_stable(self, seconds=30):
        return wait_for(self.stable, scaled(seconds), "the transition to end", every=0.05)

    def wait_phase(self, phase, seconds=15):
        wait_for(lambda: self.phase() == phase, scaled(seconds), f"phase {phase}")

    def wish(self, what):
        self.plane.put("pools/p/wish", {"epoch": self.plane.state()["epoch"], "wish": what})

    def coordinator(self):
        first = min(self.plane.names("lock/coordinator"), key=lambda name: name[-10:])
        leader = self.plane.read(f"lock/coordinator/{first}")
        return next(a for a in self.agents if a.id == leader["id"])
