/** The built client with a long round trip. Its timeout leaves little slack, so this file runs alone. */
// Needs real time.
import { afterAll } from "bun:test";
import { testScenes } from "./client-runner.ts";

/** The timeout is 6.7 round trips. The calls need six on Bun, and eight if they all keep to the default limit. */
const ROUND_TRIP_MS = 900;
const distant = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  async fetch() {
    await Bun.sleep(ROUND_TRIP_MS);
    return new Response("1", { headers: { "X-Node": "distant" } });
  },
});
afterAll(() => distant.stop(true));

testScenes("distant.mjs", () => ({ distantUrl: distant.url.origin }));
