"""A server of a cache is emptied and returns, also where that is not the plain case."""

import re

import pytest

from harness import netns
from harness.agent import spec
from harness.env import wait_for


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
