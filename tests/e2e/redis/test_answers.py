"""What the proxy says of itself and of its servers is true, or it is not said. And what clients of
memcached, Redis and twemproxy rely on is answered as they expect."""

import hashlib
import re
import signal
import subprocess
import time

import pytest

from harness import env
from harness.clients import binary
from harness.clients.wire import command
from harness.env import scaled, wait_for
from harness.faults.fake import redis_like
from harness.processes.proxy import pool


def test_memcached_statistics_are_not_made_up(world):
    proxy = world.proxy({"p": pool("memcached", world.memcached(2))})
    with proxy.raw() as c:
        for i in range(10):
            c.mc_set(b"k%d" % i, b"v")
        c.mc_get(b"k1")
        c.mc(b"delete k1\r\n")
        lines = [x.split() for x in c.mc(b"stats\r\n").decode().splitlines()[:-1]]
        stats = {name: value for _, name, value in lines}
        assert (stats["cmd_set"], stats["delete_hits"], stats["incr_hits"]) == ("10", "1", "0")
        assert (stats["cmd_get"], stats["get_hits"], stats["curr_connections"]) == ("1", "1", "1")


def test_memcached_statistics_sum_up_the_servers(world):
    servers = world.memcached(3)
    proxy = world.proxy({"p": pool("memcached", servers, timeout_ms=20000)}, threads=1)
    names = ("curr_items", "total_items", "bytes", "limit_maxbytes", "evictions")

    def sums(c):
        lines = map(str.split, c.mc(b"stats\r\n").decode().splitlines()[:-1])
        return {name: int(value) for _, name, value in lines if name in names}

    def of(some):
        return {name: sum(int(s.stats()[name]) for s in some) for name in names}

    with proxy.raw() as c:
        for i in range(30):
            c.mc_set(b"k%d" % i, b"v")
        wait_for(lambda: sums(c) == of(servers), 20, "the sums")
        assert of(servers)["curr_items"] == 30
        asked, began = proxy.stats()["p"]["s0"]["requests"], time.monotonic()
        for _ in range(200):
            sums(c)
        assert proxy.stats()["p"]["s0"]["requests"] - asked <= 2 + time.monotonic() - began
        servers[0].pause()
        wait_for(lambda: sums(c) == of(servers[1:]), 20, "the sums without a server that hangs")
        for server in servers:
            server.kill()
        wait_for(lambda: not sums(c), 20, "the figures to go")


def test_memcached_statistics_of_all_servers(world):
    """`stats items` and `stats slabs` add them up, and memcdump finds every key."""
    servers = world.memcached(3, options=["-o", "track_sizes", "-m", "70"])
    proxy = world.proxy({"p": pool("memcached", servers)})
    keys = {f"k{i}" for i in range(60)}

    def stats(c, what):
        lines = c.mc(b"stats %s\r\n" % what).decode().splitlines()
        assert lines.pop() == "END"
        return {name: value for _, name, value in map(str.split, lines)}

    with proxy.raw() as c:
        for key in keys:
            c.mc_set(key.encode(), b"v")
        items, slabs = stats(c, b"items"), stats(c, b"slabs")
        assert items["items:1:number"] == "60" and slabs["1:used_chunks"] == "60"
        own = [stats(world.add(s.raw()), b"slabs") for s in servers]
        assert slabs["total_malloced"] == str(sum(int(s["total_malloced"]) for s in own))
        assert slabs["1:chunk_size"] == own[0]["1:chunk_size"] and slabs["active_slabs"] == "1"
        assert sum(map(int, stats(c, b"sizes").values())) == 60
        settings = stats(c, b"settings")
        assert settings["maxbytes"] == str(210 << 20) and settings["chunk_size"] == "48"
        assert settings["track_sizes"] == "yes" and "tcpport" not in settings
        assert c.mc(b"stats cachedump x 0\r\n") == b"CLIENT_ERROR bad command line format\r\n"
        assert c.mc(b"stats cachedump 999 0\r\n") == b"CLIENT_ERROR Illegal slab id\r\n"

    def dumped():
        return set(subprocess.run(["memcdump", "--servers=%s:%d" % proxy.addr()], capture_output=True,
                                  text=True, timeout=30, check=True).stdout.split())
    # memcached lists only the older items, and decides bit by bit which ones these are.
    wait_for(lambda: dumped() == keys, scaled(30), "all keys to be listed")
    with binary.Binary(proxy.addr()) as c:
        found = {r.key: r.value for r in c.batch(binary.request("stat", b"items"))}
        assert found[b"items:1:number"] == b"60"
    servers[0].kill()
    with proxy.raw() as c:  # a sum without that server would not be true
        assert c.mc(b"stats items\r\n").startswith(b"SERVER_ERROR")


