"""twinring-proxy --servers: one pool, and no file."""

import json
import shlex
import signal
import socket
import subprocess

import pytest

from harness import env
from harness.clients.wire import Raw
from harness.env import free_port, wait_for
from harness.processes.process import Process
from harness.processes.redis_cluster import RedisCluster
from harness.processes.sentinels import Sentinel, copies

KEYS = [b"key:%d" % i for i in range(60)]


def run(*words):
    return subprocess.run([env.PROXY, *words], capture_output=True, text=True, errors="replace",
                          timeout=env.patience(30))


def listed(servers):
    return ",".join(server.text for server in servers)


def pool_of(*words):
    done = run(*words, "--dump-config")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)["pools"]["main"], done.stderr


def serve(world, port, *words):
    proxy = world.add(Process(world.dir, world.name("proxy"), [env.PROXY, *words]))
    proxy.start()
    return proxy, wait_for(lambda: world.add(Raw(("127.0.0.1", port))), 30, "the proxy")


def test_memcached_gets_the_options_of_a_new_cache_and_the_dump_finds_its_keys(world):
    servers, port = world.memcached(3), free_port()
    words = ["--servers", listed(servers), "--listen", str(port)]
    pool, said = pool_of(*words)
    assert (pool["hash"], pool["gutter_ms"], pool["on_error"]) == ("murmur", 30000, "miss")
    assert said == (f"memcached pool 'main' on 127.0.0.1:{port}, with hash=murmur gutter_ms=30000 "
                    "on_error=miss. To find keys that another proxy has placed, use that proxy's "
                    "file: -c FILE\n")
    proxy, c = serve(world, port, *words)
    assert {c.mc_set(key, key) for key in KEYS} == {b"STORED\r\n"}
    proxy.signal(signal.SIGHUP)
    assert [c.mc_get(key) for key in KEYS] == KEYS
    proxy.kill()
    (world.dir / "proxy.yml").write_text(run(*words, "--dump-config").stdout)
    _, c = serve(world, port, "-c", world.dir / "proxy.yml")
    assert [c.mc_get(key) for key in KEYS] == KEYS
    servers[0].kill()
    assert 0 < [c.mc_get(key) for key in KEYS].count(None) < len(KEYS)


def test_a_redis_that_is_down_gives_errors_and_no_misses(world):
    servers, port = world.redis(2), free_port()
    pool, _ = pool_of("--servers", listed(servers))
    assert (pool["protocol"], pool.get("gutter_ms", 0), pool["on_error"]) == ("redis", 0, "error")
    _, c = serve(world, port, f"--servers={listed(servers)}", f"--listen=127.0.0.1:{port}")
    assert {c.resp("SET", key, "v") for key in KEYS} == {b"+OK\r\n"}
    servers[0].kill()
    assert {c.resp("GET", key)[:2] for key in KEYS} >= {b"$1"}
    assert {c.resp("GET", key)[:1] for key in KEYS} == {b"$", b"-"}
    assert b"$-1\r\n" not in {c.resp("GET", key) for key in KEYS}


@pytest.mark.parametrize("form", ["{}", "redis://{}", "redis://{}/", "valkey://{}/0"])
def test_one_redis_keeps_its_databases(world, form):
    [server], port = world.redis(1), free_port()
    with server.raw() as direct:
        direct.resp_all([("SELECT", 1), ("SET", "menu", "cached")])
    _, c = serve(world, port, "--servers", form.format(server.text), "--listen", str(port))
    assert c.resp_all([("SELECT", 1), ("GET", "menu")]) == [b"+OK\r\n", b"$6\r\ncached\r\n"]


def test_a_repeated_option_adds_servers(world):
    a, b, c = world.memcached(3)
    assert (pool_of("--servers", a.text, f"--servers={listed([b, c])}")[0]
            == pool_of("--servers", listed([a, b, c]))[0])


def test_a_url_without_a_port_gets_the_usual_one():
    """With memcached as the protocol, no server is asked."""
    words = ["--protocol", "memcached", "--servers"]
    assert (pool_of(*words, "memcached://127.0.0.1,redis://[::1]")[0]
            == pool_of(*words, "127.0.0.1:11211,[::1]:6379")[0])


@pytest.mark.parametrize("url", [
    "redis://:hunter2@127.0.0.1:1", "redis://user:hunter2,hunter2@127.0.0.1:1/0",
    "redis://127.0.0.1:1?password=hunter2", "hunter2@127.0.0.1:1", "redis://a:hunter2/x@127.0.0.1",
    "rediss://127.0.0.1:1", "redis://127.0.0.1:1/1", "redis://", "http://127.0.0.1:1"])
def test_a_url_that_says_more_is_explained_and_not_repeated(url):
    done = run("--servers", url)
    assert done.returncode == 1 and "redis://HOST:PORT" in done.stderr and "`auth`" in done.stderr
    assert "hunter2" not in done.stdout + done.stderr


def refusal(*words):
    done = run(*words, "--dump-config")
    assert done.returncode == 1 and done.stdout == "", done.stderr
    return done.stderr


def takes_writes(world, port, *words):
    _, c = serve(world, port, *words)
    wait_for(lambda: {c.resp("SET", key, "v") for key in KEYS} == {b"+OK\r\n"}, 30, "writes")


@pytest.mark.parametrize("chosen, options", [
    ([0, 1, 2], []), ([2, 1], []), ([1, 3, 0], ["--protocol", "redis"])])
