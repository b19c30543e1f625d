"""The manifests of deploy/kubernetes, as they are."""

from harness.env import ROOT, wait_for
from pymemcache.client.base import Client

MANIFESTS = ROOT / "deploy/kubernetes"


def test_a_value_goes_through_the_proxy_of_each_node(lab):
    lab.kubectl("apply", "-f", ROOT / "tests/kubernetes/zookeeper.yaml")
    lab.kubectl("rollout", "status", "statefulset/zookeeper", "--timeout=120s")
    lab.kubectl("create", "secret", "generic", "twinring-digest", "--from-literal=digest=team:word")
    lab.kubectl("apply", "-f", MANIFESTS / "memcached.yaml", "-f", MANIFESTS / "daemonset.yaml")
    lab.kubectl("rollout", "status", "statefulset/memcached", "--timeout=120s")
    lab.kubectl("wait", "pods", "-l", "app=twinring", "--for=jsonpath={.status.phase}=Running")
    lab.exec("daemonset/twinring", "twinringctl", "init", container="agent")
    lab.exec("daemonset/twinring", "twinringctl", "pool", "add", "cache", "hash=murmur",
             "dns.srv=_memcache._tcp.memcached", container="agent")
    lab.kubectl("rollout", "status", "daemonset/twinring", "--timeout=120s")

    service = (lab.address_of("twinring"), 11211)
    wait_for(lambda: Client(service, timeout=10).set("key", "value", noreply=False), 30, "a write")
    for node in ("node-1", "node-2", "node-3"):
        with lab.network(node):
            assert wait_for(lambda: Client(service, timeout=10).get("key"), 30, node) == b"value"
    servers = lab.pods("app=memcached")
    assert b"value" in [Client((pod.address, 11211), timeout=10).get("key") for pod in servers]
    assert [pod.restarts for pod in lab.pods("app=twinring")] == [0, 0, 0]
