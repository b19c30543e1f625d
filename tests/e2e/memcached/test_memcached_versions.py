"""Ring changes with memcached of other versions and options, and with keys of any bytes."""

import base64
import json
import re
import subprocess
import time

import pytest

from harness.checkers.diff import same
from harness.clients.binary import Binary, request, store
from harness.env import scaled, wait_for
from harness.faults.memcached_versions import OtherVersion
from harness.processes import agent as agents
from harness.processes.agent import spec
from harness.processes.proxy import pool
from memcached_walk import MOVING_META, Moving, no_cas

CTL = agents.AGENT.with_name("twinringctl")
PLAIN = [b"k%d" % i for i in range(200)]
ODD = [form % i for i in range(40) for form in (
    b"%d user name", b"%d\r\nflush_all\r\n", b"\0%d\0", b"%d\t\xff%%20", b"%186d")]


def other_versions(world, count, version, **options):
    return [world.add(OtherVersion(s, version, **options)) for s in world.memcached(count)]


def held(server, keys):
    """The keys of these that the server itself has."""
    with Binary(getattr(server, "server", server).addr) as c:
        return {key for key in keys if c.get(key) is not None}


class Cache:
    """A pool on the first `count` servers, with one agent and its proxy."""

    def __init__(self, plane, servers, count, **options):
        self.plane, self.servers = plane, servers
        plane.set_spec(spec("memcached", servers[:count], transition="two_ring", **options))
        self.proxy = plane.proxy(plane.agent())
        plane.wait_status("ok")

    def ctl(self, *args, stderr=True):
        """What the command says."""
        done = subprocess.run([CTL, "--source", self.plane.source, *args], text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=scaled(60))
        assert done.returncode == 0, done
        return done.stderr + done.stdout if stderr else done.stdout

    def expand(self, *options):
        return self.ctl("expand", "p", self.servers[2].text, "s2", *options)

    def wait_phase(self, phase):
        wait_for(lambda: (self.plane.state().get("transition") or {}).get("phase") == phase,
                 scaled(30), f"phase {phase}")

    def wait_end(self, what="transition done", count=1):
        wait_for(lambda: len(self.plane.decided(what)) == count, scaled(40), what, every=0.1)

    def write(self, keys, value):
        with Binary(self.proxy.addr("p")) as c:
            for key in keys:
                assert c.ask(store("set", key, value)).status == 0

    def read(self, keys):
        with Binary(self.proxy.addr("p")) as c:
            return [c.get(key) for key in keys]


@pytest.mark.parametrize("version", ["1.6.10", "1.6.43"])
def test_keys_of_any_bytes_are_moved_and_swept(world, plane, version):
    servers = other_versions(world, 3, version, locked=1)
    cache, keys = Cache(plane, servers, 2), PLAIN + ODD
    cache.write(keys, b"v")
    assert "cannot list" not in cache.expand()
    cache.wait_end()
    old, new = held(servers[0], keys) | held(servers[1], keys), held(servers[2], keys)
    assert old | new == set(keys) and not old & new
    assert len(new & set(ODD)) > len(ODD) / 6
    assert cache.read(keys) == [b"v"] * len(keys)


def test_a_moved_key_is_returned_in_the_form_that_it_was_written_in(world, plane):
    servers = world.memcached(3)
    cache = Cache(plane, servers, 2)
    text = ["schlüssel%d".encode() % i for i in range(30)]
    encoded = [base64.b64encode("clé%d".encode() % i) for i in range(30)]
    names = [(key, b"") for key in text] + [(key, b" b") for key in encoded]
    with cache.proxy.raw() as c:
        for key, b in names:
            assert c.mc(b"ms %s 1%s\r\nv\r\n" % (key, b)) == b"HD\r\n"
        cache.expand()
        cache.wait_phase("drain")
    with servers[2].raw() as c:
        got = [(c.mc(b"mg %s k%s\r\n" % name), b"HD k%s%s\r\n" % name) for name in names]
    found = [pair for pair in got if not pair[0].startswith(b"EN")]
    assert len(found) > 10 and all(said == right for said, right in found), found


