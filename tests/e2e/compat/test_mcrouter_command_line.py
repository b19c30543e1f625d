"""mcrouter's command line as people write it, its flavor files, and its files with statistics."""

import ctypes
import errno
import hashlib
import json
import os
import platform
import re
import shutil
import socket
import struct
import subprocess

import pytest

from harness import env
from harness.clients.wire import Raw
from harness.env import free_port, wait_for

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")
STORED = b"STORED\r\n"


@pytest.fixture(scope="module")
def server(module_world):
    return module_world.memcached(1)[0]


class Site:
    """A folder with the program under the name mcrouter, and a configuration."""

    def __init__(self, world, server):
        self.world, self.dir, self.port = world, world.dir, free_port()
        self.text = json.dumps({"pools": {"A": {"servers": [server.text]}}, "route": "PoolRoute|A"})
        self.file = self.dir / "config.json"
        self.file.write_text(self.text)
        (self.dir / "mcrouter").symlink_to(os.path.abspath(env.PROXY))
        self.argv = [self.dir / "mcrouter", "-a", self.dir, f"--config-dump-root={self.dir}",
                     f"--stats-root={self.dir}/run/stats"]

    def fill(self, arguments):
        return [a.format(port=self.port, file=self.file, dir=self.dir, text=self.text)
                for a in arguments]

    def start(self, *arguments):
        self.proxy = self.world.proxy(config_path=self.file, argv=self.argv + self.fill(arguments))
        self.client = self.world.add(Raw(("127.0.0.1", self.port)))
        assert self.client.mc_set(b"k", b"v") == STORED

    def option(self, name):
        return self.client.mc_get(b"__mcrouter__.options(%s)" % name.encode()).decode()

    def check(self, *arguments):
        done = subprocess.run([*self.argv, "--validate-config", *self.fill(arguments)],
                              capture_output=True, text=True, timeout=30, cwd=self.dir)
        return done.returncode, done.stderr

    def stats_file(self, name):
        return self.dir / "run/stats" / f"libmcrouter.{name}"


@pytest.fixture
def site(world, server):
    return Site(world, server)


USUAL = ("-p", "{port}", "--listen-addresses=127.0.0.1", "-f", "{file}")


@pytest.mark.parametrize("arguments", [
    pytest.param(["-p {port}", "--config-file={file}"], id="helm"),
    pytest.param(["-p", "{port}", "--config-file={file}", "--asynclog-disable", ""], id="operator"),
    pytest.param(["--port={port}", "--config-file={file}", "--route-prefix=/default/local/",
                  "--send-invalid-route-to-default"], id="daemonset"),
    pytest.param(["mcrouter", "--config-file={file}", "-p", "{port}"], id="name-twice"),
    pytest.param(["-f", "{file}", "-L", "{dir}/log", "-p", "{port}", "-r", "/././"], id="upstart"),
    pytest.param(["--port {port}", "--config file:{file}", "--asynclog-disable "], id="long"),
    pytest.param([" -p  {port} ", "-f {file}"], id="short"),
    pytest.param(["-p={port}", "--config-str {text}"], id="json"),
    pytest.param(["-p{port}", "--config=file:{file}", "--config-str=x", "-f", "y"], id="config"),
    pytest.param(["-p", "{port}", "-f", "{file}", "--num-proxies"], id="last-value-missing"),
])
def test_lines_that_people_write(site, arguments):
    site.start("--listen-addresses=127.0.0.1", *arguments)
    assert site.option("num_proxies") == "1"


def test_blanks_in_lists(site):
    second = free_port()
    site.start("-p", f" {{port}}, {second},,{{port}} ", "-f", "{file}",
               "--listen-addresses", "127.0.0.1 , 127.0.0.2,")
    assert sorted(site.proxy.ready["listeners"]) == sorted(
        f"127.0.0.{n}:{port}" for n in (1, 2) for port in (site.port, second))


def test_cpu_cores(site):
    cores = len(os.sched_getaffinity(0))
    site.start(*USUAL, "--num-proxies=%CPU_CORES%", "-t", "%CPU_CORES%000")
    assert f"serves with {cores} threads" in site.proxy.log()
    assert site.option("server_timeout_ms") == f"{cores}000"


