"""Advice about ring changes, specs and hosts."""

import json
import signal

import pytest

from harness import env
from harness.checkers.advice import (KEYS, POOL, Operator, Site, enters, install_journal, keys_at,
                                     server_name)
from harness.env import wait_for
from harness.pools.dns_pool import SERVICE, Fleet, Pods, needs_root
from harness.processes.ctl import RunningCtl

S0, S1 = server_name(0), server_name(1)
slow = pytest.mark.slow


def growing(world, options=None, **moving):
    """Two servers get a third. Some keys have moved; the rest would take long."""
    servers = world.redis(3)
    site = Site(world, servers[:2], moving={"keys_per_s": 1, **moving}, **options or {}).fill()
    assert set(site.ask([("SET", f"ballast-{i}", "x") for i in range(2000)])) == {b"+OK\r\n"}
    site.ctl("expand", POOL, servers[2].text, "new&one")
    site.wait_text("keys moved")
    return site, servers


def move_all(site):
    """Reads move the keys. At the mover's pace, the way back then takes long."""
    site.ask([("GET", f"ballast-{i}") for i in range(2000)])
    assert site.missing() == set()


def finish(site):
    site.ctl("pool", "set", POOL, "moving.keys_per_s=0")
    wait_for(lambda: not site.pool()["transition"], 90, "the end of the change", every=0.3)


# --- ring changes --------------------------------------------------------------------------------

@enters("RESUME", "GO_BACK", "FULL_SPEED", "BEGIN_AGAIN")
def test_steering_a_change(world):
    site, servers = growing(world)
    site.ctl("transition", "pause", POOL)
    site.follow("RESUME")
    site.wait_text("MOVING")
    move_all(site)
    site.follow("GO_BACK", site.transition_status)
    site.wait_text("undoing")
    site.follow("FULL_SPEED", site.transition_status)
    site.follow("BEGIN_AGAIN")
    site.check()
    assert keys_at(servers[2])


@slow
@enters("FULL_SPEED_BYTES")
def test_a_limit_of_bytes(world):
    site, _ = growing(world, bytes_per_s=100)
    site.follow("FULL_SPEED_BYTES", site.transition_status)
    site.check()


@slow
@enters("FULL_SPEED_SCRUB")
def test_a_slow_scrub(world):
    """A server leaves; first the others are searched for old copies, which would take long."""
    servers = world.redis(3)
    site = Site(world, servers, moving={"scrub_keys_per_s": 1}).fill()
    assert set(site.ask([("SET", f"ballast-{i}", "x") for i in range(9000)])) == {b"+OK\r\n"}
    site.ctl("shrink", POOL, S0)
    site.follow("FULL_SPEED_SCRUB", site.transition_status)
    site.check()


@slow
@enters("RETRY_NOW")
def test_a_hold_that_has_failed(world):
    site, _, proxy = two_hosts(world)
    site.ctl("pool", "set", POOL, "moving.hold_max_ms=300", "--wait")
    ghost = world.dir / "tree/agents/ghost"  # it keeps the change in its first step
    ghost.write_text("{}")
    site.ctl("expand", POOL, world.redis(1)[0].text, "new")
    wait_for(lambda: [line.split(":")[0] for line in site.pool()["transition"]["blocked_on"]
                      if line.startswith("agent ")] == ["agent ghost"]
             if site.pool()["transition"] else False, 60, "the others to follow", every=0.3)
    proxy.pause()
    ghost.unlink()
    site.wait_text("not all agents have followed in time", read=site.log)
    proxy.resume()
    site.follow("RETRY_NOW", site.transition_status)
    site.check()


@slow
@enters("SKIP")
def test_a_cache_gives_up_only_keys_that_have_not_moved(world):
    site, servers = growing(world, {"mode": "cache"})
    site.follow("SKIP", site.transition_status)
    site.wait_well()
    for key in site.missing():
        assert "new&one" in site.ctl("trace", POOL, key)


def old_server_dies_on_the_way_back(world):
    site, servers = growing(world)
    move_all(site)
    site.ctl("transition", "abort", POOL, "--yes")
    wait_for(lambda: site.pool()["transition"]["phase"] == "dual-r", 60, "keys to move back")
    others = keys_at(servers[0])
    servers[1].kill()
    site.follow("LOSE_SERVER")
    return site, servers, others


