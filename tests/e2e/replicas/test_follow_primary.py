"""A proxy without an agent finds the primary of a server, and follows it."""

import json
import os
import signal
import subprocess
import threading
import time

import pytest
import yaml

from harness import env
from harness.clients.tls import Certificates, tls_redis
from harness.clients.wire import Raw, bulk, command, decode
from harness.env import free_port, patience, wait_for
from harness.faults.dns import Dns
from harness.processes.proxy import pool
from harness.processes.sentinels import (OK, Sentinel, copies, entry, follow, info, masters, view,
                                         wait_primary)
from harness.processes.successor import reaper, take_over

pytestmark = pytest.mark.short_timeouts

__all__ = ["reaper"]  # a fixture

NO_PRIMARY = b"-TRYAGAIN "


def spec(servers, **options):
    return {**pool("redis", [], **options), "servers": [entry("s0", servers)]}


def start(world, servers, **options):
    return world.proxy({"p": spec(servers, **options)}, threads=1)


def promote(server):
    assert server.call("REPLICAOF", "NO", "ONE") == OK


def wait_write(c, server, key="k"):
    """Until a write through the proxy reaches this server."""
    value = os.urandom(4).hex().encode()
    wait_for(lambda: c.resp("SET", key, value) == OK and server.call("GET", key) == bulk(value),
             patience(20), f"a write to reach {server.name}")


def wait_searched(server):
    """Until the proxy has asked this server twice more, and so has judged the first answer."""
    def asked():
        return int(info(server, "commandstats")["cmdstat_info"].split(",")[0].split("=")[1])
    before, ours = asked(), []
    wait_for(lambda: ours.append(1) or asked() >= before + len(ours) + 3, patience(20), "a search")


def reload(proxy, pools):
    before = proxy.metric("twinring_config_reloads_total")
    proxy.write_config(pools)
    os.kill(proxy.ready["pid"], signal.SIGHUP)
    wait_for(lambda: proxy.metric("twinring_config_reloads_total") > before, 10, "the reload")


def quick(world, pools):
    return world.proxy(pools, threads=1, proxy_options={"resolve_interval_ms": 100})


# --- promoted_by: other ------------------------------------------------------------------------


def test_a_scan_whose_last_step_waits_for_the_next_primary_begins_anew(world):
    a, b = copies(world, 2)
    proxy = start(world, [a, b], promoted_by="other", timeout_ms=int(env.scaled(30000)))
    keys = {b"key%d" % i for i in range(200)}
    with proxy.raw(timeout=env.scaled(30)) as c:
        c.resp_all([("SET", key, 1) for key in keys])
        cursor, seen = decode(c.resp("SCAN", 0, "COUNT", 100))
        wait_for(lambda: b.call("DBSIZE") == b":200\r\n", 10, "the replica")
        a.kill()
        wait_searched(b)
        c.send(command("SCAN", cursor, "COUNT", 1000))
        wait_searched(b)
        promote(b)
        cursor, page = decode(c.resp_raw())
        if cursor != b"0":
            cursor, page = decode(c.resp("SCAN", cursor, "COUNT", 1000))
        assert (cursor, set(seen + page)) == (b"0", keys)


def test_clients_follow_a_promotion(world):
    a, b = copies(world, 2)
    proxy = start(world, [b, a], promoted_by="other")  # `host` is a replica
    with proxy.raw() as c, proxy.raw() as watcher, proxy.raw() as waiter, proxy.raw() as hearer:
        assert c.resp("SET", "k", "v") == OK and a.call("GET", "k") == bulk(b"v")
        sha = decode(c.resp("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])"))
        assert watcher.resp("WATCH", "k") == OK
        assert decode(hearer.resp("SUBSCRIBE", "news"))[0] == b"subscribe"
        c.resp("MSET", *[word for i in range(50) for word in (f"key{i}", i)])
        cursor = decode(c.resp("SCAN", 0, "COUNT", 5))[0]
        waiter.send(command("BLPOP", "list", 0))
        wait_for(lambda: "cmdstat_lpop" in info(a, "commandstats"), 10, "a poll")
        follow(b, a)

        promote(b)
        follow(a, b)
        wait_primary(proxy, b)
        wait_write(c, b)
        assert c.resp("EVALSHA", sha, 1, "n") == b":1\r\n"
        assert watcher.resp_all([("MULTI",), ("SET", "k", "old"), ("EXEC",)])[2] == b"*-1\r\n"
        assert len(decode(c.resp("SCAN", cursor, "COUNT", 1000))[1]) == 52  # it begins anew
        assert c.resp("RPUSH", "list", "x") == b":1\r\n"
        assert decode(waiter.resp_raw()) == [b"list", b"x"]
        assert hearer.closed(), "it may have missed a message"
        assert decode(waiter.resp("SUBSCRIBE", "news"))[0] == b"subscribe"
        assert c.resp("PUBLISH", "news", "1") == b":1\r\n"
        assert decode(waiter.resp_raw())[2] == b"1"
    wait_for(lambda: proxy.stats()["p"]["s0"]["replicas_in_step"] == 1, 10, "the statistics")
    stats = proxy.stats()["p"]["s0"]
    assert (stats["primary"], stats["primary_changes"], stats["no_primary"]) == (b.text, 1, 0)
    assert proxy.metric("twinring_server_copy", address=a.text, role="replica") == 1


