"""Keeps a real coordinator in a phase for as long as a test wants."""

import fcntl
import json
import os
import socket
import threading

ORDER = ("lineage", "epoch", "step", "version")


class Gate:
    """The agent takes it for one more proxy of its host. It does not acknowledge the phases that
    it holds. The real proxies then serve in such a phase, and the coordinator starts no job."""

    def __init__(self, run_dir, hello):
        """hello: what a real proxy answers to that method."""
        self.hello = {name: hello[name] for name in ("service", "version", "protocol")}
        self.hello["pid"] = os.getpid()
        self.lock = threading.Lock()
        self.held, self.topology, self.conn = set(), {}, None
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(str(run_dir / "gate.sock"))
        self.listener.listen()
        threading.Thread(target=self._serve, daemon=True).start()
        # The agent finds proxies by their locks.
        self.lock_file = open(run_dir / "gate.new", "w")
        fcntl.flock(self.lock_file, fcntl.LOCK_EX)
        print(os.getpid(), file=self.lock_file, flush=True)
        (run_dir / "gate.new").rename(run_dir / "gate.lock")

    @property
    def transition(self):
        """The rules in the newest topology; {} at rest."""
        return self.topology.get("transitions", {}).get("p", {})

    @property
    def phase(self):
        return self.transition.get("phase")

    def hold(self, *phases):
        """Hold these phases from now on, and let all others pass."""
        with self.lock:
            was_held = self.phase in self.held
            self.held = set(phases) - {None}
            if was_held and self.phase not in self.held:
                self._send({"event": "drained", **self._order()})

    def _order(self):
        return {name: self.topology[name] for name in ORDER if name in self.topology}

    def _send(self, message):
        self.conn.sendall(json.dumps(message).encode() + b"\n")

    def _answer(self, method, params):
        if method == "hello":
            return {"result": self.hello}
        if method == "topology.change":
            return {"error": {"code": "INVALID", "message": "it takes only whole topologies"}}
        if method == "topology.apply":
            self.topology = params
        return {"result": {**self._order(), "lease_ms": params.get("lease_ms", 0),
                           "drained": self.phase not in self.held}}

    def _serve(self):
        while self.listener.fileno() >= 0:
            try:
                conn, _ = self.listener.accept()
                with conn, conn.makefile("rb") as lines:
                    for request in map(json.loads, lines):
                        with self.lock:
                            self.conn = conn
                            answer = self._answer(request["method"], request.get("params", {}))
                            self._send({"id": request["id"], **answer})
            except OSError:
                pass  # the agent dials again, or the test is over

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.lock_file.close()
