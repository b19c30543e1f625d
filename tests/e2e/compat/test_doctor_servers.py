"""What `twinringctl doctor` does at servers, and what it says of those that limit it."""

import re
import socket

import pytest
import yaml

from harness.clients.tls import Certificates, tls_redis
from harness.env import wait_for
from harness.faults.memcached_versions import OtherVersion
from harness.pools.doctored import KEYS, counts, doctor, fill, named, pool_of, ruled_out, write_file
from harness.processes.ctl import ctl, ctl_json
from harness.processes.redis_cluster import RedisCluster

both = pytest.mark.parametrize("protocol", ["memcached", "redis"])


def native(world, *options, expect=0, **pool):
    """What doctor says about a file in our own form."""
    path = world.dir / "twinring.yml"
    path.write_text(yaml.safe_dump({"listeners": [{"listen": "127.0.0.1:1", "pool": "p"}],
                                    "pools": {"p": pool}}))
    return ctl_json("doctor", path, *options, expect=expect)["pools"][0]


def calls(redis):
    text = redis.call("INFO", "commandstats").decode()
    return {name: int(n) for name, n in re.findall(r"cmdstat_(\S+):calls=(\d+)", text)}


def test_redis_counts_no_write_and_no_read(world):
    servers = world.redis(2, options=["--maxmemory-policy", "allkeys-lfu"])
    pool = fill(world, pool_of("redis", servers))

    def state(server):
        with server.client() as c:
            return (re.search(rb"rdb_changes_since_last_save:\d+", c.resp("INFO"))[0],
                    c.resp_all([("OBJECT", "FREQ", key) for key in KEYS]))
    for server in servers:
        server.call("CONFIG", "SET", "lfu-decay-time", "0")
    before = [state(server) for server in servers]
    for server in servers:
        server.call("CONFIG", "RESETSTAT")
    assert doctor(world, pool)["keys"] == counts(in_place=1500)
    for server in servers:
        assert set(calls(server)) == {"config|resetstat", "info", "dbsize", "acl|dryrun", "scan"}
        assert b"keyspace_hits:0\r\nkeyspace_misses:0\r\n" in server.call("INFO", "stats")
    assert [state(server) for server in servers] == before


def test_memcached_counts_no_write_and_no_read(world):
    servers = world.memcached(2)
    pool = fill(world, pool_of("memcached", servers))

    def counters(server):
        return {name: value for name, value in server.stats().items()
                if re.match(r"cmd_|total_items|(get|delete|touch)_(hits|misses)$", name)}
    before = [counters(server) for server in servers]
    assert doctor(world, pool)["keys"] == counts(in_place=1500)
    # The login of memcached is a `set`, which these servers do not ask for.
    found = native(world, servers=pool["servers"], auth={"user": "u", "password": "p"})
    assert found["keys"] == counts(in_place=1500)
    assert [counters(server) for server in servers] == before
    assert sum(int(earlier["cmd_set"]) for earlier in before) == 1500


def test_the_work_of_redis_does_not_grow_with_its_keys(world):
    (server,) = world.redis(1)
    server.call("EVAL", "for i = 1, 200000 do redis.call('SET', 'k' .. i, 'x') end", 0)
    server.call("CONFIG", "RESETSTAT")
    (found,) = doctor(world, pool_of("redis", [server]))["servers"]
    assert (found["keys"], found["sampled"]) == (200000, 2000)
    assert calls(server)["scan"] <= 9 and sum(calls(server).values()) < 100


@pytest.mark.parametrize("count, is_whole", [
    (200000, True), pytest.param(1100000, False, marks=pytest.mark.slow)])
def test_memcached_lists_its_keys_to_the_end_unless_a_million_are_left(world, count, is_whole):
    (server,) = world.memcached(1, options=["-m", "512", "-o", "hashpower=21"])
    with server.raw() as c:
        c.send(b"".join(b"set %0200d 0 0 1 noreply\r\nx\r\n" % i for i in range(count)))
        assert c.mc(b"version\r\n").startswith(b"VERSION")
    passed = []

    def relay(conn):
        conn.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
        with server.raw() as behind:
            while request := conn.line():
                behind.send(request)
                while not passed or not passed[-1].startswith((b"END", b"BUSY")):
                    passed.append(behind.until(b"\n"))
                    conn.send(passed[-1])
                passed.append(b"")
    (found,) = doctor(world, pool_of("memcached", [world.fake(relay)]))["servers"]
    assert (found["keys"], found["sampled"]) == (count, 2000)
    wait_for(lambda: server.stats()["lru_crawler_running"] == "0", 30, "the list to end")
    assert len(passed) > count if is_whole else len(passed) < 50000  # sockets hold some more


