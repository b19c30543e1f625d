"""The drop-in promise: called as nutcracker, with nutcracker's command line and file, the proxy
behaves as that program does (and better where the original has documented bugs)."""

import os
import re
import signal
import stat
import subprocess
import time
from pathlib import Path

import pytest

from harness import env
from harness.checkers.checker import by_server, present
from harness.clients.wire import Raw
from harness.env import free_port, program, wait_for
from harness.faults import mounts
from harness.processes.proxy import Proxy, pool
from harness.processes.servers import nutcracker_yaml, read_stats

CORPUS = env.ROOT / "tests/data/nutcracker_yml"


@pytest.fixture
def as_nutcracker(world):
    """Path of a link to the proxy that is called nutcracker."""
    link = world.dir / "bin" / "nutcracker"
    link.parent.mkdir()
    link.symlink_to(env.PROXY)
    return link


def run(argv, **kw):
    return subprocess.run([str(a) for a in argv], capture_output=True, text=True, timeout=30, **kw)


def write(world, pools, name="nutcracker.yml"):
    path = world.dir / name
    path.write_text(nutcracker_yaml(pools))
    return path


def simple(servers, redis=False, **options):
    """One pool, with the address it listens on."""
    port = free_port()
    return ("127.0.0.1", port), {"alpha": {
        "listen": f"127.0.0.1:{port}", "redis": redis, **options,
        "servers": [f"{s.text}:1 s{i}" for i, s in enumerate(servers)]}}


class Daemon:
    """A process that has left us: known by its pid file, stopped by its pid."""

    def __init__(self, pid_file):
        self.pid_file = Path(pid_file)
        self.pid = None

    def wait_pid(self):
        def read():
            text = self.pid_file.read_text().strip() if self.pid_file.exists() else ""
            return int(text) if text else None
        self.pid = wait_for(read, 10, "the pid file")
        return self.pid

    def alive(self):
        try:
            return Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
        except FileNotFoundError:
            return False

    def stop(self):
        if self.pid and self.alive():
            os.kill(self.pid, signal.SIGKILL)


def start_as(world, exe, file, addr, *options, stats=None):
    """The proxy, called as nutcracker, in the foreground."""
    return world.proxy(config_path=file, ready_at=[addr], argv=[
        exe, "-c", file, "-s", stats or free_port(), "-a", "127.0.0.1", "-i", "100", *options])


# --- command line ---------------------------------------------------------------------------------

def test_help_version_describe(as_nutcracker):
    theirs = program("nutcracker")
    for flag in ("-h", "--help", "-V", "--version", "-D", "--describe-stats"):
        a, b = run([theirs, flag]), run([as_nutcracker, flag])
        assert a.returncode == b.returncode == 0, (flag, b)
        assert bool(a.stdout) == bool(b.stdout) and bool(a.stderr) == bool(b.stderr), (flag, b)
    listed = run([as_nutcracker, "-h"]).stderr
    for letter in "hVtdDvocsaipm":
        assert f"-{letter}, --" in listed
    assert "This is nutcracker-0.5.0" in run([as_nutcracker, "-V"]).stderr
    names = re.findall(r"^  (\w+) ", run([theirs, "-D"]).stderr, re.M)
    ours = run([as_nutcracker, "-D"]).stderr
    assert len(names) > 15 and all(n in ours for n in names)


def test_bad_options(as_nutcracker, world):
    """The same exit code as the original, and a reason."""
    file = write(world, simple([])[1] | {"alpha": {"listen": "127.0.0.1:1", "servers":
                                                   ["127.0.0.1:2:1"]}})
    for options in (["-x"], ["--nope"], ["-v", "12"], ["-v", "abc"], ["-v", "-1"], ["-m", "1"],
                    ["-m", "x"], ["-m", "99999999"], ["-s", "0"], ["-s", "99999"], ["-s", "x"],
                    ["-i", "0"], ["-i", "x"], ["-c"], ["-o"], ["-p"],
                    ["-m", "512"], ["-m", "16777216"], ["-v", "0"], ["-v", "11"], ["-s", "65535"]):
        a = run([program("nutcracker"), "-t", "-c", file, *options])
        b = run([as_nutcracker, "-t", "-c", file, *options])
        assert a.returncode == b.returncode, (options, a, b)
        if b.returncode:
            assert b.stderr.strip(), options


