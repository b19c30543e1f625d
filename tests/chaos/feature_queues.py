"""Clients that use the store as job queues do: scripts, blocking pops, and streams with groups."""

import time

from feature_client import MARK, FeatureClient, Refused, Tokens, Unknown


class Scripts(FeatureClient):
    """Queues as BullMQ has them: KEYS names the lists, and the script makes up each job's key."""

    rule, pause_s = "SCRIPT", 0.05
    ADD = """redis.call('HSET', ARGV[1] .. ARGV[2], 'data', ARGV[3])
        return redis.call('RPUSH', KEYS[1], ARGV[2])"""
    TAKE = """local id = redis.call('LMOVE', KEYS[1], KEYS[2], 'LEFT', 'RIGHT')
        if not id then return nil end
        local job = ARGV[1] .. id
        return {id, redis.call('HINCRBY', job, 'tries', 1), redis.call('HGET', job, 'data')}"""
    REMOVE = """return {redis.call('LREM', KEYS[2], 0, ARGV[2]),
        redis.call('DEL', ARGV[1] .. ARGV[2])}"""

    class Queue:
        def __init__(self, number):
            self.prefix = MARK + b"{jobs%d}:" % number
            self.lists = self.prefix + b"wait", self.prefix + b"done"
            self.jobs, self.taken, self.removed = Tokens(), [], set()

    def prepare(self):
        self.queues = [self.Queue(i) for i in range(12)]

    def _script(self, text, queue, *arguments):
        return self.ask("EVAL", text, 2, *queue.lists, queue.prefix, *arguments)

    def step(self):
        action = self.random.choices([self._add, self._take, self._remove], [5, 4, 2])[0]
        action(self.random.choice(self.queues))

    def _add(self, queue):
        job = next(self.numbers)
        queue.jobs.add(job, lambda: self._script(self.ADD, queue, job, f"data of {job}"))

    def _take(self, queue):
        got = self._script(self.TAKE, queue)
        if got:
            job = int(got[0])
            if job not in queue.jobs.maybe or got[1:] != [1, b"data of %d" % job]:
                self.wrong(queue.prefix, f"job {job} was taken as [tries, data] = {got[1:]}")
            queue.jobs.sure.add(job)
            queue.taken.append(job)

    def _remove(self, queue):
        if not queue.taken:
            return
        job = queue.taken[0]
        try:
            got = self._script(self.REMOVE, queue, job)
        except Unknown:
            queue.jobs.sure.discard(queue.taken.pop(0))
            raise
        if got != [1, 1]:
            self.wrong(queue.prefix, f"removing job {job} found [in its list, its key] = {got}")
        queue.jobs.sure.discard(job)
        queue.jobs.maybe.discard(job)
        queue.removed.add(queue.taken.pop(0))

    def finish(self):
        for queue in self.queues:
            waiting, done = ([int(job) for job in self.insist("LRANGE", key, 0, -1)]
                             for key in queue.lists)
            self.wrong(queue.prefix, queue.jobs.compare(waiting + done))
            if again := set(queue.taken) & set(waiting):
                self.wrong(queue.prefix, f"jobs that were taken wait again: {sorted(again)[:8]}")
            for job in [*waiting, *done, *queue.removed]:
                key = queue.prefix + b"%d" % job
                wanted = [b"data of %d" % job, b"1" if job in done else None]
                got = self.insist("HMGET", key, "data", "tries")
                if got != ([None, None] if job in queue.removed else wanted):
                    self.wrong(key, f"[data, tries] = {got}; removed: {job in queue.removed}")


class Popper(FeatureClient):
    """Waits for elements of several queues, which are on different servers."""

    rule, pause_s = "POP", 0.17  # about as fast as the pusher: queues are empty at times
    queues = [MARK + b"queue%d" % i for i in range(6)]

    def prepare(self):
        self.popped = []  # (queue, element, when)
        self.pops = []  # (queues, began, ended)

    def step(self):
        queues, began = self.random.sample(self.queues, 3), time.monotonic()
        try:
            got = self.ask("BRPOP", *queues, "0.5")
        finally:
            self.pops.append((queues, began, time.monotonic()))
        if got:
            self.popped.append((got[0], int(got[1]), time.monotonic()))

    def finish(self):
        """Pusher judges."""


class OtherPopper(Popper):
    pass


class Pusher(FeatureClient):
    """Fills the queues of the poppers. Each element is popped once or is still there. Only a pop
    with an unknown outcome may lose one, and only a pop that a power cut undoes may repeat one."""

    rule = "POP"

    def __init__(self, run, random, poppers):
        super().__init__(run, random)
        self.poppers, self.power_cuts = poppers, run.power_cuts
        self.pushed = {queue: Tokens() for queue in Popper.queues}

    def step(self):
        queue, token = self.random.choice(Popper.queues), next(self.numbers)
        self.pushed[queue].add(token, lambda: self.ask("LPUSH", queue, token))

    def _undone_pops(self, queue, found):
        """Yields each element that was next in line for a pop when the power failed. The primary
        may have answered that pop, and no disk has it. A plain server repeats that element too."""
        for began, ended in self.power_cuts:
            count = sum(queue in queues and since <= ended and began <= until
                        for popper in self.poppers for queues, since, until in popper.pops)
            earlier = {t for popper in self.poppers for q, t, when in popper.popped
                       if q == queue and when < began}
            yield from sorted(set(found) - earlier)[:count]

    def finish(self):
        lost = []
        for queue, tokens in self.pushed.items():
            found = [t for popper in self.poppers for q, t, _ in popper.popped if q == queue]
            found += map(int, self.insist("LRANGE", queue, 0, -1))
            for token in self._undone_pops(queue, found):
                if found.count(token) > 1:
                    self.note(f"a power cut has repeated {token} of {queue!r}")
                    found.remove(token)
            lost += tokens.sure - set(found)
            tokens.sure &= set(found)
            self.wrong(queue, tokens.compare(found))
        failed = sum(popper.counts["Unknown"] for popper in self.poppers)
        self.note(f"{len(lost)} elements are lost, {failed} pops failed")
        if len(lost) > failed:
            self.wrong("queues", f"{len(lost)} elements are lost, but only {failed} pops failed: "
                       f"{sorted(lost)[:20]}")


