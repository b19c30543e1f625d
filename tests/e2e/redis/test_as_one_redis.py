"""Libraries and tools that take a pool for one Redis get the answers of one Redis."""

import hashlib
import json
import os
import re

import pytest

from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.processes import programs
from harness.processes.agent import Agent, FollowingProxy, spec
from harness.processes.ctl_tree import FileTree
from harness.processes.proxy import pool

OK = b"+OK\r\n"
PATIENT = {"timeout_ms": 20000}
SCRIPT = "return redis.call('incr', KEYS[1])"
SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()


def test_scripts_load_while_a_server_is_down(world):
    servers = world.redis(3)
    proxy = world.proxy({"p": pool("redis", servers, server_retry_timeout_ms=100, **PATIENT)})
    keys = [f"k{i}" for i in range(30)]
    servers[0].kill()
    with proxy.raw() as c:
        healthy = [key for key in keys if c.resp("SET", key, 0) == OK]
        assert 0 < len(healthy) < len(keys)
        assert decode(c.resp("SCRIPT", "EXISTS", SHA)) == [0]
        assert decode(c.resp("SCRIPT", "LOAD", SCRIPT)) == SHA.encode()
        assert decode(c.resp("SCRIPT", "EXISTS", *[SHA, "0" * 40] * 300)) == [1, 0] * 300
        assert c.resp("SCRIPT", "LOAD", "no lua").startswith(b"-ERR Error compiling")
        assert c.resp("EVALSHA", SHA, 1, healthy[0]) == b":1\r\n"
        servers[0].restart()
        away = next(key for key in keys if key not in healthy)
        wait_for(lambda: c.resp("SET", away, 0) == OK, 20, "the server to be back")
        assert c.resp("EVALSHA", SHA, 1, away) == b":1\r\n"
        for server in servers:
            server.kill()
        assert c.resp("SCRIPT", "LOAD", SCRIPT).startswith(b"-")


def info(c, section):
    lines = decode(c.resp("INFO", section)).decode().split()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def test_config_get_databases_covers_every_database(world):
    servers = world.redis(1)
    proxy = world.proxy(
        {
            "p": pool("redis", servers, databases={"5": {"prefix": "five:"}, "2": "q"}, **PATIENT),
            "q": pool("redis", servers, redis_db=1, **PATIENT),
        }
    )
    with proxy.raw("p") as c, proxy.raw("q") as other:
        for database in (0, 2, 5):
            assert c.resp("SELECT", database) == OK
            assert decode(c.resp("CONFIG", "GET", "databases")) == [b"databases", b"6"]
        assert decode(other.resp("CONFIG", "GET", "databases")) == [b"databases", b"1"]


def test_info_says_loading_when_all_servers_load(world):
    slow, quick = world.redis(2)
    with slow.client() as c:
        c.resp_all([("SET", f"k{i}", "v" * 1100) for i in range(3000)])
        assert c.resp("CONFIG", "SET", "rdbcompression", "no") == c.resp("SAVE") == OK
    slow.kill()
    slow.options += [
        "--key-load-delay",
        "100000",
        "--loading-process-events-interval-bytes",
        "1024",
    ]
    slow.argv = slow.arguments()
    slow.start()
    wait_for(lambda: slow.call("PING").startswith(b"-LOADING"), 20, "the server to load")
    proxy = world.proxy(
        {"all": pool("redis", [slow], **PATIENT), "some": pool("redis", [quick, slow], **PATIENT)}
    )
    with proxy.raw("all") as c, proxy.raw("some") as other:
        assert info(c, "persistence")["loading"] == "1"
        wait_for(
            lambda: info(c, "twinring")["servers_down"] == "1" or not c.resp("GET", "k"),
            20,
            "it to be down",
        )
        assert info(c, "persistence")["loading"] == "1"
        assert info(other, "persistence")["loading"] == "0"
        slow.kill()
        (slow.workdir / "dump.rdb").unlink()
        slow.restart()
        wait_for(lambda: info(c, "persistence")["loading"] == "0", 30, "the server to be back")


