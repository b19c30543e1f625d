"""`distribution: single`: what client libraries take for granted with one Redis also holds through
a failover and an upgrade. They discard a reply that comes after their own timeout, and they send a
script only once for each connection."""

import hashlib
import time

import pytest

from harness.clients.wire import command, decode
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet
from harness.processes.agent import spec
from harness.processes.successor import reaper, take_over  # noqa: F401

CREDIT = "return redis.call('incr', KEYS[1])"
DIGEST = hashlib.sha1(CREDIT.encode(), usedforsecurity=False).hexdigest()
CALM = {"interval_ms": int(scaled(5000)), "timeout_ms": int(scaled(5000))}


def start(world, plane, **options):
    """The list `q` has one element."""
    options = {"timeout_ms": int(scaled(20000)), **options}
    fleet = Fleet(world, plane, distribution="single", allow_flush=True, **options).start()
    c = world.add(fleet.proxy.raw(timeout=scaled(60)))
    fleet.wait_whole()
    assert c.resp("RPUSH", "q", "job") == b":1\r\n"
    return fleet, c


def lose_primary(fleet):
    """The shard has no primary until the agent resumes."""
    primary = fleet.primary()
    fleet.agents[0].pause()
    primary.kill()
    wait_for(lambda: fleet.proxy.stats()["p"]["s0"]["no_primary"], patience(10), "the loss")


@pytest.mark.parametrize("pop", [("BLPOP", "q", "0.05"), ("BLMPOP", "0.05", 1, "q", "LEFT"),
                                 ("BLMOVE", "q", "taken", "LEFT", "LEFT", "0.05")],
                         ids=lambda words: words[0])
@pytest.mark.parametrize("on_error", ["error", "close"])
def test_a_blocking_pop_gets_no_nil_while_there_is_no_primary(world, plane, pop, on_error):
    fleet, c = start(world, plane, on_error=on_error)
    other = world.add(fleet.proxy.raw(timeout=scaled(60)))
    lose_primary(fleet)
    assert c.send(command(*pop)).silent(0.6)
    fleet.agents[0].resume()
    assert c.to_eof() == b"" if on_error == "close" else c.resp_raw().startswith(b"-UNCONFIRMED")
    # The element goes back after the error. An answer also shows that this thread has a primary.
    wait_for(lambda: other.resp("LLEN", "q") == b":1\r\n", patience(10), "the element")
    assert decode(other.resp("BLPOP", "q", 0)) == [b"q", b"job"]


@pytest.mark.short_timeouts
def test_blocking_pops_get_an_error_when_the_outage_outlasts_the_pools_timeout(world, plane):
    fleet, c = start(world, plane, timeout_ms=int(scaled(1000)))
    lose_primary(fleet)
    wait_for(lambda: c.resp("BLPOP", "q", "0.05").startswith(b"-TRYAGAIN"), patience(10),
             "the error")


def test_each_blocking_pop_gets_an_error_when_no_instance_answers(world, plane):
    fleet, c = start(world, plane, timeout_ms=3600000)
    for instance in [*fleet.replicas(), fleet.primary()]:
        instance.kill()
    assert c.resp("BLPOP", "q", "0.05").startswith(b"-TRYAGAIN")
    assert c.resp("BLPOP", "another", "0.05").startswith(b"-TRYAGAIN")


@pytest.mark.parametrize("pop", [("BLPOP", "q", "0.05"),
                                 ("BLMOVE", "q", "to", "LEFT", "LEFT", "0.05")],
                         ids=lambda words: words[0])
