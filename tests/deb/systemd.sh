#!/usr/bin/env bash
# systemd.sh - run the systemd of a Debian in FOLDER, in namespaces and a control group of its own, for
# at most ten minutes. It stays in the caller's network namespace. Needs root and cgroup2.
#
#   tests/deb/systemd.sh FOLDER UNIT
set -euo pipefail

groups=$(findmnt --noheadings --types cgroup2 --output TARGET | head -n 1)
[ -n "$groups" ] || { echo "$0: this machine has no cgroup2, which systemd needs" >&2; exit 1; }
group=$groups$(sed -n 's/^0:://p' /proc/self/cgroup)/twinring-check-$$

trap 'find "$group" -depth -type d -exec rmdir {} +' EXIT
mkdir "$group"
# systemd mounts what it needs. /dev becomes a mount, so that it does not take the machine's.
# shellcheck disable=SC2016
(
	echo "$BASHPID" >"$group/cgroup.procs"
	exec timeout --kill-after=10 600 \
		unshare --cgroup --mount --uts --ipc --pid --fork --kill-child sh -euc '
		mount --bind "$1" "$1"
		mount --bind "$1/dev" "$1/dev"
		mount -t proc proc "$1/proc"
		ip link set lo up
		cd "$1"
		pivot_root . mnt
		umount -l mnt
		exec env -i container=check /lib/systemd/systemd --unit="$2" --show-status=no' sh "$@"
)
