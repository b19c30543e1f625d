"""The manifests of deploy/kubernetes, run as a kubelet would: pods serve, end and say goodbye."""

import re
import signal
import subprocess

import pytest
import yaml

from harness import env
from harness.env import wait_for
from harness.faults import netns
from harness.faults.dns import Dns
from harness.pools.operated import PATIENT, PATIENT_MOVING
from harness.processes.agent import spec
from harness.processes.pod import DOCKERFILE, MANIFESTS, PROGRAMS, Pod, documents, image_names
from harness.processes.proxy import pool

needs_root = pytest.mark.skipif(not netns.available(), reason="only root can make namespaces")
STORED = b"STORED\r\n"
NEVER_MS = 3600000


def times(delay_ms, leave_ms=NEVER_MS):
    """An edit of the ConfigMap. With NEVER_MS a test ends the delay by a second TERM."""
    def edit(text):
        text = re.sub(r"shutdown_delay_ms: \d+", f"shutdown_delay_ms: {delay_ms}", text)
        text = re.sub(r"leave_at_stop_ms: \d+", f"leave_at_stop_ms: {leave_ms}", text)
        return text
    return edit


@pytest.mark.parametrize("name", ["daemonset.yaml", "sidecar.yaml", "memcached.yaml"])
def test_manifests_are_consistent_and_want_no_privileges(name):
    docs = documents(name)
    workload = next(doc["spec"] for doc in docs.values() if "template" in doc.get("spec", {}))
    pod, labels = workload["template"]["spec"], workload["template"]["metadata"]["labels"]
    version = re.search(r"^VERSION := (.*)", (env.ROOT / "Makefile").read_text(), re.M)[1]
    assert workload["selector"]["matchLabels"] == labels
    assert pod["securityContext"]["runAsNonRoot"]
    assert not re.search(r"hostP|hostNetwork|privileged", (MANIFESTS / name).read_text())
    for c in pod["containers"]:
        assert c["securityContext"]["readOnlyRootFilesystem"]
        assert c["securityContext"]["allowPrivilegeEscalation"] is False
        assert c["securityContext"]["capabilities"] == {"drop": ["ALL"]}
        assert c["image"] == f"docker.io/library/twinring:{version}" or "twinring" not in c["image"]
    ports = {p["name"]: p["containerPort"] for c in pod["containers"] for p in c.get("ports", [])}
    if "Service" in docs:
        assert docs["Service"]["spec"]["selector"] == labels
        assert all(ports[p["name"]] == p["port"] for p in docs["Service"]["spec"]["ports"])
    if "ConfigMap" in docs:
        files = {n: yaml.safe_load(text) for n, text in docs["ConfigMap"]["data"].items()}
        proxy = files["proxy.yml"]["proxy"]
        proxy_ms = proxy["shutdown_delay_ms"] + proxy["shutdown_timeout_ms"]
        agent_ms = files.get("agent.yml", {}).get("leave_at_stop_ms", proxy_ms + 1)
        assert 0 < proxy["shutdown_delay_ms"] < proxy_ms < agent_ms
        assert agent_ms < 1000 * pod["terminationGracePeriodSeconds"]


def test_the_chart_has_the_version_and_the_hook_of_the_manifests():
    chart = env.ROOT / "deploy/helm/twinring"
    about = yaml.safe_load((chart / "Chart.yaml").read_text())
    version = re.search(r"^VERSION := (.*)", (env.ROOT / "Makefile").read_text(), re.M)[1]
    assert about["version"] == about["appVersion"] == version
    server, = documents("memcached.yaml")["StatefulSet"]["spec"]["template"]["spec"]["containers"]
    script = server["lifecycle"]["preStop"]["exec"]["command"][2]
    assert (chart / "files/hand-over.sh").read_text().endswith(script)


