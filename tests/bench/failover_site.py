"""Two sides of a network for one run of failover.py: the primary's machine, and all others."""

import os
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

BRIDGE, OTHERS_IP = "br0", "10.98.0.1"


def ip(*words: object, inside: int = 0) -> None:
    enter = ["nsenter", "-t", str(inside), "-n"] if inside else []
    subprocess.run([*enter, "ip", *map(str, words)], check=True)


def make_bridge() -> None:
    ip("link", "set", "lo", "up")
    ip("link", "add", BRIDGE, "address", "02:00:00:00:00:01", "type", "bridge")
    ip("link", "set", BRIDGE, "address", "02:00:00:00:00:01", "up")
    ip("address", "add", f"{OTHERS_IP}/16", "dev", BRIDGE)


def wait_until(condition: Callable[[], object], seconds: float, what: str) -> None:
    """An exception counts as not yet."""
    end, last = time.monotonic() + seconds, ""
    while time.monotonic() < end:
        try:
            if condition():
                return
        except Exception as e:
            last = f": {e!r}"
        time.sleep(0.2)
    raise TimeoutError(f"waited {seconds:g} s for {what}{last}")


class Site:
    """The programs of one run. Those on the primary's machine have a network namespace of their
    own. Unix sockets reach them also while the cable is pulled."""

    def __init__(self, folder: Path, number: int) -> None:
        self.folder, self.number, self.cable = folder, number, f"run{number}"
        self.primary_ip = f"10.98.1.{number + 1}"
        self.programs: list[subprocess.Popen[bytes]] = []
        self.on_machine: list[subprocess.Popen[bytes]] = []
        folder.mkdir()
        self.machine = self.start("machine", ["unshare", "--net", "sleep", "infinity"]).pid
        own = os.readlink("/proc/self/ns/net")
        wait_until(lambda: os.readlink(f"/proc/{self.machine}/ns/net") != own, 30, "a namespace")
        ip("link", "add", self.cable, "type", "veth", "peer", "name", "eth0", "netns", self.machine)
        ip("link", "set", self.cable, "master", BRIDGE, "up")
        for device in ("lo", "eth0"):
            ip("link", "set", device, "up", inside=self.machine)
        ip("address", "add", f"{self.primary_ip}/16", "dev", "eth0", inside=self.machine)

    def port(self, index: int) -> int:
        return 10000 + 10 * self.number + index

    def start(self, name: str, argv: list[object],
              beside_primary: bool = False) -> "subprocess.Popen[bytes]":
        enter = ["nsenter", "-t", str(self.machine), "-n"] if beside_primary else []
        with open(self.folder / f"{name}.log", "ab") as log:
            self.programs.append(subprocess.Popen([*enter, *map(str, argv)], cwd=self.folder,
                                                  stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        if beside_primary:
            self.on_machine.append(self.programs[-1])
        return self.programs[-1]

    def cut_power(self) -> None:
        self.plug(False)
        for program in self.on_machine:
            program.kill()

    def plug(self, is_in: bool) -> None:
        """Without the cable, packets vanish and nobody gets an error."""
        ip("link", "set", self.cable, *(["master", BRIDGE] if is_in else ["nomaster"]))

    def close(self) -> None:
        for program in self.programs:
            program.send_signal(signal.SIGKILL)
            program.wait()
