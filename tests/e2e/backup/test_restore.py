"""A restore gives each key as its snapshot has it, and overwrites nothing."""

import json
import os
import random
import signal
import time

import pytest

from backups import (FAILED, FAR_MS, LIBRARY, OK, REDIS, REFUSED, HeldRestore, Store, contents_of,
                     manifest_of, snapshot_contents)
from harness.clients.wire import bulk, command
from harness.env import wait_for
from harness.pools import incidents
from harness.pools.promotions import QUICK, CountingWriter
from harness.processes import programs
from harness.processes.agent import Agent, FollowingProxy
from harness.processes.ctl import ctl

KINDS = [program for program in programs.given() if program.protocol == "redis"] or [REDIS]
by_kind = pytest.mark.parametrize("program", KINDS, ids=lambda program: program.name)
LOADING = b"-LOADING a backup is being restored into this database\r\n"


@pytest.fixture(scope="module")
def saved(module_world):
    """A backup of three shards, and its contents."""
    store = Store(module_world, 3)
    store.fill()
    assert store.ask(("FUNCTION", "LOAD", LIBRARY)) == [bulk(b"lib")]
    return store.save(), store.contents()


@by_kind
@pytest.mark.parametrize("count", [2, 5])
def test_a_backup_under_load_fills_another_ring(world, program, count):
    source = Store(world, 3, instances=2, program=program)
    source.fill()
    assert source.ask(("FUNCTION", "LOAD", LIBRARY)) == [bulk(b"lib")]
    writer = world.add(CountingWriter(source.proxies[0], "counted", 0.002))
    writer.start()
    writer.wait_writes()
    acknowledged = len(writer.acknowledged)
    folder = source.save()
    writer.check()
    wanted = snapshot_contents(world, folder, program)
    assert len(wanted[0, b"counted"][1]) >= acknowledged

    target = Store(world, count, program=program, hash="fnv1a_64")
    said = json.loads(target.ctl("--json", "restore", folder, "p", "--server", program.path))
    assert said == {"keys": len(wanted), "present": 0, "expired": 0}
    assert target.contents() == wanted
    assert set(target.ask(*(("EXISTS", key) for _, key in wanted))) == {b":1\r\n"}
    assert {s.call("FCALL", "answer", 0) for s in target.primaries()} == {b":42\r\n"}
    target.ctl("status", "--check")
    assert "restoring" not in (target.tree / "pools/p/spec").read_text()


@by_kind
def test_a_single_pool_keeps_its_databases(world, program):
    source = Store(world, 1, program=program, distribution="single")
    for database in (0, 3, 15):
        source.fill(5 + database, database)
    folder, target = source.save(), Store(world, 1, 2, program, distribution="single")
    ring = Store(world, 1, program=program)
    assert "Choose one database" in ring.fails(REFUSED, "restore", folder, "p")
    target.ctl("restore", folder, "p", "--server", program.path)
    assert target.contents() == source.contents()
    ring.ctl("restore", folder, "p", "--server", program.path, "--database", 3, "--into", 0)
    assert ring.contents() == {(0, k): v for (db, k), v in source.contents().items() if db == 3}


def test_one_database_is_closed_while_the_others_serve(world, saved):
    folder, wanted = saved
    target = Store(world, 1, distribution="single", allow_flush=True)
    waiter = world.add(target.proxies[0].raw())
    assert waiter.resp("SELECT", 4) == OK
    waiter.send(command("BLPOP", "list:1", "list:2", "list:3", "list:4", "list:5", 0))
    assert target.ask(("SET", "own", "x")) == [OK]
    held = HeldRestore(target, folder, "--into", 4)
    assert waiter.to_eof() == b""
    replies = target.ask(("GET", "own"), ("MOVE", "own", 4), ("COPY", "own", "k", "DB", 4),
                         ("FLUSHALL",), ("MULTI",), ("SELECT", 4), ("DISCARD",), ("SELECT", 4),
                         ("GET", "string:1"), ("DBSIZE",), ("EVAL", "return 1", 0), ("PING",))
    assert replies == [bulk(b"x"), *[LOADING] * 3, OK, LOADING, OK, OK, *[LOADING] * 3,
                       b"+PONG\r\n"]
    assert "database 4 is closed" in target.ctl("status")
    assert held.go_on() == 0
    found = target.contents()
    assert found.pop((0, b"own"))[1] == b"x"
    assert found == {(4, k): v for (_, k), v in wanted.items()}
    assert target.ask(("SELECT", 4), ("GET", "string:1")) == [OK, bulk(b"1")]


