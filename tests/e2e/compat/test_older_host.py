"""While a registered host runs an older release, new pools wait, and all else goes on."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from harness import env
from harness.env import wait_for
from harness.pools.promotions import Fleet
from harness.processes.agent import spec
from harness.processes.ctl import ctl
from harness.processes.ctl_tree import REFUSED, FileTree
from harness.processes.last_release import LAST_VERSION, released_programs

HOSTS = {
    "agent": ({"version": LAST_VERSION, "proxies": []}, f"agent web7 runs {LAST_VERSION}"),
    "proxy": ({"version": "9.0.0", "proxies": [{"name": "app", "release": LAST_VERSION}]},
              f"proxy app of agent web7 runs {LAST_VERSION}")}


def as_last_release(process):
    process.argv[0] = released_programs() / process.argv[0].name
    return process.launch()


@pytest.mark.parametrize("older", HOSTS)
def test_each_command_refuses_a_new_pool_and_names_the_host(world, older):
    registration, named = HOSTS[older]
    tree = FileTree(world)
    tree.alpha()
    tree.apply("alpha")
    tree.write("agents/web7", json.dumps(registration))
    path = tree.file("p.yml", "servers: [127.0.0.1:1:1]\n")
    old_file = tree.file("n.yml", "p:\n  listen: 127.0.0.1:2\n  servers: [127.0.0.1:1:1]\n")
    for words in (("pool", "add", "p", "--from", path), ("pool", "apply", "p", "--from", path),
                  ("import", old_file)):
        assert named in tree.err(*words, expect=REFUSED)
    assert named in tree.out("status")
    tree("pool", "set", "alpha", "timeout_ms=300")
    tree("agent", "deregister", "web7")
    tree("pool", "add", "p", "--from", path)


@pytest.mark.slow
def test_exactly_the_rules_that_the_last_release_cannot_parse_must_wait(world):
    def names(path, pattern):
        return set(re.findall(pattern, (env.ROOT / path).read_text()))
    commands = names("common/proto/redis/resp_commands.def", r'\(\w+, +"([a-z_|.-]+)"')
    categories = names("common/model/pool/redis_users.c", r'X\(\w+, "(\w+)"\)')
    rules = ["Unconfined-Scripts", *(f"-{name}" for name in commands),
             *(f"+@{name}" for name in categories)]
    tree = FileTree(world)
    tree("init")
    tree("pool", "add", "p", "protocol=redis", "mode=storage", "servers=[127.0.0.1:1:1]")
    tree.apply("p")
    tree.write("agents/web7", json.dumps(HOSTS["agent"][0]))

    def run(program, *words):
        return subprocess.run([program, "-s", tree.source, *words], capture_output=True, text=True,
                              check=False, timeout=60)
    waiting = set()
    for rule in rules:
        words = ("pool", "set", "p", "--dry-run", f'redis_users={{u: "on nopass ~* {rule}"}}')
        ours = run(env.PROXY.with_name("twinringctl"), *words)
        theirs = run(released_programs() / "twinringctl", *words)
        assert ours.returncode == theirs.returncode, (rule, ours.stderr, theirs.stderr)
        if f"the rule '{rule}' needs" in ours.stderr:
            waiting.add(rule)
    assert {"Unconfined-Scripts", "-saddex", "+@json"} <= waiting and "-get" in rules


@pytest.mark.slow
@pytest.mark.parametrize("older", ["agent", "proxy"])
def test_a_hand_written_pool_waits_and_the_others_go_on(world, plane, older):
    caches = world.memcached(4)
    plane.set_spec(spec("memcached", caches[:3]), "cache")
    fleet = Fleet(world, plane).start(nanny=True).write()
    agent = plane.agent_unstarted(id="web7", coordinator=False)
    proxy = plane.proxy_unstarted(agent, ("p", "cache"))
    old = agent if older == "agent" else proxy
    for process in agent, proxy:
        as_last_release(process) if process is old else process.launch()
    named = f"agent web7 runs {LAST_VERSION}"
    wait_for(lambda: named in ctl("-s", plane.source, "status", "--check").stdout, 30, "status")

    plane.set_spec(spec("memcached", world.memcached(1)), "new")
    assert named in plane.wait_status("rejected", "new")["rejected"]["why"]
    fleet.operate("expand", "cache", caches[3].text, "s3", "--wait")
    caches[0].kill()
    wait_for(lambda: proxy.ring("cache") == {"s1", "s2", "s3"}, 60, "the ejection")
    primary = fleet.primary()
    primary.kill()
    fleet.wait_promoted(primary)
    fleet.check()

    old.stop()
    old.argv[0] = env.PROXY.with_name(Path(old.argv[0]).name)
    old.launch()
    plane.wait_status("ok", "new", seconds=30)
    assert "runs" not in ctl("-s", plane.source, "status").stdout
