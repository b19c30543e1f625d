"""The rows of features.py: for each feature a site and a load, and the same for its control."""

from collections.abc import Callable
from typing import Any, NamedTuple

import features_loads as loads
import features_sites as sites
from features_loads import WAIT, Connection, Load, each, keyed
from features_sites import Builder, Mode


class Side(NamedTuple):
    site: Builder
    load: Load


class Control(NamedTuple):
    name: str
    site: Builder


class Row(NamedTuple):
    name: str
    size: int
    unit: str
    ours: Side
    control_name: str
    control: Side
    clients: int
    cpu_mode: Mode
    has_round_trips: bool
    counts_instructions: bool


CLIENTS_BY_UNIT: dict[str, Callable[[int], int]] = {
    "clients": lambda size: size, "writers": lambda size: size + 1}


def rows(name: str, sizes: tuple[int, ...], unit: str, site: Builder, load: Load, control: Control,
         control_load: Load | None = None, *, cpu_mode: Mode = Mode.NEAR,
         counts_instructions: bool = False) -> list[Row]:
    """One row for each size. The control has the same load, unless `control_load` is given."""
    return [Row(name, size, unit, Side(site, load), control.name,
                Side(control.site, control_load or load),
                CLIENTS_BY_UNIT.get(unit, lambda _: 1)(size), cpu_mode, unit != "servers",
                counts_instructions) for size in sizes]


MEMCACHED, REDIS = sites.pool("memcached"), sites.pool("redis")
SINGLE = sites.pool("redis", 1, distribution="single")
PLAIN_MEMCACHED, PLAIN_REDIS = Control("plain pool", MEMCACHED), Control("plain pool", REDIS)
HAPROXY = Control("HAProxy", sites.haproxy())

MC_SETS, SETS = each(loads.mc_set), each(loads.redis_set)
MC_GETS, MC_GET_MANY = keyed(each(loads.mc_get), MC_SETS), keyed(loads.mc_get_many, MC_SETS)
GETS, MGET = keyed(each(loads.redis_get), SETS), keyed(loads.mget, SETS)
PIPELINE, KEYS, BYTES = ((1, 10), "requests"), ((10, 100), "keys"), ((10_000, 100_000), "bytes")
CLIENTS = (1, 10), "clients"


def memcached() -> list[Row]:
    nutcracker = Control("nutcracker", sites.nutcracker("memcached"))
    one_get = Control("one `get`", MEMCACHED)
    large = loads.large_value(loads.mc_set, loads.mc_get)
    return [
        *rows("get", *PIPELINE, MEMCACHED, MC_GETS, nutcracker),
        *rows("set", *PIPELINE, MEMCACHED, keyed(MC_SETS), nutcracker),
        *rows("get-many", *KEYS, MEMCACHED, MC_GET_MANY, nutcracker),
        *rows("large-value", *BYTES, MEMCACHED, large, nutcracker),
        *rows("meta-get", *KEYS, MEMCACHED, keyed(loads.meta_get_many, MC_SETS), one_get,
              MC_GET_MANY),
        *rows("meta-get-on-error-miss", *KEYS, sites.pool("memcached", on_error="miss"),
              keyed(loads.meta_get_many, MC_SETS), one_get, MC_GET_MANY),
        *rows("meta-set", *KEYS, MEMCACHED, keyed(each(loads.meta_set)),
              Control("`set`", MEMCACHED), keyed(MC_SETS)),
        *rows("binary-get", *KEYS, MEMCACHED, loads.binary_get_many, one_get, MC_GET_MANY),
        *rows("connect", *CLIENTS, MEMCACHED, loads.reconnect(loads.mc_set, loads.mc_get),
              nutcracker)]


