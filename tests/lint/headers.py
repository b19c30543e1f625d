#!/usr/bin/python3
"""headers.py [FOLDER...] - each C file has its own header, which declares only what it defines.

Two kinds of files need no header: main.c, and files that export no function. The second kind are
tables, such as a command or a route type. Any header may declare such a table. The build defines
lua_NAME for each script NAME.lua.
"""

import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

NOT_CODE = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'""", re.S)
DIRECTIVE = re.compile(r"^[ \t]*#(?:.*\\\n)*.*", re.M)
ATTRIBUTE = re.compile(r"__attribute__\(\((?:[^()]|\([^()]*\))*\)\)")
FUNCTION = re.compile(r"\b([a-z_]\w*)\((?!\*)")
BY_TYPE = re.compile(r"\w+_fn\s+([\w\s,]+)")  # hash_fn hash_md5, hash_crc32;
VARIABLE = re.compile(r"(\w+)\s*(?:\[[^]]*\]\s*)*(?:=|$)")


def top_level(path: Path) -> Iterator[tuple[str, bool]]:
    """Each declaration or definition up to its first brace, and whether it has a body."""
    text = ATTRIBUTE.sub("", DIRECTIVE.sub("", NOT_CODE.sub(" ", path.read_text("utf-8"))))
    depth, start = 0, 0
    for mark in re.finditer(r"[{};]", text):
        if depth == 0:
            yield text[start:mark.start()].strip(), mark[0] == "{"
        depth += {"{": 1, "}": -1, ";": 0}[mark[0]]
        start = mark.end()


def symbols(path: Path) -> dict[str, set[str]]:
    """The global names of a file: "declared", "functions" that it defines, and "data"."""
    found: dict[str, set[str]] = {"declared": set(), "functions": set(), "data": set()}
    for head, has_body in top_level(path):
        if re.search(r"\b(static|typedef|_Static_assert)\b", head):
            continue
        function = FUNCTION.search(head.partition("=")[0])
        variable = VARIABLE.search(head)
        if by_type := BY_TYPE.fullmatch(head):
            found["declared"] |= set(re.findall(r"\w+", by_type[1]))
        elif function:
            found["functions" if has_body else "declared"].add(function[1])
        elif variable and head.startswith("extern"):
            found["declared"] |= set(VARIABLE.findall(head.replace(",", "=")))
        elif variable and ("=" in head or not has_body):
            found["data"].add(variable[1])
    return found


def complaints(files: dict[Path, dict[str, set[str]]]) -> Iterator[str]:
    tables = {name for path, has in files.items() if path.suffix == ".c" and not has["functions"]
              for name in has["data"]}
    for path, has in files.items():
        other = files.get(path.with_suffix(".h" if path.suffix == ".c" else ".c"))
        if path.suffix == ".h":
            own = other["functions"] | other["data"] if other else set()
            own |= {"lua_" + script.stem for script in path.parent.glob("*.lua")}
            if foreign := has["declared"] - own - tables:
                yield f"{path} declares what {path.stem}.c does not define: " + listed(foreign)
        elif path.name != "main.c" and has["functions"]:
            if not other:
                yield f"{path} has no header"
            elif missing := has["functions"] - other["declared"]:
                yield f"{path} defines what {path.stem}.h does not declare: " + listed(missing)


def listed(names: set[str]) -> str:
    return ", ".join(sorted(names))


def main() -> int:
    os.chdir(Path(__file__).resolve().parents[2])
    paths = sorted(p for top in ("common", "proxy", "agent") for p in Path(top).rglob("*.[ch]"))
    asked = tuple(sys.argv[1:]) or ("",)
    found = [c for c in complaints({p: symbols(p) for p in paths}) if c.startswith(asked)]
    print("\n".join(found), end="\n" if found else "")
    return 1 if found or not paths else 0


if __name__ == "__main__":
    sys.exit(main())
