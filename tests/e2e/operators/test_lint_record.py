"""Lint leaves out a file only while nothing has changed that decides its result."""

import os
import shutil
import subprocess

import pytest

from harness import env

LINTER = """#!/bin/sh
[ "$1" != --version ] || exec cat version
shift
echo "$@" >>checked
! grep wrong "$@"
"""
FILES = {"a.c": '#include "a.h"\n', "a.h": '#if X\n# include "deep.def"\n#endif\n', "deep.def": "",
         "b.c": "", "rules": "", "version": "1", "linter": LINTER}
BOTH = ["a.c", "b.c"]


def checked(folder, option="-x", status=0):
    (folder / "checked").write_text("")
    done = subprocess.run([env.ROOT / "tests/lint/record.py", "--rules", "rules", "--headers",
                           "./linter", option], input=b"a.c\nb.c\n", cwd=folder, timeout=60,
                          env={**os.environ, "XDG_CACHE_HOME": str(folder / "cache")})
    assert done.returncode == status
    return (folder / "checked").read_text().split()


@pytest.fixture
def folder(world):
    for name, text in FILES.items():
        (world.dir / name).write_text(text)
    (world.dir / "linter").chmod(0o755)
    assert checked(world.dir) == BOTH
    return world.dir


def test_each_change_brings_its_files_back(folder):
    assert checked(folder) == []
    for name, due in {"b.c": ["b.c"], "deep.def": ["a.c"], "rules": BOTH, "version": BOTH}.items():
        (folder / name).write_text("changed")
        assert checked(folder) == due, name
    assert checked(folder, "-y") == BOTH
    shutil.rmtree(folder / "cache")
    assert checked(folder) == BOTH


def test_a_file_that_has_failed_fails_again(folder):
    (folder / "b.c").write_text("wrong")
    assert checked(folder, status=1) == checked(folder, status=1) == ["b.c"]
