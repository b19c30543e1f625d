#!/bin/sh
# Proxies and agents close their connections when the keys have moved. 2BCB is port 11211, and 01
# an open connection. Without another pod in DNS, nobody can take the keys.
idle=0
while [ "$idle" -lt 3 ]; do
  sleep 1
  idle=$((idle + 1))
  grep -qs ':2BCB [0-9A-F:]* 01 ' /proc/net/tcp /proc/net/tcp6 && getent hosts "$1" && idle=0
done >/dev/null
exit 0
