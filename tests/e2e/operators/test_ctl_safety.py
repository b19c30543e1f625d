"""twinringctl: what a change costs is said before it is made, and what costs stored keys needs a word
that counts once."""

import json
import re

import pytest

from harness.processes.ctl_tree import FAILED, REFUSED, FileTree
from harness.processes.proxy import pool

KEYS = 400


@pytest.fixture
def files(world):
    return FileTree(world)


class Pool:
    """Real servers with keys, and the state that a coordinator would have written."""

    def __init__(self, world, files, protocol, count=3, epoch=7, **options):
        self.files = files
        self.servers = world.servers(protocol, count + 1)
        for s in self.servers[:count]:
            with s.raw() as c:
                for i in range(KEYS):
                    if protocol == "redis":
                        assert c.resp("SET", f"k{i}", "v") == b"+OK\r\n"
                    else:
                        c.send(f"set k{i} 0 0 1 noreply\r\nv\r\n".encode())
                if protocol == "memcached":
                    c.send(b"mn\r\n")
                    assert c.line() == b"MN\r\n"
        files("init")
        body = json.dumps({**pool(protocol, self.servers[:count]), **options})
        files("pool", "add", "p", "--from", "-", stdin=body)
        files.apply("p", epoch=epoch)
        self.new = f"127.0.0.1:{self.servers[-1].port}"
        self.names = [s["name"] for s in files.json("pool", "show", "p")["spec"]["servers"]]

    def spec(self):
        return json.loads(self.files.out("pool", "show", "p", "--effective"))

    def text(self):
        return self.files.out("pool", "show", "p")


@pytest.mark.parametrize("protocol,mode", [("redis", "storage"), ("memcached", "cache")])
def test_a_step_by_step_change_says_how_many_keys_move(world, files, protocol, mode):
    p = Pool(world, files, protocol, mode=mode)
    got = files.json("expand", "p", p.new, "new", "--dry-run")
    cost = got["cost"]
    assert got["written"] is False and cost["becomes"] == "carried" and cost["silent"] == ""
    assert 10 < cost["percent"] < 40
    assert abs(cost["keys"] - 3 * KEYS * cost["percent"] / 100) < KEYS / 4
    assert "moved step by step" in files.err("expand", "p", p.new, "new", "--dry-run")
    assert files.json("diff", "p")["cost"]["becomes"] is None
    done = files("expand", "p", p.new, "new")
    assert f"about {cost['keys']} keys" in done.stderr
    assert files.json("diff", "p")["cost"] == cost
    assert f"about {cost['keys']} keys" in files.out("diff", "p")


def test_servers_that_do_not_answer_are_named(world, files):
    p = Pool(world, files, "redis", mode="storage")
    p.servers[0].kill()
    cost = files.json("expand", "p", p.new, "new", "--dry-run")["cost"]
    assert cost["silent"] == p.names[0] and cost["keys"] > 0


def test_a_cache_that_changes_at_once_has_misses(world, files):
    p = Pool(world, files, "memcached", transition="instant")
    assert files.json("expand", "p", p.new, "new")["cost"]["becomes"] == "misses"
    assert p.spec()["transition"] == "instant"


def test_stored_keys_are_lost_only_by_a_word_that_counts_once(world, files):
    p = Pool(world, files, "redis", mode="storage")
    before = p.text()
    err = files.err("pool", "set", "p", "redis_db=1", expect=REFUSED)
    assert "100.00 %" in err and "unreachable" in err and "--lose-keys" in err
    assert p.text() == before
    assert files.json("pool", "set", "p", "redis_db=1", "--lose-keys")["cost"]["keys"] == 3 * KEYS
    assert json.loads(p.text())["confirm_loss"] == 7
    files("pool", "set", "p", "timeout_ms=300", expect=REFUSED)  # the loss is not confirmed for this
    files("pool", "set", "p", "redis_db=")
    assert "confirm_loss" not in json.loads(p.text())


