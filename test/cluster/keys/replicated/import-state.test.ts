/** States that clients bring: whatever numbers are in them, they move no clock, and what a cluster has exported can be put back. */
import { afterEach, expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { hlcOfWallMs } from "../../../../src/causality/hlc.ts";
import type { ExportedKey } from "../../../../src/quorum/operation.ts";
import { DRIFT_MAX_MS, type ManyNode, ManyNodes } from "../../../support/many-nodes.ts";
import { codeOf } from "../../../harness/parts/one-node.ts";

const AHEAD_MS = DRIFT_MAX_MS - 100;
const clusters: ManyNodes[] = [];
afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.close();
});

async function start(count: number): Promise<ManyNodes> {
  const cluster = await ManyNodes.start(count);
  clusters.push(cluster);
  // The first write of a node is stamped ahead of its clock by what its last life may have used.
  for (const node of cluster.nodes) await cluster.run(node.put("k", "v"));
  await cluster.pass(2 * DRIFT_MAX_MS);
  return cluster;
}

/** The furthest that any node's clock is ahead of the time, in ms. */
function aheadMs({ nodes, clock }: ManyNodes): number {
  const last = Math.max(...nodes.map(({ local }) => local.data.replica.clock.last));
  return (last - hlcOfWallMs(clock.wallMs() + 1)) / 2048;
}

/** A state as somebody writes it by hand: `tick` is the time of `place`, everything else is old. */
const FORGED: readonly [string, (tick: number) => object][] = [
  ["a dot", (tick) => ({ counterMax: tick, values: [{ counter: tick, value: "x" }] })],
  ["what is superseded", (tick) => ({ counterMax: tick, values: [{ counter: 5, value: "x" }] })],
  [
    "a value's time",
    (tick) => ({ counterMax: 5, values: [{ counter: 5, hlc: tick, value: "x" }] }),
  ],
  [
    "a deletion's",
    (tick) => ({ counterMax: 5, values: [{ counter: 5, hlc: tick, deleted: true }] }),
  ],
];

const imported = (key: string, entry: object): ExportedKey => ({
  key: utf8(key),
  record: { v: 1, entries: [{ actor: "aa".repeat(12), ...entry }] },
});

test.each(FORGED)(
  "what a client imports moves no clock, whatever it says is from the future, and is there when its time has come: %s",
  async (_, entryAt) => {
    const cluster = await start(4);
    for (const [i, through] of cluster.nodes.entries()) {
      const tick = hlcOfWallMs(cluster.clock.wallMs() + AHEAD_MS);
      const key = `forged ${i}`;
      const importing = through.clients.keys.importMerge("demo", imported(key, entryAt(tick)));
      await cluster.pass(AHEAD_MS / 2);
      await cluster.run(cluster.nodes[0]!.put("another", "v", { bucket: "other" }));
      expect(aheadMs(cluster)).toBeLessThanOrEqual(0);
      await cluster.run(importing);
      expect(aheadMs(cluster)).toBeLessThanOrEqual(0);
      await cluster.pass(50);
      const holders = cluster.nodes.filter((node) => node.stored(key).length > 0);
      expect(holders).toHaveLength(3);
    }
  },
);

test.each(FORGED)(
  "beyond drift-max an import is refused at once, with nothing sent: %s",
  async (_, entryAt) => {
    const cluster = await start(4);
    const tick = hlcOfWallMs(cluster.clock.wallMs() + DRIFT_MAX_MS + 10);
    const sentBefore = cluster.sent.length;
    for (const { clients } of cluster.nodes)
      expect(await codeOf(clients.keys.importMerge("demo", imported("j", entryAt(tick))))).toBe(
        "clock-skew",
      );
    expect(cluster.sent.length).toBe(sentBefore);
    expect(aheadMs(cluster)).toBeLessThanOrEqual(0);
  },
);

async function exported(from: ManyNode): Promise<ExportedKey[]> {
  const keys: ExportedKey[] = [];
  for await (const entry of from.clients.listings.export("demo", new Uint8Array(0)))
    keys.push(entry);
  return keys;
}

test("what was exported can be put back at once, into the same cluster and into one whose clocks are behind by less than drift-max", async () => {
  const [fast, slow] = [await start(3), await start(3)];
  for (const node of fast.nodes) node.clock.skewMs = AHEAD_MS;
  for (let i = 0; i < 20; i++) await fast.run(fast.nodes[i % 3]!.put(`k${i}`, `v${i}`));
  const keys = await fast.run(exported(fast.nodes[0]!));
  for (const cluster of [fast, slow]) {
    cluster.clock.stepWall(fast.clock.wallMs() - cluster.clock.wallMs());
    const node = cluster.nodes[1]!;
    const importing = Promise.all(keys.map((key) => node.clients.keys.importMerge("demo", key)));
    await cluster.run(importing, 2 * DRIFT_MAX_MS);
    for (let i = 0; i < 20; i++) expect(await cluster.run(node.values(`k${i}`))).toEqual([`v${i}`]);
  }
});

test("an import that waits for its time keeps nobody waiting: not a change of the ring, nor the node's end", async () => {
  const cluster = await start(3);
  const { clients, local } = cluster.nodes[0]!;
  const tick = hlcOfWallMs(cluster.clock.wallMs() + AHEAD_MS);
  const entry = { counterMax: tick, values: [{ counter: tick, value: "x" }] };
  const importing = codeOf(clients.keys.importMerge("demo", imported("j", entry)));
  await cluster.run(local.work.writes.olderEnded(), 50);
  await cluster.run(cluster.nodes[0]!.stop(), 50);
  expect(await cluster.run(importing)).toBe("shutting-down");
});

test("a long state lets others in between reading, encoding and storing it; a short one does not wait", async () => {
  const cluster = await start(1);
  const sleep = spyOn(cluster.clock, "sleep");
  const turnsFor = async (key: string, length: number): Promise<number> => {
    const value = key.repeat(length);
    const entry = { counterMax: 5, values: [{ counter: 5, value }] };
    sleep.mockClear();
    await cluster.run(cluster.nodes[0]!.clients.keys.importMerge("demo", imported(key, entry)));
    expect(await cluster.run(cluster.nodes[0]!.values(key))).toEqual([value]);
    return sleep.mock.calls.filter(([ms]) => ms === 0).length;
  };
  expect(await turnsFor("s", 1000)).toBe(0);
  expect(await turnsFor("l", 2 << 20)).toBe(2);
});
