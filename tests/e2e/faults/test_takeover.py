"""A new process takes the place of the old one, and no client notices."""

import collections
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import threading

import pytest
import yaml

from harness import env
from harness.checkers.checker import Checker
from harness.clients.binary import Binary, request, store
from harness.clients.wire import Raw, command
from harness.env import scaled, wait_for
from harness.processes.agent import spec
from harness.processes.proxy import ControlError, Proxy, parse_addr, pool
from harness.processes.successor import Successor, reaper, take_over  # noqa: F401

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")
TAKEOVERS = 50 if env.LONG else 5


def fds(pid):
    return len(os.listdir(f"/proc/{pid}/fd"))


def memory_kib(pid):
    """What belongs to this process alone."""
    with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("Private_Dirty:"))


def test_no_client_notices(world):
    proxy = world.proxy({"mc": pool("memcached", world.memcached(2)),
                         "re": pool("redis", world.redis(2))})
    idle = [world.add(proxy.raw("re")) for _ in range(100)]
    for i, c in enumerate(idle):
        assert c.resp("CLIENT", "SETNAME", f"name{i}") == b"+OK\r\n"
    resp3 = world.add(proxy.raw("re"))
    resp3.send(b"*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n")
    assert resp3.until(b"*0\r\n").startswith(b"%")
    half = world.add(proxy.raw("mc"))
    take_over(world, proxy)
    memory = memory_kib(proxy.ready["pid"])
    checkers = [world.add(Checker(proxy.addr(name), protocol, [b"%s%d.%d" % (name.encode(), i, k)
                                                               for k in range(20)],
                                  depth=depth, seed=world.seed + i)).go()
                for name, protocol in (("mc", "memcached"), ("re", "redis"))
                for i, depth in enumerate((1, 1, 8, 30))]
    clients, counts = len(checkers) + len(idle) + 2, []

    def all_taken():
        stats = proxy.stats()
        return stats["mc"]["client_connections"] + stats["re"]["client_connections"] == clients
    for _ in range(TAKEOVERS):
        half.send(b"set half 0 0 10\r\n01234")
        take_over(world, proxy)
        half.send(b"56789\r\nget half\r\n")
        assert half.until(b"END\r\n") == b"STORED\r\nVALUE half 0 10\r\n0123456789\r\nEND\r\n"
        wait_for(all_taken, 10, "all clients to be taken over")
        counts.append(fds(proxy.ready["pid"]))
    for i, c in enumerate(idle):
        assert c.resp("CLIENT", "GETNAME") == b"$%d\r\nname%d\r\n" % (len(f"name{i}"), i)
    assert resp3.resp("GET", "nothing") == b"_\r\n"
    assert max(counts) - min(counts) <= 12, counts  # connections to servers come and go
    for c in checkers:
        c.stop()
        c.verdict()
    take_over(world, proxy)
    assert memory_kib(proxy.ready["pid"]) <= memory + 256  # without requests, as at the beginning


def test_the_host_stays_ready(world):
    """The new process waits for a Redis that does not answer; who asks it meanwhile hears that clients
    are served."""
    server, other = world.redis(2)
    proxy = world.proxy({"re": pool("redis", [server, other])})
    other.pause()
    halt, answers = threading.Event(), collections.Counter()

    def ask():
        while not halt.is_set():
            with contextlib.suppress(OSError):
                answers[proxy.http("/readyz")[0]] += 1
    asker = threading.Thread(target=ask)
    asker.start()
    take_over(world, proxy)
    halt.set()
    asker.join()
    other.resume()
    assert set(answers) == {200}, answers


def test_clients_of_a_listener_that_was_removed(world):
    """The new process cannot have them. It gets the others."""
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server]), "gone": pool("redis", [server])})
    text = proxy.native()
    with proxy.raw("p") as stays, proxy.raw("gone") as goes:
        assert stays.resp("SET", "k", "v") == goes.resp("SET", "k", "v") == b"+OK\r\n"
        text["listeners"] = [each for each in text["listeners"] if each["pool"] == "p"]
        proxy.config_path.write_text(yaml.safe_dump(text))
        os.kill(proxy.pid, signal.SIGHUP)
        wait_for(lambda: proxy.metric("twinring_config_reloads_total") > 0, 10, "the reload")
        take_over(world, proxy)
        assert stays.resp("GET", "k") == b"$1\r\nv\r\n"


