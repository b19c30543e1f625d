"""What one client feels of the abuse of another: its answers alone, and beside each kind.

The client, its proxy's worker and its servers run before everything else, as if the rest had other
CPUs. Otherwise the figures show how Linux shares two CPUs, and hide what the proxy does.
"""

import contextlib
import json
import os
import subprocess
import sys
from statistics import median

from abuse import KINDS, TLS_KINDS
from procs import OTHER_CPU, named_threads, real_time, threads
from servers import Servers

ABUSE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "abuse.py")
RATE, CONNECTIONS = 2000, 4
SERVICE_PRIORITY, CLIENT_PRIORITY = 2, 3  # the client shares a CPU with its servers
HEAD_START_S = 1  # the abuse begins while the client warms up
CONTENDERS = ["twinring-tight", "twinring-tls", "direct", "nutcracker"]
# Without a proxy that holds them back, the other kinds fill the servers' memory. nutcracker comes last
# for the same reason.
DIRECT = ["alone", "odd_replies", "pipeline"]


def measure(rig, name):
    """A row for each kind of abuse; the first is without. Each kind is run twice: through this client's
    proxy and servers, and "apart", through others. Apart, only the machine's CPUs are shared."""
    kinds = DIRECT if name == "direct" else ["alone", *(TLS_KINDS if name == "twinring-tls" else KINDS)]
    kinds = [kind for kind in kinds if rig.proto == "redis" or kind != "odd_replies"]
    runs = {(kind, apart): [] for kind in kinds for apart in (False, True)}
    del runs["alone", True]
    others = Servers(rig.args, rig.procs, rig.lg, rig.proto).start()
    try:
        for _ in range(rig.args.reps):
            for (kind, apart), done in runs.items():
                done.append(run_once(rig, name, kind, others.ports() if apart else None))
    finally:
        others.stop()
    return [summary(rig.proto, name, kind, runs[kind, False], runs.get((kind, True), []))
            for kind in kinds]


def summary(proto, name, kind, runs, apart):
    good, good_apart = ([r for r in rows if not r["errors"]] for rows in (runs, apart))
    return {"proto": proto, "workload": kind, "proxy": name, "error": "", "runs": len(runs),
            "failed": len(runs) - len(good), "p50_us": middle(good, "p50_us"),
            "p99_us": middle(good, "p99_us"), "p99_apart_us": middle(good_apart, "p99_us")}


def middle(runs, figure):
    return median(r[figure] for r in runs) if runs else None


def run_once(rig, name, kind, other_ports):
    """other_ports: of the abuser's own servers, or None: it shares the client's."""
    contender = rig.contenders[name]
    with contextlib.ExitStack() as stack:
        def entrance(ports):
            """Returns where clients connect, and the threads that carry their requests."""
            if contender is None:
                return f"127.0.0.1:{ports[0]}", []
            proc, start = stack.enter_context(rig.proxy(contender, ports))
            if name == "nutcracker":
                return start.addr, [proc.pid]
            return start.addr, named_threads(proc.pid, "worker-", 1)

        addr, serving = entrance(rig.servers.ports())
        abused = entrance(other_ports)[0] if other_ports else addr
        serving += [tid for pid in rig.servers.pids() for tid in threads(pid)]
        stack.enter_context(real_time(serving, SERVICE_PRIORITY))
        return beside(rig, addr, kind, abused, contender.client if contender else ())


def beside(rig, addr, kind, abused, more):
    argv = rig.lg_argv("get", addr, "--connections", str(CONNECTIONS), "--rate", str(RATE),
                       "--warmup", str(HEAD_START_S), "--seconds", str(2 * rig.args.seconds), *more)
    client = rig.procs.spawn(argv, OTHER_CPU, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
    abuser = None
    if kind != "alone":
        abuser = rig.procs.spawn([sys.executable, ABUSE, kind, abused, rig.proto], OTHER_CPU)
    try:
        with real_time([client.pid], CLIENT_PRIORITY):
            out, _ = client.communicate(timeout=20)
        return json.loads(out.splitlines()[-1])
    except subprocess.TimeoutExpired:
        return {"errors": 1}
    finally:
        for proc in (client, abuser):
            if proc:
                rig.procs.stop(proc)
