"""A primary with two replicas under three real Sentinels, and a fleet on the Sentinels' hosts. It
runs the commands of the manual's hand-over and way back as they are printed."""

import json
import re
import textwrap
from pathlib import Path
from typing import Any, Callable

from harness import env
from harness.checkers.advice import Operator
from harness.clients.tls import Certificates, Client
from harness.clients.wire import decode
from harness.env import free_port, wait_for
from harness.pools.sentinel_hosts import MASTER, Host, fields, join, text
from harness.processes.agent import Agent, FollowingProxy
from harness.processes.pairs import PROGRAMS
from harness.processes.sentinels import entry, info
from harness.processes.servers import Redis

PAGE = env.ROOT / "deploy/doc/reference/sentinel.md"
POOL = "shop"
HAND_OVER, WAY_BACK = "Step 2: let the coordinator promote", "The way back"


def manual_blocks(heading: str) -> list[list[str]]:
    """The lines of each block of commands in this section."""
    section = PAGE.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block).splitlines()
            for block in re.findall(r"```sh\n(.*?) *```", section, re.S)]


class Tls:
    """One certificate for all programs."""

    def __init__(self, world: Any) -> None:
        self.authority = Certificates(world.dir / "tls")
        self.certificate, self.key = self.authority.make("site")

    def redis_lines(self, port: int) -> list[str]:
        return ["port 0", f"tls-port {port}", f"tls-cert-file {self.certificate}",
                f"tls-key-file {self.key}", f"tls-ca-cert-file {self.authority.ca}",
                "tls-auth-clients no", "tls-replication yes"]

    def connect(self, address: tuple[str, int], **options: Any) -> Client:
        return Client(address, self.authority, **options)


class RedisWithFile(Redis):
    """A Redis or a Sentinel that starts from a file, which it may rewrite."""

    def __init__(self, world: Any, lines: list[str], password: str | None, tls: Tls | None,
                 port: int = 0, is_sentinel: bool = False) -> None:
        super().__init__(world.dir, world.name("sentinel" if is_sentinel else "redis"),
                         password=password)
        self.port, self.tls = port or free_port(), tls
        self.path: Path = world.dir / f"{self.name}.conf"
        lines = [f"bind {self.host}", f"dir {world.dir}", *lines]
        lines += tls.redis_lines(self.port) if tls else [f"port {self.port}"]
        lines += [f"requirepass {password}"] if password else []
        self.path.write_text("\n".join(lines) + "\n")
        self.argv = [PROGRAMS[0], self.path, *(["--sentinel"] if is_sentinel else [])]
        world.add(self)

    def raw(self, **options: Any) -> Any:
        return self.tls.connect(self.addr, **options) if self.tls else super().raw(**options)

    def ask(self, *words: Any) -> Any:
        return decode(self.call(*words))


class SentinelHost:
    """Its Sentinel and its proxy's Sentinel listener have the same port."""

    def __init__(self, agent: Agent, listeners: Host, sentinel: RedisWithFile) -> None:
        self.agent, self.listeners, self.sentinel = agent, listeners, sentinel
        self.proxy = listeners.proxy
        self.has_listener = False  # in the proxy's file
        every = listeners.listeners
        setattr(listeners, "listeners",
                lambda: [one for one in every() if self.has_listener or "sentinel" not in one])

    def systemctl(self, words: str) -> None:
        actions: dict[str, Callable[[], Any]] = {
            "disable --now redis-sentinel": self.sentinel.stop,
            "enable --now redis-sentinel": self.sentinel.restart,
            "reload twinring-proxy": self.listeners.reload,
            "disable --now twinring-proxy": self.proxy.stop}
        actions[words]()


