#!/usr/bin/python3
"""pages.py - checks the Markdown pages, in the source and as they are installed.

- Every link leads to a file that exists, and every anchor to a heading.
- Every page of the manual is linked from the contents.
- The handbook has ten chapters that lead to each other, and at most 12,000 words.
- An installed folder has every address that the programs print.
- Pages and programs cite no document outside the repository.

`pages.py FOLDER...` checks only the links in these folders, such as those of an unpacked package.
"""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MANUAL = ROOT / "deploy/doc"
HANDBOOK_CHAPTERS = 10
HANDBOOK_WORDS_MAX = 12_000
INSTALLER = ROOT / "deploy/tools/install-doc.sh"

CODE_BLOCK = re.compile(r"^ *```.*?^ *```", re.M | re.S)
LINK = re.compile(r'\]\(([^) ]+)\)|(?:src|srcset|href)="([^"]+)"')
OUTSIDE = re.compile(r"Must show|\b[Ii]ssues? #?\d+|reliability(?: rules|\.md)|fault catalogue"
                     r"|shared/(?:reference|cases)|STYLE\.md|DEVELOPERS\.md")

# What the manual pages and the tables of options name.
PRINTED = """doc/operate/upgrade.md doc/operate/data-safety.md#racks
    doc/reference/agent-metrics.md doc/reference/agent-options.md doc/reference/control-socket.md
    doc/reference/proxy-options.md#listener""".split()


def prose(page: Path) -> str:
    return CODE_BLOCK.sub("", page.read_text(encoding="utf-8"))


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives to the headings."""
    found: set[str] = set()
    for heading in re.findall(r"^#+ (.*)", prose(page), re.M):
        first = anchor = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{first}-{repeats}"
        found.add(anchor)
    return found


def links(page: Path) -> Iterator[tuple[str, Path, str]]:
    """Each link that names no other site: as it is written, its file, and its anchor."""
    for match in LINK.finditer(re.sub(r"`[^`\n]*`", "", prose(page))):
        link = match[1] or match[2]
        if not re.match(r"[a-z]+:", link):
            path, _, anchor = link.partition("#")
            yield link, Path(os.path.normpath(page.parent / path)) if path else page, anchor


def broken_links(pages: list[Path], top: Path) -> Iterator[str]:
    for page in pages:
        for link, target, anchor in links(page):
            if not target.exists() or not target.is_relative_to(top):
                yield f"{page.relative_to(top)}: {link}: no such file"
            elif anchor and target.suffix == ".md" and anchor not in anchors(target):
                yield f"{page.relative_to(top)}: {link}: no such heading"


def broken_links_below(folder: Path) -> Iterator[str]:
    pages = sorted(folder.rglob("*.md"))
    if not pages:
        yield f"{folder}: no pages"
    for problem in broken_links(pages, folder):
        yield f"{folder.name}/{problem}"


def pages_not_in_contents() -> Iterator[str]:
    contents = MANUAL / "README.md"
    listed = {contents} | {target for _, target, _ in links(contents)}
    for page in sorted(set(MANUAL.rglob("*.md")) - listed):
        yield f"{page.relative_to(ROOT)}: not in {contents.relative_to(ROOT)}"


def handbook_problems() -> Iterator[str]:
    chapters = sorted((MANUAL / "handbook").iterdir())
    if len(chapters) != HANDBOOK_CHAPTERS:
        yield f"the handbook has {len(chapters)} files, not {HANDBOOK_CHAPTERS}"
    texts = [chapter.read_text(encoding="utf-8") for chapter in chapters]
    words = sum(len(text.split()) for text in texts)
    if words > HANDBOOK_WORDS_MAX:
        yield (f"the handbook has {words} words, and may have {HANDBOOK_WORDS_MAX}: "
               "move rare cases to the reference")
    for chapter, text, following in zip(chapters, texts, chapters[1:]):
        if not text.endswith(f"]({following.name})\n"):
            yield f"{chapter.relative_to(ROOT)}: does not end with a link to {following.name}"


def installed_problems() -> Iterator[str]:
    with tempfile.TemporaryDirectory() as stage:
        installed, package = Path(stage, "installed"), Path(stage, "package")
        subprocess.run([str(INSTALLER), str(installed)], check=True)
        subprocess.run([str(INSTALLER), "--debian", str(package)], check=True)
        for added_by_debhelper in ("copyright", "changelog.gz"):
            (package / added_by_debhelper).touch()
        yield from broken_links_below(installed)
        yield from broken_links_below(package)
        for address in PRINTED:
            path, _, anchor = address.partition("#")
            page = installed / path
            if not page.exists() or (anchor and anchor not in anchors(page)):
                yield f"{address} is no longer installed, but programs print that address"


def outside_citations(files: list[Path]) -> Iterator[str]:
    """Reads all of a page or a table, but of a program only the text in double quotes."""
    for path in files:
        is_program = path.suffix in (".c", ".h", ".py", ".sh")
        for number, line in enumerate(path.read_text(errors="replace").splitlines(), 1):
            text = " ".join(re.findall(r'"[^"]*"', line)) if is_program else line
            if cited := OUTSIDE.search(text):
                yield f"{path.relative_to(ROOT)}:{number}: '{cited[0]}' is not in the repository"


def source_problems() -> list[str]:
    listed = subprocess.check_output(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--",
         ":!tests/data", ":!tests/fuzz/corpus", ":!*.webp", ":!tests/lint/pages.py"],
        cwd=ROOT, text=True)
    files = [ROOT / name for name in listed.split("\0") if (ROOT / name).is_file()]
    return [*broken_links([path for path in files if path.suffix == ".md"], ROOT),
            *pages_not_in_contents(), *handbook_problems(),
            *installed_problems(), *outside_citations(files)]


def main() -> int:
    folders = [Path(name).resolve() for name in sys.argv[1:]]
    problems = ([problem for folder in folders for problem in broken_links_below(folder)]
                if folders else source_problems())
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
