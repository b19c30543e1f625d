"""The web page, as a reader sees it in a real browser: quiet pools, a ring that grows, a dead server.

TWINRING_PICTURES=FOLDER also keeps pictures, after some traffic: `make pictures`."""

import http.client
import json
import subprocess
import time

import pytest
from pymemcache.client.base import Client as Memcache

from harness.clients.web_page import PICTURES, keep_pictures, servers, wait_summary
from harness.env import scaled, wait_for
from harness.processes import agent as agents
from harness.processes.agent import Agent, spec
from harness.processes.pairs import Pair
from harness.processes.proxy import pool
from shop import KEYS, Shop


def wait_figures(browser, pool_name):
    """The same, once each server has answered something in the last second."""
    def there():
        rows = servers(browser, pool_name)
        return all(row[3] not in ("–", "0") for row in rows.values()) and rows
    return wait_for(there, 10, "figures")


def arcs(browser, pool_name):
    """Of each server in the ring: (what it will have, what it has by now), in per cent."""
    return browser.run("""
        const length = (circle) => parseFloat(circle.getAttribute("stroke-dasharray"));
        return [...document.querySelectorAll(`[data-pool="${arguments[0]}"] .arcs g`)]
            .map((g) => [...g.children].map(length))""", pool_name)


def unfolded(browser):
    """The pools whose servers a reader sees."""
    return browser.run("""return [...document.querySelectorAll(".pool")]
        .filter((p) => p.querySelector(".servers").offsetHeight > 0).map((p) => p.dataset.pool)""")


def unfold(browser, pool_name):
    browser.run("document.querySelector(arguments[0]).click()", f'[data-pool="{pool_name}"] .fold')


def get(address, path, **headers):
    connection = http.client.HTTPConnection(address, timeout=10)
    connection.request("GET", path, headers=headers)
    answer = connection.getresponse()
    body = answer.read()
    connection.close()
    return answer, body


# --- a proxy alone -------------------------------------------------------------------------------

def test_a_lone_proxy_shows_itself(world, browser):
    """Its servers and what they do; a name is only text; a narrow window needs no scrolling."""
    caches = world.memcached(3)
    proxy = world.proxy({"cache": pool("memcached", caches, names=["c1", "c2", "<b>c3</b>"],
                                       server_failure_limit=1, server_retry_timeout_ms=200)})
    shop = world.add(Shop(proxy.addr()))
    shop.start()
    browser.complaints()
    browser.open(f"http://{proxy.ready['metrics']}/")
    assert wait_summary(browser, "green", "OK") == "1 pool, all servers answer"
    rows = wait_figures(browser, "cache")
    assert list(rows) == ["c1", "c2", "<b>c3</b>"]
    assert sum(float(r[1]) for r in rows.values()) == pytest.approx(100, abs=0.2)
    assert all(r[2] == "up" and int(r[3].replace(",", "")) > 0 for r in rows.values())
    for scheme, paper in (("light", "rgb(246, 247, 249)"), ("dark", "rgb(17, 21, 27)")):
        browser.look(360, 700, scheme)
        assert browser.run("return getComputedStyle(document.body).backgroundColor") == paper
        assert browser.run("return document.documentElement.scrollWidth") <= 360
    browser.look()

    caches[1].kill()
    text = wait_summary(browser, "red", "DEGRADED")
    assert text.startswith("cache: c2 does not answer"), text
    assert servers(browser, "cache")["c2"][2].startswith("failing")
    assert browser.text('[data-pool="cache"] .ring .big') == "2 of 3"
    caches[1].start()
    wait_summary(browser, "green", "OK")

    # Made up, as nothing is slow here. In one script: the next answer takes it away again.
    slow, hot = browser.run("""
        fillPage({...arguments[0], usage: {slow_servers: {},
            slow: [{at_ms: 1, pool: "cache", command: "get", key: "<i>k</i>", server: "c1", took_us: 51000,
                    server_us: 50000}],
            hot: [{pool: "cache", key: "user:1", server: "c2", per_s: 1200, percent: 12.5}]}});
        return ["#slow", "#hot"].map((id) =>
            [...document.querySelectorAll(id + " tbody td")].map((td) => td.innerText));""",
                            json.loads(get(proxy.ready["metrics"], "/status.json")[1]))
    assert slow[0].startswith("get <i>k</i>\ncache · c1 · ") and slow[1:] == ["51.00", "50.00"]
    assert hot == ["user:1\ncache · c2", "1,200", "12.5"]
    assert browser.text("#scope p") == "Rates, times and keys are only those of this proxy."
    assert not browser.complaints()

    proxy.kill()
    assert "does not answer" in wait_summary(browser, "red", "NO ANSWER")
    browser.open("about:blank")


