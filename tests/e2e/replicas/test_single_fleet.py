"""What twinringctl and the coordinator allow a pool with `distribution: single`."""

import json

import pytest

from harness.clients.wire import bulk, decode
from harness.env import wait_for
from harness.pools.promotions import Fleet, label
from harness.processes.agent import spec
from harness.processes.ctl import ctl
from harness.processes.modules import module_options
from harness.processes.sentinels import Sentinel, copies, entry, wait_primary

OK = b"+OK\r\n"
ADVICE = "`twinringctl replica add`, then `twinringctl promote`"
SHARED = "cannot both use server"
FAILED, REFUSED = 1, 3


def call_in(redis, database, *words):
    """`redis` may also be a proxy."""
    def answered():
        with redis.raw() as c:
            return c.resp_all([("SELECT", database), words])
    selected, reply = wait_for(answered, 20, "the server's reply")
    assert selected == OK
    return reply


def wait_reply(proxy, reply, *words, pool="p"):
    def is_there():
        with proxy.raw(pool) as c:
            assert c.resp(*words) == reply
        return True
    wait_for(is_there, 30, f"{words[0]} through the proxy")


def refusal(fleet, *words):
    """What a command says that has to leave the specs as they are."""
    def specs():
        return {name: fleet.plane.raw(f"pools/{name}/spec") for name in fleet.plane.names("pools")}
    before = specs()
    said = fleet.operate(*words, expect=REFUSED).stderr
    assert specs() == before
    return said


def rejection(plane, pool="p"):
    return plane.wait_status("rejected", pool, seconds=30)["rejected"]["why"]


def distribution(plane):
    return plane.read(f"pools/p/rings/{plane.state()['ring']}")["pool"]["distribution"]


def single_fleet(world, plane, count=2, **options):
    return Fleet(world, plane, copies=count, distribution="single", **options).start()


def storage(servers, **options):
    return {**spec("redis", []), "mode": "storage", "transition": "two_ring", "servers": servers,
            **options}


def named(name, redis):
    return {"name": name, "host": redis.host, "port": redis.port}


# --- a new pool ----------------------------------------------------------------------------------

def test_pool_add_makes_a_storage_pool_without_a_gutter(world, plane):
    redis, = world.redis(1)
    words = ["--source", plane.source, "pool", "add", "p", "protocol=redis", "distribution=single",
             f"servers=['{redis.text}']"]
    assert "'mode' must be storage" in ctl(*words, "mode=cache", expect=REFUSED).stderr
    assert ctl(*words).stderr == ""
    plane.agent()
    plane.wait_status("ok", seconds=30)
    policy = plane.read(f"pools/p/policies/{plane.state()['policy']}")
    assert (policy["mode"], policy["on_rejoin"]) == ("storage", "keep")
    assert b"gutter" not in plane.raw("pools/p/spec")
    wait_for(lambda: label(redis).get("pool") == "p", 20, "the label")


# --- its server ----------------------------------------------------------------------------------

@pytest.mark.parametrize("count", [1, 2])
def test_no_edit_gives_it_another_server(world, plane, count):
    fleet = single_fleet(world, plane, count)
    other, = world.redis(1)
    ring, file = plane.state()["ring"], world.dir / "spec.json"
    for words in (["expand", "p", other.text, "s1"],
                  ["replace", "p", "s0", other.text],
                  ["replace", "p", "s0", other.text, "--has-data", "--lose-keys"],
                  ["server", "rename", "p", "s0", "s1"],
                  ["pool", "set", "p", "servers=", "dns.host=redis.test", "dns.port=6379"]):
        assert ADVICE in refusal(fleet, *words), words
    two = [fleet.entry("s0"), named("s1", other)]
    for edit in ({"servers": two},
                 {"servers": two, "distribution": "ketama"},
                 {"servers": [named("s1", other)], "confirm_shrink_to": 1},
                 {"servers": [named("s0", other)], "has_data": {"s0": other.text}},
                 {"servers": [named("s0", other)], "transition": "instant",
                  "confirm_loss": plane.state()["epoch"]}):
        doc = {**storage([]), **fleet.options, **edit}
        file.write_text(json.dumps(doc))
        assert ADVICE in refusal(fleet, "pool", "apply", "p", "--from", file, "--lose-keys"), edit
        plane.set_spec(doc)
        assert ADVICE in rejection(plane), edit
        fleet.write_spec()
        plane.wait_status("ok", seconds=30)
    assert plane.state()["ring"] == ring and other.call("DBSIZE") == b":0\r\n"


