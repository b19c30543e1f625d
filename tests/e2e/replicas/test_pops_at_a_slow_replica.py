"""The primary dies while a pop waits for a stalled replica, which then runs the pop and takes over.
The job then exists only in the primary's reply."""

import pytest

from harness.clients.wire import command, decode
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet, info, wait_for_rechecks

each_pop = pytest.mark.parametrize("pop", [("LPOP", "q"), ("BLPOP", "q", 0)], ids=["LPOP", "BLPOP"])


def pop_and_fail_over(world, plane, pop, gives_up=False):
    """Returns the fleet, and the client that has sent the pop."""
    fleet = Fleet(world, plane, timeout_ms=int(scaled(60000))).start()
    c = world.add(fleet.proxy.raw(timeout=scaled(60)))
    wait_for(lambda: c.resp("SET", "up", 1) == OK, patience(20), "a confirmed write")
    assert c.resp("RPUSH", "q", "first", "second") == b":2\r\n"
    primary, [replica] = fleet.primary(), fleet.replicas()
    fleet.agents[0].pause()  # else it may let the primary go on alone, or promote too early
    replica.pause()  # its kernel still takes the pop
    c.send(command(*pop))
    wait_for(lambda: primary.call("LLEN", "q") == b":1\r\n", 20, "the pop")
    wait_for_rechecks(primary)
    if gives_up:
        c.close()
        wait_for_rechecks(primary)
    offset = int(info(primary)["master_repl_offset"])
    primary.kill()
    wait_for(lambda: "marked down" in fleet.proxy.log(), 20, "the end of the connection")
    replica.resume()
    wait_for(lambda: int(info(replica)["master_repl_offset"]) >= offset, 20, "the replica's pop")
    fleet.agents[0].resume()
    fleet.wait_promoted(primary)
    return fleet, c


@each_pop
def test_the_job_reaches_its_worker(world, plane, pop):
    _, c = pop_and_fail_over(world, plane, pop)
    assert c.resp_raw().endswith(b"$5\r\nfirst\r\n")
    assert decode(c.resp("LRANGE", "q", 0, -1)) == [b"second"]


@each_pop
def test_the_job_of_a_worker_that_has_left_goes_back(world, plane, pop):
    fleet, _ = pop_and_fail_over(world, plane, pop, gives_up=True)
    wait_for(lambda: decode(fleet.primary().call("LRANGE", "q", 0, -1)) == [b"first", b"second"],
             patience(20), "the job")
    assert fleet.proxy.stats()["p"]["pops_lost"] == 0
