"""What the person who starts a lab chooses, and the files by which a lab reports back."""

import os
from dataclasses import dataclass
from pathlib import Path

from harness.env import BUILD, ROOT

DEFAULT_BUILD = ROOT / "build" / BUILD  # an absolute path in TWINRING_BUILD stays as it is
DEFAULT_PROGRAMS = Path(os.environ.get("KUBERNETES_PROGRAMS") or ROOT / "build/kubernetes/bin")
DEFAULT_DNS_TTL = 30


@dataclass(frozen=True)
class Settings:
    folder: Path
    build: Path
    programs: Path
    dns_ttl: int


def ready_file(folder: Path) -> Path:
    return folder / "ready"


def errors_file(folder: Path) -> Path:
    """Lists what the lab could not do. A test with such a file has proved nothing."""
    return folder / "errors.log"


def node_network_file(folder: Path, node: str) -> Path:
    """The network namespace for clients on a node. It is mounted only inside the lab."""
    return folder / "nodes" / node
