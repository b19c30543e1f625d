// ioredis.js PACKAGE HOST PORT: the steps of test_redis_clients.py.
'use strict';
const [, , pkg, host, port] = process.argv;
const { Redis } = require(`${process.env.NODE_CLIENTS}/node_modules/${pkg}`);

async function main() {
  const c = new Redis(Number(port), host, { retryStrategy: null });
  const other = c.duplicate();
  console.log('transaction', ...(await c.multi().incr('a').incrby('b', 2).exec()).map((r) => r[1]));
  let tries = 0;
  let seen;
  do {
    await c.watch('a');
    seen = Number(await c.get('a'));
    if (++tries === 1) await other.set('a', 10);
  } while (!(await c.multi().set('a', seen + 1).exec()));
  console.log('watch', tries, await c.get('a'));
  console.log('scan', new Set((await c.scanStream({ match: '*:item' }).toArray()).flat()).size);
  console.log('pop', ...(await c.blpop('high', 'low', 30)));
  await c.on('message', (_, text) => console.log('message', text)).subscribe('news');
}
main();
