"""A fleet whose hosts can be cut off, one split in it, and the faults that may hit that split."""

import enum
import subprocess
import time

from harness.clients.wire import command
from harness.env import scaled, wait_for
from harness.pools.operated import CTL
from harness.pools.promotions import Fleet, info
from harness.processes.servers import start_all

FAILPOINTS = ["split fenced", "split detached", "split cut", "split mapped", "split flushes"]


class Stage(enum.IntEnum):
    BEFORE = enum.auto()
    ASKED = enum.auto()
    FENCED = enum.auto()
    CUT = enum.auto()
    MAPPED = enum.auto()
    ENDED = enum.auto()


class Hosts(Fleet):
    """The `single` pool p with two replicas, and three hosts. Each host has a proxy, and an agent
    that reaches ZooKeeper through a relay."""

    def __init__(self, world, plane, **options):
        super().__init__(world, plane, copies=3, distribution="single", **options)
        self.write_spec()
        self.relays = {}
        for _ in range(3):
            relay = world.relay(plane.ensemble.servers[0].addr)
            agent = plane.agent_unstarted()
            agent.options["source"] = f"zk:{relay.text}{plane.chroot}"
            self.agents.append(agent.launch())
            self.relays[agent] = relay
        plane.wait_status("ok", seconds=20)
        self.wait_whole()
        self.proxies = [plane.proxy(agent) for agent in self.agents]

    def coordinator(self):
        """The agent that holds the lock, or None."""
        for name in sorted(self.plane.names("lock/coordinator"), key=lambda name: name[-10:]):
            holder = self.plane.read(f"lock/coordinator/{name}")
            if holder:
                return next(agent for agent in self.agents if agent.id == holder["id"])
        return None

    def try_ctl(self, *words):
        return subprocess.run([str(w) for w in (CTL, "--source", self.plane.source, *words)],
                              capture_output=True, text=True, check=False, timeout=scaled(120))

    def record_of(self, pool):
        """What the coordinator has recorded about the pool's only server; {} without a record."""
        servers = (self.plane.read(f"pools/{pool}/primaries") or {}).get("servers", {})
        return next(iter(servers.values()), {})

    def wait_replicas(self, pool, instances):
        """Until the pool is protected, and each instance is its primary or a follower."""
        def is_whole():
            record = self.record_of(pool)
            assert record and not record["alone"], record
            assert {record["primary"]: record["process"], **record["followers"]} == {
                redis.text: info(redis, "server")["run_id"] for redis in instances}, record
            return True
        wait_for(is_whole, 60, f"the replicas of pool {pool}")


class Split:
    """Database `database` of p is to become a pool on `count` new instances. It may take several
    attempts."""

    def __init__(self, hosts, database, count):
        self.hosts, self.plane = hosts, hosts.plane
        self.database, self.pool = database, f"db{database}"
        self.instances = start_all([hosts.unstarted_redis() for _ in range(count)])
        self.is_asked = self.is_withdrawn = self.needs_flush = self.is_half_aborted = False

    def ask(self):
        """The command refuses while it cannot reach a server or a coordinator."""
        done = self.hosts.try_ctl("split", "p", self.database, self.pool,
                                  *(redis.text for redis in self.instances))
        self.is_asked, self.is_withdrawn = done.returncode == 0, False
        return done

    def abort(self):
        """The command refuses once the database is mapped, and gives up without a coordinator."""
        done = self.hosts.try_ctl("split", "abort", "p")
        self.is_withdrawn |= done.returncode == 0
        self.is_half_aborted = "repeat this command" in done.stderr
        self.needs_flush |= "Flush them before you use them again" in done.stdout + done.stderr
        return done

    def flush_as_advised(self):
        """An abort leaves the keys on the instances if they were a pool already."""
        for redis in self.instances if self.needs_flush else ():
            for words in (("REPLICAOF", "NO", "ONE"), ("CONFIG", "SET", "min-replicas-to-write", 0),
                          ("FLUSHALL",)):
                assert redis.call(*words).startswith(b"+OK")
        self.needs_flush = False

    def report(self):
        return self.plane.status().get("split") or {}

    def has_moved(self):
        """By what the proxies have."""
        return all(str(self.database) in proxy.shown()["pools"]["p"].get("databases", {})
                   for proxy in self.hosts.proxies)

    def is_over(self):
        wanted = self.plane.zk.exists("pools/p/spec").mzxid
        is_applied = self.plane.state()["spec_version"] == wanted
        return ((is_applied or self.is_withdrawn) and self.plane.raw("pools/p/split") is None
                and not self.report())

    def stage(self):
        node = self.plane.read("pools/p/split") or {}
        is_fenced = self.plane.state().get("fenced_database")
        if "process" in node:
            return Stage.CUT if is_fenced else Stage.MAPPED
        if is_fenced:
            return Stage.FENCED
        return Stage.ENDED if not node and self.is_over() else Stage.ASKED

    def wait_stage(self, stage, seconds):
        """Returns the stage that is reached. An earlier fault may hold the split up."""
        deadline = time.monotonic() + scaled(seconds)
        while (reached := self.stage()) < stage and time.monotonic() < deadline:
            time.sleep(0.002 if stage < Stage.ENDED else 0.1)
        return reached


