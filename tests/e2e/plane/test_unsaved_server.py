"""A Redis that cannot save refuses PING and writes, but serves reads. So it stays in the ring."""

import pytest

from harness.env import wait_for
from harness.pools.gutter import key_at
from harness.processes.agent import spec


@pytest.mark.parametrize("mode", ["cache", "storage"])
def test_its_keys_stay_readable(world, plane, mode):
    full, dead, _ = servers = world.redis(3)
    plane.set_spec(spec("redis", servers, mode=mode, timeout_ms=20000, transition="two_ring"))
    agent = plane.agent(nanny=True)
    plane.wait_status("ok")
    proxy = plane.proxy(agent)
    client, key = world.add(proxy.raw()), key_at(proxy, "s0")
    assert client.resp("SET", key, "v") == b"+OK\r\n"
    (world.dir / "dump.rdb").mkdir()  # no snapshot can take its place
    full.call("CONFIG", "SET", "save", "3600 1")
    full.call("BGSAVE")
    wait_for(lambda: full.call("PING").startswith(b"-MISCONF"), 20, "the failed snapshot")
    dead.kill()
    wait_for(lambda: plane.decided("ejected"), 60, "an ejection")
    assert [entry["server"] for entry in plane.decided("ejected")] == ["s1"]
    assert not plane.names("pools/p/votes/s0")
    assert client.resp("GET", key) == b"$1\r\nv\r\n"
    assert client.resp("SET", key, "w").startswith(b"-MISCONF")
