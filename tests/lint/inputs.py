"""inputs.py - the files that a linter reads along with a source file.

Each answer may have too many files, but never too few: conditions such as #ifdef are ignored.
"""

import functools
import os
import re
import sysconfig
from collections.abc import Callable, Iterable
from pathlib import Path

INCLUDE = re.compile(rb'^\s*#\s*include(?:_next)?\s*["<]([^">]+)', re.M)
IMPORT = re.compile(rb"^\s*(?:from\s+\S+\s+)?import\s+(?:\([^)]*\)|(?:\\\n|.)*)", re.M)
HEADER_FOLDERS = (".", "/usr/local/include", "/usr/include", "/usr/include/bsd",
                  f"/usr/include/{sysconfig.get_config_var('MULTIARCH')}")


@functools.cache
def included(path: str) -> set[str]:
    places = (os.path.join(folder, os.fsdecode(name))
              for name in INCLUDE.findall(Path(path).read_bytes())
              for folder in (os.path.dirname(path), *HEADER_FOLDERS))
    return {os.path.normpath(place) for place in places if os.path.isfile(place)}


@functools.cache
def modules() -> list[Path]:
    return [path for top in ("deploy", "tests") for path in Path(top).rglob("*.py")]


@functools.cache
def imported(path: str) -> set[str]:
    words = set(re.findall(r"\w+", b" ".join(IMPORT.findall(Path(path).read_bytes())).decode()))
    return {str(module) for module in modules()
            if (module.parent.name if module.stem == "__init__" else module.stem) in words}


def reachable(path: str, next_to: Callable[[str], Iterable[str]]) -> list[str]:
    found, left = {path}, [path]
    while left:
        new = set(next_to(left.pop())) - found
        found |= new
        left += new
    return sorted(found)


def with_headers(path: str) -> list[str]:
    return reachable(path, included)


def with_modules(path: str) -> list[str]:
    return reachable(path, imported)