def test_info_keyspace_leaves_our_own_keys_out(world):
    files = FileTree(world)
    files("init")
    files(
        "pool",
        "add",
        "p",
        "--from",
        "-",
        stdin=json.dumps(spec("redis", world.redis(3), mode="storage", **PATIENT)),
    )
    agent = world.add(Agent(world.dir, "a1", files.source)).launch()
    with world.add(FollowingProxy(world.dir, "p0", agent.run_dir, ["p"])).launch().raw() as c:
        for i in range(10):
            wait_for(lambda i=i: c.resp("SET", f"k{i}", 1) == OK, 30, "the pool")
        assert c.resp("EXPIRE", "k0", 1000) == b":1\r\n"
        wait_for(lambda: info(c, "keyspace")["db0"].startswith("keys=10,expires=1,"), 20, "10 keys")
        c.resp("DEL", *[f"k{i}" for i in range(10)])
        wait_for(lambda: not info(c, "keyspace"), 20, "the kept answer to go")


def test_config_resetstat_resets_info_but_not_the_metrics(world):
    proxy = world.proxy({"p": pool("redis", world.redis(2), allow_config=True, **PATIENT)})
    with proxy.raw() as c, proxy.raw() as other:
        for client in (c, other):
            client.resp_all([("SET", "a", 1), ("LPUSH", "a", 1), ("GET", "a")])
        assert c.resp_all([("CONFIG", "RESETSTAT"), ("GET", "a")])[0] == OK
        calls = info(c, "commandstats")
        assert set(calls) == {"cmdstat_get", "cmdstat_info"} and calls["cmdstat_get"].startswith(
            "calls=1,"
        )
        assert not info(c, "errorstats") and info(c, "stats")["keyspace_hits"] == "1"
        other.resp("LPUSH", "a", 1)
        assert info(c, "errorstats") == {"errorstat_WRONGTYPE": "count=1"}
    assert proxy.stats()["p"]["hits"] == 3


def test_client_list_has_the_last_command(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1), **PATIENT)})
    with proxy.raw() as c, proxy.raw() as getter, proxy.raw() as reader, proxy.raw():
        getter.resp("GET", "a")
        reader.send(command("XREAD", "BLOCK", 0, "STREAMS", "s", "$"))
        wait_for(
            lambda: sorted(re.findall(rb"cmd=(\S+)", c.resp("CLIENT", "LIST")))
            == [b"NULL", b"client|list", b"get", b"xread"],
            20,
            "the commands",
        )


def test_only_an_error_of_the_proxy_closes_a_scanning_client(world):
    [server] = world.redis(1)
    with world.proxy({"p": pool("redis", [server], **PATIENT)}).raw() as c:
        for words in (("COUNT", 0), ("MATCH",), ("COUNT", "x")):
            assert c.resp("SCAN", 0, *words) == server.call("SCAN", 0, *words)
        server.kill()
        assert c.resp("SCAN", 0).startswith(b"-") and c.closed()


@pytest.mark.parametrize(
    "keys, filled", [(["{s}1"], "{s}1"), (["{s}1", "{s}2"], "{s}1"), (["{s}1", "{s}2"], "{s}2")]
)
def test_xread_waits_on_when_its_key_changes_type(world, keys, filled):
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server], **PATIENT)})
    with proxy.raw() as reader, proxy.raw() as c:
        c.resp("XADD", "{s}1", "1-1", "f", "old")
        reader.send(command("XREAD", "COUNT", 5, "BLOCK", 0, "STREAMS", *keys, *["$"] * len(keys)))
        wait_for(lambda: info(c, "clients")["blocked_clients"] == "1", 20, "the reader to wait")
        c.resp("SET", "{s}1", "text")
        wait_for(
            lambda: b"WRONGTYPE" in server.call("INFO", "errorstats"),
            20,
            "the proxy to see the string",
        )
        assert c.resp("XREAD", "BLOCK", 0, "STREAMS", *keys, *["1-1"] * len(keys)).startswith(
            b"-WRONGTYPE"
        )
        c.resp_all([("DEL", filled), ("XADD", filled, "2-1", "f", "new")])
        assert decode(reader.resp_raw()) == [[filled.encode(), [[b"2-1", [b"f", b"new"]]]]]