@slow
@enters("LOSE_SERVER", "LOSE_INCOMING")
def test_the_way_back_ends_without_a_dead_server(world):
    site, _, others = old_server_dies_on_the_way_back(world)
    site.follow("LOSE_INCOMING")
    finish(site)
    assert set(site.ask([("GET", key) for key in others])) == {b"$1\r\nv\r\n"}


@slow
@enters("START_TARGET")
def test_the_way_back_ends_at_an_empty_server(world):
    site, servers, others = old_server_dies_on_the_way_back(world)
    printed = site.wait_text("even an empty one")
    moved = keys_at(servers[2])
    servers[1].restart()
    site.wait_text("PAUSED")
    site.follow("START_TARGET", printed)
    finish(site)
    assert site.missing() <= set(KEYS) - others - moved


@slow
@enters("DISCARD")
def test_a_new_address_has_other_keys(world):
    old, new = world.redis(2)
    site = Site(world, [old]).fill()
    new.call("SET", "foreign", "x")
    site.ctl("replace", POOL, S0, new.text)
    site.follow("DISCARD")
    site.check()
    assert keys_at(new) == set(KEYS)


@slow
@enters("GO_BACK")
def test_has_data_names_an_empty_server(world):
    old, new = world.redis(2)
    site = Site(world, [old]).fill()
    doc = {**site.doc, "servers": [site.entry(0, new)], "has_data": {S0: new.text}}
    (world.dir / "tree/pools" / POOL / "spec").write_text(json.dumps(doc))
    site.follow("GO_BACK", lambda: site.status().partition("has_data names")[2].split("\n")[0])
    site.wait_text("ABORTED")
    assert site.missing() == set()


@slow
@enters("SEE_TRANSITION")
def test_keys_that_cannot_move(world):
    site, servers = growing(world)
    servers[2].call("ACL", "SETUSER", "default", "-@scripting")
    site.repeat(lambda _: site.ask([("INCR", f"ballast-{i}") for i in range(0, 2000, 20)]))
    assert "waits for" in site.follow("SEE_TRANSITION")


def test_a_lease_of_many_days_does_not_stop_a_change(world):
    site, _ = growing(world, {"lease_ms": 2_000_000_000})
    assert 0 < site.proxy.hello()["topology"]["lease_ms"] <= 86_400_000
    finish(site)
    assert site.missing() == set()


@slow
@enters("SEE_AGENT_LOG")
def test_a_proxy_that_has_lost_its_agent(world):
    site, _ = growing(world, {"lease_ms": 1500})
    site.agent.kill()
    site.write()
    install_journal(site, "twinring-agent", site.agent)
    assert site.follow("SEE_AGENT_LOG",
                       lambda: site.ctl("status", f"--socket={site.proxy.control_path}"))


@slow
@enters("SEE_STATUS")
def test_waiting_is_interrupted(world):
    site, _ = growing(world)
    waiting = RunningCtl(world, "-s", site.environment["TWINRING_SOURCE"], "--json", "pool", "set",
                         POOL, "timeout_ms=19000", "--wait")
    site.wait_text("MOVING", read=waiting.said)
    waiting.popen.send_signal(signal.SIGINT)
    assert "MOVING" in site.follow("SEE_STATUS", waiting.said)


# --- specs ---------------------------------------------------------------------------------------

def write_by_hand(world, pool, text):
    folder = world.dir / "tree/pools" / pool
    folder.mkdir(exist_ok=True)
    (folder / ".new").write_text(text)
    (folder / ".new").rename(folder / "spec")


@enters("LAST_GOOD_SPEC", "WRITE_SPEC_AGAIN", "CORRECT_SPEC")
def test_broken_specs(world):
    server, other = world.redis(2)
    site = Site(world, [server]).fill()
    write_by_hand(world, POOL, "oops")
    site.follow("LAST_GOOD_SPEC")
    site.check()
    (world.dir / "tree/pools" / POOL / "spec").unlink()
    site.find("WRITE_SPEC_AGAIN", site.log)
    site.follow("WRITE_SPEC_AGAIN")
    site.check()
    write_by_hand(world, "a;b", "oops")
    good = json.dumps({**site.doc, "servers": [other.text + ":1 s"]})
    site.follow("CORRECT_SPEC", FILE=site.file("good.json", good))
    site.check()


@slow
def test_a_name_that_looks_like_an_option(world):
    site = Site(world, world.memcached(2), "memcached", nanny=True)
    site.ctl("expand", "--wait", "--", POOL, world.memcached(1)[0].text, "-x")
    site.ctl("server", "eject", "--", POOL, "-x")
    command = site.wait_text("to use it again: ").partition("to use it again: ")[2].split("\n")[0]
    assert site.shell(command).returncode == 0
    site.check()


