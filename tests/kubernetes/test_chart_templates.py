"""What the chart renders. These tests need Helm, and no lab."""

import json
import shutil
import subprocess

import pytest
import yaml

from harness.env import ROOT
from harness.processes.last_release import LAST_COMMIT
from kubelab.settings import DEFAULT_BUILD, DEFAULT_PROGRAMS
from release import CHART

SHOP = {"pools": {"shop": {"type": "redis", "port": 6379}}}
SMALL = {"agent": {"enabled": False}}
IN_A_CLUSTER = "--api-versions=batch/v1/Job"
PLACED = ["memcached", "redis", "zookeeper", "proxy", "jobs"]


def attempt(values, *options, chart=CHART):
    return subprocess.run([DEFAULT_PROGRAMS / "helm", "template", "twinring", chart, "--values=-",
                           "--kube-version=1.34.0", *options],
                          input=json.dumps(values), capture_output=True, text=True, check=False)


def render(values, *options, chart=CHART):
    done = attempt(values, *options, chart=chart)
    assert done.returncode == 0, done.stderr
    return [doc for doc in yaml.safe_load_all(done.stdout) if doc]


def pods(docs):
    return [doc["spec"].get("template", doc) for doc in docs
            if doc["kind"] in ("Pod", "Job", "StatefulSet", "DaemonSet", "Deployment")]


def containers(pod):
    return pod["spec"].get("initContainers", []) + pod["spec"]["containers"]


def find(docs, kind, name="twinring"):
    doc, = [doc for doc in docs if (doc["kind"], doc["metadata"]["name"]) == (kind, name)]
    return doc


def test_every_pod_takes_its_place_and_every_container_its_resources():
    pool = {"key": "pool", "operator": "In", "values": ["ours"]}
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    place = {"nodeSelector": {"team": "a"}, "tolerations": [{"key": "a", "operator": "Exists"}],
             "affinity": {"nodeAffinity": {required: {
                 "nodeSelectorTerms": [{"matchExpressions": [pool]}] * 2}}},
             "podLabels": {"team": "a", "app.kubernetes.io/name": "theirs"},
             "podAnnotations": {"mesh": "off"}}
    limit = {"resources": {"limits": {"cpu": "1"}}}
    found = pods(render({**SHOP, **dict.fromkeys(PLACED, place | limit), "agent": limit,
                         "sidecars": limit}, IN_A_CLUSTER))
    assert len(found) == 11
    for pod in found:
        meta, spec = pod["metadata"], pod["spec"]
        assert (meta["labels"]["team"], meta["annotations"]["mesh"]) == ("a", "off")
        assert meta["labels"]["app.kubernetes.io/name"] == "twinring"
        assert spec["nodeSelector"] == {"team": "a", "kubernetes.io/os": "linux"}
        assert spec["tolerations"] == place["tolerations"]
        terms = spec["affinity"]["nodeAffinity"][required]["nodeSelectorTerms"]
        assert [[rule["values"] for rule in term["matchExpressions"]] for term in terms] == [
            [["ours"], ["fargate"], ["virtual-kubelet"]]] * 2
        assert ("podAntiAffinity" in spec["affinity"]) == ("topologySpreadConstraints" in spec)
        for container in containers(pod):
            assert container["resources"]["limits"].keys() == {"cpu", "memory"}


def test_user_ids_can_be_left_to_the_cluster():
    assert "runAsUser" in attempt(SHOP).stdout
    text = attempt({**SHOP, "fixedUserIds": False}, IN_A_CLUSTER).stdout
    assert "runAsNonRoot" in text
    assert not any(word in text for word in ("runAsUser", "runAsGroup", "fsGroup"))


@pytest.mark.parametrize("given, made, used", [
    ({}, [], None), ({"create": False}, [], None), ({"name": "theirs"}, [], "theirs"),
    ({"name": "theirs", "create": True}, [], "theirs"),
    ({"create": True}, ["default.twinring"], "default.twinring")])
def test_the_priority_class_is_a_choice(given, made, used):
    docs = render({**SHOP, "priorityClass": given})
    assert [doc["metadata"]["name"] for doc in docs if "namespace" not in doc["metadata"]] == made
    assert {doc["spec"]["template"]["spec"].get("priorityClassName") for doc in docs
            if doc["kind"] in ("StatefulSet", "DaemonSet")} == {used}


def test_numbers_keep_their_digits():
    args = ["-I", 5242880, 10000000000, "1e3"]
    docs = render({"memcached": {"args": args},
                   "pools": {"shop": {"type": "redis", "port": 6379, "args": args}}})
    for name in ("twinring-cache", "twinring-shop-0"):
        server = find(docs, "StatefulSet", name)["spec"]["template"]["spec"]["containers"][0]
        assert server["command"][-4:] == list(map(str, args))


@pytest.mark.parametrize("version, proxy, falls_back", [
    ("1.35.0", {}, False), ("1.35.0", {"ownNodeOnly": None}, False),
    ("1.33.5", {"ownNodeOnly": False}, False), ("v1.34.1-eks-1", {"ownNodeOnly": False}, True)])
def test_other_nodes_serve_only_by_choice(version, proxy, falls_back):
    docs = render({"proxy": proxy}, f"--kube-version={version}")
    spec = find(docs, "Service")["spec"]
    assert (spec["internalTrafficPolicy"], spec.get("trafficDistribution")) == (
        ("Cluster", "PreferSameNode") if falls_back else ("Local", None))


def test_each_image_names_its_registry():
    docs = render(SHOP, IN_A_CLUSTER)
    for path in (ROOT / "deploy/kubernetes").glob("*.yaml"):
        docs += yaml.safe_load_all(path.read_text())
    images = {container["image"] for pod in pods(docs) for container in containers(pod)}
    assert len(images) >= 5
    assert {image.partition("/")[0] for image in images} == {"docker.io", "example.com"}


