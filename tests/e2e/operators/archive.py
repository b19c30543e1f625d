"""The programs of `make archive`, in a root that has nothing else: make check-archive.

The shell and the servers stay outside. Each program starts through a script that changes its root.
"""

import http.server
import json
import os
import queue
import shlex
import shutil
import ssl
import subprocess
import tarfile
import threading
from pathlib import Path

import pytest

from harness import env
from harness.checkers import page
from harness.clients.tls import Certificates, tls_redis
from harness.clients.wire import Raw
from harness.env import free_port, wait_for
from harness.faults.mounts import Mounts
from harness.processes.process import Process
from harness.processes.zookeeper import Ensemble

PROGRAMS = ["twinring-proxy", "twinring-agent", "twinringctl"]
NAMES = ["nutcracker", "mcrouter", "dynomite"]


class Root:
    """It has the archive in /opt/twinring, /etc/hosts, and the test's folder."""

    def __init__(self, world):
        self.world, self.path, self.scripts = world, world.dir / "root", world.dir / "scripts"
        self.work = world.dir / "work"
        archive = max((env.ROOT / "build/archive").glob("*.tar.gz"), key=os.path.getmtime)
        with tarfile.open(archive) as packed:
            packed.extractall(self.path / "opt")
        self.top = next((self.path / "opt").iterdir()).rename(self.path / "opt/twinring")
        self.put("/etc/hosts", "127.0.0.1 localhost\n")
        inner = Path(f"{self.path}{self.work}")
        for folder in (inner, self.work, self.scripts):
            folder.mkdir(parents=True)
        enter = (f"mount --bind {self.work} {inner} && "
                 f'exec unshare --root={self.path} --wd="$PWD" "$@"')
        for name in PROGRAMS + NAMES:
            (self.scripts / name).write_text(
                f'#!/bin/sh\nexec unshare --mount sh -c {shlex.quote(enter)} - '
                f'/opt/twinring/bin/{name} "$@"\n')
            (self.scripts / name).chmod(0o755)

    def put(self, path, text):
        file = self.path / path[1:]
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def argv(self, name, *words):
        return ["env", "-u", "SSL_CERT_FILE", "-u", "SSL_CERT_DIR", "-C", self.work,
                self.scripts / name, *map(str, words)]

    def run(self, name, *words):
        done = subprocess.run(self.argv(name, *words), capture_output=True, text=True, timeout=120)
        assert done.returncode == 0, done
        return done.stdout + done.stderr

    def start(self, name, *words):
        process = self.world.add(Process(self.world.dir, self.world.name(name),
                                         self.argv(name, *words)))
        process.start()
        return process


@pytest.fixture
def root(own_network, world):
    return Root(world)


def test_it_has_all_names_the_units_the_samples_and_the_licences(root):
    for name in PROGRAMS + NAMES:
        assert "0." in root.run(name, "--version")
    for path in ("lib/systemd/system/twinring-proxy.service", "README.md",
                 "share/doc/twinring/samples/nutcracker.yml", "share/doc/twinring/LICENSE"):
        assert (root.top / path).stat().st_size > 0
    licences = root.top / "share/doc/twinring/licences"
    _, packages, libgcc = (licences / "README").read_text().split("\n\n")
    assert "GCC Runtime Library Exception" in libgcc
    listed = {line.split()[0] for line in packages.splitlines()}
    assert listed >= set("curl glibc jansson libbsd libevent libyaml openssl uthash xxhash zlib "
                         "zookeeper".split())
    assert all((licences / name).stat().st_size > 500 for name in listed | {"LGPL-2.1"})
    assert (licences / "zookeeper.NOTICE").read_text().startswith("Apache ZooKeeper\nCopyright")


