"""Notes of missed changes outlive reloads, upgrades, restarts and, with a folder, crashes."""

import os
import signal
import time

import pytest

from harness.clients.wire import command
from harness.env import wait_for
from harness.pools.gutter import Client, GutterSite
from harness.pools.proxy_walk import Walk
from harness.processes.proxy import pool
from harness.processes.successor import reaper, take_over  # noqa: F401

both = pytest.mark.parametrize("protocol", ["memcached", "redis"])


def missed(world, protocol, **kw):
    """A server that has missed the deletes of the returned keys. It has one more key."""
    site = GutterSite(world, protocol)
    site.start(**kw)
    long_prefix = b"k" * (3000 if protocol == "redis" else 240)
    site.kept, *keys = site.keys(0, 30) + site.keys(0, 3, long_prefix)
    site.client().set_all([site.kept, *keys], b"old")
    site.cut(0)
    site.client().delete_all(keys)
    return site, keys


def check_deleted(site, keys):
    direct = site.direct(0)
    assert direct.values(keys) == {b"old"}
    site.mend(0)
    wait_for(lambda: direct.values(keys) == {None}, 30, "the deletes")
    assert direct.get(site.kept) == b"old"


def reload(site, relays, **options):
    before = site.proxy.metric("twinring_worker_snapshots_total")
    site.proxy.write_config({"p": pool(site.protocol, relays, **{**site.options, **options})})
    site.proxy.signal(signal.SIGHUP)
    wait_for(lambda: site.proxy.metric("twinring_worker_snapshots_total") > before, 10,
             "the reload")


@both
def test_notes_are_sent_when_the_option_has_become_0(world, protocol):
    site, keys = missed(world, protocol)
    reload(site, site.relays[site.proxy], gutter_ms=0)
    check_deleted(site, keys)


@both
def test_a_note_follows_its_key_to_another_server(world, protocol):
    site, keys = missed(world, protocol)
    site.direct(1).set_all(keys, b"old")  # as a move would have left it
    site.direct(2).set_all(keys, b"old")
    site.cut(2)
    reload(site, site.relays[site.proxy][1:], names=["s1", "s2"])
    wait_for(lambda: site.proxy.metric("twinring_server_waiting_deletes", server="s2"), 10, "s2")
    site.mend(2)
    wait_for(lambda: site.proxy.metric("twinring_server_tko_workers") == 0, 10, "s2")
    assert site.client().values(keys) == {None}
    site.wait_calm()


@both
def test_notes_pass_to_the_new_process(world, protocol):
    site, keys = missed(world, protocol)
    take_over(world, site.proxy)
    take_over(world, site.proxy)
    check_deleted(site, keys)


@both
def test_a_missed_flush_passes_to_the_new_process(world, protocol):
    site, keys = missed(world, protocol)
    assert site.client().flush()
    take_over(world, site.proxy)
    site.mend(0)
    wait_for(lambda: site.direct(0).get(site.kept) is None, 30, "the flush")


@both
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_with_a_folder_notes_outlive_their_process(world, protocol, end):
    folder = world.dir / "spool"
    site, keys = missed(world, protocol, proxy_options={"spool": str(folder)})
    getattr(site.proxy, end)()
    left, = folder.glob("*.notes")
    with open(left, "ab") as f:
        f.write(b"\0\0\1")  # a crash of the host may cut a record
    site.proxy.launch()
    check_deleted(site, keys)
    wait_for(lambda: not os.listdir(folder), 10, "the file to go")


def folder_of(proxy):
    return proxy.control_path.with_suffix(".sock.topology.pending")


def saved_bytes(proxy):
    return b"".join(file.read_bytes() for file in folder_of(proxy).iterdir())


@both
def test_a_failing_disk_gives_errors_and_the_deletes_stay_in_memory(world, protocol):
    site = GutterSite(world, protocol)
    site.start()
    client = site.client()
    site.kept, *keys = site.keys(0, 3)
    client.set_all([site.kept, *keys], b"old")
    folder_of(site.proxy).write_text("in the way")
    site.cut(0)
    for key in keys:
        reply = client.raw.send(client.setting(key, b"new")).line()
        assert reply.startswith((b"-", b"SERVER_ERROR")), reply
    assert client.get(site.kept) is None
    assert "pending deletes cannot be saved" in site.proxy.log()
    folder_of(site.proxy).unlink()
    client.set_all(keys[:1], b"new")
    assert keys[0] in saved_bytes(site.proxy)
    check_deleted(site, keys)


