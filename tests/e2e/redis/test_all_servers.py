"""Commands for all servers reach every server that can answer for a key, now or after its return,
or they fail. They stay inside the pool's database, and a flush keeps the label of a store."""

import pytest

from harness import env
from harness.clients.wire import decode
from harness.env import scaled, wait_for
from harness.processes.agent import FollowingProxy
from harness.processes.led_proxy import KEYS, OK, STORE, Led, described, put_labels
from harness.processes.proxy import Control, pool

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")

LIBRARY = "#!lua name=shop\nredis.register_function('price', function() return %d end)"


def keys_of(server, db=0):
    with server.raw() as c:
        assert c.resp("SELECT", db) == OK
        return sorted(decode(c.resp("KEYS", "*")))


# --- ejected servers ---------------------------------------------------------------------------

def test_a_store_changes_nothing_while_a_server_is_out(world):
    servers = world.redis(3)
    options = {**STORE, "allow_config": True, "databases": {"2": {"prefix": "two:"}}}
    led = Led(world, {"p": described("redis", servers, **options)})
    led.fill()
    assert led.resp("FUNCTION", "LOAD", LIBRARY % 1) == b"$4\r\nshop\r\n"
    dump = decode(servers[1].call("FUNCTION", "DUMP"))
    led.apply({"p": described("redis", servers, ejected=[0], **options)})
    down = b"-UNAVAILABLE server is marked down (server s0)\r\n"
    for words in (["FLUSHDB"], ["FLUSHALL", "ASYNC"], ["FUNCTION", "FLUSH"], ["SCRIPT", "FLUSH"],
                  ["FUNCTION", "LOAD", "REPLACE", LIBRARY % 2], ["FUNCTION", "DELETE", "shop"],
                  ["FUNCTION", "RESTORE", dump, "FLUSH"], ["CONFIG", "SET", "maxmemory", "1"],
                  ["DBSIZE"], ["KEYS", "*"], ["RANDOMKEY"], ["WAIT", "0", "1"]):
        assert led.resp(*words) == down, words
    with led.proxy.raw("p") as c:
        assert [c.resp("SELECT", "2"), c.resp("FLUSHDB"), c.resp("DBSIZE")] == [OK, down, down]
        assert c.resp("SCAN", "0") == down
    sha = decode(led.resp("SCRIPT", "LOAD", "return 7"))
    led.apply({"p": described("redis", servers, **options)})
    assert led.found() == len(KEYS)
    assert {led.resp("FCALL", "price", 1, k) for k in KEYS} == {b":1\r\n"}
    assert {led.resp("EVALSHA", sha, 1, k) for k in KEYS} == {b":7\r\n"}


def test_a_cache_empties_the_other_servers_and_reports_the_failure(world):
    servers = world.redis(3)
    led = Led(world, {"p": described("redis", servers, allow_flush=True)})
    led.fill()
    led.apply({"p": described("redis", servers, ejected=[0], allow_flush=True)})
    assert led.resp("DBSIZE") == b":%d\r\n" % led.found()
    assert led.resp("FLUSHDB") == b"-UNAVAILABLE server is marked down (server s0)\r\n"
    assert led.found() == 0 and keys_of(servers[0])


def test_a_server_that_the_proxy_has_ejected_itself(world):
    servers = world.memcached(2)
    proxy = world.proxy({"p": pool("memcached", servers, allow_flush=True, auto_eject_hosts=True,
                                   server_failure_limit=1, server_retry_timeout_ms=60000)})
    servers[0].kill()
    with proxy.raw("p") as c:
        wait_for(lambda: {c.mc(b"set %s 0 0 1\r\nv\r\n" % k.encode()) for k in KEYS}
                 == {b"STORED\r\n"}, scaled(10), "the ejection")
        assert c.mc(b"flush_all\r\n").startswith(b"SERVER_ERROR server is marked down")
        assert c.mc(b"get %s\r\n" % " ".join(KEYS).encode()) == b"END\r\n"


# --- failover pools and routes -----------------------------------------------------------------

BINARY_FLUSH = b"\x80\x08" + bytes(22)


