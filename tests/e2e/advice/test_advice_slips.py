"""Slips at the command line: what twinringctl prints leads to what was meant."""

import contextlib
import json
import os
import pty
import re
import shlex
import subprocess

import pytest

from harness import env
from harness.checkers.advice import KEYS, POOL, Operator, Site, enters, keys_at, server_name
from harness.clients.wire import bulk
from harness.env import wait_for
from harness.faults import mounts
from harness.processes.agent import Agent, FollowingProxy, Plane
from harness.processes.ctl_tree import FAILED, REFUSED, USAGE, Tree
from harness.processes.zookeeper import Ensemble

QUICK = {"interval_ms": 500, "timeout_ms": 500, "fall": 3, "rise": 1}
slow = pytest.mark.slow


@pytest.fixture
def operator(world):
    made = Operator(world, f"file:{world.dir / 'tree'}")
    made.ctl("init")
    return made


@pytest.fixture
def addresses(world, operator):
    """Four servers that are not in the pool `p`, which has the server s2."""
    first, *others = (server.text for server in world.memcached(5))
    operator.ctl("pool", "add", "p", f"servers=[{first} s2]")
    return others


def servers_of(operator, pool="p"):
    """{address: name} in the spec."""
    shown = json.loads(operator.ctl("pool", "show", pool, "--json"))["spec"]["servers"]
    return {f"{s['host']}:{s['port']}": s.get("name") for s in shown}


def at_terminal(operator, answer, *words):
    """(exit status, all that the terminal shows)"""
    ours, theirs = pty.openpty()
    os.write(ours, answer.encode())
    status = subprocess.run(["twinringctl", *words], stdin=theirs, stdout=theirs, stderr=theirs,
                            env=operator.environment, timeout=env.patience(30)).returncode
    os.close(theirs)
    shown = b""
    with contextlib.suppress(OSError):
        while more := os.read(ours, 4096):
            shown += more
    os.close(ours)
    return status, shown.decode().replace("\r", "")


# --- an address in place of a name ---------------------------------------------------------------

@slow
@enters("UNDO_EXPAND", "ADD_EACH_ADDRESS")
def test_two_addresses_in_a_store(world):
    first, a, b = world.redis(3)
    site = Site(world, [first], hash="murmur").fill()
    said = site.ctl("expand", POOL, a.text, b.text)
    assert f"{b.text} becomes the NAME of the server at {a.text}" in said
    wait_for(lambda: keys_at(a), 60, "keys to move")
    site.follow("UNDO_EXPAND", said)
    assert servers_of(site, POOL) == {first.text: server_name(0)}
    site.follow("ADD_EACH_ADDRESS", said, around="{} --wait")
    assert keys_at(a) and keys_at(b)
    site.check()


def test_two_addresses_in_a_script(operator, addresses):
    a, b = addresses[:2]
    said = operator.ctl("expand", "p", a, b)
    assert servers_of(operator)[a] == b
    operator.follow("UNDO_EXPAND", said)
    operator.follow("ADD_EACH_ADDRESS", said)
    assert list(servers_of(operator).items())[1:] == [(a, "s3"), (b, "s4")]


@pytest.mark.parametrize("typed,status,meant", [
    ("{0}", USAGE, "s3"),
    ("{0} {1} {2}", USAGE, "s3 s4 s5"),
    ("{0},{1}", USAGE, "s3 s4"),
    ("{0}, {1}", USAGE, "s3 s4"),
    ("{0} s3 {1}", USAGE, "s3 s4"),
    ("east {0} west {1}", USAGE, "east west"),
    ("{0}:2 {1}:2 {2} {3} --dry-run", 0, "s3 s4 s5 s6"),
    ("{0} east {1} {2} --dry-run", 0, "east s3 s4"),
])
def test_other_ways_to_list_addresses(operator, addresses, typed, status, meant):
    said = operator.ctl("expand", "p", *typed.format(*addresses).split(), expect=status)
    assert len(servers_of(operator)) == 1 and "To undo" not in said
    operator.follow("ADD_EACH_ADDRESS", said)
    assert list(servers_of(operator).items())[1:] == list(zip(addresses, meant.split()))


