"""The systems that features.py measures: servers, and a proxy or a control in front of them."""

import argparse
import contextlib
import hashlib
import json
import os
import re
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path
from typing import Any

import callgrind
import delay_relay
from procs import ANY_CPU, OTHER_CPU, PROXY_CPU, Procs, StartError, find_program, free_port
from queues_clients import BenchError, Client
from resharding_systems import SLOTS, Server, wait_until

SHARDS = 3
PATIENCE_S = 60
NEVER_SLOW_MS = 60000  # a busy machine or callgrind must not fill the slow log
PASSWORD = "bench"
PASSWORD_HASH = "#" + hashlib.sha256(PASSWORD.encode()).hexdigest()
Json = dict[str, Any]


class Mode(Enum):
    NEAR = "loopback"
    FAR = "a relay in front of each server"
    COUNTED = "loopback, with the proxy under callgrind"


class Instance(Server):
    """A server, and `front`: the port at which proxies, agents and replicas reach it."""

    def __init__(self, procs: Procs, protocol: str, front: int | None, *options: str) -> None:
        super().__init__(procs, protocol, *options)
        self.front = front or self.port
        self.own_infos = 0

    def commands(self) -> Counter[str]:
        """Without a replica's acknowledgements and our own questions. memcached counts keys."""
        if self.is_redis:
            found = re.findall(r"cmdstat_(?!replconf)(\S+):calls=(\d+)",
                               self.call("INFO", "commandstats").decode())
        else:
            found = re.findall(r"STAT cmd_(get|set|touch) (\d+)", self.ask(b"stats", b"END\r\n"))
        counts = Counter({name: int(count) for name, count in found})
        counts["info"] -= self.own_infos
        self.own_infos += self.is_redis
        return counts

    def call(self, *words: Any) -> Any:
        with contextlib.closing(Client(self.port)) as client:
            return client.call(*words)


@dataclass
class Site:
    """Clients connect to `port`. `pids` are the proxies, or for an operator also the agent."""
    port: int
    pids: list[int]
    servers: list[Instance]
    replicas: list[Instance] = field(default_factory=list)
    ca_file: Path | None = None  # clients use TLS
    ctl: list[str] = field(default_factory=list)
    pages: dict[str, int] = field(default_factory=dict)  # ports, by program


