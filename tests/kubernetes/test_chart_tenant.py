"""A team that is admin of its namespace, with a quota and tainted nodes. Its store has a password,
and sometimes lacks a pod."""

import json
import signal

import pytest

from harness.env import wait_for
from kubelab.network import NODES
from release import NAME, Release

pytestmark = pytest.mark.lab(dns_ttl=2)
SHOP, PASSWORD = f"{NAME}-shop", "-- a $(secret) 'word' \u00e4"
LIMIT = {"resources": {"limits": {"cpu": "1"}}}
PLACED = {**LIMIT, "tolerations": [{"key": "dedicated", "operator": "Exists"}]}
VALUES = {**dict.fromkeys(["memcached", "zookeeper", "jobs"], PLACED),
          "agent": LIMIT, "sidecars": LIMIT,
          "redis": {**PLACED, "generatePassword": False}, "proxy": {**PLACED, "ownNodeOnly": False},
          "pools": {"cache": {"replicas": 1}, "shop": {"type": "redis", "port": 6379}}}
CLOSED = "--set=pools.shop.passwordSecret=shop"


@pytest.fixture(scope="module")
def release(module_lab):
    lab = module_lab
    lab.kubectl("taint", "nodes", "--all", "dedicated=cache:NoSchedule")
    lab.kubectl("create", "rolebinding", "team", "--clusterrole=admin", "--user=team")
    lab.kubectl("create", "quota", "team", "--hard=limits.cpu=40,limits.memory=40Gi,"
                "requests.cpu=4,requests.memory=12Gi,pods=20")
    wait_for(lambda: lab.get("quota", "team")["status"].get("used"), 60, "the quota")
    lab.kubectl("create", "secret", "generic", "shop", "--from-file=password=/dev/stdin",
                stdin=PASSWORD + "\n")
    return Release(lab, "--kube-as-user=team").apply(VALUES)


def redis(release, *words, host=NAME):
    return release.lab.attempt("redis-cli", "--no-auth-warning", "-h", host, *words).stdout.strip()


def test_it_works_and_warns_of_the_open_store(release):
    lab = release.lab
    assert "redis:6379: works" in lab.helm("test", NAME, "--logs", "--kube-as-user=team")
    assert "shop has no password" in lab.helm("get", "notes", NAME)
    assert "FailedCreate" not in lab.kubectl("events")
    with release.load(keys=300) as cache, release.load(6379, is_redis=True, keys=300) as store:
        pass
    cache.check()
    store.check()


def test_an_upgrade_gives_the_store_a_password(release):
    assert redis(release, "SET", "order", "paid") == "OK"
    release.apply(VALUES, CLOSED)
    release.wait_rolled()
    assert "no password" not in release.lab.helm("get", "notes", NAME)
    assert "redis:6379: works" in release.lab.helm("test", NAME, "--logs")
    for host in (NAME, *(pod.address for pod in release.servers(SHOP))):
        assert redis(release, "GET", "order", host=host).startswith("NOAUTH")
        assert redis(release, "-a", PASSWORD, "GET", "order", host=host) == "paid"
    assert PASSWORD not in release.ctl("pool", "show", "--secrets", "shop")
    release.ctl("replica", "protected", "--wait", "shop")


def set_passwords(lab, **keys):
    lab.kubectl("patch", "secret", "shop", "-p", json.dumps({"data": None}))
    lab.kubectl("patch", "secret", "shop", "-p", json.dumps({"stringData": keys}))


def test_the_password_changes_without_a_gap_or_a_restart(release):
    def takes():
        return [redis(release, "-a", word, "GET", "order") == "paid" for word in (PASSWORD, "new")]
    before = {pod.uid for pod in release.lab.pods() if pod.is_ready}
    for keys, taken in [({"password": "new", "previous": PASSWORD}, [True, True]),
                        ({"password": "new"}, [False, True]),
                        ({"password": PASSWORD}, [True, False])]:
        set_passwords(release.lab, **keys)
        release.apply(VALUES, CLOSED)
        wait_for(lambda taken=taken: takes() == taken, 20, "the passwords")
    assert {pod.uid for pod in release.lab.pods() if pod.is_ready} == before
    done = release.attempt(VALUES, "--set=pools.shop.passwordSecret=none")
    assert done.returncode != 0 and "passwordSecret of shop is missing" in done.stdout + done.stderr


def test_a_rollback_takes_the_password_away_and_gives_it_back(release):
    release.lab.helm("rollback", NAME, "1", "--wait")
    with release.load(6379, is_redis=True, keys=300) as load:
        release.wait_rolled()
    load.check()
    release.lab.helm("rollback", NAME, "2", "--wait")
    release.wait_rolled()
    assert redis(release, "-a", PASSWORD, "GET", "order") == "paid"
    assert redis(release, "GET", "order").startswith("NOAUTH")


def agent_of(release, pod):
    """The pid of the agent, in its container."""
    return release.lab.exec(pod.name, "sh", "-c", "pidof twinring-agent || true").strip()


