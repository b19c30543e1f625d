#!/usr/bin/python3
"""record_release.py NAME SOURCE PROGRAMS - writes tests/data/releases/NAME.

SOURCE is the unpacked source of the release, and PROGRAMS the folder with its three programs.
"""

import contextlib
import json
import re
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from conftest import World
from harness import env
from harness.checkers import offered
from harness.faults import netns
from harness.pools.release import KEYS, RELEASES, Site, address
from harness.pools.release_features import FeaturedSite
from harness.pools.release_gutter import AWAY, DefaultSite, GutteredSite
from harness.pools.release_replicas import ReplicatedSite
from harness.pools.release_single import SingleSite
from harness.pools.release_split import SplittingSite


@contextlib.contextmanager
def running(programs: Path, found: bool = True, kind: type[Site] = Site) -> Iterator[Site]:
    world = World(0)
    try:
        site = kind(world, programs)
        if found:
            site.found()
        yield site
    except AssertionError:
        print(world.describe(), file=sys.stderr)
        raise
    finally:
        world.end(keep=False)


def control_methods(source: Path) -> list[str]:
    text = "".join(p.read_text() for p in (source / "proxy").rglob("*.c"))
    return re.findall(r'^\t\{ "([a-z._]+)", (?:OP\(|NO_OP)', text, re.M)


def keys(source: Path) -> set[str]:
    """The first column of the generated pages of options: keys, route types and events."""
    pages = [*source.glob("deploy/doc/reference/*-options.md"),
             *source.glob("deploy/doc/reference/route-types.md")]
    return {key for p in pages for key in re.findall(r"^\| `([\w ]+)`", p.read_text(), re.M)}


def configurations(site: Site, source: Path) -> dict[str, dict[str, str]]:
    """{program: {file name: text}}: the samples, and what --dump-config makes of them."""
    found: dict[str, dict[str, str]] = {"twinring-proxy": {}, "twinring-agent": {}}
    for sample in sorted(source.glob("deploy/samples/*.yml")):
        program = "twinring-agent" if sample.name == "agent.yml" else "twinring-proxy"
        dump = site.run(program, "-c", sample, "--dump-config", "--secrets")
        if dump.returncode != 0:  # the agent has no such option
            dump = site.run(program, "-c", sample, "--dump-config")
        assert dump.returncode == 0, dump.stderr
        found[program] |= {sample.name: sample.read_text(), f"{sample.stem}.json": dump.stdout}
    return found


def spooled_deletes(site: Site) -> object:
    """m0 has all keys. While it was down, a client deleted every second one."""
    server = site.servers["m0"]
    server.kill()
    proxy = site.spooling_proxy()
    with proxy.raw() as client:
        for key in KEYS[::2]:
            assert client.mc(f"delete {key}\r\n".encode()) == b"NOT_FOUND\r\n"
    proxy.kill()
    server.restart().load(dict.fromkeys(KEYS, "old"))
    return site.save()


def unfinished_sweep(site: Site) -> object:
    """The cache `pages` has grown by m2. An operator has ended the change before the sweep."""
    site.ctl("pool", "set", "pages", "moving.keys_per_s=1000", "moving.scrub_keys_per_s=1")
    site.ctl("expand", "pages", f"{address('m2')}:1", "m2")

    def phase() -> object:
        return site.state("pages").get("transition", {}).get("phase")
    env.wait_for(lambda: phase() == "drain", 60, "drain")
    site.ctl("transition", "skip", "pages", "--yes")
    env.wait_for(lambda: not phase(), 60, "the end of the change")
    env.wait_for(lambda: not site.proxy.shown().get("transitions"), 10, "the new ring")
    assert site.state("pages")["unswept"]
    return site.save()


