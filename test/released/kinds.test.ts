/** Every kind of bucket and value that a release has stored keeps its contents and its behaviour in this version. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { askWith, jsonBody, NODES } from "./cluster.ts";
import { contentsOf, lossesIn } from "./contents.ts";
import type { Embedded, Made } from "./data-maker.ts";
import { CHUNKED_BYTES, compressible, type FencingTokens, RETRIED } from "./kinds.ts";
import { isWhole, OpenedCluster } from "./opened.ts";
import { type KeyRead, readsOf, type Send, sendTo, unexpiredReads } from "./reads.ts";
import { RELEASES } from "./releases.ts";
import { withRestoredBackup } from "./restored.ts";

/** The first release had none of these kinds. */
const releases = RELEASES.map((release) => ({ name: basename(release), release })).filter(
  ({ name }) => name !== "97ae4f1",
);

describe.each(releases)("release $name", ({ release }) => {
  const jsonOf = <T>(name: string): T => JSON.parse(readFileSync(join(release, name), "utf8")) as T;
  const made = jsonOf<Required<Made>>("made.json");
  const reads = jsonOf<KeyRead[]>("reads.json");
  const earlyReads = reads.filter(({ bucket }) => made.early.includes(bucket));

  const open = (folders: readonly string[]): OpenedCluster => {
    const cluster = new OpenedCluster(release, made.atMs);
    for (const [index, name] of NODES.entries()) cluster.start(folders[index]!, name);
    for (const folder of folders) cluster.waitFor(folder, "/v1/cluster", isWhole);
    // Nodes that start on snapshots refuse strong keys until they have recovered their promises.
    for (const folder of folders) cluster.waitFor(folder, "/v1/kv/strong/counter");
    return cluster;
  };

  test("a cluster serves every value, recognizes retries and issues higher fencing tokens", () => {
    const cluster = open(NODES);
    const { world } = cluster;
    for (const name of NODES)
      expect(world.runUntil(readsOf(cluster.sendTo(name), reads))).toEqual(reads);
    world.runUntil(expectRetriesRecognized(cluster.sendTo("n2")));
    world.runUntil(expectKindsUsable(cluster.sendTo("n3")));
    world.runUntil(expectHigherTokens(cluster.sendTo("n3"), made.fencingTokens));
    if (made.early.includes("redis-strong")) world.runUntil(expectMarksKept(cluster.sendTo("n1")));
    if (made.early.includes("replaced"))
      world.runUntil(expectReplacementsUsable(cluster.sendTo("n1")));
  });

  test("the snapshots of a cluster do the same", () => {
    const folders = NODES.map((name) => `${name}/snapshots/early`);
    const cluster = open(folders);
    const { world } = cluster;
    const send = cluster.sendTo(folders[0]!);
    expect(world.runUntil(readsOf(send, earlyReads))).toEqual(earlyReads);
    world.runUntil(expectRetriesRecognized(send));
    world.runUntil(expectKindsUsable(send));
    world.runUntil(expectHigherTokens(send, made.fencingTokens));
  });

  if (existsSync(join(release, "embedded")))
    test("a node of startNode has every key and value, and its clients go on", () => {
      const embedded = jsonOf<Embedded>("embedded.json");
      const cluster = new OpenedCluster(release, embedded.atMs);
      const { world } = cluster;
      cluster.start("embedded");
      cluster.waitFor("embedded", "/readyz");
      const send = cluster.sendTo("embedded");
      const found = world.runUntil(contentsOf(cluster.get("embedded")));
      expect(lossesIn(found, embedded.contents)).toEqual([]);
      expect(world.runUntil(readsOf(send, embedded.reads))).toEqual([...embedded.reads]);
      world.runUntil(expectRetriesRecognized(send));
      world.runUntil(expectKindsUsable(send));
      world.runUntil(expectHigherTokens(send, embedded.fencingTokens));
      const headers = { "X-Causal-Context": embedded.cartContext };
      cluster.ask("embedded", "/v1/kv/siblings/cart", { method: "PUT", body: "all", headers });
      expect(cluster.ask("embedded", "/v1/kv/siblings/cart").text).toBe("all");
    });

  test("linked clusters resume, and exchange the writes that each has missed", () => {
    const cluster = open(NODES);
    const read = (folder: string, key: string): string => {
      const { status, text } = cluster.ask(folder, `/v1/kv/linked/${key}`);
      return status === 200 ? text : String(status);
    };
    expect(read("n1", "from-far")).toBe("404");
    cluster.route(made.origins.near, "n1");
    cluster.route(made.origins.far, "far");
    cluster.start("far");
    for (const folder of ["n1", "far"]) {
      cluster.waitFor(folder, "/v1/kv/linked/counter", (count) => count === 111);
      cluster.waitFor(folder, "/v1/kv/linked", ({ keys }) =>
        Bun.deepEquals(
          keys.map(({ key }: { key: string }) => key),
          ["counter", "from-far", "from-near", "shared"],
        ),
      );
      const values = ["shared", "from-near", "from-far"].map((key) => read(folder, key));
      expect(values).toEqual(["shared", "near", "far"]);
    }
  });

  test("a backup restores every value into a new node, with its type", () =>
    withRestoredBackup(release, async (node) => {
      const send = sendTo(node.url);
      expect(await readsOf(send, earlyReads)).toEqual(unexpiredReads(earlyReads, Date.now()));
      await expectKindsUsable(send);
      await expectHigherTokens(send, made.fencingTokens);
    }));
});

