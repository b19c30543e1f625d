"""The programs as processes: their share of the host, stop and start, and crashes."""

import json
import os
import re
import resource
import signal
import socket
import subprocess

import pytest

from harness import env
from harness.clients.wire import Raw, command
from harness.env import free_port, wait_for
from harness.faults import mounts
from harness.processes.agent import Agent
from harness.processes.proxy import pool
from harness.processes.servers import nutcracker_yaml

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")
MIB = 1 << 20


def called(world, name):
    link = world.dir / name
    if not link.exists():
        link.symlink_to(os.path.abspath(env.PROXY))
    return link


@pytest.mark.skipif(not mounts.available(), reason="needs a mount namespace")
def test_defaults_follow_the_control_group(world):
    space = world.add(mounts.Mounts(disks=[("/sys/fs/cgroup", MIB)]))
    files = {"cpu.max": "25000 100000", "memory.max": 256 * MIB, "cpu/cpu.cfs_quota_us": 25000,
             "cpu/cpu.cfs_period_us": 100000, "memory/memory.limit_in_bytes": 256 * MIB}
    for name, value in files.items():
        path = space.path(f"/sys/fs/cgroup/{name}")
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="ascii") as f:
            f.write(f"{value}\n")

    def in_force(**written):
        path = world.dir / "proxy.yml"
        path.write_text(json.dumps({
            "proxy": written, "listeners": [{"listen": "127.0.0.1:0", "pool": "p"}],
            "pools": {"p": pool("memcached", ["127.0.0.1:1"])}}))
        argv = [*space.run, os.path.abspath(env.PROXY), "-c", path, "--dump-config"]
        proxy = json.loads(subprocess.check_output(argv, timeout=30))["proxy"]
        return proxy["threads"], proxy["memory_max"]

    assert in_force() == (1, 128 * MIB)
    assert in_force(threads=3, memory_max="1g") == (3, 1024 * MIB)
    assert in_force(memory_max=0) == (1, 0)


@pytest.mark.parametrize("name, written, wanted", [
    ("nutcracker", 6, 6), ("nutcracker", 7, 6), ("nutcracker", 1, 3), ("twinring-proxy", 2, 6)])
def test_server_connections_with_three_threads(world, name, written, wanted):
    server, = world.memcached(1)
    address, path = ("127.0.0.1", free_port()), world.dir / "nutcracker.yml"
    path.write_text(nutcracker_yaml({"p": {
        "listen": "%s:%d" % address, "server_connections": written,
        "servers": [f"{server.text}:1"]}}))
    proxy = world.proxy(config_path=path, ready_at=[address], argv=[
        called(world, name), "-c", path, "-a", "127.0.0.1", "-s", free_port(), "--threads=3"])
    direct = world.add(server.raw())

    def connections_after_many_clients():
        for client in [world.add(Raw(address)) for _ in range(24)]:
            assert client.mc_get(b"k") is None
        return int(re.search(rb"curr_connections (\d+)", direct.mc(b"stats\r\n"))[1]) - 1

    assert connections_after_many_clients() == wanted
    if name != "nutcracker":  # under that name, HUP does not reload
        proxy.signal(signal.SIGHUP)
        wait_for(lambda: "configuration reloaded" in proxy.log(), 5, "the reload")
        assert connections_after_many_clients() == wanted


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_new_process_starts_while_the_old_one_drains(world, number):
    hanging, healthy = world.servers("redis", 2)
    ports = [free_port() for _ in range(3)]
    path, pid_file, control = (world.dir / name for name in ("proxy.yml", "pid", "control.sock"))

    def start(server):
        path.write_text(json.dumps({
            "proxy": {"stats": f"127.0.0.1:{ports[0]}", "metrics": f"127.0.0.1:{ports[1]}",
                      "control": str(control), "shutdown_timeout_ms": 600000, "threads": 1},
            "listeners": [{"listen": f"127.0.0.1:{ports[2]}", "pool": "p"}],
            "pools": {"p": pool("redis", [server], timeout_ms=600000)}}))
        return world.proxy(config_path=path, argv=[env.PROXY, "-c", path, "-p", pid_file])

    old = start(hanging)
    client = world.add(old.raw())
    client.send(command("SET", "k", "old"))
    assert client.resp_raw() == b"+OK\r\n"
    hanging.pause()
    client.send(command("GET", "k"))
    wait_for(lambda: old.stats()["p"]["s0"]["out_queue"], 5, "the request to be sent")
    old.signal(number)
    wait_for(lambda: not pid_file.exists(), 5, "the pid file to go")
    for port in ports:
        socket.create_server(("127.0.0.1", port)).close()
    new = start(healthy)
    assert old.alive()
    hanging.resume()
    assert client.to_eof() == b"$3\r\nold\r\n" and old.wait() == 0
    # The end of the old process takes nothing from the new one.
    assert pid_file.read_text() == f"{new.pid}\n"
    with new.control() as c:
        assert c.call("hello")["pid"] == new.pid
    with new.raw() as c:
        c.send(command("GET", "k"))
        assert c.resp_raw() == b"$-1\r\n"


def crash(process):
    resource.prlimit(process.pid, resource.RLIMIT_CORE, (0, 0))
    process.signal(signal.SIGILL)  # sanitizers leave this signal alone
    assert process.wait() == -signal.SIGILL


def test_crash_of_the_proxy_is_in_its_log_file(world):
    log = world.dir / "proxy.log.1"
    crash(world.proxy({"p": pool("memcached", ["127.0.0.1:1"])},
                      proxy_options={"log_file": str(log)}))
    assert re.search(r"crash by signal 4 \(SIGILL\) from process \d+.*\n(.* #\d+ .*\n)*"
                     r".* #\d+ \S*twinring-proxy \+0x", log.read_text())


def start_agent(world, *arguments, **options):
    (world.dir / "tree").mkdir(exist_ok=True)
    agent = world.add(Agent(world.dir, world.name("agent"), f"file:{world.dir}/tree", **options))
    agent.argv += arguments
    return agent.launch()


def test_crash_of_the_agent_is_in_its_log_file(world):
    log = world.dir / "agent.log.1"
    crash(start_agent(world, log_file=str(log)))
    assert re.search(r"crash by signal 4 \(SIGILL\)(.|\n)* #\d+ \S*twinring-agent \+0x",
                     log.read_text())


def test_the_agent_frees_its_port_before_its_pid_file(world):
    port, pid_file = free_port(), world.dir / "pid"
    agent = start_agent(world, "-p", pid_file, metrics=f"127.0.0.1:{port}")
    assert pid_file.read_text() == f"{agent.pid}\n"
    agent.signal(signal.SIGTERM)
    wait_for(lambda: not pid_file.exists(), 5, "the pid file to go")
    socket.create_server(("127.0.0.1", port)).close()
    assert agent.wait() == 0
