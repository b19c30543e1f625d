"""memcached's text protocol, byte for byte: a client must not be able to tell the proxy, with one
server or with three behind it, from one memcached."""

import base64
import random
import re
import string

import pytest

from harness import env
from harness.checkers.diff import Target, same
from harness.clients.wire import Raw
from harness.faults.fake import memcached_like
from harness.processes.proxy import pool


def s(key, value=b"v", verb=b"set", flags=0, exptime=0, tail=b""):
    """One storage request."""
    return b"%s %s %d %d %d%s\r\n%s\r\n" % (verb, key, flags, exptime, len(value), tail, value)


def many(n, prefix=b"m"):
    return [b"%s%04d" % (prefix, i) for i in range(n)]


def sets(keys, **kw):
    return b"".join(s(k, b"value of " + k, **kw) for k in keys)


K250 = b"k" * 250
K251 = b"k" * 251

# name: request bytes. Each uses keys of its own.
GOOD = {
    "set-get": s(b"a1") + b"get a1\r\n",
    "flags-max": s(b"a2", flags=4294967295) + b"get a2\r\n",
    "empty-value": s(b"a3", b"") + b"get a3\r\n",
    "value-like-protocol": s(b"a4", b"END\r\nVALUE x 0 1\r\n\r\nget a\r\n") + b"get a4\r\n",
    "value-binary": s(b"a5", bytes(range(256)) * 5) + b"get a5\r\n",
    "key-250": s(K250) + b"get %s\r\n" % K250 + b"delete %s\r\n" % K250,
    "key-utf8": s("schlüssel€".encode()) + "get schlüssel€\r\n".encode(),
    "exptime-negative": s(b"a6", exptime=-1) + b"get a6\r\n",
    "exptime-relative": s(b"a7", exptime=2592000) + b"get a7\r\n",
    "exptime-past-absolute": s(b"a8", exptime=2592001) + b"get a8\r\n",
    "exptime-max": s(b"a9", exptime=2147483647) + b"get a9\r\n",
    "overwrite": s(b"b1", b"one") + s(b"b1", b"two", flags=5) + b"get b1\r\n",
    "add": s(b"b2", verb=b"add") + s(b"b2", b"w", verb=b"add") + b"get b2\r\n",
    "replace": s(b"b3", verb=b"replace") + s(b"b3") + s(b"b3", b"new", verb=b"replace")
    + b"get b3\r\n",
    "append-prepend": s(b"b4", b"x", verb=b"append") + s(b"b4", b"x", verb=b"prepend") + s(b"b4", b"-")
    + s(b"b4", b">>", verb=b"append", flags=9) + s(b"b4", b"<<", verb=b"prepend") + b"get b4\r\n",
    "cas-missing": s(b"b5", verb=b"cas", tail=b" 1"),
    "cas-exists": s(b"b6") + s(b"b6", b"w", verb=b"cas", tail=b" 18446744073709551615")
    + b"get b6\r\n",
    "noreply-all": s(b"c1", tail=b" noreply") + s(b"c2", verb=b"add", tail=b" noreply")
    + s(b"c1", b"r", verb=b"replace", tail=b" noreply") + s(b"c1", b"a", verb=b"append", tail=b" noreply")
    + s(b"c1", b"p", verb=b"prepend", tail=b" noreply") + s(b"c3", b"5", tail=b" noreply")
    + b"incr c3 7 noreply\r\ndecr c3 2 noreply\r\ntouch c1 100 noreply\r\n"
    + s(b"c9", verb=b"cas", tail=b" 7 noreply") + b"delete c2 noreply\r\nget c1 c2 c3 c9\r\n",
    "noreply-errors": s(b"c4", b"text", tail=b" noreply") + s(b"c4", verb=b"add", tail=b" noreply")
    + s(b"c5", verb=b"replace", tail=b" noreply") + b"incr c5 1 noreply\r\nincr c4 1 noreply\r\n"
    + b"delete c5 noreply\r\ntouch c5 1 noreply\r\nget c4\r\n",
    "incr-decr": s(b"d1", b"10") + b"incr d1 5\r\ndecr d1 3\r\ndecr d1 100\r\nincr d1 0\r\n",
    "incr-wraps": s(b"d2", b"18446744073709551615") + b"incr d2 2\r\nget d2\r\n",
    "incr-delta-max": s(b"d3", b"0") + b"incr d3 18446744073709551615\r\nget d3\r\n",
    "incr-missing": b"incr d4 1\r\ndecr d4 1\r\n",
    "incr-text": s(b"d5", b"abc") + b"incr d5 1\r\ndecr d5 1\r\n",
    "delete": s(b"e1") + b"delete e1\r\ndelete e1\r\nget e1\r\n",
    "delete-0": s(b"e2") + b"delete e2 0\r\n" + s(b"e2") + b"delete e2 0 noreply\r\nget e2\r\n",
    "touch": s(b"e3") + b"touch e3 100\r\ntouch e4 100\r\ntouch e3 -1\r\nget e3\r\n",
    "gat": s(b"e5", b"five", flags=3) + s(b"e6") + b"gat 100 e5\r\ngat 0 e5 e6 e7\r\ngat 10 e7\r\n"
    + b"gat -1 e5\r\nget e5\r\n",
    "miss": b"get nothing\r\ngets nothing\r\n",
    "multi-in-order": sets(many(20)) + b"get " + b" ".join(many(20)) + b"\r\n",
    "multi-reverse": sets(many(20, b"r")) + b"get " + b" ".join(many(20, b"r")[::-1]) + b"\r\n",
    "multi-misses": sets(many(20, b"h")[::2]) + b"get " + b" ".join(many(20, b"h")) + b"\r\n",
    "multi-all-miss": b"get " + b" ".join(many(30, b"none")) + b"\r\n",
    "multi-dups": sets(many(4, b"u")) + b"get u0001 u0000 u0001 u0001 u0003 none u0000 u0002 none\r\n",
    "multi-1000": sets(many(1000, b"t")) + b"get " + b" ".join(many(1000, b"t")) + b"\r\n",
    "multi-blanks": sets(many(4, b"bl")) + b"get  bl0001   bl0002 \r\nget bl0003  \r\n",
    "multi-large": b"".join(s(b"L%d" % i, b"%d" % i * 60000) for i in range(8))
    + b"get L7 L0 L3 L1 L2 L9 L4 L5 L6 L0\r\n",
    "multi-gat": sets(many(9, b"mg")) + b"gat 60 " + b" ".join(many(12, b"mg")[::-1]) + b"\r\n",
    "lf-only": b"set f1 0 0 1\nx\r\nget f1\nget f1 f2\n",
    "pipeline": b"".join(s(b"p%d" % (i % 7), b"%d" % i) + b"get p%d p%d\r\n" % (i % 5, i % 3)
                         for i in range(300)),
    "sizes": b"".join(s(b"z%d" % n, b"z" * n) + b"get z%d\r\n" % n
                      for base in (1024, 2048, 4096, 8192, 16384, 32768, 65536)
                      for n in range(base - 3, base + 4)),
    "size-1m": b"".join(s(b"y%d" % n, b"y" * n) + b"get y%d\r\n" % n
                        for n in (1048576 - 200, 1048576 - 100)),
    "too-large": b"".join(s(b"x%d" % n, b"x" * n) + b"get x%d\r\n" % n
                          for n in (1048576, 1048577, 1048579, 2000000)),
    "verbosity": b"verbosity 0\r\nverbosity 0 noreply\r\n",
    "quit-after-pipeline": s(b"q1") + b"get q1\r\nquit\r\nget q1\r\n",
}

