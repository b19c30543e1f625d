"""Clients ignore the replies to commands that a plain server never refuses. If the proxy refuses
such a command, the client's next commands must not run."""

import pytest

from harness.clients.wire import command
from harness.processes.proxy import pool


@pytest.mark.parametrize("number", [1, 15])
def test_a_refused_select_ends_the_connection(world, number):
    server, = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server])})
    server.call("SET", "k", "of database 0")
    with proxy.raw() as c:
        assert c.resp("SELECT", 16).startswith(b"-ERR DB index is out of range")
        said = c.send(command("SELECT", number) + command("SET", "k", "other")).to_eof()
    assert said.startswith(b"-ERR DB index is out of range") and said.count(b"\r\n") == 1
    assert server.call("GET", "k") == b"$13\r\nof database 0\r\n"


def test_a_refused_flush_without_a_reply_ends_the_connection(world):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))})
    with proxy.raw() as c:
        assert c.mc_set(b"k", b"old") == b"STORED\r\n"
        refusal = c.mc(b"flush_all\r\n")
        assert b"ERROR" in refusal and c.mc_get(b"k") == b"old"
        assert c.send(b"flush_all noreply\r\nget k\r\n").to_eof() == refusal
