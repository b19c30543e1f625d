"""A write crosses to another site once: "Other sites" in reference/racks.md."""

import os
import signal

import pytest

from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.pools.dynomite import ONE, QUORUM, Cluster, started
from harness.processes.process import Process
from harness.processes.successor import reaper  # noqa: F401

SITES = {"east": [1], "west": [1, 2, 1]}


def forwarders(cluster):
    """The nodes by which the first node has sent its writes so far."""
    lines = [line for line in cluster.nodes[0].proxy.log().splitlines()
             if "go through its node" in line]
    return [next(n for n in cluster.nodes if f":{n.port_for(cluster.nodes[0])}" in line)
            for line in lines]


def wait_compared(cluster):
    """Until no late write of memcached waits to be compared."""
    def is_done(node):
        return not (any(node.proxy.metric(f"twinring_server_{way}_queue") for way in ("in", "out"))
                    or list(node.spool.glob("*.deletes")))
    if cluster.protocol == "memcached":
        wait_for(lambda: all(map(is_done, cluster.nodes)), 60, "the comparisons")


class Appender:
    """A client whose key shows each write that is lost, repeated or out of order."""

    def __init__(self, cluster):
        self.cluster, self.sent, self.c = cluster, [], cluster.world.add(cluster.nodes[0].raw())
        if cluster.protocol == "memcached":
            assert self.c.mc_set(b"log", b"") == b"STORED\r\n"

    def write(self, count=20):
        parts = [b"%d," % (len(self.sent) + i) for i in range(count)]
        self.sent += parts
        if self.cluster.protocol == "redis":
            replies = self.c.resp_all([("APPEND", "log", p) for p in parts])
            assert all(reply[:1] == b":" for reply in replies)
            return
        self.c.send(b"".join(b"append log 0 0 %d\r\n%s\r\n" % (len(p), p) for p in parts))
        assert [self.c.mc() for _ in parts] == [b"STORED\r\n"] * count

    def write_until_forwarders(self, count):
        wait_for(lambda: self.write() or len(forwarders(self.cluster)) >= count, 30, "a forwarder")

    def wait_stored(self, but=None):
        nodes = [n for n in self.cluster.owners(b"log") if n is not but]
        wait_for(lambda: all(self.cluster.value_in(n.store, b"log") == b"".join(self.sent)
                             for n in nodes), 30, "all writes, in their order")


@pytest.mark.parametrize("protocol, level", [("redis", QUORUM), ("memcached", ONE)])
def test_a_write_crosses_once(world, protocol, level):
    cluster = started(world, SITES, protocol, level, cuttable=True)
    client, crossed = Appender(cluster), []
    client.write_until_forwarders(1)
    client.wait_stored()
    for node in cluster.nodes[1:]:
        node.relay.up.mutate = lambda data: crossed.append(data) or data
    keys, value = [b"key:%d" % i for i in range(5000)], b"v" * 100
    requests = [command("SET", k, value) if protocol == "redis"
                else b"set %s 0 0 100\r\n%s\r\n" % (k, value) for k in keys]

    def count(node):
        if protocol == "redis":
            # Healing has a key of its own while a write is open.
            return sum(not k.startswith(b"twinring:") for k in decode(node.store.call("KEYS", "*")))
        return int(node.store.stats()["curr_items"])

    def by_rack():
        return [sum(map(count, rack)) for rack in cluster.racks()]

    def each_rack_has(total):
        counts = by_rack()
        assert counts == [total] * len(counts), f"keys by rack: {counts}"
        return True

    before = by_rack()[0]
    client.c.send(b"".join(requests))
    assert {client.c.line() for _ in keys} <= {b"+OK\r\n", b"STORED\r\n"}
    wait_for(lambda: each_rack_has(before + len(keys)), 30, "all keys in each rack")
    wait_compared(cluster)
    each_rack_has(before + len(keys))
    # On other connections the nodes ask for notes by a script, and compare late writes by `mg`.
    writes = [data for data in crossed if b"EVAL" not in data and b"mg key:" not in data]
    ratio = sum(map(len, writes)) / sum(map(len, requests))
    print(f"{protocol}: {ratio:.2f} times the bytes of the requests")
    assert 1 <= ratio <= 1.2


