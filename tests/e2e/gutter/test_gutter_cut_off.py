"""A host that is cut off alone does not use the gutter: its requests for that server fail."""

import contextlib
import signal
import socket
import subprocess
import time

import pytest

from harness.clients.wire import command
from harness.env import wait_for
from harness.pools.gutter import Client
from harness.pools.operated import CTL, PATIENT_MOVING
from harness.processes.agent import spec
from harness.processes.successor import reaper, take_over  # noqa: F401
from partial_relay import PartialRelay

both = pytest.mark.parametrize("protocol", ["memcached", "redis"])
KEYS = [b"key%d" % i for i in range(300)]
VERDICT_S = 3


class Fleet:
    """Each host has an agent and a proxy. The first host is the one that tests cut off from s0.
    `set`, `deleted` and `untouched` are keys of s0."""

    def __init__(self, world, plane, protocol="memcached", hosts=2, **options):
        self.world, self.plane, self.protocol = world, plane, protocol
        self.servers = world.servers(protocol, 4)
        self.relays = [world.add(PartialRelay(server.addr)) for server in self.servers]
        self.relay = self.relays[0]
        self.spec = spec(protocol, self.relays[:3], **{
            "gutter_ms": 3600000, "hash": "md5", "transition": "two_ring", "ejection": {},
            "health": {"probe": "none"}, "allow_flush": True, "on_error": "error",
            "moving": PATIENT_MOVING, **options})
        plane.set_spec(self.spec)
        self.agents = [plane.agent(coordinator=i == 1) for i in range(hosts)]
        plane.wait_status("ok")
        self.proxies = [plane.proxy(agent) for agent in self.agents]
        self.agent, self.proxy = self.agents[0], self.proxies[0]
        self.here, self.there = (self.client(proxy) for proxy in self.proxies[:2])
        self.there.set_all(KEYS, b"7")
        assert sum(len(self.keys_at(i)) for i in range(3)) == len(KEYS), "the gutter took a key"
        mine = self.keys_at(0)
        self.set, self.deleted, self.untouched = mine[::3], mine[1::3], mine[2::3]

    def client(self, proxy):
        return self.world.add(Client(proxy.raw(timeout=60), self.protocol))

    def keys_at(self, server, keys=KEYS):
        with self.servers[server].raw() as raw:
            return [key for key in keys if Client(raw, self.protocol).get(key)]

    def ask(self, memcached, *redis):
        """The first line of the reply at the first host."""
        self.here.raw.send(command(*redis) if self.protocol == "redis" else memcached + b"\r\n")
        return self.here.raw.line()

    def fails(self, memcached, *redis):
        return self.ask(memcached, *redis).startswith((b"-", b"SERVER_ERROR"))

    def read_fails(self, key):
        """For a key without a gutter value."""
        return self.fails(b"get " + key, "EXISTS", key)

    def shut_out(self, *hosts, server=0):
        """Also the next proxies of these hosts. Other connections to the server stay open."""
        relay = self.relays[server]
        relay.sock.only = [process for i, pair in enumerate(zip(self.agents, self.proxies))
                           for process in pair if i not in hosts]
        for pair in list(relay.pairs):
            with contextlib.suppress(OSError):  # it may have ended
                if not relay.sock.admits(pair[0].getpeername()[1]):
                    pair[0].shutdown(socket.SHUT_RDWR)

    def cut(self):
        self.shut_out(0)
        self.wait_verdict()

    def wait_verdict(self):
        wait_for(lambda: self.read_fails(self.untouched[0]), 20, "the verdict")

    def wait_gutter(self):
        wait_for(lambda: not self.read_fails(self.untouched[0]), 20, "the gutter")

    def mend(self):
        self.relay.sock.only = None

    def fail_changes(self, are_keys_moving=False):
        """Only a key that a ring change has already moved away from s0 may be changed. Only
        the failed deletes leave pending deletes."""
        done = [key for key in self.set
                if not self.fails(b"set %s 0 0 1\r\n8" % key, "SET", key, 8)]
        done += [key for key in self.deleted if not self.fails(b"delete " + key, "DEL", key)]
        assert are_keys_moving or not done
        wait_for(lambda: not self.keys_at(0, done), 2, f"the end of the move of {done}")
        self.set, self.deleted = ([key for key in keys if key not in done]
                                  for keys in (self.set, self.deleted))
        assert self.set and self.deleted
        self.wait_pending(at_least=len(self.deleted))

    def wait_pending(self, at_least):
        def are_all_optional():
            waiting = self.proxy.metric("twinring_server_waiting_deletes")
            return waiting >= at_least and waiting == self.proxy.metric(
                "twinring_server_optional_deletes")
        wait_for(are_all_optional, 20, "the pending deletes")

    def wait_deleted(self):
        wait_for(lambda: not self.proxy.metric("twinring_server_waiting_deletes"), 30,
                 "the deletes")
        assert self.there.values(self.deleted) == {None}
        assert self.there.values(self.set + self.untouched) == {b"7"}
        self.check_not_flushed()

    def check_not_flushed(self):
        assert not self.plane.decided("ejected") and not self.plane.decided("emptied")

    def check_no_verdict(self, proxy=None):
        """For as long as several verdicts would take."""
        client, until = self.client(proxy or self.proxy), time.monotonic() + VERDICT_S
        while time.monotonic() < until:
            client.set_all(self.set[:1], b"8")
            time.sleep(0.05)

    def reports(self):
        return [name for name in self.plane.names("pools/p/outages") if "-" in name]

    def node(self):
        return self.plane.read(f"pools/p/gutter/s0/{self.agent.id}") or {}

    def ctl(self, *words):
        return subprocess.run([CTL, "--source", self.plane.source, *words], check=False,
                              capture_output=True, text=True, timeout=60)

    def change_ring(self, servers, **moving):
        entries = spec(self.protocol, self.relays)["servers"]
        self.plane.set_spec({**self.spec, "servers": [entries[i] for i in servers],
                             "moving": {**PATIENT_MOVING, **moving}})

    def wait_phase(self, phase):
        wait_for(lambda: (self.plane.status().get("transition") or {}).get("phase") == phase, 60,
                 f"the phase {phase}")

    def wait_ring(self, *names):
        wait_for(lambda: not self.plane.state().get("transition")
                 and all(p.ring() == set(names) for p in self.proxies), 90, "the new ring")


