"""What the name of an image stands for: programs of this machine, a user, and an entry point."""

import functools
import os
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

from harness.env import ROOT, program
from harness.processes.last_release import LAST_COMMIT, LAST_VERSION

from . import linux

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# Each image has the programs of these packages, as debian:slim does. So none has curl or ps.
BASE_PACKAGES = ("bash dash coreutils debianutils diffutils findutils grep gzip hostname libc-bin "
                 "mawk perl-base sed sysvinit-utils tar util-linux").split()
HOST = "/.host"  # where a container has this machine's /usr; it is not on the PATH
SMALL_JVM = ("-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Xms16m "
             "-XX:CompileThresholdScaling=5")


@dataclass(frozen=True)
class Image:
    account: tuple[str, int]  # the name and number of the user in its /etc/passwd
    user: str = "0"  # USER of its Dockerfile
    entry: tuple[str, ...] = ()  # what gets the arguments if a container has no command
    server: str = ""  # without `entry`: what gets the arguments if they are only options
    workdir: str = "/"
    programs: tuple[str, ...] = ()
    files: dict[str, Path] = field(default_factory=dict)
    folders: tuple[str, ...] = ()  # they belong to the account
    env: dict[str, str] = field(default_factory=dict)


def _twinring(build: Path) -> Image:
    files = {f"/usr/bin/{name}": build / name
             for name in ("twinring-proxy", "twinring-agent", "twinringctl")}
    files |= {f"/usr/local/bin/{name}": build / "twinring-proxy"
              for name in ("nutcracker", "mcrouter", "dynomite")}
    files["/usr/local/bin/twinring-entry"] = ROOT / "deploy/container/entry.sh"
    return Image(("twinring", 800), "800", entry=("twinring-entry",), files=files,
                 folders=("/run/twinring", "/var/lib/twinring-proxy", "/var/lib/twinring"),
                 env={"TMPDIR": "/var/lib/twinring"})


def _zookeeper() -> Image:
    scripts = "/apache-zookeeper-bin/bin"
    files = {f"{scripts}/{name}": Path("/usr/share/zookeeper/bin", name)
             for name in ("zkServer.sh", "zkCli.sh")}
    files[f"{scripts}/zkEnv.sh"] = Path(__file__).with_name("zkEnv.sh")
    files |= {str(path): path for path in Path("/etc").glob("java-*")}
    return Image(("zookeeper", 1000), workdir="/apache-zookeeper-bin", programs=("java", "nc"),
                 files=files, folders=("/conf", "/data", "/datalog", "/logs"),
                 env={"PATH": f"{PATH}:{scripts}", "ZOOCFGDIR": "/conf", "ZOO_LOG_DIR": "/logs",
                      "JAVA_TOOL_OPTIONS": SMALL_JVM})


def find(reference: str, build: Path) -> Image | None:
    """The registry does not count, nor does the tag, but for Twinring's last release. An Alpine
    image would have other programs."""
    name, _, tag = reference.partition("@")[0].rpartition("/")[2].partition(":")
    if name == "twinring" and tag == LAST_VERSION:
        build = ROOT / "build" / LAST_COMMIT / "build/release"
    return None if "alpine" in tag else {
        "twinring": _twinring(build),
        "memcached": Image(("memcache", 11211), "memcache", server="memcached",
                           programs=("memcached",)),
        "redis": Image(("redis", 999), server="redis-server", workdir="/data", folders=("/data",),
                       programs=("redis-server", "redis-cli", "redis-benchmark",
                                 "redis-check-aof", "redis-check-rdb")),
        "zookeeper": _zookeeper(),
    }.get(name)


@functools.cache
def base_programs() -> dict[str, str]:
    listed = subprocess.check_output(["dpkg-query", "-L", *BASE_PACKAGES], text=True).splitlines()
    paths = [path for path in listed if os.path.dirname(path) in ("/bin", "/usr/bin")]
    return {os.path.basename(path): os.path.realpath(path)
            for path in [*paths, "/usr/bin/awk", "/usr/bin/which"]}


def unpack(image: Image, root: Path) -> None:
    """Fills an empty root. The calling thread needs a mount namespace of its own."""
    for folder in ("usr/bin", "usr/local/bin", "etc", "run", "tmp", "var/tmp", "var/lib", "root"):
        (root / folder).mkdir(parents=True)
    for folder in ("tmp", "var/tmp"):
        (root / folder).chmod(0o1777)
    linux.bind(Path("/usr"), root / HOST[1:] / "usr", read_only=True)
    links = {"bin": "usr/bin", "lib": "usr/lib", "lib64": "usr/lib64", "var/run": "../run"}
    links |= {f"usr/{name}": f"..{HOST}/usr/{name}" for name in ("lib", "lib64", "share")}
    links |= {f"usr/bin/{name}": HOST + path for name, path in base_programs().items()}
    links |= {f"usr/local/bin/{name}": HOST + os.path.realpath(program(name))
              for name in image.programs}
    for link, target in links.items():
        (root / link).symlink_to(target)
    shared = {path: Path(path) for path in ("/etc/ld.so.cache", "/etc/ssl/certs")}
    for path, source in (shared | image.files).items():
        linux.bind(source, root / path[1:], read_only=True)
    name, number = image.account
    (root / "etc/passwd").write_text(
        f"root:x:0:0::/root:/bin/bash\n{name}:x:{number}:{number}::/:/bin/sh\n")
    (root / "etc/group").write_text(f"root:x:0:\n{name}:x:{number}:\n")
    (root / "etc/nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files dns\n")
    for folder in image.folders:
        (root / folder[1:]).mkdir(parents=True)
        os.chown(root / folder[1:], number, number)
