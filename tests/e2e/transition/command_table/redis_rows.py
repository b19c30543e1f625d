"""The rows for Redis: at least one for each command of resp_commands.def.

A row is written as its commands, with ";" between them. <list> is a new key of that type, and <0>
is the row's first key again. $name is a word of WORDS."""

import re
import time
from hashlib import sha1

from harness.clients import forms
from . import allowed, redis_plays as plays, redis_views as views
from .cells import Row

# The second key has no name in KEYS. In a pool with hash tags it must move all the same.
SCRIPT = "return {redis.call('RPUSH', KEYS[1], 'new'), redis.call('LPOP', KEYS[1])}"
READER = "return redis.call('LRANGE', KEYS[1], 0, 3)"
TAGGED = "return redis.call('LMOVE', KEYS[1]:sub(1, -2) .. '1', KEYS[1], 'LEFT', 'RIGHT')"
SCRIPTS = (SCRIPT, READER)
LIBRARY = (f"#!lua name=table\nredis.register_function('push', function(KEYS) {SCRIPT} end)\n"
           "redis.register_function{function_name='read', flags={'no-writes'}, "
           f"callback=function(KEYS) {READER} end}}")
LATER_S = int(time.time()) + 20 * 3600
WORDS = {"script": SCRIPT, "reader": READER, "tagged": TAGGED,
         "script_sha": sha1(SCRIPT.encode()).hexdigest(),
         "reader_sha": sha1(READER.encode()).hexdigest(),
         "later_s": LATER_S, "later_ms": LATER_S * 1000}
TYPES = ("string", "list", "set", "zset", "hash", "stream")

