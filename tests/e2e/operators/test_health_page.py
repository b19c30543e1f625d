"""The web page in an incident, in a real browser.

TWINRING_PICTURES=FOLDER also keeps a picture: `make pictures`."""

import json
import time

from harness.clients.web_page import PICTURES, keep_pictures, servers, show, wait_summary
from harness.env import wait_for
from harness.pools.incidents import PATIENT, REFUSALS, Hosts, RefusingRedis, Writer, ctl
from harness.processes.proxy import pool
from shop import Shop

STORE = {"mode": "storage", "transition": "two_ring"}
STATE, ERRORS = 2, 4  # columns of a pool's table


def wait_banner(page, color, word, *texts):
    def there():
        text = wait_summary(page, color, word, 40)
        assert all(part in text for part in texts), text
        return text
    return wait_for(there, 40, f"the banner to say {texts}", every=0.2)


def pool_names(page):
    return page.run("return [...document.querySelectorAll('.pool h2')].map((h) => h.innerText)")


def wait_error_rates(page, name, server):
    wait_for(lambda: servers(page, name)[server][ERRORS] not in ("–", "0")
             and page.text(f'[data-pool="{name}"] dd.errors') not in ("–", "0"), 20, "error rates")


def test_a_lone_proxy_shows_each_refusal(world, page):
    refusing = RefusingRedis(world)
    proxy = world.proxy({"p": pool("redis", [refusing], timeout_ms=PATIENT["timeout_ms"])})
    Writer(world, proxy, ["p"])
    show(page, proxy)
    for error in REFUSALS:
        wait_banner(page, "green", "OK")
        refusing.begin(error)
        wait_banner(page, "red", "DEGRADED", "p: s0 ", f"-{error}", ", since ")
        assert servers(page, "p")["s0"][STATE].startswith("failing")
        wait_error_rates(page, "p", "s0")
        refusing.end()
    wait_banner(page, "green", "OK")


def test_the_worst_problem_is_in_the_banner(world, plane, page):
    """Charts have their history at the first look. A dead proxy comes before a harmless server."""
    caches, refusing = world.memcached(3), RefusingRedis(world)
    hosts = Hosts(world, plane, {"cache": ("memcached", caches, {}),
                                 "store": ("redis", [*world.redis(2), refusing], STORE)},
                  nanny=True)
    for proxy in hosts.proxies:
        Writer(world, proxy, ["store"], every=0.05)
    world.add(Shop(hosts.proxies[0].addr("cache"))).start()
    if PICTURES:
        time.sleep(30)
    caches[1].kill()
    hosts.wait_status("s1 is out", expect=1)
    refusing.begin("OOM")

    def has_history():
        errors = json.loads(hosts.proxies[0].http("/history.json")[1])["pools"]["store"]["s2"]
        return sum(n > 0 for n in errors["errors"]) >= (10 if PICTURES else 4)
    wait_for(has_history, 60, "some history", every=0.5)
    show(page, hosts.agents[0])
    points = wait_for(lambda: page.run("""
        const chart = document.querySelector('[data-pool="store"] tbody tr:nth-child(3) .chart');
        return chart && [".line", ".failed"].map((c) =>
            chart.querySelector(c).getAttribute("d").split("L").length)"""), 20, "the first look")
    assert min(points) >= 4
    wait_banner(page, "red", "DEGRADED", "store: s2 is out of memory", "% of requests fail")
    assert pool_names(page) == ["store", "cache"]
    wait_error_rates(page, "store", "s2")
    keep_pictures(page, "failing-store")

    refusing.end()
    wait_banner(page, "red", "DEGRADED", "cache: s1 is out since ")
    hosts.proxies[1].kill()
    wait_banner(page, "red", "DEAD PROXY", f"host web2: proxy {hosts.proxies[1].name} is dead")
    assert page.rows("#proxies")[1][2].startswith("dead since ")


def test_without_zookeeper_the_pools_of_this_host_stay(world, plane, page):
    """Also for a page that is opened only then, and with what clients get now."""
    refusing = RefusingRedis(world)
    way = world.relay(plane.ensemble.servers[0].addr)
    hosts = Hosts(world, plane, {"p": ("redis", [refusing], STORE)}, 0)
    agent = plane.agent_unstarted()
    agent.options["source"] = source = f"zk:{way.text}{plane.chroot}"
    proxy = plane.proxy(agent.launch())
    hosts.wait_well()
    Writer(world, proxy, ["p"])
    way.refuse()
    way.drop_all()
    show(page, agent)
    wait_banner(page, "red", "NO STORE")
    assert pool_names(page) == ["p"] and servers(page, "p")["s0"][STATE] == "up"
    refusing.begin("OOM")
    wait_banner(page, "red", "DEGRADED", "p: s0 is out of memory")
    wait_error_rates(page, "p", "s0")
    assert "does not answer. Proxies keep" in page.text("#host-problems")
    told = ctl("--source", source, "--run-dir", agent.run_dir, "--timeout", 1, "status", "--check",
               expect=5)
    assert told.stdout.startswith("p  DEGRADED  s0 is out of memory")


def test_no_false_alarm(world, plane, page):
    """A silent host, and a new address that is down. A second dead server is a true one."""
    caches, (old, new) = world.memcached(5), world.redis(2)
    capped = {"ejection": {"cap_percent": 20, "min_interval_ms": 100}}
    hosts = Hosts(world, plane, {"cache": ("memcached", caches, capped),
                                 "store": ("redis", [old], {**STORE, "preconnect": True})},
                  nanny=True)
    show(page, hosts.agents[0])
    hosts.agents[1].stop()
    wait_banner(page, "yellow", "ATTENTION", "host web2 is silent")
    assert page.run("return [...document.querySelectorAll('.pool .word')].map((p) => p.innerText)"
                    ) == ["OK", "OK"]
    hosts.agents[1].launch()
    new.kill()
    hosts.ctl("replace", "store", "s0", new.text, expect=0)
    wait_for(lambda: hosts.proxies[0].metric("twinring_server_tko_workers", pool="store") == 1
             and "waits: " in page.text('[data-pool="store"] .lines'), 30, "the new address")
    wait_banner(page, "yellow", "MOVING")
    assert servers(page, "store")["s0"][STATE] == "up"
    caches[0].kill()
    wait_banner(page, "red", "DEGRADED", "cache: s0 is out since ")
    caches[1].kill()
    wait_banner(page, "red", "DEGRADED", "cache: s1 does not answer", "exceed the cap of 20 %")
