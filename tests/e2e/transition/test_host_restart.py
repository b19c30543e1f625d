"""A host restarts while keys move, as in a deploy."""

from harness.operated import OperatedPool

OK = b"+OK\r\n"


def test_it_serves_moving_keys_before_its_agents_first_regular_confirmation(world):
    old, new = world.redis(2)
    pool = OperatedPool(world, "redis", [old], mode="storage", lease_ms=3_600_000,
                        moving={"keys_per_s": 1}, agent_options={"confirm_ms": 600_000})
    world.add(pool.proxies[0].raw()).resp_all([("SET", f"k{i}", i) for i in range(500)])
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    host = [pool.agent, *pool.proxies]
    for process in host:
        process.kill()
    for process in host:
        process.launch()
    client = world.add(pool.proxies[0].raw())
    pool.wait(lambda: client.resp("SET", "k1", "new") == OK, "a lease")
