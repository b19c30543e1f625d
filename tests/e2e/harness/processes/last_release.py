"""The programs of the last release. They are built once from the history of this repository.

OLD_BUILD may name a folder with them."""

import fcntl
import os
import signal
import subprocess
from pathlib import Path

import pytest

from .. import env

# Only the benchmark of a cache's life runs 0.4.0, as the last release without a gutter.
COMMITS = {"0.4.0": "b7eac5ec", "0.6.0": "58adfec0"}
LAST_VERSION = list(COMMITS)[-1]


def programs_of(version: str) -> Path:
    if version == LAST_VERSION and os.environ.get("OLD_BUILD"):
        return Path(os.environ["OLD_BUILD"]).resolve()
    # The build has its own time limit, so the test's limit (conftest.py) stops meanwhile.
    time_left = signal.setitimer(signal.ITIMER_REAL, 0)
    try:
        with open(env.ROOT / "build" / f"{COMMITS[version]}.lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # each worker of pytest comes here
            return build_release(COMMITS[version])
    finally:
        signal.setitimer(signal.ITIMER_REAL, *time_left)


def unpack(commit: str, folder: Path) -> None:
    archive = subprocess.run(["git", "-C", env.ROOT, "archive", commit],
                             capture_output=True, check=False)
    if archive.returncode != 0:
        pytest.skip(f"needs the commit {commit}")
    folder.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)


def build_release(commit: str) -> Path:
    folder = env.ROOT / "build" / commit
    if not (folder / "Makefile").exists():
        unpack(commit, folder)
    subprocess.run(["make", "-s", "-j2", "-C", folder, "MODE=release"], check=True, timeout=1800)
    return folder / "build/release"
