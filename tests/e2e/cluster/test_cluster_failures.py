"""Commands without a key while a Cluster's primaries fail, are replaced, or join."""

from harness import env
from harness.env import wait_for
from harness.redis_cluster import RedisCluster, key_in
from harness.wire import command, decode

LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"


def test_commands_for_all_shards_wait_for_a_failover(world):
    cluster = RedisCluster(world, node_timeout_ms=1500)
    cluster.fill([0, 6000, 16383], 30)
    cluster.settle()
    proxy = world.proxy({"p": cluster.pool(timeout_ms=60000)})
    count, keys, scan, load = (world.add(proxy.raw(timeout=env.patience(60))) for _ in range(4))
    seen, cursor = set(), b"0"
    while len(seen) <= 60:  # into the last shard
        cursor, page = decode(scan.resp("SCAN", cursor))
        seen |= set(page)
    cluster.owner(next(iter(page))).kill()
    wait_for(lambda: proxy.metric("twinring_server_eof_total"), 30, "the loss")
    count.send(command("DBSIZE"))
    keys.send(command("KEYS", "*"))
    load.send(command("FUNCTION", "LOAD", LIBRARY))
    for _ in range(100):
        cursor, page = decode(scan.resp("SCAN", cursor, "COUNT", 1000))
        seen |= set(page)
        if cursor == b"0":
            break
    assert (cursor, len(seen), decode(count.resp_raw())) == (b"0", 90, 90)
    assert sorted(decode(keys.resp_raw())) == sorted(seen)
    assert decode(load.resp_raw()) == b"lib"
    assert all(node.ask("FUNCTION", "LIST") for node in cluster.primaries())


def test_flushall_follows_a_manual_failover(world):
    cluster = RedisCluster(world)
    cluster.fill([0, 6000, 16383], 1)
    c = world.add(world.proxy({"p": cluster.pool(allow_flush=True)}).raw())
    old = cluster.owner(0)
    [new] = cluster.replicas(old)
    new.ask("CLUSTER", "FAILOVER")
    wait_for(lambda: not old.is_primary(), 30, "the failover")
    assert c.resp("FLUSHALL") == b"+OK\r\n"
    assert [node.ask("DBSIZE") for node in cluster.primaries()] == [0, 0, 0]


def test_channels_work_while_the_shard_of_the_last_slot_is_dead(world):
    cluster = RedisCluster(world, replicas=0, full_coverage=False, node_timeout_ms=1000)
    proxy = world.proxy({"p": cluster.pool(timeout_ms=500)})
    c = world.add(proxy.raw())
    cluster.owner(16383).kill()
    wait_for(lambda: c.resp("PUBLISH", "news", 0) == b":0\r\n", 30, "another node")
    assert c.resp("DBSIZE").startswith(b"-TRYAGAIN ")

    def hears():
        with proxy.raw() as subscriber:
            assert decode(subscriber.resp("SUBSCRIBE", "news")) == [b"subscribe", b"news", 1]
            assert c.resp("PUBLISH", "news", "text") == b":1\r\n"
            return decode(subscriber.resp_raw())
    assert wait_for(hears, 30, "a message") == [b"message", b"news", b"text"]


def test_a_shard_without_slots_joins_and_leaves_unnoticed(world):
    cluster = RedisCluster(world, options=["--notify-keyspace-events", "KEA"])
    proxy = world.proxy({"p": cluster.pool()})
    c, subscriber = world.add(proxy.raw()), world.add(proxy.raw())
    subscriber.resp("SUBSCRIBE", "__keyevent@0__:set")

    def check(shards):
        wait_for(lambda: proxy.metric("twinring_cluster_shards") == shards, 30, f"{shards} shards")
        assert c.resp("SET", key_in(0), 1) == b"+OK\r\n"
        assert decode(subscriber.resp_raw())[2] == key_in(0)
        assert c.resp("WAIT", 1, 0) == b":1\r\n"
    cluster.replicas_each = 0
    new = cluster.add_shard()
    check(4)
    new.ask("CLUSTER", "REPLICATE", cluster.owner(0).id)
    check(3)
