"""TLS: to clients, to servers, for proxies and for agents."""

import os
import re
import shutil
import signal
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymemcache
import pytest

from harness import env
from harness.clients.binary import request
from harness.clients.tls import Certificates, Client, TlsMemcached, tls_redis
from harness.clients.wire import Raw, command
from harness.env import free_port, wait_for
from harness.processes import agent as agents
from harness.processes.agent import spec
from harness.processes.process import Process
from harness.processes.proxy import pool
from harness.processes.successor import reaper, take_over
from harness.processes.zookeeper import Ensemble

__all__ = ["reaper"]  # a fixture
pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")


@pytest.fixture(scope="module")
def ours(module_world):
    return Certificates(module_world.dir / "ours")


@pytest.fixture(scope="module")
def foreign(module_world):
    return Certificates(module_world.dir / "foreign")


@pytest.fixture(scope="module")
def server_pair(ours):
    return ours.make("server")


def tls_of(pair, **more):
    """`tls` of a listener with this certificate."""
    return {"certificate": pair[0], "key": pair[1], **more}


def redis_pool(addresses, **tls):
    return {"protocol": "redis", "servers": list(addresses), "tls": tls, "timeout_ms": 10000}


def test_redis(world, ours, server_pair):
    """Both ways encrypted: small and large values, pipelines, messages, and redis-cli."""
    servers, addresses = tls_redis(world, server_pair, ours, 3)
    proxy = world.proxy({"p": redis_pool(addresses, ca=ours.ca)},
                        listener_options={"tls": tls_of(server_pair)})
    with Client(proxy.addr(), ours) as c, Client(proxy.addr(), ours) as subscriber:
        for n in (1, 100, 20_000, 3_000_000):
            value = os.urandom(n)
            assert c.resp("SET", f"k{n}", value) == b"+OK\r\n"
            assert c.resp("GET", f"k{n}") == b"$%d\r\n%s\r\n" % (n, value)
        sent = b"".join(command("SET", f"k{i:04}", "x" * i) for i in range(3000))
        c.send(sent)
        assert c.exactly(5 * 3000) == b"+OK\r\n" * 3000
        subscriber.resp("SUBSCRIBE", "news")
        wait_for(lambda: c.resp("PUBLISH", "news", b"y" * 50_000) == b":1\r\n", 10, "the subscription")
        assert subscriber.resp_raw().endswith(b"y" * 50_000 + b"\r\n")
    assert all(s.call("DBSIZE") != b":0\r\n" for s in servers)
    said = subprocess.run(["redis-cli", "-p", str(proxy.addr()[1]), "--tls", "--cacert", ours.ca, "GET",
                           "k0003"], capture_output=True, text=True, timeout=30).stdout
    assert said == "xxx\n"


def test_a_name_with_a_final_dot(world, ours, server_pair):
    _, addresses = tls_redis(world, server_pair, ours)
    proxy = world.proxy({"p": redis_pool(addresses, ca=ours.ca, server_name="localhost."),
                         "q": redis_pool(addresses, ca=ours.ca, server_name="other.")})
    with proxy.raw("p") as right, proxy.raw("q") as wrong:
        assert right.resp("SET", "k", "v") == b"+OK\r\n"
        assert wrong.resp("GET", "k").startswith(b"-")


def test_memcached(world, ours, server_pair):
    """With a certificate of our own for the server, and the binary protocol."""
    cache = world.add(TlsMemcached(world, ours, server_pair)).launch()
    proxy = world.proxy({"p": {"servers": [f"localhost:{cache.port}:1"], "tls": {"ca": ours.ca}}},
                        listener_options={"tls": tls_of(server_pair)})
    with Client(proxy.addr(), ours) as c:
        assert c.mc_set(b"k", b"v" * 100_000) == b"STORED\r\n"
        assert c.mc_get(b"k") == b"v" * 100_000
    with Client(proxy.addr(), ours) as c:
        c.send(request("get", b"k"))
        assert c.exactly(24)[:2] == b"\x81\x00"


