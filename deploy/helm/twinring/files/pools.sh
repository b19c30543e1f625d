#!/bin/sh
# Makes the tree match the chart's values. The pools are in POOLS, and their specs in SPEC_NAME.
# It runs after passwords.sh.
#   validate  before an install
#   check     before an upgrade changes anything
#   back      before a rollback does
#   apply     while Helm starts the pods, which are ready only when their pools exist
#   settle    after an install
#   finish    after an upgrade: a refused spec fails it, and pools not in the values are removed;
#             with `kubectl apply` it takes the place of `apply`
set -u
cd "$TMPDIR" || exit 1
if [ "${OWN_SPECS:-}" != "${WANTED_SPECS:-}" ]; then
  echo "Newer values have been applied."
  exit 0
fi

has_pods() { getent hosts "$1" >/dev/null; }

# Takes a pool, and a pattern for its shards. Writes the host names of their Redis to copies.txt.
list_copies() { grep -o "$NAME-$1-$2-[0-9]*\.$NAME-$1" "$1.yml" >copies.txt; }

for pool in $POOLS; do
  { echo "$MARK" && printenv "SPEC_$(echo "$pool" | tr - _)"; } >"$pool.yml"
  sed -i "s/\"SERVER_PASSWORD\"/\"$(server_password)\"/" "$pool.yml"
  grep -q '"on CLIENT_HASHES ' "$pool.yml" || continue
  # A Secret may come together with a new storage pool.
  hashes=$(client_hashes "$pool") || { [ "$1" = validate ] || [ "$1" = back ] ||
    { [ "$1" = check ] && ! has_pods "$NAME-$pool"; }; } || exit 1
  sed -i "s/\"on CLIENT_HASHES /\"on $hashes/" "$pool.yml"
done

# An old pod whose container starts again would read these files, too.
validate() {
  echo "$PROXY_FILE" >proxy.json && twinring-proxy -t -c proxy.json || return
  [ "${TWINRING_SOURCE:-}" ] || return 0 # there are no agents
  echo "$AGENT_FILE" | sed 's|"/etc/twinring/digest"|"/var/tmp/digest"|' >agent.json
  (umask 077 && echo user:password >digest) # the Secret may not exist yet
  twinring-agent -t -c agent.json --source="$TWINRING_SOURCE" || return
  for pool in $POOLS; do twinringctl validate "$pool.yml" || return; done
}

# Writes the answer to answer.txt; a pool that does not exist has none. Any other failure exits this
# shell, since a storage pool must not be mistaken for a removed one.
ask() {
  twinringctl "$@" >answer.txt 2>error.txt || [ $? = 3 ] || { cat error.txt >&2; exit 1; }
}

# Prints the pools of this release that the values no longer have.
list_dropped_pools() {
  twinringctl pool list >pools.txt || return
  while read -r pool _; do
    [ ! -e "$pool.yml" ] || continue
    ask pool show "$pool"
    ! grep -qxF "$MARK" answer.txt || echo "$pool"
  done <pools.txt
}

# True if the pool is a storage pool with pods of the chart. Writes them to store.txt.
has_store_pods() {
  ask servers "$1"
  grep -o "$NAME-$1-[0-9]*-[0-9]*\." answer.txt >store.txt
}

# True if the storage pool still uses pods that the values do not have.
needs_other_pods() {
  has_store_pods "$1" || return
  while read -r pod; do grep -qF "$pod" "$1.yml" || return 0; done <store.txt
  return 1
}

may_remove() {
  case " $REMOVED_STORES " in *" $1 "*) return 0 ;; esac
  ! has_store_pods "$1"
}

has_no_store() {
  for pool in $STORES $RUNNING_STORES; do
    if [ -e "$pool.yml" ]; then
      [ -z "${ALLOW_UNSAFE_ROLL:-}" ] || continue
    else
      case " $REMOVED_STORES " in *" $pool "*) continue ;; esac
    fi
    has_pods "$NAME-$pool" || continue
    echo "Without its tree in ZooKeeper, nobody knows which pods the storage pool $pool needs."
    [ -e "$pool.yml" ] || echo "To remove it, name it in removedStores."
    [ ! -e "$pool.yml" ] || echo "If this upgrade fixes the problem, set allowUnsafeRoll=true."
    return 1
  done
}

# True if the upgrade restarts the pods of this StatefulSet. The arguments are COMPONENT=CHECKSUM,
# and its Service.
restarts() {
  case ${RUNNING_PODS:-} in
  *" $1 "*) return 1 ;;
  *" ${1%=*}="*) has_pods "$NAME-$2" ;;
  *) return 1 ;;
  esac
}

zookeeper_is_whole() {
  for i in $(seq 0 $((ZOOKEEPERS - 1))); do
    timeout 5 bash -c "exec 3<>/dev/tcp/$NAME-zookeeper-$i.$NAME-zookeeper/2181 && echo srvr >&3 &&
      grep -q ^Mode: <&3" 2>/dev/null && continue
    echo "The pod $NAME-zookeeper-$i does not serve."
    return 1
  done
}

