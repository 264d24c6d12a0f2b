/**
 * Anti-entropy makes replicas converge after any failure (Dynamo, section 4.7). It runs continuously for all pairs of
 * replicas.
 *
 *   every `intervalMs`, give or take   with each peer that is up: the roots of all trees that they share, hundreds per
 *                                      message; those that differ are exchanged (`tree-exchange.ts`), `EXCHANGES_MAX`
 *                                      at a time
 *   on request                         the same at once (`runNow`), one tree with one peer (`exchange`), the keys
 *                                      that a peer lacks (`push`), or local partitions from a quorum of replicas
 *                                      (`repairPartitions`)
 *
 * Both nodes of a pair do this on their own schedules, so a difference is found even if one of them never runs. A round
 * is skipped if the previous one is still running. An equal tree costs 15 bytes and a comparison of two numbers.
 */
import { ageSeconds, defineCounters } from "../../../base/telemetry/counters.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import { messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Timer } from "../../../ports/clock.ts";
import { type Topics, isExpected } from "../../peers/topics.ts";
import { ExchangeCalls, type ExchangeOptions, type ExchangeResult } from "./exchange-calls.ts";
import { ROOTS, type RootReply, type TreeId, rootVerdicts } from "./exchange-codec.ts";
import { ExchangeAnswers } from "./exchange-answers.ts";
import { ExchangeSide } from "./exchange-side.ts";
import {
  isBeingFilled,
  isSharedWith,
  partitionsHeld,
  replicaPeers,
  treesSharedWith,
} from "./held-trees.ts";
import { MerkleIndex } from "./merkle-index.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Tombstones } from "../tombstones/tombstones.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import { MissedWrites } from "./missed-writes.ts";
import { RepairLog, type RepairReport, type RepairRound } from "./repair-log.ts";
import { TreeExchange } from "./tree-exchange.ts";

/** Concurrent exchanges in one round or repair. An exchange spends most of its time waiting. */
const EXCHANGES_MAX = 8;
/** The first round after a start begins within this fraction of the interval. */
const FIRST_ROUND_SHARE = 0.1;
/** The interval varies by this fraction, so that nodes do not synchronise. */
const JITTER = 0.25;

export interface RepairOptions {
  /**
   * This node may have lost writes that it acknowledged, so one more replica is needed. Default: true with `heal`, else
   * false.
   */
  readonly hasForgotten?: boolean;
  /** A range that is lost here. Only this range is repaired, key by key, and corrupt records count as absent. */
  readonly heal?: KeyRange;
  /** The start of this node's outage, in Unix ms (`missed-writes.ts`). */
  readonly missedSinceMs?: number | undefined;
  /** Is counted up. */
  readonly progress?: TreeProgress;
}

export interface TreeProgress {
  done: number;
  total: number;
}

export interface PushResult {
  readonly isComplete: boolean;
  readonly bytesSent: number;
}

export class AntiEntropy implements Mechanism {
  readonly trees: MerkleIndex;
  readonly answers: ExchangeAnswers;
  readonly topics: Topics;
  /** Set while this node fetches the writes that it has missed. */
  catchingUp: TreeProgress | undefined;
  private readonly node: LocalNode;
  readonly side: ExchangeSide;
  readonly log: RepairLog;
  private readonly ending = new AbortController();
  /** Each exchange with the name of its peer and tree. One pair may have several exchanges. */
  private readonly inFlight = new Map<Promise<ExchangeResult>, string>();
  private current: RepairRound | undefined;
  /** The round that was requested while `current` was running. */
  private next: { readonly round: RepairRound; readonly finished: Promise<void> } | undefined;
  private isNextScheduled = false;
  private finished: Promise<void> = Promise.resolve();
  private timer: Timer | undefined;

  constructor(node: LocalNode, tombstones: Tombstones) {
    const { clock, events } = node;
    const { replica } = node.data;
    this.node = node;
    this.trees = new MerkleIndex(node);
    this.side = new ExchangeSide(node, this.trees, tombstones);
    this.answers = new ExchangeAnswers(this.side);
    this.topics = this.answers.answerers;
    this.log = new RepairLog(() => clock.wallMs());
    replica.writer.observers.push(this.trees);
    const holdAll = (): void => {
      for (const partition of partitionsHeld(node)) this.trees.hold(partition);
    };
    events.bucketsChanged.on(() => {
      // A higher replication factor brings partitions, and an empty one has no first record that would add it.
      if (this.trees.bucketsChanged()) holdAll();
    });
    events.layoutsChanged.on(() => {
      holdAll();
      this.trees.bucketsChanged();
    });
  }

