"""The chart's Redis store loses no acknowledged write."""

import pytest

from harness.env import wait_for
from release import NAME, Release

SHOP = f"{NAME}-shop"


def values(**shop):
    return {"pools": {"cache": None, "shop": {"type": "redis", "port": 6379, **shop}}}


@pytest.fixture(scope="module")
def release(module_lab):
    return Release(module_lab).apply(values())


def load_of(release):
    return release.load(6379, is_redis=True, password=release.password("shop"))


def test_it_has_a_generated_password(release):
    lab, password = release.lab, release.password("shop")
    for host in (NAME, *(pod.address for pod in release.servers(SHOP))):
        assert lab.attempt("redis-cli", "-h", host, "GET", "k").stdout.startswith("NOAUTH")
        assert lab.run("redis-cli", "-h", host, "-a", password, "PING") == "PONG\n"
    assert "redis:6379: works" in lab.helm("test", NAME, "--logs")


def test_a_roll(release):
    before = {pod.uid for pod in release.servers(SHOP)}
    with load_of(release) as load:
        release.roll(f"statefulset/{SHOP}-0")
    load.check()
    assert not before & {pod.uid for pod in release.servers(SHOP)}
    assert release.pool("shop")["replicated"]["shard-0"]["term"] > 1
    release.assert_no_pod_was_killed()


def test_more_shards_and_a_rollback(release):
    with load_of(release) as load:
        release.apply(values(shards=2))
        wait_for(lambda: (pool := release.pool("shop"))["servers"] == 2 and not pool["transition"],
                 300, "the second shard", every=2)
        release.lab.helm("rollback", NAME, "--wait")
        release.wait_ended()
    load.check()
    assert release.pool("shop")["servers"] == 1 and len(release.servers(SHOP)) == 2


def test_a_roll_of_zookeeper(release):
    with load_of(release) as load:
        release.roll(f"statefulset/{NAME}-zookeeper")
        release.ctl("replica", "protected", "--wait", "shop")
    load.check()


def test_a_new_release_goes_on_with_the_data_and_without_the_old_agents(release):
    lab, login = release.lab, ("-a", release.password("shop"))
    lab.run("redis-cli", "-h", NAME, *login, "SET", "order", "paid")
    lab.helm("uninstall", NAME, "--wait")
    release.apply(values())
    release.wait_ended()
    release.assert_no_pod_was_killed()
    assert lab.run("redis-cli", "-h", NAME, *login, "GET", "order") == "paid\n"
    assert "3 proxies on 3 hosts" in release.ctl("status")


def test_the_number_of_zookeepers_stays(release):
    done = release.attempt({**values(), "zookeeper": {"replicas": 7}})
    assert done.returncode != 0 and "zookeeper.replicas must stay 3" in done.stderr


def test_a_store_is_not_removed_by_mistake(release):
    done = release.attempt({"pools": {"cache": {"replicas": 2}}})
    assert done.returncode != 0 and "name it in removedStores" in done.stdout + done.stderr
    assert [pod.is_ending for pod in release.servers(SHOP)] == [False, False]
    release.apply({"removedStores": ["shop"]})
    assert "shop" not in release.ctl("pool", "list")
