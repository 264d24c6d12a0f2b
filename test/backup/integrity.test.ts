/** A backup is whole, or `save`, `verify` and `restore` say that it is not. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { sliced } from "../support/long-run.ts";
import { WHY_NO_S3 } from "../harness/s3-server.ts";
import {
  counts,
  expectExit,
  expectFailure,
  filesIn,
  LARGE,
  large,
  MANIFEST,
  Site,
  type Store,
  verify,
} from "./fixture.ts";
import { until } from "../harness/until.ts";
import { midway } from "./gate.ts";
import { testUnless } from "../harness/skips.ts";
import { DEFAULT_THRESHOLDS } from "../harness/timeouts.ts";

const PAUSE_MS = 4000;
const PROGRESS = "snapshot.hutch-progress";
/** A save records its progress this often. */
const CHECKPOINT_MS = 5000;

/** Each returns the damaged content of a file, or `undefined` for a missing file. */
const DAMAGES: Readonly<Record<string, (bytes: Buffer) => Buffer | undefined>> = {
  // A cut at the end of a line leaves a file that still parses.
  cut: (bytes) => bytes.subarray(0, bytes.lastIndexOf("\n", bytes.length >> 1) + 1 || 10),
  changed(bytes) {
    const copy = Buffer.from(bytes);
    copy[copy.length >> 1]! ^= 1;
    return copy;
  },
  emptied: () => Buffer.alloc(0),
  missing: () => undefined,
};

async function whileDamaged(
  path: string,
  damage: (bytes: Buffer) => Buffer | undefined,
  body: () => Promise<void>,
): Promise<void> {
  const whole = readFileSync(path);
  const damaged = damage(whole);
  if (damaged === undefined) rmSync(path);
  else writeFileSync(path, damaged);
  try {
    await body();
  } finally {
    writeFileSync(path, whole);
  }
}

describe("a finished backup", () => {
  const site = new Site();
  const place = site.path("backup");
  let source: Store;
  let empty: Store;

  beforeAll(async () => {
    [source, empty] = await Promise.all([site.node(), site.node()]);
    await source.put("first/key", "comes before every damaged file");
    await source.setBucket("media", LARGE);
    await source.put("media/film", large("film"), { "X-Meta-Title": "Tea" });
    await source.fill("users", 1234);
    await source.save(place);
  });
  afterAll(() => site[Symbol.asyncDispose]());

  /** Both commands fail and name the file, and the restore has written nothing. */
  async function expectRefused(at: string, name: string | RegExp, environment = {}): Promise<void> {
    const runs = await Promise.all([
      verify(at, environment),
      empty.with(environment).run("snapshot", "restore", at, "--yes"),
    ]);
    for (const run of runs) expectFailure(run, name);
    expect(await empty.bucketNames()).toEqual([]);
  }

  test("the manifest has the count, the length and the SHA-256 sum of a bucket", () => {
    const manifest = readFileSync(join(place, MANIFEST), "utf8");
    expect(manifest).toMatch(/\b1234\b/);
    expect(manifest).toContain(String(statSync(join(place, "users.ndjson")).size));
    expect(manifest).toContain(filesIn(place)["users.ndjson"]!);
  });

  test("it verifies without a cluster, also after it was moved", async () => {
    cpSync(place, site.path("moved"), { recursive: true });
    expectExit(await verify(site.path("moved")), 0);
  });

  test("a restore and a second save leave it as it is", async () => {
    const files = filesIn(place);
    await source.restore(place);
    expectFailure(await source.run("snapshot", "save", place), place);
    expect(filesIn(place)).toEqual(files);
  });

  test.each(Object.keys(DAMAGES))("it is refused when any one file is %s", async (kind) => {
    const files = Object.keys(filesIn(place)).filter(
      (file) => statSync(join(place, file)).size > 0 && file !== "first.ndjson",
    );
    expect(files).toContain(MANIFEST);
    expect(files.some((file) => file.startsWith("media.large/"))).toBe(true);
    for (const file of files)
      await whileDamaged(join(place, file), DAMAGES[kind]!, () =>
        expectRefused(place, basename(file)),
      );
  });

  test("it is refused when a property or a bucket of the manifest is changed", async () => {
    const edits = [
      (text: string) => text.replace(/("readOnly":\s*)false/, "$1true"),
      (text: string) => {
        const manifest = JSON.parse(text) as { buckets: unknown[] };
        return JSON.stringify({ ...manifest, buckets: manifest.buckets.slice(0, -1) }, null, 2);
      },
    ];
    for (const edit of edits)
      await whileDamaged(
        join(place, MANIFEST),
        (bytes) => Buffer.from(edit(bytes.toString())),
        () => expectRefused(place, MANIFEST),
      );
  });

  test("a place without a backup is refused", () => expectRefused(site.path("nothing"), "nothing"));

  testUnless(WHY_NO_S3)("it is refused when a compressed part in S3 is damaged", async () => {
    const { environment, objects } = await site.s3();
    await source.with(environment).save("s3://backups/one");
    expectExit(await verify("s3://backups/one", environment), 0);
    const part = join(objects, "one", "users.ndjson.000000.gz");
    const lines = Buffer.from(Bun.gunzipSync(readFileSync(part)));
    expect(lines.equals(readFileSync(join(place, "users.ndjson")))).toBe(true);
    const repacked = () => Buffer.from(Bun.gzipSync(new Uint8Array(DAMAGES["cut"]!(lines)!)));
    for (const damage of [...Object.values(DAMAGES), repacked])
      await whileDamaged(part, damage, () =>
        expectRefused("s3://backups/one", "users.ndjson", environment),
      );
  });
});

