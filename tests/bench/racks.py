#!/usr/bin/python3
"""What a request costs as a cluster of `dynomite` nodes in three racks grows.

Two cores cannot show that throughput grows with the nodes. They can show the reason why it does:
the work for one request stays the same. So this counts, for each request, the commands at all
stores and the instructions of all proxies that work on it.

All token ranges are alike, so the requests are for the keys of one range. Only its three owners run
under callgrind, and one more node, which stands for all that do not own the key. So these nodes are
as busy in a large cluster as in a small one, as they are when clients grow with the cluster."""

import argparse
import random
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

import callgrind
from procs import ANY_CPU, Procs, StartError, find_program, free_port
from queues_clients import BenchError, Client

RACKS = 3
KEYS = [b"key:%012d" % i for i in range(500)]
KEYS_ASKED = 40
VALUE = b"v" * 1000
WRITE_EVERY = 5  # requests: 80 % are reads
PATIENCE_S = 60


class Cost(NamedTuple):
    """For each request of a client."""
    commands: float
    hops: float  # requests that one proxy sends to another
    instructions: float


class Node:
    def __init__(self, rack: int, token: int, store_port: int) -> None:
        self.rack, self.token, self.store_port = rack, token, store_port
        self.port, self.peer_port = free_port(), free_port()
        self.store = Client(store_port)
        self.pid = 0

    def commands(self) -> int:
        """The reads and writes that its store has run."""
        text = self.store.call("INFO", "commandstats")
        return sum(map(int, re.findall(rb"cmdstat_m?[gs]et:calls=(\d+)", text)))


