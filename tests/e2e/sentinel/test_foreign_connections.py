"""`status` warns of connections that bypass the proxies, and of nothing else."""

import contextlib
import json
import re
import select
import socket

import pytest

from harness.checkers.advice import POOL, Site, enters, server_name
from harness.env import wait_for
from harness.pools.replicated_store import stays
from harness.pools.sentinel_hosts import join, text
from harness.processes.sentinels import copies, info, masters


class DirectClient:
    """It connects again if the coordinator closes it, as that does when it writes the label."""

    def __init__(self, world, source, instance, commands):
        self.world, self.source, self.instance, self.commands = world, source, instance, commands
        self.connection = None

    def is_connected(self):
        with contextlib.suppress(ConnectionError):
            while self.connection and select.select([self.connection], [], [], 0)[0]:
                if not self.connection.recv(65536):
                    return False
            return self.connection is not None
        return False

    def keep_connected(self):
        if not self.is_connected():
            self.connection = self.world.add(
                socket.create_connection(self.instance.addr, 60, (self.source, 0)))
            self.connection.sendall(self.commands + b"\r\n")


def list_count(instance):
    """The coordinator's polls also send CLIENT LIST, one for each ACL USERS."""
    calls = {name: int(re.match(r"calls=(\d+)", value)[1])
             for name, value in info(instance, "commandstats").items()}
    return calls["cmdstat_client|list"] - calls["cmdstat_acl|users"]


@pytest.mark.slow
@enters("CLOSE_FOREIGN")
def test_a_direct_client_is_named_until_it_is_closed(world):
    primary, replica = instances = copies(world, 2)
    for instance in instances:  # protected mode admits only 127.0.0.1
        instance.call("CONFIG", "SET", "protected-mode", "no")
    site = Site(world, [instances], nanny=True)
    site.proxy.stop()
    host, = join([site.proxy], POOL)
    site.proxy.launch()
    site.fill().write()
    clients = [DirectClient(world, *row) for row in (
        ("127.0.0.70", primary, b"INFO"),
        ("127.0.0.71", primary, b"CONFIG GET maxmemory"),
        ("127.0.0.72", primary, b"CLIENT SETNAME twinring-backup\r\nGET k"),
        ("127.0.0.77", primary, b"INCR orders"),
        ("127.0.0.78", replica, b"SUBSCRIBE news\r\nPING"))]

    def status():
        for client in clients:
            client.keep_connected()
        return site.status()
    warning = (f"warning: 2 connections to {server_name(0)} bypass the proxies, "
               "from 127.0.0.77, 127.0.0.78;")
    site.wait_text(warning, read=status)
    assert warning in site.ctl("status", "--check")
    assert site.pool()["replicated"][server_name(0)]["foreign"] == \
        {"count": 2, "hosts": ["127.0.0.77", "127.0.0.78"]}
    site.wait_text(warning, read=lambda: str(json.loads(site.agent.http("/status.json"))
                                             .get("words")))
    site.follow("CLOSE_FOREIGN", LISTENERS=text(host.sentinel))
    wait_for(lambda: not clients[3].is_connected(), 60, "the connection to close")
    wait_for(lambda: "bypass" not in site.status(), 60, "the warning to end", every=0.3)
    site.check()


@pytest.mark.slow
def test_own_programs_and_short_calls_cause_no_warning(world):
    instances, (new, new_replica) = copies(world, 2), masters(world, 2)
    site = Site(world, [instances], nanny=True, hash_tag="{}").fill()
    site.write()
    site.repeat(lambda c: c.resp_all([("SUBSCRIBE", "news"), ("PING",)]))
    site.repeat(lambda c: c.resp("BLPOP", "jobs", 8))
    assert site.store([f"more-{i}" for i in range(5000)])
    site.ctl("pool", "set", POOL, "moving.keys_per_s=20")
    site.ctl("expand", POOL, new.text, "new", "--replicas", new_replica.text)
    site.wait_text("keys are moving")

    def is_quiet():
        assert instances[0].call("GET", "k")
        printed = site.status()
        assert "bypass" not in printed and "MOVING" in printed, printed
        return True
    before = list_count(instances[0])
    stays(is_quiet, 12)
    wait_for(lambda: is_quiet() and list_count(instances[0]) >= before + 3, 90, "three lists",
             every=0.2)
