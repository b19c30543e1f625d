"""HSCAN, SSCAN and ZSCAN return every element, also when another server goes on with the scan."""

import pytest

from harness.clients.wire import decode
from harness.env import wait_for
from harness.processes.proxy import pool
from harness.processes.sentinels import copies, entry, follow, wait_primary
from manual_ring_change import ByHand

ELEMENTS = {b"e%d" % i for i in range(1500)}
FILLS = {"HSCAN": lambda e: ("HSET", e, 1), "SSCAN": lambda e: ("SADD", e),
         "ZSCAN": lambda e: ("ZADD", 1, e)}


def alone(client, request):
    return decode(client.resp(*request))


def queued(client, request):
    return decode(client.resp_all([("MULTI",), request, ("EXEC",)])[-1])[0]


def watched(client, request):
    assert client.resp("WATCH", request[1]) == b"+OK\r\n"
    return queued(client, request)


class Scan:
    """Its steps go to the clients in turn. It keeps its cursor as Lua would print it."""

    def __init__(self, clients, verb, key, ask=alone):
        self.clients, self.verb, self.key, self.ask = clients, verb, key, ask
        self.cursor, self.seen, self.steps = "0", [], 0
        clients[0].resp_all([(words[0], key, *words[1:]) for words in map(FILLS[verb], ELEMENTS)])

    def step(self):
        self.steps += 1
        client = self.clients[self.steps % len(self.clients)]
        cursor, page = self.ask(client, (self.verb, self.key, self.cursor, "COUNT", 100))
        self.cursor = "%.14g" % float(cursor)
        self.seen += [e for e in page if e in ELEMENTS]

    def go_on(self, steps=5):
        for _ in range(steps):
            self.step()
            assert self.cursor != "0"

    def finish(self):
        for _ in range(100):
            self.step()
            if self.cursor == "0":
                break
        assert (self.cursor, len(ELEMENTS - set(self.seen))) == ("0", 0), (self.verb, self.ask)


def scans_of(clients, keys, asks=(alone, queued, watched)):
    keys = iter(keys)
    return [Scan(clients, verb, next(keys), ask) for verb in FILLS for ask in asks]


def test_a_scan_begins_anew_only_if_its_key_has_moved(world):
    ring = ByHand(world)
    moving = scans_of([ring.a, ring.b], ring.moving)
    staying = scans_of([ring.a, ring.b], ring.staying)
    for scan in moving + staying:
        scan.go_on()
    ring.walk.forward()
    for scan in moving + staying:
        scan.finish()
    assert {len(scan.seen) for scan in staying} == {len(ELEMENTS)}


@pytest.mark.parametrize("is_large", [False, True])
def test_scans_in_each_phase_of_an_aborted_change(world, is_large):
    """Reads run at the source in `hold`, and in `dual` while the key is large."""
    ring = ByHand(world, rules={"move_max_bytes": 5000 if is_large else 1 << 20})
    scans = scans_of([ring.a, ring.b], ring.moving, [alone])
    for phase in "prepare", "hold", "dual":
        ring.to(phase)
        for scan in scans:
            scan.go_on(2)
    assert all((ring.holders(scan.key) == [2]) != is_large for scan in scans)
    for scan in scans:
        assert ring.a.resp("PERSIST", scan.key) == b":0\r\n"
        scan.go_on(6)
    ring.to("hold", "hold-r")
    scans.pop().finish()
    ring.to("dual-r")
    for scan in scans:
        assert ring.a.resp("PERSIST", scan.key) == b":0\r\n"
        scan.finish()


def test_a_scan_begins_anew_at_a_new_primary(world):
    first, second = copies(world, 2)
    spec = {**pool("redis", [], promoted_by="other"), "servers": [entry("s0", [first, second])]}
    proxy = world.proxy({"p": spec}, threads=1, proxy_options={"resolve_interval_ms": 100})
    scans = scans_of([world.add(proxy.raw())], [f"k{i}" for i in range(9)])
    for scan in scans:
        scan.go_on()
    wait_for(lambda: second.call("ZCARD", "k8") == first.call("ZCARD", "k8"), 20, "the replica")
    assert second.call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    follow(first, second)
    wait_primary(proxy, second)
    for scan in scans:
        scan.finish()


def test_a_scan_whose_steps_reach_two_servers_in_turn_gets_an_error(world):
    clients = [world.add(world.proxy({"p": pool("redis", [s])}).raw()) for s in world.redis(2)]
    Scan(clients[1:], "SSCAN", "k")
    scan = Scan(clients, "SSCAN", "k")
    scan.go_on(15)
    assert clients[0].resp("SSCAN", "k", scan.cursor).startswith(b"-ERR the scan cannot continue")


def test_cursors_through_a_second_proxy_a_prefix_and_a_script(world):
    (server,) = world.redis(1)
    inner = world.proxy({"p": pool("redis", [server], databases={"1": {"prefix": "one:"}})})
    outer = world.proxy({"p": pool("redis", ["%s:%d" % inner.addr()])})
    with outer.raw() as c:
        scan = Scan([c], "SSCAN", "k")
        for _ in range(100):
            cursor, page = alone(c, ("SSCAN", "k", scan.cursor, "COUNT", 100))
            scan.cursor, scan.seen = cursor, scan.seen + page
            if cursor == b"0":
                break
        assert sorted(scan.seen) == sorted(ELEMENTS)
    with inner.raw() as c:
        assert c.resp("SELECT", 1) == b"+OK\r\n"
        for scan in scans_of([c], [f"k{i}" for i in range(9)]):
            scan.finish()
        cursor = alone(c, ("HSCAN", "k0", 0))[0]
        script = "return redis.call('HSCAN', KEYS[1], ARGV[1])"
        page = alone(c, ("HSCAN", "k0", cursor))[1]
        assert alone(c, ("EVAL", script, 1, "k0", cursor))[1] == page
        for wrong in "x", 2 ** 64:
            assert c.resp("HSCAN", "k0", wrong) == b"-ERR invalid cursor\r\n"
