/** A caller that changes its arguments as soon as a call has returned its promise. */
import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import { HutchClient, ValueError, bytes, json } from "hutch/client";
import { hutchDriver } from "hutch/unstorage";
import { KvNamespace } from "hutch/workers";
import { times } from "./tools.mjs";

export const scenes = { "a call takes its arguments when it is made": reuseArguments };

async function reuseArguments({ url }) {
  const client = new HutchClient({ urls: [url] });
  const counts = async (name, count, read) =>
    assert.deepEqual([name, await times(count, read)], [name, await times(count, (i) => i)]);

  const raw = client.bucket("raw", { codec: bytes() });
  const kv = new KvNamespace(client, "raw");
  const driver = hutchDriver({ client, bucket: "raw" });
  const writers = {
    put: (key, value) => raw.put(key, value),
    gzip: (key, value) => raw.put(key, value, { contentEncoding: "gzip" }),
    add: (_, value) => raw.add(value),
    upload: (key, value) => raw.upload(key, value),
    batch: (key, value) => raw.batch([{ op: "put", key, value }]),
    workers: (key, value) => kv.put(key, value),
    unstorage: (key, value) => driver.setItemRaw(key, value),
  };
  const floats = Float32Array.of(1.5, 2.5, 3.5, 4.5);
  const all = [...new Uint8Array(floats.buffer)];
  for (const [name, writer] of Object.entries(writers)) {
    const write = async (key, value) => (await writer(key, value))?.key ?? key;
    const buffer = Buffer.alloc(8);
    const keys = await times(150, (i) => write(name + i, buffer.fill(i)));
    await counts(name, 150, async (i) => (await raw.get(keys[i]))[7]);
    const kinds = [
      [floats, all],
      [floats.subarray(1, 3), all.slice(4, 12)],
      [floats.buffer, all],
      [new DataView(floats.buffer, 2, 5), all.slice(2, 7)],
      [runInNewContext("Uint8Array.of(1, 2)"), [1, 2]],
      ...(name === "workers" ? [] : [[new Blob([floats]), all]]),
    ];
    for (const [value, wanted] of kinds)
      assert.deepEqual([name, ...(await raw.get(await write(name, value)))], [name, ...wanted]);
  }
  for (const value of [{ a: 1 }, [1]]) await assert.rejects(raw.put("k", value), ValueError);

  const check = (value) =>
    typeof value.id === "number" ? { value } : { issues: [{ message: "want an id" }] };
  for (const [name, validate] of [
    ["sync", check],
    ["async", async (value) => check(value)],
  ]) {
    const rows = client.bucket(name, { codec: json({ "~standard": { version: 1, validate } }) });
    const [row, options] = [{}, { metadata: {} }];
    const calls = {
      put: (i) => rows.put("put" + i, row, options),
      add: () => rows.add(row, options),
      update: async (i) => (await rows.update("update" + i, () => ({ id: i }), options)).written,
    };
    for (const [method, call] of Object.entries(calls)) {
      const written = await times(
        3,
        (i) => ((row.id = i), (options.metadata.id = "" + i), call(i)),
      );
      const entries = await times(3, (i) => rows.getEntry(written[i].key));
      await counts(method, 3, (i) => entries[i].value.id);
      await counts(method + " metadata", 3, (i) => +entries[i].metadata.id);
    }
    await assert.rejects(rows.put("k", { id: 1n }), /want an id/);
    await assert.rejects(rows.put("k", { id: 1, big: 1n }), /as JSON/);
  }

  const maps = client.bucket("maps");
  const patch = { set: {} };
  await times(3, (i) => ((patch.set.id = i), maps.patch("p" + i, patch)));
  await counts("patch", 3, async (i) => (await maps.get("p" + i)).id);
  const operation = { op: "patch", patch };
  const operations = [operation];
  const batches = times(
    3,
    (i) => ((patch.set.id = i), (operation.key = "" + i), maps.batch(operations)),
  );
  operations.length = 0;
  await counts("batch results", 3, async (i) => +(await batches)[i][0].key);
  await counts("batch patch", 3, async (i) => (await maps.get("" + i)).id);

  const page = {};
  const listings = await times(3, (i) => ((page.prefix = "" + i), maps.keys(page)));
  await counts("keys", 3, async (i) => +(await listings[i].next()).value);
  await raw.put("digits", Uint8Array.of(0, 1, 2));
  const range = [0, 0];
  await counts("download", 3, async (i) => {
    const { stream } = await raw.download("digits", { range: range.fill(i) });
    return new Uint8Array(await new Response(stream).arrayBuffer())[0];
  });
  const declared = {};
  await times(3, (i) => ((declared.ttl = 60 + i), client.ensure({ ["b" + i]: declared })));
  await counts("ensure", 3, async (i) => (await client.json("/v1/buckets/b" + i)).ttl - 60);

  const metadata = {};
  await times(3, (i) => ((metadata.id = i), kv.put("m" + i, "x", { metadata })));
  await counts("workers metadata", 3, async (i) => (await kv.getWithMetadata("m" + i)).metadata.id);
  const item = {};
  await times(2, (i) => ((item.ttl = 600 * i), driver.setItemRaw("t" + i, "x", item)));
  await counts("unstorage ttl", 2, async (i) => ((await raw.getEntry("t" + i)).expiresAt ? 1 : 0));

  const inherited = new (class {
    get signal() {
      return AbortSignal.abort();
    }
  })();
  await assert.rejects(maps.put("aborted", 1, inherited));
}
