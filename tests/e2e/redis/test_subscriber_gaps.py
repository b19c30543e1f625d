"""A subscriber gets every accepted message, or is closed; and the right notifications."""

import contextlib
import os
import signal
import threading

import pytest

from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.pools.promotions import Fleet
from harness.processes.proxy import pool
from harness.processes.successor import Successor, reaper  # noqa: F401

PATIENT = {"timeout_ms": 20000}
CHANNELS = [f"c{i}" for i in range(6)]


class Publisher(threading.Thread):
    def __init__(self, proxy):
        super().__init__(daemon=True)
        self.client, self.accepted, self.is_over = proxy.raw(), [], False
        self.start()

    def run(self):
        for number in range(10**7):
            if self.is_over:
                return
            if self.client.resp("PUBLISH", CHANNELS[number % len(CHANNELS)], number).startswith(
                b":"
            ):
                self.accepted.append(number)

    def wait_more(self):
        count = len(self.accepted)
        wait_for(lambda: len(self.accepted) > count + 30, 60, "messages to be accepted")

    def stop(self):
        self.is_over = True
        self.join()
        self.client.close()


class Listener(threading.Thread):
    def __init__(self, proxy, *words):
        super().__init__(daemon=True)
        self.got, self.is_closed = [], False

        def subscribed():
            self.client = proxy.raw()
            with contextlib.suppress(EOFError, OSError):
                self.client.send(command(*words))
                if self.client.resp_raw().startswith(b"*"):
                    return all(self.client.resp_raw() for _ in words[2:])
            return self.client.close()

        wait_for(subscribed, 60, "a subscription")
        self.start()

    def run(self):
        with contextlib.suppress(EOFError, ConnectionError):
            while (reply := decode(self.client.resp_raw())) != b"OK":
                self.got.append(int(reply[-1]))
        self.is_closed = True


def closed_by(proxy, event):
    """How many of three subscribers the event closes. The others must have every message once."""
    listeners = [
        Listener(proxy, "SUBSCRIBE", *CHANNELS),
        Listener(proxy, "SUBSCRIBE", *CHANNELS),
        Listener(proxy, "PSUBSCRIBE", "*"),
    ]
    publisher = Publisher(proxy)
    try:
        publisher.wait_more()
        event()
        publisher.wait_more()
    finally:
        publisher.stop()
    for x in listeners:
        wait_for(
            lambda x=x: x.is_closed or set(publisher.accepted) <= set(x.got),
            30,
            "all messages, or the end",
        )
        assert len(x.got) == len(set(x.got))
    closed = sum(x.is_closed for x in listeners)
    for x in listeners:
        with contextlib.suppress(OSError):
            x.client.send(command("QUIT"))
        x.join()
        x.client.close()
    return closed


def restarts(world, turns):
    servers = world.redis(3)
    proxy = world.proxy({"p": pool("redis", servers, server_retry_timeout_ms=100, **PATIENT)})

    def restart(server):
        server.kill()
        server.restart()

    return sum(closed_by(proxy, lambda i=i: restart(servers[i % 3])) for i in range(turns))


def upgrades(world, turns):
    proxy = world.proxy({"p": pool("redis", world.redis(3), **PATIENT)})

    def upgrade():
        old = proxy.ready["pid"]
        ends = proxy.log().count("the old process has exited")
        os.kill(old, signal.SIGUSR2)
        wait_for(lambda: proxy.ready["pid"] != old, 30, "the new process to serve")
        world.add(Successor(proxy.ready["pid"]))
        wait_for(
            lambda: proxy.log().count("the old process has exited") > ends,
            30,
            "the old process to end",
        )

    return sum(closed_by(proxy, upgrade) for _ in range(turns))


def promotions(world, plane, turns):
    fleet = Fleet(world, plane)
    fleet.start()

    def promote():
        old = fleet.primary()
        fleet.wait_whole()
        fleet.promote()
        fleet.wait_promoted(old)

    return sum(closed_by(fleet.proxy, promote) for _ in range(turns))


def test_a_restart_leaves_no_silent_gap(world):
    restarts(world, 2)


def test_a_promotion_leaves_no_silent_gap(world, plane):
    promotions(world, plane, 1)


def test_an_upgrade_loses_no_message_and_closes_nobody(world):
    assert upgrades(world, 2) == 0


@pytest.mark.slow
def test_thirty_events_under_a_publisher(world, plane):
    closed = {
        "restarts": restarts(world, 10),
        "promotions": promotions(world, plane, 10),
        "upgrades": upgrades(world, 10),
    }
    print("closed, of 30 subscribers each:", closed)
    assert closed["upgrades"] == 0


def test_notifications_are_those_of_the_clients_databases(world):
    shared, own = (world.redis(n, options=["--notify-keyspace-events", "KE$"]) for n in (2, 1))
    databases = {"1": "q", "2": {"prefix": "two:"}}
    proxy = world.proxy(
        {
            "p": pool("redis", shared, redis_db=3, databases=databases, **PATIENT),
            "q": pool("redis", own, **PATIENT),
            "other": pool("redis", shared, **PATIENT),
        }
    )
    wanted = {
        ("p", "SUBSCRIBE", "__keyevent@0__:set"): [
            "__keyevent@0__:set a",
            "__keyevent@0__:set two:c",
        ],
        ("p", "SUBSCRIBE", "__keyevent@3__:set"): [
            "__keyevent@3__:set a",
            "__keyevent@3__:set two:c",
        ],
        ("p", "SUBSCRIBE", "__keyevent@1__:set"): ["__keyevent@1__:set b"],
        ("p", "SUBSCRIBE", "__keyspace@2__:c"): ["__keyspace@2__:c set"],
        ("p", "PSUBSCRIBE", "__keyevent@*__:set"): [
            "__keyevent@0__:set a",
            "__keyevent@0__:set two:c",
            "__keyevent@1__:set b",
        ],
        ("p", "PSUBSCRIBE", "__keyevent@*"): [
            "__keyevent@0__:set a",
            "__keyevent@1__:set b",
            "__keyevent@2__:set c",
        ],
        ("other", "PSUBSCRIBE", "__keyevent@*"): ["__keyevent@0__:set foreign"],
    }
    listeners = {key: world.add(proxy.raw(key[0])) for key in wanted}
    listeners["p", "PSUBSCRIBE", "__keyevent@*"].resp("SELECT", 2)
    for key, c in listeners.items():
        assert c.resp(*key[1:]).endswith(b":1\r\n")
    with proxy.raw("other") as c:
        c.resp("SET", "foreign", 1)
    with proxy.raw("p") as c:
        for database, key in enumerate("abc"):
            assert c.resp("SELECT", database) == c.resp("SET", key, 1) == b"+OK\r\n"
    for key, c in listeners.items():
        assert (
            sorted(b" ".join(decode(c.resp_raw())[-2:]).decode() for _ in wanted[key])
            == wanted[key]
        )
        assert decode(c.resp("PING")) == [b"pong", b""]
