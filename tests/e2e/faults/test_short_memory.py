"""At its limits, the proxy makes clients wait. It drops no reply to a write, and leaves no gap in a
pipeline."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.checkers.checker import Checker
from harness.clients.wire import bulk, command, decode
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.processes.proxy import pool

MIB = 1 << 20
PATIENT = {"timeout_ms": 60000}
JOBS = 160


def job(number):
    return b"%06d" % number + b"j" * (MIB // 4)


POPS = {
    "lpop": (command("LPOP", "jobs"), 1, decode),
    "transaction": (command("MULTI") + command("LPOP", "jobs") + command("EXEC"), 3,
                    lambda reply: decode(reply)[0]),
    "script": (command("EVAL", "return redis.call('LPOP', KEYS[1])", 1, "jobs"), 1, decode),
}


def pops_at_once(proxy, server, kind):
    """All pops reach the server together, so their replies are five times `memory_max`."""
    request, replies, job_of = POPS[kind]
    clients = [proxy.raw(timeout=60) for _ in range(JOBS // 4)]
    before = proxy.metric("twinring_pool_client_requests_total")
    server.pause()
    for c in clients:
        c.send(request * 4)
    wait_for(lambda: proxy.metric("twinring_pool_client_requests_total") >= before + len(clients),
             30, "the pops")
    server.resume()
    got = []
    for c in clients:
        got += [job_of([c.resp_raw() for _ in range(replies)][-1]) for _ in range(4)]
        c.close()
    return got


@pytest.mark.parametrize("has_replica", [False, True], ids=["alone", "replica"])
@pytest.mark.parametrize("kind", POPS)
def test_every_popped_job_reaches_its_client(world, kind, has_replica):
    server, replica = world.redis(2)
    spec = pool("redis", [server], **PATIENT)
    if has_replica:
        replica.call("REPLICAOF", *server.addr)
        wait_for(lambda: b"state=online" in server.call("INFO", "replication"), 60, "the replica")
        spec.update(servers=[{"name": "s", "host": server.host, "port": server.port,
                              "replicas": [replica.text]}],
                    promoted_by="other", write_copies=2)
    proxy = world.proxy({"p": spec}, threads=1, proxy_options={"memory_max": "8m"})
    with proxy.raw(timeout=60) as c:
        assert all(c.resp("RPUSH", "jobs", job(i)).startswith(b":") for i in range(JOBS))
    got = pops_at_once(proxy, server, kind)
    assert [j[:60] for j in got if len(j) != len(job(0))] == []
    assert sorted(got) == [job(i) for i in range(JOBS)]


def count_in_pipelines(proxy, protocol, clients=40, depth=500):
    """Each client increments a counter of its own, and must get each number in turn."""
    conns = [proxy.raw(timeout=120) for _ in range(clients)]
    for i, c in enumerate(conns):
        if protocol == "redis":
            c.send(command("DEL", f"n{i}") + command("INCR", f"n{i}") * depth)
        else:
            c.send(b"set n%d 0 0 1\r\n0\r\n" % i + b"incr n%d 1\r\n" % i * depth)
    line = b":%d\r\n" if protocol == "redis" else b"%d\r\n"
    for c in conns:
        assert c.line() in (b":0\r\n", b":1\r\n", b"STORED\r\n")
        assert [c.line() for _ in range(depth)] == [line % (n + 1) for n in range(depth)]
        c.close()


@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_pipelines_pause_at_inflight_max(world, protocol):
    proxy = world.proxy({"p": pool(protocol, world.servers(protocol, 2), inflight_max=20,
                                   **PATIENT)}, threads=1)
    count_in_pipelines(proxy, protocol)


def test_pipelines_pause_at_inflight_max_while_keys_move_and_after_an_abort(world):
    old, new = world.redis(2)
    store = OperatedPool(world, "redis", [old], inflight_max=20, moving={"bytes_per_s": 1},
                         **PATIENT)
    proxy = store.proxies[0]
    with proxy.raw() as c:
        c.resp_all([("SET", f"k{i}", i) for i in range(3000)])
    store.begin("replace", "p", "s0", new.text)
    store.wait_phase("dual")
    count_in_pipelines(proxy, "redis", depth=100)
    store.ctl("transition", "abort", "p")
    count_in_pipelines(proxy, "redis", depth=100)


def write_and_read(protocol, key, value):
    if protocol == "redis":
        return command("SET", key, value) + command("GET", key), b"+OK\r\n" + bulk(value)
    return (b"set %s 0 0 %d\r\n%s\r\nget %s\r\n" % (key, len(value), value, key),
            b"STORED\r\nVALUE %s 0 %d\r\n%s\r\nEND\r\n" % (key, len(value), value))


@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_a_pipeline_of_100_mb_is_sent_before_a_reply_is_read(world, protocol):
    proxy = world.proxy({"p": pool(protocol, world.servers(protocol, 2), **PATIENT)})
    request, reply = write_and_read(protocol, b"k", b"v" * 10000)
    with proxy.raw(timeout=120) as c:
        c.send(request * 10000)
        assert all(c.exactly(len(reply)) == reply for _ in range(10000))


@pytest.mark.slow
def test_no_pipeline_is_left_unread(world):
    """About one in 60 of these clients is paused just when its socket gives no further event."""
    proxy = world.proxy({"p": pool("redis", world.redis(1), **PATIENT)})
    requests = write_and_read("redis", b"k", b"v" * 10000)[0] * 2500

    def send(_):
        with proxy.raw(timeout=60) as c:
            return c.send(requests).line()

    with ThreadPoolExecutor(3) as clients:
        assert set(clients.map(send, range(400))) == {b"+OK\r\n"}


def send_until_closed(client, requests):
    """True if the proxy has closed the connection."""
    try:
        for _ in range(100):
            client.send(requests)
    except ConnectionError:
        return True
    return False


def test_a_limit_for_one_client_still_closes_it(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1), **PATIENT)},
                        proxy_options={"client_input_max": "1m"})
    request, _ = write_and_read("redis", b"k", b"v" * 10000)
    with proxy.raw(timeout=120) as c:
        assert send_until_closed(c, request * 200)
    wait_for(lambda: "client_input_max allows no more" in proxy.log(), 10, "the log")


@pytest.mark.parametrize("threads", [1, 3])
@pytest.mark.parametrize("protocol", ["memcached", "redis"])
def test_only_the_largest_unread_pipeline_is_closed(world, protocol, threads):
    proxy = world.proxy({"p": pool(protocol, world.servers(protocol, 1), **PATIENT)},
                        threads=threads,
                        proxy_options={"memory_max": "64m", "client_output_max": "1m",
                                       "client_partial_timeout_ms": 0})
    neighbour = world.add(Checker(proxy.addr(), protocol, [b"n%d" % i for i in range(40)],
                                  seed=world.seed)).go()
    request, reply = write_and_read(protocol, b"k", b"v" * 10000)
    smaller, largest = proxy.raw(timeout=120), proxy.raw(timeout=120)
    smaller.send(request * 1500)
    assert send_until_closed(largest, request * 200)
    wait_for(lambda: "memory_max (67108864 bytes) allows no more" in proxy.log(), 10, "the log")
    assert all(smaller.exactly(len(reply)) == reply for _ in range(1500))
    done = neighbour.ops
    wait_for(lambda: neighbour.ops > done + 50 or neighbour.problems, 60, "the neighbour")
    neighbour.stop()
    assert not neighbour.problems, neighbour.problems[:5]
    assert proxy.log().count("closed: it holds") == 1


def test_a_client_that_reads_while_it_sends_is_never_closed(world):
    """Its pipeline is twelve times `memory_max`."""
    proxy = world.proxy({"p": pool("redis", world.redis(1), **PATIENT)},
                        proxy_options={"memory_max": "8m"})
    request, reply = write_and_read("redis", b"k", b"v" * 4000)
    with proxy.raw(timeout=120) as c:
        def send():
            with contextlib.suppress(OSError):
                c.send(request * 25000)

        threading.Thread(target=send, daemon=True).start()
        assert all(c.exactly(len(reply)) == reply for _ in range(25000))
