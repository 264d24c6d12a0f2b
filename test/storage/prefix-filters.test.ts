/** Prefix filters spare a scan its seeks, and never hide a key from it. */
import { expect, test } from "bun:test";
import { compareBytes, prefixSuccessor, utf8, utf8Text } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { BucketScan } from "../../src/cluster/whole-buckets/listing/bucket-scan.ts";
import { bucketPrefix, internalKeyOf } from "../../src/ring/partition.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { fileName } from "../../src/storage/file-names.ts";
import { FILTERED_ENTRIES_MAX } from "../../src/storage/memory/memtable-filter.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import {
  PrefixFilter,
  PrefixFilterWriter,
  SPARE_PREFIXES_MAX,
} from "../../src/storage/table/prefix-filter.ts";
import { StillClock } from "../harness/fakes/still-clock.ts";
import { SMALL_OPTIONS, openStore } from "../harness/parts/open-store.ts";
import { damageOf } from "../support/disk-damage.ts";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { storeAsVersion } from "./table/earlier-versions.ts";

const Q = 256;
const LARGE = { memtableBytes: 1 << 22, walSegmentBytes: 1 << 22, tableBytes: 1 << 14 };

/** A store and its model. Time stands still, but a wait of no time ends. */
class Keys {
  disk = new SimDisk({ seed: "prefixes" });
  clock = Object.assign(new StillClock(), {
    sleep: (ms) => (ms === 0 ? Promise.resolve() : new Promise(() => {})),
  });
  model = new Set<string>();

  async open(options = {}) {
    const prng = new Prng("prefixes");
    const random = { u32: () => prng.u32(), bytes: (length) => prng.bytes(length) };
    const world = { disk: this.disk, clock: this.clock, random };
    this.opened = await openStore(world, { ...SMALL_OPTIONS, ...options });
    this.store = this.opened.store;
    return this;
  }

  /** Reopens the store, with all its tables in version 2. */
  async dropFilters(options = {}) {
    await this.opened.close();
    storeAsVersion(2, this.disk, this.opened.directory.identity);
    await this.open(options);
  }

  async write(names: readonly string[], isDelete = false, bucket = "b") {
    const batch = new WriteBatch();
    for (const name of names) {
      const key = internalKeyOf(Bun.hash.crc32(name) % Q, bucketPrefix(bucket), utf8(name));
      if (isDelete) batch.delete(key);
      else batch.put(key, utf8("v"));
      if (bucket === "b") this.model[isDelete ? "delete" : "add"](name);
    }
    for (let pause; (pause = this.store.admit());) await pause;
    await this.store.apply(batch);
  }

  /** Compares a scan with the model, and returns its seeks. */
  async expectListed(prefix: string, isReverse = false, cursor = ""): Promise<number> {
    const [start, end] = [utf8(prefix), prefixSuccessor(utf8(prefix))];
    const middle = cursor === "" ? undefined : utf8(prefix + cursor);
    const [lower, upper] = isReverse ? [start, middle ?? end] : [middle ?? start, end];
    const range = { lower, upper };
    using scan = new BucketScan(this.store, this.clock, bucketPrefix("b"), Q, range, isReverse);
    const listed = [];
    for (; await scan.hasEntry(); scan.next()) listed.push(utf8Text(scan.key));
    const isIn = (key) => compareBytes(key, lower) >= 0 && (!upper || compareBytes(key, upper) < 0);
    const wanted = [...this.model].filter((name) => isIn(utf8(name))).sort();
    expect(listed).toEqual(isReverse ? wanted.reverse() : wanted);
    return scan.soughtCount;
  }

  /** The seeks once the filters that the first scan asks for are loaded. */
  async seeksFor(prefix: string): Promise<number> {
    await this.expectListed(prefix);
    await Bun.sleep(0);
    return this.expectListed(prefix);
  }
}

async function withUsers(options = {}): Promise<Keys> {
  const keys = await new Keys().open({ ...LARGE, ...options });
  await keys.write(Array.from({ length: 3000 }, (_, at) => `u${Math.floor(at / 5)}/${at % 5}`));
  await keys.store.compact();
  return keys;
}

