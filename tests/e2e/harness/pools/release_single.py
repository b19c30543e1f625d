"""A cluster with a feature of 0.6.0: a pool with `distribution: single`, and numbered databases.

As in release_replicas.py, the caller enters a network namespace of its own first.
"""

from pathlib import Path
from typing import Any

import redis

from .. import env
from ..checkers import offered
from ..clients.wire import decode
from .release import KEYS, value_of
from .release_replicas import COPIES, PORTS, Copy, ReplicatedSite, address

DATABASES = [0, 3, 15]
POSITIONS = "twinring:positions"
COMMANDS = ["status", "servers store", "pool show store", "pool show store --effective"]


class CopyWithDatabases(Copy):
    """In a dump, "databases" has the keys of all databases but 0."""

    def keys_in(self, database: int) -> dict[str, str]:
        with redis.Redis(*self.addr, db=database, decode_responses=True) as r:
            return {key: r.get(key) for key in r.keys()}

    def dump(self) -> dict[str, Any]:
        numbers = [name[2:] for name in self.info() if name[:2] == "db" and name != "db0"]
        return {**super().dump(), "databases": {n: self.keys_in(int(n)) for n in numbers}}

    def load(self, data: dict[str, Any]) -> None:
        for number, keys in data["databases"].items():
            with redis.Redis(*self.addr, db=int(number)) as r:
                r.mset(keys)
        super().load(data)


class SingleSite(ReplicatedSite):
    """The pool `store` has the one server s0. Each database has the same keys, with own values."""

    listeners = ["store"]

    def __init__(self, world: Any, programs: Path = env.PROXY.parent) -> None:
        super().__init__(world, programs)
        self.proxy.leads_to = "pool"

    def make_servers(self) -> dict[str, Any]:
        return {name: CopyWithDatabases(self.dir, name) for name in COPIES["s0"]}

    def found(self) -> None:
        """Makes the pool and fills it. Then an operator promotes s0b."""
        first, *others = COPIES["s0"]
        self.ctl("init")
        self.add_pool("store", distribution="single", servers=[
            {"name": "s0", "host": "127.0.0.1", "port": PORTS[first],
             "replicas": [address(copy) for copy in others]}])
        self.agent.launch()
        self.proxy.launch()
        self.wait_whole()
        self.write()
        self.ctl("promote", "store", "s0", address("s0b"))
        self.wait_whole()

    def write(self) -> None:
        requests = [request for n in DATABASES for request in
                    [("SELECT", n), *(("SET", key, value_of(n, key)) for key in KEYS)]]
        with self.proxy.raw("store") as c:
            env.wait_for(lambda: set(c.resp_all(requests)) == {b"+OK\r\n"}, 20, "the writes")

    def has_all_values(self) -> bool:
        """In each database, a client finds its values and no other key."""
        with self.proxy.raw("store") as c:
            for n in DATABASES:
                replies = c.resp_all([("SELECT", n), ("MGET", *KEYS), ("KEYS", "*")])
                assert not any(reply.startswith(b"-") for reply in replies), replies
                assert decode(replies[1]) == [value_of(n, key) for key in KEYS]
                assert sorted(decode(replies[2])) == sorted(key.encode() for key in KEYS)
        return True

    def positions(self) -> dict[str, str]:
        """Those at the primary."""
        primary, = (server for name, server in self.servers.items()
                    if address(name) == self.records()["s0"]["primary"])
        with primary.connect() as r:
            return dict(r.hgetall(POSITIONS))

    def names(self) -> set[str]:
        """What the programs offer only for such a pool: see offered.py."""
        return set(offered.pages(self)).union(*(offered.json_of(self, c) for c in COMMANDS))
