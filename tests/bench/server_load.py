#!/usr/bin/python3
"""What proxies cost a server: when they are idle, and when others write beside a local cache."""

import argparse
import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from procs import ANY_CPU, Procs, free_port
from queues_clients import Client, Words
from resharding_systems import Server, cpu_seconds, wait_until
from sizes import processes

THREADS = 16
MAXCLIENTS = 10000
SETTLE_S, IDLE_S = 17, 20  # entries of a local cache last 10 s, and their link 3 s longer
KEYS = [f"config:{i}" for i in range(12)]
READS: list[Words] = [("GET", key) for key in KEYS for _ in range(6)]
SHARDS = 3
WRITES = 2000
CPU = min(os.sched_getaffinity(0))
LASTING: dict[str, Any] = {"max_age_ms": 3_600_000}


def info(client: Client, section: str) -> dict[str, str]:
    lines = client.call("INFO", section).decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def start_proxy(procs: Procs, build: Path, pool: dict[str, Any]) -> int:
    def argv(port: int) -> list[str]:
        path = Path(procs.workdir) / f"{port}.json"
        path.write_text(json.dumps({
            "proxy": {"threads": THREADS},
            "listeners": [{"listen": f"127.0.0.1:{port}", "pool": "p"}],
            "pools": {"p": {"protocol": "redis", "timeout_ms": 10000, **pool}}}))
        return [str(build / "twinring-proxy"), "-c", str(path)]
    return int(procs.serve(argv, ANY_CPU)[1])


def use_all_threads(port: int, first: Words | None = None,
                    last: Words | None = None) -> list[Client]:
    """A new client goes to the thread with the fewest clients."""
    clients = [Client(port) for _ in range(THREADS)]
    for client in clients:
        client.call("SET", "used", 1)
        for words in [first, *READS] if first else READS:
            client.call(*words)
        if last:
            client.send(*last)
    return clients


# --- idle ---------------------------------------------------------------------------------------

def plain(procs: Procs) -> tuple[Server, dict[str, Any]]:
    server = Server(procs, "redis")
    return server, {"servers": [f"{server.address}:1"]}


def replicated(procs: Procs) -> tuple[Server, dict[str, Any]]:
    primary = Server(procs, "redis", "--repl-diskless-sync-delay", "0", "--dbfilename", "none.rdb")
    replica = Server(procs, "redis", "--replicaof", "127.0.0.1", str(primary.port),
                     "--dbfilename", f"{primary.port}.rdb")
    wait_until(lambda: info(Client(replica.port), "replication")["master_link_status"] == "up", 60,
               "the replica")
    return primary, {"promoted_by": "other", "servers": [
        {"name": "s0", "host": "127.0.0.1", "port": primary.port, "replicas": [replica.address]}]}


def cluster(procs: Procs) -> tuple[Server, dict[str, Any]]:
    nodes = [Server(procs, "redis", "--cluster-enabled", "yes", "--cluster-port", str(bus),
                    "--cluster-config-file", f"{bus}.conf")
             for bus in (free_port() for _ in range(SHARDS))]
    subprocess.run(["redis-cli", "--cluster", "create", *(node.address for node in nodes),
                    "--cluster-yes"], check=True, capture_output=True)
    judges = [Client(node.port) for node in nodes]
    wait_until(lambda: all(b"state:ok" in c.call("CLUSTER", "INFO") for c in judges), 60, "slots")
    for judge in judges:
        judge.close()
    return nodes[0], {"distribution": "redis_cluster", "servers": [f"{nodes[0].address}:1"]}


Servers = Callable[[Procs], tuple[Server, dict[str, Any]]]
TRACK = ("CLIENT", "TRACKING", "ON")
# name, servers, the pool's options, and each client's first and last command
FEATURES: list[tuple[str, Servers, dict[str, Any], Words | None, Words | None]] = [
    ("a plain pool", plain, {}, None, None),
    ("`local_cache`, when its entries have ended", plain, {"local_cache": {}}, None, None),
    ("`local_cache`, while it has entries", plain, {"local_cache": LASTING}, None, None),
    ("`CLIENT TRACKING`, while clients have keys", plain, {}, TRACK, None),
    ("`CLIENT TRACKING` with `BCAST`", plain, {}, (*TRACK, "BCAST"), None),
    ("subscribers", plain, {}, None, ("SUBSCRIBE", "news")),
    ("clients that wait in `BLPOP`", plain, {}, None, ("BLPOP", "jobs", 0)),
    ("`WATCH`", plain, {}, ("WATCH", "used"), None),
    ("replicas: the primary", replicated, {}, None, None),
    ("the same with `reads: replicas`", replicated, {"reads": "replicas"}, None, None),
    (f"a Cluster of {SHARDS} shards", cluster, {}, None, None),
    ("the same with `reads: replicas`", cluster, {"reads": "replicas"}, None, None),
]


