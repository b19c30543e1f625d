"""What a Sentinel listener answers, beside a real Sentinel; its password, TLS and bad input."""

import json
import subprocess

import pytest

from harness import env
from harness.clients import tls
from harness.clients.wire import Raw, command, decode
from harness.env import wait_for
from harness.pools.sentinel_hosts import MASTER, fields, join, soon, start, text
from harness.processes.proxy import pool
from harness.processes.sentinels import Sentinel, copies

OK, PONG = b"+OK\r\n", b"+PONG\r\n"
NOAUTH = b"-NOAUTH Authentication required.\r\n"
SAME = [
    "SENTINEL", "SENTINEL master", "SENTINEL master none", "SENTINEL replicas none",
    "SENTINEL sentinels none", "SENTINEL ckquorum none", "SENTINEL failover none", "SENTINEL none",
    "SENTINEL get-master-addr-by-name none", "SENTINEL pending-scripts",
    "SENTINEL is-master-down-by-addr 127.0.0.1 1 0 *", "ROLE", "PING", "PING a", "PING a b",
    "SELECT 0", "GET k", "CLIENT GETNAME", "CLIENT SETNAME a", "CLIENT GETNAME", "AUTH a",
    "HELLO 4", "UNSUBSCRIBE", "SUBSCRIBE a", "SUBSCRIBE a", "PSUBSCRIBE *a", "PING", "PING a",
    "ROLE", "UNSUBSCRIBE b", "UNSUBSCRIBE", "PUNSUBSCRIBE", "PING"]


def info(c):
    lines = decode(c.resp("INFO", "sentinel")).decode().splitlines()
    return dict(line.split(":", 1) for line in lines[1:])


@pytest.mark.parametrize("version", [2, 3])
def test_replies_are_those_of_a_real_sentinel(world, version):
    servers = copies(world, 2)
    real = [world.add(Sentinel(world, servers[0])).launch() for _ in range(2)]
    hosts = join([world.proxy_unstarted({"p": pool("redis", servers[:1])}) for _ in range(2)],
                 down_after_ms=60000)
    for host in reversed(hosts):
        host.options["masters"][0]["name"] = "s0"
        host.proxy.launch()
    ours, theirs = world.add(Raw(hosts[0].sentinel)), world.add(Raw(real[0].addr))
    wait_for(lambda: all(info(c)["master0"].endswith("sentinels=2") for c in (ours, theirs))
             and real[0].good_replicas(), 60, "the Sentinels to know each other")

    def both(line):
        return ours.resp(*line.split()), theirs.resp(*line.split())

    def names(reply):
        found = decode(reply)
        return list(fields(found[0] if reply[4:5] in b"*%" else found))

    hello, real_hello = both(f"HELLO {version}")
    assert hello[:4] == real_hello[:4] and b"$4\r\nmode\r\n$8\r\nsentinel\r\n" in hello
    for line in ("masters", "master s0", "replicas s0", "slaves s0", "sentinels s0"):
        def has_same_fields(line=line):
            mine, real_one = both(f"SENTINEL {line}")
            assert [n for n in names(mine) if n != "twinring-pool"] == names(real_one)
            return (mine[:1], b"%" in mine) == (real_one[:1], b"%" in real_one)
        # The real ones have another field while they take a slow server for down.
        wait_for(has_same_fields, 20, line)
    assert info(theirs).keys() <= info(ours).keys()
    assert info(ours)["master0"] == \
        f"name=s0,status=ok,address={text(hosts[0].writable)},slaves=2,sentinels=2"
    wait_for(lambda: len(set(both("SENTINEL ckquorum s0"))) == 1, 20, "the same quorum")
    for line in SAME:
        mine, real_one = both(line)
        assert mine == real_one, line


def test_valkeys_spelling_and_a_sharded_pool(world):
    host, = start(world, pool("redis", world.redis(3)))
    assert host.ask("sentinel", "GET-PRIMARY-ADDR-BY-NAME", MASTER) == \
        [b"127.0.0.1", b"%d" % host.writable[1]]
    for found in host.ask("SENTINEL", "PRIMARIES")[0], host.ask("SENTINEL", "PRIMARY", MASTER):
        assert (fields(found)["port"], fields(found)["flags"]) == (str(host.writable[1]), "master")
    assert b"server_mode:sentinel" in host.ask("INFO")
    assert b"run_id:" + host.ask("SENTINEL", "MYID") in host.ask("INFO", "server")
    wait_for(lambda: host.ask("SENTINEL", "SENTINELS", MASTER) == [], 20, "it to know itself")
    with Raw(host.announced()) as c:
        assert decode(c.resp("ROLE")) == [b"master", 0, []]


