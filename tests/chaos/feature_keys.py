"""Clients of transactions, binary keys, large keys, prefix databases and flushes."""

import base64
import time

from feature_client import MARK, Failed, FeatureClient, Refused, Register, Tokens, Unknown
from losses import STALE_S
from settings import CACHE, FLUSHED_DATABASE, KEPT_DATABASE

BYTES = bytes(range(256))


class Transactions(FeatureClient):
    """Each transaction changes three keys under one tag: all of them, or none. After another
    connection has written a watched key, it must not run."""

    rule = "TRANSACTION"

    def prepare(self):
        self.accounts = {MARK + b"{account%d}:" % i: Tokens() for i in range(10)}

    def step(self):
        prefix = self.random.choice(list(self.accounts))
        if self.random.random() < 0.2:
            self._check(prefix, self._exec(*self._reads(prefix)))
        else:
            self._transfer(prefix, self.random.choice(["no", "no", "watch", "watch and disturb"]))

    def _watch(self, key, disturb):
        host = self.host
        try:
            self.ask("WATCH", key)
            if disturb:
                self.host = (host + 1) % len(self.addrs)
                self.ask("SET", key, next(self.numbers))
        except Failed as e:
            self.host = host
            self.disconnect()  # it may watch the key
            raise Refused(str(e)) from None
        self.host = host

    def _exec(self, *commands):
        try:
            for words in [("MULTI",), *commands]:
                self.ask(*words)
        except Failed as e:
            self.disconnect()  # so EXEC never comes
            raise Refused(str(e)) from None
        got = self.ask("EXEC")
        if any(isinstance(reply, Exception) for reply in got or []):
            raise Unknown(repr(got))
        return got

    def _transfer(self, prefix, watch):
        if watch != "no":
            self._watch(prefix + b"watched", watch == "watch and disturb")
        token = next(self.numbers)

        def request():
            got = self._exec(("DECR", prefix + b"from"), ("SADD", prefix + b"log", token),
                             ("INCR", prefix + b"to"), ("SCARD", prefix + b"log"))
            if got is None and watch != "no":
                raise Refused("EXEC answered nil")
            return got
        got = self.accounts[prefix].add(token, request)
        if watch == "watch and disturb":
            self.wrong(prefix, f"transaction {token} ran, though its watched key was written")
        if got != [-got[3], 1, got[3], got[3]]:
            self.wrong(prefix, f"transaction {token} saw [from, added, to, size of log] = {got}")

    @staticmethod
    def _reads(prefix):
        return ("GET", prefix + b"from"), ("GET", prefix + b"to"), ("SMEMBERS", prefix + b"log")

    def _check(self, prefix, got):
        sums, log = [int(n or 0) for n in got[:2]], [int(token) for token in got[2]]
        if sums != [-len(log), len(log)]:
            self.wrong(prefix, f"[from, to] = {sums}, but the log has {len(log)} transactions")
        self.wrong(prefix, self.accounts[prefix].compare(log))

    def finish(self):
        for prefix in self.accounts:
            self._check(prefix, [self.insist(*words) for words in self._reads(prefix)])


class Registers(FeatureClient):
    """Writes, deletes and reads places, and knows what each may hold. A place is (key,) for a
    string, and (key, field) for a field of a hash."""

    verbs = "SET", "DEL", "GET"

    def places(self):
        raise NotImplementedError

    def prepare(self):
        self.registers = {place: Register() for place in self.places()}

    def step(self):
        place = self.random.choice(list(self.registers))
        register, chance = self.registers[place], self.random.random()
        if chance < 0.4:
            value = b"%s %d\r\n\0\xff" % (self.name.encode(), next(self.numbers))
            register.write(value, lambda: self.ask(self.verbs[0], *place, value))
        elif chance < 0.5:
            register.write(None, lambda: self.ask(self.verbs[1], *place))
        else:
            self.wrong(place, register.compare(self.ask(self.verbs[2], *place)))

    def finish(self):
        for place, register in self.registers.items():
            self.wrong(place, register.compare(self.insist(self.verbs[2], *place)))


class BinaryKeys(Registers):
    rule = "BINARY"
    endings = [b" a b ", b"\r\n", b"\0", b"\xff\xfe", b"*?[a]\\", b"\"'%20%s", b"{}", b"{\0\n}",
               b"}{", BYTES[:123], b"k" * 3000]

    def places(self):
        return [(MARK + b"%d" % i + ending,) for i in range(6) for ending in self.endings]


