"""One proxy of a fleet cannot reach a server and has notes for it. Then the pool changes."""

import time

import pytest

from harness.env import wait_for
from harness.pools.gutter import Client
from harness.pools.operated import OperatedPool
from harness.processes.successor import reaper, take_over  # noqa: F401
from partial_relay import PartialRelay

pytestmark = pytest.mark.parametrize("protocol", ["memcached", "redis"])
KEYS = [b"key%d" % i for i in range(400)]


class Fleet:
    def __init__(self, world, protocol, **moving):
        self.world = world
        self.servers = world.servers(protocol, 4)
        self.relay = world.add(PartialRelay(self.servers[0].addr))
        self.pool = OperatedPool(world, protocol, [self.relay, *self.servers[1:3]], moving,
                                 mode="cache", gutter_ms=60000, allow_flush=True)
        self.cut_off, self.other = (world.add(Client(p.raw(), protocol)) for p in self.pool.proxies)
        self.protocol = protocol
        self.other.set_all(KEYS, b"old")
        mine = self.at_server(KEYS)
        self.changed, self.untouched = mine[::2], mine[1::2]
        self.relay.sock.shut_out = self.pool.proxies[0]
        self.relay.drop_all()
        self.cut_off.set_all(self.changed[::2], b"new")
        self.cut_off.delete_all(self.changed[1::2])
        wait_for(lambda: self.other.values(self.changed) == {b"old"}, 10, "the other proxy")

    def at_server(self, keys):
        """Those that s0 has. A change of a Redis pool closes all connections."""
        with self.servers[0].raw() as raw:
            return [key for key in keys if Client(raw, self.protocol).get(key)]

    def mend(self):
        self.relay.sock.shut_out = None

    def check_no_old_value(self):
        for client in self.other, self.cut_off:
            wait_for(lambda c=client: b"old" not in c.values(self.changed), 30, "the deletes")
        wait_for(lambda: not self.pool.proxies[0].metric("twinring_server_waiting_deletes"), 30,
                 "the notes to end")

    def expand(self):
        self.pool.begin("expand", "p", self.servers[3].text, "s3")


def test_keys_that_move_away_are_deleted_at_their_new_server(world, protocol):
    fleet = Fleet(world, protocol)
    fleet.pool.begin("shrink", "p", "s0")
    fleet.pool.wait_at_rest()
    fleet.check_no_old_value()  # the server is still out of this proxy's reach
    assert fleet.cut_off.values(fleet.untouched) == {b"old"}


def test_some_keys_move_and_the_others_wait_for_their_server(world, protocol):
    fleet = Fleet(world, protocol)
    fleet.expand()
    fleet.pool.wait_at_rest()
    stayed = fleet.at_server(fleet.changed)
    moved = [key for key in fleet.changed if key not in stayed]
    wait_for(lambda: fleet.other.values(moved) == {None}, 30, "the deletes of the moved keys")
    assert fleet.other.values(stayed) == {b"old"}
    fleet.mend()
    fleet.check_no_old_value()
    assert fleet.other.values(fleet.untouched) == {b"old"}


def test_notes_that_wait_leave_the_writes_of_other_hosts_alone(world, protocol):
    fleet = Fleet(world, protocol, keys_per_s=1)
    fleet.pool.begin("shrink", "p", "s0")
    fleet.pool.wait_phase("dual")

    def writes_stay():
        """Notes are tried again each second."""
        fleet.other.set_all(fleet.changed, b"newest")
        time.sleep(2.5)
        return fleet.other.values(fleet.changed) == {b"newest"}
    wait_for(writes_stay, 15, "writes that stay")
    assert fleet.pool.transition()["phase"] == "dual"


@pytest.mark.parametrize("returns", ["during", "after"])
def test_a_change_that_is_aborted(world, protocol, returns):
    fleet = Fleet(world, protocol, keys_per_s=5)
    fleet.other.set_all([b"more%d" % i for i in range(2000)], b"v")  # so the change goes on
    fleet.expand()
    fleet.pool.wait_phase("dual")
    fleet.other.values(fleet.changed)  # that brings old values to the new server
    if returns == "during":
        fleet.mend()
        fleet.check_no_old_value()
    fleet.pool.abort()
    fleet.pool.wait_at_rest("undone")
    fleet.mend()
    fleet.check_no_old_value()


def test_a_missed_flush_reaches_the_keys_that_have_moved(world, protocol):
    fleet = Fleet(world, protocol)
    assert fleet.cut_off.flush()
    fleet.pool.begin("shrink", "p", "s0")
    fleet.pool.wait_at_rest()
    wait_for(lambda: fleet.other.values(KEYS) == {None}, 30, "the flush")


def test_an_ejection_ends_the_notes_and_no_request_fails(world, protocol):
    fleet = Fleet(world, protocol)
    fleet.pool.ctl("server", "eject", "p", "s0")

    def is_out():
        assert fleet.cut_off.values(fleet.changed) <= {b"new", None}
        return all(p.ring() == {"s1", "s2"} for p in fleet.pool.proxies)
    wait_for(is_out, 30, "the ejection")
    fleet.check_no_old_value()
    assert fleet.pool.proxies[0].metric("twinring_pool_forward_error_total") == 0
    fleet.mend()


def test_an_ejection_ends_the_notes_while_other_keys_move(world, protocol):
    """Only then are the copies deleted, which the hold before the server's return would show."""
    fleet = Fleet(world, protocol, keys_per_s=1)
    fleet.other.set_all([b"more%d" % i for i in range(2000)], b"v")  # so the change goes on
    fleet.pool.begin("shrink", "p", "s1")
    fleet.pool.wait_phase("dual")
    fleet.pool.ctl("server", "eject", "p", "s0")
    wait_for(lambda: not fleet.pool.proxies[0].metric("twinring_server_waiting_deletes"), 30,
             "the notes to end")
    assert fleet.pool.transition()["phase"] == "dual"


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_a_proxy_that_ends_with_notes_costs_the_servers_keys(world, protocol, end):
    fleet = Fleet(world, protocol)
    wait_for(lambda: "wait" in fleet.pool.try_ctl("status").stdout, 20, "the report")
    getattr(fleet.pool.proxies[0], end)()
    fleet.mend()
    wait_for(lambda: b"old" not in fleet.other.values(fleet.changed), 60, "the ejection")
    wait_for(lambda: not fleet.at_server(fleet.changed), 60, "the emptying")


@pytest.mark.parametrize("what", ["proxy", "agent"])
def test_an_upgrade_costs_no_keys(world, protocol, what):
    fleet = Fleet(world, protocol)
    wait_for(lambda: "wait" in fleet.pool.try_ctl("status").stdout, 20, "the report")
    if what == "proxy":
        take_over(world, fleet.pool.proxies[0])
    else:
        fleet.pool.upgrade(fleet.pool.agent)
    wait_for(lambda: "wait" in fleet.pool.try_ctl("status").stdout, 20, "the next report")
    fleet.mend()
    fleet.check_no_old_value()
    wait_for(lambda: not list(fleet.pool.tree.glob("pools/p/gutter/s0/*")), 30, "its end")
    assert fleet.other.values(fleet.untouched) == {b"old"}
