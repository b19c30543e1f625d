"""A DNS server on a loopback address, and a mount namespace whose programs ask it. Needs root."""

import os
import random
import socket
import struct
import threading
import time

from .mounts import Mounts

TYPE_A = 1
NO_ERROR, SERVER_FAILURE, NO_SUCH_NAME = 0, 2, 3


class Dns:
    """Programs that are started behind `run` find the names in `names`: {name: [IPv4 address]}."""

    def __init__(self, world):
        self.names = {}
        self.delay = 0  # seconds before each answer
        self.failure = None  # "silent", or "error"
        self.questions = 0
        self.sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        host = f"127.53.{os.getpid() % 256}.{random.SystemRandom().randrange(1, 255)}"
        self.sock.bind((host, 53))
        self.sock.settimeout(0.05)
        self.is_open = True
        files = {"hosts": "127.0.0.1 localhost\n",
                 "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
                 "resolv.conf": f"nameserver {host}\nsearch .\noptions timeout:5 attempts:1\n"}
        for name, text in files.items():
            (world.dir / name).write_text(text)
        self.run = world.add(Mounts([(f"/etc/{n}", world.dir / n) for n in files])).run
        self.thread = threading.Thread(target=self._serve, daemon=True)
        self.thread.start()

    def _serve(self):
        while self.is_open:
            try:
                question, peer = self.sock.recvfrom(512)
            except TimeoutError:
                continue
            if self.failure != "silent":
                self.sock.sendto(self._answer(question), peer)

    def _answer(self, question):
        at, labels = 12, []
        while question[at]:
            labels.append(question[at + 1:at + 1 + question[at]].decode())
            at += 1 + question[at]
        is_a = struct.unpack_from("!H", question, at + 1)[0] == TYPE_A
        if is_a:
            self.questions += 1
            time.sleep(self.delay)
        addresses = self.names.get(".".join(labels))
        code = SERVER_FAILURE if self.failure else NO_ERROR if addresses else NO_SUCH_NAME
        records = [struct.pack("!HHHIH", 0xC00C, TYPE_A, 1, 0, 4) + socket.inet_aton(a)
                   for a in (addresses if is_a and code == NO_ERROR else [])]
        head = question[:2] + struct.pack("!HHHHH", 0x8180 | code, 1, len(records), 0, 0)
        return head + question[12:at + 5] + b"".join(records)

    def close(self):
        self.is_open = False
        self.thread.join()
        self.sock.close()
