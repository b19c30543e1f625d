"""A release of the chart in a lab."""

import json
import subprocess
from typing import Any

from harness.env import ROOT, wait_for
from kubelab.api import Json
from kubelab.lab import Lab, PodInfo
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

    def wait_ended(self) -> None:
        wait_for(lambda: not any(pod.is_ending for pod in self.lab.pods()), 400, every=2)

    def assert_no_pod_was_killed(self) -> None:
        assert "end of the grace" not in self.lab.kubectl("events")


class Release(Fleet):
    def attempt(self, values: Json, *options: str) -> subprocess.CompletedProcess[str]:
        return self.lab.attempt("helm", "upgrade", "--install", NAME, CHART, "--wait",
                                f"--timeout={MINUTES}", "--values=-", *options,
                                stdin=json.dumps(values), seconds=1000)

    def apply(self, values: Json, *options: str) -> "Release":
        done = self.attempt(values, *options)
        assert done.returncode == 0, done.stdout + done.stderr
        return self
