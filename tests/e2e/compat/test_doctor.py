"""`twinringctl doctor` tells whether a file fits the keys that the old proxy has placed."""

import json

import pytest
import yaml

from harness.env import free_port, wait_for
from harness.pools.doctored import (KEYS, counts, doctor, fill, named, pool_of, start_nutcracker,
                                    store, write_file)
from harness.processes.ctl import ctl, ctl_json
from harness.processes.dynomite_nodes import Node
from harness.processes.mcrouter import Mcrouter

both = pytest.mark.parametrize("protocol", ["memcached", "redis"])
TAGGED = [b"{%s}:cart" % key for key in KEYS[:700]] + KEYS[700:]


def key_count(protocol, server):
    if protocol == "memcached":
        return int(server.stats()["curr_items"])
    return int(server.call("DBSIZE")[1:])


@both
def test_a_right_file(world, protocol):
    servers = world.servers(protocol, 3)
    pool = fill(world, pool_of(protocol, servers, timeout=60000, client_connections=9))
    held = [key_count(protocol, server) for server in servers]
    found = doctor(world, pool)
    assert (found["verdict"], found["keys"]) == ("in_place", counts(in_place=1500))
    assert [(s["name"], s["address"], s["keys"], s["in_place"], s["ruled_out"])
            for s in found["servers"]] == [
        (f"s{i}", server.text, held[i], held[i], []) for i, server in enumerate(servers)]
    assert all(s["version"].lower().startswith((protocol, "valkey")) for s in found["servers"])
    assert found["spread"]["keys"] == {"server": f"s{held.index(max(held))}",
                                       "ratio": pytest.approx(max(held) / 500, abs=0.006)}
    assert 18 <= found["one_more_server"]["percent"] <= 32
    assert [d["setting"] for d in found["differences"]][:2] == ["timeout", "client_connections"]
    text = ctl("doctor", write_file(world, p=pool)).stdout
    assert text.startswith("OK: ") and "find 1500 of 1500 sampled keys (100.0 %)" in text


@both
def test_a_wrong_hash(world, protocol):
    pool = fill(world, pool_of(protocol, world.servers(protocol, 3), hash="murmur"))
    found = doctor(world, {**pool, "hash": "fnv1a_64"}, expect=1)
    assert found["verdict"] == "other_ring" and found["keys"]["leftovers"] == 0
    assert found["other_ring"] == {"settings": {"hash": "murmur"}, "in_place": 1500}
    text = ctl("doctor", write_file(world, p={**pool, "hash": "md5"}), expect=1).stdout
    assert text.startswith("DO NOT SWITCH: ") and "With hash: murmur, it would find 100.0 %" in text
    assert "user:" not in text and "examples" not in found


@pytest.mark.parametrize("size", [2, 5])
@pytest.mark.parametrize("real, claimed, keys", [
    ({"distribution": "modula", "hash": "crc32a"}, {}, KEYS),
    ({"hash_tag": "{}"}, {}, TAGGED),
    ({"hash_tag": ""}, {"hash_tag": "{}"}, TAGGED),
], ids=["distribution", "tag", "no-tag"])
def test_other_wrong_settings(world, size, real, claimed, keys):
    pool = pool_of("memcached", world.memcached(size))
    fill(world, {**pool, **{name: value for name, value in real.items() if value}}, keys)
    found = doctor(world, {**pool, **claimed}, expect=1)
    assert found["other_ring"] == {"settings": real, "in_place": 1500}


def test_names_that_the_servers_did_not_have(world):
    servers = world.memcached(3)
    unnamed = pool_of("memcached", servers, servers=[f"{s.text}:1" for s in servers])
    assert doctor(world, fill(world, unnamed))["keys"] == counts(in_place=1500)
    found = doctor(world, {**unnamed, "servers": named(servers)}, expect=1)
    assert found["other_ring"] == {"settings": {"server_names": "none"}, "in_place": 1500}


