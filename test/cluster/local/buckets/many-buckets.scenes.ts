/**
 * A cluster whose bucket table is full of deletions and of listed names. Invariants:
 *
 *   - after a response to a change, all nodes that are up show the same properties
 *   - all nodes converge on one table, also one that was cut off
 *   - one bucket more costs less than 20 KB between the nodes
 */
import {
  type BucketEntry,
  FIRST_STAMP,
} from "../../../../src/cluster/local/buckets/bucket-entry.ts";
import { LISTED_BUCKETS_MAX } from "../../../../src/cluster/local/buckets/bucket-limits.ts";
import type { Answer } from "../../../../src/simulator/clients.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import type { Scenes } from "../../../planted/scenes.ts";

const BYTES_PER_BUCKET_MAX = 20_000;

export function entriesNamed(
  prefix: string,
  count: number,
  rest: Partial<BucketEntry> = {},
): BucketEntry[] {
  const common = { ...FIRST_STAMP, explicit: {}, isDeleted: false, copiesSince: 0, ...rest };
  return Array.from({ length: count }, (_, i) => ({ ...common, name: `${prefix}${i}` }));
}

export function clusterWith(
  seed: number | string,
  entries: readonly BucketEntry[],
  nodes = 3,
): SimCluster {
  const cluster = new SimCluster(seed, { nodes, flags: { memtableBytes: "16MiB" } }).form();
  const merges = cluster.present.map((i) => cluster.clusterOf(i).local.buckets.merge(entries));
  cluster.world.runUntil(Promise.all(merges));
  return cluster;
}

export function setBucket(cluster: SimCluster, node: number, name: string, body: object): Answer {
  return cluster.request(node, `/v1/buckets/${name}`, {
    method: "PUT",
    body: JSON.stringify(body),
  });
}

export function hasOneTable(cluster: SimCluster): boolean {
  return new Set(cluster.present.map((i) => cluster.clusterOf(i).local.buckets.hash)).size === 1;
}

/** Counts the bodies of all requests and responses about buckets from now on. */
function meter(cluster: SimCluster): { bytes: number } {
  const total = { bytes: 0 };
  for (const index of cluster.present) {
    const { peers } = cluster.clusterOf(index).local;
    const call = peers.call.bind(peers);
    peers.call = async (node, request, ...rest) => {
      const reply = await call(node, request, ...rest);
      const topic = "topic" in request ? request.topic : request.kind;
      if (["buckets", "table", "fence"].includes(topic))
        for (const one of [request, reply]) total.bytes += "body" in one ? one.body.length : 0;
      return reply;
    };
  }
  return total;
}

/** Returns what is wrong, or "". */
export function runManyBuckets(seed: number | string): string {
  const cluster = clusterWith(seed, [
    ...entriesNamed("gone", 10_000, { isDeleted: true, hlc: 1 }),
    ...entriesNamed("used", LISTED_BUCKETS_MAX - 1),
  ]);
  cluster.world.run(3000);
  const total = meter(cluster);
  const showAll = (name: string, text: string): boolean =>
    cluster.present.every((i) => cluster.request(i, `/v1/buckets/${name}`).text.includes(text));
  const steps: Record<string, () => boolean> = {
    "a first write": () =>
      cluster.request(0, "/v1/kv/last/k", { method: "PUT", body: "x" }).status === 204,
    "a strong bucket": () =>
      setBucket(cluster, 1, "names", { strong: true }).status === 200 &&
      showAll("names", '"strong":true'),
    "a time to live": () =>
      setBucket(cluster, 2, "codes", { ttl: 60 }).status === 200 && showAll("codes", '"ttl":60'),
    "a change that two nodes miss": () => {
      const { buckets } = cluster.clusterOf(0).local;
      cluster.world.runUntil(buckets.set("missed", "put", { ttl: 7 }));
      cluster.world.run(5000);
      return showAll("missed", '"ttl":7');
    },
  };
  for (const [what, step] of Object.entries(steps)) {
    total.bytes = 0;
    if (!step()) return `${what} has failed, or the nodes show different properties`;
    cluster.world.run(5000);
    if (!hasOneTable(cluster)) return `the tables differ after ${what}`;
    if (total.bytes >= BYTES_PER_BUCKET_MAX) return `${what} has cost ${total.bytes} bytes`;
  }
  return "";
}

export const NAMED_SCENES: Scenes = {
  "many buckets": (seed) => runManyBuckets(seed),
};
