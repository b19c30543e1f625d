"""The chart without agents and ZooKeeper, and the way from there to the whole system."""

import pytest

from harness.env import wait_for
from release import NAME, Release

CACHE = f"{NAME}-cache"
SMALL = {"agent": {"enabled": False}}


@pytest.fixture(scope="module")
def release(module_lab):
    return Release(module_lab).apply(SMALL)


def wait_followed(release):
    """Until each proxy has just the three ready pods."""
    def has_followed():
        pods = release.servers(CACHE)
        assert len(pods) == 3 and all(pod.is_ready and not pod.is_ending for pod in pods)
        for proxy in release.servers(NAME):
            metrics = release.lab.run("curl", "-s", f"http://{proxy.address}:9150/metrics")
            assert all(f'server="{pod.address}' in metrics for pod in pods)
        return True
    wait_for(has_followed, 300, "the proxies to follow DNS", every=3)


def test_it_has_only_memcached_and_the_proxies(release):
    lab = release.lab
    assert len(lab.pods()) == 6 and not lab.get("pvc")["items"]
    wait_followed(release)
    assert "memcached:11211: works" in lab.helm("test", NAME, "--logs")
    assert "cache" in lab.exec(f"daemonset/{NAME}", "twinringctl", "status")
    done = release.attempt({**SMALL, "pools": {"cache": {"spec": {"timout_ms": 700}}}})
    assert done.returncode != 0 and "timout_ms" in done.stdout + done.stderr


def test_a_roll_fails_no_request(release):
    with release.load() as load:
        release.roll(f"statefulset/{CACHE}")
        wait_followed(release)
    assert not load.errors and not load.counts["closed"]
    release.assert_no_pod_was_killed()


def test_a_killed_pod_fails_no_request(release):
    with release.load() as load:
        release.lab.kubectl("delete", "pod", f"{CACHE}-1", "--grace-period=0", "--force")
        wait_followed(release)
    assert not load.errors and not load.counts["closed"]
    assert 0 < len(load.lost) < len(load.keys)


def test_an_upgrade_switches_the_agents_on(release):
    servers = release.servers(CACHE)
    with release.load() as load:
        release.apply({"agent": {"enabled": True}})
        release.wait_rolled()
        release.wait_ring(3)
    load.check(closed=len(load.clients))
    assert [pod.uid for pod in release.servers(CACHE)] == [pod.uid for pod in servers]


def test_the_copies_that_the_small_start_has_left_do_not_return(release):
    with release.load() as load:
        release.apply({"memcached": {"replicas": 2}})
        release.wait_ring(2)
    load.check()


def test_the_agents_are_not_switched_off_under_a_store(release):
    release.apply({"memcached": {"replicas": 2},
                   "pools": {"shop": {"type": "redis", "port": 6379}}})
    done = release.attempt(SMALL)
    assert done.returncode != 0 and "name it in removedStores" in done.stdout + done.stderr
