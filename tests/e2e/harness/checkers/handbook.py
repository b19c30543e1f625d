"""The handbook on its hosts. Needs root.

test_handbook.py has quick hosts, with stand-ins for systemctl and scp. tests/deb/readme.py has real
ones, with the packages, systemd and sshd.
"""

import re
import shlex

from .. import env
from ..faults import netns
from ..processes.pod import as_user
from ..processes.units import Host, unit_argv
from ..processes.zookeeper import JAVA_OPTIONS
from . import page

CHAPTERS = sorted((env.ROOT / "deploy/doc/handbook").glob("*.md"))
INSTALL, ONE_PROXY, FLEET, KUBERNETES = CHAPTERS[1:5]
FLEET_REFERENCE = env.ROOT / "deploy/doc/reference/fleet.md"
HOSTS = {"web1": "10.0.0.1", "web2": "10.0.0.2", "web3": "10.0.0.3", "web4": "10.0.0.4",
         "single": "10.0.0.5"}

# The blocks that follow() leaves out, by their first line: why, and which check runs them.
BUILD_PACKAGES = "deploy/install-deps.sh deb && make deb"
INSTALL_PACKAGES = "apt-get update"
NOT_RUN = {
    BUILD_PACKAGES: "takes minutes, and installs a compiler: make check-readme",
    INSTALL_PACKAGES: "changes the machine, and needs the network: make check-readme",
    **dict.fromkeys([
        "# values.yml",
        "helm install twinring deploy/helm/twinring --values values.yml --wait",
        "kubectl rollout restart statefulset/twinring-cache",
        'kubectl create secret generic shop --from-literal=password="$(openssl rand -hex 24)"',
        "helm uninstall twinring --wait --cascade foreground",
    ], "needs a control plane: make check-kubernetes, in test_guide.py"),
}

READER_HAS = """cat >nutcracker.yml <<'END'
sessions:
  listen: 127.0.0.1:22122
  servers: ["10.0.0.1:11211:1 old1", "10.0.0.2:11211:1 old2", "10.0.0.4:11211:1 old3"]
END
printf '10.0.0.1:11211\\t600\\n10.0.0.2:11211\\t300\\n' >ketama.servers
"""

# The commands of Debian's own services, and those of our units. No service runs before its start.
STAND_INS = """
mkdir /run/memcached && chown memcache /run/memcached
install -d -o zookeeper /var/lib/zookeeper && ln -s /etc/zookeeper/conf/myid /var/lib/zookeeper
run_zookeeper() {{
    . /etc/zookeeper/conf/environment
    exec {as_zookeeper} $JAVA {java_options} -cp $CLASSPATH $ZOOMAIN $ZOOCFG
}}
run_memcached() {{
    exec /usr/share/memcached/scripts/systemd-memcached-wrapper /etc/memcached.conf
}}
run_redis-server() {{ exec {as_redis} redis-server /etc/redis/redis-$1.conf --daemonize no; }}
run_twinring-agent() {{ exec {agent}; }}
run_twinring-proxy() {{ exec {proxy}; }}
start_unit() {{
    local log={logs}-$1.log ready
    case $1 in twinring-*) ready='ready {{' ;; redis-*) ready='Ready to accept' ;; esac
    [[ ! -e $log ]] || mv --backup=numbered $log $log.old
    run_${{1%@*}} "${{1#*@}}" </dev/null &>$log &
    echo $! >/run/$1.pid
    until [[ ! $ready ]] || grep -qs "$ready" $log; do
        kill -0 $! && sleep 0.02 || {{ cat $log; return 1; }}
    done
}}
stop_unit() {{
    [[ -e /run/$1.pid ]] || return 0
    kill "$(</run/$1.pid)" && {{ wait "$(</run/$1.pid)" || true; }} && rm /run/$1.pid
}}
systemctl() {{
    local verb=$1 unit
    shift
    [[ $1 != --now ]] || {{ verb+=" $1"; shift; }}
    for unit; do
        case $verb in
        start | "enable --now") [[ -e /run/$unit.pid ]] || start_unit $unit ;;
        stop | "disable --now") stop_unit $unit ;;
        restart) stop_unit $unit && start_unit $unit ;;
        reload) $unit -t -c /etc/twinring/proxy.yml &>/dev/null && kill -HUP $(</run/$unit.pid) ;;
        *) false ;;
        esac || return
    done
}}
scp() {{ # by chroot, because /etc/zookeeper/conf is an absolute link
    local from to there="chroot {roots}/$(cut -d : -f 1 <<<"${{!#}}")"
    [[ $1 != -p ]] || shift
    for from in "${{@:1:$#-1}}"; do
        to=$(cut -d : -f 2 <<<"${{!#}}")/${{from##*/}}
        $there tee "$to" <"$from" >/dev/null && $there chmod "$(stat -c %a "$from")" "$to" || return
    done
}}
"""


