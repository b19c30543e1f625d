"""Stands in for kube-proxy: iptables rules lead each ClusterIP to the pods of its Service."""

import logging
import subprocess
import threading
from collections.abc import Iterator

from .api import Api, Json
from .network import NODES, SERVICE_RANGE


def _endpoints(service: Json, port: Json, slices: list[Json]) -> dict[str, Json]:
    return {f"{endpoint['addresses'][0]}:{target['port']}": endpoint
            for part in slices
            if part["metadata"]["namespace"] == service["metadata"]["namespace"]
            and part["metadata"].get("labels", {}).get("kubernetes.io/service-name")
            == service["metadata"]["name"]
            for target in part.get("ports") or [] if target["name"] == port.get("name", "")
            for endpoint in part.get("endpoints") or []}


def _usable(endpoints: dict[str, Json]) -> list[str]:
    """The ready pods, or else ending pods that still serve."""
    states = {target: endpoint.get("conditions", {}) for target, endpoint in endpoints.items()}
    return sorted([target for target, state in states.items() if state.get("ready", True)]
                  or [target for target, state in states.items() if state.get("serving")])


def _targets(service: Json, endpoints: dict[str, Json], node: str) -> list[str]:
    """Where clients on `node` go. The control plane turns PreferSameNode into hints."""
    if service["spec"].get("internalTrafficPolicy") == "Local":
        return _usable({target: endpoint for target, endpoint in endpoints.items()
                        if endpoint.get("nodeName") == node})
    usable = _usable(endpoints)
    return [target for target in usable
            if {"name": node} in endpoints[target].get("hints", {}).get("forNodes", [])] or usable


def _rules(service: Json, slices: list[Json]) -> Iterator[tuple[str, str]]:
    """Each rule with its table."""
    for port in service["spec"]["ports"]:
        endpoints = _endpoints(service, port, slices)
        for node, clients in NODES.items():
            targets = _targets(service, endpoints, node)
            match = (f"-s {clients} -d {service['spec']['clusterIP']} "
                     f"-p {port['protocol'].lower()} --dport {port['port']}")
            if not targets and _usable(endpoints):
                yield "filter", f"-A FORWARD {match} -j DROP"
            for index, target in enumerate(targets):
                yield "nat", (f"-A PREROUTING {match} -m statistic --mode random --probability "
                              f"{1 / (len(targets) - index):.5f} -j DNAT --to-destination {target}")
                # A pod that reaches itself must send its reply through the bridge, too.
                pod = target.partition(":")[0]
                yield "nat", (f"-A POSTROUTING -s {pod} -d {pod} -m conntrack --ctstate DNAT "
                              "-j MASQUERADE")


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
            rules: list[tuple[str, str]] = []
            for service in self.objects["services"]:
                spec = service["spec"]
                if (spec.get("sessionAffinity") == "ClientIP"
                        or spec.get("trafficDistribution") not in (None, "PreferSameNode")):
                    logging.error("Service %s: the lab has no sessionAffinity, and prefers no zone",
                                  service["metadata"]["name"])
                if spec.get("clusterIP", "None") != "None":
                    rules += _rules(service, self.objects["slices"])
            text = "\n".join([
                "*nat", *dict.fromkeys(rule for table, rule in rules if table == "nat"), "COMMIT",
                "*filter", *(rule for table, rule in rules if table == "filter"),
                f"-A FORWARD -d {SERVICE_RANGE} -p tcp -j REJECT --reject-with tcp-reset",
                "COMMIT", ""])
            if text != self.applied:
                subprocess.run(["iptables-restore", "-w"], input=text, text=True, check=True)
                self.applied = text
