"""A client that has read a key is told or closed, whatever fails. Or tracking is refused."""

import json
import re

import pytest

from harness.clients.tracking import (PATIENT, ReportRelay, Tracked, reload, undisturbed,
                                      unless_disturbed)
from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.processes.proxy import pool
from harness.processes.sentinels import copies, entry, wait_primary
from harness.processes.successor import reaper, take_over  # noqa: F401

MODES = pytest.mark.parametrize("options", [("ON",), ("ON", "BCAST")], ids=["keys", "bcast"])


@MODES
@pytest.mark.parametrize("fault", ["closed", "silent", "restart", "flush", "reload"])
def test_a_change_without_a_report_of_its_key(world, options, fault):
    server, other = world.redis(2)
    relay = world.add(ReportRelay(server.addr))
    proxy = world.proxy({"p": pool("redis", [relay.text], **PATIENT)})
    c = Tracked(world.add(proxy.raw()), *options)
    c.holds("k")
    {"closed": relay.drop_all,
     "silent": relay.reports.clear,
     "restart": lambda: (server.kill(), server.restart()),
     "flush": server.flush,
     "reload": lambda: reload(proxy, {"p": pool("redis", [other], **PATIENT)})}[fault]()
    c.hears("k")
    for value in range(2):  # at once, and again when the reports are back
        wait_for(lambda: not isinstance(c("GET", "k"), Exception), 30, "a reply")
        c.heard.clear()
        (other if fault == "reload" else server).call("SET", "k", value)
        c.hears("k")
        relay.reports.set()
        c.holds("other")


@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_stalled_server_holds_up_no_invalidation(world, in_transaction):
    servers = world.redis(2)
    proxy = world.proxy({"p": pool("redis", servers, timeout_ms=0)})
    world.add(proxy.raw()).resp_all([("SET", f"k{i}", 0) for i in range(30)])
    keys = {name: decode(s.call("RANDOMKEY")) for name, s in zip("ab", servers)}
    c = Tracked(world.add(proxy.raw()), "ON")
    c.holds(keys["a"])
    servers[1].pause()
    if in_transaction:
        c.many([("MULTI",), ("CLIENT", "ID"), ("SET", keys["b"], 1)])
    c.raw.send(command("EXEC") if in_transaction else command("SET", keys["b"], 1))
    wait_for(lambda: proxy.metric("twinring_pool_writes_total") == 31, 30, "the write")
    servers[0].call("SET", keys["a"], 1)
    assert c.heard or decode(c.raw.resp_raw()) == [b"invalidate", [keys["a"]]]
    servers[1].resume()


def test_a_failure_that_looks_like_a_miss_is_not_kept(world):
    [server] = world.redis(1)
    server.call("SET", "k", "value")
    relay = world.relay(server.addr)
    relay.down.mutate = lambda data: b"" if b"value" in data else data
    proxy = world.proxy({"p": pool("redis", [relay.text], timeout_ms=300, on_error="miss")})
    c = Tracked(world.add(proxy.raw()), "ON")
    assert c("GET", "k") is None
    c.heard.clear()
    c.hears("k")


def test_the_table_is_bounded(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1), **PATIENT)}, threads=1,
                        proxy_options={"tracking_max": "64k"})
    c = Tracked(world.add(proxy.raw()), "ON")
    keys = [f"k{i}" for i in range(2000)]
    c.many([("GET", key) for key in keys])
    wait_for(lambda: c("GET", "k") or proxy.metric("twinring_pool_tracking_keys"), 30, "a key")
    assert proxy.metric("twinring_pool_tracking_keys") < 300
    world.add(proxy.raw()).resp_all([("SET", key, 1) for key in keys])
    c.hears(*keys)
    c.raw.close()
    wait_for(lambda: proxy.metric("twinring_pool_tracking_keys") == 0, 30, "an empty table")


def test_a_client_that_does_not_read_is_closed(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1), **PATIENT)},
                        proxy_options={"client_output_max": "1m"})
    c, writer = Tracked(world.add(proxy.raw()), "ON", "BCAST"), world.add(proxy.raw())
    wait_for(lambda: writer.resp("INCR", "k" * 300_000) and "does not read" in proxy.log(), 60,
             "the limit", every=0.001)
    assert c.raw.closed()


def test_an_upgrade_closes_only_those_that_cache(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1), **PATIENT)})
    plain, target, subscriber = (Tracked(world.add(proxy.raw())) for _ in range(3))
    subscriber.raw.resp("SUBSCRIBE", "__redis__:invalidate")
    c = Tracked(world.add(proxy.raw()), "ON", "REDIRECT", target("CLIENT", "ID"))
    number = plain("CLIENT", "ID")
    take_over(world, proxy)
    assert c.raw.closed() and target.raw.closed() and subscriber.raw.closed()
    assert plain("PING") == b"PONG"
    for new in [Tracked(world.add(proxy.raw())) for _ in range(4)]:
        assert "does not exist" in str(new("CLIENT", "TRACKING", "ON", "REDIRECT", number))


