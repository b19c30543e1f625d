#!/bin/sh
# install-doc.sh - installs the manual, the samples and the files for monitoring into one folder.
# The folder has another layout than the source, so the links of each page are rewritten.
#
#   deploy/tools/install-doc.sh FOLDER             for `make install`
#   deploy/tools/install-doc.sh --debian FOLDER    for a Debian package, whose samples are in examples/
#   deploy/tools/install-doc.sh --list             only print the paths that `make install` gets
set -eu
umask 022
mode=install
case $1 in --debian | --list) mode=${1#--} && shift ;; esac
case ${1:-/} in /*) folder=${1:-} ;; *) folder=$PWD/$1 ;; esac
cd "$(dirname "$0")/../.."

# Prints "SOURCE TARGET" for each file. A third word marks a file that another tool installs.
layout() {
	echo README.md README.md
	if [ "$mode" = debian ]; then
		samples=examples
		echo LICENSE copyright debhelper
		echo deploy/debian/changelog changelog.gz debhelper
	else
		samples=samples
		echo LICENSE LICENSE
		echo deploy/debian/changelog changelog
	fi
	find deploy/doc deploy/samples deploy/monitoring/*/ deploy/kubernetes/*.yaml deploy/compose/compose.yaml \
		deploy/helm/twinring/values.yaml deploy/helm/twinring/templates/redis.yaml -type f | sort |
		sed "s,^deploy/\(.*\),& \1,; s, monitoring/, ,; s, samples/, $samples/,"
}

if [ "$mode" = list ]; then
	layout | cut -d ' ' -f 2
	exit
fi

files=$(layout)
echo "$files" | while read -r source target installer; do
	[ -z "$installer" ] || continue
	install -D -m 644 "$source" "$folder/$target"
	case $source in *.md)
		echo "$files" | awk -v source="$source" -v target="$target" \
			-f deploy/tools/relink.awk - "$source" >"$folder/$target" ;;
	esac
done
