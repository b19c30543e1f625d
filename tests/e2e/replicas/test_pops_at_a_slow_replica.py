"""The primary dies while a pop waits for a stalled replica, which then runs the pop and takes over.
The job then exists only in the primary's reply."""

import pytest

from harness.clients.wire import command, decode
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, info, wait_for_rechecks
from harness.pools.replicated_store import Store

FIRST = b"$5\r\nfirst\r\n"
pops = [("LPOP", "q"), ("BLPOP", "q", 0), ("LMOVE", "q", "taken", "LEFT", "LEFT")]
each_pop = pytest.mark.parametrize("pop", pops, ids=lambda pop: pop[0])


def start(world, plane, servers=1):
    store = Store(world, plane, [2] * servers, 1, timeout_ms=int(scaled(60000)))
    c = world.add(store.proxy.raw(timeout=scaled(60)))
    wait_for(lambda: c.resp("SET", "up", 1) == OK, patience(20), "a confirmed write")
    return store, c


def pop_and_fail_over(store, shard, c, pop, gives_up=False):
    primary = shard.primary()
    [replica] = [copy for copy in shard.copies if copy is not primary]
    store.agent.pause()  # else it may let the primary go on alone, or promote too early
    replica.pause()  # its kernel still takes the pop
    c.send(command(*pop))
    wait_for(lambda: primary.call("LLEN", pop[1]) == b":1\r\n", 20, "the pop")
    wait_for_rechecks(primary)
    if gives_up:
        c.close()
        wait_for_rechecks(primary)
    offset = int(info(primary)["master_repl_offset"])
    primary.kill()
    wait_for(lambda: "marked down" in store.proxy.log(), 20, "the end of the connection")
    replica.resume()
    wait_for(lambda: int(info(replica)["master_repl_offset"]) >= offset, 20, "the replica's pop")
    store.agent.resume()
    wait_for(lambda: store.record(shard.name)["primary"] == replica.text, 30, "a promotion")


def elements(c, key):
    return decode(c.resp("LRANGE", key, 0, -1))


@each_pop
def test_the_job_reaches_its_worker(world, plane, pop):
    store, c = start(world, plane)
    assert c.resp("RPUSH", "q", "first", "second") == b":2\r\n"
    pop_and_fail_over(store, store.shards[0], c, pop)
    assert c.resp_raw().endswith(FIRST)
    assert elements(c, "q") == [b"second"]
    assert elements(c, "taken") == [b"first"] * ("taken" in pop)


@each_pop
def test_the_job_of_a_worker_that_has_left_goes_back(world, plane, pop):
    store, c = start(world, plane)
    assert c.resp("RPUSH", "q", "first", "second") == b":2\r\n"
    pop_and_fail_over(store, store.shards[0], c, pop, gives_up=True)
    other = world.add(store.proxy.raw(timeout=scaled(60)))
    wait_for(lambda: elements(other, "q") == [b"first", b"second"], patience(20), "the job")
    assert elements(other, "taken") == []
    assert store.proxy.stats()["p"]["pops_lost"] == 0


@pytest.mark.parametrize("gives_up", [False, True])
@pytest.mark.parametrize("phase", ["dual", "dual-r"])
def test_the_job_is_kept_while_keys_move(world, plane, phase, gives_up):
    """The queue is a key that moves: to s1, and after an abort back to s0."""
    store, c = start(world, plane, servers=2)
    store.want(store.shards, moving={"keys_per_s": 1})
    store.wait_phase("dual")
    store.wait_protected()
    keys = [f"q{i}" for i in range(40)]
    assert set(c.resp_all([("RPUSH", key, "first") for key in keys])) == {b":1\r\n"}
    key = decode(store.shards[1].primary().call("KEYS", "q*"))[0]
    if phase == "dual-r":
        store.wish("abort")
        store.wait_phase(phase)
    shard = store.shards[phase == "dual"]
    assert c.resp("RPUSH", key, "second") == b":2\r\n"
    wait_for(lambda: c.resp("LSET", key, 0, "first") == OK
             and shard.primary().call("LLEN", key) == b":2\r\n", 20, "the queue's move")
    pop_and_fail_over(store, shard, c, ("LPOP", key), gives_up)
    assert store.transition()["phase"] == phase
    assert gives_up or c.resp_raw() == FIRST
    other = world.add(store.proxy.raw(timeout=scaled(60)))
    wait_for(lambda: elements(other, key) == [b"first"] * gives_up + [b"second"], patience(20),
             "the queue")
    assert store.proxy.stats()["p"]["pops_lost"] == 0
