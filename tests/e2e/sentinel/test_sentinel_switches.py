"""Which address the Sentinel listeners announce while proxies, servers and files change."""

import time

from harness.clients.wire import Raw, decode
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.pools.promotions import QUICK
from harness.pools.sentinel_hosts import HOUR_MS, MASTER, fields, join, soon, start, text
from harness.processes.proxy import pool
from harness.processes.sentinels import Sentinel, copies, entry, masters, view
from harness.processes.successor import reaper, take_over  # noqa: F401

OK = b"+OK\r\n"


def event(c):
    return tuple(part.decode() for part in decode(c.resp_raw())[-2:])


def switch(old, new):
    return "+switch-master", "{} {} {} {} {}".format(MASTER, *old.writable, *new.writable)


def wait_event(c, wanted):
    assert any(event(c) == wanted for _ in range(50)), wanted


def test_all_listeners_leave_a_dead_proxy_and_return_later(world):
    return_after_s = 3 * soon() / 1000
    first, second, third = hosts = start(world, pool("redis", world.redis(1)), 3,
                                         down_after_ms=soon(),
                                         return_after_ms=int(return_after_s * 1000))
    for host in hosts:
        host.wait_announces(first)
    switches, downs = (world.add(third.subscriber(c)) for c in ("+switch-master", "+sdown"))
    node_redis = world.add(Raw(second.sentinel, timeout=60))
    node_redis.resp("HELLO", 3)
    node_redis.resp("PSUBSCRIBE", "[-+]sdown")
    first.proxy.kill()
    assert event(switches) == switch(first, second)
    wait_event(node_redis, ("-sdown", "master {} {} {}".format(MASTER, *second.writable)))
    assert second.announced() == third.announced() == second.writable
    wait_event(downs, ("+sdown", "slave {} {} {} @ {} {} {}".format(
        text(first.read_only), *first.read_only, MASTER, *second.writable)))
    assert [fields(r)["flags"] for r in third.ask("SENTINEL", "REPLICAS", MASTER)] == [
        "s_down,slave,disconnected", "slave", "slave"]
    wait_for(lambda: third.ask("SENTINEL", "CKQUORUM", MASTER).startswith(b"OK 2 usable"), 20)
    began = time.monotonic()
    first.proxy.launch()
    assert event(switches) == switch(second, first)
    assert time.monotonic() - began >= return_after_s
    for host in hosts:
        host.wait_announces(first)


def test_a_restarted_listener_asks_its_peers(world):
    first, second = start(world, pool("redis", world.redis(1)), 2, down_after_ms=soon())
    first.proxy.pause()
    second.wait_announces(second)
    first.proxy.kill()
    first.proxy.launch()
    first.wait_announces(second)
    assert second.announced() == second.writable


def test_a_proxy_without_servers_is_left_and_the_last_one_stays(world):
    server, = world.redis(1, password="secret")
    relay = world.relay(server.addr)
    first, second = hosts = join(
        [world.proxy_unstarted({"p": pool("redis", [s.text], auth={"password": "secret"})})
         for s in (relay, server)], down_after_ms=soon())
    for host in hosts:
        host.proxy.launch()

    def fail_requests(host):
        with Raw(host.writable) as c:
            c.resp("AUTH", "secret")
            wait_for(lambda: c.resp("GET", "k") and c.resp("PING").startswith(b"-"), 30)

    relay.close()
    fail_requests(first)
    first.wait_announces(second)
    server.kill()
    fail_requests(second)
    wait_for(lambda: first.master()["flags"] == "s_down,master", 30, "s_down")
    assert first.announced() == second.writable and b"status=sdown" in first.ask("INFO")
    server.restart()
    wait_for(lambda: first.master()["flags"] == "master", 30, "the master to be up")


