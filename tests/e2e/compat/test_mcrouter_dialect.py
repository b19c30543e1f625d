"""Under the name of mcrouter: its words for errors, its statistics, and the rest of its command line."""

import json
import socket
import subprocess
import time

import pytest

from harness import env
from harness.clients.wire import Raw
from harness.env import wait_for
from harness.faults.fake import memcached_like, silent
from harness.pools.wikimedia import WIKIMEDIA, wikimedia
from harness.processes.mcrouter import SET, Mcrouter, nobody, on
from harness.processes.proxy import pool

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")

ERRORS_STAY = ("--disable-miss-on-get-errors", "--disable-miss-on-arith-errors", "--asynclog-disable")


def one_pool(*servers):
    return {"pools": {"A": {"servers": [getattr(s, "text", s) for s in servers]}}, "route": "PoolRoute|A"}


def error(text):
    return b"SERVER_ERROR %s\r\n" % text.encode()


# --- errors ----------------------------------------------------------------------------------------

@pytest.mark.parametrize("fault,first,reason", [("refuses", "connection error", "connect_error"),
                                                ("is silent", "Reply timeout", "timeout")])
def test_words_for_a_server_that_fails(world, fault, first, reason):
    servers = [nobody() if fault == "refuses" else world.fake(silent) for _ in range(2)]
    r = Mcrouter(world, one_pool(*servers), "-t", "200", "--timeouts-until-tko=1", *ERRORS_STAY)
    many = b"get " + b" ".join(b"k%d" % i for i in range(30)) + b"\r\n"
    assert r.mc(many) == error(first)
    for request in (SET, many, b"get k\r\n", b"incr k 1\r\n", b"delete k\r\n", b"touch k 1\r\n"):
        assert r.mc(request) == error(f"Server unavailable. Reason: mc_res_{reason}"), request
    stats = r.stats()
    assert stats["num_soft_tko_count" if fault == "is silent" else "num_hard_tko_count"] == "2"
    assert stats["request_error_count"] == stats["request_replied_count"] == "65"


def test_errors_that_become_misses(world):
    answers = {b"full": error("out of memory"), b"text": b"CLIENT_ERROR cannot increment\r\n"}
    server = world.fake(memcached_like(lambda conn, words, body: next((answers[w] for w in words if w in answers), None)))
    config = one_pool(server)
    config["pools"]["dead"] = {"servers": [nobody()]}
    config["route"] = {"type": "PrefixSelectorRoute", "wildcard": "PoolRoute|A",
                       "policies": {"dead": "PoolRoute|dead", "shut": "ErrorRoute|shut"}}
    r = Mcrouter(world, config)
    for key in b"dead", b"full", b"shut":
        for read in b"get", b"gets", b"gat 5":
            assert r.mc(b"%s %s\r\n" % (read, key)) == b"END\r\n"
        assert r.mc(b"incr %s 1\r\n" % key) == r.mc(b"decr %s 1\r\n" % key) == b"NOT_FOUND\r\n"
        assert r.mc(b"touch %s 1\r\n" % key).startswith(b"SERVER_ERROR ")
    assert r.mc(b"incr text 1\r\n") == answers[b"text"]  # that counter is not lost
    assert r.mc(b"incr dead 1 noreply\r\nversion\r\n").endswith(b" mcrouter\r\n")
    assert r.mc(b"mg /././dead v Oab k\r\n") == b"EN Oab k/././dead\r\n"
    grouped = Mcrouter(world, config, "--group-remote-errors")
    assert grouped.set(b"dead", b"v") == grouped.set(b"full", b"v") == error("remote error")


def test_a_miss_for_an_error_repeats_opaque_and_key(world):
    """In any pool with `on_error: miss`: clients find their requests by these."""
    server, = world.memcached(1)
    proxy = world.proxy({"p": pool("memcached", [server], on_error="miss", meta_commands=True)})
    c = world.add(proxy.raw())
    assert c.mc(SET) == b"STORED\r\n" and c.mc(b"mg k s O1 k\r\n") == b"HD s1 O1 kk\r\n"
    server.kill()
    c.send(b"mg k v O1\r\nmg k k t\r\nmg k v q O3\r\nmg aw== b k\r\nmg k v\r\nmn\r\n")
    assert c.until(b"MN\r\n") == b"EN O1\r\nEN kk\r\nEN b kaw==\r\nEN\r\nMN\r\n"