# Storage requests whose line is wrong: a value may follow that nobody can measure. memcached takes
# it for commands (finding 6); the proxy may give memcached's answer and then close.
STORAGE_MALFORMED = [b"set", b"set k", b"set k 0", b"set k 0 0", b"add k 0 0", b"cas k 0 0",
                     b"Set a 0 0 1", b"set k a b c d e f g h"]

# One line each that the server refuses without executing anything, still in sync afterwards.
MALFORMED = [
    b"", b" ", b"foo", b"GET a", b"get", b"get ", b"gets", b"gat", b"gat 0",
    b"gat abc k",
    b"incr", b"incr k", b"incr nokey abc", b"incr nokey -1", b"incr nokey 18446744073709551616",
    b"decr k", b"decr nokey 1x", b"touch", b"touch k", b"touch k abc", b"delete",
    b"delete k 5", b"delete k 5 noreply x", b"get " + K251, b"gets " + K251, b"get ok %s" % K251,
    b"delete " + K251, b"incr %s 1" % K251, b"touch %s 0" % K251, b"gat 0 " + K251, b"verbosity",
    b"getx k", b"ge", b"version2", b"noop", b"shutdown2",
]


def hide_cas(reply):
    """Tokens count up per server: only that there is one can be compared."""
    return re.sub(rb"(VALUE [^ ]+ \d+ \d+) \d+\r\n", rb"\1 CAS\r\n", reply)