def test_requests_per_second_are_counted(world):
    """Redis takes samples ten times a second, and says their average."""
    with world.proxy({"p": pool("redis", world.redis(2))}).raw() as c:
        def rate():
            for i in range(200):
                assert c.resp("SET", f"k{i}", "v") == b"+OK\r\n"
            info = c.resp("INFO", "stats").decode()
            return int(re.search(r"^instantaneous_ops_per_sec:(\d+)", info, re.M)[1]) > 0
        wait_for(rate, 10, "a rate above 0")


def test_age_of_a_redis_client(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1))})
    with proxy.raw() as c:
        def age():
            return int(re.search(rb" age=(\d+)", c.resp("CLIENT", "INFO"))[1])
        wait_for(lambda: age() >= 1, 5, "the client to be older")


def info_of(client, *sections):
    text = client.resp("INFO", *sections).decode()
    return dict(re.findall(r"^(\w+):([^#\r]*)\r$", text, re.MULTILINE))


@pytest.mark.parametrize("hello", [[], ["HELLO", "3"]], ids=["resp2", "resp3"])
def test_info_and_config_are_those_of_all_servers(world, hello):
    """BullMQ and Sidekiq read the eviction policy there, monitoring the memory and the keys."""
    servers = world.redis(3)
    direct = [s.raw() for s in servers]
    for c in direct:
        c.resp("CONFIG", "SET", "maxmemory", "30000000")
        c.resp("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
        c.resp("CONFIG", "SET", "masterauth", "secret")
    proxy = world.proxy({"p": pool("redis", servers)})
    with proxy.raw() as c:
        if hello:
            c.resp(*hello)
        for i in range(90):
            c.resp("SET", f"k{i}", "v", *(["EX", "1000"] if i < 30 else []))
        info, first = info_of(c), info_of(direct[0])
        keys = re.match(r"keys=(\d+),expires=(\d+),avg_ttl=\d+(,\w+=0)?$", info["db0"])
        assert (int(keys[1]), int(keys[2])) == (int(c.resp("DBSIZE")[1:]), 30)
        assert (info["maxmemory"], info["maxmemory_human"]) == ("90000000", "85.83M")
        assert info["maxmemory_policy"] == "volatile-lru"
        assert info["redis_version"] == first["redis_version"] and info["os"] == first["os"]
        assert int(info["used_memory"]) > 2 * int(first["used_memory"])
        assert info["connected_clients"] == "1" and "run_id" not in info
        assert set(info_of(c, "keyspace")) == {"db0"}

        def config(pattern):
            return c.resp("CONFIG", "GET", pattern).decode().split("\r\n")[2::2]
        assert sorted(config("maxmemory")) == ["30000000", "maxmemory"]
        assert config("databases") == ["databases", "1"]
        assert "secret" not in config("*") + config("masterauth") + config("MASTERAUTH")  # as it was asked for
        c.send(command("INFO", "keyspace") + command("SET", "later", "v"))
        assert b"keys=%d," % (int(keys[1])) in c.resp_raw() and c.resp_raw() == b"+OK\r\n"

        # Where servers differ, nothing is said, and the sum of limits is none if one has none.
        direct[1].resp("CONFIG", "SET", "maxmemory-policy", "noeviction")
        direct[2].resp("CONFIG", "SET", "maxmemory", "0")
        wait_for(lambda: info_of(c)["maxmemory"] == "0", 10, "the kept answer to go")
        assert "maxmemory_policy" not in info_of(c)
        assert config("maxmemory-policy") == []

        # Without one of them: what the others say.
        servers[1].kill()
        wait_for(lambda: info_of(c).get("maxmemory_policy") == "volatile-lru", 10, "the other two")
    for c in direct:
        c.close()


@pytest.mark.parametrize("hello", [[], ["HELLO", "3"]], ids=["resp2", "resp3"])
def test_info_names_the_version_of_a_server(world, hello):
    """Clients choose by it which commands they use. Without a server there is still an answer."""
    def old(_conn, args):
        text = b"# Server\r\nredis_version:5.0.3\r\nredis_mode:standalone\r\n"
        return b"$%d\r\n%s\r\n" % (len(text), text) if args[0] == b"INFO" else None
    fake = world.fake(redis_like(old))
    proxy = world.proxy({"p": pool("redis", [fake.text])})
    with proxy.raw() as c:
        if hello:
            c.resp(*hello)
        c.send(command("SET", "a", "b") + command("INFO") + command("INFO", "clients") + command("PING"))
        assert c.resp_raw() == b"+OK\r\n"
        info = c.resp_raw()
        assert b"\r\nredis_version:5.0.3\r\nredis_mode:" in info and b"# Twinring" in info
        assert b"# Clients" in c.resp_raw()
        assert c.resp_raw() == b"+PONG\r\n"
        fake.close()
        assert b"redis_version:" in c.resp("INFO")


def test_a_server_that_stands_still_while_info_waits(world):
    """The new configuration gives up on it sooner."""
    servers = world.redis(2)
    proxy = world.proxy({"p": pool("redis", servers, timeout_ms=20000)})
    with proxy.raw() as c:
        assert info_of(c, "memory")["used_memory"]  # another section, or the answer would be kept
        servers[0].pause()
        c.send(command("INFO") + command("PING"))
        wait_for(lambda: proxy.metric("twinring_server_out_queue", pool="p", server="s0") == 1, 5, "the question")
        proxy.write_config({"p": pool("redis", servers, timeout_ms=100)})
        proxy.signal(signal.SIGHUP)
        assert b"redis_version:" in c.resp_raw() and c.resp_raw() == b"+PONG\r\n"
        servers[0].resume()
        assert c.resp("PING") == b"+PONG\r\n" and proxy.alive()


def test_refused_clients_are_counted(world):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))},
                        listener_options={"client_connections": 1})
    with proxy.raw() as c:
        assert c.mc_get(b"k") is None
        with proxy.raw() as refused:
            assert refused.to_eof() == b"ERROR Too many open connections\r\n"
        assert proxy.metric("twinring_pool_client_refused_total", pool="p") == 1
        assert proxy.stats()["p"]["client_refused"] == 1


