"""The primary dies between its reply to a pop and the replica's confirmation."""

import pytest

from harness.clients.wire import command, decode
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet

# The primary must reply within 200 ms, and stop within a second.
pytestmark = [pytest.mark.slow, pytest.mark.long, pytest.mark.alone]
each_pop = pytest.mark.parametrize("pop", [("LPOP", "q"), ("BLPOP", "q", 0)], ids=["LPOP", "BLPOP"])


def start(world, plane):
    fleet = Fleet(world, plane, timeout_ms=int(scaled(20000))).start()
    c = world.add(fleet.proxy.raw(timeout=scaled(60)))
    wait_for(lambda: c.resp("SET", "up", 1) == OK, patience(20), "a confirmed write")
    assert c.resp("RPUSH", "q", "first", "second") == b":2\r\n"
    return fleet, c


@each_pop
def test_the_job_reaches_its_worker(world, plane, pop):
    fleet, c = start(world, plane)
    primary, [replica] = fleet.primary(), fleet.replicas()
    with primary.raw() as direct:
        replica.pause()  # its kernel still takes the pop
        c.send(command(*pop))
        wait_for(lambda: direct.resp("LLEN", "q") == b":1\r\n", 20, "the pop", every=0)
        primary.pause()
    replica.resume()
    reply = decode(c.resp_raw())
    assert (reply if pop[0] == "LPOP" else reply[1]) == b"first"
    assert decode(c.resp("LRANGE", "q", 0, -1)) == [b"second"]
    assert fleet.primary() is replica


@each_pop
@pytest.mark.parametrize("gives_up", [False, True])
@pytest.mark.parametrize("is_saved", [True, False], ids=["saved", "not saved"])
def test_a_power_cut_repeats_a_job_only_if_no_disk_has_its_pop(world, plane, pop, gives_up,
                                                               is_saved):
    """As with a plain server, whose reply reaches the worker and whose disk may miss the pop."""
    fleet, c = start(world, plane)
    primary, [replica] = fleet.primary(), fleet.replicas()
    assert primary.call("SAVE") == OK
    fleet.agents[0].kill()
    with primary.raw() as direct:
        replica.pause()
        c.send(command(*pop))
        wait_for(lambda: direct.resp("LLEN", "q") == b":1\r\n", 20, "the pop", every=0)
        assert not is_saved or direct.resp("SAVE") == OK
        primary.kill()
    if gives_up:
        c.close()
    fleet.cut_power(primary, replica)
    jobs = [b"first"] * (1 if is_saved else 2) + [b"second"]
    assert gives_up or c.resp_raw().endswith(b"\r\n%s\r\n" % jobs.pop(0))
    other = world.add(fleet.proxy.raw(timeout=scaled(60)))
    wait_for(lambda: not gives_up or fleet.proxy.stats()["p"]["put_back"], patience(20), "the job")
    assert decode(other.resp("LRANGE", "q", 0, -1)) == jobs
