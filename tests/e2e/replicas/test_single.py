"""`distribution: single` with replicas: a write to any database is confirmed, and outlasts a
failover. Our own keys stay in database 0."""

import re

import pytest

from harness.clients.wire import bulk, command, decode
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet, info, label

JOBS = [b"job %d" % i for i in range(6)]
CALM = {"interval_ms": int(scaled(2000)), "timeout_ms": int(scaled(2000))}


def start(world, plane, proxy_options=None, **options):
    fleet = Fleet(world, plane, distribution="single", allow_flush=True, **options)
    fleet.start(proxy_options=proxy_options)
    c = client(fleet, 0)
    wait_for(lambda: c.resp("DEL", "none") == b":0\r\n", patience(20), "a confirmed write")
    return fleet


def client(fleet, database):
    c = fleet.world.add(fleet.proxy.raw(timeout=scaled(60)))
    assert c.resp("SELECT", database) == OK
    return c


def ask(server, database, *words):
    with server.raw() as c:
        return decode(c.resp_all([("SELECT", database), words])[1])


def progress(server):
    return int(ask(server, 0, "GET", "twinring:progress"))


def test_each_write_is_counted_in_database_0_of_the_replica_before_its_reply(world, plane):
    fleet = start(world, plane)
    c, primary, [replica] = client(fleet, 1), fleet.primary(), fleet.replicas()
    # The coordinator raises the counter once after each burst of writes. Stop it, so that only
    # the proxy counts. Its last increment may still be in flight, so make one write: the reply
    # comes only when the replica has caught up.
    fleet.agents[0].pause()
    assert primary.call("PING") == b"+PONG\r\n" and c.resp("SET", "k", 0) == OK

    def counted(*commands):
        before = progress(replica)
        replies = c.resp_all(commands)
        assert not any(reply.startswith(b"-") for reply in replies), replies
        return progress(replica) > before
    assert counted(("RPUSH", "q", "a", "b", "c"))
    assert counted(("BLPOP", "q", 0))
    assert counted(("WATCH", "k"), ("MULTI",), ("SET", "k", 1), ("EXEC",))
    assert counted(("COPY", "k", "k", "DB", 2)) and counted(("MOVE", "k", 3))
    assert counted(("MULTI",), ("SELECT", 2), ("MOVE", "k", 1), ("SELECT", 1), ("EXEC",))
    assert counted(("EVAL", "return redis.call('INCR', 'k')", 0))
    before = progress(primary)
    assert not counted(("GET", "k"), ("SELECT", 3), ("GET", "k"), ("SELECT", 1))
    assert progress(primary) == before

    assert primary.call("CONFIG", "SET", "maxmemory", 1) == OK
    assert c.resp("SET", "k", 4).startswith(b"-OOM")
    assert counted(("DEL", "k"))
    assert primary.call("CONFIG", "SET", "maxmemory", 0) == OK
    assert [ask(replica, number, "KEYS", "*") for number in (1, 2, 3)] == [[b"q"], [], [b"k"]]
    assert b"db0" not in c.resp("INFO", "keyspace")

    was = label(primary)
    assert counted(("FLUSHDB",)) and ask(replica, 3, "DBSIZE") == 1
    assert counted(("FLUSHALL",)) and ask(replica, 3, "DBSIZE") == 0
    assert label(replica) == was and ask(replica, 1, "DBSIZE") == 0
    assert counted(("SET", "k", 5))


def test_a_write_that_no_replica_has_is_not_acknowledged(world, plane):
    fleet = start(world, plane, health=CALM, timeout_ms=int(scaled(500)), write_copies_min=2)
    c = client(fleet, 1)
    assert c.resp("SET", "k", 1) == OK
    fleet.replicas()[0].pause()
    assert c.resp("SET", "k", 2).startswith(b"-UNCONFIRMED")


@pytest.mark.short_timeouts
def test_requests_wait_for_the_next_primary_in_their_databases(world, plane):
    fleet = start(world, plane, timeout_ms=int(scaled(20000)))
    c, waiter = client(fleet, 1), client(fleet, 2)
    assert c.resp("SET", "k", "before") == OK
    fleet.agents[0].pause()
    fleet.primary().kill()
    wait_for(lambda: fleet.proxy.stats()["p"]["s0"]["no_primary"], patience(10), "the loss")
    waiter.send(command("BLPOP", "q", 0))
    late = client(fleet, 3)
    late.send(command("SET", "k", "three"))
    requests = [("GET", "k"), ("RPUSH", "q", "one"), ("SELECT", 2), ("RPUSH", "q", "two")]
    c.send(b"".join(command(*words) for words in requests))
    assert c.silent(0.1)
    fleet.agents[0].resume()
    assert [c.resp_raw() for _ in requests] == [bulk(b"before"), b":1\r\n", OK, b":1\r\n"]
    assert decode(waiter.resp_raw()) == [b"q", b"two"] and late.resp_raw() == OK
    assert [sorted(ask(fleet.primary(), n, "KEYS", "[kq]")) for n in range(4)] == \
        [[], [b"k", b"q"], [], [b"k"]]


