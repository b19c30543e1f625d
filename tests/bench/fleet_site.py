"""A small fleet for fleet.py: a tree, servers, and hosts that have an agent and a proxy each."""

import json
import os
import signal
import socket
import subprocess
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from failover_zookeeper import JARS
from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

ZOOKEEPER_PORT, MEMCACHED_PORT, REDIS_PORT, FIRST_SMALL_PORT, FIRST_HOST_PORT = (
    2181, 11211, 6379, 7000, 9000)
SMALL_SERVERS = 4
POLL_S = 0.02


def wait_until(condition: Callable[[], object], seconds: float, what: str) -> None:
    """A refused connection counts as not yet."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        try:
            if condition():
                return
        except OSError:
            pass
        time.sleep(POLL_S)
    raise TimeoutError(f"waited {seconds:g} s for {what}")


def wait_for_port(port: int) -> None:
    def accepts() -> bool:
        with socket.create_connection(("127.0.0.1", port), 1):
            return True
    wait_until(accepts, 120, f"port {port}")


class Programs:
    """Processes that end together."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.running: list[subprocess.Popen[bytes]] = []
        folder.mkdir(parents=True)

    def start(self, name: str, *argv: object) -> "subprocess.Popen[bytes]":
        with open(self.folder / f"{name}.log", "ab") as log:
            self.running.append(subprocess.Popen([str(a) for a in argv], cwd=self.folder,
                                                 stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        return self.running[-1]

    def close(self) -> None:
        for program in self.running:
            program.send_signal(signal.SIGKILL)
            program.wait()


def start_zookeeper(programs: Programs) -> None:
    (programs.folder / "zoo.cfg").write_text(
        f"tickTime=2000\ndataDir={programs.folder}\nclientPort={ZOOKEEPER_PORT}\n"
        "admin.enableServer=false\nforceSync=no\n")
    programs.start("zookeeper", "java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
                   "-cp", JARS, "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg")
    wait_for_port(ZOOKEEPER_PORT)


def start_servers(programs: Programs) -> None:
    """One memcached and one Redis answer on all of 127.0.0.0/8: the namespace has no other
    network. Each server of the small pool is a Redis of its own."""
    programs.start("memcached", "memcached", "-u", "root", "-p", MEMCACHED_PORT, "-t", 1,
                   "-c", 16000)
    ports = [REDIS_PORT, *range(FIRST_SMALL_PORT, FIRST_SMALL_PORT + SMALL_SERVERS)]
    for port in ports:
        programs.start(f"redis{port}", "redis-server", "--port", port, "--save", "",
                       "--protected-mode", "no", "--maxclients", 16000, "--databases", 128)
    for port in (MEMCACHED_PORT, *ports):
        wait_for_port(port)


class Tree:
    """The nodes of one cluster, in ZooKeeper or in a directory."""

    def __init__(self, kind: str, folder: Path, build: Path) -> None:
        self.root, self.zk = folder / "tree", None
        self.source = f"file:{self.root}"
        if kind == "zk":
            self.source = f"zk:127.0.0.1:{ZOOKEEPER_PORT}/{folder.name}"
        else:
            self.root.mkdir()
        subprocess.run([build / "twinringctl", "-s", self.source, "--timeout", "60", "init"],
                       check=True, capture_output=True,
                       env={**os.environ, "TWINRING_OPEN_TREE": "1"})
        if kind == "zk":
            self.zk = KazooClient(self.source.removeprefix("zk:"))
            self.zk.start(60)

    def set_spec(self, pool: str, spec: dict[str, Any]) -> None:
        path, text = f"pools/{pool}/spec", json.dumps(spec).encode()
        if self.zk is None:
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root.parent / "spec").write_bytes(text)
            (self.root.parent / "spec").rename(self.root / path)
        elif self.zk.exists(path):
            self.zk.set(path, text)
        else:
            self.zk.create(path, text, makepath=True)

    def read(self, path: str) -> Any:
        """{} if there is no such node."""
        try:
            text = self.zk.get(path)[0] if self.zk else (self.root / path).read_bytes()
        except (NoNodeError, FileNotFoundError):
            return {}
        return json.loads(text)

    def is_at_rest(self, pool: str, after_epoch: int = 0) -> bool:
        status = self.read(f"pools/{pool}/status")
        if status.get("rejected"):
            raise RuntimeError(f"pool {pool}: {status['rejected']}")
        return bool(status.get("state") == "ok" and status["epoch"] > after_epoch)

    def close(self) -> None:
        if self.zk:
            self.zk.stop()
            self.zk.close()


class Host:
    """An agent, and a proxy with two workers and a listener for the pool `small`."""

    def __init__(self, programs: Programs, tree: Tree, build: Path, number: int,
                 **agent_options: object) -> None:
        folder = programs.folder / f"host{number}"
        folder.mkdir(0o750)
        self.port, self.agent_port, self.proxy_port = (
            FIRST_HOST_PORT + 3 * number + i for i in range(3))
        agent = {"source": tree.source, "id": folder.name, "run_dir": str(folder),
                 "state_dir": str(folder), "metrics": f"127.0.0.1:{self.agent_port}",
                 "coordinator": False, "nanny": False, **agent_options}
        proxy = {"proxy": {"control": f"{folder}/proxy.sock", "threads": 2,
                           "metrics": f"127.0.0.1:{self.proxy_port}"},
                 "listeners": [{"listen": f"127.0.0.1:{self.port}", "pool": "small"}]}
        self.processes = []
        for name, config in (("agent", agent), ("proxy", proxy)):
            (folder / f"{name}.yml").write_text(json.dumps(config))
            self.processes.append(programs.start(f"{name}{number}", build / f"twinring-{name}",
                                                 "-c", folder / f"{name}.yml"))
        self.agent = self.processes[0]

    def cpu_ms(self) -> float:
        """Of all threads of both programs."""
        return sum(int(task.read_text().split()[0]) for p in self.processes
                   for task in Path(f"/proc/{p.pid}/task").glob("*/schedstat")) / 1e6

    def resident_mib(self) -> list[float]:
        return [int(Path(f"/proc/{p.pid}/statm").read_text().split()[1]) / 256
                for p in self.processes]

    def topology_count(self) -> int:
        lines = page(self.agent_port, "/metrics").splitlines()
        return next(int(line.split()[1]) for line in lines
                    if line.startswith("twinring_agent_topologies_total "))


def page(port: int, path: str) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{port}{path}", timeout=60) as answer:
        return str(answer.read().decode())
