"""A `single` pool whose database 3 is a pool of its own, which has no listener."""

import hashlib

import pytest
from mapped_rig import NIL, OK, QUEUED, N, SplitRig, ask, entries

from harness.clients.tracking import Tracked
from harness.clients.wire import bulk, command, decode

MULTI, EXEC = ("MULTI",), ("EXEC",)


def user(password, rules):
    return f"on #{hashlib.sha256(password.encode()).hexdigest()} {rules}"


@pytest.fixture
def rig(world):
    made = SplitRig(world)
    made.push(mapped=True)
    return made


def test_select_leads_to_the_new_pool_and_back(rig):
    seen = rig.watch_old()
    c = rig.client()
    numbers = (0, N, 2, N, 0, 5)
    assert set(c.resp_all([words for n in numbers
                           for words in (("SELECT", n), ("SET", "k", n))])) == {OK}
    assert [ask(rig.old, n, "GET", "k") for n in (0, 2, 5)] == [b"0", b"2", b"5"]
    assert ask(rig.new, N, "GET", "k") == b"3" and ask(rig.new, 0, "DBSIZE") == 0
    assert c.resp("SELECT", N) == OK
    assert c.resp("SELECT", 99) == b"-ERR DB index is out of range\r\n"
    assert c.resp("GET", "k") == bulk(b"3") and b" db=3 " in c.resp("CLIENT", "INFO")
    assert c.resp("RESET") == b"+RESET\r\n" and c.resp("GET", "k") == bulk(b"0")
    assert seen() == []
    assert rig.proxy.hello()["topology"]["routed"] == ["new"]


def test_a_pool_of_one_server_does_what_the_database_did(rig):
    ask(rig.old, N, "SET", "old copy", 1)
    ask(rig.old, 1, "SET", "other", 1)
    seen = rig.watch_old()
    c = rig.client(N)
    assert c.resp("EVAL", "return redis.call('SET', 'made', 1)", 0) == OK
    digest = decode(rig.client(0).resp("SCRIPT", "LOAD", "return redis.call('GET', 'made')"))
    assert c.resp("EVALSHA", digest, 1, "other") == bulk(b"1")
    library = "#!lua name=l\nredis.register_function('f', function() return 7 end)"
    assert c.resp("FUNCTION", "LOAD", library) == bulk(b"l")
    assert c.resp("FCALL", "f", 0) == b":7\r\n"
    replies = c.resp_all([("WATCH", "a"), MULTI, ("MSET", "a", 1, "b", 2), ("DBSIZE",), EXEC])
    assert replies[-1] == b"*2\r\n+OK\r\n:3\r\n"
    assert c.resp("COPY", "a", "c", "DB", N) == b":1\r\n"
    assert sorted(decode(c.resp("SCAN", 0, "COUNT", 100))[1]) == [b"a", b"b", b"c", b"made"]
    waiter = rig.blocked(N, "BLPOP", "q", 0)
    assert c.resp("RPUSH", "q", "job") == b":1\r\n"
    assert decode(waiter.resp_raw()) == [b"q", b"job"]
    info = c.resp("INFO")
    for field in (b"redis_version:", b"maxmemory_policy:noeviction", b"uptime_in_days:",
                  b"used_memory_human:", b"used_memory_peak_human:", b"db3:keys=4,"):
        assert field in info
    assert decode(c.resp("CONFIG", "GET", "databases")) == [b"databases", b"16"]
    keyspace = rig.client(0).resp("INFO", "keyspace")
    assert b"db1:keys=1," in keyspace and b"db3" not in keyspace
    cache = Tracked(rig.client(N), "ON")
    assert cache("GET", "a") == b"1" and c.resp("SET", "a", 2) == OK
    assert cache.hears("a") == ["a"]
    assert c.resp("FLUSHDB") == OK and ask(rig.new, N, "DBSIZE") == 0
    assert seen() == []


def test_commands_across_the_pools_are_refused(rig):
    seen = rig.watch_old()
    for own, other in ((0, N), (2, N), (N, 0), (N, 2)):
        c = rig.client(own)
        assert c.resp("SET", "k", 1) == OK
        crossing = [("MOVE", "k", other), ("COPY", "k", "l", "DB", other)]
        for words in crossing:
            assert c.resp(*words).endswith(b"cross pools: database 3 is a pool of its own\r\n")
        assert c.resp("FLUSHALL").startswith(b"-ERR 'flushall' is not supported")
        for words in (*crossing, ("SELECT", other), ("FLUSHALL",)):
            replies = c.resp_all([MULTI, ("DEL", "k"), words, EXEC])
            assert replies[2].startswith(b"-ERR") and replies[3].startswith(b"-EXECABORT")
        replies = c.resp_all([("SELECT", other), ("WATCH", "k"), ("SELECT", own), MULTI,
                              ("FLUSHDB",), EXEC])
        assert replies[-1].endswith(b"a watched key is in a database of another pool\r\n")
        assert c.resp("GET", "k") == bulk(b"1")
    c = rig.client(0)
    assert c.resp("MOVE", "k", 1) == b":1\r\n"
    assert c.resp_all([MULTI, ("SELECT", 1), ("DEL", "k"), EXEC])[-1] == b"*2\r\n+OK\r\n:1\r\n"
    assert seen() == []


