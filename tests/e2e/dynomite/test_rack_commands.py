"""Commands on racks of different sizes, while all nodes are up: where keys go, what a quorum
compares, and what is refused. Each proxy here has a file in our own format."""

import itertools

import pytest

from harness.clients.wire import bulk, decode
from harness.env import wait_for
from harness.faults.memcached_versions import OtherVersion
from harness.pools.dynomite import ONE, QUORUM, SAFE, Cluster, murmur

OK = b"+OK\r\n"
DIFFER = b"no quorum: the answers of the copies differ\r\n"
LAYOUT = [1, 2, 3]
names = itertools.count()


@pytest.fixture(scope="module")
def stores(module_world):
    return {p: module_world.servers(p, sum(LAYOUT)) for p in ("redis", "memcached")}


@pytest.fixture(scope="module")
def clusters(module_world, stores):
    """clusters(level, protocol): made at the first use. They share the stores.
    They do not heal, because the tests make copies differ by hand."""
    made = {}

    def get(level, protocol="redis"):
        if (level, protocol) not in made:
            options = {"hash_tag": "{}"}
            made[level, protocol] = Cluster(module_world, LAYOUT, protocol, level, options=options,
                                            own_format=True, stores=stores[protocol],
                                            argv=["--no-heal"])
        return made[level, protocol]
    return get


def new_keys(count):
    return [b"key:%d" % next(names) for _ in range(count)]


def put(cluster, key, values):
    """Write to each rack's store directly; None: that copy lacks the key."""
    for node, value in zip(cluster.owners(key), values):
        if value is None:
            continue
        with node.store.raw() as c:
            c.resp("SET", key, value) if cluster.protocol == "redis" else c.mc_set(key, value)


def wait_stored(cluster, key, value):
    wait_for(lambda: cluster.stored(key) == [value] * len(LAYOUT), 10, f"{key} in each rack")


def test_the_model_has_the_hashes_of_dynomite():
    assert [murmur(k) for k in (b"foo", b"key:1", b"user1", b"a")] == [
        3303027599, 3691594071, 766992236, 1262581116]


@pytest.mark.parametrize("level", [ONE, SAFE])
def test_several_keys_are_split_for_each_rack(clusters, level):
    cluster, keys = clusters(level), new_keys(24)
    with cluster.nodes[1].raw() as c:
        assert c.resp("MSET", *(word for k in keys for word in (k, b"v" + k))) == OK
        for key in keys:
            wait_stored(cluster, key, b"v" + key)
        asked = [*keys, b"absent", keys[0]]
        assert decode(c.resp("MGET", *asked)) == [*(b"v" + k for k in keys), None, b"v" + keys[0]]
        assert c.resp("EXISTS", *asked) == b":25\r\n"
        assert c.resp("DEL", *asked) == b":24\r\n"
    for key in keys:
        wait_stored(cluster, key, None)


def test_a_quorum_is_judged_for_each_key(clusters):
    """Each copy has one wrong key, so no two whole replies are equal."""
    cluster = clusters(SAFE)
    keys = [b"{each}%d" % i for i in range(3)]
    for i, key in enumerate(keys):
        for rack, node in enumerate(cluster.owners(b"each")):
            if rack != i or i == 0:
                node.store.call("SET", key, b"old" if rack == i else b"new")
    before = cluster.nodes[0].count("quorum_mismatches")
    with cluster.nodes[0].raw() as c:
        assert decode(c.resp("MGET", *keys)) == [b"new"] * 3
        assert c.resp("EXISTS", *keys) == b":3\r\n"
        assert c.resp("DEL", *keys) == b":3\r\n"
    wait_for(lambda: cluster.nodes[0].count("quorum_mismatches") >= before + 5, 10, "the count")


