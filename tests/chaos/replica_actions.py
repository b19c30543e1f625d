"""What operators do and what goes wrong when the store has replicas: `--replicas`.

One action at a time meets the copies of a server. The next comes when the server is protected
again, or a minute later. No action destroys the last copy of a write, so nothing may be lost."""

import contextlib
import time

import copy_states
import redis
from faults import ACTIONS as FAULTS
from faults import Faults
from harness.checkers.judge import Violation
from operator_actions import ACTIONS as OPERATIONS
from operator_actions import Operator, address
from settings import CACHE, STORE
from steps import until

RECOVERY_S = 60


def servers_of(actor):
    """What `twinringctl servers` says of the store; [] while nobody can say it."""
    shown = yield from actor.ask_json("servers", STORE)
    return shown[0]["servers"] if shown else []


def server_at(actor, box):
    for server in (yield from servers_of(actor)):
        if any(copy["address"] in box.addresses for copy in server.get("copies") or []):
            return server
    return None


def is_whole(server):
    roles = {copy["role"] for copy in server["copies"]}
    return server["protected"] and roles == {"primary", "replica"}


def recovers(actor, box):
    """Waits until all copies are in step, or the server has left the ring."""
    end = time.monotonic() + RECOVERY_S * actor.run.arguments.slow
    yield 4  # what the coordinator says may be from before the fault
    while time.monotonic() < end:
        server = yield from server_at(actor, box)
        if is_whole(server) if server else (yield from actor.is_out(box)):
            return True
        yield 1
    return False


def choose_server(actor, copies_min=1):
    """(server, box) of a server of the store that no fault is at; or (None, None)."""
    servers = [s for s in (yield from servers_of(actor))
               if len(s.get("copies") or []) >= copies_min and is_whole(s)]
    for server in actor.random.sample(servers, len(servers)):
        box = actor.system.box_at(server["copies"][0]["address"])
        if actor.free(box.address):
            return server, box
    return None, None


class ReplicaOperator(Operator):
    """A server with replicas is neither replaced nor renamed: its copies change instead."""

    def free_boxes(self, pool, servers):
        used = {self.system.box_at(address(s)).address for s in servers} | self.reserved
        return [b for b in self.system.boxes[pool] if b.address not in used]

    def expand(self, pool):
        if pool == CACHE:
            return (yield from super().expand(pool))
        servers = yield from self.servers(pool)
        free = self.free_boxes(pool, servers)
        if servers and free:
            box = self.random.choice(free)
            yield from self.ctl("expand", pool, box.address, self.new_name(servers),
                                "--replicas", ",".join(box.addresses[1:]))

    def replace(self, pool):
        yield from super().replace(pool) if pool == CACHE else self.promote(pool)

    def rename(self, pool):
        yield from super().rename(pool) if pool == CACHE else self.renew_replica(pool)

    def set_servers(self, pool, entries, *options):
        if pool == STORE:
            entries = [self._with_replicas(entry) for entry in entries]
        return (yield from super().set_servers(pool, entries, *options))

    def _with_replicas(self, entry):
        where, name = entry.split()
        place, _, weight = where.rpartition(":")
        return self.system.box_at(place).server(name) | {"weight": int(weight)}

    def eject(self, pool):
        yield from super().eject(pool) if pool == CACHE else self.promote(pool)

    def promote(self, _pool):
        """A planned promotion, also while other faults go on."""
        servers = yield from servers_of(self)
        if servers:
            server = self.random.choice(servers)
            replicas = [c["address"] for c in server.get("copies") or [] if c["role"] == "replica"]
            target = self.random.sample(replicas, min(len(replicas), self.random.randrange(2)))
            yield from self.ctl("promote", STORE, server["server"], *target)

    def renew_replica(self, _pool):
        """A replica is removed, and added again."""
        server, box = yield from choose_server(self)
        if not server:
            return
        replicas = [c["address"] for c in server["copies"] if c["role"] == "replica"]
        copy = self.random.choice(replicas)
        with self.reserve(box.address):
            code, _ = yield from self.ctl("replica", "remove", STORE, server["server"], copy)
            if code == 0:
                yield self.random.uniform(1, 10)
                yield from self.ctl("replica", "add", STORE, server["server"], copy)
                yield from recovers(self, box)


