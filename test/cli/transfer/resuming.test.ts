/** An interrupted import, export or restore resumes only while its position describes the bucket. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { appendFileSync, existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { Witnesses } from "../../../src/backup/transfer/witnesses.ts";
import { Client } from "../../../src/client/client.ts";
import { RETRY_MS_MAX } from "../../../src/client/transport/transport.ts";
import { expectExit, Site, type Store } from "../../backup/fixture.ts";

/** 18 such values fill a page. */
const VALUE = { value: "v".repeat(60_000) };
const KEY_COUNT = 20;
const LAST = `k${KEY_COUNT - 1}`;
const site = new Site();
let store: Store;
/** It refuses the request that has the last key, and ends an export before that key. */
let interrupting: Store;

beforeAll(async () => {
  store = await site.node();
  const proxy = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: interrupt });
  site.defer(() => proxy.stop(true));
  interrupting = site.storeAt(proxy.url.origin);
});
afterAll(() => site[Symbol.asyncDispose]());

async function interrupt(request: Request): Promise<Response> {
  const { pathname, search, searchParams } = new URL(request.url);
  const { method } = request;
  const body = await request.text();
  const own = { "X-Node": "n1" };
  if (body.includes(`"${LAST}"`) || searchParams.get("after"))
    return Response.json({ code: "forbidden", detail: "no more" }, { status: 403, headers: own });
  const headers = { "Content-Type": request.headers.get("Content-Type") ?? "" };
  const sent = { method, ...(!["GET", "HEAD"].includes(method) && { headers, body }) };
  const answer = await fetch(store.url + pathname + search, sent);
  if (!pathname.startsWith("/v1/export/")) return answer;
  return new Response((await answer.text()).split(`"${LAST}"`)[0], { headers: own });
}

const keyAt = (at: number): string => `k${String(at).padStart(2, "0")}`;
const keyCount = async (bucket: string) => Object.keys(await store.listed(bucket)).length;

async function drop(bucket: string): Promise<void> {
  for (const key of Object.keys(await store.listed(bucket))) await store.delete(`${bucket}/${key}`);
  await store.ask(`DELETE /v1/buckets/${bucket}`);
}

async function interruptedImport(
  bucket: string,
  first: object = VALUE,
  rest: object = VALUE,
): Promise<string> {
  const file = site.path(`${bucket}.ndjson`);
  const lineAt = (at: number): string =>
    `${JSON.stringify({ key: keyAt(at), ...(at === 0 ? first : rest) })}\n`;
  writeFileSync(file, Array.from({ length: KEY_COUNT }, (_, at) => lineAt(at)).join(""));
  expectExit(await interrupting.run("import", bucket, file), 77);
  return file;
}

/** Removes the members that 0.8.0 does not write. */
function makeOlder(bookmark: string): void {
  const saved = JSON.parse(readFileSync(bookmark, "utf8"));
  if ("record" in saved.place) delete saved.place.done;
  delete saved.place.witnesses;
  delete saved.place.hasIncrements;
  writeFileSync(bookmark, JSON.stringify(saved));
}

async function olderImport(...args: Parameters<typeof interruptedImport>): Promise<string> {
  const file = await interruptedImport(...args);
  makeOlder(`${file}.hutch-progress`);
  return file;
}

test("an import does not resume into a bucket that was dropped, although it is in use again", async () => {
  const file = await interruptedImport("dropped");
  await drop("dropped");
  await store.setBucket("dropped", { conflicts: "lww" });
  await store.put("dropped/k00", "of a client");
  const { stderr } = expectExit(await store.run("import", "dropped", file), 78);
  expect(stderr).toContain('bucket "dropped" has lost the keys');
  expect(stderr).toContain("--from-line 1 starts over, and --from-line 19 imports only the rest");
  expect(await keyCount("dropped")).toBe(1);
  expectExit(await store.run("import", "dropped", file, "--from-line", "1"), 0);
  expect(await keyCount("dropped")).toBe(KEY_COUNT);
});

test("an import of increments does not start over by itself when its file has changed", async () => {
  const file = await interruptedImport("hits", { patch: { increment: 1 } });
  appendFileSync(file, "\n");
  expect(expectExit(await store.run("import", "hits", file), 78).stderr).toContain(
    "--from-line 1 starts over and applies all increments again, and --from-line 20 imports only the rest",
  );
  expect((await store.listed("hits"))["k00"]).toBe("1");
  expectExit(await store.run("import", "hits", file, "--from-line", "20"), 0);
  expect([(await store.listed("hits"))["k00"], await keyCount("hits")]).toEqual(["1", KEY_COUNT]);
});

/** Three pages of increments of ten counters. */
function hitsFile(bucket: string): string {
  const file = site.path(`${bucket}.ndjson`);
  const lineAt = (at: number) => `{"key":"k${at % 10}","patch":{"increment":1}}\n`;
  writeFileSync(file, Array.from({ length: 2010 }, (_, at) => lineAt(at)).join(""));
  return file;
}

