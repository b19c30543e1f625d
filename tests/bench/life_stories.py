"""What happens to a cache in each story of life.py, and at which second."""

import time
from collections.abc import Callable

from life_systems import Nutcracker, Twinring
from steps import Journal

SECONDS, FIRST_EVENT_S = 150, 15


class Story:
    """is_silent: the packets of a dead or paused server are dropped, so no port refuses."""

    def __init__(self, site: Twinring | Nutcracker, is_silent: bool) -> None:
        self.site, self.is_silent = site, is_silent
        self.failures = -sum(map(site.failures, site.hosts))
        self.journal = Journal(site.logs / "journal")

    def at(self, second: float, event: str) -> None:
        """Wait until so long after the first event."""
        time.sleep(max(0, self.journal.began + FIRST_EVENT_S + second - time.monotonic()))
        self.journal.write(event)

    def counted_failures(self) -> int:
        """By the metrics of all proxies, living or dead."""
        return self.failures + sum(self.site.failures(h) for h in self.site.hosts if h.has_clients)

    def kill(self, second: float, name: str) -> None:
        self.at(second, f"{name} dies")
        self.site.ring[name].cut(self.is_silent)
        self.site.ring[name].program.kill()

    def bring_back(self, second: float, name: str) -> None:
        self.at(second, f"{name} is back")
        self.site.ring[name].come_back()

    def kill_host(self, second: float, is_coordinator: bool) -> None:
        self.at(second, "the coordinator's host dies" if is_coordinator else "a host dies")
        coordinator = self.site.coordinator()
        host = [h for h in self.site.hosts if (h is coordinator) == is_coordinator][-1]
        self.failures += self.site.failures(host)
        host.kill()

    def expand(self) -> None:
        server = self.site.new_server()
        self.at(0, "expand")
        self.site.expand(server)

    def pause(self) -> None:
        self.at(0, "s1 pauses")
        self.site.ring["s1"].cut(self.is_silent)
        self.site.ring["s1"].program.pause()
        self.bring_back(5, "s1")

    def machine(self, is_coordinator: bool = False) -> None:
        self.kill_host(0, is_coordinator)
        self.kill(0, "s1")
        self.bring_back(35, "s1")

    def reboot(self, first_s: float = 0) -> None:
        for i in range(6):
            self.kill(first_s + 20 * i, f"s{i}")
            self.bring_back(first_s + 20 * i + 12, f"s{i}")

    def vanish(self) -> None:
        self.kill_host(-10, is_coordinator=False)
        self.expand()
        self.reboot(10)

    def two_die(self) -> None:
        self.kill(0, "s1")
        self.kill(0, "s4")

    def two_replaced(self) -> None:
        self.two_die()
        servers = [self.site.new_server(name) for name in ("s1", "s4")]
        self.at(20, "replace s1 and s4")
        self.site.replace(servers)


STORIES: dict[str, Callable[[Story], None]] = {
    "expand": Story.expand,
    "dies": lambda story: story.kill(0, "s1"),
    "pause": Story.pause,
    "machine": Story.machine,
    "reboot": Story.reboot,
    "vanish": Story.vanish,
    "two-die": Story.two_die,
    "two-replaced": Story.two_replaced,
    "coordinator": lambda story: story.machine(is_coordinator=True),
}
