"""Writes that no client waits for, while their server pauses."""

import pytest
import yaml

from harness.env import wait_for
from harness.proxy import pool

DROPPED = "twinring_server_unheard_dropped_total"


def write_during_a_pause(world, count, size, pool_options=None, **proxy_options):
    """Returns the proxy, and how many values the paused server has afterwards."""
    fast, slow = world.memcached(2)
    pools = {name: pool("memcached", [server], timeout_ms=60_000) for name, server in
             [("fast", fast), ("slow", slow)]}
    pools["slow"].update(pool_options or {})
    path = world.dir / "routes.yml"
    path.write_text(yaml.safe_dump({
        "proxy": {"threads": 1, "stats": "127.0.0.1:0", "metrics": "127.0.0.1:0",
                  "control": str(world.dir / "control"), **proxy_options},
        "listeners": [{"listen": "127.0.0.1:0", "route": "r"}], "pools": pools,
        "routes": {"r": {"type": "AllFastestRoute",
                         "children": ["PoolRoute|fast", "PoolRoute|slow"]}}}))
    proxy = world.proxy(pools, config_path=path)
    slow.pause()
    with proxy.raw() as c:
        assert c.mc_set(b"first", b"v") == b"STORED\r\n" and c.silent(0.02)  # more than a burst
        for i in range(count):
            assert c.mc_set(b"k%d" % i, b"v" * size) == b"STORED\r\n"
    slow.resume()
    sent = count - proxy.metric(DROPPED)
    wait_for(lambda: int(slow.stats()["curr_items"]) == sent + 1, 10, "the queued writes")
    return proxy, sent


def test_a_short_pause_drops_nothing(world):
    proxy, arrived = write_during_a_pause(world, 20, 800_000)
    assert arrived == 20 and "are dropped" not in proxy.log()


@pytest.mark.parametrize("options,limit,least,most", [
    ({"unheard_max": "1m"}, "unheard_max", 2, 11),
    ({"memory_max": "8m"}, "unheard_max", 4, 22),
    ({"memory_max": "4m", "unheard_max": "1g"}, "half of memory_max", 4, 99),
    ({"pool_options": {"inflight_max": 6}}, "inflight_max", 5, 5)])
def test_the_log_names_the_limit_that_is_reached(world, options, limit, least, most):
    proxy, arrived = write_during_a_pause(world, 100, 100_000, **options)
    assert least <= arrived <= most
    assert proxy.log().count(f"and {limit} is reached: requests that no client waits for") == 1
