"""Servers that lack a feature, and servers that have options which the proxy does not know."""

import threading

import pytest

from harness.clients.wire import command, decode
from harness.env import scaled, wait_for
from harness.faults.fake import redis_like
from harness.faults.relay import ChaosRelay
from harness.pools.walk import Walk
from harness.processes.proxy import pool

NIL = b"*-1\r\n"


def without(name):
    return ["--rename-command", name, ""]


# --- HELLO 3 --------------------------------------------------------------------------------------

REFUSED = b"-ERR unknown command 'HELLO'"
KEYS = [b"k%d" % i for i in range(20)]


def hello(proxy, name="p"):
    with proxy.raw(name) as c:
        return c.resp("HELLO", "3")


@pytest.mark.parametrize("able", [0, 2], ids=["all-old", "mixed"])
def test_the_first_hello_is_refused_and_resp2_works(world, able):
    servers = world.redis(able, password="sesame")
    servers += world.redis(1, password="sesame", options=without("HELLO"))
    proxy = world.proxy({"p": pool("redis", servers, hash="md5", auth={"password": "sesame"})})
    for _ in range(2):  # one client for each thread
        c = world.add(proxy.raw())
        c.send(command("HELLO", "3", "AUTH", "default", "sesame") + command("AUTH", "sesame") +
               b"".join(command("GET", key) for key in KEYS))
        assert c.resp_raw().startswith(REFUSED)
        assert [c.resp_raw() for _ in range(21)] == [b"+OK\r\n"] + [b"$-1\r\n"] * 20
        assert c.resp("HELLO", "2").startswith(b"*14\r\n")
    assert "does not speak RESP3" in proxy.log() and "sesame" not in proxy.log()


def test_hello_is_refused_if_select_leads_to_an_old_server(world):
    [new], [old] = world.redis(1), world.redis(1, options=without("HELLO"))
    proxy = world.proxy({"p": pool("redis", [new], databases={1: "old"}),
                         "old": pool("redis", [old]), "new": pool("redis", [new])})
    assert hello(proxy).startswith(REFUSED)
    assert hello(proxy, "new").startswith(b"%")


def test_hello_is_accepted_after_an_upgrade(world):
    [server] = world.redis(1, options=without("HELLO"))
    proxy = world.proxy({"p": pool("redis", [server])}, threads=1)
    assert hello(proxy).startswith(REFUSED)
    server.stop()
    server.options = []
    server.argv = server.arguments()
    server.restart()
    wait_for(lambda: hello(proxy).startswith(b"%"), 20, "HELLO 3 to be accepted")


@pytest.mark.parametrize("fault", ["stop", "pause"])
def test_a_server_that_does_not_answer_does_not_stop_hello(world, fault):
    servers = world.redis(2)
    proxy = world.proxy({"p": pool("redis", servers, timeout_ms=int(scaled(300)))})
    getattr(servers[1], fault)()
    assert hello(proxy).startswith(b"%")
    if fault == "pause":
        servers[1].resume()


def test_an_old_server_joins_the_ring(world):
    """A client that speaks RESP3 already is closed when it needs that server, and starts anew."""
    servers = world.redis(1) + world.redis(1, options=without("HELLO"))
    ring, target = (pool("redis", servers[:n], hash="md5") for n in (1, 2))
    proxy = world.proxy({"p": ring}, threads=1)
    walk = Walk([proxy], ring, target, servers, KEYS)
    with proxy.raw() as c:
        assert c.resp("HELLO", "3").startswith(b"%")
        walk.to("prepare")
        assert hello(proxy).startswith(REFUSED)
        assert c.resp("GET", walk.moving[0]) == b"_\r\n"
        walk.to("hold").to("dual").to("drain").finish()
        assert c.resp("GET", walk.moving[0]).startswith(
            b"-UNAVAILABLE the server does not speak RESP3")
        assert c.closed()
    assert hello(proxy).startswith(REFUSED)
    walk.forward()  # the old server leaves
    assert hello(proxy).startswith(b"%")


# --- WATCH without CLIENT INFO --------------------------------------------------------------------


