import { createMiddleware } from "hono/factory";
import type { HutchClient } from "hutch/client";

const KEPT_MS = 10 * 60_000;

export function openingHours(hutch: HutchClient) {
  let last = { isClosed: false, atMs: 0 };
  return createMiddleware(async (c, next) => {
    const flags = hutch.bucket<boolean>("flags", { maxStalenessMs: 1000 });
    try {
      last = { isClosed: !!(await flags.get("closed", { timeoutMs: 500 })), atMs: Date.now() };
    } catch (error) {
      console.log(`The flag cannot be read: ${error}`);
    }
    if (!last.isClosed || Date.now() - last.atMs > KEPT_MS) return next();
    return c.text("The shop is closed for a moment.", 503);
  });
}