def test_an_id_after_an_upgrade_is_exact_in_a_double_and_works_for_redirect(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1), **PATIENT)})
    take_over(world, proxy)
    target = Tracked(world.add(proxy.raw()))
    number = target("CLIENT", "ID")
    assert 0 < number < 1 << 53
    c = Tracked(world.add(proxy.raw()), "ON", "REDIRECT", number)
    assert c("CLIENT", "GETREDIR") == number
    c.many([("GET", "k"), ("INCR", "k")])
    target.hears("k")


def test_late_reports_are_no_loss(world):
    relay = world.relay(world.redis(1)[0].addr)
    c = Tracked(world.add(world.proxy({"p": pool("redis", [relay.text], **PATIENT)}).raw()), "ON")

    def check():
        relay.down.delay = 0
        c.holds("k")
        relay.down.delay = 0.3
        unless_disturbed(c.raw.silent(1.5))
    undisturbed(check)


@MODES
def test_tracked_reads_go_to_the_primary(world, options):
    primary, replica = copies(world, 2)
    replica.call("CONFIG", "SET", "replica-read-only", "no")
    replica.call("SET", "k", "of the replica")
    described = pool("redis", [], reads="replicas", promoted_by="other", **PATIENT)
    proxy = world.proxy({"p": {**described, "servers": [entry("s0", [primary, replica])]}})
    wait_primary(proxy, primary)
    plain = Tracked(world.add(proxy.raw()))
    wait_for(lambda: plain("GET", "k") == b"of the replica", 30, "a read of the replica")
    assert Tracked(world.add(proxy.raw()), *options)("GET", "k") is None


@pytest.mark.parametrize("right", ["client|tracking", "pttl", "ping"])
def test_a_server_that_refuses_is_named(world, right):
    servers = world.redis(2)
    servers[1].call("ACL", "SETUSER", "default", f"-{right}")
    c = world.add(world.proxy({"p": pool("redis", servers, names=["a", "b"], **PATIENT)}).raw())
    wait_for(lambda: b"server b does not report changes: -NOPERM"
             in c.resp("CLIENT", "TRACKING", "ON"), 30, "the refusal")
    servers[1].call("ACL", "SETUSER", "default", f"+{right}")
    wait_for(lambda: c.resp("CLIENT", "TRACKING", "ON") == b"+OK\r\n", 30, "tracking")


@pytest.mark.parametrize("right, asked", [("+exists", b"exists"), ("-exists", b"pttl")])
def test_many_new_keys_are_tracked_with_or_without_exists(world, right, asked):
    server = world.redis(1)[0]
    server.call("ACL", "SETUSER", "default", right)
    c = Tracked(world.add(world.proxy({"p": pool("redis", [server], **PATIENT)}).raw()), "ON")
    c.holds("first")
    keys = [f"k{i}" for i in range(300)]
    server.call("CONFIG", "RESETSTAT")
    assert c("MGET", *keys) == [None] * len(keys)
    calls = dict(re.findall(rb"cmdstat_(exists|pttl):calls=([1-9]\d*)",
                            server.call("INFO", "commandstats")))
    assert calls == {asked: b"2" if asked == b"exists" else b"300"}
    for key in (keys[0], keys[255], keys[256], keys[-1]):
        server.call("SET", key, 1)
        c.hears(key)


def test_routes_by_the_key_work_and_others_are_refused(world):
    servers = world.redis(2)
    routes = {"by_key": {"type": "PrefixSelectorRoute", "policies": {"a": "PoolRoute|a"},
                         "wildcard": "PoolRoute|b"},
              "either": {"type": "FailoverRoute", "children": ["PoolRoute|a", "PoolRoute|b"]}}
    pools = {name: pool("redis", [s], **PATIENT) for name, s in zip("ab", servers)}
    proxy = world.proxy_unstarted(pools, config_path=world.dir / "routed.yml")
    listeners = [{"listen": proxy.listen_text(p), "route": r} for p, r in zip("ab", routes)]
    proxy.config_path.write_text(json.dumps({**proxy.native(), "routes": routes,
                                             "listeners": listeners}))
    proxy.launch()
    assert b"by the key alone" in world.add(proxy.raw("b")).resp("CLIENT", "TRACKING", "ON")
    c = Tracked(world.add(proxy.raw("a")), "ON")
    for key, server in zip("ab", servers):
        c.holds(key)
        server.call("SET", key, 1)
        c.hears(key)
