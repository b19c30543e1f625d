"""HELLO and COMMAND describe the servers, and the proxy learns a command from any of them."""

import os
import re

import pytest

import command_facts
import newer_servers as newer
from harness.clients import forms
from harness.clients.wire import Raw, bulk, command, decode
from harness.env import free_port, scaled, wait_for
from harness.pools.walk import Walk
from harness.processes import programs
from harness.processes.modules import module_options
from harness.processes.proxy import pool
from harness.processes.redis_cluster import RedisCluster

KINDS = list(newer.FIRST)
OK = b"+OK\r\n"
PATIENT = {"timeout_ms": 60000}
RENAMED = ["--rename-command", "STRLEN", "x.strlen"]
NO_HELLO = ["--rename-command", "HELLO", ""]


def connect(world, servers, **options):
    proxy = world.proxy({"p": pool("redis", servers, **{**PATIENT, **options})}, threads=1)
    return proxy, world.add(proxy.raw(timeout=60))


def claiming(world, version, **options):
    """A Redis that names this version, in INFO and in HELLO."""
    def in_info(found):
        size = int(found[1]) + len(version) - len(found[3])
        return b"%d%s%s" % (size, found[2], version)

    def mutate(data):
        data = re.sub(rb"(\d+)(\r\n(?:txt:)?# Server\r\nredis_version:)(\S+)", in_info, data)
        return re.sub(rb"(server\r\n)\S+\r\n\S+(\r\n\$7\r\nversion\r\n)\S+\r\n\S+\r\n",
                      lambda found: found[1] + b"$5\r\nredis" + found[2] + bulk(version), data)

    [server] = world.redis(1, **options)
    relay = world.relay(server.addr)
    relay.down.mutate = mutate
    return relay


def hello_version(c, *words):
    reply = decode(c.resp("HELLO", *words))
    told = reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))
    assert told[b"server"] == b"redis"
    return told[b"version"]


def info_version(c):
    return re.search(rb"redis_version:(\S+)", c.resp("INFO", "server"))[1]


# --- the table ------------------------------------------------------------------------------------

# The proxy counts these as reads or writes. Redis leaves that open.
NO_ACCESS = {"eval", "evalsha", "fcall", "bless|get"}


def compare_table(world, theirs):
    _, c = connect(world, [f"127.0.0.1:{free_port()}"])  # no server, so COMMAND has the whole table
    ours = command_facts.ask(c)
    table = {**forms.table(), **{name: f.arity for name, f in ours.items()}}  # with those refused
    theirs = {name: f for name, f in theirs.items() if not name.startswith("cluster|")}
    assert set(theirs) - set(table) == set(), "resp_commands.def lacks these commands"
    del theirs["exec"]  # the proxy refuses Valkey's conditions
    # The table has the most tolerant arity of all servers.
    assert {name for name, f in theirs.items()
            if table[name] != f.arity and not -abs(f.arity) <= table[name] < 0} == set()
    with_keys = [name for name, f in ours.items()
                 if name in theirs and (f.keys[0] or "movablekeys" in f.flags)]
    assert len(with_keys) > 180
    for name in with_keys:
        assert (name, ours[name].keys) == (name, theirs[name].keys)
        flags = {"readonly", "write", "movablekeys"} if name not in NO_ACCESS else {"movablekeys"}
        assert (name, ours[name].flags & flags) == (name, theirs[name].flags & flags)
        assert (name, ours[name].categories) == (name, theirs[name].categories)
    # These are refused, or have a channel or a cursor where Redis marks a key.
    assert {name for name, f in theirs.items() if f.keys[0]} - set(with_keys) <= {
        "move", "migrate", "pfdebug", "restore-asking", "spublish", "ssubscribe", "sunsubscribe",
        "clusterscan", "blmovem", "bzmove", "himport|set"}


@pytest.mark.parametrize("record", ["redis-8.12.2", "valkey-9.2.2"])
def test_the_table_has_the_recorded_commands(world, record):
    compare_table(world, command_facts.read(command_facts.RECORDS / f"{record}.txt"))


