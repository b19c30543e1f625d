"""Servers that are not a plain Redis: without a password, another proxy, a replica, a cluster."""

import subprocess

import pytest

from harness.env import free_port, wait_for
from harness.pools.operated import CTL
from harness.processes.agent import spec
from harness.processes import programs
from harness.processes.proxy import pool

OK = b"+OK\r\n"
PASSWORD = {"password": "pw"}


def picky(world, closes_on, times=None, says=b""):
    """A server that hangs up on commands that begin so, always or so many times. Its `seen` has
    all commands."""
    seen = []

    def handler(conn):
        while words := conn.redis_request():
            seen.append(b" ".join(words).upper())
            count = sum(line.startswith(closes_on) for line in seen)
            if seen[-1].startswith(closes_on) and (times is None or count <= times):
                conn.send(says)
                return
            replies = {b"GET": b"$-1\r\n", b"PING": b"+PONG\r\n"}
            is_number = seen[-1].startswith((b"CLIENT ID", b"CLIENT KILL"))
            conn.send(b":7\r\n" if is_number else replies.get(words[0].upper(), OK))

    server = world.fake(handler)
    server.seen = seen
    return server


def twemproxy(world, server, is_redis):
    port, path = free_port(), world.dir / "leaf.yml"
    path.write_text(f"leaf:\n  listen: 127.0.0.1:{port}\n  redis: {str(is_redis).lower()}\n"
                    f"  servers:\n   - {server.text}:1\n")
    world.leaf = world.nutcracker(path, [("127.0.0.1", port)])
    return f"127.0.0.1:{port}"


def test_a_server_without_a_password_behind_a_pool_that_has_one(world):
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server], auth=PASSWORD, redis_db=2)}, threads=1)
    with proxy.raw() as c, proxy.raw() as listener, proxy.raw() as resp3, server.raw() as direct:
        assert c.resp("GET", "k").startswith(b"-NOAUTH ")
        assert c.resp("AUTH", "pw") == c.resp("SET", "k", "v") == OK
        assert direct.resp("SELECT", 2) == OK and direct.resp("GET", "k") == b"$1\r\nv\r\n"
        assert resp3.resp("HELLO", 3, "AUTH", "default", "pw").startswith(b"%")
        assert resp3.resp("GET", "k") == b"$1\r\nv\r\n"
        assert listener.resp("AUTH", "pw") == OK
        assert listener.resp("SUBSCRIBE", "news").endswith(b":1\r\n")
        assert c.resp("PUBLISH", "news", "hi") == b":1\r\n" and b"hi" in listener.resp_raw()
    assert proxy.log().count("has no password; the pool's password guards only the proxy") == 1


def test_a_real_twemproxy_as_the_server(world):
    leaf = twemproxy(world, world.redis(1)[0], True)
    proxy = world.proxy({"p": pool("redis", [leaf], auth=PASSWORD)}, threads=1)
    with proxy.raw() as c:
        assert c.resp("AUTH", "pw") == c.resp("SET", "k", "v") == OK
        assert c.resp("HELLO", 3).startswith(b"-")
        assert c.resp("GET", "k") == b"$1\r\nv\r\n"
    assert proxy.log().count("closes connections on CLIENT SETNAME") == 1
    assert "marked down" not in proxy.log()


def test_command_and_hello_are_not_passed_to_a_real_twemproxy(world):
    """It would hang up on the connection that clients share."""
    leaf = twemproxy(world, world.redis(1)[0], True)
    proxy = world.proxy({"p": pool("redis", [leaf])}, threads=1)
    with proxy.raw() as c:
        assert c.resp("SET", "k", "v") == OK
        assert c.resp("HELLO", 2).startswith(b"*14\r\n")
        connects = proxy.metric("twinring_server_connects_total")
        assert b"readonly" in c.resp("COMMAND", "INFO", "get")
        assert c.resp("GET", "k") == b"$1\r\nv\r\n"
    assert proxy.metric("twinring_server_connects_total") == connects > 0
    assert "marked down" not in proxy.log()


def test_a_real_twemproxy_as_a_memcached_server(world):
    leaf = twemproxy(world, world.memcached(1)[0], False)
    proxy = world.proxy({"p": pool("memcached", [leaf], cas_tags=True)})
    with proxy.raw() as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
        token = c.mc(b"gets k\r\n").split()[4]
        assert c.mc(b"cas k 0 0 1 %s\r\nw\r\n" % token) == b"STORED\r\n"
    assert "closes connections on stats" in proxy.log()


@pytest.mark.parametrize("command", ["AUTH", "CLIENT SETNAME", "CLIENT ID", "CLIENT KILL"])
def test_a_greeting_that_the_server_hangs_up_on_is_left_out(world, command):
    server = picky(world, command.encode())
    proxy = world.proxy({"p": pool("redis", [server], auth=PASSWORD, redis_db=3)}, threads=1)
    with proxy.raw() as c:
        assert c.resp("AUTH", "pw") == c.resp("SET", "k", "v") == OK
    assert server.seen.count(b"SET K V") == 1 and server.seen[-2] == b"GET TWINRING:LABEL"
    assert b"SELECT 3" in server.seen and f"closes connections on {command};" in proxy.log()


