"""Publish and subscribe over several servers: as with one Redis, and nothing is missed while servers
join and leave."""

import json
import os
import signal
import threading
import time

import pytest

from harness.clients.wire import command
from harness.env import scaled, wait_for
from harness.faults.fake import redis_like
from harness.processes.agent import Agent, FollowingProxy, spec
from harness.processes.ctl_tree import FileTree
from harness.processes.proxy import pool
from harness.processes.successor import Successor, reaper, take_over  # pylint: disable=unused-import # noqa: F401
from redis_words import as_redis_7_0


def message(channel, text):
    return b"*3\r\n$7\r\nmessage\r\n" + b"".join(b"$%d\r\n%s\r\n" % (len(s), s) for s in (channel, text))


def subscribe(c, *channels, verb="SUBSCRIBE"):
    c.send(command(verb, *channels))
    return b"".join(c.resp_raw() for _ in channels)


# One conversation: what is sent, and how many replies it has.
WORDS = [
    (("SUBSCRIBE", "a", "b", "a"), 3), (("PSUBSCRIBE", "a*"), 1), (("SSUBSCRIBE", "a"), 1),
    (("PING",), 1), (("PING", "x"), 1), (("GET", "k"), 1), (("SUBSCRIBE",), 1), (("NOSUCH",), 1),
    (("UNSUBSCRIBE", "b", "c"), 2), (("UNSUBSCRIBE",), 1), (("UNSUBSCRIBE",), 1),
    (("PUNSUBSCRIBE",), 1), (("SUNSUBSCRIBE", "a"), 1), (("SUNSUBSCRIBE",), 1), (("PING",), 1),
    (("GET", "k"), 1), (("SUBSCRIBE", "a"), 1), (("RESET",), 1), (("GET", "k"), 1),
    (("SUBSCRIBE", ""), 1), (("QUIT",), 1),
]


@pytest.mark.parametrize("resp3", [False, True])
def test_the_same_replies_as_redis(world, resp3):
    servers = world.redis(3)
    proxy = world.proxy({"p": pool("redis", servers)})
    said = []
    for c in (servers[0].raw(), proxy.raw()):
        with c:
            if resp3:
                c.resp("HELLO", "3")
            said.append([(words, [as_redis_7_0(c.send(command(*words)).resp_raw())]
                          + [c.resp_raw() for _ in range(n - 1)])
                         for words, n in WORDS])
    assert said[1] == said[0]


def test_messages_reach_all_subscribers(world):
    """Of every worker and every proxy, whichever server has the channel."""
    servers = world.redis(3)
    proxies = [world.proxy({"p": pool("redis", servers)}) for _ in range(2)]
    clients = [world.add(p.raw()) for p in proxies for _ in range(8)]
    channels = [b"channel%d" % i for i in range(20)]
    for c in clients:
        subscribe(c, *channels)
        subscribe(c, "*9", verb="PSUBSCRIBE")
    with proxies[0].raw() as c:
        for name in channels:
            assert int(c.resp("PUBLISH", name, b"x" + name)[1:]) > 0
            for listener in clients:
                got = {listener.resp_raw() for _ in range(2 if name.endswith(b"9") else 1)}
                assert message(name, b"x" + name) in got
        large = b"y" * 300000
        c.resp("PUBLISH", "channel1", large)
        assert {listener.resp_raw() for listener in clients} == {message(b"channel1", large)}
        assert c.resp("PUBLISH", "nobody", "x") == b":0\r\n"
        # A transaction publishes as well: Celery's results arrive so.
        assert c.resp("MULTI") == b"+OK\r\n"
        assert c.resp("SET", "task", "done") == c.resp("PUBLISH", "channel1", "done") == b"+QUEUED\r\n"
        assert c.resp("EXEC").startswith(b"*2\r\n+OK\r\n:")
        assert {listener.resp_raw() for listener in clients} == {message(b"channel1", b"done")}
        assert c.resp("MULTI") == b"+OK\r\n" and c.resp("PUBLISH", "nobody", "x") == b"+QUEUED\r\n"
        assert c.resp("EXEC") == b"*1\r\n:0\r\n"
        assert b"channel1\r\n" in c.resp("PUBSUB", "CHANNELS", "channel1*")
    assert sum(p.stats()["p"]["messages"] for p in proxies) == 16 * (20 + 2 + 2)


