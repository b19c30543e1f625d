"""The life of one container: starts, restarts, probes, hooks and its end."""

import logging
import signal
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Protocol

from .api import Json, background
from .images import Image
from .pod_site import PodSite
from .run import Run
from .sources import ConfigError

# The kubelet's times, in seconds
FIRST_BACK_OFF, LAST_BACK_OFF, BACK_OFF_RESET = 10, 300, 600
LEAST_GRACE = 2  # between TERM and KILL, also if the hook has used up the grace period
RETRY = 1


class Owner(Protocol):
    """The pod of a container."""
    name: str
    spec: Json
    folder: Path
    ending: threading.Event

    def changed(self) -> None: ...

    def warn(self, reason: str, message: str) -> None: ...


class Container:
    def __init__(self, pod: Owner, spec: Json, image: Image | None, *, is_init: bool) -> None:
        self.pod, self.spec, self.image, self.name = pod, spec, image, spec["name"]
        self.is_sidecar = is_init and "restartPolicy" in spec
        self.is_step = is_init and not self.is_sidecar  # it must succeed before the next starts
        self.policy = spec.get("restartPolicy", pod.spec["restartPolicy"])
        if self.is_step and self.policy == "Always":
            self.policy = "OnFailure"
        self.runs: list[Run] = []
        self.waiting: Json | None = {
            "reason": "PodInitializing" if "initContainers" in pod.spec else "ContainerCreating"}
        self.was_tried = False
        self.is_done = False  # it does not run, and will not start again
        self.start_lock = threading.Lock()

    def running(self) -> Run | None:
        return next((run for run in self.runs[-1:] if not run.ended.is_set()), None)

    def has_succeeded(self) -> bool:
        return bool(self.runs) and self.runs[-1].result.get("exitCode") == 0

    def has_started(self) -> bool:
        run = self.running()
        return bool(run and run.has_started)

    def is_ready(self) -> bool:
        run = self.running()
        return self.has_succeeded() if self.is_step else bool(run and run.is_ready)

    def hold(self, reason: str, message: str) -> None:
        self.waiting, self.was_tried = {"reason": reason, "message": message}, True
        self.pod.warn(reason, f"{self.name}: {message}")
        self.pod.changed()

    def keep_running(self, site: PodSite) -> None:
        back_off = 0
        while run := self._start(site):
            began = time.monotonic()
            background(self._attend, run)
            run.wait()
            logging.info("%s: %s ended: %s", self.pod.name, self.name, run.result)
            if (self.pod.ending.is_set() or self.policy == "Never"
                    or self.policy == "OnFailure" and self.has_succeeded()):
                break
            if time.monotonic() - began > BACK_OFF_RESET:
                back_off = 0
            if back_off:
                self.hold("CrashLoopBackOff", f"back-off {back_off}s")
            self.pod.changed()
            self.pod.ending.wait(back_off or RETRY)
            back_off = min(2 * back_off or FIRST_BACK_OFF, LAST_BACK_OFF)
        self.is_done = self.was_tried = True
        self.pod.changed()

    def stop(self, seconds: float, wait_for_turn: Callable[[float], None] | None = None) -> None:
        """The hook, TERM and KILL. A sidecar waits for its turn between the hook and TERM."""
        with self.start_lock:
            run = self.running()
        if not run:
            return
        deadline = time.monotonic() + seconds
        if "preStop" in self.spec.get("lifecycle", {}):
            background(self._hook, run, "preStop").join(seconds)
        if wait_for_turn:
            wait_for_turn(deadline)
        logging.info("%s: TERM to %s", self.pod.name, self.name)
        run.signal(signal.SIGTERM)
        if not run.ended.wait(max(deadline - time.monotonic(), LEAST_GRACE)):
            self.pod.warn("Killed", f"{self.name} still ran at the end of the grace period")
            self.kill()
            run.ended.wait()

    def kill(self) -> None:
        with self.start_lock:
            if run := self.running():
                run.signal(signal.SIGKILL)

    def _start(self, site: PodSite) -> Run | None:
        """Tries until the container starts or the pod ends."""
        if not self.image:
            self.hold("ErrImagePull", f"the lab has no image {self.spec['image']}")
            self.pod.ending.wait()
            return None
        while True:
            with self.start_lock:
                if self.pod.ending.is_set():
                    return None
                try:
                    log = self.pod.folder / f"{self.name}.{len(self.runs)}.log"
                    self.runs.append(Run(site, self.spec, self.image, log))
                    self.waiting = None
                    return self.runs[-1]
                except ConfigError as error:
                    self.hold("CreateContainerConfigError", str(error))
            self.pod.ending.wait(RETRY)

    def _hook(self, run: Run, name: str) -> bool:
        logging.info("%s: %s of %s", self.pod.name, name, self.name)
        if failure := run.act(self.spec["lifecycle"][name], None):
            self.pod.warn(f"Failed{name[0].upper()}{name[1:]}Hook", f"{self.name}: {failure}")
        return not failure

    def _attend(self, run: Run) -> None:
        """Takes a run through its hook and its probes."""
        began = time.monotonic()
        is_well = "postStart" not in self.spec.get("lifecycle", {}) or self._hook(run, "postStart")
        self.was_tried = True
        if is_well and "startupProbe" in self.spec:
            self.pod.changed()
            is_well = next(self._verdicts(run, "startupProbe", began), False)
        if is_well:
            run.has_started, run.is_ready = True, "readinessProbe" not in self.spec
            self.pod.changed()
            if "readinessProbe" in self.spec:
                background(self._follow_readiness, run, began)
            is_well = "livenessProbe" not in self.spec or all(
                self._verdicts(run, "livenessProbe", began))
        if not is_well and not self.pod.ending.is_set() and run is self.running():
            self.stop(self.pod.spec["terminationGracePeriodSeconds"])

    def _follow_readiness(self, run: Run, began: float) -> None:
        for verdict in self._verdicts(run, "readinessProbe", began):
            if verdict != run.is_ready:
                run.is_ready = verdict
                self.pod.changed()

    def _verdicts(self, run: Run, kind: str, began: float) -> Iterator[bool]:
        """Probes until the run ends. Yields each result that has reached its threshold."""
        probe = self.spec[kind]
        due = began + probe.get("initialDelaySeconds", 0)
        last, count = None, 0
        while not run.ended.wait(max(due - time.monotonic(), 0)):
            if kind != "readinessProbe" and self.pod.ending.is_set():
                return
            due = time.monotonic() + probe["periodSeconds"]
            failure = run.act(probe, probe["timeoutSeconds"])
            passed = not failure
            last, count = passed, count + 1 if passed == last else 1
            if failure:
                self.pod.warn("Unhealthy", f"{kind} of {self.name}: {failure}")
            if count >= probe["successThreshold" if passed else "failureThreshold"]:
                yield passed