@pytest.mark.parametrize("protocols", ["auto", pytest.param("ascii", marks=pytest.mark.slow)])
def test_keys_that_only_binary_can_name_are_moved_and_swept(world, plane, protocols):
    """They are too long for base64. A new server that speaks no binary does not stop the change."""
    servers = world.memcached(1) + world.memcached(1, options=["-B", protocols])
    cache, keys = Cache(plane, servers, 1), [b"\n%249d" % i for i in range(40)]
    with Binary(servers[0].addr) as c:
        for key in keys:
            c.set(key, key + b"!", flags=7, exptime=5000)
    cache.ctl("expand", "p", servers[1].text, "s1")
    cache.wait_phase("drain")
    left = wait_for(lambda: (h := held(servers[0], keys)) != set(keys) and h, scaled(20), "a sweep")
    if protocols == "ascii":
        return
    moved = held(servers[1], keys)
    assert len(moved) > 5 and moved | left == set(keys)
    wait_for(lambda: not moved & held(servers[0], keys), scaled(20), "the whole sweep")
    with Binary(servers[1].addr) as c:
        for key in moved:
            got = c.ask(request("get", key))
            assert (got.extras, got.value) == (b"\0\0\0\7", key + b"!")
    with servers[1].raw() as c:
        listed = c.send(b"lru_crawler metadump hash\r\n").until(b"END\r\n")
    ends = [int(end) - time.time() for end in re.findall(rb" exp=(-?\d+)", listed)]
    assert len(ends) == len(moved) and all(4800 < end < 5010 for end in ends)


def test_the_proxy_promotes_keys_with_blanks(world):
    moving = Moving(world)
    both = [moving.one, moving.moving]
    asked = [(before, question) for before in (b"", b"ms KEY 2 F3 b\r\n10\r\n")
             for question in MOVING_META if b"N30" not in question
             and question.count(b" ") < 17]  # with `b` it would have more flags than `ms` takes
    blanks = (f"a key {i}" for i in range(10000))
    keys = [base64.b64encode(key.encode()) for key, _ in zip(
        (k for k in blanks
         if moving.control.call("route.trace", pool="p", key=k)["route"]["moves"]), asked)]
    assert len(keys) == len(asked)
    for key, (before, _) in zip(keys, asked):
        if before:
            same(both, before.replace(b"KEY", key))
    moving.push("hold")
    moving.push("dual")
    for key, (_, question) in zip(keys, asked):
        for text in (question.replace(b"\r\n", b" b\r\n", 1), b"mg KEY v f b\r\n"):
            same(both, text.replace(b"KEY", key), normal=no_cas)


def test_a_miss_leaves_no_lease_where_md_cannot_compare(world):
    """A lease that stayed would refuse `add`, and be an empty value after the change."""
    servers = other_versions(world, 2, "1.6.10")
    old = pool("memcached", servers[:1], cas_tags=True)
    proxy = world.proxy({"p": old})
    rules = {"phase": "dual", "mode": "cache", "promote": True, "lease_ms": 0,
             "next": pool("memcached", servers, cas_tags=True)}
    world.add(proxy.control()).call("topology.apply", lineage="l", epoch=1, step=1, version=1,
                                    pools={"p": old}, transitions={"p": rules})
    keys = PLAIN[:30] + ODD[:30]
    with Binary(proxy.addr("p")) as c:
        assert [c.get(key) for key in keys] == [None] * len(keys)
    assert "md" in servers[1].verbs and not held(servers[1], keys)
    with proxy.raw() as c:
        for key in PLAIN[:30]:
            assert c.mc(b"add %s 0 0 1\r\nv\r\n" % key) == b"STORED\r\n"


def test_the_proxy_lists_the_keys_of_old_and_new_servers(world):
    servers = world.memcached(1) + other_versions(world, 2, "1.6.43")
    with world.proxy({"p": pool("memcached", servers)}).raw() as c:
        assert c.mc(b"lru_crawler metadump hash\r\n") == b"END\r\n"
        for key in PLAIN:
            assert c.mc_set(key, b"v") == b"STORED\r\n"
        servers[1].locked = 1
        assert c.mc(b"lru_crawler metadump hash\r\n") == b"ERROR locked try again later\r\n"
        c.send(b"lru_crawler metadump hash\r\n")
        lines = c.until(b"END\r\n").split(b"\n")[:-2]
    assert sorted(line.split()[0] for line in lines) == sorted(b"key=" + key for key in PLAIN)


def test_value_max_does_not_keep_a_value_from_moving(world, plane):
    servers = world.memcached(3, options=["-I", "4m"])
    cache = Cache(plane, servers, 2, moving={"value_max": "1k"})
    value = b"x" * 2_000_000
    cache.write(PLAIN[:12], value)
    cache.expand()
    cache.wait_phase("drain")
    assert held(servers[2], PLAIN[:12]) and cache.read(PLAIN[:12]) == [value] * 12