@pytest.mark.parametrize("text,why", [
    ("proxy: {stats_period_ms: 100}", "stats_period_ms"),
    ("listeners: [" + ", ".join(f"{{listen: '127.0.0.1:{20000 + i}', pool: p}}" for i in range(1100))
     + "]", "1 to 1024 listeners")], ids=["unknown-option", "too-many-listeners"])
def test_the_check_refuses_what_the_start_would(world, text, why):
    path = world.dir / "p.yml"
    rest = "" if "listeners" in text else "listeners: [{listen: '127.0.0.1:20000', pool: p}]\n"
    path.write_text(f"{text}\n{rest}pools: {{p: {{servers: ['127.0.0.1:1:1']}}}}\n")
    r = subprocess.run([env.PROXY, "-t", "-c", path], capture_output=True, text=True, timeout=30)
    assert r.returncode == 1 and why in r.stderr


def test_a_wrong_password_is_named(world):
    """Of the server's, as the server says it; not "Connection failed"."""
    server = world.redis(1)[0]
    with server.raw() as c:
        c.resp("CONFIG", "SET", "requirepass", "right")
    proxy = world.proxy({"none": pool("redis", [server]),
                         "wrong": pool("redis", [server], auth={"password": "wrong"})})
    with proxy.raw("none") as c:
        assert c.resp("GET", "k").startswith(b"-NOAUTH ")
    with proxy.raw("wrong") as c:
        assert c.resp("AUTH", "wrong") == b"+OK\r\n"
        assert c.resp("GET", "k").startswith(b"-WRONGPASS ")


