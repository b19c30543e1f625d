"""The life of one pod: its volumes, the order of its containers, its end, and its reports."""

import contextlib
import functools
import logging
import threading
import time
from collections.abc import Callable, Iterator

from . import images
from .api import Api, ApiError, Json, background, now
from .container import RETRY, Container
from .pod_site import PodSite
from .settings import Settings
from .sources import ConfigError
from .status import Status
from .supported import unknown_fields

# After its last container has ended, a pod's ports refuse for so long. Then its address is silent.
TEARDOWN_SECONDS = 0.5


class Pod:
    def __init__(self, api: Api, settings: Settings, pod: Json) -> None:
        self.api, self.object, self.spec = api, pod, pod["spec"]
        self.namespace, self.name, self.uid = (pod["metadata"][key]
                                               for key in ("namespace", "name", "uid"))
        self.path = f"/api/v1/namespaces/{self.namespace}/pods/{self.name}"
        self.folder = settings.folder / "pods" / "_".join(
            [self.namespace, self.name, time.strftime("%H%M%S"), self.uid[:4]])
        self.folder.mkdir(parents=True)
        self.init, self.main = (
            [Container(self, spec, images.find(spec["image"], settings.build),
                       is_init=key == "initContainers") for spec in self.spec.get(key, [])]
            for key in ("initContainers", "containers"))
        self.status = Status(self.spec["nodeName"], self.init, self.main)
        self.site: PodSite | None = None
        self.ending, self.deleted = threading.Event(), threading.Event()
        self.grace = self.spec["terminationGracePeriodSeconds"]
        self.change = threading.Condition()
        self.reported: Json = {}
        self.warnings: set[str] = set()
        self.threads: list[threading.Thread] = []
        self.update(pod)
        background(self._live)

    def update(self, pod: Json) -> None:
        """Takes the pod as the API server has it now."""
        if any(pod["spec"].get(key) != self.spec.get(key) for key in
               ("containers", "initContainers", "ephemeralContainers", "activeDeadlineSeconds")):
            logging.error("pod %s: the lab cannot change a pod that runs", self.name)
        old, self.object["metadata"] = self.object["metadata"], pod["metadata"]
        if any(old.get(key) != pod["metadata"].get(key) for key in ("labels", "annotations")):
            self.update_volumes()
        if "deletionTimestamp" in pod["metadata"]:
            self.delete(pod["metadata"]["deletionGracePeriodSeconds"])

    def delete(self, grace: int) -> None:
        if not self.deleted.is_set():
            logging.info("%s: deleted, with %d s of grace", self.name, grace)
        elif 0 < grace < self.grace:
            threading.Timer(grace, self.delete, [0]).start()
        self.grace = grace
        self.deleted.set()
        self.ending.set()
        if grace == 0:
            for container in self.init + self.main:
                container.kill()
        background(self.changed)

    def update_volumes(self) -> None:
        if self.site and not self.ending.is_set():
            self._sync_volumes(self.site)

    def changed(self) -> None:
        with self.change:
            self.change.notify_all()
            status = self.status.describe()
            if status != self.reported:
                self.reported = status
                logging.info("%s: %s at %s, Ready=%s", self.name, status["phase"],
                             self.status.address, self.status.conditions["Ready"]["status"])
                with self._unless_gone():
                    self.api.call("PATCH", f"{self.path}/status",
                                  {"metadata": {"uid": self.uid}, "status": status})

    def warn(self, reason: str, message: str) -> None:
        """The log gets each warning. The same text makes only one event."""
        logging.info("%s: %s: %s", self.name, reason, message)
        if message in self.warnings:
            return
        self.warnings.add(message)
        with contextlib.suppress(ApiError):  # a namespace that is being deleted takes no events
            self.api.call("POST", f"/api/v1/namespaces/{self.namespace}/events", {
                "metadata": {"generateName": f"{self.name}-"}, "type": "Warning", "reason": reason,
                "message": message, "firstTimestamp": now(), "lastTimestamp": now(), "count": 1,
                "source": {"component": "kubelet"},
                "involvedObject": {"apiVersion": "v1", "kind": "Pod", "namespace": self.namespace,
                                   "name": self.name, "uid": self.uid}})

    @contextlib.contextmanager
    def _unless_gone(self) -> Iterator[None]:
        """A request may fail because the pod is gone, or because a new pod has its name."""
        try:
            yield
        except ApiError:
            found = self.api.find(self.path)
            if found and found["metadata"]["uid"] == self.uid:
                raise

    def _live(self) -> None:
        if unknown := ", ".join(unknown_fields(self.spec)):
            logging.error("pod %s: the lab does not know %s", self.name, unknown)
            for container in self.main:
                container.hold("CreateContainerConfigError", f"the lab does not know {unknown}")
            self.deleted.wait()
        else:
            site = PodSite(self.api, self.object, self.folder)
            self._run(site)
            self._stop()
            time.sleep(TEARDOWN_SECONDS)
            site.sandbox.close()
        self.status.has_ended = True
        self.changed()
        self.deleted.wait()
        with self._unless_gone():
            self.api.call("DELETE", self.path,
                          {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})

    def _wait(self, condition: Callable[[], bool]) -> None:
        with self.change:
            self.change.wait_for(lambda: self.ending.is_set() or condition())

    def _sync_volumes(self, site: PodSite) -> bool:
        try:
            site.volumes.sync()
        except (ConfigError, ApiError) as error:
            self.warn("FailedMount", str(error))
            return False
        return True

    def _run(self, site: PodSite) -> None:
        """Returns when the pod is deleted, or when its work is done or has failed."""
        self.changed()
        self.site = site
        while not self._sync_volumes(site):
            if self.ending.wait(RETRY):
                return
        self.status.address = site.sandbox.address
        for container in self.init:
            self.threads.append(background(container.keep_running, site))
            self._wait(lambda: container.is_done
                       or container.is_sidecar and container.has_started())
            if self.ending.is_set() or container.is_step and not container.has_succeeded():
                return
        self.status.is_initialized = True
        for container in self.main:
            self.threads.append(background(container.keep_running, site))
            self._wait(lambda: container.was_tried)
        self._wait(lambda: all(container.is_done for container in self.main))

    def _stop(self) -> None:
        """All hooks start at once. Sidecars get TERM after the others, the last one first."""
        def wait_for_later(index: int, deadline: float) -> None:
            for later in containers[index + 1:]:
                if run := later.running():
                    run.ended.wait(max(deadline - time.monotonic(), 0))

        self.ending.set()
        containers = self.init + self.main
        stops = [background(container.stop, self.grace,
                            functools.partial(wait_for_later, index) if container.is_sidecar
                            else None) for index, container in enumerate(containers)]
        for thread in stops + self.threads:
            thread.join()