def test_a_killed_proxy_repeats_no_delete_for_a_server_that_is_back(world):
    site, keys = missed(world, "memcached")
    others, client = site.keys(1, 5, b"other"), site.client()
    site.cut(1)
    client.delete_all(others)
    file, = folder_of(site.proxy).iterdir()
    site.mend(1)
    wait_for(lambda: not file.exists(), 30, "a new file")
    client.set_all(others, b"new")
    site.proxy.kill()
    site.proxy.launch()
    check_deleted(site, keys)
    assert site.client().values(others) == {b"new"}


@both
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_without_an_agent_saved_deletes_are_taken_at_any_age(world, protocol, end):
    site, keys = missed(world, protocol)
    getattr(site.proxy, end)()
    saved, = folder_of(site.proxy).iterdir()
    os.utime(saved, (1e9, 1e9))
    site.proxy.launch()
    assert not saved.exists()
    check_deleted(site, keys)


def test_a_silent_redis_does_not_delay_the_start(world):
    site = GutterSite(world, "redis", timeout_ms=5000, gutter_on_hangup=True)
    site.servers[0].pause()
    assert not site.start().metric("twinring_server_connects_total")


def test_a_proxy_that_stops_in_a_short_stall_leaves_no_pending_delete(world):
    """If its pod is replaced, a pending delete would cost all keys of the server."""
    site = GutterSite(world, "redis", timeout_ms=600000, gutter_on_hangup=True)
    proxy = site.start(proxy_options={"shutdown_timeout_ms": 600000})
    keys, client = site.keys(0, 1), site.client()
    client.set_all(keys, b"old")
    site.relays[proxy][0].up.stall()
    client.raw.send(command("DEL", keys[0]))
    wait_for(lambda: proxy.metric("twinring_server_out_queue"), 20, "the request")
    proxy.signal(signal.SIGTERM)
    time.sleep(1.5)
    site.relays[proxy][0].up.flow()
    assert client.raw.line() == b":1\r\n"
    proxy.wait(30)
    assert not list(proxy.control_path.parent.glob("*.pending/*"))


def test_the_log_says_that_notes_are_lost_if_they_cannot_be_saved(world):
    site = GutterSite(world, "memcached")
    site.start(proxy_options={"saved_topology": str(world.dir / "absent/topology")})
    keys, client = site.keys(0), site.client()
    site.cut(0)
    assert all(client.raw.mc(b"delete %s\r\n" % key).startswith(b"SERVER_ERROR") for key in keys)
    site.proxy.stop()
    assert f"{len(keys)} pending deletes are lost" in site.proxy.log()


def test_the_file_does_not_grow_with_notes_that_have_ended(world):
    folder = world.dir / "spool"
    site, keys = missed(world, "redis", proxy_options={"spool": str(folder)})
    # The notes of copies at s0 would not end, so these keys have s2 as their gutter server.
    many = site.keys(1, 1500, b"m" * 3000)
    without_s1 = world.proxy({"p": {**pool("redis", site.servers), "servers": [
        f"{s.text}:1 s{i}" for i, s in enumerate(site.servers) if i != 1]}})
    many = [key for key, name in without_s1.where("p", many).items() if name == b"s2"]
    assert sum(map(len, many)) > 1500000
    site.cut(1)
    site.client().delete_all(many)
    bound = 2**20 + 30000  # FILE_SLACK_BYTES, and twice the notes of s0
    assert sum(f.stat().st_size for f in folder.glob("*.notes")) > bound
    site.mend(1)
    wait_for(lambda: [f.stat().st_size < bound for f in folder.glob("*.notes")] == [True], 30,
             "a short file")
    site.proxy.kill()
    site.proxy.launch()
    check_deleted(site, keys)


def test_a_delete_that_the_server_refuses_is_repeated(world):
    site = GutterSite(world, "redis")
    site.start()
    (key, other), c = site.keys(0, 2), site.client()
    c.set_all([key, other], b"old")
    site.servers[0].call("CONFIG", "SET", "min-replicas-to-write", 1)
    assert c.raw.resp("DEL", key).startswith(b"-NOREPLICAS")
    assert c.raw.resp("SET", other, "new").startswith(b"-NOREPLICAS")
    assert c.get(key) is None and c.get(other) == b"old"
    wait_for(lambda: site.proxy.metric("twinring_server_keeps_old_values"), 30, "the gauge")
    with site.proxy.control() as control:
        control.call("health.subscribe", troubled=True)
        figures = control.wait_event("health")["pools"]["p"]["s0"]
    assert (figures["notes"], figures["notes_lost"], "away" in figures) == (1, True, False)
    site.servers[0].call("CONFIG", "SET", "min-replicas-to-write", 0)
    site.wait_calm()
    assert site.direct(0).get(key) is None
    assert site.proxy.metric("twinring_server_keeps_old_values") == 0


