"""The lab itself: its stand-ins act as a cluster does."""

import errno
import json
import socket
import subprocess
from pathlib import Path

import pytest

from harness.env import wait_for
from kubelab.lab import Lab, LabError

pytestmark = pytest.mark.lab(dns_ttl=1)
IDLE = "trap exit TERM; sleep infinity & wait"


def container(script, name="main", image="memcached:1.6", **more):
    return {"name": name, "image": image, "command": ["bash", "-c", script], "securityContext": {
        "readOnlyRootFilesystem": True, "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"]}}, **more}


def pod_spec(*containers, **more):
    return {"containers": containers, "securityContext": {
        "runAsNonRoot": True, "runAsUser": 1234, "fsGroup": 77,
        "seccompProfile": {"type": "RuntimeDefault"}}, **more}


def manifest(kind, name, **body):
    version = {"StatefulSet": "apps/v1", "DaemonSet": "apps/v1", "Job": "batch/v1"}.get(kind, "v1")
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **body}


def workload(kind, name, spec, **more):
    return manifest(kind, name, spec={
        "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}}, "spec": spec}, **more})


def apply(lab, *manifests):
    lab.kubectl("apply", "-f", "-", stdin="\n".join(map(json.dumps, manifests)))


def wait_ready(lab, pod):
    lab.kubectl("wait", "pod", pod, "--for=condition=Ready", "--timeout=120s")


def state_of(lab, pod):
    return (lab.get("pod", pod)["status"].get("containerStatuses") or [{}])[0]


def test_a_stateful_set_rolls_with_its_hook_and_keeps_its_claim(module_lab):
    lab = module_lab
    note = "echo {} >>/data/story".format
    data = [{"name": "data", "mountPath": "/data"}]
    main = container(f"trap '{note('term')}; exit' TERM; {note('start')}; sleep infinity & wait",
                     volumeMounts=data,
                     readinessProbe={"exec": {"command": ["pidof", "sleep"]}, "periodSeconds": 1},
                     lifecycle={"preStop": {"exec": {"command": [
                         "sh", "-c", f"sleep 1; {note('hook')}"]}}})
    sidecar = container(f"trap '{note('sidecar')}; exit' TERM; sleep infinity & wait", "sidecar",
                        restartPolicy="Always", volumeMounts=data)
    claim = {"metadata": {"name": "data"}, "spec": {
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
    apply(lab, manifest("Service", "set", spec={"clusterIP": "None", "selector": {"app": "set"}}),
          workload("StatefulSet", "set", pod_spec(main, initContainers=[sidecar]), replicas=2,
                   serviceName="set", minReadySeconds=1, volumeClaimTemplates=[claim]))
    lab.kubectl("rollout", "status", "statefulset/set", "--timeout=120s")
    before = lab.pods("app=set")
    lab.kubectl("rollout", "restart", "statefulset/set")
    lab.kubectl("rollout", "status", "statefulset/set", "--timeout=120s")
    after = lab.pods("app=set")

    assert len({pod.address for pod in before + after}) == 4
    for pod in after:
        story = lab.exec(pod.name, "cat", "/data/story")
        assert story.split() == ["start", "hook", "term", "sidecar", "start"]
    assert lab.exec("set-0", "hostname", "-f") == "set-0.set.default.svc.cluster.local\n"
    wait_for(lambda: after[1].address in lab.exec("set-0", "sh", "-c", "getent hosts set-1.set; :"),
             30, "the new address in DNS")


def test_a_job_runs_with_its_variables_files_and_user(module_lab):
    lab = module_lab
    script = ('echo "pid $$$$, $(id -u), $(id -G)"; echo $(BOTH); stat -Lc "%a %g" /secret/file; '
              'cat /work/note; touch /tmp/file /secret/new; type twinringctl redis-cli; exit 0')
    work = {"name": "work", "mountPath": "/work"}
    main = container(script, volumeMounts=[work, {"name": "secret", "mountPath": "/secret"}], env=[
        {"name": "WORD", "valueFrom": {"secretKeyRef": {"name": "job", "key": "word"}}},
        {"name": "SPACE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}},
        {"name": "BOTH", "value": "$(WORD)-$(SPACE)"}])
    first = container("sleep 1; echo first >/work/note", "first", volumeMounts=[work])
    volumes = [{"name": "work", "emptyDir": {}}, {"name": "secret", "secret": {
        "secretName": "job", "defaultMode": 0o400, "items": [{"key": "word", "path": "file"}]}}]
    apply(lab, manifest("Secret", "job", stringData={"word": "hush"}),
          manifest("Job", "job", spec={"template": {"spec": pod_spec(
              main, initContainers=[first], volumes=volumes, restartPolicy="Never")}}))
    lab.kubectl("wait", "job/job", "--for=condition=Complete", "--timeout=120s")

    log = lab.logs("job/job")
    assert log.splitlines()[:4] == ["pid 1, 1234, 0 77", "hush-default", "440 77", "first"]
    assert log.count("Read-only file system") == log.count("not found") == 2


def test_a_pod_that_breaks_the_level_restricted_is_refused(module_lab):
    with pytest.raises(LabError, match='violates PodSecurity "restricted'):
        apply(module_lab, manifest("Pod", "root", spec={"containers": [container(IDLE)]}))


def test_an_edit_of_a_config_map_reaches_the_volume_but_no_sub_path(module_lab):
    lab = module_lab
    main = container(IDLE, volumeMounts=[{"name": "map", "mountPath": "/etc/map"},
                                         {"name": "map", "mountPath": "/one", "subPath": "file"}])
    apply(lab, manifest("Pod", "edit", spec=pod_spec(
        main, volumes=[{"name": "map", "configMap": {"name": "edit"}}])),
        manifest("ConfigMap", "edit", data={"file": "old"}))
    wait_ready(lab, "edit")
    apply(lab, manifest("ConfigMap", "edit", data={"file": "new"}))
    wait_for(lambda: lab.exec("edit", "cat", "/etc/map/file") == "new", 30, "the edit")
    assert lab.exec("edit", "cat", "/one", "-", stdin="er" * 50000) == "old" + "er" * 50000
    with pytest.raises(LabError, match="exit 3"):
        lab.exec("edit", "sh", "-c", "exit 3")


def test_a_local_service_leads_to_the_ready_pod_of_the_node(module_lab):
    lab = module_lab
    main = container("exec memcached -t 1", volumeMounts=[{"name": "tmp", "mountPath": "/tmp"}],
                     readinessProbe={"exec": {"command": ["test", "!", "-e", "/tmp/sick"]},
                                     "periodSeconds": 1, "failureThreshold": 1})
    apply(lab, manifest("Service", "near", spec={
        "selector": {"app": "near"}, "internalTrafficPolicy": "Local",
        "ports": [{"port": 80, "targetPort": 11211}]}),
        workload("DaemonSet", "near", pod_spec(main, volumes=[{"name": "tmp", "emptyDir": {}}])))
    lab.kubectl("rollout", "status", "daemonset/near", "--timeout=120s")
    service = (lab.address_of("near"), 80)

    def ask(address, request):
        with socket.create_connection(address, 10) as connection:
            connection.sendall(request.encode())
            return connection.recv(100).decode()

    def connect():
        with socket.socket() as client:
            client.settimeout(2)
            return client.connect_ex(service)

    pods = lab.pods("app=near")
    assert len(pods) == 3
    for pod in pods:
        wait_for(lambda: ask((pod.address, 11211), f"set node 0 0 6\r\n{pod.node}\r\n"), 30)
        with lab.network(pod.node):
            assert pod.node in wait_for(lambda: ask(service, "get node\r\n"), 30, "the Service")
        assert pod.node in lab.exec(pod.name, "bash", "-c", "exec 3<>/dev/tcp/near/80; "
                                    r"printf 'get node\r\nquit\r\n' >&3; cat <&3")
    lab.exec(next(pod.name for pod in pods if pod.node == "node-1"), "touch", "/tmp/sick")
    wait_for(lambda: connect() == errno.EAGAIN, 30, "silence")
    lab.kubectl("patch", "service", "near", "-p", json.dumps({"spec": {
        "internalTrafficPolicy": "Cluster", "trafficDistribution": "PreferSameNode"}}))
    wait_for(lambda: connect() == 0, 30, "another node")
    with lab.network("node-2"):
        wait_for(lambda: all("node-2" in ask(service, "get node\r\n") for _ in range(20)), 30)
    for pod in pods:
        lab.exec(pod.name, "touch", "/tmp/sick")
    wait_for(lambda: connect() == errno.ECONNREFUSED, 30, "a refusal")


def test_a_container_starts_again_after_a_kill_and_after_a_failed_probe(module_lab):
    lab = module_lab
    main = container(f"rm -f /dev/shm/sick; echo up; {IDLE}", livenessProbe={
        "exec": {"command": ["test", "!", "-e", "/dev/shm/sick"]}, "periodSeconds": 1})
    apply(lab, manifest("Pod", "again", spec=pod_spec(main)))
    wait_ready(lab, "again")
    lab.kill("again")
    wait_for(lambda: state_of(lab, "again")["restartCount"] == 1 and lab.logs("again"), 30)
    assert state_of(lab, "again")["lastState"]["terminated"]["exitCode"] == 137
    lab.exec("again", "touch", "/dev/shm/sick")
    wait_for(lambda: state_of(lab, "again")["restartCount"] == 2, 60, "the second restart")
    assert "CrashLoopBackOff" in lab.kubectl("events", "--for=pod/again")


def test_a_drain_kills_what_outlasts_its_grace_period(module_lab):
    lab = module_lab
    main = container("exec sleep infinity", lifecycle={"preStop": {"sleep": {"seconds": 1}}})
    apply(lab, workload("StatefulSet", "deaf", pod_spec(main, terminationGracePeriodSeconds=2)))
    lab.kubectl("rollout", "status", "statefulset/deaf", "--timeout=120s")
    node = lab.pods("app=deaf")[0].node
    lab.kubectl("drain", node, "--pod-selector=app=deaf", "--timeout=120s")
    wait_for(lambda: [pod for pod in lab.pods("app=deaf") if pod.is_ready and pod.node != node], 60)
    lab.kubectl("uncordon", node)
    assert "still ran at the end of the grace" in lab.kubectl("events", "--for=pod/deaf-0")


def test_an_ending_pod_is_still_probed_and_a_forced_deletion_kills_it(module_lab):
    lab = module_lab
    main = container(
        "exec memcached -t 1", ports=[{"name": "cache", "containerPort": 11211}],
        startupProbe={"tcpSocket": {"port": "cache"}, "periodSeconds": 1, "failureThreshold": 99},
        readinessProbe={"exec": {"command": ["test", "!", "-e", "/dev/shm/ending"]},
                        "periodSeconds": 1},
        lifecycle={"preStop": {"exec": {"command": ["sh", "-c", ">/dev/shm/ending; sleep 600"]}}})
    apply(lab, manifest("Pod", "slow", spec=pod_spec(main, terminationGracePeriodSeconds=600)))
    wait_ready(lab, "slow")
    with socket.create_connection((lab.get("pod", "slow")["status"]["podIP"], 11211), 60) as client:
        lab.kubectl("delete", "pod", "slow", "--wait=false")
        lab.kubectl("wait", "pod", "slow", "--for=condition=Ready=false", "--timeout=60s")
        client.sendall(b"mn\r\n")
        assert client.recv(10) == b"MN\r\n"
        lab.kubectl("delete", "pod", "slow", "--grace-period=0", "--force")
        assert client.recv(10) == b""


def test_helm_runs_hooks_and_tests_in_another_namespace(module_lab, tmp_path):
    lab = module_lab
    hook = manifest("Job", "hook", spec={"template": {"spec": pod_spec(
        container("twinringctl --version", image="example.test/twinring:1"),
        restartPolicy="OnFailure")}})
    check = manifest("Pod", "check", spec=pod_spec(
        container("redis-cli --version; exit {{ .Values.code }}", image="redis:7"),
        restartPolicy="Never", shareProcessNamespace=True))
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: small, version: 1.0.0}")
    (tmp_path / "templates").mkdir()
    for name, item in {"post-install": hook, "test": check}.items():
        item["metadata"]["annotations"] = {"helm.sh/hook": name}
        (tmp_path / f"templates/{name}.yaml").write_text(json.dumps(item))

    lab.helm("install", "small", tmp_path, "-n=other", "--create-namespace", "--wait",
             "--set=code=0")
    assert "twinringctl" in lab.logs("job/hook", namespace="other")
    assert "redis-cli" in lab.helm("test", "small", "-n=other", "--logs")
    lab.helm("upgrade", "small", tmp_path, "-n=other", "--set=code=1")
    with pytest.raises(LabError, match="(?i)failed"):
        lab.helm("test", "small", "-n=other")


def test_a_second_lab_names_what_it_cannot_run_and_leaves_nothing(module_lab, tmp_path):
    lab = Lab.start(tmp_path)
    try:
        apply(lab, manifest("Pod", "image", spec=pod_spec(container(IDLE, image="busybox"))),
              manifest("Pod", "field", spec=pod_spec(container(IDLE), activeDeadlineSeconds=900)),
              manifest("Pod", "well", spec=pod_spec(container(IDLE))))
        wait_ready(lab, "well")
        wait_for(lambda: "ErrImagePull" in str(state_of(lab, "image")), 30, "the image's error")
        wait_for(lambda: "spec.activeDeadlineSeconds" in lab.errors(), 30, "the field's error")
        assert "well" not in [pod.name for pod in module_lab.pods()]
        family = [str(lab.pid)]
        for pid in family:
            family += subprocess.run(["pgrep", "-P", pid], text=True,
                                     capture_output=True).stdout.split()
    finally:
        lab.stop()
    assert len(family) > 10
    assert not [pid for pid in family if Path("/proc", pid).exists()]
    assert str(tmp_path) not in Path("/proc/mounts").read_text()
