"""A DNS server on a loopback address, and a mount namespace whose programs ask it. Needs root."""

import contextlib
import os
import random
import select
import socket
import struct
import threading
import time

from .mounts import Mounts

TYPE_A, TYPE_PTR, TYPE_SRV = 1, 12, 33
NO_ERROR, FORMAT_ERROR, SERVER_FAILURE, NO_SUCH_NAME = 0, 1, 2, 3
TRUNCATED, UDP_MAX, TCP_MAX = 0x0200, 512, 65535


def record(kind, data):
    return struct.pack("!HHHIH", 0xC00C, kind, 1, 0, len(data)) + data


def wire_name(name):
    return b"".join(bytes([len(x)]) + x.encode() for x in name.split(".") if x) + b"\0"


def srv_record(target, port, priority=0):
    return record(TYPE_SRV, struct.pack("!HHH", priority, 50, port) + wire_name(target))


class Dns:
    """Programs that are started behind `run` find the names in `names`: {name: [IPv4 address]},
    and those in `services`: {name: [(target, port)]}, where a third item is the priority."""

    def __init__(self, world, search=".", options="timeout:5 attempts:1"):
        self.names = {}
        self.services = {}
        self.pointers = {}  # {IPv4 address: [name]}; None for an address: no answer comes
        self.delay = 0  # seconds before each answer
        self.failure = None  # "silent", or "error"
        # "silent", "error", or "truncated": one record, also by TCP. Only for SRV records.
        self.srv_failure = None
        # "consul": by UDP it gives three records, with EDNS as many as fit, and does not say so.
        # "old": it refuses EDNS.
        self.kind = None
        self.serves_tcp = True
        self.tcp_stalls = 0  # so many of the next questions by TCP get only the first byte
        self.stalled = []    # their connections
        self.before_srv = lambda: None
        self.questions = self.srv_questions = 0
        self.sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        host = f"127.53.{os.getpid() % 256}.{random.SystemRandom().randrange(1, 255)}"
        self.sock.bind((host, 53))
        self.listener = socket.create_server((host, 53))
        self.is_open = True
        files = {"hosts": "127.0.0.1 localhost\n",
                 "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
                 "resolv.conf": f"nameserver {host}\nsearch {search}\n"
                                f"options {options}\n"}
        for name, text in files.items():
            (world.dir / name).write_text(text)
        self.run = world.add(Mounts([(f"/etc/{n}", world.dir / n) for n in files])).run
        self.thread = threading.Thread(target=self._serve, daemon=True)
        self.thread.start()

    def _serve(self):
        while self.is_open:
            ready = select.select([self.sock, self.listener], [], [], 0.05)[0]
            if self.sock in ready:
                question, peer = self.sock.recvfrom(UDP_MAX)
                if self.failure != "silent" and (answer := self._answer(question, UDP_MAX)):
                    self.sock.sendto(answer, peer)
            if self.listener in ready:
                self._serve_tcp()

    def _serve_tcp(self):
        with contextlib.suppress(OSError, struct.error), self.listener.accept()[0] as conn:
            conn.settimeout(5)
            while size := conn.recv(2, socket.MSG_WAITALL):
                question = conn.recv(struct.unpack("!H", size)[0], socket.MSG_WAITALL)
                if self.tcp_stalls > 0:
                    self.tcp_stalls -= 1
                    self.stalled.append(conn.dup())
                    conn.sendall(b"\0")
                    return
                if not self.serves_tcp or not (answer := self._answer(question, TCP_MAX)):
                    return
                conn.sendall(struct.pack("!H", len(answer)) + answer)

    def _answer(self, question, size_max):
        at, labels = 12, []
        while question[at]:
            labels.append(question[at + 1:at + 1 + question[at]].decode())
            at += 1 + question[at]
        name, kind = ".".join(labels), struct.unpack_from("!H", question, at + 1)[0]
        failure, records = self.failure, []
        has_edns = question[11] > 0
        if has_edns and size_max == UDP_MAX:
            size_max = struct.unpack_from("!H", question, at + 8)[0]
        if kind == TYPE_A:
            self.questions += 1
            time.sleep(self.delay)
            records = [record(TYPE_A, socket.inet_aton(a)) for a in self.names.get(name) or []]
        if kind == TYPE_SRV:
            self.before_srv()
            self.srv_questions += 1
            failure = failure or self.srv_failure
            records = [srv_record(*target) for target in self.services.get(name, [])]
        flags = NO_ERROR if self.names.get(name) or name in self.services else NO_SUCH_NAME
        if kind == TYPE_PTR:
            targets = self.pointers.get(".".join(labels[3::-1]), [])
            failure = "silent" if targets is None else failure
            records = [record(TYPE_PTR, wire_name(target)) for target in targets or []]
            flags = NO_ERROR if records else NO_SUCH_NAME
        if failure == "silent":
            return None
        if failure == "error":
            flags, records = SERVER_FAILURE, []
        if self.kind == "old" and has_edns:
            flags, records = FORMAT_ERROR, []
        if self.kind == "consul" and size_max != TCP_MAX and records:
            fitting = (size_max - at - 5) // max(map(len, records)) if has_edns else 3
            records = random.sample(records, min(fitting, len(records)))
        if failure == "truncated" or at + 5 + sum(map(len, records)) > size_max:
            flags, records = flags | TRUNCATED, records[:1]
        head = question[:2] + struct.pack("!HHHHH", 0x8180 | flags, 1, len(records), 0, 0)
        return head + question[12:at + 5] + b"".join(records)

    def close(self):
        self.is_open = False
        self.thread.join()
        for s in (self.sock, self.listener, *self.stalled):
            s.close()