def test_test_conf(as_nutcracker, world):
    """-t prints what the original prints; and when it refuses, the reason, which the original
    does not."""
    good = write(world, simple([])[1] | {"alpha": {"listen": "127.0.0.1:1", "servers":
                                                   ["127.0.0.1:2:1"]}})
    a, b = (run([p, "-t", "-c", good]) for p in (program("nutcracker"), as_nutcracker))
    assert (a.returncode, a.stderr) == (b.returncode, b.stderr) == (
        0, f"nutcracker: configuration file '{good}' syntax is ok\n")
    bad = world.dir / "bad.yml"
    bad.write_text(good.read_text() + "  hash: no_such_hash\n")
    b = run([as_nutcracker, "-t", "-c", bad])
    assert b.returncode == 1 and "syntax is invalid" in b.stderr
    assert re.search(r"bad\.yml:\d+:\d+", b.stderr) and "no_such_hash" in b.stderr
    assert run([as_nutcracker, "-t", "-c", world.dir / "missing.yml"]).returncode == 1


@pytest.mark.parametrize("folder,theirs,ours", [("accept", 0, 0), ("refuse", 1, 1),
                                                ("lenient", 1, 0), ("strict", 0, 1)])
def test_corpus_of_files(as_nutcracker, world, folder, theirs, ours):
    """Every file of the corpus: nutcracker's live verdict and ours. `lenient` are files that only
    we accept, `strict` those that only we refuse, each for a reason written in it."""
    files = sorted((CORPUS / folder).glob("*.yml"))
    assert files
    wrong = []
    for f in files:
        a = run([program("nutcracker"), "-t", "-c", f], cwd=world.dir).returncode
        b = run([as_nutcracker, "-t", "-c", f], cwd=world.dir)
        if (a != 0, b.returncode != 0) != (theirs != 0, ours != 0):
            wrong.append(f"{f.name}: nutcracker {a}, ours {b.returncode} {b.stderr.strip()[:200]}")
        if b.returncode not in (0, 1):
            wrong.append(f"{f.name}: exit {b.returncode}")
    assert not wrong, "\n".join(wrong)


# --- life -----------------------------------------------------------------------------------------

@pytest.mark.parametrize("words, mode", [("", 0o777), (" 0660", 0o660)])
def test_a_daemons_unix_socket_has_nutcrackers_mode(as_nutcracker, world, words, mode):
    _, pools = simple(world.memcached(1))
    for number, binary in enumerate((program("nutcracker"), as_nutcracker)):
        path, daemon = world.dir / f"{number}.sock", world.add(Daemon(world.dir / f"{number}.pid"))
        pools["alpha"]["listen"] = f"{path}{words}"
        run([binary, "-d", "-c", write(world, pools), "-p", daemon.pid_file, "-o", os.devnull,
             "-s", free_port(), "-a", "127.0.0.1"], umask=0o022)
        daemon.wait_pid()
        wait_for(lambda path=path: stat.S_IMODE(path.stat().st_mode) == mode, 10, "the mode")


@pytest.mark.skipif(not mounts.available(), reason="needs a mount namespace")
def test_a_daemon_with_debians_file_has_debians_pid_file_and_log(as_nutcracker, world):
    _, pools = simple(world.memcached(1))
    write(world, pools)
    for folder in ("run", "log"):
        (world.dir / folder / "nutcracker").mkdir(parents=True)
    daemon = world.add(Daemon(world.dir / "run/nutcracker/nutcracker.pid"))
    script = ("mount --bind . /etc/nutcracker && mount --bind run /run && "
              'mount --bind log /var/log && exec "$@"')
    done = run(["unshare", "-m", "sh", "-c", script, "sh", as_nutcracker, "-d", "-s", free_port(),
                "-a", "127.0.0.1"], cwd=world.dir)
    assert done.returncode == 0, done.stderr
    daemon.wait_pid()
    assert (world.dir / "log/nutcracker/nutcracker.log").read_text()