def test_words_for_wrong_requests(world):
    server, = world.memcached(1)
    r = Mcrouter(world, {**one_pool(server), "route": {"type": "OperationSelectorRoute", "operation_policies": {
        "get": "PoolRoute|A", "set": "PoolRoute|A"}}})
    long = b"/././" + b"k" * 246
    for request, reply in [
            (b"flush_all", error("Command disabled")), (b"flush_regex .*", error("Command not supported")),
            (b"get " + long, b"CLIENT_ERROR bad key\r\n"), (b"set %s 0 0 1\r\nv" % long, b"CLIENT_ERROR bad key\r\n"),
            (b"get /no/where/k", error("local error")), (b"set /no/where/k 0 0 1\r\nv", error("local error")),
            (b"gets k", error("unexpected result mc_res_unknown (0) for gets"))]:
        assert r.mc(request + b"\r\n") == reply, request
    for request in b"nonsense", b"get", b"set k x 0 1\r\nv":
        with r.proxy.raw() as c:
            assert c.send(request + b"\r\n" + SET).to_eof() == b"CLIENT_ERROR malformed request\r\n"
    assert on(server, b"k") is None


# --- statistics ------------------------------------------------------------------------------------

COMMANDS = "add append cas decr flushall flushre get gets incr metaget prepend replace touch set delete lease_get lease_set"
EXPORTED = [
    *"""start_time uptime num_suspect_servers num_clients num_client_connections proxy_reqs_processing
    proxy_reqs_waiting duration_us fibers_allocated fibers_pool_size dev_null_requests config_last_attempt
    config_last_success config_failures config_age configs_from_disk ps_user_time_sec ps_system_time_sec ps_rss
    ps_vsize asynclog_requests asynclog_requests_rate asynclog_spool_success_rate failover_all failover_all_failed
    failover_rate_limited num_soft_tko_count num_hard_tko_count""".split(),
    *(f"num_servers_{state}" for state in ("new", "up", "down", "closed")),
    *(f"cmd_{op}{end}" for op in COMMANDS.split() for end in ("", "_count", "_out", "_out_all")),
    *(f"request_{kind}{end}" for kind in ("sent", "error", "success", "replied") for end in ("", "_count")),
    *(f"result_{kind}{end}" for kind in "busy connect_error connect_timeout data_timeout error local_error tko".split()
      for end in ("", "_count", "_all", "_all_count"))]


def scrape(r):
    """(figures, figures by server), read as the exporter for Prometheus reads them: each line has
    three parts, and a server's results stand behind the first semicolon."""
    stats = r.stats("all")
    assert stats["version"] and stats["commandargs"] and not set(EXPORTED) - set(stats)
    servers = {}
    for name, line in r.stats("servers").items():
        pairs = (word.split(":") for part in line.split(";", 1) for word in part.split(" ") if ":" in word)
        servers[name.removesuffix(":ascii:plain:notcompressed-1000")] = {k: float(v.rstrip(";")) for k, v in pairs}
    return {name: float(value) for name, value in stats.items() if name not in ("version", "commandargs")}, servers


def some(figures, **wanted):
    assert {name: figures.get(name) for name in wanted} == wanted


def test_what_the_exporter_reads(world):
    here, gutter = (world.relay(server.addr) for server in world.memcached(2))
    config = wikimedia([here], [gutter], [gutter], [gutter])
    config["routes"].append({"aliases": ["/dev/null/"], "route": "DevNullRoute"})
    began = time.monotonic()
    r = Mcrouter(world, config, *WIKIMEDIA, "--probe-timeout-initial=600000")
    for request in (SET, SET, b"add k 0 0 1\r\nv\r\n", b"cas k 0 0 1 99\r\nv\r\n", b"get k a b\r\n", b"touch k 0\r\n",
                    b"incr k 1\r\n", b"delete k\r\n", b"delete k\r\n", b"get /dev/null/k\r\n"):
        r.mc(request)
    stats, servers = scrape(r)
    some(stats, cmd_set_count=2, cmd_get_count=4, cmd_get_out_count=3, cmd_delete_count=2, dev_null_requests=1,
         request_sent_count=12, request_replied_count=12, request_success_count=11, request_error_count=1,
         result_error_count=1, result_tko_count=0, num_servers_up=1, num_servers_new=1, failover_all=0)
    some(servers[here.text], stored=2, notstored=1, exists=1, found=1, notfound=3, touched=1, deleted=1,
         client_error=1, up=1, new=1, pending_reqs=0, inflight_reqs=0)
    assert 0 < servers[here.text]["avg_latency_us"] < 1e6 and 0 < stats["duration_us"] < 1e6
    assert stats["cmd_get"] == pytest.approx(2 * stats["cmd_set"], 1e-4)
    assert stats["cmd_get"] >= 4 / (time.monotonic() - began)

    here.close()
    wait_for(lambda: r.proxy.log().count("marked down") == 2, 10, "both workers")
    for request in SET, b"get k a\r\n", b"get k\r\n":
        r.mc(request)
    stats, servers = scrape(r)
    some(stats, result_tko_count=4, cmd_get_out_count=6, cmd_get_out_all_count=9, failover_all_count=3,
         failover_all_failed_count=0, request_error_count=1, num_hard_tko_count=1, num_soft_tko_count=0,
         num_servers_down=1, num_suspect_servers=1)
    some(servers[here.text], tko=4, down=2)
    some(servers[gutter.text], stored=1, found=2, notfound=1)
    assert " hard_tko; " in "".join(r.stats("servers").values())
    assert r.stats("suspect_servers") == {here.text: "status:tko num_failures:1"}

    gutter.close()
    wait_for(lambda: r.stats()["num_servers_down"] == "2", 10, "the gutter")
    assert r.mc(SET).startswith(b"SERVER_ERROR") and r.mc(b"delete /eqiad/wf-wan/k\r\n") == b"NOT_FOUND\r\n"
    stats, _ = scrape(r)
    some(stats, failover_all_failed_count=1, asynclog_requests=1)
    assert stats["asynclog_requests_rate"] == stats["asynclog_spool_success_rate"] > 0
    assert stats["result_error_all_count"] == stats["result_error_count"] + 1  # the set in the gutter

    # The totals do not fall when the pools go.
    r.write({"pools": {"other": {"servers": [nobody()]}}, "route": "PoolRoute|other"})
    wait_for(lambda: r.stats()["num_servers"] == "1", 10, "the reload")
    some(scrape(r)[0], cmd_set_count=4, result_error_all_count=stats["result_error_all_count"])


