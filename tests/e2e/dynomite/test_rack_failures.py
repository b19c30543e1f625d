"""Nodes that run as `dynomite`, while others are dead, hung or cut off.

The first tests are the rows of the table "When nodes fail" in reference/racks.md: one site
of three racks, and the client asks the node of rack 1."""

import re

import pytest

from harness.checkers.healing import wait_polled
from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.dynomite import EACH, LEVELS, ONE, QUORUM, SAFE, Cluster, started

PROTOCOLS = ("redis", "memcached")
SHORT_MS = 200


def cases(*quick, levels=LEVELS):
    """Each protocol at each level. All but the `quick` pairs are slow."""
    return pytest.mark.parametrize("protocol, level", [
        pytest.param(p, level, marks=[] if (p, level) in quick else pytest.mark.slow)
        for p in PROTOCOLS for level in levels])


class Client:
    """The same calls for both protocols. An error of the proxy is returned as an Exception."""

    def __init__(self, cluster, node=None):
        self.is_redis = cluster.protocol == "redis"
        self.raw = cluster.world.add((node or cluster.nodes[0]).raw())

    def _line(self, reply, good):
        return True if reply == good else Exception(reply.rstrip().lstrip(b"-"))

    def set(self, key, value):
        if self.is_redis:
            return self._line(self.raw.resp("SET", key, value), b"+OK\r\n")
        return self._line(self.raw.mc_set(key, value), b"STORED\r\n")

    def set_all(self, keys, value):
        """Pipelined. Returns how many writes were acknowledged."""
        if self.is_redis:
            return self.raw.resp_all([["SET", k, value] for k in keys]).count(b"+OK\r\n")
        self.raw.send(b"".join(b"set %s 0 0 %d\r\n%s\r\n" % (k, len(value), value) for k in keys))
        return [self.raw.mc() for _ in keys].count(b"STORED\r\n")

    def incr(self, key):
        if self.is_redis:
            return decode(self.raw.resp("INCR", key))
        reply = self.raw.mc(b"incr %s 1\r\n" % key)
        return int(reply) if reply[:1].isdigit() else Exception(reply.rstrip())

    def get_all(self, keys):
        if self.is_redis:
            return decode(self.raw.resp("MGET", *keys))
        reply = self.raw.mc(b"get %s\r\n" % b" ".join(keys))
        if not reply.endswith(b"END\r\n"):
            return Exception(reply.rstrip())
        found = dict(re.findall(rb"VALUE (\S+) \d+ \d+\r\n(.*?)\r\n", reply))
        return [found.get(k) for k in keys]

    def get(self, key):
        if self.is_redis:
            return decode(self.raw.resp("GET", key))
        values = self.get_all([key])
        return values[0] if isinstance(values, list) else values


def says(result, pattern):
    return isinstance(result, Exception) and re.search(pattern, result.args[0]) is not None


def put(cluster, key, values):
    for node, value in zip(cluster.owners(key), values):
        with node.store.raw() as c:
            c.resp("SET", key, value) if cluster.protocol == "redis" else c.mc_set(key, value)


def wait_in(cluster, nodes, key, value):
    wait_for(lambda: all(cluster.value_in(n.store, key) == value for n in nodes), 10,
             f"{value} in the stores")


def key_count(cluster, node):
    if cluster.protocol == "redis":
        return sum(b"twinring:" not in key for key in decode(node.store.call("KEYS", "*")))
    return int(node.store.stats()["curr_items"])


def fill(cluster, keys):
    """Write "v" to the keys, and wait until each rack has them."""
    assert Client(cluster).set_all(keys, b"v") == len(keys)
    wait_for(lambda: all(sum(key_count(cluster, n) for n in rack) == len(keys)
                         for rack in cluster.racks()), 20, "all keys in each rack")


