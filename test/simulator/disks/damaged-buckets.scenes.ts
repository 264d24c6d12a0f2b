/** The first node starts without the entry of the bucket "b". Each scenario throws what is wrong. */
import { deepStrictEqual as same, ok } from "node:assert";
import { HutchError } from "../../../src/base/errors.ts";
import { BUCKETS } from "../../../src/cluster/local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../../src/cluster/local/node/local-node.ts";
import type { Flags } from "../../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { differencesIn, hasLosses, recordsAt } from "../../../src/simulator/contents.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { damageOf } from "../../support/disk-damage.ts";
import { sendJson } from "../layout/stop-checks.scenes.ts";

const PATHS = Array.from({ length: 32 }, (_, i) => `/v1/kv/b/k${i}`);
const PUT = { method: "PUT", body: "x".repeat(1100) };
const WAIT_MS_MAX = 120_000;
const FLAGS = { repairIntervalMs: "90d", blockBytes: "512", hintBytesMax: "0" };

const localOf = (cluster: SimCluster, at: number): LocalNode => cluster.clusterOf(at).local;

function formed(seed: number, nodes: number, properties: object, flags: Flags = {}): SimCluster {
  const cluster = new SimCluster(`buckets/${seed}`, {
    nodes,
    flags: { ...FLAGS, ...flags },
  }).form();
  ok(sendJson(cluster, "PUT", "/v1/buckets/b", properties).status < 300);
  return cluster;
}

function filled(...options: Parameters<typeof formed>): SimCluster {
  const cluster = formed(...options);
  for (const path of PATHS) same(cluster.request(0, path, PUT).status, 204);
  cluster.quiesce();
  return cluster;
}

/** The different statuses of reading all keys. */
function statusesAt(cluster: SimCluster, at: number): number[] {
  return [...new Set(PATHS.map((path) => cluster.request(at, path).status))].sort((a, b) => a - b);
}

/** Kills the node, and damages the blocks of the entry and of `keys`. */
function damage(cluster: SimCluster, at = 0, keys: readonly Uint8Array[] = []): void {
  const { store } = localOf(cluster, at);
  cluster.world.runUntil(store.compact());
  const { index } = store.openTables.at(-1)!;
  const offsets = [BUCKETS.key("b"), ...keys].map((key) => index.blockOffset(index.find(key)));
  for (const offset of new Set(offsets))
    damageOf(cluster.machines[at]!.disk).flipBit(store.tableFiles.at(-1)!, 8 * offset);
  cluster.crash(at);
}

/** Kills the first node, whose entry then has a valid checksum and cannot be decoded. */
function garble(cluster: SimCluster): void {
  const batch = new WriteBatch().put(BUCKETS.key("b"), Uint8Array.of(0));
  cluster.world.runUntil(localOf(cluster, 0).store.apply(batch));
  cluster.crash(0);
}

/** Restarts the first node, which adopts no entry of a peer before this returns. */
function restartWithoutEntry(cluster: SimCluster, meanwhile?: () => void): void {
  cluster.restart(0);
  while (!cluster.isStarted(0)) cluster.world.run(0.1);
  const { buckets } = localOf(cluster, 0);
  buckets.merge = () =>
    Promise.reject(new HutchError("unavailable", "Cannot merge buckets: the scene delays it"));
  cluster.world.run(3000);
  meanwhile?.();
  same(buckets.entryOf("b"), undefined);
  Reflect.deleteProperty(buckets, "merge");
}

function expectHealed(cluster: SimCluster): void {
  cluster.quiesce();
  cluster.waitFor("the damage is healed", () => !hasLosses(cluster), WAIT_MS_MAX);
  same(differencesIn(cluster), []);
  same(statusesAt(cluster, 0), [200]);
}

/** The healer is faster than gossip, so it learns the entry in the middle of its pass. */
function soleKeysStayLost(seed: number): void {
  const cluster = filled(seed, 3, { n: 1 });
  damage(
    cluster,
    0,
    Array.from(recordsAt(cluster, 0), ([key]) => key),
  );
  restartWithoutEntry(cluster);
  cluster.clusterOf(0).healer.kick();
  cluster.world.run(3000);
  same(statusesAt(cluster, 0), [200, 500]);
}

function soleReplicaIsAwaited(seed: number): void {
  const cluster = filled(seed, 3, { n: 1 }, { passOverAfterMs: "1s" });
  damage(cluster);
  restartWithoutEntry(cluster, () => {
    cluster.crash(2);
    cluster.add();
    cluster.world.run(12_000);
    ok(localOf(cluster, 1).view.isChanging);
  });
  cluster.waitFor(
    "the damage is healed",
    () => !localOf(cluster, 0).buckets.isDamaged,
    WAIT_MS_MAX,
  );
  cluster.world.run(5000);
  same(statusesAt(cluster, 1), [200, 503]);
}

function garbledEntryDropsNothing(seed: number): void {
  const cluster = filled(seed, 4, { n: 4 });
  garble(cluster);
  restartWithoutEntry(cluster);
  expectHealed(cluster);
}

function bothDamaged(seed: number): void {
  const cluster = filled(seed, 2, {});
  for (const at of [0, 1]) damage(cluster, at);
  for (const at of [0, 1]) cluster.restart(at);
  cluster.add();
  expectHealed(cluster);
}

function withDeadPeer(seed: number): SimCluster {
  const cluster = filled(seed, 2, {});
  damage(cluster);
  cluster.destroy(1);
  cluster.restart(0);
  cluster.world.run(5000);
  return cluster;
}

function peerRemoved(seed: number): void {
  const cluster = withDeadPeer(seed);
  ok(cluster.world.runUntil(new SimOperator(cluster).remove(1, { force: true })));
  cluster.quiesce();
  cluster.add();
  expectHealed(cluster);
}

function peerReplaced(seed: number): void {
  const cluster = withDeadPeer(seed);
  cluster.add({ replace: "n2" });
  cluster.world.run(5000);
  cluster.world.runUntil(new SimOperator(cluster).overrule());
  expectHealed(cluster);
}

/** The bucket is empty, so the node cannot infer its entry. */
function singleNodeGrows(seed: number): void {
  for (const harm of [damage, garble]) {
    const cluster = formed(seed, 1, {});
    harm(cluster);
    cluster.restart(0);
    // The healer's backoff reaches its maximum.
    cluster.world.run(70_000);
    cluster.add();
    cluster.quiesce(10_000);
  }
}

export const DAMAGED_BUCKETS_SCENARIOS = {
  "lost keys without another replica never look absent": soleKeysStayLost,
  "the only replica of a bucket is not passed over": soleReplicaIsAwaited,
  "an entry that cannot be decoded costs no replica": garbledEntryDropsNothing,
  "two nodes with damaged tables take a third": bothDamaged,
  "the only peer is dead and is removed": peerRemoved,
  "the only peer is dead and is replaced": peerReplaced,
  "a single node takes a second": singleNodeGrows,
};

export const NAMED_SCENES: Scenes = {
  "damaged buckets": scenariosOf(Object.entries(DAMAGED_BUCKETS_SCENARIOS)),
};
