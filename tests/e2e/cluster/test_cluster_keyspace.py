"""Commands for all keys or all nodes of a Cluster pool: at rest, and while the Cluster changes."""

import itertools
import threading

import pytest

from harness.clients import sweeps
from harness.clients.wire import decode
from harness.env import wait_for
from harness.processes.redis_cluster import RedisCluster, key_in, servers

OK = b"+OK\r\n"
FREE_SLOTS = itertools.count(100)
LIBRARY = ("#!lua name=counters\n"
           "redis.register_function('up', function(keys) return redis.call('INCR', keys[1]) end)")


@pytest.fixture(scope="module", params=servers(), ids=lambda p: p.name)
def server(request):
    return request.param


@pytest.fixture(scope="module")
def shared(module_world, server):
    return RedisCluster(module_world, server)


@pytest.fixture
def cluster(shared):
    for node in shared.primaries():
        node.ask("FLUSHALL")
    shared.settle()  # a seed with older slots would make the proxy see a rebalance
    return shared


def start(world, cluster, database=0, **options):
    options = {"allow_flush": True, "databases": {1: {"prefix": "one:"}}, **options}
    proxy = world.proxy({"p": cluster.pool(**options)})
    c = world.add(proxy.raw())
    assert c.resp("SELECT", database) == OK
    return proxy, c


def fill(c, count, more=()):
    keys = [*(b"k%d" % i for i in range(count)), *more]
    assert c.resp_all([("SET", key, 1) for key in keys]) == [OK] * len(keys)
    return sorted(keys)


def step(c, cursor, found, count=50):
    cursor, keys = decode(c.resp("SCAN", cursor, "COUNT", count))
    found += keys
    return cursor


def scan(c, cursor=b"0", found=()):
    found = list(found)
    while (cursor := step(c, cursor, found)) != b"0":
        pass
    return sorted(found)


def in_scan_order(cluster):
    return sorted(cluster.primaries(), key=lambda node: node.id)


def free_slot_of(cluster, node):
    return node.slots()[next(FREE_SLOTS)]


# --- at rest -----------------------------------------------------------------------------------


@pytest.mark.parametrize("dialect", [2, 3])
@pytest.mark.parametrize("database", [0, 1])
def test_the_keys_of_all_shards_are_listed_counted_and_deleted(world, cluster, database, dialect):
    proxy, c = start(world, cluster, database)
    c.resp("HELLO", dialect)
    assert decode(c.resp("RANDOMKEY")) is None
    # More keys than one page has, and a page's keys of one slot.
    keys = fill(c, 4000, [key_in(0, str(i)) for i in range(50)])
    other = world.add(proxy.raw())
    if database == 1:
        other.resp("SET", "other", 1)
    assert scan(c) == sorted(decode(c.resp("KEYS", "*"))) == keys
    assert sorted(decode(c.resp("KEYS", "k1?"))) == [b"k1%d" % i for i in range(10)]
    assert decode(c.resp("DBSIZE")) == len(keys)
    assert {decode(c.resp("RANDOMKEY")) for _ in range(10)} <= set(keys)
    assert c.resp_all([("FLUSHDB",), ("DBSIZE",), ("SET", "last", 1), ("RANDOMKEY",),
                       ("FLUSHDB",), ("KEYS", "*")]) == [
        OK, b":0\r\n", OK, b"$4\r\nlast\r\n", OK, b"*0\r\n"]
    assert decode(other.resp("KEYS", "*")) == [b"other"] * database


def test_flushall_needs_its_option(world, cluster):
    c = start(world, cluster, allow_flush=False)[1]
    fill(c, 20)
    assert b"allow_flush" in c.resp("FLUSHALL")
    assert start(world, cluster)[1].resp("FLUSHALL", "ASYNC") == OK
    assert [node.ask("DBSIZE") for node in cluster.primaries()] == [0, 0, 0]


