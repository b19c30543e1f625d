#!/usr/bin/python3
"""What `twinringctl backup` and `restore` cost, beside `redis-cli --pipe` with the same keys."""

import argparse
import contextlib
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path
from typing import IO

import features_sites as sites
from features_sites import Mode, Rig, Site
from procs import Procs
from queues_clients import BenchError, encode

POLL_S = 0.01


def peak_mib(pid: int) -> float:
    with contextlib.suppress(OSError):
        found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
        return int(found[1]) / 1024 if found else 0
    return 0


def children(pid: int) -> list[int]:
    with contextlib.suppress(OSError):
        return list(map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))
    return []


def measure(argv: list[str], stdin: IO[bytes] | None = None) -> str:
    """The cells of one row. CPU is the program's own, without the server that it starts."""
    began, own_mib, child_mib = time.perf_counter(), 0.0, 0.0
    process = subprocess.Popen(argv, stdin=stdin, stdout=subprocess.DEVNULL)
    while not os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
        own_mib = max(own_mib, peak_mib(process.pid))
        child_mib = max([child_mib, *map(peak_mib, children(process.pid))])
        time.sleep(POLL_S)
    seconds = time.perf_counter() - began
    ticks = Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
    if process.wait() != 0:
        raise BenchError(f"{' '.join(argv)} has failed")
    cpu_s = sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
    return f"{seconds:.1f} | {cpu_s:.2f} | {own_mib:.0f} | {child_mib:.0f}"


def store(rig: Rig) -> Site:
    servers = rig.servers("redis", 1)
    os.sched_setaffinity(servers[0].pid, os.sched_getaffinity(0))
    spec = {"protocol": "redis", "mode": "storage", "servers": sites.listed(servers)}
    return rig.fleet(spec, servers)[0]


def run(rig: Rig, count: int) -> None:
    source, target, folder = store(rig), store(rig), rig.folder()
    with (folder / "requests").open("w+b") as requests:
        for i in range(count):
            ttl = ("EX", 9999) if i % 2 else ()
            requests.write(encode(("SET", f"key:{i:012}", os.urandom(100), *ttl)))
        requests.seek(0)
        rows = {"`redis-cli --pipe`": measure(
            [sites.program("redis-cli"), "-p", str(source.servers[0].port), "--pipe"], requests)}
    rows["`backup`"] = measure([*source.ctl, "backup", "p", str(folder / "backup")])
    rows["`restore`"] = measure([*target.ctl, "restore", str(folder / "backup"), "p"])
    if target.servers[0].call("DBSIZE") != source.servers[0].call("DBSIZE"):
        raise BenchError("the restored pool has another number of keys")
    for name, cells in rows.items():
        print(f"| {count:,} | {name} | {cells} |", flush=True)


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", type=lambda text: Path(text).resolve(), default="build/release")
    p.add_argument("--keys", type=int, nargs="+", default=[200_000, 2_000_000],
                   help="they have 100 random bytes, and half of them a TTL")
    args = p.parse_args()
    print("| keys | command | seconds | its CPU, s | its memory, MiB | the reader's, MiB |")
    print("|---" * 6 + "|")
    for count in args.keys:
        with tempfile.TemporaryDirectory(prefix="tw-backup-") as folder, \
                contextlib.closing(Procs(folder)) as procs:
            run(Rig(procs, args, Mode.NEAR), count)


if __name__ == "__main__":
    main()