def test_the_image_has_every_program_and_name(tmp_path):
    assert all(f"/deb/{program}_*.deb" in DOCKERFILE for program in PROGRAMS)
    assert "ca-certificates" in DOCKERFILE.split("\nFROM ")[-1]
    assert image_names() == ["nutcracker", "mcrouter", "dynomite"]
    for name in image_names():
        (tmp_path / name).symlink_to(env.PROXY)
    for name in (*PROGRAMS, *image_names()):
        done = subprocess.run([env.ROOT / "deploy/container/entry.sh", name, "--help"], check=False,
                              env={"PATH": f"{tmp_path}:{env.PROXY.parent}:/usr/bin:/bin"},
                              capture_output=True, text=True)
        assert done.returncode == 0 and "usage" in (done.stdout + done.stderr).lower(), done


def test_the_delay_can_come_from_the_environment(world):
    pools = {"p": pool("memcached", world.memcached(1), timeout_ms=20000)}
    proxy = world.proxy(pools, threads=1, environ={"TWINRING_SHUTDOWN_DELAY_MS": "100"})
    proxy.signal(signal.SIGTERM)
    assert proxy.wait() == 0 and "still serving for 100 ms" in proxy.log()
    wrong = world.proxy_unstarted(pools, environ={"TWINRING_SHUTDOWN_DELAY_MS": "5s"})
    wrong.write_config()
    assert wrong.start().wait() == 1
    assert "TWINRING_SHUTDOWN_DELAY_MS: must be a whole number of milliseconds" in wrong.log()


@needs_root
def test_a_sidecar_serves_and_is_not_ready_before_it_ends(world):
    server, = world.memcached(1)
    pod = Pod(world, "sidecar.yaml", times(NEVER_MS), etc_files=[world.dir / "resolv.conf"])
    domain = "default.svc.cluster.test"
    dns = world.add(pod.network.inside(lambda: Dns(world, search=domain)))
    dns.names[f"memcached-0.memcached.{domain}"] = [server.host]
    service = documents("memcached.yaml")["Service"]
    name = f"_{service['spec']['ports'][0]['name']}._tcp.{service['metadata']['name']}.{domain}"
    dns.services[name] = [(f"memcached-0.memcached.{domain}", server.port)]
    pod.reach(server.addr).begin().wait_ready()
    assert pod.http_status(9150, "/readyz", "::1") == 200
    assert pod.proxy.execute("id", "-u").stdout == "800\n"
    assert "Read-only file system" in pod.proxy.execute("touch", "/var/tmp/file").stderr
    with pod.connect(11211) as old:
        wait_for(lambda: old.mc_set(b"k", b"v") == STORED, 20, "a write")
        pod.proxy.signal(signal.SIGTERM)
        wait_for(lambda: not pod.proxy.probe("readinessProbe"), 10, "the pod not to be ready")
        assert pod.proxy.probe("livenessProbe")
        with pod.connect(11211) as new:
            wait_for(lambda: old.mc_get(b"k") == new.mc_get(b"k") == b"v", 20, "both clients")
    assert pod.delete() == [0]


class Nodes:
    """Pods of the DaemonSet on one ZooKeeper. The pool has the first of `servers`."""

    def __init__(self, world, plane, count):
        self.world, self.plane, self.servers = world, plane, world.memcached(count)
        plane.set_spec(spec("memcached", self.servers[:1], **PATIENT, transition="two_ring",
                            moving=PATIENT_MOVING), "cache")

    def pod(self, edit):
        pod = Pod(self.world, "daemonset.yaml", edit, {"TWINRING_SOURCE": self.plane.source})
        pod.reach(self.plane.ensemble.servers[0].addr, *(s.addr for s in self.servers))
        pod.begin().wait_ready()
        wait_for(lambda: pod.name in self.plane.names("agents"), 20, "the registration")
        return pod

    def expand(self, pod, index):
        done = pod.agent.execute("twinringctl", "expand", "--wait", "cache",
                                 self.servers[index].text, f"s{index}")
        assert done.returncode == 0 and "cache: done" in done.stdout, done