def test_replica_add_and_promote_move_all_databases(world, plane):
    fleet = single_fleet(world, plane, 1).write()
    old, new = fleet.copies["s0"][0], fleet.unstarted_redis().launch()
    assert call_in(fleet.proxy, 7, "SET", "job", "waiting") == OK
    assert call_in(new, 3, "SET", "other", "v") == OK
    assert "has 1 key and is not an instance" in refusal(fleet, "replica", "add", "p", "s0",
                                                         new.text)
    fleet.copies["s0"].append(new)
    fleet.write_spec()
    assert "are both masters with keys" in rejection(plane)
    fleet.operate("pool", "rollback", "p", "--wait")
    assert call_in(new, 3, "DEL", "other") == b":1\r\n"
    fleet.operate("replica", "add", "--wait", "p", "s0", new.text)
    fleet.operate("promote", "--wait", "p", "s0", new.text)
    fleet.operate("replica", "remove", "--wait", "p", "s0", old.text)
    fleet.check()
    old.kill()
    assert call_in(fleet.proxy, 7, "GET", "job") == bulk(b"waiting")
    assert not plane.decided("transition begun")


def test_a_primary_that_restarts_empty_overwrites_no_database(world, plane):
    fleet = single_fleet(world, plane)
    primary, (replica,) = fleet.primary(), fleet.replicas()
    assert call_in(primary, 9, "SET", "job", "waiting") == OK
    wait_for(lambda: call_in(replica, 9, "GET", "job") == bulk(b"waiting"), 20, "the replica's key")
    fleet.cut_power(primary)
    fleet.wait_promoted(primary)
    fleet.wait_whole()
    for copy in primary, replica:
        wait_for(lambda c=copy: call_in(c, 9, "GET", "job") == bulk(b"waiting"), 20, "the key")
        assert decode(copy.call("KEYS", "twinring:label")) == [b"twinring:label"]
        assert decode(call_in(copy, 9, "KEYS", "*")) == [b"job"]


def test_a_replica_with_fewer_databases_is_unfit(world, plane):
    fleet = Fleet(world, plane, copies=3)
    small = fleet.copies["s0"][2]
    small.kill()
    small.options += ["--databases", 4]
    small.launch()
    fleet.start()
    fleet.operate("pool", "set", "--wait", "p", "distribution=single")
    fleet.wait_problem(small, "has 4 databases, and the primary has 16")
    wait_for(lambda: small.text not in fleet.record()["followers"], 20, "the replica to be dropped")
    assert call_in(fleet.primary(), 9, "SET", "job", "waiting") == OK
    assert fleet.promote(small)["outcome"] == "refused"
    fleet.operate("replica", "remove", "--wait", "p", "s0", small.text)
    said = fleet.operate("replica", "add", "--wait", "p", "s0", small.text, expect=FAILED).stderr
    assert "has 4 databases" in said


def test_a_replica_without_a_module_of_the_primary_is_unfit(world, plane):
    fleet = Fleet(world, plane, copies=3)
    *equipped, bare = fleet.copies["s0"]
    for copy in equipped:
        copy.kill()
        copy.options += module_options(world.dir, "commands")
        copy.launch()
    fleet.start()
    fleet.operate("pool", "set", "--wait", "p", "distribution=single")
    fleet.wait_problem(bare, "does not have the primary's module")
    wait_for(lambda: bare.text not in fleet.record()["followers"], 20, "the replica to be dropped")
    assert fleet.promote(bare)["outcome"] == "refused"
    old = fleet.primary()
    old.kill()
    fleet.wait_promoted(old)
    assert fleet.primary() is equipped[1]


