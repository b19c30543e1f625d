#!/bin/sh
# Makes the tree match the chart's values. The pools are in POOLS, and their specs in SPEC_NAME.
#   validate  before an install
#   check     before an upgrade changes anything
#   back      before a rollback does
#   apply     while Helm starts the pods, which are ready only when their pools exist
#   settle    after an install
#   finish    after an upgrade: a refused spec fails it, and pools that left the values go
set -u
cd "$TMPDIR" || exit 1
for pool in $POOLS; do
  { echo "$MARK" && printenv "SPEC_$(echo "$pool" | tr - _)"; } >"$pool.yml"
done

# An old pod whose container starts again would read these files, too.
validate() {
  echo "$PROXY_FILE" >proxy.json && twinring-proxy -t -c proxy.json || return
  echo "$AGENT_FILE" | sed 's|"/etc/twinring/digest"|"/var/tmp/digest"|' >agent.json
  (umask 077 && echo user:password >digest) # the Secret may not exist yet
  twinring-agent -t -c agent.json --source="$TWINRING_SOURCE" || return
  for pool in $POOLS; do twinringctl validate "$pool.yml" || return; done
}

# Writes the answer to answer.txt; a pool that does not exist has none. Any other failure ends this
# shell, since a store must not be taken for gone.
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

# True if the pool is a store with pods of the chart. Writes them to store.txt.
has_store_pods() {
  ask servers "$1"
  grep -o "$NAME-$1-[0-9]*-[0-9]*\." answer.txt >store.txt
}

# True if the store still uses pods that the values do not have.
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
    getent hosts "$NAME-$pool" >/dev/null || continue
    echo "Without ZooKeeper, nobody knows which pods the store $pool needs."
    return 1
  done
}

# Helm is about to delete the pods that the values no longer have.
check() {
  validate || return
  dropped=$(list_dropped_pools)
  case $? in
  0) ;;
  3) return 0 ;; # there is no tree yet
  *) has_no_store; return ;; # the upgrade may be the mend of ZooKeeper
  esac
  for pool in $dropped; do
    if [ "${1:-}" = rollback ] || may_remove "$pool"; then continue; fi
    echo "The values lack the store $pool. To remove it, name it in removedStores."
    return 1
  done
  for pool in $STORES; do
    needs_other_pods "$pool" || continue
    twinringctl pool apply --wait --from "$pool.yml" "$pool" || return
  done
}

# A rollback that fails blocks Helm. So a store may lose its pods, and stays in the tree for them.
back() { check rollback; }

# ZooKeeper may still be starting.
apply() {
  failed=0
  for _ in $(seq 100); do
    twinringctl --timeout 5 init && break
    [ $? = 5 ] || return
    sleep 2
  done
  for pool in $POOLS; do twinringctl pool apply --from "$pool.yml" "$pool" || failed=1; done
  return $failed
}

# True if the pool is well. A cache of the chart must also have each address that DNS names.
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
    echo "The store $pool had more shards or copies. Upgrade to those, and only then to fewer."
    return 1
  done
}

finish() {
  apply || return
  dropped=$(list_dropped_pools) || return
  for pool in $dropped; do
    if may_remove "$pool"; then twinringctl pool remove --yes "$pool" || return; fi
  done
}

"$1"
