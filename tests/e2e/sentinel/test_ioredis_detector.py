"""With `failoverDetector`, ioredis 5 ends its client for good if +switch-master arrives while it
asks a Sentinel. A real Sentinel causes that just as the listener does. ioredis 6 has fixed it."""

import pytest

from harness import env
from harness.env import wait_for
from harness.pools.sentinel_hosts import MASTER, soon, start
from harness.processes.process import Process
from harness.processes.proxy import pool
from sentinel_site import SentinelSite

PROGRAM = env.ROOT / "tests/e2e/sentinel/applications/ioredis_detector.js"


def real_sentinels(world):
    """The Sentinels' processes and ports, the master, and a test for the end of the failover."""
    site = SentinelSite(world)
    master, sentinels = site.primary(), [host.sentinel for host in site.hosts]
    return sentinels, [s.port for s in sentinels], master, lambda: all(
        int(s.ask("SENTINEL", "get-master-addr-by-name", MASTER)[1]) != master.port
        for s in sentinels[1:])


def listeners(world):
    hosts = start(world, pool("redis", world.redis(1), distribution="single"), 3,
                  down_after_ms=soon())[::-1]
    return [h.proxy for h in hosts], [h.sentinel[1] for h in hosts], hosts[2].proxy, \
        lambda: hosts[1].announced() == hosts[1].writable


@pytest.mark.slow
@pytest.mark.parametrize("set_up", [real_sentinels, listeners])
@pytest.mark.parametrize("package, outcome", [("ioredis5", "end"), ("ioredis6", "ready")])
def test_a_switch_during_a_question(world, node_clients, set_up, package, outcome):
    sentinels, ports, master, has_switched = set_up(world)
    client = world.add(Process(world.dir, "client", ["node", PROGRAM, package, *ports],
                               node_clients)).start()

    def events():
        return [line.split()[1] for line in client.log().splitlines() if line.startswith("event ")]
    wait_for(lambda: {"failoverSubscribed", "ready"} <= set(events()), 60, "the detector")
    before = len(events())
    sentinels[0].pause()  # the client asks this one first
    master.kill()
    wait_for(has_switched, 90, "the switch", every=0.1)
    wait_for(lambda: "connecting" in events()[before:], 60, "the client to ask")
    sentinels[0].resume()
    found = wait_for(lambda: {"end", "ready"} & set(events()[before:]), 60, "the client")
    assert found == {outcome}
