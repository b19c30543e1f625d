"""What the system under test is told. Everything else has its default.

Each deviation from a default has its reason: a run takes minutes, an ordinary cluster has hours."""

CACHE, STORE = "cache", "store"  # the two pools: memcached; Redis with mode: storage
PORTS = {CACHE: 11211, STORE: 6379}
REPLICA_PORTS = (6380, 6381)  # with --replicas
REPLICA_PRIORITIES = (0, 10, 100)  # the copies of a server have different ones
HOSTS = 3
BOXES = 6        # of each kind
BOXES_AT_START = 3

# (option, value, reason)
POOL_OPTIONS = [
    ("lease_ms", "10000", "a silent host holds up each step for a lease: 60 s by default"),
    ("ejection", '{"backoff_ms": 5000, "backoff_max_ms": 15000}',
     "an ejected server stays out for 30 s, and longer each time, by default"),
    ("moving", '{"keys_per_s": 600}',
     "5000 by default: keys of this test would have moved before a fault could meet them"),
]
AGENT_OPTIONS = [
    ("session_timeout_ms", 5000, "a dead coordinator is replaced after 10 s by default"),
    ("deregister_after_ms", 20000, "never by default: a host that is gone waits for an operator. The"
     " leases of its proxies make it more than a minute here, too"),
]
# The judge must be able to tell a failed read from a miss.
OWN_OPTIONS = {CACHE: {"on_error": "error"},
               STORE: {"protocol": "redis", "mode": "storage", "hash_tag": '"{}"'}}
# With --replicas. A plain read of a primary that is cut off may be stale, which the judge forbids.
REPLICA_OPTIONS = {"reads": "confirmed"}
# With --evicting. The keys need about twice the memory of three servers.
EVICTING_SERVER = ["--appendonly", "no", "--maxmemory", "3mb", "--maxmemory-policy", "allkeys-lru"]
EVICTING_OPTIONS = {"protocol": "redis", "mode": "cache"}
EVICTING_KEYS = 30000
# What the clients of features.py need, besides that hash tag.
KEPT_DATABASE, FLUSHED_DATABASE = 2, 3
FEATURE_OPTIONS = {
    CACHE: {"allow_flush": "true"},
    STORE: {"allow_flush": "true",
            f"databases.{KEPT_DATABASE}": '{"prefix": "kept:"}',
            f"databases.{FLUSHED_DATABASE}": '{"prefix": "flushed:"}'}}
# With --single. The usual load is in database 0, and the clients of features.py use these in turn.
SINGLE_OPTIONS = {"distribution": "single"}
SINGLE_DATABASES = (1, 4)
# With --caching. Only keys with the first prefix are in the local cache. No entry ends by its age.
LOCAL_PREFIX, TRACKED_PREFIX = "feature:local:", "feature:tracked:"
CACHING_OPTIONS = {"local_cache": f'{{"max_age_ms": 3600000, "prefixes": ["{LOCAL_PREFIX}"]}}',
                   "reads": "primary"}  # confirmed reads never use the local cache
STATS_PORT = 22222
# 64 MiB by default: the large keys of this test shall move in pieces. Older programs cannot do that.
VALUE_MAX = 1 << 20

# Names in the ring. A server's name says nothing about its box, and is used again.
SERVER_NAMES = """alder ash aspen beech birch cedar cherry elder elm fir hazel hickory holly juniper
larch lime linden maple oak olive pine plane poplar rowan spruce sycamore walnut willow yew""".split()
