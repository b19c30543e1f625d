#!/bin/sh
# demo.sh - from a bare Debian machine to a proxy with traffic through it: install what is missing,
# build, then show: the proxy alone (demo.py), the whole system with the agent (demo_plane.py), and
# a Redis primary that dies under load (demo_replicas.py).
# Run by `make demo`; `make demo KEEP=1` leaves everything of each part running until Enter or a signal.
# Ends with 0 only if everything it showed was as it should be.
set -eu
cd "$(dirname "$0")/.."

echo "== packages"
deploy/install-deps.sh demo
echo "== build: the first time, about seven minutes of CPU time, shared by $(nproc) cores"
# The compiler's warnings and errors still show: they go to standard error.
"${MAKE:-make}" --no-print-directory -j"$(nproc)" MODE=release all >/dev/null
# Debian's own Python, which has Debian's client libraries; another may come first in PATH.
/usr/bin/python3 -B deploy/demo/demo.py build/release/twinring-proxy
/usr/bin/python3 -B deploy/demo/demo_plane.py build/release
exec /usr/bin/python3 -B deploy/demo/demo_replicas.py build/release
