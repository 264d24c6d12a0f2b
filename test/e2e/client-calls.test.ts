/** The order, the queues and the errors of the built client's calls. */
import { afterAll, describe, test } from "bun:test";
import { sharedNode, testScenes } from "./client-runner.ts";

const ROUND_TRIP_MS = 300;
const node = sharedNode();
const distant = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  async fetch() {
    await Bun.sleep(ROUND_TRIP_MS);
    return new Response("1", { headers: { "X-Node": "distant" } });
  },
});
afterAll(() => distant.stop(true));

describe("write order", () => testScenes("order.mjs", () => node, { declare: test.concurrent }));
describe("queues", () =>
  testScenes("queues.mjs", () => ({ ...node, distantUrl: distant.url.origin })));
describe("errors", () => testScenes("errors.mjs", () => node, { declare: test.concurrent }));