class LargeKeys(Registers):
    """Hashes of 1.5 MB. A few of their fields change, and the others must stay."""

    rule, verbs = "LARGE", ("HSET", "HDEL", "HGET")
    keys = [MARK + b"large%d" % i for i in range(3)]
    fixed = {b"fixed%d" % i: b"%100d" % i for i in range(14000)}

    def places(self):
        return [(key, b"field%d" % i) for key in self.keys for i in range(20)]

    def prepare(self):
        super().prepare()
        flat = [word for pair in self.fixed.items() for word in pair]
        for key in self.keys:
            for at in range(0, len(flat), 2000):
                self.ask("HSET", key, *flat[at:at + 2000])

    def step(self):
        if self.random.random() < 0.7:
            return super().step()
        key = self.random.choice(self.keys)
        fields = self.random.sample(list(self.fixed), 10)
        self._compare(key, fields, self.ask("HMGET", key, *fields))

    def _compare(self, key, fields, values):
        if wrong := [f for f, value in zip(fields, values) if value != self.fixed[f]]:
            self.wrong(key, f"{len(wrong)} of {len(fields)} fields have changed, as {wrong[0]}")

    def finish(self):
        super().finish()
        for key in self.keys:
            self._compare(key, self.fixed, self.insist("HMGET", key, *self.fixed))


class KeptDatabase(Registers):
    """A prefix database. It has the same key names as the one that is flushed."""

    rule, database = "DATABASE", KEPT_DATABASE

    def places(self):
        return [(MARK + b"user%d" % i,) for i in range(40)]

    def finish(self):
        super().finish()
        wanted = {key for (key,), register in self.registers.items() if register.now != {None}}
        if differ := wanted ^ set(self.insist("KEYS", "*")):
            self.wrong("KEYS *", f"and GET disagree about {sorted(differ)[:8]}")


class FlushedDatabase(KeptDatabase):
    """FLUSHDB deletes key by key, so one that is refused may have deleted some before."""

    rule, database = "FLUSHDB", FLUSHED_DATABASE

    def step(self):
        if self.random.random() > 0.02:
            return super().step()
        try:
            self.ask("FLUSHDB")
        except Failed as e:
            for register in self.registers.values():
                register.now.add(None)
                register.late[None] += isinstance(e, Unknown)
            raise
        self.counts["flushes"] += 1
        for register in self.registers.values():
            register.now = {None}


class FlushedCache(FeatureClient):
    """In the cache, with blanks in half of its keys. A miss is always right. A value is wrong after
    a later write or flush_all, except while an agent is silent: see losses.py."""

    rule, pool = "FLUSHED", CACHE
    keys = [MARK + b"%d" % i + (b" \r\n\0" if i % 2 else b"") for i in range(40)]
    flush_every_s = 30  # seldom: the other clients of the cache need values to check

    def __init__(self, run, random):
        super().__init__(run, random)
        self.silences = run.losses.silences
        self.sent = {key: set() for key in self.keys}
        # Values whose writes were certain, and those of them that were certainly replaced.
        self.current, self.outdated = {}, {}
        self.next_flush = time.monotonic() + self.flush_every_s / 2

    def _agents_followed(self, since_ns):
        return all(end + STALE_S * self.slow * 1e9 < since_ns for _, end in self.silences)

    def _ask(self, request):
        def talk(conn):
            line = conn.send(request).line()
            size = int(line.split()[1]) + 2 if line.startswith(b"VA ") else 0
            return line + conn.exactly(size)
        reply = self.exchange(request, talk)
        if not reply.startswith((b"VA ", b"EN", b"HD", b"OK")):
            self.disconnect()
            raise Unknown(repr(reply))
        return reply

    @staticmethod
    def _spelling(key):
        """The key, and the flag that it needs."""
        return (base64.b64encode(key), b" b") if b" " in key else (key, b"")

    def step(self):
        began, key = time.monotonic_ns(), self.random.choice(self.keys)
        if time.monotonic() > self.next_flush:
            self.next_flush = time.monotonic() + 2
            self._ask(b"flush_all\r\n")
            self.next_flush += self.flush_every_s
            self.counts["flushes"] += 1
            if self._agents_followed(began):
                self.outdated.update(dict.fromkeys(self.current.values(), "flush_all"))
                self.current.clear()
        elif self.random.random() < 0.3:
            self._write(key, began)
        else:
            self._read(key)

    def _write(self, key, began):
        (name, flag), value = self._spelling(key), b"%d" % next(self.numbers)
        self.sent[key].add(value)
        self._ask(b"ms %s %d%s\r\n%s\r\n" % (name, len(value), flag, value))
        if self._agents_followed(began):
            if key in self.current:
                self.outdated[self.current[key]] = f"the write of {value}"
            self.current[key] = value

    def _read(self, key):
        began = time.monotonic_ns()
        reply = self._ask(b"mg %s%s v\r\n" % self._spelling(key))
        if not reply.startswith(b"VA ") or not self._agents_followed(began):
            return
        value = reply.split(b"\r\n")[1]
        if value in self.outdated:
            self.wrong(key, f"is {value} after {self.outdated[value]}")
        elif value not in self.sent[key]:
            self.wrong(key, f"is {value!r:.60}, which was never written to it")

    def finish(self):
        for key in self.keys:
            self.patiently(lambda: self._read(key))
