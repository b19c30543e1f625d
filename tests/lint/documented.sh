#!/bin/sh
# documented.sh - every option and metric is in the manuals. That the pages of the reference are
# what the tables say is for the unit tests (test_config, test_stats); here is the rest.
: "${BUILD:=build/release}"
status=0
complain() { echo "$1"; status=1; }

# Command line: every long option in the manual page and in the completion.
options() { # PROGRAM COMPLETION
	for option in $("$BUILD/$1" --help | grep -oE '^ .*--[a-z-]+' | grep -oE '[a-z-]+$' | sed 's/^--//'); do
		grep -qF -- "\\-\\-$(echo "$option" | sed 's/-/\\-/g')" "deploy/man/$1.8" ||
			complain "deploy/man/$1.8: no --$option"
		grep -qF -- "--$option" "$2" || complain "$2: no --$option"
	done
}
options twinring-proxy deploy/completion/twinring-proxy.bash
options twinring-agent deploy/completion/twinring-agent.bash

# twinringctl: every command and option in the manual page; the completion is what it prints.
ctl=$BUILD/twinringctl
"$ctl" --help | sed -n 's/^  \([a-z]*\( [a-z]\+\)\?\).*/\1/p' | while read -r words; do
	# shellcheck disable=SC2086
	"$ctl" $words --help | grep -oE '^ .*--[a-z-]+' | grep -oE '[a-z-]+$' | sed 's/^--//;s/-/\\-/g' |
		while read -r option; do
			grep -qF -- "\-\-$option" deploy/man/twinringctl.8 ||
				echo "deploy/man/twinringctl.8: no --$option"
		done
	grep -q "^\.B[RI]* \"*$words" deploy/man/twinringctl.8 || echo "deploy/man/twinringctl.8: no $words"
done | sort -u | { ! grep .; } || status=1
for shell in bash zsh; do
	"$ctl" completion $shell | cmp -s - "deploy/completion/twinringctl.$shell" ||
		complain "deploy/completion/twinringctl.$shell is old: make docs"
done

# Settings: the manual page is made from the reference; the sample shows every one of ours.
deploy/tools/man5.py | cmp -s - deploy/man/twinring-proxy.yml.5 ||
	complain "deploy/man/twinring-proxy.yml.5 is old: make docs"
deploy/tools/grafana.py --check || status=1
for file in deploy/monitoring/grafana/*.json deploy/monitoring/prometheus/alerts.yml; do
	cmp -s "$file" "deploy/helm/twinring/files/monitoring/${file##*/}" ||
		complain "the chart's copy of $file is old: make docs"
done
deploy/tools/redis_commands.py | cmp -s - deploy/doc/reference/redis-commands.md ||
	complain "deploy/doc/reference/redis-commands.md is old: make docs"
deploy/tools/own_names.py | cmp -s - deploy/doc/reference/own-keys.md ||
	complain "deploy/doc/reference/own-keys.md is old: make docs"
deploy/tools/alerts_page.py | cmp -s - deploy/doc/reference/alerts.md ||
	complain "deploy/doc/reference/alerts.md is old: make docs"
deploy/tools/server_commands.py --check || status=1
missing=$(cat deploy/doc/reference/proxy-options.md deploy/doc/reference/pool-options.md |
	sed -n '/^## proxy/,/^## server$/p' | tr '\140' ' ' |
	sed -n 's/^|  \([a-z_]*\)  |.*/\1/p' | while read -r name; do
		grep -qE "(^|[ {])$name:" deploy/samples/twinring.yml ||
			echo "deploy/samples/twinring.yml: no $name: make docs"
	done)
[ -z "$missing" ] || complain "$missing"

# Installing must not write one file over another.
twice=$(make -s install-list 2>/dev/null | sort | uniq -d)
[ -z "$twice" ] || complain "make install writes twice: $twice"

# The packages have the version of the program.
version=$("$BUILD/twinring-proxy" --version | grep -oE '[0-9][0-9.]*[0-9]' | head -n 1)
[ "$(sed -n '1s/.*(\(.*\)).*/\1/p' deploy/debian/changelog)" = "$version" ] ||
	complain "deploy/debian/changelog does not begin with version $version"
! grep -nE '^  .{79}' deploy/debian/changelog ||
	complain "deploy/debian/changelog: lintian allows 80 columns"

# Metrics.
missing=$(sed -n 's/^METRIC([A-Z]*, \([a-z_0-9]*\),.*/\1/p' proxy/stats/metrics.def | while read -r name; do
	grep -qE "^\| .twinring_(pool_|server_|worker_)?$name(_total)?. \|" deploy/doc/reference/metrics.md ||
		echo "deploy/doc/reference/metrics.md: no $name"
done)
[ -z "$missing" ] || complain "$missing"

# The list of faults and that of mcrouter's test modules name tests that exist.
missing=$(grep -owE 'test_[a-z0-9_]+' tests/faults.md tests/mcrouter.md | sort -u |
	while IFS=: read -r page name; do
		grep -qrE "^def $name\(" tests/e2e || [ -n "$(find tests/e2e -name "$name.py")" ] ||
			echo "$page: no test $name"
	done)
[ -z "$missing" ] || complain "$missing"
exit $status
