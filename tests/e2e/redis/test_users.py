"""Users of a Redis pool: the option `redis_users`, beside a Redis that has the same rules."""

import hashlib
import os
import signal
import time

import pytest
import redis

from harness.clients.wire import decode
from harness.env import scaled, wait_for
from harness.processes.proxy import pool
from harness.processes.successor import Successor
from redis_words import as_redis_7_0

PASSWORDS = {"app": "a pass", "reader": "b", "news": "c", "boss": "d"}
RULES = {"app": "~user:* +@all +@scripting unconfined-scripts -@dangerous -@pubsub", "reader": "~* +@read +multi +exec +discard",
         "news": "&news:* +@pubsub +psubscribe", "boss": "~* &* +@all"}


def rules_of(name):
    return f"on #{hashlib.sha256(PASSWORDS[name].encode()).hexdigest()} {RULES[name]}"


USERS = {name: rules_of(name) for name in RULES}


@pytest.fixture(scope="module")
def servers(module_world):
    """A Redis behind the proxy, and one that has the users itself."""
    behind, direct = module_world.redis(2)
    with redis.Redis(*direct.addr) as c:
        for name, rules in USERS.items():
            c.execute_command("ACL", "SETUSER", name, *rules.replace("unconfined-scripts", "").split())
    return behind, direct


@pytest.fixture(scope="module")
def proxy(module_world, servers):
    return module_world.proxy({"p": pool("redis", servers[:1], redis_users=USERS, allow_flush=True,
                                         databases={1: "same", 2: "other", 3: {"prefix": "three:"}}),
                               "same": pool("redis", servers[:1], redis_users=dict(USERS)),
                               "other": pool("redis", servers[:1], redis_users={"app": USERS["reader"]})})


COMMANDS = """
    SET user:1 x|GET user:1|GET other|MGET user:1 other|MSET user:1 a other b|DEL other|SET other x
    OBJECT ENCODING user:1|OBJECT ENCODING other|TYPE user:1|KEYS *|FLUSHALL|CONFIG GET port|CLIENT LIST
    CLIENT ID|PUBLISH news:1 x|PUBLISH other x|SPUBLISH news:1 x|ACL WHOAMI|DBSIZE|PING|ECHO x
    EVAL return{} 1 user:1|EVAL return{} 1 other|SORT user:l|SORT_RO user:l BY *|SORT user:l GET #
    XREAD COUNT 1 STREAMS user:s other 0 0|XREAD BLOCK 1 STREAMS other 0|BLPOP other 0.01|BLPOP user:q 0.01
    WATCH other|WATCH user:1|UNWATCH|MULTI|SET other x|EXEC|MULTI|GET user:1|EXEC|INCR|NOSUCH x|SUBSCRIBE other
    PSUBSCRIBE n*|PSUBSCRIBE news:1*|SELECT 0|RESTORE user:9 0 x|SMOVE user:a other x|LMPOP 1 other LEFT
    ZUNIONSTORE other 1 user:z|ZUNION 2 user:z other|COPY user:1 other|RENAME user:nix other|HELLO 3|RESET|GET user:1
""".replace("\n", "|").split("|")


@pytest.mark.parametrize("name", USERS)
def test_each_command_is_answered_as_by_redis(proxy, servers, name):
    """All but what differs anyway: the ids of clients, and the version's own texts."""
    with proxy.raw("p") as c, servers[1].raw() as direct:
        for line in ["GET user:1", f"AUTH {name} wrong"] + [line.strip() for line in COMMANDS if line.strip()]:
            words = line.split()
            said, wanted = c.resp(*words), as_redis_7_0(direct.resp(*words))
            if line.endswith("wrong"):
                assert c.resp("AUTH", name, PASSWORDS[name]) == direct.resp("AUTH", name, PASSWORDS[name]) == b"+OK\r\n"
            if b"NOPERM" in said + wanted or b"ACL" in said + wanted or b"EXECABORT" in said + wanted:
                assert said == wanted, line