def test_a_killed_restore_stays_closed_and_goes_on(world, saved):
    folder, wanted = saved
    target = Store(world, 2)
    HeldRestore(target, folder).ctl.kill()
    assert 0 < len(target.contents()) < len(wanted)
    target.upgrade_all()
    wait_for(lambda: target.ask(("SET", "k", "v"), ("GET", "string:1")) == [LOADING] * 2, 30,
             "-LOADING")
    assert "is being restored" in target.fails(REFUSED, "backup", "p", world.dir / "b")
    assert "cannot change during a restore" in target.fails(
        REFUSED, "expand", "p", world.redis(1)[0].text, "s2", "--lose-keys")
    for words in (("set", "p", "restoring="), ("rollback", "p")):
        assert "would open it too early" in target.fails(REFUSED, "pool", *words)
    assert "another backup" in target.fails(REFUSED, "restore", Store(world, 1).save(), "p")
    assert target.try_ctl("status", "--check").returncode == FAILED

    (_, key), = list(target.contents())[:1]
    owner, = (s for s in target.primaries() if s.call("EXISTS", key) == b":1\r\n")
    owner.call("SET", key, "newer")
    assert "were there already" in target.ctl("restore", folder, "p")
    assert target.contents() == {**wanted, (0, key): (b"string", b"newer", b":-1\r\n")}
    target.ctl("pool", "rollback", "p")
    assert "restoring" not in (target.tree / "pools/p/spec").read_text()


@pytest.mark.parametrize("abandons", [False, True])
def test_an_earlier_run_writes_nothing_once_the_pool_is_open(world, saved, abandons):
    folder, _ = saved
    target = Store(world, 2, allow_flush=True)
    held = HeldRestore(target, folder)
    target.ctl("restore", "--abandon" if abandons else folder, "p")
    assert target.ask(("FLUSHALL",)) == [OK]
    assert held.go_on() == FAILED
    assert target.contents() == {}


def test_ctrl_c_ends_it(world, saved):
    target = Store(world, 1)
    held = HeldRestore(target, saved[0])
    held.ctl.signal(signal.SIGINT)
    assert held.go_on() == -signal.SIGINT
    assert target.ask(("GET", "string:1")) == [LOADING]


def test_a_silent_host_is_named(world, saved):
    target = Store(world, 1)
    other = world.add(Agent(world.dir, "other", f"file:{target.tree}", id="other")).launch()
    target.wait(lambda: "other" in target.ctl("status", "--verbose"), "the second host")
    other.kill()
    target.wait(lambda: "silent" in target.ctl("status"), "the silence")
    assert "host other is silent" in target.fails(REFUSED, "restore", saved[0], "p")
    assert target.contents() == {}


@pytest.mark.parametrize("rule", ["+config", "-config"])
def test_a_server_without_replicas_has_the_keys_in_its_snapshot(world, saved, rule):
    folder, wanted = saved
    data = world.dir / "data"
    data.mkdir()
    files = ["--dir", data, "--dbfilename", "d.rdb"]
    target = Store(world, 1, server_options=[*files, "--save", "3600 1"])
    assert target.shards[0][0].call("ACL", "SETUSER", "default", rule) == b"+OK\r\n"
    target.ctl("restore", folder, "p")
    reader = programs.start(world, REDIS, 1, files)
    assert contents_of(reader) == wanted


