"""What happens to programs, machines and the network. Each fault ends by itself."""

import json
import time
from contextlib import nullcontext
from pathlib import Path

import yaml
from actor import Actor
from network import ZOOKEEPER_IP, box_ip, host_ip
from settings import CACHE, PORTS, STORE
from steps import stop_gently, until


# A host that is deregistered takes about 70 s; more when another agent coordinates meanwhile.
SWITCHED_OFF_S = 110


class Faults(Actor):
    """Bad luck."""

    def say(self, text):
        self.counts["faults"] += 1
        self.journal.write(f"fault: {text}")

    def host(self):
        return self.random.choice(self.system.hosts)

    def box(self):
        return self.random.choice(self.system.boxes[self.random.choice(list(PORTS))])

    # --- programs ------------------------------------------------------------------------------

    def _away(self, program, how, seconds, meanwhile=()):
        """Killed, stopped or paused for a while. `meanwhile`: an action just before it is back."""
        if not self.free(program.name) or not program.alive():
            return
        is_agent = program.name.startswith("agent")
        with self.reserve(program.name), self.silent_agent() if is_agent else nullcontext():
            self.say(f"{program.name}: {how}, {seconds} s")
            if how == "pause":
                program.pause()
            elif how == "kill":
                program.kill()
            else:
                yield from stop_gently(program)
            yield seconds
            yield from meanwhile
            program.resume()
            program.start()
        self.journal.write(f"{program.name}: back")

    def proxy(self):
        yield from self._away(self.host().proxy, self.random.choice(["kill", "stop", "pause"]),
                              self.random.choice([0, 0, 1, 3, 8]))

    def agent(self):
        yield from self._away(self.host().agent, self.random.choice(["kill", "stop", "pause"]),
                              self.random.choice([0, 0, 2, 6, 12]))

    def coordinator(self):
        status = yield from self.ask_json("status")
        for host in self.system.hosts:
            if status and host.id == status["coordinator"]:
                yield from self._away(host.agent, self.random.choice(["kill", "stop", "pause"]),
                                      self.random.choice([0, 0, 2, 8, 14]))

    def all_agents(self):
        """An upgrade, one host after the other."""
        for host in self.random.sample(self.system.hosts, len(self.system.hosts)):
            yield from self._away(host.agent, "stop", 0)
            yield self.random.uniform(0, 3)

    def server(self):
        box = self.box()
        how, seconds = self.random.choice(["kill", "pause", "pause"]), self.random.choice([0, 0.5, 2, 5, 8, 12])
        # By chance alone, a store's server is seldom voted out at the time when its keys move.
        if self.random.random() < 0.3:
            busy = yield from self._box_whose_keys_move()
            box, how, seconds = (busy, "pause", 9) if busy else (box, how, seconds)
        if self.free(box.address):
            # By chance alone, a server seldom returns just after a new coordinator has taken over.
            is_new = seconds >= 5 and self.random.random() < 0.6
            yield from self._away(box.program, how, seconds, self.coordinator() if is_new else ())

    def _box_whose_keys_move(self):
        """Wait until keys of the store move, and return a box of its old ring; None after 25 s."""
        end = time.monotonic() + 25
        while time.monotonic() < end:
            status = yield from self.ask_json("status", STORE)
            if status and any((p["transition"] or {}).get("phase") in ("hold", "dual") for p in status["pools"]):
                in_force = yield from self.ask("export", STORE)
                boxes = [b for b in self.system.boxes[STORE] if b.address in in_force]
                return self.random.choice(boxes) if boxes else None
            yield 1
        return None

    def zookeeper(self):
        yield from self._away(self.system.zookeeper.program, self.random.choice(["kill", "pause"]),
                              self.random.choice([0, 2, 7]))

    # --- the network ---------------------------------------------------------------------------

    def _cut(self, ip, name):
        host = self.host()
        direction = self.random.choice(["both", "both", "there", "back"])
        seconds = self.random.choice([1, 3, 7, 12])
        self.say(f"{host.id} - {name}: cut ({direction}), {seconds} s")
        yield from self.cut(host, ip, direction, seconds)
        self.journal.write(f"{host.id} - {name}: mended")

    def cut_from_zookeeper(self):
        yield from self._cut(ZOOKEEPER_IP, "ZooKeeper")

    def cut_from_box(self):
        ip = box_ip(self.box().number)
        yield from self._cut(ip, ip)

    def delay(self):
        where = self.random.choice([(box_ip(b.number), b.port)
                                    for box in self.system.boxes[CACHE] + self.system.boxes[STORE]
                                    for b in self.system.copies_of(box)]
                                   + [(host_ip(h.number), "zookeeper") for h in self.system.hosts])
        most, seconds = self.random.choice([5, 30, 150]), self.random.choice([3, 8, 15])
        self.say(f"{where[0]}:{where[1]}: late by up to {most} ms, {seconds} s")
        self.system.network.delay(where, most)
        yield seconds
        self.system.network.delay(where, 0)

    # --- machines that remember something old ----------------------------------------------------

    def _restart_host(self, host, prepare, agent_later_s):
        """Both programs die; prepare() changes files meanwhile."""
        mine = host.proxy.name, host.agent.name
        if self.free(*mine):
            with self.reserve(*mine), self.silent_agent():
                host.agent.kill()
                host.proxy.kill()
                prepare()
                host.proxy.start()
                yield agent_later_s
                host.agent.start()
            self.journal.write(f"{host.id}: its agent is back, too")

    def reboot(self):
        host, later = self.host(), self.random.choice([0, 0.5, 3, 8])
        self.say(f"{host.id}: reboot, its agent starts {later} s after its proxy")
        yield from self._restart_host(host, host.empty_run_dir, later)

    def switched_off(self):
        """A machine is off until the others have deregistered it, and comes back with its old files."""
        host, later = self.host(), self.random.choice([0, 0.5, 5])
        mine = host.proxy.name, host.agent.name, "power"  # one host at a time: others have to decide
        if not self.free(*mine):
            return
        with self.reserve(*mine):
            self.say(f"{host.id}: switched off")
            host.agent.kill()
            host.proxy.kill()
            end, registered = time.monotonic() + SWITCHED_OFF_S, True
            while registered and time.monotonic() < end:
                yield 2
                agents = yield from self.ask_json("proxy", "list")
                registered = agents is None or host.id in [a["agent"] for a in agents]
            self.journal.write(f"{host.id}: on again, {'still' if registered else 'not'} registered, its "
                               f"agent starts {later} s after its proxy")
            with self.silent_agent():
                host.proxy.start()
                yield later
                host.agent.start()
            self.journal.write(f"{host.id}: its agent is back, too")

    def run_dir_emptied(self):
        """Somebody tidies up: the sockets and locks of a proxy that lives are gone, and its agent
        starts again. Later the proxy does, too."""
        host = self.host()
        mine = host.proxy.name, host.agent.name
        if not self.free(*mine):
            return
        with self.reserve(*mine), self.silent_agent():
            self.say(f"{host.id}: files of the run directory deleted, agent started again")
            host.agent.kill()
            host.empty_run_dir()
            host.agent.start()
            yield self.random.choice([5, 20])
            host.proxy.kill()
            host.proxy.start()
            self.journal.write(f"{host.id}: proxy started again")

    def same_id(self):
        """A cloned machine: its agent has the id of another one."""
        host, other = self.random.sample(self.system.hosts, 2)
        if not self.free(host.agent.name):
            return
        with self.reserve(host.agent.name), self.silent_agent():
            self.say(f"{host.id}: its agent calls itself {other.id}")
            host.agent.kill()
            host.write_agent_config(other.id)
            host.agent.start()
            yield self.random.choice([5, 15])
            host.agent.kill()
            host.write_agent_config(host.id)
            host.agent.start()
            self.journal.write(f"{host.id}: its agent has its own id again")

    def _ring_changes(self, seconds):
        """Wait until the store has another ring than now, or the time is over."""
        end, ring = time.monotonic() + seconds, ""
        while time.monotonic() < end:
            now = yield from self.ask("export", STORE)
            if ring and now and now != ring:
                return
            ring = ring or now
            yield 2

    def old_topology(self):
        """A proxy starts with what it had saved before the ring changed."""
        host, later = self.host(), self.random.choice([0.5, 3, 8])
        if not host.proxy.alive():
            return
        copies = {Path(path): Path(path).read_bytes() for path in host.saved_topologies()}
        yield from self._ring_changes(60)

        def put_back():
            for path, saved in copies.items():
                path.write_bytes(saved)
        self.say(f"{host.id}: starts with an old saved topology, its agent {later} s later")
        yield from self._restart_host(host, put_back, later)

    def static_pools(self):
        """proxy.yml has had pools since the host was set up; now it reboots."""
        host, later = self.host(), self.random.choice([0.5, 3, 8])
        text = yield from self.ask("export")
        pools = (yaml.safe_load(text) or {}).get("pools") if text.startswith("listeners") else None
        if not pools or set(pools) != set(PORTS):
            return
        yield from self._ring_changes(60)

        def prepare():
            host.write_proxy_config(pools)
            host.empty_run_dir()
        self.say(f"{host.id}: reboot with old pools in proxy.yml, its agent starts {later} s later")
        yield from self._restart_host(host, prepare, later)

    def zookeeper_backup(self):
        """ZooKeeper comes back from a copy that is older than what has happened since."""
        zookeeper = self.system.zookeeper
        if not self.free("backup"):
            return
        with self.reserve("backup"):
            zookeeper.copy_to_backup()
            self.journal.write("ZooKeeper: backup made")
            yield self.random.choice([5, 20, 40])
            yield from until(lambda: self.free(zookeeper.program.name), 30)
            self.say("ZooKeeper: restored from its backup")
            self.run.restored = time.monotonic()
            zookeeper.program.kill()
            zookeeper.restore_backup()
            zookeeper.program.start()
            # An agent that has seen more is refused there, and comes back with a new session.
            self.losses.silence_begins(time.monotonic_ns())[1] = time.monotonic_ns() + 15e9
        if self.random.random() < 0.5:
            yield self.random.uniform(3, 15)
            yield from self.ctl("recover")

    def new_disk(self):
        """A box that is in no ring comes back empty."""
        box = self.random.choice(self.system.boxes[STORE])
        if not self.free(box.address, box.program.name):
            return
        with self.reserve(box.address, box.program.name):
            if (yield from self.is_out(box)):
                self.say(f"{box.address}: comes back with an empty disk")
                box.program.kill()
                box.empty_disk()
                self.losses.leftovers.discard(box.address)
                box.program.start()

    def upgrade(self):
        """The host that began with the old programs gets the new ones."""
        build = self.system.build
        for host in self.system.hosts:
            for program in (host.agent, host.proxy):
                at = next(i for i, a in enumerate(program.argv) if "/twinring-" in a)
                new = f"{build}/{program.argv[at].rpartition('/')[2]}"
                if program.argv[at] != new and self.free(program.name):
                    program.argv[at] = new
                    self.journal.write(f"{program.name}: upgraded")
                    yield from self._away(program, "stop", 0)


# (how often, action)
ACTIONS = [(10, Faults.proxy), (8, Faults.agent), (10, Faults.coordinator), (3, Faults.all_agents),
           (20, Faults.server), (4, Faults.zookeeper), (8, Faults.cut_from_zookeeper),
           (8, Faults.cut_from_box), (8, Faults.delay), (6, Faults.reboot), (8, Faults.old_topology),
           (2, Faults.run_dir_emptied), (2, Faults.same_id), (1, Faults.switched_off),
           (4, Faults.static_pools), (3, Faults.zookeeper_backup), (4, Faults.new_disk),
           (2, Faults.upgrade)]
