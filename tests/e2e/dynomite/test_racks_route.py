"""Racks and sites in our own format and in ZooKeeper: pools with `rack`, below a RacksRoute."""

import json
import signal

import pytest

from harness.clients.wire import bulk, decode
from harness.env import wait_for
from harness.pools.racks import Fleet, Racks
from harness.processes.ctl import RunningCtl, ctl, ctl_json
from harness.processes.proxy import Proxy

OK = b"+OK\r\n"
QUICK = ("--settle-ms", 100)
KEYS = [b"k%d" % i for i in range(100)]


def lone_proxy(world, pools, route, **place):
    name = world.name("proxy")
    path = world.dir / f"{name}.yml"
    path.write_text(json.dumps({
        "proxy": {"threads": 1, "stats": "127.0.0.1:0", "metrics": "127.0.0.1:0", **place},
        "listeners": [{"listen": "127.0.0.1:0", "route": "main"}],
        "pools": pools, "routes": {"main": route}}))
    return world.add(Proxy(world.dir, name, {"main": None}, config_path=path)).launch()


def test_each_proxy_prefers_its_rack_and_then_its_site(world):
    racks = Racks(world, {("east", "a"): 1, ("west", "a"): 1, ("west", "b"): 1})
    for name, (store,) in racks.stores.items():
        store.call("SET", "k", name)
    filling = racks.pools()
    filling["west-b"]["filling"] = True
    for pools, place, expected in [(racks.pools(), {"site": "west", "rack": "a"}, b"west-a"),
                                   (racks.pools(), {"rack": "b"}, b"west-b"),
                                   (filling, {"site": "west", "rack": "b"}, b"west-a")]:
        proxy = lone_proxy(world, pools, racks.route(), **place)
        with proxy.raw() as c:
            assert c.resp("GET", "k") == bulk(expected)
            assert decode(c.resp("MGET", "k", "k")) == [expected] * 2
            assert c.resp("SET", "all", expected) == OK
            assert c.resp("SPOP", "set").startswith(b"-ERR")
        wait_for(lambda e=expected: racks.stored(b"all") == [e] * 3, 10, "all copies")
    result = ctl_json("copies", "repair", proxy.config_path, "--from", "a", *QUICK)
    assert (result["from"], result["repaired"]) == ("west/a", 1)
    assert racks.stored(b"k") == [b"west-a"] * 3


def test_pools_that_share_out_keys_are_not_taken_for_copies(world):
    pool = {"protocol": "redis", "distribution": "dynomite",
            "servers": [{"host": "127.0.0.1", "port": 1, "token": 0}]}
    path = world.dir / "split.yml"
    path.write_text(json.dumps({
        "listeners": [{"listen": "127.0.0.1:0", "route": "main"}], "pools": {"a": pool, "b": pool},
        "routes": {"main": {"type": "PrefixSelectorRoute", "policies": {"a:": "PoolRoute|a"},
                            "wildcard": "PoolRoute|b"}}}))
    assert "not replicas of each other" in ctl("copies", "repair", path, "--from", "a",
                                               expect=3).stderr


