#!/usr/bin/python3
"""Figures for planning: the memory of the local cache and of a server, and a large dump's pause."""

import argparse
import contextlib
import json
import os
import random
import socket
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from procs import ANY_CPU, Procs, free_port, rss_kib
from queues_clients import BenchError, Client, encode
from resharding_systems import Server, Twinring, wait_until

KEYS = [b"key:%012d" % i for i in range(50_000)]
VALUE = b"v" * 100
BATCH = 100
READS_TO_ADMIT = 4
SERVERS = 200
STREAM_MB = 100
THREADS = 9


@contextlib.contextmanager
def processes() -> Iterator[Procs]:
    with tempfile.TemporaryDirectory(prefix="tw-sizes-") as folder:
        with contextlib.closing(Procs(folder, pin=False)) as procs:
            yield procs


class Proxy:
    """One pool, and one client at a time."""

    def __init__(self, procs: Procs, build: Path, pool: dict[str, Any], threads: int = 1,
                 **options: str) -> None:
        self.is_redis, self.metrics_port = pool["protocol"] == "redis", free_port()
        path = Path(procs.workdir) / "proxy.json"

        def argv(port: int) -> list[str]:
            path.write_text(json.dumps({
                "proxy": {"threads": threads, "metrics": f"127.0.0.1:{self.metrics_port}",
                          **options},
                "listeners": [{"listen": f"127.0.0.1:{port}", "pool": "p"}],
                "pools": {"p": {"hash": "md5", "timeout_ms": 10000, **pool}}}))
            return [str(build / "twinring-proxy"), "-c", str(path)]
        proc, self.port = procs.serve(argv, ANY_CPU)
        self.pid: int = proc.pid
        self.sockets: list[socket.socket] = []
        self.connect()

    def connect(self) -> None:
        """Earlier connections stay open, so the new one gets another thread."""
        self.sock = socket.create_connection(("127.0.0.1", self.port), 60)
        self.replies = self.sock.makefile("rb")
        self.sockets.append(self.sock)

    def exchange(self, requests: list[bytes], replies: list[bytes]) -> None:
        self.sock.sendall(b"".join(requests))
        wanted = b"".join(replies)
        got = self.replies.read(len(wanted))
        if got != wanted:
            raise BenchError(f"wrong replies: {got[:200]!r}")

    def write(self, keys: list[bytes]) -> None:
        if self.is_redis:
            self.exchange([encode(("SET", k, VALUE)) for k in keys], [b"+OK\r\n"] * len(keys))
        else:
            self.exchange([b"set %s 0 0 %d\r\n%s\r\n" % (k, len(VALUE), VALUE) for k in keys],
                          [b"STORED\r\n"] * len(keys))

    def read(self, keys: list[bytes]) -> None:
        value = b"%d\r\n%s\r\n" % (len(VALUE), VALUE)
        if self.is_redis:
            self.exchange([encode(("GET", k)) for k in keys], [b"$" + value] * len(keys))
        else:
            self.exchange([b"get %s\r\n" % k for k in keys],
                          [b"VALUE %s 0 %sEND\r\n" % (k, value) for k in keys])

    def use_all_keys(self) -> None:
        batches = [KEYS[at:at + BATCH] for at in range(0, len(KEYS), BATCH)]
        for keys in batches:
            self.write(keys)
        for keys in batches:
            for _ in range(READS_TO_ADMIT):
                self.read(keys)

    def metric(self, name: str) -> float:
        with urllib.request.urlopen(f"http://127.0.0.1:{self.metrics_port}/metrics/brief") as page:
            lines = page.read().decode().splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith(name))


