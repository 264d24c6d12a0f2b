import { createMiddleware } from "hono/factory";
import type { HutchClient } from "hutch/client";

export function openingHours(hutch: HutchClient) {
  const flags = hutch.bucket<boolean>("flags", { maxStalenessMs: 1000 });
  return createMiddleware(async (c, next) => {
    if (!(await flags.get("closed"))) return next();
    return c.text("The shop is closed for a moment.", 503);
  });
}
