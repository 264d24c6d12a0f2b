/** The choice among the backups of a place, their retention, and the history of a key, with the real commands. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { Site, type Store, backupsIn, expectExit, expectFailure } from "./fixture.ts";

const site = new Site();
let production: Store;
let staging: Store;
let third: Store;

beforeAll(async () => {
  [production, staging, third] = await Promise.all([site.node(), site.node(), site.node()]);
});
afterAll(() => site[Symbol.asyncDispose]());

const snapshot = (...args: string[]) => production.run("snapshot", ...args);

test("a rollback takes the later points of its bucket, and refuses to pass over them", async () => {
  const place = site.path("partial");
  const points = ["--bucket", "users", "--incremental"];
  await production.put("users/old", "1");
  await production.save(place, ...points);
  await production.save(place, "--keep", "3");
  await production.fill("users", 30);
  await production.save(place, ...points);
  const good = await production.listed("users");
  const exact = ["--exact", "--at", new Date(Date.now() + 2).toISOString()];
  await production.put("users/junk", "1");
  expectFailure(await snapshot("restore", place, "--yes", ...exact), "--bucket users separately");
  await production.restore(place, ["--bucket", "users", ...exact]);
  expect(await production.listed("users")).toEqual(good);
});

test("a shared place gives a cluster its own backups, and the question names a foreign one", async () => {
  const place = site.path("shared");
  await production.put("shared/key", "production");
  await staging.put("shared/key", "staging");
  await production.save(place, "--incremental");
  for (const mode of [[], ["--exact"]])
    expectFailure(await third.run("snapshot", "restore", place, ...mode), /another cluster.*\?/);
  await staging.save(place, "--keep", "3");
  await production.put("shared/key", "bad");
  await production.restore(place, ["--bucket", "shared", "--exact"]);
  expect(await production.bodies("shared")).toEqual({ key: "production" });
  await production.save(place, "--incremental");
  expectFailure(await third.run("snapshot", "restore", place, "--yes"), "of different clusters");
});

test("the empty backup of a new cluster does not hide the later one of the cluster that it replaces", async () => {
  const place = site.path("moving");
  await production.put("moving/key", "1");
  for (const store of [third, production]) await store.save(place, "--keep", "1");
  expectFailure(await third.run("snapshot", "restore", place, "--yes"), "name one of them");
});

test("plain backups and chains are counted apart, and each listed time selects its backup", async () => {
  const place = site.path("kinds");
  await production.save(place, "--incremental");
  for (const _ of [1, 2]) await production.save(place, "--keep", "1");
  const [chain, plain, ...more] = backupsIn(place);
  expect([typeof plain, more]).toEqual(["string", []]);
  const rows = [...(await snapshot("ls", "--from", place)).stdout.matchAll(/^(\S+z) {2}(\S+)/gm)];
  expect(rows).toHaveLength(2);
  for (const [, name, time] of rows)
    expect((await snapshot("restore", place, "--at", time!)).stderr).toContain(
      `by then is ${place}/${name}`,
    );
  await production.save(place, "--incremental", "--full-every", "0", "--keep", "1");
  expect(backupsIn(place)).toEqual([plain!, expect.not.stringContaining(chain!)]);
});

test.each([[[]], [["--incremental", "--full-every", "0"]]])(
  "`--keep` %j removes what its cluster has abandoned before it needs the space",
  async (kind: string[]) => {
    const place = site.path(`abandoned-${kind.length}`);
    await production.put("nightly/key", "1");
    await production.save(place, "--keep", "1", ...kind);
    const [complete] = backupsIn(place);
    const { clusterId } = JSON.parse(readFileSync(`${place}/${complete}/snapshot.json`, "utf8"));
    const dayAgoMs = Date.now() - 86_400_000;
    const stopped = { clusterId, startedMs: dayAgoMs, savedMs: dayAgoMs, done: [] };
    const [gone, staying] = [
      [stopped, { ...stopped, only: ["nightly"] }, undefined],
      [
        { ...stopped, clusterId: "another" },
        { ...stopped, savedMs: Date.now() },
      ],
    ].map((checkpoints, month) =>
      checkpoints.map((checkpoint, day) => {
        const name = `2020-0${month + 1}-0${day + 1}t02-00-00z`;
        mkdirSync(`${place}/${name}`);
        writeFileSync(`${place}/${name}/nightly.ndjson`, "\n");
        if (checkpoint !== undefined)
          writeFileSync(`${place}/${name}/snapshot.hutch-progress`, JSON.stringify(checkpoint));
        return name;
      }),
    );
    const { stderr } = expectExit(await snapshot("save", place, "--keep", "1", ...kind), 0);
    const before = stderr.slice(0, stderr.indexOf("bucket nightly"));
    const removed = [...before.matchAll(/removed the \w+ backup (\S+)/g)].map(([, name]) => name);
    expect(removed.toSorted()).toEqual(gone!);
    expect(readdirSync(place)).toContain(staying![0]!);
  },
);

test("a local time is read in the system's zone, or refused", async () => {
  writeFileSync(site.path("localtime"), "TZif2\nCST-8\n");
  const read = async (TZ: string, time = "2026-01-02 08:00") =>
    (await production.with({ TZ }).run("snapshot", "restore", site.path("none"), "--at", time))
      .stderr;
  const right = "is 2026-01-02T00:00:00.000Z";
  for (const zone of ["CST-8", `:${site.path("localtime")}`])
    expect(await read(zone)).toContain("an offset such as");
  expect(await read("CST-8", "2026-01-02T08:00+08:00")).toContain(right);
  expect(await read("Asia/Shanghai")).toContain(right);
  expect(await read("UTC0", "2026-01-02")).toContain(right);
});

test("`ls --key` shows every version, and `--undelete` finds the last value behind a saved delete", async () => {
  const place = site.path("history");
  const save = () => production.save(place, "--bucket", "notes", "--incremental");
  await production.put("notes/b", "only");
  for (const value of ["first", "second", "last"]) {
    await production.put("notes/a", value);
    await save();
  }
  for (const key of ["a", "b"]) await production.delete(`notes/${key}`);
  await production.put("notes/c", "later");
  await save();
  const { stdout } = expectExit(await snapshot("ls", "--from", place, "--key", "notes/a"), 0);
  const rows = [...stdout.matchAll(/^\S+z {2}(\S+) {2}(\w+)/gm)];
  expect(rows.map((row) => row[2])).toEqual(["deleted", "value", "value", "value"]);
  const undelete = ["--undelete", "--key", "notes/a", "--key"];
  expectFailure(
    await snapshot("restore", place, ...undelete, "notes/c"),
    `--at ${rows[1]![1]} --key notes/a`,
  );
  await production.restore(place, [...undelete, "notes/b"]);
  expect(await production.bodies("notes")).toEqual({ a: "last", b: "only", c: "later" });
  await production.restore(place, ["--key", "notes/a", "--overwrite", "--at", rows[2]![1]!]);
  expect(await production.bodies("notes")).toMatchObject({ a: "second" });
});

test("staging is refreshed beside a later partial backup, and is warned of its own old data", async () => {
  const place = site.path("refresh");
  const [source, copy] = await Promise.all([site.node(), site.node()]);
  await source.put("users/ann", "1");
  await source.save(place, "--keep", "3");
  await source.save(place, "--keep", "3", "--bucket", "users");
  expect((await copy.restore(place, ["--exact"])).stderr).toContain("has only some buckets");
  expect(await copy.bodies("users")).toEqual({ ann: "1" });
  for (const store of [copy, source]) await store.save(place, "--keep", "3");
  expect((await copy.restore(place, ["--exact"])).stderr).toMatch(
    /warning: this cluster gets its own data.*name that folder/,
  );
});
