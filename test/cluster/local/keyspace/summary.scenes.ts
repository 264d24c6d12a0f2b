/**
 * Three nodes write, delete, expire, flush and compact by a seed. After each round, the scans that skip blocks by their
 * summaries have to find exactly what a scan of everything finds.
 */
import { EMPTY_BYTES, hex } from "../../../../src/base/bytes.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { deathOf } from "../../../../src/causality/retention.ts";
import { TreeScan } from "../../../../src/cluster/repair/anti-entropy/tree-scan.ts";
import { PartitionScan } from "../../../../src/cluster/local/keyspace/partition-scan.ts";
import { ChangeScan } from "../../../../src/cluster/whole-buckets/watching/change-scan.ts";
import { EntryHasher } from "../../../../src/merkle/entry-hash.ts";
import { CollectingCluster, GC_DELAY_MS } from "../../../support/collecting-cluster.ts";
import { HOUR_MS, Q } from "../../../support/scripted-cluster.ts";
import type { Scenes } from "../../../planted/scenes.ts";

const ROUNDS = 5;
const KEYS = 120;
const LEAF_COUNT = 64;
const PARTITIONS = Array.from({ length: Q }, (_, partition) => partition);
const EVERYTHING = { lower: EMPTY_BYTES, upper: undefined };
const hasher = new EntryHasher(new Uint8Array(16), LEAF_COUNT);
const trees = { leafCount: LEAF_COUNT, leafOf: (key) => hasher.leafOf(key) };

/** The entries of `scan` that `isKept` wants, one line each. Closes the scan. */
export async function linesOf(scan, isKept) {
  using _closed = scan;
  const lines = [];
  for (; await scan.hasEntry(); scan.next())
    if (isKept(scan)) lines.push(`${hex(scan.key)} ${hex(scan.value)}`);
  return lines;
}

const scanAll = (node) => new PartitionScan(node.store, PARTITIONS, EVERYTHING, false);

export const scanLeaves = (node, partition, leaves) =>
  new TreeScan(
    { node, trees },
    { partition, n: node.cluster.copies.copiesOf("demo") },
    leaves,
    EVERYTHING,
  );

export const scanChanges = (node, since) =>
  new ChangeScan(node.store, since, node.buckets.get("demo").prefix, EMPTY_BYTES);

async function complaintAbout(node, prng) {
  const diedBeforeMs = node.nowMs() - GC_DELAY_MS;
  const dead = await linesOf(scanAll(node), ({ value }) => deathOf(value) < diedBeforeMs);
  if (dead.length > 0) return `${dead.length} records were due and not collected`;

  const leaves = [...new Set([0, 0, 0, 0, 0, 0].map(() => prng.below(LEAF_COUNT)))];
  const inLeaves = [];
  for (const partition of PARTITIONS)
    inLeaves.push(...(await linesOf(scanLeaves(node, partition, leaves), (at) => at.isWanted)));
  const isInLeaves = ({ key }) => leaves.includes(trees.leafOf(key));
  if (inLeaves.join() !== (await linesOf(scanAll(node), isInLeaves)).join())
    return `the scan of leaves ${leaves.join()} differs from a whole one`;

  const since = prng.below(node.store.lastSequence);
  const isNewer = ({ sequence }) => sequence > since;
  const changed = await linesOf(scanChanges(node, since), isNewer);
  if (changed.join() !== (await linesOf(scanAll(node), isNewer)).join())
    return `the scan since ${since} differs from a whole one`;
  return "";
}

function writeSome(cluster, prng) {
  for (let count = 0; count < 60; count++) {
    const key = `k${prng.below(KEYS)}`;
    const [first] = cluster.walk(key);
    const ttlMs = prng.pick([0, 0, HOUR_MS, 40 * HOUR_MS]);
    const expiry = ttlMs === 0 ? { kind: "default" } : { kind: "after", ttlMs };
    const value = "v".repeat(prng.between(1, 90));
    if (prng.chance(0.3)) first.delete(key);
    else first.put(key, value, { expiry });
  }
  cluster.pass(100);
}

/** What is wrong, "" for nothing. */
export function runSummaries(seed) {
  const prng = new Prng(seed);
  const cluster = new CollectingCluster(3);
  const flush = () => {
    for (const { local } of cluster.nodes)
      cluster.run(prng.chance(0.2) ? local.store.compact() : local.store.flush());
  };
  for (let round = 0; round < ROUNDS; round++) {
    writeSome(cluster, prng);
    flush();
    cluster.sleep(prng.pick([10, 26]) * HOUR_MS);
    const { postponed } = cluster.collectAll();
    if (postponed > 0) return `round ${round}: ${postponed} records were found, and not collected`;
    flush();
    for (const { local } of cluster.nodes) {
      const complaint = cluster.run(complaintAbout(local, prng));
      if (complaint !== "") return `round ${round}: ${complaint}`;
    }
  }
  return "";
}

export const NAMED_SCENES: Scenes = {
  summaries: (seed) => runSummaries(seed),
};
