"""Healing and `copies repair` carry the flags of BLESS, and the TTLs of set members."""

import pytest

from harness.checkers.healing import each, empty, mark_of, notes, wait_equal, wait_healed
from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.dynomite import Cluster, started
from harness.processes import programs
from harness.processes.ctl import ctl_json

FAR_MS = 4_000_000_000_000
BLESSED = [b"NO-EVICT"]
MEMBER = ("MEMBERS", 1, "a")


def stores(world, count):
    return programs.start(world, programs.at_least("redis", (8, 12)), count)


def test_a_node_gets_the_attributes_that_it_has_missed(world):
    cluster = started(world, [1, 1, 1], stores=stores(world, 3))
    first, away, _ = cluster.nodes
    c = world.add(first.raw())
    c.resp_all([("SET", "gains", 1), ("SET", "loses", 1), ("BLESS", "SET", "loses", "NO-EVICT"),
                ("SADD", "set", "a", "b")])
    wait_equal(cluster)
    away.proxy.kill()
    c.resp_all([("BLESS", "SET", "gains", "NO-EVICT"), ("BLESS", "CLEAR", "loses", "NO-EVICT"),
                ("SPEXPIREAT", "set", FAR_MS, *MEMBER)])
    wait_for(lambda: notes(first, away) == 3, 60, "the hints")
    away.start()
    wait_healed(cluster, ("BLESS", "GET", "gains"), BLESSED)
    assert each(cluster, "BLESS", "GET", "loses") == [[]] * 3
    assert each(cluster, "SPEXPIRETIME", "set", *MEMBER) == [[FAR_MS]] * 3
    empty(away)
    wait_for(lambda: away.store.call("EXISTS", "gains") == b":1\r\n" and not mark_of(away), 60,
             "the filling")
    assert each(cluster, "BLESS", "GET", "gains") == [BLESSED] * 3


@pytest.mark.parametrize("forbidden", [[], ["-eval"]], ids=["scripts", "no scripts"])
def test_a_repair_finds_and_copies_attributes(world, forbidden):
    cluster = Cluster(world, [1, 1], argv=["--no-heal"], stores=stores(world, 2))
    source, target = (node.store for node in cluster.nodes)
    values = {"gains": "v", "loses": "v", "large": "v" * 3_000_000}
    for store in source, target:
        for key, value in values.items():
            store.call("SET", key, value)
        store.call("SADD", "set", "a", "b")
    for store, key in (source, "gains"), (source, "large"), (target, "loses"):
        assert store.call("BLESS", "SET", key, "NO-EVICT") == b":1\r\n"
    source.call("SPEXPIREAT", "set", FAR_MS, *MEMBER)
    target.call("ACL", "SETUSER", "default", *forbidden)
    ctl_json("copies", "repair", cluster.nodes[0].proxy.config_path, "--from", "rack1",
             "--settle-ms", 100)
    assert [decode(target.call("BLESS", "GET", key)) for key in values] == [BLESSED, [], BLESSED]
    assert decode(target.call("SPEXPIRETIME", "set", *MEMBER)) == [FAR_MS]
