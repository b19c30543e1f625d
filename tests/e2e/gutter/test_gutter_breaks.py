"""A server is away for a while: no request fails, and no old value is read afterwards."""

import os
import subprocess
import time

import pytest

from harness.checkers.socket_options import TCP_RTO_MAX_MS, limits_resends, option_by_ports
from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.faults import netns
from harness.pools.gutter import Client, GutterSite
from harness.processes.proxy import pool

both = pytest.mark.parametrize("protocol", ["memcached", "redis"])


def filled(world, protocol, threads=2, **options):
    site = GutterSite(world, protocol, **options)
    site.start(threads)
    keys, c = site.keys(0, 60), site.client()
    c.set_all(keys, b"old")
    return site, c, keys


@both
def test_missed_changes_are_done_and_other_keys_stay(world, protocol):
    site, c, keys = filled(world, protocol)
    written, deleted, untouched = keys[:20], keys[20:40], keys[40:]
    site.cut(0)
    c.set_all(written, b"new")
    c.delete_all(deleted)
    assert c.values(written) == {b"new"} and c.values(deleted + untouched) == {None}
    assert site.copies(1) and site.copies(2)
    wait_for(lambda: site.proxy.metric("twinring_server_waiting_deletes") == 40, 10, "the notes")
    assert site.proxy.metric("twinring_server_away", server="s0") == 1
    assert site.proxy.metric("twinring_server_failed_requests_total", server="s0") >= 100
    assert site.proxy.metric("twinring_pool_gutter_requests_total") == 100
    site.mend(0)
    site.wait_calm()
    assert c.values(written + deleted) == {None} and c.values(untouched) == {b"old"}
    assert site.all_copies() == []
    assert site.proxy.metric("twinring_pool_kept_deletes_total") == 40
    assert site.proxy.metric("twinring_pool_replayed_total") == 40


@both
def test_without_the_option_the_requests_fail(world, protocol):
    site, c, keys = filled(world, protocol, gutter_ms=0)
    site.cut(0)
    with pytest.raises(AssertionError):
        c.delete_all(keys)


@both
def test_a_stalled_server_under_several_threads(world, protocol):
    site, _, keys = filled(world, protocol, threads=4, timeout_ms=2000)
    clients = [site.client() for _ in range(4)]
    for c in clients:
        assert c.values(keys) == {b"old"}
    site.servers[0].pause()
    for i, c in enumerate(clients):
        c.raw.send(b"".join(c.setting(key, b"v%d" % n) for key in keys[i::4] for n in range(3)))
    for i, c in enumerate(clients):
        assert {c.raw.line() for _ in keys[i::4] * 3} <= {b"STORED\r\n", b"+OK\r\n"}
    assert clients[0].values(keys) == {b"v2"}
    clients[1].delete_all(keys)
    site.servers[0].resume()  # now it runs the writes that the gutter has taken
    wait_for(lambda: site.proxy.metric("twinring_server_waiting_deletes"), 10, "the notes")
    site.wait_calm()
    assert site.direct(0).values(keys) == {None}


@both
def test_a_second_break_shows_no_copy_of_the_first(world, protocol):
    site, c, keys = filled(world, protocol)
    site.cut(0)
    c.set_all(keys, b"first break")
    site.mend(0)
    wait_for(lambda: site.all_copies() == [], 30, "the copies to go")
    c.set_all(keys, b"between")
    site.cut(0)
    assert c.values(keys) == {None}


@both
def test_a_gutter_server_that_was_away_has_no_old_copy(world, protocol):
    site, c, keys = filled(world, protocol)
    site.cut(0)
    c.set_all(keys, b"one")
    site.cut(1)
    c.set_all(keys, b"two")
    assert c.values(keys) == {b"two"}
    site.mend(1)
    wait_for(lambda: site.proxy.metric("twinring_server_tko_workers", server="s1") == 0, 10, "s1")
    assert c.values(keys) == {b"two", None}
    c.set_all(keys, b"three")
    site.cut(1)
    assert c.values(keys) == {b"three", None}


@both
def test_a_key_is_deleted_before_its_first_read(world, protocol):
    """However many notes are still to be sent."""
    site = GutterSite(world, protocol)
    site.start()
    keys, c = site.keys(0, 5000), site.client()
    c.set_all(keys, b"old")
    site.cut(0)
    c.delete_all(keys[1:])
    site.relays[site.proxy][0].down.mutate = lambda data: time.sleep(0.01) or data
    site.mend(0)
    wait_for(lambda: c.get(keys[0]) == b"old", 10, "the server")
    assert c.values(keys[-20:]) == {None}
    c.set_all(keys[-40:-20], b"new")
    site.wait_calm()
    assert c.values(keys[-40:-20]) == {b"new"}


@both
def test_a_missed_flush_is_repeated_before_the_server_is_used(world, protocol):
    site, c, keys = filled(world, protocol)
    site.cut(0)
    c.set_all(keys[:10], b"copy")
    assert c.flush()
    assert c.values(keys) == {None}
    site.mend(0)
    direct = site.direct(0)
    while direct.get(keys[-1]) is not None:
        assert c.values(keys) == {None}
    site.wait_calm()
    c.set_all(keys, b"new")
    assert direct.values(keys) == {b"new"}


