/** Over real sockets, a write that its caller has given up does not begin later and undo a delete. */
// Needs real time.
import { expect, test } from "bun:test";
import { HutchClient } from "../../src/client/index.ts";
import { HeavyCalls } from "../../src/http/gate/heavy-calls.ts";
import { until } from "../harness/until.ts";
import { startLocalNode } from "./local-node.ts";

const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`);

test.each(["one signal", "a signal each", "a timeout"])(
  "patches that wait beside others, and end by %s, stay undone",
  async (way) => {
    const node = await startLocalNode();
    await using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: node.app.fetch });
    const bucket = new HutchClient({ urls: [server.url.origin] }).bucket("demo");
    const waiting = async () =>
      Number(
        /^hutch_heavy_calls_waiting (\d+)/m.exec(
          await (await fetch(`${server.url}metrics`)).text(),
        )[1],
      );
    const { hasRoomFor, mayOvertake } = HeavyCalls.prototype;
    const resume = () => Object.assign(HeavyCalls.prototype, { hasRoomFor, mayOvertake });
    try {
      await bucket.put("first", 1);
      // The budget stays used up, as beside a busy large set.
      Object.assign(HeavyCalls.prototype, { hasRoomFor: () => false, mayOvertake: () => false });
      const controller = new AbortController();
      const { signal } = controller;
      const optionsOf = () =>
        way === "a timeout"
          ? { timeoutMs: 200 }
          : { signal: way === "one signal" ? signal : AbortSignal.any([signal]) };
      const others = KEYS.map((key) => bucket.patch(`other ${key}`, { add: ["a"] }));
      const givenUp = Promise.allSettled(
        KEYS.map((key) => bucket.patch(key, { add: ["a"] }, optionsOf())),
      );
      if (way !== "a timeout")
        await until("all patches wait", async () => (await waiting()) === 2 * KEYS.length);
      controller.abort();
      await givenUp;
      for (const key of KEYS) await bucket.delete(key);
      resume();
      await Promise.all(others);
      await until("no patch waits", async () => (await waiting()) === 0);
      expect(await Promise.all(KEYS.map((key) => bucket.has(key)))).not.toContain(true);
    } finally {
      resume();
      await node.close();
    }
  },
);
