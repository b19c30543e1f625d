"""Keys move only to a protected server, and edits of replicas come into force while they move."""

import subprocess

import pytest

from harness.clients.wire import bulk, decode
from harness.env import scaled, wait_for
from harness.pools.operated import CTL
from harness.pools.replicated_store import KEYS, Store, keys_of, stays

SLOWLY = {"keys_per_s": 20}
WAITS = "has no replica in sync, and keys move only to a protected server"


def ctl(store, *words, status=0):
    argv = [CTL, "--source", store.plane.source, "--run-dir", store.world.dir / "none", *words]
    done = subprocess.run([str(a) for a in argv], capture_output=True, text=True, check=False,
                          timeout=scaled(90))
    assert status in (None, done.returncode), (words, done.stdout, done.stderr)
    return " ".join((done.stdout + done.stderr).split())


def kept_by(redis):
    """The keys of a source, and those of which it keeps a copy."""
    copies = decode(redis.call("KEYS", "twinring:kept:*:k*"))
    return keys_of(redis) | {name.decode().rpartition(":")[2] for name in copies}


def begin(world, plane, copies=(2, 2), grows=True, **options):
    """Some keys have moved between s0 and s1."""
    store = Store(world, plane, copies, 1 if grows else 2, **options)
    before = len(keys_of(store.shards[1].primary()))
    store.want(store.shards if grows else store.shards[:1], moving=SLOWLY)
    store.wait_phase("dual")
    wait_for(lambda: abs(len(keys_of(store.shards[1].primary())) - before) > 5, 30, "keys to move")
    return store


def lose_replica(store, shard):
    dead = shard.copies[1]
    dead.kill()
    wait_for(lambda: shard.copies[0].call("GET", "twinring:copies") == bulk(b"1"), 30,
             "the primary to go on alone")
    wait_for(lambda: f"{shard.name} {WAITS}" in store.obstacles(), 30, "the mover to wait")
    return dead


def read_all(store):
    """Clients make the proxy import every key. A plain read would move none."""
    with store.proxy.raw() as c:
        assert set(c.resp_all([("GETEX", f"k{i}") for i in range(KEYS)])) == {bulk(b"first")}


def finish(store):
    ctl(store, "pool", "set", "p", "moving.keys_per_s=0")
    store.wait_applied()
    store.check()
    assert not store.plane.decided("server restarted")


def test_the_mover_waits_for_a_new_replica(world, plane):
    store = begin(world, plane)
    target = store.shards[1]
    dead = lose_replica(store, target)
    before = [keys_of(shard.copies[0]) for shard in store.shards]
    stays(lambda: [keys_of(shard.copies[0]) for shard in store.shards] == before, 1)
    status = ctl(store, "status", "p", status=None)
    assert "twinringctl replica add p s1 HOST:PORT" in status
    assert "twinringctl pool set p moving.accept_worse=true" in status

    new = target.new_copy().launch()
    ctl(store, "replica", "add", "--wait", "p", "s1", new.text)
    ctl(store, "replica", "remove", "--wait", "p", "s1", dead.text)
    assert store.transition()["phase"] == "dual"
    target.copies[1] = new
    finish(store)
    assert keys_of(new) == keys_of(target.copies[0])


@pytest.mark.slow
@pytest.mark.parametrize("way_out", ["restart", "accept_worse", "remove"])
def test_sources_keep_what_proxies_import_to_a_primary_that_is_alone(world, plane, way_out):
    store = begin(world, plane)
    source, target = store.shards
    dead = lose_replica(store, target)
    read_all(store)
    # A new mover finds no key left, and comes to the end of its work.
    store.agent.kill()
    store.agent.launch()
    ctl(store, "pool", "set", "p", "moving.keys_per_s=0")

    def job():
        return (plane.status()["transition"] or {}).get("job", {})
    wait_for(lambda: job().get("found") == 0 and job().get("unprotected"), 30, "the last wait")
    stays(lambda: len(kept_by(source.copies[1])) == KEYS, 2)
    if way_out == "restart":
        dead.restart()
    elif way_out == "accept_worse":
        ctl(store, "pool", "set", "p", "moving.accept_worse=true")
    else:
        ctl(store, "replica", "remove", "--wait", "p", "s1", dead.text)
    store.wait_applied()
    store.check()
    assert not plane.decided("server restarted")


