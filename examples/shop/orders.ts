import { Hono } from "hono";
import type { HutchClient } from "hutch/client";
import { itemsOf } from "./cart.ts";
import type { Env } from "./session.ts";

type Order = { at: number; items: Record<string, number> };

export function orders(hutch: HutchClient) {
  const history = () => hutch.bucket<Order>("orders:grouped");
  return new Hono<Env>()
    .post("/", async (c) => {
      const carts = hutch.bucket<Order["items"]>("carts");
      const items = itemsOf(await carts.get(c.var.id));
      const ordered = Object.entries(items);
      if (ordered.length === 0) return c.text("The cart is empty.", 409);
      await history().add({ at: Date.now(), items }, { prefix: `${c.var.id}/` });
      const increment = Object.fromEntries(ordered.map(([item, amount]) => [item, -amount]));
      await carts.patch(c.var.id, { increment });
      return c.body(null, 204);
    })
    .get("/", async (c) => {
      const newest = history().entries({ prefix: `${c.var.id}/`, isReverse: true, take: 20 });
      const found: Order[] = [];
      for await (const { entry } of newest) {
        if (entry.kind !== "value") throw new Error(`Cannot read an order: ${entry.kind}`);
        found.push(entry.value);
      }
      return c.json(found);
    });
}
