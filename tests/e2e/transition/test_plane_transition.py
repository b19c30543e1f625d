"""A pool grows, step by step, led by the coordinator on real ZooKeeper: every phase in its order, nothing
lost, whoever dies meanwhile."""

import json
import re
import subprocess
import time

import pytest

from harness import env
from harness.env import scaled, wait_for
from harness.faults.fake import memcached_like
from harness.pools.growth import KEYS, Growth
from harness.processes.agent import spec

FORWARD = ["prepare", "hold", "dual", "drain"]
BACK = ["hold", "hold-r", "dual-r", "drain-r"]


def phases(plane):
    """What the log says of the last transition, as [(from, to)]."""
    steps = []
    for e in plane.log():
        if e.get("what") == "transition begun":
            steps = []
        if e.get("what") == "step":
            steps.append(tuple(e["why"].split(":")[0].split(" > ")))
    return steps


def step_time(plane, to):
    """When the last step into that phase was logged, in ms."""
    return [e["time"] for e in plane.log() if e.get("what") == "step" and f" > {to}:" in e["why"]][-1]


def test_a_store_grows_through_every_phase(world, plane):
    g = Growth(world, plane)
    before = plane.state()["ring"]
    seen = []
    g.set(g.new)
    began = time.monotonic()

    def ended():
        p = g.phase()
        if p and (not seen or seen[-1] != p):
            seen.append(p)
        return g.stable() and plane.state()["ring"] != before
    wait_for(ended, scaled(20), "the new ring")
    print(f"took {time.monotonic() - began:.2f} s, seen {seen}")
    assert [t for _, t in phases(plane)] == FORWARD[1:]
    plane.wait_status("ok")
    moved = g.check()
    assert KEYS // 8 < moved < KEYS // 2, moved
    wait_for(lambda: len(plane.names("pools/p/barrier")) == 1, 10, "old barriers to be gone")
    for s in g.servers:
        with s.raw() as c:
            assert wait_for(lambda c=c: c.resp("EXISTS", "twinring:epoch") == b":0\r\n", 5, "no marks")
            wait_for(lambda c=c: c.resp("KEYS", "twinring:*") == b"*1\r\n$14\r\ntwinring:label\r\n", 5, "the label alone")
            label = json.loads(c.resp("GET", "twinring:label").split(b"\r\n")[1])
            assert label["epoch"] == plane.state()["epoch"] and len(label["ring"]) == 16, label


def test_a_cache_grows_and_drains_for_as_long_as_promises_last(world, plane):
    servers = world.memcached(3)
    plane.set_spec(spec("memcached", servers[:2], transition="two_ring"))
    proxies = [plane.proxy(a) for a in plane.agents(2)]
    plane.wait_status("ok")
    with proxies[0].raw() as c:
        for i in range(KEYS):
            assert c.mc_set(b"k%d" % i, b"v%d" % i) == b"STORED\r\n"
    plane.set_spec(spec("memcached", servers, transition="two_ring"))
    wait_for(lambda: (plane.state().get("transition") or {}).get("phase") == "drain", 10, "drain")
    assert plane.state()["transition"]["promote"]
    wait_for(lambda: plane.decided("transition done"), scaled(20), "the end", every=0.05)
    # By the log's clock: what we see of it may come late.
    assert plane.decided("transition done")[0]["time"] - step_time(plane, "drain") > 4500
    with proxies[1].raw() as c:
        hits = sum(c.mc_get(b"k%d" % i) == b"v%d" % i for i in range(KEYS))
    assert hits == KEYS, f"{hits} of {KEYS} are still there"
    plane.wait_status("ok")


def test_no_lease_is_taken_where_proxies_would_read_it_as_an_empty_value(world, plane):
    servers = world.memcached(2) + world.memcached(1, options=["-C"])
    plane.set_spec(spec("memcached", servers[:2], transition="two_ring"))
    with plane.proxy(plane.agent()).raw() as c:
        for i in range(KEYS):
            assert c.mc_set(b"k%d" % i, b"v") == b"STORED\r\n"
    plane.set_spec(spec("memcached", servers, transition="two_ring"))
    wait_for(lambda: ("dual", "drain") in phases(plane), 10, "drain")
    assert servers[2].stats()["total_items"] == "0"
    assert "has no meta commands or no cas" in plane.decided("step")[-1]["why"]


