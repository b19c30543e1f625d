#!/usr/bin/python3
"""own_names.py - prints the manual's page of all that Twinring writes to servers.

The rows come from common/model/pool/own_names.h. It prints nothing and fails if a row lacks a
column, if a key that lasts has a second colon, or if another source file makes up a name.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TABLE = ROOT / "common/model/pool/own_names.h"

HEAD = """# What Twinring writes to servers

**Keys that begin with `twinring:` are reserved.** The proxy refuses Redis commands on these keys, \
and hides them from `KEYS`, `SCAN` and `DBSIZE`. The [glossary](glossary.md) explains terms such \
as mover. In the names below, EPOCH is a ring change's number, such as `7`. It is `7-r` while an \
aborted change moves keys back. MARK identifies one step of the change. \
[The source](../../../common/model/pool/own_names.h) has each key's size and writer.

The coordinator also [changes settings](servers.md#replicas) of servers with replicas, and keeps \
[markers in the script cache](transitions.md#what-a-new-server-gets-besides-keys) of new servers."""

INTROS = {
    "Users": "Only the first of these ACL users can log in. The others store data in their names."
}
COLUMNS = {"Channels": ["Content", "Writer"], "Users": ["Content", "Lifetime"]}
KEY_COLUMNS = ["Content", "Writer", "Size", "Lifetime"]
ONLY_IN_SOURCE = ("Writer", "Size")
SECTION = re.compile(r"^/\* --- (.*?) -+ \*/$", re.M)
ROW = re.compile(r"^/\* ((?:Name|Content): .*?) \*/\n#define (\w+)\s+(.*?)$", re.M | re.S)
MADE_UP = re.compile(r"""RESP_OWN_PREFIX\s+"[a-z]|["']twinring:[a-z]""")


def rows_of(section: str, macros: dict[str, str]) -> Iterator[tuple[str, dict[str, str]]]:
    """Each row's whole name and its cells. Adds the row's macro to `macros`."""
    rows = ROW.findall(section)
    if len(rows) != section.count("#define"):
        sys.exit(f"{TABLE.name}: a macro lacks its row")
    for comment, macro, words in rows:
        cells = dict(re.findall(r"(\w+): +(.*)", comment))
        macros[macro] = "".join(macros.get(word, word.strip('"')) for word in words.split())
        yield macros[macro] + cells.get("Name", ""), cells


def page() -> Iterator[str]:
    macros = {"RESP_OWN_PREFIX": "twinring:"}
    parts = SECTION.split(TABLE.read_text(encoding="utf-8"))
    yield HEAD
    for title, section in zip(parts[1::2], parts[2::2]):
        columns = COLUMNS.get(title, KEY_COLUMNS)
        yield f"\n## {title}\n"
        if title in INTROS:
            yield INTROS[title] + "\n"
        shown = [column for column in columns if column not in ONLY_IN_SOURCE]
        yield f"| name | {' | '.join(shown).lower()} |"
        yield "|---" * (len(shown) + 1) + "|"
        for name, cells in rows_of(section, macros):
            if missing := set(columns) - set(cells):
                sys.exit(f"{name} lacks {', '.join(sorted(missing))}")
            yield f"| `{name}` | {' | '.join(cells[column] for column in shown)} |"


def check_sources() -> None:
    for folder in ("agent", "common", "proxy"):
        for path in (ROOT / folder).rglob("*"):
            if path.suffix not in (".c", ".h", ".def", ".lua") or path == TABLE:
                continue
            code = re.sub(r"/\*.*?\*/", "", path.read_text(encoding="utf-8"), flags=re.S)
            if MADE_UP.search(code):
                sys.exit(f"{path.relative_to(ROOT)} makes up a name: add it to {TABLE.name}")


if __name__ == "__main__":
    check_sources()
    print("\n".join(page()))
