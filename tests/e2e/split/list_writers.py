"""Clients on several hosts that append to one list in one database, and read its length.

RPUSH returns the element's position. So the list shows at the end whether an acknowledged write was
lost or ran twice, and a length below an acknowledged position is a stale read."""

import itertools
import threading
import time
from collections import Counter

from harness.clients.wire import decode
from harness.env import scaled, wait_for

KEY = "written"
OK = b"+OK\r\n"


class ListWriter(threading.Thread):
    """Connects again when the proxy closes its connection, and never repeats a write."""

    def __init__(self, group, name, proxy):
        super().__init__(daemon=True, name=name)
        self.group, self.proxy = group, proxy
        self.numbers = itertools.count()
        self.positions, self.refused = {}, set()
        self.errors, self.stale_reads = Counter(), []

    def run(self):
        while not self.group.ending.wait(0.02):
            try:
                with self.proxy.raw(timeout=scaled(60)) as c:
                    self.use(c)
            except (OSError, EOFError):
                self.errors["closed"] += 1

    def use(self, c):
        if not self.succeeds(c.resp("SELECT", self.group.database)):
            return
        while not self.group.ending.wait(self.group.pause):
            self.write(c)
            self.read(c)

    def succeeds(self, reply):
        if reply.startswith(b"-"):
            self.errors[reply.split()[0].decode()] += 1
        return not reply.startswith(b"-")

    def write(self, c):
        element = f"{self.name}:{next(self.numbers)}".encode()
        reply = c.resp("RPUSH", KEY, element)
        if self.succeeds(reply):
            self.positions[element] = decode(reply)
            with self.group.lock:
                self.group.length = max(self.group.length, decode(reply))
        elif reply.startswith(b"-TRYAGAIN"):
            self.refused.add(element)

    def read(self, c):
        acknowledged = self.group.length
        reply = c.resp("LLEN", KEY)
        if self.succeeds(reply) and decode(reply) < acknowledged:
            self.stale_reads.append((time.strftime("%T"), decode(reply), acknowledged))


class ListWriters:
    """One writer for each proxy. `pause`, in seconds between writes, may change at any time."""

    def __init__(self, world, proxies, database, pause=0.01):
        self.database, self.pause = database, pause
        self.length, self.lock, self.ending = 0, threading.Lock(), threading.Event()
        self.writers = [ListWriter(self, proxy.name, proxy) for proxy in proxies]
        world.add(self)
        for writer in self.writers:
            writer.start()

    def counts(self):
        """Each writer's acknowledged writes."""
        return [len(writer.positions) for writer in self.writers]

    def errors(self):
        return sum((Counter(dict(writer.errors)) for writer in self.writers), Counter())

    def wait_writes(self):
        before = self.counts()

        def have_written():
            now = self.counts()
            assert all(a > b for a, b in zip(now, before)), (before, now, self.errors())
            return True
        wait_for(have_written, 60, f"writes to database {self.database} through each host")

    def stored(self):
        with self.writers[0].proxy.raw() as c:
            selected, reply = c.resp_all([("SELECT", self.database), ("LRANGE", KEY, 0, -1)])
        assert selected == OK and reply.startswith(b"*"), (selected, reply)
        return decode(reply)

    def check(self):
        """The writers may go on meanwhile."""
        self.wait_writes()
        accounts = [(w, dict(w.positions), set(w.refused)) for w in self.writers]
        stored = wait_for(self.stored, 30, "the list")
        found = {element: position for position, element in enumerate(stored, 1)}
        where = f"database {self.database}"
        assert len(found) == len(stored), f"{where}: a write ran twice"
        for writer, positions, refused in accounts:
            lost = [element for element in positions if element not in found]
            assert not lost, f"{where}: {len(lost)} acknowledged writes are lost: {lost[:5]}"
            assert positions.items() <= found.items(), f"{where}: writes have changed places"
            assert not refused & found.keys(), f"{where}: a write ran in spite of -TRYAGAIN"
            assert not writer.stale_reads, f"{where}, {writer.name}: {writer.stale_reads[:5]}"
        assert set(self.errors()) <= {"closed", "-TRYAGAIN", "-UNCONFIRMED"}, self.errors()

    def stop(self):
        self.ending.set()
