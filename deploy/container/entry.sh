#!/bin/bash
# entry.sh - the first program of the container: finds the configuration, then becomes the proxy.
#
#   entry.sh [OPTION]...     start the proxy; options are passed on
#   entry.sh health          exit with 0 if the proxy can serve
#   entry.sh PROGRAM [ARG]...  run twinring-proxy, twinring-agent, twinringctl, nutcracker, mcrouter or
#                            dynomite with these arguments alone
#
# The configuration is the first of these that there is:
#   /etc/twinring/proxy.yml  a file that was mounted there
#   TWINRING_CONFIG          the text of such a file
#   TWINRING_SERVERS         "HOST:PORT HOST:PORT ...": one pool of these servers.
#                            TWINRING_PROTOCOL=redis if they are Redis servers; TWINRING_LISTEN is
#                            the address for clients, by default port 11211, for Redis 6379, by IPv4
#                            and IPv6
# TWINRING_CONFIG_FILE, TWINRING_METRICS_PORT and TWINRING_RUN_DIR replace the paths and the port below.
set -euo pipefail

metrics_port=${TWINRING_METRICS_PORT:-9150}
# For a Service called twinring-metrics, Kubernetes sets this variable to tcp://ADDRESS:PORT.
[[ $metrics_port != *://* ]] || metrics_port=9150
mounted=${TWINRING_CONFIG_FILE:-/etc/twinring/proxy.yml}
written=${TWINRING_RUN_DIR:-/run/twinring}/proxy.yml

health() {
	local code
	exec 3<>"/dev/tcp/127.0.0.1/$metrics_port"
	printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
	read -r _ code _ <&3
	[ "$code" = 200 ]
}

one_pool() {
	local protocol=${TWINRING_PROTOCOL:-memcached} port=11211
	[ "$protocol" != redis ] || port=6379
	echo "listeners:"
	echo "  - {listen: '${TWINRING_LISTEN:-[::]:$port}', pool: main}"
	echo "pools:"
	echo "  main:"
	echo "    protocol: $protocol"
	echo "    servers:"
	tr -s '[:space:]' '\n' <<<"$TWINRING_SERVERS" | sed "/./!d;s/.*/      - '&'/"
}

if [ "${1:-}" = health ]; then
	health
	exit
fi
case ${1:-} in
twinring-proxy | twinring-agent | twinringctl | nutcracker | mcrouter | dynomite) exec "$@" ;;
esac
config=$mounted
if [ ! -e "$mounted" ]; then
	config=$written
	umask 077 # there may be passwords in it
	if [ -n "${TWINRING_CONFIG:-}" ]; then
		printf '%s\n' "$TWINRING_CONFIG" >"$written"
	elif [ -n "${TWINRING_SERVERS:-}" ]; then
		one_pool >"$written"
	else
		echo "no configuration: mount $mounted, or set TWINRING_CONFIG or TWINRING_SERVERS" >&2
		exit 1
	fi
fi
exec twinring-proxy -c "$config" --metrics "[::]:$metrics_port" "$@"
