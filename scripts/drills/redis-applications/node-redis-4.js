/** node-redis 4.6, which sends no handshake, and does not throw for errors in the list of `EXEC`. */
import assert from "node:assert/strict";
import { createClient } from "redis-4";
import { check, URLS } from "./check.js";

const [client, other] = URLS.map((url) => createClient({ url }));
const connectionErrors = [];
client.on("error", (error) => connectionErrors.push(error));
await Promise.all([client.connect(), other.connect()]);

await check("node-redis 4.6: multi on one key", async () => {
  assert.deepEqual(await client.multi().incr("old:n").expire("old:n", 60).exec(), [1, true]);
  assert.equal(await other.get("old:n"), "1");
});

await check("node-redis 4.6: multi on two keys needs split", async () => {
  const isSplit = process.env.MULTI_KEY === "split";
  const adding = client.multi().hSet("old:record", "name", "Ann").sAdd("old:index", "Ann").exec();
  // It throws either reply, depending on whether they arrive together.
  await (isSplit ? adding : assert.rejects(adding, /CROSSSLOT|EXECABORT/));
  assert.equal(await client.del(["old:record", "old:index"]), isSplit ? 2 : 0);
  assert.deepEqual(connectionErrors, []);
});

await check(
  "node-redis 4.6: an EXEC that stores nothing throws, and the client goes on",
  async () => {
    const half = "x".repeat(600_000);
    await client.sAdd("old:full", `a${half}`);
    await assert.rejects(client.multi().sAdd("old:full", `b${half}`).expire("old:full", 60).exec());
    assert.equal(await client.sCard("old:full"), 1);
  },
);

process.exit();