@pytest.mark.parametrize("options", [[], [IN_A_CLUSTER]], ids=["plain", "Argo CD"])
def test_no_password_is_generated_without_a_cluster(options):
    assert "shop-password" not in str(render(SHOP, *options))


def test_argo_cd_gets_hooks_and_no_job_that_goes_by_itself():
    values = {**SHOP, "zookeeper": {"existingSecret": "mine"}}
    text = attempt(values, IN_A_CLUSTER).stdout
    assert "helm.sh/hook: pre-upgrade" in text and "helm.sh/hook: post-upgrade" in text
    names = [(doc["kind"], doc["metadata"]["name"]) for doc in render(values, IN_A_CLUSTER)]
    assert len(set(names)) == len(names)
    assert "ttlSecondsAfterFinished" not in text and "argocd" not in text
    assert attempt(values, IN_A_CLUSTER).stdout == text
    assert attempt(values).stdout == attempt(values).stdout


def test_the_chart_has_no_symbolic_link():
    assert [path for path in CHART.rglob("*") if path.is_symlink()] == []


def test_reused_values_of_the_last_release_give_the_same_objects(tmp_path):
    """With --reuse-values, Helm takes the defaults of the old chart, too. So defaults that have
    changed since then are stated here."""
    old = shutil.copytree(CHART, tmp_path / "chart")
    (old / "values.yaml").write_bytes(subprocess.check_output(
        ["git", "-C", ROOT, "show", f"{LAST_COMMIT}:deploy/helm/twinring/values.yaml"]))
    values = {**SHOP, "zookeeper": {"existingSecret": "mine", "image": "z"},
              "image": {"repository": "t"}, "memcached": {"image": "m"}, "redis": {"image": "r"},
              "proxy": {"ownNodeOnly": True}}
    assert render(values, IN_A_CLUSTER, chart=old) == render(values, IN_A_CLUSTER)


@pytest.mark.parametrize("pool", [
    SHOP["pools"]["shop"],
    {"type": "external", "port": 6379, "spec": {"protocol": "redis", "servers": ["a:1"]}},
    {"type": "external", "port": 6379, "spec": {"redis": True, "servers": ["a:1"]}}])
def test_a_storage_pool_needs_the_agents(pool):
    done = attempt({**SMALL, "pools": {"shop": pool}})
    assert done.returncode != 0 and "pools.shop is a storage pool" in done.stderr


def test_without_agents_the_proxy_takes_its_file_and_memcached_stays_as_it_is(tmp_path):
    own = {"type": "external", "port": 6379,
           "spec": {"protocol": "redis", "mode": "cache", "servers": ["127.0.0.1:1"]}}
    docs = render({**SMALL, "pools": {"own": own}})
    (tmp_path / "proxy.yml").write_text(find(docs, "ConfigMap")["data"]["proxy.yml"])
    subprocess.run([DEFAULT_BUILD / "twinring-proxy", "-t", "-c", tmp_path / "proxy.yml"],
                   check=True)
    assert find(docs, "StatefulSet", "twinring-cache") == find(render({}), "StatefulSet",
                                                               "twinring-cache")


@pytest.mark.parametrize("values, row", [({}, "with ZooKeeper"), (SMALL, "`agent.enabled: false`")])
def test_the_manual_has_what_the_chart_requests_on_three_nodes(values, row):
    count = megabytes = volumes = gigabytes = 0
    for doc in render(values):
        if doc["kind"] not in ("StatefulSet", "DaemonSet"):
            continue
        replicas = doc["spec"].get("replicas", 3)
        count += replicas
        for container in doc["spec"]["template"]["spec"]["containers"]:
            megabytes += replicas * int(container["resources"]["requests"]["memory"][:-2])
        for claim in doc["spec"].get("volumeClaimTemplates", []):
            volumes += replicas
            gigabytes += replicas * int(claim["spec"]["resources"]["requests"]["storage"][:-2])
    disks = f"{volumes}, with {gigabytes} GiB in all" if volumes else "none"
    assert f"| {row} | {count} | {megabytes:,} MiB | {disks} |" in (
        ROOT / "deploy/doc/reference/kubernetes.md").read_text()


def test_one_value_adds_the_sentinel_listener(tmp_path):
    shop = {**SHOP["pools"]["shop"], "sentinel": "mymaster"}
    docs = render({"pools": {"shop": shop}, "proxy": {"sentinel": {"down_after_ms": 900}}})
    path = tmp_path / "proxy.yml"
    path.write_text(find(docs, "ConfigMap")["data"]["proxy.yml"])
    checked = subprocess.run([DEFAULT_BUILD / "twinring-proxy", "-t", "-c", path],
                             capture_output=True, text=True, check=False)
    assert checked.returncode == 0, checked.stderr
    assert json.loads(path.read_text())["listeners"][-2:] == [
        {"listen": "[::]:16379", "pool": "shop", "read_only": True},
        {"listen": "[::]:26379", "sentinel": {"down_after_ms": 900, "masters": [
            {"name": "mymaster", "pool": "shop", "announce": ["twinring.default.svc:6379"],
             "replicas": ["twinring.default.svc:16379"]}]}}]
    allowed = find(docs, "NetworkPolicy", "twinring-proxy")["spec"]["ingress"][0]
    for ports in find(docs, "Service")["spec"]["ports"], allowed["ports"]:
        assert {port["port"] for port in ports} == {11211, 6379, 16379, 26379}
    assert "26379" not in attempt(SHOP).stdout
    for other in "a", "z":
        pools = {"shop": shop, other: {"type": "redis", "port": 16379}}
        assert "16379" in attempt({"pools": pools}).stderr