def redis() -> list[Row]:
    nutcracker = Control("nutcracker", sites.nutcracker("redis"))
    large = loads.large_value(loads.redis_set, loads.redis_get)
    return [
        *rows("get", *PIPELINE, REDIS, GETS, nutcracker),
        *rows("set", *PIPELINE, REDIS, keyed(SETS), nutcracker),
        *rows("mget", *KEYS, REDIS, MGET, nutcracker),
        *rows("mset", *KEYS, REDIS, keyed(loads.mset), nutcracker),
        *rows("large-value", *BYTES, REDIS, large, nutcracker),
        *rows("lrange", (100, 1000), "elements", REDIS, loads.read_range, nutcracker),
        *rows("script", *PIPELINE, REDIS, keyed(each(loads.script), SETS), nutcracker),
        *rows("resp3", *KEYS, REDIS, keyed(each(loads.redis_get), SETS, Connection.use_resp3),
              Control("RESP2", REDIS), GETS),
        *rows("inline", *KEYS, REDIS, keyed(each(loads.inline_get), SETS),
              Control("RESP2", REDIS), GETS),
        *rows("connect", *CLIENTS, REDIS, loads.reconnect(loads.redis_set, loads.redis_get),
              nutcracker)]


def sessions() -> list[Row]:
    """What keeps state for a client."""
    return [
        *rows("transaction", (1, 10), "SETs", REDIS, keyed(loads.transaction), HAPROXY),
        *rows("watch-ring", (1, 10), "SETs", REDIS, loads.watch(), HAPROXY),
        *rows("watch-single", (1, 10), "SETs", SINGLE, loads.watch(), HAPROXY),
        *rows("watch-single-db2", (1, 10), "SETs", SINGLE, loads.watch(2), HAPROXY),
        *rows("job", *CLIENTS, REDIS, loads.job(), HAPROXY),
        *rows("publish", (1, 10), "subscribers", REDIS, loads.publish, HAPROXY)]


def replicas() -> list[Row]:
    single, ring = sites.replicated(1, distribution="single"), sites.replicated(sites.SHARDS)
    wait = Control("`WAIT 1`", sites.plain_primary)
    found = rows("write-single-db2", (1, 20), "clients", single, loads.lone_write(2), wait,
                 loads.lone_write(2, WAIT))
    found += rows("write-single-haproxy", (1, 20), "clients", single, loads.lone_write(), HAPROXY)
    for name, site, plain in (("single", single, sites.pool("redis", 1)), ("ring", ring, REDIS)):
        found += [
            *rows(f"write-{name}", (1, 20), "clients", site, loads.lone_write(), wait,
                  loads.lone_write(then=WAIT)),
            *rows(f"read-{name}", (1, 20), "writers", site, loads.read_beside_writers(), wait,
                  loads.read_beside_writers(WAIT)),
            *rows(f"pipeline-{name}", (10, 100), "SETs", site, keyed(SETS),
                  Control("plain pool", plain), counts_instructions=True),
            *rows(f"job-{name}", *CLIENTS, site, loads.job(), wait, loads.job(WAIT)),
            *rows(f"watch-{name}", (1, 10), "SETs", site, loads.watch(), wait,
                  loads.watch(then=WAIT))]
    return sorted(found, key=lambda row: row.name)


def caching() -> list[Row]:
    return [
        *rows("tracking-get", *KEYS, REDIS, keyed(each(loads.redis_get), SETS, loads.track),
              Control("untracked", REDIS), GETS),
        *rows("tracking-mget", *KEYS, REDIS, keyed(loads.mget, SETS, loads.track),
              Control("untracked", REDIS), MGET),
        *rows("tracking-mget-new", *KEYS, REDIS, loads.mget_new_keys(loads.track),
              Control("untracked", REDIS), loads.mget_new_keys(Connection.use_resp3)),
        *rows("local-mget", *KEYS, sites.pool("redis", local_cache={}), MGET, PLAIN_REDIS),
        *rows("local-get", *KEYS, sites.pool("memcached", local_cache={}), MC_GET_MANY,
              PLAIN_MEMCACHED)]


def slow_log() -> list[Row]:
    """Behind the relay, each request takes longer than `slow_ms`."""
    return [row for protocol, load in (("memcached", MC_GETS), ("redis", GETS))
            for row in rows(protocol, (100, 1000), "requests",
                            sites.pool(protocol, proxy={"slow_ms": 1}), load,
                            Control("not slow", sites.pool(protocol)), cpu_mode=Mode.FAR)]


def tls() -> list[Row]:
    haproxy = Control("HAProxy", sites.haproxy(has_tls=True))
    large = loads.large_value(loads.redis_set, loads.redis_get)
    return [
        *rows("clients", *PIPELINE, sites.tls_listener, GETS, haproxy),
        *rows("large-value", *BYTES, sites.tls_listener, large, haproxy),
        *rows("connect", *CLIENTS, sites.tls_listener,
              loads.reconnect(loads.redis_set, loads.redis_get), haproxy),
        *rows("servers", *PIPELINE, sites.tls_servers, GETS, PLAIN_REDIS)]


