"""The contenders of life.py, and what an operator does to change their servers."""

import bisect
import functools
import hashlib
import signal
import socket
import struct
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import]
from cache_site import (POOL, Host, Server, Site, TwinringSite, knows_gutter,
                        without_gutter)
from program import wait_until

GUTTER_MS = 30000  # the default of a fleet's cache


class Fleet(TwinringSite):
    """Twinring with agents, and a pool from `pool add`."""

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


class FleetWithoutGutter(Fleet):
    def start(self, build: Path, pool_options: list[str]) -> None:
        super().start(build, [*pool_options, *without_gutter(build)])


class OwnFiles(Site):
    """Proxies without agents. Each host's file lists the servers."""

    def server_lines(self) -> list[str]:
        return [f"{s.address}:1 {s.name}" for s in self.ring.values()]

    def reconfigure(self, host: Host) -> None:
        raise NotImplementedError

    def coordinator(self) -> Host:
        """The first host, which is also the one that a fleet elects."""
        return self.hosts[0]

    def expand(self, server: Server) -> None:
        self.replace([server])

    def replace(self, servers: list[Server]) -> None:
        self.ring.update({server.name: server for server in servers})
        for host in self.hosts:
            if host.has_clients:
                self.reconfigure(host)

    def account(self) -> str:
        return ""


class Alone(OwnFiles):
    """twinring-proxy, with the gutter that a fleet's cache has by default."""

    def start(self, build: Path, pool_options: list[str]) -> None:
        self.pool: dict[str, Any] = {"protocol": self.protocol}
        if self.protocol == "memcached":
            self.pool["on_error"] = "miss"
        if knows_gutter(build):
            self.pool["gutter_ms"] = GUTTER_MS
        for option in pool_options:
            path, _, value = option.partition("=")
            *parents, key = path.split(".")
            section = self.pool
            for parent in parents:
                section = section.setdefault(parent, {})
            section[key] = yaml.safe_load(value)
        for host in self.hosts:
            host.install("proxy", f"{build}/twinring-proxy", "-c", self.write_config(host))
            host.boot()

    def write_config(self, host: Host) -> Path:
        return host.write_config("proxy", {
            "proxy": {"control": f"{host.folder}/run/proxy.sock",
                      "stats": "{}:{}".format(*host.stats)},
            "listeners": [{"listen": host.listen, "pool": POOL}],
            "pools": {POOL: {**self.pool, "servers": self.server_lines()}}})

    def reconfigure(self, host: Host) -> None:
        self.write_config(host)
        host.programs["proxy"].signal(signal.SIGHUP)

    def failures(self, host: Host) -> int:
        return TwinringSite.stats(host)[POOL]["failed_requests"]


class Nutcracker(OwnFiles):
    def start(self, _build: Path, _pool_options: list[str]) -> None:
        for host in self.hosts:
            host.install("proxy", "nutcracker", "-c", host.folder / "nutcracker.yml",
                         "-a", host.stats[0], "-s", host.stats[1])
            self.reconfigure(host)

    def reconfigure(self, host: Host) -> None:
        """Nutcracker reads its file only when it starts."""
        pool = {"listen": f"{host.listen} 0600", "redis": self.protocol == "redis",
                "auto_eject_hosts": True, "timeout": 500, "servers": self.server_lines()}
        (host.folder / "nutcracker.yml").write_text(yaml.safe_dump({POOL: pool}))
        host.stop_proxy(is_graceful=False)
        host.start_proxy()

    def failures(self, _host: Host) -> int:
        """Nutcracker hides none."""
        return 0


@functools.cache
def ketama_points(names: tuple[str, ...]) -> list[tuple[int, str]]:
    return sorted((point, name) for name in names for i in range(40)
                  for point in struct.unpack("<4I", hashlib.md5(f"{name}-{i}".encode()).digest()))


def fnv1a_64(key: str) -> int:
    """The lower 32 bits, as in twemproxy."""
    value = 0x84222325
    for byte in key.encode():
        value = (value ^ byte) * 0x1b3 & 0xffffffff
    return value


class Plain(OwnFiles):
    """No proxy. Clients place the keys as the proxies would, and never fail over."""

    def start(self, _build: Path, _pool_options: list[str]) -> None:
        pass

    def reconfigure(self, _host: Host) -> None:
        pass

    def address_of(self, _host: Host, key: str) -> tuple[str, int]:
        points = ketama_points(tuple(self.ring))
        _, name = points[bisect.bisect_left(points, (fnv1a_64(key), "")) % len(points)]
        return self.ring[name].addr

    def client_socket(self, host: Host) -> socket.socket:
        s = socket.socket()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, host.group)
        return s

    def failures(self, _host: Host) -> int:
        return 0


System = Fleet | Alone | Nutcracker | Plain
OURS = ("default", "no-gutter", "alone")  # these run the programs and options under test
SYSTEMS: dict[str, type[System]] = {"default": Fleet, "no-gutter": FleetWithoutGutter,
                                    "alone": Alone, "nutcracker": Nutcracker, "plain": Plain}
