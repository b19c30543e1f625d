"""A split meets the death of the coordinator, failovers and restarts."""

import pytest

from harness.env import wait_for
from harness.processes.agent import Agent
from list_writers import ListWriters
from split_site import FAILED, KEYS, N, REFUSED, SplitSite, key_counts


def loaded_site(world, **options):
    site = SplitSite(world, **options)
    writers = ListWriters(world, site.proxies, N)
    writers.wait_writes()
    return site, writers


@pytest.mark.parametrize("failpoint", ["split fenced", "split detached", "split cut",
                                       "split mapped", "split flushes"])
def test_a_successor_finishes_the_split(world, failpoint):
    site, writers = loaded_site(world)
    site.die_at(failpoint)
    site.agent.launch()
    site.check_moved()
    writers.check()


@pytest.mark.parametrize("failpoint", ["split fenced", "split detached", "split cut"])
def test_an_abort_lifts_the_fence(world, failpoint):
    site, writers = loaded_site(world)
    site.die_at(failpoint)
    abort = site.begin_ctl("split", "abort", "p")
    wait_for(lambda: "split aborted" in abort.said(), 30, "the spec to be written")
    site.agent.launch()
    assert abort.exit_code() == 0, abort.said()
    writers.check()
    site.check_stayed()
    assert [key_counts(redis) for redis in site.new] == [{}, {}]


@pytest.mark.slow  # the command waits a minute for a coordinator
@pytest.mark.parametrize("failpoint", ["split fenced", "split cut"])
def test_an_abort_that_stops_waiting_is_finished_by_the_next_one(world, failpoint):
    site, writers = loaded_site(world)
    site.die_at(failpoint)
    abort = site.begin_ctl("split", "abort", "p")
    assert abort.exit_code() == FAILED and "repeat this command" in abort.said(), abort.said()
    site.agent.launch()
    wait_for(lambda: not site.report(), 60, "the end of the split")
    abort = site.begin_ctl("split", "abort", "p")
    assert abort.exit_code() == 0, abort.said()
    writers.check()
    site.check_stayed()


def test_an_abort_comes_too_late(world):
    site, writers = loaded_site(world)
    site.die_at("split mapped")
    assert "only goes forward" in site.fails(REFUSED, "split", "abort", "p")
    site.agent.launch()
    site.check_moved()
    writers.check()


@pytest.mark.parametrize("moment", ["copying", "split fenced", "split cut", "split mapped"])
def test_the_old_primary_dies(world, moment):
    site, writers = loaded_site(world, old=3)
    if moment == "copying":
        site.begin_held()
    else:
        site.die_at(moment)
    site.old_primary().kill()
    site.release_copy()
    if moment != "copying":
        site.agent.launch()
    site.check_moved()
    writers.check()


def test_the_copied_replica_is_promoted(world):
    site, writers = loaded_site(world)
    site.begin_held()
    with site.old[0].client() as foreign:  # keeps the split from switching
        foreign.resp("SELECT", N)
        site.release_copy()
        site.wait_report("blocked")
        site.ctl("promote", "p", "s0", site.old[1].text, "--wait")
    site.check_moved()
    writers.check()
    assert site.old_primary() is site.old[1]


@pytest.mark.parametrize("moment", ["copying", "split fenced", "split detached"])
def test_a_restart_before_the_cut_begins_the_copy_again(world, moment):
    site, writers = loaded_site(world)
    if moment == "copying":
        site.begin_held()
    else:
        site.die_at(moment)
    site.new[0].kill()
    site.new[0].restart()
    site.release_copy()
    if moment != "copying":
        site.agent.launch()
    site.check_moved()
    writers.check()


@pytest.mark.parametrize("new", [1, 2])
def test_a_restart_just_after_the_cut_aborts_the_split(world, new):
    site, writers = loaded_site(world, new=new)
    site.die_at("split cut")
    site.new[0].kill()
    site.new[0].restart()
    site.agent.launch()
    said = site.fails(FAILED, *site.split_words("--wait"))
    assert "has restarted. Nothing is lost" in said and "twinringctl split abort p" in said
    writers.check()
    site.ctl("split", "abort", "p")
    site.check_stayed()


def test_a_former_primary_of_another_pool_can_be_used_again(world):
    site = SplitSite(world)
    site.new[0].call("ACL", "SETUSER", "default", "-sync", "-psync")
    site.new[0].call("CONFIG", "SET", "min-replicas-to-write", 2)
    site.check_moved()


def test_the_new_primary_dies_after_the_switch(world):
    site, writers = loaded_site(world, new=3)
    site.die_at("split mapped")
    site.new[0].kill()
    site.agent.launch()
    site.check_moved()
    writers.check()


def test_an_instance_rejoins_from_the_snapshot_of_its_full_sync(world):
    site, writers = loaded_site(world)
    site.die_at("split mapped")
    site.new[0].kill()
    site.new[0].restart()
    wait_for(lambda: set(key_counts(site.new[0])) == {0, N, 5}, 30, "the old snapshot")
    site.agent.launch()
    site.check_moved()
    writers.check()
    site.wait_well()


def test_the_old_keys_stay_if_the_new_pool_has_lost_its_own(world):
    site = SplitSite(world, new=1)
    site.die_at("split mapped")
    site.new[0].kill()
    site.new[0].restart()
    site.agent.launch()
    said = site.fails(FAILED, *site.split_words("--wait"))
    assert "pool new has restarted, and may have lost keys, so the old keys are kept" in said
    assert key_counts(site.old_primary())[N] == len(KEYS)


def test_the_old_keys_stay_until_the_new_pool_has_saved(world):
    site = SplitSite(world, new=1)
    site.die_at("split mapped")
    site.new[0].call("ACL", "SETUSER", "default", "-bgsave")
    site.agent.launch()
    site.wait_report("kept", "cannot write a snapshot")
    assert key_counts(site.old_primary())[N] == len(KEYS)
    site.new[0].call("ACL", "SETUSER", "default", "+bgsave")
    site.check_moved()


def test_the_switch_waits_for_the_first_aof(world):
    site = SplitSite(world, old=1, new=1)
    new, = site.new
    new.call("CONFIG", "SET", "appendonly", "yes", "rdb-key-save-delay", 10**6)
    site.split()
    site.wait_report("copying", "writes its AOF")
    new.call("CONFIG", "SET", "appendonly", "no", "rdb-key-save-delay", 0)
    site.check_moved()


def test_the_old_server_restarts_without_the_database(world):
    site = SplitSite(world, old=1, new=1)
    for redis in (*site.old, *site.new):
        redis.call("CONFIG", "SET", "save", "3600 1")
    old, = site.old
    old.call("SAVE")
    site.check_moved()
    wait_for(lambda: b"rdb_bgsave_in_progress:0" in old.call("INFO"), 30, "the snapshot")
    old.kill()
    old.restart()
    wait_for(lambda: set(key_counts(old)) == {0, 5}, 30, "the other databases")


def test_the_switch_waits_for_a_silent_agent(world):
    site = SplitSite(world, old=1, new=1, lease_ms=0)
    other = world.add(Agent(world.dir, "other", f"file:{site.tree}", id="other")).launch()
    site.wait(lambda: "other" in site.ctl("status", "--verbose"), "the second host")
    site.begin_held()
    other.kill()
    site.wait(lambda: "silent" in site.ctl("status"), "the silence")
    site.release_copy()
    site.wait_report("copying", "for the silent agent other")
    site.ctl("split", "abort", "p")
    assert "host other is silent" in site.fails(REFUSED, *site.split_words())
    other.launch()
    site.wait_well()
    site.check_moved()
