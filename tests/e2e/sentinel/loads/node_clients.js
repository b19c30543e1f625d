// node_clients.js NAME PACKAGE: ioredis or node-redis, for ../sentinel_load.py.
const { setTimeout: sleep } = require("node:timers/promises");

const [name, from] = process.argv.slice(2);
const library = require(`${process.env.NODE_CLIENTS}/node_modules/${from}`);
const sentinels = process.env.SENTINEL_PORTS.split(" ").map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const note = (error) => console.error("event:", error.message);

async function connect() {
  if (name === "ioredis") {
    const client = new library({
      sentinels, name: "mymaster", failoverDetector: true, connectTimeout: 500, sentinelCommandTimeout: 500,
    }).on("error", note).on("end", () => console.error("event: the client has ended"));
    return (number) => client.rpush(name, number);
  }
  const client = library.createSentinel({
    name: "mymaster",
    sentinelRootNodes: sentinels,
    scanInterval: 2000, // it listens to one Sentinel only, which may be on the dead host
    sentinelClientOptions: { socket: { connectTimeout: 500 } },
  });
  await client.on("error", note).connect();
  return (number) => client.rPush(name, String(number));
}

(async () => {
  const write = await connect();
  for (let number = 0; number < 100000; number++) {
    try {
      await write(number);
      console.log("ok", number, Date.now() / 1000);
    } catch (error) {
      console.log("error", number, Date.now() / 1000, error.message);
    }
    await sleep(10);
  }
})();