def test_a_user_is_shown_and_stays_in_other_databases(proxy):
    with proxy.raw("p") as c:
        assert c.resp("HELLO", "2", "AUTH", "app", PASSWORDS["app"]).startswith(b"*14\r\n")
        assert b" user=app " in c.resp("CLIENT", "INFO") and c.resp("ACL", "WHOAMI") == b"$3\r\napp\r\n"
        assert c.resp("SELECT", "1") == b"+OK\r\n" and c.resp("GET", "other").startswith(b"-NOPERM ")
        # In a database that is a prefix, his patterns mean the keys as he writes them.
        assert c.resp("SELECT", "3") == c.resp("SET", "user:1", "x") == b"+OK\r\n"
        assert c.resp("GET", "three:user:1").startswith(b"-NOPERM ")
        assert c.resp("SELECT", "2").startswith(b"-ERR this database is a pool with another password")


def test_a_script_must_not_get_around_the_rules(proxy, world):
    """The server runs it with the rights of the proxy."""
    limited = world.proxy({"p": pool("redis", world.redis(1), redis_users={"default": "on nopass ~a* +@all"})})
    with limited.raw() as c:
        assert c.resp("SET", "a", "x") == b"+OK\r\n"
        assert c.resp("EVAL", "return redis.call('get', 'b')", "1", "a") == \
            b"-NOPERM this user has no permissions to run the 'eval' command\r\n"


def test_categories_are_those_of_redis(proxy, servers):
    def categories(c):
        found = {}
        for row in decode(c.resp("COMMAND")):
            for command in [row] + row[9]:
                found[command[0]] = command[6]
        return found

    with proxy.raw("p") as c, servers[1].raw() as direct:
        c.resp("AUTH", "boss", PASSWORDS["boss"])
        ours, theirs = categories(c), categories(direct)
        for name in {b"wait", b"waitaof"} & theirs.keys():  # we have the categories of Redis 7.0
            theirs[name] = [category for category in theirs[name] if category != b"@blocking"]
        families = {name.split(b"|")[0] for name in theirs if b"|" in name}
        both = (ours.keys() & theirs.keys()) - families
        assert len(both) > 250
        assert {k: ours[k] for k in both} == {k: theirs[k] for k in both}
        listed = decode(c.resp("COMMAND", "LIST", "FILTERBY", "ACLCAT", "hyperloglog"))
        assert sorted(listed) == [b"pfadd", b"pfcount", b"pfmerge"]


def test_rules_change_while_clients_are_connected(world):
    servers = world.redis(1)
    proxy = world.proxy({"p": pool("redis", servers, redis_users={"app": USERS["app"], "old": USERS["reader"]})})
    with proxy.raw() as app, proxy.raw() as old:
        app.resp("AUTH", "app", PASSWORDS["app"])
        old.resp("AUTH", "old", PASSWORDS["reader"])
        assert app.resp("SET", "user:1", "x") == b"+OK\r\n" and old.resp("GET", "user:1") == b"$1\r\nx\r\n"
        proxy.write_config({"p": pool("redis", servers, redis_users={"app": USERS["reader"]})})
        proxy.signal(signal.SIGHUP)
        assert wait_for(lambda: app.resp("SET", "user:1", "y").startswith(b"-NOPERM "), 5, "the new rules")
        assert app.resp("GET", "user:1")[-3:-2] in b"xy"
        assert old.closed()


def test_a_user_stays_through_a_takeover(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1), redis_users=USERS)})
    with proxy.raw() as c:
        c.resp("AUTH", "app", PASSWORDS["app"])
        os.kill(proxy.pid, signal.SIGUSR2)
        wait_for(lambda: proxy.ready["pid"] != proxy.pid, 20, "the new process to serve")
        world.add(Successor(proxy.ready["pid"]))
        for _ in range(20):
            assert c.resp("SET", "user:1", "x") == b"+OK\r\n"
            assert c.resp("SET", "other", "x").startswith(b"-NOPERM ")
            time.sleep(scaled(0.05))
        assert c.resp("ACL", "WHOAMI") == b"$3\r\napp\r\n"