@pytest.mark.parametrize("fault", ["kill", "planned"])
def test_blocked_clients_and_subscribers_are_closed_with_the_primary(world, plane, fault):
    """Celery drops all its connections with its subscription, and a job that is on its way."""
    fleet = start(world, plane, timeout_ms=int(scaled(20000)), on_error="close")
    idle, old = client(fleet, 1), fleet.primary()
    assert idle.resp("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM") == OK
    closed = []

    def arrive():
        for words in (("BRPOP", "q", 0), ("BLMOVE", "q", "to", "LEFT", "LEFT", 0),
                      ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">"),
                      ("SUBSCRIBE", "news")):
            closed.append(client(fleet, 1).send(command(*words)))
    arrive()
    assert b"subscribe" in closed[-1].resp_raw()
    wait_for(lambda: b"blocked_clients:3" in idle.resp("INFO", "clients"), 10, "the waits")
    if fault == "planned":
        assert fleet.promote()["outcome"] == "done"
    else:
        fleet.agents[0].pause()
        old.kill()
        wait_for(lambda: fleet.proxy.stats()["p"]["s0"]["no_primary"], patience(10), "the loss")
        arrive()
        assert closed[-1].silent(0.1)
        fleet.agents[0].resume()
    assert idle.resp("RPUSH", "q", "first", "second") == b":2\r\n"
    assert [c.to_eof() for c in closed] == [b""] * len(closed)
    replies = client(fleet, 1).resp_all([("BLPOP", "q", "0.1"), ("LPOP", "q")])
    assert list(map(decode, replies)) == [[b"q", b"first"], b"second"]


def test_replicas_answer_reads_of_the_clients_database(world, plane):
    fleet = start(world, plane, reads="replicas")
    for number in range(3):
        assert client(fleet, number).resp("SET", "k", number) == OK
    readers, [replica] = [client(fleet, number) for number in range(3)], fleet.replicas()

    def replica_has_answered_all():
        assert [c.resp("STRLEN", "k") for c in readers] == [b":1\r\n"] * 3
        assert [c.resp("GET", "k") for c in readers] == [bulk(b"%d" % n) for n in range(3)]
        listed = replica.call("CLIENT", "LIST")
        return b"cmdstat_strlen" in replica.call("INFO", "commandstats") and b" db=2 " in listed
    wait_for(replica_has_answered_all, patience(20), "reads at the replica")


def test_saved_elements_return_to_their_database(world, plane):
    fleet = start(world, plane, {"shutdown_timeout_ms": 200}, health=CALM,
                  timeout_ms=int(scaled(500)), write_copies_min=2)
    c, [replica] = client(fleet, 2), fleet.replicas()
    assert c.resp("RPUSH", "q", *JOBS) == b":6\r\n"
    replica.pause()
    assert all(r.startswith(b"-UNCONFIRMED ") for r in c.resp_all([("LPOP", "q")] * 3))
    fleet.proxy.stop()
    assert len(list(fleet.agents[0].run_dir.glob("*.elements/*"))) == 1
    fleet.proxy.launch()
    replica.resume()
    wait_for(lambda: fleet.proxy.stats()["p"]["put_back"] == 3, patience(30), "the elements")
    assert [ask(replica, number, "LRANGE", "q", 0, -1) for number in (0, 2)] == [[], JOBS]


@pytest.mark.parametrize("last", [[("SET", "k", 2)],
                                  [("WATCH", "k"), ("MULTI",), ("INCR", "k"), ("EXEC",)],
                                  [("BLPOP", "q", 30)]], ids=lambda commands: commands[0][0])
def test_on_error_close_ends_the_connection_after_the_earlier_replies(world, plane, last):
    fleet = start(world, plane, health=CALM, timeout_ms=int(scaled(500)), write_copies_min=2,
                  on_error="close")
    c, other, [replica] = client(fleet, 1), client(fleet, 1), fleet.replicas()
    assert c.resp("RPUSH", "q", "job") == b":1\r\n"
    assert c.resp("INCR", "q").startswith(b"-WRONGTYPE")
    replica.pause()
    c.send(b"".join(command(*words) for words in [("GET", "none"), *last]))
    assert c.to_eof() == bulk(None) + (OK * 2 + b"+QUEUED\r\n") * (len(last) > 1)
    pipeline = [("PING",), ("SET", "k", 3), ("PING",), ("GET", "none"), ("LPOP", "q"),
                ("BLPOP", "q", 0)]
    other.send(b"".join(command(*words) for words in pipeline))
    assert other.to_eof() == b"+PONG\r\n"
    replica.resume()
    wait_for(lambda: ask(replica, 1, "LRANGE", "q", 0, -1) == [b"job"], patience(20), "the job")