def test_deletes_that_cannot_be_kept_are_counted(world):
    r = Mcrouter(world, one_pool(nobody()), "--async-dir=/dev/null/deletes")
    assert r.mc(b"delete k\r\n").startswith(b"SERVER_ERROR ")
    some(scrape(r)[0], asynclog_requests=1, asynclog_spool_success_rate=0)


def test_a_server_that_has_failed_once_is_suspect_until_it_answers(world):
    server, = world.memcached(1)
    r = Mcrouter(world, one_pool(server), "-t", "300", "--timeouts-until-tko=1000")
    wait_for(lambda: r.mc(SET) == b"STORED\r\n", 10, "a connection")
    server.pause()
    assert r.mc(SET) == error("Reply timeout")
    assert r.stats("suspect_servers") == {server.text: "status:down num_failures:1"}
    server.resume()
    wait_for(lambda: r.mc(SET) == b"STORED\r\n", 10, "an answer")
    assert r.stats("suspect_servers") == {} and int(r.stats("cmd-error")["result_data_timeout_count"]) >= 1


# --- the command line ------------------------------------------------------------------------------

def test_options_that_become_settings(world):
    log = world.dir / "own.log"
    r = Mcrouter(world, one_pool(world.fake(silent)), "--max-client-outstanding-reqs=7", "-K", "0", "-v", "1",
                 "--target-max-inflight-requests=1", "--target-max-pending-requests=1", "--tcp-listen-backlog=77",
                 "-t", "60000", "-R", "a/b", "-L", str(log), "--debug-fifo-root=/x", "-I", "5",
                 "--debug-fifo-root=/y")
    own = json.loads(r.ask("preprocessed_config"))
    assert own["proxy"]["pipeline_max"] == 7 and own["listeners"][0]["backlog"] == 77
    assert own["pools"]["A"]["keepalive"] is False
    assert [r.ask(q) for q in ("verbosity", "options(default_route)", "options(server_timeout_ms)")] == [
        "1", "/a/b/", "60000"]
    assert log.read_text().count("no effect here: --debug-fifo-root --keepalive-idle\n") == 1
    r.client.send(b"set k 0 0 1 noreply\r\nv\r\n" * 3)
    asking = world.add(r.proxy.raw())
    wait_for(lambda: b"STAT result_local_error_count 1\r\n" in asking.mc(b"stats\r\n"), 10, "one request too many")


def test_idle_connections_are_closed(world):
    server, = world.memcached(1)
    r = Mcrouter(world, one_pool(server), "--reset-inactive-connection-interval=100")
    assert r.mc(SET) == b"STORED\r\n"
    wait_for(lambda: r.stats()["num_servers_closed"] == "1", 10, "the connection to end")
    assert r.get(b"k") == b"v" and r.stats("suspect_servers") == {}


def test_a_socket_that_is_open_already(world):
    server, = world.memcached(1)
    name = Mcrouter(world, one_pool(server)).name
    with socket.create_server(("127.0.0.1", 0)) as listening:
        argv = [name, f"--listen-sock-fd={listening.fileno()}", "--config", json.dumps(one_pool(server)),
                "--asynclog-disable"]
        assert "not a listening socket" in subprocess.run(argv, capture_output=True, text=True, timeout=30).stderr
        with subprocess.Popen(argv, pass_fds=[listening.fileno()], stdout=subprocess.DEVNULL) as process:
            try:
                with Raw(listening.getsockname()) as c:
                    assert c.mc(SET) == b"STORED\r\n" and on(server, b"k") == b"v"
            finally:
                process.terminate()
        assert process.returncode == 0