def test_an_agent_that_crashes_leaves_its_pod_ready(release):
    lab, pod = release.lab, release.servers(NAME)[0]
    for name in ("SEGV", "KILL", "KILL"):
        old = wait_for(lambda: agent_of(release, pod), 30, "the agent")
        lab.exec(pod.name, "sh", "-c", f"kill -{name} {old}")
        wait_for(lambda old=old: agent_of(release, pod) not in ("", old), 30, "a new agent")
    wait_for(lambda: "3 proxies on 3 hosts, all" in release.ctl("status"), 60, "its session")
    now = lab.get("pod", pod.name)["status"]
    assert now["conditions"] == pod.object["status"]["conditions"]
    assert [entry["restartCount"] for entry in now["containerStatuses"]] == [0, 0]


def test_a_node_without_a_ready_proxy_uses_another(release):
    lab, pod = release.lab, next(pod for pod in release.servers(NAME) if pod.node == "node-1")
    lab.kill(pod.name, "proxy", number=signal.SIGSTOP)
    wait_for(lambda: not all(pod.is_ready for pod in release.servers(NAME)), 60, "the probe")
    wait_for(lambda: lab.attempt("timeout", "2", "redis-cli", "-h", NAME, "PING").stdout, 10)
    assert redis(release, "-a", PASSWORD, "GET", "order") == "paid"
    lab.kill(pod.name, "proxy", number=signal.SIGCONT)
    wait_for(lambda: all(pod.is_ready for pod in release.servers(NAME)), 60, "the proxy")


def strand(lab, name):
    """The pod cannot come back, as if the only node of its disk were gone. Returns that node."""
    node = lab.get("pod", name)["spec"]["nodeName"]
    volume = lab.get("pvc", f"data-{name}")["spec"]["volumeName"]
    here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    lab.kubectl("patch", "pv", volume, "-p", json.dumps({"spec": {"nodeAffinity": {
        "required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}}}}))
    lab.kubectl("cordon", node)
    lab.kubectl("delete", "pod", name)
    return node


@pytest.mark.parametrize("workload, setting, said", [
    (f"{SHOP}-0", "redis.memoryMb=600", "shard-0 is not protected"),
    (f"{NAME}-zookeeper", "zookeeper.heapMb=200", "twinring-zookeeper-0 does not serve")])
def test_a_roll_is_refused_while_a_pod_is_missing(release, workload, setting, said):
    lab = release.lab

    def upgrade(*settings):
        return release.attempt(VALUES, CLOSED, "--wait=hookOnly",
                               *(f"--set={each}" for each in settings))

    def others():
        return {pod.uid for pod in lab.pods() if pod.is_ready and not pod.is_ending
                and pod.name.startswith(workload)}

    strand(lab, f"{workload}-0")
    before = others()
    done = upgrade(setting)
    assert done.returncode != 0 and said in done.stdout + done.stderr, done
    assert "allowUnsafeRoll=true" in done.stdout + done.stderr
    assert upgrade("pools.cache.spec.timeout_ms=700").returncode == 0
    assert before and others() == before
    good = json.loads(lab.helm("status", NAME, "-o", "json"))["version"]
    # The scheduler leaves the pod pending, so only the check can hold the other pods up.
    assert upgrade(setting, "allowUnsafeRoll=true").returncode == 0
    wait_for(lambda: others() != before, 60, "the roll")
    lab.helm("rollback", NAME, str(good), "--wait=false")
    lab.kubectl("uncordon", *NODES)
    release.wait_rolled()
    wait_for(lambda: redis(release, "-a", PASSWORD, "GET", "order") == "paid", 120, "the store")
    release.ctl("replica", "protected", "--wait", "shop")


def test_a_copy_that_the_upgrade_removes_does_not_protect(release):
    lab = release.lab
    release.apply(VALUES, CLOSED, "--set=redis.copies=3")
    release.wait_rolled()
    strand(lab, f"{SHOP}-0-0")
    release.ctl("replica", "protected", "--wait", "shop")
    done = release.attempt(VALUES, CLOSED, "--set=redis.memoryMb=600")
    assert done.returncode != 0 and "fewer than two of the copies" in done.stdout + done.stderr
    lab.kubectl("uncordon", *NODES)


def test_a_rollback_follows_a_refused_upgrade(release):
    """Helm fails on an object that exists, and that the refused revision lacks."""
    lab = release.lab
    old = max(lab.get("jobs", "--selector=app.kubernetes.io/component=apply")["items"],
              key=lambda job: job["metadata"]["creationTimestamp"])["metadata"]
    done = release.attempt(VALUES, CLOSED, "--set=zookeeper.source=zk:twinring-zookeeper:2181/new",
                           "--set=redis.copies=3")
    assert done.returncode != 0 and "Without its tree" in done.stdout + done.stderr
    lab.helm("rollback", NAME, old["name"].split("-")[2], "--wait")
    assert lab.get("job", old["name"])["metadata"]["uid"] != old["uid"]
