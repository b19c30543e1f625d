"""memcached keys on the move: what a client gets for each command, classic and meta, is what one
server would have said. And meta commands and cas tokens through a proxy at rest."""

import itertools

import pytest

from harness.checkers.diff import Target, same
from harness.clients import binary
from harness.env import wait_for
from harness.processes.proxy import pool
from memcached_walk import AFTER, CLASSIC, MOVING_META, Moving, no_cas

K251 = b"k" * 251


def s(key, value=b"v", verb=b"set", flags=0, exptime=0, tail=b""):
    return b"%s %s %d %d %d%s\r\n%s\r\n" % (verb, key, flags, exptime, len(value), tail, value)


def ms(key, value, tail=b""):
    return b"ms %s %d%s\r\n%s\r\n" % (key, len(value), tail, value)


# --- meta commands at rest --------------------------------------------------------------------------

META = {
    "miss": b"mg a v\r\nmg a\r\nmg a v k O1 q\r\nmg a k O77 v t\r\nme a\r\n",
    "get": ms(b"b", b"abc", b" F5 T90") + b"mg b\r\nmg b v\r\nmg b s v f t k O9\r\nmg b q v\r\n",
    "base64": ms(b"Y2Fm", b"x", b" b k") + b"get caf\r\nmg Y2Fm b k v\r\nmg caf v\r\nmd Y2Fm b k\r\n",
    "base64-binary": ms(b"ASAg/w==", b"x", b" b k O1") + b"mg ASAg/w== b k v\r\nmd ASAg/w== b q\r\n",
    "base64-bad": b"mg YQ= b v\r\nmg ### b\r\n" + ms(b"xyz", b"get a", b" b") + b"mn\r\n",
    "modes": b"".join(ms(b"m", b"%d" % i, b" M" + bytes([c])) + b"mg m v\r\n"
                      for i, c in enumerate(b"RESAPRSeaX")) + ms(b"m", b"q", b" MAA") + b"mn\r\n",
    "quiet": ms(b"q1", b"x", b" q") + b"mg q1 v q k\r\nmg q2 v q\r\n" + ms(b"q1", b"y", b" ME q")
    + b"md q1 q\r\nmd q1 q\r\nma q1 q\r\n" + s(b"q3", b"5") + b"ma q3 q\r\nma q3 q v\r\nmn\r\n",
    "count": b"ma c1\r\nma c1 N0 J13 v\r\nma c1 v D5\r\nma c1 MD D20 v\r\nma c1 M- v\r\nma c1 Mi t v\r\n"
    b"ma c1 C999999\r\nma c1 D-1\r\nma c1 Mx\r\nma c1 C5 k O1\r\n" + s(b"c2", b"x") + b"ma c2\r\n",
    "cas": ms(b"k", b"x", b" C99") + ms(b"k", b"x", b" c") + ms(b"k", b"y", b" C1 k O5")
    + b"mg k v\r\nmd k C1\r\nmd k\r\nmd k k O3\r\n",
    "touch": ms(b"t", b"x") + b"mg t t\r\nmg t T100 t v\r\nmg t t\r\nmg t T-1\r\nmg t v\r\n",
    "vivify": b"mg n N30 v t\r\nmg n N30 v t k\r\nmg n v\r\n" + ms(b"n", b"x", b" MA N60")
    + b"mg n v\r\nmg new N30 c\r\n",
    "stale": ms(b"st", b"x") + b"md st I T30\r\nmg st v t k\r\nmg st v\r\nget st\r\n",
    "recache": ms(b"re", b"x", b" T20") + b"mg re R30 v\r\nmg re R30 v\r\nmg re R5 v\r\n",
    "bad-lines": b"mg\r\nms\r\nmd\r\nma\r\nme\r\nms k\r\nmg %s v\r\nmg k x\r\nmg k v v\r\nmd k x\r\n"
    b"ma k Z\r\nmg k Oaaaaaaaaaabbbbbbbbbbccccccccccddddd\r\nmg   k   v  \r\nmn\r\nmn x\r\n" % K251,
    "bad-set": ms(b"k", b"get k", b" Z") + ms(b"k", b"get k", b" q q") + ms(b"k", b"get k", b" Tx")
    + ms(b"k", b"get k", b" FX") + ms(b"k", b"get k", b" MZ") + b"mn\r\n",
    "empty-and-binary": ms(b"e", b"") + b"mg e v s\r\n" + ms(b"e", bytes(range(256))) + b"mg e v\r\n",
    "large": ms(b"l", b"x" * 300000) + b"mg l v s\r\nmg l s\r\n",
}


