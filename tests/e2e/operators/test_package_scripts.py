"""The scripts of the package twinring-nutcracker restart the service only if its file is good.
systemd and dpkg are stand-ins."""

import os
import subprocess

import pytest

from harness import env
from harness.faults import mounts
from harness.pools.doctored import write_file

POOL = {"listen": "127.0.0.1:1", "redis": True, "redis_auth": "pw", "servers": ["127.0.0.1:2:1"]}


@pytest.mark.skipif(not mounts.available(), reason="needs a mount namespace")
@pytest.mark.parametrize("script, action", [("postinst", "configure"), ("postrm", "remove")])
@pytest.mark.parametrize("database", [0, 2])
def test_the_file_is_checked_before_a_restart(world, script, action, database):
    path = write_file(world, p={**POOL, "redis_db": database}).rename(world.dir / "n.yml")
    for folder in ("sbin", "default"):
        (world.dir / folder).mkdir()
    (world.dir / "default/nutcracker").write_text(f'DAEMON_OPTS="-v 6 -c {path}"\n')
    (world.dir / "sbin/nutcracker").symlink_to(env.PROXY)
    for name in ("systemctl", "deb-systemd-invoke", "dpkg-divert"):
        (world.dir / "sbin" / name).write_text(f'#!/bin/sh\necho {name} "$@"\n')
        (world.dir / "sbin" / name).chmod(0o755)
    done = subprocess.run(
        ["unshare", "--mount", "sh", "-ec",
         'mount --bind default /etc/default; sh "$0" "$1"',
         env.ROOT / f"deploy/debian/twinring-nutcracker.{script}", action],
        cwd=world.dir, env={**os.environ, "PATH": f"{world.dir}/sbin:{os.environ['PATH']}"},
        capture_output=True, text=True, timeout=30, check=True)
    assert ("deb-systemd-invoke restart" in done.stdout) == (database == 0)
    assert ("remove redis_db" in done.stderr) == (database != 0)