def test_commands_of_all_kinds_are_forwarded(world):
    stores = world.servers("redis", 5)
    for store in stores:
        store.call("CONFIG", "SET", "requirepass", "secret")
        store.password = "secret"
    cluster = started(world, SITES, options={"redis_requirepass": "secret"}, stores=stores)
    with cluster.nodes[0].raw() as c:
        assert c.resp("HELLO", 3, "AUTH", "default", "secret")[:1] == b"%"
        wait_for(lambda: c.resp("SET", "first", 1) and forwarders(cluster), 20, "a forwarder")
        digest = decode(c.resp("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])"))
        keys = [b"k%d" % i for i in range(10)]
        c.resp_all([("MSET", *(w for k in keys for w in (k, 1))), ("EVALSHA", digest, 1, "k1"),
                    ("MULTI",), ("INCR", "k2"), ("INCR", "k2"), ("EXEC",), ("DEL", "k3", "k4"),
                    ("LPUSH", "k5", "wrong"), ("SET", "k6", "v" * 300_000)])
    wanted = [b"1", b"2", b"3", None, None, b"1", b"v" * 300_000, b"1", b"1", b"1"]

    def stored(key):
        found = []
        for node in cluster.owners(key):
            with node.store.raw() as s:
                found.append(decode(s.resp_all([("AUTH", "secret"), ("GET", key)])[1]))
        return found
    wait_for(lambda: [stored(k) for k in keys] == [[v] * 4 for v in wanted], 20, "the writes")
    assert len(forwarders(cluster)) == 1


@pytest.mark.parametrize("protocol", ["redis", pytest.param("memcached", marks=pytest.mark.slow)])
def test_another_node_forwards_when_the_forwarder_dies(world, protocol):
    cluster = started(world, {"east": [1], "west": [1, 1, 1]}, protocol)
    client = Appender(cluster)
    client.write_until_forwarders(1)
    client.wait_stored()
    dead, links = forwarders(cluster)[0], "twinring_server_connections"
    dead.proxy.kill()
    wait_for(lambda: cluster.nodes[0].proxy.metric(links, pool=dead.pool) == 0, 20, "no link")
    client.write_until_forwarders(2)
    client.wait_stored(but=dead)


def test_a_rack_that_hangs_holds_up_no_other(world):
    cluster = started(world, {"east": [1], "west": [1, 1]})
    client = Appender(cluster)
    client.write_until_forwarders(1)
    forwarder = forwarders(cluster)[0]
    forwarder.store.pause()
    client.write(3000)
    client.wait_stored(but=forwarder)
    forwarder.store.resume()
    client.wait_stored()


def test_writes_keep_their_order_over_a_stalled_link_a_reload_and_an_upgrade(world):
    cluster = started(world, SITES, cuttable=True)
    client = Appender(cluster)
    client.write_until_forwarders(1)
    forwarder = forwarders(cluster)[0]
    forwarder.relay.up.stall()
    client.write(500)
    for node in (cluster.nodes[0], forwarder):
        node.proxy.signal(signal.SIGHUP)
    client.write(500)
    forwarder.relay.up.flow()
    cluster.upgrade(forwarder)
    client.write(500)
    client.wait_stored()
    assert forwarders(cluster) == [forwarder]


def test_a_write_that_waits_for_each_site_does_not_overtake_forwarded_ones(world):
    cluster = started(world, SITES, cuttable=True)
    client = Appender(cluster)
    client.write_until_forwarders(1)
    forwarders(cluster)[0].relay.up.delay = 0.5
    client.write()
    assert client.c.resp("DYNO_CONFIG:CONN_CONSISTENCY", "DC_EACH_SAFE_QUORUM") == b"+OK\r\n"
    client.write()
    client.wait_stored()


def stop_before_a_read(world, proxy, client):
    """The proxy stops when it has learned of input on a site link, but has not read it yet.
    Returns a function that lets it go on."""
    if os.geteuid() != 0:
        pytest.skip("only root may be able to stop another process with gdb")
    argv = ["gdb", "-nx", "-q", "-iex", "set debuginfod enabled off", f"/proc/{proxy.pid}/exe"]
    gdb = world.add(Process(world.dir, "gdb", argv))
    gdb.stdin = True
    gdb.start()

    def tell(commands):
        gdb.popen.stdin.write(commands.encode())
        gdb.popen.stdin.flush()
    tell("break client_on_event if ((struct client_conn *)owner)->session.side_route == SIDE_SITE\n"
         f"attach {proxy.pid}\ncontinue\n")
    wait_for(lambda: "Continuing" in gdb.log(), 60, "gdb")
    client.write(1)
    wait_for(lambda: "hit Breakpoint 1" in gdb.log(), 60, "the breakpoint")
    return lambda: tell("detach\nquit\n")


