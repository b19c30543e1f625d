"""Servers that are given by DNS name: they move, swap addresses, vanish, or have several addresses.

Unless a test sets it, the proxy's periodic lookup is 30 s away, and does not help."""

import contextlib
import os
import re
import socket
import subprocess
import time

import pytest

from harness.clients.tracking import Tracked, reload
from harness.env import wait_for
from harness.faults import mounts
from harness.faults.dns import Dns
from harness.pools.operated import CTL
from harness.processes.agent import spec
from harness.processes.proxy import Proxy, pool
from harness.processes.redis_cluster import RedisCluster
from harness.processes.sentinels import copies
from harness.processes.servers import Memcached, Redis

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not mounts.available(), reason="needs root")
# The C library sorts the addresses of a name. It keeps these in the order of the answer.
ONE, TWO, THREE = "127.0.0.17", "127.0.0.18", "127.0.0.19"
OK, NIL = b"+OK\r\n", b"$-1\r\n"
KEYS = [f"{i * 7919}:order" for i in range(20)]


@pytest.fixture
def dns(world):
    return world.add(Dns(world))


def start(world, *hosts, kind=Redis):
    """A server at each address, all on the same port."""
    made = []
    for host in hosts:
        server = world.add(kind(world.dir, world.name("server")))
        server.host = host
        if made:
            server.port = made[0].port
            server.argv = server.arguments()
        made.append(server.restart() if made else server.launch())
    return made


def behind(dns, proxy):
    proxy.argv = [*dns.run, *proxy.argv]
    return proxy.launch()


def proxy_of(world, dns, port, names="a", protocol="redis", threads=2, **options):
    servers = [f"{name}.test:{port}" for name in names]
    pools = {"p": pool(protocol, servers, names=list(names), **{"timeout_ms": 5000, **options})}
    return behind(dns, world.add(Proxy(world.dir, world.name("proxy"), pools, threads=threads)))


def ask(proxy, *words):
    with proxy.raw() as c:
        return c.resp(*words)


def holds(server, key):
    with server.raw() as c:
        return c.resp("GET", key) != NIL


def address_of(proxy, server="a"):
    with proxy.control() as c:
        return c.call("server.show", pool="p", server=server)["address"].rpartition(":")[0]


@pytest.mark.parametrize("moment", ["idle", "never connected", "under traffic", "slow DNS"])
def test_no_write_goes_astray_when_two_servers_swap_addresses(world, dns, moment):
    one, two = start(world, ONE, TWO)
    dns.names = {"a.test": [ONE], "b.test": [TWO]}
    proxy = proxy_of(world, dns, one.port, "ab")
    if moment != "never connected":
        assert all(ask(proxy, "SET", key, "old") == OK for key in KEYS)
    one.kill()
    two.kill()
    if moment == "under traffic":  # the proxy has just been told the old addresses again
        assert all(ask(proxy, "SET", key, "lost").startswith(b"-") for key in KEYS)
    dns.names = {"a.test": [TWO], "b.test": [ONE]}
    dns.delay = 0.3 if moment == "slow DNS" else 0
    one.restart()
    two.restart()
    with proxy.control() as c:
        owners = {key: c.call("route.trace", pool="p", key=key)["server"] for key in KEYS}
    assert set(owners.values()) == {"a", "b"}
    for key, owner in owners.items():
        wait_for(lambda key=key: ask(proxy, "SET", key, "new") == OK, 10, "a write")
        assert (holds(one, key), holds(two, key)) == (owner == "b", owner == "a"), key


def test_a_server_that_has_moved_costs_no_error_and_keeps_the_order(world, dns):
    one, two = start(world, ONE, TWO)
    dns.names = {"a.test": [ONE]}
    proxy = proxy_of(world, dns, one.port, threads=1)
    with proxy.raw() as c:
        assert c.resp("SET", "k", "v") == OK
        dns.names, dns.delay = {"a.test": [TWO]}, 0.1
        asked = dns.questions
        one.kill()
        wait_for(lambda: dns.questions > asked, 10, "the lookup after the loss")
        assert c.resp_all([("INCR", "n")] * 50) == [b":%d\r\n" % n for n in range(1, 51)]
    assert holds(two, "n")


@pytest.mark.parametrize("write", [
    [("SET", "k", "v")], [("EVAL", "return redis.call('set', KEYS[1], 'v')", 1, "k")],
    [("MULTI",), ("SET", "k", "v"), ("EXEC",)]], ids=["plain", "script", "transaction"])