@cases(("redis", ONE), ("memcached", QUORUM))
@pytest.mark.parametrize("part", ["store", pytest.param("proxy", marks=pytest.mark.slow)])
def test_another_rack_dies_and_returns(world, protocol, level, part):
    cluster = started(world, [1, 1, 1], protocol, level)
    own, other, third = cluster.nodes
    c = Client(cluster)
    getattr(other, part).kill()
    for _ in range(50):
        assert c.set(b"missed", b"v") is True and c.get(b"missed") == b"v"
    wait_in(cluster, [own, third], b"missed", b"v")
    wait_for(lambda: own.count("missed_writes", pool=other.pool) == 50, 10, "50 missed writes")
    assert own.count("missed_writes") == 50
    assert 1 <= own.proxy.log().count("a replica has missed a write") < 10

    other.store.restart() if part == "store" else other.start()
    wait_for(lambda: c.set(b"later", b"v") is True and cluster.value_in(other.store, b"later"), 20,
             "writes to reach the rack again")
    if protocol == "redis":
        wait_for(lambda: cluster.value_in(other.store, b"missed") == b"v", 60, "the missed write")
        return
    assert cluster.value_in(other.store, b"missed") is None
    there = Client(cluster, other)
    wait_for(lambda: there.get(b"missed") == (None if level == ONE else b"v"), 10, "the read")


@pytest.mark.parametrize("dialect", [2, 3])
def test_the_first_write_reaches_a_node_that_has_started_late(world, dialect):
    """Nodes that start together find each other's ports closed, and mark each other down."""
    cluster = Cluster(world, [1, 1], start=False)
    early, late = cluster.nodes
    early.start()
    wait_for(lambda: "marked down" in early.proxy.log(), 10, "the refused connection")
    c = Client(cluster)
    assert c.raw.resp("HELLO", dialect)[:1] in b"*%"
    late.start()
    assert c.set(b"k", b"v") is True
    wait_in(cluster, [late], b"k", b"v")


def test_memcached_keeps_a_missed_write_as_a_delete(world):
    cluster = started(world, [1, 1, 1], "memcached", ONE)
    other, keys = cluster.nodes[1], [b"set", b"incr", b"delete", b"cas"]
    c = Client(cluster)
    assert c.set_all([*keys, b"untouched"], b"1") == 5
    wait_in(cluster, [other], b"untouched", b"1")
    # A write counts as missed until its reply is back.
    wait_for(lambda: cluster.nodes[0].proxy.metric("twinring_server_out_queue") == 0, 10, "replies")
    other.proxy.kill()
    assert c.set(b"set", b"2") is True and c.incr(b"incr") == 2
    assert c.raw.mc(b"delete delete\r\n") == b"DELETED\r\n"
    token = c.raw.mc(b"gets cas\r\n").split()[4]
    assert c.raw.mc(b"cas cas 0 0 1 %s\r\n2\r\n" % token) == b"STORED\r\n"
    wait_for(lambda: cluster.nodes[0].count("missed_writes") == 4, 10, "the missed writes")
    other.start()
    wait_for(lambda: not any(cluster.value_in(other.store, k) for k in keys), 30, "the deletes")
    assert cluster.value_in(other.store, b"untouched") == b"1"


@cases(("redis", ONE), ("memcached", SAFE))
def test_the_own_store_is_dead(world, protocol, level):
    cluster = started(world, [1, 1, 1], protocol, level)
    c = Client(cluster)
    if protocol == "redis":
        wait_polled(cluster.nodes[0])  # a rack that has just started answers for no other one
    cluster.nodes[0].store.kill()
    result = c.set(b"k", b"v")
    if level == ONE and protocol == "memcached":
        assert says(result, rb"^SERVER_ERROR written to 2 of 3 copies"), result
    else:
        assert result is True
    assert c.get(b"k") == b"v"


