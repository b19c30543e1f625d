"""One run without an operator: a cache at default options has to go on by itself."""

import itertools
import json
import random
import socket
import threading
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

from cache_application import (Application, decode, describe, encode, key_names, store_all,
                               write_histories)
from cache_site import HOSTS, PROTOCOLS, TwinringSite, without_gutter
from network import run
from program import wait_until
from steps import Journal, Steps, command, until
from unattended_actions import CHANGES, Actions
from unattended_judge import Judge

# Hot keys show how long a key fails. Cold keys keep an old value for long. The ballast makes a
# move last long enough for a fault to meet it.
HOT, COLD, BALLAST = key_names(96, "hot"), key_names(1000, "cold"), key_names(60000, "ballast")
SETTLE_S = 60
SHOWN = 2  # histories that are printed for each rule


class Unattended:
    """The cache has no gutter."""

    ACTIONS = Actions

    def __init__(self, arguments, folder):
        self.arguments, self.folder, self.counts = arguments, folder, Counter()
        self.pool, self.coordinator, self.has_ended = None, "host0", False

    def pool_options(self):
        return without_gutter(self.arguments.build)

    def patience_s(self):
        return 1

    def application_class(self):
        return Application

    def findings(self, application):
        judge = Judge(application, self.actions.absences, self.counts, self.arguments.slow)
        return judge.findings()

    def take_status(self, pool):
        self.pool = pool

    def is_over(self):
        return time.monotonic() > self.journal.began + self.arguments.seconds

    def requests(self):
        r = random.Random(f"requests {self.arguments.seed}")
        hot = itertools.cycle([(key, (i + turn) % HOSTS) for turn in range(HOSTS)
                               for i, key in enumerate(HOT)])
        while not self.has_ended:
            for where in (next(hot), next(hot), next(hot), (r.choice(COLD), r.randrange(HOSTS))):
                yield r.choice(["get"] * 4 + ["set", "delete"]), *where
        yield from (("get", key, r.randrange(HOSTS)) for key in HOT + COLD)

    def start(self, name, r, delay=0):
        self.steps.start(name, getattr(self.actions, name)(random.Random(r.random())), delay)

    def schedule(self):
        a, r = self.arguments, random.Random(self.arguments.seed)
        weights = self.ACTIONS.FAULTS
        faults = (r.choices(list(weights), weights.values())[0] for _ in itertools.count())
        for names, pause_s in ((faults, 13), (itertools.cycle(r.sample(CHANGES, 3)), 32)):
            at = r.uniform(2, 12)
            while at < a.seconds:
                name, own = next(names), random.Random(r.random())
                if not a.only or name in a.only.split(","):
                    self.start(name, own, at)
                at += pause_s * r.uniform(0.3, 1.7) / a.pace

    def watch(self):
        """Keep the latest status, and write its changes into the journal."""
        def logged():
            return sum(path.stat().st_size for path in logs)
        last, logs = None, list(self.site.logs.glob("*-agent"))
        while True:
            before = logged()
            _, text = yield from command([*self.site.ctl_argv, "status", "-j"])
            try:
                status = json.loads(text)
                self.take_status(status["pools"][0])
                self.coordinator = status["coordinator"] or self.coordinator
                text = f"{self.summary()}; coordinator {status['coordinator']}"
            except (ValueError, LookupError):
                pass
            if text != last:
                self.journal.write(f"    status: {text}")
            last = text
            yield 0.3
            yield from until(lambda: logged() != before, 5)

    def refill(self):
        """Servers lose their ballast when they die, and a move of no keys would meet no fault."""
        while not self.is_over():
            for first in range(0, len(BALLAST), 2000):
                time.sleep(1)
                with suppress(OSError):
                    host = next(h for h in self.site.hosts if h.has_clients)
                    store_all(self.site, host, BALLAST[first:first + 2000])

    def summary(self):
        p = self.pool
        out = [e["server"] + "".join(f" ({w})" for w in ("returning", "quarantined") if e[w])
               for e in p["ejected"]]
        move = p["transition"] or {}
        return (f"{p['state']}, step {p['epoch']}.{p['step']}, {move.get('phase', 'stable')}"
                f"{' (paused)' * move.get('paused', False)}; out: {', '.join(out) or 'none'}")

    def keys_at(self, server, keys):
        with socket.create_connection(server.addr, 10) as s:
            for key in keys:
                s.sendall(encode(self.site.protocol, "get", key))
                data = b""
                while not (reply := decode("get", data)):
                    data += s.recv(4096) or b"\r\n"
                if reply[0] == "hit":
                    yield key

    def why_not_at_rest(self):
        p = self.pool
        if (p["transition"] or p["spec_version"] != p["applied_version"]
                or not all(e["quarantined"] for e in p["ejected"])):
            return self.summary()
        wanted = {str(s) for name, s in self.site.ring.items()
                  if name not in [e["server"] for e in p["ejected"]]}
        for host in self.site.hosts:
            keys = key_names(300, f"last{time.monotonic_ns()}")
            try:
                if not store_all(self.site, host, keys):
                    return f"writes fail at {host.name}"
                used = {str(s) for s in self.site.servers if any(self.keys_at(s, keys))}
            except OSError as e:
                return f"{host.name} or a server does not answer: {e}"
            if used != wanted:
                return f"{host.name} writes to {sorted(used)}, not to {sorted(wanted)}"
        return None

    def settle(self):
        """Returns what is still wrong 60 s after the longest back-off, or None."""
        self.journal.write("all hosts and servers return")
        returned = back_off = time.time()
        self.steps.run_until(time.monotonic() + 10)  # votes on the last faults
        while True:
            back_off = max([back_off, *((e["until"] or 0) / 1000 for e in self.pool["ejected"]
                                        if not e["quarantined"]
                                        and e["since"] / 1000 < returned + 15)])
            why = self.why_not_at_rest()
            if not why or time.time() > back_off + SETTLE_S * self.arguments.slow:
                self.journal.write("not at rest" if why else "at rest")
                return why
            self.steps.run_until(time.monotonic() + 2)

    def explain(self, findings, application):
        rules = Counter()
        for rule, text, first, last in findings:
            rules[rule] += 1
            if rules[rule] <= SHOWN:
                print(f"{rule}: {text}")
            if rules[rule] <= SHOWN and first:
                history = list(enumerate(application.history[first.key]))
                begin, end = (next(i for i, c in history if c is one) for one in (first, last))
                part = history[max(0, begin - 3):end + 3]
                pieces = [part] if len(part) <= 30 else [part[:15], part[-15:]]
                print("     ...\n".join(describe(piece, self.journal) for piece in pieces))
        for name in ("journal", "decisions"):
            print(f"--- {name}\n{(self.site.logs / name).read_text()}")
        print(f"{self.site.protocol}:", ", ".join(f"{n} {rule}" for rule, n in rules.items()))

    def run(self):
        a = self.arguments
        run("ip", "link", "set", "lo", "up")
        site = self.site = TwinringSite(Path(self.folder), PROTOCOLS[a.seed % 2])
        site.start(a.build, self.pool_options())
        application = self.application_class()(site, HOT + COLD, self.requests(), self.patience_s())
        wait_until(lambda: store_all(site, site.hosts[0], BALLAST), 120, "a full cache")
        self.take_status(site.status()["pools"][0])
        self.journal = Journal(site.logs / "journal")
        self.journal.write(f"{site.protocol}; the clock says {time.strftime('%T')}"
                           f".{int(time.time() % 1 * 1000):03}")
        self.steps, self.actions = Steps(self.journal), self.ACTIONS(self)
        self.steps.start("status", self.watch())
        self.schedule()
        application.start()
        threading.Thread(target=self.refill, daemon=True).start()
        self.steps.run_until(self.journal.began + a.seconds)
        stuck = self.settle()
        self.has_ended = True
        application.finish()
        (site.logs / "decisions").write_text(site.account())
        site.close()
        write_histories(application, self.journal, HOT + COLD)
        findings = self.findings(application)
        findings += [("STUCK", stuck, None, None)] * bool(stuck)
        findings += [("ENDED", f"{p.name}, with {p.own_ends}", None, None)
                     for p in site.programs() if p.own_ends]
        (site.logs / "violations").write_text("".join(f"{f[0]}: {f[1]}\n" for f in findings))
        if findings:
            self.explain(findings, application)
        commands = application.commands()
        return {**self.counts, "requests": len(commands), "violations": len(findings),
                "hits": sum(c.outcome == "hit" for c in commands),
                "failed": sum(c.failed for c in commands)}
