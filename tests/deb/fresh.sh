#!/usr/bin/env bash
# fresh.sh - `make demo` and `make check` of the last commit, in a clean Debian. Needs root,
# micromamba and the network.
#
#   tests/deb/fresh.sh bookworm|trixie          Debian 12 or 13
set -euo pipefail
cd "$(dirname "$0")/../.."

suite=${1:?bookworm or trixie}
root=$PWD/build/check-deb/fresh-$suite
tests/deb/root.sh "$root" "$suite"
trap 'rm -rf "$root"' EXIT
cp /etc/hosts "$root/etc/hosts"
git clone -q . "$root/root/twinring"

# Not chroot: some tests make user namespaces, which the kernel refuses there.
unshare --pid --mount --fork --kill-child env -i HOME=/root USER=root LANG=C.UTF-8 \
	PATH=/usr/local/bin:/usr/sbin:/usr/bin bash -es "$root" <<'INSIDE'
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount -t sysfs sys sys
mount --rbind /dev dev
mount -t tmpfs shm dev/shm
pivot_root . mnt
umount -l /mnt
cd /root/twinring
{
	deploy/install-packages.sh make
	time make demo
	time make check
	time make check # again, to time it without the packages and the build
} </dev/null
INSIDE