def test_wrong_values_are_logged_and_the_default_stays(site):
    wrong = {"server-timeout": ("1s", "1000"), "num-proxies": ("", "1"),
             "timeouts-until-tko": ("-1", "3"), "enable-flush-cmd": ("maybe", "0"),
             "probe-timeout-max": ("99999999999", "60000")}
    site.start(*USUAL, "-L", "{dir}/log", "-R", "eqiad", "--ssl-port=", "--delete-policy=all",
               "--disable-tko-tracking=True", "--asynclog-disable=OFF",
               *(f"--{name}={value}" for name, (value, _) in wrong.items()))
    log = (site.dir / "log").read_text()
    for name, (value, default) in wrong.items():
        assert re.search(f"--{name} must be .*, not '{value}'", log), log
        assert site.option(name.replace("-", "_")) == default
    assert "--route-prefix must be" in log and site.option("default_route") == "/././"
    assert "--ssl-port must be" in log and "--delete-policy must be" in log
    assert (site.option("disable_tko_tracking"), site.option("asynclog_disable")) == ("1", "0")


@pytest.mark.parametrize("value", ["", "0", "1", "2147483647", "x y", "a\tb", "/*/*/", "x" * 5000],
                         ids=lambda v: v[:10])
def test_no_value_is_blamed_on_the_file(site, value):
    usage = subprocess.check_output([site.argv[0], "--help"], text=True, timeout=30)
    own_test = {"port", "listen-addresses", "unix-domain-sock", "ssl-port", "config",
                "config-file", "config-str", "metrics"}
    names = set(re.findall(r"--([a-z-]+)=[NT]", usage)) - own_test
    assert len(names) > 30
    status, said = site.check(*USUAL, *(f"--{name}={value}" for name in sorted(names)))
    assert status == 0, said


@pytest.mark.parametrize("arguments, named", [
    (["-f", "{file}"], "-p PORT"),
    (["-f", "{file}", "-p", "70000"], "--port must be"),
    (["-f", "{file}", "-p", "tcp://10.0.0.1:5000"], "--port must be"),
    ([*USUAL, "--listen-addresses=a b"], "--listen-addresses"),
    ([*USUAL, "--ssl-port=1"], "--pem-cert-path"),
    ([*USUAL, "--ssl-port={port}", "--pem-cert-path=a", "--pem-key-path=b"], "--ssl-port"),
    ([*USUAL, "--unix-domain-sock=/" + "x" * 200], "--unix-domain-sock"),
    ([*USUAL, "--metrics=nowhere"], "--metrics"),
])
def test_errors_name_the_option(site, arguments, named):
    status, said = site.check(*arguments)
    assert status == 3 and named in said and f"{site.file}:" not in said, said


def test_check_needs_no_socket(site):
    assert site.check("--listen-sock-fd=9", "-f", "{file}")[0] == 0
    site.file.write_text(site.text.replace("|A", "|B"))
    assert site.check("--listen-sock-fd=9", "-f", "{file}")[0] == 3


def test_relative_socket(site):
    site.start(*USUAL, "--unix-domain-sock", "a b.sock")
    with Raw(str(site.dir / "a b.sock")) as c:
        assert c.mc_get(b"k") == b"v"


@pytest.mark.parametrize("path", ["{dir}/absent/log", "{dir}"])
def test_log_that_cannot_be_written(site, path):
    site.start(*USUAL, "-L", path)
    assert re.search("--log-path .*standard error(.|\n)*serves with", site.proxy.log())


def forbid_ipv6():
    """A seccomp filter: socket(AF_INET6) fails, as in a kernel without IPv6."""
    load, jump_if_equal, give = 0x20, 0x15, 6
    steps = [(load, 0, 0, 0), (jump_if_equal, 0, 3, SOCKET_CALL[platform.machine()]),
             (load, 0, 0, 16), (jump_if_equal, 0, 1, socket.AF_INET6),
             (give, 0, 0, 0x50000 | errno.EAFNOSUPPORT), (give, 0, 0, 0x7fff0000)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *s) for s in steps))
    no_new_privileges, set_seccomp, libc = 38, 22, ctypes.CDLL(None)
    libc.prctl(no_new_privileges, 1, 0, 0, 0)
    assert libc.prctl(set_seccomp, 2, struct.pack("HP", len(steps), ctypes.addressof(code))) == 0


