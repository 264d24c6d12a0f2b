/** Restores of values at the edge of what a cluster holds, and of backups in unusual orders. */
// Needs real time.
import { afterAll, beforeAll, expect, setSystemTime, test } from "bun:test";
import { writeFileSync, readFileSync } from "node:fs";
import { planRestore } from "../../src/causality/restore-plan.ts";
import { plainValue, tombstone } from "../../src/causality/payload.ts";
import { saveSnapshot } from "../../src/cli/backup/save.ts";
import {
  backupsIn,
  counts,
  expectFailure,
  LARGE,
  large,
  MANIFEST,
  Site,
  type Store,
} from "./fixture.ts";

const site = new Site();
let store: Store;
beforeAll(async () => void (store = await site.node()));
afterAll(() => site[Symbol.asyncDispose]());

const restored = async (place: string, ...args: string[]) =>
  (await store.restore(place, args)).counts;

test("a deep field, a long map and a far expiry come back", async () => {
  await store.setBucket("odd", { valueBytesMax: "16MiB" });
  await store.patch("odd/deep", { set: { f: JSON.parse("[".repeat(30) + "]".repeat(30)) } });
  for (let i = 0; i < 6; i++)
    await store.patch("odd/long", { set: { [`f${i}`]: Array(4000).fill("x".repeat(200)) } });
  await store.redis("odd", "SET far 1");
  await store.redis("odd", "EXPIREAT far 1798000000000");
  const place = site.path("odd");
  await store.save(place);
  expect(await restored(place, "--bucket", "odd", "--as", "odd-copy")).toEqual(
    counts({ restored: 3 }),
  );
  expect(await store.exported("odd-copy")).toEqual(await store.exported("odd"));
});

test("a counter counts once where a later backup follows an overwrite", async () => {
  await store.patch("visits/home", { increment: 41 });
  await store.save(site.path("monday"));
  await store.patch("visits/home", { increment: 9 });
  await store.save(site.path("tuesday"));
  await restored(site.path("monday"), "--bucket", "visits", "--as", "copy", "--overwrite");
  await restored(site.path("tuesday"), "--bucket", "visits", "--as", "copy");
  expect(await store.bodies("copy")).toEqual({ home: "50" });
});

test("a backup ends after its newest value, although the clock of the command is behind", async () => {
  const writtenAfterMs = Date.now();
  await store.put("skewed/a", "value");
  setSystemTime(writtenAfterMs - 60_000);
  await saveSnapshot(site.path("skewed"), { url: store.url }).finally(() => setSystemTime());
  const { at } = JSON.parse(readFileSync(`${site.path("skewed")}/${MANIFEST}`, "utf8"));
  expect(Date.parse(at)).toBeGreaterThan(writtenAfterMs);
  expect(Date.parse(at)).toBeLessThan(Date.now() + 1000);
});

test("a large value becomes a sibling of a concurrent one", async () => {
  const [source, target] = [await site.node(), await site.node()];
  await source.setBucket("videos", LARGE);
  await source.put("videos/a", large("saved"));
  await source.save(site.path("videos"));
  await target.put("videos/a", "concurrent");
  expect((await target.restore(site.path("videos"))).counts).toEqual(counts({ siblings: 1 }));
  expect((await target.restore(site.path("videos"))).counts.restored).toBe(0);
  expect((await target.contents("videos"))["a"]).toHaveLength(2);
});

test("the backup of an empty successor is not taken for the newest one", async () => {
  const place = site.path("series");
  const [lost, successor] = [await site.node(), await site.node()];
  await lost.fill("users", 10);
  await lost.save(place, "--keep", "2");
  await successor.save(place, "--keep", "2");
  const [first] = backupsIn(place).toSorted();
  expectFailure(await successor.run("snapshot", "restore", place, "--yes"), first!);
  expect((await successor.restore(`${place}/${first}`)).counts).toEqual(counts({ restored: 10 }));
});

test("a backup that began last night is not continued, however recent its checkpoint", async () => {
  const place = site.path("stale");
  await store.save(place);
  const { clusterId, contents } = JSON.parse(readFileSync(`${place}/snapshot.json`, "utf8"));
  const resumes = async (ageHours: number) => {
    await Bun.file(`${place}/snapshot.json`).delete();
    const startedMs = Date.now() - ageHours * 3_600_000;
    const checkpoint = { clusterId, startedMs, savedMs: Date.now(), done: contents };
    writeFileSync(`${place}/snapshot.hutch-progress`, JSON.stringify(checkpoint));
    return (await store.run("snapshot", "save", place)).stderr.includes("going on with");
  };
  expect([await resumes(1), await resumes(24)]).toEqual([true, false]);
});

test.each(["siblings", "strong"])(
  "an older tombstone does not prove that a key was kept (%s)",
  (conflicts) => {
    const stateOf = (counter, payload) => [
      { actor: "1".repeat(24), counterMax: counter, values: [{ counter, payload }] },
    ];
    const saved = stateOf(20, plainValue(20, new Uint8Array(1)));
    const setting = {
      mode: "merge",
      nowMs: 0,
      savedFromHlc: 30,
      conflicts,
      isOwnWrite: () => true,
    };
    expect(planRestore(stateOf(10, tombstone(10)), saved, setting).mayBeCollected).toBe(true);
    const older = stateOf(10, plainValue(10, new Uint8Array(2)));
    expect(planRestore(older, saved, setting).mayBeCollected).toBe(false);
  },
);

test("a later backup supersedes what an earlier one of the same cluster has brought", () => {
  const stateOf = (digit: string, counter: number) => [
    {
      actor: digit.repeat(24),
      counterMax: counter,
      values: [{ counter, payload: plainValue(counter, Uint8Array.of(counter)) }],
    },
  ];
  const outcomeAt = (baseline: number) =>
    planRestore(stateOf("1", 10), stateOf("2", 20), {
      ...{ mode: "merge", nowMs: 0, savedFromHlc: 30, conflicts: "siblings" },
      isOwnWrite: (_actor, counter) => counter > baseline,
    }).outcome;
  expect([outcomeAt(15), outcomeAt(0)]).toEqual(["restored", "siblings"]);
});
