"""A cache takes its servers from DNS: with an agent by ring changes, in a lone proxy at once."""

import itertools
import json
import os
import re
import signal
import subprocess
import threading

import pytest

from harness import env
from harness.env import wait_for
from harness.faults.dns import Dns
from harness.pools.dns_pool import QUICK, SERVICE, Fleet, Pods, needs_root
from harness.pools.gutter import Client
from harness.pools.operated import CTL
from harness.processes.ctl import RunningCtl
from harness.processes.proxy import Proxy
from harness.processes.servers import Memcached

NEVER_MS = 3600000


class Reader(threading.Thread):
    """Writes all keys once. Then it reads them again and again, and writes some anew."""

    def __init__(self, proxy, count):
        super().__init__(daemon=True)
        self.conn = proxy.raw(timeout=60)
        self.values = {b"key:%d" % i: b"0" for i in range(count)}
        self.reads, self.wrong, self.ends = 0, [], threading.Event()
        for key in self.values:  # the proxy may still be looking its servers up
            wait_for(lambda k=key: self.conn.mc_set(k, b"0") == b"STORED\r\n", 20, "a write")
        self.start()

    def run(self):
        for key in itertools.cycle(self.values):
            if self.ends.wait(0 if env.LONG else 0.002):
                return
            if (value := self.conn.mc_get(key)) != self.values[key]:
                self.wrong.append((key, value))
            self.reads += 1
            if self.reads % 7 == 0:
                self.values[key] = b"%d" % self.reads
                if (answer := self.conn.mc_set(key, self.values[key])) != b"STORED\r\n":
                    self.wrong.append((key, answer))

    def check(self):
        assert self.is_alive()
        self.stop()
        assert not self.wrong
        assert {key: self.conn.mc_get(key) for key in self.values} == self.values

    def stop(self):
        self.ends.set()
        self.join()


@pytest.mark.short_timeouts
@needs_root
@pytest.mark.long
def test_a_cache_grows_without_a_miss_and_bad_answers_change_nothing(world):
    pods = Pods(world, 5)
    pods.scale(3)
    fleet = Fleet(world, pods)
    fleet.wait_servers(3)
    text = (fleet.tree / "pools/p/spec").read_text()
    reader = world.add(Reader(fleet.proxy.launch(), 20000 if env.LONG else 300))
    pods.scale(5)
    fleet.wait_servers(5)
    assert all(int(server.stats()["curr_items"]) > 0 for server in pods.servers)
    epoch = fleet.read("state")["epoch"]

    for failure in ["error", "truncated"] + ["silent"] * env.LONG:
        pods.dns.srv_failure = failure
        fleet.wait_warning("truncated" if failure == "truncated" else "DNS does not answer")
        pods.wait_lookups(2 if failure == "silent" else 15)
    pods.scale(0)
    pods.dns.srv_failure = None
    fleet.wait_warning("the answer of DNS is empty; the pool keeps its servers")
    pods.wait_lookups(10)
    pods.flap(4, 5)
    fleet.wait_warning("has not settled yet")
    pods.wait_lookups(15)
    pods.flap(2)
    fleet.wait_warning("DNS drops 3 of 5 servers")
    assert "twinringctl pool set p confirm_shrink_to=2" in fleet.ctl("status", status=None)

    # A new coordinator goes on from the tree, also while DNS is away.
    pods.dns.srv_failure = "error"
    fleet.agent.kill()
    fleet.agent.launch()
    fleet.wait_warning("DNS does not answer")
    fleet.wait_servers(5)
    assert fleet.read("state")["epoch"] == epoch
    reader.check()
    print(f"{reader.reads} reads of {len(reader.values)} keys, {len(reader.wrong)} wrong")

    assert "takes its servers from DNS" in fleet.ctl("expand", "p", "127.0.0.1:1", "x", status=None)
    assert (fleet.tree / "pools/p/spec").read_text() == text
    # Programs of earlier releases read these, and do not know the option.
    state = fleet.read("state")
    assert "dns" not in fleet.read(f"policies/{state['policy']}")
    assert "dns" not in fleet.proxy.shown()["pools"]["p"]


