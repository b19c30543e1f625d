"""Subscribers and blocked readers beside a server that is busy, stalled or dead."""

import contextlib
import signal
import time

import pytest

from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.processes.proxy import pool

BUSY_SOON = ["--lua-time-limit", "1"]


@contextlib.contextmanager
def busy(server):
    with server.raw() as slow:
        slow.send(command("EVAL", "while true do end", 0))
        wait_for(lambda: server.call("GET", "k").startswith(b"-BUSY"), 30, "the script")
        yield
        assert server.call("SCRIPT", "KILL") == b"+OK\r\n"
        assert slow.resp_raw().startswith(b"-")


def test_a_reader_of_new_entries_gets_no_old_ones_from_a_busy_server(world):
    [server] = world.redis(1, options=BUSY_SOON)
    reader = world.add(world.proxy({"p": pool("redis", [server])}).raw())
    reader.resp("XADD", "orders", "1-1", "charge", 1)
    with busy(server):
        reply = reader.resp("XREAD", "BLOCK", 0, "STREAMS", "orders", "$")
    assert reply.startswith(b"-BUSY")


def test_a_pop_does_not_call_the_list_of_a_dead_server_empty(world):
    servers = world.redis(2)
    client = world.add(world.proxy({"p": pool("redis", servers)}).raw())
    keys = [f"{i}-queue" for i in range(16)]
    client.resp_all([("RPUSH", key, "job") for key in keys])
    alive = decode(servers[0].call("KEYS", "*"))
    assert 0 < len(alive) < len(keys)
    servers[1].kill()
    assert {decode(client.resp("BRPOP", *keys, 0))[0] for _ in alive} == set(alive)
    assert client.resp("BRPOP", *keys, "0.1").startswith(b"-UNAVAILABLE")


@pytest.mark.parametrize("size", [10, 200000])
def test_a_counted_message_comes_before_the_answer_to_unsubscribe(world, size):
    proxy = world.proxy({"p": pool("redis", world.redis(2))})
    publisher, subscriber = world.add(proxy.raw()), world.add(proxy.raw())
    for i in range(200):
        subscriber.resp("SUBSCRIBE", i)
        assert publisher.resp("PUBLISH", i, "x" * size) == b":1\r\n"
        assert decode(subscriber.resp("UNSUBSCRIBE"))[0] == b"message"
        assert decode(subscriber.resp_raw())[0] == b"unsubscribe"


def test_a_subscriber_that_leaves_during_a_script_is_not_counted_afterwards(world):
    [server] = world.redis(1, options=BUSY_SOON)
    proxy = world.proxy({"p": pool("redis", [server])}, threads=1)
    stays, leaves = world.add(proxy.raw()), world.add(proxy.raw())
    stays.resp("SUBSCRIBE", "a")
    leaves.resp("SUBSCRIBE", "b")
    with busy(server):
        assert decode(leaves.resp("UNSUBSCRIBE"))[0] == b"unsubscribe"
        assert stays.resp("SUBSCRIBE", "c").startswith(b"-BUSY")  # it follows the UNSUBSCRIBE
    wait_for(lambda: decode(server.call("PUBSUB", "CHANNELS")) == [b"a"], 60, "one channel")


def test_a_subscriber_outlasts_a_stall_that_requests_outlast(world):
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server], timeout_ms=120000)})
    publisher, subscriber = world.add(proxy.raw(timeout=60)), world.add(proxy.raw(timeout=60))
    subscriber.resp("SUBSCRIBE", "news")
    assert publisher.resp("PUBLISH", "other", 0) == b":0\r\n"
    server.signal(signal.SIGSTOP)
    publisher.send(command("PUBLISH", "news", "late"))
    time.sleep(11)  # longer than the proxy's PING and its shortest wait for the answer
    server.signal(signal.SIGCONT)
    assert publisher.resp_raw() == b":1\r\n"
    assert decode(subscriber.resp_raw()) == [b"message", b"news", b"late"]
