"""`fenced_database`: requests for database 3 wait, and go on where the database is afterwards."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from mapped_rig import NIL, OK, PAUSE_S, QUEUED, N, SplitRig, ask

from harness.clients.tracking import ALL, Tracked
from harness.clients.wire import Raw, bulk, command, decode
from harness.env import patience, scaled, wait_for
from harness.processes.proxy import Control, parse_addr, pool
from harness.processes.successor import reaper, take_over

__all__ = ["reaper"]  # a fixture

MULTI, EXEC = ("MULTI",), ("EXEC",)
SPLITTING = b"-TRYAGAIN the database is moving to a pool of its own\r\n"
ENDS = pytest.mark.parametrize("mapped", [False, True], ids=["lifted", "mapped"])


def send(c, *commands):
    return c.send(b"".join(command(*words) for words in commands))


def replies(c, count):
    return [c.resp_raw() for _ in range(count)]


@ENDS
def test_requests_wait_in_order_while_others_are_served(world, mapped):
    rig = SplitRig(world)
    early, subscriber = rig.client(N), rig.client(N)
    rig.push(fenced=True)
    seen = rig.watch_old()
    late = rig.client(N)
    send(early, *[("INCR", "a")] * 2000, ("PING",))
    send(late, ("INCR", "b"))
    others = [send(rig.client(N), words) for words in (
        ("DBSIZE",), ("SCAN", 0), ("KEYS", "*"), ("EVAL", "return 1", 0), ("WATCH", "k"),
        ("FUNCTION", "LIST"))]
    assert rig.client(2).resp("SET", "k", 1) == OK
    subscriber.resp("SUBSCRIBE", "ch")
    assert rig.client(N).resp("PUBLISH", "ch", "m") == b":1\r\n"
    assert decode(subscriber.resp_raw())[-1] == b"m"
    assert early.silent(PAUSE_S) and all(c.silent(0) for c in (late, *others))
    assert seen() == [] and rig.is_drained()
    rig.push(mapped=mapped)
    assert replies(early, 2001) == [b":%d\r\n" % (i + 1) for i in range(2000)] + [b"+PONG\r\n"]
    assert late.resp_raw() == b":1\r\n"
    assert not any(c.resp_raw().startswith(b"-") for c in others)
    assert ask(rig.new if mapped else rig.old, N, "MGET", "a", "b") == [b"2000", b"1"]
    assert not mapped or seen() == []
    assert ask(rig.old, 0, "DBSIZE") == 0


@ENDS
def test_commands_that_name_the_database_wait(world, mapped):
    rig = SplitRig(world)
    assert rig.client(1).resp("MSET", "a", 1, "b", 1) == OK
    queued = rig.client(1)
    assert queued.resp_all([MULTI, ("SELECT", N), ("SET", "c", 1)]) == [OK, QUEUED, QUEUED]
    rig.push(fenced=True)
    seen = rig.watch_old()
    waiting = [send(rig.client(1), ("MOVE", "a", N)),
               send(rig.client(1), ("COPY", "b", "b", "DB", N)), send(queued, EXEC)]
    assert rig.client(1).resp_all([MULTI, ("COPY", "b", "b", "DB", 2), EXEC])[-1] == b"*1\r\n:1\r\n"
    assert waiting[0].silent(PAUSE_S) and all(c.silent(0) for c in waiting) and seen() == []
    rig.push(mapped=mapped)
    got = [c.resp_raw() for c in waiting]
    if mapped:
        assert all(r.endswith(b"database 3 is a pool of its own\r\n") for r in got)
        assert seen() == []
    else:
        assert got == [b":1\r\n", b":1\r\n", b"*2\r\n+OK\r\n+OK\r\n"]
        assert ask(rig.old, N, "DBSIZE") == 3


def test_flushall_waits_and_is_refused_after_the_mapping(world):
    rig = SplitRig(world)
    queued = [rig.client(0), rig.client(N)]
    for c in queued:
        assert c.resp_all([("SET", "k", 1), MULTI, ("FLUSHALL",)]) == [OK, OK, QUEUED]
    rig.push(fenced=True)
    waiting = [send(rig.client(0), ("FLUSHALL",)), *(send(c, EXEC) for c in queued)]
    assert waiting[0].silent(PAUSE_S)
    rig.push(mapped=True)
    assert all(c.resp_raw().startswith((b"-ERR 'flushall'", b"-EXECABORT")) for c in waiting)
    assert ask(rig.old, 0, "DBSIZE") == ask(rig.old, N, "DBSIZE") == 1


def test_requests_wait_for_a_pool_that_comes_after_its_mapping(world):
    rig = SplitRig(world)
    early = rig.client(N)
    rig.push(mapped=True, has_new=False)
    seen = rig.watch_old()
    waiting = [send(c, ("INCR", "k")) for c in (early, rig.client(N))]
    assert early.silent(PAUSE_S)
    rig.push(mapped=True)
    assert sorted(c.resp_raw() for c in waiting) == [b":1\r\n", b":2\r\n"]
    assert ask(rig.new, N, "GET", "k") == b"2" and seen() == []


@pytest.mark.parametrize("on_error", ["error", "close"])
def test_requests_fail_after_the_timeout(world, on_error):
    rig = SplitRig(world)
    c = rig.client(N)
    rig.old_pool.update(on_error=on_error, timeout_ms=300)
    rig.push(fenced=True)
    send(c, *[("INCR", "k")] * 500, ("WATCH", "k"), MULTI, ("INCR", "k"), EXEC)
    if on_error == "close":
        assert c.to_eof() == b""
    else:
        assert replies(c, 504) == [SPLITTING] * 501 + [OK, QUEUED, SPLITTING]
    rig.old_pool.update(timeout_ms=int(scaled(20000)))
    rig.push(fenced=True)
    if on_error == "error":
        assert send(c, ("GET", "k")).silent(PAUSE_S)
    rig.push()
    assert on_error == "close" or c.resp_raw() == NIL
    assert ask(rig.old, N, "DBSIZE") == 0


def test_the_requests_of_a_client_that_has_left_are_dropped(world):
    rig = SplitRig(world)
    ask(rig.old, N, "RPUSH", "q", "job")
    rig.push(fenced=True)
    c = send(rig.client(N), ("LPOP", "q"))
    assert c.silent(PAUSE_S)
    c.half_close()
    assert c.to_eof() == b""
    rig.push()
    assert rig.client(N).resp("LLEN", "q") == b":1\r\n"


@ENDS
def test_the_writes_of_a_client_that_sends_and_closes_run(world, mapped):
    rig = SplitRig(world)
    rig.push(fenced=True)
    c, reader = rig.client(N), rig.client(N)
    rig.proxy.pause()  # so the proxy finds the writes and the end together
    send(c, *[("INCR", "n")] * 400).close()
    rig.proxy.resume()
    assert reader.silent(PAUSE_S)
    rig.push(mapped=mapped)
    wait_for(lambda: reader.resp("GET", "n") == bulk(b"400"), 10, "all writes")


@ENDS
@pytest.mark.parametrize("is_fenced", [True, False])
def test_an_open_transaction_goes_on_but_not_after_watch(world, mapped, is_fenced):
    rig = SplitRig(world)
    plain, watcher, visitor, other = rig.client(N), rig.client(N), rig.client(N), rig.client(2)
    for c in (watcher, visitor, other):
        assert c.resp("WATCH", "k") == OK
    assert visitor.resp("SELECT", 2) == OK
    for c in (plain, watcher, visitor, other):
        assert c.resp_all([MULTI, ("SET", "l", 1)]) == [OK, QUEUED]
    rig.push(fenced=is_fenced)
    rig.push(mapped=mapped)
    ran = b"*1\r\n+OK\r\n"
    after_watch = b"*-1\r\n" if mapped or is_fenced else ran
    assert [c.resp("EXEC") for c in (plain, watcher, visitor, other)] == [
        ran, after_watch, after_watch, ran]
    assert ask(rig.new if mapped else rig.old, N, "GET", "l") == b"1"


@ENDS
def test_blocked_clients_go_on_waiting(world, mapped):
    rig = SplitRig(world)
    server = rig.new if mapped else rig.old
    for s in (rig.old, rig.new):
        ask(s, N, "XADD", "s", "1-1", "f", "old")
    popper = send(rig.blocked(N, "BLPOP", "q", 0), ("PING",))
    reader = rig.blocked(N, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
    other = rig.blocked(2, "BLPOP", "q", 0)
    rig.push(fenced=True)
    rig.wait_drained()
    ask(server, N, "RPUSH", "q", "job")
    ask(server, N, "XADD", "s", "2-1", "f", "new")
    assert rig.client(2).resp("RPUSH", "q", "other") == b":1\r\n"
    assert decode(other.resp_raw()) == [b"q", b"other"]
    assert popper.silent(PAUSE_S) and ask(server, N, "LLEN", "q") == 1
    rig.push(mapped=mapped)
    assert decode(popper.resp_raw()) == [b"q", b"job"] and popper.resp_raw() == b"+PONG\r\n"
    assert decode(reader.resp_raw()) == [[b"s", [[b"2-1", [b"f", b"new"]]]]]


@pytest.mark.parametrize("has_element", [True, False])
def test_a_pop_in_flight_ends_first(world, has_element):
    rig = SplitRig(world, relayed=True)
    c = rig.client(N)
    ask(rig.old if has_element else rig.new, N, "RPUSH", "q", "job")
    rig.relay.up.stall_at(b"lpop")
    send(c, ("BLPOP", "q", 0))
    wait_for(lambda: not rig.relay.up.flowing.is_set(), patience(10), "the pop")
    rig.push(mapped=True)
    assert c.silent(PAUSE_S) and not rig.is_drained()
    rig.relay.up.flow()
    assert decode(c.resp_raw()) == [b"q", b"job"]
    rig.wait_drained()


@ENDS
def test_an_element_is_put_back_where_the_database_is(world, mapped):
    rig = SplitRig(world, relayed=True)
    c = rig.client(N)
    ask(rig.old, N, "RPUSH", "q", "job")
    rig.relay.down.stall_at(b"job")
    send(c, ("BLPOP", "q", 0))
    wait_for(lambda: not rig.relay.down.flowing.is_set(), patience(10), "the pop")
    c.half_close()
    assert c.to_eof() == b""
    rig.push(fenced=True)
    seen = rig.watch_old()
    rig.relay.down.flow()
    rig.wait_drained()
    assert rig.client().silent(PAUSE_S) and seen() == []
    rig.push(mapped=mapped)
    wait_for(lambda: ask(rig.new if mapped else rig.old, N, "LRANGE", "q", 0, -1) == [b"job"],
             patience(10), "the element")
    assert not mapped or seen() == []


@pytest.mark.parametrize("options", [("ON",), ("ON", "BCAST")], ids=["keys", "bcast"])
def test_caches_are_invalidated_and_follow_the_database(world, options):
    rig = SplitRig(world)
    cache = Tracked(rig.client(N), *options)
    assert cache("GET", "k") is None
    rig.push(fenced=True)
    wait_for(lambda: cache("PING") and {"k", ALL} & set(cache.heard), patience(10), "the news")
    rig.push(mapped=True)
    assert cache("GET", "k") is None
    cache.heard.clear()
    ask(rig.new, N, "SET", "k", 1)
    wait_for(lambda: cache("PING") and {"k", ALL} & set(cache.heard), patience(10), "the news")


@ENDS
def test_a_subscriber_listens_at_the_new_pool_before_the_mapping(world, mapped):
    rig = SplitRig(world)
    c = rig.client()
    c.resp("SUBSCRIBE", "ch")
    rig.push(fenced=True)
    rig.new.pause()
    rig.push(fenced=True, has_new=True)
    assert c.silent(PAUSE_S) and not rig.is_drained()
    rig.new.resume()
    rig.wait_drained()
    assert rig.new.call("PUBLISH", "ch", "from a faster proxy") == b":1\r\n"
    assert decode(c.resp_raw())[-1] == b"from a faster proxy"
    rig.push(mapped=mapped)
    script = "return redis.call('PUBLISH', 'ch', 'later')"
    assert rig.client(N).resp("EVAL", script, 0) == b":1\r\n"
    assert decode(c.resp_raw())[-1] == b"later"


def test_a_subscriber_that_may_have_missed_a_message_is_closed(world):
    rig = SplitRig(world)
    c = rig.client()
    c.resp("SUBSCRIBE", "ch")
    rig.push(mapped=True)
    assert c.to_eof() == b""


WRITES = {"plain": (N, [("SET", "late", 1)]),
          "moved": (1, [("SET", "k", 1), ("COPY", "k", "late", "DB", N)]),
          "watched": (N, [("WATCH", "k"), MULTI, ("SET", "late", 1), EXEC]),
          "selected": (1, [MULTI, ("SELECT", N), ("SET", "late", 1), EXEC])}


@pytest.mark.parametrize("way", WRITES)
@pytest.mark.parametrize("step", ["fenced", "mapped"])
def test_the_acknowledgement_waits_for_a_write_in_flight(world, way, step):
    rig = SplitRig(world, relayed=True)
    database, commands = WRITES[way]
    c = rig.client(database)
    rig.relay.up.stall_at(b"late")
    send(c, *commands)
    wait_for(lambda: not rig.relay.up.flowing.is_set(), patience(10), "the write")
    rig.push(**{step: True})
    assert rig.client().silent(PAUSE_S) and not rig.is_drained()
    rig.relay.up.flow()
    rig.wait_drained()
    assert ask(rig.old, N, "GET", "late") == b"1"
    assert not any(r.startswith(b"-") for r in replies(c, len(commands)))
    rig.push(mapped=True)
    assert c.resp("SET", "next", 1) == OK
    assert ask(rig.new, N, "EXISTS", "next") == (way != "moved")


def test_the_acknowledgement_waits_for_a_write_that_has_timed_out(world):
    rig = SplitRig(world, relayed=True, on_error="error", timeout_ms=int(scaled(300)))
    c = rig.client(N)
    rig.relay.up.stall_at(b"late")
    assert c.resp("SET", "late", 1).startswith(b"-")
    rig.push(fenced=True)
    assert not rig.is_drained()
    rig.relay.up.flow()
    rig.wait_drained()
    seen = rig.watch_old()
    assert rig.client().silent(PAUSE_S) and seen() == []


@pytest.mark.parametrize("epoch", [None, 0])
def test_an_unattended_proxy_stays_in_database_0_of_a_server_without_a_label(world, epoch):
    rig = SplitRig(world, on_error="error", ring_epoch=1)

    def put_label(number):
        rig.old.call("SET", "twinring:label", json.dumps(
            {"cluster": "l", "pool": "p", "server": "s0", "epoch": number, "step": 0, "ring": ""}))

    def attend(until_us):
        rig.control.call("lease.renew", lease_ms=60000, attended_until_us=until_us)
    if epoch is not None:
        put_label(epoch)
    attend(1)
    rig.push()
    assert rig.client(1).resp("SET", "k", 1) == OK  # a cache has no labels
    rig.push(labelled=["p"])
    rig.old.call("CLIENT", "KILL", "TYPE", "normal")
    c = rig.client()
    wait_for(lambda: c.resp("SET", "k", 1) == OK, patience(10), "a new connection")
    refused = [c.resp("MOVE", "k", N), rig.client(N).resp("SET", "k", 1),
               c.resp_all([MULTI, ("SELECT", N), ("SET", "k", 1), EXEC])[-1],
               rig.client(N).resp_all([("WATCH", "k"), MULTI, ("SET", "k", 1), EXEC])[0]]
    assert all(r.startswith(b"-TRYAGAIN") for r in refused), refused
    assert ask(rig.old, N, "DBSIZE") == 0
    assert c.resp_all([("WATCH", "k"), MULTI, ("GET", "k"), EXEC])[-1] == b"*1\r\n" + bulk(b"1")
    attend(2 ** 62)
    assert rig.client(N).resp("SET", "k", 1) == OK and c.resp("MOVE", "k", 4) == b":1\r\n"
    attend(1)
    put_label(1)
    assert rig.client(5).resp("SET", "k", 1) == OK


def test_the_acknowledgement_waits_for_a_write_that_is_sent_after_the_fence(world):
    """The write waits in a retry queue when the fence comes, and times out at the server."""
    rig = SplitRig(world, relayed=True, on_error="error", promoted_by="other",
                   timeout_ms=int(scaled(1500)))
    c = rig.client(1)
    wait_for(lambda: c.resp("SET", "k", 1) == OK, patience(20), "the primary")
    assert c.resp("SELECT", 2) == OK and c.resp("HELLO", 3)  # its next connection is not open yet
    rig.relay.up.stall_at(b"SELECT\r\n$1\r\n2")
    send(c, MULTI, ("SELECT", N), ("SET", "late", 1), EXEC)
    wait_for(lambda: not rig.relay.up.flowing.is_set(), patience(10), "the handshake")
    rig.push(fenced=True)
    rig.relay.up.stall_at(b"late")
    rig.relay.up.flow()
    assert replies(c, 4)[-1].startswith(b"-UNCONFIRMED")
    assert c.silent(PAUSE_S) and not rig.is_drained()
    rig.relay.up.flow()
    rig.wait_drained()


def test_clients_of_other_pools_and_of_routes_do_not_reach_the_database(world):
    old, other = world.redis(2)
    ask(old, N, "SET", "kept", 1)
    proxy = world.proxy_unstarted({
        "p": pool("redis", [old], distribution="single", allow_flush=True, fenced_database=N),
        "other": pool("redis", [other], databases={"1": "p"}, allow_flush=True)})
    doc = proxy.native()
    doc["routes"] = {"r": {"type": "PrefixSelectorRoute", "wildcard": "PoolRoute|p",
                           "policies": {"other:": "PoolRoute|p"}}}
    doc["listeners"].append({"listen": "127.0.0.9:0", "route": "r"})
    proxy.native = lambda: doc
    proxy.launch()
    c = world.add(proxy.raw("other"))
    assert c.resp_all([("SELECT", 1), ("SET", "k", 1), ("MOVE", "k", N)])[2].startswith(b"-ERR")
    with Raw(parse_addr(proxy.ready["listeners"]["127.0.0.9:0"])) as routed:
        assert routed.resp("MOVE", "k", N).startswith(b"-ERR") and routed.resp("FLUSHALL") == OK
    assert ask(old, N, "KEYS", "*") == [b"kept"]


def test_waiting_clients_and_elements_go_to_the_next_process(world):
    rig = SplitRig(world, relayed=True)
    gone = rig.client(N)
    ask(rig.old, N, "RPUSH", "q", "job")
    rig.relay.down.stall_at(b"job")
    send(gone, ("BLPOP", "q", 0))
    wait_for(lambda: not rig.relay.down.flowing.is_set(), patience(10), "the pop")
    gone.half_close()
    assert gone.to_eof() == b""
    rig.push(fenced=True)
    rig.relay.down.flow()
    rig.wait_drained()
    seen = rig.watch_old()
    c = send(rig.client(N), ("INCR", "k"), ("BLPOP", "q", 0))
    assert c.silent(PAUSE_S)
    take_over(world, rig.proxy)
    rig.control = world.add(Control(rig.proxy.control_path))
    rig.push(mapped=True)
    assert c.resp_raw() == b":1\r\n" and decode(c.resp_raw()) == [b"q", b"job"]
    assert seen() == []


def test_fences_under_load_lose_nothing(world):
    rig = SplitRig(world)
    assert rig.old.call("CONFIG", "SET", "repl-diskless-sync-delay", 0) == OK
    assert rig.new.call("REPLICAOF", *rig.old.addr) == OK
    stop, pushed, popped = threading.Event(), {}, []

    def produce(c, name):
        count = 0
        while not stop.is_set():
            replies = c.resp_all([("INCR", name), MULTI, ("RPUSH", "q", f"{name}{count}"), EXEC])
            assert replies[0] == b":%d\r\n" % (count + 1) and replies[3].startswith(b"*1")
            count += 1
        pushed[name] = count

    def consume(c):
        while (job := decode(c.resp("BLPOP", "q", 0))[1]) != b"end":
            popped.append(job.decode())

    def go_on():
        before = len(popped)
        wait_for(lambda: len(popped) > before + 20, patience(20), "more jobs")

    def has_all():
        with rig.old.client() as c:
            return c.resp_all([("SET", "mark", 1), ("WAIT", 1, 100)])[1] == b":1\r\n"
    with ThreadPoolExecutor(6) as threads:
        producers = [threads.submit(produce, rig.client(N), name) for name in "abc"]
        consumers = [threads.submit(consume, rig.client(N)) for _ in range(3)]
        try:
            for _ in range(20):
                go_on()
                rig.push(fenced=True)
                rig.push()
            rig.push(fenced=True)
            rig.wait_drained()
            seen = rig.watch_old()
            wait_for(has_all, patience(20), "the new server to have all")
            assert rig.new.call("REPLICAOF", "NO", "ONE") == OK
            rig.push(mapped=True)
            go_on()
        finally:
            stop.set()
        for producer in producers:
            producer.result()
        rig.client(N).resp("RPUSH", "q", "end", "end", "end")
        for consumer in consumers:
            consumer.result()
    assert sorted(popped) == sorted(f"{k}{i}" for k, n in pushed.items() for i in range(n))
    assert seen() == []
