"""A store whose servers die, stand still, or are replaced by their copies while its ring changes: no
key that was acknowledged is missing."""

import json
import os
import subprocess
import time

import pytest

from harness import env
from harness.env import scaled, wait_for
from harness.faults import mounts
from harness.processes.agent import spec
from labelled_store import KEYS, Store


def copy_of(source, box):
    """Make `box` a replica, and wait until it has everything."""
    assert box.call("REPLICAOF", source.host, source.port) == b"+OK\r\n"
    wait_for(lambda: b"master_link_status:up" in box.call("INFO", "replication"), scaled(20), "the copy")


def promoted(world, plane, named=True):
    """A store whose first server is dead, and whose replica is a master now."""
    s = Store(world, plane, boxes=5, named=named)
    old, new = s.boxes[0], s.boxes[3]
    copy_of(old, new)
    s.fill()
    assert wait_for(lambda: new.call("DBSIZE") == old.call("DBSIZE"), 10, "all keys to be copied")
    time.sleep(0.2)
    old.kill()
    assert new.call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    return s, new


@pytest.mark.short_timeouts
@pytest.mark.parametrize("old_keys", [0, KEYS], ids=["empty", "old"])
def test_a_promoted_replica_takes_the_place_of_its_dead_master(world, plane, old_keys):
    s, new = promoted(world, plane)
    s.set({**s.now, "s0": new})
    s.wait_end()
    s.boxes[0].restart()  # what it holds must not matter
    for i in range(old_keys):
        s.boxes[0].call("SET", f"k{i}", "old")
    assert s.missing() == []
    wait_for(lambda: s.label(new)["server"] == "s0" and s.label(new)["ring"], 10, "the new label")


@pytest.mark.short_timeouts
def test_a_replica_that_was_detached_earlier_is_not_taken_for_a_copy(world, plane):
    s = Store(world, plane)
    old, new = s.boxes[0], s.boxes[3]
    s.fill("old")
    copy_of(old, new)
    assert new.call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    s.fill("late")
    time.sleep(scaled(4))  # the coordinator asks every 3 s how far a server has written
    old.pause()
    s.set({**s.now, "s0": new})
    s.waits_for("the new one may be missing its last writes")
    old.resume()
    s.wish("discard", "s0")
    s.wait_end()
    wait_for(lambda: s.missing("late") == [], scaled(20), "all keys")


@pytest.mark.parametrize("complaint", ["is empty", "has the label of s1"])
def test_has_data_with_a_wrong_address_is_refused(world, plane, complaint):
    s = Store(world, plane)
    wrong = s.boxes[3]
    s.fill()
    if complaint != "is empty":
        copy_of(s.boxes[1], wrong)
        assert wrong.call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    s.set({**s.now, "s0": wrong}, has_data={"s0": wrong.text})
    s.waits_for(f"has_data names {wrong.text}, but that server {complaint}")
    s.wish("abort")
    plane.wait_status("undone", seconds=scaled(20))
    wait_for(lambda: s.missing() == [], scaled(20), "all keys")


def test_has_data_of_a_refused_spec_is_not_believed_later(world, plane):
    s = Store(world, plane)
    new = s.boxes[3]
    s.fill("old")
    copy_of(s.boxes[0], new)
    assert new.call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    wanted = {**s.now, "s0": new}
    s.set({"s0": new}, has_data={"s0": new.text}, max_shrink_percent=10)
    plane.wait_status("rejected")
    s.fill("late")
    s.set(wanted, has_data={"s0": new.text})
    s.waits_for("has_data was written before")
    s.wish("discard", "s0")
    s.wait_end()
    assert s.missing("late") == []


