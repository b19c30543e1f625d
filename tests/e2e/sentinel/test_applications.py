"""Applications that are configured for three Sentinels work through the hand-over, failures and the
way back, without a restart. With -s, the tests print the figures of the manual's performance.md."""

import contextlib

import pytest

from harness.env import wait_for
from harness.faults.netns import drop_packets
from harness.processes.sentinels import info
from harness.processes.zookeeper import Ensemble
from sentinel_load import WORKERS, Load, install_python_clients
from sentinel_site import SentinelSite

pytestmark = pytest.mark.slow
SENTINEL_DOWN_AFTER_MS = 5000
LISTENER_DEFAULTS = {"down_after_ms": 2000, "return_after_ms": 60000}


@pytest.fixture(scope="module")
def clients(node_clients):
    """It comes before `own_network`, from where no registry can be reached."""
    install_python_clients()
    return node_clients


def bring_back(site, instance):
    instance.restart()
    wait_for(lambda: info(instance)["role"] == "slave", 90, "the old primary to be a replica")
    site.wait_in_sync()


def kill_primary(site, load):
    old = site.primary()
    old.kill()
    site.primary()
    load.wait_works()
    bring_back(site, old)


@contextlib.contextmanager
def dead_host(processes, ports):
    """The processes stop without closing a connection, and their ports lose all packets."""
    drop_packets(ports)
    for process in processes:
        process.pause()
    yield
    for process in processes:
        process.kill()
    drop_packets([])


def test_under_twinring(own_network, world, clients):
    zookeeper = world.add(Ensemble(world.dir, "zk")).launch()
    site = SentinelSite(world, zookeeper.source("/twinring"), down_after_ms=SENTINEL_DOWN_AFTER_MS,
                        listener=LISTENER_DEFAULTS).start_fleet()
    load = Load(world, site, clients)

    load.begin("hand-over")
    site.hand_over()
    load.wait_works()
    assert "close 0 foreign" in site.ctl("sentinel", "close", "shop", *site.addresses, "--dry-run")

    load.begin("primary killed")
    kill_primary(site, load)
    site.wait_well()

    load.begin("host dies")
    host = site.hosts[0]
    listeners = host.listeners
    assert site.hosts[1].listeners.announced() == listeners.writable
    with dead_host([host.proxy, host.agent],
                   [listeners.writable[1], listeners.read_only[1], listeners.sentinel[1]]):
        load.wait_works()
    host.agent.launch()
    host.proxy.launch()
    site.wait_well()

    load.begin("way back")
    site.way_back()
    for phase, row in load.costs().items():
        for name, cost in row.items():
            # A worker loses the job that it is popping when its connection breaks, as with one
            # Redis. Each procedure breaks that connection twice, and each failure once.
            break_count = 2 if phase in ("hand-over", "way back") else 1
            assert cost.lost <= (break_count if name in WORKERS else 0), (phase, name, cost)


def test_under_sentinel(own_network, world, clients):
    """The control: the same applications and failures, without Twinring."""
    site = SentinelSite(world, down_after_ms=SENTINEL_DOWN_AFTER_MS)
    load = Load(world, site, clients)

    load.begin("Sentinel: primary killed")
    kill_primary(site, load)
    site.wait_sentinels()

    load.begin("Sentinel: host dies")
    primary, sentinel = site.primary(), site.hosts[0].sentinel
    with dead_host([primary, sentinel], [primary.port, sentinel.port]):
        load.wait_works()
    sentinel.restart()
    bring_back(site, primary)
    assert all(cost.acknowledged > 0 for row in load.costs().values() for cost in row.values())
