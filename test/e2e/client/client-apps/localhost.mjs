/** Bun's `fetch` resolves the names below `localhost` by itself. */
import assert from "node:assert/strict";
import { ONE, bucketOf, serve } from "./tools.mjs";

export const scenes = {
  async "the host kv.localhost is reached"(given) {
    const { url } = await serve(given, (_, socket) => socket.write(ONE));
    assert.equal(
      await bucketOf({ ...given, url: url.replace("127.0.0.1", "kv.localhost") }).get("k"),
      1,
    );
  },
};