def test_a_broken_program_changes_nothing(world):
    program = world.dir / "twinring-proxy"
    shutil.copy(env.PROXY, program)
    config = {"mc": pool("memcached", world.memcached(1))}
    proxy = world.add(Proxy(world.dir, "proxy", config))
    proxy.argv[0] = program
    proxy.launch()
    checker = world.add(Checker(proxy.addr(), "memcached", [b"a", b"b"], seed=world.seed)).go()
    program.unlink()
    with proxy.control() as c, pytest.raises(ControlError, match="cannot be started"):
        c.call("takeover")
    program.write_text("#!/bin/sh\nexit 1\n")
    program.chmod(0o755)
    with proxy.control() as c:
        c.call("takeover")
    wait_for(lambda: "the old process keeps serving" in proxy.log(), 10, "the log to tell of it")
    with proxy.control() as c:
        assert c.call("hello")["pid"] == proxy.pid
    program.unlink()  # as a package's upgrade does
    shutil.copy(env.PROXY, program)
    take_over(world, proxy)
    wait_for(lambda: checker.ops > 50 or checker.problems, 10, "the client's requests")
    checker.stop()
    checker.verdict()


@contextlib.contextmanager
def old_process_that_waits(world):
    """(proxy, server): a takeover has begun, and the old process still waits for the server's answer."""
    server, = world.memcached(1)
    proxy = world.proxy({"mc": pool("memcached", [server])})
    with Raw(proxy.addr()) as client:
        assert client.mc_set(b"k", b"v") == b"STORED\r\n"
        server.pause()
        client.send(b"get k\r\n")
        with proxy.control() as c:
            c.call("takeover")
        yield proxy, server


@pytest.mark.parametrize("moment", ["before it serves", "when it serves"])
def test_to_stop_is_to_stop_both(world, moment):
    with old_process_that_waits(world) as (proxy, _):
        if moment == "when it serves":
            wait_for(lambda: "handing the clients over to it" in proxy.log(), 10, "the new process")
        os.kill(proxy.pid, signal.SIGTERM)
    wait_for(lambda: not proxy.alive(), 10, "the old process to end")
    ours = ["pgrep", "-P", str(os.getpid()), "twinring-proxy"]
    wait_for(lambda: subprocess.run(ours, check=False, stdout=subprocess.DEVNULL).returncode != 0 or
             Successor(int(subprocess.check_output(ours).split()[0])).ended(), 10, "the new one to end")


def test_quit_ends_the_old_process_alone(world):
    with old_process_that_waits(world) as (proxy, server):
        wait_for(lambda: "handing the clients over to it" in proxy.log(), 10, "the new process")
        os.kill(proxy.pid, signal.SIGQUIT)
        wait_for(lambda: not proxy.alive(), 10, "the old process to end")
    server.resume()
    with Raw(proxy.addr()) as client:
        assert client.mc_get(b"k") == b"v"


def test_files_belong_to_the_new_process(world):
    pid_file, path = world.dir / "pid", world.dir / "clients.sock"
    proxy = world.add(Proxy(world.dir, "proxy", {"mc": pool("memcached", world.memcached(1))},
                            listener_options={"listen": [str(path), "127.0.0.1:0"]}))
    proxy.argv += ["-p", pid_file]
    proxy.launch()
    with Raw(str(path)) as client:
        for _ in range(2):
            take_over(world, proxy)
            wait_for(lambda: pid_file.read_text() == f"{proxy.ready['pid']}\n", 5, "the pid file")
            client.send(b"version\r\n")
            assert client.until(b"\r\n").startswith(b"VERSION")
            with Raw(str(path)) as fresh, proxy.control() as control:
                fresh.send(b"version\r\n")
                assert fresh.until(b"\r\n").startswith(b"VERSION")
                assert control.call("hello")["pid"] == proxy.ready["pid"]
    os.kill(proxy.ready["pid"], signal.SIGTERM)
    wait_for(lambda: not path.exists() and not pid_file.exists(), 10, "the files to be removed")


