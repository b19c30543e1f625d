"""A new Redis cache refuses a transaction across servers. An active one keeps its setting."""

import json

import pytest

from harness.checkers.advice import Operator, enters
from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.pools.promotions import Fleet
from harness.processes.agent import spec
from harness.processes.ctl_tree import FileTree
from harness.processes.last_release import released_programs

OK = b"+OK\r\n"
UNWATCHED, PER_SERVER = "split_unwatched", "per_server"
KEYS = [b"key%d" % i for i in range(300)]
slow = pytest.mark.slow


def in_force(proxy):
    return proxy.shown()["pools"]["p"]["transactions"]


def wait_in_force(proxies, value):
    wait_for(lambda: all(in_force(proxy) == value for proxy in proxies), 60, value)


def set_all(client, value, keys=KEYS, watched=()):
    """Returns the reply to EXEC."""
    commands = [("MULTI",), *(("SET", key, value) for key in keys), ("EXEC",)]
    assert not watched or client.resp("WATCH", *watched) == OK
    return client.resp_all(commands)[-1]


def check_splits_only_unwatched(proxy):
    with proxy.raw(timeout=60) as client:
        assert decode(set_all(client, "split")) == [b"OK"] * len(KEYS)
        reply = set_all(client, "watched", watched=KEYS[:1])
        # While keys move, EXEC may answer nil, so that the client tries again.
        assert reply.startswith(b"-CROSSSLOT") or reply == b"*-1\r\n"
        assert set(decode(client.resp("MGET", *KEYS))) == {b"split"}


def check_refuses(proxy):
    with proxy.raw(timeout=60) as client:
        reply = set_all(client, "refused")
        assert reply.startswith(b"-CROSSSLOT") and b"'transactions: per_server'" in reply
        assert b"refused" not in decode(client.resp("MGET", *KEYS))


def kept_cache(world, servers, **options):
    """Its spec omits `transactions`, as that of a cache that 0.7.0 has made."""
    pool = OperatedPool(world, "redis", servers, mode="cache", transactions=UNWATCHED, **options)
    pool.ctl("pool", "set", "p", "transactions=", "--wait")
    assert "transactions" not in (pool.tree / "pools/p/spec").read_text()
    return pool


def test_a_new_cache_refuses_a_transaction_across_servers(world):
    servers = world.redis(3)
    pool = OperatedPool(world, "redis", servers[:2], mode="cache")
    check_refuses(pool.proxies[0])
    pool.ctl("expand", "p", servers[2].text, "s2", "--wait")
    check_refuses(pool.proxies[1])
    here = decode(servers[0].call("KEYS", "key*")) or [KEYS[0]]
    with pool.proxies[0].raw() as client:
        assert decode(set_all(client, "together", here)) == [b"OK"] * len(here)
    assert "transactions" not in pool.ctl("status")


@enters("STATE_TRANSACTIONS")
@pytest.mark.parametrize("value", [UNWATCHED, "atomic"])
def test_status_names_a_kept_value_until_the_spec_states_one(world, value):
    pool = kept_cache(world, world.redis(2))
    operator = Operator(world, f"file:{pool.tree}")
    assert f"keeps the value {UNWATCHED}" in operator.wait_well()
    assert "no difference" in pool.ctl("diff", "p")
    assert "transactions" not in pool.warnings("pool", "set", "p", "timeout_ms=19000", "--dry-run")
    operator.follow("STATE_TRANSACTIONS", VALUE=value)
    wait_in_force(pool.proxies, value)
    assert "transactions" not in operator.wait_well()
    (check_refuses if value == "atomic" else check_splits_only_unwatched)(pool.proxies[0])


def test_a_storage_pool_is_atomic_again_without_the_option(world):
    pool = OperatedPool(world, "redis", world.redis(2), mode="storage", transactions=PER_SERVER)
    pool.ctl("pool", "set", "p", "transactions=", "--wait")
    pool.wait(lambda: "transactions" not in pool.proxies[0].shown()["pools"]["p"], "the default")
    check_refuses(pool.proxies[0])


