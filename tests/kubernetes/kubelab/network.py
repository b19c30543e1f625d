"""The lab's addresses, its bridge, and the network namespaces on that bridge."""

import ipaddress
import itertools
import socket
import subprocess
from pathlib import Path

from . import linux

BRIDGE = "pods"
GATEWAY = "10.244.0.1"
SERVICE_RANGE = "10.96.0.0/16"
DNS = "10.96.0.10"
# The rules of a Service tell a client's node by its address.
NODES = {f"node-{n}": ipaddress.ip_network(f"10.244.{64 * n}.0/18") for n in (1, 2, 3)}

_hosts = {node: itertools.count(2) for node in NODES}


def node_address(node: str) -> str:
    return str(NODES[node][1])


def resolv_conf(namespace: str, options: dict[str, str | None]) -> str:
    words = [name if value is None else f"{name}:{value}"
             for name, value in ({"ndots": "5"} | options).items()]
    return (f"search {namespace}.svc.cluster.local svc.cluster.local cluster.local\n"
            f"nameserver {DNS}\noptions {' '.join(words)}\n")


def _ip(*commands: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def _sysctl(name: str, value: int) -> None:
    Path("/proc/sys/net", name).write_text(str(value))


def make_bridge() -> None:
    # Without an address of its own, a bridge takes that of a port, and changes it with the ports.
    _ip("link set lo up", f"address add {DNS}/32 dev lo",
        f"link add {BRIDGE} address 02:00:00:00:00:01 type bridge",
        f"address add {GATEWAY}/16 dev {BRIDGE}",
        *(f"address add {node_address(node)}/32 dev {BRIDGE}" for node in NODES),
        f"link set {BRIDGE} up promisc on", f"route add {SERVICE_RANGE} dev {BRIDGE}")
    _sysctl("ipv4/ip_forward", 1)
    _sysctl("bridge/bridge-nf-call-iptables", 1)  # replies from a Service's pod cross the bridge
    for interface in ("all", BRIDGE):
        _sysctl(f"ipv4/conf/{interface}/send_redirects", 0)


class Sandbox:
    """The namespaces of a pod, with an address that no pod had before. An idle process holds them,
    and is process 1 for containers that share their processes."""

    def __init__(self, node: str, hostname: str, sysctls: dict[str, int]) -> None:
        address = NODES[node][next(_hosts[node])]
        self.address = str(address)
        self.port = f"veth{int(address):x}"

        def hold() -> subprocess.Popen[bytes]:
            linux.unshare("net", "uts", "ipc", "pid")
            socket.sethostname(hostname)
            return subprocess.Popen(["env", "--ignore-signal=CHLD", "sleep", "infinity"])

        def configure() -> None:
            linux.join(self.pid, "net")
            _ip("link set lo up", f"address add {address}/16 dev eth0", "link set eth0 up",
                f"route add default via {GATEWAY}")
            _sysctl("ipv4/ip_unprivileged_port_start", 0)  # as containerd does
            for name, value in sysctls.items():
                _sysctl(name.removeprefix("net.").replace(".", "/"), value)

        self.holder = linux.in_thread(hold)
        self.pid = self.holder.pid
        _ip(f"link add {self.port} type veth peer name eth0 netns {self.pid}",
            f"link set {self.port} master {BRIDGE} up",
            f"link set {self.port} type bridge_slave hairpin on")
        linux.in_thread(configure)

    def close(self) -> None:
        _ip(f"link delete {self.port}")
        self.holder.kill()
        self.holder.wait()