def test_to_eject_a_stores_server_needs_the_word(world, files):
    p = Pool(world, files, "redis", mode="storage")
    before = p.text()
    err = files.err("server", "eject", "p", p.names[0], expect=REFUSED)
    assert f"about {KEYS} keys" in err and "cannot be reached" in err and "--lose-keys" in err
    assert p.text() == before
    assert files.json("server", "eject", "p", p.names[0], "--lose-keys")["cost"]["becomes"] == "away"
    assert p.spec()["pins"] == {p.names[0]: "out"} and "confirm_loss" not in json.loads(p.text())
    files("pool", "set", "p", "timeout_ms=100")  # says nothing of what is out already
    files("server", "restore", "p", p.names[0])


def test_servers_are_named_once_and_the_last_one_stays(files):
    files.alpha()
    files.apply("alpha", ejected=["s2", "s3"])
    assert "s1 is given twice" in files.err("shrink", "alpha", "s1", "s1", expect=REFUSED)
    assert "the last server in use" in files.err("server", "eject", "alpha", "s1", expect=REFUSED)


def test_instant_does_not_stay_in_the_spec_of_a_store(world, files):
    p = Pool(world, files, "redis", mode="storage")
    # By itself it moves nothing, and without --lose-keys a store does not obey it.
    files("pool", "set", "p", "transition=instant")
    assert files.json("expand", "p", p.new, "new", "--dry-run")["cost"]["becomes"] == "carried"
    got = files.json("pool", "set", "p", "transition=instant", "--lose-keys",
                     "servers=" + json.dumps(json.loads(p.text())["servers"] + [f"{p.new} new"]))
    assert got["cost"]["becomes"] == "unreachable"
    files.apply("p", epoch=8)
    files("reweight", "p", "new", "2")
    assert {"transition", "confirm_loss"}.isdisjoint(json.loads(p.text()))


def test_a_confirmed_shrink_is_confirmed_once(world, files):
    p = Pool(world, files, "redis", mode="storage")
    files("pool", "set", "p", "confirm_shrink_to=1",
          "servers=" + json.dumps(json.loads(p.text())["servers"][:1]))
    files.apply("p", epoch=8)
    files("pool", "set", "p", "timeout_ms=100")
    assert "confirm_shrink_to" not in json.loads(p.text())


def test_a_promoted_replica_has_the_data(world, files):
    p = Pool(world, files, "redis", mode="storage")
    name = p.names[0]
    assert files.json("replace", "p", name, p.new, "--dry-run")["cost"]["keys"] == KEYS
    assert files.json("replace", "p", name, p.new, "--has-data")["cost"]["becomes"] is None
    assert json.loads(p.text())["has_data"] == {name: p.new}
    files("pool", "set", "p", "timeout_ms=100")  # not acted on yet: the word stays
    assert json.loads(p.text())["has_data"] == {name: p.new}
    for again in (["shrink", "p", name], ["server", "rename", "p", name, "other"]):
        assert "is not done yet: wait for it" in files(*again, expect=REFUSED).stderr
    files.apply("p", epoch=8)
    files("pool", "set", "p", "timeout_ms=200")
    assert "has_data" not in json.loads(p.text())


def test_a_renamed_server_keeps_its_box_and_its_pin(world, files):
    p = Pool(world, files, "redis", count=2, mode="storage")
    old = p.spec()["servers"]
    files("server", "pin", "p", p.names[0])
    files("server", "rename", "p", p.names[0], p.names[1], expect=REFUSED)
    cost = files.json("server", "rename", "p", p.names[0], "other")["cost"]
    assert cost["becomes"] == "carried" and cost["percent"] < 80
    now = p.spec()
    assert [s["name"] for s in now["servers"]] == ["other", p.names[1]]
    assert [s["port"] for s in now["servers"]] == [s["port"] for s in old]
    assert now["pins"] == {"other": "in"}


# --- transitions -------------------------------------------------------------------------------

def moving(files, **more):
    """The pool's state as in DUAL, to a ring with one more server."""
    state = json.loads(files.read("pools/p/state"))
    path = files.file("next.spec", files.out("pool", "show", "p"))
    ring = files.json("ring", "p", path)
    files.write(f"pools/p/rings/{ring['ring']}", ring["body"])
    state["transition"] = {"phase": "dual", "next": ring["ring"], "dirty": True, "mode": "storage",
                           **more}
    files.write("pools/p/state", json.dumps(state))


