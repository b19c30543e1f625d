"""The chart at its defaults, with the cluster's usual DNS. The application notices no event."""

import pytest

from harness.env import wait_for
from load import Connection
from release import NAME, Release

CACHE = f"{NAME}-cache"


@pytest.fixture(scope="module")
def release(module_lab):
    return Release(module_lab).apply({})


def test_it_works_when_helm_returns(release):
    with release.load(keys=30) as load:
        pass
    load.check()
    assert "cache  OK" in release.lab.helm("test", NAME, "--logs")
    wait_for(lambda: all(pod.name in release.ctl("servers") for pod in release.servers(CACHE)), 90,
             "the names of the pods")
    open_look = release.lab.attempt("twinringctl", "status", "--agent-config=",
                                    f"--source=zk:{NAME}-zookeeper:2181/twinring")
    assert "is closed" in open_look.stderr
    for service in (CACHE, f"{NAME}-zookeeper"):
        assert len({pod.node for pod in release.servers(service)}) == 3


def test_a_roll_of_memcached(release):
    release.wait_ring(3)
    before = {pod.uid for pod in release.servers(CACHE)}
    with release.load() as load:
        release.roll(f"statefulset/{CACHE}")
        release.wait_ring(3)
    load.check()
    assert not before & {pod.uid for pod in release.servers(CACHE)}
    release.assert_no_pod_was_killed()


def test_scaling_out_and_in(release):
    with release.load() as load:
        for count in (5, 2, 3):
            release.apply({"pools": {"cache": {"replicas": count}}})
            release.wait_ring(count)
    load.check()


def test_a_drain(release):
    node = release.servers(CACHE)[0].node
    with release.load() as load:
        release.lab.kubectl("drain", node, "--ignore-daemonsets", "--delete-emptydir-data")
        release.wait_ring(3)
    release.lab.kubectl("uncordon", node)
    load.check()
    assert node not in {pod.node for pod in release.servers(CACHE)}


def test_a_roll_of_the_proxies(release):
    with release.load() as load:
        release.roll(f"daemonset/{NAME}")
        release.wait_ended()
    load.check(closed=len(load.clients))
    wait_for(lambda: "3 proxies on 3 hosts" in release.ctl("status"), 30, "no trace of old pods")


def test_a_killed_pod_costs_only_its_own_keys(release):
    pod = release.servers(CACHE)[1]
    with release.load() as load:
        server = Connection((pod.address, 11211), is_redis=False)
        own = {key for key in load.keys if server.get(key)}
        server.close()
        release.lab.kubectl("delete", "pod", pod.name, "--grace-period=0", "--force")
        release.wait_ring(3)
    load.check(may_lose=own)
    assert load.lost and len(own) < len(load.keys) / 2
