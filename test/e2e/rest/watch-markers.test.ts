/** A reader can save its newest position at any time, and resumes from it without a gap. */
// Needs real time.
import { expect, test } from "bun:test";
import { HutchClient } from "../../../src/client/index.ts";
import { Site } from "../../backup/fixture.ts";
import { freePort } from "../../harness/free-port.ts";
import { NodeProcess, withNode } from "../../harness/node-process.ts";
import { startSidecar } from "../../harness/sidecar-process.ts";
import { until } from "../../harness/until.ts";

test.each(["onReady", "onMarker"])(
  "a reader that stops at %s hears of a later deletion",
  async (callback) => {
    await withNode(async ({ url }) => {
      const bucket = new HutchClient({ urls: [url] }).bucket("b");
      await bucket.put("k", 1);
      const stop = new AbortController();
      const keys = [];
      const copy = async () => {
        const options = {
          since: "0",
          signal: stop.signal,
          [callback]: (marker) => stop.abort(marker),
        };
        for await (const { key } of bucket.watch(options)) keys.push(key);
      };
      const since = await copy().catch((marker) => marker);
      expect([keys, since]).toEqual([["k"], expect.stringMatching(/^\d{13}/)]);
      await bucket.delete("k");
      const resumed = bucket.watch({ since });
      expect((await resumed.next()).value).toMatchObject({ key: "k", entry: { kind: "absent" } });
      await resumed.return();
    });
  },
);

test("readers start over when a backup is restored into a new cluster at the same address", async () => {
  await using site = new Site();
  const port = freePort();
  const start = (name) =>
    NodeProcess.start(site.path(name), {
      port,
      args: ["--partitions", "16"],
      onSpawn: (node) => site.defer(() => node.end("SIGKILL")),
    });
  const lost = await start("lost");
  const store = site.storeAt(lost.url);
  await store.put("flags/saved", "1");
  await store.save(site.path("backup"));
  await store.put("flags/later", "1");
  await using sidecar = await startSidecar([lost.url]);
  const urls = [lost.url, sidecar.url];
  const hotStatus = async () =>
    (await fetch(`${sidecar.url}/v1/kv/flags/later?max-staleness=1s`)).status;
  expect(await hotStatus()).toBe(200);

  const readers = urls.map((url) => {
    const flags = new HutchClient({ urls: [url] }).bucket("flags");
    const reader = { marker: "", copies: [], failures: [] };
    const stop = new AbortController();
    site.defer(() => stop.abort());
    const follow = async () => {
      const copy = new Set();
      reader.copies.push(copy);
      const onReady = (marker) => (reader.marker = marker);
      for await (const { key } of flags.watch({ since: "0", onReady, signal: stop.signal }))
        copy.add(key);
    };
    const note = ({ code }) => reader.failures.push(code);
    void follow().catch(note).then(follow).catch(note);
    return reader;
  });
  await until("the readers are ready", async () => readers.every(({ marker }) => marker), Boolean);
  const [{ marker }] = readers;

  await lost.end("SIGKILL");
  await start("next");
  await store.restore(site.path("backup"));
  await until("the hot key is gone", hotStatus, (status) => status === 404);
  for (const url of urls) {
    const events = await fetch(`${url}/v1/watch/flags`, { headers: { "Last-Event-ID": marker } });
    const headers = { Accept: "application/x-ndjson" };
    const lines = await fetch(`${url}/v1/watch/flags?since=${marker}`, { headers });
    expect([events.status, lines.status]).toEqual([410, 410]);
  }
  const command = await store.run("watch", "flags", "--since", marker);
  expect([command.exitCode, command.stderr]).toEqual([
    78,
    expect.stringContaining("another cluster"),
  ]);
  for (const { copies, failures } of readers) {
    await until("the reader has a new copy", async () => copies[1]?.size, Boolean);
    expect(failures).toEqual(["too-old"]);
    expect(copies).toEqual([new Set(["saved", "later"]), new Set(["saved"])]);
  }
});