def test_one_key_without_a_majority(clusters):
    good, bad = new_keys(2)
    put(clusters(SAFE), good, [b"x"] * 3)
    put(clusters(SAFE), bad, [b"A", b"B", b"C"])
    before = clusters(SAFE).nodes[0].count("quorum_failures")
    with clusters(SAFE).nodes[0].raw() as c:
        assert c.resp("MGET", good, bad) == b"-UNAVAILABLE " + DIFFER
    assert clusters(SAFE).nodes[0].count("quorum_failures") == before + 1
    with clusters(QUORUM).rack(2)[0].raw() as c:
        assert decode(c.resp("MGET", good, bad)) == [b"x", b"B"]


@pytest.mark.parametrize("dialect", [2, 3])
def test_equal_copies_with_other_replies_agree(clusters, dialect):
    cluster, (members, fields, timed) = clusters(SAFE), new_keys(3)
    words = [b"w%d" % i for i in range(200)]
    for rack in range(3):
        turned = words[rack * 50:] + words[:rack * 50]
        cluster.owners(members)[rack].store.call("SADD", members, *turned)
        cluster.owners(fields)[rack].store.call("HSET", fields, *(w for w in turned for _ in "kv"))
        cluster.owners(timed)[rack].store.call("SET", timed, "v", "EX", 10_000 + 100 * rack)
    assert len({n.store.call("HGETALL", fields) for n in cluster.owners(fields)}) == 3
    with cluster.nodes[0].raw() as c:
        assert c.resp("HELLO", dialect)[:1] in b"*%"
        assert sorted(decode(c.resp("SMEMBERS", members))) == sorted(words)
        assert sorted(decode(c.resp("HKEYS", fields))) == sorted(words)
        assert set(decode(c.resp("HGETALL", fields))) == set(words)
        assert decode(c.resp("SRANDMEMBER", members)) in words
        assert 9000 < decode(c.resp("TTL", timed)) <= 10_000
        assert decode(c.resp("PTTL", timed)) > 9_000_000
        *_, results = c.resp_all([["MULTI"], ["SMEMBERS", members], ["PTTL", members], ["EXEC"]])
        assert sorted(decode(results)[0]) == sorted(words)
        cursor, found = b"0", set()
        for _ in words:
            cursor, page = decode(c.resp("SSCAN", members, cursor))
            found.update(page)
            if cursor == b"0":
                break
        assert found == set(words)


def test_other_contents_do_not_agree(clusters):
    cluster, (fields, timed) = clusters(SAFE), new_keys(2)
    for node, values in zip(cluster.owners(fields), ["123", "231", "312"]):
        node.store.call("HSET", fields, *itertools.chain(*zip("abc", values)))
    for node, seconds in zip(cluster.owners(timed), [100, 10_000, 10_000]):
        node.store.call("SET", timed, "v", "EX", seconds)
    with cluster.nodes[0].raw() as c:
        assert c.resp("HGETALL", fields) == b"-UNAVAILABLE " + DIFFER
        cluster.owners(timed)[0].store.call("PERSIST", timed)
        assert decode(c.resp("TTL", timed)) > 9000


def test_an_error_of_the_command_is_an_answer(clusters):
    cluster, (everywhere, once) = clusters(SAFE), new_keys(2)
    put(cluster, everywhere, [b"text"] * 3)
    put(cluster, once, [None, b"text", None])
    node = cluster.nodes[0]
    before = node.count("missed_writes", pool="dc1/rack2")
    with node.raw() as c:
        assert c.resp("LPUSH", everywhere, "x").startswith(b"-WRONGTYPE ")
        assert c.resp("LPUSH", once, "x") == b":1\r\n"
    wait_for(lambda: node.count("missed_writes", pool="dc1/rack2") == before + 1, 10, "the count")


