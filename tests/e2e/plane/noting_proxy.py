"""What an agent takes for a proxy. It follows every topology, and reports the notes that a test
gives it. It is a process of its own, because the agent looks whether that has ended."""

import contextlib
import fcntl
import json
import os
import select
import socket
import subprocess
import sys
import uuid
from pathlib import Path
from typing import Any

HEALTH_S = 0.2


class NotingProxy:
    """Runs from its making until end()."""

    def __init__(self, run_dir: Path, name: str = "noting") -> None:
        self.client_name = f"twinring-{uuid.uuid4().hex}"
        argv = [sys.executable, "-I", "-B", __file__, str(run_dir / name), self.client_name]
        self.popen = subprocess.Popen(argv, stdin=subprocess.PIPE, bufsize=0)

    def say(self, hands_over: bool = False, **servers: dict[str, Any]) -> None:
        """Report this of the pool p, at once and from now on."""
        assert self.popen.stdin
        self.popen.stdin.write(line_of({"hands_over": hands_over, "pools": {"p": servers}}))

    def announce_stop(self, **servers: dict[str, Any]) -> None:
        """As say(), and announce saved deletes for the pool, which is in a transition."""
        assert self.popen.stdin
        self.popen.stdin.write(line_of({"saves_notes": True, "hits": {"p": [0, 0]},
                                        "pools": {"p": servers}}))

    def end(self) -> None:
        self.popen.kill()
        self.popen.communicate()

    def close(self) -> None:
        if self.popen.returncode is None:
            self.end()


def line_of(message: dict[str, Any]) -> bytes:
    return json.dumps(message).encode() + b"\n"


def answer(request: dict[str, Any], client_name: str) -> bytes:
    params = request.get("params", {})
    kept = ("lineage", "epoch", "step", "version", "lease_ms")
    result = {"drained": True, **{key: params[key] for key in kept if key in params}}
    if request["method"] == "hello":
        result = {"service": "twinring-proxy", "pid": os.getpid(), "protocol": [1, 1],
                  "client_name": client_name}
    return line_of({"id": request["id"], "result": result})


def serve(stem: str, client_name: str) -> None:
    """One agent at a time, until standard input ends."""
    listener = socket.socket(socket.AF_UNIX)
    Path(f"{stem}.sock").unlink(missing_ok=True)
    listener.bind(f"{stem}.sock")
    listener.listen()
    fcntl.flock(os.open(f"{stem}.lock", os.O_CREAT | os.O_RDWR), fcntl.LOCK_EX)
    event = {"event": "health", "troubled": True, "threads": 1, "pools": {}}
    orders = open(0, "rb", buffering=0)
    agent, is_subscribed = None, False
    while True:
        ready = select.select([orders, agent or listener], [], [], HEALTH_S)[0]
        if orders in ready:
            if not (order := orders.readline()):
                return
            event.update(json.loads(order))
        if listener in ready:
            agent, is_subscribed = listener.accept()[0].makefile("rwb", buffering=0), False
        with contextlib.suppress(OSError):  # the agent has ended; the next read tells
            if agent and agent in ready:
                if not (line := agent.readline()):
                    agent = None
                    continue
                agent.write(answer(json.loads(line), client_name))
                is_subscribed |= b"health.subscribe" in line
            if agent and is_subscribed:
                agent.write(line_of(event))


if __name__ == "__main__":
    serve(*sys.argv[1:])
