"""SELECT leads to other pools: the option `databases`."""

import os
import signal
import time

import pytest
import redis
import yaml

from harness.clients.wire import command, decode
from harness.env import scaled, wait_for
from harness.processes.proxy import pool


@pytest.fixture(scope="module")
def proxy(module_world):
    servers = module_world.redis(4)
    return module_world.proxy({
        "main": pool("redis", servers[:2], databases={1: "sessions", 2: "main", 3: "nobody", 4: "secret",
                                                      5: "memcached"}),
        "sessions": pool("redis", servers[2:3]),
        "secret": pool("redis", servers[3:], auth={"password": "x"}),
        "memcached": pool("memcached", module_world.memcached(1))})


def test_each_command_goes_to_its_database(proxy):
    """Also of those that come in one piece."""
    with proxy.raw("main") as c, proxy.raw("sessions") as other:
        c.send(b"".join(command(*words.split()) for words in (
            "SET k zero", "SELECT 1", "SET k one", "GET k", "SELECT 0", "GET k", "SELECT 1", "GET k",
            "SELECT 2", "GET k")))
        said = [c.resp_raw() for _ in range(10)]
        ok, zero, one = b"+OK\r\n", b"$4\r\nzero\r\n", b"$3\r\none\r\n"
        assert said == [ok, ok, ok, one, ok, zero, ok, one, ok, zero]
        assert other.resp("GET", "k") == one
        c.resp("SELECT", "1")
        assert b" db=1 " in c.resp("CLIENT", "INFO")
        assert c.resp("RESET") == b"+RESET\r\n" and c.resp("GET", "k") == zero
    assert wait_for(lambda: [proxy.metric("twinring_pool_client_connections", pool=p)
                             for p in ("main", "sessions")] == [0, 0], 5, "the counts")


def test_what_cannot_be_selected(proxy):
    with proxy.raw("main") as c:
        c.resp("SET", "k", "zero")
        for number, why in (("6", b"-ERR DB index is out of range; the pool's option 'databases' adds more, "
                                  b"and 'distribution: single' gives a pool of one server all that it has"),
                            ("-1", b"-ERR DB index is out of range"),
                            ("a", b"-ERR value is not an integer or out of range"),
                            ("99999999999999999999", b"-ERR value is not an integer or out of range"),
                            ("3", b"-ERR this database is another pool, for which the proxy does not listen"),
                            ("4", b"-ERR this database is a pool with another password"),
                            ("5", b"-ERR this database is another pool, for which the proxy does not listen")):
            with proxy.raw("main") as d:
                assert d.resp("SELECT", number) == why + b"\r\n"
                if len(number) == 1 and number.isdigit():
                    assert d.closed()
                else:
                    assert d.resp("GET", "k") == b"$4\r\nzero\r\n"


def test_channels_are_those_of_all_databases(proxy):
    in_main, in_sessions = (redis.Redis(*proxy.addr("main"), db=db) for db in (0, 1))
    subscribed = in_sessions.pubsub(ignore_subscribe_messages=True)
    subscribed.subscribe("news")
    subscribed.get_message(timeout=1)
    for sender in (in_main, in_sessions):
        sender.publish("news", "x")
        assert wait_for(lambda: subscribed.get_message(timeout=1), 5, "the message")["data"] == b"x"


def test_a_transaction_and_a_queue_of_another_database(proxy):
    with proxy.raw("main") as c, proxy.raw("sessions") as other:
        c.resp("SELECT", "1")
        assert c.resp("WATCH", "k") == c.resp("MULTI") == b"+OK\r\n"
        assert c.resp("SELECT", "0").startswith(b"-ERR 'select' cannot be part of a transaction")
        assert c.resp("EXEC").startswith(b"-EXECABORT")
        c.send(command("BLPOP", "q", "0"))
        time.sleep(scaled(0.1))
        other.resp("RPUSH", "q", "x")
        assert decode(c.resp_raw()) == [b"q", b"x"]


def test_reset_asks_for_the_password_again(world):
    servers = world.redis(2)
    proxy = world.proxy({"main": pool("redis", servers[:1], databases={1: "open"}, auth={"password": "x"}),
                         "open": pool("redis", servers[1:])})
    with proxy.raw("main") as c:
        assert c.resp("AUTH", "x") == c.resp("SELECT", "1") == b"+OK\r\n"
        c.resp("RESET")
        assert c.resp("GET", "k").startswith(b"-NOAUTH")


def test_the_selected_pool_loses_its_listener(world):
    """Its number may become another pool's. And the client's own may be gone when it moves on."""
    servers = world.redis(3)
    proxy = world.proxy({"main": pool("redis", servers[:1], databases={1: "sessions"}),
                         "sessions": pool("redis", servers[1:2]), "other": pool("redis", servers[2:])})

    def listen(*pools):
        text = proxy.native()
        text["listeners"] = [each for each in listeners if each["pool"] in pools]
        proxy.config_path.write_text(yaml.safe_dump(text))
        before = proxy.metric("twinring_config_reloads_total")
        os.kill(proxy.pid, signal.SIGHUP)
        wait_for(lambda: proxy.metric("twinring_config_reloads_total") > before, 10, "the reload")

    listeners = proxy.native()["listeners"]
    listen("main", "sessions")
    with proxy.raw("main") as c, proxy.raw("sessions") as removed:
        c.resp("SELECT", "1")
        assert c.resp("SET", "k", "one") == removed.resp("SET", "k", "one") == b"+OK\r\n"
        listen("main")
        listen("main", "other")
        with pytest.raises(EOFError):
            c.resp("GET", "k")


def test_it_stays_selected_in_a_new_process(world):
    servers = world.redis(2)
    proxy = world.proxy({"main": pool("redis", servers[:1], databases={1: "sessions"}),
                         "sessions": pool("redis", servers[1:])})
    with proxy.raw("main") as c:
        c.resp("SELECT", "1")
        c.resp("SET", "k", "one")
        old = proxy.ready["pid"]
        os.kill(old, signal.SIGUSR2)
        wait_for(lambda: proxy.ready["pid"] != old, 20, "the new process to serve")
        try:
            assert c.resp("GET", "k") == b"$3\r\none\r\n"
        finally:
            os.kill(proxy.ready["pid"], signal.SIGTERM)
