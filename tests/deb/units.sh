#!/bin/bash
# units.sh - the tests of the units, where systemd itself has started them, with all that they forbid
# the programs. boot.sh runs it; the configuration is that which inside.sh has left.
set -euo pipefail

fail() {
	echo "  FAILED $*"
	journalctl --no-pager --unit twinring-proxy --unit twinring-agent --unit nutcracker | tail -n 30
	exit 1
}

wait_for() { # SECONDS COMMAND...
	local end=$((SECONDS + $1))
	shift
	until "$@"; do
		[ $SECONDS -lt $end ] || fail "waited in vain for: $*"
		sleep 0.05
	done
}

main_pid() { systemctl show --property MainPID --value "$1"; }
another_main_pid() { [ "$(main_pid "$1")" != "$2" ]; } # UNIT PID

ask() { # a key, on a connection that stays open
	local line
	printf 'get k\r\n' >&3
	read -r -t 20 line <&3
	[ "$line" = $'END\r' ]
}
connect_and_ask() { exec 3<>/dev/tcp/127.0.0.1/"$1" && ask; } 2>/dev/null

systemctl is-active --quiet twinring-proxy twinring-agent || fail "a unit did not start"
[ "$(systemctl is-enabled twinring-leave)" = disabled ] || fail "twinring-leave is not disabled"
wait_for 30 connect_and_ask 22122
echo "  ok     units_serve"

old=$(main_pid twinring-proxy)
systemctl kill --signal USR2 --kill-whom main twinring-proxy
wait_for 30 another_main_pid twinring-proxy "$old"
ask || fail "the connection was lost"
systemctl reload twinring-proxy || fail "the new process does not reload"
systemctl is-active --quiet twinring-proxy || fail "the unit has ended"
echo "  ok     takeover_under_systemd"

systemctl start nutcracker
wait_for 30 connect_and_ask 22123
old=$(main_pid nutcracker)
sed -i s/22123/22124/ /etc/nutcracker/nutcracker.yml
systemctl kill --signal USR2 --kill-whom main nutcracker
wait_for 30 another_main_pid nutcracker "$old"
wait_for 30 test ! -e "/proc/$old"
connect_and_ask 22124 || fail "the edited nutcracker.yml is not served"
systemctl is-active --quiet nutcracker || fail "Debian's unit has ended"
echo "  ok     usr2_under_debians_nutcracker_unit"

systemctl stop twinring-proxy twinring-agent
for unit in twinring-proxy twinring-agent; do
	[ "$(systemctl show --property Result --value $unit)" = success ] || fail "$unit did not stop well"
done
echo "  ok     units_stop"
