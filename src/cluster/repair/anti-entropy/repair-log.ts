/**
 * The results of anti-entropy: totals for the metrics, and for each partition when and with which peer it was last
 * found or made equal.
 */
import type { NodeId } from "../../../gossip/member.ts";
import { RepairTotals } from "../../../administration/repair-totals.ts";
import type { PartitionRepair } from "../../../administration/reports.ts";
import type { TreeId } from "./exchange-codec.ts";
import type { ExchangeResult } from "./exchange-calls.ts";

/** A round over all peers of this node, running or finished. The counts are of trees. */
export interface RepairRound {
  readonly startedMs: number;
  total: number;
  done: number;
  differing: number;
  /** Unreachable peers, and trees whose exchange did not complete. */
  failed: number;
  isFinished: boolean;
}

export interface RepairReport {
  readonly partitions: readonly PartitionRepair[];
  readonly totals: Readonly<RepairTotals>;
  readonly running: RepairRound | undefined;
}

export class RepairLog {
  readonly totals = new RepairTotals();
  private readonly wallMs: () => number;
  /** When the last round finished, or else when this node started; Unix ms. */
  lastRoundMs: number;
  /** At most one for each partition of the cluster. */
  private readonly partitions = new Map<number, PartitionRepair>();

  constructor(wallMs: () => number) {
    this.wallMs = wallMs;
    this.lastRoundMs = wallMs();
  }

  roundEnded(): void {
    this.totals.rounds++;
    this.lastRoundMs = this.wallMs();
  }

  /** The oldest verification time of any partition, in Unix ms; 0 for none so far. */
  get oldestVerifiedMs(): number {
    let oldestMs = Infinity;
    for (const { lastVerifiedMs } of this.partitions.values())
      oldestMs = Math.min(oldestMs, lastVerifiedMs);
    return oldestMs === Infinity ? 0 : oldestMs;
  }

  addTraffic({ bytesSent, bytesReceived }: ExchangeResult): void {
    this.totals.bytesSent += bytesSent;
    this.totals.bytesReceived += bytesReceived;
  }

  add(tree: TreeId, peer: NodeId, result: ExchangeResult): void {
    const { totals } = this;
    totals.exchanges++;
    totals.leavesDiffering += result.leavesDiffering;
    totals.keysSent += result.keysSent;
    totals.keysReceived += result.keysReceived;
    this.addTraffic(result);
    if (!result.isComplete) totals.exchangesFailed++;
    else this.note(tree, peer, result.keysSent + result.keysReceived > 0);
  }

  /** Records that the roots were equal. */
  verified(tree: TreeId, peer: NodeId): void {
    this.totals.treesEqual++;
    this.note(tree, peer, false);
  }

  private note({ partition }: TreeId, lastPeer: NodeId, differed: boolean): void {
    const lastVerifiedMs = this.wallMs();
    this.partitions.set(partition, { partition, lastVerifiedMs, lastPeer, differed });
  }

  report(running: RepairRound | undefined): RepairReport {
    const partitions = [...this.partitions.values()].sort((a, b) => a.partition - b.partition);
    return { partitions, totals: { ...this.totals }, running };
  }
}
