"""The last release's names keep working, and what any release has stored is read whole.

The real programs of each release wrote tests/data/releases: see the README there.
"""

import json
import os
import re
import shutil
import subprocess
import time

import pytest

from harness import env
from harness.checkers import offered
from harness.clients.tracking import warm
from harness.clients.wire import decode
from harness.env import wait_for
from harness.pools.release import JOINING, KEYS, POOLS, RELEASES, Site, address, value_of
from harness.pools.release_features import ARM_HASH, HOT, MISSED, FeaturedSite
from harness.pools.release_gutter import (ALL_KEYS, AWAY, DELETED, GUTTER_MS, OVERWRITTEN,
                                          UNTOUCHED, DefaultSite, GutteredSite, RestartingSite)
from harness.pools.release_replicas import ReplicatedSite
from harness.pools.release_replicas import address as copy_address
from harness.pools.release_single import DATABASES, SingleSite
from harness.pools.release_split import PASSWORD, SPLIT_DATABASE, SplittingSite
from harness.processes.agent import AGENT
from harness.processes.last_release import LAST_COMMIT

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")
NAMES = sorted(p.name for p in RELEASES.iterdir() if p.is_dir())
each_release = pytest.mark.parametrize("release", NAMES)


def each_release_with(file):
    return pytest.mark.parametrize("release", [n for n in NAMES if (RELEASES / n / file).exists()])


def lines(file):
    """Only the last release has lists of names."""
    return (RELEASES / LAST_COMMIT / file).read_text().splitlines()


def check_names(site, release, file):
    if release == LAST_COMMIT:
        missing = set(lines(file)) - site.names()
        assert not missing, "\n".join(sorted(missing))


def document(release, file):
    return json.loads((RELEASES / release / file).read_text())


def restored(world, release, moment):
    site = Site(world)
    site.restore(document(release, f"{moment}.json"))
    return site


def check_whole(site, servers):
    """The pools come to rest on these servers, each key on one of them, and `status` is content."""
    def rests():
        assert all(site.proxy.ring(pool) == set(servers[pool]) for pool in POOLS)
        done = site.try_ctl("status", "--check")
        assert done.returncode == 0, done.stdout
        return all(p["state"] == "ok" for p in site.status().values())
    wait_for(rests, 40, "all pools to be ok", every=0.2)
    assert site.unreadable() == []
    for pool, names in servers.items():
        assert sum(site.servers[name].count() for name in names) == len(KEYS), pool


def test_every_name_of_the_last_release_is_offered(world):
    wanted = set(lines("names.txt"))
    site = Site(world)
    site.found()
    have = offered.everything(site, env.ROOT, offered.named(wanted, "control"),
                              offered.named(wanted, "twinringctl"))
    missing = sorted(wanted - have)
    assert wanted and not missing, "\n".join(missing)


def test_every_key_is_still_an_option():
    """These pages are made from the tables that the programs read files and messages with."""
    text = "".join(p.read_text() for p in [*(env.ROOT / "deploy/doc/reference").glob("*.md"),
                                           env.ROOT / "proxy/process/control/agent-methods.md"])
    known = set(re.findall(r"(?=`([\w ]+)`)", text)) | set(re.findall(r"^#+ (\w+)$", text, re.M))
    assert set(lines("keys.txt")) <= known


def test_configurations_are_accepted(world):
    """The dumps spell out every key."""
    for program, files in document(LAST_COMMIT, "configurations.json").items():
        for name, text in files.items():
            (world.dir / name).write_text(text)
            done = subprocess.run([AGENT.with_name(program), "-t", "-c", world.dir / name],
                                  capture_output=True, text=True, timeout=env.patience(30))
            assert done.returncode == 0, done.stderr


@each_release
def test_a_cluster_at_rest_opens(world, release):
    site = restored(world, release, "at-rest")
    site.proxy.launch()
    assert site.unreadable() == [], "by the proxy's saved topology alone"
    site.agent.launch()
    assert "starting from the cache: 4 pools" in site.agent.log()
    check_whole(site, POOLS)

    # The first release imported `sessions` without a mode.
    modes = {p["pool"]: p["mode"] for p in json.loads(site.ctl("pool", "list", "--json"))}
    assert modes == dict(pages="cache", sessions="storage", orders="storage", limits="cache")
    assert site.proxy.shown()["pools"]["sessions"]["failover"] == "error"
    assert site.try_ctl("server", "eject", "sessions", "r0").returncode == 3