def test_a_server_may_have_its_own_address_as_name(operator, addresses):
    a, b = addresses[:2]
    for words in (["expand", "p", f"{a}:2", a, b, "b"], ["server", "rename", "p", "b", b]):
        status, shown = at_terminal(operator, "n\n", *words)
        assert status == 0 and "NAME" not in shown, shown


def test_a_person_is_asked_first(operator, addresses):
    a, b, c, d = addresses
    for answer in ("n\n", "\n", "\x04"):
        status, shown = at_terminal(operator, answer, "expand", "p", a, b)
        assert status == REFUSED and "[y/N]" in shown and len(servers_of(operator)) == 1, shown
    operator.follow("ADD_EACH_ADDRESS", shown)
    assert {a, b} < set(servers_of(operator))
    assert at_terminal(operator, "n\n", "server", "rename", "p", "s2", c)[0] == REFUSED
    assert at_terminal(operator, "y\n", "expand", "p", c, "old:1")[0] == 0
    status, shown = at_terminal(operator, "n\n", "expand", "p", d, "old:2", "--yes")
    assert status == 0 and "[y/N]" not in shown
    assert list(servers_of(operator).values())[-2:] == ["old:1", "old:2"]
    assert "confirm_shrink_to" not in operator.ctl("pool", "show", "p")


@slow
@enters("UNDO_RENAME", "NEW_ADDRESS")
def test_rename_in_place_of_replace(world):
    first, second, new = world.redis(3)
    site = Site(world, [first, second], hash="murmur").fill()
    said = site.ctl("server", "rename", POOL, server_name(0), new.text)
    site.wait_text(new.text, read=lambda: site.ctl("servers"))
    site.follow("UNDO_RENAME", said)
    site.follow("NEW_ADDRESS", said, around="{} --wait")
    assert servers_of(site, POOL) == {new.text: server_name(0), second.text: server_name(1)}
    assert keys_at(new)
    site.check()


@pytest.mark.parametrize("typed", ["shrink p {0}", "replace p {0} {1}", "reweight p {0} 2",
                                   "server eject p {0}", "replica add p {0} {1}"])
def test_the_name_of_an_address_is_told(operator, addresses, typed):
    words = typed.format(*servers_of(operator), addresses[0]).split()
    assert "the server at that address is named 's2'" in operator.ctl(*words, expect=REFUSED)


def test_promote_tells_the_name_of_an_address(world):
    [server] = world.redis(1)
    said = Site(world, [server]).fill().ctl("promote", POOL, server.text, expect=REFUSED)
    assert f"is named '{server_name(0)}'" in said


# --- unknown commands ----------------------------------------------------------------------------

@pytest.mark.parametrize("typed,meant", [
    ("pool create", "pool add"), ("pool new", "pool add"), ("create pool", "pool add"),
    ("pool delete", "pool remove"), ("pool rm", "pool remove"), ("delete pool", "pool remove"),
    ("pool get", "pool show"), ("pool edit", "pool set"), ("pools", "pool list"),
    ("list pools", "pool list"), ("pol add", "pool add"), ("pool\u00a0add", "pool add"),
    ("pool status", "status"), ("server delete", "shrink"), ("server create", "expand"),
    ("add server", "expand"), ("server list", "servers"), ("server replace", "replace"),
    ("replica delete", "replica remove"), ("route create", "route set"),
    ("route delete", "route remove"), ("transition cancel", "transition abort"),
    ("agent remove", "agent deregister"), ("pool remov", "pool remove"), ("stats", "status"),
])
def test_the_words_of_other_tools(operator, typed, meant):
    assert f"did you mean '{meant}'?" in operator.ctl(*typed.split(" "), "--json", expect=USAGE)
    assert operator.ctl(*meant.split(), "--help").startswith(f"usage: twinringctl {meant}")