@both
def test_requests_fail_and_only_deletes_leave_a_delete(world, plane, protocol):
    fleet = Fleet(world, plane, protocol)
    replaced = fleet.untouched.pop()
    lock, counter, text, *_ = fleet.untouched
    fleet.cut()
    fleet.fail_changes()
    assert fleet.fails(b"add %s 0 0 1\r\n8" % lock, "SET", lock, 8, "NX")
    assert fleet.fails(b"incr %s 1" % counter, "INCR", counter)
    assert fleet.fails(b"append %s 0 0 1\r\n8" % text, "APPEND", text, 8)
    assert fleet.fails(b"cas %s 0 0 1 1\r\n8" % text, "SETRANGE", text, 0, 8)
    assert fleet.fails(b"replace %s 0 0 1\r\n8" % replaced, "SET", replaced, 8, "XX")
    fleet.set.append(replaced)
    assert fleet.here.values(fleet.keys_at(1)) == fleet.there.values(KEYS) == {b"7"}
    assert fleet.proxy.metric("twinring_server_cut_off") == 1
    assert fleet.proxy.stats()["p"]["s0"]["optional_deletes"] >= len(fleet.deleted)
    wait_for(lambda: f"{fleet.agent.id} cannot reach s0" in fleet.ctl("status").stdout
             and "at the gutter" not in fleet.ctl("status").stdout, 20, "the status")
    assert "being served" not in fleet.ctl("status").stdout
    assert "other hosts reach server s0" in fleet.proxy.log()
    fleet.mend()
    fleet.wait_deleted()
    assert fleet.here.values(fleet.untouched) == {b"7"}
    wait_for(lambda: not fleet.plane.names("pools/p/outages") and not fleet.node(), 20, "the end")
    assert fleet.proxy.metric("twinring_server_cut_off") == 0


