"""What a trial does with Redis keys: it makes them, puts them in their places, and reads them."""

import time
from collections import Counter

from harness.checkers.sample_redis import HOUR_MS
from harness.processes import programs
from harness.processes.modules import module_options
from . import allowed, redis_halves, redis_rows, redis_views
from .cells import LARGE
from .change import PARK_MS
from .redis_events import Listener
from .redis_line import Error, RedisLine
from .talk import OTHER, Ask

PIECE_BYTES = 3000
COPY_WAIT_S = 4  # a busy machine may need longer for the large keys of a pipeline
FILLERS = [b"filler %02d " % i + b"x" * 400 for i in range(24)]
# A scan reads whole buckets, in an order that depends on the server's random hash seed. With
# FILLERS alone, the first piece can be the whole key.
SCANNED_FILLERS = [b"filler %02d " % i + b"x" * 400 for i in range(40)]
# A stream's node is as large as this from its first entry on, and small streams must be small.
SETTINGS = ("notify-keyspace-events", "KEAn", "stream-node-max-bytes", 256,
            "client-output-buffer-limit", "pubsub 0 0 0")
READS = {"string": ("GET",), "list": ("LRANGE", 0, -1), "set": ("SMEMBERS",), "hash": ("HGETALL",),
         "zset": ("ZRANGE", 0, -1, "WITHSCORES"), "vectorset": ("VCARD",),
         "array": ("ARSCAN", 0, 99), "pathhash": ("PHPREFIXES", "/a/b/c", "WITHVALUES")}
# {type: the first server that has it}; other servers get a short string instead
NEWER_TYPES = {"array": ("redis", (8, 8)), "vectors": ("redis", (8, 8)),
               "paths": ("valkey", (9, 2))}
# (is it at the old server, is it or a piece of it at the new one); by phase and place
WHERE = {"dual": {"untouched": (1, 0), "half": (1, 1), "moved": (0, 1), "deleted": (0, 0)},
         "dual-r": {"untouched": (1, 0), "half-back": (1, 1), "moved": (0, 1), "back": (1, 0)}}


def making(kind, variant, size):
    """The commands that make a key, without its name. Variants have some elements in common."""
    fillers = SCANNED_FILLERS if kind in ("set", "hash") else FILLERS
    more = fillers[variant:] if size == LARGE else []
    names = [b"a", b"b", b"c", b"own%d" % variant, *more]
    numbered = list(enumerate(names, 1 + variant))
    if kind == "stream":
        return [*[("XADD", f"{i}-1", "name", name) for i, name in enumerate(names, 1)],
                ("XDEL", "3-1"), (("XGROUP", "CREATE"), "g", 0),
                ("XCLAIM", "g", "ann", 0, "1-1", "2-1", "IDLE", 5 * HOUR_MS, "RETRYCOUNT", 3,
                 "FORCE", "LASTID", "2-1")]
    if kind == "vectors":
        return [("VADD", "VALUES", 2, 1, i, name) for i, name in numbered[:3]]
    return [{
        "array": ("ARSET", variant, *names[:4]),
        "paths": ("PHMSET", "/a", "FIELDS", 1, "f", variant, "/a/b", "FIELDS", 1, "g", "y"),
        "string": ("SET", b"1%d" % variant + b"".join(more)),
        "short": ("SET", b"10 filler"),
        "hll": ("PFADD", *names[:4], *range(200 * len(more))),
        "list": ("RPUSH", *names, "a"),
        "set": ("SADD", *names),
        "hash": ("HSET", *[word for i, name in numbered for word in (name, i)]),
        "zset": ("ZADD", *[word for pair in numbered for word in pair]),
        "lex": ("ZADD", *[word for name in names for word in (0, name)]),
        "geo": ("GEOADD", *[word for i, name in numbered for word in (i, 2 * i, name)]),
    }[kind]]


