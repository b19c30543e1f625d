"""Blocking pops whose answer does not come: the client gets an error, a metric counts the pop, and
no further pop is sent for the key until the answer has come or the connection is closed."""

import os
import signal

import pytest

from harness.checkers.oracle import owners
from harness.clients.wire import command, decode
from harness.env import scaled, wait_for
from harness.faults.relay import ChaosRelay
from harness.pools.walk import Walk
from harness.processes.proxy import pool

KEYS = [b"q%d" % i for i in range(60)]
JOBS = 5

# The type of the queue, and the pop. BUSY has jobs; IDLE is empty, and on another server.
POPS = {
    "blpop": ("list", "BLPOP BUSY 0"),
    "brpop-two": ("list", "BRPOP BUSY IDLE 0"),
    "brpop-idle-first": ("list", "BRPOP IDLE BUSY 0"),
    "blmpop-two": ("list", "BLMPOP 0 2 IDLE BUSY LEFT"),
    "bzpopmin-two": ("zset", "BZPOPMIN BUSY IDLE 0"),
    "bzmpop-two": ("zset", "BZMPOP 0 2 BUSY IDLE MAX COUNT 1"),
    "blmove": ("list", "BLMOVE BUSY {BUSY}taken LEFT LEFT 0"),
    "xreadgroup": ("stream", "XREADGROUP GROUP g me COUNT 1 BLOCK 0 STREAMS BUSY >"),
}


class Queues:
    """Two servers behind relays. With `phase` the busy queue is moving to a third one."""

    def __init__(self, world, kind, pop, phase=None, **options):
        self.world, self.kind = world, kind
        servers = world.redis(3 if phase else 2)
        relays = [world.add(ChaosRelay(s.addr)) for s in servers]
        options = {"timeout_ms": int(scaled(700)), "hash_tag": "{}", "hash": "md5",
                   "server_failure_limit": 1000, **options}
        ring = pool("redis", relays[:2], names=["a", "b"], **options)
        target = pool("redis", relays, names=["a", "b", "c"][:len(relays)], **options)
        self.proxy = world.proxy({"p": ring}, threads=2)
        before, after = owners(ring, KEYS), owners(target, KEYS)
        self.server, self.relay = servers[-1], relays[-1]
        self.busy = next(k for k in KEYS if after[k] == self.relay.text)
        self.idle = next(k for k in KEYS if before[k] == after[k] == relays[0].text)
        self.pop = command(*(word.replace(b"BUSY", self.busy).replace(b"IDLE", self.idle)
                             for word in pop.encode().split()))
        self.fill()
        if phase:
            for s, r in zip(servers, relays):
                r.raw = s.raw
            walk = Walk([self.proxy], ring, target, relays, KEYS, storage=True)
            walk.to("prepare").to("hold").to(phase)
        # Both threads get their connections. In a ring change the first pop is to move the key.
        for _ in range(2):
            other = next(k for k in KEYS if after[k] == self.relay.text and k != self.busy)
            assert self.client().resp("DEL", other) == b":0\r\n"

    def client(self):
        return self.world.add(self.proxy.raw())

    def fill(self):
        with self.proxy.raw() as c:
            for i in range(1, JOBS + 1):
                c.resp(*{"list": ("RPUSH", self.busy, f"job{i}"),
                         "zset": ("ZADD", self.busy, str(i), f"job{i}"),
                         "stream": ("XADD", self.busy, f"{i}-1", "job", str(i))}[self.kind])
            if self.kind == "stream":
                assert c.resp("XGROUP", "CREATE", self.busy, "g", "0") == b"+OK\r\n"

    def left(self):
        if self.kind == "stream":
            return JOBS - decode(self.server.call("XPENDING", self.busy, "g"))[0]
        return decode(self.server.call("LLEN" if self.kind == "list" else "ZCARD", self.busy))

    def count(self, name):
        return self.proxy.metric(f"twinring_pool_{name}_total", pool="p")

    def take_without_answer(self):
        """The server runs a client's pop, and the relay keeps the answer."""
        def stall_at_pop(data):
            if any(word in data for word in (b"pop", b"lmove", b"xreadgroup")):
                self.relay.down.stall()
                self.relay.up.mutate = None
            return data
        self.relay.up.mutate = stall_at_pop
        c = self.client()
        c.send(self.pop)
        wait_for(lambda: self.left() == JOBS - 1, 10, "the pop to run")
        return c

    def others_pop_in_vain(self):
        """Clients of both threads, one after the other."""
        for _ in range(4):
            assert self.client().resp("BLPOP", self.busy, "0").startswith(
                b"-UNAVAILABLE Connection timed")
        assert self.left() == JOBS - 1 and self.count("pops_unanswered") == 1

    def serves_again(self):
        with self.proxy.raw() as c:
            def pops():
                c.send(self.pop)
                return b"job" in c.resp_raw()
            wait_for(pops, 15, "a pop to bring a job")


