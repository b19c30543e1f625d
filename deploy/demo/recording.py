#!/usr/bin/python3
"""recording.py - record a terminal while a cache grows under load, and print it as an SVG.

    make recording        writes deploy/doc/images/expand.svg

Everything in the picture is real: four memcached servers, an agent, a proxy, an application that reads
without a pause, and what twinringctl prints on a terminal. The SVG plays in real time, and begins in the
middle, while keys move. Where animations are off it shows all commands at once. `make` gives us a network
of our own, in which these ports are free.
"""

import contextlib
import fcntl
import os
import pty
import re
import struct
import subprocess
import sys
import tempfile
import termios
import threading
import time
from html import escape

from pymemcache.client.base import Client as Memcache
from pymemcache.exceptions import MemcacheError

from stage import HOST, Processes, Server, Wrong, wait_for

COLUMNS = 96
KEYS = 100_000
PORT = 22121
PAUSE_S, HOLD_S = 1.5, 7.0      # before each command; after the last one
FRAME_S = 0.7                   # between two pictures of a line that is drawn again and again
CHARACTER, ROW, MARGIN = 8.4, 20, 18

STYLE = """
svg { --back: #f6f8fa; --edge: #d0d7de; --text: #1f2328; --dim: #59636e;
      --green: #1a7f37; --yellow: #9a6700; --red: #cf222e }
@media (prefers-color-scheme: dark) {
  svg { --back: #151b23; --edge: #3d444d; --text: #f0f6fc; --dim: #9198a1;
        --green: #3fb950; --yellow: #d29922; --red: #f85149 } }
rect { fill: var(--back); stroke: var(--edge) }
text { fill: var(--text); white-space: pre;
       font: 14px ui-monospace, SFMono-Regular, Menlo, Consolas, "DejaVu Sans Mono", monospace }
.command { font-weight: 600 } .dim { fill: var(--dim) } .passing { visibility: hidden }
.c31 { fill: var(--red) } .c32 { fill: var(--green) } .c33 { fill: var(--yellow) }
@media (prefers-reduced-motion: reduce) { text { animation: none !important } }
"""


# --- what is recorded -----------------------------------------------------------------------------

class Recording:
    """Rows of text. Each has one or more frames: (when it was drawn, text with colours)."""

    def __init__(self):
        self.began = time.monotonic()
        self.rows = []

    def now(self):
        return time.monotonic() - self.began

    def add(self, text, kind=""):
        self.rows.append((kind, [(self.now(), text)]))

    def command(self, argv, env):
        """Run it on a terminal. A carriage return draws the last row anew."""
        time.sleep(PAUSE_S)
        self.add("$ " + " ".join(argv), "command")
        here, there = pty.openpty()
        fcntl.ioctl(there, termios.TIOCSWINSZ, struct.pack("4H", 24, COLUMNS, 0, 0))
        with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=there, stderr=there,
                              env=env) as process:
            os.close(there)
            self.add("")
            with contextlib.suppress(OSError):  # how the end of a terminal is told
                while True:
                    self.draw(os.read(here, 65536).decode().replace("\r\n", "\n"))
        os.close(here)
        self.rows.pop()  # the empty one after the last line
        if process.returncode != 0:
            raise Wrong(f"{' '.join(argv)}: {self.rows[-1]}")

    def draw(self, text):
        for i, line in enumerate(text.split("\n")):
            if i > 0:
                self.add("")
            frames = self.rows[-1][1]
            line = line.replace("\033[K", "")
            if "\r" in line:
                line = line.rpartition("\r")[2]
            else:
                line = frames[-1][1] + line
            if line == frames[-1][1]:
                continue
            if self.now() - frames[-1][0] < FRAME_S:
                frames[-1] = (frames[-1][0], line)
            else:
                frames.append((self.now(), line))


class Application(threading.Thread):
    """Reads all keys, again and again."""

    def __init__(self, recording, keys):
        super().__init__(daemon=True)
        self.recording, self.keys = recording, keys
        self.reads = self.errors = self.misses = 0
        self.frames, self.halt = [], threading.Event()

    def run(self):
        client = Memcache((HOST, PORT), timeout=5)
        while not self.halt.is_set():
            for i in range(0, len(self.keys), 50):
                some = self.keys[i:i + 50]
                try:
                    self.misses += len(some) - len(client.get_many(some))
                except (MemcacheError, OSError):
                    self.errors += 1
                self.reads += len(some)
                if not self.frames or self.recording.now() - self.frames[-1][0] > FRAME_S:
                    self.tell()
                if self.halt.is_set():
                    break
        self.tell()
        client.close()

    def tell(self):
        self.frames.append((self.recording.now(), f"the application meanwhile: {self.reads:,} reads, "
                            f"{self.misses} misses, {self.errors} errors"))


# --- the picture ----------------------------------------------------------------------------------

def spans(text):
    """Colours of a terminal to colours of the picture."""
    out, colour = [], ""
    for part in re.split(r"(\033\[[\d;]*m)", text):
        if part.startswith("\033["):
            colour = "".join(re.findall(r"3[1-3](?=[;m])", part))
        elif part:
            out.append(f'<tspan class="c{colour}">{escape(part)}</tspan>' if colour else escape(part))
    return "".join(out)


