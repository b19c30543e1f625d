"""A real proxy with notes in a fleet. No old value is read, whatever becomes of that proxy."""

import signal
import time
from pathlib import Path

import pytest

from harness.clients.wire import command
from harness.env import busy, wait_for
from harness.pools.gutter import Client
from harness.processes.agent import FollowingProxy, spec
from harness.processes.successor import reaper, take_over  # noqa: F401
from partial_relay import PartialRelay


class Fleet:
    """Two hosts. The second has deleted keys of s0 while that was silent, and has the notes.
    Another key of s0 shows whether the server was emptied."""

    def __init__(self, world, plane, protocol="memcached", **options):
        self.plane, servers = plane, world.servers(protocol, 3)
        self.relay, self.left = world.relay(servers[0].addr), None
        options.setdefault("health", {} if protocol == "memcached" else {"probe": "none"})
        self.spec = spec(protocol, [self.relay, *servers[1:]], gutter_ms=3600000, hash="md5",
                         transition="two_ring", ejection={}, **options)
        plane.set_spec(self.spec)
        first = plane.agent(nanny=True)
        plane.wait_status("ok")
        self.reader = world.add(Client(plane.proxy(first).raw(), protocol))
        self.agent = plane.agent(coordinator=False)
        self.proxy = plane.proxy(self.agent)
        names = [b"key%d" % i for i in range(60)]
        self.reader.set_all(names, b"old")
        direct = world.add(Client(servers[0].raw(), protocol))
        self.untouched, *self.keys = [key for key in names if direct.get(key)]
        self.others = set(names) - {self.untouched, *self.keys}
        self.relay.up.stall()
        writer = Client(self.proxy.raw(timeout=60), protocol)
        assert writer.get(self.untouched) is None
        writer.delete_all(self.keys)
        writer.close()
        wait_for(lambda: self.node().get("notes"), 20, "the report of the notes")

    def node(self):
        return self.plane.read(f"pools/p/gutter/s0/{self.agent.id}") or {}

    def saved_file(self):
        file, = self.proxy.control_path.with_suffix(".sock.topology.pending").iterdir()
        return file

    def stop_proxy(self, how=signal.SIGTERM):
        self.proxy.signal(how)
        self.proxy.wait(30)
        self.left = self.saved_file()

    def wait_taken(self):
        """Until the agent names only the running proxy as the holder of the deletes."""
        holders = [f"{self.proxy.name} {self.proxy.hello()['client_name']}"]
        wait_for(lambda: self.node().get("processes") == holders, 20, "the successor")
        assert not self.left or not self.left.exists()

    def check_emptied(self):
        wait_for(lambda: self.plane.decided("ejected", "s0"), 40, "the ejection")
        self.relay.up.flow()
        wait_for(lambda: not self.plane.ejected() and not self.node(), 60, "the return")
        assert self.reader.values([self.untouched, *self.keys]) == {None}
        assert len(self.plane.decided("ejected")) == 1

    def check_warm(self):
        self.relay.up.flow()
        wait_for(lambda: not self.node(), 30, "the deletes")
        assert self.reader.values(self.keys) == {None}
        assert self.reader.get(self.untouched) == b"old" and not self.plane.decided("ejected")


@pytest.mark.parametrize("protocol", ["memcached", "redis"])
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGTERM], ids=["killed", "stopped"])
def test_the_proxy_ends(world, plane, protocol, how):
    fleet = Fleet(world, plane, protocol)
    fleet.proxy.signal(how)
    fleet.check_emptied()


@pytest.mark.parametrize("protocol, how", [
    ("memcached", "SIGTERM"), ("redis", "SIGTERM"), ("redis", "SIGINT"), ("redis", "SIGQUIT"),
    ("memcached", "SIGKILL"), ("redis", "SIGKILL")])
def test_the_proxy_restarts(world, plane, protocol, how):
    fleet = Fleet(world, plane, protocol)
    fleet.stop_proxy(signal.Signals[how])
    fleet.proxy.launch()
    fleet.wait_taken()
    fleet.check_warm()


def test_the_proxy_restarts_twice_while_its_agent_hears_nothing(world, plane):
    fleet = Fleet(world, plane)
    fleet.agent.kill()
    for _ in range(2):
        fleet.stop_proxy()
        fleet.proxy.launch()
    fleet.agent.launch()
    fleet.wait_taken()
    fleet.check_warm()


def test_the_next_proxy_starts_while_the_last_one_drains(world, plane):
    fleet = Fleet(world, plane)
    old = fleet.proxy
    world.add(old.raw()).send(b"set k 0 0 5\r\nab")  # an incomplete request keeps it running
    old.signal(signal.SIGTERM)
    wait_for(lambda: not old.control_path.exists(), 20, "the control socket to be free")
    fleet.proxy = world.add(FollowingProxy(world.dir, old.name, fleet.agent.run_dir, ["p"]))
    fleet.proxy.launch()
    old.signal(signal.SIGQUIT)
    fleet.wait_taken()
    fleet.check_warm()


