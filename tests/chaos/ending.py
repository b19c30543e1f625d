"""The end of a run: everything is mended, the pools come to rest, and the servers are looked into."""

import json
import re
import time

import copy_states
import redis
import yaml
from clients import KEYS
from feature_client import MARK as FEATURE_MARK
from harness.checkers import oracle
from harness.checkers.judge import Violation
from replica_actions import servers_of
from settings import CACHE, STORE

AT_REST = ("ok", "undone", "rejected")
# Of a transition, on its servers.
MARKS = (b"twinring:epoch", b"twinring:moved:", b"twinring:kept:", b"twinring:tags:", b"twinring:part:",
         b"twinring:parts:", b"twinring:room:", b"twinring:saved:")
# They stay on each server of a store.
OURS = (b"twinring:label", b"twinring:copies", b"twinring:progress")
TRACED_KEYS = 10
LOOKS = 3  # of 2 s: in a restored tree the agents of that time seem to live for a moment
CLEANED_S = 20  # marks go soon after a transition, but that waits for a server that does not answer


class Proxy:
    """A proxy as the oracle reads it."""

    def __init__(self, addr):
        self.addr = addr


def mend(system):
    """Whatever is dead or paused runs again."""
    for program in system.programs():
        program.resume()
        program.start()


def why_not_at_rest(status):
    """Empty when the pool is."""
    if status is None:
        return "no status"
    if status["state"] not in AT_REST or status["transition"]:
        t = status["transition"] or {}
        return (f"{status['state']}, phase {t.get('phase')}, waits for "
                f"{t.get('blocked_on') or status['blocked_on']}, problem {status['problem']}")
    if status["ejected"]:
        return f"ejected: {[e['server'] for e in status['ejected']]}"
    return ""


def why_not_in_step(system):
    """Empty when each server of the store has a primary, and all its replicas follow."""
    if not hasattr(system.boxes[STORE][0], "copies"):
        return ""
    _, text = system.ctl("servers", STORE, "-j")
    try:
        shown = json.loads(text)[0]["servers"]
    except (ValueError, LookupError):
        return f"no servers: {text[:200]}"
    behind = [s for s in shown
              if not s["primary"] or any(c["role"] not in ("primary", "replica") for c in s["copies"])]
    return f"not in step: {json.dumps(behind)}" if behind else ""


def help_pool(system, operator, pool, status):
    """What an attentive operator does about a pool that waits for one."""
    if status["problem"]:
        yield from operator.ctl("recover")
    # A restored backup brings back a pool that was removed.
    other = re.search(r"is used by pool (\S+), too", (status["rejected"] or {}).get("why", ""))
    if other:
        yield from operator.ctl("pool", "remove", other[1], "--yes")
    for ejected in status["ejected"]:
        _, said = yield from operator.ctl("server", "restore", pool, ejected["server"])
        if "server pin" in said:
            yield from operator.ctl("server", "pin", pool, ejected["server"])
    transition = status["transition"] or {}
    if transition.get("paused"):
        yield from operator.ctl("transition", "resume", pool)
    for why in transition.get("blocked_on", []):
        # Of that server alone: another one may have data of others.
        named = re.search(r"transition discard \S+ ([^\s;]+)", why)
        # A key of our clients: it was deleted while this box was away, or they will miss it.
        left = re.search(r"(\S+) holds \d+ keys? that .* (\S+): the only cop", why)
        if left and (oracle.parse_key(left[2].encode()) or FEATURE_MARK.decode() in why):
            named = left
        if named:
            yield from operator.ctl("transition", "discard", pool, named[1])
        elif "transition abort" in why:
            yield from operator.ctl("transition", "abort", pool, "--yes")


def help_after_backup(operator):
    """If the tree has missed a promotion and that primary has restarted, an operator must choose."""
    for server in (yield from servers_of(operator)):
        if "from a backup; all instances answer" in (server.get("why_unprotected") or ""):
            yield from operator.ctl("promote", "--lose-writes", STORE, server["server"])


def help_after_eviction(system, operator):
    """A primary may evict between the coordinator's last poll and its demotion. The coordinator
    then cannot tell that from a replica's eviction, and asks for CONFIG RESETSTAT."""
    servers = yield from servers_of(operator)
    problems = {copy["address"]: copy["problem"] or ""
                for server in servers for copy in server.get("copies") or []}
    for box in system.boxes[STORE]:
        for copy in getattr(box, "copies", []):
            if copy.has_evicted and "it has evicted keys" in problems.get(copy.address, ""):
                yield from copy_states.command(copy, "CONFIG", "RESETSTAT")


