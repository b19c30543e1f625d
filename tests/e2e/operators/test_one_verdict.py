"""A pool in each condition has the same verdict and advice on every screen, in a fleet and at a
lone proxy. tests/unit/common/test_verdict.c also has the conditions that take long to bring about.
"""

import json
from typing import Callable, NamedTuple

import pytest

from harness.env import wait_for
from harness.pools.incidents import PATIENT, RefusingRedis, Writer, ctl
from harness.processes.agent import spec
from harness.processes.proxy import pool
from harness.processes.sentinels import copies, entry

PROXY_OPTIONS = {k: v for k, v in PATIENT.items() if k != "health"}


class Screens:
    """One pool `p` of Redis servers, and all ways to ask about it."""

    def __init__(self, world, plane, has_replicas):
        self.world, self.plane = world, plane
        self.servers = (copies(world, 2) if has_replicas
                        else [RefusingRedis(world), RefusingRedis(world)])
        options = {"hash": "md5", "gutter_ms": 0}
        described = (spec("redis", self.servers, **PATIENT, **options) if plane
                     else pool("redis", self.servers, **PROXY_OPTIONS, **options))
        if has_replicas:
            del described["gutter_ms"]
            described |= {"servers": [entry("s0", self.servers)], "promoted_by": "other"}
        if plane:
            plane.set_spec(described)
            agent = plane.agent(nanny=True)
            self.proxy = plane.proxy(agent, threads=1)
            self.page = lambda: agent.http("/status.json")
            self.where = ["--source", plane.source, "--run-dir", world.dir / "none"]
        else:
            self.proxy = world.proxy({"p": described}, threads=1)
            self.page = lambda: self.proxy.http("/status.json")[1]
            (world.dir / "run").mkdir()
            (world.dir / "run/proxy.sock").symlink_to(self.proxy.control_path)
            self.where = ["--run-dir", world.dir / "run"]

    def ctl(self, *words, expect=None):
        return ctl(*self.where, *words, expect=expect)

    def agree(self, word, sentence, advice):
        status = json.loads(self.ctl("status", "--json", expect=0).stdout)
        health = status["pools"][0]["health"]
        assert status["health"]["word"] == health["word"] == word, status
        words = json.loads(self.page()).get("words")
        assert words and words["word"] == words["pools"][0]["word"] == word, words
        lines = words["pools"][0]["lines"]
        assert sentence in lines[0], lines
        text = self.ctl("status", "--check", expect=int(word != "OK")).stdout
        assert [line[13:] for line in text.splitlines()[:len(lines)]] == lines
        assert text.startswith(f"p  {word} ")
        if word != "OK":
            assert health["why"] == lines[0] and advice in (health["help"] or ""), health
            assert health["help"] is None or health["help"] in lines
        return lines


def refuse(screens):
    screens.servers[0].begin("OOM")
    screens.servers[1].begin("OOM")
    Writer(screens.world, screens.proxy, ["p"])


def kill_all(screens):
    for server in screens.servers:
        server.kill()


def reject(screens):
    screens.plane.set_spec({"protocol": "redis"})


class Condition(NamedTuple):
    begin: Callable
    word: str
    sentence: str
    advice: str = ""
    has_replicas: bool = False
    needs_tree: bool = False


CONDITIONS = {
    "healthy": Condition(lambda s: None, "OK", "2 servers"),
    "refusing": Condition(refuse, "DEGRADED", "is out of memory", "config set maxmemory"),
    "protected": Condition(lambda s: None, "OK", "1 protected by replicas", has_replicas=True),
    "unprotected": Condition(lambda s: s.servers[1].kill(), "AT RISK", "s0 is not protected",
                             has_replicas=True),
    "no-primary": Condition(kill_all, "DOWN", "s0 has no primary", has_replicas=True),
    "ejected": Condition(lambda s: s.ctl("server", "eject", "p", "s1", expect=0), "DEGRADED",
                         "s1 is out", "server restore p s1", needs_tree=True),
    "rejected": Condition(reject, "REJECTED", "has no 'servers'", "pool rollback p",
                          needs_tree=True),
    "no-spec": Condition(lambda s: s.plane.delete_tree("pools/p/spec"), "NO SPEC",
                         "its spec was deleted", "twinringctl", needs_tree=True),
}


def check(world, plane, name):
    condition = CONDITIONS[name]
    screens = Screens(world, plane, condition.has_replicas)
    wait_for(lambda: screens.agree("OK", "server", ""), 60, "a healthy pool", every=0.3)
    condition.begin(screens)
    wait_for(lambda: screens.agree(*condition[1:4]), 60, f"all screens to say {name}", every=0.3)


@pytest.mark.parametrize("name", CONDITIONS)
def test_in_a_fleet(world, plane, name):
    check(world, plane, name)


@pytest.mark.parametrize("name", [n for n, c in CONDITIONS.items() if not c.needs_tree])
def test_at_a_lone_proxy(world, name):
    check(world, None, name)
