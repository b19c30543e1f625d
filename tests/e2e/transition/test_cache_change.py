"""A cache changes its ring: it loses no key because it is large, and a time limit costs misses,
never old values. A slow pace stands for a large cache."""

import collections
import re
import signal
import subprocess
import threading

import pytest

from harness import env
from harness.clients.wire import command
from harness.env import scaled, wait_for
from harness.processes.agent import spec

PROTOCOLS = ["memcached", "redis"]
# The drain of memcached alone takes 5 s.
MOSTLY_REDIS = [pytest.param("memcached", marks=pytest.mark.slow), "redis"]
KEYS = 1200
BATCH = 50
HEALTH = {"interval_ms": 1000, "timeout_ms": 1000, "fall": 3, "rise": 3}


class Cache:
    """Three servers with KEYS keys of the value "old", and a fourth one that may join."""

    def __init__(self, world, plane, protocol, **moving):
        self.plane, self.protocol, self.moving = plane, protocol, moving
        self.servers = world.redis(4) if protocol == "redis" else world.memcached(4)
        self.count, self.pins = 3, {}
        self.set()
        self.agent = plane.agent(nanny=True, session_timeout_ms=4000)
        self.proxy = plane.proxy(self.agent)
        plane.wait_status("ok")
        self.write(b"old")

    def set(self, count=None, **moving):
        self.count = count or self.count
        self.moving.update(moving)
        self.plane.set_spec(spec(self.protocol, self.servers[:self.count], transition="two_ring",
                                 health=HEALTH, moving=self.moving, pins=self.pins))

    def ctl(self, *args, code=0):
        done = subprocess.run([env.ROOT / "build" / env.BUILD / "twinringctl", "--source",
                               self.plane.source, *args], capture_output=True, text=True,
                              timeout=scaled(20))
        assert done.returncode == code, (args, done.stdout, done.stderr)
        return done.stdout + done.stderr

    def ask(self, at, requests):
        """The replies. It sends BATCH requests at a time."""
        replies = []
        with at.raw() as c:
            reply = c.resp_raw if self.protocol == "redis" else c.mc
            for first in range(0, len(requests), BATCH):
                batch = requests[first:first + BATCH]
                c.send(b"".join(batch))
                replies += [reply() for _ in batch]
        return replies

    def write(self, value, keys=range(KEYS)):
        if self.protocol == "redis":
            requests, stored = [command("SET", f"k{i}", value) for i in keys], b"+OK\r\n"
        else:
            requests = [b"set k%d 0 0 %d\r\n%s\r\n" % (i, len(value), value) for i in keys]
            stored = b"STORED\r\n"
        assert set(self.ask(self.proxy, requests)) == {stored}

    def read(self, keys=range(KEYS), at=None):
        """How many reads give "old", "new", "miss" and "error"."""
        def meaning(reply):
            value = re.search(rb"\r\n(old|new)\r\n", reply)
            if value:
                return value[1].decode()
            return "miss" if reply in (b"$-1\r\n", b"END\r\n") else "error"

        requests = [command("GET", f"k{i}") if self.protocol == "redis" else b"get k%d\r\n" % i
                    for i in keys]
        return collections.Counter(map(meaning, self.ask(at or self.proxy, requests)))

    def old_copies(self):
        return sum(self.read(at=s)["old"] for s in self.servers[:3])

    def phase(self):
        return (self.plane.state().get("transition") or {}).get("phase", "stable")

    def wait_phase(self, phase):
        wait_for(lambda: self.phase() == phase, scaled(40), f"phase {phase}", every=0.05)

    def wait_log(self, what, count=1):
        wait_for(lambda: len(self.plane.decided(what)) >= count, scaled(60), what, every=0.1)
        return self.plane.decided(what)[-1]["why"]

    def wait_job(self, kind):
        def job():
            return (self.plane.status().get("transition") or {}).get("job") or {}
        wait_for(lambda: job().get("kind") == kind and job().get("scanned"), scaled(20), kind)

    def grow_and_skip_the_move(self):
        """Ends in drain, with old copies of most moving keys at their sources."""
        self.set(4, keys_per_s=1, scrub_keys_per_s=1)
        self.wait_phase("dual")
        self.wait_job("move")
        self.ctl("transition", "skip", "p", "--yes")
        self.wait_phase("drain")
        self.wait_job("scrub-sources")

    def grow_and_skip_all(self):
        """Ends at rest. Every key is "new" then, and the first three servers have old copies."""
        self.grow_and_skip_the_move()
        self.ctl("transition", "skip", "p", "--yes")
        self.wait_log("transition done")
        wait_for(lambda: not self.proxy.shown().get("transitions"), scaled(10), "the new ring")
        self.write(b"new")
        assert self.old_copies() > KEYS // 10
        assert self.plane.state()["unswept"]

    def eject_the_new_server(self):
        """Returns what clients read when others have its keys. None reads an old value before."""
        self.servers[3].kill()
        seen = collections.Counter()

        def taken_over():
            seen.update(self.read(range(0, KEYS, 10)))
            return self.proxy.ring() == {"s0", "s1", "s2"}
        wait_for(taken_over, scaled(40), "the ejection", every=0.2)
        assert not seen["old"], seen
        return self.read()


