#!/usr/bin/python3
"""imports.py [FOLDER] - no Python file of tests/ imports a test file.

A test file is called test_*.py, or defines a function test_*. What tests share belongs in
tests/e2e/harness.
"""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path


def is_test(path: Path, tree: ast.Module) -> bool:
    names = [path.name, *(node.name for node in tree.body if isinstance(node, ast.FunctionDef))]
    return any(name.startswith("test_") for name in names)


def imported(tree: ast.Module) -> Iterator[tuple[int, str]]:
    """The line and the name of each module or package that the file may import."""
    for node in ast.walk(tree):
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            dotted = [getattr(node, "module", None) or "", *(alias.name for alias in node.names)]
            yield from ((node.lineno, part) for name in dotted for part in name.split("."))


def main() -> int:
    folder = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parents[1]
    trees = {path: ast.parse(path.read_bytes(), path) for path in sorted(folder.rglob("*.py"))}
    if not trees:
        sys.exit(f"no Python file in {folder}")
    tests = {path.stem for path, tree in trees.items() if is_test(path, tree)}
    found = [f"{path}:{line}: imports {name}.py: move the shared part to tests/e2e/harness"
             for path, tree in trees.items() for line, name in imported(tree) if name in tests]
    for text in found:
        print(text)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