@both
def test_hosts_that_disagree_agree_again(world, protocol):
    site, c, keys = filled(world, protocol)
    other = site.client(site.start())
    site.cut(0, site.proxy)
    c.set_all(keys, b"new")
    assert other.values(keys) == {b"old"}
    site.mend(0, site.proxy)
    wait_for(lambda: other.values(keys) == {None}, 30, "the deletes")


@both
def test_with_all_servers_away_a_request_gets_its_own_error_and_is_noted(world, protocol):
    site, c, keys = filled(world, protocol)
    for i in range(3):
        site.cut(i)
    for key in keys:
        assert b"(server s0)" in c.raw.send(c.setting(key, b"new")).line() or protocol == "redis"
    with pytest.raises(AssertionError):
        c.get(keys[0])
    for i in range(3):
        site.mend(i)
    wait_for(lambda: site.direct(0).values(keys) == {None}, 30, "the deletes")


@both
def test_a_client_that_has_left_still_changes_its_keys(world, protocol):
    site, c, keys = filled(world, protocol, timeout_ms=2000)
    site.relays[site.proxy][0].up.stall()
    with site.proxy.raw() as gone:
        before = site.proxy.metric("twinring_server_requests_total")
        gone.send(b"".join(command("DEL", key) if protocol == "redis"
                           else b"delete %s noreply\r\n" % key for key in keys))
        wait_for(lambda: site.proxy.metric("twinring_server_requests_total") >= before + len(keys),
                 10, "the deletes")
        gone.reset()
    wait_for(lambda: site.proxy.metric("twinring_pool_kept_deletes_total") == len(keys), 20,
             "the notes")
    site.cut(0)
    site.relays[site.proxy][0].up.flow()
    site.mend(0)
    wait_for(lambda: site.proxy.metric("twinring_pool_replayed_total") == len(keys), 30,
             "the deletes")
    assert c.values(keys) == {None}


def test_lists_and_hashes_stay_whole(world):
    site, c, keys = filled(world, "redis")
    a_list, a_hash, doomed = site.keys(0, 3, b"big")
    c.raw.resp_all([("RPUSH", a_list, "a", "b"), ("HSET", a_hash, "f", "v"), ("SADD", doomed, "m")])
    site.cut(0)
    for words in [("RPUSH", a_list, "c"), ("LRANGE", a_list, 0, -1), ("HGETALL", a_hash),
                  ("HSET", a_hash, "g", "w"), ("EVAL", "return 1", 1, a_hash)]:
        assert c.raw.resp(*words).startswith(b"-UNAVAILABLE Connection"), words
    assert c.raw.resp("EXPIRE", a_list, 1000) == b":0\r\n"
    c.delete_all([doomed])
    site.mend(0)
    wait_for(lambda: c.raw.resp("SADD", doomed, "n") == b":1\r\n", 10, "the server")
    site.wait_calm()
    assert decode(c.raw.resp("LRANGE", a_list, 0, -1)) == [b"a", b"b"]
    assert decode(c.raw.resp("HGETALL", a_hash)) == [b"f", b"v"]
    assert decode(c.raw.resp("SMEMBERS", doomed)) == [b"n"]


def test_a_transaction_that_the_gutter_does_not_take_loses_no_delete(world):
    site, c, keys = filled(world, "redis", transactions="per_server")
    site.cut(0)
    c.set_all(keys[:1], b"copy")
    replies = c.raw.resp_all([("MULTI",), ("DEL", keys[0]), ("RPUSH", keys[1], "x"), ("EXEC",)])
    assert b"-UNAVAILABLE Connection" in replies[-1]
    assert c.get(keys[0]) is None
    site.mend(0)
    wait_for(lambda: c.get(keys[1]) == b"old", 10, "the server")
    assert c.get(keys[0]) is None


@both
def test_the_local_cache_keeps_no_copy_and_no_old_value(world, protocol):
    site, c, keys = filled(world, protocol, threads=1, local_cache={"memory": "8m"})
    other = site.client(site.start())
    key = keys[0]

    def is_cached():
        return c.get(key) == b"old" and site.proxy.metric("twinring_pool_local_cache_hits_total")
    wait_for(is_cached, 20, "the local cache")
    site.cut(0)
    for value in b"one", b"two":
        other.set_all([key], value)
        wait_for(lambda: c.get(key) != b"old", 20, "the proxy to notice the break")
        assert c.values([key] * 20) == {value}
    c.delete_all([key])
    site.mend(0)
    wait_for(lambda: c.get(keys[1]) == b"old", 10, "the server")
    assert c.values([key] * 20) == {None}