def test_two_masters_are_refused_but_the_present_one_stays(world):
    a, b = masters(world, 2)
    proxy = quick(world, {"p": spec([a, b], promoted_by="other")})
    with proxy.raw() as c:
        assert c.resp("SET", "k", "v").startswith(NO_PRIMARY)
        assert c.resp("GET", "k").startswith(NO_PRIMARY)
        assert "are masters" in view(proxy)["why"]
        assert proxy.stats()["p"]["s0"]["no_primary"] == 1
        assert a.call("DBSIZE") == b.call("DBSIZE") == b":0\r\n"
        follow(a, b)
        wait_write(c, b)

        promote(a)
        b.call("CLIENT", "KILL", "TYPE", "normal")
        wait_searched(a)
        reload(proxy, {"p": spec([a, b], promoted_by="other", timeout_ms=3000)})
        take_over(world, proxy)
        assert c.resp("SET", "late", "v") == OK
        assert (a.call("EXISTS", "late"), b.call("EXISTS", "late")) == (b":0\r\n", b":1\r\n")


@pytest.mark.slow
def test_a_primary_that_hangs_holds_no_client_without_a_timeout(world):
    a, b = copies(world, 2)
    proxy = start(world, [a, b], promoted_by="other", timeout_ms=0)
    with proxy.raw() as c:
        wait_write(c, a)
        a.pause()
        c.send(command("INCR", "n"))
        promote(b)
        assert c.resp_raw().startswith(b"-UNCONFIRMED ")
        assert c.resp("INCR", "n") == b":1\r\n"
        a.resume()


def test_a_server_gets_its_first_replica_without_an_error(world):
    a, b = copies(world, 2)
    proxy = world.proxy({"p": pool("redis", [a], names=["s0"])}, threads=1)
    with proxy.raw() as c:
        proxy.write_config({"p": spec([a, b], promoted_by="other")})
        proxy.signal(signal.SIGHUP)
        wait_for(lambda: c.resp("INCR", "n").startswith(b"-") or view(proxy).get("primary"))
        assert c.resp("INCR", "n").startswith(b":")
    assert proxy.stats()["p"]["forward_error"] == 0


def test_passwords_and_tls_follow(world):
    authority = Certificates(world.dir / "ca")
    servers, addresses = tls_redis(world, authority.make("r", "DNS:localhost"), authority, 2)
    a, b = servers
    assert a.call("CONFIG", "SET", "repl-diskless-sync-delay", 0) == OK
    follow(b, a)
    for server in servers:
        assert server.call("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all") == OK
    ports = [int(address.split(":")[1]) for address in addresses]
    server = {"name": "s0", "host": "localhost", "port": ports[0],
              "replicas": [f"localhost:{ports[1]}"], "auth": {"user": "app", "password": "secret"}}
    proxy = world.proxy({"p": {"protocol": "redis", "promoted_by": "other", "servers": [server],
                               "tls": {"ca": authority.ca}}}, threads=1)
    with proxy.raw() as c:
        wait_write(c, a)
        a.kill()
        promote(b)
        wait_write(c, b)
        assert b"user=app" in b.call("CLIENT", "LIST")


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_each_address_of_a_name_is_asked(world):
    dns = world.add(Dns(world))
    [a] = masters(world, 1)
    [b] = masters(world, 1)
    b.kill()
    b.host, b.port = "127.0.0.2", a.port
    b.argv = b.arguments()
    b.restart()
    follow(b, a)
    dns.names["redis.test"] = [b.host, a.host]
    pools = {"p": pool("redis", [f"redis.test:{a.port}"], names=["s0"], promoted_by="other")}
    proxy = world.proxy_unstarted(pools, threads=1)
    proxy.argv = [*dns.run, *proxy.argv]
    with proxy.launch().raw() as c:
        assert c.resp("SET", "k", "v") == OK
        promote(b)
        dns.names["redis.test"] = [b.host]
        a.kill()
        wait_write(c, b)


