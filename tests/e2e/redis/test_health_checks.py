"""PING and INFO tell a load balancer whether the proxy's requests are served."""

import urllib.request

import pytest

from harness.env import patience, scaled, wait_for
from harness.pools.promotions import Fleet
from harness.processes.proxy import pool

PONG = b"+PONG\r\n"


def is_master(c):
    return b"role:master" in c.resp("INFO", "replication")


def fail_requests(c):
    assert all(c.resp("SET", f"key-{i}-x", 1).startswith(b"-") for i in range(60))


@pytest.mark.parametrize("count, options", [(1, {"distribution": "single"}), (3, {"hash": "md5"})])
def test_they_fail_while_all_servers_are_down(world, count, options):
    servers = world.redis(count)
    proxy = world.proxy({"p": pool("redis", servers, on_error="error", **options)}, threads=2)
    with proxy.raw() as busy, proxy.raw() as idle:
        for server in servers:
            busy.resp_all([("SET", f"key-{i}-x", 1) for i in range(60)])
            assert idle.resp("PING") == PONG and is_master(idle)
            server.kill()
        fail_requests(busy)
        for c in (busy, idle):
            assert c.resp("PING").startswith(b"-UNAVAILABLE")
            assert c.resp("PING", "echo").startswith(b"-UNAVAILABLE")
        assert not is_master(busy)
        with urllib.request.urlopen(f"http://{proxy.ready['metrics']}/healthz") as answer:
            assert answer.status == 200
        for server in servers:
            server.restart()
        for c in (busy, idle):
            wait_for(lambda c=c: c.resp("PING", "echo") == b"$4\r\necho\r\n", 20, "the return")
            assert is_master(c)


@pytest.mark.slow
def test_with_replicas_they_fail_only_when_requests_no_longer_wait(world, plane):
    fleet = Fleet(world, plane, distribution="single", timeout_ms=3600000).start()
    primary, [replica] = fleet.primary(), fleet.replicas()
    fleet.agents[0].pause()
    primary.kill()
    wait_for(lambda: fleet.proxy.stats()["p"]["s0"]["no_primary"], patience(10), "the loss")
    with fleet.proxy.raw(timeout=scaled(60)) as c:
        assert c.resp("PING") == PONG and is_master(c)
        replica.kill()
        wait_for(lambda: c.resp("PING").startswith(b"-TRYAGAIN"), patience(30), "the failure")
        assert not is_master(c) and c.resp("GET", "k").startswith(b"-TRYAGAIN")
