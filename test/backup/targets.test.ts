/** Where backups go, which ones `--keep` removes, and what a failing target leaves behind. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hutch } from "../harness/node-process.ts";
import { WHY_NO_S3 } from "../harness/s3-server.ts";
import {
  backupsIn,
  expectExit,
  expectFailure,
  filesIn,
  MANIFEST,
  Site,
  type Store,
  verify,
} from "./fixture.ts";
import { midway } from "./gate.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { EXCUSES } from "../harness/excuses.ts";

const succeeds = (...words: string[]): boolean => Bun.spawnSync(words).success;
const mountSmall = (directory: string): boolean =>
  succeeds("mount", "-t", "tmpfs", "-o", "size=512k", "tmpfs", directory);

function canMount(): boolean {
  const directory = mkdtempSync(join(tmpdir(), "hutch-mount-"));
  const isPossible = mountSmall(directory) && succeeds("umount", directory);
  rmSync(directory, { recursive: true });
  return isPossible;
}

const WHY_NO_MOUNT = lacking("mount") ?? (canMount() ? undefined : EXCUSES.mounts);

/** A file system of 512 KiB that is unmounted with the site. */
function smallPlaceIn(own: Site): string {
  const place = own.path("tiny");
  mkdirSync(place);
  expect(mountSmall(place)).toBe(true);
  own.defer(() => succeeds("umount", place));
  return place;
}

const site = new Site();
/** A cluster with one key. */
let small: Store;
/** A cluster with about 2 MB. */
let big: Store;

beforeAll(async () => {
  [small, big] = await Promise.all([site.node(), site.node()]);
  await small.put("notes/key", "value");
  await big.fill("users", 2000, { bytes: 1000 });
});
afterAll(() => site[Symbol.asyncDispose]());

/** Returns a check that the backups in the folder are still the same ones, with the same files. */
function remember(folder: string): () => void {
  const state = () => backupsIn(folder).map((name) => [name, filesIn(join(folder, name))]);
  const before = state();
  expect(before).not.toEqual([]);
  return () => expect(state()).toEqual(before);
}

test("other schemes are usage errors and create no folder", async () => {
  const directory = site.path("current");
  mkdirSync(directory);
  const lines = [
    ["save", "gs://backups/hutch", "--url", small.url],
    ["save", "file:///backups", "--url", small.url],
    ["verify", "gs://backups/hutch"],
    ["restore", "gs://backups/hutch", "--yes", "--url", small.url],
  ];
  for (const line of lines)
    expect(expectExit(await hutch(["snapshot", ...line], { directory }), 64).stderr).toContain(
      "s3://",
    );
  expect(readdirSync(directory)).toEqual([]);
});

test("--keep takes only a positive whole number", async () => {
  for (const count of ["0", "1.5", "many"])
    expectFailure(
      await small.run("snapshot", "save", site.path("unused"), "--keep", count),
      "--keep",
    );
  expect(existsSync(site.path("unused"))).toBe(false);
});

for (const kind of ["a directory", "S3"])
  testUnless(kind === "S3" ? WHY_NO_S3 : undefined)(
    `--keep in ${kind} removes only the older backups of the same cluster`,
    async () => {
      await using own = new Site();
      const s3 = kind === "S3" ? await own.s3() : undefined;
      const environment = s3?.environment ?? {};
      const folder = join(s3?.objects ?? own.path(), "nightly");
      const place = s3 === undefined ? folder : "s3://backups/nightly";
      const store = (await own.node()).with(environment);

      await small.with(environment).save(place, "--keep", "2");
      const [foreign] = backupsIn(folder);
      mkdirSync(join(folder, "notes"));
      writeFileSync(join(folder, "notes", "readme.txt"), "is no backup");
      const made: string[] = [];
      for (const day of ["Monday", "Tuesday", "Wednesday"]) {
        await store.put("days/today", day);
        await store.save(place, "--keep", "2");
        made.push(backupsIn(folder).at(-1)!);
      }
      expect(made[0]).toMatch(/^\d{4}-?\d\d-?\d\d/);
      expect(backupsIn(folder)).toEqual([foreign!, made[1]!, made[2]!]);
      expect(filesIn(join(folder, made[0]!))).toEqual({});
      expect(existsSync(join(folder, "notes", "readme.txt"))).toBe(true);

      // The place itself stands for its newest backup, and a dated folder for that one.
      await store.restore(place, ["--bucket", "days", "--as", "newest"]);
      await store.restore(`${place}/${made[1]}`, ["--bucket", "days", "--as", "older"]);
      expect(await store.bodies("newest")).toEqual({ today: "Wednesday" });
      expect(await store.bodies("older")).toEqual({ today: "Tuesday" });
      expectExit(await verify(place, environment), 0);
      const newest = join(folder, made[2]!);
      rmSync(
        join(
          newest,
          readdirSync(newest).find((name) => name.startsWith("days."))!,
        ),
      );
      expectFailure(await verify(place, environment), made[2]!);
    },
  );

