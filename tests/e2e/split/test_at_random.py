"""Databases are split off one after another, while three hosts write and faults hit at random.

No acknowledged write is lost or runs twice, no read is stale, and each attempt ends done or
aborted. Run it with -s to see the faults and the figures."""

import time
from collections import Counter

import pytest
from list_writers import ListWriters
from split_nemesis import FAILPOINTS, FAULTS, Hosts, Nemesis, Split, Stage

from harness import env
from harness.env import scaled, wait_for
from harness.pools.promotions import info

ATTEMPTS = 14 if env.LONG else 8  # Redis has 16 databases
STAYS = 15  # a database that is never split off
BUSY, CALM = 0.01, 0.2  # seconds between the writes of one writer


def say(text):
    print(time.strftime("%T"), text, flush=True)


def has_keys(redis, database):
    return f"db{database}" in info(redis, "keyspace")


def draw_faults(random, first):
    """[(stage, fault)], in the order of the stages. `first` is among them."""
    faults = [first, *random.sample([f for f in FAULTS if f != first], random.randint(0, 2))]
    stages = [Stage.BEFORE, Stage.ASKED, Stage.FENCED, Stage.FENCED, Stage.CUT, Stage.MAPPED]
    early = {Nemesis.flush_database_0}  # the command refuses while a host or a server is away
    return sorted(((random.choice(stages if fault in early else stages[1:]), fault)
                   for fault in faults), key=lambda pair: pair[0])


def attempt(split, random, first, figures):
    """Ask for the split, let the faults hit, and repair all."""
    nemesis = Nemesis(split, random)
    faults = draw_faults(random, first)
    failpoint = random.choice(FAILPOINTS) if random.random() < 0.4 else None
    armed = failpoint and nemesis.arm(failpoint)
    say(f"database {split.database} to {len(split.instances)} instances; failpoint: {failpoint}")

    def hit(fault, stage):
        if fault(nemesis):
            figures[fault.__name__] += 1
            say(f"  {fault.__name__} at {stage.name}")

    for _, fault in (pair for pair in faults if pair[0] == Stage.BEFORE):
        hit(fault, Stage.BEFORE)

    def is_asked():
        done = split.ask()
        assert done.returncode == 0, done.stderr
        return True
    wait_for(is_asked, 30, "the command to be accepted", every=0.5)
    for stage, fault in (pair for pair in faults if pair[0] != Stage.BEFORE):
        reached = split.wait_stage(stage, 15)
        time.sleep(random.uniform(0, 0.5 if stage == Stage.ASKED else 0.01))
        hit(fault, reached)
    # Most faults last until the split is over, so that a host that is cut off misses all of it.
    split.wait_stage(Stage.ENDED, random.choice([1, 15, 15]))
    if nemesis.cut_off and random.random() < 0.7:
        hit(Nemesis.flush_database_0, split.stage())
        time.sleep(scaled(2))  # for the writers of the host that is cut off
    if armed:
        figures["failpoint"] += not armed.alive()
        armed.kill()
    nemesis.heal()


def finish(split):
    """Wait for the end, and check what is left on both sides. True if the database has moved."""
    def is_over():
        report = split.report()
        if report.get("phase") == "aborted":
            say(f"  the coordinator has given up: {report['detail']}")
            split.abort()
        elif split.is_half_aborted:
            say("  the abort is repeated")
            split.abort()
        assert split.is_over(), (report, split.plane.status())
        return True
    wait_for(is_over, 120, "the end of the split", every=0.2)
    hosts = split.hosts
    hosts.wait_replicas("p", hosts.copies["s0"])
    if split.is_withdrawn:
        wait_for(lambda: not split.has_moved() and has_keys(hosts.primary(), split.database),
                 30, "the database to stay")
        assert split.plane.raw(f"pools/{split.pool}/spec") is None
        split.flush_as_advised()
        return False
    wait_for(split.has_moved, 30, "all proxies to have the mapping")
    if len(split.instances) > 1:
        hosts.wait_replicas(split.pool, split.instances)
    assert not has_keys(hosts.primary(), split.database)
    for redis in split.instances:
        wait_for(lambda r=redis: list(info(r, "keyspace")) == [f"db{split.database}"], 30,
                 f"{redis.name} to have this database alone")
    return True


@pytest.mark.slow
@pytest.mark.long
def test_no_write_is_lost_in_splits_with_faults_and_aborts(world, plane):
    random, figures = world.random, Counter()
    say(f"seed {world.seed}")
    # The switch waits for a silent host for lease_ms. It must go on while that host is away.
    hosts = Hosts(world, plane, on_error=random.choice(["close", "error"]),
                  timeout_ms=int(scaled(6000)), lease_ms=5000)
    groups = [ListWriters(world, hosts.proxies, STAYS, 5 * BUSY)]
    firsts = random.sample(FAULTS, len(FAULTS))  # so that each kind has its turn
    split = None
    for number in range(ATTEMPTS):
        if split is None:
            split = Split(hosts, len(groups), random.choice([1, 2, 2, 2]))
            groups.append(ListWriters(world, hosts.proxies, split.database, BUSY))
        groups[-1].wait_writes()
        attempt(split, random, firsts[number % len(firsts)], figures)
        has_moved = finish(split)
        say("  done" if has_moved else "  aborted")
        figures["done" if has_moved else "aborted"] += 1
        for group in groups:
            group.check()
        if has_moved:
            split, groups[-1].pause = None, CALM
    assert figures["done"] > 0
    assert all(proxy.alive() for proxy in hosts.proxies)
    say(f"{dict(figures)}; {sum(sum(group.counts()) for group in groups)} acknowledged writes; "
        f"errors: {dict(sum((group.errors() for group in groups), Counter()))}")