def wrapped(rows):
    """As a terminal does, at its last column."""
    for kind, frames in rows:
        frames = [f for f in frames if f[1]] or frames[:1]
        if len(frames) > 1 or "\033" in frames[0][1]:
            yield kind, frames
            continue
        [(when, text)] = frames
        for i in range(0, max(len(text), 1), COLUMNS):
            yield kind, [(when, text[i:i + COLUMNS])]


def still(frames):
    """Number of the frame that is shown where nothing moves: half-way, if the row tells progress."""
    moving = [i for i, (_, text) in enumerate(frames) if " % of " in text]
    return moving[len(moving) // 2] if len(frames) > 1 and moving else len(frames) - 1


def svg(rows, whole_s):
    rows = list(wrapped(rows))
    width, height = COLUMNS * CHARACTER + 2 * MARGIN, len(rows) * ROW + 2 * MARGIN
    texts, moves = [], []
    begin_s = max((frames[still(frames)][0] for _, frames in rows if still(frames) < len(frames) - 1),
                  default=0)
    for i, (kind, frames) in enumerate(rows):
        for k, (when, text) in enumerate(frames):
            if not text:
                continue
            name = f"m{len(moves)}"
            move = f"0% {{ visibility: hidden }} {when / whole_s:.2%} {{ visibility: visible }}"
            if k + 1 < len(frames):
                move += f" {frames[k + 1][0] / whole_s:.2%} {{ visibility: hidden }}"
            moves.append(f"@keyframes {name} {{ {move} }}")
            classes = " ".join(filter(None, [kind, "" if k == still(frames) else "passing"]))
            play = f"animation: {name} {whole_s:.1f}s step-end -{begin_s:.1f}s infinite"
            texts.append(f'<text x="{MARGIN}" y="{MARGIN + ROW * i + 15}" class="{classes}" '
                         f'style="{play}">{spans(text)}</text>')
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width:.0f} {height}" width="{width:.0f}">',
        "<title>A server joins a cache under load</title>",
        f"<style>{STYLE}{chr(10).join(moves)}</style>",
        f'<rect x="0.5" y="0.5" width="{width - 1:.0f}" height="{height - 1}" rx="8"/>',
        *texts, "</svg>", ""])


# --- the scene ------------------------------------------------------------------------------------

def record(processes, build):
    at = processes.workdir
    env = {**os.environ, "PATH": f"{os.path.abspath(build)}:{os.environ['PATH']}", "TERM": "xterm",
           "TWINRING_SOURCE": f"file:{at}/tree"}
    env.pop("NO_COLOR", None)

    def run(*argv):
        subprocess.run(argv, env=env, cwd=at, check=True, stdout=subprocess.DEVNULL)

    caches = [Server(processes, "memcached", f"cache{i}", 11210 + i) for i in (1, 2, 3, 4)]
    run("twinringctl", "init")
    run("twinringctl", "pool", "add", "cache", "hash=md5",
        "servers=[" + ", ".join(f'"{c.line}"' for c in caches[:3]) + "]")
    with open(f"{at}/proxy.yml", "w", encoding="ascii") as f:
        f.write(f"{{proxy: {{control: {at}/proxy.sock}}, "
                f"listeners: [{{listen: '{HOST}:{PORT}', pool: cache}}]}}")
    path = os.path.abspath(build)
    processes.start([f"{path}/twinring-agent", "--source", f"file:{at}/tree", "--run-dir", at,
                     "--state-dir", at, "--id", "web1"], "agent.log")
    processes.start([f"{path}/twinring-proxy", "-c", "proxy.yml"], "proxy.log")
    keys = [f"user:{i}" for i in range(KEYS)]

    def filled():
        with contextlib.suppress(MemcacheError, OSError), \
                contextlib.closing(Memcache((HOST, PORT), timeout=5)) as client:
            return not client.set_many({k: "a profile of some length" for k in keys})
    wait_for(filled, 60, "the cache is filled", every=0.1)
    recording = Recording()
    application = Application(recording, keys)
    application.start()
    recording.command(["twinringctl", "status"], env)
    recording.command(["twinringctl", "expand", "--wait", "cache", f"{HOST}:{caches[3].port}", "cache4"], env)
    recording.command(["twinringctl", "status"], env)
    application.halt.set()
    application.join(10)
    if application.errors or application.misses:
        raise Wrong(application.frames[-1][1])
    return [*recording.rows, ("", [(0, "")]), ("dim", application.frames)], recording.now() + HOLD_S


def main():
    if len(sys.argv) != 2:
        sys.exit("usage: recording.py FOLDER-OF-PROGRAMS")
    with tempfile.TemporaryDirectory(prefix="twinring-recording.") as workdir:
        processes = Processes(workdir)
        try:
            sys.stdout.write(svg(*record(processes, sys.argv[1])))
        finally:
            processes.close()


if __name__ == "__main__":
    main()
