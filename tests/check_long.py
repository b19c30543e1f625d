#!/usr/bin/python3
"""check_long.py [PART...] - `make check-long`: the parts of long_parts.txt, one after the other.

Without arguments it runs each part that has not passed with the present sources. A part that is
named runs in any case. The last lines say which parts have passed.
"""

import hashlib
import os
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
NO_SOURCES = {".git", "build", "__pycache__", ".pytest_cache"}
LIMIT_MINUTES = 20


def read_parts(root: Path) -> dict[str, str]:
    """{name: shell command}. A row `NAME*N` stands for N parts, each with its $SHARE."""
    parts = {}
    for line in (root / "tests/long_parts.txt").read_text().splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        head, command = line.split(None, 1)
        name, _, shares = head.partition("*")
        if not shares:
            parts[name] = command
        for number in range(1, int(shares or 0) + 1):
            parts[f"{name}-{number}"] = f"SHARE={number}/{shares}; {command}"
    return parts


def digest_of_sources(root: Path) -> str:
    digest = hashlib.sha256()
    for folder, subfolders, names in os.walk(root):
        subfolders[:] = sorted(set(subfolders) - NO_SOURCES)
        for path in sorted(Path(folder) / name for name in set(names) - NO_SOURCES):
            if path.is_file():
                digest.update(bytes(path.relative_to(root)) + b"\0")
                digest.update(hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()[:16]


def result_of(results: Path, name: str) -> tuple[str, float]:
    """("passed", "FAILED" or "not run"; minutes)."""
    if not (results / name).exists():
        return "not run", 0
    outcome, minutes = (results / name).read_text().split()
    return outcome, float(minutes)


def run_part(root: Path, results: Path, name: str, command: str) -> None:
    print(f"=== {name}: {command}", flush=True)
    (results / name).unlink(missing_ok=True)
    began = time.monotonic()
    status = subprocess.call(["bash", "-c", command], cwd=root)
    minutes = (time.monotonic() - began) / 60
    (results / name).write_text(f"{'FAILED' if status else 'passed'} {minutes:.1f}\n")


def print_results(results: Path, names: list[str]) -> None:
    outcomes = []
    print("=== the parts, with these sources")
    for name in names:
        outcome, minutes = result_of(results, name)
        outcomes.append(outcome)
        took = "" if outcome == "not run" else f"{minutes:5.1f} minutes"
        advice = f": more than {LIMIT_MINUTES}, split it" if minutes > LIMIT_MINUTES else ""
        print(f"  {outcome:8}{name:26}{took}{advice}".rstrip())
    left = f", {outcomes.count('not run')} not run" if "not run" in outcomes else ""
    print(f"{outcomes.count('passed')} passed, {outcomes.count('FAILED')} failed{left}")


def main(root: Path, asked: list[str]) -> int:
    parts = read_parts(root)
    for name in asked:
        if name not in parts:
            print(f"there is no part '{name}'; the parts are: {' '.join(parts)}", file=sys.stderr)
            return 2
    results = root / "build/check-long" / digest_of_sources(root)
    results.mkdir(parents=True, exist_ok=True)
    due = asked or [name for name in parts if result_of(results, name)[0] != "passed"]
    for name in due:
        run_part(root, results, name, parts[name])
    print_results(results, list(parts))
    return 0 if all(result_of(results, name)[0] == "passed" for name in due) else 1


if __name__ == "__main__":
    sys.exit(main(ROOT, sys.argv[1:]))
