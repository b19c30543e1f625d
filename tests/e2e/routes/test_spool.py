"""Deletes whose server cannot be reached are kept, and done when it is back."""

import base64
import json
import os
import signal
import time

import pytest
import yaml

from harness import env
from harness.env import wait_for
from harness.faults import mounts
from harness.pools.wikimedia import Imported
from harness.processes.mcrouter import Mcrouter, values

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")


class Site:
    """A memcached behind a cable that can be cut: it keeps its values meanwhile."""

    def __init__(self, world):
        self.server, = world.memcached(1)
        self.cable = world.add(world.relay(self.server.addr))

    def cut(self):
        self.cable.refuse()
        self.cable.drop_all("reset")

    def mend(self):
        self.cable.listen()

    def fill(self, keys, value=b"old"):
        with self.server.raw() as c:
            for key in keys:
                assert c.mc_set(key, value) == b"STORED\r\n"

    def left(self, keys):
        """Those that it still has."""
        with self.server.raw() as c:
            return [k for k in keys if c.mc_get(k) is not None]


def kept(world):
    """Names of the files that are left."""
    return [name for name in os.listdir(world.dir / "deletes") if not name.endswith(".pending")]


def write_config(world, sites, route, name="spool", **options):
    """A pool for each site (or several), and this route."""
    path = world.dir / f"{name}.yml"
    path.write_text(yaml.safe_dump({
        "proxy": {"threads": 2, "stats": "127.0.0.1:0", "metrics": "127.0.0.1:0",
                  "control": str(world.dir / f"{name}.sock"),
                  "spool": str(world.dir / "deletes")},
        "listeners": [{"listen": "127.0.0.1:0", "route": "r"}], "routes": {"r": route},
        "pools": {pool: {"servers": [f"{site.cable.text}:1" for site in (s if isinstance(s, list) else [s])],
                         "timeout_ms": int(env.scaled(500)), **options}
                  for pool, s in sites.items()}}, sort_keys=False))
    return path


def start(world, sites, route, argv=None, **options):
    path = write_config(world, sites, route, **options)
    return world.proxy(config_path=path, argv=argv and [*argv, str(env.PROXY), "-c", str(path)])


KEYS = [b"k%d" % i for i in range(3000)] + [b"\xff\x80 binary".replace(b" ", b"_"), "schlüssel".encode(), b'"\\']


def delete(proxy, keys):
    with proxy.raw() as c:
        c.send(b"".join(b"delete %s\r\n" % k for k in keys))
        return {c.line() for _ in keys}


def test_deletes_are_done_later(world):
    """Also when the proxy was killed meanwhile. Nothing stays on the disk."""
    a = Site(world)
    proxy = start(world, {"a": a}, "SpoolRoute|PoolRoute|a")
    a.fill(KEYS)
    assert delete(proxy, KEYS[:5]) == {b"DELETED\r\n"}
    a.cut()
    assert delete(proxy, KEYS) == {b"NOT_FOUND\r\n"}
    assert proxy.metric("twinring_pool_kept_deletes_total") == len(KEYS)
    with proxy.raw() as c:  # only deletes
        assert c.mc_set(b"k1", b"new").startswith(b"SERVER_ERROR")
    proxy.kill()
    proxy.launch()
    time.sleep(2)
    assert len(a.left(KEYS)) == len(KEYS) - 5
    a.mend()
    wait_for(lambda: not a.left(KEYS), 30, "the deletes")
    wait_for(lambda: not kept(world), 10, "an empty folder")
    assert proxy.metric("twinring_pool_replayed_total") >= len(KEYS)


