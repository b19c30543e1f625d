// node_redis_cache.js PACKAGE URL OTHER_URL: node-redis with clientSideCache sees every change, by
// itself, by another client of its proxy, and by a client of another proxy.
'use strict';
const assert = require('assert');
const { setTimeout: sleep } = require('timers/promises');
const { isDeepStrictEqual } = require('util');
const [, , pkg, url, otherUrl] = process.argv;
const { createClient } = require(`${process.env.NODE_CLIENTS}/node_modules/${pkg}`);

const KEYS = Array.from({ length: 30 }, (_, i) => `key${i}`);
const each = (act) => Promise.all(KEYS.map((key) => act(key)));
const all = (value) => KEYS.map(() => value);

// It never connects again, because that would empty the cache.
function connect(options) {
  return createClient({ RESP: 3, socket: { reconnectStrategy: false, connectTimeout: 60000 }, ...options })
    .on('error', (e) => { console.error(e); process.exit(1); })
    .connect();
}

async function main() {
  const reader = await connect({ url, clientSideCache: { ttl: 0, maxEntries: 0 } });
  const writers = [reader, await connect({ url }), await connect({ url: otherUrl })];
  const stats = () => reader.clientSideCache.stats();

  // Waits until read() gives the wanted values from the client's cache alone.
  async function cached(read, wanted) {
    for (const end = Date.now() + 30000; ; await sleep(5)) {
      const before = stats();
      const got = await read();
      const onlyHits = stats().hitCount > before.hitCount && stats().missCount === before.missCount;
      if (onlyHits && isDeepStrictEqual(got, wanted)) return;
      assert.ok(Date.now() < end, `${read}: ${JSON.stringify({ got, wanted, onlyHits })}`);
    }
  }
  async function stringsAre(value) {
    await cached(() => each((key) => reader.get(key)), all(value));
    await cached(() => reader.mGet(KEYS), all(value));
  }

  await stringsAre(null);
  for (const writer of writers) {
    for (const [change, value] of [
      [() => each((key) => writer.set(key, '1')), '1'],
      [() => each((key) => writer.multi().incr(key).incr(key).exec()), '3'],
      [() => each((key) => writer.eval("return redis.call('INCR', KEYS[1])", { keys: [key] })), '4'],
      [() => writer.del(KEYS), null],
      [() => writer.mSet(KEYS.map((key) => [key, '5'])), '5'],
      [() => each((key) => writer.pExpire(key, 100)), null],
    ]) {
      await change();
      await stringsAre(value);
    }
    // Each change comes right behind a read that the client's cache cannot answer.
    for (let round = 0; round < 20; round++) {
      await each(async (key) => {
        await reader.del(key);
        await reader.ping();
        await Promise.all([reader.get(key), writer.set(key, `round ${round}`)]);
      });
      await stringsAre(`round ${round}`);
    }
    if (!process.env.KEYS_MOVE) { // FLUSHDB is refused meanwhile
      await writer.flushDb();
      await stringsAre(null);
    }
    for (const field of ['a', 'b']) {
      await each((key) => writer.hSet(`hash:${key}`, { field }));
      await cached(() => each(async (key) => (await reader.hGetAll(`hash:${key}`)).field), all(field));
    }
  }
  await Promise.all(writers.map((client) => client.close()));
  console.log('ok');
}

main().catch((e) => { console.error(e); process.exit(1); });
