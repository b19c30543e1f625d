"""One host after the other falls silent, as under an autoscaler. These tests take over a minute,
because proxies may have leases of that length."""

import itertools
import time

import pytest

from harness.env import patience, wait_for
from harness.pools.growth import KEYS, Growth

pytestmark = [pytest.mark.short_timeouts, pytest.mark.slow]
OK = b"+OK\r\n"


def lose_two_hosts(world, plane, **options):
    """The first host never hears of the change. Returns the second one, whose proxy serves on with
    a fresh lease, and the ring before the change."""
    g = Growth(world, plane, n_agents=4, timeout_ms=500, **options)
    first, second = [agent for agent in g.agents if agent is not g.coordinator()][:2]
    first.kill()
    g.proxies[g.agents.index(first)].kill()
    before = plane.state()["ring"]
    g.set(g.new)
    g.wait_phase("prepare")
    time.sleep(55)
    second.kill()
    return g, second, before


def has_changed(g, before):
    return g.stable() and g.plane.state()["ring"] != before


def test_a_storage_pool_goes_on_and_loses_no_write_of_a_host_that_is_cut_off(world, plane):
    g, second, before = lose_two_hosts(world, plane, agent_options={"deregister_after_ms": 5000})
    values, replies, end = {}, set(), time.monotonic() + patience(60)
    with g.proxies[g.agents.index(second)].raw() as late:
        for count in itertools.count():
            is_last = has_changed(g, before)
            for i in range(KEYS):
                reply = late.resp("SET", f"k{i}", count)
                replies.add(reply.split()[0])
                allowed = values.setdefault(i, {f"v{i}"})
                if reply == OK:
                    allowed.clear()
                if not reply.startswith(b"-TRYAGAIN"):
                    allowed.add(str(count))
            if is_last:
                break
            assert time.monotonic() < end
    assert second.id in plane.names("agents") and {b"+OK", b"-TRYAGAIN"} <= replies
    assert reply.startswith(b"-TRYAGAIN")
    with g.proxies[g.agents.index(g.coordinator())].raw() as c:
        for i, allowed in values.items():
            assert c.resp("GET", f"k{i}").split()[1].decode() in allowed, i
    assert g.new[-1].call("DBSIZE") not in (b":0\r\n", b":1\r\n")


def test_a_cache_goes_on_and_keeps_its_keys(world, plane):
    g, second, before = lose_two_hosts(world, plane, agent_options={"deregister_after_ms": 5000},
                                       mode="cache")
    g.proxies[g.agents.index(second)].kill()
    wait_for(lambda: has_changed(g, before), 60, "the new ring")
    assert second.id in plane.names("agents")
    assert g.check() > 0


def test_without_the_option_the_change_waits_for_an_operator(world, plane):
    g, second, _ = lose_two_hosts(world, plane)
    time.sleep(25)
    assert g.phase() == "prepare" and len(plane.names("agents")) == 4
