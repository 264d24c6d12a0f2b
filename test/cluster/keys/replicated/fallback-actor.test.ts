/**
 * The name under which a fallback mints. Invariants:
 *
 *   - once a hint has gone, no later dot is given under the same name: the name of what was handed over is never used again
 *   - no name is used before the lease that holds it is on disk, so no restart can use it again
 *   - no name can be one of the node's own copy
 *   - a lease that damage took does not bring names back
 */
import { expect, test } from "bun:test";
import { CorruptionError } from "../../../../src/base/errors.ts";
import { incarnationOf } from "../../../../src/causality/actor.ts";
import { FallbackActor } from "../../../../src/cluster/keys/replicated/fallback-actor.ts";
import type { Store } from "../../../../src/storage/store.ts";
import { OneNode } from "../../../harness/parts/one-node.ts";
import { hooksAndWaitsOf } from "../../../harness/parts/open-store.ts";
import { ScriptedCluster } from "../../../support/scripted-cluster.ts";

const ID = new Uint8Array(8).fill(1);
const LEASE = 1024;
const nowMs = (): number => 1_770_000_000_000;

/** @param removals hints that have gone so far */
function actorsOf(store: Store, removals = (): number => 0): FallbackActor {
  const none = { dropped: 0, takenBack: 0 };
  const hints = { counters: Object.defineProperty(none, "removed", { get: removals }) };
  return new FallbackActor({ store, identity: { nodeId: ID }, nowMs, data: { hints } } as never);
}

test("a name stays while no hint goes, and is new after each one that went", async () => {
  const { store } = (await OneNode.start()).opened;
  let removals = 0;
  const actors = actorsOf(store, () => removals);
  await actors.prepare();
  const first = actors.take();
  expect(actors.take()).toBe(first);
  removals++;
  const second = actors.take();
  expect(second).not.toBe(first);
  expect(actors.take()).toBe(second);
});

test("names have the highest bit, which no incarnation of the node itself has", async () => {
  const { store } = (await OneNode.start()).opened;
  const actors = actorsOf(store);
  await actors.prepare();
  expect(incarnationOf(actors.take())).toBeGreaterThanOrEqual(0x80000000);
});

test("no name comes again after a restart, whatever was used of the lease", async () => {
  let node = await OneNode.start();
  const seen = new Set<string>();
  for (let life = 0; life < 5; life++) {
    let removals = 0;
    const actors = actorsOf(node.opened.store, () => removals++);
    for (let i = 0; i < 3; i++) {
      await actors.prepare();
      const actor = actors.take();
      expect(seen.has(actor)).toBe(false);
      seen.add(actor);
    }
    node = await node.restart();
  }
});

test("a lease is on disk before the first name of it is used, and only then", async () => {
  const { store } = (await OneNode.start()).opened;
  let release!: () => void;
  const slow: Store = {
    failure: undefined,
    admit: () => undefined,
    hasRoomFor: () => true,
    expectRoomFor: () => undefined,
    get: (key) => store.get(key),
    ...hooksAndWaitsOf(store),
    whenDurable: (sequence) => store.whenDurable(sequence),
    snapshot: () => store.snapshot(),
    reportDamage: () => undefined,
    apply: (batch) =>
      new Promise((resolve) => (release = () => void store.apply(batch).then(resolve))),
  };
  const actors = actorsOf(slow);
  let isReady = false;
  const prepared = actors.prepare()!.then(() => (isReady = true));
  expect(actors.prepare()).toBeDefined();
  await Promise.resolve();
  expect(isReady).toBe(false);
  release();
  await prepared;
  expect(actors.prepare()).toBeUndefined();
});

test("a lease that is used up is renewed before the next name", async () => {
  const { store } = (await OneNode.start()).opened;
  let removals = 0;
  const actors = actorsOf(store, () => removals++);
  const seen = new Set<string>();
  let renewals = 0;
  for (let i = 0; i < LEASE + 10; i++) {
    const lease = actors.prepare();
    if (lease !== undefined) renewals++;
    await lease;
    seen.add(actors.take());
  }
  expect(seen.size).toBe(LEASE + 10);
  expect(renewals).toBe(2);
});

test("a renewal that the disk refuses is tried again", async () => {
  const { store } = (await OneNode.start()).opened;
  let mustFail = true;
  const faulty: Store = {
    failure: undefined,
    admit: () => undefined,
    hasRoomFor: () => true,
    expectRoomFor: () => undefined,
    get: (key) => store.get(key),
    ...hooksAndWaitsOf(store),
    whenDurable: (sequence) => store.whenDurable(sequence),
    snapshot: () => store.snapshot(),
    reportDamage: () => undefined,
    apply: (batch) => (mustFail ? Promise.reject(new Error("full")) : store.apply(batch)),
  };
  const actors = actorsOf(faulty);
  await expect(actors.prepare()).rejects.toThrow("full");
  await Promise.resolve();
  await Promise.resolve();
  await Promise.resolve();
  await Promise.resolve();
  mustFail = false;
  await actors.prepare();
  expect(actors.prepare()).toBeUndefined();
});

test("where the lease is lost with a table, names go on above all that were used", async () => {
  const { store } = (await OneNode.start()).opened;
  const before = actorsOf(store);
  await before.prepare();
  const damaged: Store = {
    failure: undefined,
    admit: () => undefined,
    hasRoomFor: () => true,
    expectRoomFor: () => undefined,
    get: () => {
      throw new CorruptionError("Cannot read block", "000001.sst", 0);
    },
    ...hooksAndWaitsOf(store),
    whenDurable: () => undefined,
    snapshot: () => store.snapshot(),
    reportDamage: () => undefined,
    apply: (batch) => store.apply(batch),
  };
  const after = actorsOf(damaged);
  await after.prepare();
  expect(incarnationOf(after.take())).toBeGreaterThan(incarnationOf(before.take()) + LEASE);
});

test("a fallback node that restarts assigns versions under another name", () => {
  const cluster = new ScriptedCluster(4);
  const [a, b, c, d] = cluster.walk("k");
  cluster.down(a, b, c);
  d.put("k", "1", { level: "ONE" });
  d.restart();
  cluster.until("it sees the replicas down", () => d.local.view.down.length === 3);
  d.put("k", "2", { level: "ONE" });
  const held = d.hints.read(cluster.address("k").internalKey).record;
  expect(held.length).toBe(2);
  expect(d.hinted("k")).toEqual(["2"]);
});
