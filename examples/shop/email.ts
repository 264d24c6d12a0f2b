import { setTimeout as sleep } from "node:timers/promises";
import { Hono } from "hono";
import { type Entry, type HutchClient, RequestError } from "hutch/client";
import type { Env } from "./session.ts";

type User = { email?: string };

export async function findUser(hutch: HutchClient, email: string) {
  const id = await hutch.bucket<string>("emails").get(email);
  if (id === undefined) return undefined;
  const user = await hutch.bucket<User>("users").get(id);
  return user?.email === email ? { ...user, id } : undefined;
}

/** Returns false if another user has the address. */
export async function setEmail(hutch: HutchClient, id: string, email: string) {
  const users = hutch.bucket<User>("users");
  const emails = hutch.bucket<string>("emails");
  for (let attempt = 1; ; attempt++) {
    try {
      const user = await users.getEntry(id);
      const claim = await emails.getEntry(email);
      if (claim.kind === "value" && claim.value !== id) {
        const rival = await users.getEntry(claim.value);
        if (userIn(rival).email === email) return false;
        await users.put(claim.value, userIn(rival), ifUnchanged(rival));
      }
      await emails.put(email, id, ifUnchanged(claim));
      await users.put(id, { ...userIn(user), email }, ifUnchanged(user));
      return true;
    } catch (error) {
      const isRace = error instanceof RequestError && error.code === "precondition-failed";
      if (!isRace || attempt === 10) throw error;
      await sleep(Math.random() * 2 ** attempt);
    }
  }
}

const userIn = (entry: Entry<User>) => (entry.kind === "value" ? entry.value : {});
const ifUnchanged = (entry: Entry<unknown>) =>
  entry.kind === "value" ? { ifMatch: entry.etag } : { ifNoneMatch: "*" };

export function email(hutch: HutchClient) {
  return new Hono<Env>().put("/", async (c) => {
    const wanted = (await c.req.text()).toLowerCase();
    if (!/^[\w.+-]{1,64}@[\w.-]{1,180}$/.test(wanted)) return c.text("That is no address.", 400);
    if (await setEmail(hutch, c.var.id, wanted)) return c.body(null, 204);
    return c.text(`${wanted} is taken.`, 409);
  });
}
