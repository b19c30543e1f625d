"""Random legal forms of Redis commands, made from what a server itself says of their arguments
(COMMAND DOCS). The name of an argument decides which values make sense; edges are mixed in."""

import re
from hashlib import sha1

from ..env import ROOT

TABLE = ROOT / "common" / "proto" / "redis" / "resp_commands.def"

# Keys of every type, which seeds() writes. Most commands meet the type that they are made for.
TYPES = {"string": ["str", "num"], "bitmap": ["bits", "str"], "hyperloglog": ["hll"],
         "list": ["list", "list2"], "set": ["set", "ints"], "hash": ["hash"],
         "sorted-set": ["zset", "zset2"], "geo": ["geo"], "stream": ["stream"]}
KEYS = sorted({k for names in TYPES.values() for k in names}) + ["none", "dest", "\r\n\0\xff"]

SCRIPTS = [b"return redis.call('type', KEYS[1])", b"return {KEYS, ARGV, 1, 2.5, false, true}",
           b"return {ok = string.rep('x', 70000)}", b"return {err = 'MINE of the script'}",
           b"local t = {1} for i = 1, 150 do t = {t} end return t", b"return", b"not a script",
           b"return redis.call('get', KEYS[1])", b"redis.setresp(3) return {double = 1.5}",
           b"redis.setresp(3) return {map = {a = 1, b = {set = {c = true}}}}",
           b"redis.setresp(3) return {big_number = '12345678901234567890'}",
           b"return {big_number = 'no number'}", b"return {double = 0/0}", b"return {err = ''}",
           b"return {ok = 'a\\r\\nb'}", b"return {1, 2, nil, 4}", b"return -1", b"return ''",
           b"return {verbatim_string = {format = '\\r\\n:', string = ''}}",
           b"return redis.pcall('incr', KEYS[1])"]
CACHED = b"return {KEYS[1], ARGV}"  # on every server, for EVALSHA
LIBRARY = (b"#!lua name=%s\nredis.register_function{function_name='%s_get', flags={'no-writes'},"
           b"callback=function(k, a) return redis.call('type', k[1]) end}")

EDGES = [0, 0, 1, 1, -1, -2, 2 ** 31, -2 ** 31 - 1, 2 ** 63 - 1, -2 ** 63, 2 ** 63]
DOUBLES = [b"0", b"-0", b"1", b"-1", b"2.5", b"1e3", b"-1.7e308", b"1.7e308", b"5e-324", b"inf",
           b"-inf", b"+inf", b"nan", b"3.0000000000000004", b"9007199254740993"]
TEXTS = [*[b"a", b"b", b"c"] * 3, b"d", b"1", b"2", b"10", b"-3", b"2.5", b"", b"\r\n",
         b"\0\xff\r\n$5\r\n", b"x" * 100, b"-ERR no error", b"9223372036854775807", b"GET", b"nan"]
IDS = [b"0", b"0-0", b"1-1", b"2-1", b"3-1", b"3", b"9-9",
       b"18446744073709551615-18446744073709551615"]
LEX = [b"-", b"+", b"[a", b"(b", b"[", b"(", b"[c"]
RANKS = [b"0", b"0", b"1", b"-1", b"-2", b"3", b"9223372036854775807"]
SCORES = [b"-inf", b"+inf", b"0", b"(1", b"2", b"(inf", b"1e3"]

# Strings whose form matters, by the names of their arguments.
STRINGS = {
    "group": [b"g", b"g", b"g2", b"none"], "groupname": [b"g", b"g2", b"g3"],
    "consumer": [b"one", b"two", b""], "consumername": [b"one", b"two", b"three"],
    "start": [b"-", *IDS, b"(1-1"], "end": [b"+", *IDS, b"(3-1"], "last-id": IDS,
    "max_deleted_entry_id": IDS, "threshold": [b"0", b"1", b"2", b"2-1", b"1000"],
    "min-idle-time": [b"0", b"0", b"1000000000000", b"-1"],
    "encoding": [b"u1", b"u8", b"i5", b"i8", b"u63", b"i64", b"u64", b"i0"],
    "script": SCRIPTS, "sha1": [sha1(CACHED).hexdigest().encode()] * 3 + [b"0" * 40],
    "function": [b"one_get", b"two_get", b"none"], "library-name": [b"one", b"two"],
    "function-code": [LIBRARY % (b"one", b"one"), LIBRARY % (b"two", b"two"), b"#!lua name=bad\n{"],
    "pattern": [b"*", b"a*", b"#", b"[", b"", b"nosort"],
    "operation": [b"AND", b"OR", b"XOR", b"NOT"],
}
FRESH_ID = 1000  # ids above all that seeds() writes