def test_a_server_that_fails_to_say_what_it_can_is_asked_again(world, plane):
    asked = []

    def reply(conn, words, body):
        if words[:2] != [b"stats", b"settings"]:
            return b"STAT curr_items 0\r\nEND\r\n" if words[0] == b"stats" else None
        asked.append(words)
        if len(asked) == 1:
            conn.close()
        return b"STAT cas_enabled yes\r\nEND\r\n"

    servers = world.memcached(1) + [world.fake(memcached_like(reply))]
    plane.set_spec(spec("memcached", servers[:1], transition="two_ring"))
    plane.agent()
    plane.wait_status("ok")
    plane.set_spec(spec("memcached", servers, transition="two_ring"))
    wait_for(lambda: ("prepare", "hold") in phases(plane), 15, "hold")
    assert plane.state()["transition"].get("promote")


def test_a_warm_cache_stays_in_dual_until_its_mover_is_through(world, plane):
    """What clients ask for has moved by being asked for. That says nothing of the other keys."""
    servers = world.memcached(3)
    plane.set_spec(spec("memcached", servers[:2], transition="two_ring"))
    proxy = plane.proxy(*plane.agents(1))
    plane.wait_status("ok")
    with proxy.raw() as c:
        for i in range(KEYS):
            assert c.mc_set(b"k%d" % i, b"v%d" % i) == b"STORED\r\n"
        plane.set_spec(spec("memcached", servers, transition="two_ring", moving={"keys_per_s": 1}))
        wait_for(lambda: ("hold", "dual") in phases(plane), 10, "dual")

        def is_warm():
            for i in range(KEYS // 10):
                if c.mc_get(b"k%d" % i) != b"v%d" % i:  # wait_for() would try again after an assert
                    pytest.fail(f"k{i} is missing while the ring changes")
            return (plane.status().get("transition") or {}).get("hit_percent") == 100
        wait_for(is_warm, scaled(30), "all reads to hit at the new server", every=0.05)
        wait_for(lambda: is_warm() and time.time() * 1000 - step_time(plane, "dual") > 9000,
                 scaled(30), "longer than the hits are counted", every=0.05)
        # The figure covers only the last seconds, so the reads have to go on.
        wait_for(lambda: is_warm() and re.search(r"hits 100 %", ctl(plane, "transition", "status", "p")),
                 scaled(30), "the hits in twinringctl", every=0.01)
    assert plane.state()["transition"]["phase"] == "dual"
    plane.set_spec(spec("memcached", servers, transition="two_ring"))
    wait_for(lambda: ("dual", "drain") in phases(plane), scaled(20), "drain", every=0.05)
    with proxy.raw() as c:
        assert all(c.mc_get(b"k%d" % i) == b"v%d" % i for i in range(KEYS))


@pytest.mark.slow
def test_slices_roll(world, plane):
    g = Growth(world, plane, n_agents=2, moving={"slices": 16})
    g.set(g.new)
    seen = set()

    def ended():
        t = plane.state().get("transition")
        if t and "slices" in t:
            seen.add(tuple(t["slices"]))
        return not t and len(seen) > 3
    wait_for(ended, scaled(40), "the new ring", every=0.002)
    for slices in seen:
        assert slices.count("hold") <= 1, slices
        assert list(slices) == sorted(slices, key=["dual", "hold", "prepare"].index), slices
    assert [t for _, t in phases(plane)].count("hold") == 16
    g.check()


# --- back ----------------------------------------------------------------------------------------------

def reach(g, phase):
    """Grow, and stay in that phase. Returns what lets it go on."""
    plane, stopped = g.plane, []
    if phase == "prepare":
        plane.put("agents/ghost", {})
    if phase == "hold":
        plane.put("agents/ghost", {})
        g.set(g.new, moving={"hold_max_ms": 30000})
        g.wait_phase("prepare")
        wait_for(lambda: len(plane.names(barrier(plane))) == len(g.agents), 10, "prepare")
        stopped = [g.proxies[1]]
        stopped[0].pause()
        plane.zk.delete("agents/ghost")
        g.wait_phase("hold")
        return stopped
    if phase == "drain":
        g.set(g.new, moving={"keys_per_s": 40})
        g.wait_phase("dual")
        wait_for(lambda: (plane.status().get("transition") or {}).get("job"), 10, "the mover")
        # A proxy that stops before it has followed into `dual` would keep the pool there.
        wait_for(lambda: len(plane.names(barrier(plane))) == len(g.agents), 10, "all to follow")
        stopped = [g.proxies[1]]
        stopped[0].pause()
        g.wait_phase("drain")
        return stopped
    g.set(g.new, moving={"keys_per_s": 5})
    g.wait_phase(phase)
    return []


def barrier(plane):
    s = plane.state()
    return f"pools/p/barrier/{s['epoch']}.{s['step']}"


@pytest.mark.parametrize("phase", FORWARD)
@pytest.mark.quick_cases("prepare", "dual")
def test_row_75_aborted_in(world, plane, phase):
    g = Growth(world, plane)
    ring = plane.state()["ring"]
    stopped = reach(g, phase)
    g.wish("abort")
    wait_for(lambda: plane.state().get("transition", {"back": True})["back"], 10, "the abort")
    if plane.names("agents")[-1] == "ghost":
        plane.zk.delete("agents/ghost")
    for p in stopped:
        p.resume()
    state = g.wait_stable(60)  # the mover is slow, too, on the way back
    assert state["ring"] == ring
    wait_for(lambda: "transition undone" in [e["what"] for e in plane.log()], 5, "a line in the log")
    at = {"prepare": 0, "hold": 1, "dual": 2, "drain": 3}[phase]
    way = [t for f, t in phases(plane) if f != t]
    if phase in ("prepare", "hold"):
        assert set(way) <= {"hold", "prepare"}
    else:
        assert way[-4:] == BACK and way[:at] == FORWARD[1:at + 1], way
    moved = g.check()
    assert moved == 0
    assert plane.wait_status("undone")["transition"] is None
    g.set(g.old)
    plane.wait_status("ok")
    g.set(g.new, moving={"keys_per_s": 0})  # and once more, to the end
    wait_for(lambda: (g.stable() or {"ring": ring})["ring"] != ring, scaled(30), "the new ring")
    assert g.check() > 0


def test_a_pause_lasts_until_it_is_taken_back(world, plane):
    g = Growth(world, plane)
    g.set(g.new, moving={"keys_per_s": 20})
    g.wait_phase("dual")
    g.wish("pause")
    wait_for(lambda: plane.state()["transition"]["paused"], 5, "the pause")
    wait_for(lambda: plane.raw("pools/p/wish") is None, 5, "the wish to be gone")
    wait_for(lambda: "paused" in str((plane.status()["transition"] or {}).get("blocked_on")), 5,
             "a word")
    version = plane.raw("pools/p/state")
    time.sleep(1)
    assert plane.raw("pools/p/state") == version
    g.wish("resume")
    g.wait_stable()
    assert g.check() > 0


def test_edits_meanwhile_wait_and_one_that_restores_aborts(world, plane):
    g = Growth(world, plane)
    ring = plane.state()["ring"]
    g.set(g.new, moving={"keys_per_s": 10})
    g.wait_phase("dual")
    g.set(g.new, timeout_ms=4321, moving={"keys_per_s": 10})
    wait_for(lambda: (plane.status().get("transition") or {}).get("spec_waits"), 5, "a word")
    assert g.phase() == "dual"
    g.set(g.old, timeout_ms=4321)
    wait_for(lambda: (g.stable() or {"ring": ring})["ring"] != ring, scaled(40), "the options")
    assert [t for f, t in phases(plane) if f != t][-4:] == BACK
    assert plane.wait_status("ok")
    assert g.proxies[0].shown()["pools"]["p"]["timeout_ms"] == 4321
    assert g.check() == 0


# --- who does not follow -------------------------------------------------------------------------------

def test_hold_is_left_when_somebody_does_not_follow_and_tried_again(world, plane):
    g = Growth(world, plane, moving={"hold_max_ms": 300})
    plane.put("agents/ghost", {})
    g.set(g.new)
    g.wait_phase("prepare")
    wait_for(lambda: len(plane.names(barrier(plane))) == len(g.agents), 10, "prepare")
    g.proxies[2].pause()
    plane.zk.delete("agents/ghost")
    wait_for(lambda: ("hold", "prepare") in phases(plane), 10, "HOLD to be left")
    wait_for(lambda: len(plane.names(barrier(plane))) == len(g.agents) - 1, 10, "the others to follow")
    with g.proxies[0].raw() as c:
        for i in range(KEYS):  # nobody waits for the one that is stuck
            assert c.resp("SET", f"k{i}", f"v{i}") == b"+OK\r\n"
    g.proxies[2].resume()
    g.wait_stable()
    assert g.check() > 0


def test_row_65_a_host_that_never_followed_blocks_prepare_until_it_is_deregistered(world, plane):
    g = Growth(world, plane)
    plane.put("agents/ghost", {"host": "gone"})
    g.set(g.new, lease_ms=1000)
    g.wait_phase("prepare")
    wait_for(lambda: any("agent ghost" in w and "deregister" in w
                         for w in (plane.status().get("transition") or {}).get("blocked_on", [])),
             10, "the host to be named")
    time.sleep(2.5)  # longer than any lease
    assert g.phase() == "prepare"
    plane.zk.delete("agents/ghost")
    g.wait_stable()
    # With so short a lease, a proxy may refuse moving keys until it hears that the change is over.
    wait_for(lambda: g.check() > 0, 10, "every key")


@pytest.mark.short_timeouts
def test_row_72_an_armed_host_that_dies_is_passed_over_when_its_leases_have_run_out(world, plane):
    """Its proxy lives on and is fenced; back with its agent, it follows."""
    g = Growth(world, plane, lease_ms=3000, timeout_ms=500, moving={"keys_per_s": 30})
    g.set(g.new)
    g.wait_phase("dual")
    lost = next(a for a in g.agents if a is not g.coordinator())
    proxy = g.proxies[g.agents.index(lost)]
    lost.kill()
    began = time.monotonic()
    g.wait_stable(40)
    took = time.monotonic() - began
    assert took > 3.3, f"passed over after {took:.2f} s"
    assert proxy.alive()
    with proxy.raw() as c:
        answers = [c.resp("GET", f"k{i}")[:1] for i in range(KEYS)]
        assert b"-" in answers, "keys that moved must be fenced"
    assert not any(e.get("what") == "transition undone" for e in plane.log())
    lost.launch()
    wait_for(lambda: len(plane.names(barrier(plane))) == len(g.agents), 15, "the host to be back")
    assert g.check() > 0


@pytest.mark.parametrize("phase", ["hold", "dual"])
def test_row_72_proxies_die(world, plane, phase):
    g = Growth(world, plane)
    stopped = reach(g, phase)
    for p in stopped or [g.proxies[1]]:
        p.kill()
    g.wait_stable(40)
    assert g.check() > 0


@pytest.mark.short_timeouts
def test_row_78_a_restarted_server_pauses_it(world, plane):
    g = Growth(world, plane)
    g.set(g.new, moving={"keys_per_s": 5})
    g.wait_phase("dual")
    wait_for(lambda: (plane.status().get("transition") or {}).get("job"), 10, "the mover")
    time.sleep(1)  # for the first look at every server
    target = g.servers[-1]
    target.kill()
    target.restart()
    wait_for(lambda: plane.state()["transition"]["paused"], scaled(15), "the pause")
    assert any(e["what"] == "server restarted" for e in plane.log())
    mark = plane.state()["transition"]["mark"]
    g.wish("resume")
    wait_for(lambda: g.phase() == "dual" and plane.state()["transition"]["mark"] != mark, 10,
             "DUAL under another mark")
    wait_for(lambda: phases(plane)[-2:] == [("dual", "hold"), ("hold", "dual")], 5, "the log")


# --- the coordinator dies -------------------------------------------------------------------------------

FAILPOINTS = [line.split('"')[1] for line in
              (env.ROOT / "common/base/failpoint.def").read_text().splitlines()
              if line.startswith("FAILPOINT(") and '"promotion: ' not in line
              and '"split: ' not in line]
ON_THE_WAY_BACK = {"back before", "back after", "return before", "return after", "wish granted"}
ONLY_IN_CACHES = ["sweep begins", "sweep done"]
# Those that `make check-more` tries; the rest is for check-long.
FEW = ["start after", "scrub begins", "mark done", "dual before", "mover runs", "finish after",
       "back after"]


def die_and_go_on(g, point, options):
    """The one that leads dies there, and leads again."""
    plane, leader = g.plane, g.agents[0]
    before, grown = plane.state(), g.size == len(g.new)
    leader.stop()
    leader.env["TWINRING_FAILPOINT"] = point
    leader.begin()
    if point != "elected":
        leader.wait_ready()
        back = point in ON_THE_WAY_BACK
        g.set(g.old if grown else g.new, **options(back))
        wait_for(lambda: not leader.alive() or g.phase(), 10, "the options to be applied")
        if back:
            g.wait_phase("dual")
            g.wish("abort")
    wait_for(lambda: not leader.alive(), scaled(20), f"the death at '{point}'")
    del leader.env["TWINRING_FAILPOINT"]
    leader.launch()
    if point == "elected":
        return
    wait_for(lambda: plane.state()["epoch"] > before["epoch"] + 1 and g.stable(), scaled(40),
             "the end")
    servers = {s.split(" ")[-1] if isinstance(s, str) else s["name"]
               for s in plane.read(f"pools/p/rings/{plane.state()['ring']}")["pool"]["servers"]}
    assert len(servers) == (g.size if back else len(g.old if grown else g.new))
    if back:
        g.set(g.new if grown else g.old)
    else:
        g.size = len(g.old if grown else g.new)
    plane.wait_status("ok", seconds=20)
    wait_for(lambda: len(plane.names(barrier(plane))) == len(g.agents), 15, "all to follow")
    g.check()
    plane.delete_tree("log")


@pytest.mark.short_timeouts
@pytest.mark.long
def test_row_70_the_coordinator_dies_at(world, plane):
    g = Growth(world, plane, n_agents=1)
    g.size = len(g.old)
    for a in plane.agents(2, coordinator=False):
        g.agents.append(a)
        g.proxies.append(plane.proxy(a))
    for point in [p for p in FAILPOINTS if p not in ONLY_IN_CACHES] if env.LONG else FEW:
        began = time.monotonic()
        die_and_go_on(g, point, lambda back: {
            "moving": {"keys_per_s": 20 if back or point == "mover runs" else 1000},
            "timeout_ms": 3000 + len(point) * 10 + g.size})
        print(f"{point}: {time.monotonic() - began:.1f} s")


@pytest.mark.long
@pytest.mark.slow
def test_row_70_the_coordinator_of_a_cache_dies_in_its_sweep(world, plane):
    g = Growth(world, plane, n_agents=1, mode="cache")
    g.size = len(g.old)
    for point in ONLY_IN_CACHES:
        die_and_go_on(g, point, lambda back: {"timeout_ms": 3000 + g.size})


@pytest.mark.short_timeouts
def test_an_abort_while_a_resumed_transition_takes_its_new_mark(world, plane):
    """Some servers have the mark of the resumed step then, and refuse any older one."""
    g = Growth(world, plane, n_agents=1, moving={"keys_per_s": 20})
    leader = g.agents[0]
    g.set(g.new)
    g.wait_phase("dual")
    g.wish("pause")
    wait_for(lambda: plane.state()["transition"]["paused"], 10, "the pause")
    leader.stop()
    leader.env["TWINRING_FAILPOINT"] = "mark done"
    leader.launch()
    g.wish("resume")
    wait_for(lambda: not leader.alive(), scaled(20), "the death with the mark written")
    g.wish("abort")
    del leader.env["TWINRING_FAILPOINT"]
    leader.launch()
    g.wait_stable(60)
    assert "dual-r" in [t for _, t in phases(plane)]
    assert g.check() == 0


# --- twinringctl ----------------------------------------------------------------------------------------

def ctl(plane, *args, code=0):
    done = subprocess.run([env.ROOT / "build" / env.BUILD / "twinringctl", "--source", plane.source,
                           *args], capture_output=True, text=True, timeout=scaled(20))
    assert done.returncode == code, (args, done.stdout, done.stderr)
    return done.stdout


def test_servers_know_a_later_step_than_the_tree(world, plane):
    """The tree came from a backup of when the change began, and no agent remembers what followed."""
    g = Growth(world, plane, n_agents=1)
    later = f"{plane.state()['epoch'] + 1}.9"
    for server in g.old:
        with server.raw() as c:
            # A server's first label deletes its mark.
            wait_for(lambda c=c: c.resp("EXISTS", "twinring:label") == b":1\r\n", 20, "the label")
            assert c.resp("SET", "twinring:epoch", later) == b"+OK\r\n"
    g.set(g.new)
    wait_for(lambda: "transition abort p" in ctl(plane, "status", "p", "-j"), 20, "the way out")
    ctl(plane, "transition", "abort", "p", "--yes")
    g.wait_stable()
    ctl(plane, "transition", "retry", "p")
    wait_for(lambda: plane.state()["epoch"] > int(later.split(".")[0]) and g.stable(), scaled(30),
             "the new ring")
    plane.wait_status("ok", seconds=20)
    assert g.check() > 0
    for server in g.servers:
        with server.raw() as c:
            wait_for(lambda c=c: c.resp("KEYS", "twinring:*") in (
                b"*0\r\n", b"*1\r\n$14\r\ntwinring:label\r\n"), 20, "the marks to go")


@pytest.mark.short_timeouts
def test_a_pool_that_the_tree_has_lost_delays_no_other(world, plane):
    """It was added after the backup was made that ZooKeeper came back from."""
    g = Growth(world, plane, moving={"keys_per_s": 20})
    plane.set_spec(spec("memcached", world.memcached(1)), "lost")
    plane.wait_status("ok", "lost")
    before = plane.state()["ring"]
    g.set(g.new)
    g.wait_phase("dual")
    for node in "spec", "state":
        plane.zk.delete(f"pools/lost/{node}")
    agent = g.agents[0]
    agent.kill()
    agent.launch()  # it has to give its proxies a new lease
    # On a busy machine the other agents may have put the pool back before this one looks.
    wait_for(lambda: "pools/lost" in ((plane.read(f"agents/{agent.id}") or {}).get("problem") or "")
             or plane.read("pools/lost/state"), 10, "an agent to notice")
    wait_for(lambda: g.stable() and plane.state()["ring"] != before, scaled(30), "the new ring")
    assert g.check() > 0


def test_twinringctl_grows_pauses_and_aborts(world, plane):
    g = Growth(world, plane, moving={"keys_per_s": 1})
    ctl(plane, "transition", "abort", "p", code=3)
    assert "no pool" in ctl(plane, "transition", "status")
    ctl(plane, "expand", "p", f"127.0.0.1:{g.servers[-1].port}", "s3")
    g.wait_phase("dual")
    wait_for(lambda: "keys to be moved" in ctl(plane, "transition", "status", "p"), 10, "a word",
             every=0.2)
    ctl(plane, "transition", "pause", "p")
    wait_for(lambda: json.loads(ctl(plane, "--json", "transition", "status"))[0]["paused"], 10,
             "the pause", every=0.2)
    ctl(plane, "transition", "resume", "p")
    wait_for(lambda: not plane.state()["transition"]["paused"], 10, "the pause to end")
    ctl(plane, "transition", "abort", "p", "--yes")
    wait_for(lambda: re.search("MOVING .*undoing: [+] s3", ctl(plane, "status", "p")), 10, "the way back")
    ctl(plane, "pool", "set", "p", "moving.keys_per_s=0")
    g.wait_stable(60)
    ctl(plane, "shrink", "p", "s3")
    plane.wait_status("ok")
    assert g.check() == 0
    assert "transition undone" in ctl(plane, "log")


def test_a_list_of_names_that_is_cut_in_the_middle_of_a_letter(world, plane):
    """The coordinator tells what changes; it must not end of that."""
    boxes = world.memcached(10)
    names = [f" x{30 * 'э'}{i}" for i in range(10)]

    def ring(count):
        servers = [f"{b.text}:1{name}" for b, name in zip(boxes[:count], names)]
        plane.set_spec(spec("memcached", []) | {"servers": servers, "transition": "two_ring"})
    ring(1)
    agent = plane.agent()
    plane.proxy(agent)
    plane.wait_status("ok")
    pid = agent.pid
    ring(10)
    assert wait_for(lambda: [e for e in plane.log() if "xэ" in e.get("why", "")], 20, "the log")
    plane.wait_status("ok", seconds=scaled(60))
    assert agent.alive() and agent.pid == pid
