/** A crash costs what the log holds, not what the node holds. */
import { expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { expectWhole, put } from "../../support/sim-requests.ts";

const FLAGS = { memtableBytes: "1MiB", walSegmentBytes: "2MiB", memtableAgeMs: "1h" };
const LARGE_KEYS = 150;
const LATE_KEYS = 50;

test.each(["crash", "powerLoss"] as const)(
  "in the 30 s after a %s a node reads less than a tenth of its tables, and its trees are exact",
  (end) => {
    const cluster = new SimCluster("reads after a crash", { nodes: 3, flags: FLAGS }).form();
    const prng = new Prng("values");
    const write = (key: string, bytes: number): void => {
      const value = prng.bytes(bytes).toBase64();
      expect(put(cluster, 0, key, value, { "X-Consistency": "ALL" }).status).toBe(204);
    };
    for (let i = 0; i < LARGE_KEYS; i++) write(`large${i}`, 20_000);
    cluster.world.runUntil(cluster.node(2).inside.store.compact());
    for (let i = 0; i < LATE_KEYS; i++) write(`late${i}`, 10);
    cluster[end](2);
    cluster.restart(2);
    cluster.world.run(30_000);
    const { store } = cluster.node(2).inside;
    const { tableBytes } = store.stats();
    expect(tableBytes).toBeGreaterThan(LARGE_KEYS * 20_000);
    // Reads from a map are not counted, so only a negligible part may have one. Blobs never do.
    const mapped = store.openTables.filter(({ isMapped }) => isMapped);
    expect(mapped.reduce((sum, { metadata }) => sum + metadata.fileBytes, 0)).toBeLessThan(
      tableBytes / 100,
    );
    expect(cluster.machines[2]!.disk.bytesRead).toBeLessThan(tableBytes / 10);
    expect(cluster.clusterOf(2).antiEntropy.trees.rebuilder.counters.built).toBe(0);
    expectWhole(cluster);
  },
);