def test_pymemcache_openssl_and_stunnel(world, ours, server_pair):
    """stunnel stands before a memcached that knows no TLS."""
    cache, port = world.memcached(1)[0], free_port()
    config = world.dir / "stunnel.conf"
    config.write_text(f"foreground = yes\npid =\n[cache]\naccept = 127.0.0.1:{port}\nconnect = {cache.text}\n"
                      f"cert = {server_pair[0]}\nkey = {server_pair[1]}\n")
    world.add(Process(world.dir, "stunnel", [env.program("stunnel"), config])).start()
    proxy = world.proxy({"p": {"servers": [f"127.0.0.1:{port}:1"], "tls": {"ca": ours.ca}}},
                        listener_options={"tls": tls_of(server_pair)})
    with Client(proxy.addr(), ours) as c:
        wait_for(lambda: c.mc_set(b"k", b"v") == b"STORED\r\n", 10, "stunnel")
    c = pymemcache.Client(proxy.addr(), timeout=10, tls_context=ssl.create_default_context(cafile=ours.ca))
    values = {f"k{n}": os.urandom(n) for n in range(0, 40000, 499)}
    assert c.set_many(values, noreply=False) == [] and c.get_many(values) == values
    c.close()
    for version in ("-tls1_2", "-tls1_3"):
        said = subprocess.run(["openssl", "s_client", version, "-quiet", "-verify_return_error", "-CAfile", ours.ca,
                               "-connect", "%s:%d" % proxy.addr()], input=b"get k\r\nquit\r\n",
                              capture_output=True, timeout=30)
        assert said.stdout == b"VALUE k 0 1\r\nv\r\nEND\r\n", said


def test_many_small_records_at_once(world, ours, server_pair):
    """None stays unread in the socket, however many wait there."""
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))},
                        listener_options={"tls": tls_of(server_pair)})
    with Client(proxy.addr(), ours) as c:
        for count in (1, 2, 140, 142, 575, 576, 577, 1200):
            proxy.pause()
            for _ in range(count):
                c.send(b"get k\r\n")
            proxy.resume()
            assert c.exactly(5 * count) == b"END\r\n" * count


def test_the_proxy_ends_in_the_middle_of_handshakes(world, ours, server_pair):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))},
                        listener_options={"tls": tls_of(server_pair)})
    out = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), out, server_hostname="x").do_handshake()
    hello, clients = out.read(), [world.add(Raw(proxy.addr())) for _ in range(300)]
    for c in clients:
        c.send(hello)
    for c in clients[1::2]:
        c.reset()
    assert clients[0].exactly(1) == b"\x16"
    proxy.signal(signal.SIGTERM)
    assert proxy.wait() == 0


def refused(c, ask=b"get k\r\n"):
    """The proxy ends the connection without an answer."""
    try:
        c.send(ask)
        return c.to_eof() == b""
    except OSError:
        return True


def test_clients_that_are_refused(world, ours, foreign, server_pair):
    """Each with a line in the log and in the metric; the others are served."""
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))}, listener_options={"tls": tls_of(
        server_pair, client_certificate="required", ca=ours.ca, client_names=["*.shop"])})
    good = ours.make("good", "DNS:web.shop")
    cases = [(None, "did not return a certificate"),
             (ours.make("other", "DNS:web.bank"), "no name that the listener allows"),
             (ours.make("late", "DNS:web.shop", "0"), "certificate has expired"),
             (foreign.make("foreign", "DNS:web.shop"), "unable to get local issuer certificate")]
    with Client(proxy.addr(), ours, good) as bystander:
        for pair, why in cases:
            try:
                with Client(proxy.addr(), ours, pair) as c:
                    assert refused(c)
            except OSError:
                pass  # during the handshake
            wait_for(lambda why=why: why in proxy.log(), 10, why)
        with Raw(proxy.addr()) as c:
            assert refused(c)
        wait_for(lambda: "it does not speak TLS" in proxy.log(), 10, "plain text")
        old = subprocess.run(["openssl", "s_client", "-tls1_1", "-cipher", "ALL@SECLEVEL=0", "-connect",
                              f"127.0.0.1:{proxy.addr()[1]}"], input=b"", capture_output=True, timeout=30)
        assert old.returncode != 0
        wait_for(lambda: "unsupported protocol" in proxy.log(), 10, "an old version")
        assert bystander.mc_set(b"k", b"v") == b"STORED\r\n"
    wait_for(lambda: proxy.metric("twinring_pool_client_tls_err_total") == len(cases) + 2, 10, "metric")


