"""The manual's pages on Kubernetes, block by block, and then the manifests that they applied."""

import pytest

from harness.checkers import page
from harness.env import ROOT
from release import Fleet

pytestmark = pytest.mark.lab(dns_ttl=5)
PAGES = [ROOT / "deploy/doc/handbook/05-kubernetes.md", ROOT / "deploy/doc/reference/kubernetes.md"]


def test_the_guide_works_as_it_is_printed(module_lab, tmp_path):
    module_lab.kubectl("apply", "-f", ROOT / "tests/kubernetes/zookeeper.yaml")
    (tmp_path / "deploy").symlink_to(ROOT / "deploy")
    shell = page.Shell(tmp_path, "reader", module_lab.command()).begin()
    # After each command of Helm, the addresses that the page gives to applications must work.
    shell.paste(f"""cd {tmp_path}
        helm() {{
            command helm "$@" || return
            case $1 in install | upgrade) printf 'set k 0 0 1\\r\\nv\\r\\nquit\\r\\n' |
                nc twinring 11211 | grep -q STORED ;;& upgrade)
                password=$(kubectl get secret shop -o jsonpath={{.data.password}} | base64 -d)
                redis-cli -h twinring -p 6379 -a "$password" SET k v | grep -q OK ;; esac
        }}""")
    try:
        for path in PAGES:
            page.follow(shell, path, {}, 900)
    finally:
        shell.stop()


def test_a_roll_of_the_manifests_memcached_loses_no_key(module_lab):
    fleet = Fleet(module_lab)
    fleet.wait_ring(3, service="memcached")
    with fleet.load() as load:
        fleet.roll("statefulset/memcached")
        fleet.wait_ring(3, service="memcached")
    load.check()
    fleet.assert_no_pod_was_killed()
