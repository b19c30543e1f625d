#!/usr/bin/env bash
# root.sh - make FOLDER a clean Debian, in which no service starts. Needs root.
#
#   tests/deb/root.sh FOLDER [SUITE]        default: bookworm, which is Debian 12
#
# The clean Debian is made once, in build/check-deb/SUITE, and copied.
set -euo pipefail
cd "$(dirname "$0")/../.."

root=$1
suite=${2:-bookworm}
base=build/check-deb/$suite
missing=$(deploy/install-deps.sh -n check-deb)
[ -z "$missing" ] || { echo "missing: $missing: deploy/install-deps.sh check-deb installs them"; exit 1; }
[ "$(id -u)" = 0 ] || { echo "$0: needs root"; exit 1; }

if [ ! -d "$base" ]; then
	mkdir -p build/check-deb
	rm -rf "$base.new"
	debootstrap --variant=minbase "$suite" "$base.new" >build/check-deb/debootstrap.log ||
		{ tail build/check-deb/debootstrap.log; exit 1; }
	mv "$base.new" "$base"
fi
rm -rf "$root"
cp -a "$base" "$root"
cp /etc/resolv.conf "$root/etc/resolv.conf"
# A build in there gets GCC 16 with micromamba, and trusts the same authorities as this machine.
if micromamba=$(command -v micromamba); then cp "$micromamba" "$root/usr/local/bin"; fi
if [ -d /usr/local/share/ca-certificates ]; then
	cp -rL /usr/local/share/ca-certificates "$root/usr/local/share"
fi
# The machine outside would see a service that starts by itself.
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod 755 "$root/usr/sbin/policy-rc.d"
