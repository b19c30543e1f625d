"""A relay that one proxy cannot use: set `relay.sock.shut_out` to that proxy. Or set
`relay.sock.only` to the processes that can use it."""

import glob
import os
import re
import socket
import subprocess

from harness.faults.relay import ChaosRelay


def has_connection(pids, port, peer_port):
    """True if one of the processes has the TCP socket with these ports."""
    # ss lets the kernel filter. On a busy machine, reading all of /proc/net/tcp stalls the relay.
    rows = subprocess.check_output(["ss", "-Htne", f"sport = :{port} and dport = :{peer_port}"],
                                   text=True)
    inodes = {f"socket:[{inode}]" for inode in re.findall(r"ino:(\d+)", rows)}
    for fd in (fd for pid in pids for fd in glob.glob(f"/proc/{pid}/fd/*")):
        try:
            if os.readlink(fd) in inodes:
                return True
        except FileNotFoundError:
            pass
    return False


class Bouncer(socket.socket):
    """A listener that closes the connections of some processes."""
    shut_out = only = None

    def admits(self, port):
        ports, only, shut_out = (port, self.getsockname()[1]), self.only, self.shut_out
        if only:
            return has_connection([process.pid for process in only], *ports)
        return not (shut_out and has_connection([shut_out.ready["pid"]], *ports))

    def accept(self):
        while True:
            client, peer = super().accept()
            if self.admits(peer[1]):
                return client, peer
            client.close()


class PartialRelay(ChaosRelay):
    def listener(self):
        return Bouncer()
