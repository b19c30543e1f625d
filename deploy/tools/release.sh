#!/usr/bin/env bash
# release.sh - the steps of .github/workflows/release.yml that need neither GitHub nor Docker.
#
#   deploy/tools/release.sh check TAG               fail unless TAG names the version of the source
#   deploy/tools/release.sh package IMAGE FOLDER    add the chart, whose default image is IMAGE, to
#                                                   FOLDER; then SHA256SUMS of all files there
set -euo pipefail
top=$(dirname "$0")/../..
chart=deploy/helm/twinring

fail() {
	echo "$0: $*" >&2
	exit 1
}

check_version() { # TAG FILE TEXT-BEFORE-THE-VERSION
	local version
	version=$(sed -n "/^$3/{s/^$3[ \"']*\([^ \"')]*\).*/\1/p;q;}" "$top/$2")
	[ "$1" = "v$version" ] || fail "the tag is $1, but $2 has the version ${version:-(none)}"
}

check() { # TAG
	check_version "$1" Makefile 'VERSION :='
	check_version "$1" deploy/debian/changelog 'twinring ('
	check_version "$1" $chart/Chart.yaml version:
	check_version "$1" $chart/Chart.yaml appVersion:
}

package() { # IMAGE FOLDER
	local sums
	copy=$(mktemp -d)
	trap 'rm -rf "$copy"' EXIT
	cp -R "$top/$chart/." "$copy"
	# sed keeps the comments, which `helm show values` prints. The image's tag is appVersion.
	sed -i "/^image:/,/^[^ #]/s|^  repository: *[^ ]*|  repository: $1|" "$copy/values.yaml"
	grep -qF "  repository: $1" "$copy/values.yaml" ||
		fail "$chart/values.yaml needs a line 'repository:' below 'image:'"
	helm package "$copy" --destination "$2"
	cd "$2"
	rm -f SHA256SUMS
	sums=$(sha256sum -- *)
	echo "$sums" >SHA256SUMS
}

case "${1:-} $#" in
"check 2" | "package 3") "$@" ;;
*) fail "usage: check TAG | package IMAGE FOLDER" ;;
esac