def given_up(cache):
    return int(re.match(r"about (\d+) keys were not moved", cache.wait_log("keys given up"))[1])


@pytest.mark.parametrize("protocol", MOSTLY_REDIS)
def test_move_and_sweep_outlast_dual_max_ms_while_they_make_progress(world, plane, protocol):
    cache = Cache(world, plane, protocol, keys_per_s=20, scrub_keys_per_s=15, dual_max_ms=2500)
    cache.set(4)
    cache.wait_log("transition done")
    steps = {e["why"].split(":")[0]: e for e in plane.decided("step")}
    assert steps["dual > drain"]["time"] - steps["hold > dual"]["time"] > 2500
    assert steps["dual > drain"]["why"].endswith("all keys are moved")
    assert cache.read() == {"old": KEYS}
    assert sum(cache.read(at=s)["old"] for s in cache.servers) == KEYS
    assert not plane.decided("keys given up") and not plane.decided("sweep unfinished")
    assert "unswept" not in plane.state()


@pytest.mark.slow
def test_keys_that_are_there_already_count_as_progress(world, plane):
    """memcached keeps the keys at their sources, so on the way back the mover has none to copy."""
    cache = Cache(world, plane, "memcached", scrub_keys_per_s=1, dual_max_ms=2500)
    cache.set(4)
    cache.wait_phase("drain")
    cache.set(3, keys_per_s=60, scrub_keys_per_s=5000)
    cache.wait_phase("drain-r")
    wait_for(lambda: "drain-r" in plane.decided("step")[-1]["why"], 10, "the log")
    back, done = plane.decided("step")[-2:]
    assert done["why"].endswith("the sources have their keys back")
    assert done["time"] - back["time"] > 2500
    assert cache.read() == {"old": KEYS}


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_an_operator_gives_keys_up_and_the_log_says_how_many(world, plane, protocol):
    cache = Cache(world, plane, protocol)
    assert "no transition" in cache.ctl("transition", "skip", "p", "--yes", code=3)
    cache.set(4, keys_per_s=1)
    cache.wait_phase("dual")
    cache.wait_job("move")
    assert "twinringctl transition skip p --yes" in cache.ctl("transition", "status", "p")
    wait_for(lambda: re.search(r"about \d+ keys are not moved yet.*add --yes",
                               cache.ctl("transition", "skip", "p", code=3), re.S),
             scaled(20), "the mover to have counted the keys")
    assert cache.phase() == "dual"
    cache.ctl("transition", "skip", "p", "--yes")
    told = given_up(cache)
    wait_for(lambda: sum(cache.read(at=s)["old"] for s in cache.servers) == KEYS - told
             or cache.phase() == "stable", scaled(20), "the sweep")
    assert told > KEYS // 10 and abs(cache.read()["miss"] - told) <= 6