  start(): void {
    this.trees.start(partitionsHeld(this.node));
    this.schedule(this.intervalMs * FIRST_ROUND_SHARE * this.chance());
  }

  /**
   * Cancels the running exchanges. When this resolves, no more requests or merges happen, and the trees are durable.
   */
  async close(): Promise<void> {
    this.timer?.cancel();
    this.ending.abort();
    await this.finished;
    await Promise.allSettled(this.inFlight.keys());
    await this.trees.close();
  }

  private get intervalMs(): number {
    return this.node.config.repairIntervalMs;
  }

  private chance(): number {
    return this.node.ports.random.u32() / 2 ** 32;
  }

  private schedule(delayMs: number): void {
    this.timer = this.node.clock.after(delayMs, () => {
      this.schedule(this.intervalMs * (1 - JITTER + 2 * JITTER * this.chance()));
      if (this.current === undefined) this.runNow(true);
      else this.log.totals.roundsSkipped++;
    });
  }

  /**
   * Starts a round, after the current one if any. Calls made before it starts share it. `finished` never rejects.
   *
   * @param isScheduled such a round leaves trees to the handover that is filling their new replica
   */
  runNow(isScheduled = false): { readonly round: RepairRound; readonly finished: Promise<void> } {
    this.isNextScheduled = isScheduled && (this.next === undefined || this.isNextScheduled);
    if (this.next !== undefined) return this.next;
    const startedMs = this.node.clock.wallMs();
    const round = { startedMs, total: 0, done: 0, differing: 0, failed: 0, isFinished: false };
    const finished = this.finished.then(() => this.run(round));
    const run = { round, finished };
    this.finished = finished;
    this.next = run;
    return run;
  }

  private async run(round: RepairRound): Promise<void> {
    this.next = undefined;
    this.current = round;
    const isScheduled = this.isNextScheduled;
    try {
      const peers = shuffled(replicaPeers(this.node), () => this.chance());
      for (const peer of peers)
        if (this.node.view.isUp(peer)) await this.withPeer(peer, round, isScheduled);
      this.log.roundEnded();
    } catch (thrown) {
      this.node.logger.error("repair_round_failed", { reason: messageOf(thrown) });
    } finally {
      round.isFinished = true;
      this.current = undefined;
    }
  }

  private async withPeer(peer: NodeId, round: RepairRound, isScheduled: boolean): Promise<void> {
    const trees = treesSharedWith(this.node, peer).filter(
      (tree) =>
        this.trees.isReady(tree.partition) &&
        !(isScheduled && isBeingFilled(this.node, peer, tree)),
    );
    round.total += trees.length;
    const { rootsPageTrees } = this.node.parameters;
    for (let i = 0; i < trees.length && !this.isStopped; i += rootsPageTrees)
      try {
        const some = trees.slice(i, i + rootsPageTrees);
        const replies = await this.compareRoots(peer, some);
        const differing = some.filter((_, at) => isDifference(replies[at]!)); // one for each tree
        round.done += some.length - differing.length;
        await forEachConcurrently(EXCHANGES_MAX, differing, (tree) =>
          this.repairIfIdle(peer, tree, round),
        );
      } catch (thrown) {
        if (!isExpected(thrown)) throw thrown;
        round.failed++;
        return;
      }
  }

  private get isStopped(): boolean {
    return this.ending.signal.aborted;
  }

  /** The requests are cancelled when this node closes. */
  callsTo(peer: NodeId): ExchangeCalls {
    return new ExchangeCalls(this.node, peer, this.ending.signal);
  }

