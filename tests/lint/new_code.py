#!/usr/bin/python3
"""new_code.py [FILE...] - the usual linters, for the files that were added after release 1775a36.

C gets clang-tidy and Python gets flake8. Python that is not a test also gets mypy, which demands
type annotations. With arguments, only the new files among those are checked.
"""

import concurrent.futures
import json
import os
import shlex
import subprocess
import sys
from pathlib import Path

from old_files import ROOT, language, new_files

TEST_FOLDERS = ("tests/e2e/", "tests/chaos/")
MYPY = ["--disallow-untyped-defs", "--disallow-incomplete-defs", "--follow-imports=silent",
        "--ignore-missing-imports", "--scripts-are-modules", "--cache-dir=/dev/null"]


def is_test(path: str) -> bool:
    return path.startswith(TEST_FOLDERS) or Path(path).name.startswith("test_")


def commands(files: list[str]) -> list[list[str]]:
    c_files = [f for f in files if language(f) == "c"]
    python_files = [f for f in files if language(f) == "python"]
    flags = subprocess.check_output(["make", "-s", "--no-print-directory", "tidy-flags"],
                                    cwd=ROOT, text=True, env={**os.environ, "MAKEFLAGS": ""})
    # The filter hides findings in the old headers that a new file includes.
    only_new = "--line-filter=" + json.dumps([{"name": f} for f in c_files])
    found = [["clang-tidy", "--quiet", "--header-filter=.*", only_new, f, "--", "-xc",
              *shlex.split(flags)] for f in c_files]
    # One run for each file, because tools in different folders may have the same name.
    found += [[sys.executable, "-m", "mypy", *MYPY, f] for f in python_files if not is_test(f)]
    if python_files:
        found.append([sys.executable, "-m", "flake8", "--max-line-length=100", *python_files])
    return found


def passes(command: list[str]) -> bool:
    try:
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    except FileNotFoundError:
        print(f"{command[0]} is not installed: deploy/install-deps.sh lint")
        return False
    if done.returncode:
        print(done.stdout + done.stderr, end="")
    return done.returncode == 0


def main() -> int:
    asked = {Path(name).resolve() for name in sys.argv[1:]}
    for path in asked:
        if not path.is_file():
            sys.exit(f"no such file: {path}")
    files = [f for f in new_files() if not asked or ROOT / f in asked]
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return 0 if all(list(pool.map(passes, commands(files)))) else 1


if __name__ == "__main__":
    sys.exit(main())
