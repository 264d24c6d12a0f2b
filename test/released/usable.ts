/** Checks that clients can go on with the values of `kinds.ts`, in a node that has opened or restored them. */
import { expect } from "bun:test";
import { basename } from "node:path";
import { askWith, jsonBody } from "./cluster.ts";
import { CHUNKED_BYTES, compressible, type FencingTokens } from "./kinds.ts";
import type { Send } from "./reads.ts";

/** The first release had none of these kinds. */
export const hasKinds = (release: string): boolean => basename(release) !== "97ae4f1";

/** Each update builds on the stored state, so it fails if a value has lost its type or a bucket its kind. */
export async function expectKindsUsable(send: Send): Promise<void> {
  const ask = askWith(send);
  const patch = async (path: string, change: object): Promise<unknown> =>
    (await ask(`PATCH /v1/kv/${path}`, jsonBody(change))).json();
  for (const bucket of ["crdts", "strong"]) {
    expect(await patch(`${bucket}/counter`, { increment: 1 })).toBe(4);
    expect(await patch(`${bucket}/deleted`, { increment: 1 })).toBe(1);
    expect(await patch(`${bucket}/emptied`, { add: ["next"] })).toEqual(["next"]);
    expect(await patch(`${bucket}/set`, { add: ["top"], remove: ["new"] })).toEqual([
      "sale",
      "top",
    ]);
    const change = { increment: { tea: 1, milk: 1 }, add: { tags: ["c"] } };
    const map = { name: "Ann", tea: 3, milk: 1, tags: ["b", "c"] };
    expect(await patch(`${bucket}/map`, change)).toEqual(map);
  }

  // The step of the changelog for a Redis database from before 0.12.0.
  await ask("PATCH /v1/buckets/redis", jsonBody({ strong: false }));
  const redis = async (command: string): Promise<unknown> => {
    const response = await ask("POST /redis/redis", jsonBody(command.split(" ")));
    return ((await response.json()) as { result: unknown }).result;
  };
  expect(await redis("APPEND string s")).toBe(5);
  expect(await redis("INCR number")).toBe(42);
  expect(await redis("HMGET hash name old")).toEqual(["Ann", null]);
  expect(await redis("RPOP list")).toBe("c");
  expect(await redis("SADD set a b")).toBe(1);
  expect(await redis("ZINCRBY sorted 2 a")).toBe("3");
  expect(await redis("ZRANGE sorted 0 -1")).toEqual(["low", "b", "a"]);

  // The range crosses the boundary of the last chunk.
  const range = await ask("GET /v1/kv/media/video", { headers: { Range: "bytes=-20" } });
  expect(await range.text()).toBe(compressible("video", CHUNKED_BYTES).slice(-20));

  const putIfAbsent = { method: "PUT", body: "x", headers: { "If-None-Match": "*" } };
  expect((await send("/v1/kv/strong/name", putIfAbsent)).status).toBe(412);
  const refused = await send("/v1/kv/archive/new", putIfAbsent);
  expect(await refused.json()).toMatchObject({ code: "read-only" });
  await ask("PUT /v1/kv/cache/page", { body: "cached" });
  const caches = [{ bucket: "cache", policy: "lfu" }];
  expect(await (await ask("GET /v1/caches")).json()).toMatchObject({ caches });
}

export async function expectHigherTokens(send: Send, tokens: FencingTokens): Promise<void> {
  expect(Object.keys(tokens)).not.toBeEmpty();
  for (const [path, token] of Object.entries(tokens)) {
    const { headers } = await askWith(send)(`PUT ${path}`, { body: "next holder" });
    expect(Number(headers.get("X-Fencing-Token"))).toBeGreaterThan(token);
  }
}