@pytest.mark.parametrize("program", [p for p in programs.given() if p.protocol == "redis"],
                         ids=lambda program: program.name)
def test_the_table_has_the_commands_of(world, program):
    if program.version < (7, 0):
        pytest.skip("it does not describe subcommands")
    [server] = programs.start(world, program)
    facts = command_facts.ask(world.add(server.raw()))
    if os.environ.get("TWINRING_RECORD") == "1":
        command_facts.write(program.name, facts)
    compare_table(world, facts)


# --- HELLO ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("words", [[], [2], [3]], ids=["bare", "2", "3"])
def test_the_first_hello_names_the_oldest_server(world, words):
    _, c = connect(world, [claiming(world, v) for v in (b"8.10.1", b"8.9.10", b"10.0.0")])
    assert hello_version(c, *words) == b"8.9.10" == info_version(c)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("with_debian", [False, True])
def test_hello_names_what_info_names(world, kind, with_debian):
    _, c = connect(world, newer.start(world, kind, 2) + world.redis(int(with_debian)))
    assert hello_version(c, 3) == info_version(c)


def test_hello_in_a_cluster(world):
    cluster = RedisCluster(world, newer.find("redis"), replicas=0)
    c = world.add(world.proxy({"p": cluster.pool(**PATIENT)}).raw())
    assert hello_version(c, 3) == info_version(c) != b"7.0.15"


def test_a_server_without_hello_tells_its_version_by_info(world):
    old = claiming(world, b"5.0.14", options=NO_HELLO)
    _, c = connect(world, [claiming(world, b"8.10.1"), old])
    assert hello_version(c) == b"5.0.14" == info_version(c)


def test_a_user_without_info_gets_the_version(world):
    server = claiming(world, b"8.10.1")
    with Raw(server.addr) as direct:
        assert direct.resp("ACL", "SETUSER", "default", "-info") == OK
    _, c = connect(world, [server])
    assert hello_version(c, 3) == b"8.10.1" == info_version(c)


def test_hello_leaves_out_a_server_that_is_down_and_follows_its_return(world):
    old, new = claiming(world, b"6.2.14"), claiming(world, b"8.10.1")
    old.refuse()
    _, c = connect(world, [old, new])
    assert hello_version(c, 3) == b"8.10.1"
    old.listen()
    wait_for(lambda: hello_version(c, 3) == b"6.2.14", 30, "the old server's version")


def test_hello_does_not_wait_for_a_silent_server_that_is_marked_down(world):
    [silent] = world.redis(1)
    proxy, c = connect(world, [silent, claiming(world, b"8.10.1")], timeout_ms=int(scaled(300)))
    silent.pause()
    wait_for(lambda: c.resp("MGET", *range(20)) and proxy.metric("twinring_server_tko_workers"),
             30, "the server to be marked down")
    assert hello_version(c, 3) == b"8.10.1"
    silent.resume()


@pytest.mark.parametrize("protocol", [2, 3])
def test_hello_does_not_wait_for_a_stalled_server_that_was_never_asked(world, protocol):
    [stalled] = world.redis(1)
    stalled.pause()
    proxy, c = connect(world, [stalled, claiming(world, b"99.0.1")], timeout_ms=600000)
    hello_version(c, protocol)
    wait_for(lambda: hello_version(c, protocol) == b"99.0.1", 30, "the other server's version")
    assert proxy.metric("twinring_server_tko_workers") == 0
    stalled.resume()
    wait_for(lambda: hello_version(c, protocol) == info_version(c) != b"99.0.1", 30,
             "the late answer")


def test_hello_keeps_its_version_while_all_servers_are_down(world):
    server = claiming(world, b"8.10.1")
    proxy, c = connect(world, [server])
    assert hello_version(c, 3) == b"8.10.1"
    server.refuse()
    server.drop_all()
    wait_for(lambda: c.resp("GET", "k") and proxy.metric("twinring_server_tko_workers"), 30,
             "the server to be marked down")
    assert hello_version(c, 3) == b"8.10.1" == info_version(c)


