"""The system under test: ZooKeeper, boxes with memcached and Redis, hosts with an agent and a proxy."""

import json
import os
import shutil
import socket
import subprocess

import redis
from harness.clients.wire import Raw
from harness.faults.clock import Clock
from network import BEHIND_RELAY, TEST_IP, ZOOKEEPER_IP, ZOOKEEPER_PORT, Network, box_ip, host_ip
from program import Program, wait_until
from replica_box import ReplicaBox
from settings import (AGENT_OPTIONS, BOXES, CACHE, EVICTING_SERVER, HOSTS, PORTS, REPLICA_PORTS,
                      STATS_PORT, STORE)

JARS = ":".join(f"/usr/share/java/{name}.jar" for name in (
    "zookeeper", "zookeeper-jute", "slf4j-api", "slf4j-simple", "netty-all", "commons-io"))


def accepts(address):
    socket.create_connection(address, 1).close()
    return True


class ZooKeeper:
    def __init__(self, folder, log):
        self.data, self.backup = f"{folder}/data", f"{folder}/backup"
        os.makedirs(self.data)
        with open(f"{folder}/zoo.cfg", "w") as f:
            f.write(f"tickTime=500\ndataDir={self.data}\nclientPort={ZOOKEEPER_PORT}\n"
                    "maxClientCnxns=0\nadmin.enableServer=false\nforceSync=no\n")
        self.program = Program("zookeeper", [
            "java", "-Xmx160m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
            "-cp", JARS, "org.apache.zookeeper.server.quorum.QuorumPeerMain", f"{folder}/zoo.cfg"],
            log).start()

    def accepts(self):
        return accepts((ZOOKEEPER_IP, ZOOKEEPER_PORT))

    def copy_to_backup(self):
        """Of the files as they are: what a nightly copy of the machine has."""
        shutil.rmtree(self.backup, ignore_errors=True)
        shutil.copytree(self.data, self.backup)

    def restore_backup(self):
        """Only while it does not run."""
        shutil.rmtree(self.data)
        shutil.copytree(self.backup, self.data)


class Box:
    """One machine with one memcached or one Redis. What Redis has acknowledged survives kill -9:
    it is in the kernel's cache of its append-only file."""

    def __init__(self, kind, number, folder, log, port=None, evicts=False, priority=100):
        self.priority = priority
        self.evicts, self.has_evicted = evicts, False
        self.kind, self.number, self.folder = kind, number, folder
        self.ip, self.port = box_ip(number), port or PORTS[kind]
        self.address = f"{self.ip}:{self.port}"       # as pools have it: by way of the relay
        self.addr = (self.ip, self.port + BEHIND_RELAY)  # as the test looks into it
        os.makedirs(folder, exist_ok=True)
        self.program = Program(os.path.basename(folder), self._arguments(), log).start()

    def _arguments(self):
        if self.kind == CACHE and not self.evicts:
            return ["memcached", "-u", "root", "-l", self.ip, "-p", self.addr[1], "-U", 0, "-m", 256]
        return ["redis-server", "--bind", self.ip, "--port", self.addr[1], "--dir", self.folder,
                "--save", "", "--appendonly", "yes", "--protected-mode", "no",
                "--repl-diskless-sync-delay", "0", "--replica-announce-ip", self.ip,
                "--replica-announce-port", self.port, "--replica-priority", self.priority,
                *EVICTING_SERVER * self.evicts]

    def redis(self):
        return redis.Redis(*self.addr, socket_timeout=10)

    def raw(self, timeout=10):
        return Raw(self.addr, timeout)

    def empty_disk(self):
        """Only while it does not run."""
        shutil.rmtree(self.folder)
        os.makedirs(self.folder)


class Host:
    """A machine with an agent and a proxy. Its run directory is empty after a reboot, as /run is."""

    def __init__(self, number, folder, build, log_folder, agent_options, environ, caching):
        self.number, self.folder, self.id = number, folder, f"host{number}"
        self.agent_options = agent_options
        self.proxy_options = {"threads": 2, "stats": "{}:{}".format(*self.stats_addr())} if caching else {}
        self.run_dir, self.state_dir = f"{folder}/run", f"{folder}/state"
        os.makedirs(self.run_dir, 0o750)
        os.makedirs(self.state_dir)
        self.machine = Program(f"machine{number}", ["unshare", "--net", "sleep", "infinity"],
                               f"{log_folder}/machine{number}").start()
        namespace = self.machine.popen.pid
        own = os.readlink("/proc/self/ns/net")
        wait_until(lambda: os.readlink(f"/proc/{namespace}/ns/net") != own, 10, "a namespace")
        self.write_proxy_config()
        self.write_agent_config(self.id)
        self.proxy = Program(f"proxy{number}",
                             [f"{build}/twinring-proxy", "-c", f"{folder}/proxy.yml"],
                             f"{log_folder}/proxy{number}", namespace, environ=environ)
        self.agent = Program(f"agent{number}",
                             [f"{build}/twinring-agent", "-c", f"{folder}/agent.yml"],
                             f"{log_folder}/agent{number}", namespace, environ=environ)

    def write_proxy_config(self, pools=None):
        """pools: of the file itself, as a host has that was once set up without an agent."""
        ip = host_ip(self.number)
        config = {"proxy": {"control": f"{self.run_dir}/proxy.sock", **self.proxy_options},
                  "listeners": [{"listen": f"{ip}:{port}", "pool": pool}
                                for pool, port in PORTS.items()]}
        if pools:
            config["pools"] = pools
        with open(f"{self.folder}/proxy.yml", "w") as f:
            json.dump(config, f)

    def write_agent_config(self, name):
        config = {"source": f"zk:{ZOOKEEPER_IP}:{Network.zookeeper_port(self.number)}/twinring",
                  "id": name, "nanny": True, "run_dir": self.run_dir,
                  "state_dir": self.state_dir, **self.agent_options}
        with open(f"{self.folder}/agent.yml", "w") as f:
            json.dump(config, f)

    def saved_topologies(self):
        return [f"{self.run_dir}/{name}" for name in os.listdir(self.run_dir) if "topology" in name]

    def empty_run_dir(self):
        shutil.rmtree(self.run_dir)
        os.makedirs(self.run_dir, 0o750)

    def stats_addr(self):
        return host_ip(self.number), STATS_PORT

    def proxy_addr(self, pool):
        return host_ip(self.number), PORTS[pool]