describe.concurrent("a failing target leaves no manifest and keeps the older backups", () => {
  testUnless(WHY_NO_MOUNT)("the file system is full", async () => {
    await using own = new Site();
    const place = smallPlaceIn(own);
    const store = await own.node();
    await store.put("notes/key", "value");
    await store.save(place, "--keep", "1");
    const expectUntouched = remember(place);
    await store.fill("users", 1000, { bytes: 1000 });
    const run = await store.run("snapshot", "save", place, "--keep", "1");
    expectFailure(run, /no space|full/i);
    expect(run.stderr).toContain(place);
    expectUntouched();
    expectExit(await verify(place), 0);
  });

  testUnless(WHY_NO_MOUNT)("a backup that fits succeeds after one that did not", async () => {
    await using own = new Site();
    const place = smallPlaceIn(own);
    const store = await own.node();
    await store.fill("users", 10, { bytes: 100_000 });
    expectFailure(await store.run("snapshot", "save", place, "--keep", "1"), /no space|full/i);
    for (const key of Object.keys(await store.contents("users")).slice(1))
      await store.delete(`users/${key}`);
    await store.save(place, "--keep", "1");
    expect(readdirSync(place)).toHaveLength(1);
  });

  test("the folder is removed during the save", async () => {
    const place = site.path("vanishing");
    await big.save(place, "--keep", "1");
    const expectUntouched = remember(place);
    const [gated, gate] = await site.gated(big);
    const closed = gate.closeAfter(1_500_000);
    const saving = gated.run("snapshot", "save", place, "--keep", "1");
    await midway(closed, saving);
    const begun = readdirSync(place).filter((name) => !existsSync(join(place, name, MANIFEST)));
    expect(begun).toHaveLength(1);
    rmSync(join(place, begun[0]!), { recursive: true, maxRetries: 3 });
    gate.open();
    expectFailure(await saving, place);
    expectUntouched();
  });

  test("the place is a file", async () => {
    writeFileSync(site.path("file"), "text");
    expectFailure(await small.run("snapshot", "save", site.path("file")), site.path("file"));
  });

  testUnless(WHY_NO_S3)("the S3 server dies during the save", async () => {
    const s3 = await site.s3();
    const place = "s3://backups/nightly";
    await big.with(s3.environment).save(place, "--keep", "1");
    const expectUntouched = remember(join(s3.objects, "nightly"));
    const [gated, gate] = await site.gated(big);
    const closed = gate.closeAfter(1_500_000);
    const impatient = gated.with({ ...s3.environment, AWS_MAX_ATTEMPTS: "3" });
    const saving = impatient.run("snapshot", "save", place, "--keep", "1");
    await midway(closed, saving);
    await s3.kill();
    gate.open();
    expectFailure(await saving, place);
    expectUntouched();

    await s3.resume();
    expectExit(await verify(place, s3.environment), 0);
    await big.with(s3.environment).save(place, "--keep", "1");
    expect(backupsIn(join(s3.objects, "nightly"))).toHaveLength(1);
    expectExit(await verify(place, s3.environment), 0);
  });

  testUnless(WHY_NO_S3)("the S3 server refuses the credentials or lacks the bucket", async () => {
    const { environment, objects } = await site.s3();
    const place = "s3://backups/nightly";
    await small.with(environment).save(place, "--keep", "1");
    const files = filesIn(objects);
    const wrong = { ...environment, AWS_SECRET_ACCESS_KEY: "not-the-secret" };
    const runs = await Promise.all([
      small.with(wrong).run("snapshot", "save", place, "--keep", "1"),
      small.with(wrong).run("snapshot", "restore", place, "--yes"),
      verify(place, wrong),
    ]);
    for (const run of runs) {
      expectFailure(run, /credentials|AWS_SECRET_ACCESS_KEY/);
      expect(run.stderr).not.toContain("not-the-secret");
    }
    expectFailure(await small.with(environment).run("snapshot", "save", "s3://absent/x"), "absent");
    expect(filesIn(objects)).toEqual(files);
  });
});
