"""One run: the system is built, used and disturbed; then it is judged."""

import itertools
import json
import os
import random
import re
import time
from collections import Counter
from pathlib import Path

import caching_actions
import faults
import operator_actions
import replica_actions
import unfit_boxes
from clients import LONG_TTL_MS, Clients
from ending import come_to_rest, help_pool, look_at_store, mend
from explanation import explain
from features import Features
from harness.checkers.judge import INF, Violation
from losses import Losses
from memory import MemoryWatch
from odd_keys import OddKeys
from settings import (BOXES, BOXES_AT_START, CACHE, CACHING_OPTIONS, EVICTING_OPTIONS,
                      FEATURE_OPTIONS, OWN_OPTIONS, POOL_OPTIONS, REPLICA_OPTIONS, SERVER_NAMES,
                      SINGLE_OPTIONS, STORE, VALUE_MAX)
from steps import ALWAYS, Journal, Steps
from system import System

# Seconds between two actions, on average. With more faults the ring would hardly change: then most of
# what can go wrong is not met.
OPERATOR_EVERY, FAULT_EVERY = 6, 5
REST_S = 120


def in_turn(items, number):
    """The list, beginning at another item for each number. A few seeds in a row then try every way
    to begin a run; left to chance, nine of them can miss one."""
    at = number % len(items)
    return items[at:] + items[:at]


