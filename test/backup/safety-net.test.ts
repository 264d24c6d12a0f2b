/** Backups go on in places that refuse some operations, and a failing service is noticed. */
// Needs real time.
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { chownSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { syncCalls } from "../../src/bun/disk/durable-sync.ts";
import { readSavedFile, writeSavedFile } from "../../src/backup/format/saved-file.ts";
import { DirectoryPlace } from "../../src/backup/places/directory-place.ts";
import { S3Place } from "../../src/backup/places/s3-place.ts";
import { EXCUSES } from "../harness/excuses.ts";
import { testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import { refusal } from "../support/s3-proxy.ts";
import { MANIFEST, Site, type Store, expectExit, expectFailure, verify } from "./fixture.ts";

const PLACE = "s3://backups/p";
const WHY_NOT_ROOT = process.geteuid?.() === 0 ? undefined : EXCUSES.owners;
const site = new Site();
let store: Store;

beforeAll(async () => {
  store = await site.node();
  await store.put("users/ann", "Ann");
});
afterAll(() => site[Symbol.asyncDispose]());

/** Object storage in memory, whose responses a test can replace. */
class Storage {
  readonly objects = new Map<string, Uint8Array>();
  readonly requests: string[] = [];
  readonly environment: Record<string, string>;
  intercept: (method: string, key: string) => Promise<Response | false> = async () => false;

  constructor() {
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: (one) => this.#respond(one),
    });
    site.defer(() => server.stop(true));
    this.environment = {
      AWS_ACCESS_KEY_ID: "a",
      AWS_SECRET_ACCESS_KEY: "s",
      AWS_ENDPOINT_URL: server.url.origin,
    };
  }

  named(part: string): string[] {
    return [...this.objects.keys()].filter((key) => key.includes(part));
  }

  async #respond(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const [key, body] = [pathname.slice("/backups/".length), await request.bytes()];
    this.requests.push(`${request.method} ${key}`);
    const replaced = await this.intercept(request.method, key);
    if (replaced) return replaced;
    if (key === "") return this.#list(searchParams.get("prefix")!, searchParams.has("delimiter"));
    if (request.method === "PUT") this.objects.set(key, body);
    if (request.method === "DELETE") this.objects.delete(key);
    if (request.method !== "GET")
      return new Response("", { headers: { ETag: Bun.MD5.hash(body, "hex") } });
    const stored = this.objects.get(key);
    if (stored === undefined) return refusal(404, "NoSuchKey");
    const [first, last] = request.headers.get("range")?.match(/\d+/g)?.map(Number) ?? [];
    if (last === undefined) return new Response(stored);
    return new Response(stored.subarray(first, last + 1), { status: 206 });
  }

  #list(prefix: string, hasFolders: boolean): Response {
    const elements = this.named(prefix).map((key) => {
      const end = hasFolders ? key.indexOf("/", prefix.length) + 1 : 0;
      return end > 0
        ? `<CommonPrefixes><Prefix>${key.slice(0, end)}</Prefix></CommonPrefixes>`
        : `<Contents><Key>${key}</Key><Size>${this.objects.get(key)!.length}</Size></Contents>`;
    });
    return new Response(`<ListBucketResult>${[...new Set(elements)].join("")}</ListBucketResult>`);
  }
}

async function startService(storage: Storage, ...args: string[]) {
  const node = (await site.node()).with(storage.environment);
  await node.put("users/ann", "Ann");
  await node.save(PLACE, "--incremental");
  const service = node.start("snapshot", "save", PLACE, "--every", "1s", ...args);
  site.defer(() => service.end("SIGKILL"));
  return { node, service };
}

test.concurrent.each([
  [403, "RetentionPolicyNotMet"],
  [409, "ObjectLockedByBucketPolicy"],
])("a long backup succeeds after an interrupted one under a lock: %d %s", async (status, name) => {
  const storage = new Storage();
  const save = () => store.with(storage.environment).run("snapshot", "save", PLACE, "--keep", "1");
  storage.intercept = async (method, key) =>
    method === "PUT" && key.endsWith(MANIFEST) && refusal(403, "AccessDenied");
  expectFailure(await save(), "AccessDenied");
  storage.intercept = async (method, key) => {
    if (method === "GET") return false;
    if (storage.objects.has(key)) return refusal(status, name);
    // The upload outlasts the period of the checkpoints.
    if (key.endsWith(".gz")) await Bun.sleep(5100);
    return false;
  };
  expect(expectExit(await save(), 0).stderr).toMatch(
    /not continued.*without checkpoints.*later run/s,
  );
  expectExit(await verify(PLACE, storage.environment), 0);
});

test.concurrent("an archived backup blocks no point, backup, listing or restore", async () => {
  const storage = new Storage();
  const user = store.with(storage.environment);
  await user.save(PLACE, "--incremental");
  const archived = storage.named("p/");
  storage.intercept = async (_, key) =>
    archived.includes(key) && refusal(403, "InvalidObjectState");
  for (const _ of [1, 2]) await user.save(PLACE, "--incremental", "--keep", "1");
  expect((await user.run("snapshot", "ls", "--from", PLACE)).stdout).toMatch(
    /unreadable.*1 recovery point/s,
  );
  expect((await user.restore(PLACE)).counts.unchanged).toBe(1);
});

