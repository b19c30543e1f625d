"""Finds servers that were flushed because of a quick restart, which must lose no pending delete."""

import json
import time

from gutter_judge import EMPTIED_S, TURN_S
from gutter_proxies import is_quick_restart

REPORT_S = 2  # between a decision of the coordinator and its effect on a host
# A flush may follow a loss this much later, if other servers have their turns first.
LATEST_S = EMPTIED_S + 2 * TURN_S
TRANSITION_ENDS = ("transition done", "transition undone")


def read_decisions(site):
    """The coordinators' log. Each entry gets "at", by the monotonic clock."""
    offset_s = time.time() - time.monotonic()
    entries = map(json.loads, site.ctl("log", "--json", "-n", "1000").splitlines())
    return [{**entry, "at": entry["time"] / 1000 - offset_s} for entry in entries]


def is_flush_for(decision, host):
    return decision["what"] in ("ejected", "emptied") and host.name in decision["why"].split()


class FlushJudge:
    def __init__(self, decisions, absences, slow):
        self.decisions, self.absences, self.slow = decisions, absences, slow

    def met_new_targets(self, absence):
        """True if keys began to move to other servers during the absence: a transition began, or a
        server was ejected during one. A transition after the flush does not count: the flushed
        server may return by it."""
        margin_s, is_moving = REPORT_S * self.slow, False
        for d in self.decisions:
            if is_flush_for(d, absence.host) and d["at"] > absence.began:
                break
            begins = d["what"] in ("transition begun", "returned")
            is_moving = (begins or is_moving) and d["what"] not in TRANSITION_ENDS
            if ((begins or (is_moving and d["what"] == "ejected"))
                    and absence.began - margin_s < d["at"] < absence.ended + margin_s):
                return True
        return False

    def must_keep_deletes(self, absence):
        return is_quick_restart(absence) and not self.met_new_targets(absence)

    def has_cause(self, host, when):
        return any(a.host is host and a.began < when < a.ended + LATEST_S * self.slow
                   and not self.must_keep_deletes(a) for a in self.absences)

    def judged_restarts(self):
        """Those after which findings() would report a flush."""
        return [a for a in self.absences
                if is_quick_restart(a) and not self.has_cause(a.host, a.ended)]

    def findings(self, hosts, journal):
        for d in self.decisions:
            for host in hosts:
                if is_flush_for(d, host) and not self.has_cause(host, d["at"]):
                    yield "FLUSHED", (f"{d['server']} at {journal.seconds(d['at']):.1f} s: "
                                      f"{d['why']}"), None, None
