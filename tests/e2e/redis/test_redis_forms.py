"""Every command of Redis, in random legal forms. Whatever a client asks, the connections to the
servers are shared: none may close, and no server may be marked down. Each reply is compared with
that of a single Redis, which is told to do the same."""

import itertools
import random

import pytest

from harness import env
from harness.checkers.checker import Checker
from harness.clients.forms import KEYS, LIBRARY, Forms, has, key_of, seeds, table
from harness.clients.wire import command, decode, elements
from harness.processes import programs
from harness.processes.proxy import pool
from harness.processes.redis_cluster import RedisCluster, servers as cluster_servers, slot_of

COUNT = 50000 if env.LONG else 3000
COMPARED = 1000000 if env.LONG else 6000
BATCH = 50  # forms that are sent before a reply is read
TAGS = [b"t%d" % i for i in range(12)]  # on all of the servers

# Strings of at most 1 MB: a bit at an offset near the end of a string would cost 512 MB each. Sorted
# sets stay lists: in a skip list ranges BYLEX depend on chance where scores differ.
REDIS = ["--proto-max-bulk-len", "1mb", "--zset-max-listpack-value", "10000000",
         "--zset-max-listpack-entries", "100000"]

# After these a connection is not what it was, so that each gets one of its own.
SESSION = {"hello", "reset", "multi", "quit", "scan", "watch", "subscribe", "psubscribe", "ssubscribe",
           "unsubscribe", "punsubscribe", "sunsubscribe", "select"}

ENDS_MULTI = {"exec", "discard"}
NOT_IN_MULTI = b"cannot be part of a transaction"

# What the proxy answers about itself, or of all servers together.
OWN = {"acl", "auth", "client", "command", "config", "cluster", "info", "lolwut", "slowlog", "time",
       "select", "asking", "readonly", "readwrite", "help", "pubsub",
       "clusterscan", "commandlog", "hotkeys",  # as "cluster" and "slowlog", but few servers have them
       "waitaof"}  # which Redis 7.0 does not know

# The proxy answers a wrong subcommand of these itself, also if the servers lack the command.
NEWER_FAMILIES = {"backup", "bless", "himport"}

# Replies of which only the type can be compared.
RANDOM = {"srandmember", "hrandfield", "zrandmember", "randomkey"}
CLOCK = {"ttl", "pttl", "expiretime", "pexpiretime", "object|idletime", "xpending",
         "xinfo|consumers", "xinfo|stream", "httl", "hpttl", "hexpiretime", "hpexpiretime",
         "sttl", "spttl", "sexpiretime", "spexpiretime"}
# They wait for an element. The argument that says how long; of XREAD it follows BLOCK.
WAITS = {"blmove": -1, "blpop": -1, "brpop": -1, "brpoplpush": -1, "bzpopmax": -1, "bzpopmin": -1,
         "blmpop": 1, "bzmpop": 1}

# Between two servers they go by DUMP and RESTORE, which chooses the value's encoding anew.
COPIES = {"rename", "renamenx", "copy"}

HASH_SEED = {"sscan", "hscan", "zscan", "dump"}  # each server has its own
MEMORY = {"memory|usage", "object|refcount", "dbsize"}
LISTENERS = {"publish", "spublish"}  # how many there are at the moment
CHECKERS = {"keys"}  # those of the checking client, too
SLOW = {"latency|latest", "latency|history", "latency|reset"}  # requests that were slow in the proxy
TYPE_ONLY = RANDOM | CLOCK | HASH_SEED | MEMORY | LISTENERS | CHECKERS | SLOW
# The hash seed also decides the order of these.
UNORDERED = {"smembers", "sinter", "sunion", "sdiff", "hgetall", "hkeys", "hvals", "function|list"}


# Redis 7.0 answers SORT so when a command before it has left ERANGE in errno: GEORADIUS with 5e-324.
STALE_ERRNO = b"-ERR One or more scores can't be converted into double\r\n"


