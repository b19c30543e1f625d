"""A server of a cache is emptied and returns, also where that is not the plain case."""

import json
import re

import pytest

from harness.env import wait_for
from harness.faults import netns
from harness.processes.agent import spec
from harness.processes.servers import AUTH, redis_without


def test_a_redis_that_is_back_from_a_snapshot_before_any_probe_fails_is_emptied(world, plane):
    before, after, other = world.redis(3)
    relay = world.relay(before.addr)
    plane.set_spec(spec("redis", [relay, other], health={"interval_ms": 200, "timeout_ms": 200},
                        ejection={}))
    plane.agent(nanny=True)
    probed = re.compile(rb"cmdstat_ping:calls=([3-9]|\d\d)")
    wait_for(lambda: probed.search(before.call("INFO", "commandstats")), 20, "probes")
    after.call("SET", "k", "old")
    relay.target = after.addr
    relay.drop_all("reset")
    wait_for(lambda: plane.decided("returned"), 30, "the return")
    assert after.call("EXISTS", "k") == b":0\r\n"


def test_the_keys_of_a_restarted_redis_wait_for_a_late_agent(world, plane):
    """Its proxies can still reach that server, unlike one that refuses connections."""
    before, after, other = world.redis(3)
    relay = world.relay(before.addr)
    health = {"interval_ms": 200, "timeout_ms": 200, "rise": 1000}
    plane.set_spec(spec("redis", [relay, other], health=health, ejection={}))
    plane.agent(nanny=True)
    late = plane.agent(coordinator=False, session_timeout_ms=40000)
    wait_probes(before)
    late.pause()
    relay.target = after.addr
    relay.drop_all("reset")

    def released():
        data, stat = plane.zk.get("pools/p/state")
        ejected = json.loads(data)["ejected"]
        return ejected and not ejected[0].get("held") and (stat.mtime, ejected[0]["since"])
    released_ms, ejected_ms = wait_for(released, 30, "the end of the hold")
    assert released_ms - ejected_ms >= 4500


QUICK = {"health": {"interval_ms": 200, "timeout_ms": 200}, "ejection": {}}
NO_INFO = pytest.mark.parametrize("rights", ["-@dangerous", "-@dangerous -script"])


def wait_probes(server):
    """Until a probe that begins after now has ended."""
    def pings():
        found = re.search(rb"cmdstat_ping:calls=(\d+)", server.call("INFO", "commandstats"))
        return int(found[1]) if found else 0
    wanted = pings() + 2
    wait_for(lambda: pings() >= wanted, 20, "probes")


@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_an_empty_server_returns_though_it_refuses_the_flush(world, plane, protocol):
    if protocol == "redis":
        servers, options = redis_without(world, 3, "-@scripting -@dangerous"), {"auth": AUTH}
    else:
        servers, options = world.memcached(3, options=["-F"]), {}
    plane.set_spec(spec(protocol, servers, transition="two_ring", **QUICK, **options))
    plane.agent(nanny=True)
    plane.wait_status("ok")
    servers[0].kill()
    wait_for(plane.ejected, 30, "the ejection")
    servers[0].restart()
    wait_for(lambda: not plane.ejected(), 30, "the return")
    plane.wait_status("ok")


def test_without_scripts_the_other_servers_lose_their_old_copies(world, plane):
    servers = redis_without(world, 2, "-@scripting")
    plane.set_spec(spec("redis", servers, transition="two_ring", auth=AUTH, hash="md5", **QUICK))
    plane.agent(nanny=True)
    servers[0].kill()
    wait_for(plane.ejected, 30, "the ejection")
    servers[1].call("MSET", *(word for i in range(100) for word in (f"k{i}", "v")))
    servers[0].restart()
    wait_for(lambda: not plane.ejected() and not plane.state().get("unswept"), 30, "the sweep")
    assert 0 < int(servers[1].call("DBSIZE")[1:]) < 100


def test_a_server_with_keys_that_refuses_the_flush_stays_out(world, plane):
    servers = world.memcached(2, options=["-F"])
    relay = world.relay(servers[0].addr)
    world.add(servers[0].raw()).mc_set(b"k", b"old")
    plane.set_spec(spec("memcached", [relay, servers[1]], **QUICK))
    plane.agent(nanny=True)
    relay.refuse()
    wait_for(plane.ejected, 30, "the ejection")
    relay.listen()
    wait_for(lambda: "flush_all not allowed" in str(plane.status()), 30, "the reason")
    assert plane.ejected()


@NO_INFO
def test_a_restart_is_noticed_without_info(world, plane, rights):
    before, after, other = redis_without(world, 3, rights)
    for _ in range(50):  # it has run for a while
        before.raw().close()
    relay = world.relay(before.addr)
    plane.set_spec(spec("redis", [relay, other], auth=AUTH, **QUICK))
    plane.agent(nanny=True)
    wait_probes(before)
    after.call("SET", "k", "old")
    relay.target = after.addr
    relay.drop_all("reset")
    wait_for(lambda: plane.decided("returned"), 30, "the return")
    assert after.call("EXISTS", "k") == b":0\r\n"


@NO_INFO
def test_without_info_nothing_else_is_taken_for_a_restart(world, plane, rights):
    server, other = redis_without(world, 2, rights)
    relay = world.relay(server.addr)
    plane.set_spec(spec("redis", [relay, other], auth=AUTH, ejection={},
                        health={"interval_ms": 600, "timeout_ms": 600}))
    agent = plane.agent(nanny=True)
    wait_probes(server)
    relay.drop_all()
    wait_probes(server)
    connections = relay.accepted
    server.call("SCRIPT", "FLUSH")
    wait_for(lambda: relay.accepted > connections, 30, "the nanny's next connection")
    wait_probes(server)
    server.call("ACL", "SETUSER", "app", "+info")
    relay.drop_all()
    wait_probes(server)
    assert "restarted" not in agent.log() and not plane.decided("ejected")


@pytest.mark.slow
@pytest.mark.skipif(not netns.available(), reason="needs root for network namespaces")
def test_a_coordinator_that_cannot_reach_the_server_gives_up_its_office(world, plane):
    servers, namespace = world.memcached(2), world.add(netns.Namespace())
    for reached in (servers[1], *plane.ensemble.servers):
        world.add(netns.Window(namespace, reached.addr))
    plane.set_spec(spec("memcached", servers, health={}, ejection={}))
    plane.agent(run=namespace.run)
    wait_for(plane.state, 20, "the first state")
    plane.agent(nanny=True)
    servers[0].kill()
    wait_for(plane.ejected, 30, "the ejection")
    servers[0].restart()
    wait_for(lambda: not plane.ejected(), 60, "the return")