def test_daemon_pid_file_log_and_signals(as_nutcracker, world):
    """-d -p -o -v -s -a -i; TTIN, TTOU, HUP, USR1, USR2; TERM drains and exits, the pid file goes."""
    addr, pools = simple(world.memcached(2))
    file = write(world, pools)
    log, pid_file, stats = world.dir / "n.log", world.dir / "n.pid", free_port()
    d = world.add(Daemon(pid_file))
    r = run([as_nutcracker, "-d", "-c", file, "-p", pid_file, "-o", log, "-v", "6", "-s", stats,
             "-a", "127.0.0.1", "-i", "100"])
    assert r.returncode == 0, r.stderr
    pid = d.wait_pid()
    wait_for(lambda: Raw(addr).close() is None, 10, "the daemon to listen")
    assert os.getsid(pid) == pid or os.getsid(pid) != os.getsid(0), "not in a session of its own"
    assert log.exists()
    with Raw(addr) as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
        for number in (signal.SIGTTIN, signal.SIGTTIN, signal.SIGTTOU, signal.SIGUSR1, signal.SIGPIPE):
            os.kill(pid, number)
        assert c.mc_get(b"k") == b"v"
        moved = world.dir / "n.log.1"
        log.rename(moved)
        os.kill(pid, signal.SIGHUP)
        wait_for(log.exists, 10, "the log file to be opened again")
        assert c.mc_get(b"k") == b"v"
        wait_for(lambda: read_stats(("127.0.0.1", stats))["alpha"]["client_connections"] == 1, 5,
                 "the connection that saw it listen to be gone")
    os.kill(pid, signal.SIGUSR2)
    wait_for(lambda: not d.alive(), 20, "a new process to take over")
    wait_for(lambda: pid_file.read_text().strip() not in ("", str(pid)), 10, "its pid file")
    d.wait_pid()
    with Raw(addr) as c:
        assert c.mc_get(b"k") == b"v"
    os.kill(d.pid, signal.SIGTERM)
    wait_for(lambda: not d.alive(), 15, "TERM to end it")
    assert not pid_file.exists(), "the pid file was left behind"


def test_hup_leaves_an_edited_file_to_usr2(as_nutcracker, world):
    """Debian's logrotate rule sends HUP every night."""
    old, new = world.memcached(2)
    addr, pools = simple([old])
    file, log, pid_file = write(world, pools), world.dir / "n.log", world.dir / "n.pid"
    daemon = world.add(Daemon(pid_file))
    assert run([as_nutcracker, "-d", "-c", file, "-p", pid_file, "-o", log, "-s", free_port(),
                "-a", "127.0.0.1"]).returncode == 0
    pid = daemon.wait_pid()
    with Raw(addr) as c:
        assert c.mc_set(b"k", b"old") == b"STORED\r\n"
        with new.raw() as direct:
            assert direct.mc_set(b"k", b"new") == b"STORED\r\n"
        write(world, {"alpha": {**pools["alpha"], "servers": [f"{new.text}:1 s0"]}})
        for _ in range(2):  # the proxy takes the second HUP only when it has finished the first
            log.unlink()
            os.kill(pid, signal.SIGHUP)
            wait_for(log.exists, 10, "the log file to be opened again")
        assert {c.mc_get(b"k") for _ in range(100)} == {b"old"}
        os.kill(pid, signal.SIGUSR2)
        wait_for(lambda: pid_file.read_text().strip() not in ("", str(pid)), 20, "a new process")
        daemon.wait_pid()
        assert c.mc_get(b"k") == b"new"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_term_and_int_exit_0(as_nutcracker, world, number):
    """twemproxy's INT exits 1 at once and TERM kills it; ours drain and exit 0."""
    addr, pools = simple(world.memcached(1))
    p = start_as(world, as_nutcracker, write(world, pools), addr)
    with Raw(addr) as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
        p.signal(number)
        assert p.wait(15) == 0
        c.to_eof()


