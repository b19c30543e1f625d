#!/usr/bin/python3
"""delay_relay.py PORT SERVER_PORT MS - a network with a round trip of MS milliseconds, on loopback.
Bytes take half of that time in each direction."""

import collections
import contextlib
import select
import socket
import sys
import time
from pathlib import Path


def argv(port: int, server_port: int, rtt_ms: float) -> list[str]:
    return [sys.executable, str(Path(__file__).resolve()), str(port), str(server_port), str(rtt_ms)]


def relay(port: int, server_port: int, delay_s: float) -> None:
    listener = socket.create_server(("127.0.0.1", port), backlog=1024)
    peers: dict[socket.socket, socket.socket] = {}
    # When it is due, for whom, and the bytes. No bytes mean that the other end has closed.
    delayed: collections.deque[tuple[float, socket.socket, bytes]] = collections.deque()
    while True:
        # select(2) takes microseconds; epoll would round the wait up to a millisecond.
        wait_s = max(0.0, delayed[0][0] - time.monotonic()) if delayed else None
        for sock in select.select([listener, *peers], [], [], wait_s)[0]:
            if sock is listener:
                client = listener.accept()[0]
                server = socket.create_connection(("127.0.0.1", server_port))
                for end in (client, server):
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                peers[client], peers[server] = server, client
                continue
            data = b""
            with contextlib.suppress(OSError):
                data = sock.recv(1 << 18)
            delayed.append((time.monotonic() + delay_s, peers[sock], data))
            if not data:
                del peers[sock]
                sock.close()
        while delayed and delayed[0][0] <= time.monotonic():
            _, peer, data = delayed.popleft()
            with contextlib.suppress(OSError):
                peer.sendall(data)
            if not data:
                peers.pop(peer, None)
                peer.close()


if __name__ == "__main__":
    relay(int(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3]) / 2000)
