#!/bin/sh
# The passwords of a storage pool, for the Jobs and for the pods of Redis.

sha256() { tr -d '\r\n' | sha256sum | cut -d ' ' -f 1; }

# With this, proxies and agents log in at Redis. It lasts as long as the tree's digest.
server_password() { { echo redis && cat /etc/twinring/digest; } 2>/dev/null | sha256; }

# Prints the clients' passwords of a pool, as rules of an ACL.
client_hashes() {
  grep -qs '[^[:space:]]' "/passwords/$1/password" || {
    echo "The passwordSecret of $1 is missing, or its key password is empty." >&2
    return 1
  }
  for file in "/passwords/$1/password" "/passwords/$1/previous"; do
    ! grep -qs '[^[:space:]]' "$file" || printf '#%s ' "$(sha256 <"$file")"
  done
}

# Logs in at the Redis on a host, and prints the reply.
ask_redis() {
  # shellcheck disable=SC2016
  printf 'AUTH default %s\r\nQUIT\r\n' "$(server_password)" |
    timeout 5 bash -c 'exec 3<>"/dev/tcp/$0/6379" && cat >&3 && cat <&3' "$1" 2>/dev/null
}
