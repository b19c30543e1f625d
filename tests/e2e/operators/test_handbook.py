"""The handbook, block by block: what it says works, and prints what it says.

A block runs from the page's own text, or `NOT_RUN` in harness/checkers/handbook.py names the
check that runs it.
"""

import re
import shutil

import pytest

from harness import env
from harness.checkers import handbook, page
from harness.faults import netns
from harness.processes import last_release

needs_hosts = pytest.mark.skipif(not netns.available() or not shutil.which("systemd-sysusers"),
                                 reason="needs root and systemd-sysusers")


@needs_hosts
def test_the_whole_handbook_on_its_hosts(world):
    handbook.follow(handbook.quick_hosts(world), env.patience(120))


@needs_hosts
@pytest.mark.slow
def test_the_handbook_of_the_last_release_with_these_programs(world):
    source = world.dir / "last-release"
    last_release.unpack(last_release.LAST_COMMIT, source)
    text = handbook.text_of(sorted(source.glob("deploy/doc/handbook/*.md")))
    handbook.enter_all(handbook.quick_hosts(world), text, env.patience(120))


@needs_hosts
def test_the_chapters_up_to_one_proxy(world):
    shells = handbook.quick_hosts(world, ["web1", "web2", "web3"])
    for chapter in (handbook.INSTALL, handbook.ONE_PROXY):
        handbook.enter(shells, page.blocks(chapter), env.patience(60))


def test_each_block_runs_on_a_host_or_says_where_else():
    text = handbook.text_of(handbook.CHAPTERS)
    prose = page.BLOCK.sub("", text)
    assert not re.search(r"```|~~~|^ {4}", prose, re.M), "a block that no test sees"
    for block in page.blocks_of(text):
        can_run = block.place and (block.kind == "sh" or (block.kind == "yaml" and block.file_name))
        assert can_run or block.kind == "text" or block.first_line in handbook.NOT_RUN, block.text


def test_nothing_is_left_out_that_is_not_there():
    there = {block.first_line for chapter in handbook.CHAPTERS for block in page.blocks(chapter)}
    assert handbook.NOT_RUN.keys() <= there


@pytest.mark.parametrize("path", [handbook.FLEET, handbook.FLEET_REFERENCE], ids=lambda p: p.stem)
def test_the_pages_on_fleets_have_no_command_outside_their_blocks(path):
    prose = page.BLOCK.sub("", path.read_text(encoding="utf-8"))
    assert not re.findall(r"`(?:twinring[\w-]*|sudo|systemctl|chown) [^`]*`", prose)