@pytest.mark.parametrize("dialect", ["text", "binary"])
def test_flush_all_empties_the_failover_pools(world, dialect):
    own, gutter, last = world.memcached(3)

    def pools(ejected=(), allowed=True):
        return {"p": described("memcached", [own], ejected, allow_flush=True, failover="pool:g"),
                "g": described("memcached", [gutter], allow_flush=True, failover="pool:h"),
                "h": described("memcached", [last], allow_flush=allowed)}

    def flush():
        """Whether it has succeeded, and how many servers still have the key."""
        for s in (own, gutter, last):
            with s.raw() as c:
                assert c.mc(b"set k 0 0 1\r\nv\r\n") == b"STORED\r\n"
        with led.proxy.raw("p") as c:
            c.send(BINARY_FLUSH if dialect == "binary" else b"flush_all\r\n")
            good = c.exactly(24)[6:8] == b"\0\0" if dialect == "binary" else c.line() == b"OK\r\n"
        left = 0
        for s in (own, gutter, last):
            with s.raw() as c:
                left += c.mc(b"get k\r\n") != b"END\r\n"
        return good, left

    led = Led(world, pools())
    assert flush() == (True, 0)
    led.apply(pools(ejected=[0]))
    assert flush() == (False, 1)
    led.apply(pools(allowed=False))
    assert flush() == (False, 3)
    assert led.client.mc(b"flush_all\r\n") == (
        b"SERVER_ERROR this command would reach pool 'h', where allow_flush is off\r\n")


def test_a_failover_pool_in_another_database_of_the_same_server(world):
    servers = world.redis(2)
    options = {"allow_flush": True, "failover": "pool:g", "databases": {"2": {"prefix": "two:"}}}
    led = Led(world, {"p": described("redis", servers[:1], **options),
                      "g": described("redis", servers, allow_flush=True, redis_db=1)})
    assert led.resp("FUNCTION", "LOAD", LIBRARY % 1) == b"$4\r\nshop\r\n"
    assert [s.call("FCALL", "price", 0) for s in servers] == [b":1\r\n"] * 2
    with led.proxy.raw("g") as g, led.proxy.raw("p") as two:
        assert g.resp("MSET", "k", "v", "two:k", "v") == OK
        assert led.resp("DBSIZE") == b":0\r\n"
        assert [two.resp("SELECT", "2"), two.resp("FLUSHDB")] == [OK, OK]
        assert decode(g.resp("KEYS", "*")) == [b"k"]
        assert led.resp("MULTI") == OK and b"more than one server" in led.resp("FLUSHDB")
        assert led.resp("DISCARD") == OK and led.resp("FLUSHDB") == OK
        assert g.resp("DBSIZE") == b":0\r\n"


def test_a_route_does_not_flush_a_pool_that_forbids_it(world):
    cache, store = world.redis(2)
    run_dir = world.dir / "run"
    run_dir.mkdir()
    proxy = world.add(FollowingProxy(world.dir, "fp", run_dir, ["r"], leads_to="route")).begin()
    wait_for(proxy.hello, scaled(10), "the control socket")
    route = {"type": "AllSyncRoute", "children": ["PoolRoute|cache", "PoolRoute|store"]}
    with Control(proxy.control_path) as c:
        c.call("topology.apply", lineage="l", version=1, routes={"r": route},
               pools={"cache": described("redis", [cache], allow_flush=True),
                      "store": described("redis", [store])})
    wait_for(lambda: proxy.ready, scaled(10), "the proxy")
    with proxy.raw("r") as c:
        assert c.resp("SET", "k", "v") == OK
        for words in (["FLUSHALL"], ["FLUSHDB"], ["FUNCTION", "FLUSH"]):
            assert c.resp(*words) == (
                b"-ERR this command would reach pool 'store', where allow_flush is off\r\n")
    assert keys_of(cache) == keys_of(store) == [b"k"]


# --- other databases ---------------------------------------------------------------------------

def alone(c, *words):
    return c.resp(*words)


def in_transaction(c, *words):
    assert c.resp("MULTI") == OK
    queued, result = c.resp(*words), c.resp("EXEC")
    return result.removeprefix(b"*1\r\n") if queued == b"+QUEUED\r\n" else queued


def watched(c, *words):
    assert c.resp("WATCH", "other") == OK
    return in_transaction(c, *words)


WAYS = pytest.mark.parametrize("run", [alone, in_transaction, watched])


@WAYS
def test_a_neighbour_keeps_its_keys_and_functions(world, run):
    servers = world.redis(1)
    led = Led(world, {"p": described("redis", servers, allow_flush=True, redis_db=1),
                      "store": described("redis", servers)})
    assert servers[0].call("SET", "k", "v") == OK
    assert servers[0].call("FUNCTION", "LOAD", LIBRARY % 1) == b"$4\r\nshop\r\n"
    led.fill()
    for words in (["SWAPDB", 0, 1], ["MOVE", KEYS[1], 0],
                  ["COPY", KEYS[1], "k", "DB", 0, "REPLACE"]):
        assert b"not supported" in run(led.client, *words)
    assert b"pool 'store', where allow_flush is off" in run(led.client, "FUNCTION", "FLUSH")
    assert run(led.client, "FLUSHALL", "SYNC") == OK
    assert keys_of(servers[0], 1) == [] and keys_of(servers[0]) == [b"k"]
    assert servers[0].call("FCALL", "price", 0) == b":1\r\n"


