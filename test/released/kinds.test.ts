/** Every kind of bucket and value that a release has stored keeps its contents and its behaviour in this version. */
import { describe, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { askWith, jsonBody, NODES } from "./cluster.ts";
import { contentsOf, lossesIn } from "./contents.ts";
import type { Embedded, Made } from "./data-maker.ts";
import { RETRIED } from "./kinds.ts";
import { isWhole, OpenedCluster } from "./opened.ts";
import { type KeyRead, readsOf, type Send } from "./reads.ts";
import { RELEASES } from "./releases.ts";
import { expectHigherTokens, expectKindsUsable, hasKinds } from "./usable.ts";

const releases = RELEASES.filter(hasKinds).map((release) => ({ name: basename(release), release }));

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
});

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
