#!/usr/bin/python3
"""Grow a pool from three servers to four, beside `redis-cli --cluster rebalance`; see README.md."""

import argparse
import contextlib
import json
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from procs import Procs
from resharding_systems import OLD_SERVERS, Cluster, Twinring, cpu_seconds, peak_mib, wait_until

PARTS = ("store", "cluster", "steady", "cache", "clients", "busy", "servers")
PATIENCE_S = 3600
STEADY_RATE, STEADY_REST_S = 2000, 10
LOADS = [(workload, depth) for depth in (1, 16) for workload in ("get", "set")]
# Name, options of the load generator, and keys of a request. Writes move keys, so they are last.
SERVER_LOADS = [("GET", ("--workload", "get"), 1),
                ("MGET of 20", ("--workload", "mget", "--keys-per", "20"), 20),
                ("MGET of 100", ("--workload", "mget", "--keys-per", "100"), 100),
                ("10 % writes", ("--workload", "mix"), 1),
                ("50 % writes", ("--workload", "get", "--writes", "0.5"), 1)]
# The most that a source of `expand` may need, as a multiple of its CPU at rest.
SOURCE_BOUNDS = {"GET": 1.5, "MGET of 20": 1.5, "10 % writes": 1.3, "50 % writes": 1.6}
Row = dict[str, Any]


@contextlib.contextmanager
def processes() -> Iterator[Procs]:
    with tempfile.TemporaryDirectory(prefix="twinring-resharding-") as folder:
        procs = Procs(folder, pin=False, own_sessions=False)
        try:
            yield procs
        finally:
            procs.close()


def finish(pool: Twinring) -> float | None:
    """Wait for the end of the change. Returns the estimate that `status` gave when a third of the
    keys had moved, divided by the time that the rest took."""
    told: list[tuple[float, int]] = []

    def has_ended() -> bool:
        job = pool.transition().get("job") or {}
        if not told and job.get("change_eta_s") is not None and 2 * job["moved"] >= job["left"] > 0:
            told.append((time.monotonic(), job["change_eta_s"] + 1))  # as `status` rounds it
        return pool.is_at_rest()
    wait_until(has_ended, PATIENCE_S, "the change to end")
    return told[0][1] / (time.monotonic() - told[0][0]) if told else None


def grow(build: Path, protocol: str, keys: int) -> Row:
    with processes() as procs:
        pool = Twinring(procs, build, protocol, keys)
        traffic = sum(s.traffic() for s in pool.servers)
        cpu, agent_cpu, began = pool.cpu_seconds(), cpu_seconds(pool.agent), time.monotonic()
        pool.expand()
        estimate = finish(pool)
        seconds, cpu = time.monotonic() - began, pool.cpu_seconds() - cpu
        moved = pool.servers[-1].keys()
        row = {"moved": moved, "seconds": seconds, "cpu_us": cpu * 1e6 / moved,
               "agent_us": (cpu_seconds(pool.agent) - agent_cpu) * 1e6 / moved,
               "bytes": (sum(s.traffic() for s in pool.servers) - traffic) / moved,
               "agent_mib": peak_mib(pool.agent), "estimate": estimate}
        pool.load("--workload", "get", "--depth", "16", "--requests", str(min(keys, 200000)))
        return row


def rebalance(keys: int) -> Row:
    with processes() as procs:
        cluster = Cluster(procs, keys)
        cpu, began = cluster.cpu_seconds(), time.monotonic()
        cluster.rebalance()
        seconds, cpu = time.monotonic() - began, cluster.cpu_seconds() - cpu
        moved = cluster.servers[-1].keys()
        return {"moved": moved, "seconds": seconds, "cpu_us": cpu * 1e6 / moved}