test.each(freshSeeds(2))(
  "listings equal a model, through tables of both versions: %d",
  async (seed) => {
    const prng = new Prng(seed);
    const keys = await new Keys().open({ tableBytes: 1024 });
    const pieces = ["a", "b", "ab", "/", "/", ":", "#", "|", "0", "\0", "."];
    const word = (length) => Array.from({ length }, () => prng.pick(pieces)).join("");
    const versions = new Set();
    for (let round = 0; round < 60; round++) {
      if (round % 20 === 5) await keys.dropFilters();
      // Long keys of few partitions make a table drop its deepest prefixes.
      const names = Array.from({ length: 30 }, () =>
        word(1 + prng.below(round % 2 === 0 ? 4 : 20)),
      );
      await keys.write(names, false, prng.pick(["b", "b", "a", "b:grouped"]));
      await keys.write([...keys.model].filter(() => prng.chance(0.03)).concat("none"), true);
      if (prng.chance(0.05)) await keys.store.compact();
      for (const { metadata } of keys.store.openTables) versions.add(metadata.version);
      for (let scans = 0; scans < 6; scans++) {
        const prefix = prng.pick([...keys.model, "/"]).slice(0, prng.below(16));
        await keys.expectListed(prefix, prng.chance(0.5), word(prng.below(2)));
      }
    }
    expect([...versions].sort()).toEqual([2, 3]);
    await keys.opened.close();
  },
);

test("a narrow prefix is sought only where it is, and one without a separator everywhere", async () => {
  const keys = await withUsers();
  expect(keys.store.stats().prefixFilterBytes).toBe(0);
  expect(await keys.expectListed("u77/")).toBe(Q);
  expect(await keys.seeksFor("u77/")).toBeWithin(5, 9);
  expect(await keys.expectListed("u77/3", true)).toBeWithin(5, 9);
  expect(await keys.seeksFor("u77")).toBe(Q);
  await keys.write(["u77/new"]);
  expect(await keys.expectListed("u77/")).toBeWithin(6, 10);
  await keys.opened.close();
});

/** Ten keys for each of 600 owners, in one table. */
async function withOwners(prefixOf: (owner: number) => string): Promise<Keys> {
  const keys = await new Keys().open({ ...LARGE, tableBytes: 1 << 22 });
  await keys.write(Array.from({ length: 6000 }, (_, at) => `${prefixOf(at % 600)}${at}`));
  return keys;
}

test.each([
  ["app:prod:user:", ":", 9, 14],
  ["https://example.org/docs/v2/", "/", 9, 14],
  ["1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/", "/", 9, 14],
  ["1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/16/", "/", Q, Q + 1],
])("a prefix counts up to its sixteenth separator: %s7%s", async (stem, separator, least, end) => {
  const keys = await withOwners((owner) => `${stem}${owner}${separator}`);
  const prefix = `${stem}7${separator}`;
  await keys.expectListed(prefix);
  expect(await keys.seeksFor(prefix)).toBeWithin(least, end);
  await keys.store.compact();
  expect(await keys.seeksFor(prefix)).toBeWithin(least, end);
  await keys.opened.close();
});

test("the buckets of a table share its depth, so many deep keys cost another bucket seeks, but no key", async () => {
  const keys = await withOwners((owner) => `app:prod:user:${owner}:`);
  const seeksBeside = async (photoCount: number): Promise<number> => {
    const photos = Array.from({ length: photoCount }, (_, at) => `${at}/photos/2027/01/a.jpg`);
    await keys.write(photos, false, "a");
    await keys.store.compact();
    return keys.seeksFor("app:prod:user:7:");
  };
  expect(await seeksBeside(2000)).toBeWithin(9, 14);
  expect(await seeksBeside(6000)).toBe(Q);
  await keys.opened.close();
});

const groupOf = (at: number): number => at >>> 13;

/** Writes a filter of ascending keys. Returns it, and the most prefixes that were held beyond two for each key. */
function collect(keyCount: number, nameOf: (at: number) => string) {
  const writer = new PrefixFilterWriter();
  let [last, spareCount] = [new Uint8Array(0), 0];
  for (let at = 0; at < keyCount; at++) {
    const key = internalKeyOf(groupOf(at), bucketPrefix("b"), utf8(nameOf(at)));
    const sharedBytes = key.findIndex((byte, index) => byte !== last[index]);
    writer.add(key, 0, key.length, sharedBytes);
    spareCount = Math.max(spareCount, writer.prefixCount - 2 * (at + 1));
    last = key;
  }
  const content = writer.content();
  const filter = PrefixFilter.decode(content);
  const isMatched = (at: number): boolean => {
    const groups = new Int32Array(1);
    filter.markGroups(utf8(`b\0${nameOf(at)}`), 0, 31, groups);
    return (groups[0] & (1 << groupOf(at))) !== 0;
  };
  const hiddenCount = Array.from({ length: keyCount }, (_, at) => at).filter(
    (at) => !isMatched(at),
  ).length;
  return { depth: content[0], spareCount, hiddenCount };
}

test("a writer drops a depth while it collects, and hides no key from before or after that", () => {
  // The later keys would leave room for the dropped depths.
  const { depth, spareCount, hiddenCount } = collect(200_000, (at) =>
    at < 60_000 ? `u:${1e6 + at}:${"o:".repeat(14)}` : `v:${"o:".repeat(15)}${1e6 + at}`,
  );
  expect(spareCount).toBeWithin(SPARE_PREFIXES_MAX - 16, SPARE_PREFIXES_MAX + 1);
  expect({ depth, hiddenCount }).toEqual({ depth: 7, hiddenCount: 0 });
});

