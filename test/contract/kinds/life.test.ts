/** The life of a bucket of each kind: new properties under load, deletion and reuse, a full disk, and a restore. */
import { describe, expect, test } from "bun:test";
import { HutchClient, type Sibling, text } from "../../../src/client/index.ts";
import type { RestoreMode } from "../../../src/administration/restore.ts";
import { ROOMY_BYTES } from "../../../src/simulator/disks.ts";
import { BUCKETS, BUCKET_NAMES, type BucketName, isLinked } from "./buckets.ts";
import { ABSENT, Cell, OK, type Stored } from "./cell.ts";
import { call, linesOf, rest } from "./http-interfaces.ts";
import { INTERFACES } from "./interfaces.ts";
import { OPERATIONS } from "./operations.ts";
import { type Place, Site } from "./site.ts";
import { VALUES, VALUE_NAMES, type ValueKind } from "./values.ts";

const outcomeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => OK,
    ({ code, message }) => code ?? message,
  );
const onBucket = (at: Place, method: string, properties?: object) =>
  outcomeOf(call(at, method, `/v1/buckets/${at.bucket}`, properties && JSON.stringify(properties)));

/** Writes one key for each kind of value that the bucket can hold; returns their keys. */
async function fill(at: Place): Promise<string[]> {
  const names = VALUE_NAMES.filter((name) => (VALUES[name] as ValueKind).buckets.includes(at.kind));
  const keyOf = (name: string) => name.replace(" ", "-");
  for (const name of names)
    await at.site.arrange(at, (origin) => VALUES[name].write(origin, keyOf(name)));
  return names.map(keyOf);
}

async function contents(at: Place, keys: readonly string[]): Promise<Record<string, Stored>> {
  const cell = new Cell(at, rest, "");
  const found: Record<string, Stored> = {};
  for (const key of keys) found[key] = await cell.stored(key);
  return found;
}

/** One client for each node writes new keys, and increments one counter, until `stop`. */
function startLoad({ cluster, bucket }: Place) {
  const load = { isOn: true, keys: [] as string[], counts: [] as number[] };
  const write = async (node: number) => {
    for (let turn = 0; load.isOn; turn++, await cluster.sleep(100)) {
      const key = `load/${node}/${turn}`;
      const put = await cluster.send(node, `/v1/kv/${bucket}/${key}`, { method: "PUT", body: key });
      if (typeof put !== "string" && put.status === 204) load.keys.push(key);
      const init = { method: "POST", body: `["INCR","count"]` };
      const count = await cluster.send(node, `/redis/${bucket}`, init);
      if (typeof count !== "string" && count.status === 200)
        load.counts.push(JSON.parse(count.text).result);
    }
  };
  const writers = Promise.all(cluster.present.map(write));
  const stop = () => {
    load.isOn = false;
    cluster.world.runUntil(writers);
    cluster.world.run(2000);
    return load;
  };
  return stop;
}

/** Backs the keys up; the result restores them, and returns the codes of the lines that failed. */
async function save(at: Place, keys: readonly string[], mode: RestoreMode) {
  const nowMs = () => Math.ceil(at.cluster.machines[0]!.clock.wallMs());
  const [from, saved] = [nowMs(), [] as Uint8Array[]];
  for (const key of keys)
    saved.push(await (await call(at, "GET", `/v1/backup/${at.bucket}?key=${key}`)).bytes());
  const query = `from=${from}&until=${nowMs()}&mode=${mode}&last=1`;
  return async (to: Place): Promise<string[]> => {
    const headers = { "Content-Type": "application/octet-stream" };
    const path = `/v1/restore/${to.bucket}?${query}`;
    const { errors } = await (await call(to, "POST", path, Buffer.concat(saved), headers)).json();
    return errors.map(({ code }: { code: string }) => code);
  };
}

/** Watches from now on; the result waits until each of the keys is reported with a value. */
async function watch(at: Place) {
  const headers = { Accept: "application/x-ndjson" };
  const { body } = await call(at, "GET", `/v1/watch/${at.bucket}`, undefined, headers);
  const reader = body!.getReader();
  const lines = async () => linesOf(new TextDecoder().decode((await reader.read()).value));
  while (!(await lines()).some(({ ready }) => ready));
  return async (keys: readonly string[]) => {
    for (const unheard = new Set(keys); unheard.size > 0;)
      for (const { key, deleted } of await lines()) if (!deleted) unheard.delete(key);
    await reader.cancel();
  };
}

