"""One cache at default options: six servers, and four hosts with a proxy each.

Many sites share one ZooKeeper and one network namespace. Each has its own loopback addresses."""

import json
import shutil
import socket
import subprocess
import time

from network import ZOOKEEPER_PORT, run
from program import Program, wait_until
from system import ZooKeeper, accepts

POOL, SERVERS, HOSTS = "cache", 6, 4
PROTOCOLS = ("memcached", "redis")
SERVER_PORT, STATS_PORT = 7000, 22222


def start_zookeeper(folder):
    run("ip", "link", "set", "lo", "up")
    ZooKeeper(f"{folder}/zookeeper", f"{folder}/zookeeper.log")
    wait_until(lambda: accepts(("127.0.0.1", ZOOKEEPER_PORT)), 120, "ZooKeeper")


class Server:
    """It is empty after each start."""

    def __init__(self, site, number, name):
        self.name, self.ip, self.is_cut = name, f"{site.net}.1.{number + 1}", False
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

    def cut(self, is_cut=True):
        """Drop all packets to and from the server."""
        if is_cut != self.is_cut:
            for side in ("-d", "-s"):
                run("iptables", "-w", "-A" if is_cut else "-D", "INPUT", side, self.ip,
                    "-j", "DROP")
        self.is_cut = is_cut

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
        self.stats = (f"{site.net}.2.{number + 1}", STATS_PORT)
        self.programs = {}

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

    def kill(self):
        self.has_clients = False
        for program in self.programs.values():
            program.kill()


class Site:
    """`ring` has the servers that the pool should have, by name."""

    def __init__(self, folder, number, protocol):
        self.folder, self.logs, self.protocol = folder, folder / "log", protocol
        self.logs.mkdir(parents=True)
        self.net, self.servers = f"127.{number + 1}", []
        self.ring = {f"s{i}": self.new_server() for i in range(SERVERS)}
        self.hosts = [Host(self, i) for i in range(HOSTS)]

    def new_server(self, name=None):
        number = len(self.servers)
        self.servers.append(Server(self, number, name or f"s{number}"))
        return self.servers[-1]

    def programs(self):
        return [*(p for host in self.hosts for p in host.programs.values()),
                *(server.program for server in self.servers)]

    def close(self):
        for program in self.programs():
            program.kill()
        for server in self.servers:
            server.cut(False)


class TwinringSite(Site):
    def start(self, build, pool_options=()):
        source = f"zk:127.0.0.1:{ZOOKEEPER_PORT}/site{self.net}"
        self.ctl_argv = [f"{build}/twinringctl", "-s", source, "--timeout", "60",
                         "--run-dir", str(self.folder / "no-proxies")]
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
                argv = [f"{build}/twinring-{kind}", "-c", host.write_config(kind, config)]
                name = f"{host.name}-{kind}"
                host.programs[kind] = Program(name, argv, self.logs / name)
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
        return self.ctl("log", "-n", "1000", check=False) + self.ctl("status", check=False)
