#!/bin/bash
# Writes and reads a key in each pool, through the Service. The arguments are PROTOCOL:PORT.
set -eu
key=helm-test-$RANDOM

expect() {
  read -r -t 10 line <&3
  echo "$pool: $line"
  [[ $line == $1* ]]
}

for pool in "$@"; do
  exec 3<>"/dev/tcp/$NAME/${pool#*:}"
  if [ "${pool%:*}" = redis ]; then
    printf 'SET %s works EX 60\r\nGET %s\r\n' "$key" "$key" >&3
    expect +OK || { [[ $line == -NOAUTH* ]] && echo "$pool: not tried, as it has a password" && continue; }
    expect "\$5"
  else
    printf 'set %s 0 60 5\r\nworks\r\nget %s\r\n' "$key" "$key" >&3
    expect STORED
    expect VALUE
  fi
  expect works
done
twinringctl status
