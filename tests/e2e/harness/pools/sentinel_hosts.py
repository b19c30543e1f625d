"""Proxies that each have a listener for the pool, a read-only one, and a Sentinel listener."""

import copy
import signal
from typing import Any, Callable

from ..clients.wire import Raw, decode
from ..env import free_port, scaled, wait_for
from ..processes.proxy import Proxy

Address = tuple[str, int]
MASTER = "mymaster"
HOUR_MS = 3600000


def text(address: Address) -> str:
    return f"{address[0]}:{address[1]}"


def fields(description: Any) -> dict[str, str]:
    """A master, a replica or a Sentinel, from RESP2 or RESP3."""
    if not isinstance(description, dict):
        description = dict(zip(description[::2], description[1::2]))
    return {name.decode(): value.decode() for name, value in description.items()}


class Host:
    """`options` are those of `sentinel`, and `extra` those of each listener."""

    def __init__(self, proxy: Proxy, pool: str = "p") -> None:
        self.proxy, self.pool = proxy, pool
        self.writable, self.read_only, self.sentinel = (
            ("127.0.0.1", free_port()) for _ in range(3))
        self.options: dict[str, Any] = {}
        self.extra: dict[str, Any] = {}
        native: Callable[[], dict[str, Any]] = proxy.native
        setattr(proxy, "native", lambda: {**native(), "listeners": self.listeners()})

    def listeners(self) -> list[dict[str, Any]]:
        return [{**listener, **copy.deepcopy(self.extra)} for listener in (
            {"listen": text(self.writable), "pool": self.pool},
            {"listen": text(self.read_only), "pool": self.pool, "read_only": True},
            {"listen": text(self.sentinel), "sentinel": self.options})]

    def ask(self, *words: Any) -> Any:
        with Raw(self.sentinel) as c:
            return decode(c.resp(*words))

    def announced(self) -> Address:
        host, port = self.ask("SENTINEL", "get-master-addr-by-name", MASTER)
        return host.decode(), int(port)

    def master(self) -> dict[str, str]:
        return fields(self.ask("SENTINEL", "master", MASTER))

    def wait_announces(self, other: "Host") -> None:
        wait_for(lambda: self.announced() == other.writable, 30, "another address")

    def subscriber(self, *channels: str) -> Raw:
        c = Raw(self.sentinel, timeout=60)
        for channel in channels:
            assert decode(c.resp("SUBSCRIBE", channel))[0] == b"subscribe"
        return c

    def reload(self, answer: str = "configuration reloaded") -> None:
        before = self.proxy.log().count(answer)
        self.proxy.write_config()
        self.proxy.signal(signal.SIGHUP)
        wait_for(lambda: self.proxy.log().count(answer) > before, 20, answer)


def join(proxies: list[Proxy], pool: str = "p", **options: Any) -> list[Host]:
    """Give the proxies their listeners, without starting them. By default no test's machine is
    slow enough to make an address go down, or come back."""
    hosts = [Host(proxy, pool) for proxy in proxies]
    for host in hosts:
        host.options = {
            "masters": [{"name": MASTER, "pool": pool,
                         "announce": [text(h.writable) for h in hosts],
                         "replicas": [text(h.read_only) for h in hosts]}],
            "peers": [text(h.sentinel) for h in hosts],
            "down_after_ms": HOUR_MS, "return_after_ms": HOUR_MS, **options}
    return hosts


def start(world: Any, spec: dict[str, Any], count: int = 1, **options: Any) -> list[Host]:
    hosts = join([world.proxy_unstarted({"p": spec}, threads=1) for _ in range(count)], **options)
    for host in hosts:
        host.proxy.launch()
    return hosts


def soon() -> int:
    """A `down_after_ms` for tests in which a proxy dies."""
    return int(scaled(2000))