test("an empty cluster can be saved, verified and restored", async () => {
  await using site = new Site();
  const store = await site.node();
  await store.save(site.path("backup"));
  expectExit(await verify(site.path("backup")), 0);
  expect((await store.restore(site.path("backup"))).buckets).toEqual([]);
});

const INTERRUPTED = [
  // The save with --keep also goes to a directory.
  ...sliced([{ title: "to a directory", isS3: false, args: [] }], []),
  { title: "to S3", isS3: true, args: [] },
  { title: "with --keep", isS3: false, args: ["--keep", "2"] },
];

for (const { title, isS3, args } of INTERRUPTED)
  testUnless(isS3 ? WHY_NO_S3 : undefined, test.concurrent)(
    `a killed save ${title} goes on`,
    async () => {
      await using site = new Site();
      const source = await site.node();
      const s3 = isS3 ? await site.s3() : undefined;
      const environment = s3?.environment ?? {};
      const folder = join(s3?.objects ?? site.path(), "backup");
      const place = s3 === undefined ? folder : "s3://backups/backup";
      const digestsOf = (name: string): string[] =>
        Object.entries(filesIn(folder)).flatMap(([path, sum]) =>
          basename(path) === name ? [sum] : [],
        );
      await source.fill("users", 4000, { bytes: 1000 });
      const [gated, gate] = await site.gated(source);

      // The export has about 4.6 MB. It stalls until a checkpoint is due, and is killed after that checkpoint.
      const stalled = gate.closeAfter(1_500_000);
      const save = gated.with(environment).start("snapshot", "save", place, ...args);
      site.defer(() => save.end("SIGKILL"));
      await midway(stalled, save.exited);
      const [first] = digestsOf(PROGRESS);
      await Bun.sleep(CHECKPOINT_MS);
      gate.open();
      await midway(gate.closeAfter(2_000_000), save.exited);
      await until("a checkpoint is saved", () => digestsOf(PROGRESS).some((sum) => sum !== first));
      await save.end("SIGKILL");
      gate.reset();
      expect(digestsOf(MANIFEST)).toEqual([]);
      expectFailure(await verify(place, environment), MANIFEST);

      const bytesBefore = gate.bytes;
      await gated.with(environment).save(place, ...args);
      expect(gate.bytes - bytesBefore).toBeLessThan(4_000_000);
      expect(digestsOf(PROGRESS)).toEqual([]);
      const copied = await source
        .with(environment)
        .restore(place, ["--bucket", "users", "--as", "copy"]);
      expect(copied.counts).toEqual(counts({ restored: 4000 }));
      expect(await source.listed("copy")).toEqual(await source.listed("users"));
    },
  );

// Beside the saves above, the nodes of this cluster stall on two cores and refuse its first writes.
test("three nodes give a whole backup or none after a pause, and a whole one with a dead node", async () => {
  await using site = new Site();
  const cluster = await site.cluster("cluster", [], DEFAULT_THRESHOLDS);
  const store = site.storeAt(cluster.url(0));
  await store.fill("users", 200);
  await store.put("small/key", "value");
  const expectWhole = async (place: string): Promise<void> => {
    expect((await store.restore(place, ["--dry-run"])).counts.unchanged).toBe(201);
  };

  for (const index of [0, 1, 2]) await cluster.kill(index, "SIGSTOP");
  const saving = store.run("snapshot", "save", site.path("paused"));
  await Bun.sleep(PAUSE_MS);
  for (const index of [0, 1, 2]) await cluster.kill(index, "SIGCONT");
  if ((await saving).exitCode === 0) await expectWhole(site.path("paused"));
  else {
    expectExit(await saving, 69);
    expect(existsSync(site.path("paused", MANIFEST))).toBe(false);
  }

  await cluster.kill(2);
  await store.save(site.path("degraded"));
  await expectWhole(site.path("degraded"));
});