def test_the_next_proxy_is_killed(world, plane):
    fleet = Fleet(world, plane)
    fleet.stop_proxy()
    fleet.proxy.launch().kill()
    fleet.check_emptied()


def test_proxy_and_agent_are_killed_and_start_again(world, plane):
    fleet = Fleet(world, plane)
    fleet.agent.kill()
    fleet.stop_proxy(signal.SIGKILL)
    fleet.agent.launch()
    fleet.proxy.launch()
    fleet.wait_taken()
    fleet.check_warm()


def of_another_boot(file):
    boot_id = Path("/proc/sys/kernel/random/boot_id").read_bytes().strip()
    assert boot_id in file.read_bytes()
    file.write_bytes(file.read_bytes().replace(boot_id, b"0" * len(boot_id)))


@pytest.mark.parametrize("harm", [Path.unlink, of_another_boot], ids=["new pod", "power cut"])
def test_deletes_that_may_be_lost_cause_a_flush(world, plane, harm):
    """The agent learns of the loss from the next proxy, so it does not wait for 15 s."""
    fleet = Fleet(world, plane)
    fleet.agent.kill()
    fleet.stop_proxy(signal.SIGKILL)
    harm(fleet.left)
    fleet.agent.launch()
    fleet.proxy.launch()
    started = time.monotonic()
    wait_for(lambda: "are lost" in fleet.agent.log(), 30, "the loss")
    assert time.monotonic() - started < 12 * busy()
    fleet.check_emptied()


def test_saved_deletes_are_damaged(world, plane):
    fleet = Fleet(world, plane)
    fleet.stop_proxy()
    fleet.saved_file().write_bytes(fleet.saved_file().read_bytes()[:-1])
    fleet.proxy.launch()
    fleet.check_emptied()
    assert "is damaged" in fleet.proxy.log()


def test_saved_deletes_that_count_as_lost_delete_no_newer_value(world, plane):
    fleet = Fleet(world, plane)
    fleet.stop_proxy()
    stopped = time.monotonic()
    fleet.check_emptied()
    fleet.reader.set_all(fleet.keys, b"new")
    time.sleep(max(0, stopped + 17 - time.monotonic()))
    fleet.proxy.launch()
    assert world.add(Client(fleet.proxy.raw(), "memcached")).values(fleet.keys) == {b"new"}
    assert not fleet.left.exists()


def test_a_transition_does_not_outrun_saved_deletes_that_nobody_takes(world, plane):
    fleet = Fleet(world, plane)
    fleet.stop_proxy()
    fleet.relay.up.flow()
    plane.set_spec({**fleet.spec, "servers": fleet.spec["servers"][1:]})
    plane.wait_status("ok", seconds=60)
    wait_for(lambda: not plane.state().get("transition") and not fleet.node(), 60, "the end")
    assert wait_for(lambda: fleet.reader.values(fleet.keys), 30, "answers") == {None}


@pytest.mark.parametrize("goal", ["forward", "abort"])
def test_the_proxy_restarts_while_the_server_leaves(world, plane, goal):
    fleet = Fleet(world, plane, health={"probe": "none"}, moving={"keys_per_s": 1})
    plane.set_spec({**fleet.spec, "servers": fleet.spec["servers"][1:]})
    wait_for(lambda: len(plane.names("pools/p/gutter")) == 3, 30, "deletes for the new servers")
    fleet.stop_proxy()
    fleet.proxy.launch()
    fleet.wait_taken()
    final = fleet.spec["servers"][1:] if goal == "forward" else fleet.spec["servers"]
    plane.set_spec({**fleet.spec, "servers": final, "moving": {}})
    fleet.relay.up.flow()
    plane.wait_status("ok", seconds=60)
    wait_for(lambda: not plane.state().get("transition") and not fleet.node(), 60, "the end")
    assert wait_for(lambda: fleet.reader.values(fleet.keys), 30, "answers") == {None}
    assert fleet.reader.values([fleet.untouched, *fleet.others]) == {b"old"}
    assert not plane.decided("ejected") and not plane.decided("emptied")


