"""When a silent server of a pool with a gutter is ejected, and when as early as without one."""

import itertools
import json
import time

import pytest

from harness.checkers.healing import calls
from harness.clients.wire import command
from harness.env import wait_for
from harness.pools.gutter import key_at
from harness.pools.promotions import info
from harness.processes.agent import spec
from harness.processes.servers import AUTH, redis_without

HOUR_MS = 3600000
QUICK = {"interval_ms": 200, "timeout_ms": 200}  # and `fall` as by default
both = pytest.mark.parametrize("protocol", ["memcached", "redis"])


class Site:
    """A cache of three servers. The first, s0, is behind a relay."""

    def __init__(self, world, plane, protocol="memcached", agent=None, servers=None, **options):
        self.plane, self.servers = plane, servers or world.servers(protocol, 3)
        if protocol == "redis":
            # A nanny assumes a restart if its first probe times out and Redis has only just
            # started. Let Redis run for 3 s first.
            wait_for(lambda: all(int(info(server, "server")["uptime_in_seconds"]) >= 3
                                 for server in self.servers), 20, "an uptime of 3 s")
        self.relay = world.relay(self.servers[0].addr)
        self.spec = spec(protocol, [self.relay, *self.servers[1:]],
                         **{"health": QUICK, "ejection": {}, "gutter_ms": HOUR_MS, **options})
        plane.set_spec(self.spec)
        self.agent = plane.agent(nanny=True, **(agent or {}))
        plane.wait_status("ok")
        wait_for(lambda: self.relay.accepted and self.plane.names("lock/nanny"), 20, "a probe")

    def vote(self, server="s0"):
        return self.plane.read(f"pools/p/votes/{server}/{self.agent.id}") or {}

    def fall_silent(self):
        """Let the nanny learn a Redis server's run id first."""
        if self.spec["protocol"] == "redis":
            wait_for(lambda: calls(self.servers[0], "ping") >= 3, 20, "whole probes")
        self.relay.down.stall()
        wait_for(lambda: "brief" in self.vote(), 20, "the vote")

    def wait_ejected(self, *servers):
        """The coordinator has judged all earlier votes by then."""
        def logged():
            return {e["server"] for e in self.plane.decided("ejected")}
        wait_for(lambda: logged() >= set(servers), 30, "the ejection")
        assert logged() == set(servers)


@both
def test_a_shorter_break_ejects_nothing_then_or_later(world, plane, protocol):
    site = Site(world, plane, protocol)
    site.fall_silent()
    site.servers[1].kill()
    site.wait_ejected("s1")
    site.relay.down.flow()
    wait_for(lambda: not site.vote(), 20, "the end of the vote")
    site.wait_ejected("s1")


def test_a_machine_that_reboots_is_not_ejected(world, plane):
    site = Site(world, plane)
    site.fall_silent()
    site.relay.target = world.memcached()[0].addr
    site.relay.drop_all("reset")
    site.relay.down.flow()
    wait_for(lambda: not site.vote(), 20, "the end of the vote")
    assert not plane.decided("ejected")


def test_a_server_that_fails_most_probes_gets_the_same_time(world, plane):
    site = Site(world, plane)
    replies = itertools.count()
    site.relay.down.mutate = lambda data: b"" if next(replies) % 5 else data
    wait_for(site.vote, 30, "the vote")
    site.servers[1].kill()
    site.wait_ejected("s1")


@both
def test_it_is_ejected_after_gutter_ms(world, plane, protocol):
    site = Site(world, plane, protocol, gutter_ms=10000)
    began = time.monotonic()
    site.fall_silent()
    site.wait_ejected("s0")
    assert time.monotonic() - began > 9


def test_suspecting_proxies_do_not_hasten_it(world, plane):
    site = Site(world, plane)
    for i in range(5):
        plane.put(f"agents/web{i}", {"rack": f"rack{i}"})
        plane.put(f"pools/p/suspects/s0/web{i}", {"address": site.relay.text})
    site.fall_silent()
    site.servers[1].kill()
    site.wait_ejected("s1")


def test_a_server_that_answers_again_is_not_ejected_by_its_old_vote(world, plane):
    site = Site(world, plane, health={**QUICK, "rise": 1000})
    site.fall_silent()
    site.relay.down.flow()
    wait_for(lambda: site.vote().get("presumed"), 20, "an answer")
    plane.put("agents/web7", {"exports": {"p": True}})
    site.servers[1].kill()
    site.wait_ejected("s1")


