"""The names that a release offers to scripts, as its running programs show them.

A name is one line of text, such as "twinringctl shrink: --yes" or "status --json: pools[].state".
"""

import json
import re
import subprocess
import urllib.error
import urllib.request

import yaml

from .. import env
from ..pools.release import JOINING, POOLS, address
from ..processes.proxy import ControlError

PATHS = ["/", "/healthz", "/metrics", "/page.css", "/page.js", "/readyz", "/stats", "/status.json",
         "/metrics/brief", "/history.json", "/fleet.json"]
# A command that a release lacks or refuses adds no name. The writes run as --dry-run.
READS = ["status", "status pages", "pool list", "pool show pages", "pool show orders",
         "pool show pages --effective", "pool history pages", "proxy list", "log", "servers",
         "trace pages key1", "diff pages", "validate pages", "export pages", "route list",
         "transition status", "transition status pages", "servers pages", "route show",
         "slow --local", "top pages --once", "doctor nutcracker.yml"]
WRITES = ['pool add new protocol=memcached servers=["NEW"]',
          'pool add new protocol=redis servers=["NEW"]', "pool set pages timeout_ms=300",
          "pool remove pages", "import nutcracker.yml --prefix x", "expand pages NEW new",
          "shrink pages m1", "replace pages m1 NEW", "reweight pages m1 2",
          "server eject pages m1", "server pin pages m1",
          "server restore pages m1", "server rename pages m1 new", "recover", "init",
          "pool apply new --from new.yml", "pool apply pages --from pages.yml"]
PARAMETERS = {"pool.show": {"pool": "pages"}, "server.show": {"pool": "pages", "server": "m0"},
              "route.trace": {"pool": "pages", "key": "key1"}}
ENDS_THE_PROXY = ["drain", "shutdown"]


def fields(value, path=""):
    """The path of every member of a JSON value."""
    if isinstance(value, list):
        return {found for item in value for found in fields(item, path + "[]")}
    if not isinstance(value, dict):
        return set()
    paths = {key: f"{path}.{key}".lstrip(".") for key in value}
    return set(paths.values()).union(*(fields(value[key], paths[key]) for key in value))


def labelled(label, names):
    return {label} | {f"{label}: {name}" for name in names}


def options_in(text):
    return set(re.findall(r"(?<![\w-])(--[a-z][\w-]*|-[a-zA-Z])\b", "\n".join(
        re.findall(r"^ +(-.*?)(?:  | : |$)", text, re.M))))


def command_lines(site, more_commands=()):
    """Flags and commands. `more_commands` are tried even if --help does not list them."""
    names = set()
    for alias in ("nutcracker", "mcrouter", "dynomite"):
        (site.dir / alias).symlink_to(site.programs / "twinring-proxy")
    for program in ("twinring-proxy", "twinring-agent", "twinringctl", site.dir / "nutcracker",
                    site.dir / "mcrouter", site.dir / "dynomite"):
        done = site.run(program, "--help")
        text = done.stdout + done.stderr
        if program != site.dir / "mcrouter" or "--config" in text:
            names |= labelled(f"flags of {str(program).rpartition('/')[2]}", options_in(text))
    listed = re.findall(r"^  ([a-z]+(?: [a-z]+)?)\b", site.ctl("--help"), re.M)
    for command in {*listed, *more_commands, "completion", "ring"}:
        done = site.try_ctl(*command.split(), "--help")
        if done.returncode == 0:
            own = done.stdout.partition("Options of all")[0]
            names |= labelled(f"twinringctl {command}", options_in(own))
    return names


def json_of(site, command):
    answer = ["--mode=cache"] if command.startswith("import") else []  # for the pool `limits`
    done = site.try_ctl(*command.replace("NEW", address("m2")).split(), *answer, "--json")
    if done.returncode != 0:
        return set()
    rest, found = done.stdout.strip(), set()
    while rest.startswith(("{", "[")):  # some commands print several documents, or none
        document, end = json.JSONDecoder().raw_decode(rest)
        rest, found = rest[end:].strip(), found | fields(document)
    if command.startswith(("top", "slow")):  # their other lists are filled by samples
        found = {name for name in found if "[]" not in name or name.startswith("pools[]")}
    return labelled(f"{command} --json", found)


def backups(site):
    return json_of(site, "backup orders saved") | json_of(site, "restore --verify saved")


