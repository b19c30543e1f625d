"""Servers that the real nutcracker has filled, and what `twinringctl doctor` says about them."""

import itertools

from ..clients.wire import Raw, command
from ..env import free_port
from ..processes.ctl import ctl_json
from ..processes.servers import nutcracker_yaml

KEYS = [b"user:%d:%x" % (i, i * 2654435761 % 2**32) for i in range(1500)]
_numbers = itertools.count()


def store(connection, protocol, keys):
    for at in range(0, len(keys), 500):
        part = keys[at:at + 500]
        if protocol == "memcached":
            connection.send(b"".join(b"set %s 0 0 1\r\nx\r\n" % key for key in part))
            assert connection.exactly(8 * len(part)) == b"STORED\r\n" * len(part)
        else:
            connection.send(b"".join(command("SET", key, "x") for key in part))
            assert connection.exactly(5 * len(part)) == b"+OK\r\n" * len(part)


def named(servers):
    return [f"{server.text}:1 s{i}" for i, server in enumerate(servers)]


def pool_of(protocol, servers, /, **options):
    """One pool of a nutcracker.yml."""
    return {"listen": f"127.0.0.1:{free_port()}", "redis": protocol == "redis",
            "servers": named(servers), **options}


def write_file(world, **pools):
    path = world.dir / f"pools {next(_numbers)}.yml"
    path.write_text(nutcracker_yaml(pools))
    return path


def start_nutcracker(world, pool):
    """A connection to a new nutcracker that has this pool."""
    address = ("127.0.0.1", free_port())
    world.nutcracker(write_file(world, p={**pool, "listen": "%s:%d" % address}), [address])
    connection = world.add(Raw(address))
    if "redis_auth" in pool:
        assert connection.resp("AUTH", pool["redis_auth"]) == b"+OK\r\n"
    return connection


def fill(world, pool, keys=KEYS):
    store(start_nutcracker(world, pool), "redis" if pool["redis"] else "memcached", keys)
    return pool


def doctor(world, pool, *options, expect=0):
    """What doctor says about a file with this one pool."""
    found = ctl_json("doctor", write_file(world, p=pool), *options, expect=expect)
    assert found["ok"] == (expect == 0) and found["verdict"] == found["pools"][0]["verdict"]
    return found["pools"][0]


def counts(in_place=0, of_other_pools=0, leftovers=0, unexplained=0):
    """The member `keys` of a pool."""
    return {"sampled": in_place + of_other_pools + leftovers + unexplained, "in_place": in_place,
            "of_other_pools": of_other_pools, "leftovers": leftovers, "unexplained": unexplained}


def ruled_out(server):
    return {limit["feature"]: limit["why"] for limit in server["ruled_out"]}
