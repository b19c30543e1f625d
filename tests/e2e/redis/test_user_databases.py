"""The rule `db=` keeps a user to its databases, in a `single` pool and with `databases`."""

import hashlib
import os
import signal
import subprocess

import pytest

import newer_servers
from harness import env
from harness.clients.wire import bulk, decode
from harness.env import wait_for
from harness.processes.proxy import pool
from harness.processes.successor import Successor

OK, QUEUED = b"+OK\r\n", b"+QUEUED\r\n"
REFUSED = b"-NOPERM No permissions to access database\r\n"
EVENTS = ["--notify-keyspace-events", "KEA"]


def rules(more=""):
    return f"on #{hashlib.sha256(b'pw').hexdigest()} ~* &* +@all {more}"


def users(**more):
    return {name: rules(rule) for name, rule in {"boss": "", "ads": "db=5,6", **more}.items()}


def single(servers, **more):
    return {"p": pool("redis", servers, distribution="single", allow_flush=True, allow_config=True,
                      redis_users=users(**more))}


def login(world, proxy, user, database=None):
    c = world.add(proxy.raw("p"))
    assert c.resp("AUTH", user, "pw") == OK
    assert database is None or c.resp("SELECT", database) == OK
    return c


def heard_until_end(subscriber, publisher):
    """The channels of the messages that come before one on `end`."""
    assert publisher.resp("PUBLISH", "end", "x").startswith(b":")
    channels = []
    while (channel := decode(subscriber.resp_raw())[-2]) != b"end":
        channels.append(channel.decode())
    return channels


COMMANDS = """
    PING|GET k|SET k 1|DBSIZE|KEYS *|SCAN 0|RANDOMKEY|FLUSHDB|WATCH k|BLPOP q 0.01|PUBLISH c m
    ECHO x|SELECT 0|SELECT 4|SELECT 5|SET k 5|GET k|MOVE k 4|MOVE k 0|COPY k l DB 4
    COPY k l REPLACE DB 0|COPY k l|COPY k l db 6|MOVE k 6|FLUSHALL|FLUSHDB|SELECT 7|DBSIZE|MULTI
    SELECT 4|SET k 4|EXEC|MULTI|SET k 5|MOVE k 3|EXEC|MULTI|SELECT 6|GET k|EXEC|GET l|RESET
    AUTH ads pw|GET k
""".replace("\n", "|").split("|")


def test_commands_are_answered_as_by_valkey(world):
    direct, = newer_servers.start(world, "valkey")
    assert direct.call("ACL", "SETUSER", "ads", *rules("db=5,6").split()) == OK
    ours = login(world, world.proxy(single(world.redis(1))), "ads")
    with direct.raw() as theirs:
        assert theirs.resp("AUTH", "ads", "pw") == OK
        for line in filter(None, map(str.strip, COMMANDS)):
            if "REPLACE DB" in line:
                continue  # Valkey 9.1.0 overlooks a DB behind REPLACE, and copies the key
            said, wanted = ours.resp(*line.split()), theirs.resp(*line.split())
            assert said.split(b" ")[0] == wanted.split(b" ")[0], line


def test_no_command_reaches_another_database(world):
    server, = world.redis(1)
    proxy = world.proxy(single([server]))
    for database in (0, 3, 4, 7):
        assert login(world, proxy, "boss", database).resp("SET", "k", "theirs") == OK
    ads = login(world, proxy, "ads")
    replies = [ads.resp(*line.split()) for line in filter(None, map(str.strip, COMMANDS))]
    assert b"theirs" not in b"".join(replies) and replies.count(REFUSED) == 20
    for database in (0, 3, 4, 7):
        boss = login(world, proxy, "boss", database)
        assert [boss.resp("DBSIZE"), boss.resp("GET", "k")] == [b":1\r\n", bulk(b"theirs")]
    assert ads.resp("MONITOR") == ads.resp("SLOWLOG", "GET") == REFUSED
    assert ads.resp("SELECT", 6) == OK
    assert ads.resp("GET", "k") == ads.resp("GET", "l") == bulk(b"5")


def test_a_select_that_the_server_refuses_leads_nowhere_else(world):
    server, = world.redis(1)
    ads = login(world, world.proxy(single([server], ads="db=99")), "ads")
    assert ads.resp("SELECT", 99).startswith(b"-ERR ") and ads.resp("SET", "k", "x") == REFUSED
    replies = ads.resp_all([("MULTI",), ("SELECT", 99), ("SET", "k", "x"), ("EXEC",)])
    assert replies[2] == REFUSED and replies[3].startswith(b"-EXECABORT ")
    assert server.call("EXISTS", "k") == b":0\r\n"


@pytest.mark.parametrize("default, is_confined", [(rules("db=1"), True), ("on nopass db=1", False)])
def test_a_user_with_the_pools_own_password_has_its_rules(world, default, is_confined):
    proxy = world.proxy({"p": pool("redis", world.redis(1), distribution="single",
                                   auth={"password": "pw"}, redis_users={"default": default})})
    with proxy.raw() as c:
        assert c.resp("AUTH", "pw") == OK
        assert c.resp("SELECT", 3) == (REFUSED if is_confined else OK)


