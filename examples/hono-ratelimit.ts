/**
 * An API that answers everybody ten times a minute, as it is written for Upstash:
 *
 *   bun run setup    # installs the packages below
 *   export UPSTASH_REDIS_REST_URL=http://127.0.0.1:7001/redis/app UPSTASH_REDIS_REST_TOKEN=local
 *   bun examples/hono-ratelimit.ts
 */

import { Ratelimit } from "@upstash/ratelimit";
import { Redis } from "@upstash/redis";
import { Hono } from "hono";

const ratelimit = new Ratelimit({
  redis: Redis.fromEnv(),
  limiter: Ratelimit.tokenBucket(10, "1 m", 10),
});
const app = new Hono();

app.get("/", async (c) => {
  const { success } = await ratelimit.limit(c.req.header("X-User") ?? "anybody");
  return success ? c.text("Hello\n") : c.text("Not so fast\n", 429);
});

// Bun serves it, on `PORT` or 3000.
export default app;
