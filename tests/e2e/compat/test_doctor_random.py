"""Files and ways in which keys were placed are drawn at random, right and wrong. The share of keys
that `twinringctl doctor` expects the proxy to find is compared with what the proxy then finds."""

import hashlib
import os
import random
import subprocess

import pytest

from harness.clients.wire import Raw
from harness.env import free_port
from harness.pools.doctored import fill, pool_of, store, write_file
from harness.processes.ctl import CTL, ctl_json
from harness.processes.mcrouter import Mcrouter

SEEDS = range(int(os.environ.get("TWINRING_DOCTOR_SEEDS", 20)))
KEYS = [b"user:" + hashlib.md5(b"%d" % i).hexdigest()[:10].encode() for i in range(1500)]


def found_share(connection, protocol):
    if protocol == "redis":
        return sum(r != b"$-1\r\n" for r in connection.resp_all([("GET", k) for k in KEYS])) / 1500
    return sum(connection.mc(b"get %s\r\n" % b" ".join(KEYS[at:at + 100])).count(b"VALUE ")
               for at in range(0, 1500, 100)) / 1500


def compare(path, share, ejects=False):
    percent = 100 * share
    text = subprocess.run([CTL, "doctor", path], capture_output=True, text=True, check=False)
    found = ctl_json("doctor", path, expect=text.returncode)
    pools = [pool for pool in found["pools"] if pool["keys"]["sampled"]]
    own = [pool["keys"]["sampled"] - pool["keys"]["of_other_pools"] for pool in pools]
    told = sum(pool["found_percent"] * count for pool, count in zip(pools, own)) / sum(own)
    assert told == pytest.approx(percent, abs=5), text.stdout
    if percent < 90 and not ejects:
        assert not found["ok"] and not text.stdout.startswith("OK"), text.stdout
    if percent == 100:
        assert found["ok"], text.stdout


def other_pool(lot, pool, servers):
    """The pool with one setting changed, or none."""
    lines = pool["servers"]
    order = lot.sample(servers, len(servers))
    return {**pool, **lot.choice([
        {}, {"hash": "jenkins"}, {"distribution": "modula", "hash": "fnv1a_32"},
        {"servers": [f"{server.text}:1 s{i}" for i, server in enumerate(order)]},
        {"servers": lines[:-1]}, {"servers": lines[1:]},
        {"servers": [lines[0].replace(":1 ", f":{lot.randint(2, 5)} "), *lines[1:]]},
        {"servers": [line + "-old" for line in lines]}])}


@pytest.mark.parametrize("seed", SEEDS)
def test_twemproxys_files(world, seed):
    lot = random.Random(seed)
    protocol, ejects = lot.choice(["memcached", "redis"]), lot.random() < 0.2
    servers = world.servers(protocol, lot.randint(2, 5))
    address = ("127.0.0.1", free_port())
    pool = pool_of(protocol, servers, hash=lot.choice(["md5", "murmur"]), timeout=60000,
                   distribution=lot.choice(["ketama", "modula"]), auto_eject_hosts=ejects,
                   listen="%s:%d" % address)
    # Some keys were placed by another file, some by this one, and some by both.
    elsewhere = lot.choice([1500, lot.randint(0, 1500)])
    fill(world, other_pool(lot, pool, servers), KEYS[:elsewhere])
    fill(world, pool, KEYS[lot.choice([0, elsewhere, lot.randint(0, elsewhere)]):])
    path = write_file(world, p=pool)
    world.proxy(config_path=path)
    compare(path, found_share(world.add(Raw(address)), protocol), ejects)


def mcrouter_file(lot, servers):
    order = servers if lot.random() < 0.6 else lot.sample(servers, len(servers))
    return {"pools": {"web": {"servers": [server.text for server in order]}},
            "route": {"type": "PoolRoute", "pool": "web", **lot.choice([
                {}, {"hash": {"salt": "a"}}, {"hash": {"salt": "b"}}, {"hash": "Crc32"}])}}


@pytest.mark.parametrize("seed", SEEDS)
def test_mcrouters_files(world, seed):
    lot = random.Random(seed)
    servers = world.memcached(lot.randint(2, 5))
    old = mcrouter_file(lot, servers)
    store(Mcrouter(world, old).client, "memcached", KEYS)
    new = Mcrouter(world, old if lot.random() < 0.25 else mcrouter_file(lot, servers))
    compare(new.path, found_share(new.client, "memcached"))
