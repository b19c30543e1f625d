"""A proxy has lost its agent while memcached keys move. Other hosts may give the source up and
delete a key meanwhile, so its reads must not copy that key to the new server."""

import pytest

from harness.operated import OperatedPool

KEYS = [b"key%d" % (i * 7919) for i in range(3000)]


@pytest.mark.parametrize("fault, mend", [("kill", "launch"), ("pause", "resume")])
def test_reads_find_keys_and_copy_none_until_the_agent_is_back(world, fault, mend):
    old, new = world.memcached(2)
    pool = OperatedPool(world, "memcached", [old], moving={"bytes_per_s": 1}, lease_ms=3_600_000)
    client, target = world.add(pool.proxies[0].raw()), world.add(new.raw())
    for key in KEYS:
        client.mc_set(key, key)
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    pool.ctl("transition", "pause", "p")
    pool.wait(lambda: pool.transition()["paused"], "the pause")
    unmoved = iter([key for key in KEYS if target.mc_get(key) is None])
    wrong = []

    def a_read_copies():
        key = next(unmoved)
        if client.mc_get(key) != key:
            wrong.append(key)
        return target.mc_get(key) is not None

    pool.wait(a_read_copies, "a copy")
    getattr(pool.agent, fault)()
    pool.wait(lambda: not a_read_copies(), "the end of copies")
    assert not any(a_read_copies() for _ in range(50))
    assert client.mc_get(b"absent") is None
    key = next(unmoved)
    cas = client.mc(b"gets %s\r\n" % key).split()[4]
    assert client.mc(b"cas %s 0 0 1 %s\r\nx\r\n" % (key, cas)) == b"STORED\r\n"
    getattr(pool.agent, mend)()
    pool.wait(a_read_copies, "copies to go on")
    assert wrong == []
