// node_redis_reads.js PACKAGE URL KEY...: node-redis with clientSideCache reads these counters
// until its input ends, while another connection raises them. It prints how many reads it has made,
// and the keys that stay old in its cache.
'use strict';
const { setTimeout: sleep } = require('timers/promises');
const [, , pkg, url, ...KEYS] = process.argv;
const { createClient } = require(`${process.env.NODE_CLIENTS}/node_modules/${pkg}`);

// It never connects again, because that would empty the cache.
function connect(options) {
  return createClient({ url, RESP: 3, socket: { reconnectStrategy: false, connectTimeout: 60000 }, ...options })
    .on('error', (e) => { console.error(e); process.exit(1); })
    .connect();
}

async function main() {
  const reader = await connect({ clientSideCache: { ttl: 0, maxEntries: 0 } });
  const writer = await connect({});
  let goesOn = true, reads = 0, old = [];
  process.stdin.on('end', () => { goesOn = false; }).resume();
  console.log('up');
  while (goesOn && old.length === 0) {
    const wanted = await Promise.all(KEYS.map((key) => writer.incr(key)));
    for (const end = Date.now() + 10000; Date.now() < end; await sleep(1)) {
      const got = await Promise.all(KEYS.map((key) => reader.get(key)));
      reads += KEYS.length;
      old = KEYS.filter((_, i) => Number(got[i]) !== wanted[i]);
      if (old.length === 0) break;
    }
  }
  console.log(JSON.stringify({ reads, old }));
  process.exit(0);
}

main().catch((e) => { console.error(e); process.exit(1); });