@each_release
def test_a_transition_goes_on_to_its_end(world, release):
    site = restored(world, release, "moving")
    before = site.keys_at_new_servers()
    for pool in JOINING:  # on a busy machine the stored timeout of 300 ms would eject a server
        site.ctl("pool", "set", pool, "health.interval_ms=10000", "health.timeout_ms=10000")
    site.agent.launch()
    site.proxy.launch()
    check_whole(site, {p: POOLS[p] + ([JOINING[p]] if p in JOINING else []) for p in POOLS})
    assert all(0 < a < b for a, b in zip(before, site.keys_at_new_servers())), "it was half way"
    assert site.proxy.shown()["pools"]["sessions"]["failover"] == "error"


@each_release_with("spool.json")
def test_spooled_deletes_are_done(world, release):
    site = restored(world, release, "spool")
    assert site.servers["m0"].count() == len(KEYS)
    site.spooling_proxy()
    wait_for(lambda: set(site.servers["m0"].dump()) == set(KEYS[1::2]), 20, "the deletes")


@each_release_with("unswept.json")
def test_an_unfinished_sweep_goes_on(world, release):
    site = restored(world, release, "unswept")
    assert sum(site.servers[name].count() for name in ("m0", "m1", "m2")) > len(KEYS)
    site.ctl("pool", "set", "pages", "moving.scrub_keys_per_s=5000")
    site.agent.launch()
    site.proxy.launch()
    wait_for(lambda: "unswept" not in site.state("pages"), 40, "the sweep")
    check_whole(site, {**POOLS, "pages": ["m0", "m1", "m2"]})


@each_release_with("changes.json")
@pytest.mark.parametrize("reader", ["proxy", "agent"])
def test_changes_that_were_appended_to_saved_files_are_read(world, release, reader):
    site = restored(world, release, "changes")
    if reader == "agent":  # only its own file is left
        shutil.rmtree(site.dir / "tree/pools")
        for path in site.agent.run_dir.glob("*.topology*"):
            path.unlink()
        site.agent.options["coordinator"] = False
        site.agent.launch()
    site.proxy.launch()
    pools = site.proxy.shown()["pools"]
    assert pools["limits"]["timeout_ms"] == 4321 and len(pools["large"]["servers"]) == 300
    assert site.unreadable() == []


@pytest.fixture
def replicated(world, own_network, release):
    site = ReplicatedSite(world)
    site.restore(document(release, "replicas.json"))
    return site


@each_release_with("replicas.json")
def test_replicas_and_racks_open_and_go_on(replicated, release):
    site, before = replicated, replicated.records()
    site.proxy.launch()
    wait_for(lambda: site.unreadable() == [], 20, "reads by the proxy's saved topology alone")
    (site.dir / "tree/pools/store/copies").unlink()  # so that the report is this agent's
    site.agent.launch()
    site.wait_whole()
    site.write()
    for name, record in site.records().items():
        assert all(record[key] == before[name][key] for key in ("primary", "term", "followers"))
    assert (before["s0"]["primary"], before["s0"]["term"]) == (copy_address("s0b"), 2)
    assert sum(s.info()["sync_full"] for s in site.servers.values()) == 3, "only the restore's"
    check_names(site, release, "replica-names.txt")


@each_release_with("replicas.json")
def test_a_primary_that_died_during_the_upgrade_is_replaced(replicated):
    site = replicated
    site.servers["s0b"].kill()
    site.agent.launch()
    site.proxy.launch()
    wait_for(lambda: site.records()["s0"]["primary"] != copy_address("s0b"), 40, "the promotion")
    wait_for(lambda: site.unreadable() == [], 20, "all keys")
    site.write()


@each_release_with("features.json")
def test_a_cluster_pool_local_caches_and_notes_open(world, own_network, release):
    site = FeaturedSite(world)
    site.restore(document(release, "features.json"))
    holder, lacking = site.racks()
    assert set(decode(lacking.call("MGET", *MISSED))) == {b"old"}
    site.proxy.launch()
    assert site.unreadable() == [], "by the proxy's saved topology alone"
    site.agent.launch()
    wait_for(lambda: decode(holder.call("HLEN", "twinring:differs/east-b")) == len(MISSED), 30,
             "the notes to be reported")
    assert set(decode(lacking.call("MGET", *MISSED))) == {b"old"}
    site.ctl("copies", "repair", "main", "--reported", "--from", "east-a", "--lose-keys",
             "--settle-ms", "100")
    assert decode(lacking.call("MGET", *KEYS)) == [value_of("main", k) for k in KEYS]
    wait_for(lambda: site.ctl("status", "--check"), 30, "all pools to be ok", every=0.1)
    check_names(site, release, "feature-names.txt")
    hot = site.proxy.shown()["pools"]["hot"]
    assert HOT["local_cache"].items() <= hot["local_cache"].items()
    assert (hot["hash"] == ARM_HASH) == (release != "f6c216e4")
    assert (hot["keys_together"], hot["write_extra_ms"]) == ("tag", 100)
    for name in ("sharded", "cached"):
        with site.proxy.raw(name) as c:
            assert decode(warm(site.proxy, lambda: c.resp("GET", "key1"))) == value_of(name, "key1")
    assert site.unreadable() == []