@needs_root
@pytest.mark.slow
def test_a_wait_and_the_log_and_a_rollback_tell_of_dns(world):
    pods = Pods(world, 1)
    fleet = Fleet(world, pods)
    waiting = RunningCtl(world, "--source", f"file:{fleet.tree}", "--json", "pool", "set", "p",
                         "timeout_ms=19000", "--wait")
    wait_for(lambda: "DNS does not know the name" in waiting.said(), 60, "the reason")
    pods.scale(1)
    assert waiting.exit_code() == 0

    def write_by_hand(text):
        (fleet.tree / "pools/p/.new").write_text(text)
        (fleet.tree / "pools/p/.new").rename(fleet.tree / "pools/p/spec")
    write_by_hand(json.dumps({**fleet.read("spec"), "dns": {**QUICK, "settle_ms": 300}}))
    wait_for(lambda: "spec applied: ~ dns.settle_ms: 200 -> 300\n" in fleet.ctl("log"), 30,
             "the edit in the log", every=0.3)
    write_by_hand("oops")
    assert "To follow DNS again" in fleet.ctl("pool", "rollback", "p", "--wait")


@needs_root
def test_a_large_drop_needs_a_confirmation_each_time(world):
    pods = Pods(world, 3)
    fleet = Fleet(world, pods, transition="instant")
    fleet.wait_warning("DNS does not know the name; the pool has no servers yet")
    for words in ("status", "servers", "pool list", "trace p key", "pool show --effective p"):
        fleet.ctl(*words.split(), status=None)
    assert "has no ring" in fleet.ctl("ring", "p", world.dir / "spec.json", status=None)
    for _ in range(2):
        pods.scale(3)
        fleet.wait_servers(3)
        pods.scale(1)
        fleet.wait_warning("DNS drops 2 of 3 servers")
        fleet.ctl("pool", "set", "p", "confirm_shrink_to=1")
        fleet.wait_servers(1)


@needs_root
@pytest.mark.slow
def test_changes_that_are_taken_back_and_servers_that_are_gone(world):
    pods = Pods(world, 5)
    pods.scale(3)
    fleet = Fleet(world, pods)
    fleet.wait_servers(3)
    reader = world.add(Reader(fleet.proxy.launch(), 300))
    pods.servers[3].kill()  # so the change cannot end

    def begin():
        pods.scale(4)
        wait_for(lambda: fleet.read("state").get("transition"), 20, "the change to begin")

    begin()
    pods.scale(3)  # DNS takes it back
    fleet.wait_servers(3)
    begin()
    fleet.ctl("transition", "abort", "p")
    wait_for(lambda: fleet.read("status")["state"] == "undone", 20, "the abort")
    fleet.agent.kill()
    fleet.agent.launch()
    pods.wait_lookups(20)
    assert not fleet.read("state").get("transition")
    pods.servers[3].restart()
    fleet.ctl("transition", "retry", "p")
    fleet.wait_servers(4)
    reader.check()
    spec = fleet.tree / "pools/p/spec"
    spec.write_text(spec.read_text())
    fleet.wait_servers(4)
    wait_for(lambda: "OK" in fleet.ctl("status", status=None), 20, "the same text to be in force")

    # A pod that is pinned out, and then removed.
    last = f"cache-3.test:{pods.servers[3].port}"
    fleet.ctl("pool", "set", "p", f"pins={json.dumps({last: 'out'})}")
    wait_for(lambda: fleet.read("state")["ejected"], 20, "the ejection")
    pods.scale(3)
    fleet.wait_servers(3)
    # Scaling down ends pods before DNS says so: a new one first, then two of the ring.
    pods.servers[4].kill()
    pods.scale(5)
    wait_for(lambda: fleet.read("state").get("transition"), 20, "the change to begin")
    fleet.ctl("pool", "set", "p", "pins=")
    pods.scale(4)
    fleet.wait_servers(4)
    for i in (2, 3):
        pods.servers[i].kill()
        del pods.dns.names[f"cache-{i}.test"]
    pods.scale(2)
    fleet.wait_servers(2)
    assert "DNS has dropped it, and it does not answer" in fleet.ctl("log")
    with fleet.proxy.raw() as c:
        assert all(c.mc_set(key, b"new") == b"STORED\r\n" for key in reader.values)


