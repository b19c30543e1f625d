"""A cluster with the features of 0.7.0: users with databases and rates, a split, and a backup.

As in release_replicas.py, the caller enters a network namespace of its own first.
"""

import hashlib
from pathlib import Path
from typing import Any

from .. import env
from ..clients.wire import decode
from .release import KEYS, value_of
from .release_replicas import PORTS, address
from .release_single import DATABASES, CopyWithDatabases, SingleSite

SPLIT_DATABASE = 3
PASSWORD = "word"
HASH = hashlib.sha256(PASSWORD.encode()).hexdigest()
USERS = {"default": "on nopass ~* &* +@all",
         "jobs": f"on #{HASH} ~key* db={SPLIT_DATABASE} rate=100000 +@all +@scripting"}


class SplittingSite(SingleSite):
    """The pool `store` has the instance s0a. One of its databases moves to s0b."""

    def __init__(self, world: Any, programs: Path = env.PROXY.parent) -> None:
        super().__init__(world, programs)
        self.backup = self.dir / "backup"

    def make_servers(self) -> dict[str, Any]:
        return {name: CopyWithDatabases(self.dir, name) for name in ("s0a", "s0b")}

    def found(self) -> None:
        """Makes the pool, fills it, and backs it up. The agent will die in a split's fence."""
        self.ctl("init")
        self.add_pool("store", distribution="single", redis_users=USERS,
                      servers=[{"name": "s0", "host": "127.0.0.1", "port": PORTS["s0a"]}])
        self.agent.env = {**(self.agent.env or {}), "TWINRING_FAILPOINT": "split fenced"}
        self.agent.launch()
        self.proxy.launch()
        self.write()
        self.wait_whole()
        self.ctl("backup", "store", self.backup)

    def wait_whole(self) -> None:
        env.wait_for(lambda: self.ctl("status", "--check"), 60, "all pools to be ok", every=0.1)

    def split_up_to_the_fence(self) -> None:
        self.ctl("split", "store", SPLIT_DATABASE, "jobs", address("s0b"))
        env.wait_for(lambda: not self.agent.alive(), 60, "the fence")

    def databases_at(self, server: str) -> set[int]:
        """Those that have exactly their own values."""
        with self.servers[server].raw() as c:
            return {n for n in DATABASES
                    if decode(c.resp_all([("SELECT", n), ("MGET", *KEYS)])[1])
                    == [value_of(n, key) for key in KEYS]}
