/** One client and a scripted node: arguments that only JavaScript can pass, and the rare paths of `getOrSet`. */
import { deepEqual, ok, rejects } from "node:assert/strict";
import { HutchClient, text } from "../../src/client/index.ts";
import { FakeWorld, never, reply } from "./fake-world.ts";
import type { Scenes } from "../planted/scenes.ts";

/** Throws at the first scene that goes wrong. */
export async function runClientScenes(): Promise<string> {
  for (const scene of [oddKeys, misplacedTtls, emptyLoader, abortedLoader, hungNode]) await scene();
  return "";
}

/** The node finds no key, and acknowledges every write. */
function stage(isHung = false) {
  const written: string[] = [];
  const warnings: string[] = [];
  const world = new FakeWorld(() => (isHung ? never() : reply(404, '{"code":"key-not-found"}')));
  const client = new HutchClient({
    urls: ["http://localhost:7001"],
    // Without one, calls share no outcome.
    token: "token",
    platform: {
      ...world.platform,
      warn: (message) => void warnings.push(message),
      send: async (url, init) => {
        if (init.method !== "PUT") return world.platform.send(url, init);
        written.push(new URL(url).pathname);
        return reply(204);
      },
    },
  });
  return { world, client, bucket: client.bucket("b", { codec: text() }), written, warnings };
}

async function oddKeys(): Promise<void> {
  const { world, bucket, written } = stage();
  const put = (key: unknown) => world.run(bucket.put(key as never, "v"));
  await rejects(put(["user", "ann"]), { code: "bad-key" }, "an array of words is a key");
  await put(7);
  await put({ toString: () => "id" });
  deepEqual(written, ["/v1/kv/b/7", "/v1/kv/b/id"]);
}

async function misplacedTtls(): Promise<void> {
  const { world, client, bucket } = stage();
  const refusal = { code: "bad-request" };
  const bare = world.run(bucket.getOrSet("k", () => "v", "5m" as never));
  await rejects(bare, refusal, "a TTL in place of the options is dropped");
  const ofHandle = async () => client.bucket("b", { ttl: "5m" } as never);
  await rejects(ofHandle, refusal, "the TTL of a handle is dropped");
}

async function emptyLoader(): Promise<void> {
  const { world, bucket, written } = stage();
  const value = await world.run(bucket.getOrSet("k", () => undefined));
  deepEqual([value, written], [undefined, []], "undefined has become a value");
}

async function abortedLoader(): Promise<void> {
  const { world, bucket } = stage();
  const reason = new DOMException("the first caller has left", "AbortError");
  const load = () =>
    new Promise<string>((_, reject) => world.platform.alarm(100, () => reject(reason)));
  const calls = [
    bucket.getOrSet("k", load).catch(() => "aborted"),
    bucket.getOrSet("k", () => "v"),
  ];
  deepEqual(await world.run(Promise.all(calls)), ["aborted", "v"]);
}

async function hungNode(): Promise<void> {
  const { world, bucket } = stage(true);
  await world.run(bucket.getOrSet("k", () => "v"));
  const knownMs = world.nowMs;
  await world.run(bucket.getOrSet("k", () => "v"));
  ok(world.nowMs - knownMs <= 100, "a call has waited for a node that is known to hang");
}

export const NAMED_SCENES: Scenes = {
  "client scenes": () => runClientScenes(),
};