def test_a_tracking_client_keeps_no_copy(world):
    site, c, keys = filled(world, "redis", timeout_ms=2000)
    tracking = world.add(site.proxy.raw())
    tracking.resp("HELLO", 3)
    assert tracking.resp("CLIENT", "TRACKING", "ON") == b"+OK\r\n"
    assert decode(tracking.resp("GET", keys[0])) == b"old"
    site.relays[site.proxy][0].up.stall_at(b"hold")  # the link for reports goes on for a moment
    c.set_all([keys[1]], b"hold")
    tracking.send(command("GET", keys[1]))
    seen = [tracking.resp_raw()]
    while seen[-1].startswith(b">"):
        seen.append(tracking.resp_raw())
    assert decode(seen[-1]) == b"hold"
    while keys[1] not in seen[-1]:
        seen.append(tracking.resp_raw())
    assert seen[-1].startswith(b">2\r\n$10\r\ninvalidate")


@both
def test_a_failover_route_comes_first_and_the_change_is_noted(world, protocol):
    servers, spare = world.servers(protocol, 2), world.servers(protocol, 1)
    relay = world.relay(servers[0].addr)
    proxy = world.proxy_unstarted({"p": pool(protocol, [relay, servers[1]], gutter_ms=60000),
                                   "spare": pool(protocol, spare)})
    plain = proxy.native
    routes = {"r": {"type": "FailoverRoute", "children": ["PoolRoute|p", "PoolRoute|spare"]}}
    proxy.native = lambda: {**plain(), "routes": routes,
                            "listeners": [{"listen": "127.0.0.1:0", "route": "r"}]}
    c = world.add(Client(proxy.launch().raw(), protocol))
    keys = [b"key%d" % i for i in range(40)]
    c.set_all(keys, b"old")
    first = world.add(Client(servers[0].raw(), protocol))
    keys = [key for key in keys if first.get(key)]
    relay.refuse()
    relay.drop_all("reset")
    for key in keys:
        c.set_all([key], b"new")
    assert world.add(Client(spare[0].raw(), protocol)).values(keys) == {b"new"}
    relay.listen()
    wait_for(lambda: first.values(keys) == {None}, 30, "the deletes")


@both
@pytest.mark.skipif(not netns.available(), reason="needs root")
def test_dropped_packets(world, protocol):
    with netns.own_network():
        servers = world.servers(protocol, 3)
        proxy = world.proxy({"p": pool(protocol, servers, gutter_ms=60000, timeout_ms=2000)})
        c, first = Client(proxy.raw(), protocol), Client(servers[0].raw(), protocol)
        c.set_all([b"key%d" % i for i in range(60)], b"old")
        keys = [b"key%d" % i for i in range(60) if first.get(b"key%d" % i)]
        rule = ["INPUT", "-p", "tcp", "--dport", str(servers[0].port), "-j", "DROP"]
        subprocess.run(["iptables", "-w", "-A", *rule], check=True)
        c.set_all(keys[1:], b"new")
        c.delete_all(keys[1:])
        subprocess.run(["iptables", "-w", "-D", *rule], check=True)
        wait_for(lambda: c.get(keys[0]) == b"old", 20, "the server")
        assert c.values(keys[1:]) == {None}
        wait_for(lambda: proxy.metric("twinring_server_unresolved") == 0, 20, "old writes")
        assert first.values(keys[1:]) == {None}
        for thing in c, first, proxy, *servers:
            thing.close() if isinstance(thing, Client) else thing.stop()


@pytest.mark.skipif(not netns.available(), reason="needs root")
def test_the_kernel_sends_no_write_of_a_killed_proxy(world):
    """It would come after the delete, or after the coordinator has emptied the server."""
    with netns.own_network():
        servers = world.memcached(3)
        proxy = world.proxy({"p": pool("memcached", servers, gutter_ms=60000, timeout_ms=2000)})
        c, names = Client(proxy.raw(), "memcached"), [b"key%d" % i for i in range(60)]
        c.set_all(names, b"old")
        subprocess.run(["iptables", "-w", "-A", "INPUT", "-p", "tcp", "--dport",
                        str(servers[0].port), "-j", "DROP"], check=True)
        c.set_all(names, b"late")

        def unsent_bytes():
            rows = subprocess.run(["ss", "-Htn", "state", "connected", "exclude", "syn-sent",
                                   f"dport = :{servers[0].port}"], check=True, text=True,
                                  capture_output=True).stdout.splitlines()
            return sum(int(row.split()[2]) for row in rows)
        assert unsent_bytes() > 100
        proxy.kill()
        assert unsent_bytes() == 0
        c.close()
        for server in servers:
            server.stop()


@pytest.mark.skipif(os.geteuid() != 0 or not limits_resends(), reason="needs root and Linux 6.15")
def test_the_kernel_retransmits_each_second_while_requests_wait(world):
    """By default, an outage of 3.5 s would become a silence of more than 6 s."""
    site = GutterSite(world, "redis", timeout_ms=5000, gutter_on_hangup=True)
    proxy = site.start()
    site.client().set_all(site.keys(0, 1), b"v")
    port = site.relays[proxy][0].addr[1]
    pauses_ms = option_by_ports(proxy, TCP_RTO_MAX_MS)
    assert {ms for ports, ms in pauses_ms.items() if port in ports} == {1000}
