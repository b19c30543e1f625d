#!/usr/bin/env bash
# boot.sh - start the systemd of a Debian in FOLDER, in namespaces and a control group of its own, and
# with it units.sh. Its exit status is that of units.sh. Needs root; the network is loopback only.
#
#   tests/deb/boot.sh FOLDER
set -euo pipefail
root=$(realpath "$1")
cd "$(dirname "$0")"

groups=$(findmnt --noheadings --types cgroup2 --output TARGET | head -n 1)
[ -n "$groups" ] || { echo "  this machine has no cgroup2, which systemd needs: left out"; exit 0; }

cp units.sh "$root/check"
: >"$root/check/log"
cat >"$root/etc/systemd/system/check.service" <<'END'
[Unit]
Wants=memcached.service twinring-proxy.service twinring-agent.service
After=memcached.service twinring-proxy.service twinring-agent.service
SuccessAction=exit
FailureAction=exit
[Service]
Type=oneshot
ExecStart=/bin/bash /check/units.sh
StandardOutput=append:/check/log
StandardError=append:/check/log
TimeoutStartSec=300
END

status=0
unshare --net ./systemd.sh "$root" check.service >"$root/check/systemd.log" 2>&1 || status=$?
cat "$root/check/log"
[ "$status" = 0 ] || tail -n 20 "$root/check/systemd.log"
exit "$status"
