#!/usr/bin/python3
"""record.py [--rules FILE] [--headers] COMMAND... - runs a linter for the files on standard input.

It leaves out each file that has passed on this machine with the same text, headers, rules, command
and version of the linter. The record is the folder twinring/lint in $XDG_CACHE_HOME or ~/.cache,
so all clones share it. Without that folder every file is checked.
"""

import argparse
import concurrent.futures
import contextlib
import functools
import hashlib
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from inputs import with_headers

RECORD = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "twinring/lint"


class Check(NamedTuple):
    linter: tuple[str, ...]  # the words that start it
    options: tuple[str, ...]
    file: str
    inputs: Sequence[str] = ()  # other files that decide the result
    last_options: tuple[str, ...] = ()  # they follow the names of the files


@functools.cache
def digest_of(path: str) -> str:
    return hashlib.sha256(Path(path).read_bytes()).hexdigest()


@functools.cache
def version_of(linter: tuple[str, ...]) -> bytes:
    try:
        return subprocess.run([*linter, "--version"], capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        sys.exit(f"{linter[-1]} is not installed: deploy/install-deps.sh lint")


def entry_of(check: Check) -> Path:
    facts = (check, version_of(check.linter), [digest_of(p) for p in (check.file, *check.inputs)])
    return RECORD / hashlib.sha256(repr(facts).encode()).hexdigest()


def run_together(checks: list[Check]) -> bool:
    """One process for checks that have the same command."""
    first = checks[0]
    command = [*first.linter, *first.options, *(c.file for c in checks), *first.last_options]
    done = subprocess.run(command, capture_output=True, text=True, errors="replace")
    if done.returncode:
        print(done.stdout + done.stderr, end="")
        return False
    with contextlib.suppress(OSError):  # without a record the next run only takes longer
        RECORD.mkdir(parents=True, exist_ok=True)
        for check in checks:
            # After an edit meanwhile, the linter may have seen another text.
            if all(digest_of(p) == digest_of.__wrapped__(p) for p in (check.file, *check.inputs)):
                entry_of(check).touch()
    return True


def all_pass(checks: list[Check], together: int = 1) -> bool:
    """`together`: so many files go to one process; the checks must then differ only in those."""
    due = [check for check in checks if not os.path.exists(entry_of(check))]
    groups = [due[at:at + together] for at in range(0, len(due), together)]
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        return all(list(pool.map(run_together, groups)))


def main() -> int:
    about = argparse.ArgumentParser(description=__doc__)
    about.add_argument("--rules", action="append", default=[], metavar="FILE")
    about.add_argument("--headers", action="store_true", help="the linter reads #include")
    about.add_argument("command", nargs=argparse.REMAINDER)
    asked = about.parse_args()
    linter, *options = asked.command
    checks = [Check((linter,), tuple(options), file,
                    asked.rules + (with_headers(file) if asked.headers else []))
              for file in sys.stdin.read().splitlines()]
    return 0 if checks and all_pass(checks, together=10) else 1


if __name__ == "__main__":
    sys.exit(main())