def test_no_guess_is_better_than_a_wrong_one(operator):
    said = operator.ctl("pool", "flush", "p", expect=USAGE)
    assert "did you mean" not in said and "'pool add', 'pool remove'" in said


# --- lists ---------------------------------------------------------------------------------------

@pytest.mark.parametrize("typed,names", [
    ("servers={0}", [None]),
    ("servers={0},{1}", [None, None]),
    ("servers={0}, {1}", [None, None]),
    ("servers={0} {1}", [None, None]),
    ("servers='{0} {1}'", [None, None]),
    ("servers=[{0}, {1}]", [None, None]),
    ("servers='{0}:1 a, {1}:1 b'", ["a", "b"]),
    ("{0} a {1} b", ["a", "b"]),
])
@pytest.mark.parametrize("command", ["add q", "set p"])
def test_servers_without_brackets(operator, addresses, command, typed, names):
    verb, pool = command.split()
    done = operator.shell(f"twinringctl pool {verb} {pool} {typed.format(*addresses)}")
    assert done.returncode in (USAGE, REFUSED), done.stdout
    right = re.search(r"Write (.*)", done.stdout)[1]
    done = operator.shell(f"twinringctl pool {verb} {pool} {right} confirm_shrink_to={len(names)}")
    assert done.returncode == 0, done.stdout
    assert servers_of(operator, pool) == dict(zip(addresses, names))


def test_other_lists_without_brackets(operator):
    for key, value in (("servers", "[::1]:1,[::1]:2"), ("sentinels", "127.0.0.1:1,127.0.0.1:2")):
        said = operator.ctl("pool", "add", "p", "protocol=redis", f"{key}={value}", expect=REFUSED)
        [right] = shlex.split(re.search(r"Write (.*)", said)[1])
        assert right == f"{key}={json.dumps(value.split(','))}"
    said = operator.ctl("pool", "add", "p", "servers=me:s3cret@127.0.0.1:1", expect=REFUSED)
    assert "brackets" in said and "s3cret" not in said
    done = operator.shell("twinringctl pool add p servers=$'\\xff':1,127.0.0.1:2")
    assert "UTF-8" in done.stdout and "Write" not in done.stdout


# --- the protocol --------------------------------------------------------------------------------

def start(world, operator):
    agent = world.add(Agent(world.dir, "agent", operator.environment["TWINRING_SOURCE"],
                            nanny=True)).launch()
    return world.add(FollowingProxy(world.dir, "proxy", agent.run_dir, [POOL], threads=1)).launch()


def wait_for_redis(operator, proxy):
    def works():
        with proxy.raw() as c:
            assert set(c.resp_all([("SET", key, "v") for key in KEYS])) == {b"+OK\r\n"}
            return c.resp("GET", KEYS[0]) == bulk(b"v")
    wait_for(works, 60, "the pool to serve Redis clients")
    operator.wait_well()
    spec = json.loads(operator.ctl("pool", "show", POOL, "--json"))["spec"]
    assert (spec["mode"], spec["on_error"], spec.get("gutter_ms", 0)) == ("storage", "error", 0)


@enters("SPEAK_REDIS")
def test_pool_add_recognises_redis(world, operator):
    a, b = world.redis(2)
    said = operator.ctl("pool", "add", POOL, f"servers=[{a.text}, {b.text}]")
    assert said.count("is a Redis server, but the pool's protocol is memcached") == 2
    operator.follow("SPEAK_REDIS", said)
    wait_for_redis(operator, start(world, operator))


