"""A reload refuses what only a new process can do, and names USR2. The proxy keeps serving."""

import json
import os
import signal

import pytest

from harness import env
from harness.clients.wire import Raw
from harness.env import free_port, wait_for
from harness.processes.agent import Agent
from harness.processes.ctl import ctl
from harness.processes.proxy import pool

CONTROL = {"control": "one.sock"}


class Served:
    """A proxy with a key, and a client that stays connected."""

    def __init__(self, world, settings):
        self.address, self.path = ("127.0.0.1", free_port()), world.dir / "proxy.yml"
        self.pools = {"p": pool("memcached", world.memcached(1))}
        self.write(settings, self.pools)
        self.proxy = world.proxy(config_path=self.path, argv=[env.PROXY, "-c", self.path])
        self.client = world.add(Raw(self.address))
        assert self.client.mc_set(b"k", b"v") == b"STORED\r\n"

    def write(self, settings, pools):
        self.path.write_text(json.dumps({
            "proxy": {"threads": 1, **settings}, **({"pools": pools} if pools else {}),
            "listeners": [{"listen": "%s:%d" % self.address, "pool": "p"}]}))

    def reload(self, settings, pools):
        """The line of the log that has the outcome."""
        self.write(settings, pools)
        self.proxy.signal(signal.SIGHUP)
        return wait_for(lambda: [line for line in self.proxy.log().splitlines()
                                 if "stays as it was" in line or "reloaded" in line],
                        10, "the reload")[0]


@pytest.mark.parametrize("before, after, keeps_pools, named", [
    ({}, CONTROL, False, "`control`"),
    ({}, CONTROL, True, "`control`"),
    (CONTROL, {}, True, "`control`"),
    (CONTROL, {"control": "two.sock"}, True, "`control`"),
    (CONTROL, CONTROL, False, "remove all pools"),
    (CONTROL, {**CONTROL, "control_group": "nogroup"}, True, "`control_group`"),
    (CONTROL, {**CONTROL, "saved_topology": "saved"}, True, "`saved_topology`"),
    ({}, {"spool": "spool"}, True, "`spool`"),
    ({}, {"heal_journal": "journal"}, True, "`heal_journal`")])
def test_it_is_refused(world, before, after, keeps_pools, named):
    served = Served(world, before)
    line = served.reload(after, served.pools if keeps_pools else None)
    assert named in line and "USR2" in line
    assert served.client.mc_get(b"k") == b"v"


def test_usr2_opens_the_control_socket(world):
    served = Served(world, {})
    assert "USR2" in served.reload(CONTROL, served.pools)
    served.proxy.signal(signal.SIGUSR2)
    pid = int(wait_for(lambda: served.proxy.log().partition(" is serving: ")[1] and
                       served.proxy.log().partition(" is serving: ")[0].split()[-1],
                       20, "the new process"))
    try:
        assert (world.dir / "one.sock").is_socket()
        assert served.client.mc_get(b"k") == b"v"
    finally:
        os.kill(pid, signal.SIGKILL)


def test_usr2_takes_a_proxy_into_a_fleet(world):
    served = Served(world, {})
    tree = f"file:{world.dir / 'tree'}"
    (world.dir / "p.json").write_text(json.dumps({"servers": served.pools["p"]["servers"]}))
    ctl("--source", tree, "init")
    ctl("--source", tree, "pool", "add", "p", "--from", world.dir / "p.json")
    agent = world.add(Agent(world.dir, "agent", tree)).launch()
    served.write({"control": str(agent.run_dir / "one.sock")}, None)
    served.proxy.signal(signal.SIGUSR2)

    def has_handed_over():
        reply = served.client.mc_get(b"k")
        if reply != b"v":
            pytest.fail(f"the client got {reply}")
        return not served.proxy.alive()
    wait_for(has_handed_over, 30, "the old process to end")
    pid = int(served.proxy.log().partition(" is serving: ")[0].split()[-1])
    try:
        assert served.client.mc_get(b"k") == b"v"
        wait_for(lambda: "1 proxy on 1 host" in ctl("--source", tree, "status").stdout, 30,
                 "status")
    finally:
        os.kill(pid, signal.SIGKILL)
