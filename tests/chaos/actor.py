"""What operators and faults have in common."""

import json
import os
import tempfile
import time
from contextlib import contextmanager, nullcontext

from network import ZOOKEEPER_IP
from settings import STORE
from steps import command


class Actor:
    """Whoever does something to the system. `random` is its own: what it does depends on the seed."""

    def __init__(self, run, random):
        self.run, self.random = run, random
        self.system, self.journal, self.losses = run.system, run.journal, run.losses
        self.counts, self.reserved = run.counts, run.reserved

    @contextmanager
    def reserve(self, *names):
        """Nobody else touches these meanwhile. Check free() before."""
        self.reserved.update(names)
        try:
            yield
        finally:
            self.reserved.difference_update(names)

    def free(self, *names):
        return not self.reserved.intersection(names)

    def ctl(self, *words):
        """(exit status, output) of a command that changes something."""
        code, text = yield from command(self.system.ctl_arguments(*words))
        self.counts["operations"] += 1
        if "unknown command" in text:
            self.counts["unknown commands"] += 1
        what = " ".join(map(str, words))
        self.journal.write(f"operator: {what[:300]} -> {code}: {text.strip()[:200]}")
        return code, text

    def ask(self, *words):
        """The answer to a question; "" without one."""
        code, text = yield from command(self.system.ctl_arguments(*words))
        return text if code in (0, 1) else ""

    def ask_json(self, *words):
        """The same, read as JSON; None without an answer."""
        text = yield from self.ask(*words, "-j")
        try:
            return json.loads(text)
        except ValueError:
            return None

    def is_out(self, box):
        """A box of the store: neither what is in force nor what is wanted names the box. Nobody asks the
        tree that before agents have put back what a backup did not have."""
        if time.monotonic() - self.run.restored < 45 * self.run.arguments.slow:
            return False
        status = yield from self.ask("status", STORE, "-j")
        wanted = yield from self.ask("pool", "show", STORE)
        in_force = yield from self.ask("export", STORE)
        try:
            at_rest = json.loads(status)["pools"][0]["state"] == "ok"
        except (ValueError, LookupError):
            return False
        return at_rest and wanted and in_force and not any(
            copy.address in wanted + in_force for copy in self.system.copies_of(box))

    def file_with(self, text):
        """The path of a new file."""
        number, path = tempfile.mkstemp(dir=self.system.folder)
        with os.fdopen(number, "w") as f:
            f.write(text)
        return path

    def cut(self, host, ip, direction, seconds):
        """Nothing gets through between the host and this address meanwhile."""
        with self.silent_agent() if ip == ZOOKEEPER_IP else nullcontext():
            rules = self.system.network.cut(host.number, ip, direction)
            yield seconds
            self.system.network.mend(rules)

    @contextmanager
    def silent_agent(self):
        """An agent does not follow the tree meanwhile, or may not."""
        silence = self.losses.silence_begins(time.monotonic_ns())
        try:
            yield
        finally:
            silence[1] = time.monotonic_ns()
