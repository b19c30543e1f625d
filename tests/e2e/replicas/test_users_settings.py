"""Promotions leave the files and the users of a Redis as its operator has set them."""

import pytest

from harness.clients.wire import decode
from harness.env import patience, wait_for
from harness.pools.promotions import OK, FiledRedis, Fleet, fleet_of
from harness.processes import programs

slow = pytest.mark.slow
USERS = {"backup": "-@all +sync +psync +replconf +ping", "half": "-@all +sync", "admin": "+@all",
         "app": "+@all -@dangerous", "reader": "-@all +@read", "most": "+@all -psync"}


def rights(redis):
    def may(user, *command):
        return redis.call("ACL", "DRYRUN", user, *command) == OK
    return {user: (may(user, "SYNC"), may(user, "PSYNC", "?", -1))
            for user in USERS if user.encode() in decode(redis.call("ACL", "USERS"))}


def fleet_with_users(world, plane):
    fleet = Fleet(world, plane)
    for copy in fleet.copies["s0"]:
        for user, rules in USERS.items():
            assert copy.call("ACL", "SETUSER", user, "on", ">word", *rules.split()) == OK
    before = rights(fleet.copies["s0"][0])
    assert before["half"] == (True, False) and before["app"] == (False, False)
    fleet.start()
    assert set(rights(fleet.primary()).values()) == {(False, False)}
    return fleet, before


@pytest.mark.parametrize("event", ["promotion", pytest.param("removal", marks=slow)])
def test_each_user_gets_back_what_it_had(world, plane, event):
    fleet, before = fleet_with_users(world, plane)
    old, (replica,) = fleet.primary(), fleet.replicas()
    fleet.agents[0].stop()
    fleet.agents[0].launch()
    if event == "promotion":
        assert fleet.promote()["outcome"] == "done"
    else:
        fleet.operate("replica", "remove", "--wait", "p", "s0", replica.text)
    wait_for(lambda: rights(old) == before, patience(20), "the rights")
    assert b"twinring-took" not in old.call("ACL", "USERS")


@slow
def test_a_user_that_was_restricted_or_deleted_gets_nothing_back(world, plane):
    fleet, before = fleet_with_users(world, plane)
    old = fleet.primary()
    assert old.call("ACL", "SETUSER", "admin", "-@admin") == OK
    assert old.call("ACL", "SETUSER", "backup", "+info") == OK
    old.call("ACL", "DELUSER", "half")
    assert fleet.promote()["outcome"] == "done"
    fleet.wait_whole()
    del before["half"]
    assert rights(old) == {**before, "admin": (False, False)}


def test_a_role_is_not_taken_for_a_user(world, plane):
    fleet = Fleet(world, plane, program=programs.at_least("valkey", (9, 2)).path)
    for copy in fleet.copies["s0"]:
        for role in "operators", "reader":
            assert copy.call("ACL", "SETROLE", role, "+@all") == OK
        assert copy.call("ACL", "SETUSER", "reader", "on", ">word", "+@read") == OK
    fleet.start()
    old = fleet.primary()
    assert fleet.promote()["outcome"] == "done"
    fleet.wait_whole()
    assert rights(old) == {"reader": (False, False)}
    for copy in fleet.copies["s0"]:
        assert b"operators" not in copy.call("ACL", "USERS")


@pytest.mark.parametrize("restarts", [False, pytest.param(True, marks=slow)])
def test_no_promotion_undoes_an_edit_of_the_file(world, plane, restarts):
    fleet = fleet_of(world, plane, FiledRedis)
    copies = fleet.copies["s0"]
    for copy in copies:
        assert copy.call("CONFIG", "REWRITE") == OK
        wait_for(lambda c=copy: b"twinring-saved-" in c.call("ACL", "USERS"), patience(20),
                 "the coordinator's save")
        copy.keeps_file = True
        copy.file.write_text(copy.file.read_text() + "maxmemory 200mb\n")
    edited = [copy.file.read_text() for copy in copies]
    for _ in range(2):
        if restarts:
            (replica,) = fleet.replicas()
            replica.kill()
            replica.restart()
            fleet.wait_whole()
        assert fleet.promote()["outcome"] == "done"
        if not restarts:
            fleet.wait_whole()
    fleet.wait_whole()
    assert [copy.file.read_text() for copy in copies] == edited


@slow
def test_a_primary_restarts_with_the_file_that_it_saved_as_a_replica(world, plane):
    fleet = fleet_of(world, plane, FiledRedis)
    old, (new,) = fleet.primary(), fleet.replicas()
    assert new.call("CONFIG", "REWRITE") == OK
    wait_for(lambda: "twinring-rewritten" in new.file.read_text(), patience(20), "the second save")
    new.keeps_file = True
    assert fleet.promote()["outcome"] == "done"
    fleet.wait_whole()
    fleet.put(0, 100)
    assert new.call("SAVE") == OK
    fleet.cut_power(old, new)
    fleet.wait_whole()
    assert fleet.primary() is new and len(decode(old.call("KEYS", "k*"))) == 100


def test_acl_load_undoes_no_edit_of_the_file(world, plane):
    class WithAclFile(FiledRedis):
        acl = True

    def wait_noted(count):
        wait_for(lambda: b"-master-%d-0\r\n" % count in primary.call("ACL", "USERS"), patience(20),
                 "the coordinator's note")
    primary = fleet_of(world, plane, WithAclFile).primary()
    assert primary.call("CONFIG", "REWRITE") == OK
    wait_noted(2)
    edited = primary.file.read_text() + "maxmemory 200mb\n"
    primary.file.write_text(edited)
    assert primary.call("ACL", "LOAD") == OK
    wait_noted(2)
    assert primary.file.read_text() == edited
    assert primary.call("CONFIG", "REWRITE") == OK  # the coordinator still repeats a new one
    wait_noted(4)