@needs_root
@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["memcached", "redis"])
@pytest.mark.parametrize("failover", ["ring", "error"])
def test_scaling_down_does_not_wait_for_pods_that_have_ended(world, protocol, failover):
    pods = Pods(world, 4, protocol)
    pods.scale(4)
    fleet = Fleet(world, pods, protocol=protocol, mode="cache", failover=failover)
    fleet.wait_servers(4)
    for i in (2, 3):
        pods.servers[i].kill()
        del pods.dns.names[f"cache-{i}.test"]
    pods.scale(2)
    fleet.wait_servers(2)


@needs_root
@pytest.mark.parametrize("protocol", [pytest.param("memcached", marks=pytest.mark.slow), "redis"])
def test_a_pod_whose_name_is_gone_hands_its_keys_over(world, protocol):
    """The agent is no nanny, so only the coordinator's own connection keeps the address."""
    pods = Pods(world, 3, protocol)
    pods.scale(3)
    fleet = Fleet(world, pods, protocol=protocol, mode="cache")
    fleet.proxy.launch()
    fleet.wait_servers(3)
    c, keys = world.add(Client(fleet.proxy.raw(), protocol)), [b"k%d" % i for i in range(300)]
    wait_for(lambda: not c.set_all(keys, b"v"), 20, "writes")
    del pods.dns.names["cache-2.test"]
    pods.scale(2)
    wait_for(lambda: not c.set_all(keys[:100], b"w") and fleet.read("state").get("transition"), 30,
             "the change")
    fleet.wait_servers(2)
    assert (c.values(keys[:100]), c.values(keys[100:])) == ({b"w"}, {b"v"})


@needs_root
def test_the_connection_that_keeps_an_address_follows_a_new_password(world):
    pods = Pods(world, 1, "redis")
    pods.scale(1)
    fleet, [server] = Fleet(world, pods, protocol="redis", mode="cache"), pods.servers
    c = world.add(server.raw())
    wait_for(lambda: b"-names " in c.resp("CLIENT", "LIST"), 30, "the connection")
    assert c.resp("CONFIG", "SET", "requirepass", "new") == b"+OK\r\n"
    c.resp("CLIENT", "KILL", "TYPE", "normal")
    (world.dir / "new.password").write_text("new")
    (world.dir / "new.password").chmod(0o600)
    fleet.ctl("pool", "set", "p", f"auth.password_file={world.dir / 'new.password'}")
    wait_for(lambda: b"-names " in c.resp("CLIENT", "LIST"), 30, "the new connection")


@needs_root
def test_a_pod_that_has_ended_is_ejected_as_one_that_refuses(world):
    pods = Pods(world, 3, "redis")
    pods.scale(3)
    fleet = Fleet(world, pods, nanny=True, protocol="redis", mode="cache")
    fleet.wait_servers(3)
    wait_for(lambda: b"cmdstat_ping" in pods.servers[2].call("INFO", "commandstats"), 30, "a probe")
    del pods.dns.names["cache-2.test"]
    pods.servers[2].kill()
    wait_for(lambda: fleet.read("state")["ejected"], 30, "the ejection")
    vote = fleet.read("votes/cache-2.test:%d/agent" % pods.servers[2].port)
    assert vote["refuses"] and "does not exist" in vote["why"]


def lone_proxy(world, dns, /, **options):
    pools = {"p": {"hash": "md5", "timeout_ms": 20000, "dns": QUICK, **options}}
    proxy = world.add(Proxy(world.dir, world.name("proxy"), pools, threads=1))
    proxy.argv = [*dns.run, *proxy.argv]
    return proxy.launch()


def hosts(proxy):
    with proxy.control() as c:
        return [s["host"] for s in c.call("topology.show")["pools"]["p"]["servers"]]


