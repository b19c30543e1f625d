#!/usr/bin/env bash
# check.sh - try the packages of `make deb` in a clean Debian 12.
#
#   tests/deb/check.sh build/deb
#
# Needs root, for debootstrap and chroot. inside.sh has the tests; they run without network, in a clean
# Debian that root.sh makes. Then that Debian's own systemd starts the units: boot.sh.
set -euo pipefail
cd "$(dirname "$0")/../.."

work=build/check-deb
root=$work/root
packages=()
for package in "$1"/twinring*.deb; do
	[[ $package = *-dbgsym_* ]] || packages+=("$package")
done
[ "$(id -u)" = 0 ] || { echo "$0: needs root"; exit 1; }

step() { printf '== %s\n' "$*"; }

# The same packages with a lower version, to upgrade from.
make_older() { # FOLDER
	local package version
	for package in "${packages[@]}"; do
		version=$(dpkg-deb -f "$package" Version)
		rm -rf "$work/older"
		dpkg-deb -R "$package" "$work/older"
		sed -i "s/${version//./\\.}/0.0.1/" "$work/older/DEBIAN/control"
		dpkg-deb --root-owner-group -b "$work/older" "$1" >/dev/null
	done
	rm -rf "$work/older"
}

in_root() { DEBIAN_FRONTEND=noninteractive chroot "$root" "$@"; }

step "lintian"
lintian --allow-root --fail-on error,warning "${packages[@]}"

step "links of the manual"
mkdir -p "$work"
for package in "${packages[@]}"; do dpkg-deb -x "$package" "$work/unpacked"; done
tests/lint/pages.py "$work"/unpacked/usr/share/doc/twinring-{proxy,agent}
rm -rf "$work/unpacked"

step "a clean Debian"
trap 'rm -rf "$root"' EXIT
tests/deb/root.sh "$root"
mkdir -p "$root/check/old" "$root/check/new"
cp tests/deb/inside.sh tests/deb/complete.zsh "$root/check"
cp "${packages[@]}" "$root/check/new"
make_older "$root/check/old"

step "install"
in_root apt-get update -qq
in_root apt-get install -y -qq --no-install-recommends nutcracker memcached zsh >"$work/apt.log" 2>&1 ||
	{ tail -n 40 "$work/apt.log"; exit 1; }
in_root sh -c 'apt-get install -y -qq --no-install-recommends /check/old/*.deb' >"$work/apt.log" 2>&1 ||
	{ tail -n 40 "$work/apt.log"; exit 1; }

step "tests"
# Processes and ports of its own, which end with it.
unshare --mount --pid --net --fork --kill-child --mount-proc="$root/proc" \
	sh -c "ip link set lo up && exec chroot $root /bin/bash /check/inside.sh"

step "the units, with systemd"
in_root sh -c 'apt-get install -y -qq --no-install-recommends systemd-sysv \
	/check/new/twinring-proxy_*.deb /check/new/twinring-agent_*.deb \
	/check/new/twinring-nutcracker_*.deb' >"$work/apt.log" 2>&1 ||
	{ tail -n 40 "$work/apt.log"; exit 1; }
tests/deb/boot.sh "$root"
