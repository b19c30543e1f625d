"""What operators do wrong, or look at: each mistake is answered by name, at once, and costs nobody else
anything."""

import grp
import json
import os
import shutil
import subprocess

import pytest

from harness import env
from harness.clients.binary import TEMPORARY, Binary, store
from harness.clients.wire import Raw
from harness.env import free_port, wait_for
from harness.processes.agent import Agent, FollowingProxy, spec
from harness.processes.ctl_tree import FAILED, REFUSED, FileTree
from harness.processes.proxy import pool

PASSWORD = "s3cret-word"


@pytest.fixture
def files(world):
    return FileTree(world)


def test_a_listener_without_a_pool_costs_nobody_else_anything(world, files):
    """A typo in one listener: the other pool is served, the typo's clients are told, status says it."""
    files("init")
    body = json.dumps(spec("memcached", world.memcached(1)))
    files("pool", "add", "cache", "--from", "-", stdin=body)
    agent = world.add(Agent(world.dir, "a1", files.source)).launch()
    proxy = world.add(FollowingProxy(world.dir, "p1", agent.run_dir, ["cache", "cahce"]))
    proxy.begin()
    wait_for(lambda: proxy.ready, 15, "the proxy to serve")
    with proxy.raw("cache") as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
    why = "there is no pool 'cahce' (did you mean 'cache'?)"
    with proxy.raw("cahce") as c:
        c.send(b"get k\r\n")
        assert c.line() == f"SERVER_ERROR {why}\r\n".encode()
    with proxy.raw("cahce") as c:
        assert c.resp("GET", "k") == f"-UNAVAILABLE {why}\r\n".encode()
    with Binary(proxy.addr("cahce")) as c:
        for _ in range(2):
            r = c.ask(store("set", b"k", bytes(100000)))
            assert (r.status, r.value) == (TEMPORARY, why.encode())
    wait_for(lambda: why in files.out("status"), 10, "status to say it")
    files("status", "--check", expect=FAILED)
    # The pool comes after all: nothing needs to be restarted.
    files("pool", "add", "cahce", "--from", "-", stdin=body)

    def served():
        with proxy.raw("cahce") as c:
            c.send(b"get k\r\n")
            return c.line().startswith(b"VALUE")
    wait_for(served, 15, "the new pool")
    wait_for(lambda: why not in files.out("status"), 10, "status to forget it")
    # It goes, and the next start of the proxy finds a listener without a pool.
    assert "proxy p1 at a1 listens for this pool" in files.err("pool", "remove", "cahce", "--yes")
    wait_for(lambda: "cahce" not in proxy.shown()["pools"], 10, "the pool to be gone")
    proxy.stop()
    proxy.begin()
    wait_for(lambda: proxy.ready, 15, "the proxy to serve again")
    with proxy.raw("cache") as c:
        assert c.mc_get(b"k") == b"v"
    with proxy.raw("cahce") as c:
        c.send(b"get k\r\n")
        assert c.line() == f"SERVER_ERROR {why}\r\n".encode()


def test_a_name_that_is_cut_in_the_middle_of_a_letter_harms_nobody(world, files):
    files("init")
    files("pool", "add", "cache", "--from", "-", stdin=json.dumps(spec("memcached", world.memcached(1))))
    agent = world.add(Agent(world.dir, "a1", files.source)).launch()
    proxy = world.add(FollowingProxy(world.dir, "p1", agent.run_dir, ["cache", "x" + 60 * "ü"])).launch()
    wait_for(lambda: "there is no pool 'x" in files.out("status"), 10, "status to say it")
    with proxy.raw("cache") as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"


def test_a_client_from_before_its_pool_has_to_know_the_password(world, files):
    files("init")
    files("pool", "add", "cache", "--from", "-", stdin=json.dumps(spec("memcached", world.memcached(1))))
    agent = world.add(Agent(world.dir, "a1", files.source)).launch()
    proxy = world.add(FollowingProxy(world.dir, "p1", agent.run_dir, ["cache", "store"])).launch()
    store = spec("redis", world.redis(1, password=PASSWORD), auth={"password": PASSWORD})
    with proxy.raw("store") as c:
        assert c.resp("GET", "k") == b"-UNAVAILABLE there is no pool 'store'\r\n"
        files("pool", "add", "store", "--from", "-", stdin=json.dumps(store))
        said = wait_for(lambda: b"there is no" not in (a := c.resp("GET", "k")) and a,
                        10, "the pool")
        assert said.startswith(b"-NOAUTH ")
        assert c.resp("AUTH", PASSWORD) == b"+OK\r\n"
        assert c.resp("GET", "k") == b"$-1\r\n"


