"""Where things are and how patient to be. Read from the environment once, so that every test agrees."""

import collections
import functools
import os
import random
import shutil
import socket
import threading
import time
from pathlib import Path

# Our programs give other advice in a pod, and the tests themselves may run in one.
os.environ.pop("KUBERNETES_SERVICE_HOST", None)

# `twinring-proxy --servers` keeps files there.
os.environ["XDG_STATE_HOME"] = str(Path(__file__).resolve().parents[3] / "build/state")

# Most tests read and write their trees in ZooKeeper without a digest.
os.environ["TWINRING_OPEN_TREE"] = "1"

ROOT = Path(__file__).resolve().parents[3]
BUILD = os.environ.get("TWINRING_BUILD", "release")
# For work on the tests themselves: "nutcracker" puts that in the proxy's place, "direct" puts
# nothing there, so that each pool is its first server.
UNDER_TEST = os.environ.get("TWINRING_UNDER_TEST", "twinring")
PROXY = Path(os.environ.get("TWINRING_PROXY", ROOT / "build" / BUILD / "twinring-proxy"))
# `make check-more` runs the long tests in a smaller size; `make check-long` in the full one.
LONG = os.environ.get("TWINRING_LONG") == "1"
# Sanitizers make the proxy, not the servers, slower; bounds on time are stretched by this.
SLOW = {"release": 1.0, "asan": 3.0, "tsan": 6.0, "mutations": 1.0}.get(BUILD, 1.0)

# Below the kernel's ephemeral range: a server that is down for a while must not find its port
# taken by some outgoing connection, nor must a connect to it meet itself. Each worker of pytest-xdist
# (gw0, gw1, ...) has ports of its own, or another one's test could take that port meanwhile.
PORTS = range(11000 + int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:]), 31000,
              int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1")))
_port_lock = threading.Lock()
_port_random = random.Random(os.getpid() ^ time.monotonic_ns())
# A worker can use more ports in one run than it has, so the oldest are given out again.
_port_given = collections.deque(maxlen=len(PORTS) * 3 // 4)


def free_port(host="127.0.0.1"):
    """A port nobody listens on now. Another process may still take it: launchers retry."""
    with _port_lock:
        for _ in range(200):
            port = _port_random.choice(PORTS)
            if port in _port_given:
                continue
            with socket.socket() as s:
                try:
                    s.bind((host, port))
                except OSError:
                    continue
            _port_given.append(port)
            return port
    raise RuntimeError("no free port found")


@functools.cache
def scratch_folder():
    """Where tests keep their files; None: in TMPDIR or /tmp. Files in memory cost less CPU. The long
    tests write much, and keep a real disk under test."""
    if LONG or "TMPDIR" in os.environ or not os.access("/dev/shm", os.W_OK):
        return None
    memory = os.statvfs("/dev/shm")
    is_fit = memory.f_bavail * memory.f_frsize >= 4 << 30 and not memory.f_flag & os.ST_NOEXEC
    return "/dev/shm" if is_fit else None


def scaled(seconds):
    """A bound on time, for the build that is under test."""
    return seconds * SLOW


def busy():
    """How many processes compete for each CPU, now or in the last minute: from 1 to 10."""
    return _busy_in(int(time.monotonic() * 10))


@functools.lru_cache(maxsize=1)
def _busy_in(tenth_of_second):
    """Each new connection asks, so an answer is kept for a moment."""
    fields = Path("/proc/loadavg").read_text().split()
    runnable = max(float(fields[0]), int(fields[3].partition("/")[0]))
    return min(max(runnable / len(os.sched_getaffinity(0)), 1.0), 10.0)


def patience(seconds):
    """How long to wait for something that takes at most `seconds` on a quiet machine."""
    return scaled(seconds) * busy()


@functools.cache
def program(name):
    """Path of an installed program, or a failure that says what to do."""
    for path in (shutil.which(name), f"/usr/sbin/{name}"):
        if path and os.path.exists(path):
            return path
    raise RuntimeError(f"{name} is not installed: run deploy/install-deps.sh")


class OutOfTime(AssertionError):
    """What a test waited for did not come."""


def wait_for(check, seconds=10.0, what="condition", every=None):
    """Poll check() until it is true; returns what it returned. Fails with the last exception.

    `seconds` is the bound on a quiet machine; on a busy one it waits longer. Without `every`
    it polls each 10 ms at first, and each 100 ms after half a second. After a slow check it
    rests three times as long as the check took, up to 200 ms, to leave the CPU to what it waits for."""
    began = time.monotonic()
    last = None
    while True:
        asked = time.monotonic()
        try:
            got = check()
            if got:
                return got
            last = got
        except (OSError, AssertionError, EOFError) as e:
            last = e
        waited = time.monotonic() - began
        if waited > scaled(seconds) and waited > patience(seconds):
            raise OutOfTime(f"waited {waited:.1f} s for {what}; last: {last!r}")
        took = time.monotonic() - asked
        time.sleep(max(0.01, min(waited / 5, 0.1), min(3 * took, 0.2)) if every is None else every)
