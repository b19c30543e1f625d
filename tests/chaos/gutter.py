"""One run without an operator, of a cache with a gutter: all its options are defaults."""

import random
import time

from cache_application import PATIENCE_S, Application
from gutter_actions import GutterActions
from gutter_flushes import FlushJudge, read_decisions
from gutter_homes import Homes
from gutter_judge import GutterJudge
from gutter_proxies import KINDS, WITH_DELETES
from unattended import COLD, HOT, Unattended

ALL_KINDS_S = 180  # a run of this length has time for each kind of restart


class ClosingApplication(Application):
    """It closes the connection after a timeout, as Redis clients do."""

    def give_up(self, descriptor):
        command, _ = self.open.pop(descriptor)
        self.close(descriptor)
        self.end(command, "timeout")


class WithGutter(Unattended):
    ACTIONS = GutterActions

    def __init__(self, arguments, folder):
        super().__init__(arguments, folder)
        self.homes = Homes(arguments.build, HOT + COLD)
        self.decisions = []

    def pool_options(self):
        return self.arguments.set

    def patience_s(self):
        return PATIENCE_S[self.site.protocol]

    def take_status(self, pool):
        super().take_status(pool)
        self.homes.observe(time.monotonic(), self.site.ring, [e["server"] for e in pool["ejected"]])

    def application_class(self):
        return ClosingApplication if self.site.protocol == "redis" else Application

    def required_kinds(self):
        a = self.arguments
        is_wanted = "restarts" in a.only.split(",") if a.only else a.seconds >= ALL_KINDS_S
        return list(KINDS) if is_wanted else []

    def schedule(self):
        super().schedule()
        r, kinds = random.Random(f"restarts {self.arguments.seed}"), self.required_kinds()
        for i, kind in enumerate(r.sample(kinds, len(kinds))):
            at = (i + r.uniform(0.05, 0.4)) * self.arguments.seconds / 5
            self.steps.start(kind, self.actions.required_restart(random.Random(r.random()), kind),
                             at)

    def settle(self):
        stuck = super().settle()
        self.decisions = read_decisions(self.site)
        return stuck

    def findings(self, application):
        slow = self.arguments.slow
        flushes = FlushJudge(self.decisions, self.actions.absences, slow)
        judge = GutterJudge(application, self.actions, self.homes, flushes, self.counts, slow)
        self.counts["restarts that must not flush"] = len(flushes.judged_restarts())
        return [*judge.findings(), *flushes.findings(self.site.hosts, self.journal),
                *(("UNTESTED", f"no {kind}{WITH_DELETES}", None, None)
                  for kind in self.required_kinds() if not self.counts[kind + WITH_DELETES])]
