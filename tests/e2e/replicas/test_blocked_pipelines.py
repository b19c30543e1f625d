"""Our WAIT or CLIENT PAUSE blocks a connection in the middle of a pipeline.

Valkey 9.0 and 9.1.0 then stop at a command that they had read in part, until more bytes arrive.
Name such a program in SERVERS; the other programs pass anyway."""

import os

import pytest

from harness.clients.wire import command
from harness.env import patience, scaled, wait_for
from harness.pools.promotions import OK, fleet_of, info
from harness.processes.pairs import PROGRAMS


@pytest.mark.parametrize("program", PROGRAMS, ids=os.path.basename)
def test_a_pipeline_goes_on_after_a_pause(world, plane, program):
    fleet = fleet_of(world, plane, program=program, timeout_ms=int(scaled(60000)))
    c = world.add(fleet.proxy.raw(timeout=scaled(120)))
    wait_for(lambda: c.resp("SET", "up", 1) == OK, patience(20), "a confirmed write")
    primary = fleet.primary()
    fleet.agents[0].pause()  # it would end the pause
    assert primary.call("CLIENT", "PAUSE", 600000, "WRITE") == OK
    c.send(b"".join(command("SET", f"k{i}", "v" * 5000) for i in range(8)))
    wait_for(lambda: info(primary, "clients")["blocked_clients"] != "0", 20, "the pipeline")
    assert primary.call("CLIENT", "UNPAUSE") == OK
    assert [c.resp_raw() for _ in range(8)] == [OK] * 8