class SentinelSite(Operator):
    """`password` is that of the instances and of the Sentinels. `listener` has further options of
    the listeners' `sentinel`, and `options` those of the spec. With `tls`, the spec lists the
    instances by host name."""

    def __init__(self, world: Any, source: str = "", password: str | None = None,
                 down_after_ms: int = 3000, tls: Tls | None = None,
                 listener: dict[str, Any] | None = None, **options: Any) -> None:
        source = source or f"file:{world.dir / 'tree'}"
        super().__init__(world, source)
        self.world, self.password, self.tls = world, password, tls
        self.instances = [self.new_instance() for _ in range(3)]
        for replica in self.instances[1:]:
            replica.call("REPLICAOF", *self.instances[0].addr)
            replica.call("CONFIG", "REWRITE")
        self.wait_in_sync()
        self.password_file = world.dir / "sentinel.password"
        self.password_file.write_text(password or "")
        auth = {"auth": {"password": password}} if password else {}
        agents = [world.add(Agent(world.dir, world.name("agent"), source, nanny=True,
                                  session_timeout_ms=None)) for _ in range(3)]
        proxies = [world.add(FollowingProxy(world.dir, world.name("proxy"), agent.run_dir, [POOL],
                                            threads=1)) for agent in agents]
        self.hosts = [
            SentinelHost(agent, host, self.new_sentinel(host.sentinel[1], down_after_ms))
            for agent, host in zip(agents, join(list(proxies), POOL, **auth, **(listener or {})))]
        self.addresses = [text(host.listeners.sentinel) for host in self.hosts]
        self.wait_sentinels()
        self.spec = {"protocol": "redis", "mode": "storage", "distribution": "single",
                     "servers": [entry(MASTER, self.instances)], "sentinels": self.addresses,
                     **auth, **({"sentinel_auth": auth["auth"]} if auth else {}), **options}
        if tls:
            self.use_tls(tls)

    def use_tls(self, tls: Tls) -> None:
        trust = {"ca": tls.authority.ca}
        servers = json.dumps(self.spec["servers"]).replace("127.0.0.1", "localhost")
        self.spec |= {"tls": trust, "servers": json.loads(servers)}
        for host in self.hosts:
            host.listeners.extra = {"tls": {"certificate": tls.certificate, "key": tls.key}}
            host.listeners.options["ping_tls"] = trust

    def new_instance(self) -> RedisWithFile:
        lines = ['save ""', "repl-diskless-sync-delay 0", f"dbfilename {self.world.name('dump')}"]
        lines += [f"masterauth {self.password}"] if self.password else []
        instance = RedisWithFile(self.world, lines, self.password, self.tls)
        instance.restart()
        return instance

    def new_sentinel(self, port: int, down_after_ms: int) -> RedisWithFile:
        host, primary_port = self.instances[0].addr
        lines = [f"sentinel monitor {MASTER} {host} {primary_port} 2",
                 f"sentinel down-after-milliseconds {MASTER} {down_after_ms}",
                 f"sentinel failover-timeout {MASTER} {2 * down_after_ms}"]
        lines += [f"sentinel auth-pass {MASTER} {self.password}"] if self.password else []
        sentinel = RedisWithFile(self.world, lines, self.password, self.tls, port, is_sentinel=True)
        sentinel.restart()
        return sentinel

    def sentinel_ports(self) -> str:
        return " ".join(str(host.sentinel.port) for host in self.hosts)

    def add_pool(self, name: str, spec: dict[str, Any]) -> None:
        path = self.world.dir / "spec.json"
        path.write_text(json.dumps(spec))
        self.ctl("pool", "add", name, "--from", path)

    def start_fleet(self) -> "SentinelSite":
        self.ctl("init")
        self.add_pool(POOL, self.spec)
        for host in self.hosts:
            host.agent.launch()
            host.proxy.launch()
        self.wait_well()
        return self

    # --- what Redis and the Sentinels say ----------------------------------------------------

    def primary(self) -> RedisWithFile:
        def only_master() -> RedisWithFile:
            masters = [i for i in self.instances if i.alive() and info(i)["role"] == "master"]
            assert len(masters) == 1
            return masters[0]
        found: RedisWithFile = wait_for(only_master, 90, "one master", every=0.1)
        return found

    def wait_in_sync(self) -> None:
        replica_count = sum(instance.alive() for instance in self.instances) - 1
        wait_for(lambda: str(info(self.primary())).count("state=online") == replica_count, 90,
                 "the replicas", every=0.1)

    def wait_sentinels(self) -> None:
        """Until each Sentinel that runs names the primary, and could replace it."""
        def is_ready(sentinel: RedisWithFile) -> bool:
            master = fields(sentinel.ask("SENTINEL", "master", MASTER))
            others = [fields(one) for kind in ("replicas", "sentinels")
                      for one in sentinel.ask("SENTINEL", kind, MASTER)]
            return (master["port"], master["flags"]) == (str(self.primary().port), "master") and \
                sorted((one["flags"], one.get("master-link-status")) for one in others) == \
                [("sentinel", None)] * 2 + [("slave", "ok")] * 2
        wait_for(lambda: all(is_ready(host.sentinel) for host in self.hosts), 90, "the Sentinels",
                 every=0.2)

    # --- the manual --------------------------------------------------------------------------

    def enter(self, line: str, host: SentinelHost) -> str:
        if line.startswith("systemctl "):
            host.systemctl(line.removeprefix("systemctl "))
            return ""
        for number, address in enumerate(self.addresses, 5):
            line = line.replace(f"10.0.0.{number}:26379", address)
        line = line.replace("/etc/redis/sentinel.conf", str(host.sentinel.path))
        if self.password and re.search("sentinel (check|close)", line):
            line += f" --password-file {self.password_file}"
        done = self.shell(line)
        assert done.returncode == 0, (line, done.stdout)
        return str(done.stdout)

    def follow_manual(self, heading: str) -> str:
        """Returns what the commands print. Blocks with `systemctl` are for each host."""
        printed = ""
        for block in manual_blocks(heading):
            is_for_each = any(line.startswith("systemctl ") for line in block)
            for host in self.hosts if is_for_each else self.hosts[:1]:
                if is_for_each:
                    host.has_listener = heading == HAND_OVER
                printed += "".join(self.enter(line, host) for line in block)
        return printed

    def hand_over(self) -> str:
        printed = self.follow_manual(HAND_OVER)
        for instance in self.instances:
            kept = [line for line in instance.path.read_text().splitlines()
                    if not line.startswith(("replicaof", "masterauth", "min-replicas-"))]
            instance.path.write_text("\n".join([*kept, "replicaof 127.0.0.1 0\n"]))
        return printed

    def way_back(self) -> str:
        printed = self.follow_manual(WAY_BACK)
        self.wait_sentinels()
        return printed