@pytest.fixture(scope="module")
def targets(module_world):
    real, one, *three = module_world.memcached(5)
    proxy = module_world.proxy({"one": pool("memcached", [one]), "three": pool("memcached", three)})
    return [Target("memcached", real.addr, "memcached"),
            Target("proxy, 1 server", proxy.addr("one"), "memcached"),
            Target("proxy, 3 servers", proxy.addr("three"), "memcached")]


@pytest.mark.parametrize("name", GOOD)
def test_same_reply(targets, name):
    same(targets, GOOD[name])


@pytest.mark.parametrize("line", MALFORMED, ids=lambda b: b[:30].decode() or "empty")
def test_same_refusal(targets, line):
    """Refused with the very text of memcached, and the connection goes on."""
    got = same(targets, line + b"\r\n")
    assert not got.endswith(b"<closed>")


@pytest.mark.parametrize("line", STORAGE_MALFORMED, ids=bytes.decode)
def test_same_refusal_of_storage(targets, line):
    same(targets, line + b"\r\n", normal=lambda got: got.removesuffix(b"<closed>"))


@pytest.mark.parametrize("name", [n for n in GOOD if len(GOOD[n]) < 3000
                                  and n != "quit-after-pipeline"])
def test_same_reply_byte_by_byte(targets, name):
    """However the network cuts a request, the answer is the same."""
    same(targets, GOOD[name], chunks=[1] * len(GOOD[name]))


@pytest.mark.parametrize("name", ["pipeline", "multi-1000", "multi-large", "sizes", "noreply-all"])
def test_same_reply_random_cuts(targets, seed, name):
    rng = random.Random(seed)
    n = len(GOOD[name])
    same(targets, GOOD[name], chunks=[rng.choice((1, 2, 7, 100, 1460, 16384))
                                      for _ in range(min(400, n))])


def test_a_value_too_large_leaves_no_old_one(world):
    """memcached deletes it, so that nobody reads the old value for the new one."""
    proxy = world.proxy({"p": pool("memcached", world.memcached(2), value_max="1k",
                                   meta_commands=True)})
    with proxy.raw("p") as c:
        for store in (b"set k 0 0 2000", b"ms k 2000 T0", b"ms aw== 2000 b"):
            assert c.mc_set(b"k", b"old") == b"STORED\r\n"
            assert c.mc(store + b"\r\n%s\r\n" % (b"x" * 2000)).startswith(b"SERVER_ERROR object")
            assert c.mc_get(b"k") is None, store


