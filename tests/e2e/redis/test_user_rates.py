"""Each user's requests are counted, and the rule `rate=` slows a user down.

A limit gives a least time for so many requests, which holds on any machine."""

import hashlib
import json
import signal
import threading
import time

import pytest

from harness.clients.binary import Binary, request
from harness.clients.web_page import show
from harness.clients.wire import bulk, command, decode
from harness.env import wait_for
from harness.pools.incidents import Hosts
from harness.pools.promotions import Fleet
from harness.processes.agent import spec
from harness.processes.proxy import pool

OK = b"+OK\r\n"
HASH = "#" + hashlib.sha256(b"pw").hexdigest()
BURST_S = 0.11  # what passes at once, and a little for rounding


def users(**more):
    return {name: f"on {HASH} ~* &* +@all {rule}" for name, rule in more.items()}


def login(world, proxy, user):
    c = world.add(proxy.raw(timeout=60))
    assert c.resp("AUTH", user, "pw") == OK
    return c


def counted(proxy, user):
    return {what: proxy.metric(f"twinring_user_{what}_total", pool="p", user=user)
            for what in ("requests", "errors", "request_bytes", "response_bytes", "delays")}


def test_requests_errors_and_bytes_are_counted_for_each_user(world):
    servers = world.redis(1)
    pools = {"p": pool("redis", servers, redis_users=users(ads="-keys", shop=""),
                       databases={1: "q"}),
             "q": pool("redis", servers)}
    proxy = world.proxy(pools)
    with proxy.raw("p") as ads:
        asked = [("AUTH", "ads", "pw"), ("SET", "k", "x"), ("INCR", "k"), ("KEYS", "*"),
                 ("SELECT", 1), ("GET", "k")]
        replies = [ads.resp(*words) for words in asked]
    wanted = {"requests": 5, "errors": 2, "request_bytes": sum(len(command(*w)) for w in asked[1:]),
              "response_bytes": len(b"".join(replies)), "delays": 0}
    wait_for(lambda: counted(proxy, "ads") == wanted, 10, "the counters")
    assert set(counted(proxy, "shop").values()) == {0}

    pools["p"] = pool("redis", servers, redis_users=users(new="", ads=""))
    proxy.write_config(pools)
    proxy.signal(signal.SIGHUP)
    wait_for(lambda: 'user="shop"' not in proxy.http("/metrics")[-1], 10, "the new users")
    assert counted(proxy, "ads") == wanted


def test_all_connections_and_workers_share_the_limit(world):
    proxy = world.proxy({"p": pool("redis", world.redis(2), redis_users=users(ads="rate=1000"))},
                        threads=2)
    clients = [login(world, proxy, "ads") for _ in range(8)]
    began = time.monotonic()
    for number, c in enumerate(clients):
        c.send(command("INCR", f"n{number}") * 200)
    for c in clients:
        assert [decode(c.resp_raw()) for _ in range(200)] == list(range(1, 201))
    assert time.monotonic() - began >= 1.6 - BURST_S
    assert counted(proxy, "ads")["delays"] > 0 and counted(proxy, "ads")["errors"] == 0


def test_others_do_not_wait_and_a_new_limit_holds_at_once(world):
    servers = world.redis(1)

    def pools(rate):
        return {"p": pool("redis", servers, redis_users=users(ads=rate, shop=""))}
    proxy = world.proxy(pools("rate=1"), threads=1)
    listener, shop = login(world, proxy, "ads"), login(world, proxy, "shop")
    listener.resp("SUBSCRIBE", "news")
    clients = [login(world, proxy, "ads") for _ in range(100)]
    for c in clients:
        c.send(command("INCR", "n") * 10)
    assert set(shop.resp_all([("SET", "k", "x")] * 2000)) == {OK}
    assert int(decode(shop.resp("GET", "n")) or 0) < 100
    proxy.write_config(pools("rate=100000"))
    proxy.signal(signal.SIGHUP)
    wait_for(lambda: shop.resp("GET", "n") == bulk(b"1000"), 30, "the waiting requests")
    shop.resp("PUBLISH", "news", "x")
    assert decode(listener.resp_raw()) == [b"message", b"news", b"x"]


