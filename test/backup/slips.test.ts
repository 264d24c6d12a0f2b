/** An operator strays from the runbook of docs/backup.md. Each slip is harmless, or the output shows the way back. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { hutch } from "../harness/node-process.ts";
import { expectExit, Site, type Store } from "./fixture.ts";

const site = new Site();
const place = site.path("points");
let store: Store;
let deployed: string;

const restore = (...args: string[]) => store.run("snapshot", "restore", place, ...args);
const drop = (bucket: string) => store.run("buckets", "delete", bucket, "--with-keys", "--yes");

beforeAll(async () => {
  store = await site.node();
  await store.setBucket("locks", { strong: true });
  for (const path of ["users/ann", "users/bob", "locks/a"]) await store.put(path, "good");
  await store.save(place, "--incremental");
  deployed = new Date().toISOString();
  await store.put("users/ann", "bad");
  await store.delete("users/bob");
  for (const _ of ["its keys", "the strong bucket"]) expectExit(await drop("locks"), 0);
  await store.setBucket("users", { readOnly: true });
  await store.save(place, "--incremental");
});
afterAll(() => site[Symbol.asyncDispose]());

test("--changed-since takes the backup from before its time, and warns of a later one", async () => {
  const undo = ["--bucket", "users", "--exact", "--list", "--changed-since", deployed];
  expect((await restore(...undo)).stdout).toBe("overwrite\tusers/ann\nrestore\tusers/bob\n");
  expect((await restore(...undo, "--at", "0s")).stderr).toContain("the backup ended after");
});

test.each(["--at", "--changed-since"])("%s refuses a time in the future", async (flag) => {
  const time = new Date(Date.now() + 3_600_000).toISOString();
  expect(expectExit(await restore(flag, time, "--exact", "--yes"), 78).stderr).toContain(
    `Cannot use ${flag} "${time}": want a time in the past`,
  );
});

test("--exact refuses an empty prefix", async () => {
  const run = await restore(
    "--bucket",
    "users",
    "--prefix",
    "a",
    "--prefix",
    "",
    "--exact",
    "--yes",
  );
  expect(expectExit(run, 64).stderr).toContain("empty --prefix");
});

test("a restore of the newest point leads to the earlier ones", async () => {
  expect((await restore("--key", "users/bob", "--overwrite")).stderr).toMatch(
    /--at TIME.*snapshot ls/s,
  );
  expect((await restore("--key", "users/bob", "--undelete")).stderr).toContain("Write 1 key");
  expect(expectExit(await restore("--bucket", "locks"), 64).stderr).toMatch(
    /--bucket locks.* --at \d{4}-|--at \d{4}-.*--bucket locks/,
  );
});

test("--exact names the buckets that it changes, and those that the backup lacks", async () => {
  await store.put("own/key", "1");
  const { stderr } = await restore("--at", deployed, "--exact");
  expect(stderr).toContain("stay as they are: own\n");
  expect(stderr).toContain("Write 3 keys in locks, users as of");
});

test("a key of a dropped strong bucket comes back", async () => {
  await store.restore(place, ["--at", deployed, "--key", "locks/a", "--undelete"]);
  expect(await store.bodies("locks")).toEqual({ a: "good" });
  expect(await store.properties("locks")).toMatchObject({ strong: true });
});

test("a bucket that was saved while read-only names the command that admits writers", async () => {
  const command = "hutch buckets set copy --read-only false";
  expect((await restore("--bucket", "users", "--as", "copy", "--yes")).stderr).toContain(command);
  expect(expectExit(await drop("copy"), 78).stderr).toContain(command);
});

test("a plain backup beside recovery points neither ends nor hides them", async () => {
  await store.save(place);
  await store.put("own/later", "1");
  await store.save(place, "--incremental");
  expectExit(await restore("--key", "own/later", "--dry-run"), 0);
  await store.restore(place, ["--bucket", "users", "--at", deployed, "--exact"]);
  expect(await store.bodies("users")).toEqual({ ann: "good", bob: "good" });
});

test("--at looks past a later backup in the place itself", async () => {
  const nightly = site.path("nightly");
  await store.save(nightly, "--keep", "2");
  const between = new Date().toISOString();
  await store.save(nightly);
  await store.restore(nightly, ["--at", between, "--dry-run"]);
});

test("the backup of a half restored successor is chosen with a warning", async () => {
  const [successor, series] = [await site.node(), site.path("series")];
  for (const key of ["x/1", "x/2", "y/1"]) await store.put(key, "1");
  for (const key of ["x/1", "y/1"]) await successor.put(key, "1");
  for (const one of [store, successor]) await one.save(series, "--keep", "2", "--bucket", "x,y");
  const { stderr } = await successor.run("snapshot", "restore", series, "--yes");
  expect(stderr).toContain("of an earlier cluster has 3");
});

test("the steps for a bucket that an application has written first end with the saved kind", async () => {
  const [target, series] = [await site.node(), site.path("kinds")];
  await store.setBucket("limits", { cache: { bytesMax: "16MiB" }, ttl: 60 });
  await store.setBucket("state", { strong: true, ttl: 3600 });
  for (const path of ["state/ann", "plain/ann"]) await store.put(path, "saved");
  const save = () => store.save(series, "--incremental", "--bucket", "limits,plain,state");
  await save();
  await store.put("plain/bob", "saved");
  await save();
  await target.patch("limits/ann", { increment: 1 });
  await target.put("state/ann", "early");
  await target.setBucket("plain", { strong: true });
  await target.put("plain/ann", "early");

  const { stderr } = expectExit(await target.run("snapshot", "restore", series, "--yes"), 78);
  // The steps name the point that was chosen.
  await store.put("plain/eve", "later");
  await save();
  const [limits, plain, state] = stderr
    .split("Cannot restore into")
    .slice(1)
    .map((text) => text.match(/(?<=^ {2})\w.*/gm)!);
  const follow = async (step: string) => {
    const words = [...step.split(" ").slice(1), "--yes"];
    // A step without the --url of the restore would go to the source.
    const environment = { XDG_STATE_HOME: site.stateHome, HUTCH_URL: store.url };
    expectExit(await hutch(words, { environment }), 0);
  };
  for (const steps of [limits, plain]) for (const step of steps.slice(0, -1)) await follow(step);
  expect(state[1]).toContain("wait until their tombstones are collected");
  await follow(state.at(-1)!.replace("NAME", "state-2"));

  for (const name of ["limits", "plain", "state-2"])
    expect(await target.properties(name)).toEqual(await store.properties(name.replace("-2", "")));
  await target.patch("limits/ann", { increment: 1 });
  const counter = await target.ask("GET /v1/kv/limits/ann");
  expect([await counter.text(), counter.headers.has("X-Expires-At")]).toEqual(["1", true]);
  expect(await target.bodies("plain")).toEqual({ ann: "saved", bob: "saved" });
  expect(await target.bodies("state-2")).toEqual({ ann: "saved" });
});