def test_the_cost_of_an_edit_counts_all_databases(world, plane):
    fleet = single_fleet(world, plane, 1)
    redis, (other,) = fleet.copies["s0"][0], world.redis(1)
    wait_for(lambda: label(redis), 20, "the label")
    assert call_in(redis, 2, "MSET", *[f"k{i // 2}" for i in range(198)]) == OK
    plane.set_spec(storage([named("s0", other)]), "q")
    plane.wait_status("ok", "q", seconds=30)
    file = world.dir / "routes.json"
    file.write_text(json.dumps({"main": "PoolRoute|p"}))
    fleet.operate("route", "set", file)
    file.write_text(json.dumps({"main": "PoolRoute|q"}))
    assert "about 100 keys" in refusal(fleet, "route", "set", file)


def test_status_does_not_advise_what_is_refused(world, plane):
    fleet = single_fleet(world, plane, 1)
    fleet.copies["s0"][0].kill()

    def advice():
        with fleet.proxy.raw() as c:
            assert c.resp("SET", "k", "v").startswith(b"-")
        said = fleet.operate("status", "p").stdout
        return "start it again" in said and said
    assert "twinringctl replace" not in wait_for(advice, 40, "advice in the status")


# --- other pools ---------------------------------------------------------------------------------

@pytest.mark.parametrize("database", [0, 3])
@pytest.mark.parametrize("second", ["single", "other"])
def test_the_second_pool_on_a_server_is_refused(world, plane, second, database):
    options = {"single": {"distribution": "single"},
               "other": {"redis_db": database, "mode": "cache"}}
    first = "other" if second == "single" else "single"
    fleet = Fleet(world, plane, copies=1, **options[first]).start()
    doc, file = storage([fleet.entry("s0")], **options[second]), world.dir / "spec.json"
    file.write_text(json.dumps(doc))
    assert SHARED in refusal(fleet, "pool", "add", "q", "--from", file)
    plane.set_spec(doc, "q")
    assert SHARED in rejection(plane, "q") and plane.state("q") is None
    fleet.operate("pool", "set", "--wait", "p", "timeout_ms=9000")


def test_of_two_specs_that_come_together_one_is_refused(world, plane):
    servers = [named("s0", world.redis(1)[0])]
    plane.set_spec(storage(servers, distribution="single"))
    plane.set_spec(storage(servers, redis_db=3), "q")
    plane.agent()
    wait_for(lambda: {plane.status(name).get("state") for name in "pq"} == {"ok", "rejected"}, 30,
             "one pool to be in force")
    assert [plane.state(name) for name in "pq"].count(None) == 1


def test_edits_do_not_bring_two_pools_together(world, plane):
    fleet = single_fleet(world, plane, promoted_by="agent")
    own, shared = world.redis(2)
    plane.set_spec(storage([named("s0", own)], redis_db=3), "q")
    plane.set_spec(storage([named("s0", shared)]), "r")
    plane.set_spec(storage([named("s0", shared)], redis_db=1), "s")
    for name in "qrs":
        plane.wait_status("ok", name, seconds=30)
    replica, = fleet.replicas()
    assert SHARED in refusal(fleet, "expand", "q", replica.text, "s1")
    assert SHARED in refusal(fleet, "pool", "set", "r", "distribution=single")
    plane.set_spec(storage([named("s0", own), named("s1", replica)], redis_db=3), "q")
    plane.set_spec(storage([named("s0", shared)], distribution="single"), "r")
    fleet.copies["s0"].append(own)
    fleet.write_spec()
    for name in "pqr":
        assert SHARED in rejection(plane, name)


# --- taking the option, and giving it up ---------------------------------------------------------