A, B = "PoolRoute|a", "PoolRoute|b"
ROUTES: dict[str, dict[str, Any]] = {
    "prefix": {"type": "PrefixSelectorRoute", "policies": {"key:a": B}, "wildcard": A},
    "failover": {"type": "FailoverRoute", "children": [A, B]},
    "warm-up": {"type": "WarmUpRoute", "cold": A, "warm": B},
    "all-sync": {"type": "AllSyncRoute", "children": [A, B]},
    "outstanding-limit": {"type": "OutstandingLimitRoute", "target": A, "max_outstanding": 1000},
    "rate-limit": {"type": "RateLimitRoute", "target": A, "rates": {"gets_rate": 1e9}}}
REDIS_ROUTES = ("failover", "all-sync", "outstanding-limit")


def routes() -> list[Row]:
    found = [rows(name, *KEYS, sites.route("memcached", tree), MC_GET_MANY, PLAIN_MEMCACHED)
             for name, tree in ROUTES.items()]
    found += [rows(f"{name}-redis", *KEYS, sites.route("redis", ROUTES[name]), MGET, PLAIN_REDIS)
              for name in REDIS_ROUTES]
    return sum(found, [])


def racks() -> list[Row]:
    one, quorum = sites.racks("dc_one"), sites.racks("dc_quorum")
    return [*rows("get", *PIPELINE, one, GETS, PLAIN_REDIS),
            *rows("set", *PIPELINE, one, keyed(SETS), PLAIN_REDIS),
            *rows("mget", *KEYS, one, MGET, PLAIN_REDIS),
            *rows("quorum-get", *PIPELINE, quorum, GETS, PLAIN_REDIS)]


def cluster() -> list[Row]:
    ring = Control("a ring", REDIS)
    return [*rows("get", *KEYS, sites.cluster, GETS, ring),
            *rows("mget", (100, 1000), "keys", sites.cluster, MGET, ring),
            *rows("mset", (100, 1000), "keys", sites.cluster, keyed(loads.mset), ring)]


def users() -> list[Row]:
    """Each rule has a pool of its own, so that a release without it can run the other rows."""
    found = []
    for name, rule in {"": "", "confined-": "db=0", "rate-": "rate=10000000"}.items():
        site = sites.pool("redis", redis_users=sites.users(app=rule))
        for command, make in {"get": each(loads.redis_get), "set": SETS}.items():
            found += rows(name + command, *PIPELINE, site,
                          loads.logged_in(loads.redis_login("app"), make, SETS), PLAIN_REDIS,
                          keyed(make, SETS))
    site = sites.pool("memcached", sasl_users={"app": sites.PASSWORD_HASH})
    for command, make in {"get": each(loads.mc_get), "set": MC_SETS}.items():
        found += rows(f"memcached-{command}", *PIPELINE, site,
                      loads.logged_in(loads.mc_login("app"), make, MC_SETS), PLAIN_MEMCACHED,
                      keyed(make, MC_SETS))
    return found


def operators() -> list[Row]:
    asked = {"status": loads.ctl("status"), "status-json": loads.ctl("status", "--json"),
             "servers": loads.ctl("servers"), "trace": loads.ctl("trace", "p", "key"),
             "agent-page": loads.page("agent", "/status.json"),
             "agent-metrics": loads.page("agent", "/metrics"),
             "proxy-page": loads.page("proxy", "/status.json"),
             "proxy-metrics": loads.page("proxy", "/metrics")}
    pairs = {count: (sites.large_fleet(count), sites.large_nutcracker(count))
             for count in (100, 1000)}
    return [row for name, load in asked.items() for count, (ours, theirs) in pairs.items()
            for row in rows(name, (count,), "servers", ours, load,
                            Control("nutcracker's statistics", theirs), loads.page("nutcracker"))]


GROUPS = {group.__name__.replace("_", "-"): group()
          for group in (memcached, redis, sessions, replicas, caching, slow_log, tls, routes, racks,
                        cluster, users, operators)}
