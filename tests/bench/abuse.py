#!/usr/bin/python3
"""What one application can do to the others: abuse.py KIND HOST:PORT PROTOCOL, until it is ended."""

import contextlib
import socket
import ssl
import subprocess
import sys
import time

PAUSE_S = 0.05  # between two rounds
MIB = 1 << 20
LARGE_KEY, LARGE = b"abuse:large", MIB - 1024
MANY_KEYS = [b"abuse:%032d" % i for i in range(100)]


def command(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


class Abuse:
    def __init__(self, address, proto):
        host, _, port = address.rpartition(":")
        self.address, self.redis = (host, int(port)), proto == "redis"

    def connect(self):
        return socket.create_connection(self.address, 10)

    def get(self, *keys):
        if self.redis:
            return command(b"MGET", *keys)
        return b"get " + b" ".join(keys) + b"\r\n"

    def store(self, key, value):
        with self.connect() as c:
            c.sendall(command(b"SET", key, value) if self.redis
                      else b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value))
            c.recv(100)

    def odd_replies(self):
        """A null in place of an array, a status of 70,000 bytes, 200 levels of nesting."""
        requests = [command(b"XRANGE", b"abuse:stream", b"-", b"+", b"COUNT", b"0"),
                    command(b"EVAL", b"return {ok=string.rep('x',70000)}", b"1", b"a"),
                    command(b"EVAL", b"local t={1} for i=1,200 do t={t} end return t", b"1", b"a")]
        with self.connect() as c:
            c.sendall(command(b"XADD", b"abuse:stream", b"*", b"a", b"b"))
            while True:
                for request in requests:
                    c.sendall(request)
                    c.recv(MIB)
                time.sleep(PAUSE_S)

    def unread(self):
        """Four clients ask for a gigabyte each, and read nothing of it."""
        self.store(LARGE_KEY, b"v" * LARGE)
        while True:
            clients = [self.connect() for _ in range(4)]
            for c in clients:
                c.setblocking(False)
                with contextlib.suppress(OSError):
                    c.send(self.get(LARGE_KEY) * 1000)
            time.sleep(1)
            for c in clients:
                c.close()

    def halves(self):
        """Sixty clients send two thirds of a megabyte each, and the rest a little later."""
        value = b"v" * LARGE
        while True:
            clients = [self.connect() for _ in range(60)]
            for i, c in enumerate(clients):
                key = b"abuse:half%d" % i
                head = (b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n" % (len(key), key, len(value))
                        if self.redis else b"set %s 0 0 %d\r\n" % (key, len(value)))
                c.setblocking(False)
                with contextlib.suppress(OSError):
                    c.send(head + value[:MIB * 2 // 3])
            time.sleep(0.5)
            for c in clients:
                c.close()

    def idle(self):
        """As many clients as are let in, and more."""
        while True:
            clients = []
            for _ in range(300):
                with contextlib.suppress(OSError):
                    clients.append(self.connect())
            time.sleep(0.2)
            for c in clients:
                c.close()

    def pipeline(self):
        """2,000 requests for 100 keys each are written before one reply is read."""
        for key in MANY_KEYS:
            self.store(key, b"x" * 200)
        while True:
            with self.connect() as c:
                c.sendall(self.get(*MANY_KEYS) * 2000)
                c.settimeout(1)
                with contextlib.suppress(OSError):
                    while c.recv(MIB):
                        pass

    def slow_handshake(self):
        """A ClientHello, one byte at a time."""
        while True:
            with self.connect() as c:
                for byte in client_hello():
                    c.send(bytes([byte]))
                    time.sleep(0.01)

    def half_handshakes(self):
        """5,000 clients send a ClientHello, and nothing more."""
        hello, clients = client_hello(), []
        for _ in range(5000):
            clients.append(self.connect())
            clients[-1].sendall(hello)
        time.sleep(60)

    def renegotiation(self):
        """TLS 1.2, and then the wish for a new handshake, which is refused."""
        while True:
            subprocess.run(["openssl", "s_client", "-tls1_2", "-connect", "%s:%d" % self.address],
                           input=b"R\n", capture_output=True, check=False)
            time.sleep(PAUSE_S)


def client_hello():
    out = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), out, server_hostname="bench").do_handshake()
    return out.read()


KINDS = ["odd_replies", "unread", "halves", "idle", "pipeline"]
TLS_KINDS = ["slow_handshake", "half_handshakes", "renegotiation"]

if __name__ == "__main__":
    getattr(Abuse(sys.argv[2], sys.argv[3]), sys.argv[1])()
