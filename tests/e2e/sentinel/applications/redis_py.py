"""redis_py.py PORT...: counts at the master, and reads the count at a replica."""

import sys
import time

import redis
import redis.sentinel

sentinel = redis.sentinel.Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]],
                                   min_other_sentinels=2, socket_timeout=5)
master, replica = sentinel.master_for("mymaster"), sentinel.slave_for("mymaster")
for _ in range(6000):
    try:
        master.incr("count")
        print("read", replica.get("count").decode(), flush=True)
    except redis.ConnectionError as error:
        print("error", error, flush=True)
    time.sleep(0.05)