# --- promoted_by: agent, with labels that the test writes --------------------------------------

def put_label(server, term, process=None, name="s0"):
    label = {"cluster": "c", "pool": "p", "server": name, "epoch": 0, "step": 0, "ring": "",
             "term": term, "process": process or info(server, "server")["run_id"]}
    assert server.call("MSET", "twinring:label", json.dumps(label), "twinring:copies", 1) == OK


def pushed(world, servers, **proxy_options):
    proxy = world.proxy({"p": pool("redis", servers[:1], names=["other"])}, threads=1,
                        proxy_options=proxy_options)
    with proxy.control() as control:
        control.call("topology.apply", lineage="c", epoch=0, step=0, version=9,
                     pools={"p": spec(servers, allow_flush=True, failover="error")})
    return proxy


def test_the_label_names_the_primary_and_its_term_never_goes_down(world):
    a, b, stranger = masters(world, 3)
    put_label(a, 1)
    put_label(b, 2)
    put_label(stranger, 9, name="s1")
    proxy = pushed(world, [a, b, stranger], resolve_interval_ms=100)
    with proxy.raw() as c:
        wait_write(c, b)
        assert a.call("EXISTS", "k") == b":0\r\n"
        assert c.resp("DBSIZE") == b":1\r\n" and c.resp("FLUSHDB") == OK
        assert b.call("GET", "twinring:copies") == bulk(b"1")
        assert c.resp("GET", "twinring:copies").startswith(b"-ERR ")

        old = info(b, "server")["run_id"]
        b.kill()
        put_label(b.restart(), 2, old)  # as from a snapshot on its disk
        assert c.resp("SET", "k", "v").startswith(NO_PRIMARY)
        wait_primary(proxy, None)
        b.kill()
        take_over(world, proxy)
        assert c.resp("SET", "k", "v").startswith(NO_PRIMARY)
        assert (view(proxy)["term"], proxy.stats()["p"]["s0"]["term"]) == (2, 2)

        put_label(a, 3)
        wait_write(c, a)


def test_a_new_connection_checks_the_label(world):
    a, b = copies(world, 2)
    put_label(a, 1)
    proxy = pushed(world, [a, b])
    wait_primary(proxy, a)
    put_label(a, 1, "another process")
    with proxy.raw() as c:
        assert c.resp("HELLO", 3) and c.resp("SET", "k", "v").startswith(NO_PRIMARY)
    assert a.call("EXISTS", "k") == b":0\r\n"


# --- promoted_by: sentinel ---------------------------------------------------------------------

def test_the_highest_epoch_wins_also_after_a_reload_and_a_takeover(world):
    a, b = masters(world, 2)
    old, new = (world.add(Sentinel(world, server, 9, epoch, "secret")).launch()
                for server, epoch in ((a, 1), (b, 2)))
    options = {"sentinels": [old.text, new.text], "sentinel_auth": {"password": "secret"}}
    proxy = quick(world, {"p": spec([a], **options)})  # only a Sentinel knows b
    with proxy.raw() as c:
        assert c.resp("SET", "k", "v") == OK
        new.kill()
        reload(proxy, {"p": spec([a], timeout_ms=3000, **options)})
        take_over(world, proxy)
        assert c.resp("SET", "k", "v") == OK
        b.kill()
        wait_for(lambda: "why" in view(proxy), 10, "the proxy to miss b")
        assert c.resp("SET", "k", "v").startswith(NO_PRIMARY)
        assert a.call("DBSIZE") == b":0\r\n"

        b.restart()
        for sentinel in (old, new):  # all are set up anew, and count from 0
            sentinel.stop()
            sentinel.primary, sentinel.epoch = b, 0
            sentinel.restart()
        wait_for(lambda: view(proxy)["term"] == 0, 10, "the new epoch")
        wait_write(c, b)