def test_the_users_of_the_old_pool_decide(world):
    rig = SplitRig(world, password="secret", redis_users={
        "jobs": user("a", "~job:* +@all db=3"), "web": user("b", "~* +@all db=0,1"),
        "slow": user("c", "~* +@all rate=20")})
    rig.push(mapped=True)
    nobody = world.add(rig.proxy.raw("p"))
    assert nobody.resp("SELECT", N).startswith(b"-NOAUTH")
    assert rig.client(0, "web", "b").resp("SELECT", N).startswith(b"-NOPERM")
    c = rig.client(N, "jobs", "a")
    assert c.resp("SET", "job:1", 1) == OK and ask(rig.new, N, "GET", "job:1") == b"1"
    assert c.resp("GET", "k").startswith(b"-NOPERM")
    assert c.resp("AUTH", "web", "b") == OK and c.resp("GET", "job:1").startswith(b"-NOPERM")
    assert rig.client(N, "secret").resp("GET", "job:1") == bulk(b"1")
    assert rig.client(N, "slow", "c").resp_all([("GET", "k")] * 8) == [NIL] * 8
    assert rig.proxy.metric("twinring_user_delays_total", user="slow") > 0


def publish_in_every_way(rig, subscriber, prefix):
    for database in (0, 2, N):
        c = rig.client(database)
        script = "return redis.call('PUBLISH', 'ch', 'script')"
        assert c.resp("PUBLISH", "ch", "plain") == b":1\r\n"
        assert decode(subscriber.resp_raw()) == [*prefix, b"ch", b"plain"]
        assert c.resp_all([MULTI, ("SET", "k", 1), ("PUBLISH", "ch", "queued"), EXEC]) == [
            OK, QUEUED, QUEUED, b"*2\r\n+OK\r\n:1\r\n"]
        assert decode(subscriber.resp_raw()) == [*prefix, b"ch", b"queued"]
        assert c.resp("EVAL", script, 1, "k") == b":1\r\n"
        assert decode(subscriber.resp_raw()) == [*prefix, b"ch", b"script"]
    assert subscriber.resp("PING") == b"*2\r\n$4\r\npong\r\n$0\r\n\r\n"


@pytest.mark.parametrize("database", [0, N])
def test_a_subscriber_gets_each_message_once(rig, database):
    c = rig.client(database)
    c.resp("SUBSCRIBE", "ch")
    publish_in_every_way(rig, c, [b"message"])
    c.resp("UNSUBSCRIBE")
    c.resp("PSUBSCRIBE", "c*")
    publish_in_every_way(rig, c, [b"pmessage", b"c*"])


def test_publish_does_not_overtake_the_write_before_it(rig):
    subscriber, c = rig.client(), rig.client(N)
    subscriber.resp("SUBSCRIBE", "ch")
    assert c.resp("SET", "k", 0) == OK
    rig.new.pause()
    c.send(command("SET", "k", 1) + command("PUBLISH", "ch", "done"))
    assert subscriber.silent(0.15)
    rig.new.resume()
    assert decode(subscriber.resp_raw())[-1] == b"done"


@pytest.mark.parametrize("keeps_number", [True, False])
def test_notifications_of_the_database_come_from_the_new_pool(world, keeps_number):
    rig = SplitRig(world)
    if not keeps_number:
        rig.new_pool["redis_db"] = 0
    rig.push(mapped=True)
    for server in (rig.old, rig.new):
        assert server.call("CONFIG", "SET", "notify-keyspace-events", "KA") == OK
    c = rig.client()
    c.resp("PSUBSCRIBE", "__keyspace@*")
    ask(rig.old, N, "SET", "old copy", 1)
    ask(rig.new, 1, "SET", "stranger", 1)
    for database in (2, N, 0, N):
        assert rig.client(database).resp("SET", "k", 1) == OK
        assert decode(c.resp_raw())[2:] == [b"__keyspace@%d__:k" % database, b"set"]


def test_the_new_pool_grows_and_the_old_one_gives_up_single(world):
    rig = SplitRig(world, password="secret", redis_users={"jobs": user("a", "~* &* +@all db=3")})
    rig.push(mapped=True)
    c = rig.client(N, "jobs", "a")
    servers = [rig.new, *world.redis(2, password="secret")]
    rig.new_pool["servers"] = entries(servers)
    for distribution in ("single", "ketama"):
        rig.old_pool["distribution"] = distribution
        rig.push(mapped=True)
        subscriber = rig.client(0, "secret")
        subscriber.resp("SUBSCRIBE", "ch")
        for i in range(30):
            key = f"{i}-{distribution}"
            replies = c.resp_all([MULTI, ("SET", key, 1), ("PUBLISH", "ch", key), EXEC])
            assert replies[-1] == b"*2\r\n+OK\r\n:1\r\n"
            assert decode(subscriber.resp_raw())[-1] == key.encode()
        assert all(ask(s, N, "KEYS", f"*-{distribution}") for s in servers)
        assert c.resp("COPY", key, "l", "DB", 0).startswith(b"-NOPERM")
        assert b"cannot cross pools" in rig.client(N, "secret").resp("MOVE", key, 0)
        subscriber.close()
    assert ask(rig.old, N, "DBSIZE") == ask(rig.old, 0, "DBSIZE") == 0
