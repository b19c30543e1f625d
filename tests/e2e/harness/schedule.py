"""The order of the tests, and how pytest-xdist shares them among its workers.

The tests of slowest.txt start first, so that no worker begins a slow test when the others are done.
The other files are mixed, so that tests that wait run beside tests that compute.
"""

import zlib
from pathlib import Path

from xdist.scheduler import LoadScheduling

_LINES = (Path(__file__).parents[1] / "slowest.txt").read_text().splitlines()
RANKS = {name: rank for rank, name in enumerate(_LINES) if not name.startswith("#")}
LAST = len(_LINES)
# Neighbouring tests share the servers of their module, so a worker gets several at a time.
BATCH = 10
# The run ends with these folders. Their tests are short, so all workers finish together.
QUICK = ("memcached/", "routes/")


def rank(nodeid):
    """The test's place in slowest.txt, by its name or else by its file; LAST for all others."""
    name = nodeid.partition("[")[0].rpartition("/")[2]
    return RANKS.get(name, RANKS.get(name.partition("::")[0], LAST))


def place(nodeid):
    """The key by which tests are sorted. Those of one file stay together."""
    path = nodeid.partition("::")[0]
    return rank(nodeid), path.startswith(QUICK), zlib.crc32(path.encode())


class SmallBatches(LoadScheduling):
    """The standard scheduler gives a worker up to a hundred neighbouring tests, however slow."""

    def _send_tests(self, node, num):
        # A worker starts a test only when it knows the next one, so it must have two.
        missing = 2 - len(self.node2pending[node])
        if missing > 0 and self.pending:
            is_slow = rank(self.collection[self.pending[0]]) != LAST
            super()._send_tests(node, min(num, missing if is_slow else BATCH))
