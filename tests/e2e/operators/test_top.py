"""Slow requests and hot keys of a lone proxy, and `twinringctl top`, which shows them."""

import json
import os
import pty
import re
import signal
import struct
import subprocess
import threading
import time
import urllib.request
from fcntl import ioctl
from termios import TIOCSWINSZ

import pymemcache
import pytest
import redis

from harness import env
from harness.clients.wire import Raw
from harness.env import scaled, wait_for
from harness.faults.fake import memcached_like, redis_like
from harness.processes.proxy import pool

CTL = env.ROOT / "build" / env.BUILD / "twinringctl"
SLOW_S = 0.12


def drowsy(protocol, key=b"slow"):
    """A server that takes more than SLOW_S for this key. The proxy reads its clock once in each
    turn of its loop, so on a busy machine it measures a little less."""
    def mc(_conn, words, _body):
        time.sleep(2 * SLOW_S if words[1:2] == [key] else 0)

    def resp(_conn, args):
        time.sleep(2 * SLOW_S if args[1:2] == [key] else 0)
    return memcached_like(mc) if protocol == "memcached" else redis_like(resp)


def top(proxy, *args):
    return subprocess.run([CTL, "top", f"--socket={proxy.control_path}", *args], capture_output=True,
                          text=True, timeout=scaled(20), env={**os.environ, "TERM": "xterm"})


class Traffic:
    """Half of all requests are for one key."""

    def __init__(self, proxy):
        self.conn = proxy.raw("p")
        self.halt = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        i = 0
        while not self.halt.is_set():
            i += 1
            for key in (b"hot", b"k%d" % i):
                self.conn.send(b"get " + key + b"\r\n").until(b"END\r\n")

    def close(self):
        self.halt.set()
        self.thread.join()
        self.conn.close()


def test_slowlog_as_redis_clients_read_it(world):
    proxy = world.proxy({"p": pool("redis", [world.fake(drowsy("redis"))])}, proxy_options={"slow_ms": 100})
    host, port = proxy.addr()
    c = world.add(redis.Redis(host, port, client_name="report"))
    before = int(time.time())
    assert c.slowlog_get() == [] and c.slowlog_len() == 0

    def quick():
        """An answer that took less than slow_ms, as not all do on a busy machine."""
        c.slowlog_reset()
        began = time.monotonic()
        c.get("fast")
        return time.monotonic() - began < 0.1
    wait_for(quick, 10, "a quick answer")
    assert c.slowlog_len() == 0
    counted = proxy.metric("twinring_pool_slow_requests_total", pool="p")
    c.get("slow")
    assert c.slowlog_len() == 1
    [entry] = c.slowlog_get()
    assert entry["command"] == b"get slow" and entry["duration"] >= SLOW_S * 1e6
    assert before <= entry["start_time"] <= time.time()
    with proxy.raw() as raw:
        assert re.fullmatch(rb"\*1\r\n\*6\r\n:\d+\r\n:\d+\r\n:\d+\r\n\*2\r\n\$3\r\nget\r\n\$4\r\nslow\r\n"
                            rb"\$15\r\n127\.0\.0\.1:\d{5}\r\n\$6\r\nreport\r\n",
                            raw.resp("SLOWLOG", "GET"))
    assert proxy.metric("twinring_pool_slow_requests_total", pool="p") == counted + 1
    [[event, at, latest_ms, longest_ms]] = c.execute_command("LATENCY LATEST")
    assert event == b"command" and before <= at <= time.time() and latest_ms == longest_ms >= SLOW_S * 1e3
    assert c.execute_command("LATENCY HISTORY", "command") == [[at, latest_ms]]
    assert c.execute_command("LATENCY HISTORY", "fork") == []
    assert c.execute_command("LATENCY RESET", "fork") == 0 and c.slowlog_len() == 1
    assert c.execute_command("LATENCY RESET") == 1 and c.execute_command("LATENCY LATEST") == []
    c.get("slow")
    c.slowlog_reset()
    assert c.slowlog_len() == 0