def test_replies_before_the_messages(world):
    """What was asked before SUBSCRIBE is answered first, and no message comes in between."""
    proxy = world.proxy({"p": pool("redis", world.redis(3))})
    with proxy.raw() as c, proxy.raw() as other:
        subscribe(other, "a")
        for i in range(50):
            with proxy.raw() as late:
                late.send(b"".join(command("GET", f"k{k}") for k in range(30)) + command("SUBSCRIBE", "a")
                          + command("PING"))
                assert c.resp("PUBLISH", "a", str(i)).startswith(b":")
                assert {late.resp_raw() for _ in range(30)} == {b"$-1\r\n"}
                assert late.resp_raw() == b"*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"
                rest = [late.resp_raw()]
                if rest[0] == message(b"a", b"%d" % i):
                    rest.append(late.resp_raw())
                assert rest[-1] == b"*2\r\n$4\r\npong\r\n$0\r\n\r\n"


def test_a_server_ends_and_returns(world):
    servers = world.redis(2)
    proxy = world.proxy({"p": pool("redis", servers, server_retry_timeout_ms=100, server_failure_limit=1,
                                   auto_eject_hosts=False)})
    with proxy.raw() as listener, proxy.raw() as c:
        subscribe(listener, *map(str, range(10)))
        servers[1].kill()
        assert listener.closed(), "the server may have gone with a message"
        late = world.add(proxy.raw())
        subscribe(late, *map(str, range(10)))
        # Others take over its channels, but for the first requests, which find out.
        for i in range(10):
            wait_for(lambda i=i: c.resp("PUBLISH", str(i), "x").startswith(b":"), 10, "another server")
            assert late.resp_raw() == message(b"%d" % i, b"x")
        servers[1].restart()
        assert late.closed(), "the server may have taken a message before the proxy had subscribed"
    assert proxy.stats()["p"]["subscribers_cut_off"] == 2


def test_no_server_at_all(world):
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server])})
    server.kill()
    with proxy.raw() as c:
        assert c.resp("SUBSCRIBE", "a") == b"-ERR no server of pool 'p' can be reached\r\n"
        assert c.resp("ECHO", "a") == b"$1\r\na\r\n", "it is not subscribed"


def test_a_server_that_does_not_allow_it(world):
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server], auth={"user": "u", "password": "x"})})
    with server.raw() as direct:
        assert direct.resp("ACL", "SETUSER", "u", "on", ">x", "~*", "+@all", "resetchannels",
                           "&good*") == b"+OK\r\n"
    with proxy.raw() as c:
        assert c.resp("AUTH", "u", "x") == b"+OK\r\n"
        c.send(command("SUBSCRIBE", "good", "bad", "good2"))
        assert [as_redis_7_0(c.resp_raw())[:12] for _ in range(3)] == [
            b"*3\r\n$9\r\nsubs", b"-NOPERM this", b"*3\r\n$9\r\nsubs"]


def test_a_subscriber_that_does_not_read(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1))}, proxy_options={"client_output_max": "1m"})
    with proxy.raw() as slow, proxy.raw() as c, proxy.raw() as good:
        subscribe(slow, "a")
        subscribe(good, "a")
        text = b"z" * 100000
        for _ in range(200):
            assert c.resp("PUBLISH", "a", text).startswith(b":")
            assert good.resp_raw() == message(b"a", text)
        assert slow.closed()
    assert proxy.stats()["p"]["subscribers_closed"] == 1


def test_a_busy_subscriber_keeps_as_much_as_at_one_redis(world):
    proxy = world.proxy({"p": pool("redis", world.redis(2), timeout_ms=20000)})
    text = b"z" * 100000
    with proxy.raw() as busy, proxy.raw() as c:
        subscribe(busy, "a")
        assert all(c.resp("PUBLISH", "a", text) == b":1\r\n" for _ in range(300))
        assert all(busy.resp_raw() == message(b"a", text) for _ in range(300))