def rack_node(procs: Procs, build: Path) -> tuple[Server, int]:
    """Three `dynomite` nodes in three racks. Returns the store and the port of the first."""
    nodes = [(Server(procs, "redis"), free_port(), free_port()) for _ in range(3)]
    program = Path(procs.workdir) / "dynomite"
    program.symlink_to(build / "twinring-proxy")
    for rack, (store, port, peer_port) in enumerate(nodes):
        path = program.with_name(f"{port}.yml")
        path.write_text(json.dumps({"dyn_o_mite": {
            "datacenter": "dc", "rack": f"rack{rack}", "tokens": "0", "timeout": 10000,
            "listen": f"127.0.0.1:{port}", "dyn_listen": f"127.0.0.1:{peer_port}",
            "stats_listen": f"127.0.0.1:{free_port()}", "servers": [f"{store.address}:1"],
            "dyn_seeds": [f"127.0.0.1:{other[2]}:rack{i}:dc:0"
                          for i, other in enumerate(nodes) if i != rack]}}))
        proc = procs.spawn([str(program), "-c", str(path), "--threads", str(THREADS), "--spool",
                            f"{path}.spool"], ANY_CPU, stdout=subprocess.DEVNULL,
                           stderr=subprocess.DEVNULL)
        wait_until(lambda: procs.listening(proc, port), 60, "a node")  # noqa: B023
    return nodes[0][0], nodes[0][1]


def commands(judge: Client) -> int:
    """Without the acknowledgements of a replica."""
    stats = info(judge, "commandstats")
    return sum(int(value.split(",")[0].removeprefix("calls="))
               for name, value in stats.items() if name != "cmdstat_replconf")


def idle(build: Path) -> None:
    with processes() as procs:
        judges, clients = [], []
        for name, servers, options, first, last in FEATURES:
            server, pool = servers(procs)
            judges.append((name, Client(server.port)))
            clients += use_all_threads(start_proxy(procs, build, {**pool, **options}), first, last)
        store, port = rack_node(procs, build)
        judges.append(("a `dynomite` node of three racks: its own store", Client(store.port)))
        clients += use_all_threads(port)
        time.sleep(SETTLE_S)
        before = [commands(judge) + 1 for _, judge in judges]
        time.sleep(IDLE_S)
        print("| feature | connections | commands a second | hosts at `maxclients` |")
        print("|---|---|---|---|")
        for (name, judge), began in zip(judges, before):
            rate = (commands(judge) - began) / IDLE_S
            count = int(info(judge, "clients")["connected_clients"]) - 1
            print(f"| {name} | {count} | {rate:.1f} | {MAXCLIENTS // count:,} |")


# --- many writes --------------------------------------------------------------------------------

def cost_of_write(server: Server, judge: Client) -> str:
    """One client writes keys that no cache has. It shares the server's CPU, which steadies the
    figure. The cheapest of three runs counts."""
    def sends() -> int:
        return int(info(judge, "stats")["total_writes_processed"])

    def run() -> tuple[float, float]:
        cpu_s, sent = cpu_seconds(server.pid), sends()
        subprocess.run(["taskset", "-c", str(CPU), "redis-benchmark", "-p", str(server.port), "-n",
                        str(WRITES), "-c", "1", "-r", "10000", "-q", "SET", "session:__rand_int__",
                        "v"], check=True, capture_output=True)
        return (cpu_seconds(server.pid) - cpu_s) / WRITES * 1e6, (sends() - sent) / WRITES
    os.sched_setaffinity(server.pid, {CPU})
    return "{:.1f} us, {:.1f} sends".format(*min(run() for _ in range(3)))


def writes(build: Path) -> None:
    """A user without INFO makes the cache take the table for full."""
    narrow: dict[str, Any] = {**LASTING, "prefixes": ["config:"]}
    cases: list[tuple[str, str, dict[str, Any]]] = [
        ("is off", "+info", {}),
        ("tracks single keys", "+info", {"local_cache": LASTING}),
        ("uses `BCAST`, with the writes outside `prefixes`", "-info", {"local_cache": narrow}),
        ("uses `BCAST` for all keys, and then pauses", "-info", {"local_cache": LASTING})]
    print("| the local cache | a write at the server | 4 s later |\n|---|---|---|")
    for name, right, options in cases:
        with processes() as procs:
            server = Server(procs, "redis")
            judge = Client(server.port)
            judge.call("ACL", "SETUSER", "judge", "on", ">word", "+@all")
            judge.call("AUTH", "judge", "word")
            judge.call("ACL", "SETUSER", "default", right)
            port = start_proxy(procs, build, {"servers": [f"{server.address}:1"], **options})
            clients = use_all_threads(port)
            time.sleep(0.2)  # a link needs a second connection for BCAST
            for client in clients:
                for words in READS:
                    client.call(*words)
            first, began = cost_of_write(server, judge), time.monotonic()
            while time.monotonic() < began + 4:
                cost_of_write(server, judge)
            print(f"| {name} | {first} | {cost_of_write(server, judge)} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=lambda p: Path(p).resolve(), default="build/release")
    parser.add_argument("--only", choices=["idle", "writes"])
    args = parser.parse_args()
    for part in (idle, writes):
        if args.only in (None, part.__name__):
            part(args.build)


if __name__ == "__main__":
    main()