def test_scripts_must_be_allowed(world):
    proxy = world.proxy(single(world.redis(1), lua="db=5 +@scripting unconfined-scripts"))
    assert login(world, proxy, "ads", 5).resp("EVAL", "return 1", 0).startswith(b"-NOPERM ")
    assert login(world, proxy, "lua").resp("EVAL", "return 1", 0) == REFUSED
    assert login(world, proxy, "lua", 5).resp("EVAL", "return 1", 0) == b":1\r\n"


@pytest.mark.parametrize("pattern", ["*", "__keyspace@*__:*"])
def test_notifications_are_those_of_its_databases(world, pattern):
    proxy = world.proxy(single(world.redis(1, options=EVENTS)))
    ads, boss = login(world, proxy, "ads"), login(world, proxy, "boss")
    ads.resp("PSUBSCRIBE", pattern)
    for channel in ("__keyevent@4__:set", "end"):
        ads.resp("SUBSCRIBE", channel)
    for database in (0, 4, 5):
        assert boss.resp("SELECT", database) == boss.resp("SET", "k", "x") == OK
    heard = heard_until_end(ads, boss)
    assert "__keyspace@5__:k" in heard and all("@5__" in channel for channel in heard), heard


def test_broadcast_tracking_names_no_key_but_still_invalidates(world):
    proxy = world.proxy(single(world.redis(1)))
    ads = login(world, proxy, "ads", 5)
    ads.resp("HELLO", 3)
    assert ads.resp("CLIENT", "TRACKING", "ON", "BCAST") == OK
    assert login(world, proxy, "boss", 4).resp("SET", "secret", "x") == OK
    assert ads.resp_raw() == b">2\r\n$10\r\ninvalidate\r\n_\r\n"


def test_databases_that_are_prefixes_or_pools(world):
    servers = world.redis(3, options=EVENTS)
    databases = {4: {"prefix": "four:"}, 5: {"prefix": "five:"}, 6: "six", 7: "seven"}
    proxy = world.proxy({"p": pool("redis", servers[:1], redis_users=users(), databases=databases),
                         "six": pool("redis", servers[1:2]), "seven": pool("redis", servers[2:])})
    ads, listener, boss = (login(world, proxy, user) for user in ("ads", "ads", "boss"))
    listener.resp("PSUBSCRIBE", "__keyspace@*__:*")
    listener.resp("SUBSCRIBE", "end")
    for database in (0, 4, 7, 5, 6):
        assert boss.resp("SELECT", database) == boss.resp("SET", "k", database) == OK
    heard = {decode(listener.resp_raw())[-2] for _ in range(2)}
    assert heard == {b"__keyspace@5__:k", b"__keyspace@6__:k"}
    assert heard_until_end(listener, boss) == []
    assert ads.resp_all([("GET", "five:k"), ("SELECT", 4), ("SELECT", 7)]) == [REFUSED] * 3
    for database in (5, 6):
        assert ads.resp("SELECT", database) == OK and ads.resp("GET", "k") == bulk(b"%d" % database)
        assert ads.resp("KEYS", "*") == b"*1\r\n" + bulk(b"k")


def test_a_database_that_holds_a_forbidden_one_is_refused(tmp_path):
    path = tmp_path / "proxy.yml"
    path.write_text(f"""
        listeners: [{{listen: "127.0.0.1:1", pool: p}}]
        pools:
          p: {{protocol: redis, servers: ["127.0.0.1:2:1"],
               redis_users: {{ads: "{rules("db=0,1")}"}},
               databases: {{1: {{prefix: "team:"}}, 2: {{prefix: "other:"}}}}}}""")
    done = subprocess.run([env.ROOT / "build" / env.BUILD / "twinring-proxy", "-t", "-c", path],
                          capture_output=True, text=True, check=False)
    assert done.returncode != 0
    assert "user 'ads' may use database 0, which also holds the keys of database 2" in done.stderr


def test_a_new_rule_reaches_open_connections_and_survives_a_takeover(world):
    servers = world.redis(1)
    proxy = world.proxy(single(servers, ads=""))
    ads, monitor = login(world, proxy, "ads", 4), login(world, proxy, "ads")
    assert ads.resp("SET", "k", "x") == monitor.resp("MONITOR") == OK
    proxy.write_config(single(servers))
    proxy.signal(signal.SIGHUP)
    wait_for(lambda: ads.resp("GET", "k") == REFUSED, 10, "the new rule")
    monitor.to_eof()
    os.kill(proxy.pid, signal.SIGUSR2)
    wait_for(lambda: proxy.ready["pid"] != proxy.pid, 20, "the new process to serve")
    world.add(Successor(proxy.ready["pid"]))
    assert ads.resp("GET", "k") == REFUSED
    assert ads.resp_all([("SELECT", 5), ("MULTI",), ("SET", "k", "x"), ("EXEC",)])[2] == QUEUED
