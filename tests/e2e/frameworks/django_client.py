"""What an application does with Django's cache over django-redis."""

import os

import django
import redis
from django.conf import settings

settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache",
                                       "LOCATION": os.environ["REDIS_URL"]}})
django.setup()
from django.core.cache import cache  # noqa: E402  pylint: disable=wrong-import-position

names = [f"k{i}" for i in range(50)]
cache.set_many({name: name * 2 for name in names}, 60)
assert cache.get_many(names) == {name: name * 2 for name in names}
assert cache.delete_many(names[:10]) == 10 and names[10] in cache and names[0] not in cache
assert cache.add("n", 1) and not cache.add("n", 1) and cache.incr("n") == 2 and cache.touch("n", 100)
assert cache.get_or_set("m", lambda: 7) == 7 and 90 < cache.ttl("n") <= 100
scanned = cache.iter_keys("k*")
if "KEYS_MOVE" in os.environ:  # SCAN may return a key twice, and does so meanwhile
    scanned = set(scanned)
assert sorted(scanned) == sorted(cache.keys("k*")) == sorted(names[10:])
with cache.lock("lock", timeout=5):
    assert not cache.lock("lock").acquire(blocking=False)
assert cache.delete_pattern("k*") == 40 and cache.get("n") == 2

# Django 4 has a backend of its own, Debian's Django 3 not yet. These are its calls.
own = redis.Redis.from_url(os.environ["REDIS_URL"])
values = {f":1:{i}:own": b"%d" % i for i in range(50)}
set_many = own.pipeline().mset(values)
for key in values:
    set_many.expire(key, 60)
assert all(set_many.execute()) and own.mget(values) == list(values.values())
assert not own.set(key, 0, ex=60, nx=True) and own.exists(key) and own.incr(key, 1) == 50 and own.persist(key)
assert own.delete(*values) == 50

if "KEYS_MOVE" not in os.environ:  # FLUSHDB is refused meanwhile
    cache.clear()
    assert cache.get("n") is None
print("ok")
