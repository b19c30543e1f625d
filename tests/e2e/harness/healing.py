"""What the tests of healing ask the stores of racks."""

from harness.env import wait_for
from harness.wire import decode

OK = b"+OK\r\n"


def own_keys(node):
    return decode(node.store.call("KEYS", "twinring:*"))


def notes(holder, node):
    return decode(holder.store.call("HLEN", f"twinring:lacks/{node.pool}"))


def wait_whole(cluster):
    wait_for(lambda: not any(map(own_keys, cluster.nodes)), 60, "the last note to go")


def contents(rack):
    """Lists as lists, and all else as its dump, with the fact that it expires."""
    found = {}
    for node in rack:
        with node.store.raw() as c:
            keys = decode(c.resp("KEYS", "*"))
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
    """Each proxy has one poll under way, so some have certainly seen the store as it is now."""
    def scripts():
        stats = node.store.call("INFO", "commandstats")
        return int(stats.partition(b"cmdstat_eval:calls=")[2].partition(b",")[0] or 0)
    before = scripts()
    wait_for(lambda: scripts() >= before + 12, 60, "polls")


def wait_healed(cluster, words, right):
    wait_for(lambda: each(cluster, *words) == [right] * len(cluster.nodes), 60, "the right value")
    wait_whole(cluster)
    assert each(cluster, *words) == [right] * len(cluster.nodes)
