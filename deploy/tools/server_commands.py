#!/usr/bin/python3
"""server_commands.py [--check] - writes the commands that a ring change needs into servers.md.

The table and the ACL rule under "Needed" come from the commands that `prepare` tries, in
agent/server/redis_needs.c. The script fails if "Optional" does not name one of the other commands.
With --check it writes nothing, and fails if the page is out of date.
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SOURCE = ROOT / "agent/server/redis_needs.c"
PAGE = ROOT / "deploy/doc/reference/servers.md"

ROW = re.compile(r'^\t\{ "([A-Z ]+)",[^}]* (NEED_\w+), ', re.M)
TABLE = re.compile(r"^\| commands \| needed \|\n(?:\|.*\n)+", re.M)
ACL_RULE = re.compile(r"^ACL SETUSER twinring .*$", re.M)

CONDITIONS = {
    "NEED_ALWAYS": "always",
    "NEED_FIELD_TTLS": "if the server supports TTLs on hash fields",
    "NEED_MEMBER_TTLS": "if the server supports TTLs on set members",
    "NEED_BLESS": "if the server has it: `BLESS GET`, and `BLESS SET` for blessed keys",
    "NEED_STRINGS": "for strings",
    "NEED_LISTS": "for lists",
    "NEED_SORTED_SETS": "for sorted sets",
    "NEED_STREAMS": "for streams",
}
# Its row tests the user's key patterns, not a command.
NOT_A_COMMAND = "NEED_ANY_KEY"
# Needed only in some pools, so the source has no row that requires them.
OTHER_ROWS = """\
| `XCFGSET` `XNACK` | if clients have used them on a large stream; `prepare` does not test them |
| `HKEYS` | in a storage pool, so that `DBSIZE` excludes Twinring's own keys |
| `INFO` or `SCRIPT` | to detect restarts in a storage pool |
| `SELECT` | with `redis_db` or `distribution: single` |
"""
OTHER_RIGHTS = ["script", "select"]
# Older servers refuse a rule that names a newer command, such as HPTTL, but accept its category.
# The categories of BLESS are too wide for that, so the page names it below the rule.
CATEGORIES = {"NEED_FIELD_TTLS": "@hash", "NEED_MEMBER_TTLS": "@set", "NEED_STREAMS": "@stream"}
UNNAMED = re.compile("H.*|BLESS|SADD|SCARD|SMEMBERS|SSCAN")


def commands_by_need() -> dict[str, list[str]]:
    source = SOURCE.read_text(encoding="utf-8")
    rows = ROW.findall(source)
    if not rows or len(rows) != source.count('\n\t{ "'):
        sys.exit(f"{SOURCE.name}: cannot read all rows of the table")
    commands = {"NEED_ALWAYS": ["EVAL"]}  # The trial itself is a script.
    for command, need in rows:
        if need != NOT_A_COMMAND:
            commands.setdefault(need, []).append(command)
    return commands


def table(commands: dict[str, list[str]]) -> str:
    text = "| commands | needed |\n|---|---|\n"
    for need, condition in CONDITIONS.items():
        names = " ".join(f"`{name}`" for name in sorted(commands[need]))
        text += f"| {names} | {condition} |\n"
    return text + OTHER_ROWS


def acl_rule(commands: dict[str, list[str]]) -> str:
    rights = {CATEGORIES.get(need, name.lower())
              for need in CONDITIONS for name in commands[need] if not UNNAMED.fullmatch(name)}
    rights |= set(CATEGORIES.values())
    return "ACL SETUSER twinring on >PASSWORD ~* +" + " +".join(sorted({*rights, *OTHER_RIGHTS}))


def check_optional(page: str, commands: dict[str, list[str]]) -> None:
    section = page.partition("\n### Optional\n")[2].partition("\n### ")[0]
    for need, names in commands.items():
        for name in names:
            if need not in CONDITIONS and not re.search(rf"`{name}\b", section):
                sys.exit(f'{PAGE.name}: say under "Optional" what happens without {name}')


def main() -> None:
    commands = commands_by_need()
    old = PAGE.read_text(encoding="utf-8")
    check_optional(old, commands)
    new, tables = TABLE.subn(table(commands), old)
    new, rules = ACL_RULE.subn(acl_rule(commands), new)
    if (tables, rules) != (1, 1):
        sys.exit(f"{PAGE.name} must have one table of needed commands, and one ACL rule")
    if sys.argv[1:] != ["--check"]:
        PAGE.write_text(new, encoding="utf-8")
    elif new != old:
        sys.exit(f"{PAGE.relative_to(ROOT)} is old: make docs")


if __name__ == "__main__":
    main()