def test_meta_commands_without_a_setting(world):
    """They work if all servers know them; one old server refuses them for its pool, and never sees a
    value as a command."""
    new, ran = world.memcached(2), []

    def old(_conn, words, body):
        ran.append(words[0])
        return b"VERSION 1.5.22\r\n" if words[0] == b"version" else None
    fake = world.fake(memcached_like(old))
    proxy = world.proxy({"new": pool("memcached", new),
                         "mixed": pool("memcached", [new[0], fake.text])})
    for _ in range(4):  # on every worker
        with proxy.raw("new") as c:
            c.send(b"mn\r\nms k 2\r\nhi\r\nmg k v\r\n")
            assert [c.line() for _ in range(4)] == [b"MN\r\n", b"HD\r\n", b"VA 2\r\n", b"hi\r\n"]
        with proxy.raw("mixed") as c:
            c.send(b"".join(b"ms k%d 11\r\nflush_all\r\n\r\n" % i for i in range(9)) + b"version\r\n")
            for _ in range(9):
                assert c.line() == b"CLIENT_ERROR meta commands not supported\r\n"
            assert c.line().startswith(b"VERSION")
    assert set(ran) == {b"version"}


def test_flags_that_only_the_server_may_know(world):
    """Each letter, with and without a token, in each command: what memcached says, clients get. `q` may leave out
    the reply, and `k`, `O` and `b` are tested elsewhere."""
    server = world.memcached(1)
    proxy = world.proxy({"p": pool("memcached", server, meta_commands=True)})
    letters = [c for c in string.ascii_letters if c not in "qkOb"]
    with proxy.raw() as ours, server[0].raw() as theirs:
        for verb in (b"mg %s", b"ms %s 2", b"ma %s", b"md %s"):
            for flag in [letter + token for letter in letters for token in ("", "500000", "x", "xx")]:
                said = []
                for c, key in ((ours, b"a"), (theirs, b"b")):
                    request = verb % key + b" " + flag.encode() + b"\r\n"
                    c.send(b"set %s 0 0 1\r\n1\r\n" % key + request + (b"hi\r\n" if verb.startswith(b"ms") else b"") + b"mn\r\n")
                    said.append(re.sub(rb"\bc\d+", b"c", c.until(b"MN\r\n")))
                assert said[0] == said[1], (verb, flag)
    assert proxy.metric("twinring_server_connects_total") == 1


# Not `l` and `t`, which tell the time, nor `h`, which a thread of the server changes.
META_FLAGS = {b"mg": b"c f k q s u v v v N1000 R30 T1000 T0", b"md": b"k q I T1000 C%d" % 2 ** 62,
              b"ms": b"c k q I F7 F4294967295 T1000 T-1 ME MA MP MR MS C%d" % 2 ** 62,
              b"ma": b"c k q v N1000 J100000000000 D7 T1000 MI M+ C%d" % 2 ** 62}
WRONG_FLAGS = [b"Y", b"x", b"Tx", b"Nx", b"Dx", b"Jx", b"Rx", b"Cx", b"!", b"v v", b"Mxx"]


def any_meta_request(rng):
    verb = rng.choice((b"mg", b"mg", b"ms", b"ms", b"md", b"ma"))
    flags = [*META_FLAGS[verb].split(), b"Phint", b"Lhint", b"O" + b"7" * rng.randrange(1, 32)]
    flags = list({f[:1]: f for f in rng.sample(flags, rng.randrange(6))}.values())
    key = rng.choice((b"a", b"b", b"c\td", K250, b"YSBi", b"AAE="))
    # Counters have keys of their own: by chance memcached counts in place, and keeps an item's marks.
    if verb in (b"ma", b"md") and (b"N1000" in flags or rng.random() < 0.5):
        key = rng.choice((b"n", b"counter"))
    if verb == b"ma" and b"N1000" in flags and b"q" in flags:
        flags.remove(b"q")  # memcached 1.6.18 forgets `q` when it creates a counter
    if rng.random() < 0.1:
        flags.append(rng.choice(WRONG_FLAGS))
    flags += [b"b"] * (key in (b"YSBi", b"AAE="))
    if verb != b"ms":
        return b" ".join([verb, key, *flags]) + b"\r\n" + b"mn\r\n" * (rng.random() < 0.05)
    value = rng.choice((b"", b"text", b"\r\nmd a\r\n", b"x" * 1500))
    return b" ".join([verb, key, b"%d" % len(value), *flags]) + b"\r\n%s\r\n" % value