@pytest.mark.parametrize("protocol, options", [
    ("redis", {"gutter_ms": 0}), ("memcached", {"gutter_ms": 0}),
    ("memcached", {"health": {**QUICK, "fall": 11}})
], ids=["redis", "no gutter", "health.fall"])
def test_other_pools_do_not_wait(world, plane, protocol, options):
    site = Site(world, plane, protocol, **options)
    site.relay.down.stall()
    site.wait_ejected("s0")


def test_a_pool_that_an_agent_exports_does_not_wait(world, plane):
    outputs = [{"pool": "p", "ketama": str(world.dir / "p.ketama")}]
    site = Site(world, plane, agent={"outputs": outputs})
    site.relay.down.stall()
    site.wait_ejected("s0")


def silent_redis(world, plane, **options):
    """Returns the site, its proxy, and a key of the silent server."""
    site = Site(world, plane, "redis", timeout_ms=500, hash="md5", **options)
    proxy = plane.proxy(site.agent)
    site.fall_silent()
    return site, proxy, key_at(proxy, "s0")


def test_a_redis_stays_while_the_gutter_serves_its_clients(world, plane):
    site, proxy, key = silent_redis(world, plane)
    client = world.add(proxy.raw())
    assert client.resp("SET", key, "v") == b"+OK\r\n"
    assert client.resp("INFO").startswith(b"$")
    assert client.resp("INCR", key).startswith(b"-ERR value is not an integer")
    node = f"pools/p/gutter/s0/{site.agent.id}"
    wait_for(lambda: plane.read(node), 20, "the host's report")
    site.servers[1].kill()
    site.wait_ejected("s1")
    assert "requests_fail" not in plane.read(node)


@pytest.mark.parametrize("request_", ["HSET KEY f v", "HGETALL KEY", "EVAL return 1 KEY", "DBSIZE"])
def test_a_redis_stays_although_a_request_fails(world, plane, request_):
    site, proxy, key = silent_redis(world, plane, on_error="miss")
    world.add(proxy.raw()).send(command(*request_.replace(" KEY", f" {key.decode()}").split()))
    node = f"pools/p/gutter/s0/{site.agent.id}"
    wait_for(lambda: (plane.read(node) or {}).get("requests_fail"), 20, "the host's report")
    site.servers[1].kill()
    site.wait_ejected("s1")


def test_a_request_that_failed_in_an_earlier_outage_is_not_reported(world, plane):
    site, proxy, key = silent_redis(world, plane, pins={"s0": "in"})
    client = world.add(proxy.raw())
    assert client.resp("HGETALL", key).startswith(b"-")
    node = f"pools/p/gutter/s0/{site.agent.id}"
    wait_for(lambda: (plane.read(node) or {}).get("requests_fail"), 20, "the host's report")
    site.relay.down.flow()
    wait_for(lambda: not site.vote() and not plane.read(node), 20, "the end of the outage")
    site.fall_silent()
    client.resp("SET", key, "v")
    assert "requests_fail" not in wait_for(lambda: plane.read(node), 20, "the host's report")


def restart_nanny(site):
    """The new nanny starts during a silence."""
    site.fall_silent()
    site.agent.stop()
    wait_for(lambda: not site.vote(), 30, "the end of the old vote")
    site.agent.launch()
    site.fall_silent()


def expect_flush(site, restarted):
    """End the silence. From now on `restarted` answers for s0, with a key from its snapshot."""
    restarted.call("SET", "stale", "v")
    site.relay.target = restarted.addr
    site.relay.drop_all("reset")
    site.relay.down.flow()
    site.wait_ejected("s0")
    wait_for(lambda: not site.plane.ejected(), 60, "the return")
    assert restarted.call("EXISTS", "stale") == b":0\r\n"


def test_a_nanny_that_starts_in_a_brief_silence_keeps_the_redis(world, plane):
    site = Site(world, plane, "redis")
    time.sleep(4)  # so that the server is clearly older than the new nanny
    restart_nanny(site)
    site.relay.down.flow()
    wait_for(lambda: not site.vote(), 20, "the end of the vote")
    assert not plane.decided("ejected")


@pytest.mark.parametrize("is_new_nanny", [False, True], ids=["same nanny", "new nanny"])
def test_a_redis_that_restarts_in_a_brief_silence_is_flushed(world, plane, is_new_nanny):
    """It may have loaded a snapshot."""
    site = Site(world, plane, "redis")
    if is_new_nanny:
        restart_nanny(site)
    else:
        site.fall_silent()
    expect_flush(site, world.redis(1)[0])


