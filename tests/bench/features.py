#!/usr/bin/python3
"""What each feature costs, beside a control in the same run.

A cell has our figure for one operation, then the control's figure, and for CPU their ratio."""

import argparse
import contextlib
import fnmatch
import math
import os
import random
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from features_loads import Steps, User
from features_rows import GROUPS, Row, Side
from features_sites import Builder, Mode, Rig, Site
from procs import Procs, StartError
from queues import show
from queues_clients import BenchError
from resharding_systems import cpu_seconds

WARM_UP_OPERATIONS = 5
FAR_ROUND_TRIPS = 25  # the least length of a run through the relay
TOP_FUNCTIONS = 30
COLUMNS = ("row", "size", "control", "proxy, µs", "servers, µs", "replicas, µs", "commands",
           "round trips", "through the relay, a second", "instructions")


class Run(NamedTuple):
    """Costs are for one operation."""
    proxy_us: float
    servers_us: float
    replicas_us: float
    commands: dict[str, float]
    instructions: dict[str, float]
    latency_s: float
    per_second: float


def operate(steps: Steps, delay_s: float, seconds: float) -> list[float]:
    """Returns the latency of each operation."""
    time.sleep(delay_s)
    latencies, end = [], time.perf_counter() + seconds
    while (began := time.perf_counter()) < end:
        took = next(steps)
        latencies.append(time.perf_counter() - began if took is None else took)
    return latencies


def cpu_of(site: Site, users: list[User]) -> list[float]:
    """Seconds of the proxies, the servers and the replicas."""
    return [sum(map(cpu_seconds, site.pids)) + sum(user.child_cpu_s for user in users),
            *(sum(cpu_seconds(s.pid) for s in group) for group in (site.servers, site.replicas))]


def commands_of(site: Site) -> Counter[str]:
    return sum((server.commands() for server in site.servers), Counter())


class Bench:
    """Rows of one group share their sites."""

    def __init__(self, procs: Procs, args: argparse.Namespace) -> None:
        self.args = args
        self.rigs = {mode: Rig(procs, args, mode) for mode in Mode}
        self.sites: dict[tuple[Builder, Mode], Site] = {}

    def run(self, row: Row, side: Side, mode: Mode) -> Run:
        rig = self.rigs[mode]
        if (side.site, mode) not in self.sites:
            self.sites[side.site, mode] = side.site(rig)
        site = self.sites[side.site, mode]
        users = [User(site, row.size, number, rig.rtt_s) for number in range(row.clients)]
        try:
            with ThreadPoolExecutor(len(users)) as threads:
                return self.measure(rig, users, [side.load(user) for user in users], threads)
        finally:
            for user in users:
                for connection in user.connections:
                    connection.close()

    def measure(self, rig: Rig, users: list[User], loads: list[Steps],
                threads: ThreadPoolExecutor) -> Run:
        site = users[0].site
        seconds = max(self.args.seconds, FAR_ROUND_TRIPS * rig.rtt_s)
        count_instructions: Callable[[Site], Counter[str]] = (
            rig.instructions if rig.mode is Mode.COUNTED else lambda _: Counter())
        list(threads.map(lambda steps: [next(steps) for _ in range(WARM_UP_OPERATIONS)], loads))
        count_instructions(site)
        commands, cpu = commands_of(site), cpu_of(site, users)
        # Clients that start together would stay in step, and share more than real ones do.
        latencies = list(threads.map(
            lambda steps: operate(steps, random.uniform(0, 2 * rig.rtt_s), seconds), loads))
        count = sum(map(len, latencies))
        proxy, servers, replicas = ((now - was) / count * 1e6
                                    for now, was in zip(cpu_of(site, users), cpu))
        commands = commands_of(site) - commands
        timed = [client for client in latencies if not math.isnan(client[0])]
        return Run(proxy, servers, replicas, {name: n / count for name, n in commands.items()},
                   {name: n / count for name, n in count_instructions(site).items()},
                   statistics.median(sum(timed, [])),
                   sum(len(client) / sum(client) for client in timed))

    def pairs(self, row: Row, mode: Mode, count: int) -> list[tuple[Run, Run]]:
        """Our side and the control take turns."""
        return [(self.run(row, row.ours, mode), self.run(row, row.control, mode))
                for _ in range(count)]


def cell(pairs: list[tuple[Run, Run]], figure: Callable[[Run], float], has_ratio: bool) -> str:
    """Medians. The ratio is the median of the ratios within the pairs."""
    values = [(figure(ours), figure(control)) for ours, control in pairs]
    if not any(map(any, values)):
        return ""
    text = " / ".join(show(statistics.median(side)) if any(side) else "-" for side in zip(*values))
    if has_ratio and all(map(all, values)):
        text += f" = {statistics.median(ours / control for ours, control in values):.2f}"
    return text


