/** The client inside an application's own tests and frameworks. */
import assert from "node:assert/strict";
import { HutchClient } from "hutch/client";
import { hutchDriver } from "hutch/unstorage";
import { bucketOf, errorOf, serve, sleep, times } from "./tools.mjs";

const TIMERS_MAX = 20_000;

/** Fakes the timers and leaves the clock alone, as `mock.timers` of node:test does. Returns `runAll`. */
function fakeTimers() {
  const pending = new Set();
  globalThis.setTimeout = (ring, _ms, ...args) => {
    const self = () => timer;
    const timer = { ring: () => ring(...args), ref: self, unref: self, refresh: self };
    pending.add(timer);
    return timer;
  };
  globalThis.clearTimeout = (timer) => pending.delete(timer);
  return () => {
    let count = 0;
    for (const timer of pending) {
      assert.ok(count++ < TIMERS_MAX, "The timers set each other without end");
      pending.delete(timer);
      timer.ring();
    }
  };
}

export const scenes = {
  async "a bound mock in place of the global fetch gets the requests"(given) {
    const earlier = bucketOf(given);
    await earlier.put("k", "real");
    const mock = {
      value: "mock",
      async fetch() {
        return Response.json(this.value, { headers: { "X-Node": "mock" } });
      },
    };
    globalThis.fetch = mock.fetch.bind(mock);
    assert.deepEqual([await earlier.get("k"), await bucketOf(given).get("k")], ["mock", "mock"]);
  },

  async "runAll() of fake timers ends, and times out the calls to a silent node"(given) {
    const silent = await serve(given, () => undefined);
    const runAll = fakeTimers();
    for (const count of [1, 200]) {
      const bucket = bucketOf(silent);
      let isOver = false;
      const calls = times(count, () => errorOf(bucket.get("k"))).then(() => (isOver = true));
      for (let turn = 0; !isOver; turn++) {
        assert.ok(turn < 100, `${count} calls have not timed out`);
        await sleep(1);
        runAll();
      }
      await calls;
    }
  },

  "the instance of the unstorage driver is a HutchClient"({ url }) {
    assert.ok(hutchDriver({ urls: [url] }).getInstance() instanceof HutchClient);
  },
};