# Takes a pool, and the number of a shard. Instances that the upgrade removes do not count.
is_protected() {
  said=$(twinringctl replica protected "$1" "shard-$2" 2>&1)
  case $?:$said in
  3:* | *"' is in force") return 0 ;; # the tree does not have it yet, so it has no keys
  0:*) said="$1: fewer than two of the copies that shard-$2 keeps are ready" ready=0 ;;
  *) echo "$said" && return 1 ;;
  esac
  list_copies "$1" "$2"
  while read -r copy; do
    twinringctl replica ready "$1" "$copy:6379" >/dev/null 2>&1 && ready=$((ready + 1))
  done <copies.txt
  [ "$ready" -ge 2 ] || { echo "$said" && return 1; }
}

# Kubernetes rolls a StatefulSet without checking for pods that are down.
may_roll() {
  for entry in $NEW_PODS; do
    component=${entry%=*}
    if [ "$component" = zookeeper ]; then
      ! restarts "$entry" zookeeper || zookeeper_is_whole && continue
    else
      pool=${component%-*}
      ! restarts "$entry" "$pool" || is_protected "$pool" "${component##*-}" && continue
    fi
    echo "This upgrade restarts the pods of $NAME-$component, and could stop the last ones that work."
    echo "Bring the missing pod back first. If this upgrade fixes the problem, set allowUnsafeRoll=true."
    return 1
  done
}

# Helm is about to delete the pods that the values no longer have.
spare_stores() {
  [ "${TWINRING_SOURCE:-}" ] || { has_no_store; return; }
  # The tree may not exist yet, or the upgrade may fix ZooKeeper.
  dropped=$(list_dropped_pools) || { has_no_store; return; }
  for pool in $dropped; do
    if [ "${1:-}" = rollback ] || may_remove "$pool"; then continue; fi
    echo "The storage pool $pool is missing from the values. To remove it, name it in removedStores."
    return 1
  done
  for pool in $POOLS; do
    needs_other_pods "$pool" || continue
    twinringctl pool apply --wait --from "$pool.yml" "$pool" || return
  done
}

# The tree gets the new login at once, and the pods only one by one.
takes_our_login() {
  for pool in $STORES; do
    grep -qF "$(server_password)" "$pool.yml" || continue
    list_copies "$pool" '[0-9]*'
    while read -r copy; do
      ask_redis "$copy" | grep -q ^-WRONGPASS || continue
      echo "$copy has a password that the chart has not set."
      echo "First run this in each Redis of $pool: ACL SETUSER default nopass"
      return 1
    done <copies.txt
  done
}

check() {
  validate && takes_our_login && { [ "$ALLOW_UNSAFE_ROLL" ] || may_roll; } && spare_stores
}

# A rollback that fails blocks Helm. So a storage pool may lose its pods, but stays in the tree.
back() { (spare_stores rollback) || true; }

# The new proxies may not have the passwords and certificates of a removed pool. They would refuse
# the whole tree, and so block the rollout. If the pool returns, `apply` restores them.
forget_secrets() {
  ask pool show "$1"
  grep -qE 'password_(env|file)|"tls"|^tls:' answer.txt || return 0
  twinringctl pool set "$1" auth= tls= sentinel_auth=
}

# ZooKeeper may still be starting.
apply() {
  failed=0
  for _ in $(seq 100); do
    twinringctl --timeout 5 init && break
    [ $? = 5 ] || return
    sleep 2
  done
  for pool in $POOLS; do twinringctl pool apply --from "$pool.yml" "$pool" || failed=1; done
  for pool in $(list_dropped_pools); do forget_secrets "$pool"; done
  return $failed
}

# True if the pool is healthy. A cache of the chart must also have each address that DNS names.
has_its_pods() {
  twinringctl status --check "$1" >/dev/null && twinringctl servers "$1" >servers.txt || return
  grep -q "\"host\": \"$NAME-$1\"" "$1.yml" || return 0
  getent hosts "$NAME-$1" >pods.txt || return
  while read -r address _; do grep -qwF "$address" servers.txt || return; done <pods.txt
}

# The tree of an earlier release still has the addresses of its pods.
settle() {
  end=$(($(date +%s) + 150))
  for pool in $POOLS; do
    until has_its_pods "$pool" || [ "$(date +%s)" -ge "$end" ]; do sleep 2; done
  done
  twinringctl status # without `helm --wait`, the pods may need longer
  for pool in $STORES; do
    needs_other_pods "$pool" || continue
    echo "The storage pool $pool had more shards or copies. Upgrade to those numbers first, and then to fewer."
    return 1
  done
}

# A proxy whose pool is missing is not ready, and would take its other pools out of the Service.
has_listeners() {
  twinringctl pool remove --yes --dry-run "$1" 2>&1 | grep -q "listens for this pool"
}

finish() {
  apply || return
  dropped=$(list_dropped_pools) || return
  end=$(($(date +%s) + 180))
  for pool in $dropped; do
    may_remove "$pool" || continue
    while has_listeners "$pool" && [ "$(date +%s)" -lt "$end" ]; do sleep 2; done
    if has_listeners "$pool"; then
      echo "Old proxies still listen for $pool. The next upgrade removes it."
    else
      twinringctl pool remove --yes "$pool" || return
    fi
  done
}

"$1"
