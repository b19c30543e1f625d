"""What `twinringctl split` and the coordinator refuse, before any instance is changed."""

import json

import pytest

from split_site import N, NO_DELAY, OK, REFUSED, USAGE, SplitSite, key_counts, role


def check_refused(site, text, *words, code=REFUSED):
    for more in ((), ("--dry-run",)):
        assert text in site.fails(code, *(words or site.split_words()), *more)
    assert site.pools() == ["p"]


def test_a_dry_run_says_what_changes(world):
    site = SplitSite(world)
    said = site.split("--dry-run")
    assert "database 3 has 200 keys" in said and "a script must not select a database" in said
    assert "split_from: p" in said and "on_error: close" in said
    assert role(site.new[0]) == b"master"
    site.check_stayed()


def test_mistakes_in_the_command(world):
    site = SplitSite(world, old=1, new=1)
    new = site.new[0]
    check_refused(site, "database 0 stays", "split", "p", 0, "new", new.text)
    check_refused(site, "DATABASE", "split", "p", "three", "new", new.text, code=USAGE)
    check_refused(site, "only the databases 0 to 15", "split", "p", 16, "new", new.text)
    check_refused(site, "exists already", "split", "p", N, "p", new.text)
    check_refused(site, "server of its own", "split", "p", N, "new", site.old[0].text)
    check_refused(site, "has keys", "split", "p", N, "new", f"localhost:{site.old[0].port}")
    check_refused(site, "same Redis", "split", "p", N, "new", new.text, f"localhost:{new.port}")
    check_refused(site, "HOST:PORT", "split", "p", N, "new", "nowhere", code=USAGE)
    check_refused(site, "no split", "split", "abort", "p")
    with site.old[0].client() as foreign:
        assert foreign.resp("SELECT", N) == OK
        check_refused(site, "1 client uses database 3 without a proxy")
    new.kill()
    check_refused(site, new.text)
    site.check_stayed()


@pytest.mark.parametrize("options, text", [
    (["--maxmemory", "100kb"], "too little for the primary's data"),
    (["--databases", "4"], "has 4 databases"),
    (["--maxmemory-policy", "allkeys-lru"], "evicts keys which the primary keeps"),
    (["--user", "default", "on", "nopass", "~*", "&*", "+@all", "-replicaof"], "forbids REPLICAOF"),
    (["--user", "default", "on", "nopass", "~*", "&*", "+@all", "-flushdb"], "forbids FLUSHDB"),
    (["--replicaof", "127.0.0.1", "1"], "is a replica of 127.0.0.1:1"),
    (["--replicaof", "127.0.0.1", "0"], "Remove `replicaof` from its file"),
], ids=["memory", "databases", "eviction", "rights", "flush", "replica", "detached"])
def test_an_unfit_instance(world, options, text):
    check_refused(SplitSite(world, old=1, new=world.redis(1, options=options)), text)


def test_another_change_does_not_end_the_split(world):
    site = SplitSite(world, old=1, new=1)
    site.begin_held()
    for words in (("set", "p", "databases="), ("rollback", "p")):
        assert "would end the split of database 3" in site.fails(REFUSED, "pool", *words)
    site.release_copy()
    site.check_moved()


def write_by_hand(site, pool, **more):
    """As an operator with a ZooKeeper client, whom nothing checks."""
    folder = site.tree / "pools" / pool
    folder.mkdir(exist_ok=True)
    spec = json.loads((folder / "spec").read_text()) if pool == "p" else {"protocol": "redis"}
    (folder / ".new").write_text(json.dumps({**spec, **more}))
    (folder / ".new").rename(folder / "spec")


def test_the_coordinator_overwrites_no_keys_of_a_new_instance(world):
    site = SplitSite(world, old=1, new=1)
    assert site.new[0].call("SET", "mine", 1) == OK
    check_refused(site, "has keys, which the split would delete")
    write_by_hand(site, "p", databases={N: "new"})
    write_by_hand(site, "new", mode="storage", redis_db=N, split_from="p",
                  servers=[f"{site.new[0].text}:1 s0"])
    site.wait_report("blocked", "has keys, which the split would delete")
    assert key_counts(site.new[0]) == {0: 1}
    site.new[0].flush()
    site.check_moved()


def test_a_mapping_to_another_pool_needs_consent(world):
    site = SplitSite(world, old=1, new=world.redis(1, options=NO_DELAY))
    site.ctl("pool", "add", "other", "protocol=redis", "mode=storage",
             f"servers=[{site.new[0].text}]")
    said = site.fails(REFUSED, "pool", "set", "p", "databases={3: other}")
    assert "was not made for a split" in said and "--lose-keys" in said
    write_by_hand(site, "p", databases={N: "other"})
    site.wait_at_rest("rejected")
    site.check_keys()