@both
def test_a_silent_server(world, protocol):
    servers = world.servers(protocol, 3)
    pool = fill(world, pool_of(protocol, servers))
    silent = world.fake(lambda conn: conn.to_eof())
    servers[2].kill()
    pool["servers"] = named([servers[0], silent, servers[2]])
    second = pool_of(protocol, [], servers=list(pool["servers"]))
    done = ctl("doctor", write_file(world, p=pool, q=second), "--timeout", 3, expect=1)
    assert done.stdout.startswith("INCOMPLETE: ") and "sampling: 2 of 3 servers done" in done.stderr
    assert "s1: not sampled: answer: no data within 3000 ms" in done.stdout
    assert "s2: not sampled: connect: Connection refused" in done.stdout
    assert "sampled keys (100.0 %)" in done.stdout and len(silent.conns) == 1


def test_a_user_with_few_rights(world):
    servers = world.redis(2)
    fill(world, pool_of("redis", servers))

    def with_rights(*rules, expect=0):
        for server in servers:
            assert server.call("ACL", "SETUSER", "app", "reset", "on", ">pw", *rules) == b"+OK\r\n"
        found = native(world, protocol="redis", servers=named(servers), expect=expect,
                       auth={"user": "app", "password": "pw"})
        assert expect == 1 or found["keys"] == counts(in_place=1500)
        return found["servers"][0]

    few = with_rights("~*", "+get", "+set", "+scan")
    assert not few["rights_known"] and few["keys"] is None and few["version"]
    assert list(ruled_out(few).values()) == ["it refuses INFO"]
    assert "NOPERM" in with_rights("~*", "+get", "+set", expect=1)["error"]
    asked = with_rights("~*", "&*", "+@all", "-eval", "-lrange", "-rpush", "-wait")
    assert asked["rights_known"] and ruled_out(asked) == {
        "ring changes": "user 'app' may not run EVAL",
        "moving lists": "user 'app' may not run RPUSH LRANGE",
        "writes that a replica confirms": "user 'app' may not run WAIT"}
    assert set(ruled_out(with_rights("~user:*", "&*", "+@all"))) == {
        "ring changes, the gutter and healing", "moving keys outside the user's key patterns"}


def test_settings_of_redis(world):
    (evicting,) = world.redis(1, options=["--maxmemory", "99mb", "--maxmemory-policy",
                                          "allkeys-lru", "--rename-command", "DUMP", ""])
    (replica,) = world.redis(1, options=["--replicaof", *evicting.addr])
    first, second = doctor(world, pool_of("redis", [evicting, replica]))["servers"]
    assert set(ruled_out(first)) == {"use as a storage pool", "fast moves with dumps"}
    assert ruled_out(second) == {"writes and ring changes": "it is a replica"}


def test_the_primary_of_a_server_with_replicas_is_asked(world):
    primary, other = world.redis(2)
    fill(world, pool_of("redis", [primary, other]))
    (replica,) = world.redis(1, options=["--replicaof", *primary.addr])
    found = native(world, protocol="redis", promoted_by="other", servers=[
        {"name": "s0", "host": replica.host, "port": replica.port, "replicas": [primary.text]},
        f"{other.text}:1 s1"])
    assert found["keys"] == counts(in_place=1500)
    assert found["servers"][0]["address"] == primary.text


def test_replicas_of_one_primary_are_one_store(world):
    """The samples are so small that they share hardly any key."""
    primary, *replicas = world.redis(4)
    primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    primary.call("EVAL", "for i = 1, 50000 do redis.call('SET', 'item:' .. i, i) end", 0)
    for replica in replicas:
        replica.call("REPLICAOF", *primary.addr)
    wait_for(lambda: all(r.call("DBSIZE") == b":50000\r\n" for r in replicas), 60, "the replicas")
    found = doctor(world, pool_of("redis", replicas, hash="murmur"), "--sample", 100)
    assert (found["verdict"], found["found_percent"]) == ("in_place", 100)


def test_all_databases_of_a_single_pool(world):
    (server,) = world.redis(1)
    with server.raw() as c:
        for database in (1, 7):
            c.resp_all([("SELECT", database), *(("SET", key, "x") for key in KEYS[:100])])
    found = native(world, protocol="redis", distribution="single", servers=named([server]))
    assert (found["verdict"], found["keys"]) == ("in_place", counts(in_place=200))
    assert found["servers"][0]["keys"] == 200 and found["servers"][0]["memory_bytes"] > 0


def test_a_pool_that_nothing_uses_explains_no_key(world):
    servers, path = world.memcached(3), world.dir / "twinring.yml"
    fill(world, pool_of("memcached", servers, hash="md5"))
    config = {"listeners": [{"listen": "127.0.0.1:1", "pool": "p"}], "pools": {
        "p": {"hash": "md5", "servers": named(servers[::-1])},
        "unused": {"hash": "md5", "servers": named(servers)}}}
    path.write_text(yaml.safe_dump(config))
    found = ctl_json("doctor", path, expect=1)
    assert ([p["pool"] for p in found["pools"]], found["unused_pools"]) == (["p"], ["unused"])
    assert "as pools: unused." in ctl("doctor", path, expect=1).stdout


