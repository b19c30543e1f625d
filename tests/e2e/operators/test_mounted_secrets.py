"""A secret in a file of root's, as Kubernetes mounts it for a pod with `fsGroup`."""

import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from harness.pools.operated import CTL
from harness.processes.agent import AGENT

USER = 800
pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to be another user")


@pytest.fixture
def folder():
    with tempfile.TemporaryDirectory() as name:
        os.chmod(name, 0o755)
        yield Path(name)


def run_as_user(folder, program, *words):
    return subprocess.run([shutil.copy(program, folder), *words], cwd=folder, user=USER, group=USER,
                          extra_groups=[], text=True, capture_output=True, timeout=60)


@pytest.mark.parametrize("owner, mode, is_taken", [
    (0, 0o440, True), (0, 0o640, True), (USER, 0o400, True),
    (0, 0o644, False), (0, 0o460, False), (USER, 0o440, False)])
def test_the_group_may_read_only_a_file_of_root(folder, owner, mode, is_taken):
    secret = folder / "secret"
    secret.write_text("user:password\n")
    os.chown(secret, owner, USER)
    secret.chmod(mode)
    source = "zk:127.0.0.1:1/twinring"
    for options in ({"digest_file": str(secret)},
                    {"webhooks": [{"url": "http://127.0.0.1:1/", "secret_file": str(secret)}]}):
        (folder / "agent.yml").write_text(json.dumps({"source": source, **options}))
        (folder / "agent.yml").chmod(0o644)
        done = run_as_user(folder, AGENT, "-t", "-c", "agent.yml")
        assert (done.returncode == 0) == is_taken, done.stderr
        assert ("defaultMode: 0400" in done.stderr) != is_taken
    done = run_as_user(folder, CTL, "-s", source, "-d", secret, "--timeout", "1", "pool", "list")
    assert ("mode 0400" in done.stderr) != is_taken, done.stderr
    assert (done.returncode == 5) == is_taken
