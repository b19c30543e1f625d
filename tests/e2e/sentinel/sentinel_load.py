"""Applications that know only the Sentinels' addresses, and the account of what each has written.

Each program of loads/ writes the numbers 0, 1, ... with a pause of 10 ms, and never repeats a write
itself. It prints "ok NUMBER TIME" or "error NUMBER TIME WHY". A plain client appends the numbers to
the list with its name. A framework enqueues jobs, which append "ok NUMBER TIME" to the file LEDGER.
"""

import fcntl
import itertools
import json
import re
import subprocess
import time
from typing import Any, NamedTuple

from harness import env
from harness.env import wait_for
from harness.processes.process import Process

HERE = env.ROOT / "tests/e2e/sentinel/loads"
# Debian 12's Celery raises a TypeError when a connection times out, also under a real Sentinel.
PYTHON_PACKAGES = ["celery=5.6.3", "redis-py=7.4.0"]
PYTHON = env.ROOT / "build/python-clients/bin/python"
WRITERS: dict[str, list[Any]] = {
    "redis-py": [PYTHON, HERE / "redis_py.py"],
    "Celery": [PYTHON, HERE / "celery_jobs.py"],
    "Sidekiq": ["ruby", HERE / "sidekiq_jobs.rb"],
    "ioredis": ["node", HERE / "node_clients.js", "ioredis", "ioredis6"],
    "node-redis": ["node", HERE / "node_clients.js", "node-redis", "redis6"],
    "phpredis": ["php", HERE / "phpredis.php"],
}
# Each worker has one blocking pop at a time.
WORKERS: dict[str, list[Any]] = {
    "Celery": [PYTHON, "-m", "celery", "-A", "celery_jobs", "worker", "--pool=prefork", "-c", 1],
    "Sidekiq": ["sidekiq", "-r", HERE / "sidekiq_jobs.rb", "-c", 1],
}


def install_python_clients() -> None:
    """From conda-forge, on first use. Several tests may ask at once."""
    folder = PYTHON.parents[1]
    done = folder / " ".join(PYTHON_PACKAGES)
    with open(folder.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists():
            subprocess.run([env.program("micromamba"), "create", "-qy", "-p", folder, "-c",
                            "conda-forge", "--override-channels", *PYTHON_PACKAGES],
                           check=True, timeout=600)
            done.touch()


class Cost(NamedTuple):
    acknowledged: int
    errors: int
    pause_s: float  # the longest time without a finished write or job
    lost: int


def events(text: str, kind: str) -> list[tuple[int, float]]:
    return [(int(number), float(at))
            for number, at in re.findall(rf"^{kind} (\d+) ([\d.]+)\b.*\n", text, re.M)]


class Application:
    def __init__(self, world: Any, name: str, environ: dict[str, str],
                 argv: list[Any] | None = None) -> None:
        self.name, self.ledger = name, world.dir / f"{name}.ledger"
        self.ledger.touch()
        environ = {**environ, "LEDGER": str(self.ledger), "PYTHONPATH": str(HERE),
                   "PYTHONDONTWRITEBYTECODE": "1"}
        self.writer = world.add(Process(world.dir, name, argv or WRITERS[name], environ)).start()
        self.worker = name in WORKERS and world.add(
            Process(world.dir, f"{name}-worker", WORKERS[name], environ)).start()

    def acknowledged(self) -> list[tuple[int, float]]:
        return events(self.writer.log(), "ok")

    def finished(self) -> list[tuple[int, float]]:
        return events(self.ledger.read_text(), "ok") if self.worker else self.acknowledged()

    def works_since(self, moment: float) -> bool:
        """True once it has made ten writes, and finished ten jobs, after `moment`. A worker on a
        busy machine need not catch up."""
        if not self.writer.alive() or (self.worker and not self.worker.alive()):
            raise RuntimeError(f"{self.name} has exited")
        return all(sum(at > moment for _, at in done) >= 10
                   for done in (self.acknowledged(), self.finished()))

    def wait_finished(self) -> None:
        """Call it when the writer has stopped."""
        last = self.acknowledged()[-1][0]
        wait_for(lambda: last in dict(self.finished()), 300, f"{self.name} to catch up", every=0.5)

    def reserved(self, primary: Any) -> set[int]:
        """Jobs that a Celery worker had fetched when its connection broke. They stay in Redis, and
        run after `visibility_timeout`."""
        messages = primary.ask("HVALS", "unacked") if self.name == "Celery" else []
        return {int(json.loads(one)[0]["headers"]["argsrepr"].strip("(,)")) for one in messages}

    def kept(self, primary: Any) -> set[int]:
        if self.worker:
            return {number for number, _ in self.finished()} | self.reserved(primary)
        return set(map(int, primary.ask("LRANGE", self.name, 0, -1)))

    def cost(self, begin: float, end: float, kept: set[int]) -> Cost:
        acknowledged = {number for number, at in self.acknowledged() if begin <= at < end}
        times = [at for _, at in self.finished()]
        return Cost(len(acknowledged),
                    sum(begin <= at < end for _, at in events(self.writer.log(), "error")),
                    max(b - a for a, b in itertools.pairwise(times) if begin <= b < end),
                    len(acknowledged - kept))


class Load:
    """All applications. A phase lasts until the next one begins."""

    def __init__(self, world: Any, site: Any, environ: dict[str, str]) -> None:
        self.site = site
        environ = {**environ, "SENTINEL_PORTS": site.sentinel_ports()}
        self.applications = [Application(world, name, environ) for name in WRITERS]
        self.phases: list[tuple[str, float]] = []
        self.wait_works()

    def wait_works(self) -> None:
        moment = time.time()

        def all_work() -> bool:
            stuck = [a.name for a in self.applications if not a.works_since(moment)]
            assert not stuck, stuck
            return True
        wait_for(all_work, 45, "the applications", every=0.5)

    def begin(self, phase: str) -> None:
        self.wait_works()
        self.phases.append((phase, time.time()))

    def costs(self) -> dict[str, dict[str, Cost]]:
        """Ends the last phase. Returns and prints {phase: {application: cost}}."""
        self.begin("")
        self.wait_works()
        for application in self.applications:
            application.writer.kill()
        for application in self.applications:
            application.wait_finished()
        kept = {a.name: a.kept(self.site.primary()) for a in self.applications}
        costs = {phase: {a.name: a.cost(begin, end, kept[a.name]) for a in self.applications}
                 for (phase, begin), (_, end) in itertools.pairwise(self.phases)}
        for phase, row in costs.items():
            for name, cost in row.items():
                print(f"\n{phase} | {name} | {cost.errors} errors | pause {cost.pause_s:.2f} s | "
                      f"{cost.lost} of {cost.acknowledged} lost", end="")
        return costs
