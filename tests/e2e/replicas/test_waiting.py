"""What waits for a replica or a primary, for how long, and what if its client gives up."""

import socket
import threading
import time

import pytest

from harness.clients.client_programs import HERE, run
from harness.clients.wire import command, decode
from harness.env import patience, wait_for
from harness.pools.promotions import OK, QUICK, Fleet, info
from harness.processes.ctl import ctl
from harness.processes.proxy import pool
from harness.processes.sentinels import Sentinel, copies, entry, wait_primary

GIVE_UP_S = 0.4


def start(world, threads=1, **options):
    """A primary, a replica, and a proxy whose writes wait for the replica as long as it takes."""
    primary, replica = copies(world, 2)
    spec = pool("redis", [], promoted_by="other", write_copies=2, timeout_ms=600000, **options)
    proxy = world.proxy({"p": {**spec, "servers": [entry("s0", [primary, replica])]}},
                        threads=threads)
    wait_primary(proxy, primary)
    return primary, replica, proxy


def stall(world, primary, replica, proxy):
    """Returns a client whose write has run, and has waited for the replica for over 200 ms."""
    c = world.add(proxy.raw())
    assert c.resp("SET", "up", 1) == OK
    replica.pause()
    before = proxy.stats()["p"]["s0"]["copy_waits"]
    c.send(command("INCR", "first"))
    wait_for(lambda: proxy.stats()["p"]["s0"]["copy_waits"] >= before + 8, 20, "WAITs of 50 ms")
    return c


def give_up(proxy, *clients):
    """Each has sent its requests. Returns when the proxy has seen them close."""
    def ended():
        return sum(proxy.stats()["p"][name] for name in ("client_eof", "client_err"))
    goal = ended() + len(clients)
    assert clients[-1].silent(GIVE_UP_S)
    for c in clients:
        c.close()
    wait_for(lambda: ended() >= goal, 20, "the ends of their streams")


def test_a_long_abandoned_pipeline_does_not_run(world):
    """The client's FIN lies behind more input than the kernel holds for the proxy."""
    primary, replica, proxy = start(world)
    first = stall(world, primary, replica, proxy)
    c = world.add(proxy.raw())
    c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
    c.send(b"".join(command("SET", f"k{i % 20}", "old" * 30) for i in range(5000)))
    give_up(proxy, c)
    later = world.add(proxy.raw())
    later.send(b"".join(command("SET", f"k{i}", "new") for i in range(20)))
    replica.resume()
    assert first.resp_raw() == b":1\r\n"
    assert [later.resp_raw() for _ in range(20)] == [OK] * 20
    assert info(primary, "commandstats")["cmdstat_set"].startswith("calls=21,")


def test_a_client_that_shuts_its_sending_side_gets_all_answers(world):
    _, _, proxy = start(world)
    with proxy.raw() as c:
        c.send(command("INCR", "n") * 3000).half_close()
        assert c.to_eof() == b"".join(b":%d\r\n" % n for n in range(1, 3001))


def test_clients_that_retry_while_the_replica_is_silent_write_once(world):
    """In every thread, although only one has the late write."""
    primary, replica, proxy = start(world, threads=4)
    first = stall(world, primary, replica, proxy)
    assert first.silent(GIVE_UP_S)
    for _ in range(2):
        give_up(proxy, *(proxy.raw().send(command("INCR", "n")) for _ in range(8)))
    last = [world.add(proxy.raw()).send(command("INCR", "n")) for _ in range(8)]
    replica.resume()
    assert sorted(decode(c.resp_raw()) for c in last) == list(range(1, 9))


def test_reads_and_watched_transactions_while_the_replica_is_silent(world):
    primary, replica, proxy = start(world)
    first = stall(world, primary, replica, proxy)
    assert first.silent(GIVE_UP_S)
    c = world.add(proxy.raw())
    assert c.resp_all([("WATCH", "job"), ("GET", "up")]) == [OK, b"$1\r\n1\r\n"]
    assert c.resp_all([("MULTI",), ("SET", "job", "done")]) == [OK, b"+QUEUED\r\n"]
    assert c.send(command("EXEC")).silent(GIVE_UP_S)
    gone = world.add(proxy.raw())
    gone.resp_all([("WATCH", "n"), ("MULTI",), ("INCR", "n")])
    give_up(proxy, gone.send(command("EXEC")))
    replica.resume()
    assert c.resp_raw() == b"*1\r\n" + OK
    assert c.resp("INCR", "n") == b":1\r\n", "the abandoned transaction has run"


def test_info_holds_no_read_up_while_the_replica_is_silent(world):
    """ioredis sends INFO on each new connection."""
    primary, replica, proxy = start(world)
    first = stall(world, primary, replica, proxy)
    with proxy.raw() as c:
        assert b"redis_version" in c.resp("INFO") and c.resp("GET", "up") == b"$1\r\n1\r\n"
    assert first.silent(0.01)