def test_a_client_that_waits_for_its_turn_is_not_idle(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1), redis_users=users(ads="rate=1"))},
                        proxy_options={"client_idle_timeout_ms": 2000})
    clients = [world.add(proxy.raw(timeout=60)) for _ in range(6)]
    for c in clients:
        c.send(command("AUTH", "ads", "pw") + command("SET", "k", "x"))
    assert [c.exactly(10) for c in clients] == [OK * 2] * 6


def test_requests_of_a_client_that_has_left_still_run(world):
    rules = users(ads="rate=200", shop="")
    proxy = world.proxy({"p": pool("redis", world.redis(1), redis_users=rules)})
    ads, shop = login(world, proxy, "ads"), login(world, proxy, "shop")
    ads.send(command("INCR", "n") * 100)
    ads.half_close()
    assert ads.to_eof().endswith(b":100\r\n") and shop.resp("GET", "n") == bulk(b"100")


@pytest.mark.parametrize("dialect", ["text", "binary"])
def test_a_memcached_user_is_slowed_and_gets_no_miss(world, dialect):
    server, = world.memcached(1)
    proxy = world.proxy({"p": pool("memcached", [server], sasl_users={"ads": f"{HASH} rate=500"})})
    with server.raw() as direct:
        direct.mc_set(b"k", b"v")
    with Binary(proxy.addr(), timeout=60) as c:
        began = time.monotonic()
        if dialect == "text":
            assert c.mc_set(b"login", b"ads pw") == b"STORED\r\n"
            c.send(b"get k\r\n" * 500 + b"incr k 1\r\n")
            assert {c.mc() for _ in range(500)} == {b"VALUE k 0 1\r\nv\r\nEND\r\n"}
            assert c.mc().startswith(b"CLIENT_ERROR ")
        else:
            assert c.ask(request("sasl_auth", b"PLAIN", b"\0ads\0pw")).status == 0
            c.send(request("get", b"k") * 500 + request("incr", b"k", extras=bytes(20)))
            assert {c.reply().value for _ in range(500)} == {b"v"} and c.reply().status != 0
        assert time.monotonic() - began >= 1 - BURST_S
    assert [counted(proxy, "ads")[what] for what in ("requests", "errors")] == [501, 1]


def test_top_slow_and_the_page_name_the_users_of_a_fleet(world, plane, page):
    options = {"redis_users": users(ads="rate=2000", **{"<b>shop": ""})}
    hosts = Hosts(world, plane, {"p": ("redis", world.redis(1), options)},
                  proxy_options={"slow_ms": 50})
    shop = login(world, hosts.proxies[0], "<b>shop")
    floods = [login(world, proxy, "ads") for proxy in hosts.proxies]
    assert shop.resp("INCR").startswith(b"-ERR ")
    busy = "local t = redis.call('time') repeat until redis.call('time')[1] - t[1] > 1"
    assert shop.resp("EVAL", busy, 1, "k") == bulk(None)
    assert b" user=<b>shop " in floods[0].resp("CLIENT", "LIST")

    def named():
        for c in floods:
            c.resp_all([("GET", "k")] * 2000)
        said = hosts.ctl("slow").stdout
        assert "ads sends 100 % of the users' requests" in said, said
        assert "slowed by its rate" in said and "(user <b>shop)" in said, said
        return True
    wait_for(named, 40, "the users in `slow`")
    top = json.loads(hosts.ctl("top", "--fleet", "--once", "--json", expect=0).stdout)
    assert [(u["user"], sorted(u["hosts"])) for u in top["users"]] == \
        [("ads", ["web1", "web2"]), ("<b>shop", ["web1"])]
    assert top["users"][0]["delays_per_s"] > 0 and top["users"][1]["errors_per_s"] > 0
    assert {r["user"] for r in top["slow"] if r["command"] == "eval"} == {"<b>shop"}
    table = hosts.ctl("top", "--fleet", "--once", expect=0).stdout.split("DELAYS/S  USER\n")[1]
    assert [line.split()[-1] for line in table.splitlines()[:2]] == ["ads", "<b>shop"]
    show(page, hosts.agents[0])
    wait_for(lambda: [row[0].split("\n")[0] for row in page.rows("#users")] == ["ads", "<b>shop"],
             30, "the users on the page")


