// What an application does with redlock: single locks, and one lock for keys of one hash tag.
'use strict';
const assert = require('assert');
const Redis = require(`${process.env.NODE_CLIENTS}/node_modules/ioredis`);
const Redlock = require(`${process.env.NODE_CLIENTS}/node_modules/redlock`);

async function main() {
  const redis = new Redis(process.env.REDIS_URL);
  const redlock = new Redlock([redis], { retryCount: 0 });
  const names = Array.from({ length: 20 }, (_, n) => `lock:${n}`);
  for (const name of [...names, ['{order}:a', '{order}:b']]) {
    const lock = await redlock.lock(name, 600000);
    await assert.rejects(redlock.lock(name, 600000), /attempts/);
    await (await lock.extend(900000)).unlock();
    await (await redlock.lock(name, 600000)).unlock();
  }
  assert.equal(await redis.dbsize(), Number(process.env.BALLAST ?? 0));
  await redis.quit();
  console.log('ok');
}
main().catch((e) => { console.error(e); process.exit(1); });
