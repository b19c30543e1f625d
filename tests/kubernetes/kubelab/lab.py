"""A lab from the outside: start it, run commands in it, and stop it."""

import contextlib
import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from harness.env import patience, program, wait_for

from . import linux
from .api import Json
from .settings import (DEFAULT_BUILD, DEFAULT_DNS_TTL, DEFAULT_PROGRAMS, errors_file,
                       node_network_file, ready_file)

Word = str | Path
PROGRAMS = ("etcd kube-apiserver kube-controller-manager kube-scheduler coredns kubectl "
            "helm").split()


class LabError(Exception):
    pass


@dataclass(frozen=True)
class PodInfo:
    name: str
    uid: str
    node: str
    address: str
    is_ready: bool
    is_ending: bool
    restarts: int
    object: Json

    @staticmethod
    def of(pod: Json) -> "PodInfo":
        meta, status = pod["metadata"], pod["status"]
        conditions = {entry["type"]: entry["status"] for entry in status.get("conditions", [])}
        return PodInfo(meta["name"], meta["uid"], pod["spec"].get("nodeName", ""),
                       status.get("podIP", ""), conditions.get("Ready") == "True",
                       "deletionTimestamp" in meta,
                       sum(entry["restartCount"] for entry in _containers(pod)), pod)


def _containers(pod: Json) -> list[Json]:
    return [entry for key in ("initContainerStatuses", "containerStatuses")
            for entry in pod["status"].get(key, [])]


def _check_needs(build: Path, programs: Path) -> None:
    if os.geteuid() != 0:
        raise LabError("the lab needs root, for its namespaces and the users of its pods")
    if missing := [name for name in PROGRAMS if not (programs / name).exists()]:
        raise LabError(f"{programs} lacks {', '.join(missing)}: run tests/kubernetes/fetch.sh")
    for name in ("twinring-proxy", "twinring-agent", "twinringctl"):
        if not (build / name).exists():
            raise LabError(f"{build} lacks {name}: run make")
    for name in ("ip", "iptables-restore", "openssl", "pgrep", "memcached", "redis-server", "java"):
        program(name)


