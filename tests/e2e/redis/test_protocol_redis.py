"""Redis, byte for byte: a client must not be able to tell the proxy, with one server or with three
behind it, from one Redis. Commands of several keys that cannot be split use one hash tag."""

import random
import re

import pytest

from harness.checkers.diff import Target, same
from harness.clients.wire import Raw, command
from harness.processes.proxy import pool
from redis_requests import ALL, GOOD, IN_TRANSACTIONS, SPLIT, keys, no_key_text


HELLO3 = command("HELLO", "3")


@pytest.fixture(scope="module")
def targets(module_world):
    real, one, *three = module_world.redis(5)
    options = {"hash_tag": "{}"}
    proxy = module_world.proxy({"one": pool("redis", [one], **options),
                                "three": pool("redis", three, transactions="per_server", **options)})
    made = [Target("redis", real.addr, "redis"),
            Target("proxy, 1 server", proxy.addr("one"), "redis"),
            Target("proxy, 3 servers", proxy.addr("three"), "redis")]
    made[0].servers = [real, one, *three]
    return made


@pytest.fixture(autouse=True)
def empty(targets):
    for sv in targets[0].servers:
        sv.flush()


@pytest.mark.parametrize("name", ALL)
def test_same_reply(targets, name):
    same(targets, ALL[name], normal=no_key_text)


@pytest.mark.parametrize("name", ALL)
def test_same_reply_resp3(targets, name):
    """The same after HELLO 3: maps, sets, doubles and nulls arrive as such."""
    got = same(targets, ALL[name], normal=no_key_text, hello=HELLO3)
    if name == "hashes":
        assert b"%3\r\n" in got
    if name == "mget-dups":
        assert b"_\r\n" in got


@pytest.mark.parametrize("name", [n for n in ALL if len(ALL[n]) < 4000])
def test_same_reply_byte_by_byte(targets, name):
    same(targets, ALL[name], normal=no_key_text, chunks=[1] * len(ALL[name]))


@pytest.mark.parametrize("name", ["pipeline", "mget-1000", "mget-large", "sizes", "mixed"])
def test_same_reply_random_cuts(targets, seed, name):
    rng = random.Random(seed)
    same(targets, ALL[name], chunks=[rng.choice((1, 2, 7, 100, 1460, 16384))
                                     for _ in range(min(400, len(ALL[name])))])


def marked(line):
    """The command, with an ECHO before it if it asks for a lifetime."""
    words = line.split()
    return (command("ECHO", "lifetime") if words[0] == "TTL" else b"") + command(*words)


def however_slow(reply):
    """A lifetime of 100 s may lose some seconds during a long pipeline."""
    return re.sub(rb"(?<=\nlifetime\r\n):9[5-9](?=\r)", b":100", no_key_text(reply))


def test_random_pipelines(targets, seed):
    """Hundreds of commands of all kinds in one go, refused ones among them: nothing shifts."""
    rng = random.Random(seed)
    # Neither what waits, as keys with a TTL grow older, nor what ends in the middle of a transaction.
    lines = [c for name, t in GOOD.items() for c in t.strip().splitlines()
             if name != "waits" and "muted" not in name and "transaction" not in name
             and "IDLETIME" not in c]
    for hello in (None, HELLO3):
        for _ in range(4):
            for sv in targets[0].servers:
                sv.flush()
            picked = [marked(rng.choice(lines)) if rng.random() < 0.8
                      else rng.choice(list(SPLIT.values())) for _ in range(200)]
            same(targets, b"".join(picked), normal=however_slow, hello=hello)


@pytest.mark.parametrize("seed", range(3))
def test_random_transactions(targets, seed):
    """Some commands fail when they run, some before: then nothing of their transaction runs."""
    rng = random.Random(seed)
    lines = [c for name in IN_TRANSACTIONS for c in GOOD[name].strip().splitlines()
             if c.split() != "MSET a 1 b".split()]  # the proxy finds that out at once, Redis at EXEC
    for hello in (None, HELLO3):
        for sv in targets[0].servers:
            sv.flush()
        sent = []
        for _ in range(40):
            part = [command(*rng.choice(lines).split()) for _ in range(rng.randrange(12))]
            end = "EXEC" if rng.random() < 0.9 else "DISCARD"
            sent += [command("MULTI"), *part, command(end)] if rng.random() < 0.8 else part
        same(targets, b"".join(sent), normal=no_key_text, hello=hello)


def test_resp2_and_resp3_clients_side_by_side(targets):
    """Server connections are shared; dialects must not be."""
    addr = targets[2].addr
    with Raw(addr) as two, Raw(addr) as three:
        assert three.resp("HELLO", "3").startswith((b"%7\r\n", b"%8\r\n"))
        for i in range(20):
            assert two.resp("HSET", f"side{i}", "f", "v") == b":1\r\n"
            assert two.resp("HGETALL", f"side{i}") == b"*2\r\n$1\r\nf\r\n$1\r\nv\r\n"
            assert three.resp("HGETALL", f"side{i}") == b"%1\r\n$1\r\nf\r\n$1\r\nv\r\n"
            assert two.resp("GET", "side-none") == b"$-1\r\n"
            assert three.resp("GET", "side-none") == b"_\r\n"
        assert three.resp("HELLO", "2").startswith((b"*14\r\n", b"*16\r\n"))
        assert three.resp("GET", "side-none") == b"$-1\r\n"


