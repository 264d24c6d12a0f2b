/** A reader can save its newest position at any time, and resumes from it without a gap. */
import { expect, test } from "bun:test";
import { HutchClient } from "../../../src/client/index.ts";
import { withNode } from "../../harness/node-process.ts";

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