def test_words_for_a_transition(world, files):
    p = Pool(world, files, "redis", mode="storage")
    for word in (["abort"], ["discard"], ["lose"]):
        args = ["transition", *word, "p"] + (["new"] if word == ["lose"] else [])
        assert "no transition" in files.err(*args, expect=REFUSED)
    assert "no change was aborted" in files.err("transition", "retry", "p", expect=REFUSED)
    files("expand", "p", p.new, "new")
    moving(files)
    files("transition", "discard", "p")
    assert json.loads(files.read("pools/p/wish")) == {"epoch": 7, "wish": "discard"}
    files("transition", "discard", "p", "new")
    assert json.loads(files.read("pools/p/wish")) == {"epoch": 7, "wish": "discard", "server": "new"}
    files("transition", "discard", "p", "none", expect=REFUSED)

    name = p.names[0]
    p.servers[0].kill()
    err = files.err("transition", "lose", "p", name, expect=REFUSED)
    assert "does not answer" in err and "--yes" in err and "about" in err
    assert json.loads(files.read("pools/p/wish"))["wish"] == "discard"
    files("transition", "lose", "p", name, "--yes")
    assert json.loads(files.read("pools/p/wish")) == {"epoch": 7, "wish": "lose", "server": name}


def test_after_an_abort_commands_name_the_way_on(world, files):
    p = Pool(world, files, "redis", mode="storage")
    files("expand", "p", p.new, "new")
    state = json.loads(files.read("pools/p/state"))
    path = files.file("undone.spec", p.text())
    state["undone"] = files.json("ring", "p", path)["identity"]
    files.write("pools/p/state", json.dumps(state))
    done = files("pool", "set", "p", "timeout_ms=300")
    assert "transition retry p" in done.stderr and "change their server" not in done.stderr
    assert "--lose-keys" in files.err("server", "eject", "p", p.names[0], expect=REFUSED)
    err = files.err("expand", "p", p.new, "new", expect=REFUSED)
    assert "already" in err and "transition retry p" in err
    files("transition", "retry", "p")
    assert json.loads(files.read("pools/p/wish")) == {"epoch": 7, "wish": "retry"}


def test_a_pool_is_not_removed_while_its_keys_are_elsewhere(world, files):
    p = Pool(world, files, "redis", mode="storage")
    files("expand", "p", p.new, "new")
    moving(files)
    assert "first go back" in files.err("pool", "remove", "p", expect=REFUSED)
    err = files.err("pool", "remove", "p", "--yes", "--wait", "1", expect=FAILED)
    assert "keys go back" in err and "not removed" in err
    assert json.loads(files.read("pools/p/wish")) == {"epoch": 7, "wish": "abort"}
    assert files.exists("pools/p/spec")
    files("pool", "remove", "p", "--yes", "--lose-keys")
    assert not files.exists("pools/p")


def test_a_pool_made_again_goes_on_with_its_epochs(world, files):
    p = Pool(world, files, "redis", mode="storage")
    text = p.text()
    files.write("agents/a1", json.dumps({"host": "h1", "proxies": [
        {"name": "web", "pid": 5, "listens": ["p"]}, {"name": "db", "pid": 6, "listens": ["q"]}]}))
    done = files("pool", "remove", "p", "--yes")
    assert "proxy web at a1 listens" in done.stderr and "db at" not in done.stderr
    assert "twinring:label" in done.stderr
    assert json.loads(files.read("removed/p"))["epoch"] == 7
    files("pool", "add", "p", "--from", "-", stdin=text)
    assert json.loads(files.read("pools/p/before"))["epoch"] == 7
    assert files.json("pool", "list")[0]["state"] == "new"


def test_a_damaged_tombstone_keeps_no_pool_from_being_made(files):
    files("init")
    files.write("removed/p", "junk")
    files("pool", "add", "p", 'servers=["127.0.0.1:1"]')
    assert files.read("pools/p/before") == "{}" and not files.exists("removed/p")


