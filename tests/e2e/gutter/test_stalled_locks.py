"""A silent server may only be stalled, and still hold its locks. So the gutter grants none
until the server counts as dead."""

import time

import pytest

from harness.clients.wire import command
from harness.env import wait_for
from harness.pools.gutter import GutterSite

both = pytest.mark.parametrize("protocol", ["memcached", "redis"])
GRANTED = (b"STORED\r\n", b"HD\r\n", b"+OK\r\n", b":1\r\n")


def lock_requests(protocol, key):
    if protocol == "redis":
        return [command("SET", key, "rival", "NX", "EX", 300), command("SETNX", key, "rival"),
                command("MSETNX", key, "rival")]
    return [b"add %s 0 300 5\r\nrival\r\n" % key, b"ms %s 5 ME\r\nrival\r\n" % key,
            b"ms %s 5 T300 ME\r\nrival\r\n" % key]


def is_error(reply):
    return reply.startswith((b"-", b"SERVER_ERROR"))


def locked(world, protocol, has_relays=True, **options):
    """Returns the site, a client, a held lock of the server s0, and another key of that server."""
    site = GutterSite(world, protocol, on_error="miss", timeout_ms=2000,
                      **{"gutter_ms": 3600000, **options})
    site.start(has_relays=has_relays)
    lock, other = site.keys(0, 2)
    client = site.client()
    client.set_all([lock], b"holder")
    return site, client, lock, other


def stall(site, server, is_stalled=True):
    way = site.relays[site.proxy][server].up
    (way.stall if is_stalled else way.flow)()


def ask(client, request):
    return client.raw.send(request).line()


@both
@pytest.mark.parametrize("is_known", [False, True], ids=["in flight", "marked down"])
def test_a_held_lock_outlasts_a_stall(world, protocol, is_known):
    site, client, lock, other = locked(world, protocol)
    stall(site, 0)
    if is_known:
        client.set_all([other], b"v")
    for rival in client, site.client(), site.client():
        for request in lock_requests(protocol, lock):
            assert is_error(ask(rival, request)), request
    client.set_all([other], b"gutter")
    assert client.get(other) == b"gutter"
    stall(site, 0, False)
    wait_for(lambda: site.direct(0).get(other) is None and client.get(other) is None, 30,
             "the return")
    site.wait_calm()
    assert client.get(lock) == b"holder"


@both
@pytest.mark.parametrize("form, seconds", [(0, 0), (1, 0), (2, 0),
                                           pytest.param(0, 13, marks=pytest.mark.slow)])
def test_a_lock_that_is_taken_after_its_error_is_released(world, protocol, form, seconds):
    """Other connections that owe replies are closed after 10 s. A relay could delay the reply
    until a new connection has killed the old one."""
    site, client, _, free = locked(world, protocol, has_relays=False)
    request = lock_requests(protocol, free)[form]
    site.servers[0].pause()
    assert is_error(ask(client, request))
    time.sleep(seconds)
    site.servers[0].resume()
    wait_for(lambda: ask(client, request) in GRANTED, 30, "the lock")
    site.wait_calm()
    assert site.direct(0).get(free) == b"rival"


@both
@pytest.mark.parametrize("is_rewritten", [False, True], ids=["only released", "also written"])
def test_a_release_that_runs_late_does_not_run_again(world, protocol, is_rewritten):
    """The next holder comes from another host, before this proxy has seen the server return."""
    site, client, lock, _ = locked(world, protocol)
    replies = site.relays[site.proxy][0].down
    replies.stall()
    client.delete_all([lock])
    if is_rewritten:
        client.set_all([lock], b"gutter")
    assert site.direct(0).get(lock) is None
    site.direct(0).set_all([lock], b"next")
    replies.flow()
    wait_for(lambda: client.get(lock) != b"gutter", 30, "the return")
    site.wait_calm()
    assert site.direct(0).get(lock) == (None if is_rewritten else b"next")


@both
def test_counters_go_on_in_a_stall(world, protocol):
    site, client, _, counter = locked(world, protocol)
    stall(site, 0)
    client.set_all([counter], b"1")
    request = command("INCR", counter) if protocol == "redis" else b"incr %s 1\r\n" % counter
    assert ask(client, request).lstrip(b":") == b"2\r\n"


@both
def test_a_server_that_refuses_connections_is_dead(world, protocol):
    site, client, lock, other = locked(world, protocol)
    stall(site, 0)
    client.set_all([other], b"v")
    request = lock_requests(protocol, lock)[0]
    assert is_error(ask(client, request))
    site.cut(0)
    wait_for(lambda: ask(client, request) in GRANTED, 30, "the lock")
    assert client.get(lock) == b"rival"


@both
def test_a_stalled_gutter_server_keeps_its_locks_too(world, protocol):
    site, client, lock, _ = locked(world, protocol)
    site.cut(0)
    request = lock_requests(protocol, lock)[0]
    wait_for(lambda: ask(client, request) in GRANTED, 30, "the lock")
    stall(site, 1 if site.copies(1) else 2)
    assert all(is_error(ask(client, request)) for _ in range(3))


@pytest.mark.slow
@both
def test_each_stall_ends_after_gutter_ms(world, protocol):
    site, client, lock, other = locked(world, protocol, gutter_ms=10000)
    request = lock_requests(protocol, lock)[0]
    for _ in range(2):
        stall(site, 0)
        assert is_error(ask(client, request))
        wait_for(lambda: ask(client, request) in GRANTED, 60, "the lock", every=0.2)
        stall(site, 0, False)
        wait_for(lambda: client.get(lock) is None, 30, "the return")
        site.wait_calm()