class Mover(FeatureClient):
    """BLMOVE keeps each element in one of two lists, so no error excuses a loss."""

    rule = "BLMOVE"

    def prepare(self):
        self.queues = {MARK + b"{reliable%d}:" % i: (Tokens(), set()) for i in range(8)}

    def step(self):
        prefix = self.random.choice(list(self.queues))
        tokens, moved = self.queues[prefix]
        if self.random.random() < 0.55:
            token = next(self.numbers)
            tokens.add(token, lambda: self.ask("LPUSH", prefix + b"wait", token))
        elif got := self.ask("BLMOVE", prefix + b"wait", prefix + b"done", "RIGHT", "LEFT", "0.2"):
            if int(got) in moved:
                self.wrong(prefix, f"element {int(got)} came twice")
            moved.add(int(got))

    def finish(self):
        for prefix, (tokens, moved) in self.queues.items():
            waiting, done = ([int(t) for t in self.insist("LRANGE", prefix + name, 0, -1)]
                             for name in (b"wait", b"done"))
            self.wrong(prefix, tokens.compare(waiting + done))
            if missing := moved - set(done):
                self.wrong(prefix, f"moved, but not in the second list: {sorted(missing)[:8]}")


class Streams(FeatureClient):
    """A consumer group gets each entry once, and the entry is pending until it is acknowledged."""

    rule, pause_s = "GROUP", 0.06

    class Stream:
        def __init__(self, number):
            self.key, self.tokens = MARK + b"stream%d" % number, Tokens()
            self.delivered = set()  # ids of entries, as in the next two
            self.pending, self.acknowledged = set(), set()

    def prepare(self):
        self.streams = [self.Stream(i) for i in range(8)]
        for stream in self.streams:
            self.ask("XGROUP", "CREATE", stream.key, "g", "0", "MKSTREAM")

    def step(self):
        action = self.random.choices([self._add, self._read, self._acknowledge, self._look],
                                     [4, 3, 4, 1])[0]
        action(self.random.choice(self.streams))

    def _add(self, stream):
        token = next(self.numbers)
        stream.tokens.add(token, lambda: self.ask("XADD", stream.key, "*", "t", token))

    def _read(self, stream):
        got = self.ask("XREADGROUP", "GROUP", "g", self.random.choice(["ann", "bob"]), "COUNT", 2,
                       *self.random.choice([(), ("BLOCK", 100)]), "STREAMS", stream.key, ">")
        for entry, (_, token) in got[0][1] if got else []:
            if entry in stream.delivered:
                self.wrong(stream.key, f"entry {entry} was delivered twice")
            stream.tokens.sure.add(int(token))
            stream.delivered.add(entry)
            stream.pending.add(entry)

    def _acknowledge(self, stream):
        if not stream.pending:
            return
        entry = self.random.choice(sorted(stream.pending))
        stream.pending.discard(entry)
        try:
            count = self.ask("XACK", stream.key, "g", entry)
        except Refused:
            stream.pending.add(entry)
            raise
        if count != 1:
            self.wrong(stream.key, f"entry {entry} was delivered, but is not pending")
        stream.acknowledged.add(entry)

    def _look(self, stream, ask=None):
        """Check the pending entries. One that a failed read took counts as delivered now."""
        found = {e[0] for e in (ask or self.ask)("XPENDING", stream.key, "g", "-", "+", 100000)}
        if missing := stream.pending - found:
            self.wrong(stream.key, f"no longer pending: {sorted(missing)[:8]}")
        if again := stream.acknowledged & found:
            self.wrong(stream.key, f"acknowledged, but pending: {sorted(again)[:8]}")
        stream.pending = (stream.pending & found) | (found - stream.delivered)
        stream.delivered |= found

    def finish(self):
        for stream in self.streams:
            for entry, _ in (self.insist("XREADGROUP", "GROUP", "g", "ann", "STREAMS", stream.key,
                                         ">") or [[None, []]])[0][1]:
                if entry in stream.delivered:
                    self.wrong(stream.key, f"entry {entry} was delivered twice")
            self._look(stream, self.insist)
            entries = self.insist("XRANGE", stream.key, "-", "+")
            self.wrong(stream.key, stream.tokens.compare([int(t) for _, (_, t) in entries]))
            if skipped := {entry for entry, _ in entries} - stream.delivered:
                self.wrong(stream.key, f"the group never got {sorted(skipped)[:8]}")