def test_servers_that_are_refused(world, ours, foreign, server_pair):
    """The client gets an error, and the log says why. `insecure` takes them all."""
    wrong_name, late = ours.make("wrong", "DNS:elsewhere"), ours.make("old", days="0")
    pairs = {"hostname mismatch": wrong_name, "certificate has expired": late,
             "unable to get local issuer certificate": foreign.make("server")}
    for why, pair in pairs.items():
        _, addresses = tls_redis(world, pair, ours)
        proxy = world.proxy({"p": redis_pool(addresses, ca=ours.ca),
                             "q": redis_pool(addresses, insecure=True)})
        with proxy.raw("p") as c, proxy.raw("q") as q:
            assert c.resp("GET", "k").startswith(b"-UNAVAILABLE TLS failed, see the log")
            assert q.resp("GET", "k") == b"$-1\r\n"
        assert why in proxy.log() and proxy.metric("twinring_server_connect_err_total") > 0
    _, addresses = tls_redis(world, wrong_name, ours)
    proxy = world.proxy({"p": redis_pool(addresses, ca=ours.ca, server_name="elsewhere")})
    with proxy.raw("p") as c:
        assert c.resp("GET", "k") == b"$-1\r\n"
    plain, = world.redis(1)
    proxy = world.proxy({"p": redis_pool([f"localhost:{plain.port}:1"], ca=ours.ca)})
    with proxy.raw("p") as c:
        assert c.resp("GET", "k").startswith(b"-UNAVAILABLE ")


def test_certificates_are_renewed(world, ours, server_pair):
    """HUP reads them again while clients come and go, and nobody has an error."""
    first, second = ours.make("first"), ours.make("second")
    live = [shutil.copy(path, ours.folder / f"live{i}") for i, path in enumerate(first)]
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))},
                        listener_options={"tls": tls_of([str(p) for p in live])})
    names, stop = set(), threading.Event()

    def come_and_go():
        while not stop.is_set():
            with Client(proxy.addr(), ours) as c:
                names.add(c.sock.getpeercert()["subject"][0][0][1])
                assert c.mc_set(b"k", b"v") == b"STORED\r\n"

    with Client(proxy.addr(), ours) as stays, ThreadPoolExecutor(2) as threads:
        clients = [threads.submit(come_and_go) for _ in range(2)]
        try:
            wait_for(lambda: names == {"first"}, 10, "the first certificate")
            for new, path in zip(second, live):
                shutil.copy(new, path)
            proxy.signal(signal.SIGHUP)
            wait_for(lambda: "second" in names, 10, "the second certificate")
        finally:
            stop.set()
        for client in clients:
            client.result()
        assert stays.mc_set(b"k", b"v") == b"STORED\r\n"
    (ours.folder / "live0").write_text("nonsense")
    proxy.signal(signal.SIGHUP)
    wait_for(lambda: "tls: certificate" in proxy.log(), 10, "a complaint")
    with Client(proxy.addr(), ours) as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"


def test_handshakes_do_not_inherit_a_real_time_priority(world, ours, server_pair):
    """As under chrt. At the worker's priority, a flood of handshakes would hold up all its clients."""
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))}, threads=1,
                        listener_options={"tls": tls_of(server_pair)})

    def named(prefix):
        return [int(task.name) for task in Path(f"/proc/{proxy.pid}/task").iterdir()
                if (task / "comm").read_text().startswith(prefix)]

    [worker] = wait_for(lambda: named("worker-"), 10, "the worker's name")
    try:
        os.sched_setscheduler(worker, os.SCHED_RR, os.sched_param(1))
    except PermissionError:
        pytest.skip("real-time scheduling is not allowed here")
    with Client(proxy.addr(), ours) as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
    [helper] = named("handshakes")
    assert os.sched_getscheduler(helper) == os.SCHED_OTHER
    assert os.getpriority(os.PRIO_PROCESS, helper) > os.getpriority(os.PRIO_PROCESS, worker)


