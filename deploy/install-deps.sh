#!/bin/sh
# install-deps.sh - every package that building, testing and the demo need, on Debian 12 and 13.
# Quick when nothing is missing. Else it says how much it installs, and shows progress. Needs root or
# sudo. Debian's GCC, CMake and Node.js are too old, so toolchain.sh provides those.
#
#   deploy/install-deps.sh             what all tests and linters need (the default)
#   deploy/install-deps.sh build       only what `make` needs
#   deploy/install-deps.sh demo        what `make demo` needs
#   deploy/install-deps.sh unit        what `make check-unit` needs
#   deploy/install-deps.sh check       what `make check` and `make check-more` need
#   deploy/install-deps.sh long        what `make check-long` needs: also PHP, Ruby, Go, Node, Chromium
#   deploy/install-deps.sh lint        what `make lint` needs
#   deploy/install-deps.sh ci          what .ci/run needs
#   deploy/install-deps.sh bench       what `make bench` needs
#   deploy/install-deps.sh alerts      what `make check-alerts` needs: also Prometheus
#   deploy/install-deps.sh site        what `make site` needs
#   deploy/install-deps.sh deb         what `make deb` needs
#   deploy/install-deps.sh archive     what `make archive` needs; check-archive: what its tests need
#   deploy/install-deps.sh check-deb   what `make check-deb` and `make check-readme` need
#   deploy/install-deps.sh -n [PART]   install nothing: print which of these packages are missing
set -eu

build="binutils ca-certificates libc6-dev make pkg-config libevent-dev libjansson-dev
	libcurl4-openssl-dev libzookeeper-mt-dev libssl-dev libyaml-dev zlib1g-dev libxxhash-dev
	libbsd-dev uthash-dev"
# Tests build their small helpers and the earlier releases with the default compiler.
unit="check gcc"
demo="memcached redis-server redis-tools libmemcached-tools python3-minimal python3 python3-redis
	python3-pymemcache"
test="$unit $demo nutcracker libhiredis-dev python3-pytest python3-pytest-xdist python3-hiredis
	python3-pylibmc python3-yaml procps psmisc iproute2 iptables socat curl
	netcat-openbsd git gdb openssl stunnel4 zookeeper libzookeeper-java
	default-jre-headless python3-kazoo spin libsasl2-modules
	prometheus-redis-exporter collectd-core"
clang="clang libclang-rt-dev"
if grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then
	# Debian 13 has no Redis module. The tests that need one are skipped there.
	test="$test redis-redisearch"
	clang="clang-22 libclang-rt-22-dev" # the default, 14, does not know C23
fi
long="chromium chromium-driver python3-celery python3-rq python3-django-redis php-cli php-memcached
	php-redis php-predis php-laravel-framework php-symfony-cache ruby-sidekiq ruby-activesupport
	ruby-dalli ruby-redis golang-go golang-github-gomodule-redigo-dev $clang
	rspamd python3-channels-redis"
bench="memcached redis-server nutcracker python3-minimal python3 valgrind binutils strace
	python3-redis zookeeper libzookeeper-java iproute2 haproxy openssl"
alerts="prometheus"
deb="build-essential debhelper"
check_deb="$deb debootstrap iproute2 lintian"
lint="clang-format clang-tidy-22 cppcheck shellcheck lua-check flake8 mypy python3-typeshed git
	python3 python3-yaml"

only_name=
if [ "${1:-}" = -n ]; then
	only_name=1
	shift
fi
tools=gcc
case "${1:-all}" in
build) want=$build ;;
demo) want="$build $demo" ;;
unit) want="$build $unit" ;;
bench) want="$build $bench" ;;
alerts) want="$build $test $alerts" ;;
site) want="$build mkdocs" ;;
deb) want="$build $deb" ;;
archive) want="$build dpkg-dev" tools="gcc cmake" ;;
check-archive) want="$build $test dnsmasq-base" ;;
check-deb) want="$build $check_deb" ;;
check) want="$build $test" ;;
long) want="$build $test $long" tools="gcc node" ;;
lint) want="$build $unit libhiredis-dev $lint" ;;
ci) want="$build $test $lint" ;;
all) want="$build $test $long $lint" tools="gcc node" ;;
*) echo "usage: $0 [-n] [build|demo|unit|check|long|lint|ci|bench|alerts|site|deb|archive|check-archive|check-deb|all]" >&2; exit 2 ;;
esac

# Elsewhere the user installs them, and the build says what is still missing.
if ! command -v apt-get >/dev/null 2>&1; then
	{
		echo "This system has no apt. Twinring needs glibc, GCC 16, make, pkg-config, and the headers of:"
		sed -n '/^## Other systems/,/^### /{/^|/p;}' "$(dirname "$0")/doc/reference/install.md"
		# shellcheck disable=SC2086 # it joins the lines
		[ "$want" = "$build" ] || echo "This step also needs what Debian calls:" ${want#"$build"}
	} >&2
	exit 0
fi

missing=
for package in $want; do
	dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q ' installed$' ||
		missing="$missing $package"
done
here=$(dirname "$0")
# shellcheck disable=SC2086 # lists of words
tools=$("$here/toolchain.sh" missing $tools)
if [ -n "$only_name" ]; then
	missing="$missing${tools:+ $tools}"
	[ -z "$missing" ] || echo "${missing# }"
	exit
fi
# The tests start their own servers on free ports: the packaged services must not start.
# shellcheck disable=SC2086
[ -z "$missing" ] || NO_SERVICES=1 "$here/install-packages.sh" $missing
# shellcheck disable=SC2086
[ -z "$tools" ] || "$here/toolchain.sh" install $tools
