"""Nodes of an earlier release and of today run side by side, and read each other's notes."""

import pytest

from harness.checkers.healing import (OK, allow_mends, each, empty, known_keys, notes, refuse_mends,
                                      wait_equal, wait_healed, wait_whole)
from harness.clients.wire import bulk
from harness.env import wait_for
from harness.pools.dynomite import Cluster, wait_linked
from harness.processes.last_release import released_programs

pytestmark = pytest.mark.slow


def mixed(world, old, **options):
    """Three racks. The nodes with the numbers `old` run the last release."""
    cluster = Cluster(world, [1, 1, 1], start=False, **options)
    (world.dir / "old").mkdir()
    program = world.dir / "old" / "dynomite"
    program.symlink_to(released_programs() / "twinring-proxy")
    for number in old:
        cluster.nodes[number].proxy.argv[0] = str(program)
    for node in cluster.nodes:
        node.start()
    wait_linked(cluster)
    return cluster


def upgrade(cluster, node):
    node.proxy.stop()
    node.proxy.argv[0] = str(cluster.world.dir / "dynomite")
    node.start()


def upgraded_with_a_note(world):
    """The third rack has missed a write, and then all nodes were upgraded."""
    cluster = mixed(world, old=(0, 1, 2))
    first, second, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "k", "old")
    wait_equal(cluster)
    away.proxy.stop()
    assert c.resp("SET", "k", "new") == OK
    wait_for(lambda: notes(first, away) == notes(second, away) == 1, 60, "the notes")
    for node in cluster.nodes:
        upgrade(cluster, node)
    return cluster


def test_an_upgrade_mends_by_notes_with_proof(world):
    wait_healed(upgraded_with_a_note(world), ("GET", "k"), b"new")


def test_an_old_node_yields_by_the_notes_of_new_ones(world):
    cluster = mixed(world, old=(2,))
    first, _, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "k", "old")
    wait_equal(cluster)
    away.proxy.stop()
    refuse_mends(away)
    assert c.resp("SET", "k", "new") == OK
    wait_for(lambda: notes(first, away) == 1, 60, "the note")
    away.start()
    wait_for(lambda: known_keys(away) == 1, 60, "the poll")
    assert world.add(away.raw()).resp("GET", "k") == bulk(b"new")
    allow_mends(away)
    upgrade(cluster, away)
    wait_healed(cluster, ("GET", "k"), b"new")


@pytest.mark.parametrize("emptied", [0, 2], ids=["old", "new"])
def test_an_empty_store_is_filled(world, emptied):
    cluster = mixed(world, old=(0, 1))
    world.add(cluster.nodes[0].raw()).resp("MSET", "a", 1, "b", 2)
    wait_equal(cluster)
    empty(cluster.nodes[emptied])
    wait_for(lambda: each(cluster, "MGET", "a", "b") == [[b"1", b"2"]] * 3, 60, "the keys")
    wait_whole(cluster)


@pytest.mark.parametrize("old, successor", [((0,), "dynomite"), ((), "old/dynomite")],
                         ids=["upgrade", "downgrade"])
def test_the_other_release_mends_by_the_journal_of_a_crash(world, old, successor):
    cluster = mixed(world, old, cuttable="all", timeout_ms=20000)
    first, _, away = cluster.nodes
    c = world.add(first.raw())
    c.resp("SET", "k", "old")
    wait_healed(cluster, ("GET", "k"), b"old")
    away.relay.up.stall()
    assert c.resp_all([("SET", "k", "new"), ("SET", "lock", "mine", "NX")]) == [OK, OK]
    first.proxy.kill()
    away.relay.drop_all("reset")
    away.relay.up.flow()
    assert away.store.call("GET", "k") == bulk(b"old")
    first.proxy.argv[0] = str(world.dir / successor)
    first.start()
    wait_healed(cluster, ("MGET", "k", "lock"), [b"new", b"mine"])