@both
def test_reads_miss_with_on_error_miss_and_hide_earlier_gutter_values(world, plane, protocol):
    fleet = Fleet(world, plane, protocol, on_error="miss")
    fleet.agents[1].signal(signal.SIGSTOP)
    fleet.shut_out(0)
    fleet.here.set_all(fleet.set, b"8")
    assert fleet.here.values(fleet.set) == {b"8"}
    fleet.agents[1].signal(signal.SIGCONT)
    wait_for(lambda: fleet.here.values(fleet.set) == {None}, 20, "the verdict")
    assert fleet.fails(b"delete " + fleet.set[0], "DEL", fleet.set[0])


@both
def test_a_flush_fails_and_is_not_repeated(world, plane, protocol):
    fleet = Fleet(world, plane, protocol)
    fleet.cut()
    assert not fleet.here.flush()
    fleet.mend()
    wait_for(lambda: not fleet.proxy.metric("twinring_server_away"), 20, "the return")
    assert fleet.here.values(fleet.untouched) == {b"7"}


@both
@pytest.mark.short_timeouts
def test_the_verdict_lasts_while_the_proxy_waits_for_a_late_write(world, plane, protocol):
    """The server answers probes again, but the proxy does not use it yet."""
    fleet = Fleet(world, plane, protocol, timeout_ms=1000)
    key, up = fleet.set[0], fleet.relay.up

    def hold_the_late_write(data):
        if b"late" in data:
            time.sleep(60)
        return data
    assert fleet.here.get(key) == b"7"  # opens the connection
    up.stall()
    up.mutate = hold_the_late_write
    fleet.here.set_all(fleet.deleted[:1], b"late")
    with fleet.proxy.control() as control:
        control.call("server.verdict", pool="p", address=fleet.relay.text, cut_off=True)
    assert fleet.read_fails(key)
    up.flow()
    wait_for(lambda: not fleet.fails(b"set %s 0 0 1\r\n8" % key, "SET", key, 8), 20, "the return")
    assert fleet.there.get(key) == b"8"


def test_a_server_that_stands_in_for_other_hosts_is_not_skipped(world, plane):
    """s1 is dead for all hosts. Some of its keys have s0 as their gutter server."""
    fleet = Fleet(world, plane)
    keys = fleet.keys_at(1)
    fleet.cut()
    fleet.servers[1].kill()
    fleet.there.set_all(keys, b"8")
    replies = set()
    for key in keys:
        reply = fleet.ask(b"set %s 0 0 1\r\n9" % key)
        assert fleet.there.get(key) == (b"9" if reply == b"STORED\r\n" else b"8")
        replies.add(reply[:6])
    assert replies == {b"STORED", b"SERVER"}


# --- when there is no verdict ---------------------------------------------------------------------

def test_a_server_that_no_host_reaches_has_its_gutter(world, plane):
    fleet = Fleet(world, plane)
    fleet.relay.refuse()
    fleet.relay.drop_all()
    fleet.check_no_verdict()
    assert len(fleet.reports()) == 1  # the other host has no traffic


def test_the_return_of_a_server_fails_no_request(world, plane):
    fleet = Fleet(world, plane)
    for _ in range(3):
        fleet.relay.refuse()
        fleet.relay.drop_all()
        wait_for(lambda: fleet.here.set_all(fleet.set[:1], b"8") or fleet.reports(), 20, "a report")
        fleet.relay.listen()
        wait_for(lambda: fleet.here.set_all(fleet.set[:1], b"8") or not fleet.reports(), 20,
                 "the return", every=0.002)


