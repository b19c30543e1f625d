#!/usr/bin/python3
"""A random test of the whole system. See README.md."""

import argparse
import ctypes
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# Each run has a file system of its own there, which ends with it.
FOLDER = "/dev/shm"
RESULT = "RESULT "
PR_SET_PDEATHSIG = 1


def parse_arguments():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--seconds", type=float, default=240, help="length of the chaos of one run")
    p.add_argument("--seed", type=int, help="of the first run; the next has the next number")
    p.add_argument("--build", type=Path, default=ROOT / "build/release", help="folder of programs")
    p.add_argument("--runs", type=int, default=1)
    p.add_argument("--jobs", type=int, default=1, help="runs at the same time")
    p.add_argument("--keep", action="store_true", help="keep the logs of good runs, too")
    p.add_argument("--slow", type=float, default=1, help="factor for bounds on time: sanitizers")
    p.add_argument("--rate", type=int, default=800, help="requests a second to each pool")
    p.add_argument("--only", default="", help="names of actions, with commas: no others happen")
    p.add_argument("--pace", type=float, default=1, help="factor for how often something happens")
    p.add_argument("--watch-memory", action="store_true", help="fail when a program keeps growing")
    p.add_argument("--replicas", action="store_true", help="the store's servers have replicas")
    p.add_argument("--single", action="store_true",
                   help="as --replicas, with one server whose databases clients select")
    p.add_argument("--caching", action="store_true", help="clients and proxies cache the store's keys")
    p.add_argument("--evicting", action="store_true", help="the cache is a full Redis that evicts")
    p.add_argument("--unattended", action="store_true",
                   help="a cache without an operator: memcached for even seeds, Redis for odd ones")
    p.add_argument("--gutter", action="store_true", help="as --unattended, and the cache has a gutter")
    p.add_argument("--set", action="append", default=[], metavar="KEY=VALUE",
                   help="with --gutter: an option for `pool add`")
    p.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    a = p.parse_args()
    a.build = a.build.resolve()
    a.unattended |= a.gutter
    a.replicas |= a.single
    if a.set and not a.gutter:
        p.error("--set needs --gutter")
    if a.seed is None:
        a.seed = random.SystemRandom().randrange(10**6)
    return a


# --- outside: start the runs ---------------------------------------------------------------------

def die_with_parent():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def start_run(arguments, seed):
    """One run, among processes, mounts and networks of its own: all of it ends with the run."""
    out = open(os.memfd_create(f"output-{seed}"), "w+")
    argv = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "--",
            sys.executable, HERE / "run.py", "--inside", "--seed", seed,
            "--seconds", arguments.seconds, "--build", arguments.build, "--slow", arguments.slow,
            "--rate", arguments.rate, "--only", arguments.only,
             "--pace", arguments.pace]
    argv += ["--keep"] * arguments.keep + ["--watch-memory"] * arguments.watch_memory
    argv += ["--replicas"] * arguments.replicas + ["--caching"] * arguments.caching
    argv += ["--unattended"] * arguments.unattended + ["--evicting"] * arguments.evicting
    argv += ["--single"] * arguments.single
    argv += ["--gutter"] * arguments.gutter + [f"--set={option}" for option in arguments.set]
    process = subprocess.Popen([str(a) for a in argv], stdout=out, stderr=out,
                               preexec_fn=die_with_parent)
    return seed, process, out


def report(seed, process, out):
    """Print what a run has said; returns its figures."""
    out.seek(0)
    figures = {"violations": 1, "broken": True}
    for line in out:
        if line.startswith(RESULT):
            figures = json.loads(line[len(RESULT):])
        else:
            print(line, end="")
    if figures.get("broken"):
        print(f"seed {seed}: the test itself failed, exit status {process.returncode}")
    print(f"seed {seed}: {summary(figures)}", flush=True)
    return figures


def summary(figures):
    optional = ["promotions", "judged priorities", "judged closes",
                "aborts", "ejections", "reloads", "upgrades", "client hits", "local hits",
                "evictions", "hits", "failed", "old by a host without a session", "old by a late write",
                "old by a change that no proxy answered", "old before the deletes were sent",
                "old after notes were lost", "old as a copy",
                "quick restarts", "quick restarts with pending deletes", "restarts that must not flush",
                "slow restarts", "slow restarts with pending deletes", "kills", "kills with pending deletes"]
    names = ["requests", "operations", "ring changes", "faults", *[n for n in optional if n in figures],
             "violations"]
    first = figures.get("first_s")
    return ", ".join(f"{figures.get(n, 0)} {n}" for n in names) \
        + (f", the first after {first:.0f} s" if first else "")


def run_all(arguments):
    todo = [arguments.seed + i for i in range(arguments.runs)]
    running, total = [], Counter()
    print(f"seed {arguments.seed}" + (f" to {todo[-1]}" if len(todo) > 1 else ""), flush=True)
    while todo or running:
        while todo and len(running) < arguments.jobs:
            running.append(start_run(arguments, todo.pop(0)))
        for run in running:
            if run[1].poll() is not None:
                running.remove(run)
                total.update({k: v for k, v in report(*run).items() if k != "first_s"})
                break
        time.sleep(0.2)
    if arguments.runs > 1:
        print(summary(total))
    return 1 if total["violations"] else 0


def build_tools():
    """The clients and the relay, which the Makefile knows."""
    subprocess.run(["make", "-s", "MODE=release", "check-build-chaos"], cwd=ROOT, check=True)


# --- inside: one run -------------------------------------------------------------------------------

def run_inside(arguments):
    subprocess.run(["mount", "-t", "tmpfs", "chaos", FOLDER], check=True)
    os.environ["TWINRING_PROXY"] = str(arguments.build / "twinring-proxy")
    sys.path.insert(0, str(ROOT / "tests/e2e"))
    from chaos import Chaos  # needs the path
    from gutter import WithGutter
    from unattended import Unattended
    folder = f"{FOLDER}/{arguments.seed}"
    chaos = WithGutter(arguments, folder) if arguments.gutter \
        else Unattended(arguments, folder) if arguments.unattended \
        else Chaos(arguments, folder, ROOT / "build/release/tests")
    try:
        figures = chaos.run()
    except BaseException:
        keep_logs(chaos, arguments.seed)
        raise
    if figures["violations"] or arguments.keep:
        print(f"logs and histories: {keep_logs(chaos, arguments.seed)}")
    print(RESULT + json.dumps(figures), flush=True)
    os._exit(0)  # the namespace takes everybody else with it


def keep_logs(chaos, seed):
    kept = ROOT / f"build/chaos/{seed}"
    shutil.rmtree(kept, ignore_errors=True)
    shutil.copytree(f"{chaos.folder}/log", kept)
    return kept


def main():
    arguments = parse_arguments()
    if arguments.inside:
        run_inside(arguments)
    if os.geteuid():
        sys.exit("run.py: only root can make the namespaces of this test")
    if not arguments.unattended:
        build_tools()
    sys.exit(run_all(arguments))


if __name__ == "__main__":
    main()