const DURABLE = BUCKET_NAMES.filter((kind) => kind !== "cache");
const SHORT_GC_DELAY = {
  gcDelayMs: "20s",
  hintTtlMs: "5s",
  requestTimeoutMaxMs: "10s",
  driftMaxMs: "2s",
};
const TO_LWW = { conflicts: "lww" };
/** Each is refused, or leaves the stored values as they are. */
const CHANGES: readonly object[] = [
  { n: 2 },
  { consistency: "ALL" },
  TO_LWW,
  { conflicts: "siblings" },
  { siblingsMax: 1 },
  { valueBytesMax: 100 },
  { ttl: 3600 },
  { strong: true },
  { strong: false },
  { cache: BUCKETS.cache.cache },
  { cache: null },
  { readOnly: true },
];

describe.each([1, 3])("%d nodes", (nodes) => {
  test.each(BUCKET_NAMES)("%s: a change of properties under load loses nothing", async (kind) => {
    const site = new Site("changed", nodes, kind);
    using _ = site.asGlobalFetch();
    const { at } = site;
    const keys = await fill(at);
    const before = await contents(at, keys);
    const stop = await site.arrange(at, async (origin) => startLoad(origin));
    for (const change of CHANGES) {
      expect([OK, "bad-property", "bucket-not-empty"]).toContain(
        await onBucket(at, "PATCH", change),
      );
      at.cluster.waitFor("the layout is settled", () => at.cluster.isSettled(), 60_000);
      site.world.run(200);
      const now = await contents(at, keys);
      // An lww bucket shows the newest sibling. The others are stored until the key is written.
      if (change === TO_LWW && now["siblings"]?.value === "newer")
        now["siblings"] = before["siblings"]!;
      expect({ change, ...now }).toEqual({ change, ...before });
    }
    const { keys: written, counts } = stop();
    expect(written.length).toBeGreaterThan(10);
    const found = await contents(at, written);
    expect(written.filter((key) => found[key]!.value !== key)).toEqual([]);
    expect(new Set(counts).size).toBe(counts.length);
    expect(Number((await contents(at, ["count"]))["count"]!.value)).toBe(counts.length);
  });

  test.each(BUCKET_NAMES)("%s: a deleted bucket's name starts empty, as any kind", async (kind) => {
    for (const next of ["ordinary", "strong", "cache"] as const) {
      const site = new Site(`reused as ${next}`, nodes, kind);
      using _ = site.asGlobalFetch();
      const { at } = site;
      const keys = await fill(at);
      if (kind !== "cache") {
        expect(await onBucket(at, "DELETE")).toBe(
          isLinked(kind) ? "link-conflict" : "bucket-not-empty",
        );
        for (const key of keys) await site.arrange(at, (origin) => rest.delete(origin, key));
      }
      if (isLinked(kind)) expect(await onBucket(at, "PATCH", { links: [] })).toBe(OK);
      expect(await onBucket(at, "DELETE")).toBe(OK);
      // The tombstones of other kinds are no part of a strong bucket's order.
      const isRefused = next === "strong" && kind !== "cache" && !kind.startsWith("strong");
      expect(await onBucket(at, "PUT", BUCKETS[next])).toBe(isRefused ? "bucket-not-empty" : OK);
      expect(Object.values(await contents(at, keys))).toEqual(keys.map(() => ABSENT));
      for (const key of keys) {
        await rest.create(at, key, "again");
        expect((await contents(at, [key]))[key]).toMatchObject({ status: 200, value: "again" });
      }
    }
  });

  test.each(BUCKET_NAMES)("%s: a full disk refuses writes, and serves reads", async (kind) => {
    const site = new Site("full", nodes, kind);
    using _ = site.asGlobalFetch();
    const { at } = site;
    const keys = await fill(at);
    const before = await contents(at, keys);
    const setQuota = (bytes: number) => {
      for (const { disk } of at.cluster.machines) disk.faults.quotaBytes = bytes;
      site.world.run(3000);
    };
    const outcomes = new Set<string>();
    setQuota(1);
    if (kind === "follower") await site.arrange(at, (origin) => rest.write(origin, "late", "1"));
    for (const [index, via] of Object.values(INTERFACES).entries())
      for (const [step, { needs, run }] of [
        OPERATIONS.write,
        OPERATIONS["Redis commands"],
      ].entries())
        if (needs in via)
          outcomes.add(await new Cell(at, via, `full${index}-${step}`).outcomeOf(run));
    const whileFull = await contents(at, keys);
    setQuota(ROOMY_BYTES);
    const special: Partial<Record<BucketName, string>> = { cache: OK, follower: "read-only" };
    expect([...outcomes]).toEqual([special[kind] ?? "disk-full"]);
    expect(whileFull).toEqual(before);
    if (kind === "follower") site.world.run(30_000);
    else await rest.write(at, "late", "1");
    expect((await contents(at, ["late"]))["late"]!.value).toBe("1");
  });

  test.each(DURABLE)(
    "%s: a watcher sees the deleted keys that a restore brings back",
    async (kind) => {
      const site = new Site("restored", nodes, kind);
      using _ = site.asGlobalFetch();
      const { at } = site;
      const keys = await fill(at);
      const before = await contents(at, keys);
      const restore = await save(at, keys, "overwrite");
      site.world.run(2000);
      for (const key of keys) await site.arrange(at, (origin) => rest.delete(origin, key));
      const hear = await watch(at);
      if (kind === "follower") expect(await restore(at)).toEqual(keys.map(() => "read-only"));
      expect(await site.arrange(at, restore)).toEqual([]);
      await hear(keys);
      const after = await contents(at, keys);
      if ("siblings" in before) {
        // They come back as new versions.
        const siblings = await rest.read(at, "siblings");
        expect(siblings.map(({ value }: Stored) => value).toSorted()).toEqual(["newer", "older"]);
        after["siblings"] = before["siblings"];
      }
      expect(after).toEqual(before);
    },
  );

  test.each(DURABLE)(
    "%s: a watcher of a new bucket sees a backup that is older than gc-delay",
    async (kind) => {
      const site = new Site("old backup", nodes, kind, SHORT_GC_DELAY);
      await site.arrange(site.at, (origin) => rest.write(origin, "old", "1"));
      const restore = await save(site.at, ["old"], "merge");
      site.world.run(25_000);
      const at = site.create(kind, "new");
      const hear = await watch(at);
      expect(await site.arrange(at, restore)).toEqual([]);
      await hear(["old"]);
    },
  );

  test("follower: a client resolves siblings, although it cannot write them back", async () => {
    const site = new Site("resolve", nodes, "follower");
    await site.arrange(site.at, (origin) => VALUES.siblings.write(origin, "key"));
    const client = new HutchClient({
      urls: [site.at.url],
      fetch: site.fetch,
      platform: site.platform,
    });
    const resolve = (siblings: readonly Sibling<string>[]) =>
      siblings.map(({ value }) => value).join();
    expect(await client.bucket("follower", { codec: text(), resolve }).get("key")).toBe(
      "newer,older",
    );
  });

  test("cache: a backup and a restore are refused", async () => {
    const { at } = new Site("restored", nodes, "cache");
    const durable = at.site.create("ordinary", "durable");
    for (const place of [at, durable]) await rest.write(place, "key", "1");
    expect(await outcomeOf(save(at, ["key"], "overwrite"))).toBe("bad-request");
    expect(await (await save(durable, ["key"], "overwrite"))(at)).toEqual(["bad-request"]);
  });
});

test.each(BUCKET_NAMES)("%s: a deletion of all keys removes every kind of value", async (kind) => {
  const site = new Site("emptied", 1, kind);
  using _ = site.asGlobalFetch();
  const { at } = site;
  const keys = await fill(at);
  const outcome = await outcomeOf(call(at, "POST", `/v1/deletions/${at.bucket}?all=1`));
  expect(outcome).toBe(kind === "follower" ? "read-only" : OK);
  at.cluster.world.run(2000);
  for (const stored of Object.values(await contents(at, keys)))
    expect(stored === ABSENT).toBe(kind !== "follower");
});
