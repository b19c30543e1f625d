#!/usr/bin/python3
"""layers.py - every #include stays in its module or goes down the layers of layers.txt."""

import glob
import os
import re
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
INCLUDE = re.compile(r'^\s*#\s*include\s+(?:"([^"]+)"|<(event2/[^>]+)>)', re.M)


def read_table(path):
    """([(module, layer, group)], {(file, header)}, {file})"""
    modules, up, event2 = [], set(), set()
    for line in open(path, encoding="utf-8"):
        words = line.split("#")[0].split()
        if not words or words[0] == "circle":
            continue
        if words[0] == "up":
            up.add((words[1], words[2]))
        elif words[0] == "event2":
            event2.update(words[1:])
        else:
            for group in words[1:]:
                modules += [(module, int(words[0]), group) for module in group.split("+")]
    # The longest name fits best: proxy/conn_redis before proxy/conn.
    return sorted(modules, key=lambda m: -len(m[0])), up, event2


def place(path, modules):
    """(layer, group) of a file, or None"""
    base = os.path.splitext(path)[0]
    for module, layer, group in modules:
        joint = "/" if os.path.isdir(module) else "_"
        if base == module or base.startswith(module + joint):
            return layer, group
    return None


def complaints(path, modules, up, event2):
    me = place(path, modules)
    if not me:
        yield f"{path}: not in tests/lint/layers.txt"
        return
    with open(path, encoding="utf-8") as f:
        text = f.read()
    for header, libevent in INCLUDE.findall(text):
        if libevent:
            if path not in event2:
                yield f"{path}: includes <{libevent}>: only a few files may"
            continue
        other = place(header, modules)
        if not other:
            yield f"{path}: includes {header}, which is in no layer"
        elif header.split("/")[0] not in ("common", path.split("/")[0]):
            yield f"{path}: includes {header}: proxy/ and agent/ know nothing of each other"
        elif other[0] >= me[0] and other[1] != me[1] and (path, header) not in up:
            yield (f"{path} (layer {me[0]}) includes {header} (layer {other[0]}): "
                   "only its own module and lower layers")


def main():
    os.chdir(os.path.join(HERE, "..", ".."))
    modules, up, event2 = read_table(os.path.join(HERE, "layers.txt"))
    files = sorted(p for d in ("common", "proxy", "agent")
                   for p in glob.glob(d + "/**/*.[ch]", recursive=True))
    found = [c for p in files for c in complaints(p, modules, up, event2)]
    for path, header in sorted(up):
        if not os.path.exists(path) or f'"{header}"' not in open(path, encoding="utf-8").read():
            found.append(f"tests/lint/layers.txt: {path} no longer includes {header}")
    print("\n".join(found), end="\n" if found else "")
    return 1 if found or not files else 0


if __name__ == "__main__":
    sys.exit(main())