SAME = """
APPEND <string> x | DECR <string> | DECRBY <string> 3 | GET <string> | GET <list> | GETDEL <string>
GETEX <string> EX 7200 | GETEX <string> PERSIST | GETRANGE <string> 1 5000 | GETSET <string> new
INCR <string> | INCRBY <string> 3 | INCRBYFLOAT <string> 0.5 | LCS <string> <short>
MGET <string> <string> <other string> | MSET <string> x <other string> y <string> z
MSETNX <string> x <string> y | PSETEX <string> 7200000 new | SET <string> new | SET <hash> new
SET <string> new NX | SET <string> new XX GET | SET <string> new KEEPTTL | SETEX <string> 7200 new
SETNX <string> new | SETRANGE <string> 1 new | STRLEN <string> | SUBSTR <string> 0 -2

BITCOUNT <string> | BITFIELD <string> INCRBY u8 0 1 GET u4 8 | BITFIELD_RO <string> GET u8 8
BITOP XOR <string> <string> <string> | BITPOS <string> 1 | GETBIT <string> 2 | SETBIT <string> 2 0
PFADD <hll> new | PFCOUNT <hll> | PFCOUNT <hll> <hll> | PFMERGE <hll> <hll>

COPY <list> <set> | COPY <hash> <list> REPLACE | DEL <list> <other set> <hash>
UNLINK <zset> <other string> | DEL <list> <0> | DEL <list>; DEL <0>; RPUSH <0> new
EXISTS <list> | EXISTS <set> <other list> <0> | TOUCH <list> <other set> | TYPE <zset>
EXPIRE <list> 7200 | EXPIRE <set> 7200 NX | EXPIRE <string> -1 | EXPIREAT <hash> $later_s GT
PEXPIRE <zset> 7200000 | PEXPIREAT <stream> $later_ms | PERSIST <string>
RENAME <list> <hash> | RENAMENX <set> <string> | SORT <list> ALPHA | SORT_RO <set> ALPHA DESC
SORT <set> ALPHA STORE <list> | OBJECT ENCODING <hash> | OBJECT FREQ <list>

LINDEX <list> -2 | LINSERT <list> BEFORE c new | LLEN <list> | LMOVE <list> <list> LEFT RIGHT
LMOVE <list> <0> LEFT RIGHT | LMPOP 2 <list> <list> LEFT COUNT 2 | LPOP <list> | LPOP <list> 100
LPOS <list> a RANK 2 | LPUSH <list> new | LPUSHX <list> new | LRANGE <list> 1 -2 | LREM <list> 0 a
LSET <list> 1 new | LTRIM <list> 1 2 | RPOP <list> 2 | RPOPLPUSH <list> <list> | RPUSH <list> new
RPUSHX <list> new

SADD <set> a new | SCARD <set> | SDIFFSTORE <set> <set> <set> | SINTERCARD 2 <set> <set>
SINTERSTORE <set> <set> <set> | SISMEMBER <set> a | SMISMEMBER <set> a none
SMOVE <set> <set> own0 | SREM <set> a none | SUNIONSTORE <set> <set> <set>

HDEL <hash> a none | HEXISTS <hash> a | HGET <hash> b | HINCRBY <hash> b 2
HINCRBYFLOAT <hash> a 0.5 | HLEN <hash> | HMGET <hash> a none | HMSET <hash> a x new y
HSET <hash> b x new y | HSETNX <hash> a x | HSTRLEN <hash> a
HEXPIRE <hash> 7200 FIELDS 2 a b | HEXPIREAT <hash> $later_s FIELDS 1 a | HGETDEL <hash> FIELDS 1 a
HGETEX <hash> EX 7200 FIELDS 1 a | HPERSIST <hash> FIELDS 2 a b | HSETEX <hash> EX 7200 FIELDS 1 a x
HPEXPIRE <hash> 7200000 NX FIELDS 2 a b | HPEXPIREAT <hash> $later_ms FIELDS 1 c

ZADD <zset> CH 9 a 1 new | ZCARD <zset> | ZCOUNT <zset> 2 9 | ZDIFF 2 <zset> <zset>
ZDIFFSTORE <zset> 2 <zset> <zset> | ZINCRBY <zset> 0.5 a | ZINTER 2 <zset> <zset> WITHSCORES
ZINTERCARD 2 <zset> <set> | ZINTERSTORE <zset> 2 <zset> <zset> | ZLEXCOUNT <lex> [b +
ZMPOP 2 <zset> <zset> MIN | ZMSCORE <zset> a none | ZPOPMAX <zset> | ZPOPMIN <zset> 2
ZRANGE <zset> 1 5 WITHSCORES | ZRANGEBYLEX <lex> [b + | ZRANGEBYSCORE <zset> 2 9
ZRANGESTORE <zset> <zset> 1 2 | ZRANK <zset> c | ZREM <zset> a none | ZREMRANGEBYLEX <lex> - [b
ZREMRANGEBYRANK <zset> 0 1 | ZREMRANGEBYSCORE <zset> -inf +inf | ZREVRANGE <zset> 0 2
ZREVRANGEBYLEX <lex> [c - | ZREVRANGEBYSCORE <zset> 3 1 | ZREVRANK <zset> a | ZSCORE <zset> b
ZUNION 2 <zset> <zset> | ZUNIONSTORE <zset> 2 <zset> <zset> WEIGHTS 1 2

GEOADD <geo> 5 5 new | GEODIST <geo> a b | GEOHASH <geo> a | GEOPOS <geo> a none
GEORADIUS <geo> 1 2 600 km ASC | GEORADIUS <geo> 1 2 600 km STORE <geo>
GEORADIUS_RO <geo> 1 2 600 km ASC | GEORADIUSBYMEMBER <geo> a 600 km STOREDIST <zset>
GEORADIUSBYMEMBER_RO <geo> a 600 km ASC | GEOSEARCH <geo> FROMLONLAT 1 2 BYRADIUS 600 km ASC
GEOSEARCHSTORE <geo> <geo> FROMLONLAT 1 2 BYRADIUS 600 km

XACK <stream> g 1-1 | XADD <stream> 99-1 f v | XADD <stream> NOMKSTREAM MAXLEN 2 4-* f v
XAUTOCLAIM <stream> g bob 3600000 0 | XCLAIM <stream> g bob 3600000 2-1 | XDEL <stream> 1-1
XGROUP CREATE <stream> h 0 MKSTREAM | XGROUP CREATECONSUMER <stream> g bob
XGROUP DELCONSUMER <stream> g ann | XGROUP DESTROY <stream> g | XGROUP SETID <stream> g 0
XLEN <stream> | XPENDING <stream> g | XRANGE <stream> - + | XREVRANGE <stream> + - COUNT 2
XREAD COUNT 2 STREAMS <stream> <stream> 0 1-1 | XSETID <stream> 99-9 | XTRIM <stream> MAXLEN 1
XREADGROUP GROUP g bob COUNT 1 STREAMS <stream> > | XREADGROUP GROUP g ann STREAMS <stream> 0

EVAL $script 1 <list> | EVAL $tagged 2 <list> <list> | EVAL_RO $reader 1 <list>
EVALSHA $script_sha 1 <list> | EVALSHA_RO $reader_sha 1 <list> | FCALL push 1 <list>
FCALL_RO read 1 <list>

DBSIZE | ECHO x | PING | SELECT 0 | QUIT | RESET | UNWATCH | MULTI; PING; DISCARD | WAIT 0 0
CLIENT SETNAME x; CLIENT GETNAME | CLIENT GETREDIR | CLIENT NO-EVICT off | CLIENT REPLY ON
CLIENT PAUSE 0; CLIENT UNPAUSE | CLIENT KILL ID 999999999 | CLIENT UNBLOCK 999999999 | ACL WHOAMI
COMMAND GETKEYS GET k | COMMAND GETKEYSANDFLAGS GET k | CONFIG RESETSTAT | SLOWLOG RESET
CONFIG SET maxmemory-samples 7; CONFIG GET maxmemory-samples
OBJECT HELP | XGROUP HELP | XINFO HELP | SCRIPT KILL | FUNCTION KILL
SCRIPT FLUSH; SCRIPT EXISTS $script_sha; SCRIPT LOAD $script; SCRIPT LOAD $reader
SCRIPT EXISTS $reader_sha 0000
"""
# {view: rows}; allowed.ANY_TWO_SERVERS and allowed.OTHER_CONTENTS are the reasons.
VIEWED = {
    views.any_order: """
        SMEMBERS <set> | SDIFF <set> <set> | SINTER <set> <set> | SUNION <set> <set>
        SPOP <set> 100 | SRANDMEMBER <set> 100 | HKEYS <hash> | HVALS <hash> | HRANDFIELD <hash> 100
        ZRANDMEMBER <zset> 100 | KEYS * | MODULE LIST""",
    views.mapping: "HGETALL <hash>",
    views.time_s: """
        TTL <list> | EXPIRETIME <set> | HTTL <hash> FIELDS 2 a b | HEXPIRETIME <hash> FIELDS 1 b""",
    views.time_ms: """
        PTTL <string> | PEXPIRETIME <zset> | HPTTL <hash> FIELDS 2 a b
        HPEXPIRETIME <hash> FIELDS 1 b""",
    views.pending: "XPENDING <stream> g - + 10",
    views.stream: "XINFO STREAM <stream> | XINFO STREAM <stream> FULL",
    views.streams: "XINFO GROUPS <stream> | XINFO CONSUMERS <stream> g",
    views.kind: """
        MEMORY USAGE <list> | OBJECT IDLETIME <list> | OBJECT REFCOUNT <string>
        ACL HELP | CLIENT HELP | COMMAND HELP | CONFIG HELP | FUNCTION HELP | LATENCY HELP
        MEMORY HELP | MODULE HELP | PUBSUB HELP | SCRIPT HELP | SLOWLOG HELP
        AUTH x | HELLO 2 | INFO | LOLWUT | ROLE
        TIME | CLIENT ID | CLIENT INFO | CLIENT LIST | CLIENT TRACKINGINFO | CLIENT CACHING yes
        CLIENT TRACKING off | COMMAND | COMMAND COUNT | COMMAND DOCS get | COMMAND INFO get
        COMMAND LIST | CONFIG REWRITE | SLOWLOG GET | SLOWLOG LEN | PUBSUB CHANNELS | PUBSUB NUMPAT
        PUBSUB NUMSUB x | PUBSUB SHARDCHANNELS | PUBSUB SHARDNUMSUB x | CLUSTER INFO | ASKING
        READONLY | READWRITE | ACL x | CLIENT x | CONFIG x | FUNCTION x | LATENCY x | MEMORY x
        MODULE x | OBJECT x | PUBSUB x | SCRIPT x | SLOWLOG x | XGROUP x | XINFO x
        LATENCY RESET | LATENCY LATEST | LATENCY HISTORY command
        CLUSTERSCAN 0 | COMMANDLOG x | HOTKEYS x | BACKUP x | BLESS x | HIMPORT x""",
}
# The proxy answers these itself, also for a server that is older than they are.
NEWER = "CLIENT SETINFO lib-name x | CLIENT NO-TOUCH off | WAITAOF 0 0 0 | CLIENT CAPA redirect"
# Of Redis 8 or Valkey 9. A server that lacks one quotes its arguments, which differ in a part.
MODERN = """
DELEX <string> | DELEX <string> IFNE x | DELIFEQ <string> 10 | DIGEST <string>
INCREX <string> BYINT 3 EX 7200 | MSETEX 3 <string> x <other string> y <string> z EX 7200
MSETEX 2 <string> x <string> y KEEPTTL | MSETEX 2 <string> x <string> y NX
MSETEX 2 <string> x <string> y XX PX 7200000
XACKDEL <stream> g IDS 1 1-1 | XDELEX <stream> IDS 1 2-1 | XNACK <stream> g FAIL IDS 1 9-9
XCFGSET <stream> IDMP-MAXSIZE 50 | XIDMPRECORD <stream> producer message 9-9
ARCOUNT <array> | ARDEL <array> 1 | ARDELRANGE <array> 0 2 | ARGET <array> 2
ARGETRANGE <array> 0 5 | ARGREP <array> 0 9 EXACT b | ARINFO <array> | ARINSERT <array> new
ARLASTITEMS <array> 2 | ARLEN <array> | ARMGET <array> 1 9 | ARMSET <array> 1 x 9 y
ARNEXT <array> | AROP <array> 0 9 USED | ARRING <array> 3 new | ARSCAN <array> 0 9
ARSEEK <array> 7 | ARSET <array> 2 x y
VADD <vectors> VALUES 2 5 1 new | VCARD <vectors> | VDIM <vectors> | VEMB <vectors> a
VGETATTR <vectors> a | VISMEMBER <vectors> a | VRANGE <vectors> - + | VREM <vectors> a
VSETATTR <vectors> a {} | VSIM <vectors> ELE a COUNT 1
COMMANDLOG HELP | HOTKEYS HELP | BACKUP HELP | BITRANGEINTARRAY <string> 0 -1
BLESS SET <list> NO-EVICT | BLESS CLEAR <list> NO-EVICT | BLESS GET <list>
LMOVEM <list> <list> LEFT RIGHT COUNT 2 BULK | SDIFFCARD 2 <set> <set> | SUNIONCARD 2 <set> <set>
ZMOVE <zset> <zset> MIN COUNT 2 | ZMOVEMEMBER <zset> <zset> MEMBERS 1 a
SADDEX <set> EX 7200 MEMBERS 1 new | SEXPIRE <set> 7200 MEMBERS 1 a | SPERSIST <set> MEMBERS 1 a
SEXPIREAT <set> $later_s MEMBERS 1 a | SPEXPIRE <set> 7200000 MEMBERS 1 a
SPEXPIREAT <set> $later_ms MEMBERS 1 a | SEXPIRETIME <set> MEMBERS 1 a | STTL <set> MEMBERS 1 a
SPEXPIRETIME <set> MEMBERS 1 a | SPTTL <set> MEMBERS 1 a
PHDEL <paths> /a f | PHGET <paths> /a f | PHGETALL <paths> /a | PHMGET <paths> /a FIELDS 1 f
PHMSET <paths> /c FIELDS 1 f x | PHPATHCOUNT <paths> | PHPATHDEL <paths> /a WITHSUBPATHS
PHPATHEXISTS <paths> /a | PHPATHSCAN <paths> 0 | PHPREFIXES <paths> /a/b/c | PHSCAN <paths> /a 0
PHSET <paths> /a FIELDS 1 f x | SISMEMBER <set> a XX | ZRANGE <zset> 0 1 XX"""
MODERN_VIEWED = "VINFO <vectors> | VLINKS <vectors> a | VRANDMEMBER <vectors> 2"
# Of module_commands.c: the proxy asks a server about them.
LEARNT = "SAMPLE.APPEND <string> x | SAMPLE.STRLEN <string> | SAMPLE.DEL <list>"
TRANSACTIONS = """
LRANGE <list> 0 2; LLEN <0> | DEL <list>; RPUSH <0> new | SADD <set> new; RPUSH <list> new
BLPOP <list> 0 | EVAL $script 1 <list>; LLEN <0>"""
BLOCKING = {  # {commands: what ends their wait}
    ("RPUSH", "new"): """
        BLPOP <list> <list> $seconds | BRPOP <list> <other list> $seconds
        BLMPOP $seconds 2 <list> <list> LEFT | BLMOVE <list> <list> LEFT RIGHT $seconds
        BRPOPLPUSH <list> <list> $seconds""",
    ("ZADD", 1, "new"): """
        BZPOPMIN <zset> <zset> $seconds | BZPOPMAX <zset> $seconds
        BZMPOP $seconds 1 <zset> MAX COUNT 2""",
    ("XADD", "99-1", "f", "v"): "XREAD BLOCK $ms STREAMS <stream> 2-1",
    None: "XREADGROUP GROUP g bob BLOCK $ms STREAMS <stream> >",
}
REFUSED = """
module|load module|loadex module|unload
debug failover migrate move pfdebug pfselftest psync replconf replicaof
restore-asking shutdown slaveof swapdb sync script|debug acl|cat acl|deluser acl|dryrun acl|genpass
acl|getuser acl|list acl|load acl|log acl|save acl|setuser acl|users trimslots
client|import-source commandlog|get commandlog|len commandlog|reset hotkeys|get hotkeys|reset
hotkeys|start hotkeys|stop acl|delrole acl|digest acl|getrole acl|roles acl|setrole backup|abort
backup|cleanup backup|list backup|seal backup|start backup|status blmovem bzmove config|info
himport|discard himport|discardall himport|prepare himport|set"""
FOR_ONE_SERVER = """
bgrewriteaof bgsave save lastsave function|dump function|stats latency|doctor latency|graph
latency|histogram memory|doctor memory|malloc-stats memory|purge memory|stats script|show
bless|scan"""


