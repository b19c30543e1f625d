"""What the clients of features.py do. Each reply is compared with the bytes that it must have.

A load is a generator that one client runs. Each step of the generator is one operation. The first
step also connects and stores keys, and is not measured. A step yields None if all of it counts for
latency, or else the seconds that count, or UNTIMED."""

import hashlib
import math
import os
import socket
import ssl
import struct
import subprocess
import time
from collections.abc import Callable, Iterator

from features_sites import PASSWORD, PATIENCE_S, Site
from queues_clients import BenchError, encode

UNTIMED = math.nan
VALUE = b"v" * 32
OK, QUEUED = b"+OK\r\n", b"+QUEUED\r\n"
Exchange = tuple[bytes, bytes]  # a request and its reply
WAIT: Exchange = encode(("WAIT", 1, 0)), b":1\r\n"
NOTHING: Exchange = b"", b""


class Connection:
    def __init__(self, port: int, tls: ssl.SSLContext | None = None) -> None:
        self.sock = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.sock = tls.wrap_socket(self.sock, server_hostname="127.0.0.1")
        self.replies = self.sock.makefile("rb")

    def expect(self, reply: bytes) -> None:
        got = b""
        while len(got) < len(reply):
            more = self.replies.read1(len(reply) - len(got))
            if not more or not reply.startswith(more, len(got)):
                raise BenchError(f"after {len(got)} right bytes came {more[:200]!r}, "
                                 f"not {reply[len(got):][:200]!r}")
            got += more

    def ask(self, request: bytes, reply: bytes) -> None:
        self.sock.sendall(request)
        self.expect(reply)

    def use_resp3(self) -> None:
        self.sock.sendall(encode(("HELLO", 3)) + encode(("ECHO", "end")))
        while (line := self.replies.readline()) != b"end\r\n":
            if line[:1] in b"-":
                raise BenchError(f"HELLO got {line!r}")

    def close(self) -> None:
        self.replies.close()
        self.sock.close()


class User:
    """One client of a run."""

    def __init__(self, site: Site, size: int, number: int, rtt_s: float) -> None:
        self.site, self.size, self.number, self.rtt_s = site, size, number, rtt_s
        self.tls = ssl.create_default_context(cafile=site.ca_file) if site.ca_file else None
        self.connections: list[Connection] = []
        self.child_cpu_s = 0.0

    def connect(self) -> Connection:
        self.connections.append(Connection(self.site.port, self.tls))
        return self.connections[-1]

    def keys(self, count: int) -> list[bytes]:
        """They differ early, so that FNV spreads them over a ring."""
        return [b"key:" + hashlib.md5(b"%d %d" % (self.number, i)).hexdigest()[:12].encode()
                for i in range(count)]


Steps = Iterator[float | None]
Load = Callable[[User], Steps]


def joined(*exchanges: Exchange) -> Exchange:
    return b"".join(e[0] for e in exchanges), b"".join(e[1] for e in exchanges)


def repeat(connection: Connection, *exchanges: Exchange) -> Steps:
    while True:
        for exchange in exchanges:
            connection.ask(*exchange)
        yield None


Maker = Callable[[list[bytes]], Exchange]


def each(make: Callable[[bytes], Exchange]) -> Maker:
    """A pipeline with one request for each key."""
    return lambda keys: joined(*map(make, keys))


def keyed(make: Maker, store: Maker | None = None,
          greet: Callable[[Connection], None] | None = None) -> Load:
    """The size is the number of keys."""
    def load(user: User) -> Steps:
        connection, keys = user.connect(), user.keys(user.size)
        if store:
            connection.ask(*store(keys))
        if greet:
            greet(connection)
        yield from repeat(connection, make(keys))
    return load


def logged_in(login: Exchange, make: Maker, store: Maker) -> Load:
    """As keyed(), for a pool with users."""
    return keyed(make, lambda keys: joined(login, store(keys)))


def redis_login(name: str) -> Exchange:
    return encode(("AUTH", name, PASSWORD)), OK


def mc_login(name: str) -> Exchange:
    return mc_set(b"login", f"{name} {PASSWORD}".encode())


def large_value(store: Callable[[bytes, bytes], Exchange],
                read: Callable[[bytes, bytes], Exchange]) -> Load:
    """The size is the value's bytes."""
    def load(user: User) -> Steps:
        value = b"v" * user.size
        yield from repeat(user.connect(), store(b"large", value), read(b"large", value))
    return load


def reconnect(store: Callable[[bytes], Exchange], read: Callable[[bytes], Exchange]) -> Load:
    def load(user: User) -> Steps:
        key = user.keys(1)[0]
        user.connect().ask(*store(key))
        while True:
            user.connect().ask(*read(key))
            user.connections.pop().close()
            yield None
    return load


