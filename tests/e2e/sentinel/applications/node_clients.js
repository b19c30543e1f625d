// node_clients.js PACKAGE PORT...: counts at the master, and reads the count at a replica.
const { setTimeout: sleep } = require("node:timers/promises");

const [name, ...ports] = process.argv.slice(2);
const library = require(`${process.env.NODE_CLIENTS}/node_modules/${name}`);
const sentinels = ports.map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const report = (error) => console.log("error", error.message);

async function connect() {
  if (name.startsWith("ioredis")) {
    // Version 5's detector ends the client for good if +switch-master comes while it asks a Sentinel:
    // see test_ioredis_detector.py.
    const failoverDetector = name !== "ioredis5";
    return ["master", "slave"].map((role) =>
      new library({ sentinels, name: "mymaster", role, failoverDetector }).on("error", report));
  }
  const client = library.createSentinel({ name: "mymaster", sentinelRootNodes: sentinels, replicaPoolSize: 1 });
  await client.on("error", report).connect();
  return [client, client];
}

(async () => {
  const [master, replica] = await connect();
  for (let i = 0; i < 6000; i++) {
    try {
      await master.incr("count");
      console.log("read", await replica.get("count"));
    } catch (error) {
      report(error);
    }
    await sleep(50);
  }
})();