def test_status_names_a_listener_while_there_are_no_pools(world, files):
    """Before the first pool is made, and after the last one was removed."""
    files("init")
    agent = world.add(Agent(world.dir, "a1", files.source)).launch()
    address = ("127.0.0.1", free_port())
    proxy = world.add(FollowingProxy(world.dir, "p1", agent.run_dir, ["cache"],
                                     listener_options={"listen": "%s:%d" % address}))
    proxy.begin()
    why = "proxy p1: it listens for pool 'cache', but there are no pools"
    wait_for(lambda: why in files.out("status"), 10, "status to say it")
    files("status", "--check", expect=FAILED)
    with Raw(address) as c:
        c.send(b"get a\r\n")
        assert c.line() == b"SERVER_ERROR there is no pool 'cache' yet: the agent has named none\r\n"
    files("pool", "add", "cache", "--from", "-", stdin=json.dumps(spec("memcached", world.memcached(1))))
    wait_for(lambda: proxy.ready, 15, "the proxy to serve")
    assert why not in files.out("status")
    files("pool", "remove", "cache", "--yes")
    wait_for(lambda: why in files.out("status"), 10, "status to say it again")


def test_an_imported_cache_grows_without_losing_keys(world, files):
    """auto_eject_hosts, which most nutcracker.yml have, would turn the moving of keys off."""
    servers = world.memcached(4)
    lines = [f"  - {s.text}:1 mc{i}" for i, s in enumerate(servers[:3])]
    text = "\n".join(["sessions:", "  listen: 127.0.0.1:22121", "  distribution: ketama",
                      "  auto_eject_hosts: true", "  servers:", *lines, ""])
    files("init")
    assert "auto_eject_hosts is left out" in files.err("import", files.file("n.yml", text))
    agent = world.add(Agent(world.dir, "a1", files.source)).launch()
    proxy = world.add(FollowingProxy(world.dir, "p1", agent.run_dir, ["sessions"]))
    proxy.begin()
    wait_for(lambda: proxy.ready, 15, "the proxy to serve")
    keys = [b"key-%d" % i for i in range(2000)]
    with proxy.raw("sessions") as c:
        for k in keys:
            assert c.mc_set(k, k) == b"STORED\r\n"
        files("expand", "sessions", servers[3].text, "mc3")
        wait_for(lambda: "mc3" in proxy.ring("sessions"), 30, "the new server to be used")
        lost = [k for k in keys if c.mc_get(k) != k]
        assert not lost, f"{len(lost)} of {len(keys)} keys are lost"
    assert int(servers[3].stats()["curr_items"]) > 0


def test_looking_makes_no_tree(world, files):
    typo = FileTree(world)
    typo.source = f"file:{world.dir}/a/typo"
    (world.dir / "a").mkdir()
    for args in (["status"], ["pool", "list"], ["log"], ["pool", "set", "p", "timeout_ms=1"]):
        assert "there is no tree" in typo.err(*args, expect=REFUSED)
    assert typo.json("init", "--dry-run")["new"] is True
    assert not list((world.dir / "a").iterdir())
    typo("init")
    typo("status")


def test_status_names_the_elected_coordinator(files):
    """The lowest number is elected, whatever the names before it."""
    files("init")
    for name, who in (("n-aaaa-0000000007", "second"), ("n-ffff-0000000003", "first")):
        files.write(f"lock/coordinator/{name}", json.dumps({"id": who}))
    assert files.json("status")["coordinator"] == "first"


