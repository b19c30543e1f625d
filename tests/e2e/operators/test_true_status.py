"""Pools that work must not be called broken, and a server's outlook must be true."""

import json

import pytest

from harness.env import wait_for
from harness.pools.incidents import ctl
from harness.processes.proxy import pool
from harness.processes.sentinels import Sentinel, copies, entry


@pytest.mark.parametrize("auto_eject_hosts", [False, True])
def test_a_server_that_the_file_ejects_does_not_return_by_itself(world, auto_eject_hosts):
    caches = world.memcached(2)
    described = pool("memcached", caches, auto_eject_hosts=auto_eject_hosts)
    described["servers"][1] = {"name": "s1", "host": caches[1].host, "port": caches[1].port,
                               "ejected": True}
    proxy = world.proxy({"p": described})
    for screen in (ctl("status", f"--socket={proxy.control_path}", expect=0).stdout,
                   proxy.http("/status.json")[1]):
        assert "until you remove its `ejected: true`" in screen
        assert "when it answers again" not in screen


def test_a_hand_over_from_sentinel_raises_no_alarm(world, plane):
    servers = copies(world, 2)
    sentinel = world.add(Sentinel(world, servers[0])).launch()
    plane.set_spec({"protocol": "redis", "mode": "storage", "sentinels": [sentinel.text],
                    "servers": [entry("s0", servers)]})
    plane.proxy(plane.agent(nanny=True))
    seen = []

    def run(*words):
        return ctl("--source", plane.source, "--run-dir", world.dir / "none", *words, expect=0)

    def status():
        told = json.loads(run("status", "--json").stdout)
        seen.append(told["pools"][0]["health"])
        return {**told["pools"][0], "nannies": told["nannies"]}

    wait_for(lambda: (now := status())["health"]["word"] == "OK" and now["nannies"], 60, "health")
    seen.clear()
    sentinel.kill()
    health = status()["health"]
    assert health["word"] == "AT RISK" and "no Sentinel names its master" in health["why"]
    run("pool", "set", "p", "sentinels=", "promoted_by=agent")
    wait_for(lambda: (now := status())["health"]["word"] == "OK"
             and now["promoted_by"] == "agent" and not now["votes"], 60, "protection")
    assert [h for h in seen if h["word"] in ("DEGRADED", "DOWN")] == []
    servers[0].pause()
    wait_for(lambda: status()["votes"], 60, "the nanny to notice a real failure")