# --- memcached ----------------------------------------------------------------------------------

def mc_set(key: bytes, value: bytes = VALUE) -> Exchange:
    return b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value), b"STORED\r\n"


def mc_get_many(keys: list[bytes], value: bytes = VALUE) -> Exchange:
    values = (b"VALUE %s 0 %d\r\n%s\r\n" % (key, len(value), value) for key in keys)
    return b"get %s\r\n" % b" ".join(keys), b"".join(values) + b"END\r\n"


def mc_get(key: bytes, value: bytes = VALUE) -> Exchange:
    return mc_get_many([key], value)


def meta_get_many(keys: list[bytes]) -> Exchange:
    """As clients of the meta protocol read many keys: quiet gets, and a no-op as the end."""
    gets = ((b"mg %s v f k q\r\n" % key, b"VA %d f0 k%s\r\n%s\r\n" % (len(VALUE), key, VALUE))
            for key in keys)
    return joined(*gets, (b"mn\r\n", b"MN\r\n"))


def meta_set(key: bytes) -> Exchange:
    return b"ms %s %d T0 F0\r\n%s\r\n" % (key, len(VALUE), VALUE), b"HD\r\n"


def binary_get_many(user: User) -> Steps:
    """Quiet gets with their keys, and a no-op, as libmemcached sends them."""
    def packet(magic: int, opcode: int, key: bytes = b"", extras: bytes = b"", value: bytes = b"",
               cas: int = 0) -> bytes:
        body = extras + key + value
        return struct.pack(">BBHBBHIIQ", magic, opcode, len(key), len(extras), 0, 0, len(body), 0,
                           cas) + body

    getkq, noop, keys = 0x0d, 0x0a, user.keys(user.size)
    user.connect().ask(*each(mc_set)(keys))
    connection = user.connect()
    request = b"".join(packet(0x80, getkq, key) for key in keys) + packet(0x80, noop)
    connection.sock.sendall(request)
    reply = b""
    for key in keys:  # the first reply tells the cas tokens
        got = connection.replies.read(24 + 4 + len(key) + len(VALUE))
        if got != packet(0x81, getkq, key, bytes(4), VALUE, int.from_bytes(got[16:24], "big")):
            raise BenchError(f"a binary get has the reply {got!r}")
        reply += got
    connection.expect(packet(0x81, noop))
    yield from repeat(connection, (request, reply + packet(0x81, noop)))


# --- Redis --------------------------------------------------------------------------------------

def bulk(value: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(value), value)


def redis_set(key: bytes, value: bytes = VALUE) -> Exchange:
    return encode(("SET", key, value)), OK


def redis_get(key: bytes, value: bytes = VALUE) -> Exchange:
    return encode(("GET", key)), bulk(value)


def inline_get(key: bytes) -> Exchange:
    return b"GET %s\r\n" % key, bulk(VALUE)


def mget(keys: list[bytes]) -> Exchange:
    return encode(("MGET", *keys)), encode((VALUE,) * len(keys))


def mset(keys: list[bytes]) -> Exchange:
    return encode(("MSET", *(word for key in keys for word in (key, VALUE)))), OK


def script(key: bytes) -> Exchange:
    return encode(("EVAL", "return redis.call('GET', KEYS[1])", 1, key)), bulk(VALUE)


def transaction(keys: list[bytes]) -> Exchange:
    """One SET for each of the keys, but all of the first key, so that one server runs them."""
    sets = [(redis_set(keys[0])[0], QUEUED)] * len(keys)
    return joined((encode(("MULTI",)), OK), *sets,
                  (encode(("EXEC",)), b"*%d\r\n" % len(keys) + OK * len(keys)))


def track(connection: Connection) -> None:
    connection.use_resp3()
    connection.ask(encode(("CLIENT", "TRACKING", "ON")), OK)


def mget_new_keys(greet: Callable[[Connection], None]) -> Load:
    """No key is read twice, and none exists. `greet` switches to RESP3."""
    def load(user: User) -> Steps:
        connection = user.connect()
        greet(connection)
        request = encode(("MGET", *(key[:10] + b"######" for key in user.keys(user.size))))
        while True:
            connection.ask(request.replace(b"######", os.urandom(3).hex().encode()),
                           b"*%d\r\n" % user.size + b"_\r\n" * user.size)
            yield None
    return load


def in_database(user: User, database: int) -> Connection:
    connection = user.connect()
    if database:
        connection.ask(encode(("SELECT", database)), OK)
    return connection