@pytest.mark.long
def test_random_meta_commands(world, seed):
    """Good and bad ones, cut anywhere: the replies of one memcached, and no shared connection closes."""
    rng = random.Random(seed if env.LONG else 2002)
    single, *servers = world.memcached(4)
    proxy = world.proxy({"p": pool("memcached", servers, meta_commands=True)}, threads=1)
    both = [Target("memcached", single.addr, "memcached"), Target("proxy", proxy.addr(), "memcached")]
    for _ in range(5000 if env.LONG else 50):
        same(both, b"".join(any_meta_request(rng) for _ in range(200)),
             normal=lambda said: re.sub(rb" c\d+", b" c", said),
             chunks=[rng.choice((1, 2, 7, 100, 1460)) for _ in range(rng.choice((0, 5, 30)))])
    with proxy.raw() as c:
        for flags in (b"O" + b"7" * 32, b" ".join(b"%c" % letter for letter in b"adefghijlmnoprst")):
            assert b"too long" in c.mc(b"ms a 4 %s\r\nmd b\r\n" % flags)
    assert proxy.metric("twinring_server_connects_total") <= len(servers)


def test_a_key_cannot_pass_for_a_reply(targets):
    """After an append, memcached returns a key of base64 as it is."""
    key = base64.b64encode(b"x\r\nVA 5\r\nfalse")
    for ask in (b"mg %s b k", b"me %s b"):
        said = targets[1].ask(b"ms %s 1 b\r\na\r\nms %s 1 b MA\r\nb\r\n%s\r\nmg absent v\r\n" % (key, key, ask % key))
        assert said == b"HD\r\nHD\r\nCLIENT_ERROR a key with a line end cannot be returned\r\nEN\r\n"


@pytest.mark.parametrize("verb", [b"get", b"gets"], ids=bytes.decode)
def test_long_reads_are_one_reply(targets, verb):
    keys = many(4000, b"long")
    read = b" ".join([verb, *keys]) + b"\r\n"
    same(targets, sets(keys[40:2000:7]) + read + s(keys[-1]) + read + b"delete %s\r\n" % keys[-1], normal=hide_cas)


def test_a_gat_that_is_too_long_for_memcached(targets):
    keys = many(400, b"k" * 200)
    said = same(targets[1:], sets(keys) + b"gat 100 %s\r\n" % b" ".join(keys))
    assert re.findall(rb"VALUE (\S+)", said) == keys and said.count(b"END") == 1


def test_a_long_read_needs_little_memory(world):
    """300 MB in one reply, through a proxy that may hold 32."""
    proxy = world.proxy({"p": pool("memcached", world.memcached(3))}, proxy_options={"memory_max": "32m"})
    keys, value = many(30), b"v" * 100_000
    with proxy.raw() as c:
        for key in keys:
            assert c.mc_set(key, value) == b"STORED\r\n"
        c.send(b"get %s\r\n" % b" ".join(keys * 100)).half_close()
        for key in keys * 100:
            assert c.line() == b"VALUE %s 0 100000\r\n" % key
            assert c.exactly(len(value) + 2) == value + b"\r\n"
        assert c.to_eof() == b"END\r\n"


@pytest.mark.parametrize("on_error", ["error", "miss"])
def test_a_long_read_with_a_dead_server(world, on_error):
    servers = world.memcached(2)
    proxy = world.proxy({"p": pool("memcached", servers, on_error=on_error)})
    keys = [b"%d:key" % i for i in range(50)]
    with proxy.raw() as c, servers[0].raw() as first:
        for key in keys:
            c.mc_set(key, b"v")
        alive, dead = (next(k for k in keys if first.mc_get(k) == has) for has in (b"v", None))
        servers[1].kill()
        said = c.mc(b"get %s\r\n" % b" ".join([alive] * 100 + [dead] * 3000 + [alive] * 100))
        if on_error == "miss":
            assert said == b"VALUE %s 0 1\r\nv\r\n" % alive * 200 + b"END\r\n"
        else:
            assert said.splitlines()[-1].startswith(b"SERVER_ERROR ")
        assert c.mc_get(alive) == b"v"