# The proxy refuses a wrong number of keys in MSETEX in the words of Redis. Valkey has others.
VALKEYS_WORDS = {b"-ERR invalid numkeys value\r\n": b"-ERR invalid numkeys value or out of range\r\n",
                 b"-ERR wrong number of key-value pairs\r\n": b"-ERR syntax error\r\n"}


def not_executed(reply):
    """Refused by the proxy, on purpose."""
    return b"not supported by this proxy" in reply or reply.startswith(b"-CROSSSLOT ")


LONG_LIFETIMES = [b"%d" % 10 ** digits for digits in (9, 12, 13)]
OTHER_LIFETIME = itertools.cycle((-1) ** n * n * 10 ** 5 for n in range(1, 1000))


def not_long(name, form):
    """A command that waits does so for 10 ms, and each has a reply."""
    form = list(form)
    if name in WAITS:
        form[WAITS[name]] = b"0.01"
    if name in ("sort", "sort_ro") and b"zset" in b"".join(form[1:2]):  # it would become a skip list
        form[1] = form[1].replace(b"zset", b"list")
    if name in ("wait", "waitaof"):  # for replicas
        form[-1] = b"10"
    # Whether the same lifetime is longer the second time would depend on the clock.
    if name.endswith("expire") and has(form, b"GT") and form[2] in LONG_LIFETIMES:
        form[2] = b"%d" % (int(form[2]) + next(OTHER_LIFETIME))
    if name == "xadd":  # IDMP needs the id *, which as_executed() replaces
        form = [b"none" if word.upper() in (b"IDMP", b"IDMPAUTO") else word for word in form]
    if name == "script|debug":  # Valkey 9 takes the name of an engine, too
        del form[3:]
    if name == "client|reply":  # without replies nothing could be compared
        form[-1] = b"ON"
    if name == "client|tracking":  # invalidations are no replies; ../caching compares them
        form[2] = b"OFF"
    if name.startswith("xread"):
        words = [word.lower() for word in form]
        if b"block" in words:
            form[words.index(b"block") + 1] = b"10"
    return form


def as_executed(name, form, reply):
    """What the single server must do so that it has the same data, as a replica would be told."""
    if name == "spop" and reply[:1] != b"-":
        members = decode(reply)
        members = members if isinstance(members, list) else [] if members is None else [members]
        return ["SREM", form[1], *members] if members else ["EXISTS", form[1]]
    if name == "xadd" and b"*" in form[2:] and reply[:1] == b"$" and decode(reply):
        at = form.index(b"*", 2)
        return [*form[:at], decode(reply), *form[at + 1:]]
    return form


def comparable(name, form, reply):
    """A reply, as far as it must be the same."""
    if name == "spop":
        return reply if reply[:1] == b"-" else None
    if name in TYPE_ONLY or (name.startswith("xreadgroup") and has(form, b"CLAIM")):  # idle times
        return reply[:1]
    if name in ("sort", "sort_ro") and has(form, b"BY"):  # the BY that is allowed means: unsorted
        return reply[:1]
    if name in ("sort", "sort_ro") and has(form, b"ALPHA") and reply[:1] == b"*":
        # Redis compares up to the first NUL, and its hash seed breaks the ties.
        values = decode(reply)
        order = [value and value.partition(b"\0")[0] for value in values]
        return order if has(form, b"LIMIT") else (order, sorted(map(repr, values)))
    if name in UNORDERED and reply[:1] in b"*~%":
        values = decode(reply)
        return sorted(map(repr, values.items() if isinstance(values, dict) else values))
    return reply


