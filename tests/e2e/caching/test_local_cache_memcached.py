"""`local_cache` for memcached, which reports no changes."""

import base64
import random
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.clients.tracking import PATIENT, cache_count, undisturbed, unless_disturbed, warm
from harness.env import wait_for
from harness.processes.proxy import pool
from harness.processes.successor import reaper, take_over  # noqa: F401


def started(world, servers, max_age_ms=3_600_000):
    return world.proxy({"p": pool("memcached", servers, local_cache={"max_age_ms": max_age_ms},
                                  allow_flush=True, **PATIENT)})


def ask(c, text):
    """memcached names a key in base64 if it was set so. The cache names it as it was asked."""
    c.send(text + b"mn\r\n")
    return re.sub(rb" k(\w+==) b", lambda m: b" k" + base64.b64decode(m[1]), c.until(b"MN\r\n"))


READS = ["get %k", "get %k %k %k %k", "mg %k v", "mg %k s k O%v f t v q", "mg %k", "mg %k k Ov"]
WRITES = ["set %k %v 0 1\r\n%v", "set %k 0 0 0 noreply\r\n", "ms %k 1 F7\r\n%v", "ms %b 1 b\r\n%v",
          "append %k 0 0 1\r\n%v", "add %k 0 0 1\r\n%v", "delete %k", "md %b b", "touch %k -1",
          "gat -1 %k", "mg %k T-1"]


def test_random_pipelines_get_the_replies_of_one_memcached(world, seed):
    judge, *servers = world.memcached(3)
    proxy, dice = started(world, servers), random.Random(seed)
    clients, theirs = [world.add(proxy.raw()) for _ in range(4)], world.add(judge.raw())

    def fill_in(match):
        digit = str(dice.randrange(6))
        return base64.b64encode(digit.encode()).decode() if match[0] == "%b" else digit
    for _ in range(600):
        lines = [dice.choice(WRITES if dice.random() < 0.04 else READS) + "\r\n"
                 for _ in range(dice.randint(1, 40))]
        text = re.sub("%[kvb]", fill_in, "".join(lines)).encode()
        assert ask(dice.choice(clients), text) == ask(theirs, text), text
    assert cache_count(proxy, "hits_total") > 300


def test_gets_and_a_flush_go_past_it(world):
    [server] = world.memcached(1)
    proxy = started(world, [server])
    c, direct = world.add(proxy.raw()), world.add(server.raw())
    direct.mc_set(b"k", b"old")
    warm(proxy, lambda: c.mc_get(b"k"))
    direct.mc_set(b"k", b"new")
    assert c.mc_get(b"k") == b"old"
    assert b"new" in c.mc(b"gets k\r\n") and b"new" in ask(c, b"mg k v c\r\n")
    assert world.add(proxy.raw()).mc(b"flush_all\r\n") == b"OK\r\n"
    assert c.mc_get(b"k") is None


def test_a_value_is_at_most_max_age_old(world):
    [server] = world.memcached(1)
    proxy = started(world, [server], max_age_ms=1000)
    c, direct = world.add(proxy.raw()), world.add(server.raw())
    direct.mc_set(b"k", b"old")
    warm(proxy, lambda: [c.mc_get(b"k") for _ in range(5)])
    direct.mc_set(b"k", b"new")
    time.sleep(1)
    assert c.mc_get(b"k") == b"new"


def test_no_value_outlives_its_lifetime(world):
    [server] = world.memcached(1)
    proxy = started(world, [server])
    c = world.add(proxy.raw())

    def cached():
        began = time.monotonic()
        c.mc_set(b"k", b"v", exptime=3)
        values = {c.mc_get(b"k") for _ in range(9)}
        unless_disturbed(time.monotonic() < began + 1, "the key may have expired")
        assert values == {b"v"}
        unless_disturbed(cache_count(proxy, "hits_total"))
    undisturbed(cached)
    time.sleep(2)
    before = cache_count(proxy, "hits_total")
    c.mc_get(b"k")
    assert cache_count(proxy, "hits_total") == before


def test_the_lease_of_a_stale_item_goes_to_a_client(world):
    proxy = started(world, world.memcached(1))
    c = world.add(proxy.raw())
    c.mc_set(b"k", b"v")
    warm(proxy, lambda: c.mc_get(b"k"))
    ask(c, b"md k I\r\n")
    assert c.mc_get(b"k") == b"v"
    assert [b" W" in ask(c, b"mg k v\r\n") for _ in range(8)] == [True] + [False] * 7


def test_keys_without_a_hit_push_no_hot_key_out(world):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1), **PATIENT,
                                   local_cache={"memory": "128k", "max_age_ms": 3_600_000})})
    c = world.add(proxy.raw())
    c.mc_set(b"hot", b"v")
    warm(proxy, lambda: c.mc_get(b"hot"))
    for first in range(0, 1000, 20):
        ask(c, b"".join(b"ms %d 1\r\nv\r\n" % i for i in range(first, first + 20)))
        ask(c, b"".join(b"get %d\r\n" % i * 3 for i in range(first, first + 20)))
    assert cache_count(proxy, "evictions_total") > 500
    before = cache_count(proxy, "hits_total")
    c.mc_get(b"hot")
    assert cache_count(proxy, "hits_total") == before + 1


