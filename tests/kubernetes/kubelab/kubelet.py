"""Stands in for the kubelets of all nodes: registers the nodes, and follows their pods."""

from .api import Api, Json, now
from .container import Container
from .network import NODES, node_address
from .pod import Pod
from .settings import Settings

PORT = 10250


class Kubelet:
    def __init__(self, api: Api, settings: Settings) -> None:
        self.api, self.settings = api, settings
        self.pods: dict[str, Pod] = {}
        for node, zone in zip(NODES, "abc"):
            self._register(node, f"zone-{zone}")
        api.watch("/api/v1/pods", self._on_pods)
        for kind in ("configmaps", "secrets"):
            api.watch(f"/api/v1/{kind}", self._on_data)

    def container(self, namespace: str, pod_name: str, name: str) -> Container | None:
        return next((container for pod in list(self.pods.values())
                     if (pod.namespace, pod.name) == (namespace, pod_name)
                     for container in pod.init + pod.main if container.name == name), None)

    def _register(self, node: str, zone: str) -> None:
        room = {"cpu": "16", "memory": "64Gi", "ephemeral-storage": "100Gi", "pods": "110"}
        self.api.call("POST", "/api/v1/nodes", {
            "metadata": {"name": node, "labels": {
                "kubernetes.io/hostname": node, "kubernetes.io/os": "linux",
                "topology.kubernetes.io/zone": zone}},
            "status": {
                "capacity": room, "allocatable": room,
                "addresses": [{"type": "InternalIP", "address": node_address(node)}],
                "daemonEndpoints": {"kubeletEndpoint": {"Port": PORT}},
                "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": now()}]}})

    def _on_pods(self, pods: dict[str, Json]) -> None:
        for uid in self.pods.keys() - pods.keys():
            self.pods.pop(uid).delete(0)
        for uid, pod in pods.items():
            if uid in self.pods:
                self.pods[uid].update(pod)
            elif pod["spec"].get("nodeName") in NODES:
                self.pods[uid] = Pod(self.api, self.settings, pod)

    def _on_data(self, _: dict[str, Json]) -> None:
        for pod in list(self.pods.values()):
            pod.update_volumes()