def test_agents_find_a_dead_node_and_a_repair_fills_it(world, plane):
    racks = Racks(world, {("east", "a"): 1, ("east", "b"): 2, ("west", "a"): 1})
    fleet = Fleet(world, plane, racks, "DC_ONE", [("east", "b")], heal=False)
    values = [bulk(key) for key in KEYS]

    def reads():
        with fleet.proxies[0].raw() as c:
            return c.resp_all([("GET", key) for key in KEYS])
    with fleet.proxies[0].raw() as c:
        assert set(c.resp_all([("SET", key, key) for key in KEYS])) == {OK}
    wait_for(lambda: racks.stored(KEYS[-1]) == [KEYS[-1]] * 3, 10, "all copies")

    dead = racks.stores["east-b"][1]
    fleet.ctl("pool", "set", "east-b", "health.probe=redis", "pins.n0=in", "--wait")
    dead.kill()
    wait_for(lambda: plane.ejected("east-b") == {"n1"}, 30, "the nanny to find it")
    assert fleet.rack_line("east-b") == "1 of 2 in part" and reads() == values
    assert "its keys work only if other racks suffice" in fleet.ctl("status").stdout
    assert "is ejected" in fleet.ctl("copies", "compare", expect=1).stderr

    dead.restart()
    wait_for(lambda: not any(map(plane.ejected, racks.stores)), 60, "the node to return")
    fleet.ctl("pool", "set", "east-b", "pins.n1=in", "--wait")
    slow = RunningCtl(world, *fleet.source, "copies", "repair", "main", "--from", "east/a", *QUICK,
                      "--keys-per-s", 1)
    wait_for(lambda: "pass 1: " in slow.said(), 30, "progress")
    assert fleet.rack_line("east-b").endswith("being filled: not read") and reads() == values
    slow.popen.send_signal(signal.SIGTERM)
    assert slow.exit_code() == 1
    result = ctl_json(*fleet.source, "copies", "repair", "--from", "east/a", *QUICK)
    assert result["differ"] == 0 and all(racks.stored(key) == [key] * 3 for key in KEYS)
    pool = next(p for p in ctl_json(*fleet.source, "status")["pools"] if p["pool"] == "east-b")
    assert (pool["site"], pool["rack"], pool["filling"]) == ("east", "b", False)


@pytest.mark.slow
def test_a_rack_grows_while_the_others_serve(world, plane):
    racks = Racks(world, {("east", "a"): 1, ("east", "b"): 1, ("east", "c"): 2, ("west", "a"): 1})
    fleet = Fleet(world, plane, racks, "DC_QUORUM", [("east", "a"), ("west", "a")])
    with fleet.proxies[0].raw() as c:
        assert set(c.resp_all([("SET", key, key) for key in KEYS])) == {OK}
        new = world.redis()[0]
        fleet.ctl("pool", "set", "east-b", "moving.keys_per_s=20", "--wait")
        growing = RunningCtl(world, *fleet.source, "expand", "east-b", new.text, "n1", "--wait")
        wait_for(lambda: plane.state("east-b").get("transition"), 30, "the transition")
        count = 0
        while growing.alive() and count < 100_000:
            key = KEYS[count % len(KEYS)]
            assert c.resp("GET", key) == bulk(key) and c.resp("SET", key, key) == OK
            count += 1
    assert growing.exit_code() == 0 and decode(new.call("KEYS", "k*"))
    assert ctl_json(*fleet.source, "copies", "compare", "--check", *QUICK)["keys"] == len(KEYS)
    racks.stores["west-a"][0].call("SET", "k1", "west")
    with fleet.proxies[1].raw() as c:
        assert c.resp("GET", "k1") == bulk(b"west")


@pytest.mark.slow
def test_a_rack_is_added_as_the_manual_says(world, plane):
    racks = Racks(world, {("east", "a"): 1, ("east", "b"): 1, ("east", "c"): 2})
    new = racks.pools()["east-c"]
    late = racks.stores.pop("east-c")
    fleet = Fleet(world, plane, racks, "DC_ONE", [("east", "c")])
    with fleet.proxies[0].raw() as c:
        assert set(c.resp_all([("SET", key, key) for key in KEYS])) == {OK}
    racks.stores["east-c"] = late
    (world.dir / "c.yml").write_text(json.dumps({**new, "mode": "storage", "filling": True}))
    (world.dir / "routes.yml").write_text(json.dumps({"main": racks.route()}))
    fleet.ctl("pool", "add", "east-c", "--from", world.dir / "c.yml")
    plane.wait_status("ok", "east-c", 30)
    fleet.ctl("route", "set", world.dir / "routes.yml")
    wait_for(lambda: "east-c" in json.dumps(fleet.proxies[0].shown()["routes"]), 30, "the route")
    with fleet.proxies[0].raw() as c:
        assert c.resp_all([("GET", key) for key in KEYS]) == [bulk(key) for key in KEYS]
    fleet.ctl("copies", "repair", "--from", "a", *QUICK)
    assert fleet.rack_line("east-c") == "2 of 2 in use"
    assert all(racks.stored(key) == [key] * 3 for key in KEYS)


