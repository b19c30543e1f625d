// ioredis_detector.js PACKAGE PORT...: prints the events of an idle client with a failover detector.
const [name, ...ports] = process.argv.slice(2);
const Redis = require(`${process.env.NODE_CLIENTS}/node_modules/${name}`);
const sentinels = ports.map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const client = new Redis({ sentinels, name: "mymaster", failoverDetector: true });
for (const event of ["failoverSubscribed", "connecting", "ready", "end", "error"]) {
  client.on(event, () => console.log(`event ${event}`));
}
