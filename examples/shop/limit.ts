import { getConnInfo } from "@hono/node-server/conninfo";
import { createMiddleware } from "hono/factory";
import type { HutchClient } from "hutch/client";

export function limit(hutch: HutchClient, requestsMax: number) {
  return createMiddleware(async (c, next) => {
    const address = getConnInfo(c).remote.address ?? "unknown";
    const count = await hutch
      .bucket<number>("limits")
      .patch(address, { increment: 1 }, { timeoutMs: 500 })
      .catch((error: Error) => console.log(`The rate limit is off: ${error.message}`));
    if ((count ?? 0) <= requestsMax) return next();
    return c.text("Too many requests. Try again in a minute.", 429, { "Retry-After": "60" });
  });
}
