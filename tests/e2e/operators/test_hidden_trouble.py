"""Trouble that no error reply shows: restarts, lost hits, hidden failures, refused clients."""

import json
import re

import pytest

from harness.checkers.advice import KEYS, POOL, Client, Site, server_name
from harness.clients.web_page import show
from harness.env import wait_for
from harness.pools.incidents import ctl
from harness.processes.proxy import pool

GET_ALL = f"get {' '.join(KEYS)}\r\n".encode()


def test_restarts_and_lost_hits_are_told_once(world):
    """One server of four keeps its keys, so each multi-get still finds something."""
    servers = world.memcached(4)
    site = Site(world, servers, "memcached", nanny=True, hash="md5",
                pins={server_name(i): "in" for i in range(4)}).fill()
    site.add_host("web2", nanny=True)
    site.repeat(lambda c: c.mc(GET_ALL))

    def points_with_hits():
        reads = json.loads(site.proxy.http("/history.json")[1])["reads"]
        return sum(count > 0 for count in reads.get(POOL, {}).get("hits", []))
    wait_for(lambda: points_with_hits() >= 4, 60, "the usual share to be known", every=0.3)
    assert "warning" not in site.status()
    for server in servers[:3]:
        server.kill()
        server.restart()
    site.wait_text("hits are low", "on web1\n", "restarted, the last one at")
    wait_for(lambda: [len(a.get("restarts", [])) for a in json.loads(
        site.ctl("status", "--json"))["agents"]] == [3, 3], 30, "both nannies", every=0.3)
    log = site.wait_text("hits are low", *(f"restarted: {server_name(i)}" for i in range(3)),
                         read=site.log)
    assert (log.count("server restarted"), log.count("hits are low")) == (3, 1)
    assert set(site.pool()["restarted"]) == {server_name(i) for i in range(3)}
    assert re.search(r"pool_servers_restarted\{.*\} 3", site.agent.http("/metrics"))
    assert site.proxy.metric("twinring_pool_hits_collapsed") == 1
    assert site.proxy.stats()[POOL]["hits_collapsed"] == 1
    assert site.proxy.metric("twinring_pool_batch_misses_total") > 0
    site.fill()
    site.wait_text("collapse ended", read=site.log)
    assert "hits are low" not in site.status()


@pytest.mark.slow
def test_the_page_has_a_chart_of_hits(world, page):
    [server] = world.memcached(1)
    proxy = world.proxy({"p": pool("memcached", [server])}, threads=1)
    world.add(proxy.raw()).mc_set(b"k", b"v")
    world.add(Client(proxy, lambda c: c.mc(b"get k other\r\n"))).start()
    wait_for(lambda: json.loads(proxy.http("/history.json")[1])["reads"], 30, "a point")
    server.flush()
    show(page, proxy)
    label = 'return document.querySelector(".hit-chart:not([hidden]) svg")?.ariaLabel'
    wait_for(lambda: page.run(label) == "Hits went from 50 % to 0 %", 30, "the chart", every=0.3)


@pytest.mark.parametrize("on_error", ["miss", "error"])
def test_each_failed_read_counts_once(world, on_error):
    servers = world.memcached(2)
    proxy = world.proxy({"p": pool("memcached", servers, on_error=on_error)}, threads=1)
    c = world.add(proxy.raw())
    for key in KEYS:
        c.mc_set(key.encode(), b"v")
    direct = world.add(servers[0].raw())
    lost = next(key.encode() for key in KEYS if direct.mc_get(key.encode()))
    servers[0].kill()
    for count, read in enumerate([b"get %s\r\n" % lost, b"mg %s v k\r\n" % lost, GET_ALL], 1):
        assert (b"SERVER_ERROR" in c.mc(read)) == (on_error == "error")
        assert proxy.metric("twinring_pool_failed_requests_total") == count


def silent_server_without_a_gutter(world, on_error):
    """The proxy, a key of its silent server, and one of the server that answers."""
    servers = world.memcached(2)
    proxy = world.proxy({"p": pool("memcached", servers, on_error=on_error, gutter_ms=0,
                                   timeout_ms=1000, server_failure_limit=1)}, threads=1)
    c = world.add(proxy.raw())
    for key in KEYS:
        c.mc_set(key.encode(), b"v")
    direct = [world.add(server.raw()) for server in servers]
    lost, kept = (next(key.encode() for key in KEYS if d.mc_get(key.encode())) for d in direct)
    servers[0].pause()
    c.mc(b"get %s\r\n" % lost)
    return proxy, lost, kept


@pytest.mark.parametrize("on_error", ["miss", "error"])
def test_a_failed_read_is_no_hit(world, on_error):
    proxy, lost, kept = silent_server_without_a_gutter(world, on_error)
    world.add(proxy.raw()).mc(b"get %s %s\r\n" % (lost, kept))
    assert proxy.metric("twinring_pool_failed_reads_total") == (2 if on_error == "miss" else 3)
    world.add(Client(proxy, lambda c: [c.mc(b"get %s\r\n" % key) for key in (lost, kept)])).start()

    def has_half():
        [figures] = json.loads(proxy.http("/status.json")[1])["servers"]
        chart = json.loads(proxy.http("/history.json")[1])["reads"]["p"]
        assert 40 <= figures["hit_percent"] <= 60 and chart["misses"][-1] > 0, (figures, chart)
        return True
    wait_for(lambda: json.loads(proxy.http("/history.json")[1])["reads"], 30, "a point")
    wait_for(lambda: json.loads(proxy.http("/status.json")[1])["servers"][0]["hit_percent"]
             is not None and has_half(), 30, "half of the reads to hit", every=1)


def test_top_has_no_more_errors_than_requests(world):
    proxy, lost, _ = silent_server_without_a_gutter(world, "error")
    world.add(Client(proxy, lambda c: c.mc(b"get %s\r\n" % lost))).start()

    def failing():
        told = ctl("top", "--once", "--json", f"--socket={proxy.control_path}", expect=0).stdout
        traffic = json.loads(told)["pools"][0]["servers"][0]["traffic"]
        return traffic["errors_per_s"] > 1 and traffic
    traffic = wait_for(failing, 30, "errors")
    assert traffic["requests_per_s"] >= traffic["errors_per_s"]

    def point():
        chart = json.loads(proxy.http("/history.json")[1])["pools"]["p"]["s0"]
        return chart["errors"][-1] > 1 and (chart["requests"][-1], chart["errors"][-1])
    wait_for(lambda: "s0" in json.loads(proxy.http("/history.json")[1])["pools"]["p"], 30,
             "a point")
    requests, errors = wait_for(point, 30, "errors in the chart")
    assert requests >= errors


@pytest.mark.parametrize("limit, text", [({"client_connections": 3}, "`client_connections`"),
                                         ({}, "too many open files")])
def test_a_refused_client_fails_the_check(world, limit, text):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))}, threads=1,
                        listener_options=limit, nofile=128)
    check = ("status", "--check", f"--socket={proxy.control_path}")
    ctl(*check, expect=0)
    while world.add(proxy.raw()).mc(b"version\r\n").startswith(b"VERSION"):
        pass
    wait_for(lambda: text in ctl(*check, expect=1).stdout, 30, "the refusal", every=0.3)
