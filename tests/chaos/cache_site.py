"""One cache at default options: six servers, and four hosts with a proxy each.

A site needs a network namespace to itself, with a loopback that is up."""

import json
import math
import shutil
import socket
import subprocess
import tempfile
import time
from dataclasses import dataclass

from network import ZOOKEEPER_PORT, run
from program import Program, wait_until
from system import ZooKeeper, accepts

POOL, SERVERS, HOSTS = "cache", 6, 4
PROTOCOLS = ("memcached", "redis")
SERVER_PORT, STATS_PORT = 7000, 22222
FIRST_GROUP = 61000  # each host's programs have a group ID, by which the firewall knows them


def knows_option(build, name, value, **other_options):
    """False for programs that are older than this option of a pool."""
    config = {"listeners": [{"listen": "127.0.0.1:1", "pool": POOL}],
              "pools": {POOL: {"servers": ["127.0.0.1:2"], name: value, **other_options}}}
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        print(json.dumps(config), file=file, flush=True)
        done = subprocess.run([f"{build}/twinring-proxy", "-t", "-c", file.name],
                              capture_output=True, text=True)
    if done.returncode and name not in done.stderr:
        raise RuntimeError(f"twinring-proxy -t: {done.stderr}")
    return done.returncode == 0


def knows_gutter(build):
    return knows_option(build, "gutter_ms", 0)


def without_gutter(build):
    """Options for `pool add`."""
    return ["gutter_ms=0"] if knows_gutter(build) else []


@dataclass
class Break:
    """A time in which a server fails for some hosts or for all, by the monotonic clock."""
    server: str
    began: float
    ended: float = math.inf

    def meets(self, command, longer_s=0):
        return self.began <= command.ended and command.began <= self.ended + longer_s


@dataclass
class Restart:
    """From the signal that stops a proxy until the next proxy listens, by the monotonic clock."""
    began: float
    ended: float = math.inf


class Server:
    """It is empty after each start."""

    def __init__(self, site, number, name):
        self.name, self.ip, self.rules = name, f"127.1.1.{number + 1}", []
        self.addr, self.address = (self.ip, SERVER_PORT), f"{self.ip}:{SERVER_PORT}"
        argv = ["memcached", "-u", "root", "-l", self.ip, "-p", SERVER_PORT, "-U", 0, "-t", 1]
        if site.protocol == "redis":
            argv = ["redis-server", "--bind", self.ip, "--port", SERVER_PORT, "--save", "",
                    "--dir", site.folder, "--protected-mode", "no", "--hz", 1,
                    "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru"]
        self.program = Program(str(self), argv, site.logs / f"server-{self.ip}").start()
        wait_until(lambda: accepts(self.addr), 60, self)

    def __str__(self):
        return f"{self.name} ({self.ip})"

    def drop(self, match):
        """Drop the packets to and from the server that fit these words of iptables; None: none."""
        rules = [] if match is None else [f"INPUT {side} {self.ip} {match} -j DROP"
                                          for side in ("-d", "-s")]
        if rules != self.rules:
            lines = [*(f"-D {rule}" for rule in self.rules), *(f"-A {rule}" for rule in rules)]
            subprocess.run(["iptables-restore", "-w", "--noflush"], check=True, text=True,
                           input="\n".join(["*filter", *lines, "COMMIT\n"]))
        self.rules = rules

    def cut(self, is_cut=True):
        self.drop("" if is_cut else None)

    def cut_from(self, host):
        """Only this host's packets. A mark on the connection outlasts the socket's owner."""
        for sender in (["owner", "--gid-owner"], ["mark", "--mark"]):  # its programs; its clients
            run("iptables", "-w", "-A", "OUTPUT", "-d", self.ip, "-m", *sender, host.group,
                "-j", "CONNMARK", "--set-mark", host.group)
        self.drop(f"-m connmark --mark {host.group}")

    def lose_packets(self, share):
        self.drop(f"-m statistic --mode random --probability {share}")

    def come_back(self):
        self.program.resume()
        self.program.start()
        self.cut(False)