def set_up_anew(sentinels, master):
    for sentinel in sentinels:
        sentinel.stop()
    for sentinel in sentinels:
        sentinel.primary, sentinel.epoch = master, 0
        sentinel.restart()


def test_proxies_and_agents_follow_sentinels_that_were_set_up_anew(world, plane):
    old, new = masters(world, 2)
    sentinels = [world.add(Sentinel(world, old, 9, 2)).launch() for _ in range(3)]
    plane.set_spec({**spec([old], sentinels=[s.text for s in sentinels]), "mode": "cache"})
    output = world.dir / "nutcracker.yml"
    agent = plane.agent(outputs=[{"pool": "p", "nutcracker": str(output), "listen": "127.0.0.1:1"}])
    with plane.proxy(agent).raw() as c:
        wait_write(c, old)
        wait_for(lambda: output.exists() and old.text in output.read_text(), 20, "the agent's file")
        old.kill()
        set_up_anew(sentinels, new)
        wait_write(c, new)
    wait_for(lambda: new.text in output.read_text(), 20, "the agent to follow")


@pytest.mark.slow
def test_a_sentinel_that_has_missed_the_new_set_up_leads_nobody_back(world):
    old, new = masters(world, 2)
    stale, *others = [world.add(Sentinel(world, old, 9, 2)).launch() for _ in range(3)]
    proxy = quick(world, {"p": spec([old], sentinels=[s.text for s in (stale, *others)])})
    with proxy.raw() as c:
        wait_write(c, old)
        stale.kill()
        set_up_anew(others, new)
        wait_write(c, new)  # although the old master still runs
        stale.restart()
        wait_searched(new)
        take_over(world, proxy)
        wait_searched(new)
        assert (view(proxy)["primary"], view(proxy)["term"]) == (new.text, 0)


def test_a_sentinel_that_does_not_know_the_name_is_reported(world):
    [a] = masters(world, 1)
    sentinel = world.add(Sentinel(world, a)).launch()
    proxy = world.proxy({"p": pool("redis", [a], names=["s1"], sentinels=[sentinel.text])})
    assert "No such master" in view(proxy, "s1")["why"]
    with proxy.raw() as c:
        assert c.resp("GET", "k").startswith(NO_PRIMARY)


class Publisher(threading.Thread):
    """Publishes numbers, each once, and collects what a subscriber hears. A new subscriber
    replaces one that the proxy has closed."""

    def __init__(self, addr):
        super().__init__(daemon=True)
        self.addr, self.c, self.hearer = addr, Raw(addr), Raw(addr)
        assert decode(self.hearer.resp("SUBSCRIBE", "news"))[0] == b"subscribe"
        self.sent, self.heard, self.is_open = 0, [], True
        self.start()

    def run(self):
        while self.is_open:
            self.sent += 1
            self.c.resp("PUBLISH", "news", self.sent)
            try:
                self.listen()
            except (EOFError, ConnectionError):
                self.hearer.close()
                self.hearer = Raw(self.addr)
                self.hearer.send(b"SUBSCRIBE news\r\n")

    def listen(self):
        while not self.hearer.silent(0.005):
            reply = self.hearer.resp_raw()
            if reply.startswith(b"-"):
                raise EOFError(reply)
            if decode(reply)[0] == b"message":
                self.heard.append(int(decode(reply)[2]))

    def wait_heard(self):
        sent = self.sent
        wait_for(lambda: self.heard and self.heard[-1] > sent, patience(20), "a new message")

    def close(self):
        self.is_open = False
        self.join()
        self.c.close()
        self.hearer.close()


