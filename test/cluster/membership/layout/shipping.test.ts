import { expect, spyOn, test } from "bun:test";
import { HutchError } from "../../../../src/base/errors.ts";
import { ShipReceiver } from "../../../../src/cluster/membership/shipping/ship-receiver.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { contentsOf, differencesIn } from "../../../../src/simulator/contents.ts";
import { freshSeed } from "../../../support/fresh-seeds.ts";
import { runSaveBesideTable, runShipping } from "./shipping.scenes.ts";

const KEYS = 96;
const FLAGS = { repairIntervalMs: "1h" };

/** One node with keys, to which a second one is about to be added. */
function loneNode(valueBytes: number): SimCluster {
  const cluster = new SimCluster("shipping", { nodes: 1, flags: FLAGS }).form();
  for (let i = 0; i < KEYS; i++)
    cluster.request(0, `/v1/kv/b/k${i}`, { method: "PUT", body: "x".repeat(valueBytes) });
  return cluster;
}

/** Adds a node, and counts how its records have come. */
function fill(cluster: SimCluster): { tables: number; exchanged: number } {
  const index = cluster.add();
  cluster.quiesce();
  expect(contentsOf(cluster, index).records.size).toBe(KEYS);
  expect(differencesIn(cluster)).toEqual([]);
  const { tables } = cluster.node(index).inside.store.ingestion.counters;
  return { tables, exchanged: cluster.clusterOf(0).antiEntropy.log.totals.keysSent };
}

test("large partitions are shipped, and leave nothing to the Merkle exchange", () => {
  expect(fill(loneNode(1000))).toEqual({ tables: 16, exchanged: 0 });
});

test("records older than a collected tombstone are shipped where the sender vouches for them", () => {
  const cluster = loneNode(1000);
  const { tombstones, local } = cluster.clusterOf(0);
  spyOn(tombstones.facts, "ownedSinceOf").mockReturnValue(1);
  spyOn(tombstones.facts, "gcFloorOf").mockReturnValue(local.tick());
  expect(fill(cluster)).toEqual({ tables: 16, exchanged: 0 });
});

test("small partitions go by the Merkle exchange", () => {
  const cluster = loneNode(0);
  Object.assign(cluster.node(0).inside.store.ingestion, { tableBytes: 2 ** 25 });
  expect(fill(cluster)).toEqual({ tables: 0, exchanged: KEYS });
});

test("a node that does not know shipping is filled by the Merkle exchange", () => {
  const unknown = new HutchError("not-implemented", "Cannot answer: want a later version");
  using _old = spyOn(ShipReceiver.prototype, "answer").mockRejectedValue(unknown);
  expect(fill(loneNode(1000))).toEqual({ tables: 0, exchanged: KEYS });
});

test("a tree that is saved while a table is written is not believed after a power loss", () =>
  expect(runSaveBesideTable(1)).toBe(""));

test.each([2, freshSeed()])(
  "shipping beside writes, a watcher, power losses and a full disk (seed %d)",
  (seed) => expect(runShipping(seed)).toBe(""),
);
