"""The programs of the last release.

OLD_BUILD names their folder. Without it they are built once from the history of this repository."""

import fcntl
import os
import subprocess
from pathlib import Path

import pytest

from . import env

LAST_RELEASE = "b823d2f5"


def last_release() -> Path:
    if os.environ.get("OLD_BUILD"):
        return Path(os.environ["OLD_BUILD"]).resolve()
    with open(env.ROOT / "build" / f"{LAST_RELEASE}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # each worker of pytest comes here
        return build_release()


def build_release() -> Path:
    folder = env.ROOT / "build" / LAST_RELEASE
    if not (folder / "Makefile").exists():
        archive = subprocess.run(["git", "-C", env.ROOT, "archive", LAST_RELEASE],
                                 capture_output=True, check=False)
        if archive.returncode != 0:
            pytest.skip(f"needs OLD_BUILD, or the commit {LAST_RELEASE}")
        folder.mkdir(exist_ok=True)
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    subprocess.run(["make", "-s", "-j2", "-C", folder, "MODE=release"], check=True, timeout=1800)
    return folder / "build/release"
