"""Clients that use one memcached key at the same time get the answers of one server, also while
the key moves."""

import pytest

from harness.duel import Duel


@pytest.mark.parametrize("phase", ["dual", "drain"])
@pytest.mark.parametrize("command", [b"incr k 1\r\n", b"ma k\r\n", b"append k 0 0 1\r\nx\r\n"])
def test_every_change_of_a_hot_key_counts_once(world, command, phase):
    clients, each = 32, 20
    d = Duel(world, "memcached")
    assert d.set(d.p, b"k", b"0")
    d.walk("prepare", "hold", "dual")
    if phase == "drain":
        assert d.get(d.p, b"k") == b"0"
        d.walk("drain")
    crowd = [world.add(d.proxies[i % 2].raw(timeout=30)) for i in range(clients)]
    for c in crowd:
        c.send(command * each)
    assert not [said for c in crowd for _ in range(each) if b"ERROR" in (said := c.mc())]
    total = clients * each
    assert d.get(d.q, b"k") == (b"0" + b"x" * total if b"append" in command else b"%d" % total)
