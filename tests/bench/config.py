"""Configuration files of the proxies that are compared."""

import json

RING_HASH = "murmur"  # spreads lg's numbered keys evenly, whatever the ring
HEAVY = 100000  # beside it, a server of weight 1 gets not one point of the ring
FAILOVER = {"type": "FailoverRoute", "children": ["PoolRoute|bench", "PoolRoute|gutter"]}
WARM_UP = {"type": "WarmUpRoute", "cold": FAILOVER, "warm": "PoolRoute|gutter"}


def tree(reads, prefix):
    """Four levels: by the key's prefix, by the command, `reads`, and a pool. Of lg's keys, the
    prefix "0000" has all, and "0000200000001" a tenth, which go to other connections."""
    def by_command(route):
        writes = {"type": "AllSyncRoute", "children": FAILOVER["children"]}
        return {"type": "OperationSelectorRoute", "default_policy": route,
                "operation_policies": {"set": writes}}

    others = {**FAILOVER, "children": FAILOVER["children"][::-1]}
    return {"type": "PrefixSelectorRoute", "wildcard": by_command(others),
            "policies": {"session:": "PoolRoute|gutter", "user:": "PoolRoute|gutter",
                         prefix: by_command(reads)}}


def server_lines(ports):
    return [f"127.0.0.1:{p}:1 server{i}" for i, p in enumerate(ports)]


def ring_lines(ports, names):
    """A ring of `names` servers and as many points as belong to it, of which len(ports) own all:
    what a large ring costs, and not what many connections cost."""
    return [f"127.0.0.1:{ports[i % len(ports)]}:{HEAVY if i < len(ports) else 1} server{i}"
            for i in range(names)]


def spread_lines(ports, names):
    """A ring of `names` servers that share len(ports) ports, each with a connection of its own."""
    return [f"127.0.0.1:{ports[i % len(ports)]}:1 server{i}" for i in range(names)]


def nutcracker(port, proto, servers):
    """What both nutcracker and twinring read."""
    lines = ["bench:", f"  listen: 127.0.0.1:{port}", "  hash: fnv1a_64",
             "  distribution: ketama", f"  redis: {str(proto == 'redis').lower()}", "  servers:"]
    return "\n".join(lines + [f"   - {s}" for s in servers]) + "\n"


def pool(proto, servers, **options):
    return {"protocol": proto, "distribution": "ketama", "hash": RING_HASH, "servers": servers,
            **options}


def cluster_pool(ports):
    """A Redis Cluster, with the first server as its seed."""
    return {"protocol": "redis", "distribution": "redis_cluster",
            "servers": [f"127.0.0.1:{ports[0]}:1"]}


def native(port, pools, proxy, **more):
    """twinring's own form; JSON is YAML. The listener leads to pool "bench" unless `more` has
    another."""
    return json.dumps({"proxy": {"threads": 1, **proxy}, "pools": pools,
                       "listeners": [{"listen": f"127.0.0.1:{port}", "pool": "bench"}], **more})


def deep_pools(proto, servers, depth=8):
    """A pool that fails over to another, which fails over to another..."""
    pools = {}
    for i in range(depth):
        name = "bench" if i == 0 else f"bench{i}"
        more = {"failover": f"pool:bench{i + 1}"} if i + 1 < depth else {}
        pools[name] = pool(proto, servers, **more)
    return pools


def wikimedia(ports):
    """mcrouter's file for two regions, each with a gutter; all pools have the same servers."""
    def with_gutter(region):
        return {"type": "FailoverWithExptimeRoute", "normal": f"PoolRoute|{region}", "failover_exptime": 600,
                "failover": f"PoolRoute|{region}-gutter", "failover_errors": ["tko"]}

    pools, routes = {}, {}
    for region in ("eqiad", "codfw"):
        pools[region] = pools[f"{region}-gutter"] = {"servers": [f"127.0.0.1:{p}" for p in ports]}
        write = {"type": "AllSyncRoute", "children": [with_gutter(region)]}
        routes[f"/{region}/mw/"] = with_gutter(region)
        routes[f"/{region}/mw-wan/"] = {"type": "OperationSelectorRoute", "default_policy": with_gutter("eqiad"),
                                        "operation_policies": {"set": write, "delete": write}}
    return json.dumps({"pools": pools, "routes": routes})
