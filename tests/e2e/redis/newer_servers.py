"""Redis 8.8, Valkey 9.1 and their successors, where `make check-servers` finds them."""

from harness.processes import programs

FIRST = {"redis": (8, 8), "valkey": (9, 1)}


def find(kind):
    """The program of this kind, "redis" or "valkey". Without one, the test is skipped."""
    return programs.at_least(kind, FIRST[kind])


def start(world, kind, count=1, options=()):
    return programs.start(world, find(kind), count, options)
