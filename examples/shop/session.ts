import { getCookie, setCookie } from "hono/cookie";
import { createMiddleware } from "hono/factory";
import type { HutchClient } from "hutch/client";

export type Session = { name?: string };
export type Env = { Variables: { id: string; session: Session } };

export function session(hutch: HutchClient) {
  return createMiddleware<Env>(async (c, next) => {
    const sessions = hutch.bucket<Session>("sessions");
    const cookie = getCookie(c, "session") ?? "";
    const stored = /^[\da-f-]{36}$/.test(cookie) ? await sessions.get(cookie) : undefined;
    const id = stored === undefined ? crypto.randomUUID() : cookie;
    setCookie(c, "session", id, { httpOnly: true, sameSite: "Lax" });
    c.set("id", id);
    c.set("session", { ...stored });
    await next();
    if (JSON.stringify(c.var.session) !== JSON.stringify(stored))
      await sessions.put(id, c.var.session);
  });
}
