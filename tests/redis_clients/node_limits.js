// rate-limiter-flexible and redlock over ioredis, in database 1.
"use strict";
const assert = require("node:assert/strict");
const Redis = require("ioredis");
const {RateLimiterRedis} = require("rate-limiter-flexible");
const Redlock = require("redlock");

async function limit(clients) {
  const results = await Promise.allSettled(clients.map(
      (storeClient) => new RateLimiterRedis({storeClient, points: 7, duration: 600}).consume("user")));
  const refused = results.filter((result) => result.status === "rejected");
  assert.equal(refused.length, clients.length - 7);
  assert.ok(refused.every(({reason}) => reason.msBeforeNext > 0));
  const limiter = new RateLimiterRedis({storeClient: clients[0], points: 7, duration: 600});
  assert.equal((await limiter.get("user")).consumedPoints, clients.length);
}

async function countUnderLock(client) {
  const redlock = new Redlock([client], {retryCount: -1, retryDelay: 5, retryJitter: 5});
  const lock = await redlock.lock("lock", 60000);
  const number = Number(await client.get("locked"));
  await lock.extend(60000);
  await client.set("locked", number + 1);
  await lock.unlock();
}

async function main() {
  const clients = Array.from({length: 20}, () => new Redis(`${process.env.REDIS_URL}/1`));
  await limit(clients);
  await Promise.all(clients.map(countUnderLock));
  assert.equal(await clients[0].get("locked"), "20");
  await Promise.all(clients.map((client) => client.quit()));
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
