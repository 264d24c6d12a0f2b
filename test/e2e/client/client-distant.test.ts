/** The built client with a long round trip. Its timeout leaves little slack, so this file runs alone. */
import { afterAll } from "bun:test";
import { testScenes } from "./client-runner.ts";

const ROUND_TRIP_MS = 300;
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
