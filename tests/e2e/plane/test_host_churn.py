"""One host after the other falls silent, as under an autoscaler. These tests take over a minute,
because proxies may have leases of that length."""

import itertools
import time

import pytest

from harness.clients.wire import bulk, decode
from harness.env import patience, wait_for
from harness.pools.growth import KEYS, Growth
from harness.processes.agent import spec

pytestmark = [pytest.mark.short_timeouts, pytest.mark.slow]
OK = b"+OK\r\n"


def lose_two_hosts(world, plane, shrinks=False, is_paused=False, **options):
    """The first host never hears of the change. Returns the second one, whose proxy serves on with
    a fresh lease, and the ring before the change."""
    g = Growth(world, plane, n_agents=4, timeout_ms=500, **options)
    first, second = [agent for agent in g.agents if agent is not g.coordinator()][:2]
    first.kill()
    g.proxies[g.agents.index(first)].kill()
    before = plane.state()["ring"]
    g.set(g.old[:-1] if shrinks else g.new)
    g.wait_phase("prepare")
    if is_paused:
        g.wish("pause")
        wait_for(lambda: plane.state()["transition"].get("paused"), 20, "the pause")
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


def use_up_the_wait(world, plane, **options):
    """Pause a change, and let it reach its limit of waiting for silent hosts. Returns the pool, the
    silent agent that is still registered, and a client of that agent's proxy."""
    # A coordinator that loses its session on a busy machine would begin the wait again.
    agent_options = {"deregister_after_ms": 5000, "session_timeout_ms": 8000}
    g, second, _ = lose_two_hosts(world, plane, is_paused=True, agent_options=agent_options,
                                  **options)
    coordinator = g.coordinator()
    wait_for(lambda: "continuing without them" in coordinator.log(), 60, "the end of the wait")
    late = world.add(g.proxies[g.agents.index(second)].raw())
    wait_for(lambda: late.resp("SET", key_of(g.old[0]), "v") == OK, 10, "the proxy to serve")
    return g, second, late


def key_of(server):
    return min(decode(server.call("KEYS", "k*")))


def wait_stopped_or_passed_over(g, agent, late):
    """Until the silent agent's proxy refuses writes, or the coordinator stops waiting for it."""
    key, step = key_of(g.old[0]), g.plane.state()["step"]

    def is_settled():
        status = g.plane.status()
        return (late.resp("SET", key, "v").startswith(b"-TRYAGAIN")
                or status["step"] >= step and not status["blocked_on"])
    wait_for(is_settled, 30, "the proxy to be stopped or passed over")
    assert agent.id in g.plane.names("agents")


def test_a_host_that_is_cut_off_loses_no_write_at_a_lost_server_that_comes_back(world, plane):
    g, second, late = use_up_the_wait(world, plane, shrinks=True)
    lost, key = g.old[2], key_of(g.old[2])
    lost.kill()
    plane.put("pools/p/wish", {"epoch": plane.state()["epoch"], "wish": "lose", "server": "s2"})
    wait_for(lambda: plane.state()["transition"].get("lost"), 20, "the server to be given up")
    wait_stopped_or_passed_over(g, second, late)

    # Kill all agents, because a coordinator would fence the lost server as soon as it is back.
    agents = [agent for agent in g.agents if agent.alive()]
    for agent in agents:
        agent.kill()
    lost.restart()
    is_acknowledged, end = False, time.monotonic() + 5
    while not is_acknowledged and time.monotonic() < end:
        is_acknowledged = late.resp("SET", key, "late") == OK
        time.sleep(0.05)

    plane.delete_tree(f"agents/{second.id}")
    for agent in agents:
        agent.launch()
    g.wish("resume")
    g.wait_stable(60)
    with g.proxies[g.agents.index(agents[0])].raw() as c:
        wait_for(lambda: not c.resp("GET", key).startswith(b"-"), 20, "the new ring to serve")
        assert decode(c.resp("GET", key)) == (b"late" if is_acknowledged else None)


def test_a_host_that_is_cut_off_acknowledges_no_write_that_a_first_replica_lacks(world, plane):
    g, second, late = use_up_the_wait(world, plane)
    [replica], key, step = world.redis(1), key_of(g.old[0]), plane.state()["step"]
    wanted = spec("redis", g.new, **g.options)
    wanted["servers"][0] = {"name": "s0", "host": g.old[0].host, "port": g.old[0].port,
                            "replicas": [replica.text]}
    plane.set_spec(wanted)
    wait_for(lambda: plane.state()["step"] > step, 30, "the step with the replica")
    wait_stopped_or_passed_over(g, second, late)
    wait_for(lambda: replica.call("GET", key) == bulk(b"v"), 30, "the replica to have the keys")
    replica.kill()
    assert late.resp("SET", key, "late").startswith(b"-TRYAGAIN")


def test_a_coordinator_that_reconnects_waits_for_silent_hosts_again(world, plane, monkeypatch):
    relay = world.relay(plane.ensemble.servers[0].addr)
    monkeypatch.setattr(plane.ensemble, "source", lambda chroot: f"zk:{relay.text}{chroot}")
    _, second, _ = use_up_the_wait(world, plane)
    wait_for(lambda: not plane.status()["blocked_on"], 20, "the host to be passed over")
    relay.drop_all("reset")
    wait_for(lambda: second.id in str(plane.status()["blocked_on"]), 20, "a new wait for the host")
