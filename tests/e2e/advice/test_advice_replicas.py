"""Advice for servers with replicas: it names the copy, and gives up no write that a copy has."""

import pytest

from harness.checkers.advice import (KEYS, POOL, Operator, Site, change_password, enters,
                                     fill_memory, keys_at, server_name)
from harness.env import free_port, wait_for
from harness.pools.incidents import PATIENT
from harness.pools.promotions import QUICK

S0 = server_name(0)
OPTIONS = ["--repl-diskless-sync-delay", "0", "--enable-debug-command", "yes"]
slow = pytest.mark.slow


def start_copies(world, count, password=None):
    """A replica saves a snapshot, which no other Redis may find."""
    return [world.redis(1, options=[*OPTIONS, "--dbfilename", world.name("dump")],
                        password=password)[0] for _ in range(count)]


def replicated(world, count=2, password=None, **options):
    copies = start_copies(world, count, password)
    site = Site(world, [copies], password=password, **{"health": QUICK, **options}).fill()
    wait_for(lambda: [c["role"] for c in report(site)["copies"]].count("replica") == count - 1, 60,
             "all replicas to be in step", every=0.2)
    return site, copies


def report(site):
    return site.pool()["replicated"][S0]


def wait_logged(site, text):
    """The last entry that says why the server is not protected."""
    return site.wait_text(text, read=lambda: site.log().rpartition(" unprotected: ")[2])


@enters("CHANGE_PASSWORD")
def test_a_changed_password_is_no_death(world):
    site, copies = replicated(world, password="old", auth={"password": "old"},
                              health=PATIENT["health"])
    site.write()
    for copy in reversed(copies):
        change_password(copy, "new")
    site.wait_text("DOWN", "answers -WRONGPASS", "no replica is promoted while an instance runs",
                   read=lambda: site.status().splitlines()[0])
    assert "--lose-writes" not in site.status()
    wait_logged(site, site.pool()["health"]["help"])
    site.follow("CHANGE_PASSWORD", FILE=site.file("new.password", "new\n"))
    site.password = "new"
    site.check()


@slow
def test_a_replica_with_another_password_is_not_given_up(world):
    site, (primary, refusing, _) = replicated(world, 3, password="old", auth={"password": "old"})
    change_password(refusing, "new")
    primary.kill()
    printed = site.wait_text(f"give {refusing.text} the same password")
    assert "--lose-writes" not in printed
    change_password(refusing, "old")
    wait_for(lambda: report(site)["primary"], 60, "a promotion", every=0.2)
    assert site.missing() == set()


@pytest.mark.slow
@enters("PROMOTE_PAST_SCRIPT")
def test_an_endless_script_that_has_written(world):
    site, (old, new) = replicated(world, nanny=True, health={})
    assert old.call("CONFIG", "SET", "lua-time-limit", 100) == b"+OK\r\n"
    world.add(old.raw()).send(b"EVAL \"redis.call('SET', 'half', 1) while true do end\" 0\r\n")
    site.write()
    site.wait_text("a script blocks it, since", "script kill")
    site.follow("PROMOTE_PAST_SCRIPT")
    wait_for(lambda: report(site)["primary"] == new.text, 60, "the promotion", every=0.1)
    assert new.call("EXISTS", "half") == b":0\r\n"
    old.kill()
    assert site.missing() == set()


@enters("PROMOTE")
def test_after_a_promotion_the_old_primary_is_shown_nowhere(world):
    site, (old, new) = replicated(world, promoted_by="operator", timeout_ms=1000, nanny=True)
    site.write()
    old.kill()
    site.wait_text("requests fail")
    site.follow("PROMOTE")
    wait_for(lambda: report(site)["primary"] == new.text, 60, "the promotion", every=0.1)

    def is_only_at_risk():
        printed = site.status()
        if " replace " in printed or "still in the ring" in printed:
            pytest.fail(printed)
        return "AT RISK" in printed.splitlines()[0]
    wait_for(is_only_at_risk, 60, "requests to work", every=0.1)
    for words in (["--run-dir", site.agent.run_dir], [f"--socket={site.proxy.control_path}"]):
        shown = site.wait_text(f" {new.text} ", read=lambda w=words: site.ctl("top", "-1", *w))
        assert not [line for line in shown.splitlines() if line.startswith(f"{S0} {old.text}")]
    assert site.missing() == set()


@slow
@enters("LOSE_WRITES")
def test_writes_are_given_up_only_when_a_copy_can_take_over(world):
    site, (primary, dead, last) = replicated(world, 3, nanny=True)
    for name in "23":
        site.add_host(f"web{name}", nanny=True, coordinator=False)
    site.agent.pause()
    last.pause()
    dead.kill()
    primary.kill()
    site.agent.resume()
    assert "--lose-writes" not in site.wait_text("no instance that could take over answers")
    last.resume()
    wait_logged(site, "--lose-writes")
    site.wait_text("every other instance that is down")
    site.follow("LOSE_WRITES")
    assert site.missing() <= set(KEYS) - keys_at(last)
    wait_for(lambda: site.store(KEYS), 60, "writes to work")


