"""The next command that `twinringctl doctor` advises."""

import json
import os
import signal

import yaml

from harness.checkers.advice import Operator, enters
from harness.clients.wire import Raw
from harness.env import free_port, wait_for
from harness.pools.doctored import KEYS, fill, pool_of, store, write_file
from harness.processes.dynomite_nodes import Node
from harness.processes.servers import nutcracker_yaml


class Started:
    """A process that the operator's shell has left in the background."""

    def __init__(self, pid):
        self.pid = pid

    def stop(self):
        os.kill(self.pid, signal.SIGKILL)


@enters("CHECK_AGAIN")
def test_a_server_is_started_and_then_sampled(world):
    operator = Operator(world, f"file:{world.dir / 'no tree'}")
    (server,) = world.memcached(1)
    path = write_file(world, p=pool_of("memcached", [server]))
    server.kill()
    said = operator.ctl("doctor", path, expect=1)
    server.restart()
    assert operator.follow("CHECK_AGAIN", said).startswith("UNKNOWN: ")


@enters("COMPARE_SETTINGS", "SWITCH_PROXY")
def test_a_file_is_corrected_and_then_serves(world):
    operator = Operator(world, f"file:{world.dir / 'no tree'}")
    pool = fill(world, pool_of("memcached", world.memcached(3), hash="murmur"))
    path = write_file(world, p={**pool, "hash": "md5"})
    said = operator.ctl("doctor", path, "--sample", 300, expect=1)
    path.write_text(nutcracker_yaml({"p": pool}))
    said = operator.follow("COMPARE_SETTINGS", said)
    assert "900 of 900" in said
    pid = operator.follow("SWITCH_PROXY", said, around="{} >/dev/null 2>&1 & echo $!")
    world.add(Started(int(pid)))
    port = int(pool["listen"].split(":")[1])
    with wait_for(lambda: Raw(("127.0.0.1", port)), 30, "the proxy") as c:
        assert {c.mc_get(key) for key in KEYS} == {b"x"}


@enters("SWITCH_DYNOMITE")
def test_dynomites_file_needs_no_key_until_it_serves(world):
    operator = Operator(world, f"file:{world.dir / 'no tree'}")
    node, path = Node(world, world.redis(1)[0]), world.dir / "dyn_o_mite.yml"
    port = free_port()
    node.keys["listen"] = f"127.0.0.1:{port}"
    node.store.call("SET", "k", "v")
    path.write_text(yaml.safe_dump({"dyn_o_mite": {
        **node.keys, "secure_server_option": "all", "pem_key_file": "/nowhere.pem"}}))
    said = operator.ctl("doctor", path)
    assert said.startswith("OK: ") and "stop Dynomite on all nodes" in said
    assert "pem_key_file" in operator.ctl("validate", path, expect=3)
    path.write_text(yaml.safe_dump({"dyn_o_mite": node.keys}))
    pid = operator.follow("SWITCH_DYNOMITE", said, around="{} >/dev/null 2>&1 & echo $!")
    world.add(Started(int(pid)))
    with wait_for(lambda: Raw(("127.0.0.1", port)), 30, "the proxy") as c:
        wait_for(lambda: c.resp("GET", "k") == b"$1\r\nv\r\n", 30, "the key")


@enters("COMPARE_SERVERS")
def test_the_file_has_a_server_that_the_running_proxy_does_not_know(world):
    operator = Operator(world, f"file:{world.dir / 'no tree'}")
    pool = pool_of("memcached", world.memcached(4))
    running = fill(world, {**pool, "servers": pool["servers"][:3]})
    path = write_file(world, p=pool)
    said = operator.ctl("doctor", path, expect=1)
    assert said.startswith("WARNING: ")
    path.write_text(nutcracker_yaml({"p": running}))
    assert operator.follow("COMPARE_SERVERS", said).startswith("OK: ")


@enters("SEE_STRAY_KEYS")
def test_keys_of_another_client(world):
    operator = Operator(world, f"file:{world.dir / 'no tree'}")
    servers = world.memcached(5)
    path = write_file(world, p=fill(world, pool_of("memcached", servers)))
    with servers[0].raw() as c:
        store(c, "memcached", [b"direct:" + key for key in KEYS[:150]])
    said = operator.ctl("doctor", path)
    assert said.startswith("WARNING: ") and "direct:" not in said
    assert operator.follow("SEE_STRAY_KEYS", said).count('"direct:user:') == 10


@enters("TRY_IMPORT")
def test_mcrouters_options_are_repeated(world):
    operator = Operator(world, f"file:{world.dir / 'tree'}")
    operator.ctl("init")
    (server,) = world.memcached(1)
    path = world.dir / "my config.json"
    path.write_text(json.dumps({"pools": {"a": {"servers": [server.text]}},
                                "route": "PoolRoute|a"}))
    said = operator.ctl("doctor", path, "--server-timeout", 77, "--sample", 5)
    assert "timeout_ms: 77" in operator.follow("TRY_IMPORT", said)