def test_a_read_only_listener_poses_as_a_replica(world):
    server, other = world.redis(2)
    host, = start(world, pool("redis", [server], allow_flush=True,
                              databases={1: {"prefix": "one:"}}))
    replica = fields(host.ask("SENTINEL", "REPLICAS", MASTER)[0])
    assert (replica["ip"], int(replica["port"]), replica["flags"]) == (*host.read_only, "slave")
    assert other.call("REPLICAOF", *server.addr) == OK
    refusal = other.call("SET", "k", "v")
    with Raw(host.writable) as writer, Raw(host.read_only) as c:
        assert writer.resp("SET", "k", "v") == OK and c.resp("GET", "k") == b"$1\r\nv\r\n"
        assert decode(c.resp("ROLE")) == [b"slave", b"127.0.0.1", host.writable[1], b"connected", 0]
        assert b"role:slave\r\n" in c.resp("INFO") and b"$7\r\nreplica\r\n" in c.resp("HELLO")
        assert b"role:master\r\n" in writer.resp("INFO")
        for before in ("PING",), ("SELECT", 1), ("RESET",):
            assert c.resp(*before).startswith(b"+")
            for line in "SET k w", "DEL k", "MSET k 1 j 2", "BLPOP k 1", "FLUSHDB":
                assert c.resp(*line.split()) == refusal, line
        script = "return redis.call('get', KEYS[1])"
        assert c.resp("EVAL", script, 1, "k").startswith(refusal[:-2])
        assert c.resp("EVAL_RO", script, 1, "k") == b"$1\r\nv\r\n"
        assert c.resp("XREAD", "BLOCK", 1, "STREAMS", "s", "$") == b"*-1\r\n"
        replies = c.resp_all([("MULTI",), ("GET", "k"), ("SET", "k", "w"), ("EXEC",)])
        assert replies[2] == refusal and replies[3].startswith(b"-EXECABORT")
        assert writer.resp_all([("MULTI",), ("SET", "k", "w")]) == [OK, b"+QUEUED\r\n"]
        listeners = host.listeners()
        listeners[0]["read_only"], listeners[1]["read_only"] = True, False
        host.listeners = lambda: listeners
        host.reload()
        wait_for(lambda: c.resp("SET", "j", "v") == OK, 20, "the listener to take writes")
        assert writer.resp("EXEC").startswith(b"-EXECABORT") and writer.resp("DEL", "k") == refusal
    assert server.call("GET", "k") == b"$1\r\nv\r\n"


def test_password_and_its_rotation(world):
    path = world.dir / "sentinel.password"
    path.write_text("first\n")
    host, _ = start(world, pool("redis", world.redis(1)), 2, auth={"password_file": str(path)},
                    down_after_ms=soon())
    with Raw(host.sentinel) as c:
        for line in "SENTINEL MASTERS", "PING", "INFO", "ROLE", "SUBSCRIBE a":
            assert c.resp(*line.split()) == NOAUTH
        assert c.resp("HELLO", 3).startswith(b"-NOAUTH")
        assert c.resp("AUTH", "wrong").startswith(b"-WRONGPASS") and c.resp("PING") == NOAUTH
        assert c.resp("HELLO", 3, "AUTH", "default", "first").startswith(b"%6")

        def peer_ids():
            peers = decode(c.resp("SENTINEL", "SENTINELS", MASTER))
            return [len(fields(peer)["runid"]) for peer in peers]
        wait_for(lambda: peer_ids() == [40], 20, "the login at the peers")
        path.write_text("second\n")
        with Raw(host.sentinel) as late:
            wait_for(lambda: late.resp("AUTH", "second") == OK, 20, "the new password")
        path.unlink()
        wait_for(lambda: "cannot be read" in host.proxy.log(), 20, "the warning")
        assert c.resp("AUTH", "second") == OK and c.resp("AUTH", "first").startswith(b"-WRONGPASS")
    with Raw(host.sentinel) as guesser, Raw(host.sentinel) as c:
        guesser.send(command("AUTH", "guess") * 200)
        assert c.resp("AUTH", "second") == OK
        guesser.fill()
        assert guesser.buf.count(b"-WRONGPASS") < 200