@by_kind
def test_fields_keep_their_deadlines(world, program):
    source, target = Store(world, 1, program=program), Store(world, 1, program=program)
    _, reply = source.ask(("HSET", "h", "f", 1), ("HPEXPIREAT", "h", FAR_MS, "FIELDS", 1, "f"))
    if reply.startswith(b"-"):
        pytest.skip("this server has no field TTLs")
    said = target.warnings("restore", source.save(), "p", "--server", program.path)
    assert "warning" not in said
    assert target.ask(("HPEXPIRETIME", "h", "FIELDS", 1, "f")) == [b"*1\r\n:%d\r\n" % FAR_MS]


def test_keys_keep_their_flags_and_members_their_deadlines(world):
    program = programs.at_least("redis", (8, 12))
    source, target = Store(world, 2, program=program), Store(world, 3, program=program)
    keys = [f"k{i}" for i in range(20)]
    source.ask(*(("SADDEX", key, "PXAT", FAR_MS, "MEMBERS", 1, "a") for key in keys),
               *(("BLESS", "SET", key, "NO-EVICT") for key in keys[::2]))
    target.ctl("restore", source.save(), "p", "--server", program.path)
    flags = target.ask(*(("BLESS", "GET", key) for key in keys))
    assert flags == [b"*1\r\n" + bulk(b"NO-EVICT"), b"*0\r\n"] * 10
    assert target.ask(("SPEXPIRETIME", "k0", "MEMBERS", 1, "a")) == [b"*1\r\n:%d\r\n" % FAR_MS]


def test_a_failover_interrupts_it_and_loses_nothing(world, saved):
    folder, wanted = saved
    target = Store(world, 1, instances=3, health=QUICK)
    held, first = HeldRestore(target, folder), target.primaries()[0]
    first.kill()
    assert held.go_on() == FAILED and "p stays closed" in held.ctl.said()
    target.wait(lambda: target.try_ctl("restore", folder, "p").returncode == 0, "the restore")
    second = target.primaries()[0]
    second.kill()
    target.wait(lambda: target.primaries()[0] not in (first, second), "the second failover")
    assert target.contents() == wanted


def test_a_route_to_the_pool_is_refused_too(world, saved):
    target = Store(world, 1)
    route = world.dir / "route.json"
    route.write_text(json.dumps({"r": {"type": "AllSyncRoute", "children": ["PoolRoute|p"]}}))
    target.ctl("route", "set", route)
    proxy = world.add(FollowingProxy(world.dir, world.name("proxy"), target.agent.run_dir, ["r"],
                                     leads_to="route"))
    proxy.launch()
    held = HeldRestore(target, saved[0])
    with proxy.raw() as c:
        assert c.resp("SET", "k", "v").startswith(b"-") and c.resp("GET", "k").startswith(b"-")
        assert held.go_on() == 0
        wait_for(lambda: c.resp("GET", "string:1") == bulk(b"1"), 30, "the restored key")


def test_checks_come_before_the_first_write(world, saved):
    folder, _ = saved
    target = Store(world, 2)
    server = target.shards[1][0]
    version = (target.tree / "pools/p/spec").stat().st_mtime_ns
    server.call("SET", "old", "x")
    assert "has keys in database 0" in target.fails(REFUSED, "restore", folder, "p")
    server.call("DEL", "old")
    server.call("CONFIG", "SET", "maxmemory", 1000)
    assert "of its maxmemory" in target.fails(REFUSED, "restore", folder, "p")
    server.call("CONFIG", "SET", "maxmemory", 0)
    assert "no-such: No such file" in target.fails(REFUSED, "restore", folder, "p", "--server",
                                                   "no-such")
    assert "no keys in database 2" in target.fails(REFUSED, "restore", folder, "p", "--database", 2)
    assert "nothing was written" in target.ctl("restore", folder, "p", "--dry-run")
    assert target.contents() == {} and server.call("FUNCTION", "LIST") == b"*0\r\n"
    assert (target.tree / "pools/p/spec").stat().st_mtime_ns == version


def test_a_newer_reader_is_refused(world, saved):
    newer = [program for program in KINDS if program.version[0] > REDIS.version[0]]
    if not newer:
        pytest.skip("SERVERS has no newer Redis")
    said = Store(world, 1).fails(REFUSED, "restore", saved[0], "p", "--server", newer[0].path)
    assert "cannot read its dumps" in said


