"""deploy/install-packages.sh with the real apt and dpkg, in a root folder of the test's own."""

import os
import shutil
import subprocess

import pytest

from harness import env

CONTROL = """Package: talks
Version: 1
Architecture: all
Maintainer: nobody <nobody@example.test>
Description: its script writes to its standard output
"""


@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("apt-get"), reason="needs root and apt")
def test_the_scripts_of_a_package_can_write(tmp_path):
    root, package = tmp_path / "root", tmp_path / "talks/DEBIAN"
    for folder in ("etc/apt/apt.conf.d", "etc/apt/preferences.d", "etc/apt/sources.list.d",
                   "var/lib/dpkg", "var/lib/apt/lists/partial", "var/log/apt",
                   "var/cache/apt/archives/partial"):
        (root / folder).mkdir(parents=True)
    (root / "var/lib/dpkg/status").touch()
    (tmp_path / "apt.conf").write_text(f"""
        Dir "{root}";
        Dir::State::status "{root}/var/lib/dpkg/status";
        Dir::Bin::dpkg "{shutil.which("dpkg")}";
        DPkg::Options {{ "--root={root}"; "--log={root}/log"; "--force-script-chrootless"; }};
    """)
    package.mkdir(parents=True, mode=0o755)
    (package / "control").write_text(CONTROL)
    (package / "postinst").write_text("#!/bin/sh\nset -e\necho configured\n")
    (package / "postinst").chmod(0o755)
    subprocess.run(["dpkg-deb", "--build", "talks"], cwd=tmp_path, check=True, capture_output=True)
    done = subprocess.run([env.ROOT / "deploy/install-packages.sh", "./talks.deb"], cwd=tmp_path,
                          env={**os.environ, "APT_CONFIG": str(tmp_path / "apt.conf")},
                          capture_output=True, text=True, check=False, timeout=env.patience(60))
    assert done.returncode == 0 and "install  100 %" in done.stdout, done
    assert "Status: install ok installed" in (root / "var/lib/dpkg/status").read_text()
