"""`broadcast_scripts`: every server runs a script without keys, and the client gets one reply."""

import hashlib
import subprocess

import pytest

from harness import env
from harness.clients.sweeps import ALL_GONE, GROUP, OK, SWEEP, check_sweep, fill, left, sweep
from harness.clients.tracking import ALL, Tracked, warm
from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.gutter import GutterSite
from harness.pools.racks import Racks
from harness.processes.led_proxy import STORE, Led, described
from harness.processes.proxy import pool

ON = {"broadcast_scripts": True, "timeout_ms": 20000}
COUNT = "return redis.call('INCR', 'runs')"
OWN_REPLY = "return loadstring('return ' .. redis.call('GET', 'reply'))()"
LIBRARY = """#!lua name=all
redis.register_function('up', function() return redis.call('INCR', 'runs') end)
redis.register_function{function_name='size', flags={'no-writes'},
                        callback=function() return redis.call('DBSIZE') end}"""


def sha(script):
    return hashlib.sha1(script.encode()).hexdigest()


def start(world, servers, **options):
    proxy = world.proxy({"p": pool("redis", servers, **{**ON, **options})})
    return proxy, world.add(proxy.raw())


def runs(servers):
    return [int(decode(s.call("GET", "runs")) or 0) for s in servers]


def behind_route(world, pools, route, **proxy_options):
    proxy = world.proxy_unstarted(pools, proxy_options=proxy_options)
    doc = {**proxy.native(), "listeners": [{"listen": "127.0.0.1:0", "route": "r"}],
           "routes": {"r": route}}
    proxy.native = lambda: doc
    return world.add(proxy.launch().raw())


# --- commands and replies ----------------------------------------------------------------------

def test_a_group_is_deleted_at_every_server(world):
    check_sweep(start(world, world.redis(3))[1])


def test_the_refusal_names_both_options_and_they_exclude_each_other(world):
    servers = world.redis(2)
    said = sweep(start(world, servers, broadcast_scripts=False)[1])
    assert b"only finds or deletes keys, as with SCAN, set broadcast_scripts" in said
    assert b"keyless_scripts only if it uses no keys" in said
    both = world.proxy_unstarted({"p": pool("redis", servers, keyless_scripts=True, **ON)})
    both.write_config()
    done = subprocess.run([env.PROXY, "-t", "-c", both.config_path], capture_output=True, text=True)
    assert done.returncode == 1 and "'keyless_scripts' and 'broadcast_scripts'" in done.stderr


def test_each_form_runs_once_at_each_server_and_counts_once(world):
    servers = world.redis(3)
    c = start(world, servers)[1]
    size = "return redis.call('DBSIZE')"
    assert c.resp("FUNCTION", "LOAD", LIBRARY) == b"$3\r\nall\r\n"
    said = c.resp_all([("EVAL", COUNT, 0), ("EVALSHA", sha(COUNT), 0, "x"), ("FCALL", "up", 0),
                       ("EVAL_RO", size, 0), ("evalsha_ro", sha(size), 0), ("FCALL_RO", "size", 0)])
    assert [decode(reply) for reply in said] == [3, 6, 9, 3, 3, 3]
    assert runs(servers) == [3, 3, 3]
    assert c.resp("EVAL", "return 7", 1, "k") == b":7\r\n"
    stats = c.resp("INFO", "commandstats")
    assert b"cmdstat_eval:calls=2," in stats and b"cmdstat_evalsha:calls=1," in stats


@pytest.mark.parametrize("dialect", [2, 3])
def test_the_joint_reply(world, dialect):
    servers = world.redis(3)
    c = start(world, servers)[1]
    c.resp("HELLO", dialect)

    def joint(*replies):
        for server, reply in zip(servers, replies):
            assert server.call("SET", "reply", reply) == OK
        return decode(c.resp("EVAL", OWN_REPLY, 0))
    long = "x" * 50000
    assert joint("1", "-5", "40") == 36
    assert joint("true", "false", "true") == 2
    assert joint("{1, 'a'}", "{}", "{{2}, false, 3}") == [1, b"a", [2], None, 3]
    assert joint(f"{{'{long}'}}", "nil", f"{{'{long}', 1}}") == [long.encode()] * 2 + [1]
    assert joint("{}", "{}", "{}") == []
    assert joint("nil", "nil", "nil") is None
    assert joint("nil", f"'{long}'", "nil") == long.encode()
    assert joint(*["{ok='OK'}"] * 3) == b"OK"
    for replies in (["'a'", "'a'", "'b'"], ["1", "{1}", "1"], ["2^62"] * 3):
        assert "cannot join their replies" in str(joint(*replies))
    assert "MINE second" in str(joint("1", "{err='MINE second'}", "{err='MINE third'}"))