class Limited(threading.Thread):
    """Pushes numbers in pipelines, as fast as its rate allows."""

    def __init__(self, client):
        super().__init__(daemon=True)
        self.client, self.replies, self.ending = client, [], threading.Event()

    def run(self):
        while not self.ending.is_set() and len(self.replies) < 1_000_000:
            first = len(self.replies)
            self.replies += self.client.resp_all([("RPUSH", "list", first + i) for i in range(100)])

    def wait_pushes(self):
        goal = len(self.replies) + 200
        wait_for(lambda: len(self.replies) >= goal, 60, "more pushes")

    def stop(self):
        self.ending.set()
        self.join()


def test_rules_hold_through_ring_changes_promotions_and_restarts(world, plane):
    rules = {**users(ads="db=1 rate=500"), "default": "on nopass ~* +@all"}
    fleet = Fleet(world, plane, servers=2, redis_users=rules, databases={1: {"prefix": "ads:"}})
    joining = fleet.copies.pop("s1")
    fleet.start(agents=2)
    ads = login(world, fleet.proxy, "ads")
    assert ads.resp("SELECT", 1) == OK
    began, pusher = time.monotonic(), world.add(Limited(ads))
    pusher.start()

    fleet.copies["s1"] = joining
    fleet.agents[1].signal(signal.SIGSTOP)  # holds the change until it is aborted
    fleet.write_spec()
    wait_for(lambda: plane.state().get("transition"), 30, "the change")
    del fleet.copies["s1"]
    fleet.write_spec()
    fleet.agents[1].signal(signal.SIGCONT)
    wait_for(lambda: not plane.state().get("transition"), 60, "the abort")
    pusher.wait_pushes()
    fleet.copies["s1"] = joining
    fleet.write_spec()
    wait_for(lambda: len(fleet.proxy.ring()) == 2 and not plane.state().get("transition"), 60,
             "growth")
    for name in fleet.copies:
        fleet.wait_whole(name)
        old = fleet.primary(name)
        old.kill()
        fleet.wait_promoted(old, name)
        pusher.wait_pushes()
    fleet.agents[1].kill()
    fleet.agents[1].launch()
    pusher.wait_pushes()
    pusher.stop()

    assert len(pusher.replies) / 500 <= time.monotonic() - began + BURST_S
    stored = [int(n) for n in decode(ads.resp("LRANGE", "list", 0, -1))]
    assert stored == sorted(set(stored))
    assert {n for n, reply in enumerate(pusher.replies) if reply[:1] == b":"} <= set(stored)
    assert ads.resp("SELECT", 0).startswith(b"-NOPERM ")
    assert counted(fleet.proxy, "ads")["requests"] == len(pusher.replies) + 3


def test_rules_hold_while_a_server_is_ejected(world, plane):
    servers = world.redis(2)
    plane.set_spec(spec("redis", servers, mode="cache", redis_users=users(ads="db=0 rate=500")))
    proxy = plane.proxy(plane.agent(nanny=True))
    ads = login(world, proxy, "ads")
    servers[1].kill()
    wait_for(lambda: plane.ejected() and len(proxy.ring()) == 1, 60, "the ejection")
    began = time.monotonic()
    assert set(ads.resp_all([("SET", f"k{i}", "x") for i in range(500)])) == {OK}
    assert time.monotonic() - began >= 1 - BURST_S
    assert ads.resp("MOVE", "k1", 1)[:1] == b"-" and counted(proxy, "ads")["errors"] == 1
