"""What clients and operators send to Dynomite works here, too."""

import re
import urllib.error
import urllib.request

import pytest

from harness.clients.wire import bulk, decode
from harness.env import patience, wait_for
from harness.pools.dynomite import ONE, SAFE, started
from harness.processes.dynomite_nodes import run_dynomite
from harness.processes.successor import reaper  # noqa: F401

OK = b"+OK\r\n"
COUNT = "return redis.call('INCR', KEYS[1])"


def page(node, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}{path}",
                                    timeout=patience(10)) as r:
            return r.status, r.read().decode()
    except urllib.error.HTTPError as e:
        return e.code, e.read().decode()


@pytest.fixture(scope="module")
def shared(module_world):
    return started(module_world, [2, 1, 1], level=SAFE)


@pytest.mark.parametrize("protocol, layout", [("redis", [1, 1]), ("memcached", [1])])
def test_ping_and_readyz_fail_while_the_own_store_is_away(world, protocol, layout):
    node = started(world, layout, protocol).nodes[0]
    c, pings = world.add(node.raw()), [("PING",), ("PING", "text")] * (protocol == "redis")
    good = [b"+PONG\r\n", bulk(b"text")][:len(pings)]
    assert c.resp_all(pings) == good and page(node, "/readyz")[0] == 200
    node.store.kill()
    wait_for(lambda: page(node, "/readyz") == (503, "the local server is unreachable\n"), 20,
             "an idle node")
    assert all(reply.startswith(b"-ERR ") for reply in c.resp_all(pings))
    node.store.restart()
    wait_for(lambda: page(node, "/readyz")[0] == 200 and c.resp_all(pings) == good, 20, "the store")


def test_evalsha_survives_a_restart_and_an_upgrade(world):
    cluster = started(world, [1, 1])
    node = cluster.nodes[0]
    digest = [decode(n.store.call("SCRIPT", "LOAD", COUNT)) for n in cluster.nodes][0]
    with node.raw() as c:
        count = ("EVALSHA", digest, 1, "n")
        assert c.resp_all([count, ("GET", "n"), count]) == [b":1\r\n", bulk(b"1"), b":2\r\n"]
        cluster.upgrade(node)
        assert c.resp("EVALSHA", digest, 1, "n") == b":3\r\n"
        wait_for(lambda: cluster.stored(b"n") == [b"3"] * 2, 20, "each write once in each copy")
        only_here = decode(node.store.call("SCRIPT", "LOAD", COUNT + " "))
        assert c.resp("EVALSHA", only_here, 1, "n").startswith(b"-NOSCRIPT ")
        assert cluster.stored(b"n") == [b"3"] * 2
        cluster.nodes[1].proxy.kill()
        assert c.resp("EVALSHA", only_here, 1, "n") == b":4\r\n"
        assert c.resp("SCRIPT", "LOAD", "return 1")[:1] == b"$"


def test_script_flush_reaches_every_store(shared):
    with shared.nodes[0].raw() as c:
        digest = decode(c.resp("SCRIPT", "LOAD", COUNT))
        assert c.resp("SCRIPT", "FLUSH") == OK
        assert c.resp("EVALSHA", digest, 1, "n").startswith(b"-NOSCRIPT ")
    assert [decode(n.store.call("SCRIPT", "EXISTS", digest)) for n in shared.nodes] == [[0]] * 4


def test_whole_hashes_are_read_from_the_own_rack(shared):
    for i, node in enumerate(shared.owners(b"hash")):
        node.store.call("HSET", "hash", f"f{i}", i)
    with shared.nodes[0].raw() as c:
        assert [decode(c.resp(name, "hash")) for name in ("HGETALL", "HKEYS", "HVALS")] \
            == [[b"f0", b"0"], [b"f0"], [b"0"]]
        assert c.resp("HMGET", "hash", "f0", "f1").startswith(b"-ERR no quorum")


def test_a_connection_chooses_its_level(world):
    cluster = started(world, [1, 1, 1], level=ONE)
    node, choose, get = cluster.nodes[0], "DYNO_CONFIG:CONN_CONSISTENCY", ("GET", "k")
    for owner, value in zip(cluster.nodes, "xyy"):
        owner.store.call("SET", "k", value)
    with node.raw() as c, node.raw() as other:
        assert c.resp_all([get, (choose, "dc_quorum"), get]) == [bulk(b"x"), OK, bulk(b"y")]
        assert c.resp(choose, "DC_TWO").startswith(b"-ERR the level must be")
        for n in cluster.nodes[1:]:
            n.proxy.kill()
        cluster.upgrade(node)
        assert c.resp("SET", "w", 1).startswith(b"-UNCONFIRMED written to 1 of 3")
        assert other.resp("SET", "w", 2) == OK
        assert c.resp_all([("RESET",), ("SET", "w", 3)]) == [b"+RESET\r\n", OK]


def test_no_error_advises_a_key_that_the_file_cannot_have(shared):
    apart = next(k for k in (b"k%d" % i for i in range(99))
                 if shared.owners(k) != shared.owners(b"k"))
    with shared.nodes[0].raw() as c:
        errors = c.resp_all([("FLUSHALL",), ("FLUSHDB",), ("FUNCTION", "FLUSH"), ("SELECT", 1),
                             ("CONFIG", "SET", "hz", 5), ("EVAL", "return 1", 0), ("BGSAVE",),
                             ("CLIENT", "PAUSE", 1), ("WATCH", "k"), ("BLPOP", "k", 1)])
        errors += c.resp_all([("MULTI",), ("SET", "k", 1), ("SET", apart, 1), ("EXEC",)])[-1:]
    for error in errors:
        assert error[:1] == b"-" and not re.search(rb"[a-z]_[a-z]|option|listener", error), error


def test_the_http_port_shows_keys_only_when_asked_to(world):
    nodes = [started(world, [1], argv=argv).nodes[0] for argv in ([], ["--page-keys"])]
    for node, shown in zip(nodes, ("(hidden)", "session:1")):
        with node.raw() as c:
            c.resp("EVAL", "local t = redis.call('TIME')[1] "
                   "repeat until redis.call('TIME')[1] - t > 1", 1, "session:1")
        wait_for(lambda: shown in page(node, "/status.json")[1], 20, "the slow request")
    assert "session:1" not in page(nodes[0], "/status.json")[1]


@pytest.mark.parametrize("provider", ["florida_provider", "dns_provider"])
def test_files_of_dynomites_tools_are_taken(world, provider):
    (world.dir / "node.yml").write_text(
        "dyn_o_mite:\n  listen: 127.0.0.1:8102\n  dyn_listen: 127.0.0.1:8101\n  tokens: '1'\n"
        f"  servers:\n  - 127.0.0.1:6379:0\n  dyn_seed_provider: {provider}\n"
        "  dyn_seeds:\n  - 127.0.0.2:8101:other:localdc:1\n")
    result = run_dynomite(world, "-t", "-c", "node.yml")
    assert result.returncode == 0 and "must list all other nodes" in result.stderr, result.stderr
    text = (world.dir / "node.yml").read_text()
    (world.dir / "node.yml").write_text(text[:text.index("  dyn_seeds:")])
    result = run_dynomite(world, "-t", "-c", "node.yml")
    assert result.returncode == 1 and "list the other nodes" in result.stderr, result.stderr