@pytest.mark.parametrize("size", [2, 3])
@pytest.mark.parametrize("distribution", ["ketama", "modula"])
def test_a_ring_that_nobody_can_guess_is_no_ejection(world, distribution, size):
    servers = world.memcached(size)
    pool = pool_of("memcached", servers, distribution=distribution, hash="md5")
    fill(world, {**pool, "distribution": "ketama",
                 "servers": [f"{s.text}:1 old-{i}" for i, s in enumerate(servers)]})
    found = doctor(world, pool, expect=1)
    assert (found["verdict"], found["keys"]["leftovers"]) == ("misplaced", 0)


def fill_during_ejection(world, protocol, pool, gone):
    """The servers `gone` come back empty."""
    for server in gone:
        server.kill()
    connection = start_nutcracker(world, {**pool, "auto_eject_hosts": True,
                                          "server_failure_limit": 1,
                                          "server_retry_timeout": 3600000})

    def misses():
        if protocol == "redis":
            return [connection.resp("GET", key) for key in KEYS[:60]] == [b"$-1\r\n"] * 60
        return [connection.mc(b"get %s\r\n" % key) for key in KEYS[:60]] == [b"END\r\n"] * 60
    wait_for(misses, 30, "the ejection")
    store(connection, protocol, KEYS)
    for server in gone:
        server.restart()


@both
@pytest.mark.parametrize("distribution, size, out", [
    ("ketama", 3, [1]), ("ketama", 2, [0]), ("modula", 4, [2]), ("ketama", 5, [1, 3])],
    ids=["ketama", "two-servers", "modula", "two-ejected"])
def test_leftovers_of_an_ejection(world, protocol, distribution, size, out):
    servers = world.servers(protocol, size)
    pool = pool_of(protocol, servers, distribution=distribution, auto_eject_hosts=True)
    fill_during_ejection(world, protocol, pool, [servers[i] for i in out])
    if len(out) == 1:
        found = doctor(world, pool, expect=1)
        assert found["verdict"] == "other_servers", "it may never have been used"
        fill(world, pool, KEYS[:30])
        assert doctor(world, pool)["verdict"] == "leftovers"
    fill(world, pool)
    left = sum(key_count(protocol, server) for server in servers) - 1500
    found = doctor(world, pool)
    assert (found["verdict"], found["keys"]) == ("leftovers", counts(1500, leftovers=left))
    assert (found["were_out"], found["other_ring"]) == ([f"s{i}" for i in out], None)
    wrong = doctor(world, {**pool, "hash": "jenkins"}, expect=1)
    assert wrong["other_ring"] == {"settings": {"hash": "fnv1a_64"}, "in_place": 1500}


@pytest.mark.parametrize("distribution, size, sample", [
    ("ketama", 2, 2000), ("modula", 3, 2000), ("modula", 3, 300)])
def test_leftovers_can_be_most_of_the_keys(world, distribution, size, sample):
    pool = pool_of("redis", world.redis(size), distribution=distribution, hash="md5")
    for servers in (pool["servers"][1:], pool["servers"][:-1], pool["servers"]):
        fill(world, {**pool, "servers": servers})
    found = doctor(world, pool, "--sample", sample)
    assert (found["verdict"], found["keys"]["unexplained"]) == ("leftovers", 0)


@pytest.mark.parametrize("distribution, running, claimed", [
    ("ketama", [1, 1, 1], [1, 1, 1, 1]), ("modula", [1, 1, 1], [1, 1, 1, 1]),
    ("ketama", [1, 1, 4], [1, 1, 1])], ids=["added", "added-modula", "weights"])
def test_a_file_that_was_edited_under_the_running_proxy(world, distribution, running, claimed):
    servers = world.redis(len(claimed))
    old, new = (pool_of("redis", [], distribution=distribution, hash="md5", servers=[
        f"{server.text}:{weight} s{i}" for i, (server, weight) in enumerate(zip(servers, weights))])
        for weights in (running, claimed))
    fill(world, old)
    assert ctl("doctor", write_file(world, p=new), expect=1).stdout.startswith("WARNING: ")
    if len(claimed) > len(running):
        assert doctor(world, new, expect=1)["verdict"] == "other_servers"
        fill(world, new)
        assert doctor(world, new)["verdict"] == "leftovers"


