#!/usr/bin/python3
"""What the option `local_cache` saves and what it costs; see README.md."""

import argparse
import contextlib
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass
from operator import itemgetter
from statistics import median
from typing import Any

import config
import timed
from contenders import Contender, Native, Start
from procs import OTHER_CPU, Procs, StartError
from rig import Rig
from run import commit, machine, one_at_a_time, say
from verdict import Line

PROTOCOLS = ("memcached", "redis")
VALUE_SIZE = ["--value-size", "100"]
DEFAULT_MAX_AGE_MS = 10000  # the proxy's default
WARMUP_PERIODS = 1.2  # of max_age_ms: the first entries expire before the timed window

COLUMNS = {  # figure: (heading, format)
    "req_s": ("requests/s", ",.0f"),
    "cpu_us": ("proxy CPU, us/request", ".2f"),
    "backend_us": ("servers' CPU", ".2f"),
    "total_us": ("together", ".2f"),
    "read_share": ("reads at servers / read", ".3f"),
    "pttl_share": ("PTTL / read", ".3f"),
    "wait_share": ("proxy waits for a CPU", ".0%"),
}

Figures = dict[str, Any]  # of one run; a figure that does not apply is absent
Pair = tuple[Figures, Figures]  # of a part's base and of its subject, in one repetition


class BenchError(Exception):
    """A run gave no valid figures."""


@dataclass
class Load:
    name: str
    pool_options: dict[str, Any]
    lg_options: list[str]
    warmup_s: float
    window_s: float


@dataclass
class Target:
    text: str
    figure: str
    limit: float
    is_ratio: bool = True  # the subject's figure is divided by the base's


@dataclass
class Part:
    base: Load
    subject: Load
    reps: int
    targets: list[Target]


def cache_option(args: argparse.Namespace) -> dict[str, Any]:
    is_default = args.max_age_ms == DEFAULT_MAX_AGE_MS
    return {"local_cache": {} if is_default else {"max_age_ms": args.max_age_ms}}


def part_hit(args: argparse.Namespace) -> Part:
    window_s = args.seconds or 0.6
    return Part(
        Load("ping", cache_option(args), ["--workload", "ping"], timed.WARMUP_S, window_s),
        Load("hit", cache_option(args), ["--keys", str(args.hot_keys)], 0.5, window_s),
        reps=7,
        targets=[Target("proxy CPU, hit / ping", "cpu_us", 1.15),
                 Target("share of the reads that were not hits", "read_share", 0.01,
                        is_ratio=False)])


def part_once(args: argparse.Namespace) -> Part:
    options = ["--keys", str(args.keys), "--once"]
    window_s = args.seconds or 3
    return Part(
        Load("without cache", {}, options, timed.WARMUP_S, window_s),
        Load("with cache", cache_option(args), options, timed.WARMUP_S, window_s),
        reps=5,
        targets=[Target("CPU of proxy and servers, with / without", "total_us", 1.1)])


def part_zipf(args: argparse.Namespace) -> Part:
    options = ["--keys", str(args.keys), "--zipf", "0.99", "--writes", "0.05"]
    period_s = args.max_age_ms / 1000
    return Part(
        Load("without cache", {}, options, 0.5, args.seconds or 4),
        Load("with cache", cache_option(args), options, WARMUP_PERIODS * period_s, period_s),
        reps=2,
        targets=[Target("share of the reads that reach servers", "read_share", 0.4,
                        is_ratio=False),
                 Target("CPU of proxy and servers, with / without", "total_us", 0.7)])


# `zipf` is last: Redis keeps tracked keys in its table after the proxy has gone.
PARTS = {"hit": part_hit, "once": part_once, "zipf": part_zipf}


def server_commands(rig: Rig) -> Counter[str]:
    """How often the servers have run each command. memcached counts `mg` as `get`."""
    if rig.proto == "redis":
        request, pattern = b"INFO commandstats\r\nQUIT\r\n", r"cmdstat_(\w+):calls=(\d+)"
    else:
        request, pattern = b"stats\r\nquit\r\n", r"STAT cmd_(\w+) (\d+)"
    counts: Counter[str] = Counter()
    for port in rig.servers.ports():
        with socket.create_connection(("127.0.0.1", port), 3) as conn, conn.makefile() as reply:
            conn.sendall(request)
            found = re.findall(pattern, reply.read())
        if not found:
            raise BenchError(f"the server on port {port} reports no counts of commands")
        counts.update({name: int(calls) for name, calls in found})
    return counts


def preload(rig: Rig) -> None:
    argv = rig.lg_argv("set", rig.servers.addrs(), *VALUE_SIZE, "--keys", str(rig.args.keys),
                       "--preload", "--depth", "512")
    status, out = rig.procs.run(argv, OTHER_CPU, timeout=300)
    if status != 0:
        raise BenchError(f"preload of {rig.proto} failed: {out}")


def contender(rig: Rig, load: Load) -> Contender:
    def pools(start: Start) -> dict[str, Any]:
        servers = config.server_lines(start.ports)
        return {"bench": config.pool(rig.proto, servers, **load.pool_options)}

    program = os.path.abspath(os.path.join(rig.args.build, "twinring-proxy"))
    return Contender(load.name, Native(program, []).argv(pools))