class RedisKeys:
    name = "redis"
    moving = {"value_max": PIECE_BYTES}
    options = {"allow_flush": True, "allow_config": True}
    connect = RedisLine
    rows = staticmethod(redis_rows.rows)

    def __init__(self, world, path):
        self.world, self.server = world, programs.identify(path)
        self.program = self.server.name
        self.has_field_lifetimes = self.server.version >= (7, 4)
        self.lacked_types = {name for name, (kind, version) in NEWER_TYPES.items()
                             if not self.program.startswith(kind) or self.server.version < version}
        self.expiry_ms = int(time.time() * 1000) + 10 * HOUR_MS
        self.dumps, self.plain = {}, None

    def start(self, count):
        """The plain server first, and the server that will join last."""
        module = module_options(self.world.dir, "commands")
        servers = programs.start(self.world, self.server, count, module)
        for server in servers:
            assert server.call("CONFIG", "SET", *SETTINGS) == b"+OK\r\n"
        for server in servers[:-1]:
            assert server.call("FUNCTION", "LOAD", redis_rows.LIBRARY).startswith(b"$")
        self.plain = self.world.add(RedisLine(servers[0].addr))
        return servers

    @staticmethod
    def key_name(tag, index, kind):
        return tag + b"%d" % index

    @staticmethod
    def dialect(row, random):
        return random.choice([None, "resp3"]) if row.types else None

    def listen(self, sides, servers, plain):
        for side in sides:
            for proxy in range(2):
                side.line(proxy).all([("SCRIPT", "LOAD", text) for text in redis_rows.SCRIPTS])
        return [self.world.add(Listener(side.addrs[0], behind))
                for side, behind in zip(sides, (servers, [plain]))]

    # --- places --------------------------------------------------------------------------------

    def dump(self, *shape):
        """The value of a key of this type, variant and size, for RESTORE."""
        if shape[0] in self.lacked_types:
            shape = ("short", *shape[1:])
        if shape not in self.dumps:
            commands = [(*(verb if isinstance(verb, tuple) else [verb]), "new", *rest)
                        for verb, *rest in making(*shape)]
            if shape[0] == "hash" and self.has_field_lifetimes:
                commands.append(("HPEXPIREAT", "new", self.expiry_ms - HOUR_MS, "FIELDS", 1, "b"))
            replies = self.plain.all([("SELECT", 1), *commands, ("DUMP", "new"), ("DEL", "new")])
            assert not any(isinstance(reply, Error) for reply in replies), replies
            self.dumps[shape] = replies[-2]
        return self.dumps[shape]

    @staticmethod
    def _must(side, commands, wanted):
        """Through one proxy: half of the cells will meet these keys at the other."""
        replies = side.line().all(commands)
        wrong = [(words[:2], reply) for words, reply in zip(commands, replies) if reply != wanted]
        assert not wrong, f"{len(wrong)} keys could not be put in place, as {wrong[0]}"

    def seed(self, side, keys):
        self._must(side, [("RESTORE", key.name, self.expiry_ms if key.expires else 0,
                           self.dump(key.type, key.variant, key.size), "ABSTTL")
                          for key in keys], "OK")

    def bring(self, side, keys):
        self._must(side, [("SET", key.name, "x", "NX") for key in keys], None)

    def delete(self, side, keys):
        self._must(side, [("DEL", key.name) for key in keys], 1)

    def halve(self, change, keys):
        redis_halves.halve(self.world, change, [key.name for key in keys])
        _, target = change.source_and_target()
        parts = self._ask(target, [("EXISTS", redis_halves.part_of(change, k.name)) for k in keys])
        wrong = [key for key, is_in_pieces in zip(keys, parts)
                 if is_in_pieces != (key.size == LARGE and key.type not in ("short", *NEWER_TYPES))]
        assert not wrong, f"{len(wrong)} keys are not of the size that they claim, as {wrong[0]}"

    @staticmethod
    def _ask(server, commands):
        line = RedisLine(server.addr)
        try:
            return line.all(commands)
        finally:
            line.close()

    def check_places(self, change, keys):
        where = WHERE[change.gate.phase]
        keys = [key for key in keys if key.place in where]
        commands = [("EXISTS", key.name, redis_halves.part_of(change, key.name)) for key in keys]
        found = zip(self._ask(change.old, commands), self._ask(change.new, commands))
        wrong = [(key, at) for key, at in zip(keys, found) if at != where[key.place]]
        assert not wrong, f"{len(wrong)} keys are not in their places, as {wrong[0]}"

    def strays(self, change, plain):
        """Keys of clients that the servers have more or less often than the plain server."""
        found = Counter(name for server in change.servers
                        for name in self._ask(server, [("KEYS", "{*")])[0])
        found.subtract(self._ask(plain, [("KEYS", "{*")])[0])
        return [name for name, surplus in found.items() if surplus]

    # --- phases --------------------------------------------------------------------------------

    def before_leaving(self, change, next_stop):
        """Nothing in a Redis cell depends on the time."""

    def before_the_end(self):
        """See before_leaving()."""

    @staticmethod
    def await_reading(side):
        """A proxy has one thread, which reads what was sent before this."""
        for proxy in range(2):
            side.line(proxy).all([("PING",)])

    @staticmethod
    def refusal(talk, replies, waited_s):
        """The allowed difference, if these replies refuse a request that has waited so long."""
        is_split = talk.cell.row.covers in (("mset",), ("msetex",), ("transaction-parts",))
        if is_split and len(replies) > 2 and isinstance(replies[-1], list):
            replies = replies[-1]  # of EXEC
        if not replies or not isinstance(replies[-1], Error):
            return None
        if replies[-1].text.startswith(b"UNCONFIRMED") and is_split:
            talk.ran_in_part = waited_s >= COPY_WAIT_S  # for a large key
            return allowed.PART_RUN if talk.ran_in_part else None
        if not replies[-1].text.startswith(b"TRYAGAIN"):
            return None
        if b"the key is large" in replies[-1].text:
            return allowed.SLOW_COPY if waited_s >= COPY_WAIT_S else None
        return allowed.LONG_HOLD if waited_s * 1000 >= PARK_MS else None

    # --- values --------------------------------------------------------------------------------

    def look(self, talk, aspect):
        """Another client reads the type, the lifetime and the contents of the cell's keys."""
        for name in talk.keys:
            kind, expiry = yield Ask([("TYPE", name), ("PEXPIRETIME", name)], OTHER, 2, False)
            found = {"type": kind, "expires": redis_views.time_ms(expiry)}
            if kind == "stream":
                [info] = yield Ask([("XINFO", "STREAM", name, "FULL", "COUNT", 0)], OTHER, 1, False)
                found["value"] = redis_views.stream(info)
            elif kind in READS:
                verb, *rest = READS[kind]
                [value] = yield Ask([(verb, name, *rest)], OTHER, 1, False)
                view = {"set": redis_views.any_order, "hash": redis_views.mapping,
                        "string": redis_views.string}.get(kind)
                found["value"] = view(value) if view else value
            if kind == "hash" and self.has_field_lifetimes:
                fields = ("FIELDS", 4, "a", "b", "c", "new")
                [times] = yield Ask([("HPEXPIRETIME", name, *fields)], OTHER, 1, False)
                found["fields expire"] = redis_views.time_ms(times)
            talk.note(name, found, aspect)
