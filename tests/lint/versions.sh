#!/bin/sh
# versions.sh [LINTER...] - fails unless the linters for C have these versions, which Debian 12 offers.
# Other versions lay out the code differently, and have other findings.
[ $# -gt 0 ] || set -- clang-format clang-tidy-22 cppcheck
status=0
for linter; do
	case $linter in
	cppcheck) wanted=2.10 ;;
	clang-tidy-22) wanted=22 ;;
	*) wanted=14 ;;
	esac
	found=$("$linter" --version 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)+' | head -n 1)
	case $found in
	"$wanted" | "$wanted".*) continue ;;
	esac
	echo "Twinring needs $linter $wanted, but this system has ${found:-none}." >&2
	status=1
done
[ $status -eq 0 ] || cat >&2 <<'END'
On Debian 12, run deploy/install-deps.sh lint. On other systems, use a container of Debian 12:
see "Linters" in .github/CONTRIBUTING.md.
END
exit $status
