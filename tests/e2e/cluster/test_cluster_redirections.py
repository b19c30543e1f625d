"""Slots move step by step. Clients see no redirection, and their commands keep their order."""

import pytest

from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.processes.redis_cluster import RedisCluster, key_in, slot_of


@pytest.fixture(scope="module")
def cluster(module_world):
    return RedisCluster(module_world)


class Move:
    """A slot that no other test uses, and the primary that will get it."""

    def __init__(self, cluster, slot):
        self.cluster, self.slot = cluster, slot
        self.source = cluster.owner(slot)
        self.target = next(node for node in cluster.primaries() if node is not self.source)
        self.a, self.b, self.c = (key_in(slot, name) for name in "abc")

    def begin(self, *keys):
        self.cluster.begin_move(self.slot, self.target)
        if keys:
            self.cluster.move_keys(keys, self.target)

    def finish(self):
        self.cluster.finish_move(self.slot, self.target)


FREE_SLOTS = iter(range(100, 200))


@pytest.fixture
def move(cluster):
    move = Move(cluster, next(FREE_SLOTS))
    yield move
    if cluster.owner(move.slot) is move.source:
        cluster.move_slot(move.slot, move.target)


def start(world, cluster, **options):
    proxy = world.proxy({"p": cluster.pool(**options)})
    c = world.add(proxy.raw())
    assert c.resp("GET", "none") == b"$-1\r\n"
    return proxy, c


def waits(proxy):
    return proxy.metric("twinring_pool_cluster_waits_total")


def test_each_key_is_at_the_owner_of_its_slot(world, cluster):
    _, c = start(world, cluster)
    keys = [b"k%d" % i for i in range(20)] + [b"", b"{}x", b"{a}{b}", b"a{", b"{{a}}", b"\0\xff"]
    assert c.resp("MSET", *(word for key in keys for word in (key, b"=" + key))) == b"+OK\r\n"
    for key in keys:
        assert cluster.primaries()[0].ask("CLUSTER", "KEYSLOT", key) == slot_of(key)
        assert cluster.owner(key).ask("GET", key) == b"=" + key
    assert decode(c.resp("MGET", *keys, "none")) == [b"=" + key for key in keys] + [None]
    assert decode(c.resp("EXISTS", *keys, keys[0])) == len(keys) + 1
    assert decode(c.resp("DEL", *keys)) == len(keys)


def test_ask_and_moved_are_followed(world, cluster, move):
    proxy, c = start(world, cluster)
    c.resp("MSET", move.a, 10, move.b, 20)
    move.begin(move.a)
    pipeline = [("INCR", move.a), ("INCR", move.b), ("INCR", move.c)] * 3
    assert list(map(decode, c.resp_all(pipeline))) == [11, 21, 1, 12, 22, 2, 13, 23, 3]
    assert proxy.metric("twinring_pool_cluster_asked_total") >= 6
    move.finish()
    assert list(map(decode, c.resp_all(pipeline))) == [14, 24, 4, 15, 25, 5, 16, 26, 6]
    assert move.target.ask("MGET", move.a, move.b, move.c) == [b"16", b"26", b"6"]


def test_the_proxy_learns_a_new_owner(world, cluster, move):
    proxy, c = start(world, cluster)

    def is_redirected():
        before = proxy.metric("twinring_pool_cluster_moved_total")
        assert c.resp("SET", move.a, 1) == b"+OK\r\n"
        return proxy.metric("twinring_pool_cluster_moved_total") > before

    def is_redirected_after_a_move():  # the proxy may have asked for the slots in between
        has_moved = move.slot in move.target.slots()
        cluster.move_slot(move.slot, move.source if has_moved else move.target)
        return is_redirected()
    wait_for(is_redirected_after_a_move, 30, "a MOVED")
    wait_for(lambda: not is_redirected(), 30, "the new slots")


def test_a_later_write_waits_behind_a_command_whose_keys_are_apart(world, cluster, move):
    proxy, c = start(world, cluster, timeout_ms=60000)
    c.resp("MSET", move.a, 0, move.b, 0)
    move.begin(move.a)
    c.send(command("MSET", move.a, "first", move.b, "first") + command("GET", move.b)
           + command("SET", move.b, "last") + command("MGET", move.a, move.b))
    wait_for(lambda: waits(proxy), 30, "TRYAGAIN")
    assert move.source.ask("GET", move.b) == b"0"
    assert world.add(proxy.raw()).resp("GET", move.b) == b"$1\r\n0\r\n"  # others go on
    move.finish()
    assert [decode(c.resp_raw()) for _ in range(4)] == [b"OK", b"first", b"OK", [b"first", b"last"]]


