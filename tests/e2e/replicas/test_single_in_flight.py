"""`distribution: single`: a write is in flight when its primary dies. It never runs twice, so its
client learns that the outcome is unknown. A popped job is not lost."""

import re
import subprocess

import pytest

from harness.clients.wire import command, decode
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet, info, wait_for_rechecks
from harness.processes.agent import Plane
from harness.processes.zookeeper import Ensemble

pytestmark = pytest.mark.parametrize("database", [0, 2])
UNCONFIRMED = b"-UNCONFIRMED"
INCREMENT = command("INCR", "n")


@pytest.fixture
def own_plane(own_network, world):
    return Plane(world, world.add(Ensemble(world.dir, "zk")).launch())


def start(world, plane, database, **options):
    """The client has raised `n` to 1."""
    fleet = Fleet(world, plane, distribution="single", copies=3, write_copies_min=2, health=None,
                  timeout_ms=int(scaled(30000)), **options).start()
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


def drop(sources, targets, *only):
    assert sources and targets
    for source in sources:
        for target in targets:
            subprocess.run(["iptables", "-w", "-A", "INPUT", "-p", "tcp", "--sport", str(source),
                            "--dport", str(target), *only, "-j", "DROP"], check=True)


def proxy_ports(server):
    return peers(server, rb"name=twinring-\d")


def hide_confirmations(primary, replicas):
    """The replicas go on, but neither the primary nor the proxy hears from them."""
    # TCP's own acknowledgements pass. Otherwise the primary could soon send no more.
    drop(peers(primary, rb"flags=S"), [primary.port], "--tcp-flags", "PSH", "PSH")
    for replica in replicas:
        drop([replica.port], wait_for(lambda r=replica: peers(r, rb"flags=P"), 10, "a subscriber"))


def stall_with(fleet, c, requests):
    """Returns the primary, which has received the requests and does not run them."""
    primary = fleet.primary()
    ports = set(proxy_ports(primary))
    assert primary.call("CLIENT", "PAUSE", 60000, "WRITE") == OK
    c.send(requests)
    wait_for(lambda: ports & set(peers(primary, rb"flags=b ")), 10, "the requests")
    return primary


@pytest.mark.parametrize("on_error", ["error", "close"])
def test_a_write_that_the_primary_has_received_is_not_sent_again(world, plane, database, on_error):
    fleet, c = start(world, plane, database, on_error=on_error)
    idle = world.add(fleet.proxy.raw(timeout=scaled(60)))
    assert idle.resp("SELECT", database) == OK
    stall_with(fleet, c, INCREMENT).kill()
    assert c.to_eof() == b"" if on_error == "close" else c.resp_raw().startswith(UNCONFIRMED)
    assert idle.resp("INCR", "n") == b":2\r\n"


def test_a_write_costs_no_marker(world, plane, database):
    fleet, c = start(world, plane, database)
    assert c.resp("INCR", "n") == b":2\r\n"
    assert b"cmdstat_hset" not in fleet.primary().call("INFO", "commandstats")


def test_a_write_whose_reply_was_lost_does_not_run_again(own_plane, world, database):
    fleet, c = start(world, own_plane, database)
    primary, replicas = fleet.primary(), fleet.replicas()
    drop([primary.port], proxy_ports(primary))
    c.send(INCREMENT)
    wait_for(lambda: all(count(r, database) == 2 for r in replicas), patience(10), "the copies")
    primary.kill()
    assert c.resp_raw().startswith(UNCONFIRMED) and c.resp("GET", "n") == b"$1\r\n2\r\n"


@pytest.mark.parametrize("is_copied", [True, False], ids=["copied", "not copied"])
def test_an_unconfirmed_write_does_not_run_again(own_plane, world, database, is_copied):
    fleet, c = start(world, own_plane, database)
    primary, replicas = fleet.primary(), fleet.replicas()
    if is_copied:
        hide_confirmations(primary, replicas)
    else:
        drop([primary.port], peers(primary, rb"flags=S"))
    requests = [("INCR", "n"), ("MULTI",), ("INCRBY", "n", 10), ("EXEC",),
                ("EVAL", "return redis.call('INCRBY', 'n', 100)", 0)]
    c.send(b"".join(command(*words) for words in requests))
    wait_for(lambda: count(primary, database) == 112 and peers(primary, rb"flags=b .*cmd=wait"),
             patience(10), "the WAIT")
    wait_for(lambda: all(count(r, database) == (112 if is_copied else 1) for r in replicas), 10,
             "the copies")
    primary.kill()
    assert [c.resp_raw().split()[0] for _ in requests] == \
        [UNCONFIRMED, b"+OK", b"+QUEUED", UNCONFIRMED, UNCONFIRMED]
    assert int(decode(c.resp("GET", "n"))) == (112 if is_copied else 1)


def pop_without_confirmation(fleet, c, *pop):
    """The replicas have run the pop, and nobody has heard of that. Returns the primary."""
    assert c.resp("RPUSH", "q", "first", "second") == b":2\r\n"
    primary, replicas = fleet.primary(), fleet.replicas()
    hide_confirmations(primary, replicas)
    c.send(command(*pop))
    wait_for(lambda: peers(primary, rb"flags=b .*cmd=wait")
             and all(b"cmdstat_lpop" in r.call("INFO", "commandstats") for r in replicas),
             patience(10), "the pop")
    wait_for_rechecks(primary)
    offset = int(info(primary, "replication")["master_repl_offset"])
    wait_for(lambda: all(int(info(r, "replication")["master_repl_offset"]) >= offset
                         for r in replicas), patience(10), "the copies")
    return primary


def test_an_answered_pop_is_delivered(own_plane, world, database):
    fleet, c = start(world, own_plane, database, on_error="close")
    primary = pop_without_confirmation(fleet, c, "LPOP", "q")
    primary.kill()
    assert decode(c.resp_raw()) == b"first"
    assert decode(c.resp("LRANGE", "q", 0, -1)) == [b"second"]


def test_the_element_of_a_blocked_client_that_is_closed_goes_back(own_plane, world, database):
    fleet, c = start(world, own_plane, database, on_error="close")
    other = world.add(fleet.proxy.raw(timeout=scaled(60)))
    assert other.resp("SELECT", database) == OK
    pop_without_confirmation(fleet, c, "BLPOP", "q", 0).kill()
    assert c.to_eof() == b""
    wait_for(lambda: decode(other.resp("LRANGE", "q", 0, -1)) == [b"first", b"second"],
             patience(20), "the element")