SOCKET_CALL = {"x86_64": 41, "aarch64": 198}


@pytest.mark.skipif(platform.machine() not in SOCKET_CALL, reason="unknown system calls")
@pytest.mark.parametrize("addresses, wanted", [
    ("", ":5000"), ("::", "0.0.0.0:5000"), ("::1,127.0.0.1", "127.0.0.1:5000")])
def test_kernel_without_ipv6(site, addresses, wanted):
    done = subprocess.run([*site.argv, "--validate-config", "-p5000", "-f", site.file,
                           f"--listen-addresses={addresses}"], preexec_fn=forbid_ipv6,
                          capture_output=True, text=True, timeout=30)
    assert done.returncode == 0 and f"listener {wanted} leads" in done.stderr, done.stderr


def test_flavor(site):
    site.file.write_text(site.text.replace('"A"', '"%service-name%-%router-name%"')
                         .replace("|A", "|shop-web"))
    (site.dir / "web.json").write_text("""// for all routers
        {"options": {"server_timeout_ms": 5001, "failures_until_tko": "7", "num_proxies": 3,
                     "probe_delay_max_ms": 70000, "miss_on_get_errors": false, "odd": 1,},}""")
    (site.dir / "web-standalone.json").write_text(json.dumps({
        "libmcrouter_options": {"config": f"file:{site.file}", "failures_until_tko": 8,
                                "default_route": "/a/b/", "probe_delay_initial_ms": [1]},
        "standalone_options": {"ports": site.port, "listen_addresses": "127.0.0.1"}}))
    site.start("--client-timeout", "100", "--proxy-threads=2", "web.json", "--service-name=shop")
    wanted = {"server_timeout_ms": "5001", "failures_until_tko": "8", "num_proxies": "2",
              "miss_on_get_errors": "0", "default_route": "/a/b/", "router_name": "web",
              "probe_delay_initial_ms": "10000"}
    assert {name: site.option(name) for name in wanted} == wanted
    assert "'odd' of the flavor is unknown" in site.proxy.log()
    assert "probe_delay_initial_ms is not a string" in site.proxy.log()
    assert site.stats_file("shop.web.stats").exists()


@pytest.mark.parametrize("text, wanted", [("{", "is ignored"), ("[]", "options is missing"),
                                          (None, "does not exist")])
def test_broken_flavor(site, text, wanted):
    if text:
        (site.dir / "web").write_text(text)
    status, said = site.check(*USUAL, "web")
    assert status == 0 and "flavor file web: " in said and wanted in said, said


def test_files_with_statistics(site):
    site.start(*USUAL, "--stats-logging-interval=20", "--reconfiguration-delay-ms=20")

    def read(suffix):
        path = site.stats_file(f"mcrouter.{site.port}.{suffix}")
        return json.loads(path.read_text()) if path.exists() else {}

    prefix = f"libmcrouter.mcrouter.{site.port}."
    wait_for(lambda: read("stats").get(prefix + "cmd_set_count") == 1, 5, "the count")
    # The proxy may have read that file's other figures before the `set`. Take the next file.
    site.stats_file(f"mcrouter.{site.port}.stats").unlink()
    stats = wait_for(lambda: read("stats"), 5, "the next file")
    assert all(k.startswith(prefix) and type(v) in (int, float) for k, v in stats.items())
    assert stats[prefix + "num_servers_up"] == 1 and stats[prefix + "cmd_set"] > 0
    assert read("startup_options")["pid"] == str(site.proxy.pid)
    assert read("startup_options")["server_timeout_ms"] == "1000"
    site.file.write_text(site.text + "\n")
    sources = {str(site.file): hashlib.md5(site.file.read_bytes()).hexdigest()}
    wait_for(lambda: read("config_sources_info") == sources, 5, "the new digest")
    site.proxy.pause()
    shutil.rmtree(site.dir / "run")
    site.proxy.resume()
    wait_for(lambda: read("stats") and read("startup_options"), 5, "the files to come back")


def test_statistics_switched_off_or_not_writable(site):
    site.start(*USUAL, "--stats-logging-interval=0")
    assert not (site.dir / "run").exists()
    site.port = free_port()
    site.start(*USUAL, "--stats-root={file}/stats")
    assert "(--stats-root): Not a directory" in site.proxy.log()