/** A proxy that gives each page to `answer`, with its number from 1 and a function that passes a body on. */
function beforePages(
  answer: (
    page: number,
    pass: (body: string) => Promise<Response>,
    body: string,
  ) => Promise<Response>,
): Store {
  let pageCount = 0;
  const proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const { method, headers } = request;
      const body = await request.text();
      headers.delete("Content-Length");
      const pass = (text: string) =>
        fetch(store.url + pathname + search, { method, headers, ...(text && { body: text }) });
      return body.includes("increment") ? answer(++pageCount, pass, body) : pass(body);
    },
  });
  site.defer(() => proxy.stop(true));
  return site.storeAt(proxy.url.origin);
}

const lost = async (applied: Promise<Response>) => {
  await (await applied).text();
  return new Response("", { status: 503 });
};
const OWN = { "X-Node": "n1" };
const forbidden = () =>
  Response.json({ code: "forbidden", detail: "no more" }, { status: 403, headers: OWN });
const countsIn = async (bucket: string) => [...new Set(Object.values(await store.listed(bucket)))];

test.each([
  ["ordinary", {}],
  ["strong", { strong: true }],
])("increments count once in a(n) %s bucket although responses are lost", async (name, kind) => {
  const bucket = `lost-${name}`;
  await store.setBucket(bucket, kind);
  const proxy = beforePages(async (page, pass, body) => {
    if (page === 2) return lost(pass(body));
    if (page !== 3) return pass(body);
    // The repeat fails for the last line of one key, which the lost attempt has applied.
    const errors = [{ line: 995, code: "unavailable", detail: "away" }];
    return Response.json({ imported: 999, failed: 1, errors }, { headers: OWN });
  });
  const { stderr } = expectExit(await proxy.run("import", bucket, hitsFile(bucket)), 0);
  expect(stderr).toContain("line 1995: away; trying again");
  expect(await countsIn(bucket)).toEqual(["201"]);
});

test("a run that resumes repeats the increments in doubt only while the nodes recognise them", async () => {
  const interrupted = async (bucket: string) => {
    const proxy = beforePages(async (page, pass, body) =>
      page === 1 ? pass(body) : page === 2 ? lost(pass(body)) : forbidden(),
    );
    const file = hitsFile(bucket);
    expectExit(await proxy.run("import", bucket, file), 77);
    return file;
  };
  expectExit(await store.run("import", "soon", await interrupted("soon")), 0);
  expect(await countsIn("soon")).toEqual(["201"]);

  const file = await interrupted("late");
  const saved = JSON.parse(readFileSync(`${file}.hutch-progress`, "utf8"));
  saved.place.unsettled.untilMs -= RETRY_MS_MAX;
  writeFileSync(`${file}.hutch-progress`, JSON.stringify(saved));
  expect(expectExit(await store.run("import", "late", file), 78).stderr).toContain(
    "--from-line 1001 applies these lines again, and --from-line 2001 skips them",
  );
  expectExit(await store.run("import", "late", file, "--from-line", "2001"), 0);
  expect(await countsIn("late")).toEqual(["201"]);
});

test("increments that a cache may have applied are not sent again, and refused ones leave no checkpoint", async () => {
  await store.setBucket("hot", { cache: { bytesMax: 1 << 20 } });
  const file = hitsFile("hot");
  expectExit(await beforePages(async () => forbidden()).run("import", "hot", file), 77);
  expect(existsSync(`${file}.hutch-progress`)).toBe(false);
  const proxy = beforePages((_, pass, body) => lost(pass(body)));
  for (const through of [proxy, store])
    expect(expectExit(await through.run("import", "hot", file), 78).stderr).toContain(
      "Cannot tell whether the increments in lines 1 to 1000 were applied",
    );
  expect(await (await store.ask("GET /v1/kv/hot/k0")).text()).toBe("100");
});

test("a restore and an export start over when the bucket was dropped, and an export after 20 hours", async () => {
  for (let at = 0; at < KEY_COUNT; at++) await store.put(`saved/${keyAt(at)}`, VALUE.value);
  const place = site.path("backup");
  await store.save(place, "--bucket", "saved");
  const restore = ["snapshot", "restore", place, "--bucket", "saved", "--as", "copy", "--yes"];
  expectExit(await interrupting.run(...restore), 77);

  const file = site.path("copy.ndjson");
  const bookmark = `${file}.hutch-part.json`;
  expectExit(await interrupting.run("export", "saved", file), 77);
  const saved = JSON.parse(readFileSync(bookmark, "utf8"));
  saved.place.beganAt = new Date(Date.now() - 21 * 3_600_000).toISOString();
  writeFileSync(bookmark, JSON.stringify(saved));
  expect((await store.run("export", "saved", file)).stderr).toBe(`exported ${KEY_COUNT} keys\n`);

  await store.put(`copy/${LAST}`, "v");
  expectExit(await interrupting.run("export", "copy", file), 77);
  await drop("copy");
  expectExit(await store.run("export", "copy", file), 64);
  await store.setBucket("copy", { siblingsMax: 7 });
  expect((await store.run("export", "copy", file)).stderr).toContain("starting over");
  expect(readFileSync(file, "utf8")).not.toContain('"value"');
  // The deletion is later than the backup, so a plain restore keeps it, and says so.
  const { stderr } = await store.run(...restore);
  expect(stderr).toContain("starting over");
  expect(stderr).toContain("(19 deleted in the cluster)");
});