def test_readonly_leads_to_the_new_primary(world, dns, write):
    """The old primary keeps its connections open."""
    one, two = start(world, ONE, TWO)
    dns.names = {"a.test": [ONE]}
    proxy = proxy_of(world, dns, one.port, threads=1)
    with proxy.raw() as c, one.raw() as old:
        assert c.resp("SET", "first", "v") == OK
        assert old.resp("REPLICAOF", ONE, 0) == OK
        dns.names = {"a.test": [TWO]}
        assert c.resp_all(write)[-1].startswith(b"-")
        assert c.resp_all(write)[-1].endswith(OK)
    assert holds(two, "k") and "server a is a read-only replica" in proxy.log()


def test_readonly_leads_to_the_other_address_of_the_name(world, dns):
    one, two = start(world, ONE, TWO)
    dns.names = {"a.test": [ONE, TWO]}
    with proxy_of(world, dns, one.port, threads=1).raw() as c, one.raw() as old:
        assert c.resp("SET", "first", "v") == old.resp("REPLICAOF", ONE, 0) == OK
        assert c.resp("SET", "k", "v").startswith(b"-READONLY ")
        assert c.resp("SET", "k", "v") == OK and holds(two, "k")


def test_a_name_that_is_gone_is_not_served_until_it_is_back(world, dns):
    [one] = start(world, ONE)
    dns.names = {"a.test": [ONE]}
    proxy = proxy_of(world, dns, one.port, threads=1)
    assert ask(proxy, "SET", "before", "v") == OK
    dns.names = {}
    one.kill()
    one.restart()  # somebody else's server has the address now
    for _ in range(5):
        assert ask(proxy, "SET", "k", "v").startswith(b"-UNAVAILABLE ")
    assert not holds(one, "k") and "no new connection goes to its last address" in proxy.log()
    dns.names = {"a.test": [ONE]}
    wait_for(lambda: ask(proxy, "SET", "k", "v") == OK, 10, "the name to be back")


@pytest.mark.parametrize("kind", ["ring", "replicas", "cluster"])
def test_a_name_that_dns_denies_keeps_its_open_connections(world, dns, kind):
    dns.names = {"a.test": ["127.0.0.1"], "b.test": ["127.0.0.1"]}
    if kind == "cluster":
        spec_of_pool = RedisCluster(world, replicas=0, primaries=1, hostname="a.test").pool()
    elif kind == "replicas":
        primary, replica = copies(world, 2)
        spec_of_pool = {**pool("redis", [], promoted_by="other"), "servers": [
            {"name": "s0", "host": "a.test", "port": primary.port,
             "replicas": [f"b.test:{replica.port}"]}]}
    else:
        spec_of_pool = pool("redis", [f"a.test:{world.redis(1)[0].port}"])
    proxy = behind(dns, world.proxy_unstarted({"p": spec_of_pool}, threads=1,
                                              proxy_options={"resolve_interval_ms": 1000}))
    c, subscriber = Tracked(world.add(proxy.raw())), world.add(proxy.raw())
    wait_for(lambda: c("SET", "k", 1) == b"OK", 30, "a write")
    subscriber.resp("SUBSCRIBE", "news")
    assert c("CLIENT", "TRACKING", "ON") == b"OK"
    c.holds("k")
    dns.names = {}
    wait_for(lambda: "stays while connections" in proxy.log(), 40, "the negative answer")
    reload(proxy, {"p": {**spec_of_pool, "timeout_ms": 9000}})
    asked = dns.questions
    wait_for(lambda: dns.questions > asked, 40, "another lookup")
    c.holds("k")
    assert c.many([("INCR", "k"), ("PUBLISH", "news", "hello")]) == [2, 1]
    assert b"hello" in subscriber.resp_raw()


@pytest.mark.parametrize("options", [{}, {"auto_eject_hosts": True}], ids=["plain", "ejecting"])
def test_a_name_that_dns_denies_takes_new_connections_while_its_process_lives(world, dns, options):
    [one] = start(world, ONE)
    dns.names = {"a.test": [ONE]}
    pools = {"p": pool("redis", [f"a.test:{one.port}"], server_connections=7, **options)}
    proxy = behind(dns, world.proxy_unstarted(pools, threads=1,
                                              proxy_options={"resolve_interval_ms": 1000}))
    c, other = world.add(proxy.raw()), world.add(proxy.raw())
    assert c.resp("SET", "k", 1) == OK
    dns.names = {}
    wait_for(lambda: "stays while connections" in proxy.log(), 40, "the negative answer")
    before = proxy.metric("twinring_server_connections")
    assert other.resp("GET", "k") == b"$1\r\n1\r\n"
    assert proxy.metric("twinring_server_connections") == before + 1
    one.kill()
    one.restart()  # somebody else's server has the address now
    for client in [c, other] * 3:
        assert client.resp("SET", "k", 2).startswith(b"-UNAVAILABLE ")
    assert not holds(one, "k")


