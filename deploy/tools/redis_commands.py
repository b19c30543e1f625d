#!/usr/bin/python3
"""redis_commands.py - prints the manual's list of Redis commands. `make docs` keeps it.

The list comes from the proxy's own table, whose shorthands the C preprocessor expands.
"""

import re
import subprocess
from pathlib import Path
from typing import Callable, NamedTuple

TABLE = Path(__file__).resolve().parents[2] / "common/proto/redis/resp_commands.def"

HEAD = """# Redis commands

How the proxy handles each command of Redis 8.12 and Valkey 9.2. Commands of modules and of newer \
versions go to the server that owns their keys. [Redis in detail](redis-details.md) explains how a \
pool differs from a single Redis.
"""

# Refusals that depend on a command's arguments, and so are not in the table.
BY_ARGUMENTS = """
Some commands are refused only in certain cases:

| command | refused |
|---|---|
| `CLIENT TRACKING` | with `ON`, [where changes cannot be tracked](caching.md#client-tracking) |
| `COPY` | with `DB`, unless the pool has `distribution: single` |
| `EXEC` | with the conditions of Valkey 9.2, such as `IFEQ`. Use `WATCH` |
| `BLESS SCAN` | in a database that is a key prefix |
| `SELECT` | with a nonzero number, unless the pool lists it in `databases` or has \
`distribution: single` |
| `SORT`, `SORT_RO` | with patterns in `BY` or `GET`, in a pool with several servers |
| `EVAL`, `EVALSHA`, `FCALL`, and their `_RO` forms | unless the pool has `allow_scripts`. With \
several servers, a call without keys also needs `broadcast_scripts` or `keyless_scripts` |
| `SCRIPT FLUSH`, `FUNCTION FLUSH` | unless the pool has both `allow_scripts` and `allow_flush` |

A [Redis Cluster](redis-cluster.md#differences-from-one-redis) counts as a pool with several \
servers, even if it has one shard.
"""

CONDITIONS = {
    "ONE": "the pool has one server",
    "MOVE": "the pool has `distribution: single`",
    "UPKEEP": "the pool has one server, and `allow_config`",
    "CONFIG": "the pool has `allow_config`",
    "FLUSH": "the pool has `allow_flush`",
    "CODE": "the pool has `allow_scripts`, which is the default",
}

ROUTES = {
    "OP_KEY": ("Sent to one server", "The command goes to the server that owns its key, or to any "
               "server if it has no key."),
    "OP_SPLIT": ("Split among servers", "Each server gets its keys, and the proxy merges the "
                 "replies. The command is not atomic across servers. `MSETEX` with `NX` or `XX` is "
                 "not split, and needs all its keys on one server."),
    "OP_SAME": ("Sent to one server with all keys", "All keys must be on one server, or in one "
                "slot of a Redis Cluster. Otherwise the answer is `-CROSSSLOT`. The exceptions "
                "are `RENAME`, `RENAMENX` and `COPY`, which "
                "[can cross servers](redis-details.md#rename-and-copy)."),
    "OP_ALL": ("Sent to all servers", "See [commands for all servers]"
               "(redis-details.md#commands-for-all-servers)."),
    "OP_LOCAL": ("Carried out by the proxy", "The proxy answers these itself, or queries the "
                 "servers in several steps. Commands in the group *cluster* fail as on a "
                 "standalone Redis, even if the pool is a Redis Cluster."),
}


class Command(NamedTuple):
    name: str
    route: str
    rule: str
    group: str
    why: str


def read_commands() -> list[Command]:
    """Leaves out the proxy's internal rows, and those that only lead to subcommands."""
    text, internal, _ = TABLE.read_text().partition("/* Not commands:")
    assert internal, f"{TABLE} no longer says where its internal rows begin"
    text = re.sub(r"^FAMILY\(.*?\)", "", text, flags=re.M)
    expanded = subprocess.run(
        ["cc", "-E", "-P", "-DRESP_LETTER(c)=", "-DROW(...)=ROW: __VA_ARGS__", "-x", "c", "-"],
        input=text, capture_output=True, text=True, check=True).stdout
    rows = [[cell.strip() for cell in row.split(",")] for row in expanded.split("ROW:")[1:]]
    return [Command(name=row[1].strip('"').replace("|", " ").upper(), route=row[4], rule=row[8],
                    group=row[12].lower().replace("_", " "), why=row[14]) for row in rows]


def table(title: str, commands: list[Command], label: Callable[[Command], str]) -> str:
    """One row for each label, with all commands that have it."""
    names: dict[str, set[str]] = {}
    for command in commands:
        names.setdefault(label(command), set()).add(command.name)
    rows = [f"| {key} | `{'`, `'.join(sorted(names[key]))}` |" for key in sorted(names)]
    return "\n".join([f"| {title} | commands |", "|---|---|", *rows])


def main() -> None:
    commands = read_commands()
    reasons = dict(re.findall(r'\[WHY_(\w+)\] = "(.*)"', TABLE.with_suffix(".c").read_text()))
    print(HEAD)
    print("## Refused\n\nThese commands get an error with the reason. The connection stays open. "
          "A route refuses [some more](routes.md#which-type), such as blocking "
          "commands, `WATCH` and `SCAN`.\n")
    refused = [c for c in commands if c.route == "OP_REFUSED"]
    print(table("reason", refused, lambda c: reasons[c.why]))
    print("\nSubcommands that are not on this page are refused, too.\n")
    conditional = [c for c in commands if c.rule in CONDITIONS]
    print(table("refused unless", conditional, lambda c: CONDITIONS[c.rule]))
    print(BY_ARGUMENTS, end="")
    for route, (title, meaning) in ROUTES.items():
        print(f"\n## {title}\n\n{meaning}\n")
        print(table("group", [c for c in commands if c.route == route], lambda c: c.group))


if __name__ == "__main__":
    main()