def test_a_write_that_ends_in_the_old_process_is_seen_in_the_new_one(world):
    proxy = world.proxy({"p": pool("memcached", world.memcached(1), **PATIENT,
                                   local_cache={"max_age_ms": 3_600_000})},
                        proxy_options={"shutdown_timeout_ms": 120000})
    writer = world.add(proxy.raw())
    writer.mc_set(b"k", b"old")
    writer.send(b"set k 0 0 200000\r\n" + b"n" * 150000)
    wait_for(lambda: proxy.metric("twinring_pool_client_request_bytes_total") > 150000, 30,
             "the beginning")
    old = proxy.ready["pid"]
    with ThreadPoolExecutor() as threads:
        upgrade = threads.submit(take_over, world, proxy)
        wait_for(lambda: "handing the clients over" in proxy.log() and proxy.ready["pid"] != old,
                 30, "the new process")
        c = world.add(proxy.raw())
        assert [c.mc_get(b"k") for _ in range(9)] == [b"old"] * 9
        assert writer.mc(b"n" * 50000 + b"\r\nquit\r\n") == b"STORED\r\n"
        assert c.mc_get(b"k")[:3] == b"nnn"
        upgrade.result()
    warm(proxy, lambda: c.mc_get(b"k"))


@pytest.mark.parametrize("flush", ["flush_all 2", "flush_all 6", "flush_all {soon}",
                                   "flush_all 3600\r\nflush_all 2"])
def test_no_value_outlives_a_delayed_flush(world, flush):
    [server] = world.memcached(1)
    proxy = started(world, [server])
    clients, direct = [world.add(proxy.raw()) for _ in range(4)], world.add(server.raw())
    direct.mc_set(b"k", b"old")
    warm(proxy, lambda: clients[0].mc_get(b"k"))
    ask(clients[0], flush.format(soon=int(time.time()) + 5).encode() + b"\r\n")

    def read_until_flushed():
        is_flushed = direct.mc_get(b"k") is None
        values = {c.mc_get(b"k") for c in clients for _ in range(3)}
        return is_flushed and values
    assert wait_for(read_until_flushed, 30, "the flush") == {None}
    wait_for(lambda: direct.mc_set(b"k", b"new") and direct.mc_get(b"k"), 30, "the flush's end")
    assert warm(proxy, lambda: clients[0].mc_get(b"k")) == b"new"


def test_the_cache_works_until_a_delayed_flush_is_near(world):
    proxy = started(world, world.memcached(1))
    c = world.add(proxy.raw())
    c.mc_set(b"k", b"v")
    assert c.mc(b"flush_all 3600\r\n") == b"OK\r\n"
    assert warm(proxy, lambda: c.mc_get(b"k")) == b"v"


def token(direct):
    """`me` leaves the lease alone."""
    return re.search(rb" cas=(\d+)", ask(direct, b"me k\r\n"))[1]


def with_cached_item(world):
    [server] = world.memcached(1)
    proxy = started(world, [server])
    c, direct = world.add(proxy.raw()), world.add(server.raw())
    c.mc_set(b"k", b"v")
    warm(proxy, lambda: c.mc_get(b"k"))
    return proxy, c, direct


@pytest.mark.parametrize("read", [b"get k\r\n", b"get k other\r\n", b"mg k v\r\n"])
@pytest.mark.parametrize("outdate", ["md k I", "md aw== b I", "ms k 1 I C{older}\r\nv"])
def test_reads_keep_the_token_of_a_stale_item(world, outdate, read):
    proxy, c, direct = with_cached_item(world)
    older = int(c.mc(b"gets k\r\n").split()[4])
    c.mc_set(b"k", b"v")
    assert ask(c, outdate.format(older=older).encode() + b"\r\n").startswith(b"HD")
    before = token(direct)
    replies = [ask(reader, read) for reader in (c, world.add(proxy.raw())) for _ in range(9)]
    assert token(direct) == before
    assert sum(b" W" in reply for reply in [*replies, ask(direct, b"mg k v\r\n")]) == 1
    direct.mc_set(b"k", b"new")
    assert warm(proxy, lambda: c.mc_get(b"k")) == b"new"


def test_a_fetch_passes_its_lease_to_the_waiting_mg(world):
    proxy, c, direct = with_cached_item(world)
    c.mc_set(b"k", b"v", flags=7)  # the next read fetches
    ask(direct, b"md k I\r\n")
    before = token(direct)
    assert ask(c, b"mg k f v\r\n" * 2) == b"VA 1 f7 X W\r\nv\r\nVA 1 f7 Z X\r\nv\r\nMN\r\n"
    assert token(direct) == before


def test_an_item_that_another_host_made_stale_is_fetched_once(world):
    proxy, c, direct = with_cached_item(world)
    c.mc_set(b"k", b"v")  # the next read fetches
    ask(direct, b"md k I\r\n")
    assert c.mc_get(b"k") == b"v"
    before = token(direct)
    assert [c.mc_get(b"k") for _ in range(20)] == [b"v"] * 20
    assert token(direct) == before
    assert b" W" in ask(direct, b"mg k v\r\n")
