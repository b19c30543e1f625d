"""An application that reads through a cache, fills it after a miss, and gives up after a while.

Requests leave at a fixed rate, whatever happens to earlier ones. Each has a connection to itself.
Only requests for the same key wait for each other, so the application causes no old value."""

import errno
import hashlib
import os
import select
import threading
import time
from collections import defaultdict, deque
from dataclasses import dataclass

from program import wait_until

RATE, TICKS_PER_S = 192, 8
# A Redis gets more time from the proxy, since it may run a slow command.
PATIENCE_S = {"memcached": 1, "redis": 2}
CHANGES = ("set", "delete")
OUTCOMES = {"get": {b"END": "miss", b"$-1": "miss"},
            "set": {b"STORED": "done", b"+OK": "done"},
            "delete": dict.fromkeys((b"DELETED", b"NOT_FOUND", b":0", b":1"), "done")}
OUTCOMES["fill"] = OUTCOMES["set"]
OUTCOMES["lock"] = {**OUTCOMES["set"], b"NOT_STORED": "held", b"$-1": "held"}
ANSWERS = ("hit", "miss", "done", "held")


def key_names(count, prefix="k"):
    """Names that differ only at their end would not spread evenly."""
    return [prefix + hashlib.md5(b"%d" % i).hexdigest()[:12] for i in range(count)]


def value_of(key, place):
    """place: of the command that stores the value, in the key's history."""
    return f"{key}:{place}:".ljust(100, ".")


def encode(protocol, verb, key, place=0):
    value = value_of(key, place) if verb in ("set", "fill", "lock") else None
    if protocol == "memcached":
        store = "add" if verb == "lock" else "set"
        text = f"{store} {key} 0 0 {len(value)}\r\n{value}\r\n" if value else f"{verb} {key}\r\n"
    else:
        words = ("set", key, value, *["nx"] * (verb == "lock")) if value else (verb[:3], key)
        text = f"*{len(words)}\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in words)
    return text.encode()


def decode(verb, data):
    """(outcome, text), or None if the reply is not complete."""
    line, end, rest = data.partition(b"\r\n")
    if not end:
        return None
    if line in OUTCOMES[verb] and not rest:
        return OUTCOMES[verb][line], ""
    if verb == "get" and line.startswith((b"VALUE ", b"$")):
        size = int(line.lstrip(b"$").split()[-1])
        tail = b"\r\n" if line[:1] == b"$" else b"\r\nEND\r\n"
        if len(rest) < size + len(tail):
            return None
        if rest[size:] == tail:
            return "hit", rest[:size].decode("latin-1")
    return "error" if line.startswith((b"-", b"SERVER_ERROR")) else "garbage", repr(data)


def store_all(site, host, keys):
    """True if each key was acknowledged to a client on this host."""
    groups = defaultdict(list)
    for key in keys:
        groups[site.address_of(host, key)].append(key)
    return all(store_at(site, host, address, group) for address, group in groups.items())


def store_at(site, host, address, keys):
    with site.client_socket(host) as s, s.makefile("rb") as replies:
        s.settimeout(30)
        s.connect(address)
        stored = 0
        for first in range(0, len(keys), 200):
            batch = keys[first:first + 200]
            s.sendall(b"".join(encode(site.protocol, "set", key) for key in batch))
            stored += sum(replies.readline().strip() in OUTCOMES["set"] for _ in batch)
    return stored == len(keys)


@dataclass(slots=True)
class Command:
    """`set` and `delete` follow a change in the database; `fill` stores what the database has."""
    verb: str
    key: str
    host: object
    host_starts: int
    began: float
    ended: float = 0
    outcome: str = ""  # one of ANSWERS, or error, closed, timeout, garbage
    text: str = ""
    late: str = ""     # the outcome that came after a timeout
    late_at: float = 0

    @property
    def failed(self):
        return self.outcome not in ANSWERS


