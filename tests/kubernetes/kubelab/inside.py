"""The lab's main program. Lab.start() runs it in new network, mount and process namespaces."""

import logging
import os
import socket
import sys
import threading
from pathlib import Path

from harness.env import wait_for

from . import control_plane, linux, network, storage, streams
from .api import background
from .kubelet import Kubelet
from .services import Services
from .settings import Settings, errors_file, node_network_file, ready_file


def _set_up_logs(folder: Path) -> None:
    errors = logging.FileHandler(errors_file(folder), delay=True)
    errors.setLevel(logging.ERROR)
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s",
                        handlers=[logging.StreamHandler(), errors])
    threading.excepthook = lambda failure: logging.error("a thread of the lab failed",
                                                         exc_info=failure.exc_value)


def _set_up_network(folder: Path) -> None:
    network.make_bridge()
    (folder / "resolv.conf").write_text(network.resolv_conf("default", {}))
    linux.bind(folder / "resolv.conf", Path("/etc/resolv.conf"))
    for node in network.NODES:
        clients = network.Sandbox(node, node, {})
        linux.bind(Path(f"/proc/{clients.pid}/ns/net"), node_network_file(folder, node))


def main(settings: Settings) -> None:
    os.umask(0o022)
    _set_up_logs(settings.folder)
    _set_up_network(settings.folder)
    api = control_plane.start(settings)
    default = "/api/v1/namespaces/default"
    wait_for(lambda: api.call("PATCH", default, {"metadata": {"labels": {
        f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}}}),
        30, "the default namespace")
    Services(api)
    storage.provide(api, settings.folder / "volumes")
    background(streams.serve, Kubelet(api, settings), settings.folder)
    for path in ("serviceaccounts/default", "configmaps/kube-root-ca.crt"):
        wait_for(lambda: api.find(f"{default}/{path}"), 60, "the controllers")
    wait_for(lambda: socket.gethostbyname("kubernetes.default.svc.cluster.local."), 60, "CoreDNS")
    ready_file(settings.folder).touch()
    threading.Event().wait()


if __name__ == "__main__":
    main(Settings(Path(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3]), int(sys.argv[4])))