def test_verbosity_by_signals(as_nutcracker, world):
    """TTIN up, TTOU down: at the top a request leaves lines in the log, at 0 nothing does."""
    addr, pools = simple(world.memcached(1))
    log = world.dir / "v.log"
    p = start_as(world, as_nutcracker, write(world, pools), addr, "-o", log, "-v", "5")

    def tell(number):
        """Signals of one kind merge: until this one is taken, no other."""
        p.signal(number)
        wait_for(lambda: not p.has_pending(number), 5, f"{number.name} to be taken")

    def lines_of_a_refused_request():
        before = len(log.read_bytes())
        with Raw(addr) as c:
            c.send(b"no-such-command\r\n").line()
        time.sleep(0.2)  # the log is written by another thread
        return log.read_bytes()[before:]
    for _ in range(6):
        tell(signal.SIGTTIN)
    assert wait_for(lines_of_a_refused_request, 5, "a line in the log")
    # Each signal logs the new level. Of more than ten such lines in a second, the rest would be
    # suppressed, and their count would be logged later.
    time.sleep(1)
    for _ in range(14):  # 11 are enough: it is at the bottom when it takes the last one
        tell(signal.SIGTTOU)
    assert not lines_of_a_refused_request()


def test_busy_port_and_bad_file_exit_1(as_nutcracker, world):
    addr, pools = simple(world.memcached(1))
    file = write(world, pools)
    start_as(world, as_nutcracker, file, addr)
    r = run([as_nutcracker, "-c", file, "-s", free_port(), "-a", "127.0.0.1"])
    assert r.returncode == 1 and str(addr[1]) in r.stderr
    r = run([as_nutcracker, "-c", world.dir / "none.yml"])
    assert r.returncode == 1 and "none.yml" in r.stderr


# --- statistics -----------------------------------------------------------------------------------

def shape(value):
    """Names and types, recursively."""
    if isinstance(value, dict):
        return {k: shape(v) for k, v in value.items()}
    return type(value).__name__


def contains(ours, theirs, path=""):
    """Everything in `theirs` that `ours` lacks or has otherwise."""
    out = []
    for k, v in theirs.items():
        if k not in ours:
            out.append(f"{path}.{k} is missing")
        elif isinstance(v, dict):
            out += contains(ours[k], v, f"{path}.{k}") if isinstance(ours[k], dict) else \
                [f"{path}.{k} is no object"]
        elif ours[k] != v:
            out.append(f"{path}.{k} is {ours[k]}, not {v}")
    return out


@pytest.mark.parametrize("redis", [False, True], ids=["memcached", "redis"])
def test_stats_schema_and_values(as_nutcracker, world, redis):
    """Every name that nutcracker's JSON has, of the same type; and the same traffic gives the same
    requests, responses and bytes per server."""
    servers = world.servers("redis" if redis else "memcached", 3)
    addr, pools = simple(servers, redis)
    theirs = world.nutcracker(write(world, pools, "theirs.yml"), [addr])
    our_addr, pools = simple(servers, redis)
    port = free_port()
    start_as(world, as_nutcracker, write(world, pools), our_addr, stats=port)
    for a in (addr, our_addr):
        with Raw(a) as c:
            for i in range(40):
                if redis:
                    assert c.resp("SET", f"k{i}", "value") == b"+OK\r\n"
                    assert c.resp("GET", f"k{i}") == b"$5\r\nvalue\r\n"
                else:
                    assert c.mc_set(b"k%d" % i, b"value") == b"STORED\r\n"
                    assert c.mc_get(b"k%d" % i) == b"value"

    def all_counted():
        """nutcracker adds its figures up every now and then."""
        stats = theirs.stats()
        return sum(stats["alpha"][s]["responses"] for s in ("s0", "s1", "s2")) == 80 and stats
    a, b = wait_for(all_counted, 10, "nutcracker's figures"), read_stats(("127.0.0.1", port))
    problems = contains(shape(b), shape(a))
    assert not problems, problems
    assert b["service"] == "nutcracker" and b["source"] == a["source"]
    for s in ("s0", "s1", "s2"):
        for name in ("requests", "responses", "request_bytes", "response_bytes", "server_err",
                     "server_timedout", "server_eof", "in_queue", "out_queue"):
            assert a["alpha"][s][name] == b["alpha"][s][name], (s, name, a["alpha"][s], b["alpha"][s])
    # It speaks to whoever connects, in one line, and closes: collectd, Datadog, nc.
    with Raw(("127.0.0.1", port)) as c:
        c.send(b"GET / HTTP/1.0\r\n\r\n")
        assert c.to_eof().count(b"\n") <= 1


