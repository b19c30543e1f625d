#!/usr/bin/python3
"""Job queues and WATCH, directly at one Redis and through the proxy with four, in the same run."""

import argparse
import contextlib
import itertools
import random
import resource
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import delay_relay
from procs import ANY_CPU, Procs, StartError
from queues_clients import BenchError, Client, Script, Words, run_scripts

SERVERS = 4
WORKERS = 50
IDLE_WAITERS = 1000


class Row(NamedTuple):
    what: str
    direct: float
    proxy: float
    target: str = ""
    is_met: bool = True


class Side:
    """Where clients connect, and a connection to each server behind that."""

    def __init__(self, port: int, server_ports: list[int]) -> None:
        self.port = port
        self.servers = [Client(p) for p in server_ports]
        self.client = Client(port)

    def info(self, field: str) -> int:
        """The sum over all servers."""
        texts = [server.call("INFO", "stats") + server.call("INFO", "clients")
                 for server in self.servers]
        return sum(int(text.split(b"\n%s:" % field.encode())[1].split()[0]) for text in texts)

    def flush(self) -> None:
        for server in self.servers:
            server.call("FLUSHALL")

    def key_on_each_server(self) -> list[bytes]:
        self.client.call("MSET", *itertools.chain(*((f"queue{i}", 1) for i in range(100))))
        keys = [min(server.call("KEYS", "*")) for server in self.servers]
        self.flush()
        return keys


class Rig:
    def __init__(self, procs: Procs, args: argparse.Namespace) -> None:
        self.procs, self.args = procs, args
        self.redis_ports = [procs.serve(self.redis_argv, ANY_CPU)[1] for _ in range(1 + SERVERS)]

    def redis_argv(self, port: int) -> list[str]:
        return [self.args.redis, "--bind", "127.0.0.1", "--port", str(port), "--save", ""]

    def proxy_argv(self, port: int, server_ports: list[int]) -> list[str]:
        servers = ", ".join(f"'127.0.0.1:{p}:1 s{i}'" for i, p in enumerate(server_ports))
        path = Path(self.procs.workdir) / "proxy.yml"
        path.write_text(f"proxy: {{threads: {self.args.threads}}}\n"
                        f"listeners: [{{listen: '127.0.0.1:{port}', pool: p}}]\n"
                        "pools: {p: {protocol: redis, distribution: ketama, hash: md5, "
                        f"timeout_ms: 10000, servers: [{servers}]}}}}\n")
        return [str(self.args.build / "twinring-proxy"), "-c", str(path)]

    def behind_relay(self, server_port: int) -> int:
        return int(self.procs.serve(
            lambda port: delay_relay.argv(port, server_port, self.args.rtt_ms), ANY_CPU)[1])

    @contextlib.contextmanager
    def sides(self, is_far: bool = False) -> Iterator[tuple[Side, Side]]:
        """Empty servers, and a new proxy."""
        before = len(self.procs.live)
        ports = [self.behind_relay(p) if is_far else p for p in self.redis_ports]
        proxy_port = self.procs.serve(lambda port: self.proxy_argv(port, ports[1:]), ANY_CPU)[1]
        both = Side(ports[0], self.redis_ports[:1]), Side(proxy_port, self.redis_ports[1:])
        yield both
        for side in both:
            side.flush()
            for client in (side.client, *side.servers):
                client.close()
        for process in self.procs.live[before:]:
            self.procs.stop(process)


def medians(runs: list[list[float]]) -> list[float]:
    """Each run has a figure for each side."""
    return [statistics.median(run[side] for run in runs) for side in (0, 1)]


def read_group(key: Any) -> Words:
    return ("XREADGROUP", "GROUP", "g", "me", "COUNT", 1, "BLOCK", 0, "STREAMS", key, ">")