def test_an_element_that_comes_long_after_the_timeout_goes_back(world, plane, pop):
    fleet, c = start(world, plane, health=CALM, write_copies_min=2)
    primary, [replica] = fleet.primary(), fleet.replicas()
    replica.pause()
    c.send(command(*pop))
    wait_for(lambda: primary.call("LLEN", "q") == b":0\r\n", patience(10), "the pop")
    time.sleep(0.6)
    replica.resume()
    assert c.resp_raw().startswith(b"-UNCONFIRMED the pop has run, but too late")
    assert decode(c.resp("BLPOP", "q", 0)) == [b"q", b"job"]
    assert c.resp("EXISTS", "q", "to") == b":0\r\n"


def test_an_element_that_a_stalled_primary_delays_is_delivered(world, plane):
    fleet, c = start(world, plane, health=CALM)
    primary = fleet.primary()
    primary.pause()
    assert c.send(command("BLPOP", "q", "0.05")).silent(0.8)
    primary.resume()
    assert decode(c.resp_raw()) == [b"q", b"job"]


def test_a_client_between_two_pops_gets_no_job_right_after_a_failover(world, plane):
    fleet, c = start(world, plane, on_error="close")
    soon, later = (world.add(fleet.proxy.raw(timeout=scaled(60))) for _ in range(2))
    for worker in soon, later:
        assert decode(worker.resp("BLPOP", "empty", "0.01")) is None
    lose_primary(fleet)
    soon.send(command("LLEN", "q"))
    fleet.agents[0].resume()
    assert soon.resp_raw() == b":1\r\n"
    assert soon.send(command("BLPOP", "q", 0)).to_eof() == b""
    assert c.resp("LLEN", "q") == b":1\r\n" and later.silent(3.1)
    assert decode(later.resp("BLPOP", "q", 0)) == [b"q", b"job"]


def test_an_upgrade_closes_no_blocked_client(world, plane, reaper):  # noqa: F811
    fleet, c = start(world, plane, on_error="close")
    waiter = world.add(fleet.proxy.raw(timeout=scaled(60))).send(command("BLPOP", "empty", 0))
    wait_for(lambda: b"blocked_clients:1" in c.resp("INFO", "clients"), 10, "the wait")
    take_over(world, fleet.proxy)
    assert c.resp("RPUSH", "empty", "job") == b":1\r\n"
    assert decode(waiter.resp_raw()) == [b"empty", b"job"]


def test_a_failover_closes_no_blocked_client_of_another_pool(world, plane):
    fleet, _ = start(world, plane, on_error="close")
    other = Fleet(world, plane, distribution="single", health=CALM, on_error="close")
    plane.set_spec({**spec("redis", []), **other.options, "servers": [other.entry("s0")]}, "q")
    wait_for(lambda: plane.status("q").get("state") == "ok", patience(20), "the second pool")
    proxy = plane.proxy(fleet.agents[0], ("p", "q"))
    failing, healthy = (world.add(proxy.raw(name, timeout=scaled(60))) for name in "pq")
    wait_for(lambda: healthy.resp("SET", "k", 1) == OK, patience(20), "a confirmed write")
    waiter = world.add(proxy.raw("q", timeout=scaled(60))).send(command("BLPOP", "q", 0))
    assert failing.resp("LLEN", "q") == b":1\r\n"
    fleet.primary().kill()
    assert failing.resp("LLEN", "q") == b":1\r\n"
    assert healthy.resp("RPUSH", "q", "other job") == b":1\r\n"
    assert decode(waiter.resp_raw()) == [b"q", b"other job"]


@pytest.mark.parametrize("requests", [[("LPOP", "q")], [("MULTI",), ("LPOP", "q"), ("EXEC",)],
                                      [("INCR", "done"), ("LPOP", "q")]],
                         ids=["alone", "transaction", "pipeline"])
def test_on_error_close_keeps_a_waiting_pop_from_the_next_primary(world, plane, requests):
    fleet, c = start(world, plane, on_error="close")
    writer = world.add(fleet.proxy.raw(timeout=scaled(60)))
    lose_primary(fleet)
    c.send(b"".join(command(*words) for words in requests))
    writer.send(command("RPUSH", "q", "next"))
    assert writer.silent(0.4)
    fleet.agents[0].resume()
    assert c.to_eof() in (b"", OK + b"+QUEUED\r\n") and writer.resp_raw() == b":2\r\n"
    assert writer.resp("EXISTS", "done") == b":0\r\n" and writer.resp("LLEN", "q") == b":2\r\n"