/** Each update builds on the stored state, so it fails if a value has lost its type or a bucket its kind. */
async function expectKindsUsable(send: Send): Promise<void> {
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

/** The properties that buckets have since 0.12.0. */
async function expectMarksKept(send: Send): Promise<void> {
  const shown = async (bucket: string) => (await askWith(send)(`GET /v1/buckets/${bucket}`)).json();
  expect(await shown("redis-strong")).toMatchObject({ strong: true, kindChosen: false });
  expect(await shown("strong-archive")).toMatchObject({ strong: true, readOnly: true });
}

/** The CRDTs that `replace` has written since 0.13.0. */
async function expectReplacementsUsable(send: Send): Promise<void> {
  for (const bucket of ["replaced", "strong-replaced"]) {
    const patch = async (key: string, change: object) =>
      (await askWith(send)(`PATCH /v1/kv/${bucket}/${key}`, jsonBody(change))).json();
    expect(await patch("counter", { increment: 2 })).toBe(42);
    expect(await patch("set", { remove: [52] })).toEqual([13]);
    expect(await patch("map", { increment: { visits: 1 }, remove: { tags: ["c"] } })).toEqual({
      name: "Ann",
      visits: 3,
      tags: ["b", "d"],
      address: { town: "Oslo" },
      lines: [{ item: "tea" }],
    });
  }
}

async function expectRetriesRecognized(send: Send): Promise<void> {
  const ask = askWith(send);
  // An ordinary bucket responds with the current value, a strong bucket with its first response.
  expect(await (await ask("PATCH /v1/kv/crdts/counter", RETRIED.counter)).text()).toBe("3");
  expect(await (await ask("PATCH /v1/kv/strong/order", RETRIED.order)).text()).toBe("1");
  expect(await (await ask("GET /v1/kv/strong/order")).text()).toBe("2");
  // The key exists, so only a retry can pass `If-None-Match: *`.
  expect((await ask("PUT /v1/kv/strong/name", RETRIED.name)).status).toBe(204);
}

async function expectHigherTokens(send: Send, tokens: FencingTokens): Promise<void> {
  expect(Object.keys(tokens)).not.toBeEmpty();
  for (const [path, token] of Object.entries(tokens)) {
    const { headers } = await askWith(send)(`PUT ${path}`, { body: "next holder" });
    expect(Number(headers.get("X-Fencing-Token"))).toBeGreaterThan(token);
  }
}
