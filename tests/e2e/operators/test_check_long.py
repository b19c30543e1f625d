"""`make check-long` runs parts, and goes on where it stopped."""

import shutil
import subprocess

import pytest

from harness import env


@pytest.fixture
def check(tmp_path):
    """Runs a copy of the program in tmp_path: (status, last lines, the parts that have run)."""
    (tmp_path / "tests").mkdir()
    shutil.copy(env.ROOT / "tests/check_long.py", tmp_path / "tests")
    (tmp_path / "tests/long_parts.txt").write_text(
        "# text\n\ngood*2 echo ran $SHARE\nbad  echo ran bad; test -e build/mended\n")

    def run(*parts):
        done = subprocess.run([tmp_path / "tests/check_long.py", *parts], text=True,
                              capture_output=True)
        lines = done.stdout.splitlines()
        return (done.returncode, [" ".join(line.split()[:2]) for line in lines[-4:-1]] + lines[-1:],
                [line[4:] for line in lines if line.startswith("ran ")])
    return run


def test_it_goes_on_while_the_sources_are_the_same(check, tmp_path):
    assert check("good-2") == (0, ["not run", "passed good-2", "not run",
                                   "1 passed, 0 failed, 2 not run"], ["2/2"])
    assert check() == (1, ["passed good-1", "passed good-2", "FAILED bad", "2 passed, 1 failed"],
                       ["1/2", "bad"])
    (tmp_path / "build/mended").touch()
    assert check()[::2] == (0, ["bad"])
    assert check()[::2] == (0, [])
    assert check("bad")[::2] == (0, ["bad"])
    (tmp_path / "new.c").touch()
    assert check()[::2] == (0, ["1/2", "2/2", "bad"])


def test_an_unknown_part_runs_nothing(check):
    assert check("bad", "worse") == (2, [], [])