def test_no_other_site_reads_it(world):
    """Neither by a name that leads to our address, nor as part of a page of its own."""
    proxy = world.proxy({"cache": pool("memcached", world.memcached(1))})
    address = proxy.ready["metrics"]
    answer, body = get(address, "/status.json", Host="attacker.example")
    assert answer.status == 403 and b"cache" not in body
    answer, body = get(address, "/status.json", Origin="http://attacker.example")
    assert answer.status == 200 and json.loads(body)["from"] == "proxy"
    assert answer.getheader("Access-Control-Allow-Origin") is None
    assert answer.getheader("Cross-Origin-Resource-Policy") == "same-origin"
    assert "frame-ancestors 'none'" in answer.getheader("Content-Security-Policy")


# --- an agent ------------------------------------------------------------------------------------

def told_by_ctl(plane, agent):
    """What `twinringctl status --json` prints."""
    tool = agents.AGENT.with_name("twinringctl")
    done = subprocess.run([tool, "--source", plane.source, "--run-dir", agent.run_dir, "status",
                           "--json"], capture_output=True, timeout=60, check=True)
    return json.loads(done.stdout)


def test_a_ring_grows_and_a_server_dies(world, plane, browser):
    """The same words and numbers as twinringctl has, while it happens."""
    caches, stores = world.memcached(4), world.redis(2)
    names = ["cache1", "cache2", "cache3", "cache4"]
    wanted = spec("memcached", caches, transition="two_ring", moving={"keys_per_s": 25},
                  server_failure_limit=2, server_retry_timeout_ms=200)
    four = pool("memcached", caches, names=names)["servers"]
    plane.set_spec({**wanted, "servers": four[:3]}, "sessions")
    plane.set_spec({**spec("redis", stores),
                    "servers": pool("redis", stores, names=["cart1", "cart2"])["servers"]}, "carts")
    agent = plane.agent(id="web1", nanny=True)
    proxy = plane.proxy(agent, ("sessions", "carts"))
    for name in ("sessions", "carts"):
        plane.wait_status("ok", name)
    client = Memcache(proxy.addr("sessions"), timeout=10, default_noreply=False)
    client.set_many({key: "x" for key in KEYS})
    client.close()
    world.add(Shop(proxy.addr("sessions"))).start()

    browser.complaints()
    browser.open(f"http://{agent.ready['metrics']}/")
    text = wait_summary(browser, "green", "OK")
    assert text == "2 pools, 1 proxy on 1 host, all up to date"
    assert browser.run("return [...document.querySelectorAll('.pool h2')].slice(0, 2).map("
                       "(h) => h.innerText)") == ["carts", "sessions"]
    assert unfolded(browser) == []
    unfold(browser, "sessions")
    rows = wait_figures(browser, "sessions")
    assert unfolded(browser) == ["sessions"]
    assert [r[2] for r in rows.values()] == ["up"] * 3
    assert browser.rows("#proxies") == [["web1", proxy.name, "up to date"]]

    def same_document():
        document = json.loads(get(agent.ready["metrics"], "/status.json")[1])
        assert document["status"] == told_by_ctl(plane, agent)
        return True
    wait_for(same_document, 10, "page and twinringctl to agree")
    if PICTURES:
        time.sleep(40)
    keep_pictures(browser, "quiet")

    plane.set_spec({**wanted, "servers": four}, "sessions")
    wait_summary(browser, "yellow", "MOVING")

    def half_way():
        whole, has = arcs(browser, "sessions")[3]
        return 0.3 * whole < has < 0.9 * whole and (whole, has)
    whole, has = wait_for(half_way, 40, "the new server's arc to fill", every=0.1)
    assert "+ cache4" in browser.text("#text") and "keys moved" in browser.text("#text")
    assert servers(browser, "sessions")["cache4"][2] == "joining"
    keep_pictures(browser, "growing")
    wait_for(lambda: arcs(browser, "sessions")[3][1] > has, 20, "the arc to go on filling")
    plane.set_spec({**wanted, "servers": four, "moving": {"keys_per_s": 0}}, "sessions")
    wait_summary(browser, "green", "OK", 60)
    assert unfolded(browser) == []
    unfold(browser, "sessions")
    assert servers(browser, "sessions")["cache4"][2] == "up"
    wait_for(lambda: "transition done" in browser.text("#log"), 10, "the decision")

    caches[1].kill()
    # The page is red as soon as the server fails, before the agents have ejected it.
    wait_for(lambda: wait_summary(browser, "red", "DEGRADED").startswith("sessions: cache2 is out since "),
             15, "the page to show the ejection")
    wait_for(lambda: "back when it answers again" in browser.text("#text"), 10, "what will help")
    assert servers(browser, "sessions")["cache2"][2].startswith("out")
    assert browser.text('[data-pool="sessions"] .ring .big') == "3 of 4"
    assert unfolded(browser) == ["sessions"]
    wait_for(lambda: "cache2 ejected" in browser.text("#log"), 10, "the decision")
    keep_pictures(browser, "dead-server")
    assert not browser.complaints()
    browser.open("about:blank")


