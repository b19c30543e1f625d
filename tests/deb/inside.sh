#!/bin/bash
# inside.sh - the tests of the packages, in the clean Debian that check.sh made. Version 0.0.1 of them is
# installed, and Debian's nutcracker. Each test goes on where the one before it ended.
#
# No systemd runs here. unit_start does what systemd would do with a unit: make its folders, run its
# check, and run its command line as its user.
set -uo pipefail
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8

unit_start() { # UNIT: sets pid
	local file=/lib/systemd/system/$1.service user group kind name line as_unit
	value() { sed -n "s/^$1=//p" "$file"; }
	user=$(value User)
	group=$(value Group)
	for kind in Runtime:/run State:/var/lib Logs:/var/log; do
		name=$(value "${kind%%:*}Directory")
		[ -z "$name" ] || install -d -m 750 -o "$user" -g "$group" "${kind#*:}/$name"
	done
	line=$(value EnvironmentFile)
	set -a
	# shellcheck disable=SC1090
	[ -z "$line" ] || . "${line#-}"
	set +a
	as_unit=(setpriv --reuid "$user" --regid "$group" --init-groups --no-new-privs sh -c)
	"${as_unit[@]}" "$(value ExecStartPre)"
	"${as_unit[@]}" "exec $(value ExecStart)" &
	pid=$!
}

unit_stop() { kill "$pid" && wait "$pid"; }

wait_for() { # SECONDS COMMAND...
	local end=$((SECONDS + $1))
	shift
	until "$@" 2>/dev/null; do
		[ $SECONDS -lt $end ] || { echo "waited in vain for: $*"; return 1; }
		sleep 0.05
	done
}

# Store a value through a proxy, and read it.
serves() { # PORT
	local answer
	exec 3<>"/dev/tcp/127.0.0.1/$1" || return
	printf 'set k 0 0 5\r\nhello\r\nget k\r\nquit\r\n' >&3
	answer=$(timeout 5 cat <&3)
	exec 3>&-
	[[ $answer = *STORED*VALUE*hello*END* ]]
}

program_of() { readlink "/proc/$1/exe"; }
user_of() { stat -c %U "/proc/$1"; }

test_upgrade() {
	[ "$(dpkg-query -W -f '${Version}' twinring-proxy)" = 0.0.1 ]
	dpkg -i /check/new/*.deb
	[ "$(dpkg-query -W -f '${Version}' twinring-proxy)" != 0.0.1 ]
	[ -z "$(dpkg --audit)" ]
	[ "$(id -nG twinring-agent)" = "twinring-agent twinring" ]
}

test_samples_are_valid() {
	twinring-proxy -t -c /usr/share/doc/twinring-proxy/examples/twinring.yml
	twinring-proxy -t -c /usr/share/doc/twinring-proxy/examples/nutcracker.yml
	twinring-agent -t -c /usr/share/doc/twinring-agent/examples/agent.yml
}

test_other_names() {
	dynomite -V 2>&1 | grep 'This is dynomite'
	mcrouter --version | grep 'mcrouter, by twinring'
}

test_proxy_unit() {
	cat >/etc/twinring/proxy.yml <<-'END'
		listeners: [{listen: "127.0.0.1:22121", pool: cache}]
		pools: {cache: {servers: ["127.0.0.1:11211:1 cache1"]}}
	END
	unit_start twinring-proxy
	wait_for 20 serves 22121
	[ "$(user_of "$pid")" = twinring ]
	unit_stop
}

# The agent sends the pool to the proxy, over a socket that only the group may use.
test_agent_unit() {
	local proxy
	cat >/etc/twinring/proxy.yml <<-'END'
		proxy: {control: /run/twinring/proxy.sock, control_group: twinring}
		listeners: [{listen: "127.0.0.1:22122", pool: cache}]
	END
	echo 'source: file:/var/lib/twinring/tree' >/etc/twinring/agent.yml
	install -d -m 750 -o twinring-agent -g twinring /var/lib/twinring
	ctl() {
		setpriv --reuid twinring-agent --regid twinring --init-groups \
			twinringctl --source file:/var/lib/twinring/tree "$@"
	}
	ctl init
	ctl pool add cache 'servers=["127.0.0.1:11211:1 cache1"]'
	unit_start twinring-proxy
	proxy=$pid
	unit_start twinring-agent
	wait_for 30 serves 22122
	[ "$(user_of "$pid")" = twinring-agent ]
	unit_stop
	pid=$proxy
	unit_stop
}

test_nutcracker_unit_starts_twinring() {
	cat >/etc/nutcracker/nutcracker.yml <<-'END'
		cache:
		  listen: 127.0.0.1:22123
		  servers:
		   - 127.0.0.1:11211:1 cache1
	END
	dpkg --verify nutcracker # its unit is as Debian made it
	unit_start nutcracker
	wait_for 20 serves 22123
	[ "$(program_of "$pid")" = /usr/bin/twinring-proxy ]
	unit_stop
}

test_zsh_completes() {
	TWINRING_SOURCE=file:/var/lib/twinring/tree zsh -f /check/complete.zsh
}

test_removal_brings_the_old_nutcracker_back() {
	dpkg -r twinring-nutcracker
	unit_start nutcracker
	wait_for 20 serves 22123
	[ "$(program_of "$pid")" = /usr/sbin/nutcracker ]
	unit_stop || true # the old program does not end with 0
}

# What people wrote stays: the configuration, and the tree of pools.
test_purge_leaves_only_what_people_wrote() {
	local left
	dpkg -P twinring-nutcracker twinring-mcrouter twinring-dynomite \
		twinring-proxy twinring-agent twinringctl
	left=$(find / -xdev \( -path /check -o -path /run -o -path /var/lib/twinring/tree \) -prune -o \
		-name '*twinring*' -print | sort)
	[ "$left" = "$(printf '/etc/twinring\n/var/lib/twinring')" ] || { echo "left: $left"; return 1; }
	[ "$(ls /var/lib/twinring)" = tree ]
	! dpkg-divert --list | grep twinring
}

mount -t devpts devpts /dev/pts
memcached -u memcache -l 127.0.0.1 -p 11211 &

passed=0
failed=0
for test in upgrade samples_are_valid other_names proxy_unit agent_unit nutcracker_unit_starts_twinring \
	zsh_completes removal_brings_the_old_nutcracker_back purge_leaves_only_what_people_wrote; do
	# Not in a condition: there the shell would go on after an error.
	(set -e; "test_$test") >/check/log 2>&1
	status=$?
	if [ $status = 0 ]; then
		echo "  ok     $test"
		passed=$((passed + 1))
	else
		echo "  FAILED $test"
		sed 's/^/         /' /check/log
		failed=$((failed + 1))
	fi
done
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
