"""Celery, BullMQ and PHP sessions run on three databases of one pool, and never restart.

BullMQ's database is split off under load. Then that of the sessions is, and grows to three shards.
Each server has a replica, and the pools have default settings. Each framework runs up to 100 jobs a
second. Run it with -s to see the figures.
"""

import re
import threading
import time

import pytest
from list_writers import ListWriters

from harness.clients.jobs import FRAMEWORKS, HERE, Application, job_line
from harness.env import scaled, wait_for
from harness.pools.promotions import Fleet, info
from harness.processes.ctl import RunningCtl
from harness.processes.process import Process
from harness.processes.servers import start_all

CELERY, BULLMQ, SESSIONS = 1, 2, 3
VISITORS = 200  # as in sessions.php
WAITING = 100  # jobs that are asked for and have not run
LONGEST_PAUSE_S = 2
ERROR_LINE = re.compile(r"^(?:error|enqueue failed): .*|^\[.*(?:ERROR|CRITICAL)/.*"
                        r"|.*Connection to \w+ lost.*", re.M)
# With threads, Celery's worker rests for over a second whenever it has run its prefetched jobs.
SOLO_CELERY = {"celery": (FRAMEWORKS["celery"][0], [*FRAMEWORKS["celery"][1], "--pool=solo"])}


class Pages:
    """One PHP process."""

    def __init__(self, world, proxy):
        self.saved, self.errors, self.lost = 0, [], []
        name, url = world.name("php"), "tcp://{}:{}?database={}".format(*proxy.addr(), SESSIONS)
        self.process = world.add(Process(world.dir, name,
                                         ["php", HERE / "php/sessions.php", url, name]))
        self.process.on_line = self.note
        self.process.start()

    def note(self, line):
        if line == "saved":
            self.saved += 1
        else:
            (self.lost if line.startswith("lost") else self.errors).append(line)


class Pauses(threading.Thread):
    """Finds the longest time for which a count stands still. `counts`: {name: [functions]}."""

    def __init__(self, counts):
        super().__init__(daemon=True)
        self.counts, self.longest = counts, dict.fromkeys(counts, 0.0)
        self.ending = threading.Event()
        self.start()

    def run(self):
        changes = {}
        while not self.ending.wait(0.01):
            now = time.monotonic()
            for name, counts in self.counts.items():
                for count in counts:
                    value = count()
                    before, since = changes.setdefault(count, (value, now))
                    self.longest[name] = max(self.longest[name], now - since)
                    if value != before:
                        changes[count] = value, now

    def stop(self):
        self.ending.set()
        self.join()


class Site:
    def __init__(self, world, plane, node_clients):
        self.world, self.plane = world, plane
        self.fleet = Fleet(world, plane, distribution="single", on_error="close", health=None,
                           timeout_ms=20000)  # the default
        self.fleet.start(agents=3, session_timeout_ms=None)
        proxies = [self.fleet.proxy, *map(plane.proxy, self.fleet.agents[:2])]
        self.apps = [Application(world, "celery", proxies, node_clients, SOLO_CELERY, job_ms=10,
                                 database=CELERY),
                     Application(world, "bullmq", proxies, node_clients, database=BULLMQ)]
        self.pages = [Pages(world, proxy) for proxy in proxies[1:]]
        self.lists = [ListWriters(world, proxies[:2], number, 0.02)
                      for number in (CELERY, BULLMQ, SESSIONS)]
        self.counts = {app.name: [lambda app=app: app.ledger.stat().st_size] for app in self.apps}
        self.counts["php"] = [lambda pages=pages: pages.saved for pages in self.pages]
        for group in self.lists:
            self.counts[f"writers of {group.database}"] = [
                writer.positions.__len__ for writer in group.writers]

    def errors(self):
        found = {app.name: ERROR_LINE.findall(app.worker.log() + app.producer.log())
                 for app in self.apps}
        found["php"] = [line for pages in self.pages for line in pages.errors]
        for group in self.lists:
            found[f"writers of {group.database}"] = list(group.errors().elements())
        return found

    def work(self, until, what):
        def is_over():
            for app in self.apps:
                app.enqueue(max(0, app.run_count() + WAITING - app.asked))
            return until() or not self.all_run()
        wait_for(is_over, 180, what, every=0.05)
        assert self.all_run(), "an application has ended"

    def all_run(self):
        return (all(app.worker.alive() and app.producer.alive() for app in self.apps)
                and all(pages.process.alive() for pages in self.pages))

    def work_a_while(self):
        """Until each session has been read again, and more jobs have run than can be waiting."""
        goals = [(app.run_count, app.run_count() + 2 * WAITING) for app in self.apps]
        goals += [(saved, saved() + VISITORS) for saved in self.counts["php"]]
        self.work(lambda: all(count() > goal for count, goal in goals), "more jobs and views")

    def new_servers(self):
        """A primary and its replica."""
        return start_all([self.fleet.unstarted_redis() for _ in range(2)])

    def change(self, *words):
        """Run the command under load. Prints the figures, and returns the longest pause."""
        before, began = self.errors(), time.monotonic()
        pauses = self.world.add(Pauses(self.counts))
        ctl = RunningCtl(self.world, "--source", self.plane.source, *words, "--wait")
        self.work(lambda: not ctl.alive(), "the end of the command")
        assert ctl.exit_code() == 0, ctl.said()
        print(f"\n{' '.join(map(str, words[:4]))}: {time.monotonic() - began:.1f} s")
        self.work_a_while()
        pauses.stop()
        for name, errors in self.errors().items():
            print(f"  {name}: {len(errors) - len(before[name])} errors, longest pause "
                  f"{pauses.longest[name]:.2f} s", *sorted(set(errors) - set(before[name]))[:3],
                  sep="\n      ")
        return max(pauses.longest.values())


def databases(redis):
    return {int(name[2:]) for name in info(redis, "keyspace")}


@pytest.mark.slow
@pytest.mark.alone
def test_applications_run_through_two_splits_and_an_expansion(node_clients, world, plane):
    site = Site(world, plane, node_clients)
    queues, *shards = (site.new_servers() for _ in range(4))
    site.work_a_while()

    pauses = [site.change("split", "p", BULLMQ, "queues", *(redis.text for redis in queues)),
              site.change("split", "p", SESSIONS, "sessions", *(redis.text for redis in shards[0]))]
    for number, (primary, replica) in enumerate(shards[1:], 1):
        pauses.append(site.change("expand", "sessions", primary.text, f"s{number}",
                                  "--replicas", replica.text))

    for app in site.apps:
        wait_for(lambda app=app: not app.missing(), 120, f"the last jobs of {app.name}", every=0.2)
        assert set(app.runs()) == set(map(job_line, range(app.asked)))
        print(f"{app.name}: {app.asked} jobs, {len(app.runs()) - app.asked} ran twice")
    assert [pages.lost for pages in site.pages] == [[], []]
    for group in site.lists:
        group.check()
    print(f"php: {sum(pages.saved for pages in site.pages)} views; "
          f"writers: {sum(sum(group.counts()) for group in site.lists)} acknowledged writes")
    assert site.all_run()
    assert databases(site.fleet.primary()) == {0, CELERY}
    assert databases(queues[0]) == {BULLMQ}
    stored = [primary.raw().resp_all([("SELECT", SESSIONS), ("KEYS", "PHPREDIS_SESSION:*")])[1]
              .count(b"PHPREDIS_SESSION:") for primary, _ in shards]
    assert sum(stored) == VISITORS * len(site.pages) and min(stored) > 0, stored
    assert max(pauses) < scaled(LONGEST_PAUSE_S)
