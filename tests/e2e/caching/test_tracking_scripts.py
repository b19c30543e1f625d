"""A tracking client hears of the keys that its scripts read, also of those outside KEYS."""

import pytest

from harness.clients.tracking import (ALL, PATIENT, ReportRelay, Tracked, hears_only, reload,
                                      undisturbed)
from harness.env import wait_for
from harness.processes.proxy import pool

HIDDEN = "return redis.call('GET', ARGV[1])"


@pytest.fixture(scope="module")
def server(module_world):
    return module_world.redis(1)[0]


@pytest.fixture(scope="module")
def proxy(module_world, server):
    users = {"default": "on nopass ~* &* +@all",
             "few": "on nopass ~mine:* +@all +@scripting unconfined-scripts"}
    return module_world.proxy({"p": pool("redis", [server], redis_users=users,
                                         databases={1: {"prefix": "one:"}}, **PATIENT)})


def keeps(c, *commands):
    """Sends the commands until no invalidation comes right behind their replies."""
    def is_kept():
        c.heard.clear()
        replies = c.many([*commands, ("PING",)])
        assert not any(isinstance(reply, Exception) for reply in replies), replies
        return not c.heard
    wait_for(is_kept, 30, "a result that may be cached")


@pytest.mark.parametrize("form", ["EVAL", "EVAL_RO", "EVALSHA", "EVALSHA of the server", "FCALL",
                                  "FCALL_RO", "no keys", "transaction", "database", "OPTIN"])
def test_a_key_outside_keys_is_invalidated_by_its_name(world, proxy, server, form):
    library = ("#!lua name=hidden\nredis.register_function{function_name='hidden', "
               f"flags={{'no-writes'}}, callback=function(KEYS, ARGV) {HIDDEN} end}}")
    server.call("FUNCTION", "LOAD", "REPLACE", library)
    loader = Tracked(world.add(server.raw() if "server" in form else proxy.raw()))
    digest = loader("SCRIPT", "LOAD", f"{HIDDEN} -- {form}")
    key = "one:hidden" if form == "database" else "hidden"
    verb = form.split()[0]
    script = {"EVAL_RO": (verb, HIDDEN), "EVALSHA": (verb, digest), "FCALL": (verb, "hidden"),
              "FCALL_RO": (verb, "hidden")}.get(verb, ("EVAL", HIDDEN))
    call = (*script, 0, key) if form == "no keys" else (*script, 1, "named", key)
    commands = {"transaction": [("MULTI",), call, ("EXEC",)], "database": [("SELECT", 1), call],
                "OPTIN": [("CLIENT", "CACHING", "yes"), call]}.get(form, [call])

    def check():
        with proxy.raw() as raw:
            c = Tracked(raw, "ON", *["OPTIN"] * (form == "OPTIN"))
            keeps(c, *commands)
            server.call("SET", key, 1)
            hears_only(c, "hidden")
    undisturbed(check)


@pytest.mark.parametrize("script", [
    "return redis.pcall('GET', 'hidden')",
    "return redis.call('GET', KEYS[2] .. 'den')",
    "return redis.call('MGET', KEYS[1], 'hidden')",
    "return redis.call('OBJECT', 'ENCODING', 'hidden')",
    "return redis.call('G' .. 'ET', 'hidden')",
    "return redis.call(unpack({'GET', 'hidden'}))",
    "return redis['call']('GET', 'hidden')",
    "local call = redis.call return call('GET', 'hidden')",
    "local r = redis return r.call('GET', 'hidden')",
    "return _G['re' .. 'dis'].call('GET', 'hidden')",
    "return loadstring('return redis.call(\"GET\", \"hidden\")')()",
    "local KEYS = {'hidden'} return redis.call('GET', KEYS[1])",
    "KEYS[1] = 'hidden' return redis.call('GET', KEYS[1])",
    "KEYS[1], KEYS[2] = 'hidden', 1 return redis.call('GET', KEYS[1])",
    "table.insert(KEYS, 1, 'hidden') return redis.call('GET', KEYS[1])",
    "return redis.call('ECHO', redis.call('TYPE', 'hidden').ok)",
    "return redis.call('HGET', KEYS[1], redis.call('EXISTS', 'hidden'))",
    "-- it's\rreturn redis.call('GET', 'hidden')",
    "--[[ a ]] return redis.call('GET', 'hidden')",
    "local a = [[--]] return redis.call('GET', 'hidden')",
    "local a = '\\'--' return redis.call('GET', 'hidden')",
])
def test_no_way_of_writing_hides_a_read(world, proxy, server, script):
    c = Tracked(world.add(proxy.raw()), "ON")
    keeps(c, ("EVAL", script, 2, "named", "hid"))
    server.call("SET", "hidden", 1)
    c.hears("hidden")


