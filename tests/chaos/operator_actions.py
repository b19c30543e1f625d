"""What operators do with twinringctl, in any order and at any time."""

import json
import re
import time

import redis
import unfit_boxes
from actor import Actor
from network import ZOOKEEPER_IP
from settings import SERVER_NAMES, STORE
from steps import until

# Options that an operator may change at any time: (option, values).
EDITS = [("timeout_ms", (500, 1000, 2000)), ("server_failure_limit", (2, 3, 5)),
         ("moving.keys_per_s", (100, 300, 600, 5000)), ("moving.slices", (0, 1, 16)),
         ("health.fall", (2, 3, 5)), ("health.rise", (3, 5)),
         ("ejection.min_interval_ms", (1000, 10000)), ("server_retry_timeout_ms", (500, 2000)),
         ("max_shrink_percent", (50, 90))]
# Of a store no loss is allowed, whatever it says.
STORE_EDITS = [("transition", ("instant", "two_ring"))]


def entry(server):
    """A server of a spec as the list of servers has it."""
    return f"{server['host']}:{server['port']}:{server['weight']} {server['name']}"


def address(server):
    return f"{server['host']}:{server['port']}"


class Operator(Actor):
    """What the commands answered is in the journal."""

    def servers(self, pool):
        """The servers that the spec wants; [] while nobody can say it."""
        shown = yield from self.ask_json("pool", "show", pool)
        return shown["spec"]["servers"] if shown and shown.get("spec") else []

    def free_boxes(self, pool, servers):
        used = {address(s) for s in servers} | self.reserved
        return [b for b in self.system.boxes[pool] if b.address not in used]

    def at_rest(self, pool):
        """The ring in force is the one that the spec wants: no box outside it has keys."""
        status = yield from self.ask_json("status", pool)
        pools = status["pools"] if status else []
        return bool(pools) and pools[0]["state"] == "ok" and not pools[0]["transition"]

    def comes_to_rest(self, pool, seconds):
        """Wait for it; false when the time is over."""
        end = time.monotonic() + seconds
        while not (yield from self.at_rest(pool)):
            if time.monotonic() > end:
                return False
            yield 1
        return True

    def wait_for_ring_change(self, pool, seconds):
        """Wait until a change of the ring is under way, or the time is over."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            status = yield from self.ask_json("status", pool)
            if status and status["pools"] and status["pools"][0]["transition"]:
                return
            yield 0.2

    def new_name(self, servers):
        used = {s["name"] for s in servers}
        return self.random.choice([n for n in SERVER_NAMES if n not in used])

    def set_servers(self, pool, entries, *options):
        return (yield from self.ctl("pool", "set", pool, *options,
                                    "servers=" + json.dumps(entries)))

    # --- changes of the ring -------------------------------------------------------------------

    def expand(self, pool):
        servers = yield from self.servers(pool)
        free = self.free_boxes(pool, servers)
        if not servers or not free:
            return
        count = 2 if len(free) > 1 and self.random.random() < 0.2 else 1
        words, names = [], list(servers)
        for box in self.random.sample(free, count):
            name = self.new_name(names)
            names.append({"name": name})
            words += [box.address + self.random.choice(["", "", ":2"]), name]
        yield from self.ctl("expand", pool, *words)

    def expand_by_an_unfit_box(self, _pool):
        """A new box of the store is not ready for it; the operator reads the status and mends that."""
        for attempt in range(2):
            if not (yield from self.comes_to_rest(STORE, 30)):
                return
            servers = yield from self.servers(STORE)
            boxes = self.free_boxes(STORE, servers)
            for box in self.random.sample(boxes, len(boxes)):
                if not self.free(box.address, box.program.name):
                    continue
                with self.reserve(box.address, box.program.name):
                    if unfit_boxes.is_empty(box) and (yield from self.is_out(box)):
                        return (yield from self._expand_by(next(self.run.unfit)(box, self.random),
                                                           servers))
            if attempt == 0:
                yield from self.shrink(STORE)  # there is no such box: make one

    def _expand_by(self, unfit, servers):
        box, kind = unfit.box, type(unfit).__name__
        unfit.spoil()
        self.journal.write(f"operator: {box.address} is not ready for the store: {kind}")
        expand = "expand", STORE, box.address, self.new_name(servers)
        code, text = yield from self.ctl(*expand)
        if code and "has keys, which the change can delete" in text:
            # An edit by hand gets no such warning. Then only the agent protects these keys.
            yield from self.ctl(*expand, "--lose-keys")
        if not (yield from self._is_complained_of(unfit, 30)):
            yield self.random.uniform(3, 6)  # nobody has noticed: it is in use
        elif self.random.random() < 0.3:
            yield from self.ctl("transition", "abort", STORE, "--yes")
        while True:
            try:
                self.run.seen += unfit.mend()
                break
            except redis.RedisError:
                yield 1
        self.journal.write(f"operator: {box.address} is ready for the store now")

    def _is_complained_of(self, unfit, seconds):
        """Wait until the status says what is wrong with the box; false when the box is taken in, or when
        the time is over."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            status = yield from self.ask("status", STORE, "-j")
            if unfit.complaint in status:
                return True
            if unfit.box.address in (yield from self.ask("export", STORE)):
                return False
            yield 1
        return False

    def shrink(self, pool):
        servers = yield from self.servers(pool)
        if len(servers) > 2:
            yield from self.ctl("shrink", pool, self.random.choice(servers)["name"])

    def replace(self, pool):
        servers = yield from self.servers(pool)
        free = self.free_boxes(pool, servers)
        if servers and free:
            yield from self.ctl("replace", pool, self.random.choice(servers)["name"],
                                self.random.choice(free).address)

    def reweight(self, pool):
        servers = yield from self.servers(pool)
        if servers:
            yield from self.ctl("reweight", pool, self.random.choice(servers)["name"],
                                self.random.choice([1, 1, 2, 3]))

    def rename(self, pool):
        """The same boxes; one has another name, or two have changed theirs."""
        servers = yield from self.servers(pool)
        if len(servers) < 2:
            return
        a, b = self.random.sample(servers, 2)
        if self.random.random() < 0.3:
            a["name"], b["name"] = b["name"], a["name"]
        else:
            a["name"] = self.new_name(servers)
        yield from self.set_servers(pool, [entry(s) for s in servers])

    def change_and_change_back(self, pool):
        """The spec as it was, while the ring is still on its way to another one."""
        before = yield from self.servers(pool)
        yield from self.random.choice([self.expand, self.replace, self.shrink])(pool)
        yield self.random.uniform(0, 8)
        if before:
            yield from self.set_servers(pool, [entry(s) for s in before])

    def promote_replica(self, _pool):
        """A master dies, its replica takes its place; later the old box comes back, with its disk or
        with an empty one. The replica is complete: no loss is allowed."""
        pool = STORE
        if not (yield from self.comes_to_rest(pool, 30)):
            return
        servers = yield from self.servers(pool)
        free = self.free_boxes(pool, servers)
        if not servers or not free:
            return
        server, new = self.random.choice(servers), self.random.choice(free)
        old = self.system.box_at(address(server))
        same_clock = old.program.environ == new.program.environ  # else Redis itself expires keys early
        alive = old.program.alive() and new.program.alive()
        if alive and same_clock and self.free(old.address, new.address):
            with self.reserve(old.address, new.address):
                # Another operator may have taken the new box out of the pool just now: it still has keys.
                if (yield from self.is_out(new)) and (yield from self._copy_and_kill(old, new)):
                    yield from self._promote(pool, server["name"], old, new)

    def _copy_and_kill(self, old, new):
        """Every key of the old box is on the new one, and the old one is dead."""
        master, replica = (redis.Redis(*b.addr, socket_timeout=3) for b in (old, new))
        complete = False
        try:
            if replica.exists("twinring:epoch"):
                return False  # keys are moving there, whatever a restored tree says
            replica.execute_command("REPLICAOF", *old.addr)
            if (yield from until(lambda: replica.info("replication").get(
                    "master_link_status") == "up", 10)):
                master.execute_command("CLIENT", "PAUSE", 5000, "WRITE")
                complete = master.execute_command("WAIT", 1, 2000) >= 1
        except redis.RedisError as e:
            self.journal.write(f"operator: {new.address} is not an instance of {old.address}: {e}")
        if complete:
            old.program.kill()
        while True:
            try:
                replica.execute_command("REPLICAOF", "NO", "ONE")
                return complete
            except redis.RedisError:
                yield 1

    def _promote(self, pool, name, old, new):
        self.journal.write(f"operator: {old.address} ({name}) is dead, {new.address} has its data")
        is_cut_off = self.random.random() < 0.7
        if is_cut_off:
            self.run.steps.start("cut_off", self._cut_off_a_host(self.random.choice([12, 15, 20, 30])))
        yield self.random.uniform(0, 5)
        servers = yield from self.servers(pool)
        in_force = yield from self.ask("export", pool)
        self.losses.copies.add(new.address)
        begins = not in_force or any(address(s) not in in_force for s in servers)
        if begins or not (yield from self.at_rest(pool)):
            # It waits, and copies of keys that other servers get meanwhile stay on the new box.
            self.losses.leftovers.add(new.address)
        for server in servers:
            if server["name"] == name:
                server["host"], server["port"] = new.address.split(":")
        code, _ = yield from self.set_servers(pool, [entry(s) for s in servers],
                                              f'has_data={{"{name}": "{new.address}"}}')
        if code:
            yield from self.ctl("replace", pool, name, new.address)
        if is_cut_off or self.random.random() < 0.5:
            # Some proxies do not know of the new box yet, and would write to the old one.
            yield from self.wait_for_ring_change(pool, 10)
            yield self.random.uniform(0, 2)
        else:
            yield self.random.uniform(2, 20)
        # Never the disk of a box that still may be asked for its keys.
        if (yield from self.at_rest(pool)) and self.random.random() < 0.5:
            old.empty_disk()
            self.journal.write(f"{old.address} comes back with an empty disk")
        else:
            self.losses.leftovers.add(old.address)
            self.journal.write(f"{old.address} comes back as it was")
        old.program.start()

    def _cut_off_a_host(self, seconds):
        """What killed the box has also cut a host off from ZooKeeper: its proxy serves by the old ring,
        and finds the old box when that comes back."""
        host = self.random.choice(self.system.hosts)
        self.journal.write(f"{host.id} - ZooKeeper: cut, too, {seconds} s")
        yield from self.cut(host, ZOOKEEPER_IP, "both", seconds)
        self.journal.write(f"{host.id} - ZooKeeper: mended")

    # --- what goes with it -----------------------------------------------------------------------

    def pause(self, pool):
        code, _ = yield from self.ctl("transition", "pause", pool)
        if code == 0:
            yield self.random.uniform(1, 8)
            yield from self.ctl("transition", "resume", pool)

    def resume(self, pool):
        yield from self.ctl("transition", "resume", pool)

    def abort(self, pool):
        yield from self.ctl("transition", "abort", pool, "--yes")

    def change_and_abort(self, pool):
        yield from self.random.choice([self.expand, self.replace, self.shrink, self.reweight])(pool)
        yield self.random.uniform(0.5, 8)
        yield from self.abort(pool)

    def retry(self, pool):
        yield from self.ctl("transition", "retry", pool)

    def eject(self, pool):
        servers = yield from self.servers(pool)
        if not servers:
            return
        name = self.random.choice(servers)["name"]
        yield from self.ctl("server", "eject", pool, name, "--lose-keys")
        yield self.random.uniform(2, 15)
        yield from self.ctl("server", "restore", pool, name)

    def pin(self, pool):
        servers = yield from self.servers(pool)
        if servers:
            name = self.random.choice(servers)["name"]
            yield from self.ctl("server", "pin", pool, name)
            yield self.random.uniform(2, 15)
            yield from self.ctl("server", "restore", pool, name)

    def edit(self, pool):
        option, values = self.random.choice(EDITS + (STORE_EDITS if pool == STORE else []))
        yield from self.ctl("pool", "set", pool, f"{option}={self.random.choice(values)}")

    def remove_and_add(self, pool):
        """The pool is made again as it was."""
        if pool != STORE and not (yield from self.at_rest(pool)):
            return  # with another ring than it had it would change at once, and old values stay
        shown = yield from self.ask_json("pool", "show", pool)
        if not shown:
            return
        # Keys that are on their way go back first, but not for longer than the test waits.
        code, _ = yield from self.ctl("pool", "remove", pool, "--yes", "--wait", "20")
        if code and (yield from self.ask_json("pool", "show", pool)):
            return
        yield self.random.uniform(0, 3)
        spec, more = self.file_with(shown["text"]), []
        for _ in range(50):  # the pool must come back, whatever happens to ZooKeeper
            code, text = yield from self.ctl("pool", "add", "--from", spec, pool, *more)
            had = re.search("servers='(.*?)'", text)
            if code == 3 and had and not more:  # its last change was aborted
                more = [f"servers={had[1]}", "has_data="]
                continue
            if code in (0, 3):
                return
            yield 1

    def second_pool(self, pool):
        """By mistake a new cache gets a server that the store has."""
        servers = yield from self.servers(STORE)
        if servers:
            code, _ = yield from self.ctl(
                "pool", "add", "mistake", "protocol=redis", "mode=cache", "servers="
                + json.dumps([address(self.random.choice(servers))]))
            yield self.random.uniform(1, 20)
            if code == 0:
                yield from self.ctl("pool", "remove", "mistake", "--yes")

    def recover(self, pool):
        yield from self.ctl("recover")

    def deregister(self, pool):
        """An agent is gone, its proxy is not; the operator deregisters the host. It comes back."""
        host = self.random.choice(self.system.hosts)
        programs = host.agent, host.proxy
        names = [p.name for p in programs]
        if not self.free(*names) or not host.agent.alive():
            return
        with self.reserve(*names), self.silent_agent():
            gone = programs[:self.random.choice([1, 2])]
            for program in gone:
                program.kill()
            self.journal.write(f"{' and '.join(p.name for p in gone)}: killed")
            yield self.random.uniform(6, 9)
            yield from self.ctl("agent", "deregister", host.id)
            yield self.random.uniform(0, 10)
            for program in self.random.sample(programs, 2):
                program.start()
                yield self.random.choice([0, 0, 2])
            self.journal.write(f"{host.id}: started again")

    def two_at_once(self, pool):
        """Two operators change the same pool; neither knows of the other."""
        other = self.random.choice([self.expand, self.rename, self.edit, self.abort])
        self.run.steps.start(other.__name__, other(pool))
        yield from self.random.choice([self.expand, self.replace, self.reweight, self.shrink])(pool)


# Runs with an even seed begin with the first action, the others with the second.
NEED_REST = [Operator.expand_by_an_unfit_box, Operator.promote_replica]
# (how often, action)
ACTIONS = [(12, Operator.expand), (24, Operator.expand_by_an_unfit_box), (10, Operator.shrink),
           (14, Operator.replace), (8, Operator.rename), (6, Operator.reweight),
           (16, Operator.promote_replica), (6, Operator.change_and_change_back), (4, Operator.pause),
           (3, Operator.resume), (3, Operator.abort), (6, Operator.change_and_abort),
           (2, Operator.retry), (6, Operator.eject), (2, Operator.pin), (8, Operator.edit),
           (3, Operator.remove_and_add), (2, Operator.recover), (2, Operator.second_pool),
           (4, Operator.deregister), (5, Operator.two_at_once)]
