"""The programs of the last release. They are built once from the history of this repository.

OLD_BUILD may name a folder with them."""

import fcntl
import os
import signal
import subprocess
from pathlib import Path

import pytest

from .. import env

LAST_VERSION, LAST_COMMIT = "0.7.0", "c124d9bf"


def released_programs() -> Path:
    if os.environ.get("OLD_BUILD"):
        return Path(os.environ["OLD_BUILD"]).resolve()
    # The build has its own time limit, so the test's limit (conftest.py) stops meanwhile.
    time_left = signal.setitimer(signal.ITIMER_REAL, 0)
    try:
        with open(env.ROOT / "build" / f"{LAST_COMMIT}.lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # each worker of pytest comes here
            return build_release(LAST_COMMIT)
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