def test_the_agent_reads_only_while_somebody_looks(world):
    """And does not wait for a store that is away: its loop answers at once."""
    tree = world.dir / "tree"
    tree.mkdir()
    agent = world.add(Agent(world.dir, "web1", f"file:{tree}")).launch()

    def document():
        answer, body = get(agent.ready["metrics"], "/status.json")
        assert answer.status == 200, answer.status
        return json.loads(body)
    threads = agent.threads()
    assert get(agent.ready["metrics"], "/status.json")[0].status == 202
    assert wait_for(document, 10, "the first document")["words"]["word"] in ("OK", "ATTENTION")
    assert agent.threads() == threads + 1
    wait_for(lambda: agent.threads() == threads, 40, "the thread to end", every=0.5)
    assert wait_for(document, 10, "a document again")["name"] == "web1"
    began = time.monotonic()
    agent.stop()
    assert time.monotonic() - began < scaled(3) and agent.popen.returncode == 0


def test_a_store_that_is_away(world, plane):
    """The page says so, and the agent's loop waits for nothing."""
    plane.set_spec(spec("memcached", world.memcached(1)))
    way = world.relay(plane.ensemble.servers[0].addr)
    agent = plane.agent_unstarted()
    agent.options["source"] = f"zk:{way.text}{plane.chroot}"
    agent.launch()

    def words():
        began = time.monotonic()
        body = get(agent.ready["metrics"], "/status.json")[1]
        assert time.monotonic() - began < scaled(1)
        return json.loads(body).get("words", {})
    wait_for(lambda: words().get("word") == "OK", 20, "a quiet pool")
    way.refuse()
    way.drop_all()
    wait_for(lambda: words().get("word") == "NO STORE", 20, "the page to miss the store")
    assert "does not answer. Proxies keep" in words()["text"]
    way.listen()
    wait_for(lambda: words().get("word") == "OK", 30, "the store to be back")


# --- replicas ------------------------------------------------------------------------------------

@pytest.mark.parametrize("who", ["agent", pytest.param("proxy", marks=pytest.mark.slow)])
def test_the_copies_of_a_server(world, plane, browser, who):
    pair = Pair(world).wait_in_step()
    server = {**pair.entry("s0"), "rack": "a", "replicas": [f"{pair.replica.text} b"]}
    plane.set_spec({**spec("redis", [], mode="storage", promoted_by="other"), "servers": [server]})
    agent = plane.agent()
    shown = plane.proxy(agent) if who == "proxy" else agent
    browser.complaints()
    browser.open(f"http://{shown.ready['metrics']}/")
    wait_summary(browser, "green", "OK")
    assert [row[:4] for row in browser.rows(".copies")] == [
        ["s0", pair.primary.text, "a", "primary"], ["s0", pair.replica.text, "b", "replica"]]
    assert browser.text(".state small") == "protected"
    pair.replica.kill()
    assert "s0 is not protected" in wait_summary(browser, "yellow", "AT RISK")
    assert browser.rows(".copies")[1][3:] == ["away", "–"]
    pair.primary.kill()
    assert "s0 has no primary" in wait_summary(browser, "red", "DOWN")
    assert not browser.complaints()