def test_the_writes_of_a_client_that_has_gone_are_carried_out(world, cluster, move):
    """These writes want no reply, so the proxy keeps them however long the move takes. Other writes
    have time limits: tests/sim/test_slots.c."""
    proxy, c = start(world, cluster, timeout_ms=60000)
    c.resp("MSET", move.a, 0, move.b, 0)
    move.begin(move.a)
    c.send(command("CLIENT", "REPLY", "OFF") + command("MSET", move.a, 1, move.b, 1)
           + command("INCR", move.b))
    wait_for(lambda: waits(proxy), 30, "TRYAGAIN")
    c.reset()
    wait_for(lambda: proxy.metric("twinring_pool_client_err_total") == 1, 30, "the client's end")
    move.finish()
    wait_for(lambda: move.target.ask("MGET", move.a, move.b) == [b"1", b"2"], 30, "both writes")
    wait_for(lambda: proxy.metric("twinring_pool_client_connections") == 0, 30, "the close")


def test_a_command_that_waits_too_long_fails_and_never_runs(world, cluster, move):
    _, c = start(world, cluster, timeout_ms=500)
    c.resp("MSET", move.a, 0, move.b, 0)
    move.begin(move.a)
    assert c.resp("MSET", move.a, 1, move.b, 1).startswith(b"-TRYAGAIN ")
    move.finish()
    assert decode(c.resp("MGET", move.a, move.b)) == [b"0", b"0"]


def test_a_refused_write_never_runs_behind_a_later_one(world, cluster, move):
    """The node begins to serve the key between two writes that it has got together."""
    proxy, c = start(world, cluster, timeout_ms=60000)
    c.resp("GET", move.a)  # writes go together only on an open connection
    before = proxy.metric("twinring_server_responses_total")
    move.begin()
    move.source.ask("CLIENT", "PAUSE", 60000, "WRITE")
    try:
        c.send(command("SET", move.a, "first") + command("SET", key_in(move.source.slots()[-1]), 1)
               + command("SET", move.a, "last"))
        wait_for(lambda: proxy.metric("twinring_server_responses_total") > before, 30, "the ASK")
        for node in (move.source, move.target):
            node.ask("CLUSTER", "SETSLOT", move.slot, "STABLE")
    finally:
        move.source.ask("CLIENT", "UNPAUSE")
    assert c.resp_raw().startswith(b"-TRYAGAIN ")
    assert [c.resp_raw(), c.resp_raw()] == [b"+OK\r\n"] * 2
    assert decode(c.resp("GET", move.a)) == b"last"


FORGER = "redis.call('INCR', KEYS[1] or ARGV[2]) return redis.error_reply(ARGV[1])"
FORGED = pytest.mark.parametrize("error", [
    "MOVED 7 {node}", "ASK 7 {node}", "TRYAGAIN later", "CLUSTERDOWN for me",
    "MOVED {slot} {node}", "ASK {slot} {node}", "MOVED {slot} 127.0.0.1:1",
    "TRYAGAIN Multiple keys request during rehashing of slot",
    "CLUSTERDOWN The cluster is down", "CLUSTERDOWN Hash slot not served"])


@FORGED
def test_a_script_whose_error_looks_like_a_redirection_runs_once(world, cluster, move, error):
    _, c = start(world, cluster, keyless_scripts=True)
    text = error.format(slot=move.slot, node=f"127.0.0.1:{move.target.port}")
    reply = f"-{text}\r\n".encode()
    one, two = ("EVAL", FORGER, 1, move.a, text), ("EVAL", FORGER, 2, move.a, move.b, text)
    assert c.resp(*one) == reply
    assert decode(c.resp("GET", move.a)) == b"1"
    assert c.resp_all([one, one, ("INCR", move.a), two, one, ("GET", move.a), one, one]) == [
        reply, reply, b":4\r\n", reply, reply, b"$1\r\n6\r\n", reply, reply]
    assert decode(c.resp("GET", move.a)) == b"8"

    home = slot_of(b"scripts without keys")
    count = key_in(home, f"count{move.slot}")
    text = error.format(slot=home, node=f"127.0.0.1:{move.source.port}")
    assert c.resp("EVAL", FORGER, 0, text, count) == f"-{text}\r\n".encode()
    assert decode(c.resp("GET", count)) == b"1"