def test_most_hosts_are_cut_off(world, plane):
    fleet = Fleet(world, plane, hosts=3)
    plane.agents(2, coordinator=False)  # without proxies, so they do not count
    fleet.cut()
    fleet.shut_out(0, 2)
    assert fleet.client(fleet.proxies[2]).get(fleet.untouched[0]) is None
    fleet.wait_gutter()
    fleet.check_no_verdict()
    fleet.check_no_verdict(fleet.proxies[2])
    fleet.shut_out(0)
    fleet.wait_verdict()


def test_the_server_dies_for_all_hosts(world, plane):
    fleet = Fleet(world, plane)
    fleet.cut()
    fleet.servers[0].kill()
    fleet.wait_gutter()
    fleet.check_no_verdict()


@pytest.mark.parametrize("host", [0, 1], ids=["own agent", "other agent"])
def test_the_verdict_ends_without_an_agent_and_returns_with_it(world, plane, host):
    fleet = Fleet(world, plane)
    fleet.cut()
    fleet.agents[host].kill()
    fleet.wait_gutter()
    fleet.check_no_verdict()
    fleet.agents[host].launch()
    fleet.wait_verdict()


def test_an_answer_to_an_earlier_report_gives_no_verdict(world, plane):
    fleet = Fleet(world, plane)
    fleet.cut()
    path = "pools/p/outages/" + fleet.reports()[0].split("-")[0]
    answer = plane.raw(path)
    fleet.mend()
    wait_for(lambda: not plane.names("pools/p/outages"), 20, "the end")
    fleet.relay.refuse()
    fleet.relay.drop_all()
    wait_for(lambda: fleet.here.get(fleet.untouched[0]) or fleet.reports(), 20, "the next report")
    plane.put(path, answer)
    fleet.check_no_verdict()


def test_a_proxy_that_reaches_the_server_ignores_a_verdict(world, plane):
    fleet = Fleet(world, plane)
    with fleet.proxy.control() as control:
        control.call("server.verdict", pool="p", address=fleet.relay.text, cut_off=True)
    assert fleet.here.values(KEYS) == {b"7"}
    fleet.relay.refuse()
    fleet.relay.drop_all()
    fleet.check_no_verdict()


# --- restarts -------------------------------------------------------------------------------------

@both
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGTERM], ids=["killed", "stopped"])
def test_the_next_proxy_sends_the_deletes(world, plane, protocol, how):
    fleet = Fleet(world, plane, protocol)
    fleet.cut()
    fleet.fail_changes()
    fleet.proxy.signal(how)
    fleet.proxy.wait(30)
    fleet.proxy.launch()
    fleet.here = fleet.client(fleet.proxy)
    fleet.wait_verdict()
    fleet.wait_pending(at_least=len(fleet.deleted))
    fleet.mend()
    fleet.wait_deleted()


@pytest.mark.usefixtures("reaper")
def test_an_upgrade_passes_the_deletes_on(world, plane):
    fleet = Fleet(world, plane)
    fleet.cut()
    fleet.fail_changes()
    take_over(world, fleet.proxy)
    wait_for(lambda: "has exited" in fleet.agent.log(), 20, "the end of the old process")
    fleet.wait_pending(at_least=len(fleet.deleted))
    fleet.mend()
    fleet.wait_deleted()


@pytest.mark.parametrize("is_acknowledged", [False, True], ids=["failed", "acknowledged"])
@pytest.mark.parametrize("what", ["proxy", "host"])
def test_only_a_lost_acknowledged_delete_causes_a_flush(world, plane, what, is_acknowledged):
    fleet = Fleet(world, plane)
    fleet.cut()
    fleet.fail_changes()
    if is_acknowledged:
        fleet.agents[1].signal(signal.SIGSTOP)
        fleet.wait_gutter()
        fleet.here.delete_all(fleet.deleted[:1])
        fleet.agents[1].signal(signal.SIGCONT)
    wait_for(lambda: fleet.node().get("notes") == int(is_acknowledged), 20, "the report")
    fleet.proxy.kill()
    if what == "host":
        fleet.agent.kill()
    if is_acknowledged:
        wait_for(lambda: plane.decided("ejected", "s0"), 60, "the ejection")
        return
    wait_for(lambda: not fleet.node() and not fleet.reports(), 60, "the end of the reports")
    fleet.check_not_flushed()
    assert fleet.there.values(KEYS) == {b"7"}


