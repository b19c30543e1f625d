"""What Django Channels does with its two Redis layers: messages to one channel, and to a group."""

import asyncio
import os

from channels_redis.core import RedisChannelLayer
from channels_redis.pubsub import RedisPubSubChannelLayer
from redis import ResponseError


async def wait_subscribed(sender, layer):
    """The layer does not wait for SUBSCRIBE. When a probe arrives, it has subscribed.

    Redis keeps no order between two connections either: a subscription counts from its reply. The
    proxy replies only when all servers have it, so no later message may be missing."""
    probe = await layer.new_channel()
    heard = asyncio.ensure_future(layer.receive(probe))
    while not heard.done():
        await sender.send(probe, {"type": "probe"})
        await asyncio.wait([heard], timeout=0.2)


async def use(kind, url):
    """Eight processes have one channel each."""
    sender, *layers = (kind(hosts=[url]) for _ in range(9))
    names = [await layer.new_channel() for layer in layers]
    for layer, name in zip(layers, names):
        await layer.group_add("room", name)
        if kind is RedisPubSubChannelLayer:
            await wait_subscribed(sender, layer)
        await sender.send(name, {"type": "to.one", "name": name})
        assert (await layer.receive(name))["name"] == name
    await sender.group_send("room", {"type": "to.all"})
    for layer, name in zip(layers, names):
        assert await layer.receive(name) == {"type": "to.all"}
        await layer.group_discard("room", name)


async def main():
    url = os.environ["REDIS_URL"]
    await use(RedisPubSubChannelLayer, url)
    try:
        await use(RedisChannelLayer, url[:-1] + "1")  # database 1 is a pool of one server
    except ResponseError as e:
        # While keys move, no server has all that a script without keys may use.
        if "KEYS_MOVE" not in os.environ or "'eval' without keys" not in str(e):
            raise
    print("ok", flush=True)
    os._exit(0)  # the layers have no way to end their tasks


asyncio.run(main())
