/**
 * Estimates whether the new replicas of a layout version fit on their nodes' disks. Every change that moves data asks
 * here: a join, a leave, a removal, a replacement, other weights or zones, and a higher replication factor
 * (docs/internals/decisions/layout.md#a-change-must-fit).
 *
 *   1. The buckets of each replication factor have their own replicas. A node gains those that it has in no active
 *      layout. It keeps its former ones until the change has ended, so they free nothing in time.
 *   2. The nodes report their stored and their spare bytes. If each has room for all data of the cluster, that is all.
 *   3. Otherwise they count the buckets whose replicas differ from the default ones (`bucket-bytes.ts`). A new replica
 *      takes the mean of the counted ones, and the excess of a large partition.
 *
 * Invariant: bytes that were not counted are never taken for none, and a version that adds no replica always fits.
 *
 * - The replicas of a node that has not counted a bucket within 2.5 s count as the mean of the others. If no node has
 *   counted it, a bucket whose `n` changes counts as all that the nodes store. An uncounted bucket may be the largest.
 * - A member that a join relieves does not prevent that join. With a low `n`, a few replicas may move to a full member,
 *   and adding a node is its remedy.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { formatBytes } from "../../../base/text/rounded.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";
import type { Layout } from "../../../ring/layout.ts";
import { type ReplicaCount, changingCopies } from "../../local/buckets/replica-count.ts";
import { Imbalance } from "../../local/node/large-partitions.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { type ClusterView, ownersIn } from "../../local/view/cluster-view.ts";
import { ask, hear, isExpected, survey } from "../../peers/topics.ts";
import {
  BUCKET_BYTES,
  BUCKET_BYTES_QUESTION,
  COUNTED_BUCKETS_MAX,
  COUNT_MS_MAX,
  ownBucketBytes,
} from "./bucket-bytes.ts";
import { type DiskUse, OUTAGE_REPORT, diskUseOf } from "./removal-conditions.ts";

export type EstimatingNode = NodeWith<
  "view" | "store" | "cluster" | "clock" | "logger" | "buckets"
>;

const REPORT_TIMEOUT_MS = 1000;
/** A `RecentCount` is used for this long, unless the stored bytes change by more than the share. */
const RECENT_COUNT_MS_MAX = 15_000;
const RECENT_DRIFT_SHARE_MAX = 0.01;

/** A node that cannot take its new replicas. */
export type Shortage = { readonly node: NodeId; readonly name: string } & (
  | { readonly kind: "no-room"; readonly bytes: number; readonly spareBytes: number }
  /** A joining node that is down, or cannot be called. */
  | { readonly kind: "silent" }
);

export interface EstimateOptions {
  /** The multiple of its new data for which a node needs room. */
  readonly margin?: number;
  /** The nodes' reports, if the caller has them already. */
  readonly disks?: Disks;
  /** For a caller that polls the estimate of the staged changes. The nodes' spare bytes are always fresh. */
  readonly recent?: RecentCount | undefined;
}

/** Shares the costly third step among the estimates of one layout state. */
export class RecentCount {
  #stateHash = -1;
  #allBytes = 0;
  #untilMs = 0;
  #traffic: Promise<Traffic> | undefined;