  /** One reply for each tree. */
  private async compareRoots(peer: NodeId, trees: readonly TreeId[]): Promise<RootReply[]> {
    const calls = this.callsTo(peer);
    const body = ROOTS.encode(trees.map((tree) => this.side.rootEntry(tree)));
    const verdicts = rootVerdicts(trees.length).decode(await calls.ask("roots", body));
    this.log.addTraffic(calls.result);
    return trees.map((tree, i) => {
      const { reply, gcFloor } = verdicts[i]!; // as many as trees
      this.side.facts.learnFloor(tree.partition, gcFloor);
      if (reply === "equal") this.log.verified(tree, peer);
      return reply;
    });
  }

  private async repairIfIdle(peer: NodeId, tree: TreeId, round: RepairRound): Promise<void> {
    // Skip the tree if a requested repair is already exchanging it.
    if (![...this.inFlight.values()].includes(pairName(peer, tree))) {
      const result = await this.exchange(peer, tree, { direction: "both" });
      if (result.leavesDiffering > 0) round.differing++;
      if (!result.isComplete) round.failed++;
    }
    round.done++;
  }

  /** Exchanges one tree with one peer. A failure of the peer never causes a rejection. */
  async exchange(peer: NodeId, tree: TreeId, options: ExchangeOptions): Promise<ExchangeResult> {
    const calls = this.callsTo(peer);
    const exchange = new TreeExchange(this.side, calls, tree, options).run();
    this.inFlight.set(exchange, pairName(peer, tree));
    try {
      const result = await exchange;
      this.note(peer, tree, result);
      return result;
    } finally {
      this.inFlight.delete(exchange);
    }
  }

  private note(peer: NodeId, tree: TreeId, result: ExchangeResult): void {
    this.log.add(tree, peer, result);
    const { failure, keysSent, keysReceived } = result;
    const { logger } = this.node;
    if (failure !== undefined) logger.debug("exchange_failed", { peer, ...tree, reason: failure });
    else if (keysSent + keysReceived > 0)
      logger.debug("exchanged", { peer, ...tree, keysSent, keysReceived });
  }

  /** Sends `target` all local records of the partition that it lacks. Complete only if the trees cover every record. */
  async push(partition: number, target: NodeId): Promise<PushResult> {
    this.trees.hold(partition);
    let isComplete = this.trees.isTrusted(partition);
    let bytesSent = 0;
    for (const n of this.node.cluster.copies.all()) {
      const tree = { partition, n };
      if (!isComplete || !isSharedWith(this.node, target, tree)) continue;
      const result = await this.exchange(target, tree, { direction: "push", isBulk: true });
      bytesSent += result.bytesSent;
      isComplete &&= result.isComplete;
    }
    return { isComplete: isComplete && this.trees.isTrusted(partition), bytesSent };
  }

  /** Like `push` for all partitions that `target` shares with this node, but compares many roots in one message. */
  async pushAll(target: NodeId): Promise<boolean> {
    const trees = treesSharedWith(this.node, target);
    const isTrusted = (): boolean =>
      trees.every(({ partition }) => this.trees.isTrusted(partition));
    let isComplete = isTrusted();
    const { rootsPageTrees } = this.node.parameters;
    for (let i = 0; i < trees.length && isComplete; i += rootsPageTrees)
      try {
        const some = trees.slice(i, i + rootsPageTrees);
        const replies = await this.compareRoots(target, some);
        const unequal = some.filter((_, at) => replies[at] !== "equal");
        await forEachConcurrently(EXCHANGES_MAX, unequal, async (tree) => {
          const result = await this.exchange(target, tree, {
            direction: "push",
            isFromStart: true,
          });
          isComplete &&= result.isComplete;
        });
      } catch (thrown) {
        if (!isExpected(thrown)) throw thrown;
        return false;
      }
    return isComplete && isTrusted();
  }

  /**
   * Fetches the writes that this node may have missed from a quorum of replicas. Returns false if it must be retried.
   */
  async catchUp(hasForgotten: boolean, missedSinceMs?: number): Promise<boolean> {
    const progress = (this.catchingUp = { done: 0, total: 0 });
    try {
      return await this.repairPartitions(partitionsHeld(this.node), {
        hasForgotten,
        missedSinceMs,
        progress,
      });
    } finally {
      if (this.catchingUp === progress) this.catchingUp = undefined;
    }
  }

