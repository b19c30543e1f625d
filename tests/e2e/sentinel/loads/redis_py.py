"""redis-py, for ../sentinel_load.py."""

import os
import time

import redis
import redis.sentinel

addresses = [("127.0.0.1", int(port)) for port in os.environ["SENTINEL_PORTS"].split()]
sentinel = redis.sentinel.Sentinel(addresses,
                                   sentinel_kwargs={"socket_timeout": 0.5, "retry": None})
master = sentinel.master_for("mymaster", socket_timeout=5)
for number in range(100000):
    try:
        master.rpush("redis-py", number)
        print("ok", number, time.time(), flush=True)
    except redis.RedisError as error:
        print("error", number, time.time(), repr(error), flush=True)
    time.sleep(0.01)
