"""The server programs that `make check-servers` was given: Redis, Valkey and memcached."""

import functools
import os
import re
import shutil
import subprocess
from collections import namedtuple

import pytest

from .servers import Memcached, Redis, start_all

Program = namedtuple("Program", "path protocol name version")
IN_PATH = ("redis-server", "valkey-server", "memcached")


@functools.cache
def identify(word):
    """The Program at a path, or with a name that is in PATH."""
    path = shutil.which(word)
    if not path:
        raise ValueError(f"SERVERS: {word} is not a program that can be run")
    said = subprocess.run([path, "--version"], capture_output=True, text=True, timeout=30,
                          stdin=subprocess.DEVNULL, errors="replace", check=False).stdout
    found = re.match(r"(?:(\w+) server v=|(memcached) )(\d+(?:\.\d+)+)", said)
    if not found:
        raise ValueError(f"SERVERS: {word} is not a Redis, Valkey or memcached server: "
                         f"its --version prints {said[:80]!r}")
    return Program(os.path.abspath(path), "memcached" if found[2] else "redis",
                   f"{(found[1] or found[2]).lower()}-{found[3]}",
                   tuple(map(int, found[3].split("."))))


def given():
    """The programs of SERVERS in their order; without it, those that are in PATH."""
    words = os.environ.get("SERVERS", "").split() or [w for w in IN_PATH if shutil.which(w)]
    if not words:
        raise ValueError(f"SERVERS is empty, and PATH has none of {', '.join(IN_PATH)}")
    return [identify(word) for word in words]


def at_least(kind, version):
    """The newest "redis" or "valkey" of SERVERS. The test is skipped if that is older than
    `version`."""
    found = [p for p in given() if p.name.startswith(kind) and p.version >= version]
    if not found:
        pytest.skip(f"SERVERS has no {kind} {'.'.join(map(str, version))} or later")
    return max(found, key=lambda program: program.version)


def cluster_options(program):
    """What makes a server a Cluster node. Since 8.12, Redis wants to be told that its bus needs no
    TLS. Ours listen on loopback only."""
    asks = program.name.startswith("redis") and program.version >= (8, 12)
    return ["--cluster-enabled", "yes", *["--cluster-bus-port-protected-mode", "no"] * asks]


class AnyRedis(Redis):
    """Uses only options that every version has."""

    path = None

    def arguments(self):
        return [self.path, "--bind", self.host, "--port", self.port, "--save", "",
                "--dir", self.workdir, "--dbfilename", f"{self.name}.rdb", *self.options]


class AnyMemcached(Memcached):
    path = None

    def arguments(self):
        return [self.path, *super().arguments()[1:], "-m", 256]


def start(world, program, count=1, options=()):
    """Running servers of this program."""
    kind = AnyRedis if program.protocol == "redis" else AnyMemcached
    servers = [world.add(kind(world.dir, world.name(f"{program.name}_"), options=options))
               for _ in range(count)]
    for server in servers:
        server.path = program.path
    return start_all(servers)