@pytest.mark.parametrize("by_digest", [False, True])
@pytest.mark.parametrize("script", [
    "return redis.call('HGET', KEYS[1], 'field')",
    "-- it's plain\nreturn redis.pcall(\"mget\", KEYS[1], KEYS[2])",
    "for i = 1, #KEYS do if KEYS[i] == 'redis' then redis.call('GET', KEYS[i]) end end",
    "redis.call('TIME') redis.call('DEL', 'none') return redis.status_reply('OK')",
])
def test_a_script_that_reads_only_its_keys_brings_no_other_invalidations(world, proxy, server,
                                                                         script, by_digest):
    digest = Tracked(world.add(proxy.raw()))("SCRIPT", "LOAD", script)
    call = ("EVALSHA", digest) if by_digest else ("EVAL", script)

    def check():
        with proxy.raw() as raw:
            c = Tracked(raw, "ON")
            keeps(c, (*call, 2, "named", "last"))
            server.call("SET", "other", 1)
            for _ in range(2):
                c("GET", "last")
                server.call("INCR", "last")
                hears_only(c, "last")
    undisturbed(check)


def test_a_writer_gets_the_invalidation_of_such_a_key_with_the_reply(world, proxy):
    c = Tracked(world.add(proxy.raw()), "ON")
    keeps(c, ("EVAL", HIDDEN, 1, "named", "hidden"))
    c.many([("SET", "hidden", 1), ("PING",)])
    assert {"hidden", ALL} & set(c.heard)


def test_a_user_hears_only_of_its_keys(world, proxy, server):
    raw = world.add(proxy.raw())
    raw.resp("AUTH", "few", "x")
    c = Tracked(raw, "ON")
    keeps(c, ("EVAL", HIDDEN, 1, "mine:named", "mine:hidden"))
    server.call("SET", "secret", 1)
    server.call("SET", "mine:hidden", 1)
    assert "secret" not in c.hears("mine:hidden")


def test_the_reports_of_a_whole_server_end_with_an_invalidation_of_everything(world, proxy, server):
    c = Tracked(world.add(proxy.raw()), "ON")
    keeps(c, ("EVAL", HIDDEN, 1, "named", "hidden"))
    world.add(server.raw()).resp_all([("SET", f"many{i}", 1) for i in range(12000)])
    assert len(c.hears(ALL)) <= 10002  # the reports, the key in KEYS, and "everything"

    def check():
        c.holds("last")
        server.call("SET", "hidden", 1)
        server.call("INCR", "last")
        hears_only(c, "last")
    undisturbed(check)


@pytest.mark.parametrize("fault", ["closed", "silent", "flush", "reload"])
def test_a_change_without_a_report_of_such_a_key(world, fault):
    server, other = world.redis(2)
    relay = world.add(ReportRelay(server.addr))
    proxy = world.proxy({"p": pool("redis", [relay.text], **PATIENT)})
    c, call = Tracked(world.add(proxy.raw()), "ON"), ("EVAL", HIDDEN, 1, "named", "hidden")
    keeps(c, call)
    server.call("SET", "named", 1)  # from now on only the script's other key is in the cache
    c.hears("named")
    {"closed": relay.drop_all,
     "silent": relay.reports.clear,
     "flush": server.flush,
     "reload": lambda: reload(proxy, {"p": pool("redis", [other], **PATIENT)})}[fault]()
    c.hears("hidden")
    wait_for(lambda: not isinstance(c(*call), Exception), 30, "a reply")
    c.heard.clear()
    (other if fault == "reload" else server).call("SET", "hidden", 1)
    c.hears("hidden")
