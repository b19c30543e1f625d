"""Libraries and tools that take a pool for one Redis get the answers of one Redis."""

import hashlib

from harness.env import wait_for
from harness.proxy import pool
from harness.wire import command, decode

OK = b"+OK\r\n"
PATIENT = {"timeout_ms": 20000}
SCRIPT = "return redis.call('incr', KEYS[1])"
SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()


def test_scripts_load_while_a_server_is_down(world):
    servers = world.redis(3)
    proxy = world.proxy({"p": pool("redis", servers, server_retry_timeout_ms=100, **PATIENT)})
    keys = [f"k{i}" for i in range(30)]
    servers[0].kill()
    with proxy.raw() as c:
        healthy = [key for key in keys if c.resp("SET", key, 0) == OK]
        assert 0 < len(healthy) < len(keys)
        assert decode(c.resp("SCRIPT", "EXISTS", SHA)) == [0]
        assert decode(c.resp("SCRIPT", "LOAD", SCRIPT)) == SHA.encode()
        assert decode(c.resp("SCRIPT", "EXISTS", *[SHA, "0" * 40] * 300)) == [1, 0] * 300
        assert c.resp("SCRIPT", "LOAD", "no lua").startswith(b"-ERR Error compiling")
        assert c.resp("EVALSHA", SHA, 1, healthy[0]) == b":1\r\n"
        servers[0].restart()
        away = next(key for key in keys if key not in healthy)
        wait_for(lambda: c.resp("SET", away, 0) == OK, 20, "the server to be back")
        assert c.resp("EVALSHA", SHA, 1, away) == b":1\r\n"
        for server in servers:
            server.kill()
        assert c.resp("SCRIPT", "LOAD", SCRIPT).startswith(b"-")
