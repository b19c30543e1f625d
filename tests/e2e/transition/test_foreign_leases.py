"""A move puts empty placeholders on a memcached. A proxy that has not heard of that move, because
it has lost its agent, must not return them as values."""

import pytest

from harness.pools.operated import OperatedPool


def crash(cache):
    cache.agent.kill()
    cache.proxies[0].kill()
    cache.proxies[0].launch()


@pytest.mark.parametrize("fault", [crash, lambda cache: cache.agent.pause()],
                         ids=["crash", "stalled agent"])
def test_a_placeholder_is_a_miss_and_an_empty_value_is_a_hit(world, fault):
    server, = world.memcached(1)
    cache = OperatedPool(world, "memcached", [server], lease_ms=3_600_000)
    direct = world.add(server.raw())
    direct.mc_set(b"empty", b"")
    direct.mc_set(b"full", b"v")
    assert direct.mc(b"mg moving N600\r\n") == b"HD W\r\n"
    fault(cache)
    client = world.add(cache.proxies[0].raw())
    cache.wait(lambda: client.mc_get(b"moving") is None, "the proxy to miss its agent")
    for verb in b"get", b"gets", b"gat 600", b"gats 600":
        assert client.mc(verb + b" moving\r\n") == b"END\r\n"
        assert (client.mc(verb + b" moving empty full moving absent empty\r\n")
                == client.mc(verb + b" empty full empty\r\n"))
    assert client.mc(b"get empty moving full\r\n") == direct.mc(b"get empty full\r\n")
    assert client.mc(b"mg moving v k O7\r\n") == b"EN kmoving O7\r\n"
    assert client.send(b"mg empty v\r\n").until(b"\r\n\r\n") == b"VA 0\r\n\r\n"
    assert client.send(b"mg moving v N30\r\n").until(b"\r\n\r\n") == b"VA 0 Z\r\n\r\n"


def test_a_proxy_with_its_agent_asks_nothing_more(world):
    server, = world.memcached(1)
    cache = OperatedPool(world, "memcached", [server], lease_ms=3_600_000)
    client = world.add(cache.proxies[0].raw())
    client.mc_set(b"empty", b"")

    def reads_once():
        before = cache.proxies[0].metric("twinring_server_requests_total")
        assert client.mc_get(b"empty") == b""
        return cache.proxies[0].metric("twinring_server_requests_total") == before + 1

    cache.wait(reads_once, "a read without a check")
