/** The client's cache for reads with `maxStalenessMs`. `test/simulator/reads/staleness.test.ts` checks the bound itself. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { KvNamespace } from "../../src/adapters/workers.ts";
import {
  RECENT_ENTRIES_MAX,
  RECENT_RESULT_BYTES_MAX,
} from "../../src/base/collections/recent-reads.ts";
import { HutchClient, type HutchClientOptions, bytes } from "../../src/client/index.ts";
import { type Answer, FakeWorld, cut, never, problem, reply } from "./fake-world.ts";
import { type LocalNode, NODE_URL, makeSiblingBucket, startVirtualNode } from "./local-node.ts";

const FRESH = { "X-Age": "0ms" };

function flagsOf(answer: Answer, options: Partial<HutchClientOptions> = {}) {
  const world = new FakeWorld(answer);
  const platform = { ...world.platform, wallMs: () => world.nowMs };
  const client = new HutchClient({ urls: ["http://a:7001"], token: "own", ...options, platform });
  return { world, client, flags: client.bucket<number>("flags", { maxStalenessMs: 1000 }) };
}

const counting: Answer = (_, count) => reply(200, `${count}`, FRESH);

test("concurrent reads share one request, and a key in use is refreshed before its bound", async () => {
  const { world, flags } = flagsOf(counting);
  expect(await Promise.all([flags.get("k"), flags.get("k")])).toEqual([1, 1]);
  expect(world.sent[0]!.headers.get("X-Max-Staleness")).toBe("750ms");
  world.nowMs = 700;
  expect([await flags.get("k"), world.sent.length]).toEqual([1, 1]);
  world.nowMs = 800;
  expect(await flags.get("k")).toBe(1);
  await Bun.sleep(0);
  expect([await flags.get("k"), world.sent.length]).toEqual([2, 2]);
  expect(await flags.get("k", { maxStalenessMs: 0 })).toBe(3);
  expect(world.sent[2]!.headers.get("X-Max-Staleness")).toBeNull();
});

test("a failed refresh is not repeated, and a read after the bound gets the error", async () => {
  const { world, flags } = flagsOf((sent, count) =>
    count === 1 ? counting(sent, count) : problem(403, "forbidden", "no"),
  );
  await flags.get("k");
  world.nowMs = 900;
  for (let i = 0; i < 3; i++) expect([await flags.get("k"), await Bun.sleep(0)][0]).toBe(1);
  expect(world.sent).toHaveLength(2);
  world.nowMs = 1001;
  await expect(flags.get("k")).rejects.toMatchObject({ code: "forbidden" });
});

test("another token, another level and a session do not get a cached result", async () => {
  let token = "a";
  const { client, flags } = flagsOf(counting, { token: () => token });
  expect([await flags.get("k"), await flags.get("k")]).toEqual([1, 1]);
  expect(await flags.get("k", { consistency: "ALL" })).toBe(2);
  token = "b";
  expect(await flags.get("k")).toBe(3);
  const session = client.withSession().bucket("flags", { maxStalenessMs: 1000 });
  expect([await session.get("k"), await session.get("k")]).toEqual([4, 5]);
});

test("a retry uses the token under which its result is cached", async () => {
  let token = "a";
  const answer: Answer = (sent, count) => (
    (token = "b"),
    count === 1 ? cut() : counting(sent, count)
  );
  const { world, flags } = flagsOf(answer, { token: () => token });
  await world.run(flags.get("k"));
  expect(world.sent.map(({ headers }) => headers.get("Authorization"))).toEqual([
    "Bearer a",
    "Bearer a",
  ]);
});

test("the result of a node that reports no age is not reused", async () => {
  const { flags } = flagsOf((_, count) => reply(200, `${count}`));
  expect([await flags.get("k"), await flags.get("k")]).toEqual([1, 2]);
});

test("a signal ends only its own wait for a shared request", async () => {
  const { promise, resolve } = Promise.withResolvers<Response>();
  const { flags } = flagsOf(() => promise);
  const controller = new AbortController();
  const [first, second] = [flags.get("k", { signal: controller.signal }), flags.get("k")];
  controller.abort(new Error("enough"));
  await expect(first).rejects.toThrow("enough");
  resolve(reply(200, "7", FRESH));
  expect(await second).toBe(7);
});

test("a read with a shorter timeout does not wait for another read's request", async () => {
  const { world, flags } = flagsOf(never);
  flags.get("k").catch(() => undefined);
  await expect(world.run(flags.get("k", { timeoutMs: 100 }))).rejects.toMatchObject({
    code: "read-timeout",
  });
  expect(world.nowMs).toBeLessThanOrEqual(100);
});

test("the cache is bounded in entries, and keeps no large value", async () => {
  const large = `"${"x".repeat(RECENT_RESULT_BYTES_MAX)}"`;
  const { world, flags } = flagsOf(({ url }) =>
    reply(200, url.endsWith("large") ? large : "1", FRESH),
  );
  for (let i = 0; i < 2; i++) await flags.get("large");
  expect(world.sent).toHaveLength(2);
  for (let i = 0; i <= RECENT_ENTRIES_MAX; i++) await flags.get(`k${i}`);
  const before = world.sent.length;
  await flags.get(`k${RECENT_ENTRIES_MAX}`);
  await flags.get("k0");
  expect(world.sent.slice(before).map(({ url }) => url.split("/").at(-1))).toEqual(["k0"]);
});

test.each([-1, NaN, Infinity, "1s"])("the bound %p is refused", async (maxStalenessMs) => {
  const read = flagsOf(counting).flags.get("k", { maxStalenessMs: maxStalenessMs as number });
  await expect(read).rejects.toMatchObject({ code: "bad-request" });
});

let node: LocalNode;
beforeAll(async () => void (node = await startVirtualNode()));
afterAll(() => node.close());
const clientOfNode = () => new HutchClient({ urls: [NODE_URL], fetch: node.send, token: "own" });
const HOUR = { maxStalenessMs: 3_600_000 };

test("every kind of write through the client drops its entry", async () => {
  const counts = clientOfNode().bucket<number>("counts", HOUR);
  const writes: [number | undefined, () => Promise<unknown>][] = [
    [1, () => counts.put("k", 1)],
    [2, () => counts.update("k", (now = 0) => now + 1)],
    [3, () => counts.batch([{ op: "put", key: "k", value: 3 }])],
    [4, () => counts.upload("k", new Blob(["4"]))],
    [undefined, () => counts.delete("k")],
    [5, () => counts.patch("k", { increment: 5 })],
    [undefined, async () => (await counts.deletePrefix("k")).done()],
  ];
  expect(await counts.get("k")).toBeUndefined();
  for (const [value, write] of writes) {
    await write();
    expect(await counts.get("k")).toBe(value);
    const before = node.lines.length;
    expect([await counts.get("k"), node.lines.length]).toEqual([value, before]);
  }
});

test("update reads the current value, whatever the handle's bound", async () => {
  const [mine, theirs] = [
    clientOfNode().bucket<number>("updated", HOUR),
    clientOfNode().bucket("updated"),
  ];
  await mine.get("k");
  await theirs.put("k", 5);
  expect(await mine.get("k")).toBeUndefined();
  expect((await mine.update("k", () => undefined)).value).toBe(5);
});

test("callers never share bytes or the metadata of siblings", async () => {
  await makeSiblingBucket(node.send, "shared");
  const shared = clientOfNode().bucket("shared", { codec: bytes(), ...HOUR });
  await shared.put("one", Uint8Array.of(1));
  for (const value of [1, 2])
    await shared.put("two", Uint8Array.of(value), { metadata: { by: "me" } });
  for (let i = 0; i < 3; i++) {
    const value = (await shared.get("one"))!;
    expect(value[0]!++).toBe(1);
    const entry = await shared.getEntry("two");
    if (entry.kind !== "siblings") throw new Error(`the key is ${entry.kind}`);
    expect(entry.siblings[0]!.metadata).toEqual({ by: "me" });
    Object.assign(entry.siblings[0]!.metadata, { by: "another" });
  }
});

test("cacheTtl of Workers KV is a bound only on request", async () => {
  const [fresh, cached] = [{}, { cacheTtl: true }].map(
    (options) => new KvNamespace(clientOfNode(), "kv", options),
  );
  const both = () => Promise.all([fresh!, cached!].map((kv) => kv.get("k", { cacheTtl: 3600 })));
  expect(await both()).toEqual([null, null]);
  await fresh!.put("k", "v");
  expect([...(await both()), await cached!.get("k")]).toEqual(["v", null, "v"]);
});