def test_halting_handshakes_hold_up_nobody(world, ours, server_pair):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))}, threads=1,
                        listener_options={"tls": tls_of(server_pair)})
    with Client(proxy.addr(), ours) as c:
        halted = [world.add(Raw(proxy.addr())) for _ in range(200)]
        for raw in halted:
            raw.send(b"\x16\x03\x01\x02\x00\x01")  # the beginning of a ClientHello
        for _ in range(100):
            assert c.mc_set(b"k", b"v") == b"STORED\r\n"
        wait_for(lambda: "the handshake takes too long" in proxy.log(), 30, "the end of their time")
        assert halted[0].to_eof() == b""
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"


def test_ring_changes(world, plane, ours, server_pair):
    """Agents reach the servers of a store by TLS, too: probes, labels and movers."""
    servers, addresses = tls_redis(world, server_pair, ours, 3)
    addresses = [a.replace("localhost", "127.0.0.1") for a in addresses]  # known at once
    store = {**spec("redis", servers), **redis_pool(addresses[:2], ca=ours.ca), "mode": "storage",
             "transition": "two_ring"}
    plane.set_spec(store)
    agent = plane.agent(nanny=True)
    proxy = plane.proxy(agent)
    with proxy.raw() as c:
        for i in range(300):
            assert c.resp("SET", f"k{i}", i) == b"+OK\r\n"
        plane.set_spec({**store, "servers": addresses})
        wait_for(lambda: len(plane.state()["ring"]) and int(servers[2].call("DBSIZE")[1:]) > 50, 60, "keys to move")
        for i in range(300):
            assert c.resp("GET", f"k{i}").endswith(b"\r\n%d\r\n" % i)
        plane.set_spec({**store, "servers": addresses, "tls": {"insecure": True}})
        wait_for(lambda: "insecure" in str(plane.status()["warnings"]), 30, "a warning")


class ByTunnel(Ensemble):
    """Agents and twinringctl reach it at `tunnel`."""
    tunnel = None

    def source(self, chroot=""):
        return f"zk:{self.tunnel}{chroot}"


def test_zookeeper_by_stunnel(world, ours, server_pair):
    """As deploy/doc/reference/tls.md has it, but for addresses and paths."""
    text = (env.ROOT / "deploy/doc/reference/tls.md").read_text()
    certificate, key = server_pair
    both = ours.folder / "both.pem"
    both.write_text(subprocess.run(["openssl", "pkcs8", "-topk8", "-nocrypt", "-in", key], check=True,
                                   capture_output=True, text=True).stdout + Path(certificate).read_text())
    secure, local = free_port(), free_port()
    for here, there in {"2281": secure, "127.0.0.1:2181": f"127.0.0.1:{local}", "zk1.example": "localhost",
                        "/etc/zookeeper/key-and-certificate.pem": both, "/etc/zookeeper/ca.pem": ours.ca,
                        "/etc/twinring/ca.pem": ours.ca}.items():
        assert here in text
        text = text.replace(here, str(there))
    server, client = (re.search(rf"```{kind}\n(.*?)```", text, re.S)[1] for kind in ("properties", "ini"))

    ensemble = ByTunnel(world.dir, "zk", options=server.splitlines())
    ensemble.tunnel = f"127.0.0.1:{local}"
    world.add(ensemble).launch()
    config = world.dir / "stunnel.conf"
    config.write_text(f"foreground = yes\npid =\n{client}")
    stunnel = world.add(Process(world.dir, "stunnel", [env.program("stunnel"), config])).start()
    plane = agents.Plane(world, ensemble)
    plane.set_spec(spec("memcached", world.memcached(2)))
    with plane.proxy(plane.agent()).raw() as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
    shown = subprocess.run([env.ROOT / "build" / env.BUILD / "twinringctl", "--source", plane.source, "status",
                            "--check"], capture_output=True, text=True, timeout=60)
    assert shown.returncode == 0, shown
    stunnel.stop()
    wait_for(lambda: subprocess.run([env.ROOT / "build" / env.BUILD / "twinringctl", "--source", plane.source,
                                     "--timeout", "1", "status"], capture_output=True).returncode != 0, 10,
             "no way to ZooKeeper")


def test_takeover(world, ours, server_pair):
    """Clients of the old process are closed once they have their answers, and served by the new one."""
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))},
                        listener_options={"tls": tls_of(server_pair)})
    with Client(proxy.addr(), ours) as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
        take_over(world, proxy)
        assert c.to_eof() == b""
    with Client(proxy.addr(), ours) as c:
        assert c.mc_get(b"k") == b"v"