@pytest.fixture
def guttered(world, release):
    site = GutteredSite(world)
    site.restore(document(release, "gutter.json"))
    for name in AWAY.values():
        held = keys_at(site, name)
        assert all(held & set(keys) for keys in (DELETED, OVERWRITTEN, UNTOUCHED))
    assert len(site.reports()) == len(AWAY)
    return site


def keys_at(site, server):
    return {key.encode() for key in site.servers[server].dump()} & set(ALL_KEYS)


@each_release_with("gutter.json")
def test_pending_deletes_in_the_spool_folder_are_sent(guttered):
    """No agent runs, so the proxy has only its saved topology and the folder."""
    site = guttered
    warm_keys = {name: keys_at(site, name) & set(UNTOUCHED) for name in AWAY.values()}

    def gutter_values():
        return decode(site.servers["r1"].call("KEYS", "twinring:gutter:sessions:*"))
    assert gutter_values()
    site.proxy.launch()
    wait_for(lambda: all(keys_at(site, name) == keys for name, keys in warm_keys.items()), 30,
             "the deletes")
    wait_for(lambda: not gutter_values(), 30, "the deletes of the gutter values")
    wait_for(lambda: not list(site.spool.glob("*.notes")), 30, "the file to go")
    for pool in AWAY:
        assert site.proxy.shown()["pools"][pool]["gutter_ms"] == GUTTER_MS
        assert site.client(pool).values(UNTOUCHED) == {b"old"}
    count = sum(site.servers[name].count() for name in POOLS["sessions"])
    script = "return #redis.call('KEYS', 'key*')"
    assert decode(site.client("sessions").raw.resp("EVAL", script, 0)) == count


@each_release_with("gutter.json")
@pytest.mark.parametrize("host", ["same", "other"])
def test_servers_are_flushed_for_lost_deletes_in_the_tree(guttered, release, host):
    """The proxy's folder is lost, so only the tree says that these servers have stale values."""
    site = guttered
    shutil.rmtree(site.spool)
    if host == "other":
        site.agent.options["id"] = "host2"
    site.agent.launch()
    site.proxy.launch()
    wait_for(lambda: not any(keys_at(site, name) for name in AWAY.values()), 60, "the flushes")
    if host == "other":  # `status` warns of the silent host until then
        assert "host1" in site.try_ctl("status", "--check").stdout
        site.ctl("agent", "deregister", "host1")
    site.wait_content()
    for pool in AWAY:
        assert b"old" not in site.client(pool).values(DELETED + OVERWRITTEN)
    assert site.proxy.shown()["pools"]["sessions"]["broadcast_scripts"] is True

    site.miss_changes()
    for pool in AWAY:
        assert site.client(pool).values(OVERWRITTEN) == {b"new"}, "from the gutter"
    check_names(site, release, "gutter-names.txt")


@each_release_with("saved-deletes.json")
def test_deletes_that_a_stopping_proxy_has_saved_are_sent(world, release):
    site = RestartingSite(world)
    site.restore(document(release, "saved-deletes.json"))
    warm_keys = {name: keys_at(site, name) & set(UNTOUCHED) for name in AWAY.values()}
    assert all(set() < keys < keys_at(site, name) for name, keys in warm_keys.items())
    later = time.time() + 3600  # the proxy would ignore a file that is 15 s old
    os.utime(site.saved_deletes, (later, later))
    site.proxy.launch()
    wait_for(lambda: all(keys_at(site, name) == keys for name, keys in warm_keys.items()), 30,
             "the deletes")
    assert not site.saved_deletes.exists() and "is damaged" not in site.proxy.log()
    site.agent.launch()
    site.wait_content()
    for pool in AWAY:
        assert site.client(pool).values(UNTOUCHED) == {b"old"}, "no server was flushed"
        assert b"old" not in site.client(pool).values(DELETED + OVERWRITTEN)
    assert site.proxy.shown()["pools"]["sessions"]["gutter_on_hangup"] is True


@each_release_with("single.json")
def test_a_single_pool_opens_with_all_databases_and_fails_over(world, own_network, release):
    site = SingleSite(world)
    site.restore(document(release, "single.json"))
    record = site.records()["s0"]
    assert (record["primary"], record["term"]) == (copy_address("s0b"), 2)
    assert bool(site.positions()) == (release == "58adfec0")
    site.proxy.launch()
    wait_for(site.has_all_values, 20, "reads by the proxy's saved topology alone")
    (site.dir / "tree/pools/store/copies").unlink()  # so that the report is this agent's
    site.agent.launch()
    site.wait_whole()
    assert site.records()["s0"]["term"] == record["term"]
    assert site.proxy.shown()["pools"]["store"]["distribution"] == "single"
    check_names(site, release, "single-names.txt")

    site.servers["s0b"].kill()
    wait_for(lambda: site.records()["s0"]["primary"] != copy_address("s0b"), 40, "the promotion")
    wait_for(site.has_all_values, 20, "all keys")
    site.write()
    assert not site.positions(), "the coordinator deletes the markers of 0.6.0"