class Watching:
    """Three servers without CLIENT, behind relays, and a key on each."""

    def __init__(self, world):
        self.servers = world.redis(3, options=without("CLIENT"))
        self.relays = [world.add(ChaosRelay(s.addr)) for s in self.servers]
        self.proxy = world.proxy({"p": pool("redis", self.relays, hash="md5", timeout_ms=10000,
                                            transactions="per_server")}, threads=1)
        places = self.proxy.where("p", [b"k%d" % i for i in range(60)])
        one_each = {place: key for key, place in places.items()}
        self.keys = [one_each[place] for place in sorted(one_each)]
        self.client = world.add(self.proxy.raw())
        self.other = world.add(self.proxy.raw())

    def begin(self):
        self.client.resp("MSET", *(word for key in self.keys for word in (key, "0")))
        assert self.client.resp("WATCH", *self.keys[:2]) == b"+OK\r\n"
        assert self.client.resp("WATCH", self.keys[2]) == b"+OK\r\n"
        self.client.resp("MULTI")
        for key in self.keys:
            self.client.resp("INCR", key)

    def values(self):
        return [int(v) for v in decode(self.other.resp("MGET", *self.keys))]

    def before_sending(self, word, action):
        """Call action(server, relay) once, before a server gets a request with `word`."""
        def hook(server, relay):
            def mutate(data):
                if word in data:
                    for r in self.relays:
                        r.up.mutate = None
                    action(server, relay)
                return data
            return mutate
        for server, relay in zip(self.servers, self.relays):
            relay.up.mutate = hook(server, relay)


def test_no_part_runs_when_a_watched_key_has_changed(world):
    w = Watching(world)
    for changed in range(3):
        w.begin()
        w.other.resp("SET", w.keys[changed], "5")
        assert w.client.resp("EXEC") == NIL
        assert w.values() == [5 * (i == changed) for i in range(3)]
        w.begin()
        assert decode(w.client.resp("EXEC")) == [1, 1, 1]


def test_the_keys_stay_watched_until_their_part_runs(world):
    """All servers were asked, and the first one is about to run its part."""
    w = Watching(world)

    def change_the_others(first, _):
        for server in set(w.servers) - {first}:
            [key] = decode(server.call("KEYS", "k*"))
            server.call("SET", key, "5")
    w.begin()
    w.before_sending(b"INCR", change_the_others)
    assert w.client.resp("EXEC").count(b"-EXECABORT a watched key has changed") == 2
    assert sorted(w.values()) == [1, 5, 5]


@pytest.mark.parametrize("word", [b"INFO", b"WATCH", b"MULTI\r\n*1\r\n$4\r\nEXEC"],
                         ids=["info", "second-watch", "empty-transaction"])
def test_no_part_runs_when_a_server_cannot_be_asked(world, word):
    w = Watching(world)
    w.begin()
    w.before_sending(word, lambda _, relay: relay.drop_all())
    assert w.client.resp("EXEC") == NIL
    assert w.values() == [0, 0, 0]


def test_many_clients_lose_no_update(world):
    """More clients than there are spare lanes. Each key counts the parts that ran."""
    w = Watching(world)
    w.client.resp("MSET", *(word for key in w.keys for word in (key, "0")))
    results = []

    def add_one():
        with w.proxy.raw(timeout=60) as c:
            for _ in range(8):
                c.resp("WATCH", *w.keys)
                values = decode(c.resp("MGET", *w.keys))
                c.resp("MULTI")
                for key, value in zip(w.keys, values):
                    c.resp("SET", key, str(int(value) + 1))
                results.append(c.resp("EXEC"))
    threads = [threading.Thread(target=add_one) for _ in range(24)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert len(results) == 24 * 8
    assert sum(w.values()) == sum(r.count(b"+OK") for r in results) > 0
    w.begin()
    assert decode(w.client.resp("EXEC")) == [1, 1, 1]


# --- options --------------------------------------------------------------------------------------


@pytest.mark.parametrize("sent, arrives", [
    ("XREADGROUP GROUP g c CLAIM 60000 STREAMS s >", None),
    ("XREADGROUP GROUP block c CLAIM 9 BLOCK 0 STREAMS s >",
     "XREADGROUP GROUP block c CLAIM 9 STREAMS s >"),
    ("XREAD NEW BLOCK 0 OTHER 1 2 STREAMS s 0", "XREAD NEW OTHER 1 2 STREAMS s 0"),
    ("BLMPOP 0 2 a b LEFT COUNT 2 NEW 1", "LMPOP 1 a LEFT COUNT 2 NEW 1"),
    ("SORT a ALPHA NEW", None),
    ("GEORADIUS a 1 2 3 m NEW", None),
    ("COPY a a NEW", None),
])
def test_an_unknown_option_goes_to_the_server(world, sent, arrives):
    def repeat(_, args):
        if args[0] not in (b"CLIENT", b"GET", b"PING"):
            return b"-GOT " + b" ".join([args[0].upper(), *args[1:]]) + b"\r\n"
    servers = [world.fake(redis_like(repeat)) for _ in range(2)]
    with world.proxy({"p": pool("redis", servers)}).raw() as c:
        assert c.resp(*sent.split()) == f"-GOT {arrives or sent}\r\n".encode()
