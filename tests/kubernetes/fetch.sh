#!/bin/sh
# fetch.sh - installs Kubernetes, etcd, CoreDNS, Helm and Compose from conda-forge into build/kubernetes.
# Quick when nothing is missing. With KUBERNETES_PROGRAMS=FOLDER it only checks that folder.
set -eu

prefix=$(cd "$(dirname "$0")/../.." && pwd)/build/kubernetes
folder=${KUBERNETES_PROGRAMS:-$prefix/bin}
missing=
for name in etcd kube-apiserver kube-controller-manager kube-scheduler coredns kubectl helm docker-compose; do
	[ -x "$folder/$name" ] || missing="$missing $name"
done
[ -n "$missing" ] || exit 0

echo "$folder lacks:$missing" >&2
[ -z "${KUBERNETES_PROGRAMS:-}" ] || exit 1
if ! command -v micromamba >/dev/null; then
	echo "Install micromamba, which fetches them from conda-forge." >&2
	echo "Or put them into a folder, and set KUBERNETES_PROGRAMS to its path." >&2
	exit 1
fi
echo "Fetching them from conda-forge. They take 800 MB." >&2
rm -rf "$prefix"
micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge \
	kubernetes-server=1.34 kubernetes-client=1.34 etcd coredns kubernetes-helm docker-compose
