"""Other values than the defaults, with a ZooKeeper of the user's."""

import json

import pytest
import yaml

from harness.env import ROOT
from release import CHART, NAME, Release

pytestmark = pytest.mark.lab(dns_ttl=2)
CACHE = f"{NAME}-cache"


def values(cache=None, **pools):
    spec = {"dns": {"settle_ms": 3000}}
    return {"zookeeper": {"source": "zk:zookeeper:2181/own"},
            "memcached": {"replicas": 2, "memoryMb": 8, "minReadySeconds": 5},
            "pools": {"cache": {"spec": {**spec, **(cache or {})}}, **pools}}


@pytest.fixture(scope="module")
def release(module_lab):
    module_lab.kubectl("apply", "-f", ROOT / "tests/kubernetes/zookeeper.yaml")
    release = Release(module_lab).apply(values())
    release.wait_ring(2)
    return release


def spec_of(release, pool="cache"):
    return yaml.safe_load(json.loads(release.ctl("pool", "show", pool, "--json"))["text"])


def test_an_upgrade_keeps_pins_and_restarts_no_pod(release):
    def running():
        return {pod.uid for pod in release.lab.pods() if pod.is_ready}
    before, server = running(), release.servers(CACHE)[0].address
    release.ctl("server", "pin", "cache", server)
    release.apply(values({"timeout_ms": 700}))
    spec = spec_of(release)
    assert (spec["timeout_ms"], spec["pins"]) == (700, {server: "in"})
    assert not {"on_error", "gutter_ms"} & spec.keys()
    assert running() == before and not release.lab.pods("app.kubernetes.io/component=zookeeper")
    release.ctl("server", "restore", "cache", server)


def test_a_refused_spec_fails_the_upgrade_with_its_reason(release):
    before = spec_of(release)
    done = release.attempt(values({"timout_ms": 700}))
    assert done.returncode != 0 and "timout_ms" in done.stdout + done.stderr
    assert spec_of(release) == before
    files = release.lab.get("configmap", NAME)["data"]
    for program in ("proxy", "agent"):
        done = release.attempt({**values(), program: {"options": {"thraeds": 4}}})
        assert done.returncode != 0 and "thraeds" in done.stdout + done.stderr
    assert release.lab.get("configmap", NAME)["data"] == files


def test_own_servers_come_and_go(release):
    release.lab.kubectl("apply", "-f", ROOT / "deploy/kubernetes/memcached.yaml")
    release.ctl("pool", "add", "by-hand", "servers=['192.0.2.1:1']", "health.probe=none")
    own = {"type": "external", "port": 11212, "spec": {"dns": {"host": "memcached", "port": 11211}}}
    release.apply(values(own=own))
    release.wait_ring(3, "own", "memcached")
    assert "memcached:11212: works" in release.lab.helm("test", NAME, "--logs")
    release.apply(values())
    assert [line.split()[0] for line in release.ctl("pool", "list").splitlines()[1:]] == [
        "by-hand", "cache"]
    release.wait_ended()


def test_a_pool_goes_together_with_its_password(release):
    own = {"type": "external", "port": 6380, "spec": {
        "protocol": "redis", "mode": "cache", "servers": ["192.0.2.1:1"],
        "health": {"probe": "none"}, "auth": {"password_env": "TWINRING_PASSWORD_OWN"}}}
    env = [{"name": "TWINRING_PASSWORD_OWN", "value": "word"}]
    release.apply({**values(own=own), "env": env})
    release.apply(values(), "--timeout=300s")
    assert "own" not in release.ctl("pool", "list")
    release.wait_ended()


def test_a_store_keeps_its_pods_and_its_login_until_it_can_do_without(release):
    lab, closed = release.lab, {"type": "redis", "port": 6379, "args": ["--requirepass", "word"],
                                "spec": {"auth": {"password": "word"}}}
    release.apply(values(safe=closed))
    lab.run("redis-cli", "-h", NAME, "-a", "word", "SET", "order", "paid")
    before = {pod.uid for pod in release.servers(f"{NAME}-safe")}
    done = release.attempt(values(safe={"type": "redis", "port": 6379}))
    assert done.returncode != 0 and "ACL SETUSER default nopass" in done.stdout + done.stderr
    away = {"type": "external", "port": 6379, "spec": {
        "protocol": "redis", "mode": "storage", "servers": ["192.0.2.1:6379:1 away"]}}
    assert release.attempt(values(safe=away), "--timeout=30s").returncode != 0
    assert {pod.uid for pod in release.servers(f"{NAME}-safe") if not pod.is_ending} == before
    assert lab.run("redis-cli", "-h", NAME, "-a", "word", "GET", "order") == "paid\n"
    lab.kubectl("delete", "job", "--ignore-not-found", f"{NAME}-pools-check")
    release.apply({**values(), "removedStores": ["safe"]})
    release.wait_ended()


