"""Each piece of advice has a test that enters it, and no text outside the table has a command."""

import ast
import re

import pytest

from harness import env
from harness.checkers import advice

COMMAND = re.compile(r"\b(?:twinringctl|redis-cli|systemctl|journalctl|kubectl) (?:[a-z%-]|$)"
                     r"|twinring-(?:agent|proxy) -")
TOKEN = re.compile(r'''/\*.*?\*/|'(?:\\.|[^'\\])'|((?:"(?:\\.|[^"\\])*"\s*)+)''', re.S)
# These name a program or a command, and are nothing to enter.
MENTIONS = [
    r"^[Uu]sage: ", r"see twinringctl --help$", r"^twinringctl $", r"^#compdef ",
    r"^# bash completion",
    r"`twinringctl [a-z ]+`", r"'twinringctl copies \w+'", r"`redis-cli --cluster [a-z -]+`",
    r"twinringctl (?:wrote|read it|have|status say) ?", r"complete -F _twinringctl",
    r"use twinring-agent --leave instead",
]


def texts():
    for folder in ("agent", "common", "proxy"):
        for path in sorted((env.ROOT / folder).rglob("*")):
            if path.suffix not in (".c", ".h", ".def") or path == advice.TABLE_PATH:
                continue
            for token in TOKEN.finditer(path.read_text()):
                if token[1]:
                    yield path, "".join(re.findall(r'"((?:\\.|[^"\\])*)"', token[1]))


def has_command(text):
    return any(not any(m.start() <= command.start() < m.end() or m.re.pattern.startswith("^")
                       for mention in MENTIONS for m in re.finditer(mention, text))
               for command in COMMAND.finditer(text))


def declared_advice():
    """The names in the `@enters` of all tests."""
    sources = (path.read_text() for path in env.ROOT.glob("tests/e2e/*/test_*.py"))
    return {ast.literal_eval(name)
            for source in sources if "\n@enters(" in source
            for test in ast.parse(source).body if isinstance(test, ast.FunctionDef)
            for mark in test.decorator_list
            if isinstance(mark, ast.Call) and ast.unparse(mark.func) == "enters"
            for name in mark.args}


def test_each_piece_of_advice_has_a_test():
    declared = declared_advice()
    assert set(advice.TABLE) - declared == set(), "see tests/e2e/advice/README.md"
    assert declared - set(advice.TABLE) == set()
    print(f"{len(advice.TABLE)} pieces of advice, each with a test")


def test_a_test_that_enters_nothing_fails():
    with pytest.raises(AssertionError, match="not entered"):
        advice.enters("RESUME")(lambda: None)()


def test_no_other_text_has_a_command():
    assert has_command("to continue: twinringctl transition resume %s")
    assert has_command("see `twinringctl diff`, then: redis-cli %s ping")
    found = [f"{path}: {text}" for path, text in texts() if has_command(text)]
    assert found == [], f"move these to {advice.TABLE_PATH}"


def test_data_is_given_up_only_after_bring_it_back():
    for name, row in advice.TABLE.items():
        assert row.effect in ("SHOWS", "MENDS", "LOSES", "DROPS")
        assert row.effect != "LOSES" or "bring it back" in row.prose, name
        assert row.effect in ("LOSES", "DROPS") or not re.search(r"\blose", row.command), name
