"""`broadcast_scripts` in a fleet: a script that succeeds has left no old value, whatever happens to
the pool. Each test has an agent, real servers and twinringctl."""

import pytest

from harness.clients.sweeps import ALL_GONE, GROUP, OTHERS, check_sweep, fill, left, sweep
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.pools.promotions import Fleet


def first_success(client):
    return wait_for(lambda: (said := sweep(client)).startswith(b":") and said, 60, "a success")


@pytest.mark.parametrize("end", ["finish", "abort"])
@pytest.mark.parametrize("mode", ["cache", "storage"])
def test_it_is_refused_while_keys_move(world, mode, end):
    servers = world.redis(3)
    pool = OperatedPool(world, "redis", servers[:2], {"keys_per_s": 1}, mode=mode,
                        broadcast_scripts=True)
    c, other = (world.add(proxy.raw()) for proxy in pool.proxies)
    check_sweep(c)
    fill(c)
    # No client moves these, so the transition cannot end before the test lets it.
    assert set(c.resp_all([("SET", f"idle:{i}", 1) for i in range(1000)])) == {b"+OK\r\n"}
    assert "broadcast_scripts" in pool.warnings("expand", "p", servers[2].text, "s2")
    pool.wait_phase("dual")
    fill(c)  # writes move their keys
    assert servers[2].call("KEYS", "wp:posts:*") != b"*0\r\n"
    assert sweep(c).startswith(b"-TRYAGAIN ") and left(c) == len(GROUP)
    if end == "abort":
        pool.abort()
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    first_success(c)
    assert (left(c), left(other), left(c, OTHERS)) == (0, 0, len(OTHERS))
    pool.wait_at_rest("undone" if end == "abort" else "ok")
    assert left(c) == 0
    check_sweep(other)


@pytest.mark.parametrize("mode", ["cache", "storage"])
def test_it_fails_from_an_ejection_until_the_return(world, mode):
    pool = OperatedPool(world, "redis", world.redis(3), mode=mode, broadcast_scripts=True)
    c = world.add(pool.proxies[0].raw())
    fill(c)
    pool.ctl("server", "eject", "p", "s1", "--lose-keys")
    pool.wait(lambda: pool.proxies[0].shown()["pools"]["p"]["servers"][1].get("ejected"), "it")
    if mode == "cache":
        wait_for(lambda: fill(c) is None, 30, "the other servers to take over")
    assert sweep(c) == b"-UNAVAILABLE server is marked down (server s1)\r\n"
    pool.ctl("server", "restore", "p", "s1")
    said = first_success(c)
    assert mode == "cache" or said == ALL_GONE
    pool.wait_at_rest()
    assert left(c) == 0


@pytest.mark.parametrize("how", ["planned", "death"])
def test_a_promoted_replica_has_no_old_value_and_runs_the_next_script(world, plane, how):
    fleet = Fleet(world, plane, servers=2, copies=3, broadcast_scripts=True, timeout_ms=30000,
                  reads="replicas").start()
    c = world.add(fleet.proxy.raw())
    wait_for(lambda: fill(c) is None, 30, "the first writes")
    assert sweep(c) == ALL_GONE and left(c) == 0
    fill(c)
    old = fleet.primary()
    if how == "planned":
        fleet.wish()
    else:
        old.kill()
    first_success(c)
    fleet.wait_promoted(old)
    assert left(c) == 0
    wait_for(lambda: fill(c) is None, 30, "writes at the new primary")
    assert sweep(c) == ALL_GONE and left(c) == 0


def test_it_outlives_a_restart_of_agent_and_proxy(world):
    pool = OperatedPool(world, "redis", world.redis(2), mode="cache")
    pool.ctl("pool", "set", "p", "broadcast_scripts=true", "--wait")
    for process in (pool.agent, pool.proxies[0]):
        pool.upgrade(process)
    check_sweep(world.add(pool.proxies[0].raw()))
