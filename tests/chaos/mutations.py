#!/usr/bin/python3
"""Does the random test notice when a rule is switched off? Each rule of common/base/mutation.def that is
marked `system` or `caching`, one after the other, until a run finds a violation or ten minutes are over.

    make chaos-mutations                          # all of them
    make chaos-mutations CHAOS='--only ATONCE'    # some, with commas
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
RUN_SECONDS = 150
RATE = 200  # requests a second: enough to show a loss, and it leaves CPU for several searches
MINUTES = 10  # for one rule


def rules(marks="system|caching"):
    text = (ROOT / "common/base/mutation.def").read_text()
    return dict(re.findall(rf'^MUTATION\((\w+), (?:{marks}), "(.*)"\)', text, re.M))


class Run:
    """One run with a rule switched off."""

    def __init__(self, rule, seed):
        self.seed, self.began = seed, time.monotonic()
        argv = [sys.executable, HERE / "run.py", "--build", ROOT / "build/mutations", "--seed", seed,
                "--seconds", RUN_SECONDS, "--rate", RATE, *["--caching"] * (rule in rules("caching"))]
        self.out = tempfile.TemporaryFile("w+")
        self.process = subprocess.Popen([str(a) for a in argv], env={**os.environ, "TWINRING_BUG": rule},
                                        stdout=self.out)

    def violations(self):
        """(when the first was, what they were); None: the store had none."""
        self.out.seek(0)
        text = self.out.read()
        # A busy machine can make a run STUCK, with any rules.
        kinds = ", ".join(re.findall(r"^store: (\d+ x (?!STUCK)\w+)", text, re.M))
        first = re.search(r"the first after (\d+) s", text)
        return (self.began + (int(first[1]) if first else RUN_SECONDS), kinds) if kinds else None


def search(rule, seed, jobs):
    """(seconds, how it was found), or None after ten minutes."""
    began, running = time.monotonic(), []
    try:
        while running or time.monotonic() < began + MINUTES * 60 - RUN_SECONDS:
            while len(running) < jobs and time.monotonic() < began + MINUTES * 60 - RUN_SECONDS:
                running.append(Run(rule, seed))
                seed += 1
            time.sleep(0.5)
            for run in [r for r in running if r.process.poll() is not None]:
                running.remove(run)
                found = run.violations()
                if found:
                    return round(found[0] - began), f"seed {run.seed}: {found[1]}"
    finally:
        for run in running:
            run.process.terminate()
            run.process.wait()
    return None


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--only", default="", help="names of rules, with commas")
    p.add_argument("--share", default="1/1", help="I/N: every Nth rule, from the Ith")
    p.add_argument("--seed", type=int, default=1, help="of the first run for each rule")
    p.add_argument("--jobs", type=int, default=3, help="runs at the same time")
    a = p.parse_args()
    missed = 0
    number, shares = map(int, a.share.split("/"))
    for rule, what in list(rules().items())[number - 1::shares]:
        if a.only and rule not in a.only.split(","):
            continue
        found = search(rule, a.seed, a.jobs)
        missed += found is None
        after, how = found or ("-", f"not in {MINUTES} minutes")
        print(f"| `{rule}` | {what} | {after} s | {how} |", flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