def test_weights_tags_and_two_names_of_one_server(world):
    a, b, c = world.redis(3)
    pool = pool_of("redis", [], hash_tag="{}", servers=[
        f"{a.text}:1 a", f"{b.text}:4 b", f"localhost:{c.port}:2", f"{c.text}:1 again"])
    found = doctor(world, fill(world, pool, TAGGED))
    assert found["keys"] == counts(in_place=1500) and found["spread"]["keys"]["ratio"] < 1.5


def test_empty_servers_and_few_keys(world):
    pool = pool_of("memcached", world.memcached(3))
    assert doctor(world, pool)["verdict"] == "empty"
    fill(world, pool, KEYS[:12])
    assert doctor(world, {**pool, "hash": "md5"})["verdict"] == "too_few_keys"
    assert "too small to tell" in ctl("doctor", write_file(world, p=pool)).stdout


def test_a_random_pool_has_no_placement(world):
    pool = fill(world, pool_of("memcached", world.memcached(2), distribution="random"))
    assert doctor(world, pool)["verdict"] == "no_ring"


def test_two_pools_share_their_servers(world):
    servers = world.memcached(3)
    big = fill(world, pool_of("memcached", servers, hash="md5"), KEYS)
    small = fill(world, pool_of("memcached", servers, hash="murmur"), TAGGED[:400])
    for found in ctl_json("doctor", write_file(world, big=big, small=small))["pools"]:
        assert found["verdict"] == "in_place" and found["keys"]["unexplained"] == 0
        assert found["keys"]["sampled"] == 1900 and found["keys"]["of_other_pools"] > 200
    path = write_file(world, big=big, small={**small, "hash": "hsieh"})
    first, second = ctl_json("doctor", path, expect=1)["pools"]
    assert second["other_ring"]["settings"] == {"hash": "murmur"}


def test_databases_and_passwords(world):
    pool = fill(world, pool_of("redis", world.redis(2), redis_db=3))
    assert doctor(world, pool)["keys"] == counts(in_place=1500)
    assert doctor(world, {**pool, "redis_db": 0})["verdict"] == "empty"
    only_at_proxy = {**pool, "redis_auth": "s3cret"}
    fill(world, {**pool, "redis_db": 0}, KEYS[:100])
    assert doctor(world, only_at_proxy)["keys"] == counts(in_place=1500)
    guarded = world.redis(2, password="s3cret")
    locked = pool_of("redis", guarded, redis_auth="s3cret", redis_db=3)
    assert doctor(world, fill(world, locked), expect=1)["verdict"] == "other_database"
    for server in guarded:
        with server.raw() as c:
            c.resp_all([("AUTH", "s3cret"), ("SELECT", 3), ("SET", "from a trial", 1)])
    assert doctor(world, locked, expect=1)["verdict"] == "other_database"
    assert doctor(world, {**locked, "redis_db": 0})["keys"] == counts(in_place=1500)
    wrong = doctor(world, {**locked, "redis_auth": "wr0ng"}, expect=1)
    assert "WRONGPASS" in wrong["servers"][0]["error"] and "wr0ng" not in json.dumps(wrong)


def test_keys_are_shown_on_request_as_text(world):
    servers = world.redis(2)
    binary = [b"", b"\0\xff\r\n"] + [b"\x1b[2J\xfe" + key for key in KEYS]
    pool = fill(world, pool_of("redis", servers), binary[1:])
    for server in servers:
        for key in (*binary[:2], "twinring:label", "twinring:gutter:p:1:k"):
            server.call("SET", key, "x")
    found = doctor(world, pool, "--keys", 5)
    assert found["keys"]["in_place"] == 1502 and found["keys"]["sampled"] == 1504
    assert [server["own_keys"] for server in found["servers"]] == [2, 2]
    assert sorted(key["key"] for key in found["examples"]) == ["", r"\x00\xff\x0d\x0a"]
    text = ctl("doctor", write_file(world, p={**pool, "hash": "md5"}), "--keys=3", expect=1).stdout
    assert text.count(r'"\x1b[2J\xfeuser:') >= 1 and "\x1b" not in text


