/**
 * Shopping carts over HTTP: a Hono application whose state is in hutch.
 *
 *   bun examples/hono-carts.ts        on port 3000, with nodes at 127.0.0.1:7001 to 7003 (`bun run cluster`)
 *   curl -X POST localhost:3000/carts/7/items -d apple
 *   curl localhost:3000/carts/7
 *
 * A cart is a set of items: two additions at the same time on two nodes become siblings, and the union of both is what is read next. (For amounts,
 * see docs/reference/crdts.md.) The session's token goes to the browser as a cookie, so that everybody sees their own additions at once, whichever node answers.
 */

import { type Context, Hono } from "hono";
import { getCookie, setCookie } from "hono/cookie";
import { z } from "zod";
import { HutchClient, HutchError, json } from "hutch/client";

const Cart = z.object({ items: z.array(z.string()) });
const sorted = (items: readonly string[]) => ({ items: [...new Set(items)].sort() });

export function cartsApp(hutch: HutchClient): Hono {
  const app = new Hono();
  const cartsOf = (session: HutchClient) =>
    session.bucket("cart", {
      codec: json(Cart),
      resolve: (siblings) => sorted(siblings.flatMap(({ value }) => value?.items ?? [])),
    });

  /** A token of an earlier cluster is refused before anything is done, so the work starts again in a new session. */
  async function inSession<Result>(
    c: Context,
    work: (carts: ReturnType<typeof cartsOf>) => Promise<Result>,
    token = getCookie(c, "hutch"),
  ): Promise<Result> {
    const session = hutch.withSession(token);
    try {
      const result = await work(cartsOf(session));
      setCookie(c, "hutch", session.sessionToken, { httpOnly: true, sameSite: "Lax" });
      return result;
    } catch (error) {
      const isForeign = error instanceof HutchError && /^bad-(session|request)$/.test(error.code);
      if (!token || !isForeign) throw error;
      return inSession(c, work, "");
    }
  }

  app.get("/carts/:id", async (c) => {
    const cart = await inSession(c, (carts) => carts.get(c.req.param("id")));
    return c.json(cart ?? { items: [] });
  });

  app.post("/carts/:id/items", async (c) => {
    const item = await c.req.text();
    const { value } = await inSession(c, (carts) =>
      carts.update(c.req.param("id"), (cart) => sorted([...(cart?.items ?? []), item])),
    );
    return c.json(value, 201);
  });

  app.onError((error, c) => {
    if (!(error instanceof HutchError)) throw error;
    const isPassing = error.retry !== "no";
    return c.json({ error: error.code, retry: error.retry }, isPassing ? 503 : 500);
  });
  return app;
}

if (import.meta.main) {
  const urls = (process.env["HUTCH_URL"] ?? "http://127.0.0.1:7001,http://127.0.0.1:7002").split(
    ",",
  );
  Bun.serve({ port: 3000, fetch: cartsApp(new HutchClient({ urls })).fetch });
}
