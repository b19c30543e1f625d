"""The web page says why a pool is slow, in a real browser.

TWINRING_PICTURES=FOLDER also keeps pictures: `make pictures`."""

import re
import time
from pathlib import Path

from harness.clients.web_page import PICTURES, keep_pictures, servers, show, wait_summary
from harness.env import wait_for
from harness.pools.incidents import Hosts
from slow_pool import HOT_KEY, LARGE_KEY, Culprits, Repeater, hot

# The words and numbers that begin on one line and end on another.
BROKEN = """
    const broken = [], range = document.createRange();
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    while (walker.nextNode())
        for (const word of walker.currentNode.data.matchAll(/[\\d.,]+ (ms|[kM]?B)\\b|\\S+/g)) {
            range.setStart(walker.currentNode, word.index);
            range.setEnd(walker.currentNode, word.index + word[0].length);
            const tops = [...range.getClientRects()].map((r) => Math.round(r.top));
            if (new Set(tops).size > 1) broken.push(word[0]);
        }
    return broken;"""
TOO_WIDE = """return [document.documentElement, ...document.querySelectorAll("section, .servers")]
    .filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.id || e.className || e.tagName)"""


def test_four_culprits_are_named_on_a_host_that_is_not_involved(world, plane, page):
    culprits = Culprits(world, plane)
    show(page, culprits.hosts.agents[2])
    wait_for(
        lambda: page.text("#scope p").startswith("Rates, times and keys are those of 3 hosts."),
        30,
        "the fleet",
    )
    if PICTURES:
        time.sleep(30)
    culprits.begin()
    began, wanted = time.monotonic(), culprits.wanted()

    def named():
        text = page.text("#findings")
        assert all(
            re.search(f"· {kind}\n{pattern}$", text, re.M) for kind, pattern in wanted.items()
        ), text
        return True

    wait_for(named, 60, "the four culprits", every=0.5)
    print(f"after {time.monotonic() - began:.0f} s")
    assert wait_summary(page, "yellow", "SLOW").startswith("cache: s1 is slow: ")
    row = servers(page, "cache")["s1"]
    assert row[2] == "slow" and float(row[7].replace(",", "")) >= 300 and row[8].endswith("B/s")
    assert "L" in page.run(
        """return document.querySelector('[data-pool="cache"] .c1 .p99').getAttribute("d")"""
    )
    assert page.rows("#hot")[0][0].startswith(HOT_KEY + "\ncache · s")
    assert [LARGE_KEY in page.rows("#large")[0][0], page.rows("#large")[0][1]] == [True, "900 kB"]
    assert "127.0.0.1 (frontend)\ncache · on web1" in [row[0] for row in page.rows("#clients")]
    assert "Key names are hidden" not in page.text("main")
    assert "eval\nstore · on web1" in [row[0] for row in page.rows("#commands")]

    if PICTURES:
        time.sleep(40)
    keep_pictures(page, "slow")
    for width in (1100, 820, 600, 390):
        page.look(width, 800)
        assert page.run(BROKEN) == [] and page.run(TOO_WIDE) == [], width
    if PICTURES:
        page.picture(Path(PICTURES) / "page-slow-narrow.webp")
    page.look()

    # The other hosts write nothing while the page shows only its own.
    page.run("document.querySelector('#show-host').click()")
    wait_for(
        lambda: page.text("#scope p") == "Rates, times and keys are only those of this host, web3.",
        10,
        "this host",
    )
    assert HOT_KEY not in page.text("main")
    with plane.ensemble.client() as zk:
        zk.add_auth("digest", "ops:secret")
        wait_for(
            lambda: zk.get_children(plane.chroot + "/usage/told") == [],
            40,
            "the answers to go",
            every=0.5,
        )


def test_a_hot_key_has_no_name_by_default(world, plane, page):
    hosts = Hosts(world, plane, {"cache": ("redis", world.redis(1), {})}, 1)
    Repeater(world, hosts.proxies[0], "cache", hot, 0.1)
    for program in (hosts.proxies[0], hosts.agents[0]):
        show(page, program)
        wait_for(lambda: "(hidden) is hot" in page.text("#findings"), 60, "the hot key")
        assert page.rows("#hot")[0][0].startswith("(hidden)\ncache · s0")
        assert "To see them, run twinringctl top on their host" in page.text("main")
        for path in ("/status.json", "/metrics"):
            assert HOT_KEY not in str(program.http(path))
    assert HOT_KEY in hosts.ctl("top", "--once", "--run-dir", hosts.agents[0].run_dir).stdout