def test_replicas_are_refused_and_the_printed_command_works(world, chosen, options):
    servers, port = [*copies(world, 3), *world.redis(1)], free_port()
    said = refusal("--servers", listed(servers[i] for i in chosen), "--listen", str(port), *options)
    assert "is a replica" in said
    words = shlex.split(said.split("List only primaries: twinring-proxy ")[1])
    assert sorted(words[1].split(",")) == sorted(servers[i].text for i in {0, *chosen} - {1, 2})
    takes_writes(world, port, *words)


def test_one_replica_is_served_with_a_warning(world):
    pool, said = pool_of("--servers", copies(world, 2)[1].text)
    assert pool["distribution"] == "single" and "is a replica" in said.splitlines()[0]


def follow_printed_file(world, servers, why):
    port, path = free_port(), world.dir / "printed.yml"
    said, text = refusal("--servers", listed(servers), "--listen", str(port)).split("\n\n")
    assert why in said
    path.write_text(text)
    takes_writes(world, port, "-c", path)


def test_a_sentinel_is_refused_and_the_printed_file_works(world):
    sentinel = world.add(Sentinel(world, world.redis(1)[0])).launch()
    follow_printed_file(world, [sentinel], "is a Sentinel")


@pytest.mark.parametrize("count", [1, 3])
def test_a_cluster_is_refused_and_the_printed_file_works(world, count):
    follow_printed_file(world, RedisCluster(world, replicas=0).nodes[:count], "a Redis Cluster")


def test_it_listens_on_loopback(world):
    done = run("--servers", "127.0.0.1:1", "--protocol", "redis", "--dump-config")
    assert [each["listen"] for each in json.loads(done.stdout)["listeners"]] == ["127.0.0.1:22121"]


def test_one_server_that_answers_is_enough(world):
    [server], [silent] = world.redis(1, options=["--requirepass", "word"]), world.memcached(1)
    silent.pause()
    pool, said = pool_of("--servers", f" {silent.text} , localhost:{server.port},")
    assert pool["protocol"] == "redis" and len(pool["servers"]) == 2
    assert f"{silent.text} does not answer" in said and "wants a password" in said


def test_it_asks_for_the_protocol_if_the_servers_do_not_tell(world):
    [memcached], [redis] = world.memcached(1), world.redis(1)
    with socket.create_server(("127.0.0.1", 0)) as mute:
        for servers, said in [
                (f"127.0.0.1:{free_port()},127.0.0.1:{mute.getsockname()[1]}", "no server answers"),
                (listed([redis, memcached]), f"{memcached.text} is a memcached, but {redis.text}")]:
            done = run("--servers", servers)
            assert done.returncode == 1 and said in done.stderr and "--protocol" in done.stderr
            assert pool_of("--servers", servers, "--protocol=redis")[0]["protocol"] == "redis"


@pytest.mark.parametrize("words, said", [
    (["--servers", "cache1"], "port"), (["--servers", ""], "server"),
    (["--servers", "127.0.0.1:1,127.0.0.1:1"], "127.0.0.1:1"), (["--servers", b"\xff:1"], "UTF-8"),
    (["--servers", "127.0.0.1:1", "--listen", "70000"], "port"),
    (["--servers", "127.0.0.1:1", "--protocol", "http"], "memcached or redis, not 'http'"),
    (["--servers", "127.0.0.1:1", "-c", "proxy.yml"], "not both"),
    (["--listen", "7000"], "need --servers")])
def test_bad_arguments_are_named(words, said):
    done = run(*words)
    assert done.returncode == 1 and said in done.stderr.splitlines()[0], done.stderr


def test_older_abbreviations_keep_their_meaning(world):
    path = world.dir / "proxy.yml"
    path.write_text("listeners: [{listen: '127.0.0.1:1', pool: p}]\n"
                    "pools: {p: {protocol: redis, auth: {password: word}, servers: ['a:1']}}\n")
    done = run("-c", path, "--du", "--se", "--p", world.dir / "pid")
    assert done.returncode == 0 and '"word"' in done.stdout, done.stderr


@pytest.mark.parametrize("end", [signal.SIGTERM, signal.SIGKILL], ids=["stopped", "killed"])
def test_an_acknowledged_delete_survives_the_proxy(world, monkeypatch, end):
    monkeypatch.setenv("XDG_STATE_HOME", str(world.dir / "state"))
    servers, port = world.memcached(2), free_port()
    relay = world.relay(servers[0].addr)
    words = ["--servers", listed([relay, servers[1]]), "--listen", str(port)]
    proxy, c = serve(world, port, *words)
    assert {c.mc_set(key, key) for key in KEYS} == {b"STORED\r\n"}
    direct = world.add(servers[0].raw())
    deleted, kept = [key for key in KEYS if direct.mc_get(key)][:2]
    relay.refuse()
    relay.drop_all("reset")
    assert c.mc(b"delete %s\r\n" % deleted) == b"NOT_FOUND\r\n"
    proxy.signal(end)
    proxy.wait(30)
    assert [f.name for f in (world.dir / "state/twinring").iterdir()] == [f"127.0.0.1:{port}"]
    relay.listen()
    _, c = serve(world, port, *words, "--protocol", "memcached")
    assert (c.mc_get(deleted), c.mc_get(kept)) == (None, kept)


def test_without_a_state_directory_there_is_no_gutter(world, monkeypatch):
    (world.dir / "file").touch()
    monkeypatch.setenv("XDG_STATE_HOME", str(world.dir / "file"))
    pool, said = pool_of("--servers", listed(world.memcached(2)))
    assert pool.get("gutter_ms", 0) == 0 and "the pool has no gutter" in said
