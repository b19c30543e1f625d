"""Judges a run with a gutter. A change counts whether or not the cache acknowledged it.
README.md lists the times in which a value may be old all the same."""

from gutter_proxies import PROXY_ENDS, STOPPED, is_quick_restart
from unattended_judge import Judge

GUTTER_S = 30      # the default of `gutter_ms`; the longest life of a copy
SENT_S = 2         # from a server's return until a proxy has noticed it and sent its deletes
EMPTIED_S = 20     # from the loss of notes, or of the coordinator, until their server is ejected
TURN_S = 30        # servers with lost notes wait so long after each two of them
HELD_S = 20        # the keys of an ejected server stay with the gutter at most so long
RETURN_S = 6       # the keys of a server that returns during a transition are held at most so long
ENDS = ("dies", "is shut down", *PROXY_ENDS)


class GutterJudge(Judge):
    ONLY_ACKNOWLEDGED = False

    def __init__(self, application, actions, homes, flushes, counts, slow):
        super().__init__(application, actions.absences, counts, slow)
        self.breaks, self.homes, self.flushes = actions.breaks, homes, flushes
        self.sent_s, self.emptied_s = SENT_S * slow, EMPTIED_S * slow

    def awake(self, host, when):
        """A proxy needs its time to notice a return after a stall, or after a quick restart."""
        for a in self.absences:
            if (a.host is host and (a.how == "stalls" or is_quick_restart(a))
                    and a.began < when < a.ended + self.sent_s):
                return a.ended + self.sent_s
        return when

    def back_at(self, c):
        """When the proxy of this command uses the key's server again; None if it never stopped."""
        homes = self.homes.of(c)
        breaks, end = [b for b in self.breaks if b.server in homes], None
        for b in breaks:  # one may begin before the deletes of the last are sent
            noticed = self.awake(c.host, b.ended + self.sent_s)
            if b.began <= (end or c.late_at or c.ended) and c.began <= noticed:
                end = max(end or 0, noticed)
        return end

    def refused_until(self, write):
        """When the failure ended. A server whose keys are held is down until it has returned."""
        for d in self.flushes.decisions:
            if (d["what"] == "returned" and f"marked down (server {d['server']})" in write.text
                    and 0 < d["at"] - write.ended < RETURN_S * self.slow):
                return d["at"]
        return write.late_at or write.ended

    def sent_at(self, write):
        """When the key must be deleted, if the write was missed; otherwise when the write ended."""
        after_failure = self.awake(write.host, self.refused_until(write) + self.sent_s)
        return max(self.back_at(write) or 0, after_failure if write.failed else write.ended)

    def emptied_at(self, write):
        """As sent_at(), but later if the pending delete may be lost."""
        due = self.sent_at(write)
        lost = [a for a in self.absences if a.host is write.host and a.how in ENDS
                and write.began < a.ended and a.began < due
                and not self.flushes.must_keep_deletes(a)]
        if not lost:
            return due
        ejected = (lost[0].exited if lost[0].how == STOPPED else lost[0].began) + self.emptied_s
        for a in self.absences:
            if a.was_coordinator and lost[0].began < a.began < ejected:
                ejected = a.began + self.emptied_s
        homes = self.homes.of(write)
        others = [e.began for e in self.homes.ejections
                  if e.server not in homes and e.began > lost[0].began - TURN_S]
        for began in sorted(others)[1::2]:
            if began < ejected:
                ejected = max(ejected, began + TURN_S + self.emptied_s)
        return max(due, ejected)

    def was_unanswered(self, c):
        """Its proxy ended first, and may never have read the command."""
        return "closed" in (c.outcome, c.late) and any(
            a.host is c.host and a.how in ENDS and c.began < a.ended
            and a.began <= (c.late_at or c.ended) for a in self.absences)

    def was_at_gutter(self, c):
        homes = self.homes.of(c)
        return self.back_at(c) is not None or any(
            e.server in homes and -self.sent_s < c.began - e.began < HELD_S * self.slow
            for e in self.homes.ejections)

    def excuse(self, read, store, changes):
        binding = [c for c in changes if not self.had_no_session(c)]
        if self.had_no_session(read) or self.had_no_session(store) or not binding:
            return "old by a host without a session"
        binding = [c for c in binding if not self.was_unanswered(c)]
        if not binding:
            return "old by a change that no proxy answered"
        # A missed write may reach its server after all, until its own note removes it.
        for due, excuse in ((self.sent_at, "old before the deletes were sent"),
                            (self.emptied_at, "old after notes were lost")):
            if read.began < due(store) or all(read.began < due(c) for c in binding):
                return excuse
        # The clock of memcached ticks once a second.
        if (read.began - (store.late_at or store.ended) < GUTTER_S + 1
                and self.was_at_gutter(store) and self.was_at_gutter(read)):
            return "old as a copy"
        # A proxy has a note for each write that it has failed, so only other writes stay late.
        if "error" not in (store.outcome, store.late) and self.came_late(read, store, binding):
            return "old by a late write"
        return None
