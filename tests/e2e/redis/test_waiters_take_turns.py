"""Clients share a lock: a list with one token. Each returns the token and asks for it again in one
pipeline. tests/sim/test_waits.c shows that a client without rivals needs no more round trips."""

import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.env import patience
from harness.processes.proxy import pool

TURNS = 300
# How a client returns the token, and how it takes it.
LOCKS = {
    "list": ([("RPUSH", "lock", "token")], ("BLPOP", "lock", "other", 0)),
    "sorted-set": ([("ZADD", "lock", 1, "token")], ("BZPOPMIN", "lock", 0)),
    "transaction": ([("MULTI",), ("RPUSH", "lock", "token"), ("EXEC",)], ("BLPOP", "lock", 0)),
    "script": ([("EVAL", "return redis.call('RPUSH', KEYS[1], 'token')", 1, "lock")],
               ("BLMPOP", 0, 1, "lock", "LEFT")),
}


@pytest.mark.parametrize("lock, hosts, clients_per_host", [
    *((lock, 3, 1) for lock in LOCKS), ("list", 2, 1), ("list", 2, 2), ("list", 5, 1)])
def test_no_client_starves(world, lock, hosts, clients_per_host):
    release, take = LOCKS[lock]
    spec = pool("redis", world.redis(1), timeout_ms=60000)
    proxies = [world.proxy({"p": spec}, threads=1) for _ in range(hosts)]
    clients = [world.add(proxy.raw(timeout=patience(60))) for proxy in proxies * clients_per_host]
    holders = []

    def work(c):
        assert b"token" in c.resp(*take)
        while len(holders) < TURNS:
            holders.append(clients.index(c))
            time.sleep(0.01)  # the work
            assert b"token" in c.resp_all([*release, take])[-1]
        c.resp_all(release)

    with ThreadPoolExecutor(len(clients)) as threads:
        ends = [threads.submit(work, c) for c in clients]
        world.add(proxies[0].raw()).resp_all(release)
        for end in ends:
            end.result()
    turns = Counter(holders)
    assert min(turns[i] for i in range(len(clients))) >= TURNS / len(clients) / 4, turns