@cases(("redis", QUORUM))
def test_two_racks_are_dead(world, protocol, level):
    cluster = started(world, [1, 1, 1], protocol, level)
    c = Client(cluster)
    cluster.nodes[1].proxy.kill()
    cluster.nodes[2].store.kill()
    if level == ONE:
        assert c.set(b"k", b"v") is True and c.get(b"k") == b"v"
        return
    assert says(c.set(b"k", b"v"), rb"written to 1 of 3 copies.*: no quorum: pool dc1/rack2")
    assert cluster.value_in(cluster.nodes[0].store, b"k") == b"v"
    assert says(c.get(b"k"), rb"no quorum: 2 of 3 copies failed")
    if protocol == "memcached":
        assert c.raw.mc(b"delete k\r\n").startswith(b"SERVER_ERROR written to 1 of 3 copies")


@cases(("redis", SAFE))
def test_another_rack_hangs(world, protocol, level):
    """The timeout is a minute, so no answer has waited for it."""
    cluster = started(world, [1, 1, 1], protocol, level)
    c = Client(cluster)
    cluster.nodes[1].proxy.pause()
    assert c.set(b"k", b"v") is True and c.get(b"k") == b"v"
    cluster.nodes[1].proxy.resume()
    wait_in(cluster, cluster.nodes, b"k", b"v")


@cases(("redis", QUORUM))
def test_two_racks_hang(world, protocol, level):
    cluster = started(world, [1, 1, 1], protocol, level,
                      timeout_ms=60_000 if level == ONE else SHORT_MS,
                      argv=["--write-extra-ms", str(SHORT_MS)])
    own, c = cluster.nodes[0], Client(cluster)
    wait_for(lambda: c.set(b"k", b"0") is True, 20, "a first write")
    for node in cluster.nodes[1:]:
        node.proxy.pause()
    if level == ONE:
        assert c.set(b"k", b"v") is True and c.get(b"k") == b"v"
        return
    assert says(c.set(b"k", b"v"), rb"written to [01] of 3 copies.*: no quorum: ")

    def fails_at_once():
        assert c.set_all([b"k"] * 3, b"v") == 0
        return own.proxy.metric("twinring_server_fast_fails_total") >= 2
    wait_for(fails_at_once, 20, "errors without a wait")
    assert says(c.get(b"k"), rb"no quorum: [23] of 3 copies failed")


@cases(("redis", ONE))
def test_the_own_store_hangs(world, protocol, level):
    cluster = started(world, [1, 1, 1], protocol, level,
                      timeout_ms=SHORT_MS if level == ONE else 60_000)
    c = Client(cluster)
    put(cluster, b"k", [b"v"] * 3)
    cluster.nodes[0].store.pause()
    if level != ONE:
        assert c.get(b"k") == b"v" and c.set(b"k", b"w") is True
        return
    # On a busy machine the other racks may miss so short a timeout, too.
    wait_for(lambda: c.get(b"k") == b"v", 20, "a read from another rack")
    if protocol == "redis":
        wait_for(lambda: c.set(b"k", b"w") is True, 20, "another rack to acknowledge")
    else:
        assert says(c.set(b"k", b"w"), rb"written to [012] of 3 copies")


@cases(("memcached", ONE))
def test_the_owner_in_the_own_rack_is_dead(world, protocol, level):
    cluster = started(world, [2, 1, 1], protocol, level)
    keys, c, dead = [b"k%d" % i for i in range(20)], Client(cluster), cluster.nodes[1]
    fill(cluster, keys)
    if protocol == "redis":
        wait_polled(cluster.nodes[0])
    dead.proxy.kill()
    assert [c.get(k) for k in keys] == c.get_all(keys) == [b"v"] * len(keys)
    for key in keys:
        result = c.set(key, b"w")
        if level == ONE and protocol == "memcached" and dead in cluster.owners(key):
            assert says(result, rb"written to 2 of 3 copies"), result
        else:
            assert result is True