def test_another_limit_counts_after_a_reload(world):
    proxy = world.proxy({"p": pool("redis", [world.fake(drowsy("redis"))])}, proxy_options={"slow_ms": 10000})
    c = world.add(redis.Redis(*proxy.addr()))
    c.get("slow")
    assert c.slowlog_len() == 0
    proxy.proxy_options["slow_ms"] = 100
    proxy.write_config()
    proxy.signal(signal.SIGHUP)
    wait_for(lambda: c.get("slow") is None and c.slowlog_len() > 0, 10, "the new limit")


def test_stats_of_memcached(world):
    proxy = world.proxy({"p": pool("memcached", [world.fake(drowsy("memcached"))])},
                        proxy_options={"slow_ms": 100})
    c = world.add(pymemcache.Client(proxy.addr()))
    c.get("slow")
    told = {k: v for k, v in c.stats("slow").items()}
    assert told[b"slow:0:key"] == b"slow" and told[b"slow:0:server"] == b"s0"
    assert SLOW_S * 1e6 <= int(told[b"slow:0:server_us"]) <= int(told[b"slow:0:took_us"])
    world.add(Traffic(proxy))
    wait_for(lambda: c.stats("hot").get(b"hot:1:key") == b"hot", 20, "the hot key")
    assert c.stats("hot")[b"hot:1:server"] == b"s0"


def test_top_of_a_lone_proxy(world):
    servers = [world.fake(drowsy("memcached")) for _ in range(2)]
    proxy = world.proxy({"p": pool("memcached", servers, weights=[1, 3])}, proxy_options={"slow_ms": 100})
    world.add(Traffic(proxy))

    def hottest():
        with proxy.control() as c:
            return c.call("hot")["hot"]

    def found():  # the figure is made from samples: the first few say little
        hot = hottest()
        return [h["key"] for h in hot] == ["hot"] and 35 <= hot[0]["percent"] <= 65
    wait_for(found, 20, "the hot key, no other, with about half of the requests")
    world.add(proxy.raw()).send(b"get slow\r\n").until(b"END\r\n")

    doc = json.loads(top(proxy, "--once", "--json").stdout)
    [p] = doc["pools"]
    [slow] = [s for s in doc["slow"] if s["key"] == "slow"]  # a busy machine makes others slow, too
    assert p["requests_per_s"] > 10 and p["clients"] == 2 and p["hit_percent"] == 0 and p["latency_us"] > 0
    assert [(s["server"], s["address"], s["weight"], s["state"]) for s in p["servers"]] == [
        (f"s{i}", server.text, 1 + 2 * i, "up") for i, server in enumerate(servers)]
    assert sum(s["share_percent"] for s in p["servers"]) == pytest.approx(100, abs=0.1)
    assert p["servers"][1]["share_percent"] > 60
    assert (slow["pool"], slow["command"], slow["key"], slow["keys"]) == ("p", "get", "slow", 1)
    assert slow["server"] in ("s0", "s1") and slow["took_us"] >= slow["server_us"] >= SLOW_S * 1e6
    assert abs(slow["at_ms"] / 1000 - time.time()) < 60

    text = top(proxy, "--once").stdout
    assert re.search(r"^p: \d+ requests/s, 0 % hits, [\d.]+ ms, 0 errors/s, 2 clients$", text, re.M), text
    assert re.search(rf"^s1 +{servers[1].text} +[67]\d\.\d +\d+ +0 +[-\d.]+ +[-\d.]+ +\d+ up$", text, re.M), text

    def shows_half():  # soon after the start one sample may stand for most requests
        line = re.search(r"^p s[01] +(\d\d\.\d)  hot$", top(proxy, "--once").stdout, re.M)
        return line and 35 <= float(line[1]) <= 65
    wait_for(shows_half, 60, "top to show the hot key with about half of the requests")
    assert re.search(r"^\d\d:\d\d:\d\d +\d{3,}\.\d\d +\d{3,}\.\d\d  p s[01] +get slow$", text, re.M), text
    assert max(map(len, text.splitlines())) <= 80
    r = top(proxy, "--once", "other")
    assert r.returncode == 3 and "no proxy here has a pool 'other'" in r.stderr