def test_clients_see_one_plain_redis(world, cluster):
    c = start(world, cluster)[1]
    fill(c, 30)
    for words in (["INFO"], ["INFO", "everything"]):
        lines = decode(c.resp(*words)).decode().splitlines()
        assert {"cluster_enabled:0", "redis_mode:standalone", "role:master"} <= set(lines)
        # Newer servers add a count of the hashes whose fields expire.
        assert [line.split(",")[:3] for line in lines if line.startswith("db")] == \
            [["db0:keys=30", "expires=0", "avg_ttl=0"]]
        assert not [line for line in lines if line.endswith(("mode:cluster", "cluster_enabled:1"))]
    assert decode(c.resp("CONFIG", "GET", "cluster-enabled")) == [b"cluster-enabled", b"no"]
    assert c.resp("CLUSTER", "SLOTS").startswith(b"-ERR ")
    assert decode(c.resp("HELLO", 3))[b"mode"] == b"standalone"


def test_config_set_reaches_the_replicas(world, cluster):
    """Else a failover would end the notifications that a client has switched on."""
    c = start(world, cluster, allow_config=True)[1]
    for value in (b"gE", b""):
        assert c.resp("CONFIG", "SET", "notify-keyspace-events", value) == OK
        assert decode(c.resp("CONFIG", "GET", "notify-keyspace-events"))[1] == value
        assert {node.ask("CONFIG", "GET", "notify-keyspace-events")[1]
                for node in cluster.running()} == {value}


def test_wait_tells_the_least_of_all_shards(world, cluster):
    c = start(world, cluster)[1]
    fill(c, 20)
    assert c.resp("WAIT", 1, 0) == b":1\r\n"
    assert c.resp("WAIT", 2, 100) == b":1\r\n"
    for primary in cluster.primaries():
        replica = cluster.replicas(primary)[0]
        replica.ask("CLIENT", "PAUSE", 60000, "WRITE")
        try:
            assert c.resp_all([("INCR", cluster.key_on(primary)), ("WAIT", 1, 60)])[1] == b":0\r\n"
        finally:
            replica.ask("CLIENT", "UNPAUSE")
        assert c.resp("WAIT", 1, 0) == b":1\r\n"


def test_wait_is_true_or_refused_at_a_node_that_is_full(world, cluster):
    c = start(world, cluster)[1]
    primary = cluster.primaries()[0]
    replica, key = cluster.replicas(primary)[0], cluster.key_on(primary)
    assert c.resp_all([("SET", key, 1), ("WAIT", 1, 0)]) == [OK, b":1\r\n"]
    replica.ask("CLIENT", "PAUSE", 60000, "WRITE")
    primary.ask("CONFIG", "SET", "maxmemory", 1)
    try:
        reply = c.resp_all([("DEL", key), ("WAIT", 1, 60)])[1]
        assert reply == b":0\r\n" or reply.startswith(b"-ERR cannot wait for earlier writes")
    finally:
        primary.ask("CONFIG", "SET", "maxmemory", 0)
        replica.ask("CLIENT", "UNPAUSE")


# --- slots move --------------------------------------------------------------------------------


@pytest.mark.parametrize("how", ["half", "whole", "atomic"])
def test_scan_finds_a_key_that_moves_to_a_node_that_is_done(world, cluster, how):
    if how == "atomic" and not cluster.has_atomic_migration:
        pytest.skip("this server has no atomic slot migration")
    first, _, last = in_scan_order(cluster)
    slot = free_slot_of(cluster, last)
    c = start(world, cluster)[1]
    keys = fill(c, 30, [key_in(slot)])
    found = []
    cursor = step(c, 0, found, count=1000)
    assert sorted(found) == sorted(first.ask("KEYS", "*"))
    if how == "atomic":
        cluster.migrate_atomically(slot, slot, first)
    else:
        cluster.begin_move(slot, first)
        cluster.move_keys([key_in(slot)], first)
    if how == "whole":
        cluster.finish_move(slot, first)
    try:
        assert sorted(set(scan(c, cursor, found))) == keys
    finally:
        if how == "half":
            cluster.finish_move(slot, first)


