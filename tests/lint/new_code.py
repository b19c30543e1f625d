#!/usr/bin/python3
"""new_code.py [FILE...] - the usual linters, for the files that were added after release 1775a36.

C gets clang-tidy and Python gets flake8. Python that is not a test also gets mypy, which demands
type annotations. With arguments, only the new files among those are checked. record.py leaves out
the files that have passed before.
"""

import json
import os
import shlex
import subprocess
import sys
from pathlib import Path

from inputs import with_headers, with_modules
from old_files import ROOT, language, new_files
from record import Check, all_pass

TEST_FOLDERS = ("tests/e2e/", "tests/chaos/")
MYPY = ("--disallow-untyped-defs", "--disallow-incomplete-defs", "--follow-imports=silent",
        "--ignore-missing-imports", "--scripts-are-modules", "--cache-dir=/dev/null")


def is_test(path: str) -> bool:
    return path.startswith(TEST_FOLDERS) or Path(path).name.startswith("test_")


def tidy_checks(files: list[str], new: set[str]) -> list[Check]:
    flags = subprocess.check_output(["make", "-s", "--no-print-directory", "tidy-flags"],
                                    text=True, env={**os.environ, "MAKEFLAGS": ""})
    checks = []
    for file in files:
        read = with_headers(file)
        # The filter hides findings in the old headers that a new file includes.
        only_new = "--line-filter=" + json.dumps([{"name": f} for f in read if f in new])
        checks.append(Check(("clang-tidy-22",), ("--quiet", "--header-filter=.*", only_new), file,
                            [".clang-tidy", *read], ("--", "-xc", *shlex.split(flags))))
    return checks


def python_passes(files: list[str]) -> bool:
    # One run of mypy for each file, because tools in different folders may have the same name.
    types = [Check((sys.executable, "-m", "mypy"), MYPY, f, with_modules(f))
             for f in files if not is_test(f)]
    style = [Check((sys.executable, "-m", "flake8"), ("--max-line-length=100", "--jobs=1"), f)
             for f in files]
    return all([all_pass(types), all_pass(style, together=40)])


def main() -> int:
    asked = {Path(name).resolve() for name in sys.argv[1:]}
    for path in asked:
        if not path.is_file():
            sys.exit(f"no such file: {path}")
    os.chdir(ROOT)
    new = new_files()
    files = [f for f in new if not asked or ROOT / f in asked]
    c_passes = all_pass(tidy_checks([f for f in files if language(f) == "c"], set(new)))
    return 0 if python_passes([f for f in files if language(f) == "python"]) and c_passes else 1


if __name__ == "__main__":
    sys.exit(main())
