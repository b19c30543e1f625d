"""`distribution: single`: a write is under way when its primary dies. The next primary tells
whether it has that write. The write never runs twice."""

import re
import subprocess
import time

import pytest

from harness.clients.wire import command, decode
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet
from harness.processes.agent import Plane
from harness.processes.zookeeper import Ensemble

pytestmark = pytest.mark.parametrize("database", [0, 2])
UNCONFIRMED = b"-UNCONFIRMED"
INCREMENT = command("INCR", "n")
FIELDS_MAX = 16384  # as in position_mark.lua


@pytest.fixture
def own_plane(own_network, world):
    return Plane(world, world.add(Ensemble(world.dir, "zk")).launch())


def start(world, plane, database):
    """The client has raised `n` to 1."""
    fleet = Fleet(world, plane, distribution="single", copies=3, write_copies_min=2, health=None,
                  timeout_ms=int(scaled(30000))).start()
    c = world.add(fleet.proxy.raw(timeout=scaled(60)))
    assert c.resp("SELECT", database) == OK
    wait_for(lambda: c.resp("SET", "n", 1) == OK, patience(20), "a confirmed write")
    return fleet, c


def count(server, database):
    with server.raw() as c:
        return int(decode(c.resp_all([("SELECT", database), ("GET", "n")])[1]))


def peers(server, pattern):
    """The ports of the server's clients whose line has this pattern."""
    lines = decode(server.call("CLIENT", "LIST")).splitlines()
    return [int(re.search(rb" addr=\S+:(\d+)", line)[1])
            for line in lines if re.search(pattern, line)]


def drop(sources, targets):
    assert sources and targets
    for source in sources:
        for target in targets:
            subprocess.run(["iptables", "-w", "-A", "INPUT", "-p", "tcp", "--sport", str(source),
                            "--dport", str(target), "-j", "DROP"], check=True)


def stall_with(fleet, c, requests):
    """Returns the primary, which has received the requests and does not run them."""
    primary = fleet.primary()
    ports = set(peers(primary, rb"cmd=wait"))
    assert primary.call("CLIENT", "PAUSE", 60000, "WRITE") == OK
    c.send(requests)
    wait_for(lambda: ports & set(peers(primary, rb"flags=b ")), 10, "the requests")
    return primary


def test_writes_that_the_next_primary_lacks_are_sent_again_in_their_order(world, plane, database):
    fleet, c = start(world, plane, database)
    requests = [("INCR", "n"), ("GET", "n"), ("MULTI",), ("INCRBY", "n", 10), ("EXEC",),
                ("SET", "n", 112, "GET")]
    stall_with(fleet, c, b"".join(command(*words) for words in requests)).kill()
    assert [decode(c.resp_raw()) for _ in requests] == [2, b"2", b"OK", b"QUEUED", [12], b"12"]
    assert count(fleet.primary(), database) == 112


def test_any_write_is_sent_again_if_the_host_went_silent(own_plane, world, database):
    """ioredis does not repeat a transaction once it has seen +QUEUED."""
    fleet, c = start(world, own_plane, database)
    port = str(fleet.primary().port)
    for side in ("--dport", "--sport"):
        subprocess.run(["iptables", "-w", "-A", "INPUT", "-p", "tcp", side, port, "-j", "DROP"],
                       check=True)
    requests = [("MULTI",), ("EVAL", "return redis.call('INCR', 'n')", 0), ("EXEC",)]
    assert [decode(reply) for reply in c.resp_all(requests)] == [b"OK", b"QUEUED", [2]]
    assert count(fleet.primary(), database) == 2


@pytest.mark.parametrize("requests", [
    [("EVAL", "return redis.call('INCR', 'n')", 0)], [("SETBIT", "n", 100, 1)],
    [("MULTI",), ("INCR", "n"), ("SETRANGE", "n", 100, "x"), ("EXEC",)]],
    ids=["script", "SETBIT", "transaction"])
def test_a_write_that_could_kill_a_server_is_not_sent_again(world, plane, database, requests):
    fleet, c = start(world, plane, database)
    stall_with(fleet, c, b"".join(command(*words) for words in requests) + INCREMENT).kill()
    replies = [c.resp_raw() for _ in range(len(requests) + 1)]
    assert [reply.split()[0] for reply in replies[-2:]] == [UNCONFIRMED] * 2
    assert c.resp("GET", "n") == b"$1\r\n1\r\n"


