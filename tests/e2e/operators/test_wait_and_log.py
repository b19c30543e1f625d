"""--wait ends or says what it waits for; edits by hand are in the log, in an operator's words."""

import json
import re

import pytest

from harness.env import wait_for
from harness.processes.agent import spec
from harness.processes.ctl import RunningCtl, ctl

JARGON = re.compile(r"\b(hold|dual|drain|prepare)(-r)? >|> (hold|dual|drain)|[0-9a-f]{12}|epoch")


class Operator:
    def __init__(self, plane):
        self.source = ("--source", plane.source)

    def __call__(self, *words, **kw):
        return ctl(*self.source, *words, **kw)

    def log(self):
        """Its lines without the time and the author."""
        return [line.split("  ", 2)[2] for line in self("log", "-n", 100).stdout.splitlines()]

    def wait_line(self, start):
        return wait_for(lambda: [line for line in self.log() if line.startswith(start)], 30, start)


def test_edits_by_hand_are_logged_and_no_wait_hangs_after_them(world, plane):
    first, second = world.memcached(2)
    operator, good = Operator(plane), spec("memcached", [first], transition="two_ring")
    plane.set_spec(good)
    agent = plane.agent()
    plane.wait_status("ok", seconds=30)
    operator("pool", "set", "p", "timeout_ms=700", "--wait")

    plane.set_spec(b"oops")
    assert "pools/p/spec:1:1" in operator.wait_line("p: spec refused: ")[0]
    assert operator("pool", "rollback", "p", "--wait").stdout.endswith("p: done\n")
    assert operator("pool", "set", "p", "timeout_ms=700", "--wait").stdout.endswith("p: done\n")
    operator.wait_line("p: spec restored")

    plane.set_spec({**good, "timeout_ms": 200, "lease_ms": 5000,
                    "sasl_users": {"app": "#" + "ab" * 32}})
    change = operator.wait_line("p: spec applied: ~ timeout_ms: 700 -> 200")[0]
    assert "~ lease_ms: 60000 -> 5000" in change and "~ sasl_users changed" in change
    plane.set_spec(spec("memcached", [first, second], transition="two_ring"))
    operator.wait_line(f"p: transition begun: + s1 {second.text}")
    operator.wait_line("p: transition done")

    plane.put("routes", {"main": {"type": "LatencyInjectionRoute", "child": "PoolRoute|p"}})
    operator.wait_line("routes applied: + main")
    plane.put("routes", {"main": {"type": "LatencyInjectionRoute", "child": "PoolRoute|q"}})
    assert "'q'" in operator.wait_line("routes refused: ")[0]

    lines = operator.log()
    assert "p: transition: keys are moving to their new servers" in lines
    assert [line for line in lines if JARGON.search(line)] == []
    assert len([line for line in lines if "spec refused" in line]) == 1
    entries = [json.loads(line) for line in operator("log", "--json", "-n", 99).stdout.splitlines()]
    assert any(e["what"] == "step" and e["why"].startswith("hold > dual") for e in entries)
    page = wait_for(lambda: json.loads(agent.http("/status.json")).get("log"), 30, "the page's log")
    assert all(e["text"] and not JARGON.search(e["text"]) for e in page)


def test_a_deleted_spec_and_a_deleted_pool_are_logged(plane):
    operator = Operator(plane)
    plane.set_spec(spec("memcached", ["127.0.0.1:1"], health={"probe": "none"}))
    plane.agent()
    plane.wait_status("ok", seconds=30)
    plane.zk.delete("pools/p/spec")
    assert len(operator.wait_line("p: spec deleted: agents keep the pool as it is")) == 1
    operator("pool", "rollback", "p", "--wait")
    operator.wait_line("p: spec restored")

    plane.delete_tree("pools/p")
    operator.wait_line("p: put back: the tree had lost the pool")
    wait_for(lambda: sum(line.startswith("p: spec deleted") for line in operator.log()) >= 2, 30,
             "the second deletion")


