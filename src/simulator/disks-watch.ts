/**
 * Takes snapshots of all disks of a simulated cluster during a run, for `checkers/acknowledged.ts`. It does so as soon
 * as a node restarts, before repair hides any loss, and also periodically, because a hint could leave one disk before
 * it is on the next.
 */
import { utf8 } from "../base/bytes.ts";
import type { Holdings } from "../checkers/acknowledged.ts";
import { type Operation, copiesOf } from "../checkers/history.ts";
import type { Layout } from "../ring/layout.ts";
import { addressOf, bucketPrefix, partitionBitsOf } from "../ring/partition.ts";
import { firstPreferred } from "../ring/preference-list.ts";
import type { SimCluster } from "./cluster.ts";
import { hasLosses, holdingsOf } from "./contents.ts";
import { ROOMY_BYTES } from "./disks.ts";

const NOTICE_EVERY_MS = 5;
const LOOK_EVERY_MS = 200;
const LOOKS_MAX = 1000;

/** An inspection of hints or disks visits every node, so a cluster with more nodes gets fewer of them. */
const INSPECTED_NODES = 10;

export const spaced = (everyMs: number, nodes: number): number =>
  everyMs * Math.max(1, nodes / INSPECTED_NODES);

export class DisksWatch {
  readonly looks: Holdings[] = [];
  private readonly cluster: SimCluster;
  private started: ReadonlySet<number> = new Set();
  private nextMs = 0;
  /** The names of the nodes whose disk has been full since the last look. */
  private full = new Set<string>();
  /** The layout at the last look without a layout change or an absent member. */
  private settled: Layout | undefined;
  private isOver = false;

  constructor(cluster: SimCluster) {
    this.cluster = cluster;
  }

  begin(): void {
    if (this.isOver || this.looks.length >= LOOKS_MAX) return;
    this.look();
    this.cluster.after(NOTICE_EVERY_MS, () => this.begin());
  }

  /** Call this when all nodes are up and the cluster is quiescent. */
  end(): void {
    this.isOver = true;
  }

  private look(): void {
    const { cluster } = this;
    const started = new Set(cluster.present.filter((index) => cluster.isStarted(index)));
    const hasRestart = [...started].some((index) => !this.started.has(index));
    this.started = started;
    for (const index of started)
      if (cluster.machines[index]!.disk.faults.quotaBytes < ROOMY_BYTES)
        this.full.add(cluster.names[index]!);
    if (!hasRestart && cluster.nowMs < this.nextMs) return;
    this.nextMs = cluster.nowMs + spaced(LOOK_EVERY_MS, cluster.present.length);
    const indexes = [...started];
    this.looks.push({ ...holdingsOf(cluster), ...this.placement(indexes), ...this.space(indexes) });
  }

  private space(started: readonly number[]): Pick<Holdings, "hasFullReplica" | "isChanging"> {
    const { cluster, full } = this;
    if (full.size === 0) return {};
    this.full = new Set();
    const views = started.map((index) => cluster.clusterOf(index).view);
    const layouts = views.flatMap((view) => view.layouts);
    const hasFullReplica = (write: Operation): boolean =>
      layouts.some((layout) => replicasIn(layout, write).some((name) => full.has(name)));
    return { hasFullReplica, isChanging: views.some((view) => view.isChanging) };
  }

  private placement(
    started: readonly number[],
  ): Pick<Holdings, "replicasOf" | "movesBesideAbsent"> {
    const { cluster } = this;
    const states = started.map((index) => cluster.clusterOf(index).view.state);
    if (states.some(({ absences }) => absences.size > 0)) {
      const layouts = [
        ...new Set([this.settled ?? [], ...states.map((own) => own.layouts)].flat()),
      ];
      const movesBesideAbsent = (write: Operation): boolean =>
        new Set(layouts.map((layout) => replicasIn(layout, write).toSorted().join())).size > 1;
      return { movesBesideAbsent };
    }
    if (started.length < cluster.present.length || !cluster.isOneLayout()) return {};
    const layout = states[0]!.newest;
    this.settled = layout;
    if (!started.every((index) => cluster.isServing(index)) || hasLosses(cluster)) return {};
    // A repair onto a stuck disk is visible in the memtable, but has not restored a copy.
    if (started.some((index) => cluster.machines[index]!.disk.faults.syncDelayMs === "never"))
      return {};
    return { replicasOf: (write) => replicasIn(layout, write) };
  }
}

/** The names of the replicas of the operation's key. */
function replicasIn(layout: Layout, { bucket, key }: Operation): string[] {
  const prefix = bucketPrefix(bucket.name);
  const { partition } = addressOf({ prefix }, utf8(key), partitionBitsOf(layout.q));
  const ids = firstPreferred(layout, partition, copiesOf(bucket));
  return layout.members.filter(({ id }) => ids.includes(id)).map(({ name }) => name);
}