def test_the_manuals_command_installs_it_over_a_running_proxy(root, world):
    manual = (root.top / "doc/reference/install.md").read_text()
    command = manual.partition("```sh\n")[2].splitlines()[0]
    mounts = Mounts(disks=[("/usr/local", "200m"), ("/etc/logrotate.d", "1m")])
    try:
        def install():
            subprocess.run([*mounts.run, "env", "-C", root.top, "sh", "-ec", command], check=True)
        os.mkdir(mounts.path("/usr/local/bin"))
        install()
        port = free_port()
        proxy = world.add(Process(world.dir, "proxy", [
            *mounts.run, "/usr/local/bin/twinring-proxy", "--protocol=memcached",
            f"--servers={world.memcached(1)[0].text}", f"--listen=127.0.0.1:{port}"]))
        proxy.start()
        client = wait_for(lambda: world.add(Raw(("127.0.0.1", port))), 30, "the proxy")
        install()
        assert os.readlink(f"/proc/{proxy.popen.pid}/exe").endswith(" (deleted)")
        assert client.mc_set(b"k", b"v") == b"STORED\r\n"
    finally:
        mounts.close()


def test_the_five_minutes_of_the_readme(root, world):
    text = (root.top / "README.md").read_text().partition("\n## Five minutes\n")[2]
    blocks = page.blocks_of(text.partition("\n## ")[0])
    assert len(blocks) > 5
    own_processes = ["unshare", "--pid", "--mount", "--fork", "--kill-child", "--mount-proc"]
    shell = world.add(page.Shell(world.dir, "reader", own_processes, {
        "PATH": f"{root.scripts}:{os.environ['PATH']}", "TMPDIR": str(root.work)})).begin()
    page.follow_on({None: [shell]}, blocks, {}, env.scaled(60))


def serve_webhook(pair):
    """Returns its port, and a queue of the events."""
    events = queue.Queue()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            events.put(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*pair)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_port, events


@pytest.mark.parametrize("bundle", ["/etc/ssl/certs/ca-certificates.crt",
                                    "/etc/pki/tls/certs/ca-bundle.crt"])
def test_dns_tls_zookeeper_and_a_webhook(root, world, bundle):
    """The host's files name libraries, which the programs must not try to load."""
    world.add(Process(world.dir, "dnsmasq", [
        shutil.which("dnsmasq", path=f"{os.environ['PATH']}:/usr/sbin"), "--no-daemon",
        "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--listen-address=127.0.0.1",
        "--bind-interfaces", "--local=/test/",
        "--host-record=redis.test,hook.test,zookeeper.test,127.0.0.1"])).start()
    root.put("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    root.put("/etc/nsswitch.conf", "passwd: sss\nhosts: resolve [UNAVAIL=return]\n")
    root.put("/usr/lib/ssl/openssl.cnf", "openssl_conf = a\n[a]\nproviders = b\n[b]\nfips = c\n"
                                         "[c]\nactivate = 1\n")
    certificates = Certificates(world.dir / "authority")
    root.put(bundle, Path(certificates.ca).read_text())
    pair = certificates.make("server", "DNS:redis.test,DNS:hook.test")
    [redis], [address] = tls_redis(world, pair, certificates)
    hook, events = serve_webhook(pair)
    zookeeper = world.add(Ensemble(world.dir, "zk")).launch().servers[0]
    source, port = f"zk:zookeeper.test:{zookeeper.port}/twinring", free_port()
    for name, doc in {
            "agent.yml": {"source": source, "webhooks": [{"url": f"https://hook.test:{hook}/"}]},
            "proxy.yml": {"proxy": {"control": "proxy.sock"},
                          "listeners": [{"listen": f"127.0.0.1:{port}", "pool": "p"}]},
            "p.yml": {"protocol": "redis", "mode": "storage", "tls": {"ca": "system"},
                      "servers": [address.replace("localhost", "redis.test")]}}.items():
        (root.work / name).write_text(json.dumps(doc))
    root.run("twinringctl", "-s", source, "init")
    root.start("twinring-agent", "-c", "agent.yml", "--run-dir", root.work, "--state-dir",
               root.work, "--id", "web1")
    root.start("twinring-proxy", "-c", "proxy.yml")
    root.run("twinringctl", "-s", source, "pool", "add", "p", "--from", "p.yml")
    c = wait_for(lambda: world.add(Raw(("127.0.0.1", port))), 30, "the proxy")
    wait_for(lambda: c.resp("SET", "k", "v") == b"+OK\r\n", 30, "a write")
    assert redis.call("GET", "k") == b"$1\r\nv\r\n"
    wait_for(lambda: events.get(timeout=env.patience(30))["event"] == "applied", 60, "the webhook")
    wait_for(lambda: "p  OK" in root.run("twinringctl", "-s", source, "status"), 30, "the status")
