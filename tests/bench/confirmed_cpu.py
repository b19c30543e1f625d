#!/usr/bin/python3
"""CPU time of a confirmed write at the proxy, the primary and its replica, for two builds.

    tests/bench/confirmed_cpu.py OLD_BUILD NEW_BUILD

Each build runs its own agent and proxy, so the coordinator manages the replica. The builds take
turns. The exit status is 1 if the new one needs more than 10 % more in any row.
"""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import procs
from confirmed import ask, calls
from procs import OTHER_CPU, PROXY_CPU, StartError

MOST = 1.10
PROTECTED_S = 60
CONNECTIONS = (1, 50)
Cost = tuple[float, float]  # microseconds for each write: the proxy, both servers


def cpu_us(pids: list[int]) -> float:
    files = [f for pid in pids for f in Path(f"/proc/{pid}/task").glob("*/schedstat")]
    return sum(int(f.read_text().split()[0]) for f in files) / 1000


class Store:
    """One server with one replica, and the programs of one build."""

    def __init__(self, processes: procs.Procs, build: Path, redis: str, aof: str) -> None:
        self.processes, self.dir = processes, Path(processes.workdir)
        self.source = f"file:{self.dir}/tree"
        primary, self.primary_port = self.serve_redis(redis, aof)
        replica, replica_port = self.serve_redis(redis, aof)
        self.servers = [primary, replica]
        server = {"name": "s0", "host": "127.0.0.1", "port": self.primary_port,
                  "replicas": [f"127.0.0.1:{replica_port}"]}
        spec = {"protocol": "redis", "mode": "storage", "servers": [server]}
        (self.dir / "spec.json").write_text(json.dumps(spec))
        for words in (["init"], ["pool", "add", "--from", f"{self.dir}/spec.json", "p"]):
            subprocess.run([f"{build}/twinringctl", "--source", self.source, *words], check=True,
                           capture_output=True)
        processes.spawn([f"{build}/twinring-agent", f"--source={self.source}", "--id=bench",
                         f"--run-dir={self.dir}", f"--state-dir={self.dir}", "-o", "agent.log"],
                        OTHER_CPU, stdout=subprocess.DEVNULL)
        proxy, self.port = processes.serve(lambda port: self.proxy_argv(build, port), PROXY_CPU)
        self.proxy = proxy.pid
        self.wait_protected()

    def serve_redis(self, redis: str, aof: str) -> tuple[int, int]:
        process, port = self.processes.serve(
            lambda port: [redis, "--bind", "127.0.0.1", "--port", str(port), "--save", "",
                          "--dir", tempfile.mkdtemp(dir=self.dir), "--appendonly", aof,
                          "--auto-aof-rewrite-percentage", "0",
                          "--repl-diskless-sync-delay", "0"], OTHER_CPU)
        return process.pid, port

    def proxy_argv(self, build: Path, port: int) -> list[str]:
        config = {"proxy": {"control": f"{self.dir}/proxy.sock", "threads": 1},
                  "listeners": [{"listen": f"127.0.0.1:{port}", "pool": "p"}]}
        (self.dir / "proxy.yml").write_text(json.dumps(config))
        return [f"{build}/twinring-proxy", "-c", f"{self.dir}/proxy.yml"]

    def wait_protected(self) -> None:
        end = time.monotonic() + PROTECTED_S
        while not (ask(self.primary_port, "GET twinring:copies").startswith("$1\r\n2")
                   and ask(self.port, "SET ready 1").startswith("+OK")):
            if time.monotonic() > end:
                raise StartError(f"the server is not protected after {PROTECTED_S} s")
            time.sleep(0.2)

    def measure(self, lg: Path, connections: int, seconds: float) -> Cost:
        ports = [self.primary_port]
        before = calls(ports, "set"), calls(ports, "wait"), cpu_us([self.proxy]), \
            cpu_us(self.servers)
        _, out = self.processes.run(
            [str(lg), "--addr", f"127.0.0.1:{self.port}", "--proto", "redis", "--workload", "set",
             "--connections", str(connections), "--warmup", "0.1", "--seconds", str(seconds)],
            OTHER_CPU, timeout=seconds + 30)
        proxy, servers = cpu_us([self.proxy]) - before[2], cpu_us(self.servers) - before[3]
        writes, waits = calls(ports, "set") - before[0], calls(ports, "wait") - before[1]
        error = json.loads(out.splitlines()[-1])["first_error"]
        if error or waits * connections < writes / 2:
            raise StartError(f"not all writes were confirmed: {error or f'{waits} WAITs'}")
        return proxy / writes, servers / writes


@contextlib.contextmanager
def started(build: Path, redis: str, aof: str) -> Iterator[Store]:
    with tempfile.TemporaryDirectory() as workdir, \
            contextlib.closing(procs.Procs(workdir)) as processes:
        yield Store(processes, build, redis, aof)


def compare(stores: list[Store], args: argparse.Namespace, connections: int, label: str) -> float:
    """Prints one row. Returns the new build's time as a multiple of the old one's."""
    runs = [[store.measure(args.new / "tests/bench/lg", connections, args.seconds)
             for store in stores] for _ in range(args.reps)]
    ratio = statistics.median(sum(new) / sum(old) for old, new in runs)
    cells = [statistics.median(run[build][part] for run in runs)
             for part in (0, 1) for build in (0, 1)]
    print(f"{label:>10} {connections:>7}", *(f"{us:>11.2f}" for us in cells),
          f"{(ratio - 1) * 100:>+8.1f} %", flush=True)
    return ratio


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("old", "new"):
        parser.add_argument(name, type=lambda text: Path(text).resolve())
    parser.add_argument("--redis-server", default="redis-server")
    parser.add_argument("--seconds", type=float, default=1.5)
    parser.add_argument("--reps", type=int, default=7)
    args = parser.parse_args()
    if not os.access(args.new / "tests/bench/lg", os.X_OK):
        sys.exit(f"{args.new}/tests/bench/lg is missing: make bench-tools")
    redis = procs.find_program(args.redis_server)
    print("appendonly writers   proxy old   proxy new servers old servers new   together  (us)")
    ratios = []
    for aof in ("no", "yes"):
        with started(args.old, redis, aof) as old, started(args.new, redis, aof) as new:
            ratios += [compare([old, new], args, count, aof) for count in CONNECTIONS]
    return int(max(ratios) > MOST)


if __name__ == "__main__":
    sys.exit(main())