# --- servers that cannot list their keys, or have no cas ------------------------------------------

def limited(world, kind):
    if kind == "1.5.22":
        return other_versions(world, 3, kind)
    return world.memcached(3, options=kind.split())


@pytest.mark.parametrize("kind", ["-X", pytest.param("1.5.22", marks=pytest.mark.slow)])
def test_servers_that_cannot_list_are_emptied_before_they_get_keys_back(world, plane, kind):
    servers = limited(world, kind)
    cache = Cache(plane, servers, 2)
    cache.write(PLAIN, b"old")
    said = cache.expand()
    assert "become misses" in said and "an ejection gives them keys: s0, s1" in said
    assert "ALL their keys" not in said
    cache.wait_end()
    cache.write(PLAIN, b"new")
    moved = held(servers[2], PLAIN)
    assert moved and len(held(servers[0], PLAIN) | held(servers[1], PLAIN)) == len(PLAIN)
    cost = json.loads(cache.ctl("shrink", "p", "s2", "--dry-run", "--json", stderr=False))["cost"]
    assert cost["emptied"] == ["s0", "s1"]
    assert "ALL their keys become misses: s0, s1" in cache.ctl("shrink", "p", "s2")
    cache.wait_phase("drain")
    assert set(cache.read(PLAIN)) <= {b"new", None}
    if kind == "1.5.22":
        assert not {"mg", "ms", "md"} & (servers[0].verbs | servers[2].verbs)


@pytest.mark.slow
@pytest.mark.parametrize("how", ["dies", "by hand"])
def test_servers_that_cannot_list_are_emptied_before_they_take_over(world, plane, how):
    servers = limited(world, "-X")
    cache = Cache(plane, servers, 2)
    cache.write(PLAIN, b"old")
    cache.expand()
    cache.wait_end()
    cache.write(PLAIN, b"new")
    if how == "dies":
        plane.agents(3, nanny=True)
        servers[2].kill()
    else:
        assert "ALL their keys become misses: s0, s1" in cache.ctl("server", "eject", "p", "s2")
    wait_for(lambda: "s2" not in cache.proxy.ring(), scaled(30), "s2 to be out", every=0.1)
    assert set(cache.read(PLAIN)) <= {b"new", None}
    if how == "dies":  # the others have its keys already
        assert "ALL their keys" not in cache.ctl("shrink", "p", "s2", "--dry-run")


@pytest.mark.parametrize("kind", ["-X", "-C"])
def test_an_abort_brings_back_no_old_value(world, plane, kind):
    cache = Cache(plane, limited(world, kind), 2)
    cache.write(PLAIN + ODD, b"old")
    cache.expand()
    cache.wait_phase("drain")
    cache.ctl("transition", "pause", "p")  # or the change would end in 5 s
    cache.write(PLAIN + ODD, b"new")
    said = cache.ctl("transition", "abort", "p")
    assert {"-X": "leave them become misses: s2", "-C": "No key is moved"}[kind] in said
    assert "ALL their keys" not in said
    cache.wait_phase("drain-r")
    got = cache.read(PLAIN + ODD)
    assert set(got) == {b"new", None} and got.count(b"new") > len(got) / 2


def test_servers_without_cas_are_swept_and_keep_their_other_keys(world, plane):
    servers = limited(world, "-C")
    cache, keys = Cache(plane, servers, 2), PLAIN + ODD
    cache.write(keys, b"old")
    said = cache.expand()
    assert "have no cas or no meta commands: s0, s1, s2" in said and "flushed" not in said
    cache.wait_end()
    stayed = held(servers[0], keys) | held(servers[1], keys)
    cache.write(keys, b"new")
    assert len(stayed) > len(keys) / 2 and stayed == set(keys) - held(servers[2], keys)


def test_a_server_that_can_be_neither_listed_nor_emptied_gets_no_keys(world, plane):
    cache = Cache(plane, limited(world, "-X -F"), 3)
    cache.write(PLAIN, b"v")
    cache.ctl("shrink", "p", "s2")
    wait_for(lambda: "restart it without -F" in json.dumps(plane.status()), scaled(20), "the cause")
    assert plane.state()["transition"]["phase"] == "prepare"
    assert cache.read(PLAIN) == [b"v"] * len(PLAIN)
