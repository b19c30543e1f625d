#!/usr/bin/env bash
# install.sh - build Debian packages of this source, and install them: the proxy, the agent, twinringctl.
# On Debian 12 with GCC 16 or micromamba, as root or with sudo.
#
#   deploy/install.sh [PACKAGE]...     these packages of Debian, too
set -euo pipefail
cd "$(dirname "$0")/.."

echo "== what the build needs"
command -v apt-get >/dev/null || {
	deploy/install-deps.sh build
	echo "Install these, and then run: make && sudo make install" >&2
	exit 1
}
deploy/install-deps.sh deb
echo "== build: about seven minutes of CPU time, shared by $(nproc) cores"
log=$(mktemp)
trap 'rm -f "$log"' EXIT
make deb >"$log" 2>&1 || { tail -n 40 "$log" >&2; exit 1; }
echo "== install"
deploy/install-packages.sh ./build/deb/twinring-proxy_*.deb ./build/deb/twinring-agent_*.deb \
	./build/deb/twinringctl_*.deb "$@"
