#!/usr/bin/env bash
# install-packages.sh - install Debian packages: first say how many and how large, then show progress.
# Installs no recommended packages. Needs root or sudo.
#
#   deploy/install-packages.sh PACKAGE|./FILE.deb...
#   NO_SERVICES=1 deploy/install-packages.sh ...        their services do not start
set -euo pipefail

command -v apt-get >/dev/null || { echo "$0: this system has no apt" >&2; exit 1; }
as_root=()
if [ "$(id -u)" != 0 ]; then
	command -v sudo >/dev/null || { echo "$0: needs root or sudo" >&2; exit 1; }
	as_root=(sudo)
fi
log=$(mktemp)
policy=
finish() {
	rm -f "$log"
	[ -z "$policy" ] || "${as_root[@]}" rm -f "$policy"
}
trap finish EXIT

if [ -n "${NO_SERVICES:-}" ] && [ ! -e /usr/sbin/policy-rc.d ]; then
	policy=/usr/sbin/policy-rc.d
	printf '#!/bin/sh\nexit 101\n' | "${as_root[@]}" tee "$policy" >/dev/null
	"${as_root[@]}" chmod 755 "$policy"
fi

get() { # ARGUMENT...: apt-get. It answers in English, and waits while another one works
	# Descriptor 3 is for progress: apt closes that one for the scripts of packages. It is opened
	# behind sudo, which passes none above 2.
	"${as_root[@]}" env LC_ALL=C DEBIAN_FRONTEND=noninteractive sh -c 'exec "$@" 3>&1' sh \
		apt-get --no-install-recommends -o DPkg::Lock::Timeout=300 "$@" 2>&1
}

complain() {
	tail -n 20 "$log" >&2
	exit 1
}

# On a terminal one line is drawn again and again; elsewhere there is a line for each quarter.
draw() { # WHAT PERCENT
	local percent=$2
	if [ -t 1 ]; then
		printf '\r  %-8s %3d %%' "$1" "$percent"
		return
	fi
	percent=$((percent / 25 * 25))
	[ "$drawn" = "$1 $percent" ] || printf '  %-8s %3d %%\n' "$1" "$percent"
	drawn="$1 $percent"
}

# Lines such as "dlstatus:3:12.5:Retrieving file 3 of 90" become progress, all others go to the log.
show_progress() {
	local line what='' percent drawn=
	while IFS= read -r line; do
		case $line in
		*dlstatus:*) what="download" ;;
		*pmstatus:*) what="install" ;;
		*) printf '%s\n' "$line" >>"$log"; continue ;;
		esac
		IFS=: read -r _ _ percent _ <<<"${line##*[dp][lm]status}"
		draw "$what" "${percent%%.*}"
	done
	[ "$what" != install ] || draw install 100
	[ ! -t 1 ] || echo
}

echo "  reading the lists of packages"
get -qq update >"$log" || complain
# This only says what it would do. Without --print-uris, apt installs where it has nothing to ask.
get --assume-no --print-uris -o Debug::NoLocking=1 install "$@" >"$log" || true
sed -n 's/.* \([0-9]* newly installed\).*/  \1/p
	s,^Need to get \([^/]*B\)\b.* of archives.*,  \1 to download,p
	s/^After this operation, \(.*\) of additional disk space.*/  \1 on disk/p' "$log"
: >"$log"
get -y -o APT::Status-Fd=3 -o Dpkg::Use-Pty=0 install "$@" | show_progress || complain