def test_noscript_means_that_no_server_has_run_it(world):
    servers = world.redis(3)
    for server in servers[:2]:
        server.call("SCRIPT", "LOAD", COUNT)
    c = start(world, servers)[1]
    assert c.resp("EVALSHA", sha(COUNT), 0).startswith(b"-NOSCRIPT ")
    assert runs(servers) == [0, 0, 0]
    servers[2].call("SCRIPT", "LOAD", COUNT)
    assert c.resp("EVALSHA", sha(COUNT), 0) == b":3\r\n"
    assert c.resp("EVAL", COUNT, 0) == b":6\r\n"
    assert c.resp("EVALSHA", sha(COUNT), 0) == b":9\r\n"
    assert servers[1].call("SCRIPT", "FLUSH") == OK
    assert c.resp("EVALSHA", sha(COUNT), 0).startswith(b"-NOSCRIPT ")
    assert runs(servers) == [3, 3, 3]


@pytest.mark.parametrize("script", [("EVAL", SWEEP), ("EVALSHA", sha(SWEEP))], ids=["text", "sha"])
def test_a_pipeline_keeps_its_order(world, script):
    c = start(world, world.redis(3))[1]
    c.resp("SCRIPT", "LOAD", SWEEP)
    steps = [*[("SET", key, "old") for key in GROUP], (*script, 0, "x" * 20000),
             ("EXISTS", *GROUP), ("SET", GROUP[0], "new"), ("GET", GROUP[0])]
    expected = [*[OK] * len(GROUP), ALL_GONE, b":0\r\n", OK, b"$3\r\nnew\r\n"]
    assert c.resp_all(steps * 3) == expected * 3


def test_where_it_cannot_reach_all_keys_or_would_reach_too_many_it_is_refused(world):
    servers = world.redis(2)
    c = start(world, servers, databases={1: {"prefix": "one:"}}, transactions="per_server")[1]
    said = c.resp_all([("MULTI",), ("EVAL", COUNT, 0), ("EXEC",), ("SELECT", 1),
                       ("EVAL", COUNT, 0)])
    assert b"cannot be part of a transaction" in said[1] and said[2].startswith(b"-EXECABORT")
    assert b"this database is a key prefix" in said[4]
    c = start(world, servers, allow_scripts=False)[1]
    assert b"allow_scripts is off" in c.resp("EVAL", COUNT, 0)
    c = start(world, servers, redis_users={"default": "on nopass ~* +@all -eval"})[1]
    assert c.resp("EVAL", COUNT, 0).startswith(b"-NOPERM ")
    assert runs(servers) == [0, 0]


@pytest.mark.parametrize("options", [ON, {}], ids=["on", "off"])
@pytest.mark.parametrize("first", [("PING",), ("WATCH", "k")], ids=["plain", "watched"])
def test_a_transaction_runs_it_only_while_the_pool_has_one_server(world, first, options):
    servers = world.redis(2)
    led = Led(world, {"p": described("redis", servers[:1], **options)})
    queued = [first, ("MULTI",), ("EVAL", COUNT, 0)]
    assert led.client.resp_all([*queued, ("EXEC",)])[-1] == b"*1\r\n:1\r\n"
    assert led.client.resp_all(queued)[-1] == b"+QUEUED\r\n"
    led.apply({"p": described("redis", servers, **options)})
    assert led.resp("EXEC").startswith(b"-EXECABORT")
    assert runs(servers) == [1, 0]


# --- caches above the servers ------------------------------------------------------------------

def test_the_local_cache_and_a_tracking_client_keep_no_old_value(world):
    proxy, c = start(world, world.redis(3), local_cache={"memory": "8m"})
    tracked = Tracked(world.add(proxy.raw()), "ON")
    fill(c)
    assert warm(proxy, lambda: left(c), len(GROUP)) == len(GROUP)
    assert c.resp_all([("EVAL", SWEEP, 0), *[("GET", key) for key in GROUP]]) == [
        ALL_GONE, *[b"$-1\r\n"] * len(GROUP)]
    tracked.many([("EVAL_RO", "return redis.call('GET', 'k')", 0), ("PING",)])
    assert ALL in tracked.heard


# --- routes ------------------------------------------------------------------------------------