class Compared:
    """The proxy and a single server, with a connection in either dialect to each."""

    def __init__(self, proxy, single):
        self.served, self.count, self.in_multi = set(), 0, 0
        self.cuts = random.Random(1)
        self.restored = set()  # keys whose value may have come from another server
        self.may_linger = set()  # keys that SET may have written with a lifetime that is over
        self.has_diverged = False  # a SORT has stored its result in only one of the servers
        self.servers = self.servers_of_tags(proxy)
        self.proxy = {2: proxy.raw(), 3: proxy.raw()}
        self.single = {2: single.raw(), 3: single.raw()}
        for conns in (self.proxy, self.single):
            assert conns[3].resp("HELLO", "3")[:1] == b"%"

    def servers_of_tags(self, proxy):
        return proxy.where("p", [key_of(tag, "") for tag in TAGS])

    def server_of(self, key):
        """None for the empty key, which has no tag."""
        return self.servers[key[:key.index(b"}") + 1]] if key else None

    def run(self, resp, batch):
        """batch: [(name, form)]. Returns what differs."""
        replies = self.ask_proxy(resp, [form for _, form in batch])
        same = [(name, form, reply) for (name, form), reply in zip(batch, replies)
                if not not_executed(reply) and not OWN & set(name.split("|"))]
        self.served |= {name for name, _, _ in same}
        wanted = self._ask(self.single[resp], [as_executed(*s) for s in same])
        return self.differences(resp, same, wanted)

    def run_in_multi(self, resp, batch):
        """The same as one transaction, of those commands that the proxy queues."""
        batch = [(name, form) for name, form in batch if not (OWN | ENDS_MULTI) & set(name.split("|"))]
        trial = [["MULTI"], *(form for _, form in batch), ["DISCARD"]]
        ours, theirs = self.ask_proxy(resp, trial)[1:-1], self._ask(self.single[resp], trial)[1:-1]
        wrong = [f"RESP{resp} queued: {show(form)}\n  proxy {a!r}\n  redis {b!r}"
                 for (_, form), a, b in zip(batch, ours, theirs) if not self.may_be_queued_so(resp, form, a, b)]
        batch = [one for one, a, b in zip(batch, ours, theirs) if a == b == b"+QUEUED\r\n"]
        said = self.ask_proxy(resp, [["MULTI"], *(form for _, form in batch), ["EXEC"]])[-1]
        if wrong or (said[:1] == b"-" and not_executed(said)):
            return wrong
        same = [(*one, reply) for one, reply in zip(batch, elements(said), strict=True)]
        wanted = self._ask(self.single[resp], [["MULTI"], *(as_executed(*s) for s in same), ["EXEC"]])[-1]
        self.in_multi += len(same)
        return wrong + self.differences(resp, same, elements(wanted))

    def may_be_queued_so(self, resp, form, ours, theirs):
        if ours == theirs or not_executed(ours) or NOT_IN_MULTI in ours:
            return True
        if ours.startswith(b"-ERR unknown subcommand ") and theirs.startswith(b"-ERR unknown command "):
            return form[0].lower().decode() in NEWER_FAMILIES
        if ours[:1] == b"-":  # its keys cannot be found: Redis says the same, but only when it runs it
            return self._ask(self.single[resp], [form])[0] in (ours, VALKEYS_WORDS.get(ours))
        return theirs.startswith(b"-ERR unknown ")

    def differences(self, resp, same, wanted):
        self.count += sum(name != "seed" for name, _, _ in same)
        return [f"RESP{resp} {show(form)}\n  proxy {reply[:300]!r}\n  redis {want[:300]!r}"
                for (name, form, reply), want in zip(same, wanted)
                if not self.is_right(name, form, reply, want)]

    def is_right(self, name, form, reply, want):
        """Call it in the order of the commands: it tracks what they have done to the keys."""
        if name == "seed" and form[0] == "DEL":
            self.restored -= set(form[1:])
            self.may_linger -= set(form[1:])
            self.has_diverged = False
        if name == "sort" and has(form, b"STORE") and [reply, want].count(STALE_ERRNO) == 1:
            self.has_diverged = True
        if self.has_diverged:
            return True
        if name == "set" and (has(form, b"EXAT") or has(form, b"PXAT")):
            self.may_linger.add(form[1])
        if name == "memory|usage" and form[2] in self.may_linger and b"-" not in (reply[:1], want[:1]):
            return True  # it counts an expired key until Redis gets round to deleting it
        if name in COPIES and reply in (b"+OK\r\n", b":1\r\n"):
            if form[1] in self.restored or self.server_of(form[1]) != self.server_of(form[2]):
                self.restored.add(form[2])
            else:
                self.restored.discard(form[2])
        if name in NEWER_FAMILIES and want.startswith(b"-ERR unknown command "):
            return reply.startswith(b"-ERR unknown subcommand ")
        if name == "wait" and reply == b":0\r\n" and want.startswith(b"-ERR value is out of range"):
            return int(form[1]) < 0  # only Valkey 9.2 refuses that, and the proxy answers as Redis does
        if name == "role" and want[:1] == reply[:1] == b"*":
            return decode(reply)[::2] == decode(want)[::2]  # the offset is each server's own
        if name == "object|encoding" and form[2] in self.restored:
            return reply[:1] == want[:1]
        return (want in (reply, VALKEYS_WORDS.get(reply)) or STALE_ERRNO in (reply, want)
                or comparable(name, form, reply) == comparable(name, form, want))

    def ask_proxy(self, resp, forms):
        return self._ask(self.proxy[resp], forms)

    def _ask(self, conn, forms):
        data = b"".join(command(*f) for f in forms) + command("ECHO", "the end")
        cuts = sorted(self.cuts.sample(range(len(data)), self.cuts.choice((0, 1, 8))))
        if conn not in self.proxy.values():
            cuts = []  # Valkey 9.1.0 hangs on a part of a command behind a blocking one
        for begin, end in zip([0, *cuts], [*cuts, None]):
            conn.send(data[begin:end])
        replies = []
        try:
            for _ in forms:
                replies.append(conn.resp_raw())
            assert conn.resp_raw() == b"$7\r\nthe end\r\n", "replies are out of step"
        except Exception as e:
            raise AssertionError(f"{e!r} after {len(replies)} replies to\n"
                                 + "\n".join(map(show, forms))) from None
        return replies