@pytest.mark.parametrize("count", [1, 2])
def test_a_pool_takes_the_option_in_place(world, plane, count):
    fleet = Fleet(world, plane, copies=count).start().write()
    primary = fleet.copies["s0"][0]
    before = wait_for(lambda: label(primary), 20, "the label"), fleet.record().get("term")
    for value in ("single", "ketama", "single"):
        fleet.operate("pool", "set", "--wait", "p", f"distribution={value}")
        with fleet.proxy.raw() as c:
            assert (c.resp("SELECT", 1) == OK) == (value == "single")
        fleet.wait_writes()
    assert call_in(fleet.proxy, 1, "SET", "job", "waiting") == OK
    fleet.check()
    assert not fleet.writers["s0"].errors and not plane.decided("transition begun")
    assert (label(primary)["ring"], fleet.record().get("term")) == (before[0]["ring"], before[1])
    fleet.agents[0].kill()
    fleet.proxy.stop()
    fleet.agents[0].options["source"] = f"file:{world.dir / 'lost'}"
    fleet.agents[0].launch()
    fleet.proxy.launch()
    wait_for(lambda: call_in(fleet.proxy, 1, "GET", "job") == bulk(b"waiting"), 30, "the key")
    wait_reply(fleet.proxy, b":1\r\n", "EXISTS", fleet.writers["s0"].key)


@pytest.mark.parametrize("options", [
    {"distribution": "modula", "hash": "md5"}, {"distribution": "ketama_rj", "hash": None},
    {"distribution": "random", "mode": "cache"},
    {"mode": "cache", "gutter_ms": None, "on_error": None}],
    ids=["modula", "ketama_rj", "random", "cache"])
def test_no_edit_of_the_hashing_begins_a_transition(world, plane, options):
    fleet = Fleet(world, plane, copies=1, **options).start()
    fleet.put(0, 20)
    for edit in (["distribution=single", "mode=storage"], ["hash=murmur", "hash_tag={}"],
                 ["distribution=modula", "hash=md5"]):
        said = fleet.operate("pool", "set", "--wait", "p", *edit).stderr
        assert "change their server" not in said
        wait_reply(fleet.proxy, bulk(b"7"), "GET", "k7")
    assert distribution(plane) == "modula" and not plane.decided("transition begun")


def test_a_pool_of_two_servers_shrinks_first(world, plane):
    fleet = Fleet(world, plane, servers=2, copies=1).start()
    fleet.put(0, 50)
    one = f"servers={json.dumps([fleet.entry('s0')])}"
    assert "servers first" in refusal(fleet, "pool", "set", "p", one, "distribution=single")
    del fleet.copies["s1"]
    fleet.write_spec(distribution="single")
    assert "servers first" in rejection(plane)
    fleet.write_spec()
    plane.wait_status("ok", seconds=90)
    fleet.operate("pool", "set", "--wait", "p", "distribution=single")
    wait_reply(fleet.proxy, b":50\r\n", "EXISTS", *[f"k{i}" for i in range(50)])


@pytest.mark.parametrize("count", [1, 2])
def test_the_option_stays_while_another_database_has_keys(world, plane, count):
    fleet = single_fleet(world, plane, count)
    fleet.put(0, 5)
    if count == 2:
        fleet.operate("promote", "--wait", "p", "s0")
        fleet.copies["s0"][0].kill()
    primary = fleet.copies["s0"][-1]
    for database in (1, 12):
        wait_for(lambda d=database: call_in(primary, d, "SET", "k", "v") == OK, 30, "a write")
    said = refusal(fleet, "pool", "set", "p", "distribution=", "--lose-keys")
    assert "databases 1, 12 have keys" in said
    fleet.write_spec(distribution=None, confirm_loss=plane.state()["epoch"])
    assert "databases 1, 12 have keys" in rejection(plane)
    assert call_in(primary, 1, "FLUSHDB") == OK
    wait_for(lambda: "database 12 has keys" in rejection(plane), 20, "the new reason")
    assert distribution(plane) == "single"
    assert call_in(primary, 12, "FLUSHDB") == OK
    plane.wait_status("ok", seconds=30)
    assert distribution(plane) == "ketama"
    wait_reply(fleet.proxy, bulk(b"3"), "GET", "k3")


@pytest.mark.parametrize("fault", ["dead", "no INFO"])
def test_the_option_stays_while_the_server_does_not_tell(world, plane, fault):
    fleet = single_fleet(world, plane, 1)
    redis, = fleet.copies["s0"]
    if fault == "dead":
        redis.kill()
    else:
        assert redis.call("ACL", "SETUSER", "default", "-info") == OK
    assert "The coordinator refuses" in fleet.operate("pool", "set", "p", "distribution=").stderr
    assert "until the server says which databases have keys" in rejection(plane)
    assert distribution(plane) == "single"


