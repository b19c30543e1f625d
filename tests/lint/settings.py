#!/usr/bin/python3
"""settings.py - every setting is read outside the files that parse, check and print it.

A table of settings names a field of a struct by `FIELD(name)`, or a row of a .def file declares it with
`SETTING(type, name,`. In copies of the headers and .def files each of these fields is marked
"deprecated": then the compiler says where that field of that struct is used.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

COPIES = Path("build/lint/settings")
TABLE = re.compile(r"#define FIELD\(name\) \.offset = offsetof\(struct (\w+), name\)")
ROW = re.compile(r"\bFIELD\(([\w.]+)\)")
DEFINED = re.compile(r"^SETTING\(([^,]+), (\w+)(?=,)", re.M)
STRUCTS = {"common/model/pool/pool_settings.def": "pool_spec", "common/model/proxy_settings.def": "proxy_spec"}
COMMENT = re.compile(r"/\*.*?\*/", re.S)
USE = re.compile(r"^([^:\n]+):(\d+):\d+: warning: .* is deprecated: (\S+)", re.M)
# Beside the files with the tables: whoever reads a field here only checks or converts it.
PARSERS = {"common/model/pool/topology_check.c", "common/import/nutcracker.c"}
NO_SETTINGS = {"common/model/pool/pool_state.c"}  # its tables are of what programs write
IS_A_CHECK = {"spec.confirm_shrink_to"}      # all its effect is that a spec is refused or not


def without_comments(text):
    return COMMENT.sub(lambda m: re.sub(r"[^\n]", " ", m[0]), text)


def tables(sources):
    """{(struct, field path)} of all tables; their files are added to PARSERS."""
    found = set()
    for path, struct in STRUCTS.items():
        text = Path(path).read_text(encoding="utf-8")
        found |= {(struct, name) for name in ROW.findall(text) + [row[2] for row in DEFINED.finditer(text)]}
    for path, text in sources.items():
        if path in NO_SETTINGS:
            continue
        struct = None
        for line in text.splitlines():
            if line.startswith("#define FIELD("):
                begins = TABLE.match(line)  # or it is a table of command line options
                struct = begins and begins[1]
                PARSERS.update([path] if struct else [])
            elif struct:
                found |= {(struct, name) for name in ROW.findall(line)}
    return found


class Headers:
    """The project's headers, in which fields can be marked."""

    def __init__(self, paths):
        self.text = {p: Path(p).read_text(encoding="utf-8") for p in paths}
        self.changed = set()

    def field(self, struct, name):
        """(header, where the declaration of the field ends, its type)"""
        for path, text in self.text.items():
            bare = without_comments(text)
            body = re.search(rf"^struct {struct} {{\n(.*?)^}}", bare, re.M | re.S)
            at = body and re.search(rf"^\t([^;]*?)\b{name}(\[[^]]*\])?(?=\s*[,;])", body[1], re.M)
            if at:
                return path, body.start(1) + at.end(), at[1]
            for row in DEFINED.finditer(text) if STRUCTS.get(path) == struct else []:
                if row[2] == name:
                    return path, row.end(), row[1]
        sys.exit(f"settings.py: struct {struct} has no field {name}")

    def mark(self, struct, path):
        """`path` may lead through structs: "health.fall". Returns the mark."""
        first, _, rest = path.partition(".")
        if any(f'deprecated("{struct}.{first}")' in text for text in self.text.values()):
            return f"{struct}.{first}"  # by another table
        header, end, kind = self.field(struct, first)
        if rest:
            return self.mark(re.search(r"struct (\w+)", kind)[1], rest)
        mark = f"{struct}.{first}"
        text = self.text[header]
        self.text[header] = f'{text[:end]} __attribute__((deprecated("{mark}"))){text[end:]}'
        self.changed.add(header)
        return mark

    def write(self):
        for path in self.changed:
            copy = COPIES / path
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(self.text[path], encoding="utf-8")


def reads(path, sources):
    """Marks of the fields that a file reads, as the compiler sees it."""
    flags = ["-fsyntax-only", "-std=gnu23", "-D_GNU_SOURCE", '-DTWINRING_VERSION=""',
             "-Wsystem-headers",  # a field may be read in a macro of a library
             "-iquote", str(COPIES), "-I.", *subprocess.getoutput("pkg-config --cflags libbsd-overlay").split()]
    out = subprocess.run([os.environ.get("CC") or shutil.which("gcc-16") or "cc", *flags, path],
                         capture_output=True, text=True, env={**os.environ, "LC_ALL": "C"})
    if out.returncode:
        sys.exit(f"settings.py: {path} does not compile:\n{out.stderr[-2000:]}")
    for file, number, mark in USE.findall(out.stderr):
        name = mark.partition(".")[2]
        text = sources.get(file) or Path(file).read_text(encoding="utf-8")
        line = text.splitlines()[int(number) - 1]
        written = re.findall(rf"[.>]{name}\b(?:\[[^]]*\])?\s*=(?!=)", line)
        if len(written) < len(re.findall(rf"[.>]{name}\b", line)):
            yield mark


def main():
    os.chdir(Path(__file__).resolve().parents[2])
    files = [str(p) for d in ("common", "proxy", "agent") for p in Path(d).rglob("*.[ch]")]
    sources = {p: Path(p).read_text(encoding="utf-8") for p in sorted(files) if p.endswith(".c")}
    headers = Headers(sorted(p for p in files if p.endswith(".h")) + list(STRUCTS))
    unread = {headers.mark(*row) for row in sorted(tables(sources))} - IS_A_CHECK
    count = len(unread)
    headers.write()
    left = {p: set(re.findall(r"[.>](\w+)", text)) for p, text in sources.items() if p not in PARSERS}
    while unread and left:  # the files first that name most of what is missing
        words = {m.partition(".")[2] for m in unread}
        path = max(left, key=lambda p: len(words & left[p]))
        if not words & left.pop(path):
            break
        unread -= set(reads(path, sources))
    for mark in sorted(unread):
        print(f"nothing reads the setting {mark}: give it its effect, or remove it")
    return 1 if unread or not count else 0


if __name__ == "__main__":
    sys.exit(main())