class Rig:
    """Starts the parts of sites, in one mode."""

    def __init__(self, procs: Procs, args: argparse.Namespace, mode: Mode) -> None:
        self.procs, self.args, self.mode = procs, args, mode
        self.rtt_s: float = args.rtt_ms / 1000 if mode is Mode.FAR else 0
        self.dumps: Counter[int] = Counter()

    def folder(self) -> Path:
        return Path(tempfile.mkdtemp(dir=self.procs.workdir))

    def file(self, content: str | Json) -> str:
        path = self.folder() / "file.yml"
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        return str(path)

    def start(self, argv: list[str], port: int, cpu: int | None) -> int:
        """Returns the pid, when the program listens. Latency is steadier without pinning."""
        log = Path(self.procs.workdir) / f"{port}.log"
        with log.open("wb") as out:
            process = self.procs.spawn(argv, ANY_CPU if self.rtt_s else cpu, stdout=out, stderr=out,
                                       stdin=subprocess.DEVNULL)
        if not self.procs.listening(process, port):
            raise StartError(f"{' '.join(argv)} did not start:\n{log.read_text()[-1000:]}")
        return int(process.pid)

    def relay(self, port: int, server_port: int) -> None:
        pid = self.start(delay_relay.argv(port, server_port, self.args.rtt_ms), port, ANY_CPU)
        with contextlib.suppress(PermissionError):  # a network does not wait for a CPU
            os.sched_setscheduler(pid, os.SCHED_RR, os.sched_param(1))

    def server(self, protocol: str, *options: str, tls_port: int | None = None) -> Instance:
        front = free_port() if self.rtt_s else tls_port
        if protocol == "redis":
            options += ("--dir", str(self.folder()), "--repl-diskless-sync-delay", "0")
            if self.rtt_s:
                options += ("--replica-announce-port", str(front),
                            "--cluster-announce-port", str(front))
        server = Instance(self.procs, protocol, front, *options)
        if self.rtt_s:
            self.relay(server.front, tls_port or server.port)
        else:
            self.procs.move(server.pid, OTHER_CPU)
        return server

    def servers(self, protocol: str, count: int = SHARDS) -> list[Instance]:
        return [self.server(protocol) for _ in range(count)]

    def measure_round_trip_s(self) -> float:
        """A relay adds a little to its delay. So the unit of round trips is a measured PING."""
        times = []
        with contextlib.closing(Client(self.server("redis").front)) as client:
            for _ in range(21):
                began = time.perf_counter()
                client.call("PING")
                times.append(time.perf_counter() - began)
        return statistics.median(times)

    def start_proxy(self, argv: list[str], port: int) -> int:
        if self.mode is Mode.COUNTED:
            argv = ["valgrind", "--tool=callgrind", "--callgrind-out-file=%p.out", *argv]
        return self.start(argv, port, PROXY_CPU)

    def instructions(self, site: Site) -> Counter[str]:
        """Of the site's proxies since the last call, by function."""
        total: Counter[str] = Counter()
        for pid in site.pids:
            if self.procs.run(["vgdb", f"--pid={pid}", "dump"], ANY_CPU, PATIENCE_S,
                              stderr=subprocess.DEVNULL)[0] != 0:
                raise BenchError("vgdb cannot reach a proxy")
            self.dumps[pid] += 1
            path = Path(self.procs.workdir) / f"{pid}.out.{self.dumps[pid]}"
            for name, count in callgrind.Profile(path).by_function.items():
                total[callgrind.short_name(name)] += count
        return total

    def twinring(self, servers: list[Instance], listener: Json, proxy: Json | None = None,
                 **sections: Json) -> Site:
        port = free_port()
        config: Json = {"proxy": {"threads": 1, "slow_ms": NEVER_SLOW_MS, **(proxy or {})},
                        "listeners": [{"listen": f"127.0.0.1:{port}", **listener}], **sections}
        argv = [str(self.args.build / "twinring-proxy"), "-c", self.file(config)]
        return Site(port, [self.start_proxy(argv, port)], servers)

    def fleet(self, spec: Json, servers: list[Instance]) -> tuple[Site, int]:
        """The pool `p` in a tree, with an agent and a proxy. Also returns the agent's pid."""
        folder, pages = self.folder(), {"agent": free_port(), "proxy": free_port()}
        ctl = [str(self.args.build / "twinringctl"), "--source", f"file:{folder}/tree",
               "--run-dir", str(folder)]
        for words in (["init"], ["pool", "add", "p", "--from", self.file(spec)]):
            done = subprocess.run([*ctl, *words], check=False, capture_output=True, text=True)
            if done.returncode != 0:
                raise StartError(done.stderr)
        config = {"source": f"file:{folder}/tree", "id": "bench", "run_dir": str(folder),
                  "state_dir": str(folder), "metrics": f"127.0.0.1:{pages['agent']}"}
        agent = self.start([str(self.args.build / "twinring-agent"), "-c", self.file(config)],
                           pages["agent"], OTHER_CPU)
        site = self.twinring(servers, {"pool": "p"}, {"control": f"{folder}/proxy.sock",
                                                      "metrics": f"127.0.0.1:{pages['proxy']}"})
        site.ctl, site.pages = ctl, pages
        wait_until(lambda: succeeds(*ctl, "status", "--check"), PATIENCE_S, "a healthy pool")
        return site, agent

    def certificate(self) -> Path:
        """One file with a key and its self-signed certificate."""
        path = Path(self.procs.workdir) / "tls.pem"
        if not path.exists():
            path.write_bytes(subprocess.run(
                ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                 "-nodes", "-subj", "/CN=bench", "-addext", "subjectAltName=IP:127.0.0.1",
                 "-keyout", "-"], check=True, capture_output=True).stdout)
            path.chmod(0o600)
        return path


Builder = Callable[[Rig], Site]


def succeeds(*argv: str) -> bool:
    return subprocess.run(argv, capture_output=True, check=False).returncode == 0


def program(name: str) -> str:
    path = find_program(name)
    if path is None:
        raise StartError(f"{name} is not installed: deploy/install-deps.sh bench")
    return str(path)


def listed(servers: list[Instance]) -> list[str]:
    return [f"127.0.0.1:{server.front}:1 s{i}" for i, server in enumerate(servers)]


def pool_of(protocol: str, servers: list[Instance], **options: Any) -> Json:
    return {"protocol": protocol, "hash": "fnv1a_64", "timeout_ms": PATIENCE_S * 1000,
            "servers": listed(servers), **options}


