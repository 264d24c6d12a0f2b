/** States that clients bring: whatever numbers are in them, they move no clock, and what a cluster has exported can be put back. */
import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { hlcOfWallMs } from "../../../../src/causality/hlc.ts";
import type { ExportedKey } from "../../../../src/quorum/operation.ts";
import { DRIFT_MAX_MS, ScriptedCluster, codeOf } from "../../../support/scripted-cluster.ts";

const AHEAD_MS = DRIFT_MAX_MS - 100;

function start(count: number) {
  const cluster = new ScriptedCluster(count);
  // The first write of a node is stamped ahead of its clock by what its last life may have used.
  for (const node of cluster.nodes) node.put("k", "v");
  cluster.pass(2 * DRIFT_MAX_MS);
  return cluster;
}

const wallMsOf = ({ nodes }: ScriptedCluster) => nodes[0].clock.wallMs();

/** The furthest that any node's clock is ahead of the time, in ms. */
function aheadMs(cluster: ScriptedCluster): number {
  const last = Math.max(...cluster.nodes.map(({ local }) => local.data.replica.clock.last));
  return (last - hlcOfWallMs(wallMsOf(cluster) + 1)) / 2048;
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
  (_, entryAt) => {
    const cluster = start(4);
    for (const [i, through] of cluster.nodes.entries()) {
      const tick = hlcOfWallMs(wallMsOf(cluster) + AHEAD_MS);
      const key = `forged ${i}`;
      const importing = through.clients.keys.importMerge("demo", imported(key, entryAt(tick)));
      cluster.pass(AHEAD_MS / 2);
      cluster.nodes[0].put("another", "v", { bucket: "other" });
      expect(aheadMs(cluster)).toBeLessThanOrEqual(0);
      cluster.run(importing);
      expect(aheadMs(cluster)).toBeLessThanOrEqual(0);
      cluster.pass(50);
      const holders = cluster.nodes.filter((node) => node.stored(key).length > 0);
      expect(holders).toHaveLength(3);
    }
  },
);

test.each(FORGED)(
  "beyond drift-max an import is refused at once, with nothing sent: %s",
  (_, entryAt) => {
    const cluster = start(4);
    const tick = hlcOfWallMs(wallMsOf(cluster) + DRIFT_MAX_MS + 10);
    const sentBefore = cluster.sent.length;
    for (const { clients } of cluster.nodes)
      expect(
        codeOf(() => cluster.run(clients.keys.importMerge("demo", imported("j", entryAt(tick))))),
      ).toBe("clock-skew");
    expect(cluster.sent.length).toBe(sentBefore);
    expect(aheadMs(cluster)).toBeLessThanOrEqual(0);
  },
);

test("what was exported can be put back at once, into the same cluster and into one whose clocks are behind by less than drift-max", () => {
  const [fast, slow] = [start(3), start(3)];
  for (const node of fast.nodes) node.clock.step(AHEAD_MS);
  for (let i = 0; i < 20; i++) fast.nodes[i % 3].put(`k${i}`, `v${i}`);
  const entries = fast.nodes[0].clients.listings.export("demo", new Uint8Array(0));
  const keys = fast.run(Array.fromAsync(entries));
  slow.pass(fast.nowMs - slow.nowMs);
  expect(wallMsOf(fast) - wallMsOf(slow)).toBe(AHEAD_MS);
  for (const cluster of [fast, slow]) {
    const node = cluster.nodes[1];
    const importing = Promise.all(keys.map((key) => node.clients.keys.importMerge("demo", key)));
    cluster.run(importing, 2 * DRIFT_MAX_MS);
    for (let i = 0; i < 20; i++) expect(node.values(`k${i}`)).toEqual([`v${i}`]);
  }
});

test("an import that waits for its time keeps nobody waiting: not a change of the ring, nor the node's end", () => {
  const cluster = start(3);
  const { clients, local } = cluster.nodes[0];
  const tick = hlcOfWallMs(wallMsOf(cluster) + AHEAD_MS);
  const entry = { counterMax: tick, values: [{ counter: tick, value: "x" }] };
  const importing = clients.keys
    .importMerge("demo", imported("j", entry))
    .catch(({ code }) => code);
  cluster.run(local.work.writes.olderEnded(), 50);
  cluster.run(cluster.sim.node(0).drain(), 50);
  expect(cluster.run(importing)).toBe("shutting-down");
});

test("a long state lets others in between reading, encoding and storing it; a short one does not wait", () => {
  const cluster = start(1);
  const sleep = spyOn(cluster.nodes[0].clock, "sleep");
  const turnsFor = (key, length) => {
    const value = key.repeat(length);
    const entry = { counterMax: 5, values: [{ counter: 5, value }] };
    sleep.mockClear();
    cluster.run(cluster.nodes[0].clients.keys.importMerge("demo", imported(key, entry)));
    expect(cluster.nodes[0].values(key)).toEqual([value]);
    return sleep.mock.calls.filter(([ms]) => ms === 0).length;
  };
  expect(turnsFor("s", 1000)).toBe(0);
  expect(turnsFor("l", 2 << 20)).toBe(2);
});
