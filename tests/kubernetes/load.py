"""Clients on each node that write and read through a Service, and check every answer."""

import random
import socket
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable

from kubelab.lab import Lab
from kubelab.network import NODES

Address = tuple[str, int]


class Connection:
    """An error reply raises ValueError, and a closed connection ConnectionError."""

    def __init__(self, address: Address, is_redis: bool, password: str = "") -> None:
        self.socket, self.is_redis = socket.create_connection(address, 60), is_redis
        self.file = self.socket.makefile("rb")
        if password:
            self.ask(f"AUTH {password}", "+OK")

    def close(self) -> None:
        self.file.close()
        self.socket.close()

    def line(self) -> str:
        line = self.file.readline().decode()
        if not line.endswith("\r\n"):
            raise ConnectionError("closed")
        return line[:-2]

    def ask(self, request: str, *beginnings: str) -> str:
        self.socket.sendall(f"{request}\r\n".encode())
        line = self.line()
        if not line.startswith(beginnings):
            raise ValueError(line)
        return line

    def set(self, key: str, value: str) -> None:
        if self.is_redis:
            self.ask(f"SET {key} {value}", "+OK")
        else:
            self.ask(f"set {key} 0 0 {len(value)}\r\n{value}", "STORED")

    def get(self, key: str) -> str | None:
        if self.is_redis:
            return None if self.ask(f"GET {key}", "$") == "$-1" else self.line()
        if self.ask(f"get {key}", "VALUE", "END") == "END":
            return None
        return (self.line(), self.line())[0]


class Client(threading.Thread):
    """It alone uses its keys. It writes only the first half, so the others must be moved."""

    def __init__(self, address: Address, is_redis: bool, keys: list[str], padding: int,
                 password: str) -> None:
        super().__init__(daemon=True)
        self.password = password
        self.address, self.is_redis, self.keys, self.padding = address, is_redis, keys, padding
        # Of each key: its value, and those of later writes that failed.
        self.allowed: dict[str, set[str | None]] = {}
        self.lost: set[str] = set()
        self.old: set[str] = set()
        self.errors: list[str] = []
        self.counts: Counter[str] = Counter()
        self.connection: Connection | None = None
        self.is_filled, self.ends = threading.Event(), threading.Event()

    def write(self, connection: Connection, key: str) -> None:
        self.counts["writes"] += 1
        value = f"{self.counts['writes']}{'x' * self.padding}"
        self.allowed.setdefault(key, {None}).add(value)
        connection.set(key, value)
        self.allowed[key] = {value}

    def read(self, connection: Connection, key: str) -> None:
        self.counts["reads"] += 1
        value = connection.get(key)
        if value not in self.allowed[key]:
            (self.lost if value is None else self.old).add(key)
            self.counts["misses" if value is None else "stale"] += 1

    def attempt(self, action: Callable[[Connection, str], None], key: str) -> bool:
        try:
            self.connection = self.connection or Connection(self.address, self.is_redis,
                                                            self.password)
        except (ValueError, OSError) as error:
            self.errors.append(f"{time.strftime('%T')} connect: {error!r}")
            return False
        try:
            action(self.connection, key)
            return True
        except ConnectionError:
            self.counts["closed"] += 1
        except (ValueError, OSError) as error:
            self.errors.append(f"{time.strftime('%T')} {action.__name__}: {error!r}")
        self.connection.close()
        self.connection = None
        return False

    def run(self) -> None:
        for key in self.keys:
            self.attempt(self.write, key)
        self.is_filled.set()
        while not self.ends.wait(0.01):
            self.attempt(random.choice([self.read, self.write]),
                         random.choice(self.keys[:len(self.keys) // 2]))
        for key in self.keys:
            if not any(self.attempt(self.read, key) for _ in range(2)):
                self.lost.add(key)
        if self.connection:
            self.connection.close()


class Load:
    """Use it in a `with`. It ends with a read of each key."""

    def __init__(self, lab: Lab, service: str, port: int, is_redis: bool = False,
                 keys: int = 3000, padding: int = 0, password: str = "") -> None:
        self.lab, address = lab, (lab.address_of(service), port)
        self.keys = [f"key:{i}" for i in range(keys)]
        self.clients = [Client(address, is_redis, self.keys[i::len(NODES)], padding, password)
                        for i in range(len(NODES))]

    def __enter__(self) -> "Load":
        for node, client in zip(NODES, self.clients):
            with self.lab.network(node):
                client.start()
        assert all(client.is_filled.wait(600) for client in self.clients)
        return self

    def __exit__(self, *_: object) -> None:
        for client in self.clients:
            client.ends.set()
        for client in self.clients:
            client.join(600)
            assert not client.is_alive()
        self.lost = {key for client in self.clients for key in client.lost}
        self.old = {key for client in self.clients for key in client.old}
        self.errors = [error for client in self.clients for error in client.errors]
        self.counts: Counter[str] = sum((client.counts for client in self.clients), Counter())
        print(f"{len(self.keys)} keys, {dict(self.counts)}: {len(self.lost)} lost, "
              f"{len(self.old)} old in {self.counts['stale']} reads, {len(self.errors)} errors")

    def check(self, may_lose: Iterable[str] = (), closed: int = 0) -> None:
        """`closed`: how often a proxy may have closed a connection."""
        assert not self.errors, self.errors[:10]
        assert not self.old
        assert len(self.lost - set(may_lose)) == 0
        assert self.counts["closed"] <= closed