@pytest.mark.parametrize("watches", [False, True])
@pytest.mark.parametrize("write", [("INCR", "n"), ("EVAL", "return redis.call('INCR', KEYS[1])",
                                                   1, "n")], ids=["command", "script"])
def test_a_transaction_waits_while_its_primary_refuses_writes(world, write, watches):
    """After WATCH it ends in nil, at which libraries run it again."""
    primary, _, proxy = start(world)
    c = world.add(proxy.raw())
    assert c.resp("SET", "n", 0) == OK and (not watches or c.resp("WATCH", "n") == OK)
    primary.call("CONFIG", "SET", "min-replicas-to-write", 2)
    assert c.resp_all([("MULTI",), ("STRLEN", "n"), write]) == [OK] + [b"+QUEUED\r\n"] * 2
    c.send(command("EXEC"))
    assert c.silent(GIVE_UP_S)
    primary.call("CONFIG", "SET", "min-replicas-to-write", 0)
    assert c.resp_raw() == (b"*-1\r\n" if watches else b"*2\r\n:1\r\n:1\r\n")
    assert decode(c.resp("GET", "n")) == (b"0" if watches else b"1")


def refuse_writes(primary):
    assert primary.call("CONFIG", "SET", "min-replicas-to-write", 2) == OK


def send_and_close(proxy, *requests):
    """Each from a client of its own. The pause keeps a slow machine from delaying a close."""
    waits = proxy.stats()["p"]["s0"]["primary_waits"]
    proxy.pause()
    for request in requests:
        proxy.raw().send(request).close()
    proxy.resume()
    wait_for(lambda: proxy.stats()["p"]["s0"]["primary_waits"] >= waits + len(requests), 20,
             "the refusals")


@pytest.mark.parametrize("request_bytes, count", [
    (command("INCR", "n"), 1),
    (command("EVAL", "return redis.call('INCR', KEYS[1])", 1, "n"), 1),
    (command("MULTI") + command("INCR", "n") + command("EXEC"), 1),
    ((command("INCR", "n") + command("GET", "n")) * 400, 400),
], ids=["command", "script", "transaction", "pipeline"])
def test_a_primary_without_replicas_gets_the_writes_of_clients_that_send_and_close(
        world, request_bytes, count):
    """But not the write of a client that has waited, and then given up."""
    primary, _, proxy = start(world, threads=2)
    refuse_writes(primary)
    give_up(proxy, proxy.raw().send(command("SET", "abandoned", 1)))
    send_and_close(proxy, *[request_bytes] * 3)
    time.sleep(1.2)  # longer than a client counts as half-closed
    primary.call("CONFIG", "SET", "min-replicas-to-write", 0)
    wait_for(lambda: proxy.stats()["p"]["client_connections"] == 0, 20, "the clients' ends")
    assert decode(primary.call("MGET", "n", "abandoned")) == [b"%d" % (3 * count), None]


def test_a_refused_write_of_a_closed_client_runs_before_a_later_write(world):
    primary, _, proxy = start(world, threads=4)
    refuse_writes(primary)
    send_and_close(proxy, command("RPUSH", "order", "first"))
    later = [world.add(proxy.raw()).send(command("RPUSH", "order", "later")) for _ in range(8)]
    assert later[-1].silent(GIVE_UP_S)
    primary.call("CONFIG", "SET", "min-replicas-to-write", 0)
    assert sorted(decode(c.resp_raw()) for c in later) == list(range(2, 10))


def test_a_new_subscriber_waits_for_the_next_primary(world):
    """ioredis ends its process if it cannot subscribe again."""
    primary, replica, proxy = start(world)
    primary.kill()
    c = world.add(proxy.raw())
    c.send(command("SUBSCRIBE", "news"))
    assert c.silent(GIVE_UP_S)
    replica.call("REPLICAOF", "NO", "ONE")
    assert decode(c.resp_raw()) == [b"subscribe", b"news", 1]
    assert replica.call("PUBLISH", "news", "hello") == b":1\r\n"
    assert decode(c.resp_raw()) == [b"message", b"news", b"hello"]


def test_a_blocking_read_of_a_group_takes_nothing_for_a_client_that_has_left(world):
    primary, replica, proxy = start(world)
    with proxy.raw() as c:
        c.resp_all([("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"), ("XADD", "s", "1-1", "a", 1)])
    first = stall(world, primary, replica, proxy)
    read = ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">")
    give_up(proxy, proxy.raw().send(command(*read)))
    replica.resume()
    assert first.resp_raw() == b":1\r\n"
    assert b"1-1" in first.resp(*read)