def test_a_watched_transaction_runs_whole_or_not_at_all(world):
    servers = world.redis(2)
    pool = kept_cache(world, servers)
    check_splits_only_unwatched(pool.proxies[0])
    client, other = (world.add(proxy.raw()) for proxy in pool.proxies)
    here, there = (decode(server.call("KEYS", "key*")) for server in servers)
    assert b"same hash tag" in set_all(client, "apart", here[:1], watched=there[:1])
    assert decode(set_all(client, "together", here, watched=here)) == [b"OK"] * len(here)

    assert client.resp("WATCH", here[0]) == other.resp("SET", here[0], "other") == OK
    assert set_all(client, "late", here) == b"*-1\r\n"
    assert client.resp("WATCH", here[0]) == client.resp("UNWATCH") == OK
    assert decode(set_all(client, "unwatched")) == [b"OK"] * len(KEYS)
    assert client.resp("RENAME", here[0], there[0]) == OK

    pool.ctl("pool", "set", "p", f"transactions={PER_SERVER}", "--wait")
    wait_in_force(pool.proxies, PER_SERVER)
    assert decode(set_all(client, "stated", watched=KEYS[:1])) == [b"OK"] * len(KEYS)


@pytest.mark.parametrize("stated", [{}, {"transactions": PER_SERVER}], ids=["omitted", "stated"])
def test_import_keeps_a_stated_value(world, stated):
    tree = FileTree(world)
    tree("init")
    doc = {"listeners": [{"listen": "127.0.0.1:1", "pool": "p"}],
           "pools": {"p": {"protocol": "redis", "servers": ["127.0.0.1:2:1"], **stated}}}
    tree("import", tree.file("proxy.yml", json.dumps(doc)), "--mode", "cache")
    shown = tree.json("pool", "show", "p")
    assert shown["spec"]["transactions"] == stated.get("transactions", "atomic")
    assert ("transactions" in shown["text"]) == bool(stated)


@slow
def test_it_holds_through_a_ring_change_an_abort_and_a_restart(world):
    servers = world.redis(3)
    pool = kept_cache(world, servers[:2], moving={"keys_per_s": 1})
    check_splits_only_unwatched(pool.proxies[0])
    pool.begin("expand", "p", servers[2].text, "s2")
    pool.wait_phase("dual")
    check_splits_only_unwatched(pool.proxies[1])
    pool.abort()
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest("undone")
    check_splits_only_unwatched(pool.proxies[0])

    epoch = json.loads((pool.tree / "pools/p/state").read_text())["epoch"]
    pool.upgrade_all()
    pool.wait(lambda: "all up to date" in pool.try_ctl("status").stdout, "the proxies")
    check_splits_only_unwatched(pool.proxies[1])
    assert json.loads((pool.tree / "pools/p/state").read_text())["epoch"] == epoch


@slow
def test_it_holds_while_a_server_is_ejected(world, plane):
    servers = world.redis(3)
    plane.set_spec(spec("redis", servers, timeout_ms=20000, transactions=UNWATCHED))
    proxy = plane.proxy(plane.agent(nanny=True))
    wait_in_force([proxy], UNWATCHED)
    plane.set_spec(spec("redis", servers, timeout_ms=20000))
    servers[0].kill()
    wait_for(lambda: proxy.ring() == {"s1", "s2"}, 60, "the ejection")
    check_splits_only_unwatched(proxy)


@slow
def test_it_holds_after_a_promotion(world, plane):
    fleet = Fleet(world, plane, servers=2, transactions=UNWATCHED).start()
    assert fleet.promote()["outcome"] == "done"
    fleet.wait_whole()
    fleet.put(0, 50)
    check_splits_only_unwatched(fleet.proxy)


@slow
@pytest.mark.parametrize("first", ["agent", "proxies"])
def test_a_cache_of_the_last_release_keeps_its_value(world, first):
    servers = world.redis(3)
    pool = OperatedPool(world, "redis", servers[:2], mode="cache", programs=released_programs())
    *early, last = [pool.agent, *pool.proxies] if first == "agent" else [*pool.proxies, pool.agent]
    for process in early:
        pool.upgrade(process)
    pool.use_new_ctl()
    pool.ctl("expand", "p", servers[2].text, "s2", "--wait")
    check_splits_only_unwatched(pool.proxies[0])

    pool.upgrade(last)
    pool.ctl("pool", "set", "p", "timeout_ms=19000", "--wait")
    pool.wait(lambda: pool.proxies[1].shown()["pools"]["p"]["timeout_ms"] == 19000, "the edit")
    check_splits_only_unwatched(pool.proxies[1])
    assert "transactions" not in (pool.tree / "pools/p/spec").read_text()
