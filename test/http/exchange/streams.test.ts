/** Answers that go on and on, and clients that do not wait for their end. */
// Needs real time.
import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/ports/logger.ts";
import { fixture } from "../fixture.ts";

test("a client that leaves in the middle of a wait is no failure, of an export as of a watch", async () => {
  const logged = [];
  const log = (event) => logged.push(event);
  const f = await fixture({ logger: { ...silentLogger, warn: log, error: log } });
  const record = { key: new Uint8Array([1]), record: "x".repeat(100_000) };
  for (const [name, path, first] of [
    ["export", "/v1/export/demo", record],
    ["watch", "/v1/watch/demo", [{ kind: "ready" }]],
  ]) {
    const wait = Promise.withResolvers();
    const events = (async function* () {
      yield first;
      await wait.promise;
      yield first;
      yield first;
    })();
    f.kv.listings[name] = () => events;
    const response = await f.send(`GET ${path}`);
    const reader = response.body.getReader();
    expect((await reader.read()).done).toBe(false);
    await Bun.sleep(0);
    const gone = reader.cancel();
    wait.resolve();
    await gone;
    await Bun.sleep(5);
    expect((await events.next()).done).toBe(true);
  }
  expect(logged).toEqual([]);
});
