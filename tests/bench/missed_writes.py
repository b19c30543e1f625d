#!/usr/bin/python3
"""A stopped server misses 500,000 writes: what do its notes cost, and when does it serve again?"""

import argparse
import ctypes
import multiprocessing
import os
import signal
import time
from collections.abc import Iterator
from multiprocessing.sharedctypes import RawValue
from pathlib import Path

from procs import rss_kib
from queues_clients import encode
from resharding_systems import Server, cpu_seconds, wait_until
from sizes import BATCH, Proxy, processes

KEY_BYTES = 20


def batches(tag: bytes, count: int) -> Iterator[list[bytes]]:
    for first in range(0, count, BATCH):
        yield [tag + b"%0*d" % (KEY_BYTES - len(tag), i) for i in range(first, first + BATCH)]


def write_all(proxy: Proxy, tag: bytes, count: int) -> float:
    """Returns the proxy's CPU time per write, in microseconds."""
    before = cpu_seconds(proxy.pid)
    for keys in batches(tag, count):
        proxy.write(keys)
    return (cpu_seconds(proxy.pid) - before) * 1e6 / count


def tag_of(proxy: Proxy, server: Server, name: bytes) -> bytes:
    """A hash tag that leads to this server. It is also a key there from now on."""
    for number in range(1000):
        tag, before = b"{%s%d}" % (name, number), server.keys()
        proxy.write([tag])
        if server.keys() > before:
            return tag
    raise LookupError(f"no key leads to {server.address}")


def has(proxy: Proxy, key: bytes) -> bool:
    proxy.sock.sendall(encode(("GET", key)) if proxy.is_redis else b"get %s\r\n" % key)
    is_hit = proxy.replies.readline() not in (b"$-1\r\n", b"END\r\n")
    for _ in range(is_hit * (1 if proxy.is_redis else 2)):
        proxy.replies.readline()
    return is_hit


def bystander(proxy: Proxy, key: bytes, longest: ctypes.c_double) -> None:
    """Read a key of a healthy server every millisecond, until the parent ends us."""
    proxy.connect()
    for _ in range(600_000):
        began = time.monotonic()
        proxy.read([key])
        longest.value = max(longest.value, time.monotonic() - began)
        time.sleep(0.001)


def measure(build: Path, protocol: str, count: int) -> str:
    with processes() as procs:
        away, *others = servers = [Server(procs, protocol) for _ in range(3)]
        proxy = Proxy(procs, build, {
            "protocol": protocol, "servers": [f"{s.address}:1" for s in servers],
            "hash_tag": "{}", "gutter_ms": 60000},
            saved_topology=f"{procs.workdir}/topology.json")  # the pending deletes go beside it
        tag, healthy = tag_of(proxy, away, b"a"), tag_of(proxy, others[0], b"b")
        unchanged = away.keys()
        healthy_us = write_all(proxy, tag, count)
        longest = RawValue(ctypes.c_double, 0.0)
        reader = multiprocessing.Process(target=bystander, args=(proxy, healthy, longest))
        reader.start()
        before_kib = rss_kib(proxy.pid)
        os.kill(away.pid, signal.SIGSTOP)
        try:
            outage_us = write_all(proxy, tag, count)
            grown_mib = (rss_kib(proxy.pid) - before_kib) / 1024
            os.kill(away.pid, signal.SIGCONT)
            returned = time.monotonic()
            wait_until(lambda: has(proxy, tag), 60, "a key that has not changed")
            serves_s = time.monotonic() - returned
            wait_until(lambda: away.keys() == unchanged, 60, "all deletes")
            deleted_s = time.monotonic() - returned
            if not reader.is_alive():
                raise RuntimeError("the other client got a wrong reply")
        finally:
            os.kill(away.pid, signal.SIGCONT)
            reader.terminate()
            reader.join()
        return (f"| {protocol} | {grown_mib:.0f} | {serves_s:.2f} | {deleted_s:.2f} "
                f"| {longest.value * 1000:.0f} | {healthy_us:.1f} | {outage_us:.1f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=lambda p: Path(p).resolve(), default="build/release")
    parser.add_argument("--writes", type=int, default=500_000)
    args = parser.parse_args()
    print("| protocol | more memory in the proxy, MiB | the server serves after, s "
          "| all deletes are done after, s | longest wait of another client, ms "
          "| CPU per write before the outage, µs | during it, µs |\n"
          "|---|---|---|---|---|---|---|")
    for protocol in ("memcached", "redis"):
        print(measure(args.build, protocol, args.writes), flush=True)


if __name__ == "__main__":
    main()