def test_servers_from_dns(world):
    servers = world.memcached(1)
    fill(world, pool_of("memcached", servers))
    found = native(world, dns={"host": "localhost", "port": servers[0].port})
    assert found["keys"] == counts(in_place=1500)


def test_a_redis_cluster(world):
    seeds = [node.text for node in RedisCluster(world).nodes[:1]]
    found = native(world, protocol="redis", distribution="redis_cluster", servers=seeds)
    assert found["verdict"] == "no_ring" and found["servers"][0]["answers"]
    found = native(world, protocol="redis", servers=seeds, expect=1)
    assert "needs distribution: redis_cluster" in found["servers"][0]["error"]


@pytest.mark.parametrize("options, why, status", [
    (["-X"], "it runs with -X", 1), (["-o", "no_lru_crawler"], "its LRU crawler is off", 1),
    (["-C"], "it runs with -C", 0), (["-F"], "it runs with -F", 0)])
def test_settings_of_memcached(world, options, why, status):
    pool = fill(world, pool_of("memcached", world.memcached(1, options=options)), KEYS[:60])
    (found,) = doctor(world, pool, expect=status)["servers"]
    assert list(ruled_out(found).values()) == [why] and found["answers"]
    assert found["error"] == (f"it cannot list its keys: {why}" if status else None)


@pytest.mark.parametrize("version, locked, limits, sampled", [
    ("1.6.43", 2, 0, 60), ("1.5.22", 0, 1, 60), ("1.4.33", 0, 2, 0)])
def test_other_versions_of_memcached(world, version, locked, limits, sampled):
    servers = world.memcached(1)
    fill(world, pool_of("memcached", servers), KEYS[:60])
    other = world.add(OtherVersion(servers[0], version, locked))
    (found,) = doctor(world, pool_of("memcached", [other]), expect=int(sampled == 0))["servers"]
    assert (found["version"], len(found["ruled_out"]), found["sampled"]) == (
        f"memcached {version}", limits, sampled)


def test_a_busy_crawler(world):
    (server,) = world.memcached(1, options=["-m", "256", "-o", "hashpower=19"])
    pool = pool_of("memcached", [server])
    with server.raw() as lister:
        lister.send(b"".join(b"set %0200d 0 0 1 noreply\r\nx\r\n" % i for i in range(100000)))
        assert lister.mc(b"version\r\n").startswith(b"VERSION")

        def lists():
            lister.send(b"lru_crawler metadump all\r\n")
            return lister.until(b"\n").startswith((b"key=", b"OK"))
        wait_for(lists, 30, "the other client's list")
        (found,) = doctor(world, pool, "--timeout", 2, expect=1)["servers"]
        assert "listing its keys for another client" in found["error"]
    assert doctor(world, pool)["servers"][0]["sampled"] == 2000


def test_a_memcached_that_wants_a_login(world):
    (world.dir / "users").write_text("app:pw\n")
    (server,) = world.memcached(1, options=["-Y", world.dir / "users"])
    auth = {"user": "app", "password": "pw"}
    assert native(world, servers=[server.text], auth=auth)["servers"][0]["keys"] == 0
    found = native(world, servers=[server.text], expect=1)
    assert found["servers"][0]["error"] == "stats: CLIENT_ERROR unauthenticated"


def test_tls_and_unix_sockets(world):
    certificates = Certificates(world.dir / "ca")
    servers, addresses = tls_redis(world, certificates.make("redis"), certificates, n=2)
    fill(world, pool_of("redis", servers))
    found = native(world, protocol="redis", servers=addresses, tls={"ca": certificates.ca})
    assert found["keys"] == counts(in_place=1500)
    paths = [world.dir / f"{i}.sock" for i in range(2)]
    for path in paths:
        world.redis(1, options=["--unixsocket", path])
    pool = fill(world, pool_of("redis", [], servers=[f"{path}:1" for path in paths]))
    assert doctor(world, pool)["keys"] == counts(in_place=1500)


@both
def test_a_server_of_the_other_protocol(world, protocol):
    other = world.servers("redis" if protocol == "memcached" else "memcached", 1)
    assert doctor(world, pool_of(protocol, other), expect=1)["verdict"] == "not_sampled"


def test_text_of_a_server_stays_text(world):
    def hostile(conn):
        conn.line()
        conn.send(b"STAT version \x1b[2J\xff%s\r\nSERVER_ERROR \x1b]0;\xfe%n\r\n")
        conn.to_eof()
    pool = pool_of("memcached", [world.fake(hostile)])
    (found,) = doctor(world, pool, expect=1)["servers"]
    assert found["version"] == "memcached ?[2J?%s"
    assert found["error"] == "stats: SERVER_ERROR ?]0;?%n"
