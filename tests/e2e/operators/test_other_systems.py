"""Building and installing with less than Debian has."""

import shutil
import subprocess

from harness import env


def run(*argv, **options):
    return subprocess.run([str(word) for word in argv], cwd=env.ROOT, capture_output=True,
                          text=True, check=False, timeout=env.scaled(300), **options)


def test_the_proxy_is_installed_alone(world):
    to = world.dir / "package"
    done = run("make", "-o", "proxy", "install-proxy", f"MODE={env.BUILD}", f"DESTDIR={to}",
               "PREFIX=/usr")
    assert done.returncode == 0, done.stderr
    assert [path.name for path in (to / "usr/bin").iterdir()] == ["twinring-proxy"]
    assert [path.name for path in (to / "usr/lib/systemd/system").iterdir()] == [
        "twinring-proxy.service"]
    libraries = run("ldd", to / "usr/bin/twinring-proxy").stdout
    assert "libevent" in libraries and "curl" not in libraries and "zookeeper" not in libraries


def test_programs_without_the_client_of_zookeeper_say_so(world):
    folder = world.dir / "build"
    for part in "agent", "common", "lua":
        shutil.copytree(env.ROOT / "build" / env.BUILD / part, folder / part)
    agent, ctl = folder / "twinring-agent", folder / "twinringctl"
    done = run("make", "ZOOKEEPER=0", f"MODE={env.BUILD}", f"B={folder}", agent, ctl)
    assert done.returncode == 0, done.stderr
    assert "zookeeper" not in run("ldd", agent, ctl).stdout.replace(str(folder), "")
    source = f"zk:127.0.0.1:{env.free_port()}"
    (world.dir / "agent.yml").write_text(f"source: {source}\nrun_dir: {world.dir}\n"
                                         f"state_dir: {world.dir}\n")
    for done in run(agent, "-c", world.dir / "agent.yml"), run(ctl, "--source", source, "status"):
        assert done.returncode != 0
        assert "built without ZooKeeper's client" in done.stdout + done.stderr
    assert run(ctl, "--source", f"file:{world.dir / 'tree'}", "init").returncode == 0


def test_without_apt_the_libraries_are_listed(world):
    for name in "sed", "grep", "dirname":
        (world.dir / name).symlink_to(shutil.which(name))
    done = run("deploy/install-deps.sh", "demo", env={"PATH": str(world.dir)})
    assert done.returncode == 0
    assert "| libcurl, for the agent | 7.76 |" in done.stderr and "redis-server" in done.stderr
    assert "install-proxy" not in done.stderr