test.concurrent(
  "a service reads each point once, writes large objects, and warns of a vanished chain",
  async () => {
    const storage = new Storage();
    const { node, service } = await startService(storage);
    await node.put("users/long", "x".repeat(900_000));
    await until("four points exist", async () => storage.named("/points/").length >= 4);
    const reads = storage.requests.filter((one) => /^GET .*points/.test(one));
    expect(reads).toEqual([...new Set(reads)]);
    expect(storage.named("/changes/")).not.toEqual([]);
    expect(storage.named(".000001.gz")).toEqual([]);
    storage.objects.clear();
    expect(await service.untilNoted("is mounted")).toContain("is mounted");
    await service.end("SIGKILL");
    const restarted = await node.run("snapshot", "save", site.path("unmounted"), "--incremental");
    expect(expectExit(restarted, 0).stderr).toContain("is mounted");
  },
);

test.concurrent(
  "`doctor` and the metrics show failing full backups and a stopped service",
  async () => {
    const storage = new Storage();
    storage.intercept = async (method, key) =>
      method === "PUT" &&
      key.endsWith(MANIFEST) &&
      storage.named(MANIFEST).length > 0 &&
      refusal(403, "AccessDenied");
    const { node, service } = await startService(storage, "--full-every", "0");
    const text = async (path: string) => (await node.ask(`GET ${path}`)).text();
    await until("the failure is reported", async () =>
      /^\w+_full_failing 1/m.test(await text("/metrics")),
    );
    await service.end("SIGKILL");
    expect(await text("/v1/admin/facts")).toContain('"everyMs":1000');
    await node.ask("POST /v1/admin/backups/point?everyMs=1&fullFailing=true");
    expect((await node.run("doctor")).stdout).toMatch(/points-stopped.*full-backup-failing/s);
    expect(await text("/metrics")).toMatch(/^\w+_missed_points \d\d/m);
    await node.ask("POST /v1/admin/backups/point?everyMs=0");
    expect((await node.run("doctor")).stdout).not.toMatch(/points-stopped|full-backup-failing/);
  },
);

test("a storage that was down once gets the whole patience again", async () => {
  const storage = new Storage();
  const place = S3Place.open(PLACE, storage.environment);
  let nowMs = 0;
  using _clock = spyOn(performance, "now").mockImplementation(() => nowMs);
  using _sleep = spyOn(Bun, "sleep").mockImplementation(async (ms) => void (nowMs += Number(ms)));
  const writeAfter = (outageMs: number) => {
    const endMs = nowMs + outageMs;
    storage.intercept = async () => nowMs < endMs && refusal(503, "ServiceUnavailable");
    return place.write("f", new Uint8Array(1));
  };
  expect(await writeAfter(Infinity).catch(String)).toContain("have failed");
  await writeAfter(0);
  expect(await writeAfter(60_000)).toBeUndefined();
});

test("a merge reads a large part in small ranges, and notices its damage", async () => {
  const storage = new Storage();
  const place = S3Place.open(PLACE, storage.environment);
  const file = await writeSavedFile(place, "f", new Blob([randomBytes(4 << 20)]).stream());
  const read = () => readSavedFile(place, file, 64 << 10);
  let bytes = 0;
  for await (const chunk of read()) {
    await Bun.sleep(2);
    expect(storage.requests.length - ((bytes += chunk.length) >> 16)).toBeLessThan(10);
  }
  const [part] = storage.named(".gz");
  storage.objects.set(part!, storage.objects.get(part!)!.subarray(0, 100_000));
  await expect(Array.fromAsync(read())).rejects.toMatchObject({ code: "data-corrupt" });
  storage.objects.clear();
  await expect(Array.fromAsync(read())).rejects.toMatchObject({ code: "no-such-snapshot" });
});

test("a share may refuse the sync of a directory, but a failed sync is an error", async () => {
  const write = async (code: string) => {
    using _sync = spyOn(syncCalls, "fsync").mockImplementation((_, done) =>
      done(Object.assign(new Error(code), { code })),
    );
    await new DirectoryPlace(site.path("share")).write("f", new Uint8Array(1));
  };
  await write("EACCES");
  await expect(write("EIO")).rejects.toMatchObject({ code: "io-error" });
});

testUnless(WHY_NOT_ROOT)("the files that root saves get the owner of the directory", async () => {
  const place = site.path("owned");
  mkdirSync(place);
  chownSync(place, 4321, 4322);
  for (const value of ["full", "point"]) {
    await store.put("users/ann", value);
    await store.save(place, "--incremental");
  }
  const stats = readdirSync(place, { recursive: true }).map((name) =>
    statSync(join(place, String(name))),
  );
  expect([...new Set(stats.map(({ uid, gid }) => `${uid}:${gid}`))]).toEqual(["4321:4322"]);
});
