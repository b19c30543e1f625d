#!/usr/bin/python3
"""What does a change cost a host in a large fleet? It measures the CPU of agent and proxy for a
step of a small store, alone and beside large pools; many new pools at once; the size of /metrics;
and a nanny's probes. It runs in namespaces of its own."""

import argparse
import contextlib
import itertools
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import fleet_site
import redis
from fleet_site import Host, Programs, Tree, wait_until

WRITE_EVERY_S = 0.01
SETTLE_S = 4  # so long after a change the coordinator may still visit the servers of a pool
IDLE_S = 4
NANNY_S = 15
PATIENCE_S = 180
ROLES = ("a host", "the coordinator's host")
run_numbers = itertools.count()


class Fleet(NamedTuple):
    tree: Tree
    hosts: list[Host]  # in the order of ROLES


class Writer(threading.Thread):
    """Counts up 200 keys, and knows what each must hold."""

    def __init__(self, port: int) -> None:
        super().__init__(daemon=True)
        self.client = redis.Redis(port=port, socket_timeout=10)
        self.ends = threading.Event()
        self.written = self.failed = 0
        self.longest_ms = 0.0
        self.start()

    def run(self) -> None:
        counts: dict[str, int] = {}
        while not self.ends.wait(WRITE_EVERY_S):
            key, began = f"key{self.written % 200}", time.monotonic()
            self.written += 1
            try:
                count = self.client.incr(key)
                self.failed += count != counts.get(key, 0) + 1
                counts[key] = count
            except (redis.RedisError, OSError):
                self.failed += 1
            self.longest_ms = max(self.longest_ms, 1000 * (time.monotonic() - began))


def small_spec(server_count: int) -> dict[str, Any]:
    return {"protocol": "redis", "mode": "storage", "health": {"probe": "none"},
            "servers": [f"127.0.0.1:{fleet_site.FIRST_SMALL_PORT + i}:1 s{i}"
                        for i in range(server_count)]}


def other_spec(number: int, server_count: int, redis_mode: str) -> dict[str, Any]:
    """Every second pool is a Redis pool, the others are memcached caches."""
    is_redis = number % 2 == 1
    port = fleet_site.REDIS_PORT if is_redis else fleet_site.MEMCACHED_PORT
    servers = [f"127.{1 + number}.{i // 250}.{1 + i % 250}:{port}:1 s{i}"
               for i in range(server_count)]
    if is_redis:
        return {"protocol": "redis", "mode": redis_mode, "redis_db": number, "servers": servers}
    return {"protocol": "memcached", "mode": "cache", "servers": servers}


@contextlib.contextmanager
def fleet(args: argparse.Namespace, large_pools: int, nanny: bool = False) -> Iterator[Fleet]:
    programs = Programs(args.folder / f"run{next(run_numbers)}")
    with contextlib.closing(programs), contextlib.closing(
            Tree(args.source, programs.folder, args.build)) as tree:
        fleet_site.start_servers(programs)
        # Caches: the servers of a store each need a label, and ours share one database.
        specs = {f"large{i}": other_spec(i, args.servers, "cache") for i in range(large_pools)}
        specs["small"] = small_spec(3)
        for name, spec in specs.items():
            tree.set_spec(name, spec)
        hosts = [Host(programs, tree, args.build, 0, nanny=nanny),
                 Host(programs, tree, args.build, 1, coordinator=True)]
        wait_until(lambda: all(map(tree.is_at_rest, specs)), PATIENCE_S, "the first pools")
        wait_until(lambda: all(fleet_site.page(h.proxy_port, "/readyz") for h in hosts),
                   PATIENCE_S, "the proxies")
        yield Fleet(tree, hosts)


def cpu_since(f: Fleet, before: list[float]) -> list[float]:
    return [host.cpu_ms() - was for host, was in zip(f.hosts, before)]


def idle_ms_per_s(f: Fleet, seconds: float = IDLE_S) -> list[float]:
    before = cpu_since(f, [0, 0])
    time.sleep(seconds)
    return [ms / seconds for ms in cpu_since(f, before)]


def print_metrics_sizes(host: Host) -> None:
    for path in ("/metrics", "/metrics/brief"):
        with contextlib.suppress(urllib.error.HTTPError):  # an older release has only the first
            before = host.cpu_ms()
            text = fleet_site.page(host.proxy_port, path)
            series = sum(not line.startswith("#") for line in text.splitlines())
            print(f"  {path}: {series} series, {len(text) / 1024:.0f} KiB, "
                  f"{host.cpu_ms() - before:.1f} ms of CPU")


