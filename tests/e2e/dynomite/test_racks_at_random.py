"""Faults at random, under one writer for each key. At the end, without any command, every Redis
copy has every acknowledged write, and no memcached copy has an old value.

Stores keep their data, and a rack fails only when all racks are whole again."""

import contextlib
import functools
import time

import pytest

from harness import env
from harness.dynomite import ONE, SAFE, owner_index, started
from harness.env import wait_for
from harness.rack_writers import Store, Writer
from harness.racks import Fleet, Racks
from harness.wire import Raw, decode

SECONDS = 180 if env.LONG else 15
TIMEOUT_MS = 1000
KEEPS_DATA = ("--appendonly", "yes", "--appendfsync", "always")


def stores_for(world, protocol, count):
    return world.redis(count, options=KEEPS_DATA) if protocol == "redis" else world.memcached(count)


class Nodes:
    """Each store has a `dynomite` in front of it."""

    def __init__(self, world, protocol, level):
        self.stores = stores_for(world, protocol, 4)
        self.cluster = started(world, [1, 2, 1], protocol, level, stores=self.stores,
                               cuttable="all", timeout_ms=TIMEOUT_MS,
                               argv=["--write-extra-ms", "2000"])
        nodes = self.cluster.nodes
        self.relays, self.spools = [n.relay for n in nodes], [n.spool for n in nodes]
        self.proxies = [(n.proxy, n.start) for n in nodes]
        self.connects = [functools.partial(n.raw, timeout=60) for n in nodes]
        self.can_grow = False

    def owners(self, key):
        return [node.store for node in self.cluster.owners(key)]


def connect(proxy):
    """Its port changes at each start."""
    ready = proxy.ready
    if not ready:
        raise ConnectionRefusedError
    host, port = next(iter(ready["listeners"].values())).rsplit(":", 1)
    return Raw((host, int(port)), timeout=60)


class Tree:
    """Three proxies follow an agent, and reach each store through its relay."""

    def __init__(self, world, plane, protocol, level):
        self.world, self.plane, self.protocol = world, plane, protocol
        self.stores = stores_for(world, protocol, 4)
        self.relays = [world.relay(store.addr) for store in self.stores]
        sizes = {("east", "a"): 1, ("east", "b"): 2, ("east", "c"): 1}
        self.racks = Racks(world, sizes, protocol, self.relays, TIMEOUT_MS)
        self.spools = [world.dir / f"{rack}.spool" for rack in "abc"]
        self.fleet = Fleet(world, plane, self.racks, level, list(sizes),
                           spool=lambda rack: str(world.dir / f"{rack}.spool"),
                           heal_journal=lambda rack: str(world.dir / f"{rack}.journal"))
        self.proxies = [(p, p.launch) for p in self.fleet.proxies]
        self.connects = [functools.partial(connect, p) for p in self.fleet.proxies]
        self.can_grow = True

    def grow(self, rng):
        self.stores += stores_for(self.world, self.protocol, 1)
        self.relays.append(self.world.relay(self.stores[-1].addr))
        self.fleet.ctl("expand", rng.choice(list(self.racks.stores)), self.relays[-1].text,
                       f"new{len(self.stores)}", "--wait")
        self.can_grow = len(self.stores) < 8

    def owners(self, key):
        behind = {relay.port: store for relay, store in zip(self.relays, self.stores)}
        specs = [self.plane.read(f"pools/{name}/spec") for name in self.racks.stores]
        rings = [sorted((s["token"], s["port"]) for s in spec["servers"]) for spec in specs]
        return [behind[ring[owner_index([t for t, _ in ring], key)][1]] for ring in rings]


