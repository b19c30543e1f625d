"""Commands of Redis 8 and Valkey 9 mean what they mean on one server, in each kind of pool."""

import itertools

import pytest
import yaml

import newer_servers as newer
from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.dynomite import SAFE, Cluster
from harness.pools.gutter import GutterSite
from harness.processes.proxy import pool
from harness.processes.redis_cluster import RedisCluster

KINDS = list(newer.FIRST)
PATIENT = {"timeout_ms": 60000}
KEYS = [b"key%d" % i for i in range(24)]
STRINGS = {
    "redis": """
        MSETEX 3 A 1 B 2 C 3 EX 9000; MGET A B C; DIGEST A; INCREX B BYINT 5 UBOUND 9;
        INCREX B BYINT 5 UBOUND 9; DELEX A IFEQ 0; GET A; DELEX A IFEQ 1; GET A; DELEX B; DIGEST B;
        SET C 4 IFNE 3; SET C 4 IFEQ 3; MSETEX 1 C 5 NX; MSETEX 1 C 6 XX; MSETEX 2 A 7 A 8; GET A;
        MSETEX 2 A 1 B 2 EX 0; MSETEX 2 A 1 B; MSETEX 0 A 1; MGET A B C""",
    "valkey": """
        MSETEX 3 A 1 B 2 C 3 PX 9000000; MGET A B C; DELIFEQ A 0; GET A; DELIFEQ A 1; GET A;
        SET C 4 IFEQ 3; MSETEX 1 C 5 NX; MSETEX 2 B 7 C 8 KEEPTTL; MGET A B C"""}
OTHERS = """
    DEL A B C; ARSET A 3 x y; ARINSERT A z; ARGET A 4; ARCOUNT A; ARSCAN A 0 9; ARDEL A 3;
    VADD B VALUES 2 1 0 a; VADD B VALUES 2 0 1 b; VCARD B; VSIM B ELE a COUNT 1; VREM B a;
    XADD C 1-1 f v; XNACK C none FAIL IDS 1 1-1; XGROUP CREATE C g 0; XACKDEL C g IDS 1 1-1;
    XDELEX C IDS 1 1-1; XLEN C"""
TRANSACTION = "MULTI; MSETEX 3 A 9 B 10 C 11 EX 9000; GET B; MSETEX 1 A 0 NX; EXEC; MGET A B C"


def play(ours, judge, story, keys):
    for at in range(0, len(keys), 3):
        names = dict(zip("ABC", keys[at:at + 3]))
        for step in story.split(";"):
            words = [names.get(word, word) for word in step.split()]
            assert ours.resp(*words) == judge.resp(*words), words


def whole_story(kind):
    return STRINGS[kind] + (";" + OTHERS if kind == "redis" else "")


def judge_of(world, kind):
    return world.add(newer.start(world, kind)[0].raw())


def pairs(keys, value):
    return [len(keys), *itertools.chain.from_iterable((key, value) for key in keys)]


@pytest.mark.parametrize("database", [0, 1], ids=["plain", "prefix"])
@pytest.mark.parametrize("kind", KINDS)
def test_in_a_ring(world, kind, database):
    proxy = world.proxy({"p": pool("redis", newer.start(world, kind, 3), hash="md5", **PATIENT,
                                   transactions="per_server", databases={1: {"prefix": "one:"}})})
    c = world.add(proxy.raw())
    assert c.resp("SELECT", database) == b"+OK\r\n"
    play(c, judge_of(world, kind), TRANSACTION + ";" + whole_story(kind), KEYS)
    assert proxy.metric("twinring_requests_total", command="learnt") == 0
    assert proxy.metric("twinring_requests_total", command="msetex") > 0


