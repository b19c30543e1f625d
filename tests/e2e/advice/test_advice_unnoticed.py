"""Advice for trouble that no agent acts on."""

import json
import time

import pytest

from harness.checkers.advice import KEYS, POOL, Operator, Site, enters
from harness.env import wait_for
from harness.faults.relay import ChaosRelay
from harness.processes.agent import Plane
from harness.processes.ctl_tree import FAILED, FileTree


@enters("INIT_LATE")
def test_a_pool_in_a_tree_without_init(world, zookeeper):
    plane = Plane(world, zookeeper, init=False)
    operator = Operator(world, plane.source)
    servers = f'servers=["{world.memcached(1)[0].text}:1 s"]'
    operator.find("INIT_LATE", operator.ctl("pool", "add", POOL, servers))
    plane.agent_unstarted().begin()
    operator.follow("INIT_LATE")
    assert "twinringctl init" not in operator.wait_well()


@pytest.mark.slow
@enters("EJECT_UNNOTICED")
def test_a_server_passes_probes_and_fails_most_hosts(world):
    servers = world.memcached(3)
    relay = world.add(ChaosRelay(servers[0].addr))
    site = Site(world, [relay, *servers[1:]], "memcached", nanny=True).fill()
    _, idle = site.add_host("web2")
    relay.down.mutate = lambda data: data.replace(b"STORED", b"SERVER_ERROR broken")
    site.write()
    wait_for(lambda: any(time.time() - f["since"] / 1000 > 11 for f in site.pool()["faults"]),
             60, "a fault that lasts", every=0.5)
    assert "server eject" not in site.status()  # one host of two is not most
    idle.stop()
    site.follow("EJECT_UNNOTICED")
    wait_for(lambda: site.store(KEYS), 30, "other servers to take the keys")


@pytest.mark.parametrize("failing, is_advised", [(1, False), (2, True)])
def test_most_hosts_includes_those_that_use_the_pool_through_routes(world, failing, is_advised):
    files = FileTree(world)
    files.alpha()
    files.apply("alpha")
    proxy = {"name": "p1", "version": files.json("status")["version"], "state": "drained",
             "listens": ["another"], "routed": ["alpha"]}
    fault = {"server": "s1", "address": "127.0.0.1:11211", "error": "timeout",
             "since": 1700000000000}
    for number in range(3):
        faults = {"alpha": {"faults": [fault]}} if number < failing else {}
        files.write(f"agents/web{number}", json.dumps({"proxies": [proxy], "faults": faults}))
        files.write(f"live/web{number}", "{}")
    text = files.out("status", "--check", expect=FAILED)
    assert "s1 does not answer in time" in text
    assert ("twinringctl server eject alpha s1" in text) == is_advised
