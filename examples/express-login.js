/**
 * Express with a login that is kept in Redis, or in what speaks like it:
 *
 *   npx -y bun@1.5.0 run setup                     # installs the packages below
 *   export REDIS_URL=redis://127.0.0.1:6379        # a node with --redis-port 6379
 *   node examples/express-login.js
 */

import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import { createClient } from "redis";

const client = createClient({ url: process.env.REDIS_URL });
client.on("error", (error) => console.error(`redis: ${error.message}`));
await client.connect();

const app = express();
app.use(
  session({
    store: new RedisStore({ client }),
    secret: process.env.SESSION_SECRET ?? "only for a sample",
    resave: false,
    saveUninitialized: false,
  }),
);
app.post("/login/:name", (request, response) => {
  request.session.name = request.params.name;
  response.send("Welcome\n");
});
app.get("/", (request, response) => {
  response.send(`Hello ${request.session.name ?? "stranger"}\n`);
});
app.listen(process.env.PORT ?? 3000);
