"""The two contenders of life.py, and what an operator does to change their servers."""

from pathlib import Path
from typing import Any

import yaml  # type: ignore[import]
from cache_site import POOL, Host, Server, Site, TwinringSite
from program import Program, wait_until


class Twinring(TwinringSite):
    def coordinator(self) -> Host:
        name = wait_until(lambda: self.status()["coordinator"], 30, "a coordinator")
        return next(host for host in self.hosts if host.name == name)

    def expand(self, server: Server) -> None:
        self.ctl("expand", POOL, server.address, server.name)

    def replace(self, servers: list[Server]) -> None:
        self.ctl("replace", POOL, *(word for s in servers for word in (s.name, s.address)))

    def failures(self, host: Host) -> int:
        """Also those that `on_error: miss` hides."""
        return self.stats(host)[POOL]["failed_requests"]


class Nutcracker(Site):
    def start(self, _build: Path, _pool_options: list[str]) -> None:
        for host in self.hosts:
            self.restart(host)

    def restart(self, host: Host) -> None:
        pool: dict[str, Any] = {
            "listen": f"{host.listen} 0600", "redis": self.protocol == "redis",
            "auto_eject_hosts": True, "timeout": 500,
            "servers": [f"{s.address}:1 {s.name}" for s in self.ring.values()]}
        config = host.folder / "nutcracker.yml"
        config.write_text(yaml.safe_dump({POOL: pool}))
        argv = ["nutcracker", "-c", config, "-a", host.stats[0], "-s", host.stats[1]]
        proxy = host.programs.setdefault("proxy", Program(host.name, argv, self.logs / host.name))
        proxy.kill()
        proxy.start()
        wait_until(host.listens, 60, "nutcracker")

    def coordinator(self) -> Host:
        """The first host, which is also the one that Twinring elects."""
        return self.hosts[0]

    def expand(self, server: Server) -> None:
        self.replace([server])

    def replace(self, servers: list[Server]) -> None:
        self.ring.update({server.name: server for server in servers})
        for host in self.hosts:
            if host.has_clients:
                self.restart(host)

    def failures(self, _host: Host) -> int:
        """Nutcracker hides none."""
        return 0

    def account(self) -> str:
        return ""