@contextlib.contextmanager
def fault(system, protocol, rng):
    """Yields its name while it lasts."""
    proxy, start = rng.choice(system.proxies)
    store, relay = rng.choice(system.stores), rng.choice(system.relays)
    way = rng.choice([relay.up, relay.down])

    def cut():
        relay.refuse()
        relay.drop_all("reset")

    def break_stalled():
        relay.drop_all("reset")
        way.flow()
    faults = {f"{proxy.name} dies": (proxy.kill, start),
              f"{proxy.name} hangs": (proxy.pause, proxy.resume),
              f"{store.name} hangs": (store.pause, store.resume),
              f"link {relay.port} stalls": (way.stall, way.flow),
              f"link {relay.port} stalls and breaks": (way.stall, break_stalled),
              f"link {relay.port} is cut": (cut, relay.listen)}
    if protocol == "redis":
        faults[f"{store.name} dies"] = store.kill, store.restart
    name = rng.choice(list(faults))
    faults[name][0]()
    yield name
    faults[name][1]()


def work_left(system, protocol):
    if protocol == "memcached":
        return [path for spool in system.spools for path in spool.glob("*.deletes")]
    return [(store.name, name, decode(store.call("HGETALL", name))[:6])
            for store in system.stores for pattern in ("twinring:lacks/*", "twinring:heal")
            for name in decode(store.call("KEYS", pattern))]


def wait_whole(system, protocol):
    """A proxy needs some seconds to notice a restart, or the file of a dead proxy."""
    since = time.monotonic()

    def has_been_whole():
        nonlocal since
        if left := work_left(system, protocol):
            since = time.monotonic()
        assert not left, str(left)
        return time.monotonic() - since > env.scaled(2)
    wait_for(has_been_whole, 60, "all racks to be whole", every=0.2)


def faults_of(system, protocol, writers):
    found = []
    with contextlib.ExitStack() as stack:
        stores = {s: Store(stack.enter_context(s.raw()), protocol) for s in system.stores}
        for key in (key for writer in writers for key in writer.keys):
            values = [key.read(stores[store]) for store in system.owners(key.name)]
            found += [(key.name, rack, key.fault(value)) for rack, value in enumerate(values)
                      if (value is not None or protocol == "redis") and key.fault(value)]
            if protocol == "redis" and len(set(values)) > 1:
                found.append((key.name, "the copies differ", [str(v)[-40:] for v in values]))
    return found


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("level", [ONE, SAFE])
@pytest.mark.parametrize("kind, protocol", [
    ("nodes", "redis"), ("nodes", "memcached"), ("tree", "redis"), ("tree", "memcached")])
def test_all_copies_get_all_acknowledged_writes(world, request, kind, protocol, level):
    system = (Nodes(world, protocol, level) if kind == "nodes" else
              Tree(world, request.getfixturevalue("plane"), protocol, level))
    rng, end, count = world.random, time.monotonic() + SECONDS, 0
    writers = [world.add(Writer(f"w{i}", to_proxy, protocol, rng.random()))
               for i, to_proxy in enumerate(system.connects)]
    while time.monotonic() < end:
        wait_whole(system, protocol)
        began, count = time.time() % 3600, count + 1
        if system.can_grow and count % 5 == 2:
            system.grow(rng)
            name = "a rack grows"
        else:
            with fault(system, protocol, rng) as name:
                time.sleep(rng.choice([0.3, 1.5, 4]))
        print(f"{began:.2f} to {time.time() % 3600:.2f}: {name}")
    ended = time.monotonic()
    for writer in writers:
        assert writer.is_alive()
        writer.close()

    def is_right():
        found = faults_of(system, protocol, writers)
        assert not found, f"{len(found)} faults: {found[:6]}"
        return True
    wait_for(is_right, 60, "all copies to be right", every=1)
    seconds = time.monotonic() - ended
    wait_whole(system, protocol)
    is_right()
    acknowledged = sum(writer.acknowledged for writer in writers)
    assert acknowledged > 100
    print(f"{kind} {protocol} {level}: {count} faults, {acknowledged} writes acknowledged, "
          f"{sum(w.failed for w in writers)} not; right {seconds:.1f} s after the last fault")