def test_a_rollback_goes_back_to_a_spec_that_was_written_by_hand(world, plane):
    operator, servers = Operator(plane), ["127.0.0.1:1", "127.0.0.1:2"]
    options = {"health": {"probe": "none"}}
    plane.set_spec(b"oops")
    plane.agent()
    plane.wait_status("rejected", seconds=30)
    assert "no proxy has this pool" in operator("status").stdout

    def break_and_roll_back(damage):
        plane.wait_status("ok", seconds=30)
        before = plane.state()
        damage()
        wait_for(lambda: "twinringctl pool rollback p" in operator("status").stdout, 30, "the help")
        assert "in force" in operator("pool", "history", "p").stdout.splitlines()[1]
        operator("pool", "rollback", "p", "--wait")
        plane.wait_status("ok", seconds=30)
        assert [plane.state()[k] for k in ("ring", "policy")] == [before["ring"], before["policy"]]

    plane.set_spec(spec("memcached", servers[:1], **options))
    break_and_roll_back(lambda: plane.set_spec(b"oops"))
    operator.wait_line("p: spec applied: 1 server")
    # The history has specs by now, but none with this server.
    plane.set_spec(spec("memcached", servers, **options))
    break_and_roll_back(lambda: plane.zk.delete("pools/p/spec"))
    plane.set_spec(spec("memcached", servers, max_shrink_percent=10, **options))
    too_few = spec("memcached", servers[:1], max_shrink_percent=10, **options)
    break_and_roll_back(lambda: plane.set_spec(too_few))


@pytest.mark.slow
def test_a_wait_does_not_take_the_status_of_the_spec_before(world, plane):
    plane.set_spec(spec("memcached", ["127.0.0.1:1"]))
    agent = plane.agent()
    old = plane.wait_status("ok", seconds=30)
    Operator(plane)("pool", "set", "p", "timeout_ms=5", "--wait")
    agent.kill()
    new = plane.status()
    assert (new["state"], new["spec_version"]) == ("ok", plane.state()["spec_version"])
    plane.put("pools/p/status", old)  # as between the coordinator's two writes
    waiting = RunningCtl(world, "--source", plane.source, "--json", "pool", "set", "p",
                         "timeout_ms=5", "--wait")
    wait_for(lambda: "waits for the hosts to apply it" in waiting.said(), 30, "the reason")
    plane.put("pools/p/status", new)
    assert waiting.exit_code() == 0


@pytest.mark.slow
def test_a_wait_names_the_hosts_that_it_gives_up_on(world, plane):
    plane.set_spec(spec("memcached", world.memcached(1)))
    proxy = plane.proxy(plane.agent(id="web1"))
    plane.wait_status("ok", seconds=30)
    proxy.pause()
    done = Operator(plane)("pool", "set", "p", "timeout_ms=500", "--wait")
    proxy.resume()
    assert "hosts that have not applied the change: web1" in done.stderr


def test_a_wait_says_that_nobody_coordinates_and_ends_without_a_spec(world, plane):
    plane.set_spec(spec("memcached", ["127.0.0.1:1"]))
    agent = plane.agent()
    plane.wait_status("ok", seconds=30)
    agent.stop()
    waiting = RunningCtl(world, "--source", plane.source, "--json", "pool", "set", "p",
                         "timeout_ms=5", "--wait")
    wait_for(lambda: "no agent coordinates" in waiting.said(), 30, "the reason")
    plane.zk.delete("pools/p/spec")
    assert waiting.exit_code() == 1 and "its spec was deleted" in waiting.said()


@pytest.mark.slow
def test_a_wait_gives_up_after_a_minute_without_a_coordinator(plane):
    plane.set_spec(spec("memcached", ["127.0.0.1:1"]))
    done = Operator(plane)("expand", "p", "127.0.0.1:2", "s1", "--wait", expect=1)
    assert "no agent coordinates" in done.stdout and "The spec stays" in done.stderr