test("deep keys at the start of a table cut no depth for which the whole table has room", () => {
  const filter = collect(30_000, (at) => (at < 5000 ? `u:${1e6 + at}:3:o:i:q:n` : `v${1e6 + at}`));
  expect(filter).toMatchObject({ depth: 16, hiddenCount: 0 });
});

test("a table without a filter is searched in full, until a full compaction rewrites it", async () => {
  const keys = await new Keys().open(LARGE);
  await keys.write(Array.from({ length: 3000 }, (_, at) => `u${at}/x`));
  await keys.store.compact();
  await keys.dropFilters(LARGE);
  expect(await keys.seeksFor("u77/")).toBe(Q);
  await keys.store.compact();
  expect(await keys.seeksFor("u77/")).toBeLessThan(5);
  await keys.opened.close();
});

test("each scan adds one slice of a memtable to its filter", async () => {
  const keys = await new Keys().open(LARGE);
  await keys.write(Array.from({ length: FILTERED_ENTRIES_MAX + 1 }, (_, at) => `u${at}/x`));
  expect(await keys.expectListed("u4096/")).toBe(Q);
  expect(await keys.expectListed("u4096/")).toBeLessThan(5);
  await keys.opened.close();
});

test("a full budget loads no further filter and evicts none, until its tables are replaced", async () => {
  const keys = await withUsers({ prefixFilterBytes: 3000 });
  const loaded = () => keys.store.openTables.flatMap(({ prefixFilter }) => prefixFilter ?? []);
  expect(await keys.seeksFor("u77/")).toBeWithin(20, Q - 20);
  const first = loaded();
  await keys.seeksFor("u400/");
  expect(loaded().map((filter) => first.includes(filter))).toEqual(first.map(() => true));
  expect(keys.store.stats().prefixFilterBytes).toBeWithin(1, 3001);
  await keys.store.compact();
  expect(keys.store.stats().prefixFilterBytes).toBe(0);
  await keys.opened.close();
});

test.each(["a listing", "the scrub"])(
  "a damaged filter is found by %s, and loses no key",
  async (by) => {
    const keys = await withUsers({ readMode: "read" });
    const [{ metadata, prefixFilterRange }] = keys.store.openTables;
    const zeros = new Uint8Array(prefixFilterRange.length - 20);
    damageOf(keys.disk).overwrite(
      fileName("table", metadata.id),
      zeros,
      prefixFilterRange.offset + 8,
    );
    const damage = new Promise((resolve) => keys.store.onDamage(resolve));
    if (by === "the scrub") await keys.store.scrub();
    else await keys.seeksFor("u77/");
    expect(await damage).toEqual({ file: fileName("table", metadata.id), lostRanges: [] });
    expect(await keys.seeksFor("u77/")).toBeLessThan(9);
    await keys.expectListed("");
    await keys.opened.close();
  },
);

test("a filter of 0.14.0 is read to its own depth of 6", () => {
  // The key `1/2/3/4/5/6/7/8/x` in group 5, with three more keys that leave room for its prefixes.
  const filter = PrefixFilter.decode(
    Uint8Array.fromHex("06042f3a237c582ec209910206430706849611d48012"),
  );
  const groupsOf = (prefix: string): number => {
    const groups = new Int32Array(1);
    filter.markGroups(utf8(`b\0${prefix}`), 0, 31, groups);
    return groups[0];
  };
  const prefixes = ["1/2/3/4/5/6/", "1/2/3/4/5/6/7/8/", "1/2/3/4/5/6/0/", "1/2/3/4/5/0/"];
  expect(prefixes.map(groupsOf)).toEqual([1 << 5, 1 << 5, 1 << 5, 0]);
});

test("a stored filter has frozen bytes, and is read by its own separators", () => {
  const writer = new PrefixFilterWriter();
  const key = internalKeyOf(5, bucketPrefix("b"), utf8("ann/cart"));
  writer.add(key, 0, key.length, 0);
  const content = writer.content();
  expect(content.toHex()).toBe("10042f3a237c0824805600400141");
  const groupsOf = (bytes, prefix) => {
    const groups = new Int32Array(1);
    PrefixFilter.decode(bytes).markGroups(utf8(`b\0${prefix}`), 0, 31, groups);
    return groups[0];
  };
  expect([groupsOf(content, "ann/c"), groupsOf(content, "bob/")]).toEqual([1 << 5, 0]);
  // Without the slash among its separators, only the bucket counts.
  expect(groupsOf(content.with(2, "_".charCodeAt(0)), "bob/")).toBe(1 << 5);
});