@pytest.mark.parametrize("when", ["idle", "before a read"])
def test_a_forwarder_that_wakes_too_late_does_not_run_old_writes(world, when):
    cluster = started(world, {"east": [1], "west": [1, 1]}, timeout_ms=1000,
                      argv=["--write-extra-ms", "1"])
    own, client = cluster.nodes[0], Appender(cluster)
    client.write_until_forwarders(1)
    client.wait_stored()
    forwarder = forwarders(cluster)[-1]
    other = next(n for n in cluster.nodes[1:] if n is not forwarder)
    resume = forwarder.proxy.resume
    if when == "idle":
        forwarder.proxy.pause()
    else:
        resume = stop_before_a_read(world, forwarder.proxy, client)
    client.c.resp("SET", "k", "old")
    wait_for(lambda: own.count("missed_writes", pool=other.pool) > 0, 30, "the missed write")
    client.c.resp("SET", "k", "new")
    wait_for(lambda: cluster.value_in(other.store, b"k") == b"new", 30, "the newer write")
    resume()
    with forwarder.raw() as c:
        wait_for(lambda: c.resp("SET", "later", 1) and cluster.value_in(other.store, b"later"), 20,
                 "a later write of the forwarder")
    assert cluster.value_in(other.store, b"k") == b"new"


@pytest.mark.parametrize("protocol", ["redis", "memcached"])
def test_a_node_that_knows_other_racks_does_not_forward(world, protocol):
    """It refuses as a node of 0.2.0 does, and each rack gets the writes straight."""
    cluster = Cluster(world, {"east": [1], "west": [1, 1, 1]}, protocol, start=False)
    for node in cluster.nodes[1:]:
        path = node.proxy.config_path
        unknown = next(n for n in cluster.nodes[1:] if n is not node)
        lines = path.read_text().splitlines(keepends=True)
        path.write_text("".join(line for line in lines if f":{unknown.peer_port}:" not in line))
    for node in reversed(cluster.nodes):
        node.start()
    client = Appender(cluster)
    client.write(500)
    client.wait_stored()
    assert forwarders(cluster) == []


@pytest.mark.parametrize("layout, level", [
    ([1, 1], QUORUM), ([1, 1, 1], ONE), ({"east": [1], "west": [1, 1]}, ONE),
    ({"east": [1, 1], "west": [1, 1]}, ONE)], ids=["two", "three", "one-and-two", "two-and-two"])
def test_a_write_that_is_late_at_all_copies_stays(world, layout, level):
    cluster = started(world, layout, "memcached", level)
    client = Appender(cluster)
    if isinstance(layout, dict):
        client.write_until_forwarders(1)
    for node in cluster.nodes:
        node.store.pause()
    assert client.c.send(b"set k 0 0 1\r\nv\r\n").silent(2.5)
    for node in cluster.nodes:
        node.store.resume()
    assert client.c.line() == b"STORED\r\n"
    wait_compared(cluster)
    assert cluster.stored(b"k") == [b"v"] * len(cluster.nodes)


def test_a_late_write_stays_while_it_is_on_its_way_to_the_other_site(world):
    cluster = started(world, {"east": [1], "west": [1, 1]}, "memcached", cuttable=True)
    own, client = cluster.nodes[0], Appender(cluster)
    client.write_until_forwarders(1)
    link = forwarders(cluster)[0].relay.up
    link.stall()
    own.store.pause()
    assert client.c.send(b"set k 0 0 1\r\nv\r\n").silent(2.5)
    own.store.resume()
    assert client.c.line() == b"STORED\r\n"
    assert client.c.silent(2.5)  # the spool is read once a second
    link.flow()
    wait_compared(cluster)
    assert cluster.stored(b"k") == [b"v"] * 3