  /**
   * Repairs local partitions from all of their other replicas that are up and can be called. A lossy one is asked only
   * if the others do not suffice. Equal trees are found in pages, so the round trips grow with the trees that differ.
   *
   * @returns true if, for each tree, enough replicas completed the exchange to cover every acknowledged write.
   * Otherwise the caller retries, which resumes where this call ended.
   */
  async repairPartitions(partitions: readonly number[], options: RepairOptions): Promise<boolean> {
    const owners = this.otherOwners(new Set(partitions));
    const { missedSinceMs, progress = { done: 0, total: 0 } } = options;
    progress.total = owners.length;
    const equalTrees = new Map<NodeId, Promise<ReadonlySet<string>>>();
    const isEqual: EqualityTest = async (peer, tree) => {
      // The trees do not know of a range that is lost.
      if (options.heal !== undefined) return false;
      const names = await equalTrees.getOrInsertComputed(peer, () => this.equalTreesOf(peer));
      return names.has(pairName(peer, tree));
    };
    await forEachConcurrently(EXCHANGES_MAX, owners, async (tree) => {
      if (missedSinceMs !== undefined) await this.fetchMissed(tree, missedSinceMs, isEqual);
      if (await this.repairTree(tree, options, isEqual)) progress.done++;
    });
    return progress.done === progress.total && !this.isStopped;
  }

  /** By `pairName`. After a failure of the peer, its remaining trees are left to their exchanges. */
  private async equalTreesOf(peer: NodeId): Promise<ReadonlySet<string>> {
    const names = new Set<string>();
    const trees = treesSharedWith(this.node, peer);
    const { rootsPageTrees } = this.node.parameters;
    try {
      for (let i = 0; i < trees.length; i += rootsPageTrees) {
        const some = trees.slice(i, i + rootsPageTrees);
        const replies = await this.compareRoots(peer, some);
        for (const [at, tree] of some.entries())
          if (replies[at] === "equal") names.add(pairName(peer, tree));
      }
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
    }
    return names;
  }

  /** The serving replicas take turns by partition. After a failure, the exchange that follows does the work. */
  private async fetchMissed(
    { tree }: SharedTree,
    sinceMs: number,
    isEqual: EqualityTest,
  ): Promise<void> {
    const { view, peers, id, cluster } = this.node;
    const isSource = (peer: NodeId): boolean =>
      peer !== id &&
      view.isServing(peer) &&
      peers.isReachable(peer) &&
      !cluster.aside.isLossy(peer);
    const sources = view.owners(tree.partition, tree.n).filter(isSource);
    const peer = sources[tree.partition % sources.length];
    if (peer === undefined || (await isEqual(peer, tree))) return;
    const fetching = new MissedWrites(this.side, this.callsTo(peer), tree, sinceMs).run();
    this.inFlight.set(fetching, pairName(peer, tree));
    const result = await fetching.finally(() => this.inFlight.delete(fetching));
    this.log.addTraffic(result);
    this.log.totals.keysReceived += result.keysReceived;
  }

  private async repairTree(
    { tree, others }: SharedTree,
    options: RepairOptions,
    isEqual: EqualityTest,
  ): Promise<boolean> {
    const { heal, hasForgotten = heal !== undefined } = options;
    const how = { direction: "both", isBulk: true, isVerified: true, heal } as const;
    const mayHoldDeleted = hasForgotten || this.node.data.state.owesComparison;
    const needed = witnessesNeeded(others.length, hasForgotten);
    let complete = 0;
    let heard = 0;
    let asked = 0;
    for (const peer of this.votersFirst(tree, others)) {
      if (!this.node.view.isUp(peer) || !this.node.peers.isReachable(peer)) continue;
      // During a layout change, the count may include new replicas that are still empty.
      const isSpare = complete >= needed && !this.node.view.isChanging;
      if (isSpare && this.node.cluster.aside.isLossy(peer)) continue;
      asked++;
      const result = (await isEqual(peer, tree)) ? EQUAL : await this.exchange(peer, tree, how);
      // An intact node has no deleted keys to withdraw, and a verdict may need its vote as a serving replica.
      if (mayHoldDeleted ? result.isComplete : result.isCompleteButForVerdicts) complete++;
      if (result.isSettled) heard++;
    }
    // If several replicas have lost the same range, the union of all of them is all that can be recovered.
    if (heal !== undefined && others.length > 0 && heard === others.length) return true;
    if (complete === asked && !hasForgotten && this.canSpare(tree, others.length - asked))
      return true;
    return complete >= needed;
  }

