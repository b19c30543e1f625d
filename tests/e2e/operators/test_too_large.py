"""A file that passes a limit: the first line of the refusal names the limit."""

import json
import subprocess

import pytest

from harness import env

POOL = {"protocol": "redis", "servers": ["127.0.0.1:1:1"]}


def chain(length):
    routes = {f"r{i}": {"type": "LoggingRoute", "target": f"r{i + 1}"} for i in range(length)}
    return {"listeners": [{"listen": "127.0.0.1:1", "route": "r0"}], "pools": {"p": POOL},
            "routes": {**routes, f"r{length}": "PoolRoute|p"}}


def pools(count):
    return {"listeners": [{"listen": "127.0.0.1:1", "pool": "p0"}],
            "pools": {f"p{i}": POOL for i in range(count)}}


def databases(count):
    prefixes = {str(i): {"prefix": f"d{i}:"} for i in range(1, count + 1)}
    return {**pools(1), "pools": {"p0": {**POOL, "databases": prefixes}}}


def check(tmp_path, doc):
    (tmp_path / "f.json").write_text(json.dumps(doc, indent=0))
    return subprocess.run([env.PROXY, "-t", "-c", "f.json"], cwd=tmp_path, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


@pytest.mark.parametrize("make, size, limit", [(pools, 4097, "4096"), (chain, 4000, "deep"),
                                               (databases, 65537, "65536")])
def test_the_first_line_names_the_limit(tmp_path, make, size, limit):
    done = check(tmp_path, make(size))
    assert done.returncode == 1 and limit in done.stdout.splitlines()[0]


def test_prefixes_that_overlap_are_found_among_many(tmp_path):
    doc = databases(5000)
    assert check(tmp_path, doc).returncode == 0
    doc["pools"]["p0"]["databases"]["4000"] = {"prefix": "d17:x"}
    assert "the prefix of database 17 must not begin with" in check(tmp_path, doc).stdout
