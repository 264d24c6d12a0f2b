import { Hono } from "hono";
import type { HutchClient } from "hutch/client";
import type { Env } from "./session.ts";

export function cart(hutch: HutchClient) {
  const carts = () => hutch.bucket<Record<string, number>>("carts");
  return new Hono<Env>()
    .get("/", async (c) => c.json((await carts().get(c.var.id, { touch: true })) ?? {}))
    .post("/:item{[a-z]+}", async (c) => {
      await carts().patch(c.var.id, { increment: { [c.req.param("item")]: 1 } }, { ttl: "7d" });
      return c.body(null, 204);
    })
    .delete("/", async (c) => {
      await carts().delete(c.var.id);
      return c.body(null, 204);
    });
}
