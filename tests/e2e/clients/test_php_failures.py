"""phpredis returns false for -ERR, as for a missing key. So a failure needs another code."""

import shutil
import subprocess

import pytest

from harness import env
from harness.clients.wire import Raw
from harness.pools.doctored import pool_of, write_file
from harness.processes.process import Process
from harness.processes.proxy import pool

PROGRAM = """
$r = new Redis;
$r->connect($argv[1], (int)$argv[2]);
foreach ([fn() => $r->get("k"), fn() => $r->hGet("h", "f"), fn() => $r->sIsMember("s", "u"),
          fn() => $r->set("k", "v")] as $call)
    try { echo json_encode($call()), "\n"; } catch (RedisException $e) { echo "throws\n"; }
"""


@pytest.mark.skipif(not shutil.which("php"), reason="needs PHP")
def test_phpredis_throws_while_a_server_is_down(world):
    server, = world.redis(1)
    host, port = world.proxy({"p": pool("redis", [server])}).addr()

    def results():
        return subprocess.run(["php", "-r", PROGRAM, host, str(port)], capture_output=True,
                              text=True, timeout=env.patience(60), check=True).stdout.split()

    assert results() == ["false", "false", "false", "true"]
    server.kill()
    assert results() == ["throws"] * 4


def test_a_file_of_twemproxy_keeps_its_code(world):
    server, = world.redis(1)
    options = pool_of("redis", [server])
    host, port = options["listen"].split(":")
    world.add(Process(world.dir, "proxy", [env.PROXY, "-c", write_file(world, p=options)])).start()
    client = env.wait_for(lambda: world.add(Raw((host, int(port)))), 30, "the proxy")
    server.kill()
    for request in ("GET", "k"), ("MGET", "k", "j"):
        assert client.resp(*request).startswith(b"-ERR ")