def texts(block):
    return [text.strip() for text in re.split(r"\||\n", block) if text.strip()]


class Text:
    """The commands of a row."""

    known = forms.table()

    def __init__(self, text):
        self.text, self.types, self.commands = text, [], []
        for command in text.split(";"):
            self.commands.append([self._word(w) for w in re.findall(r"<[\w ]+>|\S+", command)])
        self.covers = [self._name(words) for words in self.commands]

    def _word(self, word):
        """A key becomes its number."""
        if not re.fullmatch("<.+>", word):
            return word
        if word[1:-1].isdigit():
            return int(word[1:-1])
        self.types.append(word[1:-1])
        return len(self.types) - 1

    def _name(self, words):
        both = "|".join(map(str, words[:2])).lower()
        return both if both in self.known else words[0].lower()

    def fill(self, talk, **more):
        values = {f"${name}": value for name, value in {**WORDS, **more}.items()}
        return [tuple(talk.keys[w] if isinstance(w, int) else values.get(w, w) for w in words)
                for words in self.commands]

    def row(self, play, suffix="", covers=None, **options):
        return Row(self.text + suffix, tuple(covers or self.covers), play, tuple(self.types),
                   **{"own": not self.types, **options})


def plain(text, view=None, **options):
    parsed = Text(text)

    def play(talk):
        for words in parsed.fill(talk):
            yield from plays.say(talk, *words, view=view)
    return parsed.row(play, **options)


