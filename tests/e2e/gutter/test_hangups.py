"""With `gutter_on_hangup`, a client that times out starts the gutter. A client that closes without
having waited for a reply does not."""

import time

import pytest

from harness.env import wait_for
from harness.pools.gutter import GutterSite

both = pytest.mark.parametrize("protocol", ["memcached", "redis"])
STALL_S = 1.5  # twice the silence after which a client that has given up starts the gutter


def stalled_site(world, protocol):
    """Returns the site, two keys of its stalled server, and a client."""
    site = GutterSite(world, protocol, timeout_ms=60000, gutter_on_hangup=True)
    site.start(threads=1, has_relays=False)
    keys, c = site.keys(0, 2), site.client()
    c.set_all(keys, b"old")
    site.servers[0].pause()
    return site, keys, c


def end_stall(site):
    time.sleep(STALL_S)
    assert not site.proxy.metric("twinring_pool_gutter_requests_total")
    site.servers[0].resume()


@both
def test_a_client_that_half_closes_gets_its_value(world, protocol):
    site, (key, _), c = stalled_site(world, protocol)
    site.proxy.pause()  # so the proxy finds the request and the end together
    c.raw.send(b"get %s\r\n" % key).half_close()
    site.proxy.resume()
    end_stall(site)
    assert b"\r\nold\r\n" in c.raw.to_eof()


@both
@pytest.mark.parametrize("close_s", [0, 0.4])
def test_a_write_without_reply_reaches_its_server(world, protocol, close_s):
    site, keys, c = stalled_site(world, protocol)
    c.raw.send((b"CLIENT REPLY OFF\r\nSET %s new\r\n" if protocol == "redis"
                else b"set %s 0 0 3 noreply\r\nnew\r\n") % keys[0])
    time.sleep(close_s)
    c.close()
    end_stall(site)
    reader = site.client()
    assert [reader.get(key) for key in keys] == [b"new", b"old"]


@both
def test_a_client_that_times_out_starts_the_gutter(world, protocol):
    site, (key, _), c = stalled_site(world, protocol)
    assert c.raw.send(b"get %s\r\n" % key).silent(0.4)
    c.close()
    wait_for(lambda: site.proxy.metric("twinring_pool_gutter_requests_total"), 20, "the gutter")