class Chaos:
    def __init__(self, arguments, folder, tools):
        self.arguments, self.folder = arguments, folder
        self.random = random.Random(arguments.seed)
        self.counts, self.first_s = Counter(), INF
        self.losses = Losses(arguments.slow)
        shifted = None if arguments.replicas else self._box_with_wrong_clock()
        self.write_copies_min = 1 + arguments.seed % 2  # with --replicas
        self.power_cuts = []  # (began, ended) of the kills, if the primary loses its newest writes
        self.system = System(folder, arguments.build, tools / "chaos/relay",
                             old_build=os.environ.get("OLD_BUILD"), shifted_box=shifted,
                             replicas=arguments.replicas, caching=arguments.caching,
                             evicting=arguments.evicting)
        self.journal = Journal(f"{folder}/log/journal")
        if shifted:
            box = self.system.boxes[STORE][shifted[0]]
            self.journal.write(f"{ALWAYS}the clock of {box.address} is wrong by {shifted[1]} s")
        self.steps = Steps(self.journal)
        # The judge of histories allows no old value, so with replicas it needs confirmed reads.
        only_writes = arguments.caching and arguments.replicas
        self.clients = {pool: Clients(tools / "e2e/load", pool, self.system.hosts,
                                      f"{folder}/log", arguments.seed, arguments.rate,
                                      int(6000 * arguments.slow), only_writes,
                                      arguments.evicting and pool == CACHE)
                        for pool in (CACHE, STORE)}
        self.reserved = set()  # names of programs and addresses of boxes that somebody is at
        self.features = Features(self)
        self.memory = MemoryWatch(list(self.system.programs()))
        self.unfit = itertools.cycle(in_turn(unfit_boxes.KINDS, arguments.seed // 2))
        self.restored = 0      # when ZooKeeper came back from its backup
        self.seen = []         # violations that were seen at boxes of the store during the run

    def _box_with_wrong_clock(self):
        """(number of a Redis box, seconds), or None: in most runs all clocks are right."""
        seconds = self.random.choice([0, 0, 0, 2 * LONG_TTL_MS // 1000, -1800])
        return (self.random.randrange(BOXES), seconds) if seconds else None

    # --- the schedule: a function of the seed ------------------------------------------------------

    def _actor(self, kind):
        return kind(self, random.Random(self.random.random()))

    def plan(self):
        """Start every action at its time."""
        end = self.arguments.seconds - 5
        only = set(filter(None, self.arguments.only.split(",")))
        # These need a store at rest, which it seldom is later on.
        first = in_turn(operator_actions.NEED_REST, self.arguments.seed)[0]
        actor = self._actor(operator_actions.Operator)
        tables = ((OPERATOR_EVERY, operator_actions.ACTIONS, operator_actions.Operator),
                  (FAULT_EVERY, faults.ACTIONS, faults.Faults))
        if self.arguments.replicas:
            tables = ((OPERATOR_EVERY, replica_actions.OPERATOR_ACTIONS, replica_actions.ReplicaOperator),
                      (FAULT_EVERY, replica_actions.FAULT_ACTIONS, replica_actions.ReplicaFaults))
        elif not only or first.__name__ in only:
            self.steps.start(first.__name__, first(actor, STORE))
        if self.arguments.caching:
            tables += caching_actions.tables(operator=tables[0][2])
        pools = [CACHE] if self.arguments.evicting else [CACHE, STORE, STORE]
        for every, table, kind in tables:
            every /= self.arguments.pace
            at = self.random.uniform(0, every)
            while at < end:
                action = self.random.choices([a for _, a in table], [w for w, _ in table])[0]
                arguments = [self.random.choice(pools)] \
                    if issubclass(kind, operator_actions.Operator) else []
                actor = self._actor(kind)
                if not only or action.__name__ in only:
                    self.steps.start(action.__name__, action(actor, *arguments), at)
                at += self.random.uniform(0.3, 1.7) * every

    def watch(self, until):
        """See to pools that wait for an operator."""
        operator = self._actor(operator_actions.Operator)
        waiting = Counter()
        while time.monotonic() < until:
            yield 1.5
            doc = yield from operator.ask_json("status")
            for status in doc["pools"] if doc else []:
                pool = status["pool"]
                stuck = status["ejected"] or (status["transition"] or {}).get("paused")
                waiting[pool] = waiting[pool] + 1 if stuck else 0
                if waiting[pool] > 12:
                    waiting[pool] = 0
                    yield from help_pool(self.system, operator, pool, status)

    # --- the run -------------------------------------------------------------------------------------

    def make_pools(self):
        system = self.system
        self._must("--timeout", "60", "init")
        for pool in (CACHE, STORE):
            is_single = pool == STORE and self.arguments.single
            count = 1 if is_single else BOXES_AT_START
            names = self.random.sample(SERVER_NAMES, count)
            boxes = self.random.sample(system.boxes[pool], count)
            if pool == STORE:
                self.boxes_at_start = boxes
            options = {name: value for name, value, _ in POOL_OPTIONS} | OWN_OPTIONS[pool]
            has_replicas = pool == STORE and self.arguments.replicas
            options["servers"] = json.dumps([b.server(n) if has_replicas else f"{b.address}:1 {n}"
                                             for b, n in zip(boxes, names)])
            if pool == CACHE and self.arguments.evicting:
                options |= EVICTING_OPTIONS
            if has_replicas:
                options |= REPLICA_OPTIONS | {"write_copies_min": self.write_copies_min}
            if is_single:
                options |= SINGLE_OPTIONS
            if pool == STORE and not has_replicas and self.random.random() < 0.2:
                self._import(options)
            else:
                self._must("pool", "add", pool, *[f"{k}={v}" for k, v in options.items()])
            more = FEATURE_OPTIONS[pool] | (
                {} if os.environ.get("OLD_BUILD") else {"moving.value_max": VALUE_MAX})
            if is_single:
                more = {k: v for k, v in more.items() if not k.startswith("databases.")}
            if pool == STORE and self.arguments.caching:
                more |= CACHING_OPTIONS
            self._must("pool", "set", pool, *[f"{k}={v}" for k, v in more.items()])
        left = self._finish(come_to_rest(system, self._actor(operator_actions.Operator), 60))
        if left:
            raise RuntimeError(f"the pools did not start: {left}")

    def _import(self, options):
        """The store comes from a nutcracker.yml, as it was: nobody has said `mode`."""
        path = f"{self.folder}/nutcracker.yml"
        with open(path, "w") as f:
            json.dump({STORE: {"listen": "127.0.0.1:6379", "hash": "fnv1a_64", "redis": True,
                               "distribution": "ketama", "auto_eject_hosts": False, "hash_tag": "{}",
                               "timeout": 1000, "servers": json.loads(options["servers"])}}, f)
        self._must("import", path)
        self._must("pool", "set", STORE, *[f"{name}={value}" for name, value, _ in POOL_OPTIONS])

    def _must(self, *words):
        code, text = self.system.ctl(*words)
        if code:
            raise RuntimeError(f"twinringctl {' '.join(words)}: {text}")

    def _finish(self, action):
        """Run one action alone, and return what it returns."""
        while True:
            try:
                time.sleep(next(action))
            except StopIteration as e:
                return e.value

    def run(self):
        """The figures of this run; violations are printed."""
        self.make_pools()
        time.sleep(2)  # the proxies have the pools
        self.odd_keys = OddKeys(self.system.hosts[0].proxy_addr(STORE), self.boxes_at_start)
        for clients in self.clients.values():
            clients.start()
        self.features.start()
        began = time.monotonic()
        self.plan()
        if self.arguments.watch_memory:
            # One host lives as long as the run.
            self.reserved |= {self.system.hosts[0].proxy.name, self.system.hosts[0].agent.name}
            self.steps.start("memory", self.memory.watch(
                lambda: time.monotonic() < began + self.arguments.seconds))
        self.steps.start("watch", self.watch(began + self.arguments.seconds))
        self.steps.run_until(began + self.arguments.seconds + 90)
        self.journal.write("the end: everything is mended")
        mend(self.system)
        left = self.end()
        self.counts["ring changes"] = self.logged(r": pool \S+: transition (?:done|undone):")
        if self.arguments.replicas:
            self.counts["promotions"] = self.logged(r": pool \S+: promoted\b")
        if self.arguments.caching:
            self.counts["aborts"] = self.logged(rf": pool {STORE}: transition undone:")
            self.counts["ejections"] = self.logged(rf": pool {STORE}: eject")
        if self.arguments.evicting:
            self.counts["evictions"] = sum(box.redis().info()["evicted_keys"]
                                           for box in self.system.boxes[CACHE])
            self.counts["violations"] += self.counts["evictions"] == 0
        for pool in self.clients:
            self.counts["violations"] += self.judge(pool, left.get(pool))
        times = self.features.judge()
        self.counts["violations"] += len(times)
        self.first_s = min([self.first_s, *times])
        for v in [*self.memory.growing(), *self.broken_programs()]:
            self.counts["violations"] += 1
            print(f"--- {v.key}: {v.rule}: {v.text}")
        return dict(self.counts, first_s=self.first_s if self.first_s < INF else None)

    def end(self):
        """Come to rest, and stop the clients. What is not at rest, by pool."""
        operator = self._actor(operator_actions.Operator)
        left = self._finish(come_to_rest(self.system, operator, REST_S * self.arguments.slow))
        time.sleep(3)  # clients read at rest, too
        for clients in self.clients.values():
            self.counts["requests"] += clients.stop()["ops"]
        self.counts["requests"] += self.features.stop()
        return left

    def broken_programs(self):
        """Proxies and agents that ended though nobody had told them to, or that a sanitizer blames."""
        blame = re.compile(r"(ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|runtime error: ).*")
        for program in (p for host in self.system.hosts for p in (host.proxy, host.agent)):
            program.note_own_end()
            if program.own_ends:
                yield Violation("ENDED", program.name, f"by itself, status {program.own_ends}", None)
            found = blame.search(Path(program.log).read_text(errors="replace"))
            if found:
                yield Violation("SANITIZER", program.name, found[0][:200], None)

    def logged(self, pattern):
        """How often the coordinators have logged this."""
        return sum(len(re.findall(pattern, Path(h.agent.log).read_text(errors="replace")))
                   for h in self.system.hosts)

    def judge(self, pool, why_not_at_rest):
        """Explain what is wrong with a pool; the number of violations."""
        found = [Violation("STUCK", pool, why_not_at_rest, None)] if why_not_at_rest else []
        clients = self.clients[pool]
        history = clients.history()
        if pool == STORE:
            found += self.seen
            found += look_at_store(self.system, history, self.losses)
            found += self.odd_keys.missing(self.system.hosts[-1].proxy_addr(STORE))
        judged = history.judge(self.losses.terms(clients, LONG_TTL_MS))
        wrong = [v for v in judged if not self.losses.allows(pool, v)]
        self.counts["allowed stale reads"] += len(judged) - len(wrong)
        found += wrong
        if found:
            explain(pool, found, history, self.journal)
        times = [self.journal.seconds(v.op.begin / 1e9) for v in found if v.op]
        self.first_s = min([self.first_s, *times])
        return len(found)