def steady(build: Path, keys: int) -> Row:
    """Clients with a fixed rate: at rest, and during the whole change of a store."""
    with processes() as procs:
        pool = Twinring(procs, build, "redis", keys)
        with pool.steady_load(STEADY_RATE) as rest:
            time.sleep(STEADY_REST_S)
        with pool.steady_load(STEADY_RATE) as during:
            began = time.monotonic()
            pool.expand()
            estimate = finish(pool)
            seconds = time.monotonic() - began
        return {"seconds": seconds, "req_s": during["req_s"], "estimate": estimate,
                "p50_rest_us": rest["p50_us"], "p99_rest_us": rest["p99_us"],
                **{name: during[name] for name in ("p50_us", "p99_us", "p999_us")}}


def run_load(pool: Twinring, workload: str, depth: int, seconds: float) -> Row:
    return pool.load("--workload", workload, "--depth", str(depth), "--seconds", str(seconds),
                     "--warmup", "0.05")


def run_loads(pool: Twinring, seconds: float) -> list[float]:
    rounds = [[run_load(pool, *load, seconds)["req_s"] for load in LOADS] for _ in range(3)]
    return [statistics.median(rates) for rates in zip(*rounds)]


def clients(build: Path, keys: int, seconds: float) -> list[Row]:
    """A store's throughput before the change, paused at nine tenths, and after it."""
    with processes() as procs:
        pool = Twinring(procs, build, "redis", keys)
        before = run_loads(pool, seconds)
        pool.ctl("pool", "set", "p", f"moving.keys_per_s={max(1, min(keys // 60, 12000))}")
        pool.expand()

        def is_near_the_end() -> bool:
            job = pool.transition().get("job") or {}
            return (job.get("kind") == "move" and job["moved"] > 0 and job["left"] is not None
                    and pool.servers[-1].keys() >= 0.89 * (job["moved"] + job["left"]))
        wait_until(is_near_the_end, PATIENCE_S, "nine tenths of the keys to move")
        pool.pause()
        moved = pool.servers[-1].keys()
        during = run_loads(pool, seconds)
        pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
        pool.ctl("transition", "resume", "p")
        finish(pool)
        after = run_loads(pool, seconds)
        return [{"load": f"{workload.upper()}, depth {depth}", "before": b, "during": d, "after": a,
                 "ratio": 2 * d / (a + b), "moved_part": moved / pool.servers[-1].keys()}
                for (workload, depth), b, d, a in zip(LOADS, before, during, after)]


def busy(build: Path, keys: int, seconds: float) -> Row:
    """Clients that take all CPU time, at rest and while a store's first keys move."""
    with processes() as procs:
        pool = Twinring(procs, build, "redis", keys)
        rest = run_load(pool, "get", 1, seconds)
        pool.ctl("pool", "set", "p", "moving.keys_per_s=1")
        pool.expand()
        wait_until(lambda: pool.transition().get("phase") == "dual", PATIENCE_S, "keys to move")
        # The mover gets its default pace when the clients are at work, as in a real pool.
        with ThreadPoolExecutor(1) as thread:
            load = thread.submit(pool.load, "--workload", "get", "--warmup", "1.5", "--seconds",
                                 str(seconds))
            wait_until(lambda: pool.servers[-1].keys() > 100 or load.done(), 600, "the clients")
            time.sleep(0.5)
            pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
            moved, began = pool.servers[-1].keys(), time.monotonic()
            during = load.result()
        return {"ratio": during["req_s"] / rest["req_s"], "p99_rest_us": rest["p99_us"],
                "p99_us": during["p99_us"],
                "keys_per_s": (pool.servers[-1].keys() - moved) / (time.monotonic() - began)}


