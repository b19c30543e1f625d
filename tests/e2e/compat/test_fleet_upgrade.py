"""A fleet of an earlier release is upgraded host by host under load, while its ring changes, its
primaries die, and servers of a cache are ejected. No acknowledged write is lost, none runs twice,
no old value is read, and no client is closed. Then the cache gets a gutter. A cache that has a
gutter keeps its pending deletes through the upgrade. The last test does all this in one fleet."""

import contextlib
import os
import shutil
import threading

import pytest

from harness import env
from harness.clients.load import Load
from harness.clients.wire import bulk, decode
from harness.env import wait_for
from harness.pools.gutter import Client
from harness.pools.promotions import OK, CountingWriter, Fleet
from harness.processes.agent import AGENT, spec
from harness.processes.last_release import released_programs
from harness.processes.proxy import servers_of
from harness.processes.servers import start_all
from harness.processes.successor import reaper, take_over  # noqa: F401

pytestmark = pytest.mark.slow
KEYS = [f"k{i}" for i in range(3000)]
LISTS_PER_HOST = 8
SLOWLY = {"keys_per_s": 1}
in_each_order = pytest.mark.parametrize("order", [(0, 1, 2), (2, 1, 0)],
                                        ids=["coordinator-first", "coordinator-last"])


class Host:
    """An agent and a proxy. An upgrade replaces their files, as a package does."""

    def __init__(self, world, plane, programs, pools=("p",), **agent_options):
        self.world, self.folder = world, world.dir / world.name("bin")
        self.folder.mkdir()
        self.install(programs)
        self.agent = plane.agent_unstarted(**agent_options)
        self.proxy = plane.proxy_unstarted(self.agent, pools, threads=2)
        self.agent.argv[0] = self.folder / AGENT.name
        self.proxy.argv[0] = self.folder / env.PROXY.name

    def install(self, programs):
        for name in (AGENT.name, env.PROXY.name):
            shutil.copy(programs / name, self.folder / "new")
            (self.folder / "new").replace(self.folder / name)

    def upgrade(self):
        self.install(env.PROXY.parent)
        take_over(self.world, self.proxy)
        self.agent.stop()
        self.agent.launch()
        assert os.path.samefile(f"/proc/{self.proxy.hello()['pid']}/exe", self.proxy.argv[0])


def start_hosts(world, plane, programs, **options):
    """Three hosts; the first one coordinates."""
    hosts = [Host(world, plane, programs, **options) for _ in range(3)]
    for host in hosts:
        host.agent.launch()
        plane.wait_status("ok", seconds=30)
        host.proxy.launch()
    return hosts


class OldFleet(Fleet):
    """Each of the two servers has a replica."""

    def __init__(self, world, plane, programs, pools=("p",), **options):
        super().__init__(world, plane, servers=2, **options)
        self.write_spec()
        self.hosts = start_hosts(world, plane, programs, pools=pools)
        for name in self.copies:
            self.wait_whole(name)
        wait_for(lambda: set(self.ask([("SET", key, key) for key in KEYS])) == {OK}, 30, "the keys")
        for host in self.hosts:
            for _ in range(LISTS_PER_HOST):
                key = world.name("list")
                self.writers[key] = world.add(CountingWriter(host.proxy, key, 0.02))
                self.writers[key].start()
        self.wait_writes()

    def ask(self, commands):
        with self.hosts[0].proxy.raw() as c:
            return c.resp_all(commands)

    def phase(self):
        return (self.plane.state().get("transition") or {}).get("phase")

    def begin_change(self):
        self.write_spec(moving=SLOWLY)
        wait_for(lambda: self.phase() == "dual", 60, "phase dual")
        self.wait_writes()

    def end_change(self):
        self.write_spec()
        self.plane.wait_status("ok", seconds=120)
        self.wait_writes()

    def coordinator(self):
        first = min(self.plane.names("lock/coordinator"), key=lambda name: name[-10:])
        agent_id = self.plane.read(f"lock/coordinator/{first}")["id"]
        return next(host for host in self.hosts if host.agent.id == agent_id)

    def elect(self, host):
        """An agent that restarts goes to the end of the queue."""
        while True:
            wait_for(lambda: len(self.plane.names("lock/coordinator")) == 3, 30, "all candidates")
            if (leader := self.coordinator()) is host:
                return
            leader.agent.stop()
            leader.agent.launch()

    def upgrade_during_a_promotion(self, host, name):
        self.replace_primary(name, host.upgrade)

    def replace_primary(self, name, meanwhile=lambda: None):
        self.wait_whole(name)
        dead = self.primary(name)
        dead.kill()
        meanwhile()
        self.wait_promoted(dead, name, seconds=60)
        self.wait_writes()
        dead.restart()
        self.wait_whole(name)
        assert self.phase() == "dual"