def mcrouter_file(servers, salt="pepper"):
    return {"pools": {"a": {"servers": [s.text for s in servers[:3]]},
                      "b": {"servers": [s.text for s in servers[1:]]},
                      "c": {"servers": [s.text for s in servers[:2]]}},
            "route": {"type": "PrefixSelectorRoute", "wildcard": "PoolRoute|a", "policies": {
                "{": {"type": "PoolRoute", "pool": "b", "hash": {"salt": salt}},
                "old:": {"type": "ModifyKeyRoute", "ensure_key_prefix": "new:",
                         "target": "PoolRoute|c"}}}}


def test_mcrouters_routes_and_prefixes(world):
    servers = world.memcached(4)
    router = Mcrouter(world, mcrouter_file(servers))
    store(router.client, "memcached", TAGGED + [b"old:" + key for key in KEYS[:300]])
    found = ctl_json("doctor", router.path)
    assert found["verdict"] == "in_place"
    assert {pool["keys"]["unexplained"] for pool in found["pools"]} == {0}
    other = world.dir / "other.json"
    other.write_text(json.dumps(mcrouter_file(servers, salt="sugar")))
    assert ctl_json("doctor", other, expect=1)["verdict"] == "misplaced"


def test_dynomites_tokens(world):
    port, stores = free_port(), world.redis(2)
    for i, server in enumerate(stores):
        server.stop()
        server.host, server.port = f"127.0.0.{i + 2}", port
        server.argv = server.arguments()
        server.restart()
    tokens = [2**31, 2**32 - 1]
    nodes = [Node(world, server, token=token) for server, token in zip(stores, tokens)]
    for node in nodes:
        node.peer_addr = (node.store.host, node.peer_addr[1])
        node.keys["dyn_listen"] = "%s:%d" % node.peer_addr
    for node, other in zip(nodes, reversed(nodes)):
        node.keys["dyn_seeds"] = [other.seed]
        node.launch()
    connection = world.add(nodes[0].raw())
    wait_for(lambda: store(connection, "redis", KEYS[:20]) or True, 30, "both nodes")
    store(connection, "redis", KEYS)
    (rack,) = ctl_json("doctor", nodes[0].config_path)["pools"]
    assert rack["keys"] == counts(in_place=1500)
    assert 23 <= rack["one_more_server"]["percent"] <= 27
    wrong = world.dir / "wrong.yml"
    wrong.write_text(yaml.safe_dump({"dyn_o_mite": {**nodes[0].keys, "hash": "md5"}}))
    (rack,) = ctl_json("doctor", wrong, expect=1)["pools"]
    assert rack["other_ring"] == {"settings": {"hash": "murmur"}, "in_place": 1500}
    (rack,) = ctl_json("doctor", nodes[0].config_path, "--store-port", free_port(),
                       expect=1)["pools"]
    assert [server["answers"] for server in rack["servers"]] == [True, False]


@pytest.mark.parametrize("text, options, status, said", [
    (None, [], 1, "No such file"),
    ("p: {listen: '127.0.0.1:1', servers: ['127.0.0.1:1:1'], hash: md6}", [], 3, "md6"),
    ("", [], 3, "error"),
    ("p: {listen: '127.0.0.1:1', servers: ['127.0.0.1:1:1']}", ["--sample", "0"], 2, "--sample"),
    ("p: {listen: '127.0.0.1:1', servers: ['127.0.0.1:1:1']}", ["--store-port=1"], 2, "dyn_o_mite"),
])
def test_bad_input(world, text, options, status, said):
    path = world.dir / "bad.yml"
    if text is not None:
        path.write_text(text)
    done = ctl("doctor", path, *options, expect=status)
    assert said in done.stderr and done.stdout == ""
