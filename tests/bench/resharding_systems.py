"""The systems that resharding.py grows from three servers to four: ours, and Redis Cluster."""

import binascii
import contextlib
import json
import os
import random
import resource
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from procs import ANY_CPU, Procs, free_port

OLD_SERVERS, VALUE_BYTES, SLOTS = 3, 100, 16384


def wait_until(condition: Callable[[], object], seconds: float, what: str) -> None:
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError(f"waited {seconds:g} s for {what}")
        time.sleep(0.02)


def cpu_seconds(pid: int) -> float:
    files = Path(f"/proc/{pid}/task").glob("*/schedstat")
    return sum(int(f.read_text().split()[0]) for f in files) / 1e9


def peak_mib(pid: int) -> float:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM:")) / 1024


def result_of(status: int, out: str) -> dict[str, Any]:
    if status != 0:
        raise RuntimeError(f"the load generator has failed: {out}")
    return dict(json.loads(out.splitlines()[-1]))


class Server:
    def __init__(self, procs: Procs, protocol: str, *options: str) -> None:
        self.is_redis = protocol == "redis"
        proc, self.port = procs.serve(lambda port: self.argv(port, options), ANY_CPU)
        self.pid: int = proc.pid
        self.address = f"127.0.0.1:{self.port}"

    def argv(self, port: int, options: tuple[str, ...]) -> list[str]:
        if self.is_redis:
            return ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "",
                    *options]
        user = ["-u", "root"] if os.geteuid() == 0 else []
        return ["memcached", "-l", "127.0.0.1", "-p", str(port), "-t", "1", "-m", "8192", *user]

    def ask(self, command: bytes, end: bytes) -> str:
        with socket.create_connection(("127.0.0.1", self.port), 60) as s:
            s.sendall(command + b"\r\n")
            reply = b""
            while not reply.endswith(end):
                more = s.recv(65536)
                if not more:
                    raise ConnectionError(f"{self.address} has closed the connection")
                reply += more
        return reply.decode()

    def figure(self, name: str) -> int:
        text = (self.ask(b"INFO stats", b"\r\n\r\n") if self.is_redis
                else self.ask(b"stats", b"END\r\n"))
        return int(text.split(name)[1][1:].split()[0])

    def keys(self) -> int:
        return int(self.ask(b"DBSIZE", b"\r\n")[1:]) if self.is_redis else self.figure("curr_items")

    def traffic(self) -> int:
        """Bytes in both directions."""
        names = (("total_net_input_bytes", "total_net_output_bytes") if self.is_redis
                 else ("bytes_read", "bytes_written"))
        return sum(map(self.figure, names))


