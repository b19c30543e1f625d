"""What happens to a cache in each story of life.py, and at which second."""

import math
import threading
import time
from collections.abc import Callable
from typing import NamedTuple

from cache_application import TICKS_PER_S
from cache_site import POOL, Break, Host, Server
from life_systems import Fleet, System
from steps import Journal

# Events fall between two batches of requests. Else chance would decide which batch meets them.
FIRST_EVENT_S = 15 + 0.5 / TICKS_PER_S
SHORT_OUTAGE_S = 20
STALL_S = 3
VERDICT_WITHIN_S = 3  # of the start of the gutter at a host that is cut off alone


class Story:
    """is_silent: the packets of a dead or paused server are dropped, so no port refuses."""

    def __init__(self, site: System, is_silent: bool) -> None:
        self.site, self.is_silent = site, is_silent
        self.failures = -sum(map(site.failures, site.hosts))
        self.breaks: list[Break] = []
        self.killed: set[Server] = set()  # all other servers have kept their keys
        self.cut_host: Host | None = None
        self.verdict_due = math.inf  # by the monotonic clock
        self.journal = Journal(site.logs / "journal")

    def at(self, second: float, event: str) -> None:
        """Wait until so long after the first event."""
        time.sleep(max(0, self.journal.began + FIRST_EVENT_S + second - time.monotonic()))
        self.journal.write(event)

    def counted_failures(self) -> int:
        """By the metrics of all proxies, living or dead."""
        return self.failures + sum(self.site.failures(h) for h in self.site.hosts if h.has_clients)

    def begin_break(self, second: float, name: str, event: str) -> None:
        self.at(second, f"{name} {event}")
        self.breaks.append(Break(name, time.monotonic()))

    def kill(self, second: float, name: str) -> None:
        self.begin_break(second, name, "dies")
        self.site.ring[name].cut(self.is_silent)
        self.site.ring[name].program.kill()
        self.killed.add(self.site.ring[name])

    def bring_back(self, second: float, name: str) -> None:
        self.at(second, f"{name} is back")
        self.site.ring[name].come_back()
        [b for b in self.breaks if b.server == name][-1].ended = time.monotonic()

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

    def pause(self, seconds: float = 5) -> None:
        self.begin_break(0, "s1", "pauses")
        self.site.ring["s1"].cut(self.is_silent)
        self.site.ring["s1"].program.pause()
        self.bring_back(seconds, "s1")

    def machine(self, is_coordinator: bool = False) -> None:
        self.kill_host(0, is_coordinator)
        self.kill(0, "s1")
        self.bring_back(35, "s1")

    def reboot(self, first_s: float = 0, servers: int = 6, away_s: float = 12) -> None:
        for i in range(servers):
            self.kill(first_s + 20 * i, f"s{i}")
            self.bring_back(first_s + 20 * i + away_s, f"s{i}")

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

    def cut(self, seconds: float, *names: str) -> None:
        for name in names:
            self.begin_break(0, name, "is cut off")
            self.site.ring[name].cut()
        for name in names:
            self.bring_back(seconds, name)

    def no_zookeeper(self) -> None:
        self.at(-10, "ZooKeeper dies")
        if self.site.zookeeper:
            self.site.zookeeper.kill()
        self.kill(0, "s1")

    def one_host_cut(self) -> None:
        host = self.site.hosts[-1]
        self.begin_break(0, "s1", f"is cut off from {host.name}")
        self.site.ring["s1"].cut_from(host)
        self.cut_host, self.verdict_due = host, self.gutter_start(host) + VERDICT_WITHIN_S
        self.bring_back(60, "s1")

    def gutter_start(self, host: Host) -> float:
        """Waits for it, and errs on the early side. Without a gutter, it is the present time."""
        began = unused_at = time.monotonic()
        while isinstance(self.site, Fleet) and unused_at < began + 10:
            asked = time.monotonic()
            if self.site.stats(host)[POOL].get("gutter_requests"):
                return unused_at
            unused_at = asked
            time.sleep(0.05)
        return began

    def lossy(self) -> None:
        self.begin_break(0, "s1", "loses a fifth of its packets")
        self.site.ring["s1"].lose_packets(0.2)
        self.bring_back(60, "s1")

    def stop_proxy(self, second: float, host: Host) -> None:
        self.at(second, f"the proxy of {host.name} is stopped")
        self.failures += self.site.failures(host)
        host.stop_proxy()

    def start_proxy(self, second: float, host: Host) -> None:
        self.at(second, f"the proxy of {host.name} is started")
        host.start_proxy()

    def deploy(self, down_s: float) -> None:
        """By second 6 each proxy has pending deletes. The last proxy is stopped at second 18."""
        self.begin_break(0, "s1", "is cut off")
        self.site.ring["s1"].cut()
        # A timer, because a proxy that is slow to exit must not prolong the outage.
        outage = threading.Timer(SHORT_OUTAGE_S, self.bring_back, (SHORT_OUTAGE_S, "s1"))
        outage.start()
        for i, host in enumerate(h for h in self.site.hosts if h.programs):
            self.stop_proxy(6 + 4 * i, host)
            self.start_proxy(6 + 4 * i + down_s, host)
        outage.join()