@needs_root
@pytest.mark.long
def test_pods_that_are_replaced_block_no_change(world, plane):
    nodes = Nodes(world, plane, 2)
    edit = times(100)
    pod = nodes.pod(edit)
    keys = [b"key:%d" % i for i in range(50)]
    with pod.connect(11211) as c:
        assert all(c.mc_set(key, key) == STORED for key in keys)
    for _ in range(10 if env.LONG else 1):
        old, pod = pod, nodes.pod(edit)
        assert old.delete() == [0, 0]
        assert plane.names("agents") == [pod.name]
    nodes.expand(pod, 1)
    with pod.connect(11211) as c:
        assert [c.mc_get(key) for key in keys] == keys
    # The order of a native sidecar: the agent gets TERM when the proxy has ended.
    for container in (pod.proxy, pod.agent):
        container.signal(signal.SIGTERM)
        assert container.wait() == 0
    assert plane.names("agents") == []

    # Both containers start again with their files, and the tree is away. No change has waited for
    # this pod, so it must not serve by what it has saved.
    source = pod.agent.variables["TWINRING_SOURCE"]
    pod.agent.variables["TWINRING_SOURCE"] = "zk:127.0.0.1:1/away"
    pod.begin()
    wait_for(lambda: "from the cache, not confirmed" in pod.agent.log(), 20, "the agent")
    wait_for(lambda: pod.proxy.log().count("serves with") == 2, 20, "the proxy")
    with pod.connect(11211) as c:
        assert c.mc_set(b"k", b"v").startswith(b"SERVER_ERROR")
    assert not pod.proxy.probe("readinessProbe")
    pod.agent.kill()
    pod.agent.variables["TWINRING_SOURCE"] = source
    pod.agent.begin()
    pod.wait_ready()
    wait_for(lambda: not (pod.dir / "run/deregistered").exists(), 20, "the pod to be back")
    assert plane.names("agents") == [pod.name]


@needs_root
@pytest.mark.slow
def test_a_pod_that_is_ending_follows_a_change(world, plane):
    nodes = Nodes(world, plane, 2)
    stays, ends = nodes.pod(times(0)), nodes.pod(times(NEVER_MS))
    for container in (ends.agent, ends.proxy):
        container.signal(signal.SIGTERM)
    wait_for(lambda: not ends.proxy.probe("readinessProbe"), 10, "the pod not to be ready")
    nodes.expand(stays, 1)
    assert ends.name in plane.names("agents")
    with stays.connect(11211) as writer, ends.connect(11211) as reader:
        for key in (b"key:%d" % i for i in range(50)):
            assert writer.mc_set(key, key) == STORED and reader.mc_get(key) == key
    ends.proxy.signal(signal.SIGTERM)
    assert ends.proxy.wait() == ends.agent.wait() == 0
    assert plane.names("agents") == [stays.name]


@needs_root
def test_a_pod_runs_on_any_node_by_ipv6_and_with_a_temporary_folder(world, plane):
    pod = Nodes(world, plane, 1).pod(times(0))
    assert pod.spec["tolerations"] == [{"operator": "Exists"}]
    assert [pod.http_status(port, "/healthz", "::1") for port in (9150, 9151)] == [200, 200]
    with pod.connect(11211, "::1") as c:
        assert c.mc_set(b"k", b"v") == STORED
    assert pod.agent.execute("mktemp").returncode == 0


@needs_root
def test_an_agent_that_ends_alone_stays_registered(world, plane):
    pod = Nodes(world, plane, 1).pod(times(0, leave_ms=200))
    pod.agent.signal(signal.SIGTERM)
    assert pod.agent.wait() == 0
    assert "this host stays registered: a proxy still runs" in pod.agent.log()
    assert plane.names("agents") == [pod.name] and pod.proxy.probe("readinessProbe")


@needs_root
@pytest.mark.slow
def test_a_pod_that_is_killed_is_deregistered_later(world, plane):
    """It takes more than a minute: the proxy may have had a lease of that length."""
    nodes = Nodes(world, plane, 2)

    def edit(text):
        return re.sub(r"deregister_after_ms: \d+", "deregister_after_ms: 1000", text)
    plane.set_spec({**plane.read("pools/cache/spec"), "timeout_ms": 1000}, "cache")
    stays, killed = nodes.pod(edit), nodes.pod(edit)
    killed.agent.kill()
    killed.proxy.kill()
    wait_for(lambda: plane.names("agents") == [stays.name], 120, "the deregistration", every=1)
    nodes.expand(stays, 1)
