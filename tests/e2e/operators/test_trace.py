"""A trace of single requests: the log tells the way of CONTRIBUTING.md's "Follow a GET"."""

import re

import pytest
from harness import env
from harness.env import wait_for
from harness.proxy import ControlError, pool

pytestmark = pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only our proxy has a trace")

WAY = re.findall(r"^\| \d+ \| `([^`]+)` \| `[^`]+` \|",
                 (env.ROOT / ".github/CONTRIBUTING.md").read_text(), re.M)
LINE = re.compile(r" verb request: (\S+) (\S+): (.*)")


def trace(proxy):
    """[(request, function, text)] of the log."""
    return LINE.findall(proxy.log())


@pytest.mark.parametrize("protocol, get", [("memcached", b"get %s\r\n"),
                                           ("redis", b"*2\r\n$3\r\nGET\r\n$2\r\n%s\r\n")])
def test_a_request_tells_its_way(world, protocol, get):
    proxy = world.proxy({"p": pool(protocol, world.servers(protocol, 2))}, threads=1)
    client = world.add(proxy.raw())

    def ask(*keys):
        for k in keys:
            client.send(get % k)
            assert client.line()

    ask(b"k1")
    assert not trace(proxy)
    with proxy.control() as c:
        assert c.call("client.trace", key="k2", requests=1) == {"requests": 1, "seconds": 60}
        ask(b"k1", b"k2", b"k2", b"k1")
        wait_for(lambda: [t[1] for t in trace(proxy)] == WAY, 5, "the way of one request")
        assert len({t[0] for t in trace(proxy)[:-1]}) == 1, "one request, and then its client"
        assert "first key 'k2'" in trace(proxy)[1][2]
        c.call("client.trace", client="127.0.0.2")
        ask(b"k1")
        c.call("client.trace", client="127.0.0.1", requests=2)
        ask(b"k1", b"k2", b"k1")
        wait_for(lambda: [t[1] for t in trace(proxy)] == WAY * 3, 5, "two requests more")
        c.call("log.set", level=8)
        ask(b"k1")
        c.call("log.set", level=5)
        ask(b"k1")
        wait_for(lambda: [t[1] for t in trace(proxy)] == WAY * 4, 5, "every request")
        for wrong in ({}, {"key": 1}, {"key": "k", "requests": 0}, {"key": "k", "seconds": 1 << 40}):
            with pytest.raises(ControlError):
                c.call("client.trace", **wrong)