def test_a_removed_pool_comes_back_with_the_option(world, plane):
    fleet = single_fleet(world, plane, 1)
    redis, = fleet.copies["s0"]
    assert call_in(redis, 4, "SET", "k", "v") == OK
    fleet.operate("pool", "remove", "--yes", "p")
    words = ["pool", "add", "p", "protocol=redis", f"servers={json.dumps([fleet.entry('s0')])}"]
    said = refusal(fleet, *words)
    assert "those outside database 0" in said and "distribution=single" in said
    fleet.agents[0].stop()
    fleet.operate(*words, "distribution=single")
    fleet.write_spec(distribution=None)
    fleet.agents[0].launch()
    assert "database 4 has keys" in rejection(plane) and distribution(plane) == "single"
    assert call_in(redis, 4, "GET", "k") == bulk(b"v")


def test_a_server_that_is_gone_for_good_needs_a_new_pool(world, plane):
    fleet = single_fleet(world, plane, 1)
    fleet.copies["s0"][0].kill()
    new, = world.redis(1)
    fleet.operate("pool", "remove", "--yes", "p")
    fleet.operate("pool", "add", "p", "protocol=redis", "distribution=single",
                  f"servers={json.dumps([named('s0', new)])}", "--lose-keys")
    plane.wait_status("ok", seconds=30)
    wait_reply(fleet.proxy, OK, "SET", "k", "v")
    assert new.call("GET", "k") == bulk(b"v")


# --- Sentinel ------------------------------------------------------------------------------------

def test_with_sentinel_the_rules_follow_its_primary(world, plane):
    old, new = copies(world, 2)
    sentinel = world.add(Sentinel(world, old)).launch()
    options = {"sentinels": [sentinel.text], "timeout_ms": 45000}
    plane.set_spec(storage([entry("s0", [old, new])], **options))
    proxy = plane.proxy(plane.agent())
    wait_reply(proxy, OK, "SET", "k", "v")

    def operate(*words, expect=0):
        return ctl("--source", plane.source, *words, expect=expect).stderr
    operate("pool", "set", "--wait", "p", "distribution=single")
    other, = world.redis(1)
    assert ADVICE in operate("replace", "p", "s0", other.text, expect=REFUSED)
    plane.set_spec(storage([named("s0", other)], redis_db=2, **options), "q")
    assert SHARED in rejection(plane, "q")
    wait_for(lambda: sentinel.good_replicas() == 1, 30, "Sentinel to know the replica")
    assert call_in(proxy, 5, "SET", "job", "waiting") == OK
    wait_for(lambda: call_in(new, 5, "GET", "job") == bulk(b"waiting"), 20, "the replica's key")
    old.kill()
    wait_for(lambda: sentinel.master() == new.text, 60, "the failover")
    wait_primary(proxy, new)
    wait_reply(proxy, bulk(b"v"), "GET", "k")
    assert call_in(proxy, 5, "GET", "job") == bulk(b"waiting")
    assert "database 5 has keys" in operate("pool", "set", "p", "distribution=", expect=REFUSED)
    plane.set_spec(storage([entry("s0", [old, new])], **options))
    wait_for(lambda: "database 5 has keys" in rejection(plane), 30, "the coordinator's refusal")
    assert distribution(plane) == "single" and not plane.decided("transition begun")


# --- older programs ------------------------------------------------------------------------------

@pytest.mark.slow
def test_recover_lets_no_other_pool_in(world, plane):
    fleet = single_fleet(world, plane, 1)
    plane.set_spec(storage([named("s0", world.redis(1)[0])], redis_db=3), "q")
    plane.wait_status("ok", "q", seconds=30)
    plane.set_spec(storage([fleet.entry("s0")], redis_db=3), "q")
    plane.wait_status("rejected", "q", seconds=30)
    fleet.operate("recover")
    wait_for(lambda: plane.state()["epoch"] > 1, 30, "the recovery")
    assert "a server of its own" in plane.wait_status("rejected", "q")["rejected"]["why"]
    assert plane.state("q")["epoch"] == 1