def test_a_server_that_refuses_a_greeting_and_then_hangs_up(world):
    server = picky(world, b"CLIENT", says=b"-ERR unknown command\r\n")
    with world.proxy({"p": pool("redis", [server])}, threads=1).raw() as c:
        assert c.resp("SET", "k", "v") == OK


def test_one_hangup_changes_nothing(world):
    server = picky(world, b"CLIENT SETNAME", times=1)
    proxy = world.proxy({"p": pool("redis", [server])}, threads=1)
    with proxy.raw() as c:
        assert c.resp("SET", "k", "v") == OK
    assert sum(line.startswith(b"CLIENT SETNAME") for line in server.seen) == 2
    assert "closes connections" not in proxy.log()


@pytest.mark.parametrize("command,options", [
    (b"SELECT", {"redis_db": 3}), (b"AUTH", {"auth": {"user": "app", "password": "pw"}})])
def test_the_database_and_the_user_are_never_left_out(world, command, options):
    server = picky(world, command)
    with world.proxy({"p": pool("redis", [server], **options)}, threads=1).raw() as c:
        c.resp("AUTH", "app", "pw")
        for _ in range(4):
            assert c.resp("SET", "k", "v").startswith(b"-UNAVAILABLE ")
    assert b"SET K V" not in server.seen


def test_readonly_closes_the_connection_to_an_address_that_leads_elsewhere_now(world):
    old, new = world.redis(2)
    relay = world.relay(old.addr)
    with world.proxy({"p": pool("redis", [relay])}, threads=1).raw() as c, old.raw() as direct:
        assert c.resp("SET", "k", "1") == direct.resp("REPLICAOF", old.host, 0) == OK
        relay.target = new.addr
        assert c.resp("SET", "k", "2").startswith(b"-READONLY ")
        assert c.resp("SET", "k", "3") == OK


def test_a_server_that_stays_a_replica_serves_reads_on_few_connections(world):
    [replica] = world.redis(1, options=["--replicaof", "127.0.0.1", 0])
    proxy = world.proxy({"p": pool("redis", [replica])}, threads=1)
    with proxy.raw() as c:
        for _ in range(20):
            replies = c.resp_all([("SET", "k", "v"), ("GET", "k")] * 5)
            assert [r[:9] for r in replies] == [b"-READONLY", b"$-1\r\n"] * 5
    assert 2 <= proxy.metric("twinring_server_connects_total") < 20
    assert proxy.log().count("is a read-only replica") == 1


def test_a_cluster_node_is_named_in_the_log_and_in_status(world, plane):
    bus = ["--cluster-port", free_port()]
    enabled = programs.cluster_options(programs.identify("redis-server"))
    [node] = world.redis(1, options=[*enabled, *bus])
    plane.set_spec(spec("redis", [node]))
    proxy = plane.proxy(plane.agent())
    text = "pool p: server s0 is a node of a Redis Cluster"

    def status():
        return subprocess.run([CTL, "--source", plane.source, "status"], capture_output=True,
                              text=True, check=False).stdout

    with proxy.raw() as c:
        assert c.resp("GET", "k").startswith(b"-")
    assert proxy.log().count(text) == 1
    wait_for(lambda: text in status(), 10, "the line in status")


def test_the_agent_changes_the_ring_of_servers_without_the_pools_password(world, plane):
    servers = world.redis(2)
    plane.set_spec(spec("redis", servers[:1], mode="storage", auth=PASSWORD))
    proxy = plane.proxy(plane.agent())
    plane.wait_status("ok")
    keys = [f"{i * 7919}:order" for i in range(20)]
    with proxy.raw() as c:
        assert c.resp("AUTH", "pw") == OK and all(c.resp("SET", k, "v") == OK for k in keys)
        plane.set_spec(spec("redis", servers, mode="storage", auth=PASSWORD))
        wait_for(lambda: proxy.ring() == {"s0", "s1"}, 30, "the new ring")
        plane.wait_status("ok", seconds=30)
        assert all(c.resp("GET", k) == b"$1\r\nv\r\n" for k in keys)


def test_an_agent_finds_a_twemproxy_well(world, plane):
    leaf = twemproxy(world, world.redis(1)[0], True)
    plane.set_spec(spec("redis", [leaf], auth=PASSWORD))
    agent = plane.agent(nanny=True)
    with plane.proxy(agent).raw() as c:
        plane.wait_status("ok")
        assert c.resp("AUTH", "pw") == c.resp("SET", "k", "v") == OK
        wait_for(lambda: world.leaf.stats()["total_connections"] > 15, 10, "some probes")
    assert "is bad" not in agent.log() and not plane.ejected()
