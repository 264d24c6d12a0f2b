/** The commands keep a CRDT a CRDT, and the recipe "Change all values" changes nothing but values. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HutchClient } from "../../../src/client/index.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { ClusterProcess, hutch } from "../../harness/node-process.ts";
import { pageText } from "../../harness/pages.ts";
import { required } from "../../harness/prerequisites.ts";
import { lacking, testUnless } from "../../harness/skips.ts";

const directory = mkdtempSync(join(tmpdir(), "hutch-whole-values-"));
let cluster: ClusterProcess;
let client: HutchClient;

beforeAll(async () => {
  cluster = await ClusterProcess.start(3, directory, { args: ["--partitions", "16"] });
  await untilAllUp(cluster);
  client = new HutchClient({ urls: [cluster.url(1)], routing: "any" });
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

const run = (words: string[], input?: string) =>
  hutch(words, { environment: { HUTCH_URL: cluster.url(0) }, input });
const addTea = (bucket: string) => client.bucket(bucket).patch("7", { increment: { tea: 1 } });

test("put and import fail on a cart, unless they say what it is to become", async () => {
  await addTea("carts");
  const row = '{"key":"7","value":{"tea":5}}';
  for (const refused of [
    await run(["put", "carts/7", "{}"]),
    await run(["import", "carts", "-"], row),
  ])
    expect(refused).toMatchObject({ exitCode: 78, stderr: expect.stringContaining("--crdt") });
  expect((await run(["import", "carts", "-", "--crdt"], row)).exitCode).toBe(0);
  expect(await addTea("carts")).toEqual({ tea: 6 });
  expect((await run(["put", "carts/7", "{}", "--replace-crdt"])).exitCode).toBe(0);
  await expect(addTea("carts")).rejects.toMatchObject({ code: "wrong-type" });
});

test("a listing copies a CRDT as one, and a table warns of it", async () => {
  await addTea("source");
  const listed = await run(["list", "source", "--values", "--json"]);
  expect((await run(["import", "listed", "-"], listed.stdout)).exitCode).toBe(0);
  expect(await addTea("listed")).toEqual({ tea: 2 });
  const table = await run(["export", "source", "-", "--format", "csv"]);
  expect(table.stderr).toContain("1 CRDT as plain JSON; import it with --crdt");
  expect((await run(["import", "tabled", "-", "--crdt"], table.stdout)).exitCode).toBe(0);
  expect(await addTea("tabled")).toEqual({ tea: 2 });
  await client.bucket("source").put("plain", [3, 1, 1]);
  const mixed = await run(["export", "source", "-", "--format", "csv"]);
  expect(mixed.stderr).toContain("1 CRDT as plain JSON; export NDJSON");
});

test("an export of a plain value is not written over the cart that it has become", async () => {
  await client.bucket("converted").put("7", { tea: 1 });
  const exported = await run(["export", "converted", "-"]);
  await client.bucket("converted").patch("7", { replace: { tea: 1 } });
  const write = () => run(["import", "converted", "-", "--mode", "write"], exported.stdout);
  expect(await write()).toMatchObject({
    exitCode: 78,
    stderr: expect.stringContaining("--replace-crdt"),
  });
  expect(await addTea("converted")).toEqual({ tea: 2 });
  await run(["put", "converted/7", "{}", "--replace-crdt"]);
  expect((await write()).exitCode).toBe(0);
  expect(await client.bucket("converted").get("7")).toEqual({ tea: 1 });
});

for (const strong of [false, true])
  testUnless(lacking("jq"))(
    `"Change all values" keeps expiries, CRDTs and hashes (strong: ${strong})`,
    async () => {
      const name = `changed-${strong}`;
      const bucket = client.bucket(name);
      const redis = async (...words) =>
        (
          await fetch(`${cluster.url(2)}/redis/${name}`, {
            method: "POST",
            body: JSON.stringify(words),
          })
        ).json();
      await client.ensure({ [name]: { strong } });
      await bucket.put("permanent", {});
      await fetch(`${cluster.url(0)}/v1/buckets/${name}`, {
        method: "PATCH",
        body: JSON.stringify({ ttl: 3600, strong }),
      });
      await bucket.put("session", {}, { ttl: "1m" });
      await addTea(name);
      expect(await redis("HSET", "hash", "a", "1")).toEqual({ result: 1 });

      const listed = await run(["list", name, "--values", "--json"]);
      await bucket.touch("session", { ttl: "2h" });
      const { expiresAt } = await bucket.getEntry("session");
      const [, filter] = /^\$ jq -c '(.*)' listed\.json/m.exec(pageText("docs/buckets.md"));
      const changed = Bun.spawnSync([required("jq"), "-c", filter], {
        stdin: Buffer.from(listed.stdout),
      });
      expect((await run(["import", name, "-"], String(changed.stdout))).stderr).toContain(
        "imported 3, failed 0",
      );

      const value = { version: 2 };
      expect(await bucket.getEntry("session")).toMatchObject({ value, expiresAt });
      expect(await bucket.getEntry("permanent")).toMatchObject({ value, expiresAt: undefined });
      expect(await addTea(name)).toEqual({ tea: 2, version: 2 });
      expect(await redis("HGETALL", "hash")).toEqual({ result: ["a", "1"] });
    },
  );