def test_evalsha_survives_the_eviction_of_its_script(world):
    """SCRIPT FLUSH at the server stands for the eviction, which Redis has from 7.4 on."""
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server], **PATIENT)})
    with proxy.raw() as c, proxy.raw() as other:
        assert c.resp("EVAL", SCRIPT, 1, "k") == b":1\r\n"
        for turn in range(2, 5):
            assert c.resp("EVALSHA", SHA, 1, "k") == b":%d\r\n" % turn
            other.resp_all([("EVAL", f"return {i}", 1, "k") for i in range(500)])
            server.call("SCRIPT", "FLUSH")


def test_evalsha_survives_an_eviction_by_a_newer_redis(world):
    if not os.environ.get("REDIS_NEW"):
        pytest.skip("REDIS_NEW names no server")
    [server] = programs.start(world, programs.identify(os.environ["REDIS_NEW"]), 1)
    proxy = world.proxy({"p": pool("redis", [server], **PATIENT)})
    with proxy.raw() as c:
        assert c.resp("EVAL", SCRIPT, 1, "k") == b":1\r\n"
        c.resp_all([("EVAL", f"return {i}", 1, "k") for i in range(600)])
        assert decode(server.call("SCRIPT", "EXISTS", SHA)) == [0]
        assert c.resp("EVALSHA", SHA, 1, "k") == b":2\r\n"


def test_module_list_and_monitor(world):
    [server] = world.redis(1, password="hunter2")
    proxy = world.proxy(
        {
            name: pool(
                "redis",
                [server],
                allow_config=name != "closed",
                auth={"password": "hunter2"},
                **PATIENT,
            )
            for name in ("p", "q", "closed")
        }
    )
    monitor, other, closed, *clients = (
        world.add(proxy.raw(name)) for name in ("p", "q", "closed", "p", "p")
    )
    assert monitor.resp("MONITOR").startswith(b"-NOAUTH")
    for c in (monitor, other, closed):
        assert c.resp("AUTH", "hunter2") == OK
    assert closed.resp("MODULE", "LIST") == server.call("MODULE", "LIST")
    assert closed.resp("MODULE", "UNLOAD", "x").startswith(b"-ERR 'module")
    assert b"allow_config" in closed.resp("MONITOR")
    assert monitor.resp("MONITOR") == OK
    for c in clients:
        other.resp("GET", "of-another-pool")
        c.resp_all(
            [
                ("AUTH", "hunter2"),
                ("HELLO", 2, "AUTH", "default", "hunter2"),
                ("CONFIG", "SET", "masterauth", "hunter2"),
                ("ACL", "SETUSER", "u", ">hunter2"),
                ("SET", "k", b'a"\r\n\xff'),
            ]
        )
        c.send(b"PING inline\r\n")
        c.resp_raw()
        lines = [
            re.fullmatch(rb"\+\d+\.\d{6} \[0 127\.[\d.]+:\d+\] (.*)\r\n", monitor.resp_raw())[1]
            for _ in range(4)
        ]
        assert lines == [
            b'"AUTH" "(redacted)"',
            b'"HELLO" "2"' + b' "(redacted)"' * 3,
            rb'"SET" "k" "a\"\r\n\xff"',
            b'"PING" "inline"',
        ]
    assert monitor.resp("RESET") == b"+RESET\r\n"
    clients[0].resp("GET", "k")
    assert monitor.resp("AUTH", "hunter2") == OK


def test_a_monitor_that_does_not_read_is_closed(world):
    proxy = world.proxy(
        {"p": pool("redis", world.redis(1), allow_config=True, **PATIENT)},
        proxy_options={"client_output_max": "1m"},
    )
    with proxy.raw() as monitor, proxy.raw() as c:
        assert monitor.resp("MONITOR") == OK
        wait_for(
            lambda: c.resp_all([("SET", "k", b"\0" * 4000)] * 100)
            and "does not keep up" in proxy.log(),
            60,
            "the monitor to be closed",
        )


@pytest.mark.parametrize("ids", [["$"], ["$", "$"], ["$", ">"], [">", "$"], ["x", "$"]])
def test_xread_names_its_first_mistake(world, ids):
    [server] = world.redis(1)
    server.call("SET", "text", 1)
    words = ("XREAD", "BLOCK", 0, "STREAMS", *["stream", "text"][-len(ids):], *ids)
    with world.proxy({"p": pool("redis", [server], **PATIENT)}).raw() as c:
        assert c.resp(*words) == server.call(*words)