@pytest.mark.slow
def test_no_nanny_votes_against_a_healthy_server_whose_name_dns_denies(world, dns, plane):
    one, _, _ = start(world, ONE, TWO, THREE, kind=Memcached)
    dns.names = {"a.test": [ONE], "b.test": [TWO], "c.test": [THREE]}
    plane.set_spec({**spec("memcached", []), "servers": named(one.port, "a", "b", "c")})
    agent = plane.agent(run=dns.run, nanny=True)
    wait_for(lambda: f"a.test: is {ONE}" in agent.log(), 10, "the first lookup")
    del dns.names["a.test"]
    wait_for(lambda: "stays while connections" in agent.log(), 40, "the negative answer")
    time.sleep(12)
    assert not plane.ejected()
    one.kill()
    one.restart()  # somebody else's server has the address now
    wait_for(lambda: set(plane.ejected()) == {"a"}, 30, "the ejection")


@pytest.mark.parametrize("failure", ["error", "silent"])
def test_the_last_address_stays_while_dns_does_not_answer(world, dns, failure):
    [one] = start(world, ONE)
    dns.names = {"a.test": [ONE]}
    proxy = proxy_of(world, dns, one.port, threads=1)
    assert ask(proxy, "SET", "k", "v") == OK
    dns.failure = failure
    one.kill()
    one.restart()
    # The proxy may have tried while the server was away, and marked it down.
    wait_for(lambda: ask(proxy, "SET", "k", "v") == OK, 10, "a write")
    assert holds(one, "k")


def test_a_server_that_stays_down_causes_few_lookups(world, dns):
    [one] = start(world, ONE)
    dns.names = {"a.test": [ONE]}
    proxy = proxy_of(world, dns, one.port)
    one.kill()
    began, before = time.monotonic(), dns.questions
    with proxy.raw() as c:
        while time.monotonic() < began + 0.6:
            assert c.resp("GET", "k").startswith(b"-UNAVAILABLE Connection refused")
            time.sleep(0.002)
    assert 0 < dns.questions - before <= 5 + 12 * (time.monotonic() - began)


def test_all_addresses_are_tried_and_all_workers_stay_with_one(world, dns):
    two, three = start(world, TWO, THREE)
    dns.names = {"a.test": [ONE, TWO, THREE]}
    proxy = proxy_of(world, dns, two.port, threads=3)
    with proxy.raw() as c:  # a private connection, too, keeps its place from try to try
        assert c.resp_all([("WATCH", "k"), ("MULTI",), ("SET", "k", "v")])[0] == OK
    wait_for(lambda: address_of(proxy) == TWO, 10, "the second address")
    dns.names = {"a.test": [THREE, ONE, TWO]}
    clients = [world.add(proxy.raw()) for _ in range(6)]
    assert [c.resp("INCR", "n") for c in clients] == [b":%d\r\n" % n for n in range(1, 7)]
    assert holds(two, "n") and not holds(three, "n")


def test_an_address_that_is_silent_is_passed_over(world, dns):
    [two] = start(world, TWO)
    full = world.add(socket.create_server((ONE, two.port), backlog=0))
    world.add(socket.create_connection(full.getsockname()))  # now the kernel drops each SYN
    dns.names = {"a.test": [ONE, TWO]}
    proxy = proxy_of(world, dns, two.port, connect_timeout_ms=400)
    assert ask(proxy, "SET", "k", "v") == OK and holds(two, "k")


def test_subscribers_reach_the_second_address_and_follow_a_move(world, dns):
    two, three = start(world, TWO, THREE)
    dns.names = {"a.test": [ONE, TWO]}
    proxy = proxy_of(world, dns, two.port)
    with proxy.raw() as c, two.raw() as old, three.raw() as new:
        assert c.resp("SUBSCRIBE", "news").endswith(b":1\r\n")
        assert old.resp("PUBLISH", "news", "first") == b":1\r\n" and b"first" in c.resp_raw()
        dns.names = {"a.test": [THREE]}
        two.kill()
        assert c.closed(), "it may have missed a message"

        def hears():
            with contextlib.suppress(EOFError), proxy.raw() as again:
                return (again.resp("SUBSCRIBE", "news").endswith(b":1\r\n")
                        and new.resp("PUBLISH", "news", "second") == b":1\r\n"
                        and b"second" in again.resp_raw())
            return False
        wait_for(hears, 20, "the feed")


