"""Each command and option of Redis 8.10, Redis 8.12 and Valkey 9.2 works, or is refused clearly."""

import pytest

from harness.clients.wire import decode
from harness.env import free_port
from harness.processes import programs
from harness.processes.proxy import pool

OK = b"+OK\r\n"
NEWEST = {"redis": (8, 12), "valkey": (9, 2)}
STORIES = {
    "redis": """
        RPUSH {t}l a b c; LMOVEM {t}l {t}m LEFT RIGHT COUNT 2 BULK;
        LMOVEM {t}l {t}m LEFT RIGHT EXACTLY 2 OBO; ZADD {t}z 1 a 2 b 3 c; ZMOVE {t}z {t}y MIN;
        ZMOVE {t}z {t}y BYSCORE 7 9; ZMOVEMEMBER {t}z {t}y NX MEMBERS 1 c; SADD {t}s a b;
        SADDEX {t}r PXAT 4000000000000 MEMBERS 2 b c; SUNIONCARD 2 {t}s {t}r;
        SDIFFCARD 2 {t}s {t}r; SPEXPIRETIME {t}r MEMBERS 2 a b; SPERSIST {t}r MEMBERS 1 b;
        SEXPIRE none 5 MEMBERS 1 a; SETBIT b 9 1; BITRANGEINTARRAY b 0 -1;
        BITRANGEINTARRAY none 0 -1; BLESS SET b NO-EVICT; BLESS GET b; BLESS CLEAR b NO-EVICT;
        XADD x 1-1 f v; XADD x 2-1 f v; XREAD MAXCOUNT 1 MAXSIZE 999 STREAMS x 0;
        XREAD MAXCOUNT 1 BLOCK 10 STREAMS x 0; XREAD BLOCK 10 MAXSIZE 9 STREAMS x 2-1""",
    "valkey": """
        PHSET p /a FIELDS 1 f v; PHSET p /a FNX FIELDS 1 f w; PHMSET p /a/b FIELDS 1 g w;
        PHGET p /a f g; PHGETALL p /a; PHMGET p /a FIELDS 1 f; PHPREFIXES p /a/b/c WITHVALUES;
        PHPATHCOUNT p; PHPATHEXISTS p /b; PHPATHSCAN p 0 COUNT 1; PHSCAN p /a 0; PHDEL p /a f;
        PHPATHDEL p /a WITHSUBPATHS; PHGETALL p /a; PHPREFIXES p /a; SISMEMBER s a XX; SADD s b;
        SISMEMBER s a XX; ZRANGE z 0 1 XX; ZRANGEBYLEX z - + XX; ZRANGEBYSCORE z 0 1 xx;
        ZREVRANGE z 0 1 XX; ZREVRANGEBYLEX z + - XX; ZREVRANGEBYSCORE z 1 0 XX; ZADD z 5 a;
        ZRANGEBYSCORE z 0 1 XX; SET k 1; SET k 2 IFNE 1; DELEX k IFNE 2; INCREX k XX"""}


def servers(world, kind, count=1):
    return programs.start(world, programs.at_least(kind, NEWEST[kind]), count)


def connect(world, behind, **options):
    proxy = world.proxy({"p": pool("redis", behind, hash="md5", hash_tag="{}", **options)})
    return proxy, world.add(proxy.raw())


@pytest.mark.parametrize("dialect, database", [(2, 0), (3, 0), (2, 1)])
@pytest.mark.parametrize("kind", NEWEST)
def test_replies_are_those_of_one_server(world, kind, dialect, database):
    single, *ring = servers(world, kind, 4)
    proxy, ours = connect(world, ring, databases={1: {"prefix": "one:"}})
    theirs = world.add(single.raw())
    for c in ours, theirs:
        c.resp_all([("HELLO", dialect), ("SELECT", database)])
    for step in STORIES[kind].split(";"):
        assert ours.resp(*step.split()) == theirs.resp(*step.split()), step
    assert proxy.metric("twinring_requests_total", command="learnt") == 0


