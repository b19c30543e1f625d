"""A page of the documentation, run as a reader would: block by block, in one shell.

A fenced block is marked with what it is:

    sh      commands. They are pasted into the shell
    text    what the commands before it print
    yaml    a file, whose first line is a comment with its name

On a page with several hosts, commands and files begin with a comment such as `# on web1`.

Printed text must be that of the page, with two exceptions. `...` stands for any text, and alone on its
line for any lines. A number after "about" or before "%" may be another one: it depends on timing.
"""

import queue
import re
import time
from pathlib import Path

from ..env import scaled
from ..processes.process import Process

BLOCK = re.compile(r"^```(\w*)\n(.*?)^```$", re.M | re.S)
PLACE = re.compile(r"# on (.+)\n")
ANY_TEXT = re.compile(r"\.\.\.")
ANY_NUMBER = re.compile(r"(?<=about )[\d,.]*\d|\d[\d,.]*(?= %)")
END = "end-of-block"
# Readers are slower than a test: what these show has come by then, and what this stops has ended.
LOOKS = ("twinringctl status\n", "twinringctl log\n", "twinringctl servers shop\n")
STOP = "kill $(cat proxy.pid)\n"


class Block:
    def __init__(self, kind, text):
        found = PLACE.match(text)
        self.kind, self.text = kind, text[found.end():] if found else text
        self.place = found and found[1]

    @property
    def first_line(self):
        return self.text.partition("\n")[0]

    @property
    def file_name(self):
        """Of a yaml block; None: it is only a part of a file."""
        found = re.match(r"# (\S+\.yml)$", self.first_line)
        return found and found[1]


def blocks(path):
    return blocks_of(Path(path).read_text(encoding="utf-8"))


def blocks_of(text):
    return [Block(*found) for found in BLOCK.findall(text)]


def matches(expected, printed):
    """Whether the program printed what the page says."""
    def pattern(line):
        if line == "...":
            return r"(?:.*\n)*?"
        return ".*".join(r"[\d,.]+".join(map(re.escape, ANY_NUMBER.split(part)))
                         for part in ANY_TEXT.split(line)) + r"\s*\n"
    wanted = "".join(pattern(line) for line in expected.splitlines())
    return re.fullmatch(wanted, printed) is not None


class Shell(Process):
    """A bash that reads its commands from a pipe, so that they arrive as pasted ones do: a command that
    reads its standard input swallows those after it. `run` goes before its argv."""

    def __init__(self, workdir, name, run=(), env=None):
        super().__init__(workdir, name, [*run, "sh", "-c", "exec bash 2>&1"], env)
        del self.env["TWINRING_OPEN_TREE"]  # the manual's commands must work at the defaults
        self.stdin = True
        self.lines = queue.Queue()
        self.on_line = self.lines.put

    def begin(self):
        self.start()
        self.popen.stdin.write(b"set -E; trap 'echo \"FAILED: $BASH_COMMAND\"' ERR\n")
        return self

    def stop(self):
        """The end of its input ends it, and with it its processes."""
        if self.popen:
            self.popen.stdin.close()
            self.popen.wait(10)

    def paste(self, text, seconds=60):
        """What it prints, until the last command has ended. Fails if one of them does."""
        self.popen.stdin.write(f"{text}\necho; echo {END}\n".encode())
        self.popen.stdin.flush()
        printed = []
        while not printed or printed[-1] != END:
            try:
                printed.append(self.lines.get(timeout=seconds))
            except queue.Empty:
                raise AssertionError(f"no end after {seconds} s:\n{text}\n" + "\n".join(printed)) from None
            assert not printed[-1].startswith("FAILED: "), "\n".join(printed)
        return "".join(line + "\n" for line in printed[:-1])[:-1]


def run(shell, text, seconds):
    """(what it prints, the same but for a last command that only looks, that command)"""
    look = next((x for x in LOOKS if text.endswith(x)), "")
    printed = shell.paste(text.removesuffix(look), seconds)
    if text.endswith(STOP):
        shell.paste("while test -e proxy.pid; do sleep 0.01; done", seconds)
    return printed + (shell.paste(look, seconds) if look else ""), printed, look


def follow(shell, page, skip, seconds=60):
    """Do what the page says, but for blocks that begin with a line in `skip`."""
    follow_on({None: [shell]}, blocks(page), skip, seconds)


def follow_on(places, page_blocks, skip, seconds=60):
    """The same on several hosts. places: {Block.place: shells}. Printed text is that of the last
    shell. The text behind a block that is skipped is skipped, too."""
    shell, printed, before, look, is_skipped = None, "", "", "", False
    for block in page_blocks:
        is_skipped = block.first_line in skip or (is_skipped and block.kind == "text")
        if is_skipped:
            continue
        if block.kind == "sh":
            for shell in places[block.place]:
                printed, before, look = run(shell, block.text, seconds)
        elif block.kind == "text":
            until = time.monotonic() + scaled(30)  # a dead host keeps its session for 10 s
            while look and not matches(block.text, printed) and time.monotonic() < until:
                time.sleep(0.1)
                printed = before + shell.paste(look, seconds)
            assert matches(block.text, printed), f"the page says:\n{block.text}\nprinted:\n{printed}"
        elif block.kind == "yaml" and block.file_name:
            for each in places[block.place]:
                each.paste(f"cat >{block.file_name} <<'END'\n{block.text}END")
        else:
            raise AssertionError(f"nothing runs this block, and nothing says why:\n{block.text}")


def nutcracker_yml(path, port):
    """Commands that write the file which people with twemproxy have."""
    return f"""cat >{path} <<'END'
cache:
  listen: 127.0.0.1:{port}
  servers:
   - 127.0.0.1:11211:1 cache1
END
"""