@pytest.mark.parametrize("wait, push", [
    (("BLMOVE", "q", "doing", "LEFT", "LEFT", 0), ("RPUSH", "q", "job")),
    (("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">"),
     ("XADD", "s", "*", "name", "job"))], ids=["BLMOVE", "XREADGROUP"])
def test_a_worker_gets_the_job_that_the_next_primary_has_given_it(world, plane, database, wait,
                                                                  push):
    """Nothing reaches the primary once it has answered the worker's poll."""
    fleet, c = start(world, plane, database)
    assert c.resp("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM") == OK
    assert not c.resp(*push).startswith(b"-")
    primary = stall_with(fleet, c, command(*wait))
    fleet.proxy.pause()
    assert primary.call("CLIENT", "UNPAUSE") == OK
    with primary.raw() as direct:
        direct.resp_all([("PUBLISH", "twinring:copies", ""), ("WAIT", 2, 0)])
    primary.kill()
    fleet.proxy.resume()
    assert b"job" in c.resp_raw()


def test_a_full_primary_records_positions_too(world, plane, database):
    fleet, c = start(world, plane, database)
    primary = fleet.primary()
    before = primary.call("HGETALL", "twinring:positions")
    assert primary.call("CONFIG", "SET", "maxmemory", 1) == OK
    assert c.resp("DEL", "n") == b":1\r\n" and c.resp("DBSIZE") == b":0\r\n"
    assert primary.call("HGETALL", "twinring:positions") != before


@pytest.mark.parametrize("change", [("DEL", "twinring:positions"), None], ids=["no field", "same"])
def test_without_proof_a_write_stays_in_doubt(world, plane, database, change):
    """The field is missing, or the primary lives on, and might still run the write."""
    fleet, c = start(world, plane, database)
    if change:
        with fleet.primary().raw() as direct:
            assert direct.resp_all([change, ("WAIT", 2, 0)]) == [b":1\r\n", b":2\r\n"]
    primary = stall_with(fleet, c, INCREMENT)
    if change:
        primary.kill()
    else:
        for port in peers(primary, rb"flags=b "):
            primary.call("CLIENT", "KILL", f"127.0.0.1:{port}")
        assert primary.call("CLIENT", "UNPAUSE") == OK
    assert c.resp_raw().startswith(UNCONFIRMED) and c.resp("GET", "n") == b"$1\r\n1\r\n"


@pytest.mark.parametrize("writes_again", [True, False], ids=["field is back", "field is gone"])
def test_a_full_hash_of_positions_is_dropped(world, plane, database, writes_again):
    """Until a connection has written again, a failover leaves its write unconfirmed."""
    fleet, c = start(world, plane, database)
    primary = fleet.primary()

    def fields(server):
        return decode(server.call("HLEN", "twinring:positions"))

    closed = [word for n in range(FIELDS_MAX - fields(primary)) for word in (f"closed{n}", 1)]
    primary.call("HSET", "twinring:positions", *closed)
    assert c.resp("SET", "n", 1) == OK and fields(primary) == FIELDS_MAX
    with fleet.proxy.raw(timeout=scaled(60)) as other:  # another database: a new connection
        assert other.resp_all([("SELECT", 5), ("SET", "k", 1)]) == [OK, OK]
    wait_for(lambda: all(fields(s) <= 1 for s in (primary, *fleet.replicas())), patience(10),
             "the drop of the hash")
    if writes_again:
        assert c.resp("SET", "n", 1) == OK
    stall_with(fleet, c, INCREMENT).kill()
    assert c.resp_raw().startswith(b":2\r\n" if writes_again else UNCONFIRMED)
    assert decode(c.resp("GET", "n")) == (b"2" if writes_again else b"1")


def test_a_write_whose_reply_was_lost_does_not_run_again(own_plane, world, database):
    fleet, c = start(world, own_plane, database)
    primary, replicas = fleet.primary(), fleet.replicas()
    drop([primary.port], peers(primary, rb"cmd=wait"))
    c.send(INCREMENT)
    wait_for(lambda: all(count(r, database) == 2 for r in replicas), patience(10), "the copies")
    primary.kill()
    assert c.resp_raw().startswith(UNCONFIRMED) and c.resp("GET", "n") == b"$1\r\n2\r\n"


@pytest.mark.parametrize("is_copied", [True, False], ids=["copied", "not copied"])
def test_a_write_with_an_unconfirmed_reply_runs_once_at_the_next_primary(
        own_plane, world, database, is_copied):
    fleet, c = start(world, own_plane, database)
    primary, replicas = fleet.primary(), fleet.replicas()
    links = peers(primary, rb"flags=S")
    drop(*((links, [primary.port]) if is_copied else ([primary.port], links)))
    requests = [("INCR", "n"), ("MULTI",), ("INCRBY", "n", 10), ("EXEC",),
                ("EVAL", "return redis.call('INCRBY', 'n', 100)", 0)]
    c.send(b"".join(command(*words) for words in requests))
    wait_for(lambda: count(primary, database) == 112 and peers(primary, rb"flags=b .*cmd=wait"),
             patience(10), "the WAIT")
    wait_for(lambda: all(count(r, database) == (112 if is_copied else 1) for r in replicas), 10,
             "the copies")
    primary.kill()
    assert [decode(c.resp_raw()) for _ in requests] == [2, b"OK", b"QUEUED", [12], 112]
    assert count(fleet.primary(), database) == 112


def test_a_pop_that_the_next_primary_does_not_have_delivers_its_element_once(own_plane, world,
                                                                             database):
    fleet, c = start(world, own_plane, database)
    assert c.resp("RPUSH", "q", "first", "second") == b":2\r\n"
    primary = fleet.primary()
    wait_for(lambda: primary.call("WAIT", 2, 100) == b":2\r\n", 10, "the copies")
    drop([primary.port], peers(primary, rb"flags=S"))
    c.send(command("LPOP", "q"))
    wait_for(lambda: peers(primary, rb"flags=b .*cmd=wait"), patience(10), "the WAIT")
    primary.kill()
    assert decode(c.resp_raw()) == b"first"
    assert decode(c.resp("LRANGE", "q", 0, -1)) == [b"second"]


def test_a_worker_has_time_to_leave_before_it_gets_its_job(own_plane, world, database):
    """Celery drops all its connections when it sees that its subscription is closed. A request to
    a silent primary can keep it from seeing that for a second."""
    fleet, c = start(world, own_plane, database)
    assert c.resp("RPUSH", "q", "job") == b":1\r\n"
    primary = fleet.primary()
    drop(peers(primary, rb"flags=S"), [primary.port])
    c.send(command("BRPOP", "q", 0))
    wait_for(lambda: peers(primary, rb"flags=b .*cmd=wait"), patience(10), "the WAIT")
    fleet.proxy.pause()
    primary.kill()
    fleet.wait_promoted(primary)
    began = time.monotonic()
    fleet.proxy.resume()
    assert b"job" in c.resp_raw() and time.monotonic() - began >= 1.25