@pytest.mark.parametrize("damage, words", [
    (lambda data: data[:-1], "it has"),
    (lambda data: data[:50] + b"\xfe\xfe" + data[52:], "checksum")])
def test_a_damaged_file_is_named(world, damage, words):
    source = Store(world, 2)
    source.fill()
    folder, target = source.save(), Store(world, 1)
    path = folder / manifest_of(folder)["shards"][1]["file"]
    path.write_bytes(damage(path.read_bytes()))
    for said in (target.fails(REFUSED, "restore", folder, "p"),
                 ctl("restore", "--verify", folder, expect=FAILED).stderr):
        assert f"{path} is damaged" in said and words in said
    assert target.contents() == {}


def test_any_manifest_gets_a_result_or_a_message(world, saved):
    folder = world.dir / "backup"
    folder.mkdir()
    for path in saved[0].glob("*.rdb"):
        (folder / path.name).symlink_to(path)
    lot = random.Random(world.seed)
    for _ in range(40):
        manifest = manifest_of(saved[0])
        shard = lot.choice(manifest["shards"])
        place = lot.choice([manifest, shard, shard["databases"][0]])
        place[lot.choice(list(place))] = lot.choice([None, -1, 2**62, "", "../x", [], [1], {}, 0.5])
        (folder / "manifest.json").write_text(json.dumps(manifest)[:lot.choice([None] * 9 + [99])])
        done = incidents.ctl("restore", "--verify", folder)
        assert done.returncode == 0 or (done.returncode == FAILED and done.stderr), manifest


def test_a_library_that_differs_stays_and_expired_keys_are_counted(world):
    source, target = Store(world, 1), Store(world, 1)
    source.ask(("FUNCTION", "LOAD", LIBRARY), ("SET", "stays", 1))
    target.ask(("FUNCTION", "LOAD", LIBRARY.replace("42", "7")))
    source.shards[0][0].call("CONFIG", "SET", "repl-diskless-sync", "no")
    for lasts_s in (2, 8, 32):  # a busy machine needs longer for the backup
        deadline = time.time() + lasts_s
        source.ask(*(("SET", f"k{i}", 1, "PXAT", int(deadline * 1000)) for i in range(3)))
        folder = source.save()
        if time.time() < deadline:
            break
    time.sleep(max(0, deadline - time.time()))
    said = target.warnings("restore", folder, "p")
    assert "1 keys of p restored; 3 have expired" in said and "library lib, which differs" in said
    assert target.shards[0][0].call("FCALL", "answer", 0) == b":7\r\n"


def test_modules_and_search_indexes_are_named(world, search_module):
    source = Store(world, 1, server_options=search_module)
    source.shards[0][0].call("FT.CREATE", "products", "SCHEMA", "a", "TEXT")
    folder, program = source.save(), " ".join(["redis-server", *search_module])
    target = Store(world, 1)
    assert "With --server, name" in target.fails(REFUSED, "restore", folder, "p")
    # Debian's RediSearch 1 keeps an index in keys. Later versions list it, as here.
    manifest = manifest_of(folder)
    manifest["shards"][0]["indexes"] = ["products"]
    (folder / "manifest.json").write_text(json.dumps(manifest))
    said = target.warnings("restore", folder, "p", "--server", program, "--dry-run")
    assert "the search index products is not restored" in said
    assert "does not list the module ft" in said
    assert "refuses the key idx:products" in target.fails(FAILED, "restore", folder, "p",
                                                          "--server", program)


@pytest.mark.slow
def test_a_key_of_100_mb(world):
    source, target, value = Store(world, 1), Store(world, 2, instances=2), os.urandom(100 << 20)
    source.shards[0][0].call("SET", "large", value)
    source.fill()
    target.ctl("restore", source.save(), "p")
    found = target.contents()
    assert (found == source.contents(), found[0, b"large"][1] == value) == (True, True)