def test_a_database_that_a_server_does_not_have_is_named(world):
    server = world.redis(1)[0]
    proxy = world.proxy({"db": pool("redis", [server], redis_db=99)})
    with proxy.raw("db") as c:
        assert c.resp("GET", "k").startswith(b"-UNAVAILABLE the server does not have the pool's redis_db")


def test_signals_are_named_in_the_log(world):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1))})
    for number in (signal.SIGHUP, signal.SIGUSR1, signal.SIGTTIN, signal.SIGTERM):
        proxy.popen.send_signal(number)
        wait_for(lambda n=number: f"{n.name} from process" in proxy.log_path.read_text(), 10, number.name)


def test_long_reads_and_malformed_writes_keep_the_connection(world):
    proxy = world.proxy({"p": pool("memcached", world.memcached(2), timeout_ms=int(scaled(30000)))})
    with proxy.raw(timeout=scaled(60)) as c:
        assert c.mc(b"cas foo 0 0 6 \r\nstats1\r\n") == b"ERROR\r\n"
        assert c.mc_set(b"last", b"v") == b"STORED\r\n"
        keys = b" ".join(b"key%07d" % i for i in range(110000))
        assert len(keys) > 1 << 20
        c.send(b"get %s last\r\n" % keys)
        assert [c.line() for _ in range(3)] == [b"VALUE last 0 1\r\n", b"v\r\n", b"END\r\n"]


def test_flushing_is_refused_by_every_name(world):
    servers = world.redis(2)
    proxy = world.proxy({"p": pool("redis", servers), "strict": pool("redis", servers, allow_scripts=False)})
    with proxy.raw("p") as c:
        for line in (["FLUSHALL"], ["FLUSHDB"], ["FUNCTION", "FLUSH"], ["SCRIPT", "FLUSH"],
                     ["FUNCTION", "RESTORE", "payload", "flush"]):
            assert b"allow_flush is off" in c.resp(*line), line
    with proxy.raw("strict") as c:
        assert c.resp("SET", "k", "v") == b"+OK\r\n"
        for line in (["EVAL", "return redis.call('flushall')", "1", "k"], ["FCALL", "f", "1", "k"],
                     ["EVALSHA", "0" * 40, "1", "k"], ["SCRIPT", "LOAD", "return 1"]):
            assert b"allow_scripts is off" in c.resp(*line), line
        assert c.resp("GET", "k") == b"$1\r\nv\r\n"


def test_scripts_without_keys(world):
    """With several servers by option, and then always on the same one."""
    servers = world.redis(3)
    proxy = world.proxy({"no": pool("redis", servers), "yes": pool("redis", servers, keyless_scripts=True),
                         "one": pool("redis", servers[:1])})
    script = "return redis.call('INCR', 'n')"
    digest = hashlib.sha1(script.encode()).hexdigest()
    with proxy.raw("no") as c:
        assert b"keyless_scripts is off" in c.resp("EVAL", script, "0")
    with proxy.raw("yes") as c:
        said = [c.resp(*line) for line in [("EVAL", script, "0"), ("EVALSHA", digest, "0"), ("eval", script, "0", "x")]]
        assert said == [b":1\r\n", b":2\r\n", b":3\r\n"]
        c.send(command("MULTI") + command("EVAL", script, "0") + command("EXEC"))
        assert [c.resp_raw() for _ in range(3)][-1] == b"*1\r\n:4\r\n"
    with proxy.raw("one") as c:
        assert c.resp("EVAL", "return 7", "0") == b":7\r\n"


