"""The server's side of a WebSocket (RFC 6455), with Kubernetes' channel byte in each message."""

import base64
import hashlib
import itertools
import struct
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler

ACCEPT_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
FINAL, BINARY, CLOSE, PING, PONG = 0x80, 2, 8, 9, 10


class WebSocket:
    def __init__(self, request: BaseHTTPRequestHandler) -> None:
        self.input, self.output = request.rfile, request.wfile
        self.lock = threading.Lock()
        digest = hashlib.sha1((request.headers["Sec-WebSocket-Key"] + ACCEPT_SUFFIX).encode())
        request.send_response(101)
        request.send_header("Upgrade", "websocket")
        request.send_header("Connection", "Upgrade")
        request.send_header("Sec-WebSocket-Accept", base64.b64encode(digest.digest()).decode())
        request.send_header("Sec-WebSocket-Protocol", "v5.channel.k8s.io")
        request.end_headers()

    def send(self, channel: int, data: bytes) -> None:
        self._frame(BINARY, bytes([channel]) + data)

    def close(self) -> None:
        self._frame(CLOSE, struct.pack("!H", 1000))

    def messages(self) -> Iterator[tuple[int, bytes]]:
        """Yields the channel and the data of each message, until the client closes."""
        message = b""
        while len(head := self.input.read(2)) == 2 and head[0] & 0xF != CLOSE:
            size = head[1] & 0x7F
            if size >= 126:
                size = int.from_bytes(self.input.read(2 if size == 126 else 8), "big")
            mask = self.input.read(4)
            data = bytes(a ^ b for a, b in zip(self.input.read(size), itertools.cycle(mask)))
            if head[0] & 0xF == PING:
                self._frame(PONG, data)
                continue
            message += data
            if head[0] & FINAL and message:
                yield message[0], message[1:]
                message = b""

    def _frame(self, kind: int, data: bytes) -> None:
        """`data` has less than 64 KiB."""
        size = bytes([len(data)]) if len(data) < 126 else struct.pack("!BH", 126, len(data))
        with self.lock:
            self.output.write(bytes([FINAL | kind]) + size + data)
