"""The volumes of a pod, as folders with the owners and modes that the kubelet gives them."""

import os
import shutil
import tempfile
import threading
from pathlib import Path

from .api import Json
from .runtime import Mount
from .sources import ConfigError, Sources

Files = dict[str, tuple[bytes, int]]  # path: content and mode
PROJECTED = ("configMap", "secret", "downwardAPI", "projected")


def _give_to_group(folder: Path, group: int, bits: int) -> None:
    for path in [folder, *folder.rglob("*")]:
        if not path.is_symlink():
            os.chown(path, -1, group)
            path.chmod(path.stat().st_mode | bits | (0o2110 if path.is_dir() else 0))


def _publish(folder: Path, files: Files, group: int | None) -> None:
    """All files change at once: each name is a link through the link `..data`."""
    version = Path(tempfile.mkdtemp(prefix="..", dir=folder))
    version.chmod(0o755)
    for name, (content, mode) in files.items():
        (version / name).parent.mkdir(parents=True, exist_ok=True)
        (version / name).write_bytes(content)
        (version / name).chmod(mode)
    if group is not None:
        _give_to_group(version, group, 0o440)
    current = folder / "..data"
    old = current.resolve() if current.exists() else None
    (folder / "..data_tmp").symlink_to(version.name)
    (folder / "..data_tmp").replace(current)
    for name in os.listdir(version):
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..data/{name}")
    for link in folder.iterdir():
        if not link.exists():
            link.unlink()
    if old:
        shutil.rmtree(old)


class Volumes:
    def __init__(self, sources: Sources, folder: Path) -> None:
        self.sources, self.folder = sources, folder
        self.specs = {volume["name"]: volume for volume in sources.pod["spec"].get("volumes", [])}
        self.security = sources.pod["spec"].get("securityContext", {})
        self.paths: dict[str, Path] = {}
        self.published: dict[str, Files] = {}
        self.tokens: dict[str, bytes] = {}
        self.lock = threading.Lock()

    def sync(self) -> None:
        """Makes the missing volumes, and updates files. Raises ConfigError for a missing source."""
        with self.lock:
            for name, spec in self.specs.items():
                if name not in self.paths:
                    self.paths[name] = self._make(name, spec)
                for kind in spec.keys() & PROJECTED:
                    files = self._files(kind, spec[kind], spec[kind]["defaultMode"])
                    if files != self.published.get(name):
                        _publish(self.paths[name], files, self.security.get("fsGroup"))
                        self.published[name] = files

    def mount(self, spec: Json) -> Mount:
        volume, path = self.specs[spec["name"]], self.paths[spec["name"]]
        source = path / spec.get("subPath", "")
        if not source.exists():
            source.mkdir(parents=True)
            source.chmod(path.stat().st_mode)
        read_only = (spec.get("readOnly") or volume.keys() & PROJECTED
                     or volume.get("persistentVolumeClaim", {}).get("readOnly"))
        return Mount(source, spec["mountPath"], bool(read_only))

    def _make(self, name: str, spec: Json) -> Path:
        group = self.security.get("fsGroup")
        if "persistentVolumeClaim" in spec:
            api, claim = self.sources.api, spec["persistentVolumeClaim"]["claimName"]
            bound = api.call("GET", f"{self.sources.namespace}/persistentvolumeclaims/{claim}")
            if "volumeName" not in bound["spec"]:
                raise ConfigError(f'the claim "{claim}" is not bound')
            volume = api.call("GET", f"/api/v1/persistentvolumes/{bound['spec']['volumeName']}")
            path = Path(volume["spec"]["hostPath"]["path"])
            if (self.security.get("fsGroupChangePolicy") == "OnRootMismatch"
                    and path.stat().st_gid == group):
                return path
        else:
            path = self.folder / name
            path.mkdir(parents=True)
            path.chmod(0o777)
        if group is not None:
            _give_to_group(path, group, 0o660)
        return path

    def _files(self, kind: str, spec: Json, mode: int) -> Files:
        if kind == "projected":
            return {path: file for source in spec["sources"] for part in source
                    for path, file in self._files(part, source[part], mode).items()}
        if kind == "serviceAccountToken":
            return {spec["path"]: (self._token(spec.get("audience", "")), mode)}
        items = spec.get("items", [])
        if kind == "downwardAPI":
            return {item["path"]: (self.sources.field(item["fieldRef"]["fieldPath"]).encode(),
                                   item.get("mode", mode)) for item in items}
        data = self.sources.data(kind, spec, [item["key"] for item in items])
        return {item["path"]: (data[item["key"]], item.get("mode", mode))
                for item in items or [{"key": key, "path": key} for key in data]
                if item["key"] in data}

    def _token(self, audience: str) -> bytes:
        if audience not in self.tokens:
            account = self.sources.pod["spec"]["serviceAccountName"]
            reply = self.sources.api.call(
                "POST", f"{self.sources.namespace}/serviceaccounts/{account}/token",
                {"spec": {"audiences": [audience] if audience else [],
                          "expirationSeconds": 86400}})
            self.tokens[audience] = reply["status"]["token"].encode()
        return self.tokens[audience]
