#!/bin/bash
# Writes and reads a key in each pool, through the Service. The arguments are PROTOCOL:PORT:POOL.
set -eu
key=helm-test-$RANDOM

expect() {
  read -r -t 10 line <&3
  echo "$pool: $line"
  [[ $line == $1* ]]
}

for argument in "$@"; do
  pool=${argument%:*} file=/passwords/${argument##*:}/password
  exec 3<>"/dev/tcp/$NAME/${pool#*:}"
  if [ -e "$file" ]; then
    password=$(tr -d '\r\n' <"$file")
    printf "*2\r\n\$4\r\nAUTH\r\n\$%d\r\n%s\r\n" "$(printf %s "$password" | wc -c)" "$password" >&3
    expect +OK
  fi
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
[ -z "${TWINRING_SOURCE:-}" ] || twinringctl status
