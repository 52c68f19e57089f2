// redlock: a program holds two locks for longer than their lease, beside a rival at another
// gateway. The second has two resources, which need one tag. $SENTINELS has the gateways.
"use strict";
const assert = require("node:assert/strict");
const Redis = require("ioredis");
const Redlock = require("redlock");

const LEASE_MS = 5000;
const RESOURCES = ["report", ["{order}head", "{order}lines"]];

async function main() {
  const clients = process.env.SENTINELS.split(",").map((address) => new Redis(`redis://${address}`));
  const [holder, rival] = clients.map((client) => new Redlock([client], {retryCount: 1}));
  const locks = await Promise.all(RESOURCES.map((resource) => holder.lock(resource, LEASE_MS)));
  for (const end = Date.now() + 1.5 * LEASE_MS; Date.now() < end;) {
    for (const lock of locks) {
      await assert.rejects(rival.lock(lock.resource, LEASE_MS), Redlock.LockError);
      await lock.extend(LEASE_MS);
    }
  }
  for (const lock of locks) {
    await lock.unlock();
    await rival.lock(lock.resource, LEASE_MS);
  }
  await Promise.all(clients.map((client) => client.quit()));
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
