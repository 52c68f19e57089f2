// A web server with express-rate-limit and express-session in Redis, both with
// their default settings.
"use strict";
const assert = require("node:assert/strict");
const {once} = require("node:events");
// It has an entry only for `import`, which does not search NODE_PATH.
const {RedisStore: SessionStore} =
    require(`${process.env.NODE_PATH}/connect-redis/dist/connect-redis.js`);
const express = require("express");
const {rateLimit} = require("express-rate-limit");
const session = require("express-session");
const {RedisStore: LimitStore} = require("rate-limit-redis");
const {createClient} = require("redis");

async function main() {
  const client = await createClient({url: process.env.REDIS_URL}).connect();
  const store = new LimitStore({sendCommand: (...words) => client.sendCommand(words)});
  const app = express();
  app.get("/login", rateLimit({store}), (_, response) => response.end());
  app.get("/visit",
          session({store: new SessionStore({client}), secret: "test", resave: false,
                   saveUninitialized: false}),
          (request, response) => {
            request.session.visits = (request.session.visits ?? 0) + 1;
            response.json(request.session.visits);
          });
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${server.address().port}`;

  const logins = await Promise.all(Array.from({length: 50}, () => fetch(`${url}/login`)));
  const count = (status) => logins.filter((reply) => reply.status === status).length;
  assert.deepEqual([count(200), count(429)], [5, 45]);
  assert.equal((await store.get("127.0.0.1")).totalHits, 50);

  const first = await fetch(`${url}/visit`);
  assert.equal(await first.json(), 1);
  const headers = {cookie: first.headers.get("set-cookie").split(";")[0]};
  assert.equal(await (await fetch(`${url}/visit`, {headers})).json(), 2);

  server.close();
  server.closeAllConnections();
  await client.quit();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
