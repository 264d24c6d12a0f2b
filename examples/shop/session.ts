import type { Context } from "hono";
import { deleteCookie, getCookie, setCookie } from "hono/cookie";
import { createMiddleware } from "hono/factory";
import { type HutchClient, RequestError } from "hutch/client";

export type Session = { name?: string };
export type Env = { Variables: { id: string; session: Session } };

function idOf(c: Context) {
  const cookie = getCookie(c, "session") ?? "";
  return /^[\da-f-]{36}$/.test(cookie) ? cookie : undefined;
}

export function session(hutch: HutchClient) {
  return createMiddleware<Env>(async (c, next) => {
    const sessions = hutch.bucket<Session>("sessions");
    const known = idOf(c);
    const stored = known === undefined ? undefined : await sessions.get(known, { touch: true });
    const id = known !== undefined && stored !== undefined ? known : crypto.randomUUID();
    if (id !== known) setCookie(c, "session", id, { httpOnly: true, sameSite: "Lax" });
    c.set("id", id);
    c.set("session", { ...stored });
    await next();
    if (JSON.stringify(c.var.session) === JSON.stringify(stored)) return;
    try {
      await sessions.put(id, c.var.session, id === known ? { context: "", ifMatch: "*" } : {});
    } catch (error) {
      // The visitor has logged out meanwhile.
      if (!(error instanceof RequestError && error.code === "precondition-failed")) throw error;
    }
  });
}

export function logout(hutch: HutchClient) {
  return async (c: Context) => {
    const id = idOf(c);
    if (id !== undefined) await hutch.bucket("sessions").delete(id);
    deleteCookie(c, "session");
    return c.body(null, 204);
  };
}
