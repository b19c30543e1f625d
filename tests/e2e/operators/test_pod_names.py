"""Screens name the pod beside the address of a server that comes from DNS."""

import json

import pytest

from harness.env import wait_for
from harness.pools.dns_pool import needs_root
from harness.pools.headless import SERVICE, Headless, HeadlessSite, keep_reading, page_of

pytestmark = needs_root


def named_pods(world):
    pods = Headless(world)
    pods.dns.pointers = {server.host: [f"twinring-cache-{i}.{SERVICE}"]
                         for i, server in enumerate(pods.servers)}
    return pods


def wait_pods(site, expected):
    """expected: {server process: pod}"""
    def there():
        pool = json.loads(site.here("status", "--json"))["pools"][0]
        assert pool.get("pods") == {server.text: pod for server, pod in expected.items()}
        return True
    wait_for(there, 60, "the names of the pods", every=0.2)


def wait_all_named(site):
    wait_pods(site, {s: f"twinring-cache-{i}" for i, s in enumerate(site.pods.servers)})


def test_each_screen_names_the_pod_that_is_dead(world):
    site = HeadlessSite(world, named_pods(world))
    wait_all_named(site)
    dead = site.pods.servers[1]
    dead.kill()
    keep_reading(world, site.proxy)
    for screen in site.screens():
        site.wait_text(f"{dead.text} (twinring-cache-1) does not answer", read=screen)
    for i, server in enumerate(site.pods.servers):
        assert f"p {server.text} {server.text} (twinring-cache-{i}) 1 " in site.here("servers")
        assert f" twinring-cache-{i} {server.text} " in site.here("top", "--once")
    expected = {s.text: f"twinring-cache-{i}" for i, s in enumerate(site.pods.servers)}
    for pools in (json.loads(site.here("servers", "--json")),
                  json.loads(site.here("top", "--once", "--json"))["pools"],
                  wait_for(lambda: page_of(site.agent).get("servers"), 30, "the agent's page"),
                  page_of(site.proxy)["servers"]):
        assert {s["server"]: s["pod"] for s in pools[0]["servers"]} == expected


def test_a_command_has_only_the_address(world):
    site = HeadlessSite(world, named_pods(world))
    wait_all_named(site)
    server = site.pods.servers[0].text
    site.ctl("server", "eject", "p", server)
    said = site.wait_text(f"{server} (twinring-cache-0) is out")
    assert site.find("RESTORE", said) == f"twinringctl server restore p {server}"
    assert f"restore p {server}\n" in said


def test_only_a_proper_name_counts(world):
    pods = Headless(world)
    first, second, third = pods.servers
    pods.dns.pointers = {first.host: ["127-0-0-2.metrics.test", f"cache-0.{SERVICE}"],
                         second.host: ["\x1b[2J<b>$(id) x.test", f"cache-1.{SERVICE}"],
                         third.host: None}
    site = HeadlessSite(world, pods)
    wait_pods(site, {first: "cache-0", second: "cache-1"})
    site.wait_well()
    assert f"p {third.text} {third.text} 1 " in site.here("servers")


def test_top_keeps_the_end_of_a_long_name(world):
    pods = Headless(world)
    server, name = pods.servers[0], "a-release-with-a-long-name-twinring-cache-0"
    pods.dns.pointers = {server.host: [f"{name}.{SERVICE}"]}
    site = HeadlessSite(world, pods)
    site.wait_text(f"-twinring-cache-0 {server.text} ", " up ",
                   read=lambda: site.here("top", "--once"))


@pytest.mark.slow
def test_a_name_outlasts_its_record_and_the_coordinator(world):
    site = HeadlessSite(world, named_pods(world))
    wait_all_named(site)
    first, second, third = site.pods.servers
    site.agent.kill()
    site.pods.dns.pointers = {third.host: [f"other-7.{SERVICE}"]}
    site.agent.launch()
    wait_pods(site, {first: "twinring-cache-0", second: "twinring-cache-1", third: "other-7"})

    site.pods.dns.pointers = {second.host: [f"other-8.{SERVICE}"]}
    wait_pods(site, {first: "twinring-cache-0", second: "other-8", third: "other-7"})
    site.pods.dns.names[SERVICE].remove(first.host)
    wait_pods(site, {second: "other-8", third: "other-7"})
