"""A storage pool with replicas that the coordinator promotes, and writers that count.

Each writer pushes its own numbers onto one list for each server. So the lists show whether an
acknowledged write was lost, and whether any write ran twice.
"""

import json
import threading
import time

from ..clients.wire import decode
from ..env import patience, scaled, wait_for
from ..processes.agent import spec
from ..processes.ctl import ctl
from ..processes.pairs import PROGRAMS, AnyRedis
from ..processes.servers import start_all

OK = b"+OK\r\n"
# For tests that need Debian's Redis 7.0 whatever SERVERS says. In newer ones, TIME stands still
# during a script.
OLD_REDIS = "redis-server"
QUICK = {"interval_ms": int(scaled(300)), "timeout_ms": int(scaled(300)), "fall": 3, "rise": 2}


def info(redis, section="replication"):
    lines = decode(redis.call("INFO", section)).decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def label(redis):
    return json.loads(decode(redis.call("GET", "twinring:label")) or "{}")


def wait_for_rechecks(primary):
    """While a confirmation is late, the proxy repeats WAIT, and its recheck, every 50 ms."""
    def waits():
        stats = info(primary, "commandstats").get("cmdstat_wait", "calls=0")
        return int(stats.split(",")[0].removeprefix("calls="))
    before = waits()
    wait_for(lambda: waits() >= before + 6, patience(10), "rechecks for more than 200 ms")


def users(redis):
    """The users that the coordinator has made for replicas."""
    return [u for u in decode(redis.call("ACL", "USERS")) if u.startswith(b"twinring-replica-")]


class CountingWriter(threading.Thread):
    def __init__(self, proxy, key, pause=0.01):
        super().__init__(daemon=True)
        self.proxy, self.key, self.pause = proxy, key, pause
        self.acknowledged, self.times = [], []
        self.not_run, self.errors, self.failure = set(), set(), None
        self.ending = threading.Event()

    def run(self):
        try:
            with self.proxy.raw(timeout=scaled(60)) as c:
                for number in range(1_000_000):
                    if self.ending.wait(self.pause):
                        return
                    self.note(number, c.resp("RPUSH", self.key, number))
        except (OSError, EOFError) as e:
            self.failure = e

    def note(self, number, reply):
        if reply.startswith(b":"):
            self.times.append(time.monotonic())
            self.acknowledged.append(number)
            return
        self.errors.add(reply.split()[0].decode())
        if reply.startswith(b"-TRYAGAIN"):
            self.not_run.add(number)

    def wait_writes(self, count=10, seconds=40):
        goal = len(self.acknowledged) + count
        wait_for(lambda: len(self.acknowledged) >= goal or self.failure, seconds, "more writes")
        assert not self.failure

    def longest_pause(self, since):
        """In seconds, between two acknowledged writes."""
        times = list(self.times)
        return max(b - a for a, b in zip(times, times[1:]) if b > since)

    def stop(self):
        self.ending.set()
        if self.is_alive():
            self.join()

    def check(self):
        self.wait_writes()
        self.stop()

        def read():
            with self.proxy.raw() as c:
                reply = c.resp("LRANGE", self.key, 0, -1)
            assert reply.startswith(b"*"), reply
            return [[int(n) for n in decode(reply)]]
        stored, = wait_for(read, 20, "the list")
        assert len(stored) == len(set(stored)), "a write ran twice"
        assert set(self.acknowledged) - set(stored) == set(), "acknowledged writes are lost"
        assert self.not_run & set(stored) == set(), "a write ran in spite of -TRYAGAIN"
        assert self.errors <= {"-TRYAGAIN", "-UNCONFIRMED"}, self.errors