@slow
@enters("ACCEPT_LOST_WRITES")
def test_all_copies_have_restarted(world):
    """The replica has a snapshot. The primary went on alone, and has lost everything."""
    site, (primary, replica) = replicated(world)
    replica.call("SAVE")
    replica.kill()
    wait_for(lambda: site.store(["alone"]), 60, "the primary to go on alone")
    site.agent.pause()
    primary.kill()
    primary.restart()
    replica.restart()
    site.agent.resume()
    site.follow("ACCEPT_LOST_WRITES")
    site.check()


@slow
@enters("SEE_SLOWLOG", "ADD_FASTER_REPLICA")
def test_a_slow_replica_is_named(world):
    patient = {"interval_ms": 5000, "timeout_ms": 5000, "fall": 30, "rise": 1}
    site, (_, replica) = replicated(world, health=patient, write_copies_min=2)
    site.ctl("pool", "set", POOL, "timeout_ms=500", "--wait")
    site.write()
    sleeper = site.repeat(lambda _: replica.call("DEBUG", "SLEEP", 1))
    printed = site.wait_text(f"{S0} has no replica that confirms writes in time (too slow: "
                             f"{replica.text})")
    assert "SLEEP" in site.follow("SEE_SLOWLOG", printed)
    faster = start_copies(world, 1)[0]
    site.follow("ADD_FASTER_REPLICA", printed, HOST_PORT=faster.text)
    wait_for(lambda: keys_at(faster) == set(KEYS) and site.store(KEYS), 60, "confirmed writes")
    sleeper.stop()
    site.check()


@slow
@enters("ADD_REPLICA")
def test_writes_need_a_replica(world):
    site, (_, dead) = replicated(world, write_copies_min=2, timeout_ms=1000)
    site.write()
    dead.kill()
    site.follow("ADD_REPLICA", HOST_PORT=start_copies(world, 1)[0].text)
    site.check()


@slow
@enters("ADD_REPLICATED_SERVER")
def test_a_full_server_with_replicas(world):
    site, copies = replicated(world, write_copies_min=2)
    fill_memory(site, copies)
    new = start_copies(world, 2)
    site.wait_text(f"{S0} at {copies[0].text} is out of memory")
    site.follow("ADD_REPLICATED_SERVER", HOST_PORT=new[0].text, NAME="new", REPLICA=new[1].text)
    site.check()
    assert keys_at(new[1])


@slow
@enters("FORGET_COPY")
def test_a_new_pool_with_a_copy_that_never_ran(world):
    copies = start_copies(world, 3)
    copies[2].kill()
    site = Site(world, [copies], health=QUICK)
    site.follow("FORGET_COPY")
    site.fill().check()


@slow
@enters("MAKE_COPY", "PROMOTE_FIRST")
def test_refused_edits_of_copies(world):
    site, (primary, _, _) = replicated(world, 3)
    new = start_copies(world, 1)[0]
    remove = ("replica", "remove", POOL, S0, primary.text)
    site.follow("PROMOTE_FIRST", site.ctl(*remove, expect=None))
    wait_for(lambda: site.ctl(*remove), 60, "the removal", every=0.3)
    promote = ("promote", "--wait", POOL, S0, new.text)
    site.follow("MAKE_COPY", site.ctl(*promote, expect=None))
    wait_for(lambda: site.ctl(*promote), 60, "the promotion", every=0.3)
    site.check()


@slow
@enters("REMOVE_SERVER")
def test_the_only_address_of_a_server(world):
    servers = world.redis(3)
    site = Site(world, servers).fill()
    printed = site.ctl("replica", "remove", POOL, S0, servers[0].text, expect=None)
    site.follow("REMOVE_SERVER", printed)
    site.check()
    assert site.pool()["servers"] == 2


@slow
@enters("ACCEPT_WORSE")
def test_keys_move_to_a_server_without_a_replica(world):
    site, _ = replicated(world, moving={"keys_per_s": 1})
    site.ask([("SET", f"ballast-{i}", "x") for i in range(2000)])
    target, dead = start_copies(world, 2)
    site.ctl("expand", POOL, target.text, "new", "--replicas", dead.text)
    site.wait_text("keys moved")
    dead.kill()
    site.follow("ACCEPT_WORSE")
    site.ctl("pool", "set", POOL, "moving.keys_per_s=0", "--wait")
    assert site.missing() == set()


@slow
@enters("KEEP_SERVER")
def test_a_server_that_leaves_is_wanted_again(world):
    servers = start_copies(world, 3)
    site = Site(world, servers, moving={"keys_per_s": 1}).fill()
    site.ask([("SET", f"ballast-{i}", "x") for i in range(2000)])
    site.ctl("shrink", POOL, S0)
    site.wait_text("keys moved")
    add = ("replica", "add", POOL, S0, start_copies(world, 1)[0].text)
    site.follow("KEEP_SERVER", site.ctl(*add, expect=None))
    site.ctl("pool", "set", POOL, "moving.keys_per_s=0", "--wait")
    site.ctl(*add)
    site.check()


def test_without_the_tree_nobody_is_promoted(world):
    printed = Operator(world, f"zk:127.0.0.1:{free_port()}/t").ctl(
        "status", "--timeout", 1, "--run-dir", world.dir, expect=None)
    assert "no replica is promoted" in printed