def wake_once(side: Side, waiter: Client, wait: Words, push: Words) -> float:
    """Milliseconds from sending the push to the waiting client's reply."""
    waiter.send(*wait)
    time.sleep(random.uniform(0.01, 0.03))
    began = time.perf_counter()
    side.client.send(*push)
    reply = waiter.reply()
    took = time.perf_counter() - began
    side.client.reply()
    if "b'job'" not in repr(reply):
        raise BenchError(f"{wait} got {reply}")
    return took * 1000


def part_wake(rig: Rig) -> Iterator[Row]:
    with rig.sides() as sides:
        keys = sides[1].key_on_each_server()
        cases: dict[str, tuple[Words, list[Words]]] = {
            "BRPOP, one list": (("BRPOP", "l", 0), [("LPUSH", "l", "job")]),
            "BRPOP, four lists": (("BRPOP", *keys, 0), [("LPUSH", k, "job") for k in keys]),
            "BZPOPMIN": (("BZPOPMIN", "z", 0), [("ZADD", "z", 1, "job")]),
            "XREADGROUP": (read_group("s"), [("XADD", "s", "*", "f", "job")]),
            "XREAD": (("XREAD", "BLOCK", 0, "STREAMS", "x", "$"), [("XADD", "x", "*", "f", "job")]),
        }
        waiters = [Client(side.port) for side in sides]
        for side in sides:
            side.client.call("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
        for name, (wait, pushes) in cases.items():
            times = [[wake_once(side, waiter, wait, pushes[i % len(pushes)])
                      for side, waiter in zip(sides, waiters)] for i in range(rig.args.pushes)]
            direct, proxy = medians(times)
            yield Row(f"from a push to the waiting client, median ms: {name}", direct, proxy,
                      "at most 3 x direct, or 1", proxy <= max(3 * direct, 1))
        for waiter in waiters:
            waiter.close()


def jobs_per_second(side: Side, keys: list[bytes], count: int) -> float:
    """All jobs are in the last list. Behind them lies an end for each worker."""
    jobs = [b"%d" % i for i in range(count)]
    taken: list[bytes] = []

    def worker() -> Script:
        while (job := (yield ("BRPOP", *keys, 0))[1]) != b"end":
            taken.append(job)

    for at in range(0, count, 1000):
        side.client.call("LPUSH", keys[-1], *jobs[at:at + 1000])
    side.client.call("LPUSH", keys[-1], *[b"end"] * WORKERS)
    took = run_scripts(side.port, [worker() for _ in range(WORKERS)])
    if sorted(taken) != sorted(jobs):
        raise BenchError(f"{len(taken)} jobs were taken, {len(set(taken))} distinct, of {count}")
    return count / took


def part_drain(rig: Rig) -> Iterator[Row]:
    with rig.sides(is_far=True) as sides:
        keys = sides[1].key_on_each_server()
        for name, lists in (("one list", keys[:1]), ("the last of four lists", keys)):
            rates = [[jobs_per_second(side, lists, rig.args.jobs) for side in sides]
                     for _ in range(3)]
            direct, proxy = medians(rates)
            yield Row(f"{WORKERS} workers, {rig.args.rtt_ms:g} ms to the server, jobs/s: {name}",
                      direct, proxy, "at least 0.8 x direct", proxy >= 0.8 * direct)


def idle_cost(side: Side, wait: Callable[[int], Words], seconds: float) -> tuple[float, int]:
    """Commands per second and connections at the servers, without those of the benchmark."""
    waiters = [Client(side.port) for _ in range(IDLE_WAITERS)]
    for i, waiter in enumerate(waiters):
        waiter.send(*wait(i))
    time.sleep(1)
    began, before = time.monotonic(), side.info("total_commands_processed")
    time.sleep(seconds)
    commands = side.info("total_commands_processed") - before - 2 * len(side.servers)
    rate = commands / (time.monotonic() - began)
    connections = side.info("connected_clients") - len(side.servers)
    for waiter in waiters:
        waiter.close()
    return rate, connections


def part_idle(rig: Rig) -> Iterator[Row]:
    cases: dict[str, Callable[[int], Words]] = {
        "XREAD": lambda i: ("XREAD", "BLOCK", 0, "STREAMS", f"s{i}", "$"),
        "BRPOP": lambda i: ("BRPOP", f"l{i}", 0),
    }
    for name, wait in cases.items():
        with rig.sides() as sides:
            direct, proxy = (idle_cost(side, wait, rig.args.idle_seconds) for side in sides)
        what = f"{IDLE_WAITERS:,} idle clients, {name} on their own keys"
        yield Row(f"{what}: commands/s", direct[0], proxy[0], "at most 200", proxy[0] <= 200)
        yield Row(f"{what}: server connections", direct[1], proxy[1], "at most 100",
                  proxy[1] <= 100)


def watch_cost(side: Side, clients: int, execs: int) -> tuple[float, float, float]:
    """Percent of EXECs that fail, new server connections for each commit, commits per second."""
    results: list[bool] = []

    def client(key: str) -> Script:
        for _ in range(max(1, execs // clients)):
            yield ("WATCH", key)
            value = int((yield ("GET", key)) or 0)
            yield ("MULTI",)
            yield ("SET", key, value + 1)
            results.append((yield ("EXEC",)) is not None)

    keys = [f"counter{i}" for i in range(clients)]
    # Connections that stay open are no cost of a commit: a first run opens them.
    run_scripts(side.port, map(client, keys))
    side.client.call("DEL", *keys)
    results.clear()
    before = side.info("total_connections_received")
    took = run_scripts(side.port, map(client, keys))
    opened = side.info("total_connections_received") - before
    if len(side.servers) == 1:
        opened -= clients  # the clients themselves
    commits = sum(results)
    if sum(int(value or 0) for value in side.client.call("MGET", *keys)) != commits:
        raise BenchError("the counters do not add up to the commits")
    return 100 * (1 - commits / len(results)), opened / max(commits, 1), commits / took


def part_watch(rig: Rig) -> Iterator[Row]:
    for clients in (64, 320):
        with rig.sides() as sides:
            direct, proxy = (watch_cost(side, clients, rig.args.execs) for side in sides)
        what = f"WATCH, {clients} clients on their own keys"
        yield Row(f"{what}: % of EXECs that fail", direct[0], proxy[0], "0", proxy[0] == 0)
        yield Row(f"{what}: new server connections for each commit", direct[1], proxy[1],
                  "at most 0.01", proxy[1] <= 0.01)
        yield Row(f"{what}: commits/s", direct[2], proxy[2])


PARTS = {"wake": part_wake, "drain": part_drain, "idle": part_idle, "watch": part_watch}


def show(number: float) -> str:
    return f"{number:,.0f}" if number >= 100 else f"{number:.3g}"


def main() -> int:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", type=Path, default=Path("build/release"))
    p.add_argument("--redis", default="redis-server", help="the server's program")
    p.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS))
    p.add_argument("--threads", type=int, default=2, help="of the proxy")
    p.add_argument("--pushes", type=int, default=60, help="for each median of `wake`")
    p.add_argument("--jobs", type=int, default=10000, help="for each run of `drain`")
    p.add_argument("--rtt-ms", type=float, default=2, help="to the servers in `drain`")
    p.add_argument("--idle-seconds", type=float, default=3)
    p.add_argument("--execs", type=int, default=6400, help="for each run of `watch`")
    args = p.parse_args()
    args.build = args.build.resolve()
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(Procs(folder)) as procs:
        try:
            rig = Rig(procs, args)
            print("| | direct | through the proxy | target | |\n|---|---|---|---|---|")
            for row in itertools.chain.from_iterable(PARTS[part](rig) for part in args.parts):
                verdict = "" if not row.target else "met" if row.is_met else "MISSED"
                print(f"| {row.what} | {show(row.direct)} | {show(row.proxy)} | {row.target} "
                      f"| {verdict} |", flush=True)
        except (BenchError, StartError, OSError) as e:
            print(f"queues.py: {e}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
