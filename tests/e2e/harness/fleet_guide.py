"""guides/fleet.md on its hosts. Needs root.

test_readme.py has quick hosts, with stand-ins for systemctl and scp. tests/deb/readme.py has real
ones, with the packages, systemd and sshd.
"""

import re
import shlex

from . import env, netns, page
from .pod import as_user
from .units import Host, unit_argv
from .zookeeper import JAVA_OPTIONS

GUIDE = env.ROOT / "deploy/doc/guides/fleet.md"
INSTALL = "deploy/install.sh zookeeperd memcached netcat-openbsd"
FLEET = {"web1": "10.0.0.1", "web2": "10.0.0.2", "web3": "10.0.0.3"}
HOSTS = {**FLEET, "single": "10.0.0.4"}

READER_HAS = """cat >nutcracker.yml <<'END'
sessions:
  listen: 127.0.0.1:22122
  servers: ["10.0.0.1:11211:1 old1", "10.0.0.2:11211:1 old2", "10.0.0.3:11211:1 old3"]
END
printf '10.0.0.1:11211\\t600\\n10.0.0.2:11211\\t300\\n' >ketama.servers
"""

# The commands of Debian's own services, and those of our units. No service runs before its start.
STAND_INS = """
mkdir /run/memcached && chown memcache /run/memcached
install -d -o zookeeper /var/lib/zookeeper && ln -s /etc/zookeeper/conf/myid /var/lib/zookeeper
start_zookeeper() {{
    . /etc/zookeeper/conf/environment
    exec {as_zookeeper} $JAVA {java_options} -cp $CLASSPATH $ZOOMAIN $ZOOCFG
}}
start_memcached() {{
    exec /usr/share/memcached/scripts/systemd-memcached-wrapper /etc/memcached.conf
}}
start_twinring-agent() {{ exec {agent}; }}
start_twinring-proxy() {{ exec {proxy}; }}
systemctl() {{
    [[ $1 != stop ]] || {{ kill "$(cat /run/$2.pid)"; return; }}
    [[ $1 = start || $1 = restart ]] || return
    for unit in "${{@:2}}"; do
        start_$unit </dev/null &>>{logs}-$unit.log &
        echo $! >/run/$unit.pid
        until [[ $unit != twinring-* ]] || grep -qs 'ready {{' {logs}-$unit.log; do
            kill -0 $! && sleep 0.02 || {{ cat {logs}-$unit.log; return 1; }}
        done
    done
}}
scp() {{ cp "${{@:1:$#-1}}" "{roots}/$(tr -d : <<<"${{!#}}")"; }}
"""


def quick_hosts(world):
    """{name: a shell of root}, on hosts that have the packages."""
    switch, roots, shells = world.add(netns.Switch()), world.dir / "roots", {}
    roots.mkdir()
    for name, address in HOSTS.items():
        host = Host(world)
        switch.plug(host.network, f"{address}/24")
        (roots / address).symlink_to(host.mounts.path("/"))
        (world.dir / name).mkdir()
        # /proc stays that of the test, so that scp finds the files of the other hosts there.
        own = ["unshare", "--pid", "--uts", "--fork", "--kill-child", f"--wd={world.dir / name}",
               "sh", "-c", f'hostname {name} && exec "$@"', "sh"]
        shells[name] = world.add(page.Shell(world.dir, name, [*host.run, *own])).begin()
        shells[name].paste(STAND_INS.format(
            as_zookeeper=shlex.join(as_user("zookeeper", "zookeeper")),
            java_options=shlex.join(JAVA_OPTIONS), logs=world.dir / name, roots=roots,
            agent=shlex.join(unit_argv("twinring-agent")),
            proxy=shlex.join(unit_argv("twinring-proxy"))))
    return shells


def follow(shells, seconds):
    """Enter all blocks but the first, open each address, and see that the guide's claims hold."""
    fleet, web1 = [shells[name] for name in FLEET], shells["web1"]
    places = {None: fleet, "each host": fleet, "a single host": [shells["single"]],
              **{name: [shells[name]] for name in FLEET}}
    web1.paste(READER_HAS)
    page.follow_on(places, GUIDE, {INSTALL}, seconds)

    addresses = re.findall(r"<(http://\S+)>", GUIDE.read_text(encoding="utf-8"))
    assert addresses
    for address in addresses:
        get = f"curl --silent --show-error --fail --noproxy '*' {address}"
        assert "<title>" in shells["single"].paste(get)
        env.wait_for(lambda data=f"{get}status.json": '"cache3"' in shells["single"].paste(data),
                     seconds, "the page's data", every=0.1)

    stranger = "twinringctl --agent-config '' --source zk:10.0.0.1:2181/twinring/main"
    assert "digest" in web1.paste(f"! {stranger} pool show cache")
    server = web1.paste("twinring-proxy -c nutcracker.yml --where sessions user:1").split()[1]
    assert server in web1.paste("twinringctl trace sessions user:1").split()
    assert "cache3" in web1.paste("cat pools.yml")
    for shell in fleet:
        shell.paste("test -d /var/lib/zookeeper/version-2")
    shells["web3"].paste("systemctl stop memcached")
    env.wait_for(lambda: "out since" in web1.paste("twinringctl servers cache"), seconds,
                 "the agents to eject cache3", every=0.2)
