#!/bin/sh
# Runs the agent, and starts it again if a signal kills it. While a container restarts, its whole
# pod is out of the Service. The liveness probe restarts the container if the agent stays down.
ends=
trap 'ends=yes; kill -TERM "$agent"' TERM INT
trap 'kill -HUP "$agent"' HUP
until [ "$ends" ]; do
  "$@" &
  agent=$!
  status=0
  wait "$agent" || status=$?
  while kill -0 "$agent"; do # a trap has ended the wait
    wait "$agent"
    status=$?
  done 2>/dev/null
  [ "$status" -gt 128 ] || exit "$status"
  echo "$1 was killed by signal $((status - 128))" >&2
  sleep 1
done
