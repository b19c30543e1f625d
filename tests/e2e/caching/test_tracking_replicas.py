"""CLIENT TRACKING in pools that read from replicas."""

import pytest

from harness.env import wait_for
from harness.proxy import pool
from harness.sentinels import copies, entry, follow, wait_primary
from harness.tracking import ALL, PATIENT, Tracked, undisturbed

MODES = pytest.mark.parametrize("options", [("ON",), ("ON", "BCAST")], ids=["keys", "bcast"])


def pools(servers, reads="replicas", **options):
    described = pool("redis", [], reads=reads, promoted_by="other", **{**PATIENT, **options})
    return {"p": {**described, "servers": [entry("s0", servers)]}}


def wait_replica_read(proxy, client):
    def count():
        return proxy.metric("twinring_pool_replica_reads_total")
    before = count()
    wait_for(lambda: client("GET", "any") is None and count() > before, 30, "a replica's reply")


@MODES
@pytest.mark.parametrize("database", [0, 1])
def test_without_a_primary_a_replica_answers_and_the_client_keeps_nothing(world, options, database):
    primary, replica = copies(world, 2)
    primary.call("MSET", "k", 0, "one:k", 1)
    follow(replica, primary)
    proxy = world.proxy(pools([primary, replica], timeout_ms=3000,
                              databases={1: {"prefix": "one:"}}))
    wait_primary(proxy, primary)
    c, value = Tracked(world.add(proxy.raw())), b"%d" % database
    wait_replica_read(proxy, c)
    assert c.many([("SELECT", database), ("CLIENT", "TRACKING", *options)]) == [b"OK"] * 2
    c.holds("k")
    primary.kill()
    for read, reply in [(("GET", "k"), value), (("MGET", "none", "k"), [None, value])] * 2:
        assert c(*read) == reply
        c.heard.clear()
        c("PING")
        assert ALL in c.heard or set(read[1:]) <= set(c.heard)


@MODES
def test_a_replica_answers_while_the_primary_still_reports(world, options):
    """Only the read fails at the primary. So no lost connection causes the invalidation."""
    primary, replica = copies(world, 2)
    primary.call("SET", "k", "value")
    follow(replica, primary)
    relay = world.relay(primary.addr)
    relay.down.mutate = lambda data: data.replace(b"$5\r\nvalue\r\n", b"-BUSY a script\r\n")
    proxy = world.proxy(pools([relay, replica]))
    wait_primary(proxy, relay)
    c = Tracked(world.add(proxy.raw()))
    wait_replica_read(proxy, c)
    assert c("CLIENT", "TRACKING", *options) == b"OK"

    def check():
        c.holds("other")
        assert c("GET", "k") == b"value"
        c("PING")
        assert c.heard == ["k"]
    undisturbed(check)
