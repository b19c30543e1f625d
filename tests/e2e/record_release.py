#!/usr/bin/python3
"""record_release.py NAME SOURCE PROGRAMS - writes tests/data/releases/NAME.

SOURCE is the unpacked source of the release, and PROGRAMS the folder with its three programs.
"""

import contextlib
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from conftest import World
from harness import env, offered
from harness.release import KEYS, RELEASES, Site


@contextlib.contextmanager
def running(programs: Path, found: bool = True) -> Iterator[Site]:
    world = World(0)
    try:
        site = Site(world, programs)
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
    pages = [*source.glob("deploy/*settings.md"), *source.glob("deploy/doc/reference/*-options.md"),
             *source.glob("deploy/doc/reference/route-types.md")]
    return {key for p in pages for key in re.findall(r"^\| `([\w ]+)`", p.read_text(), re.M)}


def configurations(site: Site, source: Path) -> dict[str, dict[str, str]]:
    """{program: {file name: text}}: the samples, and what --dump-config makes of them."""
    found: dict[str, dict[str, str]] = {"twinring-proxy": {}, "twinring-agent": {}}
    for sample in sorted(source.glob("deploy/samples/*.yml")):
        program = "twinring-agent" if sample.name == "agent.yml" else "twinring-proxy"
        dump = site.run(program, "-c", sample, "--dump-config", "--secrets")
        if dump.returncode != 0:  # only later proxies mask passwords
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


def write(path: Path, document: object) -> None:
    path.write_text(json.dumps(document, indent=0, sort_keys=True) + "\n")


def main(name: str, source: Path, programs: Path) -> None:
    folder = RELEASES / name
    folder.mkdir(parents=True, exist_ok=True)
    with running(programs) as site:
        write(folder / "configurations.json", configurations(site, source))
        names = offered.everything(site, source, control_methods(source))
        (folder / "names.txt").write_text("".join(f"{n}\n" for n in sorted(names)))
        (folder / "keys.txt").write_text("".join(f"{k}\n" for k in sorted(keys(source))))
    with running(programs) as site:
        write(folder / "at-rest.json", site.save())
    with running(programs) as site:
        site.expand()
        env.wait_for(lambda: min(site.keys_at_new_servers()) >= 4, 30, "keys to move")
        saved = site.save()
        print("keys at the new servers:", site.keys_at_new_servers())
        write(folder / "moving.json", saved)
    if "spool" in keys(source):
        with running(programs, found=False) as site:
            write(folder / "spool.json", spooled_deletes(site))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(sys.argv[1], Path(sys.argv[2]).resolve(), Path(sys.argv[3]).resolve())
