"""A fleet of an earlier release is upgraded host by host under load, while its ring changes and its
primaries die. No acknowledged write is lost, none runs twice, and no client is closed."""

import shutil

import pytest

from harness import env
from harness.agent import AGENT
from harness.env import wait_for
from harness.last_release import COMMITS, programs_of
from harness.promotions import OK, CountingWriter, Fleet
from harness.servers import start_all
from harness.successor import reaper, take_over  # noqa: F401
from harness.wire import bulk, decode

pytestmark = pytest.mark.slow
KEYS = [f"k{i}" for i in range(3000)]
LISTS_PER_HOST = 8
SLOWLY = {"keys_per_s": 1}


class Host:
    """An agent and a proxy. An upgrade replaces their files, as a package does."""

    def __init__(self, world, plane, programs):
        self.world, self.folder = world, world.dir / world.name("bin")
        self.folder.mkdir()
        self.install(programs)
        self.agent = plane.agent_unstarted()
        self.proxy = plane.proxy_unstarted(self.agent, threads=2)
        self.agent.argv[0] = self.folder / AGENT.name
        self.proxy.argv[0] = self.folder / env.PROXY.name

    def install(self, programs):
        for name in (AGENT.name, env.PROXY.name):
            shutil.copy(programs / name, self.folder / "new")
            (self.folder / "new").replace(self.folder / name)

    def upgrade(self):
        before = self.proxy.hello()["version"]
        self.install(env.PROXY.parent)
        take_over(self.world, self.proxy)
        self.agent.stop()
        self.agent.launch()
        assert self.proxy.hello()["version"] != before


class OldFleet(Fleet):
    """Three hosts; the first one coordinates. Each of the two servers has a replica."""

    def __init__(self, world, plane, programs):
        super().__init__(world, plane, servers=2)
        self.write_spec()
        self.hosts = [Host(world, plane, programs) for _ in range(3)]
        for host in self.hosts:
            host.agent.launch()
            plane.wait_status("ok", seconds=30)
            host.proxy.launch()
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

    def upgrade_during_a_promotion(self, host, name):
        self.wait_whole(name)
        dead = self.primary(name)
        dead.kill()
        host.upgrade()
        self.wait_promoted(dead, name, seconds=60)
        self.wait_writes()
        dead.restart()
        self.wait_whole(name)
        assert self.phase() == "dual"


@pytest.mark.parametrize("order", [(0, 1, 2), (2, 1, 0)],
                         ids=["coordinator-first", "coordinator-last"])
@pytest.mark.parametrize("version", COMMITS)
def test_a_fleet_is_upgraded_while_the_ring_changes_and_primaries_die(world, plane, version, order):
    fleet = OldFleet(world, plane, programs_of(version))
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