def wait_hosts(proxy, count):
    wait_for(lambda: hosts(proxy) == [f"cache-{i}.test." for i in range(count)], 20, "the servers")


@needs_root
def test_a_lone_proxy_follows_at_once_and_waits_while_dns_flaps(world):
    pods = Pods(world, 4)
    pods.scale(2)
    proxy = lone_proxy(world, pods.dns, dns={**QUICK, "settle_ms": NEVER_MS})
    wait_hosts(proxy, 2)
    pods.scale(4)
    wait_hosts(proxy, 4)
    pods.flap(3, 4)
    pods.wait_lookups(6)
    assert proxy.log().count("DNS names") == 2 and "has not settled yet" in proxy.log()

    pods.flap(4)
    proxy.pools["p"]["dns"] = QUICK
    proxy.write_config()
    proxy.signal(signal.SIGHUP)
    wait_for(lambda: "configuration reloaded" in proxy.log(), 20, "the reload")
    pods.wait_lookups(3)
    pods.flap(1)
    wait_for(lambda: "DNS drops 3 of 4 servers" in proxy.http("/status.json")[1], 20, "the page")
    pods.dns.srv_failure = "error"
    proxy.signal(signal.SIGUSR2)
    wait_for(lambda: "the old process keeps serving" in proxy.log(), 20, "the takeover to fail")
    proxy.pools["p"]["max_shrink_percent"] = 80
    proxy.write_config()
    proxy.signal(signal.SIGHUP)
    wait_for(lambda: proxy.log().count("configuration reloaded") == 2, 20, "the reload")
    wait_hosts(proxy, 4)
    pods.dns.srv_failure = None
    wait_hosts(proxy, 1)

    # The pod keeps its name, and comes back at another address.
    moved = world.add(Memcached(world.dir, "moved"))
    moved.host, moved.port = "127.0.0.17", pods.servers[0].port
    moved.argv = moved.arguments()
    moved.restart()
    pods.dns.names["cache-0.test"] = [moved.host]
    pods.servers[0].kill()
    with proxy.raw() as c:
        wait_for(lambda: c.mc_set(b"k", b"v") == b"STORED\r\n", 20, "the new address")
    assert moved.stats()["curr_items"] == "1"


@needs_root
def test_a_lone_proxy_starts_without_an_answer_and_takes_a_long_one(world):
    dns = world.add(Dns(world))
    proxy = lone_proxy(world, dns, protocol="redis", mode="cache")
    assert proxy.http("/readyz")[0] == 503
    with proxy.raw() as c:
        assert c.resp("GET", "k").startswith(b"-")
    # Too long for UDP. Records of a worse priority, doubles and the case of letters do not count.
    dns.services[SERVICE] = [("spare.test", 6379, 1), ("CACHE-7.test", 6379),
                             *((f"cache-{i}.test", 6379) for i in reversed(range(30)))]
    wait_hosts(proxy, 30)
    assert proxy.http("/readyz")[0] == 200


@needs_root
def test_each_address_of_a_name_is_a_server(world):
    dns = world.add(Dns(world))
    addresses = [f"127.0.0.{i}" for i in range(5, 25)]
    dns.names["cache.test"] = addresses[::-1]
    proxy = lone_proxy(world, dns, dns={"host": "cache.test", "port": 11211, "interval_ms": 30})
    wait_for(lambda: hosts(proxy) == addresses, 20, "the servers")
    where = subprocess.run([*proxy.argv, "--where", "p", "key"], capture_output=True, text=True,
                           check=True)
    assert where.stdout.split()[-1] in addresses
    imported = subprocess.run([CTL, "--source", f"file:{world.dir}/tree", "import",
                               proxy.config_path], capture_output=True, text=True, check=False)
    assert "twinringctl pool add p --from FILE" in imported.stderr
    dumped = subprocess.run([*proxy.argv, "--dump-config"], capture_output=True, check=True).stdout
    proxy.config_path.write_bytes(dumped)
    assert subprocess.run([*proxy.argv, "--dump-config"], capture_output=True,
                          check=True).stdout == dumped


