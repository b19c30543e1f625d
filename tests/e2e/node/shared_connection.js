// shared_connection.js PORT STALLED HEALTHY: ioredis reads a key of a primary that stalls, and then
// one of a healthy primary. It prints the replies in the order of their arrival.
'use strict';
const Redis = require(`${process.env.NODE_CLIENTS}/node_modules/ioredis`);

const [port, stalled, healthy] = process.argv.slice(2);
const options = { port: Number(port), enableReadyCheck: false };
const shared = new Redis(options);
const other = new Redis(options);
const read = async (name, client, key) => console.log(name, await client.get(key));

Promise.all([
  read('stalled', shared, stalled),
  read('behind', shared, healthy),
  read('apart', other, healthy),
]).then(() => process.exit(0));
