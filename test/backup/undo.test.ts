/** The ways back after a mistake: `--overwrite`, `--undelete` and `hutch import --mode write`. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { jsonBody } from "../released/cluster.ts";
import { hutchProgram } from "../harness/program.ts";
import { type Contents, counts, expectExit, LARGE, large, Site, type Store } from "./fixture.ts";

const DESCRIBED = { "Content-Type": "text/html", "Content-Encoding": "br", "X-Meta-Author": "Ann" };
const KINDS: readonly (readonly [name: string, properties: object, value: typeof large])[] = [
  ["plain", {}, String],
  ["sibling", { blindPut: "sibling" }, String],
  ["lww", { conflicts: "lww" }, String],
  ["strong", { strong: true }, String],
  ["large", { blindPut: "sibling", ...LARGE }, large],
  ["strong-large", { strong: true, ...LARGE }, large],
];
const WAYS = ["overwrite", "undelete", "import"] as const;

const site = new Site();
const place = site.path("backup");
const saved = new Map<string, Contents>();
let store: Store;

async function writeValues(bucket: string, value: typeof large): Promise<void> {
  await store.put(`${bucket}/same`, value("same"));
  await store.put(`${bucket}/spoiled`, value("good"), DESCRIBED);
  await store.put(`${bucket}/deleted`, value("deleted"), { ...DESCRIBED, "X-TTL": "1h" });
}

async function spoilValues(bucket: string): Promise<void> {
  await store.put(`${bucket}/spoiled`, "garbage", { "X-TTL": "5m", "X-Meta-Junk": "1" });
  await store.delete(`${bucket}/deleted`);
  await store.put(`${bucket}/added`, "after the backup");
}

async function writeCrdts(bucket: string): Promise<void> {
  for (const fate of ["spoiled", "deleted", "replaced"]) {
    await store.patch(`${bucket}/${fate}-counter`, { increment: 5 });
    await store.patch(`${bucket}/${fate}-set`, { add: ["a", "b", "old"] });
    await store.patch(`${bucket}/${fate}-set`, { remove: ["old"] });
    const fields = { set: { name: "Ann" }, increment: { tea: 2 }, add: { tags: ["a"] } };
    await store.patch(`${bucket}/${fate}-map`, fields);
  }
}

async function spoilCrdts(bucket: string): Promise<void> {
  await store.patch(`${bucket}/spoiled-counter`, { increment: 1000 });
  await store.patch(`${bucket}/spoiled-set`, { add: ["junk"], remove: ["a"] });
  const junk = { set: { junk: 1 }, increment: { tea: 7 }, delete: ["name"], add: { tags: ["x"] } };
  await store.patch(`${bucket}/spoiled-map`, junk);
  for (const type of ["counter", "set", "map"]) {
    await store.delete(`${bucket}/deleted-${type}`);
    await store.put(`${bucket}/replaced-${type}`, "garbage", { "X-Replace-Crdt": "true" });
  }
}

async function expectPatchable(bucket: string, fate: string): Promise<void> {
  const patch = (type: string, change: object) => store.patch(`${bucket}/${fate}-${type}`, change);
  expect(await patch("counter", { increment: 1 })).toBe(6);
  expect(await patch("set", { add: ["c"], remove: ["b"] })).toEqual(["a", "c"]);
  const map = await patch("map", { increment: { tea: 1 }, add: { tags: ["b"] } });
  expect(map).toEqual({ name: "Ann", tea: 3, tags: ["a", "b"] });
}

/** An export of the bucket from before the mistake. */
const fileOf = (bucket: string): string => site.path(`${bucket}.ndjson`);

async function undo(way: (typeof WAYS)[number], bucket: string): Promise<void> {
  if (way !== "import") await store.restore(place, ["--bucket", bucket, `--${way}`]);
  else expectExit(await store.run("import", bucket, fileOf(bucket), "--mode", "write"), 0);
}

// Each test has a bucket of its own in the one backup.
beforeAll(async () => {
  store = await site.node();
  for (const way of WAYS) {
    for (const [kind, properties, value] of KINDS) {
      if (way === "import" && value === large) continue;
      await store.setBucket(`${way}-${kind}`, properties);
      await writeValues(`${way}-${kind}`, value);
    }
    await writeCrdts(`${way}-crdts`);
    await store.ask(`PUT /v1/buckets/${way}-strong-crdts`, jsonBody({ strong: true }));
    await writeCrdts(`${way}-strong-crdts`);
    await store.setBucket(`${way}-siblings`, { blindPut: "sibling", ...LARGE });
    for (const owner of ["Ann", "Bob"]) {
      await store.put(`${way}-siblings/cart`, owner, { "X-Meta-Owner": owner });
      if (way !== "import") await store.put(`${way}-siblings/film`, large(owner));
    }
    await store.redis(`${way}-siblings`, "HSET hash name Ann");
  }
  for (const bucket of ["asked", "prefixed"]) await writeValues(bucket, String);
  for (const bucket of await store.bucketNames()) {
    saved.set(bucket, await store.contents(bucket));
    await Bun.write(fileOf(bucket), `${(await store.exported(bucket)).join("\n")}\n`);
  }
  await store.save(place);
});
afterAll(() => site[Symbol.asyncDispose]());

