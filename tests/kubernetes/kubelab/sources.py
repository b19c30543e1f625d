"""The values that a pod can refer to: its own fields, ConfigMaps and Secrets."""

import base64
import json
import re

from .api import Api, Json
from .network import node_address


class ConfigError(Exception):
    """A container cannot start now. The kubelet tries again."""


class Sources:
    def __init__(self, api: Api, pod: Json, address: str) -> None:
        self.api, self.pod, self.address = api, pod, address
        self.namespace = f"/api/v1/namespaces/{pod['metadata']['namespace']}"

    def field(self, path: str) -> str:
        meta, spec = self.pod["metadata"], self.pod["spec"]
        if match := re.fullmatch(r"metadata\.(labels|annotations)(?:\['(.*)'\])?", path):
            pairs = meta.get(match[1], {})
            if match[2]:
                return pairs.get(match[2], "")
            return "\n".join(f"{key}={json.dumps(pairs[key])}" for key in sorted(pairs))
        part, _, name = path.partition(".")
        if part == "status":
            return self.address if name.startswith("podIP") else node_address(spec["nodeName"])
        return self.pod[part][name]

    def data(self, kind: str, reference: Json, keys: list[str]) -> dict[str, bytes]:
        """All data of a "configMap" or a "secret". It must have `keys`, unless it is optional."""
        name = reference.get("name") or reference["secretName"]
        found = self.api.find(f"{self.namespace}/{kind.lower()}s/{name}")
        if found is None:
            if reference.get("optional"):
                return {}
            raise ConfigError(f'{kind} "{name}" not found')
        data = {key: base64.b64decode(text) if kind == "secret" else text.encode()
                for key, text in found.get("data", {}).items()}
        data |= {key: base64.b64decode(text) for key, text in found.get("binaryData", {}).items()}
        for key in keys:
            if key not in data and not reference.get("optional"):
                raise ConfigError(f'{kind} "{name}" has no key "{key}"')
        return data
