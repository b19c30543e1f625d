"""The fields of a pod that the lab accepts. It does not start a pod that has any other."""

from collections.abc import Iterator
from typing import Any

from .api import Json

# In these tables, a dict lists the fields of an object, or of each object in a list. A tuple lists
# the values that a field may have.
ANY = None


def _any(names: str) -> Json:
    return dict.fromkeys(names.split(), ANY)


ACTION: Json = {"exec": ANY, "tcpSocket": _any("port"),
                "httpGet": {**_any("path port httpHeaders"), "scheme": ("HTTP",)}}
PROBE = {**ACTION, **_any("initialDelaySeconds periodSeconds timeoutSeconds successThreshold "
                          "failureThreshold")}
HOOK = {**ACTION, "sleep": ANY}
SECURITY = {**_any("runAsUser runAsGroup runAsNonRoot"),
            "seccompProfile": {"type": ("RuntimeDefault", "Unconfined")}}
CONTAINER = {
    **_any("name image imagePullPolicy command args workingDir resources resizePolicy envFrom "
           "terminationMessagePath terminationMessagePolicy"),
    "restartPolicy": ("Always",),
    "ports": _any("name containerPort protocol"),
    "env": {**_any("name value"), "valueFrom": _any("fieldRef secretKeyRef configMapKeyRef")},
    "volumeMounts": _any("name mountPath readOnly subPath"),
    "readinessProbe": PROBE, "livenessProbe": PROBE, "startupProbe": PROBE,
    "lifecycle": {"postStart": HOOK, "preStop": HOOK},
    "securityContext": {
        **SECURITY, **_any("readOnlyRootFilesystem allowPrivilegeEscalation"),
        "privileged": (False,), "capabilities": {"drop": (["ALL"],)}},
}
DOWNWARD = {"defaultMode": ANY, "items": _any("path mode fieldRef")}
VOLUME = {
    **_any("name configMap secret emptyDir persistentVolumeClaim"), "downwardAPI": DOWNWARD,
    "projected": {"defaultMode": ANY, "sources": {
        **_any("configMap secret serviceAccountToken"), "downwardAPI": DOWNWARD}},
}
POD = {
    # The control plane acts on these.
    **_any("nodeName nodeSelector affinity tolerations topologySpreadConstraints schedulerName "
           "priority priorityClassName preemptionPolicy serviceAccount serviceAccountName "
           "automountServiceAccountToken os"),
    **_any("restartPolicy terminationGracePeriodSeconds hostname subdomain enableServiceLinks "
           "shareProcessNamespace imagePullSecrets"),
    "dnsPolicy": ("ClusterFirst",), "dnsConfig": _any("options"),
    "securityContext": {**SECURITY,
                        **_any("fsGroup fsGroupChangePolicy supplementalGroups sysctls")},
    "containers": CONTAINER, "initContainers": CONTAINER, "volumes": VOLUME,
}


def unknown_fields(value: Any, known: Any = POD, path: str = "spec") -> Iterator[str]:
    if isinstance(known, tuple):
        if value not in known:
            yield f"{path}={value}"
    elif known is not ANY and isinstance(value, list):
        for index, item in enumerate(value):
            yield from unknown_fields(item, known, f"{path}[{index}]")
    elif known is not ANY:
        for name, item in value.items():
            if name in known:
                yield from unknown_fields(item, known[name], f"{path}.{name}")
            else:
                yield f"{path}.{name}"