def test_such_a_script_runs_once_after_a_true_redirection(world, cluster, move):
    _, c = start(world, cluster)
    cluster.move_slot(move.slot, move.target)
    text = f"ASK {move.slot} 127.0.0.1:{move.source.port}"
    assert c.resp("EVAL", FORGER, 1, move.a, text) == f"-{text}\r\n".encode()
    assert move.target.ask("GET", move.a) == b"1"


def test_scripts_of_a_pipeline_that_are_turned_away_run_once_and_in_order(world, cluster, move):
    _, c = start(world, cluster)
    count = "return redis.call('INCR', KEYS[1])"
    pipeline = [("EVAL", count, 1, move.a), ("GET", move.a), ("EVAL", count, 1, move.b),
                ("EVAL", count, 1, move.a), ("INCR", move.a)]
    assert list(map(decode, c.resp_all(pipeline))) == [1, b"1", 1, 2, 3]
    move.begin(move.a)
    assert list(map(decode, c.resp_all(pipeline))) == [4, b"4", 2, 5, 6]
    move.finish()
    assert list(map(decode, c.resp_all(pipeline))) == [7, b"7", 3, 8, 9]


def test_a_script_follows_its_key(world, cluster, move):
    _, c = start(world, cluster)
    sha = decode(c.resp("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])"))
    assert decode(c.resp("EVALSHA", sha, 1, move.a)) == 1
    move.target.ask("SCRIPT", "FLUSH")
    move.begin(move.a)
    assert decode(c.resp("EVALSHA", sha, 1, move.a)) == 2
    move.finish()
    assert decode(c.resp("EVALSHA", sha, 1, move.a)) == 3


def test_a_transaction_follows_its_keys(world, cluster, move):
    proxy, c = start(world, cluster, timeout_ms=60000)
    block = [("MULTI",), ("INCR", move.a), ("INCR", move.b), ("EXEC",)]
    assert decode(c.resp_all(block)[-1]) == [1, 1]
    move.begin(move.a)
    c.send(b"".join(command(*words) for words in block + [("INCR", move.b)]))
    wait_for(lambda: waits(proxy), 30, "TRYAGAIN")
    cluster.move_keys([move.b], move.target)
    assert [decode(c.resp_raw()) for _ in range(5)][-2:] == [[2, 2], 3]
    assert decode(c.resp_all(block)[-1]) == [3, 4]
    move.finish()
    assert decode(c.resp_all(block)[-1]) == [4, 5]


@pytest.mark.parametrize("when", ["before", "between", "finished"])
def test_watch_never_misses_a_write_while_its_key_moves(world, cluster, move, when):
    proxy, c = start(world, cluster)
    other = world.add(proxy.raw())
    c.resp("SET", move.a, 0)
    if when == "before":
        move.begin(move.a)
    assert c.resp_all([("WATCH", move.a), ("GET", move.a)]) == [b"+OK\r\n", b"$1\r\n0\r\n"]
    if when != "before":
        move.begin(move.a)
    if when == "finished":
        move.finish()
    other.resp("SET", move.a, "other")
    block = [("MULTI",), ("SET", move.a, "mine"), ("EXEC",)]
    assert c.resp_all(block)[-1] == b"*-1\r\n"
    assert decode(c.resp("GET", move.a)) == b"other"
    wait_for(lambda: decode(c.resp_all([("WATCH", move.a), *block])[-1]) == [b"OK"], 30, "an EXEC")
    assert decode(c.resp("GET", move.a)) == b"mine"


def test_keys_that_are_watched_at_the_target_make_no_second_copy_of_a_key(world, cluster, move):
    _, c = start(world, cluster)
    c.resp("MSET", move.a, 0, move.b, 10)
    move.begin(move.a)
    block = [("MULTI",), ("INCR", move.b), ("EXEC",)]
    for watches in ([move.a], [move.a, move.b], [move.b, move.a]):
        assert c.resp_all([*(("WATCH", key) for key in watches), *block])[-1] == b"*-1\r\n"
    cluster.move_keys([move.b], move.target)
    watches = [("WATCH", move.a), ("WATCH", move.b)]
    assert wait_for(lambda: decode(c.resp_all(watches + block)[-1]), 30, "an EXEC") == [11]