@pytest.mark.parametrize("protocol", MOSTLY_REDIS)
def test_a_move_that_cannot_go_on_ends_and_the_other_keys_stay(world, plane, protocol):
    cache = Cache(world, plane, protocol, dual_max_ms=2500)
    cache.pins = {"s3": "in"}  # else the move would go on without it
    cache.set(4, keys_per_s=2)
    cache.wait_phase("dual")
    cache.wait_job("move")
    cache.servers[3].kill()
    told = given_up(cache)
    cache.wait_log("transition done")
    assert any("no progress" in e["why"] for e in plane.decided("step"))
    cache.pins = {}
    cache.set()
    wait_for(lambda: cache.proxy.ring() == {"s0", "s1", "s2"} and "s3" in plane.ejected(),
             scaled(40), "the ejection")
    read = cache.read()
    assert read["old"] + read["miss"] == KEYS and read["old"] > KEYS // 2, read
    assert read["miss"] * 0.7 < told <= read["miss"]
    assert not plane.decided("emptied")


@pytest.mark.parametrize("protocol", MOSTLY_REDIS)
def test_an_unfinished_sweep_goes_on_under_the_next_coordinator(world, plane, protocol):
    cache = Cache(world, plane, protocol)
    cache.grow_and_skip_all()
    assert "server s0 may have stale copies" in cache.ctl("transition", "status", "p")
    cache.agent.stop()
    cache.set(scrub_keys_per_s=5000)
    cache.agent.launch()
    cache.wait_log("swept", 3)
    assert "unswept" not in plane.state()
    assert cache.old_copies() == 0
    assert cache.read() == {"new": KEYS}
    moved = cache.read(at=cache.servers[3])["new"]
    assert cache.eject_the_new_server() == {"new": KEYS - moved, "miss": moved}


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_an_unswept_server_is_emptied_before_it_takes_over_keys(world, plane, protocol):
    cache = Cache(world, plane, protocol)
    cache.grow_and_skip_all()
    assert cache.eject_the_new_server() == {"miss": KEYS}
    cache.wait_log("emptied", 3)
    assert "unswept" not in plane.state()


@pytest.mark.parametrize("protocol", MOSTLY_REDIS)
def test_the_next_change_gives_an_unswept_server_keys_only_without_old_copies(
        world, plane, protocol):
    cache = Cache(world, plane, protocol)
    cache.grow_and_skip_all()
    cache.set(3)
    cache.wait_phase("prepare")
    assert plane.state()["unswept"]
    cache.set(keys_per_s=5000, scrub_keys_per_s=5000)
    cache.wait_log("transition done", 2)
    assert cache.read() == {"new": KEYS}
    cache.wait_log("swept", 3)
    assert cache.read() == {"new": KEYS} and "unswept" not in plane.state()


