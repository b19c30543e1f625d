#!/usr/bin/python3
"""delay_relay.py PORT SERVER_PORT MS - a network with a round trip of MS milliseconds, on loopback.
What the server sends is passed on so much later."""

import collections
import contextlib
import select
import socket
import sys
import time


def relay(port: int, server_port: int, delay_s: float) -> None:
    listener = socket.create_server(("127.0.0.1", port), backlog=1024)
    peers: dict[socket.socket, tuple[socket.socket, bool]] = {}  # and: are the bytes delayed?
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
                peers[client], peers[server] = (server, False), (client, True)
            elif sock in peers:
                peer, is_delayed = peers[sock]
                data = b""
                with contextlib.suppress(OSError):
                    data = sock.recv(1 << 16)
                    if not is_delayed:
                        peer.sendall(data)
                if not data:
                    for end in (sock, peer):
                        del peers[end]
                        end.close()
                elif is_delayed:
                    delayed.append((time.monotonic() + delay_s, peer, data))
        while delayed and delayed[0][0] <= time.monotonic():
            _, peer, data = delayed.popleft()
            with contextlib.suppress(OSError):
                peer.sendall(data)


if __name__ == "__main__":
    relay(int(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3]) / 1000)
