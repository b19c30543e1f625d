"""README.md and pages of the reference, block by block: what they say works, and prints what they say.

Each page has a network, processes and files of its own, so that its ports and paths can be used as they
are. Packages are installed by `make check-readme`, in a clean Debian.
"""

import os
import subprocess

import pytest

from harness import env
from harness.checkers import page
from harness.faults import netns

SKIPPED = {
    "make demo     # on Debian 12 or 13, with GCC 16 or micromamba: says what it installs, builds, shows everything at work, cleans up":
        "it takes minutes, and `make check` is what runs this test: make check-readme",
    "deploy/install.sh memcached netcat-openbsd": "make check-readme",
}

MEMCACHED = 'memcached -d -u "$(id -un)" -l 127.0.0.1 -p %d'

READERS_HAVE = {  # before they begin to read
    "README.md": ["mount -t tmpfs none /etc/nutcracker",  # Debian's package has made the folder
                  page.nutcracker_yml("/etc/nutcracker/nutcracker.yml", 22122)],
    "deploy/doc/reference/routes.md": [],
    "deploy/doc/reference/twemproxy.md": [page.nutcracker_yml("nutcracker.yml", 22121),
                                          MEMCACHED % 11211],
}


@pytest.mark.skipif(not netns.available(), reason="only root can make namespaces")
@pytest.mark.parametrize("path", READERS_HAVE)
def test_page(world, path):
    network = world.add(netns.Namespace())
    own_processes = ["unshare", "--pid", "--mount", "--fork", "--kill-child", "--mount-proc"]
    shell = world.add(page.Shell(world.dir, "reader", [*network.run, *own_processes], {
        "PATH": f"{env.PROXY.parent}:{os.environ['PATH']}:/usr/sbin", "TMPDIR": str(world.dir)})).begin()
    for commands in READERS_HAVE[path]:
        shell.paste(commands)
    page.follow(shell, env.ROOT / path, SKIPPED, env.scaled(60))


def test_nothing_is_skipped_that_is_not_there():
    there = {block.first_line for path in READERS_HAVE for block in page.blocks(env.ROOT / path)}
    assert SKIPPED.keys() <= there


@pytest.mark.parametrize("says, printed, same", [
    ("cache: done\n", "cache: done\n", True),
    ("cache: done\n", "cache: done\nmore\n", False),
    ("10000\n", "9999\n", False),
    ("about 3,300 keys, 33.10 % of all\n", "about 12 keys, 33 % of all\n", True),
    ("...\ncache: done\n", "one\ntwo\ncache: done\n", True),
    ("...\ncache: done\n", "one\ntwo\n", False),
    ("id ..., 8 nodes\n", "id 7f, 8 nodes\n", True),
    ("id ..., 8 nodes\n", "id 7f, 9 nodes\n", False),
])
def test_what_counts_as_the_same(says, printed, same):
    assert page.matches(says, printed) == same


@pytest.mark.parametrize("part, programs", [
    ("demo", env.PROXY), ("demo_plane", env.PROXY.parent), ("demo_replicas", env.PROXY.parent)],
    ids=["proxy", "plane", "replicas"])
@pytest.mark.slow
@pytest.mark.alone  # the demo also says how fast things happen
def test_each_claim_of_the_demo_holds(part, programs):
    shown = subprocess.run(["/usr/bin/python3", "-B", env.ROOT / f"deploy/demo/{part}.py", programs],
                           capture_output=True, text=True, timeout=300, check=False)
    assert shown.returncode == 0 and "All as it should be" in shown.stdout, shown.stdout + shown.stderr
