"""`twinringctl split` moves a database to a new pool, which is then an ordinary one."""

import hashlib
import json

import pytest

from harness.clients.wire import bulk, command, decode
from harness.env import wait_for
from harness.processes import programs
from list_writers import ListWriters
from split_site import KEYS, N, NO_DELAY, OK, REFUSED, SplitSite, key_counts, role

LIBRARY = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)"


def load(site):
    writers = [ListWriters(site.world, site.proxies, database) for database in (0, N)]
    for group in writers:
        group.wait_writes()
    return writers


@pytest.mark.parametrize("old, new", [(2, 2), (1, 1), (3, 1), (1, 3)])
def test_no_client_gets_an_error(world, old, new):
    site = SplitSite(world, old, new)
    writers = load(site)
    said = site.split("--wait")
    assert "p: database 3 has moved to pool new" in said
    assert ("new has no replica" in said) == (old > 1 and new == 1)
    for group in writers:
        group.check()
        assert not group.errors()
    site.check_moved()
    site.wait_well()
    assert not any("MASTER MODE enabled" in redis.log_path.read_text() for redis in site.new[1:])
    log = site.ctl("log")
    assert "database 3 to pool new: copying" in log and "database 3 to pool new: done" in log


@pytest.mark.parametrize("program", [p for p in programs.given() if p.protocol == "redis"],
                         ids=lambda program: program.name)
def test_all_that_a_database_has_moves(world, program):
    site = SplitSite(world, program=program)
    site.ask(N, ("FUNCTION", "LOAD", LIBRARY), ("SET", "timed", 1, "PXAT", 4 * 10**12),
             ("XADD", "stream", "1-1", "f", 1), ("XGROUP", "CREATE", "stream", "g", 0),
             ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">"))
    site.check_moved()
    script = "return redis.call('GET', 'key-' .. ARGV[1])"
    answers = site.ask(N, ("FCALL", "answer", 0), ("PEXPIRETIME", "timed"), ("EVAL", script, 0, 7),
                       ("XACK", "stream", "g", "1-1"), ("DBSIZE",))
    assert [decode(a) for a in answers] == [42, 4 * 10**12, b"3", 1, len(KEYS) + 2]


def test_what_worked_in_the_database_works_afterwards(world):
    site = SplitSite(world)
    script = "return redis.call('DBSIZE')"
    commands = [("SCRIPT", "LOAD", script), ("SCAN", 0, "MATCH", "key-7", "COUNT", 1000),
                ("KEYS", "key-7"), ("MGET", "key-1", "key-2"), ("SORT", "none", "BY", "w_*"),
                ("MULTI",), ("SET", "a", 1), ("RENAME", "a", "b"), ("DEL", "b"), ("EXEC",),
                ("WAIT", 0, 0), ("CONFIG", "GET", "maxmemory"), ("MEMORY", "USAGE", "none"),
                ("OBJECT", "ENCODING", "key-1"), ("EVAL", "return 1", 0), ("DBSIZE",)]
    before = site.ask(N, *commands)
    flushed = site.ask(7, ("FLUSHDB",))
    site.check_moved()
    after = site.ask(N, *commands)
    assert decode(after[1])[1] == decode(before[1])[1]
    assert after[:1] + after[2:] == before[:1] + before[2:]
    assert site.ask(N, ("FLUSHDB",)) == flushed


def test_subscribers_and_blocked_clients_go_on(world):
    site = SplitSite(world, on_error="error")
    subscriber, waiter = (world.add(site.proxies[0].raw(timeout=60)) for _ in range(2))
    subscriber.resp("SUBSCRIBE", "news")
    assert waiter.resp("SELECT", N) == OK
    waiter.send(command("BLPOP", "jobs", 0))
    wait_for(lambda: site.proxies[0].metric("twinring_pool_blocked_clients"), 30, "BLPOP")
    site.check_moved()
    for database in (N, 0):
        assert site.ask(database, ("PUBLISH", "news", database), proxy=1) == [b":1\r\n"]
        assert decode(subscriber.resp_raw()) == [b"message", b"news", b"%d" % database]
    site.ask(N, ("RPUSH", "jobs", "one"), proxy=1)
    assert decode(waiter.resp_raw()) == [b"jobs", b"one"]


def test_keyspace_notifications_and_loaded_scripts_go_on(world):
    site = SplitSite(world, allow_config=True)
    _, _, digest = site.ask(N, ("CONFIG", "SET", "notify-keyspace-events", "Ex"),
                            ("CONFIG", "SET", "hz", 11), ("SCRIPT", "LOAD", "return 7"))
    subscriber = world.add(site.proxies[0].raw(timeout=60))
    subscriber.resp("SUBSCRIBE", "__keyevent@3__:expired")
    assert "hz" in site.split()
    site.check_moved()
    replies = site.ask(N, ("SET", "brief", 1, "PX", 1), ("EVALSHA", decode(digest), 0))
    assert replies == [OK, b":7\r\n"]
    assert decode(subscriber.resp_raw())[2] == b"brief"
    assert decode(site.new[1].call("CONFIG", "GET", "notify-keyspace-events"))[1] == b"xE"