def quick_hosts(world, names=tuple(HOSTS)):
    """{name: a shell of root}, on hosts that have the packages."""
    switch, roots, shells = world.add(netns.Switch()), world.dir / "roots", {}
    roots.mkdir()
    # LeakSanitizer needs a host's own /proc. scp finds the other hosts in that of the test.
    outer = world.dir / "proc"
    outer.mkdir()
    mount_proc = f"mount --rbind /proc {outer} && mount -t proc proc /proc"
    for name in names:
        host = Host(world)
        switch.plug(host.network, f"{HOSTS[name]}/24")
        (roots / HOSTS[name]).symlink_to(outer / host.mounts.path("/").removeprefix("/proc/"))
        (world.dir / name).mkdir()
        own = ["unshare", "--pid", "--mount", "--uts", "--fork", "--kill-child",
               f"--wd={world.dir / name}",
               "sh", "-c", f'{mount_proc} && hostname {name} && exec "$@"', "sh"]
        shells[name] = world.add(page.Shell(world.dir, name, [*host.run, *own])).begin()
        shells[name].paste(STAND_INS.format(
            as_zookeeper=shlex.join(as_user("zookeeper", "zookeeper")),
            as_redis=shlex.join(as_user("redis", "redis")),
            java_options=shlex.join(JAVA_OPTIONS), logs=world.dir / name, roots=roots,
            agent=shlex.join(unit_argv("twinring-agent")),
            proxy=shlex.join(unit_argv("twinring-proxy"))))
    return shells


def enter(shells, blocks, seconds):
    """Enter each block on the hosts that it names."""
    places = {"each host": ["web1", "web2", "web3"], "web1 and web2": ["web1", "web2"],
              "web2 and web4": ["web2", "web4"], "a single host": ["single"],
              **{name: [name] for name in HOSTS}}
    page.follow_on({place: [shells[name] for name in names] for place, names in places.items()
                    if shells.keys() >= set(names)}, blocks, NOT_RUN, seconds)


def text_of(chapters):
    return "".join(chapter.read_text(encoding="utf-8") for chapter in chapters)


def enter_all(shells, text, seconds):
    """Enter the text of all chapters. web3 dies where it says so, and no order may be lost."""
    before, after = text.split("\n## A host dies\n")
    enter(shells, page.blocks_of(before), seconds)
    shells["web3"].paste("ip link set eth0 down")
    enter(shells, page.blocks_of(after), seconds)
    orders = shells["web1"].paste("seq -f 'GET order:%.0f' 1000 | redis-cli -p 22122")
    assert orders == "paid\n" * 1000


def follow(shells, seconds):
    """Enter all chapters and the reference on fleets, and see that their claims hold."""
    enter_all(shells, text_of(CHAPTERS), seconds)
    check_web_pages(shells["single"], seconds)

    web1 = shells["web1"]
    stranger = "twinringctl --agent-config '' --source zk:10.0.0.1:2181/twinring/main"
    assert "digest" in web1.paste(f"! {stranger} pool show cache")
    for name in ("web1", "web2", "web3", "web4"):
        shells[name].paste("test -d /var/lib/zookeeper/version-2")

    web1.paste(READER_HAS)
    enter(shells, page.blocks(FLEET_REFERENCE), seconds)
    server = web1.paste("twinring-proxy -c nutcracker.yml --where sessions user:1").split()[1]
    assert server in web1.paste("twinringctl trace sessions user:1").split()
    assert "cache3" in web1.paste("cat pools.yml")


def check_web_pages(shell, seconds):
    addresses = [address for chapter in CHAPTERS
                 for address in re.findall(r"<(http://\S+)>", chapter.read_text(encoding="utf-8"))]
    assert addresses
    for address in addresses:
        get = f"curl --silent --show-error --fail --noproxy '*' {address}"
        assert "<title>" in shell.paste(get)
        env.wait_for(lambda data=f"{get}status.json": '"cache3"' in shell.paste(data),
                     seconds, "the page's data", every=0.1)