class System:
    """All of it, below `folder`.

    old_build: folder of the programs that one host begins with; shifted_box: (number, seconds) of the
    Redis box whose clock is wrong; environ: of the programs under test."""

    def __init__(self, folder, build, relay, old_build=None, shifted_box=None, environ=None,
                 replicas=False, caching=False, evicting=False):
        self.folder, self.build = folder, build
        self.logs = f"{folder}/log"
        os.makedirs(self.logs)
        ports = [*PORTS.values(), *(REPLICA_PORTS if replicas else ())]
        self.network = Network(relay, BOXES, HOSTS, ports, f"{self.logs}/relay")
        os.makedirs(f"{folder}/zookeeper")
        self.zookeeper = ZooKeeper(f"{folder}/zookeeper", f"{self.logs}/zookeeper")
        self.boxes = {kind: [Box(kind, i, f"{folder}/{kind}{i}", f"{self.logs}/{kind}{i}",
                                 evicts=evicting and kind == CACHE)
                             for i in range(BOXES)] for kind in PORTS if kind == CACHE or not replicas}
        if replicas:
            self.boxes[STORE] = [ReplicaBox(Box, i, f"{folder}/{STORE}{i}", f"{self.logs}/{STORE}{i}")
                                 for i in range(BOXES)]
        if shifted_box:
            self._shift_clock(*shifted_box)
        self.hosts = []
        for i in range(HOSTS):
            options = {name: value for name, value, _ in AGENT_OPTIONS}
            programs = build
            if old_build and i == HOSTS - 1:
                programs = old_build
                del options["deregister_after_ms"]  # may be newer than these programs
            host = Host(i, f"{folder}/host{i}", programs, self.logs, options, environ, caching)
            self.network.add_host(i, host.machine.popen.pid)
            self.hosts.append(host)
        wait_until(self.zookeeper.accepts, 60, "ZooKeeper")
        for host in self.hosts:
            host.proxy.start()
            host.agent.start()

    def _shift_clock(self, number, seconds):
        clock, program = Clock(self.folder), self.boxes[STORE][number].program
        clock.shift(seconds)
        program.kill()
        program.environ = clock.environ
        program.start()

    def programs(self):
        """What a fault may hit, and what must not grow."""
        yield self.zookeeper.program
        for boxes in self.boxes.values():
            yield from (copy.program for box in boxes for copy in self.copies_of(box))
        for host in self.hosts:
            yield from (host.proxy, host.agent)

    @staticmethod
    def copies_of(box):
        return getattr(box, "copies", [box])

    def box_at(self, address):
        return next(b for boxes in self.boxes.values() for b in boxes
                    if address in [copy.address for copy in self.copies_of(b)])

    def ctl_arguments(self, *words):
        return ["env", "TWINRING_OPEN_TREE=1", f"{self.build}/twinringctl", "-s",
                f"zk:{ZOOKEEPER_IP}:{ZOOKEEPER_PORT}/twinring", *map(str, words)]

    def ctl(self, *words, timeout=60):
        """(exit status, output); for what is done before and after the chaos. The output has
        standard error only after a failure."""
        try:
            r = subprocess.run(self.ctl_arguments(*words), capture_output=True, text=True,
                               timeout=timeout)
        except subprocess.TimeoutExpired:
            return -1, "twinringctl did not end"
        return r.returncode, r.stdout + (r.stderr if r.returncode else "")

    def status(self, pool):
        """What `twinringctl status -j` says about a pool; None while nobody can say it. Without a coordinator
        it may be what a restored backup says."""
        code, text = self.ctl("status", pool, "-j")
        try:
            doc = json.loads(text)
            return doc["pools"][0] if code in (0, 1) and doc["coordinator"] else None
        except (ValueError, KeyError, IndexError):
            return None


__all__ = ["CACHE", "STORE", "TEST_IP", "Box", "Host", "System"]