@pytest.mark.parametrize("pool, error", [
    ({"protocol": "redis", "mode": "storage"}, "'dns' is for caches only"),
    ({"protocol": "redis"}, "A Redis cache needs 'mode: cache'"),
    ({"servers": ["127.0.0.1:1"]}, "'servers' or 'dns', not both"),
    ({"dns": {}}, "needs either 'srv', or 'host' and 'port'"),
    ({"dns": {"host": "cache"}}, "needs the 'port'"),
    ({"dns": {"host": "cache:11211", "port": 1}}, "is not a DNS name"),
    ({"dns": "cache"}, "'dns' must be a mapping"),
])
def test_files_and_specs_refuse_the_same(tmp_path, pool, error):
    pool = {"dns": {"srv": SERVICE}, **pool}
    (tmp_path / "spec").write_text(json.dumps(pool))
    (tmp_path / "file").write_text(json.dumps(
        {"listeners": [{"listen": "127.0.0.1:0", "pool": "p"}], "pools": {"p": pool}}))
    for argv in ([env.PROXY, "-t", "-c", "file"],
                 [CTL, "--source", "file:tree", "pool", "add", "p", "--from", "spec"]):
        done = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode > 0 and error in done.stderr, done


# --- what name servers do ------------------------------------------------------------------------

def name_servers(dns, kind, count):
    """Let DNS name so many servers. Returns the pool's option `dns`."""
    dns.services[SERVICE] = [(f"cache-{i}.test", 11211) for i in range(count)]
    dns.names["cache.test"] = [f"127.0.1.{i + 1}" for i in range(count)]
    return QUICK if kind == "srv" else {"host": "cache.test", "port": 11211, "interval_ms": 30}


@needs_root
@pytest.mark.parametrize("kind", ["srv", "host"])
@pytest.mark.parametrize("server, count, serves_tcp", [
    ("consul", 6, False), ("consul", 100, True), ("old", 6, False)])
def test_the_first_answer_has_all_servers(world, kind, server, count, serves_tcp):
    dns = world.add(Dns(world))
    dns.kind, dns.serves_tcp = server, serves_tcp
    proxy = lone_proxy(world, dns, dns=name_servers(dns, kind, count))
    wait_for(lambda: "DNS names" in proxy.log(), 20, "an answer")
    assert f"DNS names {count} servers" in proxy.log().split("pool p: ")[1]


@needs_root
@pytest.mark.parametrize("kind", ["srv", pytest.param("host", marks=pytest.mark.slow)])
def test_a_question_by_tcp_has_a_deadline(world, kind):
    dns = world.add(Dns(world, options="timeout:1 attempts:1"))
    proxy = lone_proxy(world, dns, dns=name_servers(dns, kind, 100))
    wait_for(lambda: len(hosts(proxy)) == 100, 20, "the servers")
    dns.tcp_stalls = 1
    wait_for(lambda: dns.stalled, 20, "a question")
    name_servers(dns, kind, 101)
    wait_for(lambda: len(hosts(proxy)) == 101, 20, "the next answer")
    dns.stalled[0].settimeout(env.patience(20))
    assert dns.stalled[0].recv(1) == b""


@needs_root
def test_the_lookup_of_a_server_by_tcp_has_a_deadline(world):
    dns = world.add(Dns(world, options="timeout:1 attempts:1 use-vc"))
    dns.names["cache.test"], dns.tcp_stalls = ["127.0.0.1"], 1
    server, = world.memcached(1)
    proxy = world.proxy_unstarted({"p": {"servers": [f"cache.test:{server.port}:1 s0"]}})
    proxy.argv = [*dns.run, *proxy.argv]
    with proxy.launch().raw() as c:
        wait_for(lambda: c.mc_set(b"k", b"v") == b"STORED\r\n", 20, "a write", every=0.1)
    assert dns.stalled