def test_an_overflow_of_these_deletes_causes_no_flush(world, plane):
    fleet = Fleet(world, plane, "redis", hash_tag="{}")
    fleet.cut()
    for i in range(70):
        assert fleet.fails(b"", "DEL", b"{%s}%d" % (fleet.set[0], i) + b"k" * 2**20)
    fleet.wait_pending(at_least=30)
    assert fleet.proxy.metric("twinring_server_waiting_deletes") < 70
    assert not fleet.proxy.metric("twinring_server_keeps_old_values")
    fleet.mend()
    wait_for(lambda: not fleet.proxy.metric("twinring_server_waiting_deletes"), 30, "the deletes")
    fleet.check_not_flushed()


# --- ejections and ring changes -------------------------------------------------------------------

@both
def test_an_ejection_ends_the_verdict(world, plane, protocol):
    fleet = Fleet(world, plane, protocol)
    fleet.cut()
    fleet.fail_changes()
    assert fleet.ctl("server", "eject", "p", "s0").returncode == 0
    fleet.wait_ring("s1", "s2")
    wait_for(lambda: not fleet.proxy.metric("twinring_server_waiting_deletes")
             and not fleet.reports(), 30, "the end of the deletes and the report")
    fleet.here.set_all(fleet.set, b"8")
    assert fleet.there.values(fleet.set) == {b"8"}


@both
def test_the_server_leaves_the_ring(world, plane, protocol):
    fleet = Fleet(world, plane, protocol)
    fleet.cut()
    fleet.fail_changes()
    fleet.change_ring([1, 2])
    fleet.wait_ring("s1", "s2")
    fleet.wait_deleted()
    assert fleet.here.values(fleet.untouched) == {b"7"}
    wait_for(lambda: not plane.names("pools/p/outages"), 20, "the end of the report")


@both
def test_a_change_that_is_aborted(world, plane, protocol):
    fleet = Fleet(world, plane, protocol)
    fleet.cut()
    fleet.change_ring([1, 2], keys_per_s=1)
    fleet.wait_phase("dual")
    fleet.fail_changes(are_keys_moving=True)
    fleet.plane.set_spec(fleet.spec)
    fleet.wait_ring("s0", "s1", "s2")
    fleet.wait_verdict()
    fleet.wait_pending(at_least=len(fleet.deleted))
    fleet.mend()
    fleet.wait_deleted()


@both
def test_counters_that_move_to_a_server_that_is_cut_off_stay(world, plane, protocol):
    fleet = Fleet(world, plane, protocol)
    fleet.shut_out(0, server=3)
    fleet.change_ring([0, 1, 2, 3], keys_per_s=1)
    fleet.wait_phase("dual")
    wait_for(lambda: [fleet.read_fails(b"absent%d" % i) for i in range(30)]
             and "other hosts reach server s3" in fleet.proxy.log(), 20, "the verdict")
    failed = [key for key in KEYS if fleet.fails(b"incr %s 0" % key, "INCRBY", key, 0)]
    assert failed
    assert not fleet.proxy.metric("twinring_pool_kept_deletes_total")
    fleet.change_ring([0, 1, 2, 3])
    fleet.wait_ring("s0", "s1", "s2", "s3")
    fleet.shut_out(server=3)
    wait_for(lambda: not fleet.proxy.metric("twinring_server_tko_workers"), 20, "the return")
    assert fleet.there.values(KEYS) == fleet.here.values(KEYS) == {b"7"}
