#!/usr/bin/python3
"""demo_plane.py - the whole system: a tree of pools, agent, proxy, caches; operators edit, caches die.

demo.sh runs it after demo.py. The tree is in ZooKeeper if that is installed, else in a directory of
files. The proxy knows only where to listen: its pool comes from the tree. One client goes on reading through everything; every claim is checked, and one that does not hold
makes the exit status 1. Everything that is started here dies with us, whatever ends us.

TWINRING_AGENT, TWINRING_PROXY and TWINRINGCTL name other programs than those of the build.
"""

import contextlib
import importlib.util
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import textwrap
import threading
import time

from pymemcache.client.base import Client as Memcache
from pymemcache.exceptions import MemcacheError

from stage import (HOST, Server, Wrong, check, free_port, leave_running, perform, run, say, title,
                   wait_for)

POOL = "sessions"
SPEC = f"/pools/{POOL}/spec"
CHROOT = "/twinring"
KEYS = 400
INTERVAL_MS, FALL, RISE = 300, 3, 3
BACKOFF_MS = 2000
JAVA_SMALL = ["-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]
JARS = "/usr/share/java"
# Of all in that folder, what a server needs: it starts three times as fast.
SERVER_CLASSES = ":".join(f"{JARS}/{name}.jar" for name in (
    "zookeeper", "zookeeper-jute", "slf4j-api", "slf4j-simple", "netty-all", "commons-io"))


# --- components -----------------------------------------------------------------------------------

class ZooKeeper:
    """The tree in Debian's ZooKeeper, one server; start() after a kill keeps its port and data."""

    name = "ZooKeeper"

    @staticmethod
    def is_installed():
        return bool(shutil.which("java") and os.path.exists(f"{JARS}/zookeeper.jar")
                    and importlib.util.find_spec("kazoo"))

    def __init__(self, processes):
        self.processes = processes
        for _ in range(5):
            self.port = free_port()  # somebody else may take it before the server does
            if self.start():
                break
        else:
            raise Wrong("ZooKeeper does not start")
        say(f"ZooKeeper on {HOST}:{self.port}, pid {self.proc.pid}")
        self.source = f"zk:{HOST}:{self.port}{CHROOT}"
        with self.connected("") as client:
            client.ensure_path(CHROOT)

    @contextlib.contextmanager
    def connected(self, chroot=CHROOT):
        from kazoo.client import KazooClient  # pylint: disable=import-outside-toplevel
        client = KazooClient(f"{HOST}:{self.port}{chroot}")
        client.start(timeout=10)
        try:
            yield client
        finally:
            client.stop()
            client.close()

    def start(self):
        workdir = self.processes.workdir
        config = os.path.join(workdir, "zoo.cfg")
        with open(config, "w", encoding="ascii") as f:
            f.write(textwrap.dedent(f"""\
                tickTime=500
                dataDir={workdir}/zookeeper
                clientPort={self.port}
                clientPortAddress={HOST}
                admin.enableServer=false
                4lw.commands.whitelist=srvr
                """))
        self.proc = self.processes.start(
            ["java", *JAVA_SMALL, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
             "-cp", SERVER_CLASSES, "org.apache.zookeeper.server.quorum.QuorumPeerMain", config],
            "zookeeper.log")
        wait_for(lambda: self.proc.poll() is not None or self.serves(), 30, "ZooKeeper")
        return self.proc.poll() is None

    def serves(self):
        with contextlib.suppress(OSError), socket.create_connection((HOST, self.port), 1) as s:
            s.sendall(b"srvr")
            return s.recv(100).startswith(b"Zookeeper version")
        return False

    def edit(self, path, text, what):
        """Write a znode with ZooKeeper's own client; a running process."""
        say(f"$ zkCli.sh -server {HOST}:{self.port}{CHROOT} set {path} ...   # with {what}")
        cli = "/usr/share/zookeeper/bin/zkCli.sh"
        client = [cli] if os.path.exists(cli) else [
            "java", *JAVA_SMALL, "-cp", f"{JARS}/*", "org.apache.zookeeper.ZooKeeperMain"]
        return self.processes.start([*client, "-server", f"{HOST}:{self.port}{CHROOT}",
                                     "set", path, text], "zkCli.log",
                                    env={**os.environ, "JVMFLAGS": " ".join(JAVA_SMALL)})

    def written_at(self, path):
        """When the znode was last written: seconds since 1970, of this machine's clock."""
        with self.connected() as client:
            return client.exists(path).mtime / 1000

    def go(self, plane):
        """Crash without warning, as a machine does."""
        self.processes.stop(self.proc, signal.SIGKILL)
        time.sleep(2)
        plane.ctl("--timeout=1", "status", expect=5)

    def come_back(self, plane):
        del plane
        if not self.start():
            raise Wrong("ZooKeeper does not come back")


class Directory:
    """The tree in a directory of files. Nobody serves it, so the agent is what can die."""

    name = "the agent"

    def __init__(self, processes):
        self.processes = processes
        self.root = os.path.join(processes.workdir, "tree")
        self.source = f"file:{self.root}"
        say(f"the tree of pools: {self.root}, as ZooKeeper is not installed here")

    def edit(self, path, text, what):
        """Put a new file in the place of the old one; a running process."""
        say(f"$ mv spec.new {self.root}{path}   # with {what}")
        new = os.path.join(self.processes.workdir, "spec.new")
        with open(new, "w", encoding="utf-8") as f:
            f.write(text)
        return self.processes.start(["mv", new, self.root + path], "mv.log")

    def written_at(self, path):
        return os.stat(self.root + path).st_ctime

    def go(self, plane):
        """Crash without warning, as a machine does."""
        self.processes.stop(plane.agent, signal.SIGKILL)
        time.sleep(2)

    def come_back(self, plane):
        plane.start_agent()


class Plane:
    """The agent, the proxy and the operator's tool of one host."""

    def __init__(self, processes, tree, build):
        self.processes, self.tree = processes, tree
        self.binary = {name: os.path.abspath(os.environ.get(variable, os.path.join(build, name)))
                       for name, variable in (("twinring-proxy", "TWINRING_PROXY"),
                                              ("twinring-agent", "TWINRING_AGENT"),
                                              ("twinringctl", "TWINRINGCTL"))}
        self.source = tree.source
        self.run_dir = self.folder("run")
        self.agent, self.proxy, self.port, self.control_path = None, None, None, None

    def folder(self, name):
        path = os.path.join(self.processes.workdir, name)
        os.makedirs(path, 0o750, exist_ok=True)
        return path

    def file(self, name, text):
        path = os.path.join(self.processes.workdir, name)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
        return path

    def launch(self, program, config):
        """Start it and wait for its ready line; (process, what that line says)."""
        proc = self.processes.start([self.binary[program], "-c", config], f"{program}.log",
                                    stdout=subprocess.PIPE, text=True)
        line = proc.stdout.readline()
        if not line.startswith("ready "):
            raise Wrong(f"{program} did not start")
        return proc, json.loads(line[len("ready "):])

    def start_agent(self):
        config = self.file("agent.yml", textwrap.dedent(f"""\
            source: {self.source}
            id: host1
            nanny: true                 # probes the caches, and votes
            session_timeout_ms: 4000
            confirm_ms: 1000
            run_dir: {self.run_dir}
            state_dir: {self.folder("state")}
            metrics: 127.0.0.1:0        # and the web page
            log_level: info
            """))
        self.agent, ready = self.launch("twinring-agent", config)
        self.page = f"http://{ready['metrics']}/"
        return config

    def start_proxy(self):
        config = self.file("proxy.yml", textwrap.dedent(f"""\
            proxy:
              control: {self.run_dir}/proxy1.sock     # where the agent finds it
              stats: 127.0.0.1:0
            listeners:
              - {{listen: "127.0.0.1:0", pool: {POOL}}}   # and no pools: they come from the agent
            """))
        self.proxy, ready = self.launch("twinring-proxy", config)
        self.port = int(ready["listeners"][f"{HOST}:0"].rpartition(":")[2])
        self.stats_port = int(ready["stats"].rpartition(":")[2])
        self.control_path = ready["control"]
        return config

    def ctl(self, *args, show=True, expect=0):
        """twinringctl; its output, which the audience sees as well."""
        status, out = run([self.binary["twinringctl"], "--source", self.source, "--run-dir",
                           self.run_dir, *args])
        if show:
            say("$ twinringctl " + " ".join(args))
            for line in out.splitlines():
                say("  " + line.rstrip())
        if status != expect:
            raise Wrong(f"twinringctl {' '.join(args)}: exit status {status}: {out}")
        return out

    def status(self):
        return json.loads(self.ctl("status", "--json", POOL, show=False))

    def pool_status(self, state):
        """The pool as `twinringctl status` has it, once it is in that state; else None."""
        [pool] = self.status()["pools"]
        return pool if pool["state"] == state else None

    def wait_ok(self):
        wait_for(lambda: self.pool_status("ok"), 10, "the pool's state ok", every=0.1)

    def wait_vote(self):
        """A nanny abstains for a while if its probes may be wrong, as after a long pause."""
        wait_for(lambda: all(n["abstains"] is None for n in self.status()["nannies"]), 30,
                 "the nanny's vote", every=0.3)

    def call(self, method, **params):
        """One question over the proxy's control socket."""
        with socket.socket(socket.AF_UNIX) as s, s.makefile("r", encoding="utf-8") as replies:
            s.settimeout(10)
            s.connect(self.control_path)
            s.sendall(json.dumps({"id": 1, "method": method, "params": params}).encode() + b"\n")
            reply = json.loads(replies.readline())
        if "result" not in reply:
            raise Wrong(f"{method}: {reply}")
        return reply["result"]

    def topology(self):
        """What the proxy serves by now."""
        return self.call("topology.show")

    def wait_rest(self):
        """No key moves any more, and so no version follows."""
        wait_for(lambda: "transitions" not in self.topology(), 40, "the transition's end")

    def owner(self, key):
        """Which server the proxy asks for it now."""
        return self.call("route.trace", pool=POOL, key=key)["server"]

    def stats(self):
        with socket.create_connection((HOST, self.stats_port), 5) as s:
            return json.loads(b"".join(iter(lambda: s.recv(65536), b"")))

    def client(self):
        return Memcache((HOST, self.port), timeout=5, default_noreply=False)


def spec_of(servers, extra=()):
    lines = [f"  - {s.line}" for s in servers] + [f"  - {line}" for line in extra]
    return "\n".join([
        "# what the demo's operators want",
        "protocol: memcached",
        "hash: md5                 # spreads even keys that differ only at their end",
        "timeout_ms: 3000",
        "server_failure_limit: 2   # then a proxy marks that server down (TKO), and only probes it",
        "server_retry_timeout_ms: 200",
        "servers:", *lines,
        f"health: {{interval_ms: {INTERVAL_MS}, timeout_ms: 250, fall: {FALL}, rise: {RISE}}}",
        f"ejection: {{cap_percent: 50, min_interval_ms: 100, backoff_ms: {BACKOFF_MS}}}", ""])


class Reader(threading.Thread):
    """A client that keeps reading, one key after the other, whatever happens."""

    def __init__(self, plane, keys):
        super().__init__(daemon=True)
        self.plane, self.keys = plane, keys
        self.reads, self.failed = 0, []  # failed: (key, error)
        self.missed = []
        self.halt = threading.Event()

    def run(self):
        rng = random.Random(1)
        client = self.plane.client()
        while not self.halt.is_set():
            key = rng.choice(self.keys)
            try:
                if client.get(key) is None:
                    self.missed.append(key)
                self.reads += 1
            except (MemcacheError, OSError) as e:
                self.failed.append((key, str(e)))
            time.sleep(0.001)
        client.close()

    def go_on(self, n=100):
        """Wait until it has made n more reads."""
        want = self.reads + n
        wait_for(lambda: self.reads >= want, 10, f"{n} reads")

    def mark(self):
        return self.reads, len(self.failed)

    def undisturbed(self, mark, text):
        """Claim that nothing has failed since."""
        reads, failed = self.reads - mark[0], self.failed[mark[1]:]
        check(not failed and reads > 0, f"{text}: {reads} reads, {len(failed)} failed"
              + (f", first: {failed[0]}" if failed else ""))


def direct(server):
    return Memcache((HOST, server.port), timeout=5, default_noreply=False)


def counter(server, name):
    client = direct(server)
    try:
        return int(client.stats()[name.encode()])
    finally:
        client.close()


# --- the acts -------------------------------------------------------------------------------------

def act_begin(processes, build):
    title("A tree of pools, an agent, a proxy without pools, three memcached")
    tree = ZooKeeper(processes) if ZooKeeper.is_installed() else Directory(processes)
    caches = [Server(processes, "memcached", f"cache{i}") for i in (1, 2, 3)]
    for server in caches:
        say(f"{server.name}: memcached on port {server.port}, pid {server.proc.pid}")
    plane = Plane(processes, tree, build)
    plane.ctl("init", "--open")  # the demo has no password, and zkCli.sh edits its tree
    plane.ctl("pool", "add", POOL, "--from=" + plane.file("spec.yml", spec_of(caches)))
    plane.start_agent()
    say(f"agent: pid {plane.agent.pid}, also nanny and coordinator")
    began = time.monotonic()
    plane.start_proxy()
    say(f"proxy: pid {plane.proxy.pid}, memcached on {HOST}:{plane.port}")
    check(plane.owner("user:1").startswith("cache"), "it has its pool from the agent, "
          f"{(time.monotonic() - began) * 1000:.0f} ms after its start")
    plane.wait_ok()
    plane.ctl("status")
    return plane, caches


def act_add(plane, caches, reader):
    title("A fourth memcached: an operator edits the tree")
    extra = Server(plane.processes, "memcached", "cache4")
    mark = reader.mark()
    edit = plane.tree.edit(SPEC, spec_of(caches + [extra]), extra.line)
    wait_for(lambda: counter(extra, "cmd_get") > 0, 20, "cache4 serves")
    served = time.time()
    if edit.wait(10) != 0:
        raise Wrong("the edit failed")
    took = served - plane.tree.written_at(SPEC)
    check(took < 1, f"{extra.name} serves its first key {took * 1000:.0f} ms after the write")
    reader.go_on()
    client, there = plane.client(), direct(extra)
    for key in reader.keys:
        client.set(key, "profile of " + key)
    share = len(there.get_many(reader.keys))
    client.close()
    there.close()
    check(KEYS / 8 < share < KEYS / 2,
          f"of {KEYS} keys written now, {share} are in {extra.name} (a quarter is {KEYS // 4})")
    plane.wait_rest()
    reader.undisturbed(mark, "a client kept reading meanwhile")
    check(not reader.missed, "and found every key: the keys were moved to their new server")
    plane.ctl("log")
    caches.append(extra)
    plane.ctl("trace", POOL, "user:1")


def act_bad(plane, caches, reader):
    title("A bad edit: two servers of one name")
    mark = reader.mark()
    before = plane.topology()["version"]
    again = f"{HOST}:{caches[0].port + 1}:1 {caches[0].name}"
    if plane.tree.edit(SPEC, spec_of(caches, [again]), again).wait(20) != 0:
        raise Wrong("the edit failed")
    pool = wait_for(lambda: plane.pool_status("rejected"), 5, "the refusal", every=0.1)
    plane.ctl("status", POOL)
    refused = pool["rejected"]
    check(refused["where"] and caches[0].name in refused["why"],
          f"refused, with its place: {refused['where']}: {refused['why']}")
    reader.go_on()
    check(plane.topology()["version"] == before, "no proxy has received it")
    reader.undisturbed(mark, "traffic continues")
    plane.ctl("pool", "set", POOL, "--from=" + plane.file("spec.yml", spec_of(caches)))
    plane.wait_ok()
    check(True, "the right spec again: the refusal is gone")


def act_kill(plane, caches, reader):
    victim = caches[1]
    title(f"kill -9 {victim.name}: marked down, ejected, and back")
    plane.wait_vote()
    owners = {k: plane.owner(k) for k in reader.keys}
    key = next(k for k in reader.keys if owners[k] == victim.name)
    mark, misses = reader.mark(), len(reader.missed)
    killed = time.monotonic()
    plane.processes.stop(victim.proc, signal.SIGKILL)

    # The proxy's own finding, at once; then the coordinator's verdict.
    wait_for(lambda: plane.stats()[POOL][victim.name]["tko"] > 0, 5, "TKO")
    check(True, f"after {(time.monotonic() - killed) * 1000:4.0f} ms the proxy has it marked down "
          "(TKO): no request waits for it")
    limit = FALL * INTERVAL_MS / 1000 + 1
    wait_for(lambda: plane.owner(key) != victim.name, 10, "the ejection")
    took = time.monotonic() - killed
    check(took <= limit, f"after {took * 1000:4.0f} ms it is ejected (fall x interval + 1 s = "
          f"{limit * 1000:.0f}): {key} is now {plane.owner(key)}'s")
    reader.go_on()
    reader.undisturbed(mark, "the client saw no error")
    missed = reader.missed[misses:]
    check({owners[k] for k in missed} == {victim.name},
          f"{len(missed)} reads missed, and only keys of {victim.name}")
    plane.ctl("status", POOL)
    plane.ctl("trace", POOL, key)

    mark = reader.mark()
    if not victim.start():
        raise Wrong(f"{victim.name} does not come back")
    began = time.monotonic()
    stale = direct(victim)
    stale.set(key, "from before")
    wait_for(lambda: plane.owner(key) == victim.name, 20, "the return")
    check(True, f"restarted: back in the ring after {time.monotonic() - began:.1f} s ({RISE} good "
          f"probes, back-off {BACKOFF_MS / 1000:g} s)")
    check(stale.get(key) != b"from before" and counter(victim, "cmd_flush") > 0,
          "its data was flushed before it served")
    stale.close()
    reader.go_on()
    reader.undisturbed(mark, "no client noticed the return")


def act_away(plane, caches, reader):
    title(f"kill -9 {plane.tree.name}")
    plane.wait_rest()
    mark = reader.mark()
    version = plane.topology()["version"]
    plane.tree.go(plane)
    reader.undisturbed(mark, "two seconds later, traffic continues with the last good topology")
    check(plane.topology()["version"] == version, f"version {version}")
    plane.tree.come_back(plane)
    say(f"{plane.tree.name} is started again")
    removed = caches.pop()
    plane.ctl("shrink", POOL, removed.name)
    wait_for(lambda: len(plane.topology()["pools"][POOL]["servers"]) == len(caches), 40,
             "the next topology")
    owners = {plane.owner(k) for k in reader.keys}
    check(owners == {c.name for c in caches},
          f"changes are applied again: the proxy serves without {removed.name}")
    plane.wait_vote()
    check(True, "and the nanny stops abstaining, and votes again")
    reader.undisturbed(mark, "all this time")


def act_end(plane):
    title("What was decided")
    log = plane.ctl("log")
    check("cache2 ejected" in log and "cache2 returned" in log,
          "the log shows the ejection and the return")
    plane.wait_ok()
    plane.ctl("status", "--check")
    check(True, "everything is as it should be, says twinringctl status --check")


def commands(plane):
    """For people who try it themselves."""
    ctl = plane.binary["twinringctl"]
    return [f"{plane.page}                       # the web page",
            f"export TWINRING_SOURCE={plane.source}",
            f"{ctl} --run-dir={plane.run_dir} watch",
            f"{ctl} pool set {POOL} timeout_ms=200",
            f"telnet {HOST} {plane.port}             # then: set k 0 0 2, hi, get k, stats"]


def play(processes, build):
    plane, caches = act_begin(processes, build)
    client = plane.client()
    keys = [f"user:{i}" for i in range(KEYS)]
    for key in keys:
        client.set(key, "profile of " + key)
    client.close()
    reader = Reader(plane, keys)
    reader.start()
    try:
        reader.go_on()
        act_add(plane, caches, reader)
        act_bad(plane, caches, reader)
        act_kill(plane, caches, reader)
        act_away(plane, caches, reader)
        act_end(plane)
        leave_running(commands(plane))
    finally:
        reader.halt.set()
        reader.join(10)
    title("SIGTERM")
    for name, proc in (("agent", plane.agent), ("proxy", plane.proxy)):
        status = processes.stop(proc, patience=15)
        check(status == 0, f"the {name} exited with status {status}")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: demo_plane.py FOLDER-OF-PROGRAMS")
    perform(lambda processes: play(processes, sys.argv[1]),
            ["twinring-agent.log", "twinring-proxy.log", "zookeeper.log", "zkCli.log"])