@pytest.mark.short_timeouts
def test_a_dead_master_comes_back_while_nobody_leads(world, plane):
    """Its replica has taken its place. A host that is cut off has not heard of that, and the coordinator,
    which would shut the old master, dies. Nothing must be written there."""
    s, new = promoted(world, plane)
    cut_off = plane.agent()
    proxy = plane.proxy(cut_off)
    cut_off.pause()
    s.set({**s.now, "s0": new}, has_data={"s0": new.text})
    wait_for(lambda: (s.transition() or {}).get("lost") == ["s0"], scaled(10), "the change to begin")
    wait_for(lambda: all(s.label(b)["ring"] == "" for b in s.boxes[1:3]), 10, "the labels of the other servers")
    time.sleep(scaled(1))
    s.agent.kill()
    s.boxes[0].restart()
    with proxy.raw() as c:
        answers = {c.resp("SET", f"k{i}", "late") for i in range(KEYS)}
    assert b"+OK\r\n" not in answers, answers
    s.agent.launch()
    cut_off.resume()
    s.wait_end()
    assert s.missing() == []


@pytest.mark.short_timeouts
@pytest.mark.skipif(os.geteuid() != 0 or not mounts.available(), reason="needs root")
@pytest.mark.parametrize("fault", ["mount --bind -o ro {0} {0}", "cat /dev/zero >{0}/filler; true"],
                         ids=["read-only", "full"])
def test_a_host_that_could_not_save_the_new_ring_starts_without_zookeeper(world, plane, fault):
    """Its files are from before the change. What it acknowledges must be where the others look."""
    s = Store(world, plane)
    agent, saved = plane.agent_unstarted(), world.dir / "saved"
    proxy = plane.proxy_unstarted(agent, proxy_options={"saved_topology": str(saved / "t")})
    agent.write_config()
    saved.mkdir()
    disks = world.add(mounts.Mounts(disks=[(agent.state_dir, 65536), (saved, 65536)]))
    for program in (agent, proxy):
        program.argv = [*disks.run, *program.argv]
        program.launch()
    wait_for(lambda: os.listdir(disks.path(saved)), scaled(10), "the topology to be saved")
    for folder in (agent.state_dir, saved):
        subprocess.run([*disks.run, "sh", "-c", fault.format(folder)], capture_output=True, check=True)
    s.fill()
    s.set({**s.now, "s3": s.boxes[3]})
    s.wait_end()
    proxy.kill()
    agent.kill()
    agent.options["source"] = f"zk:127.0.0.1:{env.free_port()}{plane.chroot}"
    agent.begin()
    proxy.launch()
    with proxy.raw() as c:
        acknowledged = {i for i in range(KEYS) if c.resp("SET", f"k{i}", f"late{i}") == b"+OK\r\n"}
    assert acknowledged.isdisjoint(s.missing("late"))
    assert set(s.missing()) == acknowledged