def test_a_scan_ends_while_slots_keep_moving(world, cluster):
    first, _, last = in_scan_order(cluster)
    slots = last.slots()[1000:1200]
    c = start(world, cluster)[1]
    keys = fill(c, 30, map(key_in, slots))
    found, cursor = [], b"0"
    for slot in slots:
        cluster.move_slot(slot, first)
        assert c.resp("GET", key_in(slot)) == b"$1\r\n1\r\n"
        wait_for(lambda: not is_redirected(cluster, c, key_in(slot)), 30, "the new slots")
        if (cursor := step(c, cursor, found, count=1000)) == b"0":
            break
    assert cursor == b"0"
    assert sorted(set(found)) == keys


def is_redirected(cluster, c, key):
    before = cluster.redirections()
    c.resp("GET", key)
    return cluster.redirections() != before


@pytest.mark.parametrize("database", [0, 1])
def test_keys_has_each_key_once_while_slots_move(world, cluster, database):
    first, _, last = in_scan_order(cluster)
    slots = last.slots()[2000:2020]
    c = start(world, cluster, database)[1]
    keys = fill(c, 30, map(key_in, slots))
    mover = threading.Thread(target=lambda: [cluster.move_slot(slot, first) for slot in slots])
    mover.start()
    try:
        while mover.is_alive():
            assert sorted(decode(c.resp("KEYS", "*"))) == keys
            assert decode(c.resp("RANDOMKEY")) in keys
            assert database == 0 or decode(c.resp("DBSIZE")) == len(keys)
    finally:
        mover.join()
    assert set(slots) <= set(first.slots())


@pytest.mark.slow
def test_a_long_count_ends_while_slots_keep_moving(world, cluster):
    first, _, last = in_scan_order(cluster)
    proxy, c = start(world, cluster, 1)
    keys = fill(c, 30)
    cluster.fill(range(300), 1000)
    is_over = threading.Event()

    def move():
        for slot in itertools.takewhile(lambda _: not is_over.is_set(), last.slots()[3000:]):
            cluster.move_slot(slot, first)
            other.resp("GET", key_in(slot))  # each MOVED brings a new snapshot
    other, mover = world.add(proxy.raw()), threading.Thread(target=move)
    mover.start()
    try:
        assert c.resp_all([("DBSIZE",)] * 3) == [b":%d\r\n" % len(keys)] * 3
    finally:
        is_over.set()
        mover.join()


@pytest.mark.parametrize("database", [0, 1])
def test_flush_is_refused_while_a_slot_moves(world, cluster, database):
    first, _, last = in_scan_order(cluster)
    slot = free_slot_of(cluster, last)
    c = start(world, cluster, database)[1]
    keys = fill(c, 30, [key_in(slot, "a"), key_in(slot, "b")])
    cluster.begin_move(slot, first)
    try:
        cluster.move_keys(last.ask("CLUSTER", "GETKEYSINSLOT", slot, 1), first)
        assert sorted(decode(c.resp("KEYS", "*"))) == keys  # the proxy now knows of the move
        assert c.resp("FLUSHDB").startswith(b"-TRYAGAIN ")
        assert decode(c.resp("DBSIZE")) == len(keys)
    finally:
        cluster.finish_move(slot, first)
    assert decode(c.resp("EXISTS", *keys)) == len(keys)


def test_a_script_for_all_servers_runs_on_each_shard_but_not_while_a_slot_moves(world, cluster):
    first, _, last = in_scan_order(cluster)
    slot = free_slot_of(cluster, last)
    c = start(world, cluster, broadcast_scripts=True)[1]
    sweeps.check_sweep(c)
    sweeps.fill(c)
    cluster.begin_move(slot, first)
    try:
        c.resp("KEYS", "*")  # the proxy now knows of the move
        assert sweeps.sweep(c).startswith(b"-TRYAGAIN ")
    finally:
        cluster.finish_move(slot, first)
    assert sweeps.left(c) == len(sweeps.GROUP)