@pytest.fixture(name="at_rest", scope="module")
def _at_rest(module_world):
    direct, behind = module_world.memcached(2)
    proxy = module_world.proxy({"p": pool("memcached", [behind], meta_commands=True)})
    return [Target("memcached", direct.addr, "memcached"),
            Target("proxy", proxy.addr("p"), "memcached")]


@pytest.mark.parametrize("name", META)
def test_meta_commands_as_one_server(at_rest, name):
    same(at_rest, META[name], normal=no_cas)


def test_a_bad_length_is_answered_and_closed(at_rest):
    """memcached takes what follows for commands: nobody can say how much of it is a value."""
    proxy = at_rest[1]
    got = proxy.ask(b"ms k x\r\nset smuggled 0 0 1\r\nx\r\n")
    assert got == b"CLIENT_ERROR bad command line format\r\n<closed>"
    assert proxy.ask(b"get smuggled\r\n") == b"END\r\n"


# --- on the move ------------------------------------------------------------------------------------


@pytest.mark.parametrize("questions", [CLASSIC, MOVING_META], ids=["classic", "meta"])
def test_replies_while_values_are_promoted(world, questions):
    """Each value is still where it was when it is asked for; some are then asked for in DRAIN."""
    moving = Moving(world)
    keys = moving.all(["hold", "dual"], questions)
    moving.push("drain")
    for key in keys:
        same([moving.one, moving.moving], AFTER.replace(b"KEY", key))


def test_replies_on_the_way_back(world):
    Moving(world).all(["hold", "dual", "hold", "hold-r", "dual-r"], CLASSIC)


def touch_by_text(form):
    return lambda text, _, key, seconds: text.send(
        form.replace(b"KEY", key) % seconds + b"mn\r\n").until(b"MN\r\n")


def touch_by_binary(name):
    return lambda _, client, key, seconds: client.ask(binary.touch(name, key, seconds))


TOUCHES = [*map(touch_by_text, [b"touch KEY %d\r\n", b"gat %d KEY\r\n", b"gats %d other KEY\r\n",
                                b"mg KEY T%d\r\n", b"mg KEY v T%d q\r\n"]),
           *map(touch_by_binary, ["touch", "gat"])]


@pytest.mark.parametrize("promote", [True, False])
@pytest.mark.parametrize("phase", ["dual", "drain"])
def test_no_copy_keeps_the_lifetime_from_before_a_touch(world, phase, promote):
    """Such a copy would be promoted when the key has expired, or be read after an abort."""
    moving = Moving(world, promote)
    keys = moving.keys(True, len(TOUCHES))
    text, client = world.add(moving.proxy.raw()), world.add(binary.Binary(moving.proxy.addr("p")))
    direct = [world.add(server.raw()) for server in moving.servers]
    for key in keys:
        assert text.send(s(key, exptime=86400)).line() == b"STORED\r\n"
    for step in ("hold", "dual"):
        moving.push(step)
    if phase == "drain":
        for key in keys:  # as the mover does
            text.mc_get(key)
        moving.push("drain")
    for key, touch in zip(keys, TOUCHES):
        touch(text, client, key, 500)
        said = [server.send(b"mg %s t\r\n" % key).line() for server in direct]
        lifetimes = [int(line.split(b" t")[1]) for line in said if line.startswith(b"HD")]
        assert len(lifetimes) == promote and all(0 < left <= 500 for left in lifetimes), key