@pytest.mark.parametrize("protocol", ["memcached", "redis"])
@pytest.mark.parametrize("noted", ["before", "meanwhile"])
@pytest.mark.parametrize("new_name", ["s0", "s2"], ids=["new address", "new name"])
def test_the_proxy_ends_with_notes_of_keys_that_have_moved(world, plane, protocol, noted, new_name):
    """Only that proxy's deletes have failed. The old values are at the new server. Both proxies
    are on one host, because a host that is cut off alone has only optional deletes."""
    old, other, new = world.servers(protocol, 3)
    relays = [world.add(PartialRelay(server.addr)) for server in (old, new)]

    def want(first, name):
        doc = spec(protocol, [], gutter_ms=3600000, hash="md5", transition="two_ring", ejection={},
                   moving={"keys_per_s": 1}, health={"probe": "none"})
        plane.set_spec({**doc, "servers": [f"{first.text}:1 {name}", f"{other.text}:1 s1"]})

    def move_keys():
        for key in keys:
            if protocol == "redis":
                reader.raw.resp("PERSIST", key)
        return reader.values(keys) and len(found_at(new, protocol, keys)) > 5

    def fail_deletes(relay):
        relay.sock.shut_out = proxy
        relay.drop_all()
        with proxy.raw() as c:
            for key in keys:
                c.send(command("DEL", key) if protocol == "redis" else b"delete %s\r\n" % key)
                c.line()
    want(relays[0], "s0")
    plane.agent()
    plane.wait_status("ok")
    agent = plane.agent(coordinator=False)
    reader = world.add(Client(plane.proxy(agent).raw(), protocol))
    proxy = plane.proxy(agent)
    names = [b"key%d" % i for i in range(400)]
    reader.set_all(names, b"old")
    keys = found_at(old, protocol, names)[:20]
    relays[1].sock.shut_out = proxy
    if noted == "before":
        fail_deletes(relays[0])
    want(relays[1], new_name)
    wait_for(move_keys, 60, "keys at the new server")
    keys = found_at(new, protocol, keys)
    if noted == "meanwhile":
        fail_deletes(relays[1])
    wait_for(lambda: any(plane.names(f"pools/p/gutter/{name}") for name in plane.names(
        "pools/p/gutter") if name not in ("s0", "s1")), 20, "the report of the new server's notes")
    proxy.signal(signal.SIGKILL)
    wait_for(lambda: not found_at(new, protocol, keys) and not plane.ejected(), 60, "the flush")
    # The reader's proxy may not know of the return yet.
    assert b"old" not in wait_for(lambda: reader.values(keys), 30, "answers")


def found_at(server, protocol, keys):
    with server.raw() as raw:
        return [key for key in keys if Client(raw, protocol).get(key)]


def test_the_host_ends(world, plane):
    fleet = Fleet(world, plane)
    fleet.agent.kill()
    fleet.proxy.kill()
    fleet.relay.up.flow()
    fleet.check_emptied()


def test_the_agent_restarts(world, plane):
    fleet = Fleet(world, plane)
    version = plane.zk.exists(f"pools/p/gutter/s0/{fleet.agent.id}").version
    fleet.agent.kill()
    fleet.agent.launch()
    wait_for(lambda: plane.zk.exists(f"pools/p/gutter/s0/{fleet.agent.id}").version > version, 20,
             "the new agent's report")
    fleet.check_warm()


@pytest.mark.usefixtures("reaper")
def test_the_proxy_is_upgraded(world, plane):
    fleet = Fleet(world, plane)
    before = fleet.node()["processes"]
    take_over(world, fleet.proxy)
    wait_for(lambda: fleet.node().get("processes") not in (before, [], None), 20, "the successor")
    wait_for(lambda: "has exited" in fleet.agent.log(), 20, "the end of the old process")
    fleet.check_warm()


def test_a_proxy_that_stops_just_after_its_last_delete_costs_no_keys(world, plane):
    fleet = Fleet(world, plane)
    fleet.relay.up.flow()
    wait_for(lambda: fleet.reader.values(fleet.keys) == {None}, 30, "the deletes")
    wait_for(lambda: not fleet.proxy.metric("twinring_server_waiting_deletes"), 30, "the notes")
    fleet.proxy.stop()
    fleet.check_warm()


def test_notes_overflow_twice_for_a_server_that_stays_in_the_ring(world, plane):
    server, = world.redis(1)
    relay = world.relay(server.addr)
    plane.set_spec(spec("redis", [relay], gutter_ms=60000, health={"probe": "none"}))
    agent = plane.agent()
    plane.wait_status("ok")
    proxy = plane.proxy(agent)
    c = world.add(proxy.raw(timeout=60))
    for times in (1, 2):
        server.call("SET", "old", 1)
        relay.refuse()
        relay.drop_all("reset")
        for i in range(70):
            c.resp("DEL", b"%d" % i + b"k" * 2**20)
        relay.listen()
        wait_for(lambda n=times: len(plane.decided("emptied")) == n, 60, "the flush")
        assert server.call("EXISTS", "old") == b":0\r\n"
        wait_for(lambda: not proxy.metric("twinring_server_keeps_old_values")
                 and not plane.read(f"pools/p/gutter/s0/{agent.id}"), 60, "the end of the loss")
