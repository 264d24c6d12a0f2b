import { Hono } from "hono";
import type { HutchClient } from "hutch/client";
import type { Env } from "./session.ts";

/** An order leaves its items in the cart with the amount 0. */
export function itemsOf(cart: Record<string, number> = {}) {
  return Object.fromEntries(Object.entries(cart).filter(([, amount]) => amount >= 1));
}

export function cart(hutch: HutchClient) {
  const carts = () => hutch.bucket<Record<string, number>>("carts");
  return new Hono<Env>()
    .get("/", async (c) => c.json(itemsOf(await carts().get(c.var.id, { touch: true }))))
    .post("/:item{[a-z]+}", async (c) => {
      await carts().patch(c.var.id, { increment: { [c.req.param("item")]: 1 } }, { ttl: "7d" });
      return c.body(null, 204);
    })
    .delete("/", async (c) => {
      await carts().delete(c.var.id);
      return c.body(null, 204);
    });
}