def strict_exporter(doc):
    """As stuartnelson3/twemproxy_exporter reads: what is not a known figure must be a pool, and what
    is none in a pool must be a server, all of whose values are numbers. {(pool, server): figures}"""
    process = {"service": str, "source": str, "version": str, "uptime": int, "timestamp": int,
               "total_connections": int, "curr_connections": int}
    of_pool = {"client_eof", "client_err", "client_connections", "server_ejects", "forward_error",
               "fragments"}
    of_server = {"server_eof", "server_err", "server_timedout", "server_connections",
                 "server_ejected_at", "requests", "request_bytes", "responses", "response_bytes",
                 "in_queue", "in_queue_bytes", "out_queue", "out_queue_bytes"}

    def number(v):
        assert type(v) is int and v >= 0, v
        return v
    out = {}
    for name, value in doc.items():
        if name in process:
            assert type(value) is process[name], (name, value)
            continue
        assert isinstance(value, dict), f"cannot unmarshal {name}: {value!r}"
        out[name, None] = {k: number(value[k]) for k in of_pool}
        for server in set(value) - of_pool:
            assert isinstance(value[server], dict), f"cannot unmarshal {name}.{server}"
            assert set(value[server]) == of_server, (name, server)
            out[name, server] = {k: number(v) for k, v in value[server].items()}
    return out


def lenient_exporter(doc):
    """As xavierholt's reads: mappings are pools, mappings in them are servers, other values figures;
    what it does not know it passes over."""
    out = {}
    for name, value in doc.items():
        if not isinstance(value, dict):
            continue
        out[name, None] = {k: v for k, v in value.items() if not isinstance(v, dict)}
        out.update({(name, k): v for k, v in value.items() if isinstance(v, dict)})
    return out


def test_prometheus_exporters_of_twemproxy(as_nutcracker, world):
    """Both read the same figures from us as from nutcracker."""
    servers = world.memcached(2)
    addr, pools = simple(servers)
    theirs = world.nutcracker(write(world, pools, "theirs.yml"), [addr])
    our_addr, pools = simple(servers)
    port = free_port()
    start_as(world, as_nutcracker, write(world, pools), our_addr, stats=port)
    for a in (addr, our_addr):
        with Raw(a) as c:
            for i in range(20):
                assert c.mc_set(b"k%d" % i, b"value") == b"STORED\r\n"

    def sums(doc, read):
        got = read(doc)
        assert set(got) == {("alpha", None), ("alpha", "s0"), ("alpha", "s1")}
        return [got["alpha", s][k] for s in ("s0", "s1")
                for k in ("requests", "responses", "request_bytes", "response_bytes")]
    for read in (strict_exporter, lenient_exporter):
        # nutcracker adds its figures up every now and then.
        want = wait_for(lambda r=read: (s := sums(theirs.stats(), r))[1] + s[5] == 20 and s, 10)
        assert sums(read_stats(("127.0.0.1", port)), read) == want