def test_a_server_that_closes_a_connection_is_asked_again_at_once(world, plane):
    """That is how it tells of a newer ring, and the next request may go to a server that knows of none."""
    s = Store(world, plane)
    s.fill()

    def connects():
        return s.proxy.stats()["p"]["s1"]["connects"]
    before = connects()
    with s.proxy.raw() as c:
        assert c.resp("DBSIZE") == b":%d\r\n" % KEYS  # without the labels
    s.boxes[1].call("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
    wait_for(lambda: connects() > before, 10, "a new connection without any request")


@pytest.mark.short_timeouts
def test_a_host_that_was_stopped_serves_again_after_an_abort(world, plane):
    """It has not heard of the replacement, nor that it was taken back; the servers' labels tell it."""
    s, new = promoted(world, plane)
    cut_off = plane.agent()
    proxy = plane.proxy(cut_off)
    cut_off.pause()
    new.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")  # so that the change waits

    def served():
        with proxy.raw() as c:
            return sum(c.resp("SET", f"k{i}", "v") == b"+OK\r\n" for i in range(KEYS))

    s.set({**s.now, "s0": new}, has_data={"s0": new.text})
    wait_for(lambda: served() == 0, scaled(10), "the host to be stopped")
    s.wish("abort")
    wait_for(lambda: served() > KEYS // 2, scaled(20), "it to serve the living servers again")


@pytest.mark.short_timeouts
@pytest.mark.parametrize("named", [True, False], ids=["names", "addresses"])
def test_a_promoted_replica_and_a_new_server_in_one_change(world, plane, named):
    """Keys that the dead server gives to the new one are only on the replica."""
    s, new = promoted(world, plane, named)
    name = next(iter(s.now))
    s.set({**s.now, name: new, "s4": s.boxes[4]}, has_data={name: new.text})
    ring = wait_for(lambda: (s.transition() or {}).get("next"), scaled(20), "the first change")
    wait_for(lambda: (s.transition() or {}).get("next") not in (ring, None), scaled(40), "the second one")
    s.wait_end()
    assert s.missing() == [] and int(s.boxes[4].call("DBSIZE")[1:]) > KEYS // 16


@pytest.mark.short_timeouts
def test_the_same_without_a_word_about_the_replica_waits(world, plane):
    s, new = promoted(world, plane)
    s.set({**s.now, "s0": new, "s4": s.boxes[4]})
    s.waits_for("the same change gives some of its keys to others")
    s.wish("abort")
    wait_for(lambda: not s.transition(), scaled(20), "the abort")
    s.set({name: box for name, box in s.now.items() if name != "s4"}, has_data={"s0": new.text})
    s.wait_end()
    s.set({**s.now, "s4": s.boxes[4]})
    wait_for(lambda: int(s.boxes[4].call("DBSIZE")[1:]) > KEYS // 16, scaled(60), "the new server")
    s.wait_end()
    assert s.missing() == []


@pytest.mark.short_timeouts
def test_the_first_of_two_changes_is_aborted(world, plane):
    """Then the second does not begin either. And nobody knows any more what the old server has."""
    s, new = promoted(world, plane)
    new.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    s.set({**s.now, "s0": new, "s4": s.boxes[4]}, has_data={"s0": new.text})
    s.waits_for("may evict keys")
    s.wish("abort")
    new.call("CONFIG", "SET", "maxmemory-policy", "noeviction")
    s.plane.wait_status("undone", seconds=scaled(20))
    time.sleep(2)
    assert not s.transition() and s.boxes[4].call("DBSIZE") == b":0\r\n"
    s.wish("retry")
    s.waits_for("the same change gives some of its keys to others")


def test_a_promoted_replica_beside_its_living_master_needs_a_word(world, plane):
    s = Store(world, plane)
    old, new = s.boxes[0], s.boxes[3]
    s.fill("old")
    copy_of(old, new)
    s.set({**s.now, "s0": new})
    s.waits_for("REPLICAOF NO ONE first")
    assert new.call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    assert "has_data: {s0:" in s.waits_for("both its old and its new server hold keys")
    s.set(s.now, has_data={"s0": new.text})
    s.wait_end()
    assert s.missing("old") == []
    assert int(old.call("DBSIZE")[1:]) > KEYS // 8  # nothing was taken from it


def test_a_word_about_a_copy_is_not_believed_once_the_master_has_served_again(world, plane):
    s = Store(world, plane, in_ring=2)
    old, new = s.boxes[0], s.boxes[3]
    s.fill("old")
    copy_of(old, new)
    assert new.call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    s.set({**s.now, "s2": s.boxes[2]}, moving={"keys_per_s": 20})
    wait_for(lambda: (s.transition() or {}).get("phase") == "dual", scaled(20), "dual")
    s.set({**s.now, "s0": new}, has_data={"s0": new.text})  # waits for the end of the first change
    assert s.transition()["phase"] == "dual"
    s.fill("late")
    assert "transition discard p s0" in s.waits_for("has_data was written before")
    s.set(s.now, has_data={"s0": new.text}, lease_ms=50000)  # another edit does not make it true
    time.sleep(4)
    assert s.transition()["phase"] == "prepare" and "lost" not in s.transition()
    assert s.missing("late") == []
    s.wish("discard", "s0")
    s.wait_end()
    assert s.missing("late") == []


@pytest.mark.short_timeouts
def test_a_living_master_that_its_copy_replaces_stops_nobody(world, plane):
    """The change waits for a silent host; all others are served meanwhile."""
    s = Store(world, plane)
    silent = plane.agent()
    plane.proxy(silent)
    s.fill()
    copy_of(s.boxes[0], s.boxes[3])
    assert s.boxes[3].call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    silent.pause()
    s.set({**s.now, "s0": s.boxes[3]}, has_data={"s0": s.boxes[3].text})
    wait_for(lambda: (s.label(s.boxes[0]) or {}).get("ring") == "", scaled(20), "the old server to be shut")
    gone = int(s.boxes[0].call("DBSIZE")[1:])
    for _ in range(5):
        time.sleep(0.5)
        assert s.transition()["phase"] == "prepare" and len(s.missing()) <= gone < KEYS // 2
    silent.resume()
    s.wait_end()
    assert s.missing() == []


@pytest.mark.short_timeouts
def test_a_server_that_was_given_up_cannot_be_asked_for_again(world, plane):
    """It is back with old values, and the others have taken writes for its keys: there is no way back."""
    s = Store(world, plane, in_ring=2)
    s.fill()
    s.set({**s.now, "s2": s.boxes[2]}, moving={"keys_per_s": 20})
    wait_for(lambda: (s.transition() or {}).get("phase") == "dual", scaled(20), "dual")
    s.boxes[1].kill()
    s.wish("lose", "s1")
    wait_for(lambda: s.transition().get("lost") == ["s1"], scaled(30), "it to be given up")
    s.boxes[1].restart()
    s.wish("abort")
    s.wait_end()
    wait_for(lambda: s.label(s.boxes[2])["ring"], 10, "the new server's label of the ring")
    with s.proxy.raw() as c:
        assert all(c.resp("SET", f"k{i}", "new") == b"+OK\r\n" for i in range(KEYS))


@pytest.mark.short_timeouts
def test_keys_go_back_if_the_server_that_gets_them_is_given_up(world, plane):
    s = Store(world, plane)
    s.fill()
    s.set({name: s.boxes[i] for i, name in enumerate(("s0", "s1"))}, moving={"keys_per_s": 20})
    wait_for(lambda: (s.transition() or {}).get("phase") == "dual", scaled(20), "dual")
    s.boxes[1].kill()
    s.wish("lose", "s1")
    wait_for(lambda: s.transition().get("lost") == ["s1"], scaled(30), "it to be given up")
    s.wish("abort")
    wait_for(lambda: not s.transition(), scaled(60), "the old ring")
    assert len(s.missing()) < KEYS * 0.7
    wait_for(lambda: s.label(s.boxes[2])["ring"], scaled(10), "the label")


@pytest.mark.short_timeouts
def test_keys_move_to_a_server_that_was_given_up_and_is_back(world, plane):
    """It gives keys to the new server and gets some of the one that leaves. It comes back empty, and once more."""
    s = Store(world, plane, in_ring=1)
    s.set({"s0": s.boxes[0], "sö": s.boxes[1], "s2": s.boxes[2]})
    wait_for(lambda: len(s.now) == 3 and s.label(s.boxes[2]) and not s.transition(), scaled(30), "the ring")
    s.fill()
    its = {i for i in range(KEYS) if s.boxes[1].call("EXISTS", f"k{i}") == b":1\r\n"}
    s.set({"s0": s.boxes[0], "sö": s.boxes[1], "s3": s.boxes[3]}, moving={"keys_per_s": 20})
    wait_for(lambda: (s.transition() or {}).get("phase") == "dual", scaled(20), "dual")
    s.boxes[1].kill()
    s.wish("lose", "sö")
    wait_for(lambda: s.transition().get("lost") == ["sö"], scaled(30), "it to be given up")
    for _ in range(2):
        s.boxes[1].restart()
        wait_for(lambda: s.transition().get("paused"), scaled(30), "the change to pause")
        s.wish("abort")  # not any more: other servers have taken writes for its keys
        s.wish("resume")
        wait_for(lambda: not s.transition().get("paused"), scaled(30), "the change to go on")
        wait_for(lambda: s.boxes[1].call("GET", "twinring:epoch") != b"$-1\r\n", scaled(30), "its mark")
        time.sleep(0.5)
        s.boxes[1].kill()
    s.boxes[1].restart()
    wait_for(lambda: s.transition().get("paused"), scaled(30), "the change to pause")
    s.wish("resume")
    s.wait_end()
    wait_for(lambda: set(s.missing()) <= its, scaled(20), "all keys but those that were given up")


@pytest.mark.short_timeouts
def test_no_key_is_sent_to_a_server_that_was_given_up(world, plane):
    """While none has moved, the change can still be undone."""
    s = Store(world, plane)
    s.fill()
    s.boxes[1].kill()
    s.set({"s0": s.boxes[0], "s1": s.boxes[1]})
    s.waits_for("transition lose p s1")
    s.wish("lose", "s1")
    s.waits_for("s1 was given up, but keys are to move there: transition abort")
    s.boxes[1].restart()
    s.wish("abort")
    wait_for(lambda: not s.transition(), scaled(30), "the old ring")
    old_ring = plane.state()["ring"]
    s.wish("retry")
    wait_for(lambda: plane.state()["ring"] != old_ring, scaled(60), "the end of another try")
    s.wait_end()
    wait_for(s.takes_all, scaled(20), "all servers to be used")


@pytest.mark.short_timeouts
def test_a_retry_counts_although_a_server_has_just_returned(world, plane):
    """A return takes an epoch. A retry from before the aborted change does not count."""
    s = Store(world, plane)
    s.fill()
    before = plane.state()
    s.boxes[1].pause()
    s.set({"s0": s.boxes[0], "s1": s.boxes[1]})
    wait_for(lambda: s.transition() and "s1" in plane.ejected(), scaled(30), "the change to wait for s1")
    s.wish("abort")
    wait_for(lambda: not s.transition(), scaled(30), "the old ring")
    undone = plane.state()["epoch"]
    s.boxes[1].resume()
    wait_for(lambda: plane.state()["epoch"] > undone and not plane.ejected(), scaled(30), "the return")
    plane.put("pools/p/wish", {"epoch": before["epoch"], "wish": "retry"})
    wait_for(lambda: "wish" not in plane.names("pools/p"), scaled(30), "the old wish to be deleted")
    assert not s.transition() and plane.state()["ring"] == before["ring"]
    plane.put("pools/p/wish", {"epoch": undone, "wish": "retry"})
    wait_for(lambda: plane.state()["ring"] != before["ring"], scaled(30), "the end of another try")
    assert s.missing() == []


@pytest.mark.short_timeouts
def test_a_cache_goes_on_when_a_server_that_gets_keys_was_out(world, plane):
    s = Store(world, plane, mode="cache")
    s.fill()
    s.set({name: s.boxes[i] for i, name in enumerate(("s0", "s1"))}, mode="cache", moving={"keys_per_s": 10})
    wait_for(lambda: (s.transition() or {}).get("phase") == "dual", scaled(20), "dual")
    s.boxes[1].kill()
    wait_for(lambda: "s1" in plane.ejected(), scaled(30), "the ejection")
    s.boxes[1].restart()
    s.wait_end()
    wait_for(s.takes_all, scaled(20), "all servers to be used")


def test_each_of_two_new_servers_needs_a_word(world, plane):
    """Both hold keys of others; what is said of the second does not take back what was said of the first."""
    s = Store(world, plane, in_ring=2)
    s.fill()
    for box in s.boxes[2:]:
        assert box.call("SET", "other", "x") == b"+OK\r\n"
    s.set({"s0": s.boxes[2], "s1": s.boxes[3]})
    s.waits_for("transition discard p s0")
    s.wish("discard", "s0")
    s.waits_for("transition discard p s1")
    s.wish("discard", "s1")
    s.wait_end()
    assert s.missing() == []


@pytest.mark.short_timeouts
def test_a_server_that_stands_still_is_not_given_up(world, plane):
    s = Store(world, plane)
    s.fill()
    s.set({**s.now, "s2": s.boxes[3]}, moving={"keys_per_s": 20})
    wait_for(lambda: (s.transition() or {}).get("phase") == "dual", scaled(20), "dual")
    s.boxes[2].pause()
    wait_for(lambda: plane.names("pools/p/votes/s2"), 15, "a vote")
    time.sleep(1)
    assert not s.transition().get("lost")
    s.boxes[2].resume()
    s.wait_end()
    assert s.missing() == []


@pytest.mark.short_timeouts
def test_a_dead_server_is_waited_for_until_an_operator_gives_it_up(world, plane):
    s = Store(world, plane)
    s.fill()
    s.boxes[2].kill()
    s.set({**s.now, "s2": s.boxes[3]})
    assert "twinringctl transition lose p s2" in s.waits_for("s2 (")
    assert s.transition()["phase"] == "prepare"
    s.wish("lose", "s2")
    s.wait_end()
    with s.proxy.raw() as c:
        assert all(c.resp("SET", f"k{i}", "new") == b"+OK\r\n" for i in range(KEYS))


def test_keys_do_not_move_to_a_server_that_keeps_them_less_well(world, plane):
    s = Store(world, plane)
    s.fill()
    new = s.boxes[3]
    assert new.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") == b"+OK\r\n"
    s.set({**s.now, "s3": new})
    s.waits_for("s3 may evict keys")
    assert new.call("CONFIG", "SET", "maxmemory-policy", "noeviction") == b"+OK\r\n"
    s.wait_end()
    assert s.missing() == []


def growing_in_vain(s):
    """Keys are to move to the fourth box, which is not fit for them yet."""
    assert s.boxes[3].call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") == b"+OK\r\n"
    s.set({**s.now, "s3": s.boxes[3]})
    s.waits_for("s3 may evict keys")


@pytest.mark.short_timeouts
def test_no_pool_gets_a_server_that_keys_move_to(world, plane):
    """Also not from a coordinator that has just begun, and looks at that pool first."""
    s = Store(world, plane)
    s.fill()
    growing_in_vain(s)
    s.agent.kill()
    plane.set_spec(spec("redis", [s.boxes[3]]), "a")
    s.agent.launch()
    wait_for(lambda: "whose keys are moving" in json.dumps(plane.status("a")), scaled(25), "it to be refused")
    assert not plane.state("a")
    assert s.boxes[3].call("CONFIG", "SET", "maxmemory-policy", "noeviction") == b"+OK\r\n"
    s.wait_end()
    assert s.missing() == []


@pytest.mark.short_timeouts
def test_no_keys_move_to_a_server_of_a_pool_that_is_back(world, plane):
    """A backup of the tree was restored, and it has a pool that had been removed."""
    s = Store(world, plane)
    s.fill()
    plane.set_spec(spec("redis", [s.boxes[3]]), "a")
    plane.wait_status("ok", "a")
    ring = plane.state("a")["ring"]
    backup = {path: plane.raw(path) for path in ("pools/a/spec", "pools/a/state", f"pools/a/rings/{ring}",
                                                 f"pools/a/policies/{plane.state('a').get('policy')}")}
    plane.delete_tree("pools/a")
    assert s.boxes[3].call("FLUSHALL") == b"+OK\r\n"
    growing_in_vain(s)
    s.agent.kill()
    for path, data in backup.items():
        if data:
            plane.put(path, data)
    s.agent.launch()
    assert s.boxes[3].call("CONFIG", "SET", "maxmemory-policy", "noeviction") == b"+OK\r\n"
    wait_for(lambda: "is used by pool a, too" in json.dumps(plane.status()), scaled(25), "the status to say it")
    assert s.transition()["phase"] == "prepare"
    plane.delete_tree("pools/a")
    s.wait_end()
    assert s.missing() == []


@pytest.mark.short_timeouts
def test_another_pool_that_begins_to_change_raises_no_alarm(world, plane):
    """Until its next ring is read, it might have any server of the store."""
    s, caches = Store(world, plane), world.memcached(2)
    s.boxes[3].kill()
    s.set({**s.now, "s3": s.boxes[3]})
    s.waits_for("s3")
    plane.set_spec(spec("memcached", caches[:1], transition="two_ring"), "other")
    plane.wait_status("ok", "other")
    plane.set_spec(spec("memcached", caches, transition="two_ring"), "other")
    wait_for(lambda: (plane.state("other").get("transition") or {}).get("phase") == "dual", scaled(20), "dual")
    assert "is used by pool" not in s.agent.log()


def test_the_label_of_another_pool_stays(world, plane):
    s = Store(world, plane)
    other = {"cluster": plane.lineage, "pool": "other", "server": "x", "epoch": 1, "step": 1, "ring": "a" * 16}
    plane.put("pools/other/spec", b"")
    text = json.dumps(other)
    assert s.boxes[3].call("SET", "twinring:label", text) == b"+OK\r\n"
    s.set({**s.now, "s3": s.boxes[3]})
    s.waits_for("s3: it belongs to pool other of this fleet")
    assert s.label(s.boxes[3]) == other
    assert s.boxes[3].call("DEL", "twinring:label") == b":1\r\n"
    s.wait_end()


@pytest.mark.parametrize("way_out", ["abort", "delete the label"])
def test_a_new_server_of_another_cluster_does_not_stop_the_store(world, plane, way_out):
    """By mistake it is a server of staging, where the store has the same name."""
    s = Store(world, plane)
    s.fill()
    theirs = {**s.label(s.boxes[0]), "cluster": "staging", "ring": "0123456789abcdef"}
    s.boxes[3].call("SET", "twinring:label", json.dumps(theirs))
    s.set({**s.now, "s3": s.boxes[3]})
    s.waits_for("of another fleet")
    wait_for(lambda: "s3 is not served" in s.proxy.log(), scaled(10), "the proxy to read the label")
    assert s.missing() == [] and s.label(s.boxes[3]) == theirs
    if way_out == "abort":
        s.wish("abort")
    else:
        s.boxes[3].call("DEL", "twinring:label")
    wait_for(lambda: not s.transition(), scaled(30), "the end of the change")
    wait_for(lambda: s.missing() == [], scaled(5), "all keys")


def test_a_new_server_keeps_nothing_that_others_have(world, plane):
    """It was a replica once, and has old copies of all keys: also of those that do not move to it."""
    s = Store(world, plane)
    s.fill()
    for i in range(KEYS):
        assert s.boxes[3].call("SET", f"k{i}", "old copy") == b"+OK\r\n"
    s.set({**s.now, "s3": s.boxes[3]})
    s.wait_end()
    assert s.missing() == []
    on = [{k for k in range(KEYS) if box.call("EXISTS", f"k{k}") == b":1\r\n"} for box in s.boxes]
    assert sum(map(len, on)) == KEYS and on[3]


def test_keys_that_only_the_new_server_has_are_deleted_by_a_word(world, plane):
    s = Store(world, plane)
    s.fill()
    new = s.boxes[3]
    for i in range(100):
        assert new.call("SET", f"stray{i}", "x") == b"+OK\r\n"
    s.set({**s.now, "s3": new})
    s.waits_for("stray")
    assert s.transition()["phase"] == "prepare" and new.call("EXISTS", "stray0", "stray99") == b":2\r\n"
    s.wish("discard", "s3")
    s.wait_end()
    assert s.missing() == []
    with s.proxy.raw() as c:
        assert all(c.resp("GET", f"stray{i}") == b"$-1\r\n" for i in range(100))


def test_a_cache_that_evicts_the_mark_gets_it_again(world, plane):
    boxes = world.redis(3)
    options = {"mode": "cache", "transition": "two_ring", "moving": {"keys_per_s": 30}}
    plane.set_spec(spec("redis", boxes[:2], **options))
    proxy = plane.proxy(plane.agent())
    plane.wait_status("ok")
    with proxy.raw() as c:
        for i in range(KEYS):
            assert c.resp("SET", f"k{i}", "v") == b"+OK\r\n"
    plane.set_spec(spec("redis", boxes, **options))
    wait_for(lambda: (plane.state().get("transition") or {}).get("phase") == "dual", scaled(20), "dual")
    mark = plane.state()["transition"]["mark"]
    for b in boxes:
        assert b.call("DEL", "twinring:epoch") == b":1\r\n"
    for b in boxes:
        wait_for(lambda b=b: b.call("GET", "twinring:epoch").endswith(f"\r\n{mark}\r\n".encode()), 10, "the mark")
    assert not plane.state()["transition"]["paused"]
    plane.wait_status("ok", seconds=scaled(60))
