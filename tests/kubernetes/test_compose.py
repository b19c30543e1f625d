"""deploy/compose/compose.yaml. Compose reads the file, and the lab runs its commands as pods."""

import json
import subprocess
import urllib.request

import pytest

from harness.env import ROOT, wait_for
from kubelab.settings import DEFAULT_PROGRAMS
from load import Load

pytestmark = pytest.mark.lab(dns_ttl=1)
USERS = {"twinring": 800, "memcached": 11211, "redis": 999}
OWN_FOLDERS = {"twinring": ["/run/twinring"], "redis": ["/data"]}


def container(name, service):
    image = service["image"].rpartition("/")[2].partition(":")[0]
    return {"name": name, "image": service["image"], "command": service.get("entrypoint"),
            "args": service.get("command"),
            "env": [{"name": key, "value": value}
                    for key, value in service.get("environment", {}).items()],
            "volumeMounts": [{"name": "own", "mountPath": path}
                             for path in OWN_FOLDERS.get(image, [])],
            "securityContext": {"runAsUser": USERS[image], "allowPrivilegeEscalation": False,
                                "capabilities": {"drop": ["ALL"]}}}


def objects(name, services):
    """One pod, and its name in DNS."""
    meta = {"name": name, "labels": {"app": name}}
    return [{"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": {
                "selector": {"app": name}, "clusterIP": "None", "publishNotReadyAddresses": True}},
            {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": {
                "containers": [container(*each) for each in services.items()],
                "restartPolicy": "Never", "enableServiceLinks": False,
                "volumes": [{"name": "own", "emptyDir": {}}],
                "securityContext": {"runAsNonRoot": True, "fsGroup": 800,
                                    "seccompProfile": {"type": "RuntimeDefault"}}}}]


def test_its_commands_give_a_cache_a_protected_store_and_the_page(lab):
    services = json.loads(subprocess.check_output([
        DEFAULT_PROGRAMS / "docker-compose", "-f", ROOT / "deploy/compose/compose.yaml", "config",
        "--format=json"]))["services"]
    assert all(port["host_ip"] == "127.0.0.1"
               for service in services.values() for port in service.get("ports", []))

    def start(*names):
        made = objects(names[0], {name: services.pop(name) for name in names})
        lab.kubectl("apply", "-f", "-", stdin="\n".join(map(json.dumps, made)))

    del services["zookeeper"]  # the lab's image has no entry point
    lab.kubectl("apply", "-f", ROOT / "tests/kubernetes/zookeeper.yaml")
    for name in sorted(services["pools"]["depends_on"].keys() & services.keys()):
        start(name)
    start("pools")
    lab.kubectl("wait", "pod/pools", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=200s")
    start(*[name for name, service in services.items() if service.get("volumes")])
    for name in list(services):
        start(name)
    lab.kubectl("expose", "pod", "agent1", "--name=published", "--port=22121,22122,9151")
    lab.kubectl("wait", "pod/agent1", "--for=condition=Ready", "--timeout=120s")
    lab.exec("agent1", "twinringctl", "replica", "protected", "--wait", "shop", container="agent1")
    status = wait_for(lambda: "1 proxy on 3 hosts, all up to date" in (
        text := lab.exec("agent1", "twinringctl", "status", container="agent1")) and text, 60)
    assert "cache  OK" in status and "shop   OK" in status
    with Load(lab, "published", 22121, keys=300) as cache:
        with Load(lab, "published", 22122, is_redis=True, keys=300) as store:
            lab.kill("memcached1")
            lab.kubectl("delete", "pod", "redis1")
    cache.check(may_lose=cache.keys)
    assert not store.lost and not store.old and store.counts["writes"] > len(store.errors)
    assert all("-UNCONFIRMED" in error for error in store.errors)  # those that were under way
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    assert b"Twinring" in opener.open(f"http://{lab.address_of('published')}:9151/").read()
