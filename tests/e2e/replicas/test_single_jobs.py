"""Unchanged applications behind one address: Celery in database 1, BullMQ in database 2, and
Socket.IO on three hosts. The pool has `distribution: single`, two replicas, and default settings.

harness/clients/jobs.py says what producers and workers do. Run it with -s to see the figures."""

import base64
import itertools
import json
import re
import time
from collections import Counter

import pytest

from harness.clients.jobs import HERE, QUEUES, Application, job_line
from harness.clients.wire import decode
from harness.env import wait_for
from harness.faults import netns
from harness.pools.promotions import Fleet
from harness.processes.agent import Plane
from harness.processes.process import Process
from harness.processes.zookeeper import Ensemble

DATABASES = {"celery": 1, "bullmq": 2}
JOBS_BETWEEN_FAULTS = 300
WAITING = 100  # jobs that are asked for and have not run
DEATHS = 2  # of a primary: the kill and the silent host


class SocketServer:
    def __init__(self, world, proxy, environ):
        self.answers, self.numbers = [], itertools.count()
        url = "redis://{}:{}/3".format(*proxy.addr())
        self.process = world.add(Process(world.dir, world.name("socket-io"),
                                         ["node", HERE / "node/socket_io_host.js"],
                                         {**environ, "REDIS_URL": url}))
        self.process.stdin, self.process.on_line = True, self.answers.append
        self.process.start()

    def count_sockets(self):
        number = next(self.numbers)
        self.process.popen.stdin.write(b"%d\n" % number)
        self.process.popen.stdin.flush()
        wait_for(lambda: len(self.answers) > number, 60, "fetchSockets()")
        return int(self.answers[number].split()[1])


def kept_by_celery(primary):
    """Celery records each job that it has received. If the reply to that is lost, the job stays
    in the record, and runs after Celery's visibility timeout of an hour."""
    with primary.raw() as c:
        records = decode(c.resp_all([("SELECT", DATABASES["celery"]), ("HVALS", "unacked")])[1])
    bodies = (json.loads(base64.b64decode(json.loads(record)[0]["body"])) for record in records)
    return {job_line(arguments[0]) for arguments, *_ in bodies}


def failed_records(app):
    """How often that record was in flight when the primary died. The proxy does not send a write
    again, and Celery does not either: it drops the job, as it does with one Redis."""
    return len(re.findall(r'kombu/transport/redis.py", line \d+, in append', app.worker.log()))


def unanswered_pops(proxies):
    """The queues of the pops that a dead primary may have run, and has not answered."""
    return [name for proxy in proxies for name in
            re.findall(r"element of '(\w+)' may be lost: server s0 did not answer", proxy.log())]


def check_missing_jobs(app, proxies):
    """Celery's worker has one pop in flight, or the record of one job, so the death of a primary
    costs one job at most. BullMQ takes its jobs with scripts, and loses none."""
    missing = app.missing()
    assert len(missing) <= (DEATHS if app.name == "celery" else 0), f"{app.name} lacks {missing}"
    queues = Counter(QUEUES[int(job.split()[0]) % len(QUEUES)] for job in missing)
    unexplained = queues - Counter(unanswered_pops(proxies))
    assert unexplained.total() <= failed_records(app), f"{app.name} lacks {missing}"


@pytest.mark.slow
@pytest.mark.long
def test_no_popped_job_is_withheld_in_a_promotion_a_kill_or_a_silent_host(node_clients,
                                                                          own_network, world):
    plane = Plane(world, world.add(Ensemble(world.dir, "zk")).launch())
    fleet = Fleet(world, plane, copies=3, distribution="single", on_error="close", health=None,
                  timeout_ms=20000)  # the default
    fleet.start(agents=4)
    proxies = [fleet.proxy, *(plane.proxy(agent) for agent in fleet.agents[1:3])]
    apps = [Application(world, name, proxies, node_clients, job_ms=20, database=number)
            for name, number in DATABASES.items()]
    sockets = [SocketServer(world, proxy, node_clients) for proxy in proxies]

    def work():
        goals = [app.run_count() + JOBS_BETWEEN_FAULTS for app in apps]

        def have_run():
            for app in apps:
                assert app.worker.alive() and app.producer.alive(), f"{app.name} has ended"
                app.enqueue(max(0, app.run_count() + WAITING - app.asked))
            return all(app.run_count() >= goal for app, goal in zip(apps, goals))
        for server in sockets:
            wait_for(lambda s=server: s.count_sockets() == 3, 60, "all three sockets")
        wait_for(have_run, 120, "more jobs", every=0.05)

    def fail_over(fault):
        old, began = fleet.primary(), time.monotonic()
        fault(old)
        fleet.wait_promoted(old, seconds=60)
        print(f"promoted after {time.monotonic() - began:.1f} s")
        work()
        return old

    def silence_host(primary):
        netns.drop_packets([primary.port])
        fleet.agents[0].pause()

    work()
    fail_over(lambda _: fleet.promote())
    fleet.wait_whole()
    work()
    assert not unanswered_pops(proxies) and not any(map(failed_records, apps)), \
        "a planned promotion leaves no write in doubt"
    fail_over(lambda primary: primary.kill()).restart()
    fleet.wait_whole()
    work()
    fail_over(silence_host)

    def have_all_arrived():
        for app in apps:
            check_missing_jobs(app, proxies)
        return True
    wait_for(have_all_arrived, 120, "the last jobs", every=0.2)
    with fleet.primary().raw() as c:
        c.resp("SELECT", DATABASES["celery"])
        wait_for(lambda: c.resp("EXISTS", *QUEUES) == b":0\r\n", 60, "empty queues")
    time.sleep(1)  # only for the figures: the last jobs may still run
    kept = kept_by_celery(fleet.primary())
    for app in apps:
        assert set(app.runs()) <= set(map(job_line, range(app.asked)))
        assert failed_records(app) <= DEATHS
        print(f"{app.name}: {app.asked} jobs, {len(app.missing() & kept)} still wait, "
              f"{len(app.missing() - kept)} lost, {failed_records(app)} failed records, "
              f"{len(app.runs()) - len(set(app.runs()))} ran twice")
    with fleet.primary().raw() as c:
        assert all(key.startswith(b"twinring:") for key in decode(c.resp("KEYS", "*")))