def show(form):
    return " ".join(repr(a if isinstance(a, bytes) else a.encode())[1:][:80] for a in form)


def on_its_own(proxy, name, form):
    """A command that changes its connection: it is answered, and then all is well or closed."""
    with proxy.raw() as c:
        c.send(command(*form) + command("RESET") + command("ECHO", "the end"))
        reply = c.resp_raw()
        if name.endswith("subscribe") and reply[:1] != b"-":
            for _ in form[2:]:  # each channel has a reply
                c.resp_raw()
        lacks_database = (name == "select" and len(form) == 2
                          and form[1] in [b"%d" % n for n in range(1, 16)])
        if name == "quit" or lacks_database:
            assert c.closed() and not c.buf, show(form)
        else:
            assert c.resp_raw() == b"+RESET\r\n", (show(form), reply)
            assert c.resp_raw() == b"$7\r\nthe end\r\n", (show(form), reply)


def dumps_of(server):
    """What RESTORE and FUNCTION RESTORE may be given."""
    for line in [*seeds(b"t"), ["FUNCTION", "LOAD", LIBRARY % (b"one", b"one")]]:
        server.call(*line)
    dumps = [server.call("DUMP", key_of(b"t", k)) for k in KEYS] + [server.call("FUNCTION", "DUMP")]
    server.flush()
    server.call("FUNCTION", "FLUSH")
    return [decode(d) for d in dumps if d != b"$-1\r\n"]


def undisturbed(proxy):
    """No connection to a server was ever closed, and none was marked down."""
    for name, s in proxy.stats()["p"].items():
        if isinstance(s, dict):
            assert s["connects"] == s["server_connections"] > 0, (name, s)
            assert not any(s[k] for k in ("server_eof", "server_err", "server_timedout", "desync",
                                          "tko", "fast_fails", "late_replies")), (name, s)
    # These tests send commands that are refused, and the proxy warns if that goes on for seconds.
    expected = ("proxies keep refusing", "does not know a command that clients send")
    assert [line for line in proxy.log().splitlines()
            if " warn" in line and not any(text in line for text in expected)] == []


def forms_of(single, rng):
    with single.raw() as c:
        c.resp("HELLO", "3")
        return Forms(decode(c.resp("COMMAND", "DOCS")), dumps_of(single), TAGS, rng)