class ReplicaFaults(Faults):
    def box(self):
        box = super().box()
        return self.random.choice(getattr(box, "copies", [box]))

    def server(self):
        box = self.random.choice(self.system.boxes[CACHE])
        if self.free(box.address):
            yield from self._away(box.program, self.random.choice(["kill", "pause"]),
                                  self.random.choice([0, 0.5, 2, 5, 8, 12]))

    def _copy_fails(self, role, fault, copies_min=1):
        server, box = yield from choose_server(self, copies_min)
        if not server:
            return
        at = self.random.choice([c["address"] for c in server["copies"] if c["role"] == role])
        copy = box.copies[box.addresses.index(at)]
        with self.reserve(box.address):
            self.journal.write(f"{copy.program.name} is {at}, a {role} of {server['server']}")
            yield from fault(copy, self.random.choice([0, 1, 5, 8, 12]))
            yield from recovers(self, box)

    def _killed_or_paused(self, copy, seconds):
        yield from self._away(copy.program, self.random.choice(["kill", "pause"]), seconds)

    def _cut_off(self, copy, seconds, host=None):
        """Only one host still reaches it."""
        host = host or self.host()
        self.say(f"{copy.program.name}: cut off with {host.id}, {seconds + 3} s")
        rules = self.system.network.isolate(copy.ip, copy.port, host.number)
        yield seconds + 3
        self.system.network.mend(rules)
        self.journal.write(f"{copy.program.name}: mended")

    def _emptied(self, copy, seconds):
        """With `write_copies_min: 1` the replica may have been dropped a moment ago, and then the
        primary's disk is the only copy."""
        if self.run.write_copies_min < 2:
            return (yield from self._killed_or_paused(copy, seconds))
        self.say(f"{copy.program.name}: killed, comes back empty after {seconds} s")
        copy.program.kill()
        copy.empty_disk()
        yield seconds
        copy.program.start()

    def _from_snapshot(self, copy, seconds):
        """Only with `write_copies_min: 2`, for the same reason."""
        if self.run.write_copies_min < 2:
            return (yield from self._from_aof(copy, seconds))
        snapshot = yield from copy_states.take_snapshot(copy)
        yield self.random.uniform(1, 4)
        self.say(f"{copy.program.name}: killed, comes back with an old snapshot after {seconds} s")
        yield from copy_states.restart_from_snapshot(copy, snapshot, seconds)

    def _from_aof(self, copy, seconds):
        if copy_states.has_whole_aof(copy):
            yield from self._away(copy.program, "kill", seconds)

    def _broken_disk(self, copy, seconds):
        self.say(f"{copy.program.name}: cannot write snapshots, {seconds + 3} s")
        yield from copy_states.fail_snapshots(copy, seconds + 3)

    def _stalled(self, copy, seconds):
        yield from self._away(copy.program, "pause", seconds + 3)

    def _slow(self, copy, seconds):
        self.say(f"{copy.program.name}: slow, {seconds + 3} s")
        yield from copy_states.run_slowly(copy, seconds + 3)

    def _loading(self, copy, seconds):
        self.say(f"{copy.program.name}: loads a full copy, up to {seconds + 3} s")
        primary = self.system.box_at(copy.address).primary()
        yield from copy_states.load_slowly(copy, primary, seconds + 3)

    def _evicting(self, copy, seconds):
        self.say(f"{copy.program.name}: may evict keys, {seconds + 3} s")
        yield from copy_states.allow_eviction(copy, seconds + 3)

    def _any_fault(self):
        return self.random.choice([self._killed_or_paused, self._killed_or_paused, self._cut_off,
                                   self._emptied, self._from_snapshot, self._broken_disk])

    def _sickness(self):
        return self.random.choice([self._stalled, self._slow, self._loading, self._evicting])

    def primary(self):
        yield from self._copy_fails("primary", self._any_fault())

    def replica(self):
        yield from self._copy_fails("replica", self._any_fault())

    def primary_of_equal_replicas(self):
        """The primary stalls until its replicas have the same data, and dies. Then only their
        priorities decide."""
        def fail(primary, seconds):
            box, began = self.system.box_at(primary.address), time.monotonic()
            replicas = [copy for copy in box.copies if copy is not primary]
            self.say(f"{primary.program.name}: stalls, and is killed")
            primary.program.pause()
            yield 1
            label = copy_states.label_if_equal(replicas)
            primary.program.kill()
            promoted = yield from copy_states.first_master(replicas, 20)
            # An operator may have chosen, and a backup may bring such a request back.
            others = [line for line in self.journal.between(began - RECOVERY_S, time.monotonic())
                      if "restored from its backup" in line
                      or label and f"promote {STORE} {label['server']} " in line]
            if label and promoted and not others:
                self.counts["judged priorities"] += 1
                best = min(replicas, key=lambda copy: (copy.priority == 0, copy.priority))
                if promoted is not best:
                    self.run.seen.append(Violation(
                        "PRIORITY", promoted.address, f"is promoted with priority "
                        f"{promoted.priority}, although {best.address} has {best.priority} and "
                        f"the same data; at {self.journal.seconds(began):.0f} s", None))
            yield seconds
            primary.program.start()
        yield from self._copy_fails("primary", fail, copies_min=3)

    def sick_replica(self):
        yield from self._copy_fails("replica", self._sickness())

    def primary_beside_sick_replica(self):
        """The primary restarts meanwhile. The replica has every write, or the primary's AOF has."""
        def both(replica, seconds):
            primary = self.system.box_at(replica.address).primary()
            if primary is replica:
                return
            ended = []

            def sicken():
                try:
                    yield from self._sickness()(replica, seconds)
                finally:
                    ended.append(True)
            self.run.steps.start("sick replica", sicken())
            yield self.random.uniform(0, seconds + 2)
            yield from self.random.choice([self._from_snapshot, self._from_aof])(primary, 0)
            yield from until(lambda: ended, RECOVERY_S)
        yield from self._copy_fails("replica", both)

    def all_copies(self):
        """The power fails, and each copy comes back with its whole AOF."""
        def restart(primary, seconds):
            copies = self.system.box_at(primary.address).copies
            if not all(map(copy_states.has_whole_aof, copies)):
                return
            self.say(f"all copies of {primary.address}: killed, {seconds} s")
            for copy in copies:
                copy.program.kill()
            yield seconds
            for copy in self.random.sample(copies, len(copies)):
                copy.program.start()
                yield self.random.uniform(0, 3)
        yield from self._copy_fails("primary", restart)

    def power_cut(self):
        """The coordinator fails too, and one copy comes back with an old snapshot. With
        `write_copies_min: 1` that is a replica, since the primary may have gone on alone."""
        def cut(stale, seconds):
            box = self.system.box_at(stale.address)
            snapshot = yield from copy_states.take_snapshot(stale)
            yield self.random.uniform(1, 4)
            if not all(map(copy_states.has_whole_aof, box.copies)) or (
                    self.run.write_copies_min < 2 and box.primary() is stale):
                return
            self.say(f"power cut, {seconds} s: {stale.program.name} has an old snapshot")
            is_primary, began = box.primary() is stale, time.monotonic()
            for copy in box.copies:
                copy.program.kill()
            self.run.power_cuts += [(began, time.monotonic())] * is_primary
            self.run.steps.start("coordinator", self.coordinator())
            yield seconds
            for copy in self.random.sample(box.copies, len(box.copies)):
                if copy is stale:
                    yield from copy_states.restart_from_snapshot(copy, snapshot, 0)
                else:
                    copy.program.start()
                yield self.random.uniform(0, 3)
        yield from self._copy_fails("primary" if self.run.write_copies_min == 2 else "replica", cut)

    def slow_command(self):
        """The primary runs it, and then its replicas do, as with FLUSHDB of many keys."""
        def run(primary, seconds):
            self.say(f"{primary.program.name} and its replicas: busy, {seconds + 1} s each")
            copies = self.system.box_at(primary.address).copies
            yield from copy_states.keep_busy([primary], seconds + 1)
            yield from copy_states.keep_busy([c for c in copies if c is not primary], seconds + 1)
        yield from self._copy_fails("primary", run)

    def _own_keys_vanish(self, remove):
        """Mostly the primary fails before the coordinator has restored them."""
        def lose_them(primary, seconds):
            with contextlib.suppress(redis.RedisError):
                remove(primary)
                self.say(f"{primary.program.name}: {remove.__name__}, "
                         f"labels left: {copy_states.has_label(primary)}")
            yield self.random.choice([0, 0, 0.1, 0.3])
            faults = [self._stalled, self._cut_off]
            faults += [self._emptied] * 2 * (self.run.write_copies_min == 2)
            yield from self.random.choice(faults)(primary, seconds)
        yield from self._copy_fails("primary", lose_them)

    def flushing_script(self):
        yield from self._own_keys_vanish(copy_states.delete_own_keys)

    def eviction(self):
        yield from self._own_keys_vanish(copy_states.evict_own_keys)

    def host_without_replicas(self):
        """One host reaches only the primary, which then may fail."""
        def hide(primary, seconds):
            host, network = self.host(), self.system.network
            self.say(f"{host.id}: reaches no replica of {primary.address}, {seconds + 5} s")
            rules = [rule for copy in self.system.box_at(primary.address).copies
                     if copy is not primary
                     for rule in network.hide(host.number, copy.ip, copy.port)]
            yield seconds + 5
            if self.random.randrange(2):
                yield from self._any_fault()(primary, 1)
            network.mend(rules)
            self.journal.write(f"{host.id}: reaches the replicas again")
        yield from self._copy_fails("primary", hide)

    def two_addresses(self):
        """For one host's subscriptions, each replica's address leads to the primary. Then the two
        are cut off together."""
        def mislead(primary, seconds):
            host, network, rules = self.host(), self.system.network, []
            self.say(f"{host.id}: all addresses of {primary.address} lead to the primary")
            for copy in self.system.box_at(primary.address).copies:
                if copy is not primary:
                    rules += network.alias(host.number, copy.ip, copy.port, primary.address)
                    with contextlib.suppress(redis.RedisError):
                        copy.redis().client_kill_filter(_type="pubsub")
            yield 3
            yield from self._cut_off(primary, seconds, host)
            network.mend(rules)
            for copy in self.system.box_at(primary.address).copies:
                if copy is not primary:
                    network.end_aliased(host.machine.popen.pid, copy.ip, copy.port)
        yield from self._copy_fails("primary", mislead)

    def primary_while_keys_move(self):
        yield from ReplicaOperator(self.run, self.random).wait_for_ring_change(STORE, 25)
        yield self.random.uniform(0, 5)
        yield from self.primary()

    def primary_and_coordinator(self):
        self.run.steps.start("coordinator", self.coordinator(), self.random.uniform(0, 4))
        yield from self.primary()


