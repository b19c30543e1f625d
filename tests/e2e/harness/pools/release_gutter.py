"""A cluster with the features of 0.5.0: caches with a gutter, and scripts for every server."""

from pathlib import Path
from typing import Any

import yaml

from .. import env
from ..checkers import offered
from .gutter import Client
from .release import KEYS, POOLS, Site, address

PROTOCOLS = {"pages": "memcached", "sessions": "redis"}
AWAY = {"pages": "m0", "sessions": "r0"}  # the server of each pool that misses changes
GUTTER_MS = 3600000
ALL_KEYS = [key.encode() for key in KEYS]
# While the servers are away, a client deletes or overwrites these keys.
DELETED, OVERWRITTEN, UNTOUCHED = ALL_KEYS[0::3], ALL_KEYS[1::3], ALL_KEYS[2::3]
COMMANDS = ["status", "status pages", "servers pages", "top pages --once", "pool show sessions",
            "pool show sessions --effective", "export sessions"]


class GutteredSite(Site):
    """The proxy has a `spool` folder. Probes are off: an ejection would hide the gutter."""

    listeners = list(PROTOCOLS)
    options: dict[str, Any] = {"timeout_ms": 5000, "gutter_ms": GUTTER_MS}
    redis_options = {"broadcast_scripts": True}

    def __init__(self, world: Any, programs: Path = env.PROXY.parent) -> None:
        super().__init__(world, programs)
        self.spool = self.dir / "deletes"
        self.proxy.proxy_options = {"spool": str(self.spool)}

    def make_servers(self) -> dict[str, Any]:
        return {name: server for name, server in super().make_servers().items()
                if any(name in POOLS[pool] for pool in PROTOCOLS)}

    def found(self) -> None:
        self.ctl("init")
        for pool, protocol in PROTOCOLS.items():
            (self.dir / "spec.yml").write_text(yaml.safe_dump({
                "protocol": protocol, "mode": "cache", "hash": "md5", "health": {"probe": "none"},
                **self.options, **(self.redis_options if protocol == "redis" else {}),
                "servers": [f"{address(name)}:1 {name}" for name in POOLS[pool]]}))
            self.ctl("pool", "apply", pool, "--from", "spec.yml")
        self.agent.launch()
        self.proxy.launch()
        self.wait_content()
        for pool in PROTOCOLS:
            self.client(pool).set_all(ALL_KEYS, b"old")

    def client(self, pool: str) -> Any:
        return self.world.add(Client(self.proxy.raw(pool), PROTOCOLS[pool]))

    def wait_content(self) -> None:
        """Until all servers are in the rings, no key moves, and no delete is pending."""
        def is_content() -> bool:
            self.ctl("status", "--check")
            assert {pool["state"] for pool in self.status().values()} == {"ok"}
            shown = self.proxy.shown()
            return (set(shown["pools"]) == set(PROTOCOLS) and not shown.get("transitions")
                    and all(self.proxy.ring(pool) == set(POOLS[pool]) for pool in PROTOCOLS)
                    and not self.reports())
        env.wait_for(is_content, 60, "all pools to be ok", every=0.1)

    def reports(self) -> list[Path]:
        """The nodes pools/POOL/gutter/SERVER/AGENT."""
        return list(self.dir.glob("tree/pools/*/gutter/*/[!.]*"))

    def miss_changes(self) -> None:
        """Kills the servers of AWAY, changes keys, and waits until the tree says so."""
        for pool, name in AWAY.items():
            self.servers[name].kill()
            client = self.client(pool)
            client.delete_all(DELETED)
            client.set_all(OVERWRITTEN, b"new")

        def is_reported() -> bool:
            pools = self.status()
            return all(pools[pool].get("gutter", {}).get(name, {}).get("waiting_deletes")
                       for pool, name in AWAY.items())
        env.wait_for(is_reported, 30, "the reports of the pending deletes", every=0.1)

    def names(self) -> set[str]:
        """What the programs offer only while keys are at the gutter: see offered.py."""
        return set(offered.pages(self)).union(*(offered.json_of(self, c) for c in COMMANDS))


class RestartingSite(GutteredSite):
    """As of 0.6.0. The proxy has no `spool` folder, and saves its pending deletes when it stops."""

    redis_options = {"gutter_on_hangup": True}

    def __init__(self, world: Any, programs: Path = env.PROXY.parent) -> None:
        super().__init__(world, programs)
        self.proxy.proxy_options = {}
        self.saved_deletes = self.agent.run_dir / "proxy1.sock.topology.deletes"


class DefaultSite(GutteredSite):
    """As of 0.7.0. The specs state no option, and the proxy has no `spool` folder."""

    options: dict[str, Any] = {}
    redis_options: dict[str, bool] = {}

    def __init__(self, world: Any, programs: Path = env.PROXY.parent) -> None:
        super().__init__(world, programs)
        self.proxy.proxy_options = {}
