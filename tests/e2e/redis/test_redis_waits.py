"""BLPOP and its like: no element is lost, whoever goes or stands still while it is on its way. And XREAD
with BLOCK, beside a single Redis."""

import os
import re
import signal
import time

import yaml

from harness.clients.wire import command, decode
from harness.env import scaled, wait_for
from harness.faults.relay import ChaosRelay
from harness.processes.proxy import pool
from redis_words import as_redis_7_0


def behind_relay(world, **options):
    [server] = world.redis(1)
    relay = world.add(ChaosRelay(server.addr))
    return server, relay, world.proxy({"p": pool("redis", [relay.text], **options),
                                       "other": pool("redis", [server])}, threads=1)


def take_slowly(relay, client, direct):
    """An element is taken for the client, and its answer needs a while."""
    client.send(command("BLPOP", "q", "0"))
    time.sleep(scaled(0.2))
    relay.down.delay = scaled(0.7)
    assert direct.resp("RPUSH", "q", "x") == b":1\r\n"
    wait_for(lambda: direct.resp("LLEN", "q") == b":0\r\n", 10, "the element to be taken")


def leave_while_full(relay, proxy, direct):
    """The client has gone when its element comes, and the server has no free memory to take it back."""
    with proxy.raw("p") as c:
        take_slowly(relay, c, direct)
        assert direct.resp("CONFIG", "SET", "maxmemory", "1") == b"+OK\r\n"
    relay.down.delay = 0


def test_a_server_that_stands_still(world):
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server], timeout_ms=int(scaled(300)))})
    with proxy.raw("p") as c, server.raw() as direct:
        c.send(command("BLPOP", "q", "0"))
        time.sleep(scaled(0.3))
        server.pause()
        direct.send(command("RPUSH", "q", "x"))
        assert c.resp_raw().startswith(b"-UNAVAILABLE Connection timed out")
        server.resume()
        assert direct.resp_raw() == b":1\r\n"
        assert wait_for(lambda: direct.resp("LRANGE", "q", "0", "-1") == b"*1\r\n$1\r\nx\r\n", 10,
                        "it to be put back")


def test_an_element_is_put_back_as_soon_as_its_server_takes_it(world):
    """It has no free memory at first."""
    server, relay, proxy = behind_relay(world)
    with server.raw() as direct:
        leave_while_full(relay, proxy, direct)
        time.sleep(scaled(1.5))
        assert direct.resp("LLEN", "q") == b":0\r\n"
        assert direct.resp("CONFIG", "SET", "maxmemory", "0") == b"+OK\r\n"
        assert wait_for(lambda: direct.resp("LPOP", "q") == b"$1\r\nx\r\n", 10, "it to be put back")


def test_who_waits_does_not_mind_another_type(world):
    """As with one Redis: only who asks while the key has it gets an error."""
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server])})
    with proxy.raw("p") as waits, proxy.raw("p") as c:
        waits.send(command("BLPOP", "q", "0"))
        time.sleep(scaled(0.3))
        assert c.resp("SET", "q", "text") == b"+OK\r\n"
        assert c.resp("BLPOP", "q", "0").startswith(b"-WRONGTYPE")
        time.sleep(scaled(0.3))
        assert c.resp("DEL", "q") == b":1\r\n" and c.resp("RPUSH", "q", "x") == b":1\r\n"
        assert decode(waits.resp_raw()) == [b"q", b"x"]


def test_who_asks_in_the_middle_of_a_round_learns_of_another_type(world):
    """The server was asked for others before the key changed."""
    server, relay, proxy = behind_relay(world)
    with proxy.raw("p") as waits, proxy.raw("p") as c, server.raw() as direct:
        waits.send(command("BLPOP", "q", "0"))
        time.sleep(scaled(0.2))
        relay.down.delay = scaled(0.7)
        time.sleep(scaled(0.3))
        assert direct.resp("SET", "q", "text") == b"+OK\r\n"
        c.send(command("BLPOP", "q", "0"))
        time.sleep(scaled(0.1))
        relay.down.delay = 0
        assert c.resp_raw().startswith(b"-WRONGTYPE")


def test_an_element_is_not_put_into_another_pool(world):
    """Its server takes it no more, and the listener leads elsewhere meanwhile."""
    server, relay, proxy = behind_relay(world)
    [second] = world.redis(1)
    with server.raw() as direct:
        leave_while_full(relay, proxy, direct)
        time.sleep(scaled(1))
    text = proxy.native()
    text["pools"]["q"] = text["pools"].pop("p") | {"servers": [second.text]}
    text["listeners"][0]["pool"] = "q"
    proxy.config_path.write_text(yaml.safe_dump(text))
    os.kill(proxy.pid, signal.SIGHUP)
    wait_for(lambda: "an element of 'q' is lost" in proxy.log(), 10, "a word about it")
    with second.raw() as direct:
        assert direct.resp("DBSIZE") == b":0\r\n"


