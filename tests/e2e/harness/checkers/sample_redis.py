"""Redis keys of every type and shape, and the check that a pool still has them.

Every write also goes to a reference server that is in no pool. The pool is right if its replies and
its contents are those of the reference."""

import time
from collections import Counter
from itertools import zip_longest

from ..clients.wire import command, decode
from ..env import scaled

HOUR_MS = 3_600_000
CLOCK_SLACK_MS = 300_000  # lifetimes and idle times in the sample differ by hours
BYTES = bytes(range(256))
SCORES = ["-inf", "inf", "0", "0.1", "0.30000000000000004", "1.0000000000000002", "-1e-300",
          "1.7976931348623157e308", "9007199254740993", "2.2250738585072014e-308",
          "3.141592653589793", "123456789012345680"]
KEY = object()  # stands for the key in a command


def members(count, size=1):
    return [(b"%d:" % i).ljust(size, b"m") for i in range(count)]


def pairs(firsts, seconds):
    return [x for pair in zip(firsts, seconds) for x in pair]


def entries(count, size=1):
    return [("XADD", KEY, f"{i + 1}-{i % 3}", "n", i, "text", b"e" * size) for i in range(count)]


def read_group(group, consumer, count):
    return ("XREADGROUP", "GROUP", group, consumer, "COUNT", count, "STREAMS", KEY, ">")