@pytest.mark.slow
def test_scan_and_flush_after_a_rebalance(world, cluster):
    first, _, last = in_scan_order(cluster)
    slot = free_slot_of(cluster, last)
    c = start(world, cluster)[1]
    keys = fill(c, 300, [key_in(slot)])
    cluster.move_slot(slot, first)
    c.resp("KEYS", "*")  # the proxy now knows of the move
    found = []
    cursor = step(c, 0, found)
    wait_for(lambda: scan(c) == keys, 30, "a scan of one round")
    assert sorted(set(scan(c, cursor, found))) == keys
    assert c.resp_all([("FLUSHDB",), ("DBSIZE",)]) == [OK, b":0\r\n"]


# --- nodes change ------------------------------------------------------------------------------


def test_all_keys_count_once_across_a_failover(world, cluster):
    c = start(world, cluster, allow_scripts=True, broadcast_scripts=True)[1]
    keys = fill(c, 1000)
    sha = decode(c.resp("SCRIPT", "LOAD", "return redis.call('GET', KEYS[1])"))
    found = []
    cursor = step(c, 0, found)
    primary = in_scan_order(cluster)[0]
    replica, key = cluster.replicas(primary)[0], primary.ask("RANDOMKEY")
    replica.ask("CLUSTER", "FAILOVER")

    def has_failed_over():
        is_over = replica.is_primary() and not primary.is_primary()
        assert c.resp("SET", key, 1) == OK
        if decode(c.resp("DBSIZE")) != len(keys) or sorted(decode(c.resp("KEYS", "*"))) != keys:
            pytest.fail("a shard counts twice, or not at all")
        if (said := c.resp("EVAL_RO", "return redis.call('DBSIZE')", 0)) != b":%d\r\n" % len(keys):
            pytest.fail(f"a script for all servers says {said}")
        return is_over
    wait_for(has_failed_over, 30, "the failover")
    assert sorted(set(scan(c, cursor, found))) == keys
    assert decode(c.resp("EVALSHA", sha, 1, key)) == b"1"
    sweeps.check_sweep(c)
    assert c.resp_all([("FLUSHDB",), ("DBSIZE",)]) == [OK, b":0\r\n"]
    cluster.settle()
    assert c.resp("WAIT", 1, 0) == b":1\r\n"


@pytest.mark.slow
def test_a_shard_that_is_added_has_scripts_functions_and_keys(world, server):
    cluster = RedisCluster(world, server, replicas=0)
    c = start(world, cluster, allow_scripts=True)[1]
    key = key_in(0)
    keys = fill(c, 100, [key])
    sha = decode(c.resp("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])"))
    assert decode(c.resp("FUNCTION", "LOAD", LIBRARY)) == b"counters"
    new = cluster.add_shard()
    assert scan(c) == keys
    cluster.move_slot(0, new)
    assert sorted(decode(c.resp("KEYS", "*"))) == keys
    assert decode(c.resp("EVALSHA", sha, 1, key)) == 2
    assert decode(c.resp("FCALL", "up", 1, key)) == 3  # redis-cli has copied the functions
    assert decode(c.resp("DBSIZE")) == len(keys)
    assert len(decode(c.resp("FUNCTION", "LIST"))) == 1
    assert c.resp("FUNCTION", "DELETE", "counters") == OK
    assert [node.ask("FUNCTION", "LIST") for node in cluster.primaries()] == [[]] * 4


@pytest.mark.slow
def test_no_answer_leaves_out_a_dead_shard(world, server):
    cluster = RedisCluster(world, server, replicas=0, full_coverage=False)
    proxy, c = start(world, cluster, timeout_ms=500)
    fill(c, 100)
    cluster.kill(in_scan_order(cluster)[0])
    for words in (["DBSIZE"], ["KEYS", "*"], ["SCAN", 0], ["WAIT", 0, 0], ["FLUSHDB"]):
        assert world.add(proxy.raw()).resp(*words)[:1] == b"-", words
    assert b"cluster_enabled:0" in c.resp("INFO")
    assert c.resp("SCRIPT", "LOAD", "return 1")[:1] == b"$"
