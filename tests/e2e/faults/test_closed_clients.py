"""A client sends a pipeline and closes without reading. All that has arrived runs, unless the
client has timed out.

The proxy is paused while the client sends and closes, so no test depends on who is faster."""

import hashlib
import signal
from contextlib import contextmanager

import pytest

from harness.clients.tls import Certificates, Client
from harness.clients.wire import Raw, command, decode
from harness.env import wait_for
from harness.processes.proxy import pool
from harness.processes.successor import reaper, take_over

__all__ = ["reaper"]  # a fixture

WRITES = 2000  # more than `pipeline_max`, but they fit into the proxy's socket
OK = b"+OK\r\n"
PROTOCOLS = pytest.mark.parametrize("protocol", ["redis", "memcached"])
ENDS = pytest.mark.parametrize("end", [Raw.close, Raw.reset])


def writes(protocol):
    if protocol == "redis":
        return b"".join(b"SET k%d v\r\n" % i for i in range(WRITES))
    return b"".join(b"set k%d 0 0 1\r\nv\r\n" % i for i in range(WRITES))


def stored(protocol, server):
    if protocol == "redis":
        return decode(server.call("DBSIZE"))
    with server.raw() as c:
        return sum(c.mc_get(b"k%d" % i) == b"v" for i in range(WRITES))


def round_trip(protocol, c):
    if protocol == "redis":
        assert c.resp("GET", "none") == b"$-1\r\n"
    else:
        assert c.mc_get(b"none") is None


@contextmanager
def paused(process):
    process.pause()
    yield
    process.resume()


def wait_closed(proxy):
    wait_for(lambda: proxy.stats()["p"]["client_connections"] == 0, 20, "the client's end")


def wait_paused(proxy):
    wait_for(lambda: proxy.stats()["p"]["paused"] > 0, 20, "the pipeline to wait")


@PROTOCOLS
@pytest.mark.parametrize("transport", ["tcp", "tls", "unix"])
@ENDS
def test_all_writes_run(world, protocol, transport, end):
    server, = world.servers(protocol, 1)
    path = world.dir / "p.sock"
    listener = {"listen": str(path)} if transport == "unix" else {}
    if transport == "tls":
        authority = Certificates(world.dir / "authority")
        listener["tls"] = dict(zip(("certificate", "key"), authority.make("proxy")))
    proxy = world.proxy({"p": pool(protocol, [server])}, listener_options=listener)
    address = path if transport == "unix" else proxy.addr()
    c = Client(address, authority) if transport == "tls" else Raw(address)
    round_trip(protocol, c)
    with paused(proxy):
        end(c.send(writes(protocol)))
    wait_closed(proxy)
    assert stored(protocol, server) == WRITES


@pytest.mark.parametrize("before, rule", [
    ([("CLIENT", "PAUSE", 300)], ""),
    ([("KEYS", "*"), ("SELECT", 0), ("HELLO", 3), ("WATCH", "w"), ("UNWATCH",)], ""),
    ([("GET", "k0")] * 100, ""),
    ([], "rate=4000"),
], ids=["client-pause", "ordered-commands", "large-replies", "rate"])
def test_the_writes_run_whatever_has_paused_the_input(world, before, rule):
    server, = world.redis(1)
    users = {"u": f"on #{hashlib.sha256(b'pw').hexdigest()} ~* &* +@all {rule}"}
    proxy = world.proxy({"p": pool("redis", [server], redis_users=users)})
    c = proxy.raw()
    assert c.resp_all([("AUTH", "u", "pw"), ("SET", "k0", "x" * 500_000)]) == [OK, OK]
    with paused(proxy):
        c.send(b"".join(command(*words) for words in before) + writes("redis")).close()
    wait_closed(proxy)
    assert stored("redis", server) == WRITES


def test_the_writes_run_behind_replies_that_were_never_read(world):
    server, = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server])})
    c = proxy.raw()
    assert c.resp("SET", "k0", "x" * 500_000) == OK
    before = proxy.stats()["p"]["client_request_bytes"]
    pipeline = command("GET", "k0") * 200 + writes("redis")
    c.send(pipeline)

    def waits_only_for_the_client():
        stats = proxy.stats()["p"]
        return (stats["client_request_bytes"] == before + len(pipeline)
                and stats["s0"]["requests"] == stats["s0"]["responses"])
    wait_for(waits_only_for_the_client, 20, "the proxy to read ahead")
    assert stored("redis", server) == 1
    c.close()
    wait_closed(proxy)
    assert stored("redis", server) == WRITES


def test_a_blocking_command_ends_the_pipeline(world):
    """Redis, too, drops the commands behind it."""
    server, = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server])})
    c = proxy.raw()
    round_trip("redis", c)
    with paused(proxy):
        c.send(writes("redis") + command("BLPOP", "q", 0) + command("SET", "behind", 1)).close()
    wait_closed(proxy)
    assert stored("redis", server) == WRITES


@PROTOCOLS
@pytest.mark.parametrize("event", ["none", "stop", "takeover"])
def test_the_writes_outlast_a_stall(world, protocol, event):
    server, = world.servers(protocol, 1)
    proxy = world.proxy({"p": pool(protocol, [server], timeout_ms=60000)}, threads=1)
    c, other = proxy.raw(), world.add(proxy.raw())
    round_trip(protocol, c)
    server.pause()
    with paused(proxy):
        c.send(writes(protocol)).close()
    wait_paused(proxy)
    assert other.silent(0.4)  # longer than a client waits that has timed out
    if event == "takeover":
        take_over(world, proxy, meanwhile=server.resume)
    elif event == "stop":
        proxy.signal(signal.SIGTERM)
        assert other.closed()
    server.resume()
    wait_for(lambda: stored(protocol, server) == WRITES, 20, "all writes")


@PROTOCOLS
@ENDS
def test_the_rest_of_a_pipeline_is_dropped_if_its_client_has_timed_out(world, protocol, end):
    """It could overwrite what the client has written since."""
    server, = world.servers(protocol, 1)
    proxy = world.proxy({"p": pool(protocol, [server], timeout_ms=60000)})
    c = proxy.raw()
    server.pause()
    c.send(writes(protocol))
    wait_paused(proxy)
    assert c.silent(0.4)
    with paused(proxy):  # it sees the end before the server's replies
        end(c)
    server.resume()
    wait_closed(proxy)
    assert stored(protocol, server) < WRITES
