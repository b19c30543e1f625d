"""memcached 1.6.9 to 1.6.25 crashes if its client disconnects near the end of a key dump. So each
program reads a dump to its end, also if it needs no more keys."""

import socket
import threading

from harness.env import wait_for
from harness.faults.fake import FakeServer
from harness.pools.doctored import doctor, pool_of, store
from harness.pools.operated import OperatedPool

KEYS = [b"%0100d" % i for i in range(30000)]


class DumpWatcher(FakeServer):
    """A relay that holds back the second half of a dump until `go_on` is set, and records whether
    the client took all of it."""

    def __init__(self, server):
        self.server, self.ends = server, []
        self.is_half_way, self.go_on = threading.Event(), threading.Event()
        super().__init__(self._relay)

    def _replies(self, behind, client):
        keys = 0
        try:
            for line in behind.makefile("rb"):
                keys += line.startswith(b"key=")
                if keys == len(KEYS) // 2:
                    self.is_half_way.set()
                    self.go_on.wait(120)
                client.sendall(line)
                if keys > 0 and line == b"END\r\n":
                    self.ends.append("whole")
                    keys = 0
        except OSError:
            pass
        if keys > 0:
            self.ends.append("cut")

    def _relay(self, conn):
        with socket.create_connection(self.server.addr) as behind:
            for s in behind, conn.sock:
                s.settimeout(None)
            replies = threading.Thread(target=self._replies, args=(behind, conn.sock), daemon=True)
            replies.start()
            try:
                while data := conn.sock.recv(1 << 16):
                    behind.sendall(data)
            finally:
                behind.shutdown(socket.SHUT_WR)
                replies.join(120)


def watched(world):
    server, = world.memcached(1)
    with server.raw() as c:
        store(c, "memcached", KEYS)
    return world.add(DumpWatcher(server))


def test_doctor_reads_on_after_its_sample(world):
    watcher = watched(world)
    watcher.go_on.set()
    doctor(world, pool_of("memcached", [watcher]))
    assert wait_for(lambda: watcher.ends, 60, "the end of the dump") == ["whole"]


def test_the_mover_reads_on_after_an_abort(world):
    watcher, (new,) = watched(world), world.memcached(1)
    cache = OperatedPool(world, "memcached", [watcher])
    cache.begin("replace", "p", "s0", new.text)
    assert watcher.is_half_way.wait(120)
    cache.ctl("transition", "abort", "p")
    cache.wait(lambda: (cache.transition() or {}).get("phase") != "dual", "the abort")
    watcher.go_on.set()
    assert wait_for(lambda: watcher.ends, 60, "the end of the dump")[0] == "whole"
