"""The kubelet's port. The API server asks it for `kubectl logs` and `kubectl exec`."""

import contextlib
import json
import os
import ssl
import subprocess
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import IO, Any
from urllib.parse import parse_qs, urlsplit

from . import runtime
from .api import Json, background
from .control_plane import CERTIFICATE, KEY
from .kubelet import PORT, Kubelet
from .run import Run
from .websocket import WebSocket

STDIN, STDOUT, STDERR, RESULT, END_OF_CHANNEL = 0, 1, 2, 3, 255
OPTIONS = {"containerLogs": {"follow", "previous", "tailLines"},
           "exec": {"command", "input", "output", "error"}}


def _copy_output(pipe: IO[bytes], socket: WebSocket, channel: int) -> None:
    with pipe, contextlib.suppress(OSError):
        while data := os.read(pipe.fileno(), 32768):
            socket.send(channel, data)


def _copy_input(socket: WebSocket, pipe: IO[bytes] | None) -> None:
    with contextlib.suppress(OSError, ValueError):
        for channel, data in socket.messages():
            if pipe and channel == STDIN:
                pipe.write(data)
                pipe.flush()
            elif pipe and channel == END_OF_CHANNEL:
                pipe.close()
    if pipe:
        with contextlib.suppress(OSError):
            pipe.close()


def _result(code: int) -> Json:
    if code == 0:
        return {"status": "Success"}
    return {"status": "Failure", "reason": "NonZeroExitCode",
            "details": {"causes": [{"reason": "ExitCode", "message": str(code)}]}}


class Request(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    kubelet: Kubelet

    def do_GET(self) -> None:
        self.close_connection = True
        url = urlsplit(self.path)
        kind, *names = url.path.strip("/").split("/")
        query = parse_qs(url.query, keep_blank_values=True)
        if kind not in OPTIONS or len(names) != 3 or query.keys() - OPTIONS[kind]:
            return self._begin(400, f"the lab's kubelet does not serve {self.path}")
        container = self.kubelet.container(*names)
        runs = list(container.runs) if container else []
        if container and "previous" in query and not container.waiting:
            runs = runs[:-1]
        if not runs or kind == "exec" and runs[-1].ended.is_set():
            return self._begin(400, f"container {names[2]} does not run")
        with contextlib.suppress(OSError):  # the client has gone
            (self._execute if kind == "exec" else self._send_log)(runs[-1], query)

    do_POST = do_GET

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def _begin(self, status: int, text: str = "") -> None:
        self.send_response(status)
        self.send_header("Content-Type", "text/plain")
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(text.encode())

    def _send_log(self, run: Run, query: dict[str, list[str]]) -> None:
        self._begin(200)
        with open(run.log, "rb") as log:
            lines = log.readlines()
            count = int(query["tailLines"][0]) if "tailLines" in query else len(lines)
            self.wfile.write(b"".join(lines[max(len(lines) - count, 0):]))
            has_ended = "follow" not in query
            while not has_ended:
                has_ended = run.ended.wait(0.2)
                self.wfile.write(log.read())

    def _execute(self, run: Run, query: dict[str, list[str]]) -> None:
        if "Sec-WebSocket-Key" not in self.headers:
            return self._begin(400, "the lab's kubelet speaks only WebSocket")
        socket = WebSocket(self)
        try:
            process = runtime.execute(
                run.launch, run.pid, query["command"], stderr=subprocess.PIPE,
                stdin=subprocess.PIPE if "input" in query else subprocess.DEVNULL)
        except OSError as error:
            reader = background(_copy_input, socket, None)
            result = {"status": "Failure", "message": str(error)}
        else:
            reader = background(_copy_input, socket, process.stdin)
            copies = [background(_copy_output, process.stdout, socket, STDOUT),
                      background(_copy_output, process.stderr, socket, STDERR)]
            result = _result(runtime.exit_code(process))
            for copy in copies:
                copy.join()
        socket.send(RESULT, json.dumps(result).encode())
        socket.close()
        reader.join()


def serve(kubelet: Kubelet, folder: Path) -> None:
    Request.kubelet = kubelet
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / CERTIFICATE, folder / KEY)
    server = ThreadingHTTPServer(("", PORT), Request)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    server.serve_forever(poll_interval=3600)