def print_details(title: str, figures: dict[str, float]) -> None:
    top = sorted(figures.items(), key=lambda item: -item[1])[:TOP_FUNCTIONS]
    print(f"    {title}:", ", ".join(f"{name} {show(n)}" for name, n in top if n >= 0.01))


def print_row(bench: Bench, name: str, row: Row, round_trip_s: float) -> None:
    args = bench.args
    near = bench.pairs(row, row.cpu_mode, args.reps) if "cpu" in args.measure else []
    far = bench.pairs(row, Mode.FAR, 1) if "trips" in args.measure and row.has_round_trips else []
    is_counted = "instructions" in args.measure or (row.counts_instructions and near)
    counted = bench.pairs(row, Mode.COUNTED, 1) if is_counted and row.has_round_trips else []
    with_commands = near or counted or far
    print("|", " | ".join([
        name, f"{row.size:,} {row.unit}", row.control_name,
        cell(near, lambda run: run.proxy_us, True),
        cell(near, lambda run: run.servers_us, True),
        cell(near, lambda run: run.replicas_us, False),
        cell(with_commands, lambda run: sum(run.commands.values()), False),
        cell(far, lambda run: run.latency_s / round_trip_s, False),
        cell(far, lambda run: run.per_second, True),
        cell(counted, lambda run: sum(run.instructions.values()), True)]), "|", flush=True)
    if args.details:
        for ours, _ in with_commands[:1]:
            print_details("commands", ours.commands)
        for ours, _ in counted:
            print_details("instructions", ours.instructions)


def parse_arguments() -> argparse.Namespace:
    def words(text: str) -> list[str]:
        return text.split(",")

    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", type=lambda text: Path(text).resolve(), default="build/release",
                   help="the folder with the three programs")
    p.add_argument("--only", type=words, default=["*"], metavar="ROW,...",
                   help="groups, or patterns such as replicas/write-* and cluster/mget/1000")
    p.add_argument("--list", action="store_true", help="print the chosen rows, and run nothing")
    p.add_argument("--measure", type=words, default=["cpu", "trips"], metavar="WHAT,...",
                   help="some of cpu, trips and instructions; default: cpu,trips")
    p.add_argument("--details", action="store_true", help="name the commands and the functions")
    p.add_argument("--redis", type=Path, help="the redis-server to use")
    p.add_argument("--rtt-ms", type=float, default=10, help="the relay's round trip")
    p.add_argument("--seconds", type=float, default=0.15, help="of each run")
    p.add_argument("--reps", type=int, default=3, help="runs for each figure of CPU")
    args = p.parse_args()
    if not set(args.measure) <= {"cpu", "trips", "instructions"}:
        p.error("--measure takes cpu, trips and instructions")
    if not any(chosen_rows(args, group) for group in GROUPS):
        p.error("--only matches no row: see --list")
    return args


def chosen_rows(args: argparse.Namespace, group: str) -> list[Row]:
    return [row for row in GROUPS[group] if any(
        fnmatch.fnmatch(name, pattern) for pattern in args.only
        for name in (group, f"{group}/{row.name}", f"{group}/{row.name}/{row.size}"))]


def run_group(args: argparse.Namespace, group: str) -> None:
    with tempfile.TemporaryDirectory(prefix="tw-features-") as folder, \
            contextlib.closing(Procs(folder)) as procs:
        if args.redis:
            (Path(folder) / "redis-server").symlink_to(args.redis.resolve())
            os.environ["PATH"] = f"{folder}:{os.environ['PATH']}"
        bench = Bench(procs, args)
        round_trip_s = bench.rigs[Mode.FAR].measure_round_trip_s()
        for row in chosen_rows(args, group):
            print_row(bench, f"{group}/{row.name}", row, round_trip_s)


def main() -> int:
    args = parse_arguments()
    groups = [group for group in GROUPS if chosen_rows(args, group)]
    if args.list:
        print(*(f"{g}/{row.name}/{row.size}" for g in groups for row in chosen_rows(args, g)),
              sep="\n")
        return 0
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    print("|", " | ".join(COLUMNS), "|\n" + "|---" * len(COLUMNS) + "|", flush=True)
    status = 0
    for group in groups:
        try:
            run_group(args, group)
        except (BenchError, StartError, OSError, subprocess.CalledProcessError) as e:
            print(f"features.py: {group}: {e}", file=sys.stderr)
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