def test_one_server_answers_for_itself(world):
    servers = world.redis(2)
    proxy = world.proxy({"one": pool("redis", servers[:1]), "two": pool("redis", servers)})
    lines = [("LASTSAVE",), ("FUNCTION", "DUMP"), ("MEMORY", "DOCTOR"), ("LATENCY", "DOCTOR")]
    with proxy.raw("one") as one, proxy.raw("two") as two:
        for line in lines:
            assert not one.resp(*line).startswith(b"-"), line
            assert b"that of one server only" in two.resp(*line), line


def test_one_server_is_administered_by_option(world):
    servers = world.redis(2)
    proxy = world.proxy({"one": pool("redis", servers[:1], allow_config=True), "closed": pool("redis", servers[:1]),
                         "two": pool("redis", servers, allow_config=True)})
    with proxy.raw("one") as one, proxy.raw("closed") as closed, proxy.raw("two") as two:
        for line in [("SAVE",), ("MEMORY", "PURGE"), ("BGSAVE",), ("BGREWRITEAOF",)]:
            assert one.resp(*line).startswith(b"+"), line
            assert b"allow_config is off" in closed.resp(*line) and b"one server only" in two.resp(*line), line


def test_config_reaches_all_servers_by_option(world):
    servers = world.redis(2)
    proxy = world.proxy({"no": pool("redis", servers), "yes": pool("redis", servers, allow_config=True)})
    with proxy.raw("no") as no, proxy.raw("yes") as yes:
        assert b"allow_config is off" in no.resp("CONFIG", "SET", "notify-keyspace-events", "Ex")
        assert yes.resp("CONFIG", "SET", "notify-keyspace-events", "Ex") == b"+OK\r\n"
        assert yes.resp("CONFIG", "SET", "no-such-thing", "1").startswith(b"-ERR Unknown option")
    for s in servers:
        assert b"xE" in s.call("CONFIG", "GET", "notify-keyspace-events")


# What the "Refused commands" of reference/redis-details.md need behind them to be well-formed.
ARGUMENTS = {"MOVE": ["k", "1"], "SWAPDB": ["0", "1"],
             "EVAL": ["return 1", "0"], "SORT": ["l", "BY", "w_*"]}


def test_what_is_refused_is_documented(world):
    """Whoever makes the proxy serve one of them removes it from the list."""
    text = (env.ROOT / "deploy/doc/reference/redis-details.md").read_text()
    section = text.partition("## Refused commands\n")[2].partition("\n## ")[0]
    names = re.findall(r"`([A-Z]+(?: [A-Z]+)?)`", section)
    assert {"MOVE", "EVAL", "SORT", "MONITOR"} <= set(names)
    proxy = world.proxy({"p": pool("redis", world.redis(2))})
    for name in names:
        with proxy.raw() as c:
            assert c.resp(*name.split(), *ARGUMENTS.get(name, [])).startswith(b"-"), name
    assert "## Scripts and keys" in text


def test_all_keys_of_all_servers_are_listed(world):
    """`lru_crawler metadump` may take longer than other requests, which do not wait behind it."""
    servers = world.memcached(3)
    proxy = world.proxy({"p": pool("memcached", servers, timeout_ms=300)}, threads=1)
    keys = {f"k{i}" for i in range(3000)}

    def listed(c):
        lines = []
        while (line := c.until(b"\n")) != b"END\r\n":
            assert line.startswith(b"key="), line
            lines.append(line.split()[0][4:].decode())
        return lines
    with proxy.raw() as c:
        c.send(b"lru_crawler metadump all\r\n")
        assert listed(c) == []
        for key in keys:
            assert c.mc_set(key.encode(), b"v") == b"STORED\r\n"
        servers[0].pause()
        c.send(b"lru_crawler metadump all\r\n")
        time.sleep(scaled(0.6))
        servers[0].resume()
        got = listed(c)
        assert len(got) == len(keys) and set(got) == keys
        assert c.mc(b"lru_crawler metadump 999\r\n") == b"BADCLASS invalid class id\r\n"
        assert c.mc(b"lru_crawler disable\r\n") == b"CLIENT_ERROR lru_crawler not allowed\r\n"
        server = proxy.stats()["p"]["s0"]
        assert (server["server_timedout"], server["server_connections"]) == (0, 2)
