#!/usr/bin/python3
"""demo_replicas.py - a Redis primary is killed under load, and every write is counted.

demo.sh runs it last. The coordinator sets up replication, promotes the replica, and makes the old
primary a replica when it returns. A claim that does not hold makes the exit status 1.
"""

import json
import signal
import sys
import textwrap
import threading
import time
from collections import Counter

import redis

from demo_plane import POOL, Directory, Plane
from stage import (HOST, Processes, Server, Wrong, check, leave_running, perform, say, title,
                   wait_for)

WRITERS = 4


class Writer(threading.Thread):
    """Appends 0, 1, 2, ... to a list of its own, each number once, and records the replies."""

    def __init__(self, port: int, key: str) -> None:
        super().__init__(daemon=True)
        self.port, self.key = port, key
        self.acknowledged: list[int] = []
        self.errors: Counter[str] = Counter()
        self.longest_pause_s = 0.0
        self.halt = threading.Event()

    def run(self) -> None:
        # One plain connection: redis.Redis may repeat a command by itself.
        connection = redis.Connection(HOST, self.port, socket_timeout=10)
        number, last = 0, time.monotonic()
        while not self.halt.wait(0.005):
            try:
                connection.send_command("RPUSH", self.key, number)
                connection.read_response()
            except redis.RedisError as e:
                self.errors[str(e)] += 1
            else:
                self.acknowledged.append(number)
                self.longest_pause_s = max(self.longest_pause_s, time.monotonic() - last)
                last = time.monotonic()
            number += 1
        connection.disconnect()


def wait_writes(writers: list[Writer], count: int = 200) -> None:
    goals = [len(w.acknowledged) + count for w in writers]
    wait_for(lambda: all(len(w.acknowledged) >= goal for w, goal in zip(writers, goals)), 30,
             "writes go on")


def wait_protected(plane: Plane, primary: Server) -> None:
    def is_protected() -> bool:
        server = plane.status()["pools"][0].get("replicated", {}).get("store1", {})
        return server.get("protected") and server["primary"] == f"{HOST}:{primary.port}"
    wait_for(is_protected, 40, "the server is protected", every=0.2)


def act_begin(processes: Processes, build: str) -> tuple[Plane, Server, Server]:
    title("One Redis server with a replica: two plain redis-server, and the agent does the rest")
    first, second = (Server(processes, "redis-server", name) for name in ("redis-a", "redis-b"))
    plane = Plane(processes, Directory(processes), build)
    spec = textwrap.dedent(f"""\
        protocol: redis
        mode: storage
        hash: murmur
        servers:
          - {{name: store1, host: {HOST}, port: {first.port}, rack: a,
             replicas: ["{HOST}:{second.port} b"]}}
        """)
    plane.ctl("init", "--open", show=False)
    plane.ctl("pool", "add", POOL, "--from=" + plane.file("spec.yml", spec))
    plane.start_agent()
    plane.start_proxy()
    wait_protected(plane, first)
    plane.ctl("servers", POOL)
    return plane, first, second


def act_kill(plane: Plane, first: Server, second: Server, writers: list[Writer]) -> None:
    title(f"kill -9 the primary, while {len(writers)} clients write")
    wait_writes(writers)
    plane.processes.stop(first.proc, signal.SIGKILL)
    wait_writes(writers)
    check(True, f"writes resume after {max(w.longest_pause_s for w in writers):.1f} s, "
          "without an operator")
    for text, count in sum((w.errors for w in writers), Counter()).most_common():
        say(f"{count:5} x {text}")
    plane.ctl("status", "--check", expect=1)

    title("The old primary starts again, and becomes the replica")
    if not first.start():
        raise Wrong(f"{first.name} does not come back")
    wait_protected(plane, second)
    plane.ctl("servers", POOL)

    title("A planned promotion makes it the primary again")
    plane.ctl("promote", "--wait", POOL, "store1")
    wait_writes(writers)
    wait_protected(plane, first)


def act_count(plane: Plane, writers: list[Writer]) -> None:
    title("Count the writes")
    client = redis.Redis(HOST, plane.port)
    acknowledged = lost = doubled = 0
    for writer in writers:
        stored = Counter(int(n) for n in client.lrange(writer.key, 0, -1))
        acknowledged += len(writer.acknowledged)
        lost += sum(n not in stored for n in writer.acknowledged)
        doubled += sum(times > 1 for times in stored.values())
    client.close()
    check(acknowledged > 0 and lost == doubled == 0,
          f"{acknowledged} writes were acknowledged: {lost} lost, {doubled} doubled")
    errors: Counter[str] = sum((w.errors for w in writers), Counter())
    check(all(text.startswith(("TRYAGAIN", "UNCONFIRMED")) for text in errors),
          f"each of the {errors.total()} errors said whether its write may have run")
    events = [json.loads(line)["what"]
              for line in plane.ctl("--json", "log", "--lines=100", show=False).splitlines()]
    check(events.count("promoted") == 2, "the log has both promotions")
    wait_for(lambda: plane.status()["pools"][0]["health"]["word"] == "OK", 40,
             "the last errors are some seconds old", every=0.2)
    plane.ctl("status", "--check")


def play(processes: Processes, build: str) -> None:
    plane, first, second = act_begin(processes, build)
    writers = [Writer(plane.port, f"list:{i}") for i in range(WRITERS)]
    for writer in writers:
        writer.start()
    try:
        act_kill(plane, first, second, writers)
    finally:
        for writer in writers:
            writer.halt.set()
            writer.join(15)
    act_count(plane, writers)
    leave_running([f"{plane.page}                       # the web page",
                   f"export TWINRING_SOURCE={plane.source}",
                   f"{plane.binary['twinringctl']} servers {POOL}",
                   f"redis-cli -p {plane.port}",
                   f"kill -9 {first.proc.pid}                 # the primary"])


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: demo_replicas.py FOLDER-OF-PROGRAMS")
    perform(lambda processes: play(processes, sys.argv[1]),
            ["twinring-agent.log", "twinring-proxy.log"])
