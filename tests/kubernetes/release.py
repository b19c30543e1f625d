"""A release of the chart in a lab."""

import base64
import json
import subprocess
from pathlib import Path
from typing import Any

from harness.env import ROOT, wait_for
from kubelab.api import Json
from kubelab.lab import Lab, PodInfo
from kubelab.network import NODES
from load import Load

CHART = ROOT / "deploy/helm/twinring"
NAME = "twinring"
MINUTES = "15m"


class Fleet:
    """The DaemonSet and the Service `twinring`, from the chart or from the manifests."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab

    def ctl(self, *words: str) -> str:
        return self.lab.exec(f"daemonset/{NAME}", "twinringctl", *words, container="agent")

    def pool(self, name: str) -> Json:
        return json.loads(self.ctl("status", name, "--json"))["pools"][0]

    def load(self, port: int = 11211, **options: Any) -> Load:
        return Load(self.lab, NAME, port, **options)

    def password(self, pool: str) -> str:
        """The one that the chart has generated."""
        secret = self.lab.get("secret", f"{NAME}-{pool}-password")
        return base64.b64decode(secret["data"]["password"]).decode()

    def servers(self, service: str) -> list[PodInfo]:
        """The pods of a Service."""
        selector = self.lab.get("service", service)["spec"]["selector"]
        return self.lab.pods(",".join(f"{key}={value}" for key, value in selector.items()))

    def wait_ring(self, count: int, pool: str = "cache", service: str = f"{NAME}-cache") -> None:
        """Until there are so many pods, and the ring has just these."""
        def is_there() -> bool:
            pods, status = self.servers(service), self.pool(pool)
            assert len(pods) == count and all(pod.is_ready and not pod.is_ending for pod in pods)
            assert status["servers"] == count and not status["transition"], status
            listed = self.ctl("servers", pool)
            return not status["ejected"] and all(f"{pod.address}:" in listed for pod in pods)
        wait_for(is_there, 400, f"a ring of {count}", every=3)

    def roll(self, workload: str) -> None:
        self.lab.kubectl("rollout", "restart", workload)
        self.lab.run("kubectl", "rollout", "status", workload, seconds=900)

    def wait_rolled(self) -> None:
        """Until each workload has only ready pods of its latest template."""
        for workload in self.lab.kubectl("get", "statefulsets,daemonsets", "-o", "name").split():
            self.lab.run("kubectl", "rollout", "status", workload, seconds=1200)
        wait_for(lambda: len(self.servers(NAME)) == len(NODES), 120, "the last old proxy", every=2)
        self.wait_ended()

    def wait_ended(self) -> None:
        wait_for(lambda: not any(pod.is_ending for pod in self.lab.pods()), 400, every=2)

    def assert_no_pod_was_killed(self) -> None:
        assert "end of the grace" not in self.lab.kubectl("events")


class Release(Fleet):
    def __init__(self, lab: Lab, *options: str, chart: Path = CHART) -> None:
        """Each upgrade gets the options."""
        super().__init__(lab)
        self.options, self.chart = options, chart

    def attempt(self, values: Json, *options: str) -> subprocess.CompletedProcess[str]:
        return self.lab.attempt("helm", "upgrade", "--install", NAME, self.chart, "--wait",
                                f"--timeout={MINUTES}", "--values=-", *self.options, *options,
                                stdin=json.dumps(values), seconds=1000)

    def apply(self, values: Json, *options: str) -> "Release":
        done = self.attempt(values, *options)
        assert done.returncode == 0, done.stdout + done.stderr
        return self
