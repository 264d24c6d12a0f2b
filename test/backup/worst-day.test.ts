/** A cluster is backed up under load and loses all disks. More than `gc-delay` later a new cluster gets every key back. */
// Needs real time.
import { expect } from "bun:test";
import { rmSync } from "node:fs";
import { jsonBody } from "../released/cluster.ts";
import { writeKinds } from "../released/kinds.ts";
import { sliced } from "../support/long-run.ts";
import { WHY_NO_S3 } from "../harness/s3-server.ts";
import { COLLECTING, expectExit, large, Site, type Store, verify } from "./fixture.ts";
import { until } from "../harness/until.ts";
import { testUnless } from "../harness/skips.ts";

const USERS = sliced(3000, 1100);
const SESSIONS = 300;
/** Enough for a tombstone in every partition. */
const SCRATCH_KEYS = 200;
const WRITES_MAX = 5000;
const WRITE_PAUSE_MS = 5;

/** Buckets whose keys do not change while the backup runs. */
const STILL = [
  ...["plain", "siblings", "lww", "expiring", "frozen", "single", "linked", "unused"],
  ...["crdts", "redis", "strong", "media", "strong-media", "archive"],
];

async function writePlainValues(store: Store): Promise<void> {
  const everyByte = Uint8Array.from({ length: 256 }, (_, byte) => byte);
  await store.put("plain/text", "tea");
  await store.put("plain/empty", "");
  await store.put(`plain/${encodeURIComponent('a/ü "quoted"\n😀')}`, "line\nbreak");
  await store.ask("PUT /v1/kv64/plain/__4A", { body: everyByte });
  await store.ask("PUT /v1/kv64/plain/Li4", { body: "the key is two dots" });
  await store.ask("PUT /v1/kv/plain/page", {
    body: Bun.gzipSync("<p>packed</p>"),
    headers: { "Content-Type": "text/html", "Content-Encoding": "gzip", "X-Meta-Author": "Ann" },
  });
  await store.put("plain/json", '{"id":9007199254740993}', { "Content-Type": "application/json" });
  await store.put("plain/expiring", "for an hour", { "X-TTL": "1h" });
  await store.put("plain/deleted", "gone");
  await store.delete("plain/deleted");
}

async function writeSiblings(store: Store): Promise<void> {
  await store.setBucket("siblings", { blindPut: "sibling", siblingsMax: 10 });
  for (const owner of ["Ann", "Bob", "Cy"])
    await store.put("siblings/cart", `of ${owner}`, { "X-Meta-Owner": owner });
  // The deletion covers only the first value, so a tombstone stands beside the second.
  const first = await store.ask("PUT /v1/kv/siblings/half-deleted", { body: "first" });
  await store.put("siblings/half-deleted", "second");
  const headers = { "X-Causal-Context": first.headers.get("X-Causal-Context")! };
  await store.ask("DELETE /v1/kv/siblings/half-deleted", { headers });
  for (const take of ["one", "two"])
    await store.put("media/takes", large(take), { "X-Meta-Take": take });
}

async function writeOtherBuckets(store: Store, partner: Store): Promise<void> {
  await store.setBucket("lww", { conflicts: "lww", blindPut: "sibling" });
  for (const body of ["earlier", "later"]) await store.put("lww/key", body);
  await store.setBucket("expiring", { valueBytesMax: "64MiB" });
  await store.put("expiring/lasting", "written before the bucket had a TTL");
  await store.put("expiring/lasting-large", large("lasting"));
  await store.setBucket("expiring", { ttl: 3600 });
  await store.put("expiring/default", "has the TTL of the bucket");
  await store.put("frozen/key", "value");
  await store.setBucket("frozen", { readOnly: true });
  await store.fill("single", 30);
  await store.put("cache/key", "is not saved");
  await store.put("linked/key", "shared");
  expectExit(await store.run("link", "linked", "--with", partner.url, "--yes"), 0);
}

/** Writes rising versions of some keys, and remembers the last acknowledged version of each. */
class Load {
  readonly acknowledged = new Map<string, number>();
  readonly #writers: Promise<void>[];
  #isStopped = false;

  constructor(stores: readonly Store[]) {
    this.#writers = stores.flatMap((store, index) => [
      this.#write(`busy/key-${index}`, (path, version) => store.put(path, String(version))),
      this.#write(`busy/count-${index}`, (path) => store.patch(path, { increment: 1 })),
      this.#write(`busy-strong/key-${index}`, (path, version) => store.put(path, String(version))),
    ]);
  }

  get isWarm(): boolean {
    const versions = [...this.acknowledged.values()];
    return versions.filter((version) => version >= 3).length === this.#writers.length;
  }

  async #write(path: string, write: (path: string, version: number) => unknown): Promise<void> {
    let version = 0;
    for (let count = 0; count < WRITES_MAX && !this.#isStopped; count++) {
      try {
        await write(path, version + 1);
        this.acknowledged.set(path, ++version);
      } catch {
        // A write that is not acknowledged promises nothing.
      }
      await Bun.sleep(WRITE_PAUSE_MS);
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#writers);
  }
}

