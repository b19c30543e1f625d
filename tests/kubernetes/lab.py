#!/usr/bin/python3 -B
"""A Kubernetes lab by hand. README.md in this folder says what it is."""

import argparse
import os
import sys
from pathlib import Path

from kubelab.lab import Lab, LabError
from kubelab.network import NODES
from kubelab.settings import DEFAULT_BUILD, DEFAULT_DNS_TTL, DEFAULT_PROGRAMS


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    verbs = parser.add_subparsers(dest="verb", required=True)
    start = verbs.add_parser("start", help="start a lab in a new folder")
    start.add_argument("--build", type=Path, default=DEFAULT_BUILD, help="has Twinring's programs")
    start.add_argument("--programs", type=Path, default=DEFAULT_PROGRAMS,
                       help="has the programs of Kubernetes")
    start.add_argument("--dns-ttl", type=int, default=DEFAULT_DNS_TTL, metavar="SECONDS")
    run = verbs.add_parser("run", help="run a command in the lab; without one, a shell")
    run.add_argument("--node", choices=NODES, default="node-1")
    kill = verbs.add_parser("kill", help="kill the processes of a pod")
    kill.add_argument("-n", "--namespace", default="default")
    kill.add_argument("-c", "--container", default="")
    stop = verbs.add_parser("stop", help="end all processes of the lab; its folder stays")
    for verb in (start, run, kill, stop):
        verb.add_argument("folder", type=Path)
    run.add_argument("command", nargs=argparse.REMAINDER)
    kill.add_argument("pod")
    return parser.parse_args()


def main(asked: argparse.Namespace) -> None:
    if asked.verb == "start":
        Lab.start(asked.folder, build=asked.build, programs=asked.programs, dns_ttl=asked.dns_ttl,
                  detach=True)
        return
    lab = Lab(asked.folder)
    if asked.verb == "run":
        argv = lab.command(*asked.command or ["bash"], node=asked.node)
        os.execvp(argv[0], argv)
    elif asked.verb == "kill":
        lab.kill(asked.pod, asked.container, asked.namespace)
    else:
        lab.stop()
        print(lab.errors(), end="", file=sys.stderr)


if __name__ == "__main__":
    try:
        main(parse())
    except LabError as error:
        sys.exit(str(error))