def test_the_new_pool_is_promoted_expanded_and_restarted(world):
    site = SplitSite(world)
    writers = load(site)
    site.check_moved()
    site.ctl("promote", "new", "s0", site.new[1].text, "--wait")
    more = world.redis(2, options=NO_DELAY)
    site.ctl("expand", "new", more[0].text, "s1", more[1].text, "s2", "--wait")
    assert all(set(key_counts(redis)) == {N} for redis in more)
    for group in writers:
        group.check()
    for process in (site.agent, *site.proxies):
        process.stop()
    for process in (*site.proxies, site.agent):
        process.launch()
    site.wait_well()
    site.check_keys()


def test_a_pool_with_only_database_0_gives_up_single(world):
    site = SplitSite(world, old=1, new=1)
    site.check_moved()
    assert "database 5 has keys" in site.fails(REFUSED, "pool", "set", "p", "distribution=ketama",
                                               "on_error=error")
    fifth, second = world.redis(2, options=NO_DELAY)
    site.ctl("split", "p", 5, "fifth", fifth.text, "--wait")
    site.ctl("pool", "set", "p", "distribution=ketama", "on_error=error", "--wait")
    site.ctl("expand", "p", second.text, "s1", "--wait")
    assert set(key_counts(second)) == {0} and set(key_counts(fifth)) == {5}
    site.check_keys()


def test_logins_carry_over(world, monkeypatch):
    monkeypatch.setenv("TWINRING_PASSWORD_A", "secret")
    user = ["--user", "ring", "on", ">secret", "~*", "&*", "+@all"]
    made = world.redis(4, options=[*NO_DELAY, *user], password="other")
    site = SplitSite(world, made[:2], made[2:], login=("app", "word"),
                     auth={"user": "ring", "password_env": "TWINRING_PASSWORD_A"},
                     redis_users={"app": f"on #{hashlib.sha256(b'word').hexdigest()} ~key-* +@all"})
    site.check_moved()
    assert site.ask(N, ("GET", "other"))[0].startswith(b"-NOPERM")


def test_status_shows_the_progress_and_other_changes_wait(world):
    site = SplitSite(world)
    site.begin_held()
    site.wait_report("copying", site.new[0].text)
    status = site.ctl("status")
    assert "MOVING" in status and "database 3 is copied to pool new, 0 %" in status
    assert "a change waits for the split of database 3 from pool p" in status
    assert "problem" not in status and "no such node" not in status
    pools = {p["pool"]: p for p in json.loads(site.ctl("status", "--json"))["pools"]}
    assert pools["p"]["split"].items() >= {"database": N, "pool": "new", "phase": "copying"}.items()
    assert decode(site.new[0].call("ROLE"))[2] == site.old[1].port, "it copies from the replica"
    assert "one database at a time" in site.fails(REFUSED, "split", "p", 5, "b", "127.0.0.1:1")
    assert "being split off" in site.fails(REFUSED, "backup", "p", world.dir / "backup")
    for pool in ("p", "new"):
        assert "split abort p" in site.fails(REFUSED, "pool", "remove", pool, "--yes")
    site.release_copy()
    site.check_moved()


def test_after_the_switch_it_only_goes_forward(world):
    site = SplitSite(world, old=1, new=1)
    site.check_moved()
    assert "no split" in site.fails(REFUSED, "split", "abort", "p")
    assert "leads to 'new'" in site.fails(REFUSED, "pool", "remove", "new", "--yes")
    assert "--lose-keys" in site.fails(REFUSED, "pool", "set", "p", "databases=")
    assert "--lose-keys" in site.fails(REFUSED, "pool", "rollback", "p")
    assert "already moved" in site.fails(REFUSED, "split", "p", N, "other", "127.0.0.1:1")
    site.check_keys()


def test_an_abort_empties_the_instances_for_another_try(world):
    site = SplitSite(world)
    writers = load(site)
    with site.old[0].client() as foreign:
        site.begin_held()
        assert foreign.resp("SELECT", N) == OK
        site.release_copy()
        site.wait_report("blocked", "1 client uses database 3 without a proxy, from 127.0.0.1")
        assert N in key_counts(site.new[1])
        assert "would be aborted" in site.ctl("split", "abort", "p", "--dry-run")
        assert "is aborted" in site.ctl("split", "abort", "p")
    assert [(role(redis), key_counts(redis)) for redis in site.new] == [(b"master", {})] * 2
    site.check_stayed()
    site.check_moved()
    for group in writers:
        group.check()
        assert not group.errors()


def test_a_backup_has_the_database_once(world):
    site = SplitSite(world, old=1, new=1)
    site.die_at("split flushes")
    with site.old[0].client() as foreign:
        assert foreign.resp("SELECT", N) == OK
        site.agent.launch()
        site.wait_report("kept")
        assert "the pool new" in site.warnings("backup", "p", world.dir / "old")
    site.ctl("backup", "new", world.dir / "new")
    for folder, keys in (("old", 2 * len(KEYS)), ("new", len(KEYS))):
        said = site.ctl("--json", "restore", "--verify", world.dir / folder)
        assert json.loads(said)["keys"] == keys
    site.check_moved()
    site.new[0].call("EVAL", "redis.call('SELECT', 3) redis.call('DEL', unpack(ARGV))", 0, *KEYS)
    assert site.ask(N, ("GET", KEYS[0])) == [bulk(None)]
    site.ctl("restore", world.dir / "new", "new")
    site.check_keys()
