"""redis_py.py HOST PORT: the steps of test_redis_clients.py."""

import sys

import redis

c = redis.Redis(sys.argv[1], int(sys.argv[2]), decode_responses=True)
print("transaction", *c.pipeline().incr("a").incrby("b", 2).execute())
seen = []


def add_one(pipe):
    seen.append(int(pipe.get("a")))
    if len(seen) == 1:
        c.set("a", 10)
    pipe.multi()
    pipe.set("a", seen[-1] + 1)


c.transaction(add_one, "a")
print("watch", len(seen), c.get("a"))
print("scan", len(set(c.scan_iter("*:item"))), flush=True)
print("pop", *c.blpop(["high", "low"], 30))
subscriber = c.pubsub(ignore_subscribe_messages=True)
subscriber.subscribe("news")
for message in subscriber.listen():
    print("message", message["data"], flush=True)
