/** Recovery points and partial backups, with the real commands. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  cpSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { hutch } from "../harness/node-process.ts";
import { WHY_NO_S3 } from "../harness/s3-server.ts";
import { testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import {
  COLLECTING,
  LARGE,
  MANIFEST,
  Site,
  type Store,
  backupsIn,
  expectExit,
  expectFailure,
  filesIn,
  large,
  verify,
} from "./fixture.ts";

const site = new Site();
let store: Store;
let target: Store;
let copyCount = 0;

beforeAll(async () => {
  [store, target] = await Promise.all([site.node(), site.node()]);
});
afterAll(() => site[Symbol.asyncDispose]());

/** Returns the end of the point. */
async function point(from: Store, place: string, ...args: string[]): Promise<string> {
  const run = await from.run("snapshot", "save", place, "--incremental", ...args);
  return /recovery point at (\S+)/.exec(expectExit(run, 0).stdout)![1]!;
}

async function restored(into: Store, place: string, bucket: string, ...args: string[]) {
  const copy = `copy-${++copyCount}`;
  await into.restore(place, ["--bucket", bucket, "--as", copy, ...args]);
  return into.bodies(copy);
}

const listed = async (place: string, ...args: string[]) =>
  (await hutch(["snapshot", "ls", "--from", place, ...args])).stdout;
const pointsIn = (place: string) =>
  Object.keys(filesIn(place)).filter((path) => /points\/.*json$/.test(path));

async function expectEachPoint(place: string, environment = {}): Promise<void> {
  const [from, into] = [(await site.node()).with(environment), target.with(environment)];
  await from.setBucket("users", LARGE);
  for (const key of ["stays", "grows", "goes"]) await from.put(`users/${key}`, key);
  await from.put("users/shrinks", large("a"));
  await from.save(place, "--incremental");
  await from.put("users/grows", large("b"));
  await from.put("users/shrinks", "small");
  await from.put(`users/${encodeURIComponent('\n,"record":é')}`, "odd");
  await from.ask("PUT /v1/kv64/users/_wA", { body: "binary" });
  await from.fill("users", 12, { bytes: 400_000 });
  const [first, firstAt] = [await from.bodies("users"), await point(from, place)];
  await from.delete("users/goes");
  const secondAt = await point(from, place);
  const justBefore = new Date(Date.parse(secondAt) - 1).toISOString();
  expect(await restored(into, place, "users", "--at", justBefore)).toEqual(first);
  expect(await restored(into, place, "users")).toEqual(await from.bodies("users"));
  expect(expectExit(await verify(place, environment), 0).stdout).toContain(
    "2 whole recovery points",
  );
  const found = await hutch(["snapshot", "ls", "--from", place, "--key", "users/grows"], {
    environment,
  });
  expect(found.stdout).toContain(`--at ${firstAt} --key`);
}

test("a directory returns each point", () => expectEachPoint(site.path("each")));

testUnless(WHY_NO_S3)("object storage returns each point", async () =>
  expectEachPoint("s3://backups/each", (await site.s3()).environment),
);

test("a damaged point fails the restore before any write, and names the last good time", async () => {
  const place = site.path("damaged");
  await store.save(place, "--incremental");
  await store.put("harmed/a", "good");
  const goodAt = await point(store, place);
  const before = filesIn(place);
  await store.put("harmed/a", "later");
  await point(store, place);
  const [keys, manifest] = Object.keys(filesIn(place)).filter((path) => !(path in before));
  await point(store, place);
  const restore = (...args: string[]) => target.run("snapshot", "restore", place, "--yes", ...args);
  for (const harm of [
    () => writeFileSync(join(place, keys!), "{}\n"),
    () => rmSync(join(place, manifest!)),
  ]) {
    harm();
    for (const run of [await restore(), await verify(place)])
      expectFailure(expectExit(run, 74), `--at ${goodAt}`);
  }
  expectFailure(await restore("--at", "1d"), /\(UTC\)[^]*the earliest in/);
  expect(await target.bucketNames()).not.toContain("harmed");
  expect(await restored(target, place, "harmed", "--at", goodAt)).toEqual({ a: "good" });
  await point(store, place);
  expect(await restored(target, place, "harmed")).toEqual({ a: "later" });
});

test("a partial backup renews no metric, and neither hides nor rotates a whole one", async () => {
  const place = site.path("partial");
  const metric = async () =>
    (await (await store.ask("GET /metrics")).text()).match(/^hutch_backup_last.*/gm);
  for (const bucket of ["some", "other"]) await store.put(`${bucket}/a`, "whole");
  await store.save(place, "--keep", "1");
  const before = await metric();
  await store.save(place, "--bucket", "some");
  await store.save(place, "--bucket", "some", "--incremental", "--keep", "1");
  for (const bucket of ["some", "other"]) await store.put(`${bucket}/a`, "part");
  await point(store, place, "--bucket", "some");
  expect(await metric()).toEqual(before);
  const [whole, _plain, part, ...more] = backupsIn(place).map((name) => join(place, name));
  expect(more).toEqual([]);
  expect(JSON.parse(readFileSync(join(whole!, MANIFEST), "utf8")).format).toBe(2);
  expect(Object.keys(filesIn(part!)).join()).not.toContain("other");
  expect(await restored(target, place, "other")).toEqual({ a: "whole" });
  expect(await restored(target, place, "some")).toEqual({ a: "part" });
  expect(await restored(target, part!, "some")).toEqual({ a: "part" });
  expect(await listed(place)).toMatch(/has only some\n.*1 recovery point.*\n.*follows a gap/);
  expectFailure(
    await store.run("snapshot", "save", place, "--bucket", "smoe", "--every", "1s"),
    "none of that name",
  );
});