@pytest.mark.parametrize("level", [ONE, SAFE])
def test_commands_that_would_make_copies_differ_are_refused(clusters, level):
    cluster, (members, stream) = clusters(level), new_keys(2)
    with cluster.nodes[0].raw() as c:
        assert c.resp("SADD", members, "a", "b") == b":2\r\n"
        for words in (["SPOP", members], ["XADD", stream, "*", "f", "v"],
                      ["XADD", stream, "NOMKSTREAM", "MAXLEN", "~", 5, "LIMIT", 9, "*", "f", "v"],
                      ["XAUTOCLAIM", stream, "g", "c", 100, 0]):
            assert b"is not supported on several copies: " in c.resp(*words), words
        *_, result = c.resp_all([["MULTI"], ["SREM", members, "a"], ["SPOP", members], ["EXEC"]])
        assert result.startswith(b"-ERR 'spop' is not supported on several copies")
        for words in (["BLPOP", members, 0], ["BZPOPMIN", members, 0], ["WATCH", members],
                      ["SORT", members, "BY", "w*"], ["EVAL", "return 1", 0]):
            assert c.resp(*words).startswith(b"-ERR "), words
        assert c.resp("XADD", stream, "1-1", "*", "*") == bulk(b"1-1")
    for node in cluster.owners(members):
        wait_for(lambda: node.store.call("SCARD", members) == b":2\r\n", 10, "the set")


@pytest.mark.parametrize("level", [ONE, SAFE])
def test_keys_that_are_apart_in_any_rack_are_refused(clusters, level):
    cluster = clusters(level)
    first, *others = new_keys(100)
    apart = next(k for k in others if cluster.owners(k)[:2] == cluster.owners(first)[:2] and
                 cluster.owners(k) != cluster.owners(first))
    near = b"{%s}near" % first
    with cluster.nodes[0].raw() as c:
        assert c.resp("SET", first, "v") == OK
        assert c.resp("RENAME", first, apart).startswith(b"-CROSSSLOT ")
        *_, result = c.resp_all([["MULTI"], ["DEL", first], ["SET", apart, "v"], ["EXEC"]])
        assert result.startswith(b"-CROSSSLOT ")
        wait_stored(cluster, first, b"v")
        assert c.resp("RENAME", first, near) == OK
    for node in cluster.owners(first):
        wait_for(lambda: node.store.call("GET", near) == bulk(b"v"), 10, "the new name")


def test_a_script_runs_once_in_every_copy_or_in_none(clusters):
    cluster, (key,) = clusters(ONE), new_keys(1)
    script = "return redis.call('INCR', KEYS[1])"
    digest = decode(cluster.owners(key)[1].store.call("SCRIPT", "LOAD", script))
    with cluster.nodes[0].raw() as c:
        assert c.resp("EVALSHA", digest, 1, key).startswith(b"-NOSCRIPT ")
        assert c.resp("SCRIPT", "LOAD", script) == bulk(digest)
        assert c.resp("EVALSHA", digest, 1, key) == b":1\r\n"
    wait_stored(cluster, key, b"1")
    with cluster.nodes[-1].raw() as c:  # this proxy has passed SCRIPT LOAD on to its store
        assert c.resp("EVALSHA", digest, 1, key) == b":2\r\n"
    wait_stored(cluster, key, b"2")


def test_keys_and_scan_tell_of_the_own_store(clusters):
    cluster = clusters(ONE)
    node, keys = cluster.rack(3)[1], [b"listed:%d" % i for i in range(30)]
    own = sorted(k for k in keys if node in cluster.owners(k))
    with node.raw() as c:
        assert c.resp_all([["SET", k, "v"] for k in keys]) == [OK] * len(keys)
        assert sorted(decode(c.resp("KEYS", "listed:*"))) == own
        cursor, found = decode(c.resp("SCAN", 0, "MATCH", "listed:*", "COUNT", 100_000))
        assert (cursor, sorted(found)) == (b"0", own)
        wait_for(lambda: c.resp("DBSIZE") == node.store.call("DBSIZE"), 10, "the same size")


# --- memcached -----------------------------------------------------------------------------------

def token_of(reply):
    return reply.split(b"\r\n")[0].split()[4]


def cas(c, key, value, token):
    return c.mc(b"cas %s 0 0 %d %s\r\n%s\r\n" % (key, len(value), token, value))