def test_hello_follows_a_ring_change(world):
    servers = [claiming(world, b"8.10.1"), claiming(world, b"6.2.14")]
    ring, target = (pool("redis", servers[:n], hash="md5", **PATIENT) for n in (1, 2))
    proxy = world.proxy({"p": ring}, threads=1)
    c = world.add(proxy.raw())
    assert hello_version(c, 2) == b"8.10.1"
    Walk([proxy], ring, target, servers, [b"k%d" % i for i in range(20)]).to("prepare")
    assert hello_version(c, 2) == b"6.2.14" == info_version(c)


# --- COMMAND --------------------------------------------------------------------------------------


def described(c, name):
    return decode(c.resp("COMMAND", "INFO", name))[0]


def check_all_subcommands_know(c, name, *arguments):
    """`name` is a command that reads the key in its first argument."""
    row = described(c, name)
    assert row[0].lower() == name and b"readonly" in row[2] and row[3:6] == [1, 1, 1]
    everything = decode(c.resp("COMMAND"))
    assert row in everything and decode(c.resp("COMMAND", "COUNT")) == len(everything)
    assert len({r[0] for r in everything}) == len(everything)
    assert row[0] in decode(c.resp("COMMAND", "LIST"))
    assert decode(c.resp("COMMAND", "LIST", "FILTERBY", "PATTERN", name)) == [row[0]]
    assert row[0] in decode(c.resp("COMMAND", "DOCS", name))
    assert row[0] in decode(c.resp("COMMAND", "DOCS"))
    assert decode(c.resp("COMMAND", "GETKEYS", name, "k", *arguments)) == [b"k"]
    assert decode(c.resp("COMMAND", "GETKEYSANDFLAGS", name, "k", *arguments))[0][0] == b"k"
    replies = c.resp_all([["MULTI"], ["COMMAND", "INFO", name],
                          ["COMMAND", "GETKEYS", name, "k", *arguments], ["EXEC"]])
    assert decode(replies[-1]) == [[row], [b"k"]]


@pytest.mark.parametrize("dialect", [2, 3])
def test_command_knows_a_module_that_only_the_last_server_has(world, search_module, dialect):
    proxy, c = connect(world, world.redis(2) + world.redis(1, options=search_module))
    c.resp("HELLO", dialect)
    check_all_subcommands_know(c, b"ft.suglen")
    assert b"FT.SUGLEN" in decode(c.resp("COMMAND", "LIST", "FILTERBY", "MODULE", "ft"))
    assert decode(c.resp("COMMAND", "LIST", "FILTERBY", "MODULE", "none")) == []
    assert described(c, "ft.none") is None
    assert c.resp("COMMAND", "GETKEYS", "ft.none", "k") == b"-ERR Invalid command specified\r\n"
    assert proxy.metric("twinring_server_failed_requests_total") == 0


def test_command_knows_what_only_a_newer_server_has(world):
    _, c = connect(world, world.redis(2) + newer.start(world, "redis"))
    check_all_subcommands_know(c, b"digest")
    check_all_subcommands_know(c, b"vcard")
    assert described(c, "delifeq") is None and described(c, "commandlog") is None


def test_command_leaves_out_what_no_server_has(world):
    [server] = world.redis(1)
    _, c = connect(world, [server])
    ours, theirs = command_facts.ask(c), command_facts.ask(world.add(server.raw()))
    answered_by_proxy = {"waitaof", "client|capa", "client|no-touch", "client|setinfo"}
    assert set(ours) - set(theirs) <= answered_by_proxy
    assert "get" in ours and "object|encoding" in ours and "shutdown" not in ours


def test_command_info_knows_a_renamed_command_unless_it_is_refused(world):
    options = [*RENAMED, "--rename-command", "SWAPDB", "x.swapdb"]
    _, c = connect(world, world.redis(1) + world.redis(1, options=options))
    found = decode(c.resp("COMMAND", "INFO", "x.none", "X.STRLEN", "get", "x.swapdb", "x.strlen"))
    assert [row and row[0] for row in found] == [None, b"strlen", b"get", None, b"strlen"]