def test_subscriptions_move_to_a_new_process(world):
    proxy = world.proxy({"p": pool("redis", world.redis(2))})
    with proxy.raw() as listener:
        subscribe(listener, "a", "b")
        subscribe(listener, "a*", verb="PSUBSCRIBE")
        take_over(world, proxy)
        with proxy.raw() as c:
            wait_for(lambda: c.resp("PUBSUB", "NUMPAT") == b":1\r\n" and b"$1\r\nb" in c.resp("PUBSUB", "CHANNELS"),
                     10, "the new process to subscribe")
            assert c.resp("PUBLISH", "b", "x") == b":1\r\n"
        assert listener.resp_raw() == message(b"b", b"x"), "nothing is confirmed twice"
        assert listener.resp("GET", "k").startswith(b"-ERR Can't execute 'get'")
        assert listener.resp("UNSUBSCRIBE", "a").endswith(b":2\r\n")


class Stream(threading.Thread):
    """Publishes numbers on some channels, as fast as they are answered, until told to stop."""

    def __init__(self, client, channels):
        super().__init__()
        self.client, self.channels, self.sent, self.over, self.bad = client, channels, 0, False, []
        self.start()

    def run(self):
        while not self.over:
            for name in self.channels:
                got = self.client.resp("PUBLISH", name, str(self.sent))
                if not got.startswith(b":") or got == b":0\r\n":
                    self.bad.append((name, self.sent, got))
            self.sent += 1
            time.sleep(0.001)


def test_nothing_is_missed_while_the_ring_changes(world):
    """From 3 servers to 5 and back, with two proxies that are never at the same step."""
    files = FileTree(world)
    servers = world.redis(5)
    files("init")
    body = spec("redis", servers[:3], transition="two_ring")
    files("pool", "add", "p", "--from", "-", stdin=json.dumps(body))
    agent = world.add(Agent(world.dir, "a1", files.source)).launch()
    proxies = [world.add(FollowingProxy(world.dir, f"p{i}", agent.run_dir, ["p"])).launch() for i in range(2)]
    channels = [b"c%d" % i for i in range(10)]
    listeners = [world.add(p.raw()) for p in proxies]
    for c in listeners:
        subscribe(c, *channels)
    streams = [Stream(world.add(p.raw()), channels[i::2]) for i, p in enumerate(proxies)]
    files("expand", "p", servers[3].text, "s3", servers[4].text, "s4", "--wait")
    time.sleep(scaled(0.3))
    files("shrink", "p", "s0", "s1", "--wait")
    time.sleep(scaled(0.3))
    for s in streams:
        s.over = True
        s.join()
        assert not s.bad
    total = sum(s.sent * len(s.channels) for s in streams)
    for c in listeners:
        got = {name: [] for name in channels}
        for _ in range(total):
            parts = c.resp_raw().split(b"\r\n")
            got[parts[4]].append(int(parts[6]))
        for i, s in enumerate(streams):
            for name in s.channels:
                assert got[name] == list(range(s.sent)), (i, name)


def test_a_client_that_also_waits_moves(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1))})
    with proxy.raw() as c, proxy.raw() as other:
        for x, channel in ((c, "a"), (other, "b")):
            x.resp("HELLO", "3")
            subscribe(x, channel)
        c.send(command("BLPOP", "list", "0"))
        assert other.resp("MULTI") == b"+OK\r\n"
        time.sleep(scaled(0.2))
        os.kill(proxy.ready["pid"], signal.SIGUSR2)
        old = proxy.ready["pid"]
        wait_for(lambda: proxy.ready["pid"] != old, 20, "the new process to serve")
        world.add(Successor(proxy.ready["pid"]))
        assert other.resp("PING") == b"+QUEUED\r\n"
        assert other.resp("EXEC") == b"*1\r\n+PONG\r\n"
        wait_for(lambda: not proxy.alive(), 20, "the old process to end")
        with proxy.raw() as d:
            wait_for(lambda: d.resp("PUBLISH", "a", "x") != b":0\r\n", 5, "the subscription")
            assert c.resp_raw() == b">" + message(b"a", b"x")[1:]
            d.resp("RPUSH", "list", "1")
        assert c.resp_raw() == b"*2\r\n$4\r\nlist\r\n$1\r\n1\r\n"


