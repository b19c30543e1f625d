"""The bounds that the figures of life.py must keep. README.md lists them."""

from collections.abc import Iterator
from typing import NamedTuple

from life_result import Result, Row
from life_stories import STORIES

STALE_MAX, LAST_STALE_MAX_S = 10, 2
DATABASE_FACTOR = {"even": 1.5, "zipf": 1.25}
MARGIN_PERCENT = 1


class Bound(NamedTuple):
    name: str
    figure: float
    limit: float | None  # None: the result of a peer is missing

    def holds(self) -> bool:
        return self.limit is not None and self.figure <= self.limit


def with_gutter(row: Row, we: Result, peers: dict[str, Result]) -> Iterator[Bound]:
    nutcracker, plain = peers.get("nutcracker"), peers.get("plain")
    plot = STORIES[row.story]
    # nutcracker fails fewer requests than plain servers, but grants locks twice and reads stale.
    yield Bound("all failed", we.all_failed(),
                max(nutcracker.all_failed(), plain.all_failed()) if nutcracker and plain else None)
    if plot.hosts_disagree:
        yield Bound("stale when cut off", we.stale_when_cut_off, 0)
        control = peers.get("no-gutter")
        yield Bound("stale", we.stale, max(STALE_MAX, control.stale) if control else None)
    else:
        yield Bound("stale", we.stale - we.stale_while_down, STALE_MAX)
        yield Bound("last stale, s", we.last_stale_s or 0, LAST_STALE_MAX_S)
    limit = int(DATABASE_FACTOR[row.workload] * nutcracker.database) if nutcracker else None
    yield Bound("database", we.database, limit)
    if plot.is_short:
        yield Bound("kept lost", we.kept_lost, 0)
        yield Bound("granted twice", we.granted_twice, 0)
    if plot.is_stall:
        yield Bound("active lost", we.active_lost, 0)


def without_gutter(row: Row, we: Result, peers: dict[str, Result]) -> Iterator[Bound]:
    if STORIES[row.story].has_margin and row.workload == "even":
        they, margin = peers.get("nutcracker"), we.requests * MARGIN_PERCENT // 100
        yield Bound("failed", we.failed, they.failed + margin if they else None)
        yield Bound("database", we.database, they.database + margin if they else None)
    yield Bound("old", we.old, 0)


BOUNDS = {"default": with_gutter, "no-gutter": without_gutter}
