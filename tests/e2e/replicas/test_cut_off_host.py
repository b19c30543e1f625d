"""A host is cut off together with the primary. Its reads wait if the primary may have been
replaced, and go on if not."""

import time

import pytest

from harness.clients.wire import bulk
from harness.env import wait_for
from harness.faults import netns
from harness.pools.promotions import OK, Fleet, info
from harness.processes.successor import take_over

pytestmark = [pytest.mark.skipif(not netns.available(), reason="needs root for network namespaces"),
              pytest.mark.short_timeouts]


class Site(Fleet):
    """All reach the first primary through a relay, but for the host in the namespace."""

    def __init__(self, world, plane, may_coordinate=True, **options):
        super().__init__(world, plane, **options)
        self.first, self.replica, *nearby = self.copies["s0"]
        self.relay = world.relay(self.first.addr)
        self.write_spec()
        self.agents = [plane.agent()]
        self.proxy = plane.proxy(self.agents[0])
        self.wait_report(lambda report: report["protected"])
        self.namespace = world.add(netns.Namespace())
        world.add(netns.Window(self.namespace, self.first.addr, self.relay.port))
        self.to_replica = world.add(netns.Window(self.namespace, self.replica.addr))
        for other in nearby:
            world.add(netns.Window(self.namespace, other.addr))
        self.to_zookeeper = world.add(netns.Window(self.namespace, plane.ensemble.servers[0].addr))
        self.cut_agent = plane.agent(run=self.namespace.run, coordinator=may_coordinate)
        self.cut_proxy = plane.proxy_unstarted(self.cut_agent)
        self.cut_proxy.argv[:0] = self.namespace.run
        self.cut_proxy.launch()
        self.set("old")
        wait_for(lambda: self.read() == bulk(b"old"), 20, "the value")

    def entry(self, name):
        return {**super().entry(name), "port": self.relay.port}

    def set(self, value):
        with self.proxy.raw() as c:
            wait_for(lambda: c.resp("SET", "k", value) == OK, 30, "the write")

    def read(self):
        with self.namespace.inside(self.cut_proxy.raw) as c:
            return c.resp("GET", "k")

    def cut(self):
        """The host keeps ZooKeeper, and only the host still reaches the first primary."""
        self.to_replica.cut()
        self.relay.refuse()
        self.relay.drop_all("reset")

    def wait_polls(self):
        def count():
            return int(info(self.first, "stats")["total_commands_processed"])
        before = count()
        wait_for(lambda: count() > before + 30, 20, "more polls", every=0.5)


@pytest.mark.parametrize("loses_zookeeper, may_coordinate",
                         [(True, True), (False, True), (False, False)])
def test_reads_wait_until_the_cut_ends(world, plane, loses_zookeeper, may_coordinate):
    site = Site(world, plane, may_coordinate)
    windows = [site.to_replica] + [site.to_zookeeper] * loses_zookeeper
    for window in windows:
        window.cut()
    site.relay.refuse()
    site.relay.drop_all("reset")
    site.wait_promoted(site.relay)
    site.set("new")
    wait_for(lambda: "primary are cut off" in site.cut_proxy.log(), 20, "the proxy to notice")
    wait_for(lambda: site.read().startswith(b"-TRYAGAIN"), 5, "the workers to learn of it")
    for window in windows:
        window.listen()
    assert wait_for(lambda: (reply := site.read())[:1] != b"-" and reply, 20, "a read") == bulk(
        b"new")


def test_reads_also_wait_while_the_agent_reads_the_terms_again(world, plane):
    site = Site(world, plane)
    site.to_replica.cut()
    site.to_zookeeper.cut()
    site.relay.refuse()
    site.relay.drop_all("reset")
    site.wait_promoted(site.relay)
    site.set("new")
    wait_for(lambda: site.read().startswith(b"-TRYAGAIN"), 20, "reads to wait")
    site.to_zookeeper.down.delay = 0.3
    site.to_zookeeper.listen()
    wait_for(lambda: site.cut_agent.log().count("connected to the tree") > 1, 30, "ZooKeeper")
    for _ in range(3):
        assert site.read().startswith(b"-TRYAGAIN")
        time.sleep(0.1)
    assert site.cut_proxy.log().count("the primary of server s0 is") == 1
    site.to_replica.listen()
    assert wait_for(lambda: (reply := site.read())[:1] != b"-" and reply, 20, "a read") == bulk(
        b"new")


@pytest.mark.parametrize("event", ["none"] + [
    pytest.param(event, marks=pytest.mark.slow)
    for event in ("backup", "agent restarts", "proxy is upgraded")])
def test_a_former_primary_serves_no_reads_although_a_replica_answers(world, plane, event):
    site = Site(world, plane, may_coordinate=False, copies=3)
    nearby, backup = site.copies["s0"][2], plane.raw("pools/p/primaries")
    # It answers the host, but forbids the coordinator's polls, and so never gets the new term.
    assert nearby.call("ACL", "SETUSER", "default", "-config") == OK
    wait_for(lambda: list(site.record()["followers"]) == [site.replica.text], 20, "it to leave")
    site.cut()
    site.wait_promoted(site.relay)
    site.set("new")
    wait_for(lambda: site.read().startswith(b"-TRYAGAIN"), 20, "reads to wait")
    if event == "backup":
        site.agents[0].stop()
        plane.put("pools/p/primaries", backup)
    if event in ("agent restarts", "proxy is upgraded"):
        site.cut_agent.kill()
    if event == "agent restarts":
        site.to_zookeeper.cut()
        site.cut_agent.start()
    if event == "proxy is upgraded":
        take_over(world, site.cut_proxy)
    site.wait_polls()
    assert site.read().startswith(b"-TRYAGAIN")
    site.to_replica.listen()
    assert wait_for(lambda: (reply := site.read())[:1] != b"-" and reply, 20, "a read") == bulk(
        b"new")


@pytest.mark.parametrize("change", [{"term": 2}, {"term": 2, "primary_since": 2}],
                         ids=["a promotion has begun", "the same primary is recorded anew"])
def test_reads_go_on_while_the_tree_names_their_primary(world, plane, change):
    site = Site(world, plane, may_coordinate=False)
    site.agents[0].stop()
    site.cut()
    wait_for(lambda: info(site.first)["min_slaves_good_slaves"] == "0", 20, "the lack of a replica")
    node = plane.read("pools/p/primaries")
    node["servers"]["s0"] |= change
    plane.put("pools/p/primaries", node | {"serial": node["serial"] + 1})
    site.wait_polls()
    assert site.read() == bulk(b"old")


def test_reads_go_on_unless_zookeeper_and_all_replicas_are_away(world, plane):
    site = Site(world, plane, write_copies_min=2)

    def still_reads():
        site.wait_polls()
        return site.read() == bulk(b"old")
    site.replica.pause()
    wait_for(lambda: info(site.first)["min_slaves_good_slaves"] == "0", 20, "the lack of a replica")
    assert still_reads()
    site.to_zookeeper.cut()
    wait_for(lambda: site.read().startswith(b"-TRYAGAIN"), 20, "reads to wait")
    site.replica.resume()
    wait_for(lambda: site.read() == bulk(b"old"), 20, "reads without ZooKeeper")
    assert still_reads()