@pytest.mark.parametrize("way", ["swept", "emptied", "source dies"])
def test_an_abort_in_drain_undoes_no_write_and_no_delete(world, plane, way):
    cache = Cache(world, plane, "redis")
    cache.grow_and_skip_the_move()
    written, deleted = range(KEYS // 2), range(KEYS // 2, KEYS)
    cache.write(b"new", written)
    with cache.proxy.raw() as c:
        c.send(b"".join(command("DEL", f"k{i}") for i in deleted))
        assert all(c.resp_raw().startswith(b":") for _ in deleted)
    assert cache.old_copies() > KEYS // 10
    cache.ctl("transition", "abort", "p", "--yes")
    wait_for(lambda: "to flush the servers" in cache.ctl("transition", "status", "p"),
             scaled(20), "the abort to wait for the sweep")
    assert cache.phase() == "drain"
    if way == "emptied":
        cache.ctl("transition", "skip", "p", "--yes")
    else:
        if way == "source dies":
            cache.servers[0].kill()
        cache.set(scrub_keys_per_s=5000)
    cache.wait_phase("dual-r")
    assert not cache.read()["old"]
    if way == "source dies":
        cache.ctl("transition", "skip", "p", "--yes")
    cache.set(keys_per_s=5000, scrub_keys_per_s=5000)
    cache.wait_log("transition undone")
    assert not cache.read()["old"] and not cache.read(deleted)["new"]
    if way == "swept":
        assert cache.read() == {"new": len(written), "miss": len(deleted)}


def test_a_proxy_that_is_still_in_dual_brings_no_deleted_key_back(world, plane):
    cache = Cache(world, plane, "redis")
    late_agent = plane.agent(coordinator=False, session_timeout_ms=20000)
    late_proxy = plane.proxy(late_agent)
    cache.set(4, keys_per_s=1, scrub_keys_per_s=1)
    cache.wait_phase("dual")
    cache.wait_job("move")
    late_agent.popen.send_signal(signal.SIGSTOP)
    try:
        cache.ctl("transition", "skip", "p", "--yes")
        wait_for(lambda: cache.proxy.shown()["transitions"]["p"]["phase"] == "drain", scaled(20),
                 "one proxy to be in drain")
        with cache.proxy.raw() as c:
            assert all(c.resp("DEL", f"k{i}").startswith(b":") for i in range(KEYS))
        assert late_proxy.shown()["transitions"]["p"]["phase"] == "dual"
        assert cache.old_copies() > KEYS // 10
        assert not cache.read(at=late_proxy)["old"]
    finally:
        late_agent.popen.send_signal(signal.SIGCONT)
    cache.set(scrub_keys_per_s=0)
    cache.wait_log("transition done")
    assert cache.read(at=late_proxy) == {"miss": KEYS}


def test_the_next_coordinator_goes_on_when_imports_are_stopped_already(world, plane):
    """As if its predecessor had written the new mark, and died before it published drain."""
    cache = Cache(world, plane, "redis")
    cache.set(4, keys_per_s=1)
    cache.wait_phase("dual")
    cache.wait_job("move")
    cache.agent.stop()
    state = plane.state()
    for server in cache.servers:
        server.call("SET", "twinring:epoch", f"{state['epoch']}.{state['step'] + 1}")
    cache.agent.launch()
    cache.wait_log("transition done")
    assert plane.decided("keys given up") and not cache.read()["error"]


@pytest.mark.long
def test_a_large_memcached_is_replaced_and_all_keys_arrive(world, plane):
    """At default settings, while clients read 1 % of the keys: to them the new server is warm."""
    count = 2_000_000 if env.LONG else 10_000
    old, new = world.memcached(2, options=["-m", "512"])

    def pool_of(server):
        return {"protocol": "memcached", "mode": "cache", "hash": "md5",
                "servers": [f"{server.text}:1 s0"]}

    def hits(c, keys):
        reply = c.mc(b"get " + b" ".join(b"key:%d" % i for i in keys) + b"\r\n")
        return len(re.findall(rb"VALUE key:(\d+) 0 \d+\r\nvalue:\1\r\n", reply))

    plane.set_spec(pool_of(old))
    proxy = plane.proxy(plane.agent(session_timeout_ms=10000))
    plane.wait_status("ok")
    with old.raw() as c:
        for first in range(0, count, 10_000):
            c.send(b"".join(b"set key:%d 0 0 %d noreply\r\nvalue:%d\r\n" % (i, 6 + len(str(i)), i)
                            for i in range(first, first + 10_000)))
            assert c.mc(b"version\r\n").startswith(b"VERSION")
    assert int(old.stats()["curr_items"]) == count
    stop, reads = threading.Event(), collections.Counter()

    def read_hot_keys():
        with proxy.raw() as c:
            first = 0
            while not stop.wait(0.02):
                reads.update(asked=100, hit=hits(c, range(first, first + 10_000, 100)))
                first = (first + 10_000) % count

    reader = threading.Thread(target=read_hot_keys)
    reader.start()
    try:
        plane.set_spec(pool_of(new))
        for part in range(1, 10):  # on a busy machine the mover slows down, but never stops
            wait_for(lambda n=part: int(new.stats()["curr_items"]) >= count * n // 10, 500,
                     f"{part} tenths of the keys", every=0.2)
        wait_for(lambda: any(" > drain" in e["why"] for e in plane.decided("step")), 500,
                 "the end of the move", every=1)
    finally:
        stop.set()
        reader.join()
    old.kill()  # no key can come from there any more
    with proxy.raw() as c:
        arrived = sum(hits(c, range(first, first + 500)) for first in range(0, count, 500))
    dual, drain = plane.decided("step")[1:3]
    print(f"{arrived} of {count} keys arrived in {(drain['time'] - dual['time']) / 1000:.0f} s; "
          f"{reads['hit']} of {reads['asked']} reads hit meanwhile")
    assert arrived == count
    assert reads["asked"] > 0 and drain["why"].endswith("all keys are moved")
    assert not plane.decided("keys given up")
