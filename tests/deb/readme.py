#!/usr/bin/python3
"""readme.py - the README in a clean Debian 12, as it stands: install, then each of its commands; and the
demo and the handbook, each in another clean Debian.

    tests/deb/readme.py [install] [demo] [fleet]        default: all

Prints how long each took, and how many packages it installed. Needs root, micromamba and the
network.
"""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from harness import env  # noqa: E402
from harness.checkers import handbook, page  # noqa: E402
from harness.faults import netns  # noqa: E402
from harness.processes.process import Process  # noqa: E402

README = ROOT / "README.md"
INSTALL = "deploy/install.sh"
DEMO = "make demo"
PATIENCE_S = 1800
ENVIRONMENT = ["env", "-i", "HOME=/root", "USER=root", "LANG=C.UTF-8",
               "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]


def find_block(begins):
    return next(b for b in page.blocks(README) if b.first_line.startswith(begins))


@contextlib.contextmanager
def clean_debian(name):
    """A folder with a clean Debian, which has our source in /root/twinring."""
    root = ROOT / "build/check-deb" / name
    subprocess.run([ROOT / "tests/deb/root.sh", root], check=True)
    try:
        source = root / "root/twinring"
        source.mkdir()
        subprocess.run(f"git ls-files -z --cached --others --exclude-standard | tar -c --null -T- | "
                       f"tar -x -C '{source}'", shell=True, cwd=ROOT, check=True)
        yield root
    finally:
        subprocess.run(["rm", "-rf", root], check=True)


@contextlib.contextmanager
def shell(workdir, root, network=()):
    """A reader's, in the folder of the source. Its processes end with it."""
    made = page.Shell(workdir, "reader", [
        *network, "unshare", "--pid", "--mount", "--fork", "--kill-child", f"--mount-proc={root}/proc",
        *ENVIRONMENT, "chroot", root])
    made.begin()
    try:
        made.paste("cd /root/twinring")
        yield made
    finally:
        made.stop()


def measured(what, root, commands, reader):
    """Run them, and say what they took."""
    def packages():
        return len(list((root / "var/lib/dpkg/info").glob("*.list")))
    before, began = packages(), time.monotonic()
    out = reader.paste(commands, PATIENCE_S)
    print(out)
    print(f"{what}: {time.monotonic() - began:.0f} s, {packages() - before} packages", flush=True)


def try_install(workdir):
    with clean_debian("readme") as root:
        with shell(workdir, root) as reader:
            measured("install", root, find_block(INSTALL).text, reader)
        network = netns.Namespace()
        with contextlib.closing(network), shell(workdir, root, network.run) as reader:
            reader.paste("mkdir /etc/nutcracker")
            reader.paste(page.nutcracker_yml("/etc/nutcracker/nutcracker.yml", 22122))
            began = time.monotonic()
            page.follow(reader, README, {find_block(INSTALL).first_line, find_block(DEMO).first_line})
            print(f"every other block: {time.monotonic() - began:.0f} s")


def try_demo(workdir):
    with clean_debian("demo") as root, shell(workdir, root) as reader:
        measured("demo", root, "deploy/demo.sh", reader)


# What a rented host has: systemd, and root's key for ssh.
RENTED = """deploy/install-packages.sh systemd-sysv openssh-server curl iproute2
ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519 && cp ~/.ssh/id_ed25519.pub ~/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >~/.ssh/known_hosts
systemctl mask systemd-{sysctl,binfmt,modules-load,timesyncd,pstore}.service  # they change the machine
"""


def boot(stack, workdir, image, name, network):
    """A shell of root on a host that has booted a copy of `image`."""
    root = image.with_name(name)
    stack.callback(subprocess.run, ["rm", "-rf", root], check=True)
    subprocess.run(["cp", "-a", "--no-target-directory", image, root], check=True)
    (root / "etc/hostname").write_text(f"{name}\n")
    systemd = Process(workdir, f"{name}-systemd", [
        *network.run, ROOT / "tests/deb/systemd.sh", root, "multi-user.target"]).start()

    def first_pid():
        pid = systemd.pid
        while Path(f"/proc/{pid}/comm").read_text() != "systemd\n":
            children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
            if len(children) != 1:
                return None
            pid = int(children[0])
        return pid
    pid = env.wait_for(first_pid, 60, f"systemd on {name}", every=0.5)
    stack.callback(systemd.wait, 60)
    stack.callback(signal.pidfd_send_signal, os.pidfd_open(pid), signal.SIGKILL)
    reader = page.Shell(workdir, name, ["nsenter", "--all", f"--target={pid}", *ENVIRONMENT]).begin()
    stack.callback(reader.stop)
    reader.paste("cd /root/twinring\n"
                 "until systemctl --quiet is-active multi-user.target; do sleep 0.2; done\n"
                 "HOSTNAME=$(hostname)  # the shell may have started before systemd set it", 300)
    return reader


def try_fleet(workdir):
    """The blocks that build and install run once, because all hosts would get the same files."""
    build, install = (next(b.text for b in page.blocks(handbook.INSTALL) if b.first_line == line)
                      for line in (handbook.BUILD_PACKAGES, handbook.INSTALL_PACKAGES))
    with clean_debian("fleet") as image, contextlib.ExitStack() as stack:
        with shell(workdir, image) as reader:
            reader.paste(RENTED, PATIENCE_S)
            measured("build", image, build, reader)
            # apt would swallow the commands that are pasted behind it.
            measured("install", image, "(cd build/deb; export DEBIAN_FRONTEND=noninteractive\n"
                                       f"{install}) </dev/null", reader)
        switch, shells = stack.enter_context(contextlib.closing(netns.Switch())), {}
        for name, address in handbook.HOSTS.items():
            network = stack.enter_context(contextlib.closing(netns.Namespace()))
            switch.plug(network, f"{address}/24")
            shells[name] = boot(stack, workdir, image, name, network)
        began = time.monotonic()
        handbook.follow(shells, 300)
        print(f"the handbook: {time.monotonic() - began:.0f} s")


def main():
    with tempfile.TemporaryDirectory(prefix="tw-readme-") as workdir:
        for part in sys.argv[1:] or ["install", "demo", "fleet"]:
            {"install": try_install, "demo": try_demo, "fleet": try_fleet}[part](workdir)


if __name__ == "__main__":
    main()