def test_the_proxy_ends(world):
    server, relay, proxy = behind_relay(world)
    with proxy.raw("p") as c, server.raw() as direct:
        take_slowly(relay, c, direct)
        os.kill(proxy.pid, signal.SIGTERM)
        wait_for(lambda: not proxy.alive(), 10, "the proxy to end")
        assert direct.resp("LLEN", "q") == b":1\r\n"


def test_the_pool_is_removed(world):
    server, relay, proxy = behind_relay(world)
    with proxy.raw("p") as c, server.raw() as direct:
        take_slowly(relay, c, direct)
        text = proxy.native()
        del text["pools"]["p"], text["listeners"][0]
        proxy.config_path.write_text(yaml.safe_dump(text))
        os.kill(proxy.pid, signal.SIGHUP)
        assert decode(c.resp_raw()) == [b"q", b"x"]


def test_a_client_goes_with_a_command_behind(world):
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server])})
    with proxy.raw("p") as c:
        c.send(command("BLPOP", "q", "0") + command("PING"))
        time.sleep(scaled(0.2))
    wait_for(lambda: proxy.metric("twinring_pool_client_connections", pool="p") == 0, 5, "its end")
    with server.raw() as direct:
        direct.resp("RPUSH", "q", "x")
        time.sleep(scaled(0.3))
        assert direct.resp("LLEN", "q") == b":1\r\n"


def test_to_end_is_to_answer_what_came_before(world):
    """Also when other clients have nothing to wait for: each worker says once that it is done."""
    _, relay, proxy = behind_relay(world)
    clients = [proxy.raw("p") for _ in range(6)]
    for c in clients:
        assert c.resp("SET", "a", "0") == b"+OK\r\n"
    relay.down.delay = scaled(0.5)
    clients[0].send(command("GET", "a") + command("BLPOP", "q", "0"))
    clients[1].send(command("GET", "a"))
    time.sleep(scaled(0.1))
    os.kill(proxy.pid, signal.SIGTERM)
    assert [c.resp_raw() for c in clients[:2]] == [b"$1\r\n0\r\n"] * 2


def test_a_long_command_at_a_takeover(world):
    """Too long to go over: the old process answers it."""
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server])})
    keys = [f"{i}" + "k" * 60 for i in range(1500)]
    with proxy.raw("p") as c, server.raw() as direct:
        c.send(command("BLPOP", *keys, "0"))
        time.sleep(scaled(0.3))
        old = proxy.ready["pid"]
        os.kill(old, signal.SIGUSR2)
        wait_for(lambda: proxy.ready["pid"] != old, 20, "the new process to serve")
        try:
            direct.resp("RPUSH", keys[7], "x")
            assert decode(c.resp_raw()) == [keys[7].encode(), b"x"]
        finally:
            os.kill(proxy.ready["pid"], signal.SIGTERM)


# --- streams --------------------------------------------------------------------------------------


def over_three(world):
    servers = world.redis(3)
    return world.proxy({"p": pool("redis", servers, hash_tag="{}")}), servers


def asked(servers, command_name):
    """How often servers were asked this; who waits there counts, too."""
    said = b"".join(s.call("INFO", section) for s in servers for section in ("clients", "commandstats"))
    found = rb"(?:blocked_clients:|cmdstat_%s:calls=)(\d+)" % command_name
    return sum(int(n) for n in re.findall(found, said))


