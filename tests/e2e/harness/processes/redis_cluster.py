"""A real Redis Cluster of any server program, and what its operators do to it.

    cluster = RedisCluster(world)               # three primaries, with one replica each
    proxy = world.proxy({"p": cluster.pool()})

The start takes about 2.5 s, because a new primary refuses keys in its first 2 s. Tests that do not
harm the Cluster can share one through `module_world`.
"""

import binascii
import contextlib
import functools
import itertools
import os
import re
import subprocess
import time
from collections import Counter, namedtuple

from ..clients.wire import decode
from ..env import OutOfTime, free_port, patience, program, scaled, wait_for
from . import programs
from .process import LaunchFailed
from .servers import TRIES, Redis

SLOTS = 16384
# A line of CLUSTER NODES. `primary` is an id or "-"; `slots` is a tuple of (first, last).
Entry = namedtuple("Entry", "flags primary slots")


def servers():
    """The programs of SERVERS, or else of PATH, that can be nodes of these Clusters."""
    return [p for p in programs.given() if p.protocol == "redis" and p.version >= (7,)]


def slot_of(key):
    """The slot of a key, which is bytes or text."""
    key = key.encode() if isinstance(key, str) else key
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and closed else key, 0) % SLOTS


@functools.cache
def _tags():
    tags = {}
    for number in itertools.count():
        tags.setdefault(slot_of(b"%d" % number), number)
        if len(tags) == SLOTS:
            return tags


def key_in(slot, name="k"):
    """A key of this slot, such as b"{3560}k"."""
    return b"{%d}%s" % (_tags()[slot], name.encode() if isinstance(name, str) else name)


def _ranges(slots):
    """(first, last) of each run in a sorted list of slots."""
    runs = itertools.groupby(enumerate(slots), lambda pair: pair[1] - pair[0])
    return [(run[0][1], run[-1][1]) for run in (list(group) for _, group in runs)]


class Node(Redis):
    """One server of a Cluster. `port` never has TLS, so that tests can look into the server."""

    def __init__(self, cluster):
        super().__init__(cluster.world.dir, cluster.world.name("node"), password=cluster.password)
        self.cluster = cluster
        self.id = os.urandom(20).hex()
        self.elected_at = float("-inf")
        self.port, self.bus_port = free_port(), free_port()
        self.tls_port = free_port() if cluster.tls else None
        self.config_path = self.workdir / f"{self.name}.nodes"

    @property
    def cluster_port(self):
        """The port that the other nodes and the proxy use."""
        return self.tls_port or self.port

    def arguments(self):
        cluster = self.cluster
        words = [cluster.program.path, "--bind", self.host, "--port", self.port, "--save", "",
                 "--dir", self.workdir, "--dbfilename", f"{self.name}.rdb",
                 "--appenddirname", f"{self.name}.aof", "--repl-diskless-sync-delay", 0,
                 *programs.cluster_options(cluster.program), "--cluster-port", self.bus_port,
                 "--cluster-config-file", self.config_path,
                 "--cluster-node-timeout", cluster.node_timeout_ms,
                 "--cluster-require-full-coverage", "yes" if cluster.full_coverage else "no",
                 "--cluster-allow-replica-migration", "no"]
        if self.password:
            words += ["--requirepass", self.password, "--masterauth", self.password]
        if cluster.tls:
            certificates, pair = cluster.tls
            words += ["--tls-port", self.tls_port, "--tls-cert-file", pair[0],
                      "--tls-key-file", pair[1], "--tls-ca-cert-file", certificates.ca,
                      "--tls-auth-clients", "no", "--tls-cluster", "yes",
                      "--tls-replication", "yes"]
        if cluster.hostname:
            words += ["--cluster-announce-hostname", cluster.hostname,
                      "--cluster-preferred-endpoint-type", "hostname"]
        return [*words, *cluster.options]

    def ask(self, *words):
        """The decoded reply. An error fails the test."""
        reply = decode(self.call(*words))
        assert not isinstance(reply, Exception), f"{self.name}: {words[:4]}: {reply}"
        return reply

    def info(self, *words):
        """The fields of INFO or CLUSTER INFO, as in info("INFO", "replication")."""
        lines = self.ask(*words).decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def is_primary(self):
        return self.ask("ROLE")[0] == b"master"

    def view(self):
        """{id: Entry}: what this node believes."""
        entries = {}
        for line in self.ask("CLUSTER", "NODES").decode().splitlines():
            words = line.split()
            spans = [word.split("-") for word in words[8:] if word[0] != "["]
            entries[words[0]] = Entry(frozenset(words[2].split(",")) - {"myself"}, words[3],
                                      tuple((int(span[0]), int(span[-1])) for span in spans))
        return entries

    def slots(self):
        """The slots that this node believes to own."""
        return [slot for first, last in self.view()[self.id].slots
                for slot in range(first, last + 1)]

    def stop(self):
        """A clean end waits for the replicas, and no test needs that."""
        if self.popen:
            self.kill()


