/** Every interface takes any expiry before the year 10000, and an import counts the keys whose expiry has passed. */
// Needs real time.
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { HutchClient } from "../../../src/client/index.ts";
import { hutch, withNode } from "../../harness/node-process.ts";

const BUCKETS = { plain: {}, strong: { strong: true }, cache: { cache: { bytesMax: "1MiB" } } };
const YEAR_S = 365.25 * 86_400;

test("fractional and long TTLs hold in every kind of bucket", async () => {
  await withNode(async ({ url }) => {
    const client = new HutchClient({ urls: [url] });
    await client.ensure(BUCKETS);
    for (const name of Object.keys(BUCKETS))
      for (const ttl of [1199.999, 1000 / 3, 10 * YEAR_S, 7000 * YEAR_S]) {
        const bucket = client.bucket(name);
        const writes = {
          put: (key) => bucket.put(key, 1, { ttl }),
          patch: (key) => bucket.patch(key, { increment: 1 }, { ttl }),
          batch: (key) => bucket.batch([{ op: "put", key, value: 1, ttl }]),
          touch: (key) => bucket.put(key, 1, { ttl: 60 }).then(() => bucket.touch(key, { ttl })),
          redis: (key) =>
            fetch(`${url}/redis/${name}/set/${key}/1/px/${Math.round(1000 * ttl)}`, {
              method: "POST",
            }),
        };
        for (const [way, write] of Object.entries(writes)) {
          await write(way + ttl);
          const { value, expiresAt } = await bucket.getEntry(way + ttl);
          const isRight = Math.abs((Date.parse(expiresAt) - Date.now()) / 1000 - ttl) < 60;
          expect([name, way, ttl, value, isRight]).toEqual([name, way, ttl, 1, true]);
        }
      }
  });
});

test("an export with a distant expiry is imported, and expired records are counted", async () => {
  await withNode(async ({ url }, dataDir) => {
    const client = new HutchClient({ urls: [url] });
    const expiresAt = "9999-12-31T23:59:59.000Z";
    await client.bucket("from").put("far", 1, { expiresAt });
    const { stdout } = await hutch(["export", "from", "-", "--format", "csv", "--url", url]);
    const files = {
      "a.csv": `${stdout}${stdout.split("\n")[1].replace("far", "gone").replace("9999", "2020")}\n`,
      "a.json": '[{"key":"gone","value":"1","expiration":1600000000},{"key":"near","value":"1"}]',
    };
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(`${dataDir}-${name}`, text);
      const { exitCode, stdout, stderr } = await hutch([
        "import",
        "to",
        `${dataDir}-${name}`,
        "--url",
        url,
      ]);
      expect([exitCode, stdout + stderr]).toEqual([
        0,
        "imported 1, failed 0\nleft out 1 key that had expired\n",
      ]);
    }
    expect(await Array.fromAsync(client.bucket("to").keys())).toEqual(["far", "near"]);
    expect(await client.bucket("to").getEntry("far")).toMatchObject({ expiresAt });
  });
});