def test_notes_that_have_no_room_are_told(world):
    site = GutterSite(world, "redis", hash_tag="{}")
    site.start()
    tag, = site.keys(0, 1)
    site.cut(0)
    c = site.client()
    for i in range(70):
        assert c.raw.send(command("DEL", b"{%s}%d" % (tag, i) + b"k" * 2**20)).line() == b":0\r\n"
    assert site.proxy.metric("twinring_pool_kept_deletes_total") == 63
    assert site.proxy.metric("twinring_pool_lost_deletes_total") > 0
    wait_for(lambda: site.proxy.metric("twinring_server_keeps_old_values"), 10, "the gauge")
    assert "keeps stale values" in site.proxy.log()


@both
def test_a_set_that_a_ring_change_refuses_is_noted_but_a_lock_or_a_counter_stays(world, protocol):
    walk = Walk(world, protocol, gutter_ms=60000)
    walk.push("prepare")
    value, lock, counter = keys = walk.keys(True, 3)
    c = world.add(Client(walk.proxy.raw(), protocol))
    c.set_all(keys, b"1")
    walk.push("hold", hold_park_ms=100)
    if protocol == "redis":
        writes = command("SET", lock, 2, "NX"), command("INCR", counter)
    else:
        writes = b"add %s 0 0 1\r\n2\r\n" % lock, b"incr %s 1\r\n" % counter
    for write in *writes, c.setting(value, b"2"):
        reply = c.raw.send(write).line()
        assert reply.startswith((b"-TRYAGAIN ", b"SERVER_ERROR ", b"NOT_STORED"))
    walk.push("prepare")
    wait_for(lambda: c.get(value) is None, 30, "the delete")
    assert c.values([lock, counter]) == {b"1"}


def test_a_server_that_only_has_old_copies_is_not_reported_as_one_with_notes(world):
    site = GutterSite(world, "memcached", servers=2)
    site.start()
    keys, c = site.keys(0), site.client()
    site.cut(0)
    c.set_all(keys, b"copy")
    site.cut(1)
    site.mend(0)
    wait_for(lambda: site.proxy.metric("twinring_server_waiting_copy_deletes", server="s1")
             == len(keys), 30, "the notes of the copies")
    assert site.proxy.metric("twinring_server_waiting_deletes", server="s1") == 0


@both
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_with_a_folder_a_restart_in_one_break_leaves_no_copy_for_the_next(world, protocol, end):
    site = GutterSite(world, protocol, gutter_ms=3600000)
    site.start(proxy_options={"spool": str(world.dir / "spool")})
    keys = site.keys(0)
    site.cut(0)
    site.client().set_all(keys, b"first break")
    assert len(site.all_copies()) == len(keys)
    getattr(site.proxy, end)()
    site.proxy.launch()
    site.mend(0)
    wait_for(lambda: site.all_copies() == [], 30, "the copies to go")


@both
def test_an_upgrade_in_one_break_leaves_no_copy_for_the_next(world, protocol):
    site = GutterSite(world, protocol)
    site.start()
    keys = site.keys(0)
    site.cut(0)
    site.client().set_all(keys, b"first break")
    assert len(site.all_copies()) == len(keys)
    take_over(world, site.proxy)
    site.mend(0)
    wait_for(lambda: site.all_copies() == [], 30, "the copies to go")


def test_a_dead_server_leaves_room_for_the_notes_of_another(world):
    site = GutterSite(world, "redis", hash_tag="{}")
    site.start()
    tag, = site.keys(0, 1)
    keys = [b"{%s}%d" % (site.keys(1, 1)[0], i) + b"k" * 2**20 for i in range(3)]
    c = site.client()
    c.set_all(keys, b"old")
    site.cut(0)
    for i in range(70):
        c.delete_all([b"{%s}%d" % (tag, i) + b"k" * 2**20])
    site.cut(1)
    c.delete_all(keys)
    site.mend(1)
    wait_for(lambda: site.servers[1].call("DBSIZE") == b":0\r\n", 30, "the deletes")
    assert not site.proxy.metric("twinring_server_keeps_old_values", server="s1")
