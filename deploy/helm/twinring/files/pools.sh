#!/bin/sh
# Makes the tree match the chart's values. The pools are in POOLS, and their specs in SPEC_NAME.
#   check    before Helm changes anything
#   apply    while Helm starts the pods, which are ready only when their pools exist
#   finish   after an upgrade: a refused spec fails it, and pools that left the values go
set -u
cd "$TMPDIR" || exit 1
for pool in $POOLS; do
  { echo "$MARK" && printenv "SPEC_$(echo "$pool" | tr - _)"; } >"$pool.yml"
done

# Helm is about to delete the pods that the values no longer have. Their keys must move first.
empty_lost_pods() {
  getent hosts "$NAME-$1" >/dev/null || return 0 # the store has no pods yet
  twinringctl servers "$1" >servers.txt
  case $? in 0) ;; 3) return 0 ;; *) return 1 ;; esac
  grep -o "$NAME-$1-[0-9]*-[0-9]*\." servers.txt | while read -r pod; do
    grep -qF "$pod" "$1.yml" && continue
    twinringctl pool apply --wait --from "$1.yml" "$1"
    exit
  done
}

check() {
  for pool in $POOLS; do twinringctl validate "$pool.yml" || return; done
  for pool in $STORES; do empty_lost_pods "$pool" || return; done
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
  return $failed
}

finish() {
  apply || return
  twinringctl pool list | while read -r pool _; do
    [ -e "$pool.yml" ] && continue
    twinringctl pool show "$pool" 2>/dev/null | grep -qxF "$MARK" || continue
    twinringctl pool remove --yes "$pool" || exit
  done
}

"$1"