def read_range(user: User) -> Steps:
    connection, values = user.connect(), (VALUE,) * user.size
    connection.ask(encode(("RPUSH", "range", "old")) + encode(("LTRIM", "range", 1, 0)), b"")
    connection.replies.readline()
    connection.expect(OK)
    connection.ask(encode(("RPUSH", "range", *values)), b":%d\r\n" % user.size)
    yield from repeat(connection, (encode(("LRANGE", "range", 0, -1)), encode(values)))


def lone_write(database: int = 0, then: Exchange = NOTHING) -> Load:
    """One SET at a time. The keys take turns, so that a client uses all servers of a ring."""
    def load(user: User) -> Steps:
        connection = in_database(user, database)
        writes = [joined(redis_set(key), then) for key in user.keys(30)]
        connection.ask(*joined(*map(redis_set, user.keys(30))))
        while True:
            for write in writes:
                connection.ask(*write)
                yield None
    return load


def read_beside_writers(then: Exchange = NOTHING) -> Load:
    """The first client reads, and only its latency counts."""
    def load(user: User) -> Steps:
        if user.number > 0:
            yield from (UNTIMED for _ in lone_write(then=then)(user))
        connection, keys = user.connect(), user.keys(30)
        connection.ask(*each(redis_set)(keys))
        while True:
            for i, key in enumerate(keys):
                time.sleep(user.rtt_s * (i % 10) / 10)  # not in step with the writers
                began = time.perf_counter()
                connection.ask(*redis_get(key))
                yield time.perf_counter() - began
    return load


def watch(database: int = 0, then: Exchange = NOTHING) -> Load:
    """WATCH, GET, and a transaction with as many SETs as the size."""
    def load(user: User) -> Steps:
        connection, keys = in_database(user, database), user.keys(user.size)
        connection.ask(*redis_set(keys[0]))
        yield from repeat(connection, (encode(("WATCH", keys[0])), OK), redis_get(keys[0]),
                          joined(transaction(keys), then))
    return load


def job(then: Exchange = NOTHING) -> Load:
    """The time runs from LPUSH until LPUSH and the waiting BRPOP both have their replies."""
    def load(user: User) -> Steps:
        worker, producer, key = user.connect(), user.connect(), b"jobs:%d" % user.number
        pop = joined((encode(("BRPOP", key, 0)), encode((key, VALUE))), then)
        push = joined((encode(("LPUSH", key, VALUE)), b":1\r\n"), then)
        while True:
            worker.sock.sendall(pop[0])
            time.sleep(0.005 + 6 * user.rtt_s)  # no reply says that the worker waits
            began = time.perf_counter()
            producer.sock.sendall(push[0])
            worker.expect(pop[1])
            producer.expect(push[1])
            yield time.perf_counter() - began
    return load


def publish(user: User) -> Steps:
    """The size is the number of subscribers."""
    channel = b"news:" + os.urandom(4).hex().encode()  # earlier subscribers may still be counted
    publisher, subscribers = user.connect(), [user.connect() for _ in range(user.size)]
    for subscriber in subscribers:
        subscriber.ask(encode(("SUBSCRIBE", channel)),
                       b"*3\r\n" + bulk(b"subscribe") + bulk(channel) + b":1\r\n")
    while True:
        publisher.sock.sendall(encode(("PUBLISH", channel, VALUE)))
        for subscriber in subscribers:
            subscriber.expect(encode((b"message", channel, VALUE)))
        if not (count := publisher.replies.readline()).startswith(b":"):
            raise BenchError(f"PUBLISH got {count!r}")
        yield None


# --- operators ----------------------------------------------------------------------------------

def ctl(*words: str) -> Load:
    """The CPU time of twinringctl counts with that of the agent and the proxy."""
    def load(user: User) -> Steps:
        while True:
            with subprocess.Popen([*user.site.ctl, *words], stdout=subprocess.PIPE) as process:
                out = process.stdout.read() if process.stdout else b""
                _, status, usage = os.wait4(process.pid, 0)
            if status != 0 or not out:
                raise BenchError(f"twinringctl {' '.join(words)} has failed: {out[-200:]!r}")
            user.child_cpu_s += usage.ru_utime + usage.ru_stime
            yield None
    return load


def page(program: str, path: str | None = None) -> Load:
    """nutcracker sends its statistics without a request."""
    request = f"GET {path} HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n".encode() if path else b""

    def load(user: User) -> Steps:
        while True:
            connection = Connection(user.site.pages[program])
            connection.sock.sendall(request)
            reply = connection.replies.read()
            connection.close()
            if reply.startswith(b"HTTP/1.0 200 " if path else b"{"):
                yield None
            elif reply.startswith(b"HTTP/1.0 202 "):  # the agent is still collecting
                time.sleep(0.05)
            else:
                raise BenchError(f"{program} {path}: {reply[:200]!r}")
    return load
