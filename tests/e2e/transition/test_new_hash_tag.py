"""One edit gives a pool a hash tag and other servers. Scripts get all keys of their tags."""

import json

import pytest

from harness.clients.wire import command, decode
from harness.pools.operated import OperatedPool
from harness.processes.proxy import servers_of

COUNT = ("local n=0 for i=1,ARGV[2] do n=n+redis.call('INCR',ARGV[1]..i) end return n")
KEYS_PER_TAG = 40
SINGLE = "the pool refuses what needs a single server"
RISK = "scripts can lose keys that they do not name"


def count(tag, *keys):
    return ("EVAL", COUNT, len(keys), *(tag + key for key in keys), tag, KEYS_PER_TAG)


def forms(tag):
    """Ways to run the script once, and where its answer is in the last reply."""
    first, second = tag + "1", tag + "2"
    return [([count(tag, "1")], None), ([count(tag, "1", "2")], None),
            ([("MULTI",), count(tag, "1"), ("EXISTS", second), ("EXEC",)], 0),
            ([("WATCH", first), ("MULTI",), count(tag, "1"), ("EXEC",)], 0)]


def run(client, commands):
    client.send(b"".join(command(*words) for words in commands))
    return [decode(client.resp_raw()) for _ in commands]


def check_scripts(client, tags, total):
    for i, tag in enumerate(tags):
        commands, place = forms(tag)[i % 4]
        *_, reply, last = run(client, [*commands, ("GET", f"{tag}{KEYS_PER_TAG}")])
        assert (reply if place is None else reply[place]) == total * KEYS_PER_TAG, commands
        assert last == b"%d" % total, "a later command has overtaken the script"


@pytest.mark.short_timeouts
@pytest.mark.parametrize("before, mode", [(1, "storage"), (2, "storage"), (2, "cache")])
@pytest.mark.quick_cases("2-storage")
def test_scripts_get_their_keys_from_every_server(world, before, mode):
    """With two old servers, the key that a script names often stays where it is."""
    servers = world.redis(3)
    pool = OperatedPool(world, "redis", servers[:before], mode=mode,
                        moving={"keys_per_s": 1, "slices": 16})
    client = world.add(pool.proxies[0].raw(timeout=60))
    tags = ["{q%d}:" % (i * 7919) for i in range(48)]
    run(client, [("SET", f"{tag}{i + 1}", 1) for tag in tags for i in range(KEYS_PER_TAG)])
    pool.begin("pool", "set", "p", 'hash_tag="{}"', "servers=" + json.dumps(servers_of(servers)))
    pool.wait_phase("dual")
    check_scripts(client, tags[:32], 2)
    pool.agent.kill()
    pool.agent.launch()
    check_scripts(client, tags[32:], 2)
    if before == 1:
        pool.abort()
        pool.wait_phase("dual-r")
    check_scripts(client, tags, 3)
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest("undone" if before == 1 else "ok")
    check_scripts(client, tags, 4)


def test_every_change_says_that_scripts_can_lose_keys(world):
    servers = world.redis(2)
    pool = OperatedPool(world, "redis", servers[:1], mode="storage", moving={"keys_per_s": 1})
    run(world.add(pool.proxies[0].raw()), [("SET", i, i) for i in range(100)])

    def says(*words):
        return pool.warnings(*words, "--dry-run")
    grow = ("pool", "set", "p", "servers=" + json.dumps(servers_of(servers)))
    replace = ("replace", "p", "s0", servers[1].text)
    for words in replace, grow, ("expand", "p", servers[1].text, "s1"):
        assert RISK in says(*words) and "set hash_tag" in says(*words)
    assert RISK not in says(*grow, 'hash_tag="{}"')
    assert RISK not in says("pool", "set", "p", "timeout_ms=900")
    pool.begin(*replace)
    pool.wait_phase("dual")
    assert RISK in says("transition", "abort", "p")
    pool.abort()
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest("undone")
    assert RISK in says("transition", "retry", "p") and SINGLE in says("transition", "retry", "p")


def test_the_coordinator_says_it_of_an_edit_by_hand(world):
    old, new = world.redis(2)
    pool = OperatedPool(world, "redis", [old], mode="storage", moving={"keys_per_s": 1})
    run(world.add(pool.proxies[0].raw()), [("SET", i, i) for i in range(100)])
    path, draft = pool.tree / "pools/p/spec", world.dir / "draft"
    draft.write_text(json.dumps({**json.loads(path.read_text()), "servers": servers_of([new])}))
    draft.replace(path)
    pool.wait_phase("dual")
    assert f"note: without hash_tag, {RISK}" in pool.ctl("transition", "status", "p")
    assert pool.agent.log().count(RISK) == 1


@pytest.mark.parametrize("options", [{"allow_scripts": False}, {"hash_tag": "{}"}])
def test_no_warning_where_scripts_lose_nothing(world, options):
    old, new = world.redis(2)
    pool = OperatedPool(world, "redis", [old], mode="storage", **options)
    assert "none is lost\n" in pool.warnings("replace", "p", "s0", new.text, "--dry-run")
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_at_rest()
    assert RISK not in pool.agent.log()


def test_a_change_says_that_scripts_without_keys_can_lose_keys(world):
    old, new = world.redis(2)
    pool = OperatedPool(world, "redis", [old], mode="storage", hash_tag="{}", keyless_scripts=True)
    said = pool.warnings("replace", "p", "s0", new.text, "--dry-run")
    assert "unless clients run scripts: with keyless_scripts" in said and "without KEYS" not in said


def test_a_change_says_what_a_single_server_refuses_meanwhile(world):
    old, new = world.redis(2)
    pool = OperatedPool(world, "redis", [old], mode="storage", hash_tag="{}",
                        moving={"keys_per_s": 1})
    client = world.add(pool.proxies[0].raw())
    run(client, [("SET", i, i) for i in range(100)])

    def refused():
        return [client.resp(*words).startswith(b"-")
                for words in [("EVAL", "return 1", 0), ("SORT", "l", "BY", "w*"), ("LASTSAVE",)]]
    assert refused() == [False] * 3
    assert SINGLE not in pool.warnings("pool", "set", "p", "timeout_ms=900", "--dry-run")
    assert f"from now on, {SINGLE}" in pool.warnings("expand", "p", new.text, "s1", "--dry-run")
    said = pool.warnings("replace", "p", "s0", new.text)
    assert f"until the change is over, {SINGLE}" in said and "FCALL without KEYS" in said
    pool.wait_phase("dual")
    assert refused() == [True] * 3
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest()
    pool.wait(lambda: refused() == [False] * 3, "the commands to work again")