def test_a_refused_probe_does_not_hide_the_restart_from_a_new_nanny(world, plane):
    """A machine that boots refuses connections until its Redis listens."""
    site = Site(world, plane, "redis")
    restart_nanny(site)
    site.relay.up.cut_after = 0  # closes one connection
    wait_for(lambda: site.vote().get("refuses"), 20, "the refused probe")
    expect_flush(site, world.redis(1)[0])


def site_without_info(world, plane, rights="-@dangerous", **options):
    """Returns the site, and a spare server with the same user."""
    *servers, spare = redis_without(world, 4, rights)
    return Site(world, plane, "redis", servers=servers, auth=AUTH, **options), spare


@pytest.mark.parametrize("rights, rise", [("-@dangerous", 5), ("-@dangerous -script", 5),
                                          ("-@dangerous", 1)])
def test_without_info_a_new_nanny_assumes_a_restart(world, plane, rights, rise):
    site, restarted = site_without_info(world, plane, rights, health={**QUICK, "rise": rise})
    restart_nanny(site)
    expect_flush(site, restarted)


@pytest.mark.parametrize("rights", ["-@dangerous", "-@dangerous -script"])
def test_without_info_a_nanny_that_knows_the_redis_keeps_it(world, plane, rights):
    site, _ = site_without_info(world, plane, rights)
    site.fall_silent()
    site.relay.down.flow()
    wait_for(lambda: not site.vote(), 20, "the end of the vote")
    site.servers[1].kill()
    site.wait_ejected("s1")


def test_an_assumed_restart_needs_a_majority(world, plane):
    site, _ = site_without_info(world, plane)
    restart_nanny(site)
    for name in ("web2", "web3"):
        plane.put(f"lock/nanny/{name}", {"abstains": None})
    site.relay.down.flow()
    wait_for(lambda: not site.vote(), 20, "the end of the vote")
    assert "may have restarted" in site.agent.log() and not plane.decided("ejected")


def test_one_nanny_that_sees_such_a_restart_needs_no_majority(world, plane):
    """The others have started with the server, as on one machine."""
    site = Site(world, plane, "redis")
    site.fall_silent()
    for name in ("web2", "web3"):
        plane.put(f"lock/nanny/{name}", {"abstains": None})
    site.relay.target = world.redis(1)[0].addr
    site.relay.drop_all("reset")
    site.relay.down.flow()
    wait_for(lambda: plane.decided("returned"), 60, "the ejection and the return")
    wait_for(lambda: not site.vote(), 20, "the end of the vote")
    assert len(plane.decided("ejected", "s0")) == 1


def grow(site):
    grown = json.loads(json.dumps(site.spec))
    grown["servers"].append(f"{site.plane.world.memcached()[0].text}:1 s3")
    site.plane.set_spec(grown)


def answer_with_errors(site):
    site.relay.down.mutate = lambda data: b"SERVER_ERROR out of order\r\n"
    site.relay.down.flow()


@pytest.mark.parametrize("event", [
    grow, answer_with_errors, lambda site: site.relay.refuse(),
    lambda site: site.plane.put("agents/web7", {"exports": {"p": True}})
], ids=["keys move", "errors", "the port refuses", "a host exports the ring"])
def test_the_wait_ends(world, plane, event):
    site = Site(world, plane, transition="two_ring")
    site.fall_silent()
    event(site)
    site.wait_ejected("s0")


def test_a_relay_that_closes_each_connection_counts_as_a_port_that_refuses(world, plane):
    site = Site(world, plane)
    site.servers[0].kill()
    site.relay.drop_all()
    site.wait_ejected("s0")
    assert site.vote()["refuses"]


def test_servers_that_all_close_each_connection_stay_in_the_ring(world, plane):
    relays = [world.relay(server.addr) for server in world.memcached(3)]
    for relay in relays:
        relay.down.mutate = lambda data, relay=relay: relay.drop_all() or b""
    plane.set_spec(spec("memcached", relays, health=QUICK, ejection={}))
    agent = plane.agent(nanny=True)
    wait_for(lambda: (plane.read(f"lock/nanny/{agent.id}") or {}).get("abstains"), 20, "its doubt")
    assert not plane.decided("ejected")