  /**
   * True if so many other replicas are no quorum by themselves, such as one of two. This node has to be a replica in
   * every layout, and not one that was passed over, which may have become a replica without the data.
   */
  private canSpare({ partition, n }: TreeId, skippedCount: number): boolean {
    const { view, id } = this.node;
    const isOwner = view
      .ownerSets(partition, n)
      .every((set) => set.length === n && set.includes(id));
    return 2 * skippedCount <= n && isOwner && !view.state.absences.has(id);
  }

  /** Serving replicas know the GC floor. Without it, restored and new replicas exchange deleted keys unchecked. */
  private votersFirst({ partition, n }: TreeId, peers: readonly NodeId[]): NodeId[] {
    const { view, cluster } = this.node;
    const voters = view.owners(partition, n).filter((id) => view.isServing(id));
    return cluster.aside
      .byCause(peers)
      .toSorted((a, b) => Number(voters.includes(b)) - Number(voters.includes(a)));
  }

  /** The trees of these partitions, each with its other replicas, whether up or down. */
  private otherOwners(partitions: ReadonlySet<number>): SharedTree[] {
    const byName = new Map<string, SharedTree>();
    for (const peer of replicaPeers(this.node))
      for (const tree of treesSharedWith(this.node, peer)) {
        if (!partitions.has(tree.partition)) continue;
        const name = `${tree.partition}/${tree.n}`;
        byName.getOrInsertComputed(name, () => ({ tree, others: [] })).others.push(peer);
      }
    return [...byName.values()];
  }

  defineMetrics(metrics: Metrics): void {
    const { log, trees } = this;
    const { clock } = this.node;
    defineCounters(metrics, "anti_entropy", "Anti-entropy", () => log.totals);
    defineCounters(metrics, "merkle", "Merkle trees", () => trees.counters);
    metrics.gauge("hutch_merkle_bytes", "Memory of the Merkle trees", () => trees.memoryBytes);
    metrics.gauge(
      "hutch_merkle_pending_rebuilds",
      "Partitions whose trees wait to be built",
      () => trees.pendingCount,
    );
    metrics.gauge(
      "hutch_anti_entropy_last_round_age_seconds",
      "Time since this node last finished an anti-entropy round with the other " +
        "replicas, or since its start",
      () => ageSeconds(log.lastRoundMs, clock.wallMs()),
    );
    metrics.gauge(
      "hutch_anti_entropy_oldest_partition_age_seconds",
      "Time since the partition that was compared longest ago was found or made equal; 0 before " +
        "the first",
      () => (log.oldestVerifiedMs === 0 ? 0 : ageSeconds(log.oldestVerifiedMs, clock.wallMs())),
    );
  }

  report(): RepairReport {
    const running = this.current && { ...this.current };
    return this.log.report(running);
  }
}

/**
 * A write has reached n/2 + 1 of n replicas. If this node missed it, that many others have it, so any n/2 others
 * include one. If this node had it and lost it, only n/2 others have it, so n/2 + 1 must be asked, or all if there are
 * fewer.
 */
function witnessesNeeded(otherCount: number, hasForgotten: boolean): number {
  const half = Math.floor((otherCount + 1) / 2);
  return Math.min(otherCount, hasForgotten ? half + 1 : half);
}

function isDifference(reply: RootReply): boolean {
  return reply === "differs" || reply.startsWith("empty");
}

/** Whether the peer's tree was equal to the local one at some time during this repair. */
type EqualityTest = (peer: NodeId, tree: TreeId) => Promise<boolean>;

const EQUAL = { isComplete: true, isCompleteButForVerdicts: true, isSettled: true } as const;

interface SharedTree {
  readonly tree: TreeId;
  readonly others: NodeId[];
}

function pairName(peer: NodeId, { partition, n }: TreeId): string {
  return `${peer}/${partition}/${n}`;
}

function shuffled(nodes: readonly NodeId[], chance: () => number): NodeId[] {
  const order = [...nodes];
  for (let i = order.length - 1; i > 0; i--) {
    const j = Math.floor(chance() * (i + 1));
    [order[i], order[j]] = [order[j]!, order[i]!];
  }
  return order;
}
