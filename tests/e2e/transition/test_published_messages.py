"""Subscribers get every message, also from a proxy that is behind in a ring change."""

import pytest

from harness.clients.wire import decode
from manual_ring_change import ByHand

# Shard channels are spread over all servers.
CHANNELS = [b"channel%d" % i for i in range(40)]


def subscriber_of(ring):
    client = ring.client(0)
    for channel in CHANNELS:
        assert decode(client.resp("SSUBSCRIBE", channel))[0] == b"ssubscribe"
    return client


def check_messages(ring, subscriber):
    replies = ring.b.resp_all([("SPUBLISH", channel, "x") for channel in CHANNELS])
    assert replies == [b":1\r\n"] * len(CHANNELS)
    assert {decode(subscriber.resp_raw())[1] for _ in CHANNELS} == set(CHANNELS)


@pytest.mark.parametrize("slices", [None, ["hold"] + ["prepare"] * 15], ids=["whole", "slices"])
def test_an_abort_in_the_first_hold_loses_no_message(world, slices):
    """That abort waits for no proxy, so the publisher's proxy may still be in `hold`."""
    ring = ByHand(world)
    subscriber = subscriber_of(ring)
    ring.to("prepare")
    ring.walk.slices = slices
    ring.to("hold")
    ring.walk.finish(proxies=ring.proxies[:1])
    check_messages(ring, subscriber)


def test_a_later_hold_publishes_where_dual_did(world):
    """Another server would change the order of messages, and an old server may be lost."""
    ring = ByHand(world)
    ring.to("prepare", "hold", "dual", "hold")
    check_messages(ring, subscriber_of(ring))
    assert b"cmdstat_spublish" in ring.servers[2].call("INFO", "commandstats")
