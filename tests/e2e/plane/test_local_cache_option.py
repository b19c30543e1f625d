"""The option `local_cache` on its way from twinringctl, or from a nutcracker.yml, to proxies."""

import json

import pytest

from harness.checkers.advice import Operator
from harness.clients.wire import bulk
from harness.pools.operated import OperatedPool

DEFAULT = {"memory": 64 << 20}
KEYS = [b"key-%d" % i for i in range(2000)]


def wait_cache(pool, wanted):
    def there():
        shown = [proxy.shown()["pools"]["p"].get("local_cache") for proxy in pool.proxies]
        assert shown == [wanted, wanted]
        return True
    pool.wait(there, f"local_cache {wanted}")


def node(pool, name):
    return json.loads((pool.tree / "pools/p" / name).read_text())


def new_tree(world):
    operator = Operator(world, f"file:{world.dir / 'tree'}")
    operator.ctl("init")
    return operator


def add_pool(operator, server, *options):
    return operator.ctl("pool", "add", "p", "protocol=redis", "mode=storage",
                        f'servers=["{server.text}:1 s0"]', *options)


def test_on_changed_and_off_without_a_ring_change(world):
    pool = OperatedPool(world, "redis", world.redis(2), mode="storage")
    ring = node(pool, "state")["ring"]
    assert "local_cache" not in node(pool, f"rings/{ring}")["pool"]
    for edit, wanted in [
        ("local_cache={}", DEFAULT),
        ("local_cache.prefixes=user:", {**DEFAULT, "prefixes": ["user:"]}),
        ('local_cache.prefixes=["a:", "b:"]', {**DEFAULT, "prefixes": ["a:", "b:"]}),
        ("local_cache={memory: 1m, max_age_ms: 500}", {"memory": 1 << 20, "max_age_ms": 500}),
        ("local_cache.memory=", {**DEFAULT, "max_age_ms": 500}),
    ]:
        pool.ctl("pool", "set", "p", edit)
        wait_cache(pool, wanted)
    assert "switches the local cache off" in pool.warnings("pool", "set", "p", "local_cache=")
    wait_cache(pool, None)
    assert node(pool, "state")["ring"] == ring
    assert "transition begun" not in pool.ctl("log", "-n", "100")


@pytest.mark.parametrize("protocol, mode, end", [
    ("redis", "storage", "ok"),
    pytest.param("redis", "cache", "undone", marks=pytest.mark.slow),
    pytest.param("memcached", "cache", "ok", marks=pytest.mark.slow),
])
def test_on_and_off_while_keys_move(world, protocol, mode, end):
    old, new = getattr(world, protocol)(2)
    pool = OperatedPool(world, protocol, [old], mode=mode, moving={"keys_per_s": 1})
    pool.wait(lambda: pool.ctl("status", "--check"), "all to be well")
    with pool.proxies[0].raw(timeout=60) as c:
        if protocol == "redis":
            c.resp_all([("SET", key, "v") for key in KEYS])
        else:
            assert {c.mc_set(key, b"v") for key in KEYS} == {b"STORED\r\n"}
    pool.begin("replace", "p", "s0", new.text)
    pool.wait_phase("dual")
    for value, wanted in [("{}", DEFAULT), ("", None), ("{}", DEFAULT)]:
        pool.ctl("pool", "set", "p", f"local_cache={value}")
        wait_cache(pool, wanted)
    assert node(pool, "state")["transition"]
    if end == "undone":
        pool.abort()
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest(end)
    wait_cache(pool, DEFAULT)
    with pool.proxies[1].raw(timeout=60) as c:
        if protocol == "redis":
            assert set(c.resp_all([("GET", key) for key in KEYS])) == {bulk(b"v")}
        else:
            assert all(b"VALUE" in c.send(b"get %s\r\n" % key).until(b"END\r\n") for key in KEYS)


def test_bad_values(world):
    operator, (server,) = new_tree(world), world.redis(1)
    add_pool(operator, server, "local_cache={}")
    spec = world.dir / "tree/pools/p/spec"
    for edit, why in {
        "local_cache=true": "write {} to switch 'local_cache' on",
        "local_cache=off": "remove the option to switch it off",
        "local_cache.memory=0": "from 64k to 64g",
        "local_cache.memory=64MB": "write 64m",
        "local_cache.max_age_ms=10s": "the unit is ms",
        "local_cache.prefix=a": "did you mean 'prefixes'",
        "local_cache.prefixes=a*": "leave out the '*'",
        "local_cache.prefixes=[]": "is an empty list",
        'local_cache.prefixes=[""]': "must be texts of 1 to 250 bytes",
        "local_cache.prefixes=[user:, item:]": "in quotes",
    }.items():
        said = operator.ctl("pool", "set", "p", edit, expect=None)
        assert why in said and "local_cache: {}" in spec.read_text(), (edit, said)


@pytest.mark.parametrize("text, limit",
                         [("{}", 64 << 20), ("{memory: 1m, prefixes: [a]}", 1 << 20)])
def test_in_a_nutcracker_file(world, text, limit):
    (server,), path = world.redis(1), world.dir / "nutcracker.yml"
    path.write_text(f"p:\n  listen: {world.dir}/p\n  redis: true\n  local_cache: {text}\n"
                    f"  servers:\n   - {server.text}:1 s0\n")
    operator = new_tree(world)
    dumped = operator.shell(f"twinring-proxy -c {path} --dump-config").stdout
    assert "local_cache" in dumped and str(limit) in dumped, dumped
    operator.ctl("import", path)
    assert f"memory: {limit}" in (world.dir / "tree/pools/p/spec").read_text()