def test_handshakes(targets):
    """What modern clients send first is answered well enough, and the connection stays open."""
    for t in targets[1:]:
        with Raw(t.addr) as c:
            for line, want in [
                    (("CLIENT", "SETNAME", "me"), b"\\+OK\r\n"),
                    (("CLIENT", "GETNAME"), b"\\$2\r\nme\r\n"),
                    (("CLIENT", "ID"), b":[0-9]+\r\n"),
                    (("CLIENT", "SETINFO", "LIB-NAME", "x"), b"\\+OK\r\n"),
                    (("CLIENT", "SETINFO", "LIB-VER", "1"), b"\\+OK\r\n"),
                    (("CLIENT", "NOSUCH"), b"-ERR [^\r\n]*\r\n"),
                    (("COMMAND", "COUNT"), b":[0-9]+\r\n"),
                    (("COMMAND",), b"\\*[0-9]+\r\n.*"),
                    (("COMMAND", "INFO", "get"), b"\\*1\r\n\\*.*"),
                    (("COMMAND", "DOCS"), b"[*%].*"),
                    (("INFO",), b"\\$.*redis_version:.*"),
                    (("CONFIG", "GET", "maxmemory"), b"\\*.*"),
                    (("TIME",), b"\\*2\r\n.*"),
                    (("DBSIZE",), b":[0-9]+\r\n"),
                    (("SELECT", "0"), b"\\+OK\r\n"),
                    (("SELECT", "16"), b"-ERR [^\r\n]*\r\n"),
                    (("HELLO",), b"\\*1[46]\r\n.*"),
                    (("HELLO", "9"), b"-NOPROTO [^\r\n]*\r\n"),
                    (("HELLO", "3", "SETNAME", "you"), b"%[78]\r\n.*"),
                    (("CLIENT", "GETNAME"), b"\\$3\r\nyou\r\n"),
                    (("RESET",), b"\\+RESET\r\n"),
                    (("CLIENT", "GETNAME"), b"\\$-1\r\n|\\$0\r\n\r\n"),
                    (("READONLY",), b"-ERR [^\r\n]*\r\n"),
                    (("AUTH", "x"), b"-ERR [^\r\n]*\r\n"),
                    (("PING",), b"\\+PONG\r\n")]:
                got = c.resp(*line)
                assert re.fullmatch(want, got, re.DOTALL), (line, got[:300])
            c.send(command("GET", "x") + command("QUIT") + command("GET", "x"))
            assert c.to_eof() == b"$-1\r\n+OK\r\n"


def test_dbsize_is_the_sum(targets):
    with Raw(targets[2].addr) as c:
        c.resp("MSET", *[x for k in keys(50, "db") for x in (k, "v")])
        assert c.resp("DBSIZE") == b":50\r\n"


def test_cross_server_commands_are_refused(targets):
    """Never silently wrong: keys on different servers get an error, and nothing is executed."""
    with Raw(targets[2].addr) as c:
        names = keys(20, "cs")
        c.resp("MSET", *[x for k in names for x in (k, "v")])
        for line in (("SUNIONSTORE", "dest", *names), ("LCS", *names[:2]),
                     ("ZUNION", len(names), *names), ("EVAL", "return 1", len(names), *names),
                     ("PFCOUNT", *names), ("SINTER", *names), ("BITOP", "OR", *names),
                     ("MSETNX", *[x for k in names for x in (k, "v")])):
            if line[0] == "LCS":  # two keys may share a server: any pair that does not
                got = [c.resp(line[0], a, b) for a, b in zip(names, names[1:])]
                assert any(g.startswith(b"-") for g in got), got
                c.resp("MSET", *[x for k in names for x in (k, "v")])
                continue
            got = c.resp(*line)
            assert got.startswith(b"-"), (line, got)
        assert c.resp("MGET", *names) == b"*20\r\n" + b"$1\r\nv\r\n" * 20
        assert c.resp("EXISTS", "dest") == b":0\r\n"


def test_auth(world):
    """A password is sent to the servers and demanded of clients; AUTH comes before SELECT."""
    servers = world.redis(3, password="s3cret")
    auth = {"auth": {"password": "s3cret"}}
    proxy = world.proxy({"p": pool("redis", servers, redis_db=3, **auth)})
    with proxy.raw() as c:
        assert c.resp("GET", "k").startswith(b"-NOAUTH ")
        assert c.resp("AUTH", "wrong").startswith((b"-WRONGPASS ", b"-ERR invalid password"))
        assert c.resp("SET", "k", "v").startswith(b"-NOAUTH ")
        assert c.resp("AUTH", "s3cret") == b"+OK\r\n"
        for k in keys(30):
            assert c.resp("SET", k, "v") == b"+OK\r\n"
    with proxy.raw() as c:
        assert c.resp("HELLO", "3", "AUTH", "default", "s3cret", "SETNAME", "n").startswith(b"%")
        assert c.resp("GET", "k0001") == b"$1\r\nv\r\n"
    for sv in servers:
        with sv.client() as c:
            assert c.resp("DBSIZE") == b":0\r\n", "data in database 0"
            assert c.resp("SELECT", "3") == b"+OK\r\n"
            assert c.resp("DBSIZE") != b":0\r\n"
