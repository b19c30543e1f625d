"""Without agents, an outage that outlasts `gutter_ms` ends in an ejection, if the pool says so."""

import json
import time

import pytest

from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.gutter import GutterSite
from harness.processes.ctl_tree import FileTree
from harness.processes.proxy import pool

ADVICE = "or set 'auto_eject_hosts: true'"


def ejections(site):
    return site.proxy.metric("twinring_pool_server_ejects_total")


def server_of(site, key):
    with site.proxy.control() as control:
        return control.call("route.trace", pool="p", key=key.decode())["server"]


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_the_server_is_ejected_and_still_gets_its_deletes(world, protocol):
    site = GutterSite(world, protocol, gutter_ms=10000, auto_eject_hosts=True,
                      server_retry_timeout_ms=100)
    site.start()
    client = site.client()
    written, deleted, later, idle = site.keys(0, 4)
    client.set_all([written, deleted, idle], b"old")
    site.cut(0)
    client.set_all([written], b"gutter")
    client.delete_all([deleted])
    assert site.all_copies()
    wait_for(lambda: server_of(site, later) != "s0", 60, "the ejection")
    client.set_all([later, written], b"moved")
    assert b"moved" in {site.direct(1).get(later), site.direct(2).get(later)}
    assert site.proxy.metric("twinring_server_waiting_deletes") == 2
    assert client.get(written) == b"moved"
    site.mend(0)
    wait_for(lambda: client.get(idle) == b"old", 60, "the return")
    assert client.values([written, deleted]) == {None}
    site.wait_calm()
    assert ejections(site) == 1 and ADVICE not in site.proxy.log()


def test_a_short_outage_ejects_nothing(world):
    site = GutterSite(world, "memcached", gutter_ms=3600000, auto_eject_hosts=True,
                      server_failure_limit=1)
    site.start()
    client, keys = site.client(), site.keys(0)
    client.set_all(keys, b"old")
    site.cut(0)
    client.set_all(keys[:10], b"new")
    wait_for(lambda: site.proxy.metric("twinring_server_away") == 1, 30, "the next second")
    site.mend(0)
    site.wait_calm()
    assert client.values(keys[:10]) == {None} and client.values(keys[10:]) == {b"old"}
    assert ejections(site) == 0


@pytest.mark.slow
def test_without_the_option_the_log_says_what_to_do(world):
    site = GutterSite(world, "memcached", gutter_ms=10000)
    site.start()
    site.cut(0)
    site.client().set_all(site.keys(0), b"v")
    wait_for(lambda: ADVICE in site.proxy.log(), 60, "the advice")
    assert ejections(site) == 0


def test_a_fleet_refuses_the_pair(world):
    files = FileTree(world)
    files("init")
    path = files.file("p.json", json.dumps(
        pool("memcached", world.memcached(2), gutter_ms=30000, auto_eject_hosts=True)))
    assert "remove 'auto_eject_hosts'" in files.err("pool", "add", "p", "--from", path, expect=3)


def test_gutter_values_last_until_the_ejection(world):
    site = GutterSite(world, "redis", gutter_ms=600000, auto_eject_hosts=True)
    site.start()
    site.cut(0)
    [key] = site.keys(0, 1)
    began = time.monotonic()
    site.client().set_all([key], b"session")
    with site.proxy.raw() as client:
        left_ms = decode(client.resp("PTTL", key))
    assert 602000 - (time.monotonic() - began) * 1000 < left_ms <= 603000