def generate(rig: Rig, load: Load, proxy: Start) -> tuple[str, Counter[str]]:
    """Return lg's output, and the commands that the servers ran in the timed window."""
    argv = rig.lg_argv("get", proxy.addr, *VALUE_SIZE, *load.lg_options, "--pause",
                       "--warmup", str(load.warmup_s), "--seconds", str(load.window_s))
    for pid in [proxy.pid, *rig.servers.pids()]:
        argv += ["--watch", str(pid)]
    lg = rig.procs.spawn(argv, OTHER_CPU, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    try:
        lg.stdout.readline()  # the warm-up is over
        before = server_commands(rig)
        out, _ = lg.communicate("\n", timeout=load.window_s + 30)
        return out, server_commands(rig) - before
    finally:
        rig.procs.stop(lg)


def measure(rig: Rig, load: Load) -> Figures:
    with rig.proxy(contender(rig, load)) as (process, start):
        out, commands = generate(rig, load, start)
        if process.poll() is not None:
            raise BenchError(f"{load.name}: the proxy ended with status {process.returncode}")
    run: Figures = {"load": load.name, "server_commands": commands}
    timed.digest(run, out, has_proxy=True)
    if "error" in run:
        raise BenchError(f"{load.name}: {run['error']}")
    run["total_us"] = run["cpu_us"] + run["backend_us"]
    if reads := run["lg"]["gets"]:
        run["read_share"] = commands["get"] / reads
        if rig.proto == "redis":
            run["pttl_share"] = commands["pttl"] / reads
    return run


def measure_pair(rig: Rig, part: Part, rep: int) -> Pair:
    """Base and subject take turns to be first."""
    if rep % 2 == 0:
        return measure(rig, part.base), measure(rig, part.subject)
    subject = measure(rig, part.subject)
    return measure(rig, part.base), subject


def figure_row(title: str, runs: tuple[Figures, ...]) -> list[str]:
    cells = [format(median(map(itemgetter(figure), runs)), form) if figure in runs[0] else "-"
             for figure, (_, form) in COLUMNS.items()]
    return [f"{title}: {runs[0]['load']}", *cells]


def target_row(title: str, target: Target, pairs: list[Pair]) -> list[str]:
    values = [subject[target.figure] / (base[target.figure] if target.is_ratio else 1)
              for base, subject in pairs]
    line = Line(f"{title}: {target.text}", median, target.limit, digits=3,
                beside=lambda v: f"{min(v):.3f} to {max(v):.3f} (n = {len(v)})")
    return line.row(values)


def table(headings: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [headings, ["---"] * len(headings), *rows])


def markdown(args: argparse.Namespace, results: dict[str, dict[str, list[Pair]]]) -> str:
    figures, targets = [], []
    for proto, parts in results.items():
        for name, pairs in parts.items():
            title = f"{proto} `{name}`"
            figures += [figure_row(title, runs) for runs in zip(*pairs)]
            targets += [target_row(title, target, pairs) for target in PARTS[name](args).targets]
    host = machine()
    return "\n\n".join([
        "## Local cache",
        f"Commit {commit()}; {host['cpu']}, {host['cpus']} CPUs, load {host['load']:.1f} at the "
        f"start. {args.keys:,} keys, {args.hot_keys:,} in `hit`; max_age_ms {args.max_age_ms}.",
        table(["", *(heading for heading, _ in COLUMNS.values())], figures),
        "## Targets",
        table(["what", "figure", "target", "", "range"], targets)])


def measure_protocol(args: argparse.Namespace, procs: Procs, proto: str) -> dict[str, list[Pair]]:
    results = {}
    with Rig(args, procs, {}, proto) as rig:
        say(f"{proto}: storing {args.keys:,} keys on each server")
        preload(rig)
        for name in args.parts.split(","):
            say(f"{proto} {name}")
            part = PARTS[name](args)
            results[name] = [measure_pair(rig, part, rep) for rep in range(args.reps or part.reps)]
    return results


def parse_args() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", default="build/release", help="where the programs are")
    p.add_argument("--proto", default=",".join(PROTOCOLS), help="default: %(default)s")
    p.add_argument("--parts", default=",".join(PARTS), help="default: %(default)s")
    p.add_argument("--keys", type=int, default=1000000, help="of `once` and `zipf`")
    p.add_argument("--hot-keys", type=int, default=1000, help="of `hit`")
    p.add_argument("--max-age-ms", type=int, default=DEFAULT_MAX_AGE_MS,
                   help="of the cache; also the timed window of `zipf` with the cache")
    p.add_argument("--seconds", type=float, help="length of every other timed window")
    p.add_argument("--reps", type=int, help="pairs of runs in each part")
    p.add_argument("--memcached", default="memcached")
    p.add_argument("--redis-server", default="redis-server")
    p.add_argument("--out", default="build/bench", help="folder of the results")
    args = p.parse_args()
    for asked, known in ((args.proto, PROTOCOLS), (args.parts, tuple(PARTS))):
        if not set(asked.split(",")) <= set(known):
            p.error(f"{asked!r}: choose from {', '.join(known)}")
    if args.hot_keys > args.keys:
        p.error("--hot-keys exceeds --keys")
    return args


def main() -> int:
    args = parse_args()
    with (one_at_a_time(), tempfile.TemporaryDirectory(prefix="twinring-bench-") as folder,
          contextlib.closing(Procs(folder)) as procs):
        try:
            results = {proto: measure_protocol(args, procs, proto)
                       for proto in args.proto.split(",")}
        except (BenchError, StartError, OSError, subprocess.TimeoutExpired) as e:
            say(f"local_cache.py: {e}")
            return 1
    text = markdown(args, results)
    print(text)
    os.makedirs(args.out, exist_ok=True)
    for suffix, content in (("md", text), ("json", json.dumps(results, indent=1))):
        with open(os.path.join(args.out, f"local-cache.{suffix}"), "w") as file:
            print(content, file=file)
    return 0


if __name__ == "__main__":
    sys.exit(main())
