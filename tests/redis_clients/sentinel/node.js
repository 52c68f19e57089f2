// ioredis or node-redis in Sentinel mode; see ../counters.sh.
//
//   node.js ioredis|node_redis|node_redis_resp3
const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const { SENTINELS, CA, TOKEN: password, KEY } = process.env;
const sentinels = SENTINELS.split(",").map((address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port) };
});
const tls = CA && { ca: fs.readFileSync(CA) };
const name = "mymaster";

async function connect(library) {
  if (library === "ioredis") {
    const Redis = require("ioredis");
    const secure = tls && { tls, sentinelTLS: tls, enableTLSForSentinelMode: true };
    return new Redis({ sentinels, name, password, ...secure }).on("error", console.error);
  }
  const socket = tls && { tls: true, ...tls };
  const client = require("redis").createSentinel({
    name,
    sentinelRootNodes: sentinels,
    RESP: library === "node_redis_resp3" ? 3 : undefined,
    nodeClientOptions: { socket, password },
    sentinelClientOptions: { socket },
  });
  await client.on("error", console.error).connect();
  return client;
}

connect(process.argv[2]).then(async (client) => {
  while (true) {
    await client.incr(KEY).then(console.log, console.error);
    await sleep(5);
  }
});
