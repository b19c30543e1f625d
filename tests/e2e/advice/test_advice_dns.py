"""No screen advises a command that a pool with `dns` refuses."""

import json

import pytest

from harness.checkers.advice import Operator, Site, enters
from harness.env import wait_for
from harness.pools.dns_pool import needs_root
from harness.pools.headless import Headless, HeadlessSite, keep_reading, page_of
from harness.processes.proxy import Proxy
from harness.processes.servers import Redis

pytestmark = needs_root
OUT_OF_DNS = "start it again to bring it back. If it is gone for good, take it out of DNS"


def with_dead_server(world, site):
    site.wait_well()
    site.pods.servers[1].kill()
    keep_reading(world, site.proxy)


def test_a_dead_server_on_each_screen(world):
    site = HeadlessSite(world, Headless(world))
    with_dead_server(world, site)
    for screen in site.screens():
        assert "twinringctl replace" not in site.wait_text(OUT_OF_DNS, read=screen)


@pytest.mark.slow
@pytest.mark.short_timeouts
def test_a_silent_server_of_a_cache_with_a_gutter(world):
    """The advice comes with the ejection, after gutter_ms."""
    site = HeadlessSite(world, Headless(world), nanny=True, gutter_ms=10000, health={})
    site.wait_well()
    site.pods.servers[1].pause()
    keep_reading(world, site.proxy)
    said = site.wait_text(OUT_OF_DNS, read=lambda: site.here("top", "--once"))
    assert "twinringctl replace" not in said


def test_a_pool_with_a_list_of_servers_is_still_advised_to_replace(world):
    servers = world.memcached(2)
    site = Site(world, servers, "memcached").fill()
    servers[0].kill()
    site.write()
    site.find("REPLACE_DEAD", lambda: site.ctl("status", f"--socket={site.proxy.control_path}"))
    site.find("REPLACE_DEAD", lambda: json.dumps(page_of(site.proxy)).replace("\\\\", "\\"))
    assert not (world.dir / "tree/lock/origins").exists()


@pytest.mark.slow
def test_a_pool_that_gives_up_dns_is_advised_to_replace(world):
    site = HeadlessSite(world, Headless(world))
    with_dead_server(world, site)
    site.wait_text(OUT_OF_DNS, read=lambda: site.here("top", "--once"))
    site.ctl("pool", "set", "p", "dns=", "confirm_shrink_to=3",
             f"servers={json.dumps([server.text for server in site.pods.servers])}")
    site.wait_text("twinringctl replace p", read=lambda: site.here("top", "--once"))


def test_a_pool_in_a_proxys_own_file(world):
    pods = Headless(world)
    proxy = world.add(Proxy(world.dir, "proxy", {"p": {"dns": pods.source, "hash": "murmur"}}))
    proxy.argv = [*pods.dns.run, *proxy.argv]
    proxy.launch()
    pods.servers[1].kill()
    keep_reading(world, proxy)
    operator = Operator(world, "")
    for screen in (lambda: operator.ctl("status", f"--socket={proxy.control_path}"),
                   lambda: json.dumps(page_of(proxy))):
        assert "edit the proxy's file" not in operator.wait_text(OUT_OF_DNS, read=screen)


def test_a_refused_command_advises_no_other_refused_one(world):
    site = HeadlessSite(world, Headless(world, Redis), protocol="redis", mode="cache")
    site.wait_well()
    server = site.pods.servers[0].text
    for words in (["expand", "p", "127.0.0.8:1"],
                  ["expand", "p", "127.0.0.8:1", "127.0.0.9:1", "--dry-run"],
                  ["server", "rename", "p", server, "127.0.0.9:1", "--dry-run"],
                  ["replica", "remove", "p", server, server]):
        said = site.ctl(*words, expect=None)
        assert ": twinringctl " not in said.replace("usage: twinringctl", ""), said
    assert "take it out of DNS" in said


@enters("SPEAK_REDIS_CACHE")
def test_the_servers_are_redis(world):
    site = HeadlessSite(world, Headless(world, Redis), nanny=True)
    site.follow("SPEAK_REDIS_CACHE")

    def is_served():
        with site.proxy.raw() as c:
            return c.resp("SET", "k", "v") == b"+OK\r\n"
    wait_for(is_served, 60, "the pool to speak Redis")