for (const [kind, , value] of KINDS) {
  test(`--overwrite brings back the saved values of the bucket ${kind} and leaves added keys`, async () => {
    const bucket = `overwrite-${kind}`;
    await spoilValues(bucket);
    const { added } = await store.contents(bucket);
    const { counts } = await store.restore(place, ["--bucket", bucket, "--overwrite"]);
    expect(await store.contents(bucket)).toEqual({ ...saved.get(bucket), added: added! });
    expect(counts).toMatchObject({ unchanged: 1, newer: 0, deleted: 0 });
    expect(counts.overwritten).toBeGreaterThan(0);
    expect(counts.overwritten + counts.restored).toBe(2);
  });

  test(`--undelete brings back the deleted key of the bucket ${kind} and leaves live values`, async () => {
    const bucket = `undelete-${kind}`;
    await spoilValues(bucket);
    const live = await store.contents(bucket);
    const restored = await store.restore(place, ["--bucket", bucket, "--undelete"]);
    const deleted = saved.get(bucket)!["deleted"]!;
    expect(await store.contents(bucket)).toEqual({ ...live, deleted });
    expect(restored.counts).toEqual(counts({ restored: 1, unchanged: 1, newer: 1 }));
  });

  if (value === large) continue;
  test(`import --mode write takes the exported lines of the bucket ${kind} as new writes`, async () => {
    const bucket = `import-${kind}`;
    await spoilValues(bucket);
    const { added } = await store.contents(bucket);
    await undo("import", bucket);
    expect(await store.contents(bucket)).toEqual({ ...saved.get(bucket), added: added! });
  });
}

for (const way of WAYS) {
  test.each(["crdts", "strong-crdts"])(
    `${way}: the values of %s can be patched afterwards`,
    async (kind) => {
      const bucket = `${way}-${kind}`;
      await spoilCrdts(bucket);
      const live = way === "undelete" ? await store.contents(bucket) : {};
      await undo(way, bucket);
      expect(await store.contents(bucket)).toEqual({ ...saved.get(bucket), ...live });
      for (const fate of way === "undelete" ? ["deleted"] : ["deleted", "spoiled", "replaced"])
        await expectPatchable(bucket, fate);
    },
  );

  test(`${way}: siblings and Redis types come back as such, and once after two runs`, async () => {
    const bucket = `${way}-siblings`;
    for (const key of Object.keys(saved.get(bucket)!)) await store.delete(`${bucket}/${key}`);
    for (let run = 0; run < 2; run++) {
      await undo(way, bucket);
      expect(await store.contents(bucket)).toEqual(saved.get(bucket)!);
    }
    expect(await store.redis(bucket, "HSET hash town Oslo")).toBe(1);
  });
}

test.each([
  ["strong", { strong: true }, true],
  ["lww", { conflicts: "lww" }, true],
  ["plain", {}, false],
])("an import into a %s bucket warns if it drops siblings", async (kind, properties, drops) => {
  await store.setBucket(`copy-${kind}`, properties);
  const ended = await store.run("import", `copy-${kind}`, fileOf("import-siblings"));
  expectExit(ended, 0);
  expect(/warning: dropped (.*),/.exec(ended.stderr)?.[1]).toBe(drops ? "1 sibling" : undefined);
});

test("--overwrite with --prefix leaves the other keys", async () => {
  await spoilValues("prefixed");
  await store.restore(place, ["--bucket", "prefixed", "--prefix", "spo", "--overwrite"]);
  const expected = { same: "same", spoiled: "good", added: "after the backup" };
  expect(await store.bodies("prefixed")).toEqual(expected);
});

/** Runs the command on a terminal, answers its question, and returns what it showed before that. */
async function answer(reply: string, args: readonly string[]): Promise<string> {
  const { words, environment } = hutchProgram();
  let output = "";
  let beforeReply: string | undefined;
  const child = Bun.spawn([...words, ...args, "--url", store.url], {
    env: { ...environment, NO_COLOR: "1", XDG_STATE_HOME: site.stateHome },
    terminal: {
      data(terminal, bytes) {
        output += new TextDecoder().decode(bytes);
        if (beforeReply !== undefined || !output.includes("[y/N]")) return;
        beforeReply = output;
        terminal.write(`${reply}\r`);
      },
    },
  });
  await child.exited;
  child.terminal?.close();
  if (beforeReply === undefined) throw new Error(`the command asked nothing: ${output}`);
  return beforeReply;
}

test("--overwrite changes nothing until it has a bucket and the answer yes", async () => {
  await spoilValues("asked");
  const spoiled = await store.exported("asked");
  const restore = ["snapshot", "restore", place, "--overwrite"];
  const overwrite = [...restore, "--bucket", "asked"];
  expect(expectExit(await store.run(...restore, "--yes"), 64).stderr).toContain("--bucket");
  expectExit(await store.run(...overwrite, "--undelete", "--yes"), 64);
  expect(expectExit(await store.run(...overwrite), 64).stderr).toContain("--yes");
  expectExit(await store.run(...overwrite, "--dry-run"), 0);
  expect(await answer("n", overwrite)).toMatch(/2 keys.*\b1 over a live value/);
  expect(await store.exported("asked")).toEqual(spoiled);
  await answer("y", overwrite);
  expect(await store.contents("asked")).toMatchObject(saved.get("asked")!);
});
