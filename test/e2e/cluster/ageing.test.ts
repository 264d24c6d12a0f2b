/** The short form of `bun run drill:ageing`, and controls which show that its checks can fail. */
// Needs real time.
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { BunClock } from "../../../src/bun/clock/clock.ts";
import { BunDisk } from "../../../src/bun/disk/disk.ts";
import { BunRandom } from "../../../src/bun/random.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { AgeingDrill } from "../../harness/drills/ageing/ageing-drill.ts";
import { diskUseOf } from "../../harness/drills/ageing/disk-use.ts";
import { SHORT } from "../../harness/drills/ageing/plans.ts";
import { Requests } from "../../harness/drills/ageing/requests.ts";
import { AT_REST, violationsOf } from "../../harness/drills/ageing/rest.ts";
import { withDirectory } from "../../harness/node-process.ts";
import { DEFAULT_STORE_OPTIONS, openStore } from "../../harness/parts/open-store.ts";
import { sliced } from "../../support/long-run.ts";

const MIB = 1024 * 1024;
/** A rest ends as soon as the space has returned, so only a failure or a very slow machine takes this long. */
const REST_MS = 120_000;
const DRILL_MS_MAX = 15 * 60_000;
const STALLED_FLUSH = join(import.meta.dir, "stalled-flush.fixture.ts");

function expectSoundAgeing(preloads: readonly string[] = []): Promise<void> {
  return withDirectory(async (directory) => {
    const notes: string[] = [];
    const note = (line: string): void => void notes.push(line);
    const options = { plan: SHORT, directory, seed: "e2e", restMs: REST_MS, note, preloads };
    const drill = new AgeingDrill(options);
    try {
      expect(await drill.run(), notes.join("\n")).toEqual([]);
    } finally {
      await drill.stop();
    }
  });
}

test(
  "an ageing cluster fails no write, holds none up, loses none, and frees its dead bytes at each rest",
  () => expectSoundAgeing(),
  DRILL_MS_MAX,
);

// In the normal run, the next two tests guard the limits that end such a drill.
if (sliced(true, false))
  test(
    "a flush that holds up writes for a minute fails the drill",
    () =>
      expect(expectSoundAgeing([STALLED_FLUSH])).rejects.toThrow(
        /has taken more than|were repeated/,
      ),
    DRILL_MS_MAX,
  );

test("a write that is held up fails the drill, alone or in a batch", async () => {
  const stall = Promise.withResolvers<void>();
  const respond = () => stall.promise.then(() => new Response(null, { status: 204 }));
  using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: respond });
  const requests = new Requests(new Prng("stall"), 1, 50);
  requests.urls = [server.url.origin];
  await expect(requests.send("PUT", "/k", {})).rejects.toThrow("PUT /k has taken more than 50 ms");
  await expect(requests.batch([{}])).rejects.toThrow("a batch has taken more than 50 ms");
  stall.resolve();
});

test("too many retries fail the drill, although each request succeeds in the end", async () => {
  let count = 0;
  const respond = (): Response =>
    Response.json({ results: [{ status: ++count % 2 === 1 ? 504 : 204 }] });
  using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: respond });
  const requests = new Requests(new Prng("retries"), 1);
  requests.urls = [server.url.origin];
  expect(await requests.batch([{}])).toEqual([{ status: 204 }]);
  await expect(requests.batch([{}])).rejects.toThrow("More than 1 requests were repeated");
});

test.each([
  ["tables", 1000],
  ["blobs", 50_000],
])("overwritten values in %s are used bytes, but no live ones", (_, valueBytes) =>
  withDirectory(async (directory) => {
    const world = { disk: new BunDisk(directory), clock: new BunClock(), random: new BunRandom() };
    const options = { ...DEFAULT_STORE_OPTIONS, diskReserveBytes: 1 };
    const { store, close } = await openStore(world, options);
    // Two fifths are overwritten, so that a compaction may keep the first blob.
    for (const count of [100, 40]) {
      const batch = new WriteBatch();
      for (let key = 0; key < count; key++) batch.put(utf8(`key ${key}`), randomBytes(valueBytes));
      await store.apply(batch);
      await store.flush();
    }
    await close();
    const { usedBytes, liveBytes } = await diskUseOf(directory);
    expect(usedBytes / (100 * valueBytes)).toBeCloseTo(1.42, 1);
    expect(liveBytes / (100 * valueBytes)).toBeCloseTo(1.02, 1);
  }),
);

test("a rest fails for dead bytes on one node, for values that stay, and for a missing replica", () => {
  const violationsWith = (usedMib: number, liveMib: number): string[] => {
    const uses = [
      { name: "n1", usedBytes: 10 * MIB, liveBytes: 10 * MIB },
      { name: "n2", usedBytes: usedMib * MIB, liveBytes: liveMib * MIB },
    ];
    return violationsOf(uses, { min: 19 * MIB, max: 21 * MIB }, AT_REST);
  };
  expect(violationsWith(13.9, 10)).toEqual([]);
  expect(violationsWith(14.1, 10)).toEqual([expect.stringContaining("n2 takes 14.1 MiB")]);
  expect(violationsWith(12, 12)).toEqual([expect.stringContaining("keep 22.0 live MiB")]);
  expect(violationsWith(8, 8)).toEqual([expect.stringContaining("keep 18.0 live MiB")]);
});