@cases(("redis", QUORUM), ("memcached", SAFE))
def test_copies_that_differ(world, protocol, level):
    cluster = started(world, [1, 1, 1], protocol, level, argv=["--no-heal"])
    c, is_safe = Client(cluster), level in (SAFE, EACH)
    put(cluster, b"all", [b"A", b"B", b"C"])
    put(cluster, b"one", [b"x", b"y", b"y"])
    put(cluster, b"n", [b"1", b"5", b"9"])
    assert says(c.get(b"all"), rb"no quorum: .* differ") if is_safe else c.get(b"all") == b"A"
    assert c.get(b"one") == (b"x" if level == ONE else b"y")
    result = c.incr(b"n")
    assert says(result, rb"written to 3 of 3 copies: no quorum") if is_safe else result == 2
    wait_for(lambda: cluster.stored(b"n") == [b"2", b"6", b"10"], 10, "one INCR in each copy")


# --- whole racks and sites -----------------------------------------------------------------------

@pytest.mark.parametrize("protocol", ["redis", pytest.param("memcached", marks=pytest.mark.slow)])
def test_keys_are_placed_by_the_tokens_of_each_rack(world, protocol):
    cluster = started(world, [1, 2, 4], protocol)
    keys = [b"key:%d" % i for i in range(3000)]
    fill(cluster, keys)
    owners = {key: cluster.owners(key) for key in keys}
    for node in cluster.nodes:
        own = [k for k in keys if node in owners[k]]
        assert Client(cluster, node.store).get_all(own) == [b"v"] * len(own)
        assert key_count(cluster, node) == len(own)


@cases(("redis", ONE), ("memcached", ONE))
@pytest.mark.parametrize("part", ["store", pytest.param("proxy", marks=pytest.mark.slow)])
def test_no_read_fails_while_a_whole_rack_is_down(world, protocol, level, part):
    cluster = started(world, [2, 2, 1], protocol, level)
    keys = [b"k%d" % i for i in range(50)]
    fill(cluster, keys)
    for node in cluster.rack(1):
        getattr(node, part).kill()
    for node in cluster.nodes[0 if part == "store" else 2:]:
        c = Client(cluster, node)
        assert [c.get(k) for k in keys] == c.get_all(keys) == [b"v"] * len(keys)


@cases(levels=[ONE, QUORUM])
def test_no_read_fails_while_a_whole_rack_hangs(world, protocol, level):
    cluster = started(world, [2, 2, 1], protocol, level, timeout_ms=1000)
    keys, c = [b"k%d" % i for i in range(50)], Client(cluster)
    fill(cluster, keys)
    for node in cluster.rack(1):
        node.store.pause()
    assert [c.get(k) for k in keys] == c.get_all(keys) == [b"v"] * len(keys)


def reads_of(cluster, node):
    if cluster.protocol == "redis":
        return int(re.search(rb"keyspace_hits:(\d+)", node.store.call("INFO", "stats"))[1])
    return int(node.store.stats()["get_hits"])


@pytest.mark.parametrize("protocol", ["redis", pytest.param("memcached", marks=pytest.mark.slow)])
def test_only_the_failed_part_of_a_read_is_asked_again(world, protocol):
    """No rack is whole, and a quarter of the keys is only left in the other site."""
    cluster = started(world, {"dc1": [1, 2], "dc2": [3]}, protocol, argv=["--no-heal"])
    keys, c = [b"k%d" % i for i in range(100)], Client(cluster)
    fill(cluster, keys)
    dead = [cluster.nodes[0], cluster.rack(2)[0], cluster.rack(1, "dc2")[1]]
    for node in dead:
        node.store.kill()
    living = [n for n in cluster.nodes if n not in dead]
    nearest = [next(n for n in cluster.owners(k) if n in living) for k in keys]
    assert set(nearest) == set(living)
    for times in range(1, 6):  # at first no server is marked down
        assert c.get_all(keys) == [b"v"] * len(keys)
        assert [reads_of(cluster, n) for n in living] == [times * nearest.count(n) for n in living]