def test_the_page_hides_keys(world):
    """The rest of a slow request is still there. A reload with `page_keys` shows the names."""
    proxy = world.proxy({"p": pool("memcached", [world.fake(drowsy("memcached"))])},
                        proxy_options={"slow_ms": 100})
    world.add(Traffic(proxy))
    world.add(proxy.raw()).send(b"get slow\r\n").until(b"END\r\n")

    def keys():
        doc = json.loads(proxy.http("/status.json")[1])
        assert {s["command"] for s in doc["slow"]} == {"get"}
        return [{entry["key"] for entry in doc[part]} for part in ("slow", "hot")]
    wait_for(lambda: keys() == [{"(hidden)"}, {"(hidden)"}], 20, "a slow request and a hot key")
    proxy.proxy_options["page_keys"] = True
    proxy.write_config()
    proxy.signal(signal.SIGHUP)
    wait_for(lambda: "slow" in keys()[0] and "hot" in keys()[1], 20, "the keys")


def test_an_option_shows_keys_if_the_file_cannot(world):
    server, port, page = world.fake(drowsy("memcached")), env.free_port(), env.free_port()
    path = world.dir / "nutcracker.yml"
    path.write_text(f"p:\n  listen: 127.0.0.1:{port}\n  servers:\n   - {server.text}:1\n")
    world.proxy(config_path=path,
                argv=[env.PROXY, "-c", path, f"--metrics=127.0.0.1:{page}", "--page-keys"])
    world.add(Raw(("127.0.0.1", port))).send(b"get slow\r\n").until(b"END\r\n")

    def keys():
        with urllib.request.urlopen(f"http://127.0.0.1:{page}/status.json") as answer:
            return [entry["key"] for entry in json.load(answer)["slow"]]
    wait_for(lambda: keys() == ["slow"], 20, "the slow request")


def test_top_draws_again_and_leaves_the_terminal_as_it_was(world):
    """On 80 columns and 12 rows it shows a part, and never scrolls."""
    proxy = world.proxy({"p": pool("memcached", [world.fake(drowsy("memcached")) for _ in range(15)])})
    person, terminal = pty.openpty()
    ioctl(terminal, TIOCSWINSZ, struct.pack("HHHH", 12, 80, 0, 0))
    popen = subprocess.Popen([CTL, "top", f"--socket={proxy.control_path}"], stdout=terminal,
                             stderr=terminal, env={**os.environ, "TERM": "xterm"})
    os.close(terminal)
    seen = b""
    while seen.count(b"\033[H") < 4:  # the first is from clearing, if any
        seen += os.read(person, 65536)
    popen.send_signal(signal.SIGINT)
    assert popen.wait(scaled(10)) == 0
    os.close(person)
    frame = seen.split(b"\033[H")[2]
    assert frame.count(b"\n") < 12 and b"REQ/S" in frame and b"s3 " in frame
    assert set(re.findall(rb"\033\[\??[\d;]*[A-Za-z]", seen)) <= {b"\033[H", b"\033[J", b"\033[K",
                                                                 b"\033[2J", b"\033[1;31m", b"\033[0m"}


def test_top_names_a_server_that_is_not_used(world):
    servers = [world.fake(drowsy("memcached")) for _ in range(2)]
    options = {"auto_eject_hosts": True, "server_failure_limit": 1, "server_retry_timeout_ms": 60000}
    proxy = world.proxy({"keeps": pool("memcached", servers), "ejects": pool("memcached", servers, **options)})
    servers[1].refuse()
    for name in ("keeps", "ejects"):
        conn = world.add(proxy.raw(name))
        for i in range(30):
            conn.send(b"get k%d\r\n" % i).line()
    wait_for(lambda: proxy.stats()["ejects"]["server_ejects"] == 1, 10, "the server to be ejected")
    lines = [line for line in top(proxy, "--once").stdout.splitlines() if line.startswith("s1 ")]
    assert [re.search(r"(failing|out \d+ s)$", line)[1].split()[0] for line in lines] == ["failing", "out"], lines


def test_top_says_why_there_is_nothing(world):
    r = subprocess.run([CTL, "top", "--once", f"--run-dir={world.dir}"], capture_output=True, text=True)
    assert r.returncode == 5 and "there is no proxy" in r.stderr
    r = subprocess.run([CTL, "top", "--once", f"--socket={world.dir}/x.sock"], capture_output=True, text=True)
    assert r.returncode == 5 and "x.sock: No such file" in r.stderr