# --- Twinring -----------------------------------------------------------------------------------

def pool(protocol: str, count: int = SHARDS, proxy: Json | None = None, **options: Any) -> Builder:
    def build(rig: Rig) -> Site:
        servers = rig.servers(protocol, count)
        return rig.twinring(servers, {"pool": "p"}, proxy,
                            pools={"p": pool_of(protocol, servers, **options)})
    return build


def users(**rules: str) -> Json:
    """Redis users who may do everything, apart from these rules."""
    return {name: f"on {PASSWORD_HASH} ~* &* +@all {more}" for name, more in rules.items()}


def route(protocol: str, tree: Json) -> Builder:
    """The tree may use the pools `a` and `b`."""
    def build(rig: Rig) -> Site:
        servers = {name: rig.servers(protocol) for name in "ab" if f"|{name}" in json.dumps(tree)}
        return rig.twinring(sum(servers.values(), []), {"route": "r"}, routes={"r": tree},
                            pools={name: pool_of(protocol, s) for name, s in servers.items()})
    return build


def tls_listener(rig: Rig) -> Site:
    servers, pem = rig.servers("redis", 1), rig.certificate()
    site = rig.twinring(servers, {"pool": "p", "tls": {"certificate": str(pem), "key": str(pem)}},
                        pools={"p": pool_of("redis", servers)})
    site.ca_file = pem
    return site


def tls_servers(rig: Rig) -> Site:
    pem = str(rig.certificate())
    servers = [rig.server("redis", "--tls-port", str(port), "--tls-cert-file", pem,
                          "--tls-key-file", pem, "--tls-auth-clients", "no", tls_port=port)
               for port in (free_port() for _ in range(SHARDS))]
    return rig.twinring(servers, {"pool": "p"},
                        pools={"p": pool_of("redis", servers, tls={"ca": pem})})


def replicated(count: int, **options: Any) -> Builder:
    """Each server has one replica, which the coordinator manages."""
    def build(rig: Rig) -> Site:
        primaries, replicas = rig.servers("redis", count), rig.servers("redis", count)
        servers = [{"name": f"s{i}", "host": "127.0.0.1", "port": primary.front,
                    "replicas": [f"127.0.0.1:{replica.front}"]}
                   for i, (primary, replica) in enumerate(zip(primaries, replicas))]
        site, _ = rig.fleet({"protocol": "redis", "mode": "storage", "hash": "fnv1a_64",
                             "servers": servers, **options}, primaries)
        wait_until(lambda: all(p.call("GET", "twinring:copies") == b"2" for p in primaries),
                   PATIENCE_S, "protected servers")
        site.replicas = replicas
        return site
    return build