class RedisCluster:
    """Starts at once, and returns when it is settled. `world` stops the nodes at the end.

    server: a programs.Program, a path or a name in PATH; the default is Debian's Redis.
    replicas: how many each primary has.
    tls: (tls.Certificates, (certificate, key)); nodes and seeds then use `Node.tls_port`.
    hostname: every node announces this name in place of its address.
    unassigned: slots that no node gets. The Cluster then does not require full coverage.
    options: more words for each server's command line.
    """

    def __init__(self, world, server=None, primaries=3, replicas=1, password=None, tls=None,
                 hostname=None, node_timeout_ms=15000, full_coverage=None, unassigned=(),
                 options=()):
        self.world = world
        server = server or program("redis-server")
        self.program = server if isinstance(server, programs.Program) else programs.identify(server)
        self.replicas_each = replicas
        self.password, self.tls, self.hostname = password, tls, hostname
        self.node_timeout_ms, self.options = node_timeout_ms, list(options)
        self.full_coverage = not unassigned if full_coverage is None else full_coverage
        missing = set(unassigned)
        shares = [[slot for slot in range(SLOTS * i // primaries, SLOTS * (i + 1) // primaries)
                   if slot not in missing] for i in range(primaries)]
        self.nodes = self._launch(shares, replicas)
        self.settle("fail" if missing and self.full_coverage else "ok")

    # --- start and stop --------------------------------------------------------------------

    def _launch(self, shares, replicas):
        """New nodes, primaries first. Each finds all of them in its file: that is faster than
        CLUSTER MEET."""
        shares = [_ranges(slots) for slots in shares]
        for attempt in range(TRIES):
            shards = [[self.world.add(Node(self)) for _ in range(1 + replicas)] for _ in shares]
            nodes = [node for rank in zip(*shards) for node in rank]
            for node in nodes:
                node.config_path.write_text(self._nodes_file(node, shards, shares))
                node.argv = node.arguments()
                node.start()
            try:
                return [node.wait_up() for node in nodes]
            except LaunchFailed:  # another process took a port
                for node in nodes:
                    node.stop()
                if attempt == TRIES - 1:
                    raise

    def _nodes_file(self, myself, shards, shares):
        lines = []
        for epoch, (shard, ranges) in enumerate(zip(shards, shares), 1):
            for node in shard:
                address = f"{node.host}:{node.cluster_port}@{node.bus_port}"
                if self.program.version >= (7, 2):
                    address = (f"{node.host}:{node.port}@{node.bus_port},,"
                               f"tls-port={node.tls_port or 0},shard-id={shard[0].id[::-1]}")
                role = "master -" if node is shard[0] else f"slave {shard[0].id}"
                spans = [f"{first}-{last}" for first, last in ranges if node is shard[0]]
                flags = f"myself,{role}" if node is myself else role
                lines.append(" ".join([node.id, address, flags,
                                       f"0 0 {epoch if ranges else 0} connected", *spans]))
        epoch = len(shards) if any(shares) else 0
        return "\n".join([*lines, f"vars currentEpoch {epoch} lastVoteEpoch 0", ""])

    def settle(self, state="ok"):
        """Waits until the running nodes agree, the replicas are in step, and CLUSTER SLOTS lists
        them. Each node must report this `state`, unless it is None."""
        self._ping_interval(100)
        self._next_hurry = time.monotonic() + 0.2
        wait_for(lambda: self._agree() and self._in_step() and self._all_listed(state), 60,
                 "the Cluster to settle")
        self._ping_interval(0)

    def _ping_interval(self, ms):
        if self.program.version >= (7, 2):
            for node in self.running():
                node.ask("CONFIG", "SET", "cluster-ping-interval", ms)

    def _hurry_gossip(self):
        """Redis 7.0 has no cluster-ping-interval, and needs seconds to spread news. A new
        handshake with a known node sends the state at once."""
        if self.program.version >= (7, 2) or time.monotonic() < self._next_hurry:
            return
        for node, other in itertools.permutations(self.running(), 2):
            node.ask("CLUSTER", "MEET", other.host, other.cluster_port, other.bus_port)
        self._next_hurry = time.monotonic() + 1

    def _agree(self):
        running = self.running()
        views = [node.view() for node in running]
        for view in views:
            if view != views[0]:
                self._hurry_gossip()
            assert view == views[0], f"two views: {view} and {views[0]}"
        for node in running:
            assert views[0].get(node.id) and not views[0][node.id].flags & {"fail", "fail?"}
        return True

    def _in_step(self):
        for primary in self.primaries():
            offset = primary.ask("ROLE")[1]
            for replica in self.replicas(primary):
                role = replica.ask("ROLE")
                assert role[2:4] == [primary.cluster_port, b"connected"], f"{replica.name}: {role}"
                if offset == 0:
                    # CLUSTER SLOTS hides a replica at offset 0. The primary has never had a write.
                    primary.ask("FLUSHALL")
                assert role[4] >= max(offset, 1), f"{replica.name} is behind"
        return True

    def _all_listed(self, state):
        wanted = {node.id.encode() for primary in self.primaries() if primary.slots()
                  for node in (primary, *self.replicas(primary))}
        for node in self.running():
            listed = {entry[2] for span in node.ask("CLUSTER", "SLOTS") for entry in span[2:]}
            if wanted - listed:
                self._hurry_gossip()
            assert wanted <= listed, f"{node.name} does not list {wanted - listed}"
            assert state in (None, node.info("CLUSTER", "INFO")["cluster_state"])
        return True

    def stop(self):
        for node in self.nodes:
            node.stop()

    # --- who has what ----------------------------------------------------------------------

    def seeds(self, nodes=None):
        """Lines for a pool's `servers`; the default is the first node alone."""
        return [f"{self.hostname or node.host}:{node.cluster_port}:1"
                for node in nodes or self.nodes[:1]]

    def pool(self, seeds=None, **options):
        """A pool for world.proxy(). `seeds` are nodes. The caller adds passwords and TLS."""
        return {"protocol": "redis", "distribution": "redis_cluster",
                "timeout_ms": int(scaled(5000)), **options, "servers": self.seeds(seeds)}

    def running(self):
        return [node for node in self.nodes if node.is_running()]

    def primaries(self):
        return [node for node in self.running() if node.is_primary()]

    def replicas(self, primary=None):
        """The running replicas of one primary, or all."""
        return [node for node in self.running() if not node.is_primary()
                and (primary is None or node.view()[node.id].primary == primary.id)]

    def owner(self, key_or_slot):
        """The running primary that claims the slot, or None."""
        slot = key_or_slot if isinstance(key_or_slot, int) else slot_of(key_or_slot)
        for node in self.running():
            if any(first <= slot <= last for first, last in node.view()[node.id].slots):
                return node
        return None

    def redirections(self):
        """How often the running nodes have answered MOVED, ASK, TRYAGAIN and CLUSTERDOWN."""
        counts = Counter()
        for node in self.running():
            errors = node.info("INFO", "errorstats")
            for name in ("MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN"):
                counts[name] += int(re.search(r"\d+", errors.get(f"errorstat_{name}", "0"))[0])
        return counts

    def fill(self, slots, count):
        """Writes `count` keys into each slot, so that its move takes some time."""
        for primary in self.primaries():
            with primary.client() as c:
                for slot in set(slots) & set(primary.slots()):
                    words = [w for i in range(count) for w in (key_in(slot, f"filler{i}"), "x")]
                    assert c.resp("MSET", *words) == b"+OK\r\n"

    def key_on(self, primary, name="k"):
        """A key in the first slot of this primary."""
        return key_in(primary.slots()[0], name)

    # --- one slot moves, step by step ------------------------------------------------------

    def begin_move(self, slot, target):
        """From now on the owner answers -ASK for keys that it lacks. Returns the owner."""
        source = self.owner(slot)
        target.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", source.id)
        source.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id)
        return source

    def move_keys(self, keys, target):
        """Moves keys of one slot whose move has begun."""
        auth = ["AUTH", self.password] if self.password else []
        self.owner(keys[0]).ask("MIGRATE", target.host, target.cluster_port, "", 0,
                                int(patience(10000)), *auth, "KEYS", *keys)

    def finish_move(self, slot, target):
        """Moves the other keys, and gives the slot to the target."""
        source = self.owner(slot)

        def drained():
            keys = source.ask("CLUSTER", "GETKEYSINSLOT", slot, 1000)
            if keys:
                self.move_keys(keys, target)
            return not keys
        wait_for(drained, 60, f"the keys of slot {slot} to move")
        others = [node for node in self.primaries() if node not in (source, target)]
        for node in (target, source, *others):
            node.ask("CLUSTER", "SETSLOT", slot, "NODE", target.id)

    def move_slot(self, slot, target):
        self.begin_move(slot, target)
        self.finish_move(slot, target)

    # --- atomic slot migration -------------------------------------------------------------

    @property
    def has_atomic_migration(self):
        return self.program.version >= ((9,) if self.program.name.startswith("valkey") else (8, 4))

    def migrate_atomically(self, first, last, target):
        """Moves the slots from `first` to `last`, which have one owner, and waits for the end."""
        source = self.owner(first)
        if self.program.name.startswith("valkey"):
            source.ask("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", target.id)
        else:
            target.ask("CLUSTER", "MIGRATION", "IMPORT", first, last)
        wait_for(lambda: first in target.slots() and first not in source.slots(), 60,
                 f"slots {first}-{last} to migrate")
        self.settle()

    # --- redis-cli --cluster ---------------------------------------------------------------

    def cli(self, verb, *words):
        """Runs `redis-cli --cluster` of the servers' own release, and returns its output. Nodes
        among the words become their addresses."""
        folder, name = os.path.split(self.program.path)
        argv = [os.path.join(folder, name.replace("-server", "-cli")),
                *(["-a", self.password, "--no-auth-warning"] if self.password else []),
                *(["--tls", "--cacert", self.tls[0].ca] if self.tls else []), "--cluster", verb,
                *(f"{w.host}:{w.cluster_port}" if isinstance(w, Node) else str(w) for w in words),
                "--cluster-yes"]
        done = subprocess.run(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.STDOUT, timeout=patience(600), check=False)
        assert done.returncode == 0, f"{argv}:\n{done.stdout[-3000:]}"
        return done.stdout

    def add_shard(self):
        """Adds a primary without slots, and its replicas. Returns the primary."""
        known = self.primaries()[0]
        primary, *replicas = [self._launch([[]], 0)[0] for _ in range(1 + self.replicas_each)]
        for node in (primary, *replicas):
            self.cli("add-node", node, known)
            for other in self.running():  # faster than gossip
                node.ask("CLUSTER", "MEET", other.host, other.cluster_port, other.bus_port)
            self.nodes.append(node)
            self.settle(state=None)
        for node in replicas:
            wait_for(lambda: node.ask("CLUSTER", "REPLICATE", primary.id), 30, "the new primary")
        self.settle()
        return primary

    def rebalance(self, weights=None):
        """Spreads the slots over all primaries. weights: {primary: number}; the default is 1."""
        pairs = [f"{node.id}={weight}" for node, weight in (weights or {}).items()]
        self.cli("rebalance", self.primaries()[0], "--cluster-use-empty-masters",
                 "--cluster-threshold", "0.001", "--cluster-pipeline", 100,
                 *(["--cluster-weight", *pairs] if pairs else []))
        self.settle()

    def remove_shard(self, primary):
        """Gives the primary's slots to the others, then removes and stops the shard's nodes."""
        leaving = [*self.replicas(primary), primary]
        if primary.slots():
            self.rebalance({primary: 0})
        known = next(node for node in self.primaries() if node is not primary)
        for node in leaving:
            self.cli("del-node", known, node.id)
            self.nodes.remove(node)
            node.stop()
        self.settle()

    # --- failovers -------------------------------------------------------------------------

    def failover(self, primary):
        """A manual failover, which loses no write. Returns the new primary."""
        replica = self.replicas(primary)[0]
        for _ in range(3):  # right after another failover a replica may get too few votes
            # A node begins no election within four node timeouts of its last one.
            time.sleep(max(0, replica.elected_at + self.node_timeout_ms / 250 - time.monotonic()))
            replica.ask("CLUSTER", "FAILOVER")
            with contextlib.suppress(OutOfTime):
                wait_for(replica.is_primary, 10, "the election")  # the node gives up after 5 s
            replica.elected_at = time.monotonic()
            if replica.is_primary():
                break
        wait_for(lambda: replica.is_primary() and not primary.is_primary(), 30, "the failover")
        self.settle()
        return replica

    def kill(self, node):
        """kill -9. After `node_timeout_ms` the Cluster promotes a replica. `node.restart()` brings
        the node back."""
        node.kill()
