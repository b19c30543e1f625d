"""A program of the system under test: it can be paused, killed and started again."""

import os
import signal
import subprocess
import time


class Orphan:
    """In place of a Popen, for a process whose parent has ended. The test is process 1 of its
    namespace, and so the new parent."""

    def __init__(self, pid):
        self.pid, self.returncode = pid, None

    def poll(self):
        if self.returncode is None:
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            if pid:
                self.returncode = os.waitstatus_to_exitcode(status)
        return self.returncode

    def wait(self, seconds=60):
        wait_until(lambda: self.poll() is not None, seconds, f"process {self.pid} to end")

    def send_signal(self, number):
        if self.poll() is None:
            os.kill(self.pid, number)

    def kill(self):
        self.send_signal(signal.SIGKILL)


class Program:
    """argv runs in the network namespace of process `namespace`, or in the test's own.

    Everything lives in the test's PID namespace, whose end kills it: nothing has to be cleaned up.
    """

    def __init__(self, name, argv, log, namespace=None, stdin=subprocess.DEVNULL, environ=None):
        enter = ["nsenter", "-t", str(namespace), "-n", "--"] if namespace else []
        self.name, self.argv, self.log = name, enter + [str(a) for a in argv], log
        self.stdin, self.environ, self.popen, self.paused = stdin, environ or {}, None, False
        self.own_ends = []  # exit statuses: nobody had told it to end
        self.resumed = self.upgraded = 0  # when its last pause and its last upgrade ended

    def start(self):
        if self.alive():
            return self
        self.note_own_end()
        with open(self.log, "ab") as log:
            self.popen = subprocess.Popen(self.argv, stdin=self.stdin, stdout=log, stderr=log,
                                          env={**os.environ, **self.environ})
        self.paused = False
        return self

    def adopt(self, pid):
        """A child of the program has taken its place."""
        self.popen.kill()
        self.popen.wait()
        self.popen = Orphan(pid)

    def note_own_end(self):
        if self.popen is not None and self.popen.poll() is not None:
            self.own_ends.append(self.popen.returncode)
            self.popen = None

    def alive(self):
        return self.popen is not None and self.popen.poll() is None

    def signal(self, number):
        if self.alive():
            self.popen.send_signal(number)

    def pause(self):
        self.signal(signal.SIGSTOP)
        self.paused = True

    def resume(self):
        if self.paused:
            self.resumed = time.monotonic()
        self.signal(signal.SIGCONT)
        self.paused = False

    def kill(self):
        """As when the machine loses power."""
        self.note_own_end()
        if self.popen is not None:
            self.popen.kill()
            self.popen.wait()
        self.popen, self.paused = None, False

    def stop(self, patience_s=15):
        """As an init script does: ask, then insist."""
        self.note_own_end()
        self.resume()
        self.signal(signal.SIGTERM)
        try:
            if self.popen is not None:
                self.popen.wait(patience_s)
            self.popen = None
        except subprocess.TimeoutExpired:
            self.kill()

    def resident_bytes(self):
        with open(f"/proc/{self.popen.pid}/statm") as f:
            return int(f.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")

    def descriptors(self):
        return len(os.listdir(f"/proc/{self.popen.pid}/fd"))


def wait_until(condition, seconds, what):
    """Poll; an exception of the network counts as not yet. Returns what condition() returned."""
    end = time.monotonic() + seconds
    while True:
        try:
            got = condition()
            if got:
                return got
        except OSError:
            pass
        if time.monotonic() > end:
            raise TimeoutError(f"waited {seconds:g} s for {what}")
        time.sleep(0.05)
