"""The timeouts that the product gets where a test names none.

They are long, so that a busy machine fails no request, ends no session and ejects no server.
A test that waits for one of these has the marker `short_timeouts`. Slow tests always get the short
ones: timeouts at unplanned moments have found lost data.
"""

from typing import NamedTuple

from .env import scaled


class Timeouts(NamedTuple):
    request_ms: int
    session_ms: int
    bad_probes: int  # in a row, until a server counts as down


SHORT = Timeouts(request_ms=int(scaled(2000)), session_ms=2000, bad_probes=3)
LONG = Timeouts(request_ms=20000, session_ms=20000, bad_probes=100)
# conftest.py sets it before each test.
current = SHORT
