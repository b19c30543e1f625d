"""A nutcracker.yml with a password and `redis_db` is refused: twemproxy has its keys in database 0,
and Twinring 0.6.0 has them in `redis_db`."""

import os
import subprocess

import pytest

from harness import env
from harness.checkers.advice import Operator, enters
from harness.clients.wire import Raw
from harness.env import wait_for
from harness.pools.doctored import KEYS, fill, pool_of, write_file
from harness.processes.ctl import ctl

REFUSED = 3
SERVERS = {"listen": "127.0.0.1:1", "redis": True, "servers": ["127.0.0.1:2:1"]}


def check(path, program=env.PROXY):
    return subprocess.run([program, "-t", "-c", path], capture_output=True, text=True, timeout=30,
                          check=False, env={**os.environ, "PASSWORD": "s3cret"})


def serve(world, path, pool):
    """The proxy, and a client that has logged in."""
    address = ("127.0.0.1", int(pool["listen"].split(":")[1]))
    proxy = world.proxy(config_path=path, argv=[env.PROXY, "-c", path])
    client = world.add(wait_for(lambda: Raw(address), 30, "the proxy"))
    assert client.resp("AUTH", pool["redis_auth"]) == b"+OK\r\n"
    return proxy, client


def finds_all_keys(client):
    return set(client.resp_all([("GET", key) for key in KEYS])) == {b"$1\r\nx\r\n"}


@pytest.mark.parametrize("password", [{"redis_auth": "s3cret"}, {"redis_auth_env": "PASSWORD"}])
def test_no_program_serves_or_imports_it(world, password):
    path = write_file(world,
                      good={**SERVERS, "listen": "127.0.0.1:3", "servers": ["a:4:1"], **password},
                      p={**SERVERS, **password, "redis_db": 2})
    (world.dir / "nutcracker").symlink_to(env.PROXY)
    source = ("-s", f"file:{world.dir}/tree")
    ctl(*source, "init")
    started = subprocess.run([env.PROXY, "-c", path], capture_output=True, text=True, timeout=30,
                             check=False)
    for done in (check(path), check(path, world.dir / "nutcracker"), started,
                 ctl(*source, "import", path, expect=REFUSED),
                 ctl("validate", path, expect=REFUSED)):
        assert done.returncode != 0 and "s3cret" not in done.stderr and "'good'" not in done.stderr
        for text in ("pool 'p'", "remove redis_db", "in database 2", "--dump-config"):
            assert text in done.stderr
    assert not (world.dir / "tree/pools/good").exists()


def test_coming_from_twemproxy_one_removes_redis_db(world):
    servers = world.redis(2, password="s3cret")
    pool = fill(world, pool_of("redis", servers, redis_auth="s3cret", redis_db=2))
    assert "remove redis_db" in check(write_file(world, p=pool)).stderr
    del pool["redis_db"]
    assert finds_all_keys(serve(world, write_file(world, p=pool), pool)[1])


@enters("CONVERT_FILE")
@pytest.mark.parametrize("adviser", ["proxy", "doctor"])
def test_coming_from_0_6_0_one_converts_the_file(world, adviser):
    """Without a password, twemproxy puts the keys where 0.6.0 did with one."""
    servers = world.redis(3)
    pool = fill(world, pool_of("redis", servers, redis_db=2, hash="murmur"))
    for server in servers:
        assert server.call("CONFIG", "SET", "requirepass", "s3cret") == b"+OK\r\n"
    pool["redis_auth"] = "s3cret"
    path = write_file(world, p=pool)

    operator = Operator(world, f"file:{world.dir}/no tree")
    said = check(path).stderr if adviser == "proxy" else operator.ctl("doctor", path)
    operator.follow("CONVERT_FILE", said, around=f"cd {world.dir} && {{}}")
    converted = world.dir / "converted.yml"
    assert converted.stat().st_mode & 0o077 == 0
    path.write_bytes(converted.read_bytes())
    assert finds_all_keys(serve(world, path, pool)[1])


def test_no_export_has_the_pair(plane, world):
    spec = {"protocol": "redis", "mode": "cache", "auth": {"password": "s3cret"},
            "servers": ["127.0.0.1:1:1"]}
    plane.set_spec({**spec, "redis_db": 2}, "pair")
    plane.set_spec({**spec, "servers": ["127.0.0.1:2:1"]}, "good")
    output = world.dir / "output.yml"
    agent = plane.agent(outputs=[{"nutcracker": str(output), "listen": "/run/{pool}.sock"}])
    wait_for(lambda: "nutcracker ignores redis_db" in agent.log(), 30, "the agent's refusal")
    wait_for(lambda: "good:" in output.read_text(), 30, "the other pool")
    assert "redis_db" not in output.read_text()
    export = ("-s", plane.source, "export", "--format", "nutcracker")
    for options in ((), ("--secrets",), ("pair",)):
        refused = ctl(*export, *options, expect=REFUSED)
        assert "ignores redis_db" in refused.stderr and not refused.stdout