@in_each_order
def test_a_fleet_is_upgraded_while_the_ring_changes_and_primaries_die(world, plane, order):
    fleet = OldFleet(world, plane, released_programs())
    first, second, third = (fleet.hosts[i] for i in order)
    fleet.copies["s2"] = start_all([fleet.unstarted_redis() for _ in range(2)])
    fleet.begin_change()
    fleet.upgrade_during_a_promotion(first, "s0")
    fleet.upgrade_during_a_promotion(second, "s2")
    fleet.end_change()

    left = fleet.primary("s1")
    del fleet.copies["s1"]
    fleet.begin_change()
    fleet.upgrade_during_a_promotion(third, "s0")
    fleet.end_change()

    fleet.check()
    assert fleet.ask([("GET", key) for key in KEYS]) == [bulk(key.encode()) for key in KEYS]
    held = [key for name in fleet.copies for key in decode(fleet.primary(name).call("KEYS", "k*"))]
    assert sorted(held) == sorted(key.encode() for key in KEYS)
    assert decode(left.call("KEYS", "[kl]*")) == []
    print(sum(len(w.acknowledged) for w in fleet.writers.values()), "acknowledged writes; errors:",
          sorted(set().union(*(w.errors for w in fleet.writers.values()))))


def give_a_gutter(world, plane, protocol, servers, hosts):
    """The option moves no key. Then a server's silence fails no request and leaves no old value."""
    clients = [world.add(Client(host.proxy.raw(), protocol)) for host in hosts]
    keys = [key.encode() for key in KEYS[:300]]
    clients[0].set_all(keys, b"old")
    plane.set_spec(spec(protocol, servers, transition="two_ring", timeout_ms=500, gutter_ms=60000,
                        health={"probe": "none"}))  # an ejection would hide the gutter
    wait_for(lambda: all(host.proxy.shown()["pools"]["p"].get("gutter_ms") for host in hosts),
             60, "the gutter")
    assert all(client.values(keys) == {b"old"} for client in clients)

    direct = world.add(Client(servers[0].raw(), protocol))
    its_keys = [key for key in keys if direct.get(key)]
    assert its_keys
    servers[0].pause()
    for client in clients:
        assert b"old" not in client.values(its_keys)
        client.set_all(its_keys, b"new")
        assert client.values(its_keys) == {b"new"}
    assert hosts[0].proxy.metric("twinring_pool_gutter_requests_total") > 0
    servers[0].resume()
    wait_for(lambda: b"old" not in direct.values(its_keys), 120, "the missed deletes")
    assert all(client.values(its_keys) <= {b"new", None} for client in clients)


@in_each_order
@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_a_cache_is_upgraded_while_servers_are_ejected(world, plane, protocol, order):
    """A paused server keeps its values, which clients overwrite at other servers meanwhile. The
    first server is ejected twice, so those other servers could have old values, too."""
    servers = getattr(world, protocol)(3)
    plane.set_spec(spec(protocol, servers, transition="two_ring", timeout_ms=500))
    hosts = start_hosts(world, plane, released_programs(), nanny=True)
    load = Load(world, protocol, [host.proxy for host in hosts], {"REGISTER": 2000}, rate=1000,
                reads=70, deletes=5, conns=5).go()

    def wait_hits():
        load.wait_seconds(len(load.seconds) + 3)
        wait_for(lambda: (load.hit_ratio(1) or 0) > 60, 60, "hits")

    for host_number, server_number in zip(order, (0, 1, 0)):
        name, server = f"s{server_number}", servers[server_number]
        server.pause()
        wait_for(lambda: name in plane.ejected(), 60, "the ejection")
        hosts[host_number].upgrade()
        wait_hits()
        server.resume()
        wait_for(lambda: not plane.ejected(), 120, "the return")
        plane.wait_status("ok", seconds=120)
        wait_hits()
    load.verdict()
    assert sum(second["lost"] for second in load.seconds) == 0
    print(load.figures())
    give_a_gutter(world, plane, protocol, servers, hosts)