def test_command_follows_a_module_that_is_loaded(world, search_module):
    [server] = world.redis(1, options=["--enable-module-command", "yes"])
    _, c = connect(world, [server])
    assert described(c, "ft.suglen") is None
    assert server.call("MODULE", "LOAD", search_module[1]) == OK
    wait_for(lambda: described(c, "ft.suglen"), 10, "the module's command")


def test_a_server_before_redis_7_lists_its_commands(world, search_module):
    """It answers COMMAND INFO without names with an empty list."""
    relay = world.relay(world.redis(1, options=search_module)[0].addr)
    nothing = command("COMMAND", "LIST", "FILTERBY", "PATTERN", "none")
    relay.up.mutate = lambda data: data.replace(command("COMMAND", "INFO"), nothing)
    _, c = connect(world, [relay])
    assert b"FT.SUGLEN" in decode(c.resp("COMMAND", "LIST"))


@pytest.mark.parametrize("fault", ["forbidden", "stop", "pause"])
def test_command_answers_although_a_server_does_not(world, search_module, fault):
    servers = world.redis(1) + world.redis(1, options=search_module)
    proxy, c = connect(world, servers, timeout_ms=0)
    assert c.resp("MGET", *range(20)).startswith(b"*20")
    if fault == "forbidden":
        assert servers[0].call("ACL", "SETUSER", "default", "-command") == OK
    else:
        getattr(servers[0], fault)()
    assert described(c, "get") and described(c, "ft.suglen")
    if fault == "forbidden":
        assert proxy.metric("twinring_server_failed_requests_total") == 0
    if fault == "pause":
        assert b"unknown command" in c.resp("x.none")
        servers[0].resume()


def test_many_clients_cost_the_servers_few_lists(world):
    [server] = world.redis(1)
    proxy, _ = connect(world, [server])
    clients = [world.add(proxy.raw(timeout=60)) for _ in range(30)]
    for c in clients:
        c.send(command("COMMAND", "COUNT") * 10 + command("PING"))
    for c in clients:
        assert len({c.resp_raw() for _ in range(10)}) == 1 and c.resp_raw() == b"+PONG\r\n"
    calls = re.search(rb"cmdstat_command\|info:calls=(\d+)", server.call("INFO", "commandstats"))
    assert int(calls[1]) < len(clients)


def test_the_proxy_stops_while_it_asks(world):
    [server] = world.redis(1)
    proxy, c = connect(world, [server])
    assert c.resp("GET", "k") == b"$-1\r\n"
    server.pause()
    c.send(command("COMMAND", "COUNT"))
    world.add(proxy.raw()).send(command("x.none"))
    wait_for(lambda: sum(proxy.metric(f"twinring_server_{q}_queue") for q in ("in", "out")) >= 2,
             10, "both questions")
    c.close()
    proxy.stop()
    assert proxy.popen is None or proxy.popen.returncode == 0
    server.resume()


# --- learning -------------------------------------------------------------------------------------


@pytest.mark.parametrize("first", ["lacks", "forbids", "is down", "is silent"])
def test_a_command_is_learnt_from_any_server(world, first):
    servers = world.redis(1) + world.redis(1, options=RENAMED)
    proxy, c = connect(world, servers, hash="md5")
    where = proxy.where("p", [b"k%d" % i for i in range(30)])
    key = next(k for k in where if where[k] == b"s1")
    if first == "forbids":
        assert servers[0].call("ACL", "SETUSER", "default", "-command") == OK
    if first == "is down":
        servers[0].stop()
    if first == "is silent":
        servers[0].pause()
    assert c.resp("SET", key, "abc") == OK and c.resp("x.strlen", key) == b":3\r\n"
    if first == "is silent":
        servers[0].resume()


def test_the_error_says_that_the_user_may_not_ask(world):
    [server] = world.redis(1, options=RENAMED)
    assert server.call("ACL", "SETUSER", "default", "-command") == OK
    _, c = connect(world, [server])
    assert re.match(rb"-ERR 'x.strlen' .* user may not ask .*COMMAND INFO", c.resp("x.strlen", "k"))
    assert server.call("ACL", "SETUSER", "default", "+command|info") == OK
    wait_for(lambda: c.resp("x.strlen", "k") == b":0\r\n", 10, "the command to be learnt")
    assert described(c, "x.strlen")