def test_both_places(world):
    """A delete goes to the next child as well, unless it is to be kept only."""
    a, b = Site(world), Site(world)
    only = {"type": "SpoolRoute", "target": "PoolRoute|a", "delete_policy": "spool"}
    proxy = start(world, {"a": a, "b": b}, {
        "type": "PrefixSelectorRoute",
        "wildcard": {"type": "FailoverRoute", "children": ["SpoolRoute|PoolRoute|a", "PoolRoute|b"],
                     "failover_errors": ["tko"]},
        "policies": {"x": {"type": "FailoverRoute", "children": [only, "PoolRoute|b"]},
                     "f": {"type": "FailoverRoute", "children": [{**only, "delete_policy": "failover"}, "PoolRoute|b"]}}})
    for site in (a, b):
        site.fill([b"k", b"x", b"f"])
    a.cut()
    assert delete(proxy, [b"f"]) == {b"DELETED\r\n"} and not kept(world)
    assert delete(proxy, [b"k"]) == {b"DELETED\r\n"} and delete(proxy, [b"x"]) == {b"NOT_FOUND\r\n"}
    assert b.left([b"k", b"x"]) == [b"x"]
    a.mend()
    wait_for(lambda: not a.left([b"k", b"x"]), 20, "the deletes")


@pytest.mark.parametrize("above,errors", [("HashRoute", ["tko"]), ("AllSyncRoute", None)])
def test_both_places_through_other_routes(world, above, errors):
    a, b = Site(world), Site(world)
    route = {"type": "FailoverRoute", "children": [f"{above}|SpoolRoute|PoolRoute|a", "PoolRoute|b"]}
    proxy = start(world, {"a": a, "b": b}, {**route, "failover_errors": errors} if errors else route)
    b.fill([b"k"])
    a.cut()
    with proxy.raw() as c:
        wait_for(lambda: c.mc(b"get k\r\n").startswith(b"VALUE"), 10, "the other pool")
    assert delete(proxy, [b"k"]) == {b"DELETED\r\n"} and not b.left([b"k"]) and kept(world)


def test_ejected_server(world):
    """Its deletes wait for it, though others have its keys meanwhile."""
    a, b = Site(world), Site(world)
    proxy = start(world, {"a": [a, b]}, "SpoolRoute|PoolRoute|a", hash="md5", auto_eject_hosts=True,
                  server_failure_limit=1, server_retry_timeout_ms=3000)
    with proxy.raw() as c:
        for key in KEYS[:100]:
            assert c.mc_set(key, b"old") == b"STORED\r\n"
    keys = a.left(KEYS[:100])
    a.cut()
    assert delete(proxy, keys) == {b"NOT_FOUND\r\n"}
    first = int(proxy.metric("twinring_pool_kept_deletes_total"))
    assert first > 0
    time.sleep(2)
    assert kept(world)
    a.mend()
    wait_for(lambda: len(a.left(keys)) <= len(keys) - first and not kept(world), 20, "the deletes")


def test_who_answers_before_all_have(world):
    """What fails afterwards is kept, also when the proxy ends."""
    a, b = Site(world), Site(world)
    both = ["SpoolRoute|PoolRoute|a", "SpoolRoute|PoolRoute|b"]
    proxy = start(world, {"a": a, "b": b}, {"type": "PrefixSelectorRoute", "policies": {
        "f": {"type": "AllFastestRoute", "children": both}}, "wildcard": {"type": "AllAsyncRoute", "children": [*both]}},
        timeout_ms=int(env.scaled(3000)))
    for site in (a, b):
        site.fill([b"f", b"k"])
    b.cut()
    with proxy.raw() as c:
        assert c.mc_set(b"f", b"new") == b"STORED\r\n"
    wait_for(lambda: kept(world), 10, "the delete of the old value")
    b.mend()
    wait_for(lambda: not b.left([b"f"]) and not kept(world), 10, "the old value to go")
    a.cable.up.stall()
    assert delete(proxy, [b"k"]) == {b"NOT_FOUND\r\n"}
    proxy.stop()
    assert any("@a." in name for name in kept(world))
    a.cut()
    a.cable.up.flow()
    a.mend()
    proxy.launch()
    wait_for(lambda: not a.left([b"k"]), 10, "the delete")


