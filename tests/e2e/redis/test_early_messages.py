"""A client subscribes without waiting for the answer, as Celery does, while one server is slow. It
gets every message that a server sends after that server has taken the subscription."""

import pytest

from harness.clients.wire import command, decode
from harness.env import wait_for
from harness.processes.proxy import pool


class SlowShard:
    """A proxy with a fast server, and a server whose replies can be held back."""

    def __init__(self, world, **options):
        self.fast, self.slow = world.redis(2, options=["--notify-keyspace-events", "K$"])
        self.way = world.relay(self.slow.addr)
        self.proxy = world.proxy({"p": pool("redis", [self.fast, self.way], timeout_ms=20000,
                                            **options)}, threads=1)
        self.client = world.add(self.proxy.raw(timeout=30))
        assert decode(self.client.resp("SUBSCRIBE", "old")) == [b"subscribe", b"old", 1]

    def read(self, count):
        return [decode(b"*" + self.client.resp_raw()[1:]) for _ in range(count)]

    def assert_nothing_follows(self):
        assert decode(self.client.resp("PING")) == [b"pong", b""]


def publish(server, channel, text, verb="PUBLISH"):
    """Waits until the server has a subscriber. The attempts before that reach nobody."""
    wait_for(lambda: server.call(verb, channel, text) != b":0\r\n", 30, f"a listener of {channel}")


@pytest.mark.parametrize("subscribe, name, verb, message", [
    ("subscribe", b"task", "PUBLISH", [b"message", b"task", b"done"]),
    ("psubscribe", b"t*", "PUBLISH", [b"pmessage", b"t*", b"task", b"done"]),
    ("ssubscribe", b"task", "SPUBLISH", [b"smessage", b"task", b"done"]),
])
def test_a_message_of_the_fast_server_follows_the_confirmation(world, subscribe, name, verb,
                                                               message):
    site = SlowShard(world)
    site.way.down.stall()
    site.client.send(command(subscribe, name))
    publish(site.fast, "task", "done", verb)
    publish(site.fast, "old", "later")
    site.way.down.flow()
    count = 1 if subscribe == "ssubscribe" else 2
    assert site.read(3) == [[subscribe.encode(), name, count], message,
                            [b"message", b"old", b"later"]]
    site.assert_nothing_follows()


def test_both_servers_take_later_subscriptions_before_the_first_is_confirmed(world):
    site = SlowShard(world)
    site.way.down.stall()
    site.client.send(command("SUBSCRIBE", "a"))
    publish(site.fast, "a", "1")
    site.client.send(command("UNSUBSCRIBE", "old") + command("SUBSCRIBE", "b", "a", "c")
                     + command("PING", "end"))
    publish(site.fast, "b", "2")
    publish(site.slow, "c", "3")
    site.way.down.flow()
    got = site.read(9)
    assert [x for x in got if x[0] != b"message"] == [
        [b"subscribe", b"a", 2], [b"unsubscribe", b"old", 1], [b"subscribe", b"b", 2],
        [b"subscribe", b"a", 2], [b"subscribe", b"c", 3], [b"pong", b"end"]]
    assert [x[1:] for x in got if x[0] == b"message"] == [[b"a", b"1"], [b"b", b"2"], [b"c", b"3"]]
    for channel in b"a", b"b", b"c":
        assert next(x[0] for x in got if x[1] == channel) == b"subscribe"
    site.assert_nothing_follows()


def test_a_notification_is_kept_too(world):
    site = SlowShard(world)
    site.way.down.stall()
    channel = b"__keyspace@0__:k"
    site.client.send(command("SUBSCRIBE", channel))
    wait_for(lambda: decode(site.fast.call("PUBSUB", "NUMSUB", channel))[1], 30, "a subscriber")
    site.fast.call("SET", "k", "v")
    site.way.down.flow()
    assert site.read(2) == [[b"subscribe", channel, 2], [b"message", channel, b"set"]]


def test_a_refused_channel_gets_no_message_and_errors_keep_their_order(world):
    site = SlowShard(world)
    site.slow.call("ACL", "SETUSER", "default", "resetchannels", "&old", "&good", "&mark")
    other = world.add(site.proxy.raw(timeout=30))
    assert decode(other.resp("SUBSCRIBE", "mark")) == [b"subscribe", b"mark", 1]
    site.way.down.stall()
    site.client.send(command("SUBSCRIBE", "bad") + command("SUBSCRIBE", "good")
                     + command("SUBSCRIBE") + command("GET", "k"))
    publish(site.fast, "bad", "1")
    publish(site.fast, "good", "2")
    publish(site.fast, "mark", "3")  # once this arrives, the proxy has read the other two
    assert decode(other.resp_raw()) == [b"message", b"mark", b"3"]
    site.way.down.flow()
    assert site.client.resp_raw().startswith(b"-NOPERM")
    assert site.read(2) == [[b"subscribe", b"good", 2], [b"message", b"good", b"2"]]
    assert b"wrong number of arguments" in site.client.resp_raw()
    assert b"Can't execute" in site.client.resp_raw()
    site.assert_nothing_follows()


def test_a_client_that_leaves_meanwhile_leaves_no_subscription(world):
    site = SlowShard(world)
    site.way.down.stall()
    with site.proxy.raw() as other:
        other.send(command("SUBSCRIBE", "a") + command("SUBSCRIBE", "a", "b"))
        publish(site.fast, "b", "1")
    site.way.down.flow()
    for server in site.fast, site.slow:
        wait_for(lambda s=server: decode(s.call("PUBSUB", "CHANNELS")) == [b"old"], 30, "the end")
    site.assert_nothing_follows()
