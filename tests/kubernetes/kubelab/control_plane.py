"""Starts the real programs: etcd, the API server, the controllers, the scheduler and CoreDNS."""

import json
import logging
import secrets
import subprocess
from pathlib import Path

from harness.env import wait_for

from .api import PORT, Api, background
from .network import DNS, GATEWAY, SERVICE_RANGE
from .settings import Settings

CERTIFICATE, KEY = "pki/apiserver.crt", "pki/apiserver.key"
# The first block is kubeadm's. The second stands for the name servers outside the cluster.
COREFILE = """\
cluster.local in-addr.arpa ip6.arpa {{
    bind {address}
    errors
    kubernetes cluster.local in-addr.arpa ip6.arpa {{
        kubeconfig kubeconfig lab
        pods insecure
        ttl {ttl}
    }}
    cache {ttl}
    loadbalance
}}
. {{
    bind {address}
    template ANY ANY {{
        rcode NXDOMAIN
    }}
}}
"""


def _start(settings: Settings, name: str, *arguments: str) -> None:
    with open(settings.folder / f"{name}.log", "wb") as log:
        process = subprocess.Popen([settings.programs / name, *arguments], cwd=settings.folder,
                                   stdout=log, stderr=log)
    background(lambda: logging.error("%s ended with %d: see %s", name, process.wait(), log.name))


def _write_credentials(folder: Path, token: str) -> None:
    subprocess.run(["openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out",
                    folder / "accounts.key"], check=True)
    (folder / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    (folder / "kubeconfig").touch(0o600)
    (folder / "kubeconfig").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "lab",
        "clusters": [{"name": "lab", "cluster": {
            "server": f"https://{GATEWAY}:{PORT}",
            "certificate-authority": str(folder / CERTIFICATE)}}],
        "users": [{"name": "admin", "user": {"token": token}}],
        "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "admin"}}]}))


def start(settings: Settings) -> Api:
    folder, token = settings.folder, secrets.token_hex(16)
    _write_credentials(folder, token)
    _start(settings, "etcd", "--data-dir=etcd", "--unsafe-no-fsync")
    _start(settings, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir=pki",
           f"--bind-address={GATEWAY}", f"--advertise-address={GATEWAY}", f"--secure-port={PORT}",
           "--token-auth-file=tokens", "--authorization-mode=RBAC",
           "--service-account-key-file=accounts.key",
           "--service-account-signing-key-file=accounts.key",
           "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
           f"--service-cluster-ip-range={SERVICE_RANGE}",
           "--kubelet-preferred-address-types=InternalIP",
           # The nodes send no heartbeats, so nothing may taint them.
           "--disable-admission-plugins=TaintNodesByCondition",
           # `kubectl exec` then reaches the kubelet as a WebSocket, and not as SPDY.
           "--feature-gates=TranslateStreamCloseWebsocketRequests=false")

    def connect() -> Api:
        api = Api(folder / CERTIFICATE, token)
        api.open("GET", "/readyz").close()
        return api

    api = wait_for(connect, 60, "the API server")
    common = ("--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false")
    _start(settings, "kube-controller-manager", *common, f"--root-ca-file={CERTIFICATE}",
           "--controllers=*,-node-lifecycle-controller",
           f"--flex-volume-plugin-dir={folder}/volume-plugins")
    _start(settings, "kube-scheduler", *common)
    (folder / "Corefile").write_text(COREFILE.format(address=DNS, ttl=settings.dns_ttl))
    _start(settings, "coredns", "-conf", "Corefile")
    return api
