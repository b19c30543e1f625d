"""The fixtures `lab` and `module_lab`."""

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from typing import Any

import pytest

from kubelab.lab import Lab

_kept: list[str] = []


def pytest_terminal_summary(terminalreporter: Any) -> None:
    for line in _kept:
        terminalreporter.write_line(line)


@contextlib.contextmanager
def _running_lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """Meanwhile the test is a client on node-1. After a failure, the lab's folder stays."""
    marker = request.node.get_closest_marker("lab")
    failures = request.session.testsfailed
    lab = Lab.start(tempfile.mkdtemp(prefix="tw-lab-"), **(marker.kwargs if marker else {}))
    try:
        with lab.network():
            yield lab
        has_failed = request.session.testsfailed > failures or lab.errors()
        if has_failed:
            described = lab.attempt("kubectl", "describe", "all", "--all-namespaces")
            (lab.folder / "described.txt").write_text(described.stdout)
    finally:
        lab.stop()
    if has_failed:
        _kept.append(f"{request.node.name}: the logs of its lab are in {lab.folder}")
    else:
        shutil.rmtree(lab.folder)
    assert not lab.errors()


@pytest.fixture
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """A new lab for one test."""
    with _running_lab(request) as running:
        yield running


@pytest.fixture(scope="module")
def module_lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """One lab for all tests of a file."""
    with _running_lab(request) as running:
        yield running
