"""Commands that would change a Sentinel are refused, and name the command that works."""

import json
import re

from harness.checkers.advice import POOL, Site, enters, server_name
from harness.env import wait_for
from harness.pools.promotions import QUICK
from harness.pools.sentinel_hosts import MASTER, join
from harness.processes.sentinels import copies, info


@enters("PROMOTE", "SENTINEL_SET", "SENTINEL_RESET", "SENTINEL_MONITOR", "SENTINEL_REMOVE")
def test_each_change_names_its_command(world):
    instances = copies(world, 3)
    site = Site(world, [instances], health=QUICK)
    site.proxy.stop()
    host, = join([site.proxy], POOL)
    site.proxy.launch()
    site.fill()

    def refusal(*words):
        return host.ask("SENTINEL", *words).args[0].decode()

    site.follow("SENTINEL_SET", refusal("SET", MASTER, "down-after-milliseconds", 1),
                **{"OPTION=VALUE": "health.fall=4"})
    assert re.search(r'fall"?: 4', site.ctl("pool", "show", POOL))
    site.follow("SENTINEL_RESET", refusal("RESET", MASTER), HOST_PORT=instances[2].text)
    wait_for(lambda: len(site.pool()["replicated"][server_name(0)]["copies"]) == 2, 60)
    site.wait_well()
    site.follow("PROMOTE", refusal("FAILOVER", MASTER))
    wait_for(lambda: info(instances[1])["role"] == "master", 60, "the promotion")
    site.check()
    spec = {"protocol": "redis", "mode": "storage", "servers": [world.redis(1)[0].text + ":1 a"]}
    site.follow("SENTINEL_MONITOR", refusal("MONITOR", "new", "127.0.0.1", 1, 2), NAME="new",
                FILE=site.file("new.json", json.dumps(spec)))
    site.follow("SENTINEL_REMOVE", refusal("REMOVE", MASTER), around="{} --yes")
    assert "new" in site.ctl("pool", "list") and POOL not in site.ctl("pool", "list")
    for words in ("FLUSHCONFIG",), ("CONFIG", "SET", "loglevel", "debug"):
        assert "the proxy's file" in refusal(*words)