class Lab:
    """Lab(folder) is the lab that runs in that folder. Lab.start() makes a new one."""

    def __init__(self, folder: Word) -> None:
        self.folder = Path(folder).resolve()
        try:
            state = json.loads((self.folder / "lab.json").read_text())
        except FileNotFoundError:
            raise LabError(f"{self.folder} has no lab") from None
        self.pid: int = state["pid"]  # of unshare, the parent of the lab's process 1
        self.path: str = state["path"]
        self.process: subprocess.Popen[bytes] | None = None

    @classmethod
    def start(cls, folder: Word, *, build: Path = DEFAULT_BUILD, programs: Path = DEFAULT_PROGRAMS,
              dns_ttl: int = DEFAULT_DNS_TTL, detach: bool = False) -> "Lab":
        """`folder` must be new or empty. Without `detach`, the lab ends with the calling thread."""
        folder, build, programs = Path(folder).resolve(), build.resolve(), programs.resolve()
        _check_needs(build, programs)
        folder.mkdir(parents=True, exist_ok=True)
        if any(folder.iterdir()):
            raise LabError(f"{folder} is not empty")
        folder.chmod(0o700)
        # The kernel ends all processes of the lab with its process 1. That is a shell, which reaps.
        argv: list[Word] = [
            *([] if detach else ["setpriv", "--pdeathsig", "KILL"]),
            "unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child",
            "bash", "-c", '"$@"; exit', "lab", sys.executable, "-B", "-m", "kubelab.inside",
            folder, build, programs, str(dns_ttl)]
        with open(folder / "kubelet.log", "wb") as log:
            process = subprocess.Popen(
                argv, cwd=Path(__file__).parents[1], env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        (folder / "lab.json").write_text(
            json.dumps({"pid": process.pid, "path": f"{programs}:{build}"}))
        lab = cls(folder)
        lab.process = process
        try:
            wait_for(lambda: ready_file(folder).exists() or process.poll() is not None
                     or lab.errors(), 180, "the lab")
            if not ready_file(folder).exists():
                raise LabError(f"the lab did not start:\n{(folder / 'kubelet.log').read_text()}")
        except BaseException:
            lab.stop()
            raise
        return lab

    def is_running(self) -> bool:
        try:
            return bytes(self.folder) in Path(f"/proc/{self.pid}/cmdline").read_bytes().split(b"\0")
        except (FileNotFoundError, ProcessLookupError):
            return False

    def stop(self) -> None:
        """Ends all processes of the lab, and their mounts with them. The folder stays."""
        def has_ended() -> bool:
            if not self.is_running():
                return True
            subprocess.run(["pkill", "-KILL", "--parent", str(self.pid)])
            return False

        wait_for(has_ended, 30, "the end of the lab")
        if self.process:
            self.process.wait()

    def errors(self) -> str:
        """What the lab could not do, such as a field of a pod that it does not know."""
        path = errors_file(self.folder)
        return path.read_text() if path.exists() else ""

    def _network_file(self, node: str) -> str:
        if not self.is_running():
            raise LabError(f"the lab in {self.folder} does not run")
        return f"/proc/{self.pid}/root{node_network_file(self.folder, node)}"

    @contextlib.contextmanager
    def network(self, node: str = "node-1") -> Iterator[None]:
        """Meanwhile this thread is a client on `node`. So are the sockets, threads and processes
        that it makes, for their whole life. They cannot look up names: see address_of()."""
        with open("/proc/thread-self/ns/net", "rb") as old:
            linux.enter(self._network_file(node))
            try:
                yield
            finally:
                linux.enter(f"/proc/self/fd/{old.fileno()}")

    def command(self, *argv: Word, node: str = "node-1") -> list[str]:
        """The command line that runs `argv` as a client on `node`, with the lab's DNS."""
        # kubectl and Helm must not take a web proxy, a cluster or a setting of the caller.
        foreign = [f"--unset={name}" for name in os.environ
                   if name.lower().endswith("_proxy") or name.startswith(("HELM_", "KUBE"))]
        return ["nsenter", f"--net={self._network_file(node)}", f"--mount=/proc/{self.pid}/ns/mnt",
                f"--pid=/proc/{self.pid}/ns/pid_for_children", f"--wdns={os.getcwd()}",
                "setpriv", "--pdeathsig", "KILL", "env", *foreign,
                f"PATH={self.path}:{os.environ['PATH']}", f"KUBECONFIG={self.folder}/kubeconfig",
                f"KUBECACHEDIR={self.folder}/cache",
                *(f"HELM_{kind}_HOME={self.folder}/helm" for kind in ("CACHE", "CONFIG", "DATA")),
                *map(str, argv)]

    def attempt(self, *argv: Word, stdin: str = "", node: str = "node-1",
                seconds: float = 600) -> subprocess.CompletedProcess[str]:
        """Runs a command that may fail."""
        return subprocess.run(self.command(*argv, node=node), input=stdin, text=True,
                              errors="replace", capture_output=True, timeout=patience(seconds))

    def run(self, *argv: Word, stdin: str = "", node: str = "node-1", seconds: float = 600) -> str:
        """Returns the output of a command, or raises LabError."""
        done = self.attempt(*argv, stdin=stdin, node=node, seconds=seconds)
        if done.returncode:
            raise LabError(f"{' '.join(map(str, argv))}: exit {done.returncode}\n"
                           f"{done.stdout}{done.stderr}{self.errors()}")
        return done.stdout

    def kubectl(self, *arguments: Word, stdin: str = "") -> str:
        return self.run("kubectl", *arguments, stdin=stdin)

    def helm(self, *arguments: Word, stdin: str = "") -> str:
        return self.run("helm", *arguments, stdin=stdin)

    def get(self, *arguments: str, namespace: str = "default") -> Json:
        return json.loads(self.kubectl("get", "-n", namespace, "-o", "json", *arguments))

    def address_of(self, service: str, namespace: str = "default") -> str:
        return self.get("service", service, namespace=namespace)["spec"]["clusterIP"]

    def pods(self, selector: str = "", namespace: str = "default") -> list[PodInfo]:
        found = self.get("pods", f"--selector={selector}", namespace=namespace)
        return [PodInfo.of(pod) for pod in found["items"]]

    def exec(self, pod: str, *argv: str, container: str = "", namespace: str = "default",
             stdin: str = "") -> str:
        return self.kubectl("exec", "-n", namespace, f"--container={container}",
                            f"--stdin={bool(stdin)}", pod, "--", *argv, stdin=stdin)

    def logs(self, pod: str, container: str = "", namespace: str = "default") -> str:
        return self.kubectl("logs", "-n", namespace, f"--container={container}", pod)

    def kill(self, pod: str, container: str = "", namespace: str = "default",
             number: int = signal.SIGKILL) -> None:
        """Signals the first process of one container or of each. The pod and its address stay."""
        pids = [entry["containerID"].removeprefix("pid://")
                for entry in _containers(self.get("pod", pod, namespace=namespace))
                if "running" in entry["state"] and container in ("", entry["name"])]
        if not pids:
            raise LabError(f"no such container runs in {pod}")
        self.run("kill", f"-{int(number)}", *pids)