def test_behind_a_route_each_pool_runs_it_or_none(world):
    servers = world.redis(3)
    route = {"type": "PrefixSelectorRoute", "policies": {"wp:posts:1": "PoolRoute|a"},
             "wildcard": "PoolRoute|b"}
    pools = {"a": pool("redis", servers[:1], **ON), "b": pool("redis", servers[1:], **ON)}
    check_sweep(behind_route(world, pools, route))
    c = behind_route(world, {**pools, "b": pool("redis", servers[1:])}, route)
    assert b"broadcast_scripts" in c.resp("EVAL", COUNT, 0)
    c = behind_route(world, {**pools, "b": pool("redis", servers[1:], allow_scripts=False, **ON)},
                     {"type": "AllSyncRoute", "children": ["PoolRoute|a", "PoolRoute|b"]})
    assert b"would reach pool 'b', where allow_scripts is off" in c.resp("EVAL", COUNT, 0)
    assert runs(servers) == [0, 0, 0]


def test_every_rack_runs_it(world):
    racks = Racks(world, {("dc", "a"): 2, ("dc", "b"): 1})
    pools = {name: {**one, "broadcast_scripts": True} for name, one in racks.pools().items()}
    c = behind_route(world, pools, racks.route(), site="dc", rack="a")
    fill(c)
    assert sweep(c) == b":%d\r\n" % (2 * len(GROUP))
    assert {value for key in GROUP for value in racks.stored(key)} == {None}
    racks.stores["dc-b"][0].kill()
    assert sweep(c).startswith(b"-")


# --- servers that fail -------------------------------------------------------------------------

def test_a_dead_server_is_an_error_until_it_has_restarted(world):
    servers = world.redis(3)
    c = start(world, servers, on_error="miss")[1]
    check_sweep(c)
    assert c.resp("EVALSHA", sha(SWEEP), 0) == b":0\r\n"
    servers[1].kill()
    for words in (("EVAL", SWEEP), ("EVALSHA", sha(SWEEP)), ("EVAL_RO", "return 1")):
        said = c.resp(*words, 0)
        assert said.startswith(b"-UNAVAILABLE ") and b"(server s1)" in said
    servers[1].restart()
    wait_for(lambda: c.resp("EVAL", "return 1", 0) == b":3\r\n", 30, "the server's return")
    fill(c)
    assert c.resp("EVALSHA", sha(SWEEP), 0) == ALL_GONE


@pytest.mark.parametrize("options, others_run", [({}, 2), (STORE, 0)], ids=["cache", "store"])
def test_an_ejected_server_is_an_error(world, options, others_run):
    servers = world.redis(3)
    led = Led(world, {"p": described("redis", servers, ejected=[0], **ON, **options)})
    led.resp("SCRIPT", "LOAD", COUNT)
    for words in (("EVAL", COUNT), ("EVALSHA", sha(COUNT))):
        assert led.resp(*words, 0) == b"-UNAVAILABLE server is marked down (server s0)\r\n"
    assert runs(servers) == [0, others_run, others_run]


def test_a_failover_pool_runs_it_too(world):
    servers = world.redis(3)
    led = Led(world, {"p": described("redis", servers[:2], failover="pool:g", **ON),
                      "g": described("redis", servers[2:])})
    assert b"pool 'g', where broadcast_scripts is off" in led.resp("EVAL", COUNT, 0)
    led.apply({"p": described("redis", servers[:2], failover="pool:g", **ON),
               "g": described("redis", servers[2:], **ON)})
    assert led.resp("EVAL", COUNT, 0) == b":3\r\n"


def test_the_copies_of_the_gutter_go_too(world):
    """One host cannot reach a server, and reads copies. The other host runs the script."""
    site = GutterSite(world, "redis", **ON)
    cut_off, other = (world.add(site.start().raw()) for _ in range(2))
    site.cut(0, site.proxy)
    fill(cut_off)
    assert left(cut_off) == len(GROUP) and site.all_copies()
    assert sweep(other).startswith(b":")
    assert left(cut_off) == 0 and site.all_copies() == []
    fill(cut_off)
    assert b"(server s0)" in sweep(cut_off)
    assert left(cut_off) == 0
    site.mend(0, site.proxy)
    site.wait_calm()
    check_sweep(cut_off)


def test_without_copies_no_server_is_scanned_for_them(world):
    servers = world.redis(2)
    c = start(world, servers, gutter_ms=60000)[1]
    assert c.resp_all([("EVAL", "return 1", 0), ("EVAL", "return nil", 0)]) == [
        b":2\r\n", b"$-1\r\n"]
    assert not any(b"cmdstat_scan" in s.call("INFO", "commandstats") for s in servers)
