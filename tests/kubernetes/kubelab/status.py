"""The status of a pod, from the state of its containers."""

from .api import Json, now
from .container import Container
from .network import node_address


def _container_status(container: Container) -> Json:
    runs, waiting = list(container.runs), container.waiting
    status = {"name": container.name, "image": container.spec["image"], "imageID": "",
              "ready": container.is_ready(), "started": container.has_started(),
              "restartCount": max(len(runs) - 1, 0)}
    if runs:
        status["containerID"] = f"pid://{runs[-1].pid}"
    if waiting or not runs:
        status["state"] = {"waiting": waiting or {}}
    else:
        run = runs.pop()
        status["state"] = ({"terminated": run.result} if run.result
                           else {"running": {"startedAt": run.started_at}})
    if runs:
        status["lastState"] = {"terminated": runs[-1].result}
    return status


class Status:
    """Remembers since when each condition has its value."""

    def __init__(self, node: str, init: list[Container], main: list[Container]) -> None:
        self.node, self.init, self.main = node, init, main
        self.start_time = now()
        self.conditions: dict[str, Json] = {}
        self.address = ""
        self.is_initialized = not init
        self.has_ended = False

    def _phase(self) -> str:
        if self.has_ended:
            return "Succeeded" if all(c.has_succeeded() for c in self.main) else "Failed"
        return "Running" if all(c.runs for c in self.main) else "Pending"

    def describe(self) -> Json:
        is_ready = all(c.is_ready() for c in self.init + self.main)
        for kind, holds in {"PodReadyToStartContainers": self.address and not self.has_ended,
                            "Initialized": self.is_initialized, "ContainersReady": is_ready,
                            "Ready": is_ready}.items():
            value = str(bool(holds))
            if self.conditions.get(kind, {}).get("status") != value:
                self.conditions[kind] = {"type": kind, "status": value, "lastTransitionTime": now()}
        host = node_address(self.node)
        status = {"phase": self._phase(), "startTime": self.start_time, "hostIP": host,
                  "hostIPs": [{"ip": host}], "conditions": list(self.conditions.values()),
                  "initContainerStatuses": list(map(_container_status, self.init)),
                  "containerStatuses": list(map(_container_status, self.main))}
        if self.address:
            status |= {"podIP": self.address, "podIPs": [{"ip": self.address}]}
        return status
