#!/usr/bin/python3
"""e2e_result.py XML SECONDS - reads pytest's XML.

Prints a line "PASSED FAILED SKIPPED", then the names of tests that only ran out of time and may
have a second try. Appends the seconds and the name of each test to the file SECONDS.
"""

import sys
import xml.etree.ElementTree as tree

# A promotion, a key or a job that sometimes never comes is lost: these tests get one try.
OF_LOST_DATA = ("replicas/", "transition/", "dynomite/", "compat/test_releases", "faults/test_life",
                "faults/test_takeover", "plane/test_plane_restore", "redis/test_gone_waiter",
                "redis/test_redis_pops", "redis/test_redis_wakeups", "routes/test_spool",
                "cluster/test_cluster_resharding", "cluster/test_cluster_jobs")

suite = tree.parse(sys.argv[1]).getroot().find("testsuite")
bad = int(suite.get("failures")) + int(suite.get("errors"))
skipped = int(suite.get("skipped"))
print(max(0, int(suite.get("tests")) - bad - skipped), bad, skipped)
with open(sys.argv[2], "a", buffering=1) as seconds:  # other parts append lines at the same time
    for case in suite.iter("testcase"):
        name = "tests/e2e/%s.py::%s" % (case.get("classname", "").replace(".", "/"), case.get("name"))
        seconds.write(f"{case.get('time')} {name}\n")
        failures = case.findall("failure") + case.findall("error")
        if name.removeprefix("tests/e2e/").startswith(OF_LOST_DATA):
            continue
        # The name of the exception is harness.env.OutOfTime.
        if failures and all("OutOfTime" in f.get("message", "") for f in failures):
            print(name)
