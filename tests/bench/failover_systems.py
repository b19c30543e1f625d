"""What failover.py compares: one primary with its replicas, under Twinring or under Sentinel.
Both have three watchers, one of them on the primary's machine, and their usual settings."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import redis
from failover_site import OTHERS_IP, Site, wait_until
from redis.sentinel import Sentinel

CLIENT_TIMEOUT_S = 2
SENTINEL_DOWN_AFTER_MS = 5000


def local_client(path: Path) -> Any:
    return redis.Redis(unix_socket_path=str(path), socket_timeout=CLIENT_TIMEOUT_S)


class Copies:
    """The Redis servers. They keep nothing on disk. Copy 0 is on the machine that fails."""

    def __init__(self, site: Site, replica_count: int, first_primary: int) -> None:
        self.site, self.count, self.first_primary = site, 1 + replica_count, first_primary
        self.addresses = [(OTHERS_IP if i else site.primary_ip, site.port(i))
                          for i in range(self.count)]
        self.processes = [self.start(i) for i in range(self.count)]
        for i in range(self.count):
            wait_until(self.client(i).ping, 60, "Redis")

    def start(self, i: int) -> "subprocess.Popen[bytes]":
        # A replica writes the snapshot that it gets to disk; the first primary must find none.
        (self.site.folder / f"redis{i}.rdb").unlink(missing_ok=True)
        return self.site.start(f"redis{i}", [
            "redis-server", "--port", self.site.port(i), "--unixsocket", f"redis{i}.sock",
            "--save", "", "--dbfilename", f"redis{i}.rdb", "--protected-mode", "no"], i == 0)

    def client(self, i: int) -> Any:
        return local_client(self.site.folder / f"redis{i}.sock")

    def are_in_step(self) -> bool:
        """One of them is a master, and all others follow."""
        links = [self.client(i).info("replication").get("master_link_status")
                 for i in range(self.count)]
        return links.count(None) == 1 and links.count("up") == self.count - 1


class Twinring:
    def __init__(self, site: Site, copies: Copies, build: Path, coordinator: int,
                 zookeepers: str) -> None:
        self.site, self.build = site, build
        self.source = f"zk:{zookeepers}/run{site.number}"
        replicas = list(copies.addresses)
        host, port = replicas.pop(copies.first_primary)
        servers = [{"name": "s0", "host": host, "port": port,
                    "replicas": ["%s:%d" % address for address in replicas]}]
        self.ctl("--timeout", "60", "init")
        self.start_host(coordinator)
        wait_until(lambda: json.loads(self.ctl("status", "-j"))["coordinator"], 60, "a coordinator")
        self.start_host(2)
        self.start_host(1 - coordinator)
        self.ctl("pool", "add", "p", "protocol=redis", "mode=storage",
                 "servers=" + json.dumps(servers))
        wait_until(self.is_protected, 120, "the replicas")

    def ctl(self, *words: str) -> str:
        return subprocess.run([self.build / "twinringctl", "-s", self.source, *words], text=True,
                              capture_output=True, timeout=90,
                              env={**os.environ, "TWINRING_OPEN_TREE": "1"}).stdout

    def start_host(self, i: int) -> None:
        folder = self.site.folder / f"host{i}"
        folder.mkdir(0o750)
        agent = {"source": self.source, "id": f"host{i}", "nanny": True, "run_dir": str(folder),
                 "state_dir": str(folder)}
        proxy = {"proxy": {"control": f"{folder}/proxy.sock", "threads": 1},
                 "listeners": [{"listen": f"{self.site.folder}/clients{i}", "pool": "p"}]}
        for name, config in (("agent", agent), ("proxy", proxy)):
            (folder / f"{name}.yml").write_text(json.dumps(config))
            self.site.start(f"{name}{i}",
                            [self.build / f"twinring-{name}", "-c", folder / f"{name}.yml"], i == 0)

    def is_protected(self) -> bool:
        text = self.ctl("--json", "servers", "p")
        return '"protected":true' in text.replace(" ", "") and '"syncing"' not in text

    def client(self, beside_primary: bool) -> Any:
        return local_client(self.site.folder / f"clients{0 if beside_primary else 1}")


class ClientBesidePrimary:
    """Asks the Sentinel on the primary's machine for the master, at first and after each error."""

    def __init__(self, copies: Copies) -> None:
        self.copies, self.sentinel = copies, local_client(copies.site.folder / "sentinel0.sock")
        self.master: Any = None

    def rpush(self, key: str, number: int) -> None:
        master, self.master = self.master, None
        if not master:
            host, port = self.sentinel.sentinel_get_master_addr_by_name("s0")
            master = self.copies.client(self.copies.addresses.index((host.decode(), port)))
        master.rpush(key, number)
        self.master = master


class RedisSentinel:
    def __init__(self, site: Site, copies: Copies) -> None:
        self.copies = copies
        host, port = copies.addresses[copies.first_primary]
        for i in set(range(copies.count)) - {copies.first_primary}:
            copies.client(i).execute_command("REPLICAOF", host, port)
        wait_until(copies.are_in_step, 60, "the replicas")
        for i in range(3):
            (site.folder / f"sentinel{i}.conf").write_text(
                f"port {site.port(5 + i)}\nprotected-mode no\nunixsocket sentinel{i}.sock\n"
                f"sentinel monitor s0 {host} {port} 2\n"
                f"sentinel down-after-milliseconds s0 {SENTINEL_DOWN_AFTER_MS}\n")
            site.start(f"sentinel{i}", ["redis-server", f"sentinel{i}.conf", "--sentinel"], i == 0)
        self.sentinels = Sentinel([(OTHERS_IP, site.port(5 + i)) for i in (1, 2)],
                                  socket_timeout=CLIENT_TIMEOUT_S)
        wait_until(self.is_protected, 120, "the Sentinels to know each other")

    def is_protected(self) -> bool:
        known = [s.sentinel_master("s0") for s in self.sentinels.sentinels]
        return all(m["num-other-sentinels"] == 2 and m["num-slaves"] == self.copies.count - 1
                   for m in known)

    def client(self, beside_primary: bool) -> Any:
        if beside_primary:
            return ClientBesidePrimary(self.copies)
        return self.sentinels.master_for("s0")