def table():
    """{name: arity} of every command that the proxy's table knows; "object|encoding" for those that
    begin with two words."""
    row = re.compile(r'^[A-Z]+\((?!NOT_)\w+,\s*"([^"]+)",\s*(-?\d+)', re.MULTILINE)
    rows = row.findall(TABLE.read_text())
    return {name: int(arity) for name, arity in rows}


def seeds(tag):
    """Commands that make the keys of one hash tag anew, one of each type."""
    def key(name):
        return key_of(tag, name)
    return [
        ["DEL", *map(key, KEYS)],
        ["SET", key("str"), "some text of the string"], ["SET", key("num"), "10"],
        ["SETBIT", key("bits"), "77", "1"], ["PFADD", key("hll"), "a", "b", "c"],
        ["RPUSH", key("list"), "a", "b", "c", "1", "b"], ["RPUSH", key("list2"), "3", "1", "2.5"],
        ["SADD", key("set"), "a", "b", "c", "2.5", ""], ["SADD", key("ints"), "1", "2", "10"],
        ["HSET", key("hash"), "a", "1", "b", "2.5", "c", "text", "", "x" * 100],
        ["ZADD", key("zset"), "1", "a", "2", "b", "2", "c", "inf", "d"],
        ["ZADD", key("zset2"), "0", "a", "0", "b", "0", "c", "-1.5", "1"],
        ["GEOADD", key("geo"), "13.361389", "38.115556", "a", "15.087269", "37.502669", "b"],
        ["XADD", key("stream"), "1-1", "a", "1"], ["XADD", key("stream"), "2-1", "b", ""],
        ["XADD", key("stream"), "3-1", "c", "3", "d", "4"],
        ["XGROUP", "CREATE", key("stream"), "g", "0"],
        ["XREADGROUP", "GROUP", "g", "one", "COUNT", "2", "STREAMS", key("stream"), ">"],
        ["SCRIPT", "LOAD", CACHED],
    ]


def key_of(tag, name):
    return b"{%s}%s" % (tag, name.encode("latin-1"))


def has(form, word):
    """Is there this option, in whatever case?"""
    return any(a.upper() == word for a in form[1:])


