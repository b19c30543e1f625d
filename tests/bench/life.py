#!/usr/bin/python3
"""Bad days of a cache: Twinring and its peers meet the same requests and the same faults.
It needs root. Each run has a network namespace of its own."""

import argparse
import itertools
import multiprocessing
import os
import shutil
import sys
import tempfile
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / name) for name in ("chaos", "e2e")]
from cache_application import describe, write_histories  # noqa: E402
from cache_site import PROTOCOLS, knows_gutter  # noqa: E402
from harness.faults.netns import own_network  # noqa: E402
from life_application import WORKLOADS, ConcurrentApplication  # noqa: E402
from life_report import Results, report  # noqa: E402
from life_result import Result, Row, count, load, save  # noqa: E402
from life_sessions import ActiveUsers, IdleUsers, LockSeekers  # noqa: E402
from life_stories import STORIES, Story, with_deaths  # noqa: E402
from life_systems import OURS, SYSTEMS  # noqa: E402

CPUS = sorted(os.sched_getaffinity(0))
# A start keeps a CPU busy, above all that of ZooKeeper. More at once would disturb the other runs.
STARTING = [multiprocessing.Lock() for _ in CPUS]
RUNS_ON_CPU = multiprocessing.Array("i", len(CPUS))


@contextmanager
def one_cpu() -> Iterator[int]:
    """All programs of a run share one CPU and do not preempt each other: that saves wake-ups.
    Gives the CPU's place in CPUS."""
    with RUNS_ON_CPU.get_lock():
        cpu = min(range(len(CPUS)), key=lambda i: RUNS_ON_CPU[i])
        RUNS_ON_CPU[cpu] += 1
    os.setsid()  # Linux shares a CPU by sessions, so one run's start does not starve the others
    os.sched_setaffinity(0, {CPUS[cpu]})
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    try:
        yield cpu
    finally:
        with RUNS_ON_CPU.get_lock():
            RUNS_ON_CPU[cpu] -= 1


def play(args: argparse.Namespace, folder: Path, cpu: int, row: Row, system: str) -> Result:
    plot, site = STORIES[row.story], None
    try:
        with STARTING[cpu]:
            site = SYSTEMS[system](folder, row.protocol)
            site.start(args.build, args.set if system in OURS else [])
            application = ConcurrentApplication(site, row.workload, plot, args.seed)
            active, idle = ActiveUsers(site, plot.seconds, args.seed), IdleUsers(site)
            seekers = LockSeekers(site, plot.seconds, args.seed)
        story = Story(site, plot.is_silent)
        for clients in (application, active, seekers):
            clients.start()
        plot.act(story)
        for clients in (application, active, seekers):
            clients.finish()
        failures = story.counted_failures()
        idle.start()
        idle.finish()
        (site.logs / "decisions").write_text(site.account())
    finally:
        if site:
            site.close()
    keys = {read.key for read, _, _ in application.wrong_replies(only_acknowledged=False)}
    keys.update(c.key for c in application.commands() if c.failed)
    write_histories(application, story.journal, sorted(keys))
    (site.logs / "lost-sessions").write_text("".join(
        describe(enumerate(users.history[key]), story.journal)
        for users in (active, idle) for key in sorted(users.lost)))
    (site.logs / "granted-locks").write_text("".join(
        describe(enumerate(seekers.history[key]), story.journal)
        for key in sorted(seekers.granted)))
    return count(application, active, idle, seekers, story, failures, args.seed)


def run(args: argparse.Namespace, scratch: Path, row: Row, system: str) -> None:
    """Leaves the logs in the run's folder, and the result too, unless the run broke."""
    folder, kept = row.folder(scratch, system), row.folder(args.out, system)
    shutil.rmtree(kept, ignore_errors=True)
    try:
        with one_cpu() as cpu, own_network():
            result = play(args, folder, cpu, row, system)
        save(result, folder / "log")
        print(*row, f"{system}: {result.failed} failed, {result.database} at the database,",
              f"{result.stale} stale, {result.active_lost + result.idle_lost} sessions lost,",
              f"lag {result.lag_s:.2f} s", file=sys.stderr, flush=True)
    except Exception:
        print(*row, system, traceback.format_exc(), file=sys.stderr, flush=True)
    shutil.copytree(folder / "log", kept)
    shutil.rmtree(folder, ignore_errors=True)


