/** The application of `client-runtimes.test.ts`, as a handler of requests. It uses only what all runtimes have. */
import { HutchClient } from "./client.js";

/** The nodes are told of it, so a slow machine does not run into their own timeout. */
const TIMEOUT_MS = 60_000;

const times = (count, call) =>
  Promise.all(Array.from({ length: count }, (_, index) => call(`${index}`)));

const CALLS = {
  /** Returns the sum of the values, the counter, and the last of several writes to one key. */
  async burst(bucket, { count }) {
    await Promise.all([
      times(count, (key) => bucket.put(key, 1)),
      times(count, () => bucket.patch("count", { increment: 1 })),
      times(count, (key) => bucket.has(key)),
      times(5, (value) => bucket.put("last", value)),
    ]);
    const sum = (await times(count, (key) => bucket.get(key))).reduce((a, b) => a + b);
    return [sum, await bucket.get("count"), await bucket.get("last")];
  },
  /** Returns the `retry` of two writes after two puts, which leave a connection open. */
  async writeOnKept(_, { urls, name, count }) {
    const bucket = new HutchClient({ urls, retries: 0 }).bucket(name);
    const write = [
      () => bucket.put("k", 1),
      () => bucket.delete("k"),
      () => bucket.patch("k", { increment: 1 }),
    ][count];
    const retries = [];
    await bucket.put("k", 1);
    await bucket.put("k", 1);
    while (retries.length < 2) {
      // A runtime may need a turn to put the connection back.
      await new Promise((resolve) => setTimeout(resolve, 20));
      retries.push(await write().catch(({ retry }) => retry));
    }
    return retries;
  },
  put: (_, { urls, name }) => new HutchClient({ urls, retries: 0 }).bucket(name).put("k", 1),
};

/** A client outlives its request, as in an application. */
const clients = new Map();

export async function respond(request) {
  const given = JSON.parse(new URL(request.url).searchParams.get("given"));
  if (given === null) return Response.json("ready");
  const { call, urls, name } = given;
  if (!clients.has(name)) clients.set(name, new HutchClient({ urls, timeoutMs: TIMEOUT_MS }));
  try {
    return Response.json((await CALLS[call](clients.get(name).bucket(name), given)) ?? null);
  } catch ({ code, retry, message }) {
    return Response.json({ code, retry, message });
  }
}