@pytest.mark.parametrize("kind", KINDS)
def test_msetex_is_split_unless_it_has_a_condition(world, kind):
    servers = newer.start(world, kind, 3)
    c = world.add(world.proxy({"p": pool("redis", servers, hash="md5", hash_tag="{}")}).raw())
    assert c.resp("MSETEX", *pairs(KEYS, "v"), "EX", 9000) == b":1\r\n"
    assert all(decode(s.call("DBSIZE")) > 0 for s in servers)
    assert c.resp("MSETEX", *pairs(KEYS, "w"), "KEEPTTL") == b":1\r\n"
    assert all(8000 < decode(c.resp("TTL", key)) <= 9000 for key in KEYS)
    for options in ["NX"], ["EX", 5, "xx"], ["NEW"]:
        assert c.resp("MSETEX", *pairs(KEYS, "x"), *options).startswith(b"-CROSSSLOT ")
    assert set(decode(c.resp("MGET", *KEYS))) == {b"w"}
    assert c.resp("MSETEX", 1, "{t}a", 1) == b":1\r\n"
    assert c.resp("MSETEX", 2, "{t}a", 2, "{t}b", 2, "NX") == b":0\r\n"


def test_a_server_that_lacks_the_command_fails_only_its_own_keys(world):
    lacking = world.redis(1, options=["--rename-command", "STRLEN", ""])
    if decode(lacking[0].call("COMMAND", "INFO", "MSETEX"))[0]:
        pytest.skip("the redis-server in PATH has MSETEX")
    proxy = world.proxy({"p": pool("redis", lacking + newer.start(world, "redis"), hash="md5")})
    c, where = world.add(proxy.raw()), proxy.where("p", KEYS)
    assert c.resp("MSETEX", *pairs(KEYS, "v")).startswith(b"-ERR unknown command 'MSETEX'")
    for key in KEYS:
        wanted = b":1\r\n" if where[key] == b"s1" else b"-ERR unknown command 'DELEX'"
        assert c.resp("DELEX", key).startswith(wanted)
    assert proxy.metric("twinring_server_tko_total") == 0


@pytest.mark.parametrize("kind", KINDS)
def test_in_a_cluster(world, kind):
    cluster = RedisCluster(world, newer.find(kind), replicas=0)
    c = world.add(world.proxy({"p": cluster.pool(transactions="per_server", **PATIENT)}).raw())
    play(c, judge_of(world, kind), TRANSACTION + ";" + whole_story(kind), KEYS)


@pytest.mark.parametrize("kind", KINDS)
def test_in_racks_that_compare_their_replies(world, kind):
    racks = Cluster(world, [1, 2, 3], "redis", SAFE, own_format=True,
                    stores=newer.start(world, kind, 6))
    c = world.add(racks.nodes[1].raw())
    play(c, judge_of(world, kind), whole_story(kind), KEYS)
    assert c.resp("MSETEX", *pairs(KEYS, "v"), "EX", 9000) == b":1\r\n"
    wait_for(lambda: all(racks.stored(key) == [b"v"] * 3 for key in KEYS), 10, "each rack")


def test_the_local_cache_keeps_new_reads_and_sees_new_writes(world):
    servers, cache = newer.start(world, "redis", 2), {"memory": "4m", "max_age_ms": 60000}
    proxy = world.proxy({"p": pool("redis", servers, local_cache=cache, **PATIENT)}, threads=1)
    c, judge = world.add(proxy.raw()), judge_of(world, "redis")
    for write, read in (("MSETEX 2 A 1 B 2", "DIGEST A"), ("INCREX A", "DIGEST A"),
                        ("DELEX A IFEQ 2", "DIGEST A"), ("ARSET C 0 x", "ARGET C 0"),
                        ("ARMSET C 0 y", "ARGET C 0"), ("ARDEL C 0", "ARGET C 0")):
        play(c, judge, write, KEYS[:3])
        hits = proxy.metric("twinring_pool_local_cache_hits_total")
        wait_for(lambda: play(c, judge, read, KEYS[:3])
                 or proxy.metric("twinring_pool_local_cache_hits_total") > hits, 20, "a hit")