def test_subscribers_and_the_choice_outlive_a_reload_and_a_takeover(world):
    first, second, third = start(world, pool("redis", world.redis(1)), 3, down_after_ms=soon(),
                                 peers=[])
    switches, reader = world.add(third.subscriber("+switch-master")), Raw(third.read_only)
    first.proxy.kill()
    assert event(switches) == switch(first, second)
    first.proxy.launch()
    own_id = third.ask("SENTINEL", "MYID")
    third.options["return_after_ms"] = 2 * HOUR_MS
    third.reload()
    assert third.announced() == second.writable
    third.options["masters"][0]["announce"].remove(text(second.writable))
    third.reload()
    assert event(switches) == switch(second, first)
    first.proxy.kill()
    assert event(switches) == switch(first, third)
    first.proxy.launch()
    third.options["auth"] = {"password": "secret"}
    third.reload()
    with Raw(third.sentinel) as known, Raw(third.sentinel) as stranger, reader:
        assert known.resp("HELLO", 3, "AUTH", "default", "secret", "SETNAME", "n")[:1] == b"%"
        assert stranger.resp("PING").startswith(b"-NOAUTH")
        known.send(b"*2\r\n$8\r\nSENTI")
        take_over(world, third.proxy)
        assert decode(known.send(b"NEL\r\n$4\r\nMYID\r\n").resp_raw()) == own_id
        assert known.resp("CLIENT", "GETNAME") == b"$1\r\nn\r\n"
        assert decode(known.resp("SENTINEL", "MASTER", MASTER))[b"port"] == \
            b"%d" % third.writable[1]
        assert stranger.resp("PING").startswith(b"-NOAUTH")
        assert reader.resp("SET", "k", "v").startswith(b"-READONLY")
    third.options["return_after_ms"] = 0
    third.proxy.write_config()
    take_over(world, third.proxy)
    assert event(switches) == switch(third, first)


def fleet(world, servers, **options):
    site = OperatedPool(world, "redis", servers, mode="storage", **options)
    hosts = join(site.proxies, down_after_ms=10 * soon())
    for host in hosts:
        host.proxy.stop()
        host.proxy.launch()
    return site, hosts


def test_changes_of_the_pool_change_no_address(world):
    pair, (plain, added) = copies(world, 2), masters(world, 2)
    site, hosts = fleet(world, [entry("s0", pair), {"name": "s1", "host": plain.host,
                                                    "port": plain.port}],
                        moving={"keys_per_s": 1}, health=QUICK, agent_options={"nanny": True})
    switches = world.add(hosts[1].subscriber("+switch-master"))
    writer, reader = (world.add(Raw(at, 60)) for at in (hosts[1].announced(), hosts[1].read_only))
    keys = [f"k{i}" for i in range(200)]
    assert set(writer.resp_all([("SET", key, "v") for key in keys])) == {OK}

    def check():
        assert [host.announced() for host in hosts] == [hosts[0].writable] * 2
        assert [decode(c.resp("ROLE"))[0] for c in (writer, reader)] == [b"master", b"slave"]
        assert reader.resp("DEL", *keys).startswith(b"-READONLY")
        assert switches.resp("PING") == b"*2\r\n$4\r\npong\r\n$0\r\n\r\n"

    site.begin("expand", "p", added.text, "s2")
    site.wait_phase("dual")
    check()
    assert decode(reader.resp("MGET", *keys[:20])) == [b"v"] * 20
    site.ctl("pool", "set", "p", "moving.keys_per_s=0")
    site.wait_at_rest()
    site.ctl("pool", "set", "p", "moving.keys_per_s=1")
    site.begin("shrink", "p", "s2")
    site.wait_phase("dual")
    site.abort()
    check()
    site.wait_at_rest("undone")
    pair[0].kill()
    site.wait(lambda: view(hosts[1].proxy)["primary"] == pair[1].text, "the promotion")
    check()
    wait_for(lambda: decode(reader.resp("MGET", *keys)) == [b"v"] * 200, 30, "all keys")
    site.ctl("server", "eject", "p", "s1", "--lose-keys")
    site.wait(lambda: "s1" not in hosts[0].proxy.ring(), "the ejection")
    check()


def test_it_is_refused_while_a_pool_names_it(world):
    primary, = masters(world, 1)
    real = world.add(Sentinel(world, primary)).launch()
    site, (named, other) = fleet(world, [entry("s0", [primary])], sentinels=[real.text])
    subscriber = world.add(named.subscriber("+switch-master"))
    site.ctl("pool", "set", "p", f'sentinels=["{real.text}", "{text(named.sentinel)}"]')
    assert subscriber.closed()
    with Raw(named.sentinel) as c:
        assert c.to_eof() == b""
    site.wait(lambda: "take a proxy for the primary" in site.try_ctl("status").stdout, "status")
    named.reload("take a proxy for the primary")
    named.proxy.stop()
    named.proxy.launch()
    with Raw(other.announced()) as c:
        assert c.resp("SET", "k", "v") == OK
    site.ctl("pool", "set", "p", f'sentinels=["{real.text}"]')
    named.wait_announces(named)


def test_no_proxy_follows_the_listener_of_another(world):
    host, = start(world, pool("redis", world.redis(1)))
    follower = world.proxy({"p": pool("redis", [text(host.read_only)], names=[MASTER],
                                      sentinels=[text(host.sentinel)], timeout_ms=200)})
    wait_for(lambda: "it is a proxy's Sentinel listener" in follower.log(), 20, "the reason")
    with follower.raw() as c:
        assert c.resp("SET", "k", "v").startswith(b"-")