def appended_changes(site: Site) -> object:
    """The pool `large` makes the saved files large. Their last change is a timeout of `limits`."""
    servers = json.dumps([f"{address(f'absent{i}')}:1 absent{i}" for i in range(300)])
    site.ctl("pool", "add", "large", "protocol=memcached", "health.probe=none",
             f"servers={servers}")
    env.wait_for(lambda: "large" in site.proxy.shown()["pools"], 30, "the pool")
    paths = [site.agent.state_dir / "tree.json", site.agent.run_dir / "proxy1.sock.topology"]
    env.wait_for(lambda: all(b"absent299" in p.read_bytes() for p in paths), 30, "the files")
    site.ctl("pool", "set", "limits", "timeout_ms=4321")
    env.wait_for(lambda: all(b"4321" in p.read_bytes().partition(b"twinring-saved 2 ")[2]
                             for p in paths), 30, "the appended changes")
    return site.save()


def pending_deletes(site: GutteredSite, while_away: Callable[[], None] = lambda: None) -> object:
    """The servers of AWAY have missed changes. They return after the agent and the proxy died."""
    data = {name: site.servers[name].dump() for name in AWAY.values()}
    site.miss_changes()
    while_away()
    site.agent.kill()
    site.proxy.kill()
    for name, keys in data.items():
        site.servers[name].restart().load(keys)
    return site.save()


def record_single_pools(folder: Path, source: Path, programs: Path) -> None:
    with netns.own_network(), running(programs, kind=SingleSite) as site:
        assert isinstance(site, SingleSite)
        write_names(folder / "single-names.txt", site.names(), source)
        write(folder / "single.json", site.save())
    with netns.own_network(), running(programs, kind=SplittingSite) as site:
        assert isinstance(site, SplittingSite)
        site.split_up_to_the_fence()
        write(folder / "split.json", site.save())


def record_gutters(folder: Path, source: Path, programs: Path) -> None:
    with running(programs, kind=GutteredSite) as site:
        assert isinstance(site, GutteredSite)
        names = site.names
        write(folder / "gutter.json", pending_deletes(
            site, lambda: write_names(folder / "gutter-names.txt", names(), source)))
    with running(programs, kind=DefaultSite) as site:
        assert isinstance(site, DefaultSite)
        write(folder / "defaults.json", pending_deletes(site))


def write(path: Path, document: object) -> None:
    path.write_text(json.dumps(document, indent=0, sort_keys=True) + "\n")


def write_names(path: Path, names: set[str], source: Path) -> None:
    path.write_text("".join(f"{name}\n" for name in sorted(offered.in_manual(names, source))))


def main(name: str, source: Path, programs: Path) -> None:
    folder = RELEASES / name
    folder.mkdir(parents=True, exist_ok=True)
    with running(programs) as site:
        write(folder / "configurations.json", configurations(site, source))
        names = offered.everything(site, source, control_methods(source))
        write_names(folder / "names.txt", names, source)
        (folder / "keys.txt").write_text("".join(f"{k}\n" for k in sorted(keys(source))))
    with running(programs) as site:
        write(folder / "at-rest.json", site.save())
    with running(programs) as site:
        site.expand()
        env.wait_for(lambda: min(site.keys_at_new_servers()) >= 4, 30, "keys to move")
        saved = site.save()
        print("keys at the new servers:", site.keys_at_new_servers())
        write(folder / "moving.json", saved)
    with running(programs, found=False) as site:
        write(folder / "spool.json", spooled_deletes(site))
    with running(programs) as site:
        write(folder / "unswept.json", unfinished_sweep(site))
    with running(programs) as site:
        write(folder / "changes.json", appended_changes(site))
    with netns.own_network(), running(programs, kind=ReplicatedSite) as site:
        assert isinstance(site, ReplicatedSite)
        write_names(folder / "replica-names.txt", site.names(), source)
        write(folder / "replicas.json", site.save())
    with netns.own_network(), running(programs, kind=FeaturedSite) as site:
        assert isinstance(site, FeaturedSite)
        write_names(folder / "feature-names.txt", site.names(), source)
        site.miss_writes()
        write(folder / "features.json", site.save())
    record_gutters(folder, source, programs)
    record_single_pools(folder, source, programs)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(sys.argv[1], Path(sys.argv[2]).resolve(), Path(sys.argv[3]).resolve())