def measure_steps(args: argparse.Namespace, large_pools: int) -> tuple[list[float], int]:
    """Returns the CPU of a step for each role, and the number of failed writes. A step is one
    topology that the host applies. Its CPU includes all that the host does in that time."""
    print(f"a store of 3 or 4 servers beside {large_pools} pools of {args.servers} servers:")
    with fleet(args, large_pools) as f:
        writer = Writer(f.hosts[0].port)
        time.sleep(SETTLE_S if large_pools else 1)
        idle = idle_ms_per_s(f)
        costs, steps, began = [], 0, time.monotonic()
        for change in range(args.changes):
            epoch = f.tree.read("pools/small/status")["epoch"]
            first = f.hosts[0].topology_count()
            before = cpu_since(f, [0, 0])
            f.tree.set_spec("small", small_spec(4 - change % 2))
            wait_until(lambda: f.tree.is_at_rest("small", epoch), PATIENCE_S, "the change")
            used = cpu_since(f, before)
            count = f.hosts[0].topology_count() - first
            costs.append([ms / count for ms in used])
            steps += count
        writer.ends.set()
        writer.join()
        medians = [statistics.median(role) for role in zip(*costs)]
        print(f"  {args.changes} changes, {steps} steps, {time.monotonic() - began:.1f} s; "
              f"{writer.failed} of {writer.written} writes failed, the longest took "
              f"{writer.longest_ms:.0f} ms")
        for role, host, step, rest in zip(ROLES, f.hosts, medians, idle):
            print(f"  {role}: {step:.1f} ms of CPU a step, {rest:.1f} ms a second at rest; "
                  "agent {:.0f} MiB, proxy {:.0f} MiB".format(*host.resident_mib()))
        print_metrics_sizes(f.hosts[0])
    return medians, writer.failed


def measure_new_pools(args: argparse.Namespace, count: int) -> list[float]:
    """Returns the CPU of each role, and the seconds until all pools are in force."""
    with fleet(args, 0) as f:
        names = [f"new{i}" for i in range(count)]
        f.hosts[1].agent.send_signal(signal.SIGSTOP)  # so that it finds all specs at once
        for i, name in enumerate(names):
            f.tree.set_spec(name, other_spec(i, 10, "storage"))
        before, began = cpu_since(f, [0, 0]), time.monotonic()
        f.hosts[1].agent.send_signal(signal.SIGCONT)
        for name in names:
            wait_until(lambda: f.tree.is_at_rest(name), PATIENCE_S, f"pool {name}")
        used = [*cpu_since(f, before), time.monotonic() - began]
    print("{} new pools of 10 servers: {:.0f} ms of CPU on a host, {:.0f} ms on the coordinator's, "
          "{:.2f} s".format(count, *used))
    return used


def tcp_connects() -> int:
    names, values = (line.split() for line in Path("/proc/net/snmp").read_text().splitlines()
                     if line.startswith("Tcp:"))
    return int(values[names.index("ActiveOpens")])


def measure_nanny(args: argparse.Namespace) -> None:
    """Two pools, because all their servers share this machine with the nanny."""
    with fleet(args, 2, nanny=True) as f:
        time.sleep(NANNY_S)  # until the renewals of connections have spread
        before = tcp_connects()
        rest = idle_ms_per_s(f, NANNY_S)[0]
        print(f"a nanny of {2 * args.servers} servers, each probed once a second: {rest:.0f} ms of "
              f"CPU and {(tcp_connects() - before) / NANNY_S:.0f} new connections a second")


def run_all(args: argparse.Namespace) -> int:
    failed = 0
    if "steps" in args.parts:
        (alone, failed_alone), (beside, failed) = (measure_steps(args, n) for n in (0, args.pools))
        failed += failed_alone
        for role, a, b in zip(ROLES, alone, beside):
            print(f"a step costs {role} {b / a:.2f} x as much as alone (target: at most 2)")
    if "pools" in args.parts:
        few, many = (measure_new_pools(args, count) for count in (10, 100))
        print("100 new pools cost {:.1f} x the CPU of 10 on a host, {:.1f} x on the coordinator's, "
              "and {:.1f} x the time (target: at most 15)"
              .format(*(b / a for a, b in zip(few, many))))
    if "nanny" in args.parts:
        measure_nanny(args)
    return 1 if failed else 0


def main() -> int:
    parts = ["steps", "pools", "nanny"]
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", type=Path, default=Path("build/release"))
    p.add_argument("--parts", nargs="+", choices=parts, default=parts)
    p.add_argument("--source", choices=("zk", "file"), default="zk", help="where the tree is")
    p.add_argument("--pools", type=int, choices=range(1, 101), default=10, metavar="N",
                   help="large pools")
    p.add_argument("--servers", type=int, default=1000, help="of each large pool")
    p.add_argument("--changes", type=int, default=4, help="of the small store's ring")
    p.add_argument("--folder", type=Path, help="keep logs and files here; it must not exist")
    p.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    args = p.parse_args()
    args.build = args.build.resolve()
    if not args.inside:
        os.execvp("unshare", ["unshare", *(["--map-root-user"] if os.geteuid() else []), "--net",
                              "--pid", "--fork", "--kill-child", "--mount-proc", "--",
                              sys.executable, "-Bu", *sys.argv, "--inside"])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        args.folder = (args.folder or Path(folder)).resolve()
        with contextlib.closing(Programs(args.folder / "zookeeper")) as programs:
            if args.source == "zk":
                fleet_site.start_zookeeper(programs)
            return run_all(args)


if __name__ == "__main__":
    sys.exit(main())