@pytest.mark.short_timeouts
@pytest.mark.parametrize("words", [("DBSIZE",), ("FLUSHDB",), ("SCRIPT", "EXISTS", DIGEST)],
                         ids=lambda words: words[0])
def test_on_error_close_covers_commands_for_all_servers(world, plane, words):
    fleet, c = start(world, plane, on_error="close", timeout_ms=int(scaled(1000)))
    lose_primary(fleet)
    c.send(command(*words))
    assert c.to_eof() == b""


def transfer(c):
    requests = [("MULTI",), ("DECR", "from"), ("EVALSHA", DIGEST, 1, "to"), ("EXEC",)]
    return c.resp_all(requests)[-1]


def test_a_script_survives_an_upgrade_and_a_promotion(world, plane, reaper):  # noqa: F811
    fleet, c = start(world, plane)
    assert c.resp("EVAL", CREDIT, 1, "to") == b":1\r\n"
    take_over(world, fleet.proxy)
    old = fleet.primary()
    old.kill()
    fleet.wait_promoted(old)
    assert c.resp("SET", "from", 0) == OK
    assert transfer(c) == b"*2\r\n:-1\r\n:2\r\n"


def test_a_script_that_the_proxy_could_not_load_at_the_next_primary_counts_as_missing(world, plane):
    fleet, c = start(world, plane)
    old = fleet.primary()
    assert DIGEST.encode() in old.call("SCRIPT", "LOAD", CREDIT)  # as by another proxy
    assert decode(c.resp("SCRIPT", "EXISTS", DIGEST, "no digest")) == [0, 0]
    assert DIGEST.encode() in c.resp("SCRIPT", "LOAD", CREDIT)
    assert decode(c.resp("SCRIPT", "EXISTS", "0" * 40, DIGEST)) == [0, 1]
    old.kill()
    fleet.wait_promoted(old)
    assert c.resp("SET", "from", 0) == OK
    assert transfer(c) == b"*2\r\n:-1\r\n:1\r\n"


def test_a_blocked_client_keeps_waiting_during_a_slow_script(world, plane):
    fleet, c = start(world, plane, health=CALM)
    primary = fleet.primary()
    assert primary.call("CONFIG", "SET", "lua-time-limit", 10) == OK
    c.send(command("XREAD", "BLOCK", 0, "STREAMS", "s", "0"))
    wait_for(lambda: fleet.proxy.stats()["p"]["blocked_clients"] == 1, patience(10), "the wait")
    with primary.raw() as slow:
        slow.send(command("EVAL", "while true do end", 0))
        assert c.silent(2.5)  # a quiet key is checked once a second
        assert primary.call("SCRIPT", "KILL") == OK
        assert b"killed" in slow.resp_raw()
    assert primary.call("XADD", "s", "1-1", "a", "b") == b"$3\r\n1-1\r\n"
    assert b"1-1" in c.resp_raw()


@pytest.mark.parametrize("read, runs", [(("MGET", "big", "big"), 1), (("GET", "big"), 2)],
                         ids=["MGET", "GET"])
def test_a_read_that_ends_its_connection_is_not_repeated_without_end(world, plane, read, runs):
    fleet, c = start(world, plane, on_error="close")
    primary = fleet.primary()
    assert c.resp("SET", "big", "x" * 4_000_000) == b"+OK\r\n"
    primary.call("CONFIG", "SET", "client-output-buffer-limit", "normal 1mb 0 0")
    assert c.send(command(*read)).to_eof() == b""
    assert primary.log().count("overcoming of output buffer limits") == runs
