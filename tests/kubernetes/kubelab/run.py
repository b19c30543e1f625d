"""One run of a container, from its start to its exit, and the actions of probes and hooks."""

import contextlib
import http.client
import os
import signal
import socket
import subprocess
import threading
from pathlib import Path

from . import runtime
from .api import Json, now
from .images import Image
from .pod_site import PodSite

START_ERROR = 128


class Run:
    def __init__(self, site: PodSite, spec: Json, image: Image, log: Path) -> None:
        """Raises ConfigError. A program that cannot start gives a run that has ended."""
        self.spec, self.log, self.address = spec, log, site.sandbox.address
        self.message = log.with_suffix(".message")
        self.launch = site.launch(spec, image, self.message)
        self.started_at = now()
        self.has_started = self.is_ready = False  # what the probes say
        self.ended = threading.Event()
        self.result: Json = {}  # the state `terminated`
        self.process: subprocess.Popen[bytes] | None = None
        for path in (log, self.message):
            path.touch()
            path.chmod(0o666)
        try:
            with open(log, "ab") as file:
                self.process = runtime.start(self.launch, site.sandbox.pid, site.folder / "root",
                                             file)
        except OSError as error:
            self.message.write_text(str(error))
            self.wait()
        self.pid = self.process.pid if self.process else 0

    def wait(self) -> None:
        code = runtime.exit_code(self.process) if self.process else START_ERROR
        if self.process and self.launch.shares_processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)
        message = self.message.read_text(errors="replace")
        if code and not message and self.spec["terminationMessagePolicy"] != "File":
            message = self.log.read_text(errors="replace")[-2048:]
        reason = "StartError" if not self.process else "Error" if code else "Completed"
        self.result = {"exitCode": code, "reason": reason, "message": message,
                       "startedAt": self.started_at, "finishedAt": now()}
        self.ended.set()

    def signal(self, number: int) -> None:
        if self.process:
            self.process.send_signal(number)

    def act(self, action: Json, seconds: float | None) -> str:
        """Runs a probe or a hook for at most `seconds`. Returns why it failed, or ""."""
        try:
            if "exec" in action:
                return self._execute(action["exec"]["command"], seconds)
            if "httpGet" in action:
                return self._get(action["httpGet"], seconds)
            if "tcpSocket" in action:
                port = self._port(action["tcpSocket"]["port"])
                socket.create_connection((self.address, port), seconds).close()
            else:
                self.ended.wait(action["sleep"]["seconds"])
            return ""
        except (OSError, http.client.HTTPException, subprocess.SubprocessError) as error:
            return str(error) or repr(error)

    def _port(self, port: int | str) -> int:
        named = {entry.get("name"): entry["containerPort"] for entry in self.spec.get("ports", [])}
        if isinstance(port, str) and port not in named:
            raise OSError(f'the container has no port "{port}"')
        return named.get(port, port)

    def _execute(self, argv: list[str], seconds: float | None) -> str:
        with runtime.execute(self.launch, self.pid, argv) as process:
            try:
                output = process.communicate(timeout=seconds)[0].decode(errors="replace")
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                raise
        return f"exit {runtime.exit_code(process)}: {output[-1000:]}" if process.returncode else ""

    def _get(self, get: Json, seconds: float | None) -> str:
        headers = {header["name"]: header["value"] for header in get.get("httpHeaders", [])}
        connection = http.client.HTTPConnection(self.address, self._port(get["port"]), seconds)
        with contextlib.closing(connection):
            connection.request("GET", get["path"], headers={"Connection": "close", **headers})
            with connection.getresponse() as response:
                response.read()
                return "" if 200 <= response.status < 400 else f"status {response.status}"
