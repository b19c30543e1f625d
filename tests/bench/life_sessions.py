"""The users of life.py, whose sessions and locks exist only in the cache.

They have keys and connections of their own, apart from those of the look-aside application."""

import itertools
import random
import socket

from cache_application import Command, decode, encode, key_names
from cache_site import HOSTS, Server, Site
from life_application import LONG_PATIENCE_S, ClosingApplication, Request

ACTIVE_USERS, PAGE_INTERVAL_S = 96, 4
IDLE_USERS = 600
LOCKS, LOCK_TRIES_PER_S = 48, 16


class ActiveUsers(ClosingApplication):
    """A page reads the user's session, and then writes it. A miss or an error logs the user out.
    The next page then logs in: it writes a session with a new key."""
    rate = ACTIVE_USERS // PAGE_INTERVAL_S

    def __init__(self, site: Site, seconds: int, seed: int) -> None:
        users, r = key_names(ACTIVE_USERS, "active"), random.Random(seed)
        pages = [("get", user, r.randrange(HOSTS))
                 for user in itertools.islice(itertools.cycle(users), self.rate * seconds)]
        super().__init__(site, users, iter(pages), LONG_PATIENCE_S)
        self.sessions = {user: user for user in users}  # the keys of users who are logged in
        self.new_keys = iter(key_names(len(pages), "login"))
        self.loading: dict[str, str] = {}  # the user of each key with a page in flight
        self.ended: list[Command] = []
        self.lost: set[str] = set()

    def admit(self, batch: list[Request]) -> None:
        for _, user, number in batch:
            if user in self.loading.values():
                continue
            key = self.sessions.get(user) or next(self.new_keys)
            self.loading[key] = user
            self.history.setdefault(key, [])
            self.send("get" if user in self.sessions else "set", key, number)

    def go_on(self, command: Command) -> None:
        self.ended.append(command)
        if command.outcome == "hit":
            self.send("set", command.key, self.site.hosts.index(command.host))
            return
        user = self.loading.pop(command.key)
        if command.outcome == "done":
            self.sessions[user] = command.key
        elif self.sessions.pop(user, None):  # a login that fails has no session to lose
            self.lost.add(command.key)

    def commands(self) -> list[Command]:
        return self.ended


def keys_at(server: Server, protocol: str, keys: list[str]) -> list[str]:
    """Asks the server itself which of the keys it has."""
    found = []
    with socket.create_connection(server.addr, 30) as s, s.makefile("rb") as replies:
        s.sendall(b"".join(encode(protocol, "get", key) for key in keys))
        for key in keys:
            data = b""
            while not (reply := decode("get", data)):
                if not (line := replies.readline()):
                    raise ConnectionError(f"{server} has closed the connection")
                data += line
            if reply[0] == "hit":
                found.append(key)
    return found


def servers_of(site: Site, keys: list[str]) -> dict[str, Server]:
    servers = {key: server for server in site.ring.values()
               for key in keys_at(server, site.protocol, keys)}
    if len(servers) != len(keys):
        raise RuntimeError(f"the servers have {len(servers)} of {len(keys)} keys")
    return servers


class IdleUsers(ClosingApplication):
    """The constructor writes their sessions. The thread reads each session once."""

    def __init__(self, site: Site) -> None:
        keys = key_names(IDLE_USERS, "idle")
        super().__init__(site, keys, (("get", key, i % HOSTS) for i, key in enumerate(keys)),
                         LONG_PATIENCE_S)
        self.servers = servers_of(site, keys)
        self.lost: set[str] = set()

    def go_on(self, command: Command) -> None:
        del self.queues[command.key]
        if command.outcome != "hit":
            self.lost.add(command.key)


class LockSeekers(ClosingApplication):
    """The constructor takes locks that are never released. The thread keeps asking for them."""
    rate = LOCK_TRIES_PER_S

    def __init__(self, site: Site, seconds: int, seed: int) -> None:
        keys, r = key_names(LOCKS, "lock"), random.Random(seed)
        tries = [("lock", key, r.randrange(HOSTS))
                 for key in itertools.islice(itertools.cycle(keys), self.rate * seconds)]
        super().__init__(site, keys, iter(tries), LONG_PATIENCE_S)
        self.servers = servers_of(site, keys)
        self.granted: set[str] = set()

    def admit(self, batch: list[Request]) -> None:
        super().admit([request for request in batch if request[1] not in self.queues])

    def go_on(self, command: Command) -> None:
        del self.queues[command.key]
        if command.outcome == "done":
            self.granted.add(command.key)
