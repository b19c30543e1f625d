"""A promotion changes all databases of a Redis, so two pools cannot share its replicas."""

import pytest

from harness.env import wait_for
from harness.pools.promotions import Fleet
from harness.processes.agent import spec
from harness.processes.ctl import ctl


def second_pool(fleet, **options):
    """Database 1 of the same servers."""
    fleet.plane.set_spec({**spec("redis", []), **fleet.options, "servers": [fleet.entry("s0")],
                          "redis_db": 1, **options}, "q")


@pytest.mark.parametrize("is_edit", [False, True], ids=["new", "edited"])
def test_a_second_database_is_refused(world, plane, is_edit):
    fleet = Fleet(world, plane).start()
    if is_edit:
        other = world.redis(1)[0]
        entry = {"name": "s0", "host": other.host, "port": other.port}
        second_pool(fleet, servers=[entry])
        plane.wait_status("ok", "q")
        second_pool(fleet, servers=[{**entry, "replicas": [fleet.replicas()[0].text]}])
    else:
        second_pool(fleet)
    assert "is used by pool p, too" in plane.wait_status("rejected", "q")["rejected"]["why"]


def test_a_recovered_pool_may_share_replicas(world, plane):
    """`recover` applies each pool's spec, even one that was rejected for sharing replicas."""
    fleet = Fleet(world, plane).start()
    second_pool(fleet, servers=[f"{world.redis(1)[0].text}:1 s0"])
    plane.wait_status("ok", "q")
    second_pool(fleet)
    assert "is used by pool p, too" in plane.wait_status("rejected", "q")["rejected"]["why"]
    ctl("--source", plane.source, "recover")
    wait_for(lambda: any("used by pool p, too: a promotion" in text
                         for text in plane.status("q")["warnings"]), 30, "the warning")
    plane.wait_status("ok", "q", seconds=30)