def test_passwords_are_masked(world, files):
    files("init")
    body = json.dumps({**pool("redis", world.servers("redis", 1)), "mode": "storage",
                       "auth": {"password": PASSWORD}})
    assert PASSWORD not in files.out("pool", "add", "p", "--from", "-", "--dry-run", stdin=body)
    files("pool", "add", "p", "--from", "-", stdin=body)
    files.apply("p")
    masked = files.out("pool", "show", "p")
    for args in (["pool", "show", "p"], ["pool", "show", "p", "--effective"], ["export"],
                 ["export", "--format", "nutcracker"], ["pool", "set", "p", "timeout_ms=77", "-n"]):
        for more in ([], ["--json"]):
            assert PASSWORD not in files.out(*args, *more), args
            assert PASSWORD in files.out(*args, *more, "--secrets"), args
    assert "--secrets" in files.err("export")
    # What is written keeps the password, and the mask is never taken for one.
    files("pool", "set", "p", "timeout_ms=77")
    assert PASSWORD in files.read("pools/p/spec")
    assert "--secrets" in files.err("pool", "set", "p", "--from", "-", stdin=masked, expect=REFUSED)
    assert PASSWORD in files.read("pools/p/spec")
    for more, shown in (([], False), (["--secrets"], True)):
        config = files.file("p.yml", files.out("export", "--secrets"))
        out = subprocess.run([env.PROXY, "-c", config, "--dump-config", *more], text=True,
                             capture_output=True, check=True, timeout=30).stdout
        assert (PASSWORD in out) == shown


PROXY_USER, AGENT_USER, STRANGER, GROUP = "daemon", "backup", "games", "www-data"  # Debian has them


HELLO = """
import socket, sys
s = socket.socket(socket.AF_UNIX)
s.connect(sys.argv[1])
try:
    s.sendall(b'{"id":1,"method":"hello"}\\n')
except BrokenPipeError:
    pass  # refused before we asked; why can still be read
print(s.recv(4096).decode())
"""


def as_user(user, group, also=None):
    groups = f"--groups={also}" if also else "--clear-groups"
    return ["setpriv", f"--reuid={user}", f"--regid={group}", groups, "--"]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can start programs as two other users")
def test_proxy_and_agent_are_two_users(world, files):
    """As the units start them: the directory belongs to the proxy, the group may use its sockets."""
    files("init")
    files("pool", "add", "cache", "--from", "-",
          stdin=json.dumps(spec("memcached", world.memcached(1))))
    agent = world.add(Agent(world.dir, "a1", files.source, run=as_user(AGENT_USER, GROUP)))
    agent.write_config()
    shutil.chown(agent.run_dir, PROXY_USER, GROUP)
    for path in (agent.state_dir, files.root, *files.root.rglob("*")):
        shutil.chown(path, AGENT_USER)
    agent.launch()
    proxy = world.add(FollowingProxy(
        world.dir, "p1", agent.run_dir, ["cache"], proxy_options={"control_group": GROUP},
        argv=[*as_user(PROXY_USER, PROXY_USER, GROUP), "/bin/sh", "-c", 'umask 077; exec "$@"', "-",
              # A copy, because that user may not enter our folder, as below /root.
              shutil.copy(env.PROXY, world.dir), "-c", world.dir / "p1.yml"]))
    proxy.begin()
    wait_for(lambda: proxy.ready, 15, "the proxy to be served by the agent")
    with proxy.raw("cache") as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
    for suffix, mode in (("sock", 0o660), ("lock", 0o640)):
        st = (agent.run_dir / f"p1.{suffix}").stat()
        assert (st.st_mode & 0o777, st.st_gid) == (mode, grp.getgrnam(GROUP).gr_gid)

    def hello(user, group):
        return subprocess.run([*as_user(user, group), "/usr/bin/python3", "-c", HELLO,
                               proxy.control_path], capture_output=True, text=True, timeout=30).stdout
    assert '"pid"' in hello(STRANGER, GROUP)
    # By the kernel's word, not by the file's mode.
    os.chmod(agent.run_dir, 0o755)
    os.chmod(proxy.control_path, 0o666)
    assert "FORBIDDEN" in hello(STRANGER, STRANGER)


def test_install_in_place_of_nutcracker(world):
    """Debian's service runs /usr/sbin/nutcracker without options."""
    to = world.dir / "package"
    subprocess.run(["make", "-o", "all", "install", f"MODE={env.BUILD}", f"DESTDIR={to}", "PREFIX=/usr",
                    "NUTCRACKER=1"], cwd=env.ROOT, check=True, capture_output=True, timeout=120)
    assert os.readlink(to / "usr/sbin/nutcracker") == "/usr/bin/twinring-proxy"
    doc = to / "usr/share/doc/twinring"
    assert (doc / "README.md").read_text().startswith("# Twinring\n")