def needs_run(args: argparse.Namespace, row: Row, system: str) -> bool:
    result = load(row.folder(args.out, system), args.seed) if args.resume else None
    return not result or result.is_too_busy()


def run_all(args: argparse.Namespace, runs: list[tuple[Row, str]]) -> None:
    systems = {system for _, system in runs}
    if systems.intersection(OURS) and not knows_gutter(args.build):
        print(f"The programs in {args.build} do not know `gutter_ms`: no system has a gutter.")
    print(f"{len(runs)} runs, {args.jobs} at a time", file=sys.stderr, flush=True)
    longest_first = sorted(runs, key=lambda one: -STORIES[one[0].story].seconds)
    with tempfile.TemporaryDirectory(dir="/dev/shm", ignore_cleanup_errors=True) as scratch, \
            multiprocessing.get_context("fork").Pool(args.jobs, maxtasksperchild=1) as pool:
        pool.starmap(run, [(args, Path(scratch), *one) for one in longest_first], chunksize=1)


def collect(args: argparse.Namespace, rows: list[Row]) -> Results:
    results: Results = {row: {} for row in rows}
    for row, system in itertools.product(rows, SYSTEMS):
        for out in [args.out] if system in args.systems else args.reuse:
            if result := load(row.folder(out, system), args.seed):
                results[row][system] = result
                break
    return results


def parse_arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", type=Path, default=Path("build/release"), help="folder of programs")
    p.add_argument("--out", type=Path, default=Path("build/bench/life"),
                   help="for the results and logs")
    p.add_argument("--stories", nargs="+", choices=STORIES, default=list(STORIES), metavar="STORY",
                   help=", ".join(STORIES))
    p.add_argument("--deaths", nargs="+", choices=("refusing", "silent"),
                   help="play a story that has two forms in these, whichever --stories names")
    p.add_argument("--proto", nargs="+", choices=PROTOCOLS, default=PROTOCOLS)
    p.add_argument("--workloads", nargs="+", choices=WORKLOADS, default=list(WORKLOADS))
    p.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    p.add_argument("--reuse", nargs="+", type=Path, default=[], metavar="DIR",
                   help="take the results of all other systems from the --out of earlier runs")
    p.add_argument("--resume", action="store_true",
                   help="run only what has no result in --out, or was too busy")
    p.add_argument("--set", nargs="+", default=[], metavar="KEY=VALUE",
                   help=f"options of the pool, for {', '.join(OURS)}")
    p.add_argument("--seed", type=int, default=1, help="of the requests")
    p.add_argument("--jobs", type=int, default=7 * len(CPUS), help="runs at the same time")
    p.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    args = p.parse_args()
    args.build = args.build.resolve()
    if args.deaths:
        args.stories = with_deaths(args.stories, args.deaths)
    for folder in args.reuse:
        if not folder.is_dir():
            p.error(f"--reuse: {folder} is no folder")
    return args


def main() -> int:
    args = parse_arguments()
    if os.geteuid():
        sys.exit("life.py: only root can make the namespaces of this benchmark")
    if not args.inside:  # the end of this PID namespace ends every program of every run
        os.execvp("unshare", ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc",
                              "--", sys.executable, "-B", *sys.argv, "--inside"])
    rows = [Row(*row) for row in itertools.product(args.stories, args.proto, args.workloads)]
    wanted = list(itertools.product(rows, args.systems))
    if runs := [one for one in wanted if needs_run(args, *one)]:
        run_all(args, runs)
    passed = report(collect(args, rows), wanted)
    print(f"\n{'PASSED' if passed else 'FAILED'}. Results, logs and histories: {args.out}")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