def test_odd_keys_and_small_queues(world):
    """Keys that only base64 can tell, and more deletes than may be on their way at once."""
    a = Site(world)
    proxy = start(world, {"a": a}, "SpoolRoute|PoolRoute|a", meta_commands=True, inflight_max=20)
    odd = [base64.b64encode(key) for key in (b"a b c", b"n\0ul", b"li\nne", b"foo 0")]
    a.fill([b"foo", *KEYS[:500]])
    with a.server.raw() as c:
        for key in odd:
            assert c.mc(b"ms %s 1 b\r\nx\r\n" % key) == b"HD\r\n"
        a.cut()
        with proxy.raw() as p:
            for key in odd:
                assert p.mc(b"md %s b\r\n" % key) == b"NF b\r\n"
        for i in range(0, 500, 50):
            assert delete(proxy, KEYS[i:i + 50]) == {b"NOT_FOUND\r\n"}
        a.mend()
        wait_for(lambda: not kept(world), 20, "the deletes")
        assert [c.mc(b"mg %s b\r\n" % key) for key in odd] == [b"EN\r\n"] * 4
    assert a.left([b"foo", *KEYS[:500]]) == [b"foo"]


def test_two_proxies_share_the_folder(world):
    """Each sends what is for its own servers, even if their pools have the same name."""
    a, b = Site(world), Site(world)
    start(world, {"p": b}, "SpoolRoute|PoolRoute|p", name="first")
    second = start(world, {"p": a}, "SpoolRoute|PoolRoute|p", name="second")
    a.fill([b"k"])
    a.cut()
    assert delete(second, [b"k"]) == {b"NOT_FOUND\r\n"}
    time.sleep(2.5)
    a.mend()
    wait_for(lambda: not a.left([b"k"]), 10, "the delete")


def test_files_of_others(world):
    """A file that is replaced, one for an unknown server, and one that is none of ours."""
    a = Site(world)
    folder = world.dir / "deletes"
    folder.mkdir()
    unknown = folder / "h@a.deletes"
    unknown.write_text('["AS2.0",1,"C",{"h":"h:1","p":"a","k":"k"}]\n')
    start(world, {"a": a}, "SpoolRoute|PoolRoute|a")
    a.fill([b"k", b"l"])
    (folder / "new").write_text("#" * 70000 + '\nnonsense\n["AS2.0",1,"C",{"h":"%s","p":"a","k":"k"}]\n' % a.cable.text)
    (folder / "new").rename(folder / "x.deletes")
    wait_for(lambda: a.left([b"k", b"l"]) == [b"l"] and kept(world) == [unknown.name], 20, "the delete")


def line(server, key, time_s=None):
    """As mcrouter writes it, in its first format."""
    return b'["AS1.0",%.3f,"C",["127.0.0.1",%d,"delete %s\\r\\n"]]\n' % (time_s or time.time(), server.port, key)