@pytest.mark.parametrize("level", [ONE, SAFE])
def test_cas_reaches_every_copy(clusters, level):
    cluster, (key,) = clusters(level, "memcached"), new_keys(1)
    for rack in range(3):  # each copy gets another token
        for _ in range(10 * rack):
            put(cluster, key, [b"0" if i == rack else None for i in range(3)])
    with cluster.nodes[0].raw() as c:
        assert cas(c, b"absent", b"x", b"1") == b"NOT_FOUND\r\n"
        assert c.mc_set(key, b"1") == b"STORED\r\n"
        token = token_of(c.mc(b"gets %s\r\n" % key))
        assert cas(c, key, b"2", token) == b"STORED\r\n"
        assert cas(c, key, b"3", token) == b"EXISTS\r\n"
        wait_stored(cluster, key, b"2")
        token = token_of(c.mc(b"gets %s\r\n" % key))
        c.send(b"cas %s 0 0 1 %s\r\n4\r\nappend %s 0 0 1\r\n5\r\n" % (key, token, key))
        assert [c.mc(), c.mc()] == [b"STORED\r\n"] * 2
        wait_stored(cluster, key, b"45")
        token = c.mc(b"mg %s c\r\n" % key).split()[1][1:]
        assert c.mc(b"ms %s 1 C%s\r\n6\r\n" % (key, token)) == b"HD\r\n"
        assert c.mc(b"md %s C%s\r\n" % (key, token)) == b"EX\r\n"
        wait_stored(cluster, key, b"6")


def test_a_read_with_the_token_of_one_copy_gets_the_value(world):
    stores = [world.add(OtherVersion(s, "1.6.40")) for s in world.memcached(2)]
    with stores[0].server.raw() as c:
        assert c.mc_set(b"other", b"so the two give different tokens") == b"STORED\r\n"
    cluster = Cluster(world, [1, 1], "memcached", SAFE, own_format=True, stores=stores)
    with cluster.nodes[0].raw() as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
        token = c.mc(b"mg k c\r\n").split()[1][1:]
        assert c.mc(b"mg k v C%s\r\n" % token) + c.line() == b"VA 1\r\nv\r\n"


def test_cas_when_the_own_copy_is_outvoted(clusters):
    cluster, (missing, stale) = clusters(SAFE, "memcached"), new_keys(2)
    put(cluster, missing, [None, b"new", b"new"])
    put(cluster, stale, [b"old", b"new", b"new"])
    with cluster.nodes[0].raw() as c:
        assert cas(c, missing, b"x", token_of(c.mc(b"gets %s\r\n" % missing))) == b"STORED\r\n"
        wait_stored(cluster, missing, b"x")
        reply = c.mc(b"gets %s\r\n" % stale)
        assert reply.endswith(b"\r\nnew\r\nEND\r\n") and int(token_of(reply)) >= 2 ** 63
        assert cas(c, stale, b"x", token_of(reply)) == b"EXISTS\r\n"


def test_a_get_of_several_keys_is_judged_for_each(clusters):
    cluster, keys = clusters(SAFE, "memcached"), new_keys(24)
    for i, key in enumerate(keys):
        values = [key] * 3 if i % 4 else [None] * 3
        values[i % 3] = None if i % 2 else b"old"
        put(cluster, key, values)
    asked = [*keys, keys[1]]
    expected = b"".join(b"VALUE %s 0 %d\r\n%s\r\n" % (k, len(k), k)
                        for k in asked if keys.index(k) % 4) + b"END\r\n"
    with cluster.nodes[2].raw() as c:
        assert c.mc(b"get %s\r\n" % b" ".join(asked)) == expected
        assert c.mc(b"gat 100 %s\r\n" % b" ".join(asked)) == expected
        assert c.mc(b"gets %s\r\n" % b" ".join(asked)).count(b"VALUE ") == expected.count(b"VALUE ")
        reply = c.mc_set(b"large", b"v" * 2_000_000)
        assert reply == b"SERVER_ERROR object too large for cache\r\n"