class Cluster:
    """Each proxy has one worker."""

    def __init__(self, procs: Procs, args: argparse.Namespace, size: int, level: str) -> None:
        self.procs, self.args, self.level = procs, args, level
        self.folder = Path(procs.workdir)
        per_rack = size // RACKS
        self.nodes = [Node(rack, i * (2 ** 32 // per_rack), procs.serve(self.redis, ANY_CPU)[1])
                      for rack in range(RACKS) for i in range(per_rack)]
        self.owners = self.nodes[::per_rack]
        self.others = self.nodes[1:2] if per_rack > 1 else []
        self.start_proxies()
        self.clients = {node: Client(node.port) for node in self.nodes}
        self.keys: list[bytes] = []
        self.dumps = 0
        self.last_error = "none"

    def redis(self, port: int) -> list[str]:
        return [self.args.redis, "--bind", "127.0.0.1", "--port", str(port), "--save", ""]

    def file_of(self, node: Node) -> Path:
        seeds = "".join(f"  - 127.0.0.1:{n.peer_port}:rack{n.rack}:dc:{n.token}\n"
                        for n in self.nodes if n is not node)
        path = self.folder / f"{node.port}.yml"
        path.write_text(f"dyn_o_mite:\n  datacenter: dc\n  rack: rack{node.rack}\n"
                        f"  tokens: '{node.token}'\n  listen: 127.0.0.1:{node.port}\n"
                        f"  dyn_listen: 127.0.0.1:{node.peer_port}\n"
                        f"  stats_listen: 127.0.0.1:{free_port()}\n  timeout: {PATIENCE_S * 1000}\n"
                        f"  read_consistency: {self.level}\n  write_consistency: {self.level}\n"
                        f"  servers:\n  - 127.0.0.1:{node.store_port}:1\n  dyn_seeds:\n{seeds}")
        return path

    def start_proxies(self) -> None:
        program = self.folder / "dynomite"
        program.symlink_to(self.args.build / "twinring-proxy")
        for node in self.nodes:
            argv = [str(program), "-c", str(self.file_of(node)), "--threads", "1",
                    "--spool", str(self.folder / f"{node.port}.spool")]
            argv += ["--no-heal"] if self.args.no_heal else []
            if node in self.owners + self.others:
                argv[:0] = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={node.port}.out"]
            proc = self.procs.spawn(argv, ANY_CPU, stdout=subprocess.DEVNULL,
                                    stderr=subprocess.DEVNULL)
            node.pid = proc.pid
            if not self.procs.listening(proc, node.port):
                raise StartError(f"{' '.join(argv)} did not start")

    def commands(self) -> int:
        return sum(node.commands() for node in self.nodes)

    def settle(self) -> int:
        """Wait for the copies that no client has waited for. Returns commands()."""
        before = -1
        while (now := self.commands()) != before:
            before = now
            time.sleep(0.3)
        return now

    def is_healing(self) -> bool:
        return any(node.store.call("KEYS", "twinring:*") for node in self.nodes)

    def writes_reach_all(self) -> bool:
        """Does a write through each proxy come to every store, with nothing left to heal?"""
        try:
            for node in self.nodes:
                self.clients[node].call("MSET", *(word for key in KEYS for word in (key, VALUE)))
        except BenchError as e:
            self.last_error = str(e)
            return False
        finally:
            self.settle()
        return not self.is_healing()

    def fill(self) -> None:
        """Write keys through each proxy, so that all connect to all, and learn the owners' keys."""
        deadline = time.monotonic() + PATIENCE_S
        # Nodes that start late miss writes at first. Their keys heal only while no MSET runs.
        while self.is_healing() or not self.writes_reach_all():
            if time.monotonic() > deadline:
                raise BenchError(f"{len(self.nodes)} nodes do not all reach each other, or still "
                                 f"heal; the last error: {self.last_error}")
            time.sleep(0.3)
        self.keys = sorted(self.owners[0].store.call("KEYS", "*"))[:KEYS_ASKED]
        if not self.keys:
            raise BenchError("the first node owns none of the keys")

    def instructions(self, nodes: list[Node]) -> int:
        """Of these proxies, since the last call."""
        self.dumps += 1
        for node in self.owners + self.others:
            if self.procs.run(["vgdb", f"--pid={node.pid}", "dump"], ANY_CPU, PATIENCE_S,
                              stderr=subprocess.DEVNULL)[0] != 0:
                raise BenchError("vgdb cannot reach a proxy")
        return sum(callgrind.Profile(self.folder / f"{n.port}.out.{self.dumps}").total
                   for n in nodes)

    def measure(self, asks_owner: bool) -> Cost:
        """One request at a time, so that no size gains more from batches than another."""
        lot, count, at_own_store = random.Random(1), self.args.requests, 0
        per_rack = 1 if asks_owner else len(self.nodes) // RACKS
        commands = self.settle()
        self.instructions([])
        for i in range(count):
            key, is_at_owner = lot.choice(self.keys), i % per_rack == 0
            client = self.clients[lot.choice(self.owners if is_at_owner else self.others)]
            at_own_store += is_at_owner
            if i % WRITE_EVERY == 0:
                client.call("SET", key, VALUE)
            elif client.call("GET", key) != VALUE:
                raise BenchError(f"a wrong value of {key!r}")
        instructions = self.instructions(self.owners + (self.others if per_rack > 1 else []))
        commands = self.settle() - commands
        return Cost(commands / count, (commands - at_own_store) / count, instructions / count)


def measure(args: argparse.Namespace, size: int, level: str) -> tuple[Cost, Cost]:
    """For clients that ask the key's owner in their rack, and for clients that ask any node."""
    with tempfile.TemporaryDirectory(prefix="twinring-bench-") as folder:
        procs = Procs(folder, pin=False)
        try:
            cluster = Cluster(procs, args, size, level)
            cluster.fill()
            return cluster.measure(asks_owner=True), cluster.measure(asks_owner=False)
        finally:
            procs.close()


def report(level: str, costs: dict[int, tuple[Cost, Cost]]) -> None:
    print(f"\n## {level}\n\n| nodes | commands at the stores | instructions, owner | hops, owner "
          "| instructions, any node | hops, any node |\n|---|---|---|---|---|---|")
    for size, (owner, anyone) in costs.items():
        print(f"| {size} | {max(owner.commands, anyone.commands):.2f} | {owner.instructions:,.0f} "
              f"| {owner.hops:.2f} | {anyone.instructions:,.0f} | {anyone.hops:.2f} |")
    for figure in ("commands", "instructions"):
        values = [getattr(owner, figure) for owner, _ in costs.values()]
        spread = max(values) / min(values) - 1
        print(f"\n{figure}, owner: the highest is {spread:.1%} above the lowest "
              f"(target 5 %: {'met' if spread <= 0.05 else 'missed'})", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=lambda p: Path(p).resolve(), default="build/release")
    parser.add_argument("--redis", default="redis-server")
    parser.add_argument("--nodes", default="3,6,12,24", help="sizes, each a multiple of 3")
    parser.add_argument("--levels", default="DC_ONE,DC_SAFE_QUORUM")
    parser.add_argument("--requests", type=int, default=3000, help="for each figure")
    parser.add_argument("--no-heal", action="store_true",
                        help="switch healing off, so that its polls are not counted")
    args = parser.parse_args()
    sizes = [int(size) for size in args.nodes.split(",")]
    if any(size < RACKS or size % RACKS for size in sizes):
        parser.error(f"--nodes must be multiples of {RACKS}")
    if not find_program("valgrind"):
        parser.error("valgrind is not installed: run deploy/install-deps.sh bench")
    try:
        for level in args.levels.split(","):
            report(level, {size: measure(args, size, level) for size in sizes})
    except (StartError, BenchError) as e:
        print(f"racks.py: {e}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