def documents(site):
    """The fields of everything that prints JSON, in a cluster at rest."""
    for pool, servers in (("new", ["m2"]), ("pages", POOLS["pages"])):
        (site.dir / f"{pool}.yml").write_text(yaml.safe_dump({
            "protocol": "memcached", "hash": "md5", "timeout_ms": 1000,
            "servers": [f"{address(name)}:1 {name}" for name in servers]}))
    names = set().union(*(json_of(site, c) for c in READS + [f"{c} --dry-run" for c in WRITES]))
    (site.dir / "tree/agents/gone").write_text("{}")
    names |= json_of(site, "agent deregister gone")
    for program, config in (("twinring-proxy", site.proxy.config_path),
                            ("twinring-proxy", site.dir / "nutcracker.yml"),
                            ("twinring-agent", site.agent.config_path)):
        dump = json.loads(site.run(program, "-c", config, "--dump-config").stdout)
        names |= labelled(f"{config.name} --dump-config", fields(dump))
    names |= backups(site)
    return (names | labelled("stats port", fields(site.proxy.stats()))
            | labelled("ready line of the proxy", site.proxy.ready)
            | labelled("ready line of the agent", site.agent.ready))


def pages(site):
    """HTTP paths, with the metrics and their labels."""
    names = set()
    for who, program in (("proxy", site.proxy), ("agent", site.agent)):
        for path in PATHS:
            try:
                with urllib.request.urlopen(f"http://{program.ready['metrics']}{path}",
                                            timeout=env.patience(10)) as answer:
                    text = answer.read().decode()
            except urllib.error.HTTPError:
                continue
            found = set(re.findall(r"^# TYPE (.*)", text, re.M))
            for metric, labels in re.findall(r"^(\w+)\{(.*)\}", text, re.M):
                found |= {f"{metric}{{{label}}}" for label in re.findall(r'(\w+)="', labels)}
            names |= labelled(f"{who} {path}", found if path == "/metrics" else ())
    return names


def moving_documents(site):
    """Begins a transition, and asks while keys move."""
    site.ctl("pool", "set", "orders", "moving.keys_per_s=1")
    site.ctl("expand", "orders", f"{address(JOINING['orders'])}:1", JOINING["orders"])

    def moves():
        job = json.loads(site.ctl("transition", "status", "orders", "--json"))[0].get("job")
        return job and job.get("moved")
    env.wait_for(moves, 30, "keys to move", every=0.1)
    commands = ["transition status orders", "status orders", "transition pause orders"]
    return {f"while keys move: {name}" for c in commands for name in json_of(site, c)}


def control_methods(site, methods):
    """Calls each method. The proxy ends."""
    names = set()
    site.proxy.config_path.write_text("]")  # so that `takeover` leaves no new process running
    with site.proxy.control() as control, site.proxy.raw("limits") as client:
        if "usage" in methods:  # it has only clients of the last minute, by samples
            env.wait_for(lambda: client.resp_all([("GET", "key1")] * 100)
                         and control.call("usage")["clients"], 30, "a sample of this client")
        site.servers["c0"].pause()
        client.send(b"GET key1\r\n")  # an open request keeps the proxy running after `drain`
        for method in sorted(methods, key=lambda m: (m in ENDS_THE_PROXY, m)):
            try:
                result = control.call(method, **PARAMETERS.get(method, {}))
            except ControlError as e:
                if "NO_METHOD" in str(e):
                    continue
                result = None
            by_chance = method in ("slow", "hot")
            names |= labelled(f"control {method}", () if by_chance else fields(result))
    site.servers["c0"].resume()
    return names


def installed(source):
    """The paths that `make install` writes."""
    text = subprocess.check_output([env.program("make"), "-s", "-C", source,
                                    "install-list", "PREFIX=/usr", "SYSCONFDIR=/etc"],
                                   text=True, env={"PATH": "/usr/bin:/bin"})
    return {f"installs {path}" for path in text.split()}


def chart_values(source):
    """The keys of the Helm chart's values."""
    path = source / "deploy/helm/twinring/values.yaml"
    return labelled("values of the chart", fields(yaml.safe_load(path.read_text())))


def everything(site, source, methods, more_commands=()):
    """`site` has been founded and is at rest. Afterwards its proxy has ended."""
    return (command_lines(site, more_commands) | documents(site) | pages(site)
            | moving_documents(site) | control_methods(site, methods) | installed(source)
            | chart_values(source))


def in_manual(names, source):
    """The names whose last word the manual of that source shows. Only these must stay."""
    pages = [source / "README.md", *source.glob("deploy/doc/**/*.md"), *source.glob("deploy/man/*")]
    text = "".join(page.read_text() for page in pages).replace("\\-", "-")
    words = set(re.findall(r"\w+", text))
    return {name for name in names if re.findall(r"\w+", name)[-1] in words}


def named(names, kind):
    """The control methods or commands among `names`; `kind` is "control" or "twinringctl"."""
    return {name.partition(" ")[2] for name in names
            if name.startswith(f"{kind} ") and ":" not in name}