@pytest.mark.short_timeouts
def test_questions_about_the_server_wait_for_the_next_primary(world, plane):
    fleet = start(world, plane, timeout_ms=int(scaled(20000)))
    questions = [("CONFIG", "GET", "databases"), ("INFO", "memory"), ("COMMAND", "INFO", "no.such"),
                 ("NO.SUCH", "k")]
    clients = [client(fleet, 0) for _ in questions]
    fleet.agents[0].pause()
    fleet.primary().kill()
    wait_for(lambda: fleet.proxy.stats()["p"]["s0"]["no_primary"], patience(10), "the loss")
    for c, words in zip(clients, questions):
        c.send(command(*words))
    assert [c.silent(0.1) for c in clients] == [True] * len(clients)
    fleet.agents[0].resume()
    config, info, _, unknown = (c.resp_raw() for c in clients)
    assert decode(config) == [b"databases", b"16"] and b"maxmemory_policy:" in info
    assert unknown.startswith(b"-ERR unknown command")


@pytest.mark.parametrize("policy", ["allkeys-random", "allkeys-lrm", "allkeys-lru", "allkeys-lfu"])
def test_a_full_server_evicts_the_data_of_database_1_and_not_our_keys(world, plane, policy):
    fleet = start(world, plane, health=CALM, timeout_ms=int(scaled(20000)))
    c, primary, [replica] = client(fleet, 1), fleet.primary(), fleet.replicas()
    wanted = [b"maxmemory-policy", re.sub("random|lrm", "lru", policy).encode()]
    for copy in replica, primary:
        if copy.call("CONFIG", "SET", "maxmemory-policy", policy) != OK and "lrm" in policy:
            pytest.skip("needs Redis 8.6 as the first of SERVERS")
        wait_for(lambda: ask(copy, 0, "CONFIG", "GET", wanted[0]) == wanted,  # noqa: B023
                 patience(20), "the policy")
    assert c.resp("SET", "k", "x" * 10000) == OK
    dump, before = ask(primary, 1, "DUMP", "k"), label(primary)
    unused = ("FREQ", 0) if policy == "allkeys-lfu" else ("IDLETIME", 3600)
    for i in range(2000):
        assert c.resp("RESTORE", f"old{i}", 0, dump, *unused) == OK
    ask(primary, 0, "CONFIG", "SET", "maxmemory", info(primary, "memory")["used_memory"])
    for i in range(200):
        assert c.resp("SET", i, "x" * 10000) == OK
    assert int(info(primary, "stats")["evicted_keys"]) > 100
    assert label(primary) == before


def test_a_subscriber_may_fall_as_far_behind_as_at_one_redis(world, plane):
    fleet = start(world, plane)
    subscriber, publisher, message = client(fleet, 0), client(fleet, 0), b"m" * 100000
    assert decode(subscriber.resp("SUBSCRIBE", "c")) == [b"subscribe", b"c", 1]
    for _ in range(250):
        assert publisher.resp("PUBLISH", "c", message) == b":1\r\n"
    assert all(decode(subscriber.resp_raw())[2] == message for _ in range(250))


@pytest.mark.parametrize("copies", [2, 3])
def test_wait_for_no_replica_counts_them(world, plane, copies):
    fleet = start(world, plane, copies=copies, timeout_ms=int(scaled(20000)))
    c = client(fleet, 1)
    assert c.resp("SET", "k", 1) == OK
    answers = [decode(c.resp("WAIT", 0, 0)) for _ in range(20)]
    assert answers.count(copies - 1) > 10, "a slow machine may count too few at times"


@pytest.mark.parametrize("words", [("FLUSHDB",), ("FLUSHDB", "SYNC"), ("FLUSHALL",)], ids=" ".join)
def test_a_flush_frees_its_keys_in_the_background(world, plane, words):
    fleet = start(world, plane)
    c = client(fleet, 1)
    assert c.resp("MSET", *range(2000)) == OK
    assert c.resp(*words) == OK and c.resp("DBSIZE") == b":0\r\n"
    for copy in fleet.copies["s0"]:
        wait_for(lambda copy=copy: int(info(copy, "memory")["lazyfreed_objects"]) >= 1000, 10,
                 "the background thread")


def test_a_refused_connection_fails_only_those_who_need_it(world, plane):
    fleet = start(world, plane, {"threads": 1}, timeout_ms=int(scaled(20000)))
    counter, mover, primary = client(fleet, 0), client(fleet, 0), fleet.primary()
    with primary.raw() as direct:
        assert direct.resp("CONFIG", "SET", "maxclients", 1) == OK
        mover.send(command("SELECT", 3) + command("SET", "k", 1))
        for n in range(1, 100000):
            assert counter.resp("INCR", "n") == b":%d\r\n" % n
            if int(re.search(rb"rejected_connections:(\d+)", direct.resp("INFO", "stats"))[1]) > 9:
                break
        assert "marked down" not in fleet.proxy.log()
        assert direct.resp("CONFIG", "SET", "maxclients", 1000) == OK
    assert [mover.resp_raw(), mover.resp_raw()] == [OK, OK]