def transaction(text, covers=("multi", "exec", "transaction")):
    parsed = Text(text)

    def play(talk):
        reply = yield from plays.transact(talk, *parsed.fill(talk))
        if talk.ran_in_part and talk.cell.keys[1].place not in ("absent", "deleted"):
            reply[-1] += 1  # the first attempt has deleted the key on the other server
        talk.note("EXEC", reply)
    return parsed.row(play, " in MULTI", covers)


def blocking(text, push):
    parsed = Text(text)
    covers = [name + "-block" if name.startswith("x") else name for name in parsed.covers]

    def words(talk, seconds):
        brief = seconds == 1
        return parsed.fill(talk, seconds="0.05" if brief else seconds,
                           ms=50 if brief else seconds * 1000)[0]
    yield parsed.row(plays.blocking(words), covers=covers, own=True)
    if push:
        yield parsed.row(plays.waiting(words, push), " until after the change", covers, own=True,
                         fits=lambda cell: cell.mix == "all"
                         and cell.place in ("absent", "deleted"))


def cursors(verb, kind):
    def row(suffix, between, **options):
        return Row(verb + suffix, (verb.lower(),), plays.walk(verb, between), (kind,), **options)
    yield row("", plays.go_on)
    yield row(" across a write", plays.write, fits=plays.has_cursor)
    yield row(" until after the change", plays.await_end, fits=plays.has_cursor)
    yield row(" from before the change", plays.await_stop, fits=plays.has_cursor, early=True)


