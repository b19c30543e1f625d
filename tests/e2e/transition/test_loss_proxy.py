"""What a proxy does so that a store loses nothing: it believes its servers' labels more than its own
topology, and no write that timed out runs after a later one."""

import json
import os
import time

import pytest

from harness import env
from harness.clients.wire import command
from harness.env import wait_for
from harness.faults.relay import Direction
from harness.processes.agent import FollowingProxy
from harness.processes.proxy import Control, pool

OLD_RING = b"-TRYAGAIN this proxy's topology is older than the ring that the servers have seen"


class Store:
    """A proxy that the test itself tells its topology."""

    def __init__(self, world, servers, **options):
        self.servers, self.options, self.version = servers, options, 0
        run_dir = world.dir / "run"
        run_dir.mkdir()
        self.proxy = world.add(FollowingProxy(world.dir, "fp", run_dir, ["p"])).begin()
        wait_for(self.proxy.hello, 10, "the control socket")
        self.push(5)
        wait_for(lambda: self.proxy.ready, 10, "the proxy")

    def push(self, ring_epoch):
        self.version += 1
        p = pool("redis", self.servers, ring_epoch=ring_epoch, **self.options)
        with Control(self.proxy.control_path) as c:
            c.call("topology.apply", lineage="l", epoch=0, step=0, version=self.version, pools={"p": p})

    def label(self, server, epoch):
        text = {"cluster": "l", "pool": "p", "server": "s", "epoch": epoch, "step": 0, "ring": ""}
        assert server.call("SET", "twinring:label", json.dumps(text)) == b"+OK\r\n"

    def answers(self, *request, n=20):
        with self.proxy.raw() as c:
            return {c.resp(request[0], f"k{i}", *request[1:])[:len(OLD_RING)] for i in range(n)}


