"""A small client of the API server: requests and watches."""

import http.client
import json
import logging
import ssl
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .network import GATEWAY

Json = dict[str, Any]
PORT = 6443


class ApiError(OSError):
    """`errno` is the HTTP status."""


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def background(work: Callable[..., object], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


class Api:
    """Any thread may use it: each request has its own connection."""

    def __init__(self, certificate: Path, token: str) -> None:
        self.tls = ssl.create_default_context(cafile=certificate)
        self.token = token

    def open(self, method: str, path: str, body: Json | None = None) -> http.client.HTTPResponse:
        kind = "strategic-merge-patch+json" if method == "PATCH" else "json"
        connection = http.client.HTTPSConnection(GATEWAY, PORT, context=self.tls)
        connection.request(method, path, None if body is None else json.dumps(body), {
            "Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}",
            "Connection": "close"})
        response = connection.getresponse()
        if response.status >= 300:
            with response:
                raise ApiError(response.status, f"{method} {path}: {response.read().decode()}")
        return response

    def call(self, method: str, path: str, body: Json | None = None) -> Json:
        with self.open(method, path, body) as response:
            return json.load(response)

    def find(self, path: str) -> Json | None:
        try:
            return self.call("GET", path)
        except ApiError as error:
            if error.errno != 404:
                raise
            return None

    def watch(self, path: str, on_change: Callable[[dict[str, Json]], None]) -> None:
        """After each change, a thread calls on_change() with all objects of `path`, by uid."""
        background(self._watch, path, on_change)

    def _watch(self, path: str, on_change: Callable[[dict[str, Json]], None]) -> None:
        while True:
            listed = self.call("GET", path)
            objects = {item["metadata"]["uid"]: item for item in listed["items"]}
            on_change(dict(objects))
            version = listed["metadata"]["resourceVersion"]
            with self.open("GET", f"{path}?watch=1&resourceVersion={version}") as events:
                for event in map(json.loads, events):
                    if event["type"] == "ERROR":
                        logging.info("the watch of %s starts again: %s", path, event["object"])
                        break
                    uid = event["object"]["metadata"]["uid"]
                    objects[uid] = event["object"]
                    if event["type"] == "DELETED":
                        del objects[uid]
                    on_change(dict(objects))