class Host:
    """The application sends requests only to hosts that have `has_clients`."""

    def __init__(self, site, number):
        self.name, self.has_clients, self.starts = f"host{number}", False, 0
        self.folder = site.folder / self.name
        self.folder.mkdir(0o750)
        self.listen = str(self.folder / "clients")
        self.stats = (f"127.1.2.{number + 1}", STATS_PORT)
        self.logs, self.group, self.programs = site.logs, FIRST_GROUP + number, {}
        self.restarts = []

    def install(self, kind, *argv):
        """kind: "proxy" or "agent". boot() starts the program."""
        name = f"{self.name}-{kind}"
        self.programs[kind] = Program(
            name, ["setpriv", "--regid", self.group, "--keep-groups", "--", *argv],
            self.logs / name)

    def write_config(self, name, config):
        path = self.folder / f"{name}.yml"
        path.write_text(json.dumps(config))
        return path

    def boot(self):
        """The run directory is empty, as /run is."""
        shutil.rmtree(self.folder / "run", ignore_errors=True)
        (self.folder / "run").mkdir(0o750)
        self.starts += 1
        for program in self.programs.values():
            program.start()

    def listens(self):
        with socket.socket(socket.AF_UNIX) as s:
            return s.connect_ex(self.listen) == 0

    def stop_proxy(self, is_graceful=True):
        """The application keeps sending requests to this host."""
        self.restarts.append(Restart(time.monotonic()))
        if is_graceful:
            self.programs["proxy"].stop()
        else:
            self.programs["proxy"].kill()

    def start_proxy(self):
        self.programs["proxy"].start()
        wait_until(self.listens, 60, f"the proxy of {self.name}")
        self.restarts[-1].ended = time.monotonic()

    def was_restarting(self, command):
        return any(r.began <= command.ended and command.began <= r.ended for r in self.restarts)

    def kill(self):
        self.has_clients = False
        for program in self.programs.values():
            program.kill()


class Site:
    """`ring` has the servers that the pool should have, by name."""

    def __init__(self, folder, protocol):
        self.folder, self.logs, self.protocol = folder, folder / "log", protocol
        self.logs.mkdir(parents=True)
        self.servers, self.zookeeper = [], None
        self.ring = {f"s{i}": self.new_server() for i in range(SERVERS)}
        self.hosts = [Host(self, i) for i in range(HOSTS)]

    def new_server(self, name=None):
        number = len(self.servers)
        self.servers.append(Server(self, number, name or f"s{number}"))
        return self.servers[-1]

    def address_of(self, host, _key):
        """Where a client on this host sends the key."""
        return host.listen

    def client_socket(self, _host):
        return socket.socket(socket.AF_UNIX)

    def programs(self):
        return [*(p for host in self.hosts for p in host.programs.values()),
                *(server.program for server in self.servers), *filter(None, [self.zookeeper])]

    def close(self):
        for program in self.programs():
            program.kill()


class TwinringSite(Site):
    def start(self, build, pool_options=()):
        self.zookeeper = ZooKeeper(self.folder / "zookeeper", self.logs / "zookeeper").program
        wait_until(lambda: accepts(("127.0.0.1", ZOOKEEPER_PORT)), 120, "ZooKeeper")
        source = f"zk:127.0.0.1:{ZOOKEEPER_PORT}/site"
        self.ctl_argv = ["env", "TWINRING_OPEN_TREE=1", f"{build}/twinringctl", "-s", source,
                         "--timeout", "60", "--run-dir", str(self.folder / "no-proxies")]
        self.ctl("init")
        servers = [{"name": s.name, "host": s.ip, "port": SERVER_PORT} for s in self.ring.values()]
        self.ctl("pool", "add", POOL, f"servers={json.dumps(servers)}", *pool_options,
                 *(["protocol=redis", "mode=cache"] if self.protocol == "redis" else []))
        for host in self.hosts:
            proxy = {"proxy": {"control": f"{host.folder}/run/proxy.sock",
                               "stats": "{}:{}".format(*host.stats)},
                     "listeners": [{"listen": host.listen, "pool": POOL}]}
            agent = {"source": source, "id": host.name, "host": host.name, "nanny": True,
                     "run_dir": f"{host.folder}/run", "state_dir": str(host.folder)}
            for kind, config in (("proxy", proxy), ("agent", agent)):
                path = host.write_config(kind, config)
                host.install(kind, f"{build}/twinring-{kind}", "-c", path)
            host.boot()
            wait_until(lambda: time.sleep(0.3) or POOL in self.stats(host), 120, host.name)

    def ctl(self, *words, check=True):
        done = subprocess.run([*self.ctl_argv, *words], capture_output=True, text=True, timeout=90)
        if check and done.returncode:
            raise RuntimeError(f"twinringctl {' '.join(words)}: {done.stdout}{done.stderr}")
        return done.stdout

    def status(self):
        return json.loads(self.ctl("status", "-j", check=False))

    @staticmethod
    def stats(host):
        with socket.create_connection(host.stats, 30) as s:
            return json.load(s.makefile())

    def account(self):
        """The coordinators' decisions, and the status."""
        if not self.zookeeper.alive():
            return "ZooKeeper is away: see the agents' logs\n"
        return self.ctl("log", "-n", "1000", check=False) + self.ctl("status", check=False)