GROUP = ("XGROUP", "CREATE", KEY, "g", "0")
# {shape: (type, commands that make a key)}
SMALL = {
    "binary string": ("string", [("SET", KEY, BYTES + b"\r\n")]),
    "empty string": ("string", [("SET", KEY, b"")]),
    "number": ("number", [("SET", KEY, -2**62)]),
    "bitmap": ("string", [("SETBIT", KEY, 70001, 1)]),
    "hyperloglog": ("hyperloglog", [("PFADD", KEY, *members(300))]),
    "list": ("list", [("RPUSH", KEY, "a", b"", BYTES, "a", 7, "007")]),
    "set": ("set", [("SADD", KEY, "a", b"", BYTES)]),
    "set of numbers": ("set", [("SADD", KEY, -2**63, 0, 5, 2**63 - 1)]),
    "sorted set": ("zset", [("ZADD", KEY, *pairs(SCORES, members(12)), 0, BYTES, 0, b"")]),
    "hash": ("hash", [("HSET", KEY, "a", b"", b"", "b", BYTES, BYTES, "n", 1)]),
    "stream": ("stream", [*entries(5), ("XADD", KEY, "9-0", BYTES, BYTES, "f", 1, "f", 2)]),
    "stream with groups": ("group", [
        *entries(12), GROUP, ("XGROUP", "CREATE", KEY, BYTES, "$"),
        ("XGROUP", "CREATECONSUMER", KEY, "g", "idle"), read_group("g", "ann", 4),
        read_group("g", BYTES, 3), ("XACK", KEY, "g", "2-1"),
        ("XCLAIM", KEY, "g", "bob", 0, "3-2", "IDLE", 5 * HOUR_MS, "RETRYCOUNT", 7)]),
    "stream with deleted entries": ("stream", [*entries(9), ("XDEL", KEY, "1-0", "5-1", "9-2")]),
    "stream with a deleted pending entry": ("group", [
        *entries(9), GROUP, read_group("g", "ann", 4), ("XDEL", KEY, "2-1")]),
    "stream with trimmed pending entries": ("group", [
        *entries(9), GROUP, read_group("g", "ann", 4), ("XTRIM", KEY, "MAXLEN", 6)]),
    "emptied stream": ("stream", [*entries(3), ("XTRIM", KEY, "MAXLEN", 0)]),
    "stream that never had entries": ("group", [(*GROUP, "MKSTREAM")]),
}
LARGE = {
    "large string": ("string", [("SET", KEY, BYTES * 12_000)]),
    "large list": ("list", [("RPUSH", KEY, *members(3000, 60), BYTES * 2000)]),
    "large set": ("set", [("SADD", KEY, *members(3000, 60))]),
    "large sorted set": ("zset", [("ZADD", KEY, *pairs(SCORES, members(12)), *pairs(
        [repr(i / 7) for i in range(3000)], members(3000, 60)))]),
    "large hash": ("hash", [("HSET", KEY, *pairs(members(3000), members(3000, 60)),
                             "huge", BYTES * 2000)]),
    "large stream": ("group", [*entries(250, 700), GROUP, read_group("g", "ann", 220)]),
}
FIELD_LIFETIMES = {
    f"{size} hash with lifetimes of fields": ("hash", [
        ("HSET", KEY, *pairs(members(count), members(count, 60))),
        ("HPEXPIRE", KEY, 2 * HOUR_MS, "FIELDS", count // 2, *members(count // 2)),
        ("HPEXPIRE", KEY, 9 * HOUR_MS, "FIELDS", 1, "1:")])
    for size, count in (("small", 6), ("large", 2000))}
MEMBER_LIFETIMES = {
    f"{size} set with lifetimes of members": ("set", [
        ("SADD", KEY, *members(count, 60)),
        ("SPEXPIRE", KEY, 2 * HOUR_MS, "MEMBERS", count // 2, *members(count // 2, 60))])
    for size, count in (("small", 6), ("large", 3000))}
BLESSED = {
    f"{shape}, blessed": (kind, [*commands, ("BLESS", "SET", KEY, "NO-EVICT")])
    for shape, (kind, commands) in {**SMALL, **LARGE}.items()
    if shape in ("number", "hash", "stream with groups", "large list")}
PLAIN = ("string", [("SET", KEY, "plain")])


def writes(kind, turn):
    """Commands that change a key of this type. Their replies depend on its old contents."""
    word = f"turn {turn}"
    add_entry = ("XADD", KEY, f"{10_000 + turn}-0", "n", word)
    return {"string": [("APPEND", KEY, word)],
            "number": [("INCRBY", KEY, turn)],
            "hyperloglog": [("PFADD", KEY, word)],
            "list": [("RPUSH", KEY, word, word), ("LPOP", KEY)],
            "set": [("SADD", KEY, turn + 100), ("SREM", KEY, turn + 99)],
            "zset": [("ZADD", KEY, repr(turn / 3), word), ("ZRANK", KEY, word)],
            "hash": [("HINCRBY", KEY, "n", turn), ("HDEL", KEY, f"{turn}:")],
            "stream": [add_entry],
            "group": [add_entry, read_group("g", "ann", 1)]}[kind]


class Moment:
    """A time in ms that equals every time near it."""

    def __init__(self, from_now_ms):
        self.ms = time.time() * 1000 + from_now_ms

    def __eq__(self, other):
        return isinstance(other, Moment) and abs(self.ms - other.ms) < CLOCK_SLACK_MS

    def __repr__(self):
        return f"now{(self.ms / 1000 - time.time()):+.0f}s"


def expiry(ttl_ms):
    return Moment(ttl_ms) if ttl_ms >= 0 else ttl_ms


def as_dict(flat):
    return dict(zip(flat[::2], flat[1::2]))


class Failed(AssertionError):
    """A command was answered with an error."""


class Client:
    """patience_s: for how long a command is sent again after -TRYAGAIN."""

    def __init__(self, conn, patience_s=0):
        self.conn, self.patience_s = conn, patience_s
        self.replies = {}

    def send_ahead(self, commands):
        """Pipeline different commands whose order does not matter. A call takes each reply."""
        for at in range(0, len(commands), 100):
            batch = commands[at:at + 100]
            self.conn.send(b"".join(command(*words) for words in batch))
            self.replies.update((words, self.conn.resp_raw()) for words in batch)

    def __call__(self, *words):
        deadline = time.monotonic() + scaled(self.patience_s)
        while True:
            reply = self.replies.pop(words, None) or self.conn.resp(*words)
            if not reply.startswith(b"-"):
                return decode(reply)
            if not reply.startswith(b"-TRYAGAIN") or time.monotonic() >= deadline:
                raise Failed(f"{words!r:.150}: {reply!r:.300}")
            time.sleep(0.05)


def first_difference(got, wanted):
    """Where two nested values differ, in words."""
    if isinstance(got, dict) and isinstance(wanted, dict):
        name = next(n for n in {**wanted, **got} if got.get(n) != wanted.get(n))
        return f"{name!r:.40}: {first_difference(got.get(name), wanted.get(name))}"
    if isinstance(got, list) and isinstance(wanted, list) and len(got) == len(wanted):
        at = next(i for i, (a, b) in enumerate(zip(got, wanted)) if a != b)
        return f"[{at}] {first_difference(got[at], wanted[at])}"
    return f"{got!r:.200} should be {wanted!r:.200}"


class RedisSample:
    """servers: all that the keys will be on. The sample uses what each of them can hold."""

    def __init__(self, world, proxies, reference, servers):
        self.conns = [world.add(p.raw(timeout=60)) for p in proxies]
        self.reference = Client(world.add(reference.client(timeout=60)))
        self.turn = 0

        def all_have(name):
            return all(decode(s.call("COMMAND", "INFO", name))[0] for s in [reference, *servers])
        self.has_field_lifetimes = all_have("HPEXPIRE")
        self.has_member_lifetimes, self.has_bless = all_have("SPEXPIRE"), all_have("BLESS")
        self.has_stream_counters = all_have("PEXPIRETIME")  # both came with Redis 7.0
        shapes = {**SMALL, **LARGE, **(FIELD_LIFETIMES if self.has_field_lifetimes else {}),
                  **(MEMBER_LIFETIMES if self.has_member_lifetimes else {}),
                  **(BLESSED if self.has_bless else {}), "plain": PLAIN}
        self.keys = {}  # {key: (shape, type)}
        making = {}
        for shape, (kind, commands) in shapes.items():
            copies = 800 if shape == "plain" else 3 if shape.startswith("large") else 12
            for i in range(copies):
                key = b"%s %d" % (shape.encode(), i) + (b"\0\xff\r\n\"*" if i % 2 else b"")
                self.keys[key] = shape, kind
                lifetime = [("PEXPIRE", KEY, (20 + i) * HOUR_MS)] if i % 4 < 2 else []
                making[key] = commands + lifetime
        self._write(Client(self.conns[0], 60), making)

    def _write(self, pool, commands_by_key):
        """The first commands of all keys go together, then the second ones, and so on."""
        for stage in zip_longest(*commands_by_key.values()):
            batch = [tuple(key if w is KEY else w for w in words)
                     for key, words in zip(commands_by_key, stage) if words]
            pool.send_ahead(batch)
            self.reference.send_ahead(batch)
            for words in batch:
                got, wanted = pool(*words), self.reference(*words)
                assert got == wanted, f"{words!r:.150}: {first_difference(got, wanted)}"

    def write(self, every=1, patience_s=0):
        """Change one in `every` keys of each shape, through both proxies."""
        self.turn += 1
        seen, by_proxy = Counter(), [{} for _ in self.conns]
        for i, (key, (shape, kind)) in enumerate(self.keys.items()):
            seen[shape] += 1
            if (seen[shape] - 1) % every == 0 and (shape != "plain" or seen[shape] < 50):
                by_proxy[(i + self.turn) % len(by_proxy)][key] = writes(kind, self.turn)
        for conn, commands_by_key in zip(self.conns, by_proxy):
            self._write(Client(conn, patience_s), commands_by_key)

    def check(self, patience_s=0):
        """Every key reads as it does at the reference."""
        wrong, pool = {}, Client(self.conns[self.turn % len(self.conns)], patience_s)
        ahead = [(verb, key) for key, (shape, _) in self.keys.items()
                 for verb in ["TYPE", "PTTL"] + ["GET"] * (shape == "plain")]
        pool.send_ahead(ahead)
        self.reference.send_ahead(ahead)
        for key, (shape, _) in self.keys.items():
            wanted = self._contents(self.reference, key)
            try:
                got = self._contents(pool, key)
            except Failed as e:
                got = str(e)
            if got != wanted:
                wrong.setdefault(shape, []).append(f"{key!r}: {first_difference(got, wanted)}")
        assert not wrong, "\n".join(f"{len(w)} x {shape}, as {w[0]}" for shape, w in wrong.items())

    def count_at(self, server):
        """How many keys of clients the server has."""
        return sum(not k.startswith(b"twinring:") for k in decode(server.call("KEYS", "*")))

    def _contents(self, ask, key):
        kind = ask("TYPE", key)
        found = {"type": kind, "expires": expiry(ask("PTTL", key))}
        if self.has_bless and kind != b"none":
            found["flags"] = ask("BLESS", "GET", key)
        if key.startswith(b"hyperloglog"):  # versions may encode the same counters differently
            found["value"] = ask("PFCOUNT", key)
        elif kind == b"string":
            found["value"] = ask("GET", key)
        elif kind == b"list":
            found["value"] = ask("LRANGE", key, 0, -1)
        elif kind == b"set":
            names = found["value"] = sorted(ask("SMEMBERS", key))
            if self.has_member_lifetimes:
                lifetimes = ask("SPTTL", key, "MEMBERS", len(names), *names)
                found["members expire"] = dict(zip(names, map(expiry, lifetimes)))
        elif kind == b"zset":
            flat = ask("ZRANGE", key, 0, -1, "WITHSCORES")
            found["value"] = pairs(flat[::2], map(float, flat[1::2]))
        elif kind == b"hash":
            fields = found["value"] = as_dict(ask("HGETALL", key))
            if self.has_field_lifetimes:
                lifetimes = ask("HPTTL", key, "FIELDS", len(fields), *fields)
                found["fields expire"] = dict(zip(fields, map(expiry, lifetimes)))
        elif kind == b"stream":
            found.update(self._stream(ask, key))
        return found

    def _stream(self, ask, key):
        info = as_dict(ask("XINFO", "STREAM", key))
        names = [b"length", b"last-generated-id"]
        if self.has_stream_counters:
            names += [b"entries-added", b"max-deleted-entry-id"]
        found = {"value": ask("XRANGE", key, "-", "+"), **{n: info[n] for n in names}}
        for group in map(as_dict, ask("XINFO", "GROUPS", key)):
            name = group[b"name"]
            found["group", name] = {
                "last delivered": group[b"last-delivered-id"],
                "consumers": {c[b"name"]: c[b"pending"]
                              for c in map(as_dict, ask("XINFO", "CONSUMERS", key, name))},
                "pending": [[entry, consumer, Moment(-idle_ms), deliveries]
                            for entry, consumer, idle_ms, deliveries
                            in ask("XPENDING", key, name, "-", "+", 10_000)]}
        return found
