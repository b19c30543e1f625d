"""Does for the pod of a manifest what a kubelet would. Needs root.

A pod has a network of its own. A container has its own process ids and mounts, a read-only root,
and the user of the manifest without capabilities. The programs of this build stand for the image.
"""

import contextlib
import os
import re
import shlex
import signal
import socket
import subprocess

import yaml

from .. import env
from ..clients.wire import Raw
from ..faults import netns
from .process import Process

MANIFESTS = env.ROOT / "deploy/kubernetes"
DOCKERFILE = (env.ROOT / "deploy/container/Dockerfile").read_text()
PROGRAMS = ("twinring-proxy", "twinring-agent", "twinringctl")
READ_ONLY = ("/", "/etc", "/run", "/var/lib", "/mnt")


def documents(name):
    """{kind: document} of a manifest."""
    return {doc["kind"]: doc for doc in yaml.safe_load_all((MANIFESTS / name).read_text())}


def image_names():
    """The other names that the Dockerfile gives the proxy."""
    loop = re.search(r"for name in ([\w ]+); do ln -s /usr/bin/twinring-proxy", DOCKERFILE)
    return loop[1].split()


def private_etc(folder):
    """A shell command: from here on, changes of /etc go to `folder`, and others do not see them."""
    folder.mkdir(parents=True)
    return (f"mount -t tmpfs none {folder} && mkdir -m 755 {folder}/upper {folder}/work && "
            f"mount -t overlay -o lowerdir=/etc,upperdir={folder}/upper,workdir={folder}/work "
            "none /etc")


def install_programs(folder):
    """Shell commands that put the programs where any user can run them."""
    return [f"touch {folder}/{p} && mount --bind {env.PROXY.parent / p} {folder}/{p}"
            for p in PROGRAMS]


def as_user(user, group):
    return ["setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups", "--no-new-privs",
            "--bounding-set=-all", "--inh-caps=-all", "--pdeathsig=KILL"]


class Container(Process):
    def __init__(self, pod, spec):
        self.pod, self.spec = pod, spec
        self.security = {**pod.spec["securityContext"], **spec["securityContext"]}
        self.variables = {v["name"]: v.get("value", pod.name) for v in spec.get("env", [])}
        self.variables.update(pod.variables)
        self.starts = 0
        super().__init__(pod.dir, spec["name"], [])

    def begin(self, command=None):
        command = [re.sub(r"\$\((\w+)\)", lambda m: self.variables[m[1]], word)
                   for word in command or self.spec["command"]]
        self.starts += 1
        steps = [private_etc(self.pod.dir / f"{self.name}{self.starts}"),
                 *(f"cp {path} /etc/" for path in self.pod.etc_files),
                 *(f"mount -t tmpfs -o mode=755 none {p}" for p in ("/run", "/var/lib", "/mnt")),
                 *install_programs("/mnt"),
                 *(f"ln -s twinring-proxy /mnt/{name}" for name in image_names())]
        for m in self.spec["volumeMounts"]:
            mode = "ro" if m.get("readOnly") else "rw"
            steps.append(f"mkdir -p {m['mountPath']} && "
                         f"mount --bind -o {mode} {self.pod.dir / m['name']} {m['mountPath']}")
        steps += ["cd /", *(f"mount -o remount,bind,ro {p}" for p in READ_ONLY),
                  "mount -t tmpfs -o ro none /tmp", "exec " + shlex.join(self._enter(command))]
        self.argv = [*self.pod.network.run, "unshare", "--mount", "--pid", "--fork", "--kill-child",
                     "--mount-proc", "sh", "-ec", "\n".join(steps)]
        return self.start()

    def _enter(self, command):
        return [*as_user(self.security["runAsUser"], self.security["runAsGroup"]), "env", "-i",
                "PATH=/mnt:/usr/bin:/bin", *(f"{k}={v}" for k, v in self.variables.items()),
                *command]

    @property
    def first_pid(self):
        with open(f"/proc/{self.pid}/task/{self.pid}/children", encoding="ascii") as children:
            return int(children.read())

    def signal(self, number):
        os.kill(self.first_pid, number)

    def execute(self, *command):
        """As kubectl exec."""
        return subprocess.run(["nsenter", f"--target={self.first_pid}", "--mount", "--net", "--pid",
                               *self._enter(command)], capture_output=True, text=True, check=False,
                              stdin=subprocess.DEVNULL, timeout=env.patience(60))

    def probe(self, kind):
        """True if the probe of this name succeeds."""
        get = self.spec[kind]["httpGet"]
        port = next(p["containerPort"] for p in self.spec["ports"] if p["name"] == get["port"])
        return self.pod.http_status(port, get["path"]) == 200

    def stop(self):
        if self.alive():
            self.kill()

    def kill(self):
        """Returns when the program has ended."""
        if self.alive():
            with contextlib.suppress(ValueError, OSError):
                self.signal(signal.SIGKILL)
                self.wait()
        super().kill()