def test_a_job_goes_back_when_its_worker_gives_up(world):
    primary, replica, proxy = start(world)
    c = world.add(proxy.raw())
    assert c.resp("RPUSH", "jobs", "a", "b") == b":2\r\n"
    replica.pause()
    worker = proxy.raw().send(command("LPOP", "jobs"))
    wait_for(lambda: primary.call("LLEN", "jobs") == b":1\r\n", 20, "the pop")
    give_up(proxy, worker)
    replica.resume()
    wait_for(lambda: proxy.stats()["p"]["put_back"] == 1, 20, "the put-back")
    assert decode(c.resp("LRANGE", "jobs", 0, -1)) == [b"a", b"b"]


@pytest.mark.parametrize("fault", ["kill", pytest.param("pause", marks=pytest.mark.slow)])
def test_requests_stop_waiting_when_no_copy_answers(world, fault):
    primary, replica, proxy = start(world)
    c = world.add(proxy.raw(timeout=patience(60)))
    for copy in primary, replica:
        getattr(copy, fault)()
    if fault == "kill":
        assert c.resp("SET", "k", 1).startswith(b"-TRYAGAIN ")

    def fails_at_once():
        with proxy.raw() as other:
            return not other.send(command("GET", "k")).silent(1) and other.resp_raw()
    assert wait_for(fails_at_once, 60, "an error").startswith(b"-TRYAGAIN ")
    primary.restart() if fault == "kill" else primary.resume()
    wait_for(lambda: c.resp("GET", "k") == b"$-1\r\n", 20, "the primary")


# --- the default of timeout_ms -------------------------------------------------------------------

def test_a_proxy_takes_a_timeout_that_outlasts_a_failover(world):
    servers = copies(world, 2)
    sentinel = world.add(Sentinel(world, servers[0])).launch()
    options = {"plain": {}, "other": {"promoted_by": "other"},
               "set": {"promoted_by": "other", "timeout_ms": 1000},
               "sentinel": {"sentinels": [sentinel.text]}}
    proxy = world.proxy({name: {"protocol": "redis", "servers": [f"{servers[0].text}:1 s0"], **more}
                         for name, more in options.items()})
    with proxy.control() as control:
        pools = control.call("topology.show")["pools"]
    assert {name: p["timeout_ms"] for name, p in pools.items()} == {
        "plain": 20000, "other": 20000, "set": 1000, "sentinel": 45000}


@pytest.mark.slow
def test_a_stall_fails_no_request_of_a_client_with_one_connection(world, plane, node_clients):
    """Its replies come in order, so those of healthy servers wait too."""
    fleet = Fleet(world, plane, servers=2, health=None, timeout_ms=20000).start()
    fleet.put(0, 30)
    keys = [decode(fleet.primary(name).call("KEYS", "k*"))[0].decode() for name in ("s0", "s1")]
    stalled = fleet.primary()
    stalled.pause()
    waking = threading.Timer(8, stalled.resume)
    waking.start()
    said = run(["node", HERE / "node/shared_connection.js", fleet.proxy.addr()[1], *keys],
               environ=node_clients)
    waking.join()
    first, second = (key[1:] for key in keys)
    assert said.splitlines() == [f"apart {second}", f"stalled {first}", f"behind {second}"]
    assert fleet.record()["term"] == 1


@pytest.mark.slow
def test_a_silent_replica_does_not_get_the_time_of_a_busy_primary(world, plane):
    fleet = Fleet(world, plane, copies=2, health=None, reads="replicas", timeout_ms=20000).start()
    fleet.put(0, 1)
    [replica], c = fleet.replicas(), world.add(fleet.proxy.raw(timeout=60))
    wait_for(lambda: c.resp("STRLEN", "k0") and "cmdstat_strlen" in info(replica, "commandstats"),
             20, "a read at the replica")
    replica.pause()
    began = time.monotonic()
    assert c.resp("STRLEN", "k0") == b":1\r\n" and time.monotonic() - began < 15


def test_the_screens_warn_of_a_slow_replica_that_still_counts(world, plane):
    fleet = Fleet(world, plane, timeout_ms=60000, health={**QUICK, "fall": 30}).start()
    [replica] = fleet.replicas()

    def warning():
        assert replica.call("CLIENT", "PAUSE", 1200, "WRITE") == OK
        time.sleep(1.35)  # the pause, and a moment in which the replica catches up
        report = fleet.report()
        problems = [copy["problem"] for copy in report["copies"] if copy["problem"]]
        return report["protected"] and problems == ["it needs more than 500 ms to confirm a write"]
    # The warning ends soon after the pauses, so a late `status` has to be tried again.
    wait_for(lambda: warning() and "is slow: it needs more" in ctl(
        "--source", plane.source, "status").stdout, 60, "the warning")
