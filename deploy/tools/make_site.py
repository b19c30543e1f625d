#!/usr/bin/python3
"""make_site.py FOLDER - builds the manual as a web site with search, with mkdocs.

It fails if a link of the finished site leads nowhere."""

import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

TOOLS = Path(__file__).resolve().parent
CONTENTS = "doc/README.md"
FENCE_IN_LIST = re.compile(r"^( +)```.*\n((?:.*\n)*?)\1```\n", re.M)
TEXT_IN_LIST = re.compile(r"^ {2,3}(?=\S)", re.M)
FENCE = re.compile(r"(^```.*?^```\n)", re.M | re.S)
# Long names may break, so that the last column of a table of options stays on the screen.
STYLE = """code { color: inherit }
img { max-width: 100% }
.container { max-width: 1500px }
table { display: block; overflow-x: auto; font-size: 90% }
td { min-width: 8em }
td + td { overflow-wrap: anywhere }
"""

Navigation = list[dict[str, object]]


def indent_lists(page: str) -> str:
    """mkdocs knows no fences in lists, and wants four blanks for each level."""
    def as_indented_code(fence: re.Match[str]) -> str:
        lines = fence[2].splitlines(keepends=True)
        return "\n" + "".join(" " * 8 + line.removeprefix(fence[1]) for line in lines) + "\n"

    parts = FENCE.split(page)
    parts[::2] = [TEXT_IN_LIST.sub("    ", FENCE_IN_LIST.sub(as_indented_code, text))
                  for text in parts[::2]]
    return "".join(parts)


def stage(pages: Path) -> None:
    subprocess.run([TOOLS / "install-doc.sh", pages], check=True)
    for page in pages.rglob("*.md"):
        page.write_text(indent_lists(page.read_text()))


def navigation(pages: Path) -> Navigation:
    """The sections of the contents, each with the pages of its folder."""
    found: Navigation = [{"Overview": "README.md"}, {"Contents": CONTENTS}]
    for section in (pages / CONTENTS).read_text().split("\n## ")[1:]:
        title = section.partition("\n")[0]
        paths = re.findall(rf"\]\(({title.lower()}/[^)#]+\.md)\)", section)
        if paths:
            found.append({title: [f"doc/{path}" for path in dict.fromkeys(paths)]})
    return found


class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: list[str] = []
        self.feed(path.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.anchors.update(value for name, value in attrs if value and name == "id")
        self.links += [value for name, value in attrs
                       if value and name in ("href", "src", "srcset")]


def broken_links(site: Path) -> Iterator[str]:
    pages = {path: Page(path) for path in site.rglob("*.html") if path.name != "404.html"}
    for path, page in pages.items():
        for link in page.links:
            url = urlsplit(link)
            target = Path(os.path.normpath(path.parent / unquote(url.path))) if url.path else path
            is_whole = target.exists() and (
                not url.fragment or (target in pages and url.fragment in pages[target].anchors))
            if not url.scheme and not is_whole:
                yield f"{path.relative_to(site)}: broken link {link}"


def main(site: Path) -> int:
    with tempfile.TemporaryDirectory() as folder:
        pages, config = Path(folder, "pages"), Path(folder, "mkdocs.yml")
        stage(pages)
        (pages / "tables.css").write_text(STYLE)
        config.write_text(json.dumps({
            "site_name": "Twinring", "docs_dir": str(pages), "site_dir": str(site),
            "nav": navigation(pages), "use_directory_urls": False, "extra_css": ["tables.css"],
            "theme": {"name": "mkdocs", "highlightjs": False}}))
        if subprocess.run(["mkdocs", "build", "-q", "--strict", "-f", config]).returncode != 0:
            return 1
    problems = sorted(set(broken_links(site)))
    print("\n".join(problems) or
          f"The manual is in {site}. Search needs a web server:\n"
          f"  python3 -m http.server -b 127.0.0.1 -d {site}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]).resolve()))