  trafficOf(
    node: EstimatingNode,
    stateHash: number,
    movements: readonly Movement[],
    disks: Disks,
  ): Promise<Traffic> {
    const nowMs = node.clock.monoMs();
    const allBytes = allBytesIn(node.view, disks);
    const isSame =
      stateHash === this.#stateHash &&
      Math.abs(allBytes - this.#allBytes) <= RECENT_DRIFT_SHARE_MAX * allBytes;
    if (this.#traffic !== undefined && isSame && nowMs < this.#untilMs) return this.#traffic;
    this.#stateHash = stateHash;
    this.#allBytes = allBytes;
    this.#untilMs = nowMs + RECENT_COUNT_MS_MAX;
    this.#traffic = trafficOf(node, movements, disks);
    return this.#traffic;
  }
}

type Disks = ReadonlyMap<NodeId, DiskUse>;
type BytesByNode = ReadonlyMap<NodeId, number>;
type Traffic = Record<"incoming" | "outgoing", BytesByNode>;

/** The buckets that have the same replicas before and after the change. */
interface Movement {
  /** `undefined` for all buckets that no other movement names. */
  readonly buckets: readonly string[] | undefined;
  /** The number of partitions that each node replicates now. */
  readonly replicaCounts: ReadonlyMap<NodeId, number>;
  readonly gained: ReadonlyMap<NodeId, readonly number[]>;
  readonly lost: ReadonlyMap<NodeId, readonly number[]>;
}

/** The nodes for which `next` cannot begin. A member that does not report is no obstacle. */
export async function shortagesOf(
  node: EstimatingNode,
  next: Layout,
  { margin = 1, disks: known, recent }: EstimateOptions = {},
): Promise<Shortage[]> {
  const { view } = node;
  const { state } = view;
  const movements = movementsTo(node, next);
  const joining = next.members.filter(({ id }) => !view.planned.has(id));
  const gaining = new Set(movements.flatMap(({ gained }) => [...gained.keys()]));
  if (gaining.size === 0 && joining.length === 0) return [];
  const { disks, responding } = known
    ? { disks: known, responding: known }
    : await askDisks(node, next);
  const silent = joining
    .filter(({ id }) => !responding.has(id))
    .map(({ id, name }): Shortage => ({ kind: "silent", node: id, name }));
  const spareOf = (id: NodeId): number => disks.get(id)?.spareBytes ?? Infinity;
  const allBytes = allBytesIn(view, disks);
  if ([...gaining].every((id) => spareOf(id) >= margin * allBytes)) return silent;

  const { incoming, outgoing } = await (recent?.trafficOf(node, state.hash, movements, disks) ??
    trafficOf(node, movements, disks));
  const full = next.members.flatMap(({ id, name }): Shortage[] => {
    const [bytes, spareBytes] = [incoming.get(id) ?? 0, spareOf(id)];
    // A join is the remedy for a full node, so a member that it relieves does not prevent it.
    const isRelieved = joining.length > 0 && (outgoing.get(id) ?? 0) > bytes;
    const isShort = spareBytes < margin * bytes && !isRelieved;
    return isShort ? [{ kind: "no-room", node: id, name, bytes, spareBytes }] : [];
  });
  return [...silent, ...full];
}

/** The start of an error message. The caller adds the remedy. */
export function shortageText(shortage: Shortage): string {
  if (shortage.kind === "silent")
    return `Cannot move data to node "${shortage.name}": it is down, or cannot be called`;
  return (
    `Cannot move about ${formatBytes(shortage.bytes)} to node "${shortage.name}": its disk has room for ` +
    `${formatBytes(shortage.spareBytes)}, so it would refuse all writes`
  );
}

/** The remedy for a new node that is silent. */
export function reachAdvice(name: string): string {
  return `start ${name} if it has stopped, or else check its \`advertise\` and the firewall of its peer port`;
}

function movementsTo({ view, cluster }: EstimatingNode, next: Layout): Movement[] {
  if (next.copies !== undefined)
    return [
      movementOf(view, next, changingCopies(next.copies, next.version), [next.copies.bucket]),
    ];
  const unusual = cluster.copies.unusual();
  const byFactor = Map.groupBy(unusual.keys(), (name) => unusual.get(name)!);
  return [
    ...[...byFactor].map(([copies, buckets]) => movementOf(view, next, copies, buckets)),
    movementOf(view, next, DEFAULT_BUCKET_PROPERTIES.n, undefined),
  ];
}

function movementOf(
  view: ClusterView,
  next: Layout,
  copies: ReplicaCount,
  buckets: Movement["buckets"],
): Movement {
  const replicaCounts = new Map<NodeId, number>();
  const [gained, lost] = [new Map<NodeId, number[]>(), new Map<NodeId, number[]>()];
  for (let partition = 0; partition < next.q; partition++) {
    const held = view.layouts.flatMap((layout) => ownersIn(layout, partition, copies));
    const after = ownersIn(next, partition, copies);
    for (const id of after)
      if (!held.includes(id)) gained.getOrInsertComputed(id, () => []).push(partition);
    for (const id of view.owners(partition, copies)) {
      add(replicaCounts, id, 1);
      if (!after.includes(id)) lost.getOrInsertComputed(id, () => []).push(partition);
    }
  }
  return { buckets, replicaCounts, gained, lost };
}

/** `responding` also has the nodes that are too old to report. */
async function askDisks({ view, store, cluster }: EstimatingNode, next: Layout) {
  const responding = new Set<NodeId>();
  const askOne = async (id: NodeId): Promise<DiskUse | undefined> => {
    const question = { topic: "outage", body: EMPTY_BYTES } as const;
    try {
      const disk =
        id === view.self
          ? diskUseOf(store)
          : OUTAGE_REPORT.decode(
              await ask(cluster.relay, id, question, REPORT_TIMEOUT_MS, "client"),
            );
      responding.add(id);
      return disk;
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      return undefined;
    }
  };
  const nodes = new Set([...view.planned.keys(), ...next.members.map(({ id }) => id)]);
  // Gossip does not know a joining node.
  const up = [...nodes].filter((id) => view.isUp(id) || !view.planned.has(id));
  return { disks: await survey(up, askOne), responding };
}

/** More than any node can gain: each member counts as the largest that has reported. */
function allBytesIn({ readLayout }: ClusterView, disks: Disks): number {
  const storedBytes = [...disks.values()].map((disk) => disk.storedBytes);
  return Math.max(0, ...storedBytes) * readLayout.members.length;
}

/** The bytes that each node gets, and that it drops when the change has ended. */
async function trafficOf(node: EstimatingNode, movements: readonly Movement[], disks: Disks) {
  const stored = storedBytesOf(node.view, disks);
  const [imbalance, counts] = await Promise.all([
    Imbalance.of(node),
    Promise.all(movements.map(({ buckets }) => buckets && countOf(node, buckets, stored))),
  ]);
  const named = new Set(movements.flatMap(({ buckets = [] }) => buckets));
  const [incoming, outgoing] = [new Map<NodeId, number>(), new Map<NodeId, number>()];
  const rest = new Map(stored);
  for (const [at, { buckets, replicaCounts, gained, lost }] of movements.entries()) {
    // Buckets that no node has counted stay in the rest. A single one may be all that the nodes store.
    const isRest = buckets === undefined || (counts[at]!.size === 0 && movements.length === 1);
    const bytes = isRest ? rest : counts[at]!;
    const large = imbalance.within((bucket) => buckets?.includes(bucket) ?? !named.has(bucket));
    const meanBytes = meanOf(bytes, replicaCounts, large);
    const sumOf = (partitions: readonly number[]): number =>
      partitions.reduce((sum, partition) => sum + meanBytes + large.excessIn(partition), 0);
    for (const [id, partitions] of gained) add(incoming, id, sumOf(partitions));
    for (const [id, partitions] of lost) add(outgoing, id, sumOf(partitions));
    if (isRest) continue;
    for (const [id, restBytes] of rest) {
      const ownBytes = bytes.get(id) ?? meanBytes * (replicaCounts.get(id) ?? 0);
      rest.set(id, Math.max(0, restBytes - ownBytes));
    }
  }
  return { incoming, outgoing };
}

/** A member that is catching up would lower the mean, so it counts only if no other one serves. */
function storedBytesOf(view: ClusterView, disks: Disks): BytesByNode {
  const members = view.readLayout.members.map(({ id }) => id).filter((id) => disks.has(id));
  const serving = members.filter((id) => view.isServing(id));
  return new Map(
    (serving.length > 0 ? serving : members).map((id) => [id, disks.get(id)!.storedBytes]),
  );
}

/** The bytes of the buckets on each node that has counted any of them. */
function countOf(
  node: EstimatingNode,
  buckets: readonly string[],
  stored: BytesByNode,
): Promise<BytesByNode> {
  const step = Math.ceil(buckets.length / COUNTED_BUCKETS_MAX);
  const names = buckets.filter((_, at) => at % step === 0);
  const question = { topic: "space", body: BUCKET_BYTES_QUESTION.encode(names) } as const;
  const timeoutMs = COUNT_MS_MAX + REPORT_TIMEOUT_MS;
  return survey([...stored.keys()], async (id) => {
    const answer = await (id === node.view.self
      ? ownBucketBytes(node, names)
      : hear(node.cluster.relay, id, question, BUCKET_BYTES, timeoutMs, "client"));
    const counted = answer?.filter((bytes) => bytes !== undefined) ?? [];
    if (counted.length === 0) return undefined;
    const meanBytes = counted.reduce((sum, bytes) => sum + bytes) / counted.length;
    return Math.min(stored.get(id)!, meanBytes * buckets.length);
  });
}

/** The bytes of one replica of an ordinary partition. */
function meanOf(bytes: BytesByNode, replicaCounts: Movement["replicaCounts"], large: Imbalance) {
  let [evenBytes, replicaCount] = [0, 0];
  for (const [id, ownBytes] of bytes) {
    evenBytes += large.evenBytesOf(id, ownBytes);
    replicaCount += replicaCounts.get(id) ?? 0;
  }
  return evenBytes / Math.max(1, replicaCount);
}

function add(sums: Map<NodeId, number>, id: NodeId, amount: number): void {
  sums.set(id, (sums.get(id) ?? 0) + amount);
}