def cluster(rig: Rig) -> Site:
    buses = [free_port() for _ in range(SHARDS)]
    nodes = [rig.server("redis", "--cluster-enabled", "yes", "--cluster-port", str(bus))
             for bus in buses]
    for i, node in enumerate(nodes):
        node.call("CLUSTER", "ADDSLOTSRANGE", SLOTS * i // SHARDS, SLOTS * (i + 1) // SHARDS - 1)
        node.call("CLUSTER", "SET-CONFIG-EPOCH", i + 1)
    for node in nodes[1:]:
        node.call("CLUSTER", "MEET", "127.0.0.1", nodes[0].front, buses[0])
    wait_until(lambda: all(b"state:ok" in node.call("CLUSTER", "INFO") for node in nodes),
               PATIENCE_S, "the Cluster")
    spec = {"protocol": "redis", "distribution": "redis_cluster", "timeout_ms": PATIENCE_S * 1000,
            "servers": [f"127.0.0.1:{nodes[0].front}:1"]}
    return rig.twinring(nodes, {"pool": "p"}, pools={"p": spec})


def racks(level: str) -> Builder:
    """Three `dynomite` nodes in three racks. The relays lie between the nodes."""
    def build(rig: Rig) -> Site:
        stores = [Instance(rig.procs, "redis", None) for _ in range(SHARDS)]
        ports, peer_ports = ([free_port() for _ in stores] for _ in range(2))
        fronts = [free_port() if rig.rtt_s else port for port in peer_ports]
        dynomite = rig.folder() / "dynomite"
        dynomite.symlink_to(rig.args.build / "twinring-proxy")
        pids = []
        for rack, store in enumerate(stores):
            path = rig.file({"dyn_o_mite": {
                "datacenter": "dc", "rack": f"rack{rack}", "tokens": "0",
                "timeout": PATIENCE_S * 1000, "read_consistency": level, "write_consistency": level,
                "listen": f"127.0.0.1:{ports[rack]}", "dyn_listen": f"127.0.0.1:{peer_ports[rack]}",
                "stats_listen": f"127.0.0.1:{free_port()}", "servers": [f"{store.address}:1"],
                "dyn_seeds": [f"127.0.0.1:{front}:rack{i}:dc:0"
                              for i, front in enumerate(fronts) if i != rack]}})
            pids.append(rig.start_proxy([str(dynomite), "-c", path, "--threads", "1", "--spool",
                                         f"{path}.spool"], ports[rack]))
            if rig.rtt_s:
                rig.relay(fronts[rack], peer_ports[rack])
        wait_until(lambda: writes_reach(ports[0], stores), PATIENCE_S, "all racks")
        return Site(ports[0], pids, stores)
    return build


def writes_reach(port: int, stores: list[Instance]) -> bool:
    with contextlib.closing(Client(port)) as client, contextlib.suppress(BenchError):
        client.call("SET", "ready", 1)
    return all(store.call("GET", "ready") for store in stores)


def many_addresses(rig: Rig, count: int) -> tuple[list[Instance], list[str]]:
    """One memcached that listens on `count` addresses of loopback."""
    class Everywhere(Instance):
        def argv(self, port: int, options: tuple[str, ...]) -> list[str]:
            return [*super().argv(port, options), "-c", "8000", "-l", ",".join(hosts)]

    hosts = [f"127.1.{i // 250}.{1 + i % 250}" for i in range(count)]
    server = Everywhere(rig.procs, "memcached", None)
    return [server], [f"{host}:{server.port}:1 s{i}" for i, host in enumerate(hosts)]


def large_fleet(count: int) -> Builder:
    def build(rig: Rig) -> Site:
        servers, lines = many_addresses(rig, count)
        site, agent = rig.fleet({"protocol": "memcached", "servers": lines}, servers)
        site.pids.append(agent)
        return site
    return build


# --- controls -----------------------------------------------------------------------------------

def start_nutcracker(rig: Rig, protocol: str, servers: list[Instance], lines: list[str]) -> Site:
    port, stats_port = free_port(), free_port()
    text = (f"p:\n  listen: 127.0.0.1:{port}\n  hash: fnv1a_64\n  distribution: ketama\n"
            f"  redis: {str(protocol == 'redis').lower()}\n  servers:\n"
            + "".join(f"  - {line}\n" for line in lines))
    pid = rig.start_proxy([program("nutcracker"), "-v", "4", "-c", rig.file(text), "-a",
                           "127.0.0.1", "-s", str(stats_port)], port)
    return Site(port, [pid], servers, pages={"nutcracker": stats_port})


def nutcracker(protocol: str) -> Builder:
    def build(rig: Rig) -> Site:
        servers = rig.servers(protocol)
        return start_nutcracker(rig, protocol, servers, listed(servers))
    return build


def large_nutcracker(count: int) -> Builder:
    return lambda rig: start_nutcracker(rig, "memcached", *many_addresses(rig, count))


def haproxy(has_tls: bool = False) -> Builder:
    """In front of one Redis."""
    def build(rig: Rig) -> Site:
        server, port = rig.server("redis"), free_port()
        pem = rig.certificate() if has_tls else None
        text = ("global\n nbthread 1\n maxconn 1000\nlisten p\n mode tcp\n timeout connect 1m\n"
                " timeout client 1m\n timeout server 1m\n"
                f" bind 127.0.0.1:{port}{f' ssl crt {pem}' if pem else ''}\n"
                f" server s0 127.0.0.1:{server.front}\n")
        pid = rig.start_proxy([program("haproxy"), "-db", "-f", rig.file(text)], port)
        return Site(port, [pid], [server], ca_file=pem)
    return build


def plain_primary(rig: Rig) -> Site:
    """A primary with a replica, and no proxy."""
    primary = rig.server("redis")
    replica = rig.server("redis", "--replicaof", "127.0.0.1", str(primary.front))
    primary.call("SET", "ready", 1)
    wait_until(lambda: b"state=online" in primary.call("INFO", "replication")
               and replica.call("GET", "ready"), PATIENCE_S, "the replica")
    return Site(primary.front, [], [primary], [replica])