@pytest.mark.parametrize("request_, why", [
    ("HIMPORT PREPARE row a b", b"state of a server connection"),
    ("HIMPORT SET k row 1 2", b"state of a server connection"),
    ("BLMOVEM a b LEFT LEFT 0", b"could block"), ("BZMOVE a b MIN 0", b"could block"),
    ("BACKUP START", b"administered directly"), ("ACL SETROLE r +@all", b"administered directly")])
def test_refusals(world, request_, why):
    _, c = connect(world, world.redis(1), distribution="single")
    reply = c.resp(*request_.split())
    assert b"not supported by this proxy" in reply and why in reply


def test_an_unknown_command_without_keys_or_data_is_refused(world):
    [server] = world.redis(1, options=["--rename-command", "TIME", "x.time"])
    _, c = connect(world, [server], distribution="single")
    assert b"it has no keys, and may change a server connection" in c.resp("x.time")


def test_an_exec_with_conditions_discards_its_transaction(world):
    [server] = world.redis(1)
    _, c = connect(world, [server])
    *_, reply = c.resp_all([("WATCH", "w"), ("MULTI",), ("SET", "k", 1), ("EXEC", "NX", "k")])
    assert reply.startswith(b"-EXECABORT ") and b"'exec' with conditions is not supported" in reply
    assert server.call("SET", "w", 1) == OK
    assert decode(c.resp_all([("MULTI",), ("GET", "k"), ("EXEC",)])[-1]) == [None]


def test_a_failure_does_not_pass_for_a_key_that_exists(world):
    _, c = connect(world, [f"127.0.0.1:{free_port()}"], on_error="miss")
    assert c.resp_all([("SISMEMBER", "k", "xx"), ("ZRANGE", "k", 0, 1)]) == [b":0\r\n", b"*0\r\n"]
    assert c.resp("SISMEMBER", "k", "a", "XX")[:1] == c.resp("ZRANGE", "k", 0, 1, "XX")[:1] == b"-"


def test_move_replaces(world):
    _, c = connect(world, servers(world, "valkey"), distribution="single")
    c.resp_all([("SET", "k", 1), ("MOVE", "k", 1), ("SET", "k", 2), ("MOVE", "k", 1, "REPLACE")])
    assert c.resp_all([("SELECT", 1), ("GET", "k")]) == [OK, b"$1\r\n2\r\n"]


def test_phscan_walks_a_large_path(world):
    _, c = connect(world, servers(world, "valkey", 2))
    fields = {b"f%d" % i for i in range(2000)}
    c.resp_all([("PHSET", "p", "7", "FIELDS", 1, field, "v") for field in fields])
    cursor, seen = None, set()
    while cursor != b"0":
        cursor, page = decode(c.resp("PHSCAN", "p", "7", cursor or 0, "COUNT", 100))
        assert cursor == b"0" or int(cursor) >= 2**45, "the cursor names its server"
        seen |= set(page[::2])
    assert seen == fields


def test_bless_scan_needs_the_whole_of_one_server(world):
    one, other = servers(world, "redis", 2)
    scan = ("BLESS", "SCAN", 0, "NO-EVICT")
    _, c = connect(world, [one], databases={1: {"prefix": "one:"}})
    assert decode(c.resp_all([("SET", "k", 1), ("BLESS", "SET", "k", "NO-EVICT"), scan])[-1]) == [
        b"0", [b"k"]]
    assert b"key prefix" in c.resp_all([("SELECT", 1), scan])[-1]
    assert b"one server only" in connect(world, [one, other])[1].resp(*scan)


@pytest.mark.parametrize("verb", [("RENAME",), ("COPY", "REPLACE")], ids=lambda verb: verb[0])
def test_a_key_takes_its_flag_to_another_server(world, verb):
    _, c = connect(world, servers(world, "redis", 3), transactions="per_server")
    for i in range(24):
        source, target = f"from{i}", f"to{i}"
        c.resp_all([("SET", source, 1), ("SET", target, 2),
                    ("BLESS", "SET", (target, source)[i % 2], "NO-EVICT")])
        assert c.resp(verb[0], source, target, *verb[1:]) in (OK, b":1\r\n")
        assert decode(c.resp("BLESS", "GET", target)) == [b"NO-EVICT"] * (i % 2)
