"""New boxes that are not ready for a store. An operator adds one by mistake: no key may move there, and
none may be deleted there, before somebody has put that right.

Each kind: spoil() makes an empty box like that. `complaint` is what the status has to say of it. mend()
puts it right, as an operator does who has read the status or who has seen the damage."""

import json
import time

import redis
from harness.checkers.judge import INF, Op, Violation
from odd_keys import COLLECTIONS
from settings import STORE

LABEL_KEY = b"twinring:label"


class Evicts:
    """Set up as a cache: it throws keys away when its memory is full. Then somebody notices."""
    complaint = "may evict keys"

    def __init__(self, box, random):
        self.box, self.policy = box, random.choice(["allkeys-lru", "allkeys-random"])

    def spoil(self):
        self.box.redis().config_set("maxmemory-policy", self.policy)

    def mend(self):
        # Memory runs out only now. A box that is full from the start refuses the first keys that move
        # there, so the transition waits and nothing is lost.
        server = self.box.redis()
        server.config_set("maxmemory", 1)
        server.config_set("maxmemory", 0)
        server.config_set("maxmemory-policy", "noeviction")
        return []


class WritesNothing:
    """It keeps its keys in memory only, until it loses power. Then somebody notices."""
    complaint = "writes nothing to disk"

    def __init__(self, box, random):
        self.box = box

    def spoil(self):
        self.box.redis().config_set("appendonly", "no")

    def mend(self):
        self.box.program.kill()
        self.box.program.start()  # with its configuration file, which is right
        return []


class InUse:
    """Another application has its data there, and nobody has told the operator of the store."""
    complaint = "the only cop"
    keys = [f"theirs:{i}" for i in range(200)]

    def __init__(self, box, random):
        self.box = box

    def spoil(self):
        self.box.redis().mset(dict.fromkeys(self.keys, "x"))

    def mend(self):
        """The application takes its data elsewhere. Is all of it still there?"""
        server, now = self.box.redis(), time.monotonic_ns()
        values = server.mget(self.keys)
        for key, value in zip(self.keys, values):
            if value is not None:
                server.delete(key)
        return [Violation("DELETED", key, f"another application's key is gone from {self.box.address}",
                          Op(now, INF, "GET", "OK", 0, 0, 0, []))
                for key, value in zip(self.keys, values) if value is None]


class OfAnotherCluster(InUse):
    """A server of a store with the same name and the same keys, as a staging cluster has. Our servers
    have these keys too, so only its label tells that they are not leftovers of ours."""
    complaint = "of another fleet"
    keys = [f"{kind}:{i}" for kind in COLLECTIONS for i in range(10)]
    label = json.dumps({"cluster": "staging", "pool": STORE, "server": "s0", "epoch": 1, "step": 0,
                        "ring": "0123456789abcdef"}).encode()

    def spoil(self):
        self.box.redis().set(LABEL_KEY, self.label)
        super().spoil()

    def mend(self):
        lost, server = super().mend(), self.box.redis()
        if server.get(LABEL_KEY) == self.label:
            server.delete(LABEL_KEY)
        return lost


# The order matters: seed 2 begins with the second kind, and mutations.py tries seeds 1 to 3 first.
KINDS = [Evicts, WritesNothing, InUse, OfAnotherCluster]


def is_empty(box):
    """It has no keys but ours."""
    try:
        return all(key == LABEL_KEY for key in box.redis().scan_iter(count=5000))
    except redis.RedisError:
        return False