class Plot(NamedTuple):
    act: Callable[[Story], None]
    seconds: int
    is_silent: bool = True
    hosts_disagree: bool = False  # some hosts reach the server while others do not
    has_margin: bool = False      # without a gutter, we must stay close to nutcracker
    is_short: bool = False        # no outage lasts longer than SHORT_OUTAGE_S
    is_patient: bool = False      # the look-aside clients wait as long as those of sessions
    is_stall: bool = False        # the outage ends before a gutter starts by itself
    has_deploy: bool = False


def both_deaths(name: str, act: Callable[[Story], None], seconds: int = 150,
                has_margin: bool = True, is_short: bool = False) -> dict[str, Plot]:
    return {name: Plot(act, seconds, is_silent=False, has_margin=has_margin, is_short=is_short),
            f"{name}-silent": Plot(act, seconds, is_short=is_short)}


STORIES: dict[str, Plot] = {
    "healthy": Plot(lambda story: None, 150, is_short=True),
    "expand": Plot(Story.expand, 150, has_margin=True),
    **both_deaths("dies", lambda story: story.kill(0, "s1"), 100),
    **both_deaths("pause", Story.pause, is_short=True),
    **both_deaths("machine", Story.machine),
    # A dead coordinator has no successor before its session has ended.
    **both_deaths("coordinator", lambda story: story.machine(is_coordinator=True),
                  has_margin=False),
    **both_deaths("reboot", Story.reboot, is_short=True),
    **both_deaths("vanish", Story.vanish),
    **both_deaths("two-die", Story.two_die),
    **both_deaths("two-replaced", Story.two_replaced, is_short=True),
    "four-reboot": Plot(lambda story: story.reboot(servers=4, away_s=15), 100, is_short=True),
    "cut": Plot(lambda story: story.cut(8, "s1"), 100, is_short=True),
    "two-cut": Plot(lambda story: story.cut(20, "s1", "s4"), 100, is_short=True),
    "no-zookeeper": Plot(Story.no_zookeeper, 100),
    "one-host-cut": Plot(Story.one_host_cut, 100, hosts_disagree=True),
    "lossy": Plot(Story.lossy, 100, hosts_disagree=True),
    "stall": Plot(lambda story: story.pause(STALL_S), 40, is_silent=False, is_short=True,
                  is_patient=True, is_stall=True),
    "stall-impatient": Plot(lambda story: story.pause(STALL_S), 40, is_silent=False,
                            is_short=True, is_stall=True),
    "deploy": Plot(lambda story: story.deploy(down_s=0), 100, is_short=True, has_deploy=True),
    "slow-deploy": Plot(lambda story: story.deploy(down_s=3.5), 100, is_short=True,
                        has_deploy=True),
}


def with_deaths(names: list[str], deaths: list[str]) -> list[str]:
    """Replaces each story that has two forms with the forms that `deaths` names."""
    chosen: list[str] = []
    for name in (name.removesuffix("-silent") for name in names):
        forms = {"refusing": name, "silent": f"{name}-silent"}
        chosen += [forms[death] for death in deaths] if forms["silent"] in STORIES else [name]
    return list(dict.fromkeys(chosen))
