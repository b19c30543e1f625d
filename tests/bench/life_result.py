"""The figures of one run of life.py: how they are counted, and their file."""

import json
import math
from pathlib import Path
from typing import NamedTuple

from cache_application import Application, Command
from cache_site import Break, Host
from life_application import closed_by_restart
from life_sessions import ActiveUsers, IdleUsers, LockSeekers
from life_stories import Story

# With more lag the agents are slow too, and a fleet fails more requests than on an idle machine.
LAG_MAX_S = 0.15


class Row(NamedTuple):
    story: str
    protocol: str
    workload: str

    def folder(self, out: Path, system: str) -> Path:
        return out / "_".join((*self, system))


class Result(NamedTuple):
    """README.md explains the figures. All but the times are counts."""
    seed: int
    requests: int
    failed: int
    hidden: int
    database: int
    stale: int
    last_stale_s: float | None  # None: no stale read came after a return
    old: int
    foreign: int
    crashes: int
    lag_s: float
    closed: int  # of `failed`
    stale_while_down: int  # of `stale`
    session_failed: int
    session_closed: int  # of `session_failed`
    active_lost: int
    idle_lost: int
    kept: int  # idle sessions whose server has kept its keys
    kept_lost: int
    granted_twice: int  # held locks whose server has kept its keys
    stale_when_cut_off: int  # of `stale`

    def all_failed(self) -> int:
        """Of look-aside clients and sessions, apart from connections that a restart has closed."""
        return self.failed - self.closed + self.session_failed - self.session_closed

    def percent(self, count: float) -> float:
        return 100 * count / self.requests

    def is_too_busy(self) -> bool:
        return self.lag_s > LAG_MAX_S


def save(result: Result, folder: Path) -> None:
    (folder / "result.json").write_text(json.dumps(result._asdict()) + "\n")


def load(folder: Path, seed: int) -> Result | None:
    """None if the folder has no result for these requests, or one with other figures."""
    try:
        figures = json.loads((folder / "result.json").read_text())
    except FileNotFoundError:
        return None
    is_usable = set(figures) == set(Result._fields) and figures["seed"] == seed
    return Result(**figures) if is_usable else None


def served_again(outage: Break, host: Host) -> float:
    """A proxy that is down at the end of an outage can send its deletes only after its start."""
    return next((r.ended for r in host.restarts if r.began <= outage.ended <= r.ended),
                outage.ended)


def seconds_after_return(read: Command, change: Command, breaks: list[Break]) -> float:
    """The return is the end of the break that the change met; if it met none, the last return
    before the read. Negative if the read came earlier, or the server never returned."""
    met = [served_again(b, change.host) for b in breaks if b.meets(change)]
    earlier = [b.ended for b in breaks if b.ended <= read.began]
    return read.began - max(met or earlier, default=math.inf)


def count_failed(commands: list[Command], hidden: int) -> int:
    """The fill after a hidden error mostly fails, too. That is one failed request, not two."""
    fills = sum(c.failed for c in commands if c.verb == "fill")
    return sum(c.failed for c in commands if c.verb != "fill") + max(hidden, fills)


def is_due_to_cut_host(story: Story, read: Command, changes: list[Command]) -> bool:
    """True if that host made the stale read, or acknowledged a change that the read has missed."""
    return any(c.host is story.cut_host and c.began >= story.verdict_due and not c.failed
               for c in (read, *changes))


def count(application: Application, active: ActiveUsers, idle: IdleUsers, seekers: LockSeekers,
          story: Story, counted_failures: int, seed: int) -> Result:
    """counted_failures: by the proxies' metrics, before the idle users have returned."""
    commands = application.commands()
    requests = [c for c in commands if c.verb != "fill"]
    seen = sum(c.outcome in ("error", "timeout")
               for c in commands + active.commands() + seekers.commands())
    hidden = max(0, counted_failures - seen)
    failed = count_failed(commands, hidden)
    stale = [(read, changes) for read, store, changes
             in application.wrong_replies(only_acknowledged=False) if store]
    # The pending delete is with the proxy that has taken the change.
    while_up = [(read, changes) for read, changes in stale
                if not any(c.host.was_restarting(read) for c in changes)]
    delays = [seconds_after_return(read, changes[0], story.breaks) for read, changes in while_up]
    kept = {key for key, server in idle.servers.items() if server not in story.killed}
    return Result(
        seed=seed, requests=len(requests), failed=failed, hidden=hidden,
        database=sum(c.verb == "get" and c.outcome != "hit" for c in requests),
        stale=len(stale), last_stale_s=max((s for s in delays if s >= 0), default=None),
        old=sum(any(not c.failed for c in changes) for _, changes in stale),
        foreign=sum(not store for clients in (application, active, idle)
                    for _, store, _ in clients.wrong_replies()),
        crashes=sum(len(p.own_ends) for p in application.site.programs()),
        lag_s=max(application.lag_s, active.lag_s),
        closed=failed - count_failed([c for c in commands if not closed_by_restart(c)], hidden),
        stale_while_down=len(stale) - len(while_up),
        session_failed=sum(c.failed for c in active.commands()),
        session_closed=sum(map(closed_by_restart, active.commands())),
        active_lost=len(active.lost), idle_lost=len(idle.lost),
        kept=len(kept), kept_lost=len(kept & idle.lost),
        granted_twice=sum(seekers.servers[key] not in story.killed for key in seekers.granted),
        stale_when_cut_off=sum(is_due_to_cut_host(story, *pair) for pair in stale))