def test_a_socket_from_systemd(world):
    """As with a .socket unit: clients wait in it while no proxy runs."""
    with socket.create_server(("127.0.0.1", 0)) as s:
        port = s.getsockname()[1]
        config = world.dir / "p.yml"
        config.write_text(f"listeners: [{{listen: '127.0.0.1:{port}', pool: p}}]\n"
                          f"pools: {{p: {{servers: ['{world.memcached(1)[0].text}:1 a']}}}}\n")
        for _ in range(2):
            client = socket.create_connection(("127.0.0.1", port))
            client.sendall(b"version\r\n")
            proxy = subprocess.Popen(
                ["bash", "-c", f'exec 3<&{s.fileno()}; LISTEN_PID=$$ LISTEN_FDS=1 exec "$@"', "bash",
                 str(env.PROXY), "-c", str(config)], pass_fds=[s.fileno()],
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            try:
                client.settimeout(scaled(10))
                assert client.recv(100).startswith(b"VERSION")
            finally:
                client.close()
                proxy.terminate()
                proxy.wait(scaled(10))


@pytest.mark.parametrize("kind", ["redis", "memcached"])
def test_while_servers_join_and_leave(world, plane, kind):
    servers = getattr(world, kind)(4)
    mode = {"mode": "storage"} if kind == "redis" else {}

    def wants(count):
        # A takeover must not hold the writes up for longer.
        plane.set_spec(spec(kind, servers[:count], transition="two_ring",
                            moving={"keys_per_s": 300, "hold_park_ms": int(scaled(1500))}, **mode))
    wants(3)
    proxy = plane.proxy(plane.agent())
    plane.wait_status("ok")
    keys = [b"k%d" % i for i in range(600)]
    checkers = [world.add(Checker(proxy.addr(), kind, keys[n::4], depth=1 + 9 * (n % 2), pause=0.001,
                                  seed=world.seed + n, tolerant=kind == "memcached")).go()
                for n in range(4)]
    for count in (4, 3, 4) if kind == "redis" else (4,):  # a cache drains for seconds
        wants(count)
        wait_for(lambda: (plane.state() or {}).get("transition"), 10, "keys to move")
        take_over(world, proxy)
        plane.wait_status("ok", seconds=scaled(40))
        take_over(world, proxy)
    for c in checkers:
        c.stop()
        c.verdict()


def test_who_waits_goes_on_waiting(world):
    """BLPOP has taken nothing yet, so the new process can begin it again; the old one carries out a
    transaction that has begun."""
    proxy = world.proxy({"p": pool("redis", world.redis(1))})
    with proxy.raw("p") as waiting, proxy.raw("p") as other, proxy.raw("p") as queued:
        waiting.send(command("BLPOP", "q", "0"))
        assert other.resp("MULTI") == queued.resp("MULTI") == b"+OK\r\n"
        assert queued.resp("INCR", "n") == b"+QUEUED\r\n"
        old = proxy.ready["pid"]
        os.kill(old, signal.SIGUSR2)
        wait_for(lambda: proxy.ready["pid"] != old, 20, "the new process to serve")
        world.add(Successor(proxy.ready["pid"]))
        assert queued.resp("EXEC") == b"*1\r\n:1\r\n"
        wait_for(lambda: not proxy.alive(), 20, "the old process to end")
        assert other.resp("RPUSH", "q", "x") == b"+QUEUED\r\n"
        assert other.resp("EXEC") == b"*1\r\n:1\r\n"
        assert waiting.resp_raw() == b"*2\r\n$1\r\nq\r\n$1\r\nx\r\n"


def test_half_a_binary_request(world):
    """The other half comes when another process has the client."""
    proxy = world.proxy({"mc": pool("memcached", world.memcached(2))})
    with Binary(proxy.addr("mc")) as c:
        data = store("set", b"k", b"value" * 100) + request("getk", b"k")
        c.send(data[:300])
        take_over(world, proxy)
        c.send(data[300:])
        assert c.reply().status == 0 and c.reply().value == b"value" * 100
