"""A `single` pool with keys in several databases, and empty instances for database 3."""

import json

from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.processes import programs
from harness.processes.ctl import RunningCtl

OK = b"+OK\r\n"
FAILED, USAGE, REFUSED = 1, 2, 3
N = 3
DATABASES = (0, N, 5)
KEYS = [f"key-{i}" for i in range(200)]
NO_DELAY = ["--repl-diskless-sync-delay", "0"]
REDIS = programs.identify("redis-server")


def key_counts(redis):
    """{database: its number of keys}, without Twinring's own."""
    counts = {}
    with redis.client() as c:
        for database in range(16):
            keys = decode(c.resp_all([("SELECT", database), ("KEYS", "*")])[1])
            counts[database] = sum(not key.startswith(b"twinring:") for key in keys)
    return {database: count for database, count in counts.items() if count}


def role(redis):
    return decode(redis.call("ROLE"))[0]


class SplitSite(OperatedPool):
    """`old` and `new` are lists of instances, or say how many to start."""

    def __init__(self, world, old=2, new=2, program=REDIS, login=(), **options):
        def started(count):
            is_number = isinstance(count, int)
            return programs.start(world, program, count, NO_DELAY) if is_number else count
        self.old, self.new, self.login = started(old), started(new), login
        first, *rest = self.old
        server = {"name": "s0", "host": first.host, "port": first.port,
                  **({"replicas": [r.text for r in rest]} if rest else {})}
        super().__init__(world, "redis", [server], **{
            "distribution": "single", "on_error": "close", "health": {}, **options})
        self.wait_well()
        for database in DATABASES:
            assert set(self.ask(database, *[("SET", key, database) for key in KEYS])) == {OK}

    def wait_well(self):
        def is_well():
            done = self.try_ctl("status", "--check")
            assert done.returncode == 0, done.stdout
            return True
        self.wait(is_well, "all to be well")

    def ask(self, database, *commands, proxy=0):
        greeting = [("AUTH", *self.login)] * bool(self.login) + [("SELECT", database)]
        with self.proxies[proxy].raw(timeout=60) as c:
            replies = c.resp_all([*greeting, *commands])
        assert set(replies[:len(greeting)]) == {OK}, replies
        return replies[len(greeting):]

    def check_keys(self):
        for proxy in range(len(self.proxies)):
            for database in DATABASES:
                values = self.ask(database, *[("GET", key) for key in KEYS], proxy=proxy)
                assert {decode(value) for value in values} == {b"%d" % database}

    def split_words(self, *more):
        return "split", "p", N, "new", *(redis.text for redis in self.new), *more

    def split(self, *more):
        return self.warnings(*self.split_words(*more))

    def fails(self, code, *words):
        done = self.try_ctl(*words)
        assert done.returncode == code, (done.stdout, done.stderr)
        return done.stderr

    def begin_ctl(self, *words):
        return RunningCtl(self.world, "--source", f"file:{self.tree}", *words)

    def report(self):
        return self._read("status").get("split") or {}

    def wait_report(self, phase, text=""):
        def there():
            report = self.report()
            return report.get("phase") == phase and text in report["detail"]
        self.wait(there, f"{phase}: {text}")

    def hold_copy(self):
        """The old instances delay their next snapshot until release_copy()."""
        for redis in self.old:
            assert redis.call("CONFIG", "SET", "repl-diskless-sync-delay", 3600) == OK

    def release_copy(self):
        for redis in filter(lambda redis: redis.alive(), self.old):
            assert redis.call("CONFIG", "SET", "repl-diskless-sync-delay", 0) == OK

    def begin_held(self):
        self.hold_copy()
        self.split()
        self.wait(lambda: all(role(redis) == b"slave" for redis in self.new), "the copy to begin")

    def die_at(self, failpoint):
        """Begin the split, with a coordinator that dies there."""
        self.agent.stop()
        self.agent.env = {**(self.agent.env or {}), "TWINRING_FAILPOINT": failpoint}
        self.agent.launch()
        del self.agent.env["TWINRING_FAILPOINT"]
        self.wait_well()
        self.split()
        wait_for(lambda: not self.agent.alive(), 60, "the failpoint")

    def old_primary(self):
        address = self.record("s0").get("primary")
        return next((redis for redis in self.old if redis.text == address), self.old[0])

    def pools(self):
        return [pool["pool"] for pool in json.loads(self.ctl("status", "--json"))["pools"]]

    def check_moved(self):
        self.split("--wait")
        self.check_keys()
        assert set(key_counts(self.old_primary())) == set(DATABASES) - {N}
        for redis in filter(lambda redis: redis.alive(), self.new):
            wait_for(lambda redis=redis: set(key_counts(redis)) == {N}, 30, "only one database")
        assert not (self.tree / "pools/p/split").exists()

    def check_stayed(self):
        self.check_keys()
        assert set(key_counts(self.old_primary())) == set(DATABASES)
        assert self.pools() == ["p"]
        self.wait_well()