class Fleet:
    """`servers` servers s0, s1 ... with `copies` processes each, in the racks a, b, c ..."""

    def __init__(self, world, plane, servers=1, copies=2, program=PROGRAMS[0], **options):
        self.world, self.plane, self.program = world, plane, program
        self.options = {"mode": "storage", "transition": "two_ring", "health": QUICK, **options}
        made = start_all([self.unstarted_redis() for _ in range(servers * copies)])
        self.copies = {f"s{i}": made[i * copies:(i + 1) * copies] for i in range(servers)}
        self.agents, self.proxy, self.writers = [], None, {}

    def unstarted_redis(self):
        return self.world.add(AnyRedis(self.world.dir, self.world.name("redis"), self.program))

    def entry(self, name):
        host, *others = self.copies[name]
        entry = {"name": name, "host": host.host, "port": host.port}
        replicas = [f"{copy.text} {'bcdef'[i]}" for i, copy in enumerate(others)]
        return {**entry, "rack": "a", "replicas": replicas} if replicas else entry

    def write_spec(self, **options):
        doc = {**spec("redis", []), **self.options, **options}
        doc["servers"] = [self.entry(name) for name in self.copies]
        self.plane.set_spec({key: value for key, value in doc.items() if value is not None})

    def start(self, agents=1, proxy_options=None, **agent_options):
        """The first agent coordinates, and the last one has the proxy."""
        self.write_spec()
        self.agents = [self.plane.agent(**agent_options)]
        self.plane.wait_status("ok", seconds=20)
        self.agents += self.plane.agents(agents - 1, **agent_options)
        self.proxy = self.plane.proxy(self.agents[-1], proxy_options=proxy_options)
        for name, copies in self.copies.items():
            if len(copies) > 1:
                self.wait_whole(name)
        return self

    def write(self):
        """Start one writer for each server."""
        def set_keys():
            with self.proxy.raw() as c:
                sets = [("SET", f"k{i}", "v") for i in range(30 * len(self.copies))]
                return set(c.resp_all(sets)) == {OK}
        wait_for(set_keys, 20, "a key on each server")
        for name, copies in self.copies.items():
            key = decode(copies[0].call("KEYS", "k*"))[0]
            with self.proxy.raw() as c:
                wait_for(lambda c=c, key=key: c.resp("DEL", key).startswith(b":"), 20, "DEL")
            writer = CountingWriter(self.proxy, key, 0.01 * len(self.copies))
            self.writers[name] = self.world.add(writer)
            writer.start()
        self.wait_writes()
        return self

    def wait_writes(self):
        for writer in self.writers.values():
            writer.wait_writes(5)

    def check(self):
        for writer in self.writers.values():
            writer.check()

    def record(self, name="s0"):
        return (self.plane.read("pools/p/primaries") or {"servers": {}})["servers"].get(name, {})

    def report(self, name="s0"):
        return (self.plane.read("pools/p/copies") or {"servers": {}})["servers"].get(name, {})

    def primary(self, name="s0"):
        return next(c for c in self.copies[name] if c.text == self.record(name)["primary"])

    def replicas(self, name="s0"):
        primary = self.primary(name)
        return [c for c in self.copies[name] if c is not primary]

    def wait_report(self, check, name="s0", seconds=30):
        def there():
            report = self.report(name)
            assert report and check(report), report
            return report
        return wait_for(there, seconds, f"the report on {name}")

    def wait_whole(self, name="s0"):
        """Until the server is protected, and all its replicas are in step."""
        def is_whole(report):
            record = self.record(name)
            replicas = {c["address"] for c in report["copies"] if c["role"] == "replica"}
            processes = {c.text: info(c, "server")["run_id"] for c in self.copies[name]}
            return (report["protected"] and not record["alone"]
                    and {record["primary"]: record["process"], **record["followers"]} == processes
                    and replicas == set(record["followers"]))
        return self.wait_report(is_whole, name)

    def wait_promoted(self, old, name="s0", seconds=30):
        return self.wait_report(lambda r: r["primary"] not in (None, old.text), name, seconds)

    def wish(self, to=None, name="s0", lose_writes=False):
        self.plane.put(f"pools/p/promote/{name}", {"process": self.record(name)["process"],
                                                   "to": to and to.text,
                                                   "lose_writes": lose_writes})

    def outcome(self, name="s0"):
        def answered():
            wish = self.plane.read(f"pools/p/promote/{name}")
            return wish.get("outcome", "open") != "open" and wish
        return wait_for(answered, 30, "an answer to the wish")

    def promote(self, to=None, name="s0", lose_writes=False):
        self.wish(to, name, lose_writes)
        return self.outcome(name)

    def operate(self, *words, expect=0):
        return ctl("--source", self.plane.source, *words, expect=expect)

    def put(self, first, end):
        """The keys k<first> ..., in one pipeline."""
        def all_taken():
            with self.proxy.raw() as c:
                return set(c.resp_all([("SET", f"k{i}", i) for i in range(first, end)])) == {OK}
        wait_for(all_taken, patience(20), "the writes")

    def wait_problem(self, redis, words):
        return self.wait_report(lambda r: any(
            c["address"] == redis.text and words in (c["problem"] or "") for c in r["copies"]))

    def cut_power(self, *copies):
        """The coordinator and these copies come back with what they have saved."""
        self.agents[0].kill()
        for copy in copies:
            copy.kill()
        for copy in copies:
            copy.restart()
        self.agents[0].launch()


class FiledRedis(AnyRedis):
    """Has its settings in a file, as CONFIG REWRITE needs, and with `acl` its users in another."""

    acl = keeps_file = False

    @property
    def file(self):
        return self.workdir / f"{self.name}.conf"

    def arguments(self):
        program, *words = super().arguments()
        acl = self.file.with_suffix(".acl")
        if self.keeps_file:
            return [program, self.file]
        lines = [f'{key[2:]} "{value}"' for key, value in zip(words[::2], words[1::2])]
        acl.write_text("")
        self.file.write_text("\n".join(lines + [f'aclfile "{acl}"'] * self.acl) + "\n")
        return [program, self.file]


def fleet_of(world, plane, kind=AnyRedis, **options):
    """A started fleet whose copies are of this class."""
    class Chosen(Fleet):
        def unstarted_redis(self):
            return world.add(kind(world.dir, world.name("redis"), self.program))
    return Chosen(world, plane, **options).start()


def keys(redis):
    """How many keys of Fleet.put() it has."""
    return len(decode(redis.call("KEYS", "k*")))


def full_copies(redis):
    return int(info(redis, "stats")["sync_full"])
