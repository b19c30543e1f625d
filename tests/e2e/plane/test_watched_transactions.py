"""A Redis cache splits only transactions without WATCH, once all hosts can parse that setting."""

import json

import pytest

from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.pools.promotions import Fleet
from harness.processes.agent import spec
from harness.processes.ctl_tree import REFUSED, FileTree
from harness.processes.last_release import programs_of

OK = b"+OK\r\n"
NEW, OLD = "split_unwatched", "per_server"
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


def stored_rings_and_policies(pool):
    return "".join(path.read_text() for folder in ("rings", "policies")
                   for path in (pool.tree / "pools/p" / folder).glob("[0-9a-f]*"))


def test_a_watched_transaction_runs_whole_or_not_at_all(world):
    servers = world.redis(2)
    pool = OperatedPool(world, "redis", servers, mode="cache")
    wait_in_force(pool.proxies, NEW)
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

    pool.ctl("pool", "set", "p", f"transactions={OLD}", "--wait")
    wait_in_force(pool.proxies, OLD)
    assert decode(set_all(client, "stated", watched=KEYS[:1])) == [b"OK"] * len(KEYS)


@pytest.mark.parametrize("stated", [{}, {"transactions": OLD}], ids=["omitted", "stated"])
def test_import_keeps_a_stated_value(world, stated):
    tree = FileTree(world)
    tree("init")
    doc = {"listeners": [{"listen": "127.0.0.1:1", "pool": "p"}],
           "pools": {"p": {"protocol": "redis", "servers": ["127.0.0.1:2:1"], **stated}}}
    tree("import", tree.file("proxy.yml", json.dumps(doc)), "--mode", "cache")
    shown = tree.json("pool", "show", "p")
    assert shown["spec"]["transactions"] == stated.get("transactions", NEW)
    assert ("transactions" in shown["text"]) == bool(stated)


@slow
def test_it_holds_through_a_ring_change_an_abort_and_a_restart(world):
    servers = world.redis(3)
    pool = OperatedPool(world, "redis", servers[:2], mode="cache", moving={"keys_per_s": 1})
    wait_in_force(pool.proxies, NEW)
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
    plane.set_spec(spec("redis", servers, timeout_ms=20000))
    proxy = plane.proxy(plane.agent(nanny=True))
    wait_in_force([proxy], NEW)
    servers[0].kill()
    wait_for(lambda: proxy.ring() == {"s1", "s2"}, 60, "the ejection")
    check_splits_only_unwatched(proxy)


@slow
def test_it_holds_after_a_promotion(world, plane):
    fleet = Fleet(world, plane, servers=2, transactions=NEW).start()
    assert fleet.promote()["outcome"] == "done"
    fleet.wait_whole()
    fleet.put(0, 50)
    check_splits_only_unwatched(fleet.proxy)


@slow
@pytest.mark.parametrize("first", ["agent", "proxies"])
def test_the_default_changes_when_the_last_program_is_upgraded(world, first):
    servers = world.redis(3)
    pool = OperatedPool(world, "redis", servers[:2], mode="cache", programs=programs_of("0.6.0"))
    *early, last = [pool.agent, *pool.proxies] if first == "agent" else [*pool.proxies, pool.agent]
    for process in early:
        pool.upgrade(process)
    pool.use_new_ctl()

    def is_refused():
        done = pool.try_ctl("pool", "set", "p", f"transactions={NEW}", "--dry-run")
        assert done.returncode == REFUSED
        return last.name in done.stderr and "runs 0.6.0" in done.stderr
    pool.wait(is_refused, "the refusal")
    pool.ctl("expand", "p", servers[2].text, "s2", "--wait")
    assert in_force(pool.proxies[0]) == OLD and NEW not in stored_rings_and_policies(pool)

    pool.upgrade(last)
    wait_in_force(pool.proxies, NEW)
    check_splits_only_unwatched(pool.proxies[0])
    assert "transactions" not in (pool.tree / "pools/p/spec").read_text()


@slow
def test_a_hand_edit_waits_for_an_older_host_until_it_is_deregistered(world, plane):
    servers = world.redis(2)
    old = plane.agent_unstarted(id="web2", coordinator=False)
    old.argv[0] = programs_of("0.6.0") / "twinring-agent"
    plane.set_spec(spec("redis", servers, timeout_ms=20000))
    proxy = plane.proxy(plane.agent(id="web1"))
    old.launch()
    wait_in_force([proxy], OLD)
    plane.set_spec(spec("redis", servers, timeout_ms=20000, transactions=NEW))
    assert "agent web2 runs 0.6.0" in plane.wait_status("rejected")["rejected"]["why"]
    assert in_force(proxy) == OLD
    old.kill()
    plane.delete_tree("agents/web2")
    wait_in_force([proxy], NEW)


@slow
def test_the_default_goes_back_for_an_older_proxy_that_joins(world):
    pool = OperatedPool(world, "redis", world.redis(2), mode="cache")
    wait_in_force(pool.proxies, NEW)
    pool.run_as(pool.proxies[0], programs_of("0.6.0"))
    wait_in_force(pool.proxies, OLD)