@pytest.mark.slow
def test_imported_keys_outlive_the_primary_that_was_alone(world, plane):
    store = begin(world, plane)
    target = store.shards[1]
    dead = lose_replica(store, target)
    read_all(store)
    target.copies[0].kill()
    dead.restart()
    store.promote_with_loss("s1", dead)
    wait_for(lambda: store.transition().get("paused"), 30, "the transition to pause")
    target.copies[0].restart()
    store.want(store.shards)
    store.wish("resume")
    store.wait_applied()
    store.check()


@pytest.mark.slow
@pytest.mark.parametrize("grows", [True, False])
def test_keys_go_back_only_to_a_protected_server(world, plane, grows):
    store = begin(world, plane, grows=grows)
    home = store.shards[0 if grows else 1]
    ctl(store, "transition", "pause", "p")
    wait_for(lambda: store.transition()["paused"], 20, "the transition to pause")
    read_all(store)
    store.wish("abort")
    store.wait_phase("dual-r")
    lose_replica(store, home)
    new = home.new_copy().launch()
    if not grows:
        assert "first: twinringctl pool rollback p" in ctl(store, "status", "p", status=None)
        assert "pool rollback" in ctl(store, "replica", "add", "p", "s1", new.text, status=3)
        store.want(store.shards, moving=SLOWLY)  # as the rollback does
    ctl(store, "replica", "add", "--wait", "p", home.name, new.text)
    home.copies.append(new)
    store.want(store.shards[:1] if grows else store.shards)
    store.wait_applied()
    store.check()
    assert keys_of(new) == keys_of(home.copies[0])


@pytest.mark.slow
def test_two_copies_at_least_and_the_only_replica_dies(world, plane):
    store = begin(world, plane, write_copies_min=2)
    target = store.shards[1]
    target.copies[1].kill()
    wait_for(lambda: "replica add p s1" in ctl(store, "status", "p", status=None), 30, "advice")
    ctl(store, "replica", "add", "--wait", "p", "s1", target.new_copy().launch().text)
    finish(store)


@pytest.mark.slow
@pytest.mark.parametrize("which", [0, 1])
def test_a_first_replica_comes_and_takes_over_while_keys_move(world, plane, which):
    store = begin(world, plane, copies=(1, 1))
    store.writer.start()
    shard = store.shards[which]
    old, new = shard.copies[0], shard.new_copy().launch()
    ctl(store, "replica", "add", "--wait", "p", shard.name, new.text)
    ctl(store, "promote", "--wait", "p", shard.name)
    store.wait_writes()
    ctl(store, "replica", "remove", "--wait", "p", shard.name, old.text)
    store.wait_writes()
    assert store.transition()
    old.kill()
    shard.copies = [new]
    finish(store)


@pytest.mark.slow
def test_a_replica_with_keys_of_its_own_is_refused_while_keys_move(world, plane):
    store = begin(world, plane)
    target = store.shards[1]
    other = target.new_copy().launch()
    other.call("SET", "precious", 1)
    target.copies.append(other)
    store.want(store.shards, moving=SLOWLY)
    assert "has keys and is not an instance" in store.wait_rejected()
    assert other.call("GET", "precious") == bulk(b"1")
    target.copies.pop()
    store.want(store.shards)
    store.wait_applied()
    store.check()


@pytest.mark.slow
def test_an_edit_of_replicas_does_not_start_an_aborted_change_again(world, plane):
    store = begin(world, plane)
    ctl(store, "replica", "remove", "--wait", "p", "s1", store.shards[1].copies.pop().text)
    store.wish("abort")
    wait_for(lambda: store.transition()["back"], 20, "the way back")
    ctl(store, "pool", "set", "p", "moving.keys_per_s=0")
    plane.wait_status("undone", seconds=30)
    stays(lambda: not store.transition(), 1)
    store.ring = store.shards[:1]
    store.check()