class Application(threading.Thread):
    """requests: an iterator of (verb, key, number of a host). The thread ends with it."""
    rate = RATE

    def __init__(self, site, keys, requests, patience_s):
        super().__init__(daemon=True)
        self.site, self.requests, self.patience_s = site, requests, patience_s
        self.poll, self.sockets, self.idle = select.epoll(), {}, defaultdict(list)
        self.open, self.queues = {}, {}  # descriptor: (command, bytes so far); key: requests
        self.unsent = {}  # descriptor: the request that waits for its connection
        self.lag_s, self.is_complete = 0, False
        for host in site.hosts:
            wait_until(lambda: store_all(site, host, keys[:50]), 60, host.name)
            host.has_clients = True
        wait_until(lambda: store_all(site, host, keys), 60, "a warm cache")
        now = time.monotonic()
        self.history = {key: [Command("set", key, host, host.starts, now, now, "done")]
                        for key in keys}

    def run(self):
        due, batch = time.monotonic(), True
        while batch or self.is_waiting():
            now = time.monotonic()
            self.receive_until(due)
            if now < due:
                continue
            self.lag_s = max(self.lag_s, now - due)
            due += 1 / TICKS_PER_S
            self.expire(now)
            batch = [r for _, r in zip(range(self.rate // TICKS_PER_S), self.requests)]
            self.admit(batch)
        self.is_complete = True

    def receive_until(self, deadline):
        """Returns after the first replies, or at the deadline."""
        for descriptor, _ in self.poll.poll(max(0, deadline - time.monotonic())):
            self.receive(descriptor)

    def expire(self, now):
        for descriptor, (command, _) in list(self.open.items()):
            if not command.outcome and now - command.began > self.patience_s:
                self.give_up(descriptor)

    def give_up(self, descriptor):
        """The connection stays open, to record a late reply."""
        self.end(self.open[descriptor][0], "timeout")

    def is_waiting(self):
        return bool(self.queues) or any(not command.outcome for command, _ in self.open.values())

    def admit(self, batch):
        for request in batch:
            queue = self.queues.setdefault(request[1], deque())
            queue.append(request)
            if len(queue) == 1:
                self.send(*request)

    def finish(self):
        self.join()
        if not self.is_complete:
            raise RuntimeError("the application has crashed")

    def send(self, verb, key, number):
        hosts = self.site.hosts
        host = next(h for h in hosts[number:] + hosts if h.has_clients)
        command = Command(verb, key, host, host.starts, time.monotonic())
        self.history[key].append(command)
        request = encode(self.site.protocol, verb, key, len(self.history[key]) - 1)
        path = host, self.site.address_of(host, key)
        s = self.idle[path].pop() if self.idle[path] else self.site.client_socket(host)
        try:
            if s.fileno() in self.sockets or self.connect(s, path):
                s.sendall(request)
            else:
                self.unsent[s.fileno()] = request
            self.open[s.fileno()] = command, b""
        except OSError as e:
            self.close(s.fileno())
            self.end(command, "closed", str(e))

    def connect(self, s, path):
        """path: a host and an address. False while a TCP connection is not yet made."""
        self.sockets[s.fileno()] = s, path
        s.setblocking(False)
        error = s.connect_ex(path[1])
        if error not in (0, errno.EINPROGRESS):
            raise OSError(error, os.strerror(error))
        self.poll.register(s, select.EPOLLOUT if error else select.EPOLLIN)
        return not error

    def close(self, descriptor):
        s, path = self.sockets.pop(descriptor)
        self.unsent.pop(descriptor, None)
        if s in self.idle[path]:
            self.idle[path].remove(s)
        s.close()

    def receive(self, descriptor):
        try:
            s, path = self.sockets[descriptor]
            if descriptor in self.unsent:
                s.sendall(self.unsent[descriptor])
                del self.unsent[descriptor]
                self.poll.modify(s, select.EPOLLIN)
            data = s.recv(4096)
        except (KeyError, BlockingIOError):  # send() has closed the socket of this event
            return
        except OSError:
            data = b""
        if descriptor not in self.open:
            return self.close(descriptor)
        command, before = self.open.pop(descriptor)
        reply = decode(command.verb, before + data) if data else ("closed", "")
        if not reply:
            self.open[descriptor] = command, before + data
            return
        if reply[0] in ANSWERS:
            self.idle[path].append(s)
        else:
            self.close(descriptor)
        if command.outcome:
            command.late, command.late_at = reply[0], time.monotonic()
        else:
            self.end(command, *reply)

    def end(self, command, outcome, text=""):
        command.ended, command.outcome, command.text = time.monotonic(), outcome, text
        self.go_on(command)

    def go_on(self, command):
        """Send what has waited for this command."""
        queue = self.queues[command.key]
        if command.outcome == "miss":
            return self.send("fill", *queue[0][1:])
        queue.popleft()
        if queue:
            self.send(*queue[0])
        else:
            del self.queues[command.key]

    def commands(self):
        """All but those that warmed the cache."""
        return [command for history in self.history.values() for command in history[1:]]

    def wrong_replies(self, only_acknowledged=True):
        """Yields (command, store, changes): it got the value of `store`, though `changes` began
        and ended in between. `store` is None if nobody stored such a value under this key."""
        for key, history in self.history.items():
            stores, changes = {}, []
            for place, c in enumerate(history):
                if c.verb in CHANGES and not (only_acknowledged and c.failed):
                    changes.append(c)
                if c.verb in ("set", "fill"):
                    stores[value_of(key, place)] = c, len(changes)
            for c in history:
                if c.outcome in ("hit", "garbage"):
                    store, known = stores.get(c.text, (None, len(changes)))
                    if not store or (known < len(changes) and changes[known].ended <= c.began):
                        yield c, store, [x for x in changes[known:] if x.ended <= c.began]


def describe(commands, journal):
    return "".join(f"{journal.seconds(c.began):8.3f} to {journal.seconds(c.ended):8.3f} "
                   f"{c.host.name} {c.verb} {c.key} #{place}: {c.outcome} {c.text.rstrip('.')}"
                   f"{c.late and 'and later ' + c.late}\n" for place, c in commands)


def write_histories(application, journal, keys):
    with open(application.site.logs / "histories", "w") as f:
        f.writelines(describe(enumerate(application.history[key]), journal) for key in keys)