@needs_root
def test_a_target_is_a_full_name_and_may_be_in_the_hosts_file(world):
    dns = world.add(Dns(world, search="corp.test", options="ndots:5"))
    servers = world.memcached(2)
    (world.dir / "hosts").write_text("127.0.0.1 cache-1.test\n")
    dns.names = {"cache-0.test": ["127.0.0.1"], "cache-0.test.corp.test": ["127.0.0.3"]}
    dns.services[SERVICE] = [(f"cache-{i}.test", s.port) for i, s in enumerate(servers)]
    proxy = lone_proxy(world, dns)
    with proxy.raw() as c:
        for i in range(50):
            wait_for(lambda k=b"%d" % i: c.mc_set(k, b"v") == b"STORED\r\n", 20, "a write")
    assert all(s.stats()["curr_items"] != "0" for s in servers)


@needs_root
@pytest.mark.parametrize("distribution", ["ketama", "ketama_rj"])
def test_the_final_dot_moves_no_key(world, distribution):
    dns = world.add(Dns(world))
    listed = {"hash": "md5", "distribution": distribution}
    found = lone_proxy(world, dns, dns=name_servers(dns, "srv", 5), **listed)
    wait_hosts(found, 5)
    listed = world.proxy_unstarted(
        {"p": {**listed, "servers": [f"cache-{i}.test:11211:1" for i in range(5)]}})
    listed.write_config()
    keys = [f"key{i}" for i in range(40)]

    def owners(proxy):
        done = subprocess.run([*proxy.argv, "--where", "p", *keys], capture_output=True, text=True,
                              check=True)
        return re.findall(r"cache-\d", done.stdout)
    assert owners(found) == owners(listed) and len(set(owners(listed))) > 2


@needs_root
def test_servers_keep_their_spelling(world):
    pods = Pods(world, 3)
    pods.scale(1)
    fleet = Fleet(world, pods, transition="instant", dns=None,
                  servers=[f"cache-0.test:{pods.servers[0].port}:1"])

    def wait_ring(*names):
        def ring():
            return fleet.read(f"rings/{fleet.read('state')['ring']}")["pool"]["servers"]
        wait_for(lambda: len(ring()) == len(names), 20, "the ring")
        assert [s["host"] for s in ring()] == list(names)

    fleet.wait_servers(1)
    fleet.ctl("pool", "set", "p", "servers=", f"dns={json.dumps(QUICK)}")
    pods.scale(2)
    wait_ring("cache-0.test", "cache-1.test.")


@needs_root
def test_status_says_when_names_cannot_be_looked_up(world):
    pods = Pods(world, 1)
    fleet = Fleet(world, pods, dns=None, servers=[f"cache-0.test:{pods.servers[0].port}:1"])
    fleet.proxy.proxy_options["resolve_interval_ms"] = 100
    with fleet.proxy.launch().raw() as c:
        wait_for(lambda: c.mc_set(b"k", b"v") == b"STORED\r\n", 20, "a write")
        pods.dns.failure = "error"
        text = "cache-0.test cannot be looked up: DNS does not answer; its last address stays"
        wait_for(lambda: f"on agent: {text}" in fleet.ctl("status", status=None), 20, "the warning",
                 every=0.2)
        assert text in fleet.proxy.http("/status.json")[1] and c.mc_get(b"k") == b"v"
    alone = subprocess.run([CTL, "--run-dir", fleet.agent.run_dir, "status"], capture_output=True,
                           text=True, check=False)
    assert text in alone.stdout
    pods.dns.failure = None
    wait_for(lambda: "looked up" not in fleet.ctl("status", status=None), 20, "its end", every=0.2)


@needs_root
@pytest.mark.slow
def test_a_lookup_that_does_not_end_is_reported(world):
    dns = world.add(Dns(world))
    proxy = lone_proxy(world, dns, dns=name_servers(dns, "host", 2))
    wait_for(lambda: len(hosts(proxy)) == 2, 20, "the servers")
    os.mkfifo(world.dir / "fifo")
    subprocess.run([*dns.run, "mount", "--bind", world.dir / "fifo", "/etc/hosts"], check=True)
    wait_for(lambda: "the lookup hangs; the pool keeps its servers" in proxy.log(), 60,
             "the warning", every=0.5)