@pytest.mark.long
def test_random_forms(world, seed):
    single, *servers = world.redis(4, options=REDIS)
    proxy = world.proxy({"p": pool("redis", servers, hash_tag="{}")})
    checker = world.add(Checker(proxy.addr(), "redis", [b"check%d" % i for i in range(40)],
                                depth=10)).go()
    rng = random.Random(seed if env.LONG else 2002)  # a failure is then of the last change
    forms = forms_of(single, rng)
    compared = Compared(proxy, single)
    deck, made, different = [], 0, []
    while made < COUNT:
        tag, resp, batch = rng.choice(TAGS), rng.choice((2, 3)), []
        while len(batch) < BATCH:
            deck = deck or rng.sample(sorted(table()), len(table()))
            name = deck.pop()
            form = forms.form(name, tag)
            if name in SESSION:
                on_its_own(proxy, name, form)
            else:
                batch.append((name, not_long(name, form)))
            made += 1
        different += compared.run(resp, [("seed", line) for line in seeds(tag)] + batch)
        assert len(different) < 20, "\n".join(different)
    assert not different, "\n".join(different)
    checker.verdict(at_least=100)
    undisturbed(proxy)


@pytest.mark.long
def test_in_and_out_of_transactions(world, seed):
    """deploy/doc/reference/redis-details.md has the table of what may differ from one Redis."""
    single, *servers = world.redis(4, options=REDIS)
    proxy = world.proxy({"p": pool("redis", servers, hash_tag="{}", transactions="per_server")})
    compare_in_and_out(Compared(proxy, single), single, seed)
    undisturbed(proxy)


def test_only_a_value_from_another_server_may_have_another_encoding(world):
    single, *servers = world.redis(4, options=REDIS)
    proxy = world.proxy({"p": pool("redis", servers, hash_tag="{}", transactions="per_server")})
    compared, stayed = Compared(proxy, single), []
    for key in (key_of(tag, "k") for tag in TAGS):
        ask = [b"OBJECT", b"ENCODING", key]
        assert not compared.run(2, [("setbit", [b"SETBIT", b"{t0}bits", b"77", b"1"]),
                                    ("rename", [b"RENAME", b"{t0}bits", key]),
                                    ("object|encoding", ask), ("get", [b"GET", key])])
        home = next(server for server in servers if server.call("EXISTS", key) == b":1\r\n")
        stays = home.call("EXISTS", "{t0}k") == b":1\r\n"  # the first round wrote this key
        assert decode(compared.proxy[2].resp(*ask)) == (b"raw" if stays else b"embstr")
        # The comparison must refuse another encoding exactly if the value stayed on its server.
        assert compared.is_right("object|encoding", ask, b"$3\r\nint\r\n", b"$3\r\nraw\r\n") != stays
        stayed.append(stays)
    assert 1 < sum(stayed) < len(TAGS)


def compare_in_and_out(compared, single, seed, without=frozenset()):
    rng = random.Random(seed if env.LONG else 2002)
    forms = forms_of(single, rng)
    names = sorted(set(table()) - SESSION - without)
    while compared.count < COMPARED:
        tag, resp = rng.choice(TAGS), rng.choice((2, 3))
        batch = [(name, not_long(name, forms.form(name, tag))) for name in rng.sample(names, 2 * BATCH)]
        different = compared.run(resp, [("seed", line) for line in seeds(tag)] + batch[:BATCH])
        for at in range(BATCH, 2 * BATCH, 10):
            different += compared.run_in_multi(resp, batch[at:at + 10])
        assert not different, "\n".join(different)
    print(f"{compared.count} replies compared, {compared.in_multi} of them in transactions")
    assert compared.in_multi > COMPARED // 4


