"""While no live agent says `nanny: true`, the coordinator makes up to three others nannies."""

import re
import subprocess

from harness import env
from harness.env import scaled, wait_for
from harness.processes.agent import HEALTH, spec

WARNING = "warning: no agent is a nanny"


def nannies(plane):
    return set(plane.names("lock/nanny"))


def wait_nannies(plane, *agents):
    wait_for(lambda: nannies(plane) == {a.id for a in agents}, 30, "these nannies")


def status(plane):
    """--check does not count the warning."""
    def is_good():
        done = subprocess.run([env.ROOT / "build" / env.BUILD / "twinringctl", "--source",
                               plane.source, "status", "--check"], capture_output=True, text=True,
                              timeout=scaled(20), check=False)
        return done.returncode == 0 and done.stdout
    return wait_for(is_good, 20, "a good status")


def test_a_dead_server_is_ejected_at_default_options(world, plane):
    servers = world.memcached(3)
    plane.set_spec(spec("memcached", servers))
    agent = plane.agent(nanny=None)
    wait_nannies(plane, agent)
    assert WARNING not in status(plane)
    servers[1].kill()
    wait_for(lambda: plane.ejected() == {"s1"}, 30, "the ejection")


def test_three_are_spread_over_racks_and_others_take_over(world, plane):
    servers = world.memcached(3)
    plane.set_spec(spec("memcached", servers))
    first = plane.agents(4, nanny=None, rack="a")
    wait_for(lambda: len(nannies(plane)) == 3, 30, "three nannies")
    plane.agent(rack="b")
    b, c = plane.agent(nanny=None, rack="b"), plane.agent(nanny=None, rack="c")
    wait_for(lambda: len(nannies(plane)) == 3 and nannies(plane) > {b.id, c.id}, 30, "all racks")
    servers[0].kill()
    wait_for(lambda: plane.ejected() == {"s0"}, 30, "the ejection")
    gone = [a for a in [*first, b] if a.id in nannies(plane)]
    for agent in gone:
        agent.stop()
    wait_for(lambda: len(nannies(plane) - {a.id for a in gone}) == 3, 30, "successors")
    assert c.id in nannies(plane) and not plane.decided("returned")
    servers[0].restart()
    wait_for(lambda: not plane.ejected(), 30, "the return")


def test_an_agent_that_says_true_is_the_only_one_while_it_lives(world, plane):
    servers = world.memcached(3)
    plane.set_spec(spec("memcached", servers))
    others = plane.agents(2, nanny=None)
    wait_nannies(plane, *others)
    servers[0].kill()
    wait_for(lambda: plane.ejected() == {"s0"}, 30, "the ejection")
    own = plane.agent(nanny=True)
    wait_nannies(plane, own)
    wait_for(lambda: plane.names("pools/p/votes/s0") == [own.id], 30, "their votes to go")
    own.stop()
    wait_nannies(plane, *others)
    assert plane.ejected() == {"s0"} and not plane.decided("returned")


def test_a_fresh_nanny_has_no_vote_before_it_has_an_opinion(world, plane):
    """Its silence would count for a failing server, and against a promotion."""
    servers = world.redis(3)
    plane.set_spec(spec("redis", servers, health={**HEALTH, "fall": 1000}))
    servers[0].pause()
    agent = plane.agent(nanny=None)
    wait_for(lambda: "has made this agent a nanny" in agent.log(), 30, "the choice")
    probed = re.compile(rb"cmdstat_ping:calls=\d\d")
    wait_for(lambda: probed.search(servers[1].call("INFO", "commandstats")), 30, "ten probes")
    assert not nannies(plane) and "once they have probed every server" in status(plane)
    servers[0].resume()
    wait_nannies(plane, agent)


def test_status_warns_if_all_say_false(world, plane):
    plane.set_spec(spec("memcached", world.memcached(2)))
    plane.agent(nanny=False)
    assert f"{WARNING}, so no failing server is ejected. Give three agents" in status(plane)
