"""README.md stays short, and its figures are those of the manual's performance.md."""

import re

import pytest

from harness import env
from harness.checkers import page

README = (env.ROOT / "README.md").read_text(encoding="utf-8")
PERFORMANCE = (env.ROOT / "deploy/doc/reference/performance.md").read_text(encoding="utf-8")
WORDS_MAX = 1100
NUMBER = re.compile(r"\d[\d,]*(?:\.\d+)?")
PIPELINED = re.compile(r"With 16 requests in flight.* (\S+) for memcached and (\S+) for Redis")

# The README's name of a fault: its row in performance.md.
FAULTS = {
    "the primary is killed": "kill -9",
    "the primary is partitioned": "partition",
    "the primary restarts empty": "restart without data",
    "the primary is frozen by SIGSTOP": "SIGSTOP",
}


def tables(text, heading):
    """The tables of one section. A table is a list of rows, and its header is the first."""
    section = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return [[[cell.strip() for cell in line.split("|")[1:-1]]
             for line in table.splitlines() if not line.startswith("|---")]
            for table in re.findall(r"(?:^\|.*\n)+", section, re.M)]


def measured(table, row, column, nth=0):
    """The figure without its unit and interval, in the nth column that has this title.

    `row` has the beginnings of the row's first cells, or the whole cells if several rows match.
    """
    rows = ([cells for cells in table[1:] if cells[:len(row)] == row]
            or [cells for cells in table[1:] if all(map(str.startswith, cells, row))])
    assert len(rows) == 1, f"performance.md has {len(rows)} rows for {row}"
    titles = [title.rpartition(": ")[2] for title in table[0]]
    index = [at for at, title in enumerate(titles) if title == column][nth]
    return re.sub(r" \(.*\)$| s$", "", rows[0][index])


def expected_row(performance, header, name):
    """The figures that a row of the README must have."""
    batch, default = tables(performance, "CPU per request")
    cache = tables(performance, "Cache failures")[0]
    [failover] = tables(performance, "A primary fails")
    if header[0] == "ratio":
        figure, scheduler = name.split(", ")
        if scheduler == "`SCHED_BATCH`":
            return [measured(batch, [f"{figure}, {server}"], command)
                    for server, command in (title.split(", ") for title in header[1:])]
        column = figure.replace("p99 latency", "p99")
        return [measured(default, [title], column) for title in header[1:]]
    if header[0] == "for one write":
        [writes] = tables(performance, "Confirmed writes")
        column = name.removesuffix(" at the primary")
        ours, wait = measured(writes, ["`SET`"], column).split(" / ")
        haproxy = measured(writes, ["`SET`, against HAProxy"], column).split(" / ")[1]
        return [ours, haproxy, wait]
    fault = [FAULTS.get(name, name)]
    table, row, column = {
        "failed requests, %": (cache, [name], "failed, %"),
        "cache misses, % of requests": (cache, [name], "misses, %"),
        "stale reads": (cache, [name], "stale reads"),
        "acknowledged writes lost": (failover, fault, "lost"),
        "pause of writes, seconds": (failover, fault, "pause"),
    }[header[0]]
    return [measured(table, row, column, nth) for nth in (0, 1)]


def with_losses_in_bold(header, figures):
    values = [float(NUMBER.search(figure)[0].replace(",", "")) for figure in figures]
    losses = ([v > 1 for v in values] if header[0] == "ratio"
              else [values[0] > min(values[1:]), *[False] * len(values[1:])])
    return [f"**{figure}**" if loses else figure for figure, loses in zip(figures, losses)]


def differences(readme, performance):
    found = []
    for header, *rows in tables(readme, "Measured"):
        for name, *figures in rows:
            expected = with_losses_in_bold(header, expected_row(performance, header, name))
            if figures != expected:
                found.append(f"{header[0]}: {name}: {figures}, but measured {expected}")
    batch = tables(performance, "CPU per request")[0]
    expected = tuple(measured(batch, [f"CPU, {server}"], "16 requests in flight")
                     for server in ("memcached", "Redis"))
    if (figures := PIPELINED.search(readme).groups()) != expected:
        found.append(f"16 requests in flight: {figures}, but measured {expected}")
    return found


def test_the_figures_are_those_of_the_manual():
    assert len(tables(README, "Measured")) == 7
    assert differences(README, PERFORMANCE) == []


def test_a_change_of_any_figure_in_a_table_is_noticed():
    start = README.index("\n## Measured\n")
    cells = list(re.compile(r"(?<=\| )(?:\*\*|under )?(\d)").finditer(
        README, start, README.index("\n## ", start + 1)))
    assert len(cells) == sum(len(row) - 1 for table in tables(README, "Measured")
                             for row in table[1:])
    for cell in cells:
        changed = f"{README[:cell.start(1)]}1{README[cell.start(1):]}"
        assert len(differences(changed, PERFORMANCE)) == 1, cell


@pytest.mark.parametrize("pattern, replacement", [(r"\*\*([\d.]+)\*\*", r"\1"),
                                                  (r" for memcached and ", r"1\g<0>")])
def test_a_hidden_loss_or_a_changed_sentence_is_noticed(pattern, replacement):
    assert differences(re.sub(pattern, replacement, README), PERFORMANCE)


def test_the_prose_is_short():
    prose = re.sub(r"^\|.*", "", page.BLOCK.sub("", README), flags=re.M)
    assert len(prose.split()) <= WORDS_MAX
