#!/usr/bin/python3
"""e2e_result.py XML SECONDS - reads pytest's XML.

Prints a line "PASSED FAILED SKIPPED"; an expected failure counts as skipped. Appends the seconds and
the name of each test to the file SECONDS.
"""

import sys
import xml.etree.ElementTree as tree

suite = tree.parse(sys.argv[1]).getroot().find("testsuite")
bad = int(suite.get("failures")) + int(suite.get("errors"))
skipped = int(suite.get("skipped"))
print(max(0, int(suite.get("tests")) - bad - skipped), bad, skipped)
with open(sys.argv[2], "a", buffering=1) as seconds:  # other parts append lines at the same time
    for case in suite.iter("testcase"):
        name = "tests/e2e/%s.py::%s" % (case.get("classname", "").replace(".", "/"), case.get("name"))
        seconds.write(f"{case.get('time')} {name}\n")