def test_one_newer_label_stops_a_proxy_that_was_forgotten(world):
    servers = world.redis(3)
    s = Store(world, servers)
    assert s.answers("SET", "v1") == {b"+OK\r\n"}
    s.label(servers[1], 6)  # the others were away when the ring changed
    for server in servers:
        server.call("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
    wait_for(lambda: s.answers("SET", "v2") == {OLD_RING}, 5, "the whole pool to be stopped")
    assert s.proxy.hello()["topology"]["fenced"] and s.proxy.http("/readyz")[0] == 503
    s.push(6)
    assert s.answers("SET", "v3") == {b"+OK\r\n"}
    assert not s.proxy.hello()["topology"]["fenced"]


def test_a_start_from_the_saved_topology_asks_the_servers_first(world):
    """Also when it is too old for a cache: the labels confirm it."""
    servers = world.redis(3)
    s = Store(world, servers)
    for server in servers:
        s.label(server, 5)
    s.proxy.kill()
    saved = s.proxy.control_path.with_name(s.proxy.control_path.name + ".topology")
    os.utime(saved, (time.time() - 7200,) * 2)
    s.proxy.launch()
    assert s.answers("SET", "v1") == {b"+OK\r\n"}
    s.proxy.kill()
    s.label(servers[2], 6)
    s.proxy.launch()
    assert s.answers("SET", "v2") == {OLD_RING}  # from the first request on, at every server


def test_a_start_from_old_pools_in_the_file_asks_the_servers_first(world):
    servers = world.redis(3)
    s = Store(world, servers)
    s.label(servers[2], 6)
    s.proxy = world.proxy({"p": pool("redis", servers)})
    assert s.answers("SET", "v") == {OLD_RING}


@pytest.mark.parametrize("first,then", [("+info", "+info"), ("-info", "-info"),
                                        ("+info", "-info"), ("-info", "+info")])
def test_a_write_that_timed_out_does_not_run_after_a_later_one(world, first, then):
    """The way of the first connection stands still; that of the next does not. Either may be
    forbidden to ask whether the server has restarted."""
    server = world.redis(1)[0]
    assert server.call("ACL", "SETUSER", "default", first) == b"+OK\r\n"
    relay = world.relay(server.addr)
    s = Store(world, [relay], timeout_ms=400, server_failure_limit=1)
    with s.proxy.raw() as c:
        wait_for(lambda: c.resp("SET", "k", "v0") == b"+OK\r\n", 10, "a connection")
        stuck, relay.up = relay.up, Direction()
        stuck.stall()
        relay.refuse()
        assert c.resp("SET", "k", "old").startswith(b"-UNAVAILABLE Connection timed out")
        assert server.call("ACL", "SETUSER", "default", then) == b"+OK\r\n"
        relay.listen()
        wait_for(lambda: c.resp("SET", "k", "new") == b"+OK\r\n", 10, "the server to be back")
        stuck.flow()
        time.sleep(0.5)
        assert c.resp("GET", "k") == b"$3\r\nnew\r\n"


def test_a_first_request_that_timed_out_does_not_run_after_a_later_write(world):
    server = world.redis(1)[0]
    relay = world.relay(server.addr)
    stuck = relay.up
    stuck.stall_at(b"old")
    s = Store(world, [relay], timeout_ms=400, server_failure_limit=1)
    with s.proxy.raw() as c:
        c.send(command("SET", "k", "old"))
        wait_for(lambda: not stuck.flowing.is_set(), 10, "the write")
        relay.up = Direction()
        assert c.resp_raw().startswith(b"-UNAVAILABLE Connection timed out")
        wait_for(lambda: c.resp("SET", "k", "new") == b"+OK\r\n", 10, "the server to be back")
        stuck.flow()
        time.sleep(0.5)
        assert c.resp("GET", "k") == b"$3\r\nnew\r\n"


@pytest.mark.parametrize("protocol", [2, 3])
def test_after_a_reboot_no_client_is_closed_for_the_number_of_an_old_connection(world, protocol):
    """A host that loses power closes no connection. Its server then counts them from the start."""
    server = world.redis(1)[0]
    for _ in range(20):
        server.call("PING")
    relay = world.relay(server.addr)
    s = Store(world, [relay], timeout_ms=400, server_failure_limit=1)
    with s.proxy.raw() as c:
        assert not c.resp("HELLO", str(protocol)).startswith(b"-")
        wait_for(lambda: c.resp("SET", "k", "v0") == b"+OK\r\n", 10, "a connection")
        highest = int(server.call("CLIENT", "ID")[1:])
        relay.refuse()
        relay.up.stall()
        relay.down.stall()
        relay.up, relay.down = Direction(), Direction()
        assert c.resp("SET", "k", "old").startswith(b"-UNAVAILABLE Connection timed out")
        server.kill()
        server.restart()
        others = [world.add(server.raw()) for _ in range(highest)]
        assert all(other.resp("PING") == b"+PONG\r\n" for other in others)
        relay.listen()
        wait_for(lambda: c.resp("SET", "k", "new") == b"+OK\r\n", 10, "the server to be back")
        assert all(other.resp("PING") == b"+PONG\r\n" for other in others)


def test_control_files_that_somebody_removed_are_made_again(world):
    s = Store(world, world.redis(1))
    names = sorted(os.listdir(s.proxy.run_dir))
    for name in names:
        (s.proxy.run_dir / name).unlink()
    wait_for(lambda: sorted(os.listdir(s.proxy.run_dir)) == names, env.scaled(5), "all files")
    assert s.proxy.hello()["topology"]["version"] == s.version


@pytest.mark.parametrize("request_", [("GET", "twinring:label"), ("MGET", "a", "twinring:x"),
                                      ("EVAL", "return 1", "2", "a", "twinring:epoch")])
def test_clients_cannot_name_keys_of_ours(world, request_):
    with world.proxy({"p": pool("redis", world.redis(1))}).raw() as c:
        assert c.resp(*request_).startswith(b"-ERR keys that begin with 'twinring:' are reserved")