def table(kind, actions, left_out, more):
    return [(weight, getattr(kind, action.__name__)) for weight, action in actions
            if action.__name__ not in left_out] + more


# What is left out needs a server that is one box, or pools in a proxy's own file.
OPERATOR_ACTIONS = table(
    ReplicaOperator, OPERATIONS, {"expand_by_an_unfit_box", "promote_replica", "remove_and_add"},
    [(14, ReplicaOperator.expand), (8, ReplicaOperator.shrink), (8, ReplicaOperator.promote)])
FAULT_ACTIONS = table(
    ReplicaFaults, FAULTS, {"new_disk", "static_pools", "upgrade"},
    [(30, ReplicaFaults.primary), (20, ReplicaFaults.replica), (20, ReplicaFaults.sick_replica),
     (15, ReplicaFaults.primary_beside_sick_replica), (5, ReplicaFaults.all_copies),
     (30, ReplicaFaults.primary_of_equal_replicas),
     (15, ReplicaFaults.power_cut), (15, ReplicaFaults.slow_command),
     (15, ReplicaFaults.flushing_script), (15, ReplicaFaults.eviction),
     (20, ReplicaFaults.host_without_replicas), (20, ReplicaFaults.two_addresses),
     (20, ReplicaFaults.primary_while_keys_move), (10, ReplicaFaults.primary_and_coordinator)])
