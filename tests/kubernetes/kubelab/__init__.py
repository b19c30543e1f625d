"""A real Kubernetes control plane, and stand-ins for what runs on its nodes. See ../README.md."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "e2e"))  # for the package `harness`