def watches():
    for suffix, between in (("", plays.go_on), (" until after the change", plays.await_end),
                            (" from before the change", plays.await_stop)):
        for is_disturbed in (False, True):
            # A key that is deleted or created after WATCH is a disturbed one.
            yield Row("WATCH" + suffix + " with a write" * is_disturbed, ("watch",),
                      plays.watch(between, is_disturbed), ("list",), own=True,
                      early=between is plays.await_stop,
                      fits=lambda cell, fine=is_disturbed or between is not plays.await_stop:
                      fine or cell.place not in ("deleted", "created"))


def refusals(names, why, begins=b"", **options):
    for name in names.split():
        words = name.upper().split("|")
        words += ["0"] * (abs(Text.known[name]) - len(words))
        yield Row(" ".join(words), (name,), plays.refused(words, why, begins), own=True, **options)


def keyless(name, play, **options):
    covers = tuple(name.lower().replace("function ", "function|").split())
    return Row(name, covers, play, own=True, **options)


def rows(expands, mode):
    """expands: the pool has several servers, and hash tags."""
    found = [plain(text) for text in texts(SAME)]
    found += [plain(f"{verb} <{kind}>") for verb in ("DEL", "UNLINK") for kind in TYPES]
    found += [plain(text, view) for view, block in VIEWED.items() for text in texts(block)]
    found += [plain(text, lambda reply: "a reply") for text in texts(NEWER)]
    found += [plain(text, views.error_or_same) for text in texts(MODERN)]
    found += [plain(text, views.kind) for text in texts(MODERN_VIEWED)]
    found += [plain(text, covers=["learnt"]) for text in texts(LEARNT)]
    found += map(transaction, texts(TRANSACTIONS))
    found += [row for push, block in BLOCKING.items() for text in texts(block)
              for row in blocking(text, push)]
    found += [*cursors("HSCAN", "hash"), *cursors("SSCAN", "set"), *cursors("ZSCAN", "zset")]
    found += watches()
    found += [Row(f"DUMP <{kind}>", ("dump",), plays.dump, (kind, "short"),
                  fits=lambda cell: cell.mix != "last") for kind in ("hash", "stream")]
    found += [Row("RESTORE", ("restore",), plays.restore(), ("hash",)),
              Row("RESTORE REPLACE", ("restore",), plays.restore("REPLACE"), ("hash",)),
              Row("PEXPIRE 200", ("pexpire",), plays.expire, ("list",))]
    found += [keyless(" ".join(verbs), plays.subscriber(*verbs)) for verbs in (
        ("SUBSCRIBE", "PUBLISH", "UNSUBSCRIBE"), ("PSUBSCRIBE", "PUBLISH", "PUNSUBSCRIBE"),
        ("SSUBSCRIBE", "SPUBLISH", "SUNSUBSCRIBE"))]
    found += [keyless("SCAN", plays.scan), keyless("RANDOMKEY", plays.random_key),
              keyless("MONITOR", plays.monitor),
              keyless("FUNCTION LIST", plays.libraries),
              keyless("FUNCTION LOAD", plays.load_function),
              keyless("FUNCTION DELETE", plays.delete_function, early=True),
              keyless("FUNCTION RESTORE", plays.restore_function),
              keyless("FUNCTION FLUSH", plays.flush_functions)]
    found += refusals(REFUSED, allowed.REFUSED)
    found += refusals("flushall flushdb", allowed.NO_FLUSH, b"TRYAGAIN",
                      fits=lambda cell: cell.stop.phase)
    if expands:
        found += refusals(FOR_ONE_SERVER, allowed.ONE_SERVER)
        tagged = Text("EVAL $tagged 1 <list>")
        tagged.types.append("list")
        found.append(tagged.row(lambda talk: plays.say(talk, *tagged.fill(talk)[0])))
    if mode == "cache":  # it runs a transaction in parts, where a store answers -CROSSSLOT
        found.append(transaction("RPUSH <list> new; DEL <other set> <hash>", ["transaction-parts"]))
    return found
