"""The way out of a restore that was interrupted."""

from harness.checkers.advice import OK, POOL, Site, enters


@enters("ABANDON_RESTORE")
def test_an_interrupted_restore_is_abandoned(world):
    site = Site(world, world.redis(2), mode="storage")
    site.fill()
    site.ctl("pool", "set", "--wait", POOL, "restoring=0123456789abcdef")
    assert site.ask([("SET", "k", "v")])[0].startswith(b"-LOADING ")
    site.follow("ABANDON_RESTORE")
    site.wait_well()
    assert site.ask([("SET", "k", "v")]) == [OK] and site.missing() == set()