async function stateOf(store: Store) {
  const properties: Record<string, object> = {};
  const contents: Record<string, object> = {};
  for (const bucket of [...STILL, "cache", "busy-strong"])
    properties[bucket] = await store.properties(bucket);
  for (const bucket of STILL) contents[bucket] = await store.contents(bucket);
  return { properties, contents, users: await store.listed("users") };
}

/** Restored values are still of their kind, so the usual updates work. */
async function expectUsable(store: Store): Promise<void> {
  for (const bucket of ["crdts", "strong"]) {
    expect(await store.patch(`${bucket}/counter`, { increment: 1 })).toBe(4);
    expect(await store.patch(`${bucket}/set`, { remove: ["new"] })).toEqual(["sale"]);
    const map = await store.patch(`${bucket}/map`, { increment: { tea: 1 } });
    expect(map).toEqual({ name: "Ann", tea: 3, tags: ["b"] });
  }
  expect(await store.redis("redis", "INCR number")).toBe(42);
  expect(await store.redis("redis", "RPUSH list d")).toBe(3);
  expect(await store.redis("redis", "HGET hash town")).toBe("Oslo");
  expect(await store.redis("redis", "SCARD set")).toBe(2);
  expect(await store.redis("redis", "ZCARD sorted")).toBe(3);
  const claim = { body: "user-18", headers: { "If-None-Match": "*" } };
  await expect(store.ask("PUT /v1/kv/strong/name", claim)).rejects.toThrow("precondition-failed");
  await expect(store.ask("PUT /v1/kv/frozen/key", jsonBody({}))).rejects.toThrow("read-only");
  await expect(store.ask("GET /v1/kv/cache/key")).rejects.toThrow("key-not-found");
}

testUnless(WHY_NO_S3)(
  "every kind of bucket and value survives the loss of all disks in S3",
  async () => {
    await using site = new Site();
    const [lost, partner, s3] = await Promise.all([
      site.cluster("lost", COLLECTING),
      site.node(["--cluster", "partner"]),
      site.s3(),
    ]);
    const place = "s3://backups/nightly";
    const { environment } = s3;
    const old = lost.urls.map((url) => site.storeAt(url).with(environment));
    await writeKinds(old[0]!.ask);
    await writePlainValues(old[1]!);
    await writeSiblings(old[2]!);
    await writeOtherBuckets(old[0]!, partner);
    await old[0]!.setBucket("busy-strong", { strong: true });
    await old[1]!.fill("users", USERS);
    const before = await stateOf(old[0]!);
    expect(before.properties["linked"]).not.toMatchObject({ links: [] });
    expect(Object.keys(before.users)).toHaveLength(USERS);

    const load = new Load(old);
    site.defer(() => load.stop());
    await until("every key under load is written", () => load.isWarm);
    await old[2]!.fill("sessions", SESSIONS, { ttl: 3 });
    const acknowledged = new Map(load.acknowledged);
    await old[0]!.save(place, "--keep", "2");
    await load.stop();
    expect(load.acknowledged).not.toEqual(acknowledged);
    await lost.stop();
    rmSync(lost.directory, { recursive: true });

    // These keys expire after the backup, so their collection also proves that `gc-delay` has passed.
    const rebuilt = await site.cluster("rebuilt", COLLECTING);
    const fresh = rebuilt.urls.map((url) => site.storeAt(url).with(environment));
    await fresh[0]!.fill("scratch", SCRATCH_KEYS, { ttl: 1 });
    expectExit(await verify(place, environment), 0);
    await fresh[0]!.untilCollected("scratch");

    const { counts } = await fresh[1]!.restore(place);
    expect(counts).toMatchObject({ newer: 0, deleted: 0, maybeDeleted: 0, overwritten: 0 });
    expect(counts.restored).toBeGreaterThan(USERS);
    const linked = { ...before.properties["linked"], links: [] };
    const expected = { ...before, properties: { ...before.properties, linked } };
    expect(await stateOf(fresh[2]!)).toEqual(expected);
    expect(await fresh[2]!.listed("sessions")).toEqual({});
    for (const [path, version] of acknowledged) {
      const restored = Number(await (await fresh[0]!.ask(`GET /v1/kv/${path}`)).text());
      expect(restored, path).toBeGreaterThanOrEqual(version);
    }
    await expectUsable(fresh[0]!);
  },
  180_000,
);