class ComparedCluster(Compared):
    """A Cluster pool must have a reason for each refusal. -CROSSSLOT needs keys in two slots, and
    any other refusal must also come from `ring`, a proxy with an ordinary pool."""

    def __init__(self, proxy, single, ring):
        super().__init__(proxy, single)
        self.ring, self.keys_from = ring.raw(), single.raw()
        self.refusals = set()
        self.cross_slot = 0

    def servers_of_tags(self, proxy):
        """No value changes servers: a Cluster refuses keys of two slots."""
        return {key_of(tag, ""): "any" for tag in TAGS}

    @staticmethod
    def allowed(batch):
        """Nodes refuse SORT with GET, and with BY if that names keys."""
        return [(name, form) for name, form in batch
                if name not in ("sort", "sort_ro") or not (has(form, b"GET") or has(form, b"BY"))]

    def _ask(self, conn, forms):
        """Valkey 9.1 may not go on with a pipeline after a command of it has waited."""
        if conn not in self.single.values():
            return super()._ask(conn, forms)
        replies, begin = [], 0
        for end, form in enumerate(forms, 1):
            if show(form[:1]).strip("'").lower() in (*WAITS, "xread", "xreadgroup"):
                replies += conn.resp_all(forms[begin:end])
                begin = end
        return replies + super()._ask(conn, forms[begin:])

    def run(self, resp, batch):
        return super().run(resp, self.allowed(batch))

    def run_in_multi(self, resp, batch):
        return super().run_in_multi(resp, self.allowed(batch))

    def ask_proxy(self, resp, forms):
        replies = super().ask_proxy(resp, forms)
        in_multi = forms[0] == ["MULTI"]
        for form, reply in zip(forms, replies):
            if reply.startswith(b"-CROSSSLOT "):
                self.cross_slot += 1
                if form == ["EXEC"] and any(show(f[:1]).upper() == "'SPUBLISH'" for f in forms):
                    continue  # its channel counts as a key
                keys = decode(self.keys_from.resp("COMMAND", "GETKEYS", *form))
                keys = keys if isinstance(keys, list) else form[1:]  # the command is wrong anyway
                assert len(set(map(slot_of, keys))) > 1, f"{show(form)}: {reply!r}"
            elif reply[:1] == b"-" and reply not in self.refusals and (not_executed(reply) or NOT_IN_MULTI in reply):
                self.refusals.add(reply)
                theirs = (self.ring.resp_all([["MULTI"], form, ["DISCARD"]])[1] if in_multi
                          else self.ring.resp(*form))
                assert not_executed(theirs) or NOT_IN_MULTI in theirs, f"{show(form)}: {reply!r}, not {theirs!r}"
        return replies


@pytest.mark.long
@pytest.mark.parametrize("server", cluster_servers(), ids=lambda p: p.name)
def test_a_cluster_in_and_out_of_transactions(world, seed, server):
    """deploy/doc/reference/redis-cluster.md lists what else may differ for a Redis Cluster."""
    single, *plain = programs.start(world, server, 4)
    assert single.call("CONFIG", "SET", *(word.removeprefix("--") for word in REDIS)) == b"+OK\r\n"
    cluster = RedisCluster(world, server, options=REDIS)
    proxy = world.proxy({"p": cluster.pool(transactions="per_server", timeout_ms=int(env.scaled(30000)))})
    ring = world.proxy({"p": pool("redis", plain, hash_tag="{}", transactions="per_server")})
    compared = ComparedCluster(proxy, single, ring)
    compare_in_and_out(compared, single, seed, without={"wait"})  # the single Redis has no replica
    print(f"{server.name}: {compared.cross_slot} replies were -CROSSSLOT")
    undisturbed(proxy)


STATES = {"plain": b"", "multi": command("MULTI"), "watching": command("WATCH", "w") + command("MULTI"),
          "subscribed": command("SUBSCRIBE", "c"), "resp3": command("HELLO", "3") + command("SUBSCRIBE", "c"),
          "blocked": command("BLPOP", "none", "0.001")}
ODD_RESP = [b":1\r\n", b"$-1\r\n", b"*1\r\n$1\r\nx\r\n", b"$1\r\nxyz\r\n", b"$99\r\nx\r\n", b"+x\r\n"]


