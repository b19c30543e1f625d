"""Advice and edits say when the next `helm upgrade` would undo them."""

import json
import re

from harness import env
from harness.checkers.advice import POOL, Site, server_name
from harness.pools.headless import page_of

NOTE = ("put a change of this pool into the values of the Helm release shop/twin.ring, "
        "or the next helm upgrade undoes it")


def apply_as_the_chart(site):
    jobs = (env.ROOT / "deploy/helm/twinring/templates/_jobs.tpl").read_text()
    mark = re.search(r'name: MARK, value: "(.*)"', jobs)[1]
    mark = mark.replace("{{ $.Release.Namespace }}", "shop")
    mark = mark.replace("{{ $.Release.Name }}", "twin.ring")
    path = site.file("chart.yml", f"{mark}\n{json.dumps(site.doc)}\n")
    return site.ctl("pool", "apply", "--from", path, POOL)


def test_advice_that_edits_the_spec(world):
    servers = world.memcached(2)
    site = Site(world, servers, "memcached").fill()
    apply_as_the_chart(site)
    assert "Helm" not in site.wait_well()
    servers[0].kill()
    site.write()

    def screen(*words):
        return lambda: " ".join(site.ctl("--run-dir", site.agent.run_dir, *words).split())
    for read in (screen("status"), screen("servers"), screen("top", "--once"),
                 lambda: str(page_of(site.agent)), lambda: str(page_of(site.proxy))):
        site.wait_text("twinringctl replace", NOTE, read=read)
    assert site.status().count(NOTE) == 1


def test_an_edit(world):
    site = Site(world, world.memcached(2), "memcached").fill()
    assert "Helm" not in site.ctl("pool", "set", POOL, "timeout_ms=19000")
    apply_as_the_chart(site)
    assert NOTE in site.ctl("pool", "set", POOL, "timeout_ms=18000")
    assert NOTE in site.ctl("expand", POOL, world.memcached(1)[0].text, "new", "--wait")
    assert "Helm" not in site.ctl("server", "pin", POOL, server_name(0))
    assert "Helm" not in apply_as_the_chart(site)