@pytest.mark.parametrize("name", POPS)
def test_the_answer_never_comes(world, name):
    q = Queues(world, *POPS[name])
    assert q.take_without_answer().resp_raw().startswith(b"-UNAVAILABLE Connection timed out")
    q.others_pop_in_vain()
    assert q.count("pops_lost") == 0
    q.relay.drop_all()
    q.relay.down.flow()
    wait_for(lambda: q.count("pops_lost") == 1, 10, "the pop to count as lost")
    assert f"an element of '{q.busy.decode()}' may be lost" in q.proxy.log()
    q.serves_again()
    assert q.left() == JOBS - 2


@pytest.mark.parametrize("phase", [None, "dual"])
@pytest.mark.parametrize("name", ["brpop-two", "bzmpop-two"])
def test_the_answer_comes_late(world, name, phase):
    q = Queues(world, *POPS[name], phase=phase)
    assert q.take_without_answer().resp_raw().startswith(b"-UNAVAILABLE Connection timed out")
    q.others_pop_in_vain()
    q.relay.down.flow()
    wait_for(lambda: q.count("put_back") == 1, 10, "the job to be put back")
    assert q.left() == JOBS and q.count("pops_lost") == 0
    q.serves_again()


@pytest.mark.parametrize("phase", [None, "dual"])
def test_the_server_dies_with_the_answer(world, phase):
    q = Queues(world, *POPS["brpop-two"], phase=phase, timeout_ms=30000)
    c = q.take_without_answer()
    q.relay.refuse()
    q.relay.drop_all()
    assert c.resp_raw().startswith(b"-UNAVAILABLE Connection closed by server")
    assert (q.count("pops_unanswered"), q.count("pops_lost")) == (1, 1)
    # A pop that no server got is no reason for an error: the other queue is served.
    c.send(q.pop)
    q.client().resp("RPUSH", q.idle, "x")
    assert decode(c.resp_raw()) == [q.idle, b"x"]
    assert q.count("pops_unanswered") == 1


def test_other_queues_are_served_and_the_next_client_gets_the_late_job(world):
    q = Queues(world, *POPS["brpop-two"])
    c = q.take_without_answer()
    assert c.resp_raw().startswith(b"-UNAVAILABLE Connection timed out")
    c.send(q.pop)
    q.client().resp("RPUSH", q.idle, "x")
    assert decode(c.resp_raw()) == [q.idle, b"x"]
    c.send(q.pop)
    assert c.silent(scaled(0.3)) and q.left() == JOBS - 1
    q.relay.down.flow()
    assert decode(c.resp_raw()) == [q.busy, b"job%d" % JOBS]


def test_the_server_is_ejected_before_it_answers(world):
    q = Queues(world, *POPS["brpop-two"], auto_eject_hosts=True, server_failure_limit=1,
               server_retry_timeout_ms=60000)
    c = q.take_without_answer()
    assert c.resp_raw().startswith(b"-UNAVAILABLE Connection timed out")
    wait_for(lambda: c.resp("LLEN", q.busy) == b":0\r\n", 10, "the other server to get the key")
    q.relay.down.flow()
    wait_for(lambda: q.count("put_back") == 1, 10, "the job to be put back")
    assert decode(c.resp("BRPOP", q.busy, "5")) == [q.busy, b"job%d" % JOBS]


def test_a_server_that_was_replaced_stops_no_pops(world):
    q = Queues(world, *POPS["blpop"])
    c = q.take_without_answer()
    assert c.resp_raw().startswith(b"-UNAVAILABLE Connection timed out")
    path = q.proxy.config_path
    path.write_text(path.read_text().replace(q.relay.text, q.server.text))
    os.kill(q.proxy.pid, signal.SIGHUP)
    wait_for(lambda: b"job2" in c.resp("BLPOP", q.busy, "1"), 5, "a pop at the new address")
    assert q.count("pops_lost") == 0  # the old connection is still open


def test_the_push_that_puts_a_job_back_times_out(world):
    """The proxy waits for its answer: the job is neither reported as lost nor pushed twice."""
    q = Queues(world, *POPS["blpop"])
    assert q.take_without_answer().resp_raw().startswith(b"-UNAVAILABLE Connection timed out")
    q.relay.up.stall()
    q.relay.down.flow()
    wait_for(lambda: q.proxy.metric("twinring_server_timedout_total", pool="p", server="b") == 2,
             10, "the push to time out")
    q.relay.up.flow()
    wait_for(lambda: q.count("put_back") == 1, 10, "the job to be put back")
    assert q.left() == JOBS and q.count("pops_lost") == 0
