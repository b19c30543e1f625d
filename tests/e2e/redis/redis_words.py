"""The proxy's own errors have the words of Redis 7.0. Newer servers word some of them otherwise."""

import re

OLD_WORDS = {
    rb"NOPERM No permissions to access a (key|channel)":
        rb"NOPERM this user has no permissions to access one of the \1s used as arguments",
    rb"NOPERM User \S+ has no permissions": rb"NOPERM this user has no permissions",
    rb"Unbalanced 'xread' list": rb"Unbalanced XREAD list",
    rb"an ID, '\+', or '\$'": rb"an ID or '$'",
    rb"(unknown command '[^'\r]*')\r": rb"\1, with args beginning with: \r",
    rb"Command 'multi' not allowed inside a transaction": rb"MULTI calls can not be nested",
    rb"Command 'watch' not allowed inside a transaction": rb"WATCH inside MULTI is not allowed",
    rb"invalid check condition syntax": rb"wrong number of arguments for 'exec' command",
}


def as_redis_7_0(reply: bytes) -> bytes:
    for new, old in OLD_WORDS.items():
        reply = re.sub(new, old, reply)
    return reply
