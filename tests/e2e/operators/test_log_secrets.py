"""The log of changes has no password hashes, because the web page shows it to anyone."""

import hashlib
import json

import pytest

from harness.env import wait_for
from harness.pools.operated import OperatedPool

HASHES = [hashlib.sha256(word).hexdigest() for word in (b"summer", b"winter")]


def shown_by(pool, last_change):
    """The page's data, and what each command prints about the changes."""
    def page():
        text = pool.agent.http("/status.json")
        return last_change in text and text
    commands = [("log",), ("log", "--json"), ("pool", "history", "p"), ("status", "--json"),
                ("pool", "history", "p", "--json")]
    return wait_for(page, 30, "the page") + "".join(pool.try_ctl(*c).stdout for c in commands)


def check_no_hash(text):
    assert not [line for line in text.splitlines() if any(h[:16] in line for h in HASHES)]


def change_users(pool, option, rules):
    pool.ctl("pool", "set", "p", "--wait", f"{option}={json.dumps({'ads': rules % HASHES[0]})}")
    pool.ctl("pool", "set", "p", "--wait", "timeout_ms=19000",
             f"{option}={json.dumps({'ads': rules % HASHES[1]})}")
    pool.ctl("pool", "set", "p", "--wait", "timeout_ms=18765")


@pytest.mark.parametrize("protocol, option, rules", [
    ("redis", "redis_users", "on #%s ~ads:* +@all"), ("memcached", "sasl_users", "#%s")],
    ids=["redis", "memcached"])
def test_pool_set_logs_no_hash(world, protocol, option, rules):
    pool = OperatedPool(world, protocol, world.servers(protocol, 1))
    change_users(pool, option, rules)
    shown = shown_by(pool, "timeout_ms=18765")
    assert f"timeout_ms=19000 {option}=<masked>" in shown
    check_no_hash(shown)
    check_no_hash("".join(path.read_text() for path in (pool.tree / "log").glob("n-*")))
    check_no_hash(pool.agent.log())


@pytest.mark.parametrize("rules", ["on #%sx ~*", "on >%s ~*", "on %s ~*"],
                         ids=["mistyped", "password", "bare"])
def test_a_refused_hand_edit_logs_no_hash(world, rules):
    pool = OperatedPool(world, "redis", world.redis(1), mode="storage")
    path = pool.tree / "pools/p/spec"
    edited = path.with_name("#spec")
    edited.write_text(json.dumps({**json.loads(path.read_text()),
                                  "redis_users": {"ads": rules % HASHES[0]}}))
    edited.rename(path)
    pool.wait(lambda: "refused" in pool.ctl("log"), "the refusal")
    check_no_hash(shown_by(pool, "refused"))


def test_a_server_with_a_name_like_an_option_is_not_masked(world):
    [server] = world.redis(1)
    entry = {"name": "users-auth", "host": server.host, "port": server.port}
    pool = OperatedPool(world, "redis", [entry], mode="cache")
    pool.ctl("pool", "set", "p", "pins.users-auth=in", "timeout_ms=19000")
    assert "pins.users-auth=in timeout_ms=19000" in pool.ctl("log")


def test_entries_that_earlier_releases_have_stored_are_masked_when_they_are_shown(world):
    """Releases before 0.7.0 stored the words of `pool set` as they were typed."""
    pool = OperatedPool(world, "redis", world.redis(1), mode="storage")
    change_users(pool, "redis_users", "on #%s ~ads:* +@all")
    pool.agent.stop()
    typed = json.dumps(json.dumps({"ads": f"on #{HASHES[1]} ~ads:* +@all"}))[1:-1]
    entries = [path for path in pool.tree.rglob("*")
               if path.is_file() and "redis_users=<masked>" in path.read_text()]
    assert entries
    for path in entries:
        path.write_text(path.read_text().replace("redis_users=<masked>", f"redis_users={typed}"))
    pool.agent.launch()
    shown = shown_by(pool, "timeout_ms=18765")
    assert "timeout_ms=19000 redis_users=<masked>" in shown
    check_no_hash(shown)