@in_each_order
@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_a_cache_is_upgraded_while_deletes_are_pending(world, plane, protocol, order):
    """Each old proxy has deletes for an unreachable server. Two of them pass these on to today's
    proxy, and the third stays old. The server returns without stale values, and is still warm."""
    servers = getattr(world, protocol)(3)
    relay = world.relay(servers[0].addr)
    plane.set_spec(spec(protocol, [relay, *servers[1:]], transition="two_ring", gutter_ms=3600000,
                        health={"probe": "none"}))  # an ejection would hide the gutter
    hosts = start_hosts(world, plane, released_programs())

    def client(target):
        return world.add(Client(target.raw(), protocol))
    keys = [key.encode() for key in KEYS[:300]]
    client(hosts[0].proxy).set_all(keys, b"old")
    direct = client(servers[0])
    untouched, *changed = [key for key in keys if direct.get(key)]
    relay.refuse()
    relay.drop_all("reset")
    for number, host in enumerate(hosts):
        with contextlib.closing(client(host.proxy)) as writer:
            writer.set_all(changed[number::3], b"new")
    wait_for(lambda: len(plane.names("pools/p/gutter/s0")) == 3, 30, "the reports of all hosts")

    for number in order[:2]:
        hosts[number].upgrade()
    for host in hosts:  # a new process deletes the gutter values of the old one
        assert client(host.proxy).values(changed) <= {b"new", None}
    assert direct.values(changed) == {b"old"}
    relay.listen()
    wait_for(lambda: not plane.names("pools/p/gutter/s0"), 60, "the end of the reports")
    assert direct.values(changed) == {None}
    assert all(client(host.proxy).get(untouched) == b"old" for host in hosts)
    assert not plane.decided("ejected") and not plane.decided("emptied")


class Rewriter(threading.Thread):
    """Overwrites its keys in turn through one connection. Through another one, it reads each key
    before and after the write. A value older than the last acknowledged one is stale."""

    def __init__(self, writer, reader, keys, may_miss):
        super().__init__(daemon=True)
        self.writer, self.reader, self.keys, self.may_miss = writer, reader, keys, may_miss
        self.acknowledged, self.rounds, self.failure = {}, 0, None
        self.ending = threading.Event()

    def run(self):
        try:
            while not self.ending.is_set():
                for key in self.keys:
                    self.rewrite(key)
                    self.ending.wait(0.01)
                self.rounds += 1
        except (AssertionError, OSError, EOFError) as e:
            self.failure = e

    def rewrite(self, key):
        self.check(self.reader, key)
        with self.promotions_allowed():
            self.writer.set_all([key], b"%d" % self.rounds)
            self.acknowledged[key] = self.rounds
        self.check(self.reader, key)

    def promotions_allowed(self):
        """A storage pool may fail a request while it has no primary. A gutter may fail none."""
        return contextlib.nullcontext() if self.may_miss else contextlib.suppress(AssertionError)

    def check(self, reader, key):
        values = []
        with self.promotions_allowed():
            values.append(reader.get(key))
        for value in values if key in self.acknowledged else ():
            assert self.may_miss if value is None else int(value) >= self.acknowledged[key], (
                key, value, self.acknowledged[key])

    def wait_round(self):
        goal = self.rounds + 2
        wait_for(lambda: self.rounds >= goal or self.failure, 120, "a round of writes")
        assert self.failure is None

    def stop(self):
        self.ending.set()
        self.join()