def local_cache(build: Path, protocol: str) -> None:
    """Three proxies: without a cache, with the smallest one, and with one that takes all keys."""
    with processes() as procs:
        pool = {"protocol": protocol, "servers": [f"{Server(procs, protocol).address}:1"]}
        plain = Proxy(procs, build, pool)
        small = Proxy(procs, build, {**pool, "local_cache": {"memory": "64k"}})
        large = Proxy(procs, build, {**pool, "local_cache": {"max_age_ms": 3_600_000}})
        for proxy in (plain, small, large):
            proxy.use_all_keys()
        entries = large.metric("twinring_pool_local_cache_keys")
        counted = large.metric("twinring_pool_local_cache_bytes") / entries
        resident = (rss_kib(large.pid) - rss_kib(small.pid)) * 1024 / entries
        payload = len(KEYS[0]) + len(VALUE)
        print(f"local cache, {protocol}: each of {entries:,.0f} entries has, beside key and value, "
              f"{counted - payload:.0f} bytes of `memory` and {resident - payload:.0f} resident; "
              f"the smallest cache adds {(rss_kib(small.pid) - rss_kib(plain.pid)) / 1024:.1f} MiB")


def local_cache_threads(build: Path, protocol: str) -> None:
    """What the smallest cache adds to a proxy with one thread, and to one with many."""
    with processes() as procs:
        pool = {"protocol": protocol, "servers": [f"{Server(procs, protocol).address}:1"]}

        def heap(threads: int, settings: dict[str, Any]) -> float:
            proxy = Proxy(procs, build, {**pool, **settings}, threads)
            proxy.write(KEYS[:1])
            for _ in range(threads):
                proxy.connect()
                proxy.read(KEYS[:1] * BATCH)
            time.sleep(5)  # the percentiles are taken every 2 s
            return proxy.metric("twinring_heap_bytes")
        one, many = (heap(threads, {"local_cache": {"memory": "64k"}}) - heap(threads, {})
                     for threads in (1, THREADS))
        print(f"local cache, {protocol}: each further thread adds "
              f"{(many - one) / (THREADS - 1) / 1024:.0f} KiB")


def servers_in_use(build: Path) -> None:
    """One memcached answers at many addresses."""
    hosts = [f"127.0.1.{i + 1}" for i in range(SERVERS)]
    user = ["-u", "root"] if os.geteuid() == 0 else []
    with processes() as procs:
        _, port = procs.serve(lambda port: ["memcached", "-l", ",".join([*hosts, "127.0.0.1"]),
                                            "-p", str(port), "-t", "1", *user], ANY_CPU)
        proxy = Proxy(procs, build, {"protocol": "memcached",
                                     "servers": [f"{host}:{port}:1" for host in hosts]})
        before = proxy.metric("twinring_heap_bytes")
        proxy.use_all_keys()
        time.sleep(5)  # the percentiles are taken every 2 s
        grown = proxy.metric("twinring_heap_bytes") - before
        print(f"a server that has answered: {grown / SERVERS / 1024:.1f} KiB more, "
              "with its connection and its percentiles")


def large_dump(build: Path) -> None:
    """A counter that no Lua number holds makes a stream move as one dump."""
    noise = random.Random(1)
    with processes() as procs:
        system = Twinring(procs, build, "redis", 1000)
        client, source = Client(int(system.address.split(":")[1])), Client(system.servers[0].port)
        key = next(k for k in KEYS if client.call("SET", k, 1) and source.call("DEL", k))
        for number in range(STREAM_MB * 100):
            client.call("XADD", key, f"{number + 1}-0", "field", noise.randbytes(10_000))
        client.call("XSETID", key, f"{STREAM_MB * 100}-0", "ENTRIESADDED", 2 ** 53 + 1)
        source.call("SLOWLOG", "RESET")
        target = system.servers[-1]
        system.ctl("replace", "p", "s0", target.address)
        wait_until(lambda: Client(target.port).call("EXISTS", key) and system.is_at_rest(), 120,
                   "the stream to move")
        slow = Client(system.servers[0].port).call("SLOWLOG", "GET", 128)
        longest_us = max(entry[2] for entry in slow)
        print(f"a stream of {STREAM_MB} MB that needs a dump: the longest command at its old "
              f"server takes {longest_us / 1e6:.2f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=lambda p: Path(p).resolve(), default="build/release")
    build = parser.parse_args().build
    for protocol in ("memcached", "redis"):
        local_cache(build, protocol)
        local_cache_threads(build, protocol)
    servers_in_use(build)
    large_dump(build)


if __name__ == "__main__":
    main()