@enters("INIT", "BETTER_HASH", "MAKE_CACHE", "ADD_DNS_POOL")
def test_first_steps(world):
    operator = Operator(world, f"file:{world.dir / 'tree'}")
    cache, store = world.memcached(1)[0], world.redis(1)[0]

    def shown(pool):
        return json.loads(operator.ctl("pool", "show", pool, "--json"))["spec"]
    (world.dir / "tree").mkdir()
    operator.follow("INIT", operator.ctl("status", expect=None))
    printed = operator.ctl("pool", "add", POOL, f'servers=["{cache.text}:1 s"]')
    operator.follow("BETTER_HASH", printed)
    assert shown(POOL)["hash"] == "murmur"
    path = world.dir / "import.yml"
    path.write_text(f"a&b:\n  listen: 127.0.0.1:22122\n  redis: true\n  servers:\n"
                    f"   - {store.text}:1 s\n")
    operator.follow("MAKE_CACHE", operator.ctl("import", path))
    assert shown("a&b")["mode"] == "cache"
    options = {"dns": {"srv": SERVICE}}
    path.write_text(json.dumps({"listeners": [{"listen": "127.0.0.1:22123", "pool": "d s"}],
                                "pools": {"d s": options}}))
    printed = operator.ctl("import", path, expect=None)
    path.write_text(json.dumps(options))
    operator.follow("ADD_DNS_POOL", printed, FILE=path)
    assert shown("d s")["dns"]["srv"] == SERVICE


@slow
@needs_root
@enters("CONFIRM_SHRINK", "FOLLOW_DNS")
def test_servers_from_dns(world):
    pods = Pods(world, 3)
    pods.scale(3)
    fleet = Fleet(world, pods, transition="instant")
    operator = Operator(world, f"file:{fleet.tree}", pods.dns.run)
    fleet.wait_servers(3)
    pods.scale(1)
    operator.follow("CONFIRM_SHRINK")
    fleet.wait_servers(1)
    write_by_hand(world, "p", json.dumps({**fleet.read("spec"), "timeout_ms": 18000}))
    operator.wait_text("18000", read=lambda: operator.ctl("log"))
    write_by_hand(world, "p", "oops")
    operator.follow("FOLLOW_DNS", operator.ctl("pool", "rollback", "p", "--wait"), NAME=SERVICE)
    assert fleet.read("spec")["dns"]["srv"] == SERVICE
    operator.wait_well()


# --- hosts ---------------------------------------------------------------------------------------

def two_hosts(world):
    site = Site(world, world.redis(2)).fill()
    agent, proxy = site.add_host("web2", coordinator=False)
    site.wait_text("2 proxies on 2 hosts, all up to date")
    return site, agent, proxy


def follow_restart(site, name, unit, process):
    assert list(env.ROOT.glob(f"deploy/**/{unit}.service"))
    site.install("systemctl", f'[ "$*" = "restart {unit}" ]')
    site.follow(name)
    process.stop()
    process.launch()
    site.check()


@pytest.mark.short_timeouts
@enters("DEREGISTER")
def test_a_host_that_is_gone(world):
    site, agent, proxy = two_hosts(world)
    agent.kill()
    proxy.kill()
    site.follow("DEREGISTER")
    site.check()


@slow
@enters("LEAVE")
def test_a_host_that_holds_up_a_change(world):
    site, agent, proxy = two_hosts(world)
    proxy.pause()
    site.ctl("expand", POOL, world.redis(1)[0].text, "new")
    site.install_agent(agent)
    printed = site.wait_text("--leave", read=site.transition_status)
    proxy.kill()
    site.follow("LEAVE", printed)
    site.check()


@slow
@enters("RESTART_PROXY", "FORGET_KILLED_PROXY")
def test_a_killed_proxy(world):
    site, _, proxy = two_hosts(world)
    proxy.kill()
    follow_restart(site, "RESTART_PROXY", "twinring-proxy", proxy)
    proxy.kill()
    site.follow("FORGET_KILLED_PROXY")
    site.check()


@slow
@enters("FORGET_STOPPED_PROXY")
def test_a_stopped_proxy(world):
    site, agent, proxy = two_hosts(world)
    proxy.stop()
    follow_restart(site, "FORGET_STOPPED_PROXY", "twinring-agent", agent)