def test_many_wrong_passwords_are_slow(world):
    """Nobody can try thousands a second, on however many connections; the right one is as fast as ever."""
    proxy = world.proxy({"p": pool("redis", world.redis(1), redis_users=USERS)}, threads=1)
    for _ in range(10):
        with proxy.raw() as c:
            assert c.resp("AUTH", "app", "x").startswith(b"-WRONGPASS ")
    begun = time.monotonic()
    with proxy.raw() as c, proxy.raw() as right:
        for _ in range(4):
            c.send(b"AUTH app x\r\nPING\r\n")
            right_begun = time.monotonic()
            assert right.resp("AUTH", "app", PASSWORDS["app"]) == b"+OK\r\n"
            assert time.monotonic() - right_begun < scaled(0.3)
            assert c.resp_raw().startswith(b"-WRONGPASS ") and c.resp_raw().startswith(b"-NOAUTH ")
    assert time.monotonic() - begun > 1.5
    assert proxy.metric("twinring_pool_client_auth_err_total", pool="p") == 14


def test_another_database_gives_no_more_rights(world):
    """Its pool may ask for no password, so that everybody is its `default`."""
    servers = world.redis(1)
    proxy = world.proxy({"p": pool("redis", servers, redis_users=USERS, databases={1: "open"}),
                         "open": pool("redis", servers)})
    with proxy.raw("p") as c:
        assert c.resp("AUTH", "app", PASSWORDS["app"]) == c.resp("SELECT", "1") == b"+OK\r\n"
        assert c.resp("AUTH", "default", "x").startswith(b"-WRONGPASS ")
        assert c.resp("HELLO", "2", "AUTH", "default", "x").startswith(b"-WRONGPASS ")
        assert c.resp("SELECT", "0") == b"+OK\r\n" and c.resp("GET", "other").startswith(b"-NOPERM ")


def test_a_login_counts_for_its_pool_only(world):
    """Not for the one that was selected before; and not for another pool behind the same listener."""
    servers = world.redis(2)
    users = {"app": USERS["app"]}
    main = pool("redis", servers[:1], redis_users={**users, "boss": USERS["boss"]}, databases={1: "vault"})
    vault = pool("redis", servers[1:], redis_users=users)
    proxy = world.proxy({"main": main, "vault": vault})
    with proxy.raw("main") as c:
        assert c.resp("AUTH", "app", PASSWORDS["app"]) == c.resp("SELECT", "1") == b"+OK\r\n"
        assert c.resp("AUTH", "boss", PASSWORDS["boss"]) == b"-ERR this database is a pool with another password\r\n"
        assert c.closed()
    proxy = world.proxy({"main": main | {"databases": {}}})
    with proxy.raw() as c:
        assert c.resp("AUTH", "boss", PASSWORDS["boss"]) == b"+OK\r\n"
        proxy.write_config({"vault": vault})
        proxy.signal(signal.SIGHUP)
        assert c.closed()


def test_a_password_for_servers_of_memcached_is_no_matter_of_clients(world):
    p = pool("memcached", world.memcached(1), auth={"user": "u", "password": "x"})
    proxy = world.proxy({"old": p})
    with proxy.raw() as c:
        assert c.mc(b"version\r\n").startswith(b"VERSION ")
        proxy.write_config({"new": p})
        proxy.signal(signal.SIGHUP)
        wait_for(lambda: "new" in proxy.stats(), 10, "the new name")
        assert c.mc(b"version\r\n").startswith(b"VERSION ")


def test_a_transaction_from_before_new_rules_is_not_run(world):
    servers = world.redis(1)
    proxy = world.proxy({"p": pool("redis", servers, redis_users={"app": USERS["app"]})})
    with proxy.raw() as c, proxy.raw() as other:
        for client in (c, other):
            client.resp("AUTH", "app", PASSWORDS["app"])
        assert c.resp("MULTI") == b"+OK\r\n" and c.resp("SET", "user:1", "x") == b"+QUEUED\r\n"
        proxy.write_config({"p": pool("redis", servers, redis_users={"app": USERS["reader"]})})
        proxy.signal(signal.SIGHUP)
        assert wait_for(lambda: other.resp("SET", "user:2", "y").startswith(b"-NOPERM "), 5, "the new rules")
        time.sleep(scaled(0.1))  # for the other worker
        assert c.resp("EXEC").startswith(b"-EXECABORT ") and other.resp("GET", "user:1") == b"$-1\r\n"