test("another cluster begins its own chain, a foreign point is refused, and `rm` takes the points", async () => {
  const place = site.path("foreign");
  const other = await site.node();
  await other.save(place, "--incremental");
  await point(other, place);
  await store.save(place, "--incremental", "--keep", "1");
  expect(await listed(place)).toContain("is of another cluster");
  const [first, second] = backupsIn(place);
  cpSync(join(place, first!, "points"), join(place, second!, "points"), { recursive: true });
  expectFailure(
    await target.run("snapshot", "restore", place, "--yes"),
    "belongs to another backup",
  );
  const removed = await hutch(["snapshot", "rm", first!, "--from", place, "--yes"]);
  expect(removed.stdout).toContain("with 1 recovery point");
  expect(readdirSync(place)).toEqual([second]);
});

/** A proxy of a node that lets a test hold or replace the responses. */
function proxied(of: Store, change: (path: string) => Promise<Response | void>): Store {
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const { method } = request;
      const sent =
        method === "GET"
          ? {}
          : { body: await request.text(), headers: { "Content-Type": "application/json" } };
      const answer = await fetch(of.url + pathname + search, { method, ...sent });
      const bytes = await answer.bytes();
      return (await change(pathname)) ?? new Response(bytes, answer);
    },
  });
  site.defer(() => server.stop(true));
  return site.storeAt(server.url.origin);
}

function service(of: Store, place: string, ...args: string[]) {
  const command = of.start("snapshot", "save", place, "--every", "1s", ...args);
  site.defer(() => command.end("SIGKILL"));
  return command;
}

test("two services share a place through outages and a kill -9 in a point", async () => {
  const place = site.path("shared");
  const from = await site.node();
  await from.put("z/key", "z");
  await from.save(place, "--incremental");
  await from.put("a/key", "first");
  const midway = Promise.withResolvers<void>();
  const killed = service(
    proxied(from, async (path) => {
      if (path !== "/v1/backup/z") return;
      midway.resolve();
      await killed.exited;
    }),
    place,
  );
  await midway.promise;
  await killed.end("SIGKILL");
  expect(pointsIn(place)).toEqual([]);

  let isDown = true;
  const flaky = proxied(from, async () => (isDown ? new Response("", { status: 503 }) : undefined));
  const services = [service(flaky, place), service(flaky, place)];
  const allNote = async (text: string) => {
    for (const one of services) expect(await one.untilNoted(text)).toContain(text);
  };
  await allNote("warning");
  // A loop of links makes every operation on the folder fail, as a lost mount does.
  const points = join(place, backupsIn(place)[0]!, "points");
  symlinkSync(points, points);
  isDown = false;
  await allNote("Cannot list");
  unlinkSync(points);
  for (const one of services) await one.until("saved a recovery point");
  expect(await Promise.all(services.map((one) => one.end("SIGTERM")))).toEqual([0, 0]);
  expectExit(await verify(place), 0);
  expect(await restored(target, place, "a")).toEqual({ key: "first" });
});

test("points go on during the scan of a full backup, whose chain gets the writes of that time", async () => {
  const place = site.path("scan");
  const from = await site.node([...COLLECTING.slice(0, -1), "30s"]);
  await from.put("a/key", "before");
  await from.save(place, "--incremental");
  const [old] = backupsIn(place);
  const [scanned, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let scanCount = 0;
  const slow = proxied(from, async (path) => {
    if (!path.startsWith("/v1/export/")) return;
    scanned.resolve();
    await (++scanCount === 1 ? released.promise : running.exited);
  });
  const running = service(slow, place, "--full-every", "0", "--keep", "1");
  await scanned.promise;
  await from.put("a/key", "during");
  await running.until(": 1 key");
  expect(await restored(target, place, "a")).toEqual({ key: "during" });
  const names = async () => readdirSync(place, { recursive: true }).join();
  await until("the new chain renews its marker", names, (all) => /-early\.json(,|$)/.test(all));
  released.resolve();
  await running.untilNoted("removed the old backup");
  await running.end("SIGKILL");
  await point(from, place);
  expect(readdirSync(place)).not.toContain(old);
  expect(await restored(target, place, "a")).toEqual({ key: "during" });
});

test("`status` and the metric show the newest point, once there is one", async () => {
  const from = await site.node();
  await from.save(site.path("plain"));
  expect((await from.run("status")).stdout).not.toContain("recovery point");
  await from.save(site.path("aged"), "--incremental");
  expect((await from.run("status")).stdout).toMatch(/recovery point is \d+ s old/);
  expect(await (await from.ask("GET /metrics")).text()).toMatch(/\{kind="point"\} [1-9]/);
});

test("the first point has a write behind the scan of its full backup", async () => {
  const [place, from] = [site.path("behind"), await site.node()];
  for (const bucket of ["a", "z"]) await from.put(`${bucket}/key`, "before");
  const writing = proxied(from, async (path) => {
    if (path === "/v1/export/z") await from.put("a/key", "behind");
  });
  await writing.save(place, "--incremental");
  expect(await restored(target, place, "a")).toEqual({ key: "before" });
  await point(from, place);
  expect(await restored(target, place, "a")).toEqual({ key: "behind" });
});
