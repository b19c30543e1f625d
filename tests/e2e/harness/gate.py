"""The gate: the end-to-end cases that gate.txt names. `make check` runs only these."""

import re
from collections.abc import Iterable
from pathlib import Path

FOLDER = Path(__file__).parents[1]


def _read() -> set[str]:
    """A file's name stands on a line of its own, and its cases follow, each behind a tab."""
    cases, file = set(), ""
    for line in (FOLDER / "gate.txt").read_text().splitlines():
        if line.startswith("\t"):
            cases.add(f"{file}::{line[1:]}")
        elif not line.startswith("#"):
            file = line
    return cases


CASES = _read()


def _name(nodeid: str) -> str:
    return re.sub(r"(redis|valkey)-\d+\.\d+\.\d+", "SERVER", nodeid)


def has(nodeid: str) -> bool:
    return _name(nodeid) in CASES


def missing_from(nodeids: Iterable[str]) -> list[str]:
    return sorted(CASES - set(map(_name, nodeids)))