@pytest.mark.parametrize("state", STATES)
@pytest.mark.quick_cases("plain", "multi")
def test_wrong_commands_in_each_state(world, state):
    """Each command with too few and too many arguments, with those of another one, and in odd RESP."""
    single, *servers = world.redis(4, options=REDIS)
    proxy = world.proxy({"p": pool("redis", servers, hash_tag="{}")})
    checker = world.add(Checker(proxy.addr(), "redis", [b"check%d" % i for i in range(40)], depth=10)).go()
    rng = random.Random(world.seed if env.LONG else 2002)
    forms, names = forms_of(single, rng), sorted(table())
    with proxy.raw() as c:
        for line in seeds(TAGS[0]):
            c.resp(*line)
    for name in names:
        form, other = forms.form(name, TAGS[0]), forms.form(rng.choice(names), TAGS[0])
        odd = command(*form, "x").removesuffix(b"$1\r\nx\r\n") + rng.choice(ODD_RESP)
        for wrong in (command(*form[:-1]), command(*form, "x"), command(*name.split("|"), *other[1:]), odd):
            with proxy.raw() as c:
                c.send(STATES[state] + wrong + command("EXEC"))
                c.silent(0.05)  # until the first reply: a client that has gone is not served
    checker.verdict(at_least=100)
    assert not any(proxy.metric(f"twinring_server_{name}_total") for name in ("desync", "tko"))


# Needed by the proxy itself, or by the forms; and HSET answers by how it is called.
NOT_RENAMED = {"client", "command", "echo", "exists", "function", "get", "hello", "hmset", "hset", "incr",
               "info", "ping", "script", "type"}
NOT_RENAMED |= {name for name in table() if name.startswith("v")}  # Redis cannot rename a module's


# What could do harm, what waits, and what has no keys.
NOT_LEARNT = """
    bgrewriteaof bgsave blmove blpop brpop brpoplpush bzpopmax bzpopmin dbsize discard exec failover
    flushall flushdb keys lastsave latency|doctor latency|graph latency|help latency|histogram latency|history
    latency|latest latency|reset memory|doctor memory|help memory|malloc-stats memory|purge memory|stats
    migrate module|help module|list module|load module|loadex module|unload
    monitor object|help pfdebug pfselftest psync publish randomkey replconf replicaof restore role
    save shutdown slaveof sort sort_ro spublish swapdb sync unwatch wait xgroup|help xinfo|help xread
    xreadgroup""".split()
# The same, of commands that only newer servers have.
NEWER_NOT_LEARNT = """
    backup|abort backup|cleanup backup|help backup|list backup|seal backup|start backup|status
    bless|clear bless|scan bless|set blmovem bzmove himport|discard himport|discardall
    himport|prepare trimslots""".split()


class Renamed(Compared):
    """`verbs` are called x.VERB by the servers behind the proxy."""

    def __init__(self, proxy, single, verbs):
        super().__init__(proxy, single)
        self.verbs = verbs

    def ask_proxy(self, resp, forms):
        replies = super().ask_proxy(resp, [self.renamed(form) for form in forms])
        return [self.with_own_verb(reply, form) for reply, form in zip(replies, forms)]

    @staticmethod
    def with_own_verb(reply, form):
        """Errors name the command in quotes, or as the client has written it."""
        verb = form[0] if isinstance(form[0], bytes) else form[0].encode()
        return reply.replace(b"'x.", b"'").replace(b" for x." + verb.lower(), b" for " + verb)

    def renamed(self, form):
        verb = form[0].decode() if isinstance(form[0], bytes) else form[0]
        return ["x." + verb.lower(), *form[1:]] if verb.lower() in self.verbs else form