def test_subscribers_move_while_no_server_is_up(world):
    [server] = world.redis(1)
    proxy = world.proxy({"p": pool("redis", [server])}, threads=1)
    clients = [world.add(proxy.raw()) for _ in range(10)]
    for c in clients:
        subscribe(c, "a", "b")
        subscribe(c, "a*", verb="PSUBSCRIBE")
    server.kill()
    take_over(world, proxy)
    for c in clients:
        assert c.closed()
    with proxy.raw() as c:
        assert c.resp("SUBSCRIBE", "a").startswith(b"-ERR no server")
    server.restart()
    with proxy.raw() as c:
        wait_for(lambda: c.resp("SUBSCRIBE", "a").startswith(b"*3"), 10, "the server")
    assert proxy.ready["pid"] and os.path.exists(f"/proc/{proxy.ready['pid']}")


def test_a_server_that_hangs_delays_only_the_first(world):
    servers = world.redis(2)
    proxy = world.proxy({"p": pool("redis", servers)}, threads=1)
    with proxy.raw() as c:
        first = world.add(proxy.raw())
        subscribe(first, "a")
        servers[1].pause()
        subscribe(c, "b")
        assert first.closed(), "other proxies may still reach that server"
        for i in range(8):
            began = time.monotonic()
            subscribe(c, f"c{i}")
            assert time.monotonic() - began < scaled(2)
            time.sleep(0.2)


def test_a_message_larger_than_client_output_max(world):
    proxy = world.proxy({"p": pool("redis", world.redis(1))}, proxy_options={"client_output_max": "1m"})
    with proxy.raw() as listener, proxy.raw() as c:
        subscribe(listener, "a")
        text = b"z" * 3000000
        for _ in range(3):
            assert c.resp("PUBLISH", "a", text) == b":1\r\n"
            assert listener.resp_raw() == message(b"a", text)


def test_resp3_confirms_before_the_first_message(world):
    """Although an earlier request is not answered yet."""
    answer = threading.Event()

    def reply(conn, args):
        if args[0] == b"GET":
            answer.wait(10)
        if args[0].lower() == b"subscribe":
            threading.Timer(0.2, conn.send, [message(b"a", b"1") + message(b"a", b"2")]).start()
            return b"*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"
        return None
    proxy = world.proxy({"p": pool("redis", [world.fake(redis_like(reply))])}, threads=1)
    with proxy.raw() as c:
        c.resp("HELLO", "3")
        c.send(command("GET", "k") + command("SUBSCRIBE", "a") + command("PING"))
        time.sleep(scaled(1))
        answer.set()
        assert c.resp_raw() == b"$-1\r\n"
        assert c.resp_raw() == b">3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"
        assert [c.resp_raw() for _ in range(2)] == [b">" + message(b"a", x)[1:] for x in (b"1", b"2")]


def test_a_server_that_confirms_slowly(world):
    def reply(_, args):
        if args[0].lower() != b"subscribe":
            return None
        time.sleep(0.1)
        return b"*3\r\n$9\r\nsubscribe\r\n" + command(args[1])[4:] + b":1\r\n"
    proxy = world.proxy({"p": pool("redis", [world.fake(redis_like(reply))])}, threads=1)
    with proxy.raw(timeout=30) as c:
        assert subscribe(c, *map(str, range(80))).endswith(b":80\r\n")


def test_a_former_subscriber_goes_with_its_listener(world):
    servers = world.redis(2)
    pools = {"p": pool("redis", servers[:1])}
    proxy = world.proxy(pools)
    with proxy.raw() as c:
        subscribe(c, "a")
        assert c.resp("UNSUBSCRIBE", "a").endswith(b":0\r\n")
        text = proxy.config_path.read_text().replace("pool: p\n", "pool: q\n").replace("\n  p:\n", "\n  q:\n")
        proxy.config_path.write_text(text)
        proxy.signal(signal.SIGHUP)
        wait_for(lambda: "q" in proxy.stats(), 10, "the other pool")
        time.sleep(0.3)
        assert c.resp("PING") == b"+PONG\r\n"


def test_messages_of_several_channels_keep_their_order(world):
    servers = world.redis(3)
    proxy = world.proxy({"p": pool("redis", servers)})
    publisher, subscriber = world.add(proxy.raw()), world.add(proxy.raw())
    channels = [b"room%d" % i for i in range(7)]
    subscribe(subscriber, *channels)
    sent = [(channels[i % 7], b"%d" % i) for i in range(3000)]
    publisher.resp_all([("PUBLISH", *words) for words in sent])
    assert [subscriber.resp_raw() for _ in sent] == [message(*words) for words in sent]
