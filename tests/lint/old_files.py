#!/usr/bin/python3
"""old_files.py - tells the C and Python files of release 1775a36 from those added later.

old_files.txt lists the old files, so no history is needed and a shallow clone gives the same
answer. Each line has a path and the checksums of a few lines of that file. If the path is gone, a
file that has at least half of those lines is the same file after a move. When you split an old
file, add the path of each part to the list.

As a program it prints the new files.
"""

import subprocess
import zlib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LIST = Path(__file__).with_suffix(".txt")


def language(path: str) -> str:
    """Returns "c", "python", or "" for any other file."""
    if path.startswith(("tests/data/", "tests/fuzz/corpus/")) or not (ROOT / path).is_file():
        return ""
    if path.endswith((".c", ".h")):
        return "c"
    with open(ROOT / path, "rb") as f:
        first = f.readline(100)
    is_script = first.startswith(b"#!") and b"python" in first
    return "python" if is_script or path.endswith(".py") else ""


def checksums(text: bytes) -> set[str]:
    return {f"{zlib.crc32(line.strip()):08x}" for line in text.splitlines()}


def new_files() -> list[str]:
    """Paths from the root, with files that are not committed yet."""
    rows = [line.split() for line in LIST.read_text().splitlines() if not line.startswith("#")]
    old = {row[0]: set(row[1:]) for row in rows if row}
    moved = [sample for path, sample in old.items() if sample and not (ROOT / path).exists()]

    def was_moved(path: str) -> bool:
        lines = checksums((ROOT / path).read_bytes())
        return any(2 * len(sample & lines) >= len(sample) for sample in moved)

    listed = subprocess.check_output(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT, text=True).split("\0")
    return sorted({p for p in listed if p not in old and language(p) and not was_moved(p)})


if __name__ == "__main__":
    for name in new_files():
        print(name)
