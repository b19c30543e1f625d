"""Clients that send writes and close at once, without reading a reply, as a shell script does.

Such writes run at most once, and in order. They all run if their primary stays healthy, even if its
replicas fail. No reply says so, and therefore a patient *witness* asks through the same proxy. Its
script makes a confirmed write, and returns the list and the server's label.
"""

import json
import time
from random import Random
from typing import Any

from feature_client import MARK, Failed, FeatureClient, Unknown
from harness.checkers.judge import INF
from harness.clients.wire import Raw, command, decode
from settings import STORE

KEYS = 6  # so that most servers have one
SIZES, SIZE_WEIGHTS = (1, 3, 300), (30, 8, 2)  # a Redis itself loses writes beyond 16 KiB
WITNESS_S = 15  # less than `timeout_ms`, after which the proxy may drop the writes
ARRIVAL_S = 5  # the writes may run so much later than the witness
CALM_S = 5  # a proxy may need so long to notice that a fault has ended
# It removes only the elements of earlier rounds, so a script that runs late hides nothing.
WITNESS = """redis.call('SET', KEYS[2], ARGV[1])
while tonumber(redis.call('LINDEX', KEYS[1], 0) or ARGV[1]) < tonumber(ARGV[1]) do
    redis.call('LPOP', KEYS[1])
end
return {redis.call('GET', 'twinring:label') or '',
        string.match(redis.call('INFO', 'server'), 'process_id:(%d+)'),
        redis.call('LRANGE', KEYS[1], 0, -1)}"""


class Closer(FeatureClient):
    """Uses only one host."""

    rule = "CLOSED"
    pause_s = 0.5

    def __init__(self, run: Any, random: Random, host: int) -> None:
        log = open(f"{run.system.logs}/clients-Closer{host}", "w", buffering=1)
        super().__init__(run, random, log)
        self.name, self.host = f"Closer{host}", host
        self.system, self.reserved, self.totals = run.system, run.reserved, run.counts
        self.copies = [copy for box in run.system.boxes[STORE] for copy in box.copies]
        self.keys = [MARK + b"{c%d%d}" % (host, i) for i in range(KEYS)]
        self.primaries: dict[bytes, tuple[bytes, int]] = {}  # key: (label, pid), as last seen
        self.troubled: dict[int | None, float] = {}  # pid, or None for the host: when

    def choose_host(self) -> None:
        pass

    def step(self) -> None:
        calm_since = time.monotonic() - CALM_S * self.slow
        try:
            self.look_for_trouble()
            sent = {key: self.send_and_close(key) for key in self.keys}
            for key, tokens in sent.items():
                self.judge(key, tokens, calm_since)
        except Failed:
            self.primaries.clear()
            raise

    def finish(self) -> None:
        self.totals["judged closes"] += self.counts["judged"]
        if not self.counts["judged"]:
            self.wrong("client", "faults have excused all its writes")

    def send_and_close(self, key: bytes) -> list[int]:
        self.connection()
        count = self.random.choices(SIZES, SIZE_WEIGHTS)[0]
        tokens = [next(self.numbers) for _ in range(count)]
        try:
            with Raw(self.addrs[self.host], 6 * self.slow) as conn:
                conn.send(b"".join(command("RPUSH", key, token) for token in tokens))
        except OSError as e:
            raise Unknown(repr(e)) from None
        self.note(f"{key!r}: sent {tokens[0]} to {tokens[-1]}, and closed")
        return tokens

    def judge(self, key: bytes, tokens: list[int], calm_since: float) -> None:
        before, end = self.primaries.get(key), None
        while True:
            label, pid, found = self.witness(key, tokens[0])
            self.primaries[key] = label, pid
            if found != sorted(set(found)):
                self.wrong(key, f"writes ran twice or out of order: {found[:20]}")
            # The label changes with each promotion, and with each step of a ring change.
            if not label or before != (label, pid) or any(
                    self.troubled.get(where, -INF) >= calm_since for where in (None, pid)):
                self.counts["excused"] += 1
                return
            end = end or time.monotonic() + ARRIVAL_S * self.slow
            if found == tokens or time.monotonic() > end:
                break
            time.sleep(0.05)
            self.look_for_trouble()
        self.counts["judged"] += 1
        if missing := sorted(set(tokens) - set(found)):
            self.wrong(key, f"{len(missing)} of {len(tokens)} writes have not run at the healthy "
                            f"primary of {json.loads(label)['server']}, from {missing[0]} on")

    def witness(self, key: bytes, first: int) -> tuple[bytes, int, list[int]]:
        def talk(conn: Raw) -> Any:
            end = time.monotonic() + WITNESS_S
            conn.send(command("EVAL", WITNESS, 2, key, key + b"witness", first))
            while conn.silent(0.1):
                self.look_for_trouble()
                if time.monotonic() > end:
                    raise TimeoutError
            return conn.resp_raw()
        reply = self.exchange(["witness", key], talk)
        if reply.startswith(b"-"):
            raise Unknown(reply.decode("latin-1"))
        label, pid, found = decode(reply)
        # A write of an earlier round had another connection, and may run at any time.
        return label, int(pid), [token for token in map(int, found) if token >= first]

    def look_for_trouble(self) -> None:
        """Note the faults that can take a primary from this proxy, though the label stays."""
        host = self.system.hosts[self.host]
        programs = host.proxy.name, host.agent.name, self.system.zookeeper.program.name
        if self.system.network.disturbs(self.host) or any(p in self.reserved for p in programs):
            self.troubled[None] = time.monotonic()
        for pid in {pid for _, pid in self.primaries.values()}:
            if not self.answers(pid):
                self.troubled[pid] = time.monotonic()

    def answers(self, pid: int) -> bool:
        for copy in self.copies:
            if getattr(copy.program.popen, "pid", None) == pid:
                try:
                    with copy.raw(0.2 * self.slow) as conn:
                        return bool(conn.resp("PING") == b"+PONG\r\n")
                except (OSError, EOFError):
                    break
        return False