def cpu_of_loads(pool: Twinring) -> list[tuple[list[float], int]]:
    """For each load: the CPU time for a request of every server and of the proxy, and the keys that
    the new server has afterwards. All loads together write less than a fiftieth of the keys."""
    found = []
    pids = [*(s.pid for s in pool.servers), pool.proxy]
    for seed, (_, options, keys_per_request) in enumerate(SERVER_LOADS):
        requests = max(1, pool.key_count // 32 // min(keys_per_request, 20))
        before = [cpu_seconds(pid) for pid in pids]
        pool.load(*options, "--warmup", "0", "--requests", str(requests), "--seed", str(seed))
        found.append(([(cpu_seconds(pid) - was) * 1e6 / requests
                       for pid, was in zip(pids, before)], pool.servers[-1].keys()))
    return found


def servers_once(build: Path, keys: int, change: str) -> list[dict[str, float]]:
    """The CPU time of a store's servers and proxy for the same requests: at rest, and at the start
    of dual with the mover paused."""
    with processes() as procs:
        pool = Twinring(procs, build, "redis", keys)
        sources = OLD_SERVERS if change == "expand" else 1
        moving = keys / (OLD_SERVERS + 1) if change == "expand" else pool.servers[0].keys()
        rounds = [cpu_of_loads(pool) for _ in range(3)]
        pool.ctl("pool", "set", "p", "moving.keys_per_s=1")
        (pool.expand if change == "expand" else pool.replace)()
        wait_until(lambda: pool.transition().get("phase") == "dual", PATIENCE_S, "keys to move")
        pool.pause()
        rows = []
        for i, ((*used_us, target_us, proxy_us), moved) in enumerate(cpu_of_loads(pool)):
            rest_us = statistics.median(statistics.mean(r[i][0][:sources]) for r in rounds)
            rows.append({"rest_us": rest_us, "source": statistics.mean(used_us[:sources]) / rest_us,
                         "target": target_us / rest_us, "moved_part": moved / moving,
                         "proxy": proxy_us / statistics.median(r[i][0][-1] for r in rounds)})
        return rows


def servers(build: Path, keys: int, change: str) -> list[Row]:
    """Medians of three runs."""
    runs = [servers_once(build, keys, change) for _ in range(3)]
    return [{"change": change, "load": load[0],
             **{name: statistics.median(row[name] for row in rows) for name in rows[0]}}
            for load, rows in zip(SERVER_LOADS, zip(*runs))]


def print_table(columns: dict[str, str], rows: list[Row]) -> None:
    def cell(value: Any) -> str:
        if isinstance(value, float):
            return f"{value:,.2f}" if value < 100 else f"{value:,.0f}"
        return f"{value:,}" if isinstance(value, int) else value or ""
    if rows:
        print("", "| " + " | ".join(columns.values()) + " |", "|---" * len(columns) + "|", sep="\n")
    for row in rows:
        print("| " + " | ".join(cell(row.get(name)) for name in columns) + " |")


def targets(result: dict[str, list[Row]], small: int, large: int) -> list[Row]:
    runs = {(row["part"], row["keys"]): row for row in result["moves"]}
    found: list[tuple[str, float, str, float]] = []
    if ("store", large) in runs:
        store = runs["store", large]
        found.append(("store: bytes for each moved key", store["bytes"], "at most", 600))
        for name, figure, most in (("CPU for each key", "cpu_us", 0.75), ("time", "seconds", 1.0)):
            if ("cluster", large) in runs:
                ratio = store[figure] / runs["cluster", large][figure]
                found.append((f"store / Redis Cluster: {name}", ratio, "at most", most))
    for row in result["steady"]:
        load = f"{STEADY_RATE:,} requests/s"
        found.append((f"{load}: p99 while keys move / at rest", row["p99_us"] / row["p99_rest_us"],
                      "at most", 3.0))
        if ("store", large) in runs:
            found.append((f"{load}: time of the move / without clients",
                          row["seconds"] / runs["store", large]["seconds"], "at most", 3.0))
    for part in ("store", "cache"):
        for name, figure, most in (("CPU for each key", "cpu_us", 1.3),
                                   ("the agent's memory", "agent_mib", 2.0)):
            if small != large and (part, large) in runs:
                ratio = runs[part, large][figure] / runs[part, small][figure]
                found.append((f"{part}, large / small: {name}", ratio, "at most", most))
    found += [(f"{row['load']}: nine tenths moved / at rest", row["ratio"], "at least", 0.8)
              for row in result["clients"]]
    expand = {row["load"]: row for row in result["servers"] if row["change"] == "expand"}
    found += [(f"{load}: a source's CPU as dual begins / at rest", expand[load]["source"],
               "at most", most) for load, most in SOURCE_BOUNDS.items() if expand]
    if expand:
        found.append(("MGET of 100: the proxy's CPU as dual begins / at rest",
                      expand["MGET of 100"]["proxy"], "at most", 2.0))
    return [{"what": what, "value": value, "target": f"{side} {bound}",
             "met": "yes" if (value <= bound if side == "at most" else value >= bound) else "NO"}
            for what, value, side, bound in found]


def report(result: dict[str, list[Row]], sizes: list[int]) -> None:
    print_table({"part": f"{OLD_SERVERS} to {OLD_SERVERS + 1} servers", "keys": "keys",
                 "moved": "moved", "seconds": "seconds", "cpu_us": "µs of CPU for each moved key",
                 "agent_us": "of these the agent", "bytes": "bytes for each",
                 "agent_mib": "agent, MiB", "estimate": "estimate / true time"}, result["moves"])
    print_table({"req_s": "steady clients, requests/s", "seconds": "seconds of the move",
                 "p50_rest_us": "p50 at rest, µs", "p50_us": "p50, µs",
                 "p99_rest_us": "p99 at rest, µs", "p99_us": "p99, µs", "p999_us": "p99.9, µs",
                 "estimate": "estimate / true time"}, result["steady"])
    print_table({"load": "requests/s", "before": "before", "during": "keys move", "after": "after",
                 "ratio": "ratio", "moved_part": "part moved"}, result["clients"])
    print_table({"ratio": "GET as the move begins / at rest", "p99_rest_us": "p99 at rest, µs",
                 "p99_us": "p99, µs", "keys_per_s": "keys/s moved"}, result["busy"])
    print_table({"change": "as dual begins", "load": "requests",
                 "rest_us": "a source at rest, µs of CPU for each request to the pool",
                 "source": "a source / that", "target": "the new server / that",
                 "proxy": "the proxy / at rest", "moved_part": "part moved"}, result["servers"])
    print_table({"what": "target", "value": "measured", "target": "wanted", "met": "met"},
                targets(result, sizes[0], sizes[-1]))


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", default="build/release", help="where the programs are")
    p.add_argument("--keys", default="200000,2000000", help="sizes of the pool")
    p.add_argument("--parts", default=",".join(PARTS), help="all but store and cache run at the "
                   "largest size only")
    p.add_argument("--seconds", type=float, default=0.7, help="length of one run of clients")
    p.add_argument("--out", default="build/bench", help="folder of the results")
    args = p.parse_args()
    build, parts = Path(args.build).resolve(), args.parts.split(",")
    if not all(n.isdigit() and int(n) >= 1000 for n in args.keys.split(",")):
        p.error("--keys takes numbers from 1000 up, with commas between them")
    if not set(parts) <= set(PARTS):
        p.error(f"--parts takes some of {', '.join(PARTS)}")
    sizes = sorted(map(int, args.keys.split(",")))
    result: dict[str, list[Row]] = {"moves": [], "steady": [], "clients": [], "busy": [],
                                    "servers": []}
    for part in parts:
        for keys in sizes if part in ("store", "cache") else sizes[-1:]:
            print(f"{part}: {keys} keys", file=sys.stderr, flush=True)
            if part == "clients":
                result[part] = clients(build, keys, args.seconds)
            elif part == "steady":
                result[part] = [steady(build, keys)]
            elif part == "servers":
                result[part] = servers(build, keys, "expand") + servers(build, keys, "replace")
            elif part == "busy":
                result[part] = [busy(build, keys, 3 * args.seconds)]
            else:
                row = (rebalance(keys) if part == "cluster"
                       else grow(build, "redis" if part == "store" else "memcached", keys))
                result["moves"].append({"part": part, "keys": keys, **row})
    Path(args.out).mkdir(parents=True, exist_ok=True)
    (Path(args.out) / "resharding.json").write_text(json.dumps(result, indent=1))
    report(result, sizes)


if __name__ == "__main__":
    main()
