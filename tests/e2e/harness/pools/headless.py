"""A cache whose servers are the addresses of one name, as behind a headless Service. Needs root."""

import json
import urllib.request

from ..checkers.advice import Client, Operator
from ..env import free_port
from ..faults.dns import Dns
from ..processes.agent import Agent, FollowingProxy
from ..processes.servers import Memcached

SERVICE = "cache.test"
HEALTH = {"interval_ms": 500, "timeout_ms": 500, "fall": 3, "rise": 1}


class Headless:
    """Three servers on one port, at 127.0.0.2 to 127.0.0.4."""

    def __init__(self, world, kind=Memcached):
        self.dns = world.add(Dns(world))
        self.servers = []
        port = free_port("127.0.0.2")
        for i in range(3):
            server = world.add(kind(world.dir, f"pod{i}"))
            server.host, server.port = f"127.0.0.{i + 2}", port
            server.argv = server.arguments()
            self.servers.append(server.restart())
        self.dns.names[SERVICE] = [server.addr[0] for server in self.servers]
        self.source = {"host": SERVICE, "port": port, "interval_ms": 100, "settle_ms": 200}


def keep_reading(world, proxy):
    client = world.add(Client(proxy, lambda c: [c.mc_get(b"key-%d" % i) for i in range(30)]))
    client.start()


def page_of(process):
    """The document behind the web page of an agent or a proxy."""
    with urllib.request.urlopen(f"http://{process.ready['metrics']}/status.json") as answer:
        return json.load(answer)


class HeadlessSite(Operator):
    """A tree in files, an agent, a proxy, and the pool p."""

    def __init__(self, world, pods, nanny=False, **options):
        super().__init__(world, f"file:{world.dir / 'tree'}")
        self.world, self.pods = world, pods
        (world.dir / "spec.json").write_text(json.dumps(
            {"dns": pods.source, "hash": "murmur", "gutter_ms": 0, "health": HEALTH, **options}))
        self.ctl("init")
        self.ctl("pool", "add", "p", "--from", world.dir / "spec.json")
        self.agent = world.add(Agent(world.dir, "agent", self.environment["TWINRING_SOURCE"],
                                     run=pods.dns.run, nanny=nanny)).launch()
        self.proxy = world.add(FollowingProxy(world.dir, "proxy", self.agent.run_dir, ["p"],
                                              threads=1)).launch()

    def here(self, *words):
        """A command that may ask the proxies of this host, with its blanks evened out."""
        return " ".join(self.ctl("--run-dir", self.agent.run_dir, *words).split())

    def screens(self):
        """A function for each screen, which returns its text."""
        return [lambda: self.here("status"), lambda: self.here("servers"),
                lambda: self.here("top", "--once"), lambda: self.here("top", "--once", "--fleet"),
                lambda: self.here("status", f"--socket={self.proxy.control_path}"),
                lambda: json.dumps(page_of(self.agent)), lambda: json.dumps(page_of(self.proxy))]
