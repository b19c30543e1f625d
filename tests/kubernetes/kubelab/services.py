"""Stands in for kube-proxy: iptables rules lead each ClusterIP to the pods of its Service."""

import logging
import subprocess
import threading
from collections.abc import Iterator

from .api import Api, Json
from .network import NODES, SERVICE_RANGE


def _targets(service: Json, port: Json, slices: list[Json], node: str) -> list[str]:
    """Where clients on `node` go: to the ready pods, or else to ending pods that still serve."""
    is_local = service["spec"].get("internalTrafficPolicy") == "Local"
    found = [(f"{endpoint['addresses'][0]}:{target['port']}", endpoint.get("conditions", {}))
             for part in slices
             if part["metadata"]["namespace"] == service["metadata"]["namespace"]
             and part["metadata"].get("labels", {}).get("kubernetes.io/service-name")
             == service["metadata"]["name"]
             for target in part.get("ports") or [] if target["name"] == port.get("name", "")
             for endpoint in part.get("endpoints") or []
             if not is_local or endpoint.get("nodeName") == node]
    return sorted([target for target, state in found if state.get("ready", True)]
                  or [target for target, state in found if state.get("serving")])


def _rules(service: Json, slices: list[Json]) -> Iterator[str]:
    for port in service["spec"]["ports"]:
        for node, clients in NODES.items():
            targets = _targets(service, port, slices, node)
            match = (f"-s {clients} -d {service['spec']['clusterIP']} "
                     f"-p {port['protocol'].lower()} --dport {port['port']}")
            for index, target in enumerate(targets):
                yield (f"-A PREROUTING {match} -m statistic --mode random --probability "
                       f"{1 / (len(targets) - index):.5f} -j DNAT --to-destination {target}")
                # A pod that reaches itself must send its reply through the bridge, too.
                pod = target.partition(":")[0]
                yield f"-A POSTROUTING -s {pod} -d {pod} -m conntrack --ctstate DNAT -j MASQUERADE"


class Services:
    def __init__(self, api: Api) -> None:
        self.lock = threading.Lock()
        self.objects: dict[str, list[Json]] = {"services": [], "slices": []}
        self.applied = ""
        api.watch("/api/v1/services", lambda found: self._update("services", found))
        api.watch("/apis/discovery.k8s.io/v1/endpointslices",
                  lambda found: self._update("slices", found))

    def _update(self, kind: str, found: dict[str, Json]) -> None:
        with self.lock:
            self.objects[kind] = list(found.values())
            rules: list[str] = []
            for service in self.objects["services"]:
                spec = service["spec"]
                if spec.get("sessionAffinity") == "ClientIP" or spec.get("trafficDistribution"):
                    logging.error("Service %s: the lab has neither sessionAffinity nor "
                                  "trafficDistribution", service["metadata"]["name"])
                if spec.get("clusterIP", "None") != "None":
                    rules += _rules(service, self.objects["slices"])
            text = "\n".join([
                "*nat", *dict.fromkeys(rules), "COMMIT", "*filter",
                f"-A FORWARD -d {SERVICE_RANGE} -p tcp -j REJECT --reject-with tcp-reset",
                "COMMIT", ""])
            if text != self.applied:
                subprocess.run(["iptables-restore", "-w"], input=text, text=True, check=True)
                self.applied = text