def test_tls(world):
    authority = tls.Certificates(world.dir / "ca")
    certificate, key = authority.make("proxy")
    hosts = join([world.proxy_unstarted({"p": pool("redis", world.redis(1))}) for _ in range(2)],
                 ping_tls={"ca": authority.ca}, down_after_ms=soon())
    for host in hosts:
        host.extra = {"tls": {"certificate": certificate, "key": key}}
        host.proxy.launch()
    with tls.Client(hosts[1].sentinel, authority, timeout=60) as c:
        assert set(c.resp_all([("PING",)] * 2000)) == {PONG}
        c.resp("SUBSCRIBE", "+switch-master")
        hosts[0].proxy.kill()
        assert decode(c.resp_raw())[2].endswith(b" %d" % hosts[1].writable[1])


def test_bad_clients_harm_nobody_else(world):
    host, = start(world, pool("redis", world.redis(1)))
    for data in (b"*1\r\n$99999999\r\n", b"*99999\r\n", b"\x16\x03\x01", b"GET / HTTP/1.1\r\n",
                 b"a" * 16385, b"*1\r\n+a\r\n"):
        with Raw(host.sentinel) as c:
            assert c.send(data).to_eof().startswith(b"-ERR Protocol error"), data[:20]
    with Raw(host.sentinel) as c:
        assert b"128 subscriptions" in c.resp("SUBSCRIBE", *range(129))
        assert b"128 subscriptions" in c.resp("PSUBSCRIBE", "a" * 129)
        assert b"not supported" in c.resp("PUBLISH", "+switch-master", "mymaster a 1 b 2")
        assert c.resp("SENTINEL", "a\r\n+OK").count(b"\r\n") == 1
        c.send(b"*0\r\n")
        for byte in command("PING"):
            c.send(bytes([byte]))
        assert c.resp_raw() == PONG and c.send(command("QUIT")).to_eof() == OK
    with Raw(host.sentinel) as deaf:
        deaf.send(b"SENTINEL MASTERS\r\n" * 3000)
        assert host.announced() == host.writable
        deaf.half_close()
        assert deaf.to_eof().count(b"twinring-pool") == 3000


def master(**options):
    return {"masters": [{"name": "m", "pool": "p", "announce": ["127.0.0.1:7000"], **options}]}


@pytest.mark.parametrize("listener, options, error", [
    ({"sentinel": {}}, {}, "'sentinel' needs 'masters'"),
    ({"sentinel": master(), "pool": "p"}, {}, "a listener with 'sentinel' has no 'pool'"),
    ({"sentinel": master(announce=[])}, {}, "needs 'name' and 'announce'"),
    ({"sentinel": master(announce=["/run/a"])}, {}, "names only HOST:PORT"),
    ({"sentinel": master(announce=["0.0.0.0:1"])}, {}, "that clients can connect to"),
    ({"sentinel": master(announce=["a:1", "a:1"])}, {}, "'a:1' twice"),
    ({"sentinel": master(replicas=["127.0.0.1:7000"])}, {}, "is in 'announce' too"),
    ({"sentinel": master(name="a b")}, {}, "must not have blanks"),
    ({"sentinel": {"masters": master()["masters"] * 2}}, {}, "two masters have the name"),
    ({"sentinel": {**master(), "auth": {"user": "u"}}}, {}, "user but no password"),
    ({"sentinel": {**master(), "auth": {"password_env": "UNSET"}}}, {}, "UNSET is not set"),
    ({"sentinel": {**master(), "ping_tls": {"key": "/k"}}}, {}, "either 'ca' or 'insecure'"),
    ({"sentinel": master(announce=["127.0.0.1:6379"])}, {}, "is a Redis of pool 'p'"),
    ({"sentinel": master()}, {"sentinels": ["127.0.0.1:26379"]}, "take a proxy for the primary"),
    ({"pool": "p", "read_only": True}, {"protocol": "memcached"}, "needs a Redis pool"),
], ids=lambda value: value if isinstance(value, str) else "")
def test_a_wrong_file_is_refused(tmp_path, listener, options, error):
    path = tmp_path / "proxy.json"
    path.write_text(json.dumps({
        "listeners": [{"listen": ":26379", **listener}],
        "pools": {"p": {"protocol": "redis", "servers": ["127.0.0.1:6379:1 s0"], **options}}}))
    done = subprocess.run([env.PROXY, "-t", "-c", path], capture_output=True, text=True,
                          timeout=60, check=False)
    assert done.returncode == 1 and error in done.stderr, done.stderr
