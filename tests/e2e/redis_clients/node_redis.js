// node_redis.js PACKAGE HOST PORT: the steps of test_redis_clients.py.
'use strict';
const [, , pkg, host, port] = process.argv;
const { createClient, WatchError } = require(`${process.env.NODE_CLIENTS}/node_modules/${pkg}`);

async function main() {
  const c = await createClient({ socket: { host, port: Number(port), reconnectStrategy: false } }).connect();
  const other = await c.duplicate().connect();
  console.log('transaction', ...(await c.multi().incr('a').incrBy('b', 2).exec()));
  let tries = 0;
  for (let done = false; !done;) {
    await c.watch('a');
    const seen = Number(await c.get('a'));
    if (++tries === 1) await other.set('a', '10');
    done = await c.multi().set('a', `${seen + 1}`).exec().catch((e) => {
      if (!(e instanceof WatchError)) throw e;
    });
  }
  console.log('watch', tries, await c.get('a'));
  const keys = [];
  for await (const found of c.scanIterator({ MATCH: '*:item' })) keys.push(found);
  console.log('scan', new Set(keys.flat()).size);
  const { key, element } = await c.blPop(['high', 'low'], 30);
  console.log('pop', key, element);
  await c.subscribe('news', (text) => console.log('message', text));
}
main();
