/** A lease is disposed of, waited for, and lost by a holder that stalls. */
import assert from "node:assert/strict";
import { block, clientOf, errorOf, recording, times, until } from "./tools.mjs";

async function locksOf(given, options) {
  await clientOf(given).ensure({ [given.name]: { strong: true } });
  return clientOf(given, options).bucket(given.name);
}

export const scenes = {
  async "disposing of a lease releases it, and never its successor"(given) {
    const locks = await locksOf(given);
    const first = await locks.lease("k");
    assert.equal(await locks.lease("k"), undefined);
    await first[Symbol.asyncDispose]();
    const second = await locks.lease("k");
    await first[Symbol.asyncDispose]();
    assert.equal(await locks.lease("k"), undefined);
    await second.release();
    // Node 20 has the symbol, but not the syntax.
    if (process.versions.bun === undefined) return;
    const { failWhileHolding } = await import("./using.mjs");
    await assert.rejects(failWhileHolding(locks, "k"), /failed with token \d/);
    assert.equal(await locks.has("k"), false);
  },

  async "wait ends with the lease, with its duration, or with the signal"(given) {
    const requests = [];
    const locks = await locksOf(given, { fetch: recording(requests) });
    const held = await (await locksOf(given)).lease("k");
    for (const wait of [0, 0.2, "200ms"]) assert.equal(await locks.lease("k", { wait }), undefined);
    await assert.rejects(locks.lease("k", { wait: "soon" }), /soon/);
    const signal = AbortSignal.timeout(100);
    assert.equal(await errorOf(locks.lease("k", { wait: "5m", signal })), signal.reason);
    requests.length = 0;
    let token = held.fencingToken;
    const waiters = times(3, async (i) => {
      const lease = await locks.lease("k", { wait: i === 0 ? 60 : "1m" });
      assert.ok(lease.fencingToken > token);
      token = lease.fencingToken;
      await lease.release();
    });
    await until("a waiter has asked again", () => requests.length > 3);
    assert.equal(token, held.fencingToken);
    await Promise.all([held.release(), waiters]);
  },

  async "a stall beyond the TTL loses a held lease, and does not make a free one look held"(given) {
    const locks = await locksOf(given);
    const held = await locks.lease("held", { ttl: "5s" });
    let stallMs = 5500;
    const stalling = async (url, init) => {
      const response = await fetch(url, init);
      block(stallMs);
      stallMs = 0;
      return response;
    };
    const late = await (await locksOf(given, { fetch: stalling })).lease("free", { ttl: "5s" });
    assert.equal(held.signal.reason?.code, "lease-lost");
    assert.equal(late?.signal.aborted, false);
    assert.equal(await locks.lease("free"), undefined);
    await Promise.all([held.release(), late.release()]);
  },
};