def test_meta_commands_with_an_unchanged_file(as_nutcracker, world):
    """nutcracker.yml cannot ask for them: they are on if the servers know them."""
    addr, pools = simple(world.memcached(2))
    start_as(world, as_nutcracker, write(world, pools), addr)
    with Raw(addr) as c:
        c.send(b"ms k 2\r\nhi\r\nmg k v\r\nmn\r\n")
        assert [c.line() for _ in range(4)] == [b"HD\r\n", b"VA 2\r\n", b"hi\r\n", b"MN\r\n"]


# --- options of the file --------------------------------------------------------------------------

@pytest.mark.parametrize("mode", ["0600", "0660", "0777"])
def test_unix_sockets(as_nutcracker, world, mode):
    """Listen on a unix socket with a mode, forward to servers on unix sockets."""
    from harness.processes.servers import Memcached
    path, server_path = world.dir / "p.sock", world.dir / "m.sock"

    class UnixMemcached(Memcached):
        def arguments(self):
            return [program("memcached"), "-s", server_path, "-u", "root", "-t", 1]

        def answers(self):
            with Raw(server_path) as c:
                return c.mc(b"version\r\n").startswith(b"VERSION")
    world.add(UnixMemcached(world.dir, "unix")).launch()
    file = write(world, {"alpha": {"listen": f"{path} {mode}", "servers": [f"{server_path}:1"]}})
    p = start_as(world, as_nutcracker, file, path)
    assert stat.S_IMODE(path.stat().st_mode) == int(mode, 8)
    with Raw(path) as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n" and c.mc_get(b"k") == b"v"
    p.signal(signal.SIGTERM)
    assert p.wait(15) == 0
    assert not path.exists(), "the socket was left behind"


@pytest.mark.parametrize("options, database", [({"redis_auth": "pw"}, 0), ({"redis_db": 5}, 5)])
def test_redis_auth_or_db(as_nutcracker, world, options, database):
    """test_password_and_database.py has the file with both."""
    servers = world.redis(2, password=options.get("redis_auth"))
    addr, pools = simple(servers, True, **options)
    start_as(world, as_nutcracker, write(world, pools), addr)
    with Raw(addr) as c:
        if "redis_auth" in options:
            assert c.resp("GET", "k").startswith(b"-NOAUTH Authentication required")
            assert c.resp("AUTH", "nope").startswith((b"-ERR invalid password", b"-WRONGPASS "))
            assert c.resp("AUTH", "pw") == b"+OK\r\n"
        for i in range(20):
            assert c.resp("SET", f"k{i}", "v") == b"+OK\r\n"
    for s in servers:
        with s.client() as d:
            for number in (0, 5):
                assert d.resp("SELECT", number) == b"+OK\r\n"
                assert (d.resp("DBSIZE") != b":0\r\n") == (number == database)


def test_client_connections_is_enforced(as_nutcracker, world):
    """twemproxy parses it and ignores it (#477)."""
    addr, pools = simple(world.memcached(1), client_connections=5)
    file = write(world, pools)
    port = free_port()
    start_as(world, as_nutcracker, file, addr, stats=port)

    def is_alone():
        stats = read_stats(("127.0.0.1", port))
        return int(stats["total_connections"]) > 0 and stats["alpha"]["client_connections"] == 0
    wait_for(is_alone, 5, "the first connection, which saw it ready, to be gone")
    conns = [Raw(addr) for _ in range(5)]
    for c in conns:
        assert c.mc(b"get k\r\n") == b"END\r\n"
    with Raw(addr, timeout=5) as extra:
        try:
            extra.send(b"get k\r\n")
        except (BrokenPipeError, ConnectionResetError):
            pass
        assert b"END" not in extra.to_eof()
    for c in conns:
        assert c.mc(b"get k\r\n") == b"END\r\n"
    conns[0].close()

    def served():
        with Raw(addr) as c:
            return c.mc(b"get k\r\n") == b"END\r\n"
    wait_for(served, 5, "the freed place to be given")