def test_a_pool_made_again_finds_the_keys_that_are_there(world, files):
    p = Pool(world, files, "redis", mode="storage")
    files("expand", "p", p.new, "new")  # wanted, and not in force when the pool goes
    text = p.text()
    files("pool", "remove", "p", "--yes")
    err = files.err("pool", "add", "p", "--from", "-", stdin=text, expect=REFUSED)
    had = re.search("servers='(.*?)'", err)[1]
    assert "would not be found" in err and p.new not in had and not files.exists("pools/p")
    files("pool", "add", "p", "--from", "-", f"servers={had}", stdin=text)
    assert len(p.spec()["servers"]) == 3
    files.apply("p", epoch=8)
    files("pool", "remove", "p", "--yes")
    files("pool", "add", "p", "--from", "-", "--lose-keys", stdin=text)


# --- what operators are told -------------------------------------------------------------------

def test_a_forgotten_host_had_proxies(files):
    files("init")
    files.write("agents/a1", json.dumps({"host": "h1", "proxies": [{"name": "web", "pid": 5}]}))
    err = files.err("agent", "deregister", "a1")
    assert "proxy web, process 5 at host h1" in err and "stop it" in err


def test_status_is_red_for_what_stops_safety(world, files):
    Pool(world, files, "redis", mode="storage")
    files("status", "--check")
    status = json.loads(files.read("pools/p/status"))
    for more, text in (
            ({"problem": {"where": "server s0", "why": "it has the label of pool q"}}, "label of pool q"),
            ({"problem": "two agents are called web1"}, "two agents are called web1"),
            ({"blocked_on": ["s3: 120 keys that their owners do not have"]}, "waits for s3: 120 keys")):
        files.write("pools/p/status", json.dumps({**status, **more}))
        assert text in files.out("status", "--check", expect=FAILED)
    files.write("pools/p/status", json.dumps(status))
    files("status", "--check")


def test_warnings_are_shown_and_do_not_count(world, files):
    Pool(world, files, "redis", mode="storage")
    status = json.loads(files.read("pools/p/status"))
    files.write("pools/p/status", json.dumps({**status, "warnings": ["server s0 is used by pool q"]}))
    assert "warning: server s0 is used by pool q" in files.out("status", "--check")
    assert files.json("status")["pools"][0]["warnings"] == ["server s0 is used by pool q"]
    files.write("pools/p/status", json.dumps({**status, "server_problem": "s0: the label of pool q"}))
    assert "warning: s0: the label of pool q" in files.out("status", "--check")


# --- import ------------------------------------------------------------------------------------

@pytest.mark.parametrize("eject,stated", [("true", "cache"), ("true", "storage"), ("false", None),
                                          (None, None), (None, "cache")])
def test_an_imported_redis_says_what_it_is(files, eject, stated):
    mode = stated or "storage"
    files("init")
    text = ("a:\n  listen: 127.0.0.1:1\n  hash: fnv1a_64\n  distribution: ketama\n  redis: true\n"
            + (f"  auto_eject_hosts: {eject}\n" if eject else "")
            + "  servers:\n   - 127.0.0.1:6379:1 s1\n   - 127.0.0.2:6379:1 s2\n")
    done = files("import", files.file("n.yml", text), *(["--mode", stated] if stated else []))
    shown = files.json("pool", "show", "a")
    assert shown["spec"]["mode"] == mode and shown["text"].startswith(f"mode: {mode}\n")
    assert shown["spec"]["auto_eject_hosts"] is False and "auto_eject" not in shown["text"]
    assert f"mode: {mode}" in done.stderr
    assert ("auto_eject_hosts is left out" in done.stderr) == (eject == "true")


def test_a_redis_pool_is_a_cache_only_if_it_says_so(files):
    files("init")
    assert "counts as a storage pool" in files.err("pool", "add", "r", "protocol=redis", 'servers=["h:1"]')
    assert files.json("pool", "show", "r")["spec"]["mode"] == "storage"
    assert "add 'mode: cache'" in files.err("pool", "set", "r", "failover=ring", expect=REFUSED)
    files("pool", "set", "r", "failover=ring", "mode=cache")
