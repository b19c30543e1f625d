"""The system calls for namespaces and mounts.

A namespace belongs to a thread, and a child process inherits it. So the lab changes namespaces in
a thread that ends afterwards, and a container is a direct child of the kubelet.
"""

import ctypes
import errno
import os
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")
CLONE = {"mnt": 0x20000, "uts": 0x4000000, "ipc": 0x8000000, "pid": 0x20000000, "net": 0x40000000}
CLONE_FS = 0x200
MS_RDONLY, MS_REMOUNT, MS_BIND = 0x1, 0x20, 0x1000
MNT_DETACH = 2
PR_CAPBSET_DROP, PR_SET_NO_NEW_PRIVS = 24, 38
LAST_CAPABILITY = int(Path("/proc/sys/kernel/cap_last_cap").read_text())

_libc = ctypes.CDLL(None, use_errno=True)


def _call(name: str, *arguments: int | str | Path) -> None:
    words = [ctypes.c_ulong(a) if isinstance(a, int) else os.fsencode(a) for a in arguments]
    if getattr(_libc, name)(*words):
        number = ctypes.get_errno()
        raise OSError(number, f"{name}{arguments}: {os.strerror(number)}")


def in_thread(work: Callable[[], T]) -> T:
    """Runs work() in a new thread, and returns its result or raises its exception."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(work).result()


def unshare(*kinds: str) -> None:
    _call("unshare", sum(CLONE[kind] for kind in kinds))


def enter(namespace: str | Path) -> None:
    with open(namespace, "rb") as file:
        _call("setns", file.fileno(), 0)


def join(pid: int, *kinds: str) -> None:
    """Enters namespaces of a process. "mnt" must be the last, because it changes /proc."""
    _call("unshare", CLONE_FS)
    for kind in kinds:
        enter(f"/proc/{pid}/ns/{kind}")


def mount(kind: str, target: str | Path, flags: int = 0, options: str = "") -> None:
    _call("mount", kind, target, kind, flags, options)


def bind(source: Path, target: Path, *, read_only: bool = False) -> None:
    """Creates the target if it is missing."""
    if not target.exists():
        target.parent.mkdir(parents=True, exist_ok=True)
        if source.is_dir():
            target.mkdir()
        else:
            target.touch()
    _call("mount", source, target, "", MS_BIND, "")
    if read_only:
        make_read_only(target)


def make_read_only(target: str | Path) -> None:
    """A child that another thread has just forked can still hold a file that we wrote there."""
    for tries_left in reversed(range(200)):
        try:
            return mount("", target, MS_REMOUNT | MS_BIND | MS_RDONLY)
        except OSError as error:
            if error.errno != errno.EBUSY or tries_left == 0:
                raise
            time.sleep(0.05)


def change_root(root: Path) -> None:
    os.chdir(root)
    _call("pivot_root", ".", ".")
    _call("umount2", ".", MNT_DETACH)
    os.chdir("/")


def limit_capabilities(mask: int) -> None:
    for number in range(LAST_CAPABILITY + 1):
        if not mask >> number & 1:
            _call("prctl", PR_CAPBSET_DROP, number, 0, 0, 0)


def forbid_new_privileges() -> None:
    _call("prctl", PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