def leave(path, text):
    """A file, all at once."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.with_name("new").write_bytes(text)
    path.with_name("new").rename(path)


@pytest.mark.parametrize("version2", [False, True])
def test_formats(world, version2):
    a = Site(world)
    r = Mcrouter(world, {"pools": {"A": {"servers": [a.cable.text]}}, "route": "PoolRoute|A"},
                 "--probe-timeout-initial=100", *["--use-asynclog-version2"] * version2)
    a.fill([b"k", b"\xff"])
    a.cut()
    assert delete(r.proxy, [b"/././k", b"\xff"]) == {b"NOT_FOUND\r\n"}
    name, = kept(world)
    form, time_s, kind, what = json.loads((world.dir / "deletes" / name).read_text().splitlines()[0])
    assert abs(time_s - time.time()) < 300 and kind == "C"
    assert (form, what) == (("AS2.0", {"h": f"[127.0.0.1]:{a.cable.port}", "p": "A", "k": "k"}) if version2 else
                            ("AS1.0", ["127.0.0.1", a.cable.port, "delete k\r\n"]))
    a.mend()
    wait_for(lambda: not a.left([b"k", b"\xff"]), 10, "the deletes")


@pytest.mark.parametrize("policy,more,answer,is_kept", [
    ("both", {}, b"DELETED\r\n", True), ("spool", {}, b"NOT_FOUND\r\n", True), ("failover", {}, b"DELETED\r\n", False),
    ("spool", {"asynclog": False}, b"DELETED\r\n", False)])
def test_policy_of_mcrouter(world, policy, more, answer, is_kept):
    a, b = Site(world), Site(world)
    (world.dir / "deletes").mkdir()
    r = Mcrouter(world, {"pools": {"A": {"servers": [a.cable.text]}, "B": {"servers": [b.cable.text]}}, "route": {
        "type": "FailoverRoute", "children": [{"type": "PoolRoute", "pool": "A", **more}, "PoolRoute|B"]}},
        f"--delete-policy={policy}")
    b.fill([b"k"])
    a.cut()
    assert delete(r.proxy, [b"k"]) == {answer} and bool(kept(world)) == is_kept
    assert bool(b.left([b"k"])) == (answer == b"NOT_FOUND\r\n")


def test_files_of_mcrouter(world):
    """Each has lines for many servers, and one that is down holds up no other. A file that mcrouter may
    still write to stays."""
    a, b = Site(world), Site(world)
    a.fill([b"k1", b"\xfe\xc3", b"stays"])
    b.fill([b"k2", b"k3", b"k4"])
    a.cut()
    old, new = (world.dir / "deletes" / f"20240101T{h}-1704103200" / f"20240101T{h}0000-1704103200-mcrouter-11213-t7-0x7f"
                for h in (10, 11))
    second = b'["AS2.0",1.5,"C",{"s":"mcrouter","f":"x","r":"eqiad","h":"[127.0.0.1]:%d","p":"theirs","k":"%s","a":{"al":1}}]'
    leave(old, line(a.cable, b"k1") + line(a.cable, b"\xfe\xc3") + second % (b.cable.port, b"k2"))
    os.utime(old, (1, 1))
    last = line(b.cable, b"k4")
    leave(new, line(b.cable, b"k3") + last[:20])
    start(world, {"a": a, "b": b}, "SpoolRoute|PoolRoute|a")
    wait_for(lambda: not b.left([b"k2", b"k3"]) and not old.parent.exists(), 10, "the deletes")
    with new.open("ab") as f:
        f.write(last[20:])
    a.mend()
    wait_for(lambda: not b.left([b"k4"]) and a.left([b"k1", b"\xfe\xc3", b"stays"]) == [b"stays"], 10, "the rest")
    assert new.exists()


class Scripted:
    """A site whose server answers each delete as `answer(key)` says; None: it closes the connection."""

    def __init__(self, world, answer):
        self.done = []

        def serve(c):
            while True:
                words, _ = c.mc_request()
                said = answer(words[1]) if words[0] == b"delete" else b"VERSION 1.6.18"
                if said is None:
                    return
                self.done += words[1:] * (said == b"DELETED")
                c.send(said + b"\r\n")
        self.cable = world.fake(serve)


def test_a_refused_delete_holds_up_no_other(world):
    """More than a batch is refused. They are tried again, alone, and given up when they are a week old."""
    refused = {b"bad%d" % i for i in range(1500)}
    a = Scripted(world, lambda key: b"SERVER_ERROR no" if key in refused or key == b"old" else b"DELETED")
    path = world.dir / "deletes" / "x@a.deletes"
    leave(path, b"".join(line(a.cable, key) for key in [*refused, b"good"]) + line(a.cable, b"old", time_s=1))
    proxy = start(world, {"a": a}, "SpoolRoute|PoolRoute|a")
    wait_for(lambda: a.done and b"good" not in path.read_bytes(), 10, "the good one")
    assert a.done == [b"good"] and len(path.read_bytes().splitlines()) == 1500 and "given up" in proxy.log()
    refused.clear()
    wait_for(lambda: not kept(world), 10, "the others")
    assert len(a.done) == 1501


def test_a_new_file_in_place_of_one_that_is_half_done(world):
    """Another proxy has finished the file, and the next one may get the same inode number."""
    a = Scripted(world, lambda key: None if key == b"stuck" else b"DELETED")
    path = world.dir / "deletes" / "x@a.deletes"
    leave(path, line(a.cable, b"first") + line(a.cable, b"stuck"))
    proxy = start(world, {"a": a}, "SpoolRoute|PoolRoute|a", inflight_max=2)
    wait_for(lambda: len(a.cable.conns) > 1, 10, "a second try")
    proxy.pause()
    path.unlink()
    leave(path, line(a.cable, b"again") + line(a.cable, b"later"))
    proxy.resume()
    wait_for(lambda: not kept(world), 10, "the deletes")
    assert a.done[-2:] == [b"again", b"later"]


@pytest.mark.parametrize("leaves", [False, True])
def test_the_key_has_moved_meanwhile(world, leaves):
    """Its old value may have been carried to the new server, so that one gets the delete, too."""
    a, b, keys = Site(world), Site(world), KEYS[:100]
    proxy = start(world, {"p": a}, "SpoolRoute|PoolRoute|p", hash="md5")
    a.fill(keys)
    b.fill(keys)
    a.cut()
    assert delete(proxy, keys) == {b"NOT_FOUND\r\n"}
    write_config(world, {"p": [b] if leaves else [a, b]}, "SpoolRoute|PoolRoute|p", hash="md5")
    proxy.signal(signal.SIGHUP)
    with proxy.raw() as c:
        wait_for(lambda: proxy.metric("twinring_worker_snapshots_total") >= 4, 10, "the reload")
        a.mend()
        wait_for(lambda: not any(c.mc_get(key) for key in keys), 10, "the deletes")
    if leaves:  # the server may come back, with its old values
        assert len(a.left(keys)) == len(keys) and kept(world)
        write_config(world, {"p": a}, "SpoolRoute|PoolRoute|p", hash="md5")
        proxy.signal(signal.SIGHUP)
    wait_for(lambda: not a.left(keys) and not kept(world), 10, "the old server")
    assert leaves or 0 < len(b.left(keys)) < len(keys)


def test_purge_that_went_to_the_gutter(world):
    """The client was told STORED, so the server of its own site must not come back with the old value."""
    a, gutter = Site(world), Site(world)
    proxy = start(world, {"a": a, "gutter": gutter}, {"type": "PrefixRoute", "default": "/a/mw/", "routes": {
        "/a/mw/": {"type": "FailoverRoute", "children": ["SpoolRoute|PoolRoute|a", "PoolRoute|gutter"],
                   "failover_errors": ["tko"]}}})
    a.fill([b"k"])
    a.cut()
    with proxy.raw() as c:
        wait_for(lambda: c.mc_set(b"other", b"v") == b"STORED\r\n", 10, "the gutter")
        assert c.mc_set(b"/*/mw/k", b"purged") == b"STORED\r\n"
    a.mend()
    wait_for(lambda: not a.left([b"k"]), 10, "the old value to go")


@pytest.mark.short_timeouts
@pytest.mark.long
def test_a_site_is_cut_off(world, plane):
    """1,000 purges a second while the other site is silent. Proxy and agent are killed twice:
    before the first request has timed out, and half way."""
    seconds, rate = 60 if env.LONG else 2, 1000
    site = Imported(world, plane, sizes=(2, 1, 2, 1), far=lambda server: world.relay(server.addr))
    if not env.LONG:  # Wikimedia's first probe comes after 6 s
        site.ctl("pool", "set", "codfw-servers", "probe_initial_ms=100")
    keys = [b"WANCache:%d|#|v" % i for i in range(seconds * rate)]

    def stale():
        return sum(list(values(s, keys).values()).count(b"old") for s in site.there)
    for i in range(0, len(keys), 500):
        site.client.send(b"".join(b"set /codfw/mw/%s 0 0 3\r\nold\r\n" % key for key in keys[i:i + 500]))
        assert {site.client.line() for _ in range(500)} == {b"STORED\r\n"}
    assert stale() == len(keys)
    for way in site.ways:
        way.up.mutate = lambda data: b""
    c, began = site.client, time.monotonic()
    for i in range(0, len(keys), 10):
        time.sleep(max(0, began + i / rate - time.monotonic()))
        c.send(b"".join(b"delete /*/mw-wan/%s\r\n" % key if key[-5] % 2 else b"set /*/mw-wan/%s 0 11 1\r\nx\r\n" % key
                        for key in keys[i:i + 10]))
        assert {c.line() for _ in range(10)} <= {b"STORED\r\n", b"NOT_FOUND\r\n"}
        if i in (200, len(keys) // 2):
            site.proxy.kill()
            site.agent.kill()
            site.agent.launch()
            c = world.add(site.proxy.launch().raw())
    took = time.monotonic() - began
    wait_for(lambda: site.proxy.metric("twinring_server_tko_total") >= len(site.ways), 10, "the timeouts")
    assert stale() == len(keys)
    for way in site.ways:
        way.drop_all("reset")
        way.up.mutate = None
    back = time.monotonic()
    wait_for(lambda: not list((world.dir / "kept").glob("*.deletes")), 180, "an empty spool", every=0.1)
    applied = time.monotonic() - back
    assert stale() == 0
    print(f"{len(keys)} purges in {took:.1f} s, none lost; applied {applied:.1f} s after the return")
    assert applied <= env.scaled(30)
    assert "in flight when a proxy died" in site.proxy.log()


def test_purge_of_a_site_that_is_cut_off(world):
    """A value that is written to all sites replaces the old one, or at least deletes it."""
    here, there = Site(world), Site(world)
    proxy = start(world, {"here": here, "there": there}, {
        "type": "PrefixRoute", "default": "/a/mw/", "routes": {
            "/a/mw/": "SpoolRoute|PoolRoute|here",
            "/b/mw/": {"type": "AllSyncRoute", "children": ["SpoolRoute|PoolRoute|there"]}}})
    for site in (here, there):
        site.fill([b"k"])
    there.cut()
    with proxy.raw() as c:
        assert c.mc_set(b"/*/mw/k", b"purged") == b"STORED\r\n" and c.mc_get(b"k") == b"purged"
    there.mend()
    wait_for(lambda: not there.left([b"k"]), 20, "the old value to go")


@pytest.mark.skipif(os.geteuid() != 0 or not mounts.available(), reason="needs root")
def test_full_disk(world):
    """Clients are told, the log says it once, and all else goes on."""
    a, b = Site(world), Site(world)
    (world.dir / "deletes").mkdir()
    disk = world.add(mounts.Mounts(disks=[(world.dir / "deletes", "16k")]))
    proxy = start(world, {"a": a, "b": b}, {"type": "PrefixSelectorRoute", "wildcard": "SpoolRoute|PoolRoute|a",
                                            "policies": {"b": "PoolRoute|b"}},
                  argv=disk.run)
    a.cut()
    said = delete(proxy, KEYS)
    assert b"NOT_FOUND\r\n" in said and any(s.startswith(b"SERVER_ERROR") for s in said), said
    assert proxy.metric("twinring_pool_lost_deletes_total") + proxy.metric("twinring_pool_kept_deletes_total") == len(KEYS)
    assert proxy.log().count("cannot be kept") == 1 and "No space left" in proxy.log()
    with proxy.raw() as c:
        assert c.mc_set(b"b", b"v") == b"STORED\r\n" and c.mc_get(b"b") == b"v"


def test_folder_is_needed(world):
    a = Site(world)
    path = world.dir / "wrong.yml"
    path.write_text(yaml.safe_dump({
        "listeners": [{"listen": "127.0.0.1:0", "route": "r"}], "routes": {"r": "SpoolRoute|PoolRoute|a"},
        "pools": {"a": {"servers": [f"{a.cable.text}:1"]}}}))
    with pytest.raises(Exception, match="needs 'spool' in 'proxy'"):
        world.proxy(config_path=path)
