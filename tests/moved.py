#!/usr/bin/python3
"""moved.py FILE - fails when a metric of the proxy or the agent stayed 0 in all tests.

Such a metric either counts nothing, or no test makes happen what it counts. FILE has a line for each
that moved: "proxy NAME" or "agent NAME", from tests/e2e/harness/moved.py and tests/sim/sim.c.
"""

import os
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
# What takes too long with real programs: the unit test that makes it happen, and how it looks at it.
UNIT_TESTS = {"agent webhooks_dropped": ("tests/unit/agent/test_webhook.c", "counts().dropped")}
# Only tests with a full disk move these, and they are skipped without root.
NEED_ROOT = {"agent cache_failed", "proxy lost_deletes"}
ROW = re.compile(r"^METRIC\((\w+), (\w+),", re.M)


def metrics():
    """Every metric there is, as FILE names it."""
    for _, name in ROW.findall((ROOT / "proxy/stats/metrics.def").read_text()):
        yield "proxy " + name
    for scope, name in ROW.findall((ROOT / "agent/notify/agent_metrics.def").read_text()):
        yield f"agent {'' if scope == 'AGENT' else 'pool_'}{name}"


def main():
    moved = set(Path(sys.argv[1]).read_text().splitlines())
    moved |= {name for name, (test, text) in UNIT_TESTS.items() if text in (ROOT / test).read_text()}
    wanted = set(metrics()) - (NEED_ROOT if os.geteuid() else set())
    for name in sorted(wanted - moved):
        print(f"no test moves this metric: {name}")
    return 0 if wanted and wanted <= moved else 1


if __name__ == "__main__":
    sys.exit(main())
