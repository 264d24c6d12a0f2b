import { Hono } from "hono";
import { type HutchClient, RequestError } from "hutch/client";
import type { Env } from "./session.ts";

export function name(hutch: HutchClient) {
  return new Hono<Env>()
    .get("/", (c) => c.text(c.var.session.name ?? "guest"))
    .put("/", async (c) => {
      const wanted = (await c.req.text()).toLowerCase();
      if (!/^[a-z]{1,20}$/.test(wanted)) return c.text("A name has 1 to 20 letters.", 400);
      const names = hutch.bucket<string>("names");
      try {
        await names.put(wanted, c.var.id, { ifNoneMatch: "*" });
      } catch (error) {
        if (!(error instanceof RequestError && error.code === "precondition-failed")) throw error;
        if ((await names.get(wanted)) !== c.var.id) return c.text(`${wanted} is taken.`, 409);
      }
      c.var.session.name = wanted;
      return c.body(null, 204);
    });
}
