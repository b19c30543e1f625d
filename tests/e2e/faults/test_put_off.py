"""A server that is busy, or a relay whose server is away, shows nothing about a command.

tests/sim/test_greeting.c has the table for the proxy's greeting."""

import re

import pytest

from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.processes.proxy import pool
from busy_relay import HANGS_UP, PuttingOff

OK = b"+OK\r\n"
PASSWORD = {"password": "pw"}
OUTCOMES = {"busy": "BUSY Redis is busy running a script.",
            "loading": "LOADING Redis is loading the dataset in memory",
            "masterdown": "MASTERDOWN Link with MASTER is down", "hangup": HANGS_UP}
QUESTIONS = ["CLIENT SETNAME", "CLIENT ID", "CLIENT KILL", "CLIENT LIST", "CLIENT TRACKING",
             "HELLO", "INFO", "GET TWINRING:LABEL", "CONFIG GET", "CONFIG SET", "FUNCTION LIST",
             "SCRIPT EXISTS", "BGSAVE", "GET TWINRING:EPOCH"]
GIVES_UP = re.compile("continuing without|cannot report new keys|does not take the pool's"
                      "|has no [A-Z]|does not speak RESP3|cannot be told to save"
                      "|libraries are not known")
LIBRARY = "#!lua name=mine\nredis.register_function('one', function() return 1 end)"


@pytest.mark.parametrize("outcome", OUTCOMES)
@pytest.mark.parametrize("question", QUESTIONS)
def test_a_ring_change_asks_again(world, question, outcome):
    old, new = world.redis(2, options=["--save", "3600 1"])
    old.call("FUNCTION", "LOAD", LIBRARY)
    old.call("CONFIG", "SET", "notify-keyspace-events", "Ex")
    ways = [world.add(PuttingOff(s.addr, question.encode(), OUTCOMES[outcome])) for s in (old, new)]
    store = OperatedPool(world, "redis", ways[:1], mode="storage", hash_tag="{}", allow_config=True)
    keys = [b"{%d}key" % i for i in range(50)]
    c = world.add(store.proxies[0].raw(timeout=60))
    store.wait(lambda: set(c.resp_all([("SET", key, key) for key in keys])) == {OK}, "the writes")
    store.wait(lambda: store.try_ctl("replace", "p", "s0", ways[1].text).returncode == 0, "consent")
    store.wait(lambda: new.call("EXISTS", *keys) == b":50\r\n", "the keys to move")
    store.wait_at_rest()
    store.wait(lambda: c.resp("MGET", *keys)[:1] == b"*", "the reads")
    assert decode(c.resp("MGET", *keys)) == decode(new.call("MGET", *keys)) == keys
    assert new.call("FCALL", "one", 0) == b":1\r\n"
    assert decode(new.call("CONFIG", "GET", "notify-keyspace-events"))[1] == b"xE"
    assert any(way.seen for way in ways)
    logs = store.agent.log() + "".join(proxy.log() for proxy in store.proxies)
    assert not GIVES_UP.findall(logs)


@pytest.mark.parametrize("first", ["SUBSCRIBE", "GET"])
def test_a_relay_without_its_server_costs_no_login(world, first):
    [server] = world.redis(1, password="pw")
    relay = world.relay(server.addr)
    proxy = world.proxy({"p": pool("redis", [relay], auth=PASSWORD)}, threads=1)
    server.kill()
    early, c, listener = (world.add(proxy.raw()) for _ in range(3))
    assert early.resp("AUTH", "pw") == c.resp("AUTH", "pw") == listener.resp("AUTH", "pw") == OK
    assert early.resp(first, "news").startswith(b"-")
    server.restart()

    def writes():
        reply = c.resp("SET", "k", "v")
        assert not reply.startswith(b"-NOAUTH")
        return reply == OK
    wait_for(writes, 60, "a write")
    wait_for(lambda: listener.resp("SUBSCRIBE", "news").endswith(b":1\r\n"), 60, "the channel")
    assert "continuing without" not in proxy.log()


def test_subscribers_get_the_login_back_when_a_redis_replaces_a_picky_server(world):
    def hang_up_on_auth(conn):
        while (words := conn.redis_request())[0].upper() != b"AUTH":
            conn.send(b"+PONG\r\n" if words == [b"PING"] else OK)
    relay = world.relay(world.fake(hang_up_on_auth).addr)
    proxy = world.proxy({"p": pool("redis", [relay], auth=PASSWORD)}, threads=1)
    c = world.add(proxy.raw())
    assert c.resp("AUTH", "pw") == c.resp("SET", "k", "v") == OK
    assert "closes connections on AUTH" in proxy.log()
    relay.target = world.redis(1, password="pw")[0].addr
    wait_for(lambda: c.resp("SUBSCRIBE", "news").endswith(b":1\r\n"), 60, "the channel")


def test_a_relay_without_its_server_ends_no_meta_commands(world):
    servers = world.memcached(2)
    relays = [world.relay(server.addr) for server in servers]
    proxy = world.proxy({"p": pool("memcached", relays, hash="md5")}, threads=1)
    c = world.add(proxy.raw())

    def replies():
        return {c.send(b"ms key%d 1\r\nv\r\n" % i).line().split()[0] for i in range(30)}
    assert replies() == {b"HD"}
    servers[1].kill()
    assert replies() == replies() == {b"HD", b"SERVER_ERROR"}
    servers[1].restart()
    wait_for(lambda: replies() == {b"HD"}, 60, "all writes")