def test_a_cas_token_holds_at_another_address_of_the_same_server(world, dns):
    one = world.add(Memcached(world.dir, world.name("server"), options=["-l", TWO]))
    one.host = ONE
    one.launch()
    dns.names = {"a.test": [ONE]}
    first = proxy_of(world, dns, one.port, protocol="memcached", cas_tags=True)
    with first.raw() as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
        token = c.mc(b"gets k\r\n").split()[4]
    dns.names = {"a.test": [THREE, TWO]}
    with proxy_of(world, dns, one.port, protocol="memcached", cas_tags=True).raw() as c:
        assert c.mc(b"cas k 0 0 1 %s\r\nw\r\n" % token) == b"STORED\r\n"


def named(port, *names):
    return [{"name": name, "host": f"{name}.test", "port": port} for name in names]


def test_keys_move_between_servers_whose_first_address_is_dead(world, dns, plane):
    two, three = start(world, TWO, THREE)
    dns.names = {"a.test": [ONE, TWO], "b.test": ["127.0.0.20", THREE]}
    storage = spec("redis", [], mode="storage")
    plane.set_spec({**storage, "servers": named(two.port, "a")})
    agent = plane.agent(run=dns.run)
    proxy = behind(dns, plane.proxy_unstarted(agent))
    plane.wait_status("ok")
    assert all(ask(proxy, "SET", key, "v") == OK for key in KEYS)
    expand = [CTL, "--source", plane.source, "expand", "p", f"b.test:{two.port}", "b", "--dry-run"]
    said = subprocess.run([*dns.run, *expand], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=True).stdout
    assert re.search(r"about \d+ keys", said), "twinringctl has counted the keys: " + said
    plane.set_spec({**storage, "servers": named(two.port, "a", "b")})
    wait_for(lambda: proxy.ring() == {"a", "b"}, 30, "the new ring")
    plane.wait_status("ok", seconds=30)
    assert all(ask(proxy, "GET", key) == b"$1\r\nv\r\n" for key in KEYS)
    assert any(holds(three, key) for key in KEYS)


@pytest.mark.short_timeouts
def test_the_agent_ejects_a_name_that_is_gone_and_finds_it_at_its_new_address(world, dns, plane):
    one, _, _ = start(world, ONE, TWO, THREE, kind=Memcached)
    dns.names = {"a.test": [ONE], "b.test": [TWO], "c.test": ["127.0.0.20", THREE]}
    plane.set_spec({**spec("memcached", []), "servers": named(one.port, "a", "b", "c")})
    agent = plane.agent(run=dns.run, nanny=True)
    wait_for(lambda: f"a.test: is {ONE}" in agent.log(), 10, "the first lookup")
    del dns.names["a.test"]
    one.kill()
    wait_for(lambda: set(plane.ejected()) == {"a"}, 15, "the ejection")
    one.host = "127.0.0.21"
    one.argv = one.arguments()
    one.restart()
    dns.names["a.test"] = [one.host]
    wait_for(lambda: not plane.ejected(), 15, "the return")


def test_the_mover_follows_a_swap_of_addresses_in_the_middle_of_a_ring_change(world, dns, plane):
    one, two = start(world, ONE, TWO)
    dns.names = {"a.test": [ONE], "b.test": [TWO]}
    storage = spec("redis", [], mode="storage", transition="two_ring", moving={"keys_per_s": 20})
    plane.set_spec({**storage, "servers": named(one.port, "a")})
    proxy = behind(dns, plane.proxy_unstarted(plane.agent(run=dns.run)))
    plane.wait_status("ok")
    keys = [f"{i * 7919}:order" for i in range(60)]
    assert all(ask(proxy, "SET", key, "v") == OK for key in keys)
    plane.set_spec({**storage, "servers": named(one.port, "a", "b")})
    wait_for(lambda: any(holds(two, key) for key in keys), 30, "the first key to move")
    # The processes keep their data, as when a network gives two machines each other's address.
    with one.raw() as a, two.raw() as b:
        assert a.resp("CONFIG", "SET", "bind", THREE) == OK
        assert b.resp("CONFIG", "SET", "bind", "127.0.0.20") == OK
        dns.names = {"a.test": [TWO], "b.test": [ONE]}
        assert a.resp("CONFIG", "SET", "bind", TWO) == b.resp("CONFIG", "SET", "bind", ONE) == OK
        one.host, two.host = TWO, ONE
        assert all(c.resp("CLIENT", "KILL", "TYPE", "normal").startswith(b":") for c in (a, b))
    wait_for(lambda: proxy.ring() == {"a", "b"}, 30, "the new ring")
    plane.wait_status("ok", seconds=30)
    with proxy.control() as c:
        owners = {key: c.call("route.trace", pool="p", key=key)["server"] for key in keys}
    for key, owner in owners.items():
        assert (holds(one, key), holds(two, key)) == (owner == "a", owner == "b"), key