def test_gets_tokens(targets):
    """gets and gats: same bytes but for the numbers; a token that was read works once."""
    same(targets, sets(many(9, b"g")) + b"gets " + b" ".join(many(12, b"g")) + b"\r\n"
         + b"gats 100 g0003 g0001\r\n", normal=hide_cas)
    for t in targets:
        with Raw(t.addr) as c:
            for i in range(20):
                key = b"token%d" % i
                assert c.mc_set(key, b"1") == b"STORED\r\n"
                token = c.mc(b"gets %s\r\n" % key).split(b"\r\n")[0].split()[4]
                assert c.mc(s(key, b"2", verb=b"cas", tail=b" " + token)) == b"STORED\r\n"
                assert c.mc(s(key, b"3", verb=b"cas", tail=b" " + token)) == b"EXISTS\r\n"
                assert c.mc_get(key) == b"2"


def test_random_pipelines(targets, seed):
    """Hundreds of requests of all kinds in one go, refused ones among them: nothing shifts.

    But not a get of a key that is too long: memcached 1.6.18 then drops the replies to requests
    that were pipelined before it, which nobody wants to have copied."""
    rng = random.Random(seed)
    bad = [x for x in MALFORMED if not (x.startswith(b"g") and K251 in x)]
    good = [GOOD[n] for n in GOOD if n != "quit-after-pipeline" and len(GOOD[n]) < 3000
            and "incr" not in n]
    for _ in range(5):
        parts = [rng.choice(good) if rng.random() < 0.7 else rng.choice(bad) + b"\r\n"
                 for _ in range(150)]
        same(targets, b"".join(parts))


def test_version_and_stats(targets):
    """Answered by the proxy: the right shape, and alive afterwards."""
    for t in targets:
        with Raw(t.addr) as c:
            assert re.fullmatch(rb"VERSION [^\r\n]+\r\n", c.mc(b"version\r\n"))
            assert re.fullmatch(rb"VERSION [^\r\n]+\r\n", c.mc(b"version foo\r\n"))
            got = c.mc(b"stats\r\n")
            assert got.endswith(b"END\r\n") and b"STAT pid " in got and b"STAT uptime " in got
            assert c.mc(b"stats settings\r\n").endswith(b"END\r\n")
            for sub in (b"items", b"slabs", b"conns"):  # of the servers, or nothing
                got = c.mc(b"stats %s\r\n" % sub)
                assert got.endswith((b"END\r\n", b"only the servers know this: ask them, not the proxy\r\n"))
            assert c.mc_get(b"nothing") is None


def test_flush_all(world):
    """Refused unless the pool allows it; then it reaches every server."""
    servers = world.memcached(3)
    proxy = world.proxy({"no": pool("memcached", servers),
                         "yes": pool("memcached", servers, allow_flush=True)})
    with proxy.raw("no") as c, proxy.raw("yes") as d:
        for k in many(30):
            assert c.mc_set(k, b"x") == b"STORED\r\n"
        for line in (b"flush_all\r\n", b"flush_all 0\r\n"):
            assert c.mc(line).startswith((b"SERVER_ERROR", b"CLIENT_ERROR", b"ERROR"))
        assert proxy.raw("no").send(b"flush_all noreply\r\n").to_eof().startswith(b"CLIENT_ERROR")
        assert sum(c.mc_get(k) == b"x" for k in many(30)) == 30
        assert all(sv.stats()["cmd_flush"] == "0" for sv in servers)
        assert d.mc(b"flush_all\r\n") == b"OK\r\n"
        assert [sv.stats()["cmd_flush"] for sv in servers] == ["1"] * 3
