#!/bin/bash
# pack.sh FOLDER VERSION - packs the static programs in FOLDER, with all that `make install` adds.
# FOLDER also has the linker's list of the inputs of each program, and curl/ from curl.sh.
set -euo pipefail
folder=$1 name=twinring-$2-linux-$(dpkg --print-architecture)
stage=$folder/stage top=$folder/stage/usr/local

rm -rf "$stage"
make --no-print-directory install DESTDIR="$stage" PREFIX=/usr/local SYSCONFDIR=/usr/local/etc >/dev/null
for program in twinring-proxy twinring-agent twinringctl; do
	strip -o "$top/bin/$program" "$folder/$program"
done
for alias in nutcracker mcrouter dynomite; do ln -s twinring-proxy "$top/bin/$alias"; done
ln -s share/doc/twinring/README.md "$top/README.md"
ln -s share/doc/twinring/doc "$top/doc" # for the README's links

# The packages of all that the linker has read.
list_packages() {
	grep -ho '^/[^(]*' "$folder"/*.inputs | sort -u | xargs realpath -s | while read -r path; do
		dpkg-query -S "$path" "${path#/usr}" "/usr$path" 2>/dev/null || true
	done | cut -d : -f 1
	echo uthash-dev # only headers
}

licences=$top/share/doc/twinring/licences
mkdir -p "$licences"
cp "$folder/curl/copyright" "$licences/curl"
# The Apache License requires it. Debian ships it only with ZooKeeper's server.
cp "$(dirname "$0")/zookeeper.NOTICE" "$licences"
{
	echo "The programs contain these source packages of Debian; snapshot.debian.org has each version."
	echo "To link them with another version, run 'make archive' in Twinring's source."
	echo
	{
		echo "curl $(cat "$folder/curl/version")"
		for package in $(list_packages | sort -u); do
			source=$(dpkg-query -W -f '${source:Package} ${source:Version}' "$package")
			cp "/usr/share/doc/$package/copyright" "$licences/${source% *}"
			echo "$source"
		done
	} | sort -u
	echo
	echo "They also contain parts of GCC's libgcc, under the GCC Runtime Library Exception."
} >"$folder/versions"
grep -ho '/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]' "$licences"/* | sort -u |
	while read -r path; do [ ! -e "$path" ] || cp -L "$path" "$licences"; done
mv "$folder/versions" "$licences/README"

mv "$top" "$stage/$name"
tar -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner -czf "$folder/$name.tar.gz" "$name"
rm -rf "$stage"
(cd "$folder" && sha256sum "$name.tar.gz" >"$name.tar.gz.sha256")
echo "$folder/$name.tar.gz"
