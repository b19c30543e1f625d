"""`helm template | kubectl apply`, in a cluster that gives out user ids as OpenShift does."""

import json

import pytest
import yaml

from harness.env import wait_for
from release import CHART, NAME, Fleet

pytestmark = pytest.mark.lab(dns_ttl=2)
SHOP, USER = f"{NAME}-shop", 1000650000


def values(timeout_ms=500, **shop):
    return {"fixedUserIds": False, "zookeeper": {"existingSecret": "digest", "replicas": 1},
            "pools": {"cache": {"replicas": 1, "spec": {"timeout_ms": timeout_ms}},
                      "shop": {"type": "redis", "port": 6379, **shop}}}


def render(lab, given, *options):
    text = lab.helm("template", NAME, CHART, "--values=-", "--kube-version=1.34.0", *options,
                    stdin=json.dumps(given))
    docs = [doc for doc in yaml.safe_load_all(text) if doc]
    for doc in docs:
        if "template" in doc.get("spec", {}):
            doc["spec"]["template"]["spec"]["securityContext"] |= {"runAsUser": USER,
                                                                   "fsGroup": USER}
    return docs


def apply(lab, docs, verb=("apply",)):
    lab.kubectl(*verb, "-f", "-", stdin=yaml.safe_dump_all(docs))


def commit(lab, given, *options):
    apply(lab, render(lab, given, *options))
    lab.kubectl("wait", "--for=delete", "jobs", "--selector=app.kubernetes.io/component=apply",
                "--timeout=300s")


def run_job(lab, job):
    apply(lab, [job], ("replace", "--force"))
    apply(lab, [job], ("wait", "--for=condition=complete", "--timeout=400s"))


def timeout_of(fleet):
    return yaml.safe_load(fleet.ctl("pool", "show", "cache"))["timeout_ms"]


@pytest.fixture(scope="module")
def fleet(module_lab):
    module_lab.kubectl("create", "secret", "generic", "digest", "--from-literal=digest=team:word")
    commit(module_lab, values(), "--no-hooks")
    fleet = Fleet(module_lab)
    fleet.wait_rolled()
    return fleet


@pytest.mark.parametrize("options", [["--no-hooks"], []], ids=["without hooks", "with hooks"])
def test_it_can_be_repeated_changes_a_pool_and_applies_a_revert(fleet, options):
    before = {pod.uid for pod in fleet.servers(NAME)}
    with fleet.load() as cache, fleet.load(6379, is_redis=True) as store:
        for timeout_ms in (500, 900, 500):
            commit(fleet.lab, values(timeout_ms), *options)
            assert timeout_of(fleet) == timeout_ms
    cache.check()
    store.check()
    assert {pod.uid for pod in fleet.servers(NAME)} == before


def test_a_job_of_an_earlier_commit_changes_nothing(fleet):
    job, = [doc for doc in render(fleet.lab, values(900), "--no-hooks") if doc["kind"] == "Job"]
    del job["spec"]["ttlSecondsAfterFinished"]
    job["metadata"] = {"name": "late"}
    run_job(fleet.lab, job)
    assert timeout_of(fleet) == 500


def test_the_check_lowers_shards_and_copies_before_the_pods_go(fleet):
    lab = fleet.lab
    with fleet.load(6379, is_redis=True) as load:
        commit(lab, values(shards=2, copies=3), "--no-hooks")
        fleet.wait_rolled()
        wait_for(lambda: (pool := fleet.pool("shop"))["servers"] == 2 and not pool["transition"],
                 300, "the second shard", every=2)
        run_job(lab, *render(lab, values(), "--show-only=templates/check.yaml"))
        assert fleet.pool("shop")["servers"] == 1
        commit(lab, values(), "--no-hooks")
        lab.kubectl("delete", "statefulset,poddisruptionbudget", f"{SHOP}-1")
        fleet.wait_ended()
    load.check()
    assert len(fleet.servers(SHOP)) == 2
    fleet.ctl("replica", "protected", "shop")


def test_a_sync_in_the_order_of_argo_cd_applies_a_revert(fleet):
    """It runs the hooks of an install and of an upgrade at each sync, and need not prune."""
    lab = fleet.lab
    for timeout_ms in (700, 900, 700):
        docs = render(lab, values(timeout_ms), "--api-versions=batch/v1/Job")
        events = [doc["metadata"].get("annotations", {}).get("helm.sh/hook", "") for doc in docs]
        for phase in (("pre-install", "pre-upgrade"), ("",), ("post-install", "post-upgrade")):
            chosen = [doc for doc, event in zip(docs, events) if event.split(",")[0] in phase]
            if phase == ("",):
                apply(lab, chosen)
                continue
            for job in chosen:
                run_job(lab, job)
        assert timeout_of(fleet) == timeout_ms
