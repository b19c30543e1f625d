#!/usr/bin/python3
"""Ordinary days of a cache: Twinring and nutcracker meet the same requests and the same faults.
It needs root, and runs in namespaces of its own."""

import argparse
import itertools
import multiprocessing
import os
import random
import shutil
import sys
import tempfile
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

sys.path += [str(Path(__file__).resolve().parents[1] / name) for name in ("chaos", "e2e")]
from cache_application import RATE, Application, key_names, write_histories  # noqa: E402
from cache_site import HOSTS, PROTOCOLS, start_zookeeper  # noqa: E402
from life_stories import SECONDS, STORIES, Story  # noqa: E402
from life_systems import Nutcracker, Twinring  # noqa: E402

KEYS, REQUESTS = key_names(4000), RATE * SECONDS
MARGIN_PERCENT, LAG_MAX_S = 1, 1
DEATHS = ("refusing", "silent")
SYSTEMS: dict[str, type] = {"twinring": Twinring, "nutcracker": Nutcracker}
STARTING = multiprocessing.Semaphore(4)  # more starts at once would disturb the stories that run


class Result(NamedTuple):
    failed_percent: float
    hidden_percent: float
    database_percent: float
    old: int
    crashes: int
    lag_s: float


def requests(seed: int) -> Iterator[tuple[str, str, int]]:
    r = random.Random(seed)
    for _ in range(REQUESTS):
        yield "delete" if r.randrange(20) == 0 else "get", r.choice(KEYS), r.randrange(HOSTS)


def count(application: Application, counted_failures: int) -> Result:
    commands = application.commands()
    seen = sum(c.outcome == "error" or (c.outcome == "timeout" and c.late not in ("hit", "done"))
               for c in commands)
    hidden = max(0, counted_failures - seen)
    # The fill after a hidden error mostly fails, too. That is one failed request, not two.
    failed = sum(c.failed for c in commands if c.verb != "fill") \
        + max(hidden, sum(c.failed for c in commands if c.verb == "fill"))
    database = sum(c.verb == "get" and c.outcome != "hit" for c in commands)
    return Result(100 * failed / REQUESTS, 100 * hidden / REQUESTS, 100 * database / REQUESTS,
                  len(list(application.wrong_replies())),
                  sum(len(p.own_ends) for p in application.site.programs()), application.lag_s)


def play(args: argparse.Namespace, folder: Path, number: int,
         case: tuple[str, ...]) -> Result | None:
    deaths, protocol, name, system = case
    site = None
    # All programs of a row share one CPU and do not preempt each other: that saves wake-ups.
    cpus = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, {cpus[number // 2 % len(cpus)]})
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    try:
        with STARTING:
            site = SYSTEMS[system](folder / str(number), number, protocol)
            site.start(args.build, args.set)
            application = Application(site, KEYS, requests(args.seed))
        story = Story(site, deaths == "silent")
        application.start()
        STORIES[name](story)
        application.finish()
        failures = story.counted_failures()
        (site.logs / "decisions").write_text(site.account())
        site.close()
        write_histories(application, story.journal)
        return count(application, failures)
    except Exception:
        print(*case, traceback.format_exc(), file=sys.stderr, flush=True)
        return None
    finally:
        if site:
            site.close()
            kept = args.out / "-".join(case)
            shutil.rmtree(kept, ignore_errors=True)
            shutil.copytree(site.logs, kept)


def print_row(row: tuple[str, ...], we: Result | None, they: Result | None) -> bool:
    """True if the row passes."""
    if not we or not they:
        print("|", " | ".join(row), "| " * 9 + "BROKEN |", flush=True)
        return False
    worse = [what for what, excess in (("failed", we.failed_percent - they.failed_percent),
                                       ("database", we.database_percent - they.database_percent))
             if excess > MARGIN_PERCENT]
    # A dead coordinator has no successor before its session has ended.
    has_target = row[0] == "refusing" and row[2] != "coordinator"
    misses = (worse if has_target else []) + ["old"] * bool(we.old) \
        + ["a program ended"] * bool(we.crashes + they.crashes)
    verdict = f"MISSED: {', '.join(misses)}" if misses else "worse, no target" if worse else "ok"
    lag_s = max(we.lag_s, they.lag_s)
    if lag_s > LAG_MAX_S:
        verdict = f"TOO BUSY ({verdict})"
    print("|", " | ".join(row), f"| {we.failed_percent:.2f} | {we.hidden_percent:.2f} "
          f"| {they.failed_percent:.2f} | {we.database_percent:.2f} | {they.database_percent:.2f} "
          f"| {we.old} | {they.old} | {lag_s:.1f} | {verdict} |", flush=True)
    return not misses and lag_s <= LAG_MAX_S


def run_all(args: argparse.Namespace, folder: Path) -> int:
    start_zookeeper(folder)
    rows = [row for row in itertools.product(args.deaths, args.proto, args.stories)
            if (row[0], row[2]) != ("silent", "expand")]
    numbers = itertools.count()
    print("| deaths | protocol | story | failed, % | hidden, % | nutcracker | database, % "
          "| nutcracker | old values | nutcracker | lag, s | verdict |\n" + "|---" * 12 + "|",
          flush=True)
    with multiprocessing.get_context("fork").Pool(2 * args.jobs, maxtasksperchild=1) as pool:
        runs = {row: [pool.apply_async(play, (args, folder, next(numbers), (*row, system)))
                      for system in SYSTEMS] for row in rows}
        passed = [print_row(row, we.get(), they.get()) for row, (we, they) in runs.items()]
    print(f"\n{sum(passed)} of {len(passed)} rows pass. Logs and histories: {args.out}")
    return 0 if all(passed) else 1


def main() -> int:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", type=Path, default=Path("build/release"), help="folder of programs")
    p.add_argument("--out", type=Path, default=Path("build/bench/life"), help="for the logs")
    p.add_argument("--stories", nargs="+", choices=STORIES, default=list(STORIES))
    p.add_argument("--proto", nargs="+", choices=PROTOCOLS, default=PROTOCOLS)
    p.add_argument("--deaths", nargs="+", choices=DEATHS, default=DEATHS)
    p.add_argument("--set", nargs="+", default=[], metavar="KEY=VALUE", help="for `pool add`")
    p.add_argument("--seed", type=int, default=1, help="of the requests")
    p.add_argument("--jobs", type=int, default=18, help="rows at the same time")
    p.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    args = p.parse_args()
    args.build = args.build.resolve()
    if os.geteuid():
        sys.exit("life.py: only root can make the namespaces of this benchmark")
    if not args.inside:
        os.execvp("unshare", ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
                              "--", sys.executable, "-B", *sys.argv, "--inside"])
    with tempfile.TemporaryDirectory(dir="/dev/shm", ignore_cleanup_errors=True) as folder:
        return run_all(args, Path(folder))


if __name__ == "__main__":
    sys.exit(main())
