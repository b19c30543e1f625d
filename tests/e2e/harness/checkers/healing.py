"""What the tests of healing ask the stores of racks."""

from ..clients.wire import decode
from ..env import wait_for

OK = b"+OK\r\n"


def own_keys(node):
    """But for the fields that a store keeps after a restart, or if it evicts."""
    keys = decode(node.store.call("KEYS", "twinring:*"))
    if set(decode(node.store.call("HKEYS", "twinring:heal"))) <= {b"run", b"birth", b"evicted"}:
        return [key for key in keys if key != b"twinring:heal"]
    return keys


def notes(holder, node):
    """With the reports."""
    script = "return redis.call('HLEN', ARGV[1]) + redis.call('HLEN', ARGV[2])"
    return decode(holder.store.call("EVAL", script, 0, f"twinring:lacks/{node.pool}",
                                    f"twinring:differs/{node.pool}"))


def put_note(store, pool, key, kinds):
    """As a proxy does, with the letters of HINT_LETTERS."""
    run_id = store.call("INFO", "server").partition(b"run_id:")[2][:8].decode()
    store.call("HSET", f"twinring:lacks/{pool}", key, f"3400000000000:{kinds}-{run_id}-1")


def known_keys(node):
    """The keys that the node counts as lacking, or as reported."""
    return sum(count for name, count in node.proxy.metrics().items()
               if name.startswith(("twinring_pool_lacking_keys", "twinring_pool_differing_keys")))


def mark_of(node):
    return decode(node.store.call("HGET", "twinring:heal", "restart")) or b""


def wait_whole(cluster):
    wait_for(lambda: not any(map(own_keys, cluster.nodes)), 60, "the last note to go")


def wait_reported(cluster, keys):
    """Healing has nothing more to do, and has reported just these keys."""
    def is_over():
        stores = [node.store for node in cluster.nodes]
        reported = {key.decode() for store in stores
                    for name in decode(store.call("KEYS", "twinring:differs/*"))
                    for key in decode(store.call("HKEYS", name))}
        assert reported == set(keys), reported
        return not any(decode(store.call("KEYS", "twinring:lacks/*")) for store in stores)
    wait_for(lambda: is_over() and not any(map(mark_of, cluster.nodes)), 60, "the reports")


def count_keys(node):
    return sum(not key.startswith(b"twinring:") for key in decode(node.store.call("KEYS", "*")))


def calls(store, command):
    stats = store.call("INFO", "commandstats")
    return int(stats.partition(b"cmdstat_%s:calls=" % command.encode())[2].partition(b",")[0] or 0)


def contents(rack):
    """Lists as lists, and all else as its dump, with the fact that it expires."""
    found = {}
    for node in rack:
        with node.store.raw() as c:
            keys = [key for key in decode(c.resp("KEYS", "*")) if not key.startswith(b"twinring:")]
            types = c.resp_all([("TYPE", key) for key in keys])
            values = c.resp_all([("LRANGE", key, 0, -1) if kind == b"+list\r\n" else ("DUMP", key)
                                 for key, kind in zip(keys, types)])
            lifetimes = c.resp_all([("TTL", key) for key in keys])
        found.update((key, (value, decode(ttl) > 0))
                     for key, value, ttl in zip(keys, values, lifetimes))
    return found


def awaits_nothing(node):
    return not any(node.proxy.metric(f"twinring_server_{way}_queue") for way in ("in", "out"))


def wait_equal(cluster):
    """Also wait until the proxies have all replies; else a fault would leave a note."""
    def are_equal():
        first = contents(cluster.racks()[0])
        return all(contents(rack) == first for rack in cluster.racks()[1:])
    wait_for(are_equal, 60, "equal racks")
    for node in cluster.nodes:
        wait_for(lambda: awaits_nothing(node), 60, "the replies of all copies")


def empty(node):
    node.store.kill()
    node.store.restart()


def refuse_mends(node):
    """Its store runs all but RESTORE, so it goes on lacking its keys."""
    assert node.store.call("ACL", "SETUSER", "default", "-restore") == OK


def allow_mends(node):
    assert node.store.call("ACL", "SETUSER", "default", "+restore") == OK


def each(cluster, *words):
    return [decode(node.store.call(*words)) for node in cluster.nodes]


def saving_stores(world, count):
    return [world.redis(1, options=["--dbfilename", f"s{i}.rdb"])[0] for i in range(count)]


def wait_polled(node):
    """Each poll asks for DBSIZE, and a proxy has one under way at most."""
    before = calls(node.store, "dbsize")
    wait_for(lambda: calls(node.store, "dbsize") >= before + 2, 60, "polls")


def pass_time(store, ms):
    """By the clock of a store, in a database that no proxy uses."""
    with store.raw() as c:
        c.resp_all([("SELECT", 9), ("SET", "clock", 1, "PX", ms)])
        wait_for(lambda: c.resp("EXISTS", "clock") == b":0\r\n", 60, "the time")


def wait_healed(cluster, words, right):
    wait_for(lambda: each(cluster, *words) == [right] * len(cluster.nodes), 60, "the right value")
    wait_whole(cluster)
    assert each(cluster, *words) == [right] * len(cluster.nodes)