def test_a_renamed_set_that_redis_8_answers_twice_is_refused(world):
    servers = world.redis(1, options=["--rename-command", "SET", "x.set"])
    c = world.add(world.proxy({"p": pool("redis", servers)}).raw())
    assert b"not supported by this proxy" in c.resp("x.set", "k", "v", "IFDEQ", 1, "GET")
    assert c.resp("x.set", "k", "v", "GET") == b"$-1\r\n"


# --- the gutter -----------------------------------------------------------------------------------


def gutter_of(world, servers):
    site = GutterSite(world, "redis", servers=0, transactions="per_server")
    site.servers = servers
    site.start()
    return site


@pytest.mark.parametrize("kind", KINDS)
def test_the_gutter_takes_string_commands(world, kind):
    site = gutter_of(world, newer.start(world, kind, 4))
    site.cut(0)
    play(site.client().raw, judge_of(world, kind), STRINGS[kind] + ";" + TRANSACTION,
         site.keys(0, 12))


def check_no_stale_value_returns(site, write):
    keys, c = site.keys(0, 12), site.client()
    c.set_all(keys, b"1")
    site.cut(0)
    c.set_all(keys[:6], b"2")
    for key in keys:
        assert c.raw.resp(*[key if word == "K" else word for word in write.split()])[:1] != b"-"
    site.mend(0)
    wait_for(lambda: site.direct(0).values(keys) == {None}, 30, "the pending deletes")
    site.wait_calm()
    assert c.values(keys) == {None} and not site.all_copies()


@pytest.mark.parametrize("kind, write", [
    ("valkey", "DELIFEQ K 1"), ("redis", "DELEX K"), ("redis", "DELEX K IFEQ 1"),
    ("redis", "INCREX K"), ("redis", "MSETEX 1 K 3 EX 9000")])
def test_no_stale_value_returns_after(world, kind, write):
    check_no_stale_value_returns(gutter_of(world, newer.start(world, kind, 3)), write)


def renamed(world, count):
    return world.redis(count, options=[word for verb in ("GETDEL", "APPEND", "STRLEN", "LPUSH")
                                       for word in ("--rename-command", verb, "x." + verb)])


@pytest.mark.parametrize("write", ["x.getdel K", "x.append K 5"])
def test_no_stale_value_returns_after_a_learnt_command(world, write):
    check_no_stale_value_returns(gutter_of(world, renamed(world, 3)), write)


def test_the_gutter_takes_learnt_commands_of_strings_only(world):
    site = gutter_of(world, renamed(world, 4))
    site.cut(0)
    c, keys = site.client().raw, site.keys(0, 6)
    play(c, world.add(renamed(world, 1)[0].raw()), """
        x.append A 12; x.strlen A; GET A; x.getdel A; x.strlen A;
        MULTI; x.append B 1; x.append C 22; x.strlen B; EXEC""", keys)
    assert c.resp("x.lpush", keys[0], "v").startswith(b"-UNAVAILABLE ")


def test_the_gutter_takes_a_learnt_command_behind_a_route(world):
    servers = renamed(world, 3)
    route = {"type": "PrefixSelectorRoute", "policies": {"other": "PoolRoute|first"},
             "wildcard": "PoolRoute|p"}
    pools = {"first": pool("redis", world.redis(1)), "p": pool("redis", servers, gutter_ms=60000)}
    path = world.dir / "routes.yml"
    path.write_text(yaml.safe_dump({
        "proxy": {"threads": 1, "stats": "127.0.0.1:0", "metrics": "127.0.0.1:0"}, "pools": pools,
        "routes": {"r": route}, "listeners": [{"listen": "127.0.0.1:0", "route": "r"}]}))
    proxy = world.proxy(pools, config_path=path)
    c = world.add(proxy.raw())
    servers[0].stop()
    assert [c.resp("x.append", key, "v")[:1] for key in KEYS] == [b":"] * len(KEYS)
    assert proxy.metric("twinring_pool_gutter_requests_total") > 0