@pytest.mark.long
def test_a_nutcracker_yml_follows_the_failovers_of_real_sentinels(world):
    """In turn the primary is killed, or Sentinel is told to replace it while it runs."""
    rounds = 10 if env.LONG else 1
    servers = copies(world, 2)
    sentinel = world.add(Sentinel(world, servers[0])).launch()
    addr = ("127.0.0.1", free_port())
    path = world.dir / "nutcracker.yml"
    path.write_text(yaml.safe_dump({"p": {
        "listen": "%s:%d" % addr, "redis": True, "sentinels": [f"{sentinel.text}:1"],
        "servers": [f"{servers[0].text}:1 s0"]}}))
    world.proxy(config_path=path, ready_at=[addr])
    publisher = world.add(Publisher(addr))
    delays = []
    with Raw(addr) as c:
        for number in range(rounds):
            old, new = servers
            wait_for(lambda: sentinel.good_replicas() == 1, patience(40), "a replica")
            publisher.wait_heard()
            if number % 2 == 0:
                old.kill()
            else:
                wait_for(lambda: sentinel.call("SENTINEL", "failover", "s0") == OK, patience(40))
            wait_for(lambda: sentinel.master() == new.text, patience(40), "Sentinel's failover")
            named = time.monotonic()
            wait_for(lambda: c.resp("SET", "k", number) == OK and
                     new.call("GET", "k") == bulk(b"%d" % number), patience(20), "a write")
            delays.append(time.monotonic() - named)
            publisher.wait_heard()
            if number + 1 < rounds:
                follow(old if old.alive() else old.restart(), new)
            servers.reverse()
    heard = list(publisher.heard)
    assert len(heard) == len(set(heard))
    print(f"{rounds} failovers, writes followed after at most {max(delays):.2f} s; "
          f"{len(heard)} messages, none twice")


# --- bad settings ------------------------------------------------------------------------------

def server(*replicas, **more):
    return {"name": "s0", "host": "127.0.0.1", "port": 1, "replicas": list(replicas), **more}


@pytest.mark.parametrize("options, message", [
    ({"protocol": "memcached"}, "'replicas' is for Redis only"),
    ({"promoted_by": "agent"}, "needs a storage pool that an agent serves from a tree"),
    ({"promoted_by": "operator"}, "needs a storage pool that an agent serves from a tree"),
    ({"promoted_by": None}, "the default for replicas"),
    ({"promoted_by": "me"}, "must be agent, operator, sentinel or other"),
    ({"promoted_by": "sentinel"}, "but no 'sentinels'"),
    ({"sentinels": ["127.0.0.1:3"]}, "do not fit 'promoted_by: other'"),
    ({"sentinel_auth": {"password": "x"}}, "but no 'sentinels'"),
    ({"promoted_by": None, "sentinels": ["127.0.0.1:3"], "servers": ["127.0.0.1:1"]},
     "needs a name"),
    ({"write_copies": 3}, "from 1 to 2"),
    ({"write_copies": 1, "write_copies_min": 2}, "needs 'write_copies: 2'"),
    ({"primary_racks": ["a"]}, "'primary_racks' has no effect"),
    ({"reads": "nearest"}, "unknown reads"),
    ({"servers": [server("127.0.0.1:1")]}, "127.0.0.1:1 twice"),
    ({"servers": [server("127.0.0.1:2"), "127.0.0.1:2:1 s1"]}, "127.0.0.1:2 twice"),
    ({"servers": [server("127.0.0.1")]}, "write HOST:PORT"),
    ({"servers": [server("127.0.0.1:2:1")]}, "without a weight"),
    ({"servers": [server("127.0.0.1:65536")]}, "from 1 to 65535"),
    ({"servers": [server("127.0.0.1:2 a b")]}, "must not have blanks"),
    ({"servers": [server({"host": "a"})]}, "must be a list of addresses"),
    ({"servers": [server("127.0.0.1:2", rack="")]}, "1 to 64 bytes"),
])
def test_bad_settings_are_refused_with_the_reason(world, options, message):
    given = {"protocol": "redis", "promoted_by": "other", "servers": [server("127.0.0.1:2")],
             **options}
    result = check(world, {"listeners": [{"listen": "127.0.0.1:0", "pool": "p"}],
                           "pools": {"p": {k: v for k, v in given.items() if v is not None}}})
    assert result.returncode != 0 and message in result.stderr


def check(world, document):
    path = world.dir / "check.yml"
    path.write_text(yaml.safe_dump(document))
    return subprocess.run([str(env.PROXY), "-t", "-c", str(path)], capture_output=True, text=True,
                          timeout=60)


def test_a_nutcracker_yml_needs_somebody_to_promote(world):
    result = check(world, {"p": {"listen": "127.0.0.1:9", "redis": True,
                                 "servers": [server("127.0.0.1:2")]}})
    assert result.returncode != 0 and "set 'sentinels' or 'promoted_by: other'" in result.stderr
