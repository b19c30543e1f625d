#!/usr/bin/python3
"""monitoring.py - dashboards and alerts name only metrics that exist, and commands that exist.

A query on a metric that was renamed is not an error for Prometheus: its panel stays empty, and its alert
never fires.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

LISTS = ["deploy/doc/reference/metrics.md", "deploy/doc/reference/agent-metrics.md"]
USERS = [*Path("deploy/monitoring/grafana").glob("*.json"),
         *Path("deploy/monitoring/prometheus").glob("*.yml")]
METRIC = re.compile(r"\b(?:twinring|process)_\w+")
COMMAND = re.compile(r"\btwinringctl ([a-z]+(?: [a-z]+)?)")


def metrics():
    """Every name that Prometheus may see."""
    names = set()
    for path in LISTS:
        for name, rest in re.findall(r"`((?:twinring|process)_\w+)` \|(.*)", Path(path).read_text()):
            names |= {name + end for end in ("_bucket", "_sum", "_count")} if "histogram" in rest else {name}
    return names


def commands():
    """Every command of twinringctl, such as "status" and "transition abort"."""
    text = subprocess.run([f"{os.environ['BUILD']}/twinringctl", "--help"], capture_output=True, text=True,
                          check=True).stdout
    return set(re.findall(r"^  ([a-z]+(?: [a-z]+)?)", text.partition("\nOptions")[0], re.M))


def main():
    known, can = metrics(), commands()
    wrong = [] if USERS and known and can else ["nothing to compare"]
    for path in USERS:
        text = path.read_text()
        wrong += [f"{path}: no metric {m}" for m in sorted(set(METRIC.findall(text)) - known)]
        wrong += [f"{path}: no command twinringctl {c}" for c in sorted(set(COMMAND.findall(text)))
                  if c not in can and c.split()[0] not in can]
    print("\n".join(wrong), end="\n" if wrong else "")
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