# --- modules --------------------------------------------------------------------------------------


def runs(c, name):
    """True, or the error."""
    reply = c.resp(name, "k")
    return reply == b":0\r\n" or reply


@pytest.mark.parametrize("kind", KINDS)
def test_dangerous_commands_of_a_module(world, kind):
    servers = newer.start(world, kind, 2, options=module_options(world.dir, "commands"))
    users = {"default": "on nopass ~* +@all -@dangerous"}
    proxy = world.proxy({"p": pool("redis", servers[:1]), "two": pool("redis", servers),
                         "flush": pool("redis", servers[:1], allow_flush=True),
                         "users": pool("redis", servers[:1], allow_flush=True, redis_users=users)})
    plain, two, flush, user = (world.add(proxy.raw(p)) for p in ("p", "two", "flush", "users"))
    assert plain.resp("sample.append", "a", "v") == b":1\r\n" and runs(plain, "sample.scan") is True
    for name in "sample.drop", "sample.wipe":
        assert runs(plain, name).endswith(b": allow_flush is off for this pool\r\n")
        assert runs(flush, name) is True and described(flush, name)
    assert b"one server only" in runs(two, "sample.drop")
    for name in "sample.debug", "sample.config":
        assert b"administered directly" in runs(flush, name) and described(flush, name) is None
    assert user.resp("sample.append", "a", "v") == b":2\r\n"
    for name in "sample.scan", "sample.drop", "sample.wipe":
        assert runs(user, name).startswith(b"-NOPERM ")
    dangerous = decode(flush.resp("COMMAND", "LIST", "FILTERBY", "ACLCAT", "dangerous"))
    assert {name for name in dangerous if b"." in name} == {b"sample.scan", b"sample.drop",
                                                            b"sample.wipe"}


# --- users ----------------------------------------------------------------------------------------


def forbidden(c, requests):
    return {words for words in requests if c.resp(*words.split()).startswith(b"-NOPERM ")}


def compare_rights(world, server, all_rules, requests):
    """A user of the proxy may send the same requests as a user of the server with these rules."""
    users = {f"u{i}": f"on nopass ~* &* {rules}" for i, rules in enumerate(all_rules)}
    _, ours = connect(world, [server], allow_flush=True, redis_users=users)
    theirs = world.add(server.raw())
    for name, rules in users.items():
        assert server.call("ACL", "SETUSER", name, *rules.split()) == OK
        assert ours.resp("AUTH", name, "x") == OK == theirs.resp("AUTH", name, "x")
        assert (rules, forbidden(ours, requests)) == (rules, forbidden(theirs, requests))


@pytest.mark.parametrize("kind", KINDS)
def test_rules_judge_a_module_command_by_its_categories(world, kind):
    [server] = newer.start(world, kind, options=module_options(world.dir, "commands"))
    compare_rights(world, server, [
        "+@all -@write", "+@all -@write +set", "+@all -set -get -keys -flushdb", "+@read",
        "+@write -@dangerous", "-@dangerous +@write", "-@write +@all", "+@read -@all", "+@fast",
        "+@all -@json", "+@json", "+@json -@write", "+@all -@write +@JSON", "+get +set",
        "+@all -@json +@json -@fast",
    ], ["sample.append k v", *(f"sample.{name} k" for name in (
        "strlen", "del", "scan", "drop", "wipe", "document", "bare"))])


def test_rules_judge_a_renamed_command_as_the_original(world):
    [server] = world.redis(1, options=[*RENAMED, "--rename-command", "APPEND", "x.append"])
    compare_rights(world, server, ["+@all -@write", "+@read", "+@all -strlen", "+append"],
                   ["x.strlen k", "x.append k v"])


def test_a_restricted_user_gets_no_scripts_under_another_name(world):
    servers = world.redis(1, options=["--rename-command", "EVAL", "x.eval"])
    _, c = connect(world, servers, redis_users={"default": "on nopass ~a* +@all"})
    assert c.resp("x.eval", "return 1", 1, "a").startswith(b"-NOPERM ")
