"""Libraries that know only the Sentinels' addresses follow the listeners to another proxy."""

import pytest

from harness import env
from harness.clients.wire import Raw, decode
from harness.env import wait_for
from harness.pools.sentinel_hosts import MASTER, fields, soon, start
from harness.processes.process import Process
from harness.processes.proxy import pool

HERE = env.ROOT / "tests/e2e/sentinel/applications"
PROGRAMS = {
    "redis-py": ["/usr/bin/python3", HERE / "redis_py.py"],
    "redis-rb": ["ruby", HERE / "redis_rb.rb"],
    "phpredis": ["php", HERE / "phpredis.php"],
    **{name: ["node", HERE / "node_clients.js", name]
       for name in ("ioredis5", "ioredis6", "redis5", "redis6")},
}
# These stay on a healthy master until an event tells them to leave it.
FOLLOW_EVENTS = ("ioredis6", "redis5", "redis6")


@pytest.mark.parametrize("name", [
    name if name == "redis-py" else pytest.param(name, marks=pytest.mark.slow)
    for name in PROGRAMS])
def test_library(world, request, name):
    hosts = start(world, pool("redis", world.redis(1), distribution="single"), 3,
                  down_after_ms=soon(), return_after_ms=soon())
    first, second, _ = hosts
    for host in hosts:
        host.wait_announces(first)
    environ = request.getfixturevalue("node_clients") if PROGRAMS[name][0] == "node" else {}
    argv = [*PROGRAMS[name], *(host.sentinel[1] for host in reversed(hosts))]
    application = world.add(Process(world.dir, "application", argv, environ)).start()

    def wait_served_by(host):
        def progress():
            assert application.alive(), application.log()
            return application.log().count("read "), host.proxy.metric("twinring_pool_writes_total")
        reads, writes = progress()
        wait_for(lambda: min(a - b for a, b in zip(progress(), (reads, writes))) > 3, 60,
                 "requests", every=0.2)

    wait_served_by(first)
    assert "error" not in application.log()
    first.proxy.kill()
    wait_served_by(second)
    first.proxy.launch()
    second.wait_announces(first)
    if name in FOLLOW_EVENTS:
        wait_served_by(first)


# What these libraries send to a Sentinel after their login, by their source, and their channels.
REPLAYED = {
    "jedis": (2, ["get-master-addr-by-name", "slaves"], ["+switch-master", "+sdown", "-sdown"]),
    "lettuce": (3, ["master", "replicas"], ["+switch-master", "+slave", "+sdown", "+sentinel"]),
    "go-redis": (3, ["get-master-addr-by-name", "sentinels", "replicas"],
                 ["+switch-master", "+replica-reconf-done"]),
    "redis-client": (3, ["get-master-addr-by-name", "sentinels", "replicas"], []),
}


def test_replayed_libraries(world):
    hosts = start(world, pool("redis", world.redis(2)), 2, down_after_ms=soon(),
                  auth={"user": "app", "password": "secret"})
    roles = {"master": b"master", "replicas": b"slave", "slaves": b"slave", "sentinels": None}
    subscribers = []
    for name, (version, questions, channels) in REPLAYED.items():
        c = world.add(Raw(hosts[1].sentinel, timeout=60))
        assert not c.resp("HELLO", version, "AUTH", "app", "secret").startswith(b"-")
        assert c.resp("CLIENT", "SETINFO", "LIB-NAME", name) == b"+OK\r\n"
        for question in questions:
            found = decode(c.resp("SENTINEL", question, MASTER))
            if question not in roles:
                assert (found[0].decode(), int(found[1])) == hosts[0].writable
                continue
            for one in map(fields, [found] if question == "master" else found):
                with Raw((one["ip"], int(one["port"]))) as node:
                    role = decode(node.resp("ROLE"))
                assert role[0] == roles[question] if roles[question] else "NOAUTH" in str(role)
        for channel in channels:
            c.resp("SUBSCRIBE", channel)
        subscribers += [c] if channels else []
    hosts[0].proxy.kill()
    for c in subscribers:
        messages = (decode(c.resp_raw()) for _ in range(20))
        words = next(m[2] for m in messages if m[1] == b"+switch-master").decode().split(" ")
        assert (words[0], words[3], int(words[4])) == (MASTER, *hosts[1].writable)