@slow
def test_status_recognises_redis(world, operator):
    """Nothing that the pool has done as memcached's costs the servers a key."""
    servers = world.redis(2)
    for server in servers:
        server.call("SET", "mine", "v")
    operator.ctl("pool", "add", POOL, "protocol=memcached", f"health={json.dumps(QUICK)}",
                 f"servers={json.dumps([s.text for s in servers])}")
    proxy = start(world, operator)
    operator.wait_text("abstains")  # all of its servers fail
    operator.follow("SPEAK_REDIS")
    wait_for_redis(operator, proxy)
    assert [server.call("GET", "mine") for server in servers] == 2 * [bulk(b"v")]


def test_status_names_the_protocol_of_an_ejected_server(world):
    site = Site(world, [*world.memcached(2), *world.redis(1)], "memcached", nanny=True,
                health=QUICK)
    assert "start it again" not in site.wait_text("is out since", "protocol=redis")


def test_status_names_the_protocol_of_a_redis_pool(world):
    site = Site(world, world.memcached(1), "redis", nanny=True, health=QUICK)
    site.wait_text("check the pool's `protocol`")


def test_a_password_does_not_hide_redis(world, operator):
    [redis], [memcached] = world.redis(1, password="secret"), world.memcached(1)
    assert "protocol=redis" in operator.ctl("pool", "add", "p", f"servers=[{redis.text}]")
    assert "protocol" not in operator.ctl("pool", "add", "q", f"servers=[{memcached.text}]")
    said = operator.ctl("pool", "add", "r", f"servers=[{memcached.text}, {redis.text}]")
    assert "is a Redis server" in said and "protocol=redis" not in said


@pytest.mark.parametrize("protocol,other", [("memcached", "Redis"), ("redis", "memcached")])
def test_a_new_server_of_the_other_kind(world, protocol, other):
    site = Site(world, world.servers(protocol, 1), protocol).fill()
    [new] = world.servers(other.lower(), 1)
    for words in (["expand", POOL, new.text, "new"], ["replace", POOL, server_name(0), new.text]):
        said = site.ctl(*words, "--dry-run")
        assert f"is a {other} server" in said and "does not answer" not in said


# --- a tree without room -------------------------------------------------------------------------

def test_a_full_quota(world):
    ensemble = world.add(Ensemble(world.dir, "zk", options=["enforceQuota=true"])).launch()
    plane = Plane(world, ensemble)
    tree, root = Tree(world, plane.source), plane.client("")
    words = ["protocol=memcached", f"servers=[{world.memcached(1)[0].text}]"]
    tree("pool", "add", "p", *words)
    quota = f"/zookeeper/quota{plane.chroot}"
    root.create(f"{quota}/zookeeper_limits", b"count=-1,bytes=-1=;byteHardLimit=1;countHardLimit=1",
                makepath=True)
    root.create(f"{quota}/zookeeper_stats", b"count=0,bytes=0")
    for command in (["pool", "add", "q", *words], ["pool", "set", "p", "timeout_ms=12345"]):
        said = tree.err(*command, expect=FAILED)
        assert "quota" in said and not re.search("permission|closed|connection", said), said
    agent = plane.agent_unstarted().begin()
    wait_for(lambda: "the quota is full" in agent.log(), 30, "the agent to say so")
    root.set(f"{quota}/zookeeper_limits", b"count=-1,bytes=-1")
    root.stop()
    tree("pool", "add", "q", *words)
    plane.wait_status("ok", "q", seconds=60)
    assert "no permission" not in agent.log()


@pytest.mark.skipif(not mounts.available(), reason="needs a mount namespace")
def test_a_full_disk(world):
    disk = world.dir / "disk"
    disk.mkdir()
    with contextlib.closing(mounts.Mounts(disks=[(disk, 65536)])) as small:
        operator = Operator(world, f"file:{disk}/tree", small.run)
        operator.ctl("init")
        operator.shell(f"cat /dev/zero > {disk}/filler")
        said = operator.ctl("pool", "add", "p", "protocol=memcached", "servers=[127.0.0.1:1]",
                            expect=FAILED)
    assert "disk is full" in said and "connection" not in said
