"""Without --open, no command makes a tree in ZooKeeper without a digest, and none writes a new
password into an open tree."""

import json

import pytest

from harness.env import wait_for
from harness.processes.agent import Plane
from harness.processes.ctl import ctl
from harness.processes.servers import nutcracker_yaml

REFUSED = 3
SECRET = "5ec2e7" + "0" * 58  # serves as a password, and as a hash
SERVER = {"name": "a", "host": "127.0.0.1", "port": 1}
SPEC = {"protocol": "redis", "mode": "cache", "servers": [SERVER]}
SECRETS = {
    "pool": {"auth": {"password": SECRET}},
    "server": {"servers": [{**SERVER, "auth": {"password": SECRET}}]},
    "sentinel": {"servers": [{**SERVER, "replicas": ["127.0.0.1:2"]}],
                 "sentinels": ["127.0.0.1:3"], "sentinel_auth": {"password": SECRET}},
    "redis user": {"redis_users": {"app": f"on #{SECRET} ~* +@all"}},
    "sasl user": {"protocol": "memcached", "sasl_users": {"app": f"#{SECRET}"}},
}


class Tree:
    """An empty place in ZooKeeper. Calling it runs twinringctl."""

    def __init__(self, world, zookeeper):
        self.world, self.plane = world, Plane(world, zookeeper, init=False)
        self.digest = self.file("digest", "ops:secret\n")
        self.digest.chmod(0o400)

    def __call__(self, *words, expect=0):
        return ctl("--agent-config", "", "-s", self.plane.source, *words, expect=expect)

    def file(self, name, text):
        (self.world.dir / name).write_text(text)
        return self.world.dir / name

    def spec(self, **options):
        return self.file("spec.json", json.dumps({**SPEC, **options}))

    def nutcracker_yml(self):
        return self.file("nutcracker.yml", nutcracker_yaml({
            "first": {"listen": "127.0.0.1:1", "servers": ["127.0.0.1:3:1"]},
            "second": {"listen": "127.0.0.1:2", "redis": True, "redis_auth": SECRET,
                       "servers": ["127.0.0.1:4:1"]}}))

    def contents(self, path="/"):
        """What a stranger reads."""
        zk = self.plane.zk
        if not zk.exists(path):
            return {}
        found = {path: zk.get(path)[0] or b""}
        for child in zk.get_children(path):
            found |= self.contents(f"{path.rstrip('/')}/{child}")
        return found

    def refuses(self, *words):
        before = self.contents()
        for dry_run in ((), ("--dry-run",)):
            said = self(*words, *dry_run, expect=REFUSED).stderr
            assert "--open" in said and SECRET not in said
        assert self.contents() == before


@pytest.fixture
def tree(world, zookeeper, monkeypatch):
    monkeypatch.delenv("TWINRING_OPEN_TREE")
    return Tree(world, zookeeper)


def test_no_command_makes_an_open_tree(tree, monkeypatch):
    for words in (["init"], ["import", tree.nutcracker_yml()],
                  ["pool", "add", "p", "--from", tree.spec()],
                  ["pool", "apply", "p", "--from", tree.spec()]):
        tree.refuses(*words)
    monkeypatch.setenv("TWINRING_OPEN_TREE", "0")
    tree.refuses("init")
    monkeypatch.setenv("TWINRING_OPEN_TREE", "1")
    tree("init")
    tree("import", tree.nutcracker_yml())


def test_an_agent_that_starts_first_does_not_permit_it(tree):
    tree.plane.agent()
    wait_for(lambda: tree.plane.zk.exists("agents"), 30, "the agent's nodes")
    assert "--open" in tree("init", expect=REFUSED).stderr


@pytest.mark.parametrize("kind", SECRETS)
def test_a_new_password_needs_consent(tree, kind):
    tree("init", "--open")
    tree("pool", "add", "p", "--from", tree.spec(protocol=SECRETS[kind].get("protocol", "redis")))
    spec = tree.spec(**SECRETS[kind])
    for digest in ((), ("-d", tree.digest)):
        for command in ("set", "apply"):
            tree.refuses(*digest, "pool", command, "p", "--from", spec)
    tree("pool", "remove", "p", "--yes")
    for command in ("add", "apply"):
        tree.refuses("pool", command, "q", "--from", spec)
    tree("pool", "add", "q", "--from", spec, "--open")
    assert SECRET.encode() in tree.contents()["/pools/q/spec"]


def test_an_import_writes_none_of_its_pools(tree):
    tree("init", "--open")
    tree.refuses("import", tree.nutcracker_yml())
    tree("import", tree.nutcracker_yml(), "--open")
    tree("import", tree.nutcracker_yml())


def test_an_open_tree_keeps_working(tree):
    tree("init", "--open")
    tree("init")
    tree("pool", "add", "p", "--from", tree.spec(**SECRETS["pool"]), "--open")
    tree("pool", "set", "p", "timeout_ms=77")
    tree.refuses("pool", "set", "p", "--from", tree.spec(auth={"password": SECRET[:6]}))
    tree("pool", "set", "p", "auth.password=", "auth.password_env=TWINRING_PASSWORD")
    tree("pool", "rollback", "p")
    assert SECRET.encode() in tree.contents()["/pools/p/spec"]


@pytest.mark.parametrize("steps", [[["init"]], [["init", "--open"], ["secure"]]])
def test_a_closed_tree_takes_passwords(tree, steps):
    for words in (*steps, ["import", tree.nutcracker_yml()]):
        tree(*(() if "--open" in words else ("-d", tree.digest)), *words)
    assert SECRET in tree("-d", tree.digest, "pool", "show", "second", "--secrets").stdout