@pytest.mark.parametrize("when", ["moving", "finished"])
@pytest.mark.parametrize("pop", ["BLPOP", "BLMOVE", "BZPOPMIN", "XREAD"])
def test_a_blocked_client_follows_its_key(world, cluster, move, pop, when):
    proxy, c = start(world, cluster)
    words, push = {
        "BLPOP": ((move.a, 0), ("RPUSH", move.a, "job")),
        "BLMOVE": ((move.a, move.b, "LEFT", "LEFT", 0), ("RPUSH", move.a, "job")),
        "BZPOPMIN": ((move.a, 0), ("ZADD", move.a, 1, "job")),
        "XREAD": (("BLOCK", 0, "STREAMS", move.a, "0"), ("XADD", move.a, "*", "job", 1))}[pop]
    c.send(command(pop, *words))
    wait_for(lambda: proxy.metric("twinring_pool_blocked_clients"), 30, "the wait")
    move.begin()
    if when == "finished":
        move.finish()
    with move.target.client() as direct:  # no proxy sees this push
        assert direct.resp_all([("ASKING",), push])[1][:1] != b"-"
    if when == "moving" and pop == "BLMOVE":  # a node takes two keys only if it has both
        move.finish()
    assert b"job" in c.resp_raw()


def test_blpop_waits_on_keys_of_several_slots(world, cluster, move):
    proxy, c = start(world, cluster)
    keys = [key_in(slot, f"list{move.slot}") for slot in (16000, move.slot, 7, 8)]
    other = world.add(proxy.raw())
    move.begin()
    for key in keys:
        c.send(command("BLPOP", *keys, 0))
        wait_for(lambda: proxy.metric("twinring_pool_blocked_clients"), 30, "the wait")
        assert other.resp("RPUSH", key, "job") == b":1\r\n"
        assert decode(c.resp_raw()) == [key, b"job"]
    for key in reversed(keys):
        other.resp("RPUSH", key, "job")
    assert [decode(c.resp("BLPOP", *keys, 0))[0] for _ in keys] == keys


def test_a_transaction_crosses_slots_only_with_per_server(world, cluster, move):
    near, far = key_in(7, f"t{move.slot}"), key_in(16000, f"t{move.slot}")
    block = [("MULTI",), *(("INCR", key) for key in (near, move.a, far, move.a)), ("EXEC",)]
    _, atomic = start(world, cluster)
    assert atomic.resp_all(block)[-1].startswith(b"-CROSSSLOT ")
    _, c = start(world, cluster, transactions="per_server")
    assert decode(c.resp_all(block)[-1]) == [1, 1, 1, 2]
    move.begin(move.a)
    assert decode(c.resp_all(block)[-1]) == [2, 3, 2, 4]
    move.finish()
    assert decode(c.resp_all(block)[-1]) == [3, 5, 3, 6]
    replies = c.resp_all([("MULTI",), ("SPUBLISH", near, 1), ("INCR", far), ("EXEC",)])
    assert replies[3].startswith(b"-CROSSSLOT ") and decode(c.resp("GET", far)) == b"3"
    for words in (("RENAME", near, move.a), ("SUNION", near, move.a), ("WATCH", near, move.a)):
        assert c.resp(*words).startswith(b"-CROSSSLOT ")


def test_a_scan_ends_at_two_proxies_that_have_seen_different_moves(world, cluster, move):
    first, c = start(world, cluster)
    move.begin()
    wait_for(lambda: first.metric("twinring_cluster_slots_moving"), 30, "the move")
    cluster.move_slot(next(FREE_SLOTS), move.target)
    second, other = start(world, cluster)
    wait_for(lambda: second.metric("twinring_cluster_slots_moving"), 30, "the move")

    def ends():
        cursor = b"0"
        for client in [c, other] * 50:
            cursor = decode(client.resp("SCAN", cursor, "COUNT", 100000))[0]
            if cursor == b"0":
                return True
        return False
    wait_for(ends, 10, "a whole scan")