test("an import from a checkpoint of 0.8.0 is checked against the rows before it", async () => {
  const thinned = await olderImport("thinned");
  for (let at = 0; at < 17; at++) await store.delete(`thinned/${keyAt(at)}`);
  const resumed = expectExit(await store.run("import", "thinned", thinned), 0);
  expect(resumed.stderr).toBe("resuming at line 19\nimported 2, failed 0\n");

  const file = await olderImport("older");
  await drop("older");
  await store.put("older/k00", "of a client");
  expect(expectExit(await store.run("import", "older", file), 78).stderr).toMatch(
    /has lost the keys.*--from-line 1 starts over/s,
  );

  const hits = await olderImport("older-hits", { patch: { increment: 1 } });
  appendFileSync(hits, "\n");
  expect(expectExit(await store.run("import", "older-hits", hits), 78).stderr).toContain(
    "increments",
  );
});

test("an import from a checkpoint of 0.8.0 warns and resumes if its keys may have expired", async () => {
  const expiring = { ...VALUE, ttl: 3600 };
  await store.setBucket("bucket-ttl", { ttl: 3600 });
  for (const [bucket, row] of Object.entries({ "row-ttl": expiring, "bucket-ttl": VALUE })) {
    const file = await olderImport(bucket, row, row);
    for (let at = 0; at < KEY_COUNT; at++) await store.delete(`${bucket}/${keyAt(at)}`);
    expect(expectExit(await store.run("import", bucket, file), 0).stderr).toMatch(
      /could not check.*--from-line 1 starts over, and applies any increments again\nresuming at line 19/,
    );
    expectExit(await store.run("import", bucket, file, "--from-line", "1"), 0);
    expect(await keyCount(bucket)).toBe(KEY_COUNT);
  }
});

test("an export starts over after 0.8.0 or a reload, and a restore of 0.8.0 after a drop", async () => {
  const load = async (value: string): Promise<void> => {
    for (let at = 0; at < KEY_COUNT; at++) await store.put(`loaded/${keyAt(at)}`, value);
  };
  await load(VALUE.value);
  const place = site.path("older-backup");
  await store.save(place, "--bucket", "loaded");
  const restore = ["snapshot", "restore", place, "--bucket", "loaded", "--as", "again", "--yes"];
  expectExit(await interrupting.run(...restore), 77);
  for (const name of readdirSync(`${site.stateHome}/hutch`))
    makeOlder(`${site.stateHome}/hutch/${name}`);
  await drop("again");
  expect((await store.run(...restore)).stderr).toContain("starting over");

  const file = site.path("loaded.ndjson");
  expectExit(await interrupting.run("export", "loaded", file), 77);
  makeOlder(`${file}.hutch-part.json`);
  expect((await interrupting.run("export", "loaded", file)).stderr).toContain("older version");
  await drop("loaded");
  await load("new");
  expect((await store.run("export", "loaded", file)).stderr).toContain("deleted or replaced");
  expect(readFileSync(file, "utf8")).not.toContain(VALUE.value);
});

test("keys that have expired, or were deleted or overwritten, are no proof of a drop", async () => {
  const client = new Client({ urls: [store.url], send: fetch });
  const keys = ["a", "b", "c"];
  const sampled = async (bucket: string, headers = {}): Promise<Witnesses> => {
    for (const key of keys) await store.put(`${bucket}/${key}`, "v", headers);
    const witnesses = new Witnesses(client, bucket);
    await witnesses.sample(() => keys, Buffer.from);
    expect(witnesses.all).toHaveLength(keys.length);
    return witnesses;
  };
  const deleted = await sampled("deleted");
  for (const key of ["a", "b"]) await store.delete(`deleted/${key}`);
  expect(await deleted.areLost()).toBe(false);
  await store.delete("deleted/c");
  expect(await deleted.areLost()).toBe(true);

  const changed = await sampled("changed");
  await store.delete("changed/a");
  for (const key of ["b", "c"]) await store.put(`changed/${key}`, "new");
  expect(await changed.areLost()).toBe(false);

  const { all } = await sampled("expiring", { "X-TTL": "1h" });
  expect(await new Witnesses(client, "empty", all).areLost()).toBe(true);
  const twoHoursLater = all.map((witness) => ({
    ...witness,
    expiresAt: new Date(Date.parse(witness.expiresAt!) - 2 * 3_600_000).toISOString(),
  }));
  expect(await new Witnesses(client, "empty", twoHoursLater).areLost()).toBe(false);
});