@pytest.mark.long
def test_commands_that_only_servers_know(world, seed):
    """As those of modules. Here the servers call each command x.NAME, so that the proxy has to ask them
    which arguments are keys; its own table says what should come out."""
    [single] = world.redis(1, options=REDIS)
    verbs = {name.split("|")[0] for name in table() if "-" not in name}
    with single.raw() as c:
        known = {v for v in verbs if decode(c.resp("COMMAND", "INFO", v))[0]} - NOT_RENAMED
    renamed = [word for v in sorted(known) for word in ("--rename-command", v, "x." + v)]
    proxy = world.proxy({"p": pool("redis", world.redis(3, options=REDIS + renamed), hash_tag="{}")})
    rng = random.Random(seed if env.LONG else 2002)
    forms, compared = forms_of(single, rng), Renamed(proxy, single, known)
    names = [n for n in sorted(table()) if n.split("|")[0] in known - SESSION - OWN]
    different, deck = [], []
    for _ in range(COUNT // BATCH):
        tag, batch = rng.choice(TAGS), []
        deck = deck if len(deck) >= BATCH else rng.sample(names, len(names))
        while len(batch) < BATCH:
            name = deck.pop()
            batch.append((name, not_long(name, forms.form(name, tag))))
        lines = [("seed", line) for line in seeds(tag)]
        # What is wrong with a number of keys only the server could say in its own words.
        different += [d for d in compared.run(rng.choice((2, 3)), lines + batch)
                      if "proxy b'-ERR syntax error" not in d or "redis b'-" not in d.replace('"', "'")]
        assert len(different) < 20, "\n".join(different)
    assert not different, "\n".join(different)
    # Newer servers say that their description of these commands may leave out a key.
    vague = [n for n in ("georadius", "georadiusbymember") if b"incomplete" in single.call("COMMAND", "INFO", n)]
    newer = [n for n in names if n in NEWER_NOT_LEARNT]
    assert sorted(set(names) - compared.served) == sorted(NOT_LEARNT + vague + newer)
    undisturbed(proxy)


def test_module(world, search_module):
    """RediSearch: its dictionaries are spread over the servers by their keys, as everything is."""
    proxy = world.proxy({"p": pool("redis", world.redis(3, options=search_module))})
    names = [b"dictionary%d" % i for i in range(20)]
    with proxy.raw() as c:
        for name in names:
            assert c.resp("FT.SUGADD", name, name + b" entry", "1") == b":1\r\n"
            assert decode(c.resp("ft.sugget", name, "dict")) == [name + b" entry"]
        assert run_in_multi(c, [b"FT.SUGLEN", names[0]], [b"FT.SUGLEN", names[0]]) == [1, 1]
        assert b"unknown command 'FT.NONE'" in c.resp("FT.NONE", "a")
        assert b"'ft.mget' is not supported by this proxy: the answer" in c.resp("FT.MGET", "a", "b")
    assert len(set(proxy.where("p", names).values())) == 3
    undisturbed(proxy)


def run_in_multi(c, *forms):
    assert c.resp("MULTI") == b"+OK\r\n"
    for form in forms:
        assert c.resp(*form) == b"+QUEUED\r\n"
    return decode(c.resp("EXEC"))


def test_errors_cannot_pass_for_replies(world):
    """Redis puts names from the code of a library into its errors as they are, line ends too. What
    follows the first of them is no reply to anybody."""
    proxy = world.proxy({"p": pool("redis", world.redis(3), hash_tag="{}")})
    code = b"#!lua name=evil\nredis['\\r\\n$5\\r\\nfalse\\r\\n']()"
    names = [key_of(tag, "k") for tag in TAGS]
    with proxy.raw() as c:
        for name in names:
            assert c.resp("SET", name, "true") == b"+OK\r\n"
        for _ in range(20):
            c.send(command("FUNCTION", "LOAD", code) + b"".join(command("GET", n) for n in names))
            assert b"global variable '  $5  false  '" in c.resp_raw()
            assert [c.resp_raw() for _ in names] == [b"$4\r\ntrue\r\n"] * len(names)
    undisturbed(proxy)


def test_a_set_that_redis_8_answers_twice_is_refused(world):
    """The second reply would go to the next client of the server's connection."""
    c = world.add(world.proxy({"p": pool("redis", world.redis(1))}).raw())
    for options in (["GET", "IFDEQ", "1"], ["ifdne", "", "get"], ["EX", 9, "GET", "IFDEQ", "a" * 17]):
        assert not_executed(c.resp("SET", "k", "v", *options)), options
    assert not not_executed(c.resp("SET", "k", "v", "GET", "IFDEQ", "a" * 16))
    assert c.resp("SET", "k", "ifdeq", "GET", "EX", 9) == b"$-1\r\n"
