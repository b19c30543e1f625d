// Two Bottleneck limiters share one limit. Their id has a hash tag, as for a Redis Cluster.
'use strict';
const assert = require('assert');
const Redis = require(`${process.env.NODE_CLIENTS}/node_modules/ioredis`);
const Bottleneck = require(`${process.env.NODE_CLIENTS}/node_modules/bottleneck`);

async function main() {
  const limiters = [0, 1].map(() => new Bottleneck({
    id: '{api}', maxConcurrent: 2,
    connection: new Bottleneck.IORedisConnection({ client: new Redis(process.env.REDIS_URL) }),
  }));
  for (const limiter of limiters) {
    limiter.on('error', (e) => { console.error(e); process.exit(1); });
    await limiter.ready();
  }
  let running = 0;
  const job = async (n) => {
    assert.ok(++running <= 2);
    await new Promise((resolve) => setTimeout(resolve, 5));
    running--;
    return n;
  };
  const numbers = Array.from({ length: 40 }, (_, n) => n);
  assert.deepEqual(await Promise.all(numbers.map((n) => limiters[n % 2].schedule(job, n))), numbers);
  console.log('ok');
  process.exit(0);
}
main().catch((e) => { console.error(e); process.exit(1); });
