"""The manual's steps bring a running ensemble to the handbook's `tickTime`."""

import re
import time

import pytest
from kazoo.client import KazooClient

from harness import env
from harness.processes.zookeeper import Ensemble

DOC = env.ROOT / "deploy/doc"
SETTING = r"(?:tickTime|\w+Limit|\w+SessionTimeout)=\d+"


def restart_each(ensemble, options, seconds):
    """After each restart, a client of that server must stay connected for `seconds`."""
    for server in sorted(ensemble.servers, key=lambda s: s.mode() == "leader"):
        server.kill()
        server.options = options
        server.argv = server.arguments()
        ensemble.restart()
        client, changes = KazooClient(server.text, timeout=30), []
        client.start(60)
        try:
            client.add_listener(changes.append)
            time.sleep(seconds)
            assert not changes, f"{server.name} has lost its leader"
            client.create("/written", sequence=True)
        finally:
            client.stop()
            client.close()


@pytest.mark.slow
def test_an_ensemble_with_the_default_tick_keeps_its_followers(world):
    """Its leader pings every 1.5 s, which is as long as the handbook's followers wait."""
    row, = [line for line in (DOC / "operate/upgrade.md").read_text().splitlines()
            if "tickTime" in line]
    ensemble = world.add(Ensemble(world.dir, "zk", 3,
                                  ["tickTime=3000", "initLimit=10", "syncLimit=5"])).launch()
    restart_each(ensemble, re.findall(SETTING, row), 10)
    restart_each(ensemble, re.findall(SETTING, (DOC / "handbook/04-fleet.md").read_text()), 0)