class Nemesis:
    """The faults of one attempt. Each returns False if it does not apply now. No fault takes the
    last copy of a write."""

    def __init__(self, split, random):
        self.split, self.hosts, self.random = split, split.hosts, random
        self.dead_servers, self.cut_off, self.flushers = [], [], []

    def arm(self, failpoint):
        """Make an agent the coordinator that dies at the failpoint."""
        agents = self.random.sample(self.hosts.agents, len(self.hosts.agents))
        agents[0].env["TWINRING_FAILPOINT"] = failpoint
        for agent in agents:
            agent.stop()
            agent.launch()
        del agents[0].env["TWINRING_FAILPOINT"]
        wait_for(lambda: self.hosts.coordinator() is agents[0], 30, "the election")
        return agents[0]

    def running_coordinator(self):
        agent = self.hosts.coordinator()
        return agent if agent and agent.is_running() else None

    def kill_coordinator(self):
        if agent := self.running_coordinator():
            agent.kill()
        return bool(agent)

    def stop_coordinator(self):
        if agent := self.running_coordinator():
            agent.pause()
        return bool(agent)

    def cut_off_host(self):
        """Its proxy still reaches all servers."""
        agent = self.random.choice([a for a in self.hosts.agents if a not in self.cut_off])
        self.cut_off.append(agent)
        self.hosts.relays[agent].up.stall()
        self.hosts.relays[agent].down.stall()
        return True

    def kill_server(self, redis, returns=False):
        redis.kill()
        if returns or self.random.random() < 0.3:
            redis.restart()
        else:
            self.dead_servers.append(redis)
        return True

    def kill_old_primary(self):
        return not self.hosts.record()["alone"] and self.kill_server(self.hosts.primary())

    def promote_old_replica(self):
        """A planned promotion. The former primary stays, and may become the source of a copy."""
        self.hosts.wish()
        return True

    def kill_new_primary(self):
        split = self.split
        record = self.hosts.record_of(split.pool)
        if split.stage() >= Stage.CUT and len(split.instances) == 1:
            return False
        if split.stage() >= Stage.MAPPED and record.get("alone", True):
            return False
        address = record.get("primary", split.instances[0].text)
        # Without that instance, the split would only wait, and meet no later fault.
        return self.kill_server(next(r for r in split.instances if r.text == address),
                                returns=split.stage() < Stage.CUT)

    def flush_database_0(self):
        """Through each host, because some may be cut off. Nothing waits for the replies."""
        for proxy in self.hosts.proxies:
            self.flushers.append(proxy.raw())
            self.flushers[-1].send(command("EVAL", "return redis.call('FLUSHDB')", 0))
        return True

    def abort(self):
        return self.split.is_asked and self.split.abort().returncode == 0

    def heal(self):
        for c in self.flushers:
            c.reset()
        for agent in self.cut_off:
            self.hosts.relays[agent].up.flow()
            self.hosts.relays[agent].down.flow()
        for redis in self.dead_servers:
            redis.restart()
        for agent in self.hosts.agents:
            agent.resume()
            if not agent.alive():
                assert agent.popen.returncode == -9, agent.describe()
                agent.launch()


FAULTS = [Nemesis.kill_coordinator, Nemesis.stop_coordinator, Nemesis.cut_off_host,
          Nemesis.kill_old_primary, Nemesis.promote_old_replica, Nemesis.kill_new_primary,
          Nemesis.flush_database_0, Nemesis.abort]
