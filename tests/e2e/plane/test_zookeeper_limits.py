"""The watches of an agent have a limit, and a coordinator that cannot work gives up its lock."""

import json
import time

import pytest
from kazoo.security import make_acl, make_digest_acl

from harness.env import wait_for
from harness.processes.agent import Agent, spec
from harness.processes.ctl import ctl
from harness.processes.pairs import Pair

SPEC = {"servers": ["127.0.0.1:1:1 m"]}


def watched(plane):
    """The paths of this cluster whose data some session watches."""
    lines = plane.ensemble.servers[0].four_letters("wchp").splitlines()
    return [line for line in lines if line.startswith(plane.chroot)]


def coordinator(plane):
    first = min(plane.names("lock/coordinator"), key=lambda name: name[-10:], default="none")
    return (plane.read(f"lock/coordinator/{first}") or {}).get("id")


def agent_behind(world, plane, relay, **options):
    source = f"zk:{relay.text}{plane.chroot}"
    return world.add(Agent(world.dir, world.name("agent"), source, **options)).launch()


@pytest.mark.parametrize("count", [400, pytest.param(5000, marks=pytest.mark.slow)])
def test_hosts_without_a_watch_are_still_heard(world, plane, count):
    """The coordinator reads each host, to find an older release.
    The paths of 5000 are more than ZooKeeper takes in one packet."""
    names = [f"host-{i:04}-".ljust(200, "x") for i in range(count)]
    for folder in ("live", "agents"):
        plane.zk.ensure_path(folder)
        for first in range(0, count, 200):
            with plane.zk.transaction() as batch:
                for name in names[first:first + 200]:
                    batch.create(f"{folder}/{name}", b'{"version": "9.0.0"}')
    plane.put(f"agents/{names[-1]}", {"version": "0.7.0"})
    plane.set_spec({"protocol": "redis", "mode": "storage", "servers": [Pair(world).entry("s0")]})
    relay = world.relay(plane.ensemble.servers[0].addr)
    agent_behind(world, plane, relay, session_timeout_ms=20000)
    plane.wait_status("rejected", seconds=60)
    assert len(watched(plane)) < 200
    lock = plane.names("lock/coordinator")
    relay.drop_all()
    plane.set_spec(SPEC, "q")
    wait_for(lambda: plane.status("q").get("state") == "rejected", 30, "the next spec")
    wait_for(lambda: plane.status().get("state") == "rejected", 30, "the refusal")
    plane.put(f"agents/{names[-1]}", {"version": "9.0.0"})
    wait_for(lambda: plane.status()["state"] != "rejected", 60, "the upgrade to be seen")
    assert plane.names("lock/coordinator") == lock and relay.accepted == 2


def test_a_coordinator_whose_connections_all_break_gives_up_its_lock(world, plane):
    relay = world.relay(plane.ensemble.servers[0].addr)
    first = agent_behind(world, plane, relay, session_timeout_ms=1000)
    wait_for(lambda: coordinator(plane) == first.id, 20, "the election")
    second = plane.agent()

    def break_at_work(data):
        """The handshake passes, and keeps the session alive."""
        if plane.chroot.encode() in data:
            relay.drop_all()
        return data
    relay.up.mutate = break_at_work
    plane.set_spec(SPEC)
    relay.drop_all()
    wait_for(lambda: coordinator(plane) == second.id and plane.state(), 30, "the next coordinator")


@pytest.mark.slow
@pytest.mark.parametrize("path, others", [("pools", {}), ("pools/p", {"read": True})])
def test_a_coordinator_without_permission_gives_up_its_lock(world, plane, path, others):
    plane.set_spec(SPEC)
    for folder in ("agents", "live", "lock/coordinator", "lock/nanny", "log"):
        plane.zk.ensure_path(folder)
    plane.zk.add_auth("digest", "user:secret")
    plane.zk.set_acls(path, [make_digest_acl("user", "secret", all=True),
                             make_acl("world", "anyone", **others)])
    first = plane.agent_unstarted().begin()
    wait_for(lambda: coordinator(plane) == first.id, 20, "the election")
    digest = world.dir / "digest"
    digest.write_text("user:secret")
    digest.chmod(0o400)
    second = plane.agent(digest_file=str(digest))
    wait_for(lambda: coordinator(plane) == second.id and plane.state(), 90, "the next coordinator")
    assert "cannot coordinate" in first.log()


def test_removed_pools_leave_nothing_behind(world, plane):
    relay = world.relay(plane.ensemble.servers[0].addr)
    agent_behind(world, plane, relay, session_timeout_ms=20000)
    plane.set_spec(SPEC, "stays")
    plane.wait_status("ok", "stays")
    numbers = iter(range(200))

    def add_and_remove():
        names = [f"p{next(numbers)}" for _ in range(10)]
        for name in names:
            plane.set_spec(SPEC, name)
        for name in names:
            plane.wait_status("ok", name, 30)
        for name in names:
            ctl("--source", plane.source, "pool", "remove", name, "--yes")

    add_and_remove()
    # Watches go when enough of them have piled up, unless the agent still has their pool.
    while any("/pools/p0/" in path for path in watched(plane)):
        add_and_remove()
    # The agent still hears of the pool that stays. It makes no node of the others again.
    plane.set_spec({**SPEC, "timeout_ms": 777}, "stays")
    plane.wait_status("ok", "stays")
    relay.drop_all()
    plane.set_spec({**SPEC, "timeout_ms": 888}, "stays")
    plane.wait_status("ok", "stays", 30)
    assert plane.names("pools") == ["stays"]
    ctl("--source", plane.source, "pool", "add", "p0", f"servers={json.dumps(SPEC['servers'])}")
    assert plane.wait_status("ok", "p0")["epoch"] == 2


def test_a_slow_coordinator_does_not_delete_the_next_wish_unread(world, plane):
    """Each new wish has version 0, so a second delete of the last one would fit it."""
    relay = world.relay(plane.ensemble.servers[0].addr)
    servers = world.memcached(2)
    plane.set_spec(spec("memcached", servers[:1], transition="two_ring"))
    agent_behind(world, plane, relay)
    plane.wait_status("ok")
    plane.put("agents/ghost", {})  # the change waits for it
    plane.set_spec(spec("memcached", servers, transition="two_ring"))
    wait_for(lambda: plane.status().get("transition"), 10, "the change")
    epoch = plane.state()["epoch"]
    relay.up.delay = 0.5
    plane.put("pools/p/wish", {"epoch": epoch, "wish": "resume"})
    time.sleep(0.25)
    plane.put("agents/another-ghost", {})  # causes a pass while the delete is on its way
    wait_for(lambda: not plane.raw("pools/p/wish"), 10, "the first wish to go", every=0.01)
    plane.put("pools/p/wish", {"epoch": epoch, "wish": "pause"})
    wait_for(lambda: not plane.raw("pools/p/wish"), 10, "the second wish to go")
    assert plane.state()["transition"]["paused"]