def test_cas_tokens_of_two_owners_and_of_a_restarted_one(world):
    moving = Moving(world)
    key = moving.keys(True, 1)[0]
    with moving.proxy.raw() as c:

        def token():
            return int(c.send(b"gets %s\r\n" % key).until(b"END\r\n").split()[4])

        def cas(n):
            return c.send(b"cas %s 0 0 1 %d\r\nc\r\n" % (key, n)).line()

        c.mc_set(key, b"v")
        before = token()
        assert cas(before) == b"STORED\r\n"
        old = token()
        moving.push("hold")
        moving.push("dual")
        assert cas(old) == b"EXISTS\r\n"
        new = token()
        assert new >> 48 != old >> 48 and new >> 48
        assert cas(new) == b"STORED\r\n"
        last = token()
        # The numbers of the new process begin again; no token of the old one is good at it.
        owner = moving.servers[3]
        owner.stop()
        owner.restart()
        wait_for(lambda: c.mc_set(key, b"again") == b"STORED\r\n", 5, "the restarted server to be used")
        assert token() >> 48 != last >> 48
        for number in range(last & 0xffff):
            assert cas(last - number) == b"EXISTS\r\n"


# Each command with the flags that decide what it does, and the flags that ask for something.
ASKING = {
    b"mg KEY": ([b"", b"T50"], b"c f k s t v O7"),
    b"ms KEY 1": ([b"", b"ME", b"MA", b"MP", b"MR"], b"c k O7"),
    b"md KEY": ([b""], b"k O7"),
    b"ma KEY": ([b"", b"T50", b"N90 J1", b"N90 T50"], b"c k t v O7"),
}


@pytest.mark.parametrize("phases", [["hold", "dual"], ["hold", "dual", "hold", "hold-r", "dual-r"]],
                         ids=["forward", "back"])
def test_a_meta_command_returns_all_flags_that_it_was_asked_for(world, phases):
    questions = []
    for head, (modes, asking) in ASKING.items():
        for mode, left_out in itertools.product(modes, [None, b"v"][:1 + (b"v" in asking)]):
            flags = [flag for flag in mode.split() + asking.split() if flag != left_out]
            for order in (flags, flags[::-1]):
                questions.append(b" ".join([head, *order]) + b"\r\n" + b"7\r\n" * (b"ms" in head)
                                 + b"mg KEY t\r\n")
    Moving(world).all(phases, questions)


def test_the_proxys_own_reply_to_ms_has_the_size(world):
    """As memcached 1.6.38 replies. 1.6.18 ignores the flag."""
    moving = Moving(world)
    [key] = moving.keys(True, 1)
    moving.push("hold")
    moving.push("dual")
    for mode, code in (b"MA", b"NS"), (b"MR", b"NS"), (b"ME", b"HD"), (b"ME", b"NS"):
        request = ms(key, b"abc", b" %s s O1" % mode)
        assert moving.one.ask(request) in (code + b" s3 O1\r\n", code + b" O1\r\n")
        assert moving.moving.ask(request) == code + b" s3 O1\r\n"


@pytest.mark.parametrize("phases", [["hold"], ["hold", "hold-r"]], ids=lambda phases: phases[-1])
def test_a_read_in_hold_finds_a_key_at_either_server(world, phases):
    walk = Moving(world)
    both = [walk.one, walk.moving]
    unmoved, moved, deleted, absent = keys = walk.keys(True, 4)
    for key in (unmoved, moved, deleted):
        same(both, s(key, b"old"))
    walk.push("hold")
    walk.push("dual")
    same(both, s(moved, b"new") + b"delete %s\r\n" % deleted)
    for phase in phases:
        walk.push(phase)
    for key in keys:
        same(both, b"get %s\r\nmg %s v f k\r\n" % (key, key))
    same(both, b"get %s %s %s\r\n" % (unmoved, absent, moved))