class CacheInAnOutage:
    """The pool `cache`. Its server s0 is unreachable, and each host has deletes for it."""

    def __init__(self, world, plane, protocol):
        self.world, self.plane, self.protocol = world, plane, protocol
        self.servers = getattr(world, protocol)(3)
        self.relay = world.relay(self.servers[0].addr)
        plane.set_spec({"protocol": protocol, "mode": "cache", "hash": "md5", "gutter_ms": 3600000,
                        "servers": servers_of([self.relay, *self.servers[1:]]),
                        "health": {"probe": "none"}}, "cache")  # an ejection would hide the gutter

    def client(self, raw):
        return self.world.add(Client(raw, self.protocol))

    def begin(self, hosts):
        keys = [key.encode() for key in KEYS[:300]]
        self.clients = [self.client(host.proxy.raw("cache", timeout=env.patience(60)))
                        for host in hosts]
        self.clients[0].set_all(keys, b"-1")
        self.direct = self.client(self.servers[0].raw())
        self.untouched, *self.changed = [key for key in keys if self.direct.get(key)]
        self.relay.refuse()
        self.relay.drop_all("reset")
        # Of each host's keys, the first half changes only now, and the other half all the time.
        self.once, often = self.changed[::2], self.changed[1::2]
        for number, client in enumerate(self.clients):
            client.set_all(self.once[number::3], b"0")
        wait_for(lambda: len(self.reports()) == 3, 30, "the reports of all hosts")
        self.rewriters = [Rewriter(client, client, often[number::3], may_miss=True)
                          for number, client in enumerate(self.clients)]

    def reports(self):
        return self.plane.names("pools/cache/gutter/s0")

    def end(self):
        assert self.direct.values(self.changed) == {b"-1"}
        self.relay.listen()
        wait_for(lambda: not self.reports(), 60, "the end of the reports")
        for rewriter in self.rewriters:
            rewriter.wait_round()
            rewriter.stop()
        for client in self.clients:
            assert client.values(self.once) == {None} and client.get(self.untouched) == b"-1"
            for rewriter in self.rewriters:
                for key in rewriter.keys:
                    rewriter.check(client, key)


@in_each_order
@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_coordinators_of_both_releases_take_turns(world, plane, protocol, order):
    """While the fleet is mixed, each release promotes, and begins a ring change that the other one
    ends. The specs omit their timeouts, and `transactions`."""
    cache = CacheInAnOutage(world, plane, protocol)
    fleet = OldFleet(world, plane, released_programs(), pools=("p", "cache"), timeout_ms=None,
                     moving={"hold_park_ms": 20000})
    first, second, third = hosts = [fleet.hosts[i] for i in order]
    cache.begin(hosts)
    stores = [Rewriter(*(world.add(Client(host.proxy.raw(timeout=env.patience(60)), "redis"))
                         for host in (hosts[number], hosts[number - 1])),
                       [b"r%d-%d" % (number, i) for i in range(50)], may_miss=False)
              for number in range(3)]
    rewriters = [*cache.rewriters, *stores]
    for rewriter in rewriters:
        world.add(rewriter).start()

    def check_defaults():
        for pools in (host.proxy.shown()["pools"] for host in hosts):
            assert (pools["p"]["timeout_ms"], pools["cache"]["timeout_ms"]) == (20000, 5000)
            assert protocol != "redis" or pools["cache"]["transactions"] == "split_unwatched"

    def change_ring(begins, upgraded, ends):
        fleet.elect(begins)
        fleet.begin_change()
        fleet.upgrade_during_a_promotion(upgraded, "s0")
        for coordinator in begins, ends:
            fleet.elect(coordinator)
            fleet.replace_primary("s2")
        fleet.end_change()
        for rewriter in rewriters:
            rewriter.wait_round()
        check_defaults()

    fleet.copies["s2"] = start_all([fleet.unstarted_redis() for _ in range(2)])
    change_ring(begins=third, upgraded=first, ends=first)
    del fleet.copies["s1"]
    change_ring(begins=first, upgraded=second, ends=third)
    third.upgrade()
    wait_for(lambda: not any(host.proxy.shown()["pools"]["cache"].get("gutter_on_hangup")
                             for host in hosts), 60, "the new default")
    check_defaults()

    cache.end()
    for rewriter in stores:
        rewriter.wait_round()
    fleet.check()
    assert fleet.ask([("GET", key) for key in KEYS]) == [bulk(key.encode()) for key in KEYS]
    assert not plane.decided("ejected") and not plane.decided("emptied")
    print(sum(len(w.acknowledged) for w in fleet.writers.values()), "acknowledged pushes;",
          sum(r.rounds * len(r.keys) for r in rewriters), "overwrites")
