"""Many Redis clients in one thread, for queues.py. A client is a generator: it yields a command and
gets the reply."""

import selectors
import socket
import time
from collections.abc import Generator, Iterable
from typing import Any

Words = tuple[Any, ...]
Script = Generator[Words, Any, None]
PATIENCE_S = 60


class BenchError(Exception):
    """A reply was wrong, or did not come."""


def encode(words: Words) -> bytes:
    parts = [w if isinstance(w, bytes) else str(w).encode() for w in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(p), p) for p in parts)


def decode(data: bytes, at: int = 0) -> tuple[Any, int]:
    """The RESP2 value at `at`, and where it ends. ValueError: it is not whole yet."""
    end = data.index(b"\r\n", at)
    kind, text, at = data[at:at + 1], data[at + 1:end], end + 2
    if kind == b"-":
        raise BenchError(text.decode(errors="replace"))
    if kind == b"+":
        return text, at
    number = int(text)
    if kind == b":":
        return number, at
    if number < 0:
        return None, at
    if kind == b"$":
        if len(data) < at + number + 2:
            raise ValueError("incomplete")
        return data[at:at + number], at + number + 2
    values = []
    for _ in range(number):
        value, at = decode(data, at)
        values.append(value)
    return values, at


class Client:
    """One connection, with one command at a time."""

    def __init__(self, port: int) -> None:
        self.sock = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.data = b""

    def send(self, *words: Any) -> None:
        self.sock.sendall(encode(words))

    def read_once(self) -> tuple[bool, Any]:
        """Is the reply whole now, and what is it?"""
        more = self.sock.recv(1 << 16)
        if not more:
            raise BenchError("the connection was closed")
        self.data += more
        try:
            value, end = decode(self.data)
        except ValueError:
            return False, None
        self.data = self.data[end:]
        return True, value

    def reply(self) -> Any:
        while True:
            is_whole, value = self.read_once()
            if is_whole:
                return value

    def call(self, *words: Any) -> Any:
        self.send(*words)
        return self.reply()

    def close(self) -> None:
        self.sock.close()


def run_scripts(port: int, scripts: Iterable[Script]) -> float:
    """Runs each script to its end on a connection of its own. Returns the seconds that took."""
    pairs = [(Client(port), script) for script in scripts]
    with selectors.DefaultSelector() as selector:
        for client, script in pairs:
            client.call("PING")
            selector.register(client.sock, selectors.EVENT_READ, (client, script))
        began = time.perf_counter()
        for client, script in pairs:
            client.send(*next(script))
        while selector.get_map():
            events = selector.select(PATIENCE_S)
            if not events:
                raise BenchError(f"{len(selector.get_map())} clients got no reply")
            for key, _ in events:
                client, script = key.data
                is_whole, value = client.read_once()
                try:
                    if is_whole:
                        client.send(*script.send(value))
                except StopIteration:
                    selector.unregister(client.sock)
        took = time.perf_counter() - began
    for client, _ in pairs:
        client.close()
    return took
