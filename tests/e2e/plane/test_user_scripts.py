"""Scripts ignore a user's keys and databases, so such a user's rules must accept that."""

import json
import subprocess

import pytest

from harness import env
from harness.clients.wire import decode
from harness.pools.operated import OperatedPool
from harness.processes.agent import spec
from harness.processes.ctl import ctl
from harness.processes.ctl_tree import REFUSED
from harness.processes.last_release import LAST_VERSION, released_programs

WORD = "unconfined-scripts"
ADS = "on nopass ~ads:* +@all +@scripting"
ESCAPING = [ADS, "on nopass ~* +@all db=1 +@scripting", "on nopass ~ads:* +eval_ro",
            "on nopass +fcall", "on nopass ~* resetkeys ~a* +evalsha"]
HARMLESS = ["on nopass ~ads:* +@all", "on nopass ~* +@all -@dangerous +@scripting",
            "on nopass ~ads:* allkeys +eval", "on nopass ~* db=1 alldbs +eval",
            "off nopass ~ads:* +@scripting", "on nopass ~ads:* +@scripting -@all +get"]


def users(**rules):
    return f"redis_users={json.dumps(rules)}"


def refusals(world, rules):
    """What the proxy says of its own file, and `validate` of a spec; "" if they accept it."""
    pool = {"protocol": "redis", "servers": ["127.0.0.1:1:1"], "redis_users": {"ads": rules}}
    file, spec_file = world.dir / "proxy.yml", world.dir / "spec.yml"
    file.write_text(json.dumps({"listeners": [{"listen": "127.0.0.1:2", "pool": "p"}],
                                "pools": {"p": pool}}))
    spec_file.write_text(json.dumps({**pool, "mode": "storage"}))
    runs = [subprocess.run(argv, capture_output=True, text=True, check=False, timeout=60)
            for argv in ([env.PROXY, "-t", "-c", file],
                         [env.PROXY.with_name("twinringctl"), "validate", spec_file])]
    return [done.stderr if done.returncode else "" for done in runs]


def test_a_file_needs_the_word_only_where_scripts_escape(world):
    for rules in ESCAPING:
        assert all("user 'ads'" in text and WORD in text for text in refusals(world, rules)), rules
        assert refusals(world, f"{rules} {WORD}") == ["", ""]
    for rules in HARMLESS:
        assert refusals(world, rules) == ["", ""]


@pytest.mark.parametrize("is_new", [True, False], ids=["new pool", "edit"])
def test_a_hand_edit_is_refused_as_a_command_is(world, plane, is_new):
    servers = world.redis(1)
    plane.agent()
    if not is_new:
        plane.set_spec(spec("redis", servers, redis_users={"ads": HARMLESS[0]}))
        plane.wait_status("ok", seconds=30)
    wanted = spec("redis", servers, redis_users={"ads": ADS})
    path = world.dir / "spec.json"
    path.write_text(json.dumps(wanted))
    said = ctl("-s", plane.source, "pool", "apply", "p", "--from", path, expect=REFUSED).stderr
    plane.set_spec(wanted)
    why = plane.wait_status("rejected", seconds=30)["rejected"]["why"]
    assert WORD in why and why in said
    plane.set_spec(spec("redis", servers, redis_users={"ads": f"{ADS} {WORD}"}))
    plane.wait_status("ok", seconds=30)
    assert "scripts" not in ctl("-s", plane.source, "status").stdout


@pytest.mark.slow
def test_an_active_pool_keeps_its_user_until_the_rules_change(world):
    servers = world.redis(4)
    pool = OperatedPool(world, "redis", servers[:2], mode="storage", redis_users={"ads": ADS},
                        moving={"keys_per_s": 1}, programs=released_programs())
    keys = [f"ads:{i}" for i in range(60)]

    def check_scripts():
        with pool.proxies[0].raw(timeout=60) as c:
            assert c.resp("AUTH", "ads", "any") == b"+OK\r\n"
            pool.wait(lambda: all(decode(c.resp("EVAL", "return redis.call('INCR', KEYS[1])", 1,
                                                key)) > 0 for key in keys), "the scripts")

    check_scripts()
    pool.upgrade(pool.agent)
    pool.use_new_ctl()
    pool.wait(lambda: f"runs {LAST_VERSION}" in pool.try_ctl("status").stdout, "the older proxies")
    refused = pool.try_ctl("pool", "set", "p", users(ads=f"{ADS} {WORD}"))
    assert refused.returncode == REFUSED and f"the rule '{WORD}' needs" in refused.stderr

    pool.upgrade_all()
    pool.begin("expand", "p", servers[2].text, "s2")
    pool.wait_phase("dual")
    pool.abort()
    pool.ctl("pool", "set", "p", "moving.keys_per_s=0")
    pool.wait_at_rest("undone")
    pool.ctl("shrink", "p", "s2", "--wait")
    pool.ctl("pool", "set", "p", "--wait", users(ads=f"{ADS} rate=9000", shop=HARMLESS[0]))
    pool.ctl("expand", "p", servers[3].text, "s3", "--wait")
    check_scripts()
    pool.wait(lambda: pool.try_ctl("status", "--check").returncode == 0, "all to be well")
    assert "warning: user 'ads' may run scripts" in pool.ctl("status")

    for edit in users(ads=f"{ADS} ~more:*"), users(ads=ADS, twin=ADS):
        refused = pool.try_ctl("pool", "set", "p", edit)
        assert refused.returncode == REFUSED and WORD in refused.stderr
    pool.ctl("pool", "set", "p", "--wait", users(ads=f"{ADS} {WORD}"))
    check_scripts()
    assert "scripts" not in pool.ctl("status")
