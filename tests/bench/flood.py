#!/usr/bin/python3
"""One user floods a pool: what it gets with a `rate`, and what its neighbour feels."""

import argparse
import contextlib
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

import features_sites as sites
from features_sites import PASSWORD, Mode, Rig, Site
from procs import ANY_CPU, Procs
from queues_clients import Client

PAUSE_S = 0.001  # between two requests of the neighbour


def neighbour_p99_us(site: Site, seconds: float) -> float:
    latencies, end = [], time.perf_counter() + seconds
    with contextlib.closing(Client(site.port)) as client:
        client.call("AUTH", "neighbour", PASSWORD)
        while (began := time.perf_counter()) < end:
            client.call("GET", "k")
            latencies.append(time.perf_counter() - began)
            time.sleep(PAUSE_S)
    return statistics.quantiles(latencies, n=100)[98] * 1e6


def run(rig: Rig, site: Site, user: str | None, pipeline: int) -> tuple[float, float]:
    """Returns the flood's requests a second at the server, and the neighbour's p99."""
    flood = user and rig.procs.spawn(
        [sites.program("redis-benchmark"), "-p", str(site.port), "--user", user, "-a", PASSWORD,
         "-t", "set", "-n", "1000000000", "-c", "50", "-P", str(pipeline)], ANY_CPU,
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    before, began = site.servers[0].commands()["set"], time.perf_counter()
    p99_us = neighbour_p99_us(site, rig.args.seconds)
    per_s = (site.servers[0].commands()["set"] - before) / (time.perf_counter() - began)
    if flood:
        flood.kill()
        flood.wait()
    time.sleep(1)  # what the flood has sent still runs
    return per_s, p99_us


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", type=lambda text: Path(text).resolve(), default="build/release")
    p.add_argument("--rate", type=int, default=10000, help="the limit, in requests a second")
    p.add_argument("--seconds", type=float, default=3, help="of each run")
    p.add_argument("--reps", type=int, default=5, help="runs; a figure is their median")
    args = p.parse_args()
    floods = {"none": (None, 0), "no limit, pipeline 1": ("free", 1),
              "no limit, pipeline 16": ("free", 16), "limit, pipeline 1": ("limited", 1),
              "limit, pipeline 16": ("limited", 16)}
    users = {"neighbour": "", "free": "", "limited": f"rate={args.rate}"}
    with tempfile.TemporaryDirectory(prefix="tw-flood-") as folder, \
            contextlib.closing(Procs(folder)) as procs:
        rig = Rig(procs, args, Mode.NEAR)
        site = sites.pool("redis", 1, distribution="single", redis_users=sites.users(**users))(rig)
        runs = [{name: run(rig, site, *how) for name, how in floods.items()}
                for _ in range(args.reps)]
    print("| flood | its requests a second | neighbour's p99, µs |\n|---|---|---|")
    for name in floods:
        per_s, p99_us = (statistics.median(r[name][i] for r in runs) for i in (0, 1))
        print(f"| {name} | {per_s:,.0f} | {p99_us:,.0f} |")


if __name__ == "__main__":
    main()