@pytest.mark.slow
def test_a_quorum_of_seven_racks(world):
    cluster = started(world, [1] * 7, "redis", SAFE)
    c = Client(cluster)
    for node in cluster.nodes[:3]:
        node.store.kill()
    assert c.set(b"k", b"v") is True and c.get(b"k") == b"v"
    cluster.nodes[3].store.kill()
    assert says(c.set(b"k", b"w"), rb"^UNCONFIRMED written to 3 of 7 copies")


@pytest.mark.parametrize("protocol", ["redis", pytest.param("memcached", marks=pytest.mark.slow)])
def test_two_sites_are_cut_apart(world, protocol):
    cluster = started(world, {"east": [1, 1, 1], "west": [1, 1, 1]}, protocol, QUORUM,
                      cuttable=True)
    east, west = cluster.nodes[:3], cluster.nodes[3:]
    fill(cluster, [b"before"])
    assert Client(cluster, west[0]).set(b"before", b"w") is True
    wait_in(cluster, cluster.nodes, b"before", b"w")
    cluster.cut_sites()
    for site in east, west:
        keys = [b"%s:%d" % (site[0].site.encode(), i) for i in range(1000)]
        assert Client(cluster, site[0]).set_all(keys, b"v") == 1000
        wait_for(lambda: site[0].count("missed_writes") >= 3000, 20, "the missed writes")
    wait_for(lambda: [key_count(cluster, n) for n in cluster.nodes] == [1001] * 6, 10, "the keys")

    cluster.restart(EACH)
    c = Client(cluster)
    assert says(c.set(b"cut", b"v"), rb"written to 3 of 6 copies.*: no quorum: pool west/")
    cluster.join_sites()
    wait_for(lambda: c.set(b"joined", b"v") is True and cluster.stored(b"joined") == [b"v"] * 6, 20,
             "the link")
    assert protocol == "redis" or c.set(b"n", b"0") is True
    assert [c.incr(b"n") for _ in range(10)] == list(range(1, 11))
    wait_for(lambda: cluster.stored(b"n") == [b"10"] * 6, 10, "10 in all six copies")


@pytest.mark.slow
def test_each_site_needs_only_its_majority(world):
    cluster = started(world, {"east": [1, 1, 1], "west": [1, 1, 1]}, "redis", EACH)
    cluster.nodes[1].proxy.pause()
    cluster.nodes[4].proxy.kill()
    c = Client(cluster)
    assert [c.incr(b"n") for _ in range(3)] == [1, 2, 3] and c.get(b"n") == b"3"


@cases(levels=[ONE, QUORUM])
def test_a_stopped_rack_costs_bounded_memory(world, protocol, level):
    cluster = started(world, [1, 1, 1], protocol, level)
    own, stopped, third = cluster.nodes
    c, count = Client(cluster), 45_000  # more than may wait, and less than memcached holds
    fill(cluster, [b"first"])
    stopped.proxy.pause()
    before = most = own.proxy.rss()
    for at in range(0, count, 200):
        assert c.set_all([b"k%d" % i for i in range(at, at + 200)], b"v" * 1024) == 200
        most = max(most, own.proxy.rss())
    print(f"{protocol} {level}: the proxy grew by {(most - before) >> 20} MiB")
    # `unheard_max` counts the 32 MiB of the writes, not what the proxy keeps for each. A memcached
    # write also passes a SpoolRoute, which has its own request and copy of a small value, so that
    # it can keep a delete. tests/bench/README.md has the figures.
    assert most - before < (112 if protocol == "redis" else 240) << 20
    assert own.count("missed_writes") > 0
    stopped.proxy.resume()
    wait_for(lambda: key_count(cluster, own) == key_count(cluster, third) == count + 1, 20, "keys")
    missing = 0 if protocol == "redis" else own.count("missed_writes")
    wait_for(lambda: key_count(cluster, stopped) + missing == count + 1, 60,
             "each write to have arrived, or to be counted")