def test_a_cache_does_not_flush_a_store_in_the_same_database(world):
    servers = world.redis(1)
    led = Led(world, {"p": described("redis", servers, allow_flush=True),
                      "store": described("redis", servers, failover="error")}, labelled=["store"])
    led.fill()
    assert b"pool 'store', where allow_flush is off" in led.resp("FLUSHDB")
    assert led.found() == len(KEYS)


@WAYS
def test_flushall_is_refused_where_databases_are_pools(world, run):
    own, other = world.redis(2)
    led = Led(world, {"p": described("redis", [own], allow_flush=True, databases={"1": "q"}),
                      "q": described("redis", [other], allow_flush=True)})
    for number in (0, 1):
        assert led.resp("SELECT", number) == OK and led.resp("SET", "k", "v") == OK
        assert b"other databases are other pools" in run(led.client, "FLUSHALL")
    assert run(led.client, "FLUSHDB") == OK
    assert (keys_of(own), keys_of(other)) == ([b"k"], [])


# --- keys of our own ---------------------------------------------------------------------------

@WAYS
@pytest.mark.parametrize("words", [["FLUSHDB"], ["FLUSHALL", "ASYNC"]], ids=" ".join)
def test_a_flush_keeps_the_label(world, run, words):
    """Also on a server that is full, where a SET of the label would fail."""
    server, = world.redis(1)
    label = put_labels([server])
    led = Led(world, {"p": described("redis", [server], **STORE)})
    led.fill()
    assert run(led.client, "DBSIZE") == b":%d\r\n" % len(KEYS)
    assert server.call("SET", "twinring:epoch", "7.3") == OK  # it must go with the records
    if run is alone:
        assert server.call("CONFIG", "SET", "maxmemory", "1") == OK
    assert run(led.client, *words) == OK
    assert keys_of(server) == [b"twinring:label"]
    assert decode(server.call("GET", "twinring:label")) == label


def test_dbsize_counts_each_key_once_while_keys_move_and_afterwards(world):
    servers = world.redis(2)
    put_labels(servers)
    before, after = (described("redis", servers[:n], ring_epoch=7, **STORE) for n in (1, 2))
    led = Led(world, {"p": before})
    led.fill()
    assert servers[1].call("HSET", "twinring:moved:7", KEYS[1], "1") == b":1\r\n"
    assert servers[1].call("HSET", "twinring:conflicts", "twinring:conflict-1", "k") == b":1\r\n"
    assert servers[1].call("SET", "twinring:conflict-1", "v") == OK
    assert servers[1].call("SET", KEYS[1], "old") == OK  # copied, and not yet deleted at the source
    led.apply({"p": before}, transitions={"p": {"phase": "prepare", "next": after}})
    assert led.resp("DBSIZE") == b":%d\r\n" % len(KEYS)
    assert servers[0].call("DEL", KEYS[1]) == b":1\r\n"
    led.apply({"p": after})
    assert led.resp("DBSIZE") == b":%d\r\n" % len(KEYS)
    # The mover has noted run ids under two marks. The clean-up deletes the last mark before them.
    assert servers[1].call("MSET", "twinring:moved:7:7.2", "run", "twinring:moved:7-r:7.6", "run",
                           "twinring:epoch", "7.6") == OK
    assert led.resp("DBSIZE") == b":%d\r\n" % len(KEYS)
    assert servers[1].call("DEL", "twinring:epoch") == b":1\r\n"
    led.apply({"p": {**after, "ring_step": 8}})
    assert led.resp("DBSIZE") == b":%d\r\n" % len(KEYS)


def test_a_server_that_returns_is_listed(world):
    """It is ejected in the old ring, and takes keys in the new one."""
    servers = world.redis(2)
    assert servers[0].call("SET", "k", "v") == OK
    change = {"phase": "prepare", "next": described("redis", servers)}
    led = Led(world, {"p": described("redis", servers, ejected=[0])}, transitions={"p": change})
    assert decode(led.resp("KEYS", "*")) == [b"k"]
