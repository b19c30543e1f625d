"""Edits of a server's copies move no key; and what else in the agent follows the primary."""

import subprocess

import pytest
import yaml

from harness.env import wait_for
from harness.pools.replicated_store import Store, label_of, stays
from harness.processes import agent as agents


def no_key_moved(store):
    return not store.plane.decided("transition begun")


def test_the_first_replica_comes_and_the_last_one_goes(world, plane):
    store = Store(world, plane, [1], 1)
    shard = store.shards[0]
    first, second = shard.copies[0], shard.new_copy().launch()
    plain_ring = wait_for(lambda: label_of(first).get("ring"), 10, "the label")
    store.writer.start()

    shard.copies = [first, second]
    store.want([shard])
    store.wait_applied()
    store.wait_protected()
    wait_for(lambda: label_of(second).get("ring") not in (None, "", plain_ring), 10, "a new label")
    assert plane.state()["replicas"] and label_of(second)["term"] >= 1
    first.kill()
    wait_for(lambda: store.record("s0")["primary"] == second.text, 30, "a promotion")
    store.wait_writes()

    shard.copies = [first]
    store.want([shard])
    assert f"{second.text} is the primary of server s0" in store.wait_rejected()

    shard.copies = [second]
    store.want([shard])
    store.wait_applied()
    store.check()
    assert no_key_moved(store) and "replicas" not in plane.state()


def test_edits_that_would_lose_a_server_are_refused(world, plane):
    store = Store(world, plane, [2, 2], 1, promoted_by="other")
    shard, stranger = store.shards
    primary, replica = shard.copies
    ring = plane.state()["ring"]

    shard.copies = [replica]
    store.want([shard])
    assert f"{primary.text} is the primary of server s0" in store.wait_rejected()

    shard.copies = stranger.copies
    store.want([shard])
    assert "s0 has replicas, and cannot be replaced" in store.wait_rejected()

    shard.copies, shard.name = [primary, replica], "renamed"
    store.want([shard], confirm_shrink_to=1)
    assert "A server with replicas keeps its name" in store.wait_rejected()
    assert plane.state()["ring"] == ring

    shard.copies, shard.name = [replica, primary], "s0"  # another `host`
    store.want([shard])
    store.wait_applied()
    store.check()
    assert no_key_moved(store) and plane.state()["ring"] != ring


@pytest.mark.slow
def test_an_edit_of_replicas_comes_before_its_transition_and_during_another(world, plane):
    store = Store(world, plane, [2, 2], 1, promoted_by="other")
    old, new = store.shards
    old.copies.reverse()
    store.writer.start()
    store.want(store.shards, moving={"keys_per_s": 20})
    store.wait_phase("dual")

    def listed():
        body = plane.read(f"pools/p/rings/{plane.state()['ring']}")
        return body["pool"]["servers"][0]
    assert listed()["port"] == old.copies[0].port

    old.copies.append(old.new_copy().launch())
    assert old.copies[2].call("REPLICAOF", *old.copies[1].addr) == b"+OK\r\n"
    store.want(store.shards, moving={"keys_per_s": 20})
    wait_for(lambda: len(listed()["replicas"]) == 2, 10, "the edit to come into force")
    assert store.transition()["phase"] == "dual" and not store.transition()["back"]
    store.want(store.shards)
    store.wait_applied()
    assert len(listed()["replicas"]) == 2
    store.check()


@pytest.mark.slow
def test_a_first_replica_does_not_start_an_aborted_change_again(world, plane):
    store = Store(world, plane, [1, 1], 1)
    old = store.shards[0]
    store.want(store.shards, moving={"keys_per_s": 20})
    store.wait_phase("dual")
    store.wish("abort")
    plane.wait_status("undone", seconds=40)
    old.copies.append(old.new_copy().launch())
    store.want(store.shards)
    store.ring = [old]
    store.wait_protected()
    plane.wait_status("undone")
    assert len(plane.decided("transition begun")) == 1
    store.check()


@pytest.mark.slow
def test_a_proxy_that_misses_the_first_replica_is_stopped(world, plane):
    store = Store(world, plane, [1], 1)
    shard = store.shards[0]
    silent = plane.agent(coordinator=False)
    unknowing = plane.proxy(silent)
    store.wait_applied()
    with unknowing.raw() as c:
        assert c.resp("SET", "other", 1) == b"+OK\r\n"
        silent.pause()
        shard.copies.append(shard.new_copy().launch())
        store.want([shard])
        wait_for(lambda: c.resp("SET", "other", 2).startswith(b"-"), 20, "the proxy to be stopped")
        stays(lambda: c.resp("SET", "other", 3).startswith(b"-"), 0.5)
        silent.resume()
        wait_for(lambda: c.resp("SET", "other", 4) == b"+OK\r\n", 20, "the proxy to follow")
    store.check()


def test_nannies_and_files_follow_the_primary_and_votes_eject_nothing(world, plane):
    path = world.dir / "nutcracker.yml"
    outputs = [{"pool": "p", "nutcracker": str(path), "listen": "127.0.0.1:22121"}]
    store = Store(world, plane, [2, 2], 2, {"nanny": True, "outputs": outputs}, promoted_by="other")
    shard = store.shards[0]
    first, second = shard.copies

    def written():
        return yaml.safe_load(path.read_text())["p"]["servers"][0]

    def vote():
        return plane.read(f"pools/p/votes/s0/{store.agent.id}")
    wait_for(lambda: written() == f"{first.text}:1 s0", 10, "the file")
    first.kill()
    assert wait_for(vote, 20, "a vote")["address"] == first.text
    stays(lambda: not plane.ejected(), 0.5)
    assert second.call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    wait_for(lambda: written() == f"{second.text}:1 s0" and not vote(), 20, "the new primary")
    second.kill()
    assert wait_for(vote, 20, "a vote")["address"] == second.text


@pytest.mark.slow
def test_copies_on_disk_and_recover_keep_the_replicas(world, plane):
    store = Store(world, plane, [2], 1)
    shard = store.shards[0]
    first, second = shard.copies
    first.kill()
    wait_for(lambda: store.record("s0")["primary"] == second.text, 30, "a promotion")
    first.restart()
    store.wait_protected()

    def is_served():
        with store.proxy.raw() as c:
            return c.resp("SET", "other", 1) == b"+OK\r\n"
    store.agent.stop()
    store.proxy.stop()
    store.proxy.launch()
    wait_for(is_served, 20, "the saved topology to serve")

    epoch = plane.state()["epoch"]
    plane.put("cluster", {"format": 1, "lineage": "made-anew"})
    for node in set(plane.names("pools/p")) - {"spec"}:
        plane.delete_tree(f"pools/p/{node}")
    store.agent.launch()
    wait_for(lambda: "lineage" in (plane.read(f"agents/{store.agent.id}")["problem"] or ""), 20,
             "the agent to keep its copy of the tree")
    subprocess.run([agents.AGENT.with_name("twinringctl"), "--source", plane.source, "recover"],
                   check=True, timeout=60)
    wait_for(lambda: (plane.state() or {}).get("epoch", 0) > epoch, 20, "a new state")
    assert plane.state()["lineage"] == plane.lineage
    store.wait_applied()
    store.wait_protected()
    assert store.record("s0")["primary"] == second.text
    wait_for(is_served, 20, "the pool to serve")
    store.check()
