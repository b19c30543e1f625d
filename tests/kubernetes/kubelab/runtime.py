"""Stands in for the container runtime: starts a process in a root and namespaces of its own."""

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from . import images, linux

DEFAULT_CAPABILITIES = 0xA80425FB  # those that containerd leaves to root


@dataclass(frozen=True)
class Mount:
    source: Path
    target: str
    read_only: bool = False


@dataclass(frozen=True)
class Launch:
    """All that the processes of one container get."""
    image: images.Image
    argv: list[str]
    env: dict[str, str]
    workdir: str
    user: int
    groups: list[int]  # the first is the primary one
    mounts: list[Mount]
    has_read_only_root: bool
    has_capabilities: bool
    may_gain_privileges: bool
    shares_processes: bool


def _make_root(launch: Launch, root: Path) -> None:
    linux.mount("tmpfs", root, options="mode=755")
    images.unpack(launch.image, root)
    for name in ("null", "zero", "full", "random", "urandom"):
        linux.bind(Path("/dev", name), root / "dev" / name)
    for name, target in {"fd": "", "stdin": "/0", "stdout": "/1", "stderr": "/2"}.items():
        (root / "dev" / name).symlink_to(f"/proc/self/fd{target}")
    for folder in ("proc", "sys", launch.workdir.lstrip("/")):
        (root / folder).mkdir(parents=True, exist_ok=True)
    linux.mount("sysfs", root / "sys", linux.MS_RDONLY)
    # A mount point can lie in another volume. So that one becomes read-only afterwards.
    mounts = sorted(launch.mounts, key=lambda mount: len(Path(mount.target).parts))
    for mount in mounts:
        linux.bind(mount.source, root / mount.target.lstrip("/"))
    for mount in mounts:
        if mount.read_only:
            linux.make_read_only(root / mount.target.lstrip("/"))
    linux.change_root(root)
    if launch.has_read_only_root:
        linux.make_read_only("/")


def _limit_privileges(launch: Launch) -> None:
    linux.limit_capabilities(DEFAULT_CAPABILITIES if launch.has_capabilities else 0)
    if not launch.may_gain_privileges:
        linux.forbid_new_privileges()


def start(launch: Launch, sandbox_pid: int, root: Path, log: IO[bytes]) -> subprocess.Popen[bytes]:
    """`root` is an empty folder. Raises OSError if the program cannot start."""
    def before_exec() -> None:
        linux.mount("proc", "/proc")  # it shows the namespace of the process that mounts it
        os.setgroups(launch.groups)
        os.setgid(launch.groups[0])
        os.setuid(launch.user)

    def work() -> subprocess.Popen[bytes]:
        linux.join(sandbox_pid, "net", "uts", "ipc")
        linux.unshare("mnt")
        if launch.shares_processes:
            linux.join(sandbox_pid, "pid")
        else:
            linux.unshare("pid")
        _make_root(launch, root)
        _limit_privileges(launch)
        return subprocess.Popen(launch.argv, env=launch.env, cwd=launch.workdir, stdout=log,
                                stderr=log, stdin=subprocess.DEVNULL, start_new_session=True,
                                preexec_fn=before_exec)

    images.base_programs()  # it starts a process, which must not become process 1 of the container
    return linux.in_thread(work)


def execute(launch: Launch, pid: int, argv: list[str], *, stdin: int = subprocess.DEVNULL,
            stderr: int = subprocess.STDOUT) -> subprocess.Popen[bytes]:
    """Starts another program in the container whose first process is `pid`."""
    def work() -> subprocess.Popen[bytes]:
        linux.join(pid, "net", "uts", "ipc", "pid", "mnt")
        _limit_privileges(launch)
        return subprocess.Popen(argv, env=launch.env, cwd=launch.workdir, user=launch.user,
                                group=launch.groups[0], extra_groups=launch.groups, stdin=stdin,
                                stdout=subprocess.PIPE, stderr=stderr, start_new_session=True)

    return linux.in_thread(work)


def exit_code(process: subprocess.Popen[bytes]) -> int:
    """Waits for the end. A signal counts as in a shell."""
    code = process.wait()
    return code if code >= 0 else 128 - code
