"""A host whose proxies and then its agent were stopped blocks no cache, and does not come back with
an old ring."""

import pytest

from harness.env import wait_for
from harness.processes.agent import spec
from harness.processes.units import read_unit


class Site:
    """A coordinator, and a host with one proxy. Pool p is a cache, pool q a store."""

    def __init__(self, world, plane, protocol="memcached"):
        self.plane, self.protocol = plane, protocol
        self.servers, self.stores = world.servers(protocol, 2), world.redis(2)
        self.use(slice(0, 1))
        plane.agent()
        self.relay = world.relay(plane.ensemble.servers[0].addr)
        self.agent = plane.agent_unstarted(coordinator=False)
        self.agent.options["source"] = plane.source.replace(plane.ensemble.hosts, self.relay.text)
        self.agent.launch()
        self.proxy = plane.proxy(self.agent, ("p", "q"))
        wait_for(lambda: (plane.state("q") or {}).get("labelled"), 10, "the store's labels")
        for name in "pq":
            plane.wait_status("ok", name)
        saved = self.agent.run_dir / f"{self.proxy.name}.sock.topology.labelled"
        wait_for(lambda: saved.exists() and b'"q"' in saved.read_bytes(), 10, "the proxy to follow")

    def use(self, part):
        self.plane.set_spec(spec(self.protocol, self.servers[part], transition="two_ring"))
        self.plane.set_spec(spec("redis", self.stores[part], mode="storage", transition="two_ring"),
                            "q")

    def stop(self):
        self.proxy.stop()
        self.agent.stop()

    def is_stopped(self):
        return self.plane.read(f"agents/{self.agent.id}").get("stopped", False)

    def serves(self, name):
        with self.proxy.raw(name) as c:
            if name == "q" or self.protocol == "redis":
                return c.resp("SET", "k", "v") == b"+OK\r\n"
            return c.mc(b"set k 0 0 1\r\nv\r\n") == b"STORED\r\n"


@pytest.mark.quick_cases("redis")
@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_a_cache_goes_on_and_a_store_waits(world, plane, protocol):
    site = Site(world, plane, protocol)
    ring = plane.state()["ring"]
    site.stop()
    site.use(slice(0, 2))
    wait_for(lambda: plane.state()["ring"] != ring and not plane.state().get("transition"), 30,
             "the cache's new ring")
    plane.wait_status("ok")
    assert plane.state("q")["transition"]["phase"] == "prepare"
    site.proxy.launch()
    assert site.serves("q") and not site.serves("p")
    site.agent.launch()
    wait_for(lambda: site.serves("p"), 10, "the cache to be served")
    assert len(site.proxy.ring()) == 2 and not site.is_stopped()


def test_after_a_reboot_the_agent_holds_back_its_saved_ring(world, plane):
    site = Site(world, plane)
    site.stop()
    for path in site.agent.run_dir.iterdir():
        path.unlink()
    site.relay.refuse()
    site.proxy.begin()
    site.agent.launch()
    wait_for(lambda: site.proxy.ready and site.serves("p"), 10, "the saved ring to be served")
    assert "the tree's back end has not confirmed the saved topology" in site.agent.log()


@pytest.mark.slow
def test_without_an_agent_the_cache_is_served_after_ten_seconds(world, plane):
    site = Site(world, plane)
    site.stop()
    site.proxy.launch()
    assert not site.serves("p")
    wait_for(lambda: site.serves("p"), 12, "the saved ring to be served")


def test_other_ends_release_nothing(world, plane):
    site = Site(world, plane)
    site.agent.stop()
    assert not site.is_stopped()
    site.proxy.stop()
    site.proxy.launch()
    assert site.serves("p")
    site.agent.launch()
    site.proxy.kill()
    site.agent.stop()
    assert not site.is_stopped()


def test_a_shutdown_stops_the_units_in_good_order():
    proxy, leave = read_unit("twinring-proxy"), read_unit("twinring-leave")
    assert "twinring-agent.service" in proxy["After"].split()
    assert "twinring-agent.service" in leave["After"].split()
    assert leave["Before"] == "twinring-proxy.service"
