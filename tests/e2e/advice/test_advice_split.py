"""Advice on a split that cannot go on."""

from harness.checkers.advice import OK, POOL, Site, enters
from harness.env import wait_for

DELAY = "repl-diskless-sync-delay"


def site_with_database(world):
    old, new = world.redis(2, options=[f"--{DELAY}", "0"])
    site = Site(world, [old], distribution="single").fill()
    assert site.ask([("SELECT", 3), ("SET", "k", "v")]) == [OK, OK]
    return site, old, new


@enters("ABORT_SPLIT")
def test_a_blocked_split_is_aborted(world):
    site, old, new = site_with_database(world)
    old.call("CONFIG", "SET", DELAY, 3600)
    site.ctl("split", POOL, 3, "new", new.text)
    with old.client() as foreign:
        foreign.resp("SELECT", 3)
        old.call("CONFIG", "SET", DELAY, 0)
        site.follow("ABORT_SPLIT")
    site.check()
    assert site.ask([("SELECT", 3), ("GET", "k")])[1] == b"$1\r\nv\r\n"


@enters("FLUSH_OLD_KEYS")
def test_the_old_keys_are_deleted(world):
    site, old, new = site_with_database(world)
    new.call("ACL", "SETUSER", "default", "-bgsave")
    site.ctl("split", POOL, 3, "new", new.text)
    site.follow("FLUSH_OLD_KEYS")
    site.check()
    wait_for(lambda: b"db3" not in old.call("INFO", "keyspace"), 30, "the flush")
    assert site.ask([("SELECT", 3), ("GET", "k")])[1] == b"$1\r\nv\r\n"


@enters("USE_OLD_KEYS")
def test_the_old_keys_are_used_again(world):
    site, _, new = site_with_database(world)
    new.call("ACL", "SETUSER", "default", "-bgsave")
    site.ctl("split", POOL, 3, "new", new.text)
    site.find("USE_OLD_KEYS")
    new.flush()
    site.follow("USE_OLD_KEYS")
    wait_for(lambda: site.ask([("SELECT", 3), ("GET", "k")])[1] == b"$1\r\nv\r\n", 30, "the key")
    site.check()
