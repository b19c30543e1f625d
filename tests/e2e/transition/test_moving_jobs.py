"""BullMQ, Sidekiq and Celery work off their jobs while their store grows and shrinks.

Each framework has a producer and a worker. The producer reads lines "NUMBER DATA", enqueues a job
for each in one of QUEUES, and prints NUMBER. A job sleeps for JOB_MS and appends "NUMBER DATA" to
the file LEDGER, so the proof that it ran does not depend on the store."""

import hashlib

import pytest

from harness import env
from harness.operated import OperatedPool
from harness.oracle import owners
from harness.process import Process
from harness.proxy import pool
from harness.wire import command

HERE = env.ROOT / "tests/e2e"
PYTHON = "/usr/bin/python3"  # which has Debian's modules
JOBS = 5000 if env.LONG else 1500
QUEUES = [f"mail{i}" for i in range(8)]
# Eight jobs run at a time, so jobs wait in the queues when a change begins.
JOB_MS = 80
# Keys of no queue. With this pace they make each change last for several seconds.
OTHER_KEYS, KEYS_PER_S = 12000, 200

BULLMQ, SIDEKIQ = HERE / "node/moving_bullmq.js", HERE / "frameworks/moving_sidekiq.rb"
# {framework: (producer, worker, the key that decides the server of a queue)}
FRAMEWORKS = {
    "bullmq": (["node", BULLMQ], ["node", BULLMQ, "work"], "{%s}"),
    "sidekiq": (["ruby", SIDEKIQ],
                ["sidekiq", "-r", SIDEKIQ, "-c", 8, *(w for q in QUEUES for w in ("-q", f"{q},1"))],
                "queue:%s"),
    "celery": ([PYTHON, HERE / "frameworks/moving_celery.py"],
               [PYTHON, "-m", "celery", "-A", "moving_celery", "worker", "--pool=threads", "-c", 8,
                "-Q", ",".join(QUEUES)], "%s"),
}


def job_line(number):
    return f"{number} {hashlib.md5(b'%d' % number).hexdigest()}"


class Application:
    """The producer and the worker of one framework, each on a proxy of its own."""

    def __init__(self, world, name, proxies, environ):
        self.name, self.ledger = name, world.dir / f"{name}.ledger"
        self.ledger.touch()
        self.asked, self.enqueued = 0, []
        environ = {**environ, "QUEUES": ",".join(QUEUES), "JOB_MS": str(JOB_MS),
                   "LEDGER": str(self.ledger), "PYTHONPATH": str(HERE / "frameworks"),
                   "PYTHONDONTWRITEBYTECODE": "1"}
        self.producer, self.worker = (
            world.add(Process(world.dir, f"{name}-{role}", argv,
                              {**environ, "REDIS_URL": "redis://{}:{}/0".format(*proxy.addr())}))
            for role, argv, proxy in zip(("producer", "worker"), FRAMEWORKS[name], proxies))
        self.producer.stdin, self.producer.on_line = True, self.enqueued.append
        self.producer.start()
        self.worker.start()

    def enqueue(self, count):
        """Returns at once: the lines fit into the pipe."""
        lines = [job_line(n) + "\n" for n in range(self.asked, self.asked + count)]
        self.asked += count
        self.producer.popen.stdin.write("".join(lines).encode())
        self.producer.popen.stdin.flush()

    def runs(self):
        return self.ledger.read_text().split("\n")[:-1]

    def missing(self):
        return {job_line(n) for n in range(self.asked)} - set(self.runs())


def fill(proxy):
    with proxy.raw(timeout=60) as c:
        for first in range(0, OTHER_KEYS, 500):
            c.send(b"".join(command("SET", f"other:{first + i}", "x") for i in range(500)))
            assert {c.line() for _ in range(500)} == {b"+OK\r\n"}


def assert_some_queues_move(servers):
    for name, (_, _, pattern) in FRAMEWORKS.items():
        keys = [(pattern % queue).encode() for queue in QUEUES]
        owner = owners(pool("redis", servers, hash_tag="{}"), keys)
        assert servers[3].text in owner.values(), f"no queue of {name} moves"


@pytest.mark.slow
@pytest.mark.long
def test_every_job_runs_with_its_data(world, node_clients):
    servers = world.redis(4)
    assert_some_queues_move(servers)
    store = OperatedPool(world, "redis", servers[:3], mode="storage", hash_tag="{}",
                         transactions="per_server", moving={"keys_per_s": KEYS_PER_S})
    fill(store.proxies[0])
    apps = [Application(world, name, store.proxies, node_clients) for name in FRAMEWORKS]
    batch = JOBS // 7

    def enqueue(count):
        for app in apps:
            app.enqueue(count)

    def wait_enqueued():
        store.wait(lambda: all(len(a.enqueued) == a.asked for a in apps), "the producers", 120)

    def change(*words, aborts=False):
        enqueue(batch)
        wait_enqueued()
        store.begin(*words)
        before = [len(app.runs()) for app in apps]
        enqueue(batch // 2)
        store.wait_phase("dual")
        enqueue(batch - batch // 2)
        if aborts:
            store.wait(lambda: int(servers[3].call("DBSIZE")[1:]) > OTHER_KEYS // 10, "moved keys")
            store.abort()
        store.wait_at_rest("undone" if aborts else "ok", 180)
        ran = {app.name: len(app.runs()) - count for app, count in zip(apps, before)}
        print(f"{' '.join(words[:2])}{', aborted' if aborts else ''}: jobs that ran: {ran}")
        assert all(ran.values())

    enqueue(JOBS - 6 * batch)
    store.wait(lambda: all(app.runs() for app in apps), "the first jobs", 120)
    change("expand", "p", servers[3].text, "s3", aborts=True)
    change("transition", "retry", "p")
    change("shrink", "p", "s3")
    wait_enqueued()

    def all_ran():
        for app in apps:
            assert app.worker.alive(), f"the worker of {app.name} has ended"
        missing = {app.name: len(app.missing()) for app in apps}
        assert not any(missing.values()), f"jobs that did not run with their data: {missing}"
        return True
    env.wait_for(all_ran, 150, "all jobs", every=0.5)
    for app in apps:
        runs = app.runs()
        print(f"{app.name}: {len(set(runs))} jobs ran, {len(runs) - len(set(runs))} of them twice")
        assert sorted(runs) == sorted(map(job_line, range(JOBS)))