def come_to_rest(system, operator, seconds):
    """See to each pool until it is at rest, and has been for LOOKS. Returns what still is not, by pool."""
    end, calm = time.monotonic() + seconds, 0
    while True:
        statuses = {pool: system.status(pool) for pool in (CACHE, STORE)}
        left = {pool: why for pool, s in statuses.items() if (why := why_not_at_rest(s))}
        if STORE not in left and (why := why_not_in_step(system)):
            left[STORE] = why
        calm = 0 if left else calm + 1
        if calm > LOOKS or time.monotonic() > end:
            return left
        if STORE in left:
            yield from help_after_backup(operator)
            yield from help_after_eviction(system, operator)
        for pool in left:
            if statuses[pool]:
                yield from help_pool(system, operator, pool, statuses[pool])
        yield 2


def name_of(key):
    return "{}:{}".format(*(oracle.parse_key(key) or ("odd", repr(key)[:60])))


def look_at_store(system, history, losses):
    """Add to the history what every key reads as now; return what only the servers show."""
    code, text = system.ctl("export", STORE)
    if code:
        return [Violation("STUCK", STORE, f"cannot be exported: {text.strip()[:200]}", None)]
    keys = oracle.load_keys(KEYS[STORE])
    pool = yaml.safe_load(text)["pools"][STORE]
    # Replicas move no key, and a proxy's own file cannot have those that agents promote.
    for server in pool["servers"]:
        if isinstance(server, dict):
            server.pop("replicas", None)
    for option in ("promoted_by", "write_copies", "write_copies_min", "reads"):
        pool.pop(option, None)
    owner = {key: system.box_at(at).address for key, at in oracle.owners(pool, keys).items()}
    found = marks_left(system, set(owner.values()))
    found += misplaced(system, owner, losses.leftovers | losses.copies - set(owner.values()))
    found += wrongly_traced(system, owner, keys)
    found += read_by_proxies(system, history, keys)
    return found


def marks_left(system, ring):
    """A box keeps its mark when it leaves and the next transition begins at once: it harms nobody, and
    goes when the box is taken in again."""
    end = time.monotonic() + CLEANED_S
    while True:
        found = [Violation("MARK", key.decode(errors="replace"), f"is left on {box.address}", None)
                 for box in system.boxes[STORE] if box.address in ring
                 for key in box.redis().scan_iter(match="twinring:*", count=5000) if key.startswith(MARKS)]
        if not found or time.monotonic() > end:
            return found
        time.sleep(1)


def misplaced(system, owner, leftovers):
    """Keys on two boxes or on one that does not own them."""
    boxes_of = {}
    for box in system.boxes[STORE]:
        for key in box.redis().scan_iter(count=5000):
            if not key.startswith((*MARKS, *OURS)) and box.address not in leftovers:
                boxes_of.setdefault(key, []).append(box.address)
    for key, boxes in boxes_of.items():
        if len(boxes) > 1 or owner.get(key, boxes[0]) != boxes[0]:
            where = " and ".join(f"{b} ({what_is_at(system, b, key)})" for b in boxes)
            yield Violation("MISPLACED", name_of(key),
                            f"on {where}; belongs on {owner.get(key, 'one')}", None)


def what_is_at(system, address, key):
    """The beginning of a key's value, and how long nobody has touched it."""
    server = next(b for b in system.boxes[STORE] if b.address == address).redis()
    try:
        idle = server.object("idletime", key)  # reading ends it
        return f"{server.get(key)[:24]!r}, idle for {idle} s"
    except redis.RedisError as e:
        return str(e)


def wrongly_traced(system, owner, keys):
    """`twinringctl trace` names the server that has the key."""
    for key in keys[::len(keys) // TRACED_KEYS]:
        _, text = system.ctl("trace", STORE, key.decode(), "-j")
        try:
            said = system.box_at(json.loads(text)["current"]["address"]).address
        except (ValueError, LookupError, StopIteration):
            said = text.strip()[:100]
        if said != owner[key]:
            yield Violation("TRACE", name_of(key), f"says {said}, it is on {owner[key]}", None)


def read_by_proxies(system, history, keys):
    for host in system.hosts:
        try:
            got = oracle.read_redis(Proxy(host.proxy_addr(STORE)), keys)
        except redis.RedisError as e:
            yield Violation("REFUSED", host.id, f"does not answer at the end: {e}", None)
            continue
        for key, (read, _) in got.items():
            history.add(*oracle.parse_key(key), read)