def test_auto_eject_as_twemproxy_spells_it(as_nutcracker, world):
    servers = world.memcached(3)
    addr, pools = simple(servers, auto_eject_hosts=True, server_failure_limit=1,
                         server_retry_timeout=1000, timeout=2000)
    file = write(world, pools)
    start_as(world, as_nutcracker, file, addr)
    keys = by_server("memcached", addr, servers, 5)[servers[1]]
    servers[1].kill()
    with Raw(addr) as c:
        wait_for(lambda: all(c.mc_set(k, b"y") == b"STORED\r\n" for k in keys), 10, "the ejection")
        found = set(present("memcached", servers[0], keys)) | set(present("memcached", servers[2],
                                                                          keys))
        assert found == set(keys)
        servers[1].restart()

        def back():
            for k in keys:
                c.mc_set(k, b"z")
            return set(present("memcached", servers[1], keys)) == set(keys)
        wait_for(back, 20, "the server to return", every=0.1)


def test_a_killed_server_reaches_a_high_failure_limit_at_once(as_nutcracker, world):
    servers = world.memcached(3)
    addr, pools = simple(servers, auto_eject_hosts=True, server_failure_limit=30, timeout=2000)
    start_as(world, as_nutcracker, write(world, pools), addr)
    key = by_server("memcached", addr, servers, 5)[servers[1]][0]
    servers[1].kill()
    with Raw(addr) as c:
        wait_for(lambda: c.mc_set(key, b"y") == b"STORED\r\n", 10, "the ejection")


def test_a_killed_server_below_the_failure_limit_is_not_probed_in_a_loop(world):
    servers = world.memcached(3)
    proxy = world.proxy({"p": pool("memcached", servers, auto_eject_hosts=True,
                                   server_failure_limit=100_000_000)}, threads=1)
    key = by_server("memcached", proxy.addr(), servers, 5)[servers[1]][0]
    servers[1].kill()
    with proxy.raw() as c:
        began = time.monotonic()
        for _ in range(50):
            assert c.mc_set(key, b"y").startswith(b"SERVER_ERROR")
        time.sleep(0.5)
        probes = proxy.metric("twinring_server_probes_total")
        assert 40 <= probes <= 50 + 10 * (time.monotonic() - began)
        servers[1].restart()
        assert c.mc_set(key, b"y") == b"STORED\r\n"
    assert present("memcached", servers[1], [key]) == [key]
    assert proxy.stats()["p"]["server_ejects"] == 0


def test_preconnect_keepalive_reuseport_backlog(as_nutcracker, world):
    """All accepted, and real."""
    servers = world.memcached(2)
    addr, pools = simple(servers, preconnect=True, tcpkeepalive=True, reuseport=True, backlog=64)
    file = write(world, pools)
    proxies = [start_as(world, as_nutcracker, file, addr) for _ in range(2)]
    for s in servers:
        wait_for(lambda s=s: int(s.stats()["curr_connections"]) >= 3, 10, "preconnect")
    with Raw(addr) as c:
        assert c.mc(b"get k\r\n") == b"END\r\n"
        out = subprocess.run(["ss", "-tnoH", "state", "established", f"( sport = :{addr[1]} )"],
                             capture_output=True, text=True).stdout
        assert "timer:(keepalive" in out, out
    assert all(p.alive() for p in proxies)


def test_names_resolve_without_blocking(as_nutcracker, world):
    """`localhost` works as a server, and its text is the ring's name, as in twemproxy."""
    server, = world.memcached(1)
    port = free_port()
    file = write(world, {"alpha": {"listen": f"127.0.0.1:{port}",
                                   "servers": [f"localhost:{server.port}:1"]}})
    p = world.add(Proxy(world.dir, "proxy-localhost", config_path=file)).launch()
    with Raw(("127.0.0.1", port)) as c:
        assert c.mc_set(b"k", b"v") == b"STORED\r\n"
    assert p.where("alpha", [b"k"]) == {b"k": b"localhost:%d" % server.port}
