/** A continued backup keeps the files of a bucket only while they describe that bucket. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Checkpoint, PROGRESS } from "../../../src/backup/format/checkpoint.ts";
import type { BucketContents } from "../../../src/backup/format/manifest.ts";
import {
  LARGE,
  MANIFEST,
  Site,
  type Store,
  backupsIn,
  expectExit,
  filesIn,
  large,
} from "../../backup/fixture.ts";

const site = new Site();
let store: Store;

beforeAll(async () => {
  store = await site.node();
});
afterAll(() => site[Symbol.asyncDispose]());

async function put(bucket: string, keys: string, value: string): Promise<void> {
  for (const key of keys) await store.put(`${bucket}/${key}`, value);
}

async function drop(bucket: string): Promise<void> {
  for (const key of Object.keys(await store.listed(bucket))) await store.delete(`${bucket}/${key}`);
  await store.ask(`DELETE /v1/buckets/${bucket}`);
}

/**
 * Turns a finished backup into one that was killed, with a checkpoint as every release writes it. The file of the
 * bucket `current` goes on after the checkpoint, which covers its keys up to "b".
 */
function interrupt(folder: string, current: string, changes: Partial<Checkpoint> = {}): void {
  const manifest = JSON.parse(readFileSync(join(folder, MANIFEST), "utf8"));
  const { clusterId, chain, only } = manifest;
  const all: BucketContents[] = manifest.contents;
  const whole = all.find(({ bucket }) => bucket === current)!;
  const text = readFileSync(join(folder, whole.file.name), "utf8").split('{"key":"c"')[0]!;
  const file = { ...whole.file, bytes: text.length, sha256: Bun.SHA256.hash(text, "hex") };
  const checkpoint = {
    ...{ clusterId, chain, only, run: "killed", startedMs: Date.now(), savedMs: Date.now() },
    done: all.filter((contents) => contents !== whole),
    current: { contents: { ...whole, keys: 2, file }, lastKey: "Yg", waiting: [] },
    ...changes,
  };
  writeFileSync(join(folder, PROGRESS), JSON.stringify(checkpoint));
  rmSync(join(folder, MANIFEST));
}

const save = async (place: string, ...args: string[]): Promise<string> =>
  expectExit(await store.run("snapshot", "save", place, ...args), 0).stderr;
const savedAnew = (stderr: string): string[] =>
  Array.from(stderr.matchAll(/^bucket (\S+): starting over/gm), ([, name]) => name!).sort();

async function restored(place: string, bucket: string, copy: string): Promise<object> {
  await store.restore(place, ["--bucket", bucket, "--as", copy]);
  return store.bodies(copy);
}

test("a bucket that was dropped is saved anew, whether it was finished or begun", async () => {
  const place = site.path("plain");
  await store.setBucket("empty", { ttl: 3600 });
  for (const bucket of ["begun", "finished", "gone", "reloaded"]) await put(bucket, "abc", "old");
  await store.setBucket("films", LARGE);
  await store.put("films/a", large("old"));
  await save(place);
  interrupt(place, "begun");
  for (const bucket of ["begun", "empty", "films", "finished", "gone", "reloaded"])
    await drop(bucket);
  const refilled = ["begun", "empty", "films", "finished"];
  for (const bucket of refilled) await put(bucket, "0z", "new");
  await put("reloaded", "abc", "new");

  const stderr = await save(place);
  for (const bucket of [...refilled, "reloaded"])
    expect(readFileSync(join(place, `${bucket}.ndjson`), "utf8"), bucket).toBe(
      `${(await store.exported(bucket)).join("\n")}\n`,
    );
  expect(savedAnew(stderr)).toEqual(["begun", "films", "finished", "reloaded"]);
  expect(Object.keys(filesIn(place)).filter((name) => /gone|large/.test(name))).toEqual([]);
  expect(await restored(place, "begun", "copy")).toEqual({ 0: "new", z: "new" });
});

test("one unchanged key of any kind keeps the files of its bucket, and so do keys that expire", async () => {
  const place = site.path("kinds");
  await store.setBucket("strong", { strong: true });
  await store.setBucket("lww", { conflicts: "lww" });
  await store.setBucket("large", LARGE);
  for (const bucket of ["current", "lww", "strong", "thinned"]) await put(bucket, "abc", "v");
  await store.put("large/a", large("kept"));
  await store.patch("counter/a", { increment: 1 });
  await store.redis("set", `SADD a ${Array.from({ length: 300 }, (_, at) => at).join(" ")}`);
  await store.put("expiring/a", "v", { "X-TTL": "59s" });
  const only = ["--bucket", "current,lww,strong,thinned,large,counter,set,expiring"];
  await save(place, ...only);
  const { [MANIFEST]: _, ...before } = filesIn(place);
  interrupt(place, "current");
  for (const key of ["thinned/a", "current/a", "expiring/a"]) await store.delete(key);
  await store.put("thinned/b", "new");

  const stderr = await save(place, ...only);
  expect(stderr).toContain("going on with the backup");
  expect(savedAnew(stderr)).toEqual([]);
  expect(filesIn(place)).toMatchObject(before);
});

test("the full backup of a chain, and its next point, have only the keys of the new bucket", async () => {
  const place = site.path("chain");
  const chained = ["--incremental", "--bucket", "chained"];
  await put("chained", "abc", "old");
  await save(place, ...chained);
  interrupt(join(place, backupsIn(place)[0]!), "chained");
  await drop("chained");
  await put("chained", "0z", "new");

  expect(savedAnew(await save(place, ...chained))).toEqual(["chained"]);
  expect(await restored(place, "chained", "at-full")).toEqual({ 0: "new", z: "new" });
  await put("chained", "y", "later");
  await save(place, ...chained);
  expect(await restored(place, "chained", "at-point")).toEqual(await store.bodies("chained"));
});

test.each([[[]], [["--keep", "2"]]])(
  "the backup of another cluster is not continued, with a note, and other files stay: %j",
  async (keep) => {
    const place = site.path(`foreign${keep.length}`);
    const args = ["--bucket", "foreign", ...keep];
    await put("foreign", "abc", "v");
    await save(place, ...args);
    interrupt(join(place, backupsIn(place)[0] ?? ""), "foreign", { clusterId: "another" });
    writeFileSync(join(place, "an-export.ndjson"), "");
    const stderr = await save(place, ...args);
    expect(filesIn(place)).toContainKey("an-export.ndjson");
    expect(stderr).toContain("the unfinished backup is not continued: it is of another cluster");
    expect(stderr).not.toContain("going on");
  },
);
