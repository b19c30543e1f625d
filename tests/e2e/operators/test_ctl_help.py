"""`help` is what people type first."""

import subprocess

import pytest

from harness.pools.operated import CTL
from harness.processes.ctl import ctl


@pytest.mark.parametrize("words", [[], ["status"], ["pool", "set"]])
def test_help_is_the_same_as_the_option(words):
    said = subprocess.check_output([CTL, "help", *words], text=True)
    assert said == subprocess.check_output([CTL, *words, "--help"], text=True) != ""


@pytest.mark.parametrize("words, hint", [
    (["pool", "apply", "web"], "usage: twinringctl pool apply --from FILE NAME"),
    (["pool", "apply", "web", "web.yml"], "usage: twinringctl pool apply --from FILE NAME"),
    (["pool", "apply", "-f", "web.yml"], "usage: twinringctl pool apply --from FILE NAME"),
    (["pool", "add", "web"], "or pool add --from FILE NAME"),
    (["pool", "set", "web"], "or pool set --from FILE NAME"),
    (["apply", "-f", "web.yml"], "did you mean 'pool apply'?"),
    (["rollback", "web"], "did you mean 'pool rollback'?"),
])
def test_a_slip_leads_to_the_whole_command(tmp_path, words, hint):
    assert hint in ctl("--source", f"file:{tmp_path}", *words, expect=2).stderr
