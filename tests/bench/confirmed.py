"""What confirmed writes cost: 50 writers on primaries with one replica each, with `write_copies` 1
and 2. The servers count the WAITs and the SETs that they run."""

import contextlib
import json
import re
import socket
import time
from collections.abc import Iterator
from typing import Any

import config
import procs
from contenders import Contender, Start
from procs import OTHER_CPU, StartError
from rig import Rig

PRIMARY_COUNTS = (1, 3)
IN_STEP_S = 30


def ask(port: int, *lines: str) -> str:
    """All replies to these inline commands."""
    with socket.create_connection(("127.0.0.1", port), 10) as s:
        s.sendall("".join(f"{line}\r\n" for line in (*lines, "QUIT")).encode())
        with s.makefile("rb") as replies:
            return replies.read().decode()


def wait_in_step(primary: int) -> None:
    """WAIT may count a new replica that gets no changes yet, so it is asked twice."""
    end = time.monotonic() + IN_STEP_S
    while ask(primary, *["SET in-step 1", "WAIT 1 100"] * 2).count(":1\r\n") < 2:
        if time.monotonic() > end:
            raise StartError(f"the replica of port {primary} is not in step after {IN_STEP_S} s")


@contextlib.contextmanager
def started_pairs(rig: Rig, count: int) -> Iterator[list[tuple[int, int]]]:
    """The ports of primaries and their replicas."""
    program = procs.find_program(rig.args.redis_server)
    with contextlib.ExitStack() as stack:
        def serve(*more: str) -> int:
            process, port = rig.procs.serve(
                lambda port: [program, "--bind", "127.0.0.1", "--port", str(port), "--save", "",
                              "--dir", rig.procs.workdir, "--dbfilename", f"{port}.rdb",
                              "--repl-diskless-sync-delay", "0", *more], OTHER_CPU)
            stack.callback(rig.procs.stop, process)
            return int(port)

        primaries = [serve() for _ in range(count)]
        pairs = [(port, serve("--replicaof", "127.0.0.1", str(port))) for port in primaries]
        for port in primaries:
            wait_in_step(port)
        yield pairs


def contender(rig: Rig, pairs: list[tuple[int, int]], copies: int) -> Contender:
    servers = [{"name": f"server{i}", "host": "127.0.0.1", "port": primary,
                "replicas": [f"127.0.0.1:{replica}"]} for i, (primary, replica) in enumerate(pairs)]
    pools = {"bench": config.pool("redis", servers, promoted_by="other", write_copies=copies)}

    def argv(start: Start) -> list[str]:
        program = rig.contenders["twinring"].argv(start)[0]
        return [program, "-c", start.write(config.native(start.port, pools, {}))]
    return Contender(f"write_copies: {copies}", argv)


def calls(ports: list[int], command: str) -> int:
    stats = "".join(ask(port, "INFO commandstats") for port in ports)
    return sum(map(int, re.findall(rf"^cmdstat_{command}:calls=(\d+)", stats, re.M)))


def run_once(rig: Rig, pairs: list[tuple[int, int]], copies: int) -> dict[str, Any]:
    primaries = [primary for primary, _ in pairs]
    proxy = contender(rig, pairs, copies)
    for port in primaries:
        ask(port, "CONFIG RESETSTAT")
    with rig.proxy(proxy) as (_, start):
        out = rig.run_lg(rig.lg_argv("set", start.addr, "--warmup", "0.15",
                                     "--seconds", str(rig.args.seconds)), rig.args.seconds + 30)
    lg = json.loads(out.splitlines()[-1])
    return {"proto": rig.proto, "workload": "set", "proxy": proxy.name, "copies": copies,
            "primaries": len(pairs), "error": lg["first_error"],
            "waits_per_write": calls(primaries, "wait") / max(1, calls(primaries, "set")),
            **{name: lg[name] for name in ("req_s", "p50_us", "p99_us")}}


def measure(rig: Rig) -> list[dict[str, Any]]:
    with started_pairs(rig, max(PRIMARY_COUNTS)) as pairs:
        return [run_once(rig, pairs[:count], copies) for _ in range(rig.args.reps)
                for count in PRIMARY_COUNTS for copies in (1, 2)]