def test_streams_as_a_single_redis_has_them(world):
    proxy, three = over_three(world)
    [alone] = world.redis(1)
    told = []
    for connect, servers in ((lambda: proxy.raw("p"), three), (alone.raw, [alone])):
        with connect() as c, connect() as other:
            said = []

            def waits(*words, then=()):
                before = asked(servers, b"xread(?:group)?")
                c.send(command(*words))
                for more in then:
                    wait_for(lambda: asked(servers, b"xread(?:group)?") > before, 10, "it to wait")
                    other.resp(*more)
                said.append(c.resp_raw())

            other.resp("XADD", "{s}a", "5-1", "old", "1")
            waits("XREAD", "BLOCK", "0", "STREAMS", "{s}a", "{s}b", "$", "$",
                  then=[("XADD", "{s}b", "1-1", "f", "v")])
            waits("XREAD", "COUNT", "1", "BLOCK", "30", "STREAMS", "{s}a", "0")  # there is one
            waits("XREAD", "BLOCK", "30", "STREAMS", "{s}a", "$")
            waits("XREAD", "BLOCK", "0", "STREAMS", "{s}a", "$",
                  then=[("XADD", "{s}a", "6-1", "new", "2")])
            other.resp("XGROUP", "CREATE", "{s}a", "g", "6-1")
            waits("XREADGROUP", "GROUP", "g", "me", "BLOCK", "0", "COUNT", "3", "STREAMS", "{s}a", ">",
                  then=[("XADD", "{s}a", "7-1", "new", "3")])
            waits("XREADGROUP", "GROUP", "g", "me", "BLOCK", "10", "NOACK", "STREAMS", "{s}a", ">")
            said.append(c.resp("XPENDING", "{s}a", "g"))
            other.resp("SET", "{s}text", "x")
            waits("XREAD", "BLOCK", "10", "STREAMS", "{s}text", "$")
            waits("XREADGROUP", "GROUP", "none", "me", "BLOCK", "10", "STREAMS", "{s}a", ">")
            waits("XREADGROUP", "GROUP", "g", "block", "BLOCK", "10", "STREAMS", "{s}a", "$")
            waits("XREAD", "BLOCK", "-1", "STREAMS", "{s}a", "$")
            waits("XREAD", "BLOCK", "x", "STREAMS", "{s}a", "$")
            waits("XREAD", "BLOCK", "10", "STREAMS", "{s}a")
            told.append(said)
    assert told[0] == list(map(as_redis_7_0, told[1]))


def test_each_reader_gets_each_entry(world):
    """Those who wait for the same share the questions to the server, not the answers."""
    proxy, servers = over_three(world)
    readers = [proxy.raw("p") for _ in range(20)]
    for i, c in enumerate(readers):
        c.send(command("XREAD", "BLOCK", "0", "STREAMS", "s", "$" if i % 2 else "0"))
    wait_for(lambda: asked(servers, b"xrevrange") == 10, 10, "all to wait")
    with proxy.raw("p") as c:
        c.resp("XADD", "s", "1-1", "f", "v")
    assert [decode(c.resp_raw()) for c in readers] == [[[b"s", [[b"1-1", [b"f", b"v"]]]]]] * 20


def test_a_reader_goes_while_the_newest_entries_are_asked_for(world):
    proxy, servers = over_three(world)
    keys = [f"{{s}}{i}" for i in range(60)]
    with proxy.raw("p") as c:
        for s in servers:
            s.pause()
        c.send(command("XREAD", "BLOCK", "0", "STREAMS", *keys, *["$"] * len(keys)))
        time.sleep(scaled(0.2))
    wait_for(lambda: proxy.metric("twinring_pool_client_connections", pool="p") == 0, 5, "its end")
    for s in servers:
        s.resume()
    with proxy.raw("p") as c:
        assert c.resp("XLEN", keys[0]) == b":0\r\n"


def test_streams_on_several_servers(world):
    proxy, _ = over_three(world)
    keys = list({place: k for k, place in proxy.where("p", [b"s%d" % i for i in range(30)]).items()
                 }.values())[:2]
    with proxy.raw("p") as c:
        assert c.resp("XREAD", "BLOCK", "0", "STREAMS", *keys, "$", "$").startswith(b"-CROSSSLOT ")


def test_who_waits_goes_to_a_new_process(world):
    """Whatever it waits for; what comes between is not missed."""
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server])})
    waits = {"BLPOP l 0": ("RPUSH", "l", "x"), "BLMPOP 0 2 l2 l3 LEFT": ("RPUSH", "l3", "x"),
             "BZPOPMIN z 0": ("ZADD", "z", "1", "x"), "XREAD BLOCK 0 STREAMS s $": ("XADD", "s", "*", "f", "x"),
             "XREAD COUNT 1 BLOCK 60000 STREAMS s2 $": ("XADD", "s2", "*", "f", "x")}
    clients = {wait: proxy.raw("p") for wait in waits}
    for wait, c in clients.items():
        c.send(command(*wait.split()))
    wait_for(lambda: asked([server], b"xrevrange") == 2, 10, "all to wait")
    old = proxy.ready["pid"]
    os.kill(old, signal.SIGUSR2)
    with server.raw() as direct:
        for push in waits.values():
            assert not direct.resp(*push).startswith(b"-")
    wait_for(lambda: proxy.ready["pid"] != old, 20, "the new process to serve")
    try:
        for wait, c in clients.items():
            assert b"$1\r\nx\r\n" in c.resp_raw(), wait
    finally:
        os.kill(proxy.ready["pid"], signal.SIGTERM)
