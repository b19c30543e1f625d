"""What a tag publishes: the steps of the release workflow that need neither GitHub nor Docker."""

import re
import shutil
import subprocess
import tarfile

import pytest
import yaml

from harness import env

TOOL = "deploy/tools/release.sh"
CHART = "deploy/helm/twinring"
VERSION = re.search(r"^VERSION := (\S+)", (env.ROOT / "Makefile").read_text(), re.M)[1]


def release(top, *words):
    return subprocess.run([top / TOOL, *words], capture_output=True, text=True, check=False)


def test_the_source_has_one_version_and_no_other_tag_passes():
    done = release(env.ROOT, "check", f"v{VERSION}")
    assert done.returncode == 0, done.stderr
    for tag in (VERSION, f"v{VERSION}-rc1", f"v{VERSION[:-2]}", "v"):
        done = release(env.ROOT, "check", tag)
        assert done.returncode == 1
        assert f"the tag is {tag}, but Makefile has the version {VERSION}" in done.stderr


@pytest.mark.parametrize("path, before", [("deploy/debian/changelog", "twinring"),
                                          (f"{CHART}/Chart.yaml", "version:"),
                                          (f"{CHART}/Chart.yaml", "appVersion:")])
def test_a_version_that_was_forgotten_stops_the_release(tmp_path, path, before):
    for name in (TOOL, "Makefile", "deploy/debian/changelog", f"{CHART}/Chart.yaml"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(env.ROOT / name, tmp_path / name)
    (tmp_path / path).write_text(re.sub(rf"(?m)^({before}\W*){re.escape(VERSION)}", r"\g<1>0.0.9",
                                        (env.ROOT / path).read_text()))
    done = release(tmp_path, "check", f"v{VERSION}")
    assert done.returncode == 1 and f"{path} has the version 0.0.9" in done.stderr


@pytest.mark.skipif(not shutil.which("helm"), reason="needs Helm, which conda-forge has")
def test_the_packaged_chart_has_the_published_image_and_a_checksum(tmp_path):
    image, chart = "registry.example/someone/fork", f"twinring-{VERSION}.tgz"
    (tmp_path / "a.deb").write_text("a package")
    done = release(env.ROOT, "package", image, tmp_path)
    assert done.returncode == 0, done.stderr

    values = yaml.safe_load((env.ROOT / CHART / "values.yaml").read_text())
    values["image"]["repository"] = image
    with tarfile.open(tmp_path / chart) as archive:
        assert yaml.safe_load(archive.extractfile("twinring/values.yaml")) == values
    manifests = subprocess.check_output(["helm", "template", tmp_path / chart], text=True)
    assert f"{image}:{VERSION}" in manifests
    assert subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=tmp_path,
                                   text=True) == f"a.deb: OK\n{chart}: OK\n"