class Twinring:
    """A pool at default settings, with one agent and one proxy. The tree is a directory."""

    def __init__(self, procs: Procs, build: Path, protocol: str, keys: int) -> None:
        self.procs, self.build, self.protocol, self.key_count = procs, build, protocol, keys
        self.folder = folder = Path(procs.workdir)
        self.servers = [Server(procs, protocol) for _ in range(OLD_SERVERS + 1)]
        self.address = f"127.0.0.1:{free_port()}"
        for name in ("run", "state"):
            (folder / name).mkdir(mode=0o750)
        spec = {"protocol": protocol, "mode": "storage" if protocol == "redis" else "cache",
                "hash": "md5", "timeout_ms": 10000, "health": {"timeout_ms": 1000},
                "servers": [f"{s.address}:1 s{i}" for i, s in enumerate(self.servers[:-1])]}
        self.ctl("init")
        self.ctl("pool", "add", "p", "--from", self.write("spec", spec))
        self.agent = self.start("twinring-agent", {
            "source": f"file:{folder}/tree", "run_dir": f"{folder}/run",
            "state_dir": f"{folder}/state", "metrics": "127.0.0.1:0"})
        self.proxy = self.start("twinring-proxy", {
            "listeners": [{"listen": self.address, "pool": "p"}],
            "proxy": {"threads": 1, "control": f"{folder}/run/proxy.sock"}})
        wait_until(self.is_at_rest, 60, "the pool")
        wait_until(lambda: self.run_ctl("status", "--check").returncode == 0, 60, "the proxy")
        self.load("--preload", "--depth", "512")

    def write(self, name: str, document: dict[str, Any]) -> str:
        path = self.folder / f"{name}.json"
        path.write_text(json.dumps(document))
        return str(path)

    def start(self, program: str, config: dict[str, Any]) -> int:
        with open(self.folder / f"{program}.log", "ab") as log:
            argv = [str(self.build / program), "-c", self.write(program, config)]
            return int(self.procs.spawn(argv, ANY_CPU, stdout=log, stderr=log).pid)

    def run_ctl(self, *words: str) -> "subprocess.CompletedProcess[str]":
        argv = [str(self.build / "twinringctl"), "--source", f"file:{self.folder}/tree",
                "--run-dir", f"{self.folder}/run", *words]
        return subprocess.run(argv, capture_output=True, text=True, check=False, timeout=60)

    def ctl(self, *words: str) -> None:
        done = self.run_ctl(*words)
        if done.returncode != 0:
            raise RuntimeError(f"twinringctl {' '.join(words)}: {done.stderr}")

    def status(self) -> dict[str, Any]:
        with contextlib.suppress(FileNotFoundError):
            return dict(json.loads((self.folder / "tree/pools/p/status").read_text()))
        return {}

    def transition(self) -> dict[str, Any]:
        return self.status().get("transition") or {}

    def is_at_rest(self) -> bool:
        status = self.status()
        return status.get("state") == "ok" and not status.get("transition")

    def expand(self) -> None:
        self.change("expand", "p", self.servers[-1].address, "s3")

    def replace(self) -> None:
        self.change("replace", "p", "s0", self.servers[-1].address)

    def pause(self) -> None:
        self.ctl("transition", "pause", "p")
        wait_until(lambda: self.transition().get("paused"), 60, "the pause")

    def change(self, *words: str) -> None:
        epoch = self.status()["epoch"]
        self.ctl(*words)
        wait_until(lambda: self.status()["epoch"] > epoch, 60, "the change to begin")

    def generator(self, *options: str) -> list[str]:
        return [str(self.build / "tests/bench/lg"), "--addr", self.address, "--proto",
                self.protocol, "--keys", str(self.key_count), "--value-size", str(VALUE_BYTES),
                *options]

    def load(self, *options: str) -> dict[str, Any]:
        """Run the load generator through the proxy; it checks every reply."""
        return result_of(*self.procs.run(self.generator(*options), ANY_CPU, 600))

    @contextlib.contextmanager
    def steady_load(self, rate: int) -> Iterator[dict[str, Any]]:
        """Nine GETs to one SET, in an open loop, for as long as the block lasts. The result is
        filled in after it."""
        argv = self.generator("--workload", "mix", "--rate", str(rate), "--warmup", "1", "--pause",
                              "--seconds", "3600")
        proc = self.procs.spawn(argv, ANY_CPU, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                text=True)
        proc.stdin.write("\n")  # in advance: the generator only says when it is warm
        proc.stdin.flush()
        proc.stdout.readline()
        result: dict[str, Any] = {}
        yield result
        proc.send_signal(signal.SIGUSR1)
        out, _ = proc.communicate(timeout=60)
        result.update(result_of(proc.returncode, out))

    def cpu_seconds(self) -> float:
        return sum(map(cpu_seconds, [self.agent, self.proxy, *(s.pid for s in self.servers)]))


class Cluster:
    """Three masters with all slots, and an empty one that has joined them."""

    def __init__(self, procs: Procs, keys: int) -> None:
        self.servers = [Server(procs, "redis", "--cluster-enabled", "yes", "--cluster-config-file",
                               f"nodes{i}.conf", "--cluster-port", str(free_port()))
                        for i in range(OLD_SERVERS + 1)]
        self.cli("create", *(s.address for s in self.servers[:-1]), "--cluster-yes")
        self.cli("add-node", self.servers[-1].address, self.servers[0].address)
        wait_until(self.agrees, 60, "the cluster")
        self.fill(keys)

    @staticmethod
    def cli(*words: str) -> None:
        subprocess.run(["redis-cli", "--cluster", *words], check=True, stdout=subprocess.DEVNULL)

    def agrees(self) -> bool:
        states = [s.ask(b"CLUSTER INFO", b"\r\n\r\n") for s in self.servers]
        nodes = [s.ask(b"CLUSTER NODES", b"\n\r\n") for s in self.servers]
        return (all("cluster_state:ok" in state for state in states)
                and all(text.count("master") == len(self.servers) for text in nodes))

    def fill(self, keys: int) -> None:
        """Keys and values have the sizes of the load generator's."""
        noise = random.Random(1).randbytes(4096 + VALUE_BYTES)
        ends = [round(SLOTS * (i + 1) / OLD_SERVERS) for i in range(OLD_SERVERS)]
        owners = [sum(slot >= end for end in ends) for slot in range(SLOTS)]
        requests = [bytearray() for _ in ends]
        for i in range(keys):
            key = b"%06x%010d" % (VALUE_BYTES, i)
            requests[owners[binascii.crc_hqx(key, 0) % SLOTS]] += (
                b"*3\r\n$3\r\nSET\r\n$16\r\n%s\r\n$%d\r\n%s\r\n"
                % (key, VALUE_BYTES, noise[i % 4096:i % 4096 + VALUE_BYTES]))
        for server, data in zip(self.servers, requests):
            subprocess.run(["redis-cli", "-p", str(server.port), "--pipe"], input=data, check=True,
                           stdout=subprocess.DEVNULL)

    def rebalance(self) -> None:
        self.cli("rebalance", self.servers[0].address, "--cluster-use-empty-masters")

    def cpu_seconds(self) -> float:
        """Of the servers, and of the redis-cli commands that have ended."""
        used = resource.getrusage(resource.RUSAGE_CHILDREN)
        return used.ru_utime + used.ru_stime + sum(cpu_seconds(s.pid) for s in self.servers)
