"""An upgrade from the last release's chart and programs, under load. It adds no password."""

import pytest

from harness.processes.last_release import LAST_VERSION, released_programs
from release import NAME, Release

VALUES = {"pools": {"shop": {"type": "redis", "port": 6379}}, "memcached": {"minReadySeconds": 10}}


@pytest.mark.lab(dns_ttl=5)
@pytest.mark.parametrize("reuses", [False, True], ids=["values", "reuse-values"])
def test_it_keeps_all_data_and_the_priority_class(lab, reuses):
    old_chart = released_programs().parents[1] / "deploy/helm/twinring"
    old = Release(lab, chart=old_chart).apply(VALUES, "--set=priorityClass.create=true")
    old.wait_ring(3)
    assert LAST_VERSION in old.ctl("--version")
    before, release = {pod.uid for pod in lab.pods() if pod.is_ready}, Release(lab)
    with release.load() as cache, release.load(6379, is_redis=True) as store:
        release.apply(*([{}, "--reuse-values"] if reuses else [VALUES]))
        release.wait_rolled()
        release.wait_ring(3)
    cache.check(closed=len(cache.clients))
    store.check(closed=len(store.clients))
    assert LAST_VERSION not in release.ctl("--version")
    kept = {pod.name.rpartition("-")[0] for pod in lab.pods() if pod.uid in before}
    assert kept == {f"{NAME}-cache", f"{NAME}-zookeeper"}
    release.assert_no_pod_was_killed()
    release.apply(VALUES)
    assert lab.get("priorityclass", f"default.{NAME}")["value"] == 1000000
    assert {pod.object["spec"]["priority"] for pod in lab.pods() if pod.is_ready} == {1000000}


@pytest.mark.lab(dns_ttl=2)
def test_a_rollback_takes_a_password_away(lab):
    values = {"zookeeper": {"replicas": 1}, "pools": {"cache": None, **VALUES["pools"]}}
    old_chart = released_programs().parents[1] / "deploy/helm/twinring"
    Release(lab, chart=old_chart).apply(values)
    lab.run("redis-cli", "-h", NAME, "SET", "order", "paid")
    lab.kubectl("create", "secret", "generic", "shop", "--from-literal=password=word")
    release = Release(lab).apply(values, "--set=redis.passwordSecret=shop")
    release.wait_rolled()
    lab.helm("rollback", NAME, "1", "--wait", "--timeout=400s")
    release.wait_rolled()
    assert lab.run("redis-cli", "-h", NAME, "GET", "order") == "paid\n"