class Forms:
    """`docs`: the decoded reply to COMMAND DOCS, RESP3. `dumps`: payloads for RESTORE and FUNCTION
    RESTORE. `tags`: hash tags of the keys; nine forms in ten keep to one."""

    def __init__(self, docs, dumps, tags, random):
        self.random, self.tags = random, tags
        self.strings = {**STRINGS, "serialized-value": [*dumps, b"", b"no dump"]}
        self.docs = {}
        for name, doc in docs.items():
            self.docs[name.decode()] = doc
            self.docs.update((n.decode(), d) for n, d in doc.get(b"subcommands", {}).items())
        self.arity = table()
        self.fresh = FRESH_ID
        self.name = self.tag = self.range = self.numkeys = self.options = None

    def form(self, name, tag):
        """One command as a list of bytes."""
        self.name = name
        self.tag = tag if self.random.random() < 0.9 else None
        self.numkeys = self.random.choice((1, 1, 2, 3))
        self.range = self.random.choice((LEX, SCORES, RANKS))
        self.options = self.random.choice((0.1, 0.3, 0.8))  # how likely each one is
        verb = [self._case(word.encode()) for word in name.split("|")]
        if name in self.docs:
            return verb + self._all(self.docs[name].get(b"arguments", []))
        # The command is newer than this server. The proxy reads numbers of keys, and cursors.
        if name in ("msetex", "sdiffcard", "sunioncard"):
            verb.append(b"1")
        if name == "phscan":
            return verb + [self._key(), self._string("value"), b"0"]
        count = max(abs(self.arity[name]) - len(verb), self.arity[name] < 0)
        return verb + [self._string("value") if i else self._key() for i in range(count)]

    # --- structure ---------------------------------------------------------------------------

    def _all(self, arguments):
        return [word for a in arguments for word in self._argument(a)]

    def _argument(self, a):
        flags = a.get(b"flags", [])
        kind, name = a[b"type"], a[b"name"].decode()
        counted = self._counts_keys(kind, name)
        announced = kind == b"key" and b"multiple" in flags  # by a number of keys, as in EVAL
        if b"optional" in flags and not announced and self.random.random() > self.options:
            return []
        times = 1
        if b"multiple" in flags:
            times = self.numkeys if counted else self.random.choice((1, 1, 2, 3))
        token = [self._case(a[b"token"])] if b"token" in a else []
        out = []
        for i in range(times):
            out += token if i == 0 or b"multiple_token" in flags else []
            out += self._value(a, kind, name)
        return out

    def _counts_keys(self, kind, name):
        """As many as there are keys: WEIGHTS of ZUNION, the ids of XREAD."""
        ids = name == "id" and self.name.startswith("xread")
        return kind == b"key" or name == "weight" or ids

    def _value(self, a, kind, name):
        if kind == b"pure-token":
            return []
        if kind == b"oneof":
            return self._argument(self.random.choice(a[b"arguments"]))
        if kind == b"block":
            return self._all(a[b"arguments"])
        if kind == b"key":
            return [self._key()]
        if kind == b"double":
            return [self._double(name)]
        if kind in (b"integer", b"unix-time"):
            return [b"%d" % self._integer(name)]
        return [self._string(name)]

    # --- values ------------------------------------------------------------------------------

    def _case(self, word):
        return word.lower() if self.random.random() < 0.3 else word.upper()

    def _key(self):
        r = self.random
        group = self.docs.get(self.name, {}).get(b"group", b"").decode()
        right = TYPES.get(group, KEYS)
        tag = self.tag or r.choice(self.tags)
        if r.random() < 0.005:
            return b""
        return key_of(tag, r.choice(right if r.random() < 0.75 else KEYS))

    def _integer(self, name):
        r = self.random
        if name == "numkeys":
            # Of FCALL a server looks at the function first, which the proxy cannot know.
            wrong = r.random() < 0.05 and not self.name.startswith("fcall")
            return r.choice(EDGES) if wrong else self.numkeys
        # Nothing expires while replies are compared: at once, or long after.
        if "time" in name or "seconds" in name or name in ("ttl", "ms", "ex", "px"):
            lifetime = r.choice((10 ** 9, 10 ** 12, 10 ** 13, 0, 0, -1, *EDGES[6:]))
            # This overflows in RESTORE, and Redis 7.4 then drops the key at a random moment.
            return 10 ** 13 if name == "ttl" and lifetime == 2 ** 63 - 1 else lifetime
        if name == "cursor":
            return r.choice((0, 0, 0, *EDGES[:3]))
        if name == "bit" or self.name == "setbit" and name == "value":
            return r.choice((0, 0, 0, 1, 1, 1, *EDGES))
        if r.random() < 0.7:
            return r.randrange(-4, 12)
        edge = r.choice(EDGES)
        # RANDMEMBER and RANDFIELD return as many as a negative number says, times over.
        return -5 if "rand" in self.name and edge < 0 else edge

    def _double(self, name):
        if name in ("longitude", "latitude") and self.random.random() < 0.9:
            return b"%.6f" % self.random.uniform(-80, 80)
        if name in ("radius", "width", "height") and self.random.random() < 0.7:
            return b"%d" % self.random.randrange(20000)
        if name in ("min", "max"):
            return self.random.choice(SCORES)
        return self.random.choice(DOUBLES)

    def _string(self, name):
        r = self.random
        if name == "id":
            return self._id()
        if self.name.startswith("z") and name in ("min", "max", "start", "stop"):
            return r.choice(LEX if "lex" in self.name else self.range)
        return r.choice(self.strings.get(name, TEXTS))

    def _id(self):
        if self.name == "xadd":
            self.fresh += 1
            return self.random.choice((b"%d-1", b"%d-*", b"%d")) % self.fresh
        new = [b"$", b">", b">"] if self.name.startswith("xread") else []
        return self.random.choice(IDS + new)