@pytest.mark.slow
def test_memcached_racks_in_the_tree(world, plane):
    racks = Racks(world, {("east", "a"): 1, ("east", "b"): 2}, "memcached")
    fleet = Fleet(world, plane, racks, "DC_ONE", [("east", "b")])
    with racks.stores["east-a"][0].raw() as c:
        for key in KEYS:
            c.mc_set(key, key)
    result = ctl_json(*fleet.source, "copies", "repair", "east-a", "--from", "a", *QUICK)
    assert result["repaired"] == len(KEYS) and len(result["filled"]) == 2
    racks.stores["east-a"][0].flush()
    with fleet.proxies[0].raw() as c:
        assert [c.mc_get(key) for key in KEYS] == KEYS


def test_status_shows_what_a_rack_lacks_until_it_is_healed(world, plane):
    racks = Racks(world, {("east", "a"): 1, ("east", "b"): 1})
    fleet = Fleet(world, plane, racks, "DC_ONE", [("east", "a")])
    behind = racks.stores["east-b"][0]
    assert behind.call("ACL", "SETUSER", "default", "-set", "-eval", "-evalsha") == OK
    with fleet.proxies[0].raw() as c:
        assert set(c.resp_all([("SET", key, key) for key in KEYS])) == {OK}
    wait_for(lambda: fleet.rack_line("east-b") == "1 of 1 in use; is missing 100 keys", 60,
             "the status")
    assert "has missed writes of 100 keys" in fleet.ctl("status").stdout
    behind.call("ACL", "SETUSER", "default", "+@all")
    wait_for(lambda: fleet.rack_line("east-b") == "1 of 1 in use", 60, "the rack to be whole")
    assert all(racks.stored(key) == [key] * 2 for key in KEYS)


@pytest.mark.slow
@pytest.mark.parametrize("changed", ["east-a", "east-b"])
def test_a_rack_heals_after_a_ring_has_changed(world, plane, changed):
    racks = Racks(world, {("east", "a"): 1, ("east", "b"): 1})
    fleet = Fleet(world, plane, racks, "DC_ONE", [("east", "a")])
    behind, new = racks.stores["east-b"][0], world.redis()[0]
    behind.call("ACL", "SETUSER", "default", "-append", "-eval", "-evalsha")
    with fleet.proxies[0].raw() as c:
        c.resp_all([("APPEND", key, key) for key in KEYS])
    wait_for(lambda: "is missing 100 keys" in fleet.rack_line("east-b"), 60, "the notes")
    if changed == "east-b":
        behind.call("ACL", "SETUSER", "default", "+@all")
    fleet.ctl("expand", changed, new.text, "n1", "--wait")
    behind.call("ACL", "SETUSER", "default", "+@all")
    wait_for(lambda: "is missing" not in fleet.rack_line("east-b"), 60, "the rack to be whole")
    assert ctl_json(*fleet.source, "copies", "compare", "--check", *QUICK)["keys"] == len(KEYS)


def test_busy_keys_heal_after_the_rack_with_their_notes_has_grown(world, plane):
    racks = Racks(world, {("east", "a"): 1, ("east", "b"): 1})
    fleet = Fleet(world, plane, racks, "DC_ONE", [("east", "a")])
    (holder,), (behind,), keys = racks.stores["east-a"], racks.stores["east-b"], KEYS[:12]
    behind.call("ACL", "SETUSER", "default", "-append", "-eval", "-evalsha")
    c, new = world.add(fleet.proxies[0].raw()), world.redis()[0]
    c.resp_all([("APPEND", key, "1") for key in keys])
    wait_for(lambda: "is missing 12 keys" in fleet.rack_line("east-b"), 60, "the notes")
    fleet.ctl("expand", "east-a", new.text, "n1", "--wait")
    assert decode(new.call("KEYS", "k*"))

    def is_reported():
        c.resp_all([("INCR", key) for key in keys])
        return not any(decode(s.call("KEYS", "twinring:lacks/*")) for s in (holder, new, behind))
    assert not is_reported()
    behind.call("ACL", "SETUSER", "default", "+@all")
    wait_for(is_reported, 30, "the last note to go", every=0.01)
    values = c.resp_all([("GET", key) for key in keys])
    wait_for(lambda: [behind.call("GET", key) for key in keys] == values, 60, "equal copies")