def test_a_store_outlives_a_rollback_to_a_revision_without_it(release):
    lab, with_store = release.lab, values(shop={"type": "redis", "port": 6379})
    release.apply(with_store)
    lab.run("redis-cli", "-h", NAME, "SET", "order", "paid")
    lab.helm("rollback", NAME, "--wait")
    release.wait_ended()
    release.apply(with_store)
    assert lab.run("redis-cli", "-h", NAME, "GET", "order") == "paid\n"
    release.apply({**values(), "removedStores": ["shop"]})
    release.wait_ended()


def test_a_store_is_not_removed_while_zookeeper_is_away(release):
    release.apply(values(till={"type": "redis", "port": 6379}))
    done = release.attempt({**values(), "zookeeper": {"source": "zk:zookeeper:1/own"}})
    assert done.returncode != 0 and "pods the storage pool till needs" in done.stdout + done.stderr
    assert [pod.is_ending for pod in release.servers(f"{NAME}-till")] == [False, False]
    release.apply({**values(), "removedStores": ["till"]})
    release.wait_ended()


def test_a_roll_that_is_faster_than_the_moves_loses_no_key(release):
    release.apply(values({"moving": {"keys_per_s": 40}}))
    with release.load() as load:
        release.roll(f"statefulset/{CACHE}")
        release.wait_ring(2)
    load.check()


def test_servers_that_lack_the_room_give_up_keys_and_no_service(release):
    release.apply(values())
    with release.load(keys=12000, padding=900) as load:
        release.roll(f"statefulset/{CACHE}")
        release.wait_ring(2)
    load.check(may_lose=load.keys)
    assert 0 < len(load.lost) < len(load.keys)
    release.assert_no_pod_was_killed()


def test_pods_that_all_end_wait_for_nobody(release):
    release.lab.kubectl("delete", "pods", "--selector=app.kubernetes.io/component=cache")
    release.wait_ring(2)
    release.assert_no_pod_was_killed()
    with release.load(keys=300) as load:
        pass
    load.check()


def test_a_new_release_on_the_old_tree_works_when_helm_returns(release):
    release.lab.helm("uninstall", NAME, "--wait")
    release.apply(values())
    with release.load(keys=300) as load:
        pass
    load.check()


@pytest.mark.parametrize("setting, said", [
    ("pools.cache.replica=4", "replica"),
    ("pools.cache.shards=2", "shards"),
    ("pools.Big.type=redis,pools.Big.port=6379", "Big"),
    ("pools.shop.type=redis", "port"),
    ("pools.shop.type=redis,pools.shop.port=11211", "11211 is the port of the pool cache"),
    ("pools.cache.spec.servers={a:1}", "set type to external"),
    ("pools.cache.type=external", "spec.servers or spec.dns"),
    ("pools.cache=null", "there is no pool"),
    ("zookeeper.source=zookeeper:2181", "zk:"),
])
def test_bad_values_are_named(module_lab, setting, said):
    done = module_lab.attempt("helm", "install", "other", CHART, "--dry-run=server", "--set",
                              setting)
    assert done.returncode != 0 and said in done.stderr, done.stderr


def test_the_monitoring_is_that_of_the_packages(module_lab):
    text = module_lab.helm("template", CHART, "--kube-version=1.29.0", "--set",
                           "monitoring.podMonitor=true,monitoring.alerts=true,"
                           "monitoring.dashboards=true,monitoring.labels.release=ours")
    found = {doc["kind"]: doc for doc in yaml.safe_load_all(text)
             if doc and doc["metadata"]["labels"].get("release") == "ours"}
    folder = ROOT / "deploy/monitoring"
    assert found["PrometheusRule"]["spec"] == yaml.safe_load(
        (folder / "prometheus/alerts.yml").read_text())
    assert found["ConfigMap"]["data"] == {
        f"twinring-{path.name}": path.read_text() for path in folder.glob("grafana/*.json")}
    jobs = yaml.safe_load((folder / "prometheus/prometheus.yml").read_text())["scrape_configs"]
    assert [end["relabelings"][0]["replacement"]
            for end in found["PodMonitor"]["spec"]["podMetricsEndpoints"]] == [
                job["job_name"] for job in jobs]