@each_release_with("defaults.json")
def test_caches_without_options_send_their_deletes_and_keep_their_transactions(world, release):
    """A killed proxy's file may be incomplete after a reboot, so the agent may then flush."""
    site = DefaultSite(world)
    site.restore(document(release, "defaults.json"))
    warm_keys = {name: keys_at(site, name) & set(UNTOUCHED) for name in AWAY.values()}
    assert all(set() < keys < keys_at(site, name) for name, keys in warm_keys.items())
    site.proxy.launch()
    wait_for(lambda: all(keys_at(site, name) == keys for name, keys in warm_keys.items()), 30,
             "the deletes")
    assert site.proxy.shown()["pools"]["pages"]["gutter_on_hangup"] is True
    site.agent.launch()
    wait_for(lambda: "gutter_on_hangup" not in site.proxy.shown()["pools"]["pages"], 30,
             "the new default")
    site.wait_content()
    for pool in AWAY:
        assert b"old" not in site.client(pool).values(DELETED + OVERWRITTEN)
    with site.proxy.raw("sessions") as c:
        replies = c.resp_all([("MULTI",), *(("SET", key, "v") for key in KEYS), ("EXEC",)])
    assert decode(replies[-1]) == [b"OK"] * len(KEYS)
    assert "keeps the value split_unwatched" in site.ctl("status", "--check")


@pytest.fixture
def splitting(world, own_network, release):
    site = SplittingSite(world)
    site.restore(document(release, "split.json"))
    return site


@each_release_with("split.json")
def test_a_split_goes_on_from_its_fence_and_users_keep_their_rights(splitting):
    site = splitting
    assert site.state("store")["fenced_database"] == SPLIT_DATABASE
    site.agent.launch()
    site.proxy.launch()
    wait_for(lambda: not (site.dir / "tree/pools/store/split").exists(), 90, "the split")
    site.wait_whole()
    assert site.has_all_values()
    assert site.databases_at("s0a") == set(DATABASES) - {SPLIT_DATABASE}
    assert site.databases_at("s0b") == {SPLIT_DATABASE}
    with site.proxy.raw("store") as c:
        *_, value, refusal = c.resp_all([
            ("AUTH", "jobs", PASSWORD), ("SELECT", SPLIT_DATABASE),
            ("EVAL", "return redis.call('GET', KEYS[1])", 1, "key1"), ("SELECT", 15)])
    assert decode(value) == value_of(SPLIT_DATABASE, "key1") and refusal.startswith(b"-NOPERM")
    assert "user 'jobs' may run scripts" in site.ctl("status", "--check")


@each_release_with("split.json")
def test_a_backup_is_restored(splitting):
    site = splitting
    for name in ("tree", "host1.state"):
        shutil.rmtree(site.dir / name)
    for path in site.agent.run_dir.glob("*.topology*"):
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    for command in ("REPLICAOF", "NO", "ONE"), ("FLUSHALL",):
        assert site.servers["s0b"].call(*command) == b"+OK\r\n"
    site.ctl("init")
    site.add_pool("store", distribution="single", servers=[f"{copy_address('s0b')}:1 s0"])
    site.agent.launch()
    site.proxy.launch()
    site.wait_whole()
    assert site.databases_at("s0b") == set()
    site.ctl("restore", site.backup, "store")
    assert site.has_all_values()


@pytest.mark.slow
@each_release
def test_a_transition_can_be_aborted(world, release):
    site = restored(world, release, "moving")
    for pool in JOINING:
        site.ctl("transition", "abort", pool)
    site.agent.launch()
    site.proxy.launch()
    wait_for(lambda: all(site.status()[p]["state"] == "undone" for p in JOINING), 60,
             "the way back", every=0.2)
    assert site.unreadable() == []
    for pool, server in JOINING.items():
        site.ctl("shrink", pool, server)
    check_whole(site, POOLS)


@pytest.mark.slow
def test_a_pool_without_a_mode_grows_as_a_storage_pool(world):
    site = restored(world, "c378957", "at-rest")
    site.agent.launch()
    site.proxy.launch()
    site.ctl("expand", "sessions", f"{address('r2')}:1", "r2")
    moving = wait_for(lambda: site.status()["sessions"]["transition"], 20, "the transition")
    assert moving["mode"] == "storage"
    check_whole(site, {**POOLS, "sessions": ["r0", "r1", "r2"]})