class Pod:
    """`edit` gets the text of each file of the ConfigMap, and returns the text to use."""

    def __init__(self, world, manifest, edit=lambda text: text, variables=None, etc_files=()):
        docs = documents(manifest)
        self.name = world.name("twinring-")
        self.dir = world.dir / self.name
        self.spec = (docs.get("DaemonSet") or docs["Deployment"])["spec"]["template"]["spec"]
        self.variables, self.etc_files = variables or {}, etc_files
        self.network = world.add(netns.Namespace())
        self.world = world
        for volume in self.spec["volumes"]:
            folder = self.dir / volume["name"]
            folder.mkdir(parents=True)
            folder.chmod(0o777 if "emptyDir" in volume else 0o755)
            if "configMap" in volume:
                assert volume["configMap"]["name"] == docs["ConfigMap"]["metadata"]["name"]
                for name, text in docs["ConfigMap"]["data"].items():
                    (folder / name).write_text(edit(text))
                    (folder / name).chmod(0o644)
            if "secret" in volume:  # the kubelet lets the pod's fsGroup read it
                (folder / "digest").write_text("team:word")
                os.chown(folder / "digest", 0, self.spec["securityContext"]["fsGroup"])
                (folder / "digest").chmod(volume["secret"]["defaultMode"] | 0o440)
        self.containers = {c["name"]: world.add(Container(self, c)) for c in self.spec["containers"]
                           if "/twinring:" in c["image"]}
        self.proxy, self.agent = self.containers["proxy"], self.containers.get("agent")

    def reach(self, *addresses):
        """Let the pod reach these servers on the loopback of the test."""
        for address in addresses:
            self.world.add(netns.Window(self.network, address))
        return self

    def begin(self):
        for container in self.containers.values():
            container.begin()
        return self

    def wait_ready(self):
        for container in self.containers.values():
            for kind in {"livenessProbe", "readinessProbe"} & container.spec.keys():
                env.wait_for(lambda c=container, k=kind: c.probe(k), 30, f"{kind} of {self.name}")
        return self

    def connect(self, port, host="127.0.0.1"):
        conn = Raw.__new__(Raw)
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        conn.sock, conn.buf = self.network.inside(lambda: socket.socket(family)), bytearray()
        conn.sock.settimeout(env.patience(20))
        try:
            conn.sock.connect((host, port))
        except OSError:
            conn.close()
            raise
        return conn

    def http_status(self, port, path, host="127.0.0.1"):
        with self.connect(port, host) as c:
            pod_address = "[fd00:10:244::7]" if ":" in host else "10.244.0.7"
            c.send(f"GET {path} HTTP/1.1\r\nHost: {pod_address}:{port}\r\n\r\n".encode())
            return int(c.line().split()[1])

    def delete(self):
        """TERM for all containers at once. Returns their exit statuses."""
        for container in self.containers.values():
            container.signal(signal.SIGTERM)
        grace = self.spec["terminationGracePeriodSeconds"]
        return [container.wait(grace) for container in self.containers.values()]
